//! Metrics in the text format of Prometheus.
//!
//! They are derived from `INFO`, and have the names that `redis_exporter` gives them, so that its dashboards and alerts
//! work without it. Our own metrics begin with `tanist_`. No I/O here.

#![forbid(unsafe_code)]

mod backup;
mod info;
mod names;
mod node;
mod proxy;
mod sentinel;
pub mod status;
mod text;

pub use backup::{BackupCounts, backup};
pub use node::{Config, SlowLog, node};
pub use proxy::{ProxyCounts, proxy};
pub use sentinel::sentinel;

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use std::time::Duration;
    use tanist_protocol::report::{Failovers, GroupMetrics};

    /// The names of metrics in a text: words with one of our prefixes.
    fn names(text: &str) -> BTreeSet<&str> {
        let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        words.filter(|word| word.starts_with("redis_") || word.starts_with("tanist_")).collect()
    }

    #[test]
    fn metrics_of_alerts_and_dashboard_exist() {
        let fields = names::GAUGES.iter().chain(names::COUNTERS);
        let mut info: String = fields.map(|(field, ..)| format!("{field}:1\r\n")).collect();
        info += "master_link_status:up\r\nslave0:ip=a,port=1,state=online,offset=1,lag=0\r\n\
            cmdstat_get:calls=1\r\nlatency_percentiles_usec_get:p99=1\r\nsentinel_tilt:0\r\ntanist_epoch:1\r\n\
            sentinel_total_tilt:0\r\n\
            tanist_committed_offset:1\r\ntanist_quorum_members:1\r\ntanist_quorum_reached:1\r\n\
            tanist_quorum_in_sync:1\r\ntanist_quorum_witnesses:1\r\ntanist_quorum_witnesses_connected:1\r\n\
            tanist_apply_state:ok\r\ntanist_apply_failures:1\r\ntanist_throttle_ms:1\r\ntanist_disk_free:1\r\n\
            tanist_set_aside_files:1\r\ntanist_set_aside_bytes:1\r\ntanist_set_aside_dropped:1\r\ntanist_sync_difference:1\r\n\
            tanist_group_sealed:1\r\ntls_server_cert_serial:1\r\ntls_server_cert_expires_in_seconds:1\r\n";
        let replica = node(&(info.clone() + "role:slave"), Config::default(), SlowLog::default());
        let config = Config { databases: 1, ..Config::default() };
        let (counts, steps) = (vec![("a", "b", 1)], vec![("a", Duration::ZERO)]);
        let failovers = Failovers { counts, steps, ..Failovers::default() };
        let group = GroupMetrics { candidate: Some(String::new()), failovers, ..GroupMetrics::default() };
        let all = replica + &node(&info, config, SlowLog::default()) + &sentinel(&info, &[group]);
        let all =
            all + &backup(&BackupCounts { last_gap_age: Some(Duration::ZERO), ..BackupCounts::default() });
        let all = all + &proxy(&ProxyCounts { closed: [("a", 0)].into(), ..ProxyCounts::default() });
        let known = names(&all);
        for (file, text) in [
            ("alerts.yml", include_str!("../../../deploy/prometheus/alerts.yml")),
            ("tanist.json", include_str!("../../../deploy/grafana/tanist.json")),
            ("monitoring.md", include_str!("../../../docs/operate/monitoring.md")),
        ] {
            let used = names(text);
            let missing: Vec<_> = used.difference(&known).filter(|name| **name != "redis_exporter").collect();
            assert!(missing.is_empty(), "{file}: {missing:?}");
        }
    }
}

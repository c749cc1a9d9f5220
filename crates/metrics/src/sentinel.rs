//! The metrics of a sentinel.

use crate::info::{common, number};
use crate::text::{Text, counter, gauge};
use std::collections::HashMap;
use tanist_protocol::report::GroupMetrics;

type Value = fn(&GroupMetrics) -> f64;

/// Returns the metrics for a sentinel's reply to `INFO`, and for its groups.
#[must_use]
pub fn sentinel(info: &str, groups: &[GroupMetrics]) -> String {
    let fields: HashMap<&str, &str> = tanist_protocol::info::fields(info).collect();
    let mut text = Text::default();
    common(&fields, &mut text);
    let value = |name: &str| fields.get(name).and_then(|value| number(value));
    for (name, help) in [
        ("sentinel_masters", "Groups that this sentinel monitors."),
        ("sentinel_tilt", "1 while the sentinel decides nothing because its process was suspended."),
        ("sentinel_running_scripts", "Scripts that are running."),
        ("sentinel_scripts_queue_length", "Scripts that are running or waiting."),
        ("sentinel_simulate_failure_flags", "Above 0 after SENTINEL SIMULATE-FAILURE."),
    ] {
        if let Some(value) = value(name) {
            text.put(gauge(&format!("redis_{name}"), help), &[], value);
        }
    }
    if let Some(tilts) = value("sentinel_total_tilt") {
        text.put(counter("tanist_sentinel_tilts_total", "Suspensions that began TILT mode."), &[], tilts);
    }
    for group in groups {
        let labels = [
            ("master_name", &*group.name),
            ("master_address", &*group.address),
            ("master_status", group.status),
        ];
        let metric = gauge("redis_sentinel_master_status", "1 unless the primary is down.");
        text.put(metric, &labels, u8::from(group.status == "ok"));
    }
    for group in groups {
        let labels = [("master_name", &*group.name)];
        let metric = gauge("redis_sentinel_master_ckquorum_status", "1 if enough sentinels can vote.");
        text.put(metric, &labels, u8::from(group.can_elect));
    }
    let values: [(&str, &str, Value); 10] = [
        ("slaves", "Known replicas.", |group| group.replicas as f64),
        ("ok_slaves", "Replicas that reply.", |group| group.ok_replicas as f64),
        ("sentinels", "Known sentinels, with this one.", |group| group.sentinels as f64),
        ("ok_sentinels", "Sentinels that reply, with this one.", |group| group.ok_sentinels as f64),
        ("setting_ckquorum", "Sentinels that must see the primary as down.", |group| group.quorum.into()),
        ("setting_failover_timeout", "Value of failover-timeout, in milliseconds.", |group| {
            group.failover_timeout.as_millis() as f64
        }),
        ("setting_parallel_syncs", "Value of parallel-syncs.", |group| group.parallel_syncs.into()),
        ("setting_down_after_milliseconds", "Value of down-after-milliseconds.", |group| {
            group.down_after.as_millis() as f64
        }),
        ("config_epoch", "Epoch in which the primary was elected.", |group| group.config_epoch as f64),
        ("last_ok_ping_reply_seconds", "Time since the primary's last valid reply.", |group| {
            group.last_reply.as_secs_f64()
        }),
    ];
    for (name, help, value) in values {
        for group in groups {
            let labels = [("master_name", &*group.name), ("master_address", &*group.address)];
            text.put(gauge(&format!("redis_sentinel_master_{name}"), help), &labels, value(group));
        }
    }
    for group in groups {
        if let Some(candidate) = &group.candidate {
            let labels = [("master_name", &*group.name), ("address", candidate)];
            let metric =
                gauge("tanist_failover_candidate", "1 for the replica that a switchover would promote.");
            text.put(metric, &labels, 1);
        }
    }
    for group in groups {
        for (reason, result, count) in &group.failovers.counts {
            let labels = [("master_name", &*group.name), ("reason", reason), ("result", result)];
            text.put(
                counter("tanist_failovers_total", "Failovers that this sentinel has led."),
                &labels,
                count,
            );
        }
    }
    for group in groups {
        for (step, duration) in &group.failovers.steps {
            let labels = [("master_name", &*group.name), ("step", step)];
            let metric = gauge("tanist_last_failover_seconds", "Duration of a step of the last failover.");
            text.put(metric, &labels, duration.as_secs_f64());
        }
    }
    text.finish()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use tanist_protocol::report::Failovers;

    #[test]
    fn groups_become_metrics() {
        let group = GroupMetrics {
            name: "a\"b".to_owned(),
            address: "10.0.0.1:6379".to_owned(),
            status: "sdown",
            down_after: Duration::from_secs(1),
            candidate: Some("10.0.0.2:6379".to_owned()),
            failovers: Failovers {
                counts: vec![("crash", "done", 2)],
                steps: vec![("election", Duration::from_millis(3))],
                recent: Vec::new(),
            },
            ..GroupMetrics::default()
        };
        let other = GroupMetrics { name: "other".to_owned(), ..group.clone() };
        let text = sentinel("sentinel_masters:2\r\nsentinel_total_tilt:4\r\n", &[group, other]);
        for line in [
            "redis_sentinel_masters 2",
            "tanist_sentinel_tilts_total 4",
            r#"redis_sentinel_master_status{master_name="a\"b",master_address="10.0.0.1:6379",master_status="sdown"} 0"#,
            r#"redis_sentinel_master_setting_down_after_milliseconds{master_name="other",master_address="10.0.0.1:6379"} 1000"#,
            r#"tanist_failover_candidate{master_name="other",address="10.0.0.2:6379"} 1"#,
            r#"tanist_failovers_total{master_name="other",reason="crash",result="done"} 2"#,
            r#"tanist_last_failover_seconds{master_name="other",step="election"} 0.003"#,
        ] {
            assert!(text.lines().any(|l| l == line), "{line} is not in\n{text}");
        }
        let mut types: Vec<&str> = text.lines().filter(|line| line.starts_with("# TYPE")).collect();
        let count = types.len();
        types.sort_unstable();
        types.dedup();
        assert_eq!(types.len(), count, "{text}");
    }
}

//! The results of a drill, and the JSON report.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Serialize;
use serde_json::Value;
use tanist_admin::output::to_json;
use tanist_advice::{Kept, Promise};

use super::faults::Fault;
use super::proxied::ProxiedTally;
use super::settings::Settings;
use super::timeline::Timeline;
use crate::clients::checker::Tally;
use crate::group::content::Content;

/// The results of one run.
#[derive(Clone, Debug, Serialize)]
pub struct Run {
    /// Name of the old primary.
    #[serde(rename = "old_primary")]
    pub from: String,
    /// Name of the new primary.
    #[serde(rename = "new_primary")]
    pub to: String,
    /// Name and version of the server, such as `tanist 0.4.0`.
    #[serde(skip)]
    pub version: String,
    /// Which writes had to be kept.
    #[serde(skip)]
    pub promise: Promise,
    /// With [`Aim::Pause`](super::Aim::Pause), the longest time without a write; `None` if they resumed only after the repair.
    #[serde(skip)]
    pub pause: Option<Duration>,
    /// Times after the fault.
    #[serde(skip)]
    pub times: Timeline,
    /// Counts of the writes by outcome.
    #[serde(rename = "writes")]
    pub tally: Tally,
    /// The same for each side of a partition, if there was one.
    pub sides: Option<SideTallies>,
    /// The clients of the proxy, if there were any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxy: Option<ProxiedTally>,
    /// Data of every node at the end; `None` if the group is not temporary.
    pub content: Option<Content>,
    /// Settings of the members before the fault.
    #[serde(rename = "directives")]
    pub settings: Settings,
    /// Distinct errors that the writers received.
    pub errors: Vec<String>,
    /// Other problems, such as a group that did not recover.
    #[serde(skip)]
    pub problems: Vec<String>,
}

/// Writes on both sides of a partition.
#[derive(Clone, Debug, Serialize)]
pub struct SideTallies {
    /// Clients on the host of the old primary.
    pub cut_off: Tally,
    /// Clients that could reach the rest of the group.
    pub group: Tally,
}

/// All runs of one drill.
#[derive(Clone, Debug)]
pub struct Report {
    /// The fault.
    pub fault: Fault,
    /// Whether `COORDINATED` was sent.
    pub coordinated: bool,
    /// One line that describes the group and the writers.
    pub setting: String,
    /// The runs in order.
    pub runs: Vec<Run>,
}

pub(super) type Pick = fn(&Timeline) -> Option<f64>;

/// Rows of the report: name in JSON, label in the text, value.
pub(super) const ROWS: [(&str, &str, Pick); 12] = [
    ("sdown_ms", "first +sdown", |t| t.sdown),
    ("odown_ms", "first +odown", |t| t.odown),
    ("elected_ms", "leader elected", |t| t.elected),
    ("promoted_ms", "+promoted-slave", |t| t.promoted),
    ("role_ms", "new primary reports its role", |t| t.role),
    ("switch_first_ms", "first +switch-master", |t| t.switched),
    ("switch_all_ms", "+switch-master on every sentinel", |t| t.switched_all),
    ("first_ack_ms", "first write on the new primary", |t| t.first_ack),
    ("returned_ms", "old primary started or continued", |t| t.returned),
    ("accept_loss_ms", "ACCEPT-LOSS sent by the drill", |t| t.loss_accepted),
    ("rejoined_ms", "old primary in sync as a replica", |t| t.rejoined),
    ("gap_ms", "longest gap in acknowledged writes", |t| Some(t.gap)),
];

/// The values of the rows by their names in JSON.
type Times = BTreeMap<&'static str, Option<f64>>;

fn rows(value: impl Fn(Pick) -> Option<f64>) -> Times {
    ROWS.iter().map(|(name, _, pick)| (*name, value(*pick))).collect()
}

#[derive(Serialize)]
struct RunJson<'a> {
    #[serde(flatten)]
    run: &'a Run,
    times: Times,
    promised: Kept,
    violations: Vec<String>,
}

#[derive(Serialize)]
struct ReportJson<'a> {
    drill: &'a str,
    version: &'a str,
    setting: &'a str,
    kept: bool,
    median: Times,
    runs: Vec<Value>,
}

impl Run {
    /// Describes that the group waited for an operator; `None` if it continued by itself.
    pub(crate) fn operator_note(&self) -> Option<String> {
        self.times.loss_accepted?;
        let remedy = match self.settings.node_value("quorum-commit") {
            Some("yes") => " With appendonly yes and appendfsync always, the group continues by itself.",
            _ => "",
        };
        let command = match self.settings.is_of_cluster() {
            true => "CLUSTER FAILOVER TAKEOVER",
            false => "SENTINEL FAILOVER GROUP ACCEPT-LOSS",
        };
        Some(format!(
            "The group then waited for an operator, as its settings demand: no node could prove that it had all \
             writes. The drill sent {command}. After a real outage, writes stop until you \
             do that.{remedy}"
        ))
    }

    /// Describes the broken promises and other problems; empty for a good run.
    pub fn violations(&self) -> Vec<String> {
        let t = &self.tally;
        let mut out = self.problems.clone();
        let mut broken = |count: u64, what: &str| {
            if count > 0 {
                out.push(format!("{count} {what}"));
            }
        };
        match self.promise.kept {
            Kept::Acknowledged => broken(t.lost, "acknowledged writes lost"),
            Kept::Confirmed => broken(t.lost_confirmed, "writes lost that a replica had confirmed"),
            Kept::Nothing => {}
        }
        if let Some(proxy) = self.proxy.filter(|_| self.promise.kept == Kept::Acknowledged) {
            broken(proxy.lost, "acknowledged pushes through the proxy lost");
            // After an error, the client has repeated its push itself.
            broken(proxy.duplicates.saturating_sub(proxy.errors), "pushes that the proxy has repeated");
            if self.promise.has_quorum_commit {
                broken(proxy.errors, "errors for clients of the proxy");
            }
        }
        broken(t.refused_present, "refused writes that were executed anyway");
        broken(t.wrong, "keys with a wrong value");
        out
    }

    /// The run as JSON.
    pub fn json(&self) -> Value {
        to_json(RunJson {
            run: self,
            times: rows(|pick| pick(&self.times)),
            promised: self.promise.kept,
            violations: self.violations(),
        })
    }
}

impl Report {
    /// Returns the name and the version of the server.
    pub(super) fn version(&self) -> &str {
        self.runs.last().map_or("", |run| &run.version)
    }

    /// Whether every promise was kept in every run.
    pub fn kept(&self) -> bool {
        self.runs.iter().all(|r| r.violations().is_empty())
    }

    /// The report as JSON.
    pub fn json(&self) -> Value {
        let (drill, median) = (self.fault.name(), rows(|pick| median(self.values(pick))));
        let runs = self.runs.iter().map(Run::json).collect();
        to_json(ReportJson {
            drill,
            version: self.version(),
            setting: &self.setting,
            kept: self.kept(),
            median,
            runs,
        })
    }

    /// The values of all runs in which this time was measured.
    pub(super) fn values(&self, pick: Pick) -> Vec<f64> {
        self.runs.iter().filter_map(|r| pick(&r.times)).collect()
    }
}

/// Returns the median; for an even number of values, the mean of the two middle ones.
pub fn median(mut values: Vec<f64>) -> Option<f64> {
    values.sort_by(f64::total_cmp);
    let n = values.len();
    match n {
        0 => None,
        _ if n % 2 == 1 => Some(values[n / 2]),
        _ => Some((values[n / 2 - 1] + values[n / 2]) / 2.0),
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use tanist_advice::Deployment;
    use tanist_advice::deployment::{Member, Node, Program};
    use tanist_config::ServerConfig;

    use super::*;

    /// Returns a run of Redis with its default settings.
    fn run(fault: Fault, tally: Tally) -> Run {
        let member = Member { program: Program::Redis, ..Member::default() };
        let node =
            Node { member, is_primary: true, config: ServerConfig::of_redis().into(), ..Node::default() };
        let deployment = Deployment { nodes: vec![node], ..Deployment::default() };
        Run {
            version: "v".into(),
            promise: fault.promise(&deployment, &deployment.nodes[0]),
            pause: None,
            from: "node-1".into(),
            to: "node-2".into(),
            times: Timeline { gap: 3.0, sdown: Some(1.0), ..Timeline::default() },
            tally,
            sides: None,
            content: None,
            settings: Settings::default(),
            errors: Vec::new(),
            problems: Vec::new(),
            proxy: None,
        }
    }

    pub(crate) fn report(fault: Fault, tally: Tally) -> Report {
        Report { fault, coordinated: false, setting: "s".into(), runs: vec![run(fault, tally)] }
    }

    #[test]
    fn allowed_losses_depend_on_the_fault() {
        let lost = Tally { acked: 10, confirmed: 2, lost: 1, ..Tally::default() };
        assert!(report(Fault::Crash, lost.clone()).kept(), "asynchronous: not promised");
        assert!(!report(Fault::Planned, lost).kept(), "a planned switch loses nothing");
        let confirmed = Tally { acked: 10, confirmed: 2, lost: 1, lost_confirmed: 1, ..Tally::default() };
        assert!(!report(Fault::Reboot, confirmed.clone()).kept());
        assert!(report(Fault::Outage, confirmed).kept(), "nothing was on disk");
        assert!(!report(Fault::Hang, Tally { refused: 1, refused_present: 1, ..Tally::default() }).kept());
        assert!(!report(Fault::Hang, Tally { wrong: 1, ..Tally::default() }).kept());
    }

    #[test]
    fn median_of_odd_and_even_counts() {
        assert_eq!(median(vec![]), None);
        assert_eq!(median(vec![3.0, 1.0, 2.0]), Some(2.0));
        assert_eq!(median(vec![4.0, 1.0]), Some(2.5));
    }

    #[test]
    fn text_and_json_reports_agree() {
        let report = report(Fault::Crash, Tally { acked: 7, lost_confirmed: 1, lost: 1, ..Tally::default() });
        assert!(report.text().contains("PROMISE BROKEN"));
        assert!(report.text().contains("7 acknowledged"));
        let json = report.json();
        assert_eq!(json["kept"], false);
        assert_eq!(json["median"]["sdown_ms"], 1.0);
        assert!(json["median"]["odown_ms"].is_null());
        assert_eq!(json["runs"][0]["writes"]["acknowledged"], 7);
        assert_eq!(json["runs"][0]["promised"], "confirmed");
    }
}

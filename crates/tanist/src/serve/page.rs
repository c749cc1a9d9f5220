//! The content of `status.json`. It extends what a member serves on its metrics port. Times are milliseconds since 1970.

use serde_json::{Value, json};
use tanist_advice::Report;
use tanist_protocol::report::{GroupStatus, NodeStatus};

use super::charts::{self, Charts};
use super::failovers::Failovers;
use super::observation::Observation;

/// The age in milliseconds at which the doctor's report is renewed although no change was observed.
pub(super) const MAX_REPORT_AGE: u64 = 30_000;

/// The last observation, the history before it, and the doctor's last report.
#[derive(Debug, Default)]
pub(super) struct Content {
    source: String,
    last: Observation,
    /// While observations fail, the groups of the last one that succeeded.
    last_groups: Option<Value>,
    /// The time of `last_groups`, or else of `last`.
    observed_at: u64,
    /// When an observation last showed a change that affects the doctor's report.
    changed_at: u64,
    charts: Charts,
    failovers: Failovers,
    /// The report or the reason why there is none, and when the examination began.
    report: Option<(Result<Report, String>, u64)>,
}

impl Content {
    pub(super) fn new(source: String) -> Content {
        Content { source, ..Content::default() }
    }

    pub(super) fn update(&mut self, mut observation: Observation, now: u64) {
        if !observation.has_failed() {
            self.last_groups = None;
        } else if !self.last.has_failed() {
            self.last_groups = Some(self.groups());
        }
        if self.last_groups.is_none() {
            self.observed_at = now;
        }
        self.charts.update(&observation, now);
        self.failovers.update(&mut observation, now);
        if outline(&observation) != outline(&self.last) {
            self.changed_at = now;
        }
        self.last = observation;
    }

    /// Whether the report is missing, old, or from before a change.
    pub(super) fn needs_doctor(&self, now: u64) -> bool {
        self.report.as_ref().is_none_or(|(_, at)| *at < self.changed_at || at + MAX_REPORT_AGE <= now)
    }

    pub(super) fn set_report(&mut self, report: Result<Report, String>, started_at: u64) {
        self.report = Some((report, started_at));
    }

    pub(super) fn json(&self, now: u64) -> Value {
        let doctor = self.report.as_ref().map(|(report, at)| {
            let (report, error) = (report.as_ref().ok(), report.as_ref().err());
            json!({ "at": at, "outdated": *at < self.changed_at, "report": report, "error": error })
        });
        json!({
            "source": self.source,
            "now": now,
            "observed_at": self.observed_at,
            "chart_milliseconds": charts::SPAN,
            "health": self.last.health,
            "doctor": doctor,
            "groups": self.groups(),
            "last_groups": self.last_groups,
        })
    }

    fn groups(&self) -> Value {
        self.last.groups.iter().map(|group| self.group(group)).collect()
    }

    fn group(&self, group: &GroupStatus) -> Value {
        let mut value = json!(group);
        value["guarantee"] = json!(self.last.primary(group).map(|(_, guarantee)| guarantee));
        value["nodes"] = group.nodes.iter().map(|node| self.node(node)).collect();
        for (index, sentinel) in group.sentinels.iter().enumerate() {
            value["sentinels"][index]["faults"] = self.faults(&sentinel.address);
        }
        value
    }

    /// Returns why a member cannot do its work. In a local group, its address follows a label.
    fn faults(&self, address: &str) -> Value {
        let faults = address.rsplit(' ').next().and_then(|name| self.last.health.faults.get(name));
        json!(faults.map_or(&[][..], Vec::as_slice))
    }

    fn node(&self, node: &NodeStatus) -> Value {
        let (mut value, reading) = (json!(node), self.last.readings.get(&node.address));
        value["faults"] = self.faults(&node.address);
        value["samples"] = json!(self.charts.of(&node.address));
        value["max_memory"] = json!(reading.and_then(|reading| reading.max_memory));
        value["set_aside"] = json!(reading.and_then(|reading| reading.set_aside.as_ref()));
        value
    }
}

/// Returns the members that reply, the guarantees of the primaries, and the findings. These are without their
/// numbers, because offsets change all the time.
fn outline(observation: &Observation) -> impl PartialEq {
    let Observation { readings, health, .. } = observation;
    let members: Vec<_> = readings.iter().map(|(address, reading)| (address, reading.guarantee)).collect();
    let findings = health.missing.iter().chain(&health.warnings);
    (members, Vec::from_iter(findings.map(|text| text.replace(|c: char| c.is_ascii_digit(), ""))))
}

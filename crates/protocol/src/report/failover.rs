//! The record of a finished failover, and its encoding in `INFO failovers`.

use serde::{Serialize, Serializer};
use std::fmt;
use std::time::Duration;

use crate::info::part;

/// Maximum number of records that are kept for a group.
const MAX_RECORDS: usize = 20;

/// A finished failover, as one sentinel has measured it. Words stay text, because a later version may add some.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
pub struct PastFailover {
    /// Its end in milliseconds since 1970.
    pub at: u64,
    /// Its epoch; `None` if no member has reported it.
    pub epoch: Option<u64>,
    /// Why it was started, such as `crash` or `planned`.
    pub reason: String,
    /// Why the former primary counted as down, such as `refused` or `silent`.
    pub cause: Option<String>,
    /// `done` or `aborted`.
    pub result: String,
    /// Why it was aborted, such as `no-good-slave`.
    pub obstacle: Option<String>,
    /// The time from the election to the promotion. Only the leader has it.
    #[serde(rename = "milliseconds", serialize_with = "in_ms")]
    pub duration: Option<Duration>,
    /// The primary before it.
    pub former: String,
    /// The primary after it.
    pub primary: String,
    /// Its timeline. Each step begins when the previous one ends.
    pub steps: Vec<Step>,
    /// The duration of the last steps, in which the sentinel had no primary that accepted writes.
    #[serde(rename = "gap_milliseconds", serialize_with = "in_ms")]
    pub gap: Option<Duration>,
}

/// A part of the timeline of a failover.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[allow(missing_docs)]
pub struct Step {
    pub name: String,
    #[serde(rename = "milliseconds", serialize_with = "in_ms")]
    pub duration: Duration,
}

fn in_ms<S: Serializer>(time: &(impl Into<Option<Duration>> + Copy), out: S) -> Result<S::Ok, S::Error> {
    (*time).into().map(|time| time.as_micros() as f64 / 1000.0).serialize(out)
}

impl PastFailover {
    /// The result of a failover that has promoted a node.
    pub const DONE: &str = "done";

    /// Whether it has promoted a node.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.result == Self::DONE
    }

    /// Removes the oldest records above the limit. Aborted attempts are removed first, because one outage can have many.
    pub fn trim(records: &mut Vec<PastFailover>) {
        while records.len() > MAX_RECORDS {
            let aborted = records[..records.len() - 1].iter().position(|record| !record.is_done());
            records.remove(aborted.unwrap_or(0));
        }
    }

    fn parse(value: &str) -> Option<PastFailover> {
        let text = |name| part(value, name).map(str::to_owned);
        let time = |micros: &str| micros.parse().ok().map(Duration::from_micros);
        let step = |step: &str| {
            let (name, micros) = step.split_once('/')?;
            Some(Step { name: name.to_owned(), duration: time(micros)? })
        };
        Some(PastFailover {
            at: part(value, "at")?.parse().ok()?,
            epoch: part(value, "epoch").and_then(|epoch| epoch.parse().ok()),
            reason: text("reason")?,
            cause: text("cause"),
            result: text("result")?,
            obstacle: text("obstacle"),
            duration: part(value, "usec").and_then(time),
            former: text("from")?,
            primary: text("to")?,
            steps: part(value, "steps")?.split_terminator('+').map(step).collect::<Option<_>>()?,
            gap: part(value, "gap_usec").and_then(time),
        })
    }

    /// Returns the value of its field in `INFO`. The name of the group is the last part, because it may contain commas.
    #[must_use]
    pub fn field(&self, group: &str) -> String {
        format!("{self},group={group}")
    }
}

impl fmt::Display for PastFailover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let PastFailover { at, reason, result, former, primary, .. } = self;
        write!(f, "at={at},reason={reason},result={result},from={former},to={primary}")?;
        let micros = |time: Duration| time.as_micros().to_string();
        let steps = self.steps.iter().map(|step| format!("{}/{}", step.name, micros(step.duration)));
        let parts = [
            ("epoch", self.epoch.map(|epoch| epoch.to_string())),
            ("cause", self.cause.clone()),
            ("obstacle", self.obstacle.clone()),
            ("usec", self.duration.map(micros)),
            ("gap_usec", self.gap.map(micros)),
            ("steps", Some(steps.collect::<Vec<_>>().join("+"))),
        ];
        parts
            .into_iter()
            .try_for_each(|(name, value)| value.map_or(Ok(()), |value| write!(f, ",{name}={value}")))
    }
}

/// The reply of a sentinel or a node of a cluster to `INFO failovers`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FailoverInfo {
    /// For a node, the name of the group that its shard forms.
    pub own_group: Option<String>,
    /// The records with the names of their groups. Those of one group are in order, oldest first.
    pub records: Vec<(String, PastFailover)>,
}

impl FailoverInfo {
    /// Reads the fields, and skips malformed records.
    pub fn read<'i>(field: impl Fn(&str) -> Option<&'i str>) -> FailoverInfo {
        let record = |value: &str| {
            let (record, group) = value.split_once(",group=")?;
            Some((group.to_owned(), PastFailover::parse(record)?))
        };
        FailoverInfo {
            own_group: field("tanist_shard_group").map(str::to_owned),
            records: (0..).map_while(|i| field(&format!("tanist_failover{i}"))).filter_map(record).collect(),
        }
    }

    /// Returns the records of one group.
    pub fn of(&self, group: &str) -> impl Iterator<Item = &PastFailover> {
        self.records.iter().filter(move |(name, _)| name == group).map(|(_, record)| record)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn record_is_read_as_written_with_any_group_name() {
        let time = Duration::from_micros(1500);
        let full = PastFailover {
            epoch: Some(3),
            cause: Some("silent".into()),
            primary: "::1:6380".into(),
            duration: Some(time),
            gap: Some(time * 2),
            steps: ["detection", "fence"].map(|name| Step { name: name.into(), duration: time }).into(),
            ..PastFailover::default()
        };
        for record in [full, PastFailover::default()] {
            let name = "a,cause=b,group=c";
            let value = record.field(name);
            let info = FailoverInfo::read(|field| match field {
                "tanist_failover0" => Some("at=x,group=a"),
                "tanist_failover1" => Some(&value),
                _ => None,
            });
            assert_eq!(info.records, [(name.to_owned(), record)]);
        }
    }

    #[test]
    fn aborted_attempts_do_not_displace_a_promotion() {
        let mut records: Vec<_> = (0..50).map(|at| PastFailover { at, ..PastFailover::default() }).collect();
        records[0].result = PastFailover::DONE.into();
        PastFailover::trim(&mut records);
        assert_eq!((records.len(), records[0].at, records[1].at), (MAX_RECORDS, 0, 31));
    }
}

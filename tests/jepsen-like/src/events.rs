//! Counts what really happened in a run. A fault that was injected is no proof: a partition need not cause a failover,
//! and a failing disk need not be used.

use std::collections::BTreeMap;
use std::fs;
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::Result;
use tanist_local::clients::events::EventLog;
use tanist_local::group::Layout;

use crate::faults::GroupFault;

/// Something that a run can be required to contain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    /// The sentinels announced another primary, planned or not.
    Failover,
    /// The same while two faults were in effect.
    FailoverInPair,
    /// A node completed a rewrite of its append-only file.
    Rewrite,
    /// A node completed a snapshot.
    Snapshot,
    /// `BGSAVE` was accepted in a transaction with a write.
    SnapshotInTransaction,
    /// `appendonly` was changed on a node, and changed back.
    AppendOnlySwitch,
    /// A replica completed a full resync.
    FullResync,
    /// A fault of a disk failed or delayed at least one call.
    DiskFault,
    /// A disk lost power, and with it a random part of what was not synced.
    PowerLoss,
    /// The clients' slot has left the first shard, or has returned.
    Handover,
    /// This fault was injected.
    Fault(GroupFault),
}

const NAMES: [(&str, Event); 10] = [
    ("failover", Event::Failover),
    ("failover-in-pair", Event::FailoverInPair),
    ("rewrite", Event::Rewrite),
    ("snapshot", Event::Snapshot),
    ("snapshot-in-transaction", Event::SnapshotInTransaction),
    ("appendonly-switch", Event::AppendOnlySwitch),
    ("full-resync", Event::FullResync),
    ("disk-fault", Event::DiskFault),
    ("power-loss", Event::PowerLoss),
    ("hand-over", Event::Handover),
];

/// Events that the nodes write to their log files, which outlast their restarts. Each has Tanist's message and Redis'.
const MESSAGES: [(Event, [&str; 2]); 3] = [
    (
        Event::Rewrite,
        ["The rewrite of the append-only file is complete", "Background AOF rewrite finished successfully"],
    ),
    (Event::Snapshot, ["The snapshot is saved", "DB saved on disk"]),
    (Event::FullResync, ["The full resync is complete", "REPLICA sync: Finished with success"]),
];

/// How often each event has happened, by name.
pub(crate) type Counts = BTreeMap<&'static str, u64>;

impl Event {
    /// The names of all events, which include those of the faults.
    pub(crate) fn names() -> impl Iterator<Item = &'static str> {
        NAMES.iter().map(|(name, _)| *name).chain(GroupFault::names())
    }

    pub(crate) fn parse(name: &str) -> Result<Event> {
        match NAMES.iter().find(|(known, _)| *known == name) {
            Some((_, event)) => Ok(*event),
            None => GroupFault::parse(name).map(Event::Fault),
        }
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Event::Fault(fault) => fault.name(),
            _ => NAMES.iter().find(|(_, event)| *event == self).map_or("", |(name, _)| *name),
        }
    }

    /// Whether commands of the operator cause it, so that it needs time but no fault.
    pub(crate) fn needs_no_fault(self) -> bool {
        matches!(
            self,
            Event::Rewrite
                | Event::Snapshot
                | Event::SnapshotInTransaction
                | Event::AppendOnlySwitch
                | Event::Handover
        )
    }
}

/// The events of a run since the group was complete.
#[derive(Debug)]
pub(crate) struct Events {
    layout: Layout,
    /// The events of the sentinels.
    pub(crate) log: Arc<EventLog>,
    /// The [`MESSAGES`] of the group's start, which do not count.
    before: [u64; 3],
    /// The events that this program observes itself.
    recorded: Mutex<Counts>,
}

impl Events {
    pub(crate) fn start(layout: &Layout, log: &Arc<EventLog>) -> Events {
        let before = count_messages(layout);
        Events { layout: layout.clone(), log: log.clone(), before, recorded: Mutex::default() }
    }

    pub(crate) fn record(&self, event: Event) {
        *self.recorded.lock().unwrap_or_else(PoisonError::into_inner).entry(event.name()).or_default() += 1;
    }

    /// Returns the number of failovers. Each sentinel announces them, unless it is down.
    pub(crate) fn failovers(&self) -> u64 {
        let mut by_sentinel: BTreeMap<usize, u64> = BTreeMap::new();
        for event in self.log.since(0).iter().filter(|event| event.switched_to(&self.layout.name).is_some()) {
            *by_sentinel.entry(event.sentinel).or_default() += 1;
        }
        by_sentinel.into_values().max().unwrap_or(0)
    }

    /// Returns the counts of all events other than the injected faults.
    pub(crate) fn counts(&self) -> Counts {
        let mut counts = self.all();
        counts.retain(|name, count| *count > 0 && NAMES.iter().any(|(known, _)| known == name));
        counts
    }

    pub(crate) fn count(&self, event: Event) -> u64 {
        self.all().get(event.name()).copied().unwrap_or(0)
    }

    /// Returns those of the events that have not happened.
    pub(crate) fn missing(&self, expected: &[Event]) -> Vec<Event> {
        expected.iter().copied().filter(|event| self.count(*event) == 0).collect()
    }

    fn all(&self) -> Counts {
        let mut counts = self.recorded.lock().unwrap_or_else(PoisonError::into_inner).clone();
        counts.insert(Event::Failover.name(), self.failovers());
        for (((event, _), now), before) in MESSAGES.iter().zip(count_messages(&self.layout)).zip(self.before)
        {
            counts.insert(event.name(), now.saturating_sub(before));
        }
        counts
    }
}

fn count_messages(layout: &Layout) -> [u64; 3] {
    let read = |node| fs::read(layout.log(node)).unwrap_or_default();
    let logs: Vec<u8> = layout.nodes().flat_map(read).collect();
    let logs = String::from_utf8_lossy(&logs);
    MESSAGES.map(|(_, messages)| messages.iter().map(|message| logs.matches(message).count() as u64).sum())
}

/// Describes counts, such as `2 failover, 1 rewrite`.
pub(crate) fn describe<N: AsRef<str>>(counts: &BTreeMap<N, u64>) -> String {
    let items: Vec<String> = counts.iter().map(|(name, n)| format!("{n} {}", name.as_ref())).collect();
    if items.is_empty() { "none".to_owned() } else { items.join(", ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_event_has_the_name_of_a_fault() {
        for name in Event::names() {
            assert_eq!(Event::names().filter(|other| *other == name).count(), 1, "{name}");
            assert_eq!(Event::parse(name).unwrap().name(), name);
        }
    }
}

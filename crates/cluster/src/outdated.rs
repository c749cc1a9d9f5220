//! CL11: the replicas whose primary has continued without them for so long that they replace it only on request.

use crate::health::Health;
use crate::map::Map;
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_types::{Epoch, LogPos, Mono, NodeId};

/// What a replica lacks: the log of this primary, up to `end`.
#[derive(Debug)]
struct Gap {
    primary: (NodeId, Epoch),
    end: LogPos,
}

/// The outdated replicas. Each stays so until it has caught up, because its primary may fail or restart before that.
#[derive(Debug, Default)]
pub(crate) struct Outdated(BTreeMap<NodeId, Gap>);

impl Outdated {
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn contains(&self, replica: NodeId) -> bool {
        self.0.contains_key(&replica)
    }

    /// Adds the replicas that have been absent for longer than `limit`, and removes those that have caught up or have a new
    /// primary. `own_end` is the end of this node's log.
    pub(crate) fn update(&mut self, map: &Map, health: &Health, own_end: LogPos, limit: Duration, now: Mono) {
        let primary_of =
            |id| map.record(id).map(|record| &map.shard_of(record).lead).map(|lead| (lead.node, lead.epoch));
        for (id, contact) in &health.contacts {
            let is_long = |since: Mono| contact.last_reply.is_some_and(|at| at.mono.since(since) > limit);
            for (replica, _) in contact.suspects.iter().filter(|(_, since)| is_long(**since)) {
                let primary = primary_of(*replica).filter(|(primary, _)| primary == id);
                self.0.extend(primary.map(|primary| (*replica, Gap { primary, end: contact.offset })));
            }
        }
        // This node cannot see when its own primary has stopped, so it leaves the decision to the other voters.
        if let Some(primary) = primary_of(map.own.id)
            && health.last_reply(primary.0).is_some_and(|at| now.since(at) > limit)
        {
            self.0.insert(map.own.id, Gap { primary, end: LogPos(own_end.0.saturating_add(1)) });
        }
        let end_of = |id| health.contacts.get(&id).map_or(own_end, |contact| contact.offset);
        self.0.retain(|id, gap| primary_of(*id) == Some(gap.primary) && end_of(*id) < gap.end);
    }
}

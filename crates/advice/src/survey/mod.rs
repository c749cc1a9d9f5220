//! What all nodes of a cluster report about each other. The changes of a cluster depend on these predicates, and `notes` has
//! the sentences for messages.

mod notes;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use tanist_observation::{Absence, Cause, ClusterState, Info, Listed, Map};
use tanist_protocol::members_among;
use tanist_protocol::report::QuorumStatus;

use crate::deployment::NodeState;

/// Seconds without a link after which a replica is not expected to get it back by itself.
const LASTING_LOSS: u64 = 30;

/// The map of one node, and what the nodes in it report.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    /// The map.
    pub map: Map,
    /// By id. The text of an absence is the rest of a sentence about the node.
    readings: BTreeMap<String, Result<Reading, Absence>>,
}

/// The parts of a [`NodeState`] that all nodes of a cluster have.
#[derive(Clone, Debug)]
struct Reading {
    info: Info,
    cluster: Arc<ClusterState>,
}

/// Whether a restart of a node would find its data in its append-only file, if it has one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Files {
    Working,

    /// They are being rewritten, as after a full resync.
    Incomplete,
    Failing,
    /// It has none, and its last snapshot has failed.
    Unsaved,
}

impl Reading {
    fn files(&self) -> Files {
        let Info { has_aof, has_incomplete_aof, has_failed_rewrite, .. } = self.info;
        match has_aof {
            _ if self.info.is_loading => Files::Working,
            true if self.info.has_failed_append || has_incomplete_aof && has_failed_rewrite => Files::Failing,
            true if has_incomplete_aof => Files::Incomplete,
            false if self.info.has_failed_save => Files::Unsaved,
            _ => Files::Working,
        }
    }

    fn is_primary(&self) -> bool {
        self.info.is_primary()
    }

    fn quorum(&self) -> Option<&QuorumStatus> {
        self.info.quorum.as_ref()
    }

    fn offset(&self) -> u64 {
        self.info.log_end()
    }
}

/// Returns a host or zone without which the nodes of a shard, which are in these places, have no majority. Two nodes have
/// witnesses instead.
pub fn crowded_place<'a>(places: &[&'a str]) -> Option<&'a str> {
    // Any of the nodes may be the spares.
    let members = members_among(places.len());
    let is_crowded = |place: &&str| 2 * places.iter().filter(|other| *other == place).count() >= members;
    places.iter().copied().find(is_crowded).filter(|_| places.len() > 2)
}

impl Survey {
    /// Creates a survey with the state of each node of the map, in its order.
    pub fn new<'s>(map: Map, states: impl IntoIterator<Item = Result<&'s NodeState, &'s Absence>>) -> Survey {
        let read = |node: &Listed, state: Result<&NodeState, &Absence>| {
            let NodeState { info, cluster, .. } =
                state.map_err(|why| Absence::new(why.cause, format!("cannot be asked: {why}")))?;
            let cluster =
                cluster.clone().ok_or_else(|| Absence::new(Cause::Other, "is not in cluster mode"))?;
            if cluster.map.own().is_none_or(|own| own.id != node.id) {
                let remedy = "if that node has moved, send it `CLUSTER MEET` with the address of another one";
                let text =
                    format!("has another id than {}, which `CLUSTER FORGET` removes; {remedy}", node.id);
                Err(Absence::new(Cause::Replaced, text))
            } else if cluster.map.nodes().len() == 1 && node.is_failing && node.primary.is_some() {
                Err(Absence::new(Cause::Other, "was reset, and must be removed before it can be added again"))
            } else {
                Ok(Reading { info: info.clone(), cluster })
            }
        };
        let readings =
            map.nodes().iter().zip(states).map(|(node, state)| (node.id.clone(), read(node, state)));
        Survey { readings: readings.collect(), map }
    }

    fn reading(&self, node: &Listed) -> Option<&Reading> {
        self.readings.get(&node.id)?.as_ref().ok()
    }

    /// Whether a node has replied.
    pub fn replies(&self, node: &Listed) -> bool {
        self.reading(node).is_some()
    }

    /// Whether another node has replied at the address of this one.
    pub fn is_replaced(&self, node: &Listed) -> bool {
        self.failure(&node.id).is_some_and(|why| why.cause == Cause::Replaced)
    }

    /// Whether a node has replied as a primary that accepts writes.
    pub fn leads(&self, node: &Listed) -> bool {
        self.reading(node).is_some_and(|own| own.is_primary() && !own.info.is_loading)
    }

    /// Whether a node has replied as a primary, or as a replica that is in sync.
    pub fn has_keys_of_shard(&self, node: &Listed) -> bool {
        self.reading(node).is_some_and(|own| own.is_primary() || own.info.is_linked())
    }

    /// Whether a primary serves its slots, and is not on the smaller side of a partition. A node there may have been
    /// replaced without noticing.
    pub fn is_undisputed(&self, primary: &Listed) -> bool {
        let nodes = self.map.nodes();
        let absent = || nodes.iter().filter(|node| !self.replies(node) && !self.is_replaced(node));
        // A node whose host refuses connections is down, and not cut off.
        let is_silent = |node: &&Listed| self.failure(&node.id).is_none_or(|why| why.cause != Cause::Refused);
        let serves = self.reading(primary).is_some_and(|reading| {
            reading.cluster.info.is_up && reading.quorum().is_none_or(|quorum| !quorum.lacks_majority())
        });
        self.leads(primary)
            && !self.may_be_outvoted(primary)
            && (absent().count() == 0 || serves && 2 * absent().filter(is_silent).count() < nodes.len())
    }

    /// Whether the voters that do not vouch for a primary are enough to have elected one of its replicas. One that refuses
    /// connections may have done so before it stopped, or is behind a firewall.
    fn may_be_outvoted(&self, primary: &Listed) -> bool {
        let vouches = |node: &Listed| {
            let names_it =
                |own: &Reading| own.cluster.map.node(&primary.id).is_some_and(|it| it.primary.is_none());
            self.is_replaced(node) || self.reading(node).is_some_and(names_it)
        };
        let witnesses =
            self.reading(primary).into_iter().flat_map(|own| own.cluster.info.witnesses.iter().flatten());
        let others: Vec<&Listed> =
            self.map.replicas(primary).chain(witnesses.filter_map(|id| self.map.node(id))).collect();
        let doubters = others.iter().filter(|node| !vouches(node)).count();
        2 * doubters > 1 + others.len() && !self.map.replicas(primary).all(vouches)
    }

    /// Whether the only node of a shard replies, but does not lead, as with a snapshot that lists a former replica.
    fn waits_alone(&self, node: &Listed) -> bool {
        node.primary.is_none()
            && self.map.replicas(node).next().is_none()
            && self.reading(node).is_some_and(|own| !own.is_primary() && !own.info.is_loading)
    }

    /// Whether a replica replies, but has no working disk, or no link to a primary that serves its shard; or whether the last
    /// node of an emptied shard waits for an election. It may stay so.
    pub fn is_stranded(&self, node: &Listed) -> bool {
        if self.waits_alone(node) {
            return node.slots.is_empty() && !self.may_have_unclaimed_slots(node);
        }
        let primary = node.primary.as_deref().and_then(|id| self.map.node(id));
        self.reading(node).is_some_and(|own| {
            !own.is_primary() && (own.info.has_lost_link() || own.files() == Files::Failing)
        }) && primary.is_some_and(|primary| self.is_undisputed(primary))
    }

    /// The other replicas of a replica's primary that have replied.
    pub fn replying_mates<'a>(&'a self, node: &'a Listed) -> impl Iterator<Item = &'a Listed> {
        let is_mate =
            |other: &&Listed| other.primary.is_some() && other.primary == node.primary && other.id != node.id;
        self.map.nodes().iter().filter(is_mate).filter(|other| self.replies(other))
    }

    /// Returns the rest of a sentence about why a node has not replied.
    pub fn failure(&self, node: &str) -> Option<&Absence> {
        self.readings.get(node)?.as_ref().err()
    }

    /// Whether a primary has replied that its shard uses quorum commit.
    pub fn has_quorum_commit(&self, primary: &Listed) -> bool {
        self.reading(primary).is_some_and(|reading| reading.quorum().is_some())
    }

    /// Returns whether the shard of a primary has `quorum-commit yes`.
    pub fn has_fixed_members(&self, primary: &Listed) -> bool {
        self.reading(primary).and_then(|reading| reading.quorum()).is_some_and(|quorum| !quorum.is_auto)
    }

    /// Returns the address of a node that has this id in its map. A stranded one may never hear of a change.
    pub fn listing(&self, id: &str) -> Option<&str> {
        let lists =
            |node: &&Listed| self.reading(node).is_some_and(|reading| reading.cluster.map.node(id).is_some());
        self.map.nodes().iter().filter(lists).find(|node| !self.is_stranded(node)).map(|node| &*node.address)
    }

    /// Returns a node whose hand-over waits for another shard. That one may have served the slots without having them in
    /// any map.
    pub fn undecided(&self) -> Option<&Listed> {
        self.map
            .nodes()
            .iter()
            .find(|node| self.reading(node).is_some_and(|reading| reading.cluster.is_undecided()))
    }

    /// Whether the shard of a primary that does not reply may have served slots which no map shows. A source reports an
    /// undecided hand-over only some time after it has become the primary.
    pub fn may_have_unclaimed_slots(&self, primary: &Listed) -> bool {
        let is_settled = self.motion().is_none() && self.map.owners().all(|owner| self.leads(owner));
        !self.leads(primary) && (self.undecided().is_some() || primary.slots.is_empty() && !is_settled)
    }

    /// The primaries of the map whose shard has no node in that role.
    pub fn leaderless(&self) -> impl Iterator<Item = &Listed> {
        let leads = |node| self.leads(node);
        self.map.owners().filter(move |primary| !self.map.replicas(primary).chain([*primary]).any(leads))
    }

    /// The names of the shards whose nodes are all down.
    pub(crate) fn lost_shards(&self) -> impl Iterator<Item = String> {
        let is_gone = |node: &Listed| self.failure(&node.id).is_some_and(|why| why.cause == Cause::Refused);
        let is_lost = move |primary: &&Listed| is_gone(primary) && self.map.replicas(primary).all(is_gone);
        self.map.owners().filter(is_lost).map(Listed::shard_name)
    }

    /// The owner of a slot, if all nodes that reply name the same one.
    pub fn agreed_owner(&self, slot: u16) -> Option<&Listed> {
        let owner = self.map.owner(slot)?;
        let mut named = self.readings.values().flatten().map(|reading| reading.cluster.map.owner(slot));
        named.all(|named| named.is_some_and(|named| named.id == owner.id)).then_some(owner)
    }

    /// Returns the end of a node's log; zero if it has not replied.
    pub fn offset(&self, node: &Listed) -> u64 {
        self.reading(node).map_or(0, Reading::offset)
    }

    /// Whether the priority of a node allows its promotion. That of a node that has not replied is taken to.
    pub fn may_lead(&self, node: &Listed) -> bool {
        self.reading(node).is_none_or(|reading| reading.info.may_lead())
    }

    /// Whether a replica is known to have all of the primary's log that another one has.
    pub fn covers(&self, replica: &Listed, other: &Listed, primary: &Listed) -> bool {
        self.reading(other).is_none_or(|reading| !reading.info.is_loading)
            && self.common_offset(replica, primary) >= self.offset(other)
    }

    /// Returns up to where a replica is known to have the log of a primary. Its own may have diverged.
    fn common_offset(&self, node: &Listed, primary: &Listed) -> u64 {
        let Some((own, primary)) = self.reading(node).zip(self.reading(primary)) else { return 0 };
        match primary.info.log.end_of(&own.info.log.end.id) {
            // The primary may have been asked earlier.
            _ if own.info.log.end.id == primary.info.log.end.id => own.offset(),
            end => end.map_or(0, |end| own.offset().min(end)),
        }
    }

    /// Whether a primary counts more members for quorum commit than its shard has.
    pub fn has_surplus_member(&self, primary: &Listed) -> bool {
        let quorum = self.reading(primary).and_then(Reading::quorum);
        quorum.is_some_and(|quorum| quorum.members.len() > 1 + self.map.replicas(primary).count())
    }

    /// Whether a replica is none of the members that its primary counts for quorum commit.
    pub fn is_learner(&self, node: &Listed) -> bool {
        let primary = self.map.primary_of(&node.id).filter(|primary| primary.id != node.id);
        let quorum = primary.and_then(|primary| self.reading(primary)?.quorum());
        quorum.is_some_and(|quorum| quorum.members.iter().all(|member| member.address != node.address))
    }

    /// Returns a node of another shard that could not store its vote, with the reason, if the shard of `leaving` would
    /// depend on witnesses without it.
    pub fn failing_witness(&self, leaving: &Listed, primary: &Listed) -> Option<(&Listed, String)> {
        let becomes_pair = self.has_quorum_commit(primary) && self.map.replicas(primary).count() == 2;
        let is_working = self.has_keys_of_shard(leaving) && self.stall_note(leaving).is_none();
        let is_outside = |node: &&Listed| node.id != primary.id && node.primary.as_ref() != Some(&primary.id);
        let mut others = self.map.nodes().iter().filter(is_outside).filter(|_| becomes_pair && is_working);
        others.find_map(|node| Some((node, self.stall_note(node)?)))
    }

    /// Whether a stranded node will not be a copy of its shard again soon, or the shard has another one.
    pub fn is_lost_cause(&self, node: &Listed) -> bool {
        let mut replicas =
            self.map.primary_of(&node.id).into_iter().flat_map(|primary| self.map.replicas(primary));
        let is_lasting = |own: &Reading| {
            let seconds = own
                .info
                .seconds_without_link
                .map(|seconds| seconds.try_into().unwrap_or(own.info.process.uptime_seconds));
            seconds >= Some(LASTING_LOSS)
        };
        self.is_stranded(node)
            && (self.waits_alone(node)
                || self.reading(node).is_some_and(is_lasting)
                || replicas.any(|other| other.id != node.id && self.has_keys_of_shard(other)))
    }

    /// Whether a replica has failed, and its shard works without it.
    pub fn is_dead_replica(&self, node: &Listed) -> bool {
        let primary = node.primary.as_deref().and_then(|id| self.map.node(id));
        node.is_failing
            && !self.replies(node)
            && !self.is_replaced(node)
            && self.failure(&node.id).is_none_or(|why| !why.cause.is_overload())
            && primary.is_some_and(|primary| self.is_undisputed(primary))
    }

    /// Orders broken nodes for their removal: those with less data first, and a silent one before others, which wait for it.
    pub fn removal_order(&self, node: &Listed) -> (u64, bool) {
        (self.offset(node), self.replies(node))
    }
}

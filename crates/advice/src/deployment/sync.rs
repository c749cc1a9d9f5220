//! Compares each replica with its primary and its sentinels: whether it has the data, and could take over.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tanist_observation::{Info, Replica};
use tanist_protocol::{DiskCondition, GroupMatch};

use super::{Deployment, Node, NodeState};
use crate::outcome::Loss;

/// The assumed lag of a replica. It is usually milliseconds, but no setting limits it.
pub(crate) const LAG: Duration = Duration::from_secs(1);
/// A replica acknowledges once a second, so a reported lag up to this is the ordinary one.
const REPORTED_LAG: Duration = Duration::from_secs(2);
/// Bytes of pings and announcements that a replica of an idle primary may not have acknowledged yet.
const IDLE_BYTES: u64 = 4096;
/// The nodes are not asked at the same moment, so a replica may lack this many keys, and a tenth.
const MIN_MISSING: u64 = 50;

/// Why a node that should be a replica does not count as a copy of its primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncProblem {
    /// It is a primary itself.
    Primary,
    /// Its link is down.
    Disconnected,
    /// Its file shows that it cannot connect to its primary.
    CannotConnect,
    /// It follows another replica.
    Chained,
    /// It follows a server that has other data, or has no link and writes that its primary lacks.
    Foreign,
    /// It follows its primary, but has changed or deleted keys by itself.
    Altered,
    /// It follows its primary, but has many more keys, which that may have lost.
    Fuller,
    /// It is no member of its primary's quorum commit.
    Outsider,
    /// It is one, but the primary acknowledges writes without it.
    Dropped,
}

impl SyncProblem {
    /// Returns the rest of a sentence about the node.
    pub(crate) fn text(self) -> &'static str {
        match self {
            SyncProblem::Primary => "is a primary too, and follows no other node",
            SyncProblem::Disconnected => "has no link to its primary",
            SyncProblem::CannotConnect => {
                "cannot connect to its primary with the address, password and TLS settings of these files"
            }
            SyncProblem::Chained => "follows another replica",
            SyncProblem::Foreign => "follows a server with other data",
            SyncProblem::Altered => "has changed its own data, or lacks keys of its primary",
            SyncProblem::Fuller => "has many more keys than its primary",
            SyncProblem::Outsider => "is no member of quorum commit",
            SyncProblem::Dropped => "is not in sync for quorum commit",
        }
    }
}

impl Deployment {
    /// Sets [`Node::sync_problem`] and [`Node::is_unseen`] from what the running members report.
    pub fn compare_members(&mut self) {
        let primaries: BTreeMap<usize, &Node> =
            self.nodes.iter().filter(|node| node.is_primary).map(|node| (node.shard, node)).collect();
        let replicas: BTreeSet<&str> =
            self.nodes.iter().filter(|node| !node.is_primary).map(|node| node.member.name.as_str()).collect();
        let verdict = |node: &Node| {
            let problem = primaries
                .get(&node.shard)
                .filter(|_| !node.is_primary)
                .and_then(|primary| sync_problem(node, primary, &replicas));
            let views = self.sentinels.iter().filter_map(|sentinel| sentinel.state.as_ref());
            let usable = |state: &&super::SentinelState| {
                state.listed.iter().any(|listed| listed.name == node.member.name && !listed.is_unusable)
            };
            (
                problem,
                node.config.replica_announced && 2 * views.clone().filter(usable).count() < views.count(),
            )
        };
        let all: Vec<_> = self.nodes.iter().map(verdict).collect();
        self.nodes
            .iter_mut()
            .zip(all)
            .for_each(|(node, verdict)| (node.sync_problem, node.is_unseen) = verdict);
        let dropped: Vec<bool> = self.nodes.iter().map(|node| self.was_dropped(node)).collect();
        for (node, _) in self.nodes.iter_mut().zip(dropped).filter(|(_, was_dropped)| *was_dropped) {
            node.sync_problem = Some(SyncProblem::Disconnected);
        }
    }

    /// Returns the number of replicas that the sentinels can promote, but that no member names.
    pub(crate) fn unlisted_replicas(&self) -> usize {
        let unlisted = |state: &super::SentinelState| {
            (1 + state.replicas)
                .saturating_sub(state.listed.iter().filter(|listed| !listed.is_sentinel).count())
        };
        let most = self.sentinels.iter().filter_map(|sentinel| sentinel.state.as_ref()).map(unlisted).max();
        let is_found = |node: &&Node| {
            let is_hidden =
                !node.config.replica_announced || node.info().is_some_and(|info| info.is_unannounced);
            is_hidden && !node.is_primary && node.sync_problem != Some(SyncProblem::Chained)
        };
        most.unwrap_or(0).saturating_sub(self.nodes.iter().filter(is_found).count())
    }

    /// Whether a replica has not noticed yet that its primary has closed the link. The primary may list it under another address,
    /// so it must also have too few replicas.
    fn was_dropped(&self, node: &Node) -> bool {
        let shard = || self.nodes.iter().filter(|other| other.shard == node.shard);
        let is_linked = |node: &Node| !node.is_primary && node.state.is_some() && node.sync_problem.is_none();
        let Some(primary) = shard().find(|other| other.is_primary).and_then(|primary| primary.state.as_ref())
        else {
            return false;
        };
        is_linked(node)
            && primary.replicas().all(|name| name != node.member.name)
            && primary.replicas().count() < shard().filter(|other| is_linked(other)).count()
    }
}

fn sync_problem(node: &Node, primary: &Node, replicas: &BTreeSet<&str>) -> Option<SyncProblem> {
    let here @ NodeState { info: own, .. } = node.state.as_ref()?;
    if own.is_primary() {
        return Some(SyncProblem::Primary);
    }
    let theirs = primary.info();
    let group_match = GroupMatch::between(own.identity, theirs.and_then(|theirs| theirs.identity));
    if own.sync_refusal.is_some() || group_match == GroupMatch::Foreign {
        return Some(SyncProblem::Foreign);
    }
    // The end of its history in the log of its primary, if that replies.
    let common = theirs.map(|theirs| theirs.log.end_of(&own.log.end.id));
    if !own.is_linked() {
        // Redis reports offset 1 before its first sync.
        let has_log = own.keys() > 0 || own.log.end.offset > 1;
        let has_other_data = has_log && common.is_some_and(|end| end < Some(own.log.end.offset));
        return Some(if has_other_data { SyncProblem::Foreign } else { SyncProblem::Disconnected });
    } else if common == Some(None) {
        return Some(SyncProblem::Foreign);
    } else if node.follows.as_deref().is_some_and(|upstream| replicas.contains(upstream)) {
        return Some(SyncProblem::Chained);
    }
    let there @ NodeState { info: Info { members, quorum, .. }, .. } = primary.state.as_ref()?;
    let has_diverged = own.has_own_changes || !node.member.is_tanist() && here.lacks_any_key_of(there);
    if here.has_reached(there) && here.lacks_keys_of(there) || has_diverged {
        return Some(SyncProblem::Altered);
    } else if here.has_reached(there) && there.lacks_keys_of(here) && node.config.replica_read_only {
        return Some(SyncProblem::Fuller);
    }
    let id = here.status.as_ref().map(|status| status.node_id.to_string());
    let is_alone = members.len() == 2 && quorum.as_ref().is_some_and(|quorum| quorum.in_sync == 1);
    match members.iter().find(|member| Some(&member.id) == id.as_ref()) {
        _ if members.is_empty() => None,
        None => Some(SyncProblem::Outsider),
        Some(member) => (member.is_lost || is_alone).then_some(SyncProblem::Dropped),
    }
}

impl Node {
    /// Whether it is a Tanist node that ignores `replicaof` at its start for that reason.
    pub(crate) fn has_role_from_sentinels(&self) -> bool {
        self.state.as_ref().is_some_and(|state| state.group().is_some())
    }

    pub(crate) fn has_only_snapshots(&self) -> bool {
        !self.config.appendonly && !self.config.save.is_empty()
    }

    /// Whether it relies on a snapshot, and has keys from before its last one, which its host does not show.
    pub(crate) fn lacks_snapshot(&self) -> bool {
        let has_saved_keys = |NodeState { info, .. }: &NodeState| {
            let had_file = info.saves > Some(info.is_saving.into()) || info.loaded_keys > Some(0);
            info.keys() > if had_file { 0 } else { info.unsaved_changes }
        };
        !self.config.appendonly
            && self.host().is_some_and(|host| !host.has_snapshot)
            && self.state.as_ref().is_some_and(has_saved_keys)
    }
}

impl NodeState {
    fn readings(&self) -> impl Iterator<Item = &Info> {
        [&self.info].into_iter().chain(&self.later)
    }

    /// Whether this replica has caught up with the first reading of its primary.
    fn has_reached(&self, primary: &NodeState) -> bool {
        self.readings()
            .any(|own| own.log.end.offset.saturating_add(IDLE_BYTES) >= primary.info.log.end.offset)
    }

    /// Whether one of its databases has had fewer keys than that of its primary at the same position of the log.
    fn lacks_any_key_of(&self, primary: &NodeState) -> bool {
        self.readings().any(|own| {
            let keys = |number| own.databases.get(number).map_or(0, |db| db.keys);
            let level = primary
                .readings()
                .filter(|theirs| own.log.end.offset > 0 && theirs.log.end.offset == own.log.end.offset);
            level.flat_map(|theirs| &theirs.databases).any(|(number, db)| keys(number) < db.keys)
        })
    }

    /// Whether it has had clearly fewer keys than another node all the time.
    fn lacks_keys_of(&self, other: &NodeState) -> bool {
        let own = self.readings().map(Info::keys).max().unwrap_or(0);
        let theirs = other.readings().map(Info::keys).min().unwrap_or(0);
        let has_evicted = self.info.evicted_keys > 0 && self.info.is_replica;
        own + MIN_MISSING < theirs * if has_evicted { 98 } else { 90 } / 100
    }

    /// Whether this process may have received `CONFIG SET`, so that it may start with other settings.
    #[must_use]
    pub fn was_reconfigured(&self) -> bool {
        self.info.process.is_before_redis_7() || self.has_run(&["config|set", "config|resetstat"])
    }

    /// Whether its statistics have one of these commands.
    pub(crate) fn has_run(&self, commands: &[&str]) -> bool {
        commands.iter().any(|command| self.info.calls.contains_key(*command))
    }

    /// Whether a rewrite of its append-only file runs, is scheduled, or has failed.
    pub(crate) fn awaits_rewrite(&self) -> bool {
        self.info.is_rewriting() || self.info.has_failed_rewrite
    }

    /// Whether a backup or a full resync is reading its data.
    pub(crate) fn sends_snapshot(&self) -> bool {
        self.info.replicas.iter().any(|replica| !replica.is_online)
    }

    /// Whether a command may have changed the role of this process.
    #[must_use]
    pub fn was_repointed(&self) -> bool {
        self.has_run(&["replicaof", "slaveof", "failover", "config|resetstat"])
    }

    /// Whether it reports a disk that is slow or hangs, or has a sync pending after a late one.
    pub(crate) fn has_slow_disk(&self) -> bool {
        let Info { process, delayed_syncs, pending_syncs, .. } = &self.info;
        process.disk == Some(DiskCondition::Slow)
            || !process.is_tanist() && *delayed_syncs > Some(0) && *pending_syncs > Some(0)
    }

    /// Like [`NodeState::was_reconfigured`], for the directives of its files. Only Tanist shows that.
    pub(crate) fn has_other_files(&self) -> bool {
        self.was_reconfigured() && !self.info.has_files_of_start
    }

    /// Returns the writes of this primary that its slowest replica lacks. All of them have reported the offset `least`.
    pub(crate) fn lag(&self, least: u64) -> Loss {
        let of_replica = |replica: &Replica| {
            let bytes =
                self.info.log.end.offset.saturating_sub(replica.offset.map_or(least, |own| own.max(least)));
            match bytes.saturating_mul(1000).checked_div(self.log_rate.0).map(Duration::from_millis) {
                _ if !replica.is_online => Loss::None,
                _ if replica.lag_seconds > Some(REPORTED_LAG.as_secs()) => Loss::Unlimited,
                Some(time) if bytes > IDLE_BYTES && time > REPORTED_LAG => Loss::Writes(time),
                None if bytes > IDLE_BYTES => Loss::Unlimited,
                _ => Loss::None,
            }
        };
        self.info.replicas.iter().map(of_replica).fold(Loss::Writes(LAG), Loss::max)
    }
}

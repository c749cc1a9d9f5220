//! Compares each replica with its primary and its sentinels: whether it has the data, and could take over.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tanist_protocol::{DiskCondition, Identity, Kinship, Objection, info};

use super::{Deployment, Fields, Node, NodeState};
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
pub enum Lapse {
    /// It is a primary itself.
    Primary,
    /// Its link is down.
    Disconnected,
    /// Its file shows that it cannot connect to its primary.
    Barred,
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

impl Lapse {
    /// Returns the rest of a sentence about the node.
    pub(crate) fn text(self) -> &'static str {
        match self {
            Lapse::Primary => "is a primary too, and follows no other node",
            Lapse::Disconnected => "has no link to its primary",
            Lapse::Barred => {
                "cannot connect to its primary with the address, password and TLS settings of these files"
            }
            Lapse::Chained => "follows another replica",
            Lapse::Foreign => "follows a server with other data",
            Lapse::Altered => "has changed its own data, or lacks keys of its primary",
            Lapse::Fuller => "has many more keys than its primary",
            Lapse::Outsider => "is no member of quorum commit",
            Lapse::Dropped => "is not in sync for quorum commit",
        }
    }
}

impl Deployment {
    /// Sets [`Node::lapse`] and [`Node::is_unseen`] from what the running members report.
    pub fn compare_members(&mut self) {
        let primaries: BTreeMap<usize, &Node> =
            self.nodes.iter().filter(|node| node.is_primary).map(|node| (node.shard, node)).collect();
        let replicas: BTreeSet<&str> =
            self.nodes.iter().filter(|node| !node.is_primary).map(|node| node.member.name.as_str()).collect();
        let standing = |node: &Node| {
            let lapse = primaries
                .get(&node.shard)
                .filter(|_| !node.is_primary)
                .and_then(|primary| lapse(node, primary, &replicas));
            let views = self.sentinels.iter().filter_map(|sentinel| sentinel.state.as_ref());
            let usable = |state: &&super::SentinelState| {
                state.listed.iter().any(|listed| listed.name == node.member.name && !listed.is_unusable)
            };
            (lapse, node.config.replica_announced && 2 * views.clone().filter(usable).count() < views.count())
        };
        let all: Vec<_> = self.nodes.iter().map(standing).collect();
        self.nodes.iter_mut().zip(all).for_each(|(node, standing)| (node.lapse, node.is_unseen) = standing);
        let dropped: Vec<bool> = self.nodes.iter().map(|node| self.was_dropped(node)).collect();
        for (node, _) in self.nodes.iter_mut().zip(dropped).filter(|(_, was_dropped)| *was_dropped) {
            node.lapse = Some(Lapse::Disconnected);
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
            let is_hidden = !node.config.replica_announced
                || node.state.as_ref().is_some_and(|state| state.info.text("replica_announced") == "0");
            is_hidden && !node.is_primary && node.lapse != Some(Lapse::Chained)
        };
        most.unwrap_or(0).saturating_sub(self.nodes.iter().filter(is_found).count())
    }

    /// Whether a replica has not noticed yet that its primary has closed the link. The primary may list it under another address,
    /// so it must also have too few replicas.
    fn was_dropped(&self, node: &Node) -> bool {
        let shard = || self.nodes.iter().filter(|other| other.shard == node.shard);
        let is_linked = |node: &Node| !node.is_primary && node.state.is_some() && node.lapse.is_none();
        let Some(primary) = shard().find(|other| other.is_primary).and_then(|primary| primary.state.as_ref())
        else {
            return false;
        };
        is_linked(node)
            && primary.info.replicas().all(|name| name != node.member.name)
            && primary.info.replicas().count() < shard().filter(|other| is_linked(other)).count()
    }
}

impl Fields {
    fn identity(&self) -> Option<Identity> {
        Identity::of_info(|name| self.0.get(name).map(String::as_str))
    }

    /// Returns why the replica with this `INFO` keeps its data instead of copying its primary.
    pub(crate) fn objection(&self) -> Option<Objection> {
        Objection::parse(self.text("tanist_refusal"))
    }
}

/// Whether the log of a primary contains that of a replica.
fn is_prefix(replica: &Fields, primary: &Fields) -> bool {
    [("master_replid", "master_repl_offset"), ("master_replid2", "second_repl_offset")].iter().any(
        |(id, end)| {
            primary.text(id) == replica.text("master_replid")
                && primary.number(end) >= replica.number("master_repl_offset")
        },
    )
}

fn lapse(node: &Node, primary: &Node, replicas: &BTreeSet<&str>) -> Option<Lapse> {
    let own = &node.state.as_ref()?.info;
    if own.text("role") == "master" && own.text("tanist_role") != "idle" {
        return Some(Lapse::Primary);
    }
    let theirs = primary.state.as_ref().map(|state| &state.info);
    let kinship = Kinship::between(own.identity(), theirs.and_then(Fields::identity));
    if own.objection().is_some() || kinship == Kinship::Foreign {
        return Some(Lapse::Foreign);
    }
    if own.text("master_link_status") != "up" {
        // Redis reports offset 1 before its first sync.
        let has_log = own.total("keys") > 0 || own.number("master_repl_offset") > 1;
        let has_other_data = has_log && theirs.is_some_and(|theirs| !is_prefix(own, theirs));
        return Some(if has_other_data { Lapse::Foreign } else { Lapse::Disconnected });
    }
    let has_its_log = |theirs: &Fields| {
        [theirs.text("master_replid"), theirs.text("master_replid2")].contains(&own.text("master_replid"))
    };
    if !theirs.is_none_or(has_its_log) {
        return Some(Lapse::Foreign);
    } else if replicas.contains(format!("{}:{}", own.text("master_host"), own.text("master_port")).as_str()) {
        return Some(Lapse::Chained);
    }
    let theirs = theirs?;
    let (here, there) = (node.state.as_ref()?, primary.state.as_ref()?);
    let has_diverged =
        own.text("tanist_own_changes") == "1" || !node.member.is_tanist() && here.lacks_any_key_of(there);
    if here.has_reached(there) && here.lacks_keys_of(there) || has_diverged {
        return Some(Lapse::Altered);
    } else if here.has_reached(there) && there.lacks_keys_of(here) && node.config.replica_read_only {
        return Some(Lapse::Fuller);
    }
    let members: Vec<_> = info::Member::all(|name| theirs.0.get(name).map(String::as_str)).collect();
    let is_it =
        |member: &&info::Member<'_>| member.id == node.state.as_ref().map_or("", |state| &state.member_id);
    match members.iter().find(is_it) {
        _ if members.is_empty() => None,
        None => Some(Lapse::Outsider),
        Some(member) if member.state == Some(info::MemberState::Lost) => Some(Lapse::Dropped),
        Some(_) => {
            (members.len() == 2 && theirs.text("tanist_quorum_in_sync") == "1").then_some(Lapse::Dropped)
        }
    }
}

impl Node {
    /// Whether it is a Tanist node that ignores `replicaof` at its start for that reason.
    pub(crate) fn has_role_from_sentinels(&self) -> bool {
        self.state.as_ref().is_some_and(|state| state.group.is_some())
    }

    pub(crate) fn has_only_snapshots(&self) -> bool {
        !self.config.appendonly && !self.config.save.is_empty()
    }

    /// Whether it relies on a snapshot, and has keys from before its last one, which its host does not show.
    pub(crate) fn lacks_snapshot(&self) -> bool {
        let has_saved_keys = |NodeState { info, .. }: &NodeState| {
            let saves = info.number("rdb_saves").saturating_sub(info.number("rdb_bgsave_in_progress"));
            let had_file = saves + info.number("rdb_last_load_keys_loaded") > 0;
            info.total("keys") > if had_file { 0 } else { info.number("rdb_changes_since_last_save") }
        };
        !self.config.appendonly
            && self.host().is_some_and(|host| !host.has_snapshot)
            && self.state.as_ref().is_some_and(has_saved_keys)
    }
}

impl NodeState {
    fn readings(&self) -> impl Iterator<Item = &Fields> {
        [&self.info].into_iter().chain(&self.later)
    }

    /// Whether this replica has caught up with the first reading of its primary.
    fn has_reached(&self, primary: &NodeState) -> bool {
        let reached = self.readings().map(|own| own.number("master_repl_offset")).max().unwrap_or(0);
        reached + IDLE_BYTES >= primary.info.number("master_repl_offset")
    }

    /// Whether one of its databases has had fewer keys than that of its primary at the same position of the log.
    fn lacks_any_key_of(&self, primary: &NodeState) -> bool {
        self.readings().any(|own| {
            let (offset, keys) =
                (own.number("master_repl_offset"), BTreeMap::from_iter(own.by_database("keys")));
            let level = primary
                .readings()
                .filter(|theirs| offset > 0 && theirs.number("master_repl_offset") == offset);
            level
                .flat_map(|theirs| theirs.by_database("keys"))
                .any(|(db, count)| *keys.get(db).unwrap_or(&0) < count)
        })
    }

    /// Whether it has had clearly fewer keys than another node all the time.
    fn lacks_keys_of(&self, other: &NodeState) -> bool {
        let own = self.readings().map(|own| own.total("keys")).max().unwrap_or(0);
        let theirs = other.readings().map(|theirs| theirs.total("keys")).min().unwrap_or(0);
        let has_evicted = self.info.number("evicted_keys") > 0 && self.info.text("role") != "master";
        own + MIN_MISSING < theirs * if has_evicted { 98 } else { 90 } / 100
    }

    /// Whether this process may have received `CONFIG SET`, so that it may start with other settings.
    #[must_use]
    pub fn was_reconfigured(&self) -> bool {
        self.is_before_redis_7() || self.has_run(&["config|set", "config|resetstat"])
    }

    /// Whether its statistics have one of these commands.
    pub(crate) fn has_run(&self, commands: &[&str]) -> bool {
        commands.iter().any(|command| !self.info.text(&format!("cmdstat_{command}")).is_empty())
    }

    /// Whether its server has neither statistics of subcommands nor a manifest.
    pub(crate) fn is_before_redis_7(&self) -> bool {
        let major = self.info.text("redis_version").split('.').next();
        major.and_then(|major| major.parse::<u32>().ok()).is_some_and(|major| major < 7)
    }

    /// Whether a rewrite of its append-only file runs or is scheduled.
    pub(crate) fn is_rewriting(&self) -> bool {
        self.info.number("aof_rewrite_in_progress") + self.info.number("aof_rewrite_scheduled") > 0
    }

    /// The same, or whether the last one has failed.
    pub(crate) fn awaits_rewrite(&self) -> bool {
        self.is_rewriting() || self.info.text("aof_last_bgrewrite_status") == "err"
    }

    /// Whether a backup or a full resync is reading its data.
    pub(crate) fn sends_snapshot(&self) -> bool {
        self.info
            .0
            .iter()
            .any(|(name, line)| info::is_replica(name) && info::part(line, "state") != Some("online"))
    }

    /// Whether a command may have changed the role of this process.
    #[must_use]
    pub fn was_repointed(&self) -> bool {
        self.has_run(&["replicaof", "slaveof", "failover", "config|resetstat"])
    }

    /// Whether it reports a disk that is slow or hangs, or has a sync pending after a late one.
    pub(crate) fn has_slow_disk(&self) -> bool {
        DiskCondition::parse(self.info.text("tanist_disk_state")) == Some(DiskCondition::Slow)
            || self.info.text("tanist_version").is_empty()
                && self.info.number("aof_delayed_fsync") > 0
                && self.info.number("aof_pending_bio_fsync") > 0
    }

    /// Like [`NodeState::was_reconfigured`], for the directives of its files. Only Tanist shows that.
    pub(crate) fn has_other_files(&self) -> bool {
        self.was_reconfigured() && self.info.text("tanist_files_reconfigured") != "0"
    }

    /// Returns the writes of this primary that its slowest replica lacks. All of them have reported the offset `least`.
    pub(crate) fn lag(&self, least: u64) -> Loss {
        let of_replica = |line: &String| {
            let part = |name| info::part(line, name).and_then(|value| value.parse::<u64>().ok()).unwrap_or(0);
            let bytes = self.info.number("master_repl_offset").saturating_sub(part("offset").max(least));
            match bytes.saturating_mul(1000).checked_div(self.log_rate.0).map(Duration::from_millis) {
                _ if info::part(line, "state") != Some("online") => Loss::None,
                _ if part("lag") > REPORTED_LAG.as_secs() => Loss::Unlimited,
                Some(time) if bytes > IDLE_BYTES && time > REPORTED_LAG => Loss::Writes(time),
                None if bytes > IDLE_BYTES => Loss::Unlimited,
                _ => Loss::None,
            }
        };
        let lines = self.info.0.iter().filter(|(name, _)| info::is_replica(name));
        lines.map(|(_, line)| of_replica(line)).fold(Loss::Writes(LAG), Loss::max)
    }
}

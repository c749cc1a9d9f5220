//! What all nodes of a cluster report, whether they agree, and whether the cluster would survive the next failure.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::io;

use crate::identity;
use tanist_metrics::QuorumStatus;
use tanist_metrics::status::{GroupStatus, MoveStatus, NodeStatus};
use tanist_protocol::{DiskCondition, MAX_WITNESSES, info};
use tanist_types::SlotSet;

use super::map::{Listed, Map};
use crate::client::{Client, Fields, Lookup, fields, items, text};
use crate::diagnosis::Findings;
use crate::set_aside::SetAside;

const OTHER_ID: &str = "has another id than";
const UNJOINED: &str = "the node has not joined a cluster, so 16384 slots have no owner. In containers, the log of the first \
    node says what it waits for. Otherwise, `tanist cluster add` adds it to a cluster, and `tanist cluster create` forms one";
const REFUSED: &str = "Connection refused";

/// Seconds without a link after which a replica is not expected to get it back by itself.
const LASTING_LOSS: usize = 30;
/// What one node reports.
#[derive(Clone, Debug)]
pub struct Reading {
    /// Its map.
    pub map: Map,
    is_up: bool,
    /// Whether its shard needs another witness, which it is about to get.
    awaits_witness: bool,
    /// The ids of the nodes of other shards that vote in its own.
    witnesses: Vec<String>,
    /// `INFO replication`
    info: Fields,
    motion: Motion,
    files: Files,
    set_aside: SetAside,
    /// The names of its users; empty if it does not list them.
    users: BTreeSet<String>,
}

/// Whether a restart of a node would find its data in its append-only file, if it has one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Files {
    Working,
    /// It is reading them, and reports only the part of its log that it has read.
    Loading,
    /// They are being rewritten, as after a full resync.
    Incomplete,
    Failing,
    /// It has none, and its last snapshot has failed.
    Unsaved,
}

impl Files {
    fn of(persistence: &Fields) -> Files {
        match persistence.text("aof_enabled") == "1" {
            _ if persistence.text("loading") == "1" => Files::Loading,
            true if persistence.text("aof_last_write_status") == "err" => Files::Failing,
            true if persistence.contains_key("tanist_aof_incomplete") => {
                if persistence.text("aof_last_bgrewrite_status") == "err" {
                    Files::Failing
                } else {
                    Files::Incomplete
                }
            }
            false if persistence.text("rdb_last_bgsave_status") == "err" => Files::Unsaved,
            _ => Files::Working,
        }
    }
}

/// The slots that a node is handing over, taking over or emptying.
#[derive(Clone, Debug, Default)]
struct Motion {
    slots: usize,
    /// The slots whose hand-over waits for the other shard.
    undecided: usize,
    /// Its running moves to other shards.
    exports: Vec<MoveStatus>,
}

/// Returns the running move to another shard that an item of `CLUSTER GETSLOTMIGRATIONS` describes.
fn export(job: &Fields, map: &Map) -> Option<MoveStatus> {
    let is_running =
        job.text("operation") == "EXPORT" && !["success", "failed", "cancelled"].contains(&job.text("state"));
    let slots = SlotSet::parse(&job.text("slot_ranges").replace(' ', ",")).filter(|_| is_running)?;
    let to = map.node(job.text("target_node"))?.address.clone();
    Some(MoveStatus { to, slots: slots.len(), moved: job.number("moved_slots") })
}

/// The map of one node, and what the nodes in it report.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    /// The map.
    pub map: Map,
    /// By id. The error is the rest of a sentence about the node.
    readings: BTreeMap<String, Result<Reading, String>>,
}

impl Reading {
    /// Asks the node at this address.
    pub fn read(client: &mut Client, address: &str) -> io::Result<Reading> {
        // This comes first, because the moves are known only after the files are loaded.
        let persistence = client.info("persistence")?;
        let mut ask = |subcommand| {
            client.request(&["CLUSTER", subcommand]).map(|reply| text(&reply).unwrap_or_default())
        };
        let map = Map::parse(&ask("NODES")?, address);
        let state: Fields =
            info::fields(&ask("INFO")?).map(|(name, value)| (name.into(), value.into())).collect();
        let mut motion = Motion {
            slots: state.number("cluster_slots_moving"),
            undecided: state.number("cluster_slots_undecided"),
            exports: Vec::new(),
        };
        // Valkey lists its moves without counting their slots, and Redis replies with an error.
        if state.text("cluster_slots_moving") != "0" {
            let jobs = client.call(&["CLUSTER", "GETSLOTMIGRATIONS"])?;
            motion.exports = items(&jobs).iter().filter_map(|job| export(&fields(job), &map)).collect();
        }
        Ok(Reading {
            map,
            is_up: state.text("cluster_state") == "ok",
            awaits_witness: state.text("cluster_awaits_witness") == "1",
            witnesses: state.text("cluster_witnesses").split_terminator(',').map(str::to_owned).collect(),
            info: client.info("replication")?,
            files: Files::of(&persistence),
            set_aside: SetAside::of(&persistence),
            users: items(&client.call(&["ACL", "USERS"])?).iter().filter_map(text).collect(),
            motion,
        })
    }

    fn is_primary(&self) -> bool {
        self.info.text("role") == "master" && self.info.text("tanist_role") != "idle"
    }

    fn quorum(&self) -> Option<QuorumStatus> {
        QuorumStatus::read(|name| self.info.get(name).map(String::as_str))
    }

    fn offset(&self) -> u64 {
        let offset = self.info.get("slave_repl_offset").or(self.info.get("master_repl_offset"));
        offset.and_then(|offset| offset.parse().ok()).unwrap_or_default()
    }
}

/// Returns a host or zone without which the nodes of a shard, which are in these places, have no majority. Two nodes have
/// witnesses instead.
pub(crate) fn crowded_place<'a>(places: &[&'a str]) -> Option<&'a str> {
    // Of more nodes, any five may be the members.
    let members = places.len().min(crate::diagnosis::MAX_MEMBERS);
    let is_crowded = |place: &&str| 2 * places.iter().filter(|other| *other == place).count() >= members;
    places.iter().copied().find(is_crowded).filter(|_| places.len() > 2)
}

impl Survey {
    /// Creates a survey with the reading of each node of the map, in its order.
    pub fn new(map: Map, readings: impl IntoIterator<Item = Result<Reading, String>>) -> Survey {
        let checked = |(node, reading): (&Listed, Result<Reading, String>)| {
            let is_same = |reading: &Reading| reading.map.own().is_some_and(|own| own.id == node.id);
            let other = || {
                format!(
                    "{OTHER_ID} {}, which `CLUSTER FORGET` removes; if that node has moved, send it `CLUSTER MEET` with the address of another one",
                    node.id
                )
            };
            let was_reset =
                |own: &Reading| own.map.nodes().len() == 1 && node.is_failing && node.primary.is_some();
            let reading = match reading {
                Ok(own) if !is_same(&own) => Err(other()),
                Ok(own) if was_reset(&own) => {
                    Err("was reset, and must be removed before it can be added again".to_owned())
                }
                reading => reading,
            };
            (node.id.clone(), reading)
        };
        Survey { readings: map.nodes().iter().zip(readings).map(checked).collect(), map }
    }

    fn reading(&self, node: &Listed) -> Option<&Reading> {
        self.readings.get(&node.id)?.as_ref().ok()
    }

    /// Whether a node has replied.
    pub(crate) fn replies(&self, node: &Listed) -> bool {
        self.reading(node).is_some()
    }

    /// Whether another node has replied at the address of this one.
    pub(crate) fn is_replaced(&self, node: &Listed) -> bool {
        self.readings
            .get(&node.id)
            .is_some_and(|result| result.as_ref().is_err_and(|why| why.starts_with(OTHER_ID)))
    }

    /// Whether a node has replied as a primary that accepts writes.
    pub(crate) fn leads(&self, node: &Listed) -> bool {
        self.reading(node).is_some_and(|own| own.is_primary() && own.files != Files::Loading)
    }

    /// Whether a node has replied as a primary, or as a replica that is in sync.
    pub(crate) fn has_keys_of_shard(&self, node: &Listed) -> bool {
        self.reading(node).is_some_and(|own| own.is_primary() || own.info.text("master_link_status") == "up")
    }

    /// Whether a primary serves its slots, and is not on the smaller side of a partition. A node there may have been
    /// replaced without noticing.
    pub(crate) fn is_undisputed(&self, primary: &Listed) -> bool {
        let nodes = self.map.nodes();
        let absent = || nodes.iter().filter(|node| !self.replies(node) && !self.is_replaced(node));
        // A node whose host refuses connections is down, and not cut off.
        let is_silent = |node: &&Listed| !self.failure(&node.id).is_some_and(|why| why.contains(REFUSED));
        let serves = self.reading(primary).is_some_and(|reading| {
            reading.is_up && reading.quorum().is_none_or(|quorum| !quorum.lacks_majority())
        });
        self.leads(primary)
            && !self.may_be_outvoted(primary)
            && (absent().count() == 0 || serves && 2 * absent().filter(is_silent).count() < nodes.len())
    }

    /// Whether the voters that do not vouch for a primary are enough to have elected one of its replicas. One that refuses
    /// connections may have done so before it stopped, or is behind a firewall.
    fn may_be_outvoted(&self, primary: &Listed) -> bool {
        let vouches = |node: &Listed| {
            let names_it = |own: &Reading| own.map.node(&primary.id).is_some_and(|it| it.primary.is_none());
            self.is_replaced(node) || self.reading(node).is_some_and(names_it)
        };
        let witnesses = self.reading(primary).into_iter().flat_map(|own| &own.witnesses);
        let others: Vec<&Listed> =
            self.map.replicas(primary).chain(witnesses.filter_map(|id| self.map.node(id))).collect();
        let doubters = others.iter().filter(|node| !vouches(node)).count();
        2 * doubters > 1 + others.len() && !self.map.replicas(primary).all(vouches)
    }

    /// Whether the only node of a shard replies, but does not lead, as with a snapshot that lists a former replica.
    fn waits_alone(&self, node: &Listed) -> bool {
        node.primary.is_none()
            && self.map.replicas(node).next().is_none()
            && self.reading(node).is_some_and(|own| !own.is_primary() && own.files != Files::Loading)
    }

    /// Whether a replica replies, but has no working disk, or no link to a primary that serves its shard; or whether the last
    /// node of an emptied shard waits for an election. It may stay so.
    pub(crate) fn is_stranded(&self, node: &Listed) -> bool {
        if self.waits_alone(node) {
            return node.slots.is_empty() && !self.may_have_unclaimed_slots(node);
        }
        let primary = node.primary.as_deref().and_then(|id| self.map.node(id));
        self.reading(node).is_some_and(|own| {
            !own.is_primary()
                && (own.info.text("master_link_status") == "down" || own.files == Files::Failing)
        }) && primary.is_some_and(|primary| self.is_undisputed(primary))
    }

    /// The other replicas of a replica's primary that have replied.
    pub(crate) fn replying_mates<'a>(&'a self, node: &'a Listed) -> impl Iterator<Item = &'a Listed> {
        let is_mate =
            |other: &&Listed| other.primary.is_some() && other.primary == node.primary && other.id != node.id;
        self.map.nodes().iter().filter(is_mate).filter(|other| self.replies(other))
    }

    /// Returns the rest of a sentence about why a node has not replied.
    pub(crate) fn failure(&self, node: &str) -> Option<&str> {
        self.readings.get(node)?.as_ref().err().map(String::as_str)
    }

    /// Whether a primary has replied that its shard uses quorum commit.
    pub(crate) fn has_quorum_commit(&self, primary: &Listed) -> bool {
        self.reading(primary).is_some_and(|reading| reading.quorum().is_some())
    }

    /// Returns the address of a node that has this id in its map. A stranded one may never hear of a change.
    pub(crate) fn listing(&self, id: &str) -> Option<&str> {
        let lists = |node: &&Listed| self.reading(node).is_some_and(|reading| reading.map.node(id).is_some());
        self.map.nodes().iter().filter(lists).find(|node| !self.is_stranded(node)).map(|node| &*node.address)
    }

    /// Returns a sentence about a node that is moving slots.
    pub(crate) fn motion(&self) -> Option<String> {
        let moves = |reading: &Reading| reading.motion.slots > 0 || !reading.motion.exports.is_empty();
        let node = self.map.nodes().iter().find(|node| self.reading(node).is_some_and(moves))?;
        Some(format!("{} is moving slots", node.address))
    }

    /// Returns a node whose hand-over waits for another shard. That one may have served the slots without having them in
    /// any map.
    pub(crate) fn undecided(&self) -> Option<&Listed> {
        self.map
            .nodes()
            .iter()
            .find(|node| self.reading(node).is_some_and(|reading| reading.motion.undecided > 0))
    }

    /// Whether the shard of a primary that does not reply may have served slots which no map shows. A source reports an
    /// undecided hand-over only some time after it has become the primary.
    pub(crate) fn may_have_unclaimed_slots(&self, primary: &Listed) -> bool {
        let is_settled = self.motion().is_none() && self.map.owners().all(|owner| self.leads(owner));
        !self.leads(primary) && (self.undecided().is_some() || primary.slots.is_empty() && !is_settled)
    }

    /// Returns a sentence about each node that imports or exports a slot with `CLUSTER SETSLOT`.
    pub(crate) fn open_slots(&self) -> impl Iterator<Item = String> {
        let own = self.readings.values().flatten().filter_map(|reading| reading.map.own());
        own.filter(|own| own.is_moving).map(|node| format!("{} is moving a slot", node.address))
    }

    /// The primaries of the map whose shard has no node in that role.
    pub fn leaderless(&self) -> impl Iterator<Item = &Listed> {
        let leads = |node| self.leads(node);
        self.map.owners().filter(move |primary| !self.map.replicas(primary).chain([*primary]).any(leads))
    }

    /// The owner of a slot, if all nodes that reply name the same one.
    pub fn agreed_owner(&self, slot: u16) -> Option<&Listed> {
        let owner = self.map.owner(slot)?;
        let mut named = self.readings.values().flatten().map(|reading| reading.map.owner(slot));
        named.all(|named| named.is_some_and(|named| named.id == owner.id)).then_some(owner)
    }

    /// Returns the rest of a sentence about what is wrong with a node.
    fn note(&self, node: &Listed) -> Option<String> {
        self.own_note(node).or_else(|| self.quorum_note(self.reading(node)?))
    }

    /// The same, apart from its members of quorum commit.
    fn own_note(&self, node: &Listed) -> Option<String> {
        let reading = match self.readings.get(&node.id)? {
            Ok(reading) => reading,
            Err(why) if self.is_dead_replica(node) => {
                return Some(format!("{why}; if it is gone for good, `tanist cluster remove` removes it"));
            }
            Err(why) => return Some(why.clone()),
        };
        let note = match node.primary {
            None if self.waits_alone(node) => {
                "waits for an election, and has no replica; if that lasts, `CLUSTER FAILOVER TAKEOVER` on it continues with its own data, and can lose writes"
            }
            None if !reading.is_primary() => {
                "waits for an election; if that lasts, `CLUSTER FAILOVER TAKEOVER` on a replica ends it, and can lose writes"
            }
            Some(_) if reading.info.text("master_link_status") != "up" => "is not in sync with its primary",
            _ if reading.files == Files::Incomplete => "has not completed its append-only file yet",
            _ if reading.motion.undecided > 0 => {
                "is in a hand-over of slots, and waits for the other shard; its log names the slots"
            }
            // The owners of slots that are moving may change between two readings.
            _ if !(reading.map.agrees_with(&self.map)
                || self.motion().is_some() && reading.map.has_roles_of(&self.map)) =>
            {
                "has another map than the node that was asked"
            }
            _ if !reading.is_up && self.map.has_owners() => "reports that the cluster is down",
            _ => {
                let suspect = reading.map.nodes().iter().find(|other| other.is_failing);
                // A node that does not reply has a note of its own.
                let suspect = suspect.filter(|other| self.reading(other).is_some());
                return suspect.map(|other| format!("cannot reach {}", other.address));
            }
        };
        Some(note.to_owned())
    }

    /// Returns the rest of a sentence about a node whose disk fails. Other nodes can be added meanwhile.
    pub(crate) fn file_note(&self, node: &Listed) -> Option<String> {
        (self.reading(node)?.files == Files::Failing).then(|| "cannot write its append-only file".to_owned())
    }

    /// Returns the rest of a sentence about a node that could not acknowledge writes for quorum commit, or store a new role.
    pub(crate) fn stall_note(&self, node: &Listed) -> Option<String> {
        let note = match DiskCondition::parse(self.reading(node)?.info.text("tanist_disk_state")) {
            Some(DiskCondition::Slow) => Some("has a disk that is slow or hangs"),
            Some(DiskCondition::StateFailed) => Some("cannot write its state file"),
            _ => None,
        };
        self.file_note(node).or(note.map(str::to_owned))
    }

    /// Returns the rest of a sentence about any trouble with the disk of a node.
    pub(crate) fn disk_note(&self, node: &Listed) -> Option<String> {
        let unsaved =
            (self.reading(node)?.files == Files::Unsaved).then(|| "cannot save a snapshot".to_owned());
        self.stall_note(node).or(unsaved)
    }

    /// Returns the end of a node's log; zero if it has not replied.
    pub(crate) fn offset(&self, node: &Listed) -> u64 {
        self.reading(node).map_or(0, Reading::offset)
    }

    /// Whether a replica is known to have all of the primary's log that another one has.
    pub(crate) fn covers(&self, replica: &Listed, other: &Listed, primary: &Listed) -> bool {
        self.reading(other).is_none_or(|reading| reading.files != Files::Loading)
            && self.common_offset(replica, primary) >= self.offset(other)
    }

    /// Returns up to where a replica is known to have the log of a primary. Its own may have diverged.
    fn common_offset(&self, node: &Listed, primary: &Listed) -> u64 {
        let Some((own, primary)) = self.reading(node).zip(self.reading(primary)) else { return 0 };
        match own.info.text("master_replid") {
            id if id == primary.info.text("master_replid") => own.offset(),
            id if id == primary.info.text("master_replid2") => {
                own.offset().min(primary.info.number("second_repl_offset").saturating_sub(1) as u64)
            }
            _ => 0,
        }
    }

    /// Whether a primary counts more members for quorum commit than its shard has.
    pub(crate) fn has_surplus_member(&self, primary: &Listed) -> bool {
        let quorum = self.reading(primary).and_then(Reading::quorum);
        quorum.is_some_and(|quorum| quorum.members.len() > 1 + self.map.replicas(primary).count())
    }

    /// Whether a replica is none of the members that its primary counts for quorum commit.
    pub(crate) fn is_learner(&self, node: &Listed) -> bool {
        let primary = self.map.primary_of(&node.id).filter(|primary| primary.id != node.id);
        let quorum = primary.and_then(|primary| self.reading(primary)?.quorum());
        quorum.is_some_and(|quorum| quorum.members.iter().all(|member| member.address != node.address))
    }

    /// Returns a node of another shard that could not store its vote, with the reason, if the shard of `leaving` would
    /// depend on witnesses without it.
    pub(crate) fn failing_witness(&self, leaving: &Listed, primary: &Listed) -> Option<(&Listed, String)> {
        let becomes_pair = self.has_quorum_commit(primary) && self.map.replicas(primary).count() == 2;
        let is_working = self.has_keys_of_shard(leaving) && self.stall_note(leaving).is_none();
        let is_outside = |node: &&Listed| node.id != primary.id && node.primary.as_ref() != Some(&primary.id);
        let mut others = self.map.nodes().iter().filter(is_outside).filter(|_| becomes_pair && is_working);
        others.find_map(|node| Some((node, self.stall_note(node)?)))
    }

    /// Whether a stranded node will not be a copy of its shard again soon, or the shard has another one.
    pub(crate) fn is_lost_cause(&self, node: &Listed) -> bool {
        let mut replicas =
            self.map.primary_of(&node.id).into_iter().flat_map(|primary| self.map.replicas(primary));
        let is_lasting = |own: &Reading| {
            let seconds = match own.info.text("master_link_down_since_seconds") {
                "-1" => own.info.number("uptime_in_seconds"),
                text => text.parse().unwrap_or(0),
            };
            seconds >= LASTING_LOSS
        };
        self.is_stranded(node)
            && (self.waits_alone(node)
                || self.reading(node).is_some_and(is_lasting)
                || replicas.any(|other| other.id != node.id && self.has_keys_of_shard(other)))
    }

    /// A shard with quorum commit survives a failure only when it counts all its nodes, and two of them also witnesses.
    fn quorum_note(&self, primary: &Reading) -> Option<String> {
        let quorum = primary.quorum()?;
        let size = 1 + self.map.replicas(primary.map.own()?).count();
        let failing = self.map.replicas(primary.map.own()?).filter(|node| node.is_failing).count();
        let connected = quorum.witnesses_connected.filter(|_| size == 2 && self.map.nodes().len() > size);
        match (quorum.trouble(), connected) {
            (trouble, _) if !trouble.is_empty() => Some(format!("reports that {trouble}")),
            _ if quorum.members.len() < (size - failing).min(crate::diagnosis::MAX_MEMBERS) => {
                Some("does not count all its replicas for quorum commit yet".to_owned())
            }
            _ if quorum.connected() < quorum.members.len() => {
                Some(format!("hears only {} of its {} members", quorum.connected(), quorum.members.len()))
            }
            (_, Some(count @ ..MAX_WITNESSES)) => Some(format!("has {count} of {MAX_WITNESSES} witnesses")),
            _ => None,
        }
    }

    /// Returns the first sentence about these nodes. One that does not reply is the likely cause of the others.
    fn first_note<'a>(&self, nodes: impl Iterator<Item = &'a Listed>) -> Option<String> {
        let notes = nodes.filter_map(|node| Some((node, self.note(node)?)));
        let (node, note) = notes.min_by_key(|(node, _)| self.reading(node).is_some())?;
        Some(format!("{} {note}", node.address))
    }

    /// Returns why a shard has stopped although one of its nodes runs, and the command that ends the wait.
    fn stalemate(&self, primary: &Listed) -> Option<String> {
        let nodes = || [primary].into_iter().chain(self.map.replicas(primary));
        let absent = self.first_note(nodes().filter(|node| !self.replies(node)))?;
        let (cause, heir) = match self.reading(primary) {
            Some(reading) if reading.quorum()?.lacks_majority() => {
                ("has no majority for quorum commit", primary)
            }
            None if !nodes().any(|node| self.has_keys_of_shard(node)) => (
                "has elected no other primary",
                nodes().filter(|node| self.replies(node)).max_by_key(|node| self.offset(node))?,
            ),
            _ => return None,
        };
        let remedy =
            format!("`CLUSTER FAILOVER TAKEOVER` on {} ends the wait, and can lose writes", heir.address);
        Some(format!(
            "{absent}, and its shard {cause}; if that lasts and the missing nodes are gone for good, {remedy}"
        ))
    }

    /// Returns why the cluster is not in a steady state in which it serves all slots.
    pub fn disagreement(&self) -> Option<String> {
        // It may have the data of the slots without an owner, which a new owner would lack.
        let is_orphan =
            |node: &&Listed| node.primary.as_deref().is_some_and(|id| self.map.node(id).is_none());
        let orphan = self.map.nodes().iter().find(is_orphan);
        match self.map.unassigned() {
            0 => self.map.owners().find_map(|primary| self.stalemate(primary)).or_else(|| self.first_note(self.map.nodes().iter())), count if orphan.is_some() => orphan.map(|Listed { address, .. }| {
                format!("{count} slots have no owner; `CLUSTER FAILOVER TAKEOVER` on {address}, whose primary is gone, keeps its data")
            }),
            // With all slots, it would be a second cluster beside the one that it is meant for.
            _ if self.map.nodes().len() == 1 && !self.map.has_owners() => Some(UNJOINED.to_owned()),
            count => {
                Some(format!("{count} slots have no owner; `CLUSTER ADDSLOTSRANGE` gives them to a primary"))
            }
        }
    }

    /// Returns what a change of the cluster must wait for. A new cluster has no slots yet.
    pub(crate) fn unrest(&self) -> Option<String> {
        match self.map.has_owners() {
            true => self.motion().or_else(|| self.disagreement()),
            false => self.first_note(self.map.nodes().iter()),
        }
    }

    /// Whether a replica has failed, and its shard works without it.
    pub(crate) fn is_dead_replica(&self, node: &Listed) -> bool {
        let primary = node.primary.as_deref().and_then(|id| self.map.node(id));
        node.is_failing
            && !self.replies(node)
            && !self.is_replaced(node)
            && primary.is_some_and(|primary| self.is_undisputed(primary))
    }

    /// Like [`Survey::unrest`], for a change that removes no copy. Dead replicas count only in the shards of the `needed` nodes.
    pub(crate) fn unrest_for(&self, needed: &[&str]) -> Option<String> {
        let living = || self.map.nodes().iter().filter(|node| !self.is_dead_replica(node));
        if self.map.unassigned() > 0 || living().count() == self.map.nodes().len() {
            return self.unrest();
        }
        let primaries = needed.iter().filter_map(|id| self.map.primary_of(id));
        self.motion()
            .or_else(|| self.first_note(living().filter(|node| self.own_note(node).is_some())))
            .or_else(|| {
                self.first_note(primaries.flat_map(|primary| self.map.replicas(primary).chain([primary])))
            })
    }

    /// Returns a sentence about a node that does not reply, or lists other nodes or roles than the map.
    pub(crate) fn dissent(&self) -> Option<String> {
        self.first_note(self.dissenters())
    }

    /// The same without the stranded nodes, which may be cut off from the bus too.
    pub(crate) fn dissent_of_working_nodes(&self) -> Option<String> {
        self.first_note(self.dissenters().filter(|node| !self.is_stranded(node)))
    }

    fn dissenters(&self) -> impl Iterator<Item = &Listed> {
        let agrees = |node: &Listed| self.reading(node).is_some_and(|own| own.map.has_roles_of(&self.map));
        self.map.nodes().iter().filter(move |node| !agrees(node))
    }

    /// Orders broken nodes for their removal: those with less data first, and a silent one before others, which wait for it.
    pub(crate) fn removal_order(&self, node: &Listed) -> (u64, bool) {
        (self.offset(node), self.replies(node))
    }

    /// The sentence for a cluster without a disagreement.
    pub fn verdict(&self) -> String {
        match self.map.owners().count() {
            1 => "all nodes agree: one shard serves all slots".to_owned(),
            count => format!("all nodes agree: {count} shards serve all slots"),
        }
    }

    /// Returns what keeps the cluster from surviving the next failure.
    pub fn findings(&self) -> Findings {
        let mut findings =
            Findings { missing: self.disagreement().into_iter().collect(), ..Findings::default() };
        let of_files = |node: &Listed| Some(format!("{} {}", node.address, self.disk_note(node)?));
        findings.missing.extend(self.map.nodes().iter().find_map(of_files));
        let hosts: BTreeSet<&str> = self.map.nodes().iter().map(Listed::host).collect();
        for primary in self.map.owners() {
            let (address, mut replicas) = (&primary.address, self.map.replicas(primary).peekable());
            if replicas.peek().is_none() {
                let remedy = format!("Add a node, and send it `CLUSTER REPLICATE {}`", primary.id);
                findings.missing.push(format!("{address} has no replica. {remedy}"));
            } else if hosts.len() > 1 && replicas.all(|replica| replica.host() == primary.host()) {
                findings
                    .missing
                    .push(format!("{address} has replicas only on its own host. Add one on another host"));
            } else if hosts.len() > 1 && self.has_quorum_commit(primary) {
                let nodes = [primary].into_iter().chain(self.map.replicas(primary));
                let crowded = crowded_place(&nodes.map(Listed::host).collect::<Vec<_>>());
                findings.missing.extend(crowded.map(|host| {
                    format!("the shard of {address} has no majority for quorum commit without the host {host}. Remove a node there")
                }));
            }
        }
        let awaits = |primary: &&Listed| self.reading(primary).is_some_and(|reading| reading.awaits_witness);
        if let Some(Listed { address, .. }) = self.map.owners().find(awaits) {
            findings
                .missing
                .push(format!("{address} is changing its witnesses, which takes up to half a minute"));
        }
        let is_tanist =
            self.readings.values().flatten().any(|reading| reading.info.contains_key("tanist_role"));
        let (voters, kind) = match is_tanist {
            true => (self.map.nodes().len(), "nodes"),
            false => (self.map.owners().count(), "primaries"),
        };
        if voters < 3 {
            findings
                .missing
                .push(format!("a failover needs a majority, and so a cluster with at least three {kind}"));
        } else if hosts.len() == 2 {
            findings
                .missing
                .push("with two hosts, the loss of one can leave no majority. Add a third".to_owned());
        }
        findings.warnings.extend(self.open_slots());
        findings.warnings.extend(self.missing_user());
        for (node, reading) in self.map.nodes().iter().filter_map(|node| Some((node, self.reading(node)?))) {
            findings.missing.extend(identity::refusal(&node.address.to_string(), &reading.info));
            findings.missing.extend(reading.set_aside.refusal(&node.address.to_string()));
            findings.warnings.extend(reading.set_aside.warning(&node.address.to_string()));
        }
        for primary in self.map.owners().filter(|primary| self.map.replicas(primary).next().is_some()) {
            if self.map.replicas(primary).all(|replica| replica.stays_replica) {
                let address = &primary.address;
                findings.warnings.push(format!(
                    "no replica of {address} would replace it automatically; they have the flag nofailover"
                ));
            }
        }
        let commits: BTreeSet<bool> = self
            .map
            .owners()
            .filter_map(|owner| self.reading(owner))
            .filter(|r| r.is_primary())
            .map(|r| r.quorum().is_some())
            .collect();
        findings
            .warnings
            .extend((commits.len() > 1).then(|| "only some shards have quorum commit".to_owned()));
        findings
    }

    /// Returns a sentence about a node that lacks a user of a primary.
    fn missing_user(&self) -> Option<String> {
        let users =
            |node: &Listed| self.reading(node).map(|own| &own.users).filter(|users| !users.is_empty());
        let all: BTreeSet<&String> = self.map.owners().filter_map(users).flatten().collect();
        self.map.nodes().iter().find_map(|node| {
            let own = users(node)?;
            let name = all.iter().find(|name| !own.contains(**name))?;
            Some(format!("{} lacks the user {name} of other nodes; `ACL SETUSER` creates it", node.address))
        })
    }

    /// Returns the state of the shard of a primary.
    pub fn shard(&self, primary: &Listed) -> GroupStatus {
        let end = self.reading(primary).map(Reading::offset);
        let nodes = || [primary].into_iter().chain(self.map.replicas(primary));
        let node = |node: &Listed| NodeStatus {
            address: node.address.clone(),
            role: if node.id == primary.id { "primary" } else { "replica" }.to_owned(),
            is_up: self.reading(node).is_some(),
            lag: end
                .zip(self.reading(node))
                .filter(|_| node.id != primary.id)
                .map(|(end, own)| end.saturating_sub(own.offset())),
            note: self.note(node).or_else(|| self.disk_note(node)).unwrap_or_default(),
        };
        GroupStatus {
            name: primary.shard_name(),
            primary: Some(primary.address.clone()),
            trouble: self.first_note(nodes()).unwrap_or_default(),
            quorum: self.reading(primary).and_then(Reading::quorum),
            nodes: nodes().map(node).collect(),
            slots: primary.slots.iter().map(|range| [*range.start(), *range.end()]).collect(),
            moves: self.reading(primary).map(|reading| reading.motion.exports.clone()).unwrap_or_default(),
            ..GroupStatus::default()
        }
    }

    /// Returns the state of each shard. A replica whose primary is not in the map is a shard of its own.
    pub fn shards(&self) -> Vec<GroupStatus> {
        let leads = |node: &&Listed| node.primary.as_deref().and_then(|id| self.map.node(id)).is_none();
        self.map.nodes().iter().filter(leads).map(|primary| self.shard(primary)).collect()
    }

    /// Returns a table of all shards.
    pub fn table(&self) -> String {
        let width = self.map.nodes().iter().map(|node| node.address.len()).max().unwrap_or_default();
        let mut out = format!("  {:<width$}  {:<8} {:>9}\n", "node", "role", "lag");
        for shard in self.shards() {
            let quorum = shard.quorum.map(|quorum| format!("; quorum commit: {}", quorum.summary()));
            let _ = writeln!(out, "{}{}", shard.name, quorum.unwrap_or_default());
            shard.moves.iter().for_each(|running| _ = writeln!(out, "  {running}"));
            for NodeStatus { address, role, lag, note, .. } in shard.nodes {
                let lag = lag.map_or_else(|| "-".to_owned(), |lag| lag.to_string());
                let _ = writeln!(
                    out,
                    "{}",
                    format!("  {address:<width$}  {role:<8} {lag:>9}  {note}").trim_end()
                );
            }
        }
        out
    }
}

#[cfg(test)]
#[path = "survey_tests.rs"]
mod tests;

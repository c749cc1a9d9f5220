//! The sentences about the nodes and shards of a [`Survey`]: what differs from a steady state, and what a change waits for.

use tanist_observation::{Listed, MoveJob};
use tanist_protocol::report::{GroupStatus, MoveStatus, NodeStatus};
use tanist_protocol::{DiskCondition, MAX_WITNESSES, members_among};

use super::{Files, Reading, Survey};
use crate::health::quorum_of;

const CLUSTER_IS_DOWN: &str = "reports that the cluster is down";
const UNJOINED: &str = "the node has not joined a cluster, so 16384 slots have no owner. In containers, the log of the first \
    node says what it waits for. Otherwise, `tanist cluster add` adds it to a cluster, and `tanist cluster create` forms one";

impl Survey {
    /// Returns a sentence about a node that is moving slots.
    pub fn motion(&self) -> Option<String> {
        let moves = |reading: &Reading| reading.cluster.is_moving();
        let node = self.map.nodes().iter().find(|node| self.reading(node).is_some_and(moves))?;
        let has_jobs = self.reading(node).is_some_and(|reading| !reading.cluster.exports.is_empty());
        Some(if node.slots.is_empty() && !has_jobs {
            format!(
                "{} is moving slots, or keeps their keys until the new owner has saved a snapshot. If that lasts, `tanist status` \
                 shows whether a disk has failed",
                node.address
            )
        } else {
            format!("{} is moving slots", node.address)
        })
    }

    /// Returns a sentence about each node that imports or exports a slot with `CLUSTER SETSLOT`.
    pub fn open_slots(&self) -> impl Iterator<Item = String> {
        let own = self.readings.values().flatten().filter_map(|reading| reading.cluster.map.own());
        own.filter(|own| own.is_moving).map(|node| format!("{} is moving a slot", node.address))
    }

    /// Returns the rest of a sentence about what is wrong with a node.
    pub(super) fn note(&self, node: &Listed) -> Option<String> {
        self.own_note(node).or_else(|| self.quorum_note(self.reading(node)?))
    }

    /// Like [`Survey::note`], apart from the members of quorum commit.
    fn own_note(&self, node: &Listed) -> Option<String> {
        let reading = match self.readings.get(&node.id)? {
            Ok(reading) => reading,
            Err(why) if self.is_dead_replica(node) => {
                return Some(format!("{why}; if it is gone for good, `tanist cluster remove` removes it"));
            }
            Err(why) => return Some(why.to_string()),
        };
        let note = match node.primary {
            None if self.waits_alone(node) => {
                "waits for an election, and has no replica; if that lasts, `CLUSTER FAILOVER TAKEOVER` on it continues with its own data, and can lose writes"
            }
            None if !reading.is_primary() => {
                "waits for an election; if that lasts, `CLUSTER FAILOVER TAKEOVER` on a replica ends it, and can lose writes"
            }
            Some(_) if !reading.info.is_linked() => "is not in sync with its primary",
            _ if reading.files() == Files::Incomplete => "has not completed its append-only file yet",
            _ if reading.cluster.is_undecided() => {
                "is in a hand-over of slots, and waits for the other shard; its log names the slots"
            }
            // The owners of slots that are moving may change between two readings.
            _ if !(reading.cluster.map.agrees_with(&self.map)
                || self.motion().is_some() && reading.cluster.map.has_roles_of(&self.map)) =>
            {
                "has another map than the node that was asked"
            }
            _ if !reading.cluster.info.is_up && self.map.has_owners() => CLUSTER_IS_DOWN,
            _ => {
                let suspect = reading.cluster.map.nodes().iter().find(|other| other.is_failing);
                // A node that does not reply has a note of its own.
                let suspect = suspect.filter(|other| self.reading(other).is_some());
                return suspect.map(|other| format!("cannot reach {}", other.address));
            }
        };
        Some(note.to_owned())
    }

    /// Returns the rest of a sentence about a node whose disk fails. Other nodes can be added meanwhile.
    pub fn file_note(&self, node: &Listed) -> Option<String> {
        (self.reading(node)?.files() == Files::Failing)
            .then(|| "cannot write its append-only file".to_owned())
    }

    /// Returns the rest of a sentence about a node that could not acknowledge writes for quorum commit, or store a new role.
    pub fn stall_note(&self, node: &Listed) -> Option<String> {
        let note = match self.reading(node)?.info.process.disk {
            Some(DiskCondition::Slow) => Some("has a disk that is slow or hangs"),
            Some(DiskCondition::StateFailed) => Some("cannot write its state file"),
            _ => None,
        };
        self.file_note(node).or(note.map(str::to_owned))
    }

    /// Returns the rest of a sentence about any trouble with the disk of a node.
    pub fn disk_note(&self, node: &Listed) -> Option<String> {
        let unsaved =
            (self.reading(node)?.files() == Files::Unsaved).then(|| "cannot save a snapshot".to_owned());
        self.stall_note(node).or(unsaved)
    }

    /// A shard with quorum commit survives a failure only when it counts all its nodes, and two of them also witnesses.
    fn quorum_note(&self, primary: &Reading) -> Option<String> {
        let quorum = primary.quorum()?;
        let size = 1 + self.map.replicas(primary.cluster.map.own()?).count();
        let failing = self.map.replicas(primary.cluster.map.own()?).filter(|node| node.is_failing).count();
        let connected = quorum.witnesses_connected.filter(|_| size == 2 && self.map.nodes().len() > size);
        match (quorum.trouble(), connected) {
            // With `auto`, the last node of a shard is its only member, as if quorum commit had never begun.
            _ if quorum.is_auto && size == 1 && quorum.members.len() == 1 => None,
            (trouble, _) if !trouble.is_empty() => Some(format!("reports that {trouble}")),
            // With `auto`, some replicas are not meant to count.
            _ if !quorum.is_auto && quorum.members.len() < members_among(size - failing) => {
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
            0 => {
                let stalemate = self.map.owners().find_map(|primary| self.stalemate(primary));
                stalemate.or_else(|| self.first_note(self.map.nodes().iter()))
            }
            count if orphan.is_some() => orphan.map(|Listed { address, .. }| {
                format!("{count} slots have no owner; `CLUSTER FAILOVER TAKEOVER` on {address}, whose primary is gone, keeps its data")
            }),
            // With all slots, it would be a second cluster beside the one that it is meant for.
            _ if self.map.nodes().len() == 1 && !self.map.has_owners() => Some(UNJOINED.to_owned()),
            count => {
                Some(format!("{count} slots have no owner; `CLUSTER ADDSLOTSRANGE` gives them to a primary"))
            }
        }
    }

    /// Whether a node has not replied at its address, although it has sent the map or has a replication link. One that has just
    /// frozen looks the same.
    pub(crate) fn runs_unreached(&self, node: &Listed) -> bool {
        let is_linked = |node: &&Listed| self.reading(node).is_some_and(|own| own.info.is_linked());
        let has_further_replica = |primary: &Listed| {
            let listed = self.reading(primary).into_iter().flat_map(|own| own.info.real_replicas());
            let acknowledging = listed.filter(|replica| replica.lag_seconds <= Some(1)).count();
            let absent = self.map.replicas(primary).filter(|other| !self.replies(other)).count();
            acknowledging >= absent + self.map.replicas(primary).filter(is_linked).count()
        };
        let primary = node.primary.as_deref().and_then(|id| self.map.node(id));
        !self.replies(node)
            && (node.is_own
                || self.map.replicas(node).any(|replica| is_linked(&replica))
                || primary.is_some_and(has_further_replica))
    }

    /// Returns what a change of the cluster must wait for. A new cluster has no slots yet.
    pub fn unrest(&self) -> Option<String> {
        match self.map.has_owners() {
            true => self.motion().or_else(|| self.disagreement()),
            false => self.first_note(self.map.nodes().iter()),
        }
    }

    /// Like [`Survey::unrest`], for a change that removes no copy. Dead replicas count only in the shards of the `needed` nodes.
    pub fn unrest_for(&self, needed: &[&str]) -> Option<String> {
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
    pub fn dissent(&self) -> Option<String> {
        self.first_note(self.dissenters())
    }

    /// Like [`Survey::dissent`], without the stranded nodes, which may be cut off from the bus too.
    pub fn dissent_of_working_nodes(&self) -> Option<String> {
        self.first_note(self.dissenters().filter(|node| !self.is_stranded(node)))
    }

    fn dissenters(&self) -> impl Iterator<Item = &Listed> {
        let agrees =
            |node: &Listed| self.reading(node).is_some_and(|own| own.cluster.map.has_roles_of(&self.map));
        self.map.nodes().iter().filter(move |node| !agrees(node))
    }

    /// The sentence for a cluster without a disagreement.
    pub fn verdict(&self) -> String {
        match self.map.owners().count() {
            1 => "all nodes agree: one shard serves all slots".to_owned(),
            count => format!("all nodes agree: {count} shards serve all slots"),
        }
    }

    /// Returns the state of the shard of a primary.
    pub fn shard(&self, primary: &Listed) -> GroupStatus {
        let end = self.reading(primary).map(Reading::offset);
        let nodes = || [primary].into_iter().chain(self.map.replicas(primary));
        // Every shard reports the loss of another one, and would hide the cause.
        let has_cause_elsewhere = self.leaderless().any(|other| other.id != primary.id);
        let is_result =
            |node: &Listed| has_cause_elsewhere && self.note(node).as_deref() == Some(CLUSTER_IS_DOWN);
        let node = |node: &Listed| NodeStatus {
            address: node.address.clone(),
            role: if node.id == primary.id { "primary" } else { "replica" }.to_owned(),
            is_up: self.reading(node).is_some(),
            lag: end
                .zip(self.reading(node))
                .filter(|_| node.id != primary.id)
                .map(|(end, own)| end.saturating_sub(own.offset())),
            note: self
                .note(node)
                .filter(|_| !is_result(node))
                .or_else(|| self.disk_note(node))
                .unwrap_or_default(),
        };
        let export = |job: &MoveJob| {
            let to = self.map.node(job.target.as_ref()?)?.address.clone();
            Some(MoveStatus { to, slots: job.slots.as_ref()?.len(), moved: job.moved_slots.unwrap_or(0) })
        };
        GroupStatus {
            name: primary.shard_name(),
            primary: Some(primary.address.clone()),
            trouble: self.first_note(nodes().filter(|node| !is_result(node))).unwrap_or_default(),
            quorum: self.reading(primary).and_then(|reading| quorum_of(&reading.info, &primary.address)),
            no_quorum_commit: self.reading(primary).and_then(|reading| reading.info.no_quorum_commit.clone()),
            nodes: nodes().map(node).collect(),
            slots: primary.slots.iter().map(|range| [*range.start(), *range.end()]).collect(),
            moves: self
                .reading(primary)
                .into_iter()
                .flat_map(|own| &own.cluster.exports)
                .filter_map(export)
                .collect(),
            ..GroupStatus::default()
        }
    }

    /// Returns the state of each shard. A replica whose primary is not in the map is a shard of its own.
    pub fn shards(&self) -> Vec<GroupStatus> {
        let leads = |node: &&Listed| node.primary.as_deref().and_then(|id| self.map.node(id)).is_none();
        self.map.nodes().iter().filter(leads).map(|primary| self.shard(primary)).collect()
    }
}

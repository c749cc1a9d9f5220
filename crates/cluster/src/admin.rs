//! The changes that an operator makes with `CLUSTER`.

use crate::bus::{Action, Meeting};
use crate::cluster::{Cluster, new_record};
use crate::health::Condition;
use crate::map::MAX_NODES;
use crate::record::{Record, Version};
use crate::settings::MIN_LINK_TIMEOUT;
use crate::shard::Lead;
use tanist_sentinel_core::Urgency;
use tanist_types::{ConfigEpoch, HashSlot, Id, Mono, NodeId, Now};

/// Why a change is refused. Tools compare some of these texts with those of Redis.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum Refusal {
    #[error("Slot {0} is already busy")]
    Assigned(HashSlot),
    #[error("Slot {0} is already unassigned")]
    Unassigned(HashSlot),
    #[error("Unknown node {0}")]
    UnknownNode(NodeId),
    #[error("A node cannot forget itself. Send CLUSTER FORGET to another node")]
    OwnId,
    #[error("The user can assign a config epoch only when the node does not know any other node.")]
    NotAlone,
    #[error("Node config epoch is already non-zero")]
    HasEpoch,
    #[error("A cluster has at most {MAX_NODES} nodes")]
    TooManyNodes,
    #[error("Can't forget my master!")]
    OwnPrimary,
    #[error(
        "The node {0} is a running primary, and its slots would go down. Move them to another node, or stop it first"
    )]
    RunningPrimary(NodeId),
    #[error("Can't replicate myself")]
    ReplicaOfItself,
    #[error("I can only replicate a master, not a replica.")]
    ReplicaOfReplica,
    #[error("To set a master the node must be empty and without assigned slots.")]
    NotEmpty,
    #[error("Only a primary can take slots")]
    NotPrimary,
    #[error("Target node is not a master")]
    ReplicaAsOwner,
    #[error("You should send CLUSTER FAILOVER to a replica")]
    NotReplica,
    #[error("Master is down or failed, please use CLUSTER FAILOVER FORCE")]
    PrimaryIsDown,
    #[error(
        "Slot {0} belongs to another node, which replies. To move it, send CLUSTER MIGRATESLOTS to that node"
    )]
    OtherOwner(HashSlot),
    #[error("I'm not the owner of hash slot {0}")]
    NotOwner(HashSlot),
    #[error("I'm already the owner of hash slot {0}")]
    AlreadyOwner(HashSlot),
    #[error("I am already migrating slot {0}.")]
    Moving(HashSlot),
    #[error("Slots are already served by the target node.")]
    SameShard,
    #[error("The slots must all belong to one other node")]
    NoSingleSource,
    #[error("Only a primary can move slots")]
    ReplicaAsMover,
    #[error("Can't assign hashslot {0} to a different node while I still hold keys for this hash slot.")]
    HasKeys(HashSlot),
    #[error("The replica {0} does not reply, and the move needs it. Restart it, or send CLUSTER FORGET {0}")]
    AbsentReplica(NodeId),
}

/// What `CLUSTER RESET` keeps.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reset {
    /// The id and the epoch.
    Soft,
    /// Nothing.
    Hard,
}

#[allow(clippy::missing_errors_doc)]
impl Cluster {
    /// Takes slots that have no owner.
    pub fn add_slots(&mut self, slots: &[HashSlot], now: Now) -> Result<(), Refusal> {
        if let Some(slot) =
            slots.iter().find(|slot| self.map.owner(**slot).is_some() || self.has_partial_copy(**slot))
        {
            return Err(Refusal::Assigned(*slot));
        }
        if !self.leads() {
            return Err(Refusal::NotPrimary);
        }
        // `redis-cli` renews a claim with `DELSLOTS` and `ADDSLOTS` in one transaction.
        self.withdraw_save();
        self.map.claim(slots);
        self.changed(now);
        Ok(())
    }

    /// Removes the owners of slots: this node, or nodes that do not reply.
    pub fn delete_slots(&mut self, slots: &[HashSlot], now: Now) -> Result<(), Refusal> {
        if let Some(slot) = slots.iter().find(|slot| self.map.owner(**slot).is_none()) {
            return Err(Refusal::Unassigned(*slot));
        }
        let is_alive =
            |owner: NodeId| owner != self.map.own.id && self.health.condition(owner) < Condition::Suspected;
        if let Some(slot) =
            slots.iter().find(|slot| self.map.owner(**slot).is_some_and(|owner| is_alive(owner.id)))
        {
            return Err(Refusal::OtherOwner(*slot));
        }
        self.give_up_gained(&slots.iter().copied().collect());
        let removals = || slots.iter().map(|slot| (*slot, None));
        if slots.iter().any(|slot| self.map.own.claims.get(*slot).is_some()) {
            self.map.own.claims.change(removals());
            self.map.own.revise();
        }
        for Record { claims, version, .. } in self.map.others.values_mut() {
            if slots.iter().any(|slot| claims.get(*slot).is_some()) {
                claims.change(removals());
                // This is no longer what its author has published, so it must not pass for that version.
                *version = Version::default();
            }
        }
        self.bus.actions.push(Action::SlotsLost);
        self.changed(now);
        Ok(())
    }

    /// Begins to join the cluster of the node at this address. The attempts end after the node timeout.
    pub fn meet(&mut self, host: &str, bus_port: u16, now: Now) -> Result<(), Refusal> {
        let meetings = &mut self.bus.meetings;
        let until = now.mono + self.settings.node_timeout.max(MIN_LINK_TIMEOUT);
        if let Some(meeting) =
            meetings.iter_mut().find(|meeting| (&*meeting.host, meeting.bus_port) == (host, bus_port))
        {
            meeting.until = until;
        } else if meetings.len().max(self.map.others.len() + 1) < MAX_NODES {
            meetings.push(Meeting {
                host: host.to_owned(),
                bus_port,
                link: None,
                attempts: Default::default(),
                until,
            });
        } else {
            return Err(Refusal::TooManyNodes);
        }
        self.bus.dial_missing(&self.map, &self.settings, now);
        Ok(())
    }

    /// Removes a node from the whole cluster, until it is met again.
    pub fn forget(&mut self, node: NodeId, now: Now) -> Result<(), Refusal> {
        let ban = self.map.ban(node);
        match self.map.record(node) {
            Some(_) if node == self.map.own.id => return Err(Refusal::OwnId),
            Some(_) if node == self.map.own.lead.node => return Err(Refusal::OwnPrimary),
            Some(_) if self.serves_slots(node) => return Err(Refusal::RunningPrimary(node)),
            Some(_) => self.set_ban(node, ban.toggled(), now),
            // Tools send the command to all nodes, and the first one has passed it on.
            None if ban.is_active() => {}
            None => return Err(Refusal::UnknownNode(node)),
        }
        Ok(())
    }

    /// Pings a node that [`Cluster::forget`] would refuse, because it may have stopped since its last reply. Returns whether
    /// a ping was sent.
    pub fn probe(&mut self, node: NodeId, now: Now) -> bool {
        let is_doubtful =
            node != self.map.own.lead.node && node != self.map.own.id && self.serves_slots(node);
        if is_doubtful {
            self.ping(node, now);
        }
        is_doubtful
    }

    /// Returns whether the result of a [`Cluster::probe`] at the time `since` is still open.
    #[must_use]
    pub fn is_probing(&self, node: NodeId, since: Mono) -> bool {
        self.serves_slots(node) && self.health.last_reply(node) < Some(since)
    }

    /// Returns whether another node has slots, and is connected and not suspected. One that is busy still serves them.
    fn serves_slots(&self, node: NodeId) -> bool {
        !self.map.slots_of(node).is_empty()
            && self.health.condition(node) == Condition::Replying
            && self.is_connected(node)
    }

    /// Whether a node has been forgotten, and may still be running.
    #[must_use]
    pub fn has_bans(&self) -> bool {
        self.map.bans.values().any(|ban| ban.is_active())
    }

    /// Forgets all other nodes and all slots, on this node only.
    pub fn reset(&mut self, reset: Reset, now: Now) {
        let own = match reset {
            // Its former shard may continue without it.
            Reset::Soft => Record { shard: Id::random(&mut self.bus.rng), ..self.map.own.clone() },
            Reset::Hard => new_record(&mut self.bus.rng),
        };
        self.begin_alone(own, now);
    }

    /// Moves this node into the shard of `primary`. `has_keys`: the data node has some.
    pub fn replicate(&mut self, primary: NodeId, has_keys: bool, now: Now) -> Result<(), Refusal> {
        let record = self.map.record(primary).ok_or(Refusal::UnknownNode(primary))?;
        if primary == self.map.own.id {
            return Err(Refusal::ReplicaOfItself);
        } else if !self.map.leads(record) {
            return Err(Refusal::ReplicaOfReplica);
        } else if self.leads() && (has_keys || self.has_slots()) {
            return Err(Refusal::NotEmpty);
        } else if record.shard == self.map.own.shard {
            return Ok(());
        }
        let shard = self.map.shard_of(record);
        let Record { claims, revision, .. } = self.map.record(shard.claimant).unwrap_or(record).clone();
        self.map.own = Record {
            shard: record.shard,
            lead: shard.lead.clone(),
            claims,
            revision,
            ..self.map.own.clone()
        };
        self.enter_shard(now);
        Ok(())
    }

    /// Makes a replica the primary of a new shard without slots.
    pub fn detach(&mut self, now: Now) {
        if !self.leads() {
            let (own, (claims, revision)) = (self.map.own.clone(), Default::default());
            self.map.own = Record {
                shard: Id::random(&mut self.bus.rng),
                lead: Lead::first(own.id),
                claims,
                revision,
                ..own
            };
            self.map.raise_own_epoch();
            self.enter_shard(now);
        }
    }

    /// Begins to make this node the primary of its shard. The attempts end after the failover timeout. `is_isolated`: it has
    /// lost the majority of quorum commit, which only a new election can give up.
    pub fn fail_over(&mut self, urgency: Urgency, is_isolated: bool, now: Now) -> Result<(), Refusal> {
        let is_isolated = is_isolated || self.health.is_cut_off(&self.map);
        if self.leads() && self.member.is_primary && !(is_isolated && urgency == Urgency::AcceptLoss) {
            return Err(Refusal::NotReplica);
        }
        let primary = self.map.own_shard().primary().filter(|id| *id != self.map.own.id);
        if urgency == Urgency::Planned && !primary.is_some_and(|id| self.is_connected(id)) {
            return Err(Refusal::PrimaryIsDown);
        }
        self.request_lead(urgency, now);
        Ok(())
    }

    /// Sets the config epoch of a new node.
    pub fn set_config_epoch(&mut self, epoch: ConfigEpoch, now: Now) -> Result<(), Refusal> {
        if !self.map.others.is_empty() {
            return Err(Refusal::NotAlone);
        }
        if self.map.own.config_epoch.0 != 0 {
            return Err(Refusal::HasEpoch);
        }
        self.map.own.config_epoch = epoch;
        self.changed(now);
        Ok(())
    }

    /// Makes this node's config epoch the highest one. Returns whether it was not.
    pub fn bump_epoch(&mut self, now: Now) -> bool {
        let epoch = self.map.own.config_epoch;
        let is_raised = epoch.0 == 0 || epoch < self.map.current_epoch;
        if is_raised {
            self.map.raise_own_epoch();
            self.changed(now);
        }
        is_raised
    }

    /// Returns the number of other owners of slots that suspect a node.
    #[must_use]
    pub fn failure_reports(&self, node: NodeId) -> usize {
        self.health.reports(node, &self.map)
    }
}

//! What a start reads from the persistent state, and what a process leaves there for the next one.

use super::durability::Durability;
use super::{
    AckFloor, DurableRole, ElectionState, PersistId, PersistentState, Restoration, Role, Service, Standing,
};
use crate::lease::Grants;
use crate::lineage::Lineage;
use crate::persistent::{GroupSetting, LogRecord, Store};
use std::collections::BTreeMap;
use tanist_recovery::members::Members;
use tanist_recovery::start::{Declaration, Listed, Start, Stored, before_loading, standing};
use tanist_types::{Epoch, LogPos, NodeId, ReplId, Rng, RunId};

/// Maximum number of ports in the state.
const MAX_PORTS: usize = 8;

impl PersistentState {
    /// The state of a node that has never run before.
    #[must_use]
    pub fn fresh(rng: &mut Rng) -> PersistentState {
        let node = NodeId::random(rng);
        PersistentState::new(node, Lineage::new(ReplId::random(rng), Epoch::ZERO, LogPos::ZERO))
    }

    pub(crate) fn new(node: NodeId, lineage: Lineage) -> PersistentState {
        let (end, standing) = (LogPos::ZERO, Standing::default());
        PersistentState {
            node,
            group: None,
            role: DurableRole::Primary,
            service: Service::Clients,
            process: Default::default(),
            vote: Default::default(),
            log: LogRecord { lineage, end, identity: None, commit_point: None, unlogged: None, standing },
            files: Default::default(),
            contacts: Default::default(),
            restore: Default::default(),
            settings: BTreeMap::new(),
        }
    }

    /// The state of a node whose file was unreadable (B2): a new node without a role. Nodes that it no longer knows may
    /// have more than its data files (B9).
    #[must_use]
    pub fn after_loss(rng: &mut Rng) -> PersistentState {
        let mut state = PersistentState { role: DurableRole::Idle, ..PersistentState::fresh(rng) };
        state.log.standing = standing::with_outdated_files(state.log.standing);
        state
    }

    /// Returns the facts that a start depends on.
    #[must_use]
    pub fn facts(&self) -> Stored {
        Stored {
            role: self.role.clone(),
            has_group: self.group.is_some(),
            has_sentinels: !self.contacts.peers.sentinels().is_empty(),
            has_replicas: !self.contacts.peers.replicas().is_empty(),
            has_served_replicas: self.service == Service::Replicas,
            has_identity: self.log.identity.is_some(),
            was_standby: self.contacts.standby.is_some(),
            promised: self.vote.promised.epoch,
            accepted: self.vote.accepted,
            members: self.listed_in(self.members()),
            needs_majority: self.vote.majority,
            end: self.log.end,
            floor: self.vote.floor,
            synced: self.files.synced,
            standing: self.log.standing,
            has_restore_request: matches!(self.restore.last, Some(Restoration::Requested(_))),
            is_removed: self.contacts.removals == crate::RemovalRecord::Own,
            awaits_copies: self.restore.former_members.is_some(),
            declaration: self.process.declaration,
        }
    }

    /// Returns how a list of members has this node.
    #[must_use]
    pub fn listed_in(&self, members: Option<&Members>) -> Listed {
        match members {
            None => Listed::NoList,
            Some(members) if members.is_only(self.node) => Listed::Alone,
            Some(members) if members.contains(self.node) => Listed::WithOthers,
            Some(_) => Listed::Absent,
        }
    }

    /// Returns whether others may rely on what this node acknowledged.
    #[must_use]
    pub fn has_dependents(&self) -> bool {
        self.facts().has_dependents()
    }
}

impl ElectionState {
    /// Starts a new run with this persistent state and counts the start. The node is what [`before_loading`] decides.
    #[must_use]
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub fn start(mut durable: PersistentState, run: RunId) -> ElectionState {
        durable.process.boot.0 += 1;
        durable.process.ports.clear();
        let loading = before_loading(&durable.facts());
        let role = match durable.role {
            _ if loading.is_primary => Role::Primary(durable.vote.accepted),
            DurableRole::Replica(_) => Role::Replica,
            DurableRole::Primary | DurableRole::Idle => Role::Idle,
        };
        let closed_floor = std::mem::take(&mut durable.files.closed).then_some(durable.vote.floor);
        durable.vote.floor = loading.floor;
        ElectionState {
            standing: loading.standing,
            store: Store::new(durable),
            run,
            role,
            ex_primary: None,
            resumed: false,
            identity_of_leader: None,
            source: super::Consistency::Exact,
            handed_out: PersistId(0),
            written: PersistId(0),
            standalone_until: PersistId(0),
            promoted_since: PersistId(0),
            replicas_since: PersistId(0),
            prepared: None,
            pending: Vec::new(),
            closed_floor,
            grants: Grants::default(),
            durability: Durability::default(),
        }
    }

    /// Returns the floor of the last process, if it was shut down with exactly the loaded log, which ends at `end`.
    #[must_use]
    pub fn floor_at_shutdown(&self, loaded: &Lineage, end: LogPos) -> Option<Option<AckFloor>> {
        let stored = self.durable();
        self.closed_floor
            .filter(|_| loaded.current().id == stored.log.lineage.current().id && end == stored.log.end)
    }

    /// Takes the floor and the standing that the start has decided, and removes the records that were meant for it.
    pub fn end_loading(&mut self, start: &Start) {
        // Each start derives the floor again.
        self.store.update_with_next_write(|state| state.vote.floor = start.floor);
        self.change_standing(|standing| start.lower(standing));
        self.store.set(|state| &mut state.files.resync, None);
        self.store.set(|state| &mut state.files.file_end, None);
        // The state file must lose the record of the shutdown before this node acknowledges entries or sends them to replicas.
        if self.closed_floor.take().is_some() {
            self.standalone_until = self.store.rewrite();
        }
    }

    /// Records whether `replicaof no one` has had its effect.
    pub fn note_declaration(&mut self, declaration: Declaration) {
        self.store.set(|state| &mut state.process.declaration, declaration);
    }

    /// Records the ports on which the process listens; zero stands for none.
    pub fn note_ports(&mut self, ports: [u16; 2]) {
        for port in ports {
            if port != 0 && !self.durable().process.ports.contains(&port) {
                self.store.update(|state| {
                    state.process.ports.insert(0, port);
                    state.process.ports.truncate(MAX_PORTS);
                });
            }
        }
    }

    /// Records what the node has taken from the log for a directive or a user, or that it has taken nothing.
    pub fn note_setting(&mut self, name: String, record: Option<GroupSetting>) {
        if self.durable().settings.get(&name) != record.as_ref() {
            self.store.update(|state| match record {
                Some(record) => _ = state.settings.insert(name, record),
                None => _ = state.settings.remove(&name),
            });
        }
    }

    /// Records where the append-only file of a primary ends that is shut down after a flush.
    pub fn note_file_end(&mut self, end: LogPos) {
        self.store.update(|state| state.files.file_end = Some(end));
    }

    /// Records that the process ends, and that its files have the whole log. It must not acknowledge anything after that.
    pub fn close(&mut self) {
        self.store.update(|state| state.files.closed = true);
    }

    /// The process continues after all.
    pub fn reopen(&mut self) {
        self.store.set(|state| &mut state.files.file_end, None);
        self.store.set(|state| &mut state.files.closed, false);
    }
}

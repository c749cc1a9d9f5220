//! B1 and T4: the role of a node after a start.

use super::durability::Durability;
use super::{
    AckFloor, DurableRole, ElectionState, PersistId, PersistentState, Promise, Role, Service, Standing,
};
use crate::lease::Grants;
use crate::lineage::Lineage;
use crate::own_snapshots::OwnSnapshots;
use crate::peers::Peers;
use crate::roster::Roster;
use tanist_types::{BootCount, Epoch, LogPos, NodeId, ReplId, Rng, RunId};

/// Maximum number of ports in the state.
const MAX_PORTS: usize = 8;

impl PersistentState {
    /// The state of a node that has never run before.
    #[must_use]
    pub fn fresh(rng: &mut Rng) -> PersistentState {
        PersistentState {
            node: NodeId::random(rng),
            boot: BootCount(0),
            group: None,
            promised: Promise::default(),
            accepted: Epoch::ZERO,
            floor: None,
            role: DurableRole::Primary,
            service: Service::Clients,
            lineage: Lineage::new(ReplId::random(rng), Epoch::ZERO, LogPos::ZERO),
            end: LogPos::ZERO,
            peers: Peers::default(),
            snapshots: OwnSnapshots::default(),
            majority: false,
            closed: false,
            lease: 0,
            synced: None,
            roster: Roster::default(),
            created: None,
            restoration: None,
            file_end: None,
            ports: Vec::new(),
            unlogged: None,
            followed: None,
            standing: Standing::Regular,
            resync: None,
            former_members: None,
            identity: None,
            commit_point: None,
            standby: None,
        }
    }

    /// The state of a node whose file was unreadable (B2): a new node without a role. Nodes that it no longer knows may
    /// have more than its data files (B9).
    #[must_use]
    pub fn after_loss(rng: &mut Rng) -> PersistentState {
        PersistentState { role: DurableRole::Idle, standing: Standing::Behind, ..PersistentState::fresh(rng) }
    }

    /// Returns whether the node has only waited so far, for a role or for its first log. A sentinel may have fenced it.
    #[must_use]
    pub fn is_blank(&self) -> bool {
        self.role != DurableRole::Primary
            && self.accepted == Epoch::ZERO
            && self.service == Service::Clients
            && self.members().is_none()
            && self.end == LogPos::ZERO
    }

    /// Returns whether sentinels have monitored the node.
    #[must_use]
    pub fn is_watched(&self) -> bool {
        self.group.is_some() || !self.peers.sentinels().is_empty()
    }

    /// Returns whether others may rely on what this node acknowledged.
    #[must_use]
    pub fn has_dependents(&self) -> bool {
        let standalone = self.role == DurableRole::Primary && self.service == Service::Clients;
        self.group.is_some() || self.accepted > Epoch::ZERO || !standalone || self.lineage.members().is_some()
    }
}

impl ElectionState {
    /// Starts a new run with this persistent state and counts the start. The log is in memory, so everything
    /// acknowledged before may be lost (B1).
    ///
    /// A primary that others rely on has no role until it is assigned one (T4) or resumes (T5). A replica follows its
    /// last primary. A standalone node is a primary.
    #[must_use]
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub fn start(mut durable: PersistentState, run: RunId) -> ElectionState {
        durable.boot.0 += 1;
        durable.ports.clear();
        let role = match (&durable.role, durable.has_dependents()) {
            (DurableRole::Primary, false) => Role::Primary(durable.accepted),
            (DurableRole::Replica(_), _) => Role::Replica,
            _ => Role::Idle,
        };
        let closed_floor = std::mem::take(&mut durable.closed).then_some(durable.floor);
        if durable.has_dependents() {
            durable.floor = Some(AckFloor::after(durable.accepted));
        }
        // A node that waited for its role in vain has a state file, too.
        let is_unassigned = durable.role == DurableRole::Idle && durable.is_blank();
        // So has the founder of a group that no other node has joined.
        let is_founder = durable.role == DurableRole::Primary
            && durable.accepted == Epoch::ZERO
            && durable.service == Service::Clients
            && durable.peers.replicas().is_empty()
            && durable.members().is_some_and(|members| members.is_only(durable.node));
        let is_new = !durable.has_dependents() || is_unassigned || is_founder;

        ElectionState {
            initial: if is_new { Standing::Blank } else { Standing::Regular },
            durable,
            run,
            role,
            ex_primary: None,
            resumed: false,
            identity_of_leader: None,
            source: super::Fidelity::Exact,
            newest: PersistId(1),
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

    /// Returns the vote of a node that was stopped after it had saved everything, if its files still have all of it: the
    /// loaded log has this lineage and end. Returns whether they do.
    pub fn return_vote(&mut self, lineage: &Lineage, end: LogPos) -> bool {
        let Some(floor) = self.closed_floor.take() else { return false };
        let stored = &self.durable;
        let is_complete = lineage.current().id == stored.lineage.current().id && end == stored.end;
        if is_complete {
            self.durable.floor = floor;
        }
        // The state file must lose the record before this node acknowledges entries or sends them to replicas.
        self.changed();
        self.standalone_until = self.newest;
        is_complete
    }

    /// Records the ports on which the process listens; zero stands for none.
    pub fn note_ports(&mut self, ports: [u16; 2]) {
        for port in ports {
            if port != 0 && !self.durable.ports.contains(&port) {
                self.durable.ports.insert(0, port);
                self.durable.ports.truncate(MAX_PORTS);
                self.changed();
            }
        }
    }

    /// Records where the append-only file of a primary ends that is shut down after a flush.
    pub fn note_file_end(&mut self, end: LogPos) {
        self.durable.file_end = Some(end);
        self.changed();
    }

    /// Returns and removes that record.
    pub fn take_file_end(&mut self) -> Option<LogPos> {
        let end = self.durable.file_end.take()?;
        self.changed();
        Some(end)
    }

    /// Records that the process ends, and that its files have the whole log. It must not acknowledge anything after that.
    pub fn close(&mut self) {
        self.durable.closed = true;
        self.changed();
    }

    /// The process continues after all.
    pub fn reopen(&mut self) {
        self.take_file_end();
        if std::mem::take(&mut self.durable.closed) {
            self.changed();
        }
    }
}

//! The removals of the group: a primary logs them and keeps removed replicas out, and a removed node stops serving.
//!
//! Rules (`docs/internals/invariants.md`): RM1 to RM4, RM6.

use crate::clients::session::{Session, SessionId};
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use crate::role::NewRole;
use tanist_protocol::{
    RemovalKey, RemovalState, Removals, RemovalsRequest, Removed, Suspect, SyncRefusal, is_connection_of,
};
use tanist_replication::{LinkId, PsyncReply, ReplicaLink};
use tanist_resp::encode_command;
use tanist_types::{GroupId, Now};

const CONFLICT: &str = "CONFLICT the group of this node has removed the sender";

/// Returns the host of the primary among the senders of a request.
fn primary_among(senders: &[Removed]) -> String {
    let primary = senders.iter().find_map(|sender| match sender {
        Removed::Address(host, _) => Some(host.clone()),
        _ => None,
    });
    primary.unwrap_or_else(|| "localhost".into())
}

impl Node {
    /// Returns the id of the group whose data this node has.
    pub(crate) fn group_id(&self) -> Option<GroupId> {
        self.repl.election.durable().log.identity.map(|identity| identity.group)
    }

    /// Handles the removals that a sentinel or an operator has sent on the session `by`. Returns the error for the reply.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn receive_removals(
        &mut self,
        request: &RemovalsRequest,
        by: SessionId,
        now: Now,
        outs: &mut Outputs,
    ) -> Result<(), &'static str> {
        if self.group_id() != Some(request.group) || self.cluster.is_some() {
            return Err("ERR this node has another group id, or belongs to a cluster");
        }
        let known = self.repl.election.removals();
        let all = known.merged(&request.removals);
        // RM4: if both sides obeyed, no primary would be left. Only an operator can choose whose writes stay in use.
        if request.senders.iter().any(|sender| all.excludes(sender)) {
            return Err(CONFLICT);
        }
        let reached_at =
            request.reached_at.as_ref().filter(|_| self.repl.election.sealed_identity().is_some());
        let address = reached_at.map(|at| (at.host.as_str(), at.port));
        if all.excludes_node(Suspect { node: self.identity.node_id, address, removals: &known }) {
            self.leave_as_removed(primary_among(&request.senders), Some(by), now, outs);
        } else if self.is_replica() {
            return Err("ERR this node is not the primary");
        } else if all != known {
            return self.log_removals(request.group, &all, &known, outs);
        }
        Ok(())
    }

    /// RM6: returns the key that stops this node. It has none while it starts, because its files may define more users.
    pub(crate) fn removal_key(&self) -> Option<RemovalKey> {
        self.repl.election.removal_key(self.clients.users.digest()).filter(|_| !self.log.is_starting)
    }

    /// Returns whether this is the current [`removal_key`](Self::removal_key).
    pub(crate) fn has_removal_key(&self, key: RemovalKey) -> bool {
        self.repl.election.has_removal_key(key, self.clients.users.digest()) && !self.log.is_starting
    }

    /// RM6: stops this node, whose removal key has arrived on the session `by`. Returns the error for the reply.
    pub(crate) fn dismiss(
        &mut self,
        senders: &[Removed],
        by: SessionId,
        now: Now,
        outs: &mut Outputs,
    ) -> Result<(), &'static str> {
        let known = self.repl.election.removals();
        if senders.iter().any(|sender| known.excludes(sender)) {
            return Err(CONFLICT);
        }
        self.leave_as_removed(primary_among(senders), Some(by), now, outs);
        Ok(())
    }

    /// RM1: appends the removals to the log, and disconnects the replicas that they may name.
    fn log_removals(
        &mut self,
        group: GroupId,
        all: &Removals,
        known: &Removals,
        outs: &mut Outputs,
    ) -> Result<(), &'static str> {
        if !self.accepts_note() {
            return Err("TRYAGAIN the log of this node is paused");
        }
        // They get the reason when they reconnect. With this entry, they would pass for nodes that have joined since.
        let is_named = |link: &ReplicaLink| {
            let (host, port) = link.address();
            link.info.id.as_ref().is_some_and(|id| {
                all.excludes_node(Suspect { node: id.node, address: Some((host, port)), removals: known })
            })
        };
        let links = self.repl.replicas.links.attached();
        let named = links.filter(|(_, link)| is_named(link)).map(|(id, _)| id).collect();
        self.repl.replicas.close(named, outs);

        let mut entry = Vec::new();
        encode_command(&mut entry, &[b"PING", &all.note(group)]);
        self.log.append(&entry);
        self.repl.election.add_removals(group, all);
        self.repl.publish_removals(&self.log, &self.clients, outs);
        self.repl.mark_dirty();
        // The ids in the list are those of the members at these addresses.
        let former = known.all();
        for (subject, state) in all.all().into_iter().filter(|entry| !former.contains(entry)) {
            let Removed::Address(host, port) = subject else { continue };
            let news = match state {
                RemovalState::Excluded | RemovalState::Left => "was removed from the group",
                RemovalState::Returned => "belongs to the group again",
            };
            outs.log(LogLevel::Notice, format!("The member at {host}:{port} {news}"));
        }
        Ok(())
    }

    /// Returns the note for a snapshot, if the group has removed a member.
    pub(super) fn removals_note(&self) -> Option<Vec<u8>> {
        let removals = self.repl.election.removals();
        self.group_id().filter(|_| !removals.is_empty()).map(|group| removals.note(group))
    }

    /// RM2: returns the error for the `PSYNC` on this link, if the group of one of the two nodes has removed the other.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn check_removal(&self, link: LinkId) -> Result<(), &'static str> {
        let link = self.repl.replicas.links.get(link).filter(|link| link.info.keeps_data());
        let Some((link, id)) = link.and_then(|link| Some((link, link.info.id.as_ref()?))) else {
            return Ok(());
        };
        let removals = &link.info.removals;
        let is_sealed =
            link.info.preconditions.identity.is_some_and(|its| Some(its.group) == self.group_id());
        let suspect = Suspect { node: id.node, address: is_sealed.then(|| link.address()), removals };
        if removals.excludes(&Removed::Node(self.identity.node_id)) {
            Err(SyncRefusal::Foreign.error())
        } else if self.repl.election.removals().excludes_node(suspect) {
            Err(PsyncReply::REMOVED)
        } else {
            Ok(())
        }
    }

    /// RM3, RM4: returns whether a sentinel may give this node a role. Those of removed hosts may still run, and reach both sides.
    pub(crate) fn obeys_sentinel(&self, session: &Session) -> bool {
        let (removals, name) = (self.repl.election.removals(), String::from_utf8_lossy(&session.name));
        let is_sender =
            |subject: &Removed| matches!(subject, Removed::Sentinel(id) if is_connection_of(&name, *id));
        !self.repl.election.is_removed()
            && !removals
                .all()
                .into_iter()
                .any(|(subject, _)| removals.excludes(subject) && is_sender(subject))
    }

    /// RM3: ends the role of this node, which its group has removed. It keeps its data, and continues under a new id, so that its
    /// promises and acknowledgements never count again. `primary` is a host of that group, by which `tanist join` recognizes it.
    pub(crate) fn leave_as_removed(
        &mut self,
        primary: String,
        by: Option<SessionId>,
        now: Now,
        outs: &mut Outputs,
    ) {
        let nowhere = self.repl.election.follow_nothing(primary);
        self.change_role(NewRole::Replica(nowhere), by, now, outs);
        self.repl.replicas.close_all(outs);
        self.identity.node_id = self.repl.election.start_over(self.log.end_with_epoch(), &mut self.rng);
        outs.log(
            LogLevel::Warning,
            "An operator has removed this node from its group. It keeps its data and serves none, until `tanist join` adds it \
             to a group again",
        );
    }
}

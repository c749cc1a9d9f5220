//! Queries of the shell and of the simulator.

use crate::clients::session::{SessionId, Waiting};
use crate::commit::Room;
use crate::node::Node;
use crate::replication::NodeStatus;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_keyspace::ValueRef;
use tanist_types::{DbIndex, Mono};

impl Node {
    /// The configuration that is in effect.
    #[must_use]
    pub fn config(&self) -> &ServerConfig {
        &self.config
    }

    /// The state of its cluster, if it belongs to one.
    #[must_use]
    pub fn cluster(&self) -> Option<&tanist_cluster::Cluster> {
        self.cluster.as_ref().map(|cluster| &cluster.core)
    }

    /// The mode as `INFO` and `HELLO` name it.
    pub(crate) fn mode(&self) -> &'static str {
        if self.cluster.is_some() { "cluster" } else { "standalone" }
    }

    /// Returns the number of entries in the log of slow commands, and the last one's number and duration.
    #[must_use]
    pub fn slow_log(&self) -> (usize, Option<(u64, Duration)>) {
        self.stats.command_logs.slow()
    }

    /// Returns a string of database 0. Clients may get it later, when it is durable.
    #[must_use]
    pub fn string(&self, key: &[u8]) -> Option<Vec<u8>> {
        match self.data.db(DbIndex(0)).find(key, self.data.hash(key))?.value() {
            ValueRef::Str(text) => Some(text.as_bytes(&mut itoa::Buffer::new()).to_vec()),
            _ => None,
        }
    }

    /// Whether a session has authenticated, or need not; `false` for a closed one. The shell limits the input
    /// of other sessions.
    #[must_use]
    pub fn is_authenticated(&self, id: SessionId) -> bool {
        self.clients.is_authenticated(id)
    }

    /// Whether a halted session will continue although its client has closed its side. It does unless it waits in a command
    /// that blocks, or for a pause, because Redis and Valkey would have run its commands before they read the end of its input.
    #[must_use]
    pub fn continues_soon(&self, id: SessionId) -> bool {
        let Some(session) = self.clients.sessions.get(id) else { return false };
        // A disk that is slow may hang for good, and the connections of clients that have given up would pile up.
        let is_own_hold = self.clients.pause.is_none()
            && !self.log.file.is_slow
            && (self.log.rewrites.is_switching()
                || self.commit.room() == Room::Full
                || self.repl.role.awaits_former_group()
                || self.migration.running.is_some()
                || self.saving.reloading.is_some());
        match session.waiting {
            None if self.awaits_lost_majority(id) => false,
            None | Some(Waiting::Suspended) => true,
            // A sentinel repeats its request on a new connection for as long as the disk hangs.
            Some(Waiting::Busy) => !session.has_name_of_sentinel(),
            Some(Waiting::Paused) if self.has_suspended_work() || is_own_hold || session.read.is_some() => {
                true
            }
            Some(Waiting::Paused) if session.attachment.as_ref().is_some_and(|own| own.is_asking()) => true,
            Some(Waiting::Paused | Waiting::Blocked { .. }) => self.repl.replicas.throttle.is_queued(id),
        }
    }

    /// Whether the output of a session waits for a majority that is gone. If its client has left, it must not keep one of the
    /// connections with which the members return.
    pub(crate) fn awaits_lost_majority(&self, id: SessionId) -> bool {
        self.commit.has_lost_majority() && self.clients.sessions.get(id).is_some_and(|s| !s.held.is_empty())
    }

    /// Whether the shell should read more input of a halted session, which has this many bytes behind its batch. Only that shows
    /// whether its client has left, so that its commands do not later take an element or overwrite a newer value. But input
    /// takes memory.
    #[must_use]
    pub fn reads_further(&self, id: SessionId, waiting: usize) -> bool {
        /// More than the sockets hold of what a client has sent before it has left.
        const MAX_WAITING: usize = 16 << 20;
        /// So much may be read ahead beyond `maxmemory`, for all clients together.
        const RESERVE: u64 = 16 << 20;
        let (limit, memory) = (self.config.maxmemory, self.memory_users().maintained());
        let has_room = limit == 0 || memory.delayed < RESERVE || memory.used() + 8 * (waiting as u64) < limit;
        let fits = waiting < MAX_WAITING && (waiting as u64) < self.config.client_query_buffer_limit / 2;
        self.clients.sessions.get(id).is_some_and(|session| self.clients.blocking.blocks(session))
            || fits && !self.continues_soon(id) && has_room
    }

    /// Returns the addresses of a client.
    #[must_use]
    pub fn peer(&self, id: SessionId) -> Option<&crate::Peer> {
        self.clients.sessions.get(id).map(|session| &session.peer)
    }

    /// Logs in a client as the first enabled user that its TLS certificate names. Without one it stays the default user.
    pub fn log_in_certified(&mut self, id: SessionId, names: &[String]) {
        if names.is_empty() {
            return;
        }
        let users = &self.clients.users;
        let user =
            names.iter().find_map(|name| users.get(name.as_bytes()).filter(|user| user.enabled)).cloned();
        if let Some(user) = user
            && let Some(mut session) = self.clients.sessions.take(id)
        {
            session.set_user(user, true);
            self.clients.sessions.put_back(session);
        } else {
            self.stats.denied.certificate += 1;
        }
    }

    /// Returns whether a script or transaction has begun and continues in a later step.
    #[inline]
    #[must_use]
    pub fn has_suspended_work(&self) -> bool {
        self.scripting.suspended.is_some()
    }

    /// BU1: returns what the shell sends to the primary while this node is busy, if the primary accepts that.
    #[inline]
    #[must_use]
    pub fn busy_notice(&self) -> Option<&'static [u8]> {
        self.repl
            .role
            .upstream()
            .filter(|up| up.primary_state().is_some())
            .map(|_| tanist_replication::BUSY_NOTICE)
    }

    /// BU2: records since when the shell may have left input unread because it is overloaded, or `None` if it keeps up.
    pub fn note_unread_input(&mut self, since: Option<Mono>) {
        self.repl.unread_since = since;
    }

    /// Returns the node's state in its group.
    #[must_use]
    pub fn node_status(&self) -> NodeStatus<'_> {
        self.repl.status(&self.log)
    }

    /// The end of the log that counts as durable in the append-only file, if that is complete.
    #[must_use]
    pub fn durable_end(&self) -> Option<tanist_types::LogPos> {
        self.log.file.durable()
    }

    /// Returns whether the shell may replace the snapshot file by the new one: the save has not been cancelled.
    #[must_use]
    pub fn awaits_snapshot(&self) -> bool {
        self.saving.may_replace_file()
    }

    /// Divides the sizes of all steps in which snapshots are produced, sent and loaded. The simulator does this so that
    /// small data sets take as many steps as large ones. Called after [`Node::restore_state`].
    pub fn set_scale(&mut self, divisor: usize) {
        self.saving.scale = divisor;
        self.repl.replicas.scale = divisor;
        self.repl.replicas.links.set_scale(divisor);
    }
}

//! Sessions: the state of client connections.

use crate::clients::acl::User;
use crate::clients::attachment::{Attachment, Scope, Stage};
use crate::clients::eviction::Counted;
use crate::clients::fieldsets::Fieldsets;
use crate::clients::grace::Grace;
use crate::clients::held::HeldOutput;
use crate::clients::names::Names;
pub(crate) use crate::clients::sessions::Sessions;
use crate::clients::tracking::{Mode, Tracking};
use crate::clients::watch::{ExecStart, Multi, Watches};
use crate::command::{Command, Flags};
use crate::input::Peer;
pub(crate) use crate::input::SessionId;
use crate::output::Outputs;
use crate::stats::command_log::Caller;
use bytes::Bytes;
use std::sync::Arc;
use tanist_protocol::session::ClientId;
use tanist_protocol::{HELLO_CHANNEL, STATE_CHANNEL};
use tanist_replication::ReadNumber;
use tanist_resp::Proto;
use tanist_types::{DbIndex, LogPos, Mono};

/// Approximate memory of a tracked prefix in addition to its bytes; it is in two trees.
const PREFIX_OVERHEAD: usize = 64;

/// The channels to which sentinels subscribe.
const SENTINEL_CHANNELS: [&[u8]; 2] = [HELLO_CHANNEL.as_bytes(), STATE_CHANNEL.as_bytes()];

/// Class of a session in `client-output-buffer-limit`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum SessionKind {
    /// A client that sends commands.
    #[default]
    Normal,
    /// A client with subscriptions.
    Pubsub,
    /// A replica of this node.
    Replica,
}

pub(crate) use tanist_connection::client::ReplyMode;

/// `SCRIPT DEBUG`
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum DebugMode {
    /// Scripts are not debugged.
    #[default]
    Off,
    /// Scripts are debugged in a forked process; their changes are lost.
    Forked,
    /// Scripts are debugged in this process and block the node.
    Blocking,
}

/// When the connection of a session is closed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Ending {
    /// When the replies so far are sent, which a client can delay for any time.
    AfterReplies,
    /// At once, because it has exceeded a limit or an operator has ended it.
    Now,
}

/// Why a session waits. The rest of its batch runs when it resumes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Waiting {
    /// In a command with a timeout (`BLPOP`, `WAIT`, ...).
    Blocked {
        /// Deadline; `None` means no timeout.
        until: Option<Mono>,
    },
    /// In a command that waits for the shell or another node (`SAVE`, `CONFIG REWRITE`, `MIGRATE`,
    /// `SHUTDOWN`, ...). It cannot be unblocked.
    Busy,
    /// For its own script or transaction, which is suspended between two slices or by `MIGRATE`.
    Suspended,
    /// The command was delayed, for example by `CLIENT PAUSE`, and has not run yet.
    Paused,
}

/// The request to the primary that serves the reads of a batch on a replica.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReadTicket {
    pub(crate) request: ReadNumber,
    /// How often the next command has run already, and has found expired keys.
    pub(crate) attempts: u8,
}

#[derive(Debug)]
pub(crate) struct Session {
    pub(crate) id: SessionId,
    /// The same number, except for a client of a proxy: that has one for all nodes.
    pub(crate) client_id: ClientId,
    pub(crate) kind: SessionKind,
    /// Applies the log of the primary.
    pub(crate) from_primary: bool,
    pub(crate) peer: Peer,
    pub(crate) created: Mono,
    pub(crate) last_active: Mono,
    /// When it was last seen to wait for the node, or to transfer a part of a request or a reply.
    pub(crate) last_busy: Mono,
    pub(crate) db: DbIndex,
    pub(crate) proto: Proto,
    /// Has authenticated, or did not need to.
    pub(crate) authenticated: bool,
    pub(crate) user: Arc<User>,
    /// Has authenticated as a user with all permissions: ACL checks are skipped.
    pub(crate) unrestricted: bool,
    pub(crate) name: Box<[u8]>,
    pub(crate) lib_name: Box<[u8]>,
    pub(crate) lib_version: Box<[u8]>,
    pub(crate) multi: Option<Box<Multi>>,
    pub(crate) last_exec: ExecStart,
    pub(crate) watched: Watches,
    /// A watched key has changed: the next `EXEC` returns null.
    pub(crate) watched_key_changed: bool,
    pub(crate) channels: Names,
    pub(crate) patterns: Names,
    pub(crate) shard_channels: Names,
    pub(crate) monitor: bool,
    pub(crate) reply_mode: ReplyMode,
    pub(crate) no_evict: bool,
    pub(crate) no_touch: bool,
    /// How its next script is debugged.
    pub(crate) debug: DebugMode,
    /// Imports data into this node (`CLIENT IMPORT-SOURCE`).
    pub(crate) import_source: bool,
    pub(crate) readonly: bool,
    /// `CLIENT CAPA redirect`: the client follows redirections.
    pub(crate) redirects: bool,
    /// Settings of `CLIENT TRACKING`, if it is on.
    pub(crate) tracking: Option<Box<Tracking>>,
    pub(crate) fieldsets: Option<Box<Fieldsets>>,
    pub(crate) waiting: Option<Waiting>,
    /// Set from the delay of a command until it is tried again.
    pub(crate) ticket: Option<super::waiting::Ticket>,
    pub(crate) read: Option<ReadTicket>,
    /// Set while one of its scripts runs a command: the protocol of the client. `proto` is then that of the script.
    pub(crate) outer_proto: Option<Proto>,
    /// Messages that its running command has caused for itself. They follow the reply.
    pub(crate) pushes: Vec<u8>,
    /// End of the log after its last write.
    pub(crate) last_write: LogPos,
    /// Has sent a command that identifies it as a sentinel.
    pub(crate) sentinel: bool,
    /// Has requested the fields of `INFO` that `compatible-info` omits.
    pub(crate) reads_all_info: bool,
    /// Has read or changed data. It is treated like any client even if it seems to be a sentinel.
    pub(crate) uses_data: bool,
    /// Stayed connected through a change of the node's role because it seemed to be a sentinel.
    pub(crate) outlived_role: bool,
    pub(crate) ending: Option<Ending>,
    pub(crate) last_command: Option<&'static Command>,
    pub(crate) commands: u64,
    pub(crate) bytes_in: u64,
    pub(crate) bytes_out: u64,
    /// Unprocessed input bytes held by the shell (`qbuf`).
    pub(crate) query_buffer: usize,
    /// Spare capacity of the shell's buffers in bytes (`qbuf-free`, `tot-mem`).
    pub(crate) spare: usize,
    /// Size with which it is included in the client memory sum (`maxmemory-clients`).
    pub(crate) counted: Counted,
    /// Bytes of output that the shell has not sent yet.
    pub(crate) unsent: usize,
    /// Output that waits in the reply gate.
    pub(crate) held: HeldOutput,
    pub(crate) grace: Grace,
    /// Set if it is the connection of a proxy, which can continue it on another node.
    pub(crate) attachment: Option<Box<Attachment>>,
}

impl Session {
    /// The client as the logs of slow and large commands show it.
    pub(crate) fn as_caller(&self) -> Caller<'_> {
        Caller { addr: &self.peer.addr, name: &self.name }
    }

    pub(crate) fn new(id: SessionId, peer: Peer, now: tanist_types::Now, user: Arc<User>) -> Session {
        let mut session = Session {
            id,
            client_id: ClientId(id.0),
            kind: SessionKind::Normal,
            from_primary: false,
            peer,
            created: now.mono,
            last_active: now.mono,
            last_busy: now.mono,
            db: DbIndex(0),
            proto: Proto::Resp2,
            authenticated: false,
            unrestricted: false,
            user: user.clone(),
            name: Box::default(),
            lib_name: Box::default(),
            lib_version: Box::default(),
            multi: None,
            last_exec: ExecStart::default(),
            watched: Watches::default(),
            watched_key_changed: false,
            channels: Names::default(),
            patterns: Names::default(),
            shard_channels: Names::default(),
            monitor: false,
            reply_mode: ReplyMode::On,
            no_evict: false,
            no_touch: false,
            debug: DebugMode::Off,
            import_source: false,
            readonly: false,
            redirects: false,
            tracking: None,
            fieldsets: None,
            waiting: None,
            ticket: None,
            read: None,
            outer_proto: None,
            pushes: Vec::new(),
            last_write: LogPos::ZERO,
            sentinel: false,
            reads_all_info: false,
            uses_data: false,
            outlived_role: false,
            ending: None,
            last_command: None,
            commands: 0,
            bytes_in: 0,
            bytes_out: 0,
            query_buffer: 0,
            spare: 0,
            counted: Counted::default(),
            unsent: 0,
            held: HeldOutput::default(),
            grace: Grace::default(),
            attachment: None,
        };
        session.become_default(user);
        session
    }

    /// Sets the default user, as for a new connection.
    pub(crate) fn become_default(&mut self, user: Arc<User>) {
        let open = user.is_open();
        self.set_user(user, open);
    }

    pub(crate) fn set_user(&mut self, user: Arc<User>, authenticated: bool) {
        self.unrestricted = authenticated && user.has_all_permissions();
        self.authenticated = authenticated;
        self.user = user;
    }

    /// Whether one of its scripts is running a command.
    #[inline]
    pub(crate) fn in_script(&self) -> bool {
        self.outer_proto.is_some()
    }

    /// Whether the client seems to be a sentinel.
    pub(crate) fn is_sentinel(&self) -> bool {
        self.sentinel
            || self.has_name_of_sentinel()
            || SENTINEL_CHANNELS.iter().any(|channel| self.channels.contains(*channel))
    }

    /// Whether the client seems to be a sentinel, and has nothing to do with data. Its messages wait for no commit, and
    /// its connection stays open when the node's role changes.
    pub(crate) fn is_only_sentinel(&self) -> bool {
        !self.uses_data
            && self.attachment.is_none()
            && self.is_sentinel()
            && self.channels.iter().all(|channel| SENTINEL_CHANNELS.contains(&&**channel))
            && self.patterns.is_empty()
            && self.shard_channels.is_empty()
            && self.watched.is_empty()
            && self.tracking.is_none()
            && !self.monitor
    }

    /// Whether it has asked for data, or for messages about data.
    pub(crate) fn receives_data(&self) -> bool {
        self.uses_data || self.is_subscribed() || self.tracking.is_some() || self.monitor
    }

    /// Whether this is the connection on which a Tanist sentinel sends commands. Other clients may ask for
    /// the status too.
    pub(crate) fn is_tanist_sentinel(&self) -> bool {
        self.sentinel && self.has_name_of_sentinel()
    }

    /// Whether the client has named itself as sentinels do. An operator who has asked for the status has not.
    pub(crate) fn has_name_of_sentinel(&self) -> bool {
        self.name.starts_with(tanist_protocol::SENTINEL_PREFIX.as_bytes())
    }

    /// Sends a message, or a reply after the end of its batch.
    pub(crate) fn send(&self, bytes: impl Into<Bytes>, outs: &mut Outputs) {
        match bytes.into() {
            bytes if self.attachment.is_some() => outs.relay(self.id, bytes),
            bytes if bytes.is_empty() => {}
            bytes => outs.send(self.id, bytes),
        }
    }

    /// Whether a proxy for a cluster routes its commands.
    pub(crate) fn is_routed(&self) -> bool {
        self.attachment.as_ref().is_some_and(|attachment| attachment.scope != Scope::Group)
    }

    /// Whether its last command only reads, so that no record has its reply.
    pub(crate) fn has_only_read(&self) -> bool {
        self.last_command.is_some_and(|command| command.flags.has(Flags::READONLY))
    }

    /// Whether its proxy is sending the commands that restore its state.
    pub(crate) fn is_restoring(&self) -> bool {
        self.attachment.as_ref().is_some_and(|attachment| attachment.stage == Stage::Restoring)
    }

    pub(crate) fn close_after_reply(&mut self) {
        self.ending.get_or_insert(Ending::AfterReplies);
    }

    /// The same for a session that runs no further command, so that its unfinished ones are dropped.
    pub(crate) fn end_input(&mut self) {
        self.close_after_reply();
        (self.query_buffer, self.spare, self.multi) = (0, 0, None);
    }

    /// Whether its connection may last, so that operators must be able to see and end it.
    pub(crate) fn is_open(&self) -> bool {
        self.ending.is_none_or(|ending| ending == Ending::AfterReplies && self.pending_output() > 0)
    }

    /// Whether its command is blocked or delayed.
    pub(crate) fn is_blocked(&self) -> bool {
        matches!(self.waiting, Some(Waiting::Blocked { .. } | Waiting::Busy | Waiting::Paused))
    }

    /// Whether it applies the log of the primary; clients do not.
    pub(crate) fn is_primary(&self) -> bool {
        self.from_primary
    }

    /// Resets the session for a new connection to the primary, whose log continues in database `db`.
    pub(crate) fn begin_link(&mut self, id: SessionId, db: DbIndex, now: Mono) {
        (self.id, self.client_id, self.db) = (id, ClientId(id.0), db);
        (self.created, self.last_active) = (now, now);
        (self.last_command, self.commands, self.bytes_in) = (None, 0, 0);
    }

    /// Memory of the commands queued after `MULTI`, in bytes.
    pub(crate) fn queued_memory(&self) -> usize {
        self.multi.as_ref().map_or(0, |multi| multi.memory())
    }

    /// Bytes of output that the socket has not got yet.
    pub(crate) fn pending_output(&self) -> usize {
        self.unsent + self.held.bytes
    }

    /// Estimated memory in bytes, including the shell's buffers. PS12: its attachment is left out, so that it evicts nothing.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn memory(&self) -> usize {
        let names = self.channels.memory() + self.patterns.memory() + self.shard_channels.memory();
        let prefixes: usize = match self.tracking.as_ref().map(|t| &t.mode) {
            Some(Mode::Prefixes(prefixes)) => prefixes.bytes() + prefixes.len() * PREFIX_OVERHEAD,
            _ => 0,
        };
        size_of::<Session>()
            + self.query_buffer
            + self.spare
            + self.pending_output()
            + self.queued_memory()
            + names
            + prefixes
            + self.fieldsets.as_ref().map_or(0, |fieldsets| fieldsets.memory())
            + self.watched.memory()
    }

    /// The part of [`Session::memory`] that it has because the node made it wait.
    pub(crate) fn delayed_memory(&self, now: Mono) -> usize {
        let input = self.query_buffer + self.spare + self.queued_memory();
        let output = self.held.bytes + self.grace.covered_output(now);
        output + if self.grace.covers_input(now) { input } else { 0 }
    }

    /// Number of subscriptions to channels and patterns, without shard channels.
    pub(crate) fn subscriptions(&self) -> usize {
        self.channels.len() + self.patterns.len()
    }

    /// Called when an expired key that may be watched was removed. Returns whether the watch fails: not if
    /// the key had already expired when the watch began.
    pub(crate) fn watched_key_expired(&mut self, db: DbIndex, key: &[u8]) -> bool {
        self.watched.was_expired(db, key).is_some_and(|was_expired| !std::mem::take(was_expired))
    }

    /// Called when the database of a watched key was flushed or swapped. Returns whether the watch fails: not
    /// if the key was missing or had already expired before, and no live key has replaced it.
    pub(crate) fn watched_key_replaced(
        &mut self,
        db: DbIndex,
        key: &[u8],
        was_missing: bool,
        expired: bool,
    ) -> bool {
        if let Some(was_expired) = self.watched.was_expired(db, key).filter(|was| **was || was_missing) {
            *was_expired = expired;
            return false;
        }
        true
    }

    /// Whether it has any subscription, including shard channels.
    pub(crate) fn is_subscribed(&self) -> bool {
        self.subscriptions() + self.shard_channels.len() > 0
    }
}

/// Removes the reply, which begins at `start`, if `CLIENT REPLY` suppresses it.
pub(crate) fn apply_reply_mode(session: &mut Session, out: &mut Vec<u8>, start: usize) {
    if !session.reply_mode.end_command() {
        out.truncate(start);
    }
}

/// The position of a write that a full resync has discarded. No replica reaches it.
pub(crate) const DISCARDED: LogPos = LogPos(u64::MAX);

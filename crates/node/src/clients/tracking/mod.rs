//! Client-side caching: records which keys clients have cached, and sends invalidations.
//!
//! In the default mode the keys that a session reads are recorded, and each is invalidated once. In broadcast
//! mode (`BCAST`) a session gets all changed keys with certain prefixes, in one message per batch. Keys are
//! recorded without their database, so a client may get an invalidation too many. The ids of closed sessions
//! stay in the table until the key changes; ids are never reused.
//!
//! If no client uses tracking, a write only checks one flag and a read one pointer.

mod message;
mod table;

pub(crate) use message::{CHANNEL, InvalidKeys};
pub(crate) use table::Table;

use crate::clients::Clients;
use crate::clients::names::Names;
use crate::clients::session::{Session, SessionId};
use crate::command::{Command, Flags};
use crate::keys;
use crate::output::Outputs;
use tanist_protocol::session::ClientId;
use tanist_resp::{Args, Proto, Reply};

/// Keys for which a session gets invalidations.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Mode {
    /// All keys that it reads.
    Reads,
    /// Keys that it reads after `CLIENT CACHING YES`.
    OptIn,
    /// Keys that it reads, except after `CLIENT CACHING NO`.
    OptOut,
    /// All keys with one of these prefixes (`BCAST`).
    Prefixes(Names),
}

/// Settings of `CLIENT TRACKING`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Tracking {
    pub(crate) mode: Mode,
    /// Do not report its own changes.
    pub(crate) no_loop: bool,
    /// Session that gets the messages instead (`REDIRECT`).
    pub(crate) redirect: Option<ClientId>,
    /// The redirect target has disconnected.
    pub(crate) broken: bool,
    /// `CLIENT CACHING` was called for the next command or transaction.
    pub(crate) caching: bool,
}

impl Tracking {
    /// Whether the keys of the current command are recorded.
    fn records_reads(&self) -> bool {
        match self.mode {
            Mode::Reads => true,
            Mode::OptIn => self.caching,
            Mode::OptOut => !self.caching,
            Mode::Prefixes(_) => false,
        }
    }
}

/// Origin of a change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ChangedBy {
    /// A command of this session.
    Session(SessionId),
    /// A script of this session.
    Script(SessionId),
    /// Expiry or eviction.
    NoClient,
}

impl ChangedBy {
    /// Returns the origin of changes that the session makes now.
    pub(crate) fn of(session: &Session) -> ChangedBy {
        if session.in_script() { ChangedBy::Script(session.id) } else { ChangedBy::Session(session.id) }
    }

    /// Whether the change was made by session `id`, directly or in a script.
    fn is(self, id: SessionId) -> bool {
        matches!(self, ChangedBy::Session(by) | ChangedBy::Script(by) if by == id)
    }
}

/// Invalidation for the running session, which is sent after its command.
#[derive(Debug)]
pub(crate) enum Pending {
    /// For keys that it has cached itself, and whether it made the change.
    Own(InvalidKeys, bool),
    /// For keys that another session has cached whose messages are redirected to it.
    Redirected(InvalidKeys),
}

impl Clients {
    /// Records the keys that the session reads with a command.
    #[cold]
    pub(crate) fn remember_reads(
        &mut self,
        session: &Session,
        command: &'static Command,
        args: Args<'_, '_>,
        max_keys: u64,
        outs: &mut Outputs,
    ) {
        // For a script, the keys that its commands read are recorded, not its key arguments.
        let runs_script = matches!(command.name, "eval_ro" | "evalsha_ro" | "fcall_ro");
        let records = !runs_script && session.tracking.as_ref().is_some_and(|t| t.records_reads());
        if !records || !command.flags.has(Flags::READONLY) || command.keys.is_empty() {
            return;
        }
        let Some(keys) = keys::find(command, args) else { return };
        let count = keys.len();
        for key in keys {
            self.tracking.remember(args.at(key.index), session.id);
        }
        self.trim_table(count, max_keys, outs);
    }

    /// Keeps the table within `max_keys` (`tracking-table-max-keys`). Removed keys are invalidated.
    pub(crate) fn trim_table(&mut self, added: usize, max_keys: u64, outs: &mut Outputs) {
        /// Maximum number of keys removed beyond those just added: after the limit is lowered, the timer
        /// shrinks the table step by step.
        const MORE: usize = 100;
        let max_keys = usize::try_from(max_keys).unwrap_or(usize::MAX);
        if max_keys == 0 {
            return;
        }
        for _ in 0..added + MORE {
            if self.tracking.keys() <= max_keys {
                return;
            }
            let Some((key, readers)) = self.tracking.take_next() else { return };
            self.invalidate_readers(&key, &readers, ChangedBy::NoClient, outs);
        }
    }

    /// Invalidates more keys of the slots that have left this node.
    pub(crate) fn sweep_tracked_keys(&mut self, outs: &mut Outputs) {
        const KEYS_PER_SLICE: usize = 1000;
        for key in self.tracking.next_swept(KEYS_PER_SLICE) {
            let readers = self.tracking.take(&key).unwrap_or_default();
            self.invalidate_readers(&key, &readers, ChangedBy::NoClient, outs);
        }
    }

    /// Sends invalidations for a changed key.
    #[inline]
    pub(crate) fn invalidate(&mut self, key: &[u8], by: ChangedBy, outs: &mut Outputs) {
        if self.tracking.is_watching() {
            self.invalidate_tracked(key, by, outs);
        }
    }

    #[cold]
    fn invalidate_tracked(&mut self, key: &[u8], by: ChangedBy, outs: &mut Outputs) {
        self.tracking.note_change(key, by);
        if let Some(readers) = self.tracking.take(key) {
            self.invalidate_readers(key, &readers, by, outs);
        }
    }

    fn invalidate_readers(&mut self, key: &[u8], readers: &[SessionId], by: ChangedBy, outs: &mut Outputs) {
        for &id in readers {
            if self.sessions.is_running(id) {
                let invalid = InvalidKeys::Of(vec![key.into()]);
                self.tracking.defer(id, Pending::Own(invalid, by.is(id)));
            } else if self.is_recording(id) {
                self.send_invalidation(id, InvalidKeys::Of(vec![key.into()]), outs);
            }
        }
    }

    /// Whether a session with recorded reads still uses a mode that records them.
    fn is_recording(&self, id: SessionId) -> bool {
        let tracking = self.sessions.get(id).and_then(|s| s.tracking.as_ref());
        tracking.is_some_and(|t| !matches!(t.mode, Mode::Prefixes(_)))
    }

    /// Invalidates all keys, after the dataset was flushed or replaced.
    pub(crate) fn invalidate_all(&mut self, outs: &mut Outputs) {
        // Also removes the reads of closed sessions.
        self.tracking.clear();
        if self.tracking.clients == 0 {
            return;
        }
        for id in self.sessions.ids().collect::<Vec<_>>() {
            if self.sessions.is_running(id) {
                self.tracking.defer(id, Pending::Own(InvalidKeys::All, false));
            } else if self.sessions.get(id).is_some_and(|s| s.tracking.is_some()) {
                self.send_invalidation(id, InvalidKeys::All, outs);
            }
        }
    }

    /// Sends an invalidation to a tracking session or its redirect target.
    fn send_invalidation(&mut self, id: SessionId, invalid: InvalidKeys, outs: &mut Outputs) {
        let Some(s) = self.sessions.get(id) else { return };
        let Some(tracking) = &s.tracking else { return };
        let Some(target) = tracking.redirect else {
            send(s, &invalid, false, outs);
            return;
        };
        if !self.send_redirected(target, invalid, outs)
            && let Some(s) = self.sessions.get_mut(id)
            && let Some(bytes) = broken(s, target)
        {
            s.send(bytes, outs);
        }
    }

    /// Sends an invalidation to a redirect target. Returns whether it is connected.
    fn send_redirected(&mut self, target: ClientId, invalid: InvalidKeys, outs: &mut Outputs) -> bool {
        let Some(target) = self.sessions.find(target) else { return false };
        if self.sessions.is_running(target) {
            self.tracking.defer(target, Pending::Redirected(invalid));
            return true;
        }
        let session = self.sessions.get(target);
        if let Some(s) = session {
            send(s, &invalid, true, outs);
        }
        session.is_some()
    }

    /// Appends the pending invalidations of the running session after its reply, and resets `CLIENT CACHING`.
    pub(super) fn end_tracked_command(
        &mut self,
        session: &mut Session,
        out: &mut Vec<u8>,
        outs: &mut Outputs,
    ) {
        for pending in self.tracking.pending.remove(&session.id).unwrap_or_default() {
            match pending {
                Pending::Redirected(invalid) => {
                    out.extend(invalid.message(session.proto, true, session.is_subscribed()));
                }
                Pending::Own(invalid, by_itself) => {
                    self.invalidate_running(session, invalid, by_itself, out, outs)
                }
            }
        }
        let is_client = session.last_command.is_some_and(|c| c.full_name.starts_with("client|"));
        if let Some(tracking) = &mut session.tracking
            && session.multi.is_none()
            && !is_client
        {
            tracking.caching = false;
        }
    }

    fn invalidate_running(
        &mut self,
        session: &mut Session,
        invalid: InvalidKeys,
        by_itself: bool,
        out: &mut Vec<u8>,
        outs: &mut Outputs,
    ) {
        let Some(tracking) = &session.tracking else { return };
        // The invalidation of all keys is always sent.
        let single = matches!(invalid, InvalidKeys::Of(_));
        if single && (tracking.no_loop && by_itself || matches!(tracking.mode, Mode::Prefixes(_))) {
            return;
        }
        match tracking.redirect {
            None => out.extend(invalid.message(session.proto, false, false)),
            Some(own) if own == session.client_id => {
                out.extend(invalid.message(session.proto, true, session.is_subscribed()));
            }
            Some(target) => {
                if !self.send_redirected(target, invalid, outs) {
                    out.extend(broken(session, target).unwrap_or_default());
                }
            }
        }
    }

    /// Sends changed keys to the sessions in broadcast mode. No session may be running.
    #[inline]
    pub(crate) fn broadcast_changes(&mut self, outs: &mut Outputs) {
        if self.tracking.has_changes() {
            self.broadcast_tracked(outs);
        }
    }

    #[cold]
    fn broadcast_tracked(&mut self, outs: &mut Outputs) {
        for (listeners, changes) in self.tracking.take_changes() {
            for id in listeners {
                let tracking = self.sessions.get(id).and_then(|s| s.tracking.as_ref());
                let Some(no_loop) = tracking.map(|t| t.no_loop) else { continue };
                // `NOLOOP` does not suppress changes made by the session's scripts: it may not know them.
                let reported = changes.iter().filter(|(_, by)| !(no_loop && **by == ChangedBy::Session(id)));
                let keys: Vec<Box<[u8]>> = reported.map(|(key, _)| key.clone()).collect();
                if !keys.is_empty() {
                    self.send_invalidation(id, InvalidKeys::Of(keys), outs);
                }
            }
        }
    }

    /// Called when a session stops tracking.
    pub(crate) fn stop_tracking(&mut self, id: SessionId, tracking: Option<Box<Tracking>>) {
        let Some(tracking) = tracking else { return };
        self.tracking.clients -= 1;
        if let Mode::Prefixes(prefixes) = &tracking.mode {
            prefixes.iter().for_each(|prefix| self.tracking.leave(prefix, id));
        }
    }
}

fn send(session: &Session, invalid: &InvalidKeys, redirected: bool, outs: &mut Outputs) {
    let bytes = invalid.message(session.proto, redirected, session.is_subscribed());
    if !bytes.is_empty() && session.ending.is_none() {
        session.send(bytes, outs);
    }
}

/// Marks the session's redirect target as gone. Returns the `tracking-redir-broken` push; none in RESP2.
fn broken(session: &mut Session, target: ClientId) -> Option<Vec<u8>> {
    session.tracking.as_mut()?.broken = true;
    if session.proto == Proto::Resp2 {
        return None;
    }
    let mut bytes = Vec::new();
    let mut reply = Reply::new(&mut bytes, session.proto);
    reply.push(2);
    reply.bulk(b"tracking-redir-broken");
    reply.int(target.0 as i64);
    Some(bytes)
}

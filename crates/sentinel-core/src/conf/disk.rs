//! Durable before visible: replies and events about a vote, an epoch or an operator's change wait until the
//! configuration file with it is durable. So does the switch of a group with Redis or Valkey nodes, which
//! have no epochs: a sentinel that lost it would reconfigure the new primary to follow the old one. Tanist
//! nodes save the epoch of their primary themselves, and a sentinel that lost a switch gets it from them, so
//! clients need not wait.
//!
//! A change marks the file as outdated; the end of the step, or of a running write, emits one `Persist`.
//! If others may rely on the change, replies and published events are queued until that version is durable,
//! and no hello is sent. A granted vote is only sent when it is durable; if the disk fails, it is revoked.
//! Everything else is sent with a warning after a failure or after [`timing::DISK_TIMEOUT`], because the other
//! sentinels have the same state. Only the reply to an operator's change then reports that it was not saved.
//!
//! If the file is not writable at all, votes are kept in memory: see `election/unwritable.rs`.

use crate::election::VoteStore;
use crate::group::{Group, GroupIx};
use crate::{Level, Output, PersistId, Sentinel, SessionId, timing};
use std::collections::VecDeque;
use std::time::Duration;
use tanist_protocol::{DownReply, Vote};
use tanist_resp::{Proto, Reply};
use tanist_types::Mono;

#[derive(Clone, PartialEq, Debug)]
enum QueuedReply {
    Bytes(SessionId, Vec<u8>),
    /// The reply to a command that changes the file; replaced by an error if the write fails.
    IfSaved(SessionId, Vec<u8>),
    Hangup(SessionId),
    /// The reply to a request for a vote.
    Vote {
        session: SessionId,
        group: GroupIx,
        down: bool,
        granted: Vote,
    },
    Exit,
}

/// Holds back replies and hello messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct WriteBarrier {
    /// Until this version is durable.
    after: PersistId,
    since: Mono,
}

/// The write that the current step needs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
enum Write {
    #[default]
    None,
    /// Nothing waits for it.
    Background,
    /// Replies and hello messages wait for it.
    Critical,
}

/// What has become of a write.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Outcome {
    Saved,
    Failed,
    Overdue,
}

/// The state of the configuration file.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct Disk {
    needed: Write,
    issued: PersistId,
    /// The last version that was passed to the shell.
    emitted: PersistId,
    /// The next one waits until then.
    paused_until: Option<Mono>,
    /// The last version whose write has ended, with or without success.
    tried: PersistId,
    barrier: Option<WriteBarrier>,
    /// Each with the version that it waits for, so that later changes of other groups do not delay it.
    held: VecDeque<(PersistId, QueuedReply)>,
    /// When to repeat a failed write.
    retry_at: Option<Mono>,
    /// Whether the last write failed or takes too long.
    failing: bool,
    /// Why the last write failed. The same reason is logged only once.
    last_error: Option<String>,
    pub(crate) votes: VoteStore,
}

/// Delay before a failed write is repeated.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The same for a file that was never writable.
const RETRY_UNWRITABLE: Duration = Duration::from_secs(10);

/// Redis' reply if a change was not saved; it is in effect nevertheless.
const NOT_SAVED: &[u8] = b"-ERR Failed to save config file. Check server logs.\r\n";

impl Disk {
    /// Marks the file as outdated.
    pub(crate) fn mark(&mut self) {
        self.needed = self.needed.max(Write::Background);
    }

    /// Marks the file as outdated, and holds back replies until it is written.
    pub(crate) fn mark_critical(&mut self) {
        self.needed = Write::Critical;
    }

    /// Marks the file as outdated because a group has another primary, or the same one in a later epoch.
    pub(crate) fn mark_switch(&mut self, group: &Group) {
        if group.is_tanist() { self.mark() } else { self.mark_critical() }
    }

    /// Returns the version that this step will write, if the file is outdated.
    pub(crate) fn next_version(&self) -> PersistId {
        PersistId(self.issued.0 + 1)
    }

    /// Returns whether the write of this version has ended, with or without success.
    pub(crate) fn has_tried(&self, version: PersistId) -> bool {
        self.tried >= version
    }

    /// Returns whether replies and hello messages are held back.
    pub(crate) fn holds_replies(&self) -> bool {
        self.needed == Write::Critical || self.barrier.is_some()
    }

    fn hold(&mut self, reply: QueuedReply) {
        let barrier = self.barrier.filter(|_| self.needed != Write::Critical);
        self.held.push_back((barrier.map_or(self.next_version(), |barrier| barrier.after), reply));
    }

    /// Returns whether replies are queued although no write will release them.
    pub(crate) fn has_stuck_replies(&self) -> bool {
        !self.held.is_empty() && !self.holds_replies()
    }

    /// Returns when [`Sentinel::check_disk`] is due.
    pub(crate) fn deadline(&self) -> Option<Mono> {
        let timeout = self.barrier.map(|g| g.since + timing::DISK_TIMEOUT);
        timeout
            .into_iter()
            .chain(self.paused_until)
            .chain(self.retry_at)
            .chain(self.votes.abstains_until)
            .min()
    }

    /// Returns whether this sentinel can grant votes, as far as is known.
    pub(crate) fn can_vote(&self) -> bool {
        self.votes.abstains_until.is_none() && !self.has_failed()
    }

    /// Returns whether votes need the file, and its last write has failed.
    pub(crate) fn has_failed(&self) -> bool {
        self.failing && !self.votes.in_memory
    }
}

/// Encodes the reply to another sentinel's request.
fn down_reply(is_down: bool, vote: Vote) -> Vec<u8> {
    let mut bytes = Vec::new();
    DownReply { is_down, vote }.write(&mut Reply::new(&mut bytes, Proto::Resp2));
    bytes
}

impl Sentinel {
    /// Sends bytes to a session, after its queued replies.
    pub(crate) fn reply(&mut self, session: SessionId, bytes: Vec<u8>) {
        self.sessions.sent(session, bytes.len(), self.now.mono);
        if self.disk.holds_replies() {
            self.disk.hold(QueuedReply::Bytes(session, bytes));
        } else {
            self.out.push(Output::Reply { session, bytes });
        }
    }

    /// Sends the reply to a command that changes the file after the write, or an error if that fails.
    pub(crate) fn reply_if_saved(&mut self, session: SessionId, bytes: Vec<u8>) {
        self.sessions.sent(session, bytes.len(), self.now.mono);
        self.disk.mark_critical();
        self.disk.hold(QueuedReply::IfSaved(session, bytes));
    }

    /// Closes a session after everything that was sent to it.
    pub(crate) fn close_after_output(&mut self, session: SessionId) {
        if let Some(s) = self.sessions.all.get_mut(&session) {
            s.closing = true;
        }
        if self.disk.holds_replies() {
            self.disk.hold(QueuedReply::Hangup(session));
        } else {
            self.out.push(Output::Hangup { session });
        }
    }

    /// Ends the process after the queued replies have been sent.
    pub(crate) fn exit(&mut self) {
        if self.disk.holds_replies() {
            self.disk.hold(QueuedReply::Exit);
        } else {
            self.out.push(Output::Exit { status: 0 });
        }
    }

    /// Replies to a request for a vote: with our current vote once it is durable, or with the last durable
    /// one if the write fails.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn reply_vote(&mut self, session: SessionId, g: &Group, down: bool) {
        if self.disk.holds_replies() {
            let (group, granted) = (g.id, g.ballot.vote);
            self.disk.hold(QueuedReply::Vote { session, group, down, granted });
        } else {
            let bytes = down_reply(down, g.ballot.durable);
            self.reply(session, bytes);
        }
    }

    /// Replies to a request that is not for a vote.
    pub(crate) fn reply_down(&mut self, session: SessionId, down: bool) {
        self.reply(session, down_reply(down, Vote::default()));
    }

    /// Emits the file if it is outdated.
    pub(crate) fn flush(&mut self) {
        let needed = std::mem::take(&mut self.disk.needed);
        if needed == Write::None {
            return;
        }
        self.disk.issued = self.disk.next_version();
        self.disk.retry_at = None;
        let id = self.disk.issued;
        if needed == Write::Critical {
            let since = self.disk.barrier.map_or(self.now.mono, |g| g.since);
            self.disk.barrier = Some(WriteBarrier { after: id, since });
        }
        if self.embedded.is_some() {
            self.out.push(Output::Report(crate::Report::Promised(id, self.promises())));
        } else {
            self.emit_file();
        }
    }

    /// Emits the latest version, unless a write is running or recent. So the file is rendered once for the changes of many groups.
    fn emit_file(&mut self) {
        let now = self.now.mono;
        self.disk.paused_until.take_if(|until| *until <= now || self.disk.failing);
        if self.embedded.is_none()
            && self.disk.paused_until.is_none()
            && self.disk.emitted < self.disk.issued
            && self.disk.has_tried(self.disk.emitted)
        {
            self.disk.emitted = self.disk.issued;
            self.disk.paused_until = Some(now + self.write_pause()).filter(|until| *until > now);
            let text = self.render_config();
            self.file.reload(&text);
            self.out.push(Output::Persist { id: self.disk.issued, text });
        }
    }

    /// Returns the minimum time between two writes.
    pub(crate) fn write_pause(&self) -> Duration {
        if self.has_many_groups() {
            (timing::WRITE_PAUSE * self.timer_basis.groups).min(timing::DISK_TIMEOUT / 8)
        } else {
            Duration::ZERO
        }
    }

    /// Handles the result of a write.
    pub(crate) fn persisted(&mut self, id: PersistId, result: Result<(), String>) {
        let saved = result.is_ok();
        self.disk.failing = !saved;
        let last_error = std::mem::replace(&mut self.disk.last_error, result.clone().err());
        self.disk.tried = self.disk.tried.max(id);
        // Before any vote is revoked: a reply that waits for the next version relies on its content.
        self.emit_file();
        match result {
            Ok(()) => self.file_was_written(),
            // The warning at the start is enough.
            Err(_) if self.disk.votes.in_memory => {
                self.disk.retry_at = Some(self.now.mono + RETRY_UNWRITABLE);
            }
            Err(why) => {
                if last_error != self.disk.last_error {
                    self.log(Level::Warning, format!("The configuration file cannot be saved: {why}"));
                }
                self.disk.retry_at = Some(self.now.mono + RETRY_DELAY);
            }
        }
        let counts = saved || self.disk.votes.in_memory;
        if counts {
            self.groups
                .values_mut()
                .filter(|g| g.ballot.version <= id)
                .for_each(|g| g.ballot.durable = g.ballot.vote);
        }
        self.disk.barrier.take_if(|barrier| barrier.after <= id);
        self.disk.barrier.iter_mut().for_each(|barrier| barrier.since = self.now.mono);
        self.release_replies(id, if saved { Outcome::Saved } else { Outcome::Failed });
        self.elections_persisted(id, counts);
        if saved {
            self.witnesses_persisted(id);
        }
    }

    /// Sends the replies that wait for no later version than this. New votes are only sent if they are durable or kept in memory.
    fn release_replies(&mut self, version: PersistId, outcome: Outcome) {
        let saved = outcome == Outcome::Saved;
        while let Some((_, held)) = self.disk.held.pop_front_if(|(needed, _)| *needed <= version) {
            match held {
                QueuedReply::Bytes(session, bytes) => self.out.push(Output::Reply { session, bytes }),
                QueuedReply::IfSaved(session, bytes) => {
                    let bytes = if saved { bytes } else { NOT_SAVED.to_vec() };
                    self.out.push(Output::Reply { session, bytes });
                }
                QueuedReply::Hangup(session) => self.out.push(Output::Hangup { session }),
                QueuedReply::Exit => self.out.push(Output::Exit { status: 0 }),
                QueuedReply::Vote { session, group, down, granted } => {
                    let vote = match outcome {
                        _ if saved || self.disk.votes.in_memory => granted,
                        // The candidate asks again, and gets the vote when the write has ended.
                        Outcome::Overdue => {
                            self.groups.get(&group).map(|g| g.ballot.durable).unwrap_or_default()
                        }
                        _ => self.revoke_vote(group, granted),
                    };
                    let bytes = down_reply(down, vote);
                    self.out.push(Output::Reply { session, bytes });
                }
            }
        }
    }

    /// Revokes a vote that could not be saved; it has not been sent to anyone. Our own vote stays, because it
    /// only counts when durable. Returns the last durable vote.
    fn revoke_vote(&mut self, group: GroupIx, granted: Vote) -> Vote {
        let Some(g) = self.groups.get_mut(&group) else { return Vote::default() };
        let kept = g.ballot.durable;
        if g.ballot.vote == granted && granted != kept && granted.leader != Some(self.me) {
            g.ballot.vote = kept;
            self.log(Level::Warning, "The vote was not granted: it could not be saved to disk");
        }
        kept
    }

    /// Handles writes that take too long, and repeats failed ones.
    pub(crate) fn check_disk(&mut self) {
        let now = self.now.mono;
        self.end_abstention();
        self.emit_file();
        if self.disk.barrier.is_some_and(|g| now >= g.since + timing::DISK_TIMEOUT) {
            self.log(
                Level::Warning,
                "The disk is too slow: replies are sent before the configuration is saved",
            );
            (self.disk.failing, self.disk.barrier) = (true, None);
            self.release_replies(self.disk.next_version(), Outcome::Overdue);
        }
        if self.disk.retry_at.is_some_and(|at| now >= at) {
            self.disk.mark();
        }
    }
}

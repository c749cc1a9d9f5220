//! Ends the units of attached sessions with checkpoints, records those of writes in the log, and passes them to the shell.

use crate::clients::attachment::Stage;
use crate::clients::session::{Ending, Session, SessionId, Waiting};
use crate::node::Node;
use crate::output::Outputs;
use crate::proxied::{Proxied, Record, Round, state};
use std::time::Duration;
use tanist_protocol::session::{CHECKPOINT, Checkpoint, Frame, Progress};
use tanist_types::{LogPos, Mono};

/// Maximum time between two checkpoints of a session.
const ROUND: Duration = Duration::from_secs(5);
/// Subscribers get this many checkpoints while the backlog is filled once, because their next primary reads it from there.
const CHECKPOINTS_PER_BACKLOG: u64 = 8;

impl Node {
    /// Appends the output that components have produced for attached sessions to their streams.
    #[inline]
    pub(super) fn collect_relayed(&mut self, mut running: Option<&mut Session>, outs: &mut Outputs) {
        for (id, bytes) in outs.take_relayed() {
            let running = running.as_deref_mut().filter(|session| session.id == id);
            match running.or_else(|| self.clients.sessions.get_mut(id)).map(|session| &mut session.attachment)
            {
                Some(Some(attachment)) => {
                    attachment.push(Frame::Data(&bytes));
                    self.proxied.unsealed.push(id);
                }
                Some(None) => outs.send(id, bytes),
                None => {}
            }
        }
    }

    /// Logs the effects of a command that has ended after its batch, with its reply.
    pub(crate) fn seal_late_reply(&mut self, session: &mut Session, outs: &mut Outputs) {
        self.collect_relayed(Some(session), outs);
        self.seal(session);
        self.proxied.unsealed.push(session.id);
    }

    /// Ends the current unit of a session unless a reply is incomplete, and logs the effects of its command. Returns whether the
    /// unit reveals the whole log.
    pub(super) fn seal(&mut self, session: &mut Session) -> bool {
        let Some(stage) = session.attachment.as_ref().map(|attachment| attachment.stage) else {
            return false;
        };
        let progress = match (session.waiting, stage) {
            (Some(Waiting::Busy | Waiting::Suspended), _) | (_, Stage::Leaving | Stage::Restoring) => None,
            (Some(Waiting::Blocked { .. }), _) | (_, Stage::Ready) => Some(Progress::None),
            (_, Stage::LoggingIn) => Some(Progress::LoggedIn),
            (_, Stage::Running) if session.multi.is_some() => Some(Progress::Queued),
            (_, Stage::Running) => Some(Progress::Answered),
        };
        // The unit may confirm a subscription.
        if self.proxied.subscribers.has_unlogged() {
            self.log_proxied_notes();
        }
        let has_effects = !self.log.effects.is_empty();
        // A read has only removed expired data, or updated a cache.
        let is_write = has_effects && !session.has_only_read();
        let modes = state::modes(session, !self.clients.events.is_empty());
        let reveals_log = is_write || session.is_subscribed();
        let checkpoint = progress.map(|progress| Checkpoint { progress, modes, position: LogPos::ZERO });
        if is_write {
            self.record_reply(session, checkpoint);
        }
        if has_effects {
            self.log.commit_effects();
            session.last_write = self.log.end();
        }
        let Some((attachment, checkpoint)) = session.attachment.as_deref_mut().zip(checkpoint) else {
            return reveals_log;
        };
        if !is_write {
            // With quorum commit, this output may leave before the end of the log is committed.
            let is_early = self.log.has_members() && !reveals_log;
            let position = if is_early { self.commit.revealed().unwrap_or_default() } else { self.log.end() };
            attachment.seal(Checkpoint { position, ..checkpoint });
        }
        if checkpoint.progress != Progress::None {
            attachment.stage = Stage::Ready;
        }
        reveals_log
    }

    /// PS1: ends the unit of a write, and adds it to the entry that is being built. Without a checkpoint, the reply is incomplete.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn record_reply(&mut self, session: &mut Session, checkpoint: Option<Checkpoint>) {
        let Some(attachment) = session.attachment.as_deref_mut() else { return };
        let length = checkpoint.and(attachment.unrecorded()).map_or(0, |bytes| bytes.len() + CHECKPOINT);
        let position = self.log.end_with_note(Record::HEAD + length);
        if let Some(checkpoint) = checkpoint {
            attachment.seal(Checkpoint { position, ..checkpoint });
        }
        // The proxy can get beyond an incomplete reply only by receiving the rest.
        let end = attachment.end() + u64::from(checkpoint.is_none());
        let record = Record {
            key: attachment.key,
            position,
            confirmed: attachment.confirmed(),
            end,
            bytes: attachment.last(length),
        };
        self.log.effects.add_note(Record::HEAD + length, |note| record.put(note));
        self.proxied.records.add(record);
        attachment.note_recorded();
    }

    /// Appends the new frames of a session to `out`.
    pub(super) fn flush_attached(&mut self, session: &mut Session, out: &mut Vec<u8>) {
        let is_logged_in = !self.must_authenticate(session);
        let Some(attachment) = session.attachment.as_deref_mut() else { return };
        if attachment.stage == Stage::Leaving || session.ending == Some(Ending::AfterReplies) {
            return self.detach(session, Frame::Detached, out);
        }
        attachment.flush(is_logged_in, out);
        if attachment.take_release() {
            self.proxied.records.release(attachment.key, attachment.confirmed());
        }
    }

    /// Sends what attached sessions have got outside of their batches. Called at the end of a step, whose outputs begin at `before`.
    #[inline]
    pub(crate) fn send_relayed(&mut self, before: usize, now: Mono, outs: &mut Outputs) {
        let proxied = &self.proxied;
        if proxied.last_round.is_some()
            || !proxied.attached.is_empty()
            || !proxied.subscribers.is_empty()
            || outs.has_relayed()
        {
            self.send_units(before, now, outs);
        }
    }

    fn send_units(&mut self, before: usize, now: Mono, outs: &mut Outputs) {
        let serves = self.serves_proxies();
        let Proxied { last_round, subscribers, attached, .. } = &mut self.proxied;
        if serves && last_round.is_none() {
            *last_round = Some(Round { at: now, position: self.log.end(), events: self.clients.events });
            subscribers.count_absent(|key| attached.contains_key(key), &mut self.clients.pubsub);
        } else if !serves && (last_round.is_some() || !attached.is_empty()) {
            self.end_attachments(outs);
            self.proxied.arrivals.expect(now);
        }
        self.collect_relayed(None, outs);
        // A large write can fill the backlog before the next tick.
        self.seal_subscribers(2);
        // The messages of a suspended script have no position yet.
        if self.proxied.unsealed.is_empty() || self.scripting.has_unlogged_effects() {
            return;
        }
        let mut ids = std::mem::take(&mut self.proxied.unsealed);
        ids.sort_unstable();
        ids.dedup();
        // The replies to the rest of a batch must follow these units.
        let resumptions = outs.take_resumptions(before);
        for id in ids {
            let Some(mut session) = self.clients.sessions.take(id) else { continue };
            let mut out = Vec::new();
            self.seal(&mut session);
            self.flush_attached(&mut session, &mut out);
            self.clients.sessions.put_back(session);
            if !out.is_empty() {
                outs.send(id, out);
            }
        }
        resumptions.into_iter().for_each(|output| outs.push(output));
    }

    /// Removes old records and subscriptions, and keeps the positions of idle sessions recent.
    pub(crate) fn tend_proxied(&mut self, now: Mono) {
        if self.is_loading() {
            return;
        }
        if self.proxied.records.has_unlogged() {
            self.log_proxied_notes();
        }
        let (position, events, proxied) = (self.log.end(), self.clients.events, &mut self.proxied);
        if let Some(up_to) = proxied.records.expire(position, now, self.saving.scale) {
            proxied.subscribers.expire(up_to);
        }
        proxied.subscribers.end_absent(&mut self.clients.pubsub, position, now);
        let Some(last) = &mut proxied.last_round else { return };
        if now.since(last.at) >= ROUND || events != last.events {
            (*last, proxied.publications) = (Round { at: now, position, events }, Default::default());
            proxied.seal_all();
        }
        self.seal_subscribers(CHECKPOINTS_PER_BACKLOG);
    }

    /// Gives the subscribers a checkpoint if the log has grown by more than one such part of the backlog since their last one.
    #[inline]
    fn seal_subscribers(&mut self, parts: u64) {
        let (end, Proxied { last_round, attached, unsealed, .. }) = (self.log.end(), &mut self.proxied);
        let is_old = |last: &&mut Round| end.0.abs_diff(last.position.0) > self.log.backlog.size().0 / parts;
        let Some(last) = last_round.as_mut().filter(is_old) else { return };
        last.position = end;
        let is_subscriber =
            |id: &&SessionId| self.clients.sessions.get(**id).is_some_and(Session::is_subscribed);
        unsealed.extend(attached.values().filter(is_subscriber));
    }
}

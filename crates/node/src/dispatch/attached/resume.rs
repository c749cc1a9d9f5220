//! Attaches a session to this node, restores its connection, and ends attachments.

use crate::clients::attachment::{Attachment, Repeated, Scope, SessionKey, Stage};
use crate::clients::session::Session;
use crate::clients::tracking::InvalidKeys;
use crate::command::{Command, Family};
use crate::dispatch::{CallTraits, Prepared, Run};
use crate::node::Node;
use crate::output::Outputs;
use crate::proxied::state;
use std::time::Duration;
use tanist_protocol::session::{Attach, Continue, Frame, Rejection, Resume};
use tanist_replication::Relation;
use tanist_resp::Args;

/// For so long, a resumed session waits for the replicas that `min-replicas-to-write` demands of a new primary.
const REPLICAS_TIMEOUT: Duration = Duration::from_secs(3);

impl Node {
    /// Returns whether this is a working primary.
    #[inline]
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn serves_proxies(&self) -> bool {
        let has_majority = self.commit.quorum.is_reached();
        self.log.records_changes()
            && !self.is_loading()
            && if self.log.has_members() { has_majority } else { !self.repl.awaits_group(&self.log) }
    }

    /// `TANIST ATTACH`
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn attach(
        &mut self,
        session: &mut Session,
        request: Attach,
        out: &mut Vec<u8>,
        outs: &mut Outputs,
    ) {
        if let Err(why) = self.accepts_attachment(request) {
            return self.reject(session, why, out);
        }
        let (key, end) = (SessionKey::of(request.token), self.log.end());
        // PS3: the former connection may have commands that are blocked, or still on their way.
        if let Some(&former) = self.proxied.attached.get(&key) {
            self.close_now(former, outs);
        }
        // PS4: the next primary must come to the same result.
        self.observe_whole_log();
        self.proxied.records.begin_at(end);
        let scope = if request.shard.is_some() { Scope::Shard } else { Scope::Group };
        // `WAIT` must cover the writes on earlier connections, and those of the client's earlier sessions with this shard.
        if request.resume.is_some() || scope == Scope::Shard {
            session.last_write = end;
        }
        let attachment = match request.resume.map(|resume| (resume, self.missed_output(key, &resume))) {
            None => Attachment::new(key, scope, Stage::Ready, 0),
            Some((_, Err(why))) => return self.reject(session, why, out),
            Some((resume, Ok(missed))) => {
                out.extend_from_slice(&missed);
                Attachment::new(key, scope, Stage::Restoring, resume.received + missed.len() as u64)
            }
        };
        self.clients.sessions.rename(session, key.client_id());
        Frame::Attached { history: self.log.lineage.current().id, end, client: session.client_id }.put(out);
        session.attachment = Some(Box::new(attachment));
        self.proxied.attached.insert(key, session.id);
    }

    fn accepts_attachment(&self, Attach { resume, shard, .. }: Attach) -> Result<(), Rejection> {
        let is_alone = self.repl.election.durable().log.identity.is_none() || !self.log.backlog.active();
        match (self.cluster.as_ref().map(|cluster| cluster.core.own().shard), shard) {
            (None, None) if is_alone && !self.is_replica() && !self.is_loading() => {
                return Err(Rejection::Unsupported);
            }
            (Some(_), None) => return Err(Rejection::Unsupported),
            // The address may have passed to another node.
            (own, _) if own != shard => return Err(Rejection::Unavailable),
            _ => {}
        }
        // A suspended script may be the session's own, whose record is still to come.
        let must_wait = |resume: Resume| {
            self.scripting.is_suspended()
                || !self.repl.replicas.are_enough && resume.waited < REPLICAS_TIMEOUT
        };
        let is_available = self.serves_proxies() && !self.holds_reads() && !resume.is_some_and(must_wait);
        is_available.then_some(()).ok_or(Rejection::Unavailable)
    }

    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn missed_output(&self, key: SessionKey, resume: &Resume) -> Result<Vec<u8>, Rejection> {
        // PS7
        if self.log.lineage.relation(resume.history, resume.position, self.log.end()) != Relation::Prefix {
            return Err(Rejection::LostWrites);
        }
        let missed = self.proxied.records.missed(key, resume)?;
        // While the disk fails, the gate would take these replies for those of reads.
        let is_stranded = self.positions().rule.is_some_and(|rule| rule.stranded_from().is_some());
        if is_stranded && !missed.is_empty() { Err(Rejection::Unavailable) } else { Ok(missed) }
    }

    /// Runs a command that restores the state of a connection, without a reply. Returns `false` if it must wait.
    pub(super) fn restoring_command(
        &mut self,
        run: &mut Run<'_>,
        session: &mut Session,
        args: Args<'_, '_>,
        prepared: Prepared,
    ) -> bool {
        if let Some(request) = Continue::parse(args) {
            self.continue_session(run, session, request);
            return true;
        }
        let command = self.resolve(args, prepared.index).ok().map(|(_, command)| command);
        let is_refused = command.is_some_and(|command| !restores_state(session, command));
        let start = run.out.len();
        let has_run = is_refused || self.command(run, session, args, prepared);
        let has_failed = run.out.get(start) == Some(&b'-') && session.multi.is_none();
        run.out.truncate(start);
        let has_bounced =
            session.attachment.as_ref().is_some_and(|attachment| attachment.scope == Scope::Skipping);
        // A queued command bounces while the shard refuses writes.
        if has_bounced {
            self.reject(session, Rejection::Unavailable, run.out);
        } else if is_refused || has_failed {
            self.reject(session, Rejection::LostState, run.out);
        }
        has_run
    }

    /// `TANIST CONTINUE`
    fn continue_session(&mut self, run: &mut Run<'_>, session: &mut Session, request: Continue) {
        let (now, watch, out) = (run.now.mono, run.watch, &mut *run.out);
        // It may have connected before the nodes got a password.
        let lacks_login = request.modes & state::AUTHENTICATED != 0 && self.must_authenticate(session);
        let key = session.attachment.as_ref().map(|attachment| attachment.key).filter(|_| !lacks_login);
        let Some(mut messages) =
            key.and_then(|key| self.resume_subscriptions((key, session), &request, (now, watch)))
        else {
            return self.reject(session, Rejection::LostState, out);
        };
        if session.tracking.is_some() {
            messages.extend(InvalidKeys::All.message(session.proto, false, false));
        }
        state::set_modes(session, request.modes);
        if let Some(attachment) = &mut session.attachment {
            let Continue { repeated: count, blocked, place, .. } = request;
            let place = place.filter(|_| self.proxied.arrivals.accepts_places(now));
            (attachment.stage, attachment.repeated) = (Stage::Ready, Repeated { count, blocked, place });
        }
        messages.extend(self.end_moved_subscriptions_of(session));
        session.attachment.iter_mut().for_each(|attachment| attachment.push(Frame::Data(&messages)));
        if self.seal(session) {
            self.observe_whole_log();
        }
        self.flush_attached(session, out);
    }

    /// Closes the connection of the running session, and gives its proxy the reason.
    pub(super) fn reject(&mut self, session: &mut Session, why: Rejection, out: &mut Vec<u8>) {
        self.detach(session, Frame::Rejected(why), out);
        session.close_after_reply();
    }

    /// Ends the attachment of a session with this `last` frame.
    pub(crate) fn detach(&mut self, session: &mut Session, last: Frame<'_>, out: &mut Vec<u8>) {
        if let Some(mut attachment) = session.attachment.take() {
            self.proxied.note_ended(attachment.key, &mut self.clients.pubsub, self.log.end());
            attachment.flush(false, out);
        }
        last.put(out);
    }
}

/// Returns whether a command may run while a connection is restored, which has neither replies nor records. A transaction may
/// queue all that is repeatable: an `EXEC` may have run its commands before.
fn restores_state(session: &Session, command: &Command) -> bool {
    let is_state = matches!(
        command.family,
        Family::Connection | Family::Cluster | Family::Pubsub | Family::Transactions
    ) && !CallTraits::of(command).logs()
        || command.full_name == "himport|prepare";
    super::is_repeatable(command) && command.full_name != "exec" && (is_state || session.multi.is_some())
}

//! The part of a node in a proxy for clusters (`docs/internals/cluster-proxy.md`): it bounces the commands that belong elsewhere,
//! and reports the slots that it serves.

use crate::clients::attachment::Scope;
use crate::clients::session::{Session, SessionId};
use crate::clients::watch::Multi;
use crate::cluster::{MapWaiter, viewer};
use crate::dispatch::Run;
use crate::error::Error;
use crate::node::Node;
use crate::output::Outputs;
use tanist_cluster::Viewer;
use tanist_protocol::map::{self, Claim, Report};
use tanist_protocol::session::{Frame, Proceed};
use tanist_resp::{Args, Proto, Reply};
use tanist_types::Mono;

/// Returns whether a command with this error returns to the proxy, which sends it again.
pub(in crate::dispatch) fn bounces(session: &Session, error: &Error) -> bool {
    session.is_routed() && matches!(error.code(), "MOVED" | "ASK" | "CLUSTERDOWN")
}

impl Node {
    /// PS24: returns the current command to the proxy, with all of its transaction. Later commands are skipped, because the slot
    /// could arrive before the next one, which would then overtake this one.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(in crate::dispatch) fn bounce(&mut self, session: &mut Session, error: &Error) {
        if session.multi.take().is_some() {
            self.unwatch_all(session);
        }
        if let Some(attachment) = &mut session.attachment {
            attachment.push(Frame::Bounced(error.text().as_bytes()));
            attachment.scope = Scope::Skipping;
        }
    }

    /// Handles `TANIST PROCEED`, and skips the commands before it. Returns whether this was one of those.
    pub(super) fn skip_until_proceed(
        &mut self,
        run: &mut Run<'_>,
        session: &mut Session,
        args: Args<'_, '_>,
    ) -> bool {
        let Some(attachment) = session.attachment.as_deref_mut() else { return false };
        match (attachment.scope, Proceed::parse(args)) {
            (Scope::Group, _) | (Scope::Shard, None) => return false,
            (Scope::Skipping, None) => {
                attachment.note_run();
                attachment.push(Frame::Bounced(&[]));
            }
            (Scope::Shard | Scope::Skipping, Some(Proceed { blocked })) => {
                attachment.note_run();
                (attachment.scope, attachment.repeated.blocked) = (Scope::Shard, blocked);
            }
        }
        self.seal(session);
        // Messages may precede the checkpoint.
        self.observe_whole_log();
        self.flush_attached(session, run.out);
        true
    }

    /// Completes a command of a session with [`Scope::Shard`]. One that `rename-command` has removed has the `name` that the
    /// proxy has sent.
    pub(super) fn end_routed_command(&mut self, session: &mut Session, name: &[u8]) {
        let is_logged_in = !self.must_authenticate(session);
        let Some((attachment, cluster)) = session.attachment.as_deref_mut().zip(self.cluster.as_ref()) else {
            return;
        };
        if attachment.scope == Scope::Skipping || !is_logged_in {
            return;
        }
        match name {
            // PS27: a slot can move while the shards run their parts.
            b"keys" | b"dbsize" | b"flushall" | b"flushdb" => {
                attachment.push(Frame::Slots(cluster.core.served_slots().to_string().as_bytes()));
            }
            // The client has got `OK` from the proxy, so the commands that follow a refused `MULTI` must not run.
            b"multi" | b"MULTI" if session.multi.is_none() => {
                session.multi.insert(Box::new(Multi::new(session.db))).aborted = true;
            }
            // Nor must the commands that follow a refused `EXEC` be queued.
            b"EXEC" if session.multi.take().is_some() => self.unwatch_all(session),
            _ => {}
        }
    }

    /// Handles the `timeout` of a session. Returns `false` unless its proxy decides about that.
    pub(crate) fn report_idle(&mut self, id: SessionId, now: Mono) -> bool {
        let Some(session) = self.clients.sessions.get_mut(id) else { return false };
        let Some(attachment) = session.attachment.as_mut().filter(|it| it.spans_shards) else { return false };
        attachment.push(Frame::Idle(self.config.timeout));
        session.last_busy = now;
        self.proxied.unsealed.push(id);
        true
    }

    /// `TANIST MAP [digest]`. Returns the report, or `None` if the session must wait for a change.
    pub(crate) fn request_map(&mut self, session: &Session, known: Option<u64>, now: Mono) -> Option<String> {
        self.proxied.unlogged.note_proxy(now);
        let viewer = viewer(&self.config, session);
        let text = self.report_map(viewer)?;
        let Some(digest) = known.filter(|known| *known == map::digest(text.as_bytes())) else {
            return Some(text);
        };
        let waiter = MapWaiter { session: session.id, viewer, digest, until: now + map::MAX_WAIT };
        self.cluster.as_mut()?.map_waiters.add(waiter);
        None
    }

    /// Replies to the sessions whose report has changed, or is due. Called at the end of each step.
    #[inline]
    pub(crate) fn answer_map_waiters(&mut self, now: Mono, outs: &mut Outputs) {
        if self.cluster.as_ref().is_some_and(|cluster| !cluster.map_waiters.is_empty()) {
            self.compare_reports(now, outs);
        }
    }

    fn compare_reports(&mut self, now: Mono, outs: &mut Outputs) {
        let serves = self.serves_proxies();
        let Some(cluster) = &mut self.cluster else { return };
        for waiter in cluster.map_waiters.take_if_outdated(serves, cluster.core.latest_state()) {
            let text = self.report_map(waiter.viewer).unwrap_or_default();
            if waiter.until <= now || waiter.digest != map::digest(text.as_bytes()) {
                self.send_report(waiter.session, &text, outs);
            } else if let Some(cluster) = &mut self.cluster {
                cluster.map_waiters.add(waiter);
            }
        }
    }

    fn send_report(&mut self, session: SessionId, text: &str, outs: &mut Outputs) {
        let mut reply = Vec::new();
        Reply::new(&mut reply, Proto::Resp2).bulk_str(text);
        self.clients.release(session, &reply, outs);
    }

    fn report_map(&mut self, viewer: Viewer) -> Option<String> {
        // A shard without replicas has had no use for a log, but sessions need their records.
        if self.cluster.as_ref()?.core.has_slots() && !self.is_replica() && !self.is_loading() {
            self.record_log();
        }
        let core = &self.cluster.as_ref()?.core;
        let claim =
            || Claim { shard: core.own().shard, epoch: core.shard_epoch(), slots: core.served_slots() };
        let claim = (self.serves_proxies() && core.leads()).then(claim);
        Some(Report { id: core.own().id, claim, nodes: core.endpoints(viewer) }.to_string())
    }
}

//! Ends the subscriptions whose slots have left the shard.
//!
//! PS29: a proxy gets that end after the last message of this shard, with the generation of the hand-over. The next owner sends it
//! the messages since that hand-over (`attached::subscriptions`).

use crate::clients::pubsub::Subscription;
use crate::clients::session::{Session, SessionKind};
use crate::node::Node;
use crate::output::Outputs;
use tanist_resp::Reply;

impl Node {
    /// Ends them in all sessions. One that is being restored gets its last messages first.
    pub(super) fn end_moved_subscriptions(&mut self, outs: &mut Outputs) {
        let subscribers =
            self.clients.sessions.others().filter(|it| it.is_subscribed() && !it.is_restoring());
        let mut ids = Vec::from_iter(subscribers.map(|session| session.id));
        // In order, so that equal inputs have equal outputs.
        ids.sort_unstable();
        for id in ids {
            let Some(mut session) = self.clients.sessions.take(id) else { continue };
            let ends = self.end_moved_subscriptions_of(&mut session);
            if !ends.is_empty() {
                session.send(ends, outs);
            }
            self.clients.sessions.put_back(session);
        }
    }

    /// Ends those of one session. Returns a message for each.
    pub(super) fn end_moved_subscriptions_of(&mut self, session: &mut Session) -> Vec<u8> {
        let (Some(cluster), is_routed) = (&self.cluster, session.is_routed()) else { return Vec::new() };
        let (core, mut out) = (&cluster.core, Vec::new());
        // Other clients stay until the map has the next owner, where they subscribe again.
        let has_left = |slot| core.has_left(slot) && (is_routed || !core.is_in_own_shard(slot));
        for kind in Subscription::ALL.into_iter().filter(|kind| is_routed || *kind == Subscription::Shard) {
            let mut names =
                Vec::from_iter(kind.of(session).iter().filter(|it| has_left(kind.slot(it))).cloned());
            names.sort_unstable();
            for name in names {
                kind.of(session).remove(&name);
                self.clients.pubsub.index(kind).remove(&name, session.id);
                self.proxied.note_unsubscribed(session, (kind, &name), self.log.end());
                let generation = core.handed_over(kind.slot(&name)).filter(|_| is_routed);
                let mut reply = Reply::new(&mut out, session.proto);
                reply.push(3 + usize::from(generation.is_some()));
                reply.bulk_str(["unsubscribe", "punsubscribe", "sunsubscribe"][kind as usize]);
                reply.bulk(&name);
                reply.int(kind.of(session).len() as i64);
                generation.into_iter().for_each(|generation| reply.int(generation.into()));
            }
        }
        if !out.is_empty() && !session.is_subscribed() {
            session.kind = SessionKind::Normal;
        }
        out
    }
}

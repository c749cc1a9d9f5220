//! Lets writes wait until the proxy has their earlier output, and frees what it has confirmed.

use crate::clients::attachment::SessionKey;
use crate::clients::session::Session;
use crate::command::Command;
use crate::node::Node;
use crate::output::Outputs;
use tanist_protocol::session::{Confirm, Further};
use tanist_resp::Args;

impl Node {
    /// Returns whether a command may write and must wait for a confirmation. Requests that in `out`.
    #[inline]
    pub(super) fn awaits_confirmation(
        &mut self,
        session: &mut Session,
        command: &Command,
        args: Args<'_, '_>,
        out: &mut Vec<u8>,
    ) -> bool {
        let must_wait = session.attachment.as_ref().is_some_and(|attachment| attachment.lacks_confirmation())
            && (session.multi.is_none() || command.full_name == "exec")
            && command.accepts(args.len())
            && !self.must_authenticate(session)
            && self.call_traits(session, command, args).logs();
        if must_wait && session.attachment.as_mut().is_some_and(|attachment| attachment.ask()) {
            self.seal(session);
            // Messages may precede the request.
            self.observe_whole_log();
            self.flush_attached(session, out);
        }
        must_wait
    }

    /// `TANIST CONFIRM`
    pub(crate) fn confirm(&mut self, Confirm { token, received, further }: Confirm, outs: &mut Outputs) {
        // Otherwise the tables follow the log of another node.
        if self.is_replica() || self.is_loading() {
            return;
        }
        let (key, has_ended) = (SessionKey::of(token), further == Further::Never);
        self.proxied.records.release(key, if has_ended { u64::MAX } else { received });
        if has_ended {
            self.proxied.subscribers.end_all(key, |_| false, &mut self.clients.pubsub, self.log.end());
        }
        let Some(&id) = self.proxied.attached.get(&key) else { return };
        let Some(session) = self.clients.sessions.get_mut(id) else { return };
        let Some(attachment) = &mut session.attachment else { return };
        let may_write = attachment.confirm(received) || further != Further::Soon && attachment.waive();
        attachment.trim(0);
        if may_write {
            self.clients.resume_delayed(id, outs);
        }
    }
}

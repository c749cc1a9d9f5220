//! Large strings pass from a request to the keyspace, the log and replies by reference. See
//! `docs/internals/decisions/2026-12-30-large-strings-are-shared.md`.

use crate::clients::session::SessionId;
use crate::log::request::SharedRequest;
use crate::node::Node;
use bytes::Bytes;
use tanist_resp::Inserts;

impl Node {
    /// Calls `run`, which runs one batch of this session with [`Node::run`], without copying large strings. `request` is the
    /// allocation that has the commands, if the node may keep it. Returns the strings that the replies lack.
    #[inline]
    pub fn share_strings<R>(
        &mut self,
        session: SessionId,
        request: Option<Bytes>,
        run: impl FnOnce(&mut Node) -> R,
    ) -> (R, Inserts) {
        (self.log.request, self.clients.shared_replies.receiver) = (SharedRequest(request), Some(session));
        let result = run(self);
        self.log.request = SharedRequest::default();
        (result, std::mem::take(&mut self.clients.shared_replies).inserts)
    }
}

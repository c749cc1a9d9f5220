//! Large strings pass from a request to the keyspace, the log and replies by reference. See
//! `docs/internals/decisions/2026-12-30-large-strings-are-shared.md`.

use crate::clients::session::SessionId;
use crate::node::Node;
use bytes::Bytes;
use tanist_keyspace::{MIN_SHARED, SharedStr};
use tanist_resp::Inserts;

/// A string is kept in the memory of its request only if less than this fraction of that is something else.
const MAX_WASTE: usize = 16;

/// The memory of the running batch, if the shell has given it up.
#[derive(Debug, Default)]
pub(crate) struct SharedRequest(Option<Bytes>);

impl SharedRequest {
    /// Returns a reference to `part` if it is a large string that fills most of the request.
    #[inline]
    pub(crate) fn share(&self, part: &[u8]) -> Option<SharedStr> {
        let request = self.0.as_ref().filter(|_| part.len() >= MIN_SHARED)?;
        let (whole, own) = (request.as_ptr_range(), part.as_ptr_range());
        let fills = whole.start <= own.start
            && own.end <= whole.end
            && request.len() - part.len() <= request.len() / MAX_WASTE;
        fills.then(|| SharedStr::new(request.slice_ref(part), request.len()))
    }
}

/// The stored strings that the replies of the running batch refer to.
#[derive(Debug, Default)]
pub(crate) struct SharedReplies {
    /// The session whose connection accepts such replies.
    pub(crate) receiver: Option<SessionId>,
    pub(crate) inserts: Inserts,
}

impl Node {
    /// Calls `run`, which runs one batch of this session with [`Node::run`], without copying large strings. `request` is the
    /// allocation that has the commands, if the node may keep it. Returns the strings that the replies lack.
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

//! The memory of a request, to which the keyspace and the log can refer.

use bytes::Bytes;
use tanist_keyspace::{MIN_SHARED, SharedStr};

/// A string is kept in the memory of its request only if less than this fraction of that is something else.
const MAX_WASTE: usize = 16;

/// The memory of the running batch, if the shell has given it up.
#[derive(Debug, Default)]
pub(crate) struct SharedRequest(pub(crate) Option<Bytes>);

impl SharedRequest {
    /// Returns a reference to `part` if it is a large string that fills most of the request.
    #[inline]
    pub(crate) fn share(&self, part: &[u8]) -> Option<SharedStr> {
        let request = self.0.as_ref().filter(|_| part.len() >= MIN_SHARED)?;
        let (whole, own) = (request.as_ptr_range(), part.as_ptr_range());
        let fills = whole.start <= own.start
            && own.end <= whole.end
            && request.len() - part.len() <= request.len() / MAX_WASTE;
        fills.then(|| SharedStr::new(request.slice_ref(part), part.len()))
    }
}

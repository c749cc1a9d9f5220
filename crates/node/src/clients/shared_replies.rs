//! Replies that refer to large stored strings.

use super::session::SessionId;
use tanist_resp::Inserts;

/// The stored strings that the replies of the running batch refer to.
#[derive(Debug, Default)]
pub(crate) struct SharedReplies {
    /// The session whose connection accepts such replies.
    pub(crate) receiver: Option<SessionId>,
    pub(crate) inserts: Inserts,
}

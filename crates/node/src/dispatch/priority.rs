//! Which sessions and commands may overtake the queue of clients: those of sentinels, so that an overloaded primary steps
//! down as soon as it is replaced.
//!
//! A session needs the name of a sentinel, and a user that may change the role of the node anyway. Only the commands that
//! sentinels send overtake, and none of them touches data.

use super::Preparer;
use crate::clients::session::{Session, SessionId};
use crate::command::Subcommands;
use crate::context::Ctx;
use crate::node::Node;
use tanist_protocol::{HELLO_CHANNEL, STATE_CHANNEL};
use tanist_resp::Args;

/// What a sentinel would send a command for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SentinelUse {
    /// To log in and name its connection.
    Login,
    /// To watch or direct the node.
    Order,
    /// To end the link to the primary. It must not overtake the writes that have arrived there.
    Detach,
}

impl Preparer {
    /// Returns what a sentinel would send this command for; `None` if no sentinel sends it.
    #[must_use]
    pub fn sentinel_use(&self, args: Args<'_, '_>) -> Option<SentinelUse> {
        let mut index = self.table.find(args.at(0))?;
        if self.table.get(index).subcommands != Subcommands::None {
            index = self.table.find_sub(index, args.get(1)?)?;
        }
        let is_channel = |name: &[u8]| name == HELLO_CHANNEL.as_bytes() || name == STATE_CHANNEL.as_bytes();
        let is_order = match self.table.get(index).full_name {
            "auth" | "hello" | "client|setname" | "tanist|login" => return Some(SentinelUse::Login),
            "tanist|fence" | "slaveof" | "replicaof" | "exec" => return Some(SentinelUse::Detach),
            "ping" | "info" | "role" | "multi" | "failover" => true,
            "config|rewrite" | "client|kill" | "client|pause" | "client|unpause" | "script|kill" => true,
            "publish" => args.get(1).is_some_and(is_channel),
            "subscribe" => args.iter().skip(1).all(is_channel),
            "tanist|attach" | "tanist|confirm" | "tanist|watch" | "tanist|map" | "tanist|restore" => false,
            name => name.starts_with("tanist|"),
        };
        is_order.then_some(SentinelUse::Order)
    }
}

impl Ctx<'_> {
    /// Requests the priority for a session that may have it.
    pub(crate) fn request_priority(&self) {
        if self.node.directs_roles(self.session) {
            self.watch.expect_orders();
        }
    }
}

impl Node {
    /// Whether the orders of a session may overtake the commands of clients.
    #[must_use]
    pub fn has_priority(&self, id: SessionId) -> bool {
        // `EXEC` would run the commands that it has queued as a client.
        self.clients
            .sessions
            .get(id)
            .is_some_and(|session| session.multi.is_none() && self.directs_roles(session))
    }

    /// Whether a session is that of a sentinel whose user may change the role of this node.
    fn directs_roles(&self, session: &Session) -> bool {
        const ORDERS: [&[&[u8]]; 2] = [&[b"TANIST", b"STATUS"], &[b"SLAVEOF", b"NO", b"ONE"]];
        let is_permitted = |words: &&[&[u8]]| {
            self.table.find(words[0]).is_some()
                && self.acl_check(&session.user, session.db, Args::from_slices(words)).is_ok()
        };
        session.has_name_of_sentinel()
            && session.is_only_sentinel()
            && !self.must_authenticate(session)
            && ORDERS.iter().any(is_permitted)
    }
}

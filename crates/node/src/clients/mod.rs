//! Connected clients: their sessions and everything that is kept for them.
//!
//! - `session`: the state of one connection; `sessions`: all of them; `describe`: a line in `CLIENT LIST`; `acl`: users and permissions.
//! - `buffers`, `eviction`: limits on the memory of connections.
//! - `changed_keys`: keys whose changes are not in the log yet; `held`: output that waits for a commit.
//! - `expiry_check`: the expired keys that a read on a replica finds.
//! - `waiting`: clients whose command waits; `blocking`: those that wait for keys; `watch`: transactions and watched keys.
//! - `pubsub`, `notify`: channels and keyspace events; `tracking`: client-side caching.
//! - `attachment`: the output for a proxy; `http`: refuses web browsers.

pub(crate) mod acl;
pub(crate) mod attachment;
pub(crate) mod blocking;
pub(crate) mod buffers;
pub(crate) mod changed_keys;
pub(crate) mod describe;
pub(crate) mod eviction;
pub(crate) mod expiry_check;
pub(crate) mod fieldsets;
mod grace;
pub(crate) mod held;
mod http;
pub(crate) mod names;
mod notify;
pub(crate) mod pubsub;
pub(crate) mod session;
pub(crate) mod session_index;
mod sessions;
mod shared_replies;
pub(crate) mod tracking;
mod waiting;
pub(crate) mod watch;

use acl::{Denials, Users};
use blocking::Blocking;
use buffers::Buffers;
use changed_keys::ChangedKeys;
use eviction::ClientMemory;
use expiry_check::ExpiryCheck;
use pubsub::Pubsub;
use session::{SessionId, Sessions};
use shared_replies::SharedReplies;
use tanist_config::{NotifyFlags, ServerConfig};
use tanist_types::Mono;
use watch::Watchers;

/// All clients, and what is kept for them.
pub(crate) struct Clients {
    pub(crate) sessions: Sessions,
    pub(crate) users: Users,
    pub(crate) denials: Denials,
    pub(crate) pubsub: Pubsub,
    /// Classes of keyspace events that are published (`notify-keyspace-events`).
    pub(crate) events: NotifyFlags,
    pub(crate) watchers: Watchers,
    pub(crate) changed_keys: ChangedKeys,
    pub(crate) expiry_check: ExpiryCheck,
    pub(crate) tracking: tracking::Table,
    pub(crate) blocking: Blocking,
    pub(crate) monitors: Vec<SessionId>,
    last_ticket: waiting::Ticket,
    pub(crate) buffers: Buffers,
    pub(crate) memory: ClientMemory,
    pub(crate) pause: Option<Pause>,
    /// Reply bytes that the running batch may produce; beyond it the client is closed and gets none of them.
    /// `usize::MAX` outside of a batch: nothing is enforced.
    pub(crate) batch_reply_limit: usize,
    pub(crate) shared_replies: SharedReplies,
    /// When the last warning about an HTTP client was logged.
    last_http_warning: Option<Mono>,
}

/// `CLIENT PAUSE`
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Pause {
    pub(crate) until: Mono,
    /// All commands wait, not only writes.
    pub(crate) all: bool,
}

impl Clients {
    /// No clients.
    pub(crate) fn new(config: &ServerConfig) -> Clients {
        Clients {
            sessions: Sessions::default(),
            users: Users::new(&config.requirepass),
            denials: Denials::default(),
            pubsub: Pubsub::default(),
            events: config.notify_keyspace_events,
            watchers: Watchers::default(),
            changed_keys: ChangedKeys::default(),
            expiry_check: ExpiryCheck::Off,
            tracking: tracking::Table::default(),
            blocking: Blocking::default(),
            monitors: Vec::new(),
            last_ticket: waiting::Ticket::default(),
            buffers: Buffers::default(),
            memory: ClientMemory::default(),
            pause: None,
            batch_reply_limit: usize::MAX,
            shared_replies: SharedReplies::default(),
            last_http_warning: None,
        }
    }

    /// Whether a session has authenticated, or need not; `false` for a closed one.
    pub(crate) fn is_authenticated(&self, id: SessionId) -> bool {
        self.sessions.get(id).is_some_and(|s| s.authenticated || self.users.default().is_open())
    }
}

//! The output of a session with a shard. It is kept unit by unit, because the client gets the replies of all shards in its own order.

use std::collections::VecDeque;
use std::time::Duration;
use tanist_types::{Mono, ShardId};

/// The output up to a checkpoint.
#[derive(Debug)]
pub(crate) struct Unit {
    pub(crate) data: Vec<u8>,
    pub(crate) outcome: Outcome,
    pub(crate) is_logged_in: bool,
}

/// What has become of the first unanswered command in a unit.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Outcome {
    /// Nothing: the unit has only messages, or the command is blocked.
    Pending,
    Answered {
        /// See [`Frame::Slots`](tanist_protocol::session::Frame::Slots).
        slots: Vec<u8>,
    },
    /// It has not run.
    Bounced {
        /// That is only because an earlier one has bounced.
        is_skipped: bool,
        /// If it was blocked: the command that replaces it, and since when.
        blocked: Option<(Vec<u8>, Mono)>,
    },
}

/// What only a session with a shard has.
#[derive(Debug)]
pub(crate) struct Routed {
    pub(crate) shard: ShardId,
    pub(crate) units: VecDeque<Unit>,
    /// The `timeout` of the node, if that has reported the session as idle.
    pub(crate) idle_for: Option<Duration>,
}

//! The commands with which a replica describes itself to its primary, and the replies that it expects.

use crate::election::Consistency;
use crate::observer::Observer;
use crate::wire::PsyncRequest;
use std::collections::VecDeque;
use tanist_protocol::Removals;
use tanist_rdb::Codec;
use tanist_recovery::copy::Preconditions;
use tanist_resp::encode_command;
use tanist_text::lossless;
use tanist_types::{BootCount, Epoch, NodeId, RunId};

/// What a replica sends about itself.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Handshake {
    /// `masteruser`; empty for the default user.
    pub user: String,
    /// `masterauth`; empty for none.
    pub password: String,
    /// The port to announce.
    pub port: u16,
    /// `replica-announce-ip`, if set.
    pub announce_ip: Option<String>,
    /// The Redis-compatible version to announce.
    pub version: String,
    /// The group, if any.
    pub group: Option<String>,
    /// The id of this node.
    pub node: NodeId,
    /// Its current run.
    pub run: RunId,
    /// Number of its starts.
    pub boot: BootCount,
    /// The promised and the accepted epoch.
    pub epochs: (Epoch, Epoch),
    /// The arguments of `PSYNC`.
    pub request: PsyncRequest,
    /// The other node is a former replica that sends back what this node lost in a restart.
    pub restore: bool,
    /// Its kind, if it only observes the group.
    pub observer: Option<Observer>,
    /// It has `replica-priority 0`.
    pub has_priority_zero: bool,
    /// The strongest compression that it accepts.
    pub compression: Option<Codec>,
    /// What this node requires of the log.
    pub preconditions: Preconditions,
    /// How its data relates to its log.
    pub consistency: Consistency,
    /// The removals of its group.
    pub removals: Removals,
}

impl Handshake {
    /// Whether a difference may replace a full resync. A request to take over cannot be repeated.
    pub(crate) fn offers_tail(&self) -> bool {
        let is_replica =
            matches!(self.request, PsyncRequest::From { .. }) && !self.restore && self.observer.is_none();
        is_replica && self.consistency == Consistency::Exact
    }
}

/// Expected replies, in order.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Expect {
    Pong,
    Auth,
    /// Any reply is accepted: an older primary does not support this option.
    Any,
    /// Only Tanist accepts this option, with [`crate::FEATURES`]. Versions before 0.3.0 reply only `OK`.
    Epochs,
    /// OB1: a primary that ignored this option would count the observer as a replica.
    Observer,
    /// D1: a primary that refused some keys of the tail would leave them out of the difference.
    Tail,
    /// The reply to `PSYNC`.
    Psync,
}

/// Encodes the handshake. Returns the expected replies too.
pub(super) fn handshake_commands(i: &Handshake) -> (Vec<u8>, VecDeque<Expect>) {
    let mut out = Vec::new();
    let mut expected = VecDeque::new();
    let mut command = |args: &[&[u8]], reply| {
        encode_command(&mut out, args);
        expected.push_back(reply);
    };
    if i.password.is_empty() {
        command(&[b"PING"], Expect::Pong);
    } else if i.user.is_empty() {
        command(&[b"AUTH", &lossless::bytes(&i.password)], Expect::Auth);
    } else {
        command(&[b"AUTH", &lossless::bytes(&i.user), &lossless::bytes(&i.password)], Expect::Auth);
    }
    for words in crate::replica_info::replconf_commands(i) {
        let reply = match words[1].as_str() {
            Observer::OPTION => Expect::Observer,
            "tanist-pos" => Expect::Epochs,
            _ => Expect::Any,
        };
        command(&words.iter().map(String::as_bytes).collect::<Vec<_>>(), reply);
    }
    (out, expected)
}

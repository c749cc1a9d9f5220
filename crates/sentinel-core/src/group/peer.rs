//! Another sentinel of a group, as this one sees it.

use crate::links::{Addr, Link};
use crate::monitor::Detector;
use crate::peers::{Detour, Responder};
use tanist_protocol::Vote;
use tanist_types::{ConfigEpoch, Mono, RunId};

/// Id of another sentinel within a group, in order of discovery.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct PeerIx(pub(crate) u32);

/// Another sentinel.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Peer {
    pub(crate) ix: PeerIx,
    pub(crate) run_id: RunId,
    pub(crate) addr: Addr,
    pub(crate) link: Link,
    pub(crate) responder: Responder,
    pub(crate) detour: Detour,
    pub(crate) detector: Detector,
    /// `None` if it was known before the start.
    pub(crate) first_hello: Option<Mono>,
    pub(crate) last_hello: Mono,
    /// Configuration epoch in its last hello.
    pub(crate) config_epoch: ConfigEpoch,
    /// When it last reported the primary as down; `None` if it has reported it as up since.
    pub(crate) down_reported_at: Option<Mono>,
    /// The last vote with a leader that it reported.
    pub(crate) vote: Vote,
    /// Its former address, if another sentinel has announced the same one.
    pub(crate) lost_addr: Option<Addr>,
    /// Since when it has rejected our hellos, because an operator has removed us from the group.
    pub(crate) rejects_since: Option<Mono>,
}

impl Peer {
    /// Creates a sentinel that has not been reached yet.
    pub(super) fn new(ix: PeerIx, run_id: RunId, addr: Addr, now: Mono) -> Peer {
        Peer {
            ix,
            run_id,
            addr,
            link: Link::new(now),
            responder: Responder::Unknown,
            detour: Detour::None,
            detector: Detector::new(now),
            first_hello: None,
            last_hello: now,
            config_epoch: ConfigEpoch(0),
            down_reported_at: None,
            vote: Vote::default(),
            lost_addr: None,
            rejects_since: None,
        }
    }

    /// Returns whether its connection leads to it, and it executes our commands.
    pub(crate) fn is_usable(&self) -> bool {
        self.link.is_usable() && self.is_identified()
    }

    /// Returns whether it is usable and not down.
    pub(crate) fn is_reachable(&self) -> bool {
        self.is_usable() && !self.detector.down()
    }
}

//! The directives that a node of a cluster depends on.

use crate::record::Address;
use std::net::IpAddr;
use std::time::Duration;

/// When a member needs no password on the bus.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Trust {
    /// A directive has set the password.
    #[default]
    Never,
    /// While it replies at its address without one. Only users have passwords, and those may differ between nodes.
    AtItsAddress,
    /// Any client can read the passwords anyway.
    Always,
}

/// The configuration of this node.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Settings {
    /// What this node announces. If `ip` is empty, it is taken from the connections of the bus.
    pub address: Address,
    /// The addresses on which it listens; empty if it listens on all.
    pub bound: Vec<IpAddr>,
    /// Other nodes must prove one of these, unless there is none. This node proves the first ten, of which earlier
    /// versions check two.
    pub passwords: Vec<Vec<u8>>,
    /// When a node of the map is accepted although it shares no password with this one.
    pub trust: Trust,
    /// A node that does not reply for this long is suspected.
    pub node_timeout: Duration,
    /// Time between two pings to a node; `None` for half the timeout.
    pub ping_interval: Option<Duration>,
    /// Whether the cluster is down while a slot has no working owner.
    pub requires_full_coverage: bool,
    /// Maximum length in bytes of the channel and of the payload of a message.
    pub max_payload: usize,
    /// Where this node reaches its own port for replicas, which differs from what it announces behind NAT.
    pub own_endpoint: (String, u16),
    /// Whether replicas and sentinels use the ports with TLS.
    pub replicates_with_tls: bool,
    /// A primary whose heartbeats stop for this long is replaced; zero turns that off.
    pub silent_after: Duration,
    /// How long a request for a failover is pursued.
    pub failover_timeout: Duration,
    /// Whether this node replaces its primary only on request.
    pub stays_replica: bool,
    /// A replica that its primary has not reached for longer than this replaces it only on request.
    pub max_replica_age: Option<Duration>,
    /// Maximum number of ended jobs that are kept for the operator.
    pub max_ended_jobs: usize,
    /// The renamed commands, in upper case, with their new names.
    pub renames: std::collections::BTreeMap<String, String>,
}

/// Lower limit of the timeouts of connections, whatever the node timeout is.
pub(crate) const MIN_LINK_TIMEOUT: Duration = Duration::from_secs(1);

impl Settings {
    pub(crate) fn time_between_pings(&self) -> Duration {
        self.ping_interval.unwrap_or(self.node_timeout / 2)
    }

    /// Time after which a connection without a handshake or a reply is replaced. That can still prevent a suspicion.
    pub(crate) fn link_timeout(&self) -> Duration {
        (self.node_timeout / 2).max(MIN_LINK_TIMEOUT)
    }

    /// Returns the address under which others reach this node, given the local address of a connection.
    pub(crate) fn own_ip(&self, local: IpAddr) -> IpAddr {
        let mut bound = self.bound.iter().copied();
        let public = bound.clone().find(|ip| !ip.is_loopback());
        if self.bound.contains(&local) { local } else { public.or(bound.next()).unwrap_or(local) }
    }
}

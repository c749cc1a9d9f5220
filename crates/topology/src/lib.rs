//! The description of a group: its name, its members with their hosts and ports, and their directives.
//!
//! `tanist up`, drills, the tests and containers all start their members from it. It is read from a file
//! ([`Topology::parse`]), from environment variables, or made from the options of a command. [`Configuration`] turns it
//! into the directives of a member. No I/O here.

#![forbid(unsafe_code)]

mod configuration;
pub mod directives;
mod file;
pub mod hosts;
pub mod quorum_commit;

use std::fmt;

use anyhow::{Context, Result, bail};

pub use configuration::{Configuration, RELATIVE_PATHS, TlsFiles, majority};
pub use directives::Directives;
pub use hosts::{Host, Network};

/// Name of a group without a name of its own.
pub const DEFAULT_NAME: &str = "mymaster";

/// Data node or sentinel.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// Stores data.
    Node,
    /// Monitors nodes.
    Sentinel,
}

impl Kind {
    /// Returns the port of a member without a port of its own.
    pub fn default_port(self) -> u16 {
        match self {
            Kind::Node => 6379,
            Kind::Sentinel => 26379,
        }
    }
}

/// Address of a node or sentinel.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Endpoint {
    /// Host name or IP address.
    pub host: String,
    /// TCP port.
    pub port: u16,
}

impl Endpoint {
    /// Creates an address.
    pub fn new(host: &str, port: u16) -> Endpoint {
        Endpoint { host: host.to_owned(), port }
    }

    /// Parses `host`, `host:port` `[address]:port`, or an IPv6 address. That may be followed by `:port` if the whole is no
    /// address.
    pub fn parse(text: &str, default_port: u16) -> Result<Endpoint> {
        let is_ipv6 = |text: &str| text.parse::<std::net::Ipv6Addr>().is_ok();
        if let Some((host, port)) = text.rsplit_once(':').filter(|_| !is_ipv6(text))
            && let (host, Ok(port)) = (host.trim_matches(['[', ']']), port.parse())
            && is_ipv6(host)
        {
            return Ok(Endpoint::new(host, port));
        }
        match text.split_once(':') {
            Some((host, port)) if !port.contains(':') => {
                let port = port.parse().with_context(|| format!("{text:?} has an invalid port"))?;
                Ok(Endpoint::new(host, port))
            }
            _ => Ok(Endpoint::new(text, default_port)),
        }
    }

    /// Whether both are the same address. The case of host names does not matter.
    pub fn is(&self, other: &Endpoint) -> bool {
        self.port == other.port && self.host.eq_ignore_ascii_case(&other.host)
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

/// A group.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Topology {
    /// Its name on the sentinels.
    pub name: String,
    /// Number of shards of a cluster, which has no sentinels; 0 for a single group. The first nodes are the primaries of a
    /// new cluster, and the others are given to them in turn.
    pub shards: u16,
    /// The data nodes. The first is the primary of a new group.
    pub nodes: Vec<Endpoint>,
    /// The sentinels.
    pub sentinels: Vec<Endpoint>,
    /// Directives of its members.
    pub directives: Directives,
    /// Whether its nodes have `quorum-commit yes` or `no`, if the user has chosen that. See [`quorum_commit`].
    pub quorum_commit: Option<bool>,
}

impl Topology {
    /// Describes a group on this host, with ports in a row from `port` and from `sentinel_port`.
    pub fn local(
        name: &str,
        (nodes, port): (u16, u16),
        (sentinels, sentinel_port): (u16, u16),
    ) -> Result<Topology> {
        let row = |count: u16, first: u16, option: &str| -> Result<Vec<Endpoint>> {
            let ports = (0..count).map(|i| first.checked_add(i).filter(|port| *port > 0));
            let members = ports.map(|port| Some(Endpoint::new("127.0.0.1", port?)));
            members.collect::<Option<_>>().with_context(|| {
                format!(
                    "{option} {first}: {count} ports from there do not fit into 1 to 65535; choose a lower one"
                )
            })
        };
        let nodes = row(nodes, port, "--port")?;
        let sentinels = row(sentinels, sentinel_port, "--sentinel-port")?;
        if let Some(both) = sentinels.iter().find(|sentinel| nodes.contains(sentinel)) {
            bail!(
                "port {} would be used by two members; choose --port and --sentinel-port further apart",
                both.port
            );
        }
        Ok(Topology { name: name.to_owned(), nodes, sentinels, ..Topology::default() })
    }

    /// Describes a cluster on this host whose shards have `size` nodes each, with ports in a row from `port`.
    pub fn local_cluster(name: &str, shards: u16, size: u16, port: u16) -> Result<Topology> {
        let nodes = shards.checked_mul(size).context("too many nodes for the available ports")?;
        Ok(Topology { shards, ..Topology::local(name, (nodes, port), (0, 0))? })
    }

    /// Gives the nodes of a local cluster the ports after their own for the bus, so that one block of free ports is enough.
    pub fn with_adjacent_bus(mut self) -> Result<Topology> {
        let count = self.nodes.len();
        for (number, node) in (1..).zip(&self.nodes) {
            let port = u16::try_from(usize::from(node.port) + count)
                .context("--port is too high: the last port is 65535")?;
            self.directives.member.push((Kind::Node, number, format!("cluster-port {port}")));
        }
        Ok(self)
    }

    /// Returns the members of one kind.
    pub fn members(&self, kind: Kind) -> &[Endpoint] {
        match kind {
            Kind::Node => &self.nodes,
            Kind::Sentinel => &self.sentinels,
        }
    }

    /// Without sentinels, adds one on the host of each node.
    pub fn with_sentinels(mut self) -> Topology {
        if self.sentinels.is_empty() && self.shards == 0 {
            for node in &self.nodes {
                let sentinel = Endpoint::new(&node.host, Kind::Sentinel.default_port());
                if !self.sentinels.iter().any(|other| other.is(&sentinel)) {
                    self.sentinels.push(sentinel);
                }
            }
        }
        self
    }
}

/// Parses `yes` or `no`.
pub fn yes_or_no(word: &str) -> Option<bool> {
    [("yes", true), ("no", false)]
        .into_iter()
        .find(|(name, _)| word.eq_ignore_ascii_case(name))
        .map(|(_, is)| is)
}

/// Whether a group can have this name. It is a field between commas in the sentinels' hello messages, and a word in their
/// configuration files.
pub fn is_valid_name(name: &str) -> bool {
    let is_plain = |b: u8| b.is_ascii_graphic() && !matches!(b, b',' | b'"' | b'\'' | b'\\' | b'#');
    (1..=255).contains(&name.len()) && name.bytes().all(is_plain)
}

/// What [`is_valid_name`] requires.
pub const VALID_NAME: &str = "use only ASCII letters, digits and punctuation, without spaces, commas, quotes, backslashes or '#', and at most 255 of them";

//! Whether a group is healthy: it accepts writes, and would do so again after the next failure.
//!
//! This file collects the facts from all members, without changing anything; `rules` draws the conclusions.

mod rules;

use std::io::{self, ErrorKind};
use std::net::IpAddr;

use anyhow::{Context, Result};

use crate::client::{Client, Fields, Lookup, fields, text};
use crate::remote::{connect, resolve};
use crate::sentinels;
use crate::suggest::Access;
use crate::topology::Endpoint;

/// The members of a group that agree on the primary.
pub(crate) struct Members<'a> {
    pub(crate) name: &'a str,
    pub(crate) access: &'a Access,
    /// The primary comes first.
    pub(crate) nodes: Vec<String>,
    pub(crate) sentinels: Vec<String>,
    pub(crate) password: Option<&'a str>,
    pub(crate) sentinel_password: Option<&'a str>,
}

/// A node that counts for quorum commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct QuorumMember {
    pub(crate) id: String,
    /// `None` if the primary has not seen it since its start.
    pub(crate) address: Option<Endpoint>,
    pub(crate) is_lost: bool,
}

impl QuorumMember {
    /// Reads the members from the `INFO` of the primary.
    pub(crate) fn all(info: &Fields) -> Vec<QuorumMember> {
        let member = |i: usize| {
            let line = info.get(&format!("tanist_member{i}"))?;
            let part = |name: &str| line.split(',').find_map(|part| part.strip_prefix(name));
            let address = part("address=").and_then(|address| {
                let (host, port) = address.rsplit_once(':')?;
                Some(Endpoint::new(host.trim_matches(['[', ']']), port.parse().ok()?))
            });
            Some(QuorumMember {
                id: part("id=")?.to_owned(),
                address,
                is_lost: part("state=") == Some("lost"),
            })
        };
        (0..).map_while(member).collect()
    }
}

#[derive(Clone, Debug, Default)]
struct Node {
    address: String,
    /// `None` for a loopback address, which says nothing about the host.
    host: Option<IpAddr>,
    info: Fields,
    /// `TANIST STATUS`; empty for Redis and Valkey.
    status: Fields,
    /// `min-replicas-to-write`, if it is in effect.
    min_replicas: usize,
}

#[derive(Clone, Debug, Default)]
struct Sentinel {
    address: String,
    host: Option<IpAddr>,
    info: Fields,
    /// Its descriptions of the primary, the replicas and the other sentinels.
    primary: Fields,
    replicas: Vec<Fields>,
    peers: Vec<Fields>,
    /// Number of sentinels that can vote by its `CKQUORUM`, with itself.
    usable: Option<usize>,
}

#[derive(Clone, Debug, Default)]
struct Facts {
    name: String,
    access: Access,
    primary: Node,
    /// Why the primary refuses writes.
    refusal: Option<String>,
    replicas: Vec<Node>,
    sentinels: Vec<Sentinel>,
}

impl Members<'_> {
    /// Returns what the group lacks, each with its remedy; empty if it is healthy.
    pub(crate) fn missing(&self) -> Vec<String> {
        self.facts().map_or_else(|e| vec![format!("{e:#}")], |facts| rules::missing(&facts))
    }

    fn facts(&self) -> Result<Facts> {
        let (primary, replicas) = self.nodes.split_first().context("the group has no nodes")?;
        let node = |address: &String| self.node(address).with_context(|| address.clone());
        let sentinel =
            |address: &String| self.sentinel(address).with_context(|| format!("sentinel {address}"));
        Ok(Facts {
            name: self.name.to_owned(),
            access: self.access.clone(),
            primary: node(primary)?,
            refusal: try_write(&mut connect(primary, self.password)?),
            replicas: replicas.iter().map(node).collect::<Result<_>>()?,
            sentinels: self.sentinels.iter().map(sentinel).collect::<Result<_>>()?,
        })
    }

    fn node(&self, address: &str) -> Result<Node> {
        let mut client = connect(address, self.password)?;
        let mut info = client.info("replication")?;
        info.append(&mut client.info("persistence")?);
        let is_tanist = info.contains_key("tanist_role");
        let status = if is_tanist { fields(&client.call(&["TANIST", "STATUS"])?) } else { Fields::new() };
        let mut min_replicas = 0;
        if info.contains_key("min_slaves_good_slaves") {
            let setting = "min-replicas-to-write";
            min_replicas = fields(&client.call(&["CONFIG", "GET", setting])?).number(setting);
        }
        Ok(Node { address: address.to_owned(), host: host_of(address), info, status, min_replicas })
    }

    fn sentinel(&self, address: &str) -> Result<Sentinel> {
        let mut client = connect(address, None)?;
        sentinels::log_in(&mut client, self.sentinel_password)?;
        let votes = text(&client.call(&["SENTINEL", "CKQUORUM", self.name])?).unwrap_or_default();
        Ok(Sentinel {
            address: address.to_owned(),
            host: host_of(address),
            // A user with few permissions may lack this one.
            info: client.info("default").unwrap_or_default(),
            primary: fields(&client.request(&["SENTINEL", "MASTER", self.name])?),
            replicas: sentinels::members(&mut client, "REPLICAS", self.name)?,
            peers: sentinels::members(&mut client, "SENTINELS", self.name)?,
            usable: votes.split(' ').nth(1).and_then(|count| count.parse().ok()),
        })
    }
}

fn host_of(address: &str) -> Option<IpAddr> {
    resolve(address).ok().map(|address| address.ip()).filter(|ip| !ip.is_loopback())
}

/// Queues a write in a transaction that is never executed. A server checks its disk, memory, replicas and pauses at that point
/// already. Returns why it refuses.
fn try_write(primary: &mut Client) -> Option<String> {
    let mut attempt = || -> io::Result<()> {
        // Without the transaction, the write would happen.
        if primary.call(&["MULTI"])?.is_ok() {
            primary.request(&["SET", "tanist:status", "", "XX"])?;
            primary.call(&["DISCARD"])?;
        }
        Ok(())
    };
    match attempt() {
        Ok(()) => None,
        // This user may not write, which says nothing about the others.
        Err(e) if e.kind() == ErrorKind::PermissionDenied => None,
        Err(e) if matches!(e.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
            Some(rules::HELD.to_owned())
        }
        Err(e) => Some(e.to_string()),
    }
}

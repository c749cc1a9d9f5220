//! Host names in INFO and hello messages. A name is looked up before its address is compared with the known ones:
//! otherwise one node would be listed twice, by name and by address.
//!
//! Names are only looked up if `resolve-hostnames` is on. A name that an instance is connected by needs no lookup.

use super::Addr;
use crate::group::{Group, GroupIx, NodeIx};
use crate::peers::Hello;
use crate::{Output, Sentinel, timing};
use std::collections::BTreeMap;
use std::net::IpAddr;
use tanist_types::Mono;

/// The result of looking up one name.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Host {
    /// The last address found; a failed lookup keeps it.
    ip: Option<IpAddr>,
    /// When the last lookup began.
    asked: Mono,
    /// Whether a lookup has ended.
    answered: bool,
}

/// The names that were looked up, and the hello messages that wait for a lookup.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct Hosts {
    known: BTreeMap<String, Host>,
    waiting: Vec<(GroupIx, Hello)>,
}

impl Sentinel {
    /// Adds the IP address to `addr` if its host is a name. Returns false while the first lookup of this name is
    /// running.
    pub(crate) fn locate(&mut self, g: &Group, addr: &mut Addr) -> bool {
        if !self.globals.resolve_hostnames || !addr.is_name() || self.embedded.is_some() {
            return true;
        }
        if let Some(ip) = g.ip_of_host(addr.host()) {
            addr.resolved(ip);
            return true;
        }
        let now = self.now.mono;
        let name = addr.host().to_ascii_lowercase();
        if self.hosts.known.len() >= timing::MAX_HOSTS && !self.hosts.known.contains_key(&name) {
            self.hosts.known.retain(|_, h| now.since(h.asked) < timing::LOOKUP_INTERVAL);
            if self.hosts.known.len() >= timing::MAX_HOSTS {
                return true;
            }
        }
        let host = self.hosts.known.entry(name.clone()).or_insert_with(|| {
            self.out.push(Output::Resolve { host: name.clone() });
            Host { ip: None, asked: now, answered: false }
        });
        if now.since(host.asked) >= timing::LOOKUP_INTERVAL {
            host.asked = now;
            self.out.push(Output::Resolve { host: name });
        }
        if let Some(ip) = host.ip {
            addr.resolved(ip);
        }
        host.answered || now.since(host.asked) >= timing::LOOKUP_TIMEOUT
    }

    /// Queues a hello until its names are looked up: it may announce a new primary.
    pub(crate) fn hold_hello(&mut self, g: &Group, hello: Hello) {
        if self.hosts.waiting.len() < timing::MAX_QUEUED {
            self.hosts.waiting.push((g.id, hello));
        }
    }

    /// Handles the result of a lookup.
    pub(crate) fn host_found(&mut self, name: &str, ip: Option<IpAddr>) {
        let Some(host) = self.hosts.known.get_mut(&name.to_ascii_lowercase()) else { return };
        host.answered = true;
        host.ip = ip.or(host.ip);
        for (id, hello) in std::mem::take(&mut self.hosts.waiting) {
            self.with_group(id, |s, g| s.hello_received(g, hello));
        }
        self.with_each_group(|s, g| {
            let nodes: Vec<_> = g.nodes.keys().copied().collect();
            for ix in nodes {
                s.locate_reported(g, ix);
            }
            s.discover_replicas(g);
            s.find_primary(g);
        });
    }

    /// Adds IP addresses to the names in a node's INFO.
    pub(crate) fn locate_reported(&mut self, g: &mut Group, ix: NodeIx) {
        let Some(n) = g.nodes.get_mut(&ix) else { return };
        let mut primary = n.info.primary.take();
        let mut replicas = std::mem::take(&mut n.info.replicas);
        for addr in primary.iter_mut().chain(&mut replicas) {
            self.locate(g, addr);
        }
        if let Some(n) = g.nodes.get_mut(&ix) {
            n.info.primary = primary;
            n.info.replicas = replicas;
        }
    }
}

impl Group {
    /// Returns the IP address of a host name that an instance is known by.
    fn ip_of_host(&self, host: &str) -> Option<IpAddr> {
        let nodes = self.nodes.values().map(|n| &n.addr);
        let mut all = nodes.chain(self.peers.values().map(|p| &p.addr));
        all.find(|a| a.is_name() && a.host().eq_ignore_ascii_case(host) && a.ip().is_some())?.ip()
    }
}

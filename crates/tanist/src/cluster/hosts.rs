//! The hosts of a group and the network between them. Configuration files, links and faults all use this description.
//!
//! Hosts are those of the group's description. If all its members are on one host, node 1 is on host 1, node 2 on host 2,
//! and so on, and sentinels share these hosts, as they usually do in production.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use anyhow::{Context, Result};

use super::layout::{Kind, Layout, Member};
use crate::topology::Topology;

/// A host, numbered from 1. All hosts of a local group are simulated on this machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Host(pub u8);

impl Host {
    /// Returns the address of this host if it is a network namespace.
    pub fn address(self) -> Ipv4Addr {
        Ipv4Addr::new(10, 0, 0, self.0)
    }

    /// Returns the source address of connections from this host if there are proxies, which recognize the host by it:
    /// 127.0.1.1 for host 1, and so on.
    pub fn source(self) -> Ipv4Addr {
        Ipv4Addr::new(127, 0, 1, self.0)
    }

    /// Returns the host with this source address.
    pub fn at_source(source: IpAddr) -> Option<Host> {
        match source {
            IpAddr::V4(ip) if ip.octets()[..3] == [127, 0, 1] => Some(Host(ip.octets()[3])),
            _ => None,
        }
    }
}

/// How the members reach each other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Network {
    /// Directly. Their links cannot be cut.
    #[default]
    Direct,
    /// Through a proxy in front of each member. Others know a member only by the proxy's address.
    Proxies,
    /// Over links between network namespaces, one for each host. Needs root.
    Namespaces,
}

impl Layout {
    /// Returns the host of a member.
    pub fn host(&self, member: &Member) -> Host {
        if let Some(host) = member.host {
            return host;
        }
        let (nodes, sentinels) = (self.nodes().count(), self.sentinels().count());
        // Without this host, the other sentinels must still be a majority. Else each has a host of its own.
        let shares_host = sentinels >= 3 && member.index <= nodes;
        let number = match member.kind {
            Kind::Sentinel if !shares_host => nodes + member.index,
            _ => member.index,
        };
        Host(u8::try_from(number).unwrap_or(u8::MAX))
    }

    /// Returns a host without members, for clients.
    pub fn client_host(&self) -> Host {
        let last = self.members.iter().map(|m| self.host(m).0).max().unwrap_or(0);
        Host(last.saturating_add(1))
    }

    /// Returns the hosts of all members, and that for clients.
    pub fn hosts(&self) -> BTreeSet<Host> {
        self.members.iter().map(|m| self.host(m)).chain([self.client_host()]).collect()
    }

    /// Returns the IP address at which a member is reached.
    pub(super) fn ip(&self, member: &Member) -> Ipv4Addr {
        match self.network {
            Network::Direct | Network::Proxies => member.ip,
            Network::Namespaces => self.host(member).address(),
        }
    }

    /// Returns the port on which a member listens. Behind a proxy it differs from [`Member::port`].
    pub fn listen_port(&self, member: &Member) -> u16 {
        match self.network {
            Network::Direct | Network::Namespaces => member.port,
            Network::Proxies => member.port.saturating_add(self.members.len() as u16),
        }
    }

    /// Returns the address on which a member listens.
    pub fn listen_addr(&self, member: &Member) -> SocketAddr {
        SocketAddr::new(member.addr().ip(), self.listen_port(member))
    }

    /// Returns the addresses that the group uses, those of proxies included.
    pub fn addresses(&self) -> BTreeSet<SocketAddr> {
        self.members.iter().flat_map(|m| [m.addr(), self.listen_addr(m)]).collect()
    }
}

/// Returns the name under which [`loopback_addresses`] lists a host.
pub(super) fn canonical(host: &str) -> String {
    match host.to_ascii_lowercase() {
        name if name == "localhost" => Ipv4Addr::LOCALHOST.to_string(),
        name => name,
    }
}

/// Returns the loopback address that stands for each host of a group on this machine, in the order of its description.
/// Loopback addresses stand for themselves.
pub fn loopback_addresses(topology: &Topology) -> Result<Vec<(String, Ipv4Addr)>> {
    let mut hosts: Vec<String> = Vec::new();
    for member in topology.nodes.iter().chain(&topology.sentinels) {
        let host = canonical(&member.host);
        if !hosts.contains(&host) {
            hosts.push(host);
        }
    }
    let own = |host: &String| host.parse().ok().filter(Ipv4Addr::is_loopback);
    let used: BTreeSet<Ipv4Addr> = hosts.iter().filter_map(own).collect();
    let mut free = (1..=254).map(|n| Ipv4Addr::new(127, 0, 0, n)).filter(|ip| !used.contains(ip));
    let address = |host: String| {
        let ip =
            own(&host).or_else(|| free.next()).context("a group on one machine has at most 254 hosts")?;
        Ok((host, ip))
    };
    hosts.into_iter().map(address).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::topology::Endpoint;

    fn hosts(nodes: usize, sentinels: usize) -> Vec<u8> {
        let member = |kind, index| Member::new(kind, index, 7000);
        let nodes = (1..=nodes).map(|i| member(Kind::Node, i));
        let members = nodes.chain((1..=sentinels).map(|i| member(Kind::Sentinel, i))).collect();
        let layout = Layout { members, ..Layout::sample() };
        layout.members.iter().map(|m| layout.host(m).0).collect()
    }

    #[test]
    fn sentinels_share_hosts_if_the_others_are_a_majority() {
        assert_eq!(hosts(3, 3), [1, 2, 3, 1, 2, 3]);
        assert_eq!(hosts(2, 3), [1, 2, 1, 2, 5]);
        assert_eq!(hosts(2, 1), [1, 2, 3], "without it there is no failover");
    }

    #[test]
    fn proxies_and_members_use_different_ports() {
        let layout = Layout { network: Network::Proxies, ..Layout::sample() };
        assert_eq!(layout.addresses().len(), 2 * layout.members.len());
        assert_eq!(Layout::sample().addresses().len(), layout.members.len());
    }

    #[test]
    fn each_host_has_a_loopback_address() {
        let hosts = |nodes: &[&str]| {
            let nodes = nodes.iter().map(|host| Endpoint::new(host, 1)).collect();
            let topology = Topology { nodes, ..Topology::local("g", (1, 1), (0, 2)).unwrap() };
            loopback_addresses(&topology)
                .unwrap()
                .into_iter()
                .map(|(_, ip)| ip.to_string())
                .collect::<Vec<_>>()
        };
        assert_eq!(hosts(&["a", "B", "b", "10.0.0.1"]), ["127.0.0.1", "127.0.0.2", "127.0.0.3"]);
        assert_eq!(
            hosts(&["a", "localhost", "127.0.0.3", "b", "::1"]),
            ["127.0.0.2", "127.0.0.1", "127.0.0.3", "127.0.0.4", "127.0.0.5"]
        );
    }
}

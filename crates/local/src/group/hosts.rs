//! The hosts and addresses of the members of a local group. Configuration files, links and faults all use this description.
//!
//! Hosts are those of the group's description. If all its members are on one host, node 1 is on host 1, node 2 on host 2,
//! and so on, and sentinels share these hosts, as they usually do in production.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};

use tanist_topology::{Host, Kind, Network};

use super::layout::{Layout, Member};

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

#[cfg(test)]
mod tests {
    use super::*;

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
}

//! The hosts of a group that runs on one machine, their addresses, and the network between them.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

use anyhow::{Context, Result};

use crate::Topology;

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

/// Whether this is a loopback address, also with the `-` of `bind`.
pub fn is_loopback(address: &str) -> bool {
    address.trim_start_matches('-').parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

/// Returns the same name for all spellings of a host. [`loopback_addresses`] lists it under that name.
pub fn canonical(host: &str) -> String {
    let name = host.strip_suffix('.').unwrap_or(host).to_ascii_lowercase();
    match name.parse::<IpAddr>() {
        Ok(ip) => ip.to_canonical().to_string(),
        Err(_) if name == "localhost" => Ipv4Addr::LOCALHOST.to_string(),
        Err(_) => name,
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
    use crate::Endpoint;

    #[test]
    fn spellings_of_a_host_are_one_host() {
        for [one, other] in [["A.", "a"], ["::ffff:10.0.0.1", "10.0.0.1"], ["FD00:0::01", "fd00::1"]] {
            assert_eq!(canonical(one), other);
        }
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

    #[test]
    fn loopback_addresses_of_bind_are_recognized() {
        assert!(["127.0.0.1", "-::1"].into_iter().all(is_loopback));
        assert!(!["*", "-::*", "10.0.0.1"].into_iter().any(is_loopback));
    }
}

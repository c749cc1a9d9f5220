//! Faults of the links between hosts, other than those that separate a single host.

use std::collections::BTreeSet;

use anyhow::{Context, Result};
use tanist_local::group::LocalGroup;
use tanist_local::links::Trouble;
use tanist_topology::Host;
use tanist_types::Rng;

/// What happens to the links.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Partition {
    /// Half of the hosts are separated from the others.
    Halves,
    /// The primary's host and that of one replica are separated from the others, which keep as many sentinels as possible.
    Minority,
    /// Nothing that the primary's host sends reaches the others, or nothing reaches it.
    OneWay,
    /// The primary's host and one other do not reach each other, but both reach the rest.
    Partial,
    /// Data is delayed, and some of it is lost and sent again.
    Slow,
    /// Packets are lost at random.
    Lossy,
}

impl Partition {
    /// Starts it. `home` is the primary's host.
    pub(super) fn begin(self, group: &LocalGroup, home: Host, rng: &mut Rng) -> Result<()> {
        let links = group.links().context("the links of this group cannot be cut")?;
        let layout = &group.layout;
        let members: BTreeSet<Host> = layout.members.iter().map(|member| layout.host(member)).collect();
        let mut hosts: Vec<Host> = members.into_iter().collect();
        let mut draw = |hosts: &mut Vec<Host>| hosts.swap_remove(rng.below(hosts.len() as u64) as usize);
        match self {
            Partition::Halves => {
                let half: Vec<Host> = (0..hosts.len() / 2).map(|_| draw(&mut hosts)).collect();
                links.separate(&half)
            }
            Partition::Minority => {
                let sentinels = |host: &Host| layout.sentinels().filter(|s| layout.host(s) == *host).count();
                let replicas = layout.nodes().map(|node| layout.host(node)).filter(|host| *host != home);
                let other = replicas.min_by_key(sentinels).context("all nodes are on one host")?;
                links.separate(&[home, other])
            }
            Partition::OneWay => {
                let others = layout.hosts().into_iter().filter(|host| *host != home);
                let ways: BTreeSet<(Host, Host)> = others.map(|other| (home, other)).collect();
                let is_deaf = rng.chance(1, 2);
                links.cut(if is_deaf { ways.into_iter().map(|(a, b)| (b, a)).collect() } else { ways })
            }
            Partition::Partial => {
                hosts.retain(|host| *host != home);
                let other = draw(&mut hosts);
                links.cut(BTreeSet::from([(home, other), (other, home)]))
            }
            Partition::Slow => links.impair(Trouble::Slow),
            Partition::Lossy => links.impair(Trouble::Lossy),
        }
    }
}

//! Orders the hosts of a numbered series that an orchestrator stops at the same time, so that a majority keeps running.
//!
//! A StatefulSet that shrinks from five pods to three and changes them stops pods 4, 3 and 2 at once. Pod 2 then waits until
//! the other two are down, and removes them from the group. It does so only while the hosts that are up are a majority, so a
//! partition never lets its smaller side forget the larger one. A host that returns is added again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tanist_client::{Account, Client, sentinels};
use tanist_observation::Listing;
use tanist_topology::{Endpoint, Kind};

use super::scaling::{number_in_series, remove};
use crate::announcement::{Announcement, Notice};
use crate::environment::{Group, Users};
use crate::local_node::is_gone;
use crate::switchover::{Request, Switchover};

/// A group of this size needs no order: it cannot lose a second host, even if that is removed first.
const MIN_HOSTS: usize = 3;
const SWITCHOVER_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    Running,
    Stopping,
    Down,
}

/// Another host of the group.
#[derive(Clone, Debug)]
struct Host {
    name: String,
    state: State,
    /// It has a higher number than this host, so a shrinking group loses it first.
    is_later: bool,
    /// Its node counts for quorum commit.
    is_member: bool,
}

/// The next step of a host that is stopping.
#[derive(PartialEq, Eq, Debug)]
enum Next {
    /// The others keep their majority, or waiting would not help them.
    Stop,
    /// Later hosts are still stopping.
    Wait,
    Remove(Vec<String>),
}

/// `is_member`: this host's node counts for quorum commit.
fn next(others: &[Host], is_member: bool) -> Next {
    let keeps_majority = |hosts: &[&Host]| {
        let running = || hosts.iter().filter(|host| host.state == State::Running);
        let members = hosts.iter().filter(|host| host.is_member).count() + usize::from(is_member);
        running().count() * 2 > hosts.len() + 1
            && (members == 0 || running().filter(|host| host.is_member).count() * 2 > members)
    };
    let (surplus, rest): (Vec<&Host>, Vec<&Host>) =
        others.iter().partition(|host| host.is_later && host.state != State::Running);
    let up = 1 + rest.iter().filter(|host| host.state != State::Down).count();
    if keeps_majority(&Vec::from_iter(others)) || !keeps_majority(&rest) || up * 2 <= others.len() + 1 {
        Next::Stop
    } else if surplus.iter().any(|host| host.state == State::Stopping) {
        Next::Wait
    } else {
        Next::Remove(surplus.iter().map(|host| host.name.clone()).collect())
    }
}

/// The shutdown of this host.
#[derive(Default)]
pub struct Departure {
    announcement: Announcement,
    /// The hosts whose announcement was seen. A change of role interrupts it.
    stopping: BTreeSet<String>,
}

impl Departure {
    /// Takes the next step for the node on this port. Calls `wait` first, with whether the node must keep running. Returns a
    /// sentence about a change that it has made.
    pub fn advance(&mut self, group: &Group, port: u16, wait: impl Fn(bool)) -> Result<Option<String>> {
        let [nodes, account] = [Kind::Node, Kind::Sentinel].map(|kind| Users::default().account(kind, group));
        let (own, name) = (group.host.as_ref().context("this host has no name")?, &group.topology.name);
        let address = Endpoint::new("127.0.0.1", group.port(Kind::Sentinel));
        let mut sentinel = account.reach(&address).inspect_err(|error| {
            if is_gone(error) {
                wait(false);
            }
        })?;
        let primary = sentinels::group(&mut sentinel, name)?.primary;
        let replicas = sentinels::members(&mut sentinel, "REPLICAS", name)?;
        let peers = sentinels::members(&mut sentinel, "SENTINELS", name)?;
        if replicas.len().max(peers.len()) < MIN_HOSTS {
            wait(false);
            return Ok(None);
        }
        self.announcement.renew(Notice::Stopping, port, &nodes)?;
        let at = primary.address.clone();
        let members = nodes.reach(&at)?.describe()?.members;
        let members: Vec<String> =
            members.into_iter().map(|m| m.address.map_or(m.id, |at| at.host)).collect();
        let listed: Vec<&Listing> = replicas.iter().chain([&primary]).collect();
        let mut states: BTreeMap<String, State> = peers
            .iter()
            .map(|peer| peer.address.host.clone())
            .chain(members.clone())
            .map(|host| (host, State::Down))
            .collect();
        for node in listed.iter().filter(|node| node.address.host != *own) {
            states.insert(node.address.host.clone(), self.state_of(node, &nodes));
        }
        states.remove(own);
        let host = |(name, state): (String, State)| Host {
            is_later: number_in_series(&name, own).is_some_and(|(theirs, ours)| theirs > ours),
            is_member: members.contains(&name),
            name,
            state,
        };
        let others: Vec<Host> = states.into_iter().map(host).collect();
        // The hook before the signal may have passed the role to this host, or this one to another that is stopping.
        let successors = others.iter().filter(|host| at.host == *own && host.state == State::Running);
        if let Some(successor) = successors.min_by_key(|host| !host.is_member) {
            wait(true);
            let target = Endpoint::new(&successor.name, at.port);
            let is_done =
                |sentinel: &mut Client| Ok(group.primary_of(sentinel)?.is_some_and(|now| now != at));
            let (first, deadline) =
                ((&*address.to_string(), &mut sentinel), Instant::now() + SWITCHOVER_TIMEOUT);
            let has_moved =
                Switchover::new(Request::To(&target), &account).attempt(first, name, deadline, is_done)?;
            return Ok(has_moved.then(|| format!("{target} is the primary now")));
        }
        let next = next(&others, members.contains(own));
        wait(next != Next::Stop);
        let Next::Remove(gone) = next else { return Ok(None) };
        let gone = remove(group, &address, gone)?.join(" and ");
        Ok(Some(format!(
            "Removed {gone} from the group, which would otherwise lose its majority with this host"
        )))
    }

    fn state_of(&mut self, node: &Listing, account: &Account) -> State {
        let host = &node.address.host;
        if node.is_down() {
            self.stopping.remove(host);
            return State::Down;
        }
        match account.reach(&node.address).and_then(|mut client| Notice::Stopping.is_on(&mut client)).ok() {
            Some(false) if !self.stopping.contains(host) => State::Running,
            Some(_) => {
                self.stopping.insert(host.to_owned());
                State::Stopping
            }
            None => State::Down,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each letter is a host in the order of the numbers: running, stopping, down, or `t` for this one. Capitals are members.
    fn next_of(hosts: &str) -> Next {
        let own = hosts.find(['t', 'T']).unwrap();
        let host = |(number, letter): (usize, char)| Host {
            name: number.to_string(),
            state: match letter.to_ascii_lowercase() {
                'r' => State::Running,
                's' => State::Stopping,
                _ => State::Down,
            },
            is_later: number > own,
            is_member: letter.is_uppercase(),
        };
        let others: Vec<Host> = hosts.char_indices().filter(|(number, _)| *number != own).map(host).collect();
        next(&others, hosts.contains('T'))
    }

    #[test]
    fn lowest_stopping_host_waits_for_the_others_and_removes_them() {
        for hosts in ["RRTSS", "RRTDS", "rrtss", "RRTS", "rrRRTSS"] {
            assert_eq!(next_of(hosts), Next::Wait, "{hosts}");
        }
        assert_eq!(next_of("RRTDD"), Next::Remove(vec!["3".into(), "4".into()]));
        assert_eq!(next_of("RTRDD"), next_of("RRTDD"));
    }

    #[test]
    fn host_stops_if_the_majority_stays_or_cannot_be_saved() {
        for hosts in ["RRRTS", "RRTRD", "RRSTS", "RRSST", "SSTSS", "TSSSS", "RTD", "RDTDD", "RRRRtss"] {
            assert_eq!(next_of(hosts), Next::Stop, "{hosts}");
        }
    }

    #[test]
    fn smaller_side_of_a_partition_removes_no_host() {
        assert_eq!(next_of("rrtdddd"), Next::Stop);
        assert_eq!(next_of("rrtddd"), Next::Stop);
    }
}

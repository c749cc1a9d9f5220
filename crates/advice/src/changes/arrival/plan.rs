//! Decides which group this host joins and which node is its primary. A new group begins only if the hosts show none.

use std::collections::BTreeSet;
use std::net::IpAddr;

use tanist_observation::Monitored;
use tanist_protocol::SyncRefusal;
use tanist_topology::{DEFAULT_NAME, Endpoint};

use super::Hosts;
use crate::Invocation;
use crate::changes::{Rejection, reject};
use crate::deployment::{NodeState, SentinelState};

/// The group after the command.
#[derive(Debug)]
pub struct Plan {
    /// Its name on the sentinels.
    pub name: String,
    /// The node of this host.
    pub this: Endpoint,
    /// The node that is or becomes its primary.
    pub primary: Endpoint,
    /// Whether the primary has replied, if it is on another host.
    pub is_primary_up: bool,
    /// Whether it is new.
    pub origin: Origin,
    /// Number of hosts, with this one.
    pub hosts: usize,
    /// Whether members are known by host names.
    pub uses_names: bool,
    /// The other nodes of the list.
    pub neighbours: Vec<Endpoint>,
    /// Whether this host's sentinel monitors another group of this name. With a later epoch, its primary would replace that of
    /// the group.
    pub replaces_own_group: bool,
}

/// Where the group comes from.
#[derive(Debug, PartialEq, Eq)]
pub enum Origin {
    /// Its primary runs, or has run.
    Existing,
    /// It is new, and the host of its primary has not joined yet.
    Awaited,
    /// It begins with the node of this host. The nodes of these silent hosts may be stopped members of an earlier group.
    Founded(Vec<String>),
}

/// Why there is no plan.
#[derive(Debug)]
pub enum Halt {
    /// It depends on a node that is not listed. The caller adds that to [`Hosts::further`], and tries again.
    Unasked(Endpoint),
    /// The host must not join.
    Rejection(Rejection),
}

impl From<Rejection> for Halt {
    fn from(rejection: Rejection) -> Halt {
        Halt::Rejection(rejection)
    }
}

impl Plan {
    /// Returns the plan for the group with the `given` name, and the hosts with the further nodes of that group. `invocation`
    /// returns what a command needs for a sentinel and the name of a group.
    pub fn new(
        mut all: Hosts,
        given: Option<&str>,
        invocation: impl Fn(&Endpoint, &str) -> Invocation,
    ) -> Result<(Plan, Hosts), Halt> {
        let (listed, this, hosts) = (&all.listed.clone(), &all.this.clone(), &mut all);
        let nodes = |hosts: &Hosts| [&hosts.nodes[..], &[(this.clone(), hosts.own.clone())]].concat();
        let mut views = hosts.groups();
        let name = name(hosts, given, &nodes(hosts), &views)?;
        views.retain(|group| group.name == name);
        require_one_group(hosts, &nodes(hosts), &views)?;
        let own_view = hosts.own_groups.iter().find(|group| group.name == name).cloned();
        let is_known = hosts.views(&name).any(|other| hosts.is_known_to(other));
        let others_name = |hosts: &Hosts, at: &Endpoint| {
            hosts.views(&name).any(|other| hosts.has_primary(&other.group, at))
        };
        // The other sentinels have a group of this name, but with another primary and without the sentinel of this host.
        let is_of_other_group = !is_known
            && hosts.views(&name).any(|other| other.group.other_sentinels > 0)
            && own_view.as_ref().is_some_and(|own| !others_name(hosts, &own.primary.address));
        views.retain(|view| !is_of_other_group || Some(view) != own_view.as_ref());
        let mut mistyped = unconfirmed_primaries(hosts, &nodes(hosts), &views);
        mistyped.retain(|at| !hosts.is_listed(at) && !hosts.is_this(at));
        mistyped.iter().try_for_each(|at| hosts.include(at))?;
        mistyped.retain(|at| hosts.node(at).is_none());
        hosts.absent.retain(|(at, _)| !mistyped.contains(at));
        views.retain(|view| !mistyped.contains(&view.primary.address));
        let nodes = |hosts: &Hosts| without_primaries(nodes(hosts), &mistyped);

        // The other sentinels do not count this host before it has joined.
        let with_this =
            |view: &Monitored| view.sentinels() + usize::from(!is_known && Some(view) != own_view.as_ref());
        let known = views.iter().map(with_this).max();
        // A host that was joined alone by mistake has a group of the same name, which is usually empty.
        let is_empty = |view: &Monitored| {
            nodes(hosts).iter().any(|(at, state)| hosts.has_primary(view, at) && !state.has_data())
        };
        let rank = |view: &&Monitored| (!is_empty(view), !view.is_lone(), view.epoch);
        let named = views.iter().max_by_key(rank).map(|view| view.primary.address.clone());
        let is_named = named.is_some();
        let mut primary = named.map_or_else(|| primary_without_sentinels(hosts, &nodes(hosts)), Ok)?;
        let mut origin = Origin::Existing;
        let names_it = |view: &&Monitored| {
            hosts.has_primary(view, &primary)
                || hosts.is_this(&view.primary.address) && hosts.is_this(&primary)
        };
        let known_replicas = views.iter().filter(names_it).map(|view| view.replicas).max().unwrap_or(0);
        if hosts.is_this(&primary) {
            primary = this.clone();
            let replicas = BTreeSet::from_iter(hosts.views(&name).flat_map(SentinelState::listed_replicas));
            let is_member = hosts.own.has_replicas()
                || hosts.own_groups.iter().any(|group| hosts.is_this(&group.primary.address));
            for at in &replicas {
                if !is_member && !hosts.is_this(at) {
                    hosts.include(at)?;
                }
            }
            let other = hosts.sentinels.iter().find(|(_, state)| state.group.name == name);
            let access = other.map(|(sentinel, _)| invocation(sentinel, &name));
            let mut others = nodes(hosts);
            let own = others.pop().map(|(_, state)| state).unwrap_or_default();
            require_fit_primary(&name, &own, &others, access.as_ref())?;
            if !is_member {
                require_replies(hosts)?;
            }
            // The sentinel may be a member although the node beside it is new, or has lost its files.
            let is_replaced = own.is_open || own.is_blank() && known_replicas > 0;
            let has_joined = own.has_replicas() || is_member && !is_replaced;
            // If a replica has data, the node here has its writes.
            if !has_joined && !others.iter().any(|(_, state)| state.has_data() && state.follows().is_some()) {
                let replying = others.iter().filter(|(_, state)| state.follows().is_some()).count();
                require_known_replicas(&name, "this host", known_replicas, replying)?;
                let silent = listed.iter().filter(|at| *at != this && hosts.node(at).is_none());
                origin = Origin::Founded(silent.map(|at| at.host.clone()).collect());
            }
        } else {
            hosts.include(&primary)?;
            if is_named && hosts.node(&primary).is_some_and(|node| hosts.follows(node, this)) {
                reject!(
                    "a sentinel names {primary} as the primary of {name}, but that node is a replica of this host's. Try again \
                     when the sentinels agree"
                );
            }
            if let Some(node) =
                hosts.nodes.iter().find(|(at, node)| hosts.is_same(at, &primary) && node.is_blank())
            {
                require_kept_files(hosts, &name, node, &nodes(hosts), known_replicas)?;
            }
            if !is_named && hosts.node(&primary).is_none_or(|node| !node.has_replicas()) {
                require_replies(hosts)?;
            }
        }
        let is_primary_up = hosts.node(&primary).is_some();
        // A sentinel would follow that node to the mistyped address, and keep it as a member.
        if let Some(at) =
            hosts.node(&primary).and_then(|node| mistyped.iter().find(|at| hosts.follows(node, at)))
        {
            reject!(
                "{primary} waits for the primary {at}, which is not in the list. Run this command on that node's host first"
            );
        }
        if primary != *this && !is_primary_up && unconfirmed(hosts, &primary, &nodes(hosts), &views) {
            origin = Origin::Awaited;
        }
        if let Some(open) = hosts.node(&primary).filter(|node| node.is_open) {
            // On the host of a primary of Redis or Valkey, the command would require to stop that.
            let or_there =
                if open.info.log.starts.is_empty() { "" } else { ", or run this command on that host" };
            reject!(
                "the primary {primary} has no password, and its clients could not use a node that has one. Set requirepass and \
                 masterauth on all nodes and auth-pass on the sentinels first{or_there}"
            );
        }
        let is_name = |node: &Endpoint| node.host.parse::<IpAddr>().is_err();
        let names_another = |view: &Monitored| {
            !(hosts.has_primary(view, &primary)
                || hosts.is_this(&view.primary.address) && hosts.is_this(&primary))
        };
        let plan = Plan {
            replaces_own_group: own_view.is_some_and(|view| {
                names_another(&view)
                    && (is_of_other_group || view.is_lone() || !is_known && others_name(hosts, &primary))
            }),
            neighbours: listed.iter().filter(|at| *at != this).cloned().collect(),
            name,
            this: this.clone(),
            is_primary_up,
            origin,
            hosts: listed.len().max(known.unwrap_or(0)),
            uses_names: listed.iter().any(is_name) || is_name(&primary),
            primary,
        };
        Ok((plan, all))
    }

    /// Whether the node of this host is a replica.
    pub fn follows(&self) -> bool {
        self.primary != self.this
    }

    /// Whether the node at this address is the primary of the group, or replies as one of its replicas.
    pub fn is_in_group(&self, at: &Endpoint, hosts: &Hosts) -> bool {
        hosts.is_same(at, &self.primary)
            || hosts.node(at).is_some_and(|node| hosts.follows(node, &self.primary))
    }

    /// Returns the warning for a new group that may replace a stopped one.
    pub fn founding_warning(&self) -> Option<String> {
        let Origin::Founded(silent) = &self.origin else { return None };
        (!silent.is_empty()).then(|| {
            format!(
                "this host begins a NEW group {}, because no node replies on {}. That is correct for a first installation. If \
                 those hosts have the data of an earlier group, do not start their services yet, and let no other host join: they \
                 could replace that data with this node's. First stop tanist-sentinel and tanist-server on this host and on any \
                 other that has joined since, and move everything in /var/lib/tanist away there. Then start the hosts with the \
                 data, wait until one has the primary, start tanist-server here, and repeat this command with --existing \
                 --discard-data",
                self.name,
                silent.join(", ")
            )
        })
    }
}

/// Whether nothing shows that a primary has ever run at this address: no sentinel has reached it, and no replica has its data.
fn unconfirmed(
    hosts: &Hosts,
    primary: &Endpoint,
    nodes: &[(Endpoint, NodeState)],
    views: &[Monitored],
) -> bool {
    views.iter().filter(|view| hosts.has_primary(view, primary)).all(Monitored::is_unconfirmed)
        && !nodes.iter().any(|(_, state)| state.has_data() && hosts.follows(state, primary))
}

/// Returns the primaries that members wait for and have never reached. Such an address may be a mistake in an earlier list.
fn unconfirmed_primaries(
    hosts: &Hosts,
    nodes: &[(Endpoint, NodeState)],
    views: &[Monitored],
) -> BTreeSet<Endpoint> {
    let followed = nodes.iter().filter_map(|(_, state)| state.follows());
    let all = views.iter().map(|view| view.primary.address.clone()).chain(followed);
    all.filter(|primary| unconfirmed(hosts, primary, nodes, views)).collect()
}

/// Returns the nodes as if none followed one of these primaries.
fn without_primaries(
    mut nodes: Vec<(Endpoint, NodeState)>,
    primaries: &BTreeSet<Endpoint>,
) -> Vec<(Endpoint, NodeState)> {
    for (_, state) in &mut nodes {
        if state.follows().is_some_and(|at| primaries.contains(&at)) {
            state.info.primary_host = None;
        }
    }
    nodes
}

/// Fails if sentinels monitor two primaries with replicas and unrelated logs. Either could be taken for the group.
fn require_one_group(
    hosts: &Hosts,
    nodes: &[(Endpoint, NodeState)],
    views: &[Monitored],
) -> Result<(), Rejection> {
    let named: Vec<Endpoint> =
        views.iter().filter(|view| !view.is_lone()).map(|view| view.primary.address.clone()).collect();
    let mut primaries = nodes.iter().filter(|(at, state)| {
        state.follows().is_none()
            && state.has_replicas()
            && named.iter().any(|primary| hosts.is_same(primary, at))
    });
    let Some((first, one)) = primaries.next() else { return Ok(()) };
    let is_related = |other: &NodeState| one.shares_log_with(other) || other.shares_log_with(one);
    match primaries.find(|(_, other)| !is_related(other)) {
        Some((second, _)) => reject!(
            "{first} and {second} are the primaries of two running groups. List only the hosts of the group that you want to \
             keep, and the one that joins it"
        ),
        None => Ok(()),
    }
}

/// Fails if a member may run although it has not replied. It may have the group's primary or its data.
fn require_replies(hosts: &Hosts) -> Result<(), Rejection> {
    let Some((member, why)) = hosts.silent().next() else { return Ok(()) };
    reject!(
        "{member} {why}, so it may belong to a running group, which would get a second primary. Check the address, the firewall \
         and that host, and try again. Only if the group is new and that host does not exist yet, leave it out; it can join later"
    )
}

/// Fails if a sentinel lists more replicas than reply. They are stopped, and would copy the new node on `host`.
fn require_known_replicas(name: &str, host: &str, known: usize, replying: usize) -> Result<(), Rejection> {
    if known > replying {
        reject!(
            "{host} had the primary of {name}, and replicas that may have its data do not reply. They would replace that \
             data with that of the new node there. Start them, wait for the failover, and try again. If they are gone for \
             good, send `SENTINEL RESET {name}` to each sentinel first"
        );
    }
    Ok(())
}

/// Fails if this newcomer has replaced a primary whose replicas may have data. The sentinels protect that data only until the
/// newcomer has a replica.
fn require_kept_files(
    hosts: &Hosts,
    name: &str,
    (address, state): &(Endpoint, NodeState),
    nodes: &[(Endpoint, NodeState)],
    known: usize,
) -> Result<(), Rejection> {
    let others = nodes.iter().filter(|(at, _)| at != address);
    let mut with_data = others.clone().filter(|(_, other)| other.has_data() && hosts.follows(other, address));
    match with_data.clone().find(|(_, replica)| !state.info.log.contains(&replica.info.log)) {
        Some((replica, _)) if known > 0 => reject!(
            "the primary {address} has lost its files, and lacks writes that {replica} has. Wait for the failover, and try again"
        ),
        // It has the files of the former primary, as after replacing Redis.
        _ if with_data.next().is_some() => Ok(()),
        _ => require_known_replicas(name, &address.host, known, others.count()),
    }
}

/// Returns the name of the group: the given one, that under which sentinels monitor the listed nodes, or the default.
fn name(
    hosts: &Hosts,
    given: Option<&str>,
    nodes: &[(Endpoint, NodeState)],
    groups: &[Monitored],
) -> Result<String, Rejection> {
    let ours: Vec<Endpoint> =
        hosts.listed.iter().cloned().chain(nodes.iter().filter_map(|(_, node)| node.follows())).collect();
    let is_ours = |group: &&Monitored| ours.iter().any(|node| hosts.has_primary(group, node));
    let all: BTreeSet<&str> = groups.iter().map(|group| group.name.as_str()).collect();
    let running: BTreeSet<&str> = groups.iter().filter(is_ours).map(|group| group.name.as_str()).collect();
    // The listed hosts have the default group on other ports, so the command may be meant for a second one.
    let is_beside = |group: &Monitored| {
        let is_on = |node: &Endpoint| (hosts.is_same_host)(&node.host, &group.primary.address.host);
        group.name == DEFAULT_NAME && !group.is_lone() && hosts.listed.iter().any(is_on)
    };
    let list = |names: &BTreeSet<&str>| Vec::from_iter(names.iter().copied()).join(", ");
    let name = match (given, running.first()) {
        (Some(given), Some(_)) if !running.contains(given) => {
            reject!(
                "these hosts already form the group {}, not {given}. Leave out --name to join it",
                list(&running)
            )
        }
        (Some(given), _) => given,
        (None, Some(only)) if running.len() == 1 => only,
        (None, Some(_)) if running.contains(DEFAULT_NAME) => DEFAULT_NAME,
        (None, None) if all.is_empty() || all.contains(DEFAULT_NAME) && !groups.iter().any(is_beside) => {
            DEFAULT_NAME
        }
        (None, _) => reject!(
            "the sentinels of these hosts monitor {}; choose the group, or a new one, with --name",
            list(&all)
        ),
    };
    Ok(name.to_owned())
}

/// Returns the primary if no sentinel names one: the node that has replicas, else the one with data, else the first one.
fn primary_without_sentinels(hosts: &Hosts, nodes: &[(Endpoint, NodeState)]) -> Result<Endpoint, Rejection> {
    let listed = &hosts.listed;
    let state_of =
        |address: &Endpoint| nodes.iter().find(|(at, _)| hosts.is_same(at, address)).map(|(_, state)| state);
    let is_replica = |address: &Endpoint| state_of(address).is_some_and(|state| state.follows().is_some());
    let primaries = || nodes.iter().filter(|(_, state)| state.follows().is_none());
    let followed = nodes.iter().filter_map(|(_, state)| state.follows()).filter(|at| !is_replica(at));
    let mut found: Vec<Endpoint> =
        followed.chain(primaries().filter(|(_, s)| s.has_replicas()).map(|(at, _)| at.clone())).collect();
    if found.is_empty() {
        found = primaries().filter(|(_, state)| state.has_data()).map(|(at, _)| at.clone()).collect();
        // The first host may have data too, and does not reply before it has joined.
        if state_of(&listed[0]).is_none_or(|first| first.has_data()) {
            found.clear();
        }
    }
    let Some(first) = found.first() else { return Ok(listed[0].clone()) };
    if let Some(second) = found.iter().find(|other| !hosts.is_same(first, other)) {
        reject!(
            "{first} and {second} are both primaries. Make one a replica of the other with REPLICAOF, or leave it out"
        );
    }
    Ok(listed.iter().find(|node| hosts.is_same(node, first)).unwrap_or(first).clone())
}

/// Fails if the group takes this host for its primary, but the node here is not the one that it knew. `access` is
/// for a sentinel of another host, if one monitors the group.
fn require_fit_primary(
    name: &str,
    own: &NodeState,
    nodes: &[(Endpoint, NodeState)],
    access: Option<&Invocation>,
) -> Result<(), Rejection> {
    let ahead = nodes.iter().filter(|(_, state)| state.has_data() && !own.info.log.contains(&state.info.log));
    let ahead = ahead.max_by_key(|(_, state)| (state.info.log.end.offset, state.follows().is_none()));
    let refusing = nodes
        .iter()
        .find(|(_, state)| state.has_data() && state.sync_refusal() == Some(SyncRefusal::Foreign));
    if let Some((replica, _)) = refusing.filter(|_| own.has_replicas() && own.follows().is_none()) {
        reject!(
            "the node on this host has begun a new group, and {replica} has the data of an earlier one. To keep that data, stop \
             the nodes and sentinels of the new group now"
        );
    }
    match (&own.follows(), ahead) {
        (Some(primary), _) => reject!(
            "this host should have the primary of {name}, but its node is a replica of {primary}. If a failover is running, try \
             again afterwards"
        ),
        (None, Some((other, state))) if !own.has_replicas() && state.follows().is_none() => reject!(
            "this host would have the primary of {name}, but {other} is a primary with writes that the node here may lack. \
             Their logs do not show which data is newer, so compare it, and back up both. Make the other nodes replicas of \
             the one to keep, let the sentinels monitor it if there are any, and list its host first; then try again"
        ),
        (None, Some((replica, _))) if !own.has_replicas() => reject!(
            "this host is still the primary of {name}, but its node lacks writes that {replica} has and would lose. \
             {}; then try again",
            match access {
                Some(access) => format!(
                    "Wait for the failover, or start it with `{}`",
                    access.suggest("failover --allow-lost-writes")
                ),
                None => format!("Send `REPLICAOF NO ONE` to {replica}"),
            }
        ),
        _ => Ok(()),
    }
}

#[cfg(test)]
#[path = "plan_tests.rs"]
mod tests;

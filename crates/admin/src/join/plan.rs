//! Decides which group this host joins and which node is its primary. A new group begins only if the hosts show none.

use std::collections::BTreeSet;
use std::net::IpAddr;

use anyhow::{Result, bail};
use tanist_observation::Monitored;
use tanist_protocol::Objection;
use tanist_topology::{DEFAULT_NAME, Endpoint};

use super::login::Login;
use super::survey::{NodeState, OtherNode, Survey, has_primary};
use crate::environment::Group;
use crate::host::{self, is_same_member};
use crate::sentinels;
use crate::suggest::Access;

/// The group after the command.
#[derive(Debug)]
pub(super) struct Plan {
    pub(super) name: String,
    /// The node of this host.
    pub(super) this: Endpoint,
    pub(super) primary: Endpoint,
    /// Whether the primary has replied, if it is on another host.
    pub(super) is_primary_up: bool,
    pub(super) origin: Origin,
    /// Number of hosts.
    pub(super) hosts: usize,
    /// Whether members are known by host names.
    pub(super) uses_names: bool,
    /// The other nodes of the list.
    neighbours: Vec<Endpoint>,
    /// Whether this host's sentinel monitors another group of this name. With a later epoch, its primary would replace that of
    /// the group.
    pub(super) replaces_own_group: bool,
}

/// Where the group comes from.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Origin {
    /// Its primary runs, or has run.
    Existing,
    /// It is new, and the host of its primary has not joined yet.
    Awaited,
    /// It begins with the node of this host. The nodes of the `silent` hosts may be stopped members of an earlier group.
    Founded { silent: Vec<String> },
}

impl Plan {
    /// `access` has the options for suggested commands.
    pub(super) fn new(
        group: &Group,
        this: &Endpoint,
        own: &NodeState,
        survey: &mut Survey,
        login: &Login,
        access: &Access,
    ) -> Result<Plan> {
        let listed = &group.topology.nodes;
        let nodes = |survey: &Survey| -> Vec<(Endpoint, NodeState)> {
            let others = survey.nodes.iter().map(|node| (node.address.clone(), node.state.clone()));
            others.chain([(this.clone(), own.clone())]).collect()
        };
        let name = name(group.given_name(), listed, &nodes(survey), &survey.groups)?;
        let mut views: Vec<Monitored> =
            survey.groups.iter().filter(|group| group.name == name).cloned().collect();
        require_one_group(&nodes(survey), &views)?;
        let own_view = survey.own_groups.iter().find(|group| group.name == name).cloned();
        let is_stranger = own_view.as_ref().is_some_and(|own| survey.is_unknown_to_group(own));
        views.retain(|view| !is_stranger || Some(view) != own_view.as_ref());
        // The group may have another address of this host than the list.
        let is_listed = |at: &Endpoint| listed.iter().any(|node| is_same_member(node, at));
        let is_this = |at: &Endpoint| {
            is_same_member(at, this) || !is_listed(at) && at.port == this.port && host::is_local(&at.host)
        };
        let mut mistyped = unconfirmed_primaries(&nodes(survey), &views);
        mistyped.retain(|at| !is_listed(at) && !is_this(at));
        mistyped.iter().try_for_each(|at| survey.include(at, login))?;
        mistyped.retain(|at| survey.node(at).is_none());
        survey.unknown.retain(|(at, _)| !mistyped.contains(at));
        views.retain(|view| !mistyped.contains(&view.primary.address));
        let nodes = |survey: &Survey| without_primaries(nodes(survey), &mistyped);

        let known = views.iter().map(Monitored::sentinels).max();
        // A host that was joined alone by mistake has a group of the same name, which is usually empty.
        let is_empty = |view: &Monitored| {
            nodes(survey).iter().any(|(at, state)| has_primary(view, at) && !state.has_data)
        };
        let rank = |view: &&Monitored| (!is_empty(view), !view.is_lone(), view.epoch);
        let named = views.iter().max_by_key(rank).map(|view| view.primary.address.clone());
        let is_named = named.is_some();
        let mut primary = named.map_or_else(|| primary_without_sentinels(listed, &nodes(survey)), Ok)?;
        let mut origin = Origin::Existing;
        let names_it = |view: &&Monitored| {
            has_primary(view, &primary) || is_this(&view.primary.address) && is_this(&primary)
        };
        let known_replicas = views.iter().filter(names_it).map(|view| view.replicas).max().unwrap_or(0);
        if is_this(&primary) {
            primary = this.clone();
            let members = survey.sentinels.iter_mut().filter(|sentinel| sentinel.group(&name).is_some());
            let lists = members
                .filter_map(|sentinel| sentinels::addresses(&mut sentinel.client, "REPLICAS", &name).ok());
            let replicas: BTreeSet<Endpoint> = lists.flatten().collect();
            let is_member =
                own.has_replicas || survey.own_groups.iter().any(|group| is_this(&group.primary.address));
            if !is_member {
                replicas.iter().filter(|at| !is_this(at)).try_for_each(|at| survey.include(at, login))?;
            }
            let other = survey.sentinels.iter().find(|sentinel| sentinel.group(&name).is_some());
            let access = other.map(|sentinel| Access {
                sentinel: sentinel.address.to_string(),
                name: Some(name.clone()),
                ..access.clone()
            });
            let mut others = nodes(survey);
            let own = others.pop().map(|(_, state)| state).unwrap_or_default();
            require_fit_primary(&name, &own, &others, access.as_ref())?;
            if !is_member {
                require_replies(&survey.unknown)?;
            }
            // The sentinel may be a member although the node beside it is new, or has lost its files.
            let is_replaced = own.is_open || own.standing.is_blank() && known_replicas > 0;
            let has_joined = own.has_replicas || is_member && !is_replaced;
            // If a replica has data, the node here has its writes.
            if !has_joined && !others.iter().any(|(_, state)| state.has_data && state.follows.is_some()) {
                let replying = others.iter().filter(|(_, state)| state.follows.is_some()).count();
                require_known_replicas(&name, "this host", known_replicas, replying)?;
                let silent = listed.iter().filter(|at| *at != this && survey.node(at).is_none());
                origin = Origin::Founded { silent: silent.map(|at| at.host.clone()).collect() };
            }
        } else {
            survey.include(&primary, login)?;
            if is_named && survey.node(&primary).is_some_and(|node| node.state.is_replica_of(this)) {
                bail!(
                    "a sentinel names {primary} as the primary of {name}, but that node is a replica of this host's. Try again \
                     when the sentinels agree"
                );
            }
            if let Some(node) = survey.node(&primary).filter(|node| node.state.standing.is_blank()) {
                require_kept_files(&name, node, &nodes(survey), known_replicas)?;
            }
            if !is_named && survey.node(&primary).is_none_or(|node| !node.state.has_replicas) {
                require_replies(&survey.unknown)?;
            }
        }
        let is_primary_up = survey.node(&primary).is_some();
        // A sentinel would follow that node to the mistyped address, and keep it as a member.
        if let Some(at) =
            survey.node(&primary).and_then(|node| mistyped.iter().find(|at| node.state.is_replica_of(at)))
        {
            bail!(
                "{primary} waits for the primary {at}, which is not in the list. Run this command on that node's host first"
            );
        }
        if primary != *this && !is_primary_up && unconfirmed(&primary, &nodes(survey), &views) {
            origin = Origin::Awaited;
        }
        if let Some(open) = survey.node(&primary).filter(|node| node.state.is_open) {
            // On the host of a primary of Redis or Valkey, the command would require to stop that.
            let or_there =
                if open.state.log.starts.is_empty() { "" } else { ", or run this command on that host" };
            bail!(
                "the primary {primary} has no password, and its clients could not use a node that has one. Set requirepass and \
                 masterauth on all nodes and auth-pass on the sentinels first{or_there}"
            );
        }
        let is_name = |node: &Endpoint| node.host.parse::<IpAddr>().is_err();
        let names_another = |view: &Monitored| {
            !(has_primary(view, &primary) || is_this(&view.primary.address) && is_this(&primary))
        };
        Ok(Plan {
            replaces_own_group: own_view.is_some_and(|view| {
                names_another(&view) && (is_stranger || view.is_lone() || survey.is_new_to(&name, &primary))
            }),
            neighbours: listed.iter().filter(|at| *at != this).cloned().collect(),
            name,
            this: this.clone(),
            is_primary_up,
            origin,
            hosts: listed.len().max(known.unwrap_or(0)),
            uses_names: listed.iter().any(is_name) || is_name(&primary),
            primary,
        })
    }

    /// Whether the node of this host is a replica.
    pub(super) fn follows(&self) -> bool {
        self.primary != self.this
    }

    /// Whether a member of this host announces another listed host, as on a clone of that one.
    pub(super) fn is_of_neighbour(&self, announced: &str) -> bool {
        !announced.is_empty()
            && !host::is_local(announced)
            && self.neighbours.iter().any(|other| host::is_same(&other.host, announced))
    }

    /// Whether the other hosts would see this one under another address than the listed one.
    pub(super) fn has_other_source(&self) -> bool {
        let (Ok(listed), Some(other)) = (self.this.host.parse::<IpAddr>(), self.neighbours.first()) else {
            return false;
        };
        host::source_towards(other)
            .is_some_and(|source| source != listed && source.is_ipv4() == listed.is_ipv4())
    }

    /// Whether the node at this address is the primary of the group, or replies as one of its replicas.
    pub(super) fn is_in_group(&self, at: &Endpoint, survey: &Survey) -> bool {
        is_same_member(at, &self.primary)
            || survey.node(at).is_some_and(|node| node.state.is_replica_of(&self.primary))
    }

    /// Returns the warning for a new group that may replace a stopped one.
    pub(super) fn founding_warning(&self) -> Option<String> {
        let Origin::Founded { silent } = &self.origin else { return None };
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
fn unconfirmed(primary: &Endpoint, nodes: &[(Endpoint, NodeState)], views: &[Monitored]) -> bool {
    views.iter().filter(|view| has_primary(view, primary)).all(Monitored::is_unconfirmed)
        && !nodes.iter().any(|(_, state)| state.has_data && state.is_replica_of(primary))
}

/// Returns the primaries that members wait for and have never reached. Such an address may be a mistake in an earlier list.
fn unconfirmed_primaries(nodes: &[(Endpoint, NodeState)], views: &[Monitored]) -> BTreeSet<Endpoint> {
    let followed = nodes.iter().filter_map(|(_, state)| state.follows.clone());
    let all = views.iter().map(|view| view.primary.address.clone()).chain(followed);
    all.filter(|primary| unconfirmed(primary, nodes, views)).collect()
}

/// Returns the nodes as if none followed one of these primaries.
fn without_primaries(
    mut nodes: Vec<(Endpoint, NodeState)>,
    primaries: &BTreeSet<Endpoint>,
) -> Vec<(Endpoint, NodeState)> {
    for (_, state) in &mut nodes {
        state.follows.take_if(|at| primaries.contains(at));
    }
    nodes
}

/// Fails if sentinels monitor two primaries with replicas and unrelated logs. Either could be taken for the group.
fn require_one_group(nodes: &[(Endpoint, NodeState)], views: &[Monitored]) -> Result<()> {
    let named: Vec<Endpoint> =
        views.iter().filter(|view| !view.is_lone()).map(|view| view.primary.address.clone()).collect();
    let mut primaries = nodes.iter().filter(|(at, state)| {
        state.follows.is_none()
            && state.has_replicas
            && named.iter().any(|primary| is_same_member(primary, at))
    });
    let Some((first, one)) = primaries.next() else { return Ok(()) };
    let is_related = |other: &NodeState| one.shares_log_with(other) || other.shares_log_with(one);
    match primaries.find(|(_, other)| !is_related(other)) {
        Some((second, _)) => bail!(
            "{first} and {second} are the primaries of two running groups. List only the hosts of the group that you want to \
             keep, and the one that joins it"
        ),
        None => Ok(()),
    }
}

/// Fails if a member may run although it has not replied. It may have the group's primary or its data.
fn require_replies(unknown: &[(Endpoint, String)]) -> Result<()> {
    let Some((member, why)) = unknown.first() else { return Ok(()) };
    bail!(
        "{member} {why}, so it may belong to a running group, which would get a second primary. Check the address, the firewall \
         and that host, and try again. Only if the group is new and that host does not exist yet, leave it out; it can join later"
    )
}

/// Fails if a sentinel lists more replicas than reply. They are stopped, and would copy the new node on `host`.
fn require_known_replicas(name: &str, host: &str, known: usize, replying: usize) -> Result<()> {
    if known > replying {
        bail!(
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
    name: &str,
    primary: &OtherNode,
    nodes: &[(Endpoint, NodeState)],
    known: usize,
) -> Result<()> {
    let OtherNode { address, state, .. } = primary;
    let others = nodes.iter().filter(|(at, _)| at != address);
    let mut with_data = others.clone().filter(|(_, other)| other.has_data && other.is_replica_of(address));
    match with_data.clone().find(|(_, replica)| !state.log.contains(&replica.log)) {
        Some((replica, _)) if known > 0 => bail!(
            "the primary {address} has lost its files, and lacks writes that {replica} has. Wait for the failover, and try again"
        ),
        // It has the files of the former primary, as after replacing Redis.
        _ if with_data.next().is_some() => Ok(()),
        _ => require_known_replicas(name, &address.host, known, others.count()),
    }
}

/// Returns the name of the group: the given one, that under which sentinels monitor the listed nodes, or the default.
fn name(
    given: Option<&str>,
    listed: &[Endpoint],
    nodes: &[(Endpoint, NodeState)],
    groups: &[Monitored],
) -> Result<String> {
    let ours: Vec<&Endpoint> =
        listed.iter().chain(nodes.iter().filter_map(|(_, node)| node.follows.as_ref())).collect();
    let is_ours = |group: &&Monitored| ours.iter().any(|node| has_primary(group, node));
    let all: BTreeSet<&str> = groups.iter().map(|group| group.name.as_str()).collect();
    let running: BTreeSet<&str> = groups.iter().filter(is_ours).map(|group| group.name.as_str()).collect();
    // The listed hosts have the default group on other ports, so the command may be meant for a second one.
    let is_beside = |group: &Monitored| {
        let is_on = |node: &Endpoint| host::is_same(&node.host, &group.primary.address.host);
        group.name == DEFAULT_NAME && !group.is_lone() && listed.iter().any(is_on)
    };
    let list = |names: &BTreeSet<&str>| Vec::from_iter(names.iter().copied()).join(", ");
    let name = match (given, running.first()) {
        (Some(given), Some(_)) if !running.contains(given) => {
            bail!(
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
        (None, _) => bail!(
            "the sentinels of these hosts monitor {}; choose the group, or a new one, with --name",
            list(&all)
        ),
    };
    Ok(name.to_owned())
}

/// Returns the primary if no sentinel names one: the node that has replicas, else the one with data, else the first one.
fn primary_without_sentinels(listed: &[Endpoint], nodes: &[(Endpoint, NodeState)]) -> Result<Endpoint> {
    let state_of =
        |address: &Endpoint| nodes.iter().find(|(at, _)| is_same_member(at, address)).map(|(_, state)| state);
    let is_replica = |address: &Endpoint| state_of(address).is_some_and(|state| state.follows.is_some());
    let primaries = || nodes.iter().filter(|(_, state)| state.follows.is_none());
    let followed = nodes.iter().filter_map(|(_, state)| state.follows.as_ref()).filter(|at| !is_replica(at));
    let mut found: Vec<&Endpoint> =
        followed.chain(primaries().filter(|(_, s)| s.has_replicas).map(|(at, _)| at)).collect();
    if found.is_empty() {
        found = primaries().filter(|(_, state)| state.has_data).map(|(at, _)| at).collect();
        // The first host may have data too, and does not reply before it has joined.
        if state_of(&listed[0]).is_none_or(|first| first.has_data) {
            found.clear();
        }
    }
    let Some(first) = found.first() else { return Ok(listed[0].clone()) };
    if let Some(second) = found.iter().find(|other| !is_same_member(first, other)) {
        bail!(
            "{first} and {second} are both primaries. Make one a replica of the other with REPLICAOF, or leave it out"
        );
    }
    Ok(listed.iter().find(|node| is_same_member(node, first)).unwrap_or(first).clone())
}

/// Fails if the group takes this host for its primary, but the node here is not the one that it knew. `access` is
/// for a sentinel of another host, if one monitors the group.
fn require_fit_primary(
    name: &str,
    own: &NodeState,
    nodes: &[(Endpoint, NodeState)],
    access: Option<&Access>,
) -> Result<()> {
    let ahead = nodes.iter().filter(|(_, state)| state.has_data && !own.log.contains(&state.log));
    let ahead = ahead.max_by_key(|(_, state)| (state.log.end.offset, state.follows.is_none()));
    let refusing =
        nodes.iter().find(|(_, state)| state.has_data && state.objection == Some(Objection::Foreign));
    if let Some((replica, _)) = refusing.filter(|_| own.has_replicas && own.follows.is_none()) {
        bail!(
            "the node on this host has begun a new group, and {replica} has the data of an earlier one. To keep that data, stop \
             the nodes and sentinels of the new group now"
        );
    }
    match (&own.follows, ahead) {
        (Some(primary), _) => bail!(
            "this host should have the primary of {name}, but its node is a replica of {primary}. If a failover is running, try \
             again afterwards"
        ),
        (None, Some((other, state))) if !own.has_replicas && state.follows.is_none() => bail!(
            "this host would have the primary of {name}, but {other} is a primary with writes that the node here may lack. \
             Their logs do not show which data is newer, so compare it, and back up both. Make the other nodes replicas of \
             the one to keep, let the sentinels monitor it if there are any, and list its host first; then try again"
        ),
        (None, Some((replica, _))) if !own.has_replicas => bail!(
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

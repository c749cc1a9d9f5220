//! Decides which group this host joins and which node is its primary. A new group begins only if the hosts have none.

use std::collections::BTreeSet;

use anyhow::{Result, bail};

use super::survey::{NodeState, Survey};
use crate::client::{Fields, Lookup, TlsOptions};
use crate::container::Group;
use crate::host::{self, is_same_member};
use crate::sentinels;
use crate::suggest::Access;
use crate::topology::{DEFAULT_NAME, Endpoint};

/// The group after the command.
#[derive(Debug)]
pub(super) struct Plan {
    pub(super) name: String,
    /// The node of this host.
    pub(super) this: Endpoint,
    pub(super) primary: Endpoint,
    /// Whether the primary has replied, if it is on another host.
    pub(super) is_primary_up: bool,
    /// Number of hosts.
    pub(super) hosts: usize,
    /// Whether members are known by host names.
    pub(super) uses_names: bool,
}

impl Plan {
    pub(super) fn new(
        group: &Group,
        this: &Endpoint,
        own: &NodeState,
        survey: &mut Survey,
        password: &str,
        tls: &TlsOptions,
    ) -> Result<Plan> {
        let listed = &group.topology.nodes;
        let nodes = |survey: &Survey| -> Vec<(Endpoint, NodeState)> {
            let others = survey.nodes.iter().map(|node| (node.address.clone(), node.state.clone()));
            others.chain([(this.clone(), own.clone())]).collect()
        };
        let name = name(group.given_name(), listed, &nodes(survey), &survey.groups)?;
        let views: Vec<&Fields> = survey.groups.iter().filter(|group| group.text("name") == name).collect();
        let known = views.iter().map(|view| view.number("num-other-sentinels") + 1).max();
        let named = views
            .iter()
            .max_by_key(|view| view.number("config-epoch"))
            .and_then(|view| sentinels::endpoint(view));
        if let (None, Some(silent)) = (&named, survey.silent.first()) {
            bail!(
                "{silent} accepts connections but does not reply, so it may belong to a group. Stop it, or try again"
            );
        }
        let mut primary = named.map_or_else(|| primary_without_sentinels(listed, &nodes(survey)), Ok)?;
        // The group may have another address of this host than the list.
        let is_listed = listed.iter().any(|node| is_same_member(node, &primary));
        let is_alias = !is_listed && primary.port == this.port && host::is_local(&primary.host);
        if is_alias || is_same_member(&primary, this) {
            primary = this.clone();
            let other = survey.sentinels.iter().find(|sentinel| sentinel.group(&name).is_some());
            let access = other.map(|sentinel| Access {
                sentinel: sentinel.address.to_string(),
                name: Some(name.clone()),
                tls: tls.clone(),
                passwords: Vec::new(),
            });
            require_fit_primary(&name, own, &nodes(survey), access.as_ref())?;
        } else {
            survey.include(&primary, password)?;
        }
        let is_primary_up = survey.node(&primary).is_some();
        if survey.node(&primary).is_some_and(|node| node.state.is_open) {
            bail!(
                "the primary {primary} has no password, and its clients could not use a node that has one. Set requirepass and \
                 masterauth on all nodes and auth-pass on the sentinels first, or run this command on that host"
            );
        }
        let is_name = |node: &Endpoint| node.host.parse::<std::net::IpAddr>().is_err();
        Ok(Plan {
            name,
            this: this.clone(),
            is_primary_up,
            hosts: listed.len().max(known.unwrap_or(0)),
            uses_names: listed.iter().any(is_name) || is_name(&primary),
            primary,
        })
    }

    /// Whether the node of this host is a replica.
    pub(super) fn follows(&self) -> bool {
        self.primary != self.this
    }
}

/// Returns the name of the group: the given one, that under which sentinels monitor the listed nodes, or the default.
fn name(
    given: Option<&str>,
    listed: &[Endpoint],
    nodes: &[(Endpoint, NodeState)],
    groups: &[Fields],
) -> Result<String> {
    let ours: Vec<&Endpoint> =
        listed.iter().chain(nodes.iter().filter_map(|(_, node)| node.follows.as_ref())).collect();
    let is_ours = |group: &&Fields| {
        sentinels::endpoint(group)
            .is_some_and(|primary| ours.iter().any(|node| is_same_member(node, &primary)))
    };
    let all: BTreeSet<&str> = groups.iter().map(|group| group.text("name")).collect();
    let running: BTreeSet<&str> = groups.iter().filter(is_ours).map(|group| group.text("name")).collect();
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
        (None, None) if all.is_empty() || all.contains(DEFAULT_NAME) => DEFAULT_NAME,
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
    let with_data = nodes.iter().find(|(_, state)| state.has_data && state.follows.is_some());
    match (&own.follows, with_data) {
        (Some(primary), _) => bail!(
            "this host should have the primary of {name}, but its node is a replica of {primary}. If a failover is running, try \
             again afterwards"
        ),
        (None, Some((replica, _))) if !own.has_data && !own.has_replicas => bail!(
            "this host is still the primary of {name}, but its node is empty, and {replica} would lose its data by copying it. \
             {}; then try again",
            match access {
                Some(access) =>
                    format!("Wait for the failover, or start it with `{}`", access.suggest("failover")),
                None => format!("Send `REPLICAOF NO ONE` to {replica}"),
            }
        ),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(host: u8) -> Endpoint {
        Endpoint::new(&format!("10.0.0.{host}"), 6379)
    }

    fn node(host: u8, follows: Option<u8>, has_data: bool) -> (Endpoint, NodeState) {
        (at(host), NodeState { follows: follows.map(at), has_data, ..NodeState::default() })
    }

    #[test]
    fn running_group_keeps_its_name() {
        let choice = |given, groups: &[(&str, u8)]| {
            let group = |(name, host): &(&str, u8)| -> Fields {
                [("name", *name), ("ip", &at(*host).host), ("port", "6379")]
                    .map(|(k, v)| (k.into(), v.into()))
                    .into()
            };
            let groups: Vec<Fields> = groups.iter().map(group).collect();
            name(given, &[at(1), at(2)], &[node(2, Some(7), true)], &groups).unwrap_or_else(|e| e.to_string())
        };
        assert_eq!(choice(None, &[]), "mymaster");
        assert_eq!(choice(None, &[("shop", 2), ("mymaster", 9)]), "shop");
        assert_eq!(choice(None, &[("shop", 7)]), "shop", "the primary is not in the list");
        assert_eq!(choice(Some("new"), &[("shop", 9)]), "new");
        assert!(choice(Some("new"), &[("shop", 2)]).contains("already form the group shop"));
        assert!(choice(None, &[("shop", 9)]).contains("--name"));
    }

    #[test]
    fn nodes_without_sentinels_keep_their_primary() {
        let primary = |nodes: &[_]| primary_without_sentinels(&[at(1), at(2), at(3)], nodes).ok();
        assert_eq!(primary(&[node(3, None, false)]), Some(at(1)));
        assert_eq!(primary(&[node(1, None, false), node(2, None, true)]), Some(at(2)));
        assert_eq!(primary(&[node(1, None, true), node(2, None, true)]), Some(at(1)));
        assert_eq!(primary(&[node(1, None, false), node(2, Some(3), true)]), Some(at(3)));
        assert_eq!(primary(&[node(1, None, false), node(2, None, true), node(3, None, true)]), None);
    }

    #[test]
    fn empty_node_does_not_replace_the_primary() {
        let nodes = [node(2, Some(1), true)];
        let access = Access { sentinel: "10.0.0.2:26379".into(), ..Access::default() };
        let error = require_fit_primary("g", &NodeState::default(), &nodes, Some(&access)).unwrap_err();
        assert!(error.to_string().contains("`tanist failover --sentinel 10.0.0.2:26379`"), "{error}");
        assert!(require_fit_primary("g", &node(1, None, true).1, &nodes, None).is_ok());
        assert!(require_fit_primary("g", &NodeState::default(), &[node(2, Some(1), false)], None).is_ok());
    }
}

//! Connects to the nodes and sentinels of the other hosts, and observes them. Nothing is changed.
//!
//! A host that refuses the connection has not joined yet, or its services are stopped. One that cannot be reached or does not
//! reply may belong to a running group, which must not get a second primary. Any other failure stops the command.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::time::Duration;

use anyhow::{Context, Error, Result, bail};
use tanist_advice::changes::arrival::{self, Halt, Hosts, Plan};
use tanist_advice::deployment::{Listed, NodeState, SentinelState};
use tanist_client::{Client, sentinels};
use tanist_observation::{Absence, Cause, Monitored};
use tanist_runtime::connect::blocking::to_host;
use tanist_topology::Endpoint;

use super::login::{self, Login, Logins};
use super::service::Service;
use crate::host;
use crate::observe::{Hellos, node_with_history, sentinel_state, side_by_side};
use crate::sentinel_file::{former_replicas, is_example};
use crate::suggest::Access;

/// Time limit of each connection and reply.
const TIMEOUT: Duration = Duration::from_secs(3);

pub(super) struct OtherSentinel {
    pub(super) address: Endpoint,
    pub(super) client: Client,
    /// Whether it lists its groups to clients without a password.
    pub(super) is_public: bool,
    /// Whether they can also reconfigure it.
    pub(super) is_open: bool,
    pub(super) groups: Vec<Monitored>,
}

/// The observation of the hosts, and the connections to their members.
pub(super) struct Members {
    pub(super) hosts: Hosts,
    /// Each node of `hosts` has one.
    clients: BTreeMap<Endpoint, Client>,
    pub(super) sentinels: Vec<OtherSentinel>,
}

/// The text of the absence continues a sentence about the member.
type Reply<T> = Result<T, Absence>;

/// Connects without logging in.
pub(super) fn connect(address: &Endpoint) -> Result<Reply<Client>> {
    use ErrorKind::{AddrNotAvailable, ConnectionRefused, HostUnreachable, NetworkUnreachable, TimedOut};
    // The name of a host that does not run may have no address.
    if host::addresses(&address.host).is_empty() {
        return Ok(Err(Absence::new(Cause::Other, "has no address")));
    }
    match to_host(&address.host, address.port, TIMEOUT) {
        Ok(stream) => Ok(Ok(Client::over(stream, TIMEOUT)?)),
        Err(e) if e.kind() == ConnectionRefused => {
            Ok(Err(Absence::new(Cause::Refused, "refuses the connection")))
        }
        Err(e) if matches!(e.kind(), TimedOut | HostUnreachable | NetworkUnreachable | AddrNotAvailable) => {
            Ok(Err(Absence::new(Cause::Other, format!("cannot be reached ({})", e.kind()))))
        }
        Err(e) => Err(e.into()),
    }
}

fn ask<T>(address: &Endpoint, read: impl FnOnce(Client) -> Result<Reply<T>>) -> Result<Reply<T>> {
    match connect(address)?.map_or_else(|why| Ok(Err(why)), read) {
        Err(e) if kind(&e) == Some(ErrorKind::WouldBlock) => {
            Ok(Err(Absence::new(Cause::Silent, "accepts connections but does not reply")))
        }
        result => result,
    }
}

fn kind(error: &Error) -> Option<ErrorKind> {
    error.downcast_ref::<io::Error>().map(io::Error::kind)
}

/// Adds the usual remedy to the failure of a member, whose password is in `variable`.
pub(super) fn explain(error: Error, member: &str, variable: &str) -> Error {
    let hint = match kind(&error) {
        Some(ErrorKind::PermissionDenied) => {
            format!(
                "{member} rejects the password; set {variable} to the one that it has (for a named user, add --user or --sentinel-user)"
            )
        }
        _ if tanist_client::tls().is_some() => {
            format!(
                "{member} cannot be used with TLS; its configuration needs tls-port, tls-replication and the certificates"
            )
        }
        _ => format!("{member} cannot be used; if it requires TLS, add --tls and the certificates"),
    };
    error.context(hint)
}

/// Whether a sentinel has this node as the primary of a group.
pub(super) fn has_primary(group: &Monitored, node: &Endpoint) -> bool {
    host::is_same_member(&group.primary.address, node)
}

impl Members {
    /// Asks all hosts but this one. If the sentinels accept only the password of `redis-cli`, that becomes theirs.
    pub(super) fn of(
        listed: &[Endpoint],
        this: &Endpoint,
        own: &Service,
        logins: &mut Logins,
    ) -> Result<Members> {
        let mut all = Members::ask(listed, this, own, logins);
        if let Some(former) = logins.former.clone().filter(|_| !logins.is_separate)
            && all.as_ref().is_err_and(|e| kind(e) == Some(ErrorKind::PermissionDenied))
        {
            logins.sentinel.password = former;
            all = Members::ask(listed, this, own, logins).or(all);
        }
        all
    }

    fn ask(listed: &[Endpoint], this: &Endpoint, own: &Service, logins: &Logins) -> Result<Members> {
        let hosts = Hosts {
            listed: listed.to_vec(),
            this: this.clone(),
            own: NodeState::default(),
            own_groups: [own.groups(), &own.stored_groups()].concat(),
            are_stored: own.groups().is_empty(),
            nodes: Vec::new(),
            sentinels: Vec::new(),
            absent: Vec::new(),
            further: BTreeMap::new(),
            is_same_host: host::is_same,
            is_local: host::is_local,
        };
        let mut all = Members { hosts, clients: BTreeMap::new(), sentinels: Vec::new() };
        let mut nodes = Vec::from_iter(listed.iter().filter(|node| *node != this));
        for (at, reply) in side_by_side(&mut nodes, |at| (*at, ask_node(at, &logins.node))) {
            let reply = all.keep(at, reply?);
            all.hosts.add_node(at, reply);
        }
        let others = listed.iter().filter(|node| node.host != this.host);
        all.add_sentinels(&others.map(|node| Endpoint::new(&node.host, own.address.port)).collect(), logins)?;
        if own.groups().is_empty() && all.hosts.sentinels.is_empty() && all.hosts.nodes.is_empty() {
            // The replicas of the server that this host's node replaces would copy it, even if the list lacks them.
            for at in former_replicas().iter().filter(|at| !host::is_local(&at.host)) {
                if let Ok(Ok(node)) = ask_node(at, &logins.node).map(|reply| all.keep(at, reply))
                    && all.hosts.follows(&node, this)
                {
                    all.hosts.add_node(at, Ok(node));
                }
            }
        }
        if !all.hosts.are_monitored() {
            all.discover_sentinels(usize::from(!own.groups().is_empty()), logins)?;
        }
        Ok(all)
    }

    /// Stores the connection to a node, and returns its state.
    fn keep(&mut self, address: &Endpoint, reply: Reply<(NodeState, Client)>) -> Reply<NodeState> {
        let (state, client) = reply?;
        self.clients.insert(address.clone(), client);
        Ok(state)
    }

    /// Returns the connection to a node of `hosts`.
    pub(super) fn client(&mut self, node: &Endpoint) -> &mut Client {
        self.clients.get_mut(node).expect("each node that has replied has a connection")
    }

    fn add_sentinels(&mut self, addresses: &BTreeSet<Endpoint>, logins: &Logins) -> Result<()> {
        for (at, reply) in
            side_by_side(&mut Vec::from_iter(addresses), |at| (*at, ask_sentinel(at, &logins.sentinel)))
        {
            match reply? {
                Ok((states, sentinel)) => {
                    self.hosts.sentinels.extend(states.into_iter().map(|state| (at.clone(), state)));
                    self.sentinels.push(sentinel);
                }
                Err(why) => self.hosts.absent.push((at.clone(), why)),
            }
        }
        Ok(())
    }

    /// Adds the sentinels that monitor the nodes from other ports or hosts, if a node has more than the `own` one.
    fn discover_sentinels(&mut self, own: usize, logins: &Logins) -> Result<()> {
        let counts = self.hosts.nodes.iter().map(|(at, node)| (node.connected_sentinels, at));
        let Some((count, address)) = counts.max().filter(|(count, _)| *count > own) else { return Ok(()) };
        let Ok((_, client)) = ask_node(address, &logins.node)? else { return Ok(()) };
        let announced = Hellos::listen(client, count).0.into_iter().map(|(sentinel, _)| sentinel);
        let announced = announced.filter(|sentinel| !host::is_local(&sentinel.host)).collect();
        let before = self.sentinels.len();
        self.add_sentinels(&announced, logins)?;
        if let Some(sentinel) = announced.first().filter(|_| self.sentinels.len() == before) {
            bail!(
                "the sentinel {sentinel} monitors these nodes, but this host cannot reach it; check the firewall"
            );
        }
        Ok(())
    }

    /// Returns the plan, after reading the nodes that it depends on. `access` has the options for suggested commands.
    pub(super) fn plan(&mut self, name: Option<&str>, login: &Login, access: &Access) -> Result<Plan> {
        let invocation = |at: &Endpoint, name: &str| {
            Access { sentinel: at.to_string(), name: Some(name.to_owned()), ..access.clone() }.invocation()
        };
        loop {
            match Plan::new(self.hosts.clone(), name, invocation) {
                Ok((plan, hosts)) => {
                    self.hosts = hosts;
                    return Ok(plan);
                }
                Err(Halt::Rejection(rejection)) => return Err(rejection.into()),
                Err(Halt::Unasked(at)) => {
                    let reply = self.keep(&at, ask_node(&at, login)?);
                    self.hosts.further.insert(at, reply);
                }
            }
        }
    }

    /// Fails unless all members can take part in quorum commit, including the group's sentinels on hosts that are not listed.
    pub(super) fn require_tanist(&mut self, group: &str, login: &Login) -> Result<()> {
        for (at, node) in &self.hosts.nodes {
            arrival::require_tanist(at, &node.info.process)?;
        }
        let is_new =
            |at: &Endpoint| self.sentinels.iter().all(|known| !host::is_same_member(&known.address, at));
        let peers = self.hosts.views(group).take(1).flat_map(SentinelState::peers);
        let peers = peers.filter(|peer| !peer.is_unusable).filter_map(Listed::address).filter(is_new);
        let mut unlisted =
            Vec::from_iter(peers.filter_map(|at| Some(ask_sentinel(&at, login).ok()?.ok()?.1)));
        for sentinel in self.sentinels.iter_mut().chain(&mut unlisted) {
            arrival::require_tanist(&sentinel.address, &sentinel.client.process()?)?;
        }
        Ok(())
    }
}

fn ask_node(address: &Endpoint, login: &Login) -> Result<Reply<(NodeState, Client)>> {
    let read = |mut client: Client| {
        let greeting = client.call(&["PING"])?;
        // Such a node has no password, and so has not joined yet.
        if greeting.as_error().is_some_and(|error| error.starts_with(b"DENIED")) {
            return Ok(Err(Absence::new(Cause::Refused, "is in protected mode")));
        }
        // The default user may be left with `PING` alone, for probes.
        let is_open = greeting.as_error().is_none() && client.call(&["INFO", "server"])?.as_error().is_none();
        if !is_open {
            login.send(&mut client)?;
        }
        Ok(Ok((node_with_history(&mut client, is_open)?, client)))
    };
    ask(address, read).map_err(|e| explain(e, &format!("the node {address}"), "TANIST_PASSWORD"))
}

fn ask_sentinel(address: &Endpoint, login: &Login) -> Result<Reply<(Vec<SentinelState>, OtherSentinel)>> {
    let read = |client| {
        let mut sentinel = OtherSentinel::read(address, client, std::slice::from_ref(login))?;
        let states = sentinel.groups.iter().map(|group| match sentinel_state(&mut sentinel.client, group) {
            // The user may lack the permission for the lists, or the group was just removed.
            Err(e) if kind(&e) != Some(ErrorKind::WouldBlock) => {
                Ok(SentinelState { group: group.clone(), ..SentinelState::default() })
            }
            state => state,
        });
        Ok(Ok((states.collect::<Result<_>>()?, sentinel)))
    };
    ask(address, read).map_err(|e| explain(e, &format!("the sentinel {address}"), "TANIST_SENTINEL_PASSWORD"))
}

impl OtherSentinel {
    /// Logs in with the first of `logins` that the sentinel accepts, and reads its groups.
    pub(super) fn read(address: &Endpoint, mut client: Client, logins: &[Login]) -> Result<OtherSentinel> {
        let mut is_allowed = |words: &[&str]| match client.request(words) {
            Err(e) if e.kind() == ErrorKind::PermissionDenied => Ok(false),
            result => result.map(|_| true),
        };
        let is_public = is_allowed(&["SENTINEL", "MASTERS"])?;
        // No group has a comma in its name, so nothing is reset.
        let probe = client.call(&["SENTINEL", "RESET", ","])?;
        // Neither it nor its nodes have a password, so its host has not joined yet.
        let is_protected = probe.as_error().is_some_and(|error| error.starts_with(b"DENIED"));
        let is_open = probe.as_error().is_none();
        if !is_open && !is_protected {
            login::send_any(logins, &mut client)?;
        }
        let mut groups = sentinels::groups(&mut client).context("SENTINEL MASTERS")?;
        groups.retain(|group| !is_example(group) && !is_protected);

        Ok(OtherSentinel { address: address.clone(), client, is_public, is_open, groups })
    }

    /// Whether it has the primary of the plan for that group.
    pub(super) fn names_primary_of(&self, plan: &Plan) -> bool {
        self.group(&plan.name).is_some_and(|view| has_primary(view, &plan.primary))
    }

    /// Whether it lists a sentinel on this host for the group.
    pub(super) fn lists_this_host(&mut self, group: &str) -> bool {
        let peers = sentinels::members(&mut self.client, "SENTINELS", group).unwrap_or_default();
        peers.iter().any(|peer| host::is_local(&peer.address.host))
    }

    pub(super) fn group(&self, name: &str) -> Option<&Monitored> {
        self.groups.iter().find(|group| group.name == name)
    }
}

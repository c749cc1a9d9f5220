//! Asks the nodes and sentinels of the other hosts what they are. Nothing is changed.
//!
//! A host that refuses the connection has not joined yet, or its services are stopped. One that cannot be reached or does not
//! reply may belong to a running group, which must not get a second primary. Any other failure stops the command.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::time::Duration;

use anyhow::{Context, Error, Result, bail};
use tanist_observation::{History, Monitored};
use tanist_protocol::{Identity, Kinship, NodeRole, Objection, Standing};
use tanist_topology::Endpoint;

use super::login::{self, Login, Logins};
use super::plan::Plan;

use super::service::Service;
use crate::client::Client;
use crate::observe::Hellos;
use crate::sentinel_file::{former_replicas, is_example};
use crate::{host, sentinels};

/// Time limit of each connection and reply.
const TIMEOUT: Duration = Duration::from_secs(3);

/// What a node is.
#[derive(Clone, Debug, Default)]
pub(super) struct NodeState {
    /// The primary of a replica.
    pub(super) follows: Option<Endpoint>,
    /// Whether its link to that primary is up.
    pub(super) is_linked: bool,
    /// Whether it is receiving a full resync.
    pub(super) is_syncing: bool,
    /// After `tanist leave`: the host that had the primary of its former group.
    pub(super) detached_from: Option<String>,
    /// Whether it has no role, and so refuses commands that read or change data.
    pub(super) is_idle: bool,
    /// Whether it has keys or functions.
    pub(super) has_data: bool,
    /// Whether its directory has an append-only file that it does not use.
    pub(super) has_unused_file: bool,
    pub(super) has_replicas: bool,
    /// The number of sentinels that are connected to it. That is known only for the node of this host.
    pub(super) watchers: usize,
    /// Whether it needs no password.
    pub(super) is_open: bool,
    pub(super) standing: Standing,
    pub(super) identity: Option<Identity>,
    /// Why it refuses to copy the node at the address of its primary.
    pub(super) objection: Option<Objection>,
    /// Whether it has `replica-priority 0`, and so may have settings that do not suit a primary.
    pub(super) stays_replica: bool,
    /// The epoch that it has promised. It refuses a primary of an earlier one.
    pub(super) promised: u64,
    pub(super) log: History,
}

/// The result of a connection attempt.
pub(super) enum Presence<T> {
    Found(T),
    /// The host runs, and the member has not joined or is stopped.
    Refused,
    /// The member may run. The text continues a sentence about it.
    Unknown(String),
}

pub(super) struct OtherNode {
    pub(super) address: Endpoint,
    pub(super) state: NodeState,
    pub(super) client: Client,
}

pub(super) struct OtherSentinel {
    pub(super) address: Endpoint,
    pub(super) client: Client,
    /// Whether it lists its groups to clients without a password.
    pub(super) is_public: bool,
    /// Whether they can also reconfigure it.
    pub(super) is_open: bool,
    pub(super) groups: Vec<Monitored>,
}

#[derive(Default)]
pub(super) struct Survey {
    pub(super) nodes: Vec<OtherNode>,
    pub(super) sentinels: Vec<OtherSentinel>,
    /// The groups of all sentinels, once for each sentinel.
    pub(super) groups: Vec<Monitored>,
    /// The groups of this host's sentinel, also if it is stopped.
    pub(super) own_groups: Vec<Monitored>,
    /// Members that cannot be reached or do not reply, each with the rest of a sentence about it.
    pub(super) unknown: Vec<(Endpoint, String)>,
    /// Members whose hosts refuse the connection.
    pub(super) refused: Vec<Endpoint>,
}

/// Connects without logging in.
pub(super) fn connect(address: &Endpoint) -> Result<Presence<Client>> {
    use ErrorKind::{AddrNotAvailable, ConnectionRefused, HostUnreachable, NetworkUnreachable, TimedOut};
    // The name of a host that does not run may have no address.
    if host::addresses(&address.host).is_empty() {
        return Ok(Presence::Unknown("has no address".to_owned()));
    }
    // A host may be reachable at only some of its addresses.
    let mut presence = Presence::Refused;
    let mut has_refused = false;
    for ip in host::addresses(&address.host) {
        tanist_runtime::tls::note_host_name(ip, &address.host);
        match Client::connect((ip, address.port).into(), TIMEOUT) {
            Ok(client) => return Ok(Presence::Found(client)),
            Err(e) if e.kind() == ConnectionRefused => has_refused = true,
            Err(e)
                if matches!(e.kind(), TimedOut | HostUnreachable | NetworkUnreachable | AddrNotAvailable) =>
            {
                presence = Presence::Unknown(format!("cannot be reached ({})", e.kind()));
            }
            Err(e) => return Err(e.into()),
        }
    }
    Ok(if has_refused { Presence::Refused } else { presence })
}

impl<T> Presence<T> {
    fn and_then<U>(self, ask: impl FnOnce(T) -> Result<Presence<U>>) -> Result<Presence<U>> {
        match self {
            Presence::Found(member) => match ask(member) {
                Err(e) if kind(&e) == Some(ErrorKind::WouldBlock) => {
                    Ok(Presence::Unknown("accepts connections but does not reply".to_owned()))
                }
                result => result,
            },
            Presence::Refused => Ok(Presence::Refused),
            Presence::Unknown(why) => Ok(Presence::Unknown(why)),
        }
    }
}

fn kind(error: &Error) -> Option<ErrorKind> {
    error.downcast_ref::<io::Error>().map(io::Error::kind)
}

fn is_denied(error: &Error) -> bool {
    kind(error) == Some(ErrorKind::PermissionDenied)
}

/// Adds the usual remedy to the failure of a member, whose password is in `variable`.
pub(super) fn explain(error: Error, member: &str, variable: &str) -> Error {
    let hint = match kind(&error) {
        Some(ErrorKind::PermissionDenied) => {
            format!(
                "{member} rejects the password; set {variable} to the one that it has (for a named user, add --user or --sentinel-user)"
            )
        }
        _ if crate::client::tls().is_some() => {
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

impl NodeState {
    pub(super) fn read(node: &mut Client) -> io::Result<NodeState> {
        let (info, status) = (node.describe_with("debug")?, node.status()?);
        let (detached, primary): (Vec<_>, Vec<_>) =
            info.primary().into_iter().partition(|primary| primary.port == 0);

        Ok(NodeState {
            is_linked: info.is_linked(),
            is_syncing: info.is_syncing,
            detached_from: detached
                .into_iter()
                .next()
                .filter(|_| info.tanist_role == Some(NodeRole::Replica))
                .map(|at| at.host),
            follows: primary.into_iter().next().filter(|_| info.is_replica),
            is_idle: info.is_idle(),
            has_data: info.is_loading || info.has_data(),
            has_unused_file: info.has_unused_aof,

            has_replicas: info.connected_replicas > 0,
            watchers: 0,
            is_open: false,
            stays_replica: !info.may_lead(),
            standing: status.as_ref().map(|status| status.standing).unwrap_or_default(),
            promised: status.as_ref().map_or(0, |status| status.promised.epoch.0),
            identity: status.as_ref().and_then(|status| status.identity),
            objection: status.and_then(|status| status.objection),
            log: info.log,
        })
    }

    /// The greatest replica is most like its primary.
    fn rank(&self) -> impl Ord + use<> {
        (!self.stays_replica, self.log.end.offset)
    }

    /// Whether it has had users and settings as a member, which those of another replica must not replace.
    pub(super) fn has_been_member(&self) -> bool {
        !self.standing.is_blank() || self.has_data && self.follows.is_some()
    }

    pub(super) fn is_replica_of(&self, primary: &Endpoint) -> bool {
        self.follows.as_ref().is_some_and(|at| host::is_same_member(at, primary))
    }

    pub(super) fn kinship(&self, other: &NodeState) -> Kinship {
        Kinship::between(self.identity, other.identity)
    }

    /// Whether its log is a part or a branch of the other node's log, at most one promotion ago, and not of another group.
    pub(super) fn shares_log_with(&self, other: &NodeState) -> bool {
        self.kinship(other) != Kinship::Foreign && self.log.branches_from(&other.log)
    }

    /// Whether the two are of one group. Without sealed ids, their logs must have a common beginning.
    pub(super) fn is_related_to(&self, other: &NodeState) -> bool {
        match self.kinship(other) {
            Kinship::Unknown => self.log.is_related_to(&other.log),
            kinship => kinship == Kinship::Same,
        }
    }
}

impl Survey {
    /// Asks all hosts but this one. If the sentinels accept only the password of `redis-cli`, that becomes theirs.
    pub(super) fn of(
        listed: &[Endpoint],
        this: &Endpoint,
        own: &Service,
        logins: &mut Logins,
    ) -> Result<Survey> {
        let mut survey = Survey::ask(listed, this, own, logins);
        if let Some(former) = logins.former.clone().filter(|_| !logins.is_separate)
            && survey.as_ref().is_err_and(is_denied)
        {
            logins.sentinel.password = former;
            survey = Survey::ask(listed, this, own, logins).or(survey);
        }
        survey
    }

    fn ask(listed: &[Endpoint], this: &Endpoint, own: &Service, logins: &Logins) -> Result<Survey> {
        let hosts = listed.iter().filter(|node| node.host != this.host);
        let sentinels: BTreeSet<Endpoint> =
            hosts.map(|node| Endpoint::new(&node.host, own.address.port)).collect();
        let (nodes, sentinels) = std::thread::scope(|scope| {
            let nodes = listed.iter().filter(|node| *node != this);
            let nodes: Vec<_> = nodes.map(|at| (at, scope.spawn(|| ask_node(at, &logins.node)))).collect();
            let sentinels: Vec<_> =
                sentinels.iter().map(|at| (at, scope.spawn(|| ask_sentinel(at, &logins.sentinel)))).collect();
            let nodes: Vec<_> =
                nodes.into_iter().filter_map(|(at, thread)| Some((at, thread.join().ok()?))).collect();
            let sentinels: Vec<_> =
                sentinels.into_iter().filter_map(|(at, thread)| Some((at, thread.join().ok()?))).collect();
            (nodes, sentinels)
        });
        let own_groups = own.groups().to_vec();
        let mut survey = Survey { groups: own_groups.clone(), own_groups, ..Survey::default() };
        for (address, node) in nodes {
            survey.add_node(address, node?);
        }
        for (address, sentinel) in sentinels {
            survey.add_sentinel(address, sentinel?);
        }
        if survey.groups.is_empty() && survey.nodes.is_empty() {
            survey.discover_replicas(this, &logins.node);
        }
        survey.discover_sentinels(listed, logins)?;
        survey.add_stored(own.stored_groups());
        Ok(survey)
    }

    /// Adds the groups of this host's stopped sentinel. Its file may be old, so it names the primary only if no sentinel does.
    pub(super) fn add_stored(&mut self, groups: Vec<Monitored>) {
        if self.groups.is_empty() {
            self.groups.clone_from(&groups);
        }
        self.own_groups.extend(groups);
    }

    fn found<T>(&mut self, address: &Endpoint, presence: Presence<T>) -> Option<T> {
        match presence {
            Presence::Found(member) => return Some(member),
            Presence::Refused => self.refused.push(address.clone()),
            Presence::Unknown(why) => self.unknown.push((address.clone(), why)),
        }
        None
    }

    fn add_node(&mut self, address: &Endpoint, presence: Presence<OtherNode>) {
        let node = self.found(address, presence);
        self.nodes.extend(node);
    }

    fn add_sentinel(&mut self, address: &Endpoint, presence: Presence<OtherSentinel>) {
        if let Some(sentinel) = self.found(address, presence) {
            self.groups.extend(sentinel.groups.iter().cloned());
            self.sentinels.push(sentinel);
        }
    }

    /// Adds the replicas of the server that this host's node replaces. They would copy the new node, even if the list lacks them.
    fn discover_replicas(&mut self, this: &Endpoint, login: &Login) {
        for address in former_replicas().iter().filter(|address| !host::is_local(&address.host)) {
            if let Ok(Presence::Found(node)) = ask_node(address, login)
                && node.state.is_replica_of(this)
            {
                self.nodes.push(node);
            }
        }
    }

    /// Adds the sentinels that monitor the nodes from other ports or hosts, if none of those found so far does.
    fn discover_sentinels(&mut self, listed: &[Endpoint], logins: &Logins) -> Result<()> {
        let is_ours = |primary: &Endpoint| {
            listed.iter().any(|node| host::is_same_member(node, primary))
                || self.nodes.iter().any(|node| node.state.is_replica_of(primary))
        };
        if self
            .sentinels
            .iter()
            .flat_map(|sentinel| &sentinel.groups)
            .any(|group| is_ours(&group.primary.address))
        {
            return Ok(());
        }
        let counts =
            self.nodes.iter_mut().map(|node| (Hellos::senders(&mut node.client).unwrap_or(0), &node.address));
        let own = usize::from(!self.own_groups.is_empty());
        let Some((count, address)) = counts.max().filter(|(count, _)| *count > own) else { return Ok(()) };
        let Presence::Found(node) = ask_node(address, &logins.node)? else { return Ok(()) };
        let mut announced: BTreeSet<Endpoint> =
            Hellos::listen(node.client, count).0.into_iter().map(|(sentinel, _)| sentinel).collect();
        announced.retain(|sentinel| !host::is_local(&sentinel.host));
        let before = self.sentinels.len();
        for address in &announced {
            self.add_sentinel(address, ask_sentinel(address, &logins.sentinel)?);
        }
        match announced.first() {
            Some(sentinel) if self.sentinels.len() == before => {
                bail!(
                    "the sentinel {sentinel} monitors these nodes, but this host cannot reach it; check the firewall"
                )
            }
            _ => Ok(()),
        }
    }

    /// Returns the sentinels of a group that reply on other hosts than the listed ones, such as a host without a node.
    pub(super) fn unlisted_sentinels(&mut self, group: &str, login: &Login) -> Vec<OtherSentinel> {
        let peers = self
            .sentinels
            .iter_mut()
            .find_map(|s| sentinels::members(&mut s.client, "SENTINELS", group).ok());
        let is_new =
            |at: &Endpoint| self.sentinels.iter().all(|known| !host::is_same_member(&known.address, at));
        let peers = peers.iter().flatten().filter(|peer| peer.is_usable());
        let ask = |at: Endpoint| match ask_sentinel(&at, login) {
            Ok(Presence::Found(sentinel)) => Some(sentinel),
            _ => None,
        };
        peers.map(|peer| peer.address.clone()).filter(is_new).filter_map(ask).collect()
    }

    /// Adds a node of the group, if the list of hosts lacks it.
    pub(super) fn include(&mut self, address: &Endpoint, login: &Login) -> Result<()> {
        let has_refused = self.refused.iter().any(|at| host::is_same_member(at, address));
        if self.node(address).is_none() && !self.is_unknown(address) && !has_refused {
            self.add_node(address, ask_node(address, login)?);
        }
        Ok(())
    }

    /// Whether the other sentinels have a group with the name in this description by this host's sentinel, but with another
    /// primary and without that sentinel.
    pub(super) fn is_unknown_to_group(&mut self, own: &Monitored) -> bool {
        let views = || self.sentinels.iter().filter_map(|sentinel| sentinel.group(&own.name));
        views().any(|view| view.other_sentinels > 0)
            && !views().any(|view| has_primary(view, &own.primary.address))
            && !self.sentinels.iter_mut().any(|sentinel| sentinel.lists_this_host(&own.name))
    }

    /// Whether other sentinels monitor this primary, and none of them lists the one of this host.
    pub(super) fn is_new_to(&mut self, name: &str, primary: &Endpoint) -> bool {
        self.sentinels
            .iter()
            .filter_map(|sentinel| sentinel.group(name))
            .any(|view| has_primary(view, primary))
            && !self.sentinels.iter_mut().any(|sentinel| sentinel.lists_this_host(name))
    }

    /// Whether this host's sentinel has peers, and belongs to another group than the sentinels that monitor the primary of the
    /// plan. The logs do not show that if one group has begun with a copy of the other's data.
    pub(super) fn has_other_peers(&mut self, plan: &Plan) -> bool {
        let names_another =
            |group: &Monitored| group.other_sentinels > 0 && !plan.is_in_group(&group.primary.address, self);
        if !self.own_groups.iter().any(names_another) {
            return false;
        }
        let mut members: Vec<_> = self.sentinels.iter_mut().filter(|s| s.names_primary_of(plan)).collect();
        !members.is_empty() && !members.iter_mut().any(|sentinel| sentinel.lists_this_host(&plan.name))
    }

    pub(super) fn is_unknown(&self, address: &Endpoint) -> bool {
        self.unknown.iter().any(|(at, _)| host::is_same_member(at, address))
    }

    pub(super) fn node(&self, address: &Endpoint) -> Option<&OtherNode> {
        self.nodes.iter().find(|node| host::is_same_member(&node.address, address))
    }

    /// Returns the node whose users and settings are copied: the primary, or a replica while that does not reply.
    pub(super) fn model(&mut self, plan: &Plan) -> Option<&mut OtherNode> {
        let is_primary = |address: &Endpoint| host::is_same_member(address, &plan.primary);
        let nodes = self.nodes.iter_mut();
        let members = nodes
            .filter(|node| is_primary(&node.address) || node.state.follows.as_ref().is_some_and(is_primary));
        members.max_by_key(|node| (is_primary(&node.address), node.state.rank()))
    }

    /// The same for a new node that takes the place of the primary, with its files: one of that primary's replicas.
    pub(super) fn model_for_primary(&mut self, plan: &Plan, own: &NodeState) -> Option<&mut OtherNode> {
        if own.has_replicas {
            return None;
        }
        let is_model = |replica: &NodeState| {
            let is_tanist = !replica.log.starts.is_empty();
            replica.has_data && replica.is_replica_of(&plan.this) && (own.is_open || !is_tanist)
        };
        self.nodes.iter_mut().filter(|node| is_model(&node.state)).max_by_key(|node| node.state.rank())
    }
}

fn ask_node(address: &Endpoint, login: &Login) -> Result<Presence<OtherNode>> {
    let ask = |mut client: Client| {
        let greeting = client.call(&["PING"])?;
        // In protected mode, a node has no password and so has not joined yet.
        if greeting.as_error().is_some_and(|error| error.starts_with(b"DENIED")) {
            return Ok(Presence::Refused);
        }
        // The default user may be left with `PING` alone, for probes.
        let is_open = greeting.as_error().is_none() && client.call(&["INFO", "server"])?.as_error().is_none();
        if !is_open {
            login.send(&mut client)?;
        }
        let state = NodeState { is_open, ..NodeState::read(&mut client)? };
        Ok(Presence::Found(OtherNode { address: address.clone(), state, client }))
    };
    let node = connect(address).and_then(|presence| presence.and_then(ask));
    node.map_err(|e| explain(e, &format!("the node {address}"), "TANIST_PASSWORD"))
}

fn ask_sentinel(address: &Endpoint, login: &Login) -> Result<Presence<OtherSentinel>> {
    let ask = |client| OtherSentinel::read(address, client, std::slice::from_ref(login)).map(Presence::Found);
    let sentinel = connect(address).and_then(|presence| presence.and_then(ask));
    sentinel.map_err(|e| explain(e, &format!("the sentinel {address}"), "TANIST_SENTINEL_PASSWORD"))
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
        let is_open = is_allowed(&["SENTINEL", "RESET", ","])?;
        if !is_open {
            login::send_any(logins, &mut client)?;
        }
        let mut groups = sentinels::groups(&mut client).context("SENTINEL MASTERS")?;
        groups.retain(|group| !is_example(group));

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

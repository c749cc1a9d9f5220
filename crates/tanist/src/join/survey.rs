//! Asks the nodes and sentinels of the other hosts what they are. Nothing is changed.
//!
//! A host that refuses the connection has not joined yet. Any other failure stops the command: a group that cannot be seen
//! would get a second primary.

use std::io::{self, ErrorKind};
use std::time::Duration;

use anyhow::{Context, Error, Result, bail};

use super::Passwords;
use super::plan::Plan;
use crate::client::{Client, Fields, Lookup};
use crate::topology::{Endpoint, Topology};
use crate::{host, sentinels};

/// Time limit of each connection and reply.
const TIMEOUT: Duration = Duration::from_secs(3);

/// What a node is.
#[derive(Clone, Debug, Default)]
pub(super) struct NodeState {
    /// The primary of a replica.
    pub(super) follows: Option<Endpoint>,
    pub(super) has_data: bool,
    pub(super) has_replicas: bool,
    /// Whether it needs no password.
    pub(super) is_open: bool,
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
    pub(super) groups: Vec<Fields>,
}

#[derive(Default)]
pub(super) struct Survey {
    pub(super) nodes: Vec<OtherNode>,
    pub(super) sentinels: Vec<OtherSentinel>,
    /// The groups of all sentinels, once for each sentinel.
    pub(super) groups: Vec<Fields>,
    /// Members that accept a connection and do not reply.
    pub(super) silent: Vec<Endpoint>,
}

/// Connects without logging in. Returns `None` if nothing listens there, or the host cannot be reached.
pub(super) fn connect(address: &Endpoint) -> Result<Option<Client>> {
    use ErrorKind::{AddrNotAvailable, ConnectionRefused, HostUnreachable, NetworkUnreachable, TimedOut};
    // The name of a host that does not run may have no address.
    if host::addresses(&address.host).is_empty() {
        return Ok(None);
    }
    match address.login_within(TIMEOUT, None) {
        Err(e)
            if matches!(
                kind(&e),
                Some(ConnectionRefused | TimedOut | HostUnreachable | NetworkUnreachable | AddrNotAvailable)
            ) =>
        {
            Ok(None)
        }
        result => result.map(Some),
    }
}

fn kind(error: &Error) -> Option<ErrorKind> {
    error.downcast_ref::<io::Error>().map(io::Error::kind)
}

pub(super) fn is_denied(error: &Error) -> bool {
    kind(error) == Some(ErrorKind::PermissionDenied)
}

/// Adds the usual remedy to the failure of a member, whose password is in `variable`.
pub(super) fn explain(error: Error, member: &str, variable: &str) -> Error {
    let hint = match kind(&error) {
        Some(ErrorKind::PermissionDenied) => {
            format!("{member} rejects the password; set {variable} to the one that it has")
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

/// Whether the sentinel's description is that of the example in the packages, which monitors the node beside it.
pub(super) fn is_example(group: &Fields) -> bool {
    host::is_loopback(group.text("ip"))
}

impl NodeState {
    pub(super) fn read(node: &mut Client) -> io::Result<NodeState> {
        let info = node.info("replication")?;
        let primary = Endpoint::new(info.text("master_host"), info.text("master_port").parse().unwrap_or(0));
        let is_loading = node.info("persistence")?.text("loading") == "1";
        Ok(NodeState {
            follows: (info.text("role") == "slave" && primary.port != 0).then_some(primary),
            has_data: is_loading || node.info("keyspace")?.keys().any(|name| name.starts_with("db")),
            has_replicas: info.number("connected_slaves") > 0,
            is_open: false,
        })
    }
}

impl Survey {
    /// Asks all hosts but this one. If the sentinels accept only the password of `redis-cli`, that becomes theirs.
    pub(super) fn of(topology: &Topology, this: &Endpoint, passwords: &mut Passwords) -> Result<Survey> {
        let mut survey = Survey::ask(topology, this, passwords);
        if let Some(former) = passwords.former.clone().filter(|_| !passwords.is_separate)
            && survey.as_ref().is_err_and(is_denied)
        {
            passwords.sentinel = former;
            survey = Survey::ask(topology, this, passwords).or(survey);
        }
        survey
    }

    fn ask(topology: &Topology, this: &Endpoint, passwords: &Passwords) -> Result<Survey> {
        let (nodes, sentinels) = std::thread::scope(|scope| {
            let nodes = topology.nodes.iter().filter(|node| *node != this);
            let nodes: Vec<_> = nodes.map(|at| (at, scope.spawn(|| ask_node(at, &passwords.node)))).collect();
            let sentinels = topology.sentinels.iter().filter(|sentinel| sentinel.host != this.host);
            let sentinels: Vec<_> =
                sentinels.map(|at| (at, scope.spawn(|| ask_sentinel(at, &passwords.sentinel)))).collect();
            let nodes: Vec<_> =
                nodes.into_iter().filter_map(|(at, thread)| Some((at, thread.join().ok()?))).collect();
            let sentinels: Vec<_> =
                sentinels.into_iter().filter_map(|(at, thread)| Some((at, thread.join().ok()?))).collect();
            (nodes, sentinels)
        });
        let mut survey = Survey::default();
        for (address, node) in nodes {
            let node = survey.unless_silent(address, node);
            survey
                .nodes
                .extend(node.map_err(|e| explain(e, &format!("the node {address}"), "TANIST_PASSWORD"))?);
        }
        for (address, sentinel) in sentinels {
            let sentinel = survey.unless_silent(address, sentinel);
            let explain = |e| explain(e, &format!("the sentinel {address}"), "TANIST_SENTINEL_PASSWORD");
            survey.sentinels.extend(sentinel.map_err(explain)?);
        }
        survey.groups = survey.sentinels.iter().flat_map(|sentinel| sentinel.groups.clone()).collect();
        Ok(survey)
    }

    fn unless_silent<T>(&mut self, address: &Endpoint, reply: Result<Option<T>>) -> Result<Option<T>> {
        if reply.as_ref().is_err_and(|e| kind(e) == Some(ErrorKind::WouldBlock)) {
            self.silent.push(address.clone());
            return Ok(None);
        }
        reply
    }

    /// Adds the primary, if the list of hosts lacks it.
    pub(super) fn include(&mut self, primary: &Endpoint, password: &str) -> Result<()> {
        if self.node(primary).is_none() && !self.silent.contains(primary) {
            let node = self.unless_silent(primary, ask_node(primary, password));
            self.nodes
                .extend(node.map_err(|e| explain(e, &format!("the primary {primary}"), "TANIST_PASSWORD"))?);
        }
        Ok(())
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
        members.max_by_key(|node| is_primary(&node.address))
    }
}

fn ask_node(address: &Endpoint, password: &str) -> Result<Option<OtherNode>> {
    let Some(mut client) = connect(address)? else { return Ok(None) };
    let greeting = client.call(&["PING"])?;
    // In protected mode, a node has no password and so has not joined yet.
    if greeting.as_error().is_some_and(|error| error.starts_with(b"DENIED")) {
        return Ok(None);
    }
    client.authenticate(Some(password))?;
    let state = NodeState { is_open: greeting.as_error().is_none(), ..NodeState::read(&mut client)? };
    Ok(Some(OtherNode { address: address.clone(), state, client }))
}

fn ask_sentinel(address: &Endpoint, password: &str) -> Result<Option<OtherSentinel>> {
    let Some(client) = connect(address)? else { return Ok(None) };
    OtherSentinel::read(address, client, password).map(Some)
}

impl OtherSentinel {
    pub(super) fn read(address: &Endpoint, mut client: Client, password: &str) -> Result<OtherSentinel> {
        let mut is_allowed = |words: &[&str]| match client.request(words) {
            Err(e) if e.kind() == ErrorKind::PermissionDenied => Ok(false),
            result => result.map(|_| true),
        };
        let is_public = is_allowed(&["SENTINEL", "MASTERS"])?;
        // No group has a comma in its name, so nothing is reset.
        let is_open = is_allowed(&["SENTINEL", "RESET", ","])?;
        client.authenticate(Some(password))?;
        let mut groups = sentinels::groups(&mut client).context("SENTINEL MASTERS")?;
        groups.retain(|group| !is_example(group));
        if groups.iter().any(|group| sentinels::endpoint(group).is_none()) {
            bail!("it lists a group without an address");
        }
        Ok(OtherSentinel { address: address.clone(), client, is_public, is_open, groups })
    }

    pub(super) fn group(&self, name: &str) -> Option<&Fields> {
        self.groups.iter().find(|group| group.text("name") == name)
    }
}

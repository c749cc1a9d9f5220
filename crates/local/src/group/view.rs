//! Queries all members of a group and checks whether they agree.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use tanist_admin::cluster::{Listed, Survey};
use tanist_admin::observe::node_state;
use tanist_admin::suggest::command;
use tanist_advice::deployment::NodeState;
use tanist_client::{Client, connect, fields, items, sentinels, text};
use tanist_observation::{Absence, Cause, Info, Listing, Monitored, Process};
use tanist_protocol::report::QuorumStatus;
use tanist_protocol::{LinkState, MAX_WITNESSES, NodeRole};
use tanist_topology::Kind;

use super::DRILLED_SLOT;
use super::layout::{Layout, Member, reported_at};
use crate::process::Program;

/// State that a node reports.
#[derive(Clone, Debug)]
pub struct NodeView {
    /// `node-1`.
    pub label: String,
    /// Its address.
    pub addr: SocketAddr,
    /// Process id while it is running.
    pub pid: Option<i32>,
    /// Whether it replied.
    pub answers: bool,
    /// The error if the node denies `tanist` access.
    pub refuses: Option<String>,
    /// `primary`, `replica`, `idle`, or empty without a reply.
    pub role: String,
    /// Replication offset: the end of the log on a primary, the applied position on a replica.
    pub offset: Option<u64>,
    /// Bytes behind the primary.
    pub lag: Option<u64>,
    /// A replica's link to its primary: `up` or `down`.
    pub link: String,
    /// Address of a replica's primary.
    pub follows: Option<SocketAddr>,
    /// Addresses of the replicas that are online on this primary.
    pub online: Vec<SocketAddr>,
    /// The node's flags on the sentinels, such as `slave` or `s_down,slave`; if they differ, all of them.
    pub flags: String,
    /// Name and version of the server.
    pub version: String,
    /// `Some` while it loads its data, with the loaded percentage if it is known.
    pub loading: Option<Option<f64>>,
    /// Bytes read so far from its file or from the primary's snapshot. Shows progress.
    pub progress: u64,
    /// Quorum commit, if this is the primary of a group that uses it.
    pub quorum: Option<QuorumStatus>,
    /// Why it is a primary with `quorum-commit auto` and without members.
    pub no_quorum_commit: Option<String>,
}

/// State of the group that a sentinel reports.
#[derive(Clone, Debug)]
pub struct SentinelView {
    /// `sentinel-1`.
    pub label: String,
    /// Its address.
    pub addr: SocketAddr,
    /// Process id while it is running.
    pub pid: Option<i32>,
    /// Whether it replied.
    pub answers: bool,
    /// Address of the primary.
    pub primary: Option<SocketAddr>,
    /// Flags of the primary.
    pub flags: String,
    /// Flags of the replicas.
    pub replicas: BTreeMap<SocketAddr, String>,
    /// Flags of the other sentinels.
    pub sentinels: BTreeMap<SocketAddr, String>,
    /// Configuration epoch of the group.
    pub config_epoch: u64,
}

/// State of the whole group.
#[derive(Clone, Debug, Default)]
pub struct View {
    /// The group's directory.
    pub dir: PathBuf,
    /// Data nodes in order.
    pub nodes: Vec<NodeView>,
    /// Sentinels in order.
    pub sentinels: Vec<SentinelView>,
    /// Number of witnesses that a primary of two nodes will get, as far as the program of the sentinels is known.
    pub expected_witnesses: usize,
    /// What the nodes of a cluster report.
    pub cluster: Option<Survey>,
}

impl NodeView {
    /// Creates the view of a node that has not replied.
    pub fn new(label: &str, addr: SocketAddr) -> NodeView {
        NodeView {
            label: label.to_owned(),
            addr,
            pid: None,
            answers: false,
            refuses: None,
            role: String::new(),
            offset: None,
            lag: None,
            link: String::new(),
            follows: None,
            online: Vec::new(),
            flags: String::new(),
            version: String::new(),
            loading: None,
            progress: 0,
            quorum: None,
            no_quorum_commit: None,
        }
    }

    /// Describes the progress if the node is loading its data.
    pub fn loading_text(&self) -> Option<String> {
        let label = &self.label;
        Some(match self.loading? {
            Some(percent) => format!("{label} is loading its data ({percent:.0} %)"),
            None => format!("{label} is loading its data"),
        })
    }
}

impl SentinelView {
    /// Creates the view of a sentinel that has not replied.
    pub fn new(label: &str, addr: SocketAddr) -> SentinelView {
        SentinelView {
            label: label.to_owned(),
            addr,
            pid: None,
            answers: false,
            primary: None,
            flags: String::new(),
            replicas: BTreeMap::new(),
            sentinels: BTreeMap::new(),
            config_epoch: 0,
        }
    }
}

impl View {
    /// Returns the node that others report at `addr`.
    pub fn node_at(&self, addr: SocketAddr) -> Option<&NodeView> {
        reported_at(&self.nodes, |node| node.addr, addr)
    }

    /// Describes an access error and its remedy, if there is one. Waiting does not help then.
    pub fn refusal(&self) -> Option<String> {
        let (node, error) = self.nodes.iter().find_map(|n| Some((n, n.refuses.as_ref()?)))?;
        Some(format!(
            "{} refuses this command: {error}. `tanist` logs in as the user 'default', with the password of the \
             'requirepass' directive if there is one. After a change of that password, give `tanist up` the option \
             --directive 'requirepass PASSWORD'. Otherwise enable that user, and give it the permissions that replicas, \
             sentinels and `tanist` need",
            node.label
        ))
    }

    /// Whether any member is running.
    pub fn runs(&self) -> bool {
        self.nodes.iter().any(|n| n.pid.is_some() || n.answers)
            || self.sentinels.iter().any(|s| s.pid.is_some() || s.answers)
    }

    /// Returns the state of quorum commit, if the group uses it.
    pub fn quorum(&self) -> Option<&QuorumStatus> {
        // Each shard of a cluster has its own.
        if self.cluster.is_some() {
            return None;
        }
        // A former primary may not know yet that it has a successor.
        let named = self.named_primary().ok().and_then(|primary| self.node_at(primary)).map(|node| node.addr);
        let reporting = self.nodes.iter().filter(|node| node.quorum.is_some());
        reporting.max_by_key(|node| Some(node.addr) == named)?.quorum.as_ref()
    }

    /// Whether all nodes are ready, and the group or a shard of the cluster has no primary.
    pub fn leaderless(&self) -> bool {
        self.nodes.iter().all(|n| n.answers && n.loading.is_none()) && self.lacks_primary()
    }

    /// Whether the group or a shard of the cluster has no node that replies as its primary.
    pub fn lacks_primary(&self) -> bool {
        match &self.cluster {
            Some(cluster) if !cluster.map.nodes().is_empty() => cluster.leaderless().next().is_some(),
            _ => self.nodes.iter().all(|n| n.role != "primary"),
        }
    }

    /// Returns a primary and the nodes that follow it; in a group, all nodes.
    pub fn shard_of(&self, primary: SocketAddr) -> Vec<SocketAddr> {
        let belongs =
            |n: &&NodeView| self.cluster.is_none() || n.addr == primary || n.follows == Some(primary);
        self.nodes.iter().filter(belongs).map(|n| n.addr).collect()
    }

    /// Returns the primary if all members agree; else the reason why they do not. In a cluster it is that of the
    /// [`DRILLED_SLOT`].
    pub fn agreement(&self) -> Result<SocketAddr, String> {
        if !self.runs() {
            return Err(format!("the group is not running; `{}` starts it", command("up", &self.dir)));
        }
        if let Some(why) = self.nodes.iter().find_map(NodeView::loading_text) {
            return Err(why);
        }
        if let Some(cluster) = &self.cluster {
            let silent = self.nodes.iter().find(|n| !n.answers).map(|n| self.silence(&n.label));
            let is_unlisted =
                |n: &&NodeView| cluster.map.nodes().iter().all(|node| node.address != n.addr.to_string());
            // Once all slots are served, such a node has been removed on purpose.
            let unlisted = self.nodes.iter().find(is_unlisted).filter(|_| cluster.map.unassigned() > 0);
            let unlisted = || unlisted.map(|n| format!("{} is not in the cluster", n.label));
            return silent
                .or_else(unlisted)
                .or_else(|| cluster.disagreement())
                .map_or_else(|| self.named_primary(), Err);
        }
        let primary = self.named_primary()?;
        self.nodes_follow(primary)?;
        self.sentinels_know_all(primary)?;
        self.witnesses_are_ready()?;
        Ok(primary)
    }

    /// A group of two survives a failure only with its witnesses, and with both nodes in sync.
    fn witnesses_are_ready(&self) -> Result<(), String> {
        let Some(quorum) = self.quorum() else { return Ok(()) };
        let (Some(connected), expected) = (quorum.witnesses_connected, self.expected_witnesses) else {
            return Ok(());
        };
        match quorum.has_single_copy() {
            true if self.nodes.len() > 1 => Err("the replica is not in sync yet".to_owned()),
            _ if connected < expected => Err(format!("{connected} of {expected} witnesses are connected")),
            _ => Ok(()),
        }
    }

    /// Returns the primary that all sentinels name.
    pub fn named_primary(&self) -> Result<SocketAddr, String> {
        if let Some(cluster) = &self.cluster {
            let owner = cluster.agreed_owner(DRILLED_SLOT).and_then(|owner| owner.address.parse().ok());
            return owner.ok_or_else(|| "the nodes name different primaries".to_owned());
        }
        let mut named = None;
        for s in &self.sentinels {
            let Some(primary) = s.primary else {
                if !s.answers {
                    return Err(self.silence(&s.label));
                }
                return Err(format!("{} names no primary", s.label));
            };
            if named.is_some_and(|n| n != primary) {
                return Err("the sentinels name different primaries".to_owned());
            }
            named = Some(primary);
        }
        named.ok_or_else(|| "the group has no sentinels".to_owned())
    }

    /// Returns the sentence about a member that does not reply, which also names all others.
    fn silence(&self, label: &str) -> String {
        let nodes = self.nodes.iter().filter(|node| !node.answers).map(|node| &*node.label);
        let sentinels = self.sentinels.iter().filter(|one| !one.answers).map(|one| &*one.label);
        match Vec::from_iter(nodes.chain(sentinels).filter(|other| *other != label)).join(", ") {
            others if others.is_empty() => format!("{label} does not answer"),
            others => format!("{label} does not answer, nor {others}"),
        }
    }

    fn nodes_follow(&self, primary: SocketAddr) -> Result<(), String> {
        let named = self.node_at(primary).map(|node| node.addr);
        for node in &self.nodes {
            let label = &node.label;
            if let Some(error) = &node.refuses {
                return Err(format!("{label} refuses this command: {error}"));
            }
            if !node.answers {
                return Err(self.silence(label));
            }
            if Some(node.addr) == named {
                if node.role != "primary" {
                    return Err(format!("{label} should be the primary, but its role is {}", node.role));
                }
                continue;
            }
            let follows = node.follows.and_then(|addr| self.node_at(addr)).map(|node| node.addr);
            if node.role != "replica" || follows.is_none() || follows != named {
                return Err(format!("{label} does not follow {primary} yet"));
            }
            if node.link != "up" {
                return Err(format!("{label} is not in sync yet"));
            }
        }
        let online = self.node_at(primary).map_or(0, |node| node.online.len());
        if online + 1 != self.nodes.len() {
            return Err(format!("{online} of {} replicas online", self.nodes.len() - 1));
        }
        Ok(())
    }

    fn sentinels_know_all(&self, primary: SocketAddr) -> Result<(), String> {
        let epoch = self.sentinels.first().map_or(0, |s| s.config_epoch);
        let named = self.node_at(primary).map(|node| node.addr);
        for s in &self.sentinels {
            let label = &s.label;
            if s.flags != "master" {
                return Err(format!("{label} sees the primary as {}", s.flags));
            }
            if s.config_epoch != epoch {
                return Err(format!("{label} has another configuration epoch"));
            }
            for node in self.nodes.iter().filter(|n| Some(n.addr) != named) {
                match s.replicas.get(&node.addr).map(String::as_str) {
                    Some("slave") => {}
                    Some(flags) => return Err(format!("{label} sees {} as {flags}", node.label)),
                    None => return Err(format!("{label} does not know {} yet", node.label)),
                }
            }
            for other in self.sentinels.iter().filter(|o| o.addr != s.addr) {
                match s.sentinels.get(&other.addr).map(String::as_str) {
                    // The flag `master_down` is what the other sentinel last reported, and stays for seconds after it
                    // has changed. Its current state is checked above.
                    Some("sentinel" | "sentinel,master_down") => {}
                    Some(flags) => return Err(format!("{label} sees {} as {flags}", other.label)),
                    None => return Err(format!("{label} does not know {} yet", other.label)),
                }
            }
        }
        Ok(())
    }
}

/// Queries all members over persistent connections.
#[derive(Debug)]
pub struct Watcher {
    connections: BTreeMap<SocketAddr, Client>,
    timeout: Duration,
}

impl Watcher {
    /// A member that does not reply within `timeout` counts as unreachable.
    pub fn new(timeout: Duration) -> Watcher {
        Watcher { connections: BTreeMap::new(), timeout }
    }

    /// Queries all members.
    pub fn poll(&mut self, layout: &Layout) -> View {
        let mut view = View { dir: layout.dir.clone(), ..View::default() };
        let mut states = BTreeMap::new();
        for member in &layout.members {
            match member.kind {
                Kind::Node => view.nodes.push(self.node(layout, member, &mut states)),
                Kind::Sentinel => view.sentinels.push(self.sentinel(layout, member)),
            }
        }
        if layout.sentinel == Program::Own && view.sentinels.len() >= MAX_WITNESSES {
            view.expected_witnesses = MAX_WITNESSES;
        }
        if layout.is_cluster() {
            view.cluster = Some(survey(layout, states));
        }
        finish(&mut view);
        view
    }

    /// Also adds what the node has replied to `states`.
    fn node(
        &mut self,
        layout: &Layout,
        member: &Member,
        states: &mut BTreeMap<String, NodeState>,
    ) -> NodeView {
        let (mut node, address) = (NodeView::new(&member.label(), member.addr()), member.addr().to_string());
        node.pid = member.alive().then(|| member.process.map(|p| p.pid)).flatten();
        match self.ask(layout, member, |c| node_state(c, &address)) {
            Ok(state) if node.pid.is_some() || is_member(layout, member, &state.info.process) => {
                read_info(&mut node, &state.info);
                states.insert(address, state);
            }
            Err(e) if node.pid.is_some() && e.kind() == ErrorKind::PermissionDenied => {
                node.refuses = Some(e.to_string());
            }
            _ => {}
        }
        node
    }

    fn sentinel(&mut self, layout: &Layout, member: &Member) -> SentinelView {
        let mut view = SentinelView::new(&member.label(), member.addr());
        view.pid = member.alive().then(|| member.process.map(|p| p.pid)).flatten();
        let name = layout.name.clone();
        let answers = self.ask(layout, member, |c| {
            // It may lack the group.
            let group = Monitored::read(&fields(&c.call(&["SENTINEL", "MASTER", &name])?)).ok();
            let mut list =
                |kind| group.as_ref().map_or(Ok(Vec::new()), |_| sentinels::members(c, kind, &name));
            let lists = [list("REPLICAS")?, list("SENTINELS")?].map(|members| peers(layout, members));
            let named = c.call(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", &name])?;
            Ok((group, lists, addr(&named), c.process()?))
        });
        let is_own = |process: &_| view.pid.is_some() || is_member(layout, member, process);
        if let Some((group, lists, named, _)) = answers.ok().filter(|a| is_own(&a.3)) {
            view.answers = true;
            view.primary = named;
            (view.flags, view.config_epoch) =
                group.map(|group| (group.primary.flags, group.epoch)).unwrap_or_default();
            [view.replicas, view.sentinels] = lists;
        }
        view
    }

    fn ask<T>(
        &mut self,
        layout: &Layout,
        member: &Member,
        request: impl Fn(&mut Client) -> std::io::Result<T>,
    ) -> std::io::Result<T> {
        // A connection from before a restart fails once; retry with a new one.
        let existing = self.connections.remove(&member.addr());
        let connect = || layout.login_within(member, self.timeout);
        let mut may_retry = existing.is_some();
        let mut client = existing.map_or_else(connect, Ok)?;
        loop {
            match request(&mut client) {
                Ok(reply) => {
                    self.connections.insert(member.addr(), client);
                    return Ok(reply);
                }
                Err(_) if may_retry => {
                    may_retry = false;
                    client = connect()?;
                }
                Err(e) => return Err(e),
            }
        }
    }
}

/// Returns the survey of a cluster whose nodes have replied with these states.
fn survey(layout: &Layout, mut states: BTreeMap<String, NodeState>) -> Survey {
    let maps = states.values().filter_map(|state| Some(&state.cluster.as_ref()?.map));
    let map = maps.max_by_key(|map| (map.nodes().len(), map.unassigned() == 0)).cloned().unwrap_or_default();
    // Users may have added nodes of their own.
    let is_added = |node: &&Listed| node.address.parse().is_ok_and(|addr| layout.at(addr).is_none());
    for Listed { address, .. } in map.nodes().iter().filter(is_added) {
        let client = connect(address, layout.password(Kind::Node)).ok();
        states.extend(
            client.and_then(|mut client| Some((address.clone(), node_state(&mut client, address).ok()?))),
        );
    }
    let silent = Absence::new(Cause::Silent, "it does not answer");
    Survey::new(map.clone(), map.nodes().iter().map(|node| states.get(&node.address).ok_or(&silent)))
}

/// Whether the reply is from this member and not from another group on the same port. Needed for processes of other
/// users, whose details in `/proc` are not readable.
fn is_member(layout: &Layout, member: &Member, process: &Process) -> bool {
    process.config_file.as_ref().is_some_and(|file| *file == layout.conf(member).to_string_lossy())
}

/// Returns the name and version of a server.
pub fn version(process: &Process) -> String {
    format!("{:?} {}", process.program(), process.version().unwrap_or_default()).to_lowercase()
}

fn read_info(node: &mut NodeView, info: &Info) {
    node.answers = true;
    node.loading = info.is_loading.then_some(info.loaded_percent);
    node.progress = info.loaded_bytes.into_iter().chain(info.resync_bytes).sum();
    node.version = version(&info.process);
    let role =
        info.tanist_role.unwrap_or(if info.is_replica { NodeRole::Replica } else { NodeRole::Primary });
    node.role = role.word().to_owned();
    node.offset = Some(info.log_end());
    node.quorum.clone_from(&info.quorum);
    node.no_quorum_commit.clone_from(&info.no_quorum_commit);
    node.link = info.link.map_or("", LinkState::word).to_owned();
    node.follows = info.primary().and_then(|primary| parse_addr(&primary.host, &primary.port.to_string()));
    // Replicas can be known by host names, which are not looked up.
    let online = info.replicas.iter().filter(|replica| replica.is_online).map(|replica| &replica.address);
    node.online = online
        .map(|at| SocketAddr::new(at.host.parse().unwrap_or(Ipv4Addr::UNSPECIFIED.into()), at.port))
        .collect();
}

/// Computes the replicas' lag, and the sentinels' flags of each node or the slots of its shard.
fn finish(view: &mut View) {
    if let Some(cluster) = &view.cluster {
        for shard in cluster.shards() {
            for status in &shard.nodes {
                if let Some(node) = view.nodes.iter_mut().find(|node| node.addr.to_string() == status.address)
                {
                    (node.lag, node.flags) = (status.lag, shard.name.clone());
                }
            }
        }
        return;
    }
    let end = view.nodes.iter().filter(|n| n.role == "primary").filter_map(|n| n.offset).max();
    let named = |s: &SentinelView| s.primary.and_then(|primary| view.node_at(primary)).map(|node| node.addr);
    let named: Vec<Option<SocketAddr>> = view.sentinels.iter().map(named).collect();
    for node in &mut view.nodes {
        if node.role == "replica" {
            node.lag = end.zip(node.offset).map(|(end, at)| end.saturating_sub(at));
        }
        let mut flags: Vec<&str> = Vec::new();
        for (s, primary) in view.sentinels.iter().zip(&named) {
            let node_flags = if *primary == Some(node.addr) {
                Some(s.flags.as_str())
            } else {
                s.replicas.get(&node.addr).map(String::as_str)
            };
            flags.extend(node_flags.filter(|f| !flags.contains(f)));
        }
        node.flags = flags.join(" | ");
    }
}

fn peers(layout: &Layout, members: Vec<Listing>) -> BTreeMap<SocketAddr, String> {
    let of = |Listing { address: at, flags, .. }: Listing| {
        // A host name is only looked up if the port does not identify the member.
        let unknown = SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), at.port);
        let addr = match at.host.parse::<IpAddr>() {
            Ok(ip) => SocketAddr::new(ip, at.port),
            Err(_) if layout.reported_at(unknown).is_some() => unknown,
            Err(_) => parse_addr(&at.host, &at.port.to_string()).unwrap_or(unknown),
        };
        (layout.reported_at(addr).map_or(addr, Member::addr), flags)
    };
    members.into_iter().map(of).collect()
}

/// Returns the address in a `get-master-addr-by-name` reply.
pub fn addr(reply: &tanist_client::Value) -> Option<SocketAddr> {
    let [host, port] = items(reply) else { return None };
    parse_addr(&text(host)?, &text(port)?)
}

/// Parses an address that a member reports. Groups can be configured to report host names.
pub(crate) fn parse_addr(host: &str, port: &str) -> Option<SocketAddr> {
    let port = port.parse().ok()?;
    let address = match host.parse::<IpAddr>() {
        Ok(ip) => return Some(SocketAddr::new(ip, port)),
        Err(_) if host == "localhost" => SocketAddr::new([127, 0, 0, 1].into(), port),
        Err(_) => tanist_runtime::connect::blocking::lookup(host, port).ok()?[0],
    };
    tanist_runtime::tls::note_host_name(address.ip(), host);
    Some(address)
}

#[cfg(test)]
#[path = "view_tests.rs"]
mod tests;

//! Groups that `tanist` did not start: everything is asked from one of their sentinels.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::{SocketAddr, ToSocketAddrs};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use tanist_advice::units::time;
use tanist_metrics::QuorumStatus;
use tanist_metrics::status::{GroupStatus, NodeStatus, SentinelStatus};
use tanist_topology::Endpoint;

use crate::account::Account;
use crate::client::{Client, Fields, Lookup, fields, items};
use crate::diagnosis::{Findings, Members};
use crate::host;
use crate::sentinels::{self, PASSWORD_HINT, USER_HINT};
use crate::suggest::{Access, for_shell};
use crate::switchover::{Request, Switchover};
use crate::target::Target;

/// Time limit for each reply.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The view of a sentinel that lacks the group, or most of its other sentinels.
const NAMES_NONE: &str = "names no primary";

/// A connection to a sentinel, and the group that was chosen.
pub struct Group {
    sentinel: Client,
    /// The options with which it was found.
    pub access: Access,
    /// The login on the nodes.
    pub node_account: Account,
    /// Empty if the sentinel has rejected it.
    pub sentinel_account: Account,
    /// Its name on the sentinels.
    pub name: String,
}

/// Returns the first address of `HOST:PORT`.
pub fn resolve(address: &str) -> Result<SocketAddr> {
    let found =
        address.to_socket_addrs().with_context(|| format!("'{address}' is no address HOST:PORT"))?.next();
    let found = found.with_context(|| format!("there is no host '{address}'"))?;
    tanist_runtime::tls::note_host_name(
        found.ip(),
        address.rsplit_once(':').map_or(address, |(host, _)| host),
    );
    Ok(found)
}

/// Connects to a member and authenticates.
pub fn connect(address: &str, password: Option<&str>) -> Result<Client> {
    let client = Client::login(resolve(address)?, TIMEOUT, password);
    client.with_context(|| format!("cannot connect to {address}"))
}

impl Group {
    /// Connects to a sentinel of the target, and chooses the group.
    pub fn open(sentinel: &str, target: &Target) -> Result<Group> {
        let Target { node_account, sentinel_account, name, preferred_name, access, .. } = target.clone();
        let access = Access { sentinel: sentinel.to_owned(), ..access };
        let mut client = connect(sentinel, None)?;
        let refusal = |e: io::Error| match e.kind() {
            ErrorKind::PermissionDenied => {
                anyhow!("{sentinel} is no sentinel, or refuses: {e} {PASSWORD_HINT}{USER_HINT}")
            }
            ErrorKind::Other => anyhow!("{sentinel} is no sentinel, or refuses: {e}"),
            _ => anyhow!(e).context(format!("cannot connect to {sentinel}")),
        };
        let is_accepted = sentinels::log_in(&mut client, &sentinel_account).map_err(refusal)?;
        let groups = sentinels::groups(&mut client).map_err(refusal)?;
        let name = sentinels::choose(&groups, name.as_deref(), |group| {
            Some(group.text("name")) == preferred_name.as_deref()
        })
        .map_err(|e| anyhow!("{sentinel} {e}"))?;
        let sentinel_account = if is_accepted { sentinel_account } else { Account::default() };
        Ok(Group { sentinel: client, access, node_account, sentinel_account, name })
    }

    /// Returns the sentinel's description of the primary.
    pub fn describe(&mut self) -> Result<Fields> {
        Ok(fields(&self.sentinel.request(&["SENTINEL", "MASTER", &self.name])?))
    }

    /// Returns the address of the primary.
    pub fn primary(&mut self) -> Result<Endpoint> {
        sentinels::endpoint(&self.describe()?).context("the sentinel names no primary")
    }

    /// Returns the addresses of the `REPLICAS`, or of the other `SENTINELS`.
    pub fn listed(&mut self, kind: &str) -> Result<Vec<Endpoint>> {
        Ok(sentinels::members(&mut self.sentinel, kind, &self.name)?
            .iter()
            .filter_map(sentinels::endpoint)
            .collect())
    }

    /// Returns what keeps the group from being healthy, and the warnings.
    pub fn diagnose(&self, status: &GroupStatus) -> Findings {
        let nodes = status.nodes.iter().filter(|node| node.is_up);
        let members = Members {
            name: &self.name,
            access: &self.access,
            nodes: nodes.map(|node| node.address.clone()).collect(),
            silent_nodes: status.nodes.iter().filter(|node| !node.is_up).count(),
            sentinels: status
                .sentinels
                .iter()
                .filter(|sentinel| sentinel.is_up)
                .map(|sentinel| sentinel.address.clone())
                .collect(),
            node_account: &self.node_account,
            sentinel_account: &self.sentinel_account,
        };
        if status.trouble.is_empty() {
            return members.diagnose();
        }
        let nodes = status.nodes.iter().map(|node| (&node.address, node.is_up));
        let all = nodes.chain(status.sentinels.iter().map(|sentinel| (&sentinel.address, sentinel.is_up)));
        let silent: Vec<&str> =
            all.filter(|(_, is_up)| !is_up).map(|(address, _)| address.as_str()).collect();
        let is_denied =
            |node: &NodeStatus| ["NOAUTH", "WRONGPASS"].iter().any(|word| node.note.contains(word));
        let remedy = match silent.first() {
            _ if status.nodes.iter().any(is_denied) => {
                "Set REDISCLI_AUTH to the password of the nodes; for a named user, add --user".to_owned()
            }
            // No member can be removed while the primary is down.
            Some(_) if status.nodes.first().is_some_and(|primary| !primary.is_up) => format!(
                "Start {}. If a majority of the sentinels runs, `--wait` waits for their failover",
                silent.join(", ")
            ),
            Some(address) => {
                let leave = self.access.suggest(&format!("leave {}", for_shell(address.as_ref())));
                format!("Start {address}, or remove it with `{leave}` if it is gone for good")
            }
            None if status.trouble.ends_with(NAMES_NONE) => format!(
                "`--wait` waits until it has found the other sentinels. If it no longer monitors the group, run `{}` on its host",
                self.access.suggest_local("join HOST...")
            ),
            None => {
                "`--wait` waits until that is resolved; if it lasts, the log of that member has the reason"
                    .to_owned()
            }
        };
        members.diagnose_nodes(status.trouble.clone(), Some(&remedy), status.primary.as_deref())
    }

    /// Returns the addresses of all sentinels, beginning with the one that is asked.
    pub(crate) fn sentinels(&mut self) -> Result<Vec<String>> {
        let others = self.listed("SENTINELS")?.into_iter().map(|sentinel| sentinel.to_string());
        Ok([self.access.sentinel.clone()].into_iter().chain(others).collect())
    }

    /// Returns the addresses of all sentinels that have one.
    pub fn sentinel_addresses(&mut self) -> Result<Vec<SocketAddr>> {
        Ok(self.sentinels()?.iter().filter_map(|sentinel| resolve(sentinel).ok()).collect())
    }

    /// Returns the state of all members, as the sentinel and the members themselves report it.
    pub fn status(&mut self) -> Result<GroupStatus> {
        let primary = fields(&self.sentinel.call(&["SENTINEL", "MASTER", &self.name])?);
        let account = self.node_account.clone();
        let node = |address: &str, role| node(address, role, &account);
        let named = address(&primary).context("the sentinel names no primary")?;
        let mut nodes = vec![node(&named, "primary")];
        for replica in items(&self.sentinel.call(&["SENTINEL", "REPLICAS", &self.name])?) {
            nodes.extend(address(&fields(replica)).map(|replica| node(&replica, "replica")));
        }
        let (end, log) = (offset(&nodes[0].1), nodes[0].1.get("master_replid").cloned());
        let quorum = QuorumStatus::read(|name| nodes[0].1.get(name).map(String::as_str));
        let replicas: Vec<String> = nodes[1..].iter().map(|(node, _)| node.address.clone()).collect();
        let nodes: Vec<NodeStatus> = nodes
            .into_iter()
            .map(|(mut node, info)| {
                let note = other_log(&info, log.as_deref()).or_else(|| chained(&info, &replicas));
                match note.filter(|_| node.note.is_empty()) {
                    Some(note) => node.note = note,
                    None if node.role == "replica" => {
                        node.lag = end.zip(offset(&info)).map(|(end, offset)| end.saturating_sub(offset));
                    }
                    None => {}
                }
                node
            })
            .collect();
        let sentinels: Vec<SentinelStatus> =
            self.sentinels()?.iter().map(|address| self.ask(address)).collect();
        let flags = primary.get("flags").map_or("", String::as_str);
        // One sentinel may know the primary by its name, and another one by its address.
        let agrees = |view: &str| {
            let [theirs, ours] =
                [view.strip_prefix("names "), Some(&named)].map(|at| Endpoint::parse(at?, 0).ok());
            view == format!("names {named}")
                || theirs.zip(ours).is_some_and(|(a, b)| host::is_same_member(&a, &b))
        };
        let trouble = if flags.contains("down") {
            "the primary does not reply".to_owned()
        } else if let Some(node) = nodes.iter().find(|node| !node.is_up || !node.note.is_empty()) {
            let note = if node.is_up { &node.note } else { "no reply" };
            format!("{}: {note}", node.address)
        } else if let Some(sentinel) =
            sentinels.iter().find(|sentinel| !sentinel.is_up || !agrees(&sentinel.view))
        {
            format!("the sentinel {} {}", sentinel.address, sentinel.view)
        } else {
            String::new()
        };
        let (name, primary) = (self.name.clone(), Some(named));
        Ok(GroupStatus { name, primary, trouble, quorum, nodes, sentinels, ..GroupStatus::default() })
    }

    fn ask(&self, address: &str) -> SentinelStatus {
        let named = connect(address, None).and_then(|mut client| {
            sentinels::log_in(&mut client, &self.sentinel_account)?;
            let reply = client.call(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", &self.name])?;
            Ok(sentinels::named(&reply))
        });
        let view = match &named {
            Ok(Some(primary)) => format!("names {primary}"),
            Ok(None) => NAMES_NONE.to_owned(),
            Err(_) => "does not reply".to_owned(),
        };
        SentinelStatus { address: address.to_owned(), is_up: named.is_ok(), view }
    }

    /// Replaces the primary in a planned switchover. Returns the new one, and how long it took until the sentinel named it.
    pub fn switch_over(&mut self, limit: Duration, request: Request<'_>) -> Result<(String, Duration)> {
        let question = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", &self.name];
        let primary = |sentinel: &mut Client| -> Result<Option<String>> {
            let mut named = sentinels::named(&sentinel.call(&question)?);
            // A sentinel that has lost most others names no primary to clients, but can still lead a failover.
            if named.is_none() {
                named = sentinels::endpoint(&fields(&sentinel.call(&["SENTINEL", "MASTER", question[2]])?));
            }
            Ok(named.map(|primary| primary.to_string()))
        };
        let old = primary(&mut self.sentinel)?;
        let is_wanted = |new: &String| match request {
            Request::To(target) => *new == target.to_string(),
            Request::Plain | Request::Lossy => Some(new) != old.as_ref(),
        };
        let mut new = None;
        let mut switchover = Switchover::new(request, &self.sentinel_account);
        let start = Instant::now();
        while start.elapsed() < limit {
            let is_done = |sentinel: &mut Client| {
                new = primary(sentinel)?.filter(is_wanted);
                Ok(new.is_some())
            };
            switchover.attempt(
                (&self.access.sentinel, &mut self.sentinel),
                &self.name,
                start + limit,
                is_done,
            )?;
            if let Some(new) = new.take() {
                return Ok((new, start.elapsed()));
            }
        }
        let (limit, why) = (time(limit), switchover.explanation());
        Err(anyhow!(
            "no switchover within {limit}; {why}. The last attempt can still complete in the next seconds"
        ))
    }
}

/// Returns the state of a node that has no sentinels, which is never healthy.
pub fn lone_status(address: &str, account: &Account) -> GroupStatus {
    let (mut node, info) = node(address, "primary", account);
    if info.text("role") == "slave" {
        node = self::node(address, "replica", account).0;
    }
    let trouble = match node.is_up {
        true => format!("no sentinel is connected to {address}, so there is no automatic failover"),
        false => format!("{address}: no reply"),
    };
    let primary = (node.is_up && node.role == "primary").then(|| address.to_owned());
    GroupStatus { primary, trouble, nodes: vec![node], ..GroupStatus::default() }
}

/// Returns the address in a sentinel's description of a member.
fn address(member: &BTreeMap<String, String>) -> Option<String> {
    Some(format!("{}:{}", member.get("ip")?, member.get("port")?))
}

/// Asks a node for its state. Also returns its `INFO replication`.
fn node(address: &str, role: &str, account: &Account) -> (NodeStatus, BTreeMap<String, String>) {
    let (address, role) = (address.to_owned(), role.to_owned());
    let info = match account.connect(&address).and_then(|mut client| Ok(client.info("replication")?)) {
        Ok(info) => info,
        Err(e) => {
            let note = format!("{e:#}");
            return (NodeStatus { address, role, note, ..NodeStatus::default() }, BTreeMap::new());
        }
    };
    let field = |name: &str| info.get(name).map_or("", String::as_str);
    let is_replica = field("role") == "slave";
    let note = match (role.as_str(), is_replica) {
        ("primary", true) => "it is a replica",
        ("replica", false) => "it is no replica",
        ("replica", true) if field("master_link_status") != "up" => "no connection to its primary",
        _ => "",
    };
    (NodeStatus { address, role, is_up: true, lag: None, note: note.to_owned() }, info)
}

/// Returns the note about a replica whose log is not the one with the replication id `log`.
fn other_log(info: &BTreeMap<String, String>, log: Option<&str>) -> Option<String> {
    let (host, port) = (info.get("master_host")?, info.get("master_port")?);
    (info.get("master_replid")? != log?)
        .then(|| format!("it follows {host}:{port}, and has another log than the primary"))
}

/// Returns the note about a replica that follows one of the `replicas`. The primary does not count its copy.
fn chained(info: &BTreeMap<String, String>, replicas: &[String]) -> Option<String> {
    let upstream =
        Endpoint { host: info.get("master_host")?.clone(), port: info.get("master_port")?.parse().ok()? };
    let mut replicas = replicas.iter().filter_map(|address| Endpoint::parse(address, 0).ok());
    (replicas.any(|replica| host::is_same_member(&replica, &upstream)))
        .then(|| format!("it follows the replica {upstream}, not the primary"))
}

/// Returns the end of a node's log.
fn offset(info: &BTreeMap<String, String>) -> Option<u64> {
    info.get("slave_repl_offset").or_else(|| info.get("master_repl_offset"))?.parse().ok()
}

/// Returns a table of all members.
pub fn table(group: &GroupStatus) -> String {
    let width =
        group.nodes.iter().map(|n| n.address.len()).chain(group.sentinels.iter().map(|s| s.address.len()));
    let width = width.max().unwrap_or(0).max(8);
    let mut out = format!("{:<width$}  {:<8} {:>9}\n", "node", "role", "lag");
    for node in &group.nodes {
        let lag = node.lag.map_or_else(|| "-".to_owned(), |lag| lag.to_string());
        let line = format!("{:<width$}  {:<8} {lag:>9}  {}", node.address, node.role, node.note);
        out += line.trim_end();
        out.push('\n');
    }
    if !group.sentinels.is_empty() {
        out += &format!("\n{:<width$}  view\n", "sentinel");
    }
    for sentinel in &group.sentinels {
        out += &format!("{:<width$}  {}\n", sentinel.address, sentinel.view);
    }
    if let Some(quorum) = &group.quorum {
        out += &format!("\n{}", quorum.text());
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replica_of_another_server_gets_a_note() {
        let fields = [("master_host", "b"), ("master_port", "1"), ("master_replid", "x")];
        let info = fields.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        assert_eq!([Some("x"), None].map(|log| other_log(&info, log)), [None, None]);
        assert!(other_log(&info, Some("y")).unwrap().starts_with("it follows b:1"));
        assert_eq!(chained(&info, &["b:2".to_owned()]), None);
        assert_eq!(
            chained(&info, &["b:1".to_owned()]).unwrap(),
            "it follows the replica b:1, not the primary"
        );
    }
}

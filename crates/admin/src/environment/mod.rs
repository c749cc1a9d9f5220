//! The group that a container or a command belongs to, described by a file or by environment variables.

mod accounts;
mod quorum_option;
mod tls;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::mpsc::channel;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use tanist_client::{Client, Login, TlsOptions};
use tanist_observation::Listing;
use tanist_runtime::durable;
use tanist_topology::{DEFAULT_NAME, Endpoint, Kind, TlsFiles, Topology, yes_or_no};

pub use accounts::Users;
pub use quorum_option::QuorumOption;

/// Time for all sentinels to answer, including name lookups.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// The group and what its members need to connect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Group {
    /// From the file `TANIST_TOPOLOGY`, or from `TANIST_NODES`, `TANIST_SENTINELS` and `TANIST_GROUP`. Without nodes there is
    /// no group, and the sentinel is the one on this host.
    pub topology: Topology,
    /// The file of [`Group::topology`], whose members then listen on its ports by default.
    file: Option<PathBuf>,
    /// `TANIST_QUORUM_COMMIT`, which overrides that file.
    quorum_commit: Option<bool>,
    /// Whether the name of [`Group::topology`] was given, and is not just the default.
    is_named: bool,
    /// `TANIST_HOST`: the name or address at which the other members reach this container; by default its host name.
    pub host: Option<String>,
    /// `TANIST_PASSWORD`: the password of the data nodes.
    pub password: Option<String>,
    /// `TANIST_SENTINEL_PASSWORD`: the password of the sentinels.
    pub sentinel_password: Option<String>,
    /// The members use TLS only.
    pub tls: Option<TlsFiles>,
    /// `TANIST_ALL_NODES_FILE`: a list of all nodes, which changes with the size of the group.
    pub all_nodes_file: Option<PathBuf>,
    /// `TANIST_HOLD_SECONDS`: how long a node may keep running after SIGTERM while the majority depends on it.
    pub max_hold: Option<Duration>,
    /// `TANIST_GRACE_SECONDS`: how long a member may take to end after that wait.
    pub grace: Option<Duration>,
}

impl Group {
    /// Uses TLS for all later connections, if the variables say so and the options of the command have not done it. As
    /// between members, the certificate may be for any host.
    pub fn use_tls(&self) -> Result<()> {
        let Some(files) = &self.tls else { return Ok(()) };
        tanist_client::use_tls(&tanist_client::as_member(files))
    }

    /// Reads the environment variables.
    pub fn from_env() -> Result<Group> {
        Group::read(&|name| std::env::var(name).ok())
    }

    /// Reads the variables for a command that connects to members. The variable of `redis-cli` has the passwords that are not
    /// set otherwise. It must not become the password of a server. Without either, sentinels get the password of the nodes, as
    /// `tanist join` sets it.
    pub fn for_client() -> Result<Group> {
        Group::read_for_client(&|name| std::env::var(name).ok())
    }

    /// Like [`Group::for_client`], and sets up TLS: by the options, or else by the variables.
    pub(crate) fn for_command(tls: &TlsOptions) -> Result<Group> {
        tls.apply()?;
        let group = Group::for_client()?;
        group.use_tls()?;
        Ok(group)
    }

    /// Returns whether the variables name nodes or sentinels.
    pub(crate) fn has_members(&self) -> bool {
        !self.topology.nodes.is_empty()
            || std::env::var_os("TANIST_SENTINELS").is_some_and(|list| !list.is_empty())
    }

    pub(crate) fn read_for_client(variable: &dyn Fn(&str) -> Option<String>) -> Result<Group> {
        let mut group = Group::read(variable)?;
        let both = variable("REDISCLI_AUTH").filter(|password| !password.is_empty());
        group.password = group.password.or(both.clone());
        group.sentinel_password = group.sentinel_password.or(both).or(group.password.clone());
        Ok(group)
    }

    /// Reads the variables that this function returns.
    pub fn read(variable: &dyn Fn(&str) -> Option<String>) -> Result<Group> {
        let variable = |name: &str| variable(name).filter(|value| !value.is_empty());
        // As with the official images of databases, a secret can be mounted as a file.
        let secret = |name: &str| -> Result<Option<String>> {
            let Some(path) = variable(&format!("{name}_FILE")) else { return Ok(variable(name)) };
            let text = std::fs::read_to_string(&path).with_context(|| format!("{name}_FILE: {path}"))?;
            Ok(Some(text.trim_end_matches(['\r', '\n']).to_owned()).filter(|text| !text.is_empty()))
        };
        let mut topology = match variable("TANIST_TOPOLOGY") {
            Some(path) => {
                if let Some(other) = DESCRIPTION.into_iter().find(|name| variable(name).is_some()) {
                    bail!("{other} and TANIST_TOPOLOGY are both set; remove one of them");
                }
                read_topology(path.as_ref()).context("TANIST_TOPOLOGY")?
            }
            None => from_variables(&variable)?,
        };
        let choice = |word: String| {
            yes_or_no(&word).with_context(|| format!("TANIST_QUORUM_COMMIT is '{word}'; set it to yes or no"))
        };
        let quorum_commit = variable("TANIST_QUORUM_COMMIT").map(choice).transpose()?;
        topology.quorum_commit = quorum_commit.or(topology.quorum_commit);
        let seconds = |name: &str| {
            let seconds = variable(name).map(|text| text.parse().map(Duration::from_secs)).transpose();
            seconds.with_context(|| format!("{name} must be whole seconds, such as 120"))
        };
        let host_name = || rustix::system::uname().nodename().to_str().ok().map(str::to_owned);
        let password = |kind| topology.directives.password(kind);
        Ok(Group {
            host: variable("TANIST_HOST").or_else(|| host_name().filter(|_| !topology.nodes.is_empty())),
            password: secret("TANIST_PASSWORD")?.or_else(|| password(Kind::Node)),
            sentinel_password: secret("TANIST_SENTINEL_PASSWORD")?.or_else(|| password(Kind::Sentinel)),
            tls: tls::read(&variable)?,
            // A node changes its working directory.
            all_nodes_file: variable("TANIST_ALL_NODES_FILE").map(std::path::absolute).transpose()?,
            max_hold: seconds("TANIST_HOLD_SECONDS")?,
            grace: seconds("TANIST_GRACE_SECONDS")?,
            file: variable("TANIST_TOPOLOGY").map(std::path::absolute).transpose()?,
            quorum_commit,
            is_named: variable("TANIST_TOPOLOGY").or_else(|| variable("TANIST_GROUP")).is_some(),
            topology,
        })
    }

    /// Returns the nodes of the topology, and those that [`Group::all_nodes_file`] lists at this time.
    pub fn all_nodes(&self) -> Result<Vec<Endpoint>> {
        let (listed, mut nodes) = (self.listed_nodes()?, self.topology.nodes.clone());
        nodes.retain(|node| !listed.iter().any(|other| other.is(node)));
        Ok([listed, nodes].concat())
    }

    /// Returns the nodes that [`Group::all_nodes_file`] lists at this time, or without it those of the topology.
    pub(crate) fn listed_nodes(&self) -> Result<Vec<Endpoint>> {
        let Some(path) = &self.all_nodes_file else { return Ok(self.topology.nodes.clone()) };
        let read = || -> Result<Vec<Endpoint>> {
            let listed = endpoints(&std::fs::read_to_string(path)?, Kind::Node)?;
            if listed.is_empty() {
                bail!("it lists no node");
            }
            Ok(listed)
        };
        read().with_context(|| format!("TANIST_ALL_NODES_FILE: {}", path.display()))
    }

    /// Returns the topology as its file has it at this time.
    pub fn current_topology(&self) -> Result<Topology> {
        let Some(file) = &self.file else { return Ok(self.topology.clone()) };
        let topology = read_topology(file)?;
        Ok(Topology { quorum_commit: self.quorum_commit.or(topology.quorum_commit), ..topology })
    }

    /// Whether the nodes form a cluster.
    pub fn is_cluster(&self) -> bool {
        self.topology.shards > 0
    }

    /// Returns the name of the group, if the variables have one.
    pub(crate) fn given_name(&self) -> Option<&str> {
        self.is_named.then_some(&self.topology.name)
    }

    /// Returns the number of the member at this port of this host, from 1.
    pub fn position(&self, kind: Kind, port: u16) -> Option<usize> {
        let this = Endpoint::new(self.host.as_ref()?, port);
        self.topology.members(kind).iter().position(|member| member.is(&this)).map(|index| index + 1)
    }

    /// Returns the port of this host's node or sentinel: that in the file, if there is exactly one.
    pub fn port(&self, kind: Kind) -> u16 {
        let is_here = |member: &&Endpoint| {
            self.file.is_some()
                && self.host.as_ref().is_some_and(|host| host.eq_ignore_ascii_case(&member.host))
        };
        let mut here = self.topology.members(kind).iter().filter(is_here);
        here.next().filter(|_| here.next().is_none()).map_or(kind.default_port(), |member| member.port)
    }

    /// Asks all sentinels for the primary and returns the most frequent answer. `None` if none of them names one, as in
    /// a new group.
    pub fn ask_for_primary(&self) -> Option<Endpoint> {
        let mut votes = BTreeMap::new();
        for answer in self.ask_sentinels(Group::primary_of) {
            *votes.entry(answer).or_insert(0) += 1;
        }
        self.choose(votes)
    }

    /// Returns whether each sentinel that replies is connected to the replica with this run id.
    pub(crate) fn sentinels_reach(&self, run: &str) -> bool {
        let lists = self.ask_sentinels(|group, sentinel| {
            Ok(tanist_client::sentinels::members(sentinel, "REPLICAS", &group.topology.name)?)
        });
        let is_reached =
            |replica: &Listing| replica.run_id.as_deref() == Some(run) && !replica.has_flag("disconnected");
        lists.iter().all(|list| list.iter().any(is_reached))
    }

    /// Asks all sentinels at once. Returns the results of those that reply in time and without an error.
    fn ask_sentinels<T: Send + 'static>(&self, ask: fn(&Group, &mut Client) -> Result<T>) -> Vec<T> {
        let (sender, answers) = channel();
        for sentinel in self.topology.sentinels.clone() {
            let (group, sender) = (self.clone(), sender.clone());
            // A name lookup can take longer than the timeout, so the thread may outlive this function.
            std::thread::spawn(move || {
                let client = sentinel.login(group.sentinel_password.as_deref());
                if let Ok(answer) = client.and_then(|mut client| ask(&group, &mut client)) {
                    let _ = sender.send(answer);
                }
            });
        }
        drop(sender);
        let deadline = Instant::now() + ANSWER_TIMEOUT;
        let next = || answers.recv_timeout(deadline.saturating_duration_since(Instant::now())).ok();
        std::iter::from_fn(next).collect()
    }

    /// Of two equally frequent answers, the first node loses: sentinels without a state of their own name it.
    fn choose(&self, votes: BTreeMap<Option<Endpoint>, usize>) -> Option<Endpoint> {
        let named = votes.into_iter().filter_map(|(answer, count)| Some((answer?, count)));
        named
            .max_by_key(|(answer, count)| (*count, Some(answer) != self.topology.nodes.first()))
            .map(|(answer, _)| answer)
    }

    /// Asks a sentinel for the primary. `None` if it does not know the current one.
    pub(crate) fn primary_of(&self, sentinel: &mut Client) -> Result<Option<Endpoint>> {
        let reply = sentinel.call(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", &self.topology.name])?;
        if let Some(error) = reply.as_error() {
            bail!("{}", String::from_utf8_lossy(error));
        }
        Ok(tanist_client::sentinels::named(&reply))
    }
}

/// Reads the file that describes a group.
pub fn read_topology(path: &Path) -> Result<Topology> {
    let text = durable::read_text(path).with_context(|| format!("cannot read {}", path.display()))?;
    Topology::parse(&text, &path.display().to_string())
}

/// Variables that describe a group without a file.
const DESCRIPTION: [&str; 4] = ["TANIST_NODES", "TANIST_SHARDS", "TANIST_SENTINELS", "TANIST_GROUP"];

/// Parses a list of members.
fn endpoints(text: &str, kind: Kind) -> Result<Vec<Endpoint>> {
    // Later errors would repeat the password of a URL as part of a host name.
    if text.contains(['@', '/']) {
        bail!("expected HOST or HOST:PORT instead of a URL");
    }
    let words = text.split([',', ' ', '\r', '\n']).filter(|word| !word.is_empty());
    words.map(|word| Endpoint::parse(word, kind.default_port())).collect()
}

fn from_variables(variable: &dyn Fn(&str) -> Option<String>) -> Result<Topology> {
    let list =
        |name: &str, kind| endpoints(&variable(name).unwrap_or_default(), kind).context(name.to_owned());
    let shards = variable("TANIST_SHARDS").map(|count| count.parse()).transpose();
    let topology = Topology {
        shards: shards.context("TANIST_SHARDS must be a number")?.unwrap_or_default(),
        name: variable("TANIST_GROUP").unwrap_or_else(|| DEFAULT_NAME.to_owned()),
        nodes: list("TANIST_NODES", Kind::Node)?,
        sentinels: list("TANIST_SENTINELS", Kind::Sentinel)?,
        ..Topology::default()
    };
    if topology.nodes.len() < topology.shards.into() {
        bail!("TANIST_NODES lists fewer nodes than there are TANIST_SHARDS");
    }
    let mut topology = topology.with_sentinels();
    if topology.sentinels.is_empty() && topology.shards == 0 {
        topology.sentinels.push(Endpoint::new("127.0.0.1", Kind::Sentinel.default_port()));
    }
    Ok(topology)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(variables: &[(&str, &str)]) -> Result<Group> {
        Group::read(&|name| variables.iter().find(|(n, _)| *n == name).map(|(_, value)| (*value).to_owned()))
    }

    #[test]
    fn sentinels_are_beside_the_nodes_by_default() {
        let group = group(&[("TANIST_NODES", "a,b:7000 ::1"), ("TANIST_PASSWORD", "")]).unwrap();
        assert_eq!(
            group.topology.nodes,
            [Endpoint::new("a", 6379), Endpoint::new("b", 7000), Endpoint::new("::1", 6379)]
        );
        assert_eq!(group.topology.sentinels[1], Endpoint::new("b", 26379));
        assert_eq!((group.topology.name.as_str(), group.password), ("mymaster", None));
        assert_eq!(
            super::Group::read(&|_| None).unwrap().topology.sentinels,
            [Endpoint::new("127.0.0.1", 26379)]
        );
    }

    #[test]
    fn file_describes_the_group() {
        let path = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        let text = "group g\nnode A 7000\nnode b 7000\nnode b 7001\nnode-directive requirepass p\n";
        std::fs::write(&path, text).unwrap();
        let file = ("TANIST_TOPOLOGY", path.to_str().unwrap());
        let both = group(&[file, ("TANIST_GROUP", "x")]).unwrap_err().to_string();
        let read = |host| group(&[file, ("TANIST_HOST", host)]).unwrap();
        let (a, b) = (read("a"), read("b"));
        assert_eq!((a.topology.name.as_str(), a.password.as_deref()), ("g", Some("p")));
        assert_eq!(a.topology.sentinels, [Endpoint::new("A", 26379), Endpoint::new("b", 26379)]);
        assert_eq!([a.position(Kind::Node, 7000), a.position(Kind::Node, 7001)], [Some(1), None]);
        assert_eq!([a.port(Kind::Node), a.port(Kind::Sentinel)], [7000, 26379]);
        assert_eq!((b.position(Kind::Node, 7001), b.port(Kind::Node)), (Some(3), 6379), "it has two nodes");
        assert!(both.contains("TANIST_GROUP and TANIST_TOPOLOGY are both set"), "{both}");
    }

    #[test]
    fn variable_for_quorum_commit_overrides_the_file() {
        let path = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        std::fs::write(&path, "node a\nquorum-commit yes\n").unwrap();
        let with = |word| {
            let read = group(&[("TANIST_TOPOLOGY", path.to_str().unwrap()), ("TANIST_QUORUM_COMMIT", word)]);
            read.ok().and_then(|group| group.topology.quorum_commit)
        };
        assert_eq!(["", "no", "Yes", "1"].map(with), [Some(true), Some(false), Some(true), None]);
    }

    #[test]
    fn missing_or_empty_list_of_all_nodes_is_an_error() {
        let path = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        let group =
            group(&[("TANIST_NODES", "a b"), ("TANIST_ALL_NODES_FILE", path.to_str().unwrap())]).unwrap();
        assert!(group.all_nodes().is_err());
        std::fs::write(&path, "A\nc\n").unwrap();
        assert_eq!(group.all_nodes().unwrap(), ["A", "c", "b"].map(|host| Endpoint::new(host, 6379)));
        std::fs::remove_file(&path).unwrap();
        assert!(group.all_nodes().is_err());
    }

    #[test]
    fn password_is_read_from_a_file() {
        let path = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        std::fs::write(&path, "a b\n").unwrap();
        let read = group(&[("TANIST_PASSWORD_FILE", path.to_str().unwrap())]).unwrap();
        std::fs::remove_file(&path).unwrap();
        assert_eq!(read.password.as_deref(), Some("a b"));
        let error = group(&[("TANIST_PASSWORD_FILE", path.to_str().unwrap())]).unwrap_err();
        assert!(error.to_string().starts_with("TANIST_PASSWORD_FILE: "), "{error}");
    }

    #[test]
    fn password_of_redis_cli_is_only_for_clients() {
        let variables = |name: &str| match name {
            "REDISCLI_AUTH" => Some("both".to_owned()),
            "TANIST_SENTINEL_PASSWORD" => Some("s".to_owned()),
            _ => None,
        };
        let passwords = |group: Group| (group.password, group.sentinel_password);
        let (both, sentinel) = (Some("both".to_owned()), Some("s".to_owned()));
        assert_eq!(passwords(Group::read(&variables).unwrap()), (None, sentinel.clone()));
        assert_eq!(passwords(Group::read_for_client(&variables).unwrap()), (both, sentinel));
    }

    #[test]
    fn sentinels_without_state_do_not_outvote_others() {
        let group = group(&[("TANIST_NODES", "a,b")]).unwrap();
        let (a, b) = (Some(Endpoint::new("a", 6379)), Some(Endpoint::new("b", 6379)));
        assert_eq!(group.choose([(a.clone(), 1), (b.clone(), 1), (None, 3)].into()), b);
        assert_eq!(group.choose([(a.clone(), 2), (b, 1)].into()), a);
        assert_eq!(group.choose([(None, 3)].into()), None);
    }
}

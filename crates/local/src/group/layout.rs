//! The members of a local group, and the file that stores them.
//!
//! `cluster.json` in the group's directory has the members, their ports and their processes, for `status`, `down`,
//! drills and a later `up`. A process is stored with its id and start time, since ids are reused.

use std::fs;
use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};
use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};
use tanist_admin::output::to_json;
use tanist_admin::suggest::{Access, command, for_shell};
use tanist_admin::target::{Shape, Target, password_variable};
use tanist_client::{Account, Client, TlsOptions};
use tanist_runtime::durable;
use tanist_runtime::tls::ClientFiles;
use tanist_text::lossless;
use tanist_topology::{Host, Kind, Network};

use super::ownership;
use super::stored::Stored;
use crate::certificates;
use crate::process::{Identity, Program, Signal};

/// One process of the group.
#[derive(Clone, Debug)]
pub struct Member {
    /// Node or sentinel.
    pub kind: Kind,
    /// Number, from 1.
    pub index: usize,
    /// IP address at which clients and the other members reach it.
    pub ip: Ipv4Addr,
    /// Port at that address.
    pub port: u16,
    /// Its host, if the group was created with a description of the hosts.
    pub host: Option<Host>,
    /// The process that was started last.
    pub process: Option<Identity>,
}

impl Member {
    /// Creates a stopped member on this machine.
    pub fn new(kind: Kind, index: usize, port: u16) -> Member {
        Member { kind, index, ip: Ipv4Addr::LOCALHOST, port, host: None, process: None }
    }

    /// Name of the member and its directory, such as `node-1` or `sentinel-3`.
    pub fn label(&self) -> String {
        match self.kind {
            Kind::Node => format!("node-{}", self.index),
            Kind::Sentinel => format!("sentinel-{}", self.index),
        }
    }

    /// Address at which clients and the other members reach it.
    pub fn addr(&self) -> SocketAddr {
        SocketAddr::new(self.ip.into(), self.port)
    }

    /// Whether its process is running.
    pub fn alive(&self) -> bool {
        self.process.as_ref().is_some_and(Identity::alive)
    }

    /// Returns its process, which must be running.
    pub fn running(&self) -> Result<Identity> {
        self.process.filter(Identity::alive).with_context(|| format!("{} is not running", self.label()))
    }

    /// Sends a signal to its process, which must be running.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        ensure!(self.running()?.signal(signal), "{} is not running any more", self.label());
        Ok(())
    }

    /// Lets all writes of its process to files fail, or succeed again. That needs no privileges.
    pub fn limit_files(&self, is_full: bool) -> Result<()> {
        let own = getrlimit(Resource::Fsize);
        let size = if is_full { Rlimit { current: Some(0), ..own } } else { own };
        let limited =
            prlimit(Some(Pid::from_raw(self.running()?.pid).context("no process")?), Resource::Fsize, size);
        limited.map(drop).with_context(|| format!("cannot limit the size of the files of {}", self.label()))
    }
}

/// A whole local group.
#[derive(Clone, Debug)]
pub struct Layout {
    /// Absolute path of the group's directory.
    pub dir: PathBuf,
    /// Its path when `tanist up` last checked the configuration files, if known.
    pub home: Option<PathBuf>,
    /// Name of the group on the sentinels.
    pub name: String,
    /// Sentinels that must agree that the primary is down.
    pub quorum: usize,
    /// Number of shards of a cluster, which has no sentinels; 0 for a single group.
    pub shards: usize,
    /// Data nodes, then sentinels.
    pub members: Vec<Member>,
    /// How the members reach each other.
    pub network: Network,
    /// Program of the nodes.
    pub server: Program,
    /// Program of the sentinels.
    pub sentinel: Program,
    /// Words before the program of each member: another program that starts it. Not stored.
    pub wrapper: Vec<String>,
    /// All members use TLS only, with the certificates in `tls`.
    pub tls: bool,
    /// The nodes' `requirepass`, if a directive set one.
    pub password: Option<String>,
    /// The sentinels' `requirepass`, if a directive set one.
    pub sentinel_password: Option<String>,
    /// The `tanist up` that runs the group in the foreground.
    pub supervisor: Option<Identity>,
    /// Its nodes have not become a group or a cluster yet. A start that was interrupted leaves that to the next one.
    pub is_forming: bool,
}

const FILE: &str = "cluster.json";
/// Directory of the certificates, in that of the group.
pub(super) const TLS_DIR: &str = "tls";

impl Layout {
    /// Whether it is a cluster.
    pub fn is_cluster(&self) -> bool {
        self.shards > 0
    }

    /// Returns the layout with only the members at these addresses.
    pub fn only(&self, addresses: &[SocketAddr]) -> Layout {
        let members = self.members.iter().filter(|m| addresses.contains(&m.addr())).cloned().collect();
        Layout { members, ..self.clone() }
    }

    /// Data nodes.
    pub fn nodes(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|m| m.kind == Kind::Node)
    }

    /// Sentinels.
    pub fn sentinels(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|m| m.kind == Kind::Sentinel)
    }

    /// Returns the password for members of this kind.
    pub fn password(&self, kind: Kind) -> Option<&str> {
        match kind {
            Kind::Node => self.password.as_deref(),
            Kind::Sentinel => self.sentinel_password.as_deref(),
        }
    }

    /// Returns the password with which a command can change members of this kind. A sentinel without one takes that of its nodes.
    pub fn login_password(&self, kind: Kind) -> Option<&str> {
        self.password(kind).or(self.password.as_deref())
    }

    /// Sets the password for members of this kind.
    pub fn set_password(&mut self, kind: Kind, password: Option<String>) {
        match kind {
            Kind::Node => self.password = password,
            Kind::Sentinel => self.sentinel_password = password,
        }
    }

    /// Returns the program of members of this kind.
    pub fn program(&self, kind: Kind) -> &Program {
        match kind {
            Kind::Node => &self.server,
            Kind::Sentinel => &self.sentinel,
        }
    }

    /// Returns the directory of a member.
    pub fn member_dir(&self, member: &Member) -> PathBuf {
        self.dir.join(member.label())
    }

    /// The configuration file of one member.
    pub fn conf(&self, member: &Member) -> PathBuf {
        let file = if member.kind == Kind::Node { "tanist.conf" } else { "sentinel.conf" };
        self.member_dir(member).join(file)
    }

    /// The file with the output of one member.
    pub fn log(&self, member: &Member) -> PathBuf {
        self.member_dir(member).join("log")
    }

    /// The member that listens at `addr`.
    pub fn at(&self, addr: SocketAddr) -> Option<&Member> {
        self.members.iter().find(|m| m.addr() == addr)
    }

    /// Returns the index of the primary, which listens at `addr`.
    pub fn index_of(&self, addr: SocketAddr) -> Result<usize> {
        self.members
            .iter()
            .position(|m| m.addr() == addr)
            .context("the primary is not a member of this group")
    }

    /// Connects to a member, which has five seconds for each reply.
    pub fn login(&self, member: &Member) -> io::Result<Client> {
        self.login_within(member, Duration::from_secs(5))
    }

    /// Connects to a member. `timeout` also applies to each reply.
    pub fn login_within(&self, member: &Member, timeout: Duration) -> io::Result<Client> {
        Client::login(member.addr(), timeout, self.login_password(member.kind))
    }

    /// Returns the members as the target of a command, with the logins that the directory stores.
    pub fn target(&self) -> Target {
        let kinds = [Kind::Node, Kind::Sentinel];
        let [node_account, sentinel_account] =
            kinds.map(|kind| Account::with_password(self.login_password(kind)));
        let protected = kinds.into_iter().filter(|kind| self.password(*kind).is_some());
        Target {
            dir: Some(self.dir.clone()),
            shape: if self.is_cluster() { Shape::Cluster } else { Shape::Group },
            members: self.members.iter().map(|member| (member.kind, member.addr().to_string())).collect(),
            name: Some(self.name.clone()),
            preferred_name: None,
            node_account,
            sentinel_account,
            access: Access {
                sentinel: self.sentinels().next().map(|first| first.addr().to_string()).unwrap_or_default(),
                tls: TlsOptions::trusting(self.authority().as_deref()),
                passwords: protected.map(password_variable).collect(),
                ..Access::default()
            },
        }
    }

    /// Members whose process runs.
    pub fn running(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|m| m.alive())
    }

    /// Fails if a process belongs to another user, since it cannot be signalled.
    pub fn require_own(&self) -> Result<()> {
        let members = self.members.iter().filter_map(|m| Some((m.label(), m.process?)));
        let all = members.chain(self.supervisor.map(|up| ("`tanist up`".to_owned(), up)));
        if let Some((name, process)) = all.into_iter().find(|(_, p)| p.alive() && !p.can_signal()) {
            bail!("{name} (pid {}) belongs to another user: only that user or root can do this", process.pid);
        }
        Ok(())
    }

    /// Returns the certificate that clients must trust, if the group uses TLS.
    pub fn authority(&self) -> Option<PathBuf> {
        self.tls.then(|| lossless::path(&certificates::files(&self.dir.join(TLS_DIR)).authority))
    }

    /// Lets this process connect to the members, if they use TLS.
    pub(super) fn trust(&self) -> Result<()> {
        let Some(authority) = self.authority() else { return Ok(()) };
        // The members may require a certificate. Other users of this host cannot read its key.
        let files = certificates::files(&self.dir.join(TLS_DIR));
        let is_readable = std::fs::File::open(lossless::path(&files.key)).is_ok();
        let identity = is_readable.then_some((files.certificate, files.key));
        tanist_client::use_tls(&ClientFiles {
            authorities: Some(path_text(&authority)),
            identity,
            ..ClientFiles::default()
        })
    }

    /// Returns the `redis-cli` command to connect to a member.
    pub fn cli(&self, member: &Member) -> String {
        let ask = if self.login_password(member.kind).is_some() { " --askpass" } else { "" };
        let tls = match self.authority() {
            Some(file) => format!(" --tls --cacert {}", for_shell(file.as_os_str())),
            None => String::new(),
        };
        let host = match member.ip {
            Ipv4Addr::LOCALHOST => String::new(),
            ip => format!(" -h {ip}"),
        };
        let follow = if self.is_cluster() { " -c" } else { "" };
        format!("redis-cli{follow}{host} -p {}{ask}{tls}", member.port)
    }

    /// Removes processes that have ended, and the supervisor.
    pub fn forget_ended(&mut self) {
        self.members.iter_mut().for_each(|m| m.process = m.process.filter(Identity::alive));
        self.supervisor = None;
    }

    /// Whether `dir` contains a group.
    pub fn exists(dir: &Path) -> bool {
        dir.join(FILE).exists()
    }

    /// Replaces `cluster.json` atomically.
    pub fn save(&self) -> Result<()> {
        let path = self.dir.join(FILE);
        let text = serde_json::to_string_pretty(&to_json(Stored::of(self)))? + "\n";
        durable::write(&path, text.as_bytes()).with_context(|| format!("cannot write {}", path.display()))
    }

    /// Reads the group in `dir` and finds its processes.
    pub fn load(dir: &Path) -> Result<Layout> {
        let dir = std::path::absolute(dir)?;
        if dir.is_file() {
            bail!("{} is a file, not the directory of a group", dir.display());
        }
        if !dir
            .join(FILE)
            .try_exists()
            .with_context(|| format!("cannot read the directory {}", dir.display()))?
        {
            bail!(
                "there is no group in {}: `{}` creates one, and --dir selects another directory",
                dir.display(),
                command("up", &dir)
            );
        }
        let dir = fs::canonicalize(&dir).with_context(|| format!("cannot open {}", dir.display()))?;
        let path = dir.join(FILE);
        let bytes = fs::read(&path).map_err(|error| match error.kind() {
            ErrorKind::PermissionDenied => anyhow!(
                "the group in {} belongs to another user: only that user or root can do this",
                dir.display()
            ),
            _ => anyhow!("cannot read {}: {error}", path.display()),
        })?;
        let damaged = || {
            format!(
                "{} is corrupted; the members' data is not affected. Restore the file, or create a new group with another --dir",
                path.display()
            )
        };
        let stored: Stored = serde_json::from_slice(&bytes).with_context(damaged)?;
        let mut layout = stored.into_layout(dir).with_context(damaged)?;
        layout.find_processes();
        layout.trust()?;
        Ok(layout)
    }

    /// Replaces the stored processes by those that belong to this directory.
    fn find_processes(&mut self) {
        let tables = ownership::socket_tables();
        let found: Vec<_> = self.members.iter().map(|m| ownership::process_of(self, m, &tables)).collect();
        self.members.iter_mut().zip(found).for_each(|(member, process)| member.process = process);
        self.supervisor = self.supervisor.filter(|up| !up.alive() || ownership::supervises(self, up));
    }

    /// Returns a file of an earlier group in `dir`, other than a configuration, if `cluster.json` is missing. A new
    /// group would load its data.
    pub fn left_over(&self) -> Option<PathBuf> {
        let configuration = |path: &PathBuf| self.members.iter().any(|m| self.conf(m) == *path);
        let files = |member: &Member| fs::read_dir(self.member_dir(member)).into_iter().flatten().flatten();
        // An interrupted command leaves the temporary file of a configuration.
        let lasting = self
            .members
            .iter()
            .flat_map(files)
            .filter(|entry| !entry.file_name().as_bytes().starts_with(b"temp-"));
        lasting.map(|entry| entry.path()).find(|path| !configuration(path))
    }

    /// Sets the members' addresses, which depend on the network.
    pub fn set_addresses(&mut self) {
        let addresses: Vec<Ipv4Addr> = self.members.iter().map(|m| self.ip(m)).collect();
        self.members.iter_mut().zip(addresses).for_each(|(member, ip)| member.ip = ip);
    }
}

pub(crate) fn path_text(path: &Path) -> String {
    lossless::text(path.as_os_str().as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Layout {
        /// A stopped group with one node and one sentinel.
        pub(crate) fn sample() -> Layout {
            Layout {
                dir: "/nowhere".into(),
                home: None,
                name: "tanist".into(),
                quorum: 1,
                shards: 0,
                members: vec![Member::new(Kind::Node, 1, 7001), Member::new(Kind::Sentinel, 1, 7101)],
                network: Network::Direct,
                server: Program::Own,
                sentinel: Program::Own,
                wrapper: Vec::new(),
                tls: false,
                password: None,
                sentinel_password: None,
                supervisor: None,
                is_forming: false,
            }
        }
    }

    fn sample(dir: PathBuf) -> Layout {
        let me = Identity::of(std::process::id() as i32);
        Layout {
            dir,
            quorum: 2,
            members: vec![
                Member { process: me, ..Member::new(Kind::Node, 1, 7001) },
                Member::new(Kind::Sentinel, 1, 7101),
            ],
            network: Network::Proxies,
            sentinel: Program::Path("/usr/bin/redis-sentinel".into()),
            password: Some("secret".into()),
            sentinel_password: Some("other".into()),
            ..Layout::sample()
        }
    }

    fn read(json: serde_json::Value) -> Result<Layout> {
        serde_json::from_value::<Stored>(json)?.into_layout("/nowhere".into())
    }

    #[test]
    fn layout_is_unchanged_after_json() {
        let layout = sample("/nowhere".into());
        let back = read(to_json(Stored::of(&layout))).unwrap();
        assert_eq!(format!("{layout:?}"), format!("{back:?}"));
        assert!(back.members[0].alive(), "this very process runs");
        assert!(!back.members[1].alive());
    }

    #[test]
    fn reused_pid_is_not_the_member() {
        let mut layout = sample("/nowhere".into());
        layout.members[0].process.as_mut().unwrap().started += 1;
        assert!(!layout.members[0].alive());
    }

    #[test]
    fn invalid_json_is_an_error() {
        let mut json = to_json(Stored::of(&sample("/nowhere".into())));
        json["members"][0]["port"] = 70000.into();
        assert!(read(json).is_err());
        assert!(read(serde_json::Map::new().into()).is_err());
    }
}

//! Creates, starts, observes and stops a local group of real processes.

pub mod certificates;
pub mod config;
mod directives;
pub mod hosts;
pub mod layout;
mod ownership;
pub mod ports;
pub mod process;
mod quorum;
mod relocate;
mod stop;
pub mod view;
mod wait;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::Child;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Error, Result, anyhow, bail};
use tanist_runtime::durable::Lock;

pub use hosts::{Host, Network};
pub use layout::{Kind, Layout, Member, Program};
pub use process::{Identity, Launcher, Signal, lock_starts};
pub use view::{NodeView, SentinelView, View, Watcher};

use crate::links::Links;
use crate::suggest::command;
pub use crate::topology::{Directives, Topology};
use crate::topology::{Endpoint, VALID_NAME, is_valid_name};
use stop::STOP_GRACE;
use wait::Wait;

/// A new group.
#[derive(Clone, Debug)]
pub struct ClusterSpec {
    /// Directory of the group.
    pub dir: PathBuf,
    /// Its members and their directives.
    pub topology: Topology,
    /// How the members reach each other.
    pub network: Network,
    /// Program of the nodes.
    pub server: Program,
    /// Program of the sentinels.
    pub sentinel: Program,
    /// All members use TLS, with new certificates.
    pub tls: bool,
}

/// A group, and the child processes that this process has started for it.
#[derive(Debug)]
pub struct Cluster {
    /// The members, as stored in `cluster.json`.
    pub layout: Layout,
    children: Vec<Child>,
    is_new: bool,
    lock: Option<Lock>,
    open_dir: Option<File>,
    links: Option<Links>,
    launcher: Option<Box<dyn Launcher>>,
}

impl Cluster {
    /// Checks the description of a new group, and changes nothing. Returns its layout and the warnings.
    pub(crate) fn check(spec: &ClusterSpec) -> Result<(Layout, Vec<String>)> {
        let layout = plan(spec)?;
        let directives = &spec.topology.directives;
        let warnings = directives::check(directives, &layout)?;
        for (program, option) in [(&spec.server, "--server-bin"), (&spec.sentinel, "--sentinel-bin")] {
            if let Program::Path(path) = program
                && !program_exists(path)
            {
                bail!("{option} {}: there is no such program", path.display());
            }
        }
        for member in &layout.members {
            config::require_usable(&layout, member, config::first(&layout, member, directives).as_bytes())
                .context("with these directives")?;
        }
        Ok((layout, warnings))
    }

    /// Creates the directory and the configuration files, and starts nothing.
    pub fn create(spec: &ClusterSpec) -> Result<Cluster> {
        let (mut layout, warnings) = Cluster::check(spec)?;
        directives::warn(&warnings);
        if layout.network != Network::Namespaces {
            ports::require_free(layout.addresses())?;
        }
        let text = |layout: &Layout, member| config::first(layout, member, &spec.topology.directives);
        fs::create_dir_all(&layout.dir).with_context(|| {
            format!("cannot create the directory {}; choose another --dir", layout.dir.display())
        })?;
        layout.dir = fs::canonicalize(&spec.dir)?;
        layout.home = Some(layout.dir.clone());
        let lock = lock(&layout.dir)?;
        require_none(&layout.dir)?;
        if let Some(path) = layout.left_over() {
            bail!(
                "{} belongs to an earlier group whose cluster.json is missing. Restore that file, or choose another --dir",
                path.display()
            );
        }
        if layout.tls {
            certificates::create(&layout)?;
            certificates::trust(&layout)?;
        }
        for member in &layout.members {
            config::write(&layout, member, text(&layout, member).as_bytes())?;
        }
        layout.save()?;
        let links = match layout.network {
            Network::Direct => None,
            Network::Proxies | Network::Namespaces => Some(Links::start(&layout)?),
        };
        Ok(Cluster {
            layout,
            children: Vec::new(),
            is_new: true,
            lock: Some(lock),
            open_dir: None,
            links,
            launcher: None,
        })
    }

    /// Returns the links between the hosts, if they can be cut.
    pub fn links(&self) -> Option<&Links> {
        self.links.as_ref()
    }

    /// Starts members with this launcher from now on.
    pub fn launch_with(&mut self, launcher: Box<dyn Launcher>) {
        self.launcher = Some(launcher);
    }

    /// Opens the group in an existing directory, whether it is running or not.
    pub fn open(dir: &Path) -> Result<Cluster> {
        Ok(Cluster {
            layout: Layout::load(dir)?,
            children: Vec::new(),
            is_new: false,
            lock: None,
            open_dir: None,
            links: None,
            launcher: None,
        })
    }

    /// Prevents other commands from starting or stopping members until [`Cluster::unlock_cluster`]; two at once would
    /// overwrite each other's list of processes.
    ///
    /// # Errors
    /// Another command holds the lock.
    pub fn lock_cluster(&mut self) -> Result<()> {
        self.lock = Some(lock(&self.layout.dir)?);
        // The previous holder may have changed the file.
        self.refresh()
    }

    /// Releases the lock. Keeps the directory open, which shows that this process supervises the group.
    pub fn unlock_cluster(&mut self) {
        self.open_dir = File::open(&self.layout.dir).ok();
        self.lock = None;
    }

    /// Prepares the stopped members for a restart with these directives. A new password is also set on the members that
    /// must send it.
    pub fn prepare_restart(&mut self, directives: &Directives) -> Result<()> {
        self.lock_cluster()?;
        if self.layout.network != Network::Direct {
            bail!(
                "the group in {} belongs to a drill, which connected its members; it cannot be started again",
                self.layout.dir.display()
            );
        }
        directives::warn(&directives::check(directives, &self.layout)?);
        let dir = self.layout.dir.clone();
        let addition = |member: &Member| config::addition(&self.layout, member, directives);
        let (up, down): (Vec<&Member>, Vec<&Member>) = self.layout.members.iter().partition(|m| m.alive());
        if let Some(member) = up.first() {
            let (label, pid) = (member.label(), member.process.map_or(0, |p| p.pid));
            if down.is_empty() {
                bail!(
                    "the group in {} is already running ({label} has pid {pid}); `{}` shows it, `{}` stops it",
                    dir.display(),
                    command("status", &dir),
                    command("down", &dir)
                );
            }
            if up.iter().any(|member| config::lacks(&self.layout, member, &addition(member))) {
                bail!(
                    "{label} (pid {pid}) is running and would not get these directives. Stop the group with `{}`, then start \
                     it with them",
                    command("down", &dir)
                );
            }
        }
        ports::require_free_for(&dir, &down.iter().map(|m| self.layout.listen_addr(m)).collect::<Vec<_>>())?;
        // Check all files before the first one is changed.
        let next = |member: &&Member| config::next(&self.layout, member, &addition(member));
        let texts = down.iter().map(next).collect::<Result<Vec<_>>>()?;
        for (member, text) in down.iter().zip(&texts) {
            config::write(&self.layout, member, text)?;
        }
        if up.is_empty() {
            self.layout.home = Some(dir);
        }
        for kind in [Kind::Node, Kind::Sentinel] {
            if directives.requirepass(kind).is_some() {
                self.layout.set_password(kind, directives.password(kind));
            }
        }
        let supervisor = self.layout.supervisor.filter(Identity::alive);
        self.layout.forget_ended();
        self.layout.supervisor = supervisor;
        self.layout.save()
    }

    /// Starts all stopped members; in a new group, sentinels only after all replicas are online. `check_stopped` is
    /// called repeatedly, and its error ends the start.
    pub fn start(&mut self, limit: Duration, mut check_stopped: impl FnMut() -> Result<()>) -> Result<()> {
        self.start_all(Kind::Node)?;
        if self.is_new {
            quorum::begin(&self.layout, limit, &mut check_stopped)?;
        }
        self.wait_nodes(Wait::new(limit), &mut check_stopped)?;
        if self.is_new {
            quorum::wait_members(&self.layout, limit, &mut check_stopped)?;
        }
        self.start_all(Kind::Sentinel)
    }

    /// Starts all stopped nodes.
    pub fn start_nodes(&mut self) -> Result<()> {
        self.start_all(Kind::Node)
    }

    fn start_all(&mut self, kind: Kind) -> Result<()> {
        for i in 0..self.layout.members.len() {
            if self.layout.members[i].kind == kind && !self.layout.members[i].alive() {
                self.start_member(i)?;
            }
        }
        Ok(())
    }

    /// Starts the member at index `i` and stores its process.
    pub fn start_member(&mut self, i: usize) -> Result<()> {
        let _guard = lock_starts();
        let member = &self.layout.members[i];
        let mut command = process::command(&self.layout, member)?;
        let spawn = || {
            let child = match &self.launcher {
                Some(launcher) => launcher.launch(i, command),
                None => command.spawn(),
            };
            child.with_context(|| format!("cannot start {}", member.label()))
        };
        let child = match &self.links {
            Some(links) => links.on_host(self.layout.host(member), spawn)??,
            None => spawn()?,
        };
        let process = Identity::of(child.id() as i32);
        self.layout.members[i].process = process;
        self.children.push(child);
        let saved = self.layout.save();
        match process {
            None => Err(self.ended(&self.layout.members[i])),
            Some(process) => {
                if saved.is_err() {
                    // No later command would find the process.
                    process.stop(STOP_GRACE);
                }
                saved
            }
        }
    }

    fn wait_nodes(&mut self, mut wait: Wait, mut check_stopped: impl FnMut() -> Result<()>) -> Result<()> {
        let mut watcher = Watcher::new(Duration::from_millis(500));
        let nodes_only = Layout { members: self.layout.nodes().cloned().collect(), ..self.layout.clone() };
        loop {
            self.fail_if_dead()?;
            let view = watcher.poll(&nodes_only);
            if let Some(why) = view.refusal() {
                bail!(why);
            }
            let online = view.nodes.iter().map(|n| n.online.len()).sum::<usize>();
            let ready = view.nodes.iter().filter(|n| n.answers && n.loading.is_none()).count();
            let ready_count = if self.is_new { online + 1 } else { ready };
            if ready_count >= view.nodes.len() {
                return Ok(());
            }
            let unreachable: Vec<&str> =
                view.nodes.iter().filter(|n| !n.answers).map(|n| n.label.as_str()).collect();
            let loading: Vec<String> = view.nodes.iter().filter_map(NodeView::loading_text).collect();
            let reason = match (loading.as_slice(), unreachable.as_slice()) {
                ([], []) => format!("{online} of {} replicas online at the primary", view.nodes.len() - 1),
                ([], some) => format!("no reply from {}", some.join(", ")),
                (some, _) => some.join(", "),
            };
            wait.on(&reason, &view)?;
            check_stopped()?;
            sleep(Duration::from_millis(20));
        }
    }

    /// Waits until all members agree on the primary; the error says what is missing. `check_stopped` is called
    /// repeatedly, and its error ends the wait.
    pub fn wait_agreement(
        &mut self,
        limit: Duration,
        mut check_stopped: impl FnMut() -> Result<()>,
    ) -> Result<View> {
        let mut wait = Wait::new(limit);
        let mut watcher = Watcher::new(Duration::from_millis(500));
        loop {
            self.fail_if_dead()?;
            let view = watcher.poll(&self.layout);
            let reason = match view.agreement() {
                Ok(_) => return Ok(view),
                Err(_) if !view.runs() => {
                    let dir = &self.layout.dir;
                    bail!("the group in {} is not running; `{}` starts it", dir.display(), command("up", dir))
                }
                Err(_) if view.leaderless() => leaderless(&self.layout),
                Err(reason) => reason,
            };
            if let Some(why) = view.refusal() {
                bail!(why);
            }
            wait.on(&reason, &view)?;
            check_stopped()?;
            sleep(Duration::from_millis(50));
        }
    }

    fn fail_if_dead(&mut self) -> Result<()> {
        self.reap();
        match self.layout.members.iter().find(|m| m.process.is_some() && !m.alive()) {
            Some(dead) => Err(self.ended(dead)),
            None => Ok(()),
        }
    }

    fn ended(&self, dead: &Member) -> Error {
        let tail = process::log_tail(&self.layout, dead, 8);
        anyhow!("{} has stopped unexpectedly; the end of its log:\n{tail}", dead.label())
    }

    /// Reaps child processes that have ended.
    pub fn reap(&mut self) {
        self.children.retain_mut(|c| matches!(c.try_wait(), Ok(None)));
    }

    /// Reads `cluster.json` again, since a drill may have restarted members.
    pub fn refresh(&mut self) -> Result<()> {
        self.layout = Layout::load(&self.layout.dir)?;
        self.reap();
        Ok(())
    }
}

/// Whether the program exists, at its path or, if it is only a name, in `PATH`.
fn program_exists(program: &Path) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    program.is_file()
        || program.components().count() == 1
            && std::env::split_paths(&path).any(|d| d.join(program).is_file())
}

/// Explains how to continue if no node becomes the primary.
fn leaderless(layout: &Layout) -> String {
    let sentinel = layout.sentinels().next().map(|s| layout.cli(s)).unwrap_or_default();
    format!(
        "no node is the primary yet. If this lasts, the sentinels cannot tell which node has all writes. To promote the \
         node with the most data, even if writes are lost, run `{sentinel} sentinel failover {} accept-loss` while the group is running",
        layout.name
    )
}

fn lock(dir: &Path) -> Result<Lock> {
    Lock::acquire(dir).map_err(|e| match e.kind() {
        ErrorKind::WouldBlock => anyhow!(
            "another `tanist` command is starting, stopping or drilling the group in {}",
            dir.display()
        ),
        _ => anyhow!("cannot lock {}: {e}", dir.display()),
    })
}

fn require_none(dir: &Path) -> Result<()> {
    if Layout::exists(dir) {
        bail!("{} already holds a group", dir.display());
    }
    Ok(())
}

fn plan(spec: &ClusterSpec) -> Result<Layout> {
    let topology = &spec.topology;
    if topology.nodes.is_empty() || topology.sentinels.is_empty() {
        bail!("a group needs at least one node and one sentinel");
    }
    if !is_valid_name(&topology.name) {
        bail!("--name '{}': {VALID_NAME}", topology.name);
    }
    require_none(&spec.dir)?;
    let directives = &topology.directives;
    let mut layout = Layout {
        dir: std::path::absolute(&spec.dir)?,
        home: None,
        name: topology.name.clone(),
        quorum: topology.sentinels.len() / 2 + 1,
        members: members(topology)?,
        network: spec.network,
        server: spec.server.clone(),
        sentinel: spec.sentinel.clone(),
        wrapper: Vec::new(),
        tls: spec.tls,
        password: directives.password(Kind::Node),
        sentinel_password: directives.password(Kind::Sentinel),
        supervisor: None,
    };
    layout.set_addresses();
    let addresses = layout.members.iter().map(Member::addr).collect::<BTreeSet<_>>();
    if addresses.len() < layout.members.len() {
        bail!("two members have the same address and port");
    }
    if layout.network == Network::Proxies && layout.addresses().len() < 2 * layout.members.len() {
        bail!("the members' ports and those of the proxies in front of them overlap; choose a lower --port");
    }
    Ok(layout)
}

impl Layout {
    /// Whether the group has the name and members of this topology.
    pub fn describes(&self, topology: &Topology) -> Result<bool> {
        let own =
            |members: &[Member]| members.iter().map(|m| (m.kind, m.index, m.addr())).collect::<Vec<_>>();
        Ok(self.name == topology.name && own(&self.members) == own(&members(topology)?))
    }
}

/// Returns the members of a group that is started on this machine.
fn members(topology: &Topology) -> Result<Vec<Member>> {
    let hosts = hosts::loopback_addresses(topology)?;
    let member = |kind, index, endpoint: &Endpoint| {
        let name = hosts::canonical(&endpoint.host);
        let host = hosts.iter().position(|(host, _)| *host == name).context("unknown host")?;
        let number = u8::try_from(host + 1).ok().filter(|_| hosts.len() > 1).map(Host);
        Ok(Member { ip: hosts[host].1, host: number, ..Member::new(kind, index, endpoint.port) })
    };
    let of_kind = |kind| (1..).zip(topology.members(kind)).map(move |(index, member)| (kind, index, member));
    let all = of_kind(Kind::Node).chain(of_kind(Kind::Sentinel));
    all.map(|(kind, index, endpoint)| member(kind, index, endpoint)).collect()
}

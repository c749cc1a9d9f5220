//! Creates, starts, observes and stops a local group of real processes.
//!
//! Members run in their own process groups, so that Ctrl-C reaches only the `tanist` that supervises them.

mod cluster;
pub mod config;
pub mod content;
mod hosts;
pub mod layout;
pub(crate) mod ownership;
mod proxy;
mod quorum;
mod stop;
mod stored;
pub mod temporary;
pub mod view;
mod wait;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::ErrorKind;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, ExitStatus};
use std::sync::Arc;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Error, Result, anyhow, bail};
use tanist_admin::suggest::command;
use tanist_observation::Info;
use tanist_runtime::durable::Lock;
use tanist_topology::{Endpoint, Host, Kind, Network, Topology, VALID_NAME, is_valid_name, majority};
use tanist_types::Rng;

use crate::disk::Disk;
use crate::links::Links;
use crate::process::{self, Identity, Program, lock_starts};
use crate::{certificates, ports};
pub use cluster::DRILLED_SLOT;
pub use layout::{Layout, Member};
use stop::STOP_GRACE;
pub use view::{View, Watcher};
use wait::Wait;

/// A new group.
#[derive(Clone, Debug)]
pub struct GroupSpec {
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

impl GroupSpec {
    /// Describes a group whose members run this binary, and reach each other directly and without TLS.
    pub fn new(dir: PathBuf, topology: Topology) -> GroupSpec {
        let (server, sentinel) = (Program::Own, Program::Own);
        GroupSpec { dir, topology, network: Network::Direct, server, sentinel, tls: false }
    }

    /// Returns the layout of the group, and changes nothing.
    pub fn plan(&self) -> Result<Layout> {
        let topology = &self.topology;
        if topology.shards > 0 && self.network == Network::Proxies {
            bail!("the links of a cluster can only be cut with network namespaces, which need root");
        }
        if topology.nodes.is_empty() || topology.sentinels.is_empty() && topology.shards == 0 {
            bail!("a group needs at least one node and one sentinel");
        }
        if !is_valid_name(&topology.name) {
            bail!("--name '{}': {VALID_NAME}", topology.name);
        }
        require_none(&self.dir)?;
        let directives = &topology.directives;
        let mut layout = Layout {
            dir: std::path::absolute(&self.dir)?,
            home: None,
            name: topology.name.clone(),
            quorum: majority(topology.sentinels.len()),
            shards: topology.shards.into(),
            members: members(topology)?,
            network: self.network,
            server: self.server.clone(),
            sentinel: self.sentinel.clone(),
            wrapper: Vec::new(),
            tls: self.tls,
            password: directives.password(Kind::Node),
            sentinel_password: directives.password(Kind::Sentinel),
            supervisor: None,
            is_forming: true,
        };
        layout.set_addresses();
        let addresses = layout.members.iter().map(Member::addr).collect::<BTreeSet<_>>();
        if addresses.len() < layout.members.len() {
            bail!("two members have the same address and port");
        }
        if layout.network == Network::Proxies && layout.addresses().len() < 2 * layout.members.len() {
            bail!(
                "the members' ports and those of the proxies in front of them overlap; choose a lower --port"
            );
        }
        Ok(layout)
    }
}

/// A group, and the child processes that this process has started for it.
#[derive(Debug)]
pub struct LocalGroup {
    /// The members, as stored in `cluster.json`.
    pub layout: Layout,
    children: Vec<Child>,
    lock: Option<Lock>,
    open_dir: Option<File>,
    links: Option<Links>,
    /// The simulated disks of the first members.
    disks: Vec<Arc<Disk>>,
}

impl LocalGroup {
    /// Creates the directory and the configuration files, and starts nothing.
    pub fn create(spec: &GroupSpec) -> Result<LocalGroup> {
        let mut layout = spec.plan()?;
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
            let mut hosts: BTreeSet<String> =
                layout.members.iter().map(|member| member.ip.to_string()).collect();
            hosts.extend(["127.0.0.1", "::1", "localhost"].map(str::to_owned));
            certificates::create(&layout.dir.join(layout::TLS_DIR), &layout.name, Vec::from_iter(hosts))?;
            layout.trust()?;
        }
        for member in &layout.members {
            config::write(&layout, member, text(&layout, member).as_bytes())?;
        }
        layout.save()?;
        let links = match layout.network {
            Network::Direct => None,
            Network::Proxies | Network::Namespaces => Some(Links::start(&layout)?),
        };
        Ok(LocalGroup { lock: Some(lock), links, ..LocalGroup::of(layout) })
    }

    /// Returns the links between the hosts, if they can be cut.
    pub fn links(&self) -> Option<&Links> {
        self.links.as_ref()
    }

    /// Separates the hosts of the members at these indexes from the others.
    pub fn cut_off(&self, members: &[usize]) -> Result<()> {
        let links = self.links().context("the links between the members of this group cannot be cut")?;
        links.separate(&Vec::from_iter(members.iter().map(|i| self.layout.host(&self.layout.members[*i]))))
    }

    /// Puts a simulated disk under each of the first `count` members, which must not have started yet. Returns the disks.
    pub fn use_disks(&mut self, count: usize, can_fail_writes: bool) -> Result<Vec<Arc<Disk>>> {
        let disk = |member| Disk::of_member(&self.layout, member, can_fail_writes);
        self.disks = self.layout.members.iter().take(count).map(disk).collect::<Result<_, _>>()?;
        Ok(self.disks.clone())
    }

    /// Undoes what the stopped members have not synced to their simulated disks.
    pub(crate) fn lose_power(&self) -> Result<()> {
        let mut rng = Rng::from_seed(crate::unique().into());
        self.disks
            .iter()
            .try_for_each(|disk| disk.lose_power(&mut rng))
            .context("cannot undo what was not synced")
    }

    /// Opens the group in an existing directory, whether it is running or not.
    pub fn open(dir: &Path) -> Result<LocalGroup> {
        Layout::load(dir).map(LocalGroup::of)
    }

    fn of(layout: Layout) -> LocalGroup {
        LocalGroup {
            layout,
            children: Vec::new(),
            lock: None,
            open_dir: None,
            links: None,
            disks: Vec::new(),
        }
    }

    /// Prevents other commands from starting or stopping members until [`LocalGroup::unlock`]; two at once would
    /// overwrite each other's list of processes.
    ///
    /// # Errors
    /// Another command holds the lock.
    pub fn lock(&mut self) -> Result<()> {
        self.lock = Some(lock(&self.layout.dir)?);
        // The previous holder may have changed the file.
        self.refresh()
    }

    /// Releases the lock. Keeps the directory open, which shows that this process supervises the group.
    pub fn unlock(&mut self) {
        self.open_dir = File::open(&self.layout.dir).ok();
        self.lock = None;
    }

    /// Starts all stopped members; in a new group, sentinels only after all replicas are online. `check_stopped` is
    /// called repeatedly, and its error ends the start.
    pub fn start(&mut self, limit: Duration, mut check_stopped: impl FnMut() -> Result<()>) -> Result<()> {
        self.start_all(Kind::Node)?;
        let (is_forming, is_cluster) = (self.layout.is_forming, self.layout.is_cluster());
        let first_leads =
            is_forming && !is_cluster && quorum::begin(&self.layout, limit, &mut check_stopped)?;
        self.wait_nodes(first_leads, Wait::new(limit), &mut check_stopped)?;
        if first_leads {
            quorum::wait_members(&self.layout, limit, &mut check_stopped)?;
        } else if is_forming && is_cluster {
            cluster::create(&self.layout, limit, check_stopped)?;
        }
        if is_forming {
            self.layout.is_forming = false;
            self.layout.save()?;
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
        let mut command = self.layout.program(member.kind).command(member.kind, &self.layout.wrapper)?;
        command.arg(self.layout.conf(member)).current_dir(self.layout.member_dir(member)).process_group(0);
        command.env(tanist_runtime::title::KEEP_ARGUMENTS_VARIABLE, "yes");
        process::log_to(&mut command, &self.layout.log(member))?;
        let spawn = || {
            let child = match self.disks.get(i) {
                Some(disk) => disk.spawn(command),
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

    /// Waits until all nodes have loaded their data, and with `are_linked` until the primary has all replicas.
    fn wait_nodes(
        &mut self,
        are_linked: bool,
        mut wait: Wait,
        mut check_stopped: impl FnMut() -> Result<()>,
    ) -> Result<()> {
        let watcher = Watcher::new(Duration::from_millis(500));
        let nodes_only = Layout { members: self.layout.nodes().cloned().collect(), ..self.layout.clone() };
        loop {
            self.fail_if_dead()?;
            let view = watcher.poll(&nodes_only);
            if let Some(why) = view.refusal() {
                bail!(why);
            }
            let (nodes, infos) = (view.nodes(), view.nodes().filter_map(|(_, info)| info));
            let online = infos.clone().flat_map(|info| &info.replicas).filter(|one| one.is_online).count();
            let ready = infos.filter(|info| !info.is_loading).count();
            let ready_count = if are_linked { online + 1 } else { ready };
            if ready_count >= view.members.len() {
                return Ok(());
            }
            let unreachable = nodes.clone().filter(|(_, info)| info.is_none()).map(|(node, _)| node.label());
            let loading = |(node, info): (&Member, Option<&Info>)| {
                Some(format!("{} {}", node.label(), info?.loading_text()?))
            };
            let reason =
                match (&Vec::from_iter(nodes.filter_map(loading))[..], &Vec::from_iter(unreachable)[..]) {
                    ([], []) => {
                        format!("{online} of {} replicas online at the primary", view.members.len() - 1)
                    }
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
        let watcher = Watcher::new(Duration::from_millis(500));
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
        let tail = process::log_tail(&self.layout.log(dead), 8);
        anyhow!("{} has stopped unexpectedly; the end of its log:\n{tail}", dead.label())
    }

    /// Waits for the end of a member that this process has started. Returns its exit status.
    pub fn wait_member(&mut self, i: usize) -> Result<ExitStatus> {
        let pid = self.layout.members[i].process.map(|process| process.pid as u32);
        let child = self.children.iter_mut().find(|child| Some(child.id()) == pid);
        Ok(child.context("the member is no child of this process")?.wait()?)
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

/// Explains how to continue if no node becomes the primary.
fn leaderless(layout: &Layout) -> String {
    if layout.is_cluster() {
        return "a shard has no primary yet. If this lasts, no node can prove that it has all writes. To promote the node with \
                the most data, even if writes are lost, send `CLUSTER FAILOVER TAKEOVER` to a replica of that shard".to_owned();
    }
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

impl Layout {
    /// Whether the group has the name and members of this topology.
    pub fn describes(&self, topology: &Topology) -> Result<bool> {
        let own =
            |members: &[Member]| members.iter().map(|m| (m.kind, m.index, m.addr())).collect::<Vec<_>>();
        Ok(self.name == topology.name
            && self.shards == usize::from(topology.shards)
            && own(&self.members) == own(&members(topology)?))
    }
}

/// Returns the members of a group that is started on this machine.
fn members(topology: &Topology) -> Result<Vec<Member>> {
    let hosts = tanist_topology::hosts::loopback_addresses(topology)?;
    let member = |kind, index, endpoint: &Endpoint| {
        let name = tanist_topology::hosts::canonical(&endpoint.host);
        let host = hosts.iter().position(|(host, _)| *host == name).context("unknown host")?;
        let number = u8::try_from(host + 1).ok().filter(|_| hosts.len() > 1).map(Host);
        Ok(Member { ip: hosts[host].1, host: number, ..Member::new(kind, index, endpoint.port) })
    };
    let of_kind = |kind| (1..).zip(topology.members(kind)).map(move |(index, member)| (kind, index, member));
    let all = of_kind(Kind::Node).chain(of_kind(Kind::Sentinel));
    all.map(|(kind, index, endpoint)| member(kind, index, endpoint)).collect()
}

//! Network namespaces as hosts, with real links between them. Needs the program `ip`, and root or [`super::isolate`].
//!
//! Each host is a namespace with an address of its own. They are ports of a bridge in another namespace, the hub. This
//! process works in the hub, from where it reaches all hosts. The network of the machine is not changed.
//!
//! To cut the way to another host, a host gets a wrong MAC address for it. Then no host accepts its packets, and neither
//! side notices. Lost and delayed packets need `nft` and `tc`, which work on those that the bridge forwards from one host
//! to another.
//!
//! The names contain this process, so that the next command can remove what a killed one has left.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs::{self, File};
use std::io::Write as _;
use std::net::Ipv4Addr;
use std::os::fd::AsFd;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use tanist_topology::Host;

use super::{Cuts, Trouble};
use crate::process::{Identity, Signal};

/// Where `ip netns` keeps the namespaces.
const DIR: &str = "/run/netns";

/// Last part of [`OBSERVER`]. Hosts have lower ones.
const HUB: u8 = 254;

/// Address of this process, from where it reaches all hosts.
pub const OBSERVER: Ipv4Addr = Ipv4Addr::new(10, 0, 0, HUB);

/// A MAC address that no host has.
const UNUSED_MAC: &str = "02:00:00:00:00:ff";

/// Rules for the packets that the bridge forwards. Address resolution (ARP) always works.
const FORWARD: &str = "type filter hook forward priority 0";
/// Percentage of packets that lossy links lose.
const LOSS: u32 = 3;
/// What a slow link carries in each direction, and how much waits for it. More is lost.
const SLOW_RATE: &str = "2mbit";
const SLOW_QUEUE: &str = "25kb";

/// A namespace in which a thread can work.
#[derive(Clone, Debug)]
pub(super) struct Namespace(Arc<File>);

impl Namespace {
    fn open(name: &str) -> Result<Namespace> {
        let path = format!("{DIR}/{name}");
        Ok(Namespace(Arc::new(File::open(&path).with_context(|| format!("cannot open {path}"))?)))
    }

    /// The namespace of this thread.
    fn current() -> std::io::Result<Namespace> {
        Ok(Namespace(Arc::new(File::open("/proc/thread-self/ns/net")?)))
    }

    fn enter(&self) -> std::io::Result<()> {
        Ok(move_into_link_name_space(self.0.as_fd(), Some(LinkNameSpaceType::Network))?)
    }

    /// Runs `action` in this namespace. Sockets and processes that it creates stay there.
    pub(super) fn within<T>(&self, action: impl FnOnce() -> T) -> std::io::Result<T> {
        let before = Namespace::current()?;
        self.enter()?;
        let result = action();
        before.enter()?;
        Ok(result)
    }
}

/// What changes while the hosts run.
#[derive(Debug, Default)]
struct State {
    cuts: Cuts,
    addresses: Vec<(Host, Ipv4Addr)>,
    /// Last part of the highest address so far.
    last_address: u8,
    is_impaired: bool,
    has_slow_lanes: bool,
}

/// The namespaces of a group. They are removed when this is dropped.
#[derive(Debug)]
pub(super) struct Namespaces {
    prefix: String,
    hosts: Vec<(Host, Namespace)>,
    hub: Namespace,
    state: Mutex<State>,
    /// Where this thread was before.
    outside: Namespace,
}

impl Namespaces {
    /// Creates the hosts and moves this thread into the hub, and with it all threads that it starts.
    pub(super) fn create(hosts: &BTreeSet<Host>) -> Result<Namespaces> {
        remove_left_over();
        // A process may have several groups.
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let me = Identity::of(std::process::id() as i32).context("cannot read /proc")?;
        let prefix = format!("{}{}-", prefix(me), NEXT.fetch_add(1, Ordering::Relaxed));
        let hub = format!("{prefix}hub");
        ip(None, &format!("netns add {hub}\n"))?;
        let mut all = Namespaces {
            prefix,
            hosts: Vec::new(),
            hub: Namespace::open(&hub)?,
            state: Mutex::default(),
            outside: Namespace::current()?,
        };
        ip(Some(&hub), &hub_setup())?;
        for host in hosts {
            let (name, number, address) = (all.name(&host.0.to_string()), host.0, host.address());
            ip(None, &format!("netns add {name}\n"))?;
            let link = format!(
                "link add host{number} type veth peer name eth0 netns {name}\nlink set host{number} master main up\n"
            );
            ip(Some(&hub), &link)?;
            ip(Some(&name), &format!("link set lo up\nlink set eth0 up\n{}", add(address)))?;
            all.hosts.push((*host, Namespace::open(&name)?));
            let mut state = all.state();
            state.addresses.push((*host, address));
            state.last_address = state.last_address.max(number);
        }
        all.hub.enter()?;
        Ok(all)
    }

    fn name(&self, part: &str) -> String {
        format!("{}{part}", self.prefix)
    }

    /// Returns the namespace of a host.
    pub(super) fn host(&self, host: Host) -> Result<&Namespace> {
        let found = self.hosts.iter().find(|(other, _)| *other == host);
        found.map(|(_, namespace)| namespace).with_context(|| format!("there is no host {}", host.0))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Cuts these ways, and restores all others.
    pub(super) fn cut(&self, next: Cuts) -> Result<()> {
        let mut state = self.state();
        let mut commands: BTreeMap<Host, String> = BTreeMap::new();
        for way in next.symmetric_difference(&state.cuts) {
            let commands = commands.entry(way.0).or_default();
            for (_, address) in state.addresses.iter().filter(|(host, _)| *host == way.1) {
                match next.contains(way) {
                    true => commands.push_str(&mislead(*address)),
                    false => _ = writeln!(commands, "neighbour del {address} dev eth0"),
                }
            }
        }
        state.cuts = next;
        commands.iter().try_for_each(|(host, commands)| ip(Some(&self.name(&host.0.to_string())), commands))
    }

    /// Gives a host one more address.
    pub(super) fn add_address(&self, host: Host) -> Result<Ipv4Addr> {
        let mut state = self.state();
        if state.last_address + 1 >= HUB {
            bail!("the hosts have too many addresses");
        }
        state.last_address += 1;
        let address = Host(state.last_address).address();
        ip(Some(&self.name(&host.0.to_string())), &add(address))?;
        state.addresses.push((host, address));
        for (from, _) in state.cuts.iter().filter(|way| way.1 == host) {
            ip(Some(&self.name(&from.0.to_string())), &mislead(address))?;
        }
        Ok(address)
    }

    /// Removes an address of a host. With the first one, the kernel removes those that were added.
    pub(super) fn remove_address(&self, host: Host, address: Ipv4Addr) -> Result<()> {
        self.state().addresses.retain(|known| *known != (host, address));
        ip(Some(&self.name(&host.0.to_string())), &format!("address del {address}/24 dev eth0\n"))
    }

    /// Makes all links between hosts worse, in one way at a time.
    pub(super) fn impair(&self, trouble: Trouble) -> Result<()> {
        let mut state = self.state();
        let rule = match trouble {
            Trouble::Lossy => format!("ether type ip numgen random mod 100 < {LOSS} drop"),
            Trouble::Slow => {
                if !state.has_slow_lanes {
                    self.hub
                        .within(|| batch(Command::new("tc").args(["-batch", "-"]), &self.slow_lanes()))??;
                    state.has_slow_lanes = true;
                }
                "meta priority set 1:1".to_owned()
            }
        };
        state.is_impaired = true;
        self.filter(&format!("table bridge faults {{\n chain forward {{\n {FORWARD}\n {rule}\n }}\n}}\n"))
    }

    /// Returns the commands that create a class with little capacity on each link. Only packets with its number use it.
    fn slow_lanes(&self) -> String {
        let lane = |(host, _): &(Host, Namespace)| {
            let device = format!("dev host{}", host.0);
            format!(
                "qdisc add {device} root handle 1: htb\n\
                 class add {device} parent 1: classid 1:1 htb rate {SLOW_RATE} burst 2kb\n\
                 qdisc add {device} parent 1:1 bfifo limit {SLOW_QUEUE}\n"
            )
        };
        self.hosts.iter().map(lane).collect()
    }

    /// Ends what [`Namespaces::impair`] began.
    pub(super) fn repair(&self) -> Result<()> {
        let was_impaired = std::mem::take(&mut self.state().is_impaired);
        if was_impaired { self.filter("") } else { Ok(()) }
    }

    /// Replaces the rules for forwarded packets.
    fn filter(&self, table: &str) -> Result<()> {
        let rules = format!("table bridge faults\ndelete table bridge faults\n{table}");
        self.hub.within(|| batch(Command::new("nft").args(["-f", "-"]), &rules))?
    }
}

/// Whether [`Trouble::Lossy`] is possible between network namespaces.
pub fn can_lose_packets() -> bool {
    // Only checks the rules.
    let rules = format!("table bridge faults {{\n chain forward {{\n {FORWARD}\n }}\n}}\n");
    batch(Command::new("nft").args(["-c", "-f", "-"]), &rules).is_ok()
}

impl Drop for Namespaces {
    fn drop(&mut self) {
        // Fails only without permissions, which this thread had before.
        let _ = self.outside.enter();
        remove(&self.prefix);
    }
}

/// The bridge has a fixed address, since that of its first port would disappear with it.
fn hub_setup() -> String {
    format!(
        "link set lo up\nlink add main type bridge\nlink set main address 02:00:00:00:00:fe up\n\
         address add {OBSERVER}/24 dev main\n"
    )
}

/// Returns the command that gives a host an address.
fn add(address: Ipv4Addr) -> String {
    format!("address add {address}/24 dev eth0\n")
}

/// Returns the command that gives a host a wrong MAC address for another.
fn mislead(address: Ipv4Addr) -> String {
    format!("neighbour replace {address} lladdr {UNUSED_MAC} nud permanent dev eth0\n")
}

/// Runs commands of `ip` in a namespace.
fn ip(namespace: Option<&str>, commands: &str) -> Result<()> {
    let mut ip = Command::new("ip");
    batch(ip.args(namespace.iter().flat_map(|name| ["-n", name])).args(["-batch", "-"]), commands)
}

/// Runs a program that reads its commands from standard input.
fn batch(program: &mut Command, commands: &str) -> Result<()> {
    let mut child = program.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn()?;
    child.stdin.take().context("standard input")?.write_all(commands.as_bytes())?;
    let output = child.wait_with_output()?;
    if !output.status.success() {
        let name = program.get_program().display();
        bail!("{name}: {}", String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(())
}

/// Start of the names of all namespaces that a process creates.
fn prefix(process: Identity) -> String {
    format!("tanist-{}-{}-", process.pid, process.started)
}

/// Removes the namespaces of this process.
pub(crate) fn remove_own() {
    if let Some(me) = Identity::of(std::process::id() as i32) {
        remove(&prefix(me));
    }
}

fn remove(prefix: &str) {
    for name in names().filter(|name| name.starts_with(prefix)) {
        delete(&name);
    }
}

fn delete(name: &str) {
    // Another command may have deleted it.
    let _ = ip(None, &format!("netns del {name}\n"));
}

fn names() -> impl Iterator<Item = String> {
    fs::read_dir(DIR).into_iter().flatten().flatten().filter_map(|entry| entry.file_name().into_string().ok())
}

/// Removes namespaces of commands that were killed, with the group's members in them.
fn remove_left_over() {
    for name in names() {
        if owner(&name).is_none_or(|owner| owner.alive()) {
            continue;
        }
        let output = Command::new("ip").args(["netns", "pids", &name]).output();
        let pids =
            output.map(|output| String::from_utf8_lossy(&output.stdout).into_owned()).unwrap_or_default();
        for process in pids.lines().filter_map(|pid| Identity::of(pid.trim().parse().ok()?)) {
            process.signal(Signal::KILL);
            process.wait_gone(Duration::from_secs(5));
        }
        // Without its name, the processes in it could not be found.
        delete(&name);
    }
}

/// Returns the process that created a namespace, if it is one of ours.
fn owner(name: &str) -> Option<Identity> {
    let mut parts = name.strip_prefix("tanist-")?.split('-');
    Some(Identity { pid: parts.next()?.parse().ok()?, started: parts.next()?.parse().ok()? })
}

/// Whether this process can create namespaces with links.
pub fn available() -> bool {
    rustix::process::geteuid().is_root() && Namespaces::create(&BTreeSet::from([Host(1)])).is_ok()
}

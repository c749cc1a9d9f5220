//! A host and its process: inputs, outputs and delayed delivery.

use crate::client::Client;
use crate::clock::Clock;
use crate::disk::Disk;
use crate::names::Lookup;
use crate::net::{ConnId, DOMAIN, HostId, Net, Side};
use crate::node::NodeProcess;
use crate::plan::DiskPlan;
use crate::proxied::ProxyProcess;
use crate::proxied::cluster::ClusterProxy;
use crate::queue::Queue;
use crate::sentinel::SentinelProcess;
use crate::threads::Thread;
use crate::world::Event;
use std::collections::VecDeque;
use std::time::Duration;
use tanist_types::{Mono, Now, Rng};

/// Why a connection failed or ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Loss {
    Refused,
    Reset,
    Closed,
}

/// An input of a process.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum ProcessEvent {
    /// The process has started.
    Started,
    /// Its timer has expired.
    Wake,
    /// A new connection was accepted.
    Accepted { conn: ConnId, from: HostId },
    /// A new connection to the port of the cluster bus was accepted.
    AcceptedOnBus { conn: ConnId },
    /// An outgoing connection is established.
    Connected { conn: ConnId },
    /// Received bytes.
    Data { conn: ConnId, bytes: Vec<u8> },
    /// A connection has ended or was refused.
    Lost { conn: ConnId, why: Loss },
    /// All data sent on the connection has left the socket buffer.
    Drained { conn: ConnId },
    /// A node runs the batches that have waited for each other.
    Turn,
    /// Result of replacing a file.
    Replaced { token: u64, result: Result<(), String> },
    /// A thread's call to the file system has taken its time.
    Returned(Thread),
    /// The process applies `CONFIG SET`.
    Reconfigure { session: tanist_node::SessionId, config: Box<tanist_config::ServerConfig> },
    /// Result for a temporary file: the bytes read, or `None` after a write.
    Spilled { file: u64, bytes: Option<Vec<u8>> },
}

/// An output of a process.
#[derive(Debug)]
pub(crate) enum Action {
    Send {
        conn: ConnId,
        side: Side,
        bytes: Vec<u8>,
    },
    Close {
        conn: ConnId,
        side: Side,
    },
    Replace {
        token: u64,
        file: &'static str,
        content: Vec<u8>,
    },
    /// Deliver this input to the process itself after this time.
    After {
        time: Duration,
        input: ProcessEvent,
    },
    /// Deliver this input to the process itself after a short delay.
    Later {
        input: ProcessEvent,
    },
    Exit,
}

/// A process' access to the world while it handles an input.
pub(crate) struct Ctx<'a> {
    pub(crate) now: Now,
    /// Simulated time, for the oracle and traces only; decisions use `now`.
    pub(crate) world: Mono,
    pub(crate) me: HostId,
    pub(crate) actions: Vec<Action>,
    pub(crate) disk: &'a mut Disk,
    /// Draws what the disk does.
    pub(crate) rng: &'a mut Rng,
    pub(crate) net: &'a mut Net,
    pub(crate) queue: &'a mut Queue<Event>,
    pub(crate) trace: &'a mut crate::trace::Trace,
    pub(crate) watch: &'a mut crate::invariants::InvariantChecker,
    pub(crate) oracle: &'a mut crate::oracle::Oracle,
}

impl Ctx<'_> {
    /// Starts to connect. Unknown addresses never respond.
    pub(crate) fn dial(&mut self, address: &str, port: u16) -> ConnId {
        self.dial_host(address, port).0
    }

    /// Starts to connect. Also returns the host to which the address leads.
    pub(crate) fn dial_host(&mut self, address: &str, port: u16) -> (ConnId, HostId) {
        let to = match self.lookup(address) {
            Lookup::Succeeds => self.net.route(self.me, address),
            Lookup::Fails | Lookup::Hangs => HostId::NOWHERE,
        };
        (self.net.connect(self.world, self.me, to, port, self.queue), to)
    }

    pub(crate) fn lookup(&self, address: &str) -> Lookup {
        if address.ends_with(DOMAIN) && !self.me.is_client() { self.net.lookup } else { Lookup::Succeeds }
    }

    pub(crate) fn send(&mut self, conn: ConnId, side: Side, bytes: Vec<u8>) {
        if !bytes.is_empty() {
            self.actions.push(Action::Send { conn, side, bytes });
        }
    }

    pub(crate) fn close(&mut self, conn: ConnId, side: Side) {
        self.actions.push(Action::Close { conn, side });
    }

    /// Writes a line to the trace.
    pub(crate) fn log_event(&mut self, text: std::fmt::Arguments<'_>) {
        if self.trace.on() {
            self.trace.line(self.world, format_args!("{} {text}", self.me));
        }
    }
}

/// The process on a host.
pub(crate) enum Process {
    Node(Box<NodeProcess>),
    Sentinel(Box<SentinelProcess>),
    Client(Box<Client>),
    Proxy(Box<ProxyProcess>),
    ClusterProxy(Box<ClusterProxy>),
}

impl Process {
    pub(crate) fn handle(&mut self, input: ProcessEvent, ctx: &mut Ctx<'_>) {
        match self {
            Process::Node(p) => p.handle(input, ctx),
            Process::Sentinel(p) => p.handle(input, ctx),
            Process::Client(p) => p.handle(input, ctx),
            Process::Proxy(p) => p.handle(input, ctx),
            Process::ClusterProxy(p) => p.handle(input, ctx),
        }
    }

    /// Its next deadline, on the host's own clock.
    pub(crate) fn deadline(&self) -> Option<Mono> {
        match self {
            Process::Node(p) => p.deadline(),
            Process::Sentinel(p) => p.deadline(),
            Process::Client(p) => p.deadline(),
            Process::Proxy(p) => p.deadline(),
            Process::ClusterProxy(p) => p.deadline(),
        }
    }
}

/// State of a host and its process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Power {
    /// The process runs.
    Up,
    /// The process is stopped (SIGSTOP); its kernel still works.
    Paused,
    /// No process runs; the kernel refuses connections.
    Down,
    /// The host has no power.
    Off,
}

pub(crate) struct Host {
    pub(crate) port: u16,
    pub(crate) clock: Clock,
    pub(crate) disk: Disk,
    pub(crate) power: Power,
    /// Incremented at each start and end of the process. Events for an earlier run are dropped.
    pub(crate) run: u32,
    pub(crate) process: Option<Process>,
    /// Inputs of a stopped process, delivered when it resumes.
    pub(crate) inbox: VecDeque<ProcessEvent>,
    /// Simulated time of the next scheduled wakeup.
    pub(crate) wake_at: Mono,
    /// When the disk has completed all requested writes.
    pub(crate) disk_free: Mono,
    pub(crate) rng: Rng,
}

impl Host {
    pub(crate) fn is_up(&self) -> bool {
        matches!(self.power, Power::Up | Power::Paused)
    }

    /// Reserves the disk for a sync after all earlier ones. Returns when it begins, and how long it takes.
    pub(crate) fn use_disk(&mut self, now: Mono, plan: DiskPlan) -> (Mono, Duration) {
        let takes = plan.draw(&mut self.rng);
        let begin = self.disk_free.max(now);
        self.disk_free = begin + takes;
        (begin, takes)
    }
}

/// All hosts, indexed by id for fast access.
#[derive(Default)]
pub(crate) struct Hosts(Vec<Option<Box<Host>>>);

impl Hosts {
    pub(crate) fn get(&self, id: HostId) -> Option<&Host> {
        self.0.get(id.0)?.as_deref()
    }

    pub(crate) fn get_mut(&mut self, id: HostId) -> Option<&mut Host> {
        self.0.get_mut(id.0)?.as_deref_mut()
    }

    /// Ids in ascending order.
    pub(crate) fn ids(&self) -> impl Iterator<Item = HostId> {
        self.0.iter().enumerate().filter(|(_, host)| host.is_some()).map(|(i, _)| HostId(i))
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &Host> {
        self.0.iter().flatten().map(Box::as_ref)
    }

    pub(crate) fn all_mut(&mut self) -> impl Iterator<Item = &mut Host> {
        self.0.iter_mut().flatten().map(Box::as_mut)
    }
}

impl FromIterator<(HostId, Host)> for Hosts {
    fn from_iter<I: IntoIterator<Item = (HostId, Host)>>(hosts: I) -> Hosts {
        let mut all = Vec::new();
        for (id, host) in hosts {
            all.resize_with(all.len().max(id.0 + 1), || None);
            all[id.0] = Some(Box::new(host));
        }
        Hosts(all)
    }
}

//! The sentinel as a pure state machine: it takes all decisions and does no I/O.
//!
//! [`Sentinel::step`] takes one [`Input`] and appends [`Output`]s. [`Sentinel::next_deadline`] returns when
//! the next [`Input::Tick`] is due. The core reads no clock and draws from a seeded generator: the same
//! inputs and seed give the same outputs.
//!
//! | directory | job |
//! |---|---|
//! | `group` | the state of a group, its nodes and its other sentinels |
//! | `links` | outgoing connections, addresses and host names |
//! | `monitor` | watches the nodes: failure detection, discovery, repairs outside of failovers |
//! | `peers` | the other sentinels: hello messages, agreement that a primary is down |
//! | `election` | epochs, votes, and when this sentinel runs for leader |
//! | `failover` | the steps of the leader, from the survey to the new primary |
//! | `witness` | this sentinel as a witness of a group with two data nodes |
//! | `embedded` | a sentinel inside a node of a cluster |
//! | `clients`, `commands` | incoming connections and their users; the commands |
//! | `conf` | settings, and `sentinel.conf`, which must be durable before a vote or an epoch is sent |
//!
//! The rules that begin with `S-` in `docs/internals/invariants.md` apply here.

#![forbid(unsafe_code)]

mod check;
mod clients;
mod commands;
mod conf;
mod election;
mod embedded;
mod events;
mod failover;
mod group;
mod io;
mod links;
mod metrics;
mod monitor;
mod peers;
mod removals;
mod scripts;
mod tilt;
mod timers;
mod timing;
mod witness;

pub use conf::{BadConfig, Config};
pub use election::is_private_epoch;
pub use embedded::{AssignedNode, Assignment, LinkTarget, Promises, Report, Urgency, orphan_age};
pub use io::{Input, Level, LinkId, LinkLoss, Output, PersistId, ScriptEnd, ScriptId, SessionId, Usage};

pub use clients::Rate;
use clients::{Sessions, acl::Acl};
use conf::{Disk, Globals};
use events::Subject;
use group::{Group, GroupIx};
use links::{Ends, Hosts, LinkRole, SharedLinks};
use scripts::Scripts;
pub use scripts::unusable_script;
use std::collections::BTreeMap;
use std::net::IpAddr;
use tanist_types::{Epoch, Mono, Now, Rng, RunId};
use tilt::Tilt;
use timing::Timing;
use witness::Witness;

/// Process information from the shell, mostly for `INFO`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ProcessInfo {
    /// Process id.
    pub pid: u32,
    /// Port for incoming connections.
    pub port: u16,
    /// Path of the program.
    pub executable: String,
    /// Path of the configuration file.
    pub config_file: String,
    /// Operating system, as in `INFO`.
    pub os: String,
    /// Name of the supervisor, as in `INFO`; empty without one.
    pub supervised: String,
    /// The directive `hz`; without effect.
    pub hz: u32,
    /// The directive `availability-zone`; without effect.
    pub availability_zone: String,
    /// Whether the directive `compatible-info` is in effect.
    pub has_compatible_info: bool,
    /// Listening addresses, as in `INFO`.
    pub listeners: Vec<String>,
}

/// Returns whether the shell must send [`Input::Used`] before this input.
#[must_use]
pub fn needs_usage(input: &Input) -> bool {
    matches!(input, Input::Command { args, .. } if args.first().is_some_and(|name| name.eq_ignore_ascii_case(b"info")))
}

/// A sentinel.
pub struct Sentinel {
    me: RunId,
    run_id: RunId,
    facts: ProcessInfo,
    globals: Globals,
    timing: Timing,
    /// Highest election epoch seen.
    epoch: Epoch,
    groups: group::Groups,
    /// The state outside of the groups with which their timers were computed.
    timer_basis: timers::Basis,
    next_group: u32,
    /// By the name under which the nodes know their group.
    witnesses: BTreeMap<String, Witness>,
    links: BTreeMap<LinkId, (GroupIx, LinkRole)>,
    shared_links: SharedLinks,
    next_link: u64,
    sessions: Sessions,
    acl: Acl,
    disk: Disk,
    file: conf::File,
    scripts: Scripts,
    names: BTreeMap<String, Option<IpAddr>>,
    hosts: Hosts,
    /// Scripts of the current command that are missing or not executable; `None` before they are checked.
    unusable: Option<Vec<String>>,
    used: Usage,
    /// When the next timer is due, as of the end of the last step.
    next: Option<Mono>,
    tilt: Tilt,
    /// Set while the questions for a primary wait after the start, at most until then.
    first_look_until: Option<Mono>,
    /// Set inside a node of a cluster.
    embedded: Option<embedded::Embedded>,
    crash_after_election: bool,
    crash_after_promotion: bool,
    started: Now,
    now: Now,
    out: Vec<Output>,
    rng: Rng,
}

impl Sentinel {
    /// Creates a sentinel. It starts to work with its first step.
    #[must_use]
    pub fn new(config: Config, facts: ProcessInfo, now: Now, seed: u64) -> Sentinel {
        let mut rng = Rng::from_seed(seed);
        let run_id = RunId::random(&mut rng);
        let (file, loaded) = config.into_parts();
        let fresh = loaded.globals.id.is_none();
        let me = loaded.globals.id.unwrap_or_else(|| RunId::random(&mut rng));
        let mut sentinel = Sentinel {
            me,
            run_id,
            facts,
            globals: loaded.globals,
            timing: Timing::default(),
            epoch: loaded.epoch,
            groups: group::Groups::default(),
            timer_basis: timers::Basis::default(),
            next_group: 0,
            witnesses: BTreeMap::new(),
            links: BTreeMap::new(),
            shared_links: SharedLinks::default(),
            next_link: 1,
            sessions: Sessions::default(),
            acl: Acl::new(loaded.users),
            disk: Disk::default(),
            file,
            scripts: Scripts::default(),
            names: BTreeMap::new(),
            hosts: Hosts::default(),
            unusable: None,
            used: Usage::default(),
            next: None,
            tilt: Tilt::default(),
            first_look_until: Some(now.mono + timing::FIRST_LOOK),
            embedded: None,
            crash_after_election: false,
            crash_after_promotion: false,
            started: now,
            now,
            out: Vec::new(),
            rng,
        };
        sentinel.log(Level::Notice, format!("This sentinel has the id {me}"));
        for group in loaded.groups {
            sentinel.adopt_group(group);
        }
        if fresh {
            sentinel.disk.mark();
        }
        sentinel.schedule();
        sentinel
    }

    /// Handles one input, runs the timers that are due, and appends the outputs.
    pub fn step(&mut self, now: Now, input: Input, out: &mut Vec<Output>) {
        self.check_suspension(now);
        self.now = now;
        self.sessions.counts.stepped(now.mono);
        match input {
            Input::Tick => {}
            Input::LinkUp { link, remote, local } => self.connection_up(link, Ends { remote, local }),
            Input::LinkDown { link, why } => self.connection_down(link, why),
            Input::LinkReply { link, value } => self.link_reply(link, value),
            Input::SessionOpened { session, remote, local } => self.session_opened(session, remote, local),
            Input::Certified { session, users } => self.log_in_certified(session, &users),
            Input::Received { session, bytes } => self.received(session, bytes),
            Input::Command { session, args } => self.command(session, args),
            Input::SessionClosed { session } => self.session_closed(session),
            Input::Persisted { id, result } => self.persisted(id, result),
            Input::Unwritable { why } => self.file_is_unwritable(&why),
            Input::Resolved { host, ip } => self.resolved(host, ip),
            Input::ScriptsChecked { session, unusable } => self.scripts_checked(session, unusable),
            Input::UsersRead { session, result } => self.users_read(session, result),
            Input::UsersWritten { session, result } => self.users_written(session, result),
            Input::ScriptStarted { script, pid } => self.script_started(script, pid),
            Input::ScriptEnded { script, end } => self.script_ended(script, end),
            Input::Used(used) => self.used = used,
            Input::Terminate => self.terminate(),
            Input::Assigned(shard) => self.assigned(&shard),
            Input::TakeOver(urgency) => self.take_over(urgency),
        }
        self.run_due();
        self.shared_links.take_joined().into_iter().for_each(|(link, ends)| self.link_up(link, ends));
        self.check_first_look();
        self.flush();
        out.append(&mut self.out);
        self.schedule();
        // A deadline in the past counts as due now, not as a late wakeup.
        self.tilt.due = self.next.map(|at| at.max(now.mono));
        #[cfg(debug_assertions)]
        if let Err(broken) = self.check() {
            panic!("{broken}");
        }
    }

    /// Returns when the next timer is due. The shell sends [`Input::Tick`] then.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Mono> {
        self.next
    }

    /// Returns the log level, as `loglevel` has it.
    #[must_use]
    pub fn log_level(&self) -> &str {
        &self.globals.loglevel
    }

    /// Returns this sentinel's id (`sentinel myid`).
    #[must_use]
    pub fn id(&self) -> RunId {
        self.me
    }

    /// Returns host and port of a group's primary, as clients see them.
    #[must_use]
    pub fn primary_of(&self, group: &str) -> Option<(String, u16)> {
        let g = self.group_named(group)?;
        let addr = &g.primary().addr;
        Some((addr.shown(self.globals.announce_hostnames), addr.port()))
    }

    fn group_named(&self, name: &str) -> Option<&Group> {
        self.groups.named(name)
    }

    /// Calls `f` with the sentinel and one of its groups. The group is not in the map while `f` runs.
    fn with_group<R>(&mut self, id: GroupIx, f: impl FnOnce(&mut Sentinel, &mut Group) -> R) -> Option<R> {
        let mut group = self.groups.remove(&id)?;
        let result = f(self, &mut group);
        self.groups.insert(id, group);
        Some(result)
    }

    /// Calls [`Sentinel::with_group`] for each group.
    fn with_each_group(&mut self, mut f: impl FnMut(&mut Sentinel, &mut Group)) {
        let mut next = self.groups.keys().next().copied();
        while let Some(id) = next {
            self.with_group(id, &mut f);
            next = self.groups.range(GroupIx(id.0 + 1)..).next().map(|(id, _)| *id);
        }
    }
}

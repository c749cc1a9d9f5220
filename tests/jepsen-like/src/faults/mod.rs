//! Faults of any member of a group: those of `tanist drill`, which hit the primary, and others.

mod disks;
mod foreign;
mod loss;
mod name_server;
mod partition;
mod resync;
mod schedule;
mod strike;
mod surroundings;

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use tanist::client::{Client, items};
use tanist::cluster::{Cluster, ClusterSpec, Directives, Kind, Layout, Network};
use tanist::drill::Fault;
use tanist::drill::temporary::Throwaway;
use tanist::links::{can_lose_packets, isolate};

pub(crate) use self::disks::Disks;
pub(crate) use self::loss::{Persistence, allowed_loss, may_be_empty};
use self::partition::Partition;
use self::resync::Sequel;
pub(crate) use self::schedule::{Observer, Schedule};
use self::strike::{Action, Target};
use crate::disk::Fault as DiskFault;
use crate::events::{Event, Events};
use crate::run::Setting;

/// Time limit for the group's recovery after a fault.
pub(crate) const RECOVERY_TIMEOUT: Duration = Duration::from_secs(60);
/// How long two faults last together: enough for a failover.
const PAIR_TIME: Duration = Duration::from_secs(3);

/// A fault of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClusterFault {
    /// One of `tanist drill`.
    Primary(Fault),
    Member(Target, Action),
    Partition(Partition),
    /// No host name can be resolved while the primary is killed.
    NameServer,
    /// All nodes are shut down and started again, one after the other.
    RollingRestart,
    /// All nodes and sentinels are shut down at once, then started.
    FullRestart,
    /// All nodes and sentinels are killed at once, then started.
    Blackout,
    /// The same, and the nodes' disks lose power.
    PowerOutage,
    /// A replica misses more than the backlog holds.
    Resync(Sequel),
}

const FAILED_WRITES: Action = Action::Disk(DiskFault::Writes(libc::EIO));
const NO_SPACE: Action = Action::Disk(DiskFault::Writes(libc::ENOSPC));
const FAILED_SYNCS: Action = Action::Disk(DiskFault::Syncs(libc::EIO));
const SLOW_SYNCS: Action = Action::Disk(DiskFault::SlowSyncs(Duration::from_millis(200)));
const FAILED_RENAMES: Action = Action::Disk(DiskFault::Renames(libc::EIO));

const ALL: &[(&str, ClusterFault)] = &[
    ("crash", ClusterFault::Primary(Fault::Crash)),
    ("hang", ClusterFault::Primary(Fault::Hang)),
    ("reboot", ClusterFault::Primary(Fault::Reboot)),
    ("planned", ClusterFault::Primary(Fault::Planned)),
    ("cut-off", ClusterFault::Primary(Fault::CutOff)),
    ("outage", ClusterFault::Primary(Fault::Outage)),
    ("restart", ClusterFault::Member(Target::Primary, Action::Restart)),
    ("old-data", ClusterFault::Member(Target::Primary, Action::OldData)),
    ("replace", ClusterFault::Member(Target::Primary, Action::Replace)),
    ("move", ClusterFault::Member(Target::Primary, Action::Move)),
    ("full-disk", ClusterFault::Member(Target::Primary, Action::FullDisk)),
    ("replica-crash", ClusterFault::Member(Target::Replica, Action::Crash)),
    ("replica-hang", ClusterFault::Member(Target::Replica, Action::Hang)),
    ("replica-cut-off", ClusterFault::Member(Target::Replica, Action::CutOff)),
    ("replica-restart", ClusterFault::Member(Target::Replica, Action::Restart)),
    ("replica-old-data", ClusterFault::Member(Target::Replica, Action::OldData)),
    ("replica-replace", ClusterFault::Member(Target::Replica, Action::Replace)),
    ("replica-move", ClusterFault::Member(Target::Replica, Action::Move)),
    ("replica-full-disk", ClusterFault::Member(Target::Replica, Action::FullDisk)),
    ("sentinel-crash", ClusterFault::Member(Target::Sentinel, Action::Crash)),
    ("sentinel-hang", ClusterFault::Member(Target::Sentinel, Action::Hang)),
    ("leader-crash", ClusterFault::Member(Target::Leader, Action::Crash)),
    ("leader-hang", ClusterFault::Member(Target::Leader, Action::Hang)),
    ("sentinel-cut-off", ClusterFault::Member(Target::Sentinel, Action::CutOff)),
    ("sentinel-replace", ClusterFault::Member(Target::Sentinel, Action::Replace)),
    ("sentinel-full-disk", ClusterFault::Member(Target::Sentinel, Action::FullDisk)),
    ("clock", ClusterFault::Member(Target::Primary, Action::SetClock)),
    ("replica-clock", ClusterFault::Member(Target::Replica, Action::SetClock)),
    ("sentinel-clock", ClusterFault::Member(Target::Sentinel, Action::SetClock)),
    ("read-only-disk", ClusterFault::Member(Target::Primary, Action::ReadOnlyDisk)),
    ("replica-read-only-disk", ClusterFault::Member(Target::Replica, Action::ReadOnlyDisk)),
    ("sentinel-read-only-disk", ClusterFault::Member(Target::Sentinel, Action::ReadOnlyDisk)),
    ("name-server", ClusterFault::NameServer),
    ("other-deployment", ClusterFault::Member(Target::Replica, Action::OtherDeployment)),
    ("rolling-restart", ClusterFault::RollingRestart),
    ("full-restart", ClusterFault::FullRestart),
    ("blackout", ClusterFault::Blackout),
    ("halves", ClusterFault::Partition(Partition::Halves)),
    ("minority", ClusterFault::Partition(Partition::Minority)),
    ("one-way", ClusterFault::Partition(Partition::OneWay)),
    ("partial", ClusterFault::Partition(Partition::Partial)),
    ("slow-links", ClusterFault::Partition(Partition::Slow)),
    ("packet-loss", ClusterFault::Partition(Partition::Lossy)),
    ("failed-writes", ClusterFault::Member(Target::Primary, FAILED_WRITES)),
    ("no-space", ClusterFault::Member(Target::Primary, NO_SPACE)),
    ("failed-syncs", ClusterFault::Member(Target::Primary, FAILED_SYNCS)),
    ("slow-syncs", ClusterFault::Member(Target::Primary, SLOW_SYNCS)),
    ("failed-renames", ClusterFault::Member(Target::Primary, FAILED_RENAMES)),
    ("power-cut", ClusterFault::Member(Target::Primary, Action::PowerCut)),
    ("replica-failed-writes", ClusterFault::Member(Target::Replica, FAILED_WRITES)),
    ("replica-no-space", ClusterFault::Member(Target::Replica, NO_SPACE)),
    ("replica-failed-syncs", ClusterFault::Member(Target::Replica, FAILED_SYNCS)),
    ("replica-slow-syncs", ClusterFault::Member(Target::Replica, SLOW_SYNCS)),
    ("replica-failed-renames", ClusterFault::Member(Target::Replica, FAILED_RENAMES)),
    ("replica-power-cut", ClusterFault::Member(Target::Replica, Action::PowerCut)),
    ("power-outage", ClusterFault::PowerOutage),
    ("resync", ClusterFault::Resync(Sequel::Nothing)),
    ("resync-power-cut", ClusterFault::Resync(Sequel::PowerCut)),
    ("resync-promotion-outage", ClusterFault::Resync(Sequel::PromotionAndOutage)),
];

impl ClusterFault {
    /// The names of all faults.
    pub(crate) fn names() -> impl Iterator<Item = &'static str> {
        ALL.iter().map(|(name, _)| *name)
    }

    pub(crate) fn parse(name: &str) -> Result<ClusterFault> {
        let found = ALL.iter().find(|(known, _)| *known == name);
        found.map(|(_, fault)| *fault).with_context(|| format!("unknown fault {name:?}"))
    }

    pub(crate) fn name(self) -> &'static str {
        ALL.iter().find(|(_, fault)| *fault == self).map_or("", |(name, _)| *name)
    }

    /// Whether it is meant to cause the event.
    pub(crate) fn can_cause(self, event: Event) -> bool {
        use ClusterFault::{Member, NameServer, PowerOutage, Primary, Resync};
        match event {
            Event::Fault(fault) => self == fault,
            Event::Failover | Event::FailoverInPair => matches!(
                self,
                Primary(Fault::Crash | Fault::Hang | Fault::Planned | Fault::CutOff)
                    | Member(Target::Primary, Action::Move)
                    | ClusterFault::Partition(Partition::Minority)
                    | NameServer
            ),
            Event::FullResync => match self {
                Resync(_) | Member(Target::Replica, Action::Replace) => true,
                // Only without files to restart from.
                other => other == Member(Target::Replica, Action::Crash),
            },
            Event::DiskFault => matches!(self, Member(_, Action::Disk(_))),
            Event::PowerLoss => matches!(
                self,
                Member(_, Action::PowerCut)
                    | PowerOutage
                    | Resync(Sequel::PowerCut | Sequel::PromotionAndOutage)
            ),
            Event::Rewrite | Event::Snapshot | Event::SnapshotInTransaction | Event::AppendOnlySwitch => {
                false
            }
        }
    }

    /// Whether it kills all members at once.
    pub(crate) fn is_blackout(self) -> bool {
        use ClusterFault::{Blackout, PowerOutage, Resync};
        matches!(self, Blackout | PowerOutage | Resync(Sequel::PromotionAndOutage))
    }

    /// Whether the nodes need [`Disks`].
    fn needs_disks(self) -> bool {
        use ClusterFault::{Member, PowerOutage, Resync};
        matches!(self, Member(_, Action::Disk(_) | Action::PowerCut) | PowerOutage | Resync(_))
    }

    /// Whether it changes the files of a node itself. [`Disks`] would undo that with the next loss of power.
    fn edits_files(self) -> bool {
        use ClusterFault::{Member, Primary};
        matches!(
            self,
            Primary(Fault::Reboot)
                | Member(Target::Primary | Target::Replica, Action::OldData | Action::Replace | Action::Move)
        )
    }

    fn needs_links(self) -> bool {
        use ClusterFault::{Member, Partition, Primary};
        matches!(self, Primary(Fault::CutOff) | Member(_, Action::CutOff) | Partition(_))
    }

    /// Whether it changes the clock of a member.
    pub(crate) fn sets_clock(self) -> bool {
        matches!(self, ClusterFault::Member(_, Action::SetClock))
    }

    /// Whether members need a clock or a disk of their own.
    fn needs_mounts(self) -> bool {
        matches!(self, ClusterFault::Member(_, Action::SetClock | Action::ReadOnlyDisk))
    }

    /// Returns why it is impossible on this machine, if it is.
    fn obstacle(self, has_hosts: bool) -> Option<&'static str> {
        let is_lossy = self == ClusterFault::Partition(Partition::Lossy);
        let is_other = matches!(self, ClusterFault::Member(_, Action::OtherDeployment));
        let has_names = self == ClusterFault::NameServer;
        if !has_hosts && (is_lossy || is_other || has_names || self.needs_mounts()) {
            Some("needs network namespaces")
        } else if is_lossy && !can_lose_packets() {
            Some("needs nftables")
        } else if self.sets_clock() && surroundings::clock_library().is_none() {
            Some("needs faketime")
        } else {
            None
        }
    }

    /// Whether it can happen at the same time as another one: it leaves enough members for a failover.
    fn can_be_combined(self) -> bool {
        use ClusterFault::{FullRestart, NameServer, Primary, Resync, RollingRestart};
        !matches!(self, Primary(Fault::Outage) | NameServer | RollingRestart | FullRestart | Resync(_))
            && !self.is_blackout()
    }

    /// Whether it is one of the links, of which only one can be in effect.
    fn excludes(self, other: ClusterFault) -> bool {
        self.needs_links() && other.needs_links()
    }
}

/// What this machine allows of a run.
#[derive(Debug)]
pub(crate) struct Possible {
    pub(crate) faults: Vec<ClusterFault>,
    /// The other faults, with the reasons.
    pub(crate) skipped: Vec<String>,
    pub(crate) network: Network,
    /// Words before the program of each member.
    wrapper: Vec<String>,
}

impl Possible {
    /// Creates and starts the group.
    pub(crate) fn start(&self, spec: &ClusterSpec) -> Result<(Throwaway, Disks)> {
        let mut throwaway = Throwaway::create(spec, false)?;
        throwaway.cluster.layout.wrapper.clone_from(&self.wrapper);
        if self.faults.contains(&ClusterFault::NameServer) {
            name_server::start(&throwaway.cluster.layout)?;
        }
        let needs_disks = self.faults.iter().any(|fault| fault.needs_disks());
        let disks = if needs_disks { Disks::attach(&mut throwaway.cluster)? } else { Disks::default() };
        throwaway.start_members()?;
        Ok((throwaway, disks))
    }
}

/// Prepares this process for a group with these faults, and reports which of them are impossible. Must be called before
/// anything else: the program may start again, with each host in a network namespace.
pub(crate) fn prepare(names: &[String], setting: &Setting) -> Result<Possible> {
    let faults = names.iter().map(|name| ClusterFault::parse(name)).collect::<Result<Vec<_>>>()?;
    if let Some(fault) = faults.iter().find(|fault| fault.edits_files()) {
        ensure!(
            !faults.iter().any(|other| other.can_cause(Event::PowerLoss)),
            "the fault {} replaces a node's files, and cannot be in one run with a loss of power",
            fault.name()
        );
    }
    let has_hosts = !setting.proxies && isolate()?;
    strike::ignore_file_limit();
    let needs_links = faults.iter().any(|fault| fault.needs_links());
    let network = match has_hosts {
        true => Network::Namespaces,
        false if needs_links => Network::Proxies,
        false => Network::Direct,
    };
    let (mut possible, mut skipped) = (Vec::new(), Vec::new());
    for fault in faults {
        match fault.obstacle(has_hosts) {
            None => possible.push(fault),
            Some(why) => skipped.push(format!("{} ({why})", fault.name())),
        }
    }
    if !skipped.is_empty() {
        eprintln!("skipped: {}", skipped.join(", "));
    }
    let sets_clock = possible.iter().any(|fault| fault.sets_clock());
    let clock = surroundings::clock_library().filter(|_| sets_clock);
    let wrapper = surroundings::wrapper(&surroundings::Needs {
        mounts: possible.iter().any(|fault| fault.needs_mounts()),
        clock,
        names: possible.contains(&ClusterFault::NameServer),
        mixed: setting.mixed,
    })?;
    Ok(Possible { faults: possible, skipped, network, wrapper })
}

/// What faults need besides the group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rig<'a> {
    /// Those of a new member.
    pub(crate) directives: &'a Directives,
    pub(crate) disks: &'a Disks,
    pub(crate) events: &'a Events,
}

/// Waits until the sentinels list only members that exist, not their former addresses.
pub(crate) fn no_dead_entries(layout: &Layout) -> Result<()> {
    let start = Instant::now();
    for sentinel in layout.sentinels() {
        let mut client =
            Client::login(sentinel.addr(), Duration::from_secs(5), layout.password(Kind::Sentinel))?;
        for (list, members) in
            [("REPLICAS", layout.nodes().count()), ("SENTINELS", layout.sentinels().count())]
        {
            loop {
                let listed = items(&client.call(&["SENTINEL", list, &layout.name])?).len();
                // Without the primary, and without itself.
                if listed + 1 == members {
                    break;
                }
                if start.elapsed() > RECOVERY_TIMEOUT {
                    bail!(
                        "{} lists {listed} {} instead of {}",
                        sentinel.label(),
                        list.to_lowercase(),
                        members - 1
                    );
                }
                sleep(Duration::from_millis(100));
            }
        }
    }
    Ok(())
}

/// Connects to the primary once all members agree on it.
pub(crate) fn connect(cluster: &mut Cluster) -> Result<Client> {
    let view = cluster.wait_agreement(RECOVERY_TIMEOUT, || Ok(()))?;
    let addr = view.named_primary().map_err(|why| anyhow::anyhow!(why))?;
    Ok(Client::login(addr, Duration::from_secs(20), cluster.layout.password.as_deref())?)
}

/// Connects to the member at this index.
pub(crate) fn login(layout: &Layout, member: usize) -> std::io::Result<Client> {
    let member = &layout.members[member];
    Client::login(member.addr(), Duration::from_secs(5), layout.password(member.kind))
}

/// Returns the index of the primary once all members agree on it. A busy host can cause a failover at any time.
fn primary(cluster: &mut Cluster) -> Result<usize> {
    let view = cluster.wait_agreement(RECOVERY_TIMEOUT, || Ok(()))?;
    let addr = view.named_primary().map_err(|why| anyhow::anyhow!(why))?;
    cluster
        .layout
        .members
        .iter()
        .position(|m| m.addr() == addr)
        .context("the primary is not a member of the group")
}

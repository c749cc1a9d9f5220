//! Faults of any member of a group: those of `tanist drill`, which hit the primary, and others.

mod disks;
mod foreign;
mod habits;
mod loss;
mod name_server;
mod partition;
mod resync;
mod schedule;
mod strike;
mod surroundings;

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tanist_client::{Client, sentinels};
use tanist_local::disk::Fault as DiskFault;
use tanist_local::drill::Fault;
use tanist_local::group::temporary::Throwaway;
use tanist_local::group::{GroupSpec, Layout, LocalGroup};
use tanist_local::links::{can_lose_packets, isolate};
use tanist_local::within;
use tanist_topology::{Directives, Network};

pub(crate) use self::disks::Disks;
use self::habits::Habit;
pub(crate) use self::loss::{Persistence, allowed_loss, may_be_empty};
use self::partition::Partition;
use self::resync::Sequel;
pub(crate) use self::schedule::{Observer, Schedule};
use self::strike::{Action, Target};
use crate::events::{Event, Events};
use crate::setting::Setting;

/// Time limit for the group's recovery after a fault.
pub(crate) const RECOVERY_TIMEOUT: Duration = Duration::from_secs(60);
/// How long two faults last together: enough for a failover.
const PAIR_TIME: Duration = Duration::from_secs(3);

/// A fault of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GroupFault {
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
    Habit(Habit),
}

const FAILED_WRITES: Action = Action::Disk(DiskFault::Writes(libc::EIO));
const NO_SPACE: Action = Action::Disk(DiskFault::Writes(libc::ENOSPC));
const FAILED_SYNCS: Action = Action::Disk(DiskFault::Syncs(libc::EIO));
const SLOW_SYNCS: Action = Action::Disk(DiskFault::SlowSyncs(Duration::from_millis(200)));
const FAILED_RENAMES: Action = Action::Disk(DiskFault::Renames(libc::EIO));

const ALL: &[(&str, GroupFault)] = &[
    ("crash", GroupFault::Primary(Fault::Crash)),
    ("hang", GroupFault::Primary(Fault::Hang)),
    ("reboot", GroupFault::Primary(Fault::Reboot)),
    ("planned", GroupFault::Primary(Fault::Planned)),
    ("cut-off", GroupFault::Primary(Fault::CutOff)),
    ("outage", GroupFault::Primary(Fault::Outage)),
    ("restart", GroupFault::Member(Target::Primary, Action::Restart)),
    ("old-data", GroupFault::Member(Target::Primary, Action::OldData)),
    ("replace", GroupFault::Member(Target::Primary, Action::Replace)),
    ("move", GroupFault::Member(Target::Primary, Action::Move)),
    ("full-disk", GroupFault::Member(Target::Primary, Action::FullDisk)),
    ("replica-crash", GroupFault::Member(Target::Replica, Action::Crash)),
    ("replica-hang", GroupFault::Member(Target::Replica, Action::Hang)),
    ("replica-cut-off", GroupFault::Member(Target::Replica, Action::CutOff)),
    ("replica-restart", GroupFault::Member(Target::Replica, Action::Restart)),
    ("replica-old-data", GroupFault::Member(Target::Replica, Action::OldData)),
    ("replica-replace", GroupFault::Member(Target::Replica, Action::Replace)),
    ("replica-move", GroupFault::Member(Target::Replica, Action::Move)),
    ("replica-full-disk", GroupFault::Member(Target::Replica, Action::FullDisk)),
    ("sentinel-crash", GroupFault::Member(Target::Sentinel, Action::Crash)),
    ("sentinel-hang", GroupFault::Member(Target::Sentinel, Action::Hang)),
    ("leader-crash", GroupFault::Member(Target::Leader, Action::Crash)),
    ("leader-hang", GroupFault::Member(Target::Leader, Action::Hang)),
    ("sentinel-cut-off", GroupFault::Member(Target::Sentinel, Action::CutOff)),
    ("sentinel-replace", GroupFault::Member(Target::Sentinel, Action::Replace)),
    ("sentinel-full-disk", GroupFault::Member(Target::Sentinel, Action::FullDisk)),
    ("clock", GroupFault::Member(Target::Primary, Action::SetClock)),
    ("replica-clock", GroupFault::Member(Target::Replica, Action::SetClock)),
    ("sentinel-clock", GroupFault::Member(Target::Sentinel, Action::SetClock)),
    ("read-only-disk", GroupFault::Member(Target::Primary, Action::ReadOnlyDisk)),
    ("replica-read-only-disk", GroupFault::Member(Target::Replica, Action::ReadOnlyDisk)),
    ("sentinel-read-only-disk", GroupFault::Member(Target::Sentinel, Action::ReadOnlyDisk)),
    ("name-server", GroupFault::NameServer),
    ("other-deployment", GroupFault::Member(Target::Replica, Action::OtherDeployment)),
    ("rolling-restart", GroupFault::RollingRestart),
    ("full-restart", GroupFault::FullRestart),
    ("blackout", GroupFault::Blackout),
    ("halves", GroupFault::Partition(Partition::Halves)),
    ("minority", GroupFault::Partition(Partition::Minority)),
    ("one-way", GroupFault::Partition(Partition::OneWay)),
    ("partial", GroupFault::Partition(Partition::Partial)),
    ("slow-links", GroupFault::Partition(Partition::Slow)),
    ("packet-loss", GroupFault::Partition(Partition::Lossy)),
    ("failed-writes", GroupFault::Member(Target::Primary, FAILED_WRITES)),
    ("no-space", GroupFault::Member(Target::Primary, NO_SPACE)),
    ("failed-syncs", GroupFault::Member(Target::Primary, FAILED_SYNCS)),
    ("slow-syncs", GroupFault::Member(Target::Primary, SLOW_SYNCS)),
    ("failed-renames", GroupFault::Member(Target::Primary, FAILED_RENAMES)),
    ("power-cut", GroupFault::Member(Target::Primary, Action::PowerCut)),
    ("replica-failed-writes", GroupFault::Member(Target::Replica, FAILED_WRITES)),
    ("replica-no-space", GroupFault::Member(Target::Replica, NO_SPACE)),
    ("replica-failed-syncs", GroupFault::Member(Target::Replica, FAILED_SYNCS)),
    ("replica-slow-syncs", GroupFault::Member(Target::Replica, SLOW_SYNCS)),
    ("replica-failed-renames", GroupFault::Member(Target::Replica, FAILED_RENAMES)),
    ("replica-power-cut", GroupFault::Member(Target::Replica, Action::PowerCut)),
    ("copy", GroupFault::Habit(Habit::Copy)),
    ("read-replicas", GroupFault::Habit(Habit::ReadReplicas)),
    ("new-addresses", GroupFault::Habit(Habit::NewAddresses)),
    ("shrinking", GroupFault::Habit(Habit::Shrinking)),
    ("other-sentinels", GroupFault::Habit(Habit::OtherSentinels)),
    ("power-outage", GroupFault::PowerOutage),
    ("resync", GroupFault::Resync(Sequel::Nothing)),
    ("resync-power-cut", GroupFault::Resync(Sequel::PowerCut)),
    ("resync-promotion-outage", GroupFault::Resync(Sequel::PromotionAndOutage)),
];

impl GroupFault {
    /// The names of all faults.
    pub(crate) fn names() -> impl Iterator<Item = &'static str> {
        ALL.iter().map(|(name, _)| *name)
    }

    pub(crate) fn parse(name: &str) -> Result<GroupFault> {
        let found = ALL.iter().find(|(known, _)| *known == name);
        found.map(|(_, fault)| *fault).with_context(|| format!("unknown fault {name:?}"))
    }

    pub(crate) fn name(self) -> &'static str {
        ALL.iter().find(|(_, fault)| *fault == self).map_or("", |(name, _)| *name)
    }

    /// Whether it is meant to cause the event.
    pub(crate) fn can_cause(self, event: Event) -> bool {
        use GroupFault::{Member, NameServer, PowerOutage, Primary, Resync};
        match event {
            Event::Fault(fault) => self == fault,
            Event::Failover | Event::FailoverInPair => matches!(
                self,
                Primary(Fault::Crash | Fault::Hang | Fault::Planned | Fault::CutOff)
                    | Member(Target::Primary, Action::Move)
                    | GroupFault::Partition(Partition::Minority)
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
            Event::Rewrite
            | Event::Snapshot
            | Event::SnapshotInTransaction
            | Event::AppendOnlySwitch
            | Event::Handover => false,
        }
    }

    /// Whether it kills all members at once.
    pub(crate) fn is_blackout(self) -> bool {
        use GroupFault::{Blackout, PowerOutage, Resync};
        matches!(self, Blackout | PowerOutage | Resync(Sequel::PromotionAndOutage))
    }

    /// Whether the nodes need [`Disks`].
    fn needs_disks(self) -> bool {
        use GroupFault::{Member, PowerOutage, Resync};
        matches!(self, Member(_, Action::Disk(_) | Action::PowerCut) | PowerOutage | Resync(_))
    }

    /// Whether it changes the files of a node itself. [`Disks`] would undo that with the next loss of power.
    fn edits_files(self) -> bool {
        use GroupFault::{Member, Primary};
        matches!(
            self,
            Primary(Fault::Reboot)
                | GroupFault::Habit(Habit::NewAddresses)
                | Member(Target::Primary | Target::Replica, Action::OldData | Action::Replace | Action::Move)
        )
    }

    fn needs_links(self) -> bool {
        use GroupFault::{Member, Partition, Primary};
        matches!(self, Primary(Fault::CutOff) | Member(_, Action::CutOff) | Partition(_))
    }

    /// Whether it changes the clock of a member.
    pub(crate) fn sets_clock(self) -> bool {
        matches!(self, GroupFault::Member(_, Action::SetClock))
    }

    /// Whether members need a clock or a disk of their own.
    fn needs_mounts(self) -> bool {
        matches!(self, GroupFault::Member(_, Action::SetClock | Action::ReadOnlyDisk))
    }

    /// Returns why it is impossible on this machine, if it is.
    fn obstacle(self, has_hosts: bool) -> Option<&'static str> {
        let is_lossy = self == GroupFault::Partition(Partition::Lossy);
        let is_other = matches!(self, GroupFault::Member(_, Action::OtherDeployment) | GroupFault::Habit(_));
        let has_names = self == GroupFault::NameServer;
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

    /// The same for a cluster.
    fn obstacle_in_cluster(self, has_hosts: bool) -> Option<&'static str> {
        match self {
            GroupFault::Member(_, Action::Replace | Action::Move | Action::OtherDeployment)
            | GroupFault::Habit(_)
            | GroupFault::NameServer => Some("is not implemented for a cluster"),
            _ => (!has_hosts && self.needs_links()).then_some("needs network namespaces"),
        }
    }

    /// Whether it can happen at the same time as another one: it leaves enough members for a failover.
    fn can_be_combined(self) -> bool {
        use GroupFault::{FullRestart, NameServer, Primary, Resync, RollingRestart};
        !matches!(
            self,
            Primary(Fault::Outage)
                | NameServer
                | RollingRestart
                | FullRestart
                | Resync(_)
                | GroupFault::Habit(_)
        ) && !self.is_blackout()
    }

    /// Whether it is one of the links, of which only one can be in effect.
    fn excludes(self, other: GroupFault) -> bool {
        self.needs_links() && other.needs_links()
    }
}

/// What this machine allows of a run.
#[derive(Debug)]
pub(crate) struct Possible {
    pub(crate) faults: Vec<GroupFault>,
    /// The other faults, with the reasons.
    pub(crate) skipped: Vec<String>,
    pub(crate) network: Network,
    /// Words before the program of each member.
    wrapper: Vec<String>,
}

impl Possible {
    /// Creates and starts the group.
    pub(crate) fn start(&self, spec: &GroupSpec) -> Result<(Throwaway, Disks)> {
        let mut throwaway = Throwaway::create(spec, false)?;
        throwaway.group.layout.wrapper.clone_from(&self.wrapper);
        if self.faults.contains(&GroupFault::NameServer) {
            name_server::start(&throwaway.group.layout)?;
        }
        let needs_disks = self.faults.iter().any(|fault| fault.needs_disks());
        let disks = if needs_disks { Disks::attach(&mut throwaway.group)? } else { Disks::default() };
        throwaway.start_members()?;
        await_auto(&mut throwaway.group)?;
        Ok((throwaway, disks))
    }
}

/// Prepares this process for a group with these faults, and reports which of them are impossible. Must be called before
/// anything else: the program may start again, with each host in a network namespace.
pub(crate) fn prepare(names: &[String], setting: &Setting) -> Result<Possible> {
    let faults = names.iter().map(|name| GroupFault::parse(name)).collect::<Result<Vec<_>>>()?;
    if let Some(fault) = faults.iter().find(|fault| fault.edits_files()) {
        ensure!(
            !faults.iter().any(|other| other.can_cause(Event::PowerLoss)),
            "the fault {} replaces a node's files, and cannot be in one run with a loss of power",
            fault.name()
        );
    }
    let has_hosts = !setting.proxies && isolate()?;
    strike::ignore_file_limit();
    let needs_links = setting.shards.is_none() && faults.iter().any(|fault| fault.needs_links());
    let network = match has_hosts {
        true => Network::Namespaces,
        false if needs_links => Network::Proxies,
        false => Network::Direct,
    };
    let (mut possible, mut skipped) = (Vec::new(), Vec::new());
    for fault in faults {
        match fault.obstacle(has_hosts).or(setting.shards.and_then(|_| fault.obstacle_in_cluster(has_hosts)))
        {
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
        names: possible.contains(&GroupFault::NameServer),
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
    let lists = [("REPLICAS", layout.nodes().count()), ("SENTINELS", layout.sentinels().count())];
    within(RECOVERY_TIMEOUT, "the sentinels list only the members", || {
        for sentinel in layout.sentinels() {
            for (list, members) in lists {
                // Without the primary, and without itself.
                let (listed, expected) = (
                    sentinels::members(&mut layout.login(sentinel)?, list, &layout.name)?.len(),
                    members - 1,
                );
                ensure!(
                    listed == expected,
                    "{} lists {listed} {} instead of {expected}",
                    sentinel.label(),
                    list.to_lowercase()
                );
            }
        }
        Ok(true)
    })
}

/// With `quorum-commit auto`, waits until all nodes count. Until then, a fault may lose writes or the only copy.
fn await_auto(group: &mut LocalGroup) -> Result<()> {
    match connect(group)?.setting("quorum-commit")?.as_str() {
        "auto" => habits::await_members(&group.layout, group.layout.nodes().count()),
        _ => Ok(()),
    }
}

/// Connects to the primary once all members agree on it.
pub(crate) fn connect(group: &mut LocalGroup) -> Result<Client> {
    let primary = primary(group)?;
    Ok(group.layout.login_within(&group.layout.members[primary], Duration::from_secs(20))?)
}

/// Connects to the member at this index.
pub(crate) fn login(layout: &Layout, member: usize) -> std::io::Result<Client> {
    layout.login(&layout.members[member])
}

/// Returns the index of the primary once all members agree on it. A busy host can cause a failover at any time.
fn primary(group: &mut LocalGroup) -> Result<usize> {
    let view = group.wait_agreement(RECOVERY_TIMEOUT, || Ok(()))?;
    group.layout.index_of(view.agreement().map_err(anyhow::Error::msg)?)
}

//! Faults of any member of a cluster: those of `tanist drill`, which hit the primary, and others.

mod foreign;
mod loss;
mod name_server;
mod partition;
mod strike;
mod surroundings;

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use tanist::client::{Client, items};
use tanist::cluster::{Cluster, ClusterSpec, Directives, Kind, Layout, Network, Watcher};
use tanist::drill::Fault;
use tanist::drill::events::EventLog;
use tanist::drill::temporary::Throwaway;
use tanist::links::{can_lose_packets, isolate};
use tanist_types::Rng;

pub(crate) use self::loss::{Persistence, allowed_loss, may_be_empty};
use self::partition::Partition;
use self::strike::{Action, Target};
use crate::report::Injected;
use crate::run::Setting;

/// Time limit for the cluster's recovery after a fault.
pub(crate) const RECOVERY_TIMEOUT: Duration = Duration::from_secs(60);
/// How long two faults last together: enough for a failover.
const PAIR_TIME: Duration = Duration::from_secs(3);

/// A fault of a cluster.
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
}

const ALL: [(&str, ClusterFault); 42] = [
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
    ("one-way", ClusterFault::Partition(Partition::OneWay)),
    ("partial", ClusterFault::Partition(Partition::Partial)),
    ("slow-links", ClusterFault::Partition(Partition::Slow)),
    ("packet-loss", ClusterFault::Partition(Partition::Lossy)),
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
        use ClusterFault::{Blackout, FullRestart, NameServer, Primary, RollingRestart};
        !matches!(self, Primary(Fault::Outage) | NameServer | RollingRestart | FullRestart | Blackout)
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
    /// Creates and starts the cluster.
    pub(crate) fn start(&self, spec: &ClusterSpec) -> Result<Throwaway> {
        let mut throwaway = Throwaway::create(spec, false)?;
        throwaway.cluster.layout.wrapper.clone_from(&self.wrapper);
        if self.faults.contains(&ClusterFault::NameServer) {
            name_server::start(&throwaway.cluster.layout)?;
        }
        throwaway.start_members()?;
        Ok(throwaway)
    }
}

/// Prepares this process for a cluster with these faults, and reports which of them are impossible. Must be called before
/// anything else: the program may start again, with each host in a network namespace.
pub(crate) fn prepare(names: &[String], setting: &Setting) -> Result<Possible> {
    let faults = names.iter().map(|name| ClusterFault::parse(name)).collect::<Result<Vec<_>>>()?;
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

/// Which faults to inject.
#[derive(Debug)]
pub(crate) struct Schedule {
    /// Drawn at random. Without any, only time passes.
    pub(crate) faults: Vec<ClusterFault>,
    /// Inject two at a time if possible.
    pub(crate) pairs: bool,
    pub(crate) duration: Duration,
    pub(crate) seed: u64,
}

impl Schedule {
    /// Injects the faults, each after the cluster has recovered from the last. Calls `note_addresses` when they may have
    /// changed.
    pub(crate) fn run(
        &self,
        cluster: &mut Cluster,
        directives: &Directives,
        start_of_run: Instant,
        log: &EventLog,
        note_addresses: &dyn Fn(&Layout),
    ) -> Result<Vec<Injected>> {
        let mut rng = Rng::from_seed(self.seed);
        let mut injected = Vec::new();
        sleep(if self.faults.is_empty() { self.duration } else { Duration::from_secs(1) });
        while start_of_run.elapsed() < self.duration {
            let primary = primary(cluster)?;
            let mut draw = || {
                let fault = self.faults[rng.below(self.faults.len() as u64) as usize];
                (fault, fault.victim(&cluster.layout, primary, &mut rng))
            };
            let (fault, victim) = draw();
            let fits = |(other, member): &(ClusterFault, usize)| {
                *member != victim && other.can_be_combined() && !other.excludes(fault)
            };
            let second =
                if self.pairs && fault.can_be_combined() { (0..20).map(|_| draw()).find(fits) } else { None };
            let struck: Vec<(ClusterFault, usize)> = [(fault, victim)].into_iter().chain(second).collect();
            let names: Vec<&str> = struck.iter().map(|(fault, _)| fault.name()).collect();
            let labels: Vec<String> =
                struck.iter().map(|(_, victim)| cluster.layout.members[*victim].label()).collect();

            let begin = start_of_run.elapsed();
            let done = match struck[..] {
                [one] => strike::inject(cluster, directives, one, &mut rng, log),
                _ => strike::inject_together(cluster, directives, &struck, &mut rng),
            };
            note_addresses(&cluster.layout);
            let recovered = done.and_then(|()| cluster.wait_agreement(RECOVERY_TIMEOUT, || Ok(())));
            recovered.with_context(|| format!("after the fault {}", names.join(" with ")))?;
            let end = start_of_run.elapsed();
            injected.extend(struck.iter().zip(labels).map(|((fault, _), node)| Injected {
                fault: *fault,
                node,
                begin,
                end,
            }));
            sleep(Duration::from_millis(200 + rng.below(800)));
        }
        Ok(injected)
    }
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

fn primary(cluster: &Cluster) -> Result<usize> {
    let view = Watcher::new(Duration::from_secs(1)).poll(&cluster.layout);
    let addr = view.named_primary().map_err(|why| anyhow::anyhow!(why))?;
    cluster
        .layout
        .members
        .iter()
        .position(|m| m.addr() == addr)
        .context("the primary is not a member of the cluster")
}

//! Injects faults and undoes them.

use std::fs;
use std::io::{ErrorKind, Write as _};
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use tanist::cluster::{Cluster, Kind, Layout, Member, Signal, config};
use tanist::drill::Fault;
use tanist::drill::events::EventLog;
use tanist_types::Rng;

use super::foreign::Deployment;
use super::{ClusterFault, PAIR_TIME, RECOVERY_TIMEOUT, Rig, name_server, resync, surroundings};
use crate::disk;
use crate::events::Event;
use crate::server::copy_dir;

/// A planned switchover without effect is requested again after this time.
const RETRY_AFTER: Duration = Duration::from_secs(5);
/// How long faults last that cause no failover.
const DOWNTIME: Duration = Duration::from_millis(1500);
/// How long partitions last: enough for a failover.
const PARTITION_TIME: Duration = Duration::from_secs(4);
/// Seconds by which clocks jump.
const JUMPS: [i64; 4] = [-3600, -4, 4, 3600];
/// Age of the data that [`Action::OldData`] restores.
const AGE: Duration = Duration::from_millis(1500);

/// Which member is hit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    Primary,
    Replica,
    Sentinel,
    /// The sentinel that has led the last failover.
    Leader,
}

/// What happens to a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// `SIGKILL`, then a start with its data.
    Crash,
    /// `SIGSTOP`, then `SIGCONT`.
    Hang,
    /// Its host is separated from the others.
    CutOff,
    /// `SIGTERM`, then a start.
    Restart,
    /// `SIGKILL`, then a start with an older copy of its data.
    OldData,
    /// `SIGKILL`, then a new member without any files starts at its address.
    Replace,
    /// `SIGKILL`, then a start with its data at another address.
    Move,
    /// Its disk accepts no more data.
    FullDisk,
    /// Its disk is read-only. A node must have no append-only file, since that is always open.
    ReadOnlyDisk,
    /// Calls to its disk fail or are slow.
    Disk(disk::Fault),
    /// `SIGKILL`, its disk loses power, then a start.
    PowerCut,
    /// Its clock jumps, and back again.
    SetClock,
    /// `SIGKILL`. The primary of another deployment with the same group name uses its address for a while.
    OtherDeployment,
}

impl ClusterFault {
    /// Draws the member that the fault hits.
    pub(super) fn victim(self, layout: &Layout, primary: usize, rng: &mut Rng) -> usize {
        let kind = match self {
            ClusterFault::Member(Target::Replica, _) | ClusterFault::Resync(_) => Kind::Node,
            ClusterFault::Member(Target::Sentinel | Target::Leader, _) => Kind::Sentinel,
            _ => return primary,
        };
        let members = layout.members.iter().enumerate();
        let others: Vec<usize> =
            members.filter(|(i, m)| m.kind == kind && *i != primary).map(|(i, _)| i).collect();
        let leader =
            matches!(self, ClusterFault::Member(Target::Leader, _)).then(|| leader(layout)).flatten();
        leader.unwrap_or_else(|| others[rng.below(others.len() as u64) as usize])
    }

    fn begin(self, cluster: &mut Cluster, rig: &Rig<'_>, victim: usize, rng: &mut Rng) -> Result<()> {
        match self {
            ClusterFault::Primary(fault) => fault.strike(cluster, victim, false).map(drop),
            ClusterFault::Member(_, action) => action.begin(cluster, rig, victim, rng),
            ClusterFault::Partition(partition) => {
                let home = cluster.layout.host(&cluster.layout.members[victim]);
                partition.begin(cluster, home, rng)
            }
            ClusterFault::FullRestart => stop(cluster, &all(cluster), Signal::TERM),
            ClusterFault::Blackout => stop(cluster, &all(cluster), Signal::KILL),
            ClusterFault::PowerOutage => power_outage(cluster, rig, rng),
            ClusterFault::Resync(sequel) => resync::inject(cluster, rig, (sequel, victim), rng),
            ClusterFault::RollingRestart | ClusterFault::NameServer => Ok(()),
        }
    }

    /// How long it lasts when it is the only one.
    fn duration(self) -> Duration {
        match self {
            ClusterFault::Partition(_) => PARTITION_TIME,
            ClusterFault::Member(
                _,
                Action::Hang | Action::CutOff | Action::FullDisk | Action::ReadOnlyDisk | Action::SetClock,
            ) => DOWNTIME,
            _ => Duration::ZERO,
        }
    }

    fn end(self, cluster: &mut Cluster, rig: &Rig<'_>, victim: usize) -> Result<()> {
        match self {
            ClusterFault::Primary(fault) => fault.heal(cluster, victim),
            ClusterFault::Member(_, Action::CutOff) | ClusterFault::Partition(_) => {
                cluster.links().map_or(Ok(()), |links| links.heal())
            }
            ClusterFault::Member(_, Action::Hang) => signal(cluster, victim, Signal::CONT),
            ClusterFault::Member(_, Action::FullDisk) => limit_files(cluster, victim, "unlimited"),
            ClusterFault::Member(_, Action::Disk(_)) => rig.repair_disk(victim),
            ClusterFault::Member(_, Action::ReadOnlyDisk) => {
                surroundings::set_writable(&cluster.layout, &cluster.layout.members[victim], true)
            }
            ClusterFault::Member(_, Action::SetClock) => {
                surroundings::set_clock(&cluster.layout, &cluster.layout.members[victim], 0)
            }
            ClusterFault::Member(_, Action::OtherDeployment) => {
                let other = Deployment::start(cluster, victim)?;
                sleep(PARTITION_TIME);
                other.check()?;
                drop(other);
                cluster.start_member(victim)
            }
            ClusterFault::Member(..) => cluster.start_member(victim),
            ClusterFault::NameServer | ClusterFault::PowerOutage | ClusterFault::Resync(_) => Ok(()),
            ClusterFault::FullRestart | ClusterFault::Blackout => {
                all(cluster).into_iter().try_for_each(|member| cluster.start_member(member))
            }
            ClusterFault::RollingRestart => {
                for i in 0..cluster.layout.nodes().count() {
                    stop(cluster, &[i], Signal::TERM)?;
                    cluster.start_member(i)?;
                    cluster.wait_agreement(RECOVERY_TIMEOUT, || Ok(()))?;
                }
                Ok(())
            }
        }
    }
}

impl Action {
    fn begin(self, cluster: &mut Cluster, rig: &Rig<'_>, victim: usize, rng: &mut Rng) -> Result<()> {
        match self {
            Action::Crash | Action::OtherDeployment => stop(cluster, &[victim], Signal::KILL),
            Action::Disk(fault) => rig.break_disk(&cluster.layout, victim, fault, rng),
            Action::PowerCut => {
                stop(cluster, &[victim], Signal::KILL)?;
                rig.lose_power(victim, rng)
            }
            Action::Restart => stop(cluster, &[victim], Signal::TERM),
            Action::Hang => signal(cluster, victim, Signal::STOP),
            Action::CutOff => {
                let links = cluster.links().context("the links of this group cannot be cut")?;
                links.separate(&[cluster.layout.host(&cluster.layout.members[victim])])
            }
            Action::FullDisk => limit_files(cluster, victim, "0"),
            Action::ReadOnlyDisk => {
                surroundings::set_writable(&cluster.layout, &cluster.layout.members[victim], false)
            }
            Action::SetClock => {
                let seconds = JUMPS[rng.below(JUMPS.len() as u64) as usize];
                surroundings::set_clock(&cluster.layout, &cluster.layout.members[victim], seconds)
            }
            Action::OldData => {
                let dir = cluster.layout.member_dir(&cluster.layout.members[victim]);
                let copy = cluster.layout.dir.join("old-data");
                copy_data(&dir, &copy)?;
                sleep(AGE);
                stop(cluster, &[victim], Signal::KILL)?;
                remove_files(&dir, is_data)?;
                copy_dir(&copy, &dir)?;
                Ok(fs::remove_dir_all(copy)?)
            }
            Action::Replace => {
                stop(cluster, &[victim], Signal::KILL)?;
                let (layout, member) = (&cluster.layout, &cluster.layout.members[victim]);
                remove_files(&layout.member_dir(member), |path| !path.ends_with("log"))?;
                config::write(layout, member, config::first(layout, member, rig.directives).as_bytes())
            }
            Action::Move => {
                stop(cluster, &[victim], Signal::KILL)?;
                let ip = match cluster.links() {
                    Some(links) => {
                        let (layout, member) = (&cluster.layout, &cluster.layout.members[victim]);
                        let host = layout.host(member);
                        if layout.members.iter().filter(|other| other.ip == member.ip).count() == 1 {
                            links.remove_address(host, member.ip)?;
                        }
                        links.add_address(host)?
                    }
                    None => {
                        let addresses = cluster.layout.members.iter().map(|member| member.ip.octets()[3]);
                        Ipv4Addr::new(127, 0, 0, addresses.max().unwrap_or(1) + 1)
                    }
                };
                let mut file = fs::File::options()
                    .append(true)
                    .open(cluster.layout.conf(&cluster.layout.members[victim]))?;
                writeln!(file, "bind {ip}\nbind-source-addr {ip}")?;
                cluster.layout.members[victim].ip = ip;
                Ok(())
            }
        }
    }
}

/// Returns the sentinel whose log has the last election that was won.
fn leader(layout: &Layout) -> Option<usize> {
    let won = |member: &Member| {
        let log = fs::read_to_string(layout.member_dir(member).join("log")).ok()?;
        let line = log.lines().rfind(|line| line.contains("+elected-leader"))?;
        // Its time comes after the process and the role.
        Some(line.split_once(' ')?.1.to_owned())
    };
    let elections = layout.members.iter().enumerate().filter_map(|(i, member)| Some((won(member)?, i)));
    elections.max().map(|(_, i)| i)
}

/// Injects a fault and undoes it.
pub(super) fn inject(
    cluster: &mut Cluster,
    rig: &Rig<'_>,
    (fault, victim): (ClusterFault, usize),
    rng: &mut Rng,
) -> Result<()> {
    let log = &rig.events.log;
    if let ClusterFault::Primary(fault) = fault {
        return strike_primary(cluster, fault, victim, log);
    }
    if fault == ClusterFault::NameServer {
        name_server::stall(true);
        let struck = strike_primary(cluster, Fault::Crash, victim, log);
        name_server::stall(false);
        return struck;
    }
    fault.begin(cluster, rig, victim, rng)?;
    sleep(fault.duration());
    fault.end(cluster, rig, victim)
}

/// Injects several faults that last at the same time, and undoes them.
pub(super) fn inject_together(
    cluster: &mut Cluster,
    rig: &Rig<'_>,
    faults: &[(ClusterFault, usize)],
    rng: &mut Rng,
) -> Result<()> {
    let mut failovers_before_last = 0;
    for (fault, victim) in faults {
        failovers_before_last = rig.events.failovers();
        let begun = fault.begin(cluster, rig, *victim, rng);
        // The sentinels refuse a switchover if the first fault leaves no replica for it.
        if *fault != ClusterFault::Primary(Fault::Planned) {
            begun?;
        }
        sleep(Duration::from_millis(rng.below(500)));
    }
    sleep(PAIR_TIME);
    if rig.events.failovers() > failovers_before_last {
        rig.events.record(Event::FailoverInPair);
    }
    faults.iter().rev().try_for_each(|(fault, victim)| fault.end(cluster, rig, *victim))
}

/// Waits for a failover (a rebooted primary may also stay primary), and repairs the fault.
fn strike_primary(cluster: &mut Cluster, fault: Fault, victim: usize, log: &EventLog) -> Result<()> {
    // With quorum commit, one of two nodes is no majority.
    let needs_both =
        cluster.layout.nodes().count() == 2 && super::loss::commits_by_quorum(&mut super::connect(cluster)?)?;
    let events_before = log.len();
    fault.inject(cluster, victim, false)?;
    let start = Instant::now();
    let name = cluster.layout.name.clone();
    let switched = || log.since(events_before).iter().any(|e| e.switched_to(&name).is_some());
    let may_stay = matches!(fault, Fault::Reboot | Fault::Outage) || needs_both && fault != Fault::Planned;
    let timeout = if may_stay { Duration::from_secs(5) } else { RECOVERY_TIMEOUT };
    let mut requested = start;
    while !switched() {
        if start.elapsed() > timeout {
            if may_stay {
                break;
            }
            bail!("no failover {} s after {}", RECOVERY_TIMEOUT.as_secs(), fault.name());
        }
        if fault == Fault::Planned && requested.elapsed() > RETRY_AFTER {
            // Retry like an operator: with a slow disk the switchover may be cancelled. An error while one is
            // still running is ignored.
            let _ = fault.inject(cluster, victim, false);
            requested = Instant::now();
        }
        sleep(Duration::from_millis(10));
    }
    if fault == Fault::CutOff {
        // Clients on the old primary's host continue to write to it.
        sleep(DOWNTIME);
    }
    fault.heal(cluster, victim)
}

/// Kills all members, lets the disks of the nodes lose power, and starts all again.
pub(super) fn power_outage(cluster: &mut Cluster, rig: &Rig<'_>, rng: &mut Rng) -> Result<()> {
    stop(cluster, &all(cluster), Signal::KILL)?;
    (0..cluster.layout.nodes().count()).try_for_each(|node| rig.lose_power(node, rng))?;
    all(cluster).into_iter().try_for_each(|member| cluster.start_member(member))
}

pub(super) fn signal(cluster: &Cluster, member: usize, signal: Signal) -> Result<()> {
    let member = &cluster.layout.members[member];
    if !member.process.is_some_and(|process| process.signal(signal)) {
        bail!("{} is not running", member.label());
    }
    Ok(())
}

/// Sets the size up to which a member can write its files. Beyond that it gets an error, as [`ignore_file_limit`] was called.
fn limit_files(cluster: &Cluster, member: usize, size: &str) -> Result<()> {
    let member = &cluster.layout.members[member];
    let pid = member.process.with_context(|| format!("{} is not running", member.label()))?.pid.to_string();
    let limit = format!("--fsize={size}:");
    let status =
        Command::new("prlimit").args([&limit, "--pid", &pid]).status().context("cannot run prlimit")?;
    ensure!(status.success(), "prlimit ended with {status}");
    Ok(())
}

/// Lets members that are started later get an error instead of a signal when they reach the limit for the size of files.
#[allow(unsafe_code)]
pub(super) fn ignore_file_limit() {
    // SAFETY: no handler is installed. Processes inherit that a signal is ignored.
    unsafe { libc::signal(libc::SIGXFSZ, libc::SIG_IGN) };
}

fn all(cluster: &Cluster) -> Vec<usize> {
    (0..cluster.layout.members.len()).collect()
}

/// Ends these members at the same time.
pub(super) fn stop(cluster: &mut Cluster, members: &[usize], how: Signal) -> Result<()> {
    members.iter().try_for_each(|member| signal(cluster, *member, how))?;
    for member in members {
        let member = &mut cluster.layout.members[*member];
        if member.process.take().is_some_and(|process| !process.wait_gone(RECOVERY_TIMEOUT)) {
            bail!("{} does not end", member.label());
        }
    }
    cluster.reap();
    Ok(())
}

fn is_data(path: &Path) -> bool {
    path.extension().is_some_and(|end| end == "rdb") || path.ends_with("appendonlydir")
}

/// Copies the data of a running node.
fn copy_data(dir: &Path, copy: &Path) -> Result<()> {
    let manifest = || fs::read(dir.join("appendonlydir/appendonly.aof.manifest")).ok();
    for _ in 0..100 {
        let before = manifest();
        copy_dir(dir, copy)?;
        remove_files(copy, |path| !is_data(path))?;
        // A rewrite replaces the files that the manifest names.
        if manifest() == before {
            return Ok(());
        }
        fs::remove_dir_all(copy)?;
    }
    bail!("the files in {} change all the time", dir.display())
}

fn remove_files(dir: &Path, which: impl Fn(&Path) -> bool) -> Result<()> {
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if !which(&entry.path()) {
            continue;
        }
        let removed = if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())
        } else {
            fs::remove_file(entry.path())
        };
        removed.or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })?;
    }
    Ok(())
}

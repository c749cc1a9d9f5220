//! Injects faults and undoes them.

use std::fs;
use std::io::{ErrorKind, Write as _};
use std::net::Ipv4Addr;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use tanist_local::clients::events::EventLog;
use tanist_local::disk;
use tanist_local::drill::Fault;
use tanist_local::group::{Layout, LocalGroup, Member, config};
use tanist_local::process::Signal;

use tanist_types::Rng;

use super::foreign::Deployment;
use super::{GroupFault, PAIR_TIME, RECOVERY_TIMEOUT, Rig, name_server, resync, surroundings};
use crate::events::Event;
use crate::server::copy_dir;
use crate::shard;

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

impl GroupFault {
    /// Draws the member that the fault hits.
    pub(super) fn victim(self, layout: &Layout, primary: usize, rng: &mut Rng) -> usize {
        let needs_node = match self {
            GroupFault::Member(Target::Replica, _) | GroupFault::Resync(_) => true,
            GroupFault::Member(Target::Sentinel | Target::Leader, _) => false,
            _ => return primary,
        };
        // In a cluster, the nodes of the other shards take the place of the sentinels.
        let nodes = shard::nodes(layout);
        let fits = |i: &usize| nodes.at(layout.members[*i].addr()).is_some() == needs_node && *i != primary;
        let others: Vec<usize> = (0..layout.members.len()).filter(fits).collect();
        let leader = matches!(self, GroupFault::Member(Target::Leader, _))
            .then(|| leader(layout))
            .flatten()
            .filter(fits);
        leader.unwrap_or_else(|| others[rng.below(others.len() as u64) as usize])
    }

    fn begin(self, group: &mut LocalGroup, rig: &Rig<'_>, victim: usize, rng: &mut Rng) -> Result<()> {
        match self {
            GroupFault::Primary(fault) => fault.strike(group, &[victim], false).map(drop),
            GroupFault::Member(_, action) => action.begin(group, rig, victim, rng),
            GroupFault::Partition(partition) => {
                let home = group.layout.host(&group.layout.members[victim]);
                partition.begin(group, home, rng)
            }
            GroupFault::FullRestart => group.end_members(&all(group), Signal::TERM),
            GroupFault::Blackout => group.end_members(&all(group), Signal::KILL),
            GroupFault::PowerOutage => power_outage(group, rig, rng),
            GroupFault::Resync(sequel) => resync::inject(group, rig, (sequel, victim), rng),
            GroupFault::Habit(habit) => habit.perform(group, rig, rng),
            GroupFault::RollingRestart | GroupFault::NameServer => Ok(()),
        }
    }

    /// How long it lasts when it is the only one.
    fn duration(self) -> Duration {
        match self {
            GroupFault::Partition(_) => PARTITION_TIME,
            GroupFault::Member(
                _,
                Action::Hang | Action::CutOff | Action::FullDisk | Action::ReadOnlyDisk | Action::SetClock,
            ) => DOWNTIME,
            _ => Duration::ZERO,
        }
    }

    fn end(self, group: &mut LocalGroup, rig: &Rig<'_>, victim: usize) -> Result<()> {
        match self {
            GroupFault::Primary(fault) => fault.heal(group, &[victim]),
            GroupFault::Member(_, Action::CutOff) | GroupFault::Partition(_) => {
                group.links().map_or(Ok(()), |links| links.heal())
            }
            GroupFault::Member(_, Action::Hang) => group.layout.members[victim].signal(Signal::CONT),
            GroupFault::Member(_, Action::FullDisk) => group.layout.members[victim].limit_files(false),
            GroupFault::Member(_, Action::Disk(_)) => rig.repair_disk(victim),
            GroupFault::Member(_, Action::ReadOnlyDisk) => {
                surroundings::set_writable(&group.layout, &group.layout.members[victim], true)
            }
            GroupFault::Member(_, Action::SetClock) => {
                surroundings::set_clock(&group.layout, &group.layout.members[victim], 0)
            }
            GroupFault::Member(_, Action::OtherDeployment) => {
                let other = Deployment::start(group, victim)?;
                sleep(PARTITION_TIME);
                other.check()?;
                drop(other);
                group.start_member(victim)
            }
            GroupFault::Member(..) => group.start_member(victim),
            GroupFault::NameServer
            | GroupFault::PowerOutage
            | GroupFault::Resync(_)
            | GroupFault::Habit(_) => Ok(()),
            GroupFault::FullRestart | GroupFault::Blackout => {
                all(group).into_iter().try_for_each(|member| group.start_member(member))
            }
            GroupFault::RollingRestart => {
                for i in 0..group.layout.nodes().count() {
                    group.end_members(&[i], Signal::TERM)?;
                    group.start_member(i)?;
                    group.wait_agreement(RECOVERY_TIMEOUT, || Ok(()))?;
                }
                Ok(())
            }
        }
    }
}

impl Action {
    fn begin(self, group: &mut LocalGroup, rig: &Rig<'_>, victim: usize, rng: &mut Rng) -> Result<()> {
        match self {
            Action::Crash | Action::OtherDeployment => group.end_members(&[victim], Signal::KILL),
            Action::Disk(fault) => rig.break_disk(&group.layout, victim, fault, rng),
            Action::PowerCut => {
                group.end_members(&[victim], Signal::KILL)?;
                rig.lose_power(victim, rng)
            }
            Action::Restart => group.end_members(&[victim], Signal::TERM),
            Action::Hang => group.layout.members[victim].signal(Signal::STOP),
            Action::CutOff => group.cut_off(&[victim]),
            Action::FullDisk => group.layout.members[victim].limit_files(true),
            Action::ReadOnlyDisk => {
                surroundings::set_writable(&group.layout, &group.layout.members[victim], false)
            }
            Action::SetClock => {
                let seconds = JUMPS[rng.below(JUMPS.len() as u64) as usize];
                surroundings::set_clock(&group.layout, &group.layout.members[victim], seconds)
            }
            Action::OldData => {
                let dir = group.layout.member_dir(&group.layout.members[victim]);
                let copy = group.layout.dir.join("old-data");
                copy_data(&dir, &copy)?;
                sleep(AGE);
                group.end_members(&[victim], Signal::KILL)?;
                remove_files(&dir, is_data)?;
                copy_dir(&copy, &dir)?;
                Ok(fs::remove_dir_all(copy)?)
            }
            Action::Replace => {
                group.end_members(&[victim], Signal::KILL)?;
                let (layout, member) = (&group.layout, &group.layout.members[victim]);
                wipe(layout, member)?;
                config::write(layout, member, config::first(layout, member, rig.directives).as_bytes())
            }
            Action::Move => {
                group.end_members(&[victim], Signal::KILL)?;
                let ip = move_away(group, victim)?;
                let mut file = fs::File::options()
                    .append(true)
                    .open(group.layout.conf(&group.layout.members[victim]))?;
                writeln!(file, "bind {ip}\nbind-source-addr {ip}")?;
                Ok(())
            }
        }
    }
}

/// Gives a stopped member another address in the layout, and returns that.
pub(super) fn move_away(group: &mut LocalGroup, victim: usize) -> Result<Ipv4Addr> {
    let ip = match group.links() {
        Some(links) => {
            let (layout, member) = (&group.layout, &group.layout.members[victim]);
            let host = layout.host(member);
            if layout.members.iter().filter(|other| other.ip == member.ip).count() == 1 {
                links.remove_address(host, member.ip)?;
            }
            links.add_address(host)?
        }
        None => {
            let addresses = group.layout.members.iter().map(|member| member.ip.octets()[3]);
            Ipv4Addr::new(127, 0, 0, addresses.max().unwrap_or(1) + 1)
        }
    };
    group.layout.members[victim].ip = ip;
    Ok(ip)
}

/// Deletes all files of a stopped member but its log.
pub(super) fn wipe(layout: &Layout, member: &Member) -> Result<()> {
    remove_files(&layout.member_dir(member), |path| !path.ends_with("log"))
}

/// Returns the sentinel whose log has the last election that was won.
fn leader(layout: &Layout) -> Option<usize> {
    let won = |member: &Member| {
        let log = fs::read_to_string(layout.log(member)).ok()?;
        let line = log.lines().rfind(|line| line.contains("+elected-leader"))?;
        // Its time comes after the process and the role.
        Some(line.split_once(' ')?.1.to_owned())
    };
    let elections = layout.members.iter().enumerate().filter_map(|(i, member)| Some((won(member)?, i)));
    elections.max().map(|(_, i)| i)
}

/// Injects a fault and undoes it.
pub(super) fn inject(
    group: &mut LocalGroup,
    rig: &Rig<'_>,
    (fault, victim): (GroupFault, usize),
    rng: &mut Rng,
) -> Result<()> {
    let log = &rig.events.log;
    if let GroupFault::Primary(fault) = fault {
        return strike_primary(group, fault, victim, log);
    }
    if fault == GroupFault::NameServer {
        name_server::stall(true);
        let struck = strike_primary(group, Fault::Crash, victim, log);
        name_server::stall(false);
        return struck;
    }
    fault.begin(group, rig, victim, rng)?;
    sleep(fault.duration());
    fault.end(group, rig, victim)
}

/// Injects several faults that last at the same time, and undoes them.
pub(super) fn inject_together(
    group: &mut LocalGroup,
    rig: &Rig<'_>,
    faults: &[(GroupFault, usize)],
    rng: &mut Rng,
) -> Result<()> {
    let mut failovers_before_last = 0;
    for (fault, victim) in faults {
        failovers_before_last = rig.events.failovers();
        let begun = fault.begin(group, rig, *victim, rng);
        // The sentinels refuse a switchover if the first fault leaves no replica for it.
        if *fault != GroupFault::Primary(Fault::Planned) {
            begun?;
        }
        sleep(Duration::from_millis(rng.below(500)));
    }
    sleep(PAIR_TIME);
    if rig.events.failovers() > failovers_before_last {
        rig.events.record(Event::FailoverInPair);
    }
    faults.iter().rev().try_for_each(|(fault, victim)| fault.end(group, rig, *victim))
}

/// Waits for a failover (a rebooted primary may also stay primary), and repairs the fault.
fn strike_primary(group: &mut LocalGroup, fault: Fault, victim: usize, log: &EventLog) -> Result<()> {
    // With quorum commit, one of two nodes is no majority.
    let needs_both =
        group.layout.nodes().count() == 2 && super::loss::commits_by_quorum(&mut super::connect(group)?)?;
    let events_before = log.len();
    fault.strike(group, &[victim], false)?;
    if fault.default_downtime() == Some(Duration::ZERO) {
        fault.heal(group, &[victim])?;
    }
    let start = Instant::now();
    let name = group.layout.name.clone();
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
            let _ = fault.strike(group, &[victim], false);
            requested = Instant::now();
        }
        sleep(Duration::from_millis(10));
    }
    if fault == Fault::CutOff {
        // Clients on the old primary's host continue to write to it.
        sleep(DOWNTIME);
    }
    fault.heal(group, &[victim])
}

/// Kills all members, lets the disks of the nodes lose power, and starts all again.
pub(super) fn power_outage(group: &mut LocalGroup, rig: &Rig<'_>, rng: &mut Rng) -> Result<()> {
    group.end_members(&all(group), Signal::KILL)?;
    (0..group.layout.nodes().count()).try_for_each(|node| rig.lose_power(node, rng))?;
    all(group).into_iter().try_for_each(|member| group.start_member(member))
}

/// Lets members that are started later get an error instead of a signal when they reach the limit for the size of files.
#[allow(unsafe_code)]
pub(super) fn ignore_file_limit() {
    // SAFETY: no handler is installed. Processes inherit that a signal is ignored.
    unsafe { libc::signal(libc::SIGXFSZ, libc::SIG_IGN) };
}

fn all(group: &LocalGroup) -> Vec<usize> {
    (0..group.layout.members.len()).collect()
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

//! The faults of a drill, and how each is undone.

use std::fs;
use std::io::ErrorKind;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use clap::ValueEnum;
use tanist_admin::switchover::request;
use tanist_advice::deployment::Node;
use tanist_advice::{Deployment, Kept, Promise};
use tanist_client::{Value, shown, text};
use tanist_config::ServerConfig;
use tanist_text::lossless;
use tanist_topology::Kind;

use super::full_disk;
use crate::group::view::drilled_nodes;
use crate::group::{Layout, LocalGroup, Watcher, config};
use crate::links::Links;
use crate::process::Signal;

/// A fault, as it hits the primary in a drill.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Fault {
    /// Kill the primary (SIGKILL); start it again after the failover
    Crash,
    /// Stop the primary (SIGSTOP); continue it after the failover
    Hang,
    /// Kill the primary, delete its data and start it again at once
    Reboot,
    /// Replace the primary with SENTINEL FAILOVER or CLUSTER FAILOVER; no write may be lost
    Planned,
    /// Separate the primary and the clients on its host from the group; reconnect them later
    CutOff,
    /// Kill all nodes at once and start them again
    Outage,
    /// Let all writes to the primary's files fail until the failover; no write may be lost
    FullDisk,
}

impl Fault {
    /// Name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Fault::Crash => "crash",
            Fault::Hang => "hang",
            Fault::Reboot => "reboot",
            Fault::Planned => "planned",
            Fault::CutOff => "cut-off",
            Fault::Outage => "outage",
            Fault::FullDisk => "full-disk",
        }
    }

    /// Describes the fault.
    pub fn description(self) -> &'static str {
        match self {
            Fault::Crash => "the primary's process is killed",
            Fault::Hang => "the primary hangs for a while",
            Fault::Reboot => "the primary restarts without its data",
            Fault::Planned => "the sentinels are asked to replace the primary",
            Fault::CutOff => {
                "the primary is cut off from the group, together with clients that keep writing to it"
            }
            Fault::Outage => "all nodes are killed at once",
            Fault::FullDisk => "the primary's disk is full",
        }
    }

    /// How long the fault lasts unless an option sets it; `None`: until the failover is complete.
    pub fn default_downtime(self) -> Option<Duration> {
        match self {
            Fault::Reboot | Fault::Outage => Some(Duration::ZERO),
            Fault::CutOff => Some(Duration::from_secs(8)),
            Fault::Crash | Fault::Hang | Fault::Planned | Fault::FullDisk => None,
        }
    }

    /// Returns which writes it must leave. `primary` is a node of the deployment.
    pub(super) fn promise(self, deployment: &Deployment, primary: &Node) -> Promise {
        let of = |fault| Promise::of(deployment, primary, fault);
        let all = |why: &str| Promise {
            kept: Kept::Acknowledged,
            text: format!("All acknowledged writes: {why}."),
            missing: &[],
            ..of(tanist_advice::Fault::Process)
        };
        match self {
            Fault::Crash | Fault::Hang | Fault::Reboot => of(tanist_advice::Fault::Process),
            Fault::CutOff => of(tanist_advice::Fault::HostCutOff),
            Fault::Outage => of(tanist_advice::Fault::Power),
            Fault::Planned => all("a planned switchover must lose none"),
            Fault::FullDisk => all("a primary with a full disk passes them on before it is replaced"),
        }
    }

    /// Injects the fault into the members at these indexes; an outage also hits all nodes. Returns the time just before. Killed
    /// members stay down until [`Fault::heal`].
    pub fn strike(self, group: &mut LocalGroup, victims: &[usize], coordinated: bool) -> Result<Instant> {
        let (now, layout) = (Instant::now(), &group.layout);
        let mut members = victims.iter().map(|index| &layout.members[*index]);
        match self {
            Fault::Planned if layout.is_cluster() => return planned_in_cluster(layout),
            Fault::Planned => return planned(layout, coordinated),
            Fault::FullDisk => return members.try_fold(now, |_, node| full_disk::fill(layout, node)),
            Fault::CutOff => group.cut_off(victims)?,
            Fault::Outage => cut_power(group, victims)?,
            Fault::Hang => members.try_for_each(|member| member.signal(Signal::STOP))?,
            Fault::Crash => group.end_members(victims, Signal::KILL)?,
            Fault::Reboot => {
                group.end_members(victims, Signal::KILL)?;
                victims.iter().try_for_each(|victim| delete_data(&group.layout, *victim))?;
            }
        }
        Ok(now)
    }

    /// Undoes the fault: starts or continues the members, unless they are running already, or reconnects their hosts.
    pub fn heal(self, group: &mut LocalGroup, victims: &[usize]) -> Result<()> {
        if self == Fault::Outage {
            group.start_nodes()?;
        }
        for victim in victims.iter().copied() {
            let member = &group.layout.members[victim];
            match self {
                Fault::Crash | Fault::Reboot | Fault::Outage if member.process.is_none() => {
                    group.start_member(victim)?
                }
                Fault::Hang => _ = member.process.map(|process| process.signal(Signal::CONT)),
                Fault::FullDisk => full_disk::free(&group.layout, member)?,
                Fault::Crash | Fault::Reboot | Fault::Outage | Fault::CutOff | Fault::Planned => {}
            }
        }
        group.links().filter(|_| self == Fault::CutOff).map_or(Ok(()), Links::heal)
    }
}

/// Lets the sentinels replace silent connections that are older than a second instead of 15 seconds, so that a new group
/// recovers from a partition like one that has run for a while.
pub(super) fn age_links(layout: &Layout) {
    for sentinel in layout.sentinels() {
        let client = layout.login(sentinel);
        // Redis has this command since version 7.0.
        let _ = client.and_then(|mut c| c.call(&["SENTINEL", "DEBUG", "MIN-LINK-RECONNECT-PERIOD", "1000"]));
    }
}

/// Kills all nodes and the victims. Those on simulated disks lose what they have not synced.
fn cut_power(group: &mut LocalGroup, victims: &[usize]) -> Result<()> {
    let members = &group.layout.members;
    let is_hit = |index: &usize| members[*index].kind == Kind::Node || victims.contains(index);
    let running = Vec::from_iter((0..members.len()).filter(is_hit).filter(|index| members[*index].alive()));
    ensure!(!running.is_empty(), "no node is running");
    // None of them may see the end of another.
    running.iter().try_for_each(|index| members[*index].signal(Signal::STOP))?;
    group.end_members(&running, Signal::KILL)?;
    group.lose_power()
}

fn planned(layout: &Layout, coordinated: bool) -> Result<Instant> {
    let mut error = String::from("no sentinel replies");
    for sentinel in layout.sentinels() {
        let Ok(mut client) = layout.login(sentinel) else {
            continue;
        };
        let at = Instant::now();
        match request(&mut client, &layout.name, coordinated) {
            Ok(Value::Error(e)) => error = String::from_utf8_lossy(&e).into_owned(),
            Ok(reply) if text(&reply).is_some() => return Ok(at),
            Ok(other) => error = format!("unexpected reply {}", shown(&other)),
            Err(e) => error = e.to_string(),
        }
    }
    bail!("SENTINEL FAILOVER {} was refused: {error}", layout.name)
}

fn planned_in_cluster(layout: &Layout) -> Result<Instant> {
    let view = Watcher::new(Duration::from_secs(1)).poll(layout);
    let replica = drilled_nodes(&view.deployment).into_iter().skip(1).find(|node| node.member.is_up());
    let replica = replica.and_then(|node| view.member_at(&node.member.name));
    let mut client = layout.login(replica.context("the shard has no replica")?)?;
    let at = Instant::now();
    client.request(&["CLUSTER", "FAILOVER"]).context("CLUSTER FAILOVER was refused")?;
    Ok(at)
}

/// Deletes the files that the node would load. Its state file, which has its identity, stays, and so do copies that the user
/// keeps in the directory.
fn delete_data(layout: &Layout, victim: usize) -> Result<()> {
    let member = &layout.members[victim];
    // The configuration of another program may be unreadable here.
    let loaded = config::read_node(layout, member, &fs::read(layout.conf(member))?);
    let names = loaded.map_or_else(|_| ServerConfig::default(), |loaded| loaded.config);
    let path = |name: &str| layout.member_dir(member).join(lossless::path(name));
    for removed in [fs::remove_file(path(&names.dbfilename)), fs::remove_dir_all(path(&names.appenddirname))]
    {
        removed.or_else(|e| if e.kind() == ErrorKind::NotFound { Ok(()) } else { Err(e) })?;
    }
    Ok(())
}

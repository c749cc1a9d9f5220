//! The faults of a drill, and how each is undone.

use std::fs;
use std::io::ErrorKind;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use clap::ValueEnum;
use tanist_admin::switchover::request;
use tanist_client::{Value, shown, text};
use tanist_config::ServerConfig;
use tanist_text::lossless;

use super::full_disk;
use crate::group::{Layout, LocalGroup, Watcher, config};
use crate::links::Links;
use crate::process::{Identity, Signal};

/// A fault of the primary.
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

    /// Injects the fault into the member at index `victim`. Returns the time just before. A rebooted node is started
    /// again at once, and so are all nodes after an outage.
    pub fn inject(self, group: &mut LocalGroup, victim: usize, coordinated: bool) -> Result<Instant> {
        let at = self.strike(group, victim, coordinated)?;
        if matches!(self, Fault::Reboot | Fault::Outage) {
            self.heal(group, victim)?;
        }
        Ok(at)
    }

    /// Like [`Fault::inject`], but killed nodes stay down until [`Fault::heal`].
    pub fn strike(self, group: &mut LocalGroup, victim: usize, coordinated: bool) -> Result<Instant> {
        let now = Instant::now();
        match self {
            Fault::Planned if group.layout.is_cluster() => planned_in_cluster(&group.layout),
            Fault::Planned => planned(&group.layout, coordinated),
            Fault::CutOff => group.cut_off(victim).map(|()| now),
            Fault::Outage => kill_nodes(group),
            Fault::FullDisk => full_disk::fill(&group.layout, &group.layout.members[victim]),
            Fault::Hang => group.layout.members[victim].signal(Signal::STOP).map(|()| now),
            Fault::Crash => group.end_members(&[victim], Signal::KILL).map(|()| now),
            Fault::Reboot => {
                group.end_members(&[victim], Signal::KILL)?;
                delete_data(&group.layout, victim).map(|()| now)
            }
        }
    }

    /// Undoes the fault: starts or continues the member, unless it is running already, or reconnects its host.
    pub fn heal(self, group: &mut LocalGroup, victim: usize) -> Result<()> {
        match self {
            Fault::Crash | Fault::Reboot if group.layout.members[victim].process.is_none() => {
                group.start_member(victim)
            }
            Fault::Hang => {
                group.layout.members[victim].process.map(|p| p.signal(Signal::CONT));
                Ok(())
            }
            Fault::CutOff => group.links().map_or(Ok(()), Links::heal),
            Fault::Outage => group.start_nodes(),
            Fault::FullDisk => full_disk::free(&group.layout, &group.layout.members[victim]),
            Fault::Crash | Fault::Reboot | Fault::Planned => Ok(()),
        }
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

fn kill_nodes(group: &mut LocalGroup) -> Result<Instant> {
    let at = Instant::now();
    let processes: Vec<Identity> = group.layout.nodes().filter_map(|node| node.process).collect();
    if processes.iter().filter(|process| process.signal(Signal::KILL)).count() == 0 {
        bail!("no node is running");
    }
    for process in processes {
        process.wait_gone(Duration::from_secs(5));
    }
    group.reap();
    Ok(at)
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
    let primary = view.named_primary().map_err(anyhow::Error::msg)?;
    let replica =
        view.shard_of(primary).into_iter().find(|node| *node != primary).and_then(|node| layout.at(node));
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

//! A drill on a group or a cluster that `tanist` did not start.

use std::sync::atomic::Ordering;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use tanist_admin::cluster::{Cluster, Listed, Map};
use tanist_admin::failover::take_over;
use tanist_admin::observe::Depth;
use tanist_admin::switchover::Request;
use tanist_admin::target::Group;
use tanist_advice::health::group_status;
use tanist_client::resolve;
use tanist_protocol::report::{GroupStatus, NodeStatus};

use super::report::Run;
use super::settings::Settings;
use super::timeline::{Timeline, after};
use super::{Options, stopped};
use crate::clients::remote::{Clients, SHARD};
use crate::clients::writers::{Load, distinct_errors};
use crate::group::DRILLED_SLOT;

/// A running group, or the shard of a cluster that has the [`DRILLED_SLOT`].
pub trait Running {
    /// Asks the members for their state.
    fn state(&mut self) -> Result<GroupStatus>;
    /// Asks them for their settings.
    fn settings(&self, state: &GroupStatus) -> Settings;
    /// Starts clients. Also returns the name in their events.
    fn clients(&mut self, load: Load) -> Result<(Clients, String)>;
    /// Replaces the primary without losing a write.
    fn replace_primary(&mut self, limit: Duration) -> Result<()>;
}

impl Running for Group {
    fn state(&mut self) -> Result<GroupStatus> {
        Ok(group_status(&self.observe(Depth::State)?))
    }

    fn settings(&self, state: &GroupStatus) -> Settings {
        Settings::of_group(state, &self.node_account, &self.sentinel_account)
    }

    fn clients(&mut self, load: Load) -> Result<(Clients, String)> {
        Ok((Clients::start(self, load)?, self.name.clone()))
    }

    fn replace_primary(&mut self, limit: Duration) -> Result<()> {
        self.switch_over(limit, Request::Plain).map(drop)
    }
}

fn drilled(map: &Map) -> Result<&Listed> {
    map.owner(DRILLED_SLOT).with_context(|| format!("slot {DRILLED_SLOT} has no owner"))
}

impl Running for Cluster {
    fn state(&mut self) -> Result<GroupStatus> {
        let survey = self.survey()?;
        Ok(GroupStatus {
            trouble: survey.disagreement().unwrap_or_default(),
            ..survey.shard(drilled(&survey.map)?)
        })
    }

    fn settings(&self, state: &GroupStatus) -> Settings {
        Settings::of_group(state, &self.account, &self.account)
    }

    fn clients(&mut self, load: Load) -> Result<(Clients, String)> {
        let map = self.survey()?.map;
        Ok((Clients::of_shard(self, &map, drilled(&map)?, load)?, SHARD.to_owned()))
    }

    fn replace_primary(&mut self, limit: Duration) -> Result<()> {
        let map = self.survey()?.map;
        let replica = map.replicas(drilled(&map)?).next().context("the shard has no replica")?;
        take_over(self, replica, false, limit)
    }
}

/// Replaces the primary in a planned switchover while clients write. Other faults could lose writes of the group's own clients.
pub fn replace_primary(
    group: &mut dyn Running,
    options: &Options,
    phase: &mut dyn FnMut(usize),
) -> Result<Run> {
    let status = group.state()?;
    let Some(old) = status.primary.clone().filter(|_| status.trouble.is_empty()) else {
        bail!("not ready for a drill: {}", status.trouble);
    };
    let settings = group.settings(&status);
    let (clients, name) = group.clients(options.load)?;
    phase(0);
    let is_stopped = || options.stop.load(Ordering::Relaxed);
    let wait = |time: Duration| {
        let end = Instant::now() + time;
        while Instant::now() < end && !is_stopped() {
            sleep(Duration::from_millis(10));
        }
    };
    wait(options.warm_up);
    phase(1);
    let mut problems = Vec::new();
    let mut times = Timeline::default();
    let fault = Instant::now();
    if !is_stopped() {
        phase(2);
        match group.replace_primary(options.patience) {
            Ok(()) => {
                phase(3);
                let deadline = Instant::now() + options.patience;
                times.rejoined = await_replica(group, &old, deadline, &is_stopped).map(|at| after(fault, at));
                if times.rejoined.is_none() {
                    problems.push(format!("{old} did not become a replica in sync"));
                }
            }
            Err(e) => problems.push(format!("{e:#}")),
        }
        // The new primary takes writes for a while.
        wait(Duration::from_millis(1500));
    }
    phase(4);
    let (events, sentinels, start_time) = (clients.events.clone(), clients.sentinels, clients.start_time());
    let findings = clients.finish()?;
    if is_stopped() {
        return Err(stopped());
    }
    times.read_events(&events.since(0), &name, fault, sentinels);
    times.read_writers(&findings.logs, fault - start_time, findings.primary);
    Ok(Run {
        to: findings.primary.to_string(),
        from: resolve(&old).map_or(old, |address| address.to_string()),
        times,
        tally: findings.tally,
        sides: None,
        content: None,
        settings,
        errors: distinct_errors(&findings.logs),
        problems,
        proxy: None,
    })
}

/// Waits until the former primary is a replica in sync. Returns when it was.
fn await_replica(
    group: &mut dyn Running,
    address: &str,
    deadline: Instant,
    is_stopped: &dyn Fn() -> bool,
) -> Option<Instant> {
    while Instant::now() < deadline && !is_stopped() {
        let status = group.state().unwrap_or_default();
        let is_replica = |node: &NodeStatus| node.role == "replica" && node.is_up && node.note.is_empty();
        if status.nodes.iter().any(|node| node.address == address && is_replica(node)) {
            return Some(Instant::now());
        }
        sleep(Duration::from_millis(20));
    }
    None
}

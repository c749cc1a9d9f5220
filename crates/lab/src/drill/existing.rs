//! A drill on a group that `tanist` did not start. It needs only the sentinels.

use std::sync::atomic::Ordering;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use tanist_admin::remote::{Group, resolve};
use tanist_admin::switchover::Request;
use tanist_metrics::status::NodeStatus;

use super::report::Run;
use super::settings::Settings;
use super::timeline::{Timeline, after};
use super::{Options, stopped};
use crate::clients::remote::Clients;
use crate::clients::writers::distinct_errors;

/// Replaces the primary in a planned switchover while clients write. Other faults could lose writes of the group's own clients.
pub fn replace_primary(group: &mut Group, options: &Options, phase: &mut dyn FnMut(usize)) -> Result<Run> {
    let status = group.status()?;
    let Some(old) = status.primary.clone().filter(|_| status.trouble.is_empty()) else {
        bail!("not ready for a drill: {}", status.trouble);
    };
    let settings = Settings::of_group(group, &status);
    let clients = Clients::start(group, options.load)?;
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
        match group.switch_over(options.patience, Request::Plain) {
            Ok(_) => {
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
    times.read_events(&events.since(0), &group.name, fault, sentinels);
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
    })
}

/// Waits until the former primary is a replica in sync. Returns when it was.
fn await_replica(
    group: &mut Group,
    address: &str,
    deadline: Instant,
    is_stopped: &dyn Fn() -> bool,
) -> Option<Instant> {
    while Instant::now() < deadline && !is_stopped() {
        let status = group.status().unwrap_or_default();
        let is_replica = |node: &NodeStatus| node.role == "replica" && node.is_up && node.note.is_empty();
        if status.nodes.iter().any(|node| node.address == address && is_replica(node)) {
            return Some(Instant::now());
        }
        sleep(Duration::from_millis(20));
    }
    None
}

//! Clients that write to a group which `tanist` did not start, and a drill on it. Both need only its sentinels.
//!
//! The data of the group is never touched: each write has a key of its own, which is deleted at the end.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use tanist_metrics::status::NodeStatus;

use super::events::{EventLog, Listeners};
use super::finder::Finder;
use super::refusals::why_no_write;
use super::report::Run;
use super::settings::Settings;
use super::timeline::{Timeline, after};
use super::verify::{self, Tally};
use super::writers::{Log, Plan, Writers};
use super::{Options, distinct_errors, stopped, unique};
use crate::output::print_stderr;
use crate::remote::{Group, resolve};
use crate::switchover::Request;

/// How long the clients may need for their first write, and the group to name a primary at the end.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Writing clients of a group.
pub(crate) struct Clients {
    plan: Plan,
    writers: Writers,
    finder: Arc<Finder>,
    listeners: Listeners,
    /// The sentinels' events.
    events: Arc<EventLog>,
    /// Number of sentinels.
    sentinels: usize,
}

/// What the clients have found.
pub(crate) struct Findings {
    /// The records of the clients.
    pub(crate) logs: Vec<Log>,
    /// Their writes by outcome.
    pub(crate) tally: Tally,
    /// The primary at the end.
    primary: SocketAddr,
}

impl Clients {
    /// Starts `writers` clients, of which `confirming` send `WAIT 1` after each write, and waits for the first write.
    pub(crate) fn start(
        group: &mut Group,
        writers: usize,
        confirming: usize,
        pipeline: usize,
        rate: Option<f64>,
    ) -> Result<Clients> {
        let sentinels = group.sentinel_addresses()?;
        let password = group.sentinel_account.password.as_deref();
        let finder = Arc::new(Finder::new(sentinels.clone(), &group.name, password));
        let events = Arc::new(EventLog::default());
        let listeners = Listeners::subscribe(sentinels.iter().copied(), password, &events, Some(&finder));
        let tag = format!("{:08x}", unique());
        let password = group.node_account.password.clone();
        let plan = Plan { tag, writers, confirming, pipeline, rate, password, start_time: Instant::now() };
        let writers = Writers::start(&plan, std::slice::from_ref(&finder));
        let clients = Clients { plan, writers, finder, listeners, events, sentinels: sentinels.len() };
        while clients.writers.acked() == 0 {
            if clients.plan.start_time.elapsed() > TIMEOUT {
                bail!("no write was acknowledged: {}", why_no_write(&distinct_errors(&clients.stop().1)));
            }
            sleep(Duration::from_millis(5));
        }
        Ok(clients)
    }

    /// When the clients were started. Their records count from there.
    pub(crate) fn start_time(&self) -> Instant {
        self.plan.start_time
    }

    fn stop(self) -> (Plan, Vec<Log>, Arc<Finder>) {
        let logs = self.writers.finish();
        self.listeners.finish();
        (self.plan, logs, self.finder)
    }

    /// Stops the clients, checks what the primary has of their writes, and deletes these.
    pub(crate) fn finish(self) -> Result<Findings> {
        let (plan, logs, finder) = self.stop();
        let password = plan.password.as_deref();
        let deadline = Instant::now() + TIMEOUT;
        let result = loop {
            let primary = finder.ask(0).context("the sentinels name no primary");
            let result = primary.and_then(|primary| {
                let writers = verify::read_back(primary, password, &plan.tag, &logs)?;
                verify::clean_up(primary, password, &plan.tag, &logs)?;
                Ok((primary, Tally::of(&writers)))
            });
            // A failover may be in progress.
            if result.is_ok() || Instant::now() > deadline {
                break result;
            }
            sleep(Duration::from_millis(100));
        };
        if result.is_err() {
            print_stderr(format_args!("some keys of this command are left: delete drill:{}:*", plan.tag));
        }
        let (primary, tally) = result.context("cannot check the writes")?;
        Ok(Findings { logs, tally, primary })
    }
}

/// Replaces the primary in a planned switchover while clients write. Other faults could lose writes of the group's own clients.
pub(super) fn replace_primary(
    group: &mut Group,
    options: &Options,
    phase: &mut dyn FnMut(usize),
) -> Result<Run> {
    let status = group.status()?;
    let Some(old) = status.primary.clone().filter(|_| status.trouble.is_empty()) else {
        bail!("not ready for a drill: {}", status.trouble);
    };
    let settings = Settings::of_group(group, &status);
    let clients = Clients::start(group, options.writers, options.confirming, options.pipeline, options.rate)?;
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

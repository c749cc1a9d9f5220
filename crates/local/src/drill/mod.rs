//! Failover drills: clients write, a fault is injected, and a report shows what was lost and whether that was allowed.

pub mod durability;
pub mod existing;
pub mod faults;
pub mod full_disk;
mod outage;
pub mod own_data;
mod probe;
mod promise;
pub mod proxied;
pub mod report;
mod set_aside;
pub mod settings;
mod sides;
mod text;
pub mod timeline;
pub mod trial;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Error, Result, anyhow, bail};
use tanist_admin::output::print_stderr;

use crate::Workers;
use crate::clients::checker::{self, Tally};
use crate::clients::events::{Event, EventLog};
use crate::clients::refusals;
use crate::clients::writers::{Load, Plan, WriterRecord, Writers, distinct_errors};
use crate::group::{DRILLED_SLOT, Layout, LocalGroup, View, Watcher, content};
pub use faults::Fault;
use proxied::Pushers;
use report::{Run, SideTallies};
use settings::{ExtraDirectives, Settings};
use sides::{Sides, cut_off_writers};
use timeline::{Timeline, after};

/// Settings of a drill.
#[derive(Clone, Debug)]
pub struct Options {
    /// The fault of the primary.
    pub fault: Fault,
    /// What the clients write.
    pub load: Load,
    /// Time of writing before the fault.
    pub warm_up: Duration,
    /// How long the primary stays down, stopped or cut off; `None`: until the failover is complete.
    pub down_for: Option<Duration>,
    /// Time limit of the failover, and then of the recovery.
    pub patience: Duration,
    /// The group is temporary: the nodes' data can be compared, and the drill's keys need not be deleted.
    pub is_temporary: bool,
    /// Send `SENTINEL FAILOVER <name> COORDINATED`; Valkey's sentinel has failovers with and without it.
    pub coordinated: bool,
    /// As many clients again use the proxy of the group.
    pub uses_proxy: bool,
    /// Additional directives to list in the report.
    pub extra_directives: ExtraDirectives,
    /// Set to stop the drill early: the fault is undone, and the drill's keys are deleted.
    pub stop: Arc<AtomicBool>,
}

impl Options {
    /// Returns how long the clients write if the failover and the recovery reach their time limits.
    pub fn longest_time(&self) -> Duration {
        self.warm_up + self.down_for.unwrap_or_default() + self.patience * 2
    }
}

/// If the old primary returns before a failover, it must stay the primary this long before the drill continues.
pub const STABLE_TIME: Duration = Duration::from_secs(5);

/// Phases of a run, for the progress bar.
pub const PHASES: [&str; 5] = ["writing", "fault", "failover", "recovery", "verification"];

/// Runs one drill on a group whose members agree on the primary. Calls `phase` with the index in [`PHASES`] when a
/// phase starts.
pub fn run(group: &mut LocalGroup, options: &Options, phase: &mut dyn FnMut(usize)) -> Result<Run> {
    let proxy = options.uses_proxy.then(|| group.start_proxy(0)).transpose()?;
    let (drill, writers) = Drill::start(group, options, proxy)?;
    phase(0);
    let mut findings = Findings::new(&drill);
    if !drill.warm_up(&writers) {
        let (logs, is_stopped) = (writers.finish(), drill.stopped());
        drill.abandon(&logs);
        if is_stopped {
            return Err(stopped());
        }
        bail!(
            "no write was acknowledged before the fault: {}",
            refusals::why_no_write(&distinct_errors(&logs))
        );
    }
    phase(1);
    let injected = options.fault.strike(group, drill.victim, options.coordinated);
    let fault = match injected {
        Ok(at) => at,
        Err(e) => {
            drill.abandon(&writers.finish());
            return Err(e);
        }
    };
    phase(2);
    findings.await_failover(&drill, group, fault);
    phase(3);
    findings.heal(&drill, group, fault, &writers);
    let logs = writers.finish();
    findings.await_agreement(&drill, group, fault);
    if drill.stopped() {
        drill.abandon(&logs);
        return Err(stopped());
    }
    phase(4);
    drill.finish(group, fault, findings, &logs)
}

/// The error of a drill that was stopped early.
pub fn stopped() -> Error {
    anyhow!(
        "stopped early. The drill's changes were undone, unless an error above says otherwise; another node may be \
         the primary now"
    )
}

/// A running drill: its settings and the threads that observe the group.
struct Drill<'a> {
    options: &'a Options,
    layout: Layout,
    victim: usize,
    old_primary: SocketAddr,
    /// The nodes of the group, or of the shard that is drilled.
    nodes: Vec<SocketAddr>,
    plan: Plan,
    settings: Settings,
    log: Arc<EventLog>,
    sides: Sides,
    probe: Workers<Option<Instant>>,
    pushers: Option<Pushers>,
}

/// Results collected during a run.
struct Findings {
    new_primary: SocketAddr,
    times: Timeline,
    problems: Vec<String>,
    /// When the old primary was started again or continued, even if that failed.
    returned: Option<Instant>,
}

impl<'a> Drill<'a> {
    fn start(
        group: &LocalGroup,
        options: &'a Options,
        proxy: Option<SocketAddr>,
    ) -> Result<(Drill<'a>, Writers)> {
        let layout = group.layout.clone();
        let view = Watcher::new(Duration::from_secs(1)).poll(&layout);
        let old_primary = view.agreement().map_err(|why| anyhow!("not ready for a drill: {why}"))?;
        let victim = layout.index_of(old_primary)?;
        let settings = Settings::read(&layout, &options.extra_directives);
        let slot = layout.is_cluster().then_some(DRILLED_SLOT);
        let plan = Plan::new(options.load, layout.password.clone()).in_slot(slot);
        let log = Arc::new(EventLog::default());
        if options.fault == Fault::CutOff {
            faults::age_links(&layout);
        }
        let sides = Sides::start(group, options.fault, victim, &log)?;
        let writers = Writers::start(&plan, &sides.finders);
        let nodes = view.shard_of(old_primary);
        let replicas = nodes.iter().copied().filter(|a| *a != old_primary);
        let probe = probe::start(replicas, layout.password.as_deref());
        let pushers = proxy.map(|proxy| Pushers::start(proxy, &plan, options.load));
        let drill =
            Drill { options, pushers, victim, old_primary, nodes, plan, settings, sides, probe, log, layout };
        Ok((drill, writers))
    }

    /// Lets the clients write before the fault. Returns whether a write was acknowledged and the drill continues.
    fn warm_up(&self, writers: &Writers) -> bool {
        let warm_up_end = Instant::now() + self.options.warm_up;
        let deadline = warm_up_end + Duration::from_secs(5);
        while Instant::now() < warm_up_end || writers.acked() == 0 {
            if self.stopped() || Instant::now() > deadline && writers.acked() == 0 {
                return false;
            }
            sleep(Duration::from_millis(10));
        }
        true
    }

    /// Number of sentinels, or of a cluster's nodes, which take their place.
    fn sentinels(&self) -> usize {
        if self.layout.is_cluster() { self.layout.nodes().count() } else { self.layout.sentinels().count() }
    }

    /// Number of sentinels that can replace the primary.
    fn electing_sentinels(&self) -> usize {
        let layout = &self.layout;
        let victims_host = layout.host(&layout.members[self.victim]);
        let is_cut_off = |member| self.options.fault == Fault::CutOff && layout.host(member) == victims_host;
        if layout.is_cluster() {
            layout.nodes().filter(|node| node.addr() != self.old_primary && !is_cut_off(node)).count()
        } else {
            layout.sentinels().filter(|sentinel| !is_cut_off(sentinel)).count()
        }
    }

    /// Whether this many sentinels have announced the switch.
    fn switched_on(&self, sentinels: usize, fault: Instant) -> bool {
        let mut times = Timeline::default();
        times.read_events(&self.log.since(0), &self.layout.name, fault, sentinels);
        times.switched_all.is_some()
    }

    fn stopped(&self) -> bool {
        self.options.stop.load(Ordering::Relaxed)
    }

    /// Ends the drill without a report. Deletes its keys unless the group is temporary.
    fn abandon(self, logs: &[WriterRecord]) {
        self.sides.finish();
        self.probe.finish();
        if self.options.is_temporary {
            return;
        }
        let view = Watcher::new(Duration::from_secs(1)).poll(&self.layout);
        let primary = view.named_primary().unwrap_or(self.old_primary);
        let password = self.layout.password.as_deref();
        let lists = self.pushers.map(|pushers| pushers.finish(primary, password)).transpose();
        if let Err(e) =
            checker::clean_up(primary, password, &self.plan.tag, logs).map_err(Error::from).and(lists)
        {
            print_stderr(format_args!(
                "cannot delete the drill's keys: {e}. Delete drill:{}:* on {primary}",
                self.plan.tag
            ));
        }
    }

    fn finish(
        self,
        group: &LocalGroup,
        fault: Instant,
        mut findings: Findings,
        logs: &[WriterRecord],
    ) -> Result<Run> {
        let sentinels = if self.layout.is_cluster() { self.electing_sentinels() } else { self.sentinels() };
        findings.times.role = self.probe.finish().into_iter().flatten().min().map(|at| after(fault, at));
        self.sides.finish();
        findings.times.read_events(&self.log.since(0), &self.layout.name, fault, sentinels);
        let cut_off = cut_off_writers(self.options.fault, logs);
        findings.times.read_writers(&logs[cut_off..], fault - self.plan.start_time, findings.new_primary);
        let password = self.layout.password.as_deref();
        let mut writers = checker::read_back(findings.new_primary, password, &self.plan.tag, logs)
            .with_context(|| {
                let before: String = findings.problems.iter().map(|problem| format!("{problem}; ")).collect();
                format!("{before}cannot check the writes on {}", findings.new_primary)
            })?;
        let proxy = self.pushers.map(|pushers| pushers.finish(findings.new_primary, password)).transpose()?;
        match set_aside::keys(&self.layout, &self.plan.tag) {
            Ok(keys) => writers.iter_mut().for_each(|writer| writer.count_recoverable(&keys)),
            Err(e) => findings.problems.push(format!("{e:#}")),
        }
        let content = if self.options.is_temporary {
            kill_sentinels(group);
            let same = content::same_content(&group.layout.only(&self.nodes), Duration::from_secs(20));
            same.map_err(|e| findings.problems.push(format!("{e:#}"))).ok()
        } else {
            checker::clean_up(findings.new_primary, password, &self.plan.tag, logs)?;
            None
        };
        let label = |addr| self.layout.at(addr).map_or_else(|| addr.to_string(), |m| m.label());
        Ok(Run {
            from: label(self.old_primary),
            to: label(findings.new_primary),
            times: findings.times,
            tally: Tally::of(&writers),
            sides: (self.options.fault == Fault::CutOff).then(|| SideTallies {
                cut_off: Tally::of(&writers[..cut_off]),
                group: Tally::of(&writers[cut_off..]),
            }),
            proxy,
            content,
            settings: self.settings,
            errors: distinct_errors(logs),
            problems: findings.problems,
        })
    }
}

impl Findings {
    fn new(drill: &Drill<'_>) -> Findings {
        Findings {
            new_primary: drill.old_primary,
            times: Timeline::default(),
            problems: Vec::new(),
            returned: None,
        }
    }

    /// Waits until every sentinel that is not cut off has announced the switch. A primary that returned earlier may also stay the primary;
    /// then nothing is announced, and all members must agree on it.
    fn await_failover(&mut self, drill: &Drill<'_>, group: &mut LocalGroup, fault: Instant) {
        let sentinel_count = drill.electing_sentinels();
        let mut watcher = Watcher::new(Duration::from_millis(200));
        let mut events_read = 0;
        // The time limit begins again when the drill has acted as the operator.
        let waited = |times: &Timeline| Duration::from_secs_f64(times.loss_accepted.unwrap_or(0.0) / 1e3);
        while fault.elapsed() < drill.options.patience + waited(&self.times) && !drill.stopped() {
            if drill.options.down_for.is_some_and(|time| fault.elapsed() >= time) {
                self.bring_back(drill, group, fault);
            }
            let mut times = Timeline::default();
            times.read_events(&drill.log.since(0), &drill.layout.name, fault, sentinel_count);
            if times.switched_all.is_some() {
                return;
            }
            // Like an operator, request a switchover again if the sentinels aborted it, for example for lack of votes.
            let new_events = drill.log.since(events_read);
            events_read += new_events.len();
            let is_abort = |e: &Event| e.at >= fault && e.channel.starts_with("-failover-abort");
            if drill.options.fault == Fault::Planned && new_events.iter().any(is_abort) {
                // It is refused if a failover is already in progress.
                let _ = drill.options.fault.inject(group, drill.victim, drill.options.coordinated);
            }
            let is_stable = self.times.loss_accepted.is_some()
                || self.returned.is_some_and(|at| at.elapsed() > STABLE_TIME);
            if is_stable && times.switched.is_none() && watcher.poll(&group.layout).agreement().is_ok() {
                return;
            }
            sleep(Duration::from_millis(10));
        }
        if drill.stopped() {
            return;
        }
        self.problems
            .push(format!("the failover was not complete after {} s", drill.options.patience.as_secs()));
    }

    /// Starts or continues the old primary, once.
    fn bring_back(&mut self, drill: &Drill<'_>, group: &mut LocalGroup, fault: Instant) {
        if drill.options.fault == Fault::Planned || self.returned.is_some() {
            return;
        }
        let Options { is_temporary, down_for, .. } = drill.options;
        // The drill has been stopped, or the failover takes too long.
        let is_early = down_for.is_none() && !drill.switched_on(drill.electing_sentinels(), fault);
        if !is_temporary && is_early && own_data::would_empty_replicas(&group.layout, drill.options.fault) {
            let why = "the former primary stays stopped, because it has not been replaced yet and would empty its replicas. \
                       Start it after the failover";
            print_stderr(why);
            return self.problems.push(why.to_owned());
        }
        let result = drill.options.fault.heal(group, drill.victim);
        let now = Instant::now();
        self.returned = Some(now);
        match result {
            Ok(()) => self.times.returned = Some(after(fault, now)),
            Err(e) => return self.problems.push(format!("{e:#}")),
        }
        if drill.options.fault == Fault::Outage {
            // Also after Ctrl-C, since the fault is not undone while the group has no primary.
            let deadline = now + drill.options.patience;
            let accepted = outage::accept_loss_if_needed(&group.layout, &drill.settings, deadline);
            self.times.loss_accepted = accepted.map(|at| after(fault, at));
        }
    }

    /// Brings the old primary back and keeps the writers running until the new primary has taken writes for a while.
    /// Does not wait until the last node is in sync.
    fn heal(&mut self, drill: &Drill<'_>, group: &mut LocalGroup, fault: Instant, writers: &Writers) {
        while drill.options.down_for.is_some_and(|time| fault.elapsed() < time) && !drill.stopped() {
            sleep(Duration::from_millis(10));
        }
        self.bring_back(drill, group, fault);
        let before = writers.acked();
        let deadline = Instant::now() + drill.options.patience;
        // Clients on the primary's host write to it until the sentinel there learns of the switch.
        let all = drill.sentinels();
        while drill.options.fault == Fault::CutOff
            && drill.switched_on(drill.electing_sentinels(), fault)
            && !drill.switched_on(all, fault)
            && Instant::now() < deadline
            && !drill.stopped()
        {
            sleep(Duration::from_millis(20));
        }
        while writers.acked() == before && Instant::now() < deadline && !drill.stopped() {
            sleep(Duration::from_millis(10));
        }
        let end = Instant::now() + Duration::from_millis(1500);
        let mut watcher = Watcher::new(Duration::from_millis(500));
        while Instant::now() < end && !drill.stopped() {
            self.check_rejoined(drill, &watcher.poll(&group.layout), fault);
            sleep(Duration::from_millis(20));
        }
    }

    /// Records when the old primary is a replica in sync, which may be long before all members agree.
    fn check_rejoined(&mut self, drill: &Drill<'_>, view: &View, fault: Instant) {
        let victim = view.node_at(drill.old_primary);
        if self.times.rejoined.is_none() && victim.is_some_and(|v| v.role == "replica" && v.link == "up") {
            self.times.rejoined = Some(after(fault, Instant::now()));
        }
    }

    /// Waits until all members agree on the primary.
    fn await_agreement(&mut self, drill: &Drill<'_>, group: &LocalGroup, fault: Instant) {
        let deadline = Instant::now() + drill.options.patience;
        let mut watcher = Watcher::new(Duration::from_millis(500));
        loop {
            let view = watcher.poll(&group.layout);
            self.check_rejoined(drill, &view, fault);
            // Even without full agreement, the writes are verified on the node that the sentinels name.
            if let Ok(primary) = view.named_primary() {
                self.new_primary = primary;
            }
            let why = match view.agreement() {
                Ok(_) => break,
                Err(why) => why,
            };
            if Instant::now() >= deadline {
                self.problems.push(format!("the group did not recover: {why}"));
                break;
            }
            sleep(Duration::from_millis(20));
        }
    }
}

/// Kills the sentinels, so that they do not mistake a node for failed while it computes a digest of many keys.
fn kill_sentinels(group: &LocalGroup) {
    group.layout.sentinels().filter_map(|s| s.process).for_each(|process| process.kill());
}

//! The course of an experiment, from the first write until the group has recovered.

use std::net::SocketAddr;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use tanist_admin::observe::Depth;
use tanist_admin::output::print_stderr;
use tanist_advice::Deployment;
use tanist_advice::deployment::Node;
use tanist_advice::health::Disagreement;
use tanist_client::resolve;

use super::timeline::{Timeline, after};
use super::{Aim, Experiment, Fault, STABLE_TIME, Target, outage, own_data};
use crate::clients::events::Event;
use crate::clients::running::Clients;
use crate::group::view::drilled_nodes;

/// The new primary takes writes this long before the clients end.
const AFTERMATH: Duration = Duration::from_millis(1500);
/// Writes count as running if one is acknowledged within this time.
const PULSE: Duration = Duration::from_millis(300);
const POLL_PERIOD: Duration = Duration::from_millis(20);

/// A running experiment.
pub(super) struct Course<'a, 't> {
    pub(super) experiment: &'a Experiment,
    pub(super) target: Target<'t>,
    /// The members and their settings before the fault.
    pub(super) before: Deployment,
    /// The addresses of the nodes of the group or the shard, with the primary of that time first.
    pub(super) nodes: Vec<SocketAddr>,
    /// The indexes of the local members that the fault hits.
    victims: Vec<usize>,
    /// The number of sentinels, or of a cluster's nodes, that can announce a failover during the fault.
    pub(super) announcers: usize,
    /// When the fault was injected.
    pub(super) fault: Instant,
    /// When the victims were started again or continued, even if that failed.
    returned: Option<Instant>,
    /// For [`Aim::Pause`]: when the writes were found to run again without a repair.
    pub(super) resumed: Option<Instant>,
    pub(super) times: Timeline,
    pub(super) problems: Vec<String>,
}

impl<'a, 't> Course<'a, 't> {
    /// Observes the target, and starts the clients.
    pub(super) fn begin(
        experiment: &'a Experiment,
        mut target: Target<'t>,
    ) -> Result<(Course<'a, 't>, Clients)> {
        let before = target.observe(Depth::Settings)?;
        if let Some(Disagreement { text, .. }) = Disagreement::of(&before) {
            bail!("not ready for a drill: {text}");
        }
        // A local member is known by its own address, whatever it announces.
        let address = |node: &&Node| {
            let own = before.declared.iter().position(|member| member.name == node.member.name);
            match target.as_local().zip(own) {
                Some((group, index)) => Ok(group.layout.members[index].addr()),
                None => resolve(&node.member.name),
            }
        };
        let nodes = drilled_nodes(&before).iter().map(address).collect::<Result<Vec<_>>>()?;
        let primary = *nodes.first().context("not ready for a drill: no member names a primary")?;
        let victims = match (&experiment.aim, target.as_local()) {
            (Aim::Pause { victims, .. }, _) => victims.clone(),
            (Aim::Failover, Some(group)) => vec![group.layout.index_of(primary)?],
            (Aim::Failover, None) => Vec::new(),
        };
        let (clients, announcers) = target.start_clients(experiment, &victims)?;
        let course = Course {
            experiment,
            target,
            before,
            nodes,
            victims,
            announcers,
            fault: Instant::now(),
            returned: None,
            resumed: None,
            times: Timeline::default(),
            problems: Vec::new(),
        };
        Ok((course, clients.await_first_write(&experiment.stop)?))
    }

    /// Returns the replicas that may be asked for their role every few milliseconds.
    pub(super) fn local_replicas(&self) -> Vec<SocketAddr> {
        if matches!(self.target, Target::Local(..)) { self.nodes[1..].to_vec() } else { Vec::new() }
    }

    /// Injects the fault and ends it, while the clients write.
    pub(super) fn play(&mut self, clients: &Clients, phase: &mut dyn FnMut(usize)) -> Result<()> {
        let experiment = self.experiment;
        phase(0);
        self.wait(clients.plan.start_time + experiment.warm_up, |_| false);
        experiment.require_running()?;
        if let (Aim::Pause { .. }, Some(group)) = (&experiment.aim, self.target.as_local()) {
            let first = group.layout.members[0].addr();
            ensure!(clients.finder.ask(0) == Some(first), "the primary has changed before the fault");
        }
        phase(1);
        self.fault = match self.target.as_local() {
            Some(group) => experiment.fault.strike(group, &self.victims, experiment.coordinated)?,
            None => Instant::now(),
        };
        phase(2);
        if let Aim::Pause { limit, .. } = experiment.aim {
            return self.await_writes(clients, limit);
        } else if self.target.as_local().is_some() {
            self.await_failover(clients);
        } else if let Err(error) = self.target.switch_over(experiment.patience) {
            self.problems.push(format!("{error:#}"));
        }
        phase(3);
        self.heal(clients);
        Ok(())
    }

    /// Waits until `is_done`, the deadline or a stop of the experiment. Returns whether it is done.
    fn wait(&mut self, deadline: Instant, mut is_done: impl FnMut(&mut Self) -> bool) -> bool {
        while Instant::now() < deadline && !self.experiment.is_stopped() {
            if is_done(self) {
                return true;
            }
            sleep(POLL_PERIOD / 2);
        }
        false
    }

    /// Returns the times of the events since the fault, if so many members must announce the switch.
    fn events(&self, clients: &Clients, announcers: usize) -> Timeline {
        let mut times = Timeline::default();
        times.read_events(&clients.events.since(0), clients.finder.name(), self.fault, announcers);
        times
    }

    fn has_switched(&self, clients: &Clients, announcers: usize) -> bool {
        self.events(clients, announcers).switched_all.is_some()
    }

    /// Waits until every sentinel that is not cut off has announced the switch. A primary that returned earlier may also stay
    /// the primary; then nothing is announced, and all members must agree on it.
    fn await_failover(&mut self, clients: &Clients) {
        let Experiment { fault, coordinated, patience, .. } = *self.experiment;
        let mut events_read = 0;
        let mut is_complete = |course: &mut Self| {
            course.bring_back_when_due(clients);
            let times = course.events(clients, course.announcers);
            // Like an operator, request a switchover again if the sentinels aborted it, for example for lack of votes.
            let new_events = clients.events.since(events_read);
            events_read += new_events.len();
            let is_abort = |e: &Event| e.at >= course.fault && e.channel.starts_with("-failover-abort");
            if fault == Fault::Planned
                && times.switched_all.is_none()
                && new_events.iter().any(is_abort)
                && let Some(group) = course.target.as_local()
            {
                // It is refused if a failover is already in progress.
                _ = fault.strike(group, &course.victims, coordinated);
            }
            let is_stable = course.times.loss_accepted.is_some()
                || course.returned.is_some_and(|at| at.elapsed() > STABLE_TIME);
            times.switched_all.is_some()
                || is_stable && times.switched.is_none() && course.disagreement().is_none()
        };
        let mut is_done = self.wait(self.fault + patience, &mut is_complete);
        // The time limit begins again when the drill has acted as the operator.
        if let Some(accepted) = self.times.loss_accepted.filter(|_| !is_done) {
            is_done = self.wait(self.fault + Duration::from_secs_f64(accepted / 1e3) + patience, is_complete);
        }
        if !is_done && !self.experiment.is_stopped() {
            self.problems.push(format!("the failover was not complete after {} s", patience.as_secs()));
        }
    }

    /// Lets the fault act until `limit`, and then repairs what keeps the clients from writing.
    fn await_writes(&mut self, clients: &Clients, limit: Duration) -> Result<()> {
        let Experiment { fault, patience, .. } = *self.experiment;
        let are_writing = || {
            let before = clients.writers.acked();
            sleep(PULSE);
            clients.writers.acked() > before
        };
        self.wait(self.fault + limit, |course| {
            course.bring_back_when_due(clients);
            // After a power failure, nothing more happens once the writes run again.
            fault == Fault::Outage && are_writing()
        });
        self.resumed = are_writing().then(Instant::now);
        // A lost host must not contribute its writes.
        if fault != Fault::Hang || self.resumed.is_none() {
            self.bring_back(clients);
        }
        if fault == Fault::CutOff {
            self.await_agreement();
        } else if fault != Fault::Hang && self.resumed.is_none() {
            self.act_as_operator();
        }
        ensure!(self.problems.is_empty(), "{}", self.problems.join("; "));
        let has_recovered = self.wait(Instant::now() + patience, |_| are_writing());
        ensure!(has_recovered, "the writes have not resumed {} s after the repair", patience.as_secs());
        Ok(())
    }

    fn bring_back_when_due(&mut self, clients: &Clients) {
        if self.experiment.down_for.is_some_and(|time| self.fault.elapsed() >= time) {
            self.bring_back(clients);
        }
    }

    /// Starts, continues or reconnects the victims, once.
    fn bring_back(&mut self, clients: &Clients) {
        let Experiment { fault, is_temporary, down_for, .. } = *self.experiment;
        if fault == Fault::Planned || self.returned.is_some() {
            return;
        }
        // The drill has been stopped, or the failover takes too long.
        let is_early = down_for.is_none() && !self.has_switched(clients, self.announcers);
        let Some(group) = self.target.as_local() else { return };
        if !is_temporary && is_early && own_data::would_empty_replicas(&group.layout, fault) {
            let why = "the former primary stays stopped, because it has not been replaced yet and would empty its replicas. \
                       Start it after the failover";
            print_stderr(why);
            return self.problems.push(why.to_owned());
        }
        let result = fault.heal(group, &self.victims);
        let now = *self.returned.insert(Instant::now());
        match result {
            Ok(()) => self.times.returned = Some(after(self.fault, now)),
            Err(e) => return self.problems.push(format!("{e:#}")),
        }
        // Also after Ctrl-C, since the fault is not undone while the group has no primary.
        if fault == Fault::Outage && matches!(self.experiment.aim, Aim::Failover) {
            self.act_as_operator();
        }
    }

    fn act_as_operator(&mut self) {
        let deadline = Instant::now() + self.experiment.patience;
        let Some(group) = self.target.as_local() else { return };
        let accepted = outage::accept_loss_if_needed(&group.layout, &self.before, deadline);
        self.times.loss_accepted = accepted.map(|at| after(self.fault, at));
    }

    /// Brings the old primary back and keeps the writers running until the new primary has taken writes for a while.
    /// Does not wait until the last node is in sync.
    fn heal(&mut self, clients: &Clients) {
        self.wait(self.fault + self.experiment.down_for.unwrap_or_default(), |_| false);
        self.bring_back(clients);
        let (before, deadline) = (clients.writers.acked(), Instant::now() + self.experiment.patience);
        // Clients on the primary's host write to it until the sentinel there learns of the switch.
        if self.experiment.fault == Fault::CutOff && self.has_switched(clients, self.announcers) {
            self.wait(deadline, |course| course.has_switched(clients, clients.finder.source_count()));
        }
        self.wait(deadline, |_| clients.writers.acked() > before);
        self.wait(Instant::now() + AFTERMATH, |course| {
            if course.times.rejoined.is_none() {
                course.disagreement();
                sleep(POLL_PERIOD / 2);
            }
            false
        });
    }

    /// Lets a group that must recover do so, after its clients have ended.
    pub(super) fn settle(&mut self) {
        // A switchover leaves nothing to undo after Ctrl-C.
        let is_abandoned = self.experiment.is_stopped() && self.experiment.fault == Fault::Planned;
        if matches!(self.experiment.aim, Aim::Failover) && !is_abandoned {
            self.await_agreement();
        }
    }

    fn await_agreement(&mut self) {
        let deadline = Instant::now() + self.experiment.patience;
        while let Some(why) = self.disagreement() {
            if Instant::now() >= deadline {
                return self.problems.push(format!("the group did not recover: {why}"));
            }
            sleep(POLL_PERIOD);
        }
    }

    /// Observes the members, and returns why they do not agree. Also records when the old primary is a replica in sync, which
    /// may be long before.
    fn disagreement(&mut self) -> Option<String> {
        let now = match self.target.observe(Depth::State) {
            Ok(now) => now,
            Err(error) => return Some(format!("{error:#}")),
        };
        let old = drilled_nodes(&self.before).first().and_then(|old| now.node(now.name_at(&old.member.name)));
        if old.and_then(Node::info).is_some_and(|info| info.is_replica && info.is_linked()) {
            self.times.rejoined.get_or_insert_with(|| after(self.fault, Instant::now()));
        }
        Disagreement::of(&now).map(|disagreement| disagreement.text)
    }
}

//! Hits any members of a temporary group with one fault, and measures the lost writes and the pause.
//!
//! Unlike a drill, it expects no failover: a design may lack the members for one.

use std::process::{Child, Command};
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tanist_topology::Kind;
use tanist_types::Rng;

use super::outage;
use super::settings::{ExtraDirectives, Settings};
use crate::clients::checker::{self, Tally};
use crate::clients::finder::Finder;
use crate::clients::remote::Clients;
use crate::clients::writers::{Load, Plan, WriterRecord};
use crate::disk::Disk;
use crate::group::temporary::Throwaway;
use crate::group::{DRILLED_SLOT, GroupSpec, Layout, LocalGroup};
use crate::process::{Launcher, Signal};
use crate::within;

const LOAD: Load = Load { writers: 2, confirming: 0, pipeline: 1, rate: Some(200.0) };
/// Time of writing before the fault. A group fails over at full speed only a second after its last election.
const WARM_UP: Duration = Duration::from_millis(1500);
/// A supervisor starts a crashed process again after this time.
const RESTART_DELAY: Duration = Duration::from_secs(1);
/// Writes count as running if one is acknowledged within this time.
const PULSE: Duration = Duration::from_millis(300);
/// Time limit for the recovery after the fault has ended.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(30);

/// What happens to the victims.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Blow {
    /// They are killed, and started again a second later.
    Crash,
    /// They stop without a sign, like a lost host.
    Freeze,
    /// Their hosts are separated from the others, together with some clients.
    CutOff,
    /// They are killed, lose what they have not synced, and are started again at once.
    PowerLoss,
}

/// One fault.
#[derive(Clone, Debug)]
pub struct Trial {
    #[allow(missing_docs)]
    pub blow: Blow,
    /// The indexes of the victims among the members. The first member is the primary.
    pub victims: Vec<usize>,
    /// After this time the fault is undone, or an operator acts if the writes have not resumed.
    pub duration: Duration,
}

/// What the clients have seen.
#[derive(Clone, Copy, Debug)]
pub struct Measured {
    /// The number of acknowledged writes.
    pub acknowledged: u64,
    /// The number of those that were lost.
    pub lost: u64,
    /// The time that the lost writes of one client span.
    pub lost_time: Duration,
    /// The longest time without an acknowledgement; `None` if the writes resumed only after the repair.
    pub pause: Option<Duration>,
}

/// A disk for each member.
#[derive(Clone, Debug, Default)]
struct Disks(Vec<Arc<Disk>>);

impl Launcher for Disks {
    fn launch(&self, member: usize, command: Command) -> std::io::Result<Child> {
        self.0[member].spawn(command)
    }
}

impl Trial {
    /// Starts a group, and runs this trial on it.
    pub fn run(&self, spec: &GroupSpec) -> Result<Measured> {
        let mut throwaway = Throwaway::create(spec, false)?;
        let mut disks = Disks::default();
        if self.blow == Blow::PowerLoss {
            let layout = &throwaway.group.layout;
            disks.0 = layout
                .members
                .iter()
                .map(|member| Disk::of_member(layout, member, false))
                .collect::<Result<_, _>>()?;
            throwaway.group.launch_with(Box::new(disks.clone()));
        }
        throwaway.start_members()?;
        let group = &mut throwaway.group;
        let (outside, inside) = self.start_clients(group)?;
        within(RECOVERY_TIMEOUT, "the first write", || Ok(outside.writers.acked() > 0))?;
        sleep(WARM_UP);
        ensure!(
            outside.finder.ask(0) == Some(group.layout.members[0].addr()),
            "the primary has changed before the fault"
        );
        let start = Instant::now();
        self.strike(group, &disks)?;
        // After a power failure, nothing more happens once the writes run again.
        while start.elapsed() < self.duration && !(self.blow == Blow::PowerLoss && are_writing(&outside)) {
            sleep(Duration::from_millis(20));
        }
        let has_recovered = are_writing(&outside);
        let end = Instant::now();
        self.repair(group, has_recovered)?;
        within(RECOVERY_TIMEOUT, "the writes after the repair", || Ok(are_writing(&outside)))?;
        let finder = outside.finder.clone();
        let sides: Vec<(Plan, Vec<WriterRecord>)> =
            [outside].into_iter().chain(inside).map(Clients::stop).collect();
        let tally = read_back(&finder, &sides)?;
        let pause = has_recovered.then(|| longest_pause(&sides[0], start, end));
        Ok(Measured {
            acknowledged: tally.acked,
            lost: tally.lost,
            lost_time: tally.loss.worst_client,
            pause,
        })
    }

    /// Returns the clients that the fault leaves with the rest of the group, and those that it cuts off.
    fn start_clients(&self, group: &LocalGroup) -> Result<(Clients, Option<Clients>)> {
        let layout = &group.layout;
        // A client that asks a silent member would add its own timeout to the pause.
        let others = layout.members.iter().enumerate().filter(|(index, _)| !self.victims.contains(index));
        let others = layout.only(&others.map(|(_, member)| member.addr()).collect::<Vec<_>>());
        let source = if layout.is_cluster() { Kind::Node } else { Kind::Sentinel };
        let finder = Finder::of(if others.members.iter().any(|member| member.kind == source) {
            &others
        } else {
            layout
        });
        let Some(links) = group.links() else { return Ok((start_writing(layout, finder), None)) };
        let inside = Finder::of(layout).at(links.site(layout.host(&layout.members[self.victims[0]]))?);
        Ok((
            start_writing(layout, finder.at(links.site(layout.client_host())?)),
            Some(start_writing(layout, inside)),
        ))
    }

    fn signal(&self, group: &LocalGroup, signal: Signal) -> Result<()> {
        self.victims.iter().try_for_each(|index| group.layout.members[*index].signal(signal))
    }

    fn strike(&self, group: &mut LocalGroup, disks: &Disks) -> Result<()> {
        match self.blow {
            Blow::Freeze => return self.signal(group, Signal::STOP),
            Blow::CutOff => {
                let hosts: Vec<_> = self
                    .victims
                    .iter()
                    .map(|index| group.layout.host(&group.layout.members[*index]))
                    .collect();
                return group.links().context("the links of this group cannot be cut")?.separate(&hosts);
            }
            Blow::Crash => {
                group.end_members(&self.victims, Signal::KILL)?;
                sleep(RESTART_DELAY);
            }
            Blow::PowerLoss => {
                // None of them may see the end of another.
                self.signal(group, Signal::STOP)?;
                group.end_members(&self.victims, Signal::KILL)?;
                let mut rng = Rng::from_seed(crate::unique().into());
                disks
                    .0
                    .iter()
                    .try_for_each(|disk| disk.lose_power(&mut rng))
                    .context("cannot undo what was not synced")?;
            }
        }
        self.victims.iter().try_for_each(|index| group.start_member(*index))
    }

    fn repair(&self, group: &mut LocalGroup, has_recovered: bool) -> Result<()> {
        match self.blow {
            // A lost host must not contribute its writes.
            Blow::Freeze if has_recovered => Ok(()),
            Blow::Freeze => self.signal(group, Signal::CONT),
            Blow::CutOff => {
                group.links().map_or(Ok(()), |links| links.heal())?;
                group.wait_agreement(RECOVERY_TIMEOUT, || Ok(())).map(drop)
            }
            Blow::Crash | Blow::PowerLoss if has_recovered => Ok(()),
            Blow::Crash | Blow::PowerLoss => {
                let settings = Settings::read(&group.layout, &ExtraDirectives::default());
                outage::accept_loss_if_needed(&group.layout, &settings, Instant::now() + RECOVERY_TIMEOUT);
                Ok(())
            }
        }
    }
}

fn start_writing(layout: &Layout, finder: Finder) -> Clients {
    Clients::begin(finder, Plan::new(LOAD, None).in_slot(layout.is_cluster().then_some(DRILLED_SLOT)))
}

fn are_writing(clients: &Clients) -> bool {
    let before = clients.writers.acked();
    sleep(PULSE);
    clients.writers.acked() > before
}

fn read_back(finder: &Finder, sides: &[(Plan, Vec<WriterRecord>)]) -> Result<Tally> {
    let mut tally = Tally::default();
    within(RECOVERY_TIMEOUT, "reading the writes back", || {
        let Some(primary) = finder.ask(0) else { return Ok(false) };
        let read = sides.iter().map(|(plan, records)| checker::read_back(primary, None, &plan.tag, records));
        Ok(read.collect::<Result<Vec<_>, _>>().map(|writers| tally = Tally::of(&writers.concat())).is_ok())
    })?;
    Ok(tally)
}

/// Returns the longest time between two acknowledgements from `start` to `end`.
fn longest_pause((plan, records): &(Plan, Vec<WriterRecord>), start: Instant, end: Instant) -> Duration {
    let acks = records.iter().flat_map(|record| &record.acks).map(|at| plan.start_time + *at);
    let mut times: Vec<Instant> = acks.filter(|at| (start..end).contains(at)).chain([start, end]).collect();
    times.sort_unstable();
    times.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or_default()
}

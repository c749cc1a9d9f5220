//! `tanist backup --follow`: watches the shards and the claim, and runs a follower for each shard.
//!
//! The process that has started last follows the log. An earlier one waits, and takes over if that one no longer reads the log
//! or stores it. Both learn of each other from the primaries, because each request to the store has a price.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::net::TcpListener;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tanist_admin::signals;
use tanist_client::Account;
use tanist_runtime::http::{self, Hosts, Page};

use super::follower::{Follower, require_log};
use super::health::{Health, log};
use super::segmenter::IDLE_SECONDS;
use super::watch::{Activity, Watch};
use crate::archive::{Archive, Fingerprint, Ownership, Role, unique_name};
use crate::scratch::Scratch;
use crate::source::{Layout, Shard, Source};

const POLL: Duration = Duration::from_millis(100);
/// How often the primaries are looked up, unless a follower has lost its own.
const LAYOUT_PERIOD: Duration = Duration::from_secs(1);
/// How often the archive is checked for the claim of another process while the backups on the primaries stay the same.
const CLAIM_PERIOD: Duration = Duration::from_secs(600);
/// A waiting process takes over when a segment is overdue by this time. It doubles with each such takeover, because the store may
/// be slow for all.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(30);
/// It also does when the other has not been connected to the primaries for this time, because their backlogs are short.
const VACANCY_TIMEOUT: Duration = Duration::from_secs(2);
/// Before it connects, a process needs the store for up to this many times as long as it takes to read a claim.
const START_REQUESTS: u32 = 10;
/// Time for the last segments after a signal. The next start fetches the rest from the backlog.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// The longest time between two removals of old backups.
const RETENTION_PERIOD: Duration = Duration::from_secs(3600);

/// Stands for the shards whose ids are not known, because their primaries do not reply.
const MISSING: &str = "missing";

pub(crate) struct Options<'a> {
    pub(crate) adopts: bool,
    pub(crate) keep: Option<Duration>,
    /// The time between two snapshots of a shard.
    pub(crate) interval: Duration,
    /// The time between two segments with writes.
    pub(crate) period: Duration,
    /// The address for metrics.
    pub(crate) listen: Option<&'a str>,
    pub(crate) scratch: &'a Scratch,
}

#[derive(Default)]
struct State {
    /// Each with the time at which the lookup began that has found it. Empty when the followers are to end.
    shards: BTreeMap<String, (Shard, Instant)>,
    marks: Fingerprint,
    /// The names of the backups on the primaries.
    backups: Vec<u32>,
    is_layout_requested: bool,
    /// Whether something has happened that may come with a new claim.
    is_claim_in_doubt: bool,
    last_write: Option<Instant>,
}

/// What the followers have in common.
pub(super) struct Shared<'a> {
    pub(super) archive: &'a Archive,
    pub(super) account: &'a Account,
    pub(super) scratch: &'a Scratch,
    pub(super) health: &'a Health,
    pub(super) owner: u64,
    /// See [`Ownership::follower_number`].
    pub(super) number: u32,
    pub(super) interval: Duration,
    pub(super) period: Duration,
    state: Mutex<State>,
    changed: Condvar,
}

impl Shared<'_> {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a shard as it was last found; `None` if its follower is to end.
    pub(super) fn shard(&self, id: &str) -> Option<Shard> {
        self.state().shards.get(id).map(|(shard, _)| shard.clone())
    }

    /// Like [`Shared::shard`], after a new lookup. Another deployment may have taken the addresses since the last one.
    pub(super) fn await_shard(&self, id: &str) -> Option<Shard> {
        let since = Instant::now();
        self.request_layout();
        let is_old = |state: &mut State| state.shards.get(id).is_some_and(|(_, found)| *found < since);
        drop(self.changed.wait_while(self.state(), is_old));
        self.shard(id)
    }

    /// Sleeps, unless the follower of this shard is to end.
    pub(super) fn pause(&self, id: &str, time: Duration) {
        drop(self.changed.wait_timeout_while(self.state(), time, |state| state.shards.contains_key(id)));
    }

    pub(super) fn request_layout(&self) {
        self.state().is_layout_requested = true;
    }

    pub(super) fn doubt_claim(&self) {
        self.state().is_claim_in_doubt = true;
    }

    pub(super) fn note_write(&self) {
        self.state().last_write = Some(Instant::now());
    }

    /// A point of a cluster needs the logs of all shards, so those without writes must keep up with the others.
    pub(super) fn has_recent_write(&self) -> bool {
        self.state().last_write.is_some_and(|at| at.elapsed() < self.period + LAYOUT_PERIOD)
    }

    fn publish(&self, layout: Layout, began: Instant) {
        let mut state = self.state();
        let backups = Vec::from_iter(
            layout.shards.iter().flat_map(|shard| &shard.info.backups).map(|backup| backup.name),
        );
        state.is_claim_in_doubt |= backups != state.backups;
        state.backups = backups;
        if layout.missing.is_empty() {
            state.is_claim_in_doubt |= state.marks != layout.marks;
            state.shards.clear();
            state.marks = layout.marks;
        }
        state.shards.extend(layout.shards.into_iter().map(|shard| (shard.id.clone(), (shard, began))));
        self.changed.notify_all();
    }
}

struct Process<'a> {
    archive: &'a Archive,
    options: &'a Options<'a>,
    health: &'a Health,
    stop: &'a AtomicBool,
    /// Its name in claims.
    name: String,
}

/// Runs until a signal. Fails only at the start: later failures are reported, and their steps repeated.
pub(crate) fn run(source: &mut Source, archive: &Archive, options: &Options<'_>) -> Result<()> {
    let layout = source.layout()?;
    require_log(&layout.shards[0], source.account())?;
    options.scratch.file()?;
    let (health, stop) = (Arc::new(Health::new()), Arc::new(AtomicBool::new(false)));
    if let Some(address) = options.listen {
        let listener = TcpListener::bind(address).with_context(|| format!("cannot listen on {address}"))?;
        let health = health.clone();
        http::serve(listener, Hosts::Any, move |path| {
            (path == "/metrics").then(|| Page::metrics(tanist_metrics::backup(&health.counts())))
        })?;
    }
    let process = Process { archive, options, health: &health, stop: &stop, name: unique_name()? };
    let role = Role { follower: Some(&process.name), adopts: options.adopts };
    // The catalog takes requests for each shard. After the claim, another process would take that time for a failure.
    health.set_active(false, archive.catalog().ok().and_then(|catalog| Some(catalog.newest()?.second)));
    let mut claim = archive.begin(&layout.marks, role, options.keep)?;
    let raised = stop.clone();
    signals::on_stop(move || {
        raised.store(true, Ordering::Relaxed);
        sleep(STOP_TIMEOUT);
        log("stopped without waiting for the store; the next start continues from what it has");
        std::process::exit(0);
    })?;
    log(format_args!("backing up {} to {}", layout.name, archive.store.location));
    let mut patience = TAKEOVER_TIMEOUT;
    loop {
        let successor = process.follow(source, claim);
        let Some(next) = process.stand_by(source, successor, &mut patience) else { break };
        claim = next;
    }
    log("stopped");
    Ok(())
}

impl Process<'_> {
    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Follows the log until a signal, or the claim of another process. Returns the last claim that it has read.
    fn follow(&self, source: &mut Source, claim: Ownership) -> Ownership {
        let (Process { archive, health, options, .. }, account) = (self, source.account().clone());
        let state = Mutex::new(State { marks: claim.marks.clone(), ..State::default() });
        let Options { scratch, interval, period, .. } = **options;
        let (owner, number, changed) = (claim.owner, claim.follower_number().unwrap_or(0), Condvar::new());
        let shared = Shared {
            archive,
            account: &account,
            scratch,
            health,
            owner,
            number,
            interval,
            period,
            state,
            changed,
        };
        let (claim, is_replaced) = (Mutex::new(claim), AtomicBool::new(false));
        let continues = || !self.is_stopped() && !is_replaced.load(Ordering::Relaxed);
        let claim = || claim.lock().unwrap_or_else(PoisonError::into_inner);
        let mut renewed = Instant::now();
        let renew_claim = || {
            if !std::mem::take(&mut shared.state().is_claim_in_doubt) && renewed.elapsed() < CLAIM_PERIOD {
                return Ok(());
            }
            let marks = shared.state().marks.clone();
            let found = archive.claim(&marks, Role::default()).inspect_err(|_| shared.doubt_claim())?;
            renewed = Instant::now();
            is_replaced.store(found.follower.as_ref() != Some(&self.name), Ordering::Relaxed);
            *claim() = found;
            Ok(())
        };
        let remove_old = || options.keep.map_or(Ok(()), |keep| archive.remove_old(keep).map(drop));
        health.set_active(true, None);
        thread::scope(|scope| {
            // These wait for the store, which must not delay the search for a new primary.
            scope.spawn(|| self.repeat(LAYOUT_PERIOD, continues, renew_claim));
            scope.spawn(|| self.repeat(interval.min(RETENTION_PERIOD), continues, remove_old));
            let mut followers: BTreeMap<String, thread::ScopedJoinHandle<'_, ()>> = BTreeMap::new();
            while continues() {
                let began = Instant::now();
                match source
                    .layout()
                    .and_then(|layout| claim().require_for(&layout.marks, archive).map(|()| layout))
                {
                    Ok(layout) => {
                        layout.missing.iter().for_each(|why| health.fail(why));
                        let ids = Vec::from_iter(layout.shards.iter().map(|shard| shard.id.clone()));
                        ids.iter().for_each(|id| health.hold_newest(id));
                        match layout.missing.is_empty() {
                            true => health.set_newest(MISSING, None),
                            false => health.hold_newest(MISSING),
                        }
                        shared.publish(layout, began);
                        followers.retain(|_, thread| !thread.is_finished());
                        for id in ids {
                            let follower = Follower { shared: &shared, id: id.clone() };
                            followers.entry(id).or_insert_with(|| scope.spawn(move || follower.run()));
                        }
                    }
                    Err(error) => health.fail(&error),
                }
                sleep(POLL);
                while began.elapsed() < LAYOUT_PERIOD
                    && continues()
                    && !std::mem::take(&mut shared.state().is_layout_requested)
                {
                    sleep(POLL);
                }
            }
            // A point of a cluster ends at a timestamp, so the last writes need the next one.
            if self.is_stopped() && shared.has_recent_write() && !followers.contains_key("") {
                sleep(Duration::from_secs(1) + 2 * POLL);
            }
            shared.state().shards.clear();
            shared.changed.notify_all();
        });
        health.set_newest(MISSING, None);
        claim().clone()
    }

    /// Waits while the process in `claim` follows the log. Returns the claim with which this one takes over; `None` after a
    /// signal.
    fn stand_by(
        &self,
        source: &mut Source,
        mut claim: Ownership,
        patience: &mut Duration,
    ) -> Option<Ownership> {
        if self.is_stopped() {
            return None;
        }
        log("another process has taken the archive; this one continues if that stops");
        let (Process { archive, health, options, .. }, taken) = (self, Cell::new(false));
        let usual = options.period.max(Duration::from_secs(IDLE_SECONDS.unsigned_abs()));
        let (mut watch, mut listed): (Watch, Option<Instant>) = (Watch::default(), None);
        health.set_active(false, None);
        let step = || {
            let layout = source.layout().inspect_err(|_| watch = Watch::default())?;
            let activity = watch.observe(&layout.shards, claim.follower_number(), Instant::now());
            health.set_active(false, watch.newest());
            let why = match activity {
                Activity::Absent(time) if time >= VACANCY_TIMEOUT => "no backup reads the log",
                Activity::Connected { unchanged } if unchanged >= usual + *patience => {
                    "the archive has stopped growing"
                }
                _ if listed.is_some_and(|at| at.elapsed() < CLAIM_PERIOD) => return Ok(()),
                _ => {
                    listed = Some(Instant::now());
                    let catalog = archive.catalog()?;
                    health.recall_gaps(&catalog);
                    health.set_active(false, catalog.newest().map(|cover| cover.second));
                    return Ok(());
                }
            };
            let (asked, last) = (Instant::now(), archive.last_claim()?.unwrap_or_else(|| claim.clone()));
            // A third process may have been faster.
            if last.follower != claim.follower && last.follower.as_ref() != Some(&self.name) {
                (claim, watch) = (last, Watch::default());
                return Ok(());
            }
            let start = VACANCY_TIMEOUT + START_REQUESTS * asked.elapsed();
            if !watch.has_started() && matches!(activity, Activity::Absent(time) if time < start) {
                return Ok(());
            }
            let Some(own) = archive.take_over(&last, &layout.marks, &self.name)? else { return Ok(()) };
            log(format_args!("taking over, because {why}"));
            if matches!(activity, Activity::Connected { .. }) {
                *patience = RETENTION_PERIOD.min(2 * *patience);
            }
            claim = own;
            taken.set(true);
            Ok(())
        };
        self.repeat(LAYOUT_PERIOD, || !self.is_stopped() && !taken.get(), step);
        taken.get().then_some(claim)
    }

    /// Takes a step now and after each period, for as long as `continues` holds.
    fn repeat(&self, period: Duration, continues: impl Fn() -> bool, mut step: impl FnMut() -> Result<()>) {
        let mut due = Instant::now();
        while continues() {
            if Instant::now() >= due {
                step().unwrap_or_else(|error| self.health.fail(&error));
                due = Instant::now() + period;
            }
            sleep(POLL);
        }
    }
}

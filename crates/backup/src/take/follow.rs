//! `tanist backup --follow`: watches the shards and the claim, and runs a follower for each shard.
//!
//! The process that has started last follows the log. An earlier one waits, and takes over if no backup reads the log or the
//! archive stops growing.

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
use crate::archive::{Archive, Fingerprint, Ownership, Role, unique_name};
use crate::scratch::Scratch;
use crate::source::{Layout, Shard, Source};
use crate::time::Second;

const POLL: Duration = Duration::from_millis(100);
/// How often the primaries are looked up, unless a follower has lost its own.
const LAYOUT_PERIOD: Duration = Duration::from_secs(1);
/// How often the archive is checked for the claim of another process.
const CLAIM_PERIOD: Duration = Duration::from_secs(5);
/// A waiting process takes over when the newest point has not advanced for this time.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(30);
/// It also does when no backup has been connected to the primaries for this time, because their backlogs are short.
const VACANCY_TIMEOUT: Duration = Duration::from_secs(2);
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
    /// The address for metrics.
    pub(crate) listen: Option<&'a str>,
    pub(crate) scratch: &'a Scratch,
}

#[derive(Default)]
struct State {
    /// Each with the time at which the lookup began that has found it. Empty when the followers are to end.
    shards: BTreeMap<String, (Shard, Instant)>,
    marks: Fingerprint,
    is_layout_requested: bool,
    last_write: Option<Instant>,
}

/// What the followers have in common.
pub(super) struct Shared<'a> {
    pub(super) archive: &'a Archive,
    pub(super) account: &'a Account,
    pub(super) scratch: &'a Scratch,
    pub(super) health: &'a Health,
    pub(super) owner: u64,
    pub(super) interval: Duration,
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

    pub(super) fn note_write(&self) {
        self.state().last_write = Some(Instant::now());
    }

    /// A point of a cluster needs the logs of all shards, so those without writes must keep up with the others.
    pub(super) fn has_recent_write(&self) -> bool {
        self.state().last_write.is_some_and(|at| at.elapsed() < 2 * LAYOUT_PERIOD)
    }

    fn publish(&self, layout: Layout, began: Instant) {
        let mut state = self.state();
        if layout.missing.is_empty() {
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
    let mut claim =
        archive.claim(&layout.marks, Role { follower: Some(&process.name), adopts: options.adopts })?;
    claim.require_for(&layout.marks, archive)?;
    let raised = stop.clone();
    signals::on_stop(move || {
        raised.store(true, Ordering::Relaxed);
        sleep(STOP_TIMEOUT);
        log("stopped without waiting for the store; the next start continues from what it has");
        std::process::exit(0);
    })?;
    log(format_args!("backing up {} to {}", layout.name, archive.store.location));
    loop {
        process.follow(source, claim);
        match process.stand_by(source) {
            Some(next) => claim = next,
            None => break,
        }
    }
    log("stopped");
    Ok(())
}

impl Process<'_> {
    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Follows the log until a signal, or the claim of another process.
    fn follow(&self, source: &mut Source, claim: Ownership) {
        let (Process { archive, health, options, .. }, account) = (self, source.account().clone());
        let state = Mutex::new(State { marks: claim.marks.clone(), ..State::default() });
        let Options { scratch, interval, .. } = **options;
        let (owner, changed) = (claim.owner, Condvar::new());
        let shared = Shared { archive, account: &account, scratch, health, owner, interval, state, changed };
        let (claim, is_replaced) = (Mutex::new(claim), AtomicBool::new(false));
        let continues = || !self.is_stopped() && !is_replaced.load(Ordering::Relaxed);
        let claim = || claim.lock().unwrap_or_else(PoisonError::into_inner);
        let renew_claim = || {
            let marks = shared.state().marks.clone();
            let found = archive.claim(&marks, Role::default())?;
            is_replaced.store(found.follower.as_ref() != Some(&self.name), Ordering::Relaxed);
            *claim() = found;
            Ok(())
        };
        let remove_old = || options.keep.map_or(Ok(()), |keep| archive.remove_old(keep).map(drop));
        let newest = archive.catalog().ok().and_then(|catalog| Some(catalog.newest()?.second));
        health.set_active(true, newest);
        thread::scope(|scope| {
            // These wait for the store, which must not delay the search for a new primary.
            scope.spawn(|| self.repeat(CLAIM_PERIOD, continues, renew_claim));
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
    }

    /// Waits while another process follows the log. Returns the claim with which this one takes over; `None` after a signal.
    fn stand_by(&self, source: &mut Source) -> Option<Ownership> {
        if self.is_stopped() {
            return None;
        }
        log("another process has taken the archive; this one continues if that stops");
        let (mut newest, mut since): (Option<Second>, Instant) = (None, Instant::now());
        let taken = Mutex::new(None);
        let taken = || taken.lock().unwrap_or_else(PoisonError::into_inner);
        self.health.set_active(false, None);
        let (mut listed, mut occupied) = (since, since);
        self.repeat(
            LAYOUT_PERIOD,
            || !self.is_stopped() && taken().is_none(),
            || {
                if listed.elapsed() >= CLAIM_PERIOD {
                    listed = Instant::now();
                    let catalog = self.archive.catalog()?;
                    self.health.recall_gaps(&catalog);
                    let found = catalog.newest().map(|cover| cover.second);
                    self.health.set_active(false, found);
                    if std::mem::replace(&mut newest, found) != found {
                        since = Instant::now();
                    }
                }
                let layout = source.layout();
                if !layout
                    .as_ref()
                    .is_ok_and(|layout| layout.shards.iter().all(|shard| !shard.info.has_backup))
                {
                    occupied = Instant::now();
                }
                let is_vacant = occupied.elapsed() >= VACANCY_TIMEOUT;
                if is_vacant || since.elapsed() >= TAKEOVER_TIMEOUT {
                    let marks = layout?.marks;
                    let claim =
                        self.archive.claim(&marks, Role { follower: Some(&self.name), adopts: false })?;
                    claim.require_for(&marks, self.archive)?;
                    let why =
                        if is_vacant { "no backup reads the log" } else { "the archive has stopped growing" };
                    log(format_args!("taking over, because {why}"));
                    *taken() = Some(claim);
                }
                Ok(())
            },
        );
        taken().take()
    }

    /// Takes a step after each period, for as long as `continues` holds.
    fn repeat(&self, period: Duration, continues: impl Fn() -> bool, mut step: impl FnMut() -> Result<()>) {
        let mut last = Instant::now();
        while continues() {
            if last.elapsed() >= period {
                step().unwrap_or_else(|error| self.health.fail(&error));
                last = Instant::now();
            }
            sleep(POLL);
        }
    }
}

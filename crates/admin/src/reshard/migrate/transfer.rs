//! Runs a relay for each shard until the new cluster has all data, and then ends the writes of the old one.

use std::net::Shutdown;
use std::sync::atomic::Ordering;
use std::thread::{self, ScopedJoinHandle, sleep};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use tanist_client::Client;

use super::relay::{Progress, Relay};
use super::source::{Source, key_counts};
use crate::cluster::{Listed, Map};
use crate::output::{confirm, print_progress, print_stderr};
use crate::reshard::steps::{POLL, REPORT, Worker};

/// The writes end only when each copy has reached, within this time, what its source had before.
const MAX_LAG: Duration = Duration::from_millis(500);
/// Time for which the old primaries expire no keys, so that both clusters can be compared.
const PAUSE: Duration = Duration::from_secs(30);
/// Time limit of each wait while the old cluster refuses writes.
const LAST_WAIT: Duration = Duration::from_secs(10);

/// The old and the new primary of the same slots.
struct Pair {
    old: Listed,
    new: Listed,
    progress: Progress,
}

/// A migration whose relays are running.
struct Transfer<'a, 'scope> {
    source: &'a mut Source,
    worker: &'a mut Worker,
    pairs: &'a [Pair],
    relays: Vec<ScopedJoinHandle<'scope, Result<Client>>>,
}

/// Copies the data into the empty cluster of `worker`, which has this map. With `asks`, the operator chooses when the writes
/// end. Returns `false` if that declines. Unless it returns `true`, the old cluster accepts writes as before.
pub(super) fn run(source: &mut Source, worker: &mut Worker, map: &Map, asks: bool) -> Result<bool> {
    let pair = |old: &Listed| {
        let new = map.owners().find(|new| new.slot_set() == old.slot_set())?;
        Some(Pair { old: old.clone(), new: new.clone(), progress: Progress::default() })
    };
    let pairs: Vec<Pair> = source
        .map
        .owners()
        .map(pair)
        .collect::<Option<_>>()
        .context("the slots of the new cluster have changed")?;
    let set_import_mode = |worker: &Worker, node: &Listed, value| -> Result<()> {
        let result =
            worker.cluster.account.connect(&node.address)?.request(&["CONFIG", "SET", "import-mode", value]);
        result.map(drop).with_context(|| node.address.clone())
    };
    let result = thread::scope(|scope| {
        let mut transfer = Transfer { source, worker, pairs: &pairs, relays: Vec::new() };
        let mut sockets = Vec::new();
        let mut start = |pair| {
            let Pair { old, new, progress }: &Pair = pair;
            set_import_mode(transfer.worker, new, "yes")?;
            let (from, to) = (transfer.source.connect(&old.address)?, transfer.worker.connect(&new.address)?);
            sockets.extend([from.handle()?, to.handle()?]);
            let failure = move || format!("cannot copy {} to {}", old.address, new.address);
            transfer
                .relays
                .push(scope.spawn(move || Relay::new(from, to, progress).run().with_context(failure)));
            Ok(())
        };
        let result = pairs.iter().try_for_each(&mut start).and_then(|()| transfer.complete(map, asks));
        transfer.stop();
        // A relay may be waiting for a node that is frozen.
        sockets.iter().for_each(|socket| _ = socket.shutdown(Shutdown::Both));
        result
    });
    if !matches!(result, Ok(true)) {
        source.reopen();
    }
    // A replica may have been a primary in an attempt that was killed.
    for why in map.nodes().iter().filter_map(|node| set_import_mode(worker, node, "no").err()) {
        print_stderr(format_args!(
            "warning: this node expires no keys until it gets `CONFIG SET import-mode no`: {why:#}"
        ));
    }
    result
}

impl Transfer<'_, '_> {
    fn complete(&mut self, map: &Map, asks: bool) -> Result<bool> {
        self.await_snapshots()?;
        self.await_short_lag()?;
        if asks && !self.ask()? {
            return Ok(false);
        }
        self.await_short_lag()?;
        self.require_unchanged(map)?;
        self.source.close()?;
        print_progress("the old cluster refuses writes now");
        let pause = ["CLIENT", "PAUSE", &PAUSE.as_millis().to_string(), "WRITE"];
        let compared = self
            .to_old_primaries(&pause)
            .and_then(|()| self.catch_up(LAST_WAIT))
            .and_then(|()| self.compare(map));
        compared.and(self.to_old_primaries(&["CLIENT", "UNPAUSE"]))?;
        self.require_unchanged(map)?;
        self.source.require_closed()?;
        map.nodes().iter().try_for_each(|node| self.begin_snapshot(&node.address))?;
        Ok(true)
    }

    /// Makes a node save the copy if it has only snapshots, because its next save point may be an hour away.
    fn begin_snapshot(&self, address: &str) -> Result<()> {
        let (mut node, start) = (self.worker.cluster.account.connect(address)?, Instant::now());
        if node.setting("appendonly")? != "no" || node.setting("save")?.is_empty() {
            return Ok(());
        }
        // A running snapshot lacks the last keys.
        while node.describe()?.is_saving {
            if self.worker.is_stopped() || start.elapsed() >= self.worker.timeout {
                print_stderr(format_args!(
                    "warning: {address} is still saving an earlier snapshot. Send it BGSAVE when that has ended"
                ));
                return Ok(());
            }
            sleep(POLL);
        }
        Ok(node.call(&["BGSAVE", "SCHEDULE"]).map(drop)?)
    }

    /// Fails unless both clusters are in order, with the primaries that are being copied.
    fn require_unchanged(&mut self, map: &Map) -> Result<()> {
        let survey = self.worker.cluster.survey_same()?;
        if let Some(why) = survey.unrest() {
            bail!("in the new cluster, {why}");
        }
        ensure!(survey.map.agrees_with(map), "the nodes, roles or slots of the new cluster have changed");
        self.source.require_unchanged()
    }

    fn stop(&self) {
        self.pairs.iter().for_each(|pair| pair.progress.stop.store(true, Ordering::Relaxed));
    }

    /// Waits a moment. Fails if a relay has failed, or the operator has interrupted the command.
    fn pause(&mut self, time: Duration) -> Result<()> {
        ensure!(!self.worker.is_stopped(), "interrupted");
        if let Some(failed) = self.relays.iter().position(ScopedJoinHandle::is_finished) {
            join(self.relays.remove(failed))?;
        }
        sleep(time);
        Ok(())
    }

    fn await_snapshots(&mut self) -> Result<()> {
        let mut reported = Instant::now();
        while self.pairs.iter().any(|pair| pair.progress.offset().is_none()) {
            self.pause(POLL)?;
            if reported.elapsed() >= REPORT {
                let keys: u64 =
                    self.pairs.iter().map(|pair| pair.progress.keys.load(Ordering::Relaxed)).sum();
                print_progress(format_args!("   {keys} keys copied"));
                reported = Instant::now();
            }
        }
        Ok(())
    }

    /// Waits until the new primaries have what the old ones have now.
    fn catch_up(&mut self, limit: Duration) -> Result<()> {
        let end = |pair: &Pair| Ok(self.source.info(&pair.old)?.log.end.offset);
        let (ends, start) = (self.pairs.iter().map(end).collect::<Result<Vec<_>>>()?, Instant::now());
        for (pair, end) in self.pairs.iter().zip(ends) {
            while pair.progress.offset() < Some(end) {
                ensure!(start.elapsed() < limit, "{} does not catch up", pair.new.address);
                self.pause(Duration::from_millis(1))?;
            }
        }
        Ok(())
    }

    fn await_short_lag(&mut self) -> Result<()> {
        loop {
            let start = Instant::now();
            self.catch_up(self.worker.timeout)?;
            if start.elapsed() <= MAX_LAG {
                return Ok(());
            }
            print_progress(format_args!("   the copy is {:.1} s behind", start.elapsed().as_secs_f64()));
        }
    }

    fn ask(&mut self) -> Result<bool> {
        // The thread cannot be ended while it reads, so it may outlive this function.
        let question =
            thread::spawn(|| confirm("The copy follows the old cluster. End the writes of that now?"));
        while !question.is_finished() {
            self.pause(POLL)?;
        }
        Ok(question.join().unwrap_or_default())
    }

    fn to_old_primaries(&self, words: &[&str]) -> Result<()> {
        let send = |pair: &Pair| Ok(self.source.connect(&pair.old.address)?.request(words).map(drop)?);
        self.pairs.iter().try_for_each(send)
    }

    /// Ends the relays. Fails unless all nodes of the new cluster have as many keys as the old primaries.
    fn compare(&mut self, map: &Map) -> Result<()> {
        self.stop();
        let start = Instant::now();
        while let Some(busy) = self.relays.iter().position(|relay| !relay.is_finished()) {
            ensure!(start.elapsed() < LAST_WAIT, "{} does not reply", self.pairs[busy].new.address);
            sleep(Duration::from_millis(1));
        }
        for (Pair { old, new, .. }, relay) in self.pairs.iter().zip(self.relays.drain(..)) {
            let (mut target, replicas) = (join(relay)?, map.replicas(new).count().to_string());
            target.set_timeout(Some(LAST_WAIT))?;
            let copies = target.request_line(&format!("WAIT {replicas} {}", LAST_WAIT.as_millis() / 2))?;
            ensure!(
                copies.parse::<usize>()? >= replicas.parse()?,
                "a replica of {} lacks the data",
                new.address
            );
            let (theirs, ours) = (key_counts(&self.source.info(old)?), key_counts(&target.describe()?));
            if theirs != ours {
                let [theirs, ours] = [theirs, ours].map(|counts| counts.join(", "));
                bail!(
                    "the numbers of keys differ: {} has [{theirs}], and {} [{ours}]",
                    old.address,
                    new.address
                );
            }
        }
        Ok(())
    }
}

fn join(relay: ScopedJoinHandle<'_, Result<Client>>) -> Result<Client> {
    relay.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

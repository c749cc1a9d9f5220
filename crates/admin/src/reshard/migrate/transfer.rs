//! Runs a relay for each shard until the new cluster has all data, and then ends the writes of the old one.

use std::sync::atomic::Ordering;
use std::thread::{self, ScopedJoinHandle, sleep};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};

use super::relay::{Progress, Relay};
use super::source::{Source, key_counts};
use crate::client::{Client, Lookup};
use crate::cluster::{Listed, Map};
use crate::output::{confirm, print_progress};
use crate::reshard::steps::{POLL, REPORT, Worker};

/// The writes end only when each copy has reached, within this time, what its source had before.
const MAX_LAG: Duration = Duration::from_millis(500);
/// Time for which the old primaries expire no keys, so that both clusters can be compared.
const PAUSE: Duration = Duration::from_secs(30);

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
    let set_import_mode = |worker: &Worker, pair: &Pair, value| {
        worker.send(&pair.new.address, &["CONFIG", "SET", "import-mode", value]).map(drop)
    };
    let result = thread::scope(|scope| {
        let mut transfer = Transfer { source, worker, pairs: &pairs, relays: Vec::new() };
        let mut start = |pair| {
            set_import_mode(transfer.worker, pair, "yes")?;
            let Pair { old, new, progress } = pair;
            let (from, to) = (transfer.source.connect(&old.address)?, transfer.worker.connect(&new.address)?);
            let failure = move || format!("cannot copy {} to {}", old.address, new.address);
            transfer
                .relays
                .push(scope.spawn(move || Relay::new(from, to, progress).run().with_context(failure)));
            Ok(())
        };
        let result = pairs.iter().try_for_each(&mut start).and_then(|()| transfer.complete(map, asks));
        transfer.stop();
        result
    });
    // All are tried, since one may be down.
    let resets: Vec<Result<()>> = pairs.iter().map(|pair| set_import_mode(worker, pair, "no")).collect();
    let result = result.and_then(|is_done| resets.into_iter().collect::<Result<()>>().map(|()| is_done));
    if !matches!(result, Ok(true)) {
        source.reopen();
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
        self.source.require_unchanged()?;
        self.source.close()?;
        print_progress("the old cluster refuses writes now");
        self.to_old_primaries(&["CLIENT", "PAUSE", &PAUSE.as_millis().to_string(), "WRITE"])
            .context("cannot pause the old primaries, which takes Redis 6.2 or later")?;
        let compared = self.catch_up().and_then(|()| self.compare(map));
        compared.and(self.to_old_primaries(&["CLIENT", "UNPAUSE"]))?;
        self.source.require_unchanged()?;
        self.source.require_closed()?;
        ensure!(
            self.worker.settle()?.map.agrees_with(map),
            "the roles or slots of the new cluster have changed"
        );
        Ok(true)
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
    fn catch_up(&mut self) -> Result<()> {
        let end = |pair: &Pair| Ok(self.source.info(&pair.old)?.text("master_repl_offset").parse::<u64>()?);
        let (ends, start) = (self.pairs.iter().map(end).collect::<Result<Vec<_>>>()?, Instant::now());
        for (pair, end) in self.pairs.iter().zip(ends) {
            while pair.progress.offset() < Some(end) {
                ensure!(start.elapsed() < self.worker.timeout, "{} does not catch up", pair.new.address);
                self.pause(Duration::from_millis(1))?;
            }
        }
        Ok(())
    }

    fn await_short_lag(&mut self) -> Result<()> {
        loop {
            let start = Instant::now();
            self.catch_up()?;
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
        for (Pair { old, new, .. }, relay) in self.pairs.iter().zip(self.relays.drain(..)) {
            let (mut target, replicas) = (join(relay)?, map.replicas(new).count().to_string());
            let copies = target.request_line(&format!("WAIT {replicas} {}", PAUSE.as_millis() / 2))?;
            ensure!(
                copies.parse::<usize>()? >= replicas.parse()?,
                "a replica of {} lacks the data",
                new.address
            );
            let (theirs, ours) = (key_counts(&self.source.info(old)?), key_counts(&target.info("keyspace")?));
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

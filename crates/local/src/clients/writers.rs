//! Clients that find the primary through the sentinels, write, and record the outcome of every write.
//!
//! Each write has its own key, is sent once, and is acknowledged, refused (the server replied that it was not executed)
//! or unknown (the connection was lost, or the reply leaves it open). Some writers also send `WAIT 1` after each write:
//! a write confirmed by it must be kept even with asynchronous replication.

use std::net::SocketAddr;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use tanist_client::{Client, Value};

use super::checker::Outcome;
use super::finder::{Finder, PrimaryConnector};
use crate::{Stop, Workers};

/// The record of one writer.
#[derive(Debug, Default)]
pub struct WriterRecord {
    /// Number of the writer; part of its keys.
    pub id: usize,
    /// Outcomes by sequence number.
    pub outcomes: Vec<Outcome>,
    /// Time of each acknowledgement since the start of the drill.
    pub acks: Vec<Duration>,
    /// Time of the first acknowledgement on each connection, and the server's address.
    pub first_acks: Vec<(Duration, SocketAddr)>,
    /// Distinct error messages, up to a limit.
    pub errors: Vec<String>,
}

/// How many clients write, and how.
#[derive(Clone, Copy, Debug)]
pub struct Load {
    /// Number of writers.
    pub writers: usize,
    /// How many of them send `WAIT 1` after each write.
    pub confirming: usize,
    /// Writes sent before the replies are read.
    pub pipeline: usize,
    /// Maximum number of writes per second and writer; `None`: no limit.
    pub rate: Option<f64>,
}

/// Settings of the writers.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    load: Load,
    /// Part of every key, different in each drill.
    pub(crate) tag: String,
    /// Password for `AUTH`.
    pub(crate) password: Option<String>,
    /// Start of the drill.
    pub(crate) start_time: Instant,
}

impl Plan {
    pub(crate) fn new(load: Load, password: Option<String>) -> Plan {
        Plan { load, tag: format!("{:08x}", crate::unique()), password, start_time: Instant::now() }
    }

    /// Puts all keys into one slot of a cluster, if one is given.
    pub(crate) fn in_slot(self, slot: Option<u16>) -> Plan {
        Plan { tag: slot.map_or(self.tag.clone(), |slot| super::slots::hash_tag(&self.tag, slot)), ..self }
    }
}

/// Returns the key of a write.
pub fn key(tag: &str, writer: usize, seq: usize) -> String {
    format!("drill:{tag}:{writer}:{seq}")
}

/// Returns the value of a write, which is unique.
pub fn value(writer: usize, seq: usize) -> String {
    format!("{writer}:{seq}")
}

/// Running writers.
#[derive(Debug)]
pub(crate) struct Writers {
    acked: Arc<AtomicU64>,
    threads: Workers<WriterRecord>,
    finders: usize,
}

impl Writers {
    /// Starts all writers. They use the finders in turn.
    pub(crate) fn start(plan: &Plan, finders: &[Arc<Finder>]) -> Writers {
        let acked = Arc::new(AtomicU64::new(0));
        let job = |id: usize| {
            let writer = Writer {
                plan: plan.clone(),
                finder: finders[id % finders.len()].clone(),
                acked: acked.clone(),
                sends_wait: id < plan.load.confirming,
                log: WriterRecord { id, ..WriterRecord::default() },
            };
            move |stop: &Stop| writer.run(stop)
        };
        let threads = Workers::start((0..plan.load.writers).map(job));
        Writers { acked, threads, finders: finders.len() }
    }

    /// Number of writes acknowledged so far.
    pub(crate) fn acked(&self) -> u64 {
        self.acked.load(Ordering::Relaxed)
    }

    /// Stops the writers and returns their records, those of the first finder's writers first.
    pub(crate) fn finish(self) -> Vec<WriterRecord> {
        let mut logs = self.threads.finish();
        logs.sort_by_key(|log| log.id % self.finders);
        logs
    }
}

struct Writer {
    plan: Plan,
    finder: Arc<Finder>,
    acked: Arc<AtomicU64>,
    sends_wait: bool,
    log: WriterRecord,
}

/// Why a writer leaves a connection.
enum DisconnectReason {
    /// It was lost, or closed because of a switch.
    Broken,
    /// The node refuses writes because it is not the primary.
    Refused,
    /// The drill has ended.
    Done,
}

impl Writer {
    fn run(mut self, stop: &Stop) -> WriterRecord {
        let finder = self.finder.clone();
        let mut connector = PrimaryConnector::new(&finder, self.log.id, self.plan.password.clone());
        while !stop.is_set() {
            let Some(link) = connector.connect() else {
                if let Some(error) = connector.take_refusal() {
                    self.record_error(error);
                }
                continue;
            };
            match self.write_to(link.client, link.addr, stop) {
                DisconnectReason::Done => break,
                // Retry at once: the next sentinel may return the new primary.
                DisconnectReason::Broken => {}
                DisconnectReason::Refused => finder.wait_switch(link.generation, Duration::from_millis(2)),
            }
        }
        self.log
    }

    fn write_to(&mut self, mut client: Client, addr: SocketAddr, stop: &Stop) -> DisconnectReason {
        let mut next = Instant::now();
        let mut first = true;
        loop {
            if stop.is_set() {
                return DisconnectReason::Done;
            }
            let before = self.log.acks.len();
            let reason = self.batch(&mut client);
            if first && self.log.acks.len() > before {
                first = false;
                self.log.first_acks.push((self.log.acks[before], addr));
            }
            if let Some(reason) = reason {
                return reason;
            }
            if let Some(rate) = self.plan.load.rate {
                next += Duration::from_secs_f64(self.plan.load.pipeline as f64 / rate);
                sleep(next.saturating_duration_since(Instant::now()));
            }
        }
    }

    /// Sends one pipeline of writes and records an outcome for each of them.
    fn batch(&mut self, client: &mut Client) -> Option<DisconnectReason> {
        let start = self.log.outcomes.len();
        for seq in start..start + self.plan.load.pipeline {
            let (k, v) = (key(&self.plan.tag, self.log.id, seq), value(self.log.id, seq));
            client.queue(&[b"SET", k.as_bytes(), v.as_bytes()]);
            if self.sends_wait {
                client.queue(&[b"WAIT", b"1", b"1000"]);
            }
        }
        let mut broken = client.flush().is_err();
        let mut refused = false;
        for _ in 0..self.plan.load.pipeline {
            let outcome = if broken { None } else { self.outcome(client) };
            broken |= outcome.is_none();
            refused |= outcome == Some(Outcome::Refused);
            self.log.outcomes.push(outcome.unwrap_or(Outcome::Unknown));
        }
        match (broken, refused) {
            (true, _) => Some(DisconnectReason::Broken),
            (_, true) => Some(DisconnectReason::Refused),
            _ => None,
        }
    }

    /// Reads the replies to one write; `None` if the connection was lost before the first.
    fn outcome(&mut self, client: &mut Client) -> Option<Outcome> {
        let (outcome, reply, at) = Outcome::read(client, self.sends_wait)?;
        if let Value::Error(e) = reply {
            self.record_error(String::from_utf8_lossy(&e).into_owned());
        } else {
            self.log.acks.push(at - self.plan.start_time);
            self.acked.fetch_add(1, Ordering::Relaxed);
        }
        Some(outcome)
    }

    fn record_error(&mut self, text: String) {
        if self.log.errors.len() < 8 && !self.log.errors.contains(&text) {
            self.log.errors.push(text);
        }
    }
}

/// Returns the errors that the writers have received, up to a limit.
pub(crate) fn distinct_errors(logs: &[WriterRecord]) -> Vec<String> {
    let mut errors: Vec<String> = logs.iter().flat_map(|l| l.errors.iter().cloned()).collect();
    errors.sort();
    errors.dedup();
    errors.truncate(8);
    errors
}

/// A time without an acknowledged write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Gap {
    #[allow(missing_docs)]
    pub length: Duration,
    /// The last acknowledgement before it, since the start of the writers.
    pub start: Duration,
}

/// Returns the longest time between two acknowledgements of any writers that reaches into a span. The end of the span also ends
/// a gap.
pub fn longest_gap(logs: &[WriterRecord], span: Range<Duration>) -> Gap {
    let acks = logs.iter().flat_map(|log| &log.acks).copied().filter(|at| *at < span.end);
    let mut times = Vec::from_iter(acks.chain([span.end]));
    times.sort_unstable();
    let gaps = times.array_windows().filter(|[_, end]| *end > span.start);
    gaps.map(|&[start, end]| Gap { length: end - start, start }).max().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gap_covers_all_writers_and_lasts_until_the_end() {
        let ms = Duration::from_millis;
        let log = |acks: &[u64]| WriterRecord {
            acks: acks.iter().copied().map(ms).collect(),
            ..WriterRecord::default()
        };
        let logs = [log(&[0, 100, 130]), log(&[120, 145])];
        let gap = |from, to| longest_gap(&logs, ms(from)..ms(to));
        assert_eq!(gap(0, 150), Gap { length: ms(100), start: ms(0) });
        assert_eq!(gap(110, 150), Gap { length: ms(20), start: ms(100) }, "it counts from the last write");
        assert_eq!(gap(110, 199), Gap { length: ms(54), start: ms(145) }, "no write at the end");
    }
}

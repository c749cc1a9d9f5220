//! Clients that find the primary through the sentinels, write, and record the outcome of every write.
//!
//! Each write has its own key, is sent once, and is acknowledged, refused (the server replied that it was not executed)
//! or unknown (the connection was lost, or the reply leaves it open). Some writers also send `WAIT 1` after each write:
//! a write confirmed by it must be kept even with asynchronous replication.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{self, JoinHandle, sleep};
use std::time::{Duration, Instant};

use tanist_admin::client::{Client, Value};

use super::checker::Outcome;
use super::finder::{Finder, PrimaryConnector};

/// The record of one writer.
#[derive(Debug, Default)]
pub struct Log {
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

/// Settings of the writers.
#[derive(Clone, Debug)]
pub struct Plan {
    /// Part of every key, different in each drill.
    pub tag: String,
    /// Number of writers.
    pub writers: usize,
    /// How many of them send `WAIT 1` after each write.
    pub confirming: usize,
    /// Writes sent before the replies are read.
    pub pipeline: usize,
    /// Maximum number of writes per second and writer; `None`: no limit.
    pub rate: Option<f64>,
    /// Password for `AUTH`.
    pub password: Option<String>,
    /// Start of the drill.
    pub start_time: Instant,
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
pub struct Writers {
    stop: Arc<AtomicBool>,
    acked: Arc<AtomicU64>,
    threads: Vec<JoinHandle<Log>>,
    finders: usize,
}

impl Writers {
    /// Starts all writers. They use the finders in turn.
    pub fn start(plan: &Plan, finders: &[Arc<Finder>]) -> Writers {
        let stop = Arc::new(AtomicBool::new(false));
        let acked = Arc::new(AtomicU64::new(0));
        let spawn = |id: usize| {
            let writer = Writer {
                plan: plan.clone(),
                finder: finders[id % finders.len()].clone(),
                stop: stop.clone(),
                acked: acked.clone(),
                sends_wait: id < plan.confirming,
                log: Log { id, ..Log::default() },
            };
            thread::spawn(move || writer.run())
        };
        let threads = (0..plan.writers).map(spawn).collect();
        Writers { stop, acked, threads, finders: finders.len() }
    }

    /// Number of writes acknowledged so far.
    pub fn acked(&self) -> u64 {
        self.acked.load(Ordering::Relaxed)
    }

    /// Stops the writers and returns their records, those of the first finder's writers first.
    pub fn finish(self) -> Vec<Log> {
        self.stop.store(true, Ordering::Relaxed);
        let mut logs: Vec<Log> = self.threads.into_iter().filter_map(|t| t.join().ok()).collect();
        logs.sort_by_key(|log| log.id % self.finders);
        logs
    }
}

struct Writer {
    plan: Plan,
    finder: Arc<Finder>,
    stop: Arc<AtomicBool>,
    acked: Arc<AtomicU64>,
    sends_wait: bool,
    log: Log,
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
    fn run(mut self) -> Log {
        let finder = self.finder.clone();
        let mut connector = PrimaryConnector::new(&finder, self.log.id, self.plan.password.clone());
        while !self.stopped() {
            let Some(link) = connector.connect() else {
                if let Some(error) = connector.take_refusal() {
                    self.record_error(error);
                }
                continue;
            };
            match self.write_to(link.client, link.addr) {
                DisconnectReason::Done => break,
                // Retry at once: the next sentinel may return the new primary.
                DisconnectReason::Broken => {}
                DisconnectReason::Refused => finder.wait_switch(link.generation, Duration::from_millis(2)),
            }
        }
        self.log
    }

    fn stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    fn write_to(&mut self, mut client: Client, addr: SocketAddr) -> DisconnectReason {
        let mut next = Instant::now();
        let mut first = true;
        loop {
            if self.stopped() {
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
            if let Some(rate) = self.plan.rate {
                next += Duration::from_secs_f64(self.plan.pipeline as f64 / rate);
                sleep(next.saturating_duration_since(Instant::now()));
            }
        }
    }

    /// Sends one pipeline of writes and records an outcome for each of them.
    fn batch(&mut self, client: &mut Client) -> Option<DisconnectReason> {
        let start = self.log.outcomes.len();
        for seq in start..start + self.plan.pipeline {
            let (k, v) = (key(&self.plan.tag, self.log.id, seq), value(self.log.id, seq));
            client.queue(&[b"SET", k.as_bytes(), v.as_bytes()]);
            if self.sends_wait {
                client.queue(&[b"WAIT", b"1", b"1000"]);
            }
        }
        let mut broken = client.flush().is_err();
        let mut refused = false;
        for _ in 0..self.plan.pipeline {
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
pub(crate) fn distinct_errors(logs: &[Log]) -> Vec<String> {
    let mut errors: Vec<String> = logs.iter().flat_map(|l| l.errors.iter().cloned()).collect();
    errors.sort();
    errors.dedup();
    errors.truncate(8);
    errors
}

//! Clients that draw operations, run them on the primary, and record them. Others only read, from any member.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use histories::{Action, Operation, Outcome, Step, Workload};
use tanist_client::Client;
use tanist_local::clients::finder::{Finder, PrimaryConnector};
use tanist_local::{Stop, Workers};
use tanist_types::Rng;

use super::request::{self, ACCOUNTS};

/// Minimum pause after a refusal, unless the sentinels announce another primary.
const MIN_RETRY_PAUSE: Duration = Duration::from_millis(2);

/// Longer than `replica-read-timeout`.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(3);
/// A reader changes its member after so many operations, on average.
const READS_PER_MEMBER: u64 = 200;

/// A workload's part of the run.
#[derive(Clone)]
pub(super) struct Source {
    pub(super) workload: Workload,
    /// Number of keys.
    pub(super) keys: u64,
    /// Pause between two operations of a client.
    pace: Duration,
    /// The next unique element or value.
    next: Arc<AtomicU64>,
}

impl Source {
    pub(super) fn new(workload: Workload, keys: u64, pace: Duration) -> Source {
        Source { workload, keys, pace, next: Arc::new(AtomicU64::new(1)) }
    }

    /// Draws an operation. Results are empty.
    fn draw(&self, rng: &mut Rng) -> Action {
        let key = rng.below(self.keys);
        let unique = || self.next.fetch_add(1, Ordering::Relaxed);
        match self.workload {
            Workload::Set => match rng.below(20) {
                0 => Action::Elements { key, elements: Vec::new() },
                // Often one that another client has just added.
                1..5 => Action::Remove {
                    key,
                    element: self.next.load(Ordering::Relaxed).saturating_sub(rng.below(20)),
                },
                _ => Action::Add { key, element: unique() },
            },
            Workload::Register if rng.chance(1, 2) => Action::Write { key, value: unique() },
            Workload::Register => Action::Read { key, value: 0 },
            Workload::ListAppend => {
                let step = |_| match (rng.below(self.keys), rng.chance(1, 2)) {
                    (key, true) => Step::Append { key, element: unique() },
                    (key, false) => Step::Read { key, elements: Vec::new() },
                };
                Action::Transaction { steps: (0..4).map(step).collect() }
            }
            Workload::Counter if rng.chance(3, 4) => Action::Increment { key, by: 1 + rng.below(9) },
            Workload::Counter => Action::Count { key, value: 0 },
            Workload::Bank if rng.chance(3, 4) => {
                let from = rng.below(ACCOUNTS);
                let to = (from + 1 + rng.below(ACCOUNTS - 1)) % ACCOUNTS;
                Action::Transfer { from, to, amount: 1 + rng.below(20) }
            }
            Workload::Bank => Action::Balances { balances: Vec::new() },
            Workload::Queue if rng.chance(1, 2) => Action::Push { key, element: unique() },
            Workload::Queue => Action::Pop { key, element: None },
            Workload::Expiry if rng.chance(1, 4) => {
                Action::Lend { key, value: unique(), ttl: (50 + rng.below(1000)) * 1000 }
            }
            Workload::Expiry => Action::Look { key, value: 0 },
        }
    }

    /// Draws an operation that only reads; `None` if the workload has none.
    fn draw_read(&self, rng: &mut Rng) -> Option<Action> {
        let mut reads = if self.workload == Workload::Queue { Vec::new() } else { self.last() };
        (!reads.is_empty()).then(|| reads.swap_remove(rng.below(reads.len() as u64) as usize))
    }

    /// The operations at the end, which show the final state.
    pub(super) fn last(&self) -> Vec<Action> {
        let for_each_key = |action: fn(u64) -> Action| (0..self.keys).map(action).collect();
        match self.workload {
            Workload::Set => for_each_key(|key| Action::Elements { key, elements: Vec::new() }),
            Workload::Register => for_each_key(|key| Action::Read { key, value: 0 }),
            Workload::ListAppend => for_each_key(|key| Action::Transaction {
                steps: vec![Step::Read { key, elements: Vec::new() }],
            }),
            Workload::Counter => for_each_key(|key| Action::Count { key, value: 0 }),
            Workload::Bank => vec![Action::Balances { balances: Vec::new() }],
            Workload::Queue => for_each_key(|key| Action::Rest { key, elements: Vec::new() }),
            Workload::Expiry => for_each_key(|key| Action::Look { key, value: 0 }),
        }
    }
}

/// Starts the clients of a workload. Each returns its history.
pub(super) fn start(
    finders: &[Arc<Finder>],
    source: &Source,
    count: u32,
    start: Instant,
    seed: u64,
) -> Workers<Vec<Operation>> {
    Workers::start((0..count).map(|id| {
        let (finder, source) = (finders[id as usize % finders.len()].clone(), source.clone());
        move |stop: &Stop| run(&finder, &source, id, start, Rng::from_seed(seed + u64::from(id)), stop)
    }))
}

/// Starts clients with these ids that read from any of the `members`. Each returns its history.
pub(super) fn start_readers(
    (finders, members): (&[Arc<Finder>], &[SocketAddr]),
    source: &Source,
    ids: std::ops::Range<u32>,
    start: Instant,
    seed: u64,
) -> Workers<Vec<Operation>> {
    Workers::start(ids.map(|id| {
        let (finder, members) = (finders[id as usize % finders.len()].clone(), members.to_vec());
        let (source, mut rng) = (source.clone(), Rng::from_seed(seed + u64::from(id)));
        move |stop: &Stop| {
            let (mut history, mut client) = (Vec::new(), None);
            while let Some(action) = source.draw_read(&mut rng).filter(|_| !stop.is_set()) {
                let member = members[rng.below(members.len() as u64) as usize];
                client = client
                    .filter(|_| !rng.chance(1, READS_PER_MEMBER))
                    .or_else(|| reader_on(&finder, member));
                let operation = client.as_mut().map(|client| record(client, action, id, start));
                client.take_if(|_| operation.as_ref().is_some_and(|read| read.outcome == Outcome::Unknown));
                history.extend(operation);
                sleep(source.pace.max(MIN_RETRY_PAUSE));
            }
            history
        }
    }))
}

fn reader_on(finder: &Finder, member: SocketAddr) -> Option<Client> {
    let mut client = finder.connect(member, Duration::from_millis(500), None).ok()?;
    // Only a replica in a cluster needs it.
    client.call(&["READONLY"]).ok()?;
    client.set_timeout(Some(MEMBER_TIMEOUT)).ok().map(|()| client)
}

fn run(
    finder: &Finder,
    source: &Source,
    id: u32,
    start: Instant,
    mut rng: Rng,
    stop: &Stop,
) -> Vec<Operation> {
    let mut history = Vec::new();
    let retry_pause = source.pace.max(MIN_RETRY_PAUSE);
    let mut pilot = PrimaryConnector::new(finder, id as usize, None);
    while !stop.is_set() {
        let Some(mut link) = pilot.connect() else {
            finder.wait_switch(finder.generation(), source.pace);
            continue;
        };
        if is_following_member(&mut link.client) {
            finder.wait_switch(link.generation, retry_pause);
            continue;
        }
        while !stop.is_set() {
            let operation = record(&mut link.client, source.draw(&mut rng), id, start);
            let outcome = operation.outcome;
            history.push(operation);
            match outcome {
                Outcome::Acked | Outcome::Confirmed => sleep(source.pace),
                Outcome::Refused => {
                    finder.wait_switch(link.generation, retry_pause);
                    break;
                }
                Outcome::Unknown => break,
            }
        }
    }
    history
}

/// Whether a sentinel has named a member of quorum commit that is a replica by now. Its reads may lag by design, so
/// clients must check the role.
fn is_following_member(client: &mut Client) -> bool {
    // After an error the connection is of no use either.
    let Ok(info) = client.info("replication") else { return true };
    info.contains_key("tanist_quorum_members") && info.get("role").is_some_and(|role| role != "master")
}

/// Runs an operation and returns it with its times and outcome.
pub(super) fn record(client: &mut Client, action: Action, id: u32, start: Instant) -> Operation {
    let now = || start.elapsed().as_micros() as u64;
    let begin = now();
    let (outcome, action) = request::run(client, action);
    Operation { client: id, begin, end: now(), outcome, action }
}

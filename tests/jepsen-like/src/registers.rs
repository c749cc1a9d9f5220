//! The clients: one writer per register, and readers of all registers.

use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use tanist_client::{Client, Value, text};
use tanist_local::clients::checker::Outcome;
use tanist_local::clients::finder::{Finder, PrimaryConnector};
use tanist_local::{Stop, Workers};

use crate::checker::{Operation, What};
use crate::shard;

/// Returns the key of a register.
pub(crate) fn key(register: usize) -> String {
    shard::key(format_args!("register:{register}"))
}

/// Starts one writer per register, and `readers` readers. Each returns its history.
pub(crate) fn start(
    finder: &Arc<Finder>,
    start: Instant,
    registers: usize,
    readers: usize,
) -> Workers<Vec<Operation>> {
    Workers::start((0..registers + readers).map(|id| {
        let client = RegisterClient { id, finder: finder.clone(), start, registers, history: Vec::new() };
        move |stop: &Stop| if id < registers { client.write(stop) } else { client.read(stop) }
    }))
}

struct RegisterClient {
    id: usize,
    finder: Arc<Finder>,
    start: Instant,
    registers: usize,
    history: Vec<Operation>,
}

/// Pause between operations: frequent enough to race with a failover, rare enough to record every operation.
const PACE: Duration = Duration::from_millis(1);

impl RegisterClient {
    fn write(mut self, stop: &Stop) -> Vec<Operation> {
        let finder = self.finder.clone();
        let mut pilot = PrimaryConnector::new(&finder, self.id, None);
        let mut value = 0;
        while !stop.is_set() {
            let Some(mut link) = pilot.connect() else { continue };
            while !stop.is_set() {
                value += 1;
                let begin = self.start.elapsed();
                let outcome = set(&mut link.client, self.id, value);
                self.record(self.id, What::Write { value, outcome }, begin);
                match outcome {
                    Outcome::Acked | Outcome::Confirmed => sleep(PACE),
                    Outcome::Refused => {
                        finder.wait_switch(link.generation, Duration::from_millis(2));
                        break;
                    }
                    Outcome::Unknown => break,
                }
            }
        }
        self.history
    }

    fn read(mut self, stop: &Stop) -> Vec<Operation> {
        let finder = self.finder.clone();
        let mut pilot = PrimaryConnector::new(&finder, self.id, None);
        let mut counter = self.id;
        while !stop.is_set() {
            let Some(mut link) = pilot.connect() else { continue };
            while !stop.is_set() {
                counter += 1;
                let register = counter % self.registers;
                let begin = self.start.elapsed();
                match get(&mut link.client, register) {
                    Some(value) => self.record(register, What::Read { value }, begin),
                    None => break,
                }
                sleep(PACE);
            }
        }
        self.history
    }

    fn record(&mut self, register: usize, what: What, begin: Duration) {
        let end = self.start.elapsed();
        self.history.push(Operation { register, what, begin, end });
    }
}

/// Writes a value and waits for the acknowledgement of a replica.
fn set(client: &mut Client, register: usize, value: u64) -> Outcome {
    client.queue(&[b"SET", key(register).as_bytes(), value.to_string().as_bytes()]);
    client.queue(&[b"WAIT", b"1", b"1000"]);
    client
        .flush()
        .ok()
        .and_then(|()| Outcome::read(client, true))
        .map_or(Outcome::Unknown, |(outcome, ..)| outcome)
}

/// Reads a register; `None` if the connection broke or the node returned an error.
pub(crate) fn get(client: &mut Client, register: usize) -> Option<u64> {
    match client.call(&["GET", &key(register)]).ok()? {
        Value::Null => Some(0),
        Value::Error(_) => None,
        value => text(&value)?.parse().ok(),
    }
}

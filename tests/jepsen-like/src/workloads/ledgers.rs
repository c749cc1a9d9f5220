//! Lists with one writer each, whose elements have a promise of their own.
//!
//! Without quorum commit, most faults may lose the last acknowledged writes, and the workloads cannot distinguish that from the
//! loss of old ones. A write that `WAIT` or `WAITAOF` has confirmed must be kept all the same.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use histories::{Action, Loss, Operation, Outcome};
use tanist_client::{Client, Value, items};
use tanist_local::clients::finder::{Finder, PrimaryConnector};
use tanist_types::Rng;

use super::request::{known, numbers, transaction};
use crate::events::{Event, Events};
use crate::shard;

/// Time limit of a confirmation in milliseconds. With `appendfsync everysec` one takes up to a second.
const CONFIRM_TIMEOUT: &str = "2000";

/// How the elements of a list are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ledger {
    /// Followed by `WAIT`, usually for all replicas.
    Confirmed,
    /// Followed by `WAITAOF` for all nodes.
    OnAllDisks,
    /// In a transaction that also starts a snapshot or a rewrite.
    WithSnapshot,
}

/// What the writer of a list needs.
#[derive(Clone, Copy)]
pub(super) struct Writer<'a> {
    pub(super) finder: &'a Finder,
    pub(super) replicas: usize,
    /// Another number of replicas and maximum pause for [`Ledger::Confirmed`].
    pub(super) fast: Option<(usize, Duration)>,
    pub(super) events: &'a Events,
    pub(super) start: Instant,
    pub(super) stop: &'a AtomicBool,
}

impl Ledger {
    /// The name of its key, and in reports.
    pub(super) fn name(self) -> &'static str {
        match self {
            Ledger::Confirmed => "confirmed",
            Ledger::OnAllDisks => "on-all-disks",
            Ledger::WithSnapshot => "with-bgsave",
        }
    }

    /// Returns what may be lost of this list if the faults may lose `loss` of the other writes.
    pub(super) fn allowed(self, loss: Loss) -> Loss {
        let survived = match self {
            Ledger::Confirmed => Loss::Unconfirmed,
            Ledger::OnAllDisks => Loss::Last,
            Ledger::WithSnapshot => Loss::Nothing,
        };
        if loss <= survived { Loss::Nothing } else { loss }
    }

    /// Appends elements until the writer is stopped. Returns the history, as one of [`histories::Workload::Set`].
    pub(super) fn write(self, mut writer: Writer<'_>, mut rng: Rng) -> Vec<Operation> {
        let mut max_pause = Duration::from_millis(if self == Ledger::WithSnapshot { 800 } else { 100 });
        if let (Ledger::Confirmed, Some(fast)) = (self, writer.fast) {
            (writer.replicas, max_pause) = fast;
        }
        let mut connector = PrimaryConnector::new(writer.finder, 0, None);
        let (mut history, mut link) = (Vec::new(), None);
        while !writer.stop.load(Ordering::Relaxed) {
            sleep(rng.between(Duration::ZERO, max_pause));
            link = link.or_else(|| connector.connect());
            let Some(connected) = &mut link else { continue };
            let (element, begin) = (history.len() as u64 + 1, micros(writer.start));
            let appended = self.append(&mut connected.client, element, writer, &mut rng);
            let outcome = appended.unwrap_or(Outcome::Unknown);
            let action = Action::Add { key: 0, element };
            history.push(Operation { client: 0, begin, end: micros(writer.start), outcome, action });
            if !outcome.is_acked() {
                link = None;
            }
        }
        history
    }

    /// Appends an element. Without its confirmation the outcome is unknown.
    fn append(
        self,
        client: &mut Client,
        element: u64,
        writer: Writer<'_>,
        rng: &mut Rng,
    ) -> io::Result<Outcome> {
        let (element, replicas) = (element.to_string(), writer.replicas.to_string());
        let key = shard::key(self.name());
        let push = vec!["RPUSH", &key, &element];
        if self == Ledger::WithSnapshot {
            let command = if rng.chance(3, 4) { "BGSAVE" } else { "BGREWRITEAOF" };
            let Some(replies) = transaction(client, &[push, vec![command]])? else {
                return Ok(Outcome::Refused);
            };
            if command == "BGSAVE" && matches!(items(&replies), [_, Value::Simple(_)]) {
                writer.events.record(Event::SnapshotInTransaction);
            }
            return Ok(if matches!(items(&replies), [Value::Int(_), _]) {
                Outcome::Acked
            } else {
                Outcome::Unknown
            });
        }
        if known(client.call(&push)?)?.is_none() {
            return Ok(Outcome::Refused);
        }
        let all = Value::Int(writer.replicas as i64);
        let is_confirmed = match self {
            Ledger::Confirmed => client.call(&["WAIT", &replicas, CONFIRM_TIMEOUT])?.as_int() >= all.as_int(),
            _ => items(&client.call(&["WAITAOF", "1", &replicas, CONFIRM_TIMEOUT])?) == [Value::Int(1), all],
        };
        Ok(if is_confirmed { Outcome::Acked } else { Outcome::Unknown })
    }

    /// Reads the list at the end of the run.
    pub(super) fn read(self, client: &mut Client, start: Instant) -> Operation {
        let begin = micros(start);
        let reply =
            client.call(&["LRANGE", &shard::key(self.name()), "0", "-1"]).and_then(known).ok().flatten();
        let outcome = if reply.is_some() { Outcome::Acked } else { Outcome::Unknown };
        let action = Action::Elements { key: 0, elements: reply.as_ref().map(numbers).unwrap_or_default() };
        Operation { client: 1, begin, end: micros(start), outcome, action }
    }
}

fn micros(start: Instant) -> u64 {
    start.elapsed().as_micros() as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn confirmed_writes_survive_what_others_do_not() {
        let allowed =
            |loss| [Ledger::WithSnapshot, Ledger::Confirmed, Ledger::OnAllDisks].map(|l| l.allowed(loss));
        assert_eq!(allowed(Loss::Unconfirmed), [Loss::Unconfirmed, Loss::Nothing, Loss::Nothing]);
        assert_eq!(allowed(Loss::Last), [Loss::Last, Loss::Last, Loss::Nothing]);
        assert_eq!(allowed(Loss::Everything), [Loss::Everything; 3]);
    }
}

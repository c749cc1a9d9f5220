//! The checker of lost writes. A reply gives a write its [`Outcome`], and a [`Tally`] compares that with what is found
//! afterwards.

use std::collections::HashSet;
use std::io;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use tanist_client::{Client, Value, shown};

use super::loss::{ClientLoss, LossTime};
use super::writers::{WriterRecord, key, value};

/// Outcome of a write or another operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    /// It was executed, and its reply has arrived.
    #[serde(rename = "ok")]
    Acked,
    /// The same, and at least one replica has the write.
    Confirmed,
    /// An error: the write was not executed.
    Refused,
    /// It may or may not have been executed, perhaps after the client stopped waiting.
    Unknown,
}

impl Outcome {
    /// Whether the server has acknowledged the write.
    pub fn is_acked(self) -> bool {
        matches!(self, Outcome::Acked | Outcome::Confirmed)
    }

    /// Returns the outcome of a command with this reply. Two errors leave open whether it was executed.
    pub fn of(reply: &Value) -> Outcome {
        match reply {
            Value::Error(e) if e.starts_with(b"UNCERTAIN") || e.starts_with(b"UNBLOCKED") => Outcome::Unknown,
            Value::Error(_) => Outcome::Refused,
            _ => Outcome::Acked,
        }
    }

    /// Reads the reply to a write, and that to the `WAIT` after it if there is one. Returns the outcome, the first reply
    /// and its time; `None` if the connection was lost before that.
    pub fn read(client: &mut Client, has_wait: bool) -> Option<(Outcome, Value, Instant)> {
        let (reply, at) = (client.read().ok()?, Instant::now());
        // If the connection is lost between the two replies, the next read reports it.
        let is_confirmed = has_wait && client.read().is_ok_and(|v| matches!(v, Value::Int(n) if n >= 1));
        let outcome = Outcome::of(&reply);
        Some((
            if outcome == Outcome::Acked && is_confirmed { Outcome::Confirmed } else { outcome },
            reply,
            at,
        ))
    }
}

/// Counts of all writes by outcome and by what was found afterwards.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Tally {
    /// Acknowledged, confirmed ones included.
    #[serde(rename = "acknowledged")]
    pub acked: u64,
    /// Acknowledged and confirmed by a replica.
    pub confirmed: u64,
    /// Acknowledged, but missing.
    pub lost: u64,
    /// Of the lost writes, those that a replica had confirmed.
    pub lost_confirmed: u64,
    /// Of the lost writes, those that a node has set aside.
    pub recoverable: u64,
    /// Refused.
    pub refused: u64,
    /// Refused, but found: a refused write must not be executed.
    pub refused_present: u64,
    /// Outcome unknown.
    pub unknown: u64,
    /// Outcome unknown, and found.
    pub unknown_present: u64,
    /// Found with a different value.
    pub wrong: u64,
    /// The time that the lost writes span.
    #[serde(flatten)]
    pub loss: LossTime,
}

/// The writes of one writer.
#[derive(Clone, Debug, Default)]
pub struct WriterTally {
    counts: Tally,
    loss: ClientLoss,
    lost_keys: Vec<String>,
}

impl WriterTally {
    /// Counts the lost writes whose keys are set aside.
    pub(crate) fn count_recoverable(&mut self, set_aside: &HashSet<String>) {
        self.counts.recoverable = self.lost_keys.iter().filter(|key| set_aside.contains(*key)).count() as u64;
    }
}

impl Tally {
    /// Adds up the writes of several writers.
    pub fn of(writers: &[WriterTally]) -> Tally {
        let sum = |count: fn(&Tally) -> u64| writers.iter().map(|writer| count(&writer.counts)).sum();
        Tally {
            acked: sum(|t| t.acked),
            confirmed: sum(|t| t.confirmed),
            lost: sum(|t| t.lost),
            lost_confirmed: sum(|t| t.lost_confirmed),
            recoverable: sum(|t| t.recoverable),
            refused: sum(|t| t.refused),
            refused_present: sum(|t| t.refused_present),
            unknown: sum(|t| t.unknown),
            unknown_present: sum(|t| t.unknown_present),
            wrong: sum(|t| t.wrong),
            loss: LossTime::of(writers.iter().map(|writer| writer.loss.clone()).collect()),
        }
    }

    /// Counts a write. `value_is_correct` is `None` if the write was not found.
    pub fn count(&mut self, outcome: Outcome, value_is_correct: Option<bool>) {
        let exists = value_is_correct.is_some();
        self.wrong += u64::from(value_is_correct == Some(false));
        match outcome {
            Outcome::Acked | Outcome::Confirmed => {
                let confirmed = outcome == Outcome::Confirmed;
                self.acked += 1;
                self.confirmed += u64::from(confirmed);
                self.lost += u64::from(!exists);
                self.lost_confirmed += u64::from(!exists && confirmed);
            }
            Outcome::Refused => {
                self.refused += 1;
                self.refused_present += u64::from(exists);
            }
            Outcome::Unknown => {
                self.unknown += 1;
                self.unknown_present += u64::from(exists);
            }
        }
    }
}

const BATCH: usize = 500;

/// Reads the keys of all writers from `primary`. Returns the result for each writer.
pub fn read_back(
    primary: SocketAddr,
    password: Option<&str>,
    tag: &str,
    logs: &[WriterRecord],
) -> io::Result<Vec<WriterTally>> {
    let mut client = Client::login(primary, Duration::from_secs(20), password)?;
    let mut writers = Vec::new();
    for log in logs {
        let WriterTally { mut counts, mut loss, mut lost_keys } = WriterTally::default();
        let mut acks = log.acks.iter();
        for start in (0..log.outcomes.len()).step_by(BATCH) {
            let range = start..log.outcomes.len().min(start + BATCH);
            range.clone().for_each(|seq| client.queue(&[b"GET", key(tag, log.id, seq).as_bytes()]));
            client.flush()?;
            for seq in range {
                let value_is_correct = match client.read()? {
                    Value::Null => None,
                    Value::Bulk(bytes) => Some(bytes == value(log.id, seq).as_bytes()),
                    other => return Err(io::Error::other(format!("GET returned {}", shown(&other)))),
                };
                counts.count(log.outcomes[seq], value_is_correct);
                if log.outcomes[seq].is_acked() && value_is_correct.is_none() {
                    lost_keys.push(key(tag, log.id, seq));
                }
                if log.outcomes[seq].is_acked()
                    && let Some(at) = acks.next()
                {
                    loss.acked(*at, value_is_correct.is_some());
                }
            }
        }
        writers.push(WriterTally { counts, loss, lost_keys });
    }
    Ok(writers)
}

/// Deletes the drill's keys.
pub fn clean_up(
    primary: SocketAddr,
    password: Option<&str>,
    tag: &str,
    logs: &[WriterRecord],
) -> io::Result<()> {
    let mut client = Client::login(primary, Duration::from_secs(20), password)?;
    for log in logs {
        for start in (0..log.outcomes.len()).step_by(BATCH) {
            let range = start..log.outcomes.len().min(start + BATCH);
            range.clone().for_each(|seq| client.queue(&[b"DEL", key(tag, log.id, seq).as_bytes()]));
            client.flush()?;
            for _ in range {
                client.read()?;
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_are_counted_by_outcome_and_presence() {
        let mut t = Tally::default();
        t.count(Outcome::Acked, Some(true));
        t.count(Outcome::Acked, None);
        t.count(Outcome::Confirmed, None);
        t.count(Outcome::Confirmed, Some(false));
        t.count(Outcome::Refused, None);
        t.count(Outcome::Refused, Some(true));
        t.count(Outcome::Unknown, None);
        t.count(Outcome::Unknown, Some(true));
        let expected = Tally {
            acked: 4,
            confirmed: 2,
            lost: 2,
            lost_confirmed: 1,
            refused: 2,
            refused_present: 1,
            unknown: 2,
            unknown_present: 1,
            wrong: 1,
            ..Tally::default()
        };
        assert_eq!(t, expected);
    }
}

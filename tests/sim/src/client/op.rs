//! Client operations: their commands, and how replies are interpreted.

use super::dataset;
use crate::oracle::{Oracle, Outcome};
use crate::plan::WorkPlan;
use std::fmt;
use tanist_resp::{Value, encode_command};
use tanist_types::Rng;

/// An operation.
#[derive(Clone, Debug)]
pub(super) enum Op {
    /// Writes the register's next number.
    Write { slot: usize, key: String, number: u64, padding: u64 },
    /// Writes it, and publishes it on [`CHANNEL`] in the same transaction.
    Announced { slot: usize, key: String, number: u64 },
    /// Writes the register's next number and waits for replicas.
    Confirmed { slot: usize, key: String, number: u64, replicas: usize },
    /// Writes a number to two keys in a transaction; with `swaps`, by [`SWAPPING_SCRIPT`].
    Pair { slot: usize, key: String, number: u64, swaps: bool },
    /// Reads a register.
    Read { key: String, oldest: u64 },
    /// Reads two keys that are written together.
    ReadPair { key: String },
    /// Writes a key that expires soon. It is never read, but all nodes must agree on it.
    Expiring { key: String, millis: u64 },
    /// Creates a key that expires soon, and that no other operation writes.
    Lease { key: String, millis: u64 },
    /// Asks whether such a key exists, maybe in a transaction. `was_gone`: an earlier read has found it expired.
    ReadLease { key: String, was_gone: bool, in_transaction: bool },
    /// Creates a key that no other operation writes, or deletes it if it `exists`.
    Temporary { key: String, exists: bool },
    /// Changes data that all clients share.
    Change { words: Vec<String> },
}

/// The channel of [`Op::Announced`].
pub(super) const CHANNEL: &str = "writes";

/// Timeout of `WAIT` in milliseconds.
const WAIT_MS: &str = "300";

/// Writes the second key of a pair. Before that it deletes the first one in database 1, if there is such a database. A
/// replica without one fails between the two keys; if it skipped the swaps, it would delete the real key.
const SWAPPING_SCRIPT: &str = "\
    if not redis.pcall('swapdb', 0, 1).err then \
        redis.call('set', KEYS[1], 0) redis.call('del', KEYS[1]) redis.call('swapdb', 0, 1) \
    end \
    return redis.call('set', KEYS[2], ARGV[1])";

/// Draws a read of any client's register.
pub(super) fn draw_read(rng: &mut Rng, oracle: &mut Oracle) -> Op {
    let key = oracle.any_key(rng).unwrap_or_default().to_owned();
    Op::Read { oldest: oracle.oldest(&key), key }
}

/// Draws a read from any member. Unless that `is_current`, it may return any committed data.
pub(super) fn draw_member_read(rng: &mut Rng, is_current: bool, oracle: &mut Oracle) -> Op {
    if is_current
        && rng.chance(1, 4)
        && let Some((key, was_gone)) = oracle.any_lease(rng)
    {
        return Op::ReadLease { key, was_gone, in_transaction: rng.chance(1, 4) };
    }
    let key = oracle.any_key(rng).unwrap_or_default().to_owned();
    Op::Read { oldest: if is_current { oracle.oldest(&key) } else { 0 }, key }
}

/// Returns the register and the number in a message of [`Op::Announced`].
pub(super) fn announced(message: &Value) -> Option<(&str, u64)> {
    let Value::Array(parts) = message else { return None };
    let (key, number) = parts.get(2)?.as_str()?.split_once(' ')?;
    Some((key, number.parse().ok()?))
}

/// Draws the next operation.
pub(super) fn draw(
    rng: &mut Rng,
    work: &WorkPlan,
    client: &str,
    generations: &[u64],
    oracle: &mut Oracle,
) -> Op {
    if work.shared_data && rng.chance(1, 2) {
        return Op::Change {
            words: dataset::change(
                rng,
                work,
                client.split_inclusive('}').next().filter(|tag| tag.starts_with('{')).unwrap_or_default(),
            ),
        };
    }
    if work.deletes && rng.chance(1, 4) {
        let (key, exists) = oracle.next_temporary(client, rng);
        return Op::Temporary { key, exists };
    }
    let index = rng.below(work.keys);
    let single = format!("{client}:{index}.{}", generations[index as usize]);
    let pair_slot = (work.keys + index) as usize;
    let pair = format!("{client}:p{index}.{}", generations[pair_slot]);
    let slot = index as usize;
    if work.first_member_reader != usize::MAX && rng.chance(1, 3) {
        return match rng.chance(1, 4) {
            true => {
                let millis = 1 + rng.below(5 * work.think.as_millis() as u64);
                Op::Lease { key: format!("{client}:l{}", rng.next_u64()), millis }
            }
            false => Op::Announced { slot, number: oracle.next(&single), key: single },
        };
    }
    match rng.below(10) {
        0..=3 if !work.confirming => {
            let number = oracle.next(&single);
            Op::Write { slot, key: single, number, padding: rng.below(work.padding + 1) }
        }
        0..=4 if work.wait > 0 => {
            let number = oracle.next(&single);
            Op::Confirmed { slot, key: single, number, replicas: work.wait }
        }
        5 => {
            let swaps = work.second_database && rng.chance(1, 60);
            Op::Pair { slot: pair_slot, number: oracle.next(&pair), key: pair, swaps }
        }
        6 => Op::ReadPair { key: pair },
        7 if rng.chance(2, 3) => Op::Change { words: dataset::counting_write(rng) },
        7 => Op::Expiring { key: format!("{client}:e{}", rng.below(8)), millis: 1 + rng.below(2_000) },
        _ => {
            let other = (work.reads_all && rng.chance(1, 2)).then(|| oracle.any_key(rng)).flatten();
            let key = other.map_or(single, str::to_owned);
            Op::Read { oldest: oracle.oldest(&key), key }
        }
    }
}

/// Error codes that mean that the command had no effect.
const REFUSALS: &[&str] = &[
    "READONLY",
    "LOADING",
    "MASTERDOWN",
    "NOREPLICAS",
    "NOQUORUM",
    "MISCONF",
    "NOAUTH",
    "BUSY",
    "EXECABORT",
    "MOVED",
    "ASK",
    "CLUSTERDOWN",
];

/// Returns the number in a reply; 0 for null.
fn number_of(value: &Value) -> Option<u64> {
    match value {
        Value::Null => Some(0),
        other => number_in(other.as_str()?.as_bytes()),
    }
}

/// Returns the number at the beginning of a register.
pub(crate) fn number_in(value: &[u8]) -> Option<u64> {
    std::str::from_utf8(value.split(|b| *b == b':').next()?).ok()?.parse().ok()
}

impl Op {
    /// The slot of the register that it writes.
    pub(super) fn slot(&self) -> Option<usize> {
        match self {
            Op::Write { slot, .. }
            | Op::Announced { slot, .. }
            | Op::Confirmed { slot, .. }
            | Op::Pair { slot, .. } => Some(*slot),
            Op::Read { .. }
            | Op::Lease { .. }
            | Op::ReadLease { .. }
            | Op::ReadPair { .. }
            | Op::Expiring { .. }
            | Op::Temporary { .. }
            | Op::Change { .. } => None,
        }
    }

    /// Whether it changes data.
    pub(super) fn writes(&self) -> bool {
        !matches!(self, Op::Read { .. } | Op::ReadPair { .. } | Op::ReadLease { .. })
    }

    /// The number of commands, and so of replies.
    pub(super) fn commands(&self) -> usize {
        match self {
            Op::Confirmed { .. } => 2,
            Op::ReadLease { in_transaction: true, .. } => 3,
            Op::Pair { .. } | Op::Announced { .. } => 4,
            _ => 1,
        }
    }

    /// Encodes the commands.
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        let mut command = |words: &[&str]| {
            let words: Vec<&[u8]> = words.iter().map(|w| w.as_bytes()).collect();
            encode_command(&mut out, &words);
        };
        match self {
            Op::Write { key, number, padding, .. } => {
                command(&["SET", key, &format!("{number}:{}", "x".repeat(*padding as usize))]);
            }
            Op::Confirmed { key, number, replicas, .. } => {
                command(&["SET", key, &number.to_string()]);
                command(&["WAIT", &replicas.to_string(), WAIT_MS]);
            }
            Op::Pair { key, number, swaps, .. } => {
                command(&["MULTI"]);
                command(&["SET", key, &number.to_string()]);
                match swaps {
                    true => {
                        command(&["EVAL", SWAPPING_SCRIPT, "2", key, &second_key(key), &number.to_string()])
                    }
                    false => command(&["SET", &second_key(key), &number.to_string()]),
                }
                command(&["EXEC"]);
            }
            Op::Announced { key, number, .. } => {
                command(&["MULTI"]);
                command(&["SET", key, &number.to_string()]);
                command(&["PUBLISH", CHANNEL, &format!("{key} {number}")]);
                command(&["EXEC"]);
            }
            Op::ReadLease { key, in_transaction: true, .. } => {
                [&["MULTI"][..], &["GET", key], &["EXEC"]].into_iter().for_each(command);
            }
            Op::Read { key, .. } | Op::ReadLease { key, .. } => command(&["GET", key]),
            Op::ReadPair { key } => command(&["MGET", key, &second_key(key)]),
            Op::Expiring { key, millis } | Op::Lease { key, millis } => {
                command(&["SET", key, "soon", "PX", &millis.to_string()])
            }
            Op::Temporary { key, exists: false } => command(&["SET", key, "1"]),
            Op::Temporary { key, exists: true } => command(&["DEL", key]),
            Op::Change { words } => command(&words.iter().map(String::as_str).collect::<Vec<_>>()),
        }
        out
    }

    /// Reports the replies to the oracle. After `Done` the connection can be used again.
    pub(super) fn evaluate(&self, server: &str, replies: &[Value], oracle: &mut Oracle) -> Outcome {
        for error in replies.iter().filter_map(Value::as_error) {
            if !has_code(error, REFUSALS) && !has_code(error, UNCERTAIN) && !dataset::lacks_document(error) {
                oracle.fail(format!("{server} answers {self} with {}", String::from_utf8_lossy(error)));
            }
        }
        let outcome = replies.iter().map(outcome_of).max_by_key(|o| *o as u8).unwrap_or(Outcome::Unknown);
        match self {
            Op::Write { key, number, .. } => oracle.wrote(key, *number, outcome),
            Op::Confirmed { key, number, replicas, .. } => {
                let written = outcome_of(&replies[0]);
                oracle.wrote(key, *number, written);
                let count = replies[1].as_int().unwrap_or(0);
                if written == Outcome::Done && count >= *replicas as i64 {
                    oracle.confirm(key, *number);
                }
                return written;
            }
            Op::Pair { key, number, .. } | Op::Announced { key, number, .. } => {
                // Only `EXEC` counts; null means an aborted transaction.
                let outcome = match &replies[3] {
                    Value::Array(_) => Outcome::Done,
                    Value::Null => Outcome::Refused,
                    other => outcome_of(other),
                };
                oracle.wrote(key, *number, outcome);
                return outcome;
            }
            Op::Read { key, oldest } if outcome == Outcome::Done => match number_of(&replies[0]) {
                Some(number) => oracle.read(key, number, server, *oldest),
                None => oracle.fail(format!("{key} on {server} has {:?}", replies[0])),
            },
            Op::ReadPair { key } if outcome == Outcome::Done => match &replies[0] {
                Value::Array(both) if both.len() == 2 => {
                    let (a, b) = (number_of(&both[0]), number_of(&both[1]));
                    oracle.read_pair(key, a.unwrap_or(u64::MAX), b.unwrap_or(u64::MAX), server);
                }
                other => oracle.fail(format!("MGET on {server} answers {other:?}")),
            },
            Op::Temporary { key, exists } if outcome == Outcome::Done => {
                oracle.changed_temporary(key, *exists)
            }
            Op::Lease { key, .. } if outcome == Outcome::Done => oracle.created_lease(key),
            Op::ReadLease { key, was_gone, .. } if outcome == Outcome::Done => {
                let is_gone = [Value::Null, Value::Array(vec![Value::Null])]
                    .iter()
                    .any(|gone| replies.last() == Some(gone));
                oracle.read_lease(key, (*was_gone, is_gone), server);
            }
            Op::Read { .. }
            | Op::Lease { .. }
            | Op::ReadLease { .. }
            | Op::ReadPair { .. }
            | Op::Expiring { .. }
            | Op::Temporary { .. }
            | Op::Change { .. } => {}
        }
        outcome
    }

    /// Reports that no reply came: the outcome is unknown.
    pub(super) fn report_unknown(&self, oracle: &mut Oracle) {
        match self {
            Op::Write { key, number, .. }
            | Op::Confirmed { key, number, .. }
            | Op::Announced { key, number, .. }
            | Op::Pair { key, number, .. } => {
                oracle.wrote(key, *number, Outcome::Unknown);
            }
            Op::Read { .. }
            | Op::Lease { .. }
            | Op::ReadLease { .. }
            | Op::ReadPair { .. }
            | Op::Expiring { .. }
            | Op::Temporary { .. }
            | Op::Change { .. } => {}
        }
    }
}

/// Error codes that leave the outcome unknown.
const UNCERTAIN: &[&str] = &["UNBLOCKED", "UNCERTAIN"];

/// Whether a key is the first of a pair.
pub(crate) fn is_pair(key: &str) -> bool {
    key.contains(":p")
}

/// The second key of a pair.
pub(crate) fn second_key(key: &str) -> String {
    format!("{key}'")
}

fn outcome_of(value: &Value) -> Outcome {
    match value.as_error() {
        None => Outcome::Done,
        Some(text) if has_code(text, REFUSALS) => Outcome::Refused,
        Some(_) => Outcome::Unknown,
    }
}

fn has_code(error: &[u8], codes: &[&str]) -> bool {
    let code = error.split(|b| *b == b' ').next().unwrap_or_default();
    codes.iter().any(|c| c.as_bytes() == code)
}

impl fmt::Display for Op {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Op::Write { key, number, .. } => write!(f, "SET {key} {number}"),
            Op::Confirmed { key, number, replicas, .. } => write!(f, "SET {key} {number} WAIT {replicas}"),
            Op::Pair { key, number, .. } | Op::Announced { key, number, .. } => {
                write!(f, "EXEC {key} {number}")
            }
            Op::Read { key, .. } | Op::ReadLease { key, .. } => write!(f, "GET {key}"),
            Op::ReadPair { key } => write!(f, "MGET {key}"),
            Op::Expiring { key, millis } | Op::Lease { key, millis } => write!(f, "SET {key} PX {millis}"),
            Op::Temporary { key, exists } => write!(f, "{} {key}", if *exists { "DEL" } else { "SET" }),
            Op::Change { words } => f.write_str(&words.join(" ")),
        }
    }
}

//! Verification: which writes are still there, and whether all nodes have the same data.

use std::io;
use std::net::SocketAddr;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

use super::loss::{ClientLoss, LossTime};
use super::writers::{Log, Outcome, key, value};
use crate::client::{Client, Value, shown, text};
use crate::cluster::{Layout, Member};

/// Counts of all writes by outcome and by what was found afterwards.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// Acknowledged, confirmed ones included.
    pub acked: u64,
    /// Acknowledged and confirmed by a replica.
    pub confirmed: u64,
    /// Acknowledged, but missing.
    pub lost: u64,
    /// Of the lost writes, those that a replica had confirmed.
    pub lost_confirmed: u64,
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
    pub loss: LossTime,
}

/// The writes of one writer.
#[derive(Clone, Debug, Default)]
pub struct WriterTally {
    counts: Tally,
    loss: ClientLoss,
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
            refused: sum(|t| t.refused),
            refused_present: sum(|t| t.refused_present),
            unknown: sum(|t| t.unknown),
            unknown_present: sum(|t| t.unknown_present),
            wrong: sum(|t| t.wrong),
            loss: LossTime::of(writers.iter().map(|writer| writer.loss.clone()).collect()),
        }
    }

    fn count(&mut self, outcome: Outcome, value_is_correct: Option<bool>) {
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
    logs: &[Log],
) -> io::Result<Vec<WriterTally>> {
    let mut client = Client::login(primary, Duration::from_secs(20), password)?;
    let mut writers = Vec::new();
    for log in logs {
        let WriterTally { mut counts, mut loss } = WriterTally::default();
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
                if matches!(log.outcomes[seq], Outcome::Acked | Outcome::Confirmed)
                    && let Some(at) = acks.next()
                {
                    loss.acked(*at, value_is_correct.is_some());
                }
            }
        }
        writers.push(WriterTally { counts, loss });
    }
    Ok(writers)
}

/// Deletes the drill's keys.
pub fn clean_up(primary: SocketAddr, password: Option<&str>, tag: &str, logs: &[Log]) -> io::Result<()> {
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

/// Summary of a node's data, to compare nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Content {
    /// `DBSIZE`.
    pub keys: i64,
    /// `DEBUG DIGEST`, if the server has it.
    pub digest: Option<String>,
}

/// Waits until all nodes have the same number of keys and equal digests. The error shows the difference.
///
/// The nodes are asked one after the other, so they seem to differ while keys expire or the last write is on its way.
/// Not used on a group that others write to, where the nodes are never equal at the same time.
pub fn same_content(layout: &Layout, limit: Duration) -> Result<Content> {
    let deadline = Instant::now() + limit;
    loop {
        let is_last = Instant::now() >= deadline;
        let keys = layout.nodes().map(|n| keys(layout, n)).collect::<Result<Vec<_>>>();
        match keys {
            Ok(keys) if keys.windows(2).all(|w| w[0] == w[1]) => {
                let contents = layout.nodes().map(|n| content(layout, n)).collect::<Result<Vec<_>>>()?;
                if contents.windows(2).all(|w| w[0] == w[1]) {
                    return contents.into_iter().next().context("there is no node");
                }
                if is_last {
                    let digests: Vec<&str> =
                        contents.iter().map(|c| c.digest.as_deref().unwrap_or("?")).collect();
                    bail!("the nodes have different data; their digests are {}", digests.join(", "));
                }
                // A digest reads all data.
                sleep(Duration::from_secs(1));
            }
            Ok(keys) if is_last => bail!("the nodes have different numbers of keys: {keys:?}"),
            Err(e) if is_last => return Err(e),
            _ => sleep(Duration::from_millis(100)),
        }
    }
}

fn keys(layout: &Layout, node: &Member) -> Result<i64> {
    let mut client = Client::login(node.addr(), Duration::from_secs(20), layout.password.as_deref())?;
    match client.call(&["DBSIZE"])? {
        Value::Int(keys) => Ok(keys),
        other => bail!("DBSIZE on {} returned {}", node.label(), shown(&other)),
    }
}

fn content(layout: &Layout, node: &Member) -> Result<Content> {
    let keys = keys(layout, node)?;
    let mut client = Client::login(node.addr(), Duration::from_secs(60), layout.password.as_deref())?;
    let digest = match client.call(&["DEBUG", "DIGEST"])? {
        Value::Error(_) => None,
        reply => text(&reply),
    };
    Ok(Content { keys, digest })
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

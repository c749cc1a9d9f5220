//! A connection to a primary that sends commands without waiting for their replies.

use std::fmt;
use std::time::Duration;

use anyhow::{Context, Result};
use tanist_client::{Account, Client, items};
use tanist_resp::Value;

use super::data::Key;
use crate::source::Layout;

/// Limits of one write to the connection: its commands, and their bytes.
const BATCH: (usize, usize) = (512, 1 << 20);
/// Number of commands that can be without a reply. That keeps a node busy over a round trip of 30 ms.
const WINDOW: usize = 16_384;
/// Time limit of each reply. A primary may hold writes for a slow replica.
pub(super) const REPLY_TIMEOUT: Duration = Duration::from_secs(120);

/// An error reply.
#[derive(Debug)]
pub(super) struct Refusal(pub(super) String);

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Refusal {}

impl Refusal {
    /// Returns the error in a reply, or in that of a transaction.
    pub(super) fn of(reply: &Value) -> Option<Refusal> {
        let error = reply.as_error().or_else(|| items(reply).iter().find_map(Value::as_error))?;
        Some(Refusal(String::from_utf8_lossy(error).into_owned()))
    }

    /// Returns whether the user may not send the command, or the node lacks it.
    pub(super) fn is_denial(&self) -> bool {
        self.0.contains("NOPERM") || self.0.starts_with("ERR unknown command")
    }
}

pub(super) struct Pipeline {
    pub(super) client: Client,
    address: String,
    database: u32,
    /// The commands and the bytes that are queued.
    queued: (usize, usize),
    /// The number of replies that are still to be read.
    unread: usize,
    /// The sum of the numbers in the replies, if the commands only measure keys. Errors then count as zero.
    sum: Option<u64>,
}

impl Pipeline {
    /// Returns one for each shard.
    pub(super) fn to_all(account: &Account, layout: &Layout) -> Result<Vec<Pipeline>> {
        let open = |address: &String| {
            let client = account.connect(address)?;
            client.set_timeout(Some(REPLY_TIMEOUT))?;
            Ok(Pipeline {
                client,
                address: address.clone(),
                database: 0,
                queued: (0, 0),
                unread: 0,
                sum: None,
            })
        };
        layout.shards.iter().map(|shard| open(&shard.primary)).collect()
    }

    pub(super) fn select(&mut self, database: u32) -> Result<()> {
        if std::mem::replace(&mut self.database, database) != database {
            // After a refusal, the next commands would change another database.
            self.request(&[b"SELECT", database.to_string().as_bytes()])?;
        }
        Ok(())
    }

    /// Queues a command. Fails with the [`Refusal`] of an earlier one, after the replies to all others.
    pub(super) fn send(&mut self, command: &[&[u8]]) -> Result<()> {
        self.client.queue(command);
        self.unread += 1;
        self.queued =
            (self.queued.0 + 1, self.queued.1 + command.iter().map(|word| word.len()).sum::<usize>());
        if self.queued.0 >= BATCH.0 || self.queued.1 >= BATCH.1 { self.read_until(WINDOW) } else { Ok(()) }
    }

    /// Sends a command behind the others, and returns its reply.
    pub(super) fn request(&mut self, command: &[&[u8]]) -> Result<Value> {
        self.client.queue(command);
        self.unread += 1;
        self.read_until(1)?;
        self.unread = 0;
        let reply = self.client.read().with_context(|| self.failure())?;
        match reply.as_error().and_then(|_| Refusal::of(&reply)) {
            Some(refusal) => Err(refusal).with_context(|| self.failure()),
            None => Ok(reply),
        }
    }

    /// Waits for all replies.
    pub(super) fn finish(&mut self) -> Result<()> {
        self.read_until(0)
    }

    /// Asks for the memory that a key takes now. No other commands may follow.
    pub(super) fn measure(&mut self, key: &Key) -> Result<()> {
        self.sum.get_or_insert(0);
        self.select(key.database)?;
        self.send(&[b"MEMORY", b"USAGE", &key.name])
    }

    /// Returns the bytes of all keys that were measured.
    pub(super) fn measured(&mut self) -> Result<u64> {
        self.finish().map(|()| self.sum.unwrap_or(0))
    }

    /// Sends the queued commands, and reads replies until this many are left.
    fn read_until(&mut self, left: usize) -> Result<()> {
        self.queued = (0, 0);
        self.client.flush().with_context(|| self.failure())?;
        let mut refusal = None;
        while self.unread > if refusal.is_some() { 0 } else { left } {
            // A node may close the connection after its refusal.
            let Ok(reply) =
                self.client.read().map_err(|error| refusal.get_or_insert(anyhow::Error::from(error)))
            else {
                break;
            };
            self.unread -= 1;
            match &mut self.sum {
                Some(sum) => *sum += reply.as_int().map_or(0, i64::unsigned_abs),
                None => refusal = refusal.or_else(|| Refusal::of(&reply).map(Into::into)),
            }
        }
        refusal.map_or(Ok(()), |error| Err(error.context(self.failure())))
    }

    fn failure(&self) -> String {
        format!("{} has failed", self.address)
    }
}

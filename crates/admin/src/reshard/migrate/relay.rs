//! Copies one shard: receives the snapshot and the log of its primary like a replica, and sends both to the new primary as
//! commands. So the new shard replicates and commits them like any other writes.

use std::io::{self, BufRead, ErrorKind};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use tanist_client::psync::{DELIMITER, Link, PsyncReply, PsyncRequest};
use tanist_client::{Client, Value};
use tanist_rdb::{Dumped, Dumps};
use tanist_resp::{Batch, Limits};

/// Time for which a read from the source blocks.
const POLL: Duration = Duration::from_millis(100);
/// Time between two signs of life.
const HEARTBEAT: Duration = Duration::from_millis(500);
const LIMITS: Limits = Limits {
    max_multibulk: i32::MAX as usize,
    max_bulk: Limits::MAX_COMMAND,
    max_inline: 4096,
    unauthenticated: false,
};
/// Entries that change no data. A transaction may span slots, and no client sees the copy before it is complete.
const SKIPPED: [&[u8]; 6] = [b"PING", b"REPLCONF", b"MULTI", b"EXEC", b"PUBLISH", b"SPUBLISH"];
/// The error after the source has closed the connection.
const CLOSED: &str = "it has closed the connection. Its log has the reason, such as a failover or its \
    client-output-buffer-limit for replicas";

/// What the thread of a relay shares with the command.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// The number of keys of the snapshot that the target has.
    pub(super) keys: AtomicU64,
    /// One more than the offset up to which the target has the source's log; 0 before the end of the snapshot.
    next: AtomicU64,
    pub(super) stop: AtomicBool,
}

impl Progress {
    /// Returns the offset up to which the target has the log, once it has the snapshot.
    pub(super) fn offset(&self) -> Option<u64> {
        self.next.load(Ordering::Acquire).checked_sub(1)
    }
}

/// The connections to the old and the new primary of a shard.
pub(super) struct Relay<'a> {
    source: Link,
    target: Client,
    progress: &'a Progress,
    /// Bytes from the source that are not used yet.
    input: Vec<u8>,
    /// The name and the first argument of each command that awaits its reply.
    queued: Vec<String>,
}

impl<'a> Relay<'a> {
    pub(super) fn new(source: Client, target: Client, progress: &'a Progress) -> Relay<'a> {
        Relay { source: Link::new(source), target, progress, input: Vec::new(), queued: Vec::new() }
    }

    /// Runs until it is stopped. Returns the connection to the target, on which `WAIT` covers all that was sent.
    pub(super) fn run(mut self) -> Result<Client> {
        // Only the source's log removes expired data then.
        self.target.request(&["CLIENT", "IMPORT-SOURCE", "ON"])?;
        self.source.client().request(&["REPLCONF", "capa", "eof", "capa", "psync2"])?;
        // Valkey otherwise chooses a format without expiring fields. Redis refuses the option.
        self.source.client().call(&["REPLCONF", "version", "9.1.0"])?;
        self.source.psync(PsyncRequest::Full)?.client().set_timeout(Some(POLL))?;
        let PsyncReply::FullSync { pos, .. } = self.wait_for(Link::reply)? else {
            bail!("it refuses PSYNC: {}", self.source.last_line().trim_start_matches('-'));
        };
        self.copy_snapshot()?;
        self.copy_log(pos.0)?;
        Ok(self.target)
    }

    fn is_stopped(&self) -> bool {
        self.progress.stop.load(Ordering::Relaxed)
    }

    /// Repeats a read without which the copy is incomplete, until it succeeds.
    fn wait_for<T>(&mut self, read: impl Fn(&mut Link) -> Result<T>) -> Result<T> {
        loop {
            ensure!(!self.is_stopped(), "stopped");
            match read(&mut self.source) {
                Ok(value) => return Ok(value),
                Err(error) => ignore_timeout(error.downcast()?)?,
            }
        }
    }

    /// Adds the bytes that arrive within a short time to the input.
    fn receive(&mut self) -> Result<()> {
        let bytes = match self.source.input().fill_buf() {
            Ok([]) => bail!(CLOSED),
            Ok(bytes) => bytes,
            Err(error) => return ignore_timeout(error),
        };
        let length = bytes.len();
        self.input.extend_from_slice(bytes);
        self.source.input().consume(length);
        Ok(())
    }

    fn copy_snapshot(&mut self) -> Result<()> {
        let delimiter = if self.wait_for(Link::snapshot_size)?.is_none() { DELIMITER } else { 0 };
        let mut dumps = Dumps::default();
        loop {
            dumps.feed(&self.input);
            self.input.clear();
            let mut keys = 0;
            while let Some(item) = dumps.next_item().context("its snapshot cannot be read")? {
                keys += u64::from(matches!(item, Dumped::Key { .. }));
                self.restore(&item);
            }
            self.complete()?;
            self.progress.keys.fetch_add(keys, Ordering::Relaxed);
            if let Some(rest) = dumps.rest().and_then(|rest| rest.get(delimiter..)) {
                self.input = rest.to_vec();
                return Ok(());
            }
            ensure!(!self.is_stopped(), "stopped");
            self.receive()?;
        }
    }

    fn restore(&mut self, item: &Dumped) {
        match item {
            Dumped::Function(code) => self.queue(&[b"FUNCTION", b"LOAD", b"REPLACE", code]),
            Dumped::SelectDb(db) => self.queue(&[b"SELECT", db.0.to_string().as_bytes()]),
            Dumped::Key { name, payload, expiry } => {
                self.queue(&[b"RESTORE", name, b"0", payload]);
                if let Some(expiry) = expiry {
                    self.queue(&[b"PEXPIREAT", name, expiry.0.to_string().as_bytes()]);
                }
            }
        }
    }

    fn copy_log(&mut self, start: u64) -> Result<()> {
        let (mut batch, mut offset, mut greeted) = (Batch::new(), start, None::<Instant>);
        while !self.is_stopped() {
            let input = std::mem::take(&mut self.input);
            let used =
                batch.parse(&input, &LIMITS, usize::MAX).map_err(|e| anyhow::anyhow!("its log: {e:?}"))?;
            for command in (0..batch.len()).map(|i| batch.args(i, &input)) {
                if !SKIPPED.iter().any(|name| name.eq_ignore_ascii_case(command.at(0))) {
                    self.queue(&command.iter().collect::<Vec<_>>());
                }
            }
            self.input = input;
            self.input.drain(..used.consumed);
            self.complete()?;
            offset += used.consumed as u64;
            self.progress.next.store(offset + 1, Ordering::Release);
            if greeted.is_none_or(|at| at.elapsed() >= HEARTBEAT) {
                // The offset stays that of the snapshot, so that `WAIT` on the source does not count this copy.
                self.source.client().queue(&[b"REPLCONF", b"ACK", start.to_string().as_bytes()]);
                self.source.client().flush()?;
                // The target may close idle connections.
                self.queue(&[b"PING"]);
                self.complete()?;
                greeted = Some(Instant::now());
            }
            self.receive()?;
        }
        Ok(())
    }

    fn queue(&mut self, words: &[&[u8]]) {
        const SHOWN: usize = 100;
        let shown = words.iter().take(2).map(|word| word[..word.len().min(SHOWN)].escape_ascii().to_string());
        self.queued.push(shown.collect::<Vec<_>>().join(" "));
        self.target.queue(words);
    }

    /// Sends the queued commands, and checks their replies.
    fn complete(&mut self) -> Result<()> {
        // A node that refuses a command for its size replies before it closes the connection.
        let sent = self.target.flush();
        for command in self.queued.drain(..) {
            let reply =
                self.target.read().with_context(|| format!("the new primary does not reply to {command}"))?;
            if let Value::Error(why) = reply {
                bail!("the new primary refuses {command}: {}", String::from_utf8_lossy(&why));
            }
        }
        Ok(sent?)
    }
}

fn ignore_timeout(error: io::Error) -> Result<()> {
    match error.kind() {
        ErrorKind::WouldBlock | ErrorKind::Interrupted => Ok(()),
        ErrorKind::UnexpectedEof => bail!(CLOSED),
        _ => Err(error.into()),
    }
}

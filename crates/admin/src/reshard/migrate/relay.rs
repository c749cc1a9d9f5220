//! Copies one shard: receives the snapshot and the log of its primary like a replica, and sends both to the new primary as
//! commands. So the new shard replicates and commits them like any other writes.

use std::io::ErrorKind;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use tanist_client::{Client, Value};
use tanist_rdb::{Dumped, Dumps};
use tanist_resp::{Batch, Limits};

/// Time for which a read from the source blocks.
const POLL: Duration = Duration::from_millis(100);
/// Time between two signs of life.
const HEARTBEAT: Duration = Duration::from_millis(500);
const CHUNK: usize = 256 * 1024;
/// Length of the mark that ends a snapshot of unknown size.
const MARK: usize = 40;
/// Maximum length in bytes of a line before the snapshot.
const MAX_LINE: usize = 4096;
const LIMITS: Limits = Limits {
    max_multibulk: i32::MAX as usize,
    max_bulk: Limits::MAX_COMMAND,
    max_inline: MAX_LINE,
    unauthenticated: false,
};
/// Entries that change no data. A transaction may span slots, and no client sees the copy before it is complete.
const SKIPPED: [&[u8]; 6] = [b"PING", b"REPLCONF", b"MULTI", b"EXEC", b"PUBLISH", b"SPUBLISH"];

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
    source: Client,
    target: Client,
    progress: &'a Progress,
    /// Bytes from the source that are not used yet.
    input: Vec<u8>,
    /// The name and the first argument of each command that awaits its reply.
    queued: Vec<String>,
}

impl<'a> Relay<'a> {
    pub(super) fn new(source: Client, target: Client, progress: &'a Progress) -> Relay<'a> {
        Relay { source, target, progress, input: Vec::new(), queued: Vec::new() }
    }

    /// Runs until it is stopped. Returns the connection to the target, on which `WAIT` covers all that was sent.
    pub(super) fn run(mut self) -> Result<Client> {
        // Only the source's log removes expired data then.
        self.target.request(&["CLIENT", "IMPORT-SOURCE", "ON"])?;
        self.source.request(&["REPLCONF", "capa", "eof", "capa", "psync2"])?;
        // Valkey otherwise chooses a format without expiring fields. Redis refuses the option.
        self.source.call(&["REPLCONF", "version", "9.1.0"])?;
        self.source.queue(&[b"PSYNC", b"?", b"-1"]);
        self.source.flush()?;
        self.source.set_timeout(Some(POLL))?;
        let reply = self.line()?;
        let start = reply.strip_prefix("+FULLRESYNC ").and_then(|rest| rest.split(' ').nth(1)?.parse().ok());
        let start = start.with_context(|| format!("it refuses PSYNC: {}", reply.trim_start_matches('-')))?;
        self.copy_snapshot()?;
        self.copy_log(start)?;
        Ok(self.target)
    }

    fn is_stopped(&self) -> bool {
        self.progress.stop.load(Ordering::Relaxed)
    }

    /// Adds the bytes that arrive within a short time to the input.
    fn receive(&mut self) -> Result<()> {
        let known = self.input.len();
        self.input.resize(known + CHUNK, 0);
        let result = self.source.stream().read(&mut self.input[known..]);
        self.input.truncate(known + result.as_ref().map_or(0, |count| *count));
        match result {
            Ok(0) => bail!(
                "it has closed the connection. Its log has the reason, such as a failover or its \
                 client-output-buffer-limit for replicas"
            ),
            Err(e) if !matches!(e.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => Err(e.into()),
            _ => Ok(()),
        }
    }

    /// Like [`Relay::receive`], for input without which the copy is incomplete.
    fn receive_more(&mut self) -> Result<()> {
        ensure!(!self.is_stopped(), "stopped");
        self.receive()
    }

    /// Returns the next line that is not empty. The source sends empty ones while it prepares the snapshot.
    fn line(&mut self) -> Result<String> {
        loop {
            let Some(end) = self.input.iter().position(|byte| *byte == b'\n') else {
                ensure!(self.input.len() <= MAX_LINE, "its reply to PSYNC is invalid");
                self.receive_more()?;
                continue;
            };
            let line = String::from_utf8_lossy(self.input.drain(..=end).as_slice()).trim().to_owned();
            if !line.is_empty() {
                return Ok(line);
            }
        }
    }

    fn copy_snapshot(&mut self) -> Result<()> {
        let mark = if self.line()?.starts_with("$EOF:") { MARK } else { 0 };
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
            if let Some(rest) = dumps.rest().and_then(|rest| rest.get(mark..)) {
                self.input = rest.to_vec();
                return Ok(());
            }
            self.receive_more()?;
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
                self.source.queue(&[b"REPLCONF", b"ACK", start.to_string().as_bytes()]);
                self.source.flush()?;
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

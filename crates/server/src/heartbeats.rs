//! Answers `TANIST HEARTBEAT` on a thread of its own. That thread never takes the node's lock, touches no file and makes no
//! TLS handshake, so it replies whatever the node is doing, and sentinels can tell a busy node from a silent host.
//!
//! The node runs the first heartbeat of a connection like any command, which checks the login and the permission.

use crate::start::runtime;
use std::collections::VecDeque;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tanist_protocol::Request;
use tanist_protocol::session::ClientId;
use tanist_resp::{Batch, Limits, Proto, Reply};
use tanist_runtime::Clock;
use tanist_runtime::stream::Stream;
use tanist_types::Mono;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinHandle;

/// With more connections, the oldest one is closed. They do not count for `maxclients`.
const MAX_CONNECTIONS: usize = 32;
/// A connection is closed if this many bytes are no complete request.
const MAX_REQUEST: usize = 1024;
const ONLY_HEARTBEATS: &[u8] = b"-ERR this connection serves only TANIST HEARTBEAT\r\n";

/// Since when the node has been running its current step, or a script that takes many steps.
#[derive(Debug, Default)]
pub(crate) struct Busy {
    /// In nanoseconds; 0 between two steps.
    since: AtomicU64,
    /// The client of a proxy whose request that is, or 0.
    client: AtomicU64,
}

impl Busy {
    #[inline]
    pub(crate) fn begin(&self, now: Mono) {
        if self.since.load(Ordering::Relaxed) == 0 {
            self.since.store(now.nanos(), Ordering::Relaxed);
        }
    }

    #[inline]
    pub(crate) fn end(&self) {
        self.since.store(0, Ordering::Relaxed);
        self.client.store(0, Ordering::Relaxed);
    }

    #[inline]
    pub(crate) fn note_client(&self, client: ClientId) {
        self.client.store(client.0, Ordering::Relaxed);
    }

    pub(crate) fn client(&self) -> Option<ClientId> {
        Some(self.client.load(Ordering::Relaxed)).filter(|id| *id > 0).map(ClientId)
    }

    pub(crate) fn since(&self) -> Option<Mono> {
        Some(self.since.load(Ordering::Relaxed)).filter(|nanos| *nanos > 0).map(Mono::from_nanos)
    }

    fn duration(&self, now: Mono) -> Duration {
        self.since().map_or(Duration::ZERO, |since| now.since(since))
    }
}

/// The thread, which starts with its first connection.
#[derive(Debug, Default)]
pub(crate) struct Heartbeats {
    pub(crate) busy: Arc<Busy>,
    thread: Mutex<Option<UnboundedSender<Stream>>>,
}

impl Heartbeats {
    /// Takes over a connection. Without a thread it is closed, and the sentinel tries again.
    pub(crate) fn adopt(&self, stream: Stream, clock: Clock) {
        let mut thread = self.thread.lock().unwrap_or_else(PoisonError::into_inner);
        if thread.as_ref().is_none_or(UnboundedSender::is_closed) {
            *thread = self
                .start(clock)
                .inspect_err(|error| tracing::warn!("No thread for heartbeats: {error}"))
                .ok();
        }
        if let Some(thread) = &*thread {
            let _ = thread.send(stream);
        }
    }

    fn start(&self, clock: Clock) -> io::Result<UnboundedSender<Stream>> {
        let (sender, streams) = unbounded_channel();
        let busy = self.busy.clone();
        let run = move || runtime().map(|runtime| runtime.block_on(accept(streams, busy, clock)));
        std::thread::Builder::new().name("heartbeats".into()).spawn(run)?;
        Ok(sender)
    }
}

async fn accept(mut streams: UnboundedReceiver<Stream>, busy: Arc<Busy>, clock: Clock) {
    let mut tasks: VecDeque<JoinHandle<io::Result<()>>> = VecDeque::new();
    while let Some(stream) = streams.recv().await {
        tasks.retain(|task| !task.is_finished());
        if tasks.len() == MAX_CONNECTIONS {
            tasks.pop_front().inspect(JoinHandle::abort);
        }
        tasks.push_back(tokio::task::spawn_local(serve(stream, busy.clone(), clock)));
    }
}

async fn serve(mut stream: Stream, busy: Arc<Busy>, clock: Clock) -> io::Result<()> {
    stream.move_to_this_thread()?;
    let (mut input, mut output, mut batch) = (Vec::new(), Vec::new(), Batch::new());
    let mut piece = [0; MAX_REQUEST];
    loop {
        let received = stream.read(&mut piece).await?;
        input.extend_from_slice(&piece[..received]);
        let is_valid = answer(&mut batch, &mut input, busy.duration(clock.mono()), &mut output);
        stream.write_all(&output).await?;
        stream.flush().await?;
        output.clear();
        if received == 0 || !is_valid {
            return stream.shutdown().await;
        }
    }
}

/// Answers the complete requests, and removes them from `input`. Returns whether the connection stays open.
fn answer(batch: &mut Batch, input: &mut Vec<u8>, busy: Duration, output: &mut Vec<u8>) -> bool {
    let mut is_valid = batch.parse(input, &Limits::default(), usize::MAX).is_ok();
    for i in 0..batch.len() {
        let words: Vec<&[u8]> = batch.args(i, input).iter().collect();
        is_valid &= words.split_first().is_some_and(|(name, args)| {
            name.eq_ignore_ascii_case(b"tanist") && Request::parse(args) == Ok(Request::Heartbeat)
        });
        if is_valid {
            Reply::new(output, Proto::Resp2).int(i64::try_from(busy.as_millis()).unwrap_or(i64::MAX));
        }
    }
    input.drain(..batch.consumed());
    batch.reset();
    is_valid &= input.len() < MAX_REQUEST;
    if !is_valid {
        output.extend_from_slice(ONLY_HEARTBEATS);
    }
    is_valid
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the output for these pieces of input, and whether the connection is still open.
    fn answered(pieces: &[&[u8]]) -> (String, bool) {
        let (mut batch, mut input, mut output) = (Batch::new(), Vec::new(), Vec::new());
        let is_open = pieces.iter().all(|piece| {
            input.extend_from_slice(piece);
            answer(&mut batch, &mut input, Duration::from_millis(7), &mut output)
        });
        (String::from_utf8(output).unwrap(), is_open)
    }

    #[test]
    fn requests_are_answered_however_they_are_split() {
        let two = b"*2\r\n$6\r\nTANIST\r\n$9\r\nHEARTBEAT\r\ntanist heartbeat\r\n";
        for at in 0..two.len() {
            assert_eq!(answered(&[&two[..at], &two[at..]]), (":7\r\n:7\r\n".into(), true), "{at}");
        }
    }

    #[test]
    fn anything_else_ends_the_connection() {
        for input in [&b"GET a\r\n"[..], b"TANIST STATUS\r\n", b"*x\r\n", &[b'a'; MAX_REQUEST]] {
            let (output, is_open) = answered(&[input]);
            assert!(!is_open && output.starts_with("-ERR this connection"), "{output}");
        }
    }
}

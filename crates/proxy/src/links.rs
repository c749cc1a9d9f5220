//! The two connections of the proxy itself to the primary. One carries the confirmations of all sessions. On the other, the node
//! reports the client whose request stalls or crashes it.

use std::convert::Infallible;
use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tanist_protocol::Address;
use tanist_protocol::session::{Confirm, WATCH};
use tanist_proxy_core::Suspects;
use tanist_runtime::stream::Stream;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::Shared;
use crate::clients::connector;
use crate::counts::Count;
use crate::session::{DIAL_TIMEOUT, MAX_PAUSE, MIN_PAUSE, replacement};

/// A confirmation for which no write waits is sent together with those of this time.
const BATCH_TIME: Duration = Duration::from_millis(10);
/// Maximum number of confirmations that wait for a primary. Without them, it only frees replies later.
const MAX_QUEUED: usize = 100_000;
/// So many are sent before their replies are read, which must fit into the sockets.
const MAX_BATCH: usize = 1000;

/// What the sessions share with these connections.
#[derive(Default)]
pub(crate) struct Links {
    suspects: Mutex<Suspects>,
    queue: Mutex<Vec<Confirm>>,
    has_queued: Notify,
    is_awaited: Notify,
    /// 1 while the connection for confirmations is open.
    open: Count,
}

impl Links {
    pub(crate) fn suspects(&self) -> MutexGuard<'_, Suspects> {
        self.suspects.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn queue(&self) -> MutexGuard<'_, Vec<Confirm>> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn can_confirm(&self) -> bool {
        self.open.get() > 0
    }

    /// Queues a confirmation. It is sent at once if a write awaits it.
    pub(crate) fn confirm(&self, confirmation: Confirm, is_awaited: bool) {
        let mut queue = self.queue();
        if is_awaited || queue.len() < MAX_QUEUED {
            queue.push(confirmation);
        }
        self.has_queued.notify_one();
        if is_awaited {
            self.is_awaited.notify_one();
        }
    }

    /// Waits for the next confirmations. They stay in the queue if the future is dropped.
    async fn next_batch(&self) -> Vec<Confirm> {
        while self.queue().is_empty() {
            self.has_queued.notified().await;
        }
        let _ = timeout(BATCH_TIME, self.is_awaited.notified()).await;
        std::mem::take(&mut self.queue())
    }
}

/// Keeps both connections to whichever node is the primary.
pub(crate) async fn run(shared: &Shared) -> Infallible {
    let mut primary = shared.follower.primary.subscribe();
    loop {
        let address = primary.borrow_and_update().clone();
        if let Some(address) = address.as_ref().filter(|_| shared.keeps_sessions) {
            tokio::select! {
                biased;
                _ = keep(shared, || read_reports(address, shared)) => {}
                _ = keep(shared, || send_confirmations(address, shared)) => {}
                () = replacement(&mut primary, Some(address)) => {}
            }
            shared.links.suspects().disconnected(shared.follower.clock.mono());
        } else {
            let _ = primary.changed().await;
        }
    }
}

async fn connect(node: &Address, shared: &Shared) -> io::Result<Stream> {
    timeout(DIAL_TIMEOUT, connector(shared).connect(&node.host, node.port)).await?
}

/// Opens a connection again whenever it has ended, so that the clients do not take all of `maxclients` meanwhile. The sessions
/// report why a node cannot be reached.
async fn keep<F: Future<Output = io::Result<Infallible>>>(
    shared: &Shared,
    serve: impl Fn() -> F,
) -> Infallible {
    let (clock, mut pause) = (shared.follower.clock, MIN_PAUSE);
    loop {
        let began = clock.mono();
        let Err(_) = serve().await;
        pause = if clock.mono().since(began) > MAX_PAUSE { MIN_PAUSE } else { MAX_PAUSE.min(2 * pause) };
        sleep(pause).await;
    }
}

/// A server that does not know the command replies with an error. Its connection stays open too, and ends when it is upgraded.
async fn read_reports(node: &Address, shared: &Shared) -> io::Result<Infallible> {
    let (mut stream, mut input) = (connect(node, shared).await?, [0; 256]);
    stream.write_all(WATCH).await?;
    stream.flush().await?;
    loop {
        let (read, now) = (read_some(&mut stream, &mut input).await, shared.follower.clock.mono());
        let mut suspects = shared.links.suspects();
        let count = read.inspect_err(|_| suspects.disconnected(now))?;
        suspects.node_sent(&input[..count], now);
    }
}

async fn send_confirmations(node: &Address, shared: &Shared) -> io::Result<Infallible> {
    let (mut stream, mut input) = (connect(node, shared).await?, [0; 256]);
    let _counted = shared.links.open.enter();
    loop {
        let queued = tokio::select! {
            queued = shared.links.next_batch() => queued,
            read = read_some(&mut stream, &mut input) => {
                let text = String::from_utf8_lossy(&input[..read?]);
                let error = io::Error::other(format!("it has refused a connection of the proxy itself: {}", text.trim_end()));
                shared.note_failure(&error);
                return Err(error);
            }
        };
        for batch in queued.chunks(MAX_BATCH) {
            timeout(DIAL_TIMEOUT, exchange(&mut stream, batch)).await??;
        }
    }
}

/// Sends confirmations, and reads their replies, each of which is one line.
async fn exchange(stream: &mut Stream, batch: &[Confirm]) -> io::Result<()> {
    let (mut commands, mut input, mut replies) = (Vec::new(), [0; 1024], 0);
    batch.iter().for_each(|confirmation| confirmation.put(&mut commands));
    stream.write_all(&commands).await?;
    stream.flush().await?;
    while replies < batch.len() {
        let count = read_some(stream, &mut input).await?;
        replies += input[..count].iter().filter(|byte| **byte == b'\n').count();
    }
    Ok(())
}

async fn read_some(stream: &mut Stream, input: &mut [u8]) -> io::Result<usize> {
    Some(stream.read(input).await?).filter(|count| *count > 0).ok_or(io::ErrorKind::UnexpectedEof.into())
}

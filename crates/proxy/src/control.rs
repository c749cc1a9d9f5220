//! The connections of the proxy itself to the primary. Each thread has one for the confirmations of its sessions. On another, the
//! node reports the client whose request stalls or crashes it.

use std::cell::RefCell;
use std::io;
use std::sync::Mutex;
use std::time::Duration;

use tanist_link::Transport;
use tanist_protocol::Address;
use tanist_protocol::session::{Confirm, WATCH};
use tanist_proxy_core::{Interruption, Session, Suspects};
use tanist_types::Mono;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::clients::connector;
use crate::counts::Count;
use crate::dialer::Dialer;
use crate::follower::Follower;
use crate::relaying::{DIAL_TIMEOUT, MAX_PAUSE, MIN_PAUSE};
use crate::workers::Worker;
use crate::{Shared, lock};

/// A confirmation for which no write waits is sent together with those of this time.
const BATCH_TIME: Duration = Duration::from_millis(10);
/// Maximum number of confirmations that wait for a primary. Without them, it only frees replies later.
const MAX_QUEUED: usize = 100_000;
/// So many are sent before their replies are read, which must fit into the sockets.
const MAX_BATCH: usize = 1000;

/// The confirmations of the sessions of one thread.
#[derive(Default)]
pub(crate) struct Confirmations {
    queue: RefCell<Vec<Confirm>>,
    has_queued: Notify,
    is_awaited: Notify,
    /// 1 while their connection is open.
    open: Count,
}

impl Confirmations {
    /// Queues the confirmation of a session that is due. Fails if a write awaits it and it cannot be sent: resuming the session
    /// has the same effect.
    pub(crate) fn confirm_due(&self, session: &mut Session, now: Mono) -> Result<(), Interruption> {
        let is_awaited = session.is_write_waiting();
        // The first time, their connection may only be opening.
        if is_awaited && session.confirmation_due() > Some(Mono::ZERO) && self.open.get() == 0 {
            return Err(Interruption::Lost);
        }
        self.confirm(session.take_confirmation(now), is_awaited);
        Ok(())
    }

    /// Queues a confirmation. It is sent at once if a write awaits it.
    pub(crate) fn confirm(&self, confirmation: Confirm, is_awaited: bool) {
        let mut queue = self.queue.borrow_mut();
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
        while self.queue.borrow().is_empty() {
            self.has_queued.notified().await;
        }
        let _ = timeout(BATCH_TIME, self.is_awaited.notified()).await;
        self.queue.take()
    }
}

/// Sends the confirmations of a thread to whichever node is the primary. Their channel also keeps the link of that thread open.
pub(crate) async fn confirm(follower: &Follower, worker: &Worker) -> ! {
    follow(
        follower,
        &worker.shared,
        async |node| send_confirmations(node, worker, &worker.confirmations).await,
        || {},
    )
    .await
}

/// Reads the reports of whichever node is the primary.
pub(crate) async fn watch(follower: &Follower, shared: &Shared) -> ! {
    let disconnected = || lock(&shared.suspects).disconnected(shared.clock.mono());
    follow(follower, shared, async |node| read_reports(node, shared, &shared.suspects).await, disconnected)
        .await
}

/// Keeps a connection to each primary in turn, and calls `left` after each.
async fn follow(
    follower: &Follower,
    shared: &Shared,
    serve: impl AsyncFn(&Address) -> io::Result<!>,
    left: impl Fn(),
) -> ! {
    let mut primary = follower.primary.subscribe();
    loop {
        let address = primary.borrow_and_update().clone();
        if let Some(address) = address.as_ref().filter(|_| shared.keeps_sessions) {
            tokio::select! {
                biased;
                _ = keep(shared, || serve(address)) => {}
                _ = primary.wait_for(|named| named.as_ref().is_some_and(|named| named != address)) => {}
            }
            left();
        } else {
            let _ = primary.changed().await;
        }
    }
}

/// Opens a connection again whenever it has ended, so that the clients do not take all of `maxclients` meanwhile. The sessions
/// report why a node cannot be reached.
pub(crate) async fn keep<F: Future<Output = io::Result<!>>>(shared: &Shared, serve: impl Fn() -> F) -> ! {
    let (clock, mut pause) = (shared.clock, MIN_PAUSE);
    loop {
        let began = clock.mono();
        let Err(_) = serve().await;
        pause = if clock.mono().since(began) > MAX_PAUSE { MIN_PAUSE } else { MAX_PAUSE.min(2 * pause) };
        sleep(pause).await;
    }
}

/// A server that does not know the command replies with an error. Its connection stays open too, and ends when it is upgraded.
pub(crate) async fn read_reports(
    node: &Address,
    shared: &Shared,
    suspects: &Mutex<Suspects>,
) -> io::Result<!> {
    let (mut stream, mut input) =
        (timeout(DIAL_TIMEOUT, connector(shared).connect(&node.host, node.port)).await??, [0; 256]);
    stream.write_all(WATCH).await?;
    stream.flush().await?;
    loop {
        let (read, now) = (read_some(&mut stream, &mut input).await, shared.clock.mono());
        let mut suspects = lock(suspects);
        let count = read.inspect_err(|_| suspects.disconnected(now))?;
        suspects.node_sent(&input[..count], now);
    }
}

pub(crate) async fn send_confirmations(
    node: &Address,
    worker: &Worker,
    confirmations: &Confirmations,
) -> io::Result<!> {
    let (Worker { shared, pool, .. }, mut input) = (worker, [0; 256]);
    let dialer = Dialer { connector: connector(shared), entry: None };
    let mut stream = timeout(DIAL_TIMEOUT, dialer.open_shared(node, pool)).await??;
    let _counted = confirmations.open.enter();
    loop {
        let queued = tokio::select! {
            queued = confirmations.next_batch() => queued,
            read = read_some(&mut stream, &mut input) => {
                let text = String::from_utf8_lossy(&input[..read?]);
                let error = io::Error::other(format!("it has refused a connection of the proxy itself: {}", text.trim_end()));
                shared.note_failure(node, &error);
                return Err(error);
            }
        };
        for batch in queued.chunks(MAX_BATCH) {
            timeout(DIAL_TIMEOUT, exchange(&mut stream, batch)).await??;
        }
    }
}

/// Sends confirmations, and reads their replies, each of which is one line.
async fn exchange(stream: &mut Transport, batch: &[Confirm]) -> io::Result<()> {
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

pub(crate) async fn read_some(stream: &mut (impl AsyncRead + Unpin), input: &mut [u8]) -> io::Result<usize> {
    Some(stream.read(input).await?).filter(|count| *count > 0).ok_or(io::ErrorKind::UnexpectedEof.into())
}

//! Serves `TANIST WATCH`: reports to proxies which of their clients stalls or crashes the node, so that they do not send its
//! request to the next primary (PS21).
//!
//! A thread of its own does that, because the I/O threads wait for the node meanwhile. The connections stay sessions of the node,
//! so they count for `maxclients`.

use crate::heartbeats::Busy;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;
use tanist_protocol::session::ClientId;
use tanist_runtime::stream::Stream;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::runtime::{Builder, LocalOptions};
use tokio::sync::{mpsc, oneshot, watch};

/// Time between two checks of the node.
const INTERVAL: Duration = Duration::from_millis(50);
/// A client is reported when so many further checks have found the same step. They are counted, because a time in which the
/// whole process is stopped is not the fault of a request.
const MIN_CHECKS: u32 = 4;
/// A crash waits at most so many milliseconds for its report.
const CRASH_TIMEOUT_MS: u32 = 200;

/// A signal handler has no other way to reach the node and the thread.
static BUSY: OnceLock<Arc<Busy>> = OnceLock::new();
/// A crash waits for its report.
static IS_CRASHING: AtomicBool = AtomicBool::new(false);

/// A connection, and a channel that either thread closes to end it.
type Watcher = (Stream, oneshot::Sender<()>);

/// The thread, which starts with its first connection.
#[derive(Debug, Default)]
pub(crate) struct Watchers {
    thread: Mutex<Option<mpsc::UnboundedSender<Watcher>>>,
}

impl Watchers {
    /// Takes over a connection. The result completes when that has ended, and ends it when it is dropped.
    pub(crate) fn adopt(&self, stream: Stream, busy: &Arc<Busy>) -> oneshot::Receiver<()> {
        let mut thread = self.thread.lock().unwrap_or_else(PoisonError::into_inner);
        if thread.as_ref().is_none_or(mpsc::UnboundedSender::is_closed) {
            *thread = start(busy).inspect_err(|error| tracing::warn!("No thread for proxies: {error}")).ok();
        }
        let (sender, receiver) = oneshot::channel();
        if let Some(thread) = &*thread {
            let _ = thread.send((stream, sender));
        }
        receiver
    }
}

fn start(busy: &Arc<Busy>) -> io::Result<mpsc::UnboundedSender<Watcher>> {
    let ((sender, watchers), own) = (mpsc::unbounded_channel(), Arc::clone(busy));
    let run = move || {
        let runtime = Builder::new_current_thread().enable_all().build_local(LocalOptions::default());
        runtime.map(|runtime| runtime.block_on(check(watchers, &own)))
    };
    std::thread::Builder::new().name("watchers".into()).spawn(run)?;
    if BUSY.set(Arc::clone(busy)).is_ok() {
        tanist_runtime::crash::call_first(await_report);
    }
    Ok(sender)
}

/// Runs in the signal handler of a crash.
fn await_report() {
    if BUSY.get().is_some_and(|busy| busy.client().is_some()) {
        IS_CRASHING.store(true, Ordering::SeqCst);
        for _ in (0..CRASH_TIMEOUT_MS).take_while(|_| IS_CRASHING.load(Ordering::SeqCst)) {
            std::thread::sleep(Duration::from_millis(1));
        }
    }
}

/// Accepts connections, and checks the node while there are any.
async fn check(mut watchers: mpsc::UnboundedReceiver<Watcher>, busy: &Busy) {
    let (suspect, mut step, mut checks) = (watch::Sender::new(None), None, 0);
    let mut timer = tokio::time::interval(INTERVAL);
    timer.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            watcher = watchers.recv() => {
                let Some(watcher) = watcher else { return };
                tokio::task::spawn_local(serve(watcher, suspect.subscribe()));
            }
            _ = timer.tick(), if suspect.receiver_count() > 0 => {
                checks = if std::mem::replace(&mut step, busy.since()) == step { MIN_CHECKS.min(checks + 1) } else { 0 };
                let is_crashing = IS_CRASHING.load(Ordering::SeqCst);
                let client = busy.client().filter(|_| is_crashing || checks == MIN_CHECKS);
                suspect.send_if_modified(|reported| std::mem::replace(reported, client) != client);
                if is_crashing {
                    // The other tasks write the report meanwhile.
                    tokio::time::sleep(Duration::from_millis(1)).await;
                    IS_CRASHING.store(false, Ordering::SeqCst);
                    tokio::time::sleep(INTERVAL).await;
                }
            }
        }
    }
}

async fn serve(
    (mut stream, mut end): Watcher,
    mut suspect: watch::Receiver<Option<ClientId>>,
) -> io::Result<()> {
    stream.move_to_this_thread()?;
    loop {
        let report = format!(":{}\r\n", suspect.borrow_and_update().map_or(0, |client| client.0));
        let send = async {
            stream.write_all(report.as_bytes()).await?;
            stream.flush().await?;
            // A proxy sends nothing more, so any input ends the connection.
            tokio::select! {
                changed = suspect.changed() => Ok::<_, io::Error>(changed.is_ok()),
                _ = stream.read_u8() => Ok(false),
            }
        };
        tokio::select! {
            continues = send => if !continues? { return Ok(()) },
            () = end.closed() => return Ok(()),
        }
    }
}

//! Runs TLS handshakes on threads of their own.
//!
//! A handshake with a large RSA key takes milliseconds. After a failover, hundreds arrive at once; on the thread that serves
//! connections they would delay all replies for seconds, and sentinels would take the process for dead.
//!
//! A socket stays registered with the runtime that created it. That runtime wakes the handshake on its thread.

use crate::affinity::{self, Work};
use std::pin::Pin;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::{io, thread};
use tokio::runtime::{Builder, Handle};
use tokio::task::JoinHandle;

/// Maximum number of threads for accepted connections.
const MAX_THREADS: usize = 4;

/// Which side opened the connection. The links of a process do not queue behind its clients.
#[derive(Clone, Copy, Debug)]
pub(super) enum Side {
    Accepted,
    Opened,
}

impl Side {
    /// Returns a thread's runtime; `None` if no thread could be started. The threads start with the first handshake.
    fn runtime(self) -> Option<&'static Handle> {
        static OPENED: LazyLock<Option<Handle>> = LazyLock::new(|| start_thread().ok());
        static ACCEPTED: LazyLock<Vec<Handle>> = LazyLock::new(|| {
            let cores = thread::available_parallelism().map_or(1, usize::from);
            (0..(cores / 2).clamp(1, MAX_THREADS)).filter_map(|_| start_thread().ok()).collect()
        });
        static NEXT: AtomicUsize = AtomicUsize::new(0);
        match self {
            Side::Opened => OPENED.as_ref(),
            Side::Accepted => ACCEPTED.get(NEXT.fetch_add(1, Ordering::Relaxed).checked_rem(ACCEPTED.len())?),
        }
    }
}

fn start_thread() -> io::Result<Handle> {
    let (sender, started) = std::sync::mpsc::channel();
    // A runtime must not be dropped within another one, so the new thread builds it.
    thread::Builder::new().name("tls".into()).spawn(move || {
        affinity::enter(Work::Background);
        let runtime = Builder::new_current_thread().build();
        if let Ok(runtime) = runtime
            && sender.send(runtime.handle().clone()).is_ok()
        {
            runtime.block_on(std::future::pending::<()>());
        }
    })?;
    started.recv().map_err(io::Error::other)
}

/// A handshake. It begins when it is first polled, so a refused connection costs none. Dropping it closes the connection.
#[derive(Debug)]
pub struct Handshake<F: Future> {
    side: Side,
    /// The handshake until it moves to a thread. Without threads, it runs here.
    local: Option<F>,
    task: Option<JoinHandle<F::Output>>,
}

impl<F: Future> Handshake<F> {
    pub(super) fn new(side: Side, handshake: F) -> Handshake<F> {
        Handshake { side, local: Some(handshake), task: None }
    }
}

impl<F: Future<Output: Send> + Send + Unpin + 'static> Future for Handshake<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let this = self.get_mut();
        if this.local.is_some()
            && let Some(runtime) = this.side.runtime()
        {
            this.task = this.local.take().map(|handshake| runtime.spawn(handshake));
        }
        match (&mut this.local, &mut this.task) {
            (Some(handshake), _) => Pin::new(handshake).poll(cx),
            // Only `drop` cancels the task, so an error is a panic.
            (None, Some(task)) => Pin::new(task)
                .poll(cx)
                .map(|result| result.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))),
            (None, None) => unreachable!("a handshake is here or on a thread"),
        }
    }
}

impl<F: Future> Drop for Handshake<F> {
    fn drop(&mut self) {
        if let Some(task) = &self.task {
            task.abort();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::poll_fn;
    use tokio::sync::oneshot;

    #[tokio::test]
    async fn busy_handshake_delays_neither_its_caller_nor_opened_connections() {
        let (release, released) = std::sync::mpsc::channel();
        let busy = Handshake::new(Side::Accepted, poll_fn(move |_| Poll::Ready(released.recv().is_ok())));
        let others = async {
            Handshake::new(Side::Opened, std::future::ready(())).await;
            release.send(()).unwrap();
        };
        assert!(tokio::join!(biased; busy, others).0);
    }

    #[tokio::test]
    async fn dropped_handshake_releases_its_connection() {
        let (connection, closed) = oneshot::channel::<()>();
        let mut handshake = Handshake::new(
            Side::Opened,
            poll_fn(move |_| {
                let _open = &connection;
                Poll::<()>::Pending
            }),
        );
        assert!(poll_fn(|cx| Poll::Ready(Pin::new(&mut handshake).poll(cx))).await.is_pending());
        drop(handshake);
        assert!(closed.await.is_err());
    }
}

//! The connection to the primary and its unsent bytes, which two threads share.
//!
//! The task of the link does not run while the node applies a long write, or while its thread serves a long queue of
//! clients. A thread of its own then sends the node's busy notice, so that the primary can tell this replica from a silent
//! one (BU1). That thread never takes the node's lock, and the task never keeps this lock while it calls the node.

use crate::shared_node::SharedNode;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use tanist_runtime::affinity::{self, Work};
use tanist_runtime::stream::Stream;

/// Time between two notices. A primary with witnesses waits only 350 ms for the first.
const PERIOD: Duration = Duration::from_millis(100);
/// A shorter step needs no notice.
const MIN_BUSY: Duration = Duration::from_millis(50);

#[derive(Clone, Default)]
pub(crate) struct SharedWire(Arc<Mutex<Wire>>);

#[derive(Default)]
pub(crate) struct Wire {
    pub(crate) stream: Option<Stream>,
    /// Data to send; `written` bytes of it have been sent.
    output: Vec<u8>,
    written: usize,
    /// The busy notice if the primary accepts one, and the task that sends what the socket does not take at once.
    pub(crate) notice: Option<(&'static [u8], Waker)>,
}

impl SharedWire {
    #[inline]
    pub(crate) fn lock(&self) -> MutexGuard<'_, Wire> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts the thread that sends the notices.
    pub(crate) fn start_notices(&self, shared: Arc<SharedNode>) {
        let wire = self.clone();
        let run = move || {
            affinity::enter(Work::Background);
            while shared.status().is_none() {
                std::thread::sleep(PERIOD);
                if is_busy(&shared) {
                    wire.lock().send_notice();
                }
            }
        };
        if let Err(error) = std::thread::Builder::new().name("busy-notices".into()).spawn(run) {
            tracing::warn!(
                "No thread for busy notices, so the primary takes a long command for silence: {error}"
            );
        }
    }
}

/// Whether the node is working, and has been for a while. A thread that only waits for its disk is not busy.
fn is_busy(shared: &SharedNode) -> bool {
    let now = shared.clock().mono();
    let is_late = |since| now.since(since) >= MIN_BUSY || shared.overload.unread_since(now).is_some();
    shared.heartbeats.busy.since().is_some_and(is_late)
}

impl Wire {
    /// Appends to the output.
    pub(crate) fn send(&mut self, bytes: Vec<u8>) {
        if self.output.is_empty() {
            self.output = bytes;
        } else {
            self.output.extend_from_slice(&bytes);
        }
    }

    fn send_notice(&mut self) {
        let Some((notice, task)) = self.notice.clone() else { return };
        if self.output.is_empty() {
            self.output.extend_from_slice(notice);
        }
        self.flush(&mut Context::from_waker(&task));
    }

    pub(crate) fn poll_read(&mut self, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        self.stream.as_mut().map_or(Poll::Pending, |stream| stream.poll_read(cx, buffer))
    }

    /// Sends the output, or drops it if that fails. Only reading ends a connection, because the socket may still have entries.
    pub(crate) fn flush(&mut self, cx: &mut Context<'_>) {
        let Some(stream) = &mut self.stream else { return };
        while self.written < self.output.len() {
            match stream.poll_write(cx, &self.output[self.written..]) {
                Poll::Pending => return,
                Poll::Ready(Ok(n)) => self.written += n,
                Poll::Ready(Err(_)) => break,
            }
        }
        self.output.clear();
        self.written = 0;
        if stream.has_unsent() {
            let _ = stream.poll_flush(cx);
        }
    }
}

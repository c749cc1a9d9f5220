//! What the relays for groups and for clusters have in common.

use std::cell::RefCell;
use std::io;
use std::task::{Context, Poll};
use std::time::Duration;

use tanist_link::Transport;
use tanist_proxy_core::{End, Interruption};

use crate::{Shared, reasons};

/// With so many bytes of requests and replies in all clients, the proxy stops keeping more.
pub(crate) const MAX_BUFFERED: usize = 64 << 20;
/// Time for one attempt to connect. The kernel would repeat it ever more rarely.
pub(crate) const DIAL_TIMEOUT: Duration = Duration::from_secs(5);
/// The limits of the pause between two attempts.
pub(crate) const MIN_PAUSE: Duration = Duration::from_millis(3);
pub(crate) const MAX_PAUSE: Duration = Duration::from_millis(500);
/// The minimum pause after a failed connection, for each client that waits. Otherwise their attempts would keep the proxy busy when
/// the next primary appears.
const PAUSE_PER_CLIENT: Duration = Duration::from_micros(30);

thread_local! {
    /// All connections read into one buffer, so that an idle one needs none.
    pub(crate) static INPUT: RefCell<Vec<u8>> = RefCell::new(vec![0; 64 << 10]);
}

impl Shared {
    /// Returns the pause before another attempt with the same node. It grows by a tenth.
    pub(crate) fn next_pause(&self, last: Duration, why: Interruption) -> Duration {
        let crowd = if why == Interruption::Lost { self.counts.held.get() as u32 } else { 0 };
        (last + last / 10).max(crowd * PAUSE_PER_CLIENT).clamp(MIN_PAUSE, MAX_PAUSE)
    }

    /// Reports why the proxy closes a client, and how many replies that has abandoned. Of many equal messages, only a few are printed.
    pub(crate) fn report_end(&self, end: End, abandoned: usize) {
        if let Some(reason) = reasons::of_end(end)
            && let count = self.counts.note_closed(reason)
            && count.is_power_of_two()
        {
            let (cause, label) = (reason.cause, reason.label);
            self.log(format_args!("closed a connection because {cause} ({label}, {count} so far)"));
        }
        let total = self.counts.abandoned.add(abandoned);
        if total.checked_ilog2() != (total - abandoned).checked_ilog2() {
            self.log(format_args!(
                "a client has left before the replies to {abandoned} of its commands, which have run ({total} so far). An element \
                 that they have popped is lost; set the timeout of its library above the time of a failover"
            ));
        }
    }
}

/// Writes as much as the socket accepts.
#[inline]
pub(crate) fn write(stream: &mut Transport, bytes: &[u8], cx: &mut Context<'_>) -> io::Result<usize> {
    let written = if bytes.is_empty() { Poll::Pending } else { stream.poll_write(cx, bytes)? };
    if stream.has_unsent() {
        let _ = stream.poll_flush(cx)?;
    }
    Ok(if let Poll::Ready(count) = written { count } else { 0 })
}

//! The limits, the timer and the reports that the relays for groups and for clusters share.

use std::cell::RefCell;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tanist_link::Transport;
use tanist_proxy_core::End;
use tanist_runtime::clock::Clock;
use tanist_types::Mono;
use tokio::time::{Sleep, sleep};

use crate::{Shared, reasons};

/// With so many bytes of requests and replies in all clients, the proxy stops keeping more.
pub(crate) const MAX_BUFFERED: usize = 64 << 20;
/// Time for one attempt to connect. The kernel would repeat it ever more rarely.
pub(crate) const DIAL_TIMEOUT: Duration = Duration::from_secs(5);
/// The limits of the pause between two attempts.
pub(crate) const MIN_PAUSE: Duration = Duration::from_millis(3);
pub(crate) const MAX_PAUSE: Duration = Duration::from_millis(500);

thread_local! {
    /// All connections read into one buffer, so that an idle one needs none.
    pub(crate) static INPUT: RefCell<Vec<u8>> = RefCell::new(vec![0; 64 << 10]);
}

impl Shared {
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

/// The timer of one client. It runs until something may be due, and is not moved for each command.
#[derive(Default)]
pub(crate) struct Alarm(Option<(Mono, Pin<Box<Sleep>>)>);

impl Alarm {
    /// Returns whether `due` has come. Otherwise the task is woken then at the latest.
    #[inline]
    pub(crate) fn has_come(&mut self, due: Option<Mono>, clock: Clock, cx: &mut Context<'_>) -> bool {
        let Some(due) = due else { return false };
        loop {
            let timer = self.0.as_mut().filter(|(at, _)| *at <= due);
            if timer.is_some_and(|(_, timer)| timer.as_mut().poll(cx).is_pending()) {
                return false;
            }
            let left = due.since(clock.mono());
            if left.is_zero() {
                self.0 = None;
                return true;
            }
            self.0 = Some((due, Box::pin(sleep(left))));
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

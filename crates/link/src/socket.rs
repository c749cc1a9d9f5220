//! The task that moves the bytes between a link and its socket.

use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::task::{Context, Poll};

use tanist_runtime::stream::Stream;

use crate::{Channel, Link, Origin};

/// The size of one read, in bytes.
const READ: usize = 64 << 10;
/// After this many bytes of input, the channels and the other sockets of the thread are served.
const BYTES_PER_POLL: usize = 128 << 10;
/// The kernel accepts no more output while it has this many bytes that have not left. A small frame could not overtake them.
const MAX_UNSENT: u32 = 128 << 10;

/// Ends a link when its task ends or is dropped.
struct Running<'a>(&'a Link);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.end();
    }
}

impl Link {
    /// Serves the link until its socket or its last channel has ended. `accept` gets the channels that the other end opens.
    ///
    /// The first write of a channel wakes this task, which then runs after all others that are ready. So one system call sends the
    /// frames of them all, and no frame waits for a later one.
    ///
    /// # Errors
    /// If the socket fails, or the other end breaks the protocol.
    pub async fn run(&self, mut socket: Stream, mut accept: impl FnMut(Channel, Origin)) -> io::Result<()> {
        let (_running, mut input, mut opened) = (Running(self), vec![0; READ], Vec::new());
        if let Some(tcp) = socket.addresses().and(socket.descriptor()) {
            tanist_runtime::tcp::limit_unsent(&tcp, MAX_UNSENT)?;
        }
        poll_fn(|cx| {
            // After a failed write, the input may still have replies.
            let sent = self.send(cx, |cx, bytes| write(&mut socket, cx, bytes));
            let mut received = 0;
            while self.may_receive() && received < BYTES_PER_POLL {
                let Poll::Ready(count) = socket.poll_read(cx, &mut input)? else { break };
                if count == 0 {
                    return Poll::Ready(Ok(()));
                }
                self.receive(&input[..count], &mut opened).map_err(io::Error::from)?;
                opened.drain(..).for_each(|(channel, origin)| accept(channel, origin));
                received += count;
            }
            if received >= BYTES_PER_POLL {
                // The first poll defers the waker until the runtime has polled the sockets.
                let _ = pin!(tokio::task::yield_now()).poll(cx);
                return Poll::Pending;
            }
            sent?;
            if !self.is_finished() {
                return Poll::Pending;
            }
            // A channel that was just refused has its error here.
            Poll::Ready(self.send(cx, |cx, bytes| write(&mut socket, cx, bytes)))
        })
        .await
    }
}

/// Writes as much as the socket accepts. Returns the number of bytes, and whether TLS still keeps some.
fn write(socket: &mut Stream, cx: &mut Context<'_>, bytes: &[u8]) -> io::Result<(usize, bool)> {
    let mut written = 0;
    while written < bytes.len()
        && let Poll::Ready(count) = socket.poll_write(cx, &bytes[written..])?
    {
        written += count;
    }
    Ok((written, socket.has_unsent() && socket.poll_flush(cx)?.is_pending()))
}

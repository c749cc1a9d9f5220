//! A connection that has a socket of its own, or shares one.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll};

use tanist_runtime::stream::Stream;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::Channel;

/// A connection. Its methods mean the same as those of [`Stream`].
#[derive(Debug)]
pub enum Transport {
    /// It has its own socket.
    Socket(Stream),
    /// It is on a shared link.
    Channel(Channel),
}

impl Transport {
    /// Returns its own socket, if it has one.
    #[inline]
    pub fn socket(&mut self) -> Option<&mut Stream> {
        match self {
            Transport::Socket(socket) => Some(socket),
            Transport::Channel(_) => None,
        }
    }

    /// Reads once into `buffer`. Zero bytes mean the end of the stream.
    #[inline]
    pub fn poll_read(&mut self, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        let mut buffer = ReadBuf::new(buffer);
        AsyncRead::poll_read(Pin::new(self), cx, &mut buffer).map_ok(|()| buffer.filled().len())
    }

    /// See [`Stream::awaits_input`].
    #[inline]
    pub fn awaits_input(&self, cx: &mut Context<'_>) -> bool {
        match self {
            Transport::Socket(socket) => socket.awaits_input(cx),
            Transport::Channel(channel) => channel.awaits_input(cx),
        }
    }

    /// Writes once.
    #[inline]
    pub fn poll_write(&mut self, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        match self {
            Transport::Socket(socket) => socket.poll_write(cx, bytes),
            Transport::Channel(channel) => channel.poll_write(cx, bytes),
        }
    }

    /// Writes once from several pieces, of which the first is not empty.
    pub fn poll_write_pieces(
        &mut self,
        cx: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match self {
            Transport::Socket(socket) => socket.poll_write_pieces(cx, pieces),
            Transport::Channel(channel) => channel.poll_write(cx, &pieces[0]),
        }
    }

    /// Returns whether output waits for [`Transport::poll_flush`]. A link sends that of its channels by itself.
    #[inline]
    #[must_use]
    pub fn has_unsent(&self) -> bool {
        matches!(self, Transport::Socket(socket) if socket.has_unsent())
    }

    /// Waits until dropping it loses none of its output.
    pub fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self {
            Transport::Socket(socket) => socket.poll_flush(cx),
            Transport::Channel(channel) => channel.poll_delivered(cx).map(Ok),
        }
    }

    /// Closes the sending side.
    pub fn poll_shutdown(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self {
            Transport::Socket(socket) => Pin::new(socket).poll_shutdown(cx),
            Transport::Channel(channel) => {
                channel.shut_down();
                Poll::Ready(Ok(()))
            }
        }
    }
}

impl AsyncRead for Transport {
    #[inline]
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Transport::Socket(socket) => AsyncRead::poll_read(Pin::new(socket), cx, buffer),
            Transport::Channel(channel) => channel.poll_read(cx, buffer).map(Ok),
        }
    }
}

impl AsyncWrite for Transport {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.get_mut().poll_write(cx, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.get_mut().poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.get_mut().poll_shutdown(cx)
    }
}

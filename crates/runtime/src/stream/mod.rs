//! Connections: TCP, unix sockets and TLS, accepted or opened.

pub mod blocking;
pub mod debugger;
mod handshakes;

use crate::connect;
use crate::tls::{self, Tls, explained};
use handshakes::{Handshake, Side};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::{AsFd, BorrowedFd};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;
use tanist_config::choice::TlsAuthUser;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpStream, UnixStream};
use tokio_rustls::server::FallibleAccept;
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

/// A connection.
#[allow(missing_docs)]
pub enum Stream {
    Tcp(TcpStream),
    Unix(UnixStream),
    /// The TLS handshake of an accepted connection begins when the connection is first read or written.
    Accepting(Box<Handshake<FallibleAccept<TcpStream>>>),
    Tls(Box<TlsStream<TcpStream>>),
}

impl std::fmt::Debug for Stream {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Stream::Tcp(_) => "Tcp",
            Stream::Unix(_) => "Unix",
            Stream::Accepting(_) => "Accepting",
            Stream::Tls(_) => "Tls",
        })
    }
}

impl Stream {
    /// Uses TLS on an accepted connection.
    #[must_use]
    pub fn accept_tls(stream: TcpStream, tls: &Tls) -> Stream {
        Stream::accept_with(stream, tls.server.clone())
    }

    /// Like [`Stream::accept_tls`], but with `tls-cluster yes` it requires a certificate whatever `tls-auth-clients` is.
    #[must_use]
    pub fn accept_mutual_tls(stream: TcpStream, tls: &Tls) -> Stream {
        Stream::accept_with(stream, tls.bus.as_ref().unwrap_or(&tls.server).clone())
    }

    fn accept_with(stream: TcpStream, config: Arc<rustls::ServerConfig>) -> Stream {
        let accept = TlsAcceptor::from(config).accept(stream).into_fallible();
        Stream::Accepting(Box::new(Handshake::new(Side::Accepted, accept)))
    }

    /// Continues the TLS handshake, if there is one.
    fn poll_handshake(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Stream::Accepting(handshake) = self else { return Poll::Ready(Ok(())) };
        Poll::Ready(match ready!(Future::poll(Pin::new(&mut **handshake), cx)) {
            Ok(stream) => {
                *self = Stream::Tls(Box::new(stream.into()));
                Ok(())
            }
            Err((error, stream)) => {
                *self = Stream::Tcp(stream);
                Err(explained(error))
            }
        })
    }

    /// Completes the TLS handshake of an accepted connection.
    ///
    /// # Errors
    /// If the client does not use TLS, or its certificate is not accepted.
    pub async fn handshake(&mut self) -> io::Result<()> {
        std::future::poll_fn(|cx| self.poll_handshake(cx)).await
    }

    /// Whether this is an accepted connection whose TLS handshake has not ended.
    #[must_use]
    pub fn is_in_handshake(&self) -> bool {
        matches!(self, Stream::Accepting(_))
    }

    /// The user names in the client's certificate (`tls-auth-clients-user`), in their order.
    #[must_use]
    pub fn certified_users(&self, from: TlsAuthUser) -> Vec<String> {
        let Stream::Tls(stream) = self else { return Vec::new() };
        tls::users_of(stream.get_ref().1, from)
    }

    /// The addresses of the other side and of this one, if it is an open TCP connection.
    #[must_use]
    pub fn addresses(&self) -> Option<(SocketAddr, SocketAddr)> {
        let stream = match self {
            Stream::Tcp(stream) => stream,
            Stream::Tls(stream) => stream.get_ref().0,
            Stream::Unix(_) | Stream::Accepting(_) => return None,
        };
        Some((stream.peer_addr().ok()?, stream.local_addr().ok()?))
    }

    /// The socket; `None` during a TLS handshake.
    #[must_use]
    pub fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        match self {
            Stream::Tcp(stream) => Some(stream.as_fd()),
            Stream::Unix(stream) => Some(stream.as_fd()),
            Stream::Tls(stream) => Some(stream.get_ref().0.as_fd()),
            Stream::Accepting(_) => None,
        }
    }

    /// Registers a connection that another thread has served with the runtime of this one.
    ///
    /// # Errors
    /// If no file descriptor is free, or the TLS handshake has not ended.
    pub fn move_to_this_thread(&mut self) -> io::Result<()> {
        let socket = self.descriptor().ok_or(io::ErrorKind::NotConnected)?.try_clone_to_owned()?;
        match self {
            Stream::Tcp(stream) => *stream = TcpStream::from_std(socket.into())?,
            Stream::Tls(stream) => *stream.get_mut().0 = TcpStream::from_std(socket.into())?,
            Stream::Unix(stream) => *stream = UnixStream::from_std(socket.into())?,
            Stream::Accepting(_) => {}
        }
        Ok(())
    }

    /// Reads once into `buffer`. Zero bytes mean the end of the stream.
    #[inline]
    pub fn poll_read(&mut self, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        let mut buf = ReadBuf::new(buffer);
        AsyncRead::poll_read(Pin::new(self), cx, &mut buf).map_ok(|()| buf.filled().len())
    }

    /// Returns whether it is certain, without a system call, that a read would find nothing. New input then wakes the task.
    #[inline]
    pub fn awaits_input(&self, cx: &mut Context<'_>) -> bool {
        match self {
            Stream::Tcp(stream) => stream.poll_read_ready(cx).is_pending(),
            Stream::Unix(stream) => stream.poll_read_ready(cx).is_pending(),
            // Decrypted input may be waiting.
            Stream::Tls(_) | Stream::Accepting(_) => false,
        }
    }

    /// Writes once. With TLS, the end may need [`Stream::poll_flush`].
    #[inline]
    pub fn poll_write(&mut self, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        AsyncWrite::poll_write(Pin::new(self), cx, bytes)
    }

    /// Like [`Stream::poll_write`], for several pieces.
    pub fn poll_write_pieces(
        &mut self,
        cx: &mut Context<'_>,
        pieces: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_handshake(cx))?;
        match self {
            Stream::Tcp(stream) => Pin::new(stream).poll_write_vectored(cx, pieces),
            Stream::Unix(stream) => Pin::new(stream).poll_write_vectored(cx, pieces),
            Stream::Tls(stream) => Pin::new(&mut **stream).poll_write_vectored(cx, pieces),
            Stream::Accepting(_) => unreachable!("the handshake has ended"),
        }
    }

    /// Whether encrypted data waits to be written to the socket.
    #[inline]
    #[must_use]
    pub fn has_unsent(&self) -> bool {
        matches!(self, Stream::Tls(stream) if stream.get_ref().1.wants_write())
    }

    /// Writes the encrypted data that waits.
    pub fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        AsyncWrite::poll_flush(Pin::new(self), cx)
    }

    /// Whether the connection is open and has nothing to read, as far as can be seen.
    #[must_use]
    pub fn is_idle(&mut self) -> bool {
        self.poll_read(&mut Context::from_waker(Waker::noop()), &mut [0]).is_pending()
    }

    /// Writes to a connection that is about to be closed, without waiting. The send buffer of a new socket has enough
    /// space for an error message. A client that waits for a TLS handshake gets none.
    pub fn write_best_effort(&self, message: &[u8]) {
        if let (Stream::Tcp(_) | Stream::Unix(_), Some(socket)) = (self, self.descriptor()) {
            // The client may have disconnected.
            let _ = rustix::net::send(socket, message, rustix::net::SendFlags::NOSIGNAL);
        }
    }
}

impl AsyncRead for Stream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        loop {
            return match this {
                Stream::Tcp(stream) => Pin::new(stream).poll_read(cx, buf),
                Stream::Unix(stream) => Pin::new(stream).poll_read(cx, buf),
                Stream::Tls(stream) => Pin::new(&mut **stream).poll_read(cx, buf).map_err(explained),
                Stream::Accepting(_) => {
                    ready!(this.poll_handshake(cx))?;
                    continue;
                }
            };
        }
    }
}

impl AsyncWrite for Stream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        loop {
            return match this {
                Stream::Tcp(stream) => Pin::new(stream).poll_write(cx, bytes),
                Stream::Unix(stream) => Pin::new(stream).poll_write(cx, bytes),
                Stream::Tls(stream) => Pin::new(&mut **stream).poll_write(cx, bytes),
                Stream::Accepting(_) => {
                    ready!(this.poll_handshake(cx))?;
                    continue;
                }
            };
        }
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Stream::Tls(stream) => Pin::new(&mut **stream).poll_flush(cx),
            // Sockets have no buffer here.
            Stream::Tcp(_) | Stream::Unix(_) | Stream::Accepting(_) => Poll::Ready(Ok(())),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Stream::Tcp(stream) => Pin::new(stream).poll_shutdown(cx),
            Stream::Unix(stream) => Pin::new(stream).poll_shutdown(cx),
            Stream::Tls(stream) => Pin::new(&mut **stream).poll_shutdown(cx),
            Stream::Accepting(_) => Poll::Ready(Ok(())),
        }
    }
}

/// How connections to other servers are opened.
#[derive(Clone, Debug, Default)]
pub struct Connector {
    /// Local address to connect from (`bind-source-addr`), if it matters.
    pub source: Option<IpAddr>,
    /// See [`crate::tcp::configure`].
    pub keepalive: Duration,
    /// Uses TLS.
    pub tls: Option<Arc<rustls::ClientConfig>>,
}

impl Connector {
    /// Connects to a host.
    ///
    /// # Errors
    /// If it has no address, or none accepts the connection.
    pub async fn connect(&self, host: &str, port: u16) -> io::Result<Stream> {
        self.connect_at(host, connect::lookup(host, port).await?).await
    }

    /// Connects to a host whose addresses were [looked up](connect::lookup).
    ///
    /// # Errors
    /// If none accepts the connection.
    pub async fn connect_at(&self, host: &str, addresses: Vec<SocketAddr>) -> io::Result<Stream> {
        let stream = connect::open(host, addresses, self.source, None).await?;
        crate::tcp::configure(&stream, self.keepalive)?;
        let Some(tls) = &self.tls else { return Ok(Stream::Tcp(stream)) };
        // The resolver accepts names that a certificate cannot have.
        let name = match rustls_pki_types::ServerName::try_from(host.to_owned()) {
            Ok(name) => name,
            Err(_) => stream.peer_addr()?.ip().into(),
        };
        let connect = TlsConnector::from(tls.clone()).connect(name, stream);
        let connected = Handshake::new(Side::Opened, connect).await.map_err(explained)?;
        Ok(Stream::Tls(Box::new(connected.into())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn connections_start_at_the_source_address() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let port = listener.local_addr().expect("an address").port();
        let from = |source: &str| Connector { source: source.parse().ok(), ..Connector::default() };
        let stream = from("127.0.0.2").connect("127.0.0.1", port).await.expect("a connection");
        assert_eq!(stream.addresses().expect("addresses").1.ip().to_string(), "127.0.0.2");
        let other = from("::1").connect("127.0.0.1", port).await.expect_err("another family");
        assert!(other.to_string().contains("same family"), "{other}");
    }
}

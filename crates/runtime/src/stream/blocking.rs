//! Connections of threads that wait for them, for the client of the `tanist` command.

use crate::tls::explained;
use rustls::{ClientConfig, ClientConnection, StreamOwned};
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::sync::Arc;

/// A TCP connection, with or without TLS. Its handshake takes place with the first read or write.
#[allow(missing_docs)]
#[derive(Debug)]
pub enum BlockingStream {
    Plain(TcpStream),
    Client(Box<StreamOwned<ClientConnection, TcpStream>>),
}

impl BlockingStream {
    /// Uses TLS on a connection that this process has opened.
    ///
    /// # Errors
    /// If the connection is closed already.
    pub fn open_tls(stream: TcpStream, config: &Arc<ClientConfig>) -> io::Result<BlockingStream> {
        let host = stream.peer_addr()?.ip();
        let connection = ClientConnection::new(config.clone(), host.into()).map_err(io::Error::other)?;
        Ok(BlockingStream::Client(Box::new(StreamOwned::new(connection, stream))))
    }

    /// The socket, to set its options.
    #[must_use]
    pub fn socket(&self) -> &TcpStream {
        match self {
            BlockingStream::Plain(stream) => stream,
            BlockingStream::Client(stream) => &stream.sock,
        }
    }
}

impl Read for BlockingStream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            BlockingStream::Plain(stream) => stream.read(buffer),
            BlockingStream::Client(stream) => stream.read(buffer).map_err(explained),
        }
    }
}

impl Write for BlockingStream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            BlockingStream::Plain(stream) => stream.write(bytes),
            BlockingStream::Client(stream) => stream.write(bytes).map_err(explained),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            BlockingStream::Plain(stream) => stream.flush(),
            BlockingStream::Client(stream) => stream.flush().map_err(explained),
        }
    }
}

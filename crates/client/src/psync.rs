//! Receives a snapshot and the log of a node as a replica does, for backups and migrations.

use std::io::{self, BufRead, BufReader, ErrorKind, Read};

use anyhow::{Context, Result, ensure};
pub use tanist_replication::{PsyncReply, PsyncRequest};
use tanist_replication::{parse_psync_reply, put_psync};

use crate::Client;

/// Length in bytes of the delimiter that follows a snapshot whose size was not announced.
pub const DELIMITER: usize = 40;
/// Maximum length of a line before a snapshot or the log, in bytes.
const MAX_LINE: usize = 4096;
const BUFFER: usize = 256 << 10;

/// A connection that carries no more replies.
struct Raw(Client);

impl Read for Raw {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        self.0.stream().read(bytes)
    }
}

/// A replication connection. Each of its reads can be repeated after a timeout.
pub struct Link {
    input: BufReader<Raw>,
    /// The last line, or the part of the next one that has arrived.
    line: Vec<u8>,
}

impl Link {
    /// Takes over a connection that has logged in.
    pub fn new(client: Client) -> Link {
        Link { input: BufReader::with_capacity(BUFFER, Raw(client)), line: Vec::new() }
    }

    /// Returns the connection for commands before `PSYNC`, and for acknowledgements.
    pub fn client(&mut self) -> &mut Client {
        &mut self.input.get_mut().0
    }

    /// Returns the bytes of the snapshot or the log.
    pub fn input(&mut self) -> &mut impl BufRead {
        &mut self.input
    }

    /// Sends an encoded command that gets no reply.
    pub fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        let stream = self.client().stream();
        stream.write_all(bytes).and_then(|()| stream.flush())
    }

    /// Sends `PSYNC`, and returns the link for [`Link::reply`].
    pub fn psync(&mut self, request: PsyncRequest) -> io::Result<&mut Link> {
        let mut command = Vec::new();
        put_psync(&mut command, request);
        self.send(&command).map(|()| self)
    }

    /// Reads the reply to `PSYNC`.
    pub fn reply(&mut self) -> Result<PsyncReply> {
        Ok(parse_psync_reply(self.read_line()?))
    }

    /// Reads the line before a snapshot. Returns its size in bytes, or `None` if it ends with a [`DELIMITER`].
    pub fn snapshot_size(&mut self) -> Result<Option<u64>> {
        let head = self.read_line()?;
        let size = std::str::from_utf8(head).ok().and_then(|text| text.strip_prefix('$')?.parse().ok());
        ensure!(size.is_some() || head.len() == "$EOF:".len() + DELIMITER, "{}", self.last_line());
        Ok(size)
    }

    /// Returns the line that was read last, for a message.
    pub fn last_line(&self) -> String {
        crate::lossy(&self.line.trim_ascii())
    }

    /// Reads the next line that is not empty. A node sends empty ones while it prepares a snapshot.
    fn read_line(&mut self) -> Result<&[u8]> {
        loop {
            if self.line.ends_with(b"\n") {
                self.line.clear();
            }
            let mut input = (&mut self.input).take((MAX_LINE - self.line.len()) as u64);
            input.read_until(b'\n', &mut self.line).context("no reply")?;
            if !self.line.ends_with(b"\n") {
                ensure!(self.line.len() < MAX_LINE, "its reply to PSYNC is invalid");
                return Err(io::Error::new(ErrorKind::UnexpectedEof, "the connection was closed").into());
            }
            if !self.line.trim_ascii().is_empty() {
                return Ok(self.line.trim_ascii());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::os::unix::net::UnixStream;
    use std::time::Duration;

    use super::*;

    fn connect() -> (Link, UnixStream) {
        let (own, node) = UnixStream::pair().unwrap();
        (Link::new(Client::new(Box::new(own), false, Duration::from_millis(5)).unwrap()), node)
    }

    #[test]
    fn lines_are_read_across_timeouts_and_empty_lines() {
        let (mut link, mut node) = connect();
        write!(node, "\n\n+FULLRESYNC {}", "a".repeat(40)).unwrap();
        assert!(link.reply().is_err());
        write!(node, " 7\r\n\n$EOF:{}\r\n$5\r\nREDIS", "b".repeat(DELIMITER)).unwrap();
        assert!(matches!(link.reply().unwrap(), PsyncReply::FullSync { pos, .. } if pos.0 == 7));
        assert_eq!([link.snapshot_size().unwrap(), link.snapshot_size().unwrap()], [None, Some(5)]);
        assert_eq!(link.input().fill_buf().unwrap(), b"REDIS");
    }

    #[test]
    fn error_or_incomplete_or_endless_line_is_no_snapshot() {
        let endless = "x".repeat(2 * MAX_LINE);
        for (sent, error) in [
            ("-ERR no\r\n", "-ERR no"),
            ("$5", "the connection was closed"),
            (&endless, "its reply to PSYNC is invalid"),
        ] {
            let (mut link, mut node) = connect();
            node.write_all(sent.as_bytes()).unwrap();
            drop(node);
            assert_eq!(link.snapshot_size().unwrap_err().to_string(), error);
        }
    }
}

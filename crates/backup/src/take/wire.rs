//! The beginning of a replication connection.

use std::io::{BufRead as _, BufReader, Read as _};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tanist_client::{Account, Client};
use tanist_replication::{PsyncReply, PsyncRequest, parse_psync_reply, put_psync};

/// Maximum length of a line before a snapshot or the log, in bytes.
const MAX_LINE: u64 = 4096;
const BUFFER: usize = 256 << 10;

/// A connection that carries no more replies.
pub(super) struct Raw(pub(super) Client);

impl std::io::Read for Raw {
    fn read(&mut self, bytes: &mut [u8]) -> std::io::Result<usize> {
        self.0.stream().read(bytes)
    }
}

pub(super) struct Link {
    pub(super) input: BufReader<Raw>,
}

impl Link {
    /// Logs in, and sets the time limit of each read.
    pub(super) fn connect(account: &Account, address: &str, timeout: Duration) -> Result<Link> {
        let client = account.connect(address)?;
        client.set_timeout(Some(timeout))?;
        Ok(Link { input: BufReader::with_capacity(BUFFER, Raw(client)) })
    }

    /// Returns the connection for commands before `PSYNC`.
    pub(super) fn client(&mut self) -> &mut Client {
        &mut self.input.get_mut().0
    }

    pub(super) fn send(&mut self, bytes: &[u8]) -> Result<()> {
        let stream = self.client().stream();
        Ok(stream.write_all(bytes).and_then(|()| stream.flush())?)
    }

    pub(super) fn psync(&mut self, request: PsyncRequest) -> Result<PsyncReply> {
        let mut command = Vec::new();
        put_psync(&mut command, request);
        self.send(&command)?;
        Ok(parse_psync_reply(&self.line()?))
    }

    /// Returns the next line that is not empty. A node sends empty ones while it prepares a snapshot.
    pub(super) fn line(&mut self) -> Result<Vec<u8>> {
        loop {
            let mut line = Vec::new();
            (&mut self.input).take(MAX_LINE).read_until(b'\n', &mut line).context("no reply")?;
            ensure!(line.ends_with(b"\n"), "the connection was closed");
            if !line.trim_ascii().is_empty() {
                return Ok(line.trim_ascii().to_vec());
            }
        }
    }
}

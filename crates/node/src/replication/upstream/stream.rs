//! The received bytes, and the commands of the primary's log in them.

use super::Upstream;
use crate::clients::session::SessionId;
use crate::log::apply::{Applier, BATCH, LIMITS};
use tanist_replication::{Incoming, LinkFault};
use tanist_resp::Batch;
use tanist_types::{DbIndex, Now};

/// The received part of an incomplete command, and its parser.
#[derive(Default)]
pub(super) struct Unapplied {
    bytes: Vec<u8>,
    batch: Batch,
}

impl std::fmt::Debug for Unapplied {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} bytes", self.bytes.len())
    }
}

impl Upstream {
    /// Takes received bytes. Returns what they mean.
    pub(crate) fn receive<'a>(&mut self, bytes: &'a [u8], now: Now) -> Vec<Incoming<'a>> {
        self.applier.session.last_active = now.mono;
        self.applier.session.bytes_in += bytes.len() as u64;
        let mut incoming = Vec::new();
        self.link.receive(bytes, now.mono, &mut incoming);
        incoming
    }

    /// Records that the primary accepts a partial resync: the log continues with this database selected.
    pub(crate) fn continue_stream(&mut self, id: SessionId, db: DbIndex, now: Now) {
        self.end_hand_over();
        self.applier.session.begin_link(id, db, now.mono);
        self.acks.begin_stream(now.mono);
    }

    /// Starts the log after a full resync, with this database selected. Returns the log bytes received so far.
    pub(crate) fn begin_stream(&mut self, id: SessionId, db: DbIndex, now: Now) -> Vec<u8> {
        self.continue_stream(id, db, now);
        self.acks.is_requested = true;
        self.retry.end_backoffs();
        self.link.loaded(now.mono)
    }

    /// Passes the complete commands in the received bytes to `apply`, in batches, and keeps the rest.
    pub(crate) fn take_commands(
        &mut self,
        bytes: &[u8],
        now: Now,
        mut apply: impl FnMut(&mut Applier, &Batch, &[u8]) -> Result<(), LinkFault>,
    ) -> Result<(), LinkFault> {
        let Some(connection) = &mut self.connection else { return Ok(()) };
        let Unapplied { bytes: unapplied, batch } = &mut connection.unapplied;
        let mut buffered = std::mem::take(unapplied);
        let continues = !buffered.is_empty();
        if continues {
            buffered.extend_from_slice(bytes);
        }
        let buf = if continues { buffered.as_slice() } else { bytes };
        let mut at = 0;
        let mut result = Ok(());
        while result.is_ok() {
            let rest = &buf[at..];
            let Ok(progress) = batch.parse(rest, &LIMITS, BATCH) else {
                result = Err(LinkFault::Protocol("a log that is not a sequence of commands"));
                break;
            };
            if progress.consumed == 0 {
                break;
            }
            // Positions count all bytes, so there must be none between commands.
            if !batch.is_contiguous() {
                result = Err(LinkFault::Protocol("data between the commands of its log"));
                break;
            }
            result = apply(&mut self.applier, batch, rest);
            at += progress.consumed;
        }
        if std::mem::take(&mut self.applier.ack_requested) {
            self.acks.request(now.mono);
        }
        // Buffered bytes are not moved: a large command arrives in many pieces.
        *unapplied = match continues {
            true if at == buffered.len() => Vec::new(),
            true => {
                buffered.drain(..at);
                buffered
            }
            false => bytes[at..].to_vec(),
        };
        result
    }
}

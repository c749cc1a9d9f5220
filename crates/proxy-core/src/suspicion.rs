//! PS21: keeps a request that has stalled or crashed one primary from the next.
//!
//! A node reports the client whose request it has been running for long, or in which it crashes. A process that is killed reports
//! nothing, so a request is also given up when a second primary has failed without replying to it.

use crate::session::HOLD;
use tanist_protocol::session::{ClientId, Progress};
use tanist_types::Mono;

/// The last reports of the primaries, which they send in reply to `TANIST WATCH`.
#[derive(Debug, Default)]
pub struct Suspects {
    /// That on the open connection, and the beginning of its next line.
    current: Option<ClientId>,
    line: Vec<u8>,
    /// Those on earlier connections, and when these have ended.
    former: Vec<(ClientId, Mono)>,
}

impl Suspects {
    /// Handles bytes of the node. Any other reply than a number reports no client.
    pub fn node_sent(&mut self, bytes: &[u8]) {
        const MAX_LINE: usize = 32;
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.line.extend(piece.iter().take(MAX_LINE - self.line.len()));
            if piece.ends_with(b"\n") {
                let number =
                    self.line.trim_ascii().strip_prefix(b":").and_then(tanist_resp::number::parse_i64);
                self.current = number.filter(|id| *id > 0).map(|id| ClientId(id.cast_unsigned()));
                self.line.clear();
            }
        }
    }

    /// Handles the end of the connection. Its last report counts for as long as a client can wait for the next primary.
    pub fn disconnected(&mut self, now: Mono) {
        self.line.clear();
        self.former.retain(|(_, at)| now.since(*at) < HOLD);
        self.former.extend(self.current.take().map(|client| (client, now)));
    }

    /// Returns whether a primary was running a request of this client when it last reported.
    pub(crate) fn contains(&self, client: ClientId, now: Mono) -> bool {
        self.current == Some(client)
            || self.former.iter().any(|(id, at)| *id == client && now.since(*at) < HOLD)
    }
}

/// Whether a request that was repeated after a failover may have ended that primary, too.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Probation {
    /// Number of further checkpoints that show that it has not. The first one precedes the request.
    checkpoints: u8,
}

impl Probation {
    pub(crate) const BEGUN: Probation = Probation { checkpoints: 2 };

    pub(crate) fn is_running(self) -> bool {
        self.checkpoints > 0
    }

    pub(crate) fn note_checkpoint(&mut self, progress: Progress) {
        self.checkpoints = if progress == Progress::None { self.checkpoints.saturating_sub(1) } else { 0 };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_last_report_of_a_connection_counts_however_it_is_split() {
        let reports = b"-ERR unknown subcommand 'WATCH', with a long explanation\r\n:7\r\n:0\r\n:8\r\n:9";
        for size in 1..reports.len() {
            let mut suspects = Suspects::default();
            reports.chunks(size).for_each(|piece| suspects.node_sent(piece));
            suspects.disconnected(Mono::ZERO);
            suspects.node_sent(b":0\r\n");
            assert_eq!([7, 8, 9].map(|id| suspects.contains(ClientId(id), Mono::ZERO)), [false, true, false]);
            assert!(!suspects.contains(ClientId(8), Mono::ZERO + HOLD));
        }
    }
}

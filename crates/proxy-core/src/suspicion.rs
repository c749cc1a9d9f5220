//! PS21: keeps a request that has stalled or crashed one primary from the next.
//!
//! A node reports the client whose request it has been running for long, or in which it crashes. A process that is killed reports
//! nothing, so a request is also given up when a second primary has failed without replying to it.

use tanist_protocol::session::{ClientId, HOLD, Progress};
use tanist_types::Mono;

/// The recent reports of the primaries, which they send in reply to `TANIST WATCH`.
#[derive(Debug, Default)]
pub struct Suspects {
    /// The last one on the open connection, with the time of its arrival.
    current: Option<(ClientId, Mono)>,
    /// The beginning of the next line.
    line: Vec<u8>,
    former: Vec<Former>,
}

#[derive(Debug)]
struct Former {
    client: ClientId,
    /// If the request has ended: since when it had been reported. A later reply clears the client. Without one, the failover
    /// that the request has caused may only have taken a little longer than the request.
    ended_after: Option<Mono>,
    until: Mono,
}

impl Suspects {
    /// Handles bytes of the node. Any other reply than a number reports no client.
    pub fn node_sent(&mut self, bytes: &[u8], now: Mono) {
        const MAX_LINE: usize = 32;
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.line.extend(piece.iter().take(MAX_LINE - self.line.len()));
            if piece.ends_with(b"\n") {
                let number =
                    self.line.trim_ascii().strip_prefix(b":").and_then(tanist_resp::number::parse_i64);
                self.end_report(true, now);
                self.current = number.filter(|id| *id > 0).map(|id| (ClientId(id.cast_unsigned()), now));
            }
        }
    }

    /// Handles the end of the connection.
    pub fn disconnected(&mut self, now: Mono) {
        self.end_report(false, now);
    }

    /// Keeps the current report for as long as a client can wait for the next primary.
    fn end_report(&mut self, has_request_ended: bool, now: Mono) {
        self.line.clear();
        self.former.retain(|former| now < former.until);
        if let Some((client, since)) = self.current.take() {
            self.former.push(Former {
                client,
                ended_after: has_request_ended.then_some(since),
                until: now + HOLD,
            });
        }
    }

    /// Returns whether a primary has reported an unanswered request of this client, whose last reply has arrived at this time.
    pub(crate) fn contains(&self, client: ClientId, answered_at: Mono, now: Mono) -> bool {
        let applies = |former: &Former| {
            now < former.until && former.ended_after.is_none_or(|since| answered_at < since)
        };
        self.current.is_some_and(|(reported, _)| reported == client)
            || self.former.iter().any(|former| former.client == client && applies(former))
    }
}

/// Whether a request that was repeated after a failover may have ended that primary, too.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Probation {
    /// There is no such request, or the primary has survived it.
    #[default]
    Off,
    /// It is on its way. The first checkpoint precedes it.
    Sent,
    /// Any further checkpoint shows that the primary has survived it.
    Arrived,
    /// The connection has ended without one. So does that of a primary that only loses its role, which then rejects the next.
    Interrupted,
    /// The next connection has failed, too.
    Failed,
}

impl Probation {
    pub(crate) fn after_checkpoint(self, progress: Progress) -> Probation {
        match (self, progress) {
            (Probation::Sent, Progress::None) => Probation::Arrived,
            _ => Probation::Off,
        }
    }

    pub(crate) fn after_disconnection(self, is_rejected: bool) -> Probation {
        match self {
            Probation::Sent | Probation::Arrived => Probation::Interrupted,
            Probation::Interrupted if !is_rejected => Probation::Failed,
            Probation::Interrupted => Probation::Off,
            Probation::Off | Probation::Failed => self,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ended_request_counts_until_its_reply_and_the_last_one_until_the_hold_is_over() {
        let reports = b"-ERR unknown subcommand 'WATCH', with a long explanation\r\n:7\r\n:0\r\n:8\r\n:9";
        let (before, now) = (Mono::ZERO, Mono::from_millis(1));
        for size in 1..reports.len() {
            let mut suspects = Suspects::default();
            reports.chunks(size).for_each(|piece| suspects.node_sent(piece, now));
            suspects.disconnected(now);
            suspects.node_sent(b":0\r\n", now);
            let found =
                |answered_at, now| [7, 8, 9].map(|id| suspects.contains(ClientId(id), answered_at, now));
            assert_eq!(found(before, now), [true, true, false]);
            assert_eq!(found(now, now), [false, true, false]);
            assert_eq!(found(before, now + HOLD), [false; 3]);
        }
    }
}

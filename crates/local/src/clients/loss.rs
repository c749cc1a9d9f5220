//! Computes the time that the lost writes span.
//!
//! A client's loss spans the time from its last acknowledged write that was kept to the last lost one. If a client has
//! several separate losses, their spans are added.

use std::time::Duration;

use serde::{Serialize, Serializer};
use tanist_admin::output::ms;

/// Start and end of a loss, as times since the start of the drill.
type Span = (Duration, Duration);

/// The losses of one client. Its acknowledged writes are added in order.
#[derive(Clone, Debug, Default)]
pub struct ClientLoss {
    /// Acknowledgement time of the last write that was kept; zero before the first.
    kept: Duration,
    last_lost: Option<Duration>,
    spans: Vec<Span>,
}

impl ClientLoss {
    /// Adds an acknowledged write: the time of the acknowledgement, and whether the write was kept.
    pub fn acked(&mut self, at: Duration, kept: bool) {
        if kept {
            self.close();
            self.kept = at;
        } else {
            self.last_lost = Some(at);
        }
    }

    fn close(&mut self) {
        if let Some(last) = self.last_lost.take() {
            self.spans.push((self.kept, last));
        }
    }
}

/// The time that the lost writes span.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct LossTime {
    /// All clients together; overlapping times count once.
    #[serde(rename = "lost_ms", serialize_with = "in_ms")]
    pub overall: Duration,
    /// The client that lost most.
    #[serde(rename = "lost_ms_worst_client", serialize_with = "in_ms")]
    pub worst_client: Duration,
}

impl LossTime {
    /// Combines the losses of all clients.
    pub fn of(clients: Vec<ClientLoss>) -> LossTime {
        let mut all: Vec<Span> = Vec::new();
        let mut worst_client = Duration::ZERO;
        for mut client in clients {
            client.close();
            worst_client = worst_client.max(total_time(&mut client.spans));
            all.append(&mut client.spans);
        }
        LossTime { overall: total_time(&mut all), worst_client }
    }
}

fn in_ms<S: Serializer>(time: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
    ms(*time).serialize(serializer)
}

/// Returns the length of the union of the spans.
fn total_time(spans: &mut [Span]) -> Duration {
    spans.sort_unstable();
    let mut end = Duration::ZERO;
    let mut sum = Duration::ZERO;
    for (from, to) in spans {
        sum += to.saturating_sub(end.max(*from));
        end = end.max(*to);
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(writes: &[(u64, bool)]) -> ClientLoss {
        let mut client = ClientLoss::default();
        writes.iter().for_each(|(at, kept)| client.acked(Duration::from_millis(*at), *kept));
        client
    }

    fn of(clients: &[&[(u64, bool)]]) -> (u128, u128) {
        let loss = LossTime::of(clients.iter().map(|writes| client(writes)).collect());
        (loss.overall.as_millis(), loss.worst_client.as_millis())
    }

    #[test]
    fn no_loss_spans_no_time() {
        assert_eq!(of(&[]), (0, 0));
        assert_eq!(of(&[&[(10, true), (20, true)]]), (0, 0));
    }

    #[test]
    fn loss_starts_at_the_last_kept_write() {
        assert_eq!(of(&[&[(10, true), (12, false)]]), (2, 2));
        assert_eq!(of(&[&[(10, true), (12, false), (15, false), (900, true)]]), (5, 5));
        assert_eq!(of(&[&[(12, false), (15, false)]]), (15, 15), "nothing was kept before");
    }

    #[test]
    fn overlaps_count_once_and_separate_losses_add_up() {
        let first = [(10, true), (15, false), (100, true), (103, false)];
        let second = [(12, true), (19, false), (90, true)];
        assert_eq!(of(&[&first, &second]), (9 + 3, 5 + 3));
    }
}

//! How much a primary may add to its log while a replica lags (`repl-throttling-enabled`).
//!
//! A replica's lag is the part of the log that it has not been sent. Design: `2026-12-27-throttling-writers.md` among the
//! decisions.

use std::time::Duration;
use tanist_types::{LogPos, Mono};

/// A replica that has taken no bytes for this long no longer limits the log.
const PROGRESS_TIMEOUT: Duration = Duration::from_millis(500);

/// Whether one replica limits the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Pace {
    /// Its lag is small.
    #[default]
    Free,
    /// Its lag has reached the threshold, and it has made no progress from `cursor` since.
    Stalled { cursor: LogPos },
    /// It has reached `cursor` at the time `at`, and its lag may grow to `max_lag` bytes.
    Limiting { cursor: LogPos, at: Mono, max_lag: u64 },
}

impl Pace {
    /// Records that the replica has been sent the log up to `sent`, and lacks `lag` bytes. Returns by how many bytes the log
    /// may grow; `None` for no limit.
    pub(crate) fn update(&mut self, sent: LogPos, lag: u64, threshold: u64, now: Mono) -> Option<u64> {
        *self = match *self {
            Pace::Free | Pace::Stalled { .. } if lag < threshold => Pace::Free,
            Pace::Free => Pace::Stalled { cursor: sent },
            Pace::Stalled { cursor } if sent > cursor => {
                Pace::Limiting { cursor: sent, at: now, max_lag: lag }
            }
            Pace::Limiting { .. } if lag < threshold / 2 => Pace::Free,
            // Above the threshold, writers get half of the progress, and the other half reduces the lag.
            Pace::Limiting { cursor, max_lag, .. } if sent > cursor => {
                let max_lag = max_lag.saturating_sub((sent.0 - cursor.0) / 2).max(threshold);
                Pace::Limiting { cursor: sent, at: now, max_lag }
            }
            Pace::Limiting { cursor, at, .. } if now.since(at) >= PROGRESS_TIMEOUT => {
                Pace::Stalled { cursor }
            }
            unchanged => unchanged,
        };
        match *self {
            Pace::Limiting { max_lag, .. } => Some(max_lag.saturating_sub(lag)),
            Pace::Free | Pace::Stalled { .. } => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_grows_with_the_progress_of_a_lagging_replica() {
        let mut pace = Pace::default();
        // Milliseconds, bytes sent, lag, and the allowed growth.
        for (ms, sent, lag, room) in [
            (0, 0, 99, None),
            (1, 0, 200, None),
            (2, 10, 190, Some(0)),
            (3, 50, 150, Some(20)),
            (502, 50, 170, Some(0)),
            (503, 50, 170, None),
            (900, 60, 400, Some(0)),
            (901, 400, 60, Some(170)),
            (902, 800, 80, Some(20)),
            (903, 900, 49, None),
        ] {
            assert_eq!(pace.update(LogPos(sent), lag, 100, Mono::from_millis(ms)), room, "at {ms} ms");
        }
    }
}

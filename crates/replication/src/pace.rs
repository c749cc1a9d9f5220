//! How much a primary may add to its log while a replica lags (`repl-throttling-enabled`).
//!
//! A replica's lag is the part of the log that it has not been sent. Design: `2026-12-27-throttling-writers.md` among the
//! decisions.

use std::time::Duration;
use tanist_types::{LogPos, Mono};

/// The threshold in bytes for a member of two that is not in sync. It takes a tenth of a second on a link of 20 Mbit/s.
pub(crate) const MAX_LAG_OUT_OF_SYNC: u64 = 256 << 10;

/// A replica without progress limits the log at least this long, and at most that long.
const MIN_PATIENCE: Duration = Duration::from_millis(500);
pub(crate) const MAX_PATIENCE: Duration = Duration::from_millis(2_500);

/// A full resync that no commit needs is worth waiting for if its link carries at least this share of the writes.
pub(crate) const MIN_RESYNC_SHARE: u64 = 4;

/// PA1: how much the writes depend on a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Need {
    /// The majority depends on it, or there is no quorum commit and a failover may.
    #[default]
    Needed,
    /// It would be the second copy again, and is not known to be slow.
    OutOfSync,
    /// A majority commits without it.
    Dispensable,
    /// PA3: the same, and its next full resync must wait.
    Deferred,
}

impl Need {
    /// Whether writers wait for it while it receives the log.
    pub(crate) fn sets_pace(self) -> bool {
        matches!(self, Need::Needed | Need::OutOfSync)
    }
}

/// How far a replica is. The socket of a slow link takes bytes in bursts, seconds apart; between them only
/// acknowledgements show progress.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Progress {
    pub(crate) sent: LogPos,
    pub(crate) acked: LogPos,
}

/// The last progress of a replica that lags.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct LastProgress {
    progress: Progress,
    at: Mono,
    /// How long it may pause: twice its longest pause so far, within the limits.
    patience: Duration,
}

impl LastProgress {
    fn followed_by(self, progress: Progress, now: Mono) -> LastProgress {
        let patience = (2 * now.since(self.at)).clamp(self.patience, MAX_PATIENCE);
        LastProgress { progress, at: now, patience }
    }
}

/// Whether one replica limits the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Pace {
    /// Its lag is small.
    #[default]
    Free,
    /// Its lag has reached the threshold, and it makes no progress.
    Stalled(LastProgress),
    /// It makes progress, and its lag may grow to `max_lag` bytes.
    Limiting { last: LastProgress, max_lag: u64 },
}

impl Pace {
    /// Returns whether the replica lags, and has made no progress for so long that writers do not wait for it.
    pub(crate) fn has_stopped(self, now: Mono) -> bool {
        matches!(self, Pace::Stalled(last) if now.since(last.at) >= last.patience)
    }

    /// Records how far the replica is, and that it lacks `lag` bytes. Returns by how many bytes the log may grow; `None` for
    /// no limit.
    pub(crate) fn update(&mut self, progress: Progress, lag: u64, threshold: u64, now: Mono) -> Option<u64> {
        *self = match *self {
            Pace::Free | Pace::Stalled(_) if lag < threshold => Pace::Free,
            Pace::Free => Pace::Stalled(LastProgress { progress, at: now, patience: MIN_PATIENCE }),
            Pace::Stalled(last) if progress != last.progress => {
                Pace::Limiting { last: last.followed_by(progress, now), max_lag: lag }
            }
            Pace::Limiting { .. } if lag < threshold / 2 => Pace::Free,
            // Above the threshold, writers get half of the progress, and the other half reduces the lag.
            Pace::Limiting { last, max_lag } if progress != last.progress => {
                let gain = progress.sent.0.saturating_sub(last.progress.sent.0);
                let max_lag = max_lag.saturating_sub(gain / 2).max(threshold);
                Pace::Limiting { last: last.followed_by(progress, now), max_lag }
            }
            Pace::Limiting { last, .. } if now.since(last.at) >= last.patience => Pace::Stalled(last),
            unchanged => unchanged,
        };
        match *self {
            Pace::Limiting { max_lag, .. } => Some(max_lag.saturating_sub(lag)),
            Pace::Free | Pace::Stalled(_) => None,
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
            let progress = Progress { sent: LogPos(sent), acked: LogPos::ZERO };
            assert_eq!(pace.update(progress, lag, 100, Mono::from_millis(ms)), room, "at {ms} ms");
        }
    }

    #[test]
    fn replica_on_a_slow_link_limits_the_log_between_its_acknowledgements() {
        let mut pace = Pace::default();
        // Milliseconds, bytes acknowledged, and the allowed growth.
        for (ms, acked, room) in
            [(0, 0, None), (1_000, 1, Some(0)), (1_999, 1, Some(0)), (2_000, 2, Some(0)), (4_000, 2, None)]
        {
            let progress = Progress { sent: LogPos(9), acked: LogPos(acked) };
            assert_eq!(pace.update(progress, 200, 100, Mono::from_millis(ms)), room, "at {ms} ms");
        }
    }
}

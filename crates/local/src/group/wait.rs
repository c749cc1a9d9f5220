//! Waits with a time limit, and reports on standard error what is missing if it takes long.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use tanist_admin::output::print_stderr;
use tanist_observation::Info;

use super::view::View;

/// One wait.
#[derive(Debug)]
pub(super) struct Wait {
    start: Instant,
    /// Time of the last progress.
    last_progress: Instant,
    limit: Duration,
    /// Maximum progress of each node.
    read: BTreeMap<usize, u64>,
    reported: String,
    reported_at: Option<Instant>,
}

impl Wait {
    /// Shorter waits are not reported.
    const QUIET: Duration = Duration::from_secs(5);
    /// Minimum time between two reports.
    const PAUSE: Duration = Duration::from_secs(2);

    /// Creates a wait that fails after `limit` without progress.
    pub(super) fn new(limit: Duration) -> Wait {
        let now = Instant::now();
        Wait {
            start: now,
            last_progress: now,
            limit,
            read: BTreeMap::new(),
            reported: String::new(),
            reported_at: None,
        }
    }

    /// Reports the reason to wait if necessary. Fails at the time limit, which starts again whenever a node makes
    /// progress in loading or receiving its data.
    pub(super) fn on(&mut self, reason: &str, view: &View) -> Result<()> {
        let now = Instant::now();
        if self.progressed(view.nodes().map(|(_, info)| info.map_or(0, progress))) {
            self.last_progress = now;
        } else if now - self.last_progress >= self.limit {
            bail!("timed out after {} s: {reason}", self.limit.as_secs());
        }
        let due = self.reported_at.map_or(self.start + Wait::QUIET, |at| at + Wait::PAUSE);
        if now >= due && self.reported != reason {
            print_stderr(format_args!("waiting: {reason}"));
            reason.clone_into(&mut self.reported);
            self.reported_at = Some(now);
        }
        Ok(())
    }

    /// Whether a node has read more than ever before. Loading the same data again is no progress.
    fn progressed(&mut self, read: impl IntoIterator<Item = u64>) -> bool {
        let mut any = false;
        for (node, bytes) in read.into_iter().enumerate() {
            let max = self.read.entry(node).or_default();
            any |= bytes > *max;
            *max = bytes.max(*max);
        }
        any
    }
}

/// Returns the bytes that a node has read so far from its file, or from the snapshot of its primary.
fn progress(info: &Info) -> u64 {
    info.loaded_bytes.into_iter().chain(info.resync_bytes).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_new_progress_extends_the_wait() {
        let mut wait = Wait::new(Duration::ZERO);
        assert!(wait.progressed([10, 0]) && wait.progressed([20, 0]));
        assert!(wait.progressed([0, 5]), "progress of another node counts too");
        assert!(!wait.progressed([15, 5]), "loading the same data again is no progress");
        assert_eq!(wait.on("x", &View::default()).unwrap_err().to_string(), "timed out after 0 s: x");
    }
}

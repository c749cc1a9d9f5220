//! Waits with a time limit, and reports on standard error what is missing if it takes long.

use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use tanist_admin::output::print_stderr;

use super::view::View;

/// One wait.
#[derive(Debug)]
pub(super) struct Wait {
    start: Instant,
    /// Time of the last progress.
    last_progress: Instant,
    limit: Duration,
    /// Maximum progress of each node.
    read: Vec<u64>,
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
            read: Vec::new(),
            reported: String::new(),
            reported_at: None,
        }
    }

    /// Reports the reason to wait if necessary. Fails at the time limit, which starts again whenever a node makes
    /// progress in loading or receiving its data.
    pub(super) fn on(&mut self, reason: &str, view: &View) -> Result<()> {
        let now = Instant::now();
        if self.progressed(view) {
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
    fn progressed(&mut self, view: &View) -> bool {
        self.read.resize(view.nodes.len(), 0);
        let mut any = false;
        for (max, node) in self.read.iter_mut().zip(&view.nodes) {
            any |= node.progress > *max;
            *max = node.progress.max(*max);
        }
        any
    }
}

#[cfg(test)]
mod tests {
    use super::super::view::NodeView;
    use super::*;
    use crate::ports::local;

    /// Without a time limit, only progress extends the wait.
    #[test]
    fn progress_extends_the_wait() {
        let view = |read: [u64; 2]| View {
            nodes: read.map(|progress| NodeView { progress, ..NodeView::new("node-1", local(1)) }).to_vec(),
            ..View::default()
        };
        let mut wait = Wait::new(Duration::ZERO);
        assert!(wait.on("x", &view([10, 0])).is_ok());
        assert!(wait.on("x", &view([20, 0])).is_ok());
        assert!(wait.on("x", &view([0, 5])).is_ok(), "progress of another node counts too");
        let error = wait.on("x", &view([15, 5])).unwrap_err().to_string();
        assert_eq!(error, "timed out after 0 s: x", "loading the same data again is no progress");
    }
}

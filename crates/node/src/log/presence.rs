//! Notices that a part of the append-only file was deleted or moved while the node runs (rule A11).
//!
//! The kernel continues to write and sync an open file that has no name, so no task fails.

use super::Log;
use super::file::Stage;
use crate::output::{FileTask, LogLevel, Output, Outputs};
use std::time::Duration;
use tanist_types::Mono;

/// Time between two checks.
const CHECK_PERIOD: Duration = Duration::from_secs(1);

/// The state of the periodic check.
#[derive(Debug, Default)]
pub(super) struct Presence {
    next_check: Mono,
}

impl Log {
    /// Has the shell look for the files in use, if that is due.
    pub(crate) fn check_presence(&mut self, now: Mono, outs: &mut Outputs) {
        // A rewrite lists files before they exist, and a disk that hangs must not collect tasks.
        let is_busy = self.rewrites.running_since().is_some() || self.rewrites.is_switching();
        let file = &mut self.file;
        if file.stage != Stage::Complete || file.is_stalled() || file.is_slow || is_busy {
            return;
        }
        if file.presence.next_check <= now {
            file.presence.next_check = now + CHECK_PERIOD;
            let names = file.manifest.files().map(|entry| entry.name.clone()).collect();
            outs.push(Output::File(FileTask::Find(names)));
        }
    }

    /// Handles [`crate::Input::FileMissing`]. Returns whether the files need a new base.
    pub(crate) fn file_missing(&self, path: &str, outs: &mut Outputs) -> bool {
        let is_in_use = self.file.stage == Stage::Complete;
        if is_in_use {
            let text =
                format!("{path} was deleted or moved: the append-only file is written again from memory");
            outs.log(LogLevel::Warning, text);
        }
        is_in_use
    }
}

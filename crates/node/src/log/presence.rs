//! Notices that a part of the append-only file was deleted, replaced or cut while the node runs (rule A11).
//!
//! The kernel continues to write and sync an open file that has no name, so no task fails.

use super::Log;
use super::file::{AppendOnlyFile, Stage};
use crate::output::{FileTask, LogLevel, Output, Outputs};
use crate::snapshot::Saving;
use std::time::Duration;
use tanist_aof::manifest_name;
use tanist_config::ServerConfig;
use tanist_types::{Mono, Now};

/// Time between two checks.
const CHECK_PERIOD: Duration = Duration::from_secs(1);

/// The state of the periodic check.
#[derive(Debug, Default)]
pub(super) struct Presence {
    next_check: Mono,
}

impl AppendOnlyFile {
    /// Has the shell look for the manifest and the files that it lists.
    pub(super) fn find_listed(&self, config: &ServerConfig, outs: &mut Outputs) {
        let listed = self.manifest.files().map(|entry| entry.name.clone());
        let names = listed.chain([manifest_name(&config.appendfilename)]);
        outs.push(Output::File(FileTask::Find(names.collect())));
    }
}

impl Log {
    /// Has the shell look for the files in use, if that is due.
    pub(super) fn check_presence(&mut self, config: &ServerConfig, now: Mono, outs: &mut Outputs) {
        // A disk that hangs must not collect tasks.
        if self.file.presence.next_check <= now && !self.file.is_slow && self.find_files(config, outs) {
            self.file.presence.next_check = now + CHECK_PERIOD;
        }
    }

    /// Like [`Log::sync_file`], before the process ends. The confirmation follows a last look for the files.
    pub(crate) fn finish_file(
        &mut self,
        config: &ServerConfig,
        saving: &Saving,
        now: Now,
        outs: &mut Outputs,
    ) {
        let was_sought = self.find_files(config, outs);
        self.write_file(config, saving, now, outs);
        if was_sought {
            self.file.request(true, now.mono, outs);
        } else {
            self.sync_file(config, saving, now, outs);
        }
    }

    /// Has the shell look for the files. Returns false if none is written, or if a task has failed: the shell checks the
    /// current file when it recovers that.
    fn find_files(&self, config: &ServerConfig, outs: &mut Outputs) -> bool {
        match self.file.stage {
            _ if self.file.failure().is_some() => return false,
            Stage::Off | Stage::Planned => return false,
            // Only the current file is in use.
            Stage::First => outs.push(Output::File(FileTask::Find(Vec::new()))),
            Stage::Complete => self.file.find_listed(config, outs),
        }
        true
    }

    /// Handles [`crate::Input::FileMissing`]. Returns whether the files need a new base.
    pub(crate) fn file_missing(&self, path: &str, outs: &mut Outputs) -> bool {
        let is_in_use = self.file.is_on();
        if is_in_use {
            let text = format!(
                "{path} was deleted, moved or changed: the append-only file is written again from memory"
            );
            outs.log(LogLevel::Warning, text);
        }
        is_in_use
    }
}

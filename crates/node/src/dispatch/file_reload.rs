//! `DEBUG LOADAOF`: replaces the data by that of the append-only file, or leaves it unchanged.

use crate::log::file::Stage;
use crate::log::reload::{FileReload, FormerData};
use crate::node::Node;
use crate::output::{FileTask, LogLevel, Output, Outputs};
use crate::snapshot::Reload;
use tanist_types::Now;

impl Node {
    /// Holds writes, and loads the files as soon as nothing else uses the data.
    pub(crate) fn reload_files(&mut self, reload: Reload, now: Now, outs: &mut Outputs) {
        self.saving.reloading = Some(reload);
        self.log.reload = Some(FileReload::Waiting);
        self.reload_files_if_due(now, outs);
    }

    /// Returns why loading the files now would drop data, if it would.
    pub(crate) fn obstacle_to_reload(&self) -> Option<&'static str> {
        let is_incomplete =
            self.log.file.is_stalled() || matches!(self.log.file.stage, Stage::Planned | Stage::First);
        if self.log.file.failure().is_some() {
            Some("would drop the writes that wait for the disk")
        } else if is_incomplete {
            Some("needs complete files. Repeat it after their rewrite")
        } else if self.receives_data() || self.repl.copy.is_broken() {
            Some("is not allowed while the data is being replaced")
        } else if self.repl.forbids_unlogged_changes(&self.log) {
            Some("is not allowed on a member of quorum commit")
        } else {
            None
        }
    }

    /// Continues a command that [waits](FileReload::Waiting).
    pub(crate) fn reload_files_if_due(&mut self, now: Now, outs: &mut Outputs) {
        if !matches!(self.log.reload, Some(FileReload::Waiting)) {
            return;
        }
        if let Some(why) = self.obstacle_to_reload() {
            return self.files_reloaded(Err(format!("it {why}")), now, outs);
        }
        if self.snapshot_running() || self.migration.running.is_some() {
            return;
        }
        self.log.commit_effects();
        self.log.write_file(&self.config, &self.saving, now, outs);
        let former = FormerData { keys: self.data.take_all(), functions: self.library_codes() };
        self.scripting.libraries.flush();
        self.log.reload = Some(FileReload::Loading(Box::new(former)));
        self.log.begin_load(0, false, now);
        // The entries of a primary would be applied to a part of the data.
        self.disconnect_from_primary("closed for DEBUG LOADAOF", now, outs);
        outs.push(Output::File(FileTask::Load));
    }

    /// Ends the command.
    pub(crate) fn files_reloaded(&mut self, result: Result<(), String>, now: Now, outs: &mut Outputs) {
        if let Some(FileReload::Loading(mut former)) = self.log.reload.take() {
            if result.is_ok() {
                outs.push(Output::Discard(former.keys.flush_all()));
                self.load_files_end(now, outs);
                self.repl.note_change_by_debug(&self.log);
            } else {
                self.return_to(*former, outs);
            }
        }
        let reply: &[u8] = match result {
            Ok(()) => {
                let text = "DEBUG LOADAOF has replaced the data by that of the append-only file";
                outs.log(LogLevel::Notice, text);
                b"+OK\r\n"
            }
            Err(why) => {
                outs.log(LogLevel::Warning, format!("DEBUG LOADAOF failed, the data is unchanged: {why}"));
                b"-ERR Error trying to load the AOF files, check server logs.\r\n"
            }
        };
        self.saving.end_reload(&mut self.clients, reply, outs);
    }

    fn return_to(&mut self, former: FormerData, outs: &mut Outputs) {
        self.log.end_load();
        outs.push(Output::Discard(self.data.replace(former.keys)));
        if let Err(why) = self.replace_libraries(&former.functions, outs) {
            outs.log(LogLevel::Warning, format!("The former functions cannot be loaded again: {why}"));
        }
    }
}

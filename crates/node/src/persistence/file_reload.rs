//! `DEBUG LOADAOF`: replaces the data by that of the append-only file, or leaves it unchanged.

use crate::log::file::Stage;
use crate::log::reload::FormerData;
use crate::node::Node;
use crate::output::{FileTask, LogLevel, Output, Outputs};
use crate::snapshot::Reload;
use tanist_types::Now;

impl Node {
    /// Returns why the files must not be loaded now, if that is so.
    pub(crate) fn obstacle_to_reload(&self) -> Option<&'static str> {
        if self.log.file.failure().is_some() {
            Some("would drop the writes that wait for the disk")
        } else if self.log.file.is_stalled() || self.log.file.stage == Stage::First {
            Some("needs complete files. Repeat it after their rewrite")
        } else if self.saving.reloading.is_some() || self.receives_data() || self.repl.copy.is_broken() {
            Some("is not allowed while the data is already being replaced")
        } else if self.migration.running.is_some() || self.scripting.is_suspended() {
            Some("is not allowed while MIGRATE or a script is running")
        } else {
            None
        }
    }

    /// Writes what is not written yet, sets the data aside, and has the files loaded.
    pub(crate) fn reload_files(&mut self, reload: Reload, now: Now, outs: &mut Outputs) {
        self.log.commit_effects();
        self.log.write_file(&self.config, &self.saving, now, outs);
        self.saving.reloading = Some(reload);
        let former = FormerData { keys: self.data.set_aside(), functions: self.library_codes() };
        self.log.former = Some(Box::new(former));
        self.scripting.libraries.flush();
        self.log.begin_load(0, false, now);
        // The entries of a primary would be applied to a part of the data.
        self.disconnect_from_primary("closed for DEBUG LOADAOF", now, outs);
        outs.push(Output::File(FileTask::Load));
    }

    /// Ends the command.
    pub(crate) fn files_reloaded(&mut self, result: Result<(), String>, now: Now, outs: &mut Outputs) {
        if let Some(mut former) = self.log.former.take() {
            if result.is_ok() {
                outs.push(Output::Discard(former.keys.flush_all()));
                self.load_files_end(now, outs);
                // Files that are in use have the result of the log. Others can be of any age.
                if self.log.file.stage != Stage::Complete {
                    self.repl.note_change_by_debug(&self.log);
                }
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

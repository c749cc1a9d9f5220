//! Keeps the replicated directives of this node and of its log the same (see [`crate::group_settings`]).

use crate::group_settings::{Due, values};
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use tanist_config::ServerConfig;
use tanist_resp::encode_command;
use tanist_types::Now;

impl Node {
    /// Applies the settings that have arrived, and logs those that have changed on a primary.
    #[inline]
    pub(super) fn tend_settings(&mut self, now: Now, outs: &mut Outputs) {
        let is_due = match self.group_settings.due {
            Due::Nothing => false,
            Due::Logging => self.may_log_settings(),
            Due::Start | Due::Following => !self.log.is_starting,
        };
        if is_due && !self.scripting.is_suspended() {
            self.align_settings(now, outs);
        }
    }

    /// A standalone node has no successor, and must not get a past before it joins a group.
    fn may_log_settings(&self) -> bool {
        self.repl.election.durable().log.identity.is_some() && self.accepts_note()
    }

    #[cold]
    fn align_settings(&mut self, now: Now, outs: &mut Outputs) {
        self.take_settings(now, outs);
        if !self.may_log_settings() {
            return;
        }
        if let Some(note) = self.group_settings.take_note(&self.config) {
            let mut entry = Vec::new();
            encode_command(&mut entry, &[b"PING", &note]);
            self.log.append(&entry);
            self.group_settings.apply(&note);
            self.take_settings(now, outs);
        }
        self.group_settings.due = Due::Nothing;
    }

    fn take_settings(&mut self, now: Now, outs: &mut Outputs) {
        let (mut config, records) = (Box::new(self.config.clone()), &self.repl.election.durable().settings);
        match std::mem::replace(&mut self.group_settings.due, Due::Logging) {
            Due::Start => self.group_settings.start(&mut config, records),
            Due::Following => {
                let records = self.group_settings.follow(&mut config, records);
                self.repl.election.note_settings(records);
            }
            Due::Logging | Due::Nothing => return,
        }
        let changes = changes(&self.config, &config);
        if !changes.is_empty() || config.replicate_settings != self.config.replicate_settings {
            changes.into_iter().for_each(|text| outs.log(LogLevel::Notice, text));
            self.configure(config, now, outs);
        }
    }

    /// Records that `CONFIG REWRITE` has succeeded.
    pub(crate) fn note_saved_settings(&mut self) {
        let mut records = self.repl.election.durable().settings.clone();
        self.group_settings.note_saved(&self.config, &mut records);
        self.repl.election.note_settings(records);
        self.repl.mark_dirty();
    }
}

/// Returns a log message for each replicated directive that differs.
fn changes(old: &ServerConfig, new: &ServerConfig) -> Vec<String> {
    let changed = values(old).zip(values(new)).filter(|(old, new)| old != new);
    let text = |((name, old), (_, new))| {
        format!("{name} is '{new}' instead of '{old}', as it was set on the primary")
    };
    changed.map(text).collect()
}

//! Passes the scripts of a primary on to its replicas and files, as notes that Redis and Valkey ignore.

use crate::node::Node;
use tanist_protocol::Note;

/// The command in which a client has named a script.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ScriptUse {
    Load,
    Eval,
    EvalSha,
}

impl Node {
    /// Returns whether this is a primary that has or had a Tanist replica, or is in a cluster.
    pub(crate) fn logs_scripts(&self) -> bool {
        !self.is_replica() && self.repl.election.durable().log.identity.is_some()
    }

    /// Makes a cached script one of the group's. While the log accepts no entry, that is left to the script's next use.
    pub(crate) fn replicate_script(&mut self, sha: &[u8; 20], used_in: ScriptUse) {
        let replicated = &self.scripting.scripts.replicated;
        let is_due = match used_in {
            // A standalone node sends it in the snapshot for its first replica.
            ScriptUse::Load => true,
            // Clients that embed values in their scripts must not fill the log, or displace the scripts of others.
            ScriptUse::Eval => self.logs_scripts() && replicated.has_spare_capacity(),
            ScriptUse::EvalSha => self.logs_scripts(),
        };
        if is_due
            && replicated.get(sha).is_none()
            && self.accepts_note()
            && let Some(note) = self.scripting.scripts.replicate(sha).map(|source| Note::Script.with(source))
        {
            self.log_script_note(&note, used_in == ScriptUse::Load);
        }
    }

    /// Removes all scripts of this node, and on a primary those of its group.
    pub(crate) fn flush_scripts(&mut self) {
        self.scripting.scripts.flush();
        if self.accepts_note() {
            self.log_script_note(&Note::ScriptFlush.with(""), true);
        }
    }

    /// PS17: logs the note as the effect of the running command, so that the reply is recorded with it. The note of a script that
    /// is about to run is an entry of its own, unless it must follow earlier effects.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn log_script_note(&mut self, note: &[u8], is_effect: bool) {
        if !self.logs_scripts() {
            return;
        }
        let is_alone = !is_effect && self.log.effects.is_empty();
        self.log.effects.add_note(note.len(), |out| out.extend_from_slice(note));
        if is_alone {
            self.log.commit_effects();
        }
    }

    /// Returns the notes for a snapshot.
    pub(super) fn script_notes(&self) -> impl Iterator<Item = Vec<u8>> {
        self.scripting.scripts.replicated.iter().map(|source| Note::Script.with(source))
    }
}

//! What clients need of the next primary besides the data: scripts, and the replies and subscriptions for proxies. Logs and
//! snapshots contain them as the same notes, and so the removals and the settings of the group.

use crate::node::Node;
use crate::proxied::Replies;
use tanist_resp::encode_command;

/// In an append-only file, discards all earlier notes. Those of a difference follow.
pub(super) const RESET: &[u8] = b"TANIST-RESET-NOTES";

impl Node {
    /// Applies the argument of a `PING`, if it is such a note.
    pub(crate) fn apply_note(&mut self, note: &[u8]) {
        if note == RESET {
            return self.load_notes(&[]);
        }
        self.apply_script_note(note);
        self.apply_removals_note(note);
        self.apply_settings_note(note);
        self.proxied.records.apply(note, self.log.end());
        self.proxied.subscribers.apply(note, &mut self.clients.pubsub);
    }

    /// Returns whether a note can be appended to the log now.
    pub(super) fn accepts_note(&self) -> bool {
        // Without other members, a reply would wait until the append-only file works again.
        self.pings_replicas()
            && !self.is_loading()
            && self.saving.reloading.is_none()
            && (self.repl.needs_confirmation(&self.log) || !self.log.file.is_stalled())
    }

    /// Logs the subscriptions and confirmations of proxies, unless that must wait.
    pub(crate) fn log_proxied_notes(&mut self) {
        if self.accepts_note() {
            let mut entries = Vec::new();
            for note in self.proxied.records.take_unlogged().chain(self.proxied.subscribers.take_unlogged()) {
                encode_command(&mut entries, &[b"PING", &note]);
            }
            self.log.backlog.add_checkpoint(self.log.selected_db());
            self.log.append(&entries);
        }
    }

    /// Returns the notes for a snapshot. As in Redis, a standalone node stores none.
    pub(crate) fn snapshot_notes(&self, replies: Replies) -> Vec<Vec<u8>> {
        if self.repl.election.durable().log.identity.is_none() {
            return Vec::new();
        }
        let proxied = self.proxied.records.notes(self.log.end(), replies).into_iter();
        self.script_notes()
            .chain(proxied)
            .chain(self.proxied.subscribers.notes())
            .chain(self.removals_note())
            .chain(self.group_settings.logged.note())
            .collect()
    }

    /// Replaces all that notes have added by the notes of a snapshot.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn load_notes(&mut self, notes: &[Vec<u8>]) {
        self.proxied.subscribers.clear(&mut self.clients.pubsub);
        (self.scripting.scripts.replicated, self.proxied.records) = Default::default();
        self.group_settings.logged.clear_note();
        notes.iter().for_each(|note| self.apply_note(note));
    }
}

//! Applies the [notes](Note) of a log or a snapshot, and collects those that a snapshot stores.

use crate::group_settings::Kind;
use crate::node::Node;
use crate::output::Outputs;
use crate::proxied::{Record, Replies};
use tanist_protocol::{CommitPoint, Identity, Note, NoteScope, Removals};
use tanist_replication::{Marker, NodeList, Roster};
use tanist_resp::encode_command;
use tanist_types::{LogPos, Now};

/// Where a note was read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum NotePlace {
    /// In a snapshot or a transaction.
    WithData,
    /// It is an entry of its own, between these positions.
    Entry { start: LogPos, end: LogPos },
}

impl Node {
    /// Applies the argument of a `PING`. Ignores one that is no note, is malformed, or is not valid in its place.
    pub(crate) fn apply_note(
        &mut self,
        argument: &[u8],
        place: NotePlace,
        now: Now,
        outs: &mut Outputs,
    ) -> Option<()> {
        let (note, body) = Note::split(argument)?;
        let is_valid = match note.scope() {
            NoteScope::Data => true,
            NoteScope::Log => place != NotePlace::WithData,
            NoteScope::StateFile => place != NotePlace::WithData && !self.log.is_replaying,
        };
        if !is_valid {
            return None;
        }

        let text = || str::from_utf8(body).ok();
        match note {
            Note::Reply => {
                let record = Record::parse(body)?;
                self.proxied.records.begin_at(self.log.end());
                self.proxied.records.add(record);
            }
            Note::Horizon => self.proxied.records.set_horizon(LogPos(text()?.parse().ok()?)),
            Note::Subscription => self.proxied.subscribers.apply(body, &mut self.clients.pubsub),
            Note::Script => _ = self.scripting.scripts.replicated.add(body),
            Note::ScriptFlush => self.scripting.scripts.replicated = Default::default(),
            Note::Settings => self.apply_settings_note(Kind::Settings, body),
            Note::Users => self.apply_settings_note(Kind::Users, body),
            Note::Removals => {
                let (group, removals) = Removals::parse_note(text()?)?;
                self.repl.election.add_removals(group, &removals);
            }
            Note::Reset => self.load_notes(&[], now, outs),
            Note::Ledger => {
                self.apply_ledger_entry(body, now, outs);
                if let NotePlace::Entry { end, .. } = place {
                    self.proxied.gains.note(argument, end, now.mono);
                }
            }
            Note::Covered => self.cluster.as_mut()?.core.load_covered(Some(body)),
            Note::Marker => {
                if let NotePlace::Entry { start, .. } = place
                    && self.log.begin_history(Marker::parse(text()?)?, start, outs)
                {
                    // R1: replicas accept the new epoch when they reconnect, before they acknowledge anything of it.
                    self.repl.replicas.close_all(outs);
                }
            }
            Note::Members => self.apply_members_note(text()?)?,
            Note::CommitPoint => self.repl.election.set_commit_point(CommitPoint::parse(text()?)?),
            Note::Time => self.log.inherit_timestamps(),
            Note::Untimed => self.log.end_timestamps(),
            Note::Roster => self.repl.election.adopt_roster(Roster::parse(text()?)?),
            Note::Nodes => self.repl.election.adopt_nodes(NodeList::parse(text()?)?),
            Note::Generation => self.repl.election.apply_generation(Identity::parse(text()?)?),
        }
        Some(())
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

    /// Replaces the replies, subscriptions, scripts and settings by those in the notes of a snapshot.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn load_notes(&mut self, notes: &[Vec<u8>], now: Now, outs: &mut Outputs) {
        self.proxied.subscribers.clear(&mut self.clients.pubsub);
        (self.scripting.scripts.replicated, self.proxied.records) = Default::default();
        self.group_settings.logged.clear_note();
        for note in notes {
            self.apply_note(note, NotePlace::WithData, now, outs);
        }
    }
}

//! `replicate-users`: the commands that change users through the log, and the users in snapshots.
//!
//! [`crate::group_settings`] decides between the log and the files.

use crate::clients::acl::DEFAULT;
use crate::clients::session::Session;
use crate::command::Command;
use crate::error::Error;
use crate::group_settings::Kind;
use crate::node::Node;
use tanist_protocol::Note;
use tanist_resp::Args;
use tanist_types::LogPos;

impl Node {
    /// Whether commands that change users become entries of this node's log.
    #[inline]
    pub(crate) fn logs_users(&self) -> bool {
        self.config.replicate_users && !self.is_replica()
    }

    /// Whether a command changes users that a primary would log.
    #[cold]
    pub(super) fn changes_replicated_users(&self, command: &Command, args: Args<'_, '_>) -> bool {
        self.config.replicate_users
            && match command.full_name {
                "acl|setuser" => args.at(2) != DEFAULT,
                name => matches!(name, "acl|deluser" | "acl|load"),
            }
    }

    /// Returns the error for such a command if the change would not reach the group, and its client may take this node for
    /// the primary. A change of the role closes the other clients, so they have connected to a replica.
    #[cold]
    pub(super) fn refusal_of_user_change(&self, session: &Session) -> Option<Error> {
        if self.is_replica() && self.repl.is_without_role() {
            return Some(self.repl.no_role_error(&self.log));
        }
        if !self.is_replica() {
            return self.repl.awaits_group(&self.log).then(|| self.repl.no_group_error(&self.log));
        }
        self.redirection_to_primary(session).or_else(|| session.outlived_role.then_some(Error::READ_ONLY))
    }

    /// Whether an entry can be appended between commands.
    pub(crate) fn may_append_users(&self) -> bool {
        !self.is_log_frozen()
            && !self.is_loading()
            && !self.scripting.is_suspended()
            && self.log.effects.is_empty()
    }

    /// Returns the replicated users for a snapshot, if there are any.
    pub(crate) fn snapshot_users(&self) -> Option<Vec<u8>> {
        self.group_settings.logged.users()
    }

    /// Replaces the users of the log by those of a snapshot.
    pub(crate) fn load_snapshot_users(&mut self, field: Option<&[u8]>) {
        self.group_settings.logged.clear_users();
        self.apply_settings_note(
            Kind::Users,
            field.and_then(|field| Note::Users.body_of(field)).unwrap_or_default(),
        );
    }

    /// Whether the data that this node is about to load or receive may define a user.
    pub(crate) fn awaits_user(&self, name: &[u8]) -> bool {
        let awaits_copy = self.config.replicate_users
            && self.repl.role.upstream().is_some()
            && !self.repl.is_fresh_replica()
            && self.log.end() == LogPos::ZERO;
        name != DEFAULT && (self.log.is_starting || awaits_copy)
    }
}

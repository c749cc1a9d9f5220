//! `replicate-users`: puts changes of users into the log, and applies those of logs and snapshots.
//!
//! The setting belongs to the group: `clients.replicated_users` is its state at the end of the log. A primary logs a changed
//! directive, and the directive of other nodes follows the log. Design: `2026-12-27-replicated-users.md` among the decisions.

use crate::clients::acl::{
    DEFAULT, ReplicatedUsers, UserChange, Users, UsersBasis, UsersEntry, surroundings,
};
use crate::clients::session::Session;
use crate::command::Command;
use crate::error::Error;
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use tanist_resp::Args;
use tanist_types::{DbIndex, LogPos};

impl Node {
    /// Whether commands that change users become entries of this node's log. They do until the end is logged.
    #[inline]
    pub(crate) fn logs_users(&self) -> bool {
        (self.config.replicate_users || self.clients.replicated_users.is_some()) && !self.is_replica()
    }

    /// Whether a command changes users that a primary would log.
    #[cold]
    pub(super) fn changes_replicated_users(&self, command: &Command, args: Args<'_, '_>) -> bool {
        (self.config.replicate_users || self.logs_users())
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

    /// Applies changes on a primary, and adds them to the entry that is being built. The first entry has all users. The
    /// caller updates the running session.
    pub(crate) fn log_users(&mut self, mut changes: Vec<UserChange>, db: DbIndex, outs: &mut Outputs) {
        if self.clients.replicated_users.is_none() {
            outs.log(LogLevel::Notice, "Users are replicated from now on");
            changes.splice(..0, UserChange::between(&Users::new(""), &self.clients.users));
        }
        self.log.add_effect(db, &[b"PING", &UsersEntry::Changes(changes.clone()).encode()]);
        self.change_users_and_sessions(changes, outs);
    }

    /// Turns the directive on if the log replicates users. It may have been turned off on this node alone, which must not
    /// end the setting for the group when the node is promoted.
    pub(crate) fn adopt_users_setting(&mut self) {
        self.config.replicate_users |= self.clients.replicated_users.is_some();
    }

    /// Logs a change of the directive on a primary. That of the start is logged once the node is no longer blank, because
    /// the next start may lack it.
    pub(crate) fn tend_users(&mut self, outs: &mut Outputs) {
        let is_blank = || self.log.end() == LogPos::ZERO && self.data.total_keys() == 0;
        let is_logged = match &self.clients.replicated_users {
            Some(users) => self.config.replicate_users && (users.basis == UsersBasis::Log || is_blank()),
            None => !self.config.replicate_users,
        };
        if is_logged || self.is_replica() || !self.may_append_users() {
            return;
        }
        let db = self.log.selected_db();
        if self.config.replicate_users {
            self.log_users(Vec::new(), db, outs);
        } else {
            self.log.add_effect(db, &[b"PING", &UsersEntry::End.encode()]);
            self.end_replicated_users(outs);
        }
        self.log.commit_effects();
        self.stats.dirty_since_save += 1;
    }

    /// Applies the argument of a `PING` of the primary or of the append-only file, if it changes users.
    pub(super) fn apply_users_entry(&mut self, argument: &[u8], outs: &mut Outputs) {
        let Some(entry) = UsersEntry::parse(argument) else { return };
        self.stats.dirty_since_save += 1;
        if self.log.is_starting {
            return self.clients.loaded_users.push(entry);
        }
        let is_start = self.log.is_replaying;
        match entry {
            UsersEntry::Changes(changes) => {
                self.config.replicate_users |= !is_start && self.clients.replicated_users.is_none();
                return self.change_users_and_sessions(changes, outs);
            }
            // As after any start without the directive, the node has the users of its configuration.
            UsersEntry::End if is_start => self.revert_users(),
            UsersEntry::End => self.end_replicated_users(outs),
        }
        self.adopt_all_users(outs);
    }

    /// Returns the replicated users for a snapshot; `None` if users are not replicated.
    pub(crate) fn snapshot_users(&self) -> Option<Vec<u8>> {
        self.clients.replicated_users.as_ref().map(|users| UsersEntry::Changes(users.changes()).encode())
    }

    /// Replaces the replicated users by those of a snapshot, if it has any. Returns whether it has.
    pub(crate) fn load_snapshot_users(&mut self, field: Option<&[u8]>, outs: &mut Outputs) -> bool {
        let Some(UsersEntry::Changes(changes)) = field.and_then(UsersEntry::parse) else { return false };
        if self.log.is_starting {
            self.clients.loaded_users = vec![UsersEntry::End, UsersEntry::Changes(changes)];
            return true;
        }
        self.revert_users();
        self.change_users(changes, outs);
        self.adopt_all_users(outs);
        true
    }

    /// Takes the users and the setting of the primary from the snapshot of a full resync.
    pub(crate) fn sync_users(&mut self, field: Option<&[u8]>, outs: &mut Outputs) {
        if self.load_snapshot_users(field, outs) {
            self.config.replicate_users = true;
        } else {
            self.end_replicated_users(outs);
        }
    }

    /// Ends the start: the directive is on if the data files have replicated users, and these override the configuration.
    pub(crate) fn start_users(&mut self, outs: &mut Outputs) {
        for entry in std::mem::take(&mut self.clients.loaded_users) {
            match entry {
                UsersEntry::Changes(changes) => self.change_users(changes, outs),
                UsersEntry::End => self.revert_users(),
            }
        }
        self.adopt_all_users(outs);
        if self.config.replicate_users {
            self.clients.replicated_users.get_or_insert_default();
        }
        let Some(replicated) = &self.clients.replicated_users else { return };
        self.config.replicate_users = true;
        for name in replicated.overridden(&self.clients.users) {
            let text = format!(
                "The definition of the user '{}' in the configuration has no effect, because that user was changed or \
                 deleted with replicate-users. To change it, send a command to the primary",
                String::from_utf8_lossy(&name)
            );
            outs.log(LogLevel::Warning, text);
            // While the files were loaded, a client could log in with a password that has been removed.
            for session in self.clients.sessions.of_user(&name).collect::<Vec<_>>() {
                self.disconnect(session, outs);
            }
        }
    }

    /// Replaces this node's own users. The replicated ones still override them. The caller updates the sessions.
    pub(crate) fn replace_own_users(&mut self, users: Users, outs: &mut Outputs) {
        self.clients.users = users;
        if let Some(replicated) = self.clients.replicated_users.take() {
            self.change_users(replicated.changes(), outs);
            self.clients.replicated_users.get_or_insert_default().basis = replicated.basis;
        }
    }

    fn change_users_and_sessions(&mut self, changes: Vec<UserChange>, outs: &mut Outputs) {
        let names: Vec<Vec<u8>> = changes.iter().map(|change| change.name().to_vec()).collect();
        self.change_users(changes, outs);
        self.adopt_users(names, outs);
    }

    fn change_users(&mut self, changes: Vec<UserChange>, outs: &mut Outputs) {
        let context = surroundings(&self.table, &self.config);
        let replicated = self.clients.replicated_users.get_or_insert_with(ReplicatedUsers::default);
        replicated.basis = UsersBasis::Log;
        for change in changes {
            if let Err(why) = replicated.apply(change, &mut self.clients.users, context) {
                outs.log(LogLevel::Warning, why);
            }
        }
    }

    /// Lets the current users survive a full resync that does not mention them: they are being saved in the node's files, or the node
    /// enters another shard.
    pub(crate) fn keep_users(&mut self) {
        self.clients.replicated_users.iter_mut().for_each(|replicated| replicated.keep(&self.clients.users));
    }

    /// Whether the data that this node is about to load or receive may define a user.
    pub(crate) fn awaits_user(&self, name: &[u8]) -> bool {
        let awaits_copy = self.config.replicate_users
            && self.repl.role.upstream().is_some()
            && !self.repl.is_fresh_replica()
            && self.log.end() == LogPos::ZERO;
        name != DEFAULT && (self.log.is_starting || awaits_copy)
    }

    fn revert_users(&mut self) {
        if let Some(replicated) = self.clients.replicated_users.take() {
            replicated.revert(&mut self.clients.users);
        }
    }

    /// Turns the directive off. The current users become this node's own.
    fn end_replicated_users(&mut self, outs: &mut Outputs) {
        if self.clients.replicated_users.take().is_some() {
            outs.log(
                LogLevel::Notice,
                "Users are not replicated, because the primary has replicate-users off",
            );
        }
        self.config.replicate_users = false;
    }
}

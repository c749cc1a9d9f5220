//! `ACL LOAD` and `ACL SAVE`: the ACL file (`aclfile`); also loads the users at startup.
//!
//! The shell reads and writes the file; the client is blocked until it is done.

use crate::clients::acl::{RuleError, User, Users, surroundings};
use crate::clients::session::{SessionId, Waiting};
use crate::commands::prelude::*;
use crate::group_settings::{Subject, text_of};
use crate::node::Node;
use crate::output::{LogLevel, Output, Outputs};
use std::collections::BTreeSet;
use tanist_config::{Origin, ServerConfig, UserLine};
use tanist_types::Now;

pub(crate) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("acl|load", 2, Family::Server, load, &[OPERATOR, NO_DATA]).since("6.0.0").about(
        "Reloads the users from the ACL file; if one line is invalid, nothing changes.",
        "O(N) for N users",
    ),
    TableEntry::new("acl|save", 2, Family::Server, save, &[OPERATOR, NO_DATA])
        .since("6.0.0")
        .about("Writes the users to the ACL file.", "O(N) for N users")
        .tips(ALL_NODES),
];

const NO_FILE: Error = Error::fixed(
    "ERR This instance is not configured to use an ACL file. You may want to specify users via the ACL SETUSER \
     command and then issue a CONFIG REWRITE (assuming you have a configuration file set) in order to store users in \
     the configuration.",
);
const SAVE_FAILED: &str =
    "-ERR There was an error trying to save the ACLs. Please check the server logs for more information\r\n";

/// `ACL LOAD`
fn load(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    if ctx.node.config.aclfile.is_empty() {
        return Err(NO_FILE);
    }
    if ctx.in_transaction {
        return Err(Error::new("ERR ACL LOAD cannot wait for the file inside a transaction"));
    }
    ctx.session.waiting = Some(Waiting::Blocked { until: None });
    ctx.outs.push(Output::ReadUsers { session: ctx.session.id });
    Ok(())
}

/// `ACL SAVE`. A transaction cannot wait for the write, so there a failure is only logged.
fn save(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    if ctx.node.config.aclfile.is_empty() {
        return Err(NO_FILE);
    }
    let can_wait = !ctx.in_transaction;
    let bytes = ctx.node.clients.users.write();
    let lines = ctx.node.saved_user_lines();
    ctx.node.group_settings.user_saves.push_back(lines);
    ctx.outs.push(Output::WriteUsers { session: can_wait.then_some(ctx.session.id), bytes });
    if can_wait {
        ctx.session.waiting = Some(Waiting::Blocked { until: None });
    } else {
        ctx.reply().ok();
    }
    Ok(())
}

impl Node {
    /// Loads the users at startup, before any connection exists: from `file`, the content of the `aclfile` if
    /// one is configured, else from the configuration.
    ///
    /// # Errors
    /// If a user is invalid. The server must not start then.
    pub fn load_users(&mut self, file: Option<&[u8]>, outs: &mut Outputs) -> Result<(), String> {
        match file {
            Some(_) if !self.config.lists.users.is_empty() => {
                return Err(
                    "The configuration has both 'user' lines and an ACL file ('aclfile'). Move the 'user' \
                            lines into the ACL file or remove 'aclfile'."
                        .to_owned(),
                );
            }
            Some(bytes) => self.clients.users = self.read_users(bytes)?,
            None => {
                let mut lines = std::mem::take(&mut self.config.lists.users);
                lines.sort_by_key(|line| line.origin);
                let mut seen = BTreeSet::new();
                for line in &lines {
                    if !seen.insert((line.origin, line.args.first())) {
                        return Err(line.error(&RuleError::DuplicateUser.to_string()));
                    }
                    self.configure_user(line, outs)?;
                }
                self.config.lists.users = lines;
            }
        }
        self.note_files_read();
        Ok(())
    }

    fn read_users(&self, bytes: &[u8]) -> Result<Users, String> {
        Users::read(bytes, &self.config.aclfile, surroundings(&self.table, &self.config), "")
    }

    fn configure_user(&mut self, line: &UserLine, outs: &mut Outputs) -> Result<(), String> {
        let surroundings = surroundings(&self.table, &self.config);
        let user = User::from_line(&line.args, surroundings).map_err(|why| line.error(&why))?;
        if !user.enabled {
            outs.log(
                LogLevel::Notice,
                format!(
                    "The user '{}' cannot log in. Add 'on' to its rules if that is not intended.",
                    String::from_utf8_lossy(&user.name)
                ),
            );
        }
        self.clients.users.put(user);
        Ok(())
    }

    /// Returns the configuration with the current users, for `CONFIG REWRITE`; without users if there is an
    /// ACL file.
    pub(crate) fn config_with_users(&self) -> Box<ServerConfig> {
        let mut config = Box::new(self.config.clone());
        config.lists.users = match config.aclfile.is_empty() {
            true => self.user_lines(),
            false => Vec::new(),
        };
        config
    }

    /// Returns the `user` lines of the configuration file. A user of an included file gets one only if it has changed. No
    /// line can delete such a user, so a deleted one is switched off and loses its permissions.
    fn user_lines(&self) -> Vec<UserLine> {
        let (users, context) = (&self.clients.users, surroundings(&self.table, &self.config));
        let lines = self.config.lists.users.iter().filter(|line| line.origin == Origin::Included);
        let included: Vec<User> =
            lines.filter_map(|line| User::from_line(&line.args, context).ok()).collect();
        // `acl-pubsub-default` may have changed since the start, so the line is compared as the next start will read it.
        // A line for `default` would hide a later edit of `requirepass`.
        let implied = Users::new(&self.config.requirepass);
        let is_implied = |user: &User| {
            *user == **implied.default() && included.iter().all(|other| other.name != user.name)
        };
        let changed = users
            .iter()
            .filter(|user| !included.contains(user) && !is_implied(user))
            .map(|user| (**user).clone());
        let deleted = included.iter().filter(|user| users.get(&user.name).is_none());
        let all = changed.chain(deleted.map(|user| User::without_permissions(&user.name, false)));
        all.map(|user| UserLine::new([vec![user.name.to_vec()], user.words()].concat())).collect()
    }

    /// Handles the result of reading the ACL file: loads the users and replies to the client.
    pub(crate) fn users_read(
        &mut self,
        session: SessionId,
        result: Result<Vec<u8>, String>,
        now: Now,
        outs: &mut Outputs,
    ) {
        let users = result
            .map_err(|why| format!("Error loading ACLs, opening file '{}': {why}", self.config.aclfile))
            .and_then(|bytes| self.read_users(&bytes));
        let reply = match users.and_then(|users| self.replace_users(users, session, now, outs)) {
            Ok(()) => "+OK\r\n".to_owned(),
            Err(why) => {
                self.stats.count_error("ERR");
                format!("-ERR {}\r\n", why.replace(['\r', '\n'], " "))
            }
        };
        self.clients.release(session, reply.as_bytes(), outs);
        self.adopt_all_users(outs);
    }

    /// Puts the users of `ACL LOAD` into effect. On a primary with `replicate-users`, they become those of the group.
    fn replace_users(
        &mut self,
        users: Users,
        by: SessionId,
        now: Now,
        outs: &mut Outputs,
    ) -> Result<(), String> {
        if !self.logs_users() {
            self.clients.users = users;
            let recorded = self.note_users_read();
            self.override_lines(recorded, now, outs);
            return Ok(());
        }
        if !self.may_append_users() {
            return Err("The users cannot be replicated during a script, switchover or shutdown. Try again"
                .to_owned());
        }
        // A9: the switch has begun while the file was read, and no reply waits for it.
        if self.log.rewrites.is_switching() {
            return Err(
                "The users cannot be stored while a rewrite of the append-only file begins. Try again"
                    .to_owned(),
            );
        }
        let mut subjects = BTreeSet::from_iter(
            self.clients.users.iter().chain(users.iter()).map(|user| Subject::user(&user.name)),
        );
        // A file without that user must not remove the password of the whole group.
        subjects.remove(&Subject::DefaultUser);
        let value = |subject: &Subject| {
            text_of(subject.user_name().and_then(|name| users.get(name)).map(|user| &**user))
        };
        let values = subjects.into_iter().map(|subject| (subject.clone(), value(&subject))).collect();
        self.clients.users = users;
        let recorded = self.note_users_read();
        self.log_settings(values, self.log.selected_db());
        self.override_lines(recorded, now, outs);
        self.log.commit_effects();
        self.stats.dirty_since_save += 1;
        if let Some(session) = self.clients.sessions.get_mut(by) {
            (session.last_write, session.uses_data) = (self.log.end(), true);
        }
        Ok(())
    }

    /// Handles the result of writing the ACL file.
    pub(crate) fn users_written(
        &mut self,
        session: Option<SessionId>,
        result: Result<(), String>,
        outs: &mut Outputs,
    ) {
        let lines = self.group_settings.user_saves.pop_front();
        let reply = match result {
            Ok(()) => {
                if let Some(lines) = lines {
                    self.note_lines_written(lines, |subject| subject.user_name().is_some());
                }
                "+OK\r\n"
            }
            Err(why) => {
                outs.log(LogLevel::Warning, format!("Saving the ACL file failed: {why}"));
                self.stats.count_error("ERR");
                SAVE_FAILED
            }
        };
        if let Some(id) = session {
            self.clients.release(id, reply.as_bytes(), outs);
        }
    }
}

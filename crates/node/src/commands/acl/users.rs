//! `ACL SETUSER`, `GETUSER`, `DELUSER`, `LIST` and `USERS`.

use crate::clients::acl::{DEFAULT, User, Users, surroundings};
use crate::clients::session::{Session, SessionId, Waiting};
use crate::commands::prelude::*;
use crate::group_settings::{Subject, text_of};
use crate::node::Node;
use crate::output::Outputs;
use std::collections::BTreeSet;
use std::sync::Arc;
use tanist_connection::users as shared;
use tanist_protocol::FILE_FOLLOWER;
use tanist_types::LogPos;

pub(crate) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("acl|deluser", -3, Family::Server, deluser, &[OPERATOR, NO_DATA])
        .since("6.0.0")
        .about("Deletes users and closes their connections.", "O(N) for N connections")
        .tips(ALL_NODES)
        .args(&[Arg::string("username").multiple()]),
    TableEntry::new("acl|getuser", 3, Family::Server, getuser, &[OPERATOR, NO_DATA])
        .since("6.0.0")
        .about("Returns the rules of a user.", "O(N) for N rules of the user")
        .args(&[Arg::string("username")])
        .history(&[
            ("6.2.0", "Shows channel patterns."),
            ("7.0.0", "Shows selectors, and patterns as rules."),
            ("9.1.0", "Shows database permissions."),
        ]),
    TableEntry::new("acl|list", 2, Family::Server, list, &[OPERATOR, NO_DATA])
        .since("6.0.0")
        .about("Lists the users and their rules.", "O(N) for N users"),
    TableEntry::new("acl|setuser", -3, Family::Server, setuser, &[OPERATOR, NO_DATA])
        .since("6.0.0")
        .about("Creates a user or changes its rules.", "O(N) for N rules in the command")
        .tips(ALL_NODES)
        .args(&[Arg::string("username"), Arg::string("rule").optional().multiple()])
        .history(&[
            ("6.2.0", "Takes channel patterns."),
            ("7.0.0", "Takes selectors and key permissions."),
            ("9.1.0", "Takes database permissions."),
        ]),
    TableEntry::new("acl|users", 2, Family::Server, users, &[OPERATOR, NO_DATA])
        .since("6.0.0")
        .about("Lists the names of the users.", "O(N) for N users"),
];

/// `ACL USERS`
fn users(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    shared::names(&ctx.node.clients.users, &mut Reply::new(ctx.out, ctx.session.proto));
    Ok(())
}

/// `ACL LIST`
fn list(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    shared::list(&ctx.node.clients.users, &mut Reply::new(ctx.out, ctx.session.proto));
    Ok(())
}

/// `ACL GETUSER name`
fn getuser(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    shared::describe(&ctx.node.clients.users, args.at(2), &mut Reply::new(ctx.out, ctx.session.proto));
    Ok(())
}

/// `ACL SETUSER name [rule ...]`: if one rule is invalid, nothing changes.
fn setuser(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let rules: Vec<&[u8]> = args.skip(3).iter().collect();
    let surroundings = surroundings(&ctx.node.table, &ctx.node.config);
    let (name, clients) = (args.at(2), &ctx.node.clients);
    // A script may send the command to every node, so a replica may have its result already.
    let subject = Subject::user(name);
    let is_repeated = ctx.node.is_replica() && ctx.node.group_settings.logged.get(&subject).is_some();
    let edit = if is_repeated { Users::edited_again } else { Users::edited };
    let user = edit(&clients.users, name, &rules, surroundings).map_err(Error::new)?;
    if ctx.node.logs_users() && name != DEFAULT {
        User::from_words(name, &user.words(), surroundings)
            .map_err(|why| Error::new(format!("ERR These rules cannot be replicated: {why}")))?;
        ctx.log_changes(vec![(subject, text_of(Some(&user)))]);
    } else if ctx.node.config.replicate_users && *ctx.session.name != *FILE_FOLLOWER.as_bytes() {
        ctx.node.note_change(subject);
    }
    ctx.node.clients.users.put(user);
    ctx.node.adopt_users([name], ctx.outs);
    ctx.log_noted_changes();
    ctx.adopt_own_user();
    ctx.reply().ok();
    Ok(())
}

/// `ACL DELUSER name [name ...]`
fn deluser(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let names = args.skip(2);
    shared::require_deletable(names.iter()).map_err(Error::fixed)?;
    let names: BTreeSet<&[u8]> = names.iter().collect();
    let removed = names.iter().filter(|name| ctx.node.clients.users.get(name).is_some()).count();
    if ctx.node.logs_users() {
        // Also the users that this node lacks: the files of others may define them.
        ctx.log_changes(names.iter().map(|name| (Subject::user(name), text_of(None))).collect());
    }
    names.iter().for_each(|name| _ = ctx.node.clients.users.remove(name));
    ctx.node.adopt_users(names, ctx.outs);
    ctx.adopt_own_user();
    ctx.reply().int(removed as i64);
    Ok(())
}

impl Ctx<'_> {
    /// Logs the directives that the command has changed, or the user `default`, unless its reply could then wait for long. In
    /// that case they are logged later, because an operator may need the command to repair the group.
    pub(crate) fn log_noted_changes(&mut self) {
        let values = self.node.take_changes_to_commit();
        if !values.is_empty() {
            self.log_changes(values);
        }
    }

    /// Logs the new values of users or directives. The reply waits for the commit, like that of a write.
    fn log_changes(&mut self, values: Vec<(Subject, String)>) {
        self.node.log_settings(values, self.session.db);
        self.no_effect();
        self.node.log.dirty += 1;
        self.session.uses_data = true;
        if self.node.repl.commits_by_quorum(&self.node.log) {
            self.node.commit.observe(LogPos(u64::MAX));
        }
    }

    /// [`Node::adopt_users`] for the running session.
    pub(crate) fn adopt_own_user(&mut self) {
        if !adopt(self.session, self.node.clients.users.get(&self.session.user.name)) {
            let default = self.node.clients.users.default().clone();
            self.session.set_user(default, false);
            self.session.close_after_reply();
        }
    }
}

impl Node {
    /// Applies these changed users to their sessions, except the running one. Closes a session whose user was
    /// deleted or may no longer read a channel that it is subscribed to.
    pub(crate) fn adopt_users(
        &mut self,
        names: impl IntoIterator<Item = impl AsRef<[u8]>>,
        outs: &mut Outputs,
    ) {
        let ids = names.into_iter().flat_map(|name| self.clients.sessions.of_user(name.as_ref())).collect();
        self.adopt_users_of(ids, outs);
    }

    /// Applies the present users to all sessions, except the running one.
    pub(crate) fn adopt_all_users(&mut self, outs: &mut Outputs) {
        self.adopt_users_of(self.clients.sessions.ids().collect(), outs);
    }

    fn adopt_users_of(&mut self, mut ids: BTreeSet<SessionId>, outs: &mut Outputs) {
        if let Some(cluster) = &mut self.cluster {
            cluster.has_outdated_passwords = true;
            // The sentinels of a shard have a user that operators cannot change.
            ids.retain(|id| !cluster.logins.contains_key(id));
        }
        ids.into_iter().for_each(|id| self.adopt_user(id, outs));
    }

    /// Applies its present user to one session. A suspended script or transaction keeps its permissions until it has ended.
    pub(crate) fn adopt_user(&mut self, id: SessionId, outs: &mut Outputs) {
        let Some(mut session) = self.clients.sessions.take(id) else { return };
        let user = self.clients.users.get(&session.user.name);
        let stays = session.waiting == Some(Waiting::Suspended) || adopt(&mut session, user);
        self.clients.sessions.put_back(session);
        if !stays {
            self.disconnect(id, outs);
        }
    }
}

/// Gives the session its changed user. Returns false if the session must be closed.
fn adopt(session: &mut Session, user: Option<&Arc<User>>) -> bool {
    let Some(user) = user else { return false };
    if Arc::ptr_eq(user, &session.user) {
        return true;
    }
    session.set_user(user.clone(), session.authenticated);
    session
        .channels
        .iter()
        .chain(session.shard_channels.iter())
        .all(|channel| user.allows_channel(channel, false))
        && session.patterns.iter().all(|pattern| user.allows_channel(pattern, true))
}

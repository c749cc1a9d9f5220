//! Users and permissions of the sentinel's clients.
//!
//! Each session has a copy of its user, which is updated when users change. Users are stored in
//! `sentinel.conf` (`conf/users.rs`), or in the ACL file if `aclfile` is set.

use crate::commands::{Done, full_name, rows};
use crate::conf::{FileUsers, UserSource};
use crate::{Sentinel, SessionId};
use std::collections::BTreeMap;
use tanist_acl::{
    AclContext, Commands, Context, DEFAULT, Denial, Denials, Denied, Password, Reason, Selector,
};
use tanist_acl::{User, Users};
use tanist_protocol::ANONYMOUS_USER;
use tanist_text::lossless;

/// Users and `ACL LOG`.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Acl {
    pub(crate) users: Users,
    /// How `sentinel.conf` defines each user.
    pub(crate) sources: BTreeMap<Box<[u8]>, UserSource>,
    /// `ACL LOG`.
    pub(crate) log: Denials,
    pub(crate) denied_commands: u64,
    pub(crate) denied_channels: u64,
}

impl Acl {
    /// Creates the state from the users of the configuration.
    pub(crate) fn new(FileUsers { users, sources }: FileUsers) -> Acl {
        Acl { users, sources, log: Denials::default(), denied_commands: 0, denied_channels: 0 }
    }
}

/// The sentinel's command table, for ACL rules.
pub(crate) struct Table;

impl Commands for Table {
    fn find(&self, name: &[u8]) -> Option<usize> {
        rows().position(|(spec, parent)| full_name(spec, parent).as_bytes().eq_ignore_ascii_case(name))
    }

    fn is_sub(&self, row: usize) -> bool {
        rows().nth(row).is_some_and(|(_, parent)| parent.is_some())
    }

    fn subs(&self, row: usize) -> Vec<usize> {
        let subs = rows().nth(row).map_or(0, |(spec, _)| spec.subs.len());
        (row + 1..=row + subs).collect()
    }

    fn in_category(&self, category: &str) -> Vec<usize> {
        let is = |c: &&str| c.strip_prefix('@') == Some(category);
        rows().enumerate().filter(|(_, (spec, _))| spec.categories.iter().any(&is)).map(|(i, _)| i).collect()
    }
}

/// Checks whether a user may run a command, given by its full name and its arguments.
///
/// # Errors
/// The reason of the selector that comes closest to allowing it.
pub(crate) fn check(user: &User, command: &str, args: &[Vec<u8>]) -> Result<(), Denied> {
    if user.has_all_permissions() {
        return Ok(());
    }
    // Existing rules for sentinels do not name these commands, which belong to an election.
    if matches!(command, "sentinel|fence-witness" | "sentinel|myid")
        && check(user, "sentinel|is-master-down-by-addr", args).is_ok()
    {
        return Ok(());
    }
    let row = Table.find(command.as_bytes()).unwrap_or(usize::MAX);
    let mut why = Denied { reason: Reason::Command, arg: 0 };
    for selector in &user.selectors {
        match check_selector(selector, row, command, args) {
            Ok(()) => return Ok(()),
            Err(denied) => why = why.max(denied),
        }
    }
    Err(why)
}

fn check_selector(s: &Selector, row: usize, command: &str, args: &[Vec<u8>]) -> Result<(), Denied> {
    let always = rows().nth(row).is_some_and(|(spec, _)| spec.flags.contains(&"no_auth"));
    let first = args.get(if command.contains('|') { 2 } else { 1 }).map(Vec::as_slice);
    if !always && !s.allows_command(row, first) {
        return Err(Denied { reason: Reason::Command, arg: 0 });
    }
    let (last, is_pattern) = match command {
        "publish" => (1, false),
        "subscribe" => (args.len() - 1, false),
        "psubscribe" => (args.len() - 1, true),
        _ => return Ok(()),
    };
    match (1..=last).find(|&i| !s.allows_channel(&args[i], is_pattern)) {
        Some(arg) => Err(Denied { reason: Reason::Channel, arg }),
        None => Ok(()),
    }
}

/// Returns the subject of a denial: a channel, or the command's name.
pub(crate) fn object<'a>(denied: Denied, command: &'a str, args: &'a [Vec<u8>]) -> &'a [u8] {
    if denied.arg == 0 { command.as_bytes() } else { &args[denied.arg] }
}

impl Acl {
    /// Returns whether a client that has not logged in may run this command, by the rules of [`ANONYMOUS_USER`].
    pub(crate) fn is_public(&self, command: &str, args: &[Vec<u8>]) -> bool {
        let user = self.users.get(ANONYMOUS_USER.as_bytes());
        user.is_some_and(|user| user.is_open() && check(user, command, args).is_ok())
    }
}

impl Sentinel {
    /// Returns the context for parsing rules.
    pub(crate) fn acl_surroundings(&self) -> AclContext<'static> {
        AclContext { table: &Table, channels: self.globals.acl_all_channels }
    }

    /// Logs and counts a refused command or login.
    pub(crate) fn record_refusal(&mut self, session: SessionId, reason: Reason, object: &[u8], user: &[u8]) {
        match reason {
            Reason::Auth => self.sessions.counts.denied += 1,
            Reason::Channel => self.acl.denied_channels += 1,
            _ => self.acl.denied_commands += 1,
        }
        let Some(s) = self.sessions.all.get(&session) else { return };
        let client = self.client_line(s).trim_end().to_owned();
        let denial = Denial { reason, context: Context::TopLevel, object: object.into(), user: user.into() };
        self.acl.log.add(denial, client, self.now.wall(), self.globals.acl_log_max);
    }

    /// Updates the user of every session. Closes sessions whose user was deleted, or may no longer use a
    /// subscribed channel. `own` is the session whose command runs: it still gets the reply.
    pub(crate) fn adopt_users(&mut self, own: Option<SessionId>) {
        let mut lost = Vec::new();
        for s in self.sessions.all.values_mut() {
            let user = self.acl.users.get(&s.user.name).filter(|user| {
                s.channels.iter().all(|channel| user.allows_channel(channel, false))
                    && s.patterns.iter().all(|pattern| user.allows_channel(pattern, true))
            });
            match user {
                Some(user) => s.user = user.clone(),
                None => lost.push(s.id),
            }
        }
        self.end_sessions(&lost, own);
    }

    /// Applies a change of the users by a command. The reply waits for `sentinel.conf`, unless there is an
    /// ACL file.
    pub(crate) fn users_changed(&mut self, session: SessionId) -> Done {
        self.adopt_users(Some(session));
        if !self.globals.acl_file.is_empty() {
            return Done::Now;
        }
        self.release_requirepass();
        Done::Saving
    }

    /// Removes `requirepass` if the default user has another password now. The directive sets that user's
    /// password at every start, and is also the password that we send to other sentinels; `sentinel-pass`
    /// keeps it for them.
    fn release_requirepass(&mut self) {
        let default = self.acl.users.default();
        let Some(pass) = self.globals.requirepass.as_ref() else { return };
        let in_line = self.file.directive("requirepass").is_none_or(|args| args.iter().all(String::is_empty));
        let is_kept = default.passwords.contains(&Password::of(&lossless::bytes(pass)));
        let unchanged = self.acl.sources.get(DEFAULT).is_some_and(|source| source.user == *default);
        if is_kept && (!in_line || unchanged) {
            return;
        }
        let pass = self.globals.requirepass.take();
        if self.globals.sentinel_pass.is_none() {
            self.globals.sentinel_pass = pass;
            self.globals.sentinel_user = None;
        }
        self.file.remove_directive("requirepass");
    }
}

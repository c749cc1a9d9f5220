//! Checks a command and its arguments against a user's permissions.

use super::{Context, Denied, Selector, User};
use crate::command::{Command, Flags, KeyAccess};
use crate::keys::{self, FoundKey};
use crate::table::{CommandIndex, CommandTable};
use tanist_acl::{Denial, Reason};
use tanist_commands::parse_int;
use tanist_resp::Args;
use tanist_types::DbIndex;

/// Returns the denied key, channel, database or command name.
fn object<'a>(denied: Denied, command: &'static Command, args: Args<'_, 'a>) -> &'a [u8] {
    match denied.arg {
        0 => command.full_name.as_bytes(),
        arg => args.at(arg),
    }
}

/// Describes a denied command for the log.
pub(crate) fn denial(
    denied: Denied,
    user: &User,
    context: Context,
    command: &'static Command,
    args: Args<'_, '_>,
) -> Denial {
    let object = object(denied, command, args).into();
    Denial { reason: denied.reason, context, object, user: user.name.clone() }
}

/// Returns the reason as a sentence (`ACL DRYRUN`).
pub(crate) fn sentence(
    denied: Denied,
    user: &User,
    command: &'static Command,
    args: Args<'_, '_>,
) -> Vec<u8> {
    let object = match denied.reason {
        Reason::Database => args.at(denied.arg),
        _ => object(denied, command, args),
    };
    denied.sentence(user, object)
}

/// A command to check.
#[derive(Clone, Copy)]
pub(crate) struct AccessRequest<'a, 'b> {
    pub(crate) index: CommandIndex,
    pub(crate) command: &'static Command,
    pub(crate) args: Args<'a, 'b>,
    /// Commands that imply this one: a user who may run one of them may run this one too, unless a rule
    /// denies it.
    pub(crate) implied_by: [Option<CommandIndex>; 2],
    /// The database in which it would run.
    pub(crate) db: DbIndex,
    /// Number of databases.
    pub(crate) databases: u16,
}

impl<'a, 'b> AccessRequest<'a, 'b> {
    /// Creates the request of a command in database `db` of `databases`.
    pub(crate) fn new(
        table: &CommandTable,
        index: CommandIndex,
        command: &'static Command,
        args: Args<'a, 'b>,
        (db, databases): (DbIndex, u16),
    ) -> AccessRequest<'a, 'b> {
        // ACL rules for sentinels exist in many deployments and do not mention TANIST. A user who may turn a
        // node into a replica of any server may run these commands too.
        let implied_by = match command.full_name.starts_with("tanist|") {
            true => ["slaveof", "replicaof"].map(|name| table.find_original(name.as_bytes())),
            false => [None; 2],
        };
        AccessRequest { index, command, args, implied_by, db, databases }
    }

    /// Checks whether the user may run the command.
    ///
    /// # Errors
    /// The reason given by the selector that comes closest to allowing it.
    pub(crate) fn check(&self, user: &User) -> Result<(), Denied> {
        if user.has_all_permissions() {
            return Ok(());
        }
        let mut why = Denied { reason: Reason::Database, arg: 0 };
        for selector in &user.selectors {
            match self.check_selector(selector) {
                Ok(()) => return Ok(()),
                Err(denied) => why = why.max(denied),
            }
        }
        Err(why)
    }

    /// Whether the user may read all keys with this command. This is required to access keys that are not
    /// arguments.
    pub(crate) fn reads_every_key(&self, user: &User) -> bool {
        let by = |s: &Selector| s.reads_every_key() && self.check_selector(s).is_ok();
        user.has_all_permissions() || user.selectors.iter().any(by)
    }

    fn check_selector(&self, selector: &Selector) -> Result<(), Denied> {
        self.check_databases(selector)?;
        let first = self.args.get(if self.command.is_sub() { 2 } else { 1 });
        if !self.command.flags.has(Flags::NO_AUTH)
            && !selector.allows_command(self.index.slot(), first)
            && !self.is_implied(selector)
        {
            return Err(Denied { reason: Reason::Command, arg: 0 });
        }
        self.check_keys(selector)?;
        self.check_channels(selector)
    }

    /// Whether permission for another command implies this one.
    fn is_implied(&self, selector: &Selector) -> bool {
        let mut others = self.implied_by.into_iter().flatten();
        others.any(|other| selector.has_command(other.slot())) && !selector.denies(self.command.full_name)
    }

    fn check_keys(&self, selector: &Selector) -> Result<(), Denied> {
        if selector.has_all_keys() {
            return Ok(());
        }
        let mut denied = None;
        let found = keys::visit(self.command, self.args, &mut |key| {
            if denied.is_none() && !allows_found(selector, self.args.at(key.index), &key) {
                denied = Some(key.index);
            }
        });
        // If the arguments contradict the key specification, the command itself returns the error.
        match denied.filter(|_| found.is_some()) {
            Some(arg) => Err(Denied { reason: Reason::Key, arg }),
            None => Ok(()),
        }
    }

    fn check_channels(&self, selector: &Selector) -> Result<(), Denied> {
        if selector.has_all_channels() {
            return Ok(());
        }
        let (last, is_pattern) = match self.command.name {
            "publish" | "spublish" => (1, false),
            "subscribe" | "ssubscribe" => (self.args.len() - 1, false),
            "psubscribe" => (self.args.len() - 1, true),
            _ => return Ok(()),
        };
        match (1..=last).find(|&i| !selector.allows_channel(self.args.at(i), is_pattern)) {
            Some(arg) => Err(Denied { reason: Reason::Channel, arg }),
            None => Ok(()),
        }
    }

    fn check_databases(&self, selector: &Selector) -> Result<(), Denied> {
        if selector.has_all_databases() {
            return Ok(());
        }
        let of = self.args;
        let denied = Denied { reason: Reason::Database, arg: 0 };
        let database = |arg: usize| {
            let db = of.get(arg).and_then(|text| parse_int(text).ok()).and_then(|n| u32::try_from(n).ok());
            db.filter(|&db| db < u32::from(self.databases))
        };
        // An invalid database number is rejected by the command itself.
        let named = |arg: usize| match database(arg) {
            Some(db) if !selector.allows_database(db) => Err(Denied { arg, ..denied }),
            _ => Ok(()),
        };
        match self.command.full_name {
            "select" => return named(1),
            "swapdb" if database(1).is_some() && database(2).is_some() => {
                return named(1).and_then(|()| named(2));
            }
            "swapdb" => return Ok(()),
            "cluster|migration" if of.get(2).is_some_and(|task| task.eq_ignore_ascii_case(b"status")) => {}
            // A slot moves with its keys in all databases.
            "flushall"
            | "cluster|flushslot"
            | "cluster|migrateslots"
            | "cluster|cancelslotmigrations"
            | "cluster|migration" => {
                let all = (0..u32::from(self.databases)).all(|db| selector.allows_database(db));
                return if all { Ok(()) } else { Err(denied) };
            }
            _ => {}
        }
        // As in Valkey, the database in the arguments is checked before the selected one.
        match self.command.name {
            "move" => named(2)?,
            "copy" => {
                let is_db = |&i: &usize| of.at(i).eq_ignore_ascii_case(b"db");
                (3..of.len()).filter(is_db).try_for_each(|i| named(i + 1))?;
            }
            _ => {}
        }
        match uses_database(self.command) && !selector.allows_database(u32::from(self.db.0)) {
            true => Err(denied),
            false => Ok(()),
        }
    }
}

fn allows_found(selector: &Selector, key: &[u8], found: &FoundKey) -> bool {
    let has = |flag: &str| found.flags.contains(&flag);
    found.access == KeyAccess::Channel
        || selector.allows_key(key, has("access"), has("insert") || has("delete") || has("update"))
}

/// Whether a command accesses the selected database.
fn uses_database(command: &Command) -> bool {
    command.flags.has(Flags::WRITE.and(Flags::READONLY))
        || command.acl.iter().any(|category| matches!(*category, "keyspace" | "read" | "write"))
        || command.keys.iter().any(|spec| spec.access != KeyAccess::Channel)
}

//! Access control: users, their permissions, and the log of denied commands.
//!
//! A [`User`] is immutable. Changing a user makes a new value, which replaces the old one in every session of that user;
//! so a permission check reads only the session. The crate has no command table: the server implements [`Commands`] for
//! its own, and checks the keys and channels in a command's arguments against each [`Selector`].
//!
//! - `user`: names, passwords and selectors.
//! - `selector`: one set of permissions: commands, keys, channels, databases.
//! - `rules`: the rules of `ACL SETUSER`.
//! - `edit`: users from `ACL SETUSER` and `user` lines.
//! - `denied`: the errors of denied commands.
//! - `log`: the entries of `ACL LOG`.
//! - `file`: the ACL file.
//! - `reply`: the replies of `ACL GETUSER` and `ACL LOG`.
//!
//! Syntax, meaning and error texts are those of Valkey 9.1.

#![forbid(unsafe_code)]

mod commands;
mod denied;
mod edit;
mod file;
mod log;
mod reply;
mod rules;
mod selector;
mod user;

pub use denied::{Denied, Reason};
pub use edit::random_password;
pub use log::{Context, Denial, Denials, Entry};
pub use rules::{RuleError, merged};
pub use selector::Selector;
pub use user::{Password, User};

use std::collections::BTreeMap;
use std::sync::Arc;

/// The user of a new connection. It cannot be removed.
pub const DEFAULT: &[u8] = b"default";

/// A command table. Commands are identified by their row.
pub trait Commands {
    /// Returns the row of a command by its full name (`get`, `config|set`), ignoring case.
    fn find(&self, full_name: &[u8]) -> Option<usize>;

    /// Returns whether the command is a subcommand.
    fn is_sub(&self, row: usize) -> bool;

    /// Returns the rows of a command's subcommands.
    fn subs(&self, row: usize) -> Vec<usize>;

    /// Returns the rows of all commands of an ACL category.
    fn in_category(&self, category: &str) -> Vec<usize>;
}

/// The environment in which rules are applied.
#[derive(Clone, Copy)]
pub struct AclContext<'a> {
    /// The command table.
    pub table: &'a dyn Commands,
    /// Whether new and reset users may use every channel (`acl-pubsub-default`).
    pub channels: bool,
}

/// All users, sorted by name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Users {
    by_name: BTreeMap<Box<[u8]>, Arc<User>>,
    default: Arc<User>,
    /// The digests of all users, combined by XOR, so that a change costs the same with any number of users.
    digest: u128,
}

impl Users {
    /// Creates the default user with all permissions and with `password`, or without one if it is empty.
    #[must_use]
    pub fn new(password: &str) -> Users {
        let default =
            Arc::new(User::all_permissions(DEFAULT).with_password(&tanist_text::lossless::bytes(password)));
        Users {
            by_name: BTreeMap::from([(DEFAULT.into(), default.clone())]),
            digest: default.digest(),
            default,
        }
    }

    /// Returns a hash of the names, passwords and permissions of all users. It does not depend on how they were defined.
    #[must_use]
    pub fn digest(&self) -> u128 {
        self.digest
    }

    /// The default user.
    #[must_use]
    pub fn default(&self) -> &Arc<User> {
        &self.default
    }

    /// Returns the user of this name.
    #[must_use]
    pub fn get(&self, name: &[u8]) -> Option<&Arc<User>> {
        self.by_name.get(name)
    }

    /// Iterates over all users.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Arc<User>> + '_ {
        self.by_name.values()
    }

    /// Adds a user, or replaces the one with the same name.
    pub fn put(&mut self, user: User) -> Arc<User> {
        let user = Arc::new(user);
        if *user.name == *DEFAULT {
            self.default = user.clone();
        }
        let replaced = self.by_name.insert(user.name.clone(), user.clone());
        self.digest ^= user.digest() ^ replaced.map_or(0, |replaced| replaced.digest());
        user
    }

    /// Removes a user. Returns false if it does not exist or is the default user.
    pub fn remove(&mut self, name: &[u8]) -> bool {
        name != DEFAULT && self.by_name.remove(name).inspect(|user| self.digest ^= user.digest()).is_some()
    }

    /// Returns the user `name` with `rules` applied. A new user starts without permissions. `self` is not
    /// changed.
    ///
    /// # Errors
    /// The first invalid rule, with its index.
    pub fn changed(
        &self,
        name: &[u8],
        rules: &[Vec<u8>],
        context: AclContext<'_>,
    ) -> Result<User, (usize, RuleError)> {
        let mut user = match self.get(name) {
            Some(user) => (**user).clone(),
            None => User::without_permissions(name, context.channels),
        };
        for (i, rule) in rules.iter().enumerate() {
            user.apply(rule, context).map_err(|error| (i, error))?;
        }
        user.finish_rules();
        Ok(user)
    }
}

/// Whether a name has characters that would break a `user` line.
#[must_use]
pub fn has_spaces(text: &[u8]) -> bool {
    text.iter().any(|&b| b == 0 || b.is_ascii_whitespace() || b == 0x0b)
}

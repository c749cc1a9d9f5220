//! The users of a group with `replicate-users yes`: those that commands have changed, on top of the node's own.
//!
//! A change has the whole new definition of a user, with the hashes of its passwords, so it has the same result on every
//! node. The user `default` is never replicated. Design: `2026-12-27-replicated-users.md` among the decisions.

use super::{AclContext, DEFAULT, RuleError, User, Users};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use tanist_text::words::{quote_into, split};

/// Maximum number of deletions that are kept. They prevent a node's files from creating the users again.
const MAX_DELETED: usize = 10_000;

/// Begins the argument of the `PING` that changes users. Redis and Valkey ignore it.
const PREFIX: &[u8] = b"TANIST-USERS:";
/// Follows the prefix in [`UsersEntry::End`].
const END: &[u8] = b"-";

type Name = Box<[u8]>;

/// The new state of one user.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UserChange {
    name: Name,
    /// `None` if it is deleted.
    rules: Option<Vec<Vec<u8>>>,
}

/// The argument of a `PING` in the log, and the value of a snapshot's field.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum UsersEntry {
    /// Users are replicated, and these have changed.
    Changes(Vec<UserChange>),
    /// Users are no longer replicated.
    End,
}

/// The result of all changes in a log.
#[derive(Debug, Default)]
pub struct ReplicatedUsers {
    /// As received, so that other nodes also get the rules that this version cannot apply.
    rules: BTreeMap<Name, Vec<Vec<u8>>>,
    /// The oldest deletion comes first.
    deleted: VecDeque<Name>,
    /// For each name in the two above, the user that this node had before.
    own: BTreeMap<Name, Option<Arc<User>>>,
    /// What has turned the setting on.
    pub basis: UsersBasis,
}

/// Why a node replicates users.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum UsersBasis {
    /// Only the directive says so. Files that the node has begun with do not.
    #[default]
    Directive,
    /// Its log or snapshot says so.
    Log,
}

impl UserChange {
    /// Returns the name of the user.
    #[must_use]
    pub fn name(&self) -> &[u8] {
        &self.name
    }

    /// Creates or replaces a user.
    #[must_use]
    pub fn define(user: &User) -> UserChange {
        UserChange { name: user.name.clone(), rules: Some(user.words()) }
    }

    /// Deletes a user.
    #[must_use]
    pub fn delete(name: &[u8]) -> UserChange {
        UserChange { name: name.into(), rules: None }
    }

    /// Returns the changes that define all users of `new`, and delete the others of `old`.
    #[must_use]
    pub fn between(old: &Users, new: &Users) -> Vec<UserChange> {
        let defined = new.iter().filter(|user| *user.name != *DEFAULT).map(|user| UserChange::define(user));
        let deleted = old.iter().filter(|user| new.get(&user.name).is_none());
        defined.chain(deleted.map(|user| UserChange::delete(&user.name))).collect()
    }

    /// Returns the user after the change; `None` if it is deleted.
    ///
    /// # Errors
    /// If a rule is invalid on this node.
    pub fn user(&self, context: AclContext<'_>) -> Result<Option<User>, RuleError> {
        let Some(rules) = &self.rules else { return Ok(None) };
        let mut user = User::without_permissions(&self.name, false);
        rules.iter().try_for_each(|rule| user.apply(rule, AclContext { channels: false, ..context }))?;
        user.finish_rules();
        Ok(Some(user))
    }

    fn parse(line: &[u8]) -> Option<UserChange> {
        match split(line).ok()?.as_slice() {
            [verb, name, rules @ ..] if verb == b"user" => {
                Some(UserChange { name: name[..].into(), rules: Some(rules.to_vec()) })
            }
            [verb, name] if verb == b"delete" => Some(UserChange::delete(name)),
            _ => None,
        }
    }
}

impl UsersEntry {
    /// Encodes the entry: the prefix, and a line with quoted words for each change.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let UsersEntry::Changes(changes) = self else { return [PREFIX, END].concat() };
        let mut out = PREFIX.to_vec();
        for UserChange { name, rules } in changes {
            out.extend_from_slice(if rules.is_some() { b"user " } else { b"delete " });
            quote_into(&mut out, name);
            for rule in rules.iter().flatten() {
                out.push(b' ');
                quote_into(&mut out, rule);
            }
            out.push(b'\n');
        }
        out
    }

    /// Parses an entry; `None` if the text is none. Lines of an unknown kind are skipped.
    #[must_use]
    pub fn parse(text: &[u8]) -> Option<UsersEntry> {
        Some(match text.strip_prefix(PREFIX)? {
            END => UsersEntry::End,
            lines => {
                UsersEntry::Changes(lines.split(|&b| b == b'\n').filter_map(UserChange::parse).collect())
            }
        })
    }
}

impl ReplicatedUsers {
    /// Records a change and applies it to `users`.
    ///
    /// # Errors
    /// A message, if a rule is invalid on this node. The user is then removed here: without the rule, it might have more
    /// permissions than intended.
    pub fn apply(
        &mut self,
        change: UserChange,
        users: &mut Users,
        context: AclContext<'_>,
    ) -> Result<(), String> {
        if *change.name == *DEFAULT {
            return Ok(());
        }
        let (user, UserChange { name, rules }) = (change.user(context), change);
        if !self.own.contains_key(&name) {
            self.own.insert(name.clone(), users.get(&name).cloned());
        } else if self.rules.remove(&name).is_none() {
            self.deleted.retain(|other| *other != name);
        }
        match rules {
            Some(rules) => drop(self.rules.insert(name.clone(), rules)),
            None => self.deleted.push_back(name.clone()),
        }
        if self.deleted.len() > MAX_DELETED
            && let Some(oldest) = self.deleted.pop_front()
        {
            self.own.remove(&oldest);
        }
        users.remove(&name);
        let name = String::from_utf8_lossy(&name);
        let user =
            user.map_err(|why| format!("The replicated user '{name}' cannot log in on this node: {why}"))?;
        if let Some(user) = user {
            users.put(user);
        }
        Ok(())
    }

    /// Whether no user is defined.
    #[must_use]
    pub fn defines_none(&self) -> bool {
        self.rules.is_empty()
    }

    /// Whether a change of this user is recorded.
    #[must_use]
    pub fn contains(&self, name: &[u8]) -> bool {
        self.own.contains_key(name)
    }

    /// Returns the changes that lead to this state.
    #[must_use]
    pub fn changes(&self) -> Vec<UserChange> {
        let defined = self
            .rules
            .iter()
            .map(|(name, rules)| UserChange { name: name.clone(), rules: Some(rules.clone()) });
        defined.chain(self.deleted.iter().map(|name| UserChange::delete(name))).collect()
    }

    /// Makes the current users the node's own, so that [`ReplicatedUsers::revert`] keeps them.
    pub fn keep(&mut self, users: &Users) {
        self.own.iter_mut().for_each(|(name, own)| *own = users.get(name).cloned());
    }

    /// Undoes all changes in `users`.
    pub fn revert(self, users: &mut Users) {
        for (name, own) in self.own {
            users.remove(&name);
            if let Some(user) = own {
                users.put((*user).clone());
            }
        }
    }

    /// Returns the names of the node's own users that are different or missing in `users`.
    #[must_use]
    pub fn overridden(&self, users: &Users) -> Vec<Name> {
        let own = self.own.values().flatten();
        let differs = |own: &&Arc<User>| users.get(&own.name).is_none_or(|user| user.line() != own.line());
        own.filter(differs).map(|user| user.name.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct NoCommands;

    impl crate::Commands for NoCommands {
        fn find(&self, _: &[u8]) -> Option<usize> {
            None
        }
        fn is_sub(&self, _: usize) -> bool {
            false
        }
        fn subs(&self, _: usize) -> Vec<usize> {
            Vec::new()
        }
        fn in_category(&self, _: &str) -> Vec<usize> {
            Vec::new()
        }
    }

    const CONTEXT: AclContext<'static> = AclContext { table: &NoCommands, channels: true };

    #[test]
    fn entry_round_trips_with_any_bytes() {
        let rules: [&[u8]; 5] = [b"on", b">secret", b"~\"\xff\\", b"resetchannels", b"(~a db=1)"];
        let user = Users::new("").edited(b"\xfe'", &rules, CONTEXT).unwrap();
        let changes =
            vec![UserChange::define(&user), UserChange::delete(b"a\nuser b"), UserChange::delete(b"")];
        assert_eq!(changes[0].user(CONTEXT), Ok(Some(user)));
        for entry in [UsersEntry::Changes(changes), UsersEntry::Changes(Vec::new()), UsersEntry::End] {
            assert_eq!(UsersEntry::parse(&entry.encode()), Some(entry));
        }
        assert_eq!(UsersEntry::parse(b"TANIST-MEMBERS:-"), None);
    }

    #[test]
    fn repeated_patterns_are_merged_in_the_place_of_the_first() {
        let change = UserChange::parse(b"user a %R~b ~a %W~b %R~a &d &c &d").unwrap();
        let line = change.user(CONTEXT).unwrap().unwrap().line();
        assert_eq!(String::from_utf8(line).unwrap(), "user a off ~b ~a resetchannels &d &c -@all");
    }

    #[test]
    fn user_with_an_unknown_rule_is_removed_but_passed_on() {
        let (mut replicated, mut users) = (ReplicatedUsers::default(), Users::new(""));
        users.put(User::all_permissions(b"a"));
        let change = UserChange::parse(b"user a on nopass +@all -future").unwrap();
        assert!(replicated.apply(change.clone(), &mut users, CONTEXT).is_err());
        assert_eq!((users.get(b"a"), replicated.changes()), (None, vec![change]));
    }

    #[test]
    fn only_the_latest_deletions_are_kept() {
        let (mut replicated, mut users) = (ReplicatedUsers::default(), Users::new(""));
        for n in [0, 1, 0].into_iter().chain(2..=MAX_DELETED) {
            replicated.apply(UserChange::delete(n.to_string().as_bytes()), &mut users, CONTEXT).unwrap();
        }
        assert!(replicated.contains(b"0") && !replicated.contains(b"1"));
        assert_eq!(replicated.changes().len(), MAX_DELETED);
    }
}

//! A set of permissions. A command is allowed if one of the user's selectors allows all of it.

use super::AclContext;
use super::commands::CommandSet;
use std::collections::{BTreeMap, BTreeSet};
use tanist_text::glob;

/// A pattern of keys, with the allowed kinds of access.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct KeyPattern {
    pub(crate) glob: Box<[u8]>,
    pub(crate) read: bool,
    pub(crate) write: bool,
}

/// Everything, or only what is listed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Scope<T> {
    All,
    Listed(T),
}

impl<T: Default> Scope<T> {
    /// Returns the list; if everything was allowed, that becomes an empty list.
    pub(crate) fn listed(&mut self) -> &mut T {
        if matches!(self, Scope::All) {
            *self = Scope::Listed(T::default());
        }
        match self {
            Scope::Listed(list) => list,
            Scope::All => unreachable!("replaced by a list above"),
        }
    }

    pub(crate) fn is_all(&self) -> bool {
        matches!(self, Scope::All)
    }
}

/// A set of permissions.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Selector {
    pub(crate) commands: CommandSet,
    /// Commands allowed only with one of these first arguments.
    pub(crate) first_args: Vec<(usize, Vec<Box<[u8]>>)>,
    /// The rules about commands that are still relevant, in order: whether they allow, and the name in lower
    /// case.
    pub(crate) rules: Vec<(bool, Box<str>)>,
    pub(crate) keys: Scope<Vec<KeyPattern>>,
    pub(crate) channels: Scope<Vec<Box<[u8]>>>,
    /// Database numbers, including those of databases that do not exist.
    pub(crate) databases: Scope<BTreeSet<u32>>,
}

impl Selector {
    /// Allows everything.
    pub(crate) fn all() -> Selector {
        Selector {
            commands: CommandSet::ALL,
            first_args: Vec::new(),
            rules: Vec::new(),
            keys: Scope::All,
            channels: Scope::All,
            databases: Scope::All,
        }
    }

    /// Allows no commands and keys, but all databases, and all channels if `channels`.
    pub(crate) fn none(channels: bool) -> Selector {
        Selector {
            commands: CommandSet::NONE,
            keys: Scope::Listed(Vec::new()),
            channels: if channels { Scope::All } else { Scope::Listed(Vec::new()) },
            ..Selector::all()
        }
    }

    /// Whether everything is allowed, including commands of later versions.
    pub(crate) fn is_all(&self) -> bool {
        self.commands.is_all() && self.keys.is_all() && self.channels.is_all() && self.databases.is_all()
    }

    /// Merges each repeated pattern into its first occurrence. A search for each rule would take quadratic time.
    pub(crate) fn merge_patterns(&mut self) {
        if let Scope::Listed(patterns) = &mut self.keys {
            let mut places = BTreeMap::new();
            for new in std::mem::take(patterns) {
                let place = *places.entry(new.glob.clone()).or_insert(patterns.len());
                match patterns.get_mut(place) {
                    Some(known) => {
                        (known.read, known.write) = (known.read || new.read, known.write || new.write)
                    }
                    None => patterns.push(new),
                }
            }
        }
        if let Scope::Listed(patterns) = &mut self.channels {
            let mut known = BTreeSet::new();
            patterns.retain(|pattern| known.insert(pattern.clone()));
        }
    }

    /// Allows or denies a command and its subcommands.
    pub(crate) fn change(&mut self, command: usize, on: bool, context: AclContext<'_>) {
        self.commands.set(command, on);
        self.first_args.retain(|(of, _)| *of != command);
        for sub in context.table.subs(command) {
            self.commands.set(sub, on);
        }
    }

    /// Allows a command with this first argument.
    pub(crate) fn allow_first_arg(&mut self, command: usize, arg: &[u8]) {
        let at = self.first_args.iter().position(|(of, _)| *of == command).unwrap_or_else(|| {
            self.first_args.push((command, Vec::new()));
            self.first_args.len() - 1
        });
        let args = &mut self.first_args[at].1;
        if !args.iter().any(|known| known.eq_ignore_ascii_case(arg)) {
            args.push(arg.into());
        }
    }

    /// Whether the command is allowed with any arguments.
    #[inline]
    #[must_use]
    pub fn has_command(&self, command: usize) -> bool {
        self.commands.has(command)
    }

    /// Whether a rule denies this command, or the command that it is a subcommand of.
    #[must_use]
    pub fn denies(&self, full_name: &str) -> bool {
        let container = full_name.split('|').next();
        let named = |rule: &str| rule == full_name || Some(rule) == container;
        self.rules.iter().any(|(allows, rule)| !allows && named(rule))
    }

    /// Whether all keys may be read and written.
    #[inline]
    #[must_use]
    pub fn has_all_keys(&self) -> bool {
        self.keys.is_all()
    }

    /// Whether all channels are allowed.
    #[inline]
    #[must_use]
    pub fn has_all_channels(&self) -> bool {
        self.channels.is_all()
    }

    /// Whether all databases are allowed.
    #[inline]
    #[must_use]
    pub fn has_all_databases(&self) -> bool {
        self.databases.is_all()
    }

    /// Whether a command with this first argument is allowed.
    #[inline]
    #[must_use]
    pub fn allows_command(&self, command: usize, first: Option<&[u8]>) -> bool {
        self.commands.has(command)
            || first.is_some_and(|first| {
                let of_command = self.first_args.iter().filter(|(of, _)| *of == command);
                of_command.flat_map(|(_, args)| args).any(|arg| arg.eq_ignore_ascii_case(first))
            })
    }

    /// Whether a single pattern allows the requested access to the key.
    #[inline]
    #[must_use]
    pub fn allows_key(&self, key: &[u8], read: bool, write: bool) -> bool {
        match &self.keys {
            Scope::All => true,
            Scope::Listed(patterns) => patterns
                .iter()
                .any(|p| (p.read || !read) && (p.write || !write) && glob::matches(&p.glob, key)),
        }
    }

    /// Whether all keys may be read.
    #[must_use]
    pub fn reads_every_key(&self) -> bool {
        match &self.keys {
            Scope::All => true,
            Scope::Listed(patterns) => patterns.iter().any(|p| p.read && *p.glob == *b"*"),
        }
    }

    /// Whether a channel is allowed. A pattern of channels must be listed literally.
    #[inline]
    #[must_use]
    pub fn allows_channel(&self, channel: &[u8], is_pattern: bool) -> bool {
        match &self.channels {
            Scope::All => true,
            Scope::Listed(patterns) if is_pattern => patterns.iter().any(|p| **p == *channel),
            Scope::Listed(patterns) => patterns.iter().any(|p| glob::matches(p, channel)),
        }
    }

    /// Whether a database is allowed.
    #[inline]
    #[must_use]
    pub fn allows_database(&self, db: u32) -> bool {
        match &self.databases {
            Scope::All => true,
            Scope::Listed(databases) => databases.contains(&db),
        }
    }

    /// Records a rule about commands and removes the earlier ones that it overrides.
    pub(crate) fn note_rule(&mut self, on: bool, name: &str) {
        let name = name.to_lowercase();
        let overridden =
            |old: &str| old.strip_prefix(&*name).is_some_and(|rest| rest.is_empty() || rest.starts_with('|'));
        self.rules.retain(|(_, old)| !overridden(old));
        self.rules.push((on, name.into()));
    }

    /// The rules about commands, as in a `user` line.
    #[must_use]
    pub fn describe_commands(&self) -> String {
        let mut text = if self.commands.has_future_commands() { "+@all" } else { "-@all" }.to_owned();
        for (on, name) in &self.rules {
            text.push_str(if *on { " +" } else { " -" });
            text.push_str(name);
        }
        text
    }

    /// The key patterns, as in a `user` line.
    #[must_use]
    pub fn describe_keys(&self) -> Vec<u8> {
        let Scope::Listed(patterns) = &self.keys else { return b"~*".to_vec() };
        let one = |p: &KeyPattern| {
            let sign: &[u8] = match (p.read, p.write) {
                (true, true) => b"~",
                (true, false) => b"%R~",
                (false, _) => b"%W~",
            };
            [sign, &p.glob].concat()
        };
        patterns.iter().map(one).collect::<Vec<_>>().join(&b' ')
    }

    /// The channel patterns, as in a `user` line.
    #[must_use]
    pub fn describe_channels(&self) -> Vec<u8> {
        let Scope::Listed(patterns) = &self.channels else { return b"&*".to_vec() };
        patterns.iter().map(|p| [b"&", &**p].concat()).collect::<Vec<_>>().join(&b' ')
    }

    /// The databases, as in a `user` line; empty if none is allowed.
    #[must_use]
    pub fn describe_databases(&self) -> String {
        match &self.databases {
            Scope::All => "alldbs".to_owned(),
            Scope::Listed(none) if none.is_empty() => String::new(),
            Scope::Listed(some) => {
                format!("db={}", some.iter().map(u32::to_string).collect::<Vec<_>>().join(","))
            }
        }
    }

    /// The rules that turn [`Selector::none`] (without channels) into this selector.
    pub(crate) fn words(&self) -> Vec<Vec<u8>> {
        let (keys, channels) = (self.describe_keys(), self.describe_channels());
        let mut words =
            Vec::from_iter(keys.split(|&b| b == b' ').filter(|_| !keys.is_empty()).map(Vec::from));
        // `%R~*` and `%W~*` merge into `~*`, after which a further pattern would be refused.
        if let [first @ .., _] = &mut *words {
            first.iter_mut().filter(|word| *word == b"~*").for_each(|word| *word = b"%RW~*".to_vec());
        }
        let mut add = |list: Vec<u8>| words.extend(list.split(|&b| b == b' ').map(<[u8]>::to_vec));
        if !self.channels.is_all() {
            add(b"resetchannels".to_vec());
        }
        if !channels.is_empty() {
            add(channels);
        }
        match self.describe_databases() {
            none if none.is_empty() => add(b"resetdbs".to_vec()),
            _ if self.databases.is_all() => {}
            some => add(some.into_bytes()),
        }
        add(self.describe_commands().into_bytes());
        words
    }
}

//! Command table: finds commands by name.

mod name;

use name::{Name, first_word, slot_of};

use crate::command::{Command, Family, Flags, KeyBegin, KeyFind, KeySpec, OrderPrefetch, Subcommands};
use tanist_config::{Module, Rename};
use tanist_resp::Args;

/// Index of a command in the table and in its statistics.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct CommandIndex(u16);

impl CommandIndex {
    pub(crate) const fn slot(self) -> usize {
        self.0 as usize
    }
}

/// Applies the `rename-command` lines in order. Returns the top-level names in table order (a removed command has an
/// empty name) and the first invalid line's error. A name freed by an earlier line can be reused.
fn names(commands: &[&Command], renames: &[Rename]) -> (Vec<String>, Result<(), String>) {
    let mut names: Vec<String> = commands.iter().filter(|c| !c.is_sub()).map(|c| c.name.to_owned()).collect();
    let mut result = Ok(());
    for line in renames {
        let called = |name: &str| names.iter().position(|n| !n.is_empty() && n.eq_ignore_ascii_case(name));
        let problem = match (called(&line.old), called(&line.new)) {
            (None, _) if tanist_text::acl::is_foreign_command(line.old.as_bytes()) => continue,
            (None, _) => "There is no command with the first name",
            (Some(index), other) if other.is_none_or(|other| other == index) => {
                names[index] = line.new.to_lowercase();
                continue;
            }
            _ => "Another command has the new name",
        };
        result = result.and_then(|()| Err(line.source_line.error(problem)));
    }
    (names, result)
}

/// Checks the `rename-command` lines.
///
/// # Errors
/// If a command does not exist or the new name is taken; the text quotes the line.
pub(crate) fn check_renames(commands: &[&Command], renames: &[Rename]) -> Result<(), String> {
    names(commands, renames).1
}

/// The commands of this node, with `rename-command` applied.
#[derive(Debug)]
pub(crate) struct CommandTable {
    rows: Vec<Row>,
    modules: Vec<Module>,
    /// Hash table (open addressing) of the top-level names: a row, or `EMPTY`.
    slots: Box<[u16; SLOTS]>,
}

#[derive(Debug)]
struct Row {
    command: &'static Command,
    /// Lower case; may be changed by `rename-command`.
    name: Name,
    parent: Option<CommandIndex>,
    first_key: usize,
    element: i8,
    order_prefetch: OrderPrefetch,
    /// Not O(1), so its time is measured per call.
    timed: bool,
    /// It reads or changes keys, and has no checks or observers of its own.
    is_plain: bool,
    routing: Routing,
}

/// How the slot of a call is found in a cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Routing {
    /// It has no keys.
    Local,
    /// Its first argument is its only key.
    OneKey,
    Keys,
    /// It has no keys, but a proxy routes it by the slot of its cursor.
    Cursor,
    /// It has no keys, but a proxy sends it to the owner of one slot, which has all its channels.
    Channels,
    /// It describes the map.
    Map,
    /// It saves or deletes all keys, and waits for a hand-over of slots that needs them.
    AllKeys,
    /// It has further rules, or is not allowed at all.
    Restricted,
}

impl Routing {
    fn of(command: &Command) -> Routing {
        match (command.full_name, command.keys) {
            ("exec" | "select" | "move" | "copy" | "sort" | "sort_ro" | "swapdb", _)
            | ("replicaof" | "slaveof" | "failover", _)
            | (
                "tanist|follow" | "tanist|fence" | "tanist|prepare" | "tanist|promote" | "tanist|restore",
                _,
            ) => Routing::Restricted,
            ("cluster|slots" | "cluster|nodes" | "cluster|shards", _) => Routing::Map,
            ("save" | "bgsave" | "flushall" | "flushdb", _) => Routing::AllKeys,
            ("scan", _) => Routing::Cursor,
            ("publish" | "subscribe" | "psubscribe", _) => Routing::Channels,
            (_, []) => Routing::Local,
            (_, [KeySpec { begin: KeyBegin::Index(1), find: KeyFind::Range { last: 0, .. }, .. }]) => {
                Routing::OneKey
            }
            _ => Routing::Keys,
        }
    }
}

/// Marks an unused slot.
const EMPTY: u16 = u16::MAX;
/// Size of the hash table of names: a power of two, several times the number of commands.
const SLOTS: usize = 2048;

impl CommandTable {
    /// Creates the table. Subcommands must follow their container. Lines that [`check_renames`] rejects are ignored. The
    /// commands of other modules have their rows too, but only logs and ACL rules can use them.
    pub(crate) fn new(commands: &[&'static Command], renames: &[Rename], modules: &[Module]) -> CommandTable {
        let mut table =
            CommandTable { rows: Vec::new(), modules: modules.to_vec(), slots: Box::new([EMPTY; SLOTS]) };
        let (mut names, mut container) = (names(commands, renames).0.into_iter(), None);
        for command in commands {
            if command.is_sub() {
                table.add(command, command.name, container);
            } else if let Some(name) = names.next() {
                let index = *container.insert(table.add(command, &name, None));
                if !name.is_empty() {
                    table.add_name(index, name.as_bytes());
                }
            }
        }
        table
    }

    fn offers(&self, command: &Command) -> bool {
        command.family.module().is_none_or(|module| self.modules.contains(&module))
    }

    /// Returns whether clients have a command.
    #[inline]
    pub(crate) fn is_offered(&self, index: CommandIndex) -> bool {
        self.offers(self.get(index))
    }

    /// Returns a command that can run without most checks.
    #[inline]
    pub(crate) fn plain(&self, index: CommandIndex) -> Option<&'static Command> {
        let row = &self.rows[index.slot()];
        row.is_plain.then_some(row.command)
    }

    #[inline]
    pub(crate) fn routing(&self, index: CommandIndex) -> Routing {
        self.rows[index.slot()].routing
    }

    /// Whether the reply to a call may reveal data.
    pub(crate) fn reveals_data(&self, index: CommandIndex, args: Args<'_, '_>) -> bool {
        self.get(index).reveals_data(args)
    }

    fn add(&mut self, command: &'static Command, name: &str, parent: Option<CommandIndex>) -> CommandIndex {
        let index = CommandIndex(self.rows.len() as u16);
        let timed = command
            .complexity
            .strip_prefix("O(1)")
            .is_none_or(|rest| rest.replace("O(1)", "").contains("O("));
        let (first_key, element, places) = (command.first_key(), command.element, command.order_prefetch);
        self.rows.push(Row {
            command,
            name: Name::new(name),
            parent,
            first_key,
            element,
            order_prefetch: places,
            timed,
            is_plain: command.flags.has(Flags::READONLY.and(Flags::WRITE))
                && !command.flags.has(Flags::of(&[Flags::ADMIN, Flags::PROTECTED, Flags::BLOCKING]))
                && !matches!(command.family, Family::Scripting | Family::Stream)
                && command.subcommands == Subcommands::None
                && self.offers(command),
            routing: Routing::of(command),
        });
        index
    }

    fn add_name(&mut self, index: CommandIndex, name: &[u8]) {
        let mut slot = slot_of(first_word(name), name.len(), SLOTS);
        while self.slots[slot] != EMPTY {
            slot = (slot + 1) % SLOTS;
        }
        self.slots[slot] = index.0;
    }

    /// Finds a top-level command that clients have, in any case.
    #[inline]
    pub(crate) fn find(&self, name: &[u8]) -> Option<CommandIndex> {
        self.find_any(name).filter(|index| self.is_offered(*index))
    }

    #[inline]
    fn find_any(&self, name: &[u8]) -> Option<CommandIndex> {
        let word = first_word(name);
        let mut slot = slot_of(word, name.len(), SLOTS);
        loop {
            let row = self.slots[slot];
            if row == EMPTY {
                return None;
            }
            if self.rows[row as usize].name.is_word(name, word) {
                return Some(CommandIndex(row));
            }
            slot = (slot + 1) % SLOTS;
        }
    }

    /// [`CommandTable::find`], but tries `previous` first: commands in a pipeline often repeat. It finds the commands of all
    /// modules, which can be turned on or off before the command runs.
    #[inline(always)]
    pub(crate) fn find_with_hint(&self, previous: Option<CommandIndex>, name: &[u8]) -> Option<CommandIndex> {
        match previous {
            Some(previous) if self.rows[previous.slot()].name.is(name) => Some(previous),
            _ => self.find_any(name),
        }
    }

    /// Finds a subcommand of a container.
    pub(crate) fn find_sub(&self, container: CommandIndex, name: &[u8]) -> Option<CommandIndex> {
        let first = container.slot() + 1;
        let subs = self.rows[first..].iter().take_while(|row| row.parent == Some(container));
        let at = subs.into_iter().position(|row| row.name.is(name))?;
        Some(CommandIndex((first + at) as u16))
    }

    /// Finds a command by `name` or `container|name`.
    pub(crate) fn find_full(&self, name: &[u8]) -> Option<CommandIndex> {
        let mut parts = name.splitn(2, |&b| b == b'|');
        let top = self.find(parts.next()?)?;
        parts.next().map_or(Some(top), |sub| self.find_sub(top, sub))
    }

    /// Finds a command by its full original name (`get`, `config|set`), ignoring renames.
    pub(crate) fn find_original(&self, full_name: &[u8]) -> Option<CommandIndex> {
        let is = |row: &Row| row.command.full_name.as_bytes().eq_ignore_ascii_case(full_name);
        self.rows.iter().position(is).map(|at| CommandIndex(at as u16))
    }

    /// Finds a top-level command by its original name. Logs have commands that no client has sent, such as `SELECT`, or
    /// `DEL` for `GETDEL`. So one that `rename-command` has removed is found too, if it is of a kind that nodes log or
    /// comes from the node's own file (`is_own`).
    #[cold]
    pub(crate) fn find_logged(&self, original: &[u8], is_own: bool) -> Option<CommandIndex> {
        let index = self.find_original(original)?;
        let row = &self.rows[index.slot()];
        let is_found = is_own || self.is_logged(index) || !row.name.as_str().is_empty();
        (row.parent.is_none() && is_found).then_some(index)
    }

    fn is_logged(&self, index: CommandIndex) -> bool {
        matches!(self.get(index).name, "select" | "publish" | "spublish" | "pfcount")
            || self.subs(index).chain([index]).any(|index| self.get(index).flags.has(Flags::WRITE))
    }

    /// Returns the new and the original name of each renamed command that a log can have.
    pub(crate) fn renamed_in_logs(&self) -> impl Iterator<Item = (&str, &'static str)> {
        let is_wanted =
            |(at, row): &(usize, &Row)| row.parent.is_none() && self.is_logged(CommandIndex(*at as u16));
        let names = self
            .rows
            .iter()
            .enumerate()
            .filter(is_wanted)
            .map(|(_, row)| (row.name.as_str(), row.command.name));
        names.filter(|(name, original)| !name.is_empty() && name != original)
    }

    /// The subcommands of a container; empty for other commands.
    pub(crate) fn subs(&self, container: CommandIndex) -> impl Iterator<Item = CommandIndex> + '_ {
        let first = container.slot() + 1;
        let subs = self.rows[first..].iter().take_while(move |row| row.parent == Some(container));
        subs.enumerate().map(move |(i, _)| CommandIndex((first + i) as u16))
    }

    pub(crate) fn index_of(&self, command: &Command) -> Option<CommandIndex> {
        let at = self.rows.iter().position(|row| std::ptr::eq(row.command, command))?;
        Some(CommandIndex(at as u16))
    }

    #[inline]
    pub(crate) fn get(&self, index: CommandIndex) -> &'static Command {
        self.rows[index.slot()].command
    }

    #[inline]
    pub(crate) fn first_key(&self, index: CommandIndex) -> usize {
        self.rows[index.slot()].first_key
    }

    /// Index of the element argument to prefetch, see [`Command::element`].
    #[inline]
    pub(crate) fn element(&self, index: CommandIndex) -> i8 {
        self.rows[index.slot()].element
    }

    /// See [`Command::order_prefetch`].
    #[inline]
    pub(crate) fn order_prefetch(&self, index: CommandIndex) -> OrderPrefetch {
        self.rows[index.slot()].order_prefetch
    }

    #[inline]
    pub(crate) fn is_timed(&self, index: CommandIndex) -> bool {
        self.rows[index.slot()].timed
    }

    /// Number of rows, including subcommands.
    pub(crate) fn len(&self) -> usize {
        self.rows.len()
    }

    /// Top-level commands.
    pub(crate) fn top_level(&self) -> impl Iterator<Item = (CommandIndex, &'static Command)> + '_ {
        let rows = self.rows.iter().enumerate().filter(|(_, row)| {
            row.parent.is_none() && !row.name.as_str().is_empty() && self.offers(row.command)
        });
        rows.map(|(i, row)| (CommandIndex(i as u16), row.command))
    }

    /// The commands and subcommands that are listed for clients.
    pub(crate) fn offered(&self) -> impl Iterator<Item = &'static Command> + '_ {
        self.rows.iter().map(|row| row.command).filter(|command| self.offers(command))
    }

    /// All commands, including subcommands.
    pub(crate) fn all(&self) -> impl Iterator<Item = (CommandIndex, &'static Command)> + '_ {
        self.rows.iter().enumerate().map(|(i, row)| (CommandIndex(i as u16), row.command))
    }
}

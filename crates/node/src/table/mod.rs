//! Command table: finds commands by name.

mod admin;
mod bitmap;
mod client;
mod cluster;
mod connection;
mod database;
mod exempt;
mod generic;
mod geo;
mod hash;
pub(crate) mod history;
mod hyperloglog;
mod list;
mod name;
mod observe;
mod pubsub;
mod scripting;
mod set;
mod sorted_set;
mod stream;
mod string;
mod transactions;

use name::{Name, first_word, slot_of};

use crate::command::{Action, Command, OrderPrefetch};
use tanist_config::{Rename, ServerConfig};
use tanist_resp::Args;

/// Index of a command in the table and in its statistics.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct CommandIndex(u16);

impl CommandIndex {
    pub(crate) const fn slot(self) -> usize {
        self.0 as usize
    }
}

/// All commands, by group.
const GROUPS: &[&[Command]] = &[
    generic::COMMANDS,
    string::COMMANDS,
    bitmap::COMMANDS,
    hyperloglog::COMMANDS,
    list::COMMANDS,
    sorted_set::COMMANDS,
    geo::COMMANDS,
    set::COMMANDS,
    hash::COMMANDS,
    stream::COMMANDS,
    transactions::COMMANDS,
    pubsub::COMMANDS,
    scripting::COMMANDS,
    connection::COMMANDS,
    database::COMMANDS,
    crate::commands::replication::COMMANDS,
    client::COMMANDS,
    cluster::COMMANDS,
    admin::COMMANDS,
    observe::COMMANDS,
];

/// Applies the `rename-command` lines in order. Returns the names in table order (a removed command has an
/// empty name) and the first invalid line's error. A name freed by an earlier line can be reused.
fn names(renames: &[Rename]) -> (Vec<String>, Result<(), String>) {
    let mut names: Vec<String> = GROUPS.iter().copied().flatten().map(|c| c.name.to_owned()).collect();
    let mut result = Ok(());
    for line in renames {
        let called = |name: &str| names.iter().position(|n| !n.is_empty() && n.eq_ignore_ascii_case(name));
        let problem = match (called(&line.old), called(&line.new)) {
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
pub fn check_renames(config: &ServerConfig) -> Result<(), String> {
    names(&config.lists.renames).1
}

/// The commands of this node, with `rename-command` applied.
#[derive(Debug)]
pub(crate) struct CommandTable {
    rows: Vec<Row>,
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
    /// Its reply reveals no data.
    is_exempt: bool,
}

/// Marks an unused slot.
const EMPTY: u16 = u16::MAX;
/// Size of the hash table of names: a power of two, several times the number of commands.
const SLOTS: usize = 2048;

impl CommandTable {
    /// Creates the table. Lines that [`check_renames`] rejects are ignored.
    pub(crate) fn new(renames: &[Rename]) -> CommandTable {
        let mut table = CommandTable { rows: Vec::new(), slots: Box::new([EMPTY; SLOTS]) };
        for (command, name) in GROUPS.iter().copied().flatten().zip(names(renames).0) {
            let index = table.add(command, &name, None);
            if !name.is_empty() {
                table.add_name(index, name.as_bytes());
            }
            if let Action::Container(subs) | Action::RunOrContainer(_, subs) = command.action {
                for sub in subs {
                    table.add(sub, sub.name, Some(index));
                }
            }
        }
        table
    }

    /// Whether the reply to a call may reveal data.
    pub(crate) fn reveals_data(&self, index: CommandIndex, args: Args<'_, '_>) -> bool {
        let row = &self.rows[index.slot()];
        let is_exempt_debug =
            || row.command.full_name == "debug" && args.get(1).is_some_and(exempt::is_exempt_debug);
        !row.is_exempt && !is_exempt_debug()
    }

    fn add(&mut self, command: &'static Command, name: &str, parent: Option<CommandIndex>) -> CommandIndex {
        let index = CommandIndex(self.rows.len() as u16);
        let timed = !command.complexity.starts_with("O(1)");
        let (first_key, element, places) = (command.first_key(), command.element, command.order_prefetch);
        self.rows.push(Row {
            command,
            name: Name::new(name),
            parent,
            first_key,
            element,
            order_prefetch: places,
            timed,
            is_exempt: exempt::is_exempt(command),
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

    /// Finds a top-level command, in any case.
    #[inline]
    pub(crate) fn find(&self, name: &[u8]) -> Option<CommandIndex> {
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

    /// [`CommandTable::find`], but tries `previous` first: commands in a pipeline often repeat.
    #[inline]
    pub(crate) fn find_with_hint(&self, previous: Option<CommandIndex>, name: &[u8]) -> Option<CommandIndex> {
        match previous {
            Some(previous) if self.rows[previous.slot()].name.is(name) => Some(previous),
            _ => self.find(name),
        }
    }

    /// Finds a subcommand of a container.
    pub(crate) fn find_sub(&self, container: CommandIndex, name: &[u8]) -> Option<CommandIndex> {
        let first = container.slot() + 1;
        let subs = self.rows[first..].iter().take_while(|row| row.parent == Some(container));
        let at = subs.into_iter().position(|row| row.name.is(name))?;
        Some(CommandIndex((first + at) as u16))
    }

    /// Finds a command by its full original name (`get`, `config|set`), ignoring renames.
    pub(crate) fn find_original(&self, full_name: &[u8]) -> Option<CommandIndex> {
        let is = |row: &Row| row.command.full_name.as_bytes().eq_ignore_ascii_case(full_name);
        self.rows.iter().position(is).map(|at| CommandIndex(at as u16))
    }

    /// Finds a top-level command by its original name. One that `rename-command` has removed is found only in the
    /// node's own file (`is_own`), which also has commands that no client has sent, such as `SELECT`.
    #[cold]
    pub(crate) fn find_logged(&self, original: &[u8], is_own: bool) -> Option<CommandIndex> {
        let exists = |row: &Row| row.parent.is_none() && (is_own || !row.name.as_str().is_empty());
        self.find_original(original).filter(|index| exists(&self.rows[index.slot()]))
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
        let rows = self
            .rows
            .iter()
            .enumerate()
            .filter(|(_, row)| row.parent.is_none() && !row.name.as_str().is_empty());
        rows.map(|(i, row)| (CommandIndex(i as u16), row.command))
    }

    /// All commands, including subcommands.
    pub(crate) fn all(&self) -> impl Iterator<Item = (CommandIndex, &'static Command)> + '_ {
        self.rows.iter().enumerate().map(|(i, row)| (CommandIndex(i as u16), row.command))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::{Flags, KeyAccess, KeyBegin, KeyFind, KeySpec};
    use crate::commands::command_info::categories;
    use crate::keys::legacy_range;

    #[test]
    fn lookup_ignores_case_and_needs_the_full_name() {
        let table = CommandTable::new(&[]);
        let get = table.find(b"GeT").expect("GET exists");
        assert_eq!(table.get(get).name, "get");
        assert_eq!(table.find(b"get "), None);
        assert_eq!(table.find(b""), None);
        let client = table.find(b"client").expect("CLIENT exists");
        let id = table.find_sub(client, b"ID").expect("CLIENT ID exists");
        assert_eq!(table.get(id).full_name, "client|id");
        assert_eq!(table.find(b"client|id"), None);
    }

    #[test]
    fn renamed_command_is_found_by_new_name_only() {
        let table = CommandTable::new(&renames("GET fetch\nset \"\"\nDEL get\n"));
        let name = |called: &[u8]| table.find(called).map(|index| table.get(index).name);
        assert_eq!(
            (name(b"FETCH"), name(b"get"), name(b"set"), name(b"del")),
            (Some("get"), Some("del"), None, None)
        );
    }

    fn renames(lines: &str) -> Vec<Rename> {
        let text = lines.lines().map(|line| format!("rename-command {line}\n")).collect::<String>();
        let loaded = tanist_config::Loaded::read(text.as_bytes(), &mut |_| Ok(Vec::new())).expect("readable");
        loaded.config.lists.renames
    }

    #[test]
    fn invalid_rename_is_rejected_with_its_line() {
        let refused = |lines: &str| names(&renames(lines)).1;
        assert_eq!(refused("GET get\nconfig x\nPING CONFIG"), Ok(()));
        for (lines, line, why) in [
            ("GET fetch\nget other", 2, "There is no command with the first name"),
            ("NOPE x", 1, "There is no command with the first name"),
            ("GET \"\"\n\"\" x", 2, "There is no command with the first name"),
            ("config|get x", 1, "There is no command with the first name"),
            ("PING x\nGET Set\nNOPE x", 2, "Another command has the new name"),
        ] {
            let text = refused(lines).expect_err(lines);
            assert!(text.contains(&format!("at line {line}\n")) && text.ends_with(why), "{lines}: {text}");
        }
    }

    #[test]
    fn every_command_has_summary_and_complexity() {
        for (_, c) in CommandTable::new(&[]).all() {
            assert!(
                !c.summary.is_empty() && !c.complexity.is_empty(),
                "{} has no summary or complexity",
                c.full_name
            );
            assert_eq!(c.name, c.name.to_lowercase());
        }
    }

    /// Formats a command like a line of `commands-valkey-9.1.txt`.
    fn fact(c: &Command) -> String {
        let flags: Vec<&str> = Flags::NAMED
            .iter()
            .filter(|(f, name)| c.flags.has(*f) && !name.is_empty())
            .map(|(_, name)| *name)
            .collect();
        let (first, last, step) = legacy_range(c);
        let mut acl = categories(c);
        acl.sort_unstable();
        let name = c.full_name.replace('|', "/");
        let group = c.group.name();
        let keys: Vec<String> = c.keys.iter().map(key_fact).collect();
        [
            name,
            c.arity.to_string(),
            flags.join(","),
            format!("{first} {last} {step}"),
            acl.join(","),
            c.tips.join(","),
            keys.join(" "),
            group.to_owned(),
            c.since.to_owned(),
        ]
        .join("|")
    }

    fn key_fact(spec: &KeySpec) -> String {
        let access = match spec.access {
            KeyAccess::Read => "RO",
            KeyAccess::ReadWrite => "RW",
            KeyAccess::Overwrite => "OW",
            KeyAccess::Remove => "RM",
            KeyAccess::Channel => "not_key",
        };
        let flags: Vec<&str> = std::iter::once(access).chain(spec.flags.iter().copied()).collect();
        let begin = match spec.begin {
            KeyBegin::Index(i) => format!("index:{i}"),
            KeyBegin::Keyword(word, from) => format!("keyword:{word}:{from}"),
            KeyBegin::Unknown => "unknown".to_owned(),
        };
        let find = match spec.find {
            KeyFind::Range { last, step, limit } => format!("range:{last}:{step}:{limit}"),
            KeyFind::Count { count, first, step } => format!("count:{count}:{first}:{step}"),
            KeyFind::Unknown => "unknown".to_owned(),
        };
        format!("{}@{begin}@{find}", flags.join("+"))
    }

    /// Clients and proxies depend on these values, so they must equal Valkey's.
    #[test]
    fn table_equals_valkey_9_1() {
        let known: std::collections::BTreeMap<&str, &str> = include_str!("commands-valkey-9.1.txt")
            .lines()
            .filter(|line| !line.starts_with('#'))
            .map(|line| (line.split('|').next().unwrap_or_default(), line))
            .collect();
        let mut wrong = Vec::new();
        let table = CommandTable::new(&[]);
        let names: std::collections::BTreeSet<String> =
            table.all().map(|(_, c)| c.full_name.replace('|', "/")).collect();
        // Most `CLUSTER` subcommands are missing: cluster mode is not supported.
        let missing = known.keys().filter(|name| !names.contains(**name) && !name.starts_with("cluster/"));
        wrong.extend(missing.map(|name| format!("{name} is missing")));
        for (_, command) in table.all() {
            let actual = fact(command);
            let expected = known.get(actual.split('|').next().unwrap_or_default());
            if expected.is_some_and(|line| *line != actual) {
                wrong.push(format!("{actual}\n    should be\n{}", expected.unwrap_or(&"")));
            }
        }
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    }
}

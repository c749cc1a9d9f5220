//! Entries of the command table, and the constants that many of them use. Files with handlers get all of it from their prelude.

pub use crate::command::flags::short::*;
pub use crate::command::{Arg, Family, Flags, KeyAccess, KeyBegin, KeyFind, KeySpec, OrderPrefetch};

use crate::command::{Command, Subcommands};

/// A command with its handler of type `H`. The methods set the fields of [`Command`] with the same names.
#[derive(Clone, Copy, Debug)]
pub struct EntryOf<H> {
    /// The description.
    pub command: Command,
    /// `None` for a container.
    pub handler: Option<H>,
}

#[allow(missing_docs, reason = "the fields of `Command` are documented")]
impl<H: Copy> EntryOf<H> {
    /// A command, or a subcommand if the name is `container|name`. Its version is that of the family. A generic command
    /// has the ACL category `keyspace`.
    pub const fn new(name: &'static str, arity: i16, family: Family, handler: H, flags: &[Flags]) -> Self {
        let mut command = describe(name, arity, family);
        command.flags = command.flags.and(Flags::of(flags));
        if matches!(family, Family::Generic) {
            command.acl = &["keyspace"];
        }
        EntryOf { command, handler: Some(handler) }
    }

    /// A command that needs a subcommand.
    pub const fn container(name: &'static str, family: Family, summary: &'static str) -> Self {
        let command = Command { subcommands: Subcommands::Required, ..describe(name, -2, family) };
        EntryOf { command, handler: None }.about(summary, "Varies with the subcommand")
    }

    /// The subcommand `container|help`.
    pub const fn help(name: &'static str, family: Family, handler: H) -> Self {
        Self::new(name, 2, family, handler, &[ANY_STATE, NO_DATA]).about("Lists the subcommands.", "O(1)")
    }

    /// Runs the handler only if there are no arguments, else a subcommand.
    pub const fn with_subcommands(mut self) -> Self {
        self.command.subcommands = Subcommands::Optional;
        self
    }

    pub const fn about(mut self, summary: &'static str, complexity: &'static str) -> Self {
        (self.command.summary, self.command.complexity) = (summary, complexity);
        self
    }

    pub const fn keys(self, keys: &'static [KeySpec]) -> Self {
        EntryOf { command: Command { keys, ..self.command }, ..self }
    }

    pub const fn since(self, since: &'static str) -> Self {
        EntryOf { command: Command { since, ..self.command }, ..self }
    }

    pub const fn acl(self, acl: &'static [&'static str]) -> Self {
        EntryOf { command: Command { acl, ..self.command }, ..self }
    }

    pub const fn tips(self, tips: &'static [&'static str]) -> Self {
        EntryOf { command: Command { tips, ..self.command }, ..self }
    }

    pub const fn args(self, args: &'static [Arg]) -> Self {
        EntryOf { command: Command { args, ..self.command }, ..self }
    }

    pub const fn history(self, history: &'static [(&'static str, &'static str)]) -> Self {
        EntryOf { command: Command { history, ..self.command }, ..self }
    }

    pub const fn replaced(self, since: &'static str, by: &'static str) -> Self {
        EntryOf { command: Command { replaced: Some((since, by)), ..self.command }, ..self }
    }

    pub const fn reveals_no_data_with(self, words: &'static [&'static str]) -> Self {
        EntryOf { command: Command { reveals_no_data_with: words, ..self.command }, ..self }
    }

    /// Sets the argument that names the element to prefetch.
    pub const fn prefetch(self, element: i8) -> Self {
        self.prefetch_in_order(element, OrderPrefetch::None)
    }

    /// [`EntryOf::prefetch`], and these positions in a sorted set's order.
    pub const fn prefetch_in_order(self, element: i8, order_prefetch: OrderPrefetch) -> Self {
        EntryOf { command: Command { element, order_prefetch, ..self.command }, ..self }
    }
}

/// Returns a command with the default values.
const fn describe(full_name: &'static str, arity: i16, family: Family) -> Command {
    let mut name_at = full_name.len();
    while name_at > 0 && full_name.as_bytes()[name_at - 1] != b'|' {
        name_at -= 1;
    }
    Command {
        name: full_name.split_at(name_at).1,
        full_name,
        arity,
        flags: MODULE.when(family.module().is_some()),
        keys: &[],
        family,
        subcommands: Subcommands::None,
        since: family.since(),
        summary: "",
        complexity: "",
        acl: &[],
        tips: &[],
        args: &[],
        history: &[],
        replaced: None,
        reveals_no_data_with: &[],
        element: 0,
        order_prefetch: OrderPrefetch::None,
    }
}

/// Allowed while data is being loaded, and on a replica with stale data.
pub const ANY_STATE: Flags = LOADING.and(STALE);
/// Allowed in any state, but not in scripts.
pub const CONTROL: Flags = ANY_STATE.and(NOSCRIPT);
/// The same for an administrative command.
pub const OPERATOR: Flags = CONTROL.and(ADMIN);

/// The argument `key`, of the first key specification.
pub const KEY: Arg = Arg::key("key", 0);
/// The condition on which an expiry time is changed.
pub const CONDITION: Arg =
    Arg::one_of("condition", &[Arg::word("NX"), Arg::word("XX"), Arg::word("GT"), Arg::word("LT")])
        .optional();
/// Only if the key or member is missing, or only if it exists.
pub const EXISTENCE: Arg = Arg::one_of("condition", &[Arg::word("NX"), Arg::word("XX")]).optional();
/// A part of the result.
pub const LIMIT: Arg = Arg::block("limit", &[Arg::integer("offset"), Arg::integer("count")]).option("LIMIT");
/// The filter of a scan.
pub const MATCH: Arg = Arg::new("pattern", "pattern").option("MATCH");
/// The number of elements to return or visit.
pub const COUNT: Arg = Arg::integer("count").option("COUNT");
/// A time to live in seconds.
pub const EX: Arg = Arg::integer("seconds").after("EX");
/// A time to live in milliseconds.
pub const PX: Arg = Arg::integer("milliseconds").after("PX");
/// An expiry time in seconds.
pub const EXAT: Arg = Arg::new("unix-time-seconds", "unix-time").after("EXAT");
/// An expiry time in milliseconds.
pub const PXAT: Arg = Arg::new("unix-time-milliseconds", "unix-time").after("PXAT");
/// The number of the keys that follow.
pub const NUMKEYS: Arg = Arg::integer("numkeys");
/// Fields, each with its value.
pub const FIELD_VALUES: Arg = Arg::block("data", &[Arg::string("field"), Arg::string("value")]).multiple();
/// A member of a set or sorted set.
pub const MEMBER: Arg = Arg::string("member");
/// The order of the result.
pub const ORDER: Arg = Arg::one_of("order", &[Arg::word("ASC"), Arg::word("DESC")]).optional();
/// Send it to all nodes; it succeeds if all do.
pub const ALL_NODES: &[&str] = &["request_policy:all_nodes", "response_policy:all_succeeded"];
/// Send it to all shards; it succeeds if all do.
pub const ALL_SHARDS: &[&str] = &["request_policy:all_shards", "response_policy:all_succeeded"];
/// Each shard returns a report of its own.
pub const REPORT_OF_SHARDS: &[&str] =
    &["nondeterministic_output", "request_policy:all_shards", "response_policy:special"];
/// The same data may give another reply.
pub const NONDETERMINISTIC: &[&str] = &["nondeterministic_output"];
/// The same data may give the reply in another order.
pub const UNORDERED: &[&str] = &["nondeterministic_output_order"];

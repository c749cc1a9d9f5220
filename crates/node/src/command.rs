//! Declarative description of a command.
//!
//! Dispatch, `COMMAND` and the help texts are all derived from these values. Flags, key specifications,
//! groups and ACL categories are those of Redis' `COMMAND INFO` and `COMMAND DOCS`.

use crate::context::Ctx;
use crate::error::Outcome;
use tanist_resp::Args;

/// Runs a command whose name, arity and preconditions have been checked.
pub(crate) type Handler = fn(&mut Ctx<'_>, Args<'_, '_>) -> Outcome;

/// A set of command flags, as in `COMMAND INFO`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Flags(u32);

macro_rules! flags {
    ($($(#[$doc:meta])* $name:ident = $bit:expr, $text:expr;)*) => {
        impl Flags {
            $($(#[$doc])* pub(crate) const $name: Flags = Flags(1 << $bit);)*
            /// Every flag with its name in `COMMAND INFO`, in that order; the name is empty if the flag is
            /// not shown.
            pub(crate) const NAMED: &'static [(Flags, &'static str)] = &[$((Flags::$name, $text)),*];
        }
    };
}

flags! {
    WRITE = 0, "write";
    READONLY = 1, "readonly";
    /// Rejected when memory is above `maxmemory`.
    DENYOOM = 2, "denyoom";
    ADMIN = 3, "admin";
    PUBSUB = 4, "pubsub";
    NOSCRIPT = 5, "noscript";
    BLOCKING = 6, "blocking";
    /// Allowed while a dataset is being loaded.
    LOADING = 7, "loading";
    /// Allowed on a replica with stale data.
    STALE = 8, "stale";
    /// Not shown by `MONITOR`.
    SKIP_MONITOR = 9, "skip_monitor";
    /// Not recorded by the slow log.
    SKIP_SLOWLOG = 10, "skip_commandlog";
    /// Implies `ASKING`.
    ASKING = 21, "asking";
    /// Takes constant or logarithmic time.
    FAST = 11, "fast";
    /// Allowed before authentication.
    NO_AUTH = 12, "no_auth";
    /// Not a write, but may be replicated.
    MAY_REPLICATE = 13, "";
    /// Not allowed while the previous dataset is served during a load.
    NO_ASYNC_LOADING = 14, "no_async_loading";
    NO_MULTI = 15, "no_multi";
    /// May be called without keys.
    NO_MANDATORY_KEYS = 16, "no_mandatory_keys";
    /// Must be enabled by an `enable-...-command` directive.
    PROTECTED = 17, "";
    /// Allowed while a script exceeds its time limit.
    ALLOW_BUSY = 18, "allow_busy";
    /// May access keys that are not among its arguments.
    TOUCHES_ARBITRARY_KEYS = 19, "touches_arbitrary_keys";
    /// The positions of its keys depend on its arguments.
    MOVABLE_KEYS = 20, "movablekeys";
}

impl Flags {
    /// Union of two sets.
    pub(crate) const fn and(self, other: Flags) -> Flags {
        Flags(self.0 | other.0)
    }

    /// The flags of `self` that are not in `other`.
    pub(crate) const fn without(self, other: Flags) -> Flags {
        Flags(self.0 & !other.0)
    }

    /// The set itself if `condition` holds, else the empty set.
    pub(crate) const fn when(self, condition: bool) -> Flags {
        if condition { self } else { Flags(0) }
    }

    /// Whether `self` has any flag of `other`.
    pub(crate) const fn has(self, other: Flags) -> bool {
        self.0 & other.0 != 0
    }
}

/// Group of a command in `COMMAND DOCS` and the help texts.
#[allow(dead_code, reason = "a group may have no command yet")]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Group {
    Generic,
    String,
    List,
    Set,
    Hash,
    SortedSet,
    Stream,
    Bitmap,
    Hyperloglog,
    Geo,
    Scripting,
    Pubsub,
    Transactions,
    Connection,
    Server,
    Cluster,
}

impl Group {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Group::Generic => "generic",
            Group::String => "string",
            Group::List => "list",
            Group::Set => "set",
            Group::Hash => "hash",
            Group::SortedSet => "sorted-set",
            Group::Stream => "stream",
            Group::Bitmap => "bitmap",
            Group::Hyperloglog => "hyperloglog",
            Group::Geo => "geo",
            Group::Scripting => "scripting",
            Group::Pubsub => "pubsub",
            Group::Transactions => "transactions",
            Group::Connection => "connection",
            Group::Server => "server",
            Group::Cluster => "cluster",
        }
    }
}

/// How a command accesses the keys of one specification.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum KeyAccess {
    /// `RO`
    Read,
    /// `RW`
    ReadWrite,
    /// `OW`
    Overwrite,
    /// `RM`
    Remove,
    /// Not a key but a channel (`not_key`).
    Channel,
}

/// Position of the first key of a specification.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum KeyBegin {
    /// A fixed argument.
    Index(usize),
    /// The argument after a keyword; the search starts at this index (negative: from the end, backwards).
    Keyword(&'static str, isize),
    /// Not described by the specification.
    Unknown,
}

/// Number and spacing of the keys.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum KeyFind {
    /// Every `step`-th argument up to `last` after the first key (negative: counted from the end of the
    /// arguments). `limit` as in Redis: 0 or 1 for all, n for only the first n-th part.
    Range { last: isize, step: usize, limit: usize },
    /// A number of keys at `count` and the first key at `first`, both relative to the beginning.
    Count { count: usize, first: usize, step: usize },
    /// Not described by the specification.
    Unknown,
}

/// Key specification (`COMMAND INFO`, field 9).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct KeySpec {
    pub(crate) access: KeyAccess,
    /// The other flags, as `COMMAND INFO` prints them (`access`, `update`, `insert`, `delete`, ...).
    pub(crate) flags: &'static [&'static str],
    pub(crate) begin: KeyBegin,
    pub(crate) find: KeyFind,
    /// Remark in `COMMAND DOCS`, or empty.
    pub(crate) notes: &'static str,
}

impl KeySpec {
    /// One key at argument `index`.
    pub(crate) const fn one(index: usize, access: KeyAccess, flags: &'static [&'static str]) -> KeySpec {
        KeySpec::range(index, 0, 1, access, flags)
    }

    /// Argument `index` is the number of keys. They follow it, every `step`-th.
    pub(crate) const fn counted(
        index: usize,
        step: usize,
        access: KeyAccess,
        flags: &'static [&'static str],
    ) -> KeySpec {
        KeySpec {
            access,
            flags,
            begin: KeyBegin::Index(index),
            find: KeyFind::Count { count: 0, first: 1, step },
            notes: "",
        }
    }

    /// Keys from argument `first` to `last` arguments after it (negative: from the end), every `step`-th.
    pub(crate) const fn range(
        first: usize,
        last: isize,
        step: usize,
        access: KeyAccess,
        flags: &'static [&'static str],
    ) -> KeySpec {
        KeySpec {
            access,
            flags,
            begin: KeyBegin::Index(first),
            find: KeyFind::Range { last, step, limit: 0 },
            notes: "",
        }
    }
}

/// Argument in `COMMAND DOCS`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Arg {
    pub(crate) name: &'static str,
    /// Type as printed by `COMMAND DOCS` (`key`, `string`, `integer`, `double`, `pattern`, `unix-time`,
    /// `pure-token`, `oneof`, `block`).
    pub(crate) kind: &'static str,
    /// Text shown in help instead of the name.
    pub(crate) display_text: Option<&'static str>,
    /// Keyword before the argument; of a `pure-token`, the argument itself.
    pub(crate) token: Option<&'static str>,
    /// Version that added it, if later than the command.
    pub(crate) since: Option<&'static str>,
    /// Version that deprecated it.
    pub(crate) deprecated: Option<&'static str>,
    /// Index of its key specification.
    pub(crate) key_spec: Option<usize>,
    pub(crate) optional: bool,
    /// May be repeated.
    pub(crate) multiple: bool,
    /// The token is repeated too.
    pub(crate) multiple_token: bool,
    /// Alternatives of a `oneof`, arguments of a `block`.
    pub(crate) parts: &'static [Arg],
}

impl Arg {
    pub(crate) const fn new(name: &'static str, kind: &'static str) -> Arg {
        Arg {
            name,
            kind,
            display_text: None,
            token: None,
            since: None,
            deprecated: None,
            key_spec: None,
            optional: false,
            multiple: false,
            multiple_token: false,
            parts: &[],
        }
    }

    /// A key of key specification `spec`.
    pub(crate) const fn key(name: &'static str, spec: usize) -> Arg {
        Arg { key_spec: Some(spec), ..Arg::new(name, "key") }
    }

    /// A keyword without a value.
    pub(crate) const fn word(name: &'static str, token: &'static str) -> Arg {
        Arg { token: Some(token), ..Arg::new(name, "pure-token") }
    }

    /// One of several alternatives.
    pub(crate) const fn one_of(name: &'static str, parts: &'static [Arg]) -> Arg {
        Arg { parts, ..Arg::new(name, "oneof") }
    }

    /// Several arguments together.
    pub(crate) const fn block(name: &'static str, parts: &'static [Arg]) -> Arg {
        Arg { parts, ..Arg::new(name, "block") }
    }

    /// Sets the text shown in help.
    pub(crate) const fn display_text(self, text: &'static str) -> Arg {
        Arg { display_text: Some(text), ..self }
    }

    /// Assigns key specification `spec` to an argument whose type is not `key`.
    pub(crate) const fn of_keys(self, spec: usize) -> Arg {
        Arg { key_spec: Some(spec), ..self }
    }

    /// Sets the keyword before the argument.
    pub(crate) const fn after(self, token: &'static str) -> Arg {
        Arg { token: Some(token), ..self }
    }

    pub(crate) const fn since(self, version: &'static str) -> Arg {
        Arg { since: Some(version), ..self }
    }

    pub(crate) const fn deprecated(self, version: &'static str) -> Arg {
        Arg { deprecated: Some(version), ..self }
    }

    pub(crate) const fn optional(self) -> Arg {
        Arg { optional: true, ..self }
    }

    pub(crate) const fn multiple(self) -> Arg {
        Arg { multiple: true, ..self }
    }

    /// May be repeated together with its token.
    pub(crate) const fn multiple_token(self) -> Arg {
        Arg { multiple: true, multiple_token: true, ..self }
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Action {
    Run(Handler),
    /// Needs a subcommand.
    Container(&'static [Command]),
    /// Runs the handler if there are no arguments, else a subcommand.
    RunOrContainer(Handler, &'static [Command]),
}

/// Positions in a sorted set's order to prefetch for the element that a command names.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum OrderPrefetch {
    None,
    /// The position of the element.
    Own,
    /// That, and the position of its new score, which is the argument before the element.
    OwnAndNew,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Command {
    /// In lower case; of a subcommand, only its own part.
    pub(crate) name: &'static str,
    /// `container|name` for a subcommand, else the name.
    pub(crate) full_name: &'static str,
    /// Number of arguments including the name; negative: minimum.
    pub(crate) arity: i16,
    pub(crate) flags: Flags,
    pub(crate) keys: &'static [KeySpec],
    pub(crate) group: Group,
    /// Version of Redis or Valkey that added it.
    pub(crate) since: &'static str,
    /// One sentence, in our own words.
    pub(crate) summary: &'static str,
    /// Time complexity.
    pub(crate) complexity: &'static str,
    /// ACL categories that do not follow from the flags (`keyspace`, `string`, `dangerous`, ...).
    pub(crate) acl: &'static [&'static str],
    /// Hints for clients and proxies.
    pub(crate) tips: &'static [&'static str],
    pub(crate) args: &'static [Arg],
    /// Index of the argument that names the first element it looks up, negative from the end; zero if there
    /// is none. Pipelines prefetch this element.
    pub(crate) element: i8,
    /// Positions in a sorted set's order to prefetch as well.
    pub(crate) order_prefetch: OrderPrefetch,
    pub(crate) action: Action,
}

impl Command {
    pub(crate) const fn new(name: &'static str, arity: i16, group: Group, handler: Handler) -> Command {
        Command {
            name,
            full_name: name,
            arity,
            flags: Flags(0),
            keys: &[],
            group,
            since: "1.0.0",
            summary: "",
            complexity: "",
            acl: &[],
            tips: &[],
            args: &[],
            element: 0,
            order_prefetch: OrderPrefetch::None,
            action: Action::Run(handler),
        }
    }

    /// A subcommand: `full_name` is `container|name`.
    pub(crate) const fn sub(
        name: &'static str,
        full_name: &'static str,
        arity: i16,
        group: Group,
        handler: Handler,
    ) -> Command {
        Command { full_name, ..Command::new(name, arity, group, handler) }
    }

    /// A command that needs a subcommand.
    pub(crate) const fn container(name: &'static str, group: Group, subs: &'static [Command]) -> Command {
        Command {
            name,
            full_name: name,
            arity: -2,
            flags: Flags(0),
            keys: &[],
            group,
            since: "1.0.0",
            summary: "",
            complexity: "",
            acl: &[],
            tips: &[],
            args: &[],
            element: 0,
            order_prefetch: OrderPrefetch::None,
            action: Action::Container(subs),
        }
    }

    /// Adds subcommands.
    pub(crate) const fn with(self, subs: &'static [Command]) -> Command {
        let action = match self.action {
            Action::Run(handler) => Action::RunOrContainer(handler, subs),
            other => other,
        };
        Command { action, ..self }
    }

    pub(crate) const fn flags(self, flags: Flags) -> Command {
        Command { flags, ..self }
    }

    pub(crate) const fn keys(self, keys: &'static [KeySpec]) -> Command {
        Command { keys, ..self }
    }

    pub(crate) const fn since(self, since: &'static str) -> Command {
        Command { since, ..self }
    }

    /// Sets summary and time complexity.
    pub(crate) const fn about(self, summary: &'static str, complexity: &'static str) -> Command {
        Command { summary, complexity, ..self }
    }

    /// Sets the ACL categories that do not follow from the flags.
    pub(crate) const fn acl(self, acl: &'static [&'static str]) -> Command {
        Command { acl, ..self }
    }

    pub(crate) const fn tips(self, tips: &'static [&'static str]) -> Command {
        Command { tips, ..self }
    }

    pub(crate) const fn args(self, args: &'static [Arg]) -> Command {
        Command { args, ..self }
    }

    /// Sets the positions in a sorted set's order to prefetch.
    pub(crate) const fn order_prefetch(self, places: OrderPrefetch) -> Command {
        Command { order_prefetch: places, ..self }
    }

    /// Sets the argument that names the element to prefetch.
    pub(crate) const fn prefetch_arg(self, at: i8) -> Command {
        Command { element: at, ..self }
    }

    pub(crate) const fn is_sub(&self) -> bool {
        self.full_name.len() > self.name.len()
    }

    /// Index of the first key; zero if it is not fixed.
    pub(crate) const fn first_key(&self) -> usize {
        match self.keys {
            [KeySpec { begin: KeyBegin::Index(i), .. }, ..] => *i,
            _ => 0,
        }
    }

    /// Whether the command accepts `count` arguments, including its name.
    pub(crate) const fn accepts(&self, count: usize) -> bool {
        if self.arity >= 0 {
            count == self.arity as usize
        } else {
            count >= self.arity.unsigned_abs() as usize
        }
    }
}

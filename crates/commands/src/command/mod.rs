//! Declarative description of a command.
//!
//! Dispatch, `COMMAND` and the help texts are all derived from these values. Flags, key specifications,
//! families and ACL categories are those of Redis' `COMMAND INFO` and `COMMAND DOCS`.

mod arg;
mod family;
pub(crate) mod flags;
mod key_spec;

pub use arg::Arg;
pub use family::Family;
pub use flags::Flags;
pub use key_spec::{KeyAccess, KeyBegin, KeyFind, KeySpec};

use tanist_resp::Args;
use tanist_text::acl::{CATEGORIES, OPTIONAL_CATEGORIES};

/// A command or subcommand, without its handler. [`crate::entry`] builds it.
#[derive(Clone, Copy, Debug)]
pub struct Command {
    /// In lower case; of a subcommand, only its own part.
    pub name: &'static str,
    /// `container|name` for a subcommand, else the name.
    pub full_name: &'static str,
    /// Number of arguments including the name; negative: minimum.
    pub arity: i16,
    /// What it does, and when it is allowed.
    pub flags: Flags,
    /// Where its keys are.
    pub keys: &'static [KeySpec],
    /// Its `group` in `COMMAND DOCS`.
    pub family: Family,
    /// Whether its first argument names a subcommand.
    pub subcommands: Subcommands,
    /// Version of Redis or Valkey that added it.
    pub since: &'static str,
    /// One sentence, in our own words.
    pub summary: &'static str,
    /// Time complexity. A call is timed individually unless this begins with `O(1)`.
    pub complexity: &'static str,
    /// ACL categories that do not follow from the flags or the data type (`keyspace`, `dangerous`, ...).
    pub acl: &'static [&'static str],
    /// Hints for clients and proxies.
    pub tips: &'static [&'static str],
    /// Its syntax.
    pub args: &'static [Arg],
    /// The versions of Redis or Valkey that changed it, each with the change in our own words.
    pub history: &'static [(&'static str, &'static str)],
    /// The version that deprecated it, and its replacement.
    pub replaced: Option<(&'static str, &'static str)>,
    /// First arguments with which it counts as [`Flags::NO_DATA`].
    pub reveals_no_data_with: &'static [&'static str],
    /// Index of the argument that names the first element it looks up, negative from the end; zero if there
    /// is none. Pipelines prefetch this element.
    pub element: i8,
    /// Positions in a sorted set's order to prefetch as well.
    pub order_prefetch: OrderPrefetch,
}

/// Whether a command has subcommands.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Subcommands {
    /// It has none.
    None,
    /// It has a handler of its own for calls without arguments.
    Optional,
    /// It is only a container.
    Required,
}

/// Positions in a sorted set's order to prefetch for the element that a command names.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OrderPrefetch {
    /// No position.
    None,
    /// The position of the element.
    Own,
    /// That, and the position of its new score, which is the argument before the element.
    OwnAndNew,
}

impl Command {
    /// Whether it is a subcommand.
    #[inline]
    pub const fn is_sub(&self) -> bool {
        self.full_name.len() > self.name.len()
    }

    /// Index of the first key; zero if it is not fixed.
    #[inline]
    pub const fn first_key(&self) -> usize {
        match self.keys {
            [KeySpec { begin: KeyBegin::Index(i), .. }, ..] => *i,
            _ => 0,
        }
    }

    /// Whether the command accepts `count` arguments, including its name.
    #[inline]
    pub const fn accepts(&self, count: usize) -> bool {
        if self.arity >= 0 {
            count == self.arity as usize
        } else {
            count >= self.arity.unsigned_abs() as usize
        }
    }

    /// Whether the reply to a call may reveal data.
    pub fn reveals_data(&self, args: Args<'_, '_>) -> bool {
        let is_first = |word: &&str| args.get(1).is_some_and(|arg| arg.eq_ignore_ascii_case(word.as_bytes()));
        !self.flags.has(Flags::NO_DATA) && !self.reveals_no_data_with.iter().any(is_first)
    }

    /// Returns its ACL categories: from its flags, its family, and its own list.
    pub fn categories(&self) -> Vec<&'static str> {
        let f = self.flags;
        let implied = [
            ("write", f.has(Flags::WRITE)),
            // The keys that a script reads are unknown.
            ("read", f.has(Flags::READONLY) && self.family != Family::Scripting),
            ("admin", f.has(Flags::ADMIN)),
            ("pubsub", f.has(Flags::PUBSUB)),
            ("fast", f.has(Flags::FAST)),
            ("slow", !f.has(Flags::FAST)),
            ("blocking", f.has(Flags::BLOCKING)),
            ("dangerous", f.has(Flags::ADMIN)),
            (self.family.category(), self.subcommands != Subcommands::Required),
        ];
        let has = |name: &&str| implied.contains(&(*name, true)) || self.acl.contains(name);
        CATEGORIES.into_iter().chain(OPTIONAL_CATEGORIES).filter(has).collect()
    }

    /// Whether it has this ACL category.
    pub fn in_category(&self, category: &str) -> bool {
        self.categories().contains(&category)
    }
}

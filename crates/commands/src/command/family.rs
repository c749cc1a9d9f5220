//! The families of commands, and what their commands have in common.

use tanist_config::Module;

/// Family of a command; `COMMAND DOCS` and `redis-cli` call it `group`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Family {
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
    Json,
    Bloom,
}

impl Family {
    /// Its name in `COMMAND DOCS`.
    pub const fn name(self) -> &'static str {
        self.describe().0
    }

    /// The module without which clients do not have its commands.
    pub const fn module(self) -> Option<Module> {
        match self {
            Family::Json => Some(Module::Json),
            Family::Bloom => Some(Module::Bloom),
            _ => None,
        }
    }

    /// The ACL category of all its commands, except containers; empty if there is none.
    pub(crate) const fn category(self) -> &'static str {
        self.describe().1
    }

    /// The version of Redis that added it: the default for its commands.
    pub(crate) const fn since(self) -> &'static str {
        self.describe().2
    }

    const fn describe(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Family::Generic => ("generic", "", "1.0.0"),
            Family::String => ("string", "string", "1.0.0"),
            Family::List => ("list", "list", "1.0.0"),
            Family::Set => ("set", "set", "1.0.0"),
            Family::Hash => ("hash", "hash", "2.0.0"),
            Family::SortedSet => ("sorted-set", "sortedset", "1.2.0"),
            Family::Stream => ("stream", "stream", "5.0.0"),
            Family::Bitmap => ("bitmap", "bitmap", "2.2.0"),
            Family::Hyperloglog => ("hyperloglog", "hyperloglog", "2.8.9"),
            Family::Geo => ("geo", "geo", "3.2.0"),
            Family::Scripting => ("scripting", "scripting", "2.6.0"),
            Family::Pubsub => ("pubsub", "", "2.0.0"),
            Family::Transactions => ("transactions", "transaction", "1.2.0"),
            Family::Connection => ("connection", "connection", "1.0.0"),
            Family::Server => ("server", "", "1.0.0"),
            Family::Cluster => ("cluster", "", "3.0.0"),
            Family::Json => ("json", Module::Json.category(), "8.0.0"),
            Family::Bloom => ("bf", Module::Bloom.category(), "8.0.0"),
        }
    }
}

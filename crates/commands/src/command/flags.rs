//! Command flags.

/// A set of command flags, as in `COMMAND INFO`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Flags(u32);

macro_rules! flags {
    ($($(#[$doc:meta])* $name:ident = $bit:expr, $text:expr;)*) => {
        impl Flags {
            $($(#[$doc])* pub const $name: Flags = Flags(1 << $bit);)*
        }

        /// The flags under their short names, for table entries.
        pub(crate) mod short {
            $($(#[$doc])* pub const $name: super::Flags = super::Flags::$name;)*
        }

        /// Every flag with its name in `COMMAND INFO`, in that order; the name is empty if the flag is not shown.
        const NAMED: &[(Flags, &str)] = &[$((Flags::$name, $text)),*];
    };
}

flags! {
    /// May change data.
    WRITE = 0, "write";
    /// Reads data.
    READONLY = 1, "readonly";
    /// Rejected when memory is above `maxmemory`.
    DENYOOM = 2, "denyoom";
    /// Belongs to a module in Redis.
    MODULE = 24, "module";
    /// For operators and other servers.
    ADMIN = 3, "admin";
    /// Belongs to publish and subscribe.
    PUBSUB = 4, "pubsub";
    /// Not allowed in scripts.
    NOSCRIPT = 5, "noscript";
    /// May block its client.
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
    /// Not allowed in transactions.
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
    /// Its reply shows no key and no value, though it may count them. With quorum commit it is sent at once, also
    /// without a majority. Any other reply waits for the commit, so a command without this flag is safe.
    NO_DATA = 22, "";
    /// For servers and tests, not for clients (`syscmd` in `COMMAND DOCS`).
    INTERNAL = 23, "";
}

impl Flags {
    /// Union of several sets.
    pub const fn of(sets: &[Flags]) -> Flags {
        match sets {
            [] => Flags(0),
            [first, rest @ ..] => first.and(Flags::of(rest)),
        }
    }

    /// Returns the names that `COMMAND INFO` shows.
    pub fn names(self) -> Vec<&'static str> {
        NAMED
            .iter()
            .filter(|(flag, name)| self.has(*flag) && !name.is_empty())
            .map(|(_, name)| *name)
            .collect()
    }

    /// Union of two sets.
    #[inline]
    pub const fn and(self, other: Flags) -> Flags {
        Flags(self.0 | other.0)
    }

    /// The flags of `self` that are not in `other`.
    #[inline]
    pub const fn without(self, other: Flags) -> Flags {
        Flags(self.0 & !other.0)
    }

    /// The set itself if `condition` holds, else the empty set.
    #[inline]
    pub const fn when(self, condition: bool) -> Flags {
        if condition { self } else { Flags(0) }
    }

    /// Whether `self` has any flag of `other`.
    #[inline]
    pub const fn has(self, other: Flags) -> bool {
        self.0 & other.0 != 0
    }
}

//! Properties of a directive, and the macro that generates [`ServerConfig`] from the table.

use crate::ServerConfig;
use crate::codec::{InvalidValue, Source};

/// The directives about the behaviour of the data, which `replicate-settings` puts into the log. Those about the memory,
/// the disk or the links of a node are not among them.
pub const REPLICATED: [&str; 26] = [
    "bf-error-rate",
    "bf-expansion-factor",
    "bf-initial-size",
    "bloom-commands",
    "busy-reply-threshold",
    "hash-max-listpack-entries",
    "hash-max-listpack-value",
    "hll-sparse-max-bytes",
    "json-commands",
    "lfu-decay-time",
    "lfu-log-factor",
    "list-compress-depth",
    "list-max-listpack-size",
    "maxmemory-policy",
    "maxmemory-samples",
    "notify-keyspace-events",
    "proto-max-bulk-len",
    "set-max-intset-entries",
    "set-max-listpack-entries",
    "set-max-listpack-value",
    "stream-idmp-duration",
    "stream-idmp-maxsize",
    "stream-node-max-bytes",
    "stream-node-max-entries",
    "zset-max-listpack-entries",
    "zset-max-listpack-value",
];

/// When a directive can be changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mutability {
    /// At any time, with `CONFIG SET`.
    Runtime,
    /// With `CONFIG SET`, if `enable-protected-configs` permits it.
    Protected,
    /// Only when the server starts.
    Startup,
}

/// Whether a directive has an effect in Tanist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Support {
    /// It has an effect.
    Active,
    /// It has an effect. `CONFIG GET` shows it only by its exact name.
    ActiveHidden,
    /// It is accepted and stored, but has no effect; changing it logs a warning.
    NoEffect,
    /// Like `NoEffect`. `CONFIG GET` shows it only by its exact name.
    NoEffectHidden,
}

impl Support {
    /// Whether the directive has an effect.
    #[must_use]
    pub fn has_effect(self) -> bool {
        matches!(self, Support::Active | Support::ActiveHidden)
    }

    /// Whether `CONFIG GET` shows the directive only by its exact name.
    #[must_use]
    pub fn is_hidden(self) -> bool {
        matches!(self, Support::ActiveHidden | Support::NoEffectHidden)
    }
}

/// A directive: a row of the table.
#[derive(Debug)]
pub struct Directive {
    /// The name, as written by `CONFIG REWRITE`.
    pub name: &'static str,
    /// Other accepted names.
    pub aliases: &'static [&'static str],
    /// When it can be changed.
    pub when: Mutability,
    /// Whether it has an effect.
    pub state: Support,
    pub(crate) multi: bool,
    pub(crate) get: fn(&ServerConfig) -> String,
    pub(crate) set: fn(&mut ServerConfig, &[&str], Source) -> Result<(), InvalidValue>,
    pub(crate) lines: fn(&ServerConfig) -> Vec<String>,
}

impl Directive {
    /// Finds a directive by name or alias, ignoring case.
    pub fn find(name: &str) -> Option<&'static Directive> {
        let lower = name.to_ascii_lowercase();
        let by_name = |d: &&Directive| d.name == lower || d.aliases.contains(&lower.as_str());
        Directive::all().iter().find(by_name)
    }

    /// All names and aliases with their directives, in alphabetical order.
    pub fn names() -> Vec<(&'static str, &'static Directive)> {
        let each = |d: &'static Directive| {
            let names = std::iter::once(d.name).chain(d.aliases.iter().copied());
            names.map(move |name| (name, d))
        };
        let mut names: Vec<_> = Directive::all().iter().flat_map(each).collect();
        names.sort_unstable_by_key(|(name, _)| *name);
        names
    }

    /// Whether the value is secret and must not appear in logs.
    pub fn sensitive(&self) -> bool {
        matches!(
            self.name,
            "requirepass" | "masterauth" | "masteruser" | "tls-key-file-pass" | "tls-client-key-file-pass"
        )
    }
}

macro_rules! directives {
    ($(
        $(#[$meta:meta])*
        $name:literal [$($alias:literal),*] $field:ident: $ty:ty = $default:expr, $codec:expr, $when:ident, $state:ident;
    )*) => {
        /// The server's configuration. Each field is named after its directive, with `_` for `-`.
        #[derive(Clone, Debug, PartialEq)]
        pub struct ServerConfig {
            $(
                #[doc = concat!("`", $name, "`. ")]
                $(#[$meta])*
                pub $field: $ty,
            )*
            /// Directives that can be repeated and that `CONFIG GET` does not show.
            pub lists: crate::repeated_directives::RepeatedDirectives,
        }

        impl Default for ServerConfig {
            fn default() -> Self {
                ServerConfig { $($field: $default,)* lists: crate::repeated_directives::RepeatedDirectives::default() }
            }
        }

        fn multi<T, C: Codec<Value = T>>(_: &C) -> bool {
            C::MULTI
        }

        impl Directive {
            /// All directives of the table.
            pub fn all() -> &'static [Directive] {
                static TABLE: std::sync::LazyLock<Vec<Directive>> = std::sync::LazyLock::new(|| vec![$(Directive {
                    name: $name,
                    aliases: &[$($alias),*],
                    when: Mutability::$when,
                    state: Support::$state,
                    multi: multi::<$ty, _>(&$codec),
                    get: |config| Codec::text(&$codec, &config.$field),
                    set: |config, args, source| {
                        config.$field = $codec.parse(args, &config.$field, source)?;
                        Ok(())
                    },
                    lines: |config| Codec::lines(&$codec, $name, &config.$field),
                }),*]);
                &TABLE
            }
        }
    };
}
pub(crate) use directives;

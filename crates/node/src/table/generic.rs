//! Commands for keys of any type.

use crate::command::{Arg, Command, Flags, Group, KeyAccess, KeyBegin, KeyFind, KeySpec};
use crate::commands::generic as run;

/// Complexity of `RESTORE` and `RESTORE-ASKING`.
const RESTORE_COMPLEXITY: &str = "O(1) for the key, plus O(B) to check and decode a payload of B bytes; a large sorted set of N members adds O(N log N)";

/// Arguments of `RESTORE` and `RESTORE-ASKING`.
const RESTORE_ARGS: &[Arg] = &[
    Arg::key("key", 0),
    Arg::new("ttl", "integer"),
    Arg::new("serialized-value", "string"),
    Arg::word("replace", "REPLACE").since("3.0.0").optional(),
    Arg::word("absttl", "ABSTTL").since("5.0.0").optional(),
    Arg::new("seconds", "integer").after("IDLETIME").since("5.0.0").optional(),
    Arg::new("frequency", "integer").after("FREQ").since("5.0.0").optional(),
];

pub(super) const COMMANDS: &[Command] = &[
    Command::new("copy", -3, Group::Generic, run::copy)
        .flags(Flags::WRITE.and(Flags::DENYOOM))
        .keys(&[
            KeySpec::one(1, KeyAccess::Read, &["access"]),
            KeySpec::one(2, KeyAccess::Overwrite, &["update"]),
        ])
        .since("6.2.0")
        .about(
            "Stores a copy of a value under another key.",
            "O(B) for a value of B bytes; a large sorted set of N members adds up to O(N log N)",
        )
        .acl(&["keyspace"])
        .args(&[
            Arg::key("source", 0),
            Arg::key("destination", 1),
            Arg::new("destination-db", "integer").after("DB").optional(),
            Arg::word("replace", "REPLACE").optional(),
        ]),
    Command::new("del", -2, Group::Generic, run::del)
        .flags(Flags::WRITE)
        .keys(&[KeySpec::range(1, -1, 1, KeyAccess::Remove, &["delete"])])
        .about("Deletes keys.", "O(N) for N keys; the background thread frees large values")
        .acl(&["keyspace"])
        .tips(&["request_policy:multi_shard", "response_policy:agg_sum"])
        .args(&[Arg::key("key", 0).multiple()]),
    Command::new("dump", 2, Group::Generic, run::dump)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("2.6.0")
        .about(
            "Returns the value of a key serialized for RESTORE.",
            "O(1) for the lookup, plus O(B) to encode a value of B bytes",
        )
        .acl(&["keyspace"])
        .tips(&["nondeterministic_output"])
        .args(&[Arg::key("key", 0)]),
    Command::new("exists", -2, Group::Generic, run::exists)
        .flags(Flags::READONLY.and(Flags::FAST))
        .keys(&[KeySpec::range(1, -1, 1, KeyAccess::Read, &[])])
        .about("Counts which of the keys exist.", "O(N) for N keys")
        .acl(&["keyspace"])
        .tips(&["request_policy:multi_shard", "response_policy:agg_sum"])
        .args(&[Arg::key("key", 0).multiple()]),
    Command::new("expire", -3, Group::Generic, run::expire)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["update"])])
        .about("Sets the time to live of a key, in seconds.", "O(1)")
        .acl(&["keyspace"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("seconds", "integer"),
            Arg::one_of(
                "condition",
                &[Arg::word("nx", "NX"), Arg::word("xx", "XX"), Arg::word("gt", "GT"), Arg::word("lt", "LT")],
            )
            .since("7.0.0")
            .optional(),
        ]),
    Command::new("expireat", -3, Group::Generic, run::expireat)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["update"])])
        .since("1.2.0")
        .about("Sets the expiry time of a key, as a Unix time in seconds.", "O(1)")
        .acl(&["keyspace"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("unix-time-seconds", "unix-time"),
            Arg::one_of(
                "condition",
                &[Arg::word("nx", "NX"), Arg::word("xx", "XX"), Arg::word("gt", "GT"), Arg::word("lt", "LT")],
            )
            .since("7.0.0")
            .optional(),
        ]),
    Command::new("expiretime", 2, Group::Generic, run::expiretime)
        .flags(Flags::READONLY.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("7.0.0")
        .about("Returns the expiry time of a key, as a Unix time in seconds.", "O(1)")
        .acl(&["keyspace"])
        .args(&[Arg::key("key", 0)]),
    Command::new("keys", 2, Group::Generic, run::keys)
        .flags(Flags::READONLY)
        .about(
            "Lists the keys that match a pattern.",
            "O(N) comparisons with the pattern in a database of N keys",
        )
        .acl(&["keyspace", "dangerous"])
        .tips(&["request_policy:all_shards", "nondeterministic_output_order"])
        .args(&[Arg::new("pattern", "pattern")]),
    Command::new("migrate", -6, Group::Generic, run::migrate)
        .flags(Flags::WRITE.and(Flags::MOVABLE_KEYS))
        .keys(&[
            KeySpec::one(3, KeyAccess::ReadWrite, &["access", "delete"]),
            KeySpec {
                begin: KeyBegin::Keyword("KEYS", -2),
                find: KeyFind::Range { last: -1, step: 1, limit: 0 },
                access: KeyAccess::ReadWrite,
                flags: &["access", "delete", "incomplete"],
                notes: "",
            },
        ])
        .since("2.6.0")
        .about(
            "Moves keys to another server.",
            "O(B) to encode and send values of B bytes; writes wait until the target has replied",
        )
        .acl(&["keyspace", "dangerous"])
        .tips(&["nondeterministic_output"])
        .args(&[
            Arg::new("host", "string"),
            Arg::new("port", "integer"),
            Arg::one_of("key-selector", &[Arg::key("key", 0), Arg::word("empty-string", "")]),
            Arg::new("destination-db", "integer"),
            Arg::new("timeout", "integer"),
            Arg::word("copy", "COPY").since("3.0.0").optional(),
            Arg::word("replace", "REPLACE").since("3.0.0").optional(),
            Arg::one_of(
                "authentication",
                &[
                    Arg::new("auth", "string").display_text("password").after("AUTH").since("4.0.7"),
                    Arg::block("auth2", &[Arg::new("username", "string"), Arg::new("password", "string")])
                        .after("AUTH2")
                        .since("6.0.0"),
                ],
            )
            .optional(),
            Arg::key("keys", 1).display_text("key").after("KEYS").since("3.0.6").optional().multiple(),
        ]),
    Command::new("move", 3, Group::Generic, run::move_key)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["access", "update"])])
        .about("Transfers a key with its expiry time to a different database.", "O(1)")
        .acl(&["keyspace"])
        .args(&[Arg::key("key", 0), Arg::new("db", "integer")]),
    Command::container(
        "object",
        Group::Generic,
        &[
            Command::sub("encoding", "object|encoding", 3, Group::Generic, run::object_encoding)
                .flags(Flags::READONLY)
                .keys(&[KeySpec::one(2, KeyAccess::Read, &[])])
                .since("2.2.3")
                .about("Returns the encoding of a value.", "O(1)")
                .acl(&["keyspace"])
                .tips(&["nondeterministic_output"])
                .args(&[Arg::key("key", 0)]),
            Command::sub("freq", "object|freq", 3, Group::Generic, run::object_freq)
                .flags(Flags::READONLY)
                .keys(&[KeySpec::one(2, KeyAccess::Read, &[])])
                .since("4.0.0")
                .about("Returns the logarithmic access counter of a key.", "O(1)")
                .acl(&["keyspace"])
                .tips(&["nondeterministic_output"])
                .args(&[Arg::key("key", 0)]),
            Command::sub("help", "object|help", 2, Group::Generic, run::object_help)
                .flags(Flags::LOADING.and(Flags::STALE))
                .since("6.2.0")
                .about("Lists the subcommands.", "O(1)")
                .acl(&["keyspace"]),
            Command::sub("idletime", "object|idletime", 3, Group::Generic, run::object_idletime)
                .flags(Flags::READONLY)
                .keys(&[KeySpec::one(2, KeyAccess::Read, &[])])
                .since("2.2.3")
                .about("Returns the seconds since the last access to a key.", "O(1)")
                .acl(&["keyspace"])
                .tips(&["nondeterministic_output"])
                .args(&[Arg::key("key", 0)]),
            Command::sub("refcount", "object|refcount", 3, Group::Generic, run::object_refcount)
                .flags(Flags::READONLY)
                .keys(&[KeySpec::one(2, KeyAccess::Read, &[])])
                .since("2.2.3")
                .about("Counts the references to a value.", "O(1)")
                .acl(&["keyspace"])
                .tips(&["nondeterministic_output"])
                .args(&[Arg::key("key", 0)]),
        ],
    )
    .since("2.2.3")
    .about("Inspects how values are stored.", "Varies with the subcommand"),
    Command::new("persist", 2, Group::Generic, run::persist)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["update"])])
        .since("2.2.0")
        .about("Removes the expiry of a key.", "O(1)")
        .acl(&["keyspace"])
        .args(&[Arg::key("key", 0)]),
    Command::new("pexpire", -3, Group::Generic, run::pexpire)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["update"])])
        .since("2.6.0")
        .about("Sets the time to live of a key, in milliseconds.", "O(1)")
        .acl(&["keyspace"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("milliseconds", "integer"),
            Arg::one_of(
                "condition",
                &[Arg::word("nx", "NX"), Arg::word("xx", "XX"), Arg::word("gt", "GT"), Arg::word("lt", "LT")],
            )
            .since("7.0.0")
            .optional(),
        ]),
    Command::new("pexpireat", -3, Group::Generic, run::pexpireat)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["update"])])
        .since("2.6.0")
        .about("Sets the expiry time of a key, as a Unix time in milliseconds.", "O(1)")
        .acl(&["keyspace"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("unix-time-milliseconds", "unix-time"),
            Arg::one_of(
                "condition",
                &[Arg::word("nx", "NX"), Arg::word("xx", "XX"), Arg::word("gt", "GT"), Arg::word("lt", "LT")],
            )
            .since("7.0.0")
            .optional(),
        ]),
    Command::new("pexpiretime", 2, Group::Generic, run::pexpiretime)
        .flags(Flags::READONLY.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("7.0.0")
        .about("Returns the expiry time of a key, as a Unix time in milliseconds.", "O(1)")
        .acl(&["keyspace"])
        .args(&[Arg::key("key", 0)]),
    Command::new("pttl", 2, Group::Generic, run::pttl)
        .flags(Flags::READONLY.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("2.6.0")
        .about("Returns the time to live of a key, in milliseconds.", "O(1)")
        .acl(&["keyspace"])
        .tips(&["nondeterministic_output"])
        .args(&[Arg::key("key", 0)]),
    Command::new("randomkey", 1, Group::Generic, run::randomkey)
        .flags(Flags::READONLY)
        .about("Returns a random key.", "O(1)")
        .acl(&["keyspace"])
        .tips(&["request_policy:all_shards", "response_policy:special", "nondeterministic_output"]),
    Command::new("rename", 3, Group::Generic, run::rename)
        .flags(Flags::WRITE)
        .keys(&[
            KeySpec::one(1, KeyAccess::ReadWrite, &["access", "delete"]),
            KeySpec::one(2, KeyAccess::Overwrite, &["update"]),
        ])
        .about("Renames a key; an existing key with the new name is replaced.", "O(1)")
        .acl(&["keyspace"])
        .args(&[Arg::key("key", 0), Arg::key("newkey", 1)]),
    Command::new("renamenx", 3, Group::Generic, run::renamenx)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[
            KeySpec::one(1, KeyAccess::ReadWrite, &["access", "delete"]),
            KeySpec::one(2, KeyAccess::Overwrite, &["insert"]),
        ])
        .about("Renames a key unless the new name exists.", "O(1)")
        .acl(&["keyspace"])
        .args(&[Arg::key("key", 0), Arg::key("newkey", 1)]),
    Command::new("restore", -4, Group::Generic, run::restore)
        .flags(Flags::WRITE.and(Flags::DENYOOM))
        .keys(&[KeySpec::one(1, KeyAccess::Overwrite, &["update"])])
        .since("2.6.0")
        .about("Creates a key from a value serialized by DUMP.", RESTORE_COMPLEXITY)
        .acl(&["keyspace", "dangerous"])
        .args(RESTORE_ARGS),
    Command::new("restore-asking", -4, Group::Server, run::restore)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::ASKING))
        .keys(&[KeySpec::one(1, KeyAccess::Overwrite, &["update"])])
        .since("3.0.0")
        .about("RESTORE for internal use in a cluster.", RESTORE_COMPLEXITY)
        .acl(&["keyspace", "dangerous"])
        .args(RESTORE_ARGS),
    Command::new("scan", -2, Group::Generic, run::scan)
        .flags(Flags::READONLY)
        .since("2.8.0")
        .about(
            "Lists the keys of the database, a page at a time.",
            "O(1) per call with a fixed COUNT; visiting all N keys takes O(N)",
        )
        .acl(&["keyspace"])
        .tips(&["nondeterministic_output", "request_policy:special", "response_policy:special"])
        .args(&[
            Arg::new("cursor", "integer"),
            Arg::new("pattern", "pattern").after("MATCH").optional(),
            Arg::new("count", "integer").after("COUNT").optional(),
            Arg::new("type", "string").after("TYPE").since("6.0.0").optional(),
        ]),
    Command::new("sort", -2, Group::Generic, run::sort)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::MOVABLE_KEYS))
        .keys(&[
            KeySpec::one(1, KeyAccess::Read, &["access"]),
            KeySpec {
                access: KeyAccess::Read,
                flags: &["access"],
                begin: KeyBegin::Unknown,
                find: KeyFind::Unknown,
                notes: "BY and GET: the names come from the elements that are sorted",
            },
            KeySpec {
                access: KeyAccess::Overwrite,
                flags: &["update"],
                begin: KeyBegin::Unknown,
                find: KeyFind::Unknown,
                notes: "STORE: the word may stand anywhere",
            },
        ])
        .about(
            "Sorts a list, set or sorted set and returns or stores the result.",
            "O(N log N) for N elements, also with LIMIT; O(N) if BY turns sorting off",
        )
        .acl(&["set", "sortedset", "list", "dangerous"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("by-pattern", "pattern").display_text("pattern").of_keys(1).after("BY").optional(),
            Arg::block("limit", &[Arg::new("offset", "integer"), Arg::new("count", "integer")])
                .after("LIMIT")
                .optional(),
            Arg::new("get-pattern", "pattern")
                .display_text("pattern")
                .of_keys(1)
                .after("GET")
                .optional()
                .multiple_token(),
            Arg::one_of("order", &[Arg::word("asc", "ASC"), Arg::word("desc", "DESC")]).optional(),
            Arg::word("sorting", "ALPHA").optional(),
            Arg::key("destination", 2).after("STORE").optional(),
        ]),
    Command::new("sort_ro", -2, Group::Generic, run::sort_ro)
        .flags(Flags::READONLY.and(Flags::MOVABLE_KEYS))
        .keys(&[
            KeySpec::one(1, KeyAccess::Read, &["access"]),
            KeySpec {
                access: KeyAccess::Read,
                flags: &["access"],
                begin: KeyBegin::Unknown,
                find: KeyFind::Unknown,
                notes: "BY and GET: the names come from the elements that are sorted",
            },
        ])
        .since("7.0.0")
        .about(
            "Returns a list, set or sorted set in sorted order.",
            "O(N log N) for N elements, also with LIMIT; O(N) if BY turns sorting off",
        )
        .acl(&["set", "sortedset", "list", "dangerous"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("by-pattern", "pattern").display_text("pattern").of_keys(1).after("BY").optional(),
            Arg::block("limit", &[Arg::new("offset", "integer"), Arg::new("count", "integer")])
                .after("LIMIT")
                .optional(),
            Arg::new("get-pattern", "pattern")
                .display_text("pattern")
                .of_keys(1)
                .after("GET")
                .optional()
                .multiple_token(),
            Arg::one_of("order", &[Arg::word("asc", "ASC"), Arg::word("desc", "DESC")]).optional(),
            Arg::word("sorting", "ALPHA").optional(),
        ]),
    Command::new("touch", -2, Group::Generic, run::touch)
        .flags(Flags::READONLY.and(Flags::FAST))
        .keys(&[KeySpec::range(1, -1, 1, KeyAccess::Read, &[])])
        .since("3.2.1")
        .about("Updates the access time of keys and counts those that exist.", "O(N) for N keys")
        .acl(&["keyspace"])
        .tips(&["request_policy:multi_shard", "response_policy:agg_sum"])
        .args(&[Arg::key("key", 0).multiple()]),
    Command::new("ttl", 2, Group::Generic, run::ttl)
        .flags(Flags::READONLY.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .about("Returns the time to live of a key, in seconds.", "O(1)")
        .acl(&["keyspace"])
        .tips(&["nondeterministic_output"])
        .args(&[Arg::key("key", 0)]),
    Command::new("type", 2, Group::Generic, run::type_of)
        .flags(Flags::READONLY.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::Read, &[])])
        .about("Returns the type of a value.", "O(1)")
        .acl(&["keyspace"])
        .args(&[Arg::key("key", 0)]),
    Command::new("unlink", -2, Group::Generic, run::unlink)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::range(1, -1, 1, KeyAccess::Remove, &["delete"])])
        .since("4.0.0")
        .about(
            "Deletes keys and frees their memory in the background.",
            "O(1) per key; the background thread frees large values",
        )
        .acl(&["keyspace"])
        .tips(&["request_policy:multi_shard", "response_policy:agg_sum"])
        .args(&[Arg::key("key", 0).multiple()]),
];

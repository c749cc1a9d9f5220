//! Hash commands.

use crate::command::{Arg, Command, Flags, Group, KeyAccess, KeySpec};
use crate::commands::hash as run;

pub(super) const COMMANDS: &[Command] = &[
    Command::new("hdel", -3, Group::Hash, run::hdel)
        .flags(Flags::WRITE.and(Flags::FAST))
        .prefetch_arg(2)
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["delete"])])
        .since("2.0.0")
        .about("Deletes fields of a hash.", "O(N) for N fields in the command")
        .acl(&["hash"])
        .args(&[Arg::key("key", 0), Arg::new("field", "string").multiple()]),
    Command::new("hexists", 3, Group::Hash, run::hexists)
        .flags(Flags::READONLY.and(Flags::FAST))
        .prefetch_arg(2)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &[])])
        .since("2.0.0")
        .about("Checks whether a field exists.", "O(1)")
        .acl(&["hash"])
        .args(&[Arg::key("key", 0), Arg::new("field", "string")]),
    Command::new("hexpire", -6, Group::Hash, run::hexpire)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["update"])])
        .since("9.0.0")
        .about("Sets the time to live of fields, in seconds.", "O(N) for N fields in the command")
        .acl(&["hash"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("seconds", "integer"),
            Arg::one_of(
                "condition",
                &[Arg::word("nx", "NX"), Arg::word("xx", "XX"), Arg::word("gt", "GT"), Arg::word("lt", "LT")],
            )
            .optional(),
            Arg::block("fields", &[Arg::new("numfields", "integer"), Arg::new("field", "string").multiple()])
                .after("FIELDS"),
        ]),
    Command::new("hexpireat", -6, Group::Hash, run::hexpireat)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["update"])])
        .since("9.0.0")
        .about(
            "Sets the expiry time of fields, as a Unix time in seconds.",
            "O(N) for N fields in the command",
        )
        .acl(&["hash"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("unix-time-seconds", "integer"),
            Arg::one_of(
                "condition",
                &[Arg::word("nx", "NX"), Arg::word("xx", "XX"), Arg::word("gt", "GT"), Arg::word("lt", "LT")],
            )
            .since("9.0.0")
            .optional(),
            Arg::block(
                "fields",
                &[Arg::new("numfields", "integer").of_keys(0), Arg::new("field", "string").multiple()],
            )
            .after("FIELDS"),
        ]),
    Command::new("hexpiretime", -5, Group::Hash, run::hexpiretime)
        .flags(Flags::READONLY.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("9.0.0")
        .about(
            "Returns the expiry time of fields, as a Unix time in seconds.",
            "O(N) for N fields in the command",
        )
        .acl(&["hash"])
        .args(&[
            Arg::key("key", 0),
            Arg::block(
                "fields",
                &[Arg::new("numfields", "integer").of_keys(0), Arg::new("field", "string").multiple()],
            )
            .after("FIELDS"),
        ]),
    Command::new("hget", 3, Group::Hash, run::hget)
        .flags(Flags::READONLY.and(Flags::FAST))
        .prefetch_arg(2)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("2.0.0")
        .about("Returns the value of a field.", "O(1)")
        .acl(&["hash"])
        .args(&[Arg::key("key", 0), Arg::new("field", "string")]),
    Command::new("hgetall", 2, Group::Hash, run::hgetall)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("2.0.0")
        .about("Lists a hash's fields, each with its value.", "O(N) for a hash of N fields")
        .acl(&["hash"])
        .tips(&["nondeterministic_output_order"])
        .args(&[Arg::key("key", 0)]),
    Command::new("hgetdel", -5, Group::Hash, run::hgetdel)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["access", "delete"])])
        .since("9.1.0")
        .about("Returns the values of fields and deletes the fields.", "O(N) for N fields in the command")
        .acl(&["hash"])
        .args(&[
            Arg::key("key", 0),
            Arg::block(
                "fields",
                &[Arg::new("numfields", "integer").of_keys(0), Arg::new("field", "string").multiple()],
            )
            .after("FIELDS"),
        ]),
    Command::new("hgetex", -5, Group::Hash, run::hgetex)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["access", "update"])])
        .since("9.0.0")
        .about(
            "Returns the values of fields and sets or removes their expiry.",
            "O(N) for N fields in the command",
        )
        .acl(&["hash"])
        .args(&[
            Arg::key("key", 0),
            Arg::one_of(
                "expiration",
                &[
                    Arg::new("seconds", "integer").after("EX"),
                    Arg::new("milliseconds", "integer").after("PX"),
                    Arg::new("unix-time-seconds", "unix-time").after("EXAT"),
                    Arg::new("unix-time-milliseconds", "unix-time").after("PXAT"),
                    Arg::word("persist", "PERSIST"),
                ],
            )
            .optional(),
            Arg::block(
                "fields",
                &[Arg::new("numfields", "integer").of_keys(0), Arg::new("field", "string").multiple()],
            )
            .after("FIELDS"),
        ]),
    Command::new("hincrby", 4, Group::Hash, run::hincrby)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::FAST))
        .prefetch_arg(2)
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["access", "update"])])
        .since("2.0.0")
        .about("Increments the integer in a field.", "O(1)")
        .acl(&["hash"])
        .args(&[Arg::key("key", 0), Arg::new("field", "string"), Arg::new("increment", "integer")]),
    Command::new("hincrbyfloat", 4, Group::Hash, run::hincrbyfloat)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::FAST))
        .prefetch_arg(2)
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["access", "update"])])
        .since("2.6.0")
        .about("Increments the floating-point number in a field.", "O(1)")
        .acl(&["hash"])
        .args(&[Arg::key("key", 0), Arg::new("field", "string"), Arg::new("increment", "double")]),
    Command::new("hkeys", 2, Group::Hash, run::hkeys)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("2.0.0")
        .about("Lists the names of a hash's fields.", "O(N) for a hash of N fields")
        .acl(&["hash"])
        .tips(&["nondeterministic_output_order"])
        .args(&[Arg::key("key", 0)]),
    Command::new("hlen", 2, Group::Hash, run::hlen)
        .flags(Flags::READONLY.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::Read, &[])])
        .since("2.0.0")
        .about("Counts the fields of a hash.", "O(1)")
        .acl(&["hash"])
        .args(&[Arg::key("key", 0)]),
    Command::new("hmget", -3, Group::Hash, run::hmget)
        .flags(Flags::READONLY.and(Flags::FAST))
        .prefetch_arg(2)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("2.0.0")
        .about("Returns the values of several fields.", "O(N) for N fields in the command")
        .acl(&["hash"])
        .args(&[Arg::key("key", 0), Arg::new("field", "string").multiple()]),
    Command::new("hmset", -4, Group::Hash, run::hmset)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::FAST))
        .prefetch_arg(2)
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["update"])])
        .since("2.0.0")
        .about("Sets fields of a hash.", "O(N) for N fields in the command")
        .acl(&["hash"])
        .args(&[
            Arg::key("key", 0),
            Arg::block("data", &[Arg::new("field", "string"), Arg::new("value", "string")]).multiple(),
        ]),
    Command::new("hpersist", -5, Group::Hash, run::hpersist)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["update"])])
        .since("9.0.0")
        .about("Removes the expiry of fields.", "O(N) for N fields in the command")
        .acl(&["hash"])
        .args(&[
            Arg::key("key", 0),
            Arg::block(
                "fields",
                &[Arg::new("numfields", "integer").of_keys(0), Arg::new("field", "string").multiple()],
            )
            .after("FIELDS"),
        ]),
    Command::new("hpexpire", -6, Group::Hash, run::hpexpire)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["update"])])
        .since("9.0.0")
        .about("Sets the time to live of fields, in milliseconds.", "O(N) for N fields in the command")
        .acl(&["hash"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("milliseconds", "integer"),
            Arg::one_of(
                "condition",
                &[Arg::word("nx", "NX"), Arg::word("xx", "XX"), Arg::word("gt", "GT"), Arg::word("lt", "LT")],
            )
            .since("9.0.0")
            .optional(),
            Arg::block(
                "fields",
                &[Arg::new("numfields", "integer").of_keys(0), Arg::new("field", "string").multiple()],
            )
            .after("FIELDS"),
        ]),
    Command::new("hpexpireat", -6, Group::Hash, run::hpexpireat)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["update"])])
        .since("9.0.0")
        .about(
            "Sets the expiry time of fields, as a Unix time in milliseconds.",
            "O(N) for N fields in the command",
        )
        .acl(&["hash"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("unix-time-milliseconds", "integer"),
            Arg::one_of(
                "condition",
                &[Arg::word("nx", "NX"), Arg::word("xx", "XX"), Arg::word("gt", "GT"), Arg::word("lt", "LT")],
            )
            .since("9.0.0")
            .optional(),
            Arg::block(
                "fields",
                &[Arg::new("numfields", "integer").of_keys(0), Arg::new("field", "string").multiple()],
            )
            .after("FIELDS"),
        ]),
    Command::new("hpexpiretime", -5, Group::Hash, run::hpexpiretime)
        .flags(Flags::READONLY.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("9.0.0")
        .about(
            "Returns the expiry time of fields, as a Unix time in milliseconds.",
            "O(N) for N fields in the command",
        )
        .acl(&["hash"])
        .args(&[
            Arg::key("key", 0),
            Arg::block(
                "fields",
                &[Arg::new("numfields", "integer").of_keys(0), Arg::new("field", "string").multiple()],
            )
            .after("FIELDS"),
        ]),
    Command::new("hpttl", -5, Group::Hash, run::hpttl)
        .flags(Flags::READONLY.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("9.0.0")
        .about("Returns the time to live of fields, in milliseconds.", "O(N) for N fields in the command")
        .acl(&["hash"])
        .args(&[
            Arg::key("key", 0),
            Arg::block(
                "fields",
                &[Arg::new("numfields", "integer").of_keys(0), Arg::new("field", "string").multiple()],
            )
            .after("FIELDS"),
        ]),
    Command::new("hrandfield", -2, Group::Hash, run::hrandfield)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("6.2.0")
        .about("Returns random fields of a hash.", "O(N) for N fields in the reply")
        .acl(&["hash"])
        .tips(&["nondeterministic_output"])
        .args(&[
            Arg::key("key", 0),
            Arg::block(
                "options",
                &[Arg::new("count", "integer"), Arg::word("withvalues", "WITHVALUES").optional()],
            )
            .optional(),
        ]),
    Command::new("hscan", -3, Group::Hash, run::hscan)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("2.8.0")
        .about(
            "Lists a hash's fields, a page at a time.",
            "O(1) per call with a fixed COUNT; visiting all N fields takes O(N)",
        )
        .acl(&["hash"])
        .tips(&["nondeterministic_output"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("cursor", "integer"),
            Arg::new("pattern", "pattern").after("MATCH").optional(),
            Arg::new("count", "integer").after("COUNT").optional(),
            Arg::word("novalues", "NOVALUES").optional(),
        ]),
    Command::new("hset", -4, Group::Hash, run::hset)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::FAST))
        .prefetch_arg(2)
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["update"])])
        .since("2.0.0")
        .about("Sets fields of a hash.", "O(1) per field")
        .acl(&["hash"])
        .args(&[
            Arg::key("key", 0),
            Arg::block("data", &[Arg::new("field", "string"), Arg::new("value", "string")]).multiple(),
        ]),
    Command::new("hsetex", -6, Group::Hash, run::hsetex)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["insert"])])
        .since("9.0.0")
        .about("Sets fields of a hash, optionally with an expiry.", "O(N) for N fields in the command")
        .acl(&["hash"])
        .args(&[
            Arg::key("key", 0),
            Arg::one_of("key-condition", &[Arg::word("nx", "NX"), Arg::word("xx", "XX")]).optional(),
            Arg::one_of("fields-condition", &[Arg::word("fnx", "FNX"), Arg::word("fxx", "FXX")]).optional(),
            Arg::one_of(
                "expiration",
                &[
                    Arg::new("seconds", "integer").after("EX"),
                    Arg::new("milliseconds", "integer").after("PX"),
                    Arg::new("unix-time-seconds", "unix-time").after("EXAT"),
                    Arg::new("unix-time-milliseconds", "unix-time").after("PXAT"),
                    Arg::word("keepttl", "KEEPTTL"),
                ],
            )
            .optional(),
            Arg::block(
                "fields",
                &[
                    Arg::new("numfields", "integer").of_keys(0),
                    Arg::block("data", &[Arg::new("field", "string"), Arg::new("value", "string")])
                        .multiple(),
                ],
            )
            .after("FIELDS"),
        ]),
    Command::new("hsetnx", 4, Group::Hash, run::hsetnx)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::FAST))
        .prefetch_arg(2)
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["insert"])])
        .since("2.0.0")
        .about("Sets a field unless it exists.", "O(1)")
        .acl(&["hash"])
        .args(&[Arg::key("key", 0), Arg::new("field", "string"), Arg::new("value", "string")]),
    Command::new("hstrlen", 3, Group::Hash, run::hstrlen)
        .flags(Flags::READONLY.and(Flags::FAST))
        .prefetch_arg(2)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &[])])
        .since("3.2.0")
        .about("Returns the number of bytes in a field's value.", "O(1)")
        .acl(&["hash"])
        .args(&[Arg::key("key", 0), Arg::new("field", "string")]),
    Command::new("httl", -5, Group::Hash, run::httl)
        .flags(Flags::READONLY.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("9.0.0")
        .about("Returns the time to live of fields, in seconds.", "O(N) for N fields in the command")
        .acl(&["hash"])
        .args(&[
            Arg::key("key", 0),
            Arg::block(
                "fields",
                &[Arg::new("numfields", "integer").of_keys(0), Arg::new("field", "string").multiple()],
            )
            .after("FIELDS"),
        ]),
    Command::new("hvals", 2, Group::Hash, run::hvals)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("2.0.0")
        .about("Lists a hash's values without their fields.", "O(N) for a hash of N fields")
        .acl(&["hash"])
        .tips(&["nondeterministic_output_order"])
        .args(&[Arg::key("key", 0)]),
];

//! Stream commands.

use crate::command::{Arg, Command, Flags, Group, KeyAccess, KeyBegin, KeyFind, KeySpec};
use crate::commands::stream as run;

pub(super) const COMMANDS: &[Command] = &[
    Command::new("xack", -4, Group::Stream, run::xack)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["update"])])
        .since("5.0.0")
        .about(
            "Acknowledges entries of a consumer group.",
            "O(1) to find the group, then O(log P) per id among its P pending entries",
        )
        .acl(&["stream"])
        .args(&[Arg::key("key", 0), Arg::new("group", "string"), Arg::new("id", "string").multiple()]),
    Command::new("xadd", -5, Group::Stream, run::xadd)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::FAST))
        .keys(&[KeySpec {
            access: KeyAccess::ReadWrite,
            flags: &["update"],
            begin: KeyBegin::Index(1),
            find: KeyFind::Range { last: 0, step: 1, limit: 0 },
            notes: "MAXLEN and MINID remove existing entries",
        }])
        .since("5.0.0")
        .about(
            "Appends an entry to a stream.",
            "O(1) to append; trimming adds O(M) for M removed entries",
        )
        .acl(&["stream"])
        .tips(&["nondeterministic_output"])
        .args(&[
            Arg::key("key", 0),
            Arg::word("nomkstream", "NOMKSTREAM").since("6.2.0").optional(),
            Arg::block(
                "trim",
                &[
                    Arg::one_of(
                        "strategy",
                        &[Arg::word("maxlen", "MAXLEN"), Arg::word("minid", "MINID").since("6.2.0")],
                    ),
                    Arg::one_of("operator", &[Arg::word("equal", "="), Arg::word("approximately", "~")])
                        .optional(),
                    Arg::new("threshold", "string"),
                    Arg::new("count", "integer").after("LIMIT").since("6.2.0").optional(),
                ],
            )
            .optional(),
            Arg::one_of("id-selector", &[Arg::word("auto-id", "*"), Arg::new("id", "string")]),
            Arg::block("data", &[Arg::new("field", "string"), Arg::new("value", "string")]).multiple(),
        ]),
    Command::new("xautoclaim", -6, Group::Stream, run::xautoclaim)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["delete"])])
        .since("6.2.0")
        .about("Takes over pending entries that have been idle for a given time.", "O(1) to find the group, then at most ten pending entries per COUNT, each found in logarithmic time")
        .acl(&["stream"])
        .tips(&["nondeterministic_output"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("group", "string"),
            Arg::new("consumer", "string"),
            Arg::new("min-idle-time", "string"),
            Arg::new("start", "string"),
            Arg::new("count", "integer").after("COUNT").optional(),
            Arg::word("justid", "JUSTID").optional(),
        ]),
    Command::new("xclaim", -6, Group::Stream, run::xclaim)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["update"])])
        .since("5.0.0")
        .about(
            "Takes over pending entries of other consumers.",
            "O(log P + log N) per id, for P pending entries and a stream of N",
        )
        .acl(&["stream"])
        .tips(&["nondeterministic_output"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("group", "string"),
            Arg::new("consumer", "string"),
            Arg::new("min-idle-time", "string"),
            Arg::new("id", "string").multiple(),
            Arg::new("ms", "integer").after("IDLE").optional(),
            Arg::new("unix-time-milliseconds", "unix-time").after("TIME").optional(),
            Arg::new("count", "integer").after("RETRYCOUNT").optional(),
            Arg::word("force", "FORCE").optional(),
            Arg::word("justid", "JUSTID").optional(),
            Arg::new("lastid", "string").after("LASTID").optional(),
        ]),
    Command::new("xdel", -3, Group::Stream, run::xdel)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["delete"])])
        .since("5.0.0")
        .about(
            "Deletes entries from a stream.",
            "O(1) to find the stream, then O(log N) per id in a stream of N entries",
        )
        .acl(&["stream"])
        .args(&[Arg::key("key", 0), Arg::new("id", "string").multiple()]),
    Command::container(
        "xgroup",
        Group::Stream,
        &[
            Command::sub("create", "xgroup|create", -5, Group::Stream, run::xgroup_create)
                .flags(Flags::WRITE.and(Flags::DENYOOM))
                .keys(&[KeySpec::one(2, KeyAccess::ReadWrite, &["insert"])])
                .since("5.0.0")
                .about("Adds a consumer group to a stream.", "O(1)")
                .acl(&["stream"])
                .args(&[
                    Arg::key("key", 0),
                    Arg::new("group", "string"),
                    Arg::one_of("id-selector", &[Arg::new("id", "string"), Arg::word("new-id", "$")]),
                    Arg::word("mkstream", "MKSTREAM").optional(),
                    Arg::new("entriesread", "integer").display_text("entries-read").after("ENTRIESREAD").optional(),
                ]),
            Command::sub("createconsumer", "xgroup|createconsumer", 5, Group::Stream, run::xgroup_createconsumer)
                .flags(Flags::WRITE.and(Flags::DENYOOM))
                .keys(&[KeySpec::one(2, KeyAccess::ReadWrite, &["insert"])])
                .since("6.2.0")
                .about("Creates a consumer in a group.", "O(1)")
                .acl(&["stream"])
                .args(&[Arg::key("key", 0), Arg::new("group", "string"), Arg::new("consumer", "string")]),
            Command::sub("delconsumer", "xgroup|delconsumer", 5, Group::Stream, run::xgroup_delconsumer)
                .flags(Flags::WRITE)
                .keys(&[KeySpec::one(2, KeyAccess::ReadWrite, &["delete"])])
                .since("5.0.0")
                .about("Deletes a consumer and its pending entries.", "O(1)")
                .acl(&["stream"])
                .args(&[Arg::key("key", 0), Arg::new("group", "string"), Arg::new("consumer", "string")]),
            Command::sub("destroy", "xgroup|destroy", 4, Group::Stream, run::xgroup_destroy)
                .flags(Flags::WRITE)
                .keys(&[KeySpec::one(2, KeyAccess::ReadWrite, &["delete"])])
                .since("5.0.0")
                .about(
                    "Deletes a consumer group.",
                    "O(P) for a group with P pending entries",
                )
                .acl(&["stream"])
                .args(&[Arg::key("key", 0), Arg::new("group", "string")]),
            Command::sub("help", "xgroup|help", 2, Group::Stream, run::xgroup_help)
                .flags(Flags::LOADING.and(Flags::STALE))
                .since("5.0.0")
                .about("Lists the subcommands.", "O(1)")
                .acl(&["stream"]),
            Command::sub("setid", "xgroup|setid", -5, Group::Stream, run::xgroup_setid)
                .flags(Flags::WRITE)
                .keys(&[KeySpec::one(2, KeyAccess::ReadWrite, &["update"])])
                .since("5.0.0")
                .about("Changes the id after which a consumer group continues to read.", "O(1)")
                .acl(&["stream"])
                .args(&[
                    Arg::key("key", 0),
                    Arg::new("group", "string"),
                    Arg::one_of("id-selector", &[Arg::new("id", "string"), Arg::word("new-id", "$")]),
                    Arg::new("entriesread", "integer").display_text("entries-read").after("ENTRIESREAD").optional(),
                ]),
        ],
    )
    .since("5.0.0")
    .about("Manages consumer groups.", "Varies with the subcommand"),
    Command::container(
        "xinfo",
        Group::Stream,
        &[
            Command::sub("consumers", "xinfo|consumers", 4, Group::Stream, run::xinfo_consumers)
                .flags(Flags::READONLY)
                .keys(&[KeySpec::one(2, KeyAccess::Read, &["access"])])
                .since("5.0.0")
                .about("Lists the consumers of a group.", "O(1)")
                .acl(&["stream"])
                .tips(&["nondeterministic_output"])
                .args(&[Arg::key("key", 0), Arg::new("group", "string")]),
            Command::sub("groups", "xinfo|groups", 3, Group::Stream, run::xinfo_groups)
                .flags(Flags::READONLY)
                .keys(&[KeySpec::one(2, KeyAccess::Read, &["access"])])
                .since("5.0.0")
                .about("Lists the consumer groups of a stream.", "O(1)")
                .acl(&["stream"])
                .args(&[Arg::key("key", 0)]),
            Command::sub("help", "xinfo|help", 2, Group::Stream, run::xinfo_help)
                .flags(Flags::LOADING.and(Flags::STALE))
                .since("5.0.0")
                .about("Lists the subcommands.", "O(1)")
                .acl(&["stream"]),
            Command::sub("stream", "xinfo|stream", -3, Group::Stream, run::xinfo_stream)
                .flags(Flags::READONLY)
                .keys(&[KeySpec::one(2, KeyAccess::Read, &["access"])])
                .since("5.0.0")
                .about("Describes a stream.", "O(1)")
                .acl(&["stream"])
                .args(&[
                    Arg::key("key", 0),
                    Arg::block(
                        "full-block",
                        &[Arg::word("full", "FULL"), Arg::new("count", "integer").after("COUNT").optional()],
                    )
                    .optional(),
                ]),
        ],
    )
    .since("5.0.0")
    .about("Describes streams, consumer groups and consumers.", "Varies with the subcommand"),
    Command::new("xlen", 2, Group::Stream, run::xlen)
        .flags(Flags::READONLY.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::Read, &[])])
        .since("5.0.0")
        .about("Counts the entries of a stream.", "O(1)")
        .acl(&["stream"])
        .args(&[Arg::key("key", 0)]),
    Command::new("xpending", -3, Group::Stream, run::xpending)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("5.0.0")
        .about(
            "Lists the pending entries of a consumer group.",
            "O(log P + M) for P pending entries, of which M are examined; the summary takes O(C) for C consumers",
        )
        .acl(&["stream"])
        .tips(&["nondeterministic_output"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("group", "string"),
            Arg::block(
                "filters",
                &[
                    Arg::new("min-idle-time", "integer").after("IDLE").since("6.2.0").optional(),
                    Arg::new("start", "string"),
                    Arg::new("end", "string"),
                    Arg::new("count", "integer"),
                    Arg::new("consumer", "string").optional(),
                ],
            )
            .optional(),
        ]),
    Command::new("xrange", -4, Group::Stream, run::xrange)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("5.0.0")
        .about(
            "Returns the entries in a range of ids.",
            "O(log N + M) for a stream of N entries and M entries in the reply",
        )
        .acl(&["stream"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("start", "string"),
            Arg::new("end", "string"),
            Arg::new("count", "integer").after("COUNT").optional(),
        ]),
    Command::new("xread", -4, Group::Stream, run::xread)
        .flags(Flags::READONLY.and(Flags::BLOCKING).and(Flags::MOVABLE_KEYS))
        .keys(&[KeySpec {
            access: KeyAccess::Read,
            flags: &["access"],
            begin: KeyBegin::Keyword("STREAMS", 1),
            find: KeyFind::Range { last: -1, step: 1, limit: 2 },
            notes: "",
        }])
        .since("5.0.0")
        .about(
            "Returns the entries after given ids; can block until there are any.",
            "O(log N + M) per stream, for N entries in the stream and M in the reply",
        )
        .acl(&["stream"])
        .args(&[
            Arg::new("count", "integer").after("COUNT").optional(),
            Arg::new("milliseconds", "integer").after("BLOCK").optional(),
            Arg::block("streams", &[Arg::key("key", 0).multiple(), Arg::new("id", "string").multiple()])
                .after("STREAMS"),
        ]),
    Command::new("xreadgroup", -7, Group::Stream, run::xreadgroup)
        .flags(Flags::WRITE.and(Flags::BLOCKING).and(Flags::MOVABLE_KEYS))
        .keys(&[KeySpec {
            access: KeyAccess::Read,
            flags: &["access"],
            begin: KeyBegin::Keyword("STREAMS", 4),
            find: KeyFind::Range { last: -1, step: 1, limit: 2 },
            notes: "",
        }])
        .since("5.0.0")
        .about(
            "Delivers entries to a consumer of a group; can block until there are any.",
            "O(log N + M log P) per stream, for N entries in the stream, M in the reply and P pending ones",
        )
        .acl(&["stream"])
        .args(&[
            Arg::block("group-block", &[Arg::new("group", "string"), Arg::new("consumer", "string")]).after("GROUP"),
            Arg::new("count", "integer").after("COUNT").optional(),
            Arg::new("milliseconds", "integer").after("BLOCK").optional(),
            Arg::word("noack", "NOACK").optional(),
            Arg::block("streams", &[Arg::key("key", 0).multiple(), Arg::new("id", "string").multiple()])
                .after("STREAMS"),
        ]),
    Command::new("xrevrange", -4, Group::Stream, run::xrevrange)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("5.0.0")
        .about(
            "Returns the entries in a range of ids, in reverse order.",
            "O(log N + M) for a stream of N entries and M entries in the reply",
        )
        .acl(&["stream"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("end", "string"),
            Arg::new("start", "string"),
            Arg::new("count", "integer").after("COUNT").optional(),
        ]),
    Command::new("xsetid", -3, Group::Stream, run::xsetid)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["update"])])
        .since("5.0.0")
        .about("Sets the last id of a stream.", "O(1)")
        .acl(&["stream"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("last-id", "string"),
            Arg::new("entries-added", "integer").after("ENTRIESADDED").since("7.0.0").optional(),
            Arg::new("max-deleted-id", "string").after("MAXDELETEDID").since("7.0.0").optional(),
        ]),
    Command::new("xtrim", -4, Group::Stream, run::xtrim)
        .flags(Flags::WRITE)
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["delete"])])
        .since("5.0.0")
        .about(
            "Removes the oldest entries of a stream.",
            "O(M) for M removed entries; whole nodes are dropped at once",
        )
        .acl(&["stream"])
        .tips(&["nondeterministic_output"])
        .args(&[
            Arg::key("key", 0),
            Arg::block(
                "trim",
                &[
                    Arg::one_of(
                        "strategy",
                        &[Arg::word("maxlen", "MAXLEN"), Arg::word("minid", "MINID").since("6.2.0")],
                    ),
                    Arg::one_of("operator", &[Arg::word("equal", "="), Arg::word("approximately", "~")])
                        .optional(),
                    Arg::new("threshold", "string"),
                    Arg::new("count", "integer").after("LIMIT").since("6.2.0").optional(),
                ],
            ),
        ]),
];

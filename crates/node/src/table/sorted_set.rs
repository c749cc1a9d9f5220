//! Sorted set commands.

use crate::command::{Arg, Command, Flags, Group, KeyAccess, KeySpec, OrderPrefetch};
use crate::commands::sorted_set as run;

pub(super) const COMMANDS: &[Command] = &[
    Command::new("bzmpop", -5, Group::SortedSet, run::bzmpop)
        .flags(Flags::WRITE.and(Flags::BLOCKING).and(Flags::MOVABLE_KEYS))
        .keys(&[KeySpec::counted(2, 1, KeyAccess::ReadWrite, &["access", "delete"])])
        .since("7.0.0")
        .about(
            "Pops members from the first non-empty sorted set; blocks while all are empty.",
            "O(K + M log N) for K keys and M members popped from a set of N",
        )
        .acl(&["sortedset"])
        .args(&[
            Arg::new("timeout", "double"),
            Arg::new("numkeys", "integer"),
            Arg::key("key", 0).multiple(),
            Arg::one_of("where", &[Arg::word("min", "MIN"), Arg::word("max", "MAX")]),
            Arg::new("count", "integer").after("COUNT").optional(),
        ]),
    Command::new("bzpopmax", -3, Group::SortedSet, run::bzpopmax)
        .flags(Flags::WRITE.and(Flags::BLOCKING).and(Flags::FAST))
        .keys(&[KeySpec::range(1, -2, 1, KeyAccess::ReadWrite, &["access", "delete"])])
        .since("5.0.0")
        .about(
            "Pops the member with the highest score from the first non-empty sorted set; blocks while all are empty.",
            "O(K + log N) for K keys and a set of N members",
        )
        .acl(&["sortedset"])
        .args(&[Arg::key("key", 0).multiple(), Arg::new("timeout", "double")]),
    Command::new("bzpopmin", -3, Group::SortedSet, run::bzpopmin)
        .flags(Flags::WRITE.and(Flags::BLOCKING).and(Flags::FAST))
        .keys(&[KeySpec::range(1, -2, 1, KeyAccess::ReadWrite, &["access", "delete"])])
        .since("5.0.0")
        .about(
            "Pops the member with the lowest score from the first non-empty sorted set; blocks while all are empty.",
            "O(K + log N) for K keys and a set of N members",
        )
        .acl(&["sortedset"])
        .args(&[Arg::key("key", 0).multiple(), Arg::new("timeout", "double")]),
    Command::new("zadd", -4, Group::SortedSet, run::zadd)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::FAST))
        .prefetch_arg(-1)
        .order_prefetch(OrderPrefetch::OwnAndNew)
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["update"])])
        .since("1.2.0")
        .about(
            "Adds members with scores, or updates the scores.",
            "O(log N) per member in a set of N members",
        )
        .acl(&["sortedset"])
        .args(&[
            Arg::key("key", 0),
            Arg::one_of("condition", &[Arg::word("nx", "NX"), Arg::word("xx", "XX")])
                .since("3.0.2")
                .optional(),
            Arg::one_of("comparison", &[Arg::word("gt", "GT"), Arg::word("lt", "LT")])
                .since("6.2.0")
                .optional(),
            Arg::word("change", "CH").since("3.0.2").optional(),
            Arg::word("increment", "INCR").since("3.0.2").optional(),
            Arg::block("data", &[Arg::new("score", "double"), Arg::new("member", "string")]).multiple(),
        ]),
    Command::new("zcard", 2, Group::SortedSet, run::zcard)
        .flags(Flags::READONLY.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::Read, &[])])
        .since("1.2.0")
        .about("Counts the members of a sorted set.", "O(1)")
        .acl(&["sortedset"])
        .args(&[Arg::key("key", 0)]),
    Command::new("zcount", 4, Group::SortedSet, run::zcount)
        .flags(Flags::READONLY.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("2.0.0")
        .about(
            "Counts the members in a range of scores.",
            "O(log N) for a set of N members, whatever the size of the range",
        )
        .acl(&["sortedset"])
        .args(&[Arg::key("key", 0), Arg::new("min", "double"), Arg::new("max", "double")]),
    Command::new("zdiff", -3, Group::SortedSet, run::zdiff)
        .flags(Flags::READONLY.and(Flags::MOVABLE_KEYS))
        .keys(&[KeySpec::counted(1, 1, KeyAccess::Read, &["access"])])
        .since("6.2.0")
        .about(
            "Returns the difference of sorted sets.",
            "O(F * K + M log M) for K sets, the first of which has F members, and a result of M members",
        )
        .acl(&["sortedset"])
        .args(&[
            Arg::new("numkeys", "integer"),
            Arg::key("key", 0).multiple(),
            Arg::word("withscores", "WITHSCORES").optional(),
        ]),
    Command::new("zdiffstore", -4, Group::SortedSet, run::zdiffstore)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::MOVABLE_KEYS))
        .keys(&[
            KeySpec::one(1, KeyAccess::Overwrite, &["update"]),
            KeySpec::counted(2, 1, KeyAccess::Read, &["access"]),
        ])
        .since("6.2.0")
        .about(
            "Stores the difference of sorted sets.",
            "O(F * K + M log M) for K sets, the first of which has F members, and a result of M members",
        )
        .acl(&["sortedset"])
        .args(&[Arg::key("destination", 0), Arg::new("numkeys", "integer"), Arg::key("key", 1).multiple()]),
    Command::new("zincrby", 4, Group::SortedSet, run::zincrby)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::FAST))
        .prefetch_arg(3)
        .order_prefetch(OrderPrefetch::Own)
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["access", "update"])])
        .since("1.2.0")
        .about(
            "Increments the score of a member.",
            "O(log N) for a set of N members",
        )
        .acl(&["sortedset"])
        .args(&[Arg::key("key", 0), Arg::new("increment", "integer"), Arg::new("member", "string")]),
    Command::new("zinter", -3, Group::SortedSet, run::zinter)
        .flags(Flags::READONLY.and(Flags::MOVABLE_KEYS))
        .keys(&[KeySpec::counted(1, 1, KeyAccess::Read, &["access"])])
        .since("6.2.0")
        .about(
            "Returns the intersection of sorted sets.",
            "O(S * K + M log M) for K sets, the smallest of which has S members, and a result of M members",
        )
        .acl(&["sortedset"])
        .args(&[
            Arg::new("numkeys", "integer"),
            Arg::key("key", 0).multiple(),
            Arg::new("weight", "integer").after("WEIGHTS").optional().multiple(),
            Arg::one_of(
                "aggregate",
                &[Arg::word("sum", "SUM"), Arg::word("min", "MIN"), Arg::word("max", "MAX")],
            )
            .after("AGGREGATE")
            .optional(),
            Arg::word("withscores", "WITHSCORES").optional(),
        ]),
    Command::new("zintercard", -3, Group::SortedSet, run::zintercard)
        .flags(Flags::READONLY.and(Flags::MOVABLE_KEYS))
        .keys(&[KeySpec::counted(1, 1, KeyAccess::Read, &["access"])])
        .since("7.0.0")
        .about(
            "Counts the members of the intersection of sorted sets.",
            "O(S * K) for K sets, the smallest of which has S members",
        )
        .acl(&["sortedset"])
        .args(&[
            Arg::new("numkeys", "integer"),
            Arg::key("key", 0).multiple(),
            Arg::new("limit", "integer").after("LIMIT").optional(),
        ]),
    Command::new("zinterstore", -4, Group::SortedSet, run::zinterstore)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::MOVABLE_KEYS))
        .keys(&[
            KeySpec::one(1, KeyAccess::Overwrite, &["update"]),
            KeySpec::counted(2, 1, KeyAccess::Read, &["access"]),
        ])
        .since("2.0.0")
        .about(
            "Stores the intersection of sorted sets.",
            "O(S * K + M log M) for K sets, the smallest of which has S members, and a result of M members",
        )
        .acl(&["sortedset"])
        .args(&[
            Arg::key("destination", 0),
            Arg::new("numkeys", "integer"),
            Arg::key("key", 1).multiple(),
            Arg::new("weight", "integer").after("WEIGHTS").optional().multiple(),
            Arg::one_of(
                "aggregate",
                &[Arg::word("sum", "SUM"), Arg::word("min", "MIN"), Arg::word("max", "MAX")],
            )
            .after("AGGREGATE")
            .optional(),
        ]),
    Command::new("zlexcount", 4, Group::SortedSet, run::zlexcount)
        .flags(Flags::READONLY.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("2.8.9")
        .about(
            "Counts the members in a lexicographical range.",
            "O(log N) for a set of N members, whatever the size of the range",
        )
        .acl(&["sortedset"])
        .args(&[Arg::key("key", 0), Arg::new("min", "string"), Arg::new("max", "string")]),
    Command::new("zmpop", -4, Group::SortedSet, run::zmpop)
        .flags(Flags::WRITE.and(Flags::MOVABLE_KEYS))
        .keys(&[KeySpec::counted(1, 1, KeyAccess::ReadWrite, &["access", "delete"])])
        .since("7.0.0")
        .about(
            "Pops members with the lowest or highest scores from the first non-empty sorted set.",
            "O(K + M log N) for K keys and M members popped from a set of N",
        )
        .acl(&["sortedset"])
        .args(&[
            Arg::new("numkeys", "integer"),
            Arg::key("key", 0).multiple(),
            Arg::one_of("where", &[Arg::word("min", "MIN"), Arg::word("max", "MAX")]),
            Arg::new("count", "integer").after("COUNT").optional(),
        ]),
    Command::new("zmscore", -3, Group::SortedSet, run::zmscore)
        .flags(Flags::READONLY.and(Flags::FAST))
        .prefetch_arg(2)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("6.2.0")
        .about(
            "Returns the scores of several members.",
            "O(N) for N members in the command",
        )
        .acl(&["sortedset"])
        .args(&[Arg::key("key", 0), Arg::new("member", "string").multiple()]),
    Command::new("zpopmax", -2, Group::SortedSet, run::zpopmax)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["access", "delete"])])
        .since("5.0.0")
        .about(
            "Pops the members with the highest scores.",
            "O(M log N) for M members popped from a set of N",
        )
        .acl(&["sortedset"])
        .args(&[Arg::key("key", 0), Arg::new("count", "integer").optional()]),
    Command::new("zpopmin", -2, Group::SortedSet, run::zpopmin)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["access", "delete"])])
        .since("5.0.0")
        .about(
            "Pops the members with the lowest scores.",
            "O(M log N) for M members popped from a set of N",
        )
        .acl(&["sortedset"])
        .args(&[Arg::key("key", 0), Arg::new("count", "integer").optional()]),
    Command::new("zrandmember", -2, Group::SortedSet, run::zrandmember)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("6.2.0")
        .about("Returns random members of a sorted set.", "O(M) for M members in the reply")
        .acl(&["sortedset"])
        .tips(&["nondeterministic_output"])
        .args(&[
            Arg::key("key", 0),
            Arg::block(
                "options",
                &[Arg::new("count", "integer"), Arg::word("withscores", "WITHSCORES").optional()],
            )
            .optional(),
        ]),
    Command::new("zrange", -4, Group::SortedSet, run::zrange)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("1.2.0")
        .about(
            "Returns a range of members by rank, score or lexicographical order.",
            "O(log N + M) for a set of N members and M members in the reply",
        )
        .acl(&["sortedset"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("start", "string"),
            Arg::new("stop", "string"),
            Arg::one_of("sortby", &[Arg::word("byscore", "BYSCORE"), Arg::word("bylex", "BYLEX")])
                .since("6.2.0")
                .optional(),
            Arg::word("rev", "REV").since("6.2.0").optional(),
            Arg::block("limit", &[Arg::new("offset", "integer"), Arg::new("count", "integer")])
                .after("LIMIT")
                .since("6.2.0")
                .optional(),
            Arg::word("withscores", "WITHSCORES").optional(),
        ]),
    Command::new("zrangebylex", -4, Group::SortedSet, run::zrangebylex)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("2.8.9")
        .about(
            "Returns the members in a lexicographical range.",
            "O(log N + M) for a set of N members and M members in the reply",
        )
        .acl(&["sortedset"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("min", "string"),
            Arg::new("max", "string"),
            Arg::block("limit", &[Arg::new("offset", "integer"), Arg::new("count", "integer")])
                .after("LIMIT")
                .optional(),
        ]),
    Command::new("zrangebyscore", -4, Group::SortedSet, run::zrangebyscore)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("1.0.5")
        .about(
            "Returns the members in a range of scores.",
            "O(log N + M) for a set of N members and M members in the reply",
        )
        .acl(&["sortedset"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("min", "double"),
            Arg::new("max", "double"),
            Arg::word("withscores", "WITHSCORES").since("2.0.0").optional(),
            Arg::block("limit", &[Arg::new("offset", "integer"), Arg::new("count", "integer")])
                .after("LIMIT")
                .optional(),
        ]),
    Command::new("zrangestore", -5, Group::SortedSet, run::zrangestore)
        .flags(Flags::WRITE.and(Flags::DENYOOM))
        .keys(&[
            KeySpec::one(1, KeyAccess::Overwrite, &["update"]),
            KeySpec::one(2, KeyAccess::Read, &["access"]),
        ])
        .since("6.2.0")
        .about(
            "Stores a range of a sorted set at another key.",
            "O(log N + M log M) for M members copied from a set of N",
        )
        .acl(&["sortedset"])
        .args(&[
            Arg::key("dst", 0),
            Arg::key("src", 1),
            Arg::new("min", "string"),
            Arg::new("max", "string"),
            Arg::one_of("sortby", &[Arg::word("byscore", "BYSCORE"), Arg::word("bylex", "BYLEX")]).optional(),
            Arg::word("rev", "REV").optional(),
            Arg::block("limit", &[Arg::new("offset", "integer"), Arg::new("count", "integer")])
                .after("LIMIT")
                .optional(),
        ]),
    Command::new("zrank", -3, Group::SortedSet, run::zrank)
        .flags(Flags::READONLY.and(Flags::FAST))
        .prefetch_arg(2)
        .order_prefetch(OrderPrefetch::Own)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("2.0.0")
        .about("Returns the rank of a member, lowest score first.", "O(log(N))")
        .acl(&["sortedset"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("member", "string"),
            Arg::word("withscore", "WITHSCORE").optional(),
        ]),
    Command::new("zrem", -3, Group::SortedSet, run::zrem)
        .flags(Flags::WRITE.and(Flags::FAST))
        .prefetch_arg(2)
        .order_prefetch(OrderPrefetch::Own)
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["delete"])])
        .since("1.2.0")
        .about(
            "Removes members from a sorted set.",
            "O(M log N) for M members removed from a set of N",
        )
        .acl(&["sortedset"])
        .args(&[Arg::key("key", 0), Arg::new("member", "string").multiple()]),
    Command::new("zremrangebylex", 4, Group::SortedSet, run::zremrangebylex)
        .flags(Flags::WRITE)
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["delete"])])
        .since("2.8.9")
        .about(
            "Removes the members in a lexicographical range.",
            "O(M log N) for M members removed from a set of N",
        )
        .acl(&["sortedset"])
        .args(&[Arg::key("key", 0), Arg::new("min", "string"), Arg::new("max", "string")]),
    Command::new("zremrangebyrank", 4, Group::SortedSet, run::zremrangebyrank)
        .flags(Flags::WRITE)
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["delete"])])
        .since("2.0.0")
        .about(
            "Removes the members in a range of ranks.",
            "O(M log N) for M members removed from a set of N",
        )
        .acl(&["sortedset"])
        .args(&[Arg::key("key", 0), Arg::new("start", "integer"), Arg::new("stop", "integer")]),
    Command::new("zremrangebyscore", 4, Group::SortedSet, run::zremrangebyscore)
        .flags(Flags::WRITE)
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["delete"])])
        .since("1.2.0")
        .about(
            "Removes the members in a range of scores.",
            "O(M log N) for M members removed from a set of N",
        )
        .acl(&["sortedset"])
        .args(&[Arg::key("key", 0), Arg::new("min", "double"), Arg::new("max", "double")]),
    Command::new("zrevrange", -4, Group::SortedSet, run::zrevrange)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("1.2.0")
        .about(
            "Returns the members in a range of ranks, highest score first.",
            "O(log N + M) for a set of N members and M members in the reply",
        )
        .acl(&["sortedset"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("start", "integer"),
            Arg::new("stop", "integer"),
            Arg::word("withscores", "WITHSCORES").optional(),
        ]),
    Command::new("zrevrangebylex", -4, Group::SortedSet, run::zrevrangebylex)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("2.8.9")
        .about(
            "Returns the members in a lexicographical range, in reverse order.",
            "O(log N + M) for a set of N members and M members in the reply",
        )
        .acl(&["sortedset"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("max", "string"),
            Arg::new("min", "string"),
            Arg::block("limit", &[Arg::new("offset", "integer"), Arg::new("count", "integer")])
                .after("LIMIT")
                .optional(),
        ]),
    Command::new("zrevrangebyscore", -4, Group::SortedSet, run::zrevrangebyscore)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("2.2.0")
        .about(
            "Returns the members in a range of scores, highest first.",
            "O(log N + M) for a set of N members and M members in the reply",
        )
        .acl(&["sortedset"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("max", "double"),
            Arg::new("min", "double"),
            Arg::word("withscores", "WITHSCORES").optional(),
            Arg::block("limit", &[Arg::new("offset", "integer"), Arg::new("count", "integer")])
                .after("LIMIT")
                .optional(),
        ]),
    Command::new("zrevrank", -3, Group::SortedSet, run::zrevrank)
        .flags(Flags::READONLY.and(Flags::FAST))
        .prefetch_arg(2)
        .order_prefetch(OrderPrefetch::Own)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("2.0.0")
        .about("Returns the rank of a member, highest score first.", "O(log(N))")
        .acl(&["sortedset"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("member", "string"),
            Arg::word("withscore", "WITHSCORE").optional(),
        ]),
    Command::new("zscan", -3, Group::SortedSet, run::zscan)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("2.8.0")
        .about(
            "Lists a sorted set's members and scores, a page at a time.",
            "O(1) per call with a fixed COUNT; visiting all N members takes O(N)",
        )
        .acl(&["sortedset"])
        .tips(&["nondeterministic_output"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("cursor", "integer"),
            Arg::new("pattern", "pattern").after("MATCH").optional(),
            Arg::new("count", "integer").after("COUNT").optional(),
            Arg::word("noscores", "NOSCORES").optional(),
        ]),
    Command::new("zscore", 3, Group::SortedSet, run::zscore)
        .flags(Flags::READONLY.and(Flags::FAST))
        .prefetch_arg(2)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("1.2.0")
        .about("Returns the score of a member.", "O(1)")
        .acl(&["sortedset"])
        .args(&[Arg::key("key", 0), Arg::new("member", "string")]),
    Command::new("zunion", -3, Group::SortedSet, run::zunion)
        .flags(Flags::READONLY.and(Flags::MOVABLE_KEYS))
        .keys(&[KeySpec::counted(1, 1, KeyAccess::Read, &["access"])])
        .since("6.2.0")
        .about(
            "Merges sorted sets and returns the result.",
            "O(T log M) for T members in all sets together and a result of M members",
        )
        .acl(&["sortedset"])
        .args(&[
            Arg::new("numkeys", "integer"),
            Arg::key("key", 0).multiple(),
            Arg::new("weight", "integer").after("WEIGHTS").optional().multiple(),
            Arg::one_of(
                "aggregate",
                &[Arg::word("sum", "SUM"), Arg::word("min", "MIN"), Arg::word("max", "MAX")],
            )
            .after("AGGREGATE")
            .optional(),
            Arg::word("withscores", "WITHSCORES").optional(),
        ]),
    Command::new("zunionstore", -4, Group::SortedSet, run::zunionstore)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::MOVABLE_KEYS))
        .keys(&[
            KeySpec::one(1, KeyAccess::Overwrite, &["update"]),
            KeySpec::counted(2, 1, KeyAccess::Read, &["access"]),
        ])
        .since("2.0.0")
        .about(
            "Stores the union of sorted sets.",
            "O(T log M) for T members in all sets together and a result of M members",
        )
        .acl(&["sortedset"])
        .args(&[
            Arg::key("destination", 0),
            Arg::new("numkeys", "integer"),
            Arg::key("key", 1).multiple(),
            Arg::new("weight", "integer").after("WEIGHTS").optional().multiple(),
            Arg::one_of(
                "aggregate",
                &[Arg::word("sum", "SUM"), Arg::word("min", "MIN"), Arg::word("max", "MAX")],
            )
            .after("AGGREGATE")
            .optional(),
        ]),
];

//! List commands.

use crate::command::{Arg, Command, Flags, Group, KeyAccess, KeySpec};
use crate::commands::list as run;

pub(super) const COMMANDS: &[Command] = &[
    Command::new("blmove", 6, Group::List, run::blmove)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::BLOCKING))
        .keys(&[
            KeySpec::one(1, KeyAccess::ReadWrite, &["access", "delete"]),
            KeySpec::one(2, KeyAccess::ReadWrite, &["insert"]),
        ])
        .since("6.2.0")
        .about("Moves an element from one list to another; blocks while the source is empty.", "O(1)")
        .args(&[
            Arg::key("source", 0),
            Arg::key("destination", 1),
            Arg::one_of("wherefrom", &[Arg::word("left", "LEFT"), Arg::word("right", "RIGHT")]),
            Arg::one_of("whereto", &[Arg::word("left", "LEFT"), Arg::word("right", "RIGHT")]),
            Arg::new("timeout", "double"),
        ]),
    Command::new("blmpop", -5, Group::List, run::blmpop)
        .flags(Flags::WRITE.and(Flags::BLOCKING).and(Flags::MOVABLE_KEYS))
        .keys(&[KeySpec::counted(2, 1, KeyAccess::ReadWrite, &["access", "delete"])])
        .since("7.0.0")
        .about(
            "Pops elements from the first non-empty list; blocks while all are empty.",
            "O(K + M) for K keys and M popped elements",
        )
        .args(&[
            Arg::new("timeout", "double"),
            Arg::new("numkeys", "integer"),
            Arg::key("key", 0).multiple(),
            Arg::one_of("where", &[Arg::word("left", "LEFT"), Arg::word("right", "RIGHT")]),
            Arg::new("count", "integer").after("COUNT").optional(),
        ]),
    Command::new("blpop", -3, Group::List, run::blpop)
        .flags(Flags::WRITE.and(Flags::BLOCKING))
        .keys(&[KeySpec::range(1, -2, 1, KeyAccess::ReadWrite, &["access", "delete"])])
        .since("2.0.0")
        .about(
            "Pops the first element of the first non-empty list; blocks while all are empty.",
            "O(K) for K keys",
        )
        .args(&[Arg::key("key", 0).multiple(), Arg::new("timeout", "double")]),
    Command::new("brpop", -3, Group::List, run::brpop)
        .flags(Flags::WRITE.and(Flags::BLOCKING))
        .keys(&[KeySpec::range(1, -2, 1, KeyAccess::ReadWrite, &["access", "delete"])])
        .since("2.0.0")
        .about(
            "Pops the last element of the first non-empty list; blocks while all are empty.",
            "O(K) for K keys",
        )
        .args(&[Arg::key("key", 0).multiple(), Arg::new("timeout", "double")]),
    Command::new("brpoplpush", 4, Group::List, run::brpoplpush)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::BLOCKING))
        .keys(&[
            KeySpec::one(1, KeyAccess::ReadWrite, &["access", "delete"]),
            KeySpec::one(2, KeyAccess::ReadWrite, &["insert"]),
        ])
        .since("2.2.0")
        .about(
            "Moves the last element of a list to the front of another; blocks while the source is empty.",
            "O(1)",
        )
        .args(&[Arg::key("source", 0), Arg::key("destination", 1), Arg::new("timeout", "double")]),
    Command::new("lindex", 3, Group::List, run::lindex)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .about(
            "Returns the element at an index.",
            "O(D) for an index D elements from the nearer end; whole nodes are skipped",
        )
        .args(&[Arg::key("key", 0), Arg::new("index", "integer")]),
    Command::new("linsert", 5, Group::List, run::linsert)
        .flags(Flags::WRITE.and(Flags::DENYOOM))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["insert"])])
        .since("2.2.0")
        .about(
            "Inserts an element before or after another one.",
            "O(P) for a pivot at position P, counted from the head",
        )
        .args(&[
            Arg::key("key", 0),
            Arg::one_of("where", &[Arg::word("before", "BEFORE"), Arg::word("after", "AFTER")]),
            Arg::new("pivot", "string"),
            Arg::new("element", "string"),
        ]),
    Command::new("llen", 2, Group::List, run::llen)
        .flags(Flags::READONLY.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::Read, &[])])
        .about("Counts the elements of a list.", "O(1)")
        .args(&[Arg::key("key", 0)]),
    Command::new("lmove", 5, Group::List, run::lmove)
        .flags(Flags::WRITE.and(Flags::DENYOOM))
        .keys(&[
            KeySpec::one(1, KeyAccess::ReadWrite, &["access", "delete"]),
            KeySpec::one(2, KeyAccess::ReadWrite, &["insert"]),
        ])
        .since("6.2.0")
        .about("Moves an element from one list to another.", "O(1)")
        .args(&[
            Arg::key("source", 0),
            Arg::key("destination", 1),
            Arg::one_of("wherefrom", &[Arg::word("left", "LEFT"), Arg::word("right", "RIGHT")]),
            Arg::one_of("whereto", &[Arg::word("left", "LEFT"), Arg::word("right", "RIGHT")]),
        ]),
    Command::new("lmpop", -4, Group::List, run::lmpop)
        .flags(Flags::WRITE.and(Flags::MOVABLE_KEYS))
        .keys(&[KeySpec::counted(1, 1, KeyAccess::ReadWrite, &["access", "delete"])])
        .since("7.0.0")
        .about("Pops elements from the first non-empty list.", "O(K + M) for K keys and M popped elements")
        .args(&[
            Arg::new("numkeys", "integer"),
            Arg::key("key", 0).multiple(),
            Arg::one_of("where", &[Arg::word("left", "LEFT"), Arg::word("right", "RIGHT")]),
            Arg::new("count", "integer").after("COUNT").optional(),
        ]),
    Command::new("lpop", -2, Group::List, run::lpop)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["access", "delete"])])
        .about("Pops the first elements of a list.", "O(M) for M popped elements")
        .args(&[Arg::key("key", 0), Arg::new("count", "integer").since("6.2.0").optional()]),
    Command::new("lpos", -3, Group::List, run::lpos)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("6.0.6")
        .about(
            "Returns the indexes of matching elements.",
            "O(C) for C compared elements: the search ends after the requested matches, or after MAXLEN",
        )
        .args(&[
            Arg::key("key", 0),
            Arg::new("element", "string"),
            Arg::new("rank", "integer").after("RANK").optional(),
            Arg::new("num-matches", "integer").after("COUNT").optional(),
            Arg::new("len", "integer").after("MAXLEN").optional(),
        ]),
    Command::new("lpush", -3, Group::List, run::lpush)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["insert"])])
        .about("Prepends elements to a list.", "O(1) per element")
        .args(&[Arg::key("key", 0), Arg::new("element", "string").multiple()]),
    Command::new("lpushx", -3, Group::List, run::lpushx)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["insert"])])
        .since("2.2.0")
        .about("Prepends elements to a list if it exists.", "O(1) per element")
        .args(&[Arg::key("key", 0), Arg::new("element", "string").multiple()]),
    Command::new("lrange", 4, Group::List, run::lrange)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .about(
            "Returns a range of elements.",
            "O(D + M) for M elements that begin D elements from the nearer end; whole nodes are skipped",
        )
        .args(&[Arg::key("key", 0), Arg::new("start", "integer"), Arg::new("stop", "integer")]),
    Command::new("lrem", 4, Group::List, run::lrem)
        .flags(Flags::WRITE)
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["delete"])])
        .about("Removes matching elements from a list.", "O(N) for a list of N elements")
        .args(&[Arg::key("key", 0), Arg::new("count", "integer"), Arg::new("element", "string")]),
    Command::new("lset", 4, Group::List, run::lset)
        .flags(Flags::WRITE.and(Flags::DENYOOM))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["update"])])
        .about(
            "Replaces the element at an index.",
            "O(D) for an index D elements from the nearer end; whole nodes are skipped",
        )
        .args(&[Arg::key("key", 0), Arg::new("index", "integer"), Arg::new("element", "string")]),
    Command::new("ltrim", 4, Group::List, run::ltrim)
        .flags(Flags::WRITE)
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["delete"])])
        .about(
            "Keeps a range of elements and removes the others.",
            "O(M) for M removed elements; whole nodes are dropped at once",
        )
        .args(&[Arg::key("key", 0), Arg::new("start", "integer"), Arg::new("stop", "integer")]),
    Command::new("rpop", -2, Group::List, run::rpop)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["access", "delete"])])
        .about("Pops the last elements of a list.", "O(M) for M popped elements")
        .args(&[Arg::key("key", 0), Arg::new("count", "integer").since("6.2.0").optional()]),
    Command::new("rpoplpush", 3, Group::List, run::rpoplpush)
        .flags(Flags::WRITE.and(Flags::DENYOOM))
        .keys(&[
            KeySpec::one(1, KeyAccess::ReadWrite, &["access", "delete"]),
            KeySpec::one(2, KeyAccess::ReadWrite, &["insert"]),
        ])
        .since("1.2.0")
        .about("Moves the last element of a list to the front of another.", "O(1)")
        .args(&[Arg::key("source", 0), Arg::key("destination", 1)]),
    Command::new("rpush", -3, Group::List, run::rpush)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["insert"])])
        .about("Appends elements to a list.", "O(1) per element")
        .args(&[Arg::key("key", 0), Arg::new("element", "string").multiple()]),
    Command::new("rpushx", -3, Group::List, run::rpushx)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["insert"])])
        .since("2.2.0")
        .about("Appends elements to a list if it exists.", "O(1) per element")
        .args(&[Arg::key("key", 0), Arg::new("element", "string").multiple()]),
];

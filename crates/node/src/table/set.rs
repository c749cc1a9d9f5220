//! Set commands.

use crate::command::{Arg, Command, Flags, Group, KeyAccess, KeySpec};
use crate::commands::set as run;

pub(super) const COMMANDS: &[Command] = &[
    Command::new("sadd", -3, Group::Set, run::sadd)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::FAST))
        .prefetch_arg(2)
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["insert"])])
        .about("Adds members to a set.", "O(1) per member")
        .acl(&["set"])
        .args(&[Arg::key("key", 0), Arg::new("member", "string").multiple()]),
    Command::new("scard", 2, Group::Set, run::scard)
        .flags(Flags::READONLY.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::Read, &[])])
        .about("Counts the members of a set.", "O(1)")
        .acl(&["set"])
        .args(&[Arg::key("key", 0)]),
    Command::new("sdiff", -2, Group::Set, run::sdiff)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::range(1, -1, 1, KeyAccess::Read, &["access"])])
        .about("Returns the difference of sets.", "O(F * K) for K sets, the first of which has F members")
        .acl(&["set"])
        .tips(&["nondeterministic_output_order"])
        .args(&[Arg::key("key", 0).multiple()]),
    Command::new("sdiffstore", -3, Group::Set, run::sdiffstore)
        .flags(Flags::WRITE.and(Flags::DENYOOM))
        .keys(&[
            KeySpec::one(1, KeyAccess::Overwrite, &["update"]),
            KeySpec::range(2, -1, 1, KeyAccess::Read, &["access"]),
        ])
        .about("Stores the difference of sets.", "O(F * K) for K sets, the first of which has F members")
        .acl(&["set"])
        .args(&[Arg::key("destination", 0), Arg::key("key", 1).multiple()]),
    Command::new("sinter", -2, Group::Set, run::sinter)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::range(1, -1, 1, KeyAccess::Read, &["access"])])
        .about(
            "Returns the intersection of sets.",
            "O(S * K) for K sets, the smallest of which has S members",
        )
        .acl(&["set"])
        .tips(&["nondeterministic_output_order"])
        .args(&[Arg::key("key", 0).multiple()]),
    Command::new("sintercard", -3, Group::Set, run::sintercard)
        .flags(Flags::READONLY.and(Flags::MOVABLE_KEYS))
        .keys(&[KeySpec::counted(1, 1, KeyAccess::Read, &["access"])])
        .since("7.0.0")
        .about(
            "Counts the members of the intersection of sets.",
            "O(S * K) for K sets, the smallest of which has S members",
        )
        .acl(&["set"])
        .args(&[
            Arg::new("numkeys", "integer"),
            Arg::key("key", 0).multiple(),
            Arg::new("limit", "integer").after("LIMIT").optional(),
        ]),
    Command::new("sinterstore", -3, Group::Set, run::sinterstore)
        .flags(Flags::WRITE.and(Flags::DENYOOM))
        .keys(&[
            KeySpec::one(1, KeyAccess::Overwrite, &["update"]),
            KeySpec::range(2, -1, 1, KeyAccess::Read, &["access"]),
        ])
        .about("Stores the intersection of sets.", "O(S * K) for K sets, the smallest of which has S members")
        .acl(&["set"])
        .args(&[Arg::key("destination", 0), Arg::key("key", 1).multiple()]),
    Command::new("sismember", 3, Group::Set, run::sismember)
        .flags(Flags::READONLY.and(Flags::FAST))
        .prefetch_arg(2)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &[])])
        .about("Checks whether a set has a member.", "O(1)")
        .acl(&["set"])
        .args(&[Arg::key("key", 0), Arg::new("member", "string")]),
    Command::new("smembers", 2, Group::Set, run::smembers)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .about("Lists every member of a set, in no particular order.", "O(N) for a set of N members")
        .acl(&["set"])
        .tips(&["nondeterministic_output_order"])
        .args(&[Arg::key("key", 0)]),
    Command::new("smismember", -3, Group::Set, run::smismember)
        .flags(Flags::READONLY.and(Flags::FAST))
        .prefetch_arg(2)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("6.2.0")
        .about("Checks whether a set has each of several members.", "O(N) for N members in the command")
        .acl(&["set"])
        .args(&[Arg::key("key", 0), Arg::new("member", "string").multiple()]),
    Command::new("smove", 4, Group::Set, run::smove)
        .flags(Flags::WRITE.and(Flags::FAST))
        .prefetch_arg(3)
        .keys(&[
            KeySpec::one(1, KeyAccess::ReadWrite, &["access", "delete"]),
            KeySpec::one(2, KeyAccess::ReadWrite, &["insert"]),
        ])
        .about("Removes a member from a set and adds it to a second one, atomically.", "O(1)")
        .acl(&["set"])
        .args(&[Arg::key("source", 0), Arg::key("destination", 1), Arg::new("member", "string")]),
    Command::new("spop", -2, Group::Set, run::spop)
        .flags(Flags::WRITE.and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["access", "delete"])])
        .about("Removes and returns random members of a set.", "O(M) for M members in the reply")
        .acl(&["set"])
        .tips(&["nondeterministic_output"])
        .args(&[Arg::key("key", 0), Arg::new("count", "integer").since("3.2.0").optional()]),
    Command::new("srandmember", -2, Group::Set, run::srandmember)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .about("Returns random members of a set.", "O(M) for M members in the reply")
        .acl(&["set"])
        .tips(&["nondeterministic_output"])
        .args(&[Arg::key("key", 0), Arg::new("count", "integer").since("2.6.0").optional()]),
    Command::new("srem", -3, Group::Set, run::srem)
        .flags(Flags::WRITE.and(Flags::FAST))
        .prefetch_arg(2)
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["delete"])])
        .about("Removes members from a set.", "O(N) for N members in the command")
        .acl(&["set"])
        .args(&[Arg::key("key", 0), Arg::new("member", "string").multiple()]),
    Command::new("sscan", -3, Group::Set, run::sscan)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Read, &["access"])])
        .since("2.8.0")
        .about(
            "Lists a set's members, a page at a time.",
            "O(1) per call with a fixed COUNT; visiting all N members takes O(N)",
        )
        .acl(&["set"])
        .tips(&["nondeterministic_output"])
        .args(&[
            Arg::key("key", 0),
            Arg::new("cursor", "integer"),
            Arg::new("pattern", "pattern").after("MATCH").optional(),
            Arg::new("count", "integer").after("COUNT").optional(),
        ]),
    Command::new("sunion", -2, Group::Set, run::sunion)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::range(1, -1, 1, KeyAccess::Read, &["access"])])
        .about("Returns the union of sets.", "O(T) for T members in all sets together")
        .acl(&["set"])
        .tips(&["nondeterministic_output_order"])
        .args(&[Arg::key("key", 0).multiple()]),
    Command::new("sunionstore", -3, Group::Set, run::sunionstore)
        .flags(Flags::WRITE.and(Flags::DENYOOM))
        .keys(&[
            KeySpec::one(1, KeyAccess::Overwrite, &["update"]),
            KeySpec::range(2, -1, 1, KeyAccess::Read, &["access"]),
        ])
        .about("Stores the union of sets.", "O(T) for T members in all sets together")
        .acl(&["set"])
        .args(&[Arg::key("destination", 0), Arg::key("key", 1).multiple()]),
];

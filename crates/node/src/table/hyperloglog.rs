//! HyperLogLog commands.

use crate::command::{Arg, Command, Flags, Group, KeyAccess, KeyBegin, KeyFind, KeySpec};
use crate::commands::hyperloglog as run;

pub(super) const COMMANDS: &[Command] = &[
    Command::new("pfadd", -2, Group::Hyperloglog, run::pfadd)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::FAST))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["insert"])])
        .since("2.8.9")
        .about(
            "Adds elements to a HyperLogLog.",
            "O(1) per element",
        )
        .acl(&["hyperloglog"])
        .args(&[Arg::key("key", 0), Arg::new("element", "string").optional().multiple()]),
    Command::new("pfcount", -2, Group::Hyperloglog, run::pfcount)
        .flags(Flags::READONLY.and(Flags::MAY_REPLICATE))
        .keys(&[KeySpec { access: KeyAccess::ReadWrite, flags: &["access"], begin: KeyBegin::Index(1), find: KeyFind::Range { last: -1, step: 1, limit: 0 }, notes: "Stores the estimate in the value, and that change is replicated" }])
        .since("2.8.9")
        .about(
            "Estimates the number of distinct elements in one or more HyperLogLogs.",
            "O(1) for one key, whose estimate is cached; with several keys, all 16384 registers of each are merged first",
        )
        .acl(&["hyperloglog"])
        .args(&[Arg::key("key", 0).multiple()]),
    Command::new("pfdebug", 3, Group::Hyperloglog, run::pfdebug)
        .flags(Flags::WRITE.and(Flags::DENYOOM).and(Flags::ADMIN))
        .keys(&[KeySpec::one(2, KeyAccess::ReadWrite, &["access"])])
        .since("2.8.9")
        .about(
            "Shows the internals of a HyperLogLog.",
            "N/A",
        )
        .acl(&["hyperloglog"])
        .args(&[Arg::new("subcommand", "string"), Arg::key("key", 0)]),
    Command::new("pfmerge", -2, Group::Hyperloglog, run::pfmerge)
        .flags(Flags::WRITE.and(Flags::DENYOOM))
        .keys(&[KeySpec::one(1, KeyAccess::ReadWrite, &["access", "insert"]), KeySpec::range(2, -1, 1, KeyAccess::Read, &["access"])])
        .since("2.8.9")
        .about(
            "Merges HyperLogLogs into one key.",
            "O(N) for N keys of 16384 registers each",
        )
        .acl(&["hyperloglog"])
        .args(&[Arg::key("destkey", 0), Arg::key("sourcekey", 1).optional().multiple()]),
    Command::new("pfselftest", 1, Group::Hyperloglog, run::pfselftest)
        .flags(Flags::ADMIN)
        .since("2.8.9")
        .about(
            "Tests the HyperLogLog implementation.",
            "N/A",
        )
        .acl(&["hyperloglog"]),
];

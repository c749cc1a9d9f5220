//! Cluster commands, with the replies of a server without cluster mode.

use crate::command::{Arg, Command, Flags, Group, KeyAccess, KeySpec};
use crate::commands::cluster as run;

pub(super) const COMMANDS: &[Command] = &[
    Command::new("asking", 1, Group::Cluster, run::disabled)
        .flags(Flags::FAST)
        .since("3.0.0")
        .about("Allows the next command to access a slot that is being imported.", "O(1)")
        .acl(&["connection"]),
    Command::container(
        "cluster",
        Group::Cluster,
        &[
            Command::sub("countkeysinslot", "cluster|countkeysinslot", 3, Group::Cluster, run::disabled)
                .flags(Flags::STALE)
                .since("3.0.0")
                .about("Counts the keys in a hash slot.", "O(1)")
                .args(&[Arg::new("slot", "integer")]),
            Command::sub("getkeysinslot", "cluster|getkeysinslot", 4, Group::Cluster, run::disabled)
                .flags(Flags::STALE)
                .since("3.0.0")
                .about("Lists keys in a hash slot.", "O(1)")
                .tips(&["nondeterministic_output"])
                .args(&[Arg::new("slot", "integer"), Arg::new("count", "integer")]),
            Command::sub("help", "cluster|help", 2, Group::Cluster, run::disabled)
                .flags(Flags::LOADING.and(Flags::STALE))
                .since("5.0.0")
                .about("Lists the subcommands.", "O(1)"),
            Command::sub("info", "cluster|info", 2, Group::Cluster, run::disabled)
                .flags(Flags::LOADING.and(Flags::STALE))
                .since("3.0.0")
                .about("Returns the state of the cluster.", "O(1)")
                .tips(&["nondeterministic_output"]),
            Command::sub("links", "cluster|links", 2, Group::Cluster, run::disabled)
                .flags(Flags::STALE)
                .since("7.0.0")
                .about("Lists the links between cluster nodes.", "O(1)")
                .tips(&["nondeterministic_output"]),
            Command::sub("myid", "cluster|myid", 2, Group::Cluster, run::disabled)
                .flags(Flags::LOADING.and(Flags::STALE))
                .since("3.0.0")
                .about("Returns the id of this node.", "O(1)"),
            Command::sub("myshardid", "cluster|myshardid", 2, Group::Cluster, run::disabled)
                .flags(Flags::LOADING.and(Flags::STALE))
                .since("7.2.0")
                .about("Returns the id of this node's shard.", "O(1)")
                .tips(&["nondeterministic_output"]),
            Command::sub("nodes", "cluster|nodes", 2, Group::Cluster, run::disabled)
                .flags(Flags::LOADING.and(Flags::STALE))
                .since("3.0.0")
                .about("Lists the cluster nodes.", "O(1)")
                .tips(&["nondeterministic_output"]),
            Command::sub("replicas", "cluster|replicas", 3, Group::Cluster, run::disabled)
                .flags(Flags::ADMIN.and(Flags::STALE))
                .since("5.0.0")
                .about("Lists the replicas of a node.", "O(1)")
                .tips(&["nondeterministic_output"])
                .args(&[Arg::new("node-id", "string")]),
            Command::sub("reset", "cluster|reset", -2, Group::Cluster, run::disabled)
                .flags(Flags::ADMIN.and(Flags::NOSCRIPT).and(Flags::STALE))
                .since("3.0.0")
                .about(
                    "Removes this node from its cluster.",
                    "Constant: without cluster mode it only returns an error",
                )
                .args(&[Arg::one_of("reset-type", &[Arg::word("hard", "HARD"), Arg::word("soft", "SOFT")])
                    .optional()]),
            Command::sub("shards", "cluster|shards", 2, Group::Cluster, run::disabled)
                .flags(Flags::LOADING.and(Flags::STALE))
                .since("7.0.0")
                .about("Lists the shards.", "O(1)")
                .tips(&["nondeterministic_output"]),
            Command::sub("slaves", "cluster|slaves", 3, Group::Cluster, run::disabled)
                .flags(Flags::ADMIN.and(Flags::STALE))
                .since("3.0.0")
                .about("Old name of CLUSTER REPLICAS.", "O(1)")
                .tips(&["nondeterministic_output"])
                .args(&[Arg::new("node-id", "string")]),
            Command::sub("slots", "cluster|slots", 2, Group::Cluster, run::disabled)
                .flags(Flags::LOADING.and(Flags::STALE))
                .since("3.0.0")
                .about("Lists the hash slots and their nodes.", "O(1)")
                .tips(&["nondeterministic_output"]),
        ],
    )
    .since("3.0.0")
    .about("Commands for cluster mode, which is not supported.", "Varies with the subcommand"),
    Command::new("clusterscan", -2, Group::Cluster, run::disabled)
        .flags(Flags::READONLY)
        .keys(&[KeySpec::one(1, KeyAccess::Channel, &[])])
        .since("9.1.0")
        .about(
            "Lists the keys of a cluster, a page at a time.",
            "O(1): without cluster mode it only returns an error",
        )
        .acl(&["keyspace"])
        .tips(&["nondeterministic_output", "request_policy:special", "response_policy:special"])
        .args(&[
            Arg::new("cursor", "string"),
            Arg::new("match-pattern", "pattern").after("MATCH").optional(),
            Arg::new("count", "integer").after("COUNT").optional(),
            Arg::new("type", "string").after("TYPE").optional(),
            Arg::new("slot", "integer").after("SLOT").optional(),
        ]),
    Command::new("readonly", 1, Group::Cluster, run::readonly)
        .flags(Flags::LOADING.and(Flags::STALE).and(Flags::FAST))
        .since("3.0.0")
        .about("Allows this connection to read from a replica instead of being redirected.", "O(1)")
        .acl(&["connection"]),
    Command::new("readwrite", 1, Group::Cluster, run::readwrite)
        .flags(Flags::LOADING.and(Flags::STALE).and(Flags::FAST))
        .since("3.0.0")
        .about("Reverts READONLY.", "O(1)")
        .acl(&["connection"]),
];

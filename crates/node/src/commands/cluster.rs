//! Cluster commands. Cluster mode is not supported, so most return Redis' error for it.
//!
//! `READONLY` still has an effect: a replica redirects clients that sent `CLIENT CAPA redirect` to the
//! primary, but serves their reads after `READONLY`.

use crate::commands::prelude::*;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("asking", 1, Family::Cluster, disabled, &[FAST, NO_DATA])
        .about("Allows the next command to access a slot that is being imported.", "O(1)")
        .acl(&["connection"]),
    TableEntry::container("cluster", Family::Cluster, "Commands for cluster mode, which is not supported."),
    TableEntry::new("cluster|countkeysinslot", 3, Family::Cluster, disabled, &[STALE, NO_DATA])
        .about("Counts the keys in a hash slot.", "O(1)")
        .args(&[Arg::integer("slot")]),
    TableEntry::new("cluster|getkeysinslot", 4, Family::Cluster, disabled, &[STALE, NO_DATA])
        .about("Lists keys in a hash slot.", "O(1)")
        .tips(NONDETERMINISTIC)
        .args(&[Arg::integer("slot"), Arg::integer("count")]),
    TableEntry::help("cluster|help", Family::Cluster, disabled).since("5.0.0"),
    TableEntry::new("cluster|info", 2, Family::Cluster, disabled, &[ANY_STATE, NO_DATA])
        .about("Returns the state of the cluster.", "O(1)")
        .tips(NONDETERMINISTIC),
    TableEntry::new("cluster|links", 2, Family::Cluster, disabled, &[STALE, NO_DATA])
        .since("7.0.0")
        .about("Lists the links between cluster nodes.", "O(1)")
        .tips(NONDETERMINISTIC),
    TableEntry::new("cluster|myid", 2, Family::Cluster, disabled, &[ANY_STATE, NO_DATA])
        .about("Returns the id of this node.", "O(1)"),
    TableEntry::new("cluster|myshardid", 2, Family::Cluster, disabled, &[ANY_STATE, NO_DATA])
        .since("7.2.0")
        .about("Returns the id of this node's shard.", "O(1)")
        .tips(NONDETERMINISTIC),
    TableEntry::new("cluster|nodes", 2, Family::Cluster, disabled, &[ANY_STATE, NO_DATA])
        .about("Lists the cluster nodes.", "O(1)")
        .tips(NONDETERMINISTIC),
    TableEntry::new("cluster|replicas", 3, Family::Cluster, disabled, &[ADMIN, STALE, NO_DATA])
        .since("5.0.0")
        .about("Lists the replicas of a node.", "O(1)")
        .tips(NONDETERMINISTIC)
        .args(&[Arg::string("node-id")]),
    TableEntry::new("cluster|reset", -2, Family::Cluster, disabled, &[ADMIN, NOSCRIPT, STALE, NO_DATA])
        .about(
            "Removes this node from its cluster.",
            "Constant: without cluster mode it only returns an error",
        )
        .args(&[Arg::one_of("reset-type", &[Arg::word("HARD"), Arg::word("SOFT")]).optional()]),
    TableEntry::new("cluster|shards", 2, Family::Cluster, disabled, &[ANY_STATE, NO_DATA])
        .since("7.0.0")
        .about("Lists the shards.", "O(1)")
        .tips(NONDETERMINISTIC)
        .history(&[("9.1.0", "Shows the `id` of each shard and the `availability-zone` of each node.")]),
    TableEntry::new("cluster|slaves", 3, Family::Cluster, disabled, &[ADMIN, STALE, NO_DATA])
        .about("Old name of CLUSTER REPLICAS.", "O(1)")
        .tips(NONDETERMINISTIC)
        .args(&[Arg::string("node-id")])
        .replaced("5.0.0", "`CLUSTER REPLICAS`"),
    TableEntry::new("cluster|slots", 2, Family::Cluster, disabled, &[ANY_STATE, NO_DATA])
        .about("Lists the hash slots and their nodes.", "O(1)")
        .tips(NONDETERMINISTIC)
        .history(&[
            ("4.0.0", "Shows node ids."),
            ("7.0.0", "Shows further addresses of the nodes."),
            ("9.1.0", "Shows `availability-zone` with the addresses."),
        ]),
    TableEntry::new("clusterscan", -2, Family::Cluster, disabled, &[READONLY])
        .keys(&[KeySpec::CHANNEL])
        .since("9.1.0")
        .about(
            "Lists the keys of a cluster, a page at a time.",
            "O(1): without cluster mode it only returns an error",
        )
        .acl(&["keyspace"])
        .tips(&["nondeterministic_output", "request_policy:special", "response_policy:special"])
        .args(&[
            Arg::string("cursor"),
            Arg::new("match-pattern", "pattern").option("MATCH"),
            COUNT,
            Arg::string("type").option("TYPE"),
            Arg::integer("slot").option("SLOT"),
        ]),
    TableEntry::new("readonly", 1, Family::Cluster, readonly, &[ANY_STATE, FAST, NO_DATA])
        .about("Allows this connection to read from a replica instead of being redirected.", "O(1)")
        .acl(&["connection"]),
    TableEntry::new("readwrite", 1, Family::Cluster, readwrite, &[ANY_STATE, FAST, NO_DATA])
        .about("Reverts READONLY.", "O(1)")
        .acl(&["connection"]),
];

/// `CLUSTER ...`, `CLUSTERSCAN`, `ASKING`
fn disabled(_ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    Err(Error::fixed("ERR This instance has cluster support disabled"))
}

/// `READONLY`
fn readonly(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    ctx.session.readonly = true;
    ctx.reply().ok();
    Ok(())
}

/// `READWRITE`
fn readwrite(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    ctx.session.readonly = false;
    ctx.reply().ok();
    Ok(())
}

//! The subcommands of `CLUSTER` that describe the map.

use super::{enabled, known_node};
use crate::cluster::viewer;
use crate::commands::prelude::*;

pub(in crate::commands) const COMMANDS: &[TableEntry] = &[
    TableEntry::new(
        "cluster|count-failure-reports",
        3,
        Family::Cluster,
        failure_reports,
        &[ADMIN, STALE, NO_DATA],
    )
    .about("Counts the other owners of slots that do not reach a node.", "O(N) for N nodes")
    .tips(NONDETERMINISTIC)
    .history(&[("9.0.0", "Counts only the reports of nodes with slots.")])
    .args(&[Arg::string("node-id")]),
    TableEntry::new("cluster|info", 2, Family::Cluster, info, &[ANY_STATE, NO_DATA])
        .about("Returns the state of the cluster.", "O(N) for N nodes")
        .tips(NONDETERMINISTIC),
    TableEntry::new("cluster|links", 2, Family::Cluster, links, &[STALE, NO_DATA])
        .since("7.0.0")
        .about("Lists the links between cluster nodes.", "O(N) for N nodes")
        .tips(NONDETERMINISTIC),
    TableEntry::new("cluster|myid", 2, Family::Cluster, myid, &[ANY_STATE, NO_DATA])
        .about("Returns the id of this node.", "O(1)"),
    TableEntry::new("cluster|myshardid", 2, Family::Cluster, myshardid, &[ANY_STATE, NO_DATA])
        .since("7.2.0")
        .about("Returns the id of this node's shard.", "O(1)")
        .tips(NONDETERMINISTIC),
    TableEntry::new("cluster|nodes", 2, Family::Cluster, nodes, &[ANY_STATE, NO_DATA])
        .about("Lists the cluster nodes.", "O(N * R) for N nodes and R ranges of slots")
        .tips(NONDETERMINISTIC),
    TableEntry::new("cluster|replicas", 3, Family::Cluster, replicas, &[ADMIN, STALE, NO_DATA])
        .since("5.0.0")
        .about("Lists the replicas of a node.", "O(N) for N replicas")
        .tips(NONDETERMINISTIC)
        .args(&[Arg::string("node-id")]),
    TableEntry::new("cluster|shards", 2, Family::Cluster, shards, &[ANY_STATE, NO_DATA])
        .since("7.0.0")
        .about("Lists the shards.", "O(N * R) for N nodes and R ranges of slots")
        .tips(NONDETERMINISTIC)
        .history(&[("9.1.0", "Shows the `id` of each shard and the `availability-zone` of each node.")]),
    TableEntry::new("cluster|slaves", 3, Family::Cluster, replicas, &[ADMIN, STALE, NO_DATA])
        .about("Old name of CLUSTER REPLICAS.", "O(N) for N replicas")
        .tips(NONDETERMINISTIC)
        .args(&[Arg::string("node-id")])
        .replaced("5.0.0", "`CLUSTER REPLICAS`"),
    TableEntry::new("cluster|slots", 2, Family::Cluster, slots, &[ANY_STATE, NO_DATA])
        .about("Lists the hash slots and their nodes.", "O(R) for R ranges of slots")
        .tips(NONDETERMINISTIC)
        .history(&[
            ("4.0.0", "Shows node ids."),
            ("7.0.0", "Shows further addresses of the nodes."),
            ("9.1.0", "Shows `availability-zone` with the addresses."),
        ]),
];

/// `CLUSTER COUNT-FAILURE-REPORTS node-id`
fn failure_reports(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let cluster = enabled(ctx.node)?;
    let count = cluster.core.failure_reports(known_node(cluster, args.at(2))?);
    ctx.reply().int(count as i64);
    Ok(())
}

/// `CLUSTER INFO`
fn info(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    enabled(ctx.node)?;
    let text = ctx.node.cluster_info();
    ctx.reply().verbatim(*b"txt", text.as_bytes());
    Ok(())
}

/// `CLUSTER LINKS`
fn links(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    enabled(ctx.node)?.core.describe_links(&mut Reply::new(ctx.out, ctx.session.proto));
    Ok(())
}

/// `CLUSTER MYID`
fn myid(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let id = enabled(ctx.node)?.core.own().id;
    ctx.reply().bulk(&id.hex());
    Ok(())
}

/// `CLUSTER MYSHARDID`
fn myshardid(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let id = enabled(ctx.node)?.core.own().shard;
    ctx.reply().bulk(&id.hex());
    Ok(())
}

/// `CLUSTER NODES`
fn nodes(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let text = enabled(ctx.node)?.core.describe_nodes(viewer(&ctx.node.config, ctx.session));
    ctx.reply().verbatim(*b"txt", text.as_bytes());
    Ok(())
}

/// `CLUSTER REPLICAS node-id`
fn replicas(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let cluster = enabled(ctx.node)?;
    let lines = cluster
        .core
        .describe_replicas(known_node(cluster, args.at(2))?, viewer(&ctx.node.config, ctx.session));
    let (lines, mut reply) =
        (lines.ok_or(Error::fixed("ERR The specified node is not a master"))?, ctx.reply());
    reply.array(lines.len());
    lines.iter().for_each(|line| reply.bulk_str(line));
    Ok(())
}

/// `CLUSTER SHARDS`
fn shards(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let (viewer, reply) =
        (viewer(&ctx.node.config, ctx.session), &mut Reply::new(ctx.out, ctx.session.proto));
    enabled(ctx.node)?.core.describe_shards(viewer, ctx.node.log.end(), reply);
    Ok(())
}

/// `CLUSTER SLOTS`
fn slots(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let (viewer, reply) =
        (viewer(&ctx.node.config, ctx.session), &mut Reply::new(ctx.out, ctx.session.proto));
    enabled(ctx.node)?.core.describe_slots(viewer, reply);
    Ok(())
}

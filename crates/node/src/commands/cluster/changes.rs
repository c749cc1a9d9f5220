//! The subcommands of `CLUSTER` that change the map. Each replies when the `cluster-config-file` has its change.

use super::{DISABLED, enabled, known_node, parse_ranges, refused, unknown_node};
use crate::clients::session::{ReplyMode, Waiting};
use crate::cluster::{BUS_PORT_OFFSET, RESET_WITH_KEYS};
use crate::commands::prelude::*;
use crate::replication::DepartureCause;
use std::net::IpAddr;
use tanist_cluster::{Cluster, Refusal, Reset, Route, Urgency};
use tanist_config::choice::QuorumCommit;
use tanist_types::{ConfigEpoch, HashSlot, NodeId, Now};

pub(super) const CHANGES: Flags = Flags::of(&[ADMIN, STALE, Flags::NO_ASYNC_LOADING, NO_DATA]);
const EVERY_SLOT: &str = "O(S + N) for S slots of the cluster and N nodes";
const SLOTS: &[Arg] = &[Arg::integer("slot").multiple()];
pub(super) const RANGE: Arg =
    Arg::block("range", &[Arg::integer("start-slot"), Arg::integer("end-slot")]).multiple();
pub(super) const NODE_ID: Arg = Arg::string("node-id");

pub(in crate::commands) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("cluster|addslots", -3, Family::Cluster, addslots, &[CHANGES])
        .about("Takes slots that have no owner.", EVERY_SLOT)
        .args(SLOTS),
    TableEntry::new("cluster|addslotsrange", -4, Family::Cluster, addslots, &[CHANGES])
        .since("7.0.0")
        .about("Takes ranges of slots that have no owner.", EVERY_SLOT)
        .args(&[RANGE]),
    TableEntry::new("cluster|bumpepoch", 2, Family::Cluster, bumpepoch, &[CHANGES])
        .about("Makes the config epoch of this node the highest one.", EVERY_SLOT)
        .tips(NONDETERMINISTIC),
    TableEntry::new("cluster|delslots", -3, Family::Cluster, delslots, &[CHANGES])
        .about("Removes the owners of slots.", EVERY_SLOT)
        .args(SLOTS),
    TableEntry::new("cluster|delslotsrange", -4, Family::Cluster, delslots, &[CHANGES])
        .since("7.0.0")
        .about("Removes the owners of ranges of slots.", EVERY_SLOT)
        .args(&[RANGE]),
    TableEntry::new("cluster|failover", -2, Family::Cluster, failover, &[CHANGES])
        .about("Begins to make this replica the primary of its shard.", "O(1)")
        .args(&[Arg::one_of("options", &[Arg::word("FORCE"), Arg::word("TAKEOVER")]).optional()]),
    TableEntry::new("cluster|flushslots", 2, Family::Cluster, flushslots, &[CHANGES])
        .about("Gives up all slots of an empty node.", EVERY_SLOT),
    TableEntry::new("cluster|forget", 3, Family::Cluster, forget, &[CHANGES])
        .about("Removes a node from the whole cluster.", EVERY_SLOT)
        .args(&[NODE_ID]),
    TableEntry::new("cluster|meet", -4, Family::Cluster, meet, &[CHANGES])
        .about("Joins the cluster of another node.", "O(N) for N nodes")
        .history(&[("4.0.0", "Accepts the port of the bus.")])
        .args(&[Arg::string("ip"), Arg::integer("port"), Arg::integer("cluster-bus-port").optional()]),
    TableEntry::new("cluster|replicate", -3, Family::Cluster, replicate, &[CHANGES])
        .about("Makes this node a replica of a primary, or an empty primary.", EVERY_SLOT)
        .history(&[("9.0.0", "Accepts `NO ONE`.")])
        .args(&[NODE_ID]),
    TableEntry::new("cluster|reset", -2, Family::Cluster, reset, &[ADMIN, NOSCRIPT, STALE, NO_DATA])
        .about("Removes this node from its cluster.", EVERY_SLOT)
        .args(&[Arg::one_of("reset-type", &[Arg::word("HARD"), Arg::word("SOFT")]).optional()]),
    TableEntry::new("cluster|saveconfig", 2, Family::Cluster, saveconfig, &[CHANGES])
        .about("Writes the cluster-config-file.", "O(N * R) for N nodes and R ranges of slots"),
    TableEntry::new("cluster|set-config-epoch", 3, Family::Cluster, set_config_epoch, &[CHANGES])
        .about("Sets the config epoch of a new node.", EVERY_SLOT)
        .args(&[Arg::integer("config-epoch")]),
];

/// Makes a change, and replies `OK` when it is stored.
pub(super) fn change(
    ctx: &mut Ctx<'_>,
    change: impl FnOnce(&mut Cluster, Now) -> Result<(), Refusal>,
) -> Outcome {
    change_and_reply(ctx, |core, now| change(core, now).map(|()| "OK".to_owned()))
}

/// Like [`change`], with the status that the change returns. A transaction cannot wait.
fn change_and_reply(
    ctx: &mut Ctx<'_>,
    change: impl FnOnce(&mut Cluster, Now) -> Result<String, Refusal>,
) -> Outcome {
    let cluster = ctx.node.cluster.as_mut().ok_or(DISABLED)?;
    let before = cluster.core.latest_state();
    let status = change(&mut cluster.core, ctx.now).map_err(refused)?;
    if cluster.core.latest_state() == before {
        cluster.core.save();
    }
    if ctx.in_transaction || ctx.session.reply_mode != ReplyMode::On {
        ctx.reply().simple(&status);
    } else {
        cluster.unsaved.push((cluster.core.latest_state(), ctx.session.id, format!("+{status}\r\n").into()));
        ctx.session.waiting = Some(Waiting::Busy);
    }
    Ok(())
}

/// Parses the single slots or the ranges of a command.
fn named_slots(ctx: &Ctx<'_>, args: Args<'_, '_>) -> Result<Vec<HashSlot>, Error> {
    enabled(ctx.node)?;
    let width = if ctx.command.name.ends_with("range") { 2 } else { 1 };
    if !args.len().is_multiple_of(width) {
        return Err(ctx.arity_error());
    }
    Ok(parse_ranges(args.iter().skip(2).step_by(width).zip(args.iter().skip(1 + width).step_by(width)))?
        .iter()
        .collect())
}

/// `CLUSTER ADDSLOTS slot [slot ...]`, `CLUSTER ADDSLOTSRANGE first last [first last ...]`
fn addslots(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let slots = named_slots(ctx, args)?;
    change(ctx, |core, now| core.add_slots(&slots, now))
}

/// `CLUSTER DELSLOTS slot [slot ...]`, `CLUSTER DELSLOTSRANGE first last [first last ...]`
fn delslots(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let slots = named_slots(ctx, args)?;
    change(ctx, |core, now| core.delete_slots(&slots, now))
}

/// `CLUSTER FLUSHSLOTS`
fn flushslots(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let core = &enabled(ctx.node)?.core;
    if ctx.node.data.total_keys() > 0 {
        return Err(Error::fixed("ERR DB must be empty to perform CLUSTER FLUSHSLOTS."));
    }
    let slots: Vec<HashSlot> = HashSlot::all().filter(|slot| core.route(*slot) == Route::Here).collect();
    change(ctx, |core, now| core.delete_slots(&slots, now))
}

/// `CLUSTER MEET ip port [bus-port]`. It replies before the other node has.
fn meet(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    enabled(ctx.node)?;
    if args.len() > 5 {
        return Err(ctx.arity_error());
    }
    let port = |at: usize, kind: &str| {
        let number = parse_int(args.at(at)).ok().and_then(|number| u16::try_from(number).ok());
        number
            .ok_or_else(|| Error::new(format!("ERR Invalid {kind} port specified: {}", quoted(args.at(at)))))
    };
    let base = port(3, "base")?;
    let bus_port = if args.len() == 5 { Some(port(4, "bus")?) } else { base.checked_add(BUS_PORT_OFFSET) };
    let ip = std::str::from_utf8(args.at(2)).ok().and_then(|ip| ip.parse::<IpAddr>().ok());
    let Some((ip, bus_port)) = ip.zip(bus_port).filter(|(_, port)| *port != 0) else {
        return Err(Error::new(format!("ERR Invalid node address specified: {}:{base}", quoted(args.at(2)))));
    };
    ctx.node
        .cluster
        .as_mut()
        .ok_or(DISABLED)?
        .core
        .meet(&ip.to_string(), bus_port, ctx.now)
        .map_err(refused)?;
    ctx.reply().ok();
    Ok(())
}

/// `CLUSTER FORGET node-id`
fn forget(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    enabled(ctx.node)?;
    let node = NodeId::parse(args.at(2)).map_err(|_| unknown_node(args.at(2)))?;
    let cluster = ctx.node.cluster.as_mut().ok_or(DISABLED)?;
    let can_wait = !ctx.in_transaction && ctx.session.reply_mode == ReplyMode::On;
    if can_wait && cluster.core.probe(node, ctx.now) {
        cluster.probes.push((ctx.session.id, node, ctx.now.mono));
        ctx.session.waiting = Some(Waiting::Busy);
        return Ok(());
    }
    change(ctx, |core, now| core.forget(node, now))
}

/// `CLUSTER RESET [SOFT | HARD]`
fn reset(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    enabled(ctx.node)?;
    let reset = match args.get(2).map(<[u8]>::to_ascii_uppercase).as_deref() {
        _ if args.len() > 3 => return Err(ctx.arity_error()),
        None | Some(b"SOFT") => Reset::Soft,
        Some(b"HARD") => Reset::Hard,
        Some(_) => return Err(Error::SYNTAX),
    };
    let node = &mut *ctx.node;
    if node.has_keys_to_reset() {
        return Err(Error::fixed(RESET_WITH_KEYS));
    }
    // MB3: operators reset all replicas, and then empty the primaries. The witnesses are gone by then, so those could not drop
    // their replicas, and would refuse `FLUSHALL`.
    let can_wait = !ctx.in_transaction && ctx.session.reply_mode == ReplyMode::On;
    if can_wait
        && node.config.quorum_commit == QuorumCommit::Auto
        && node.is_replica()
        && node.repl.departure.is_none()
        && node.repl.begin_departure(DepartureCause::Reset(ctx.session.id, reset), &node.log, ctx.now.mono)
    {
        node.repl.acknowledge(&node.log, true, ctx.now, ctx.outs);
        node.repl.mark_dirty();
        ctx.session.waiting = Some(Waiting::Busy);
        return Ok(());
    }
    change(ctx, |core, now| {
        core.reset(reset, now);
        Ok(())
    })
}

/// `CLUSTER SAVECONFIG`
fn saveconfig(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    change(ctx, |_, _| Ok(()))
}

/// `CLUSTER SET-CONFIG-EPOCH epoch`
fn set_config_epoch(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    enabled(ctx.node)?;
    let number = parse_int(args.at(2))?;
    let epoch = u64::try_from(number)
        .map_err(|_| Error::new(format!("ERR Invalid config epoch specified: {number}")))?;
    change(ctx, |core, now| core.set_config_epoch(ConfigEpoch(epoch), now))
}

/// `CLUSTER BUMPEPOCH`
fn bumpepoch(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    change_and_reply(ctx, |core, now| {
        let word = if core.bump_epoch(now) { "BUMPED" } else { "STILL" };
        Ok(format!("{word} {}", core.own().config_epoch.0))
    })
}

/// `CLUSTER REPLICATE node-id | NO ONE`. The node changes its role when the file has its new shard.
fn replicate(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let cluster = enabled(ctx.node)?;
    match args.len() {
        3 => {
            let (primary, has_keys) = (known_node(cluster, args.at(2))?, ctx.node.data.total_keys() > 0);
            change(ctx, |core, now| core.replicate(primary, has_keys, now))
        }
        4 if args.at(2).eq_ignore_ascii_case(b"NO") && args.at(3).eq_ignore_ascii_case(b"ONE") => {
            change(ctx, |core, now| {
                core.detach(now);
                Ok(())
            })
        }
        _ => Err(Error::SYNTAX),
    }
}

/// `CLUSTER FAILOVER [FORCE | TAKEOVER]`. It replies before the failover has ended.
fn failover(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let is_isolated = ctx.node.repl.is_isolated(&ctx.node.log, &ctx.node.commit);
    let cluster = ctx.node.cluster.as_mut().ok_or(DISABLED)?;
    let urgency = match args.get(2).map(<[u8]>::to_ascii_uppercase).as_deref() {
        _ if args.len() > 3 => return Err(Error::SYNTAX),
        None => Urgency::Planned,
        Some(b"FORCE") => Urgency::Forced,
        Some(b"TAKEOVER") => Urgency::AcceptLoss,
        Some(_) => return Err(Error::SYNTAX),
    };
    cluster.core.fail_over(urgency, is_isolated, ctx.now).map_err(refused)?;
    ctx.log(
        crate::output::LogLevel::Notice,
        "A client has requested that this node become the primary of its shard.",
    );
    ctx.reply().ok();
    Ok(())
}

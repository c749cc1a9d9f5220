//! Publish and subscribe commands.

use crate::clients::pubsub::{Subscription, covers, message};
use crate::clients::session::{ReplyMode, SessionKind};
use crate::commands::prelude::*;
use crate::stats::slots::SlotLoad;
use tanist_cluster::Audience;
use tanist_protocol::session::CHANNEL_SLOT;
use tanist_protocol::{HELLO_CHANNEL, STATE_CHANNEL};
use tanist_resp::Proto;
use tanist_types::HashSlot;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("subscribe", -2, Family::Pubsub, subscribe, &[SUBSCRIBES])
        .about("Subscribes to channels.", "O(N) for N channels")
        .args(&[Arg::string("channel").multiple()]),
    TableEntry::new("unsubscribe", -1, Family::Pubsub, unsubscribe, &[SUBSCRIBES])
        .about(
            "Unsubscribes from the given channels, or from all.",
            "O(N * log(S)) for N channels with S subscribers each",
        )
        .args(&[Arg::string("channel").optional().multiple()]),
    TableEntry::new("psubscribe", -2, Family::Pubsub, psubscribe, &[SUBSCRIBES])
        .about("Subscribes to the channels that match patterns.", "O(N) for N patterns")
        .args(&[Arg::new("pattern", "pattern").multiple()]),
    TableEntry::new("punsubscribe", -1, Family::Pubsub, punsubscribe, &[SUBSCRIBES])
        .about(
            "Unsubscribes from the given patterns, or from all.",
            "O(N * log(S)) for N patterns with S subscribers each",
        )
        .args(&[Arg::new("pattern", "pattern").optional().multiple()]),
    TableEntry::new("publish", 3, Family::Pubsub, publish, &[PUBLISHES])
        .about(
            "Publishes a message to a channel.",
            "O(R + P) for R receivers and P distinct patterns with subscribers",
        )
        .args(&[Arg::string("channel"), Arg::string("message")]),
    TableEntry::new("ssubscribe", -2, Family::Pubsub, ssubscribe, &[SUBSCRIBES])
        .keys(&[KeySpec::CHANNEL.until(-1)])
        .since("7.0.0")
        .about("Subscribes to shard channels.", "O(N) for N shard channels")
        .args(&[Arg::string("shardchannel").multiple()]),
    TableEntry::new("sunsubscribe", -1, Family::Pubsub, sunsubscribe, &[SUBSCRIBES])
        .keys(&[KeySpec::CHANNEL.until(-1)])
        .since("7.0.0")
        .about(
            "Unsubscribes from the given shard channels, or from all.",
            "O(N * log(S)) for N shard channels with S subscribers each",
        )
        .args(&[Arg::string("shardchannel").optional().multiple()]),
    TableEntry::new("spublish", 3, Family::Pubsub, spublish, &[PUBLISHES])
        .keys(&[KeySpec::CHANNEL])
        .since("7.0.0")
        .about("Sends a message to the subscribers of a shard channel.", "O(R) for R receivers")
        .args(&[Arg::string("shardchannel"), Arg::string("message")]),
    TableEntry::container("pubsub", Family::Pubsub, "Reports channels and their subscribers.").since("2.8.0"),
    TableEntry::new("pubsub|channels", -2, Family::Pubsub, channels, &[REPORTS])
        .since("2.8.0")
        .about(
            "Lists the channels that have subscribers.",
            "O(N) comparisons with the pattern for N channels with subscribers",
        )
        .args(&[Arg::new("pattern", "pattern").optional()]),
    TableEntry::help("pubsub|help", Family::Pubsub, help).since("6.2.0"),
    TableEntry::new("pubsub|numpat", 2, Family::Pubsub, numpat, &[REPORTS])
        .since("2.8.0")
        .about("Counts the patterns that have subscribers.", "O(1)"),
    TableEntry::new("pubsub|numsub", -2, Family::Pubsub, numsub, &[REPORTS])
        .since("2.8.0")
        .about("Counts the subscribers of channels.", "O(N) for N channels in the command")
        .args(&[Arg::string("channel").optional().multiple()]),
    TableEntry::new("pubsub|shardchannels", -2, Family::Pubsub, shardchannels, &[REPORTS])
        .since("7.0.0")
        .about(
            "Lists the shard channels that have subscribers.",
            "O(N) comparisons with the pattern for N shard channels with subscribers",
        )
        .args(&[Arg::new("pattern", "pattern").optional()]),
    TableEntry::new("pubsub|shardnumsub", -2, Family::Pubsub, shardnumsub, &[REPORTS])
        .since("7.0.0")
        .about("Counts the subscribers of shard channels.", "O(N) for N shard channels in the command")
        .args(&[Arg::string("shardchannel").optional().multiple()]),
];

const REPORTS: Flags = Flags::of(&[PUBSUB, ANY_STATE, NO_DATA]);
const PUBLISHES: Flags = Flags::of(&[PUBSUB, ANY_STATE, FAST, MAY_REPLICATE, NO_DATA]);
const SUBSCRIBES: Flags = Flags::of(&[PUBSUB, CONTROL, NO_DATA]);

/// `SUBSCRIBE channel [channel ...]`
fn subscribe(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    subscribe_to(ctx, args, Subscription::Channel, "subscribe")
}

/// `PSUBSCRIBE pattern [pattern ...]`
fn psubscribe(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    subscribe_to(ctx, args, Subscription::Pattern, "psubscribe")
}

/// `SSUBSCRIBE shardchannel [shardchannel ...]`
fn ssubscribe(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    subscribe_to(ctx, args, Subscription::Shard, "ssubscribe")
}

/// `UNSUBSCRIBE [channel ...]`
fn unsubscribe(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    unsubscribe_from(ctx, args, Subscription::Channel, "unsubscribe")
}

/// `PUNSUBSCRIBE [pattern ...]`
fn punsubscribe(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    unsubscribe_from(ctx, args, Subscription::Pattern, "punsubscribe")
}

/// `SUNSUBSCRIBE [shardchannel ...]`
fn sunsubscribe(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    unsubscribe_from(ctx, args, Subscription::Shard, "sunsubscribe")
}

fn subscribe_to(ctx: &mut Ctx<'_>, args: Args<'_, '_>, subscription: Subscription, kind: &str) -> Outcome {
    for name in args.iter().skip(1) {
        if subscription.of(ctx.session).insert(name.into()) {
            ctx.node.clients.pubsub.index(subscription).add(name.into(), ctx.session.id);
        }
        ctx.node.note_subscription(ctx.session, (subscription, name), args.get(0));
        confirm(ctx, subscription, kind, Some(name));
    }
    ctx.session.kind = SessionKind::Pubsub;
    Ok(())
}

fn unsubscribe_from(
    ctx: &mut Ctx<'_>,
    args: Args<'_, '_>,
    subscription: Subscription,
    kind: &str,
) -> Outcome {
    let names: Vec<Box<[u8]>> = if args.len() > 1 {
        args.iter().skip(1).map(Into::into).collect()
    } else {
        subscriptions(ctx, subscription)
    };
    for name in &names {
        remove_subscription(ctx, subscription, name);
        confirm(ctx, subscription, kind, Some(name));
    }
    if names.is_empty() {
        confirm(ctx, subscription, kind, None);
    }
    if !ctx.session.is_subscribed() {
        ctx.session.kind = SessionKind::Normal;
    }
    Ok(())
}

fn subscriptions(ctx: &mut Ctx<'_>, subscription: Subscription) -> Vec<Box<[u8]>> {
    subscription.of(ctx.session).iter().cloned().collect()
}

fn remove_subscription(ctx: &mut Ctx<'_>, subscription: Subscription, name: &[u8]) {
    if subscription.of(ctx.session).remove(name) {
        ctx.node.clients.pubsub.index(subscription).remove(name, ctx.session.id);
        ctx.node.note_subscription(ctx.session, (subscription, name), None);
    }
}

fn confirm(ctx: &mut Ctx<'_>, subscription: Subscription, kind: &str, name: Option<&[u8]>) {
    let count = match subscription {
        Subscription::Shard => ctx.session.shard_channels.len(),
        Subscription::Channel | Subscription::Pattern => ctx.session.subscriptions(),
    };
    let start = ctx.out.len();
    tanist_connection::subscriber::confirm(kind, name, count, &mut ctx.reply());
    // Confirmations are pushes, so `CLIENT REPLY OFF` does not suppress them.
    if ctx.session.reply_mode != ReplyMode::On && !ctx.in_transaction {
        ctx.session.pushes.extend(ctx.out.drain(start..));
    }
}

/// Removes all subscriptions of the session without confirmations (`RESET`).
pub(crate) fn unsubscribe_all(ctx: &mut Ctx<'_>) {
    for subscription in Subscription::ALL {
        for name in subscriptions(ctx, subscription) {
            remove_subscription(ctx, subscription, &name);
        }
    }
    ctx.session.kind = SessionKind::Normal;
}

/// Sends a message of a log to no client: it was sent before the restart or on the bus, or is an outdated hello.
fn ignore_replayed(ctx: &mut Ctx<'_>) -> Outcome {
    ctx.reply().int(0);
    Ok(())
}

/// `PUBLISH channel message`. A replica in a cluster gets the messages of its primary on the bus.
///
/// The hello of a sentinel stays on this node. It describes the present, but a log can arrive any time later. Sentinels
/// publish on each node themselves.
fn publish(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (channel, payload) = (args.at(1), args.at(2));
    let is_hello = channel == HELLO_CHANNEL.as_bytes() && ctx.node.cluster.is_none();
    if ctx.node.log.is_replaying || ctx.session.is_primary() && (is_hello || ctx.node.cluster.is_some()) {
        return ignore_replayed(ctx);
    }
    if channel == STATE_CHANNEL.as_bytes() && !ctx.session.is_primary() {
        return Err(Error::fixed("NOPERM Only the node itself publishes on this channel"));
    }
    if is_hello {
        ctx.node.handle_hello(ctx.session, payload, ctx.now, ctx.outs);
    }
    let mut receivers = ctx.session.own_messages(channel, payload);
    receivers += ctx.node.clients.publish(channel, payload, ctx.outs);
    let is_logged = !is_hello && relay(ctx, args);
    if let Some(cluster) = &mut ctx.node.cluster {
        let serves_proxies = is_logged && !cluster.core.has_left(CHANNEL_SLOT);
        let audience = if serves_proxies { Audience::ClusterAndLog } else { Audience::Cluster };
        if !serves_proxies {
            ctx.node.proxied.unlogged.note(channel, ctx.now.mono);
        }
        // A proxy repeats the command if its entry is lost, so the message must wait for that, too.
        let needs_own_entry = ctx.in_transaction || ctx.session.is_routed();
        cluster.outbox.push(audience, channel, payload, (!needs_own_entry).then_some(ctx.session.last_write));
    }
    ctx.reply().int(receivers as i64);
    Ok(())
}

/// `SPUBLISH shardchannel message`
fn spublish(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if ctx.node.log.is_replaying {
        return ignore_replayed(ctx);
    }
    let (channel, payload) = (args.at(1), args.at(2));
    let mut receivers = ctx.session.own_shard_messages(channel, payload);
    receivers += ctx.node.clients.publish_in_shard(channel, payload, ctx.outs);
    // The messages of a primary reach the other nodes in its log.
    let needs_bus = ctx.node.is_replica() && !ctx.session.is_primary();
    if let Some(cluster) = &mut ctx.node.cluster {
        if needs_bus {
            cluster.core.publish(Audience::Shard, channel, payload, ctx.now);
        }
        if ctx.node.config.cluster_slot_stats_enabled {
            let bytes_out = (receivers * message(Proto::Resp2, "smessage", channel, payload).len()) as u64;
            cluster.slot_loads.add(HashSlot::of(channel), SlotLoad { bytes_out, ..SlotLoad::default() });
        }
    }
    relay(ctx, args);
    ctx.reply().int(receivers as i64);
    Ok(())
}

/// Logs the message for subscribers on replicas. It changes no data. Returns whether it is logged.
fn relay(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> bool {
    // Only the hello of a sentinel passes a pause, during which the offset must not change.
    let is_paused = ctx.node.clients.pause.is_some() && ctx.session.is_only_sentinel();
    let is_logged = ctx.node.log.records_changes() && !ctx.node.is_log_frozen() && !is_paused;
    if is_logged {
        ctx.node.log.rewritten = true;
        // Messages belong to no database, but Redis logs a `SELECT` of the sender's.
        ctx.node.log.effects.add(
            ctx.session.db,
            &[args.at(0), args.at(1), args.at(2)],
            &ctx.node.log.request,
        );
    }
    is_logged
}

/// `PUBSUB CHANNELS [pattern]`
fn channels(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let names = ctx.node.clients.pubsub.channels.keys().cloned().collect();
    list(ctx, args, names)
}

/// `PUBSUB SHARDCHANNELS [pattern]`
fn shardchannels(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let names = ctx.node.clients.pubsub.shard_channels.keys().cloned().collect();
    list(ctx, args, names)
}

fn list(ctx: &mut Ctx<'_>, args: Args<'_, '_>, mut names: Vec<Box<[u8]>>) -> Outcome {
    if args.len() > 3 {
        return Err(ctx.arity_error());
    }
    names.retain(|name| {
        args.get(2).map_or(**name != *STATE_CHANNEL.as_bytes(), |pattern| covers(pattern, name))
    });
    let mut reply = ctx.reply();
    reply.array(names.len());
    names.iter().for_each(|name| reply.bulk(name));
    Ok(())
}

/// `PUBSUB NUMSUB [channel ...]`
fn numsub(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let counts = args.iter().skip(2).map(|c| ctx.node.clients.pubsub.channels.of(c).len()).collect();
    reply_counts(ctx, args, counts)
}

/// `PUBSUB SHARDNUMSUB [shardchannel ...]`
fn shardnumsub(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let counts = args.iter().skip(2).map(|c| ctx.node.clients.pubsub.shard_channels.of(c).len()).collect();
    reply_counts(ctx, args, counts)
}

fn reply_counts(ctx: &mut Ctx<'_>, args: Args<'_, '_>, counts: Vec<usize>) -> Outcome {
    let mut reply = ctx.reply();
    reply.array(counts.len() * 2);
    for (name, count) in args.iter().skip(2).zip(counts) {
        reply.bulk(name);
        reply.int(count as i64);
    }
    Ok(())
}

/// `PUBSUB NUMPAT`
fn numpat(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let count = ctx.node.clients.pubsub.patterns.len() as i64;
    ctx.reply().int(count);
    Ok(())
}

/// `PUBSUB HELP`
fn help(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    super::reply_help(
        ctx,
        "PUBSUB",
        &[
            (
                "CHANNELS [<pattern>]",
                "List the channels that have subscribers, optionally only those that match a pattern.",
            ),
            ("NUMPAT", "Count the patterns that have subscribers."),
            ("NUMSUB [<channel> ...]", "Count the subscribers of each channel, without pattern subscribers."),
            ("SHARDCHANNELS [<pattern>]", "List the shard channels that have subscribers."),
            ("SHARDNUMSUB [<shardchannel> ...]", "Count the subscribers of each shard channel."),
        ],
    )
}

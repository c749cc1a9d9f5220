//! Publish and subscribe commands.

use crate::clients::pubsub::{message, pattern_message};
use crate::clients::session::{ReplyMode, SessionKind};
use crate::context::Ctx;
use crate::error::Outcome;
use crate::output::Output;
use tanist_protocol::HELLO_CHANNEL;
use tanist_resp::Args;

/// Type of subscription.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Family {
    Channel,
    Pattern,
    Shard,
}

/// `SUBSCRIBE channel [channel ...]`
pub(crate) fn subscribe(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    subscribe_to(ctx, args, Family::Channel, "subscribe")
}

/// `PSUBSCRIBE pattern [pattern ...]`
pub(crate) fn psubscribe(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    subscribe_to(ctx, args, Family::Pattern, "psubscribe")
}

/// `SSUBSCRIBE shardchannel [shardchannel ...]`
pub(crate) fn ssubscribe(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    subscribe_to(ctx, args, Family::Shard, "ssubscribe")
}

/// `UNSUBSCRIBE [channel ...]`
pub(crate) fn unsubscribe(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    unsubscribe_from(ctx, args, Family::Channel, "unsubscribe")
}

/// `PUNSUBSCRIBE [pattern ...]`
pub(crate) fn punsubscribe(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    unsubscribe_from(ctx, args, Family::Pattern, "punsubscribe")
}

/// `SUNSUBSCRIBE [shardchannel ...]`
pub(crate) fn sunsubscribe(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    unsubscribe_from(ctx, args, Family::Shard, "sunsubscribe")
}

fn subscribe_to(ctx: &mut Ctx<'_>, args: Args<'_, '_>, family: Family, kind: &str) -> Outcome {
    for name in args.iter().skip(1) {
        let id = ctx.session.id;
        let (session, pubsub) = (&mut *ctx.session, &mut ctx.node.clients.pubsub);
        match family {
            Family::Channel if session.channels.insert(name.into()) => pubsub.subscribe(id, name),
            Family::Pattern if session.patterns.insert(name.into()) => pubsub.pattern_subscribe(id, name),
            Family::Shard if session.shard_channels.insert(name.into()) => pubsub.shard_subscribe(id, name),
            _ => {}
        }
        confirm(ctx, family, kind, Some(name));
    }
    ctx.session.kind = SessionKind::Pubsub;
    Ok(())
}

fn unsubscribe_from(ctx: &mut Ctx<'_>, args: Args<'_, '_>, family: Family, kind: &str) -> Outcome {
    let names: Vec<Box<[u8]>> = if args.len() > 1 {
        args.iter().skip(1).map(Into::into).collect()
    } else {
        subscriptions(ctx, family)
    };
    for name in &names {
        remove_subscription(ctx, family, name);
        confirm(ctx, family, kind, Some(name));
    }
    if names.is_empty() {
        confirm(ctx, family, kind, None);
    }
    if !ctx.session.is_subscribed() {
        ctx.session.kind = SessionKind::Normal;
    }
    Ok(())
}

fn subscriptions(ctx: &Ctx<'_>, family: Family) -> Vec<Box<[u8]>> {
    let set = match family {
        Family::Channel => &ctx.session.channels,
        Family::Pattern => &ctx.session.patterns,
        Family::Shard => &ctx.session.shard_channels,
    };
    set.iter().cloned().collect()
}

fn remove_subscription(ctx: &mut Ctx<'_>, family: Family, name: &[u8]) {
    let id = ctx.session.id;
    let (session, pubsub) = (&mut *ctx.session, &mut ctx.node.clients.pubsub);
    match family {
        Family::Channel if session.channels.remove(name) => pubsub.unsubscribe(id, name),
        Family::Pattern if session.patterns.remove(name) => pubsub.pattern_unsubscribe(id, name),
        Family::Shard if session.shard_channels.remove(name) => pubsub.shard_unsubscribe(id, name),
        _ => {}
    }
}

fn confirm(ctx: &mut Ctx<'_>, family: Family, kind: &str, name: Option<&[u8]>) {
    let count = match family {
        Family::Shard => ctx.session.shard_channels.len(),
        Family::Channel | Family::Pattern => ctx.session.subscriptions(),
    };
    let start = ctx.out.len();
    let mut reply = ctx.reply();
    reply.push(3);
    reply.bulk(kind.as_bytes());
    match name {
        Some(name) => reply.bulk(name),
        None => reply.null(),
    }
    reply.int(count as i64);
    // Confirmations are pushes, so `CLIENT REPLY OFF` does not suppress them.
    if ctx.session.reply_mode != ReplyMode::On && !ctx.in_transaction {
        ctx.node.clients.after_reply.extend(ctx.out.drain(start..));
    }
}

/// Removes all subscriptions of the session without confirmations (`RESET`).
pub(crate) fn unsubscribe_all(ctx: &mut Ctx<'_>) {
    for family in [Family::Channel, Family::Pattern, Family::Shard] {
        for name in subscriptions(ctx, family) {
            remove_subscription(ctx, family, &name);
        }
    }
    ctx.session.kind = SessionKind::Normal;
}

/// Sends a message of the append-only file to no client: it was sent before the restart.
fn ignore_replayed(ctx: &mut Ctx<'_>) -> Outcome {
    ctx.reply().int(0);
    Ok(())
}

/// `PUBLISH channel message`
pub(crate) fn publish(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if ctx.node.log.is_replaying {
        return ignore_replayed(ctx);
    }
    let (channel, payload) = (args.at(1), args.at(2));
    if channel == HELLO_CHANNEL.as_bytes() {
        ctx.node.handle_hello(ctx.session, payload, ctx.now, ctx.outs);
    }
    let mut receivers = own_messages(ctx, channel, payload);
    receivers += ctx.node.clients.publish(channel, payload, ctx.outs);
    relay(ctx, args);
    ctx.reply().int(receivers as i64);
    Ok(())
}

/// `SPUBLISH shardchannel message`
pub(crate) fn spublish(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if ctx.node.log.is_replaying {
        return ignore_replayed(ctx);
    }
    let (channel, payload) = (args.at(1), args.at(2));
    let mut receivers = 0;
    if ctx.session.shard_channels.contains(channel) {
        let message = message(ctx.session.proto, "smessage", channel, payload);
        ctx.node.clients.after_reply.extend(message);
        receivers += 1;
    }
    if let Some(ids) = ctx.node.clients.pubsub.shard_channels.get(channel) {
        for s in ids.iter().filter_map(|&id| ctx.node.clients.sessions.get(id)) {
            ctx.outs
                .push(Output::Send { session: s.id, bytes: message(s.proto, "smessage", channel, payload) });
            receivers += 1;
        }
    }
    relay(ctx, args);
    ctx.reply().int(receivers);
    Ok(())
}

/// Logs the message for subscribers on replicas. It changes no data.
fn relay(ctx: &mut Ctx<'_>, args: Args<'_, '_>) {
    if ctx.node.log.records_changes(&ctx.node.repl) && !ctx.node.is_log_frozen() {
        ctx.node.log.rewritten = true;
        // Messages belong to no database, but Redis logs a `SELECT` of the sender's.
        ctx.node.log.effects.add(ctx.session.db, &[args.at(0), args.at(1), args.at(2)]);
    }
}

/// Queues the message for the publishing session itself, if it is subscribed: [`Clients::publish`] does not see
/// that session. The message follows the reply of its command or transaction. Returns the number of messages.
pub(crate) fn own_messages(ctx: &mut Ctx<'_>, channel: &[u8], payload: &[u8]) -> usize {
    let mut count = 0;
    if ctx.session.channels.contains(channel) {
        ctx.node.clients.after_reply.extend(message(ctx.session.proto, "message", channel, payload));
        count += 1;
    }
    for pattern in &ctx.session.patterns {
        if tanist_text::glob::matches(pattern, channel) {
            ctx.node.clients.after_reply.extend(pattern_message(
                ctx.session.proto,
                pattern,
                channel,
                payload,
            ));
            count += 1;
        }
    }
    count
}

/// `PUBSUB CHANNELS [pattern]`
pub(crate) fn channels(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let names = ctx.node.clients.pubsub.channels.keys().cloned().collect();
    list(ctx, args, names)
}

/// `PUBSUB SHARDCHANNELS [pattern]`
pub(crate) fn shardchannels(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let names = ctx.node.clients.pubsub.shard_channels.keys().cloned().collect();
    list(ctx, args, names)
}

fn list(ctx: &mut Ctx<'_>, args: Args<'_, '_>, mut names: Vec<Box<[u8]>>) -> Outcome {
    if args.len() > 3 {
        return Err(ctx.arity_error());
    }
    if let Some(pattern) = args.get(2) {
        names.retain(|name| tanist_text::glob::matches(pattern, name));
    }
    names.sort_unstable();
    let mut reply = ctx.reply();
    reply.array(names.len());
    names.iter().for_each(|name| reply.bulk(name));
    Ok(())
}

/// `PUBSUB NUMSUB [channel ...]`
pub(crate) fn numsub(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let counts =
        args.iter().skip(2).map(|c| ctx.node.clients.pubsub.channels.get(c).map_or(0, Vec::len)).collect();
    reply_counts(ctx, args, counts)
}

/// `PUBSUB SHARDNUMSUB [shardchannel ...]`
pub(crate) fn shardnumsub(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let counts = args
        .iter()
        .skip(2)
        .map(|c| ctx.node.clients.pubsub.shard_channels.get(c).map_or(0, Vec::len))
        .collect();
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
pub(crate) fn numpat(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let count = ctx.node.clients.pubsub.patterns.len() as i64;
    ctx.reply().int(count);
    Ok(())
}

/// `PUBSUB HELP`
pub(crate) fn help(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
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

//! `WAIT` and `WAITAOF`: clients that wait until replicas have acknowledged their writes.

use crate::clients::session::{DISCARDED, SessionId, Waiting};
use crate::commands::prelude::*;
use crate::log::file::Stage;
use crate::replication::{Waiter, write_count};
use tanist_replication::Rule;
use tanist_types::{LogPos, Mono};

/// `WAIT numreplicas timeout`
pub(super) fn wait(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if ctx.node.is_replica() {
        return Err(Error::new(
            "ERR WAIT cannot be used with replica instances. Please also note that if a replica is configured to be \
             writable (which is not the default) writes to replicas are just local and are not propagated.",
        ));
    }
    let replicas = integer(args.at(1))?;
    let until = ctx.milliseconds(args.at(2))?;
    let pos = last_write(ctx)?;
    let replicas = u32::try_from(replicas.max(0)).unwrap_or(u32::MAX);
    block(ctx, Rule::Received { pos, replicas }, until);
    Ok(())
}

/// `WAITAOF numlocal numreplicas timeout`
pub(super) fn waitaof(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let local = integer(args.at(1))?;
    let replicas = integer(args.at(2))?;
    let until = ctx.milliseconds(args.at(3))?;
    if !(0..=1).contains(&local) {
        return Err(Error::new("ERR value is out of range, value must between 0 and 1"));
    }
    if replicas < 0 {
        return Err(Error::new("ERR value is out of range, must be positive"));
    }
    if ctx.node.is_replica() {
        return Err(Error::new(
            "ERR WAITAOF cannot be used with replica instances. Please also note that writes to replicas are just \
             local and are not propagated.",
        ));
    }
    if local > 0 && ctx.node.log.file.stage == Stage::Off {
        return Err(Error::new(
            "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.",
        ));
    }
    let pos = last_write(ctx)?;
    let replicas = u32::try_from(replicas).unwrap_or(u32::MAX);
    block(ctx, Rule::Fsynced { pos, local: local > 0, replicas }, until);
    Ok(())
}

/// The end of the session's last write. Fails if this node has been a replica since, and has replaced that log.
fn last_write(ctx: &Ctx<'_>) -> Result<LogPos, Error> {
    // The writes of the running transaction or script are logged after it, so no copy has them.
    if !ctx.node.log.effects.is_empty() {
        return Ok(LogPos(ctx.node.log.end().0 + 1));
    }
    Some(ctx.session.last_write).filter(|pos| *pos != DISCARDED).ok_or(Error::UNBLOCKED)
}

fn integer(text: &[u8]) -> Result<i64, Error> {
    tanist_resp::number::parse_i64(text).ok_or(Error::NOT_AN_INTEGER)
}

fn block(ctx: &mut Ctx<'_>, rule: Rule, until: Option<Mono>) {
    let (local, acks) = ctx.node.repl.progress(&ctx.node.log);
    if ctx.in_transaction || rule.met(local, acks.iter().copied()) {
        let count = rule.count(local, acks.into_iter());
        write_count(&mut ctx.reply(), &rule, count);
        return;
    }
    ctx.session.waiting = Some(Waiting::Blocked { until });
    let proto = ctx.session.proto;
    if let Some(primary) = ctx.node.repl.role.primary_mut() {
        primary.waiters.add(Waiter { session: ctx.session.id, proto, rule, until });
    }
    ctx.node.request_acks();
    if let Rule::Fsynced { local: true, .. } = rule {
        let node = &mut *ctx.node;
        node.log.sync_file(&node.config, &node.saving, ctx.now, ctx.outs);
    }
}

/// Ends the wait of another client, as its timeout would, or with an error. Returns whether it waited for replicas.
pub(crate) fn unblock(ctx: &mut Ctx<'_>, id: SessionId, error: Option<&Error>) -> bool {
    let node = &mut *ctx.node;
    let Some(waiter) = node.repl.take_waiter(id) else { return false };
    let mut bytes = Vec::new();
    let mut reply = Reply::new(&mut bytes, waiter.proto);
    if let Some(error) = error {
        node.stats.count_error(error.code());
        reply.error(error.text());
    } else {
        let (local, acks) = node.repl.progress(&node.log);
        write_count(&mut reply, &waiter.rule, waiter.rule.count(local, acks.into_iter()));
    }
    node.clients.release(id, &bytes, ctx.outs);
    true
}

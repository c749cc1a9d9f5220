//! `FAILOVER`: transfers the primary's role to a replica.

use crate::commands::prelude::*;
use crate::output::LogLevel;
use crate::replication::CatchUp;
use std::time::Duration;
use tanist_replication::{Address, LinkPhase};

/// `FAILOVER [TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]`
pub(super) fn failover(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if args.len() == 2 && args.at(1).eq_ignore_ascii_case(b"abort") {
        if !ctx.node.repl.role.failover_runs() {
            return Err(Error::new("ERR No failover in progress."));
        }
        ctx.node.end_failover("aborted by request", ctx.now, ctx.outs);
        ctx.reply().ok();
        return Ok(());
    }
    let (target, force, timeout) = options(args)?;
    if ctx.node.repl.needs_confirmation(&ctx.node.log) {
        return Err(super::MEMBER);
    }
    if ctx.node.repl.role.failover_runs() {
        return Err(Error::new("ERR FAILOVER already in progress."));
    }
    if ctx.node.is_replica() {
        return Err(Error::new("ERR FAILOVER is not valid when server is a replica."));
    }
    if ctx.node.repl.replicas.links.attached().next().is_none() {
        return Err(Error::new("ERR FAILOVER requires connected replicas."));
    }
    if force && (timeout.is_none() || target.is_none()) {
        return Err(Error::new(
            "ERR FAILOVER with force option requires both a timeout and target HOST and IP.",
        ));
    }
    if let Some(target) = &target {
        let online = ctx
            .node
            .repl
            .replicas
            .links
            .lines(ctx.now.mono)
            .find(|l| (l.ip, l.port) == (&target.host, target.port));
        match online.map(|l| l.phase) {
            None => return Err(Error::new("ERR FAILOVER target HOST and PORT is not a replica.")),
            Some(LinkPhase::Online) => {}
            Some(_) => return Err(Error::new("ERR FAILOVER target replica is not online.")),
        }
    }
    let until = timeout.map(|t| ctx.now.mono + t);
    ctx.log(LogLevel::Notice, "FAILOVER requested.");
    if !ctx.node.repl.replicas.have_all(&ctx.node.log) {
        ctx.node.request_acks();
    }
    if let Some(primary) = ctx.node.repl.role.primary_mut() {
        primary.failover = Some(CatchUp { target, until, force });
    }
    ctx.reply().ok();
    // The effects of a transaction are not in the log yet: the next tick continues.
    if !ctx.in_transaction {
        ctx.node.failover_tick(ctx.now, ctx.outs);
    }
    Ok(())
}

type Options = (Option<Address>, bool, Option<Duration>);

fn options(args: Args<'_, '_>) -> Result<Options, Error> {
    let (mut target, mut force, mut timeout) = (None, false, None);
    let mut i = 1;
    while i < args.len() {
        let word = args.at(i);
        let left = args.len() - i - 1;
        if word.eq_ignore_ascii_case(b"timeout") && left >= 1 && timeout.is_none() {
            let millis = tanist_resp::number::parse_i64(args.at(i + 1)).ok_or(Error::NOT_AN_INTEGER)?;
            if millis <= 0 {
                return Err(Error::new("ERR FAILOVER timeout must be greater than 0"));
            }
            timeout = Some(Duration::from_millis(millis as u64));
            i += 2;
        } else if word.eq_ignore_ascii_case(b"to") && left >= 2 && target.is_none() {
            tanist_resp::number::parse_i64(args.at(i + 2)).ok_or(Error::NOT_AN_INTEGER)?;
            target = Some(Address::from_arguments(args.at(i + 1), args.at(i + 2))?);
            i += 3;
        } else if word.eq_ignore_ascii_case(b"force") && !force {
            force = true;
            i += 1;
        } else {
            return Err(Error::SYNTAX);
        }
    }
    Ok((target, force, timeout))
}

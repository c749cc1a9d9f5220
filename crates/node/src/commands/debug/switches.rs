//! `DEBUG` switches that test suites use. Switches for features that this server lacks (forking, the bus of
//! Redis, fixed reply buffers, hash table resizing) are accepted without effect.

use crate::commands::prelude::*;
use tanist_types::ReplId;

/// Ignored subcommands with one argument, which is not checked, as in Redis.
const WITHOUT_EFFECT: [&[u8]; 11] = [
    b"aof-flush-sleep",
    b"client-enforce-reply-list",
    b"close-cluster-link-on-packet-drop",
    b"dict-resizing",
    b"disable-cluster-random-ping",
    b"disable-cluster-reconnection",
    b"drop-cluster-packet-filter",
    b"force-free-primary-async",
    b"force-tls-write-error",
    b"hashtable-can-abort-shrink",
    b"pause-after-fork",
];

/// Whether `name` (lower case) is an ignored subcommand.
pub(super) fn has_no_effect(name: &[u8]) -> bool {
    WITHOUT_EFFECT.contains(&name)
}

/// `DEBUG SET-ACTIVE-EXPIRE 0|1`
pub(super) fn set_active_expire(ctx: &mut Ctx<'_>, value: &[u8]) -> Outcome {
    ctx.node.debug.active_expire = parse_int(value).unwrap_or(0) != 0;
    ctx.reply().ok();
    Ok(())
}

/// `DEBUG SET-DISABLE-DENY-SCRIPTS 0|1`: 1 lets scripts run every command.
pub(super) fn set_scripts_unrestricted(ctx: &mut Ctx<'_>, value: &[u8]) -> Outcome {
    ctx.node.debug.scripts_unrestricted = parse_int(value).unwrap_or(0) != 0;
    ctx.reply().ok();
    Ok(())
}

/// `DEBUG SET-SKIP-CHECKSUM-VALIDATION 0|1`: 1 accepts payloads with wrong checksums, to test corrupted ones.
pub(super) fn set_skip_checksums(ctx: &mut Ctx<'_>, value: &[u8]) -> Outcome {
    ctx.node.debug.skip_checksums = parse_int(value).unwrap_or(0) != 0;
    ctx.reply().ok();
    Ok(())
}

/// `DEBUG PAUSE-CRON 0|1`: 1 stops all timed tasks: expiry, idle timeouts, save points, signals.
pub(super) fn pause_cron(ctx: &mut Ctx<'_>, value: &[u8]) -> Outcome {
    ctx.node.debug.cron_paused = parse_int(value).unwrap_or(0) != 0;
    ctx.reply().ok();
    Ok(())
}

/// `DEBUG QUICKLIST-PACKED-THRESHOLD size`: checked but ignored; large elements get no node of their own.
pub(super) fn packed_threshold(ctx: &mut Ctx<'_>, size: &[u8]) -> Outcome {
    let size = std::str::from_utf8(size).ok().and_then(tanist_config::units::parse_memory);
    if size.is_none_or(|size| size >= 1 << 32) {
        return Err(Error::fixed("ERR argument must be a memory value bigger than 1 and smaller than 4gb"));
    }
    ctx.reply().ok();
    Ok(())
}

/// `DEBUG REPLYBUFFER RESIZING 0|1`, `DEBUG REPLYBUFFER PEAK-RESET-TIME NEVER|RESET|milliseconds`: checked
/// but ignored; reply buffers belong to threads.
pub(super) fn reply_buffer(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let is = |i: usize, name: &[u8]| args.at(i).eq_ignore_ascii_case(name);
    if is(2, b"peak-reset-time") {
        if !is(3, b"never") && !is(3, b"reset") {
            parse_int(args.at(3))?;
        }
    } else if !is(2, b"resizing") {
        return Err(super::unknown(args));
    }
    ctx.reply().ok();
    Ok(())
}

/// `DEBUG REPLICATE word [word ...]`: logs a command without running it. The replicas' data differs
/// afterwards.
pub(super) fn replicate(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let words: Vec<&[u8]> = args.iter().skip(2).collect();
    let known = ctx.node.prepare_one(args.skip(2)).is_known();
    if !known {
        return Err(Error::fixed("ERR DEBUG REPLICATE needs an existing command"));
    }
    super::refuse_unlogged_change(ctx)?;
    ctx.node.repl.note_change_by_debug(&ctx.node.log);
    ctx.effect(&words);
    ctx.reply().ok();
    Ok(())
}

/// `DEBUG CHANGE-REPL-ID`: gives the log a new replication id, so replicas need a full resync.
pub(super) fn change_repl_id(ctx: &mut Ctx<'_>) -> Outcome {
    if ctx.node.is_replica() || ctx.node.repl.belongs_to_group() {
        return Err(Error::fixed(
            "ERR DEBUG CHANGE-REPL-ID is not allowed on a replica or in a sentinel group",
        ));
    }
    super::refuse_on_member(ctx)?;
    let id = ReplId::random(&mut ctx.node.rng);
    ctx.node.repl.rename_history(id, &mut ctx.node.log, ctx.outs);
    ctx.reply().ok();
    Ok(())
}

//! `SCRIPT`: manages the script cache.

use super::{FLUSH_TYPE, flush_mode, kill, wrong_subcommand};
use crate::clients::session::DebugMode;
use crate::commands::prelude::*;
use crate::group::ScriptUse;
use tanist_scripting::{Purpose, sha1};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::container("script", Family::Scripting, "Manages scripts."),
    TableEntry::new("script|debug", -3, Family::Scripting, debug, &[NOSCRIPT, NO_DATA])
        .since("3.2.0")
        .about("Sets the debug mode for this connection's scripts.", "O(1)")
        .args(&[
            Arg::one_of("mode", &[Arg::word("YES"), Arg::word("SYNC"), Arg::word("NO")]),
            Arg::string("engine").optional().since("9.1.0"),
        ]),
    TableEntry::new("script|exists", -3, Family::Scripting, exists, &[NOSCRIPT, STALE, NO_DATA])
        .about("Checks which scripts are cached.", "O(N) for N scripts in the command")
        .tips(&["request_policy:all_shards", "response_policy:agg_logical_and"])
        .args(&[Arg::string("sha1").multiple()]),
    TableEntry::new("script|flush", -2, Family::Scripting, flush, &[NOSCRIPT, STALE, NO_DATA])
        .about("Removes all scripts from the cache.", "O(N) for N scripts in the cache")
        .tips(ALL_NODES)
        .args(&[FLUSH_TYPE.since("6.2.0")])
        .history(&[("6.2.0", "Takes `ASYNC` and `SYNC`.")]),
    TableEntry::help("script|help", Family::Scripting, help).since("5.0.0"),
    TableEntry::new("script|kill", 2, Family::Scripting, kill_script, &[NOSCRIPT, ALLOW_BUSY, NO_DATA])
        .about("Stops the running script, unless it has written.", "O(1)")
        .tips(&["request_policy:all_shards", "response_policy:one_succeeded"]),
    TableEntry::new("script|load", 3, Family::Scripting, load, &[NOSCRIPT, STALE, NO_DATA])
        .about("Caches a script.", "O(B) for a script of B bytes")
        .tips(ALL_NODES)
        .args(&[Arg::string("script")]),
    TableEntry::new("script|show", 3, Family::Scripting, show, &[NOSCRIPT, STALE, NO_DATA])
        .since("8.0.0")
        .about("Returns the text of a cached script.", "O(1)")
        .args(&[Arg::string("sha1")]),
];

/// `SCRIPT LOAD script`
fn load(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let found = ctx.node.scripting.scripts.load(args.at(2), false).map_err(Error::new)?;
    ctx.node.replicate_script(&found.sha, ScriptUse::Load);
    ctx.reply().bulk(&sha1::hex(&found.sha));
    Ok(())
}

/// `SCRIPT EXISTS sha1 [sha1 ...]`
fn exists(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.reply().array(args.len() - 2);
    for name in args.iter().skip(2) {
        let exists = body(ctx, name).is_some();
        ctx.reply().int(exists.into());
    }
    Ok(())
}

/// `SCRIPT SHOW sha1`
fn show(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let body = body(ctx, args.at(2)).ok_or(Error::NO_SCRIPT)?.to_vec();
    ctx.reply().bulk(&body);
    Ok(())
}

fn body<'c>(ctx: &'c Ctx<'_>, name: &[u8]) -> Option<&'c [u8]> {
    sha1::parse_hex(name).and_then(|sha| ctx.node.scripting.scripts.body(&sha))
}

/// `SCRIPT FLUSH [SYNC | ASYNC]`
fn flush(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    flush_mode(args.get(2), args.len() > 3, "ERR SCRIPT FLUSH only support SYNC|ASYNC option")?;
    ctx.node.flush_scripts();
    ctx.reply().ok();
    Ok(())
}

/// `SCRIPT KILL`
fn kill_script(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    kill(ctx, Purpose::Scripts)
}

/// `SCRIPT DEBUG YES | SYNC | NO [engine]`
fn debug(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if args.len() > 4 {
        return Err(wrong_subcommand("SCRIPT", args.at(1)));
    }
    // The debugger writes to the connection directly, so no replies may be pending.
    if !ctx.out.is_empty() || ctx.session.pending_output() > 0 {
        return Err(Error::fixed("ERR SCRIPT DEBUG must be called outside a pipeline"));
    }
    if let Some(name) = args.get(3).filter(|name| !name.eq_ignore_ascii_case(b"lua")) {
        let name = String::from_utf8_lossy(name).replace(['\r', '\n'], " ");
        return Err(Error::new(format!("ERR No scripting engine found with name '{name}' to enable debug")));
    }
    let mode = match args.at(2).to_ascii_lowercase().as_slice() {
        b"no" => DebugMode::Off,
        b"yes" => DebugMode::Forked,
        b"sync" => DebugMode::Blocking,
        _ => return Err(Error::fixed("ERR Use SCRIPT DEBUG YES/SYNC/NO")),
    };
    if mode != DebugMode::Off && ctx.watch.debug_link().is_none() {
        return Err(Error::fixed("ERR scripts cannot be debugged over this connection"));
    }
    ctx.session.debug = mode;
    ctx.reply().ok();
    Ok(())
}

/// `SCRIPT HELP`
fn help(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    reply_help(
        ctx,
        "SCRIPT",
        &[
            ("DEBUG (YES|SYNC|NO) [<engine>]", "Set the debug mode for this connection's scripts."),
            ("EXISTS <sha1> [<sha1> ...]", "Check which of the scripts are cached."),
            ("FLUSH [ASYNC|SYNC]", "Remove all scripts from the cache."),
            ("KILL", "Stop the running script, unless it has written."),
            ("LOAD <script>", "Cache a script without running it."),
            ("SHOW <sha1>", "Return the text of a cached script."),
        ],
    )
}

//! `EVAL`, `EVALSHA`, `FCALL` and their read-only variants.

use crate::clients::session::DebugMode;
use crate::commands::prelude::*;
use crate::dispatch::script::{debug, run};
use crate::group::ScriptUse;
use crate::scripting::{Rules, Script, ScriptSlots};
use tanist_scripting::{Debugger, Engine, Flags as ScriptFlags, FunctionRef, Purpose, ScriptResponse, sha1};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("eval", -3, Family::Scripting, eval, &[RUNS_CODE, MAY_REPLICATE])
        .keys(&[KeySpec::READ_UPDATE
            .at(2)
            .counted()
            .notes("The code may read and change each key that it is given")])
        .about("Runs a Lua script.", SCRIPT_COMPLEXITY)
        .args(&[Arg::string("script"), NUMKEYS, SCRIPT_KEYS, SCRIPT_ARGS]),
    TableEntry::new("eval_ro", -3, Family::Scripting, eval_ro, &[RUNS_CODE, READONLY])
        .keys(&[KeySpec::READ.at(2).counted().notes("The code may read each key that it is given")])
        .since("7.0.0")
        .about("Runs a read-only Lua script.", SCRIPT_COMPLEXITY)
        .args(&[Arg::string("script"), NUMKEYS, SCRIPT_KEYS, SCRIPT_ARGS]),
    TableEntry::new("evalsha", -3, Family::Scripting, evalsha, &[RUNS_CODE, MAY_REPLICATE])
        .keys(&[KeySpec::READ_UPDATE.at(2).counted()])
        .about("Runs a cached Lua script, given by its SHA-1 digest.", SCRIPT_COMPLEXITY)
        .args(&[Arg::string("sha1"), NUMKEYS, SCRIPT_KEYS, SCRIPT_ARGS]),
    TableEntry::new("evalsha_ro", -3, Family::Scripting, evalsha_ro, &[RUNS_CODE, READONLY])
        .keys(&[KeySpec::READ.at(2).counted()])
        .since("7.0.0")
        .about("Runs a cached read-only Lua script.", SCRIPT_COMPLEXITY)
        .args(&[Arg::string("sha1"), NUMKEYS, SCRIPT_KEYS, SCRIPT_ARGS]),
    TableEntry::new("fcall", -3, Family::Scripting, fcall, &[RUNS_CODE, MAY_REPLICATE])
        .keys(&[KeySpec::READ_UPDATE
            .at(2)
            .counted()
            .notes("The code may read and change each key that it is given")])
        .since("7.0.0")
        .about("Calls a function.", SCRIPT_COMPLEXITY)
        .args(&[Arg::string("function"), NUMKEYS, SCRIPT_KEYS, SCRIPT_ARGS]),
    TableEntry::new("fcall_ro", -3, Family::Scripting, fcall_ro, &[RUNS_CODE, READONLY])
        .keys(&[KeySpec::READ.at(2).counted().notes("The code may read each key that it is given")])
        .since("7.0.0")
        .about("Calls a read-only function.", SCRIPT_COMPLEXITY)
        .args(&[Arg::string("function"), NUMKEYS, SCRIPT_KEYS, SCRIPT_ARGS]),
];

const RUNS_CODE: Flags = Flags::of(&[NOSCRIPT, STALE, SKIP_MONITOR, NO_MANDATORY_KEYS, MOVABLE_KEYS]);
const SCRIPT_KEYS: Arg = KEY.optional().multiple();
const SCRIPT_ARGS: Arg = Arg::string("arg").optional().multiple();
const SCRIPT_COMPLEXITY: &str = "That of the Lua code and the commands that it calls";

/// The compiled script or function to run.
struct Target {
    purpose: Purpose,
    function: FunctionRef,
    flags: Option<ScriptFlags>,
}

/// `EVAL script numkeys [key ...] [arg ...]`
fn eval(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    by_text(ctx, args, false)
}

/// `EVAL_RO script numkeys [key ...] [arg ...]`
fn eval_ro(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    by_text(ctx, args, true)
}

/// `EVALSHA sha1 numkeys [key ...] [arg ...]`
fn evalsha(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    by_sha(ctx, args, false)
}

/// `EVALSHA_RO sha1 numkeys [key ...] [arg ...]`
fn evalsha_ro(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    by_sha(ctx, args, true)
}

/// `FCALL function numkeys [key ...] [arg ...]`
fn fcall(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    by_name(ctx, args, false)
}

/// `FCALL_RO function numkeys [key ...] [arg ...]`
fn fcall_ro(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    by_name(ctx, args, true)
}

fn by_text(ctx: &mut Ctx<'_>, args: Args<'_, '_>, read_only: bool) -> Outcome {
    if ctx.session.debug != DebugMode::Off {
        return debug(ctx, args, |ctx, debugger| run_text(ctx, args, read_only, debugger));
    }
    run_text(ctx, args, read_only, &mut None)
}

/// Runs a script given as text, with the debugger if there is one.
fn run_text(
    ctx: &mut Ctx<'_>,
    args: Args<'_, '_>,
    read_only: bool,
    debugger: &mut Option<Box<Debugger>>,
) -> Outcome {
    let keys = count_keys(args, Error::NOT_AN_INTEGER)?;
    show_monitors(ctx, args);
    let found = ctx.node.scripting.scripts.load(args.at(1), true).map_err(Error::new)?;
    ctx.node.replicate_script(&found.sha, ScriptUse::Eval);
    begin(ctx, args, keys, &script(found), read_only, debugger)
}

fn by_sha(ctx: &mut Ctx<'_>, args: Args<'_, '_>, read_only: bool) -> Outcome {
    let sha = sha1::parse_hex(args.at(1));
    if args.at(1).len() != 40 {
        return Err(Error::NO_SCRIPT);
    }
    if ctx.session.debug != DebugMode::Off {
        return Err(Error::fixed("ERR Please use EVAL instead of EVALSHA for debugging"));
    }
    let keys = count_keys(args, Error::NOT_AN_INTEGER)?;
    show_monitors(ctx, args);
    let found = sha.and_then(|sha| ctx.node.scripting.scripts.find(&sha)).ok_or(Error::NO_SCRIPT)?;
    ctx.node.replicate_script(&found.sha, ScriptUse::EvalSha);
    begin(ctx, args, keys, &script(found), read_only, &mut None)
}

fn by_name(ctx: &mut Ctx<'_>, args: Args<'_, '_>, read_only: bool) -> Outcome {
    show_monitors(ctx, args);
    let found = ctx.node.scripting.libraries.find(args.at(1));
    let (function, flags) = found.ok_or(Error::fixed("ERR Function not found"))?;
    let keys = count_keys(args, Error::fixed("ERR Bad number of keys provided"))?;
    let target = Target { purpose: Purpose::Functions, function, flags: Some(flags) };
    begin(ctx, args, keys, &target, read_only, &mut None)
}

fn script(found: tanist_scripting::Found) -> Target {
    Target { purpose: Purpose::Scripts, function: found.function, flags: found.flags }
}

/// Parses `numkeys`, the argument after the script or function.
fn count_keys(args: Args<'_, '_>, parse_error: Error) -> Result<usize, Error> {
    let n = parse_int(args.at(2)).map_err(|_| parse_error)?;
    if n > (args.len() - 3) as i64 {
        return Err(Error::fixed("ERR Number of keys can't be greater than number of args"));
    }
    usize::try_from(n).map_err(|_| Error::fixed("ERR Number of keys can't be negative"))
}

/// Shows the command to `MONITOR` clients before the script's own commands. The dispatcher leaves this to the
/// handler.
fn show_monitors(ctx: &mut Ctx<'_>, args: Args<'_, '_>) {
    if !ctx.node.clients.monitors.is_empty() {
        let (now, command) = (ctx.now, ctx.command);
        let in_transaction = ctx.in_transaction;
        ctx.node.feed_monitors(now, ctx.session, command, args, (ctx.out, ctx.outs), in_transaction);
    }
}

/// Returns the permissions of a script or function that is about to start. `flags` are those of its first line,
/// which were checked when the command was admitted.
///
/// # Errors
/// If it has no flags and the data is stale, or if it may write where that is not allowed.
fn rules(
    ctx: &mut Ctx<'_>,
    args: Args<'_, '_>,
    flags: Option<ScriptFlags>,
    read_only: bool,
) -> Result<Rules, Error> {
    let from_primary = ctx.session.is_primary();
    if flags.is_none() && ctx.node.is_stale() && !from_primary {
        return Err(ctx.node.stale_error());
    }
    let writes = flags.is_some_and(|flags| !flags.has(ScriptFlags::NO_WRITES));
    if writes && read_only {
        return Err(Error::new("ERR Can not execute a script with write flag using *_ro command."));
    }
    let slots = match flags.filter(|_| ctx.node.cluster.is_some() && !from_primary) {
        Some(flags) if flags.has(ScriptFlags::NO_CLUSTER) => {
            return Err(Error::fixed("ERR Can not run script on cluster, 'no-cluster' flag is set."));
        }
        Some(flags) if !flags.has(ScriptFlags::ALLOW_CROSS_SLOT_KEYS) => {
            ScriptSlots::One(crate::dispatch::common_slot(ctx.command, args, None)?)
        }
        _ => ScriptSlots::Any,
    };
    let needs_memory_check = !writes && !flags.is_some_and(|flags| flags.has(ScriptFlags::ALLOW_OOM));
    let out_of_memory = needs_memory_check && !from_primary && ctx.lacks_memory();
    Ok(Rules {
        read_only: read_only || flags.is_some() && !writes,
        out_of_memory,
        wrote: false,
        in_transaction: ctx.in_transaction,
        debugged: false,
        slots,
    })
}

fn begin(
    ctx: &mut Ctx<'_>,
    args: Args<'_, '_>,
    keys: usize,
    target: &Target,
    read_only: bool,
    debugger: &mut Option<Box<Debugger>>,
) -> Outcome {
    let mut rules = rules(ctx, args, target.flags, read_only)?;
    let engine = match target.purpose {
        Purpose::Scripts => ctx.node.scripting.scripts.take_engine(),
        Purpose::Functions => ctx.node.scripting.libraries.take_engine(),
    };
    let mut engine: Box<Engine> = engine.ok_or_else(|| Error::fixed("ERR a script is running"))?;
    let limit = ctx.node.config.lua_memory_limit;
    engine.set_memory_limit(if limit == 0 || ctx.session.is_primary() {
        usize::MAX
    } else {
        usize::try_from(limit).unwrap_or(usize::MAX)
    });
    if let Some(debugger) = debugger.take() {
        rules.debugged = true;
        engine.debug(debugger);
    }
    let rest = args.skip(3);
    let arguments = rest.skip(keys);
    engine.begin(target.function, rest.iter().take(keys), arguments.iter(), ctx.session.proto);
    let script = Script {
        engine,
        purpose: target.purpose,
        began: ctx.now,
        rules,
        db: ctx.session.db,
        response: ScriptResponse::Continue,
        kill: false,
    };
    run(ctx, script, args);
    Ok(())
}

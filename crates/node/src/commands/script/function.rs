//! `FUNCTION`: manages function libraries.

use super::{FLUSH_TYPE, flush_mode, kill};
use crate::commands::prelude::*;
use tanist_scripting::{Library, Purpose};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::container("function", Family::Scripting, "Manages functions.").since("7.0.0"),
    TableEntry::new("function|delete", 3, Family::Scripting, delete, &[WRITE, NOSCRIPT])
        .since("7.0.0")
        .about("Removes a library with all functions that it has registered.", "O(1)")
        .tips(ALL_SHARDS)
        .args(&[Arg::string("library-name")]),
    TableEntry::new("function|flush", -2, Family::Scripting, flush, &[WRITE, NOSCRIPT])
        .since("7.0.0")
        .about("Deletes all libraries.", "O(N) for N functions removed")
        .tips(ALL_SHARDS)
        .args(&[FLUSH_TYPE]),
    TableEntry::help("function|help", Family::Scripting, help).since("7.0.0"),
    TableEntry::new("function|kill", 2, Family::Scripting, kill_function, &[NOSCRIPT, ALLOW_BUSY, NO_DATA])
        .since("7.0.0")
        .about("Stops the running function, unless it has written.", "O(1)")
        .tips(&["request_policy:all_shards", "response_policy:one_succeeded"]),
    TableEntry::new("function|list", -2, Family::Scripting, list, &[NOSCRIPT])
        .since("7.0.0")
        .about("Lists the libraries and their functions.", "O(N) for N functions")
        .tips(UNORDERED)
        .args(&[Arg::string("library-name-pattern").option("LIBRARYNAME"), Arg::flag("WITHCODE")]),
    TableEntry::new("function|load", -3, Family::Scripting, load, &[WRITE, DENYOOM, NOSCRIPT])
        .since("7.0.0")
        .about("Loads a library.", "O(1), not counting compilation")
        .tips(ALL_SHARDS)
        .args(&[Arg::flag("REPLACE"), Arg::string("function-code")]),
    TableEntry::new("function|stats", 2, Family::Scripting, stats, &[NOSCRIPT, ALLOW_BUSY, NO_DATA])
        .since("7.0.0")
        .about("Returns the running function and the number of functions.", "O(1)")
        .tips(REPORT_OF_SHARDS),
];

/// `FUNCTION LOAD [REPLACE] code`
fn load(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let mut replace = false;
    for word in args.iter().skip(2).take(args.len() - 3) {
        if !word.eq_ignore_ascii_case(b"replace") {
            return Err(Error::new(format!("ERR Unknown option given: {}", quoted(word))));
        }
        replace = true;
    }
    let loaded = ctx.node.scripting.libraries.load(args.at(args.len() - 1), replace);
    ctx.node.log_library_output(ctx.outs);
    let name = loaded.map_err(Error::new)?;
    ctx.node.log.dirty += 1;
    ctx.reply().bulk(&name);
    Ok(())
}

/// `FUNCTION DELETE library`
fn delete(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if !ctx.node.scripting.libraries.remove(args.at(2)) {
        return Err(Error::new("ERR Library not found"));
    }
    ctx.node.log.dirty += 1;
    ctx.reply().ok();
    Ok(())
}

/// `FUNCTION FLUSH [SYNC | ASYNC]`
fn flush(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if args.len() > 3 {
        return Err(super::wrong_subcommand("FUNCTION", args.at(1)));
    }
    flush_mode(args.get(2), false, "ERR FUNCTION FLUSH only supports SYNC|ASYNC option")?;
    ctx.node.scripting.libraries.flush();
    ctx.node.log.dirty += 1;
    ctx.reply().ok();
    Ok(())
}

/// `FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE]`
fn list(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (mut pattern, mut with_code, mut i) = (None, false, 2);
    while let Some(word) = args.get(i) {
        if !with_code && word.eq_ignore_ascii_case(b"withcode") {
            with_code = true;
        } else if pattern.is_none() && word.eq_ignore_ascii_case(b"libraryname") {
            i += 1;
            let Some(given) = args.get(i) else {
                return Err(Error::new("ERR library name argument was not given"));
            };
            pattern = Some(given);
        } else {
            return Err(Error::new(format!("ERR Unknown argument {}", quoted(word))));
        }
        i += 1;
    }
    let is_selected =
        |library: &&Library| pattern.is_none_or(|p| tanist_text::glob::matches(p, &library.name));
    let mut reply = Reply::new(ctx.out, ctx.session.proto);
    reply.array(ctx.node.scripting.libraries.iter().filter(is_selected).count());
    for library in ctx.node.scripting.libraries.iter().filter(is_selected) {
        reply_library(&mut reply, library, with_code);
    }
    Ok(())
}

fn reply_library(reply: &mut Reply<'_>, library: &Library, with_code: bool) {
    reply.map(if with_code { 4 } else { 3 });
    reply.bulk(b"library_name");
    reply.bulk(&library.name);
    reply.bulk(b"engine");
    reply.bulk(b"LUA");
    reply.bulk(b"functions");
    reply.array(library.functions.len());
    for f in &library.functions {
        reply.map(3);
        reply.bulk(b"name");
        reply.bulk(&f.name);
        reply.bulk(b"description");
        match &f.description {
            Some(text) => reply.bulk(text),
            None => reply.null(),
        }
        reply.bulk(b"flags");
        reply.set(f.flags.names().count());
        f.flags.names().for_each(|name| reply.simple(name));
    }
    if with_code {
        reply.bulk(b"library_code");
        reply.bulk(&library.code);
    }
}

/// `FUNCTION STATS`
fn stats(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let suspended = ctx.node.scripting.suspended_script();
    if let Some(script) = suspended.filter(|s| s.script.purpose == Purpose::Scripts) {
        return Err(script.busy_error());
    }
    let (libraries, functions) = ctx.node.scripting.libraries.count();
    let mut reply = Reply::new(ctx.out, ctx.session.proto);
    reply.map(2);
    reply.bulk(b"running_script");
    match ctx.node.scripting.suspended_script() {
        None => reply.null(),
        Some(suspended) => {
            reply.map(3);
            reply.bulk(b"name");
            reply.bulk_str(&suspended.name);
            reply.bulk(b"command");
            reply.array(suspended.words.len());
            suspended.words.iter().for_each(|word| reply.bulk(word));
            reply.bulk(b"duration_ms");
            reply.int(suspended.running_for(ctx.now).as_millis() as i64);
        }
    }
    reply.bulk(b"engines");
    reply.map(1);
    reply.bulk(b"LUA");
    reply.map(2);
    reply.bulk(b"libraries_count");
    reply.int(libraries as i64);
    reply.bulk(b"functions_count");
    reply.int(functions as i64);
    Ok(())
}

/// `FUNCTION KILL`
fn kill_function(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    kill(ctx, Purpose::Functions)
}

/// `FUNCTION HELP`
fn help(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    reply_help(
        ctx,
        "FUNCTION",
        &[
            (
                "LOAD [REPLACE] <FUNCTION CODE>",
                "Load a library; the first line of its code contains its name.",
            ),
            ("DELETE <LIBRARY NAME>", "Delete a library."),
            ("LIST [LIBRARYNAME PATTERN] [WITHCODE]", "List the libraries and their functions."),
            ("STATS", "Return the running function and the number of functions."),
            ("KILL", "Stop the running function, unless it has written."),
            ("FLUSH [ASYNC|SYNC]", "Remove every library."),
            ("DUMP", "Return all libraries, serialized for RESTORE."),
            (
                "RESTORE <PAYLOAD> [FLUSH|APPEND|REPLACE]",
                "Load serialized libraries. FLUSH deletes all others first, REPLACE replaces those of the same name.",
            ),
        ],
    )
}

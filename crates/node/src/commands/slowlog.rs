//! `SLOWLOG` and `COMMANDLOG`: logs of slow commands, large requests and large replies.

use crate::commands::prelude::*;
use crate::stats::command_log::LogKind;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::container(
        "commandlog",
        Family::Server,
        "Manages the logs of slow commands, large requests and large replies.",
    )
    .since("8.1.0"),
    TableEntry::new("commandlog|get", 4, Family::Server, commandlog_get, &[ADMIN, ANY_STATE])
        .since("8.1.0")
        .about("Returns the latest entries of a command log.", "O(N) for N entries in the reply")
        .tips(&["request_policy:all_nodes", "nondeterministic_output"])
        .args(&[Arg::integer("count"), LOG_TYPE]),
    TableEntry::help("commandlog|help", Family::Server, commandlog_help).since("8.1.0"),
    TableEntry::new("commandlog|len", 3, Family::Server, commandlog_len, &[ADMIN, ANY_STATE, NO_DATA])
        .since("8.1.0")
        .about("Counts the entries of a command log.", "O(1)")
        .tips(&["request_policy:all_nodes", "response_policy:agg_sum", "nondeterministic_output"])
        .args(&[LOG_TYPE]),
    TableEntry::new("commandlog|reset", 3, Family::Server, commandlog_reset, &[ADMIN, ANY_STATE, NO_DATA])
        .since("8.1.0")
        .about("Clears a command log.", "O(N) for N entries")
        .tips(ALL_NODES)
        .args(&[LOG_TYPE]),
    TableEntry::container("slowlog", Family::Server, "Manages the slow log.").since("2.2.12"),
    TableEntry::new("slowlog|get", -2, Family::Server, slowlog_get, &[ADMIN, ANY_STATE])
        .since("2.2.12")
        .about("Returns the latest entries of the slow log.", "O(N) for N entries in the reply")
        .tips(&["request_policy:all_nodes", "nondeterministic_output"])
        .args(&[Arg::integer("count").optional()])
        .history(&[("4.0.0", "Shows the client's address and name.")]),
    TableEntry::help("slowlog|help", Family::Server, slowlog_help).since("6.2.0"),
    TableEntry::new("slowlog|len", 2, Family::Server, slowlog_len, &[ADMIN, ANY_STATE, NO_DATA])
        .since("2.2.12")
        .about("Counts the entries of the slow log.", "O(1)")
        .tips(&["request_policy:all_nodes", "response_policy:agg_sum", "nondeterministic_output"]),
    TableEntry::new("slowlog|reset", 2, Family::Server, slowlog_reset, &[ADMIN, ANY_STATE, NO_DATA])
        .since("2.2.12")
        .about("Clears the slow log.", "O(N) for N entries")
        .tips(ALL_NODES),
];

const LOG_TYPE: Arg =
    Arg::one_of("type", &[Arg::word("SLOW"), Arg::word("LARGE-REQUEST"), Arg::word("LARGE-REPLY")]);

/// `SLOWLOG GET [count]`
fn slowlog_get(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    match args.get(2) {
        _ if args.len() > 3 => Err(Error::new(format!(
            "ERR unknown subcommand or wrong number of arguments for '{}'. Try SLOWLOG HELP.",
            String::from_utf8_lossy(args.at(1))
        ))),
        Some(count) => get(ctx, LogKind::Slow, count),
        None => get(ctx, LogKind::Slow, b"10"),
    }
}

/// `SLOWLOG LEN`
fn slowlog_len(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    len(ctx, LogKind::Slow)
}

/// `SLOWLOG RESET`
fn slowlog_reset(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    reset(ctx, LogKind::Slow)
}

/// `COMMANDLOG GET count type`
fn commandlog_get(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let log = parse_log_kind(args.at(3))?;
    get(ctx, log, args.at(2))
}

/// `COMMANDLOG LEN type`
fn commandlog_len(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    len(ctx, parse_log_kind(args.at(2))?)
}

/// `COMMANDLOG RESET type`
fn commandlog_reset(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    reset(ctx, parse_log_kind(args.at(2))?)
}

fn parse_log_kind(word: &[u8]) -> Result<LogKind, Error> {
    match word.to_ascii_lowercase().as_slice() {
        b"slow" => Ok(LogKind::Slow),
        b"large-request" => Ok(LogKind::LargeRequest),
        b"large-reply" => Ok(LogKind::LargeReply),
        _ => Err(Error::new("ERR type should be one of the following: slow, large-request, large-reply")),
    }
}

fn get(ctx: &mut Ctx<'_>, log: LogKind, count: &[u8]) -> Outcome {
    let count = match parse_int(count) {
        Ok(-1) => usize::MAX,
        Ok(n) if n >= 0 => n as usize,
        _ => return Err(Error::new("ERR count should be greater than or equal to -1")),
    };
    let mut reply = tanist_resp::Reply::new(ctx.out, ctx.session.proto);
    let entries = &ctx.node.stats.command_logs.ring(log).entries;
    reply.array(count.min(entries.len()));
    for entry in entries.iter().take(count) {
        reply.array(6);
        reply.int(entry.id as i64);
        reply.int(entry.at.secs());
        reply.int(entry.measure as i64);
        reply.array(entry.args.len());
        for arg in &entry.args {
            reply.bulk(arg);
        }
        reply.bulk(entry.addr.as_bytes());
        reply.bulk(&entry.client);
    }
    Ok(())
}

fn len(ctx: &mut Ctx<'_>, log: LogKind) -> Outcome {
    let len = ctx.node.stats.command_logs.ring(log).entries.len();
    ctx.reply().int(len as i64);
    Ok(())
}

fn reset(ctx: &mut Ctx<'_>, log: LogKind) -> Outcome {
    ctx.node.stats.command_logs.ring(log).entries.clear();
    ctx.reply().ok();
    Ok(())
}

/// `SLOWLOG HELP`
fn slowlog_help(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    reply_help(
        ctx,
        "SLOWLOG",
        &[
            (
                "GET [<count>]",
                "Return the latest <count> entries (default 10, -1 for all): id, Unix time, microseconds, \
                 arguments, address and name of the client.",
            ),
            ("LEN", "Count the entries."),
            ("RESET", "Clear the log."),
        ],
    )
}

/// `COMMANDLOG HELP`
fn commandlog_help(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    reply_help(
        ctx,
        "COMMANDLOG",
        &[
            (
                "GET <count> <type>",
                "Return the latest <count> entries (-1 for all) of a log (slow, large-request, large-reply): id, \
                 Unix time, microseconds or bytes, arguments, address and name of the client.",
            ),
            ("LEN <type>", "Count the entries of a log."),
            ("RESET <type>", "Clear a log."),
        ],
    )
}

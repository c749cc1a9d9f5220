//! `COMMAND`: describes the command table to clients and proxies.

use crate::command::{Command, Flags, KeyAccess, KeyBegin, KeyFind, KeySpec, Subcommands};
use crate::commands::prelude::*;
use crate::keys::{self, FoundKey};
use crate::table::{CommandIndex, CommandTable};
use tanist_text::glob;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("command", -1, Family::Server, command, &[ANY_STATE, NO_DATA])
        .with_subcommands()
        .since("2.8.13")
        .about("Describes all commands.", "O(N) for N commands")
        .acl(&["connection"])
        .tips(UNORDERED),
    TableEntry::new("command|count", 2, Family::Server, count, &[ANY_STATE, NO_DATA])
        .since("2.8.13")
        .about("Counts the commands.", "O(1)")
        .acl(&["connection"]),
    TableEntry::new("command|getkeys", -3, Family::Server, getkeys, &[ANY_STATE, NO_DATA])
        .since("2.8.13")
        .about("Returns the keys in a command line.", "O(N) for N arguments")
        .acl(&["connection"])
        .args(&[Arg::string("command"), Arg::string("arg").optional().multiple()]),
    TableEntry::new("command|getkeysandflags", -3, Family::Server, getkeysandflags, &[ANY_STATE, NO_DATA])
        .since("7.0.0")
        .about("Returns the keys in a command line and how each is accessed.", "O(N) for N arguments")
        .acl(&["connection"])
        .args(&[Arg::string("command"), Arg::string("arg").optional().multiple()]),
    TableEntry::help("command|help", Family::Server, help).since("5.0.0").acl(&["connection"]),
    TableEntry::new("command|info", -2, Family::Server, info, &[ANY_STATE, NO_DATA])
        .since("2.8.13")
        .about("Describes the given commands.", "O(N) for N commands in the command")
        .acl(&["connection"])
        .tips(UNORDERED)
        .args(&[Arg::string("command-name").optional().multiple()])
        .history(&[("7.0.0", "Returns all commands if no name is given.")]),
    TableEntry::new("command|list", -2, Family::Server, list, &[ANY_STATE, NO_DATA])
        .since("7.0.0")
        .about("Lists the names of the commands.", "O(N) for N commands")
        .acl(&["connection"])
        .tips(UNORDERED)
        .args(&[Arg::one_of(
            "filterby",
            &[
                Arg::string("module-name").after("MODULE"),
                Arg::string("category").after("ACLCAT"),
                Arg::new("pattern", "pattern").after("PATTERN"),
            ],
        )
        .option("FILTERBY")]),
];

/// `COMMAND`: describes all commands.
fn command(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let (table, mut reply) = (&ctx.node.table, Reply::new(ctx.out, ctx.session.proto));
    reply.array(table.top_level().count());
    table.top_level().for_each(|(index, _)| reply_command_info(&mut reply, table, index));
    Ok(())
}

/// `COMMAND COUNT`
fn count(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let count = ctx.node.table.top_level().count();
    ctx.reply().int(count as i64);
    Ok(())
}

/// `COMMAND INFO [command ...]`
fn info(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if args.len() == 2 {
        return command(ctx, args);
    }
    let (table, mut reply) = (&ctx.node.table, Reply::new(ctx.out, ctx.session.proto));
    reply.array(args.len() - 2);
    for name in args.iter().skip(2) {
        match table.find_full(name) {
            Some(index) => reply_command_info(&mut reply, table, index),
            None => reply.null(),
        }
    }
    Ok(())
}

/// Writes the ten fields of `COMMAND INFO`.
fn reply_command_info(reply: &mut Reply<'_>, table: &CommandTable, index: CommandIndex) {
    let command = table.get(index);
    reply.array(10);
    reply.bulk_str(command.full_name);
    reply.int(i64::from(command.arity));
    reply_names(reply, &command.flags.names(), "");
    let (first, last, step) = keys::legacy_range(command);
    reply.int(first);
    reply.int(last);
    reply.int(step);
    reply_names(reply, &command.categories(), "@");
    reply.set(command.tips.len());
    for tip in command.tips {
        reply.bulk_str(tip);
    }
    reply.set(command.keys.len());
    for spec in command.keys {
        describe_keys(reply, spec);
    }
    reply.array(table.subs(index).count());
    table.subs(index).for_each(|sub| reply_command_info(reply, table, sub));
}

fn reply_names(reply: &mut Reply<'_>, words: &[&str], prefix: &str) {
    reply.set(words.len());
    for word in words {
        reply.simple(&format!("{prefix}{word}"));
    }
}

fn describe_keys(reply: &mut Reply<'_>, spec: &KeySpec) {
    reply.map(3 + usize::from(!spec.notes.is_empty()));
    if !spec.notes.is_empty() {
        reply.bulk(b"notes");
        reply.bulk_str(spec.notes);
    }
    reply.bulk(b"flags");
    let flags: Vec<&str> = std::iter::once(spec.access.name()).chain(spec.flags.iter().copied()).collect();
    reply_names(reply, &flags, "");
    reply.bulk(b"begin_search");
    describe_begin(reply, spec.begin);
    reply.bulk(b"find_keys");
    describe_find(reply, spec.find);
}

fn describe_begin(reply: &mut Reply<'_>, begin: KeyBegin) {
    let kind = match begin {
        KeyBegin::Index(_) => "index",
        KeyBegin::Keyword(..) => "keyword",
        KeyBegin::Unknown => "unknown",
    };
    type_and_spec(reply, kind);
    match begin {
        KeyBegin::Index(index) => reply_numbers(reply, &[("index", index as i64)]),
        KeyBegin::Keyword(word, from) => {
            reply.map(2);
            reply.bulk(b"keyword");
            reply.bulk_str(word);
            reply.bulk(b"startfrom");
            reply.int(from as i64);
        }
        KeyBegin::Unknown => reply.map(0),
    }
}

fn describe_find(reply: &mut Reply<'_>, find: KeyFind) {
    let kind = match find {
        KeyFind::Range { .. } => "range",
        KeyFind::Count { .. } => "keynum",
        KeyFind::Unknown => "unknown",
    };
    type_and_spec(reply, kind);
    match find {
        KeyFind::Range { last, step, limit } => {
            reply_numbers(
                reply,
                &[("lastkey", last as i64), ("keystep", step as i64), ("limit", limit as i64)],
            );
        }
        KeyFind::Count { step } => {
            reply_numbers(reply, &[("keynumidx", 0), ("firstkey", 1), ("keystep", step as i64)]);
        }
        KeyFind::Unknown => reply.map(0),
    }
}

fn type_and_spec(reply: &mut Reply<'_>, kind: &str) {
    reply.map(2);
    reply.bulk(b"type");
    reply.bulk_str(kind);
    reply.bulk(b"spec");
}

fn reply_numbers(reply: &mut Reply<'_>, pairs: &[(&str, i64)]) {
    reply.map(pairs.len());
    for (name, n) in pairs {
        reply.bulk_str(name);
        reply.int(*n);
    }
}

/// `COMMAND LIST [FILTERBY (MODULE name | ACLCAT category | PATTERN pattern)]`
fn list(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let names: Vec<&str> = match (args.len(), args.get(2), args.get(3), args.get(4)) {
        (2, ..) => ctx.node.table.offered().map(|c| c.full_name).collect(),
        (5, Some(word), Some(by), Some(what)) if word.eq_ignore_ascii_case(b"filterby") => {
            filtered(ctx, by, what)?
        }
        _ => return Err(Error::SYNTAX),
    };
    let mut reply = ctx.reply();
    reply.array(names.len());
    for name in names {
        reply.bulk_str(name);
    }
    Ok(())
}

fn filtered(ctx: &Ctx<'_>, by: &[u8], what: &[u8]) -> Result<Vec<&'static str>, Error> {
    let all = ctx.node.table.offered();
    Ok(match by.to_ascii_lowercase().as_slice() {
        b"module" => {
            let belongs =
                |c: &&Command| c.family.module().is_some_and(|module| module.name().as_bytes() == what);
            all.filter(belongs).map(|c| c.full_name).collect()
        }
        b"aclcat" => {
            let category = String::from_utf8_lossy(what).to_ascii_lowercase();
            all.filter(|c| c.in_category(&category)).map(|c| c.full_name).collect()
        }
        b"pattern" => {
            let matches = |c: &&Command| glob::matches_with(what, c.full_name.as_bytes(), true);
            all.filter(matches).map(|c| c.full_name).collect()
        }
        _ => return Err(Error::SYNTAX),
    })
}

/// `COMMAND GETKEYS command [argument ...]`
fn getkeys(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let found = keys_of(ctx, args.skip(2))?;
    let mut reply = ctx.reply();
    reply.array(found.len());
    for key in found {
        reply.bulk(args.at(key.index + 2));
    }
    Ok(())
}

/// `COMMAND GETKEYSANDFLAGS command [argument ...]`
fn getkeysandflags(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let found = keys_of(ctx, args.skip(2))?;
    let mut reply = ctx.reply();
    reply.array(found.len());
    for key in found {
        reply.array(2);
        reply.bulk(args.at(key.index + 2));
        let flags: Vec<&str> = std::iter::once(key.access.name()).chain(key.flags.iter().copied()).collect();
        reply_names(&mut reply, &flags, "");
    }
    Ok(())
}

fn keys_of(ctx: &Ctx<'_>, args: Args<'_, '_>) -> Result<Vec<FoundKey>, Error> {
    let table = &ctx.node.table;
    let invalid = Error::fixed("ERR Invalid command specified");
    let mut index = table.find(args.at(0)).ok_or(invalid.clone())?;
    if table.get(index).subcommands == Subcommands::Required
        && let Some(sub) = args.get(1)
    {
        index = table.find_sub(index, sub).ok_or(invalid)?;
    }
    let command = table.get(index);
    if command.keys.iter().all(|spec| spec.access == KeyAccess::Channel) {
        return Err(Error::fixed("ERR The command has no key arguments"));
    }
    if !command.accepts(args.len()) {
        return Err(Error::fixed("ERR Invalid number of arguments specified for command"));
    }
    match keys::find(command, args) {
        Some(found) if !found.is_empty() => Ok(found),
        // Commands without mandatory keys may have none.
        _ if command.flags.has(Flags::NO_MANDATORY_KEYS) => Ok(Vec::new()),
        _ => Err(Error::fixed("ERR Invalid arguments specified for command")),
    }
}

/// `COMMAND HELP`
fn help(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    reply_help(
        ctx,
        "COMMAND",
        &[
            ("(no subcommand)", "Describe all commands."),
            ("COUNT", "Count the commands."),
            ("DOCS [<command> ...]", "Return the documentation of the given commands, or of all."),
            ("GETKEYS <command> [<argument> ...]", "Return the keys in a command line."),
            (
                "GETKEYSANDFLAGS <command> [<argument> ...]",
                "Return the keys in a command line and how each is accessed.",
            ),
            ("INFO [<command> ...]", "Describe the given commands, or all."),
            (
                "LIST [FILTERBY (MODULE <name>|ACLCAT <category>|PATTERN <pattern>)]",
                "List the names of commands.",
            ),
        ],
    )
}

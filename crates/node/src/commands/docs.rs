//! `COMMAND DOCS`: summary, arguments and history of commands. `redis-cli` uses it for `help` and hints.

use crate::command::Command;
use crate::commands::prelude::*;
use crate::table::{CommandIndex, CommandTable};

pub(super) const COMMANDS: &[TableEntry] =
    &[TableEntry::new("command|docs", -2, Family::Server, docs, &[ANY_STATE, NO_DATA])
        .since("7.0.0")
        .about("Returns the documentation of commands.", "O(N) for N commands in the command")
        .acl(&["connection"])
        .tips(UNORDERED)
        .args(&[Arg::string("command-name").optional().multiple()])];

/// `COMMAND DOCS [command ...]`
fn docs(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (table, mut reply) = (&ctx.node.table, Reply::new(ctx.out, ctx.session.proto));
    let commands: Vec<CommandIndex> = if args.len() == 2 {
        table.top_level().map(|(index, _)| index).collect()
    } else {
        args.iter().skip(2).filter_map(|name| table.find_full(name)).collect()
    };
    reply.map(commands.len());
    commands.into_iter().for_each(|index| reply_command_docs(&mut reply, table, index));
    Ok(())
}

fn reply_command_docs(reply: &mut Reply<'_>, table: &CommandTable, index: CommandIndex) {
    let command = table.get(index);
    reply.bulk_str(command.full_name);
    let mark = reply.deferred();
    let mut fields = 3;
    reply_field(reply, "summary", command.summary);
    reply_field(reply, "since", command.since);
    reply_field(reply, "group", command.family.name());
    if !command.complexity.is_empty() {
        fields += 1;
        reply_field(reply, "complexity", command.complexity);
    }
    fields += reply_history(reply, command);
    if !command.args.is_empty() {
        fields += 1;
        reply.bulk(b"arguments");
        reply_arguments(reply, command.args);
    }
    let subs = table.subs(index).collect::<Vec<_>>();
    if !subs.is_empty() {
        fields += 1;
        reply.bulk(b"subcommands");
        reply.map(subs.len());
        for sub in subs {
            reply_command_docs(reply, table, sub);
        }
    }
    reply.finish_map(mark, fields);
}

/// Writes the history and deprecation fields. Returns how many were written.
fn reply_history(reply: &mut Reply<'_>, command: &Command) -> usize {
    let mut fields = 0;
    let events = command.history;
    if !events.is_empty() {
        fields += 1;
        reply.bulk(b"history");
        reply.set(events.len());
        for (version, what) in events {
            reply.array(2);
            reply.bulk_str(version);
            reply.bulk_str(what);
        }
    }
    let replaced = command.replaced;
    if replaced.is_some() || command.flags.has(Flags::INTERNAL) {
        fields += 1;
        reply.bulk(b"doc_flags");
        reply.set(1);
        reply.simple(if replaced.is_some() { "deprecated" } else { "syscmd" });
    }
    if let Some((since, by)) = replaced {
        fields += 2;
        reply_field(reply, "deprecated_since", since);
        reply_field(reply, "replaced_by", by);
    }
    fields
}

fn reply_field(reply: &mut Reply<'_>, name: &str, value: &str) {
    reply.bulk_str(name);
    reply.bulk_str(value);
}

fn reply_arguments(reply: &mut Reply<'_>, args: &[Arg]) {
    reply.array(args.len());
    for arg in args {
        reply_argument(reply, arg);
    }
}

fn reply_argument(reply: &mut Reply<'_>, arg: &Arg) {
    let mark = reply.deferred();
    let mut fields = 2;
    let name = arg.name.to_lowercase();
    reply_field(reply, "name", &name);
    reply_field(reply, "type", arg.kind);
    if arg.parts.is_empty() {
        fields += 1;
        reply_field(reply, "display_text", arg.display_text.unwrap_or(&name));
    }
    if let Some(spec) = arg.key_spec {
        fields += 1;
        reply.bulk(b"key_spec_index");
        reply.int(spec as i64);
    }
    for (name, value) in [("token", arg.token), ("since", arg.since), ("deprecated_since", arg.deprecated)] {
        if let Some(value) = value {
            fields += 1;
            reply_field(reply, name, value);
        }
    }
    let flags =
        [(arg.optional, "optional"), (arg.multiple, "multiple"), (arg.multiple_token, "multiple_token")];
    let set: Vec<&str> = flags.into_iter().filter(|(on, _)| *on).map(|(_, name)| name).collect();
    if !set.is_empty() {
        fields += 1;
        reply.bulk(b"flags");
        reply.set(set.len());
        for flag in set {
            reply.simple(flag);
        }
    }
    if !arg.parts.is_empty() {
        fields += 1;
        reply.bulk(b"arguments");
        reply_arguments(reply, arg.parts);
    }
    reply.finish_map(mark, fields);
}

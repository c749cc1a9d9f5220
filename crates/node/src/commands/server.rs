//! `TIME`, `LOLWUT`, `MODULE`.

use crate::commands::prelude::*;
use crate::output::LogLevel;
use tanist_config::Module;
use tanist_config::choice::Choice;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("lolwut", -1, Family::Server, lolwut, &[READONLY, FAST])
        .since("5.0.0")
        .about("Draws computer art and shows the version.", "O(1)")
        .args(&[Arg::integer("version").option("VERSION")]),
    TableEntry::container("module", Family::Server, "Manages modules; none can be loaded.").since("4.0.0"),
    TableEntry::help("module|help", Family::Server, module_help).since("5.0.0"),
    TableEntry::new("module|list", 2, Family::Server, module_list, &[ADMIN, NOSCRIPT, NO_DATA])
        .since("4.0.0")
        .about("Lists the loaded modules.", "O(N) for N modules")
        .tips(UNORDERED),
    TableEntry::new("module|load", -3, Family::Server, module_load, &[LOADS_MODULES])
        .since("4.0.0")
        .about("Not supported: modules cannot be loaded.", "O(1)")
        .args(&[Arg::string("path"), Arg::string("arg").optional().multiple()]),
    TableEntry::new("module|loadex", -3, Family::Server, module_load, &[LOADS_MODULES])
        .since("7.0.0")
        .about("Not supported: modules cannot be loaded.", "O(1)")
        .args(&[
            Arg::string("path"),
            Arg::block("configs", &[Arg::string("name"), Arg::string("value")])
                .option("CONFIG")
                .multiple_token(),
            Arg::string("args").option("ARGS").multiple(),
        ]),
    TableEntry::new("module|unload", 3, Family::Server, module_unload, &[LOADS_MODULES])
        .since("4.0.0")
        .about("Not supported: modules cannot be loaded.", "O(1)")
        .args(&[Arg::string("name")]),
    TableEntry::new("time", 1, Family::Server, time, &[ANY_STATE, FAST, NO_DATA])
        .since("2.6.0")
        .about("Returns the Unix time in seconds and microseconds.", "O(1)")
        .tips(NONDETERMINISTIC),
];

const LOADS_MODULES: Flags = Flags::of(&[ADMIN, NOSCRIPT, NO_ASYNC_LOADING, PROTECTED, NO_DATA]);

/// `TIME`
fn time(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let us = ctx.now.wall_us;
    let mut reply = ctx.reply();
    reply.array(2);
    reply.bulk_int(us.div_euclid(1_000_000));
    reply.bulk_int(us.rem_euclid(1_000_000));
    Ok(())
}

/// `LOLWUT [VERSION version] [columns rows seed]`: draws a random maze and shows the version.
fn lolwut(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let rest = match args.get(1) {
        Some(word) if word.eq_ignore_ascii_case(b"version") => {
            parse_int(args.get(2).ok_or(Error::SYNTAX)?)?;
            args.skip(3)
        }
        _ => args.skip(1),
    };
    let number = |i: usize, default: i64, max: i64| match rest.get(i) {
        Some(text) => parse_int(text).map(|n| n.clamp(1, max)),
        None => Ok(default),
    };
    let (columns, rows) = (number(0, 60, 200)?, number(1, 12, 100)?);
    let mut rng = match rest.get(2) {
        Some(seed) => tanist_types::Rng::from_seed(parse_int(seed)? as u64),
        None => tanist_types::Rng::from_seed(ctx.node.rng.next_u64()),
    };
    let mut text = String::new();
    for _ in 0..rows {
        text.extend((0..columns).map(|_| if rng.chance(1, 2) { '╱' } else { '╲' }));
        text.push('\n');
    }
    text.push_str(&format!(
        "\nTanist {} speaking Redis {}\n",
        env!("CARGO_PKG_VERSION"),
        ctx.node.config.reported_redis_version.word()
    ));
    ctx.reply().verbatim(*b"txt", text.as_bytes());
    Ok(())
}

/// `MODULE LIST`
fn module_list(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let modules = Vec::from_iter(ctx.node.config.modules());
    reply_modules(&mut ctx.reply(), &modules);
    Ok(())
}

/// Writes the modules whose commands clients have.
pub(super) fn reply_modules(reply: &mut Reply<'_>, modules: &[Module]) {
    reply.array(modules.len());
    for module in modules {
        reply.map(4);
        ["name", module.name(), "ver"].into_iter().for_each(|word| reply.bulk_str(word));
        reply.int(Module::VERSION);
        ["path", "", "args"].into_iter().for_each(|word| reply.bulk_str(word));
        reply.array(0);
    }
}

/// `MODULE LOAD path [arg ...]`, `MODULE LOADEX path ...`
fn module_load(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let path = String::from_utf8_lossy(args.at(2)).into_owned();
    ctx.log(LogLevel::Warning, format!("Module {path} is not loaded: modules are not supported. For JSON and Bloom filters, set json-commands or bloom-commands"));
    Err(Error::fixed("ERR Error loading the extension. Please check the server logs."))
}

/// `MODULE UNLOAD name`
fn module_unload(_ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    Err(Error::fixed("ERR Error unloading module: no such module with that name"))
}

/// `MODULE HELP`
fn module_help(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    reply_help(
        ctx,
        "MODULE",
        &[
            ("LIST", "List the built-in modules whose commands are turned on."),
            ("LOAD <path> [<arg> ...]", "Not supported: modules cannot be loaded."),
            (
                "LOADEX <path> [CONFIG <name> <value>] [ARGS <arg> ...]",
                "Not supported: modules cannot be loaded.",
            ),
            ("UNLOAD <name>", "Not supported: modules cannot be loaded."),
        ],
    )
}

//! The `CLIENT` commands.

mod describe;
mod filter;
mod kill;
mod pause;
mod tracking;

pub(super) use tracking::stop as stop_tracking;

use crate::commands::prelude::*;
use tanist_connection::client::{self as shared, Library, check_name};

pub(super) const FILES: &[&[TableEntry]] =
    &[describe::COMMANDS, kill::COMMANDS, COMMANDS, pause::COMMANDS, tracking::COMMANDS];

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::container("client", Family::Connection, "Manages client connections.").since("2.4.0"),
    TableEntry::new("client|capa", -3, Family::Connection, capa, &[SETTING])
        .since("8.0.0")
        .about("Declares what the client supports.", "O(1)")
        .args(&[Arg::string("capability").multiple()]),
    TableEntry::new("client|getname", 2, Family::Connection, getname, &[SETTING])
        .since("2.6.9")
        .about("Returns the name that this connection has set.", "O(1)"),
    TableEntry::help("client|help", Family::Connection, help).since("5.0.0"),
    TableEntry::new("client|id", 2, Family::Connection, id, &[SETTING])
        .since("5.0.0")
        .about("Returns the id of the connection.", "O(1)"),
    TableEntry::new("client|import-source", 3, Family::Connection, import_source, &[CONTROL, NO_DATA])
        .since("8.1.0")
        .about("Marks this connection as the source of an import.", "O(1)")
        .args(&[ENABLED]),
    TableEntry::new("client|no-evict", 3, Family::Connection, no_evict, &[SETTING, ADMIN])
        .since("7.0.0")
        .about("Exempts this connection from client eviction.", "O(1)")
        .args(&[ENABLED]),
    TableEntry::new("client|no-touch", 3, Family::Connection, no_touch, &[SETTING])
        .since("7.2.0")
        .about("Stops this connection's commands from updating the access time of keys.", "O(1)")
        .args(&[ENABLED]),
    TableEntry::new("client|reply", 3, Family::Connection, reply, &[SETTING, NO_MULTI])
        .since("3.2.0")
        .about("Turns the replies to this connection on or off.", "O(1)")
        .args(&[Arg::one_of("action", &[Arg::word("ON"), Arg::word("OFF"), Arg::word("SKIP")])]),
    TableEntry::new("client|setinfo", 4, Family::Connection, setinfo, &[SETTING])
        .since("7.2.0")
        .about("Sets the name or version of the client library.", "O(1)")
        .tips(ALL_NODES)
        .args(&[Arg::one_of(
            "attr",
            &[Arg::string("libname").after("LIB-NAME"), Arg::string("libver").after("LIB-VER")],
        )]),
    TableEntry::new("client|setname", 3, Family::Connection, setname, &[SETTING])
        .since("2.6.9")
        .about("Sets the name of the connection.", "O(1)")
        .tips(ALL_NODES)
        .args(&[Arg::string("connection-name")]),
];

const SETTING: Flags = Flags::of(&[CONTROL, ALLOW_BUSY, NO_DATA]);
const ENABLED: Arg = Arg::one_of("enabled", &[Arg::word("ON"), Arg::word("OFF")]);

/// `CLIENT ID`
fn id(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let id = ctx.session.client_id.0 as i64;
    ctx.reply().int(id);
    Ok(())
}

/// `CLIENT GETNAME`
fn getname(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let name = ctx.session.name.clone();
    match name.is_empty() {
        true => ctx.reply().null(),
        false => ctx.reply().bulk(&name),
    }
    Ok(())
}

/// `CLIENT SETNAME name`
fn setname(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.session.name = check_name(args.at(2)).map_err(Error::new)?.into();
    ctx.request_priority();
    ctx.reply().ok();
    Ok(())
}

/// `CLIENT SETINFO (lib-name | lib-ver) value`
fn setinfo(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    match Library::parse(args.at(2), args.at(3)).map_err(Error::new)? {
        Library::Name(name) => ctx.session.lib_name = name.into(),
        Library::Version(version) => ctx.session.lib_version = version.into(),
    }
    ctx.reply().ok();
    Ok(())
}

/// `CLIENT REPLY (ON | OFF | SKIP)`
fn reply(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if ctx.session.reply_mode.change(args.at(2)).map_err(Error::fixed)? {
        ctx.reply().ok();
    }
    Ok(())
}

/// `CLIENT NO-EVICT (ON | OFF)`
fn no_evict(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.session.no_evict = on_or_off(args.at(2))?;
    ctx.reply().ok();
    Ok(())
}

/// `CLIENT NO-TOUCH (ON | OFF)`
fn no_touch(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.session.no_touch = on_or_off(args.at(2))?;
    ctx.reply().ok();
    Ok(())
}

/// `CLIENT IMPORT-SOURCE (ON | OFF)`
fn import_source(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if !ctx.node.config.import_mode && !args.at(2).eq_ignore_ascii_case(b"off") {
        return Err(Error::fixed("ERR Server is not in import mode"));
    }
    ctx.session.import_source = on_or_off(args.at(2))?;
    ctx.reply().ok();
    Ok(())
}

fn on_or_off(word: &[u8]) -> Result<bool, Error> {
    shared::on_or_off(word).map_err(Error::fixed)
}

/// `CLIENT CAPA capability [capability ...]`. Ignores unknown ones, so that later clients work.
fn capa(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.session.redirects |= args.iter().skip(2).any(|c| c.eq_ignore_ascii_case(b"redirect"));
    ctx.reply().ok();
    Ok(())
}

/// `CLIENT HELP`
fn help(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    reply_help(
        ctx,
        "CLIENT",
        &[
            ("CACHING (YES|NO)", "Turn tracking on or off for the keys of the next command."),
            ("CAPA <capability> [<capability> ...]", "Declare what this client supports (REDIRECT)."),
            ("GETNAME", "Return the name of this connection."),
            ("GETREDIR", "Return the id of the client that gets the invalidation messages."),
            ("ID", "Return the id of this connection."),
            ("IMPORT-SOURCE (ON|OFF)", "Mark this connection as the source of an import."),
            ("INFO", "Describe this connection."),
            ("KILL <ip:port>", "Close the connection from <ip:port>."),
            (
                "KILL <filter> [<value>] [<filter> [<value>] ...]",
                "Close the connections that match all filters: ID, TYPE, USER, ADDR, LADDR, IP, NAME, FLAGS, DB, \
                 LIB-NAME, LIB-VER, CAPA, MAXAGE, IDLE, each can be negated with NOT-; SKIPME (YES|NO).",
            ),
            ("LIST [<filter> [<value>] ...]", "List the connections that match all filters (see KILL)."),
            ("NO-EVICT (ON|OFF)", "Exempt this connection from client eviction."),
            ("NO-TOUCH (ON|OFF)", "Do not update the access time of keys that this connection uses."),
            ("PAUSE <milliseconds> [WRITE|ALL]", "Delay all commands, or only writes."),
            ("REPLY (ON|OFF|SKIP)", "Turn replies on or off, or skip the next one."),
            ("SETINFO (LIB-NAME|LIB-VER) <value>", "Set the name or version of the client library."),
            ("SETNAME <name>", "Set the name of this connection."),
            (
                "TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> ...] [OPTIN] [OPTOUT] [NOLOOP]",
                "Turn invalidation messages for client-side caching on or off.",
            ),
            ("TRACKINGINFO", "Return the tracking settings of this connection."),
            ("UNBLOCK <id> [TIMEOUT|ERROR]", "Unblock a client that waits in a blocking command."),
            ("UNPAUSE", "End a PAUSE."),
        ],
    )
}

//! Connection commands: `AUTH`, `HELLO`, `PING`, `ECHO`, `SELECT`, `QUIT`, `RESET`.

use crate::clients::acl::Context;
use crate::clients::session::ReplyMode;
use crate::commands::prelude::*;
use tanist_config::choice::Choice;
use tanist_connection::login::{Greeting, HELLO_BEFORE_LOGIN, Hello, Login};
use tanist_connection::subscriber::pong;
use tanist_resp::Proto;
use tanist_types::DbIndex;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("auth", -2, Family::Connection, auth, &[BEFORE_LOGIN])
        .about("Logs in as a user.", "O(N) for a user with N passwords")
        .args(&[Arg::string("username").optional().since("6.0.0"), Arg::string("password")])
        .history(&[("6.0.0", "Takes a user name.")]),
    TableEntry::new("echo", 2, Family::Connection, echo, &[ANY_STATE, FAST, NO_DATA])
        .about("Returns its argument.", "O(1)")
        .args(&[Arg::string("message")]),
    TableEntry::new("hello", -1, Family::Connection, hello, &[BEFORE_LOGIN])
        .since("6.0.0")
        .about(
            "Selects the protocol version and returns information on the server; can also \
             authenticate and name the connection.",
            "O(1)",
        )
        .args(&[Arg::block(
            "arguments",
            &[Arg::integer("protover"), AUTH, Arg::string("clientname").option("SETNAME")],
        )
        .optional()])
        .history(&[
            ("8.1.0", "Returns `availability_zone` if configured."),
            ("6.2.0", "The version is optional."),
        ]),
    TableEntry::new("ping", -1, Family::Connection, ping, &[FAST, NO_DATA])
        .about("Returns PONG, or the argument if there is one.", "O(1)")
        .tips(ALL_SHARDS)
        .args(&[Arg::string("message").optional()]),
    TableEntry::new("quit", -1, Family::Connection, quit, &[BEFORE_LOGIN])
        .about("Disconnects this client after the reply.", "O(1)"),
    TableEntry::new("reset", 1, Family::Connection, reset, &[BEFORE_LOGIN])
        .since("6.2.0")
        .about("Resets the state of the connection.", "O(1)"),
    TableEntry::new("select", 2, Family::Connection, select, &[ANY_STATE, FAST, ALLOW_BUSY, NO_DATA])
        .about("Selects the database of the connection.", "O(1)")
        .args(&[Arg::integer("index")]),
];

const BEFORE_LOGIN: Flags = Flags::of(&[CONTROL, FAST, NO_AUTH, ALLOW_BUSY, NO_DATA]);
const AUTH: Arg = Arg::block("auth", &[Arg::string("username"), Arg::string("password")]).option("AUTH");

/// `PING [message]`
fn ping(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if args.len() > 2 {
        return Err(ctx.arity_error());
    }
    // Sentinels take this for a node that is alive but stuck, and replace it.
    if ctx.node.commit.in_sync.is_own_disk_stuck(ctx.now.mono)
        && ctx.node.repl.commits_by_quorum(&ctx.node.log)
    {
        return Err(Error::fixed(
            "MISCONF The disk of this primary hangs, and no write can be committed without it",
        ));
    }
    let is_resp2_subscriber = ctx.session.is_subscribed() && ctx.session.proto == Proto::Resp2;
    pong(args.get(1), is_resp2_subscriber, &mut ctx.reply());
    Ok(())
}

/// `ECHO message`
fn echo(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.reply().bulk(args.at(1));
    Ok(())
}

/// `SELECT index`
fn select(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.session.db = selected(args, ctx.node.data.databases())?;
    ctx.reply().ok();
    Ok(())
}

/// Returns the database that a `SELECT` selects.
pub(crate) fn selected(args: Args<'_, '_>, databases: u16) -> Result<DbIndex, Error> {
    let index = parse_int(args.at(1))?;
    if i32::try_from(index).is_err() {
        return Err(Error::NOT_32_BITS);
    }
    let index = u16::try_from(index).ok().filter(|&i| i < databases);
    index.map(DbIndex).ok_or(Error::DB_OUT_OF_RANGE)
}

/// `QUIT`
fn quit(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    ctx.reply().ok();
    ctx.session.close_after_reply();
    Ok(())
}

/// `RESET`
fn reset(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    super::transactions::discard_transaction(ctx);
    stop_messages(ctx);
    let user = ctx.node.clients.users.default().clone();
    let s = &mut *ctx.session;
    s.db = DbIndex(0);
    s.proto = Proto::Resp2;
    s.name = Box::default();
    s.reply_mode = ReplyMode::On;
    s.no_evict = false;
    s.no_touch = false;
    s.import_source = false;
    s.readonly = false;
    s.redirects = false;
    s.fieldsets = None;
    s.become_default(user);
    ctx.reply().simple("RESET");
    Ok(())
}

/// Turns off everything that sends messages besides replies: subscriptions, tracking and `MONITOR`.
pub(crate) fn stop_messages(ctx: &mut Ctx<'_>) {
    super::pubsub::unsubscribe_all(ctx);
    super::client::stop_tracking(ctx);
    let id = ctx.session.id;
    ctx.node.clients.monitors.retain(|&m| m != id);
    ctx.session.monitor = false;
}

/// `AUTH [username] password`
fn auth(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let login = Login::of_auth(args.skip(1).iter(), &ctx.node.clients.users).map_err(Error::fixed)?;
    log_in(ctx, args, login)?;
    ctx.reply().ok();
    Ok(())
}

fn log_in(ctx: &mut Ctx<'_>, args: Args<'_, '_>, Login { user: name, password }: Login<'_>) -> Outcome {
    match ctx.node.clients.users.get(name).filter(|user| user.check_password(password)).cloned() {
        Some(user) => {
            ctx.session.set_user(user, true);
            Ok(())
        }
        None => {
            let context = if ctx.in_transaction { Context::Multi } else { Context::TopLevel };
            ctx.node.note_bad_login(ctx.now, ctx.session, name, context, args);
            // Client libraries repeat a login only after the first of these errors.
            Err(if ctx.node.awaits_user(name) { Error::LOADING } else { Error::WRONG_PASS })
        }
    }
}

/// `HELLO [protover [AUTH username password] [SETNAME clientname]]`
fn hello(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let hello = Hello::parse(args.skip(1).iter()).map_err(Error::new)?;
    if let Some(login) = hello.login {
        log_in(ctx, args, login)?;
    }
    if !ctx.session.authenticated && !ctx.node.clients.users.default().is_open() {
        return Err(Error::fixed(HELLO_BEFORE_LOGIN));
    }
    if let Some(name) = hello.name {
        ctx.session.name = name.into();
    }
    let proto = hello.proto.unwrap_or(ctx.session.proto);
    ctx.session.proto = proto;
    let is_primary = ctx.node.repl.appears_as_primary(&ctx.node.log, &ctx.node.config);
    let role = if is_primary { "master" } else { "replica" };
    let id = ctx.session.client_id.0;
    let zone = ctx.node.config.availability_zone.clone();
    let (mode, version) = (ctx.node.mode(), ctx.node.config.reported_redis_version.word());
    let modules = Vec::from_iter(ctx.node.config.modules());
    let mut reply = ctx.reply();
    Greeting { version, proto, id, mode }.write(2 + usize::from(!zone.is_empty()), &mut reply);
    reply.bulk(b"role");
    reply.bulk(role.as_bytes());
    reply.bulk(b"modules");
    super::server::reply_modules(&mut reply, &modules);
    if !zone.is_empty() {
        reply.bulk(b"availability_zone");
        reply.bulk(zone.as_bytes());
    }
    Ok(())
}

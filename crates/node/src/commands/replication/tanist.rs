//! `TANIST`: the election protocol between sentinels and this node.

use super::address;
use crate::clients::session::Waiting;
use crate::context::Ctx;
use crate::error::{Error, Outcome};
use crate::replication::{Source, StatusFields};
use std::str::FromStr;
use std::time::Duration;
use tanist_replication::{
    FenceRequest, FollowRequest, LogEnd, PrepareRequest, PromoteRequest, Refusal, RequestId, RoleChange,
};
use tanist_resp::{Args, Reply};
use tanist_types::{Epoch, LogPos, NodeId, RunId};

/// Maximum time for which one command can hold writes.
const MAX_PAUSE: Duration = Duration::from_secs(60);

/// `TANIST HELP`
pub(super) fn help(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    crate::commands::reply_help(
        ctx,
        "TANIST",
        &[
            ("STATUS", "Return this node's state in elections."),
            ("FORGET <node-id>", "Remove a stopped node from the members of quorum commit."),
            ("RESTORE", "Make this node the primary, and replace the data of its group with its own."),
            ("RESTORE FROM <host> <port>", "Copy the restored primary at this address, as a new node."),
            ("FENCE, FOLLOW, PAUSE, POLICY, PREPARE, PROBE, PROMOTE, RESUME", "Only sentinels send these."),
        ],
    )
}

/// `TANIST STATUS`
pub(super) fn status(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    ctx.session.sentinel = true;
    let node = &ctx.node;
    let fields = node.repl.status_fields(&node.log, &node.config);
    write_fields(&mut ctx.reply(), &fields);
    Ok(())
}

/// `TANIST PROBE run-id`: returns whether this is the process with that run id. A restarted node uses it to find out
/// whether an address is its own. It requires no password, because the node may not have that of another one.
pub(super) fn probe(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let same = RunId::parse(args.at(2)) == Ok(ctx.node.identity.run_id);
    ctx.reply().int(i64::from(same));
    Ok(())
}

/// `TANIST POLICY group best-effort|majority`: sets the rule by which the sentinels choose a primary.
pub(super) fn policy(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.session.sentinel = true;
    group(args.at(2))?;
    let majority = match args.at(3) {
        word if word.eq_ignore_ascii_case(b"majority") => true,
        word if word.eq_ignore_ascii_case(b"best-effort") => false,
        _ => return Err(Error::SYNTAX),
    };
    ctx.node.repl.election.set_majority(majority);
    ctx.node.repl.needs_followup = true;
    ctx.reply().ok();
    Ok(())
}

/// `TANIST FORGET node-id`: removes a member for good. It must be stopped before, or it is added again.
pub(super) fn forget(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let id = NodeId::parse(args.at(2)).map_err(|_| bad("node id"))?;
    let node = &mut *ctx.node;
    if node.is_replica() {
        return Err(Error::new("ERR this node is not the primary"));
    }
    let members = node.log.lineage.members().filter(|members| members.contains(id));
    let Some(members) = members else { return Err(Error::new("ERR this node does not count")) };
    if node.repl.is_present(id, ctx.now) {
        return Err(Error::new("ERR this node is connected: stop it first"));
    }
    if !node.repl.may_change_members(&node.log) {
        return Err(Error::new("ERR the previous change is not committed yet: try again"));
    }
    let members = members.without(id);
    node.set_members(members, ctx.outs);
    ctx.reply().ok();
    Ok(())
}

/// `TANIST FENCE group epoch leader config-version`
pub(super) fn fence(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.session.sentinel = true;
    let request =
        FenceRequest { group: group(args.at(2))?, epoch: epoch(args.at(3))?, leader: run(args.at(4))? };
    let id = RequestId(ctx.session.id.0);
    let lease = ctx.node.repl.election.lease_left(ctx.now.mono);
    if !lease.is_zero() {
        return Err(refused(Refusal::Leased(lease.as_millis() + 1)));
    }
    let change = ctx.node.repl.election.fence(&request, id).map_err(refused)?;
    // The leader of the election assigns the role.
    ctx.node.cancel_search(Some(ctx.session.id), ctx.outs);
    start_role_change(ctx, change);
    Ok(())
}

/// `TANIST PREPARE group epoch leader milliseconds [TARGET]`
pub(super) fn prepare(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.session.sentinel = true;
    let target = match args.get(6) {
        None => false,
        Some(word) if word.eq_ignore_ascii_case(b"target") && args.len() == 7 => true,
        Some(_) => return Err(Error::SYNTAX),
    };
    let (group, epoch, leader) = (group(args.at(2))?, epoch(args.at(3))?, run(args.at(4))?);
    let time = Duration::from_millis(number(args.at(5), "milliseconds")?).min(MAX_PAUSE);
    let request = PrepareRequest { group, epoch, leader, target };
    let done = ctx.node.repl.election.prepare(&request).map_err(refused)?;
    ctx.node.repl.note_prepared(ctx.now.mono + time, done);
    // Reply at once, without waiting for the disk: the sentinel would consider this node down.
    if done {
        ctx.reply().ok()
    } else if ctx.node.repl.election.has_failed_to_prepare() {
        // Not an error: older sentinels repeat the request after any other reply than `OK`.
        ctx.reply().simple("UNSAVED")
    } else {
        ctx.reply().simple("PENDING")
    }
    Ok(())
}

/// `TANIST PROMOTE group epoch leader node-id run-id last-epoch offset [FORCE]`
pub(super) fn promote(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.session.sentinel = true;
    let force = match args.get(9) {
        None => false,
        Some(word) if word.eq_ignore_ascii_case(b"force") && args.len() == 10 => true,
        Some(_) => return Err(Error::SYNTAX),
    };
    let request = PromoteRequest {
        group: group(args.at(2))?,
        epoch: epoch(args.at(3))?,
        leader: run(args.at(4))?,
        node: NodeId::parse(args.at(5)).map_err(|_| bad("node id"))?,
        run: run(args.at(6))?,
        key: LogEnd { epoch: epoch(args.at(7))?, pos: LogPos(number(args.at(8), "offset")?) },
        force,
    };
    if ctx.node.is_loading() {
        return Err(Error::LOADING);
    }
    ctx.node.check_whole_entries()?;
    // Its last snapshot may lack the marker, and then it would restart without its vote.
    if ctx.node.shutdown.holds_writes() && ctx.node.repl.shares_data(&ctx.node.log) {
        return Err(Error::new("ERR this node is shutting down"));
    }
    let (key, id) = (ctx.node.log.key(), RequestId(ctx.session.id.0));
    ctx.node.repl.election.promote(&request, key, id).map_err(refused)?;
    start_role_change(ctx, RoleChange::None);
    Ok(())
}

/// `TANIST FOLLOW group epoch host port node-id|-`
pub(super) fn follow(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.session.sentinel = true;
    if ctx.node.repl.claims_group() {
        return Err(super::replicaof::RESTORED);
    }
    let primary = address(args.at(4), args.at(5))?;
    let request =
        FollowRequest { group: group(args.at(2))?, epoch: epoch(args.at(3))?, primary: primary.clone() };
    let id = RequestId(ctx.session.id.0);
    let same = ctx.node.is_following(&primary);
    let change = ctx.node.repl.election.follow(&request, id).map_err(refused)?;
    let own_session = ctx.session.id;
    ctx.node.cancel_search(Some(own_session), ctx.outs);
    ctx.node.apply_role_change(change, Some(own_session), ctx.now, ctx.outs);
    if !same || ctx.node.repl.upstream.is_none() {
        ctx.node.follow(primary, ctx.now, ctx.outs);
    } else {
        ctx.node.reconnect_now(ctx.now, ctx.outs);
    }
    if let Ok(elected) = NodeId::parse(args.at(6)) {
        ctx.node.repl.accept_source(Source::Elected(elected));
    }
    start_role_change(ctx, RoleChange::None);
    Ok(())
}

/// `TANIST PAUSE group milliseconds [target-host target-port]`
pub(super) fn pause(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.session.sentinel = true;
    group(args.at(2))?;
    let time = Duration::from_millis(number(args.at(3), "milliseconds")?).min(MAX_PAUSE);
    let target = match (args.get(4), args.get(5), args.len()) {
        (None, _, _) => None,
        (Some(host), Some(port), 6) => Some(address(host, port)?),
        _ => return Err(Error::SYNTAX),
    };
    if ctx.node.is_replica() {
        return Err(Error::new("ERR this node is not the primary"));
    }
    ctx.node.hold_writes(ctx.now.mono + time, target, ctx.outs);
    ctx.node.repl.needs_followup = true;
    ctx.reply().ok();
    Ok(())
}

/// `TANIST RESUME group`
pub(super) fn resume(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.session.sentinel = true;
    group(args.at(2))?;
    ctx.node.repl.forget_prepared();
    ctx.node.resume_writes(ctx.outs);
    ctx.reply().ok();
    Ok(())
}

/// Applies the immediate part of a transition. The reply follows when the new state is durable.
fn start_role_change(ctx: &mut Ctx<'_>, change: RoleChange) {
    let own_session = ctx.session.id;
    ctx.session.waiting = Some(Waiting::Busy);
    ctx.node.apply_role_change(change, Some(own_session), ctx.now, ctx.outs);
    // The follow-up runs after the session is back in the session table, so that it can get its reply.
    ctx.node.repl.needs_followup = true;
}

fn refused(refusal: Refusal) -> Error {
    Error::new(refusal.to_string())
}

fn bad(what: &str) -> Error {
    Error::new(format!("ERR invalid {what}"))
}

fn number<T: FromStr>(text: &[u8], what: &str) -> Result<T, Error> {
    std::str::from_utf8(text).ok().and_then(|t| t.parse().ok()).ok_or_else(|| bad(what))
}

fn epoch(text: &[u8]) -> Result<Epoch, Error> {
    number(text, "epoch").map(Epoch)
}

fn run(text: &[u8]) -> Result<RunId, Error> {
    RunId::parse(text).map_err(|_| bad("run id"))
}

/// Parses a group name: the sentinels' name for the primary.
fn group(text: &[u8]) -> Result<String, Error> {
    let text = std::str::from_utf8(text).map_err(|_| bad("group"))?;
    let is_valid = !text.is_empty() && text.len() <= 255 && text.bytes().all(|b| b.is_ascii_graphic());
    if is_valid { Ok(text.to_owned()) } else { Err(bad("group")) }
}

/// Writes the reply to `TANIST STATUS` and `TANIST FENCE`.
pub(crate) fn write_fields(reply: &mut Reply<'_>, fields: &StatusFields) {
    reply.map(fields.len());
    for (name, value) in fields {
        reply.bulk(name.as_bytes());
        reply.bulk(value.as_bytes());
    }
}

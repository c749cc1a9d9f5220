//! `TANIST`: the election protocol between sentinels and this node.

use crate::clients::session::Waiting;
use crate::context::Ctx;
use crate::error::{Error, Outcome};
use crate::replication::Source;
use std::time::Duration;
use tanist_protocol::{
    Address, FenceRequest, FollowRequest, PickPolicy, Preparation, PrepareRequest, PromoteRequest, Refusal,
    Request,
};
use tanist_replication::{RequestId, RoleChange};
use tanist_resp::Args;
use tanist_types::NodeId;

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

/// Executes a request that marks its session as a sentinel's.
pub(super) fn from_sentinel(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.session.sentinel = true;
    if ctx.session.is_tanist_sentinel() {
        ctx.node.repl.note_tanist_sentinel();
    }
    execute(ctx, args)
}

/// Parses and executes a request.
pub(super) fn execute(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    match Request::parse(&args.iter().skip(1).collect::<Vec<_>>())? {
        Request::Status => {
            ctx.node.repl.status_reply(&ctx.node.log, &ctx.node.config).write(&mut ctx.reply())
        }
        // A restarted node asks whether an address is its own. That requires no password, because the node may not
        // have that of another one.
        Request::Probe(run) => {
            let same = run == Some(ctx.node.identity.run_id);
            ctx.reply().int(i64::from(same));
        }
        Request::Policy(_, policy) => {
            ctx.node.repl.election.set_majority(policy == PickPolicy::Majority);
            ctx.node.repl.needs_followup = true;
            ctx.reply().ok();
        }
        Request::Forget(id) => forget(ctx, id)?,
        Request::Restore(from) => super::replicaof::restore(ctx, from)?,
        Request::Fence(request) => fence(ctx, &request)?,
        Request::Prepare(request) => prepare(ctx, &request)?,
        Request::Promote(request) => promote(ctx, &request)?,
        Request::Follow(request) => follow(ctx, request)?,
        Request::Pause(_, time, target) => pause(ctx, time.min(MAX_PAUSE), target)?,
        Request::Resume(_) => {
            ctx.node.repl.forget_prepared();
            ctx.node.resume_writes(ctx.outs);
            ctx.reply().ok();
        }
    }
    Ok(())
}

/// Removes a member for good. It must be stopped before, or it is added again.
fn forget(ctx: &mut Ctx<'_>, id: NodeId) -> Outcome {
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

fn fence(ctx: &mut Ctx<'_>, request: &FenceRequest) -> Outcome {
    let id = RequestId(ctx.session.id.0);
    let lease = ctx.node.repl.election.lease_left(ctx.now.mono);
    if !lease.is_zero() {
        return Err(refused(Refusal::Leased(lease + Duration::from_millis(1))));
    }
    let change = ctx.node.repl.election.fence(request, id).map_err(refused)?;
    // The leader of the election assigns the role.
    ctx.node.cancel_search(Some(ctx.session.id), ctx.outs);
    start_role_change(ctx, change);
    Ok(())
}

fn prepare(ctx: &mut Ctx<'_>, request: &PrepareRequest) -> Outcome {
    let done = ctx.node.repl.election.prepare(request).map_err(refused)?;
    ctx.node.repl.note_prepared(ctx.now.mono + request.time.min(MAX_PAUSE), done);
    // Reply at once, without waiting for the disk: the sentinel would consider this node down.
    let reply = match done {
        true => Preparation::Durable,
        false if ctx.node.repl.election.has_failed_to_prepare() => Preparation::Unsaved,
        false => Preparation::Pending,
    };
    ctx.reply().simple(reply.word());
    Ok(())
}

fn promote(ctx: &mut Ctx<'_>, request: &PromoteRequest) -> Outcome {
    if ctx.node.is_loading() {
        return Err(Error::LOADING);
    }
    ctx.node.check_whole_entries()?;
    // Its last snapshot may lack the marker, and then it would restart without its vote.
    if ctx.node.shutdown.holds_writes() && ctx.node.repl.shares_data(&ctx.node.log) {
        return Err(Error::new("ERR this node is shutting down"));
    }
    let (key, id) = (ctx.node.log.key(), RequestId(ctx.session.id.0));
    ctx.node.repl.election.promote(request, key, id).map_err(refused)?;
    start_role_change(ctx, RoleChange::None);
    Ok(())
}

fn follow(ctx: &mut Ctx<'_>, request: FollowRequest) -> Outcome {
    let id = RequestId(ctx.session.id.0);
    // B6: an election in which this node was fenced has settled the claim, also if it has chosen another node.
    let has_claim = ctx.node.repl.claims_group();
    if has_claim && ctx.node.repl.election.durable().promised.leader.is_none() {
        return Err(super::replicaof::RESTORED);
    }
    let same = ctx.node.is_following(&request.primary);
    let change = ctx.node.repl.election.follow(&request, id).map_err(refused)?;
    let own_session = ctx.session.id;
    ctx.node.cancel_search(Some(own_session), ctx.outs);
    ctx.node.apply_role_change(change, Some(own_session), ctx.now, ctx.outs);
    if has_claim {
        ctx.node.abandon_restore("the sentinels have elected another node since the restore", ctx.outs);
    }
    if !same || ctx.node.repl.upstream.is_none() {
        ctx.node.follow(request.primary, ctx.now, ctx.outs);
    } else {
        ctx.node.reconnect_now(ctx.now, ctx.outs);
    }
    if let Some(elected) = request.node {
        ctx.node.repl.accept_source(Source::Elected(elected));
    }
    start_role_change(ctx, RoleChange::None);
    Ok(())
}

fn pause(ctx: &mut Ctx<'_>, time: Duration, target: Option<Address>) -> Outcome {
    if ctx.node.is_replica() {
        return Err(Error::new("ERR this node is not the primary"));
    }
    ctx.node.hold_writes(ctx.now.mono + time, target, ctx.outs);
    ctx.node.repl.needs_followup = true;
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

//! `TANIST`: the election protocol between sentinels and this node.

use crate::clients::acl::{User, surroundings};
use crate::clients::session::ReplyMode;
use crate::clients::session::Waiting;
use crate::commands::prelude::*;
use crate::replication::Source;
use crate::replication::located::Located;
use crate::role::NewRole;
use std::sync::Arc;
use std::time::Duration;
use tanist_cluster::Ticket;
use tanist_protocol::session::{Attach, Confirm};
use tanist_protocol::{
    Address, FenceRequest, FollowRequest, PickPolicy, Preparation, PrepareRequest, PromoteRequest, Refusal,
    Request, STATE_CHANNEL, WitnessCall, WitnessRecord,
};
use tanist_recovery::members::{Outsider, Why};
use tanist_recovery::start::standing::yields_restored_data;
use tanist_replication::{Members, RequestId};
use tanist_types::{NodeId, RunId, ShardId};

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
            ("FORGET <host> <port>", "Do not ask this replica or sentinel for the role after a restart."),
            ("RESTORE", "Make this node the primary, and replace the data of its group with its own."),
            ("RESTORE FROM <host> <port>", "Copy the restored primary at this address, as a new node."),
            ("ATTACH, CONFIRM, MAP, WATCH", "Only proxies send these."),
            (
                "ADMIT, DISMISS, FENCE, FOLLOW, HEARTBEAT, IDLE, LOCATE, LOGIN, PAUSE, POLICY, PREPARE, PROBE, PROMOTE, REMOVALS, REPORT, RESUME, SEAL, WITNESS",
                "Only sentinels send these.",
            ),
        ],
    )
}

/// `TANIST ATTACH token [...]`. It needs no login, because the proxy has only the passwords that its client sends afterwards.
pub(super) fn attach(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let request = Attach::parse(args).ok_or(Error::SYNTAX)?;
    if ctx.session.commands > 0 || ctx.session.is_primary() {
        return Err(Error::fixed("ERR TANIST ATTACH must be the first command of a connection"));
    }
    ctx.node.attach(ctx.session, request, ctx.out, ctx.outs);
    Ok(())
}

/// `TANIST CONFIRM token received further`. The token takes the place of a login.
pub(super) fn confirm(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.node.confirm(Confirm::parse(args).ok_or(Error::SYNTAX)?, ctx.outs);
    ctx.reply().ok();
    Ok(())
}

/// `TANIST WATCH`. A node that runs this command is not stalled, and the shell sends the later notices.
pub(super) fn watch(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    if ctx.session.commands > 0 || ctx.session.is_primary() {
        return Err(Error::fixed("ERR TANIST WATCH must be the first command of a connection"));
    }
    ctx.watch.expect_watcher();
    ctx.reply().int(0);
    Ok(())
}

/// `TANIST MAP [digest]`
pub(super) fn map(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    crate::commands::cluster::enabled(ctx.node)?;
    let known = args.get(2).and_then(|digest| str::from_utf8(digest).ok()?.parse().ok());
    let may_wait = ctx.session.reply_mode == ReplyMode::On;
    match ctx.node.request_map(ctx.session, known.filter(|_| may_wait), ctx.now.mono) {
        Some(report) => ctx.reply().bulk_str(&report),
        None => ctx.session.waiting = Some(Waiting::Busy),
    }
    Ok(())
}

/// `TANIST LOGIN shard node ticket`: gives a sentinel of this node's shard the permissions that it needs.
pub(super) fn login(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    const REFUSED: Error =
        Error::fixed("WRONGPASS this process is not a node of that shard, or has another ticket");
    const RULES: &str = "shard-sentinel on +ping +info +subscribe +client|setname +script|kill +tanist -tanist|restore -tanist|forget";
    let parse = || {
        Some((
            ShardId::parse(args.at(2)).ok()?,
            NodeId::parse(args.at(3)).ok()?,
            Ticket::parse(args.at(4)).ok()?,
        ))
    };
    let (shard, node, ticket) = parse().ok_or(REFUSED)?;
    let cluster = ctx
        .node
        .cluster
        .as_mut()
        .filter(|cluster| cluster.core.admits(shard, node, Some(ticket)))
        .ok_or(REFUSED)?;
    let rules: Vec<Vec<u8>> =
        format!("{RULES} resetchannels &{STATE_CHANNEL}").split(' ').map(Vec::from).collect();
    let user = User::from_line(&rules, surroundings(&ctx.node.table, &ctx.node.config))
        .map_err(|why| Error::new(format!("ERR {why}")))?;
    cluster.logins.insert(ctx.session.id, (shard, node));
    cluster.reserve.remove(&ctx.session.id);
    ctx.session.set_user(Arc::new(user), true);
    ctx.reply().ok();
    Ok(())
}

/// `TANIST DISMISS key senders`. The key takes the place of a login, so without it the reply is the same in every state.
pub(super) fn dismiss(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    match Request::parse(&args.iter().skip(1).collect::<Vec<_>>())? {
        Request::Dismiss(key, _) if ctx.node.has_removal_key(key) => execute(ctx, args),
        _ => Err(Error::fixed("WRONGPASS this is not the removal key of this node")),
    }
}

/// Returns whether the client could stop this node with `TANIST REMOVALS`, so that the removal key gives it no more.
fn may_remove(ctx: &Ctx<'_>) -> bool {
    let (node, session) = (&*ctx.node, &*ctx.session);
    let is_permitted = |index| {
        let args = Args::from_slices(&[b"TANIST", b"REMOVALS"]);
        node.access_request(index, node.table.get(index), args, session.db).check(&session.user).is_ok()
    };
    node.cluster.is_none()
        && node.obeys_sentinel(session)
        && (session.user.has_all_permissions()
            || node.table.find_original(b"tanist|removals").is_some_and(is_permitted))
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
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
pub(super) fn execute(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let request = Request::parse(&args.iter().skip(1).collect::<Vec<_>>())?;
    // OB1: a standby only reports its state, whatever sentinels have been configured with its address.
    let is_open_to_standby = matches!(
        request,
        Request::Status | Request::Heartbeat | Request::Probe(_) | Request::Restore(Some(_))
    );
    if ctx.node.repl.is_standby() && !is_open_to_standby {
        return Err(super::STANDBY);
    }
    let assigns_role =
        matches!(request, Request::Fence(_) | Request::Prepare(_) | Request::Promote(_) | Request::Follow(_));
    if assigns_role && !ctx.node.obeys_sentinel(ctx.session) {
        return Err(super::REMOVED);
    }
    match request {
        Request::Status => {
            let node = &*ctx.node;
            let mut status = node.repl.status_reply(&node.log, &node.commit, &node.config, ctx.now.mono);
            status.removal_key = node.removal_key().filter(|_| may_remove(ctx));
            status.moved = node.repl.moves.of_connection(&ctx.session.peer, &node.config);
            status.write(&mut ctx.reply());
        }
        // A node that runs this command is not busy. The shell answers the next ones.
        Request::Heartbeat => {
            ctx.watch.expect_heartbeats();
            ctx.reply().int(0);
        }
        // A restarted node asks whether an address is its own. That requires no password, because the node may not
        // have that of another one. A sentinel asks for the group id at a removed address, until the node there has stopped.
        Request::Probe(id) => {
            let group = ctx.node.group_id().filter(|_| !ctx.node.repl.election.is_removed());
            let group = group.map(|group| RunId::from_bytes(*group.as_bytes()));
            let same = id.is_some() && (id == Some(ctx.node.identity.run_id) || id == group);
            ctx.reply().int(i64::from(same));
        }
        Request::Policy(_, policy) => {
            ctx.node.repl.election.set_majority(policy == PickPolicy::Majority);
            ctx.reply().ok();
        }
        Request::Seal(group) if ctx.node.repl.election.seal(group) => ctx.reply().ok(),
        Request::Seal(_) => return Err(Error::fixed("ERR this node has another group id")),
        Request::Idle => {
            ctx.node.yield_to_former_group(ctx.session.id, ctx.now, ctx.outs);
            ctx.node.repl.stay_idle(&ctx.node.log, ctx.now.mono);
            ctx.reply().ok();
        }
        Request::Locate(host, ip) => {
            ctx.node.repl.locate_primary(Located { host, ip, at: ctx.now.mono }, ctx.now, ctx.outs);
            ctx.reply().ok();
        }
        Request::Forget(id) => forget(ctx, id)?,
        Request::ForgetPeer(address) => {
            ctx.node.repl.forget_peer(&address, ctx.outs);
            ctx.reply().ok();
        }
        Request::Removals(_) | Request::Dismiss(..) if ctx.node.is_loading() => return Err(Error::LOADING),
        Request::Removals(request) => {
            ctx.node.receive_removals(&request, ctx.session.id, ctx.now, ctx.outs).map_err(Error::fixed)?;
            ctx.reply().ok();
        }
        Request::Dismiss(_, senders) => {
            ctx.node.dismiss(&senders, ctx.session.id, ctx.now, ctx.outs).map_err(Error::fixed)?;
            ctx.reply().ok();
        }
        Request::Restore(from) => super::replicaof::restore(ctx, from)?,
        Request::Fence(request) => fence(ctx, &request)?,
        Request::Prepare(request) => prepare(ctx, &request)?,
        Request::Promote(request) => promote(ctx, &request)?,
        Request::Follow(request) => follow(ctx, request)?,
        Request::Pause(_, time, target) => pause(ctx, time.min(MAX_PAUSE), target)?,
        Request::Witness(group, record) => witness(ctx, &group, record),
        Request::Report(_, sentinel, foreign) => {
            ctx.node.commit.monitors.note_report(sentinel, foreign.map(|_| Outsider::Replica), ctx.now.mono);
            ctx.reply().ok();
        }
        Request::Admit(_, node) => {
            ctx.node.admit_target(node, ctx.now.mono);
            ctx.reply().ok();
        }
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
    let members = node.log.members().filter(|members| members.contains(id));
    let Some(members) = members else { return Err(Error::new("ERR this node does not count")) };
    if node.copies().is_present(id, ctx.now.mono) {
        return Err(Error::new("ERR this node is connected: stop it first"));
    }
    if !node.commit.quorum.may_change_members(node.copies()) {
        return Err(Error::new("ERR the previous change is not committed yet: try again"));
    }
    let members = members.without(id);
    if members
        .as_ref()
        .is_some_and(|next| next.has_witnesses() && !node.copies().reaches_majority(next, ctx.now.mono))
    {
        return Err(Error::new("ERR most of the witnesses are missing: start their sentinels first"));
    }
    node.set_members(members, Some(Why::Requested), ctx.outs);
    ctx.reply().ok();
    Ok(())
}

/// Records the report of a witness, or of a sentinel that could become one. Replies with what it is to acknowledge.
fn witness(ctx: &mut Ctx<'_>, group: &str, record: WitnessRecord) {
    let node = &mut *ctx.node;
    let is_ours = node.repl.election.durable().group.as_deref().is_none_or(|own| own == group);
    if !is_ours || !node.repl.seeks_witnesses(&node.log, &node.commit) {
        return ctx.reply().null();
    }
    let listed = node.log.members().map_or(&[][..], Members::witnesses);
    node.repl.witnesses.note_report(record, ctx.session.id, listed, ctx.now.mono);
    node.repl.mark_dirty();
    let is_listed = listed.contains(&record.id);
    let entry = node.copies().entry_for_witnesses().filter(|_| is_listed);
    let call = WitnessCall { log_end: node.log.end_with_epoch(), entry };
    ctx.reply().bulk_str(&call.to_string());
}

#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn fence(ctx: &mut Ctx<'_>, request: &FenceRequest) -> Outcome {
    let id = RequestId(ctx.session.id.0);
    let lease = ctx.node.repl.election.lease_left(ctx.now.mono);
    if !lease.is_zero() {
        return Err(refused(Refusal::Leased(lease + Duration::from_millis(1))));
    }
    let was_primary = !ctx.node.is_replica();
    ctx.node.repl.election.fence(request, id).map_err(refused)?;
    // A repeated fence changes nothing if this node has been assigned a primary since.
    if ctx.node.repl.is_without_role() {
        ctx.node.change_role(NewRole::Fenced, Some(ctx.session.id), ctx.now, ctx.outs);
    }
    // The leader did not wait for its preparation, and clients wait for the next primary.
    if was_primary && ctx.node.repl.election.abandon_unsaved_fence(id) {
        return Err(Error::fixed("ERR the state file is not written yet"));
    }
    await_state_file(ctx);
    Ok(())
}

fn prepare(ctx: &mut Ctx<'_>, request: &PrepareRequest) -> Outcome {
    let done = ctx.node.repl.election.prepare(request).map_err(refused)?;
    ctx.node.repl.state_file.prepared_until = Some(ctx.now.mono + request.time.min(MAX_PAUSE));
    // Reply at once, without waiting for the disk or for workers: the sentinel would consider this node down.
    let awaits_workers = ctx.node.repl.role.await_workers(ctx.now.mono);
    let reply = match done {
        true if awaits_workers => Preparation::Pending,
        true => Preparation::Durable,
        false if ctx.node.repl.election.has_failed_to_prepare() => Preparation::Unsaved,
        false if !awaits_workers && ctx.node.is_preparation_overdue(ctx.now.mono) => Preparation::Overdue,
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
    let (log_end, id) = (ctx.node.log.end_with_epoch(), RequestId(ctx.session.id.0));
    ctx.node.repl.election.promote(request, log_end, id).map_err(refused)?;
    let is_override = request.force || ctx.node.repl.election.offers_restore();
    ctx.node.repl.election.inherit_identity(is_override, &mut ctx.node.rng);
    await_state_file(ctx);
    Ok(())
}

fn follow(ctx: &mut Ctx<'_>, mut request: FollowRequest) -> Outcome {
    let id = RequestId(ctx.session.id.0);
    // B6: an election in which this node was fenced has settled the claim, also if it has chosen another node.
    let has_claim = ctx.node.repl.claims_group();
    if has_claim && ctx.node.repl.election.durable().vote.promised.leader.is_none() {
        return Err(super::replicaof::RESTORED);
    }
    // So has a working primary once the claim has expired. No other node relies on the epochs that the restore has skipped.
    let has_expired = yields_restored_data(ctx.node.repl.standing());
    let promised = ctx.node.repl.election.durable().vote.promised;
    if has_expired && promised.leader.is_none() {
        request.epoch = request.epoch.max(promised.epoch);
    }
    let is_declared = ctx.node.is_declared_primary() && !ctx.node.log.has_members();
    let election = &mut ctx.node.repl.election;
    let result =
        if is_declared { election.follow_if_declared(&request, id) } else { election.follow(&request, id) };
    result.map_err(refused)?;
    ctx.node.follow_named(request.primary, ctx.session.id, ctx.now, ctx.outs);
    if has_claim || has_expired {
        // ID5: it stays in its group, and keeps the writes that it has committed since.
        let identity = ctx.node.repl.election.durable().log.identity;
        ctx.node.abandon_restore("the sentinels have elected another node since the restore", ctx.outs);
        ctx.node.repl.election.set_identity(identity);
    }
    if let Some(elected) = request.node {
        ctx.node.repl.accept_source(Source::Elected(elected));
    }
    await_state_file(ctx);
    Ok(())
}

fn pause(ctx: &mut Ctx<'_>, time: Duration, target: Option<Address>) -> Outcome {
    if ctx.node.is_replica() {
        return Err(Error::new("ERR this node is not the primary"));
    }
    ctx.node.hold_writes(ctx.now.mono + time, target);
    ctx.reply().ok();
    Ok(())
}

/// Delays the reply until the new state is durable.
fn await_state_file(ctx: &mut Ctx<'_>) {
    ctx.session.waiting = Some(Waiting::Busy);
}

fn refused(refusal: Refusal) -> Error {
    Error::new(refusal.to_string())
}

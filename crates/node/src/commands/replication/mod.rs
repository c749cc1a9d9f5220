//! The replication commands: entries of the command table, and handlers.
//!
//! - `failover`: `FAILOVER`; `replicaof`: `REPLICAOF` and `TANIST RESTORE`; `wait`: `WAIT` and `WAITAOF`.
//! - `tanist`: the election protocol between sentinels and this node.

mod failover;
mod replicaof;
mod tanist;
pub(crate) mod wait;

use crate::command::{Arg, Command, Flags, Group};
use crate::context::Ctx;
use crate::error::{Error, Outcome};
use crate::output::LogLevel;
use crate::replication::Membership;
use tanist_replication::{
    Address, LinkId, PsyncReply, PsyncRequest, Replconf, Role, SyncRequest, parse_psync,
};
use tanist_resp::Args;

const ADMIN: Flags = Flags::ADMIN.and(Flags::NOSCRIPT);
const OPERATE: Flags = ADMIN.and(Flags::STALE).and(Flags::NO_ASYNC_LOADING);
const FETCH: Flags = ADMIN.and(Flags::NO_ASYNC_LOADING).and(Flags::NO_MULTI);
const TANIST: Flags = ADMIN.and(Flags::STALE).and(Flags::LOADING).and(Flags::NO_MULTI).and(Flags::ALLOW_BUSY);

const PRIMARY: &[Arg] = &[
    Arg::block("host-port", &[Arg::new("host", "string"), Arg::new("port", "integer")]),
    Arg::block("no-one", &[Arg::word("no", "NO"), Arg::word("one", "ONE")]),
];

/// Entries of the command table.
pub(crate) const COMMANDS: &[Command] = &[
    Command::new("psync", -3, Group::Server, psync)
        .flags(FETCH)
        .since("2.8.0")
        .about(
            "Starts replication from a log position, or with a full resync. Sent by replicas.",
            "O(1) to begin",
        )
        .args(&[Arg::new("replicationid", "string"), Arg::new("offset", "integer")]),
    Command::new("sync", 1, Group::Server, sync)
        .flags(FETCH)
        .since("1.0.0")
        .about("Starts replication with a full resync. Sent by replicas.", "O(1) to begin"),
    Command::new("replconf", -1, Group::Server, replconf)
        .flags(ADMIN.and(Flags::LOADING).and(Flags::STALE).and(Flags::ALLOW_BUSY))
        .since("3.0.0")
        .about("Exchanges settings and acknowledgements between replicas and primaries.", "O(1)"),
    Command::new("replicaof", 3, Group::Server, replicaof::replicaof)
        .flags(OPERATE)
        .since("5.0.0")
        .about("Makes this node a replica of another one, or a primary.", "O(1)")
        .args(&[Arg::one_of("args", PRIMARY)]),
    Command::new("slaveof", 3, Group::Server, replicaof::replicaof)
        .flags(OPERATE)
        .since("1.0.0")
        .about("The older name of REPLICAOF.", "O(1)")
        .args(&[Arg::one_of("args", PRIMARY)]),
    Command::new("role", 1, Group::Server, role)
        .flags(Flags::NOSCRIPT.and(Flags::LOADING).and(Flags::STALE).and(Flags::FAST))
        .since("2.8.12")
        .acl(&["dangerous", "admin"])
        .about("Returns the node's role, and its replicas or its primary.", "O(1)"),
    Command::new("wait", 3, Group::Generic, wait::wait)
        .flags(Flags::BLOCKING)
        .since("3.0.0")
        .acl(&["connection"])
        .tips(&["request_policy:all_shards", "response_policy:agg_min"])
        .about("Waits until this number of replicas has acknowledged the connection's writes.", "O(1)")
        .args(&[Arg::new("numreplicas", "integer"), Arg::new("timeout", "integer")]),
    Command::new("waitaof", 4, Group::Generic, wait::waitaof)
        .flags(Flags::BLOCKING)
        .since("7.2.0")
        .acl(&["connection"])
        .tips(&["request_policy:all_shards", "response_policy:agg_min"])
        .about("Waits until the connection's writes are durable on this number of nodes.", "O(1)")
        .args(&[
            Arg::new("numlocal", "integer"),
            Arg::new("numreplicas", "integer"),
            Arg::new("timeout", "integer"),
        ]),
    Command::new("failover", -1, Group::Server, failover::failover)
        .flags(ADMIN.and(Flags::STALE))
        .since("6.2.0")
        .about("Transfers the primary's role to a replica that has all writes.", "O(1)")
        .args(&[
            Arg::block(
                "target",
                &[
                    Arg::new("host", "string"),
                    Arg::new("port", "integer"),
                    Arg::word("force", "FORCE").optional(),
                ],
            )
            .after("TO")
            .optional(),
            Arg::word("abort", "ABORT").optional(),
            Arg::new("milliseconds", "integer").after("TIMEOUT").optional(),
        ]),
    Command::container(
        "tanist",
        Group::Server,
        &[
            Command::sub("help", "tanist|help", 2, Group::Server, tanist::help)
                .flags(Flags::LOADING.and(Flags::STALE))
                .since("7.2.0")
                .about("Lists the subcommands.", "O(1)"),
            Command::sub("status", "tanist|status", 2, Group::Server, tanist::from_sentinel)
                .flags(TANIST)
                .since("7.2.0")
                .about("Returns the node's state in elections.", "O(1)"),
            Command::sub("probe", "tanist|probe", 3, Group::Server, tanist::execute)
                .flags(TANIST.and(Flags::NO_AUTH))
                .since("7.2.0")
                .about("Returns whether the process has this run id.", "O(1)"),
            Command::sub("policy", "tanist|policy", 4, Group::Server, tanist::from_sentinel)
                .flags(TANIST)
                .since("7.2.0")
                .about("Sets the rule by which the sentinels choose a primary.", "O(1)"),
            Command::sub("fence", "tanist|fence", 6, Group::Server, tanist::from_sentinel)
                .flags(TANIST)
                .since("7.2.0")
                .about("Promises an epoch to the leader of an election.", "O(N) with the number of clients"),
            Command::sub("promote", "tanist|promote", -9, Group::Server, tanist::from_sentinel)
                .flags(TANIST)
                .since("7.2.0")
                .about("Promotes this node to the primary of an epoch.", "O(N) with the number of clients"),
            Command::sub("follow", "tanist|follow", 7, Group::Server, tanist::from_sentinel)
                .flags(TANIST)
                .since("7.2.0")
                .about("Makes this node follow the primary of an epoch.", "O(N) with the number of clients"),
            Command::sub("forget", "tanist|forget", 3, Group::Server, tanist::execute)
                .flags(TANIST)
                .since("7.2.0")
                .about("Removes a node from those that quorum commit counts.", "O(1)"),
            Command::sub("restore", "tanist|restore", -2, Group::Server, tanist::execute)
                .flags(OPERATE.and(Flags::NO_MULTI))
                .since("7.2.0")
                .about(
                    "Replaces the data of the group by that of this node, or this node's by that of a restored one.",
                    "O(N) with the number of clients",
                )
                .args(&[Arg::block("primary", &[Arg::new("host", "string"), Arg::new("port", "integer")])
                    .after("FROM")
                    .optional()]),
            Command::sub("prepare", "tanist|prepare", -6, Group::Server, tanist::from_sentinel)
                .flags(TANIST)
                .since("7.2.0")
                .about("Stores a promise in advance, for a switchover.", "O(1)"),
            Command::sub("pause", "tanist|pause", -4, Group::Server, tanist::from_sentinel)
                .flags(TANIST)
                .since("7.2.0")
                .about("Holds writes for a switchover.", "O(1)"),
            Command::sub("resume", "tanist|resume", 3, Group::Server, tanist::from_sentinel)
                .flags(TANIST)
                .since("7.2.0")
                .about("Resumes held writes.", "O(N) with the number of held clients"),
        ],
    )
    .since("7.2.0")
    .about("Commands that sentinels send to nodes.", "Varies with the subcommand"),
];

/// `PSYNC replicationid offset [FAILOVER]`
fn psync(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let request = parse_psync(args.at(1), args.at(2));
    if args.get(3).is_some_and(|word| word.eq_ignore_ascii_case(b"failover")) {
        take_over(ctx, request)?;
    }
    start_sync(ctx, SyncRequest { request, plain: false })
}

/// `SYNC`
fn sync(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    start_sync(ctx, SyncRequest { request: PsyncRequest::Full, plain: true })
}

/// Takes over the role of this node's primary (`FAILOVER`).
fn take_over(ctx: &mut Ctx<'_>, request: PsyncRequest) -> Outcome {
    match ctx.node.repl.election.role() {
        Role::Replica if ctx.node.repl.membership(&ctx.node.log) != Membership::None => return Err(MEMBER),
        Role::Replica => {}
        Role::Primary(_) => return Err(Error::new("ERR PSYNC FAILOVER can't be sent to a master.")),
        Role::Idle => {
            return Err(Error::new(
                "ERR PSYNC FAILOVER refused: this node has no role until a sentinel assigns one.",
            ));
        }
    }
    match request {
        PsyncRequest::From { id, .. } if id == ctx.node.log.lineage.current().id => {}
        _ => return Err(Error::new("ERR PSYNC FAILOVER replid must match my replid.")),
    }
    ctx.node.check_whole_entries()?;
    let epoch = ctx.node.repl.election.promote_manually();
    ctx.node.become_primary(epoch, ctx.now, ctx.outs);
    Ok(())
}

fn start_sync(ctx: &mut Ctx<'_>, request: SyncRequest) -> Outcome {
    let link = LinkId(ctx.session.id.0);
    if ctx.node.repl.replicas.get(link).is_some_and(|l| l.phase().is_some()) {
        // Redis ignores a second request on the same link.
        return Ok(());
    }
    let restores = ctx.node.repl.replicas.get(link).is_some_and(|l| l.info.restores);
    let streaming = ctx.node.repl.upstream.as_ref().is_some_and(|up| up.link.is_streaming());
    // A node without a role has no log to serve, except to another one that lost more of it.
    if ctx.node.is_replica() && !restores && (!streaming || ctx.node.repl.is_resuming()) {
        return Err(Error::fixed(PsyncReply::NO_LINK));
    }
    if ctx.node.repl.stalls.has_partial_entry() {
        return Err(Error::PARTIAL_ENTRY);
    }
    if ctx.node.repl.is_foreign_replica(link, &ctx.node.log) {
        return Err(Error::fixed(PsyncReply::FOREIGN));
    }
    if ctx.node.repl.is_clone(link, &ctx.node.log, ctx.now) {
        let name = ctx.node.repl.replica_name(link);
        ctx.log(
            LogLevel::Warning,
            format!("Replica {name} runs with a copy of a member's files: it needs a new id"),
        );
        return Err(Error::fixed(PsyncReply::CLONED));
    }
    // From now on the connection carries only the snapshot and the log.
    crate::commands::connection::stop_messages(ctx);
    ctx.node.attach_replica(ctx.session, request, ctx.now, ctx.out, ctx.outs);
    Ok(())
}

/// `REPLCONF option value [option value ...]`
fn replconf(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if args.len() == 2 && args.at(1).eq_ignore_ascii_case(crate::replication::POSITION) {
        let text = super::info::position(ctx.node, ctx.now);
        ctx.reply().verbatim(*b"txt", text.as_bytes());
        return Ok(());
    }
    let link = LinkId(ctx.session.id.0);
    let ip = crate::replication::ip_of(&ctx.session.peer.addr);
    let info = &mut ctx.node.repl.replicas.link(link, ip, ctx.now.mono).info;
    match info.replconf(args).map_err(|bad| Error::new(bad.0))? {
        Replconf::Stored => {
            if info.group_of.len() > 1 {
                ctx.node.repl.election.note_sought();
            }
            ctx.reply().ok();
        }
        Replconf::Ack(ack) => ctx.node.handle_ack(link, ack, ctx.now, ctx.outs),
        Replconf::GetAck => {}
    }
    Ok(())
}

/// The reply to commands that would change a role without the majority.
const MEMBER: Error = Error::fixed(
    "ERR This node is a member of a group with quorum commit. Use SENTINEL FAILOVER to move the primary, or \
     TANIST RESTORE to replace the data of the group by that of this node.",
);

/// `ROLE`
fn role(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let end = ctx.node.log.end().0 as i64;
    if matches!(ctx.node.repl.election.role(), Role::Primary(_)) || ctx.node.repl.is_resuming() {
        let lines: Vec<(String, u16, u64)> = ctx
            .node
            .repl
            .replicas
            .lines(ctx.now.mono)
            .filter(|l| l.phase == tanist_replication::LinkPhase::Online)
            .map(|l| (l.ip.to_owned(), l.port, l.acked.0))
            .collect();
        let mut reply = ctx.reply();
        reply.array(3);
        reply.bulk(b"master");
        reply.int(end);
        reply.array(lines.len());
        for (ip, port, acked) in lines {
            reply.array(3);
            reply.bulk(ip.as_bytes());
            reply.bulk_int(i64::from(port));
            reply.bulk_int(acked as i64);
        }
        return Ok(());
    }
    let up = ctx.node.repl.upstream.as_ref();
    let address = up.map(|up| up.address.clone()).unwrap_or(Address { host: String::new(), port: 0 });
    let state = up.map_or("connect", |up| up.link.role_word());
    // Redis reports an offset only while the log is received; `INFO` has it in any state.
    let offset = if up.is_some_and(|up| up.link.is_streaming()) { end } else { -1 };
    let mut reply = ctx.reply();
    reply.array(5);
    reply.bulk(b"slave");
    reply.bulk(address.host.as_bytes());
    reply.int(i64::from(address.port));
    reply.bulk(state.as_bytes());
    reply.int(offset);
    Ok(())
}

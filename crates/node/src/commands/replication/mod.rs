//! The replication commands: entries of the command table, and handlers.
//!
//! - `failover`: `FAILOVER`; `replicaof`: `REPLICAOF` and `TANIST RESTORE`; `wait`: `WAIT` and `WAITAOF`.
//! - `tanist`: the election protocol between sentinels and this node.

mod failover;
mod replicaof;
mod tanist;
pub(crate) mod wait;

use crate::clients::session::SessionKind;
use crate::commands::prelude::*;
use crate::memory::expiry::Reported;
use crate::output::LogLevel;
use crate::replication::Membership;
use tanist_protocol::SyncRefusal;
use tanist_recovery::start::standing::has_log_of_group;
use tanist_replication::{
    Address, LinkId, Observer, PsyncReply, PsyncRequest, Replconf, Role, SyncRequest, parse_psync,
};
use tanist_types::DbIndex;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("psync", -3, Family::Server, psync, &[FETCH])
        .since("2.8.0")
        .about(
            "Starts replication from a log position, or with a full resync. Sent by replicas.",
            "O(1) to begin",
        )
        .args(&[Arg::string("replicationid"), Arg::integer("offset")]),
    TableEntry::new("sync", 1, Family::Server, sync, &[FETCH])
        .about("Starts replication with a full resync. Sent by replicas.", "O(1) to begin"),
    TableEntry::new("replconf", -1, Family::Server, replconf, &[OPERATOR, ALLOW_BUSY, NO_DATA, INTERNAL])
        .since("3.0.0")
        .about("Exchanges settings and acknowledgements between replicas and primaries.", "O(1)"),
    TableEntry::new("replicaof", 3, Family::Server, replicaof::replicaof, &[OPERATE])
        .since("5.0.0")
        .about("Makes this node a replica of another one, or a primary.", "O(1)")
        .args(&[PRIMARY]),
    TableEntry::new("slaveof", 3, Family::Server, replicaof::replicaof, &[OPERATE])
        .about("The older name of REPLICAOF.", "O(1)")
        .args(&[PRIMARY])
        .replaced("5.0.0", "`REPLICAOF`"),
    TableEntry::new("role", 1, Family::Server, role, &[CONTROL, FAST, NO_DATA])
        .since("2.8.12")
        .about("Returns the node's role, and its replicas or its primary.", "O(1)")
        .acl(&["dangerous", "admin"]),
    TableEntry::new("wait", 3, Family::Generic, wait::wait, &[BLOCKING, NO_DATA])
        .since("3.0.0")
        .about("Waits until this number of replicas has acknowledged the connection's writes.", "O(1)")
        .acl(&["connection"])
        .tips(&["request_policy:all_shards", "response_policy:agg_min"])
        .args(&[Arg::integer("numreplicas"), Arg::integer("timeout")]),
    TableEntry::new("waitaof", 4, Family::Generic, wait::waitaof, &[BLOCKING, NO_DATA])
        .since("7.2.0")
        .about("Waits until the connection's writes are durable on this number of nodes.", "O(1)")
        .acl(&["connection"])
        .tips(&["request_policy:all_shards", "response_policy:agg_min"])
        .args(&[Arg::integer("numlocal"), Arg::integer("numreplicas"), Arg::integer("timeout")]),
    TableEntry::new("failover", -1, Family::Server, failover::failover, &[ADMIN, NOSCRIPT, STALE, NO_DATA])
        .since("6.2.0")
        .about("Transfers the primary's role to a replica that has all writes.", "O(1)")
        .args(&[
            Arg::block("target", &[Arg::string("host"), Arg::integer("port"), Arg::flag("FORCE")])
                .option("TO"),
            Arg::flag("ABORT"),
            Arg::integer("milliseconds").option("TIMEOUT"),
        ]),
    TableEntry::container("tanist", Family::Server, "Commands that sentinels send to nodes.").since("7.2.0"),
    TableEntry::help("tanist|help", Family::Server, tanist::help).since("7.2.0"),
    TableEntry::new("tanist|status", 2, Family::Server, tanist::from_sentinel, &[TANIST])
        .since("7.2.0")
        .about("Returns the node's state in elections.", "O(1)"),
    TableEntry::new("tanist|heartbeat", 2, Family::Server, tanist::from_sentinel, &[TANIST])
        .since("7.2.0")
        .about(
            "Returns how long the node has been busy, and reserves the connection for this command.",
            "O(1)",
        ),
    TableEntry::new("tanist|probe", 3, Family::Server, tanist::execute, &[TANIST, NO_AUTH])
        .since("7.2.0")
        .about("Returns whether the process has this run id or this group id.", "O(1)"),
    TableEntry::new("tanist|attach", -3, Family::Server, tanist::attach, &[TANIST, NO_AUTH, SKIP_SLOWLOG])
        .since("7.2.0")
        .about(
            "Begins or resumes the session of a client of tanist proxy.",
            "O(N) for N bytes of stored replies",
        ),
    TableEntry::new("tanist|confirm", 5, Family::Server, tanist::confirm, &[TANIST, NO_AUTH, SKIP_SLOWLOG])
        .since("7.2.0")
        .about(
            "Frees the replies of a session that tanist proxy has received.",
            "O(N) for N bytes of replies",
        ),
    TableEntry::new("tanist|watch", 2, Family::Server, tanist::watch, &[TANIST, NO_AUTH])
        .since("7.2.0")
        .about("Reserves the connection for the ids of the sessions whose requests stall the node.", "O(1)"),
    TableEntry::new("tanist|map", -2, Family::Server, tanist::map, &[CONTROL, NO_MULTI, ALLOW_BUSY, NO_DATA])
        .since("7.2.0")
        .about(
            "Returns the slots of this node and the nodes of its cluster, for tanist proxy.",
            "O(N + R) for N nodes and R ranges of slots",
        ),
    TableEntry::new("tanist|login", 5, Family::Server, tanist::login, &[TANIST, NO_AUTH])
        .since("7.2.0")
        .about("Identifies a sentinel of this node's shard.", "O(1)"),
    TableEntry::new("tanist|policy", 4, Family::Server, tanist::from_sentinel, &[TANIST])
        .since("7.2.0")
        .about("Sets the rule by which the sentinels choose a primary.", "O(1)"),
    TableEntry::new("tanist|locate", 4, Family::Server, tanist::from_sentinel, &[TANIST])
        .since("7.2.0")
        .about("Names the address of the primary, in case its host name does not lead there.", "O(1)"),
    TableEntry::new("tanist|idle", 2, Family::Server, tanist::from_sentinel, &[TANIST])
        .since("7.2.0")
        .about("Keeps a restarted node idle while the sentinels wait for the other nodes.", "O(1)"),
    TableEntry::new("tanist|seal", 3, Family::Server, tanist::from_sentinel, &[TANIST])
        .since("7.2.0")
        .about("Binds this node to the group id that all nodes of its group have.", "O(1)"),
    TableEntry::new("tanist|fence", 6, Family::Server, tanist::from_sentinel, &[TANIST])
        .since("7.2.0")
        .about("Promises an epoch to the leader of an election.", PER_CLIENT),
    TableEntry::new("tanist|promote", -9, Family::Server, tanist::from_sentinel, &[TANIST])
        .since("7.2.0")
        .about("Promotes this node to the primary of an epoch.", PER_CLIENT),
    TableEntry::new("tanist|follow", 7, Family::Server, tanist::from_sentinel, &[TANIST])
        .since("7.2.0")
        .about("Makes this node follow the primary of an epoch.", PER_CLIENT),
    TableEntry::new("tanist|forget", -3, Family::Server, tanist::execute, &[TANIST])
        .since("7.2.0")
        .about("Removes a member of quorum commit, or the record of a replica or sentinel.", "O(1)"),
    TableEntry::new("tanist|removals", -5, Family::Server, tanist::execute, &[TANIST])
        .since("7.2.0")
        .about("Passes on the members that the group has removed.", PER_CLIENT),
    TableEntry::new("tanist|dismiss", 4, Family::Server, tanist::dismiss, &[TANIST, NO_AUTH, SKIP_SLOWLOG])
        .since("7.2.0")
        .about("Stops a removed node, which has issued this key.", PER_CLIENT),
    TableEntry::new("tanist|restore", -2, Family::Server, tanist::execute, &[OPERATE, NO_MULTI])
        .since("7.2.0")
        .about(
            "Replaces the data of the group by that of this node, or this node's by that of a \
             restored one.",
            PER_CLIENT,
        )
        .args(&[Arg::block("primary", &[Arg::string("host"), Arg::integer("port")]).option("FROM")]),
    TableEntry::new("tanist|prepare", -6, Family::Server, tanist::from_sentinel, &[TANIST])
        .since("7.2.0")
        .about("Stores a promise in advance, for a switchover.", "O(1)"),
    TableEntry::new("tanist|pause", -4, Family::Server, tanist::from_sentinel, &[TANIST])
        .since("7.2.0")
        .about("Holds writes for a switchover.", "O(1)"),
    TableEntry::new("tanist|witness", 4, Family::Server, tanist::from_sentinel, &[TANIST])
        .since("7.2.0")
        .about("Reports what a sentinel has stored as a witness.", "O(1)"),
    TableEntry::new("tanist|report", -4, Family::Server, tanist::from_sentinel, &[TANIST])
        .since("7.2.0")
        .about("Reports that a Tanist sentinel monitors this primary, for quorum-commit auto.", "O(1)"),
    TableEntry::new("tanist|admit", 4, Family::Server, tanist::from_sentinel, &[TANIST])
        .since("7.2.0")
        .about("Makes the target of a switchover a member of quorum commit.", "O(1)"),
    TableEntry::new("tanist|resume", 3, Family::Server, tanist::from_sentinel, &[TANIST])
        .since("7.2.0")
        .about("Resumes held writes.", "O(N) with the number of held clients"),
];

const FETCH: Flags = Flags::of(&[ADMIN, NOSCRIPT, NO_ASYNC_LOADING, NO_MULTI, NO_DATA]);
const OPERATE: Flags = Flags::of(&[ADMIN, NOSCRIPT, STALE, NO_ASYNC_LOADING, NO_DATA]);
const TANIST: Flags = Flags::of(&[OPERATOR, NO_MULTI, ALLOW_BUSY, NO_DATA]);
const PRIMARY: Arg = Arg::one_of(
    "args",
    &[
        Arg::block("host-port", &[Arg::string("host"), Arg::integer("port")]),
        Arg::block("no-one", &[Arg::word("NO"), Arg::word("ONE")]),
    ],
);
const PER_CLIENT: &str = "O(N) with the number of clients";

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
        _ if ctx.node.cluster.is_some() => {
            return Err(Error::new("ERR PSYNC FAILOVER not allowed in cluster mode."));
        }
        Role::Replica if ctx.node.repl.is_standby() => return Err(STANDBY),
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
    // The sentinels of Valkey switch over with `FAILOVER`.
    ctx.node.repl.prepare_unfenced_promotion(true);
    ctx.node.promote_manually(ctx.now, ctx.outs);
    Ok(())
}

fn start_sync(ctx: &mut Ctx<'_>, request: SyncRequest) -> Outcome {
    let link = LinkId(ctx.session.id.0);
    if ctx.node.repl.replicas.links.get(link).is_some_and(|l| l.phase().is_some()) {
        // Redis ignores a second request on the same link.
        return Ok(());
    }
    let restores = ctx.node.repl.replicas.links.get(link).is_some_and(|l| l.info.restores);
    let streaming = ctx.node.repl.role.upstream().is_some_and(|up| up.link.is_streaming());
    // A node without a role has no log to serve, except to another one that lost more of it.
    let lacks_log = ctx.node.is_replica() && !restores && (!streaming || ctx.node.repl.is_resuming());
    check_observers(ctx, link)?;
    if lacks_log || is_catching_up(ctx, request.request) || ctx.node.repl.copy.stalls.has_partial_entry() {
        return Err(Error::fixed(PsyncReply::NO_LINK));
    }
    if is_of_other_shard(ctx, link) {
        return Err(Error::fixed(SyncRefusal::Foreign.error()));
    }
    let node = &mut *ctx.node;
    node.check_removal(link).map_err(Error::fixed)?;
    if let Err(why) = node.repl.check_preconditions(link, request.request, &node.log, &mut node.rng, ctx.outs)
    {
        let is_copying = node.copy_back_from_replica(ctx.session.id, request.request, ctx.now, ctx.outs);
        return Err(Error::fixed(if is_copying { PsyncReply::NO_LINK } else { why.on_wire().error() }));
    }
    if ctx.node.repl.replicas.links.get(link).is_some_and(|link| ctx.node.is_forgotten_replica(&link.info)) {
        return Err(Error::fixed("ERR this node's cluster does not list the replica; CLUSTER MEET adds it"));
    }
    if ctx.node.repl.is_clone(link, &ctx.node.log, ctx.now) {
        let name = ctx.node.repl.replicas.replica_name(link);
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

/// Returns whether this replica has yet to receive the position that its own replica asks for, as after a restart from older
/// files. A full resync would take that one back in time.
fn is_catching_up(ctx: &Ctx<'_>, request: PsyncRequest) -> bool {
    let PsyncRequest::From { pos, .. } = request else { return false };
    let primary = ctx.node.repl.role.upstream().and_then(|up| up.primary_state());
    primary.is_some_and(|primary| ctx.node.log.end() < pos && pos <= primary.end)
}

/// Refuses an observer unless this node is a primary, and a replica if this node is a standby.
fn check_observers(ctx: &Ctx<'_>, link: LinkId) -> Outcome {
    let (repl, info) = (&ctx.node.repl, ctx.node.repl.replicas.links.get(link).map(|link| &link.info));
    let followed = repl.role.upstream().filter(|_| repl.is_fresh_replica() && !repl.is_without_role());
    match (info.and_then(|info| info.observer), followed) {
        (Some(_), _) if ctx.node.admits_observers() => Ok(()),
        (Some(Observer::Standby), Some(up)) => Err(Error::new(Observer::referral(&up.address))),
        (Some(_), _) => Err(Error::fixed(Observer::NO_PRIMARY)),
        // Sentinels could elect such a replica, which has the id of the observed group.
        (None, _) if repl.is_standby() && !info.is_some_and(|info| info.rdb_only) => {
            Err(Error::fixed("NOPRIMARYLINK a standby has no replicas until it is promoted"))
        }
        (None, _) => Ok(()),
    }
}

/// Whether a replica belongs to a shard that is not this node's: their addresses may have changed.
fn is_of_other_shard(ctx: &Ctx<'_>, link: LinkId) -> bool {
    let group =
        ctx.node.repl.replicas.links.get(link).and_then(|link| link.info.id.as_ref()?.group.as_deref());
    let own = ctx.node.cluster.as_ref().map(|cluster| cluster.core.own().shard);
    group.and_then(tanist_cluster::shard_of_group).is_some_and(|shard| Some(shard) != own)
}

/// Returns the reply to [`Observer::SETTINGS`].
fn replay_settings(ctx: &Ctx<'_>) -> Vec<(String, String)> {
    let defaults = tanist_config::ServerConfig::default();
    let changed = Observer::SHAPING.into_iter().filter_map(|name| {
        let value = ctx.node.config.get(name).filter(|value| defaults.get(name).as_ref() != Some(value))?;
        Some((name.to_owned(), value))
    });
    let renamed = ctx.node.table.renamed_in_logs().map(|(name, original)| {
        let hash = tanist_acl::Password::of(name.as_bytes()).hex();
        (format!("{}{hash}", Observer::RENAMED), original.to_owned())
    });
    changed.chain(renamed).collect()
}

/// `REPLCONF option value [option value ...]`
fn replconf(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if args.len() == 2 && args.at(1).eq_ignore_ascii_case(crate::replication::POSITION) {
        // The node that asks sends `INFO` next, and prefers that reply.
        ctx.session.reads_all_info = true;
        let text = super::info::position(ctx.node, ctx.now);
        ctx.reply().verbatim(*b"txt", text.as_bytes());
        return Ok(());
    }
    if args.len() == 2 && args.at(1).eq_ignore_ascii_case(Observer::SETTINGS.as_bytes()) {
        let settings = replay_settings(ctx);
        ctx.reply().map(settings.len());
        for (name, value) in settings {
            ctx.reply().bulk(name.as_bytes());
            ctx.reply().bulk(value.as_bytes());
        }
        return Ok(());
    }
    let link = LinkId(ctx.session.id.0);
    let ip = crate::replication::ip_of(&ctx.session.peer.addr);
    let info = &mut ctx.node.repl.replicas.links.link(link, ip, ctx.now.mono).info;
    match info.replconf(args).map_err(|bad| Error::new(bad.0))? {
        Replconf::Stored if info.observer == Some(Observer::Standby) && ctx.node.config.cluster_enabled => {
            return Err(Error::fixed("ERR a cluster cannot have a standby"));
        }
        Replconf::Stored => {
            if info.preconditions.group_of.len() > 1 && !has_log_of_group(ctx.node.repl.election.standing()) {
                ctx.node.note_seeking_member(ctx.session.id, ctx.now, ctx.outs);
            }
            ctx.node.repl.note_connecting_partner(link);
            let is_node = args.get(1).is_some_and(|option| option == b"tanist-pos");
            ctx.reply().simple(if is_node { tanist_replication::FEATURES } else { "OK" });
        }
        Replconf::Tail { fork, first_key } => {
            ctx.node.repl.replicas.differences.add_tail(
                link,
                fork,
                args.iter().skip(first_key),
                &ctx.node.data,
            );
            ctx.reply().ok();
        }
        Replconf::Ack(ack) => ctx.node.handle_ack(link, ack, ctx.now, ctx.outs),
        Replconf::Expired { .. } if ctx.session.kind != SessionKind::Replica => return Err(Error::SYNTAX),
        Replconf::Expired { db, key } => {
            let fields = args.skip(key + 1).iter().map(<[u8]>::to_vec).collect();
            ctx.node.memory.reported.push(Reported { db: DbIndex(db), key: args.at(key).into(), fields });
        }
        Replconf::Busy => {
            ctx.node.repl.replicas.links.link(link, ip, ctx.now.mono).busy_at = Some(ctx.now.mono)
        }
        Replconf::Candidacy => ctx.node.repl.mark_dirty(),
        Replconf::GetAck => {}
    }
    Ok(())
}

/// The reply to commands that would change a role without the majority.
const MEMBER: Error = Error::fixed(
    "ERR This node is a member of a group with quorum commit. Use SENTINEL FAILOVER to move the primary, or \
     TANIST RESTORE to replace the data of the group by that of this node.",
);

/// The reply to commands that need a switchover, while none can begin.
const NO_SWITCHOVER: Error = Error::fixed(
    "ERR With quorum commit, the sentinels must promote another member first. That needs Tanist sentinels and a member in \
     sync, and does not work in a transaction.",
);

/// OB1: the reply to commands that would give a standby a part in its group.
const STANDBY: Error = Error::fixed(
    "ERR This node is a standby, which takes no part in its group. An operator can make it the primary of a new group with \
     REPLICAOF NO ONE.",
);

/// RM3, RM4: the reply to a sentinel that would assign a role across a removal.
const REMOVED: Error =
    Error::fixed("REMOVED an operator has removed this node or that sentinel from the group");

/// `ROLE`
fn role(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let end = ctx.node.log.end().0 as i64;
    if ctx.node.repl.appears_as_primary(&ctx.node.log, &ctx.node.config) {
        let lines: Vec<(String, u16, u64)> = ctx
            .node
            .repl
            .replicas
            .links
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
    let up = ctx.node.repl.role.upstream();
    let (host, port) = ctx.node.repl.shown_primary(&ctx.node.log, &ctx.node.config);
    let address = Address { host: host.to_owned(), port };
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

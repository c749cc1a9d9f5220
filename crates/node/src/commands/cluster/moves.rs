//! The commands that move slots with their keys: those of Valkey, those of Redis, and the older sequence of both.

use super::changes::{CHANGES, NODE_ID, RANGE, change};
use super::{DISABLED, enabled, known_node, parse_ranges, parse_slot, refused};
use crate::clients::session::{ReplyMode, Waiting};
use crate::commands::prelude::*;
use tanist_cluster::{Cluster, Direction, Job, JobId, JobState, Refusal};
use tanist_types::{HashSlot, SlotSet, UnixMs};

const JOBS: &str = "O(J) for J moves";
const IN_BACKGROUND: &str = "O(S) for S slots; their keys move in the background";
const MOVE: &[Arg] = &[Arg::word("SLOTSRANGE"), RANGE, NODE_ID.after("NODE")];
const TASKS: &[Arg] = &[
    RANGE.after("IMPORT"),
    SELECTION.named("cancel").after("CANCEL"),
    SELECTION.named("status").after("STATUS"),
];
const ACTIONS: &[Arg] = &[
    NODE_ID.named("importing").after("IMPORTING"),
    NODE_ID.named("migrating").after("MIGRATING"),
    NODE_ID.after("NODE"),
    Arg::word("STABLE"),
];
const SELECTION: Arg = Arg::one_of("selection", &[Arg::string("task-id").after("ID"), Arg::word("ALL")]);

pub(in crate::commands) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("cluster|cancelslotmigrations", 2, Family::Cluster, cancelslotmigrations, &[CHANGES])
        .since("9.0.0")
        .about("Cancels the moves of slots away from this node.", JOBS),
    TableEntry::new("cluster|getslotmigrations", 2, Family::Cluster, getslotmigrations, &[CHANGES])
        .since("9.0.0")
        .about("Lists the running and the last moves of slots.", JOBS),
    TableEntry::new("cluster|migrateslots", -4, Family::Cluster, migrateslots, &[CHANGES])
        .since("9.0.0")
        .about("Begins to move slots with their keys to other primaries.", IN_BACKGROUND)
        .args(&[Arg::block("move", MOVE).multiple()]),
    TableEntry::new("cluster|migration", -4, Family::Cluster, migration, &[CHANGES])
        .since("8.4.0")
        .about("Begins to move slots with their keys to this node, or lists or cancels moves.", IN_BACKGROUND)
        .args(&[Arg::one_of("subcommand", TASKS)]),
    TableEntry::new("cluster|setslot", -4, Family::Cluster, setslot, &[CHANGES])
        .about(
            "Opens a slot for a move, closes it, or gives it an owner.",
            "O(1); NODE waits if the slot must move",
        )
        .history(&[("8.0.0", "Accepts `TIMEOUT`.")])
        .args(&[Arg::integer("slot"), Arg::one_of("subcommand", ACTIONS)]),
    TableEntry::new("cluster|syncslots", -3, Family::Cluster, syncslots, &[CHANGES])
        .since("9.0.0")
        .about("Is refused. It exists because the ACL rules of operators for Valkey name it.", "O(1)"),
];

/// `CLUSTER SYNCSLOTS ...`, which nodes of Valkey send each other.
fn syncslots(_ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    Err(Error::fixed("ERR Slots cannot move between Valkey and Tanist. See `tanist cluster migrate`"))
}

fn core<'a>(ctx: &'a mut Ctx<'_>) -> Result<&'a mut Cluster, Error> {
    Ok(&mut ctx.node.cluster.as_mut().ok_or(DISABLED)?.core)
}

fn pairs<'a, 'b>(
    words: &'a [&'b [u8]],
) -> Result<impl Iterator<Item = (&'b [u8], &'b [u8])> + use<'a, 'b>, Error> {
    match words.as_chunks() {
        (pairs @ [_, ..], []) => Ok(pairs.iter().map(|[first, last]| (*first, *last))),
        _ => Err(Error::fixed("ERR No end slot for final slot range")),
    }
}

/// Replies with the result of a job when it has ended. A transaction cannot wait, and gets `OK` at once.
fn await_job(ctx: &mut Ctx<'_>, job: JobId) {
    match ctx.node.cluster.as_mut().filter(|_| !ctx.in_transaction && ctx.session.reply_mode == ReplyMode::On)
    {
        Some(cluster) => {
            cluster.job_waiters.push((job, ctx.session.id));
            ctx.session.waiting = Some(Waiting::Busy);
        }
        None => ctx.reply().ok(),
    }
}

/// `CLUSTER MIGRATESLOTS SLOTSRANGE first last [first last ...] NODE node-id [SLOTSRANGE ...]`. All moves begin, or none.
fn migrateslots(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (cluster, words) = (enabled(ctx.node)?, args.iter().skip(2).collect::<Vec<_>>());
    let (mut rest, mut moves, mut all) = (&words[..], Vec::new(), SlotSet::new());
    while let [keyword, more @ ..] = rest {
        // valkey-cli 9.1 sends it with the end of its C string.
        let keyword = keyword.strip_suffix(b"\0").unwrap_or(keyword);
        let at = more.iter().position(|word| word.eq_ignore_ascii_case(b"NODE"));
        let at = at.filter(|_| keyword.eq_ignore_ascii_case(b"SLOTSRANGE")).ok_or(Error::SYNTAX)?;
        let slots = parse_ranges(pairs(&more[..at])?)?;
        let target = known_node(cluster, more.get(at + 1).ok_or(Error::SYNTAX)?)?;
        cluster.core.check_export(&slots, target).map_err(refused)?;
        if let Some(slot) = all.intersection(&slots).iter().next() {
            return Err(refused(Refusal::Moving(slot)));
        }
        (all, rest) = (all.union(&slots), &more[at + 2..]);
        // Nodes log in on the bus, so they need no user for this.
        if let [auth, _user, _password, more @ ..] = rest
            && auth.eq_ignore_ascii_case(b"AUTH")
        {
            rest = more;
        }
        moves.push((slots, target));
    }
    for (slots, target) in moves {
        let now = ctx.now;
        core(ctx)?.export(slots, target, now).map_err(refused)?;
    }
    ctx.reply().ok();
    Ok(())
}

/// `CLUSTER CANCELSLOTMIGRATIONS`
fn cancelslotmigrations(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let now = ctx.now;
    if core(ctx)?.cancel_jobs(|job| job.direction == Direction::Export, now) == 0 {
        return Err(Error::fixed("ERR No migrations ongoing"));
    }
    ctx.reply().ok();
    Ok(())
}

enum Field {
    Text(String),
    Number(i64),
}

fn text(value: impl ToString) -> Field {
    Field::Text(value.to_string())
}

/// Returns `0-5 9-9`.
fn ranges(slots: &SlotSet) -> Field {
    text(slots.ranges().map(|range| format!("{}-{}", range.first, range.last)).collect::<Vec<_>>().join(" "))
}

fn reply_jobs(
    ctx: &mut Ctx<'_>,
    is_meant: impl Fn(&Job) -> bool,
    fields: fn(&Job) -> Vec<(&'static str, Field)>,
) -> Outcome {
    let jobs: Vec<_> = enabled(ctx.node)?.core.jobs().filter(|job| is_meant(job)).map(fields).collect();
    let mut reply = ctx.reply();
    reply.array(jobs.len());
    for fields in jobs {
        reply.map(fields.len());
        for (name, value) in fields {
            reply.bulk_str(name);
            match value {
                Field::Text(text) => reply.bulk_str(&text),
                Field::Number(number) => reply.int(number),
            }
        }
    }
    Ok(())
}

/// `CLUSTER GETSLOTMIGRATIONS`, with the fields and the final states of Valkey, and the number of slots that have moved.
fn getslotmigrations(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    reply_jobs(
        ctx,
        |_| true,
        |job| {
            let state = match job.state {
                JobState::Running => "replicating",
                JobState::Succeeded => "success",
                JobState::Failed(_) => "failed",
                JobState::Cancelled => "cancelled",
            };
            vec![
                ("name", text(job.id)),
                ("operation", text(if job.direction == Direction::Export { "EXPORT" } else { "IMPORT" })),
                ("slot_ranges", ranges(&job.slots)),
                ("target_node", text(job.target)),
                ("source_node", text(job.source)),
                ("create_time", Field::Number(job.created.secs())),
                ("last_update_time", Field::Number(job.updated.secs())),
                ("last_ack_time", Field::Number(job.updated.secs())),
                ("state", text(state)),
                ("message", text(job.state.message())),
                ("cow_size", Field::Number(0)),
                ("remaining_repl_size", Field::Number(0)),
                ("moved_slots", Field::Number((job.slots.len() - job.left.len()) as i64)),
            ]
        },
    )
}

/// The fields and the final states of Redis.
fn task_fields(job: &Job) -> Vec<(&'static str, Field)> {
    let (state, ended) = match job.state {
        JobState::Running => ("streaming", UnixMs(0)),
        JobState::Succeeded => ("completed", job.updated),
        JobState::Failed(_) => ("failed", job.updated),
        JobState::Cancelled => ("canceled", job.updated),
    };
    vec![
        ("id", text(job.id)),
        ("slots", ranges(&job.slots)),
        ("source", text(job.source)),
        ("dest", text(job.target)),
        ("operation", text(if job.direction == Direction::Export { "migrate" } else { "import" })),
        ("state", text(state)),
        ("last_error", text(job.state.message())),
        ("retries", Field::Number(0)),
        ("create_time", Field::Number(job.created.0)),
        ("start_time", Field::Number(job.created.0)),
        ("end_time", Field::Number(ended.0)),
        ("write_pause_ms", Field::Number(i64::try_from(job.longest_hold.as_millis()).unwrap_or(i64::MAX))),
    ]
}

/// `CLUSTER MIGRATION IMPORT first last [first last ...] | (STATUS | CANCEL) (ID task-id | ALL)`
fn migration(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    enabled(ctx.node)?;
    let (now, words) = (ctx.now, args.iter().skip(3).collect::<Vec<_>>());
    let selection = || match words[..] {
        [all] if all.eq_ignore_ascii_case(b"ALL") => Ok(None),
        [keyword, id] if keyword.eq_ignore_ascii_case(b"ID") => Ok(Some(id)),
        _ => Err(Error::SYNTAX),
    };
    let is_meant = |job: &Job, id: Option<&[u8]>| id.is_none_or(|id| job.id.hex() == id);
    match &args.at(2).to_ascii_uppercase()[..] {
        b"IMPORT" => {
            let slots = parse_ranges(pairs(&words)?)?;
            let job = core(ctx)?.import(slots, now).map_err(refused)?;
            ctx.reply().bulk(&job.hex());
        }
        b"STATUS" => return selection().and_then(|id| reply_jobs(ctx, |job| is_meant(job, id), task_fields)),
        b"CANCEL" => {
            let id = selection()?;
            let count = core(ctx)?.cancel_jobs(|job| is_meant(job, id), now);
            ctx.reply().int(count as i64);
        }
        _ => return Err(Error::SYNTAX),
    }
    Ok(())
}

/// `CLUSTER SETSLOT slot NODE node-id | STABLE | IMPORTING node-id | MIGRATING node-id [TIMEOUT milliseconds]`
fn setslot(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (cluster, slot, now) = (enabled(ctx.node)?, parse_slot(args.at(2)), ctx.now);
    let (slot, words) = (slot?, args.iter().skip(4).collect::<Vec<_>>());
    let words = match &words[..] {
        [words @ .., option, _] if option.eq_ignore_ascii_case(b"TIMEOUT") => words,
        words => words,
    };
    match (&args.at(3).to_ascii_uppercase()[..], words) {
        (b"STABLE", []) => core(ctx)?.close_slot(slot),
        (action @ (b"IMPORTING" | b"MIGRATING"), [node]) => {
            let node = known_node(cluster, node)?;
            let direction = if action == b"IMPORTING" { Direction::Import } else { Direction::Export };
            if !cluster.core.is_open(slot) {
                cluster.core.check_replicas(direction, node, ctx.node.log.has_members()).map_err(refused)?;
            }
            core(ctx)?.open_slot(slot, direction, node, now).map_err(refused)?;
        }
        (b"NODE", [node]) => {
            let (node, before) = (known_node(cluster, node)?, cluster.core.latest_state());
            let has_keys = ctx.node.data.slot_len(slot) > 0;
            if let Some(job) = core(ctx)?.set_owner(slot, node, has_keys, now).map_err(refused)? {
                await_job(ctx, job);
                return Ok(());
            }
            if core(ctx)?.latest_state() != before {
                return change(ctx, |_, _| Ok(()));
            }
        }
        _ => {
            return Err(Error::fixed(
                "ERR Invalid CLUSTER SETSLOT action or number of arguments. Try CLUSTER HELP",
            ));
        }
    }
    ctx.reply().ok();
    Ok(())
}

/// Lets `MIGRATE` of a key to this port move the key's whole slot, if that is open for the node with the port. Returns
/// whether it does.
pub(in crate::commands) fn migrate_slot(ctx: &mut Ctx<'_>, key: &[u8], port: u16) -> Result<bool, Error> {
    let (slot, now) = (HashSlot::of(key), ctx.now);
    let target = ctx.node.cluster.as_ref().and_then(|cluster| cluster.core.migration_target(slot, port));
    let Some(target) = target else { return Ok(false) };
    if ctx.in_transaction {
        return Err(Error::fixed(
            "ERR MIGRATE moves the whole open slot, and cannot wait for that in a transaction or script",
        ));
    }
    let job = core(ctx)?.export(SlotSet::from_iter([slot]), target, now).map_err(refused)?;
    await_job(ctx, job);
    Ok(true)
}

//! `XGROUP` and `XACK`.

use super::id::{parse, parse_strict};
use super::{CONSUMER, GROUP, group_missing, subcommand_error};
use crate::prelude::*;
use crate::reply_help;
use tanist_keyspace::collections::{Group, Stream, StreamId};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("xack", -4, Family::Stream, xack, &[WRITE, FAST])
        .keys(&[KeySpec::UPDATE])
        .about(
            "Acknowledges entries of a consumer group.",
            "O(1) to find the group, then O(log P) per id among its P pending entries",
        )
        .args(&[KEY, GROUP, Arg::string("id").multiple()]),
    TableEntry::container("xgroup", Family::Stream, "Manages consumer groups."),
    TableEntry::new("xgroup|create", -5, Family::Stream, xgroup_create, &[WRITE, DENYOOM])
        .keys(&[KeySpec::INSERT.at(2)])
        .about("Adds a consumer group to a stream.", "O(1)")
        .args(&[KEY, GROUP, START_ID, Arg::flag("MKSTREAM"), ENTRIES_READ])
        .history(&[("7.0.0", "Takes `ENTRIESREAD`.")]),
    TableEntry::new("xgroup|createconsumer", 5, Family::Stream, xgroup_createconsumer, &[WRITE, DENYOOM])
        .keys(&[KeySpec::INSERT.at(2)])
        .since("6.2.0")
        .about("Creates a consumer in a group.", "O(1)")
        .args(&[KEY, GROUP, CONSUMER]),
    TableEntry::new("xgroup|delconsumer", 5, Family::Stream, xgroup_delconsumer, &[WRITE])
        .keys(&[KeySpec::DELETE.at(2)])
        .about("Deletes a consumer and its pending entries.", "O(1)")
        .args(&[KEY, GROUP, CONSUMER]),
    TableEntry::new("xgroup|destroy", 4, Family::Stream, xgroup_destroy, &[WRITE])
        .keys(&[KeySpec::DELETE.at(2)])
        .about("Deletes a consumer group.", "O(P) for a group with P pending entries")
        .args(&[KEY, GROUP]),
    TableEntry::help("xgroup|help", Family::Stream, xgroup_help),
    TableEntry::new("xgroup|setid", -5, Family::Stream, xgroup_setid, &[WRITE])
        .keys(&[KeySpec::UPDATE.at(2)])
        .about("Changes the id after which a consumer group continues to read.", "O(1)")
        .args(&[KEY, GROUP, START_ID, ENTRIES_READ])
        .history(&[("7.0.0", "Takes `ENTRIESREAD`.")]),
];

const START_ID: Arg = Arg::one_of("id-selector", &[Arg::string("id"), Arg::word("$").named("new-id")]);
const ENTRIES_READ: Arg = Arg::integer("entriesread").display_text("entries-read").option("ENTRIESREAD");

const KEY_MISSING: Error = Error::fixed(
    "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.",
);
const BUSY: Error = Error::fixed("BUSYGROUP Consumer Group name already exists");

/// `XGROUP HELP`
fn xgroup_help(ctx: &mut Ctx<'_>, _: Args<'_, '_>) -> Outcome {
    reply_help(
        ctx.reply(),
        "XGROUP",
        &[
            ("CREATE <key> <groupname> <id|$> [option]", "Add a consumer group to a stream. Options:"),
            ("    * MKSTREAM", "  A missing key becomes an empty stream."),
            ("    * ENTRIESREAD entries_read", "  Set the number of entries read (internal use)."),
            ("CREATECONSUMER <key> <groupname> <consumer>", "Create a consumer in a group."),
            ("DELCONSUMER <key> <groupname> <consumer>", "Delete a consumer and its pending entries."),
            ("DESTROY <key> <groupname>", "Delete a consumer group."),
            (
                "SETID <key> <groupname> <id|$> [ENTRIESREAD entries_read]",
                "Set the last delivered id and the number of entries read.",
            ),
        ],
    )
}

/// Options of `XGROUP CREATE` and `XGROUP SETID`.
#[derive(Default)]
struct Options {
    create_stream: bool,
    read: Option<u64>,
}

fn parse_options(args: Args<'_, '_>, can_create_stream: bool) -> Result<Options, Error> {
    let mut o = Options::default();
    let mut i = 5;
    while let Some(word) = args.get(i) {
        if can_create_stream && word.eq_ignore_ascii_case(b"MKSTREAM") {
            o.create_stream = true;
            i += 1;
        } else if word.eq_ignore_ascii_case(b"ENTRIESREAD") && i + 1 < args.len() {
            o.read = match parse_int(args.at(i + 1))? {
                -1 => None,
                n => Some(
                    u64::try_from(n)
                        .map_err(|_| Error::fixed("ERR value for ENTRIESREAD must be positive or -1"))?,
                ),
            };
            i += 2;
        } else {
            return Err(subcommand_error(args, "XGROUP"));
        }
    }
    Ok(o)
}

/// Calls `f` with the stream at argument 2 and the group name in argument 3.
fn with_stream<R>(
    ctx: &mut Ctx<'_>,
    args: Args<'_, '_>,
    f: impl FnOnce(&mut Stream, &[u8]) -> Result<R, Error>,
) -> Result<R, Error> {
    let hash = ctx.hash(args, 2);
    let edited =
        ctx.edit::<Stream, _>(args.at(2), hash, Missing::Leave, |stream, _| f(stream, args.at(3)))?;
    edited.ok_or(KEY_MISSING)?.result
}

fn no_group(args: Args<'_, '_>) -> Error {
    group_missing(args.at(2), args.at(3))
}

/// `XGROUP CREATE key group <id | $> [MKSTREAM] [ENTRIESREAD entries-entries_read]`
fn xgroup_create(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let options = parse_options(args, true)?;
    let (key, hash, name) = (args.at(2), ctx.hash(args, 2), args.at(3));
    let last_id = ctx.edit::<Stream, _>(key, hash, Missing::Leave, |stream, _| stream.meta().last)?;
    if last_id.is_none() && !options.create_stream {
        return Err(KEY_MISSING);
    }
    if args.len() > 8 {
        return Err(subcommand_error(args, "XGROUP"));
    }
    let id = match args.at(4) {
        b"$" => last_id.map_or(StreamId::MIN, |last_id| last_id.result),
        text => parse_strict(text, 0)?,
    };
    let edited = ctx.edit::<Stream, _>(key, hash, Missing::Create, |stream, _| {
        let exists = stream.groups().contains_key(name);
        if !exists {
            stream.groups_mut().get_or_insert(name, Group::new(id, options.read));
        }
        !exists
    })?;
    let Some(edited) = edited else { return Err(KEY_MISSING) };
    if !edited.result {
        return Err(BUSY);
    }
    if edited.created {
        ctx.changed(key);
    } else {
        ctx.changed_groups(args.at(2), 1);
    }
    ctx.event(b't', "xgroup-create", key);
    ctx.reply().ok();
    Ok(())
}

/// `XGROUP SETID key group <id | $> [ENTRIESREAD entries-entries_read]`
fn xgroup_setid(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let options = parse_options(args, false)?;
    with_stream(ctx, args, |stream, name| {
        let last = stream.meta().last;
        let mut group = stream.groups_mut().get_mut(name).ok_or_else(|| no_group(args))?;
        if args.len() > 7 {
            return Err(subcommand_error(args, "XGROUP"));
        }
        group.last = if args.at(4) == b"$" { last } else { parse(args.at(4), 0)? };
        group.entries_read = options.read;
        Ok(())
    })?;
    ctx.changed_groups(args.at(2), 1);
    ctx.event(b't', "xgroup-setid", args.at(2));
    ctx.reply().ok();
    Ok(())
}

/// `XGROUP DESTROY key group`
fn xgroup_destroy(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let removed = with_stream(ctx, args, |stream, name| Ok(stream.groups_mut().remove(name)))?;
    if removed {
        ctx.changed_groups(args.at(2), 1);
        ctx.event(b't', "xgroup-destroy", args.at(2));
        // Wake the clients that are blocked on this group, so that they get an error.
        let db = ctx.db_index();
        ctx.env.wake_blocked(db, args.at(2));
    }
    ctx.reply().int(i64::from(removed));
    Ok(())
}

/// `XGROUP CREATECONSUMER key group consumer`
fn xgroup_createconsumer(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let now = super::millis(ctx);
    let new = with_stream(ctx, args, |stream, name| {
        let mut group = stream.groups_mut().get_mut(name).ok_or_else(|| no_group(args))?;
        let new = group.consumer_index(args.at(4)).is_none();
        if new {
            group.add_consumer(args.at(4), now);
        }
        Ok(new)
    })?;
    if new {
        ctx.changed_groups(args.at(2), 1);
        ctx.event(b't', "xgroup-createconsumer", args.at(2));
    }
    ctx.reply().int(i64::from(new));
    Ok(())
}

/// `XGROUP DELCONSUMER key group consumer`
fn xgroup_delconsumer(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let removed = with_stream(ctx, args, |stream, name| {
        let mut group = stream.groups_mut().get_mut(name).ok_or_else(|| no_group(args))?;
        Ok(group.remove_consumer(args.at(4)))
    })?;
    if removed.is_some() {
        ctx.changed_groups(args.at(2), 1);
        ctx.event(b't', "xgroup-delconsumer", args.at(2));
    }
    ctx.reply().int(removed.unwrap_or(0) as i64);
    Ok(())
}

/// `XACK key group id [id ...]`
fn xack(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let edited = ctx.edit::<Stream, _>(key, hash, Missing::Leave, |stream, _| {
        let Some(mut group) = stream.groups_mut().get_mut(args.at(2)) else { return Ok(0) };
        // Check all ids before changing anything.
        for at in 3..args.len() {
            parse_strict(args.at(at), 0)?;
        }
        let mut acknowledged = 0u64;
        for at in 3..args.len() {
            acknowledged += u64::from(group.acknowledge(parse_strict(args.at(at), 0)?));
        }
        Ok::<_, Error>(acknowledged)
    });
    if let Ok(None) = edited {
        // Counts as a miss and publishes the `keymiss` event.
        ctx.read(key, hash, |_, reply| reply.int(0));
        return Ok(());
    }
    ctx.count_hit();
    let Some(edited) = edited? else { return Ok(()) };
    let acknowledged = edited.result?;
    ctx.changed_groups(args.at(1), acknowledged);
    ctx.reply().int(acknowledged as i64);
    Ok(())
}

//! `HIMPORT`: sets hashes from lists of fields that the connection has prepared.

use crate::commands::prelude::*;
use crate::proxied::state::note_fieldset;
use std::collections::BTreeSet;
use std::sync::Arc;

const SINCE: &str = "8.10.0";
const NAME: Arg = Arg::string("fieldset-name");
const OF_CONNECTION: &[Flags] = &[CONTROL, NO_DATA];

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::container("himport", Family::Hash, "Imports hashes that have the same fields.").since(SINCE),
    TableEntry::new("himport|discard", 3, Family::Hash, discard, OF_CONNECTION)
        .since(SINCE)
        .about("Removes a list of fields from the connection.", "O(1)")
        .tips(ALL_SHARDS)
        .args(&[NAME]),
    TableEntry::new("himport|discardall", 2, Family::Hash, discardall, OF_CONNECTION)
        .since(SINCE)
        .about("Removes all lists of fields from the connection.", "O(N) for N lists")
        .tips(ALL_SHARDS),
    TableEntry::help("himport|help", Family::Hash, help).since(SINCE),
    TableEntry::new("himport|prepare", -4, Family::Hash, prepare, OF_CONNECTION)
        .since(SINCE)
        .about("Gives a list of fields a name on the connection.", "O(N log N) for N fields")
        .tips(ALL_SHARDS)
        .args(&[NAME, Arg::string("field").multiple()]),
    TableEntry::new("himport|set", -5, Family::Hash, set, &[WRITE, DENYOOM])
        .keys(&[KeySpec::OVERWRITE.at(2)])
        .since(SINCE)
        .about("Replaces a key by a hash with a value for each field of a list.", "O(N) for N fields")
        .args(&[KEY, NAME, Arg::string("value").multiple()]),
];

/// `HIMPORT PREPARE fieldset-name field [field ...]`
fn prepare(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (name, fields) = (args.at(2), args.skip(3));
    if BTreeSet::from_iter(fields.iter()).len() < fields.len() {
        return Err(Error::fixed("ERR duplicate field name in fieldset"));
    }
    if !ctx.session.fieldsets.get_or_insert_default().insert(
        name,
        fields,
        ctx.node.config.client_query_buffer_limit,
    ) {
        return Err(Error::fixed(
            "ERR the fieldsets of this connection would exceed client-query-buffer-limit",
        ));
    }
    note_fieldset(ctx.session, name, &Vec::from_iter(args.iter()));
    ctx.reply().ok();
    Ok(())
}

/// `HIMPORT SET key fieldset-name value [value ...]`
fn set(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let fields = ctx.session.fieldsets.as_ref().and_then(|fieldsets| fieldsets.get(args.at(3)));
    let (fields, values) = (Arc::clone(fields.ok_or(Error::fixed("ERR no such fieldset"))?), args.skip(4));
    if fields.as_args().len() != values.len() {
        return Err(Error::fixed("ERR value count does not match fieldset field count"));
    }
    ctx.with_data(|data| {
        tanist_commands::replace_hash(data, args.at(2), fields.as_args().iter().zip(values.iter()))
    });
    ctx.reply().ok();
    Ok(())
}

/// `HIMPORT DISCARD fieldset-name`
fn discard(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let existed = ctx.session.fieldsets.as_mut().is_some_and(|fieldsets| fieldsets.remove(args.at(2)));
    note_fieldset(ctx.session, args.at(2), &[]);
    ctx.reply().int(existed.into());
    Ok(())
}

/// `HIMPORT DISCARDALL`
fn discardall(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let fieldsets = ctx.session.fieldsets.take().unwrap_or_default();
    fieldsets.names().for_each(|name| note_fieldset(ctx.session, name, &[]));
    ctx.reply().int(fieldsets.names().count() as i64);
    Ok(())
}

/// `HIMPORT HELP`
fn help(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    tanist_commands::reply_help(
        ctx.reply(),
        "HIMPORT",
        &[
            ("PREPARE <name> <field> [<field> ...]", "Give a list of fields a name on this connection."),
            (
                "SET <key> <name> <value> [<value> ...]",
                "Replace a key by a hash with a value for each field of that list.",
            ),
            ("DISCARD <name>", "Remove a list."),
            ("DISCARDALL", "Remove all lists."),
        ],
    )
}

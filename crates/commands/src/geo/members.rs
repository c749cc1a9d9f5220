//! `GEOADD`, `GEODIST`, `GEOHASH`, `GEOPOS`.

use super::geohash::{Cell, STEPS, text};
use super::shape::distance;
use super::{LATITUDE_ARG, LONGITUDE_ARG, UNIT, parse_place, reply_degrees, reply_distance, unit_of};
use crate::prelude::*;
use crate::sorted_set::zadd;
use tanist_keyspace::collections::SortedSet;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("geoadd", -5, Family::Geo, geoadd, &[WRITE, DENYOOM])
        .keys(&[KeySpec::UPDATE])
        .about(
            "Adds members with their coordinates, or moves them.",
            "O(log N) per point in a set of N points",
        )
        .args(&[
            KEY,
            EXISTENCE.since("6.2.0"),
            Arg::flag("CH").named("change").since("6.2.0"),
            Arg::block("data", &[LONGITUDE_ARG, LATITUDE_ARG, MEMBER]).multiple(),
        ])
        .history(&[("6.2.0", "Takes `CH`, `NX` and `XX`.")]),
    TableEntry::new("geodist", -4, Family::Geo, geodist, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Returns the distance between two members.", "O(1)")
        .args(&[KEY, Arg::string("member1"), Arg::string("member2"), UNIT.optional()]),
    TableEntry::new("geohash", -2, Family::Geo, geohash, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Returns the geohashes of members.", "O(1) per member")
        .args(&[KEY, MEMBER.optional().multiple()]),
    TableEntry::new("geopos", -2, Family::Geo, geopos, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Returns the longitude and latitude of members.", "O(1) per member")
        .args(&[KEY, MEMBER.optional().multiple()]),
];

/// `GEOADD key [NX | XX] [CH] longitude latitude member [longitude latitude member ...]`
fn geoadd(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let option = |word: &[u8], name: &[u8]| word.eq_ignore_ascii_case(name);
    let (mut first, mut only_new, mut only_old) = (2, false, false);
    while let Some(word) = args.get(first) {
        match () {
            () if option(word, b"NX") => only_new = true,
            () if option(word, b"XX") => only_old = true,
            () if option(word, b"CH") => {}
            () => break,
        }
        first += 1;
    }
    let rest = args.len() - first;
    if !rest.is_multiple_of(3) || (only_new && only_old) {
        return Err(Error::SYNTAX);
    }
    let mut scores = Vec::with_capacity(rest / 3);
    for at in (first..args.len()).step_by(3) {
        let score = Cell::of(parse_place(args, at)?, STEPS).scores().0;
        scores.push((score as u64).to_string());
    }
    let mut words: Vec<&[u8]> = Vec::with_capacity(first + 2 * scores.len());
    words.push(b"ZADD");
    words.extend((1..first).map(|at| args.at(at)));
    for (n, score) in scores.iter().enumerate() {
        words.extend([score.as_bytes(), args.at(first + 3 * n + 2)]);
    }
    let before = ctx.changes.count;
    zadd(ctx, Args::from_slices(&words))?;
    if ctx.changes.count > before {
        ctx.effect(&words);
    }
    Ok(())
}

/// `GEODIST key member member [m | km | ft | mi]`
fn geodist(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let unit = match args.len() {
        4 => 1.0,
        5 => unit_of(args.at(4))?,
        _ => return Err(Error::SYNTAX),
    };
    ctx.view::<SortedSet, _>(args, 1, |set, reply| {
        let place = |member: &[u8]| Some(Cell::of_score(set?.score(member)?).place());
        match (place(args.at(2)), place(args.at(3))) {
            (Some(a), Some(b)) => reply_distance(reply, distance(a, b) / unit),
            _ => reply.null(),
        }
    })
}

/// `GEOHASH key [member ...]`
fn geohash(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    reply_each(ctx, args, |reply, cell| match cell {
        Some(cell) => reply.bulk(&text(cell.place())),
        None => reply.null(),
    })
}

/// `GEOPOS key [member ...]`
fn geopos(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    reply_each(ctx, args, |reply, cell| match cell.map(Cell::place) {
        Some(place) => {
            reply.array(2);
            reply_degrees(reply, place.longitude);
            reply_degrees(reply, place.latitude);
        }
        None => reply.null_array(),
    })
}

/// Replies with one element per member, written by `write`.
fn reply_each(
    ctx: &mut Ctx<'_>,
    args: Args<'_, '_>,
    write: impl Fn(&mut Reply<'_>, Option<Cell>),
) -> Outcome {
    ctx.view::<SortedSet, _>(args, 1, |set, reply| {
        reply.array(args.len() - 2);
        for at in 2..args.len() {
            write(reply, set.and_then(|set| set.score(args.at(at))).map(Cell::of_score));
        }
    })
}

//! The commands that create filters and add items.
//!
//! A new filter is logged with all its dimensions, because a replica may have other defaults.

use super::{ITEM, ITEMS, NOT_FOUND, ONE_ITEM, max_bytes};
use crate::parse_double;
use crate::prelude::*;
use tanist_keyspace::collections::bloom::{BloomFilter, Full, Growth};

const EXPANSION: Arg = Arg::integer("expansion").option("EXPANSION");
const NONSCALING: Arg = Arg::flag("NONSCALING");

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("bf.reserve", -4, Family::Bloom, reserve, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::INSERT])
        .about("Creates an empty Bloom filter.", "O(1)")
        .args(&[KEY, Arg::double("error_rate"), Arg::integer("capacity"), EXPANSION, NONSCALING]),
    TableEntry::new("bf.add", 3, Family::Bloom, add, &[WRITE, DENYOOM])
        .keys(&[KeySpec::INSERT])
        .about("Adds an item to a Bloom filter, which it creates if necessary.", ONE_ITEM)
        .args(&[KEY, ITEM]),
    TableEntry::new("bf.madd", -3, Family::Bloom, madd, &[WRITE, DENYOOM])
        .keys(&[KeySpec::INSERT])
        .about("Adds items to a Bloom filter, which it creates if necessary.", ITEMS)
        .args(&[KEY, ITEM.multiple()]),
    TableEntry::new("bf.insert", -4, Family::Bloom, insert, &[WRITE, DENYOOM])
        .keys(&[KeySpec::INSERT])
        .about("Adds items to a Bloom filter, with the dimensions for a new one.", ITEMS)
        .args(&[
            KEY,
            Arg::integer("capacity").option("CAPACITY"),
            Arg::double("error").option("ERROR"),
            EXPANSION,
            Arg::flag("NOCREATE"),
            NONSCALING,
            ITEM.after("ITEMS").multiple(),
        ]),
];

/// Redis takes this for any higher error rate.
const MAX_ERROR: f64 = 0.25;
const MAX_EXPANSION: u32 = 32768;
const TOO_LARGE: Error = Error::fixed("ERR the filter would exceed proto-max-bulk-len");

/// The dimensions of a new filter.
#[derive(Clone, Copy)]
struct Dimensions {
    error: f64,
    capacity: u64,
    expansion: u32,
    /// An expansion of zero overrides it.
    may_scale: bool,
}

impl Dimensions {
    fn configured(ctx: &Ctx<'_>) -> Dimensions {
        let config = ctx.config;
        Dimensions {
            error: config.bf_error_rate,
            capacity: config.bf_initial_size,
            expansion: config.bf_expansion_factor,
            may_scale: true,
        }
    }

    /// Creates the filter at a key that does not exist, and logs that.
    fn create(self, ctx: &mut Ctx<'_>, key: &[u8], hash: KeyHash) -> Outcome {
        let error = self.error.min(MAX_ERROR);
        let is_scaling = self.may_scale && self.expansion > 0;
        // A filter that does not scale stores the expansion that Redis has by default.
        let growth = Growth { is_scaling, expansion: if is_scaling { self.expansion } else { 2 } };
        let filter = BloomFilter::new(self.capacity, error, growth, max_bytes(ctx)).ok_or(TOO_LARGE)?;
        ctx.db_mut().set_object(key, hash, filter, Expiry::Clear);
        ctx.changed(key);
        let [error, capacity, expansion] =
            [format!("{error:e}"), self.capacity.to_string(), self.expansion.to_string()];
        let growth: &[&[u8]] =
            if is_scaling { &[b"EXPANSION", expansion.as_bytes()] } else { &[b"NONSCALING"] };
        ctx.effect(&[&[b"BF.RESERVE", key, error.as_bytes(), capacity.as_bytes()], growth].concat());
        Ok(())
    }
}

fn parse_error(text: &[u8]) -> Option<f64> {
    parse_double(text).filter(|error| 0.0 < *error && *error < 1.0)
}

fn parse_capacity(text: &[u8]) -> Option<u64> {
    parse_size(text).filter(|capacity| *capacity > 0).map(|capacity| capacity as u64)
}

fn parse_expansion(text: &[u8]) -> Option<u32> {
    parse_size(text)?.try_into().ok().filter(|expansion| *expansion <= MAX_EXPANSION)
}

/// `BF.RESERVE key error_rate capacity [EXPANSION expansion] [NONSCALING]`
fn reserve(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let mut new = Dimensions {
        error: parse_error(args.at(2))
            .ok_or(Error::fixed("ERR error rate must be in the range (0.000000, 1.000000)"))?,
        capacity: parse_capacity(args.at(3)).ok_or(Error::fixed("ERR capacity must be larger than 0"))?,
        ..Dimensions::configured(ctx)
    };
    let (mut words, mut expands) = (args.skip(4).iter(), false);
    while let Some(word) = words.next() {
        if keyword(word, [("EXPANSION", true), ("NONSCALING", false)])? {
            new.expansion =
                words.next().and_then(parse_expansion).ok_or(Error::fixed("ERR bad expansion"))?;
            expands = new.expansion > 0;
        } else {
            new.may_scale = false;
        }
    }
    if expands && !new.may_scale {
        return Err(Error::fixed("Nonscaling filters cannot expand"));
    }
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    if ctx.lookup_for_change::<BloomFilter>(key, hash)?.is_some() {
        return Err(Error::fixed("ERR item exists"));
    }
    new.create(ctx, key, hash)?;
    ctx.reply().ok();
    Ok(())
}

/// `BF.ADD key item`
fn add(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (added, failure) = add_items(ctx, args, 2, Some(Dimensions::configured(ctx)))?;
    failure.map_or(Ok(()), Err)?;
    ctx.reply().bool(added == [true]);
    Ok(())
}

/// `BF.MADD key item [item ...]`
fn madd(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    add_and_reply(ctx, args, 2, Some(Dimensions::configured(ctx)))
}

/// `BF.INSERT key [CAPACITY capacity] [ERROR error] [EXPANSION expansion] [NOCREATE] [NONSCALING] ITEMS item [item ...]`
fn insert(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    crate::foreign::check_filter(ctx.command, args)?;
    let (mut new, mut may_create, mut words) =
        (Dimensions::configured(ctx), true, args.skip(2).iter().enumerate());
    while let Some((at, word)) = words.next() {
        let mut value = || words.next().map(|(_, value)| value);
        match word.to_ascii_uppercase().as_slice() {
            b"CAPACITY" => {
                new.capacity = value().and_then(parse_capacity).ok_or(Error::fixed("Bad capacity"))?
            }
            b"ERROR" => new.error = value().and_then(parse_error).ok_or(Error::fixed("Bad error rate"))?,
            b"EXPANSION" => {
                new.expansion = value().and_then(parse_expansion).ok_or(Error::fixed("Bad expansion"))?
            }
            b"NOCREATE" => may_create = false,
            b"NONSCALING" => new.may_scale = false,
            b"ITEMS" if value().is_some() => {
                return add_and_reply(ctx, args, at + 3, may_create.then_some(new));
            }
            b"ITEMS" => break,
            _ => return Err(Error::fixed("Unknown argument received")),
        }
    }
    Err(ctx.arity_error())
}

fn add_and_reply(ctx: &mut Ctx<'_>, args: Args<'_, '_>, first: usize, new: Option<Dimensions>) -> Outcome {
    let (added, failure) = add_items(ctx, args, first, new)?;
    let mut reply = ctx.reply();
    reply.array(added.len() + usize::from(failure.is_some()));
    added.into_iter().for_each(|is_new| reply.bool(is_new));
    failure.iter().for_each(|error| reply.error(error.text()));
    Ok(())
}

/// Adds the arguments from `first` on, and logs those that were new. Returns that for each, up to the first that has failed,
/// and the error of that one.
fn add_items(
    ctx: &mut Ctx<'_>,
    args: Args<'_, '_>,
    first: usize,
    new: Option<Dimensions>,
) -> Result<(Vec<bool>, Option<Error>), Error> {
    let (key, hash, items, max_bytes) = (args.at(1), ctx.hash(args, 1), args.skip(first), max_bytes(ctx));
    if ctx.lookup_for_change::<BloomFilter>(key, hash)?.is_none() {
        new.ok_or(NOT_FOUND)?.create(ctx, key, hash)?;
    }
    let mut added = Vec::with_capacity(items.len());
    let edited = ctx.edit(key, hash, Missing::Leave, |filter: &mut BloomFilter, _| {
        items.iter().try_for_each(|item| filter.add(item, max_bytes).map(|is_new| added.push(is_new)))
    })?;
    let mut effect = vec![&b"BF.MADD"[..], key];
    effect.extend(items.iter().zip(&added).filter(|(_, is_new)| **is_new).map(|(item, _)| item));
    if effect.len() > 2 {
        ctx.changed(key);
        ctx.effect(&effect);
    }
    let failure = edited.and_then(|edited| edited.result.err()).map(|full| match full {
        Full::Fixed => Error::fixed("ERR non scaling filter is full"),
        Full::Limit => TOO_LARGE,
    });
    Ok((added, failure))
}

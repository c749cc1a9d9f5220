//! The commands that read a filter.

use super::{ITEM, ITEMS, NOT_FOUND, ONE_ITEM};
use crate::prelude::*;
use tanist_keyspace::Typed;
use tanist_keyspace::collections::bloom::{BloomFilter, Shape};

const FIELDS: &[Arg] = &[
    Arg::word("CAPACITY"),
    Arg::word("SIZE"),
    Arg::word("FILTERS"),
    Arg::word("ITEMS"),
    Arg::word("EXPANSION"),
];
const TITLES: [&str; 5] =
    ["Capacity", "Size", "Number of filters", "Number of items inserted", "Expansion rate"];

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("bf.exists", 3, Family::Bloom, exists, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .about("Checks whether a Bloom filter may have an item.", ONE_ITEM)
        .args(&[KEY, ITEM]),
    TableEntry::new("bf.mexists", -3, Family::Bloom, mexists, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .about("Checks whether a Bloom filter may have each of several items.", ITEMS)
        .args(&[KEY, ITEM.multiple()]),
    TableEntry::new("bf.card", 2, Family::Bloom, card, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .about("Counts the items that were added to a Bloom filter.", ONE_ITEM)
        .args(&[KEY]),
    TableEntry::new("bf.info", -2, Family::Bloom, info, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .about("Returns the dimensions of a Bloom filter.", ONE_ITEM)
        .args(&[KEY, Arg::one_of("field", FIELDS).optional()]),
    TableEntry::new("bf.debug", 2, Family::Bloom, debug, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Describes each layer of a Bloom filter.", ONE_ITEM)
        .args(&[KEY]),
];

/// `BF.EXISTS key item`. As in Redis, a key of another type has no items.
fn exists(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.read(args.at(1), ctx.hash(args, 1), |found, reply| {
        let filter = found.and_then(|entry| BloomFilter::of(entry.value()));
        reply.bool(filter.is_some_and(|filter| filter.contains(args.at(2))));
    });
    Ok(())
}

/// `BF.MEXISTS key item [item ...]`
fn mexists(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.read(args.at(1), ctx.hash(args, 1), |found, reply| {
        let filter = found.and_then(|entry| BloomFilter::of(entry.value()));
        reply.array(args.len() - 2);
        args.skip(2).iter().for_each(|item| reply.bool(filter.is_some_and(|filter| filter.contains(item))));
    });
    Ok(())
}

/// `BF.CARD key`
fn card(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.view(args, 1, |filter: Option<&BloomFilter>, reply| {
        reply.int(signed(filter.map_or(0, BloomFilter::items)))
    })
}

fn signed(count: u64) -> i64 {
    count.try_into().unwrap_or(i64::MAX)
}

/// `BF.INFO key [CAPACITY | SIZE | FILTERS | ITEMS | EXPANSION]`
fn info(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let position =
        |word: &[u8]| FIELDS.iter().position(|field| word.eq_ignore_ascii_case(field.name.as_bytes()));
    let shown = match args.get(2).map(position) {
        _ if args.len() > 3 => return Err(ctx.arity_error()),
        None => 0..FIELDS.len(),
        Some(Some(one)) => one..one + 1,
        Some(None) => return Err(Error::fixed("Invalid information value")),
    };
    ctx.view(args, 1, |filter: Option<&BloomFilter>, reply| {
        let filter = filter.ok_or(NOT_FOUND)?;
        let values = [
            Some(filter.layers().iter().map(|layer| layer.shape().capacity).fold(0, u64::saturating_add)),
            Some(filter.allocated() as u64),
            Some(filter.layers().len() as u64),
            Some(filter.items()),
            filter.growth().is_scaling.then_some(filter.growth().expansion.into()),
        ];
        let has_titles = shown.len() > 1 || reply.proto() == Proto::Resp3;
        if has_titles {
            reply.map(shown.len())
        } else {
            reply.array(1)
        }
        for at in shown {
            if has_titles {
                reply.simple(TITLES[at]);
            }
            match values[at] {
                Some(value) => reply.int(signed(value)),
                None => reply.null(),
            }
        }
        Ok(())
    })?
}

/// `BF.DEBUG key`
fn debug(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.view(args, 1, |filter: Option<&BloomFilter>, reply| {
        let filter = filter.ok_or(NOT_FOUND)?;
        reply.array(1 + filter.layers().len());
        reply.bulk_str(&format!("size:{}", filter.items()));
        for layer in filter.layers() {
            let (Shape { capacity, error, probes, bits, bytes, .. }, items) = (layer.shape(), layer.items());
            reply.bulk_str(&format!(
                "bytes:{bytes} bits:{bits} hashes:{probes} hashwidth:64 capacity:{capacity} size:{items} ratio:{error}"
            ));
        }
        Ok(())
    })?
}

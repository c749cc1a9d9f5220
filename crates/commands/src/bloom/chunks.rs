//! `BF.SCANDUMP` and `BF.LOADCHUNK`. The cursor after the header is 1, and after a chunk it is 1 plus the bytes of all bitmaps
//! so far.

use super::{NOT_FOUND, max_bytes};
use crate::prelude::*;
use crate::values::{bloom_from_header, bloom_header};
use tanist_keyspace::collections::bloom::BloomFilter;

const CURSOR: Arg = Arg::integer("iterator");
const COMPLEXITY: &str = "O(B) for a chunk of B bytes";

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("bf.scandump", 3, Family::Bloom, scandump, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Returns the next chunk of a Bloom filter, for BF.LOADCHUNK.", COMPLEXITY)
        .args(&[KEY, CURSOR]),
    TableEntry::new("bf.loadchunk", 4, Family::Bloom, loadchunk, &[WRITE, DENYOOM])
        .keys(&[KeySpec::UPDATE])
        .about("Restores a chunk of a Bloom filter from BF.SCANDUMP.", COMPLEXITY)
        .args(&[KEY, CURSOR, Arg::string("data")]),
];

/// A chunk has at most this many pages, which are less than the lowest `proto-max-bulk-len`.
const PAGES_PER_CHUNK: usize = 64;

fn cursor(args: Args<'_, '_>) -> Result<usize, Error> {
    parse_size(args.at(2)).ok_or(Error::fixed("ERR Second argument must be numeric"))
}

/// `BF.SCANDUMP key iterator`
fn scandump(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let cursor = cursor(args)?;
    ctx.view(args, 1, |filter: Option<&BloomFilter>, reply| {
        let filter = filter.ok_or(NOT_FOUND)?;
        let (next, bytes) = cursor.checked_sub(1).map_or_else(
            || (1, bloom_header(filter)),
            |position| {
                let pages = filter.chunks_from(position).take(PAGES_PER_CHUNK);
                let of_one_layer = pages.take_while(|page| page.offset > 0 || page.position == position);
                let bytes = Vec::from_iter(of_one_layer.map(|page| page.bytes)).concat();
                (if bytes.is_empty() { 0 } else { cursor + bytes.len() }, bytes)
            },
        );
        reply.array(2);
        reply.int(next as i64);
        reply.bulk(&bytes);
        Ok(())
    })?
}

/// `BF.LOADCHUNK key iterator data`
fn loadchunk(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (key, hash, cursor, bytes) = (args.at(1), ctx.hash(args, 1), cursor(args)?, args.at(3));
    if cursor == 1 && ctx.lookup_for_change::<BloomFilter>(key, hash)?.is_none() {
        let filter = bloom_from_header(bytes, max_bytes(ctx))
            .map_err(|why| Error::new(format!("ERR received bad data: {why}")))?;
        ctx.db_mut().set_object(key, hash, filter, Expiry::Clear);
    } else {
        let write = |filter: &mut BloomFilter, _: &_| {
            cursor.checked_sub(1 + bytes.len()).is_some_and(|at| filter.write(at, bytes))
        };
        if !ctx.edit(key, hash, Missing::Leave, write)?.ok_or(NOT_FOUND)?.result {
            return Err(Error::fixed("ERR invalid offset - no link found"));
        }
    }
    ctx.changed(key);
    ctx.reply().ok();
    Ok(())
}

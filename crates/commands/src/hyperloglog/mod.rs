//! HyperLogLog: estimates the number of distinct elements in at most 12 KiB.

use crate::prelude::*;
use crate::string::str_of;
use tanist_keyspace::collections::hyperloglog::{Corrupt, REGISTERS, Sketch, estimate, register_for};
use tanist_keyspace::{StrRef, StrValue};

pub(crate) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("pfadd", -2, Family::Hyperloglog, pfadd, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::INSERT])
        .about("Adds elements to a HyperLogLog.", "O(1) per element")
        .args(&[KEY, Arg::string("element").optional().multiple()]),
    TableEntry::new("pfcount", -2, Family::Hyperloglog, pfcount, &[READONLY, MAY_REPLICATE])
        .keys(&[KeySpec::new(KeyAccess::ReadWrite, &["access"])
            .until(-1)
            .notes("Stores the estimate in the value, and that change is replicated")])
        .about(
            "Estimates the number of distinct elements in one or more HyperLogLogs.",
            "O(1) for one key, whose estimate is cached; with several keys, all 16384 registers of \
             each are merged first",
        )
        .args(&[KEY.multiple()]),
    TableEntry::new("pfdebug", 3, Family::Hyperloglog, pfdebug, &[WRITE, DENYOOM, ADMIN, INTERNAL])
        .keys(&[KeySpec::new(KeyAccess::ReadWrite, &["access"]).at(2)])
        .about("Shows the internals of a HyperLogLog.", "N/A")
        .args(&[Arg::string("subcommand"), KEY]),
    TableEntry::new("pfmerge", -2, Family::Hyperloglog, pfmerge, &[WRITE, DENYOOM])
        .keys(&[KeySpec::new(KeyAccess::ReadWrite, &["access", "insert"]), KeySpec::READ.at(2).until(-1)])
        .about("Merges HyperLogLogs into one key.", "O(N) for N keys of 16384 registers each")
        .args(&[Arg::key("destkey", 0), Arg::key("sourcekey", 1).optional().multiple()]),
    TableEntry::new("pfselftest", 1, Family::Hyperloglog, pfselftest, &[ADMIN, NO_DATA, INTERNAL])
        .about("Tests the HyperLogLog implementation.", "N/A"),
];

const NOT_ONE: Error = Error::fixed("WRONGTYPE Key is not a valid HyperLogLog string value.");
const CORRUPT: Error = Error::fixed("INVALIDOBJ Corrupted HLL object detected");

impl From<Corrupt> for Error {
    fn from(_: Corrupt) -> Error {
        CORRUPT
    }
}

fn sketch_of(entry: Entry<'_>) -> Result<Sketch<'_>, Error> {
    let StrRef::Bytes(bytes) = str_of(entry)? else { return Err(NOT_ONE) };
    Sketch::of(bytes).ok_or(NOT_ONE)
}

/// Copies the HyperLogLog out of an entry.
fn to_sketch(entry: Entry<'_>) -> Result<Sketch<'static>, Error> {
    sketch_of(entry).map(Sketch::into_owned)
}

fn max_sparse_bytes(ctx: &Ctx<'_>) -> usize {
    usize::try_from(ctx.config.hll_sparse_max_bytes).unwrap_or(usize::MAX)
}

/// Stores a HyperLogLog at a key and keeps the key's expiry.
fn store(ctx: &mut Ctx<'_>, key: &[u8], hash: KeyHash, sketch: &Sketch<'_>) {
    ctx.db_mut().set(key, hash, StrValue::Raw(sketch.bytes()), Expiry::Keep);
}

/// `PFADD key [element ...]`
fn pfadd(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let max = max_sparse_bytes(ctx);
    let old = ctx.lookup(key, hash).map(sketch_of).transpose()?;
    let mut changes = usize::from(old.is_none());
    let mut sketch = if let Some(sketch) = old { sketch } else { Sketch::new() };
    for element in args.iter().skip(2) {
        let (index, value) = register_for(element);
        changes += usize::from(sketch.raise(index, value, max)?);
    }
    if changes > 0 {
        sketch.invalidate_cache();
        let sketch = sketch.into_owned();
        store(ctx, key, hash, &sketch);
        ctx.changed_by(key, changes);
        ctx.event(b'$', "pfadd", key);
    }
    ctx.reply().int((changes > 0).into());
    Ok(())
}

/// `PFCOUNT key [key ...]`
fn pfcount(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if args.len() > 2 {
        let mut all = Box::new([0; REGISTERS]);
        for at in 1..args.len() {
            let hash = ctx.hash(args, at);
            ctx.read(args.at(at), hash, |found, _| {
                found.map_or(Ok(()), |entry| Ok::<_, Error>(sketch_of(entry)?.merge_into(&mut all)?))
            })?;
        }
        ctx.reply().int(estimate(&all) as i64);
        return Ok(());
    }
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    // The estimate, or else the sketch for which it is not cached.
    let known = ctx.read(key, hash, |found, _| {
        let sketch = found.map(sketch_of).transpose()?;
        Ok::<_, Error>(sketch.map_or(Ok(0), |sketch| sketch.cached().ok_or_else(|| sketch.into_owned())))
    })?;
    let count = match known {
        Ok(count) => count,
        Err(mut sketch) => {
            let count = sketch.estimate()?;
            // A replica does not cache the estimate itself: its data must equal the primary's, which logs its
            // own.
            if !(ctx.env.is_replica() || ctx.env.is_disk_stalled()) || ctx.caller.is_primary {
                sketch.cache(count);
                store(ctx, key, hash, &sketch);
                ctx.changed(key);
            }
            count
        }
    };
    ctx.reply().int(count as i64);
    Ok(())
}

/// `PFMERGE destkey [sourcekey ...]`
fn pfmerge(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let max = max_sparse_bytes(ctx);
    let mut all = Box::new([0; REGISTERS]);
    let mut dense = false;
    let mut merged = None;
    for at in 1..args.len() {
        let hash = ctx.hash(args, at);
        ctx.read(args.at(at), hash, |found, _| {
            let Some(sketch) = found.map(sketch_of).transpose()? else { return Ok(()) };
            dense |= sketch.is_dense();
            sketch.merge_into(&mut all)?;
            if at == 1 {
                merged = Some(sketch.into_owned());
            }
            Ok::<(), Error>(())
        })?;
    }
    let mut merged = merged.unwrap_or_else(Sketch::new);
    if dense {
        merged.make_dense()?;
    }
    merged.raise_all(&all, max)?;
    merged.invalidate_cache();
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    store(ctx, key, hash, &merged);
    ctx.changed(key);
    ctx.event(b'$', "pfadd", key);
    ctx.reply().ok();
    Ok(())
}

/// `PFDEBUG GETREG | DECODE | ENCODING | TODENSE key`
fn pfdebug(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let word = args.at(1);
    let is = |name: &[u8]| word.eq_ignore_ascii_case(name);
    let key = args.at(2);
    let hash = ctx.data.hash(key);
    let found = ctx.lookup(key, hash).map(to_sketch).transpose()?;
    let mut sketch = found.ok_or(Error::fixed("ERR The specified key does not exist"))?;
    if args.len() != 3 {
        return Err(Error::new(format!(
            "ERR Wrong number of arguments for the subcommand '{}'",
            quoted(word)
        )));
    }
    if is(b"GETREG") {
        let registers = sketch.registers()?;
        if sketch.make_dense()? {
            store(ctx, key, hash, &sketch);
            ctx.changed(key);
        }
        let mut reply = ctx.reply();
        reply.array(REGISTERS);
        registers.iter().for_each(|register| reply.int((*register).into()));
    } else if is(b"DECODE") {
        if sketch.is_dense() {
            return Err(Error::fixed("ERR HLL encoding is not sparse"));
        }
        let text = sketch.decode()?;
        ctx.reply().bulk_str(&text);
    } else if is(b"ENCODING") {
        ctx.reply().simple(if sketch.is_dense() { "dense" } else { "sparse" });
    } else if is(b"TODENSE") {
        let converted = sketch.make_dense()?;
        if converted {
            store(ctx, key, hash, &sketch);
            ctx.changed(key);
        }
        ctx.reply().int(converted.into());
    } else {
        return Err(Error::new(format!("ERR Unknown PFDEBUG subcommand '{}'", quoted(word))));
    }
    Ok(())
}

/// `PFSELFTEST`: compares the encodings with each other, and estimates with the real number.
fn pfselftest(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    const ELEMENTS: u32 = 100_000;
    let (mut sketch, mut other) = (Sketch::new(), Sketch::new());
    other.make_dense()?;
    for n in 1..=ELEMENTS {
        let (index, value) = register_for(&n.to_le_bytes());
        if sketch.raise(index, value, max_sparse_bytes(ctx))? != other.raise(index, value, 0)? {
            return Err(Error::fixed("ERR TESTFAILED dense and sparse sketches disagree"));
        }
        if n.is_power_of_two() && n >= 64 {
            let estimate = estimate(&*sketch.registers()?);
            // Six standard errors of 1.04 / √16384.
            if (estimate as f64 - f64::from(n)).abs() > f64::from(n) * 0.0488 {
                return Err(Error::new(format!(
                    "ERR TESTFAILED Too big error. card:{n} estimate:{estimate}"
                )));
            }
        }
    }
    ctx.reply().ok();
    Ok(())
}

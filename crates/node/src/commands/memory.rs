//! `MEMORY`: reports memory use.

use super::info::{MemoryStats, ratio};
use crate::commands::prelude::*;
use std::borrow::Cow;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::container("memory", Family::Server, "Reports memory use.").since("4.0.0"),
    TableEntry::new("memory|doctor", 2, Family::Server, doctor, &[NO_DATA])
        .since("4.0.0")
        .about("Analyses the memory use.", "O(1)")
        .tips(REPORT_OF_SHARDS),
    TableEntry::help("memory|help", Family::Server, help).since("4.0.0"),
    TableEntry::new("memory|malloc-stats", 2, Family::Server, malloc_stats, &[LOADING, NO_DATA])
        .since("4.0.0")
        .about("Returns a report from the memory allocator.", "Depends on the allocator")
        .tips(REPORT_OF_SHARDS),
    TableEntry::new("memory|purge", 2, Family::Server, purge, &[LOADING, NO_DATA])
        .since("4.0.0")
        .about("Does nothing: the allocator returns unused memory by itself.", "Depends on the allocator")
        .tips(ALL_SHARDS),
    TableEntry::new("memory|stats", 2, Family::Server, stats, &[NO_DATA])
        .since("4.0.0")
        .about("Returns memory statistics.", "O(1)")
        .tips(REPORT_OF_SHARDS),
    TableEntry::new("memory|usage", -3, Family::Server, usage, &[READONLY])
        .keys(&[KeySpec::INSPECT.at(2)])
        .since("4.0.0")
        .about("Estimates the memory use of a key in bytes.", "O(N) for N sampled elements")
        .args(&[KEY, Arg::integer("count").option("SAMPLES")]),
];

/// `MEMORY USAGE key [SAMPLES count]`. The count is checked but not needed.
fn usage(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let mut i = 3;
    while i < args.len() {
        let count = args.get(i + 1).filter(|_| args.at(i).eq_ignore_ascii_case(b"samples"));
        if parse_int(count.ok_or(Error::SYNTAX)?)? < 0 {
            return Err(Error::SYNTAX);
        }
        i += 2;
    }
    let key = args.at(2);
    ctx.with_data(|data| data.remove_hidden_key(data.caller.db, key));
    let hash = ctx.node.data.hash(key);
    let now = ctx.expiry_now();
    let found = ctx.db().find_live(key, hash, now).map(|e| e.memory_usage());
    match found {
        Some(bytes) => ctx.reply().int(bytes as i64),
        None => ctx.reply().null(),
    }
    Ok(())
}

/// A value in the reply of `MEMORY STATS`.
enum Figure {
    Int(i64),
    Real(f64),
    /// Bytes of a database's key table and of its expiry index.
    Tables(usize, usize),
}

/// `MEMORY STATS`
fn stats(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let figures = figures(ctx);
    let mut reply = ctx.reply();
    reply.map(figures.len());
    for (name, figure) in figures {
        reply.bulk(name.as_bytes());
        match figure {
            Figure::Tables(main, expires) => {
                reply.map(2);
                reply.bulk_str("overhead.hashtable.main");
                reply.int(main as i64);
                reply.bulk_str("overhead.hashtable.expires");
                reply.int(expires as i64);
            }
            Figure::Int(n) => reply.int(n),
            Figure::Real(x) => reply.double(x),
        }
    }
    Ok(())
}

fn figures(ctx: &Ctx<'_>) -> Vec<(Cow<'static, str>, Figure)> {
    let node = &*ctx.node;
    let m = MemoryStats::of(node, Some(ctx.session));
    let (rss, a) = (node.host.rss, &node.host.allocator);
    let keys = node.data.total_keys() as u64;
    let int = |n: u64| Figure::Int(n as i64);
    let difference = |part: u64, whole: u64| Figure::Int(part as i64 - whole as i64);
    let named = |figures: Vec<(&'static str, Figure)>| figures.into_iter().map(|(name, f)| (name.into(), f));
    let mut figures: Vec<(Cow<'static, str>, Figure)> = Vec::new();
    figures.extend(named(vec![
        ("peak.allocated", int(m.peak)),
        ("total.allocated", int(m.used)),
        ("startup.allocated", int(m.startup)),
        ("replication.backlog", int(super::info::backlog_memory(node))),
        ("replicas.repl.buffer", int(node.repl.replicas.links.held())),
        ("clients.slaves", int(m.replicas)),
        ("clients.normal", int(m.clients)),
        ("cluster.links", int(0)),
        ("cluster.slot_import", int(0)),
        ("cluster.slot_export", int(0)),
        ("aof.buffer", int(0)),
        ("lua.caches", int(node.scripting.scripts.memory().1 as u64)),
        ("functions.caches", int(node.scripting.libraries.memory().1 as u64)),
    ]));
    for i in node.data.filled_databases() {
        let (main, expires) = node.data.db(i).table_memory();
        figures.push((format!("db.{}", i.0).into(), Figure::Tables(main, expires)));
    }
    figures.extend(named(vec![
        ("overhead.db.hashtable.lut", int(m.tables)),
        ("overhead.db.hashtable.rehashing", int(0)),
        ("overhead.total", int(m.overhead)),
        ("db.dict.rehashing.count", int(0)),
        ("keys.count", int(keys)),
        ("keys.bytes-per-key", int(m.used.saturating_sub(m.startup).checked_div(keys).unwrap_or(0))),
        ("dataset.bytes", int(m.dataset)),
        ("dataset.percentage", Figure::Real(m.dataset_percent())),
        ("peak.percentage", Figure::Real(m.peak_percent())),
        ("allocator.allocated", int(a.allocated)),
        ("allocator.active", int(a.active)),
        ("allocator.resident", int(a.resident)),
        ("allocator.muzzy", int(a.muzzy)),
        ("allocator-fragmentation.ratio", Figure::Real(ratio(a.active, a.allocated))),
        ("allocator-fragmentation.bytes", difference(a.active, a.allocated)),
        ("allocator-rss.ratio", Figure::Real(ratio(a.resident, a.active))),
        ("allocator-rss.bytes", difference(a.resident, a.active)),
        ("rss-overhead.ratio", Figure::Real(ratio(rss, a.resident))),
        ("rss-overhead.bytes", difference(rss, a.resident)),
        ("fragmentation", Figure::Real(ratio(rss, m.used))),
        ("fragmentation.bytes", difference(rss, m.used)),
    ]));
    figures
}

/// `MEMORY DOCTOR`: lists unusual values.
fn doctor(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let text = diagnosis(ctx);
    ctx.reply().verbatim(*b"txt", text.as_bytes());
    Ok(())
}

fn diagnosis(ctx: &Ctx<'_>) -> String {
    const MIN_BYTES: u64 = 5 << 20;
    let node = &*ctx.node;
    let m = MemoryStats::of(node, Some(ctx.session));
    if m.used < MIN_BYTES {
        return "Too little data in memory for an analysis.\n".to_owned();
    }
    let mut found = Vec::new();
    if m.peak as f64 > m.used as f64 * 1.5 {
        found.push("- Peak memory is far above current use: the process may hold unused memory.\n");
    }
    if ratio(node.host.rss, m.used) > 1.4 {
        found.push("- Resident memory is far above the memory in use: memory is fragmented.\n");
    }
    if m.clients / node.clients.sessions.len().max(1) as u64 > 200 << 10 {
        found.push("- Client buffers are large: check CLIENT LIST for large requests or slow readers.\n");
    }
    if found.is_empty() {
        return "No problems found.\n".to_owned();
    }
    format!("Possible problems:\n\n{}", found.concat())
}

/// `MEMORY PURGE`: no effect; the allocator returns unused memory within seconds by itself.
fn purge(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    ctx.reply().ok();
    Ok(())
}

/// `MEMORY MALLOC-STATS`
fn malloc_stats(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let a = &ctx.node.host.allocator;
    let text = format!(
        "{}: allocated {}, active {}, resident {}, muzzy {}\n",
        a.name, a.allocated, a.active, a.resident, a.muzzy
    );
    ctx.reply().verbatim(*b"txt", text.as_bytes());
    Ok(())
}

/// `MEMORY HELP`
fn help(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    reply_help(
        ctx,
        "MEMORY",
        &[
            ("DOCTOR", "Analyse the memory use."),
            ("MALLOC-STATS", "Return the allocator's statistics."),
            ("PURGE", "Do nothing: the allocator returns unused memory by itself."),
            ("STATS", "Return memory statistics."),
            ("USAGE <key> [SAMPLES <count>]", "Estimate the memory use of a key in bytes."),
        ],
    )
}

//! `CLUSTER SLOT-STATS`: the size and the load of each slot, by which operators balance a cluster.

use super::{enabled, parse_slot};
use crate::commands::prelude::*;
use crate::node::Node;
use std::cmp::Reverse;
use tanist_keyspace::{Cursor, Db};
use tanist_types::{DbIndex, HashSlot, SlotRange};

/// Maximum number of keys whose memory is measured in a slot. The others count as their average.
const MAX_MEASURED_KEYS: usize = 4096;

pub(in crate::commands) const COMMANDS: &[TableEntry] = &[TableEntry::new(
    "cluster|slot-stats",
    -4,
    Family::Cluster,
    slot_stats,
    &[ANY_STATE],
)
.since("8.0.0")
.about(
    "Measures the keys and the load of each slot of this node.",
    "O(S * D + S * log(S)) for S slots and D databases with keys; MEMORY reads up to 4,096 keys of each slot",
)
.tips(&["nondeterministic_output", "request_policy:all_shards"])
.args(&[Arg::one_of(
    "filter",
    &[
        Arg::block(
            "slotsrange",
            &[Arg::integer("start-slot"), Arg::integer("end-slot"), Arg::flag("MEMORY")],
        )
        .after("SLOTSRANGE"),
        Arg::block(
            "orderby",
            &[
                Arg::string("metric"),
                Arg::integer("limit").option("LIMIT"),
                Arg::one_of("order", &[Arg::word("ASC"), Arg::word("DESC")]).optional(),
            ],
        )
        .after("ORDERBY"),
    ],
)])];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Metric {
    Keys,
    Cpu,
    BytesIn,
    BytesOut,
    Memory,
}

impl Metric {
    /// Returns those that cost nothing to report.
    fn counted(node: &Node) -> &'static [Metric] {
        match node.config.cluster_slot_stats_enabled {
            true => &[Metric::Keys, Metric::Cpu, Metric::BytesIn, Metric::BytesOut],
            false => &[Metric::Keys],
        }
    }

    fn name(self) -> &'static str {
        match self {
            Metric::Keys => "key-count",
            Metric::Cpu => "cpu-usec",
            Metric::BytesIn => "network-bytes-in",
            Metric::BytesOut => "network-bytes-out",
            Metric::Memory => "memory-bytes",
        }
    }

    /// `used`: the databases with keys.
    fn of(self, slot: HashSlot, node: &Node, used: &[&Db]) -> u64 {
        let load = || node.cluster.as_ref().map(|cluster| cluster.slot_loads.of(slot)).unwrap_or_default();
        match self {
            Metric::Keys => used.iter().map(|db| db.slot_len(slot) as u64).sum(),
            Metric::Cpu => u64::try_from(load().cpu.as_micros()).unwrap_or(u64::MAX),
            Metric::BytesIn => load().bytes_in,
            Metric::BytesOut => load().bytes_out,
            Metric::Memory => used.iter().map(|db| memory(db, slot)).sum(),
        }
    }
}

/// Returns the bytes of the keys and values in a slot.
fn memory(db: &Db, slot: HashSlot) -> u64 {
    let (mut keys, mut bytes) = (0, 0);
    db.scan_slot(slot, Cursor(0), MAX_MEASURED_KEYS, &mut |entry| {
        (keys, bytes) = (keys + 1, bytes + entry.memory_usage() as u128)
    });
    (bytes * db.slot_len(slot) as u128).checked_div(keys).unwrap_or(0) as u64
}

/// The options of `ORDERBY`.
struct Order {
    metric: Metric,
    limit: usize,
    ascends: bool,
}

fn parse_order(node: &Node, args: Args<'_, '_>) -> Result<Order, Error> {
    let is = |at: usize, word: &str| args.at(at).eq_ignore_ascii_case(word.as_bytes());
    let metric = Metric::counted(node).iter().find(|metric| is(3, metric.name()));
    let metric = *metric.ok_or(Error::fixed("ERR Unrecognized sort metric for ORDERBY."))?;
    let (mut order, mut at) = (Order { metric, limit: 16, ascends: false }, 4);
    while at < args.len() {
        if is(at, "LIMIT") && at + 1 < args.len() {
            let number = parse_int(args.at(at + 1)).ok().and_then(|number| usize::try_from(number).ok());
            order.limit = number.filter(|number| (1..=HashSlot::COUNT).contains(number)).ok_or(
                Error::fixed("ERR Limit has to lie in between 1 and 16384 (maximum number of slots)."),
            )?;
            at += 2;
        } else if is(at, "ASC") || is(at, "DESC") {
            (order.ascends, at) = (is(at, "ASC"), at + 1);
        } else {
            return Err(Error::SYNTAX);
        }
    }
    Ok(order)
}

/// `CLUSTER SLOT-STATS SLOTSRANGE first last [MEMORY] | ORDERBY metric [LIMIT count] [ASC | DESC]`
fn slot_stats(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (node, core) = (&*ctx.node, &enabled(ctx.node)?.core);
    let used: Vec<_> =
        (0..node.data.databases()).map(|db| node.data.db(DbIndex(db))).filter(|db| !db.is_empty()).collect();
    let is =
        |at: usize, word: &str| args.get(at).is_some_and(|own| own.eq_ignore_ascii_case(word.as_bytes()));
    let (is_own, mut metrics) =
        (|slot: &HashSlot| core.is_in_own_shard(*slot), Metric::counted(node).to_vec());
    let slots: Vec<HashSlot> = if is(2, "SLOTSRANGE") && args.len() == 5 + usize::from(is(5, "MEMORY")) {
        let (first, last) = (parse_slot(args.at(3))?, parse_slot(args.at(4))?);
        if first > last {
            return Err(Error::new(format!(
                "ERR Start slot number {first} is greater than end slot number {last}"
            )));
        }
        metrics.extend(is(5, "MEMORY").then_some(Metric::Memory));
        SlotRange { first, last }.slots().filter(is_own).collect()
    } else if is(2, "ORDERBY") {
        let Order { metric, limit, ascends } = parse_order(node, args)?;
        let mut rows: Vec<_> =
            HashSlot::all().filter(is_own).map(|slot| (slot, metric.of(slot, node, &used))).collect();
        rows.sort_by_key(|&(_, value)| if ascends { (value, Reverse(0)) } else { (0, Reverse(value)) });
        rows.into_iter().take(limit).map(|(slot, _)| slot).collect()
    } else {
        return Err(Error::SYNTAX);
    };
    let mut reply = Reply::new(ctx.out, ctx.session.proto);
    reply.array(slots.len());
    for slot in slots {
        reply.array(2);
        reply.int(slot.number().into());
        reply.map(metrics.len());
        for metric in &metrics {
            reply.bulk_str(metric.name());
            reply.int(i64::try_from(metric.of(slot, node, &used)).unwrap_or(i64::MAX));
        }
    }
    Ok(())
}

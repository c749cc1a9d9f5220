//! Commands for keys of any type.

mod del;
mod dump;
mod expire;
pub(crate) mod keys;
mod object;
mod rename;
mod sort;

use crate::TableEntry;

pub(crate) const FILES: &[&[TableEntry]] = &[
    del::COMMANDS,
    dump::COMMANDS,
    expire::COMMANDS,
    keys::COMMANDS,
    object::COMMANDS,
    rename::COMMANDS,
    sort::COMMANDS,
];

const SUM_OF_SHARDS: &[&str] = &["request_policy:multi_shard", "response_policy:agg_sum"];

//! Keeps the keys of a drill from evicting those of a running group.

use std::time::Duration;

use anyhow::{Result, bail};
use tanist_admin::output::print_stderr;
use tanist_observation::Info;

use super::Options;

/// The memory in bytes that a write needs at most, with its share of the replication log.
const BYTES_PER_WRITE: f64 = 256.0;
/// The clients may write this much longer than the times in the options.
const EXTRA_TIME: Duration = Duration::from_secs(20);
/// With fewer writes per second and client, the measured times would be too coarse.
const MIN_RATE: f64 = 10.0;
/// No client reaches this many round trips per second.
const MAX_RATE: f64 = 100_000.0;

/// Lowers the rate of the clients, so that their keys fit below the `maxmemory` of all these nodes even in the longest run.
/// Fails if that leaves too few writes.
pub fn prevent(options: &mut Options, nodes: &[Info]) -> Result<()> {
    let evicts =
        |node: &&Info| node.max_memory > 0 && node.eviction_policy != "noeviction" && node.has_data();
    let free = nodes.iter().filter(evicts).map(|node| node.max_memory.saturating_sub(node.used_memory)).min();
    let Some(free) = free else { return Ok(()) };
    let time = options.warm_up + options.down_for.unwrap_or_default() + options.patience * 2 + EXTRA_TIME;
    let limit = free as f64 / BYTES_PER_WRITE / options.load.writers as f64 / time.as_secs_f64();
    if options.load.rate.unwrap_or(MAX_RATE * options.load.pipeline as f64) <= limit {
        return Ok(());
    }
    if limit < MIN_RATE {
        bail!(
            "the drill's keys could evict yours: a node is only {} KB below its maxmemory. Nothing was changed. Raise that \
             limit, drill a temporary group, or add --accept-loss",
            free / 1024
        );
    }
    let rate = limit.floor();
    print_stderr(format_args!(
        "Each client writes at most {rate} keys per second, so that none of yours is evicted."
    ));
    options.load.rate = Some(rate);
    Ok(())
}

//! Keeps the keys of a drill or of `tanist watch` from evicting those of a running group.

use std::time::Duration;

use anyhow::{Result, bail};
use tanist_admin::output::print_stderr;
use tanist_observation::Info;

use super::writers::Load;

/// The memory in bytes that a write needs at most, with its share of the replication log.
const BYTES_PER_WRITE: f64 = 256.0;
/// The clients may write this much longer than planned.
const EXTRA_TIME: Duration = Duration::from_secs(20);
/// With fewer writes per second and client, the measured times would be too coarse.
const MIN_RATE: f64 = 10.0;
/// No client reaches this many round trips per second.
const MAX_RATE: f64 = 100_000.0;

/// Lowers the rate of the clients, so that the keys that they write in `time` fit below the `maxmemory` of all these nodes.
/// Fails if that leaves too few writes. Returns how long they may write then; `None` if no node evicts keys.
pub fn prevent(load: &mut Load, time: Duration, nodes: &[&Info]) -> Result<Option<Duration>> {
    let evicts =
        |node: &&&Info| node.max_memory > 0 && node.eviction_policy != "noeviction" && node.has_data();
    let free = nodes.iter().filter(evicts).map(|node| node.max_memory.saturating_sub(node.used_memory)).min();
    let Some(free) = free else { return Ok(None) };
    let writes = free as f64 / BYTES_PER_WRITE / load.writers as f64;
    let limit = writes / time.saturating_add(EXTRA_TIME).as_secs_f64();
    let mut rate = load.rate.unwrap_or(MAX_RATE * load.pipeline as f64);
    if rate > limit {
        if limit < MIN_RATE {
            bail!(
                "the keys of this command could evict yours: a node is only {} KB below its maxmemory. Nothing was changed. \
                 Raise that limit, or add --accept-loss",
                free / 1024
            );
        }
        rate = limit.floor();
        print_stderr(format_args!(
            "Each client writes at most {rate} keys per second, so that none of yours is evicted."
        ));
        load.rate = Some(rate);
    }
    Ok(Some(Duration::from_secs((writes / rate) as u64).saturating_sub(EXTRA_TIME)))
}

#[cfg(test)]
mod tests {
    use tanist_observation::Database;

    use super::*;

    #[test]
    fn clients_may_write_until_their_keys_would_fill_the_free_memory() {
        let mut node =
            Info { eviction_policy: "allkeys-lru".into(), max_memory: 256 * 400_000, ..Info::default() };
        node.databases.insert(0, Database { keys: 1, ..Database::default() });
        let plan = |seconds, node: &Info| {
            let mut load = Load { writers: 4, confirming: 0, pipeline: 1, rate: Some(100.0) };
            let time = prevent(&mut load, Duration::from_secs(seconds), &[node]);
            time.ok().map(|time| (load.rate, time.map(|time| time.as_secs())))
        };
        assert_eq!(plan(600, &node), Some((Some(100.0), Some(980))));
        assert_eq!(plan(1980, &node), Some((Some(50.0), Some(1980))));
        assert_eq!(plan(10_000, &node), None);
        assert_eq!(plan(10_000, &Info { max_memory: 0, ..node }), Some((Some(100.0), None)));
    }
}

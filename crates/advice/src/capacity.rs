//! How much memory and processor time a workload needs. The constants are from `docs/internals/benchmarks.md`.

use std::fmt;
use std::time::Duration;

use crate::requirements::Requirements;
use crate::units::{Bytes, count};

/// Assumed size of a key in bytes.
const KEY_SIZE: u64 = 16;
/// Memory for a key, beyond its bytes: this many bytes, and this share of its value for the size classes of the allocator.
const KEY_OVERHEAD: (f64, f64) = (20.0, 0.21);
/// Time in seconds for which a command occupies a core, and the time to receive a pipeline and send its replies. They follow
/// from the rows for 50 clients: 11.8 µs for a single command, and 1.47 µs in pipelines of 16.
const COMMAND_TIME: f64 = 0.78e-6;
const PIPELINE_TIME: f64 = 11.0e-6;
/// The estimate counts on one I/O thread for every two cores, and on at most this many cores. A node may start more threads.
pub(crate) const MAX_CORES: u64 = 8;
/// Processor time with several I/O threads, relative to that with one.
const THREAD_COST: f64 = 1.2;
/// Time of an operation on a slow host or with `appendfsync always`, relative to the estimate.
const SLOW_COST: f64 = 2.0;
/// Time in seconds for a key in a full resync, without its bytes.
const KEY_COPY_TIME: f64 = 2.2e-6;
/// Time in seconds for a byte that is sent or loaded. It is not a benchmark's: it assumes links and disks of 1 GB/s.
const BYTE_TIME: f64 = 1e-9;
/// Time of a write with quorum commit, relative to one without it: for single commands, and in long pipelines.
const QUORUM_COST: (f64, f64) = (1.13, 1.8);
/// The share of its lowest throughput that a node may use at the peak.
const MAX_UTILISATION: f64 = 0.7;
/// Bytes of a `SET` in the replication log, beyond its key and its value.
const LOG_OVERHEAD: u64 = 30;
/// Bytes of the shortest writes in that log, such as `INCR n`.
const SHORT_COMMAND: u64 = 21;

/// What one node needs for a workload.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Capacity {
    /// Memory for one key with its value, in bytes.
    pub key_memory: f64,
    /// Processor time for one operation with one thread and many connections, in seconds.
    pub operation_time: f64,
    /// Time to load or copy one key, in seconds.
    pub key_load_time: f64,
    /// Whether these were measured on this machine.
    pub is_measured: bool,
}

impl Capacity {
    /// Derives the figures from the benchmarks.
    #[must_use]
    pub fn estimate(needs: &Requirements) -> Capacity {
        let value = needs.value_size.0 as f64;
        Capacity {
            key_memory: KEY_SIZE as f64 + KEY_OVERHEAD.0 + value * (1.0 + KEY_OVERHEAD.1),
            operation_time: COMMAND_TIME + PIPELINE_TIME / needs.pipeline as f64 + value * BYTE_TIME,
            key_load_time: KEY_COPY_TIME + value * BYTE_TIME,
            is_measured: false,
        }
    }

    /// Returns the memory for the keys of one of this many shards.
    pub(crate) fn memory(&self, needs: &Requirements, shards: usize) -> Bytes {
        Bytes((keys(needs, shards) * self.key_memory) as u64)
    }

    /// Returns the time to load or copy the keys of one of this many shards.
    pub(crate) fn load_time(&self, needs: &Requirements, shards: usize) -> Duration {
        Duration::from_secs_f64(keys(needs, shards) * self.key_load_time)
    }

    /// Returns the throughput of a primary that has this many cores to itself.
    pub(crate) fn throughput(&self, needs: &Requirements, cores: u64, has_quorum_commit: bool) -> Throughput {
        // Threads share the work for the connections, but not the node's lock or its network link.
        let serial = self.operation_time.min(COMMAND_TIME + needs.value_size.0 as f64 * BYTE_TIME);
        let speedup = ((cores.min(MAX_CORES) / 2) as f64 / THREAD_COST).max(1.0);
        let mut time = serial + (self.operation_time - serial) / speedup;
        if has_quorum_commit {
            let cost = QUORUM_COST.1 - (QUORUM_COST.1 - QUORUM_COST.0) / needs.pipeline as f64;
            time *= 1.0 + needs.writes * (cost - 1.0);
        }
        Throughput { low: round_down(1.0 / (time * SLOW_COST)), high: round_down(1.0 / time) }
    }
}

/// The range of operations per second that a primary can handle.
#[derive(Clone, Copy, Debug, serde::Serialize)]
pub struct Throughput {
    /// On a slow host.
    pub low: u64,
    /// Under the conditions of the benchmark or the measurement.
    pub high: u64,
}

impl Throughput {
    /// Returns the operations per second that the primary should get at most.
    pub(crate) fn max_ops(self) -> u64 {
        round_down((self.low as f64 * MAX_UTILISATION).round())
    }
}

impl fmt::Display for Throughput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "about {} to {}", count(self.low), count(self.high))
    }
}

/// Drops the digits that an estimate does not justify: 22,587 becomes 22,000, and 78,400 becomes 75,000.
fn round_down(rate: f64) -> u64 {
    let rate = (rate as u64).max(1);
    let unit = 10_u64.pow(rate.ilog10().saturating_sub(1));
    rate - rate % if rate / unit < 40 { unit } else { 5 * unit }
}

/// Returns the time to load or copy this many keys in this much memory.
pub(crate) fn load_time_of(keys: u64, memory: Bytes) -> Duration {
    Duration::from_secs_f64(keys as f64 * KEY_COPY_TIME + memory.0 as f64 * BYTE_TIME)
}

/// Returns the time to apply a log of this size, whose commands have about the size `command`.
pub(crate) fn replay_time(log: Bytes, command: Bytes) -> Duration {
    let commands = log.0 / command.0.max(SHORT_COMMAND);
    Duration::from_secs_f64(commands as f64 * COMMAND_TIME + log.0 as f64 * BYTE_TIME)
}

/// Returns how much the log of one of this many shards grows in a second.
pub(crate) fn log_rate(needs: &Requirements, shards: usize) -> Bytes {
    let entry = KEY_SIZE + LOG_OVERHEAD + needs.value_size.0;
    Bytes((needs.ops as f64 * needs.writes * entry as f64 / shards as f64) as u64)
}

fn keys(needs: &Requirements, shards: usize) -> f64 {
    needs.data.0 as f64 / (KEY_SIZE + needs.value_size.0) as f64 / shards as f64
}

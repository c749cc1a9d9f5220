//! How much memory and processor time a workload needs. The constants are from `docs/internals/benchmarks.md`.

use std::time::Duration;

use crate::requirements::Requirements;
use crate::units::Bytes;

/// Assumed size of a key in bytes.
const KEY_SIZE: u64 = 16;
/// Memory for a key, beyond its bytes: this many bytes, and this share of its value for the size classes of the allocator.
const KEY_OVERHEAD: (f64, f64) = (20.0, 0.21);
/// Processor time in seconds for a command in a long pipeline, and for each wakeup of the server.
const COMMAND_TIME: (f64, f64) = (0.66e-6, 25.8e-6);
/// Time in seconds for a key in a full resync, without its bytes.
const KEY_COPY_TIME: f64 = 2.2e-6;
/// Time in seconds for a byte that is sent or loaded. It is not a benchmark's: it assumes links and disks of 1 GB/s.
const BYTE_TIME: f64 = 1e-9;
/// Time of a write with quorum commit, relative to one without it.
const QUORUM_COST: f64 = 1.8;
/// The share of its core that a node may use at the peak.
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
    /// Processor time for one operation, in seconds.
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
            operation_time: COMMAND_TIME.0 + COMMAND_TIME.1 / needs.pipeline as f64 + value * BYTE_TIME,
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

    /// Returns the operations per second that one primary should get at most.
    pub(crate) fn max_ops(&self, needs: &Requirements, has_quorum_commit: bool) -> u64 {
        let cost = if has_quorum_commit { 1.0 + needs.writes * (QUORUM_COST - 1.0) } else { 1.0 };
        ((MAX_UTILISATION / (self.operation_time * cost)) as u64).max(1)
    }
}

/// Returns the time to load or copy this many keys in this much memory.
pub(crate) fn load_time_of(keys: u64, memory: Bytes) -> Duration {
    Duration::from_secs_f64(keys as f64 * KEY_COPY_TIME + memory.0 as f64 * BYTE_TIME)
}

/// Returns the time to apply a log of this size, whose commands have about the size `command`.
pub(crate) fn replay_time(log: Bytes, command: Bytes) -> Duration {
    let commands = log.0 / command.0.max(SHORT_COMMAND);
    Duration::from_secs_f64(commands as f64 * COMMAND_TIME.0 + log.0 as f64 * BYTE_TIME)
}

/// Returns how much the log of one of this many shards grows in a second.
pub(crate) fn log_rate(needs: &Requirements, shards: usize) -> Bytes {
    let entry = KEY_SIZE + LOG_OVERHEAD + needs.value_size.0;
    Bytes((needs.ops as f64 * needs.writes * entry as f64 / shards as f64) as u64)
}

fn keys(needs: &Requirements, shards: usize) -> f64 {
    needs.data.0 as f64 / (KEY_SIZE + needs.value_size.0) as f64 / shards as f64
}

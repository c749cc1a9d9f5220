//! How busy the node is, for the `eventloop_*` fields of `INFO`.
//!
//! A cycle is one use of the node: a batch of a client's commands, a part of the primary's log, a timer or another
//! event. Cycles never overlap, so the node is saturated when their durations add up to the elapsed time. Reading and
//! writing sockets is not part of them.

use std::time::Duration;

/// Totals over all cycles.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Activity {
    pub(crate) cycles: u64,
    pub(crate) time: Duration,
    /// Duration of the cycles that ran commands.
    pub(crate) command_time: Duration,
    /// Time spent removing expired keys and fields in the background.
    pub(crate) expiry_time: Duration,
    /// Numbers of keys and of fields that were removed in that time.
    pub(crate) expired_keys: u64,
    pub(crate) expired_fields: u64,
    /// Number of cycles that ran commands.
    pub(crate) command_cycles: u64,
    pub(crate) max_time: Duration,
    /// Maximum number of commands in a cycle.
    pub(crate) max_commands: u64,
    /// The node's number of commands at the end of the last cycle.
    commands: u64,
    /// Duration of the cycles before the last reset.
    earlier_time: Duration,
}

impl Activity {
    /// Counts a cycle, after which the node has run `total_commands`.
    #[inline]
    pub(crate) fn add(&mut self, time: Duration, total_commands: u64) {
        let commands = total_commands.saturating_sub(std::mem::replace(&mut self.commands, total_commands));
        self.cycles += 1;
        self.time += time;
        if commands > 0 {
            self.command_time += time;
            self.command_cycles += 1;
        }
        self.max_time = self.max_time.max(time);
        self.max_commands = self.max_commands.max(commands);
    }

    /// Duration of all cycles of this process.
    pub(crate) fn time_since_start(&self) -> Duration {
        self.earlier_time + self.time
    }

    /// Returns the totals after `CONFIG RESETSTAT`.
    pub(crate) fn after_reset(&self) -> Activity {
        Activity { earlier_time: self.time_since_start(), ..Activity::default() }
    }
}

//! Records the duration of commands, and the sizes of large requests and replies.

use super::command_log::Caller;
use crate::command::{Command, Flags};
use crate::stats::Stats;
use crate::stats::command_log::LogKind;
use crate::table::CommandIndex;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_resp::Args;
use tanist_types::Now;

/// Constant-time commands take less than this unless the host is stalled. If the threshold of the slow log is
/// lower, every command is timed individually.
const FAST_BOUND_US: i64 = 1000;

/// The configured thresholds in the form in which the hot path compares them.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Thresholds {
    /// Larger replies are logged. One byte less than configured, because a reply of exactly the configured
    /// size is logged too.
    pub(crate) reply: usize,
    /// Larger requests are logged.
    pub(crate) request: usize,
    /// Every command is timed individually.
    pub(crate) time_all: bool,
}

/// The commands that were slow enough for the slow log.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SlowCommands {
    pub(crate) count: u64,
    pub(crate) total: Duration,
    pub(crate) max: Duration,
}

impl Thresholds {
    pub(crate) fn of(config: &ServerConfig) -> Thresholds {
        // -1 disables the log. Sizes equal to the configured value are logged; nothing has size zero.
        let bytes = |n: i64| usize::try_from(if n > 0 { n - 1 } else { n }).unwrap_or(usize::MAX);
        let slow = config.slowlog_log_slower_than;
        Thresholds {
            reply: bytes(config.commandlog_reply_larger_than),
            request: bytes(config.commandlog_request_larger_than),
            time_all: (0..FAST_BOUND_US).contains(&slow) || config.latency_monitor_threshold > 0,
        }
    }
}

impl Stats {
    /// Records the duration of a command.
    pub(crate) fn record_duration(
        &mut self,
        config: &ServerConfig,
        now: Now,
        client: Caller<'_>,
        (index, command): (CommandIndex, &Command),
        args: Args<'_, '_>,
        cost: Duration,
    ) {
        let event = if command.flags.has(Flags::FAST) { "fast-command" } else { "command" };
        self.latency.record(event, config.latency_monitor_threshold, now.wall(), cost);
        if config.latency_tracking {
            self.commands[index.slot()].timed.get_or_insert_default().add(cost);
        }
        let micros = cost.as_micros() as u64;
        let slow = u64::try_from(config.slowlog_log_slower_than).is_ok_and(|limit| micros >= limit);
        if slow && !command.flags.has(Flags::SKIP_SLOWLOG) {
            self.slow = SlowCommands {
                count: self.slow.count + 1,
                total: self.slow.total + cost,
                max: self.slow.max.max(cost),
            };
            let max_len = config.slowlog_max_len;
            self.command_logs.ring(LogKind::Slow).add(
                (max_len, config),
                now.wall(),
                micros,
                client,
                command,
                args,
            );
        }
    }

    /// Logs a request or reply that is larger than its threshold.
    #[cold]
    pub(crate) fn log_large(
        &mut self,
        config: &ServerConfig,
        now: Now,
        client: Caller<'_>,
        command: &Command,
        args: Args<'_, '_>,
        (request, reply): (usize, usize),
    ) {
        if command.flags.has(Flags::SKIP_SLOWLOG) {
            return;
        }
        let logs = [
            (
                LogKind::LargeRequest,
                request,
                self.thresholds.request,
                config.commandlog_large_request_max_len,
            ),
            (LogKind::LargeReply, reply, self.thresholds.reply, config.commandlog_large_reply_max_len),
        ];
        for (kind, size, limit, max_len) in logs {
            if size > limit {
                self.command_logs.ring(kind).add(
                    (max_len, config),
                    now.wall(),
                    size as u64,
                    client,
                    command,
                    args,
                );
            }
        }
    }
}

//! Resource usage of the process for `INFO`; zero if the system does not report it.

use super::disk::Disk;
use super::sessions::Sessions;
use std::time::Duration;
use tanist_runtime::cpu::CpuTime;
use tanist_sentinel_core::{Rate, Usage};
use tanist_types::Mono;

/// Time spent in the event loop.
#[derive(Debug, Default)]
pub(super) struct LoopStats {
    all: Duration,
    commands: Duration,
    /// Recent iterations, and the microseconds that they took.
    count: Rate,
    took: Rate,
}

impl LoopStats {
    /// Records an iteration from `began` to `now`. `command`: whether it executed a command.
    pub(super) fn record(&mut self, began: Mono, now: Mono, command: bool) {
        let took = now.since(began);
        self.all += took;
        if command {
            self.commands += took;
        }
        self.count.add(1, now);
        self.took.add(micros(took), now);
    }
}

/// Returns the resource usage: CPU time of all threads and of the main thread, which runs the sentinel; time
/// spent in the event loop; buffer sizes of sessions; free disk space.
pub(super) fn read(turns: &LoopStats, sessions: &Sessions, disk: &Disk, now: Mono) -> Usage {
    let process = CpuTime::of_process().unwrap_or_default();
    let main = CpuTime::of_main_thread().unwrap_or_default();
    Usage {
        sys_us: micros(process.sys),
        user_us: micros(process.user),
        main_sys_us: micros(main.sys),
        main_user_us: micros(main.user),
        turns_us: micros(turns.all),
        commands_us: micros(turns.commands),
        turn_us: turns.took.per_window(now) / turns.count.per_window(now).max(1),
        children_sys_us: micros(process.sys_children),
        children_user_us: micros(process.user_children),
        max_input: sessions.max_input(now),
        max_output: sessions.max_output(now),
        output_overflows: sessions.output_overflows(),
        disk_free: disk.free_space.bytes(),
    }
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

/// The maximum of a value over the last eight seconds.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct RecentPeak {
    /// Second since the start of the clock, and the maximum in it.
    slots: [(u64, u64); RecentPeak::SLOTS],
}

impl RecentPeak {
    const SLOTS: usize = 8;

    pub(super) fn record(&mut self, value: u64, now: Mono) {
        let second = now.millis() / 1000;
        let slot = &mut self.slots[(second % RecentPeak::SLOTS as u64) as usize];
        if slot.0 != second {
            *slot = (second, 0);
        }
        slot.1 = slot.1.max(value);
    }

    /// Returns the maximum of the last eight seconds.
    pub(super) fn recent_max(&self, now: Mono) -> u64 {
        let second = now.millis() / 1000;
        let recent =
            self.slots.iter().filter(|(at, _)| *at <= second && second - *at < RecentPeak::SLOTS as u64);
        recent.map(|(_, max)| *max).max().unwrap_or(0)
    }
}

//! CPU time from `/proc`.

use std::time::Duration;

/// Unit of the times in `/proc/self/stat` on all common Linux systems.
const TICKS_PER_SECOND: u64 = 100;

/// CPU time of a process or thread since its start.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct CpuTime {
    /// In user mode.
    pub user: Duration,
    /// In the kernel.
    pub sys: Duration,
    /// In user mode, by children that have ended.
    pub user_children: Duration,
    /// In the kernel, by children that have ended.
    pub sys_children: Duration,
}

impl CpuTime {
    /// Reads the CPU time of this process, all threads together; `None` without `/proc`.
    #[must_use]
    pub fn of_process() -> Option<CpuTime> {
        CpuTime::read("/proc/self/stat")
    }

    /// Reads the CPU time of the main thread; `None` without `/proc`.
    #[must_use]
    pub fn of_main_thread() -> Option<CpuTime> {
        CpuTime::read(&format!("/proc/self/task/{}/stat", std::process::id()))
    }

    fn read(path: &str) -> Option<CpuTime> {
        let stat = std::fs::read_to_string(path).ok()?;
        // The program name in parentheses can contain any character.
        let (_, rest) = stat.rsplit_once(')')?;
        let mut times = rest.split_ascii_whitespace().skip(11).map(|field| {
            let ticks: u64 = field.parse().ok()?;
            Some(Duration::from_millis(ticks * 1000 / TICKS_PER_SECOND))
        });
        let mut next = || times.next().flatten();
        Some(CpuTime { user: next()?, sys: next()?, user_children: next()?, sys_children: next()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_time_includes_the_main_thread() {
        // The thread first: the process total can only grow in between.
        let (thread, process) = (CpuTime::of_main_thread(), CpuTime::of_process());
        // The kernel divides each total between the two modes on its own, and rounds both parts down.
        let [thread, process] = [thread, process].map(|time| time.map(|time| time.user + time.sys).unwrap());
        assert!(process + Duration::from_millis(2000 / TICKS_PER_SECOND) >= thread);
    }
}

//! The processor time and memory of a process, from `/proc`.

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result};

use super::Process;

impl Process {
    /// Returns the CPU time of all threads.
    pub fn cpu(&self) -> Result<Duration> {
        let mut total = 0;
        for task in fs::read_dir(format!("/proc/{}/task", self.pid()))? {
            let stat = fs::read_to_string(task?.path().join("schedstat")).unwrap_or_default();
            total += stat.split(' ').next().and_then(|n| n.parse::<u64>().ok()).unwrap_or(0);
        }
        Ok(Duration::from_nanos(total))
    }

    /// Returns the resident memory in bytes.
    pub fn rss(&self) -> Result<u64> {
        bytes(self.pid(), "status", "VmRSS:").context("no VmRSS")
    }

    /// Returns the memory of the process and its children in bytes; shared pages count once.
    pub fn family_memory(&self) -> u64 {
        let family = [self.pid()].into_iter().chain(self.children());
        family.filter_map(|pid| bytes(pid, "smaps_rollup", "Pss:")).sum()
    }

    /// Returns the ids of the child processes of all threads.
    pub fn children(&self) -> Vec<u32> {
        let tasks = fs::read_dir(format!("/proc/{}/task", self.pid())).into_iter().flatten().flatten();
        let lists: String =
            tasks.filter_map(|task| fs::read_to_string(task.path().join("children")).ok()).collect();
        lists.split_whitespace().filter_map(|pid| pid.parse().ok()).collect()
    }
}

/// Returns a field that a file of a process has in kilobytes.
fn bytes(pid: u32, file: &str, field: &str) -> Option<u64> {
    let text = fs::read_to_string(format!("/proc/{pid}/{file}")).ok()?;
    let kib = text.lines().find_map(|line| line.strip_prefix(field))?;
    Some(kib.trim().trim_end_matches(" kB").trim().parse::<u64>().ok()? * 1024)
}

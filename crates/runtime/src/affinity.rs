//! `server-cpulist` and `bio-cpulist`: the CPUs on which threads run. A new thread inherits those of its creator.

use crate::listen::describe;
use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};
use std::sync::OnceLock;
use tanist_config::ServerConfig;

/// What a thread does.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Work {
    /// It serves connections and runs commands (`server-cpulist`).
    Clients,
    /// Files, freeing memory, TLS handshakes and metrics (`bio-cpulist`).
    Background,
}

/// The CPUs for each kind of work; not set if the configuration has no list.
static CPUS: OnceLock<[CpuSet; 2]> = OnceLock::new();

/// Reads the lists, and moves this thread to the CPUs for background work. A list that cannot be used is logged and ignored.
pub fn configure(config: &ServerConfig) {
    if config.server_cpulist.is_empty() && config.bio_cpulist.is_empty() {
        return;
    }
    let Ok(all) = sched_getaffinity(None) else { return };
    let cpus = |directive: &str, list: &str| {
        let usable = match parse(list) {
            _ if list.is_empty() => Ok(all),
            // Only the kernel can check the list.
            Some(cpus) => sched_setaffinity(None, &cpus).map(|()| cpus).map_err(|error| match error {
                rustix::io::Errno::INVAL => "this process may use none of these CPUs".to_owned(),
                error => describe(&error.into()),
            }),
            None => Err("it is not a list of CPUs such as 0,2-3 or 0-7:2".to_owned()),
        };
        usable.unwrap_or_else(|why| {
            tracing::warn!("Ignoring {directive} '{list}': {why}");
            all
        })
    };
    CPUS.get_or_init(|| {
        [cpus("server-cpulist", &config.server_cpulist), cpus("bio-cpulist", &config.bio_cpulist)]
    });
    enter(Work::Background);
}

/// Moves this thread to the CPUs for its work.
pub fn enter(work: Work) {
    if let Some(cpus) = CPUS.get() {
        // `configure` has logged a refusal.
        let _ = sched_setaffinity(None, &cpus[work as usize]);
    }
}

/// Returns the number of CPUs in `server-cpulist`, or of all CPUs, if any list is configured.
#[must_use]
pub fn cpus_for_clients() -> Option<u32> {
    CPUS.get().map(|cpus| cpus[Work::Clients as usize].count())
}

/// Parses numbers and ranges with an optional step: `0,2-3,8-15:2`.
fn parse(list: &str) -> Option<CpuSet> {
    let mut cpus = CpuSet::new();
    for item in list.split(',') {
        let (range, step) = item.split_once(':').unwrap_or((item, "1"));
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        let number = |text: &str| text.trim().parse::<usize>().ok();
        let (first, last, step) = (number(first)?, number(last)?, number(step)?);
        if first > last || last >= CpuSet::MAX_CPU || step == 0 {
            return None;
        }
        (first..=last).step_by(step).for_each(|cpu| cpus.set(cpu));
    }
    Some(cpus)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn numbers(list: &str) -> Option<Vec<usize>> {
        parse(list).map(|cpus| (0..CpuSet::MAX_CPU).filter(|cpu| cpus.is_set(*cpu)).collect())
    }

    #[test]
    fn lists_have_ranges_and_steps() {
        assert_eq!(numbers("0-7:2, 9,11-12"), Some(vec![0, 2, 4, 6, 9, 11, 12]));
        for bad in ["", "a", "3-1", "0-3:0", "1,", "0-99999999"] {
            assert_eq!(numbers(bad), None, "{bad}");
        }
    }

    proptest! {
        #[test]
        fn accepted_list_is_never_empty(list in "[0-9,: -]{0,12}") {
            prop_assert_ne!(numbers(&list), Some(Vec::new()));
        }
    }
}

//! Defragmentation: when a pass over the keys begins, and how much of the time it gets.
//!
//! The shell runs the slices, on a thread whose allocations bypass the allocator's cache.

use crate::host::Allocator;
use crate::input::Stopwatch;
use crate::stats::DefragStats;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_keyspace::collections::{Mover, SparseSizes};
use tanist_keyspace::{DefragPass, Keyspace};
use tanist_types::Mono;

/// Units of work between two readings of the clock: some ten microseconds.
const STEP: usize = 128;

#[derive(Debug)]
pub(crate) enum Defrag {
    /// No pass runs. None begins before more than this many bytes are unused, because the last one could not reduce them.
    Idle {
        futile: u64,
    },
    Running(Pass),
    /// A pass that began with this many unused bytes has ended, and the allocator has not reported since.
    Ended {
        unused: u64,
    },
}

#[derive(Debug)]
pub(crate) struct Pass {
    keys: DefragPass,
    sizes: SparseSizes,
    unused: u64,
    /// Its share of the time, in percent.
    effort: u32,
    since: Mono,
}

impl Default for Defrag {
    fn default() -> Defrag {
        Defrag::Idle { futile: 0 }
    }
}

/// Bytes in used pages that other allocations could fill.
fn unused(allocator: &Allocator) -> u64 {
    allocator.active.saturating_sub(allocator.allocated + allocator.padding)
}

/// Returns the share of the time that the directives give to this much fragmentation, in percent; `None` if it is too little.
fn effort(config: &ServerConfig, allocator: &Allocator) -> Option<u32> {
    let percent = unused(allocator) * 100 / allocator.allocated.max(1);
    let [lower, upper] =
        [config.active_defrag_threshold_lower, config.active_defrag_threshold_upper].map(u64::from);
    let [min, max] = [config.active_defrag_cycle_min, config.active_defrag_cycle_max].map(u64::from);
    let scaled =
        min + percent.checked_sub(lower)? * max.saturating_sub(min) / upper.saturating_sub(lower).max(1);
    let is_enough = config.activedefrag && unused(allocator) >= config.active_defrag_ignore_bytes;
    is_enough.then(|| scaled.min(max) as u32)
}

impl Defrag {
    /// Handles new figures of the allocator.
    pub(crate) fn note(&mut self, config: &ServerConfig, allocator: &Allocator) {
        let (now, margin) = (unused(allocator), unused(allocator) / 10);
        match self {
            // Deletions during that pass may have hidden its gain, so another one follows after some minutes.
            Defrag::Idle { futile } => *futile = (*futile - *futile / 2000).min(now + margin),
            Defrag::Running(pass) => pass.effort = pass.effort.max(effort(config, allocator).unwrap_or(0)),
            Defrag::Ended { unused } => {
                let is_unchanged = now.abs_diff(*unused) < margin;
                *self = Defrag::Idle { futile: if is_unchanged { now + margin } else { 0 } };
            }
        }
    }

    /// Whether a pass runs or should begin.
    pub(crate) fn is_due(&self, config: &ServerConfig, allocator: &Allocator) -> bool {
        match self {
            Defrag::Idle { futile } => unused(allocator) > *futile && effort(config, allocator).is_some(),
            Defrag::Running(_) => true,
            Defrag::Ended { .. } => false,
        }
    }

    /// Begins a pass that moves allocations of these sizes, if one is due.
    pub(crate) fn begin(
        &mut self,
        config: &ServerConfig,
        allocator: &Allocator,
        sizes: SparseSizes,
        since: Mono,
    ) {
        if let (Defrag::Idle { .. }, true, Some(effort)) =
            (&self, self.is_due(config, allocator), effort(config, allocator))
        {
            *self = Defrag::Running(Pass {
                keys: DefragPass::new(),
                sizes,
                unused: unused(allocator),
                effort,
                since,
            });
        }
    }

    /// Runs one slice. Returns the pause before the next one, unless the pass has ended.
    pub(crate) fn slice(
        &mut self,
        config: &ServerConfig,
        data: &mut Keyspace,
        stats: &mut DefragStats,
        clock: &dyn Stopwatch,
    ) -> Option<Duration> {
        let Defrag::Running(pass) = self else { return None };
        let (start, limit) = (clock.read(), Duration::from_micros(config.active_defrag_cycle_us.into()));
        loop {
            let mut mover = Mover::new(pass.sizes, STEP);
            let has_ended = !config.activedefrag || pass.keys.step(data, &mut mover);
            stats.moved += mover.moved;
            stats.kept += mover.kept;
            stats.moved_keys += std::mem::take(&mut pass.keys.moved_keys);
            stats.kept_keys += std::mem::take(&mut pass.keys.kept_keys);
            let now = clock.read();
            if has_ended {
                stats.time += now.since(pass.since);
                *self = if config.activedefrag {
                    Defrag::Ended { unused: pass.unused }
                } else {
                    Defrag::default()
                };
                return None;
            } else if now.since(start) >= limit {
                let effort = pass.effort.clamp(1, config.active_defrag_cycle_max.into());
                return Some(
                    now.since(start).min(limit * 2 + Duration::from_millis(1)) * (100 - effort) / effort,
                );
            }
        }
    }

    /// Returns the effort in percent and the duration of the running pass, or zeros.
    pub(crate) fn progress(&self, now: Mono) -> (u32, Duration) {
        match self {
            Defrag::Running(pass) => (pass.effort, now.since(pass.since)),
            _ => (0, Duration::ZERO),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allocator(allocated_mb: u64, unused_mb: u64) -> Allocator {
        Allocator {
            allocated: allocated_mb << 20,
            active: (allocated_mb + unused_mb) << 20,
            ..Allocator::default()
        }
    }

    #[test]
    fn effort_grows_between_the_thresholds() {
        let effort = |(allocated, unused)| effort(&ServerConfig::default(), &allocator(allocated, unused));
        let cases = [(10, 99), (2000, 199), (2000, 200), (2000, 1100), (100, 900)];
        assert_eq!(cases.map(effort), [None, None, Some(1), Some(13), Some(25)]);
    }

    #[test]
    fn pass_that_has_gained_nothing_is_repeated_only_when_more_is_unused() {
        let config = ServerConfig::default();
        let due_after = |reports: &[u64]| {
            let mut state = Defrag::Ended { unused: 500 << 20 };
            reports.iter().for_each(|unused| state.note(&config, &allocator(100, *unused)));
            state.is_due(&config, &allocator(100, reports[reports.len() - 1]))
        };
        assert_eq!(
            [&[300][..], &[490], &[490, 520], &[490, 560], &[490, 0, 200]].map(due_after),
            [true, false, false, true, true]
        );
        assert!(due_after(&[900]), "more keys were deleted meanwhile");
        assert!(!due_after(&[490; 100]) && due_after(&[490; 300]));
    }
}

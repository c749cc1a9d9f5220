//! The operations, memory and lag of each node in the last minutes.

use std::collections::{BTreeMap, VecDeque};

use serde::Serialize;

use super::observation::Observation;

/// The time that the charts cover, in milliseconds.
pub(super) const SPAN: u64 = 5 * 60 * 1000;

/// The time in milliseconds since 1970, the commands per second, the bytes in use and the bytes of lag. A node that has
/// not replied has no values, which interrupts its lines.
#[derive(Debug, Serialize)]
pub(super) struct Sample(u64, Option<u64>, Option<u64>, Option<u64>);

/// The samples of each node by its address, oldest first.
#[derive(Debug, Default)]
pub(super) struct Charts(BTreeMap<String, VecDeque<Sample>>);

impl Charts {
    /// Adds a sample for each node. Removes old samples, and the nodes that have no values left.
    pub(super) fn update(&mut self, observation: &Observation, now: u64) {
        let lags: BTreeMap<_, _> = observation.nodes().map(|node| (&node.address, node.lag)).collect();
        for address in lags.keys() {
            self.0.entry((*address).clone()).or_default();
        }
        self.0.retain(|address, samples| {
            samples.push_back(match observation.readings.get(address).zip(lags.get(address)) {
                Some((reading, lag)) => Sample(now, reading.operations, reading.memory, *lag),
                None => Sample(now, None, None, None),
            });
            samples.retain(|Sample(at, ..)| at + SPAN >= now);
            samples.iter().any(|sample| !matches!(sample, Sample(_, None, None, None)))
        });
    }

    pub(super) fn of(&self, address: &str) -> Vec<&Sample> {
        self.0.get(address).into_iter().flatten().collect()
    }
}

//! Measures the slots of a cluster with `CLUSTER SLOT-STATS`.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use clap::ValueEnum;
use tanist_client::{fields, items, text};
use tanist_types::{HashSlot, SlotSet};

use super::balance::Weights;
use crate::cluster::{Cluster, Map};
use crate::output::print_progress;

/// Number of slots in a request. Measuring memory reads keys, and delays the node's clients meanwhile.
const SLOTS_AT_ONCE: usize = 16;
/// What a slot without keys weighs, in bytes.
const EMPTY_SLOT: u64 = 1024;
/// How long the load is observed.
const SAMPLE: Duration = Duration::from_secs(5);

/// What the shards get equal parts of.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub(super) enum Measure {
    /// The bytes of the keys and values
    Memory,
    /// The processor time of the commands during five seconds; needs cluster-slot-stats-enabled
    Load,
    /// The number of keys
    Keys,
    /// The number of slots
    Slots,
}

/// The value of each slot, by its number.
#[derive(Debug)]
pub(super) struct Measured {
    measure: Measure,
    values: Vec<u64>,
}

impl Measure {
    pub(super) fn take(self, cluster: &Cluster, map: &Map) -> Result<Measured> {
        let values = match self {
            Measure::Memory => read(cluster, map, "memory-bytes", &["MEMORY"])
                .context("cannot measure the memory of the slots; try --by keys")?,
            Measure::Keys => read(cluster, map, "key-count", &[])?,
            Measure::Slots => vec![0; HashSlot::COUNT],
            Measure::Load => {
                let read = || {
                    read(cluster, map, "cpu-usec", &[])
                        .context("cannot measure the load; all primaries need cluster-slot-stats-enabled yes")
                };
                let before = read()?;
                print_progress(format_args!("measuring the load for {} seconds", SAMPLE.as_secs()));
                sleep(SAMPLE);
                read()?.iter().zip(before).map(|(after, before)| after.saturating_sub(before)).collect()
            }
        };
        Ok(Measured { measure: self, values })
    }
}

fn read(cluster: &Cluster, map: &Map, metric: &str, options: &[&str]) -> Result<Vec<u64>> {
    let mut values = vec![0; HashSlot::COUNT];
    for owner in map.owners() {
        let address = &owner.address;
        let mut primary = cluster.account.connect(address)?;
        for slots in owner.slot_set().iter().collect::<Vec<_>>().chunks(SLOTS_AT_ONCE) {
            let [first, last] = [slots[0], slots[slots.len() - 1]].map(|slot| slot.to_string());
            let request = [&["CLUSTER", "SLOT-STATS", "SLOTSRANGE", &first, &last], options].concat();
            for row in items(&primary.request(&request).with_context(|| address.clone())?) {
                let [slot, metrics] = items(row) else { continue };
                let value = text(slot).and_then(|slot| values.get_mut(slot.parse::<usize>().ok()?));
                match (value, fields(metrics).get(metric).and_then(|number| number.parse().ok())) {
                    (Some(value), Some(number)) => *value = number,
                    _ => bail!("{address} does not report {metric}"),
                }
            }
        }
    }
    Ok(values)
}

impl Measured {
    /// Returns the fraction of `whole` that `part` is.
    pub(super) fn share(&self, part: &SlotSet, whole: &SlotSet) -> f64 {
        let sum =
            |slots: &SlotSet| slots.iter().map(|slot| self.values[slot.index()] + 1).sum::<u64>() as f64;
        sum(part) / sum(whole).max(1.0)
    }

    pub(super) fn weights(&self) -> Weights {
        if self.measure == Measure::Memory {
            return Weights::new(&self.values, EMPTY_SLOT);
        }
        // The slots themselves weigh a hundredth of all that was measured.
        let scaled: Vec<u64> = self.values.iter().map(|value| value * 100 * HashSlot::COUNT as u64).collect();
        Weights::new(&scaled, self.values.iter().sum())
    }

    /// Returns the number of some slots, and what they were measured to have.
    pub(super) fn describe(&self, slots: &SlotSet) -> String {
        let sum: u64 = slots.iter().map(|slot| self.values[usize::from(slot.number())]).sum();
        let count = if slots.len() == 1 { "1 slot".to_owned() } else { format!("{} slots", slots.len()) };
        match self.measure {
            Measure::Memory => format!("{count} with {:.1} MB", sum as f64 / f64::from(1 << 20)),
            Measure::Load => {
                format!("{count} with {:.1} % of a core", sum as f64 / SAMPLE.as_secs_f64() / 1e4)
            }
            Measure::Keys => format!("{count} with {sum} keys"),
            Measure::Slots => count,
        }
    }
}

//! How the cost of one item grows with their number: each kind of item in [`kinds`] is crossed with all phases in [`life`].

mod kinds;
mod life;
mod steps;

use std::time::Duration;

use anyhow::{Context as _, Result};

use super::results::Results;
use super::{Contender, Sample, Setting};
use life::{Cost, Job};

/// The ratio of the two numbers of items.
const SCALE: usize = 10;
/// A shorter time is mostly noise, so it counts as this long.
const MIN_TIME: Duration = Duration::from_millis(2);
/// Cache misses and logarithms explain a factor up to this one. A scan of all items gives about [`SCALE`].
const MAX_FACTOR: f64 = 3.0;

pub(super) fn growth(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let mut samples = Vec::new();
    for kind in
        kinds::ALL.iter().filter(|kind| setting.rows.as_ref().is_none_or(|text| kind.name.contains(text)))
    {
        let few = if setting.quick { kind.few / 10 } else { kind.few };
        let costs = |count| life::measure(setting, contender, kind, count).context(kind.name);
        let fixed = match costs(1) {
            // A peer may lack a command or a directive.
            Err(_) if !contender.own() => continue,
            fixed => fixed?,
        };
        for ((fixed, few), many) in fixed.iter().zip(costs(few)?).zip(costs(few * SCALE)?) {
            let row = format!("growth-{}-{}", kind.name, fixed.phase);
            samples.push(Sample { row, value: factor(fixed, &few, &many) });
        }
    }
    Ok(samples)
}

/// Returns by how much the cost has grown faster than its job. The `fixed` cost, such as that of a start, would hide that.
fn factor(fixed: &Cost, few: &Cost, many: &Cost) -> f64 {
    let (fixed, job) = match fixed.job {
        Job::Constant => (Duration::ZERO, 1),
        Job::PerItem => (fixed.time, SCALE),
    };
    let [few, many] = [few, many].map(|cost| cost.time.saturating_sub(fixed).max(MIN_TIME));
    many.div_duration_f64(few) / job as f64
}

/// Lists the rows in which the first contender grows faster than its job. Returns `None` without the measurement.
pub(super) fn summary(results: &Results) -> Option<String> {
    let is_steep = |row: &&str| {
        results.row(row).next().and_then(|(_, own)| own).is_some_and(|own| own.median > MAX_FACTOR)
    };
    let steep: Vec<&str> = results.rows("growth").filter(is_steep).collect();
    let count = format!("Rows that grow by more than a factor of {MAX_FACTOR}: {}", steep.len());
    results.contains("growth").then(|| [&[&*count], &steep[..]].concat().join("\n  "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fixed_cost_hides_no_quadratic_growth() {
        let of = |job, millis: [u64; 3]| {
            let [fixed, few, many] =
                millis.map(|ms| Cost { phase: String::new(), job, time: Duration::from_millis(ms) });
            factor(&fixed, &few, &many).round()
        };
        assert_eq!([[100, 110, 200], [100, 110, 1100]].map(|millis| of(Job::PerItem, millis)), [1.0, 10.0]);
        assert_eq!([[10, 10, 10], [1, 10, 100]].map(|millis| of(Job::Constant, millis)), [1.0, 10.0]);
    }
}

//! `cargo xtask failover-times`: how long writes stop after a crashed process and after a lost host, as a table in the
//! manual. All servers are measured in one run, with the same timeout. Tanist also has its heartbeats.

use std::fmt::Write as _;

use anyhow::Result;
use clap::Args;
use serde_json::Value;

use crate::comparison::{Comparison, time};

/// Options of `cargo xtask failover-times`.
#[derive(Args, Debug)]
pub(crate) struct FailoverTimes {
    /// Number of drills for each cell
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
    runs: u32,
    /// down-after-milliseconds, without heartbeats [default: 5000, with heartbeats]
    #[arg(long, value_name = "MS")]
    down_after: Option<u64>,
    #[command(flatten)]
    comparison: Comparison,
}

/// The faults, and the titles of their rows. A lost host is silent, and takes its sentinel with it.
const FAULTS: [(&str, &str); 2] =
    [("crash", "the primary's process crashes"), ("cut-off", "the primary's host is lost")];

/// Writes per second of each client: enough to measure a gap of a few milliseconds.
const RATE: &str = "500";

/// The usual `down-after-milliseconds` of Redis. With its default of 30 seconds, the comparison would say little.
const DOWN_AFTER_MS: u64 = 5000;

/// How long a failover may take after `down-after-milliseconds`. A second election of Redis takes minutes.
const FAILOVER_TIMEOUT_MS: u64 = 5000;

impl FailoverTimes {
    pub(crate) fn run(&self) -> Result<()> {
        let (tanist, contenders) = (self.comparison.tanist()?, self.comparison.contenders()?);
        let down_after = self.down_after.unwrap_or(DOWN_AFTER_MS);
        let limit = down_after + FAILOVER_TIMEOUT_MS;
        let mut options = vec![format!("--down-after={down_after}"), format!("--rate={RATE}")];
        options.push(format!("--patience={}", limit.div_ceil(1000) + 5));
        options.push("--sentinel-directive=sentinel failover-timeout %name% 60000".to_owned());
        let silent_after = "--sentinel-directive=silent-after-milliseconds 300";
        let down_for = format!("--down-for={limit}");

        let mut table = String::new();
        for (fault, title) in FAULTS {
            let mut args = vec!["drill", fault];
            args.extend(options.iter().map(String::as_str));
            args.extend((fault == "cut-off").then_some(down_for.as_str()));
            let jobs: Vec<_> = (0..self.runs).flat_map(|_| &contenders).collect();
            let reports = self.comparison.run_all(&jobs, |server| {
                let own = (server.is_tanist() && self.down_after.is_none()).then_some(silent_after);
                server.measure(&tanist, &[&args[..], own.as_slice()].concat())
            })?;
            if table.is_empty() {
                let version = |report: &Value| report["version"].as_str().unwrap_or_default().to_owned();
                let versions: Vec<String> = reports[..contenders.len()].iter().map(version).collect();
                let (titles, line) = (versions.join(" | "), "|---".repeat(contenders.len() + 2));
                let _ =
                    writeln!(table, "| writes stop when | `down-after-milliseconds` | {titles} |\n{line}|");
            }
            let cell = |i| cell(reports.iter().skip(i).step_by(contenders.len()));
            let cells: Vec<String> = (0..contenders.len()).map(cell).collect();
            let _ = writeln!(table, "| {title} | {down_after} | {} |", cells.join(" | "));
        }
        let note = format!("Each time is the median of {} drills, followed by their range.", self.runs);
        self.comparison.print(&table, &note);
        Ok(())
    }
}

/// Describes the gaps of several drills. A drill without a failover counts as longer than all others.
fn cell<'r>(reports: impl Iterator<Item = &'r Value>) -> String {
    let gap = |report: &Value| {
        let run = &report["runs"][0];
        let is_replaced =
            run["new_primary"] != run["old_primary"] && run["times"]["first_ack_ms"].is_number();
        run["times"]["gap_ms"].as_f64().filter(|_| is_replaced).unwrap_or(f64::INFINITY)
    };
    let mut gaps: Vec<f64> = reports.map(gap).collect();
    gaps.sort_by(f64::total_cmp);
    let show = |gap: f64| if gap.is_finite() { time(gap) } else { "no failover in time".to_owned() };
    let median = (gaps[(gaps.len() - 1) / 2] + gaps[gaps.len() / 2]) / 2.0;
    format!("{} ({} to {})", show(median), show(gaps[0]), show(gaps[gaps.len() - 1]))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn drill_without_a_failover_is_the_longest() {
        let drill = |new: &str, gap: f64| {
            let times = json!({"gap_ms": gap, "first_ack_ms": gap});
            json!({"runs": [{"old_primary": "node-1", "new_primary": new, "times": times}]})
        };
        let drills = [drill("node-1", 3.0), drill("node-2", 5100.0), drill("node-3", 12.0)];
        assert_eq!(cell(drills.iter()), "5.1 s (12 ms to no failover in time)");
    }
}

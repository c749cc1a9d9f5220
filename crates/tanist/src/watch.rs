//! `tanist watch`: writes to a group while an operator works on it, and reports what its clients noticed.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::sync::atomic::Ordering;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::Result;
use clap::Args;
use serde_json::{Value, json};
use tanist_admin::output::{print_report, print_stderr};
use tanist_admin::remote::Target;
use tanist_admin::signals;
use tanist_lab::clients::remote::{Clients, Findings};
use tanist_lab::clients::writers::Log;

use crate::cli::at_least_one;

/// Write to a group while you work on it, and report gaps and lost writes
///
/// Ends with Ctrl-C. The group's data is not touched: the writes have keys of their own, which are deleted at the end. The
/// exit status is 1 if an acknowledged write was lost, or if no write was acknowledged for longer than --max-gap.
#[derive(Args, Debug)]
pub(crate) struct Watch {
    #[command(flatten)]
    target: Target,
    /// End after this many seconds
    #[arg(long = "for", value_name = "S")]
    limit: Option<u64>,
    /// Number of clients that write
    #[arg(long, default_value_t = 4, value_parser = at_least_one)]
    writers: usize,
    /// Writes per second and client
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
    rate: u32,
    /// Longest accepted time without an acknowledged write, in milliseconds
    #[arg(long, value_name = "MS")]
    max_gap: Option<f64>,
    /// Print the report as JSON
    #[arg(long)]
    json: bool,
}

struct Report {
    group: String,
    duration: Duration,
    findings: Findings,
    /// The longest time without an acknowledged write, and when it began.
    gap: (Duration, Duration),
    /// The primaries, and when each acknowledged its first write.
    primaries: Vec<(Duration, SocketAddr)>,
}

impl Watch {
    /// Runs until Ctrl-C or the time limit. Returns whether the group kept all writes without a long gap.
    pub(crate) fn execute(&self) -> Result<bool> {
        let stop = signals::stop_flag()?;
        let mut group = self.target.group()?;
        let clients = Clients::start(&mut group, self.writers, 0, 1, Some(f64::from(self.rate)))?;
        print_stderr(format_args!("writing to {}; Ctrl-C ends and reports", group.name));
        let deadline = self.limit.map(|limit| Instant::now() + Duration::from_secs(limit));
        while !stop.load(Ordering::Relaxed) && deadline.is_none_or(|deadline| Instant::now() < deadline) {
            sleep(Duration::from_millis(20));
        }
        let duration = clients.start_time().elapsed();
        let findings = clients.finish()?;
        let gap = longest_gap(&findings.logs, duration);
        let primaries = primaries(&findings.logs);
        let report = Report { group: group.name, duration, findings, gap, primaries };
        print_report(self.json, || report.json(), || report.text())?;
        let tally = &report.findings.tally;
        let is_short = self.max_gap.is_none_or(|max| ms(report.gap.0) <= max);
        Ok(is_short && tally.lost == 0 && tally.wrong == 0 && tally.refused_present == 0)
    }
}

fn ms(time: Duration) -> f64 {
    time.as_secs_f64() * 1e3
}

/// Returns the longest time without an acknowledgement from the first one until `end`, and when it began.
fn longest_gap(logs: &[Log], end: Duration) -> (Duration, Duration) {
    let mut acks: Vec<Duration> = logs.iter().flat_map(|log| log.acks.iter().copied()).collect();
    acks.push(end);
    acks.sort_unstable();
    acks.windows(2).map(|pair| (pair[1] - pair[0], pair[0])).max().unwrap_or_default()
}

/// Returns the primaries in the order of their first writes.
fn primaries(logs: &[Log]) -> Vec<(Duration, SocketAddr)> {
    let mut all: Vec<(Duration, SocketAddr)> = logs.iter().flat_map(|log| log.first_acks.clone()).collect();
    all.sort_unstable();
    all.dedup_by_key(|(_, primary)| *primary);
    all
}

impl Report {
    fn text(&self) -> String {
        let tally = &self.findings.tally;
        let mut out = format!(
            "{}: {} writes acknowledged in {:.1} s, {} lost\nlongest time without an acknowledged write: {:.1} ms, after {:.1} s\n",
            self.group,
            tally.acked,
            self.duration.as_secs_f64(),
            tally.lost,
            ms(self.gap.0),
            self.gap.1.as_secs_f64(),
        );
        for (at, primary) in &self.primaries {
            let _ = writeln!(out, "{primary} was the primary after {:.1} s", at.as_secs_f64());
        }
        for error in self.errors() {
            let _ = writeln!(out, "error that clients received: {error}");
        }
        out
    }

    fn errors(&self) -> Vec<&String> {
        let mut errors: Vec<&String> = self.findings.logs.iter().flat_map(|log| &log.errors).collect();
        errors.sort();
        errors.dedup();
        errors
    }

    fn json(&self) -> Value {
        let tally = &self.findings.tally;
        let primaries = self.primaries.iter();
        json!({
            "group": self.group, "duration_ms": ms(self.duration),
            "acknowledged": tally.acked, "lost": tally.lost, "refused": tally.refused, "unknown": tally.unknown,
            "wrong": tally.wrong, "refused_present": tally.refused_present,
            "gap_ms": ms(self.gap.0), "gap_after_ms": ms(self.gap.1),
            "primaries": primaries
                .map(|(at, primary)| json!({"address": primary.to_string(), "after_ms": ms(*at)}))
                .collect::<Vec<_>>(),
            "errors": self.errors(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(acks: &[u64], first: &[(u64, &str)]) -> Log {
        let ms = Duration::from_millis;
        Log {
            acks: acks.iter().map(|at| ms(*at)).collect(),
            first_acks: first.iter().map(|(at, primary)| (ms(*at), primary.parse().unwrap())).collect(),
            ..Log::default()
        }
    }

    #[test]
    fn gap_counts_until_the_end() {
        let logs = [log(&[10, 30], &[]), log(&[20, 45], &[])];
        let gap = |end| longest_gap(&logs, Duration::from_millis(end));
        assert_eq!(gap(50), (Duration::from_millis(15), Duration::from_millis(30)));
        assert_eq!(gap(99), (Duration::from_millis(54), Duration::from_millis(45)), "no write at the end");
    }

    #[test]
    fn primaries_are_listed_once_per_change() {
        let (a, b) = ("10.0.0.1:1", "10.0.0.2:1");
        let logs = [log(&[], &[(1, a), (50, b), (90, a)]), log(&[], &[(2, a), (60, b)])];
        let found: Vec<u128> = primaries(&logs).iter().map(|(at, _)| at.as_millis()).collect();
        assert_eq!(found, [1, 50, 90]);
    }
}

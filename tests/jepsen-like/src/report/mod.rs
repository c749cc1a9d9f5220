//! The data of a run over time, as JSON and as a page that shows it.

mod sampler;
mod totals;
mod verdict;

use std::time::{Duration, Instant};

use histories::{Operation, Outcome};
use serde::Serialize;
use serde_json::Value;
use tanist_admin::output::to_json;
use tanist_local::clients::events::{Event, EventLog};

pub(crate) use self::sampler::{NodeStates, Sampler};
pub(crate) use self::totals::{Summary, Totals};
pub(crate) use self::verdict::{Verdict, VerdictJson};
use crate::faults::GroupFault;

/// Maximum number of points of a line.
const POINTS: u64 = 300;
/// The shortest time that a point stands for, in microseconds.
const MIN_WIDTH: u64 = 50_000;
const PAGE: &str = include_str!("page.html");
const SUMMARY: &str = include_str!("summary.html");

/// An injected fault.
#[derive(Clone, Debug)]
pub(crate) struct Injected {
    pub(crate) fault: GroupFault,
    /// The node that it was aimed at.
    pub(crate) node: String,
    /// Since the start of the run.
    pub(crate) begin: Duration,
    pub(crate) end: Duration,
}

/// What happened in the group. Times are in microseconds since the start of the run.
#[derive(Serialize)]
pub(crate) struct Course {
    nodes: Vec<NodeStates>,
    faults: Vec<FaultSpan>,
    events: Vec<SentinelEvent>,
}

#[derive(Serialize)]
struct FaultSpan {
    name: &'static str,
    node: String,
    begin: u64,
    end: u64,
}

#[derive(Serialize)]
struct SentinelEvent {
    at: u64,
    source: String,
    text: String,
}

impl Course {
    pub(crate) fn of(nodes: Vec<NodeStates>, faults: &[Injected], log: &EventLog, start: Instant) -> Course {
        let span = |fault: &Injected| {
            let [begin, end] = [fault.begin, fault.end].map(|time| time.as_micros() as u64);
            FaultSpan { name: fault.fault.name(), node: fault.node.clone(), begin, end }
        };
        let event = |event: Event| SentinelEvent {
            at: event.at.saturating_duration_since(start).as_micros() as u64,
            source: format!("sentinel-{}", event.sentinel + 1),
            text: format!("{} {}", event.channel, event.payload),
        };
        Course {
            nodes,
            faults: faults.iter().map(span).collect(),
            events: log.since(0).into_iter().map(event).collect(),
        }
    }
}

/// Operations and latency over time. Times are in microseconds, latencies in milliseconds.
#[derive(Serialize)]
pub(crate) struct Series {
    end: u64,
    width: u64,
    ok: Vec<u64>,
    failed: Vec<u64>,
    median: Vec<Option<f64>>,
    p99: Vec<Option<f64>>,
    longest: Vec<Option<f64>>,
}

/// Divides a history into points of time.
pub(crate) fn series(history: &[&Operation]) -> Series {
    let end = history.iter().map(|operation| operation.end).max().unwrap_or(0) + 1;
    let width = (end / POINTS).max(MIN_WIDTH);
    let points = end.div_ceil(width) as usize;
    let (mut ok, mut failed, mut times) = (vec![0; points], vec![0; points], vec![Vec::new(); points]);
    for operation in history {
        let point = (operation.end / width) as usize;
        match operation.outcome {
            Outcome::Acked | Outcome::Confirmed => {
                ok[point] += 1;
                times[point].push(operation.end - operation.begin);
            }
            Outcome::Refused | Outcome::Unknown => failed[point] += 1,
        }
    }
    times.iter_mut().for_each(|times| times.sort_unstable());
    let quantile = |permille: usize| -> Vec<Option<f64>> {
        let of = |times: &Vec<u64>| {
            let last = times.len().checked_sub(1)?;
            Some(times[last * permille / 1000] as f64 / 1000.0)
        };
        times.iter().map(of).collect()
    };
    Series { end, width, ok, failed, median: quantile(500), p99: quantile(990), longest: quantile(1000) }
}

/// Returns a page that shows the data of a run and needs no other file.
pub(crate) fn page(data: &Value) -> String {
    with_data(PAGE, data)
}

/// Returns a page with a line for each run, which links to the run's own page.
pub(crate) fn summary(runs: &[Summary]) -> String {
    #[derive(Serialize)]
    struct Data<'a> {
        runs: &'a [Summary],
        totals: totals::TotalsJson,
    }
    with_data(SUMMARY, &to_json(Data { runs, totals: Totals::of(runs).json() }))
}

fn with_data(page: &str, data: &Value) -> String {
    // In a script, only `<` can end the data early.
    page.replacen("DATA", &data.to_string().replace('<', "\\u003c"), 1)
}

#[cfg(test)]
mod tests {
    use histories::Action;

    use super::*;

    #[test]
    fn each_operation_is_counted_once() {
        let operation = |begin, end, outcome| {
            let action = Action::Read { key: 1, value: 1 };
            Operation { client: 0, begin, end, outcome, action }
        };
        let history = [
            operation(0, 1000, Outcome::Acked),
            operation(0, 3000, Outcome::Acked),
            operation(10, 60_000, Outcome::Refused),
            operation(10, 140_000, Outcome::Acked),
        ];
        let series = series(&history.iter().collect::<Vec<_>>());
        assert_eq!(series.ok, [2, 0, 1]);
        assert_eq!(series.failed, [0, 1, 0]);
        assert_eq!(series.longest, [Some(3.0), None, Some(139.99)]);
    }

    #[test]
    fn text_of_users_stays_text() {
        let page = page(&Value::from_iter([("about", "</script><b>x</b>")]));
        assert!(page.contains(r#"{"about":"\u003c/script>\u003cb>x\u003c/b>"}"#));
        assert_eq!(page.matches("</script>").count(), 2);
    }
}

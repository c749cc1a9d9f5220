//! The data of a run over time, as JSON and as a page that shows it.

mod sampler;
mod totals;
mod verdict;

use std::time::{Duration, Instant};

use histories::{Operation, Outcome};
use serde_json::{Value, json};
use tanist_lab::clients::events::EventLog;

pub(crate) use self::sampler::Sampler;
pub(crate) use self::totals::Totals;
pub(crate) use self::verdict::Verdict;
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

/// Returns what happened in the group: states of the nodes, faults and events.
pub(crate) fn group(states: Value, faults: &[Injected], log: &EventLog, start: Instant) -> Value {
    let faults: Vec<Value> = faults
        .iter()
        .map(|fault| {
            let (begin, end) = (fault.begin.as_micros() as u64, fault.end.as_micros() as u64);
            json!({"name": fault.fault.name(), "node": fault.node, "begin": begin, "end": end})
        })
        .collect();
    let events: Vec<Value> = log
        .since(0)
        .iter()
        .map(|event| {
            let at = event.at.saturating_duration_since(start).as_micros() as u64;
            let source = format!("sentinel-{}", event.sentinel + 1);
            json!({"at": at, "source": source, "text": format!("{} {}", event.channel, event.payload)})
        })
        .collect();
    json!({"nodes": states, "faults": faults, "events": events})
}

/// Returns operations and latency over time. Times are in microseconds, latencies in milliseconds.
pub(crate) fn series(history: &[&Operation]) -> Value {
    let end = history.iter().map(|operation| operation.end).max().unwrap_or(0) + 1;
    let width = (end / POINTS).max(MIN_WIDTH);
    let points = end.div_ceil(width) as usize;
    let (mut ok, mut failed, mut times) = (vec![0; points], vec![0; points], vec![Vec::new(); points]);
    for operation in history {
        let point = (operation.end / width) as usize;
        match operation.outcome {
            Outcome::Ok => {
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
    json!({
        "end": end, "width": width, "ok": ok, "failed": failed,
        "median": quantile(500), "p99": quantile(990), "longest": quantile(1000),
    })
}

/// Returns a page that shows the data of a run and needs no other file.
pub(crate) fn page(data: &Value) -> String {
    with_data(PAGE, data)
}

/// Returns a page with a line for each run, which links to the run's own page.
pub(crate) fn summary(runs: &[Value]) -> String {
    with_data(SUMMARY, &json!({"runs": runs, "totals": Totals::of(runs).json()}))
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
            operation(0, 1000, Outcome::Ok),
            operation(0, 3000, Outcome::Ok),
            operation(10, 60_000, Outcome::Refused),
            operation(10, 140_000, Outcome::Ok),
        ];
        let series = series(&history.iter().collect::<Vec<_>>());
        assert_eq!(series["ok"], json!([2, 0, 1]));
        assert_eq!(series["failed"], json!([0, 1, 0]));
        assert_eq!(series["longest"], json!([3.0, null, 139.99]));
    }

    #[test]
    fn text_of_users_stays_text() {
        let page = page(&json!({"about": "</script><b>x</b>"}));
        assert!(page.contains(r#"{"about":"\u003c/script>\u003cb>x\u003c/b>"}"#));
        assert_eq!(page.matches("</script>").count(), 2);
    }
}

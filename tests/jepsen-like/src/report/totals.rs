//! Adds up the results of many runs.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use serde_json::{Value, json};

use super::verdict::{losses, tone};
use crate::events::describe;

/// The sums over all runs.
#[derive(Debug, Default)]
pub(crate) struct Totals {
    /// Runs that broke a guarantee or had no result.
    pub(crate) broken: u64,
    /// Other runs in which an expected event did not happen.
    pub(crate) incomplete: u64,
    /// Runs that lost writes.
    lossy: u64,
    events: BTreeMap<String, u64>,
    /// By plan and settings.
    groups: BTreeMap<(String, String), Group>,
}

/// The runs of a plan with the same settings.
#[derive(Debug, Default)]
struct Group {
    runs: u64,
    failed: u64,
    lost: u64,
}

impl Totals {
    pub(crate) fn of(runs: &[Value]) -> Totals {
        let mut totals = Totals::default();
        for run in runs {
            let (is_broken, lacks_event) = (!run["broken"][0].is_null(), !run["missing_events"][0].is_null());
            let lost = run["lost"].as_u64().unwrap_or(0);
            totals.broken += u64::from(is_broken);
            totals.incomplete += u64::from(lacks_event && !is_broken);
            totals.lossy += u64::from(lost > 0);
            for (name, count) in run["event_counts"].as_object().into_iter().flatten() {
                *totals.events.entry(name.clone()).or_default() += count.as_u64().unwrap_or(0);
            }
            let settings: Vec<&str> =
                run["settings"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
            let settings = if settings.is_empty() { "not reported".to_owned() } else { settings.join(", ") };
            let plan = run["plan"].as_str().unwrap_or("none").to_owned();
            let group = totals.groups.entry((plan, settings)).or_default();
            group.runs += 1;
            group.failed += u64::from(is_broken || lacks_event);
            group.lost += lost;
        }
        totals
    }

    fn headline(&self) -> String {
        let runs: u64 = self.groups.values().map(|group| group.runs).sum();
        let mut text = String::new();
        if self.broken > 0 {
            let _ = write!(text, "{} of {runs} runs broke a guarantee. ", self.broken);
        }
        if self.incomplete > 0 {
            let _ = write!(text, "{} of {runs} runs lack an event that they exist for. ", self.incomplete);
        }
        text.push_str(&losses(self.groups.values().map(|group| group.lost).sum()));
        let _ = match (self.lossy, self.broken) {
            (0, _) => write!(text, " in {runs} runs."),
            (lossy, 0) => {
                write!(text, " in {lossy} of {runs} runs, whose settings allow that under their faults.")
            }
            (lossy, _) => write!(text, " in {lossy} of {runs} runs."),
        };
        text
    }

    /// Returns the summary for the terminal.
    pub(crate) fn text(&self) -> String {
        let mut text =
            format!("\n{:<24} {:>5} {:>6} {:>11}  settings\n", "plan", "runs", "failed", "lost writes");
        for ((plan, settings), Group { runs, failed, lost }) in &self.groups {
            let _ = writeln!(text, "{plan:<24} {runs:>5} {failed:>6} {lost:>11}  {settings}");
        }
        format!("{text}\nevents: {}\n{}\n", describe(&self.events), self.headline())
    }

    /// Returns the summary for the page.
    pub(super) fn json(&self) -> Value {
        let plan = |((plan, settings), group): (&(String, String), &Group)| json!({"plan": plan, "settings": settings, "runs": group.runs, "failed": group.failed, "lost": group.lost});
        json!({
            "headline": self.headline(), "tone": tone(self.broken + self.incomplete > 0, self.lossy > 0),
            "events": describe(&self.events), "plans": self.groups.iter().map(plan).collect::<Value>(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn losses_and_events_are_added_up_and_missing_events_fail() {
        let run = |lost: u64, missing: &[&str]| {
            json!({
                "plan": "p", "settings": ["appendonly no"], "broken": [], "lost": lost, "missing_events": missing,
                "event_counts": {"rewrite": 2},
            })
        };
        let lossy = Totals::of(&[run(0, &[]), run(7, &[])]).json();
        assert!(
            lossy["headline"]
                .as_str()
                .unwrap()
                .starts_with("At least 7 acknowledged writes were lost in 1 of 2")
        );
        assert_eq!((&lossy["tone"], &lossy["events"]), (&json!("warn"), &json!("4 rewrite")));
        let idle = Totals::of(&[run(0, &["failover"])]);
        assert_eq!((idle.broken, idle.incomplete, &idle.json()["tone"]), (0, 1, &json!("bad")));
    }
}

//! Adds up the results of many runs.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::verdict::{losses, tone};
use crate::events::describe;

/// What the page shows of a run. Most of it is read from the run's report; one without a result has few fields.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct Summary {
    pub(crate) seed: u64,
    pub(crate) plan: Option<String>,
    pub(crate) page: String,
    pub(crate) result: String,
    pub(crate) tone: Option<String>,
    pub(crate) broken: Vec<String>,
    pub(crate) lost: Option<u64>,
    workloads: Vec<Value>,
    faults: Vec<Named>,
    settings: Option<Vec<String>>,
    missing_events: Option<Vec<String>>,
    event_counts: Option<BTreeMap<String, u64>>,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
struct Named {
    name: String,
}

impl Summary {
    /// Describes a run without a result.
    pub(crate) fn failed(error: &str) -> Summary {
        Summary { broken: vec![format!("no result: {error}")], ..Summary::default() }
    }

    /// Returns the first expected event that did not happen.
    pub(crate) fn missing_event(&self) -> Option<&String> {
        self.missing_events.as_ref()?.first()
    }
}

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
#[derive(Clone, Copy, Debug, Default, Serialize)]
struct Group {
    runs: u64,
    failed: u64,
    lost: u64,
}

#[derive(Serialize)]
pub(super) struct TotalsJson {
    headline: String,
    tone: &'static str,
    events: String,
    plans: Vec<PlanJson>,
}

#[derive(Serialize)]
struct PlanJson {
    plan: String,
    settings: String,
    #[serde(flatten)]
    group: Group,
}

impl Totals {
    pub(crate) fn of(runs: &[Summary]) -> Totals {
        let mut totals = Totals::default();
        for run in runs {
            let (is_broken, lacks_event) = (!run.broken.is_empty(), run.missing_event().is_some());
            let lost = run.lost.unwrap_or(0);
            totals.broken += u64::from(is_broken);
            totals.incomplete += u64::from(lacks_event && !is_broken);
            totals.lossy += u64::from(lost > 0);
            for (name, count) in run.event_counts.iter().flatten() {
                *totals.events.entry(name.clone()).or_default() += count;
            }
            let settings = run.settings.as_deref().unwrap_or_default();
            let settings = if settings.is_empty() { "not reported".to_owned() } else { settings.join(", ") };
            let plan = run.plan.as_deref().unwrap_or("none").to_owned();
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
    pub(super) fn json(&self) -> TotalsJson {
        let plan = |((plan, settings), group): (&(String, String), &Group)| PlanJson {
            plan: plan.clone(),
            settings: settings.clone(),
            group: *group,
        };
        let tone = tone(self.broken + self.incomplete > 0, self.lossy > 0);
        TotalsJson {
            headline: self.headline(),
            tone,
            events: describe(&self.events),
            plans: self.groups.iter().map(plan).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn losses_and_events_are_added_up_and_missing_events_fail() {
        let run = |lost, missing: &[&str]| Summary {
            lost: Some(lost),
            missing_events: Some(missing.iter().map(|name| (*name).to_owned()).collect()),
            event_counts: Some([("rewrite".to_owned(), 2)].into()),
            ..Summary::default()
        };
        let lossy = Totals::of(&[run(0, &[]), run(7, &[])]).json();
        assert!(lossy.headline.starts_with("At least 7 acknowledged writes were lost in 1 of 2"));
        assert_eq!((lossy.tone, lossy.events.as_str()), ("warn", "4 rewrite"));
        let idle = Totals::of(&[run(0, &["failover"])]);
        assert_eq!((idle.broken, idle.incomplete, idle.json().tone), (0, 1, "bad"));
    }
}

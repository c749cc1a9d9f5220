//! The result of `tanist durability` as text and JSON.

use std::fmt::Write as _;

use serde::Serialize;
use serde_json::Value;
use tanist_admin::output::{ms, to_json};

use crate::clients::refusals::explained;
use crate::drill::Fault;
use crate::drill::report::Run;
use crate::drill::text::{format_time, paragraph, recoverable, writes};

/// The drill of one fault.
#[derive(Debug)]
pub struct Outcome {
    /// The fault.
    pub fault: Fault,
    /// The error if there is no result.
    pub result: Result<Run, String>,
}

/// All drills.
#[derive(Debug, Default)]
pub struct Report {
    /// One line that describes the group and the writers.
    pub setting: String,
    /// Whether `COORDINATED` was sent.
    pub coordinated: bool,
    /// The directives given by option.
    pub directives: Vec<String>,
    /// The drills in order.
    pub outcomes: Vec<Outcome>,
    /// The worst fault again, with the missing directives.
    pub with_missing: Option<Run>,
}

#[derive(Serialize)]
struct ReportJson<'a> {
    version: &'a str,
    setting: &'a str,
    directives: &'a [String],
    active_settings: Vec<String>,
    kept: bool,
    worst: Option<WorstJson>,
    faults: Vec<FaultJson>,
}

#[derive(Serialize)]
struct WorstJson {
    fault: &'static str,
    #[serde(flatten)]
    loss: LossJson,
    missing_directives: &'static [&'static str],
    with_missing_directives: Option<LossJson>,
    advice: Option<String>,
}

#[derive(Serialize)]
struct LossJson {
    lost: u64,
    lost_ms: f64,
}

#[derive(Serialize)]
struct FaultJson {
    fault: &'static str,
    result: Option<Value>,
    violations: Vec<String>,
}

impl Report {
    /// Returns the worst fault and the directives that would have prevented its loss, or most of it, if there are any.
    pub fn missing_directives(&self) -> Option<(Fault, &'static [&'static str])> {
        let (fault, run) = self.worst()?;
        Some((fault, run.promise.missing)).filter(|(_, missing)| !missing.is_empty())
    }

    /// Whether each drill had a result and every promise was kept.
    pub fn kept(&self) -> bool {
        self.outcomes.iter().all(|outcome| outcome.violations().is_empty())
    }

    /// Returns the fault that lost most writes; `None` if none was lost.
    fn worst(&self) -> Option<(Fault, &Run)> {
        let runs = self.outcomes.iter().filter_map(|o| Some((o.fault, o.result.as_ref().ok()?)));
        runs.filter(|(_, run)| run.tally.lost > 0)
            .max_by_key(|(_, run)| (run.tally.lost, run.tally.loss.overall))
    }

    /// Returns the settings that the nodes reported. All drills have the same ones.
    fn active_settings(&self) -> Vec<String> {
        self.any_run().map(|run| run.settings.durability()).unwrap_or_default()
    }

    fn version(&self) -> &str {
        self.any_run().map_or("", |run| &run.version)
    }

    fn any_run(&self) -> Option<&Run> {
        self.outcomes.iter().find_map(|outcome| outcome.result.as_ref().ok())
    }

    /// The report as text.
    pub fn text(&self) -> String {
        let mut out = format!("durability of {}: {}\n", self.version(), self.setting);
        let active = self.active_settings();
        if !active.is_empty() {
            paragraph(&mut out, &format!("Settings: {}", active.join(", ")));
        }
        if !self.directives.is_empty() {
            paragraph(&mut out, &format!("Given by option: {}", self.directives.join(", ")));
        }
        let _ = writeln!(
            out,
            "\n  {:<10}{:>12}{:>17}{:>21}{:>14}",
            "fault", "lost writes", "written within", "writes stopped for", "recoverable"
        );
        for outcome in &self.outcomes {
            outcome.write_row(&mut out);
        }
        for outcome in &self.outcomes {
            let run = outcome.result.as_ref().ok();
            if let Some(note) = run.and_then(Run::operator_note) {
                paragraph(&mut out, &format!("{}: {note}", outcome.fault.name()));
            }
            if let Some(run) = run.filter(|run| run.tally.refused > 0) {
                let (refused, why) = (writes(run.tally.refused, "refused"), explained(&run.errors));
                paragraph(&mut out, &format!("{}: {refused}: {why}", outcome.fault.name()));
            }
            for violation in outcome.violations() {
                paragraph(&mut out, &format!("BROKEN: {}: {violation}", outcome.fault.name()));
            }
        }
        out.push('\n');
        self.write_summary(&mut out);
        out
    }

    fn write_summary(&self, out: &mut String) {
        let Some((fault, run)) = self.worst() else {
            let text = match self.outcomes.iter().any(|o| o.result.is_ok()) {
                true => "No fault lost an acknowledged write.",
                false => "No drill had a result.",
            };
            return paragraph(out, text);
        };
        let (lost, time) = (writes(run.tally.lost, "acknowledged"), format_time(lost_ms(run)));
        paragraph(out, &format!("Worst case: {lost} lost, written within {time}."));
        paragraph(out, &recoverable(&run.tally));
        paragraph(out, &format!("Cause: {} ({}).", fault.description(), fault.name()));
        let prevention = match run.promise.missing {
            [] => "No directive of the server prevents this.",
            _ => "How to prevent it:",
        };
        let advice = run.advice(fault, self.coordinated).unwrap_or_default();
        paragraph(out, format!("{prevention} {advice}").trim_end());
        if let Some(run) = &self.with_missing {
            let effect = match run.tally.lost {
                0 => "no acknowledged write".to_owned(),
                lost => {
                    format!("{}, written within {}", writes(lost, "acknowledged"), format_time(lost_ms(run)))
                }
            };
            paragraph(out, &format!("Tested: with these settings the same fault lost {effect}."));
        }
    }

    /// The report as JSON.
    pub fn json(&self) -> Value {
        let loss = |run: &Run| LossJson { lost: run.tally.lost, lost_ms: lost_ms(run) };
        let worst = self.worst().map(|(fault, run)| WorstJson {
            fault: fault.name(),
            loss: loss(run),
            missing_directives: run.promise.missing,
            with_missing_directives: self.with_missing.as_ref().map(loss),
            advice: run.advice(fault, self.coordinated),
        });
        let fault = |outcome: &Outcome| FaultJson {
            fault: outcome.fault.name(),
            result: outcome.result.as_ref().ok().map(Run::json),
            violations: outcome.violations(),
        };
        to_json(ReportJson {
            version: self.version(),
            setting: &self.setting,
            directives: &self.directives,
            active_settings: self.active_settings(),
            kept: self.kept(),
            worst,
            faults: self.outcomes.iter().map(fault).collect(),
        })
    }
}

impl Outcome {
    fn violations(&self) -> Vec<String> {
        match &self.result {
            Ok(run) => run.violations(),
            Err(error) => vec![format!("no result: {error}")],
        }
    }

    fn write_row(&self, out: &mut String) {
        let name = self.fault.name();
        let Ok(run) = &self.result else {
            let _ = writeln!(out, "  {name:<10}{:>12}", "no result");
            return;
        };
        let time = if run.tally.lost == 0 { "-".to_owned() } else { format_time(lost_ms(run)) };
        let (lost, gap) = (run.tally.lost, format_time(run.times.gap));
        let recoverable = if lost == 0 { "-".to_owned() } else { run.tally.recoverable.to_string() };
        let _ = writeln!(out, "  {name:<10}{lost:>12}{time:>17}{gap:>21}{recoverable:>14}");
    }
}

/// The time that the lost writes span, in milliseconds.
fn lost_ms(run: &Run) -> f64 {
    ms(run.tally.loss.overall)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::clients::checker::Tally;
    use crate::clients::loss::LossTime;
    use crate::drill::report::tests::report as drill;
    use crate::drill::settings::Settings;

    fn outcome(fault: Fault, lost: u64) -> Outcome {
        let loss = LossTime { overall: Duration::from_millis(lost), ..LossTime::default() };
        let mut run = drill(fault, Tally { acked: 900, lost, loss, ..Tally::default() }).runs.remove(0);
        run.settings = Settings::sample(&[("min-replicas-to-write", "0"), ("appendonly", "yes")]);
        Outcome { fault, result: Ok(run) }
    }

    fn report(outcomes: Vec<Outcome>) -> Report {
        Report { outcomes, ..Report::default() }
    }

    fn words(report: &Report) -> String {
        report.text().split_whitespace().collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn worst_fault_is_named_with_the_missing_setting() {
        let mut report =
            report(vec![outcome(Fault::Crash, 3), outcome(Fault::CutOff, 800), outcome(Fault::Outage, 0)]);
        report.with_missing = outcome(Fault::CutOff, 200).result.ok();
        let text = words(&report);
        assert!(text.contains("Worst case: 800 acknowledged writes lost, written within 800 ms."), "{text}");
        assert!(text.contains("(cut-off). How to prevent it: Set min-replicas-to-write 1 and"));
        let tested =
            "Tested: with these settings the same fault lost 200 acknowledged writes, written within 200 ms.";
        assert!(text.ends_with(tested), "{text}");
        let json = report.json();
        assert_eq!(json["worst"]["fault"], "cut-off");
        assert_eq!(json["worst"]["with_missing_directives"]["lost"], 200);
        assert_eq!(json["worst"]["missing_directives"][0], "min-replicas-to-write 1");
        assert_eq!(json["faults"][0]["result"]["writes"]["lost"], 3);
        assert_eq!(json["kept"], true);
    }

    #[test]
    fn settings_are_those_that_the_nodes_reported() {
        let report = report(vec![outcome(Fault::Crash, 0)]);
        assert!(words(&report).contains("Settings: min-replicas-to-write 0, appendonly yes"));
        assert_eq!(report.json()["active_settings"][1], "appendonly yes");
    }

    #[test]
    fn drill_without_a_result_breaks_the_promise() {
        let failed = Outcome { fault: Fault::Hang, result: Err("no port".into()) };
        let report = report(vec![outcome(Fault::Crash, 0), failed]);
        let text = words(&report);
        assert!(text.contains("BROKEN: hang: no result: no port"), "{text}");
        assert!(text.contains("No fault lost an acknowledged write."), "{text}");
        assert!(!report.kept() && report.json()["worst"].is_null());
    }
}

//! The result of a run in one sentence, for the terminal and for the pages.
//!
//! A run that lost writes never looks like one that did not, even if its settings allow the loss.

use serde::Serialize;

/// What a run has found.
#[derive(Clone, Debug, Default)]
pub(crate) struct Verdict {
    /// The plan, or the faults if there is none.
    pub(crate) plan: String,
    /// The settings that the nodes reported.
    pub(crate) settings: Vec<String>,
    /// Acknowledged writes that are known to be lost. Overwritten values and single increments leave no trace.
    pub(crate) lost: u64,
    /// Other contradictions, such as stale reads.
    pub(crate) anomalies: u64,
    /// Each promise that was not kept.
    pub(crate) broken: Vec<String>,
    /// The events that the run exists for and that did not happen.
    pub(crate) missing: Vec<&'static str>,
}

#[derive(Serialize)]
pub(crate) struct VerdictJson<'a> {
    headline: String,
    tone: &'a str,
    settings: &'a [String],
    missing_events: &'a [&'a str],
}

impl Verdict {
    /// Returns whether the run tested what it should, and broke no promise; or, if it is a control, at least one.
    pub(crate) fn is_expected(&self, is_control: bool) -> bool {
        self.missing.is_empty() && self.broken.is_empty() != is_control
    }

    /// Returns the findings, the plan and the settings.
    pub(crate) fn headline(&self) -> String {
        let mut parts = Vec::new();
        if !self.broken.is_empty() {
            parts.push("A guarantee is broken.".to_owned());
        }
        if !self.missing.is_empty() {
            parts.push(format!("The test is incomplete: no {} happened.", self.missing.join(" and no ")));
        }
        parts.push(format!("{} in {}, with {}.", losses(self.lost), self.plan, self.settings.join(", ")));
        if self.lost == 0 && self.anomalies > 0 {
            parts.push(format!(
                "Clients saw {}, such as stale reads.",
                count(self.anomalies, "anomaly", "anomalies")
            ));
        }
        if self.broken.is_empty() && self.lost + self.anomalies > 0 {
            parts.push("These settings allow that under these faults.".to_owned());
        }
        parts.join(" ")
    }

    /// Returns the class of the headline on a page.
    fn tone(&self) -> &'static str {
        tone(!self.is_expected(false), self.lost + self.anomalies > 0)
    }

    /// Prints the end of the report. Only a run without any finding ends with `all guarantees held`.
    pub(crate) fn print(&self, is_control: bool) {
        if !is_control {
            self.broken.iter().for_each(|what| println!("BROKEN: {what}"));
        }
        println!("{}", self.headline());
        if !self.broken.is_empty() {
            println!("GUARANTEE BROKEN");
        } else if self.tone() == "good" {
            println!("all guarantees held");
        }
    }

    /// Returns the fields of the verdict in a report.
    pub(crate) fn json(&self) -> VerdictJson<'_> {
        VerdictJson {
            headline: self.headline(),
            tone: self.tone(),
            settings: &self.settings,
            missing_events: &self.missing,
        }
    }
}

/// Returns the class of a headline: green only if nothing was lost.
pub(crate) fn tone(has_failed: bool, has_losses: bool) -> &'static str {
    match (has_failed, has_losses) {
        (true, _) => "bad",
        (false, true) => "warn",
        (false, false) => "good",
    }
}

/// Begins a sentence with the number of lost writes.
pub(crate) fn losses(lost: u64) -> String {
    match lost {
        0 => "No acknowledged write was lost".to_owned(),
        _ => format!("At least {} lost", count(lost, "acknowledged write was", "acknowledged writes were")),
    }
}

fn count(number: u64, one: &str, several: &str) -> String {
    format!("{number} {}", if number == 1 { one } else { several })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict() -> Verdict {
        let settings = vec!["quorum-commit no".into(), "appendonly no".into()];
        Verdict { plan: "plan partitions".into(), settings, ..Verdict::default() }
    }

    #[test]
    fn allowed_loss_is_stated_with_plan_and_settings_and_is_not_green() {
        let lossy = Verdict { lost: 1884, ..verdict() };
        assert_eq!(
            lossy.headline(),
            "At least 1884 acknowledged writes were lost in plan partitions, with quorum-commit no, appendonly no. \
             These settings allow that under these faults."
        );
        assert_eq!((lossy.tone(), lossy.is_expected(false)), ("warn", true));
        assert_eq!(Verdict { anomalies: 1, ..verdict() }.tone(), "warn");
        assert_eq!(verdict().tone(), "good");
    }

    #[test]
    fn run_without_its_events_fails_even_as_a_control() {
        let idle = Verdict { missing: vec!["failover"], ..verdict() };
        assert!(idle.headline().starts_with("The test is incomplete: no failover happened."));
        assert_eq!((idle.tone(), idle.is_expected(false)), ("bad", false));
        assert!(!Verdict { broken: vec!["x".into()], ..idle }.is_expected(true));
        assert!(Verdict { broken: vec!["x".into()], ..verdict() }.is_expected(true));
    }
}

//! The text report of a drill.

use std::fmt::Write as _;

use super::faults::Fault;
use super::proxied::ProxiedTally;
use super::report::{ROWS, Report, Run, median};
use crate::clients::checker::Tally;
use crate::clients::refusals::explained;
use crate::group::content::Content;

/// Maximum line width in columns.
const WIDTH: usize = 100;

/// The labels that differ for a cluster, by the name of their row.
const CLUSTER_LABELS: [(&str, &str); 3] = [
    ("switch_first_ms", "a node names the new primary"),
    ("switch_all_ms", "all other nodes name it"),
    ("accept_loss_ms", "TAKEOVER sent by the drill"),
];

impl Report {
    /// The report as text.
    pub fn text(&self) -> String {
        let mut out = format!("drill {}: {}, {}\n", self.fault.name(), self.version(), self.setting);
        for (i, run) in self.runs.iter().enumerate() {
            let run_title = format!("Run {}", i + 1);
            let title = if self.runs.len() > 1 { &run_title } else { "What happened" };
            let _ = writeln!(out, "\n{title}");
            run.write_events(&mut out, self.fault);
        }
        self.write_promises(&mut out);
        self.write_times(&mut out);
        self.write_settings(&mut out);
        let _ = write!(out, "\nResult: ");
        out.push_str(&self.verdict());
        out.push('\n');
        out
    }

    /// Writes the promises and the advice. Identical texts of several runs are written once.
    fn write_promises(&self, out: &mut String) {
        let promises = self.runs.iter().map(|run| run.promise.text.clone());
        write_distinct(out, "What was promised", promises);
        let advice = self.runs.iter().filter_map(|run| run.advice(self.fault, self.coordinated));
        write_distinct(out, "How to prevent this loss", advice);
    }

    fn write_settings(&self, out: &mut String) {
        let mut settings: Vec<String> = self.runs.iter().map(|run| run.settings.text()).collect();
        settings.dedup();
        for text in settings {
            let _ = write!(out, "\nActive settings, as the members report them\n{text}");
        }
    }

    fn verdict(&self) -> String {
        let lost: u64 =
            self.runs.iter().map(|run| run.tally.lost + run.proxy.map_or(0, |proxy| proxy.lost)).sum();
        match (self.kept(), lost) {
            (false, _) => "PROMISE BROKEN, see above".to_owned(),
            (true, 0) => "every promise kept, no acknowledged write lost".to_owned(),
            (true, _) => {
                format!("every promise kept; {} lost, which this fault allows", writes(lost, "acknowledged"))
            }
        }
    }

    /// Writes the times of the events that happened in at least one run.
    fn write_times(&self, out: &mut String) {
        let many = self.runs.len() > 1;
        let (head, unit) = if many { ("median        min        max", "ms") } else { ("ms", "") };
        let _ = writeln!(out, "\n{:<38}{head:>12} {unit}", "Times after the fault");
        let is_cluster = self.runs.iter().any(|run| run.settings.is_of_cluster());
        for (name, label, pick) in ROWS {
            let label = CLUSTER_LABELS
                .iter()
                .find(|(row, _)| is_cluster && *row == name)
                .map_or(label, |(_, label)| label);
            let values = self.values(pick);
            let Some(middle) = median(values.clone()) else {
                continue;
            };
            let _ = write!(out, "  {label:<36}{middle:>12.1}");
            if many {
                let _ = write!(out, "{:>11.1}{:>11.1}", min(&values), max(&values));
            }
            if values.len() < self.runs.len() {
                let _ = write!(out, "   in {} of {} runs", values.len(), self.runs.len());
            }
            out.push('\n');
        }
    }
}

impl Run {
    fn write_events(&self, out: &mut String, fault: Fault) {
        paragraph(out, &format!("{} {}", self.describe_fault(fault), self.describe_new_primary()));
        if let Some(note) = self.operator_note() {
            paragraph(out, &note);
        }
        paragraph(out, &format!("No write was acknowledged for {}.", format_time(self.times.gap)));
        self.write_losses(out);
        let t = &self.tally;
        if t.refused > 0 {
            paragraph(
                out,
                &format!("{} ({} executed anyway).", writes(t.refused, "refused"), t.refused_present),
            );
        }
        if t.unknown > 0 {
            let unknown = writes(t.unknown, "without a reply");
            paragraph(
                out,
                &format!("{unknown} because the connection was lost ({} executed).", t.unknown_present),
            );
        }
        if let Some(ProxiedTally { acked, errors, duplicates, lost, gap_ms }) = self.proxy {
            paragraph(
                out,
                &format!(
                    "Through the proxy: {acked} pushes, {errors} errors, {duplicates} duplicates, {lost} lost."
                ),
            );
            paragraph(out, &format!("Its clients waited for at most {}.", format_time(gap_ms)));
        }
        let nodes = if self.settings.is_of_cluster() { "nodes of the shard" } else { "nodes" };
        match &self.content {
            Some(Content { keys, digest: Some(_) }) => {
                paragraph(out, &format!("Afterwards all {nodes} have the same {keys} keys."));
            }
            Some(Content { keys, digest: None }) => {
                paragraph(out, &format!("Afterwards all {nodes} have {keys} keys."));
            }
            None => {}
        }
        if !self.errors.is_empty() {
            paragraph(out, &format!("Errors that clients received: {}", explained(&self.errors)));
        }
        for violation in self.violations() {
            paragraph(out, &format!("BROKEN: {violation}"));
        }
    }

    /// Describes the fault and the return of the old primary.
    fn describe_fault(&self, fault: Fault) -> String {
        let (node, returned) = (&self.from, self.times.returned.map(format_time));
        let returned = |what: &str| match &returned {
            Some(time) => format!("{what} after {time}"),
            None => "did not come back".to_owned(),
        };
        match fault {
            Fault::Crash => format!("The primary, {node}, was killed and {}.", returned("was started again")),
            Fault::Hang => {
                format!("The primary, {node}, was stopped (SIGSTOP) and {}.", returned("continued"))
            }
            Fault::Reboot => {
                format!(
                    "The primary, {node}, was killed, lost its data and {}.",
                    returned("was started again")
                )
            }
            Fault::CutOff => {
                let returned = returned("reconnected");
                format!(
                    "The host of the primary, {node}, was cut off from the others, with every second client on it, and {returned}."
                )
            }
            Fault::Outage => format!("All nodes were killed at once and {}.", returned("were started again")),
            Fault::FullDisk => {
                format!("The disk of the primary, {node}, was full and {}.", returned("had space again"))
            }
            Fault::Planned if self.settings.is_of_cluster() => {
                format!("A replica was asked to replace the primary, {node}.")
            }
            Fault::Planned => format!("The sentinels were asked to replace the primary, {node}."),
        }
    }

    fn describe_new_primary(&self) -> String {
        if self.from == self.to {
            format!("No other node took over: {} is still the primary.", self.to)
        } else {
            format!("{} took over.", self.to)
        }
    }

    fn write_losses(&self, out: &mut String) {
        let t = &self.tally;
        let acked = writes(t.acked, "acknowledged");
        paragraph(out, &format!("{acked}, {} of them also confirmed by a replica.", t.confirmed));
        if t.lost == 0 {
            return paragraph(out, "No acknowledged write was lost.");
        }
        let lost = writes(t.lost, "acknowledged");
        let [overall, worst] =
            [t.loss.overall, t.loss.worst_client].map(|span| format_time(span.as_secs_f64() * 1e3));
        paragraph(
            out,
            &format!(
                "Lost: {lost}, {} of them confirmed. They span {overall} ({worst} for the client that lost most).",
                t.lost_confirmed
            ),
        );
        paragraph(out, &recoverable(t));
        if let Some(sides) = &self.sides {
            let side = |t: &Tally| format!("{} of {}", t.lost, writes(t.acked, "acknowledged"));
            let (cut_off, group) = (side(&sides.cut_off), side(&sides.group));
            paragraph(
                out,
                &format!(
                    "Clients on the old primary's host lost {cut_off}; the clients elsewhere lost {group}."
                ),
            );
        }
    }
}

/// Describes how many of the lost writes are in a file.
pub(super) fn recoverable(tally: &Tally) -> String {
    match tally.recoverable {
        0 => "No node has set a lost write aside. That needs a Tanist node with persistence that still has the write."
            .to_owned(),
        count => format!("A node has set {count} of them aside in a file, from which they can be recovered."),
    }
}

pub(crate) fn writes(count: u64, what: &str) -> String {
    let noun = if count == 1 { "write" } else { "writes" };
    match what.split_once(' ') {
        None => format!("{count} {what} {noun}"),
        Some(_) => format!("{count} {noun} {what}"),
    }
}

/// Formats milliseconds with a useful precision.
pub(crate) fn format_time(ms: f64) -> String {
    match ms {
        ms if ms < 10.0 => format!("{ms:.1} ms"),
        ms if ms < 1000.0 => format!("{ms:.0} ms"),
        ms => format!("{:.1} s", ms / 1e3),
    }
}

fn write_distinct(out: &mut String, title: &str, texts: impl Iterator<Item = String>) {
    let mut texts: Vec<String> = texts.collect();
    texts.sort();
    texts.dedup();
    if !texts.is_empty() {
        let _ = writeln!(out, "\n{title}");
        texts.iter().for_each(|text| paragraph(out, text));
    }
}

/// Returns the length at which lines are broken. Those for a terminal are wrapped when they are printed.
pub(super) fn line_width() -> usize {
    tanist_admin::output::paragraph_width().limit(WIDTH)
}

/// Writes an indented paragraph with line breaks between words.
pub(crate) fn paragraph(out: &mut String, text: &str) {
    let mut column = 0;
    for word in text.split(' ') {
        if column == 0 || column + 1 + word.len() > line_width() {
            let indent = if column == 0 { "  " } else { "\n    " };
            out.push_str(indent);
            column = indent.trim_start_matches('\n').len();
        } else {
            out.push(' ');
            column += 1;
        }
        out.push_str(word);
        column += word.len();
    }
    out.push('\n');
}

fn min(values: &[f64]) -> f64 {
    values.iter().copied().fold(f64::INFINITY, f64::min)
}

fn max(values: &[f64]) -> f64 {
    values.iter().copied().fold(f64::NEG_INFINITY, f64::max)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::report::tests::report;
    use super::*;
    use crate::clients::loss::LossTime;

    /// The report with all whitespace replaced by single spaces.
    fn words(report: &Report) -> String {
        report.text().split_whitespace().collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn loss_without_a_promise_is_explained() {
        let loss =
            LossTime { overall: Duration::from_micros(2100), worst_client: Duration::from_micros(1900) };
        let tally = Tally { acked: 500, confirmed: 9, lost: 120, loss, ..Tally::default() };
        let text = words(&report(Fault::Crash, tally));
        assert!(
            text.contains("Lost: 120 acknowledged writes, 0 of them confirmed. They span 2.1 ms (1.9 ms"),
            "{text}"
        );
        assert!(text.contains("Only writes that a replica had confirmed"), "{text}");
        assert!(text.contains("How to prevent this loss Send WAIT 1 after each write"), "{text}");
        assert!(text.ends_with("120 acknowledged writes lost, which this fault allows"), "{text}");
    }

    #[test]
    fn report_shows_how_long_the_primary_was_down() {
        for (fault, expected) in [
            (Fault::Crash, "node-1, was killed and was started again after 2.5 s. node-2 took over."),
            (Fault::Hang, "node-1, was stopped (SIGSTOP) and continued after 2.5 s. node-2 took over."),
            (
                Fault::Reboot,
                "node-1, was killed, lost its data and was started again after 2.5 s. node-2 took over.",
            ),
        ] {
            let mut report = report(fault, Tally::default());
            assert!(words(&report).contains("did not come back. node-2 took over."));
            report.runs[0].times.returned = Some(2500.0);
            assert!(words(&report).contains(expected), "{}", words(&report));
        }
    }

    #[test]
    fn no_advice_without_a_loss() {
        let text = words(&report(Fault::Planned, Tally { acked: 1, ..Tally::default() }));
        assert!(text.contains("No acknowledged write was lost."), "{text}");
        assert!(!text.contains("How to prevent"), "{text}");
        assert!(text.ends_with("every promise kept, no acknowledged write lost"), "{text}");
    }

    #[test]
    fn paragraphs_wrap_between_words() {
        let mut out = String::new();
        paragraph(&mut out, "word ".repeat(50).trim_end());
        assert!(out.lines().count() == 3 && out.lines().all(|line| line.len() <= WIDTH), "{out}");
        assert_eq!(out.split_whitespace().count(), 50);
    }
}

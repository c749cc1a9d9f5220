//! Writes designs and reports for a terminal.

use std::fmt::Write as _;

use crate::design::{Conflict, Decision, Design, Host};
use crate::faults::Prediction;
use crate::report::Report;
use crate::requirements::{Input, Requirements};
use crate::rules::{Finding, Severity};
use crate::units::counted;

/// Maximum length of a line of prose.
const WIDTH: usize = 100;
/// Number of members that a finding names.
const NAMED_MEMBERS: usize = 6;

/// Where the lines of a paragraph end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Width {
    /// At about 100 columns.
    Fixed,
    /// Only at its end, for a caller that wraps it.
    Unlimited,
}

impl Width {
    /// Returns the maximum length of a line in a report whose fixed width is this.
    #[must_use]
    pub fn limit(self, fixed: usize) -> usize {
        if self == Width::Fixed { fixed } else { usize::MAX }
    }
}

/// Returns rows as aligned columns.
#[must_use]
pub fn table<const N: usize>(rows: &[[String; N]]) -> String {
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
    let widths: [usize; N] = std::array::from_fn(width);
    let line = |row: &[String; N]| {
        let cells: String =
            row.iter().zip(widths).map(|(cell, width)| format!("  {:width$}", printable(cell))).collect();
        cells.trim_end().to_owned() + "\n"
    };
    rows.iter().map(line).collect()
}

/// Returns a paragraph after a label. Its other lines are indented as far as the label reaches.
fn paragraph(width: Width, label: &str, text: &str) -> String {
    let indent = label.chars().count();
    let (mut all, mut length, mut is_code) = (label.to_owned(), indent, false);
    for word in printable(text).split(' ') {
        // A command stays on one line, so that it can be copied.
        if length > indent && length + word.chars().count() >= width.limit(WIDTH) && !is_code {
            _ = write!(all, "\n{:indent$}", "");
            length = indent;
        } else if length > indent {
            all.push(' ');
            length += 1;
        }
        all += word;
        length += word.chars().count();
        is_code ^= word.matches('`').count() % 2 == 1;
    }
    all + "\n"
}

/// Names and errors come from servers and files, and must not control the terminal.
fn printable(text: &str) -> String {
    text.replace(char::is_control, "\u{fffd}")
}

/// Returns the requirements that are checked, with a mark on the defaults.
#[must_use]
pub fn requirements(needs: &Requirements, width: Width) -> String {
    let list = |is_given: bool| {
        let inputs = Input::all().filter(|input| needs.checks(*input) && needs.is_given(*input) == is_given);
        inputs
            .map(|input| format!("{} {}", input.name(), needs.text(input)).replace(' ', "\u{a0}"))
            .collect::<Vec<_>>()
            .join(", ")
    };
    let lines = [("Required:   ", list(true)), ("By default: ", list(false))];
    let text: String = lines
        .iter()
        .filter(|(_, list)| !list.is_empty())
        .map(|(label, list)| paragraph(width, label, list))
        .collect();
    let omitted = needs.omitted_faults().map(|notice| paragraph(width, "Left out:   ", &notice));
    text.replace('\u{a0}', " ") + &omitted.unwrap_or_default()
}

impl Conflict {
    /// Returns the refusal.
    #[must_use]
    pub fn text(&self, width: Width) -> String {
        let given = self.options().filter(|option| !self.defaults.contains(option));
        let given = Vec::from_iter(given).join(", ");
        let heading = match &self.defaults[..] {
            [] => format!("These requirements conflict: {given}"),
            _ if given.is_empty() => {
                format!("Your requirements cannot be met with these defaults: {}", self.defaults.join(", "))
            }
            [one] => format!("{given} cannot be met with the default {one}, which you can change."),
            all => {
                format!("{given} cannot be met with the defaults {}, which you can change.", all.join(", "))
            }
        };
        paragraph(width, "", &heading) + &paragraph(width, "", &self.reason)
    }
}

impl Design {
    /// Returns the hosts, the choices with their reasons, and what each fault does.
    #[must_use]
    pub fn text(&self, width: Width) -> String {
        let host = |Host { name, zone, members }: &Host| {
            let member = |placed: &crate::design::Placed| match placed.shard {
                Some(shard) => format!("{} {shard}", placed.role),
                None => placed.role.to_owned(),
            };
            let zone = if zone.is_empty() { String::new() } else { format!(" in zone {zone}") };
            [format!("{name}{zone}"), members.iter().map(member).collect::<Vec<_>>().join(", ")]
        };
        let mut text = format!(
            "Design: {}\n{}",
            self.report.summary,
            table(&self.hosts.iter().map(host).collect::<Vec<_>>())
        );
        text += "\nChoices\n";
        for Decision { topic, choice, forced_by, alternative, gives_up } in &self.decisions {
            text += &paragraph(width, &format!("  {topic:13}"), choice);
            let detail = |label: &str, text: &str| paragraph(width, &format!("{:15}{label}", ""), text);
            text.extend(forced_by.iter().map(|requirement| detail("forced by: ", requirement)));
            text.extend(
                alternative
                    .iter()
                    .zip(gives_up)
                    .map(|(cheaper, price)| detail("cheaper:   ", &format!("{cheaper}. Then: {price}."))),
            );
        }
        text + "\n"
            + &faults(&self.report, width)
            + "\n"
            + &paragraph(width, "", &self.capacity.text)
            + &findings(&self.report.findings, Severity::Warning, width)
    }
}

impl Report {
    /// Returns what each fault does, whether the replicas would work, the findings, and what was not checked.
    #[must_use]
    pub fn text(&self, width: Width) -> String {
        let mut text = format!("This is {}.\n\n{}", self.summary, faults(self, width));
        if !self.doubts.is_empty() {
            let rules = Vec::from_iter(self.doubts.iter().copied()).join(", ");
            text +=
                &paragraph(width, "", &format!("A fault can be worse than that until you resolve: {rules}."));
        }
        let (able, unable): (Vec<_>, Vec<_>) =
            self.replicas.iter().partition(|replica| replica.obstacles.is_empty());
        if !self.replicas.is_empty() {
            _ = writeln!(
                text,
                "\n{} of {} would work as the primary.",
                able.len(),
                counted(self.replicas.len(), "replica")
            );
            text += &table(
                &unable
                    .iter()
                    .map(|replica| {
                        [replica.name.clone(), format!("would not: {}", replica.obstacles.join(", "))]
                    })
                    .collect::<Vec<_>>(),
            );
        }
        if !self.precautions.is_empty() {
            text += "\nBefore you apply a fix\n";
            text.extend(self.precautions.iter().map(|step| paragraph(width, "  - ", step)));
        }
        text += &findings(&self.findings, Severity::Note, width);
        if !self.unchecked.is_empty() {
            text += "\nNot checked\n";
            text.extend(self.unchecked.iter().map(|gap| paragraph(width, "  - ", gap)));
        }
        text
    }
}

fn faults(Report { faults: predictions, consequences, doubts, .. }: &Report, width: Width) -> String {
    let has_requirements = predictions.iter().any(|seen| seen.is_required);
    let row = |seen: &Prediction| {
        let verdict = match (seen.is_missed, seen.is_required) {
            (true, _) => "MISSED",
            (_, true) if doubts.is_empty() => "met",
            (_, true) => "in doubt",
            _ if has_requirements => "not required",
            _ => "",
        };
        [seen.description.clone(), seen.loss.to_string(), seen.downtime.to_string(), verdict.to_owned()]
    };
    let head = ["fault", "worst loss", "worst downtime", ""].map(str::to_owned);
    "Faults\n".to_owned()
        + &table(&[head].into_iter().chain(predictions.iter().map(row)).collect::<Vec<_>>())
        + &consequences.iter().map(|text| paragraph(width, "  - ", text)).collect::<String>()
}

fn findings(all: &[Finding], least: Severity, width: Width) -> String {
    let one = |(index, finding): (usize, &Finding)| {
        let results = all.iter().filter(|other| other.cause == Some(index));
        let results =
            results.map(|result| ("also:     ", format!("{} ({}).", result.clause(|_| false), result.rule)));
        let severity = format!("{:?}", finding.severity).to_lowercase();
        let mut members = finding.members.iter().take(NAMED_MEMBERS).cloned().collect::<Vec<_>>().join(", ");
        if let more @ 1.. = finding.members.len().saturating_sub(NAMED_MEMBERS) {
            _ = write!(members, " and {more} more");
        }
        let facts = [
            ("missed:   ", finding.requirement.clone().unwrap_or_default()),
            ("on:       ", members),
            ("evidence: ", format!("{}.", finding.evidence.trim_end_matches('.'))),
        ];
        let advice = [
            ("why:      ", finding.reason.to_owned()),
            ("fix:      ", finding.fix.clone()),
            ("manual:   ", format!("docs/{}", finding.manual)),
        ];
        let lines = (facts.into_iter().chain(results).chain(advice))
            .filter(|(_, text)| !text.is_empty())
            .map(|(label, text)| paragraph(width, &format!("  {label}"), &text));
        format!("\n{severity}: {}\n{}", finding.rule, lines.collect::<String>())
    };
    all.iter().enumerate().filter(|(_, one)| one.severity >= least && one.cause.is_none()).map(one).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paragraph_keeps_commands_whole_and_drops_control_characters() {
        let text = paragraph(Width::Fixed, "- ", &format!("{} `a b c d e f` \u{1b}[2J", "x".repeat(92)));
        assert_eq!(text, format!("- {} `a b c d e f`\n  \u{fffd}[2J\n", "x".repeat(92)));
    }
}

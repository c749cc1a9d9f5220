//! The table with which a run ends.

use std::time::Duration;

use super::parts::Part;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Passed,
    Failed(String),
    /// The step cannot run on this machine, for this reason.
    Skipped(String),
}

/// The result of a step.
pub(super) struct Row {
    pub(super) part: &'static str,
    pub(super) step: &'static str,
    pub(super) outcome: Outcome,
    pub(super) elapsed: Option<Duration>,
    /// Of the processes that the step has waited for, which leaves out detached servers.
    pub(super) processor: Option<Duration>,
}

impl Row {
    pub(super) fn untimed(part: &Part, step: &'static str, outcome: Outcome) -> Row {
        Row { part: part.name, step, outcome, elapsed: None, processor: None }
    }

    pub(super) fn line(&self) -> String {
        let result = match &self.outcome {
            Outcome::Passed => "passed".to_owned(),
            Outcome::Failed(why) => format!("FAILED: {why}"),
            Outcome::Skipped(why) => format!("cannot run: {why}"),
        };
        line([self.part, self.step, &minutes(self.elapsed), &minutes(self.processor), &result])
    }
}

/// Returns the table, and a last line with the numbers of steps.
pub(super) fn table(rows: &[Row], elapsed: Duration) -> String {
    let processor = rows.iter().filter_map(|row| row.processor).sum();
    let passed = rows.iter().filter(|row| row.outcome == Outcome::Passed).count();
    let skipped = rows.iter().filter(|row| matches!(row.outcome, Outcome::Skipped(_))).count();
    let mut lines = vec![line(["part", "step", "time", "CPU", "result"])];
    lines.extend(rows.iter().map(Row::line));
    lines.push(line(["total", "", &minutes(Some(elapsed)), &minutes(Some(processor)), ""]));
    lines.push(format!("\n{passed} passed, {} failed, {skipped} skipped", rows.len() - passed - skipped));
    lines.join("\n")
}

fn line([part, step, elapsed, processor, result]: [&str; 5]) -> String {
    format!("{part:<11} {step:<25} {elapsed:>6} {processor:>6}  {result}").trim_end().to_owned()
}

fn minutes(time: Option<Duration>) -> String {
    time.map_or_else(|| "-".into(), |time| format!("{}:{:02}", time.as_secs() / 60, time.as_secs() % 60))
}

#[cfg(test)]
mod tests {
    use super::super::parts::BUILDS;
    use super::*;

    #[test]
    fn table_has_times_reasons_and_counts() {
        let time = Some(Duration::from_secs(65));
        let rows = [
            Row { elapsed: time, processor: time, ..Row::untimed(&BUILDS, "a", Outcome::Passed) },
            Row::untimed(&BUILDS, "b", Outcome::Failed("timed out".into())),
            Row::untimed(&BUILDS, "c", Outcome::Skipped("needs root".into())),
        ];
        assert_eq!(
            table(&rows, Duration::from_secs(70)).split_whitespace().collect::<Vec<_>>().join(" "),
            "part step time CPU result build a 1:05 1:05 passed build b - - FAILED: timed out \
             build c - - cannot run: needs root total 1:10 1:05 1 passed, 1 failed, 1 skipped"
        );
    }
}

//! `.ci/run`: the gate, and the parts of the full run.
//!
//! `parts` lists the steps, `schedule` decides which of them run together, `process` runs one, and `report` prints the
//! table. A failure stops only the steps that need its result.

mod parts;
mod process;
mod report;
mod schedule;

use std::io::{self, ErrorKind, Write};
use std::process::ExitCode;
use std::time::Instant;

use anyhow::{Result, ensure};
use clap::Args;
use clap::builder::PossibleValuesParser;

use parts::{BUILDS, PARTS, Part, Tier};
use process::{CANNOT_RUN, Job, Workspace};
use report::{Outcome, Row};

#[derive(Args, Debug)]
pub(crate) struct Ci {
    /// Run all parts, and not only those of the gate
    #[arg(long)]
    full: bool,
    /// Run only these parts
    #[arg(value_name = "PART", value_parser = PossibleValuesParser::new(PARTS.iter().map(|part| part.name)))]
    parts: Vec<String>,
    /// Print the commands instead of running them
    #[arg(long)]
    list: bool,
}

impl Ci {
    /// Runs the selected parts and prints the table. Fails if a step has failed. Returns 77 if one could not run.
    pub(crate) fn run(&self) -> Result<ExitCode> {
        if self.list {
            // A reader such as `head` may close the pipe early.
            return match self.write_commands(&mut io::stdout()) {
                Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(error.into()),
                _ => Ok(ExitCode::SUCCESS),
            };
        }
        let (start, workspace) = (Instant::now(), Workspace::prepare()?);
        let (mut rows, mut tests) = (Vec::new(), Vec::new());
        for part in self.selected() {
            match workspace.install(part) {
                Ok(tools) => {
                    tests.extend(part.steps.iter().map(|step| Job { part, step, tools: tools.clone() }))
                }
                Err(row) => rows.push(row),
            }
        }
        rows.extend(schedule::run(&with_builds(tests), |job| workspace.run(job)));
        println!("\n{}", report::table(&rows, start.elapsed()));
        let has_failed = rows.iter().any(|row: &Row| matches!(row.outcome, Outcome::Failed(_)));
        ensure!(!has_failed, "the output of each step is in {}", workspace.logs().display());
        let is_complete = rows.iter().all(|row| row.outcome == Outcome::Passed);
        Ok(if is_complete { ExitCode::SUCCESS } else { ExitCode::from(CANNOT_RUN as u8) })
    }

    fn write_commands(&self, out: &mut impl Write) -> io::Result<()> {
        for part in self.selected() {
            for step in part.steps {
                writeln!(out, "{:<11} {}", part.name, part.command(step))?;
            }
        }
        Ok(())
    }

    fn selected(&self) -> impl Iterator<Item = &'static Part> {
        PARTS.iter().filter(|part| match &self.parts[..] {
            [] => self.full || part.tier == Tier::Gate,
            names => names.iter().any(|name| name == part.name),
        })
    }
}

/// Puts the builds that these jobs need before them.
fn with_builds(mut jobs: Vec<Job>) -> Vec<Job> {
    // A build only needs earlier ones.
    for step in BUILDS.steps.iter().rev() {
        if jobs.iter().any(|job| job.part.needs(job.step, step)) {
            jobs.insert(0, Job { part: &BUILDS, step, tools: Vec::new() });
        }
    }
    jobs
}

#[cfg(test)]
mod tests {
    use super::*;

    fn builds(full: bool, parts: &[&str]) -> Vec<&'static str> {
        let ci = Ci { full, parts: parts.iter().map(|name| name.to_string()).collect(), list: false };
        let jobs = ci
            .selected()
            .flat_map(|part| part.steps.iter().map(move |step| Job { part, step, tools: vec![] }));
        with_builds(jobs.collect())
            .iter()
            .filter(|job| job.part.name == "build")
            .map(|job| job.step.name)
            .collect()
    }

    #[test]
    fn only_the_needed_programs_are_built() {
        assert_eq!(builds(false, &[]), ["debug"]);
        assert_eq!(builds(false, &["lints"]), [""; 0]);
        assert_eq!(builds(true, &["packages"]), ["shipped", "packages"]);
        assert_eq!(builds(true, &["tests", "sanitizer"]), ["debug", "sanitized"]);
        assert_eq!(builds(true, &["cluster"]), ["shipped"]);
        assert_eq!(builds(true, &["assertions"]), ["debug"]);
        assert_eq!(builds(true, &[]).len(), BUILDS.steps.len());
    }
}

//! Runs steps that only compute in the processor time that other steps leave idle.

use std::io::{self, Write};
use std::path::Path;
use std::process::{Command, Output};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use xtask::shell::root;

/// A program that runs with the lowest priority. Its result must not depend on how fast it runs.
pub(crate) struct IdleStep {
    name: &'static str,
    command: Command,
}

/// A step that has ended.
struct Ended {
    name: &'static str,
    output: io::Result<Output>,
    duration: Duration,
}

impl IdleStep {
    pub(crate) fn new(name: &'static str, program: &Path, args: &[&str]) -> IdleStep {
        let mut command = Command::new("chrt");
        command.current_dir(root()).args(["--idle", "0"]).arg(program).args(args);
        IdleStep { name, command }
    }

    fn run(mut self) -> Ended {
        let start = Instant::now();
        let output = self.command.output();
        // If the run exceeds its time, these lines show which step was still running.
        println!("== {} has ended in the background", self.name);
        Ended { name: self.name, output, duration: start.elapsed() }
    }
}

impl Ended {
    /// Prints the step's output. Returns an error if it has failed.
    fn report(self) -> Result<()> {
        let Ended { name, output, duration } = self;
        println!("== {name}");
        let output = output.context("cannot run chrt")?;
        io::stderr().write_all(&output.stderr)?;
        io::stdout().write_all(&output.stdout)?;
        ensure!(output.status.success(), "{name}: {}", output.status);
        println!("== {name}: {:.1} s, beside other steps", duration.as_secs_f64());
        Ok(())
    }
}

/// Runs the steps one after the other while `main` runs. They print afterwards, and only if `main` has passed, so the
/// output ends with the first failure. Once `main` has failed, no further step begins.
pub(crate) fn run_beside(
    steps: impl IntoIterator<Item = IdleStep> + Send,
    main: impl FnOnce() -> Result<()>,
) -> Result<()> {
    let (has_failed, mut ended) = (AtomicBool::new(false), Vec::new());
    std::thread::scope(|scope| {
        let is_needed = |_: &IdleStep| !has_failed.load(Ordering::Relaxed);
        let ended = &mut ended;
        scope.spawn(move || ended.extend(steps.into_iter().take_while(is_needed).map(IdleStep::run)));
        main().inspect_err(|_| has_failed.store(true, Ordering::Relaxed))
    })?;
    ended.into_iter().try_for_each(Ended::report)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step(name: &'static str, status: &str) -> IdleStep {
        IdleStep::new(name, Path::new("sh"), &["-c", &format!("exit {status}")])
    }

    #[test]
    fn failure_on_either_side_fails_the_run() {
        assert!(run_beside([step("first", "0"), step("second", "0")], || Ok(())).is_ok());
        let idle = run_beside([step("first", "0"), step("second", "3")], || Ok(()));
        assert_eq!(idle.unwrap_err().to_string(), "second: exit status: 3");
        let main = run_beside([step("first", "0")], || anyhow::bail!("main"));
        assert_eq!(main.unwrap_err().to_string(), "main");
    }
}

//! Runs the command of a step, and keeps its output in a file.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::Result;
use xtask::shell::{root, target_dir};

use super::parts::{Load, Part, Step, Tier};
use super::report::{Outcome, Row};

/// The exit status of a command that cannot run on this machine.
pub(super) const CANNOT_RUN: i32 = 77;
/// The exit status of `timeout` when it has ended a command.
const TIMED_OUT: i32 = 124;
/// Ends a step that hangs, so that the others and the table still follow.
const STEP_TIMEOUT: &str = "45m";
/// The same for a step that only gets idle time.
const IDLE_STEP_TIMEOUT: &str = "3h";

/// Variables with the paths of the tools of a part.
pub(super) type Tools = Vec<(String, String)>;

/// A step that is ready to run.
pub(super) struct Job {
    pub(super) part: &'static Part,
    pub(super) step: &'static Step,
    pub(super) tools: Tools,
}

/// The directory with the programs and logs of a run.
pub(super) struct Workspace(PathBuf);

impl Workspace {
    /// Removes the files of the previous run, so that no step can test an outdated program.
    pub(super) fn prepare() -> Result<Workspace> {
        let workspace = Workspace(std::path::absolute(target_dir().join("ci"))?);
        if workspace.0.exists() {
            fs::remove_dir_all(&workspace.0)?;
        }
        fs::create_dir_all(workspace.logs())?;
        // The builds replace the file of this program.
        fs::copy(std::env::current_exe()?, workspace.0.join("xtask"))?;
        Ok(workspace)
    }

    pub(super) fn logs(&self) -> PathBuf {
        self.0.join("logs")
    }

    /// Installs the tools of a part. Returns their variables, or the row that replaces the steps of the part.
    pub(super) fn install(&self, part: &Part) -> Result<Tools, Row> {
        println!("== {}: tools", part.name);
        let row = |outcome| Row::untimed(part, "tools", outcome);
        let output = Command::new(root().join(".ci/install")).arg(part.name).output();
        let output = output.map_err(|error| row(Outcome::Failed(error.to_string())))?;
        let (variables, messages) =
            (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        if !output.status.success() {
            print!("{messages}");
            return Err(row(outcome(part.tier, output.status, &messages)));
        }
        let pairs = variables.lines().filter_map(|line| line.split_once('='));
        Ok(pairs.map(|(name, value)| (name.into(), value.into())).collect())
    }

    /// Runs a job and prints its row, after its output if it has failed.
    pub(super) fn run(&self, job: &Job) -> Row {
        println!("== {}: {}", job.part.name, job.step.name);
        let failed = |error| Row::untimed(job.part, job.step.name, Outcome::Failed(format!("{error:#}")));
        let row = self.try_run(job).unwrap_or_else(failed);
        println!("{}", row.line());
        row
    }

    fn try_run(&self, job: &Job) -> Result<Row> {
        let name = format!("{} {}", job.part.name, job.step.name).replace([',', '.'], "").replace(' ', "-");
        let (log, times) =
            (self.logs().join(&name).with_extension("log"), self.0.join(name).with_extension("times"));
        let (file, start) = (File::create(&log)?, Instant::now());
        let status =
            self.command(job).env("TIMES", &times).stdout(file.try_clone()?).stderr(file).status()?;
        let output = String::from_utf8_lossy(&fs::read(log)?).into_owned();
        let outcome = outcome(job.part.tier, status, &output);
        if let Outcome::Failed(_) = outcome {
            println!("$ {}\n{output}", job.part.command(job.step));
        }
        let processor = fs::read_to_string(times).ok().and_then(|times| processor_time(&times));
        Ok(Row {
            elapsed: Some(start.elapsed()),
            processor,
            ..Row::untimed(job.part, job.step.name, outcome)
        })
    }

    fn command(&self, job: &Job) -> Command {
        // `timeout` starts a process group, which Ctrl-C does not reach. The end of this program interrupts it instead.
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "INT", "timeout", "--signal", "INT", "--kill-after", "30s"]);
        match job.step.load {
            Load::Computes => command.args([IDLE_STEP_TIMEOUT, "chrt", "--idle", "0"]),
            Load::Listens | Load::Isolated => command.arg(STEP_TIMEOUT),
        };
        // With an empty IFS, paths with spaces need no quotes.
        let script = format!("IFS=; trap 'LC_ALL=C; times >\"$TIMES\"' EXIT; {}", job.part.command(job.step));
        command.args(["bash", "-euo", "pipefail", "-c", &script]).current_dir(root()).stdin(Stdio::null());
        command.env("CARGO_TARGET_DIR", target_dir());
        command.env("BUILT", &self.0).env("XTASK", self.0.join("xtask")).envs(job.tools.iter().cloned());
        command
    }
}

fn outcome(tier: Tier, status: ExitStatus, output: &str) -> Outcome {
    let reason = || output.trim_end().lines().last().unwrap_or_default().to_owned();
    match (status.code(), tier) {
        (Some(0), _) => Outcome::Passed,
        (Some(CANNOT_RUN), Tier::Full) => Outcome::Skipped(reason()),
        (Some(CANNOT_RUN), Tier::Gate) => Outcome::Failed(reason()),
        (Some(TIMED_OUT), _) => Outcome::Failed("timed out".into()),
        _ => Outcome::Failed(status.to_string()),
    }
}

/// Returns the sum of the output of `times`, whose words look like `1m2.345s`.
fn processor_time(times: &str) -> Option<Duration> {
    let parse = |word: &str| {
        let (minutes, seconds) = word.strip_suffix('s')?.split_once('m')?;
        Duration::try_from_secs_f64(minutes.parse::<f64>().ok()? * 60.0 + seconds.parse::<f64>().ok()?).ok()
    };
    times.split_whitespace().map(parse).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exit_status_decides_the_outcome_and_the_gate_is_never_skipped() {
        let workspace = Workspace(std::env::temp_dir().join(format!("tanist ci {}", std::process::id())));
        fs::create_dir_all(workspace.logs()).unwrap();
        let run = |tier, command| {
            let part = Box::leak(Box::new(Part { name: "part", tier, tested: "", steps: &[] }));
            let step = Box::leak(Box::new(Step::new("step", Load::Isolated, command)));
            workspace.run(&Job { part, step, tools: vec![("TOOL".into(), "test".into())] }).outcome
        };
        assert_eq!(run(Tier::Gate, "$TOOL -d $BUILT/logs"), Outcome::Passed);
        assert_eq!(
            run(Tier::Full, "for c in false true; do $c; done"),
            Outcome::Failed("exit status: 1".into())
        );
        let skip = "echo first; echo needs root >&2; exit 77";
        assert_eq!(run(Tier::Full, skip), Outcome::Skipped("needs root".into()));
        assert_eq!(run(Tier::Gate, skip), Outcome::Failed("needs root".into()));
        fs::remove_dir_all(&workspace.0).unwrap();
    }

    #[test]
    fn times_of_the_shell_and_its_children_are_added() {
        assert_eq!(processor_time("0m0.500s 0m0.500s\n2m1.000s 0m3.000s\n"), Some(Duration::from_secs(125)));
    }
}

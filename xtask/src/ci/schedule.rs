//! Starts each job as soon as its builds have ended and the machine has capacity for it.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::mpsc;

use super::parts::Load;
use super::process::Job;
use super::report::{Outcome, Row};

/// Maximum number of jobs beside the one that computes. With more, their servers would miss their own timeouts.
const MAX_WAITING_JOBS: usize = 2;

enum State {
    Queued,
    Running,
    Ended(Row),
}

/// Runs all jobs with `execute`, earlier ones first. Returns their rows in the same order.
pub(super) fn run(jobs: &[Job], execute: impl Fn(&Job) -> Row + Sync) -> Vec<Row> {
    let mut states: Vec<State> = jobs.iter().map(|_| State::Queued).collect();
    let (sender, ended) = mpsc::channel();
    std::thread::scope(|scope| {
        loop {
            for (index, job) in jobs.iter().enumerate() {
                let State::Queued = states[index] else { continue };
                states[index] = next_state(job, jobs, &states);
                if let State::Running = states[index] {
                    let (sender, execute) = (&sender, &execute);
                    scope
                        .spawn(move || sender.send((index, catch_unwind(AssertUnwindSafe(|| execute(job))))));
                }
            }
            if !states.iter().any(|state| matches!(state, State::Running)) {
                break;
            }
            let (index, row) = ended.recv().expect("the sender outlives the loop");
            states[index] = State::Ended(row.unwrap_or_else(|panic| resume_unwind(panic)));
        }
    });
    let row = |state| match state {
        State::Ended(row) => row,
        _ => unreachable!("a job only needs earlier ones"),
    };
    states.into_iter().map(row).collect()
}

/// Returns the state that a queued job enters now.
fn next_state(job: &Job, jobs: &[Job], states: &[State]) -> State {
    for (build, state) in jobs.iter().zip(states).filter(|(other, _)| job.part.needs(job.step, other.step)) {
        let State::Ended(row) = state else { return State::Queued };
        let outcome = match &row.outcome {
            Outcome::Passed => continue,
            Outcome::Skipped(reason) => Outcome::Skipped(reason.clone()),
            Outcome::Failed(_) => Outcome::Failed(format!("needs the build `{}`", build.step.name)),
        };
        return State::Ended(Row::untimed(job.part, job.step.name, outcome));
    }
    let running = |load: Load| {
        let is_counted =
            |(job, state): &(&Job, &State)| job.step.load == load && matches!(state, State::Running);
        jobs.iter().zip(states).filter(is_counted).count()
    };
    let has_capacity = running(Load::Listens) + running(Load::Isolated) < MAX_WAITING_JOBS;
    let may_start = match job.step.load {
        Load::Computes => running(Load::Computes) == 0,
        Load::Listens => has_capacity && running(Load::Listens) == 0,
        Load::Isolated => has_capacity,
    };
    if may_start { State::Running } else { State::Queued }
}

#[cfg(test)]
mod tests {
    use super::super::parts::{BUILDS, Step};
    use super::*;

    fn job(name: &'static str, load: Load, command: &'static str) -> Job {
        Job { part: &BUILDS, step: Box::leak(Box::new(Step::new(name, load, command))), tools: Vec::new() }
    }

    #[test]
    fn failure_stops_only_the_jobs_that_need_it() {
        let jobs = [
            job("bad", Load::Computes, ""),
            job("good", Load::Computes, ""),
            job("first", Load::Listens, "$BUILT/good/x $BUILT/bad/x"),
            job("second", Load::Listens, "$BUILT/good/x"),
        ];
        let failed = |why: &str| Outcome::Failed(why.into());
        let rows = run(&jobs, |job| {
            Row::untimed(
                job.part,
                job.step.name,
                if job.step.name == "bad" { failed("") } else { Outcome::Passed },
            )
        });
        let outcomes: Vec<_> = rows.into_iter().map(|row| row.outcome).collect();
        assert_eq!(outcomes, [failed(""), Outcome::Passed, failed("needs the build `bad`"), Outcome::Passed]);
    }

    #[test]
    #[should_panic(expected = "broken pipe")]
    fn panic_in_a_job_ends_the_run() {
        run(&[job("a", Load::Isolated, "")], |_| panic!("broken pipe"));
    }

    #[test]
    fn jobs_wait_for_ports_cores_and_builds() {
        use Load::{Computes, Isolated, Listens};
        let starts = |load, command, running: &[Load]| {
            let (jobs, states): (Vec<_>, Vec<_>) =
                running.iter().map(|l| (job("a", *l, ""), State::Running)).unzip();
            matches!(next_state(&job("b", load, command), &jobs, &states), State::Running)
        };
        assert!(starts(Listens, "", &[Computes, Isolated]) && starts(Computes, "", &[Listens, Isolated]));
        assert!(!starts(Listens, "", &[Listens]) && !starts(Computes, "", &[Computes]));
        assert!(!starts(Isolated, "", &[Listens, Isolated]));
        assert!(!starts(Isolated, "$BUILT/a/x", &[Computes]));
    }
}

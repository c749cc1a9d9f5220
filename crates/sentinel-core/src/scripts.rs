//! Notification and reconfiguration scripts: run in order, killed after a timeout, and repeated if they fail
//! with exit status 1 (not with 2 or more).

use crate::{Level, Output, ScriptEnd, ScriptId, Sentinel, timing};
use std::collections::BTreeMap;
use tanist_types::Mono;

/// Returns the error if the script of this setting is not executable.
pub fn unusable_script(setting: &str) -> Option<&'static str> {
    match setting {
        "notification-script" => Some("Notification script seems non existing or non executable"),
        "client-reconfig-script" => {
            Some("Client reconfiguration script seems non existing or non executable")
        }
        _ => None,
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    Waiting { until: Mono },
    Running { since: Mono, killed: bool, pid: u32 },
}

/// A queued or running script.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Job {
    path: String,
    args: Vec<String>,
    tries: u32,
    state: State,
}

/// All queued and running scripts, oldest first.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Scripts {
    jobs: BTreeMap<ScriptId, Job>,
    next: u64,
}

/// Maximum number of times a failing script is run, as in Redis.
const MAX_TRIES: u32 = 10;

/// One entry of `SENTINEL PENDING-SCRIPTS`.
pub(crate) struct Pending<'a> {
    pub(crate) argv: Vec<&'a str>,
    pub(crate) running: bool,
    pub(crate) pid: u32,
    pub(crate) run_ms: u64,
    pub(crate) wait_ms: u64,
    pub(crate) tries: u32,
}

impl Scripts {
    /// Returns all scripts.
    pub(crate) fn pending(&self, now: Mono) -> Vec<Pending<'_>> {
        let describe = |job: &'_ Job| {
            let (running, pid, run_ms, wait_ms) = match job.state {
                State::Running { since, pid, .. } => (true, pid, now.since(since).as_millis() as u64, 0),
                State::Waiting { until } => (false, 0, 0, until.since(now).as_millis() as u64),
            };
            (running, pid, run_ms, wait_ms)
        };
        self.jobs
            .values()
            .map(|job| {
                let (running, pid, run_ms, wait_ms) = describe(job);
                let argv = std::iter::once(&job.path).chain(&job.args).map(String::as_str).collect();
                Pending { argv, running, pid, run_ms, wait_ms, tries: job.tries }
            })
            .collect()
    }

    /// Returns the number of running scripts.
    pub(crate) fn running(&self) -> usize {
        self.jobs.values().filter(|j| matches!(j.state, State::Running { .. })).count()
    }

    /// Returns the number of queued and running scripts.
    pub(crate) fn len(&self) -> usize {
        self.jobs.len()
    }

    /// Returns when a script is due to be started or killed.
    pub(crate) fn deadline(&self, max_runtime: std::time::Duration) -> Option<Mono> {
        let may_start = self.running() < timing::MAX_RUNNING_SCRIPTS;
        self.jobs
            .values()
            .filter_map(|j| match j.state {
                State::Waiting { until } => may_start.then_some(until),
                State::Running { since, killed, .. } => (!killed).then_some(since + max_runtime),
            })
            .min()
    }
}

impl Sentinel {
    /// Queues a script. If there are too many, the oldest queued one is dropped.
    pub(crate) fn schedule_script(&mut self, path: String, args: Vec<String>) {
        let scripts = &mut self.scripts;
        if scripts.jobs.len() >= timing::MAX_SCRIPTS {
            let waiting = scripts
                .jobs
                .iter()
                .find(|(_, j)| matches!(j.state, State::Waiting { .. }))
                .map(|(id, _)| *id);
            match waiting {
                Some(id) => scripts.jobs.remove(&id),
                None => return,
            };
        }
        let id = ScriptId(scripts.next);
        scripts.next += 1;
        let state = State::Waiting { until: self.now.mono };
        scripts.jobs.insert(id, Job { path, args, tries: 0, state });
    }

    /// Starts queued scripts, and kills those that run too long.
    pub(crate) fn run_scripts(&mut self) {
        let now = self.now.mono;
        let max_runtime = self.timing.script_max_runtime;
        let mut free = timing::MAX_RUNNING_SCRIPTS - self.scripts.running();
        let mut timed_out = Vec::new();
        for (id, job) in &mut self.scripts.jobs {
            match job.state {
                State::Waiting { until } if until <= now && free > 0 => {
                    free -= 1;
                    job.tries += 1;
                    job.state = State::Running { since: now, killed: false, pid: 0 };
                    self.out.push(Output::RunScript {
                        script: *id,
                        path: job.path.clone(),
                        args: job.args.clone(),
                    });
                }
                State::Running { since, killed: false, pid } if now.since(since) >= max_runtime => {
                    job.state = State::Running { since, killed: true, pid };
                    self.out.push(Output::KillScript { script: *id });
                    timed_out.push(format!("{} {pid}", job.path));
                }
                _ => {}
            }
        }
        for script in timed_out {
            self.event_text(None, Level::Warning, "-script-timeout", &script);
        }
    }

    /// Stores the process id of a script.
    pub(crate) fn script_started(&mut self, script: ScriptId, process: u32) {
        if let Some(State::Running { pid, .. }) = self.scripts.jobs.get_mut(&script).map(|job| &mut job.state)
        {
            *pid = process;
        }
    }

    /// Handles the end of a script: removes it, or schedules another attempt.
    pub(crate) fn script_ended(&mut self, script: ScriptId, end: ScriptEnd) {
        let delay = self.timing.script_retry_delay;
        let Some(job) = self.scripts.jobs.get_mut(&script) else { return };
        let again = matches!(end, ScriptEnd::Signaled(_) | ScriptEnd::Exited(1)) && job.tries < MAX_TRIES;
        if again {
            let wait = delay.saturating_mul(1 << (job.tries - 1).min(16));
            job.state = State::Waiting { until: self.now.mono + wait };
            return;
        }
        let Some(job) = self.scripts.jobs.remove(&script) else { return };
        match end {
            ScriptEnd::Exited(0) => {}
            ScriptEnd::Exited(status) => {
                self.event_text(None, Level::Warning, "-script-error", &format!("{} 0 {status}", job.path));
            }
            ScriptEnd::Signaled(signal) => {
                self.event_text(None, Level::Warning, "-script-error", &format!("{} {signal} 0", job.path));
            }
            ScriptEnd::NotStarted => {
                // The exit status in Redis if the script cannot be executed.
                self.event_text(None, Level::Warning, "-script-error", &format!("{} 0 2", job.path));
            }
        }
    }
}

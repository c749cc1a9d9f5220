//! What the measurements of losses and failover times share: the compared programs and their drills.
//!
//! With `--tanist`, they print only their table to the standard output, and `cargo xtask figures` publishes it.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::thread;

use anyhow::{Context, Result, ensure};
use clap::Args;
use serde_json::Value;
use xtask::shell::shipped_binary;

/// Options of a measurement that compares Tanist with other servers.
#[derive(Args, Debug)]
pub(crate) struct Comparison {
    /// Server of a peer, with its sentinel in the same directory. Can be repeated
    #[arg(long, value_name = "PATH", default_value = "/usr/bin/redis-server")]
    peer: Vec<PathBuf>,
    /// Tanist program [default: the release build]
    #[arg(long, value_name = "PATH")]
    tanist: Option<PathBuf>,
    /// Number of groups that are measured at the same time
    #[arg(long, default_value_t = 1)]
    side_by_side: usize,
}

/// A compared server.
pub(crate) struct Contender {
    /// For the names of files.
    pub(crate) name: String,
    /// The options of a drill that select its programs.
    args: Vec<String>,
}

impl Contender {
    pub(crate) fn is_tanist(&self) -> bool {
        self.args.is_empty()
    }

    /// Runs a command of `tanist` with this server. Returns its JSON report.
    pub(crate) fn measure(&self, tanist: &Path, args: &[&str]) -> Result<Value> {
        let mut command = Command::new(tanist);
        let output = command.args(args).arg("--json").args(&self.args).stderr(Stdio::inherit()).output()?;
        // The exit status is also 1 if writes were lost, which is a result.
        serde_json::from_slice(&output.stdout)
            .with_context(|| format!("{} ended with {} and no result", tanist.display(), output.status))
    }
}

impl Comparison {
    /// Returns the Tanist program; builds it if none was given.
    pub(crate) fn tanist(&self) -> Result<PathBuf> {
        self.tanist.clone().map_or_else(shipped_binary, Ok)
    }

    /// Returns Tanist, then the peers.
    pub(crate) fn contenders(&self) -> Result<Vec<Contender>> {
        let mut contenders = vec![Contender { name: "tanist".to_owned(), args: Vec::new() }];
        for server in &self.peer {
            let file = server.file_name().and_then(|name| name.to_str()).context("a peer needs a name")?;
            let name = file.trim_end_matches("-server").to_owned();
            let sentinel = server.with_file_name(format!("{name}-sentinel"));
            ensure!(sentinel.exists(), "{} is missing", sentinel.display());
            let (server, sentinel) = (server.display().to_string(), sentinel.display().to_string());
            let args = ["--server-bin", &server, "--sentinel-bin", &sentinel].map(str::to_owned).to_vec();
            contenders.push(Contender { name, args });
        }
        Ok(contenders)
    }

    /// Runs `measure` for each job, several at the same time. Returns the results in the order of the jobs.
    pub(crate) fn run_all<J: Sync, R: Send>(
        &self,
        jobs: &[J],
        measure: impl Fn(&J) -> Result<R> + Sync,
    ) -> Result<Vec<R>> {
        let waiting = Mutex::new(jobs.iter().enumerate());
        let next = || waiting.lock().unwrap_or_else(PoisonError::into_inner).next();
        let work = || -> Result<Vec<(usize, R)>> {
            std::iter::from_fn(next).map(|(i, job)| Ok((i, measure(job)?))).collect()
        };
        let done: Vec<Vec<(usize, R)>> = thread::scope(|scope| {
            let workers: Vec<_> = (0..self.side_by_side.max(1)).map(|_| scope.spawn(work)).collect();
            workers.into_iter().map(|worker| worker.join().expect("no worker panics")).collect::<Result<_>>()
        })?;
        let mut done: Vec<(usize, R)> = done.into_iter().flatten().collect();
        done.sort_by_key(|(i, _)| *i);
        Ok(done.into_iter().map(|(_, result)| result).collect())
    }

    /// Prints the table, and below it this note and the number of simultaneous groups.
    pub(crate) fn print(&self, table: &str, note: &str) {
        println!("{table}\n{note} Up to {} groups ran at a time.", self.side_by_side);
    }
}

/// Formats a time for a table.
pub(crate) fn time(milliseconds: f64) -> String {
    if milliseconds < 1000.0 {
        format!("{milliseconds:.0} ms")
    } else {
        format!("{:.1} s", milliseconds / 1000.0)
    }
}

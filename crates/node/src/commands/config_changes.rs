//! Changes of `CONFIG SET` that cannot take effect at once. They run one after the other, and their clients wait.
//!
//! - A change that can fail outside of the node is applied by the shell first. Other clients may change other directives
//!   meanwhile, so a change is kept as its names and values, and is applied to the configuration of the moment.
//! - A change that the start depends on waits for the end of the start.
//! - A change that weakens what a reply promises waits until the replies to earlier commands have left. Commands for
//!   data wait with it. After [`DRAIN_TIME`] it takes effect anyway, and those replies are never sent.

use crate::config_changes::{Change, Stage};
use crate::error::Error;
use crate::node::Node;
use crate::output::{Output, Outputs};
use std::time::Duration;
use tanist_config::choice::{AppendFsync, QuorumCommit};
use tanist_config::{CheckedSet, ServerConfig, SetError};
use tanist_types::Now;

/// How long a change waits for the replies to earlier commands.
const DRAIN_TIME: Duration = Duration::from_secs(1);

/// Directives that the shell must apply first, because that can fail.
const EXTERNAL: [&str; 5] = ["bind", "dir", "oom-score-adj", "oom-score-adj-values", "port"];

/// Directives that decide what a starting node does with its files.
const START: [&str; 5] =
    ["appendonly", "dbfilename", "quorum-commit", "replicate-settings", "replicate-users"];

impl Node {
    /// Whether a change must wait until the node has started.
    pub(super) fn awaits_start(&self, checked: &CheckedSet) -> bool {
        self.log.is_starting && checked.directives.iter().any(|d| START.contains(&d.name))
    }

    /// Returns the current configuration with a change.
    pub(super) fn check_change(&self, change: &Change) -> Result<CheckedSet, Error> {
        let (pairs, _) = change.words.as_chunks::<2>();
        let pairs: Vec<(&str, &str)> =
            pairs.iter().map(|[name, value]| (name.as_str(), value.as_str())).collect();
        let checked = self.config.check_set(&pairs, change.is_local).map_err(|error| set_error(&error))?;
        let is_named = checked.directives.iter().any(|d| d.name == "quorum-commit");
        if is_named && checked.config.quorum_commit.is_required() && self.repl.is_sought(&self.log) {
            return Err(Error::SOUGHT);
        }
        Ok(checked)
    }

    /// Whether the shell must apply a change first. The files for TLS may be unusable, and more connections need more
    /// file descriptors, which the system may not allow.
    pub(super) fn needs_shell(&self, checked: &CheckedSet) -> bool {
        checked.directives.iter().any(|d| EXTERNAL.contains(&d.name) || d.name.starts_with("tls-"))
            || checked.config.maxclients > self.config.maxclients
    }

    /// Whether `config` ends quorum commit on this primary.
    pub(super) fn ends_quorum_commit(&self, config: &ServerConfig) -> bool {
        config.quorum_commit == QuorumCommit::No
            && self.config.quorum_commit != QuorumCommit::No
            && self.repl.commits_by_quorum(&self.log)
    }

    /// Whether `config` ends quorum commit or `appendfsync always` while output depends on them.
    pub(super) fn ends_open_promises(&self, config: &ServerConfig) -> bool {
        let syncs = |config: &ServerConfig| config.appendonly && config.appendfsync == AppendFsync::Always;
        let is_weaker = self.ends_quorum_commit(config) || syncs(&self.config) && !syncs(config);
        is_weaker && self.commit.has_open_promises(self.positions())
    }

    /// Puts a change into force.
    pub(super) fn apply_change(&mut self, checked: CheckedSet, now: Now, outs: &mut Outputs) {
        if self.ends_open_promises(&checked.config) {
            self.commit.close_held_sessions();
        }
        self.note_setting_command(&checked.directives, &checked.config);
        self.configure(Box::new(checked.config), now, outs);
        if checked.directives.iter().any(|d| d.name == "quorum-commit") {
            self.begin_group(now, outs);
        }
    }

    /// Handles the result of a change that the shell had to apply first.
    pub(crate) fn reconfigured(&mut self, result: Result<Box<ServerConfig>, (String, String)>) {
        self.config_changes.stage = match result {
            _ if !matches!(self.config_changes.stage, Stage::AtShell) => return,
            Ok(config) => {
                self.config_changes.dir = Some(config.dir);
                Stage::Accepted
            }
            Err((name, reason)) => Stage::Refused(set_error(&SetError::failed(&name, &reason))),
        };
    }

    /// Continues the changes that wait. Called when the outputs of a step have passed the reply gate.
    #[cold]
    pub(crate) fn continue_config_changes(&mut self, now: Now, outs: &mut Outputs) {
        // The steps of the changes themselves find an empty queue.
        let mut queue = std::mem::take(&mut self.config_changes.queue);
        while let Some(change) = queue.front() {
            let before = outs.len();
            let outcome = self.advance_change(change, now, outs);
            self.end_step(now, before, outs);
            let Some(outcome) = outcome else { break };
            let reply = match outcome {
                Ok(()) => "+OK\r\n".to_owned(),
                Err(error) => {
                    self.stats.count_error(error.code());
                    format!("-{}\r\n", error.text())
                }
            };
            let before = outs.len();
            self.clients.release(change.session, reply.as_bytes(), outs);
            self.send_relayed(before, now.mono, outs);
            self.send_in_order(change.session, before, now, outs);
            queue.pop_front();
        }
        self.config_changes.queue = queue;
    }

    /// Takes the first change as far as possible. Returns its outcome if it has ended.
    fn advance_change(&mut self, change: &Change, now: Now, outs: &mut Outputs) -> Option<Result<(), Error>> {
        let must_wait = match self.config_changes.stage {
            Stage::AtShell => true,
            Stage::Draining { end, until } => {
                now.mono < until && !self.commit.has_released(end, self.positions())
            }
            _ => false,
        };
        // Nothing may begin in the middle of a script, for example a rewrite.
        if must_wait || self.scripting.is_suspended() {
            return None;
        }
        let stage = std::mem::take(&mut self.config_changes.stage);
        if matches!(stage, Stage::Draining { .. }) {
            outs.release_paused();
        }
        let mut checked = match (self.check_change(change), &stage) {
            (_, Stage::Refused(error)) => return Some(Err(error.clone())),
            (Err(error), _) => return Some(Err(error)),
            (Ok(checked), _) => checked,
        };
        if matches!(stage, Stage::New) && self.awaits_start(&checked) {
            return None;
        }
        if matches!(stage, Stage::New) && self.needs_shell(&checked) {
            if self.is_loading() && checked.directives.iter().any(|d| d.name == "dir") {
                return Some(Err(Error::LOADING));
            }
            self.config_changes.stage = Stage::AtShell;
            outs.push(Output::Reconfigure { session: change.session, config: Box::new(checked.config) });
            return None;
        }
        if !matches!(stage, Stage::Draining { .. }) && self.ends_open_promises(&checked.config) {
            self.config_changes.stage = Stage::Draining { end: self.log.end(), until: now.mono + DRAIN_TIME };
            return None;
        }
        if let Some(dir) = self.config_changes.dir.take() {
            checked.config.dir = dir;
        }
        self.apply_change(checked, now, outs);
        Some(Ok(()))
    }
}

fn set_error(error: &SetError) -> Error {
    Error::new(format!("ERR {error}"))
}

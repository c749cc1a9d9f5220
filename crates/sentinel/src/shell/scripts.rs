//! Runs notification and reconfiguration scripts as child processes.

use std::collections::HashMap;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::Stdio;
use tanist_sentinel_core::{Input, ScriptEnd, ScriptId, SessionId};
use tanist_text::lossless;
use tokio::process::Command;
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::oneshot;

/// The running scripts.
pub(super) struct Scripts {
    running: HashMap<ScriptId, oneshot::Sender<()>>,
    inputs: UnboundedSender<Input>,
}

/// Checks that a script exists and is executable.
pub(super) fn access(script: &Path) -> rustix::io::Result<()> {
    rustix::fs::access(script, rustix::fs::Access::EXEC_OK)
}

impl Scripts {
    pub(super) fn new(inputs: UnboundedSender<Input>) -> Scripts {
        Scripts { running: HashMap::new(), inputs }
    }

    /// Starts a script. Its process id and its end arrive as inputs. It inherits our standard output and
    /// error.
    pub(super) fn run(&mut self, id: ScriptId, path: &str, args: &[String]) {
        let child =
            Command::new(lossless::path(path)).args(args).stdin(Stdio::null()).kill_on_drop(true).spawn();
        let inputs = self.inputs.clone();
        let Ok(mut child) = child else {
            let _ = inputs.send(Input::ScriptEnded { script: id, end: ScriptEnd::NotStarted });
            return;
        };
        if let Some(pid) = child.id() {
            let _ = inputs.send(Input::ScriptStarted { script: id, pid });
        }
        let (kill, killed) = oneshot::channel();
        self.running.insert(id, kill);
        tokio::spawn(async move {
            let status = tokio::select! {
                status = child.wait() => status,
                Ok(()) = killed => {
                    // The script may have just ended by itself.
                    let _ = child.start_kill();
                    child.wait().await
                }
            };
            let end = match status {
                Ok(s) => match (s.code(), s.signal()) {
                    (Some(code), _) => ScriptEnd::Exited(code),
                    (None, signal) => ScriptEnd::Signaled(signal.unwrap_or(0)),
                },
                Err(_) => ScriptEnd::NotStarted,
            };
            let _ = inputs.send(Input::ScriptEnded { script: id, end });
        });
    }

    /// Checks the scripts that a command names, on another thread because the disk may be slow.
    pub(super) fn check_scripts(&self, session: SessionId, mut scripts: Vec<String>) {
        let inputs = self.inputs.clone();
        tokio::task::spawn_blocking(move || {
            scripts.retain(|script| access(&lossless::path(script)).is_err());
            let _ = inputs.send(Input::ScriptsChecked { session, unusable: scripts });
        });
    }

    /// Ends a script.
    pub(super) fn kill(&mut self, id: ScriptId) {
        if let Some(kill) = self.running.remove(&id) {
            let _ = kill.send(());
        }
    }

    /// Removes a script that has ended.
    pub(super) fn ended(&mut self, id: ScriptId) {
        self.running.remove(&id);
    }
}

//! Starts the servers under test with minimal settings, each on its core.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, bail};
use tanist_local::{Directory, Server, ports};
use xtask::shell::output;

use super::{Contender, Setting, machine};

/// Returns name and version, like `redis 7.0.15`.
pub(crate) fn version(path: &Path) -> Result<String> {
    let text = output(Command::new(path).arg("--version"))?;
    let file = path.file_name().and_then(|f| f.to_str()).unwrap_or_default();
    let name = file.trim_end_matches("-server");
    let number = text.split_whitespace().find_map(|w| w.strip_prefix("v="));
    let number = number.or_else(|| text.split_whitespace().nth(1)).unwrap_or_default();
    Ok(format!("{name} {number}"))
}

impl Setting {
    /// Starts a server with additional arguments and waits until it responds. Slot 0 uses the server's core, others the load's.
    pub(crate) fn start(&self, contender: &Contender, slot: u16, extra: &[&str]) -> Result<Server> {
        let core = if slot == 0 { machine::SERVER_CORE } else { machine::LOAD_CORE };
        self.start_on(contender, slot, core, extra)
    }

    /// Like [`Setting::start`], on the given cores.
    pub(crate) fn start_on(
        &self,
        contender: &Contender,
        slot: u16,
        cores: &str,
        extra: &[&str],
    ) -> Result<Server> {
        let port = self.port + slot;
        if ports::in_use(port) {
            bail!("port {port} is in use; choose another with --port");
        }
        let mut command = Command::new(&contender.server);
        if machine::cores() > 1 {
            command = Command::new("taskset");
            command.args(["-c", cores]).arg(&contender.server);
        }
        Server::node(command, port, Directory::below(&self.scratch, "server")?, extra)
    }
}

//! The published measurements that other programs make. The standard output of each is published unchanged.

use std::env;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use xtask::shell::{output, root};

use crate::{Contender, machine};

/// The tool whose output is a file. That of each other tool stands in the mark with its name.
pub(super) const PICTURE: &str = "picture";
pub(super) const FAILOVER_TIMES: &str = "failover-times";

pub(super) struct Tool {
    pub(super) name: &'static str,
    /// A task of `cargo xtask` or a tool of `python3 -m tests`. Words in capitals stand for the programs.
    command: &'static str,
    /// The options for published figures, and those of `--quick`.
    options: [&'static str; 2],
}

pub(super) static TOOLS: [Tool; 5] = [
    Tool { name: PICTURE, command: "tests draw-picture TANIST", options: ["", ""] },
    Tool { name: "libraries", command: "tests measure-libraries TANIST", options: ["--runs 2", "--runs 1"] },
    Tool {
        name: "backups",
        command: "tests measure-backups TANIST VALKEY",
        options: ["--keys 2000000", "--keys 10000 --runs 1"],
    },
    Tool {
        name: FAILOVER_TIMES,
        command: "xtask failover-times --tanist TANIST PEERS --side-by-side 5",
        options: ["--runs 3", "--runs 1"],
    },
    Tool {
        name: "durability",
        command: "xtask durability --tanist TANIST PEERS --side-by-side 8",
        options: ["--runs 2", "--runs 1"],
    },
];

impl Tool {
    /// Runs the tool on all cores. Returns its output.
    pub(super) fn run(&self, tanist: &Path, contenders: &[Contender], is_quick: bool) -> Result<String> {
        let mut command = Command::new("taskset");
        command.args(["-c", &format!("0-{}", machine::cores() - 1)]).current_dir(root());
        let peers = || contenders.iter().filter(|contender| !contender.own());
        for word in self.command.split(' ').chain(self.options[usize::from(is_quick)].split_whitespace()) {
            match word {
                "xtask" => command.arg(env::current_exe()?.with_file_name("xtask")),
                "tests" => command.arg(python()).args(["-m", "tests"]),
                "TANIST" => command.arg(tanist),
                "VALKEY" => command.arg(&valkey(contenders)?.server),
                "PEERS" => {
                    command.args(peers().flat_map(|peer| ["--peer".as_ref(), peer.server.as_os_str()]))
                }
                _ => command.arg(word),
            };
        }
        let text = output(command.stdin(Stdio::null()).stderr(Stdio::inherit()))?;
        ensure!(text.starts_with(['|', '<']), "the output is neither a table nor a picture:\n{text}");
        Ok(text)
    }
}

pub(super) fn valkey(contenders: &[Contender]) -> Result<&Contender> {
    let found = contenders.iter().find(|contender| contender.name.starts_with("valkey"));
    found.context("one peer must be Valkey; `.ci/install figures` installs it")
}

/// Returns the Python that has pytest.
fn python() -> PathBuf {
    env::var_os("PYTEST").map_or_else(|| "python3".into(), |path| Path::new(&path).with_file_name("python3"))
}

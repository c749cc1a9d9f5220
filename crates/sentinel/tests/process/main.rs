//! Tests the program as a child process.

mod files;
mod open_files;
mod script_output;
mod supervised;

use std::path::Path;
use std::process::Command;

use anyhow::Result;
use tanist_local::{Directory, Server, ports};

const PROGRAM: &str = env!("CARGO_BIN_EXE_tanist-sentinel");

/// Writes `sentinel.conf` with a free port and these lines, and makes it the argument of the command. Returns the port.
fn configure(command: &mut Command, dir: &Path, lines: impl AsRef<[u8]>) -> Result<u16> {
    let (port, file) = (ports::free_block(1)?, dir.join("sentinel.conf"));
    std::fs::write(
        &file,
        [format!("port {port}\nbind 127.0.0.1\n").as_bytes(), lines.as_ref(), b"\n"].concat(),
    )?;
    command.arg(file);
    Ok(port)
}

/// Starts a sentinel with these lines in its configuration file, and waits until it replies.
fn start(lines: impl AsRef<[u8]>) -> Result<Server> {
    start_with(Command::new(PROGRAM), Directory::new("sentinel")?, lines)
}

/// Like [`start`], with another command or a prepared directory.
fn start_with(mut command: Command, dir: Directory, lines: impl AsRef<[u8]>) -> Result<Server> {
    let port = configure(&mut command, &dir, lines)?;
    Server::start(command, port, dir)
}

//! The load of `valkey-benchmark`, which users run themselves.
//!
//! It waits for any of its connections and sends each command in a turn of its own. So it is slower than [`super::load`], and a
//! server that keeps up with it sleeps between few commands.

use std::net::SocketAddr;
use std::process::Command;

use anyhow::{Context, Result};
use xtask::shell::output;

/// Sends this many commands, and returns their number. `options` select the command, the clients and the data.
pub(super) fn run(addr: SocketAddr, requests: u64, options: &str) -> Result<u64> {
    let arguments = format!("-q -p {} -n {requests} {options}", addr.port());
    output(Command::new("valkey-benchmark").args(arguments.split(' ')))
        .context("this measurement needs valkey-benchmark")?;
    Ok(requests)
}

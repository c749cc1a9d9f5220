//! Polls the role of the nodes every few milliseconds, to measure when the new primary reports its role.

use std::net::SocketAddr;
use std::thread::sleep;
use std::time::{Duration, Instant};

use tanist_client::Client;

use crate::{Stop, Workers};

const PERIOD: Duration = Duration::from_millis(5);

/// Starts a thread for each node, which returns when that first reported that it is the primary.
pub(super) fn start(
    nodes: impl Iterator<Item = SocketAddr>,
    password: Option<&str>,
) -> Workers<Option<Instant>> {
    Workers::start(nodes.map(|addr| {
        let password = password.map(str::to_owned);
        move |stop: &Stop| {
            while !stop.is_set() {
                if let Some(at) = watch(addr, password.as_deref(), stop) {
                    return Some(at);
                }
                sleep(PERIOD);
            }
            None
        }
    }))
}

/// Polls until the node reports `master` and returns the time; `None` if the connection is lost or the drill ends.
fn watch(addr: SocketAddr, password: Option<&str>, stop: &Stop) -> Option<Instant> {
    let mut client = Client::login(addr, Duration::from_secs(1), password).ok()?;
    while !stop.is_set() {
        if client.call_line("ROLE").ok()?.starts_with("master ") {
            return Some(Instant::now());
        }
        sleep(PERIOD);
    }
    None
}

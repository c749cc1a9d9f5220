//! Planned switchovers: a sentinel replaces the primary without losing a write.

use std::io;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};

use crate::client::{Client, Value};
use crate::sentinels::PASSWORD_HINT;
use crate::topology::Endpoint;

/// Pause between two checks.
const POLL: Duration = Duration::from_millis(5);
/// An attempt that takes longer was aborted. A switchover holds writes for at most two seconds.
const ATTEMPT: Duration = Duration::from_secs(5);

/// The form of `SENTINEL FAILOVER`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Request<'a> {
    /// The sentinel chooses the replica.
    Plain,
    /// The form of Valkey that loses no write.
    Coordinated,
    /// This replica becomes the primary.
    To(&'a Endpoint),
}

/// Sends the request for a switchover. `coordinated`: the form of Valkey that loses no write.
pub(crate) fn request(sentinel: &mut Client, group: &str, coordinated: bool) -> io::Result<Value> {
    let command = ["SENTINEL", "FAILOVER", group, "COORDINATED"];
    sentinel.call(if coordinated { &command[..] } else { &command[..3] })
}

/// Asks a sentinel to replace the primary of a group, and waits until `is_done`. Returns `false` if the sentinel seems to have
/// aborted it, or at the deadline.
pub(crate) fn attempt(
    sentinel: &mut Client,
    group: &str,
    form: Request<'_>,
    deadline: Instant,
    mut is_done: impl FnMut(&mut Client) -> Result<bool>,
) -> Result<bool> {
    // An earlier attempt may have succeeded since.
    if is_done(sentinel)? {
        return Ok(true);
    }
    let reply = match form {
        Request::To(to) => {
            sentinel.call(&["SENTINEL", "FAILOVER", group, "TO", &to.host, &to.port.to_string()])?
        }
        _ => request(sentinel, group, matches!(form, Request::Coordinated))?,
    };
    match reply.as_error() {
        Some(error) if error.starts_with(b"NOAUTH") => {
            bail!("the sentinel needs its password. {PASSWORD_HINT}")
        }
        Some(error) if matches!(form, Request::To(_)) && is_syntax_error(error) => {
            bail!(
                "this sentinel cannot switch to a given replica. Ask one of a current version of Tanist, or leave out --to"
            )
        }
        // Another request has started it.
        Some(error) if !error.starts_with(b"INPROG") => {
            bail!("the sentinel refuses: {}", String::from_utf8_lossy(error));
        }
        _ => {}
    }
    let deadline = deadline.min(Instant::now() + ATTEMPT);
    while !is_done(sentinel)? {
        if Instant::now() >= deadline {
            return Ok(false);
        }
        sleep(POLL);
    }
    Ok(true)
}

fn is_syntax_error(error: &[u8]) -> bool {
    let error = error.to_ascii_lowercase();
    [&b"err wrong number"[..], b"err unknown", b"err syntax"].iter().any(|start| error.starts_with(start))
}

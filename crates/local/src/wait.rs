//! Waits for a condition, with a time limit.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};

/// Time limit of a wait that only a failure lets run out.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// Waits until the condition is true. An error counts as false, and the last one is reported after `limit`.
pub fn within(limit: Duration, what: &str, mut condition: impl FnMut() -> Result<bool>) -> Result<()> {
    let start = Instant::now();
    loop {
        let timed_out = || format!("not within {} s: {what}", limit.as_secs());
        match condition() {
            Ok(true) => return Ok(()),
            Ok(false) if start.elapsed() > limit => return Err(anyhow!(timed_out())),
            Err(error) if start.elapsed() > limit => return Err(error.context(timed_out())),
            // Short waits end at once, and long ones cause little load.
            _ => sleep((start.elapsed() / 20).clamp(Duration::from_millis(1), Duration::from_millis(20))),
        }
    }
}

/// Waits in a test until the condition is true.
///
/// # Panics
/// After [`TIMEOUT`].
#[track_caller]
pub fn wait_until(what: &str, mut condition: impl FnMut() -> bool) {
    if let Err(error) = within(TIMEOUT, what, || Ok(condition())) {
        panic!("{error}");
    }
}

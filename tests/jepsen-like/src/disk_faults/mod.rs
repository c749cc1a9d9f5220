//! Makes the disk fail under a server with an append-only file, while clients write.
//!
//! Expected in each case: writes get `MISCONF` and are not executed, reads continue but show no write that still waits,
//! `INFO` and the log name the cause, and writes are accepted again when the disk works again. Then the server is killed,
//! and its data is checked after a restart.

mod session;
mod small_disk;

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use clap::Args;
use tanist_client::{Client, Value, text};
use tanist_local::disk::Fault;
use tanist_local::ports;

use self::session::Session;
use self::small_disk::SmallDisk;
use crate::restarts::Policy;

/// How long a sync takes on the slow disk.
const SLOW_SYNC: Duration = Duration::from_millis(200);

/// Make the disk fail under a server with an append-only file
#[derive(Args, Debug)]
pub(crate) struct DiskFaults {
    /// Run only these cases, by name
    #[arg(long, value_delimiter = ',')]
    only: Vec<String>,
    /// Values of appendfsync
    #[arg(long, value_enum, value_delimiter = ',', default_value = "always,everysec,no")]
    policy: Vec<Policy>,
    /// Server program [default: Tanist]
    #[arg(long, value_name = "PATH")]
    server: Option<PathBuf>,
    /// Seed for what the clients write
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Port of the server [default: any free one]
    #[arg(long)]
    port: Option<u16>,
}

/// What happens to the disk.
#[derive(Clone, Copy, Debug)]
enum Case {
    /// The fault is injected; the log must contain the text.
    Fails(Fault, &'static str),
    /// A small file system is filled, and then has space again.
    Full,
    /// Renames fail during `BGREWRITEAOF`, which may then be repeated.
    Rewrite { again: bool },
    /// A sync does not return.
    Hangs,
    /// Each sync takes [`SLOW_SYNC`].
    Slow,
    /// The server is killed after a failed sync: the next process cannot know what is missing on the disk.
    Killed,
}

/// A key that no client of the load uses.
const PROBE: &str = "probe";

/// A key that is written once, before the fault.
const STORED: &str = "stored";

/// A read and a write.
const COMMANDS: [(&str, &[&str]); 2] = [("read", &["EXISTS", PROBE]), ("write", &["SET", PROBE, "1"])];

const NO_SPACE: &str = "No space left on device";
const IO_ERROR: &str = "Input/output error";

const CASES: [(&str, Case); 9] = [
    ("write-enospc", Case::Fails(Fault::Writes(libc::ENOSPC), NO_SPACE)),
    ("write-eio", Case::Fails(Fault::Writes(libc::EIO), IO_ERROR)),
    ("sync-eio", Case::Fails(Fault::Syncs(libc::EIO), IO_ERROR)),
    ("full-disk", Case::Full),
    ("rewrite-eio", Case::Rewrite { again: false }),
    ("rewrite-again", Case::Rewrite { again: true }),
    ("hanging-sync", Case::Hangs),
    ("slow-sync", Case::Slow),
    ("sync-eio-kill", Case::Killed),
];

/// Result of a case: what was seen, and which expectations were not met.
#[derive(Debug, Default)]
struct Outcome {
    seen: Vec<String>,
    unmet: Vec<String>,
}

impl Outcome {
    fn expect(&mut self, is_met: bool, unmet: impl Into<String>) {
        if !is_met {
            self.unmet.push(unmet.into());
        }
    }
}

impl DiskFaults {
    /// Runs the cases. Returns whether all expectations were met.
    pub(crate) fn run(&self) -> Result<bool> {
        let port = self.port.map_or_else(|| ports::free_block(1), Ok)?;
        let dir = tempfile::TempDir::with_prefix("tanist-disk-faults-")?.keep();
        println!("seed {}, in {}", self.seed, dir.display());
        let mut all_met = true;
        for &policy in &self.policy {
            for (name, case) in CASES {
                // Without a policy the server never syncs.
                let never_syncs =
                    matches!(case, Case::Fails(Fault::Syncs(_), _) | Case::Hangs | Case::Slow | Case::Killed);
                let is_chosen = self.only.is_empty() || self.only.iter().any(|n| n == name);
                if !is_chosen || (policy == Policy::No && never_syncs) {
                    continue;
                }
                let dir = dir.join(format!("{policy}-{name}"));
                let outcome = self.run_case(case, policy, port, &dir).unwrap_or_else(|error| Outcome {
                    unmet: vec![format!("{error:#}")],
                    ..Outcome::default()
                });
                let result = if outcome.unmet.is_empty() { "ok" } else { "FAILED" };
                println!("{policy:<9} {name:<13} {result:<7} {}", outcome.seen.join(", "));
                for unmet in &outcome.unmet {
                    println!("    {unmet}");
                }
                if outcome.unmet.is_empty() {
                    fs::remove_dir_all(&dir)?;
                } else {
                    println!("    files: {}", dir.display());
                }
                all_met &= outcome.unmet.is_empty();
            }
        }
        if all_met {
            fs::remove_dir_all(&dir).or_else(|e| if dir.exists() { Err(e) } else { Ok(()) })?;
        }
        Ok(all_met)
    }

    fn run_case(&self, case: Case, policy: Policy, port: u16, dir: &Path) -> Result<Outcome> {
        let mut outcome = Outcome::default();
        let small_disk = match case {
            Case::Full => Some(SmallDisk::mount(dir)?),
            _ => None,
        };
        let mut session = Session::start(self, policy, port, dir, small_disk.as_ref())?;
        session.connect()?.call(&["SET", STORED, "1"])?;
        session.write_for(Duration::from_millis(200));
        match case {
            Case::Fails(fault, cause) => {
                session.disk()?.set_fault(fault);
                writes_are_refused(&mut session, cause, &mut outcome)?;
                session.disk()?.set_fault(Fault::None);
                writes_are_accepted(&mut session, &mut outcome)?;
            }
            Case::Full => {
                let small_disk = small_disk.as_ref().context("no small disk")?;
                small_disk.fill()?;
                writes_are_refused(&mut session, NO_SPACE, &mut outcome)?;
                small_disk.free()?;
                writes_are_accepted(&mut session, &mut outcome)?;
            }
            Case::Rewrite { again } => rewrite_fails(&mut session, again, &mut outcome)?,
            Case::Hangs => sync_hangs(&mut session, policy, &mut outcome)?,
            Case::Slow => sync_is_slow(&mut session, policy, &mut outcome)?,
            Case::Killed => {
                session.disk()?.set_fault(Fault::Syncs(libc::EIO));
                writes_are_refused(&mut session, IO_ERROR, &mut outcome)?;
                session.disk()?.set_fault(Fault::None);
                session.restart(&mut outcome)?;
            }
        }
        session.write_for(Duration::from_millis(200));
        session.restart_and_check(&mut outcome)?;
        Ok(outcome)
    }
}

/// Checks everything that a client, an operator and a monitor see while the disk fails.
fn writes_are_refused(session: &mut Session, cause: &str, outcome: &mut Outcome) -> Result<()> {
    let start = Instant::now();
    let addr = session.addr();
    let mut is_confirmed = false;
    let error = session.wait_until("writes are refused", || {
        // With `always`, the write that meets the fault gets no reply before the disk works again.
        let mut link = Client::connect(addr, Duration::from_millis(300))?;
        match link.call(&["SET", PROBE, "1"]) {
            Ok(Value::Error(error)) => Ok(Some(String::from_utf8_lossy(&error).into_owned())),
            Err(error) if error.kind() != ErrorKind::WouldBlock => Err(error.into()),
            reply => {
                is_confirmed |= reply.is_ok();
                Ok(None)
            }
        }
    })?;
    outcome.seen.push(format!("refused after {} ms", start.elapsed().as_millis()));
    outcome
        .expect(error.starts_with("MISCONF Errors writing to the AOF file"), format!("writes got: {error}"));
    // The status may follow the first refusal.
    session.write_for(Duration::from_millis(300));
    let mut link = session.connect()?;
    let read = link.call(&["EXISTS", STORED])?;
    outcome.expect(matches!(read, Value::Int(1)), format!("a read got {read:?}"));
    let is_visible = matches!(link.call(&["EXISTS", PROBE])?, Value::Int(1));
    let must_be_hidden = session.policy == Policy::Always && !is_confirmed;
    outcome.expect(!(must_be_hidden && is_visible), "a read saw a write that waits for the disk");
    let status = link.info("persistence")?.remove("aof_last_write_status");
    outcome.expect(status.as_deref() == Some("err"), format!("aof_last_write_status is {status:?}"));
    outcome.expect(session.log_contains(cause), format!("the log does not contain \"{cause}\""));
    Ok(())
}

/// Waits until writes are accepted again without help.
fn writes_are_accepted(session: &mut Session, outcome: &mut Outcome) -> Result<()> {
    let start = Instant::now();
    let mut link = session.connect()?;
    session.wait_until("writes are accepted again", || match link.call(&["SET", PROBE, "2"])? {
        Value::Error(_) => Ok(None),
        _ => Ok(Some(())),
    })?;
    outcome.seen.push(format!("accepted again after {} ms", start.elapsed().as_millis()));
    let status = link.info("persistence")?.remove("aof_last_write_status");
    outcome
        .expect(status.as_deref() == Some("ok"), format!("aof_last_write_status is {status:?} afterwards"));
    Ok(())
}

/// A rewrite that cannot finish changes nothing else, and the next one succeeds.
fn rewrite_fails(session: &mut Session, again: bool, outcome: &mut Outcome) -> Result<()> {
    session.disk()?.set_fault(Fault::Renames(libc::EIO));
    let status = session.rewrite()?;
    outcome.expect(status == "err", format!("aof_last_bgrewrite_status is {status}"));
    let reply = session.connect()?.call(&["SET", PROBE, "1"])?;
    let reply = text(&reply).unwrap_or_default();
    outcome.expect(reply == "OK", format!("a write after the failed rewrite got: {reply}"));
    session.disk()?.set_fault(Fault::None);
    writes_are_accepted(session, outcome)?;
    if again {
        let status = session.rewrite()?;
        outcome.expect(status == "ok", format!("aof_last_bgrewrite_status is {status} afterwards"));
    }
    Ok(())
}

/// While a sync hangs, reads and writes are served with `everysec`. With `always` both wait: a read must not show a write
/// that a power failure can undo.
fn sync_hangs(session: &mut Session, policy: Policy, outcome: &mut Outcome) -> Result<()> {
    session.disk()?.set_fault(Fault::HeldSyncs);
    let disk = session.disk()?.clone();
    session.wait_until("the server syncs", || Ok((disk.hits() > 0).then_some(())))?;
    if policy == Policy::Everysec {
        // A server may stop writing when a sync has taken two seconds.
        for (name, command) in COMMANDS {
            let mut link = session.connect()?;
            link.set_timeout(Some(Duration::from_secs(1)))?;
            outcome.expect((0..100).all(|_| link.call(command).is_ok()), format!("a {name} got no reply"));
        }
    }
    session.disk()?.set_fault(Fault::None);
    Ok(())
}

/// Measures reads and writes while every sync is slow. With `everysec` none may wait.
fn sync_is_slow(session: &mut Session, policy: Policy, outcome: &mut Outcome) -> Result<()> {
    session.disk()?.set_fault(Fault::SlowSyncs(SLOW_SYNC));
    for (name, command) in COMMANDS {
        let mut link = session.connect()?;
        let times = measure(&mut link, command, Duration::from_secs(3))?;
        let (median, max) = (times[times.len() / 2], times[times.len() - 1]);
        outcome.seen.push(format!("{name}s took {median:.1?}, at most {max:.1?}"));
        // A single late reply can be due to a busy host.
        let late = times.iter().filter(|t| **t > SLOW_SYNC / 2).count();
        outcome.expect(policy == Policy::Always || late < 3, format!("{late} {name}s waited for syncs"));
    }
    session.disk()?.set_fault(Fault::None);
    Ok(())
}

/// Returns the sorted times of repeated calls.
fn measure(link: &mut Client, command: &[&str], time: Duration) -> Result<Vec<Duration>> {
    let (start, mut times) = (Instant::now(), Vec::new());
    while start.elapsed() < time {
        let sent = Instant::now();
        link.call(command)?;
        times.push(sent.elapsed());
        std::thread::sleep(Duration::from_millis(1));
    }
    times.sort_unstable();
    Ok(times)
}

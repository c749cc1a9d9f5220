//! One server after the other on the same directory: load, end, restart, check.

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tanist_client::{Client, Value};
use tanist_local::TIMEOUT;
use tanist_local::disk::Disk;
use tanist_local::process::Process;
use tanist_types::Rng;

use super::checker::{Findings, check};
use super::load::{Sent, start_load, write_once};
use super::writes::History;
use super::{Policy, Restarts, data};
use crate::server::{Setup, copy_dir};

/// Restarts on one directory before the next one begins without data.
const RESTARTS_PER_DIRECTORY: u32 = 20;

/// Keys that are written once, so that rewriting and loading take some time.
const KEYS_WRITTEN_ONCE: u64 = 2000;

/// How long each sync takes at most when power is lost.
const SYNC_TIME: Duration = Duration::from_millis(4);

/// How a server ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    /// SIGKILL at a random time.
    Kill,
    /// SIGKILL shortly after `BGREWRITEAOF`.
    Rewrite,
    /// SIGKILL, and once more during the next start.
    Start,
    /// `SHUTDOWN` while clients write.
    Shutdown,
}

/// A restart and what was found after it.
#[derive(Debug)]
pub(crate) struct Restart {
    pub(crate) ending: Ending,
    /// `INFO` reported a rewrite immediately before the kill.
    pub(crate) during_rewrite: bool,
    pub(crate) findings: Findings,
}

/// The servers on one port.
pub(crate) struct Lives<'a> {
    pub(crate) options: &'a Restarts,
    pub(crate) policy: Policy,
    pub(crate) setup: Setup,
    pub(crate) rng: Rng,
    /// Start of the run.
    pub(crate) start: Instant,
}

impl Lives<'_> {
    /// Starts with an empty directory and restarts a server there. Returns the first violation that it finds.
    pub(crate) fn run(&mut self, mut on_restart: impl FnMut(Restart) -> bool) -> Result<Option<String>> {
        fs::remove_dir_all(&self.setup.dir)
            .or_else(|e| if self.setup.dir.exists() { Err(e) } else { Ok(()) })?;
        fs::create_dir_all(self.setup.data())?;
        let disk = if self.options.power_loss { Some(self.disk()?) } else { None };
        let mut histories = vec![History::default(); self.options.clients + 1];
        let mut next = vec![1; self.options.clients];
        let mut server = self.start_server(disk.as_ref())?;
        server.wait_ready(self.setup.addr(), TIMEOUT)?;
        let once = write_once(self.setup.addr(), self.start, self.options.clients, KEYS_WRITTEN_ONCE);
        histories[self.options.clients].extend(once.writes);
        for _ in 0..RESTARTS_PER_DIRECTORY {
            let ending = self.draw_ending();
            let load = start_load(self.setup.addr(), self.start, &next, self.options.pause(), &mut self.rng);
            let (ended, during_rewrite) = self.end(&mut server, ending)?;
            let sent = load.finish();
            if let Some(error) = unexpected_error(&sent, ending) {
                return Ok(Some(error));
            }
            for (client, sent) in sent.into_iter().enumerate() {
                next[client] = sent.next;
                histories[client].extend(sent.writes);
            }
            drop(server);
            let mut restarted = self.restart(ending, disk.as_ref())?;
            let mut link = match restarted.wait_ready(self.setup.addr(), TIMEOUT) {
                Ok(link) => link,
                Err(error) => return Ok(Some(format!("{error:#}"))),
            };
            let data = match data::read(&mut link, &histories) {
                Ok(data) => data,
                Err(error) => return Ok(Some(format!("after a restart: {error}"))),
            };
            let mut findings = check(&histories, &data, ended);
            findings.violations.extend(self.policy.violation(
                &findings,
                ending == Ending::Shutdown,
                self.options.power_loss,
            ));
            let violation = findings.violations.first().cloned();
            if violation.is_some() {
                write_histories(&self.setup.dir.join("writes"), &histories)?;
            }
            let kept = findings.kept.clone();
            let go_on = on_restart(Restart { ending, during_rewrite, findings });
            if violation.is_some() || !go_on {
                return Ok(violation);
            }
            for (history, kept) in histories.iter_mut().zip(kept) {
                history.restarted(kept);
            }
            server = restarted;
        }
        Ok(None)
    }

    fn disk(&self) -> Result<Arc<Disk>> {
        let data = self.setup.data().canonicalize()?;
        let dirs = vec![data.clone(), data.join("appendonlydir")];
        Ok(Disk::new(dirs, self.setup.dir.join("links"), false, SYNC_TIME)?)
    }

    /// Starts one of the programs.
    fn start_server(&mut self, disk: Option<&Arc<Disk>>) -> Result<Process> {
        let programs = &self.options.server;
        let drawn = self.rng.below(programs.len() as u64) as usize;
        self.setup.program = programs.get(drawn).cloned();
        self.setup.start(disk)
    }

    fn draw_ending(&mut self) -> Ending {
        match self.rng.below(10) {
            0..4 => Ending::Kill,
            4..7 => Ending::Rewrite,
            7..9 => Ending::Start,
            _ => Ending::Shutdown,
        }
    }

    /// Lets the clients write for some time, and ends the server. Returns when, and whether a rewrite was running.
    fn end(&mut self, server: &mut Process, ending: Ending) -> Result<(Duration, bool)> {
        let mut link =
            Client::connect(self.setup.addr(), Duration::from_secs(20)).context("cannot connect")?;
        let (least, most) = self.options.load_time();
        let time = self.rng.between(least, most);
        // An earlier rewrite, so that a kill also finds several files.
        let earlier = self.rng.between(Duration::ZERO, time);
        sleep(earlier);
        if self.rng.chance(1, 3) {
            rewrite(&mut link)?;
        }
        sleep(time - earlier);
        if ending == Ending::Shutdown {
            let ended = self.start.elapsed();
            // The server closes the connection instead of replying.
            let _ = link.call(&["SHUTDOWN"]);
            let status = server.wait()?;
            ensure!(status.success(), "SHUTDOWN ended with {status}: {}", server.log_tail());
            return Ok((ended, false));
        }
        if ending == Ending::Rewrite {
            rewrite(&mut link)?;
            sleep(self.rng.between(Duration::ZERO, Duration::from_millis(15)));
        }
        let info = link.info("persistence").context("no INFO before the kill")?;
        let ended = self.start.elapsed();
        server.kill();
        Ok((ended, info.get("aof_rewrite_in_progress").is_some_and(|v| v == "1")))
    }

    /// Loses power if that is tested, keeps a copy of the data, and starts the server.
    fn restart(&mut self, ending: Ending, disk: Option<&Arc<Disk>>) -> Result<Process> {
        let before = self.setup.dir.join("data-before-start");
        let mut kills = if ending == Ending::Start { 1 + self.rng.below(3) } else { 0 };
        loop {
            if let Some(disk) = disk {
                disk.lose_power(&mut self.rng).context("cannot lose power")?;
            }
            let _ = fs::remove_dir_all(&before);
            copy_dir(&self.setup.data(), &before).context("cannot copy the data")?;
            let mut server = self.start_server(disk)?;
            if kills == 0 {
                return Ok(server);
            }
            kills -= 1;
            sleep(self.rng.between(Duration::ZERO, Duration::from_millis(25)));
            server.kill();
        }
    }
}

fn rewrite(link: &mut Client) -> Result<()> {
    // An error means that a rewrite is running already.
    let reply = link.call(&["BGREWRITEAOF"]).context("no reply to BGREWRITEAOF")?;
    if let Value::Error(error) = &reply {
        let error = String::from_utf8_lossy(error);
        ensure!(error.contains("already in progress"), "BGREWRITEAOF: {error}");
    }
    Ok(())
}

/// Returns an error that a client got although the server was working.
fn unexpected_error(sent: &[Sent], ending: Ending) -> Option<String> {
    let error = sent.iter().find_map(|s| s.error.clone())?;
    (ending != Ending::Shutdown).then(|| format!("a client got an error: {error}"))
}

/// Writes what the clients sent since the last restart, for the person who looks for the reason of a violation.
fn write_histories(path: &Path, histories: &[History]) -> Result<()> {
    let mut text = String::new();
    for (client, history) in histories.iter().enumerate() {
        for write in &history.writes[history.kept..] {
            let keys: Vec<String> = write.changes.iter().map(|(key, _)| key.to_string()).collect();
            let acked =
                write.acked.map_or("not acknowledged".to_owned(), |at| format!("acknowledged {at:?}"));
            let (number, sent) = (write.number, write.sent);
            text +=
                &format!("client {client} write {number} to {}: sent {sent:?}, {acked}\n", keys.join(" "));
        }
    }
    Ok(fs::write(path, text)?)
}

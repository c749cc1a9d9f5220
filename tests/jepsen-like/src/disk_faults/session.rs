//! A server whose disk can fail, and its clients.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use tanist_client::Client;
use tanist_local::TIMEOUT;
use tanist_local::disk::Disk;
use tanist_local::process::Process;
use tanist_types::Rng;

use super::small_disk::SmallDisk;
use super::{DiskFaults, Outcome, PROBE, STORED};
use crate::restarts::{History, Load, Policy, check, directives, read, start_load};
use crate::server::{Setup, copy_dir};

/// Number of clients that write all the time.
const CLIENTS: usize = 3;

/// How long the server may take to notice that the disk fails or works again.
const PATIENCE: Duration = Duration::from_secs(15);

/// A running server and its clients.
pub(crate) struct Session {
    pub(crate) policy: Policy,
    setup: Setup,
    /// The server's data directory, as this process sees it.
    data: PathBuf,
    server: Process,
    disk: Option<Arc<Disk>>,
    load: Option<Load>,
    /// What each client has sent before, and the number of its next write.
    histories: Vec<History>,
    next: [u64; CLIENTS],
    refused: u64,
    start: Instant,
    rng: Rng,
}

impl Session {
    pub(crate) fn start(
        options: &DiskFaults,
        policy: Policy,
        port: u16,
        dir: &Path,
        small_disk: Option<&SmallDisk>,
    ) -> Result<Session> {
        let setup = Setup {
            // `nsenter` changes the working directory.
            program: options.server.as_ref().map(std::path::absolute).transpose()?,
            port,
            dir: dir.to_owned(),
            // A rewrite would replace a file that the fault has damaged.
            directives: directives(policy, &["auto-aof-rewrite-percentage 0".to_owned()]),
            prefix: small_disk.map(SmallDisk::enter).unwrap_or_default(),
        };
        fs::create_dir_all(setup.data())?;
        let data = setup.data().canonicalize()?;
        let disk = match small_disk {
            Some(_) => None,
            None => {
                let dirs = vec![data.clone(), data.join("appendonlydir")];
                Some(Disk::new(dirs, dir.join("links"), true, Duration::ZERO)?)
            }
        };
        let mut server = setup.start(disk.as_ref())?;
        server.wait_ready(setup.addr(), TIMEOUT)?;
        let (start, mut rng) = (Instant::now(), Rng::from_seed(options.seed));
        let load = start_load(setup.addr(), start, &[1; CLIENTS], Duration::from_millis(2), &mut rng);
        let data = small_disk.map_or(data, |disk| disk.data.clone());
        let (load, histories, next) = (Some(load), vec![History::default(); CLIENTS], [1; CLIENTS]);
        Ok(Session { policy, setup, data, server, disk, load, histories, next, refused: 0, start, rng })
    }

    /// Returns the disk that fails on request.
    pub(crate) fn disk(&self) -> Result<&Arc<Disk>> {
        self.disk.as_ref().context("this case has another disk")
    }

    /// Lets the clients write.
    pub(crate) fn write_for(&self, time: Duration) {
        sleep(time);
    }

    pub(crate) fn addr(&self) -> SocketAddr {
        self.setup.addr()
    }

    /// Sends `BGREWRITEAOF` and waits until the rewrite ends. Returns `aof_last_bgrewrite_status`.
    pub(crate) fn rewrite(&mut self) -> Result<String> {
        let mut link = self.connect()?;
        link.call(&["BGREWRITEAOF"])?;
        self.wait_until("the rewrite ends", || {
            let mut info = link.info("persistence")?;
            let fields = ["aof_rewrite_in_progress", "aof_rewrite_scheduled"];
            let is_running = fields.iter().any(|field| info.get(*field).is_none_or(|v| v != "0"));
            Ok(if is_running { None } else { info.remove("aof_last_bgrewrite_status") })
        })
    }

    pub(crate) fn connect(&mut self) -> Result<Client> {
        Client::connect(self.setup.addr(), PATIENCE).map_err(|error| self.explain(error.into()))
    }

    /// Calls `poll` until it returns a value.
    pub(crate) fn wait_until<T>(
        &mut self,
        what: &str,
        mut poll: impl FnMut() -> Result<Option<T>>,
    ) -> Result<T> {
        let start = Instant::now();
        while start.elapsed() < PATIENCE {
            match poll() {
                Ok(Some(value)) => return Ok(value),
                Ok(None) => sleep(Duration::from_millis(2)),
                Err(error) => return Err(self.explain(error)),
            }
        }
        bail!("waited {PATIENCE:?} in vain until {what}")
    }

    /// Adds that the server has ended, if that is the reason.
    fn explain(&mut self, error: anyhow::Error) -> anyhow::Error {
        sleep(Duration::from_millis(100));
        match self.server.ended() {
            Some(status) => {
                error.context(format!("the server ended ({status}):\n{}", self.server.log_tail()))
            }
            None => error,
        }
    }

    pub(crate) fn log_contains(&self, text: &str) -> bool {
        self.server.log().contains(text)
    }

    /// Kills the server and starts it again. The clients continue.
    pub(crate) fn restart(&mut self, outcome: &mut Outcome) -> Result<()> {
        let ended = self.kill()?;
        self.start_and_check(ended, false, outcome)?;
        let pause = Duration::from_millis(2);
        self.load = Some(start_load(self.setup.addr(), self.start, &self.next, pause, &mut self.rng));
        Ok(())
    }

    /// Kills the server, takes the power from a disk of ours, starts the server again, and checks its data.
    pub(crate) fn restart_and_check(mut self, outcome: &mut Outcome) -> Result<()> {
        let ended = self.kill()?;
        if let Some(disk) = &self.disk {
            disk.lose_power(&mut self.rng)?;
        }
        self.start_and_check(ended, self.disk.is_some(), outcome)
    }

    /// Kills the server and returns when.
    fn kill(&mut self) -> Result<Duration> {
        let ended = self.start.elapsed();
        self.server.kill();
        let sent = self.load.take().context("no clients")?.finish();
        for ((history, next), sent) in self.histories.iter_mut().zip(&mut self.next).zip(sent) {
            self.refused += sent.refused;
            *next = sent.next;
            history.extend(sent.writes);
        }
        Ok(ended)
    }

    fn start_and_check(&mut self, ended: Duration, power_loss: bool, outcome: &mut Outcome) -> Result<()> {
        copy_dir(&self.data, &self.setup.dir.join("data-before-start")).context("cannot copy the data")?;
        self.server = self.setup.start(self.disk.as_ref())?;
        let mut link = self.server.wait_ready(self.setup.addr(), TIMEOUT)?;
        link.call(&["DEL", PROBE, STORED])?;
        let data = read(&mut link, &self.histories)?;
        let findings = check(&self.histories, &data, ended);
        outcome.seen.push(format!("{} writes acknowledged, {} refused", findings.acked, self.refused));
        if findings.lost > 0 {
            outcome.seen.push(format!("{} of the last {:.1?} lost", findings.lost, findings.lost_time));
        }
        outcome.unmet.extend(self.policy.violation(&findings, false, power_loss));
        outcome.unmet.extend(findings.violations);
        for (history, kept) in self.histories.iter_mut().zip(findings.kept) {
            history.restarted(kept);
        }
        Ok(())
    }
}

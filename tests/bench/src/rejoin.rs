//! How long a group with quorum commit has only two copies after its primary has paused for a second under load.

use std::io::Write as _;
use std::net::{SocketAddr, TcpStream};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use tanist_local::process::Signal;
use tanist_local::{Server, Stop, Workers, within};

use super::load::{self, Load, Runner};
use super::{Contender, Sample, Setting, machine, outages, quorum};

const VALUE_BYTES: usize = 64;
const WRITES_PER_SECOND: u64 = 10_000;
const PAUSE: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(180);

/// How the former primary gets the data.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Resync {
    Difference,
    Full,
}

pub(super) fn small(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    rejoin(setting, contender, "small", 1_000_000)
}

pub(super) fn large(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    rejoin(setting, contender, "large", 10_000_000)
}

/// Only Tanist has quorum commit and differences.
fn rejoin(setting: &Setting, contender: &Contender, size: &str, keys: u64) -> Result<Vec<Sample>> {
    let (mut samples, keys) = (Vec::new(), if setting.quick { keys / 50 } else { keys });
    if contender.own() {
        let group = Group::start(setting, contender, keys)?;
        for (kind, resync) in [("difference", Resync::Difference), ("full", Resync::Full)] {
            samples.push(Sample {
                row: format!("rejoin-{size}-{kind}"),
                value: 1e3 * group.rejoin(resync)?.as_secs_f64(),
            });
        }
    }
    Ok(samples)
}

/// Three nodes with `appendfsync always`, and three sentinels.
struct Group {
    nodes: Vec<Server>,
    _sentinels: Vec<Server>,
    keys: u64,
}

impl Group {
    fn start(setting: &Setting, contender: &Contender, keys: u64) -> Result<Group> {
        let cores = format!("0-{}", machine::cores().max(2) - 1);
        let nodes: Vec<Server> =
            (0..3).map(|slot| setting.start_on(contender, slot, &cores, &[])).collect::<Result<_>>()?;
        Runner::fill(nodes[0].addr, &load::SET, keys, VALUE_BYTES)?;
        nodes[1..].iter().try_for_each(|replica| replica.follow(&nodes[0]))?;
        for node in &nodes {
            node.request("CONFIG SET appendonly yes appendfsync always")?;
        }
        for node in &nodes {
            within(TIMEOUT, "the first rewrite", || {
                Ok(node.info("persistence", "aof_rewrite_in_progress")? == "0")
            })?;
        }
        quorum::commit_by_quorum(&nodes[0])?;
        let conf = format!(
            "sentinel monitor g 127.0.0.1 {} 2\nsentinel down-after-milliseconds g 300\n",
            nodes[0].addr.port()
        );
        let sentinels: Vec<Server> =
            (3..6).map(|slot| outages::sentinel(setting, contender, slot, &conf)).collect::<Result<_>>()?;
        for sentinel in &sentinels {
            within(TIMEOUT, "the discovery", || {
                Ok(sentinel.request("INFO sentinel")?.contains("slaves=2,sentinels=3"))
            })?;
        }
        Ok(Group { nodes, _sentinels: sentinels, keys })
    }

    /// Repeats [`Group::pause`] until the logs have diverged. On a fast machine, the resumed primary usually reads the
    /// sentinels' commands before any waiting write, so only about one pause in ten gives a sample.
    fn rejoin(&self, resync: Resync) -> Result<Duration> {
        (0..100).find_map(|_| self.pause(resync).transpose()).context("the logs have not diverged")?
    }

    /// Pauses the primary. Returns the time from the end of the pause until a new write is on three disks, or `None` if
    /// the primary has stepped down before it ran another write.
    fn pause(&self, resync: Resync) -> Result<Option<Duration>> {
        let leads = |node: &&Server| node.request("ROLE").is_ok_and(|role| role.starts_with("master"));
        let old = self.nodes.iter().find(leads).context("no primary")?;
        // The commands that wait on these connections become the tail.
        let mut waiting = TcpStream::connect(old.addr)?;
        let former_writer = write(old.addr, self.keys);
        sleep(2 * PAUSE);
        old.process.signal(Signal::STOP);
        let paused = Instant::now();
        waiting.write_all(b"INCR tail\r\n")?;
        let successor = || self.nodes.iter().filter(|node| node.addr != old.addr).find(leads);
        within(TIMEOUT, "the failover", || Ok(successor().is_some()))?;
        let new = successor().context("no successor")?;
        let writer = write(new.addr, self.keys);
        new.request("CONFIG RESETSTAT")?;
        if resync == Resync::Full {
            new.request("SWAPDB 1 2")?;
        }
        sleep(PAUSE.saturating_sub(paused.elapsed()));
        old.process.signal(Signal::CONT);
        let (resumed, mut client) = (Instant::now(), new.connect()?);
        within(TIMEOUT, "three copies", || {
            client.request_line("INCR probe")?;
            Ok(client.request_line("WAITAOF 1 2 50")? == "1 2")
        })?;
        let time = resumed.elapsed();
        // The former primary has closed that connection.
        drop(former_writer.finish());
        writer.finish().remove(0)?;
        if new.info("stats", "sync_partial_err")? == "0" {
            return Ok(None);
        }
        let counter = if resync == Resync::Full { "sync_full" } else { "tanist_sync_difference" };
        ensure!(new.info("stats", counter)? == "1", "the former primary has rejoined without {counter}");
        Ok(Some(time))
    }
}

/// Writes to random keys at a fixed rate.
fn write(addr: SocketAddr, keys: u64) -> Workers<Result<()>> {
    Workers::start([move |stop: &Stop| {
        let load = Load { form: &load::SET, connections: 5, pipeline: 20, keys, value: VALUE_BYTES };
        let (mut runner, start, mut done) = (Runner::connect(addr, load)?, Instant::now(), 0);
        while !stop.is_set() {
            done += runner.run(Duration::ZERO)?;
            sleep(
                Duration::from_micros(done * 1_000_000 / WRITES_PER_SECOND).saturating_sub(start.elapsed()),
            );
        }
        Ok(())
    }])
}

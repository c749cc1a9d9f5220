//! `cargo xtask bench slow-minority`: a group of three with quorum commit, in which one node has a hundredth of its speed.
//!
//! Each sync takes a fixed time instead of reaching a disk, and one replica connects through a relay. Healthy and slow turns
//! alternate, so that changes of the machine's speed affect both.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::Args;
use rustix::process::Signal;
use tanist_local::disk::{Disk, Fault};
use tanist_local::group::temporary::{self, Throwaway};
use tanist_local::group::{GroupSpec, Layout};
use tanist_local::process::Program;
use tanist_local::{ports, within};
use tanist_topology::Topology;

use super::load::{self, Load, Runner};
use super::slow_replica::start_relay;
use super::{Contender, Setting};

const LOAD: Load = Load { form: &load::SET, connections: 50, pipeline: 1, keys: 10_000, value: 1024 };
/// The time of a sync on a healthy disk.
const SYNC: Duration = Duration::from_micros(400);
const SLOWDOWN: u32 = 100;
/// The load before each turn, in which a change takes effect.
const WARM_UP: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(120);
const MIN_THROUGHPUT: f64 = 0.9;
const MAX_LATENCY: f64 = 1.5;
const MAX_HANDOVER: Duration = Duration::from_secs(10);

/// Options of `cargo xtask bench slow-minority`.
#[derive(Args, Debug)]
pub(crate) struct SlowMinority {
    /// Duration of each turn
    #[arg(long, default_value_t = 10)]
    seconds: u64,
    /// Number of healthy and of slow turns, for the disk and for the link
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    turns: u32,
}

/// The disks of the nodes, which are the first members.
#[derive(Clone, Debug)]
struct Disks(Vec<Arc<Disk>>);

impl Disks {
    fn set_slow(&self, node: usize, is_slow: bool) {
        self.0[node].set_fault(Fault::SlowSyncs(if is_slow { SYNC * SLOWDOWN } else { SYNC }));
    }
}

/// The slow turns relative to the healthy ones.
struct Ratios {
    throughput: f64,
    latency: f64,
}

impl SlowMinority {
    /// Prints the results, and fails if one misses its target.
    pub(crate) fn run(&self, setting: &Setting, tanist: &Contender) -> Result<()> {
        let (throwaway, disks) = start(setting, tanist)?;
        let layout = &throwaway.group.layout;
        commit_by_quorum(layout)?;
        let disk = self.compare("disk", layout, |speed| disks.set_slow(2, speed.is_some()))?;
        let handover = hand_over(layout, &disks)?;
        drop(throwaway);

        let (mut throwaway, _disks) = start(setting, tanist)?;
        // The sentinels would send the replica back to the primary's own address.
        throwaway.group.end_members(&[3, 4, 5], Signal::KILL)?;
        let layout = &throwaway.group.layout;
        let (port, rate) = start_relay(layout.members[0].addr())?;
        layout.login(&layout.members[2])?.request_line(&format!("REPLICAOF 127.0.0.1 {port}"))?;
        commit_by_quorum(layout)?;
        let limit = |speed: Option<f64>| speed.map_or(0, |bytes| bytes as u64 / u64::from(SLOWDOWN));
        let link = self.compare("link", layout, |speed| rate.store(limit(speed), Ordering::Relaxed))?;

        println!(
            "\n| with one replica of three at a hundredth of its speed | disk | link | target |\n|---|---|---|---|"
        );
        println!(
            "| throughput, beside a healthy group | {:.2} × | {:.2} × | ≥ {MIN_THROUGHPUT} × |",
            disk.throughput, link.throughput
        );
        println!(
            "| 99th percentile of latency | {:.2} × | {:.2} × | ≤ {MAX_LATENCY} × |",
            disk.latency, link.latency
        );
        println!(
            "| time until a primary with such a disk has handed over | {:.1} s | | ≤ {} s |",
            handover.as_secs_f64(),
            MAX_HANDOVER.as_secs()
        );
        let is_met = |it: &Ratios| it.throughput >= MIN_THROUGHPUT && it.latency <= MAX_LATENCY;
        ensure!(is_met(&disk) && is_met(&link) && handover <= MAX_HANDOVER, "a target is missed");
        Ok(())
    }

    /// Alternates healthy and slow turns. `set_slow` gets the healthy bytes per second to begin a slow one, and `None` to end it.
    fn compare(&self, name: &str, layout: &Layout, set_slow: impl Fn(Option<f64>)) -> Result<Ratios> {
        let (primary, time) = (layout.members[0].addr(), Duration::from_secs(self.seconds));
        let (mut healthy, mut slow) = (Vec::new(), Vec::new());
        for _ in 0..self.turns {
            let end = offset(layout, 0)?;
            within(TIMEOUT, "the replica catches up", || Ok(offset(layout, 2)? >= end))?;
            let turn = measure(&format!("healthy {name}"), primary, time)?;
            set_slow(Some((turn.len() * LOAD.value) as f64 / time.as_secs_f64()));
            healthy.extend(turn);
            slow.extend(measure(&format!("slow {name}"), primary, time)?);
            set_slow(None);
        }
        let latency = p99(&mut slow).div_duration_f64(p99(&mut healthy));
        Ok(Ratios { throughput: slow.len() as f64 / healthy.len() as f64, latency })
    }
}

/// Starts three nodes that sync each write. Low output limits let a short turn reach the lag at which writers could be slowed down.
fn start(setting: &Setting, tanist: &Contender) -> Result<(Throwaway, Disks)> {
    let port = ports::free_block(6)?;
    let mut topology = Topology::local("bench", (3, port), (3, port + 3))?;
    let directives = [
        "quorum-commit no",
        "save \"\"",
        "appendonly yes",
        "appendfsync always",
        "client-output-buffer-limit replica 256mb 16mb 60",
    ];
    topology.directives.node.extend(directives.map(str::to_owned));
    let sentinel = setting.scratch.join("tanist-sentinel");
    let _ = std::fs::remove_file(&sentinel);
    std::os::unix::fs::symlink(&setting.tanist, &sentinel)?;
    let (server, sentinel) = (Program::Path(tanist.server.clone()), Program::Path(sentinel));
    let mut throwaway =
        Throwaway::create(&GroupSpec { server, sentinel, ..temporary::spec("bench", topology) }, false)?;
    let disks = Disks(throwaway.group.use_disks(3, false)?);
    (0..3).for_each(|node| disks.set_slow(node, false));
    throwaway.start_members()?;
    Ok((throwaway, disks))
}

fn commit_by_quorum(layout: &Layout) -> Result<()> {
    layout.login(&layout.members[0])?.request_line("CONFIG SET quorum-commit yes")?;
    within(TIMEOUT, "all nodes count", || Ok(info(layout, 0, "tanist_quorum_members")? == "3"))
}

/// Runs one turn. Returns the latencies of its writes.
fn measure(name: &str, primary: SocketAddr, time: Duration) -> Result<Vec<Duration>> {
    let mut runner = Runner::connect(primary, LOAD)?;
    runner.run(WARM_UP)?;
    let mut latencies = runner.latencies(time)?;
    let rate = latencies.len() as f64 / time.as_secs_f64();
    println!("{name}: {rate:.0} writes a second, 99th percentile {:.1?}", p99(&mut latencies));
    Ok(latencies)
}

/// Makes the disk of the primary slow under load. Returns the time until another node acknowledges a write.
fn hand_over(layout: &Layout, disks: &Disks) -> Result<Duration> {
    let mut runner = Runner::connect(layout.members[0].addr(), LOAD)?;
    // The replica's disk must have been healthy for some seconds.
    runner.run(MAX_HANDOVER / 2)?;
    let start = Instant::now();
    disks.set_slow(0, true);
    ensure!(runner.run(3 * MAX_HANDOVER).is_err(), "the primary with the slow disk has not handed over");
    let accepts = |node: usize| {
        layout.login(&layout.members[node]).and_then(|mut it| it.request_line("SET a 1")).is_ok()
    };
    within(TIMEOUT, "another node accepts writes", || Ok(accepts(1) || accepts(2)))?;
    Ok(start.elapsed())
}

fn p99(latencies: &mut [Duration]) -> Duration {
    *latencies.select_nth_unstable(latencies.len() * 99 / 100).1
}

fn offset(layout: &Layout, node: usize) -> Result<u64> {
    Ok(info(layout, node, "master_repl_offset")?.parse()?)
}

fn info(layout: &Layout, node: usize, field: &str) -> Result<String> {
    let mut fields = layout.login(&layout.members[node])?.info("replication")?;
    fields.remove(field).with_context(|| format!("INFO has no {field}"))
}

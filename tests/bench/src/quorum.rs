//! What quorum commit costs: throughput and latency of a group of three nodes with it, next to one without.

use std::time::{Duration, Instant};

use anyhow::Result;
use tanist_local::Server;

use super::load::{self, Load, Runner};
use super::{Contender, Sample, Setting, machine};

const VALUE_BYTES: usize = 64;
/// The groups take turns of this length, so that changes of the machine's speed affect both.
const TURN: Duration = Duration::from_millis(100);
/// The rows: name, command, connections, pipeline.
const LOADS: [(&str, &load::Form, usize, usize); 7] = [
    ("quorum-set-p100", &load::SET, 1, 100),
    ("quorum-set-p16", &load::SET, 1, 16),
    ("quorum-set-p1", &load::SET, 50, 1),
    ("quorum-get-p16", &load::GET, 1, 16),
    ("quorum-clients-set-p100", &load::SET, 50, 100),
    ("quorum-clients-set-p16", &load::SET, 50, 16),
    ("quorum-clients-get-p16", &load::GET, 50, 16),
];

/// Only Tanist has quorum commit.
pub(super) fn quorum(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    if !contender.own() {
        return Ok(Vec::new());
    }
    let (keys, turns) = if setting.quick { (10_000, 2) } else { (1_000_000, 15) };
    let (plain, quorum) =
        (group(setting, contender, 0, keys, &[])?, group(setting, contender, 3, keys, &[])?);
    commit_by_quorum(&quorum[0])?;
    let compare = |form, connections, pipeline| {
        let load = Load { form, connections, pipeline, keys, value: VALUE_BYTES };
        Comparison::measure(&plain[0], &quorum[0], load, turns)
    };
    let mut samples = Vec::new();
    let mut add = |row: &str, value| samples.push(Sample { row: row.to_owned(), value });
    for (row, form, connections, pipeline) in LOADS {
        let comparison = compare(form, connections, pipeline)?;
        add(row, comparison.cost(|batches| batches.time));
        if (connections, pipeline) == (50, 100) {
            add("quorum-sustained-set-p100", comparison.cost(|batches| batches.time + batches.catching_up));
            add("quorum-primary-set-p100", comparison.cost(|batches| batches.cpu));
        }
        if pipeline == 1 {
            let round_trip = comparison.without.percentile(50);
            add("quorum-round-trip", round_trip);
            add("quorum-added-p50", comparison.added(50) / round_trip);
            add("quorum-added-p99", comparison.added(99) / round_trip);
        }
    }
    quorum[0].request("CONFIG SET quorum-commit-lease 1000")?;
    // The members store the length of the lease before they grant the first one.
    compare(&load::GET, 1, 16)?;
    add("quorum-lease-get-p16", compare(&load::GET, 50, 16)?.cost(|batches| batches.time));
    add("quorum-lease-one-get-p16", compare(&load::GET, 1, 16)?.cost(|batches| batches.time));
    Ok(samples)
}

/// Turns quorum commit on in a group of three nodes.
pub(super) fn commit_by_quorum(primary: &Server) -> Result<()> {
    primary.request("CONFIG SET quorum-commit yes")?;
    let members = || primary.info("replication", "tanist_quorum_members");
    tanist_local::within(Duration::from_secs(10), "all nodes count", || Ok(members()? == "3"))
}

/// Starts a primary with data in the slot `first`, and two replicas.
pub(super) fn group(
    setting: &Setting,
    contender: &Contender,
    first: u16,
    keys: u64,
    options: &[&str],
) -> Result<Vec<Server>> {
    let mut nodes = vec![setting.start_on(contender, first, machine::SERVER_CORE, options)?];
    Runner::fill(nodes[0].addr, &load::SET, keys, VALUE_BYTES)?;
    for slot in first + 1..first + 3 {
        let replica = setting.start(contender, slot, options)?;
        replica.follow(&nodes[0])?;
        nodes.push(replica);
    }
    Ok(nodes)
}

/// The batches of one group.
#[derive(Default)]
struct Batches {
    latencies: Vec<Duration>,
    time: Duration,
    /// The time after the turns until the replicas had all writes.
    catching_up: Duration,
    /// The processor time of the primary.
    cpu: Duration,
}

impl Batches {
    fn take_turn(&mut self, primary: &Server, runner: &mut Runner) -> Result<()> {
        let (cpu, start) = (primary.process.cpu()?, Instant::now());
        self.latencies.extend(runner.latencies(TURN)?);
        let end = Instant::now();
        self.time += end - start;
        // Replicas that catch up must not slow down the other group.
        let offset = || primary.info("replication", "master_repl_offset");
        for replica in ["slave0", "slave1"] {
            while !primary.info("replication", replica)?.contains(&format!("offset={},", offset()?)) {
                std::thread::sleep(Duration::from_millis(1));
            }
        }
        self.catching_up += end.elapsed();
        self.cpu += primary.process.cpu()?.saturating_sub(cpu);
        Ok(())
    }

    /// In microseconds.
    fn percentile(&self, percent: usize) -> f64 {
        let index = self.latencies.len() * percent / 100;
        self.latencies.clone().select_nth_unstable(index).1.as_secs_f64() * 1e6
    }
}

/// One load without and with quorum commit.
#[derive(Default)]
struct Comparison {
    without: Batches,
    with: Batches,
}

impl Comparison {
    fn measure(plain: &Server, quorum: &Server, load: Load, turns: u32) -> Result<Comparison> {
        let mut comparison = Comparison::default();
        let (mut to_plain, mut to_quorum) =
            (Runner::connect(plain.addr, load)?, Runner::connect(quorum.addr, load)?);
        for _ in 0..turns {
            comparison.without.take_turn(plain, &mut to_plain)?;
            comparison.with.take_turn(quorum, &mut to_quorum)?;
        }
        Ok(comparison)
    }

    /// The lost throughput in percent, if `time` is the time that the batches took.
    fn cost(&self, time: fn(&Batches) -> Duration) -> f64 {
        let rate = |batches: &Batches| batches.latencies.len() as f64 / time(batches).as_secs_f64();
        (1.0 - rate(&self.with) / rate(&self.without)) * 100.0
    }

    /// The added latency at a percentile, in microseconds.
    fn added(&self, percent: usize) -> f64 {
        self.with.percentile(percent) - self.without.percentile(percent)
    }
}

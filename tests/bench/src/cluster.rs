//! Cluster mode: the cost of slots on one node, and that of the bus in a large, idle cluster.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tanist_admin::cluster::SLOTS;
use tanist_local::Server;

use super::load::{self, Load, Runner};
use super::{Contender, Sample, Setting, cpu, machine, memory};

pub(super) const ENABLED: [&str; 2] = ["--cluster-enabled", "yes"];
const VALUE_BYTES: usize = 64;
/// Time limit for all nodes to agree.
const AGREEMENT: Duration = Duration::from_secs(180);

/// Waits until `CLUSTER INFO` of all nodes has this line.
pub(super) fn await_all(nodes: &[Server], line: &str) -> Result<()> {
    let start = Instant::now();
    for node in nodes {
        while !node.request("CLUSTER INFO")?.lines().any(|other| other == line) {
            ensure!(start.elapsed() < AGREEMENT, "{} does not report {line}", node.addr);
            sleep(Duration::from_millis(100));
        }
    }
    Ok(())
}

/// Starts a node that has all slots.
pub(super) fn whole_cluster(setting: &Setting, contender: &Contender) -> Result<Server> {
    let server = setting.start(contender, 0, &ENABLED)?;
    server.request(&format!("CLUSTER ADDSLOTSRANGE 0 {}", SLOTS - 1))?;
    await_all(std::slice::from_ref(&server), "cluster_state:ok")?;
    Ok(server)
}

pub(super) fn cpu(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let keys = if setting.quick { 100_000 } else { 1_000_000 };
    let server = whole_cluster(setting, contender)?;
    Runner::fill(server.addr, &load::SET, keys, VALUE_BYTES)?;
    let measure = |(form, name)| {
        let load = Load { form, connections: setting.connections, pipeline: 100, keys, value: VALUE_BYTES };
        Ok(Sample {
            row: format!("cluster-cpu-{name}"),
            value: cpu::per_command(setting, &[&server], load)?[0],
        })
    };
    [(&load::SET, "set"), (&load::GET, "get")].into_iter().map(measure).collect()
}

pub(super) fn added_memory(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let keys = if setting.quick { 200_000 } else { 4_000_000 };
    let per_key = |server: Server| -> Result<f64> {
        Runner::fill(server.addr, &load::SET, keys, VALUE_BYTES)?;
        Ok(memory::stable_memory(&server)? as f64 / keys as f64)
    };
    let standalone = per_key(setting.start(contender, 0, &[])?)?;
    let value = per_key(whole_cluster(setting, contender)?)? - standalone;
    Ok(vec![Sample { row: "cluster-memory-added".to_owned(), value }])
}

pub(super) fn idle(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    // Each node pings each other one once in this time.
    let (shards, time) =
        if setting.quick { (3, Duration::from_secs(2)) } else { (50, Duration::from_millis(7500)) };
    let nodes = form(setting, contender, shards)?;
    // The nodes still exchange what has changed last, and those of Tanist choose their witnesses one by one.
    sleep(if contender.own() { 2 * time } else { time });
    let read = || -> Result<(Duration, u64)> {
        Ok((nodes.iter().map(|node| node.process.cpu()).sum::<Result<_>>()?, loopback_bytes()?))
    };
    let before = read()?;
    sleep(time);
    let (after, node_seconds) = (read()?, nodes.len() as f64 * time.as_secs_f64());
    let (cpu, bytes) = ((after.0 - before.0).as_secs_f64(), (after.1 - before.1) as f64);
    Ok(vec![
        Sample { row: "cluster-idle-cpu".to_owned(), value: 1e3 * cpu / node_seconds },
        Sample { row: "cluster-idle-traffic".to_owned(), value: bytes / 1e3 / node_seconds },
    ])
}

/// Starts a cluster in which each shard has two nodes.
pub(super) fn form(setting: &Setting, contender: &Contender, shards: u16) -> Result<Vec<Server>> {
    let cores = format!("0-{}", machine::cores().max(2) - 1);
    let start = |i| setting.start_on(contender, i, &cores, &ENABLED);
    let nodes: Vec<Server> = (0..2 * shards).map(start).collect::<Result<_>>()?;
    let (primaries, replicas) = nodes.split_at(shards.into());
    let border = |i: usize| i * usize::from(SLOTS) / primaries.len();
    for (i, node) in nodes.iter().enumerate() {
        node.request(&format!("CLUSTER SET-CONFIG-EPOCH {}", i + 1))?;
        if i < primaries.len() {
            node.request(&format!("CLUSTER ADDSLOTSRANGE {} {}", border(i), border(i + 1) - 1))?;
        }
    }
    for node in &nodes[1..] {
        node.request(&format!("CLUSTER MEET 127.0.0.1 {}", setting.port))?;
    }
    await_all(&nodes, &format!("cluster_known_nodes:{}", nodes.len()))?;
    await_all(&nodes, "cluster_state:ok")?;
    for (replica, primary) in replicas.iter().zip(primaries) {
        replica.request(&format!("CLUSTER REPLICATE {}", primary.request("CLUSTER MYID")?))?;
    }
    replicas.iter().try_for_each(Server::wait_for_link)?;
    Ok(nodes)
}

/// Returns the number of bytes that all processes have sent over the loopback interface, with the headers of the packets.
fn loopback_bytes() -> Result<u64> {
    let table = std::fs::read_to_string("/proc/net/dev")?;
    let counters = table.lines().find_map(|line| line.trim_start().strip_prefix("lo:"));
    counters.and_then(|line| line.split_whitespace().next()?.parse().ok()).context("no loopback interface")
}

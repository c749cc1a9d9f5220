//! Many primaries that fail at once, and primaries that only seem to.

use std::fmt::Write as _;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::Result;
use tanist_local::process::Signal;
use tanist_local::{Directory, Server, within};

use super::{Contender, Sample, Setting, cluster, machine};

/// A recovery that takes longer is reported with this time.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(60);

/// Three sentinels monitor 100 groups of two nodes, without heartbeats, and all primaries are killed.
pub(super) fn groups(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let (groups, idle): (u16, _) =
        if setting.quick { (5, Duration::from_secs(1)) } else { (100, Duration::from_secs(10)) };
    let cores = format!("0-{}", machine::cores().max(2) - 1);
    let nodes: Vec<Server> =
        (0..2 * groups).map(|i| setting.start_on(contender, i, &cores, &[])).collect::<Result<_>>()?;
    let (primaries, replicas) = nodes.split_at(groups.into());
    let mut conf = String::new();
    for (primary, replica) in primaries.iter().zip(replicas) {
        let port = primary.addr.port();
        replica.request(&format!("REPLICAOF 127.0.0.1 {port}"))?;
        writeln!(
            conf,
            "sentinel monitor g{port} 127.0.0.1 {port} 2\nsentinel down-after-milliseconds g{port} 5000"
        )?;
    }
    replicas.iter().try_for_each(Server::wait_for_link)?;
    let sentinels: Vec<Server> =
        (0..3).map(|i| sentinel(setting, contender, 2 * groups + i, &conf)).collect::<Result<_>>()?;
    for sentinel in &sentinels {
        within(RECOVERY_TIMEOUT, "the discovery of all groups", || {
            Ok(sentinel.request("INFO sentinel")?.matches("slaves=1,sentinels=3").count() == primaries.len())
        })?;
    }
    sleep(idle);
    let before = sentinels[0].process.cpu()?;
    sleep(idle);
    let cpu = 1e3 * (sentinels[0].process.cpu()? - before).as_secs_f64() / idle.as_secs_f64();
    Ok(vec![
        Sample { row: "groups-idle-cpu".to_owned(), value: cpu },
        Sample { row: "groups-failover".to_owned(), value: replace(primaries, Signal::KILL, replicas) },
    ])
}

pub(super) fn sentinel(setting: &Setting, contender: &Contender, slot: u16, groups: &str) -> Result<Server> {
    let (dir, port) = (Directory::below(&setting.scratch, "sentinel")?, setting.port + slot);
    std::fs::write(dir.join("sentinel.conf"), format!("bind 127.0.0.1\nport {port}\n{groups}"))?;
    let mut command = Command::new(contender.sentinel.as_ref().unwrap_or(&setting.tanist));
    command.args(contender.own().then_some("sentinel")).arg(dir.join("sentinel.conf"));
    Server::start(command, port, dir)
}

/// Freezes 15 of the 32 primaries of a cluster.
pub(super) fn frozen_minority(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let shards: u16 = if setting.quick { 3 } else { 32 };
    let nodes = cluster::form(setting, contender, shards)?;
    nodes.iter().try_for_each(|node| node.request("CONFIG SET cluster-node-timeout 5000").map(drop))?;
    sleep(Duration::from_secs(15));
    let ((primaries, replicas), frozen) = (nodes.split_at(shards.into()), usize::from((shards - 1) / 2));
    let promoted = replace(&primaries[..frozen], Signal::STOP, &replicas[..frozen]);
    // Earlier, a node may not have noticed that it is cut off.
    sleep(Duration::from_secs(10));
    cluster::await_all(&nodes[frozen..], "cluster_state:ok")?;
    Ok(vec![Sample { row: "cluster-frozen".to_owned(), value: promoted }])
}

/// Signals the primaries. Returns the milliseconds until all their replicas are promoted.
fn replace(primaries: &[Server], signal: Signal, replicas: &[Server]) -> f64 {
    let start = Instant::now();
    primaries.iter().for_each(|primary| _ = primary.process.signal(signal));
    for replica in replicas {
        while start.elapsed() < RECOVERY_TIMEOUT
            && !replica.request("ROLE").is_ok_and(|role| role.starts_with("master"))
        {
            sleep(Duration::from_millis(10));
        }
    }
    1e3 * start.elapsed().as_secs_f64()
}

/// Stops the six nodes of an idle cluster in turn for 700 ms, as an exhausted CPU quota does, and counts the failovers.
pub(super) fn throttled(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let nodes = cluster::form(setting, contender, 3)?;
    nodes
        .iter()
        .filter(|_| contender.own())
        .try_for_each(|node| node.request("CONFIG SET cluster-silent-after 300").map(drop))?;
    sleep(Duration::from_secs(5));
    let leads = |node: &Server| -> Result<bool> { Ok(node.request("ROLE")?.starts_with("master")) };
    let minute = |name: &str| {
        let mut failovers = 0;
        for node in nodes.iter().cycle().take(if setting.quick { 3 } else { 60 }) {
            let has_led = leads(node)?;
            node.process.signal(Signal::STOP);
            sleep(Duration::from_millis(700));
            node.process.signal(Signal::CONT);
            sleep(Duration::from_millis(300));
            failovers += u32::from(has_led && !leads(node)?);
        }
        Ok(Sample { row: format!("cluster-throttled-{name}"), value: failovers.into() })
    };
    ["first", "second"].into_iter().map(minute).collect()
}

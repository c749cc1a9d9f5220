//! The figures of the README: a few medians of the tables in the manual.

use anyhow::{Context, Result, ensure};

use crate::results::{Results, Row, Summary};

const ROWS: [Row<'static>; 6] = [
    ("gap-crash", "Pause in writes when the primary's process crashes", " ms"),
    ("gap-hang", "Pause in writes when the primary stops replying, as when its host is lost", " ms"),
    ("planned-lost", "Acknowledged writes lost in a plain `SENTINEL FAILOVER` under full load", ""),
    ("cpu-p100-set", "CPU time per pipelined `SET`", " µs"),
    ("group-set-cpu", "CPU time per `SET` of 50 clients without pipelining, in a group of three", " µs"),
    ("group-set-p999", "99.9th percentile of latency in that group, at 10,000 `SET` per second", " µs"),
];

/// `failover_times` is the table of `cargo xtask failover-times`.
pub(super) fn text(results: &Results, failover_times: &str) -> Result<String> {
    let table = results.markdown("Measurement", ROWS.into_iter(), Summary::brief)?;
    Ok(format!("{table}\n{}\n\n{}", proxy(results)?, lost_host(results, failover_times)?))
}

fn proxy(results: &Results) -> Result<String> {
    let own = |row| anyhow::Ok(results.own(row)?.brief(" µs"));
    let best_peer = |row| {
        let peers = results.row(row).skip(1).filter_map(|(_, summary)| summary);
        let best = peers.min_by(|a, b| a.median.total_cmp(&b.median));
        best.map(|best| best.brief(" µs")).with_context(|| format!("no peer has the row {row}"))
    };
    Ok(format!(
        "Behind `tanist proxy`, 50 clients without pipelining cost the primary \
         [{} per `SET` and {} per `GET`](docs/internals/benchmarks.md#the-proxy) with quorum commit. \
         In the same run, the better of Redis and Valkey needed {} and {} without a proxy. \
         That work is not gone: it has moved to the proxy, a process of which you can run as many as you need.",
        own("set-tanist-primary")?,
        own("get-tanist-primary")?,
        best_peer("set-direct-primary")?,
        best_peer("get-direct-primary")?,
    ))
}

fn lost_host(results: &Results, table: &str) -> Result<String> {
    let row = table.lines().find_map(|line| line.strip_prefix("| the primary's host is lost | "));
    let cells = row.context("no time for a lost host")?.trim_end_matches(" |").split(" | ");
    // The first cell is a setting, and a range follows each median.
    let medians: Vec<&str> = cells.skip(1).filter_map(|cell| cell.split(" (").next()).collect();
    ensure!(medians.len() == results.contenders().len(), "a server has no time for a lost host");
    let with = |(median, server): (&&str, &String)| {
        format!("{median} with {}", if server.starts_with("valkey") { "Valkey" } else { "Redis" })
    };
    let peers: Vec<String> = medians.iter().zip(results.contenders()).skip(1).map(with).collect();
    Ok(format!(
        "With its default heartbeats, which tell a silent host from a busy node, a \
         [lost host stops writes](docs/internals/measured-losses.md#how-long-writes-stop) for {}, against {}.",
        medians[0],
        peers.join(" and ")
    ))
}

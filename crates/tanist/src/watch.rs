//! `tanist watch`: writes to a group while an operator works on it, and reports what its clients noticed.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use clap::Args;
use serde::Serialize;
use serde_json::json;
use tanist_admin::cluster::{Cluster, Map};
use tanist_admin::observe::Depth;
use tanist_admin::output::{ms, print_report, print_stderr};
use tanist_admin::target::{Fallback, Reached, TargetOptions};
use tanist_admin::{duration, signals};
use tanist_advice::Deployment;
use tanist_advice::deployment::Node;
use tanist_local::clients::checker::Tally;
use tanist_local::clients::eviction;
use tanist_local::clients::running::{Clients, Writes};
use tanist_local::clients::writers::{Load, WriterRecord, longest_gap};

use crate::cli::at_least_one;
use crate::directories::Local;

/// Without `--for`, the rate of the clients leaves memory for at least this long.
const MIN_OPEN_TIME: Duration = Duration::from_secs(600);

/// Write to a group, or to each shard of a cluster, while you work on it, and report gaps and lost writes
///
/// Ends with Ctrl-C. The group's data is not touched: the writes have keys of their own, which are deleted at the end. The
/// exit status is 1 if an acknowledged write was lost, or if no write was acknowledged for longer than --max-gap.
/// Near maxmemory, the clients write more slowly. Before they could evict a key, the command ends with exit status 1.
#[derive(Args, Debug)]
#[command(mut_arg("user", |option| option.hide(true)), mut_arg("sentinel_user", |option| option.hide(true)))]
pub(crate) struct Watch {
    /// End after this time; a bare number means seconds
    #[arg(long = "for", value_name = "TIME", value_parser = duration::seconds)]
    limit: Option<Duration>,
    /// Number of clients that write; in a cluster, to each shard
    #[arg(long, default_value_t = 4, value_parser = at_least_one)]
    writers: usize,
    /// Writes per second and client
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
    rate: u32,
    /// Longest accepted time without an acknowledged write; a bare number means milliseconds
    #[arg(long, value_name = "TIME", value_parser = duration::millis)]
    max_gap: Option<Duration>,
    /// Also write so many keys that the group can evict its own
    #[arg(long)]
    accept_loss: bool,
    /// Print the report as JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: TargetOptions,
}

/// What the clients have noticed.
#[derive(Serialize)]
struct Report {
    group: String,
    duration_ms: f64,
    acknowledged: u64,
    lost: u64,
    refused: u64,
    unknown: u64,
    wrong: u64,
    refused_present: u64,
    /// The longest time without an acknowledged write.
    gap_ms: f64,
    /// When that began.
    gap_after_ms: f64,
    primaries: Vec<Primary>,
    errors: BTreeSet<String>,
}

/// A primary, and when it acknowledged its first write.
#[derive(Serialize)]
struct Primary {
    address: SocketAddr,
    after_ms: f64,
}

impl Watch {
    /// Runs until Ctrl-C or the time limit. Returns whether the group kept all writes without a long gap.
    pub(crate) fn execute(&self) -> Result<bool> {
        let stop = signals::stop_flag()?;
        let (all, max_time, is_cluster) =
            match self.target.find(Fallback::Only, &Local)?.with_default_user()?.connect()? {
                Reached::Group(mut group) => {
                    let (load, max_time) = self.load(&group.observe(Depth::State)?)?;
                    let clients = Clients::of_group(&mut group, load)?.await_first_write(&stop)?;
                    (vec![(group.name.clone(), clients)], max_time, false)
                }
                Reached::Cluster(mut cluster) => {
                    let map = cluster.survey()?.map;
                    let (load, max_time) = self.load(&cluster.observe(Depth::State)?)?;
                    (start_in_shards(&cluster, &map, load, &stop)?, max_time, true)
                }
                Reached::Node(address) => return Err(Reached::lone(&address)),
            };
        let name = if is_cluster { format!("{} shards", all.len()) } else { all[0].0.clone() };
        print_stderr(format_args!("writing to {name}; Ctrl-C ends and reports"));
        let deadline = self.limit.or(max_time).and_then(|limit| Instant::now().checked_add(limit));
        while !stop.load(Ordering::Relaxed) && deadline.is_none_or(|deadline| Instant::now() < deadline) {
            sleep(Duration::from_millis(20));
        }
        let is_cut_short = self.limit.is_none() && !stop.load(Ordering::Relaxed);
        if is_cut_short {
            print_stderr(
                "ending early, because more keys could evict yours. To watch longer, lower --rate or --writers",
            );
        }
        let all = Vec::from_iter(all.into_iter().map(|(name, clients)| (name, clients.stop())));
        // All are checked before the first error is returned, so that their keys are deleted.
        let reports = Vec::from_iter(all.into_iter().map(|(name, writes)| Report::of(name, writes)));
        let reports = reports.into_iter().collect::<Result<Vec<_>>>()?;
        let json = || if is_cluster { json!({ "shards": reports }) } else { json!(reports[0]) };
        print_report(self.json, json, || reports.iter().map(Report::text).collect::<Vec<_>>().join("\n"))?;
        let is_good = |r: &Report| {
            self.max_gap.is_none_or(|max| r.gap_ms <= ms(max)) && r.lost + r.wrong + r.refused_present == 0
        };
        Ok(reports.iter().all(is_good) && !is_cut_short)
    }

    /// Returns a load that evicts no key of any node, and the time for which that holds if it is limited.
    fn load(&self, all: &Deployment) -> Result<(Load, Option<Duration>)> {
        let mut load =
            Load { writers: self.writers, confirming: 0, pipeline: 1, rate: Some(f64::from(self.rate)) };
        let nodes = Vec::from_iter(all.nodes.iter().filter_map(Node::info).filter(|_| !self.accept_loss));
        let max_time = eviction::prevent(&mut load, self.limit.unwrap_or(MIN_OPEN_TIME), &nodes)?;
        Ok((load, max_time))
    }
}

/// Starts the clients of each shard. Returns them with its name.
fn start_in_shards(
    cluster: &Cluster,
    map: &Map,
    load: Load,
    stop: &AtomicBool,
) -> Result<Vec<(String, Clients)>> {
    let mut all = Vec::new();
    ensure!(map.owners().next().is_some(), "no node of that cluster has slots");
    for primary in map.owners() {
        match Clients::of_shard(cluster, map, primary, load)
            .and_then(|clients| clients.await_first_write(stop))
        {
            Ok(clients) => all.push((primary.shard_name(), clients)),
            Err(error) => {
                all.into_iter().for_each(|(_, clients)| _ = clients.stop().delete());
                return Err(error.context(primary.shard_name()));
            }
        }
    }
    Ok(all)
}

impl Report {
    /// Checks the writes, and deletes them.
    fn of(group: String, writes: Writes) -> Result<Report> {
        let (found, deleted) = (writes.read_back(), writes.delete());
        let Tally { acked, lost, refused, unknown, wrong, refused_present, .. } = Tally::of(&found?.1);
        deleted?;
        let Writes { logs, duration, .. } = writes;
        let gap = longest_gap(&logs, Duration::ZERO..duration);
        let primary = |(at, address)| Primary { address, after_ms: ms(at) };
        Ok(Report {
            group,
            duration_ms: ms(duration),
            acknowledged: acked,
            lost,
            refused,
            unknown,
            wrong,
            refused_present,
            gap_ms: ms(gap.length),
            gap_after_ms: ms(gap.start),
            primaries: primaries(&logs).into_iter().map(primary).collect(),
            errors: logs.into_iter().flat_map(|log| log.errors).collect(),
        })
    }
}

/// Returns the primaries in the order of their first writes.
fn primaries(logs: &[WriterRecord]) -> Vec<(Duration, SocketAddr)> {
    let mut all: Vec<(Duration, SocketAddr)> = logs.iter().flat_map(|log| log.first_acks.clone()).collect();
    all.sort_unstable();
    all.dedup_by_key(|(_, primary)| *primary);
    all
}

impl Report {
    fn text(&self) -> String {
        let mut out = format!(
            "{}: {} writes acknowledged in {:.1} s, {} lost\nlongest time without an acknowledged write: {:.1} ms, after {:.1} s\n",
            self.group,
            self.acknowledged,
            self.duration_ms / 1e3,
            self.lost,
            self.gap_ms,
            self.gap_after_ms / 1e3,
        );
        for Primary { address, after_ms } in &self.primaries {
            let _ = writeln!(out, "{address} was the primary after {:.1} s", after_ms / 1e3);
        }
        for error in &self.errors {
            let _ = writeln!(out, "error that clients received: {error}");
        }
        out
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(first: &[(u64, &str)]) -> WriterRecord {
        let ms = Duration::from_millis;
        WriterRecord {
            first_acks: first.iter().map(|(at, primary)| (ms(*at), primary.parse().unwrap())).collect(),
            ..WriterRecord::default()
        }
    }

    #[test]
    fn primaries_are_listed_once_per_change() {
        let (a, b) = ("10.0.0.1:1", "10.0.0.2:1");
        let logs = [log(&[(1, a), (50, b), (90, a)]), log(&[(2, a), (60, b)])];
        let found: Vec<u128> = primaries(&logs).iter().map(|(at, _)| at.as_millis()).collect();
        assert_eq!(found, [1, 50, 90]);
    }
}

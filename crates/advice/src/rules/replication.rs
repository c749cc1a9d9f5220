//! The rules about the links between a primary and its replicas.

use std::time::Duration;

use tanist_config::choice::ReplicaReads;

use super::Severity::{Critical, Warning};
use super::{Fix, Found, Rule, Source};
use crate::case::Case;
use crate::deployment::{MAX_SKEW, Node};
use crate::requirements::Input;
use crate::units::{Bytes, time};

/// A backlog should bridge an interruption of this length.
const MIN_BACKLOG_TIME: Duration = Duration::from_secs(10);
/// Fewer reads on a replica may be those of an operator.
const MIN_READS: u64 = 100;

#[rustfmt::skip]
pub(super) const RULES: &[Rule] = &[
    Rule::new("short-backlog", short_backlog, [
        "A replica that was away for longer than the backlog lasts copies all data again.",
        "Give the backlog the writes of a minute.",
        "operate/replication.md#size-the-backlog",
    ]),
    Rule::new("endless-resync", endless_resync, [
        "If the writes during a full resync exceed the output limit of a replica, the resync fails and begins again.",
        "Raise the limit of replicas above the writes of one resync.",
        "operate/replication.md#slow-replicas",
    ]),
    Rule::new("idle-link-timeout", idle_link, [
        "Without writes, only the pings of the primary keep a replica from timing out.",
        "Keep `repl-timeout` well above `repl-ping-replica-period`.",
        "operate/replication.md",
    ]),
    Rule::new("outdated-reads", outdated_reads, [
        "By default, a replica returns old values, and writes that a failover then removes.",
        "Set `replica-reads linearizable` on all nodes, or `committed` if old values do no harm.",
        "operate/guarantees.md#what-a-read-can-return",
    ]),
    Rule::new("clocks-differ", clocks, [
        "Keys expire by the clock of the primary, so a failover moves their expiry.",
        "Synchronise the clocks of the hosts, for example with `timedatectl set-ntp true`.",
        "operate/troubleshooting.md#other-faults",
    ]).seen_in(Source::Members).spoiling_replicas(),
];

fn short_backlog(case: &Case<'_>, found: &mut Found) {
    for node in case.replicated().filter(|node| node.is_primary) {
        let (rate, size) = (case.log_rate(node), Bytes(node.config.repl_backlog_size));
        if size.0 < rate.0.saturating_mul(MIN_BACKLOG_TIME.as_secs()) {
            let lasts = Duration::from_secs_f64(size.0 as f64 / rate.0 as f64);
            let evidence =
                format!("the backlog of {size} has the writes of {}, at {rate} per second", time(lasts));
            let wanted = rate.times(60.0);
            let fix = match node.config.maxmemory {
                0 => Fix::set("repl-backlog-size", wanted.directive()),
                limit => {
                    let [limit, backlog] =
                        [Bytes(limit.saturating_add(wanted.0)), wanted].map(Bytes::directive);
                    let text = format!(
                        "The backlog counts towards `maxmemory`. If the hosts have the memory, send every node of the group or shard `CONFIG SET maxmemory {limit} repl-backlog-size {backlog}` and `CONFIG REWRITE`."
                    );
                    Fix::everywhere(text, &[("maxmemory", &limit), ("repl-backlog-size", &backlog)])
                }
            };
            found.at(node, Warning, evidence, fix);
        }
    }
}

fn endless_resync(case: &Case<'_>, found: &mut Found) {
    for node in case.replicated().filter(|node| node.is_primary) {
        let (config, duration) = (&node.config, case.load_time(node));
        let (writes, limits) = (
            Bytes((case.log_rate(node).0 as f64 * duration.as_secs_f64()) as u64),
            config.client_output_buffer_limit.replica,
        );
        let soft = if duration.as_secs() > limits.soft_seconds { limits.soft } else { 0 };
        // A limit below the backlog has no effect.
        let limit = [limits.hard, soft]
            .into_iter()
            .filter(|limit| *limit > 0)
            .min()
            .map(|limit| Bytes(limit.max(config.repl_backlog_size)));
        if let Some(limit) = limit.filter(|limit| writes > *limit) {
            let evidence = format!(
                "a resync takes about {}, in which {writes} are written; the limit is {limit}",
                time(duration)
            );
            let fix = Fix::set(
                "client-output-buffer-limit",
                format!("replica {} 0 0", writes.times(2.0).directive()),
            );
            found.at(node, Warning, evidence, fix);
        }
    }
}

fn idle_link(case: &Case<'_>, found: &mut Found) {
    for shard in case.shards.iter().filter(|shard| shard.len() > 1) {
        let known = || shard.iter().filter(|node| node.member.is_up() && !node.is_config_hidden);
        let period = known().map(|node| node.config.repl_ping_replica_period).max().unwrap_or(0);
        for node in known().filter(|node| node.config.repl_timeout <= period) {
            let evidence = format!(
                "repl-timeout is {}, and repl-ping-replica-period is {period}",
                node.config.repl_timeout
            );
            found.at(node, Warning, evidence, Fix::set("repl-timeout", (u64::from(period) * 3).max(60)));
        }
    }
}

fn outdated_reads(case: &Case<'_>, found: &mut Found) {
    let is_required = case.needs.checks(Input::Reads) && case.needs.reads_replicas;
    let requirement = || is_required.then(|| case.needs.option(Input::Reads));
    if is_required && case.shards.iter().any(|shard| shard.len() < 2) {
        found.add(Critical, "a primary has no replica", "Add a replica.").requirement = requirement();
    }
    for shard in case.shards.iter().filter(|shard| shard.len() > 1) {
        let is_unconfirmed = |node: &Node| node.info().is_some_and(|info| info.reads_unconfirmed.is_some());
        let can_confirm = shard.iter().all(|node| node.member.is_tanist() && !is_unconfirmed(node));
        for node in shard {
            let reads = node.info().and_then(|info| info.local_reads).filter(|_| !node.is_primary);
            let (severity, evidence) = match (node.replica_reads(), reads) {
                (ReplicaReads::Local, _) if is_required => {
                    (Critical, "reads on a replica can return old values")
                }
                (ReplicaReads::Local, Some(MIN_READS..)) => {
                    (Warning, "clients have read from this replica, and can get old values")
                }
                (ReplicaReads::Local, _) => continue,
                _ if is_unconfirmed(node) => {
                    (Critical, "its reads fail, because the node that it follows cannot confirm them")
                }
                (ReplicaReads::Committed, _) if is_required => {
                    (Critical, "reads on a replica can return old values")
                }
                _ => continue,
            };
            // Any node can become a replica.
            let fix = match (can_confirm, case.deployment.is_running) {
                (false, _) => Fix::text(
                    "Read from the primary, and keep `replica-reads local` until all nodes run this version of Tanist and follow the primary directly.",
                ),
                (true, false) => Fix::set("replica-reads", "linearizable"),
                (true, true) => Fix::everywhere(
                    "Send every node of the group or shard `CONFIG SET replica-reads linearizable` and `CONFIG REWRITE`.",
                    &[("replica-reads", "linearizable")],
                ),
            };
            found.at(node, severity, evidence, fix).requirement = requirement();
        }
    }
}

fn clocks(case: &Case<'_>, found: &mut Found) {
    for (primary, replica) in case.pairs() {
        let (skew, direction) =
            (replica.clock_lead(primary), "ahead of").max((primary.clock_lead(replica), "behind"));
        if skew > MAX_SKEW {
            let evidence = format!("its clock is {} {direction} that of its primary", time(skew));
            found.at(replica, Warning, evidence, Fix::Remedy);
        }
    }
}

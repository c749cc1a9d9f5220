//! The configuration that a plan gives a data node.

use crate::net::HostId;
use crate::plan::{MAX_LAG, Plan};
use crate::world::NODE_PORT;
use tanist_config::ServerConfig;

/// The node's configuration.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
pub(super) fn config(index: usize, plan: &Plan) -> ServerConfig {
    let s = &plan.settings;
    let mut config = ServerConfig::default();
    let backlog = s.backlog.to_string();
    let (min, delay) = (s.min_replicas.to_string(), s.sync_delay.to_string());
    let (lag, lease) = (MAX_LAG.to_string(), s.lease.to_string());
    let primary = HostId::node(index % plan.groups).announced(plan);
    let port = NODE_PORT.to_string();
    let mut lines: Vec<(&str, Vec<&str>)> = vec![
        ("repl-backlog-size", vec![&backlog]),
        ("min-replicas-to-write", vec![&min]),
        ("min-replicas-max-lag", vec![&lag]),
        ("repl-timeout", vec!["5"]),
        ("repl-ping-replica-period", vec!["1"]),
        ("repl-diskless-sync-delay", vec![&delay]),
        ("repl-diskless-load", vec![s.load]),
        ("save", s.save.split(' ').collect()),
        ("client-output-buffer-limit", ["replica"].into_iter().chain(s.replica_limit).collect()),
        ("repl-throttling-enabled", vec!["no"]),
        ("enable-protected-configs", vec!["yes"]),
        ("enable-debug-command", vec!["yes"]),
        ("appendonly", vec![if s.fsync.is_empty() { "no" } else { "yes" }]),
        ("appendfsync", vec![if s.fsync.is_empty() { "everysec" } else { s.fsync }]),
        ("auto-aof-rewrite-min-size", vec!["16kb"]),
        ("list-max-listpack-size", vec!["8"]),
        ("set-max-listpack-entries", vec!["8"]),
        ("hash-max-listpack-entries", vec!["8"]),
        ("zset-max-listpack-entries", vec!["8"]),
        ("stream-node-max-entries", vec!["8"]),
        (
            "quorum-commit",
            vec![if s.is_auto {
                "auto"
            } else if s.commits {
                "yes"
            } else {
                "no"
            }],
        ),
        // The clients of the simulator expect an error from a primary without its majority.
        ("quorum-commit-wait", vec!["0"]),
        ("quorum-commit-lease", vec![&lease]),
        ("replica-reads", vec![s.replica_reads]),
        ("repl-compression", vec![s.compression]),
        ("replica-read-timeout", vec!["200"]),
        ("primary-resume-timeout", vec![if s.resumes { "3" } else { "0" }]),
    ];
    if plan.work.modules {
        lines.extend([("json-commands", vec!["yes"]), ("bloom-commands", vec!["yes"])]);
    }
    if plan.work.second_database && index + 1 == plan.nodes {
        lines.push(("databases", vec!["1"]));
    }
    let (own, timeout, silence) =
        (HostId::node(index).announced(plan), s.down_after.to_string(), s.silent_after.to_string());
    if plan.has_names {
        lines.push(("replica-announce-ip", vec![&own]));
    }
    if plan.shards > 0 {
        lines.extend([
            ("cluster-enabled", vec!["yes"]),
            ("bind", vec![&own]),
            ("cluster-node-timeout", vec![&timeout]),
            ("cluster-silent-after", vec![&silence]),
            // Otherwise one shard without a primary would leave the others without commands to check.
            ("cluster-require-full-coverage", vec!["no"]),
        ]);
    } else if index >= plan.groups {
        lines.push(("replicaof", vec![&primary, &port]));
    }
    if HostId::node(index) == crate::standby::STANDBY && plan.has_standby {
        lines.push(("replica-observer", vec!["yes"]));
    }
    for (name, args) in lines {
        config.set(name, &args).unwrap_or_else(|e| panic!("{name}: {e}"));
    }
    config
}

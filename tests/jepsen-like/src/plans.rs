//! Runs of the workloads with a name: the failures that users of Redis have reported, other faults that belong together,
//! and controls with Redis, which must break a guarantee.

use std::process::{Command, Stdio};
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use clap::Args;

/// Run named plans: faults that users have reported, and others that belong together
#[derive(Args, Debug)]
pub(crate) struct Plans {
    /// Names of plans
    #[arg(value_name = "NAME", required_unless_present_any = ["list", "all"])]
    names: Vec<String>,
    /// Show all plans with their options for 'workloads'
    #[arg(long)]
    list: bool,
    /// Run all plans
    #[arg(long, conflicts_with = "names")]
    all: bool,
    /// Seed for the faults and the operations
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// How long to inject faults in each plan
    #[arg(long, default_value_t = 8)]
    seconds: u64,
    /// Turn on quorum commit: then no fault may lose a write or cause a stale read. Leaves out the plans with Redis
    #[arg(long)]
    quorum_commit: bool,
    /// More options of 'workloads'
    #[arg(last = true, value_name = "OPTIONS")]
    options: Vec<String>,
}

/// A named run.
#[derive(Debug)]
pub(crate) struct Plan {
    pub(crate) name: &'static str,
    /// What is reported or tested.
    about: &'static str,
    faults: &'static str,
    options: &'static [&'static str],
}

const STORED: &[&str] = &["--directive", "appendonly yes"];
const SYNCED: &[&str] = &["--directive", "appendonly yes", "--directive", "appendfsync always"];
/// No acknowledged write may be lost, so a busy host must not cause an unplanned failover.
const PATIENT: &[&str] = &["--down-after", "5000"];
const REDIS: &[&str] = &["--control", "--server-bin", "redis-server", "--sentinel-bin", "redis-sentinel"];

const MIXED: &[&str] = &["--server-bin", "redis-server", "--mixed", "--nodes", "4"];

const fn plan(
    name: &'static str,
    about: &'static str,
    faults: &'static str,
    options: &'static [&'static str],
) -> Plan {
    Plan { name, about, faults, options }
}

/// All plans; the controls are last.
pub(crate) const PLANS: [Plan; 28] = [
    plan(
        "all-restart",
        "all members restart together, and each node believes to be the primary",
        "full-restart,blackout",
        STORED,
    ),
    plan("new-address", "the old primary returns at another address and stays primary", "move", STORED),
    plan("dead-addresses", "sentinels keep the former addresses of replicas", "replica-move", STORED),
    plan(
        "stale-primary",
        "a replica continues to follow a primary that was replaced",
        "halves",
        &["--directive", "appendonly yes", "--nodes", "4"],
    ),
    plan(
        "reused-address",
        "another, empty member starts at a known address",
        "replica-replace,sentinel-replace",
        STORED,
    ),
    plan(
        "two-nodes",
        "all hosts of a group with two nodes stop and start",
        "blackout,cut-off",
        &["--directive", "appendonly yes", "--nodes", "2"],
    ),
    plan(
        "empty-primary",
        "the primary restarts without data, and the replicas copy it",
        "reboot,replace",
        &[],
    ),
    plan(
        "election",
        "a tie between sentinels costs twice the failover timeout, which is longer than a plan may take",
        "crash,sentinel-crash,leader-crash,leader-hang",
        &["--pairs", "--sentinel-directive", "sentinel failover-timeout %name% 60000"],
    ),
    plan("switchover", "a planned switchover loses acknowledged writes", "planned", PATIENT),
    plan(
        "small-buffers",
        "a replica never finishes its full resync, because buffers overflow before",
        "replica-crash,replica-cut-off",
        &[
            "--directive",
            "repl-backlog-size 16kb",
            "--directive",
            "client-output-buffer-limit replica 1mb 256kb 5",
            "--down-after",
            "5000",
        ],
    ),
    plan(
        "full-disk",
        "a sentinel votes twice because its disk accepts no data",
        "sentinel-full-disk,crash",
        &["--pairs", "--directive", "appendonly yes"],
    ),
    plan(
        "read-only-disk",
        "a sentinel votes twice because its disk is read-only",
        "sentinel-read-only-disk,read-only-disk,replica-read-only-disk,crash",
        &["--pairs"],
    ),
    plan("name-server", "sentinels hang with the lookups of host names", "name-server", &[]),
    plan(
        "two-deployments",
        "sentinels of two deployments merge because their groups have the same name and addresses are reused",
        "other-deployment",
        &[],
    ),
    plan("failovers", "the primary is killed or hangs", "crash,hang", &[]),
    plan(
        "partitions",
        "the primary is cut off, also in one direction or from one host",
        "cut-off,one-way,partial",
        &[],
    ),
    plan("slow-links", "data between hosts is delayed or sent again", "slow-links,replica-cut-off", &[]),
    plan("packet-loss", "packets between hosts are lost", "packet-loss,planned", &[]),
    plan("clocks", "clocks jump and back again", "clock,replica-clock,sentinel-clock,crash", &["--pairs"]),
    plan(
        "outages",
        "all nodes are killed at once, and every acknowledged write is on their disks",
        "outage",
        SYNCED,
    ),
    plan("old-data", "nodes restart with an older copy of their data", "old-data,replica-old-data", STORED),
    plan(
        "restarts",
        "members restart one after the other",
        "restart,rolling-restart,replica-restart",
        PATIENT,
    ),
    plan(
        "others",
        "replicas and sentinels fail, and the primary's disk is full for a while",
        "replica-crash,replica-hang,replica-cut-off,replica-full-disk,sentinel-crash,sentinel-hang,full-disk",
        &["--down-after", "5000", "--directive", "appendonly yes"],
    ),
    plan(
        "pairs",
        "two members fail at the same time",
        "crash,hang,reboot,planned,cut-off,restart,replica-crash,replica-hang,sentinel-hang,one-way,partial",
        &["--pairs", "--directive", "appendonly yes"],
    ),
    plan("mixed", "half of the nodes are Redis", "crash,hang,planned,replica-crash,replica-restart", MIXED),
    plan("redis-switchover", "control: Redis loses writes in a planned switchover", "planned", REDIS),
    plan("redis-partition", "control: Redis loses writes when the primary is cut off", "cut-off", REDIS),
    plan("redis-empty-primary", "control: an empty primary of Redis wipes its replicas", "reboot", REDIS),
];

impl Plan {
    /// Returns the options of `workloads`.
    pub(crate) fn options(&self) -> Vec<&'static str> {
        ["--faults", self.faults].iter().chain(self.options).copied().collect()
    }

    /// Returns the additional options for quorum commit. If a majority of the nodes can crash together, the group
    /// continues without an operator only with `appendfsync always`.
    fn quorum_options(&self) -> Vec<&'static str> {
        let has = |name| self.faults.split(',').any(|fault| fault == name);
        let loses_majority = has("blackout") || self.options.contains(&"--pairs") && has("replica-crash");
        [&["--directive", "quorum-commit yes"][..], if loses_majority { SYNCED } else { &[] }].concat()
    }

    fn has_redis(&self) -> bool {
        self.options.contains(&"--server-bin")
    }

    pub(crate) fn is_control(&self) -> bool {
        self.options.contains(&"--control")
    }
}

impl Plans {
    /// Runs the plans. Returns whether all had the expected result.
    pub(crate) fn run(&self) -> Result<bool> {
        if self.list {
            PLANS.iter().for_each(|plan| println!("{:<20} {}", plan.name, plan.about));
            return Ok(true);
        }
        let named = |name: &String| {
            PLANS
                .iter()
                .find(|plan| plan.name == name)
                .with_context(|| format!("unknown plan {name:?}; see --list"))
        };
        let plans: Vec<&Plan> = if self.all {
            PLANS.iter().filter(|plan| !(self.quorum_commit && plan.has_redis())).collect()
        } else {
            self.names.iter().map(named).collect::<Result<_>>()?
        };
        let mut all_held = true;
        for plan in plans {
            let start = Instant::now();
            let (held, output) = self.run_one(plan)?;
            all_held &= held;
            let result = if held { "as expected" } else { "NOT AS EXPECTED" };
            println!("{:<20} {result} ({} s)", plan.name, start.elapsed().as_secs());
            if !held || !self.all {
                println!("{output}");
            }
        }
        Ok(all_held)
    }

    /// Returns whether the result is as expected, and the output.
    fn run_one(&self, plan: &Plan) -> Result<(bool, String)> {
        let (seed, seconds) = (self.seed.to_string(), self.seconds.to_string());
        let mut command = Command::new(std::env::current_exe()?);
        command
            .args(["workloads", "--seed", &seed, "--seconds", &seconds])
            .args(plan.options())
            .args(if self.quorum_commit { plan.quorum_options() } else { Vec::new() })
            .args(&self.options);
        let output = command.stderr(Stdio::inherit()).output()?;
        ensure!(
            matches!(output.status.code(), Some(0 | 1)),
            "the plan {} ended with {}",
            plan.name,
            output.status
        );
        Ok((output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned()))
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;

    #[test]
    fn options_of_all_plans_are_valid() {
        for plan in &PLANS {
            let args = ["jepsen-like", "workloads"].into_iter().chain(plan.options());
            crate::Options::try_parse_from(args).unwrap_or_else(|error| panic!("{}: {error}", plan.name));
        }
    }
}

//! All steps of CI.
//!
//! A step is a command for bash in the root of the repository. Each build leaves its programs in a directory
//! `$BUILT/NAME`, and a step that mentions this directory waits for that build. `$TESTED` is the directory of the build
//! that the step's part tests. `.ci/install` has the tools of each part. A command exits with 77 if it cannot run on this
//! machine, and prints the reason as its last line.

use both::*;

/// The steps that a name on the command line selects.
pub(super) struct Part {
    pub(super) name: &'static str,
    pub(super) tier: Tier,
    /// The name of the build that `$TESTED` stands for.
    pub(super) tested: &'static str,
    pub(super) steps: &'static [Step],
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Tier {
    /// Runs before every submission, and is never skipped.
    Gate,
    /// Runs with `--full`.
    Full,
}

pub(super) struct Step {
    pub(super) name: &'static str,
    pub(super) load: Load,
    command: &'static str,
    /// A build whose results the command uses in Cargo's own directory.
    after: Option<&'static str>,
}

/// How a step uses the machine.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Load {
    /// It uses all cores, and its result does not depend on its speed. It gets the time that other steps leave idle.
    Computes,
    /// It listens on ports of this machine.
    Listens,
    /// It uses no ports, or a network of its own.
    Isolated,
}

impl Part {
    /// Returns the command of one of this part's steps.
    pub(super) fn command(&self, step: &Step) -> String {
        step.command.replace("$TESTED", &format!("$BUILT/{}", self.tested))
    }

    /// Returns whether one of this part's steps uses the result of `build`.
    pub(super) fn needs(&self, step: &Step, build: &Step) -> bool {
        step.after == Some(build.name) || self.command(step).contains(&format!("$BUILT/{}/", build.name))
    }
}

impl Step {
    pub(super) const fn new(name: &'static str, load: Load, command: &'static str) -> Step {
        Step { name, load, command, after: None }
    }

    const fn after(self, build: &'static str) -> Step {
        Step { after: Some(build), ..self }
    }
}

const fn gate(name: &'static str, steps: &'static [Step]) -> Part {
    Part { name, tier: Tier::Gate, tested: "debug", steps }
}

const fn full(name: &'static str, steps: &'static [Step]) -> Part {
    Part { name, tier: Tier::Full, tested: "shipped", steps }
}

const fn with_assertions(part: Part) -> Part {
    Part { tested: "debug", ..part }
}

const fn computes(name: &'static str, command: &'static str) -> Step {
    Step::new(name, Load::Computes, command)
}

const fn listens(name: &'static str, command: &'static str) -> Step {
    Step::new(name, Load::Listens, command)
}

const fn isolated(name: &'static str, command: &'static str) -> Step {
    Step::new(name, Load::Isolated, command)
}

/// The steps that test both the debug build and the shipped program.
#[rustfmt::skip]
mod both {
    use super::{Step, isolated, listens};

    pub(super) const DRILLS: Step = listens("drills", "for fault in crash hang reboot planned; do $TESTED/tanist drill $fault; done");
    pub(super) const STORED_DATA: Step = listens("stored data", "tests/released/open.py $TESTED/tanist");
    pub(super) const REGISTERS: Step = listens("registers", "TANIST_PROGRAM=$TESTED/tanist $BUILT/debug/jepsen-like --seconds 20");
    pub(super) const ALL_PLANS: Step = listens("all plans", "TANIST_PROGRAM=$TESTED/tanist $BUILT/debug/jepsen-like plan --all --seconds 5 --side-by-side 2 -- --rate 250");
    pub(super) const QUORUM_PLANS: Step = listens("quorum commit", "TANIST_PROGRAM=$TESTED/tanist $BUILT/debug/jepsen-like plan --quorum-commit failovers partitions outages empty-primary");
    pub(super) const POWER_LOSS: Step = listens("power loss", "TANIST_PROGRAM=$TESTED/tanist $BUILT/debug/jepsen-like restarts --count 40 --power-loss");
    pub(super) const FAILING_DISKS: Step = listens("failing disks", "TANIST_PROGRAM=$TESTED/tanist $BUILT/debug/jepsen-like disk-faults");
    pub(super) const RANDOM_CALLS: Step = listens("random calls", "tests/compat/robustness.py $TESTED/tanist-server --seconds 24 --seed 1");
    pub(super) const TCL: Step = isolated("tcl of one node", "tests/compat/redis_suite.py $TESTED/tanist --jobs 4 --retry");
    pub(super) const OPERATORS: Step = isolated("operators", "tests/compat/cluster_operators.py $TESTED/tanist");
    pub(super) const HANGING_DISKS: Step = isolated("hanging disks", "tests/compat/cluster_disks.py $TESTED/tanist");
    pub(super) const REPLICATION: Step = listens("replication", "TANIST_SERVER=$TESTED/tanist-server $BUILT/debug/interop --peer redis-server --peer $REDIS_8");
    pub(super) const COMPARISON: Step = isolated("comparison with 8.8", "tests/compat/redis_8.py $TESTED/tanist $REDIS_8 --older /usr/bin/redis-server");
    pub(super) const MIGRATION: Step = isolated("cluster migration", "tests/compat/cluster_migration.py $TESTED/tanist");
}

#[rustfmt::skip]
pub(super) const BUILDS: Part = full("build", &[
    computes("debug", ".ci/build debug"),
    computes("shipped", ".ci/build shipped"),
    isolated("packages", "$XTASK package --binary $BUILT/shipped/tanist --out $BUILT/packages"),
    computes("sanitized", ".ci/sanitize --no-run"),
    computes("3cfcae8", ".ci/build 3cfcae8"),
    computes("e783a17", ".ci/build e783a17"),
]);

#[rustfmt::skip]
pub(super) const PARTS: &[Part] = &[
    gate("tests", &[
        listens("cargo test", "cargo test --workspace --no-fail-fast").after("debug"),
    ]),
    gate("simulator", &[
        computes("removed rules", "$XTASK sabotage --simulator $BUILT/debug/tanist-sim"),
        computes("mixed faults", "$BUILT/debug/tanist-sim --seeds 300"),
        computes("quorum commit", "$BUILT/debug/tanist-sim --seeds 200 --stage quorum-short"),
    ]),
    gate("lints", &[
        isolated("sources", "$XTASK verify --no-lints"),
        computes("clippy", "$XTASK clippy"),
    ]),
    gate("faults", &[DRILLS, QUORUM_PLANS]),
    gate("released", &[STORED_DATA]),

    full("jepsen", &[DRILLS, REGISTERS, ALL_PLANS, QUORUM_PLANS, POWER_LOSS, FAILING_DISKS, RANDOM_CALLS]),
    full("tcl", &[
        TCL,
        isolated("proxy", "tests/compat/redis_suite.py $TESTED/tanist --proxy --jobs 3 --retry"),
        isolated("cluster", "tests/compat/redis_suite.py $TESTED/tanist --cluster --jobs 2 --retry"),
        isolated("damaged payloads", "tests/compat/corrupt_payloads.py $TESTED/tanist-server"),
    ]),
    full("upgrade", &[
        STORED_DATA,
        isolated("from e783a17", "tests/released/upgrade.py $BUILT/e783a17/tanist $TESTED/tanist"),
    ]),
    full("losses", &[
        isolated("mistakes of operators", "tests/losses/run.py $TESTED/tanist"),
    ]),
    // SeaweedFS has sockets in /tmp, so only one can run at a time.
    full("backups", &[
        listens("group", "tests/backups/history.py $TESTED/tanist $SEAWEEDFS"),
        listens("cluster", "tests/backups/history.py $TESTED/tanist $SEAWEEDFS --cluster"),
        listens("stores and peers", "tests/backups/stores.py $TESTED/tanist $SEAWEEDFS $VALKEY"),
    ]),
    full("cluster", &[OPERATORS, HANGING_DISKS]),
    full("redis", &[
        listens("drill", "$TESTED/tanist drill crash --rate 500 --server-bin redis-server --sentinel-bin redis-sentinel"),
        REPLICATION, COMPARISON, MIGRATION,
    ]),
    full("valkey", &[
        listens("replication", "TANIST_SERVER=$TESTED/tanist-server $BUILT/debug/interop --peer $VALKEY"),
        isolated("comparison", "tests/compat/valkey.py $TESTED/tanist $VALKEY"),
        isolated("cluster migration", "tests/compat/cluster_migration.py $TESTED/tanist $VALKEY"),
    ]),
    full("clients", &[
        isolated("libraries", "tests/compat/clients/run.py $TESTED/tanist-server --tanist $TESTED/tanist"),
        isolated("libraries with TLS", "tests/compat/clients/run.py $TESTED/tanist-server --tls"),
        isolated("suite of redis-py", "tests/compat/clients/redis_py_suite.py $TESTED/tanist"),
    ]),
    full("applications", &[
        isolated("default settings", "tests/applications/run.py $TESTED/tanist"),
        isolated("proxy", "tests/applications/proxy.py $TESTED/tanist"),
        isolated("mixed faults", "tests/applications/run.py $TESTED/tanist --paths proxy proxy-sentinel --faults mixed"),
        isolated("settings of the manual", "tests/applications/run.py $TESTED/tanist --tuned --paths sentinel cluster --faults freeze lost --patience 0"),
    ]),
    full("manual", &[
        // It also checks the options of the programs for developers.
        isolated("commands", "tests/manual/run.py $TESTED/tanist").after("debug"),
    ]),
    full("advice", &[
        isolated("doctor", "tests/advice/doctor.py $TESTED/tanist"),
        isolated("written designs", "tests/advice/designs.py $TESTED/tanist"),
        isolated("proofs", "tests/advice/designs.py $TESTED/tanist --proofs 2 --untimed"),
    ]),
    full("browser", &[
        isolated("designer", "tests/advice/page.py $TESTED/tanist"),
        isolated("status page", "tests/deploy/status_page.py $TESTED/tanist"),
    ]),
    full("monitoring", &[
        isolated("rules", "promtool test rules deploy/prometheus/alerts_test.yml"),
        listens("alerts", "tests/deploy/alerts.py $TESTED/tanist"),
        listens("dashboard", "tests/deploy/dashboard.py $TESTED/tanist"),
    ]),
    full("packages", &[
        isolated("installation", "tests/deploy/package.sh $BUILT/packages/*.deb"),
    ]),
    full("systemd", &[
        isolated("units", "tests/deploy/units.py $BUILT/packages/*.deb 3cfcae8").after("3cfcae8"),
        isolated("maintenance", "tests/deploy/operations.py $BUILT/packages/*.deb --old $BUILT/e783a17/tanist --early $BUILT/3cfcae8/tanist"),
        isolated("designed hosts", "tests/deploy/designed_hosts.py $BUILT/packages/*.deb $TESTED/tanist"),
    ]),
    full("chart", &[
        isolated("schemas", "tests/deploy/chart.py"),
        isolated("imitated pods", "tests/deploy/chart_pods.py $TESTED/tanist"),
    ]),
    full("kubernetes", &[
        isolated("group", "tests/deploy/chart_cluster.py $BUILT/packages/*.tar.gz"),
        isolated("cluster", "tests/deploy/chart_cluster.py $BUILT/packages/*.tar.gz --shards"),
    ]),
    full("compose", &[
        isolated("group and cluster", "tests/deploy/compose.py $BUILT/packages/*.tar.gz"),
        isolated("three hosts", "tests/deploy/docker_hosts.py $BUILT/packages/*.tar.gz $TESTED/tanist $BUILT/e783a17/tanist"),
    ]),
    // Only a debug build checks its invariants after each step, arithmetic overflows, and the stack of Lua.
    with_assertions(full("assertions", &[
        REGISTERS, ALL_PLANS, POWER_LOSS, FAILING_DISKS, RANDOM_CALLS, TCL, OPERATORS, HANGING_DISKS, REPLICATION, COMPARISON, MIGRATION,
    ])),
    full("workflows", &[
        isolated("actionlint", "actionlint"),
        isolated("shellcheck", "shellcheck .ci/* .cargo/rustc"),
    ]),
    full("rust", &[
        computes("oldest supported version", "cargo check --locked --package tanist --target-dir $CARGO_TARGET_DIR/oldest-rust"),
    ]),
    full("sanitizer", &[
        listens("crates with unsafe", ".ci/sanitize").after("sanitized"),
    ]),
    full("fuzz", &[
        computes("all targets", "fuzz/run 15 1"),
    ]),
    full("seeds", &[
        computes("mixed faults", "$BUILT/debug/tanist-sim --seeds 2000"),
        computes("quorum commit", "$BUILT/debug/tanist-sim --seeds 2000 --stage quorum-short"),
        computes("files", "$BUILT/debug/tanist-sim --seeds 300 --stage files"),
        computes("starts", "$BUILT/debug/tanist-sim --seeds 300 --stage starts"),
        computes("disk faults", "$BUILT/debug/tanist-sim --seeds 200 --stage append-only"),
        computes("divergences", "$BUILT/debug/tanist-sim --seeds 200 --stage divergences"),
        computes("rejoins", "$BUILT/debug/tanist-sim --seeds 200 --stage rejoins"),
        computes("mixups", "$BUILT/debug/tanist-sim --seeds 100 --stage mixups"),
        computes("proxies", "$BUILT/debug/tanist-sim --seeds 400 --stage proxies"),
        computes("sessions", "$BUILT/debug/tanist-sim --seeds 200 --stage sessions"),
        computes("slow disks", "$BUILT/debug/tanist-sim --seeds 100 --stage slow-disks"),
        computes("one node", "$BUILT/debug/tanist-sim --seeds 200 --stage lone-node"),
        computes("witnesses", "$BUILT/debug/tanist-sim --seeds 200 --stage witnesses"),
        computes("mishaps", "$BUILT/debug/tanist-sim --seeds 100 --stage mishaps"),
        computes("recoveries", "$BUILT/debug/tanist-sim --seeds 100 --stage recoveries"),
        computes("names", "$BUILT/debug/tanist-sim --seeds 100 --stage names"),
        computes("standby", "$BUILT/debug/tanist-sim --seeds 100 --stage standby"),
        computes("moves", "$BUILT/debug/tanist-sim --seeds 20 --stage moves-short"),
        computes("certificates", "TANIST_TLS_CASES=300 cargo test --workspace --test tls random_chains::").after("debug"),
        computes("models of the data types", "MODEL_RUNS=1000 cargo test --workspace --lib tests::models::").after("debug"),
    ]),
];

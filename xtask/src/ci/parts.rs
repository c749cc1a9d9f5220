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
    pub(super) const STORED_DATA: Step = listens("stored data", "$PYTEST tests/released/test_open.py --tanist=$TESTED/tanist");
    pub(super) const REGISTERS: Step = listens("registers", "TANIST_PROGRAM=$TESTED/tanist $BUILT/debug/jepsen-like --seconds 20");
    pub(super) const ALL_PLANS: Step = listens("all plans", "TANIST_PROGRAM=$TESTED/tanist $BUILT/debug/jepsen-like plan --all --seconds 5 --side-by-side 2 -- --rate 250");
    pub(super) const QUORUM_PLANS: Step = listens("quorum commit", "TANIST_PROGRAM=$TESTED/tanist $BUILT/debug/jepsen-like plan --quorum-commit habits failovers partitions outages empty-primary replica-reads");
    pub(super) const POWER_LOSS: Step = listens("power loss", "TANIST_PROGRAM=$TESTED/tanist $BUILT/debug/jepsen-like restarts --count 40 --power-loss");
    pub(super) const FAILING_DISKS: Step = listens("failing disks", "TANIST_PROGRAM=$TESTED/tanist $BUILT/debug/jepsen-like disk-faults");
    pub(super) const RANDOM_CALLS: Step = isolated("random calls", "$PYTEST tests/compat/test_robustness.py --tanist=$TESTED/tanist --seconds=24");
    pub(super) const TCL: Step = isolated("tcl of one node", "$PYTEST tests/compat/test_redis_suite.py::test_one_node --tanist=$TESTED/tanist -n4");
    pub(super) const OPERATORS: Step = isolated("operators", "$PYTEST tests/compat/test_cluster_operators.py --tanist=$TESTED/tanist -n3");
    pub(super) const HANGING_DISKS: Step = isolated("hanging disks", "$PYTEST tests/compat/test_cluster_disks.py --tanist=$TESTED/tanist -n3");
    pub(super) const REPLICATION: Step = listens("replication", "TANIST_SERVER=$TESTED/tanist-server $BUILT/debug/interop --peer redis-server --peer $REDIS_8");
    pub(super) const COMPARISON: Step = isolated("comparison with 8.8", "$PYTEST tests/compat/test_redis_8.py --tanist=$TESTED/tanist --peer=/usr/bin/redis-server");
    pub(super) const MIGRATION: Step = isolated("cluster migration", "$PYTEST tests/compat/test_cluster_migration.py --tanist=$TESTED/tanist");
}

#[rustfmt::skip]
pub(super) const BUILDS: Part = full("build", &[
    computes("debug", ".ci/build debug"),
    computes("shipped", ".ci/build shipped"),
    isolated("packages", "$XTASK package --binary $BUILT/shipped/tanist --out $BUILT/packages"),
    computes("sanitized", ".ci/sanitize --no-run"),
    computes("8e44392", ".ci/build 8e44392"),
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
        computes("rustdoc", "$XTASK doc"),
    ]),
    gate("faults", &[DRILLS, QUORUM_PLANS]),
    gate("released", &[STORED_DATA]),

    full("jepsen", &[DRILLS, REGISTERS, ALL_PLANS, QUORUM_PLANS, POWER_LOSS, FAILING_DISKS, RANDOM_CALLS]),
    full("tcl", &[
        TCL,
        isolated("proxy", "$PYTEST tests/compat/test_redis_suite.py::test_proxy --tanist=$TESTED/tanist -n3"),
        isolated("cluster", "$PYTEST tests/compat/test_redis_suite.py::test_cluster --tanist=$TESTED/tanist -n2"),
        isolated("damaged payloads", "$PYTEST tests/compat/test_corrupt_payloads.py --tanist=$TESTED/tanist"),
    ]),
    full("upgrade", &[
        STORED_DATA,
        isolated("from 8e44392", "$PYTEST tests/released/test_upgrade.py --tanist=$TESTED/tanist --previous=$BUILT/8e44392/tanist"),
    ]),
    full("losses", &[
        isolated("checker", "$PYTEST tests/lab --tanist=$TESTED/tanist"),
        isolated("mistakes of operators", "$PYTEST tests/losses --tanist=$TESTED/tanist -n4"),
    ]),
    // SeaweedFS has sockets in /tmp, so only one can run at a time.
    full("backups", &[
        listens("group", "$PYTEST tests/backups/test_history.py --tanist=$TESTED/tanist -k group"),
        listens("cluster", "$PYTEST tests/backups/test_history.py --tanist=$TESTED/tanist -k cluster"),
        listens("stores and peers", "$PYTEST tests/backups/test_stores.py --tanist=$TESTED/tanist"),
        isolated("bad days", "$PYTEST tests/backups/test_bad_days.py --tanist=$TESTED/tanist -n3"),
    ]),
    full("cluster", &[OPERATORS, HANGING_DISKS]),
    full("redis", &[
        listens("drill", "$TESTED/tanist drill crash --rate 500 --server-bin redis-server --sentinel-bin redis-sentinel"),
        REPLICATION, COMPARISON, MIGRATION,
    ]),
    full("valkey", &[
        listens("replication", "TANIST_SERVER=$TESTED/tanist-server $BUILT/debug/interop --peer $VALKEY"),
        isolated("comparison", "$PYTEST tests/compat/test_valkey.py --tanist=$TESTED/tanist"),
        isolated("cluster migration", "$PYTEST tests/compat/test_cluster_migration.py --tanist=$TESTED/tanist --peer=$VALKEY"),
    ]),
    full("clients", &[
        isolated("libraries", "$PYTEST tests/compat/clients/test_libraries.py --tanist=$TESTED/tanist"),
        isolated("suite of redis-py", "$PYTEST tests/compat/clients/test_redis_py_suite.py --tanist=$TESTED/tanist"),
    ]),
    full("applications", &[
        isolated("default settings", "$PYTEST tests/applications/test_faults.py::test_default_settings --tanist=$TESTED/tanist -n2"),
        isolated("proxy", "$PYTEST tests/applications/test_proxy.py tests/applications/test_links.py --tanist=$TESTED/tanist"),
        isolated("mixed faults", "$PYTEST tests/applications/test_faults.py::test_mixed_faults --tanist=$TESTED/tanist"),
        isolated("proxy of a cluster", "$PYTEST tests/applications/test_cluster_proxy.py --tanist=$TESTED/tanist"),
        isolated("mixed faults and moves", "$PYTEST tests/applications/test_faults.py::test_mixed_faults_and_moves --tanist=$TESTED/tanist"),
        isolated("settings of the manual", "$PYTEST tests/applications/test_faults.py::test_settings_of_the_manual --tanist=$TESTED/tanist -n2"),
    ]),
    full("manual", &[
        // It also checks the options of the programs for developers.
        isolated("commands", "$PYTEST tests/manual --tanist=$TESTED/tanist -n8").after("debug"),
    ]),
    full("advice", &[
        isolated("doctor", "$PYTEST tests/advice/test_doctor.py --tanist=$TESTED/tanist -n4"),
        isolated("written designs", "$PYTEST tests/advice/test_designs.py --tanist=$TESTED/tanist -k 'not proof'"),
        isolated("proofs", "$PYTEST tests/advice/test_designs.py --tanist=$TESTED/tanist -k proof --seed=0 --runs=2"),
    ]),
    full("browser", &[
        isolated("designer", "$PYTEST tests/advice/test_page.py --tanist=$TESTED/tanist"),
        isolated("status page", "$PYTEST tests/deploy/test_status_page.py --tanist=$TESTED/tanist"),
        isolated("website", "website/build.py && $PYTEST tests/website"),
    ]),
    full("monitoring", &[
        isolated("rules", "promtool test rules deploy/prometheus/alerts_test.yml"),
        isolated("alerts", "$PYTEST tests/deploy/test_alerts.py --tanist=$TESTED/tanist -n8"),
        isolated("dashboard", "$PYTEST tests/deploy/test_dashboard.py --tanist=$TESTED/tanist"),
        isolated("tools for Redis", "$PYTEST tests/deploy/test_redis_tools.py --tanist=$TESTED/tanist -n4"),
    ]),
    full("packages", &[
        isolated("installation", "tests/deploy/package.sh $BUILT/packages/*.deb"),
    ]),
    full("systemd", &[
        isolated("units", "$PYTEST tests/deploy/test_units.py --packages=$BUILT/packages/ -n2"),
        isolated("maintenance", "$PYTEST tests/deploy/test_operations.py --packages=$BUILT/packages/ --previous=$BUILT/8e44392/tanist -n3"),
        isolated("designed hosts", "$PYTEST tests/deploy/test_designed_hosts.py --tanist=$TESTED/tanist --packages=$BUILT/packages/"),
    ]),
    full("chart", &[
        isolated("schemas", "$PYTEST tests/deploy/test_chart.py tests/deploy/test_chart_values.py"),
        isolated("imitated pods", "$PYTEST tests/deploy/test_chart_pods.py --tanist=$TESTED/tanist"),
    ]),
    full("kubernetes", &[
        isolated("group", "$PYTEST tests/deploy/test_chart_cluster.py --packages=$BUILT/packages/ -k test_group"),
        isolated("cluster", "$PYTEST tests/deploy/test_chart_cluster.py --packages=$BUILT/packages/ -k test_shards"),
    ]),
    full("compose", &[
        isolated("group and cluster", "$PYTEST tests/deploy/test_compose.py --packages=$BUILT/packages/"),
        isolated("three hosts", "$PYTEST tests/deploy/test_docker_hosts.py --tanist=$TESTED/tanist --packages=$BUILT/packages/ --previous=$BUILT/8e44392/tanist"),
    ]),
    full("defaults", &[
        isolated("ways and faults", "$PYTEST tests/deploy/test_defaults.py --tanist=$TESTED/tanist --packages=$BUILT/packages/ -n2"),
    ]),
    // Only a debug build checks its invariants after each step, arithmetic overflows, and the stack of Lua.
    with_assertions(full("assertions", &[
        REGISTERS, ALL_PLANS, POWER_LOSS, FAILING_DISKS, RANDOM_CALLS, TCL, OPERATORS, HANGING_DISKS, REPLICATION, COMPARISON, MIGRATION,
    ])),
    full("budgets", &[
        listens("instructions", "$BUILT/debug/bench --no-redis --tanist $TESTED/tanist budgets"),
    ]),
    full("workflows", &[
        isolated("actionlint", "actionlint"),
        isolated("shellcheck", "shellcheck .ci/* .cargo/rustc"),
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
        computes("replica reads", "$BUILT/debug/tanist-sim --seeds 100 --stage replica-reads"),
        computes("replica reads, short", "$BUILT/debug/tanist-sim --seeds 200 --stage replica-reads-short"),
        computes("modules", "$BUILT/debug/tanist-sim --seeds 100 --stage modules"),
        computes("files", "$BUILT/debug/tanist-sim --seeds 300 --stage files"),
        computes("starts", "$BUILT/debug/tanist-sim --seeds 300 --stage starts"),
        computes("disk faults", "$BUILT/debug/tanist-sim --seeds 200 --stage append-only"),
        computes("divergences", "$BUILT/debug/tanist-sim --seeds 200 --stage divergences"),
        computes("rejoins", "$BUILT/debug/tanist-sim --seeds 200 --stage rejoins"),
        computes("settings", "$BUILT/debug/tanist-sim --seeds 200 --stage settings"),
        computes("removals", "$BUILT/debug/tanist-sim --seeds 100 --stage removals"),
        computes("habits", "$BUILT/debug/tanist-sim --seeds 300 --stage habits"),
        computes("habits in a shard", "$BUILT/debug/tanist-sim --seeds 40 --stage shard-habits"),
        computes("mixups", "$BUILT/debug/tanist-sim --seeds 100 --stage mixups"),
        computes("ordered starts", "$BUILT/debug/tanist-sim --seeds 40 --stage ordered-starts"),
        computes("proxies", "$BUILT/debug/tanist-sim --seeds 400 --stage proxies"),
        computes("cluster proxies", "$BUILT/debug/tanist-sim --seeds 40 --stage cluster-proxies"),
        computes("sessions", "$BUILT/debug/tanist-sim --seeds 200 --stage sessions"),
        computes("slow disks", "$BUILT/debug/tanist-sim --seeds 100 --stage slow-disks"),
        computes("laggards", "$BUILT/debug/tanist-sim --seeds 24 --stage laggards"),
        computes("one node", "$BUILT/debug/tanist-sim --seeds 200 --stage lone-node"),
        computes("witnesses", "$BUILT/debug/tanist-sim --seeds 200 --stage witnesses"),
        computes("mishaps", "$BUILT/debug/tanist-sim --seeds 100 --stage mishaps"),
        computes("recoveries", "$BUILT/debug/tanist-sim --seeds 100 --stage recoveries"),
        computes("names", "$BUILT/debug/tanist-sim --seeds 100 --stage names"),
        computes("standby", "$BUILT/debug/tanist-sim --seeds 100 --stage standby"),
        computes("advice", "$BUILT/debug/tanist-sim --seeds 200 --stage advice"),
        computes("moves", "$BUILT/debug/tanist-sim --seeds 20 --stage moves-short"),
        computes("certificates", "TANIST_TLS_CASES=300 cargo test --workspace --test tls random_chains::").after("debug"),
        computes("models of the data types", "MODEL_RUNS=1000 cargo test --workspace --lib tests::models::").after("debug"),
    ]),
];

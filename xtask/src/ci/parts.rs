//! All steps of CI.
//!
//! A step is a command for bash in the root of the repository. Each build leaves its programs in a directory
//! `$BUILT/NAME`, and a step that mentions this directory waits for that build. `.ci/install` has the tools of each part.
//! A command exits with 77 if it cannot run on this machine, and prints the reason as its last line.

/// The steps that a name on the command line selects.
pub(super) struct Part {
    pub(super) name: &'static str,
    pub(super) tier: Tier,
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
    pub(super) command: &'static str,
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

impl Step {
    /// Returns whether this step uses the result of `build`.
    pub(super) fn needs(&self, build: &Step) -> bool {
        self.command.contains(&format!("$BUILT/{}/", build.name))
    }
}

const fn gate(name: &'static str, steps: &'static [Step]) -> Part {
    Part { name, tier: Tier::Gate, steps }
}

const fn full(name: &'static str, steps: &'static [Step]) -> Part {
    Part { name, tier: Tier::Full, steps }
}

const fn computes(name: &'static str, command: &'static str) -> Step {
    Step { name, load: Load::Computes, command }
}

const fn listens(name: &'static str, command: &'static str) -> Step {
    Step { name, load: Load::Listens, command }
}

const fn isolated(name: &'static str, command: &'static str) -> Step {
    Step { name, load: Load::Isolated, command }
}

#[rustfmt::skip]
pub(super) const BUILDS: Part = full("build", &[
    computes("debug", ".ci/build debug"),
    computes("shipped", ".ci/build shipped"),
    isolated("packages", "$XTASK package --binary $BUILT/shipped/tanist --out $BUILT/packages"),
    computes("3cfcae8", ".ci/build 3cfcae8"),
    computes("d5c4a2f", ".ci/build d5c4a2f"),
]);

#[rustfmt::skip]
pub(super) const PARTS: &[Part] = &[
    gate("tests", &[
        listens("cargo test", "test -d $BUILT/debug/ && cargo test --workspace --no-fail-fast"),
    ]),
    gate("simulator", &[
        computes("removed rules", "$XTASK sabotage --simulator $BUILT/debug/tanist-sim"),
        computes("mixed faults", "$BUILT/debug/tanist-sim --seeds 300"),
        computes("quorum commit", "$BUILT/debug/tanist-sim --seeds 200 --stage quorum-short"),
    ]),
    gate("lints", &[
        isolated("sources", "$XTASK verify --no-lints"),
        computes("clippy", "cargo clippy --quiet --workspace --all-targets -- --deny warnings"),
    ]),
    gate("faults", &[
        listens("drills", "for fault in crash hang reboot planned; do $BUILT/debug/tanist drill $fault; done"),
        listens("quorum commit", "$BUILT/debug/jepsen-like plan --quorum-commit failovers partitions outages empty-primary"),
    ]),
    gate("released", &[
        listens("stored data", "tests/released/open.py $BUILT/debug/tanist"),
    ]),

    full("jepsen", &[
        listens("drills", "for fault in crash hang reboot planned; do $BUILT/shipped/tanist drill $fault; done"),
        listens("registers", "TANIST_PROGRAM=$BUILT/shipped/tanist $BUILT/debug/jepsen-like --seconds 20"),
        listens("all plans", "TANIST_PROGRAM=$BUILT/shipped/tanist $BUILT/debug/jepsen-like plan --all --seconds 5 --side-by-side 2 -- --rate 250"),
        listens("quorum commit", "TANIST_PROGRAM=$BUILT/shipped/tanist $BUILT/debug/jepsen-like plan --quorum-commit failovers partitions outages empty-primary"),
        listens("power loss", "TANIST_PROGRAM=$BUILT/shipped/tanist $BUILT/debug/jepsen-like restarts --count 40 --power-loss"),
        listens("failing disks", "TANIST_PROGRAM=$BUILT/shipped/tanist $BUILT/debug/jepsen-like disk-faults"),
        listens("random calls", "tests/compat/robustness.py $BUILT/shipped/tanist-server --seconds 24 --seed 1"),
    ]),
    full("tcl", &[
        isolated("one node", "tests/compat/redis_suite.py $BUILT/shipped/tanist --jobs 4 --retry"),
        isolated("cluster", "tests/compat/redis_suite.py $BUILT/shipped/tanist --cluster --jobs 2 --retry"),
        isolated("damaged payloads", "tests/compat/corrupt_payloads.py $BUILT/shipped/tanist-server"),
    ]),
    full("upgrade", &[
        listens("stored data", "tests/released/open.py $BUILT/shipped/tanist"),
        isolated("from d5c4a2f", "tests/released/upgrade.py $BUILT/d5c4a2f/tanist $BUILT/shipped/tanist"),
    ]),
    full("cluster", &[
        isolated("operators", "tests/compat/cluster_operators.py $BUILT/shipped/tanist"),
        isolated("hanging disks", "tests/compat/cluster_disks.py $BUILT/shipped/tanist"),
    ]),
    full("redis", &[
        listens("drill", "$BUILT/shipped/tanist drill crash --rate 500 --server-bin redis-server --sentinel-bin redis-sentinel"),
        listens("replication", "TANIST_SERVER=$BUILT/shipped/tanist-server $BUILT/debug/interop"),
        listens("replication with 8.8", "TANIST_SERVER=$BUILT/shipped/tanist-server $BUILT/debug/interop --peer $REDIS_8"),
        isolated("comparison with 8.8", "tests/compat/redis_8.py $BUILT/shipped/tanist $REDIS_8 --older /usr/bin/redis-server"),
        isolated("cluster migration", "tests/compat/cluster_migration.py $BUILT/shipped/tanist"),
    ]),
    full("valkey", &[
        listens("replication", "TANIST_SERVER=$BUILT/shipped/tanist-server $BUILT/debug/interop --peer $VALKEY"),
        isolated("comparison", "tests/compat/valkey.py $BUILT/shipped/tanist $VALKEY"),
        isolated("cluster migration", "tests/compat/cluster_migration.py $BUILT/shipped/tanist $VALKEY"),
    ]),
    full("clients", &[
        isolated("libraries", "tests/compat/clients/run.py $BUILT/shipped/tanist-server --tanist $BUILT/shipped/tanist"),
        isolated("libraries with TLS", "tests/compat/clients/run.py $BUILT/shipped/tanist-server --tls"),
    ]),
    full("manual", &[
        // It also checks the options of the programs for developers.
        isolated("commands", "test -d $BUILT/debug/ && tests/manual/run.py $BUILT/shipped/tanist"),
    ]),
    full("advice", &[
        isolated("doctor", "tests/advice/doctor.py $BUILT/shipped/tanist"),
        isolated("written designs", "tests/advice/designs.py $BUILT/shipped/tanist"),
        isolated("proofs", "tests/advice/designs.py $BUILT/shipped/tanist --proofs 2 --untimed"),
    ]),
    full("browser", &[
        isolated("designer", "tests/advice/page.py $BUILT/shipped/tanist"),
    ]),
    full("monitoring", &[
        isolated("rules", "promtool test rules deploy/prometheus/alerts_test.yml"),
        listens("alerts", "tests/deploy/alerts.py $BUILT/shipped/tanist"),
        listens("dashboard", "tests/deploy/dashboard.py $BUILT/shipped/tanist"),
    ]),
    full("packages", &[
        isolated("installation", "tests/deploy/package.sh $BUILT/packages/*.deb"),
    ]),
    full("systemd", &[
        isolated("units", "test -d $BUILT/3cfcae8/ && tests/deploy/units.py $BUILT/packages/*.deb 3cfcae8"),
        isolated("maintenance", "tests/deploy/operations.py $BUILT/packages/*.deb --old $BUILT/3cfcae8/tanist"),
    ]),
    full("chart", &[
        isolated("schemas", "tests/deploy/chart.py"),
        isolated("imitated pods", "tests/deploy/chart_pods.py $BUILT/shipped/tanist"),
    ]),
    full("kubernetes", &[
        isolated("group", "tests/deploy/chart_cluster.py $BUILT/packages/*.tar.gz"),
        isolated("cluster", "tests/deploy/chart_cluster.py $BUILT/packages/*.tar.gz --shards"),
    ]),
    full("compose", &[
        isolated("group and cluster", "tests/deploy/compose.py $BUILT/packages/*.tar.gz"),
    ]),
    // Only a debug build checks its invariants after each step, arithmetic overflows, and the stack of Lua.
    full("assertions", &[
        listens("registers", "$BUILT/debug/jepsen-like --seconds 20"),
        listens("all plans", "$BUILT/debug/jepsen-like plan --all --seconds 5 --side-by-side 2 -- --rate 250"),
        listens("power loss", "$BUILT/debug/jepsen-like restarts --count 40 --power-loss"),
        listens("failing disks", "$BUILT/debug/jepsen-like disk-faults"),
        listens("random calls", "tests/compat/robustness.py $BUILT/debug/tanist-server --seconds 24 --seed 1"),
        listens("replication with Redis", "TANIST_SERVER=$BUILT/debug/tanist-server $BUILT/debug/interop --peer redis-server --peer $REDIS_8"),
        isolated("comparison with 8.8", "tests/compat/redis_8.py $BUILT/debug/tanist $REDIS_8 --older /usr/bin/redis-server"),
        isolated("operators", "tests/compat/cluster_operators.py $BUILT/debug/tanist"),
        isolated("hanging disks", "tests/compat/cluster_disks.py $BUILT/debug/tanist"),
        isolated("cluster migration", "tests/compat/cluster_migration.py $BUILT/debug/tanist"),
        isolated("tcl", "CARGO_TARGET_DIR=$BUILT/debug/ tests/compat/redis_suite.py $BUILT/debug/tanist --jobs 4 --retry"),
    ]),
    full("workflows", &[
        isolated("actionlint", "actionlint"),
        isolated("shellcheck", "shellcheck .ci/* .cargo/rustc"),
    ]),
    full("sanitizer", &[
        computes("crates with unsafe", ".ci/sanitize"),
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
        computes("one node", "$BUILT/debug/tanist-sim --seeds 200 --stage lone-node"),
        computes("witnesses", "$BUILT/debug/tanist-sim --seeds 200 --stage witnesses"),
        computes("mishaps", "$BUILT/debug/tanist-sim --seeds 100 --stage mishaps"),
        computes("moves", "$BUILT/debug/tanist-sim --seeds 20 --stage moves-short"),
        computes("models of the data types", "test -d $BUILT/debug/ && MODEL_RUNS=1000 cargo test --workspace --lib tests::models::"),
    ]),
];

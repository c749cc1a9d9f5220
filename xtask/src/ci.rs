//! `cargo xtask ci`: the steps of CI, fastest checks first.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result};
use xtask::shell::{cargo, output, root, step, target_dir};

use crate::idle::{IdleStep, run_beside};
use crate::package;
use crate::verify::verify;

/// Number of simulated seeds with mixed faults, starting with the first.
const SEEDS: &str = "300";

/// The same for the short schedules of quorum commit.
const QUORUM_SEEDS: &str = "200";

/// The same for the stages that load files again and again, and for those of the witnesses and the mishaps.
const FILE_SEEDS: &str = "60";

/// The same for the short schedules of moves, of which a seed has 200.
const MOVE_SEEDS: &str = "12";

/// Number of designs for random requirements that are started and tested with faults.
const PROOFS: &str = "2";

/// Seconds per fuzz target. The targets run in parallel on all cores.
const FUZZ_SECONDS: &str = "5";

/// Seed of libFuzzer in CI, for repeatable runs.
const FUZZ_SEED: &str = "1";

/// Seconds and seed of the random calls.
const ROBUSTNESS: (u32, u32) = (24, 1);

/// The first port of the run of `interop` beside the one with the default ports.
const SECOND_INTEROP_PORT: &str = "24000";

/// The commit from which a rolling upgrade must work.
const RELEASED: &str = "3cfcae86251792bf489609afee6c06b8d8ff85da";

/// Runs all steps and stops at the first failure.
pub(crate) fn ci() -> Result<()> {
    // Later builds replace the file, and then the system no longer reports its path.
    let xtask = std::env::current_exe()?;
    require_released_commit()?;
    let with_own_builds = [
        IdleStep::new("sabotage", &xtask, &["sabotage"]),
        IdleStep::new("fuzz targets", &xtask, &["fuzz", "--seconds", FUZZ_SECONDS, "--seed", FUZZ_SEED]),
    ];
    run_beside(with_own_builds, || test_sources().and_then(|()| test_programs()))
}

/// Runs the simulator beside the tests of real processes.
fn test_programs() -> Result<()> {
    let (tanist, simulator) = (keep("tanist")?, keep("tanist-sim")?);
    let computations = [
        IdleStep::new("sim", &simulator, &["--seeds", SEEDS]),
        IdleStep::new(
            "sim of quorum commit",
            &simulator,
            &["--seeds", QUORUM_SEEDS, "--stage", "quorum-short"],
        ),
        IdleStep::new("sim of files", &simulator, &["--seeds", FILE_SEEDS, "--stage", "files"]),
        IdleStep::new("sim of starts", &simulator, &["--seeds", FILE_SEEDS, "--stage", "starts"]),
        IdleStep::new("sim of disk faults", &simulator, &["--seeds", FILE_SEEDS, "--stage", "append-only"]),
        IdleStep::new("sim of one node", &simulator, &["--seeds", FILE_SEEDS, "--stage", "lone-node"]),
        IdleStep::new("sim of witnesses", &simulator, &["--seeds", FILE_SEEDS, "--stage", "witnesses"]),
        IdleStep::new("sim of mishaps", &simulator, &["--seeds", FILE_SEEDS, "--stage", "mishaps"]),
        IdleStep::new("sim of moves", &simulator, &["--seeds", MOVE_SEEDS, "--stage", "moves-short"]),
    ];
    run_beside(computations, || test_real_processes(&tanist))
}

/// Copies a program that the tests have built, because later builds replace it. Returns the path of the copy.
fn keep(name: &str) -> Result<PathBuf> {
    let dir = std::path::absolute(target_dir().join("tested"))?;
    fs::create_dir_all(&dir)?;
    fs::copy(target_dir().join("debug").join(name), dir.join(name))?;
    Ok(dir.join(name))
}

/// Runs the checks and tests of the sources, which build the programs. Many of them leave a core idle.
fn test_sources() -> Result<()> {
    verify(true)?;
    let alerts = root().join("deploy/prometheus/alerts_test.yml");
    step("alerts", Command::new("promtool").args(["test", "rules"]).arg(alerts))?;
    step("chart", &mut Command::new(root().join("tests/deploy/chart.py")))?;
    step("tests", cargo().args(["test", "--workspace", "--no-fail-fast"]))
}

/// Runs the tests of the program as its users run it. They mostly wait for timeouts.
fn test_real_processes(tanist: &Path) -> Result<()> {
    let package = package::build(tanist, &target_dir().join("dist"))?;
    let script = |name: &str| Command::new(root().join("tests/deploy").join(name));
    let packages = || {
        step("alerts under faults", script("alerts.py").arg(tanist))?;
        step("package", script("package.sh").arg(&package))?;
        step("units", script("units.py").arg(&package).arg(RELEASED))?;
        step("dashboard", script("dashboard.py").arg(tanist))
    };
    let released = side_by_side(released_binary, packages)?;
    let maintenance =
        || step("maintenance", script("operations.py").arg(&package).arg("--old").arg(&released));
    // Each has a network of its own.
    side_by_side(maintenance, || {
        step("pods of the chart", script("chart_pods.py").arg(tanist))?;
        let compat = |name: &str| Command::new(root().join("tests/compat").join(name));
        step("operators", compat("cluster_operators.py").arg(tanist))?;
        step("moves with hanging disks", compat("cluster_disks.py").arg(tanist))?;
        step("migration", compat("cluster_migration.py").arg(tanist))
    })?;
    let advice = |name: &str| Command::new(root().join("tests/advice").join(name));
    step("proofs", advice("designs.py").arg(tanist).args(["--proofs", PROOFS, "--untimed"]))?;
    step("page of the designer", advice("page.py").arg(tanist))?;
    drills(tanist)?;
    // These two have networks of their own as well.
    side_by_side(test_under_faults, || {
        step("rules of the doctor", advice("doctor.py").arg(tanist))?;
        step("written designs", advice("designs.py").arg(tanist))
    })?;
    side_by_side(|| crate::interop(tanist, &[]), || test_beside_redis_8(tanist))?;
    side_by_side(
        || crate::tcl_suite(tanist, &["--jobs".into(), "4".into(), "--retry".into()]),
        || {
            // After the tests under faults, because it also checks the options of their program.
            step("commands of the manual", Command::new(root().join("tests/manual/run.py")).arg(tanist))?;
            crate::robustness(tanist, ROBUSTNESS.0, ROBUSTNESS.1)
        },
    )
}

/// Runs two series of steps at the same time. Returns the result of the first, unless the second fails.
fn side_by_side<T>(
    first: impl FnOnce() -> Result<T>,
    second: impl FnOnce() -> Result<()> + Send,
) -> Result<T> {
    std::thread::scope(|scope| {
        let second = scope.spawn(second);
        let result = first()?;
        second.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)).map(|()| result)
    })
}

/// Runs the workloads of `jepsen-like`.
fn test_under_faults() -> Result<()> {
    for (name, args) in [
        ("registers under faults", &["--seconds", "20"][..]),
        (
            "workloads under faults",
            &["plan", "--all", "--seconds", "5", "--side-by-side", "2", "--", "--rate", "250"],
        ),
        (
            "quorum commit under faults",
            &["plan", "--quorum-commit", "failovers", "partitions", "outages", "empty-primary"],
        ),
        ("restarts after power loss", &["restarts", "--count", "40", "--power-loss"]),
        ("failing disks", &["disk-faults"]),
    ] {
        step(name, crate::test_program("jepsen-like")?.args(args))?;
    }
    Ok(())
}

/// Runs the tests with the server of Redis 8.8 that `REDIS_8` names.
fn test_beside_redis_8(tanist: &Path) -> Result<()> {
    let Ok(redis) = std::env::var("REDIS_8") else {
        println!("REDIS_8 is not set, so the tests with Redis 8.8 are skipped.");
        return Ok(());
    };
    let mut compare = Command::new(root().join("tests/compat/redis_8.py"));
    step("redis 8.8", compare.arg(tanist).args([&redis, "--older", "/usr/bin/redis-server"]))?;
    crate::interop(tanist, &["--peer", &redis, "--port", SECOND_INTEROP_PORT].map(String::from))
}

/// Fails unless the clone has the commit from which the upgrade is tested.
fn require_released_commit() -> Result<()> {
    let object = format!("{RELEASED}^{{commit}}");
    output(Command::new("git").current_dir(root()).args(["cat-file", "-e", &object])).with_context(|| {
        format!(
            "the rolling upgrade is tested from commit {RELEASED}, which this clone lacks. Fetch the whole history \
             with `git fetch --unshallow`"
        )
    })?;
    Ok(())
}

/// Builds the program from which the upgrade is tested. Returns its path.
fn released_binary() -> Result<PathBuf> {
    let dir = target_dir().join("previous");
    let archive = dir.with_extension("tar");
    output(
        Command::new("git").current_dir(root()).args(["archive", "--output"]).arg(&archive).arg(RELEASED),
    )?;
    if dir.exists() {
        fs::remove_dir_all(&dir)?;
    }
    fs::create_dir(&dir)?;
    // Cargo detects changes by the time of a file, and the archive has that of the commit.
    let mut extract = Command::new("tar");
    output(extract.args(["--extract", "--touch", "--file"]).arg(&archive).arg("--directory").arg(&dir))?;
    // A debug build shares the other packages with the tests. Cargo names our own crates by their path within the
    // workspace, so it would mix those of both commits; with a wrapper for the compiler they get other names.
    let mut build = cargo();
    build.current_dir(&dir).env("RUSTC_WORKSPACE_WRAPPER", "env");
    // It serves a few clients for a few minutes, which is not worth optimising its largest crates.
    for name in
        ["tanist", "tanist-node", "tanist-sentinel", "tanist-config", "tanist-server", "tanist-runtime"]
    {
        build.args(["--config", &format!("profile.dev.package.{name}.opt-level=0")]);
    }
    build.args(["build", "--quiet", "--package", "tanist", "--target-dir"]);
    step("build the released commit", build.arg(std::path::absolute(target_dir())?))?;
    let program = dir.join("tanist");
    fs::copy(target_dir().join("debug/tanist"), &program)?;
    Ok(program)
}

/// Runs each kind of drill with our binaries, and one with Redis to check the drill itself.
fn drills(tanist: &Path) -> Result<()> {
    for kind in ["crash", "hang", "reboot", "planned"] {
        step(&format!("drill {kind}"), Command::new(tanist).args(["drill", kind]))?;
    }
    let peers = ["--server-bin", "/usr/bin/redis-server", "--sentinel-bin", "/usr/bin/redis-sentinel"];
    let mut crash = Command::new(tanist);
    step("drill harness on redis-server", crash.args(["drill", "crash", "--rate", "500"]).args(peers))
}

/// Runs every fuzz target for `seconds`. With a seed, only the committed inputs are used to start.
pub(crate) fn fuzz(seconds: u32, seed: Option<u32>) -> Result<()> {
    let quiet = |c: &mut Command| c.stdout(Stdio::null()).stderr(Stdio::null()).status();
    if !quiet(cargo().args(["fuzz", "--version"])).is_ok_and(|s| s.success()) {
        // A debug build is enough, since it only starts other programs.
        step(
            "install cargo-fuzz",
            cargo().args(["install", "cargo-fuzz", "--locked", "--debug", "--quiet"]),
        )?;
    }
    let seed = seed.map(|s| s.to_string());
    step("fuzz", Command::new(root().join("fuzz/run")).arg(seconds.to_string()).args(seed))
}

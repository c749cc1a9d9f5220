//! Runs a few seeds with every test run; CI and `cargo xtask sim` run thousands.

use tanist_sim::{Batch, FaultKind, Plan, Stage, Tracing, run, run_plan};

/// Every seed must pass, and a repeated seed must give the same trace.
#[test]
fn first_seeds_pass() {
    let batch = Batch { stage: None, start: 1, seeds: 24, threads: 2, twice_every: 6, max_failures: 3 };
    let outcome = batch.run();
    for report in &outcome.failed {
        let (at, failure) = report.failure.as_ref().expect("a failure");
        eprintln!(
            "{}\nseed {} failed after {at:?}: {}",
            report.last.join("\n"),
            report.plan.seed,
            failure.what
        );
    }
    assert!(
        outcome.failed.is_empty(),
        "see above; replay with: cargo run -p tanist-sim -- --seed <seed> --trace"
    );
    assert_eq!((outcome.runs, outcome.twice), (24, 4));
    assert_eq!(outcome.differing, Vec::<u64>::new(), "two runs of one seed differ");
    assert!(outcome.tally.confirmed > 100, "too few confirmed writes: {:?}", outcome.tally);
}

/// Seeds that once revealed a bug.
#[test]
fn seeds_of_past_bugs_pass() {
    // 62: a switchover did not wait for the primary's promise and lost acknowledged writes.
    // 1277: nodes that had lost their disks acted as primaries and voted; only the operator could help, but
    // was not asked.
    // 1609: an operator made a node primary in an earlier epoch than another node had promised, for good.
    // 3244: a wall clock set back delayed the save that ends MISCONF.
    // 6601: an operator command in a minority and an election in the majority made two primaries of one
    // epoch.
    const FOUND: &[u64] = &[62, 1277, 1609, 3244, 6601];
    for &seed in FOUND {
        let report = run_plan(Plan::plain(seed), Tracing::Off);
        assert_eq!(report.failure, None, "seed {seed}");
    }
    // 12532: a failover left out a replica that had attached before the sentinels subscribed to such events.
    // 14746: a node that had lost its disk was named as primary, but the others had promised a later epoch.
    // 60355: a sentinel revealed a vote that was not durable, and withdrew it.
    for seed in [12532, 14746, 60355] {
        assert_eq!(run(seed, Tracing::Off).failure, None, "seed {seed}");
    }
    // 675: two wiped nodes made the sentinels name different primaries.
    // 760: an operator's failover timed out at once if the other sentinels did not vote.
    for seed in [675, 760] {
        assert_eq!(run_plan(Stage::Quorum.plan(seed), Tracing::Off).failure, None, "seed {seed}");
    }
    // 12903, 57103: the primary of two nodes crashed while it replaced the other one, and resumed without all its data.
    // 42975: a state file that was written during a start had an early list of members, so its copy kept the id.
    for seed in [12903, 57103, 42975] {
        assert_eq!(run_plan(Stage::QuorumShort.plan(seed), Tracing::Off).failure, None, "seed {seed}");
    }
    // 2924: `ACCEPT-LOSS` on a wiped node begins a new group, which W37 must allow.
    assert_eq!(run_plan(Stage::Mixups.plan(2924), Tracing::Off).failure, None);
    // 69: a node whose base file was older than its group had too late a horizon after a restart.
    // 41: a checkpoint during the restoration of a session freed the records that were still on their way to the proxy.
    for seed in [69, 41] {
        assert_eq!(run_plan(Stage::Proxies.plan(seed), Tracing::Off).failure, None, "seed {seed}");
    }
    // 173: a primary that had just got its first replicas restarted without data, and they followed it.
    assert_eq!(run_plan(Stage::Flushes.plan(173), Tracing::Off).failure, None);
    // 25: the file lacked the hello messages of a first start, and the next start took that for damage.
    assert_eq!(run_plan(Stage::AppendOnly.plan(25), Tracing::Off).failure, None);
    // 496: a sync that was requested while the disk failed, and was dropped, counted as done.
    // 2668: a primary whose power failed after the end of quorum commit wrote other entries at the same positions.
    for seed in [496, 2668] {
        assert_eq!(run_plan(Stage::Files.plan(seed), Tracing::Off).failure, None, "seed {seed}");
    }
}

/// Another seed gives another trace.
#[test]
fn traces_differ_between_seeds() {
    let (a, b) = (run(5, Tracing::Digest), run(6, Tracing::Digest));
    assert!(a.trace.0 > 1_000 && b.trace.0 > 1_000);
    assert_ne!(a.trace, b.trace);
}

/// The simulator must find the planted bug.
#[test]
fn planted_bug_is_found() {
    let found = (1..=20).find(|seed| {
        let mut plan = Plan::of(*seed);
        plan.canary = true;
        plan.settings.majority = true;
        plan.faults.kinds = vec![FaultKind::Kill];
        run_plan(plan, Tracing::Off).failure.is_some()
    });
    assert!(found.is_some(), "a primary that restarts without data was not detected");
}

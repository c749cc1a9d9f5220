//! Runs each stage with all protocol rules active; `cargo xtask sabotage` disables them one by one.

use tanist_sim::{Batch, Stage};

#[test]
fn seeds_pass_on_every_stage() {
    for stage in [
        Stage::Storm,
        Stage::Cascades,
        Stage::Blackouts,
        Stage::Rivals,
        Stage::Flushes,
        Stage::Switchovers,
        Stage::Cutoffs,
        Stage::Distances,
        Stage::Stragglers,
        Stage::Mismatch,
        Stage::Returns,
        Stage::Relapses,
        Stage::Divergences,
        Stage::Impostors,
        Stage::Restarts,
        Stage::Snapshots,
        Stage::LoneNode,
        Stage::AppendOnly,
        Stage::Quorum,
        Stage::QuorumShort,
        Stage::ReplicaReads,
        Stage::ReplicaReadsShort,
        Stage::Shutdowns,
        Stage::Starts,
        Stage::Files,
        Stage::FullDisks,
        Stage::Silences,
        Stage::Busy,
        Stage::Laggards,
        Stage::Witnesses,
        Stage::Shards,
        Stage::Moves,
        Stage::MovesShort,
        Stage::Mishaps,
        Stage::Recoveries,
        Stage::Names,
        Stage::Addresses,
        Stage::Mixups,
        Stage::OrderedStarts,
        Stage::Proxies,
        Stage::ClusterProxies,
        Stage::Sessions,
        Stage::Standby,
        Stage::Rejoins,
        Stage::Settings,
        Stage::Advice,
        Stage::Removals,
        Stage::Habits,
        Stage::ShardHabits,
        Stage::Modules,
    ] {
        // Runs end early when too many nodes have lost their files.
        let seeds = match stage {
            Stage::Starts | Stage::Files => 16,
            Stage::Mishaps => 9,
            Stage::Mixups => 8,
            Stage::Removals | Stage::Habits => 10,
            Stage::ShardHabits => 4,
            Stage::Advice | Stage::Moves | Stage::Recoveries => 6,
            Stage::MovesShort => 1,
            _ => 4,
        };
        let batch =
            Batch { stage: Some(stage), start: 1, seeds, threads: 2, twice_every: 4, max_failures: 1 };
        let outcome = batch.run();
        let failed: Vec<_> = outcome.failed.iter().map(|r| (r.plan.seed, &r.failure)).collect();
        assert!(failed.is_empty(), "{stage:?}: {failed:?}");
        assert_eq!(outcome.differing, Vec::<u64>::new(), "{stage:?}: two runs of one seed differ");
        // With distant nodes that crash all the time, most writes time out. Short schedules have few.
        let min_writes = if matches!(
            stage,
            Stage::Advice
                | Stage::Settings
                | Stage::Stragglers
                | Stage::MovesShort
                | Stage::QuorumShort
                | Stage::ReplicaReads
                | Stage::ReplicaReadsShort
                | Stage::Starts
                | Stage::Files
        ) {
            100
        } else {
            1_000
        };
        assert!(outcome.tally.done > min_writes, "{stage:?}: too few writes: {:?}", outcome.tally);
        assert!(stage != Stage::Rejoins || outcome.tally.differences >= 10, "{:?}", outcome.tally);
        assert_eq!(
            outcome.tally.handovers > 20 && !matches!(stage, Stage::ReplicaReads | Stage::Modules),
            matches!(stage, Stage::Moves | Stage::MovesShort | Stage::ClusterProxies),
            "{stage:?}: {:?}",
            outcome.tally
        );
    }
}

//! Stages: plans for one kind of fault. They reveal a missing protocol rule sooner than plans with mixed
//! faults (`docs/internals/invariants.md`, `crates/sabotage`).

use crate::clock::ms;
use crate::plan::{FaultKind, Plan};
use clap::ValueEnum;
use std::time::Duration;
use tanist_types::Rng;

/// A kind of fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub enum Stage {
    /// Nodes and sentinels crash, hang and are isolated; operators start failovers.
    Storm,
    /// Power failures, and slow disks.
    Blackouts,
    /// Operators start failovers at two sentinels at once.
    Rivals,
    /// Nodes and sentinels crash, and each sync takes longer than an election is given at first.
    SlowDisks,
    /// Replicas delete their data before they load a snapshot.
    Flushes,
    /// Nodes crash and lose contact faster than the group can recover.
    Cascades,
    /// Only switchovers, with a slow network and slow disks.
    Switchovers,
    /// Long isolation, and primaries that need replicas for writes.
    Cutoffs,
    /// Only switchovers, between distant nodes.
    Distances,
    /// Distant nodes crash and hang.
    Stragglers,
    /// One node cannot apply some transactions, while nodes crash, save files and change roles.
    Mismatch,
    /// Nodes crash and restart from their snapshot files.
    Returns,
    /// An isolated primary returns when the new one crashes.
    Relapses,
    /// Nodes with persistence return with writes that the new primary lacks, or copy a primary that has lost its disk.
    Divergences,
    /// Failovers, and forged orders in the leaders' names.
    Impostors,
    /// The primary restarts again and again, without sentinels.
    Restarts,
    /// Nodes crash, lose contact and save files, while clients change a data set that counts as a large one.
    Snapshots,
    /// A single node with an append-only file crashes, loses power and has a faulty disk.
    LoneNode,
    /// Nodes with append-only files crash, lose power and have faulty disks.
    AppendOnly,
    /// Nodes and sentinels of a group with quorum commit crash, hang and are isolated.
    Quorum,
    /// The same, in many short schedules with few operations each, and elections without sentinels.
    QuorumShort,
    /// Clients read and subscribe on any member, in groups, with witnesses, in clusters and while slots move.
    ReplicaReads,
    /// The same in short schedules.
    ReplicaReadsShort,
    /// Members of a group with quorum commit are shut down, also during the switchover for another one.
    Shutdowns,
    /// Short schedules of quorum commit in which operators delete and replace files, and send `REPLICAOF`.
    Starts,
    /// Short schedules in which operators rewrite, move and reconfigure files, while disks and nodes fail.
    Files,
    /// The disks of nodes fill up or fail, one or all of them. Primaries hand over; with quorum commit nodes also crash.
    FullDisks,
    /// Hosts hang and are cut off, and the sentinels detect that by heartbeats. Every second group has quorum commit.
    Silences,
    /// The replicas of a group or a shard with quorum commit take seconds to apply a write.
    Busy,
    /// The disks of a group or a shard with quorum commit become slow: all of them, or that of the primary.
    Laggards,
    /// Two data nodes have quorum commit, and their sentinels are witnesses.
    Witnesses,
    /// Nodes of a cluster crash, hang and are isolated, and clients follow redirects. Most clusters have quorum commit.
    Shards,
    /// The same while an operator moves slots, with further faults just after the steps of the hand-overs.
    Moves,
    /// Short schedules of one move each, with quorum commit and faults just after the steps of its hand-over.
    MovesShort,
    /// A shard gets old or foreign files or loses some, or meets a fault or an operator at a bad moment.
    Mishaps,
    /// A cluster loses several nodes at once, or a site.
    Recoveries,
    /// Nodes with quorum commit have host names, and fail while the name server is down or silent.
    Names,
    /// A minority of the sentinels is cut off, while the addresses of the others lead to the own host or to that minority.
    Addresses,
    /// Two groups get each other's addresses, lose disks and files, and are restored.
    Mixups,
    /// After switchovers, a group stops, loses the files of its sentinels, and starts each host when the one before is ready.
    OrderedStarts,
    /// Applications use proxies, and check each reply, while nodes fail and connections break.
    Proxies,
    /// The same in a cluster, whose slots move all the time.
    ClusterProxies,
    /// The same commands run directly and through a proxy with faults, and clients abuse its protocol.
    Sessions,
    /// A group with quorum commit has a standby, and all of them crash, hang and are isolated.
    Standby,
    /// Primaries return with diverged logs, while operators write and faults interrupt the difference.
    Rejoins,
    /// An operator changes a directive and a user by command and in the files, between crashes and restores.
    Settings,
    /// The doctor examines a group or a cluster in a random state. Its faults are then caused, and its fixes followed.
    Advice,
    /// An operator removes hosts that are gone or only cut off, and they return.
    Removals,
    /// An operator attaches, stops and replaces the nodes of a group with `quorum-commit auto` or `yes`, also during faults.
    Habits,
    /// An operator stops all nodes but one of a shard with `quorum-commit auto`.
    ShardHabits,
    /// The common data has JSON documents and Bloom filters, and most links are compressed.
    Modules,
}

impl Stage {
    /// Returns the plan of a seed on this stage: three nodes with `pick-policy majority`, three sentinels,
    /// and clients that usually confirm their writes with `WAIT`.
    #[must_use]
    pub fn plan(self, seed: u64) -> Plan {
        use FaultKind::{
            Elect, Force, Impostor, Isolate, Kill, OneWay, Pair, Pause, Power, Quarrel, Relapse, Reset,
            Restart, Save, Split, Switchover,
        };
        let mut plan = Plan::plain(seed);
        (plan.nodes, plan.sentinels, plan.clients) = (3, 3, 3);
        plan.trouble = ms(15_000);
        plan.net.loss_ppm = 0;
        plan.settings.quorum = 2;
        plan.settings.majority = true;
        plan.settings.down_after = 500;
        plan.settings.failover_timeout = 3_000;
        plan.settings.fast_crash = true;
        plan.settings.min_replicas = 0;
        plan.settings.sync_delay = 0;
        plan.work.think = ms(10);
        plan.work.wait = 1;
        plan.work.confirming = true;
        plan.faults.every = ms(500);
        plan.faults.lasts = ms(2_000);
        plan.faults.at_once = 2;
        plan.faults.kinds = match self {
            Stage::ReplicaReads => {
                let base = [Stage::Quorum, Stage::Witnesses, Stage::Shards, Stage::Moves][seed as usize % 4];
                return read_from_members(base.plan(seed / 4), seed);
            }
            Stage::Modules => {
                let bases =
                    [Stage::Snapshots, Stage::Quorum, Stage::Rejoins, Stage::AppendOnly, Stage::Moves];
                let mut plan = bases[seed as usize % bases.len()].plan(seed);
                (plan.work.shared_data, plan.work.modules) = (true, true);
                plan.settings.compression = ["no", "lz4", "zstd"][seed as usize % 3];
                return plan;
            }
            Stage::ReplicaReadsShort => {
                let base = if seed % 16 == 15 { Stage::MovesShort } else { Stage::QuorumShort };
                let mut plan = read_from_members(base.plan(seed), seed);
                match seed % 4 {
                    0 | 2 => secede(&mut plan),
                    1 => delay_answers(&mut plan),
                    _ => {}
                }
                return plan;
            }
            Stage::Storm
            | Stage::Shards
            | Stage::Moves
            | Stage::MovesShort
            | Stage::Mishaps
            | Stage::Recoveries
            | Stage::Busy
            | Stage::Laggards
            | Stage::Names
            | Stage::Addresses
            | Stage::Mixups
            | Stage::OrderedStarts
            | Stage::Standby
            | Stage::Rejoins
            | Stage::Settings
            | Stage::Advice
            | Stage::Removals
            | Stage::Habits
            | Stage::ShardHabits
            | Stage::Sessions
            | Stage::ClusterProxies
            | Stage::Proxies => {
                vec![Kill, Pause, Isolate, Split, Pair, OneWay, Reset, Switchover, Force]
            }
            Stage::Blackouts => vec![Power, Power, Pause, Pair, OneWay, Force],
            Stage::Rivals => vec![Force, Force, Force, Quarrel, Pair, Pause],
            Stage::Flushes => vec![Kill, Power, Pair, Reset, Force],
            Stage::Cascades => vec![Kill, Kill, Pair, Pair, Pause],
            Stage::SlowDisks => vec![Kill],
            Stage::Switchovers => vec![Switchover],
            Stage::FullDisks => [vec![FaultKind::NodeDisk; 7], vec![Switchover]].concat(),
            Stage::Silences => {
                vec![Kill, Pause, Pause, Isolate, Isolate, Split, Pair, OneWay, Reset, Switchover]
            }
            Stage::Witnesses => {
                vec![
                    Kill,
                    Power,
                    Pause,
                    Isolate,
                    Split,
                    Pair,
                    Pair,
                    OneWay,
                    Reset,
                    Switchover,
                    Force,
                    FaultKind::ForgetWitness,
                ]
            }
            Stage::Cutoffs => vec![Isolate, Split],
            Stage::Distances => vec![Switchover],
            Stage::Stragglers => vec![Kill, Kill, Pause, Pair, Force],
            Stage::Mismatch => vec![Kill, Save, Pair, Force],
            Stage::Returns => vec![Kill, Kill, Save, Pair],
            Stage::Shutdowns => vec![FaultKind::Shutdown],
            Stage::Relapses => vec![Relapse],
            Stage::Divergences => vec![Isolate, Isolate, Relapse, Kill, Power, Pair, Reset, Force],
            Stage::Impostors => vec![Kill, Pause, Force, Impostor],
            Stage::Restarts => vec![Restart, Restart, Save],
            Stage::Snapshots => vec![Kill, Kill, Pair, Reset, Save],
            Stage::LoneNode => vec![Kill, Power, Power, Pause],
            Stage::AppendOnly => vec![Kill, Power, Power, Pause, Pair, Force],
            Stage::QuorumShort | Stage::Starts | Stage::Files => {
                let elections = vec![Elect; 6];
                [vec![Kill, Pause, Isolate, Split, Pair, OneWay, Reset, Relapse, Relapse], elections].concat()
            }
            Stage::Quorum => {
                vec![Kill, Pause, Isolate, Isolate, Split, Pair, OneWay, Reset, Switchover, Force]
            }
        };
        match self {
            Stage::Storm
            | Stage::Rivals
            | Stage::ReplicaReads
            | Stage::ReplicaReadsShort
            | Stage::Modules => {}
            Stage::Blackouts => {
                (plan.disk.fsync, plan.disk.jitter, plan.disk.slow_ppm) = (ms(20), ms(100), 0);
            }
            Stage::SlowDisks => {
                (plan.disk.fsync, plan.disk.jitter, plan.disk.slow_ppm) = (ms(1_100), ms(200), 0);
                (plan.settings.down_after, plan.faults.at_once, plan.work.think) = (10_000, 1, ms(100));
            }
            Stage::Flushes => {
                plan.settings.load = "flush-before-load";
                plan.settings.backlog = 16 * 1024;
                (plan.work.padding, plan.net.latency) = (2_000, ms(3));
            }
            Stage::Cascades => {
                (plan.faults.every, plan.faults.lasts, plan.faults.at_once) = (ms(120), ms(500), 4);
                (plan.net.latency, plan.net.jitter) = (ms(1), ms(1));
                (plan.disk.fsync, plan.disk.jitter, plan.disk.slow_ppm) = (ms(1), ms(1), 0);
                plan.settings.down_after = 200;
            }
            Stage::Switchovers => {
                (plan.net.latency, plan.net.jitter) = (ms(3), ms(10));
                (plan.disk.fsync, plan.disk.slow_ppm) = (ms(5), 300_000);
                plan.settings.down_after = 2_000;
                plan.work.confirming = false;
            }
            Stage::Distances => {
                (plan.net.apart, plan.settings.down_after) = (ms(100), 2_000);
                plan.work.confirming = false;
            }
            Stage::Stragglers => {
                (plan.net.apart, plan.net.split_ppm) = (ms(150), 500_000);
                (plan.faults.every, plan.faults.lasts, plan.faults.at_once) = (ms(200), ms(1_000), 3);
                plan.settings.down_after = 200;
                plan.work.padding = 2_000;
            }
            Stage::Mismatch => {
                (plan.work.second_database, plan.faults.at_once) = (true, 1);
                (plan.settings.save, plan.settings.fsync) = [("1 1", ""), ("", "always")][seed as usize % 2];
                if seed % 4 < 2 {
                    (plan.settings.commits, plan.work.confirming, plan.work.reads_all) = (true, false, true);
                }
            }
            Stage::Returns => {
                plan.settings.save = "1 1";
                (plan.faults.lasts, plan.work.padding) = (ms(1_000), 100);
            }
            Stage::Relapses => {
                (plan.clients, plan.work.padding, plan.work.confirming) = (5, 2_000, false);
                (plan.faults.lasts, plan.faults.at_once, plan.settings.down_after) = (ms(200), 1, 200);
                plan.work.timeout = ms(320);
            }
            Stage::Divergences => diverge(&mut plan),
            Stage::Impostors => plan.disk.fsync = ms(5),
            Stage::Quorum => {
                (plan.settings.commits, plan.work.confirming) = (true, false);
                plan.faults.at_once = 1 + seed as usize % 2;
                plan.nodes = [3, 3, 5, 3, 2, 4][seed as usize % 6];
                plan.settings.lease = [0, 0, 400][seed as usize / 2 % 3];
                plan.work.reads_all = true;
                if seed.is_multiple_of(4) {
                    plan.write_append_only();
                    plan.faults.kinds.push(FaultKind::Outage);
                }
                if seed.is_multiple_of(5) {
                    plan.faults.kinds.extend([FaultKind::Wipe, FaultKind::Power]);
                }
            }
            Stage::Shutdowns => {
                (plan.settings.commits, plan.work.confirming, plan.work.reads_all) = (true, false, true);
                plan.nodes = [3, 3, 2, 3, 5][seed as usize % 5];
                (plan.faults.every, plan.faults.at_once) = (ms([100, 500, 1_000][seed as usize % 3]), 5);
                plan.settings.lease = [0, 400][seed as usize / 2 % 2];
                (plan.settings.save, plan.settings.fsync) =
                    [("3600 1", ""), ("", "everysec")][seed as usize % 2];
                if seed.is_multiple_of(7) {
                    plan.faults.kinds.extend([Kill, Pause, Pair]);
                }
            }
            Stage::Silences => {
                // Most faults are shorter than `down_after`.
                (plan.settings.down_after, plan.settings.silent_after) =
                    (2_000, [100, 300][seed as usize / 2 % 2]);
                if seed.is_multiple_of(2) {
                    (plan.settings.commits, plan.work.confirming, plan.work.reads_all) = (true, false, true);
                }
            }
            Stage::FullDisks => crate::disk_failures::plan(&mut plan),
            Stage::Busy => crate::busy::plan(&mut plan),
            Stage::Laggards => crate::laggards::plan(&mut plan),
            Stage::Witnesses => crate::witnesses::plan(&mut plan),
            Stage::Shards => crate::shards::plan(&mut plan),
            Stage::Moves => crate::moves::plan(&mut plan),
            Stage::MovesShort => crate::moves::short::plan(&mut plan),
            Stage::Mishaps => crate::mishaps::plan(&mut plan),
            Stage::Recoveries => crate::mishaps::recoveries::plan(&mut plan),
            Stage::Names => {
                (plan.has_names, plan.settings.commits, plan.work.confirming) = (true, true, false);
                (plan.faults.at_once, plan.work.think) = (1, ms(50));
            }
            Stage::Addresses => crate::addresses::plan(&mut plan),
            Stage::Mixups => crate::mixups::plan(&mut plan),
            Stage::OrderedStarts => {
                plan.starts_in_order = true;
                crate::mixups::plan(&mut plan);
            }
            Stage::Proxies => crate::proxied::plan(&mut plan),
            Stage::ClusterProxies => crate::proxied::cluster::plan(&mut plan),
            Stage::Sessions => plan.has_twins = true,
            Stage::Standby => crate::standby::plan(&mut plan),
            Stage::Rejoins => crate::rejoins::plan(&mut plan),
            Stage::Settings => crate::settings::plan(&mut plan),
            Stage::Removals => crate::removals::plan(&mut plan),
            Stage::ShardHabits => crate::mishaps::plan_shrinking(&mut plan),
            Stage::Habits => crate::habits::plan(&mut plan),
            Stage::Advice => crate::advice::plan(&mut plan),
            Stage::QuorumShort => shorten(&mut plan),
            Stage::Files => {
                shorten(&mut plan);
                crate::operators::plan(&mut plan);
                plan.copy_snapshot();
            }
            Stage::Starts => {
                shorten(&mut plan);
                crate::starts::plan(&mut plan);
                plan.copy_snapshot();
            }
            Stage::Restarts => {
                (plan.sentinels, plan.settings.resumes, plan.faults.at_once) = (0, true, 1);
                plan.work.timeout = ms(500);
            }
            Stage::Snapshots => {
                plan.scale_down();
                (plan.settings.save, plan.settings.backlog) = ("1 1", 16 * 1024);
            }
            Stage::LoneNode => {
                (plan.nodes, plan.sentinels, plan.work.confirming) = (1, 0, false);
                plan.work.wait = 0;
                (plan.faults.lasts, plan.faults.at_once) = (ms(500), 1);
                plan.write_append_only();
                if seed % 8 < 4 {
                    plan.scale_down();
                }
            }
            Stage::AppendOnly => {
                plan.write_append_only();
                (plan.settings.backlog, plan.faults.lasts) = (16 * 1024, ms(1_000));
            }
            Stage::Cutoffs => {
                (plan.settings.min_replicas, plan.work.timeout) = (1, ms(500));
                (plan.faults.lasts, plan.work.confirming) = (ms(8_000), false);
            }
        }
        plan
    }
}

/// Adds clients that read from any member, and one that subscribes there.
fn read_from_members(mut plan: Plan, seed: u64) -> Plan {
    plan.work.members_are_current = !Rng::from_seed(seed ^ 0x4ead).chance(1, 4);
    plan.settings.replica_reads = if plan.work.members_are_current { "linearizable" } else { "committed" };
    (plan.seed, plan.work.first_member_reader) = (seed, plan.clients);
    plan.clients += crate::client::MEMBER_READERS + 1;
    plan
}

/// Lets a replica follow a primary that the other three nodes replace. Clients are closer to the nodes than these to each other.
fn secede(plan: &mut Plan) {
    (plan.nodes, plan.schedules, plan.trouble) = (5, 30, ms(15));
    (plan.net.apart, plan.work.think, plan.work.timeout) = (ms(1), Duration::from_micros(500), ms(4));
    (plan.faults.kinds, plan.faults.lasts, plan.faults.at_once) = (vec![FaultKind::Secession], ms(30), 1);
}

/// Lets writes commit through one replica while the response to a request of the other one is on its way.
fn delay_answers(plan: &mut Plan) {
    (plan.nodes, plan.schedules, plan.trouble) = (3, 20, ms(50));
    (plan.net.apart, plan.net.split_ppm, plan.net.loss_ppm) = (ms(1), 500_000, 30_000);
    (plan.work.think, plan.work.timeout) = (Duration::from_micros(300), ms(20));
}

/// Lets primaries acknowledge writes that no replica has, with each kind of persistence and of loading a snapshot.
fn diverge(plan: &mut Plan) {
    let mut rng = Rng::from_seed(plan.seed ^ 0xd17e);
    (plan.clients, plan.work.confirming, plan.work.wait) = (5, false, 0);
    (plan.settings.down_after, plan.settings.majority) = (200, false);
    plan.fails_over_early = plan.disk.slow_ppm > 0;
    plan.settings.load = ["disabled", "swapdb", "flush-before-load"][rng.below(3) as usize];
    if rng.chance(1, 3) {
        plan.settings.save = "1 1";
    } else {
        plan.write_append_only();
    }
    if rng.chance(1, 3) {
        // The backlog lacks the beginning of a tail.
        (plan.settings.backlog, plan.work.padding) = (16 * 1024, 2_000);
    }
    if rng.chance(1, 3) {
        plan.scale_down();
    }
    if rng.chance(1, 4) {
        // Without sentinels, the replicas copy an empty primary.
        (plan.sentinels, plan.settings.resumes, plan.faults.at_once) = (0, true, 1);
        plan.faults.kinds = vec![FaultKind::Wipe, FaultKind::Restart, FaultKind::Reset];
    }
}

/// Turns a plan into short schedules of quorum commit. Each run has only some of the settings and rarer faults.
fn shorten(plan: &mut Plan) {
    use FaultKind::{Aftershock, ChangeFsync, Impostor, LoseLog, Outage, Power, Rollback, Wipe};
    let (mut rng, us) = (Rng::from_seed(plan.seed ^ 0x5407), Duration::from_micros);
    (plan.schedules, plan.trouble, plan.sentinels) = (100, ms(4), 0);
    (plan.settings.commits, plan.work.confirming, plan.work.wait) = (true, false, 0);
    (plan.clients, plan.work.keys, plan.work.padding, plan.work.reads_all) = (2, 1, 0, true);
    (plan.work.think, plan.work.timeout) = (ms(3), ms(5));
    (plan.net.latency, plan.net.jitter, plan.net.resend) = (us(20), us(200), ms(4));
    (plan.disk.fsync, plan.disk.jitter, plan.disk.slow_ppm) = (us(50), us(300), 0);
    plan.net.split_ppm = if rng.chance(1, 4) { 300_000 } else { 0 };
    (plan.faults.lasts, plan.faults.at_once) = (ms(10), 1 + rng.below(2) as usize);
    plan.nodes = if rng.chance(1, 5) { [2, 4, 4, 5][rng.below(4) as usize] } else { 3 };
    if rng.chance(1, 4) {
        plan.faults.kinds.extend(if rng.chance(1, 2) { &[Wipe][..] } else { &[Rollback; 3] });
    } else if rng.chance(1, 10) {
        plan.faults.kinds.push(Impostor);
    }
    if rng.chance(1, 5) {
        // One client reads from a primary that has been replaced.
        (plan.settings.lease, plan.clients, plan.work.first_reader) = (8, 3, 2);
        (plan.clocks.drift_ppm, plan.trouble) = (45_000, ms(10));
    }
    if rng.chance(1, 5) {
        plan.settings.fsync = "always";
        // The files grow, and each start loads them.
        plan.schedules = 30;
        plan.faults.kinds.extend([Aftershock, Power, Outage]);
        if rng.chance(1, 3) {
            plan.faults.kinds.extend([LoseLog, ChangeFsync]);
        }
    }
}

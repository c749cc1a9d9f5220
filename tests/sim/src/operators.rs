//! Operators who work on the files of data nodes at any moment: alone, several at once, and inside transactions. The
//! stage `files` combines them with full resyncs, crashes and faults of the disks.

use crate::client::counting_write;
use crate::net::HostId;
use crate::plan::{FaultKind, Plan};
use crate::world::World;
use std::time::Duration;
use tanist_types::Rng;

/// Size of a value that pushes everything else out of the backlog, in bytes.
const FLOOD: usize = 40_000;

/// Sets the group, its settings and the faults of a plan with short schedules. Each run has only some of them.
pub(crate) fn plan(plan: &mut Plan) {
    use FaultKind::*;
    let mut rng = Rng::from_seed(plan.seed ^ 0xf11e);
    plan.nodes = [1, 3, 1, 2, 1, 3, 1, 3, 1, 4, 1, 3, 1, 2, 1, 5][plan.seed as usize % 16];
    let settings = &mut plan.settings;
    settings.commits = plan.nodes > 1 && rng.chance(3, 4);
    settings.fsync = ["always", "always", "everysec", "no"][rng.below(4) as usize];
    (settings.backlog, settings.lease) = (16 * 1024, 0);
    (plan.schedules, plan.clients, plan.work.first_reader) = (30, 2, usize::MAX);
    (plan.checks_files, plan.seeded_nodes) = (true, usize::from(rng.chance(1, 2)));
    plan.disk.slow_ppm = [0, 20_000][rng.below(2) as usize];
    plan.net.split_ppm = 0;
    // Scheduled rewrites and repeated writes begin after longer times.
    plan.trouble = Duration::from_millis([2, 4, 4, 30][rng.below(4) as usize]);
    plan.work.think = plan.work.think.max(plan.trouble / 2);
    plan.faults.at_once = 2;
    let kinds = &mut plan.faults.kinds;
    *kinds = vec![Kill, Power, Rewrite, Rewrite, Rewrite, Rewrite];
    if plan.nodes > 1 {
        kinds.extend([Elect, Elect, Relapse, Resync]);
    }
    let rare: [&[FaultKind]; 7] = [
        &[DiskErrorOnce, DiskErrorOnce],
        &[DiskErrors, DiskFull],
        &[ChangeFiles, ChangeFiles],
        &[ChangeDir],
        &[Aftershock, Outage],
        &[Flush],
        &[ChangeQuorum],
    ];
    for (index, more) in rare.into_iter().enumerate() {
        if rng.chance(1, if index < 5 { 3 } else { 8 }) {
            kinds.extend(more);
        }
    }
    plan.work.reads_all = true;
}

impl World {
    /// Lets one or more operators send commands of this kind to a data node.
    pub(crate) fn operate(&mut self, node: HostId, kind: FaultKind) {
        if kind == FaultKind::ChangeQuorum {
            self.give_up_quorum_commit();
        }
        for _ in 0..1 + self.fault_rng.below(2) {
            let rng = &mut self.fault_rng;
            let mut commands = Vec::new();
            for _ in 0..1 + rng.below(3) {
                let choices = commands_of(if rng.chance(3, 4) { kind } else { FaultKind::Rewrite });
                commands.push(words(choices[rng.below(choices.len() as u64) as usize]));
                commands.extend(rng.chance(1, 2).then(|| counting_write(rng)));
            }
            if rng.chance(1, 3) {
                commands.splice(..0, [words("MULTI"), counting_write(rng)]);
                commands.push(words("EXEC"));
            }
            if commands.len().is_multiple_of(2) {
                // The log and the files then change between databases, also within a transaction.
                let at = commands.len() % 4;
                commands.splice(at..at, [words("SELECT 1"), words("INCR count")]);
            }
            self.order_all(node, &commands);
        }
    }

    /// Makes all replicas miss more than the backlog holds, while one of them may be busy with its files.
    pub(crate) fn force_resync(&mut self, busy: HostId) {
        self.operate(busy, FaultKind::Rewrite);
        if let Some(primary) = self.primary() {
            let flood = format!("SET flood {}", "x".repeat(FLOOD));
            self.order_all(primary, &["CLIENT KILL TYPE replica", &flood, "DEL flood"].map(words));
        }
    }

    /// Gives all nodes the same `appendfsync` again. A primary with `always` waits for the files of replicas that sync once
    /// a second, which is longer than clients wait.
    pub(crate) fn align_settings(&mut self) {
        if self.plan.faults.kinds.contains(&FaultKind::ChangeFiles) {
            let command = [words(&format!("CONFIG SET appendfsync {}", self.plan.settings.fsync))];
            self.nodes().collect::<Vec<_>>().into_iter().for_each(|node| self.order_all(node, &command));
        }
    }

    /// Writes are no longer safe in a group. The run ends when it has recovered.
    fn give_up_quorum_commit(&mut self) {
        if self.plan.nodes > 1 {
            self.loss_accepted = true;
            self.allow_any_loss();
        }
    }
}

fn commands_of(kind: FaultKind) -> &'static [&'static str] {
    match kind {
        FaultKind::ChangeFiles => &[
            "CONFIG SET appendonly no",
            "CONFIG SET appendonly yes",
            "CONFIG SET appendonly yes",
            "CONFIG SET appendfsync always",
            "CONFIG SET appendfsync everysec",
            "CONFIG SET appendfsync no",
        ],
        FaultKind::ChangeDir => &["CONFIG SET dir /data", "CONFIG SET dir /other"],
        FaultKind::ChangeQuorum => &["CONFIG SET quorum-commit no", "CONFIG SET quorum-commit yes"],
        FaultKind::Flush => &["FLUSHALL", "FLUSHALL ASYNC"],
        _ => &["BGREWRITEAOF", "BGREWRITEAOF", "BGSAVE", "BGSAVE SCHEDULE"],
    }
}

pub(crate) fn words(line: &str) -> Vec<String> {
    line.split(' ').map(str::to_owned).collect()
}

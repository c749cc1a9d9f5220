//! The stage `rejoins`: primaries return with entries that their successors lack, and something interferes with the
//! difference. Also W43, which holds on all stages.

use crate::clock::ms;
use crate::disk::{DiskFault, StopKind};
use crate::faults::choose;
use crate::invariants::files::FileCheck;
use crate::net::HostId;
use crate::plan::{FaultKind, Plan};
use crate::world::{Failure, World};
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_node::DataSample;
use tanist_protocol::LinkState;
use tanist_resp::Value;
use tanist_types::{LogPos, ReplId, Rng};

/// Number of rejoins before the random faults.
const ROUNDS: usize = 8;

/// W43: the data of a node before and after a difference is that of its position.
#[derive(Debug, Default)]
pub(crate) struct Samples {
    first: BTreeMap<(ReplId, LogPos), (HostId, String)>,
    /// How often the data of two nodes was compared.
    pub(crate) compared: u64,
}

impl Samples {
    pub(crate) fn check(
        &mut self,
        node: HostId,
        DataSample { position, digest }: DataSample,
    ) -> Result<(), String> {
        let (other, expected) = self.first.entry(position).or_insert_with(|| (node, digest.clone()));
        self.compared += u64::from(*other != node);
        if *expected == digest {
            return Ok(());
        }
        Err(format!("W43: in a difference, {node} has other data at {position:?} than {other} had"))
    }
}

/// Draws the guarantee, the persistence and the size of the backlog.
pub(crate) fn plan(plan: &mut Plan) {
    let mut rng = Rng::from_seed(plan.seed ^ 0xd1ff);
    plan.scale_down();
    (plan.tests_rejoins, plan.trouble, plan.work.padding) = (true, ms(3_000), 0);
    (plan.net.latency, plan.net.jitter) = (ms(1), ms(1));
    (plan.disk.fsync, plan.disk.jitter, plan.disk.slow_ppm) = (ms(1), ms(2), 0);
    (plan.settings.down_after, plan.work.timeout) = (200, ms(320));
    (plan.work.confirming, plan.work.wait, plan.settings.backlog) = (false, 0, 64 << 10);
    plan.settings.commits = rng.chance(1, 2);
    plan.settings.majority = plan.settings.commits;
    (plan.settings.save, plan.settings.fsync) =
        *choose(&mut rng, &[("1 1", ""), ("", "everysec"), ("", "always"), ("", "always")]);
    plan.faults.kinds = vec![FaultKind::Relapse, FaultKind::Isolate, FaultKind::Pause, FaultKind::Power];
}

/// Draws writes to a few keys in the databases 1 and 2, which clients do not use.
fn writes(rng: &mut Rng) -> Vec<String> {
    let write = |_| {
        let (key, other, db) = (rng.below(24), rng.below(24), 1 + rng.below(2));
        let line = match rng.below(100) {
            0 => "FLUSHDB".to_owned(),
            1 => "SWAPDB 1 2".to_owned(),
            // W28 would take the reply to the `SELECT` before it for that to a `SET`.
            2 => format!("MSET flood {}", "x".repeat(150_000)),
            3..8 => "BGSAVE".to_owned(),
            8..15 => format!("DEL flood k{key}"),
            15..25 => format!("MOVE k{key} {}", 3 - db),
            25..35 => format!("COPY k{key} k{other} DB {} REPLACE", 3 - db),
            35..45 => format!("RENAME k{key} k{other}"),
            _ => format!("APPEND k{key} {other}"),
        };
        [format!("SELECT {db}"), line]
    };
    (0..5).flat_map(write).collect()
}

impl World {
    pub(crate) fn test_rejoins(&mut self) -> Result<(), Failure> {
        for _ in 0..ROUNDS {
            let Some((old, new)) = self.fork_logs()? else { continue };
            self.cut_off(old, false);
            self.await_tail(old)?;
            self.watch_files_of(old)?;
            match self.fault_rng.below(8) {
                0 => self.end(old, StopKind::Process),
                1 | 2 => self.end(old, StopKind::Power),
                3 => self.cut_off(new, true),
                4 => self.send_lines(new, &["CLIENT KILL TYPE replica"]),
                _ => self.change_spare_keys(new),
            }
            self.run_for(ms(400))?;
            self.end_round()?;
        }
        // Members of quorum commit refuse such changes.
        if self.plan.settings.commits { Ok(()) } else { self.rejoin_with_unlogged_change() }
    }

    /// Runs a part of a rejoin, or all of it, in which a call to the disk may fail. W27 is too slow for the rest of the time.
    fn watch_files_of(&mut self, node: HostId) -> Result<(), Failure> {
        let rng = &mut self.fault_rng;
        let longest = *choose(rng, &[10, 100, 200]);
        let pause = rng.between(Duration::ZERO, ms(longest));
        if self.plan.settings.fsync.is_empty() || rng.chance(1, 2) {
            return self.run_for(pause);
        }
        self.hosts.get(node).inspect(|host| host.disk.trouble.set(DiskFault::Once(rng.below(40))));
        self.run_with_file_check(pause)?;
        // A failed write is repeated after a second.
        for _ in 0..1_200 {
            let info = self.observe(node, &[b"INFO", b"persistence"]);
            if !info
                .as_ref()
                .and_then(Value::as_str)
                .is_some_and(|info| info.contains("aof_last_write_status:err"))
            {
                break;
            }
            self.run_for(ms(1))?;
        }
        self.run_with_file_check(ms(10))
    }

    fn run_with_file_check(&mut self, time: Duration) -> Result<(), Failure> {
        self.watch.files = Some(FileCheck::default());
        self.run_for(time)?;
        self.watch.files = None;
        Ok(())
    }

    /// Cuts the primary off, and writes to it and to its successor. Returns both.
    fn fork_logs(&mut self) -> Result<Option<(HostId, HostId)>, Failure> {
        let Some(old) = self.primary() else { return Ok(None) };
        self.disrupt();
        self.cut_off(old, true);
        self.change_spare_keys(old);
        self.run_for(ms(500))?;
        let Some(new) = self.latest_primary().filter(|new| *new != old) else {
            return self.end_round().map(|()| None);
        };
        self.change_spare_keys(new);
        self.run_for(ms(20))?;
        self.disrupt();
        Ok(Some((old, new)))
    }

    /// D4: one of the two nodes gets a key without an entry. An entry deletes it before the next check of W6.
    fn rejoin_with_unlogged_change(&mut self) -> Result<(), Failure> {
        let Some((old, new)) = self.fork_logs()? else { return Ok(()) };
        self.cut_off(old, false);
        let altered = *choose(&mut self.fault_rng, &[old, old, new]);
        if altered == old && self.fault_rng.chance(1, 2) {
            self.await_tail(old)?;
        }
        self.send_lines(altered, &["DEBUG POPULATE 1 stray"]);
        self.run_for(ms(3_000))?;
        self.send_lines(self.latest_primary().unwrap_or(new), &["SET stray:0 1", "DEL stray:0"]);
        self.run_for(ms(100))?;
        self.end_round()
    }

    /// Runs until a node names its tail or follows the log, but at most for three seconds.
    fn await_tail(&mut self, node: HostId) -> Result<(), Failure> {
        let (until, before) = (self.now + ms(3_000), self.watch.samples.first.len());
        let is_linked = |w: &World| w.node_status(node).is_some_and(|s| s.link == LinkState::Up);
        while self.now < until && self.watch.samples.first.len() == before && !is_linked(self) {
            self.run_for(ms(1))?;
        }
        Ok(())
    }

    fn end_round(&mut self) -> Result<(), Failure> {
        self.heal();
        self.disrupt();
        self.recover()?;
        self.run_for(ms(300))
    }

    fn change_spare_keys(&mut self, node: HostId) {
        let lines = writes(&mut self.fault_rng);
        self.send_lines(node, &lines);
    }

    fn send_lines(&mut self, node: HostId, lines: &[impl AsRef<str>]) {
        self.order_all(
            node,
            &lines.iter().map(|line| crate::operators::words(line.as_ref())).collect::<Vec<_>>(),
        );
    }
}

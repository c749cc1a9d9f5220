//! The stage `mixups`: two groups of the same name share a network, and operators mix up their addresses and files, and
//! override their elections.
//!
//! These mistakes may lose writes and leave a group without a primary. The stage checks that no node deletes the last copy
//! of a write (W35).

use crate::client::GROUP;
use crate::clock::ms;
use crate::disk::{STATE, StopKind};
use crate::faults::ActiveFault;
use crate::net::HostId;
use crate::plan::{FaultKind, Plan};
use crate::world::{Failure, NODE_PORT, World};
use tanist_replication::{PersistentState, Restoration, decode_state, encode_state};
use tanist_types::Rng;

/// Turns a plan into that of the stage. Each run has only some of the mistakes.
pub(crate) fn plan(plan: &mut Plan) {
    use FaultKind::{
        AcceptLoss, Exchange, Isolate, Kill, LoseState, Power, Regenerate, ReplicaOf, Restore, Rollback, Wipe,
    };
    let mut rng = Rng::from_seed(plan.seed ^ 0x31c5);
    (plan.groups, plan.nodes, plan.sentinels, plan.clients) = (2, 6, 6, 4);
    (plan.work.confirming, plan.work.wait, plan.work.think) = (false, 0, ms(30));
    (plan.faults.every, plan.faults.at_once) = (ms(800), 4);
    let settings = &mut plan.settings;
    settings.commits = rng.chance(1, 2);
    (settings.majority, settings.resumes) = (settings.commits, !settings.commits);
    (settings.save, settings.fsync) = [("1 1", ""), ("", "everysec"), ("", "always")][rng.below(3) as usize];
    let mistakes = [Exchange, Wipe, Rollback, LoseState, Regenerate, Restore, AcceptLoss, ReplicaOf];
    plan.faults.kinds = vec![Kill, Power, Isolate, mistakes[plan.seed as usize % mistakes.len()]];
    plan.faults.kinds.extend(mistakes.into_iter().filter(|_| rng.chance(1, 2)));
}

impl World {
    /// Runs the phases of the stage.
    pub(crate) fn run_mixups(&mut self) -> Result<(), Failure> {
        self.allow_any_loss();
        self.nodes().for_each(|id| self.start(id));
        self.run_for(ms(50))?;
        if self.plan.settings.commits {
            for first in self.nodes().take(self.plan.groups) {
                self.order_line(first, "CONFIG SET quorum-commit yes");
            }
        }
        self.run_for(ms(2_000))?;
        self.hosts.ids().collect::<Vec<_>>().into_iter().for_each(|id| self.start(id));
        self.run_for(ms(3_000))?;
        self.run_with_faults()?;
        self.run_for(ms(10_000))
    }

    /// Stops two data nodes, and gives each the address of the other one.
    pub(crate) fn exchange_addresses(&mut self) -> Option<ActiveFault> {
        let (a, b) = (self.any_node(), self.any_node());
        self.trace.line(self.now, format_args!("OPERATOR exchanges the addresses of {a} and {b}"));
        for id in [a, b] {
            self.stop_for_a_while(id, StopKind::Process);
            self.hosts.get_mut(id)?.disk.configured_as.get_or_insert(id.0);
        }
        let first = std::mem::take(&mut self.hosts.get_mut(a)?.disk);
        let second = if a == b { first } else { std::mem::replace(&mut self.hosts.get_mut(b)?.disk, first) };
        self.hosts.get_mut(a)?.disk = second;
        None
    }

    /// Restarts the sentinels of a group with their initial files, and in half of the cases its data nodes too.
    pub(crate) fn regenerate_sentinel_files(&mut self) {
        let (groups, with_nodes) = (self.plan.groups, self.fault_rng.chance(1, 2));
        let group = self.fault_rng.below(groups as u64) as usize;
        for index in (group..self.plan.sentinels).step_by(groups) {
            self.stop_for_a_while(HostId::sentinel(index), StopKind::Wipe);
        }
        for index in (group..self.plan.nodes).step_by(groups).filter(|_| with_nodes) {
            self.stop_for_a_while(HostId::node(index), StopKind::Process);
        }
    }

    /// Restores the data of a running node, has one copy another, or takes a backup and restores that the next time.
    pub(crate) fn restore(&mut self) -> Option<ActiveFault> {
        let (id, source) = (self.any_node(), self.any_node().address());
        match self.fault_rng.below(4) {
            0 => self.order_line(id, "TANIST RESTORE"),
            1 => self.order_line(id, &format!("TANIST RESTORE FROM {source} {NODE_PORT}")),
            _ if self.hosts.get_mut(id)?.disk.back_up() => {}
            _ => return self.restore_backup(id),
        }
        None
    }

    /// Changes the files of a data node as `tanist restore` does.
    fn restore_backup(&mut self, id: HostId) -> Option<ActiveFault> {
        let ended = self.end_process(id, StopKind::Process)?;
        self.trace.line(self.now, format_args!("OPERATOR restores a backup on {id}"));
        let disk = &mut self.hosts.get_mut(id)?.disk;
        disk.put_back(|path| path.contains("/appendonlydir") || path.ends_with("/dump.rdb"));
        let stored = disk.read(STATE).and_then(|file| decode_state(&file).ok());
        let stored = stored.unwrap_or_else(|| PersistentState::fresh(&mut self.fault_rng));
        let state =
            PersistentState { restoration: Some(Restoration::Requested(None)), created: None, ..stored };
        self.put_file(id, STATE, &encode_state(&state));
        Some(ended)
    }

    /// Has a sentinel promote the best node that it reaches.
    pub(crate) fn override_election(&mut self) {
        let sentinel = self.any_sentinel();
        self.order_line(sentinel, &format!("SENTINEL FAILOVER {GROUP} ACCEPT-LOSS"));
    }

    fn stop_for_a_while(&mut self, id: HostId, how: StopKind) {
        if let Some(ended) = self.end_process(id, how) {
            self.start_fault(ended);
        }
    }
}

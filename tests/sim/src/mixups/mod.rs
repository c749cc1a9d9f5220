//! The stage `mixups`: two groups of the same name share a network, and operators mix up their addresses and files, and
//! override their elections.
//!
//! Each run begins with one mistake whose right outcome is known (`single`, W36). Random ones follow, which may lose writes
//! and leave a group without a primary. No node may delete the last copy of a write then (W35), or change its group unless
//! an operator moves it (W37).

mod ordered;
mod single;

use crate::client::GROUP;
use crate::clock::ms;
use crate::disk::{STATE, StopKind};
use crate::faults::ActiveFault;
use crate::net::HostId;
use crate::plan::{FaultKind, Plan};
use crate::world::{Failure, NODE_PORT, World};
use single::Mistake;
use std::collections::BTreeMap;
use tanist_replication::{PersistentState, Restoration, decode_state, encode_state};
use tanist_types::{GroupId, NodeId, Rng};

/// Turns a plan into that of the stage. Each run has only some of the mistakes.
pub(crate) fn plan(plan: &mut Plan) {
    use FaultKind::{
        AcceptLoss, Exchange, Isolate, Kill, LoseState, Power, Regenerate, ReplicaOf, Restore, Rollback, Wipe,
    };
    let mut rng = Rng::from_seed(plan.seed ^ 0x31c5);
    (plan.groups, plan.nodes, plan.sentinels, plan.clients) = (2, 6, 6, 4);
    plan.nodes += usize::from(plan.starts_in_order);
    (plan.work.confirming, plan.work.wait, plan.work.think) = (false, 0, ms(30));
    (plan.faults.every, plan.faults.at_once) = (ms(800), 4);
    let needs_commits = Mistake::of(plan).needs_commits();
    let settings = &mut plan.settings;
    settings.commits = needs_commits.unwrap_or_else(|| rng.chance(1, 2));
    (settings.majority, settings.resumes) = (settings.commits, !settings.commits);
    (settings.save, settings.fsync) = [("1 1", ""), ("", "everysec"), ("", "always")][rng.below(3) as usize];
    // Members that all crash keep their votes only with this setting.
    if needs_commits == Some(true) || settings.commits && plan.starts_in_order {
        (settings.save, settings.fsync) = ("", "always");
    }
    let mistakes = [Exchange, Wipe, Rollback, LoseState, Regenerate, Restore, AcceptLoss, ReplicaOf];
    plan.faults.kinds = vec![Kill, Power, Isolate, mistakes[plan.seed as usize % mistakes.len()]];
    plan.faults.kinds.extend(mistakes.into_iter().filter(|_| rng.chance(1, 2)));
}

impl World {
    /// Runs the phases of the stage.
    pub(crate) fn run_mixups(&mut self) -> Result<(), Failure> {
        self.allow_any_loss();
        self.kept_down.extend(self.plan.starts_in_order.then_some(ordered::SPARE));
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
        self.make_single_mistake()?;
        if self.plan.starts_in_order {
            return Ok(());
        }
        let before = self.sealed_ids();
        self.run_with_faults()?;
        self.run_for(ms(10_000))?;
        let may_move = self
            .plan
            .faults
            .kinds
            .iter()
            .any(|kind| matches!(kind, FaultKind::ReplicaOf | FaultKind::Restore));
        // ID3: `ACCEPT-LOSS` on a wiped node, from sentinels that have lost the id too, begins a new group for the other nodes.
        let identities = self.nodes().filter_map(|id| self.node_status(id)?.identity);
        let founded: Vec<GroupId> = identities
            .filter(|new| new.generation.tag != 0 && before.values().all(|id| *id != new.group))
            .map(|new| new.group)
            .collect();
        let has_moved = |node: &NodeId, id: &GroupId| {
            before.get(node).is_some_and(|own| own != id) && !founded.contains(id)
        };
        match self.sealed_ids().iter().find(|(node, id)| !may_move && has_moved(node, id)) {
            Some((node, _)) => Err(Failure { what: format!("W37: the node {node} has changed its group") }),
            None => Ok(()),
        }
    }

    /// Returns the sealed group ids of the running nodes.
    fn sealed_ids(&self) -> BTreeMap<NodeId, GroupId> {
        self.nodes()
            .filter_map(|id| Some((self.node(id)?.quorum_status().node, self.sealed_id(id)?)))
            .collect()
    }

    /// Returns the group id of a running node, if it is sealed.
    pub(crate) fn sealed_id(&self, id: HostId) -> Option<GroupId> {
        self.node_status(id)?.identity.filter(|identity| identity.is_sealed()).map(|identity| identity.group)
    }

    /// Stops two data nodes, and gives each the address of the other one.
    pub(crate) fn exchange_addresses(&mut self, a: HostId, b: HostId) -> Option<ActiveFault> {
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
    pub(crate) fn restore_backup(&mut self, id: HostId) -> Option<ActiveFault> {
        let ended = self.end_process(id, StopKind::Process)?;
        self.trace.line(self.now, format_args!("OPERATOR restores a backup on {id}"));
        let disk = &mut self.hosts.get_mut(id)?.disk;
        disk.put_back(|path| path.contains("/appendonlydir") || path.ends_with("/dump.rdb"));
        let stored = disk.read(STATE).and_then(|file| decode_state(&file).ok());
        let mut state = stored.unwrap_or_else(|| PersistentState::fresh(&mut self.fault_rng));
        state.restore.last = Some(Restoration::Requested(None));
        state.process.created = None;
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

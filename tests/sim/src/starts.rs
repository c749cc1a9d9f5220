//! Operators who disturb the start of a member of quorum commit: they delete its state file, put back older copies of
//! its files, cut damaged files, and send `REPLICAOF` at any moment. None of this may lose a committed write or create a
//! second primary.

use crate::disk::{STATE, StopKind};
use crate::faults::ActiveFault;
use crate::net::HostId;
use crate::plan::{FaultKind, Plan};
use crate::world::{NODE_PORT, World};
use tanist_replication::{LogEnd, decode_state};
use tanist_types::Rng;

/// Which files an operator replaces.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Files {
    /// The state file.
    State,
    /// The snapshot and the append-only file.
    Data,
}

/// Sets the size of the group and the faults of a plan with short schedules.
pub(crate) fn plan(plan: &mut Plan) {
    use FaultKind::{Damage, Elect, Isolate, Kill, LoseState, Pause, Power, PutBack, ReplicaOf, Save};
    let mut rng = Rng::from_seed(plan.seed ^ 0x57a7);
    plan.nodes = [3, 3, 1, 2, 3, 4, 3, 5][plan.seed as usize % 8];
    // A single node keeps acknowledged writes only on its disk.
    plan.settings.fsync = if plan.nodes == 1 || rng.chance(1, 3) { "always" } else { "" };
    plan.schedules = 30;
    plan.faults.kinds = vec![Kill, Pause, Isolate, Elect, ReplicaOf, ReplicaOf];
    plan.faults.kinds.push(if plan.settings.fsync.is_empty() { Save } else { Power });
    if rng.chance(1, 2) {
        plan.faults.kinds.extend(if plan.nodes == 1 {
            &[LoseState][..]
        } else {
            &[LoseState, PutBack, PutBack]
        });
    } else if plan.nodes > 1 && !plan.settings.fsync.is_empty() {
        plan.faults.kinds.push(Damage);
    }
}

impl World {
    /// Ends a data node and deletes its state file.
    pub(crate) fn lose_state(&mut self, id: HostId) -> Option<ActiveFault> {
        if self.has_last_record(id) {
            return None;
        }
        let ended = self.end_process(id, StopKind::Process)?;
        self.delete_state(id);
        Some(ended)
    }

    /// Whether only the state file of this node shows that those of all other nodes are older copies. Without it, the group
    /// cannot be told from one that has never left that time.
    fn has_last_record(&self, id: HostId) -> bool {
        self.plan.nodes > 1 && self.nodes().all(|other| other == id || self.outdated.contains(&other))
    }

    pub(crate) fn delete_state(&mut self, id: HostId) {
        self.watch_shard_of(id);
        self.trace.line(self.now, format_args!("OPERATOR deletes the state file of {id}"));
        if let Some(host) = self.hosts.get_mut(id) {
            host.disk.delete(|path| path == STATE);
        }
        self.watch.wiped(id);
    }

    /// Copies the files of a running data node. The next time, ends the node and puts back a part of the copy.
    pub(crate) fn put_back(&mut self, id: HostId) -> Option<ActiveFault> {
        let Some(copied_at) = self.copied_at.get(&id).copied() else {
            let end = self.node_status(id).filter(|s| s.is_member)?.log_end;
            self.hosts.get_mut(id)?.disk.back_up();
            self.copied_at.insert(id, end);
            return None;
        };
        let ended = self.end_process(id, StopKind::Process)?;
        self.copied_at.remove(&id);
        let (files, deletes_state): (&[Files], bool) = match self.fault_rng.below(4) {
            0 => (&[Files::State], false),
            1 => (&[Files::State, Files::Data], false),
            2 => (&[Files::Data], true),
            _ => (&[Files::Data], !self.would_notice_older_data(id, copied_at)),
        };
        self.trace.line(self.now, format_args!("OPERATOR puts back {files:?} of {id}"));
        self.hosts
            .get_mut(id)?
            .disk
            .put_back(|path| files.contains(if path == STATE { &Files::State } else { &Files::Data }));
        if files.contains(&Files::State) {
            self.outdated.insert(id);
            self.watch.wiped(id);
        } else if deletes_state {
            self.delete_state(id);
        } else {
            self.watch.lost_data(id);
        }
        Some(ended)
    }

    /// Whether a node can recognise data files that end at `end` as older ones. Its state file lags behind a synced
    /// append-only file, so the manual has operators delete it.
    fn would_notice_older_data(&self, id: HostId, end: LogEnd) -> bool {
        let state = self.hosts.get(id).and_then(|host| decode_state(&host.disk.read(STATE)?).ok());
        state.and_then(|state| state.files.synced).is_none_or(|synced| synced > end)
    }

    /// Ends a data node, and changes a byte in the last block of its append-only file.
    pub(crate) fn damage_last_write(&mut self, id: HostId) -> Option<ActiveFault> {
        let ended = self.end_process(id, StopKind::Process)?;
        if self.hosts.get_mut(id)?.disk.damage_last_block() {
            self.trace.line(self.now, format_args!("FAULT changes a byte in the files of {id}"));
            self.watch.lost_data(id);
        }
        Some(ended)
    }

    /// Sends `REPLICAOF NO ONE` to a data node, or `REPLICAOF` with the address of another one or of none.
    /// In half of the cases the node has just restarted.
    pub(crate) fn send_replicaof(&mut self, id: HostId) {
        if self.fault_rng.chance(1, 2) {
            self.end(id, StopKind::Process);
            self.start(id);
        }
        let other =
            (id.0 + 1 + self.fault_rng.below(self.plan.nodes as u64) as usize) % (self.plan.nodes + 1);
        let target = match self.fault_rng.chance(2, 3) {
            true => ["NO".to_owned(), "ONE".to_owned()],
            false => [HostId::node(other).address(), NODE_PORT.to_string()],
        };
        // An operator who replaces files and then sends `REPLICAOF NO ONE` restores a backup. A Redis sentinel does not.
        let is_sentinel =
            self.plan.faults.kinds.contains(&FaultKind::LoseState) || self.fault_rng.chance(1, 4);
        let sentinel = tanist_protocol::connection_name(tanist_types::RunId::from_bytes([0; 20]), "cmd");
        let name = if is_sentinel { &sentinel } else { "operator" };
        let naming = ["CLIENT", "SETNAME", name].map(str::to_owned).to_vec();
        self.order_all(id, &[naming, ["REPLICAOF".to_owned()].into_iter().chain(target).collect()]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::calls::Calls;
    use crate::disk::Disk;
    use crate::volume::ROOTS;
    use tanist_config::ServerConfig;
    use tanist_durable::run_blocking;
    use tanist_storage::StateFile;

    #[test]
    fn state_file_of_a_former_port_has_its_new_name_after_a_power_failure() {
        let config = ServerConfig { port: NODE_PORT, tls_port: 1, ..ServerConfig::of_redis() };
        for seed in 0..20 {
            let mut disk = Disk::default();
            disk.volume.borrow_mut().create_synced("/data/tanist-1.state", b"promises");
            disk.volume.borrow_mut().sync_names();
            run_blocking(StateFile::find(&Calls::without_faults(&disk), ROOTS[0].as_ref(), &config)).unwrap();
            disk.end(StopKind::Power, &mut Rng::from_seed(seed));
            assert_eq!(disk.read(STATE), Some(b"promises".into()), "{seed}");
        }
    }
}

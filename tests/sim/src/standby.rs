//! The stage `standby`: a group with quorum commit has a standby, which meets the same faults as its members.

use crate::clock::ms;
use crate::net::HostId;
use crate::plan::{FaultKind, Plan};
use crate::world::{Failure, World};
use std::collections::BTreeMap;
use tanist_node::{Node, QuorumStatus};
use tanist_types::{LogPos, NodeId, ReplId};

/// The host of the standby. It is not among [`World::nodes`].
pub(crate) const STANDBY: HostId = HostId::node(9);

/// Completes the plan of the stage.
pub(crate) fn plan(plan: &mut Plan) {
    let seed = plan.seed as usize;
    (plan.has_standby, plan.settings.commits, plan.work.confirming) = (true, true, false);
    plan.nodes = [3, 3, 5, 2][seed % 4];
    plan.faults.at_once = 1 + seed / 4 % 2;
    plan.faults.kinds.push(FaultKind::Relapse);
    match seed % 3 {
        0 => plan.write_append_only(),
        // The standby often needs a full resync.
        1 => (plan.settings.backlog, plan.work.padding) = (16 * 1024, 2_000),
        _ => plan.settings.save = "1 1",
    }
}

/// Checks the standby after each step of a data node.
#[derive(Debug, Default)]
pub(crate) struct StandbyCheck {
    /// The end of the committed entries of each history. W22 checks that they are never discarded.
    committed: BTreeMap<ReplId, LogPos>,
    /// The id of the standby.
    node: Option<NodeId>,
}

impl StandbyCheck {
    /// W41: the log of the standby ends with a committed entry. W42: it is in no list of members.
    pub(crate) fn check(&mut self, id: HostId, s: &QuorumStatus<'_>) -> Result<(), String> {
        if id == STANDBY {
            self.node = Some(s.node);
            let Some(history) = s.lineage.segment_before(s.end).map(|segment| segment.id) else {
                return Ok(());
            };
            let committed = self.committed.get(&history).copied().unwrap_or_default();
            if s.end > committed {
                return Err(format!(
                    "W41: the standby is at {} of {history}, which is committed to {committed}",
                    s.end
                ));
            }
        } else if let Some(committed) = s.committed {
            let segments = s.lineage.segments();
            let ends = segments.iter().skip(1).map(|next| next.start).chain([s.end]);
            for (segment, end) in segments.iter().zip(ends).filter(|(segment, _)| segment.start < committed) {
                let known = self.committed.entry(segment.id).or_default();
                *known = end.min(committed).max(*known);
            }
        }
        match s.lineage.members().zip(self.node) {
            Some((members, standby)) if members.contains(standby) => {
                Err(format!("W42: {id} counts the standby"))
            }
            _ => Ok(()),
        }
    }
}

impl World {
    /// Starts the standby, and waits until it has the addresses of the group.
    pub(crate) fn start_standby(&mut self) -> Result<(), Failure> {
        self.start(STANDBY);
        self.wait_until("the standby has the log", ms(20_000), |w| {
            w.node_status(STANDBY).is_some_and(|s| s.members > 0 && !s.is_state_pending)
        })?;
        self.run_for(ms(1_000))
    }

    /// W10: the standby finds the primary by itself. W42: that lists only the other nodes as its replicas.
    pub(crate) fn check_standby(&mut self) -> Result<(), Failure> {
        let state = |w: &World, id| w.node(id).map(|node| (node.node_status().log_end, Node::digest(node)));
        self.wait_until("the standby has the data of the primary", ms(40_000), |w| {
            w.primary().is_some_and(|primary| state(w, STANDBY) == state(w, primary))
        })?;
        let Some(primary) = self.primary() else { return Ok(()) };
        let reply = self.observe(primary, &[b"INFO", b"replication"]);
        let info =
            String::from_utf8_lossy(reply.as_ref().and_then(|info| info.as_bytes()).unwrap_or_default());
        let address = format!("ip={},", STANDBY.address());
        match info.lines().find(|line| line.starts_with("slave") && line.contains(&address)) {
            Some(line) => Err(Failure { what: format!("W42: {primary} lists the standby as {line}") }),
            None => Ok(()),
        }
    }
}

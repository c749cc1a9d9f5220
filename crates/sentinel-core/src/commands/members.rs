//! Commands that change the primary or the members of a group: `SENTINEL FAILOVER`, `LEARN`, `MOVED`, `FORGET`,
//! `EXCLUDE` and `RENEW`.

use super::{Call, Done, Outcome};
use crate::election::distant_epoch;
use crate::failover::{Failover, Kind, Order};
use crate::group::{DataNode, Group, NodeIx};
use crate::links::Addr;
use crate::peers::usable;
use crate::removals::{EXCLUDED, Membership};
use crate::{Level, Sentinel, Subject};
use std::net::SocketAddr;
use tanist_protocol::{MoveNotice, RemovalState, Removed};
use tanist_resp::Reply;
use tanist_types::RunId;

const IN_PROGRESS: &str = "INPROG Failover already in progress";
const ABSTAINS: &str = "ERR This sentinel has just started, cannot save its votes and does not vote yet";

/// How long a removed member stays out of the group.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Removal {
    UntilDiscovered,
    Final,
}

/// Returns the address in the arguments from index `at`.
fn address(call: &Call<'_>, at: usize) -> Result<Addr, &'static str> {
    let port = call.number(at + 1).and_then(|port| u16::try_from(port).ok());
    Ok(Addr::new(&call.text(at), port.ok_or("ERR Invalid port")?))
}

const NO_PRIMARY: &str =
    "NOGOODPRIMARY This sentinel cannot reach the primary, so a switchover could lose writes";

const FAILED_DISK: &str =
    "NOGOODSLAVE The replica cannot write its files, and would hand the role back at once";

/// Returns the replica at this address, if a planned switchover to it can begin.
fn named_target(g: &Group, me: RunId, addr: &Addr) -> Result<NodeIx, &'static str> {
    match g.node_at(addr).filter(|ix| *ix != g.primary) {
        None => Err("ERR No replica of this group has that address"),
        _ if g.primary().detector.down() => {
            Err("ERR The primary is down, so the replica with the most data must replace it")
        }
        Some(ix) if g.can_take_over(&g.nodes[&ix], me) => Ok(ix),
        _ => Err("NOGOODSLAVE That replica is not reachable, is not in sync, or has replica-priority 0"),
    }
}

impl Sentinel {
    /// Starts a failover. By default it is planned: the primary pauses writes until the replica has
    /// everything. `FORCE` does not wait for the primary. `ACCEPT-LOSS` does not wait for a majority either:
    /// the responding node with the most data is promoted. `TO <host> <port>` names the replica. With that or
    /// `COORDINATED`, a primary that seems to be down, or cannot pause, is not replaced at the cost of writes.
    pub(crate) fn cmd_failover(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let kind = match (call.args.len(), call.word(3).as_str()) {
            (3, _) => Kind::Planned(Order::Plain),
            (4, "coordinated") | (6, "to") => Kind::Planned(Order::Coordinated),
            (4, "force") => Kind::Forced,
            (4, "accept-loss") => Kind::AcceptLoss,
            (4, _) => return Err("ERR Unknown failover option specified".into()),
            _ => return Err(super::wrong_arity("sentinel|failover")),
        };
        let g = self.named(call)?;
        let named = (call.args.len() == 6).then(|| address(call, 4)).transpose()?;
        let is_possible = || match kind {
            _ if self.planned_target(g).is_some() => true,
            Kind::AcceptLoss => g.nodes.values().any(DataNode::may_respond),
            Kind::Forced => g.replicas().any(|n| n.is_reachable() && n.info.priority != 0),
            _ => false,
        };
        // Sentinels with full disks cannot vote, so only a request, which needs no majority, ends such elections.
        // A group that needs `ACCEPT-LOSS` keeps trying failovers of its own, which must not make that command fail.
        let can_yield = |f: &Failover| match f.kind {
            Kind::DiskFailure => f.asks_votes().is_some(),
            Kind::Crash | Kind::Repair => kind == Kind::AcceptLoss,
            _ => false,
        };
        let is_busy = g.failover.as_ref().is_some_and(|f| !can_yield(f));
        let kind = match named {
            _ if is_busy || self.is_failed_over_elsewhere(g) => return Err(IN_PROGRESS.into()),
            _ if self.abstains() => return Err(ABSTAINS.into()),
            _ if g.membership() != Membership::Member => return Err(EXCLUDED.into()),
            Some(addr) => Kind::Planned(Order::To(named_target(g, self.me, &addr)?)),
            None if !is_possible() => return Err("NOGOODSLAVE No suitable replica to promote".into()),
            None if !matches!(kind, Kind::Planned(_)) || !g.primary().detector.down() => kind,
            // The primary may be running for others. Only quorum commit keeps their writes.
            None if call.word(3) == "coordinated" && !g.commits_by_quorum() => return Err(NO_PRIMARY.into()),
            // As in Redis, this is how operators replace a primary that is down.
            None => Kind::Forced,
        };
        let target = match kind {
            Kind::Planned(Order::To(named)) => Some(named),
            Kind::Planned(_) => self.planned_target(g),
            _ => None,
        };
        if target.is_some_and(|target| g.would_hand_back(target)) {
            return Err(FAILED_DISK.into());
        }
        let id = g.id;
        self.log(Level::Warning, format!("A client has requested a failover of '{}'", call.text(2)));
        self.with_group(id, |s, g| s.request_failover(g, kind));
        r.ok();
        Ok(Done::Now)
    }

    /// `SENTINEL LEARN <group> <host> <port>`: adds a replica that no primary can list, because the group has none.
    pub(crate) fn cmd_learn(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let (id, addr) = (self.named(call)?.id, address(call, 3)?);
        let addr = usable(&addr.announced(true)).ok_or("ERR Invalid address")?;
        if addr.is_name() && !self.globals.resolve_hostnames {
            return Err("ERR A host name needs 'sentinel resolve-hostnames yes'".into());
        }
        self.with_group(id, |s, g| {
            if g.node_at(&addr).is_none() {
                s.add_replica(g, addr);
            }
        });
        r.ok();
        Ok(Done::Saving)
    }

    /// `SENTINEL MOVED <group> <proof> <port> [<host> ...]`. It needs no login, so all failures have the same reply.
    pub(crate) fn cmd_moved(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let source = self.sessions.all.get(&call.session).and_then(|s| s.remote.parse::<SocketAddr>().ok());
        let group = self.named(call).ok().filter(|g| g.membership() == Membership::Member).map(|g| g.id);
        if let (Some(notice), Some(source), Some(id)) = (MoveNotice::parse(&call.args[2..]), source, group)
            && self.with_group(id, |s, g| s.notice_of_move(g, &notice, source.ip())) == Some(true)
        {
            r.ok();
            return Ok(Done::Now);
        }
        Err("WRONGPASS this is not the proof of a monitored node".into())
    }

    /// `SENTINEL FORGET <group> <host> <port>`: removes the replica or the sentinels at this address, and replies with their
    /// number. A member that still takes part in the group is discovered again.
    pub(crate) fn cmd_forget(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        self.remove_member(call, r, Removal::UntilDiscovered)
    }

    /// `SENTINEL EXCLUDE <group> <host> <port>`: like `FORGET`, but the member cannot return, and the whole group removes it.
    pub(crate) fn cmd_exclude(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        self.remove_member(call, r, Removal::Final)
    }

    /// `SENTINEL RENEW <group>`: if the excluded sentinels could elect a primary of their own, promotes the primary again, in
    /// an epoch that they will not reach (S-EX2). Replies with the configuration epoch that shows the success.
    pub(crate) fn cmd_renew(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let g = self.named(call)?;
        if g.excluded_sentinels().len() < 2 || !g.is_tanist() {
            r.int(0);
        } else if g.is_busy() || self.is_failed_over_elsewhere(g) {
            r.error(IN_PROGRESS);
        } else if self.abstains() {
            r.error(ABSTAINS);
        } else {
            let epoch = distant_epoch(self.epoch).ok_or("ERR The epoch space is used up")?;
            self.with_group(g.id, |s, g| {
                s.enter_epoch(g, epoch);
                s.start_election(g, Kind::Repair);
            });
            r.int(epoch.0 as i64);
        }
        Ok(Done::Now)
    }

    fn remove_member(&mut self, call: &Call<'_>, r: &mut Reply<'_>, removal: Removal) -> Outcome {
        let g = self.named(call)?;
        let addr = address(call, 3)?;
        if g.failover.is_some() {
            r.error(IN_PROGRESS);
        } else if g.node_at(&addr) == Some(g.primary) {
            r.error("ERR That node is the primary");
        } else if g.primary().detector.down() {
            // A smaller majority could elect a node that lacks acknowledged writes.
            r.error("ERR The primary is down: try again when the group has a primary");
        } else {
            let removed = self.with_group(g.id, |s, g| s.forget(g, &addr, removal)).unwrap_or(0);
            r.int(removed as i64);
            if removed > 0 {
                return Ok(Done::Saving);
            }
        }
        Ok(Done::Now)
    }

    fn forget(&mut self, g: &mut Group, addr: &Addr, removal: Removal) -> usize {
        let mut removals = g.removals.clone();
        match removal {
            Removal::Final => {
                g.members_at(addr).into_iter().for_each(|it| removals.remove(it, RemovalState::Excluded))
            }
            // An excluded address gets no more notices.
            Removal::UntilDiscovered => {
                Removed::at(addr.host(), addr.port()).inspect(|at| removals.advance(at, RemovalState::Left));
            }
        }
        g.add_removal_keys(&mut removals);
        let node = g.node_at(addr);
        if let Some(ix) = node {
            self.remove_replica(g, ix);
        }
        // The last `INFO` of a node may be from before the removal, and would add the member again.
        for n in g.nodes.values_mut() {
            n.info.members.iter_mut().for_each(|(_, member)| _ = member.take_if(|at| at.same(addr)));
            n.info.replicas.retain(|replica| !replica.same(addr));
        }
        let peers = g.peers_at(addr);
        for ix in &peers {
            self.event(g, Level::Warning, "-sentinel", Subject::Peer(*ix), "");
            self.remove_peer(g, *ix);
        }
        self.change_removals(g, removals);
        usize::from(node.is_some()) + peers.len()
    }
}

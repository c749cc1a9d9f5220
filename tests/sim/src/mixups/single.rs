//! W36: after one mistake in healthy groups, each keeps its writes, and gets a primary with them.
//!
//! The mistake is made in the first group. The checks read keys, so they do not depend on ids or positions.

use crate::client::GROUP;
use crate::clock::ms;
use crate::disk::{STATE, StopKind};
use crate::net::HostId;
use crate::plan::Plan;
use crate::sentinel::FILE;
use crate::world::{Failure, NODE_PORT, World};
use tanist_protocol::{Identity, LinkState, NodeRole, Seal};
use tanist_replication::{decode_state, encode_state};
use tanist_types::GroupId;

/// The sentinels of the first group.
pub(super) const SENTINELS: [HostId; 3] = [HostId::sentinel(0), HostId::sentinel(2), HostId::sentinel(4)];

/// The data nodes of a group, its primary first.
type Nodes = [HostId; 3];

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Mistake {
    /// The two primaries get each other's addresses.
    ExchangedPrimaries,
    /// A sentinel of Redis names the other group's primary to a replica.
    MisledSentinel,
    /// The members that `ACCEPT-LOSS`, or turning quorum commit off, has given up start before the remaining one.
    GivenUpMembers,
    /// A member returns with an old image of its disk, and elects a node that lacks committed writes.
    OldImage,
    /// Sentinels with their initial files find a former primary before the other nodes.
    RegeneratedFiles,
    /// A node that has restored its data while it was cut off returns after a restart.
    AbandonedRestore,
    /// An upgrade has left the two sides of a partition with different proposals of an id.
    TwoProposals,
    /// Hosts start one after the other, with their initial configuration files.
    OrderedStart,
}

impl Mistake {
    pub(super) fn of(plan: &Plan) -> Mistake {
        use Mistake::*;
        let all = [
            ExchangedPrimaries,
            MisledSentinel,
            GivenUpMembers,
            OldImage,
            RegeneratedFiles,
            AbandonedRestore,
            TwoProposals,
        ];
        if plan.starts_in_order { OrderedStart } else { all[plan.seed as usize % all.len()] }
    }

    /// Returns whether the groups must have quorum commit, or must not.
    pub(super) fn needs_commits(self) -> Option<bool> {
        match self {
            Mistake::GivenUpMembers | Mistake::OldImage => Some(true),
            Mistake::RegeneratedFiles | Mistake::AbandonedRestore | Mistake::TwoProposals => Some(false),
            Mistake::ExchangedPrimaries | Mistake::MisledSentinel | Mistake::OrderedStart => None,
        }
    }
}

impl World {
    /// Makes the mistake of this run, and checks the outcome.
    pub(super) fn make_single_mistake(&mut self) -> Result<(), Failure> {
        let mistake = Mistake::of(&self.plan);
        self.play(mistake).map_err(|Failure { what }| {
            let is_of_process = ["W19", "W30", "W35"].iter().any(|name| what.starts_with(name));
            Failure { what: if is_of_process { what } else { format!("W36: {mistake:?}: {what}") } }
        })
    }

    fn play(&mut self, mistake: Mistake) -> Result<(), Failure> {
        let (mut ours, mut theirs) = ([0, 2, 4].map(HostId::node), [1, 3, 5].map(HostId::node));
        self.write_to(&ours, "ours")?;
        self.write_to(&theirs, "theirs")?;
        for nodes in [&mut ours, &mut theirs] {
            let primary = self.await_group(nodes, None)?;
            nodes.sort_by_key(|id| *id != primary);
        }
        self.trace.line(self.now, format_args!("OPERATOR makes the mistake {mistake:?}"));
        match mistake {
            Mistake::ExchangedPrimaries => return self.exchange_primaries(ours, theirs),
            Mistake::MisledSentinel => return self.mislead_replica(ours, theirs[0]),
            Mistake::GivenUpMembers => self.start_given_up_members(ours)?,
            Mistake::OldImage => self.start_old_image(ours)?,
            Mistake::RegeneratedFiles => self.start_former_primary(ours)?,
            Mistake::AbandonedRestore => self.abandon_restore(ours)?,
            Mistake::TwoProposals => self.propose_two_ids(ours)?,
            Mistake::OrderedStart => ours = self.start_in_order()?,
        }
        self.await_group(&ours, Some("later")).map(drop)
    }

    fn exchange_primaries(&mut self, ours: Nodes, theirs: Nodes) -> Result<(), Failure> {
        self.end_all(&SENTINELS, StopKind::Process);
        self.exchange_addresses(ours[0], theirs[0]);
        self.start_all(&[ours[0], theirs[0]])?;
        self.start_all(&SENTINELS)?;
        self.await_group(&ours[1..], Some("ours"))?;
        self.await_group(&theirs[1..], Some("theirs"))?;
        self.keep_true("the moved nodes are left alone", |w| {
            let primary = w.node_status(ours[0]).and_then(|status| Some(HostId::at(&status.primary?.host)));
            w.has_key(theirs[0], "ours")
                && w.has_key(ours[0], "theirs")
                && primary.is_none_or(|id| !ours[1..].contains(&id))
        })
    }

    fn mislead_replica(&mut self, ours: Nodes, other: HostId) -> Result<(), Failure> {
        let Some((node, own)) = self.node(other).zip(self.node_status(ours[1])) else { return Ok(()) };
        let (id, epoch, host) = (node.quorum_status().node, own.promised.epoch, other.address());
        self.order_line(ours[1], &format!("TANIST FOLLOW {GROUP} {epoch} {host} {NODE_PORT} {id}"));
        self.keep_true("the replica does not copy the other group", |w| !w.has_key(ours[1], "theirs"))
    }

    fn start_given_up_members(&mut self, nodes: Nodes) -> Result<(), Failure> {
        let ends_quorum = self.fault_rng.chance(1, 3);
        let [a, b, c] = if ends_quorum { [nodes[1], nodes[2], nodes[0]] } else { nodes };
        self.end_all(&[a, b], StopKind::Process);
        if ends_quorum {
            self.order_line(c, "CONFIG SET quorum-commit no");
        }
        if ends_quorum && self.fault_rng.chance(1, 2) {
            self.run_for(ms(2_000))?;
            self.order_line(c, "CONFIG SET quorum-commit yes");
        }
        self.run_for(ms(1_500))?;
        if !self.leads(c) {
            self.order_line(SENTINELS[0], &format!("SENTINEL FAILOVER {GROUP} ACCEPT-LOSS"));
        }
        self.wait_until("the remaining member leads", ms(30_000), |w| w.leads(c))?;
        self.write_to(&[c], "later")?;
        self.end_all(&[&SENTINELS[..], &[c]].concat(), StopKind::Power);
        self.start_all(&[&SENTINELS[..], &[a, b]].concat())?;
        self.keep_true("no given-up member is elected", |w| !w.leads(a) && !w.leads(b))?;
        self.start_all(&[c])
    }

    fn start_old_image(&mut self, [a, b, c]: Nodes) -> Result<(), Failure> {
        self.end(c, StopKind::Process);
        let Some(volume) = self.hosts.get(b).map(|host| host.disk.volume.clone()) else { return Ok(()) };
        let image = volume.borrow().after_power_failure(&mut self.fault_rng);
        self.write_to(&[a, b], "later")?;
        self.end_all(&[&SENTINELS[..], &[a, b]].concat(), StopKind::Process);
        volume.replace(image);
        self.start_all(&[&SENTINELS[..], &[b, c]].concat())?;
        self.run_for(ms(5_000))?;
        self.start_all(&[a])?;
        self.wait_until("it has loaded its files", ms(10_000), |w| w.has_key(a, "later"))?;
        self.keep_true("the intact member keeps its data", |w| w.has_key(a, "later"))?;
        self.order_line(a, "TANIST RESTORE");
        Ok(())
    }

    fn start_former_primary(&mut self, nodes: Nodes) -> Result<(), Failure> {
        // The initial files name the first node, which stores its replicas only as their primary.
        if nodes[0] != HostId::node(0) {
            return self.write_to(&nodes, "later");
        }
        self.end(nodes[0], StopKind::Process);
        self.write_to(&nodes[1..], "later")?;
        self.end_all(&nodes, StopKind::Process);
        self.end_all(&SENTINELS, StopKind::Wipe);
        self.start_all(&[&SENTINELS[..], &nodes[..1]].concat())?;
        self.run_for(ms(12_000))?;
        self.start_all(&nodes)
    }

    fn abandon_restore(&mut self, [a, b, c]: Nodes) -> Result<(), Failure> {
        self.cut_from_all(c);
        self.order_line(c, "TANIST RESTORE");
        self.write_to(&[a, b], "later")?;
        self.end(c, StopKind::Process);
        self.heal();
        Ok(())
    }

    fn propose_two_ids(&mut self, [a, b, c]: Nodes) -> Result<(), Failure> {
        self.end_all(&[SENTINELS, [a, b, c]].concat(), StopKind::Process);
        for (id, proposal) in [(a, 1), (b, 2), (c, 2)] {
            let stored = self.hosts.get(id).and_then(|host| decode_state(&host.disk.read(STATE)?).ok());
            let identity = Some(Identity::new(GroupId::from_bytes([proposal; 20]), Seal::Proposed));
            let Some(mut stored) = stored else { continue };
            stored.log.identity = identity;
            stored.process.created = None;
            self.put_file(id, STATE, &encode_state(&stored));
        }
        for id in SENTINELS {
            let file = self.hosts.get(id).and_then(|host| host.disk.read(FILE)).unwrap_or_default();
            self.put_file(
                id,
                FILE,
                String::from_utf8_lossy(&file).replace("#tanist identity", "#").as_bytes(),
            );
        }
        let others = [b, c, SENTINELS[1], SENTINELS[2]];
        self.cut(
            others
                .into_iter()
                .flat_map(|to| [(a, to), (to, a), (SENTINELS[0], to), (to, SENTINELS[0])])
                .collect(),
        );
        self.start_all(&[SENTINELS, [a, b, c]].concat())?;
        self.run_for(ms(8_000))?;
        self.heal();
        self.write_to(&[a, b, c], "later")
    }

    /// Waits until these nodes have one sealed id, this key, and one primary that their sentinels name. Returns the primary.
    pub(super) fn await_group(&mut self, nodes: &[HostId], key: Option<&str>) -> Result<HostId, Failure> {
        let mut primary = nodes[0];
        self.wait_until(
            &format!("{nodes:?} are a group with the key {key:?}"),
            self.recovery_timeout() + ms(20_000),
            |w| {
                primary = nodes.iter().copied().find(|id| w.leads(*id)).unwrap_or(primary);
                let follows = |id| {
                    w.node_status(id).is_some_and(|s| {
                        s.link == LinkState::Up
                            && s.voting
                            && s.primary.is_some_and(|at| at.host == primary.address())
                    })
                };
                let is_ready = |id: HostId| {
                    (id == primary || follows(id))
                        && w.sealed_id(id) == w.sealed_id(primary)
                        && key.is_none_or(|key| w.has_key(id, key))
                };
                let mut sentinels = (primary.0 % 2..w.plan.sentinels).step_by(2).map(HostId::sentinel);
                w.leads(primary)
                    && w.sealed_id(primary).is_some()
                    && nodes.iter().all(|id| is_ready(*id))
                    && sentinels.all(|id| w.view(id) == Some(primary))
            },
        )?;
        Ok(primary)
    }

    /// Writes a key, and waits until these nodes have stored it.
    pub(super) fn write_to(&mut self, nodes: &[HostId], key: &str) -> Result<(), Failure> {
        for _ in 0..10 {
            let primary = self.await_group(nodes, None)?;
            self.order_line(primary, &format!("SET {key} 1"));
            self.run_for(ms(3_000))?;
            if nodes.iter().all(|id| self.has_key(*id, key)) {
                return Ok(());
            }
        }
        Err(Failure { what: format!("{nodes:?} accept no writes") })
    }

    /// Checks for longer than an election and a resync take that something stays true.
    pub(crate) fn keep_true(&mut self, what: &str, holds: impl Fn(&World) -> bool) -> Result<(), Failure> {
        for _ in 0..60 {
            self.run_for(ms(100))?;
            if !holds(self) {
                return Err(Failure { what: format!("it is not true that {what}") });
            }
        }
        Ok(())
    }

    pub(crate) fn leads(&self, id: HostId) -> bool {
        self.node_status(id).is_some_and(|status| status.role == NodeRole::Primary)
    }

    pub(crate) fn has_key(&self, id: HostId, key: &str) -> bool {
        self.node(id).is_some_and(|node| node.string(key.as_bytes()).is_some())
    }

    pub(crate) fn end_all(&mut self, hosts: &[HostId], how: StopKind) {
        hosts.iter().for_each(|id| self.end(*id, how));
    }

    /// Starts these processes in this order, with random pauses.
    pub(crate) fn start_all(&mut self, hosts: &[HostId]) -> Result<(), Failure> {
        hosts.iter().try_for_each(|id| {
            self.start(*id);
            let pause = self.fault_rng.between(ms(0), ms(200));
            self.run_for(pause)
        })
    }
}

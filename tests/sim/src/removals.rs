//! The stage `removals`: an operator removes hosts that are gone or only cut off, and they return.
//!
//! W51: a removed node that can be reached neither serves nor follows the group until it is joined again, and keeps its data.
//! The other members are unharmed, and all sentinels forget the removed ones.

use crate::client::GROUP;
use crate::clock::ms;
use crate::disk::{STATE, StopKind};
use crate::net::HostId;
use crate::plan::Plan;
use crate::sentinel::FILE;
use crate::world::{Failure, NODE_PORT, SENTINEL_PORT, World};
use tanist_protocol::{LinkState, NodeRole};
use tanist_replication::decode_state;
use tanist_types::Rng;

/// What happens around the removal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Case {
    /// The primary and a replica were only cut off, and return long after their sentinels have stopped.
    CutOffPrimary,
    /// They return after the group has changed its password.
    NewPassword,
    /// A replica returns where no sentinel reaches it. Later a new node gets its address.
    ReturningReplica,
    /// A sentinel is down during the removal.
    AbsentSentinel,
    /// The primary fails before a replica has the removal.
    LostEntry,
    /// The two sides of a partition remove each other.
    Mutual,
}

impl Case {
    fn of(seed: u64) -> Case {
        use Case::*;
        let first = if seed.is_multiple_of(10) { NewPassword } else { CutOffPrimary };
        [first, ReturningReplica, AbsentSentinel, LostEntry, Mutual][seed as usize % 5]
    }
}

/// Returns the nodes and the sentinels of these hosts.
fn hosts(numbers: &[usize]) -> Vec<HostId> {
    numbers.iter().flat_map(|number| [HostId::node(*number), HostId::sentinel(*number)]).collect()
}

/// Draws the guarantee and the persistence.
pub(crate) fn plan(plan: &mut Plan) {
    let mut rng = Rng::from_seed(plan.seed ^ 0x7e30);
    let size = if matches!(Case::of(plan.seed), Case::CutOffPrimary | Case::NewPassword | Case::Mutual) {
        3
    } else {
        4
    };
    (plan.tests_removals, plan.nodes, plan.sentinels) = (true, size, size);
    (plan.work.confirming, plan.work.wait, plan.work.think) = (false, 0, ms(50));
    (plan.disk.fsync, plan.disk.jitter, plan.disk.slow_ppm) = (ms(1), ms(5), 0);
    let settings = &mut plan.settings;
    settings.commits = rng.chance(1, 2);
    (settings.majority, settings.resumes) = (settings.commits, !settings.commits);
    // With `everysec`, the only member of quorum commit would have no vote after a crash.
    (settings.save, settings.fsync) =
        ("", if settings.commits || rng.chance(1, 2) { "always" } else { "everysec" });
}

impl World {
    /// Runs the case of the seed.
    pub(crate) fn run_removals(&mut self) -> Result<(), Failure> {
        self.allow_any_loss();
        self.boot()?;
        self.wait_until("the id is sealed", ms(30_000), |w| w.nodes().all(|id| w.sealed_id(id).is_some()))?;
        self.run_for(ms(5_000))?;
        let case = Case::of(self.plan.seed);
        let result = match case {
            Case::CutOffPrimary => self.remove_cut_off_primary(),
            Case::NewPassword => self.remove_and_change_password(),
            Case::ReturningReplica => self.remove_replica(),
            Case::AbsentSentinel => self.remove_without_a_sentinel(),
            Case::LostEntry => self.lose_removal(),
            Case::Mutual => self.remove_each_other(),
        };
        result.map_err(|Failure { what }| {
            let is_of_process = ["W19", "W30", "W35"].iter().any(|name| what.starts_with(name));
            Failure { what: if is_of_process { what } else { format!("W51: {case:?}: {what}") } }
        })
    }

    fn remove_cut_off_primary(&mut self) -> Result<(), Failure> {
        let ([a, b, c], sentinels) = ([0, 1, 2].map(HostId::node), [0, 1, 2].map(HostId::sentinel));
        self.give_up_first_hosts()?;
        self.order_line(a, "SET beside 1");
        self.order_line(c, "SET later 1");
        self.run_for(ms(35_000))?;
        self.end_all(&sentinels[..2], StopKind::Process);
        for id in [b, c, sentinels[2]] {
            self.restart_by_chance(id)?;
        }
        self.wait_until("the group has its primary", self.recovery_timeout(), |w| w.leads(c))?;
        self.part(&hosts(&[0, 1]), &hosts(&[2]), false);
        self.wait_until("the removed nodes stop", ms(30_000), |w| w.has_stopped(a) && w.has_stopped(b))?;

        // Their sentinels return, and reach only them.
        self.run_for(ms(1_000))?;
        self.part(&hosts(&[0, 1]), &hosts(&[2]), true);
        for id in [a, b] {
            self.restart_by_chance(id)?;
        }
        self.start_all(&sentinels[..2])?;
        self.run_for(ms(3_000))?;
        self.order_line(sentinels[0], &format!("SENTINEL FAILOVER {GROUP} ACCEPT-LOSS"));
        self.keep_true("they stay out, with their data", |w| {
            w.has_stopped(a) && w.has_stopped(b) && w.has_key(a, "beside")
        })?;
        self.end_all(&sentinels[..2], StopKind::Process);
        self.part(&hosts(&[0, 1]), &hosts(&[2]), false);
        self.order_line(a, &format!("TANIST RESTORE FROM {} {NODE_PORT}", c.address()));
        self.stays_member(a, "later")
    }

    fn remove_and_change_password(&mut self) -> Result<(), Failure> {
        let ([a, b, c], sentinels) = ([0, 1, 2].map(HostId::node), [0, 1, 2].map(HostId::sentinel));
        self.order_line(c, "CONFIG SET replicate-users no");
        self.run_for(ms(200))?;
        // The open connections stay logged in. The sentinels must fetch the new keys before their next poll.
        for node in [a, b] {
            self.order_line(node, "CONFIG SET masterauth former requirepass former");
        }
        self.run_for(ms(1_000))?;
        self.give_up_first_hosts()?;
        self.end_all(&sentinels[..2], StopKind::Process);
        for id in [b, sentinels[2]] {
            self.restart_by_chance(id)?;
        }
        self.order_line(c, "CONFIG SET masterauth later requirepass later");
        self.order_line(sentinels[2], &format!("SENTINEL SET {GROUP} auth-pass later"));
        self.run_for(ms(1_000))?;
        self.part(&hosts(&[0, 1]), &hosts(&[2]), false);
        self.wait_until("the removed nodes stop", ms(30_000), |w| w.has_stopped(a) && w.has_stopped(b))?;
        self.keep_true("the group keeps its primary", |w| w.leads(c))
    }

    fn remove_replica(&mut self) -> Result<(), Failure> {
        let (node, sentinels) = (HostId::node(3), [0, 1, 2].map(HostId::sentinel));
        self.remove_last_host()?;
        self.part(&[node], &sentinels, true);
        self.start(node);
        self.keep_true("the removed node gets no log", |w| !w.follows(node))?;
        self.wait_until("it stops", ms(10_000), |w| w.has_stopped(node))?;
        self.part(&[node], &sentinels, false);
        self.order_line(HostId::node(0), "SET later 1");
        self.end(node, StopKind::Wipe);
        self.start(node);
        self.stays_member(node, "later")
    }

    fn remove_without_a_sentinel(&mut self) -> Result<(), Failure> {
        let absent = HostId::sentinel(2);
        self.end(absent, StopKind::Process);
        self.remove_last_host()?;
        self.restart_by_chance(HostId::sentinel(0))?;
        self.start(absent);
        self.wait_until("the sentinel forgets the host", ms(30_000), |w| {
            hosts(&[3]).into_iter().all(|member| !w.lists(absent, member))
        })
    }

    fn lose_removal(&mut self) -> Result<(), Failure> {
        let [a, b, c, removed] = [0, 1, 2, 3].map(HostId::node);
        self.end_all(&hosts(&[3]), StopKind::Process);
        self.run_for(ms(3_000))?;
        self.part(&[a], &[b, c], true);
        self.exclude(HostId::sentinel(0), &hosts(&[3]))?;
        self.end(a, StopKind::Power);
        // With quorum commit, two of the four members are left.
        self.run_for(ms(5_000))?;
        if self.plan.settings.commits {
            self.order_line(HostId::sentinel(0), &format!("SENTINEL FAILOVER {GROUP} ACCEPT-LOSS"));
        }
        self.wait_until("a replica is promoted", self.recovery_timeout(), |w| w.leads(b) || w.leads(c))?;
        self.start(removed);
        self.wait_until("the removed node stops", ms(30_000), |w| w.has_stopped(removed))
    }

    fn remove_each_other(&mut self) -> Result<(), Failure> {
        let [a, b, c] = [0, 1, 2].map(HostId::node);
        self.give_up_first_hosts()?;
        self.end_membership(c)?;
        self.exclude(HostId::sentinel(0), &hosts(&[2]))?;
        self.run_for(ms(1_000))?;
        self.part(&hosts(&[0, 1]), &hosts(&[2]), false);
        self.run_for(ms(10_000))?;
        self.keep_true("both sides keep their primary", |w| w.leads(a) && w.follows(b) && w.leads(c))
    }

    /// Follows the runbook for a lost majority, while the first two of three hosts are only cut off.
    fn give_up_first_hosts(&mut self) -> Result<(), Failure> {
        let (node, sentinel) = (HostId::node(2), HostId::sentinel(2));
        self.part(&hosts(&[0, 1]), &hosts(&[2]), true);
        // It then lacks the ids of the other nodes.
        self.restart_by_chance(sentinel)?;
        self.run_for(ms(12_000))?;
        self.order_line(sentinel, &format!("SENTINEL FAILOVER {GROUP} ACCEPT-LOSS"));
        self.wait_until("the last node leads", self.recovery_timeout(), |w| w.leads(node))?;
        self.exclude(sentinel, &hosts(&[0, 1]))?;
        self.order_line(sentinel, &format!("SENTINEL SET {GROUP} quorum 1"));
        self.run_for(ms(1_000))
    }

    /// Stops the last of four hosts, and removes it through one sentinel.
    fn remove_last_host(&mut self) -> Result<(), Failure> {
        let sentinel = HostId::sentinel(0);
        self.end_all(&hosts(&[3]), StopKind::Process);
        self.restart_by_chance(sentinel)?;
        self.run_for(ms(5_000))?;
        self.end_membership(HostId::node(3))?;
        self.exclude(sentinel, &hosts(&[3]))?;
        self.run_for(ms(1_000))
    }

    /// Lets the first node remove a member of quorum commit.
    fn end_membership(&mut self, node: HostId) -> Result<(), Failure> {
        let stored = self.hosts.get(node).and_then(|host| decode_state(&host.disk.read(STATE)?).ok());
        if let Some(stored) = stored.filter(|_| self.plan.settings.commits) {
            self.order_line(HostId::node(0), &format!("TANIST FORGET {}", stored.node));
        }
        self.run_for(ms(500))
    }

    /// Repeats `SENTINEL EXCLUDE` until the file of the sentinel has the removal of each member.
    fn exclude(&mut self, sentinel: HostId, members: &[HostId]) -> Result<(), Failure> {
        let mut left = members.to_vec();
        self.wait_until("the members are removed", ms(30_000), |w| {
            left.retain(|member| w.lists(sentinel, *member));
            for member in &left {
                w.order_line(sentinel, &format!("SENTINEL EXCLUDE {GROUP} {}", address_of(*member)));
            }
            left.is_empty()
        })
    }

    /// Returns whether the file of a sentinel lists a member that it has not excluded.
    fn lists(&self, sentinel: HostId, member: HostId) -> bool {
        let file = self.hosts.get(sentinel).and_then(|host| host.disk.read(FILE)).unwrap_or_default();
        let text = String::from_utf8_lossy(&file);
        // A member of quorum commit is listed until the primary has removed it too.
        let is_member = self.plan.settings.commits && Case::of(self.plan.seed) != Case::AbsentSentinel;
        text.contains(&format!(" {}", address_of(member)))
            && !(is_member && text.contains(&format!("/address={}:", member.address())))
    }

    /// Checks that a node gets this key from the group, and keeps following it, also after a restart.
    fn stays_member(&mut self, node: HostId, key: &str) -> Result<(), Failure> {
        for _ in 0..2 {
            self.wait_until("the node has joined", ms(30_000), |w| w.follows(node) && w.has_key(node, key))?;
            self.keep_true("the node stays", |w| !w.has_stopped(node))?;
            self.restart_by_chance(node)?;
        }
        Ok(())
    }

    fn follows(&self, id: HostId) -> bool {
        self.node_status(id).is_some_and(|status| status.link == LinkState::Up)
    }

    /// Returns whether a node runs as the replica of no primary.
    fn has_stopped(&self, id: HostId) -> bool {
        self.node_status(id)
            .is_some_and(|s| s.role == NodeRole::Replica && s.primary.is_some_and(|at| at.port == 0))
    }

    fn restart_by_chance(&mut self, id: HostId) -> Result<(), Failure> {
        if self.fault_rng.chance(1, 2) {
            self.end(id, StopKind::Process);
            self.start(id);
        }
        self.run_for(ms(500))
    }

    /// Cuts or restores all links between two sets of members.
    fn part(&mut self, left: &[HostId], right: &[HostId], is_cut: bool) {
        for (from, to) in left.iter().flat_map(|a| right.iter().flat_map(|b| [(*a, *b), (*b, *a)])) {
            self.net.set_cut(self.now, from, to, is_cut, &mut self.queue);
        }
    }
}

/// Returns the host and the port of a member, as arguments.
fn address_of(member: HostId) -> String {
    format!("{} {}", member.address(), if member.0 < 10 { NODE_PORT } else { SENTINEL_PORT })
}

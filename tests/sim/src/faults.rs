//! Fault injection: draws faults from the seed and schedules their repair.

use crate::client::GROUP;
use crate::clock::ms;
use crate::disk::{DiskFault, StopKind};
use crate::host::Power;
use crate::leaders::Reach;
use crate::net::HostId;
use crate::plan::FaultKind;
use crate::world::{Event, World};
use std::time::Duration;
use tanist_types::Rng;

/// An active fault that will be repaired.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum ActiveFault {
    /// A process has ended.
    Ended(HostId),
    /// A process is stopped with SIGSTOP.
    Paused(HostId),
    /// Directed links between hosts are cut.
    Cut(Vec<(HostId, HostId)>),
    /// Links of a primary are cut; after their repair, the new primary will be killed.
    Relapse(HostId, Vec<(HostId, HostId)>),
    /// A data node has restarted, and will lose power.
    Aftershock(HostId),
    /// A disk is faulty.
    Disk(HostId),
    /// The network is slow.
    Slow,
}

/// Both directions of each link between two sets of hosts.
fn links_between(left: &[HostId], right: &[HostId]) -> Vec<(HostId, HostId)> {
    left.iter().flat_map(|a| right.iter().flat_map(|b| [(*a, *b), (*b, *a)])).collect()
}

impl World {
    pub(crate) fn schedule_first_fault(&mut self) {
        if !self.plan.faults.kinds.is_empty() {
            self.queue.at(self.now + self.plan.faults.every / 2, Event::Fault);
        }
    }

    /// Injects a fault and schedules the next one.
    pub(crate) fn inject_next_fault(&mut self) {
        if !self.faults_enabled {
            return;
        }
        let every = self.plan.faults.every;
        let next = self.fault_rng.between(Duration::ZERO, every * 2);
        self.queue.at(self.now + next, Event::Fault);
        self.inject_fault();
    }

    /// Injects a fault, unless too many are active.
    fn inject_fault(&mut self) {
        if self.active_faults < self.plan.faults.at_once {
            let kind = self.draw_fault();
            self.inject_now(kind);
        }
    }

    pub(crate) fn draw_fault(&mut self) -> FaultKind {
        *choose(&mut self.fault_rng, &self.plan.faults.kinds)
    }

    pub(crate) fn inject_now(&mut self, kind: FaultKind) {
        self.trace.line(self.now, format_args!("FAULT {kind:?}"));
        if !kind.is_harmless() && kind != FaultKind::ClockJump {
            self.disrupt();
        }
        if let Some(ailment) = self.inject(kind) {
            self.start_fault(ailment);
        }
    }

    /// Records a fault that justifies the loss of writes.
    pub(crate) fn disrupt(&mut self) {
        // The primary of a shard hands over before it stops, and is not replaced by a node that has missed its writes.
        let is_orderly = self.plan.shards > 0 && self.plan.faults.kinds == [FaultKind::Shutdown];
        if !self.plan.keeps_acknowledged() && !is_orderly {
            self.oracle.disrupt(self.now);
        }
    }

    /// Schedules the repair of a fault.
    pub(crate) fn start_fault(&mut self, ailment: ActiveFault) {
        let lasts = match &ailment {
            // Longer than a failover takes.
            ActiveFault::Relapse(..) => {
                self.fault_rng.between(Duration::ZERO, self.plan.faults.lasts) + self.failover()
            }
            _ => self.duration(),
        };
        self.schedule_repair(ailment, lasts);
    }

    /// The time in which a failure of the primary is detected and a new one is elected.
    fn failover(&self) -> Duration {
        if self.plan.schedules > 0 { ms(3) } else { ms(self.plan.settings.down_after + 200) }
    }

    fn schedule_repair(&mut self, ailment: ActiveFault, lasts: Duration) {
        self.trace.line(self.now, format_args!("FAULT {ailment:?} for {} us", lasts.as_micros()));
        self.active_faults += 1;
        self.queue.at(self.now + lasts, Event::Repair(Box::new(ailment)));
    }

    /// Draws a duration from 1 ms to the plan's maximum, with equal probability for each order of magnitude.
    fn duration(&mut self) -> Duration {
        let max = self.plan.faults.lasts.as_millis() as u64;
        let scale = 1 << self.fault_rng.below(64 - max.leading_zeros() as u64 + 1);
        ms(1 + self.fault_rng.below(scale.min(max)))
    }

    fn inject(&mut self, kind: FaultKind) -> Option<ActiveFault> {
        match kind {
            FaultKind::Kill => self.end_any(StopKind::Process),
            FaultKind::Power => self.end_any(StopKind::Power),
            FaultKind::Restart => {
                let primary = self.primary()?;
                self.end_process(primary, StopKind::Process)
            }
            FaultKind::Wipe | FaultKind::LoseLog => {
                let id = self.any_node();
                self.end_process(id, if kind == FaultKind::Wipe { StopKind::Wipe } else { StopKind::LoseLog })
            }
            FaultKind::Rollback => {
                let id = self.any_node();
                if self.hosts.get_mut(id)?.disk.back_up() {
                    None
                } else {
                    self.end_process(id, StopKind::Restore)
                }
            }
            FaultKind::LoseState => {
                let id = self.any_node();
                self.lose_state(id)
            }
            FaultKind::PutBack => {
                let id = self.any_node();
                self.put_back(id)
            }
            FaultKind::Damage => {
                let id = self.any_node();
                self.damage_last_write(id)
            }
            FaultKind::ReplicaOf => {
                let id = self.any_node();
                self.send_replicaof(id);
                None
            }
            FaultKind::Aftershock => {
                let id = self.any_node();
                self.end_process(id, StopKind::Process)?;
                self.start(id);
                Some(ActiveFault::Aftershock(id))
            }
            FaultKind::Outage => {
                for id in self.nodes() {
                    if let Some(ailment) = self.end_process(id, StopKind::Power) {
                        self.start_fault(ailment);
                    }
                }
                None
            }
            FaultKind::ChangeFsync => {
                let (node, policy) = (self.any_node(), *choose(&mut self.fault_rng, &["always", "everysec"]));
                self.order(node, &[b"CONFIG", b"SET", b"appendfsync", policy.as_bytes()]);
                None
            }
            FaultKind::Pause => self.any_server().and_then(|id| self.pause(id)),
            FaultKind::Isolate => self.any_server().and_then(|id| self.cut_from_all(id)),
            FaultKind::Split => self.split(),
            FaultKind::Relapse => {
                if self.plan.schedules > 0 {
                    self.elect(Reach::NotPrimary);
                }
                self.cut_off_primary()
            }
            FaultKind::Secession => {
                let (primary, follower) = (self.latest_primary().or(self.primary())?, self.any_node());
                self.elect(Reach::NotPrimaryOr(follower));
                let (few, rest): (Vec<_>, Vec<_>) =
                    self.nodes().partition(|id| [primary, follower].contains(id));
                self.cut(links_between(&few, &rest))
            }
            FaultKind::Impostor => {
                let node = self.any_node();
                self.send_forged_order(node);
                None
            }
            FaultKind::Pair => {
                let (a, b) = (self.any_server()?, self.any_server()?);
                self.cut(vec![(a, b), (b, a)])
            }
            FaultKind::Quarrel => {
                let sentinels: Vec<HostId> = (0..self.plan.sentinels).map(HostId::sentinel).collect();
                let links = sentinels.iter().flat_map(|a| sentinels.iter().map(|b| (*a, *b)));
                self.cut(links.filter(|(a, b)| a != b).collect())
            }
            FaultKind::OneWay => {
                let id = self.any_server()?;
                let all: Vec<HostId> = self.hosts.ids().filter(|h| *h != id).collect();
                let inbound = self.fault_rng.chance(1, 2);
                self.cut(all.into_iter().map(|h| if inbound { (h, id) } else { (id, h) }).collect())
            }
            FaultKind::ClockJump => {
                let id = self.any_server()?;
                let range_ms = *choose(&mut self.fault_rng, &[1_000, 60_000, 3_600_000]);
                let by = self.fault_rng.below(2 * range_ms + 1) as i64 - range_ms as i64;
                self.hosts.get_mut(id)?.clock.jump(by * 1_000);
                None
            }
            FaultKind::DiskErrors | FaultKind::DiskFull => {
                let id = self.any_server()?;
                let trouble = if kind == FaultKind::DiskFull { DiskFault::Full } else { DiskFault::Errors };
                self.hosts.get(id)?.disk.trouble.set(trouble);
                Some(ActiveFault::Disk(id))
            }
            FaultKind::NodeDisk => self.break_disk_of_node(),
            FaultKind::DiskErrorOnce => {
                let (id, after) = (self.any_node(), self.fault_rng.below(40));
                self.hosts.get(id)?.disk.trouble.set(DiskFault::Once(after));
                self.operate(id, FaultKind::Rewrite);
                None
            }
            FaultKind::Rewrite
            | FaultKind::ChangeFiles
            | FaultKind::ChangeDir
            | FaultKind::ChangeQuorum
            | FaultKind::Flush => {
                let id = self.any_server()?;
                self.operate(id, kind);
                None
            }
            FaultKind::Resync => {
                let id = self.any_node();
                self.force_resync(id);
                None
            }
            FaultKind::SlowNet => {
                self.net.slowness = *choose(&mut self.fault_rng, &[5, 30, 200]);
                Some(ActiveFault::Slow)
            }
            FaultKind::Reset => {
                let conn = self.net.draw_open()?;
                self.net.reset(self.now, conn, &mut self.queue);
                None
            }
            FaultKind::Switchover | FaultKind::Force if self.plan.shards > 0 => {
                let (node, words) = (self.any_node(), [&b"CLUSTER"[..], b"FAILOVER", b"FORCE"]);
                self.order(node, &words[..if kind == FaultKind::Force { 3 } else { 2 }]);
                None
            }
            FaultKind::Switchover => {
                // Its target may have a failed disk, and pass the role on.
                self.allow_moves(2);
                let sentinel = self.any_sentinel();
                self.order(sentinel, &[b"SENTINEL", b"FAILOVER", GROUP.as_bytes()]);
                None
            }
            FaultKind::ForgetWitness => {
                let sentinel = self.any_sentinel();
                self.forget_witness(sentinel)
            }
            FaultKind::Exchange => {
                let (a, b) = (self.any_node(), self.any_node());
                self.exchange_addresses(a, b)
            }
            FaultKind::Restore => self.restore(),
            FaultKind::Regenerate => {
                self.regenerate_sentinel_files();
                None
            }
            FaultKind::AcceptLoss => {
                self.override_election();
                None
            }
            FaultKind::Elect => {
                self.elect(Reach::Some);
                None
            }
            FaultKind::Shutdown => {
                let node =
                    self.primary().filter(|_| self.fault_rng.chance(1, 2)).unwrap_or_else(|| self.any_node());
                self.order(node, &[b"SHUTDOWN"]);
                None
            }
            FaultKind::Save => {
                let node = self.any_node();
                self.order(node, &[b"BGSAVE"]);
                None
            }
            FaultKind::Force => {
                for _ in 0..1 + self.fault_rng.below(2) {
                    let sentinel = self.any_sentinel();
                    self.order(sentinel, &[b"SENTINEL", b"FAILOVER", GROUP.as_bytes(), b"FORCE"]);
                }
                None
            }
        }
    }

    pub(crate) fn pause(&mut self, id: HostId) -> Option<ActiveFault> {
        let host = self.hosts.get_mut(id)?;
        (host.power == Power::Up).then(|| {
            host.power = Power::Paused;
            ActiveFault::Paused(id)
        })
    }

    pub(crate) fn cut_from_all(&mut self, id: HostId) -> Option<ActiveFault> {
        let all: Vec<HostId> = self.hosts.ids().filter(|h| *h != id).collect();
        self.cut(all.into_iter().flat_map(|h| [(h, id), (id, h)]).collect())
    }

    fn end_any(&mut self, how: StopKind) -> Option<ActiveFault> {
        let id = self.any_server()?;
        self.end_process(id, how)
    }

    pub(crate) fn end_process(&mut self, id: HostId, how: StopKind) -> Option<ActiveFault> {
        self.hosts.get(id)?.is_up().then(|| {
            self.end(id, how);
            ActiveFault::Ended(id)
        })
    }

    fn split(&mut self) -> Option<ActiveFault> {
        let hosts: Vec<HostId> = self.hosts.ids().collect();
        let (mut left, mut right) = (Vec::new(), Vec::new());
        for id in hosts {
            if self.fault_rng.chance(1, 2) { left.push(id) } else { right.push(id) }
        }
        self.cut(links_between(&left, &right))
    }

    /// Separates the primary and most clients from all other hosts.
    fn cut_off_primary(&mut self) -> Option<ActiveFault> {
        let primary = self.primary()?;
        let (mut left, mut right) = (vec![primary], Vec::new());
        let others: Vec<HostId> = self.hosts.ids().filter(|h| *h != primary).collect();
        for id in others {
            if id.is_client() && self.fault_rng.chance(3, 4) { left.push(id) } else { right.push(id) }
        }
        match self.cut(links_between(&left, &right))? {
            ActiveFault::Cut(links) => Some(ActiveFault::Relapse(primary, links)),
            other => Some(other),
        }
    }

    pub(crate) fn cut(&mut self, links: Vec<(HostId, HostId)>) -> Option<ActiveFault> {
        for (from, to) in &links {
            self.net.set_cut(self.now, *from, *to, true, &mut self.queue);
        }
        Some(ActiveFault::Cut(links))
    }

    pub(crate) fn any_node(&mut self) -> HostId {
        HostId::node(self.fault_rng.below(self.plan.nodes as u64) as usize)
    }

    pub(crate) fn any_sentinel(&mut self) -> HostId {
        HostId::sentinel(self.fault_rng.below(self.plan.sentinels as u64) as usize)
    }

    /// Draws a data node or sentinel; the primary is more likely than others.
    fn any_server(&mut self) -> Option<HostId> {
        if self.fault_rng.chance(1, 3)
            && let Some(primary) = self.primary()
        {
            return Some(primary);
        }
        let servers: Vec<HostId> = self.hosts.ids().filter(|h| !h.is_client()).collect();
        Some(*choose(&mut self.fault_rng, &servers))
    }

    /// Repairs a fault.
    pub(crate) fn repair(&mut self, ailment: ActiveFault) {
        self.trace.line(self.now, format_args!("REPAIR {ailment:?}"));
        self.active_faults = self.active_faults.saturating_sub(1);
        if ailment != ActiveFault::Slow && !self.plan.faults.is_harmless() {
            self.disrupt();
        }
        match ailment {
            ActiveFault::Ended(id) => self.start(id),
            ActiveFault::Aftershock(id) => {
                if self.faults_enabled {
                    self.end(id, StopKind::Power);
                    self.start(id);
                }
            }
            ActiveFault::Paused(id) => self.resume(id),
            ActiveFault::Cut(links) => self.heal_links(links),
            ActiveFault::Relapse(primary, links) => {
                self.heal_links(links);
                let successor = self.latest_primary().filter(|id| self.faults_enabled && *id != primary);
                if let Some(ailment) = successor.and_then(|id| self.end_process(id, StopKind::Process)) {
                    let lasts = self.failover() + self.duration();
                    self.schedule_repair(ailment, lasts);
                    if self.plan.schedules > 0 {
                        self.elect(Reach::NotPrimary);
                    }
                }
            }
            ActiveFault::Disk(id) => {
                if let Some(host) = self.hosts.get_mut(id) {
                    host.disk.trouble.set(DiskFault::None);
                }
            }
            ActiveFault::Slow => self.net.slowness = 1,
        }
    }

    fn heal_links(&mut self, links: Vec<(HostId, HostId)>) {
        for (from, to) in links {
            self.net.set_cut(self.now, from, to, false, &mut self.queue);
        }
    }

    /// Ends fault injection and repairs everything. Scheduled repairs then have no effect.
    pub(crate) fn heal(&mut self) {
        self.faults_enabled = false;
        self.active_faults = 0;
        self.trace.line(self.now, format_args!("HEAL"));
        self.net.heal(self.now, &mut self.queue);
        let ids: Vec<HostId> = self.hosts.ids().collect();
        for id in ids {
            if let Some(host) = self.hosts.get_mut(id) {
                host.disk.trouble.set(DiskFault::None);
            }
            self.resume(id);
            self.start(id);
        }
        self.retry_saves();
    }

    /// Repeats `BGSAVE` like an operator after a full disk: until a snapshot succeeds a node rejects writes,
    /// and it starts one itself only after the number of writes in `save`.
    fn retry_saves(&mut self) {
        if self.plan.faults.kinds.contains(&FaultKind::Save) {
            for id in self.nodes() {
                self.order(id, &[b"BGSAVE"]);
            }
        }
    }
}

pub(crate) fn choose<'a, T>(rng: &mut Rng, items: &'a [T]) -> &'a T {
    &items[rng.below(items.len() as u64) as usize]
}

//! The stage `addresses`: sentinels announce addresses that lead to the caller itself, to a third sentinel or to any of them,
//! and replicas announce a name that means another node on each host.

use crate::clock::ms;
use crate::disk::StopKind;
use crate::host::{Process, ProcessEvent};
use crate::net::{HostId, LOCAL_NAME, LOOPBACK};
use crate::plan::Plan;
use crate::world::{Failure, World};
use std::time::Duration;
use tanist_protocol::NodeRole;

/// The address of a load balancer in front of all sentinels.
const BALANCER: &str = "10.9.9.9";
/// The address of one sentinel, which its successor gets in a rollout.
const SERVICE: &str = "10.9.9.8";

/// Five sentinels, of which only the election keeps two from promoting a node.
pub(crate) fn plan(plan: &mut Plan) {
    (plan.has_wrong_addresses, plan.sentinels, plan.settings.majority) = (true, 5, false);
    (plan.work.confirming, plan.work.wait, plan.work.think) = (false, 0, ms(50));
    plan.trouble = ms(3_000);
}

impl World {
    /// W53: a minority of the sentinels promotes no node, wherever the addresses of the others lead, and also after a restart.
    pub(crate) fn cut_off_with_wrong_addresses(&mut self) -> Result<(), Failure> {
        let last = HostId::sentinel(self.plan.sentinels - 1);
        let sentinels: Vec<HostId> = (0..self.plan.sentinels).map(HostId::sentinel).collect();
        self.net.routes.insert(BALANCER, sentinels.iter().map(|from| (*from, sentinels.clone())).collect());
        let mut addresses = [LOOPBACK.to_owned(), last.address(), BALANCER.to_owned()];
        addresses.rotate_left(self.fault_rng.below(3) as usize);
        // Sentinels that have only just found each other cannot distinguish a cut from a replacement.
        self.run_for(ms(4_000))?;
        for address in addresses.into_iter().take(2) {
            // The partition may begin before all sentinels have received the new address, or have tried it.
            let time = self.fault_rng.between(ms(1_000), ms(6_000));
            self.announce_address(&address, time)?;
            let Some(primary) = self.primary() else { continue };
            let Some(replica) = self.nodes().find(|id| *id != primary) else { continue };
            let minority = [replica, last, HostId::sentinel(self.plan.sentinels - 2)];
            self.trace.line(self.now, format_args!("FAULT {minority:?} are cut off"));
            let others: Vec<HostId> = self.hosts.ids().filter(|id| !minority.contains(id)).collect();
            self.cut(
                minority.iter().flat_map(|a| others.iter().flat_map(|b| [(*a, *b), (*b, *a)])).collect(),
            );
            let what = format!("a minority of the sentinels, which announce {address}, has promoted");
            self.run_without_promotion(&[replica], &what)?;
            for sentinel in &minority[1..] {
                self.end(*sentinel, StopKind::Process);
                self.start(*sentinel);
            }
            self.run_without_promotion(&[replica], &what)?;
            self.net.heal(self.now, &mut self.queue);
            // The minority is a quorum, and may get the votes of the others before it has reached the primary again.
            self.disrupt();
            self.announce_address("", ms(8_000))?;
            self.wait_until("the group has recovered from wrong addresses", ms(20_000), |w| w.is_settled())?;
        }
        Ok(())
    }

    /// S-AD4: a rollout starts the new sentinel before it stops the old one at the same address. The old one stops counting, and
    /// counts again if it returns.
    pub(crate) fn roll_out_a_sentinel(&mut self) -> Result<(), Failure> {
        let sentinels: Vec<HostId> = (0..self.plan.sentinels).map(HostId::sentinel).collect();
        let [.., new, old] = sentinels[..] else { return Ok(()) };
        let routes = |to: HostId| sentinels.iter().map(|from| (*from, vec![to])).collect();
        self.trace.line(self.now, format_args!("FAULT {new} replaces {old} at {SERVICE}"));
        self.net.routes.insert(SERVICE, routes(old));
        for sentinel in [old, new] {
            self.order(sentinel, &[b"SENTINEL", b"CONFIG", b"SET", b"announce-ip", SERVICE.as_bytes()]);
            self.run_for(ms(4_000))?;
        }
        self.net.routes.insert(SERVICE, routes(new));
        self.end(old, StopKind::Process);
        let running = &sentinels[..sentinels.len() - 1];
        self.wait_until("the replaced sentinel no longer counts", ms(20_000), |w| w.count_only(running))?;
        self.start(old);
        self.run_for(ms(1_000))?;
        self.announce_address("", ms(4_000))?;
        self.wait_until("the sentinel counts again", ms(20_000), |w| {
            w.count_only(&sentinels) && w.is_settled()
        })
    }

    /// Returns whether each of these sentinels has as many voters as they are.
    fn count_only(&mut self, sentinels: &[HostId]) -> bool {
        let field = format!(",sentinels={},", sentinels.len());
        sentinels.iter().all(|id| {
            let Some(host) = self.hosts.get_mut(*id) else { return false };
            let now = host.clock.read(self.now);
            let Some(Process::Sentinel(sentinel)) = &mut host.process else { return false };
            let session = sentinel.open_session(now);
            let info = sentinel.answer(now, session, b"INFO sentinel\r\n");
            sentinel.close_session(now, session);
            self.deliver(*id, ProcessEvent::Wake);
            String::from_utf8_lossy(&info).contains(&field)
        })
    }

    /// W53: no replica is promoted under a name that leads each sentinel to the node with its own index.
    pub(crate) fn cut_off_with_a_local_name(&mut self) -> Result<(), Failure> {
        let Some(primary) = self.primary() else { return Ok(()) };
        let routes = self.nodes().enumerate().map(|(index, node)| (HostId::sentinel(index), vec![node]));
        self.net.routes.insert(LOCAL_NAME, routes.collect());
        self.announce_name(LOCAL_NAME)?;
        self.run_for(ms(16_000))?;
        if self.primary() == Some(primary) {
            let replicas: Vec<HostId> = self.nodes().filter(|id| *id != primary).collect();
            self.cut_off(primary, true);
            self.run_without_promotion(&replicas, "a sentinel has announced a local name for")?;
            self.net.heal(self.now, &mut self.queue);
            self.disrupt();
            self.run_for(ms(3_000))?;
        }
        self.announce_name("")?;
        self.wait_until("the group has recovered from a local name", ms(20_000), |w| w.is_settled())
    }

    /// Lets all nodes announce one name, or with an empty one their addresses, and resets one sentinel after the other.
    fn announce_name(&mut self, name: &str) -> Result<(), Failure> {
        self.trace.line(self.now, format_args!("FAULT the nodes announce '{name}'"));
        for node in self.nodes() {
            self.order(node, &[b"CONFIG", b"SET", b"replica-announce-ip", name.as_bytes()]);
        }
        let uses_names: &[u8] = if name.is_empty() { b"no" } else { b"yes" };
        self.run_for(ms(1_000))?;
        for sentinel in (0..self.plan.sentinels).map(HostId::sentinel) {
            for setting in ["resolve-hostnames", "announce-hostnames"] {
                self.order(sentinel, &[b"SENTINEL", b"CONFIG", b"SET", setting.as_bytes(), uses_names]);
            }
            self.order(sentinel, &[b"SENTINEL", b"RESET", b"*"]);
            self.run_for(ms(500))?;
        }
        self.run_for(ms(3_000))
    }

    /// Lets all sentinels announce one address, or with an empty one their own, and runs for this time.
    fn announce_address(&mut self, address: &str, time: Duration) -> Result<(), Failure> {
        self.trace.line(self.now, format_args!("FAULT the sentinels announce '{address}'"));
        for sentinel in (0..self.plan.sentinels).map(HostId::sentinel) {
            self.order(sentinel, &[b"SENTINEL", b"CONFIG", b"SET", b"announce-ip", address.as_bytes()]);
        }
        self.run_for(time)
    }

    /// Runs for longer than a former id is kept, and checks that these nodes remain replicas.
    fn run_without_promotion(&mut self, replicas: &[HostId], what: &str) -> Result<(), Failure> {
        self.run_for(ms(14_000))?;
        for replica in replicas {
            if self.node_status(*replica).is_some_and(|status| status.role != NodeRole::Replica) {
                return Err(Failure { what: format!("W53: {what} {replica}") });
            }
        }
        Ok(())
    }
}

//! The single steps of an operator.

use crate::clock::ms;
use crate::disk::StopKind;
use crate::faults::choose;
use crate::host::Process;
use crate::net::HostId;
use crate::world::{Failure, NODE_PORT, World};
use std::time::Duration;

/// How a node leaves its group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Exit {
    Shutdown,
    Kill,
    /// Its host is switched off, so that its connections stay open.
    PowerOff,
}

impl World {
    /// Injects faults from now on, if this habit has any, and lets some of them happen.
    pub(super) fn allow_faults(&mut self) -> Result<(), Failure> {
        if self.habits.has_faults && !std::mem::replace(&mut self.faults_enabled, true) {
            self.schedule_first_fault();
            let time = self.fault_rng.between(Duration::ZERO, ms(1_500));
            return self.run_for(time);
        }
        Ok(())
    }

    /// Starts a replica without files on another host, with these further directives.
    pub(super) fn attach(&mut self, directives: &[&str]) -> HostId {
        let id = self.habits.free.pop_front().expect("at most five nodes run");
        let primary = self.latest_primary().or(self.primary()).unwrap_or(HostId::node(0));
        let follow = format!("replicaof {} {NODE_PORT}", primary.address());
        self.start_without_files(id, &[directives, &[&follow]].concat());
        id
    }

    pub(super) fn start_without_files(&mut self, id: HostId, directives: &[&str]) {
        if let Some(host) = self.hosts.get_mut(id) {
            host.disk.delete(|_| true);
            host.disk.directives = directives.iter().map(|line| (*line).to_owned()).collect();
        }
        self.watch.wiped(id);
        self.kept_down.remove(&id);
        self.start(id);
    }

    /// Returns whether a node replies `OK` to a write at once.
    pub(super) fn accepts_write(&mut self, id: HostId) -> bool {
        let Some(host) = self.hosts.get_mut(id) else { return false };
        let (now, Some(Process::Node(node))) = (host.clock.read(self.now), &mut host.process) else {
            return false;
        };
        let Some(session) = node.open_session(now) else { return false };
        let reply = node.answer(now, session, b"SET stray 1\r\n");
        node.close_session(now, session);
        reply == b"+OK\r\n"
    }

    pub(super) fn any_exit(&mut self) -> Exit {
        *choose(&mut self.fault_rng, &[Exit::Shutdown, Exit::Shutdown, Exit::Kill, Exit::PowerOff])
    }

    /// Draws running nodes.
    pub(super) fn any_running(&mut self, count: usize) -> Vec<HostId> {
        let mut running = self.running();
        (0..count).map(|_| running.swap_remove(self.fault_rng.below(running.len() as u64) as usize)).collect()
    }

    /// Stops nodes at the same time, and for good.
    pub(super) fn stop(&mut self, ids: &[HostId], exit: Exit) -> Result<(), Failure> {
        self.trace.line(self.now, format_args!("OPERATOR stops {ids:?}: {exit:?}"));
        let mut logs = Vec::from_iter(ids.iter().map(|id| (*id, Default::default(), None)));
        self.kept_down.extend(ids);
        if exit == Exit::Shutdown {
            ids.iter().for_each(|id| _ = self.order(*id, &[b"SHUTDOWN"]));
        }
        let until = self.now + ms(if exit == Exit::Shutdown { 12_000 } else { 0 });
        loop {
            for (id, end, list) in &mut logs {
                if let Some(status) = self.node_status(*id) {
                    (*end, *list) = (status.log_end, self.list_of(*id));
                }
            }
            if self.now >= until || ids.iter().all(|id| self.node(*id).is_none()) {
                break;
            }
            self.run_for(ms(1))?;
        }
        for id in ids {
            self.end(*id, if exit == Exit::PowerOff { StopKind::Power } else { StopKind::Process });
        }
        self.habits.unfit.retain(|id| !ids.contains(id));
        self.habits.free.extend(ids);
        self.habits.stopped.extend(logs);
        Ok(())
    }

    /// Sends `REPLICAOF NO ONE` to a replica, until it is a primary.
    pub(super) fn detach(&mut self, id: HostId) -> Result<(), Failure> {
        self.watch.detached.insert(id);
        self.order(id, &[b"REPLICAOF", b"NO", b"ONE"]);
        let is_outside = |w: &mut World| {
            w.node_status(id).is_some_and(|s| s.role == tanist_protocol::NodeRole::Primary && s.members == 0)
        };
        self.wait_until("REPLICAOF NO ONE works", ms(3_000), is_outside)
            .map_err(|failure| super::renamed(failure, "W62"))
    }

    /// Publishes the hellos of a Valkey sentinel on the primary for some time.
    pub(super) fn run_foreign_sentinel(&mut self, time: Duration) -> Result<(), Failure> {
        let Some(primary) = self.primary() else { return Ok(()) };
        let hello = format!(
            "10.9.9.9,26379,{},0,{},{},{NODE_PORT},0",
            "f".repeat(40),
            crate::client::GROUP,
            primary.address()
        );
        let until = self.now + time;
        while self.now < until {
            if let Some(host) = self.hosts.get_mut(primary)
                && let Some(Process::Node(node)) = &mut host.process
            {
                node.observe(
                    host.clock.read(self.now),
                    &[b"PUBLISH", tanist_protocol::HELLO_CHANNEL.as_bytes(), hello.as_bytes()],
                );
            }
            self.run_for(ms(2_000))?;
        }
        Ok(())
    }
}

//! Stops the members of a group without losing data: the sentinels, then the primary, which sends its last writes to the
//! replicas, then the replicas.

use std::io::{self, ErrorKind};
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use tanist_admin::output::print_stderr;
use tanist_admin::suggest::command;
use tanist_advice::deployment::Node;
use tanist_observation::Info;
use tanist_topology::Kind;

use super::{Layout, LocalGroup, Member, View, Watcher};
use crate::process::{self, Identity, Signal};

/// How long a process may take to stop: a primary waits up to ten seconds for its replicas.
pub(super) const STOP_GRACE: Duration = Duration::from_secs(12);

/// Timeout to ask a node that does not stop.
const REPLY_TIMEOUT: Duration = Duration::from_secs(2);

/// Time between two checks whether a replica has given up its shutdown.
const CHECK_PERIOD: Duration = Duration::from_millis(500);

impl LocalGroup {
    /// Stops all members. Returns the labels of those that had to be killed.
    ///
    /// A node that replies is killed only with `force`: it is saving its data, or it cannot save it and so does not
    /// stop. The latter is an error, and the members that are still running continue, unless the node is a replica whose
    /// primary has its data.
    pub fn stop(&mut self, force: bool) -> Result<Vec<String>> {
        self.stop_those(force, |_| true)
    }

    /// Kills all members.
    pub fn kill(&mut self) {
        self.layout.proxy().iter().for_each(|(process, _)| process.kill());
        self.layout.members.iter().filter_map(|member| member.process).for_each(|process| process.kill());
        self.reap();
    }

    /// Sends a signal to the members at these indexes at the same time, and waits until they have ended.
    pub fn end_members(&mut self, members: &[usize], signal: Signal) -> Result<()> {
        members.iter().try_for_each(|i| self.layout.members[*i].signal(signal))?;
        for i in members {
            let member = &mut self.layout.members[*i];
            if member.process.take().is_some_and(|process| !process.wait_gone(crate::TIMEOUT)) {
                bail!("{} does not end", member.label());
            }
        }
        self.reap();
        Ok(())
    }

    /// Stops only the members that this process has started.
    pub fn stop_started(&mut self) -> Result<Vec<String>> {
        let own: Vec<i32> = self.children.iter().map(|child| child.id() as i32).collect();
        self.stop_those(false, |process| own.contains(&process.pid))
    }

    fn stop_those(&mut self, force: bool, which: impl Fn(&Identity) -> bool) -> Result<Vec<String>> {
        if self.layout.proxy().is_some_and(|(process, _)| which(&process)) {
            self.layout.stop_proxy();
        }
        let mut killed = Vec::new();
        let ended = self.stop_in_order(force, which, &mut killed);
        self.layout.forget_ended();
        if let Err(e) = self.layout.save() {
            // The file names processes that have ended, which is detected when it is read.
            print_stderr(format_args!("warning: {e:#}; the members were stopped anyway"));
        }
        ended.map(|()| killed)
    }

    fn stop_in_order(
        &mut self,
        force: bool,
        which: impl Fn(&Identity) -> bool,
        killed: &mut Vec<String>,
    ) -> Result<()> {
        let view = Watcher::new(Duration::from_millis(200)).poll(&self.layout);
        for batch in stop_order(&self.layout, &view) {
            let members: Vec<(&Member, Identity)> = batch
                .into_iter()
                .filter_map(|i| self.layout.members[i].process.map(|p| (&self.layout.members[i], p)))
                .filter(|(_, p)| p.alive() && which(p))
                .collect();
            // Signal all of them first, then wait for each.
            for (_, process) in &members {
                process.signal(Signal::CONT);
                process.signal(Signal::TERM);
            }
            for (member, process) in members {
                if !self.end(member, process, force, is_copy(member, &view, killed))? {
                    killed.push(member.label());
                }
            }
            self.reap();
        }
        Ok(())
    }

    /// Waits until a member has stopped. Returns whether it did so without being killed. `is_copy`: its primary has
    /// its data.
    fn end(&self, member: &Member, process: Identity, force: bool, is_copy: bool) -> Result<bool> {
        let mut deadline = Instant::now() + STOP_GRACE;
        while !process.wait_gone(CHECK_PERIOD) {
            if is_copy && self.end_unsaved(member).unwrap_or(false) && process.wait_gone(STOP_GRACE) {
                let label = member.label();
                print_stderr(format_args!(
                    "warning: {label} cannot save, so its files are outdated; its primary has the data"
                ));
                break;
            }
            if Instant::now() < deadline {
                continue;
            }
            deadline = Instant::now() + STOP_GRACE;
            match self.saving(member).filter(|_| !force) {
                None => return Ok(process.stop(Duration::ZERO)),
                Some(true) => print_stderr(format_args!("{} is still saving its data", member.label())),
                Some(false) => bail!(
                    "{label} cannot save its data and keeps running, so that no data is lost; the end of its log:\n{tail}\
                     Fix the cause and try again, or discard the unsaved data with `{force}`",
                    label = member.label(),
                    force = command("down --force", &self.layout.dir),
                    tail = process::log_tail(&self.layout.log(member), 4)
                ),
            }
        }
        Ok(true)
    }

    /// Whether a node is saving its data; `None` for a sentinel or without a reply.
    fn saving(&self, member: &Member) -> Option<bool> {
        if member.kind != Kind::Node {
            return None;
        }
        let client = self.layout.login_within(member, REPLY_TIMEOUT);
        match client.and_then(|mut client| client.describe()) {
            Ok(info) => Some(info.is_saving),
            // Any reply counts, even that the password has changed.
            Err(e) if e.kind() == ErrorKind::Other => Some(false),
            Err(_) => None,
        }
    }

    /// Ends a read-only replica that has given up its shutdown because it cannot save. On a signal it exits by itself
    /// only while it is connected to its primary, which has stopped before it. Returns whether that was requested.
    fn end_unsaved(&self, replica: &Member) -> io::Result<bool> {
        let mut client = self.layout.login_within(replica, REPLY_TIMEOUT)?;
        let info = client.describe()?;
        if info.shutdown_milliseconds.is_some() || !info.is_read_only {
            return Ok(false);
        }
        // A node that exits sends no reply.
        let is_refused = client.call(&["SHUTDOWN", "FORCE"]).is_ok();
        Ok(!is_refused)
    }
}

/// Whether a member was a connected replica of a primary that was not killed afterwards.
fn is_copy(member: &Member, before: &View, killed: &[String]) -> bool {
    let replica = before.node(member).filter(|node| node.info().is_some_and(Info::is_linked));
    let primary = replica.and_then(|replica| before.member_at(replica.follows.as_ref()?));
    primary.is_some_and(|primary| is_primary(primary, before) && !killed.contains(&primary.label()))
}

fn is_primary(member: &Member, view: &View) -> bool {
    view.node(member).and_then(Node::info).is_some_and(Info::is_primary)
}

/// Returns the indexes of the sentinels, of the primary and of the other nodes.
fn stop_order(layout: &Layout, view: &View) -> [Vec<usize>; 3] {
    let mut order = [Vec::new(), Vec::new(), Vec::new()];
    for (i, member) in layout.members.iter().enumerate() {
        let slot = match member.kind {
            Kind::Sentinel => 0,
            Kind::Node if is_primary(member, view) => 1,
            Kind::Node => 2,
        };
        order[slot].push(i);
    }
    order
}

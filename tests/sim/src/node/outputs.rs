//! Carries out the node's outputs.

use super::NodeProcess;
use super::messages::{ACK, COUNTED, DURABLE_ACK, OFFSET, is_promise, is_status_of_primary, position_after};
use crate::host::{Action, Ctx, ProcessEvent};
use crate::names::Lookup;
use crate::net::{HostId, Side};
use crate::trace::Text;
use tanist_node::{FileTask, Input, LogLevel, Output, QuorumStatus};
use tanist_protocol::NodeRole;
use tanist_storage::{Host as _, Job};
use tanist_types::LogPos;

impl NodeProcess {
    /// Performs the node's outputs and runs the threads, until nothing more results from either.
    pub(super) fn perform(&mut self, ctx: &mut Ctx<'_>) {
        loop {
            if let Some(result) = self.shared.loaded.take() {
                self.end_loading(result, ctx);
            }
            while !self.outs.is_empty() {
                let mut taken = std::mem::replace(&mut self.outs, std::mem::take(&mut self.spare));
                let mut outputs = taken.drain();
                while let Some(output) = outputs.next() {
                    // The real shell also delivers the output of a step before the replies of a batch that it has resumed.
                    let is_overtaking = |later: &Output| matches!((&output, later), (Output::Resume(id), Output::Send { session, .. }) if id == session);
                    match outputs.as_slice().iter().any(is_overtaking) {
                        true => self.outs.push(output),
                        false => self.perform_one(output, ctx),
                    }
                }
                drop(outputs);
                self.spare = taken;
            }
            let Ok(threads) = &mut self.threads else { return };
            if !threads.run(&mut self.node, &mut self.outs, ctx) && self.outs.is_empty() {
                return;
            }
        }
    }

    fn perform_one(&mut self, output: Output, ctx: &mut Ctx<'_>) {
        match output {
            Output::Send { session, bytes } => {
                if is_promise(&bytes) && !(self.node.is_replica() && is_status_of_primary(&bytes)) {
                    let status = self.node.node_status();
                    ctx.watch.answered_fence(ctx.me, &status);
                    if status.role == NodeRole::Idle
                        && position_after(OFFSET, &bytes) != Some(status.log_end.pos)
                    {
                        ctx.watch.fail(format!(
                            "W23: {} does not report its log's end, {:?}",
                            ctx.me, status.log_end
                        ));
                    }
                }
                if let Some(&conn) = self.conns.get(&session) {
                    self.reply(conn, bytes.into(), ctx);
                }
            }
            Output::Close { session, .. } => {
                if let Some(&conn) = self.conns.get(&session) {
                    self.disconnect(conn, ctx);
                }
            }
            Output::Resume(session) => {
                if let Some(&conn) = self.conns.get(&session) {
                    self.execute(conn, ctx);
                }
            }
            Output::Log(level, text) => {
                if level >= LogLevel::Notice {
                    ctx.log_event(format_args!("log: {}", Text(text.as_bytes())));
                }
            }
            Output::Exit(_) => ctx.actions.push(Action::Exit),
            Output::NotifyDrained(session) => {
                if let Some(&conn) = self.conns.get(&session) {
                    ctx.actions.push(Action::Later { input: ProcessEvent::Drained { conn } });
                }
            }
            Output::PrimaryConnect { attempt, host, fallback, port, .. } => {
                self.drop_primary(ctx);
                let host = fallback
                    .filter(|_| ctx.lookup(&host) != Lookup::Succeeds)
                    .map_or(host, |ip| ip.to_string());
                self.primary = Some((attempt, ctx.dial(&host, port)));
            }
            Output::PrimarySend { attempt, bytes } => {
                if let Some((a, conn)) = self.primary
                    && a == attempt
                {
                    if let Some(to) = position_after(ACK, &bytes) {
                        let durable = position_after(DURABLE_ACK, &bytes);
                        // The synced part may end in an earlier epoch, so it is recorded separately.
                        let quorum = self.node.quorum_status();
                        let is_limited = quorum.counted.is_some() && quorum.lineage.members().is_some();
                        if is_limited {
                            let counted = position_after(COUNTED, &bytes).or(Some(to));
                            ctx.watch.counts_synced(ctx.me, &QuorumStatus { counted, ..quorum });
                        }
                        let to = if is_limited { LogPos::ZERO } else { to };
                        ctx.watch.acknowledges(ctx.me, &self.node.node_status(), to, durable);
                    }
                    ctx.send(conn, Side::Opener, bytes);
                }
            }
            Output::PrimaryClose { attempt } => {
                if self.primary.is_some_and(|(a, _)| a == attempt) {
                    self.drop_primary(ctx);
                }
            }
            Output::Persist { id, bytes } => self.shared.states.borrow_mut().push_back((id, bytes)),
            Output::SaveBegin { .. }
            | Output::SaveBytes { .. }
            | Output::SaveCancel
            | Output::SetAside(_)
            | Output::LoadSnapshot => {
                let snapshot = || self.node.config().dbfilename.clone().into();
                if let Some(job) = Job::of(output, &self.shared.log_files, snapshot) {
                    self.shared.submit(job);
                }
            }
            Output::Reconfigure { session, config } => {
                ctx.actions.push(Action::Later { input: ProcessEvent::Reconfigure { session, config } });
            }
            Output::RewriteConfig { session, .. } => {
                self.node.step(ctx.now, Input::Rewritten { session, result: Ok(()) }, &mut self.outs);
            }
            // No ACL file is configured, and files have no permissions.
            Output::ReadUsers { .. } | Output::WriteUsers { .. } => {}
            Output::Bus(task) => self.bus.perform(task, ctx),
            Output::File(task) => {
                if ctx.trace.on() {
                    ctx.log_event(format_args!("file: {}", describe(&task)));
                }
                self.shared.log_files.push(task);
            }
            // Both ends of a simulated connection have the same id, so a process cannot connect to itself.
            Output::Exchange { number, host, bytes, .. } if HostId::at(&host) == ctx.me => {
                let bytes = self.answer(ctx.now, self.observer.0, &bytes);
                self.node.step(ctx.now, Input::Exchanged { number, bytes }, &mut self.outs);
            }
            Output::Exchange { number, host, port, bytes, .. } => {
                let conn = ctx.dial(&host, port);
                self.exchanges.insert(conn, (number, bytes));
            }
            Output::ExchangeEnd { number, .. } => {
                if let Some((&conn, _)) = self.exchanges.iter().find(|(_, (n, _))| *n == number) {
                    self.exchanges.remove(&conn);
                    ctx.close(conn, Side::Opener);
                }
            }
            Output::PrimaryHold { attempt, hold } => {
                if let Some((a, conn)) = self.primary
                    && a == attempt
                {
                    ctx.net.hold(ctx.world, conn, Side::Opener, hold, ctx.queue);
                }
            }
            Output::SpillWrite { file, bytes } => {
                self.spills.entry(file).or_default().extend_from_slice(&bytes);
                ctx.actions.push(Action::Later { input: ProcessEvent::Spilled { file, bytes: None } });
            }
            Output::SpillRead { file, at, len } => {
                let bytes = self.spills.get(&file).and_then(|all| all.get(at as usize..at as usize + len));
                let input = ProcessEvent::Spilled { file, bytes: bytes.map(<[u8]>::to_vec) };
                ctx.actions.push(Action::Later { input });
            }
            Output::SpillEnd { file } => {
                self.spills.remove(&file);
            }
            Output::Discard(_) | Output::Configured(_) | Output::Stall(_) => {}
        }
    }
}

/// Describes a task for the trace.
fn describe(task: &FileTask) -> String {
    match task {
        FileTask::Append(entries) => format!("append {}", Text(&entries.bytes)),
        FileTask::Manifest(bytes) => format!("manifest {}", Text(bytes)),
        other => format!("{other:?}"),
    }
}

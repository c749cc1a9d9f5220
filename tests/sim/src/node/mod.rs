//! The process of a data node: connects the real node core to the simulated network and disk, like the real
//! shell.

mod bus;
mod messages;
mod settings;
mod turn;

use crate::calls::Calls;
use crate::disk::Disk;
use crate::host::{Action, Ctx, Loss, ProcessEvent};
use crate::invariants::files::Checked;
use crate::invariants::set_aside::OldData;
use crate::names::Lookup;
use crate::net::{ConnId, HostId, Side};
use crate::plan::{DiskPlan, FaultKind, Plan};
use crate::threads::{OwnNode, Shared, Threads};
use crate::trace::Text;
use crate::volume::ROOTS;
use bus::Bus;
pub(crate) use bus::{MAP_FILE, VOTES_FILE};
use messages::{
    ACK, COUNTED, DURABLE_ACK, OFFSET, is_from_replica, is_promise, is_status_of_primary, position_after,
};
use settings::config;
use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_durable::run_blocking;
use tanist_node::{
    FileTask, Identity, Input, LogLevel, Next, Node, Output, Outputs, Peer, Preparation, QuorumStatus, Seeds,
    SessionId, StepEnd, Stopwatch,
};
use tanist_protocol::NodeRole;
use tanist_replication::{DurableRole, PersistentState};
use tanist_resp::{Batch, Decoder, Limits, Value, encode_command};
use tanist_storage::{Host as _, Job, StateFile};
use tanist_types::{Epoch, LogPos, Mono, NodeId, Now, Rng, RunId};

/// Bytes of a file that are loaded at a time.
const CHUNK: usize = 64 * 1024;
/// Maximum number of commands per batch.
const MAX_BATCH: usize = 128;

/// A stopwatch that always shows the same time.
struct FixedStopwatch(Mono);

impl Stopwatch for FixedStopwatch {
    fn read(&self) -> Mono {
        self.0
    }
}

/// A connection of a client or replica.
struct Served {
    session: SessionId,
    /// Bytes that were received and not yet executed.
    buf: Vec<u8>,
    batch: Batch,
    preparation: Preparation,
    /// If the batch was suspended: the index of the next command.
    suspended: Option<usize>,
    /// The end of the log after a `SET` that must be durable before its reply (W28).
    unanswered: Option<LogPos>,
}

/// A running `tanist-server`.
pub(crate) struct NodeProcess {
    pub(crate) node: OwnNode,
    outs: Outputs,
    /// A spare buffer for outputs.
    spare: Outputs,
    served: BTreeMap<ConnId, Served>,
    conns: BTreeMap<SessionId, ConnId>,
    /// The connections whose parsed batches run in the next turn.
    turn: Vec<ConnId>,
    /// The node is so busy that batches wait for each other.
    takes_turns: bool,
    /// The connection to the primary, with its attempt number.
    primary: Option<(u64, ConnId)>,
    /// Request-response connections to other processes, with their number and the unsent data.
    exchanges: BTreeMap<ConnId, (u64, Vec<u8>)>,
    bus: Bus,
    /// The threads that work on files, or why the process cannot start.
    threads: Result<Threads, String>,
    shared: Rc<Shared>,
    is_loading: bool,
    /// The node replies to writes only when its own disk has them.
    syncs_always: bool,
    /// The node is alone, and its operator names a new `dir` in its configuration file when the files there are complete.
    follows_dir: bool,
    checked: CheckedFiles,
    /// Whether W35 is checked. A move of slots and `FLUSHALL` remove registers from a primary on purpose.
    keeps_registers: bool,
    old_data: Option<OldData>,
    /// Contents of temporary files.
    spills: BTreeMap<u64, Vec<u8>>,
    /// The session of [`NodeProcess::observe`].
    observer: SessionId,
}

/// What the last check of the files has seen.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
struct CheckedFiles {
    /// [`Calls::changes`]
    changes: u64,
    durable: Option<LogPos>,
    /// When the snapshot file was created.
    snapshot: Option<u64>,
}

/// Creates a node with a new identity.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
pub(crate) fn new_node(config: ServerConfig, rng: &mut Rng, now: Now) -> Node {
    let identity = Identity { run_id: RunId::random(rng), node_id: NodeId::random(rng), pid: 1 };
    let seeds = Seeds { hash: [rng.next_u64(), rng.next_u64()], rng: rng.next_u64() };
    Node::new(config, identity, seeds, now)
}

impl NodeProcess {
    /// Starts the process with the files on its disk.
    pub(crate) fn start(index: usize, plan: &Plan, disk: &Disk, rng: &mut Rng, now: Now) -> NodeProcess {
        let mut node =
            OwnNode::new(new_node(ServerConfig { dir: disk.dir().into(), ..config(index, plan) }, rng, now));
        let mut calls = Calls::on(disk, Rng::from_seed(rng.next_u64()));
        calls.max_read = CHUNK / plan.scale;
        let shared = Rc::new(Shared::new(calls));
        // No other thread exists yet, so these calls need no time.
        let threads = run_blocking(async {
            // The disk has no links, so the state file is in the first directory also after `CONFIG SET dir`.
            let found =
                StateFile::find(&Calls::without_faults(disk), Path::new(ROOTS[0]), node.config()).await;
            let mut state = found.map_err(|error| error.to_string())?;
            let stored = state.read(&shared.calls, None, rng).await?;
            if let Some(mut durable) = stored {
                if plan.canary {
                    drop_group(&mut durable);
                }
                node.restore_state(durable);
            }
            let source =
                tanist_storage::find(&shared.calls, node.config(), node.preferred_snapshots()).await?;
            Ok(Threads::start(Rc::clone(&shared), state, source))
        });
        shared.calls.speed.set(Some(plan.disk));
        node.begin_start();
        node.set_scale(plan.scale);
        let mut outs = Outputs::new();
        let threads = threads.and_then(|threads| {
            if plan.shards > 0 {
                node.open_cluster(disk.read(MAP_FILE).as_deref(), now, &mut outs)?;
                disk.read(VOTES_FILE).inspect(|file| node.load_votes(file));
            }
            Ok(threads)
        });
        let observer = node.connect(now, peer("0.0.0.0")).unwrap_or(SessionId(0));
        NodeProcess {
            node,
            outs,
            spare: Outputs::new(),
            served: BTreeMap::new(),
            conns: BTreeMap::new(),
            turn: Vec::new(),
            takes_turns: plan.seed.is_multiple_of(2),
            observer,
            primary: None,
            exchanges: BTreeMap::new(),
            bus: Bus::default(),
            threads,
            shared,
            is_loading: true,
            syncs_always: plan.syncs_always(),
            follows_dir: plan.nodes == 1,
            checked: CheckedFiles::default(),
            keeps_registers: !plan.moves_slots && !plan.has(FaultKind::Flush),
            old_data: None,
            spills: BTreeMap::new(),
        }
    }

    /// Returns a hash of the data; `None` while it is being loaded.
    pub(crate) fn data_hash(&self) -> Option<String> {
        (!self.is_loading).then(|| self.node.digest())
    }

    /// Whether it accepts connections of other nodes of a cluster.
    pub(crate) fn has_bus(&self) -> bool {
        !self.is_loading && self.node.config().cluster_enabled
    }

    /// Returns the connection to the primary, and what the shell sends on it while the node is busy.
    pub(crate) fn busy_notice(&self) -> Option<(ConnId, &'static [u8])> {
        Some((self.primary?.1, self.node.busy_notice()?))
    }

    pub(crate) fn deadline(&self) -> Option<Mono> {
        Some(self.node.next_deadline())
    }

    pub(crate) fn handle(&mut self, input: ProcessEvent, ctx: &mut Ctx<'_>) {
        if let Err(why) = &self.threads {
            return self.fail_to_start(why, ctx);
        }
        self.handle_input(input, ctx);
        self.perform(ctx);
        ctx.watch.check_node(ctx.me, &self.node.node_status());
        ctx.watch.fail_on_error(self.node.check().map_err(|rule| format!("W30: in {}, {rule}", ctx.me)));
        for sample in self.node.take_data_samples() {
            let result = ctx.watch.samples.check(ctx.me, sample);
            ctx.watch.fail_on_error(result);
        }
        if !self.is_loading {
            self.record_data(ctx);
            self.check_files(ctx);
            self.check_set_aside(ctx);
        }
    }

    /// W35, for a node with persistence whose disk has never been full.
    fn check_set_aside(&mut self, ctx: &mut Ctx<'_>) {
        let (config, before) = (self.node.config(), self.old_data.take());
        let is_persistent = config.appendonly || !config.save.is_empty();
        if is_persistent && self.keeps_registers && !self.shared.calls.was_full.get() {
            self.old_data = OldData::check(before, &self.node, self.primary.map(|(attempt, _)| attempt), ctx);
        }
    }

    /// Records the data at the end of the log.
    fn record_data(&mut self, ctx: &mut Ctx<'_>) {
        if let Some(history) = &mut ctx.watch.data {
            history.record(ctx.world, self.node.node_status().log_end.pos, || self.node.digest());
        }
        if let Some(files) = &mut ctx.watch.files {
            files.record(&self.node);
        }
        if self.follows_dir && self.node.durable_end().is_some() {
            ctx.disk.is_moved = self.node.config().dir != ROOTS[0];
        }
    }

    /// W27, if the files have changed or more of them counts as durable.
    fn check_files(&mut self, ctx: &mut Ctx<'_>) {
        let Some(files) = &ctx.watch.files else { return };
        let volume = ctx.disk.volume.borrow();
        let snapshot = volume.file(&format!("{}/dump.rdb", self.node.config().dir));
        let now = CheckedFiles {
            changes: self.shared.calls.changes.get(),
            durable: self.node.durable_end(),
            snapshot: snapshot.map(|file| file.borrow().created),
        };
        let before = std::mem::replace(&mut self.checked, now);
        let mut result = Ok(());
        if now != before {
            let left = volume.after_power_failure(ctx.rng);
            result = files.check(&self.node, left, Checked::AppendOnlyFile, ctx.now, ctx.rng);
        }
        if now.snapshot != before.snapshot && result.is_ok() {
            let mut copy = crate::volume::Volume::default();
            copy.copy_from(&volume, |path| path.ends_with("/dump.rdb"));
            result = files.check(&self.node, copy, Checked::Snapshot, ctx.now, ctx.rng);
        }
        let me = ctx.me;
        ctx.watch.fail_on_error(
            result.map_err(|why| format!("W27: after a power failure the files of {me} {why}")),
        );
    }

    fn handle_input(&mut self, input: ProcessEvent, ctx: &mut Ctx<'_>) {
        let input = match self.bus.translate(input, ctx) {
            Ok(event) => return self.node.step(ctx.now, Input::Bus(event), &mut self.outs),
            Err(input) => input,
        };
        match input {
            ProcessEvent::AcceptedOnBus { conn } => {
                if let Some(link) = self.node.accept_bus(bus::ip_of(ctx.me), true, ctx.now, &mut self.outs) {
                    self.bus.accepted(link, conn);
                }
            }
            ProcessEvent::Started => _ = self.shared.calls.trace.replace(ctx.trace.on().then(Vec::new)),
            ProcessEvent::Returned(thread) => {
                if let Ok(threads) = &mut self.threads {
                    threads.resume(thread, &mut self.node, &mut self.outs, ctx);
                }
            }
            ProcessEvent::Reconfigure { session, config } => self.reconfigure(session, config, ctx),
            ProcessEvent::Spilled { file, bytes } => {
                self.node.step(ctx.now, Input::Spilled { file, result: Ok(bytes) }, &mut self.outs);
            }
            ProcessEvent::Turn => self.take_turn(ctx),
            ProcessEvent::Wake => self.node.step(ctx.now, Input::Tick, &mut self.outs),
            ProcessEvent::Accepted { conn, from } => self.accepted(conn, &from.address(), ctx),
            ProcessEvent::Data { conn, bytes } => self.data(conn, &bytes, ctx),
            ProcessEvent::Lost { conn, why: Loss::Refused } if self.exchanges.contains_key(&conn) => {
                if let Some((number, _)) = self.exchanges.remove(&conn) {
                    self.node.step(ctx.now, Input::ExchangeRefused { number }, &mut self.outs);
                }
            }
            ProcessEvent::Lost { conn, .. } => self.lost(conn, ctx),
            ProcessEvent::Connected { conn } => {
                if let Some((_, bytes)) = self.exchanges.get_mut(&conn) {
                    ctx.send(conn, Side::Opener, std::mem::take(bytes));
                } else if let Some((attempt, c)) = self.primary
                    && c == conn
                {
                    let peer = Peer::default();
                    self.node.step(
                        ctx.now,
                        Input::PrimaryConnected { attempt, peer, bound: None },
                        &mut self.outs,
                    );
                }
            }
            // Only the bus replaces files this way.
            ProcessEvent::Replaced { .. } => {}
            ProcessEvent::Drained { conn } => {
                if let Some(served) = self.served.get(&conn) {
                    self.node.step(ctx.now, Input::Drained(served.session), &mut self.outs);
                }
            }
        }
    }

    /// Starts replication when the data is loaded.
    fn end_loading(&mut self, result: Result<(), String>, ctx: &mut Ctx<'_>) {
        if let Err(why) = result {
            self.fail_to_start(&why, ctx);
            self.threads = Err(why);
            return;
        }
        self.is_loading = false;
        ctx.watch.restarted(ctx.me, self.node.node_status().log_end);
        if ctx.watch.data.is_some() {
            ctx.watch.loaded(self.node.node_status().log_end.pos, &self.node.digest());
        }
        if let Some(Err(why)) = ctx.watch.files.as_ref().map(|files| files.check_data(&self.node)) {
            ctx.watch.fail(format!("W27: the files of {} {why}", ctx.me));
        }
        self.node.start_replication(ctx.now, &mut self.outs);
        if self.node.config().cluster_enabled {
            match self.node.confirm_cluster(&mut self.outs) {
                Ok(Some(_)) => self.node.start_cluster(ctx.now, &mut self.outs),
                other => ctx.watch.fail(format!("W19: {} does not start in cluster mode: {other:?}", ctx.me)),
            }
        }
    }

    /// Ends the process, which is right only if its disk is failing.
    fn fail_to_start(&self, why: &str, ctx: &mut Ctx<'_>) {
        if self.shared.calls.has_failed.get() {
            ctx.log_event(format_args!("log: {why}"));
            ctx.actions.push(Action::Exit);
        } else {
            ctx.watch.fail(format!("W19: {} cannot start: {why}", ctx.me));
        }
    }

    /// Applies `CONFIG SET` to the process.
    fn reconfigure(&mut self, session: SessionId, config: Box<ServerConfig>, ctx: &mut Ctx<'_>) {
        let calls = &self.shared.calls;
        let mut found = Ok(None);
        if config.dir != self.node.config().dir {
            let speed = calls.speed.take();
            found = run_blocking(tanist_storage::existing_files(calls, &config)).map(Some);
            calls.speed.set(speed);
        }
        match found {
            Ok(found) => {
                calls.working_dir.replace(config.dir.clone());
                if let Some(found) = found {
                    ctx.watch.diverged(ctx.me);
                    self.node.announce_files(found);
                }
                self.node.step(ctx.now, Input::Reconfigured { session, result: Ok(config) }, &mut self.outs);
            }
            Err(error) => {
                let result = Err(("dir".to_owned(), error.to_string()));
                self.node.step(ctx.now, Input::Reconfigured { session, result }, &mut self.outs);
            }
        }
    }

    /// Sends bytes to a client or replica.
    fn reply(&mut self, conn: ConnId, bytes: Vec<u8>, ctx: &mut Ctx<'_>) {
        let served = self.served.get_mut(&conn).filter(|_| !bytes.is_empty());
        if let Some(end) = served.and_then(|served| served.unanswered.take())
            && bytes.starts_with(b"+OK")
            && self.node.quorum_status().lineage.members().is_none()
            && self.node.durable_end().max(self.checked.durable) < Some(end)
        {
            ctx.watch.fail(format!("W28: {} acknowledges a write that no complete file holds", ctx.me));
        }
        ctx.send(conn, Side::Accepter, bytes);
    }

    /// Runs a command without the network, for checks.
    pub(crate) fn observe(&mut self, now: Now, words: &[&[u8]]) -> Option<Value> {
        if !self.node.is_authenticated(self.observer) {
            // A role change closes all sessions, this one too. Open a new one.
            self.node.step(now, Input::Closed(self.observer), &mut Outputs::new());
            self.observer = self.node.connect(now, peer("0.0.0.0")).ok()?;
        }
        let mut buf = Vec::new();
        encode_command(&mut buf, words);
        let mut decoder = Decoder::new();
        decoder.feed(&self.answer(now, self.observer.0, &buf));
        decoder.next().ok()?
    }

    /// Opens a session without the network, for [`NodeProcess::answer`].
    pub(crate) fn open_session(&mut self, now: Now) -> Option<u64> {
        self.node.connect(now, peer("0.0.0.0")).ok().map(|session| session.0)
    }

    pub(crate) fn close_session(&mut self, now: Now, session: u64) {
        self.node.step(now, Input::Closed(SessionId(session)), &mut self.outs);
    }

    /// Lets each later sync of this process take more than a second, and some of its writes a part of that.
    pub(crate) fn stall_disk(&self) {
        let speed = &self.shared.calls.speed;
        speed.set(speed.get().map(|usual| DiskPlan { fsync: Duration::from_secs(3), ..usual }));
    }

    /// Returns the number of its calls that have changed a file.
    pub(crate) fn file_changes(&self) -> u64 {
        self.shared.calls.changes.get()
    }

    /// Returns the replies to commands without side effects. Work that was due anyway is done with the next input.
    pub(crate) fn answer(&mut self, now: Now, session: u64, commands: &[u8]) -> Vec<u8> {
        let (mut batch, mut out) = (Batch::new(), Vec::new());
        if batch.parse(commands, &Limits::default(), MAX_BATCH).is_ok() {
            let watch = FixedStopwatch(now.mono);
            self.node.run(now, SessionId(session), &batch, commands, 0, &mut out, &mut self.outs, &watch);
        }

        out
    }

    fn accepted(&mut self, conn: ConnId, from: &str, ctx: &mut Ctx<'_>) {
        match self.node.connect(ctx.now, peer(from)) {
            Ok(session) => {
                let served = Served {
                    session,
                    buf: Vec::new(),
                    batch: Batch::new(),
                    preparation: Preparation::default(),
                    suspended: None,
                    unanswered: None,
                };
                self.served.insert(conn, served);
                self.conns.insert(session, conn);
            }
            Err(refusal) => {
                ctx.send(conn, Side::Accepter, refusal.as_bytes().to_vec());
                ctx.close(conn, Side::Accepter);
            }
        }
    }

    fn data(&mut self, conn: ConnId, bytes: &[u8], ctx: &mut Ctx<'_>) {
        if let Some((attempt, c)) = self.primary
            && c == conn
        {
            return self.node.primary_bytes(ctx.now, attempt, bytes, &mut self.outs);
        }
        if let Some(&(number, _)) = self.exchanges.get(&conn) {
            let input = Input::Exchanged { number, bytes: bytes.to_vec() };
            return self.node.step(ctx.now, input, &mut self.outs);
        }
        let Some(served) = self.served.get_mut(&conn) else { return };
        served.buf.extend_from_slice(bytes);
        if served.suspended.is_none() {
            self.execute(conn, ctx);
        }
    }

    fn lost(&mut self, conn: ConnId, ctx: &mut Ctx<'_>) {
        if let Some((attempt, _)) = self.primary.take_if(|(_, c)| *c == conn) {
            let why = "Connection reset by peer".to_owned();
            return self.node.step(ctx.now, Input::PrimaryClosed { attempt, why }, &mut self.outs);
        }
        if let Some((number, unsent)) = self.exchanges.remove(&conn) {
            let input = Input::ExchangeEnded { number, sent: unsent.is_empty() };
            return self.node.step(ctx.now, input, &mut self.outs);
        }
        if let Some(served) = self.served.remove(&conn) {
            self.conns.remove(&served.session);
            self.node.step(ctx.now, Input::Closed(served.session), &mut self.outs);
        }
    }

    /// Executes the received commands until one suspends the session.
    fn execute(&mut self, conn: ConnId, ctx: &mut Ctx<'_>) {
        while !self.turn.contains(&conn) {
            let Some(served) = self.served.get_mut(&conn) else { return };
            let from = match served.suspended.take() {
                Some(at) => at,
                None => match served.batch.parse(&served.buf, &Limits::default(), MAX_BATCH) {
                    Ok(progress) if progress.commands == 0 => {
                        served.buf.drain(..progress.consumed);
                        return;
                    }
                    Ok(_) => {
                        let preparer = self.node.preparer();
                        preparer.prepare(&served.batch, &served.buf, &mut served.preparation);
                        if self.takes_turns
                            && preparer.only_uses_keys(&served.preparation)
                            && (!self.turn.is_empty() || ctx.rng.chance(1, 2))
                        {
                            return self.join_turn(conn, ctx);
                        }
                        0
                    }
                    Err(error) => {
                        let mut text = b"-ERR ".to_vec();
                        error.write_to(&mut text);
                        text.extend_from_slice(b"\r\n");
                        ctx.send(conn, Side::Accepter, text);
                        return self.disconnect(conn, ctx);
                    }
                },
            };
            if ctx.watch.counts_replicas() && is_from_replica(&served.batch, &served.buf) {
                ctx.watch.received_from_replica(ctx.me, conn, ctx.world);
            }
            let (result, out) = served.run(
                (&mut self.node, ctx.now, &mut self.outs),
                from,
                StepEnd::WithBatch,
                self.syncs_always,
            );
            self.reply(conn, out, ctx);
            match result.next {
                Next::Continue => {}
                Next::Wait => return,
                Next::Close => return self.disconnect(conn, ctx),
            }
        }
    }

    fn disconnect(&mut self, conn: ConnId, ctx: &mut Ctx<'_>) {
        ctx.close(conn, Side::Accepter);
        self.lost(conn, ctx);
    }

    fn drop_primary(&mut self, ctx: &mut Ctx<'_>) {
        if let Some((_, conn)) = self.primary.take() {
            ctx.close(conn, Side::Opener);
        }
    }

    /// Performs the node's outputs and runs the threads, until nothing more results from either.
    fn perform(&mut self, ctx: &mut Ctx<'_>) {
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
            Output::RestrictFiles { .. } | Output::ReadUsers { .. } | Output::WriteUsers { .. } => {}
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

/// The planted bug (it breaks rule T4): a restarted primary with replicas stays their primary, without its
/// data.
fn drop_group(durable: &mut PersistentState) {
    if durable.role == DurableRole::Primary {
        durable.service = tanist_replication::Service::Clients;
        durable.group = None;
        durable.vote.accepted = Epoch::ZERO;
    }
}

fn peer(from: &str) -> Peer {
    Peer { addr: format!("{from}:1"), laddr: "0.0.0.0:6379".into(), unix: false, local: true, fd: -1 }
}

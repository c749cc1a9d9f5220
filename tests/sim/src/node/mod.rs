//! The process of a data node: connects the real node core to the simulated network and disk, like the real
//! shell.

mod bus;
mod checks;
mod connections;
mod messages;
mod outputs;
mod probes;
mod settings;
mod turn;

use crate::calls::Calls;
use crate::disk::Disk;
use crate::host::{Action, Ctx, Loss, ProcessEvent};
use crate::invariants::set_aside::OldData;
use crate::net::{ConnId, Side};
use crate::plan::{FaultKind, Plan};
use crate::threads::{OwnNode, Shared, Threads};
use crate::volume::ROOTS;
use bus::Bus;
pub(crate) use bus::{MAP_FILE, VOTES_FILE};
use settings::config;
use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;
use tanist_config::{ServerConfig, UserLine};
use tanist_durable::run_blocking;
use tanist_node::{Identity, Input, Node, Outputs, Peer, Preparation, Seeds, SessionId, Stopwatch};
use tanist_replication::{DurableRole, PersistentState};
use tanist_resp::Batch;
use tanist_storage::StateFile;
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
    let hash = [rng.next_u64(), rng.next_u64()];
    let seeds = Seeds { hash, secret: hash[0].into(), rng: rng.next_u64() };
    Node::new(config, identity, seeds, now)
}

impl NodeProcess {
    /// Starts the process with the files on its disk.
    pub(crate) fn start(index: usize, plan: &Plan, disk: &Disk, rng: &mut Rng, now: Now) -> NodeProcess {
        let mut config = ServerConfig { dir: disk.dir().into(), ..config(index, plan) };
        for words in disk.directives.iter().map(|line| Vec::from_iter(line.split(' '))) {
            if let ["user", rules @ ..] = &words[..] {
                config
                    .lists
                    .users
                    .push(UserLine::new(rules.iter().map(|rule| rule.as_bytes().to_vec()).collect()));
                continue;
            }
            config.set(words[0], &words[1..]).unwrap_or_else(|error| panic!("{words:?}: {error}"));
        }
        let mut node = OwnNode::new(new_node(config, rng, now));
        node.load_users(None, &mut Outputs::new()).unwrap_or_else(|error| panic!("{error}"));
        if plan.tests_settings {
            let host = tanist_node::HostInfo { config_file: "tanist.conf".into(), ..Default::default() };
            node.step(now, Input::Host(Box::new(host)), &mut Outputs::new());
        }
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

//! A primary and its replica without disks or delays, and the connections of their clients.

use crate::node::new_node;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_node::{Input, Next, Node, Output, Outputs, Peer, SessionId, Stopwatch};
use tanist_protocol::session::ClientId;
use tanist_resp::{Batch, Limits};
use tanist_types::{Mono, Now, Rng};

pub(super) const PASSWORD: &str = "password-of-the-group";
/// A script that needs more slices is left running.
const MAX_SLICES: usize = 40;

/// The shell's end of a connection.
#[derive(Default)]
struct Connection {
    input: Vec<u8>,
    batch: Batch,
    /// The index of the next command, if the batch waits.
    halted: Option<usize>,
    output: Vec<u8>,
}

/// A frozen clock, which records the client whose request runs.
struct Watch(Mono, Cell<Option<ClientId>>);

impl Stopwatch for Watch {
    fn read(&self) -> Mono {
        self.0
    }

    fn note_running(&self, client: ClientId) {
        self.1.set(Some(client));
    }
}

pub(super) struct Member {
    pub(super) node: Node,
    outs: Outputs,
    connections: BTreeMap<SessionId, Connection>,
    /// The last client of a proxy that it has served.
    pub(super) last_client: Option<ClientId>,
}

impl Member {
    fn new(primary: Option<&str>, rng: &mut Rng, now: Now) -> Member {
        let mut config = ServerConfig { save: Vec::new(), rdbcompression: false, ..ServerConfig::of_redis() };
        (config.requirepass, config.masterauth) = (PASSWORD.into(), PASSWORD.into());
        let lines: [(&str, &[&str]); 3] = [
            ("repl-diskless-sync-delay", &["0"]),
            ("repl-diskless-load", &["swapdb"]),
            ("maxmemory-policy", &["allkeys-lru"]),
        ];
        lines.iter().for_each(|(name, args)| config.set(name, args).expect("a valid directive"));
        primary.inspect(|host| config.set("replicaof", &[host, "6379"]).expect("a valid address"));
        let (mut node, mut outs) = (new_node(config, rng, now), Outputs::new());
        node.begin_start();
        node.start_replication(now, &mut outs);
        Member { node, outs, connections: BTreeMap::new(), last_client: None }
    }

    fn connect(&mut self, now: Now) -> SessionId {
        let peer = Peer { addr: "10.0.0.9:1".into(), local: true, ..Peer::default() };
        let id = self.node.connect(now, peer).expect("few clients");
        self.connections.insert(id, Connection::default());
        id
    }

    fn close(&mut self, id: SessionId, now: Now) {
        self.node.step(now, Input::Closed(id), &mut self.outs);
    }

    /// Runs the commands of a connection until one waits, or others have output, which must not be overtaken.
    fn execute(&mut self, id: SessionId, now: Now) -> bool {
        let Some(Connection { input, batch, halted, output }) = self.connections.get_mut(&id) else {
            return false;
        };
        let from = match halted.take() {
            Some(from) => from,
            None if batch.parse(input, &Limits::default(), 128).is_ok_and(|parsed| parsed.commands > 0) => 0,
            None => return input.drain(..batch.consumed()).count() > 0,
        };
        let watch = Watch(now.mono, Cell::new(self.last_client));
        let result = self.node.run(now, id, batch, input, from, output, &mut self.outs, &watch);
        self.last_client = watch.1.get();
        match result.next {
            Next::Continue => drop(input.drain(..batch.consumed())),
            Next::Wait => *halted = Some(result.done),
            Next::Close => {
                (*input, *batch) = Default::default();
                self.close(id, now);
            }
        }
        true
    }
}

pub(super) struct Pair {
    pub(super) primary: Member,
    replica: Member,
    /// The number of the replica's attempt, and its session on the primary.
    link: Option<(u64, SessionId)>,
    /// All that replicas have received: snapshots and entries.
    pub(super) replicated: Vec<u8>,
    pub(super) now: Now,
    rng: Rng,
}

impl Pair {
    pub(super) fn new(seed: u64) -> Pair {
        let (mut rng, now) = (Rng::from_seed(seed), Now { mono: Mono::from_millis(1000), wall_us: 1 << 50 });
        let [primary, replica] = [None, Some("primary")].map(|primary| Member::new(primary, &mut rng, now));
        let mut pair = Pair { primary, replica, link: None, replicated: Vec::new(), now, rng };
        pair.advance(Duration::from_millis(100));
        pair
    }

    /// Loses the primary with its connections, promotes the replica, and gives that a new one.
    pub(super) fn fail_over(&mut self) {
        let new = Member::new(Some("primary"), &mut self.rng, self.now);
        (self.primary, self.link) = (std::mem::replace(&mut self.replica, new), None);
        let id = self.connect();
        self.send(id, format!("AUTH {PASSWORD}\r\nREPLICAOF NO ONE\r\n").as_bytes());
        self.close(id);
        self.advance(Duration::from_millis(100));
    }

    pub(super) fn connect(&mut self) -> SessionId {
        self.primary.connect(self.now)
    }

    pub(super) fn close(&mut self, id: SessionId) {
        self.primary.connections.remove(&id);
        self.primary.close(id, self.now);
        self.settle();
    }

    pub(super) fn send(&mut self, id: SessionId, bytes: &[u8]) {
        self.primary.connections.get_mut(&id).into_iter().for_each(|own| own.input.extend_from_slice(bytes));
        self.settle();
    }

    pub(super) fn receive(&mut self, id: SessionId) -> Vec<u8> {
        self.primary.connections.get_mut(&id).map(|own| std::mem::take(&mut own.output)).unwrap_or_default()
    }

    pub(super) fn advance(&mut self, time: Duration) {
        self.settle();
        self.now = Now { mono: self.now.mono + time, wall_us: self.now.wall_us + time.as_micros() as i64 };
        self.settle();
    }

    /// Runs both nodes until they have nothing to do at this time.
    fn settle(&mut self) {
        let (now, mut slices) = (self.now, 0);
        loop {
            let mut has_moved = self.perform_replica() | self.perform_primary();
            let runnable =
                |(_, own): &(&SessionId, &Connection)| own.halted.is_none() && !own.input.is_empty();
            for id in Vec::from_iter(self.primary.connections.iter().filter(runnable).map(|(id, _)| *id)) {
                has_moved |= self.primary.execute(id, now) | self.perform_primary();
            }
            for Member { node, outs, .. } in [&mut self.primary, &mut self.replica] {
                slices += usize::from(node.has_suspended_work());
                if node.next_deadline() <= now.mono && slices < MAX_SLICES {
                    node.step(now, Input::Tick, outs);
                    has_moved = true;
                }
            }
            if !has_moved {
                return;
            }
        }
    }

    fn perform_primary(&mut self) -> bool {
        let (now, own) = (self.now, &mut self.primary);
        let outputs = Vec::from_iter(own.outs.drain());
        let has_any = !outputs.is_empty();
        for output in outputs {
            match output {
                Output::Send { session, bytes } => {
                    own.connections
                        .get_mut(&session)
                        .into_iter()
                        .for_each(|own| own.output.extend_from_slice(&bytes));
                }
                Output::Close { session, .. } => {
                    own.close(session, now);
                    if let Some((attempt, _)) = self.link.take_if(|(_, id)| *id == session) {
                        let closed = Input::PrimaryClosed { attempt, why: "closed".into() };
                        self.replica.node.step(now, closed, &mut self.replica.outs);
                    }
                }
                Output::Resume(session) => _ = own.execute(session, now),
                Output::NotifyDrained(session) => own.node.step(now, Input::Drained(session), &mut own.outs),
                Output::Persist { id, .. } => {
                    own.node.step(now, Input::Persisted { id, result: Ok(()) }, &mut own.outs)
                }
                Output::Reconfigure { session, config } => {
                    own.node.step(now, Input::Reconfigured { session, result: Ok(config) }, &mut own.outs);
                }
                _ => {}
            }
        }
        let Some((attempt, id)) = self.link else { return has_any };
        let bytes = self.receive(id);
        if !bytes.is_empty() {
            self.replicated.extend_from_slice(&bytes);
            self.replica.node.primary_bytes(now, attempt, &bytes, &mut self.replica.outs);
        }
        has_any || !bytes.is_empty()
    }

    fn perform_replica(&mut self) -> bool {
        let (now, own) = (self.now, &mut self.replica);
        let outputs = Vec::from_iter(own.outs.drain());
        let has_any = !outputs.is_empty();
        for output in outputs {
            match output {
                Output::PrimaryConnect { attempt, .. } => {
                    self.link = Some((attempt, self.primary.connect(now)));
                    own.node.step(
                        now,
                        Input::PrimaryConnected { attempt, peer: Peer::default(), bound: None },
                        &mut own.outs,
                    );
                }
                Output::PrimarySend { bytes, .. } => {
                    let link = self.link.and_then(|(_, id)| self.primary.connections.get_mut(&id));
                    link.into_iter().for_each(|link| link.input.extend_from_slice(&bytes));
                }
                Output::Persist { id, .. } => {
                    own.node.step(now, Input::Persisted { id, result: Ok(()) }, &mut own.outs)
                }
                _ => {}
            }
        }
        has_any
    }
}

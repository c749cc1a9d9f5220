//! The protocol of the proxy from a user with few permissions, beside the session of another user.
//!
//! `|` separates the steps, and the first byte of each is its kind: a new connection, a turn of the other user, time, or input. In
//! that, `@H` stands for the replication id. The user must get none of the other's data, and must not end the other's session.
#![cfg_attr(not(test), no_main)]

use libfuzzer_sys::fuzz_target;
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_node::{Identity, Input, Next, Node, Output, Outputs, Peer, Seeds, SessionId, Stopwatch};
use tanist_resp::{Batch, Limits};
use tanist_types::{Mono, NodeId, Now, Rng, RunId};

const SECRET: &str = "k7Qz9xW2";
const OWNER_TOKEN: &str = "5d41402abc4b2a76b9719d911017c592aaf4c61d";

struct Shell {
    node: Node,
    now: Now,
    outs: Outputs,
    /// The output of each open connection.
    received: BTreeMap<SessionId, Vec<u8>>,
}

struct FixedStopwatch(Mono);

impl Stopwatch for FixedStopwatch {
    fn read(&self) -> Mono {
        self.0
    }
}

impl Shell {
    /// Returns a primary that keeps sessions, because a replica has connected.
    fn new() -> Shell {
        let (mut rng, now) = (Rng::from_seed(1), Now { mono: Mono::from_millis(1000), wall_us: 1 << 50 });
        let identity =
            Identity { run_id: RunId::random(&mut rng), node_id: NodeId::random(&mut rng), pid: 1 };
        let config = ServerConfig {
            save: Vec::new(),
            requirepass: SECRET.into(),
            proto_max_bulk_len: 1 << 20,
            ..ServerConfig::default()
        };
        let node = Node::new(config, identity, Seeds { hash: [1, 2], secret: 4, rng: 3 }, now);
        let mut shell = Shell { node, now, outs: Outputs::new(), received: BTreeMap::new() };
        let (replica, id, run) = (shell.connect(), NodeId::random(&mut rng), RunId::random(&mut rng));
        let user = "ACL SETUSER guest on >guest ~guest:* &guest:* +set +get +blpop +subscribe +unsubscribe +publish +multi +exec";
        let handshake = format!(
            "REPLCONF capa eof capa psync2 capa tanist\nREPLCONF tanist-id - {id} {run} 1\nPSYNC ? -1"
        );
        shell.send(replica, format!("AUTH {SECRET}\n{user}\n{handshake}\n").as_bytes());
        shell.close(replica);
        shell
    }

    fn connect(&mut self) -> SessionId {
        let id = self.node.connect(self.now, Peer::default()).expect("few clients");
        self.received.insert(id, Vec::new());
        id
    }

    fn close(&mut self, id: SessionId) {
        self.received.remove(&id);
        self.step(Input::Closed(id));
    }

    /// Runs commands. Those after one that waits are dropped.
    fn send(&mut self, id: SessionId, bytes: &[u8]) {
        let mut batch = Batch::new();
        let Some(out) = self.received.get_mut(&id) else { return };
        if batch.parse(bytes, &Limits::default(), 64).is_ok() {
            let result = self.node.run(
                self.now,
                id,
                &batch,
                bytes,
                0,
                out,
                &mut self.outs,
                &FixedStopwatch(self.now.mono),
            );
            if result.next == Next::Close {
                self.outs.push(Output::Close { session: id, flush: true });
            }
        }
        self.step(Input::Tick);
    }

    fn step(&mut self, input: Input) {
        self.node.step(self.now, input, &mut self.outs);
        for output in Vec::from_iter(self.outs.drain()) {
            match output {
                Output::Send { session, bytes } => {
                    self.received.entry(session).or_default().extend_from_slice(&bytes)
                }
                Output::Close { session, .. } => self.step(Input::Closed(session)),
                Output::Persist { id, .. } => self.step(Input::Persisted { id, result: Ok(()) }),
                _ => {}
            }
        }
        assert_eq!(self.node.check(), Ok(()));
    }

    fn has_received(&self, id: SessionId, text: &str) -> bool {
        self.received.get(&id).is_some_and(|bytes| String::from_utf8_lossy(bytes).contains(text))
    }
}

fuzz_target!(|data: &str| {
    if data.contains(SECRET) || data.to_lowercase().contains(OWNER_TOKEN) {
        return;
    }
    let mut shell = Shell::new();
    let (owner, mut guests) = (shell.connect(), vec![shell.connect()]);
    shell.send(
        owner,
        format!("TANIST ATTACH {OWNER_TOKEN}\nAUTH {SECRET}\nPUBLISH guest:c {SECRET}\n").as_bytes(),
    );
    assert!(shell.received[&owner].starts_with(b"a"), "the node keeps sessions");
    let history = String::from_iter(shell.received[&owner][6..26].iter().map(|byte| format!("{byte:02x}")));
    for step in data.split('|') {
        match step.split_at_checked(1) {
            Some(("N", _)) => guests.push(shell.connect()),
            Some(("O", _)) => {
                shell.send(owner, format!("SET private {SECRET} GET\nPUBLISH private {SECRET}\n").as_bytes())
            }
            Some(("T", _)) => {
                shell.now.mono = shell.now.mono + Duration::from_secs(3);
                shell.step(Input::Tick);
            }
            Some((_, input)) => {
                shell.send(guests[guests.len() - 1], input.replace("@H", &history).as_bytes())
            }
            None => {}
        }
    }
    assert!(!guests.iter().any(|guest| shell.has_received(*guest, SECRET)), "the user has data of another");
    shell.send(owner, b"ECHO still-served\n");
    assert!(shell.has_received(owner, "still-served"), "the user has ended the session of another");
});

//! The connection of a replica, from the primary's side: what is sent to it, and when it is closed.

use super::*;

pub(super) fn primary(limit: &[&str]) -> World {
    let mut config =
        ServerConfig { save: Vec::new(), repl_diskless_sync_delay: 0, ..ServerConfig::of_redis() };
    if !limit.is_empty() {
        config.set("client-output-buffer-limit", limit).expect("a directive");
    }
    World::with(config)
}

impl World {
    /// Returns what was sent to a session outside of its batches.
    pub(super) fn received_by(&mut self, id: SessionId) -> Vec<u8> {
        let mut bytes = Vec::new();
        for round in 0.. {
            assert!(round < 1000, "the node never becomes idle");
            let outputs: Vec<Output> = self.outs.drain().collect();
            if outputs.is_empty() && self.node.next_deadline() > self.now.mono {
                break;
            }
            for output in outputs {
                match output {
                    Output::Send { session, bytes: more } if session == id => bytes.extend(more),
                    Output::NotifyDrained(session) => {
                        self.step(Input::Drained(session));
                    }
                    Output::Persist { id, .. } => {
                        let written = Input::Persisted { id, result: Ok(()) };
                        self.step(written);
                    }
                    Output::Exchange { number, .. } => self.step(Input::ExchangeRefused { number }),
                    _ => {}
                }
            }
            self.step(Input::Tick);
        }
        bytes
    }

    /// Connects a replica and completes its full sync.
    pub(super) fn replica(&mut self) -> SessionId {
        self.replica_with("")
    }

    /// The same for a replica that describes itself with these options of `REPLCONF`.
    fn replica_with(&mut self, options: &str) -> SessionId {
        let link = self.connect();
        let description = format!("REPLCONF capa eof capa psync2 {options}");
        self.raw(link, &encode(&[description.trim_end(), "PSYNC ? -1"]));
        assert!(self.received_by(link).starts_with(b"+FULLRESYNC "));
        let end = self.node.log.end();
        assert_eq!(self.raw(link, &encode(&[&format!("REPLCONF ACK {end}")])), (Vec::new(), Next::Continue));
        link
    }
}

const STRAY: &[&str] = &[
    "PING",
    "GET a",
    "SET a stray",
    "BLPOP nothing 1",
    "SUBSCRIBE ch",
    "MONITOR",
    "MULTI",
    "NOSUCH",
    "CLIENT TRACKING ON",
    "RESET",
    "WAIT 1 0",
    "REPLCONF listening-port 7",
    "REPLCONF listening-port nonsense",
    "PSYNC ? -1",
    "SYNC",
    "INFO",
];

#[test]
fn commands_on_a_replica_link_get_no_reply() {
    let mut w = primary(&[]);
    let client = w.connect();
    w.run(client, "SET a 1");
    for stray in STRAY {
        let link = w.replica();
        assert_eq!(w.raw(link, &encode(&[stray])), (Vec::new(), Next::Continue), "{stray}");
        assert!(w.received_by(link).is_empty(), "{stray}");
        assert_eq!(w.run(client, "GET a"), "1", "{stray}");
        let end = w.node.log.end();
        w.run(client, "PUBLISH ch hello");
        let log = w.received_by(link);
        assert!(log.ends_with(&encode(&["PUBLISH ch hello"])), "{stray}: {}", log.escape_ascii());
        assert_eq!(log.len() as u64, w.node.log.end().0 - end.0, "{stray}");
        // Its acknowledgements still count.
        let end = w.node.log.end();
        w.raw(link, &encode(&[&format!("REPLCONF ACK {end}")]));
        assert!(w.node.repl.replicas.have_all(&w.node.log), "{stray}");
        w.step(Input::Closed(link));
    }
}

#[test]
fn commands_pipelined_with_psync_get_no_reply() {
    for stray in STRAY {
        let mut w = primary(&[]);
        let link = w.connect();
        let lines = ["PING", "REPLCONF capa eof", "PSYNC ? -1", stray, "PING"];
        let (replies, next) = w.raw(link, &encode(&lines));
        assert_eq!((replies.as_slice(), next), (&b"+PONG\r\n+OK\r\n"[..], Next::Continue), "{stray}");
        let sent = w.received_by(link);
        assert!(sent.starts_with(b"+FULLRESYNC "), "{stray}");
        let mark = sent.windows(5).position(|w| w == b"$EOF:").expect("a mark") + 5;
        assert!(sent.ends_with(&sent[mark..mark + 40]), "{stray}");
    }
}

#[test]
fn psync_ends_subscriptions_tracking_and_monitor() {
    let mut w = primary(&[]);
    let (link, client) = (w.connect(), w.connect());
    w.replies(link, "HELLO 3");
    for line in ["SUBSCRIBE ch", "CLIENT TRACKING ON BCAST", "MONITOR", "REPLCONF capa eof"] {
        w.replies(link, line);
    }
    w.raw(link, &encode(&["PSYNC ? -1"]));
    w.received_by(link);
    w.raw(link, &encode(&["REPLCONF ACK 0"]));
    let end = w.node.log.end();
    w.run_all(client, &["SET a 1", "PUBLISH ch hello", "GET a"]);
    let log = w.received_by(link);
    assert_eq!(log.len() as u64, w.node.log.end().0 - end.0, "{}", log.escape_ascii());
}

/// What the replica still needs is in the backlog, so the soft limit does not apply.
#[test]
fn soft_limit_spares_replica_within_backlog() {
    let mut w = primary(&["replica", "256mb", "1mb", "0"]);
    w.node.config.repl_backlog_size = 64 << 20;
    w.node.repl.configure(&w.node.config, &mut w.node.log, w.now);
    let (client, first) = (w.connect(), w.replica());
    let (id, end) = (w.node.log.lineage.current().id, w.node.log.end().0);
    w.step(Input::Closed(first));
    w.run(client, &format!("SET a {}", "x".repeat(20 << 20)));
    w.outs.drain();

    let link = w.connect();
    let (reply, _) = w.raw(link, &encode(&[&format!("PSYNC {id} {}", end + 1)]));
    assert!(reply.starts_with(b"+CONTINUE"));
    // The replica reads nothing for a while.
    w.advance_ms(5000);
    w.run(client, "SET b 1");
    assert!(!w.outs.drain().any(|o| matches!(o, Output::Close { .. })));
    assert!(w.node.clients.sessions.get(link).is_some_and(|s| s.kind == crate::SessionKind::Replica));
}

/// Returns the options with which a Tanist replica describes itself. Its ids consist of one digit each.
fn identity(port: u16, node: u8, run: u8) -> String {
    let [node, run] = [node, run].map(|digit| digit.to_string().repeat(40));
    format!("listening-port {port} tanist-id - {node} {run} 1")
}

/// A network failure or a lost host closes no connection on the side of the primary.
#[test]
fn replica_that_has_left_a_connection_behind_counts_once() {
    for (first, second, count) in [
        (identity(7001, 1, 1), identity(7001, 1, 1), ":1"),
        // It has another address, or has restarted.
        (identity(7001, 1, 1), identity(7002, 1, 1), ":1"),
        (identity(7001, 1, 1), identity(7001, 1, 2), ":1"),
        // Two hosts from one image, and two replicas behind NAT.
        (identity(7001, 1, 1), identity(7002, 1, 2), ":2"),
        (identity(7001, 1, 1), identity(7001, 2, 2), ":2"),
        ("listening-port 7001".to_owned(), "listening-port 7001".to_owned(), ":2"),
    ] {
        let (mut w, client) = primary(&[]).with_client();
        w.run(client, "SET a 1");
        w.replica_with(&first);
        w.replica_with(&second);
        assert_eq!(w.run(client, "WAIT 0 0"), count, "{first}, {second}");
    }
}

/// T5: after a restart, the primary asks only the replicas that it has stored.
#[test]
fn connected_replica_stays_stored_while_others_come_and_go() {
    let mut w = primary(&[]);
    let is_stored =
        |w: &World| w.node.repl.election.durable().contacts.peers.replicas().iter().any(|at| at.port == 7001);
    let half_open = w.replica_with("listening-port 7001");
    w.replica_with("listening-port 7001");
    w.step(Input::Closed(half_open));
    for port in 8000..8070 {
        w.advance_ms(10);
        let passing = w.replica_with(&format!("listening-port {port}"));
        w.step(Input::Closed(passing));
        assert!(is_stored(&w), "{port}");
    }
}

#[test]
fn replica_of_redis_gets_the_snapshot_of_the_version_that_it_reports() {
    for (version, format) in [("8.8.0", "REDIS0014"), ("7.2.4", "REDIS0010")] {
        let (mut w, c) = primary(&[]).with_client();
        w.run(c, "XADD stream IDMP producer id * f v");
        let link = w.connect();
        w.raw(link, &encode(&["REPLCONF listening-port 7001 capa eof capa psync2", "PSYNC ? -1"]));
        let mut asked = None;
        for output in Vec::from_iter(w.outs.drain()) {
            match output {
                Output::Exchange { number, port: 7001, .. } => asked = Some(number),
                other => w.outs.push(other),
            }
        }
        let bytes = encode(&[&format!("server redis version {version}")]);
        w.step(Input::Exchanged { number: asked.expect("a request"), bytes });
        let snapshot = String::from_utf8_lossy(&w.received_by(link)).into_owned();
        assert!(snapshot.contains(format), "{version}: {snapshot}");
    }
}

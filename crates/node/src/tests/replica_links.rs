//! The connection of a replica, from the primary's side: what is sent to it, and when it is closed.

use super::*;

pub(super) fn primary(limit: &[&str]) -> World {
    let mut config =
        ServerConfig { save: Vec::new(), repl_diskless_sync_delay: 0, ..ServerConfig::default() };
    if !limit.is_empty() {
        config.set("client-output-buffer-limit", limit).expect("a directive");
    }
    World::with(config)
}

impl World {
    /// Returns what was sent to a session outside of its batches.
    fn received_by(&mut self, id: SessionId) -> Vec<u8> {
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
                    _ => {}
                }
            }
            self.step(Input::Tick);
        }
        bytes
    }

    /// Connects a replica and completes its full sync.
    pub(super) fn replica(&mut self) -> SessionId {
        let link = self.connect();
        self.raw(link, &encode(&["REPLCONF capa eof capa psync2", "PSYNC ? -1"]));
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

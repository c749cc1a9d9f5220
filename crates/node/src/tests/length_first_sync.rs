//! A replica that needs the snapshot's length first (`SYNC` without `capa eof`) gets it through a temporary
//! file.

use super::*;

/// A node with data, a client that sent `SYNC`, and the temporary file.
struct LengthFirstSync {
    w: World,
    c: SessionId,
    file: Vec<u8>,
    /// Everything sent to the client.
    sent: Vec<u8>,
    /// Maximum number of snapshot bytes in memory.
    held: u64,
    closed: bool,
    disk_full: bool,
}

const KEYS: usize = 500;
const VALUE: usize = 10_000;

impl LengthFirstSync {
    fn new() -> LengthFirstSync {
        let (mut w, c) =
            World::with(ServerConfig { repl_diskless_sync_delay: 0, ..ServerConfig::of_redis() })
                .with_client();
        for i in 0..KEYS {
            w.run(c, &format!("SET k{i} {}", "v".repeat(VALUE)));
        }
        let c = w.connect();
        w.raw(c, b"SYNC\r\n");
        LengthFirstSync { w, c, file: Vec::new(), sent: Vec::new(), held: 0, closed: false, disk_full: false }
    }

    fn run(&mut self) {
        for _ in 0..2000 {
            self.step();
        }
    }

    fn step(&mut self) {
        let results: Vec<Input> =
            self.w.outs.drain().collect::<Vec<_>>().into_iter().filter_map(|o| self.handle(o)).collect();
        for result in results {
            self.w.step(result);
        }
        self.held = self.held.max(self.w.node.repl.replicas.links.held());
        self.w.advance_ms(0);
    }

    fn handle(&mut self, output: Output) -> Option<Input> {
        match output {
            Output::Send { session, bytes } if session == self.c => {
                self.sent.extend(bytes);
                None
            }
            Output::Close { session, .. } if session == self.c => {
                self.closed = true;
                Some(Input::Closed(session))
            }
            Output::NotifyDrained(session) => Some(Input::Drained(session)),
            Output::Persist { id, .. } => Some(Input::Persisted { id, result: Ok(()) }),
            Output::SpillWrite { file, .. } if self.disk_full => {
                Some(Input::Spilled { file, result: Err("No space left on device".into()) })
            }
            Output::SpillWrite { file, bytes } => {
                self.file.extend(bytes);
                Some(Input::Spilled { file, result: Ok(None) })
            }
            Output::SpillRead { file, at, len } => {
                let bytes = self.file[at as usize..at as usize + len].to_vec();
                Some(Input::Spilled { file, result: Ok(Some(bytes)) })
            }
            Output::SpillEnd { .. } => {
                self.file.clear();
                None
            }
            _ => None,
        }
    }
}

#[test]
fn spilled_snapshot_uses_little_memory_and_log_follows() {
    let mut s = LengthFirstSync::new();
    // The snapshot begins once the state file records that there is a replica.
    s.step();
    assert!(s.w.node.snapshot_running());
    s.w.ask("SET late 1");
    s.run();
    assert!(s.held <= 1 << 19, "{} bytes of the snapshot in memory", s.held);
    let head = s.sent.iter().position(|&b| b == b'\n' && s.sent[0] == b'$').expect("a length");
    let len: usize = std::str::from_utf8(&s.sent[1..head - 1]).expect("text").parse().expect("a number");
    assert!(len > KEYS * VALUE);
    let body = &s.sent[head + 1..][..len];
    let mut loader = s.w.node.loader(false, s.w.now.wall());
    assert_eq!(loader.feed(body, s.w.now.wall()), Ok(true));
    assert_eq!(loader.finish().expect("complete").keys, KEYS as u64);
    let log = String::from_utf8_lossy(&s.sent[head + 1 + len..]).into_owned();
    assert_eq!(log, "*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n*3\r\n$3\r\nSET\r\n$4\r\nlate\r\n$1\r\n1\r\n");
    assert!(s.file.is_empty(), "the temporary file is removed");
    assert!(!s.w.node.snapshot_running());
}

#[test]
fn full_disk_closes_only_the_replica_link() {
    let mut s = LengthFirstSync::new();
    s.disk_full = true;
    s.run();
    assert!(s.closed && s.sent.is_empty());
    assert!(!s.w.node.snapshot_running());
    let c = s.w.connect();
    assert_eq!(s.w.run(c, "STRLEN k1"), format!(":{VALUE}"));
    assert!(s.w.run(c, "INFO replication").contains("connected_slaves:0\r"));
}

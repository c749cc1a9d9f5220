//! `repl-throttling-enabled`: writers wait for a replica that lags and makes progress, and for no other.

use super::*;

/// The primary sends this many bytes at a time.
const WINDOW: usize = 256 << 10;
const VALUE: usize = 64 << 10;

/// A primary with a limit of 4 MiB, its replica, and clients that write whenever they may.
struct Load {
    w: World,
    link: SessionId,
    /// For each writer, whether it waits, and its number of writes.
    writers: BTreeMap<SessionId, (bool, usize)>,
    is_link_closed: bool,
}

impl Load {
    fn new(enabled: &str) -> Load {
        let mut w = super::replica_links::primary(&["replica", "4mb", "0", "0"]);
        assert_eq!(
            w.ask(&format!("CONFIG SET repl-backlog-size 16kb repl-throttling-enabled {enabled}")),
            "OK"
        );
        let link = w.replica();
        let writers = (0..8).map(|_| (w.connect(), (false, 0))).collect();
        Load { w, link, writers, is_link_closed: false }
    }

    /// Lets 10 ms pass. The writers try to write two windows, and the replica reads one if `reads` is set.
    fn round(&mut self, reads: bool) {
        if reads {
            self.w.step(Input::Drained(self.link));
        }
        self.w.advance_ms(10);
        for output in self.w.outs.drain() {
            match output {
                Output::Resume(id) => self.writers.entry(id).or_default().0 = false,
                Output::Close { session, .. } => self.is_link_closed |= session == self.link,
                _ => {}
            }
        }
        for (id, (waits, count)) in self.writers.iter_mut().filter(|(_, (waits, _))| !waits) {
            *waits = self.w.send(*id, &[b"SET", b"k", &[b'x'; VALUE]]).1 == Next::Wait;
            *count += usize::from(!*waits);
        }
    }

    /// Returns the number of writes of each writer in some rounds.
    fn rounds(&mut self, count: usize, reads: bool) -> Vec<usize> {
        self.writers.values_mut().for_each(|(_, count)| *count = 0);
        (0..count).for_each(|_| self.round(reads));
        self.writers.values().map(|(_, count)| *count).collect()
    }

    fn field(&mut self, name: &str) -> u64 {
        field(&self.w.ask("INFO replication"), name).and_then(|n| n.parse().ok()).expect("a number")
    }
}

#[test]
fn replica_with_half_the_speed_stays_connected_and_writers_share_its_pace() {
    let mut load = Load::new("yes");
    load.rounds(20, true);
    let writes = load.rounds(100, true);
    let share = 100 * WINDOW / VALUE / writes.len();
    assert!(writes.iter().all(|count| count.abs_diff(share) <= 3), "{writes:?}");
    assert!(!load.is_link_closed);
    assert_eq!(load.field("tanist_throttle_active"), 1);
    assert!(load.field("tanist_throttle_ms") >= 1000 && load.field("tanist_throttle_delays") > 100);
}

#[test]
fn without_throttling_that_replica_is_disconnected() {
    let mut load = Load::new("no");
    assert_eq!(load.rounds(30, true), [30; 8]);
    assert!(load.is_link_closed);
}

#[test]
fn replica_without_progress_delays_no_write() {
    let mut load = Load::new("yes");
    assert_eq!(load.rounds(20, false), [20; 8]);
    assert!(load.is_link_closed && load.field("tanist_throttle_ms") == 0);
}

#[test]
fn only_writes_of_clients_wait_and_only_while_the_replica_makes_progress() {
    let ends: [fn(&mut Load); 3] = [
        |load| load.w.advance_ms(500),
        |load| load.w.step(Input::Closed(load.link)),
        |load| drop(load.w.ask("CONFIG SET repl-throttling-enabled no")),
    ];
    for end in ends {
        let mut load = Load::new("yes");
        load.rounds(20, true);
        load.rounds(3, false);
        assert_eq!(load.field("tanist_throttle_clients"), 8);
        let w = &mut load.w;
        let (client, sentinel) = (w.connect(), w.connect());
        w.assert_replies(
            client,
            &[("EXISTS k", ":1"), ("CONFIG SET hz 10", "OK"), ("MULTI", "OK"), ("DEL k", "QUEUED")],
        );
        assert_eq!(w.raw(client, &encode(&["EXEC"])).1, Next::Wait);
        w.step(Input::Closed(client));
        w.run(sentinel, "CLIENT SETNAME sentinel-1-cmd");
        assert_eq!(w.run(sentinel, "PUBLISH __sentinel__:hello x"), ":0");
        end(&mut load);
        assert_eq!(load.rounds(1, false), [1; 8]);
        assert_eq!(load.field("tanist_throttle_active"), 0);
    }
}

#[test]
fn short_commands_that_log_much_take_turns_of_that_size() {
    let mut load = Load::new("yes");
    load.rounds(20, true);
    load.rounds(3, false);
    let script = "redis.call('SET', 'k', string.rep('x', 512 * 1024))";
    let mut waiting: BTreeMap<SessionId, bool> = load.writers.keys().map(|id| (*id, true)).collect();
    waiting.extend((0..20).map(|_| (load.w.connect(), false)));
    for _ in 0..60 {
        load.w.step(Input::Drained(load.link));
        load.w.advance_ms(10);
        for output in load.w.outs.drain() {
            match output {
                Output::Resume(id) => _ = waiting.insert(id, false),
                Output::Close { session, .. } => assert_ne!(session, load.link),
                _ => {}
            }
        }
        for (id, waits) in waiting.iter_mut().filter(|(_, waits)| !**waits) {
            *waits = load.w.send(*id, &[b"EVAL", script.as_bytes(), b"0"]).1 == Next::Wait;
        }
    }
}

#[test]
fn writer_that_waits_for_its_turn_outlasts_the_end_of_its_input_unlike_a_blocked_one() {
    let mut load = Load::new("yes");
    let blocked = load.w.connect();
    load.w.replies(blocked, "BLPOP list 0");
    load.rounds(20, true);
    load.rounds(3, false);
    assert!(load.writers.keys().all(|id| load.w.node.continues_soon(*id)));
    assert!(!load.w.node.continues_soon(blocked));
}

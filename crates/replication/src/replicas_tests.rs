//! Tests of the primary's side: resyncs, shared snapshots, acknowledgements, limits and timeouts.

use super::*;
use crate::Lineage;
use crate::backlog::BacklogConfig;
use crate::replica_info::{Dialect, SnapshotNeeds};
use crate::transfer::Spill;
use crate::wire::parse_psync_reply;
use tanist_resp::Args;
use tanist_types::Rng;
use tanist_types::{ByteLen, Epoch, ReplId};

const EXPIRING: SnapshotNeeds = SnapshotNeeds { expiring_fields: true, stream_extras: false, of_redis: None };
const A: LinkId = LinkId(1);
const B: LinkId = LinkId(2);

struct Fixture {
    replicas: Replicas,
    backlog: Backlog,
    lineage: Lineage,
    rng: Rng,
}

fn at(millis: u64) -> Mono {
    Mono::from_millis(millis)
}

impl Fixture {
    fn new() -> Fixture {
        let mut rng = Rng::from_seed(1);
        let config =
            BacklogConfig { size: ByteLen(1), slow_replica_max: ByteLen(200_000), ttl: Duration::ZERO };
        let mut backlog = Backlog::new(config, LogPos(0));
        backlog.activate();
        backlog.append(b"0123456789");
        let lineage = Lineage::new(ReplId::random(&mut rng), Epoch(3), LogPos(0));
        Fixture { replicas: Replicas::new(ReplicasConfig::default()), backlog, lineage, rng }
    }

    fn replconf(&mut self, id: LinkId, words: &str) {
        let words: Vec<&[u8]> = words.split(' ').map(str::as_bytes).collect();
        let link = self.replicas.link(id, "10.0.0.1", at(0));
        link.info.replconf(Args::from_slices(&words)).expect("valid REPLCONF");
    }

    fn psync(&mut self, id: LinkId, request: PsyncRequest, now: Mono) -> (SyncDecision, Vec<u8>) {
        let mut out = Vec::new();
        let log = Served {
            forks_after: None,
            identity: None,
            sender: crate::Sender::Primary,
            node: tanist_types::NodeId::from_bytes([7; 20]),
            epoch: Epoch(3),
            lineage: &self.lineage,
            backlog: &self.backlog,
        };
        let request = SyncRequest { request, plain: false };
        (self.replicas.psync(id, request, log, now, &mut out), out)
    }

    fn from(&self, pos: u64) -> PsyncRequest {
        PsyncRequest::From { id: self.lineage.current().id, pos: LogPos(pos) }
    }

    fn begin(&mut self) -> Vec<(LinkId, Vec<u8>)> {
        let log = Served {
            forks_after: None,
            identity: None,
            sender: crate::Sender::Primary,
            node: tanist_types::NodeId::from_bytes([7; 20]),
            epoch: Epoch(3),
            lineage: &self.lineage,
            backlog: &self.backlog,
        };
        self.replicas.begin_snapshot(log, EXPIRING, &mut self.rng).1
    }

    fn fill_output(&mut self, id: LinkId) -> Result<String, Fault> {
        let mut out = Vec::new();
        self.replicas.fill_output(id, &self.backlog, 1 << 20, at(100), &mut out)?;
        Ok(String::from_utf8_lossy(&out).into_owned())
    }

    fn ack(&mut self, id: LinkId, pos: u64) -> Result<(), Fault> {
        let ack = Ack { applied: LogPos(pos), ..Ack::default() };
        self.replicas.ack(id, ack, &self.backlog, at(200))
    }

    fn acked(&self, id: LinkId) -> u64 {
        self.replicas.get(id).map_or(0, |l| l.acked().received.0)
    }
}

#[test]
fn replica_with_log_prefix_gets_a_partial_resync() {
    let mut w = Fixture::new();
    w.replconf(A, "REPLCONF capa psync2 capa tanist");
    let (attached, line) = w.psync(A, w.from(4), at(0));
    assert_eq!(attached, SyncDecision::Partial);
    let primary = Some(PrimaryState {
        identity: None,
        sender: crate::Sender::Primary,
        node: tanist_types::NodeId::from_bytes([7; 20]),
        epoch: Epoch(3),
        end: LogPos(10),
    });
    let id = Some(w.lineage.current().id);
    assert_eq!(parse_psync_reply(line.trim_ascii_end()), wire::PsyncReply::Continue { id, primary });
    assert_eq!(w.fill_output(A), Ok("456789".into()));
    w.backlog.append(b"ab");
    assert_eq!(w.fill_output(A), Ok("ab".into()));
    assert_eq!(w.fill_output(A), Ok(String::new()));
}

#[test]
fn full_resync_states_its_reason() {
    let mut w = Fixture::new();
    let other = PsyncRequest::From { id: ReplId::random(&mut w.rng), pos: LogPos(4) };
    assert_eq!(w.psync(A, other, at(0)).0, SyncDecision::Full(Some(FullSyncReason::UnknownHistory)));
    assert_eq!(w.psync(A, w.from(11), at(0)).0, SyncDecision::Full(Some(FullSyncReason::Diverged)));
    assert_eq!(w.psync(A, PsyncRequest::Full, at(0)).0, SyncDecision::Full(None));
    w.backlog.append(&[0; 200_000]);
    w.backlog.trim(None, None);
    assert_eq!(w.psync(A, w.from(4), at(0)).0, SyncDecision::Full(Some(FullSyncReason::BacklogGone)));
}

/// R1 on the primary's side.
#[test]
fn replica_with_later_epoch_is_rejected() {
    let mut w = Fixture::new();
    w.replconf(A, "REPLCONF tanist-pos 4 3");
    assert_eq!(w.psync(A, w.from(4), at(0)), (SyncDecision::Fenced, b"-FENCED 4\r\n".to_vec()));
    w.replconf(B, "REPLCONF tanist-pos 3 3");
    assert_eq!(w.psync(B, w.from(4), at(0)).0, SyncDecision::Partial);
}

/// R3: an earlier acknowledgement only shows that the replica is alive.
#[test]
fn acknowledgements_count_only_when_online() {
    let mut w = Fixture::new();
    w.replconf(A, "REPLCONF capa eof");
    w.psync(A, PsyncRequest::Full, at(0));
    assert_eq!((w.ack(A, 9), w.acked(A)), (Ok(()), 0));
    w.begin();
    assert_eq!((w.ack(A, 9), w.acked(A)), (Ok(()), 0));
    w.replicas.feed_snapshot(b"snapshot");
    w.replicas.complete_snapshot();
    w.fill_output(A).unwrap();
    w.backlog.append(b"later");
    assert_eq!(
        w.fill_output(A),
        Ok(String::new()),
        "no log entries before the replica has loaded the snapshot"
    );
    assert_eq!((w.ack(A, 10), w.acked(A)), (Ok(()), 10));
    assert_eq!(w.fill_output(A), Ok("later".into()));
}

/// I-RL2: a replica cannot have bytes that were never sent.
#[test]
fn acknowledging_unsent_bytes_closes_the_link() {
    let mut w = Fixture::new();
    w.psync(A, w.from(4), at(0));
    assert_eq!(w.ack(A, 5), Err(Fault::AckAhead));
    w.fill_output(A).unwrap();
    assert_eq!(w.ack(A, 10), Ok(()));
    assert_eq!(w.ack(A, 11), Err(Fault::AckAhead));
}

#[test]
fn late_replica_waits_for_the_next_snapshot() {
    let mut w = Fixture::new();
    for id in [A, B] {
        w.replconf(id, "REPLCONF capa eof");
        w.psync(id, PsyncRequest::Full, at(1000 * id.0));
    }
    assert_eq!(w.replicas.snapshot_due(), Some(at(6000)), "five seconds after the first");
    let first_bytes = w.begin();
    assert_eq!(first_bytes.iter().map(|o| o.0).collect::<Vec<_>>(), [A, B]);
    assert!(first_bytes[0].1.starts_with(b"+FULLRESYNC ") && first_bytes[0].1.ends_with(b" 10\r\n"));
    let late = LinkId(3);
    w.replconf(late, "REPLCONF capa eof");
    w.psync(late, PsyncRequest::Full, at(7000));
    assert_eq!(w.replicas.snapshot_due(), None, "one at a time");
    w.replicas.feed_snapshot(b"data");
    w.replicas.complete_snapshot();
    let (a, b) = (w.fill_output(A).unwrap(), w.fill_output(B).unwrap());
    assert_eq!(a, b);
    let mark = a.strip_prefix("$EOF:").expect("a mark")[..40].to_owned();
    assert_eq!(a, format!("$EOF:{mark}\r\ndata{mark}"));
    assert!(w.replicas.end_snapshot_if_unread());
    assert_eq!(w.fill_output(late), Ok(String::new()));
    assert_eq!(w.replicas.snapshot_due(), Some(at(12_000)));
}

#[test]
fn replica_without_eof_capability_gets_the_length() {
    let mut w = Fixture::new();
    w.psync(A, PsyncRequest::Full, at(0));
    w.begin();
    w.replicas.feed_snapshot(&[b'x'; 100_000]);
    assert_eq!(
        w.replicas.snapshot_needs_data(),
        Some(true),
        "the length is sent first, so the whole snapshot is needed"
    );
    assert_eq!((w.fill_output(A), w.replicas.spill()), (Ok(String::new()), None));
    w.replicas.complete_snapshot();
    assert_eq!(w.replicas.spill(), None, "a small snapshot needs no file");
    assert!(w.fill_output(A).unwrap().starts_with("$100000\r\nxxx"));
    w.backlog.append(b"log");
    assert_eq!(w.fill_output(A), Ok("log".into()), "the log follows at once");
}

#[test]
fn slow_replica_pauses_the_snapshot_producer() {
    let mut w = Fixture::new();
    w.replconf(A, "REPLCONF capa eof");
    w.psync(A, PsyncRequest::Full, at(0));
    w.begin();
    assert_eq!(w.replicas.snapshot_needs_data(), Some(true));
    w.replicas.feed_snapshot(&[0; 2 << 20]);
    assert_eq!(w.replicas.snapshot_needs_data(), Some(false));
    w.fill_output(A).unwrap();
    w.fill_output(A).unwrap();
    assert_eq!(w.replicas.snapshot_needs_data(), Some(true));
    w.replicas.remove(A);
    assert!(w.replicas.end_snapshot_if_unread());
    assert_eq!(w.replicas.snapshot_needs_data(), None);
}

#[test]
fn replica_behind_the_backlog_is_disconnected() {
    let mut w = Fixture::new();
    w.psync(A, w.from(4), at(0));
    for _ in 0..10 {
        w.backlog.append(&[1; 60_000]);
        w.backlog.trim(w.replicas.slowest(), None);
    }
    assert_eq!(w.fill_output(A), Err(Fault::Overrun));
}

#[test]
fn tick_returns_due_keepalives_pings_and_timeouts() {
    let mut w = Fixture::new();
    w.psync(A, w.from(10), at(0));
    w.psync(B, PsyncRequest::Full, at(0));
    assert_eq!(w.replicas.tick(at(500), true), []);
    assert_eq!(w.replicas.tick(at(1000), true), [ReplicaAction::Keepalive(B)]);
    assert_eq!(w.replicas.tick(at(1500), false), []);
    let due = w.replicas.tick(at(10_500), true);
    assert_eq!(due, [ReplicaAction::Keepalive(B), ReplicaAction::Ping]);
    w.ack(A, 10).unwrap();
    let due = w.replicas.tick(at(60_199), false);
    assert_eq!(due, [ReplicaAction::Keepalive(B)], "last seen at 200 ms, timeout 60 s");
    assert_eq!(w.replicas.tick(at(60_200), false), [ReplicaAction::Drop(A, Fault::Timeout)]);
}

#[test]
fn snapshot_version_suits_all_its_replicas() {
    let mut w = Fixture::new();
    w.replconf(A, "REPLCONF capa tanist");
    w.psync(A, PsyncRequest::Full, at(0));
    assert!(w.replicas.snapshot_reads_11());
    w.replconf(B, "REPLCONF capa eof");
    w.psync(B, PsyncRequest::Full, at(0));
    assert!(!w.replicas.snapshot_reads_11());
}

/// A shared snapshot would lose the expiry of fields for one replica, or be unreadable for the other.
#[test]
fn replicas_with_field_expiry_get_their_own_snapshot() {
    let mut w = Fixture::new();
    w.replconf(A, "REPLCONF capa eof version 9.0.0");
    w.psync(A, PsyncRequest::Full, at(0));
    w.replconf(B, "REPLCONF capa eof");
    w.psync(B, PsyncRequest::Full, at(0));
    let started = |w: &mut Fixture| w.begin().iter().map(|(id, _)| *id).collect::<Vec<_>>();
    assert_eq!(w.replicas.snapshot_dialect(EXPIRING), Dialect::Valkey);
    assert_eq!(started(&mut w), [A]);
    assert_eq!(w.replicas.snapshot_dialect(EXPIRING), Dialect::Common);
    assert_eq!(started(&mut w), [B]);
}

#[test]
fn each_replica_gets_the_dialect_that_has_most_of_the_data() {
    use Dialect::{Common, EarlyRedis, Redis, Valkey};
    let extras = SnapshotNeeds { stream_extras: true, ..EXPIRING };
    let all = [SnapshotNeeds::default(), EXPIRING, extras, SnapshotNeeds { of_redis: Some(Redis), ..extras }];
    for (options, expected) in [
        ("capa eof", [Common, Common, Common, Redis]),
        ("capa rdb-channel-repl", [Common, EarlyRedis, EarlyRedis, Redis]),
        ("version 9.1.0", [Common, Valkey, Valkey, Valkey]),
        ("capa tanist", [Common, Valkey, Redis, Redis]),
        ("rdb-only 1", [Common, Valkey, Redis, Redis]),
    ] {
        let mut w = Fixture::new();
        w.replconf(A, &format!("REPLCONF {options}"));
        w.psync(A, PsyncRequest::Full, at(0));
        assert_eq!(all.map(|needs| w.replicas.snapshot_dialect(needs)), expected, "{options}");
    }
}

#[test]
fn replica_above_its_output_limit_is_too_slow() {
    let mut w = Fixture::new();
    let limit = WaitingLimit { hard: 1000, soft: 100, soft_time: Duration::from_secs(5) };
    w.replicas.configure(ReplicasConfig { limit, ..ReplicasConfig::default() });
    w.replconf(A, "REPLCONF capa psync2");
    w.psync(A, w.from(4), at(0));
    let slow = |w: &mut Fixture, millis| w.replicas.too_slow(w.backlog.end(), at(millis));
    w.backlog.append(&[b'x'; 93]);
    assert!(slow(&mut w, 0).is_empty(), "99 bytes are pending");
    w.backlog.append(b"x");
    assert!(slow(&mut w, 1000).is_empty());
    assert_eq!(w.replicas.next_deadline(false), at(6000));
    assert!(slow(&mut w, 5999).is_empty());
    assert_eq!(slow(&mut w, 6000), [A]);
    // Passing bytes to the shell is not enough.
    w.fill_output(A).expect("bytes are available");
    w.replicas.note_unsent(A, 100);
    assert_eq!(slow(&mut w, 6000), [A]);
    w.replicas.note_unsent(A, 0);
    assert!(slow(&mut w, 6001).is_empty());
    w.backlog.append(&[b'x'; 999]);
    assert!(slow(&mut w, 7000).is_empty());
    w.backlog.append(b"x");
    assert_eq!(slow(&mut w, 7000), [A], "the hard limit applies at once");
}

#[test]
fn only_log_bytes_count_for_a_loading_replica() {
    let mut w = Fixture::new();
    let limit = WaitingLimit { hard: 1000, soft: 0, soft_time: Duration::ZERO };
    w.replicas.configure(ReplicasConfig { limit, ..ReplicasConfig::default() });
    w.replconf(A, "REPLCONF capa eof");
    w.psync(A, PsyncRequest::Full, at(0));
    w.begin();
    w.replicas.feed_snapshot(&[b's'; 5000]);
    w.replicas.note_unsent(A, 5000);
    assert!(w.replicas.too_slow(w.backlog.end(), at(0)).is_empty());
    w.backlog.append(&[b'x'; 1000]);
    assert_eq!(w.replicas.too_slow(w.backlog.end(), at(0)), [A]);
}

#[test]
fn snapshot_of_unknown_length_is_spilled_to_a_file() {
    const ALL: usize = 5 << 20;
    let mut w = Fixture::new();
    w.psync(A, PsyncRequest::Full, at(0));
    w.begin();
    let (mut file, mut sent, mut produced, mut held) = (Vec::new(), String::new(), 0, 0);
    while sent.len() < ALL + 10 {
        if w.replicas.snapshot_needs_data() == Some(true) {
            let piece: Vec<u8> =
                (produced..produced + (64 << 10)).map(|i| b'a' + (i / 1000 % 26) as u8).collect();
            produced += piece.len();
            w.replicas.feed_snapshot(&piece);
            if produced == ALL {
                w.replicas.complete_snapshot();
            }
        }
        held = held.max(w.replicas.held());
        match w.replicas.spill() {
            Some(Spill::Write { first, bytes }) => {
                assert_eq!(first, file.is_empty());
                assert!(sent.is_empty(), "nothing is sent before the length is known");
                file.extend(bytes);
                w.replicas.spilled();
            }
            Some(Spill::Read { at, len }) => w.replicas.read_back(&file[at as usize..][..len]),
            None => {}
        }
        let mut out = Vec::new();
        w.replicas.fill_output(A, &w.backlog, 64 << 10, at(0), &mut out).expect("bytes are available");
        sent.push_str(std::str::from_utf8(&out).expect("letters"));
    }
    let body = sent.strip_prefix("$5242880\r\n").expect("the length");
    assert!(body.bytes().enumerate().all(|(i, b)| b == b'a' + (i / 1000 % 26) as u8));
    assert_eq!((body.len(), file.len()), (ALL, ALL));
    assert!(held <= 1 << 19, "{held} bytes at once of {ALL}");
    assert_eq!(w.replicas.get(A).and_then(ReplicaLink::phase), Some(LinkPhase::Online));
}

/// `redis-cli --replica` sends no acknowledgements.
#[test]
fn sync_clients_need_not_acknowledge() {
    let mut w = Fixture::new();
    for (id, plain) in [(A, true), (B, false)] {
        w.replconf(id, "REPLCONF capa eof");
        let log = Served {
            forks_after: None,
            identity: None,
            sender: crate::Sender::Primary,
            node: tanist_types::NodeId::from_bytes([7; 20]),
            epoch: Epoch(3),
            lineage: &w.lineage,
            backlog: &w.backlog,
        };
        let request = SyncRequest { request: PsyncRequest::Full, plain };
        w.replicas.psync(id, request, log, at(0), &mut Vec::new());
    }
    w.begin();
    w.replicas.feed_snapshot(b"snapshot");
    w.replicas.complete_snapshot();
    for id in [A, B] {
        w.fill_output(id).unwrap();
        w.ack(id, 0).unwrap();
    }
    let timeout = ReplicasConfig::default().timeout;
    assert_eq!(w.replicas.next_deadline(false), at(200) + timeout);
    assert_eq!(w.replicas.tick(at(200) + timeout, false), [ReplicaAction::Drop(B, Fault::Timeout)]);
    w.replicas.remove(B);
    assert_eq!(w.replicas.next_deadline(false), Mono::NEVER);
}

#[test]
fn stalled_replica_does_not_delay_the_others() {
    const PIECE: usize = 64 << 10;
    let mut w = Fixture::new();
    for id in [A, B] {
        w.replconf(id, "REPLCONF capa eof");
        w.psync(id, PsyncRequest::Full, at(0));
    }
    w.begin();
    w.fill_output(B).unwrap();
    let mut fed = 0;
    while w.replicas.snapshot_needs_data() == Some(true) {
        w.replicas.feed_snapshot(&[0; PIECE]);
        fed += PIECE;
        w.fill_output(A).unwrap();
        assert!(fed <= 100 << 20, "the memory for a stalled link is bounded");
    }
    assert!(fed >= 64 << 20, "A got only {fed} bytes");
    // The buffer is full: A now waits for B, until B times out.
    assert_eq!(w.replicas.next_deadline(false), at(5100));
    assert_eq!(w.replicas.tick(at(5100), false), [ReplicaAction::Drop(B, Fault::Overrun)]);
    w.replicas.remove(B);
    w.fill_output(A).unwrap();
    assert_eq!(w.replicas.snapshot_needs_data(), Some(true));
    assert_eq!(w.replicas.next_deadline(false), Mono::NEVER, "A has read everything");
}

#[test]
fn shorter_ping_period_applies_at_once() {
    let mut w = Fixture::new();
    w.psync(A, w.from(10), at(0));
    assert_eq!(w.replicas.tick(at(0), true), []);
    assert_eq!(w.replicas.next_deadline(true), at(10_000));
    let config = ReplicasConfig { ping_period: Duration::from_secs(1), ..ReplicasConfig::default() };
    w.replicas.configure(config);
    assert_eq!(w.replicas.next_deadline(true), at(1000));
    assert_eq!(w.replicas.tick(at(1500), true), [ReplicaAction::Ping]);
    assert_eq!(w.replicas.next_deadline(true), at(2500));
}

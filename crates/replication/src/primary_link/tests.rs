//! Tests of the replica's side with replies of Redis, Valkey and Tanist primaries.

use super::*;
use crate::election::Consistency;
use tanist_types::{BootCount, LogPos, NodeId, ReplId, Rng, RunId};

const NOW: Mono = Mono::from_millis(5000);

fn id() -> ReplId {
    ReplId::random(&mut Rng::from_seed(1))
}

fn handshake(password: &str) -> Handshake {
    let mut rng = Rng::from_seed(2);
    Handshake {
        consistency: Consistency::Exact,
        removals: Default::default(),
        observer: None,
        has_priority_zero: false,
        compression: None,
        user: String::new(),
        password: password.into(),
        port: 7001,
        announce_ip: Some("10.0.0.9".into()),
        version: "7.2.4".into(),
        group: Some("g".into()),
        node: NodeId::random(&mut rng),
        run: RunId::random(&mut rng),
        boot: BootCount(3),
        epochs: (Epoch(5), Epoch(4)),
        request: PsyncRequest::From { id: id(), pos: LogPos(10) },
        restore: false,
        preconditions: Default::default(),
    }
}

/// A link that has sent the handshake, and the number of expected replies before `PSYNC`.
fn after_handshake(password: &str) -> (PrimaryLink, usize) {
    let mut link = PrimaryLink::new(Duration::from_secs(60), NOW);
    assert_eq!(link.tick(NOW), Some(LinkAction::Connect));
    let hello = link.connected(&handshake(password), NOW);
    let text = String::from_utf8_lossy(&hello).into_owned();
    assert!(!text.contains("PSYNC"), "Redis refuses it while replies are pending");
    for word in ["listening-port", "7001", "ip-address", "10.0.0.9", "psync2", "tanist-id", "tanist-pos"] {
        assert!(text.contains(word), "{word}");
    }
    (link, text.matches('*').count())
}

fn feed(link: &mut PrimaryLink, bytes: &[u8]) -> Vec<String> {
    let mut incoming = Vec::new();
    link.receive(bytes, NOW, &mut incoming);
    incoming.iter().map(|i| format!("{i:?}")).collect()
}

/// A link that has sent `PSYNC`.
fn after_psync() -> PrimaryLink {
    let (mut link, replies) = after_handshake("");
    let bytes =
        [b"+PONG\r\n".to_vec(), b"-ERR Unrecognized REPLCONF option\r\n".repeat(replies - 1)].concat();
    let incoming = feed(&mut link, &bytes);
    assert!(incoming.len() == 1 && incoming[0].starts_with("Send("), "{incoming:?}");
    link
}

fn fails(incoming: &[String], with: &str) {
    assert!(incoming.last().is_some_and(|i| i.starts_with("Failed") && i.contains(with)), "{incoming:?}");
}

#[test]
fn unknown_replconf_options_are_tolerated() {
    let mut link = after_psync();
    let incoming = feed(&mut link, format!("\n\n+CONTINUE {}\r\nlog", id()).as_bytes());
    assert!(incoming[0].starts_with("Continue"), "{incoming:?}");
    assert_eq!(incoming[1], format!("Stream({:?})", b"log"));
    assert!(link.is_streaming());
}

#[test]
fn primary_before_0_3_0_is_refused_before_psync() {
    let (mut link, replies) = after_handshake("");
    let incoming = feed(&mut link, &b"+OK\r\n".repeat(replies));
    assert_eq!(incoming, ["Failed(TooOld)"]);
}

#[test]
fn r3_no_acknowledgement_before_the_node_has_attached() {
    let mut link = after_psync();
    feed(&mut link, format!("+CONTINUE {} tanist 5 10 primary {0}\r\n", id()).as_bytes());
    let ack = Ack { applied: LogPos(10), ..Ack::default() };
    let mut out = Vec::new();
    assert!(!link.ack(ack, NOW, &mut out) && out.is_empty());
    link.attached();
    assert!(link.ack(ack, NOW, &mut out) && !out.is_empty());
    link.closed(NOW);
    assert!(!link.ack(ack, NOW, &mut out), "nor on the next link");
}

#[test]
fn wrong_password_fails_at_once_and_missing_one_at_psync() {
    let (mut link, _) = after_handshake("secret");
    fails(&feed(&mut link, b"-WRONGPASS invalid\r\n"), "Auth(\"-WRONGPASS invalid\")");
    let (mut link, _) = after_handshake("");
    assert!(feed(&mut link, b"-NOAUTH Authentication required.\r\n").is_empty(), "PSYNC fails later");
}

#[test]
fn psync_errors_are_distinguished() {
    for (line, what) in [
        ("-NOMASTERLINK Can't SYNC while not connected with my master", "NotNow"),
        ("-LOADING", "NotNow"),
        ("-FENCED 9", "Fenced(E9)"),
        ("-NOAUTH Authentication required.", "Refused"),
        ("+WHAT", "Refused"),
    ] {
        fails(&feed(&mut after_psync(), format!("{line}\r\n").as_bytes()), what);
    }
}

#[test]
fn primary_without_psync_gets_sync() {
    let ack = Ack { applied: LogPos(10), ..Ack::default() };
    for (head, end, acknowledges) in [("$4", "", false), ("$EOF:", "m", true)] {
        let mut link = after_psync();
        let incoming = feed(&mut link, b"-ERR unknown command 'PSYNC'\r\n");
        assert!(incoming[0].starts_with("PlainSync("), "{incoming:?}");
        assert_eq!(incoming[1], format!("Send({:?})", b"SYNC\r\n"));
        let mark = end.repeat(40);
        let incoming = feed(&mut link, format!("\n{head}{mark}\r\nsnap{mark}").as_bytes());
        assert_eq!(incoming.last().map(String::as_str), Some("SnapshotEnd"));
        link.attached();
        assert!(link.loaded(NOW).is_empty());
        assert_eq!(link.ack(ack, NOW, &mut Vec::new()), acknowledges, "{head}");
    }
    let mut link = after_psync();
    feed(&mut link, b"-ERR unknown command 'PSYNC'\r\n");
    fails(&feed(&mut link, b"-ERR unknown command 'SYNC'\r\n"), "Refused");
}

/// `SYNC` cannot request a take-over.
#[test]
fn failover_does_not_fall_back_to_sync() {
    let mut link = PrimaryLink::new(Duration::from_secs(60), NOW);
    let request = PsyncRequest::TakeOver { id: id(), pos: LogPos(10) };
    let hello = link.connected(&Handshake { request, ..handshake("") }, NOW);
    let replies = String::from_utf8_lossy(&hello).matches('*').count();
    feed(&mut link, &format!("+{}\r\n", crate::FEATURES).repeat(replies).into_bytes());
    fails(&feed(&mut link, b"-ERR PSYNC FAILOVER replid must match my replid.\r\n"), "Refused");
}

#[test]
fn end_mark_is_found_across_pieces() {
    let mark = [b'm'; 40];
    let snapshot: Vec<u8> = (0..500u32).flat_map(u32::to_le_bytes).collect();
    let head = [format!("+FULLRESYNC {} 77\r\n\n$EOF:", id()).as_bytes(), &mark, b"\r\n"].concat();
    for piece in [1, 3, 39, 40, 41, 1000, 5000] {
        let mut link = after_psync();
        let bytes = [&head[..], &snapshot, &mark].concat();
        let (mut got, mut over) = (Vec::new(), false);
        for bytes in bytes.chunks(piece) {
            let mut incoming = Vec::new();
            link.receive(bytes, NOW, &mut incoming);
            for item in incoming {
                match item {
                    Incoming::Snapshot(bytes) => got.extend_from_slice(&bytes),
                    Incoming::SnapshotEnd => over = true,
                    Incoming::FullSync { pos, .. } => assert_eq!(pos, LogPos(77)),
                    Incoming::SnapshotSize(size) => assert_eq!(size, None),
                    other => panic!("{other:?}"),
                }
            }
        }
        assert!(over && got == snapshot, "pieces of {piece}: {} bytes", got.len());
    }
}

#[test]
fn log_received_during_the_load_is_returned_after_it() {
    let mut link = after_psync();
    let incoming = feed(&mut link, format!("+FULLRESYNC {} 5\r\n$4\r\nsnaplog1", id()).as_bytes());
    assert_eq!(incoming.last().map(String::as_str), Some("SnapshotEnd"));
    assert!(feed(&mut link, b"log2").is_empty());
    assert_eq!(link.tick(NOW + LOAD_KEEPALIVE), Some(LinkAction::Send(b"\n".to_vec())));
    assert_eq!(link.loaded(NOW), b"log1log2");
    assert!(link.is_streaming());
}

#[test]
fn invalid_data_fails_the_link() {
    fails(&feed(&mut after_psync(), &[b'x'; MAX_LINE + 1]), "line without an end");
    for head in ["$0\r\n", "hello\r\n", "$-5\r\n", "$EOF:short\r\n"] {
        let mut link = after_psync();
        feed(&mut link, format!("+FULLRESYNC {} 5\r\n", id()).as_bytes());
        fails(&feed(&mut link, head.as_bytes()), "without a length");
    }
}

#[test]
fn retry_pauses_grow_up_to_a_second() {
    let mut link = PrimaryLink::new(Duration::from_secs(60), NOW);
    let mut pauses = Vec::new();
    for _ in 0..9 {
        link.tick(link.next_deadline());
        link.closed(NOW);
        pauses.push(link.next_deadline().since(NOW).as_millis());
    }
    assert_eq!(pauses, [0, 20, 40, 80, 160, 320, 640, 1000, 1000]);
}

#[test]
fn silent_primary_times_out() {
    let mut link = after_psync();
    let late = NOW + Duration::from_secs(60);
    assert_eq!(link.tick(late - Duration::from_millis(1)), None);
    assert_eq!(link.tick(late), Some(LinkAction::Failed(LinkFault::Timeout)));
}

#[test]
fn paused_link_does_not_time_out() {
    let mut link = after_psync();
    let late = NOW + Duration::from_secs(100);
    link.pause(true, NOW);
    assert_eq!((link.next_deadline(), link.tick(late)), (Mono::NEVER, None));
    link.pause(false, late);
    assert_eq!(link.next_deadline(), late + Duration::from_secs(60));
}

//! The gate alone: positions go in, and outputs come out.

use super::positions::{Guarantee, Rule};
use super::{BatchReply, Commit, Positions, Room};
use crate::clients::Clients;
use crate::clients::session::{Session, SessionId};
use crate::input::Stopped;
use crate::input::{Next, Peer};
use crate::output::{Output, Outputs};
use tanist_config::ServerConfig;
use tanist_types::{LogPos, Mono, Now};

/// A gate with one client.
struct Bench {
    commit: Commit,
    clients: Clients,
    session: SessionId,
}

/// The log ends at `end`, and the guarantee holds up to `up_to`.
fn at(guarantee: Guarantee, end: u64, up_to: u64) -> Positions {
    let up_to = LogPos(up_to);
    let rule = Rule { guarantee, up_to, received: up_to, is_stalled: false, has_unlogged: false };
    Positions { end: LogPos(end), rule: Some(rule) }
}

impl Bench {
    fn new() -> Bench {
        let mut clients = Clients::new(&ServerConfig::of_redis());
        let (session, user) = (clients.sessions.next_id(), clients.users.default().clone());
        let peer = Peer { addr: "a:1".into(), laddr: "b:2".into(), unix: false, local: true, fd: 8 };
        clients.sessions.insert(Session::new(session, peer, Now { mono: Mono::ZERO, wall_us: 0 }, user));
        Bench { commit: Commit::default(), clients, session }
    }

    /// Passes a reply to the gate. Returns whether it may leave at once.
    fn reply(&mut self, at: Positions, text: &str) -> bool {
        let mut out = text.as_bytes().to_vec();
        let reply = BatchReply {
            session: self.session,
            out: &mut out,
            begin: 0,
            next: Next::Continue,
            has_written: true,
        };
        self.commit.hold_reply(at, reply, &mut self.clients, Mono::ZERO, &Stopped(Mono::ZERO));
        !out.is_empty()
    }

    /// Ends a step. Returns what the client gets.
    fn step(&mut self, at: Positions) -> Vec<String> {
        let mut outs = Outputs::new();
        self.commit.gate_outputs(at, &mut self.clients.sessions, 0, Mono::ZERO, &mut outs);
        let text = |output| match output {
            Output::Send { bytes, .. } => String::from_utf8_lossy(&bytes).into_owned(),
            _ => "closed".to_owned(),
        };
        outs.drain().map(text).collect()
    }
}

#[test]
fn replies_leave_in_order_when_their_entries_are_durable() {
    let mut b = Bench::new();
    assert!(b.reply(at(Guarantee::Durable, 10, 10), "durable"));
    assert!(!b.reply(at(Guarantee::Durable, 20, 10), "first"));
    assert!(!b.reply(at(Guarantee::Durable, 30, 10), "second"));
    assert_eq!(b.step(at(Guarantee::Durable, 30, 19)), [""; 0]);
    assert_eq!(b.step(at(Guarantee::Durable, 30, 20)), ["first"]);
    assert_eq!(b.step(at(Guarantee::Durable, 30, 30)), ["second"]);
}

#[test]
fn read_of_committed_data_waits_until_a_majority_has_a_later_entry() {
    let mut b = Bench::new();
    b.commit.recent_changes.logged(&mut b.clients.changed_keys, LogPos(10));
    assert!(b.reply(at(Guarantee::Majority, 10, 10), "PONG"));
    b.commit.observe(LogPos(10));
    assert!(!b.reply(at(Guarantee::Majority, 10, 10), "value"));
    assert_eq!(b.step(at(Guarantee::Majority, 10, 10)), [""; 0]);
    b.commit.confirm_with(LogPos(20), true);
    assert!(!b.commit.may_request_confirmation(LogPos(10)));
    assert_eq!(b.step(at(Guarantee::Majority, 20, 20)), ["value"]);
}

#[test]
fn held_reply_is_never_sent_if_its_guarantee_ends() {
    let mut b = Bench::new();
    assert!(!b.reply(at(Guarantee::OnlyMember, 20, 10), "OK"));
    assert_eq!(b.step(at(Guarantee::OnlyMember, 20, 10)), [""; 0]);
    b.commit.close_held_sessions();
    assert_eq!(b.step(Positions { end: LogPos(20), rule: None }), ["closed"]);
}

#[test]
fn only_member_holds_no_reply_to_a_sentinel() {
    let mut b = Bench::new();
    b.clients.sessions.get_mut(b.session).expect("the session").sentinel = true;
    assert!(b.reply(at(Guarantee::OnlyMember, 20, 10), "PONG"));
}

#[test]
fn new_primary_requests_confirmations_although_its_former_log_was_longer() {
    let mut commit = Commit::default();
    commit.confirm_with(LogPos(1000), true);
    assert!(!commit.may_request_confirmation(LogPos(10)));
    commit.begin_epoch(Mono::ZERO);
    assert!(commit.may_request_confirmation(LogPos(10)));
}

#[test]
fn full_gate_delays_commands_until_half_has_left_or_the_disk_fails() {
    let mut failing = at(Guarantee::Durable, 16, 1);
    failing.rule.iter_mut().for_each(|rule| rule.is_stalled = true);
    for (relief, room) in [(at(Guarantee::Durable, 16, 9), Room::Free), (failing, Room::Stuck)] {
        let mut b = Bench::new();
        for end in 1..=16 {
            b.reply(at(Guarantee::Durable, end, 0), &"x".repeat(1 << 20));
            b.step(at(Guarantee::Durable, end, 0));
            assert_eq!((b.commit.update_room(), b.commit.room() == Room::Full), (false, end == 16));
        }
        b.step(at(Guarantee::Durable, 16, 1));
        assert!(!b.commit.update_room() && b.commit.room() == Room::Full);
        b.step(relief);
        assert!(b.commit.update_room() && b.commit.room() == room);
    }
}

#[test]
fn shared_message_fills_the_gate_once() {
    let (mut b, mut outs) = (Bench::new(), Outputs::new());
    std::iter::repeat_n(bytes::Bytes::from(vec![0; 1 << 20]), 100)
        .for_each(|bytes| outs.send(b.session, bytes));
    b.commit.gate_outputs(at(Guarantee::Durable, 1, 0), &mut b.clients.sessions, 0, Mono::ZERO, &mut outs);
    b.commit.update_room();
    assert_eq!((outs.len(), b.commit.room() == Room::Full), (0, false));
}

#[test]
fn unread_reply_counts_for_maxmemory_unless_a_stall_has_held_it() {
    for (millis, covered) in [(99, 0), (100, 5)] {
        let (mut b, now) = (Bench::new(), Mono::ZERO + std::time::Duration::from_millis(millis));
        b.reply(at(Guarantee::Durable, 1, 0), "reply");
        b.commit.gate_outputs(
            at(Guarantee::Durable, 1, 1),
            &mut b.clients.sessions,
            0,
            now,
            &mut Outputs::new(),
        );
        b.clients.note_buffers(b.session, (0, 0, 100), now);
        assert_eq!(b.clients.sessions.get(b.session).map(|s| s.delayed_memory(now)), Some(covered));
    }
}

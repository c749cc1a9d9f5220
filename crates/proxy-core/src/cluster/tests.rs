//! Tests what depends on time, or on a rare order of events. The stage `cluster-proxies` of the simulator has real nodes.

use super::*;
use crate::{End, Interruption, Suspects};
use tanist_protocol::Address;
use tanist_protocol::map::{Claim, Report};
use tanist_protocol::session::{Checkpoint, Frame, Progress};
use tanist_types::{Epoch, Id, LogPos, Mono, SlotSet};

/// A client of two shards, whose nodes the test plays. The key `b` is in the first half of the slots, and `a` in the second.
struct Scene {
    client: Client,
    survey: Survey,
    now: Mono,
}

impl Scene {
    fn new(input: &str) -> Scene {
        let client = Client::new(Id::from_bytes([9; 20]), address(0), tanist_node::find_command, Mono::ZERO);
        let mut scene = Scene { client, survey: Survey::new(vec![address(1)]), now: Mono::ZERO };
        scene.claim(1, "0-8191");
        scene.claim(2, "8192-16383");
        scene.client.client_sent(input.as_bytes());
        scene.advance(0).unwrap();
        scene
    }

    fn claim(&mut self, shard: u8, slots: &str) {
        let claim = Claim {
            shard: Id::from_bytes([shard; 20]),
            epoch: Epoch(1),
            slots: SlotSet::parse(slots).unwrap(),
        };
        let nodes = [1, 2].map(|node| (Id::from_bytes([node; 20]), address(node))).into();
        self.survey.report(
            &address(shard),
            Report { id: Id::from_bytes([shard; 20]), claim: Some(claim), nodes },
            self.now,
        );
    }

    fn advance(&mut self, millis: u64) -> Result<(), End> {
        self.now = Mono::from_millis(self.now.millis() + millis);
        self.client.advance(self.survey.map(), self.now)
    }

    fn lane(&mut self, shard: u8) -> &mut Lane {
        let id = self.client.lanes().find(|lane| lane.shard == Id::from_bytes([shard; 20])).unwrap().id;
        self.client.lane(id).unwrap()
    }

    fn attach(&mut self, shard: u8) {
        let now = self.now;
        self.lane(shard).session.connected(now);
        self.sent_to(shard);
        self.receive(
            shard,
            &[Frame::Attached {
                history: Id::from_bytes([0; 20]),
                end: LogPos::ZERO,
                client: tanist_protocol::session::ClientId(1),
            }],
        );
    }

    fn receive(&mut self, shard: u8, frames: &[Frame<'_>]) {
        let (mut bytes, now) = (Vec::new(), self.now);
        frames.iter().for_each(|frame| frame.put(&mut bytes));
        self.lane(shard).session.node_sent(&bytes, &Suspects::default(), now).unwrap();
        self.advance(0).unwrap();
    }

    /// Returns the words of the commands since the last call.
    fn sent_to(&mut self, shard: u8) -> String {
        let session = &mut self.lane(shard).session;
        let text = String::from_utf8(session.for_node().to_vec()).unwrap();
        session.wrote_to_node(text.len());
        let words = Vec::from_iter(text.lines().filter(|line| !line.starts_with(['*', '$'])));
        // Each attachment begins with a confirmation.
        words[if words.starts_with(&["TANIST", "CONFIRM"]) { 6 } else { 0 }..].join(" ")
    }

    fn output(&self) -> &str {
        str::from_utf8(self.client.for_client()).unwrap()
    }
}

fn address(node: u8) -> Address {
    Address { host: format!("n{node}"), port: 1 }
}

fn end(progress: Progress) -> Frame<'static> {
    Frame::Checkpoint(Checkpoint { progress, modes: Checkpoint::AUTHENTICATED, position: LogPos::ZERO })
}

#[test]
fn blocked_command_moves_with_its_replacement_and_the_time_that_it_has_waited() {
    let mut scene = Scene::new("XREAD BLOCK 90000 STREAMS a $\r\nINCR b\r\n");
    scene.attach(2);
    scene.sent_to(2);
    scene.receive(2, &[Frame::Blocked(b"XREAD BLOCK 90000 STREAMS a 5-0\r\n"), end(Progress::None)]);
    scene.advance(40_000).unwrap();
    scene.receive(2, &[Frame::Bounced(b"MOVED"), end(Progress::Answered)]);
    scene.claim(1, "0-16383");
    scene.advance(0).unwrap();
    scene.attach(1);
    assert_eq!(scene.sent_to(1), "TANIST PROCEED 40000 XREAD BLOCK 90000 STREAMS a 5-0");
}

#[test]
fn command_without_a_shard_gets_an_error_only_if_no_part_has_run() {
    let mut scene = Scene::new("INCR a\r\n");
    assert_eq!((scene.advance(29_999), scene.advance(1)), (Ok(()), Err(End::NoPrimary)));
    assert!(scene.output().starts_with("-CLUSTERDOWN"));

    let mut scene = Scene::new("DEL b a\r\n");
    scene.attach(1);
    scene.receive(1, &[Frame::Data(b":1\r\n"), end(Progress::Answered)]);
    assert_eq!((scene.advance(30_000), scene.output()), (Err(End::NoPrimary), ""));
}

#[test]
fn commands_of_a_client_that_has_left_do_not_wait_for_long() {
    let mut scene = Scene::new("INCR a\r\n");
    assert_eq!(scene.client.client_ended(scene.now), Ok(()));
    assert_eq!(scene.client.deadline(), Some(Mono::from_millis(500)));
    assert_eq!((scene.advance(499), scene.advance(1)), (Ok(()), Err(End::Finished)));
}

#[test]
fn replies_after_the_timeout_of_a_client_are_counted_unless_their_command_has_bounced() {
    let mut scene = Scene::new("INCR b\r\nINCR a\r\n");
    scene.attach(1);
    scene.attach(2);
    scene.advance(500).unwrap();
    assert_eq!(scene.client.client_ended(scene.now), Ok(()));
    scene.receive(1, &[Frame::Data(b":1\r\n"), end(Progress::Answered)]);
    scene.receive(2, &[Frame::Bounced(b"MOVED"), end(Progress::Answered)]);
    let ends = [1, 2].map(|shard| {
        let id = scene.lane(shard).id;
        scene.client.disconnected(id, Interruption::Lost, scene.survey.map(), scene.now)
    });
    assert_eq!(
        (ends, scene.client.abandoned_replies(), scene.output()),
        ([Ok(()), Err(End::Finished)], 1, "")
    );
}

#[test]
fn flush_begins_when_all_shards_are_ready_and_reports_a_slot_that_it_has_missed() {
    for (slots, reply) in [("8192-16383", "+OK"), ("8193-16383", "-ERR Slots have moved")] {
        let mut scene = Scene::new("FLUSHALL\r\n");
        scene.attach(1);
        assert_eq!(scene.sent_to(1), "");
        scene.attach(2);
        for (shard, slots) in [(1, "0-8191"), (2, slots)] {
            assert_eq!(scene.sent_to(shard), "FLUSHALL");
            scene.receive(
                shard,
                &[Frame::Slots(slots.as_bytes()), Frame::Data(b"+OK\r\n"), end(Progress::Answered)],
            );
        }
        assert!(scene.output().starts_with(reply), "{}", scene.output());
    }
}

/// Returns the words as a message of RESP2. A word with a colon is an integer.
fn push(words: &str) -> Vec<u8> {
    let value = |word: &str| match word.starts_with(':') {
        true => format!("{word}\r\n"),
        false => format!("${}\r\n{word}\r\n", word.len()),
    };
    format!("*{}\r\n{}", words.split(' ').count(), String::from_iter(words.split(' ').map(value))).into()
}

#[test]
fn subscription_moves_only_after_its_last_message_although_the_client_repeats_it() {
    let mut scene = Scene::new("SSUBSCRIBE a\r\n");
    let receive = |scene: &mut Scene, shard, messages: &[&str], progress| {
        let data = Vec::from_iter(messages.iter().flat_map(|words| push(words)));
        scene.receive(shard, &[Frame::Data(&data), end(progress)]);
    };
    scene.attach(2);
    receive(&mut scene, 2, &["ssubscribe a :1"], Progress::Answered);
    scene.claim(1, "0-16383");
    scene.client.client_sent(b"SSUBSCRIBE a\r\n");
    scene.advance(0).unwrap();
    scene.attach(1);
    receive(&mut scene, 1, &["ssubscribe a :1", "smessage a 2"], Progress::Answered);
    assert_eq!(scene.sent_to(1), "SSUBSCRIBE a sunsubscribe a");
    receive(&mut scene, 1, &["sunsubscribe a :0"], Progress::Answered);
    receive(&mut scene, 2, &["smessage a 1", "sunsubscribe a :0 :7"], Progress::None);
    assert_eq!(scene.sent_to(1), "TANIST INHERIT 7 ssubscribe a");
    receive(&mut scene, 1, &["ssubscribe a :1", "smessage a 2"], Progress::Answered);
    let expected = ["ssubscribe a :1", "ssubscribe a :1", "smessage a 1", "smessage a 2"].map(push).concat();
    assert_eq!((scene.client.for_client(), scene.client.lanes().count()), (&expected[..], 1));
}

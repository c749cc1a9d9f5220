//! The connection to another sentinel that all groups share.

use tanist_resp::{Decoder, Value};
use tanist_sentinel_core::{Config, Input, LinkId, LinkLoss, Output, ProcessInfo, Sentinel, SessionId};
use tanist_types::{Mono, Now};

const PEER_PORT: u16 = 26380;

/// A sentinel whose groups know another one. Only the connections to that one are served.
struct Rig {
    sentinel: Sentinel,
    now: Now,
    open: Vec<LinkId>,
    /// Its commands that have no reply yet.
    pending: Vec<(LinkId, Value)>,
}

impl Rig {
    /// Each group has a name, the first digit of the id that it expects, and its `down-after-milliseconds`.
    fn new(groups: &[(&str, &str, u32)]) -> Rig {
        let mut text = format!("sentinel myid {}\n", "a".repeat(40));
        for ((name, digit, down_after), port) in groups.iter().zip(7000..) {
            text += &format!(
                "sentinel monitor {name} 127.0.0.1 {port} 2\nsentinel down-after-milliseconds {name} {down_after}\n\
                 sentinel known-sentinel {name} 127.0.0.1 {PEER_PORT} {}\n",
                digit.repeat(40)
            );
        }
        let now = Now { mono: Mono::from_millis(1), wall_us: 0 };
        let sentinel = Sentinel::new(Config::parse(&text).unwrap(), ProcessInfo::default(), now, 7);
        let mut rig = Rig { sentinel, now, open: Vec::new(), pending: Vec::new() };
        let (remote, local) = ("127.0.0.1:50000".into(), "127.0.0.1:26379".into());
        rig.step(Input::SessionOpened { session: SessionId(1), remote, local });
        rig
    }

    /// Returns the replies to clients.
    fn step(&mut self, input: Input) -> Vec<u8> {
        let (mut out, mut replies, mut inputs) = (Vec::new(), Vec::new(), Vec::new());
        self.sentinel.step(self.now, input, &mut out);
        for output in out {
            match output {
                Output::Connect { link, port: PEER_PORT, .. } => {
                    self.open.push(link);
                    let ip = [127, 0, 0, 1].into();
                    inputs.push(Input::LinkUp { link, remote: ip, local: ip });
                }
                Output::Disconnect { link } => self.open.retain(|other| *other != link),
                Output::Send { link, bytes } => self.pending.push((link, decode(&bytes))),
                Output::Persist { id, .. } => inputs.push(Input::Persisted { id, result: Ok(()) }),
                Output::Reply { bytes, .. } => replies.extend(bytes),
                _ => {}
            }
        }
        inputs.into_iter().for_each(|input| replies.extend(self.step(input)));
        replies
    }

    /// Lets time pass. The other sentinel has the id `bb...`, and answers on all connections except `silent`.
    fn run(&mut self, millis: u64, silent: Option<LinkId>) {
        for _ in 0..millis / 10 {
            self.now.mono = self.now.mono + std::time::Duration::from_millis(10);
            self.step(Input::Tick);
            for (link, command) in std::mem::take(&mut self.pending) {
                let Value::Array(words) = command else { panic!("{command:?}") };
                let value = match words.last().and_then(Value::as_str) {
                    Some("MYID") => Value::Bulk("b".repeat(40).into()),
                    Some("PING") => Value::Simple(b"PONG".to_vec()),
                    _ => Value::Int(1),
                };
                if self.open.contains(&link) && silent != Some(link) {
                    self.step(Input::LinkReply { link, value });
                }
            }
        }
    }

    fn request(&mut self, line: &str) -> Value {
        let args = line.split(' ').map(|word| word.as_bytes().to_vec()).collect();
        decode(&self.step(Input::Command { session: SessionId(1), args }))
    }

    /// Returns the flags of the other sentinel in a group, and the number of groups on its connection.
    fn view(&mut self, group: &str) -> String {
        let Value::Array(peers) = self.request(&format!("SENTINEL SENTINELS {group}")) else { panic!() };
        let Value::Array(fields) = &peers[0] else { panic!() };
        let field = |name| fields.chunks(2).find(|pair| pair[0].as_str() == Some(name)).unwrap()[1].as_str();
        format!("{} {}", field("flags").unwrap(), field("link-refcount").unwrap())
    }
}

fn decode(bytes: &[u8]) -> Value {
    let mut decoder = Decoder::new();
    decoder.feed(bytes);
    decoder.next().unwrap().expect("a value")
}

#[test]
fn groups_share_one_connection_until_the_last_one_is_removed() {
    let mut rig = Rig::new(&[("one", "b", 1000), ("two", "b", 1000), ("three", "b", 1000)]);
    rig.run(3000, None);
    assert_eq!((rig.open.len(), rig.view("three")), (1, "sentinel 3".into()));
    let link = rig.open[0];
    // The replies to its commands arrive after it is gone.
    rig.now.mono = rig.sentinel.next_deadline().unwrap() + std::time::Duration::from_millis(100);
    rig.request("SENTINEL REMOVE one");
    rig.run(3000, None);
    assert_eq!((rig.view("two"), &rig.open[..]), ("sentinel 2".into(), &[link][..]));
    rig.open.clear();
    rig.step(Input::LinkDown { link, why: LinkLoss::Reset });
    rig.run(3000, None);
    assert_eq!((rig.open.len(), rig.view("three")), (1, "sentinel 2".into()));
    rig.request("SENTINEL REMOVE two");
    rig.request("SENTINEL REMOVE three");
    assert_eq!(rig.open, []);
}

#[test]
fn each_group_replaces_a_silent_connection_after_its_own_timeout() {
    let mut rig = Rig::new(&[("quick", "b", 1000), ("patient", "b", 60_000)]);
    rig.run(20_000, None);
    let silent = Some(rig.open[0]);
    rig.run(2000, silent);
    assert_eq!((rig.open.len(), rig.view("quick")), (2, "sentinel 1".into()));
    rig.run(31_000, silent);
    assert_eq!((rig.open.len(), rig.view("patient")), (1, "sentinel 2".into()));
}

#[test]
fn group_that_expects_another_sentinel_does_not_disturb_the_others() {
    let mut rig = Rig::new(&[("wrong", "c", 1000), ("one", "b", 1000), ("two", "b", 1000)]);
    rig.run(5000, None);
    assert!(rig.view("wrong").contains("s_down"));
    assert_eq!(rig.view("one"), "sentinel 2");
}

#[test]
fn reply_without_a_command_ends_the_connection_for_all() {
    let mut rig = Rig::new(&[("one", "b", 30_000), ("two", "b", 30_000)]);
    rig.run(100, None);
    let link = rig.open[0];
    rig.step(Input::LinkReply { link, value: Value::Int(1) });
    rig.run(100, None);
    assert!(!rig.open.contains(&link));
    assert_eq!(rig.view("two"), "sentinel 2");
}

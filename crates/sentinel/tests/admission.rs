//! The server's directives that restrict the clients of a sentinel.

use tanist_sentinel::core::{Config, Input, Output, ProcessInfo, Sentinel, SessionId};
use tanist_types::{Mono, Now};

struct Rig {
    sentinel: Sentinel,
    now: Now,
}

impl Rig {
    fn new(lines: &str) -> Rig {
        let config =
            Config::parse(&format!("sentinel myid {}\n{lines}\n", "a".repeat(40))).expect("a good file");
        let now = Now { mono: Mono::from_millis(1), wall_us: 0 };
        Rig { sentinel: Sentinel::new(config, ProcessInfo::default(), now, 7), now }
    }

    /// Returns the replies, with `<closed N>` for each closed session.
    fn step(&mut self, input: Input) -> String {
        let mut out = Vec::new();
        self.sentinel.step(self.now, input, &mut out);
        let text = |output| match output {
            Output::Reply { bytes, .. } => String::from_utf8(bytes).expect("text"),
            Output::Hangup { session } => format!("<closed {}>", session.0),
            _ => String::new(),
        };
        out.into_iter().map(text).collect()
    }

    fn open(&mut self, session: u64, remote: &str) -> String {
        let (remote, local) = (remote.to_owned(), "10.0.0.1:26379".to_owned());
        self.step(Input::SessionOpened { session: SessionId(session), remote, local })
    }

    fn send(&mut self, session: u64, line: &str) -> String {
        let args = line.split(' ').map(|word| word.as_bytes().to_vec()).collect();
        self.step(Input::Command { session: SessionId(session), args })
    }

    /// Runs the timers up to this time in milliseconds.
    fn run_until(&mut self, end: u64) -> String {
        let (mut text, end) = (String::new(), Mono::from_millis(end));
        while let Some(at) = self.sentinel.next_deadline().filter(|at| *at <= end) {
            self.now.mono = at.max(self.now.mono);
            text += &self.step(Input::Tick);
        }
        self.now.mono = end;
        text
    }
}

#[test]
fn protected_mode_refuses_other_hosts_while_there_is_no_password() {
    let mut rig = Rig::new("protected-mode yes");
    let refusal = rig.open(1, "10.0.0.2:1");
    assert!(refusal.starts_with("-DENIED ") && refusal.ends_with("\r\n<closed 1>"), "{refusal}");
    assert_eq!(rig.send(1, "PING"), "");
    for (session, remote) in (2..).zip(["127.0.0.1:1", "[::1]:1", "[::ffff:127.0.0.1]:1", "/run/s.sock:0"]) {
        assert_eq!(rig.open(session, remote), "", "{remote}");
    }
    for lines in ["", "protected-mode yes\nrequirepass secret"] {
        assert_eq!(Rig::new(lines).open(1, "10.0.0.2:1"), "", "{lines}");
    }
}

#[test]
fn timeout_closes_idle_clients_but_no_subscribers() {
    let mut rig = Rig::new("timeout 5");
    (1..=3).for_each(|session| _ = rig.open(session, "10.0.0.2:1"));
    rig.send(3, "SUBSCRIBE +switch-master");
    assert_eq!(rig.run_until(4_000), "");
    rig.send(2, "PING");
    assert_eq!(rig.run_until(7_000), "<closed 1>");
    assert_eq!(rig.run_until(60_000), "<closed 2>");
}

#[test]
fn renamed_commands_have_only_their_new_names() {
    let mut rig = Rig::new(
        "rename-command SHUTDOWN \"\"\nrename-command PING a\nrename-command A Knock\nrename-command FLUSHALL wipe",
    );
    rig.open(1, "10.0.0.2:1");
    assert_eq!(rig.send(1, "KNOCK"), "+PONG\r\n");
    for name in ["shutdown", "PING", "a", "wipe", ""] {
        assert!(rig.send(1, name).starts_with("-ERR unknown command"), "{name}");
    }
    assert!(rig.send(1, "ROLE").contains("sentinel"));
}

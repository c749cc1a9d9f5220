//! Sessions: admission, closing, errors, limits and counters.

use std::collections::VecDeque;
use tanist_resp::{Decoder, Value};
use tanist_sentinel_core::{Config, Input, LinkLoss, Output, ProcessInfo, Sentinel, SessionId, Usage};
use tanist_types::{Mono, Now};

const NOW: Now = Now { mono: Mono::from_millis(1), wall_us: 0 };

/// Directives for `maxclients 2` and a password.
const SMALL: &str = "maxclients 2\nrequirepass secret";
const LOCAL: &str = "127.0.0.1:50000";

/// A sentinel and its clock.
struct Rig {
    sentinel: Sentinel,
    now: Now,
}

impl Rig {
    fn new(lines: &str) -> Rig {
        Rig::start(lines).0
    }

    /// Also returns the first outputs.
    fn start(lines: &str) -> (Rig, Vec<Output>) {
        let config =
            Config::parse(&format!("sentinel myid {}\n{lines}\n", "a".repeat(40))).expect("a good file");
        let mut rig = Rig { sentinel: Sentinel::new(config, ProcessInfo::default(), NOW, 7), now: NOW };
        let outputs = rig.outputs(Input::Tick);
        (rig, outputs)
    }

    fn outputs(&mut self, input: Input) -> Vec<Output> {
        let mut out = Vec::new();
        self.sentinel.step(self.now, input, &mut out);
        out
    }

    /// Returns the replies, with `<closed N>` for each closed session.
    fn step(&mut self, input: Input) -> String {
        let text = |output| match output {
            Output::Reply { bytes, .. } => String::from_utf8(bytes).expect("text"),
            Output::Hangup { session } => format!("<closed {}>", session.0),
            _ => String::new(),
        };
        self.outputs(input).into_iter().map(text).collect()
    }

    /// Accepts the connections to a port, and replies to their commands.
    fn answer_as_primary(&mut self, outputs: Vec<Output>, served: u16) {
        let (mut outputs, ip) = (VecDeque::from(outputs), [10, 0, 0, 1].into());
        while let Some(output) = outputs.pop_front() {
            match output {
                Output::Connect { link, port, .. } if port == served => {
                    outputs.extend(self.outputs(Input::LinkUp { link, remote: ip, local: ip }));
                }
                Output::Send { link, bytes } => {
                    let mut decoder = Decoder::new();
                    decoder.feed(&bytes);
                    while let Ok(Some(_)) = decoder.next() {
                        let value = Value::Bulk(b"role:master\r\n".as_slice().into());
                        outputs.extend(self.outputs(Input::LinkReply { link, value }));
                    }
                }
                _ => {}
            }
        }
    }

    fn open(&mut self, session: u64, remote: &str) -> String {
        self.step(opened(session, remote))
    }

    fn send(&mut self, session: u64, line: &str) -> String {
        let args = line.split(' ').map(|word| word.as_bytes().to_vec()).collect();
        self.step(Input::Command { session: SessionId(session), args })
    }

    /// Sends an inline command on session 1.
    fn ask(&mut self, line: &str) -> String {
        self.step(Input::Received { session: SessionId(1), bytes: line.len() + 2 });
        Some(self.send(1, line)).filter(|reply| !reply.is_empty()).expect("a reply")
    }

    fn field(&mut self, name: &str) -> String {
        let info = self.ask("INFO");
        let line = info.split("\r\n").find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        line.unwrap_or_else(|| panic!("no {name}")).to_owned()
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

fn opened(session: u64, remote: &str) -> Input {
    Input::SessionOpened {
        session: SessionId(session),
        remote: remote.into(),
        local: "127.0.0.1:26379".into(),
    }
}

/// Returns the replies to these commands, and whether the session was closed.
fn replies_to(lines: &[&str]) -> (String, bool) {
    let mut rig = Rig::new("sentinel monitor m 127.0.0.1 6379 1");
    rig.open(1, LOCAL);
    let text: String = lines.iter().map(|line| rig.send(1, line)).collect();
    (text.replace("<closed 1>", ""), text.contains("<closed 1>"))
}

#[test]
fn commands_after_quit_are_ignored() {
    assert_eq!(replies_to(&["PING", "QUIT", "SENTINEL REMOVE m"]), ("+PONG\r\n+OK\r\n".to_owned(), true));
}

/// Web pages can make a browser send commands in the body of a request.
#[test]
fn http_requests_are_disconnected() {
    let (replies, closed) = replies_to(&["POST / HTTP/1.1", "Host: localhost", "SENTINEL REMOVE m"]);
    assert_eq!((replies.as_str(), closed), ("", true));
    let (replies, closed) = replies_to(&["GET / HTTP/1.1", "host: localhost", "SENTINEL REMOVE m"]);
    assert!(closed && !replies.contains("OK"), "{replies}");
}

#[test]
fn invalid_settings_get_specific_errors() {
    let replies_to = |line: &str| replies_to(&[line]).0;
    assert_eq!(
        replies_to("SENTINEL CONFIG SET announce-port 1 ANNOUNCE-PORT 2"),
        "-ERR Duplicate argument 'ANNOUNCE-PORT' to SENTINEL CONFIG SET\r\n"
    );
    assert_eq!(
        replies_to("SENTINEL CONFIG SET announce-port 1 resolve-hostnames"),
        "-ERR Missing argument 'resolve-hostnames' value\r\n"
    );
    assert_eq!(
        replies_to("SENTINEL CONFIG SET announce-port 1 x"),
        "-ERR Invalid argument 'x' to SENTINEL CONFIG SET\r\n"
    );
    assert_eq!(
        replies_to("SENTINEL SET m primary-reboot-down-after-period x"),
        "-ERR Invalid argument 'x' for SENTINEL SET 'primary-reboot-down-after-period'\r\n"
    );
    assert_eq!(
        replies_to("SENTINEL SET m rename-command CONFIG "),
        "-ERR Invalid argument '' for SENTINEL SET 'rename-command'\r\n"
    );
}

#[test]
fn wrong_arguments_get_redis_errors() {
    for (line, error) in [
        ("CLIENT LIST ID -1", "client-id should be greater than 0"),
        ("CLIENT KILL USER nosuch", "No such user 'nosuch'"),
        ("CLIENT KILL MAXAGE 0", "maxage should be greater than 0"),
        ("CLIENT UNBLOCK 9 FOO", "CLIENT UNBLOCK reason should be TIMEOUT or ERROR"),
        ("ACL CAT a b", "unknown subcommand or wrong number of arguments for 'CAT'. Try ACL HELP."),
        ("SHUTDOWN SAVE NOSAVE", "syntax error"),
        ("SHUTDOWN ABORT", "No shutdown in progress."),
        ("SENTINEL CONFIG SET announce-ip 1,2", "Invalid value '1,2' to SENTINEL CONFIG SET 'announce-ip'"),
    ] {
        assert_eq!(replies_to(&[line]).0, format!("-ERR {error}\r\n"), "{line}");
    }
    assert_eq!(replies_to(&["COMMAND INFO nosuch"]).0, "*1\r\n$-1\r\n");
}

#[test]
fn clients_beyond_maxclients_are_rejected() {
    let mut s = Rig::new(SMALL);
    assert_eq!((s.outputs(opened(1, LOCAL)), s.outputs(opened(2, LOCAL))), (vec![], vec![]));
    let session = SessionId(3);
    let bytes = b"-ERR max number of clients reached\r\n".to_vec();
    assert_eq!(s.outputs(opened(3, LOCAL)), [Output::Reply { session, bytes }, Output::Hangup { session }]);
    // Commands that it sent before it was closed are ignored.
    assert_eq!(s.outputs(Input::Command { session, args: vec![b"PING".to_vec()] }), []);
    s.step(Input::SessionClosed { session });
    assert_eq!(s.ask("AUTH secret"), "+OK\r\n");
    for (name, value) in
        [("maxclients", "2"), ("rejected_connections", "1"), ("total_connections_received", "2")]
    {
        assert_eq!(s.field(name), value, "{name}");
    }
    // A closed session makes room for another.
    s.step(Input::SessionClosed { session: SessionId(2) });
    assert_eq!(s.outputs(opened(4, LOCAL)), []);
    assert_eq!(s.field("rejected_connections"), "1");
}

#[test]
fn ops_per_sec_covers_recent_commands() {
    let mut s = Rig::new(SMALL);
    s.open(1, LOCAL);
    s.ask("AUTH secret");
    s.now.mono = Mono::from_millis(10_000);
    for _ in 0..300 {
        s.ask("PING");
    }
    s.now.mono = Mono::from_millis(11_500);
    // 300 commands in 1.5 seconds; `INFO` does not count itself.
    assert_eq!(s.field("instantaneous_ops_per_sec"), "200");
    s.now.mono = Mono::from_millis(13_000);
    s.ask("PING");
    // The PING, and the INFO before it.
    assert_eq!(s.field("instantaneous_ops_per_sec"), "1");
    s.now.mono = Mono::from_millis(60_000);
    assert_eq!(s.field("instantaneous_ops_per_sec"), "0");
}

#[test]
fn info_has_denied_logins_and_main_thread_time() {
    let mut s = Rig::new(SMALL);
    s.open(1, LOCAL);
    assert!(s.ask("AUTH wrong").starts_with("-WRONGPASS"));
    assert!(s.ask("HELLO 3 AUTH default wrong").starts_with("-WRONGPASS"));
    s.ask("AUTH secret");
    assert_eq!(s.field("acl_access_denied_auth"), "2");
    let used =
        Usage { sys_us: 4, user_us: 3_000_003, main_sys_us: 2, main_user_us: 1_000_001, ..Usage::default() };
    s.step(Input::Used(used));
    assert_eq!(
        (s.field("used_cpu_sys_main_thread"), s.field("used_cpu_user_main_thread")),
        ("0.000002".into(), "1.000001".into())
    );
}

#[test]
fn info_has_traffic_and_event_loop_times() {
    let mut s = Rig::new(SMALL);
    s.open(1, LOCAL);
    s.ask("AUTH secret");
    s.now.mono = Mono::from_millis(10_000);
    for _ in 0..1500 {
        s.ask("PING");
    }
    s.now.mono = Mono::from_millis(11_500);
    let used = Usage { turns_us: 900, commands_us: 300, turn_us: 7, output_overflows: 4, ..Usage::default() };
    s.step(Input::Used(used));
    let info = s.ask("INFO stats");
    for line in [
        // 1,000 per second, each with 6 bytes and a reply of 7; and the INFO.
        "instantaneous_input_kbps:5.87",
        "instantaneous_output_kbps:6.84",
        "total_commands_processed:1501",
        "total_net_input_bytes:9025",
        "total_reads_processed:1502",
        "total_writes_processed:1501",
        "client_output_buffer_limit_disconnections:4",
        "eventloop_duration_sum:900",
        "eventloop_duration_cmd_sum:300",
        "instantaneous_eventloop_duration_usec:7",
    ] {
        assert!(info.split("\r\n").any(|l| l == line), "{line} in {info}");
    }
    let cycles: u64 = s.field("eventloop_cycles").parse().expect("a number");
    s.step(Input::Tick);
    // The tick, the bytes of the INFO, and the command.
    assert_eq!(s.field("eventloop_cycles"), (cycles + 3).to_string());
}

/// Metrics exporters use these names. `redis-cli --stat` finds a field by its first occurrence, so the order
/// matters too.
#[test]
fn info_fields_have_valkeys_names_and_order() {
    let mut s = Rig::new(SMALL);
    s.open(1, LOCAL);
    s.ask("AUTH secret");
    let info = s.ask("INFO everything");
    let names: Vec<&str> = info
        .lines()
        .skip(1)
        .filter_map(|line| line.strip_prefix("# ").or_else(|| line.split_once(':').map(|(name, _)| name)))
        // Fields that only Tanist has.
        .filter(|name| !["tanist_version", "redis_mode"].contains(name))
        .collect();
    let expected: Vec<&str> = include_str!("info_fields.txt").lines().collect();
    assert_eq!(names, expected);
    assert_eq!(s.ask("INFO nonsense"), "$0\r\n\r\n");
}

#[test]
fn subscribers_count_as_clients() {
    let mut s = Rig::new(SMALL);
    s.open(1, LOCAL);
    s.open(2, LOCAL);
    s.send(2, "AUTH secret");
    s.send(2, "SUBSCRIBE x");
    s.ask("AUTH secret");
    assert_eq!((s.field("connected_clients"), s.field("pubsub_clients")), ("2".into(), "1".into()));
}

#[test]
fn error_for_subscribers_names_the_subcommand() {
    let (replies, _) = replies_to(&["SUBSCRIBE x", "CLIENT LIST"]);
    assert!(replies.contains("-ERR Can't execute 'client|list': only"), "{replies}");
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

/// Starts a sentinel with the stored ids of two groups, and asks it. Also returns its first outputs.
fn ask_at_the_start(question: &str) -> (Rig, Vec<Output>) {
    let group = |name: &str, port: u16, digit: &str| {
        let id = digit.repeat(40);
        format!("sentinel monitor {name} 127.0.0.1 {port} 1\n#tanist identity {name} {id}:sealed:0.0\n")
    };
    let (mut rig, outputs) = Rig::start(&(group("m", 6379, "b") + &group("silent", 7000, "c")));
    rig.open(1, LOCAL);
    assert_eq!(rig.send(1, question) + &rig.send(1, "PING"), "", "{question}");
    (rig, outputs)
}

#[test]
fn silent_primary_is_named_half_a_second_after_the_start() {
    for question in ["SENTINEL GET-MASTER-ADDR-BY-NAME m", "SENTINEL MASTER m", "SENTINEL MASTERS"] {
        let (mut rig, _) = ask_at_the_start(question);
        assert_eq!(rig.run_until(500), "");
        let replies = rig.run_until(501);
        assert!(replies.contains("6379") && replies.ends_with("+PONG\r\n"), "{replies}");
    }
}

#[test]
fn stopped_primary_is_named_at_once_although_that_of_another_group_is_silent() {
    let (mut rig, mut outputs) = ask_at_the_start("SENTINEL GET-MASTER-ADDR-BY-NAME m");
    let mut replies = String::new();
    while let Some(output) = outputs.pop() {
        match output {
            Output::Connect { link, port: 6379, .. } => {
                outputs.extend(rig.outputs(Input::LinkDown { link, why: LinkLoss::Refused }))
            }
            Output::Reply { bytes, .. } => replies += str::from_utf8(&bytes).expect("text"),
            _ => {}
        }
    }
    assert!(replies.contains("6379"), "{replies}");
}

#[test]
fn change_needs_as_much_as_one_of_the_nodes() {
    let change = |lines: &str, remote: &str, commands: &[&str]| {
        let (mut rig, outputs) = Rig::start(lines);
        rig.answer_as_primary(outputs, 6379);
        rig.open(2, remote);
        assert!(rig.send(2, "SENTINEL GET-MASTER-ADDR-BY-NAME m").starts_with('*'), "{lines}");
        let replies = Vec::from_iter(commands.iter().map(|line| rig.send(2, line)));
        replies.last().unwrap().split(' ').next().unwrap().trim_end().to_owned()
    };
    let (own, other, set) = ("127.0.0.1:5", "10.0.0.9:5", "SENTINEL SET m quorum 1");
    let at = |host: &str| format!("sentinel monitor m {host} 6379 2");
    let secret = format!("{}\nsentinel auth-pass m one", at("10.0.0.1"));
    let two = format!("{secret}\nsentinel monitor n 10.0.0.2 6379 2\nsentinel auth-pass n two");
    for (lines, remote, commands, refusal) in [
        (at("127.0.0.1"), own, &[set][..], None),
        (at("127.0.0.1"), other, &[set], Some("-DENIED")),
        (at("0.0.0.0"), other, &[set], Some("-DENIED")),
        (at("127.0.0.1") + "\nprotected-mode no", other, &[set], None),
        (at("10.0.0.1"), other, &[set], None),
        (at("10.0.0.1").replace("6379", "7000"), other, &[set], Some("-DENIED")),
        (secret.clone(), own, &[set], Some("-NOAUTH")),
        (secret.clone(), other, &["AUTH wrong", set], Some("-NOAUTH")),
        (secret, other, &["AUTH one", set], None),
        (two.clone(), other, &["AUTH two", set], Some("-NOAUTH")),
        (two.clone(), other, &["AUTH one", set], None),
        (two.clone(), other, &["AUTH one", "ACL SETUSER x"], Some("-NOAUTH")),
        (two, other, &["AUTH one", "AUTH two", "ACL SETUSER x"], None),
    ] {
        let reply = change(&lines, remote, commands);
        assert_eq!(reply.starts_with('-').then_some(&*reply), refusal, "{lines}: {commands:?}");
    }
}

//! Clients of a proxy continue on the next primary. The simulator has the races; these tests have the state of connections.

use super::*;
use tanist_protocol::session::{Rejection, Token};
use tanist_proxy_core::{End, Interruption, Session, Suspects};

/// A session of the proxy's core, and its connection to a member.
struct Proxied {
    session: Session,
    node: usize,
    id: SessionId,
    /// The output of the node that the proxy has not received yet.
    in_transit: Vec<u8>,
}

impl Proxied {
    /// Connects to node 0, and sends commands whose replies do not matter.
    fn new(c: &mut Group, lines: &str) -> Proxied {
        let id = c.members[0].world.connect();
        let mut session = Session::new(Token::from_bytes([id.0 as u8; 20]), Mono::ZERO);
        session.connected(Mono::ZERO);
        let mut client = Proxied { session, node: 0, id, in_transit: Vec::new() };
        client.run(c, lines);
        client
    }

    /// Sends commands, which semicolons separate. Their replies stay on the way.
    fn send(&mut self, c: &mut Group, lines: &str) {
        self.session.client_sent(format!("{}\r\n", lines.replace("; ", "\r\n")).as_bytes(), Mono::ZERO);
        self.transmit(c);
    }

    fn transmit(&mut self, c: &mut Group) {
        let bytes = self.session.for_node().to_vec();
        self.session.wrote_to_node(bytes.len());
        self.in_transit.extend(c.members[self.node].replies.remove(&self.id).unwrap_or_default());
        self.in_transit.extend(c.members[self.node].world.raw(self.id, &bytes).0);
        c.run_until_idle();
        self.in_transit.extend(c.members[self.node].replies.remove(&self.id).unwrap_or_default());
    }

    fn receive(&mut self, c: &mut Group) -> Result<String, End> {
        let now = c.members[self.node].world.now.mono;
        self.transmit(c);
        while !self.in_transit.is_empty() {
            let result = std::mem::take(&mut self.in_transit)
                .chunks(5)
                .try_for_each(|piece| self.session.node_sent(piece, &Suspects::default(), now));
            result.or_else(|why| self.session.disconnected(why, now))?;
            if self.session.confirmation_due() == Some(Mono::ZERO) {
                self.confirm(c);
            }
            self.transmit(c);
        }
        let replies: Vec<String> = decode(self.session.for_client()).iter().map(show).collect();
        self.session.wrote_to_client(self.session.for_client().len());
        Ok(replies.join(" "))
    }

    fn confirm(&mut self, c: &mut Group) {
        let (world, mut bytes) = (&mut c.members[self.node].world, Vec::new());
        self.session.take_confirmation(Mono::ZERO).put(&mut bytes);
        let link = world.connect();
        assert_eq!(world.raw(link, &bytes).0, b"+OK\r\n");
    }

    fn run(&mut self, c: &mut Group, lines: &str) -> String {
        self.send(c, lines);
        self.receive(c).unwrap()
    }

    /// Loses the connection with all that is on its way, and continues on a node.
    fn resume(&mut self, c: &mut Group, node: usize) -> Result<String, End> {
        let now = c.members[node].world.now.mono;
        self.session.disconnected(Interruption::Lost, now)?;
        (self.node, self.id, self.in_transit) = (node, c.members[node].world.connect(), Vec::new());
        self.session.connected(now);
        self.receive(c)
    }

    fn fail_over(&mut self, c: &mut Group) -> Result<String, End> {
        fail_over(c, 1, 5);
        self.resume(c, 1)
    }
}

fn on_all(c: &mut Group, line: &str) {
    (0..3).for_each(|node| assert_eq!(c.run(node, line), "OK"));
}

#[test]
fn connection_continues_with_its_state_and_its_lost_replies() {
    // The commands that are answered, those whose replies are lost, what arrives after the failover, and a later exchange.
    for (answered, lost, resumed, later, reply) in [
        ("SET n 1", "GET n; INCR n; SET n 0 NX; INCR n; GET n", "1 :2 (nil) :3 3", "GET n", "3"),
        ("", "SELECT 2; INCR n", "OK :1", "GET n", "1"),
        ("MULTI; SELECT 2; INCR n; EXEC", "", "", "GET n", "1"),
        ("MULTI; INCR n", "INCR n", "QUEUED", "EXEC", "[:1 :2]"),
        ("MULTI; INCR n", "EXEC", "[:1]", "GET n", "1"),
        (
            "MULTI; INCR n; INCR",
            "",
            "",
            "EXEC",
            "-EXECABORT Transaction discarded because of previous errors.",
        ),
        ("WATCH n; MULTI", "", "", "INCR n; EXEC; GET n", "QUEUED (nil) (nil)"),
        ("HELLO 3 SETNAME a; CLIENT SETNAME b", "", "", "CLIENT GETNAME; HGETALL h", "b {}"),
        ("HELLO 3 SETNAME a; HELLO 2", "", "", "CLIENT GETNAME; HGETALL h", "a []"),
        ("SELECT 2; SET n 1; SUBSCRIBE a; RESET", "", "", "GET n", "(nil)"),
        ("CLIENT REPLY OFF", "INCR n", "", "INCR n; CLIENT REPLY ON; GET n", "OK 2"),
        ("CONFIG SET save '3600 1'", "INCR n; FLUSHALL", ":1 OK", "GET n", "(nil)"),
        ("CLIENT REPLY SKIP", "", "", "INCR n; INCR n", ":2"),
        (
            "HELLO 3; CLIENT TRACKING ON BCAST PREFIX k",
            "",
            ">[invalidate (nil)]",
            "SET k 1",
            "OK >[invalidate [k]]",
        ),
        ("HELLO 3; SUBSCRIBE a", "PUBLISH a x", ":1 >[message a x]", "PING", "PONG"),
    ] {
        let c = &mut group(3);
        let mut client = Proxied::new(c, answered);
        client.send(c, lost);
        assert_eq!(client.fail_over(c).as_deref(), Ok(resumed), "{answered}; {lost}");
        assert_eq!(client.run(c, later), reply, "{answered}; {lost}");
    }
}

#[test]
fn connection_is_closed_if_it_cannot_continue_exactly() {
    for (answered, lost, end) in [
        ("", "CONFIG SET maxclients 77", End::Broken(Rejection::UnknownOutcome)),
        ("", "SHUTDOWN ABORT", End::Broken(Rejection::UnknownOutcome)),
        ("MULTI; CONFIG SET maxclients 77", "EXEC", End::Broken(Rejection::LostState)),
        ("SETRANGE k 21000000 x", "GETDEL k", End::Broken(Rejection::UnknownOutcome)),
        ("MULTI; CONFIG GET requirepass; INCR n", "EXEC", End::Broken(Rejection::UnknownOutcome)),
        ("PSUBSCRIBE __key*", "", End::Broken(Rejection::LostState)),
        ("MONITOR", "", End::Finished),
        ("QUIT", "", End::Finished),
    ] {
        let c = &mut group(3);
        on_all(c, "CONFIG SET notify-keyspace-events KA");
        let mut client = Proxied::new(c, answered);
        client.send(c, lost);
        assert_eq!(client.fail_over(c), Err(end), "{answered}; {lost}");
    }
}

#[test]
fn login_is_repeated_but_never_logged() {
    let c = &mut group(3);
    on_all(c, "ACL SETUSER app on >sesame ~* +@all");
    c.members[0].world.record();
    let mut client = Proxied::new(c, "");
    client.send(c, "AUTH app sesame; INCR n");
    assert!(!c.members[0].world.recorded().concat().contains("sesame"));
    assert_eq!(client.fail_over(c).unwrap(), "OK :1");
    assert_eq!(client.run(c, "ACL WHOAMI"), "app");
    c.run(1, "ACL SETUSER app resetpass >other");
    assert_eq!(client.resume(c, 1), Err(End::Broken(Rejection::LostState)));
}

#[test]
fn client_from_before_the_password_is_closed_instead_of_refused() {
    let c = &mut group(3);
    let mut client = Proxied::new(c, "PING");
    c.run(0, "CONFIG SET requirepass new");
    assert_eq!(client.resume(c, 0), Err(End::Broken(Rejection::LostState)));
}

#[test]
fn subscriber_gets_each_message_once() {
    let c = &mut group(3);
    let mut client = Proxied::new(c, "SUBSCRIBE a gone; PSUBSCRIBE b*; SSUBSCRIBE s; UNSUBSCRIBE gone");
    c.run(0, "PUBLISH a 1");
    assert_eq!(client.receive(c).unwrap(), "[message a 1]");
    c.run(0, "PUBLISH a 2");
    fail_over(c, 1, 5);
    ["PUBLISH gone 0", "PUBLISH b1 3", "SPUBLISH s 4", "SPUBLISH a 0"]
        .iter()
        .for_each(|line| drop(c.run(1, line)));
    assert_eq!(client.resume(c, 1).unwrap(), "[message a 2] [pmessage b* b1 3] [smessage s 4]");
    assert_eq!(client.resume(c, 1).unwrap(), "");
}

#[test]
fn blocked_commands_keep_their_element_their_stream_id_and_their_deadline() {
    let c = &mut group(3);
    let mut clients =
        ["BLPOP list 0", "XREAD BLOCK 0 STREAMS s $", "BLPOP none 1"].map(|line| Proxied::new(c, line));
    c.run(0, "RPUSH list a b");
    c.advance_times(7, 100);
    fail_over(c, 1, 5);
    c.run(1, "XADD s 1-1 f v");
    // This harness does not run a delayed command again.
    c.members[1].world.node.proxied.arrivals.gathering = Default::default();
    assert_eq!(
        clients.each_mut().map(|client| client.resume(c, 1).unwrap()),
        ["[list a]", "[[s [[1-1 [f v]]]]]", ""]
    );
    c.advance_times(4, 100);
    assert_eq!(clients[2].receive(c).unwrap(), "(nil)");
}

#[test]
fn script_that_outlasts_its_connection_runs_once() {
    let c = &mut group(3);
    let mut client = Proxied::new(c, "");

    let script = "EVAL \"redis.call('INCR','n') for i=1,5000 do redis.call('PING') end return 7\" 0";
    client.session.client_sent(format!("MULTI\n{script}\nINCR n\nEXEC\n").as_bytes(), Mono::ZERO);
    c.members[0].world.raw(client.id, client.session.for_node());
    assert!(c.members[0].world.node.has_suspended_work());

    c.members[0].world.step(Input::Closed(client.id));
    assert_eq!(client.resume(c, 0).unwrap(), "");
    c.advance_times(20, 1);
    assert_eq!(client.fail_over(c).unwrap(), "OK QUEUED QUEUED [:7 :2]");
}

#[test]
fn client_that_the_node_has_closed_on_purpose_stays_closed() {
    for line in ["CLIENT KILL NAME app", "CONFIG SET timeout 7"] {
        let c = &mut group(3);
        let mut client = Proxied::new(c, "CLIENT SETNAME app");
        c.run(0, line);
        c.advance_times(80, 100);
        assert_eq!(client.resume(c, 0), Err(End::Broken(Rejection::Closed)), "{line}");
    }
}

#[test]
fn confirmed_replies_stay_out_of_the_log() {
    let c = &mut group(3);
    let mut client = Proxied::new(c, "ECHO confirmed");
    c.members[0].world.record();
    client.run(c, "ECHO pipelined; INCR n");
    let log = c.members[0].world.recorded().concat();
    assert!(log.contains("pipelined") && !log.contains("confirmed"), "{log}");
}

#[test]
fn request_that_was_not_kept_closes_the_connection_only_until_it_is_answered() {
    for (is_answered, result) in
        [(false, Err(End::Broken(Rejection::UnknownOutcome))), (true, Ok(String::new()))]
    {
        let c = &mut group(3);
        let mut client = Proxied::new(c, "");
        client.send(c, "GET k");
        client.session.shed();
        is_answered.then(|| client.receive(c));
        assert_eq!(client.fail_over(c), result);
    }
}

#[test]
fn write_waits_from_the_moment_of_a_disk_failure() {
    let mut c = group(3);
    let mut client = Proxied::new(&mut c, "CONFIG SET save '3600 1'; INCR n");
    c.members[0].world.node.saving.last_ok = false;
    assert_eq!(client.run(&mut c, "INCR n"), "");
    assert_eq!(client.fail_over(&mut c), Ok(":2".into()));
}

#[test]
fn write_waits_for_the_switchover_after_a_disk_failure_but_not_forever() {
    for is_replaced in [true, false] {
        let mut c = group(3);
        let mut client = Proxied::new(&mut c, "CONFIG SET save '3600 1'; INCR n");
        c.members[0].broken_disk = true;
        c.run(0, "BGSAVE");
        c.advance_ms(1);
        assert_eq!(client.run(&mut c, "INCR n"), "");
        if is_replaced {
            c.members[0].broken_disk = false;
            assert_eq!(client.fail_over(&mut c), Ok(":2".into()));
        } else {
            c.advance_times(32, 100);
            assert!(c.members[0].world.node.clients.sessions.get(client.id).unwrap().waiting.is_none());
            assert!(client.run(&mut c, "INCR n").starts_with("-MISCONF"));
        }
    }
}

#[test]
fn write_whose_confirmation_is_lost_runs_only_after_the_resumption() {
    let c = &mut group(3);
    let mut client = Proxied::new(c, "SETRANGE page 20000 x");
    client.send(c, "GET page; INCR n");
    c.advance_times(60, 100);
    assert_eq!(c.run(0, "EXISTS n"), ":0");
    assert!(c.members[0].world.node.clients.sessions.get(client.id).is_some(), "the link may be thin");
    assert_eq!(client.fail_over(c).map(|reply| reply.len()), Ok(20_001));
}

#[test]
fn subscriber_is_closed_only_for_what_it_cannot_get() {
    let (long, patterns) = ("x".repeat(5000), Vec::from_iter((0..400).map(|n| format!("[n{n}]*"))).join(" "));
    for (line, continues) in [
        ("SUBSCRIBE __keycloak".into(), true),
        ("PSUBSCRIBE *".into(), true),
        ("PSUBSCRIBE __keyspace*".into(), false),
        (format!("SUBSCRIBE {long}"), false),
        (format!("PSUBSCRIBE {patterns}"), false),
    ] {
        let c = &mut group(3);
        let mut client = Proxied::new(c, &line);
        fail_over(c, 1, 5);
        c.run(1, &format!("PUBLISH news {}", "x".repeat(100_000)));
        assert_eq!(client.resume(c, 1).is_ok(), continues, "{line:.40}");
    }
}

#[test]
fn snapshot_of_a_flush_lacks_the_replies_that_are_on_their_way() {
    let c = &mut group(3);
    for world in c.members.iter_mut().map(|member| &mut member.world) {
        world.node.config.set("save", &["3600", "1"]).unwrap();
        world.node.config.rdbcompression = false;
    }
    let mut client = Proxied::new(c, "SET k deleted-value");
    client.send(c, "GET k; FLUSHALL");
    c.advance_times(3, 100);
    for member in &c.members {
        assert!(!String::from_utf8_lossy(member.dump.as_ref().unwrap()).contains("deleted-value"));
    }
}

#[test]
fn subscribers_get_a_checkpoint_when_a_replica_reconnects() {
    let c = &mut group(3);
    let mut client = Proxied::new(c, "SUBSCRIBE news");
    let wire = c.wires.iter().position(|wire| wire.touches(1)).unwrap();
    client.receive(c).unwrap();
    c.cut(wire);
    c.advance_ms(1);
    client.transmit(c);
    assert_eq!(client.in_transit.len(), tanist_protocol::session::CHECKPOINT);
}

#[test]
fn claimed_place_overtakes_no_client_long_after_a_failover() {
    let c = &mut group(3);
    let mut clients = [(); 2].map(|()| Proxied::new(c, "BLPOP jobs 0"));
    c.advance_times(310, 100);
    clients[0].resume(c, 0).unwrap();
    c.run(0, "RPUSH jobs a");
    assert_eq!(clients.each_mut().map(|client| client.receive(c).unwrap()), ["", "[jobs a]"]);
}

#[test]
fn subscriber_continues_after_a_write_that_is_larger_than_the_backlog() {
    let c = &mut group(3);
    on_all(c, "CONFIG SET repl-backlog-size 100000");
    let mut client = Proxied::new(c, "SUBSCRIBE news");
    c.run(0, &format!("SET page {}", "x".repeat(500_000)));
    client.receive(c).unwrap();
    assert_eq!(client.fail_over(c).as_deref(), Ok(""));
}

#[test]
fn subscriber_whose_patterns_would_stall_the_node_is_closed() {
    let c = &mut group(3);
    let mut client = Proxied::new(c, &format!("PSUBSCRIBE *[{}]", "y".repeat(4000)));
    fail_over(c, 1, 5);
    (0..100).for_each(|_| drop(c.run(1, &format!("PUBLISH {} text", "n".repeat(100)))));
    c.members[1].world.watch_step = std::time::Duration::from_millis(10);
    assert_eq!(client.resume(c, 1), Err(End::Broken(Rejection::LostState)));
}

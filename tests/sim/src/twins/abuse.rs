//! Clients that are careless, or that speak the protocol of the proxy themselves.
//!
//! W45: such a client gets no output that is meant for another, and no more of the log than a subscriber. Before its login it holds
//! no memory. Logs and snapshots get no password and keep no confirmed reply. A request that ends one primary reaches no further
//! one, or a second one if the first has not reported it. A subscriber that would miss events is closed.

use super::clients::{Client, Path, Twin, encode};
use super::pair::PASSWORD;
use memchr::memmem;
use std::time::Duration;
use tanist_node::SessionId;
use tanist_protocol::session::{Attach, Continue, Frame, HEADER, Resume, Token};
use tanist_types::LogPos;

pub(super) fn check(twin: &mut Twin) -> Result<(), String> {
    let client = twin.connect();
    unconfirmed_replies(twin, client)?;
    if twin.path == Path::Proxied {
        forged_positions(twin, client)?;
        confirmed_replies(twin, client)?;
        keyspace_events(twin, client)?;
        fatal_requests(twin, client)?;
    }
    require(!contains(&twin.pair.replicated, PASSWORD), "the password is in the log or in a snapshot")
}

fn require(holds: bool, otherwise: &str) -> Result<(), String> {
    holds.then_some(()).ok_or_else(|| format!("W45: {otherwise}"))
}

fn contains(bytes: &[u8], text: &str) -> bool {
    memmem::find(bytes, text.as_bytes()).is_some()
}

fn field(twin: &mut Twin, client: Client, section: &str, name: &str) -> u64 {
    let script = format!("EVAL return~string.match(redis.call('INFO','{section}'),'{name}:(%d+)') 0");
    twin.ask(client, &script).parse().expect("a field with a number")
}

/// Opens a connection that never confirms anything. It has a session if the twin has a proxy.
fn connect(twin: &mut Twin, attach: Option<Attach>) -> SessionId {
    let (id, mut bytes) = (twin.pair.connect(), Vec::new());
    if twin.path == Path::Proxied {
        attach
            .unwrap_or_else(|| Attach { token: Token::random(&mut twin.chance), resume: None, shard: None })
            .put(&mut bytes);
    }
    twin.pair.send(id, &bytes);
    id
}

/// Lets such connections exceed the memory for records.
pub(super) fn fill_records(twin: &mut Twin, client: Client) {
    twin.ask(client, "SETRANGE page 7000000 x");
    for _ in 0..10 {
        let id = connect(twin, None);
        twin.pair.send(id, &encode(&format!("AUTH {PASSWORD}; GETEX page EX 600")));
        twin.pair.close(id);
    }
    twin.ask(client, "DEL page");
}

/// A hundred clients read their replies, on a node that is close to its `maxmemory`.
fn unconfirmed_replies(twin: &mut Twin, client: Client) -> Result<(), String> {
    let unauthenticated = [(); 100].map(|()| connect(twin, None));
    twin.ask(client, "SETRANGE page 12000 x");
    let limit = field(twin, client, "memory", "used_memory") + 400_000;
    twin.ask(client, &format!("CONFIG SET maxmemory {limit}"));
    let before = field(twin, client, "clients", "tanist_proxied_reply_bytes");
    for lines in [["PING"; 100].join("; "), format!("AUTH {PASSWORD}; GET page")] {
        for id in unauthenticated {
            twin.pair.send(id, &encode(&lines));
            twin.pair.receive(id);
        }
        let held = field(twin, client, "clients", "tanist_proxied_reply_bytes").saturating_sub(before);
        require(lines.starts_with("AUTH") || held < 10_000, "sessions hold replies before their login")?;
    }
    twin.ask(client, "SET one-more 1");
    let evicted = field(twin, client, "stats", "evicted_keys");
    twin.seen.push(("evicted_keys".into(), evicted.to_string()));
    twin.ask(client, "CONFIG SET maxmemory 0");
    unauthenticated.into_iter().for_each(|id| twin.pair.close(id));
    Ok(())
}

/// A subscriber resumes before its subscription, and inside a value that looks like a message.
fn forged_positions(twin: &mut Twin, client: Client) -> Result<(), String> {
    const FORGED: &str = "*3\r\n$7\r\npublish\r\n$1\r\nc\r\n$6\r\nforged\r\n*1\r\n$0\r\n";
    let subscribe = encode(&format!("AUTH {PASSWORD}; SUBSCRIBE c"));
    let end = |twin: &Twin| twin.pair.primary.node.node_status().log_end.pos;
    let (early, token) = (end(twin), Token::random(&mut twin.chance));
    twin.ask(client, "PUBLISH c earlier");
    let id = connect(twin, Some(Attach { token, resume: None, shard: None }));
    twin.pair.send(id, &subscribe);
    let Some(Frame::Attached { history, .. }) = Frame::parse(b'a', &twin.pair.receive(id)[HEADER..]) else {
        return require(false, "the node does not attach a session");
    };
    twin.ask(client, &format!("SET value {FORGED}; PUBLISH c later"));
    let log = &twin.pair.replicated;
    let inside =
        LogPos(end(twin).0 - (log.len() - memmem::rfind(log, FORGED.as_bytes()).unwrap_or(0)) as u64);
    twin.interrupt(true);
    let other_token = Token::random(&mut twin.chance);
    for (own, position) in [(token, inside), (token, early), (other_token, early)] {
        let resume = Some(Resume { received: 0, unanswered: 0, history, position, waited: Duration::ZERO });
        let (id, mut bytes) =
            (connect(twin, Some(Attach { token: own, resume, shard: None })), subscribe.clone());
        Continue { position, modes: 0, repeated: 0, blocked: Duration::ZERO, place: None }.put(&mut bytes);
        twin.pair.send(id, &bytes);
        let output = twin.pair.receive(id);
        require(
            contains(&output, "later") == (own == token),
            "only the subscriber must get the message that it has missed",
        )?;
        require(!contains(&output, "forged"), "a subscriber reads the log from inside a value")?;
        require(!contains(&output, "earlier"), "a subscriber gets a message from before its subscription")?;
    }
    Ok(())
}

/// The snapshot of the next primary lacks a value that an idle client has taken.
fn confirmed_replies(twin: &mut Twin, client: Client) -> Result<(), String> {
    twin.ask(client, "SET taken deleted-value; GETDEL taken");
    twin.wait(200);
    let before = twin.pair.replicated.len();
    twin.interrupt(true);
    require(
        !contains(&twin.pair.replicated[before..], "deleted-value"),
        "a snapshot contains a confirmed reply",
    )
}

/// Only the first primary publishes keyspace events.
fn keyspace_events(twin: &mut Twin, client: Client) -> Result<(), String> {
    let listeners = ["SUBSCRIBE __keyevent@0__:set", "PSUBSCRIBE *"].map(|line| {
        let listener = twin.connect();
        twin.ask(listener, line);
        listener
    });
    twin.ask(client, "CONFIG SET notify-keyspace-events EA");
    twin.wait(200);
    twin.interrupt(true);
    let is_closed = |listener| twin.receive(listener).ends_with("Broken(LostState)");
    require(listeners.into_iter().all(is_closed), "a subscriber of keyspace events stays without them")
}

/// An endless script runs on a primary that reports it, and on some that are killed first.
fn fatal_requests(twin: &mut Twin, client: Client) -> Result<(), String> {
    for is_reported in [true, false] {
        let careless = twin.connect();
        twin.ask(client, "PING");
        twin.send(client, "BLPOP work 0");
        twin.send(careless, "EVAL redis.call('SET','k',1)~while~true~do~redis.call('PING')~end 0");
        if is_reported {
            let id = twin.pair.primary.last_client.map_or(0, |client| client.0);
            twin.suspects.node_sent(format!(":{id}\r\n").as_bytes(), twin.pair.now.mono);
        } else {
            twin.interrupt(true);
            twin.resume(careless);
        }
        twin.interrupt(true);
        require(twin.receive(careless) == "FatalRequest", "a request that ends primaries goes to the next")?;
        let producer = twin.connect();
        twin.ask(producer, "RPUSH work 1");
        twin.resume(client);
        twin.wait(50);
        require(twin.receive(client) == "[work 1]", "such a request closes another connection")?;
    }
    Ok(())
}

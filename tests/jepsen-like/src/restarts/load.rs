//! The clients that write until their connection ends.
//!
//! Each client has its own keys, in one of three databases, and draws its commands at random: plain writes, transactions
//! and scripts, one by one or in pipelines. Some transactions also append to a list that all clients share.

use std::net::SocketAddr;
use std::thread::sleep;
use std::time::{Duration, Instant};

use tanist_client::{Client, Value, items, text};
use tanist_local::clients::events::timed_out;
use tanist_local::{Stop, Workers};
use tanist_types::Rng;

use super::writes::{Effect, Key, ORDER, Write};

/// The clients' databases; client 4 uses database 1.
pub(crate) const DATABASES: usize = 3;

/// Time limit for a reply.
const REPLY_TIMEOUT: Duration = Duration::from_secs(20);

/// Number of keys for plain `SET`.
const TEXTS: u64 = 8;

const SCRIPT: &[u8] = b"redis.call('SET', KEYS[1], ARGV[1]) return redis.call('RPUSH', KEYS[2], ARGV[2])";

/// A kind of write.
#[derive(Clone, Copy, Debug)]
enum Kind {
    Set,
    Increment,
    Append,
    Transaction,
    Script,
    /// A transaction that also appends to [`ORDER`].
    Ordered,
    /// A key that is written only once.
    Once,
}

const DRAWN: [Kind; 6] =
    [Kind::Set, Kind::Increment, Kind::Append, Kind::Transaction, Kind::Script, Kind::Ordered];

impl Kind {
    fn changes(self, number: u64) -> Vec<(Key, Effect)> {
        let key = |name, part| Key { name, part };
        match self {
            Kind::Set => vec![(key("text", number % TEXTS), Effect::Set)],
            Kind::Increment => vec![(key("count", 0), Effect::Increment)],
            Kind::Append => vec![(key("list", 0), Effect::Append)],
            Kind::Transaction => vec![(key("pair", 1), Effect::Set), (key("pair", 2), Effect::Set)],
            Kind::Script => vec![(key("script", 1), Effect::Set), (key("script", 2), Effect::Append)],
            Kind::Ordered => vec![(ORDER, Effect::Append), (key("ordered", 0), Effect::Increment)],
            Kind::Once => vec![(key("once", number), Effect::Set)],
        }
    }

    /// Queues the commands. Returns the number of replies; the last one decides.
    fn queue(self, link: &mut Client, client: usize, number: u64) -> usize {
        let names: Vec<String> = self.changes(number).iter().map(|(key, _)| key_name(client, *key)).collect();
        let key = |i: usize| names[i].as_bytes();
        let (text, digits) = (text_of(number), number.to_string());
        let (text, digits) = (text.as_bytes(), digits.as_bytes());
        match self {
            Kind::Set | Kind::Once => link.queue(&[b"SET", key(0), text]),
            Kind::Increment => link.queue(&[b"INCR", key(0)]),
            Kind::Append => link.queue(&[b"RPUSH", key(0), digits]),
            Kind::Script => link.queue(&[b"EVAL", SCRIPT, b"2", key(0), key(1), text, digits]),
            Kind::Transaction => {
                link.queue(&[b"MULTI"]);
                link.queue(&[b"SET", key(0), text]);
                link.queue(&[b"SET", key(1), text]);
                link.queue(&[b"EXEC"]);
                return 4;
            }
            Kind::Ordered => {
                let own = database(client).to_string();
                link.queue(&[b"MULTI"]);
                link.queue(&[b"SELECT", b"0"]);
                link.queue(&[b"RPUSH", key(0), format!("{client}:{number}").as_bytes()]);
                link.queue(&[b"SELECT", own.as_bytes()]);
                link.queue(&[b"INCR", key(1)]);
                link.queue(&[b"EXEC"]);
                return 6;
            }
        }
        1
    }
}

/// Returns the name of a client's key in the database.
pub(crate) fn key_name(client: usize, key: Key) -> String {
    if key == ORDER { ORDER.name.to_owned() } else { format!("client{client}:{key}") }
}

/// Returns the database of a client's own keys.
pub(crate) fn database(client: usize) -> usize {
    client % DATABASES
}

/// Returns the text that `SET` stores for a number: the number, and for some numbers a few kilobytes after it.
pub(crate) fn text_of(number: u64) -> String {
    let padding = if number.is_multiple_of(16) { (number * 37 % 6000) as usize } else { 0 };
    format!("{number}{}", "-".repeat(padding))
}

/// What a client did until its connection ended.
#[derive(Debug, Default)]
pub(crate) struct Sent {
    /// All writes that were not refused.
    pub(crate) writes: Vec<Write>,
    /// Number of the client's next write.
    pub(crate) next: u64,
    /// Number of refused writes.
    pub(crate) refused: u64,
    /// The first error reply, or the reason why there was no reply in time.
    pub(crate) error: Option<String>,
}

/// The running clients. They stop after their current pipelines.
pub(crate) type Load = Workers<Sent>;

/// Starts one thread per client. `next[i]` is the number of client `i`'s next write.
pub(crate) fn start_load(
    addr: SocketAddr,
    start: Instant,
    next: &[u64],
    pause: Duration,
    rng: &mut Rng,
) -> Load {
    Workers::start(next.iter().enumerate().map(|(id, &next)| {
        let rng = Rng::from_seed(rng.next_u64());
        move |stop: &Stop| Writer { id, start, next, rng, pause, sent: Sent::default() }.run(addr, stop)
    }))
}

/// Writes `count` keys once, as client `id`.
pub(crate) fn write_once(addr: SocketAddr, start: Instant, id: usize, count: u64) -> Sent {
    let rng = Rng::from_seed(0);
    let mut writer = Writer { id, start, next: 1, rng, pause: Duration::ZERO, sent: Sent::default() };
    let done = writer.connect(addr).and_then(|mut link| {
        while writer.next <= count {
            let batch = (count + 1 - writer.next).min(100);
            writer.exchange(&mut link, &vec![Kind::Once; batch as usize])?;
        }
        Ok(())
    });
    writer.ended(done)
}

struct Writer {
    id: usize,
    start: Instant,
    next: u64,
    rng: Rng,
    pause: Duration,
    sent: Sent,
}

impl Writer {
    fn run(mut self, addr: SocketAddr, stop: &Stop) -> Sent {
        let done = self.connect(addr).and_then(|mut link| {
            while !stop.is_set() {
                let batch = if self.rng.chance(2, 3) { 1 } else { 2 + self.rng.below(30) };
                let kinds: Vec<Kind> =
                    (0..batch).map(|_| DRAWN[self.rng.below(DRAWN.len() as u64) as usize]).collect();
                self.exchange(&mut link, &kinds)?;
                if self.rng.chance(3, 4) {
                    sleep(self.rng.between(Duration::ZERO, self.pause * 2));
                }
            }
            Ok(())
        });
        self.ended(done)
    }

    fn connect(&self, addr: SocketAddr) -> std::io::Result<Client> {
        let mut link = Client::connect(addr, REPLY_TIMEOUT)?;
        link.call(&["SELECT", &database(self.id).to_string()])?;
        Ok(link)
    }

    /// Sends one write of each kind together, and reads the replies.
    fn exchange(&mut self, link: &mut Client, kinds: &[Kind]) -> std::io::Result<()> {
        let sent = self.start.elapsed();
        let first = self.next;
        let replies: Vec<usize> = kinds
            .iter()
            .map(|kind| {
                self.next += 1;
                kind.queue(link, self.id, self.next - 1)
            })
            .collect();
        let mut result = link.flush();
        for (i, kind) in kinds.iter().enumerate() {
            let number = first + i as u64;
            let changes = kind.changes(number);
            let mut write = Write { number, changes, sent, acked: None, position: None };
            if result.is_ok() {
                match last_reply(link, replies[i]) {
                    Ok(Value::Error(error)) if !error.starts_with(b"UNCERTAIN") => {
                        let error = String::from_utf8_lossy(&error).into_owned();
                        self.sent.error.get_or_insert(error);
                        self.sent.refused += 1;
                        continue;
                    }
                    Ok(Value::Error(_)) => {}
                    Ok(reply) => {
                        write.acked = Some(self.start.elapsed());
                        write.position = position(*kind, &reply);
                    }
                    Err(error) => result = Err(error),
                }
            }
            self.sent.writes.push(write);
        }
        result
    }

    /// Returns what was sent. That the server ended is expected; that it did not reply is not.
    fn ended(mut self, result: std::io::Result<()>) -> Sent {
        if let Err(error) = result
            && timed_out(&error)
        {
            self.sent.error.get_or_insert(format!("no reply for {REPLY_TIMEOUT:?}"));
        }
        self.sent.next = self.next;
        self.sent
    }
}

fn last_reply(link: &mut Client, count: usize) -> std::io::Result<Value> {
    for _ in 1..count {
        link.read()?;
    }
    link.read()
}

/// Returns the length of [`ORDER`] after the transaction.
fn position(kind: Kind, reply: &Value) -> Option<usize> {
    match kind {
        Kind::Ordered => text(items(reply).get(1)?)?.parse().ok(),
        _ => None,
    }
}

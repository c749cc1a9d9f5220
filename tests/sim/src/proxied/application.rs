//! An application that relies on each command taking effect once, and so knows each reply in advance (W39).
//!
//! Its first connection writes in pipelines. The second one pops what that has pushed, and the third receives what it has published.
//! In a cluster, the first one also writes, reads and lists keys in several slots, and publishes on a shard channel.

use std::collections::{BTreeSet, VecDeque};
use tanist_resp::{Decoder, Value, encode_command};
use tanist_types::Rng;

/// The indexes of its connections.
const WRITER: usize = 0;
const CONSUMER: usize = 1;
pub(super) const SUBSCRIBER: usize = 2;
pub(super) const CONNECTIONS: usize = 3;
/// The writer waits with so many replies outstanding.
const MAX_PIPELINE: usize = 12;
/// Stands for any integer in an expected reply.
const ANY_NUMBER: &str = "#";
/// Stand for a reply with all keys of a [`Spread`] in any order, and for a page of its scan.
const ALL_KEYS: &str = "#keys";
const PAGE: &str = "#page";

/// One key in each of several slots. All have the same value.
#[derive(Default)]
struct Spread {
    keys: BTreeSet<String>,
    pattern: String,
    value: u64,
    /// The cursor of the scan, unless a page is on its way, and the keys that it has found.
    cursor: Option<String>,
    found: BTreeSet<String>,
}

/// The numbers of the messages on its shard channel that are on their way. They can overtake those of its other channel.
type ShardMessages = std::ops::Range<u64>;

impl Spread {
    /// Handles a page of the scan. Returns whether that has skipped no key.
    fn add_page(&mut self, page: &str) -> bool {
        let mut words = page.split_whitespace().map(str::to_owned);
        self.cursor = words.next().filter(|cursor| cursor.parse::<u64>().is_ok());
        self.found.extend(words);
        self.cursor
            .as_ref()
            .is_some_and(|cursor| cursor != "0" || std::mem::take(&mut self.found) == self.keys)
    }
}

#[derive(Default)]
struct Connection {
    unsent: Vec<u8>,
    decoder: Decoder,
    expected: VecDeque<String>,
}

pub(super) struct Application {
    /// Begins the names of its keys and its channel.
    name: String,
    connections: [Connection; CONNECTIONS],
    counter: u64,
    pushed: u64,
    published: u64,
    shard_messages: ShardMessages,
    is_subscribed: bool,
    /// It has no keys in a group.
    spread: Spread,
}

impl Application {
    pub(super) fn new(name: String) -> Application {
        Application::begin(name, "SELECT 1")
    }

    /// Creates one that has its keys in the slot of the first hash tag, and a further key in that of each.
    pub(super) fn in_cluster(name: &str, tags: &[String]) -> Application {
        let mut new = Application::begin(format!("{}{name}", tags[0]), "CLIENT SETNAME @");
        let keys = tags.iter().map(|tag| format!("{tag}{name}k")).collect();
        new.spread =
            Spread { keys, pattern: format!("*{name}k"), cursor: Some("0".into()), ..Spread::default() };
        new.write_spread();
        new.send(SUBSCRIBER, "SSUBSCRIBE @", "ssubscribe @ 1");
        new
    }

    fn begin(name: String, setting: &str) -> Application {
        let mut new = Application {
            name,
            connections: Default::default(),
            counter: 0,
            pushed: 0,
            published: 0,
            shard_messages: 0..0,
            is_subscribed: false,
            spread: Spread::default(),
        };
        new.send(WRITER, setting, "OK");
        new.send(CONSUMER, setting, "OK");
        new.send(CONSUMER, "BLPOP @q 0", "@q 1");
        new.send(SUBSCRIBER, "SUBSCRIBE @", "subscribe @ 1");
        new
    }

    /// Queues a command. `@` stands for the name of the application.
    fn send(&mut self, connection: usize, line: &str, reply: &str) {
        let (line, own) = (line.replace('@', &self.name), &mut self.connections[connection]);
        encode_command(&mut own.unsent, &line.split(' ').map(str::as_bytes).collect::<Vec<_>>());
        own.expected.push_back(reply.replace('@', &self.name));
    }

    /// Queues a few random commands.
    pub(super) fn act(&mut self, rng: &mut Rng) {
        for _ in 0..=rng.below(4) {
            if self.connections[WRITER].expected.len() >= MAX_PIPELINE {
                return;
            }
            match rng.below(if self.spread.keys.is_empty() { 7 } else { 12 }) {
                0 => self.increment("INCR @n"),
                1 => self.increment("EVAL return(redis.call('INCR',KEYS[1])) 1 @n"),
                2 => {
                    self.send(WRITER, "MULTI", "OK");
                    self.send(WRITER, "INCR @n", "QUEUED");
                    self.increment("EXEC");
                }
                3 => {
                    self.pushed += 1;
                    self.send(WRITER, &format!("RPUSH @q {}", self.pushed), ANY_NUMBER);
                    self.send(CONSUMER, "BLPOP @q 0", &format!("@q {}", self.pushed + 1));
                }
                4 if self.is_subscribed => {
                    self.published += 1;
                    self.send(WRITER, &format!("PUBLISH @ {}", self.published), ANY_NUMBER);
                    self.connections[SUBSCRIBER]
                        .expected
                        .push_back(format!("message {} {}", self.name, self.published));
                }
                7 => self.write_spread(),
                8 => {
                    let Spread { keys, value, .. } = &self.spread;
                    let values = vec![value.to_string(); keys.len()].join(" ");
                    self.send(
                        WRITER,
                        &keys.iter().fold("MGET".to_owned(), |line, key| line + " " + key),
                        &values,
                    );
                }
                9 if rng.chance(1, 4) => {
                    self.send(WRITER, &format!("KEYS {}", self.spread.pattern), ALL_KEYS)
                }
                10 => {
                    if let Some(cursor) = self.spread.cursor.take() {
                        self.send(
                            WRITER,
                            &format!("SCAN {cursor} MATCH {} COUNT 2", self.spread.pattern),
                            PAGE,
                        );
                    }
                }
                11 if self.is_subscribed => {
                    self.send(WRITER, &format!("SPUBLISH @ {}", self.shard_messages.end), ANY_NUMBER);
                    self.shard_messages.end += 1;
                }
                _ => self.send(WRITER, "GET @n", &self.counter.to_string()),
            }
        }
    }

    fn write_spread(&mut self) {
        self.spread.value += 1;
        let pairs: String =
            self.spread.keys.iter().map(|key| format!(" {key} {}", self.spread.value)).collect();
        self.send(WRITER, &format!("MSET{pairs}"), "OK");
    }

    fn increment(&mut self, line: &str) {
        self.counter += 1;
        self.send(WRITER, line, &self.counter.to_string());
    }

    /// Returns the next bytes of a connection. They often end within a command or a transaction.
    pub(super) fn take_unsent(&mut self, connection: usize, rng: &mut Rng) -> Vec<u8> {
        let unsent = &mut self.connections[connection].unsent;
        let count = unsent.len().min(rng.below(3 * unsent.len() as u64 + 1) as usize);
        unsent.drain(..count).collect()
    }

    /// Checks the next bytes for a connection. Returns the number of replies.
    pub(super) fn receive(&mut self, connection: usize, bytes: &[u8]) -> Result<u64, String> {
        let (own, mut count) = (&mut self.connections[connection], 0);
        own.decoder.feed(bytes);
        while let Some(reply) = own.decoder.next().map_err(|error| format!("an invalid reply: {error:?}"))? {
            let found = text(&reply);
            let expected = match found.starts_with("smessage") {
                true => self.shard_messages.next().map(|number| format!("smessage {} {number}", self.name)),
                false => own.expected.pop_front(),
            };
            let expected = expected.unwrap_or_default();
            let is_right = match &expected[..] {
                ANY_NUMBER => matches!(reply, Value::Int(_)),
                ALL_KEYS => {
                    let mut keys = Vec::from_iter(found.split(' '));
                    keys.sort_unstable();
                    keys.iter().eq(&self.spread.keys)
                }
                PAGE => self.spread.add_page(&found),
                _ => found == expected,
            };
            if !is_right {
                return Err(format!("'{found}' instead of '{expected}'"));
            }
            self.is_subscribed |= connection == SUBSCRIBER && own.expected.is_empty();
            count += 1;
        }
        Ok(count)
    }

    /// Returns whether anything is outstanding but the pop of the next element.
    pub(super) fn is_busy(&self) -> bool {
        self.connections.iter().map(|own| own.expected.len()).sum::<usize>() > 1
            || !self.shard_messages.is_empty()
    }
}

fn text(reply: &Value) -> String {
    match reply {
        Value::Null => "0".into(),
        Value::Int(number) => number.to_string(),
        Value::Array(items) => items.iter().map(text).collect::<Vec<_>>().join(" "),
        other => {
            String::from_utf8_lossy(other.as_error().or(other.as_bytes()).unwrap_or_default()).into_owned()
        }
    }
}

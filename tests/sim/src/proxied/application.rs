//! An application that relies on each command taking effect once, and so knows each reply in advance (W39).
//!
//! Its first connection writes in pipelines. The second one pops what that has pushed, and the third receives what it has published.

use std::collections::VecDeque;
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
    is_subscribed: bool,
}

impl Application {
    pub(super) fn new(name: String) -> Application {
        let mut new = Application {
            name,
            connections: Default::default(),
            counter: 0,
            pushed: 0,
            published: 0,
            is_subscribed: false,
        };
        new.send(WRITER, "SELECT 1", "OK");
        new.send(CONSUMER, "SELECT 1", "OK");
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
            match rng.below(7) {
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
                _ => self.send(WRITER, "GET @n", &self.counter.to_string()),
            }
        }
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
            let (found, expected) = (text(&reply), own.expected.pop_front().unwrap_or_default());
            if found != expected && !(expected == ANY_NUMBER && matches!(reply, Value::Int(_))) {
                return Err(format!("'{found}' instead of '{expected}'"));
            }
            self.is_subscribed |= connection == SUBSCRIBER;
            count += 1;
        }
        Ok(count)
    }

    /// Returns whether anything is outstanding but the pop of the next element.
    pub(super) fn is_busy(&self) -> bool {
        self.connections.iter().map(|own| own.expected.len()).sum::<usize>() > 1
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

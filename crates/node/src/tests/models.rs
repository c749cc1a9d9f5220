//! Random commands on all collection types, compared with models made of standard collections.
//!
//! Each step is a command with the expected reply, keyspace events, and keys that lose their expiry. The
//! limits of compact encodings are low, so every run crosses them. Some values pass through `DUMP` and
//! `RESTORE` and must keep their digest. After a run, a replica that applied the log must have the same data.
//! A failed run is reduced to the steps that it needs (see `runs`).

use super::*;
use runs::check_model;
use std::collections::{BTreeSet, VecDeque};

mod bitmaps;
mod geo;
mod hashes;
mod lists;
mod runs;
mod sets;
mod sketches;
mod sorted_sets;
mod streams;

/// Maximum number of elements in a compact encoding.
const MAX_COMPACT_LEN: usize = 8;
/// Maximum length of an element in a compact encoding, in bytes.
const MAX_COMPACT_ELEMENT: usize = 64;
const KEYS: [&str; 3] = ["a", "b", "c"];
/// Key of a type other than the model's; never written.
const OTHER_TYPE: &str = "alien";
const WRONG_TYPE: &str = "-WRONGTYPE Operation against a key holding the wrong kind of value";

/// A command and its expected effects.
struct Step {
    line: String,
    /// Expected reply. The word `?` matches any word, `?one|other` one of these.
    reply: String,
    /// The elements may be in any order.
    sorted: bool,
    /// Expected keyspace events: event and key.
    events: Vec<String>,
    /// Keys that were replaced, and so have no expiry.
    replaced: Vec<&'static str>,
}

impl Step {
    fn new(line: String, reply: impl Into<String>) -> Step {
        Step { line, reply: reply.into(), sorted: false, events: Vec::new(), replaced: Vec::new() }
    }

    fn sorted(line: String, reply: &[String]) -> Step {
        Step { sorted: true, ..Step::new(line, list(reply)) }
    }

    /// Expects this event after the others.
    fn event(self, name: &str, key: &str) -> Step {
        self.event_if(true, name, key)
    }

    /// Expects this event after the others, if `published`.
    fn event_if(mut self, published: bool, name: &str, key: &str) -> Step {
        if published {
            self.events.push(format!("{name} {key}"));
        }
        self
    }

    /// The value at `key` was replaced.
    fn replaced(mut self, key: &'static str) -> Step {
        self.replaced.push(key);
        self
    }

    /// For commands that store their result at `key`: expects `event` if there is `any` result, else `del` if
    /// the key existed.
    fn stored(self, event: &str, key: &'static str, any: bool, existed: bool) -> Step {
        if any { self.event(event, key).replaced(key) } else { self.event_if(existed, "del", key) }
    }
}

/// Expected contents of keys of one type.
trait Model: Default {
    /// Commands that prepare other keys.
    const SETUP: &'static [&'static str] = &["RPUSH alien x"];
    /// Whether the clock advances after a run until all short expiries have passed.
    const EXPIRES: bool = false;

    /// Applies a random command to the model. `now` is in milliseconds.
    fn step(&mut self, dice: &mut Dice, now: i64) -> Step;

    /// Returns the encoding of `key`, or `None` if it does not exist or the model does not predict it.
    fn encoding(&self, key: &str) -> Option<&'static str>;

    /// Returns whether `key` exists, or `None` if the model does not predict it.
    fn exists(&self, key: &str) -> Option<bool>;

    /// Returns whether `key` has only expired elements.
    fn is_dead(&self, _key: &str, _now: i64) -> bool {
        false
    }

    /// Returns read-only steps that check all of `key`.
    fn read_steps(&mut self, _key: &'static str, _now: i64) -> Vec<Step> {
        Vec::new()
    }

    /// Returns read commands whose replies must match on primary and replica, in any order.
    fn replica_reads(_key: &str) -> Vec<String> {
        Vec::new()
    }
}

struct Dice(Rng);

impl Dice {
    fn below(&mut self, n: usize) -> usize {
        self.0.below(n as u64) as usize
    }

    fn pick(&mut self, from: &[&'static str]) -> &'static str {
        from[self.below(from.len())]
    }

    fn key(&mut self) -> &'static str {
        self.pick(&KEYS)
    }

    /// Integers and texts. They repeat often, and some are long.
    fn element(&mut self) -> String {
        match self.below(20) {
            0..9 => self.below(14).to_string(),
            9..16 => format!("m{}", self.below(14)),
            16 => self.pick(&["-1", "9223372036854775807", "-9223372036854775808", "007"]).into(),
            17 => "long".repeat(16),
            18 => "longer".repeat(11),
            _ => self.below(100_000).to_string(),
        }
    }

    fn elements(&mut self, max: usize) -> Vec<String> {
        (0..=self.below(max)).map(|_| self.element()).collect()
    }

    fn keys(&mut self, max: usize) -> Vec<&'static str> {
        (0..=self.below(max)).map(|_| self.key()).collect()
    }

    /// Keys to read from; sometimes one has another type.
    fn sources(&mut self, max: usize) -> Vec<&'static str> {
        let mut keys = self.keys(max);
        if self.one_in(12) {
            let at = self.below(keys.len());
            keys[at] = OTHER_TYPE;
        }
        keys
    }

    fn one_in(&mut self, n: usize) -> bool {
        self.below(n) == 0
    }
}

fn int(n: usize) -> String {
    format!(":{n}")
}

fn list(items: &[String]) -> String {
    format!("[{}]", items.join(" "))
}

fn or_nil(item: Option<&String>) -> String {
    item.cloned().unwrap_or("(nil)".into())
}

/// Returns whether a reply matches the expected one, in which `?` stands for any word and `?a|b` for one of
/// these.
fn reply_matches(reply: &str, expected_reply: &str) -> bool {
    let (actual, expected): (Vec<&str>, Vec<&str>) =
        (reply.split(' ').collect(), expected_reply.split(' ').collect());
    let ends_alike = |actual: &str, expected: &str| {
        let brackets = |word: &str| word.len() - word.trim_end_matches(']').len();
        brackets(actual) == brackets(expected)
    };
    let one = |(actual, expected): (&&str, &&str)| match expected.strip_prefix('?') {
        None => actual == expected,
        Some(words) => {
            let mut words = words.trim_end_matches(']').split('|').peekable();
            // `?` alone matches any word.
            let any = words.next_if_eq(&"").is_some();
            ends_alike(actual, expected) && (any || words.any(|word| word == actual.trim_end_matches(']')))
        }
    };
    reply == expected_reply || actual.len() == expected.len() && actual.iter().zip(&expected).all(one)
}

fn sorted(reply: &str) -> String {
    let mut words: Vec<&str> = reply.trim_matches(['[', ']']).split(' ').collect();
    words.sort_unstable();
    format!("[{}]", words.join(" "))
}

fn config() -> ServerConfig {
    let mut config = ServerConfig::of_redis();
    for (directive, value) in [
        ("hash-max-listpack-entries", "8"),
        ("set-max-listpack-entries", "8"),
        ("set-max-intset-entries", "8"),
        ("zset-max-listpack-entries", "8"),
        ("list-max-listpack-size", "8"),
        ("stream-node-max-entries", "4"),
        ("hll-sparse-max-bytes", "200"),
        ("enable-debug-command", "yes"),
        ("notify-keyspace-events", "EA"),
    ] {
        config.set(directive, &[value]).expect("a directive");
    }
    config
}

/// Copies `key` through `DUMP` and `RESTORE`. Returns an error if the copy differs.
fn round_trip(w: &mut World, c: SessionId, key: &str) -> Result<(), String> {
    let [payload] = &w.replies(c, &format!("DUMP {key}"))[..] else { panic!("one reply") };
    let Some(payload) = payload.as_bytes() else { return Ok(()) };
    let mut bytes = Vec::new();
    // The digest includes the expiry.
    let expiry = w.run(c, &format!("PEXPIRETIME {key}")).replace(":-1", ":0");
    encode_command(&mut bytes, &[b"RESTORE", b"copy", &expiry.as_bytes()[1..], payload, b"ABSTTL"]);
    let (out, _) = w.raw(c, &bytes);
    let restored = show(&decode(&out)[0]);
    if restored != "OK" {
        return Err(format!("RESTORE of {key} failed: {restored}"));
    }
    let digests = w.run(c, &format!("DEBUG DIGEST-VALUE {key} copy"));
    let (original, copy) = digests.trim_matches(['[', ']']).split_once(' ').expect("two digests");
    w.run(c, "DEL copy");
    if original == copy { Ok(()) } else { Err(format!("the restored copy of {key} differs")) }
}

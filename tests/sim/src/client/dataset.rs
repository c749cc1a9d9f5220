//! Data that all clients change, on some plans. It exists before the first fault, so a snapshot takes many
//! steps, and keys change while it runs.
//!
//! Clients never read it, but all nodes must agree on it. The result of each change depends on the old value
//! or on other elements, so a key or element that a snapshot leaves out stays wrong.

use crate::plan::WorkPlan;
use tanist_types::{Epoch, Rng};

/// The epoch of the group from which a snapshot is copied. No simulated group gets that far.
pub(crate) const COPIED_EPOCH: Epoch = Epoch(5_000);

/// Number of strings.
const STRINGS: u64 = 48;
/// Number of collections of each type.
const COLLECTIONS: u64 = 2;
/// Initial number of elements of a collection. The nodes' settings make it a large one.
const ELEMENTS: u64 = 48;

/// Commands that create the data. All keys begin with `tag`.
pub(crate) fn fill(work: &WorkPlan, tag: &str) -> Vec<Vec<String>> {
    let mut commands: Vec<Vec<String>> =
        (0..STRINGS).map(|i| words(&["SET", &format!("{tag}counter:{i}"), &i.to_string()])).collect();
    for i in 0..COLLECTIONS {
        let create = |name: &str, key: &str, element: &dyn Fn(u64) -> Vec<String>| {
            let mut command = words(&[name, &format!("{tag}{key}:{i}")]);
            command.extend((0..ELEMENTS).flat_map(element));
            command
        };
        let member = |n: u64| format!("member:{n}");
        commands.push(create("RPUSH", "list", &|n| vec![member(n)]));
        commands.push(create("SADD", "set", &|n| vec![member(n)]));
        commands.push(create("HSET", "hash", &|n| vec![member(n), n.to_string()]));
        commands.push(create("ZADD", "zset", &|n| vec![n.to_string(), member(n)]));
        let entry = |_| words(&["XADD", &format!("{tag}stream:{i}"), "*", "field", "value"]);
        commands.extend((0..ELEMENTS).map(entry));
        if work.modules {
            let members =
                Vec::from_iter((0..ELEMENTS).map(|n| format!(r#""m{n}":{{"count":{n},"log":["first"]}}"#)));
            commands.push(words(&[
                "JSON.SET",
                &format!("{tag}document:{i}"),
                "$",
                &format!("{{{}}}", members.join(",")),
            ]));
            commands.push(words(&["DEL", &format!("{tag}filter:{i}")]));
            commands.push(words(&[
                "BF.RESERVE",
                &format!("{tag}filter:{i}"),
                "0.001",
                ["4", "9000"][i as usize % 2],
            ]));
        }
    }
    commands
}

/// Draws a command that changes the data.
pub(super) fn change(rng: &mut Rng, work: &WorkPlan, tag: &str) -> Vec<String> {
    if work.modules && rng.chance(2, 3) {
        return change_module_value(rng, tag);
    }
    let counter = format!("{tag}counter:{}", rng.below(STRINGS));
    let member = format!("member:{}", rng.below(ELEMENTS));
    let kind = ["list", "set", "hash", "zset", "stream"][rng.below(5) as usize];
    let index = rng.below(COLLECTIONS);
    let (key, next) = (format!("{tag}{kind}:{index}"), format!("{tag}{kind}:{}", (index + 1) % COLLECTIONS));
    let pick = rng.below(16);
    match (pick, kind) {
        (0..8, _) => words(&["INCR", &counter]),
        (8, _) => words(&["COPY", &key, &next, "REPLACE"]),
        (9, _) => words(&["PEXPIRE", &counter, "700"]),
        (10..12, "list") => words(&["LPOP", &key]),
        (_, "list") if pick < 14 => words(&["RPUSH", &key, &member]),
        (_, "list") => words(&["LMOVE", &key, &key, "LEFT", "RIGHT"]),
        (10..12, "set") => words(&["SREM", &key, &member]),
        (_, "set") => words(&["SADD", &key, &member]),
        (10, "hash") => words(&["HDEL", &key, &member]),
        (_, "hash") => words(&["HINCRBY", &key, &member, "1"]),
        (10, "zset") => words(&["ZREM", &key, &member]),
        (_, "zset") => words(&["ZINCRBY", &key, "1", &member]),
        _ => words(&["XADD", &key, "MAXLEN", &ELEMENTS.to_string(), "*", "field", &member]),
    }
}

fn change_module_value(rng: &mut Rng, tag: &str) -> Vec<String> {
    let (index, member) = (rng.below(COLLECTIONS), format!("$.m{}", rng.below(ELEMENTS)));
    let (document, filter) = (format!("{tag}document:{index}"), format!("{tag}filter:{index}"));
    match rng.below(12) {
        0..4 => words(&["BF.ADD", &filter, &rng.next_u64().to_string()]),
        4..7 => words(&["JSON.NUMINCRBY", &document, &format!("{member}.count"), "1"]),
        7 => words(&["JSON.NUMINCRBY", &document, "$[?(@.count<30)].count", "0.5"]),
        8 => words(&["JSON.ARRAPPEND", &document, &format!("{member}.log"), "1"]),
        9 => words(&["JSON.ARRPOP", &document, &format!("{member}.log"), "0"]),
        10 => words(&["JSON.DEL", &document, &format!("{member}.extra")]),
        _ => words(&["JSON.MERGE", &document, &member, r#"{"extra":true}"#]),
    }
}

/// Returns whether a change has failed because its document was not created yet, or was lost with the other data.
pub(super) fn lacks_document(error: &[u8]) -> bool {
    error.ends_with(b"a key that doesn't exist") || error.ends_with(b"must be created at the root")
}

/// Draws a write that changes the data differently if it is applied twice, or to an older value.
pub(crate) fn counting_write(rng: &mut Rng) -> Vec<String> {
    let mark = rng.below(10).to_string();
    match rng.below(16) {
        0..6 => words(&["INCR", "count"]),
        6..9 => words(&["APPEND", "text", &mark]),
        9..12 => words(&["RPUSH", "queue", &mark]),
        12..15 => words(&["LPOP", "queue"]),
        _ => words(&["DEL", "text"]),
    }
}

/// Returns a snapshot in which the keys of [`counting_write`] have expired long ago. It has no log position, unless it
/// `is_copied` from a group in a late epoch.
pub(crate) fn snapshot_with_expired_keys(is_copied: bool) -> Vec<u8> {
    let string = |text: &str| [&[text.len() as u8], text.as_bytes()].concat();
    let expired = [&[0xfc][..], &1_000_u64.to_le_bytes()].concat();
    let (mut file, id) = (b"REDIS0009".to_vec(), "c".repeat(40));
    let position = [
        ("repl-id", &*id),
        ("repl-offset", "900"),
        ("tanist-lineage", &format!("{}:{id}:800", COPIED_EPOCH.0)),
    ];
    for (name, value) in position.into_iter().filter(|_| is_copied) {
        file.extend([&[0xfa][..], &string(name), &string(value)].concat());
    }
    file.extend([0xfe, 0]);
    for key in ["count", "text"] {
        file.extend([&expired[..], &[0], &string(key), &string("7")].concat());
    }
    file.extend([&expired[..], &[1], &string("queue"), &[1], &string("old")].concat());
    file.extend([&[0][..], &string("kept"), &string("1")].concat());
    // A checksum of zero is not checked.
    file.extend([0xff, 0, 0, 0, 0, 0, 0, 0, 0]);
    file
}

fn words(words: &[&str]) -> Vec<String> {
    words.iter().map(|&word| word.to_owned()).collect()
}

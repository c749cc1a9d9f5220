//! Compares with recordings of Redis 8.8 and its modules of version 8.8.0.
//!
//! A line of a recording begins a round on a new connection, or has a command and its reply. A reply is text after its RESP
//! type, with `#` and hexadecimal digits instead of invalid UTF-8, or a list that begins with its type.

use super::*;
use serde_json::{Value as Json, json};

/// With this error, the module refuses to clear or merge a number in an array of numbers. Tanist does that.
const FAULT: &str = "bad object type";
/// In the round with this index, the module keeps a part of a calculation that has failed.
const PARTIAL_WRITE: usize = 10;

struct Round {
    protocol: String,
    calls: Vec<(Vec<String>, Json)>,
}

fn rounds(compressed: &[u8]) -> Vec<Round> {
    let mut rounds: Vec<Round> = Vec::new();
    for line in String::from_utf8(zstd::decode_all(compressed).unwrap()).unwrap().lines() {
        match serde_json::from_str(line).unwrap() {
            Json::Object(start) => {
                rounds.push(Round { protocol: start["protocol"].to_string(), calls: Vec::new() })
            }
            call => rounds.last_mut().unwrap().calls.push(serde_json::from_value(call).unwrap()),
        }
    }
    rounds
}

/// Reads a reply in the form of the recordings.
fn take_reply(bytes: &mut &[u8]) -> Json {
    let end = bytes.windows(2).position(|pair| pair == b"\r\n").unwrap();
    let line = String::from_utf8_lossy(&bytes.split_off(..end + 2).unwrap()[..end]);
    match line.split_at(1) {
        (kind @ ("$" | "*"), "-1") => json!(format!("_{kind}")),
        (kind @ ("*" | "%" | "~"), count) => {
            let count = count.parse::<usize>().unwrap() * if kind == "%" { 2 } else { 1 };
            [json!(kind)].into_iter().chain((0..count).map(|_| take_reply(bytes))).collect()
        }
        ("$", len) => {
            let len: usize = len.parse().unwrap();
            let data = &bytes.split_off(..len + 2).unwrap()[..len];
            let hex =
                || format!("$#{}", Vec::from_iter(data.iter().map(|byte| format!("{byte:02x}"))).concat());
            json!(str::from_utf8(data).map_or_else(|_| hex(), |text| format!("${text}")))
        }
        _ => json!(line),
    }
}

/// Errors agree whatever their text is. The module returns the results of several paths in a random order.
fn agree(command: &[String], expected: &Json, actual: &Json) -> bool {
    match (expected, actual) {
        (Json::Array(a), Json::Array(b)) => {
            a.len() == b.len() && a.iter().zip(b).all(|(a, b)| agree(command, a, b))
        }
        (Json::String(a), Json::String(b))
            if command[0] == "JSON.GET" && command.len() == 4 && a.starts_with("${") =>
        {
            serde_json::from_str::<Json>(&a[1..]).ok() == serde_json::from_str(&b[1..]).ok()
        }
        (Json::String(a), Json::String(b)) => a == b || a.starts_with('-') && b.starts_with('-'),
        _ => false,
    }
}

/// Runs a round up to its end, or to the fault of the module. Returns whether it has reached the end.
fn replay(w: &mut World, round: &Round) -> bool {
    let c = w.connect();
    w.run(c, &format!("HELLO {}", round.protocol));
    round.calls.iter().all(|(command, expected)| {
        let actual = take_reply(&mut &w.raw(c, &request(command)).0[..]);
        let agrees = agree(command, expected, &actual);
        assert!(
            agrees || expected.to_string().contains(FAULT),
            "{command:?}\nexpected {expected}\n     got {actual}"
        );
        agrees
    })
}

#[test]
fn replies_are_those_of_redis_and_the_log_rebuilds_the_data() {
    let (rounds, mut complete) = (rounds(include_bytes!("replies.jsonl.zst")), 0);
    let [(mut w, c), (mut replica, d)] = [with_modules(), with_modules()];
    for (_, round) in rounds.iter().enumerate().filter(|(index, _)| *index != PARTIAL_WRITE) {
        w.record();
        complete += usize::from(replay(&mut w, round));
        super::super::model::apply(&mut replica, &w.node.log.recorded.take().unwrap());
        assert_eq!(replica.run(d, "DEBUG DIGEST"), w.run(c, "DEBUG DIGEST"), "{:?}", round.calls);
    }
    assert_eq!((complete, rounds.len()), (463, 489));
}

#[test]
fn snapshot_of_redis_has_the_same_values_also_after_a_save() {
    let (mut w, _) = with_modules();
    let mut file = zstd::decode_all(&include_bytes!("snapshot.rdb.zst")[..]).unwrap();
    for _ in 0..2 {
        load(&mut w, &file).unwrap();
        file = save(&mut w);
        assert!(rounds(include_bytes!("snapshot.jsonl.zst")).iter().all(|round| replay(&mut w, round)));
    }
}

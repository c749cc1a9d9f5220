//! Streams: what is logged, payloads, consumer groups on a replica.

use super::sets::restore_all;
use super::*;

/// A payload of Valkey 9.1: six entries, the second deleted, in a compressed node; a group with two consumers
/// and three pending entries; and a group whose consumer has received nothing.
const VALKEY_PAYLOAD: &str = "\
    15011000000000000000010000000000000001c34065406e126e0000002b0005010101020181660281670200200900002001\
    080101827631030501032009401302827632200d000220010000201302827633600d0003200d0004200d0034600d0004200d\
    0005200d0035200d400940450b856f746865720601010601ff05060101010201060203677270040181ffffffffffffffff03\
    000000000000000100000000000000017ac38e1ea201000001000000000000000300000000000000017ac38e1ea201000001\
    000000000000000400000000000000019cc38e1ea2010000010205616c6963657ac38e1ea20100007ac38e1ea20100000200\
    0000000000000100000000000000010000000000000003000000000000000103626f629cc38e1ea20100009cc38e1ea20100\
    000100000000000000040000000000000001046c617465060181ffffffffffffffff0001056361726f6ce5c38e1ea2010000\
    ffffffffffffffff00";

fn valkey_payload() -> Vec<u8> {
    from_hex(VALKEY_PAYLOAD)
}

fn from_hex(text: &str) -> Vec<u8> {
    let digits: Vec<u8> = text.chars().filter_map(|c| c.to_digit(16)).map(|d| d as u8).collect();
    digits.chunks(2).map(|pair| pair[0] << 4 | pair[1]).collect()
}

/// Restores a value with a valid checksum.
fn restore(w: &mut World, c: SessionId, value: &[u8]) -> Value {
    let mut payload = value.to_vec();
    payload.extend_from_slice(&11u16.to_le_bytes());
    let crc = tanist_rdb::Crc64::of(&payload);
    payload.extend_from_slice(&crc.to_le_bytes());
    w.call(c, &[b"RESTORE", b"s", b"0", &payload, b"REPLACE"])
}

#[test]
fn xadd_and_xtrim_are_logged_with_exact_ids_and_limits() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "CONFIG SET stream-node-max-entries 3");
    w.record();
    w.run(c, "XADD s * f v");
    for n in 2..9 {
        w.run(c, &format!("XADD s 1700000000000-{n} f v"));
    }
    for (line, logged) in [
        ("XADD s 1700000000000-* f v", &["XADD s 1700000000000-9 f v"][..]),
        ("XADD s NOMKSTREAM MAXLEN ~ 4 * f v", &["XADD s NOMKSTREAM MAXLEN = 4 1700000000000-10 f v"]),
        (
            "XADD s MINID ~ 1700000000000-8 1700000000001-1 f v",
            &["XADD s MINID = 1700000000000-7 1700000000001-1 f v"],
        ),
        ("XTRIM s MAXLEN ~ 1 LIMIT 2", &[]),
        ("XTRIM s MAXLEN ~ 1", &["XTRIM s MAXLEN = 2"]),
        ("XTRIM s MAXLEN 1", &["XTRIM s MAXLEN 1"]),
        ("XTRIM s MAXLEN 1", &[]),
        ("XDEL s 1-1", &[]),
        ("XADD none NOMKSTREAM * f v", &[]),
        ("XSETID s 1700000000009-0 ENTRIESADDED 20", &["XSETID s 1700000000009-0 ENTRIESADDED 20"]),
        ("XADD s 1-1 f v", &[]),
        ("XDEL s 1700000000001-1", &["XDEL s 1700000000001-1"]),
    ] {
        w.recorded();
        w.run(c, line);
        assert_eq!(w.recorded(), logged, "{line}");
    }
    assert_eq!(w.run(c, "EXISTS s"), ":1", "a stream may be empty");
}

#[test]
fn failed_xadd_creates_no_stream() {
    let (mut w, c) = World::new().with_client();
    let maximum = "18446744073709551615-18446744073709551615";
    assert_eq!(w.run(c, &format!("XADD s {maximum} f v")), maximum);
    assert!(w.run(c, "XADD s * f v").starts_with("-ERR The stream has exhausted the last possible ID"));
    assert_eq!(w.run(c, "XADD t 0-0 f v"), "-ERR The ID specified in XADD must be greater than 0-0");
    assert_eq!(w.run(c, "EXISTS t"), ":0");
}

#[test]
fn valkey_payload_restores_stream_with_groups() {
    let (mut w, c) = World::configured(&[DEBUG_ON]).with_client();
    assert_eq!(show(&restore(&mut w, c, &valkey_payload())), "OK");
    assert_eq!(w.run(c, "XLEN s"), ":5");
    assert_eq!(w.run(c, "XRANGE s 3-1 5 COUNT 2"), "[[3-1 [f 3 g v3]] [4-1 [f 4 g v4]]]");
    let full = w.run(c, "XINFO STREAM s FULL COUNT 1");
    for part in [
        "max-deleted-entry-id 2-1 entries-added :6 recorded-first-entry-id 1-1",
        "name grp last-delivered-id 4-1 entries-read (nil) lag (nil) pel-count :3 pending [[1-1 alice :1795809002362 :1]]",
        "name bob seen-time :1795809002396 active-time :1795809002396 pel-count :1",
        "name late last-delivered-id 6-1 entries-read (nil) lag :0 pel-count :0",
        "name carol seen-time :1795809002469 active-time :-1 pel-count :0",
    ] {
        assert!(full.contains(part), "{part} in {full}");
    }
    restore_all(&mut w, c, "s");
    w.node.data.check();
}

#[test]
fn damaged_stream_payload_is_rejected_or_consistent() {
    let (mut w, c) = World::new().with_client();
    let good = valkey_payload();
    let mut rng = Rng::from_seed(5);
    let mut restored_streams = 0;
    for _ in 0..6000 {
        let mut bad = good.clone();
        for _ in 0..=rng.below(3) {
            let at = rng.below(bad.len() as u64) as usize;
            bad[at] = rng.below(256) as u8;
        }
        if rng.chance(1, 4) {
            bad.truncate(1 + rng.below(bad.len() as u64) as usize);
        }
        let restored = show(&restore(&mut w, c, &bad));
        if restored != "OK" {
            assert!(restored.starts_with('-'), "{restored}");
            continue;
        }
        if w.run(c, "TYPE s") == "stream" {
            restored_streams += 1;
            let len = w.run(c, "XLEN s");
            for line in ["XRANGE s - +", "XREVRANGE s + -"] {
                let Value::Array(entries) = w.replies(c, line).remove(0) else { panic!("no entries") };
                assert_eq!(format!(":{}", entries.len()), len);
            }
            w.replies(c, "XINFO STREAM s FULL COUNT 0");
            w.replies(c, "XADD s * f v");
            w.replies(c, "XDEL s 3-1");
            w.replies(c, "XTRIM s MAXLEN 1");
        }
        w.node.data.check();
    }
    assert!(restored_streams > 100, "{restored_streams} damaged streams were restored");
}

#[test]
fn group_reads_and_claims_are_logged_as_xclaim() {
    let (mut w, c) = World::new().with_client();
    w.record();
    for n in 1..5 {
        w.run(c, &format!("XADD s {n}-1 f v"));
    }
    w.run(c, "XGROUP CREATE s g 0");
    let claim = |who: &str, id: &str, count: u32, last: &str| {
        format!("XCLAIM s g {who} 0 {id} TIME 1700000000000 RETRYCOUNT {count} FORCE JUSTID LASTID {last}")
    };
    let transaction = |lines: Vec<String>| {
        let mut all = vec!["MULTI".to_owned()];
        all.extend(lines);
        all.push("EXEC".to_owned());
        all
    };
    let steps: Vec<(&str, Vec<String>)> = vec![
        (
            "XREADGROUP GROUP g c COUNT 2 STREAMS s >",
            transaction(vec![
                claim("c", "1-1", 1, "1-1"),
                claim("c", "2-1", 1, "2-1"),
                "XGROUP SETID s g 2-1 ENTRIESREAD 2".into(),
            ]),
        ),
        (
            "XREADGROUP GROUP g d NOACK STREAMS s >",
            transaction(vec![
                "XGROUP CREATECONSUMER s g d".into(),
                "XGROUP SETID s g 4-1 ENTRIESREAD 4".into(),
            ]),
        ),
        ("XREADGROUP GROUP g d NOACK STREAMS s >", vec![]),
        ("XREADGROUP GROUP g e STREAMS s >", vec!["XGROUP CREATECONSUMER s g e".into()]),
        ("XREADGROUP GROUP g c COUNT 1 STREAMS s 0", vec![claim("c", "1-1", 2, "4-1")]),
        ("XACK s g 9-1", vec![]),
        ("XACK s g 1-1 9-1", vec!["XACK s g 1-1 9-1".into()]),
        ("XCLAIM s g f 0 2-1", vec![claim("f", "2-1", 2, "4-1")]),
        ("XCLAIM s g f 1000 2-1", vec![]),
        ("XCLAIM s g f 0 9-9 LASTID 5-5", vec!["XGROUP SETID s g 5-5 ENTRIESREAD 4".into()]),
        ("XCLAIM s g h 0 1-1 FORCE JUSTID", vec![claim("h", "1-1", 1, "5-5")]),
        ("XDEL s 2-1", vec!["XDEL s 2-1".into()]),
        ("XAUTOCLAIM s g i 0 0", transaction(vec![claim("i", "1-1", 2, "5-5"), claim("f", "2-1", 2, "5-5")])),
        ("XAUTOCLAIM s g i 1 0", vec![]),
        ("XGROUP CREATECONSUMER s g i", vec![]),
        ("XGROUP DELCONSUMER s g i", vec!["XGROUP DELCONSUMER s g i".into()]),
        ("XGROUP DELCONSUMER s g i", vec![]),
        ("XGROUP SETID s g $", vec!["XGROUP SETID s g $".into()]),
        ("XGROUP DESTROY s g", vec!["XGROUP DESTROY s g".into()]),
        ("XGROUP DESTROY s g", vec![]),
    ];
    for (line, logged) in steps {
        w.recorded();
        w.run(c, line);
        assert_eq!(w.recorded(), logged, "{line}");
    }
}

fn random_command(rng: &mut Rng) -> String {
    let mut pick = |words: &[&str]| words[rng.below(words.len() as u64) as usize].to_owned();
    let (key, group, consumer) = (pick(&["s", "t"]), pick(&["g", "h"]), pick(&["c", "d", "e"]));
    let (one, two) = (pick(&["1", "2", "3", "5"]), pick(&["0", "4", "6"]));
    match pick(&["a", "a", "a", "r", "r", "r", "n", "0", "k", "c", "f", "u", "g", "S", "D", "x", "t", "m"])
        .as_str()
    {
        "a" => format!("XADD {key} * f v"),
        "r" => format!("XREADGROUP GROUP {group} {consumer} COUNT {one} STREAMS {key} >"),
        "n" => format!("XREADGROUP GROUP {group} {consumer} COUNT {one} NOACK STREAMS s t > >"),
        "0" => format!("XREADGROUP GROUP {group} {consumer} COUNT {one} STREAMS {key} 0"),
        "k" => format!("XACK {key} {group} 1700000000000-{one} 1700000000000-{two}"),
        "c" => format!("XCLAIM {key} {group} {consumer} 0 1700000000000-{one} 1700000000000-{two}"),
        "f" => format!("XCLAIM {key} {group} {consumer} 0 1700000000000-{one} FORCE IDLE {two}"),
        "u" => format!("XAUTOCLAIM {key} {group} {consumer} {two} - COUNT {one}"),
        "g" => format!("XGROUP CREATE {key} {group} {two} MKSTREAM"),
        "S" => format!("XGROUP SETID {key} {group} 1700000000000-{two}"),
        "D" => format!("XGROUP DELCONSUMER {key} {group} {consumer}"),
        "x" => format!("XDEL {key} 1700000000000-{one}"),
        "t" => format!("XTRIM {key} MAXLEN ~ {one}"),
        _ => format!("XADD {key} MAXLEN {one} * f v"),
    }
}

/// Returns `XINFO STREAM FULL` without the times of the consumers.
fn stream_info(w: &mut World, c: SessionId, key: &str) -> String {
    let mut words: Vec<String> =
        w.run(c, &format!("XINFO STREAM {key} FULL COUNT 0")).split(' ').map(str::to_owned).collect();
    for i in 1..words.len() {
        if words[i - 1] == "seen-time" || words[i - 1] == "active-time" {
            words[i].clear();
        }
    }
    words.join(" ")
}

#[test]
fn replica_and_payload_keep_consumer_groups() {
    for seed in 0..30 {
        let (mut w, c) = World::new().with_client();
        w.run(c, "CONFIG SET stream-node-max-entries 3");
        w.record();
        let mut rng = Rng::from_seed(seed);
        for _ in 0..120 {
            let line = random_command(&mut rng);
            w.replies(c, &line);
            if rng.chance(1, 10) {
                w.advance_ms(3);
            }
        }
        let (mut copy, d) = World::new().with_client();
        copy.now = w.now;
        copy.run(d, "CONFIG SET stream-node-max-entries 3");
        for line in w.recorded() {
            copy.replies(d, &line);
        }
        for key in ["s", "t"] {
            if w.run(c, &format!("EXISTS {key}")) == ":0" {
                continue;
            }
            let expected = stream_info(&mut w, c, key);
            assert_eq!(stream_info(&mut copy, d, key), expected, "seed {seed}");
            let Value::Bulk(payload) = w.call(c, &[b"DUMP", key.as_bytes()]) else { panic!("a payload") };
            w.call(c, &[b"RESTORE", b"again", b"0", &payload, b"REPLACE"]);
            assert_eq!(stream_info(&mut w, c, "again"), expected, "seed {seed}");
        }
        w.node.data.check();
    }
}

/// Redis 7.0 has made these of the entries 1-1, 2-1 and 3-1, with `XDEL s 3-1` and `XSETID s 2-1`. The last two also have
/// the entry 2-2, in the same node and in a new one.
#[test]
fn deleted_entries_above_the_last_id_are_loaded() {
    let payloads = [
        "1301100000000000000001000000000000000133330000001400020101010101816602000102010001000181760204010201\
         0101000181760204010301020100018176020401ff020201010103010300",
        "130110000000000000000100000000000000013e3e0000001900030101010101816602000102010001000181760204010201\
         01010001817602040103010201000181760204010201010101018176020401ff030202010103010400",
        "1302100000000000000001000000000000000133330000001400020101010101816602000102010001000181760204010201\
         0101000181760204010301020100018176020401ff10000000000000000200000000000000021d1d0000000a000101000101\
         0181660200010201000100018176020401ff030202010103010400",
    ];
    for (payload, length) in payloads.into_iter().zip([":2", ":3", ":3"]) {
        let (mut w, c) = World::new().with_client();
        assert_eq!(show(&restore(&mut w, c, &from_hex(payload))), "OK");
        w.assert_replies(c, &[("XLEN s", length), ("XADD s 2-3 f v", "2-3"), ("XDEL s 2-3", ":1")]);
    }
}

#[test]
fn stream_whose_last_id_goes_back_can_always_be_restored() {
    let mut rng = tanist_types::Rng::from_seed(1);
    for node_size in ["1", "3", "100"] {
        let (mut w, c) = World::configured(&[("stream-node-max-entries", node_size)]).with_client();
        w.run(c, "XADD t 1-1 f v");
        for _ in 0..3000 {
            let id = format!("{}-1", 1 + rng.below(12));
            let line = match rng.below(6) {
                0..3 => format!("XADD t {id} f{} v", rng.below(2)),
                3..5 => format!("XDEL t {id}"),
                _ => format!("XTRIM t MINID {id}"),
            };
            // This lets the last id go below those of deleted entries.
            w.run(c, "XSETID t 99-1 MAXDELETEDID 0-1");
            let lowest = (1..=12).find(|ms| w.run(c, &format!("XSETID t {ms}-1")) == "OK");
            assert!(lowest.is_some());
            w.run(c, &line);
            let Value::Bulk(payload) = w.call(c, &[b"DUMP", b"t"]) else { panic!("no payload") };
            assert_eq!(show(&w.call(c, &[b"RESTORE", b"s", b"0", &payload, b"REPLACE"])), "OK", "{line}");
            assert_eq!(w.run(c, "XRANGE s - +"), w.run(c, "XRANGE t - +"), "{line}");
        }
    }
}

#[test]
fn emptied_node_stays_as_in_redis_but_is_not_written() {
    for references in ["KEEPREF", "ACKED", "DELREF"] {
        let (mut w, c) = World::new().with_client();
        w.run_all(
            c,
            &["XADD s 1-0 f v", "XADD s 2-0 f v", "XDEL s 2-0", &format!("XTRIM s MINID 2 {references}")],
        );
        assert!(w.run(c, "XINFO STREAM s").contains("radix-tree-keys :1"), "{references}");
        let Value::Bulk(payload) = w.call(c, &[b"DUMP", b"s"]) else { panic!("no payload") };
        assert_eq!(payload[1], 0, "the number of nodes");
    }
}

#[test]
fn lag_leaves_out_trimmed_entries_and_is_never_negative() {
    let (mut w, c) = World::new().with_client();
    for (lines, lag) in [
        (
            "XGROUP CREATE s g 0 MKSTREAM; XADD s 1 f v; XREADGROUP GROUP g c STREAMS s >; XADD s 2 f v; XADD s MAXLEN 1 3 f v",
            1,
        ),
        ("XTRIM s MAXLEN 0", 0),
        ("XADD s 4 f v; XGROUP SETID s g $ ENTRIESREAD 60", 0),
    ] {
        lines.split("; ").for_each(|line| _ = w.run(c, line));
        assert!(w.run(c, "XINFO GROUPS s").contains(&format!("lag :{lag}")), "{lines}");
    }
}

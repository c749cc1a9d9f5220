//! Hashes: commands, field expiry, what is logged, payloads.

use super::sets::{check_replies, restore_all};
use super::*;

/// The test clock, in milliseconds.
const NOW: i64 = 1_700_000_000_000;

/// Checks the effects of the last command. Only commands remove expired fields.
fn logged(commands: &str, effects: &str) {
    let mut w = World::new();
    w.node.debug.active_expire = false;
    super::effects::check_in(w, commands, effects);
}

#[test]
fn hash_commands_set_read_and_delete_fields() {
    check_replies(&[
        ("HSET h a 1 b 2 a 3", ":2"),
        ("OBJECT ENCODING h", "listpack"),
        ("HGETALL h", "[a 3 b 2]"),
        ("HSETNX h a 4", ":0"),
        ("HMSET h c x", "OK"),
        ("HMGET h a zz c", "[3 (nil) x]"),
        ("HSTRLEN h c", ":1"),
        ("HINCRBY h a 4", ":7"),
        ("HINCRBY h c 1", "-ERR hash value is not an integer"),
        ("HINCRBYFLOAT h n 10.5", "10.5"),
        ("HINCRBYFLOAT h n 0.1", "10.6"),
        ("HKEYS h", "[a b c n]"),
        ("HVALS h", "[7 2 x 10.6]"),
        ("HDEL h a b zz", ":2"),
        ("HEXISTS h a", ":0"),
        ("HLEN h", ":2"),
        ("HSCAN h 0 NOVALUES", "[0 [c n]]"),
        ("HRANDFIELD h 5", "[c n]"),
        ("HDEL h c n", ":2"),
        ("EXISTS h", ":0"),
        ("HSET h a", "-ERR wrong number of arguments for 'hset' command"),
    ]);
}

#[test]
fn long_value_converts_listpack_to_hashtable() {
    let (short, long) = ("v".repeat(64), "v".repeat(65));
    let (mut w, c) = World::new().with_client();
    w.run(c, &format!("HSET h a {short}"));
    assert_eq!(w.run(c, "OBJECT ENCODING h"), "listpack");
    w.run(c, &format!("HSET h a {long}"));
    assert_eq!((w.run(c, "OBJECT ENCODING h"), w.run(c, "HLEN h")), ("hashtable".into(), ":1".into()));
}

#[test]
fn hexpire_checks_its_conditions() {
    check_replies(&[
        ("HSET h a 1 b 2", ":2"),
        ("HEXPIRE h 100 FIELDS 2 a zz", "[:1 :-2]"),
        ("OBJECT ENCODING h", "listpackex"),
        ("HTTL h FIELDS 3 a b zz", "[:100 :-1 :-2]"),
        ("HPEXPIRETIME h FIELDS 1 a", &format!("[:{}]", NOW + 100_000)),
        ("HEXPIRE h 50 NX FIELDS 2 a b", "[:0 :1]"),
        ("HEXPIRE h 70 GT FIELDS 2 a b", "[:0 :1]"),
        ("HEXPIRE h 60 LT FIELDS 2 a b", "[:1 :1]"),
        ("HPERSIST h FIELDS 2 a a", "[:1 :-1]"),
        ("HEXPIRE h 9 XX FIELDS 2 a b", "[:0 :1]"),
        (
            "HEXPIRE h 9 NX GT FIELDS 1 a",
            "-ERR NX and XX, GT or LT options at the same time are not compatible",
        ),
        (
            "HEXPIRE h 9 FIELDS 2 a",
            "-ERR numfields should be greater than 0 and match the provided number of fields",
        ),
        ("HEXPIRE h -9 FIELDS 1 a", "-ERR invalid expire time in 'hexpire' command"),
        ("HEXPIRE h 0 FIELDS 2 a a", "[:2 :-2]"),
        ("HEXPIREAT h 1 FIELDS 1 b", "[:2]"),
        ("EXISTS h", ":0"),
        ("HTTL h FIELDS 1 a", "[:-2]"),
    ]);
}

#[test]
fn expired_fields_are_hidden_before_removal() {
    let (mut w, c) = World::new().with_client();
    w.node.debug.active_expire = false;
    w.run(c, "HSET h a 1 b 2 c 3");
    w.run(c, "HPEXPIRE h 10 FIELDS 2 a b");
    w.advance_ms(11);
    for (line, reply) in [
        ("HLEN h", ":3"),
        ("HGETALL h", "[c 3]"),
        ("HGET h a", "(nil)"),
        ("HTTL h FIELDS 1 a", "[:-2]"),
        ("HEXPIRE h 9 FIELDS 1 a", "[:-2]"),
        ("HDEL h a", ":0"),
        ("HRANDFIELD h 5", "[c]"),
        ("HSCAN h 0", "[0 [c 3]]"),
        ("HINCRBY h a 7", ":7"),
        ("HSETNX h b 8", ":1"),
        ("HTTL h FIELDS 2 a b", "[:-1 :-1]"),
        ("HLEN h", ":3"),
    ] {
        assert_eq!(w.run(c, line), reply, "{line}");
    }
}

#[test]
fn expired_fields_are_removed_and_logged() {
    let (mut w, c) = World::new().with_client();
    for n in 0..2_000 {
        w.run(c, &format!("HSETEX h{} PX 10 FIELDS 1 f{n} v", n % 7));
    }
    w.run(c, "HSET h0 stays v");
    assert!(w.run(c, "INFO keyspace").contains("keys_with_volatile_items=7"));
    w.record();
    w.advance_ms(11);
    let mut ticks = 0;
    while w.node.stats.keys.expired_fields < 2_000 {
        w.advance_ms(1);
        ticks += 1;
        assert!(ticks < 500, "only {} have been removed", w.node.stats.keys.expired_fields);
    }
    assert_eq!(w.run(c, "DBSIZE"), ":1");
    assert_eq!(w.run(c, "HGETALL h0"), "[stays v]");
    assert!(w.run(c, "INFO keyspace").contains("keys_with_volatile_items=0"));
    let fields: usize = w
        .recorded()
        .iter()
        .filter_map(|line| line.strip_prefix("HDEL h"))
        .map(|rest| rest.split(' ').count() - 1)
        .sum();
    assert_eq!(fields, 2_000);
    w.node.data.check();
}

#[test]
fn hsetex_checks_key_then_expiry_then_fields() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "HSET h a 1");
    let refused = "-ERR value is not an integer or out of range";
    for (line, reply) in [
        ("HSETEX h NX PXAT x FIELDS 1 a 2", ":0"),
        ("HSETEX h NX FXX PXAT x FIELDS 1 b 2", ":0"),
        ("HSETEX none XX FNX PXAT x FIELDS 1 a 2", ":0"),
        ("HSETEX h FNX PXAT x FIELDS 1 a 2", refused),
        ("HSETEX h FXX PXAT x FIELDS 1 b 2", refused),
        ("HSETEX none FXX PXAT x FIELDS 1 a 2", refused),
        ("HGET h a", "1"),
    ] {
        assert_eq!(w.run(c, line), reply, "{line}");
    }
}

#[test]
fn hash_commands_are_logged_as_effects() {
    let at = NOW + 10_000;
    let persisted = |field| {
        format!(
            "MULTI; HPEXPIREAT h {} FIELDS 1 {field}; HPERSIST h FIELDS 1 {field}; EXEC",
            (1u64 << 46) - 1
        )
    };
    for line in ["HSET h a 1", "HSETNX h a 1", "HINCRBY h a 1"] {
        logged(line, line);
    }
    logged("HINCRBYFLOAT h a 1.5", "HSET h a 1.5");
    logged("HSET h a 1; HEXPIRE h 10 NX FIELDS 1 a", &format!("HPEXPIREAT h {at} FIELDS 1 a"));
    logged("HSET h a 1; HGETEX h EX 10 FIELDS 2 a zz", &format!("HPEXPIREAT h {at} FIELDS 1 a"));
    logged("HSETEX h FNX EX 10 FIELDS 1 a 1", &format!("HSETEX h PXAT {at} FIELDS 1 a 1"));
    logged(
        "HSETEX h EX 10 FIELDS 1 a 1; HINCRBY h a 1",
        &format!("MULTI; HSET h a 2; HPEXPIREAT h {at} FIELDS 1 a; EXEC"),
    );
    // The new field must not inherit the expiry of a key that is gone.
    logged("HSETEX h PX 5 FIELDS 1 a 1; EXPIRE h 9; wait 6; HSET h b 1", "MULTI; HDEL h a; HSET h b 1; EXEC");
    logged("HSETEX h EX 10 FIELDS 1 a 1; HGETEX h PERSIST FIELDS 2 a zz", &persisted("a"));
    logged("HSETEX h FIELDS 1 a 1", "HSET h a 1");
    logged("HSET h a 1; HGETDEL h FIELDS 2 a zz", "HDEL h a");
    logged("HSET h a 1 b 2; HPEXPIREAT h 1 FIELDS 2 a zz", "HDEL h a");
    logged("HSET h a 1; HSETEX h PXAT 1 FIELDS 2 a 1 zz 1", "HDEL h a");
    logged("HSETEX h PXAT 1 FIELDS 1 a 1", "");
    logged("HSET h a 1; HGETEX h PXAT 1 FIELDS 1 a", "HDEL h a");
    // A replica may still have the expired fields.
    logged("HSETEX h PX 5 FIELDS 1 a 1; wait 6; HINCRBY h a 1", "HSET h a 1");
    logged("HSETEX h PX 5 FIELDS 1 a 1; wait 6; HSETNX h a 1", "HSET h a 1");
    logged(
        "HSETEX h PX 5 FIELDS 1 a 1; wait 6; HSETEX h KEEPTTL FIELDS 1 a 1",
        "MULTI; HDEL h a; HSETEX h KEEPTTL FIELDS 1 a 1; EXEC",
    );
    logged(
        "HSETEX h PX 5 FIELDS 1 a 1; HSET h b 1; wait 6; HEXPIRE h 10 FIELDS 2 a b",
        &format!("HPEXPIREAT h {} FIELDS 1 b", at + 6),
    );
    logged(
        "HSETEX h PX 5 FIELDS 1 a 1; HSETEX h PX 50 FIELDS 1 b 1; wait 6; HPERSIST h FIELDS 2 a b",
        &persisted("b"),
    );
    logged("HSETEX h PX 5 FIELDS 1 a 1; HSET h b 1; wait 6; HDEL h a b", "HDEL h b");
    logged("HSETEX h PX 5 FIELDS 1 a 1; HSET h b 1; HDEL h zz b", "HDEL h zz b");
    for line in ["HDEL h zz", "HGETDEL h FIELDS 1 zz", "HGETEX h FIELDS 1 a", "HEXPIRE h 5 FIELDS 1 zz"] {
        logged(&format!("HSET h a 1; {line}"), "");
    }
}

/// The logged commands produce the same data on another node.
#[test]
fn replaying_the_log_gives_the_same_hashes() {
    let (mut a, mut b) = (World::new(), World::new());
    let (on_a, on_b) = (a.connect(), b.connect());
    a.record();
    let mut rng = Rng::from_seed(7);
    let mut model: BTreeMap<(u64, String), String> = BTreeMap::new();
    for _ in 0..5_000 {
        let (key, field) = (rng.below(3), format!("f{}", rng.below(900)));
        let value = rng.below(1_000).to_string();
        let at = (key, field.clone());
        let line = match rng.below(9) {
            0..4 => {
                model.insert(at, value.clone());
                format!("HSET h{key} {field} {value}")
            }
            4 => {
                model.remove(&at);
                format!("HDEL h{key} {field}")
            }
            5 => {
                let sum = model.get(&at).map_or(0, |old| old.parse::<i64>().expect("a number")) + 5;
                model.insert(at, sum.to_string());
                format!("HINCRBY h{key} {field} 5")
            }
            6 => format!("HEXPIRE h{key} 1000 FIELDS 1 {field}"),
            7 => format!("HPERSIST h{key} FIELDS 1 {field}"),
            _ => {
                model.insert(at, value.clone());
                format!("HSETEX h{key} EX 500 FIELDS 1 {field} {value}")
            }
        };
        a.run(on_a, &line);
    }
    for line in a.recorded() {
        b.run(on_b, &line);
    }
    assert_eq!(a.run(on_a, "DEBUG DIGEST"), b.run(on_b, "DEBUG DIGEST"));
    for ((key, field), value) in &model {
        assert_eq!(a.run(on_a, &format!("HGET h{key} {field}")), *value);
        let expiry = format!("HPEXPIRETIME h{key} FIELDS 1 {field}");
        assert_eq!(a.run(on_a, &expiry), b.run(on_b, &expiry));
    }
    a.node.data.check();
    b.node.data.check();
}

#[test]
fn hash_payloads_restore_and_damaged_ones_are_safe() {
    let (mut w, c) = World::new().with_client();
    let long = "x".repeat(70);
    w.run(c, "HSET packed a 1 b xy");
    w.run(c, &format!("HSET table a 1 b {long}"));
    w.run(c, "HSETEX timed EX 100 FIELDS 2 a 1 b 2");
    w.run(c, "HSET timed c 3");
    for key in ["packed", "table", "timed"] {
        restore_all(&mut w, c, key);
    }
    assert_eq!(w.run(c, "HTTL again FIELDS 3 a b c"), "[:100 :100 :-1]");
    w.node.data.check();
}

#[test]
fn foreign_payloads_keep_field_expiry() {
    let valkey: &[u8] =
        b"\x16\x02\x01a\xc0\x01{P\\\x18\xa3\x01\x00\x00\x01b\xc0\x02\xff\xff\xff\xff\xff\xff\xff\xff\
        P\x00\xec\xb52^\x8a\xd4\x11\x1b";
    let packed: &[u8] =
        b"\x19{P\\\x18\xa3\x01\x00\x00\x1d\x1d\x00\x00\x00\x06\x00\x81a\x02\x01\x01\xf4{P\\\x18\xa3\
        \x01\x00\x00\x09\x81b\x02\x02\x01\x00\x01\xff\x0c\x00\x7c\xb4\xc0\xd2\xf1\xd5\xe5\xb1";
    let table: &[u8] =
        b"\x18{P\\\x18\xa3\x01\x00\x00\x03\x00\x01c\xc0\x03\x02\x01b\xc0\x02\x01\x01a\xc0\x01\x0c\x00\
        \x96I9\xf0\xb2/\xfce";
    let (mut w, c) = World::new().with_client();
    for (payload, expiries) in [
        (valkey, "[:1800000000123 :-1 :-2]"),
        (packed, "[:1800000000123 :-1 :-2]"),
        (table, "[:1800000000123 :1800000000124 :-1]"),
    ] {
        w.call(c, &[b"RESTORE", b"h", b"0", payload, b"REPLACE"]);
        assert_eq!(w.run(c, "HPEXPIRETIME h FIELDS 3 a b c"), expiries);
        assert_eq!(w.run(c, "HMGET h a b"), "[1 2]");
    }
}

/// As in Valkey, new fields count too.
#[test]
fn hsetex_in_the_past_counts_fields_as_expired() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "HSET h a 0");
    w.run(c, "HSETEX h PXAT 1 FIELDS 3 a 1 b 2 c 3");
    assert_eq!(w.node.stats.keys.expired_fields, 3);
    assert_eq!(w.run(c, "EXISTS h"), ":0");
}

//! Encodings of strings after commands that write, or could have written, as in Valkey.

use super::*;

/// Setup, command, and the encoding after it. A space at the end of a command stands for an empty argument.
const CASES: &[(&str, &str, &str)] = &[
    // The bit already has the value.
    ("SET k 123", "SETBIT k 0 0", "raw"),
    ("SET k 123", "SETBIT k 2 1", "raw"),
    ("SET k hello", "SETBIT k 1 1", "raw"),
    ("SET k 123", "GETBIT k 2", "int"),
    ("SET k 123", "SETBIT k x 1", "int"),
    ("SET k 123", "BITCOUNT k", "int"),
    // Fields that are only read, already have the value, or overflow.
    ("SET k 123", "BITFIELD k", "int"),
    ("SET k 123", "BITFIELD k GET u8 0", "int"),
    ("SET k hello", "BITFIELD_RO k GET u8 0", "embstr"),
    ("SET k 123", "BITFIELD k SET u8 0 49", "raw"),
    ("SET k hello", "BITFIELD k INCRBY u8 0 0", "raw"),
    ("SET k 123", "BITFIELD k OVERFLOW FAIL INCRBY u8 0 250", "raw"),
    ("SET k hello", "BITFIELD k GET u8 0 OVERFLOW FAIL INCRBY u8 0 250", "raw"),
    ("SET k 123", "BITFIELD k OVERFLOW FAIL", "int"),
    ("SET k 123", "BITOP AND k k", "raw"),
    // `SETRANGE` with an empty value writes nothing; `APPEND` converts in any case.
    ("SET k 123", "SETRANGE k 0 ", "int"),
    ("SET k hello", "SETRANGE k 10 ", "embstr"),
    ("SET k 123", "SETRANGE k 0 1", "raw"),
    ("SET k 123", "APPEND k ", "raw"),
    ("SET k hello", "APPEND k ", "raw"),
    ("DEL k", "APPEND k 123", "int"),
    ("DEL k", "APPEND k hello", "embstr"),
    ("DEL k", "SETRANGE k 0 123", "raw"),
    // The whole value is replaced.
    ("APPEND k hello", "GETSET k 77", "int"),
    ("SETRANGE k 0 123", "INCRBY k 0", "int"),
    ("SETRANGE k 0 123", "INCRBYFLOAT k 0", "embstr"),
    ("SET k 123", "INCRBYFLOAT k 0", "embstr"),
    ("SETRANGE k 0 hello", "COPY k k2", "raw"),
    // HyperLogLogs.
    ("DEL k", "PFADD k", "raw"),
    ("DEL k", "PFADD k a", "raw"),
    ("DEL k", "PFMERGE k", "raw"),
];

#[test]
fn string_encodings_match_valkey() {
    for (setup, command, encoding) in CASES {
        let (mut w, c) = World::new().with_client();
        w.run(c, setup);
        w.run(c, command);
        assert_eq!(w.run(c, "OBJECT ENCODING k"), *encoding, "{setup}, {command}");
    }
}

#[test]
fn change_of_encoding_alone_does_not_abort_exec() {
    let (mut w, [c, other]) = World::new().with_clients();
    w.run(c, "SET k 123 EX 100");
    w.run(c, "WATCH k");
    w.run(other, "SETBIT k 0 0");
    w.run(other, "BITFIELD k SET u8 0 49");
    w.run(c, "MULTI");
    w.run(c, "GET k");
    assert_eq!(w.run(c, "EXEC"), "[123]");
    assert_eq!(w.run(c, "TTL k"), ":100");
    assert_eq!(w.run(c, "OBJECT ENCODING k"), "raw");
}

#[test]
fn increment_of_minus_zero_stores_zero_in_every_encoding_and_copy() {
    for entries in [128, 0] {
        let mut c = Group::replicated(2);
        c.run(0, &format!("CONFIG SET zset-max-listpack-entries {entries}"));
        let replies = ["ZINCRBY z -0 m", "ZINCRBY z -0 m", "ZADD z INCR -0 n"].map(|line| c.run(0, line));
        assert_eq!(replies, ["-0", "0", "-0"]);
        assert_eq!([0, 1].map(|node| c.run(node, "ZMSCORE z m n")), ["[0 0]"; 2]);
        assert_eq!(c.members[0].world.node.digest(), c.members[1].world.node.digest());
    }
}

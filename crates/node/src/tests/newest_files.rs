//! The snapshots and replication streams of Redis 8.10, Redis 8.12 and Valkey 9.2, built from their documented layouts.

use super::snapshots::{load, save};
use super::*;
use tanist_keyspace::collections::Listpack;
use tanist_rdb::{Codec, Content, Packer};

fn string(bytes: &[u8]) -> Vec<u8> {
    assert!(bytes.len() < 64);
    [&[bytes.len() as u8], bytes].concat()
}

fn listpack(items: &[&str]) -> Vec<u8> {
    let mut pack = Listpack::new();
    items.iter().for_each(|item| pack.push_back(item.as_bytes()).unwrap());
    string(pack.as_bytes())
}

/// Returns a snapshot without a checksum.
fn file(magic: &str, items: &[&[u8]]) -> Vec<u8> {
    [magic.as_bytes(), &items.concat(), &[0xff], &[0; 8]].concat()
}

#[test]
fn compact_hashes_load_as_ordinary_ones() {
    let (mut w, c) = World::new().with_client();
    let template: &[u8] = b"\xf2\x07\x02\x01a\x02bb";
    let items = [template, b"\x1e\x06packed", &listpack(&["7", "x", "5"]), b"\x20\x05plain\x07\x01y\x01z"];
    assert_eq!(load(&mut w, &file("REDIS0015", &items)), Ok(2));
    w.assert_replies(c, &[("HGETALL packed", "[a x bb 5]"), ("HGETALL plain", "[a y bb z]")]);
    assert!(
        load(&mut w, &file("REDIS0015", &items[1..]))
            .unwrap_err()
            .to_string()
            .contains("without its template")
    );
}

#[test]
fn replica_applies_the_payloads_of_himport() {
    let packed = [&b"\x1d\x00"[..], &listpack(&["a", "bb"]), &listpack(&["0", "x", "y"])].concat();
    for value in [&packed[..], b"\x1f\x01\x02\x01a\x02bb\x01x\x01y"] {
        let mut group = Group::replicated(2);
        let payload = [value, &[15, 0], &[0; 8]].concat();
        group.wires[0].down.extend(request(&[&b"RESTORE"[..], b"k", b"0", &payload, b"REPLACE"]));
        group.run_until_idle();
        assert_eq!(group.run(1, "HGETALL k"), "[a x bb y]");
    }
}

#[test]
fn unsupported_data_is_refused_by_name() {
    let kinds: [(&str, &[u8], &str); 5] = [
        ("REDIS0017", b"\x21\x01k\x08\x01x", "Roaring bitmap"),
        ("REDIS0017", b"\x23\x01k\0\0\0\0\0\0\0\0\x01\x00\x01m", "set with expiring members"),
        ("REDIS0017", b"\xf1\x00\x01k\x01v", "BLESS"),
        ("VALKEY081", b"\x17\x01k\x01\x01p\x01\x01f\x01v", "path hash"),
        ("VALKEY080", b"\x07\x01k\x81\x6e\x5a\x28\x99\xf9\x6d\xac\x01\x02\x01\x00", "bloomfltr"),
    ];
    for (magic, item, name) in kinds {
        let error = load(&mut World::new(), &file(magic, &[item])).unwrap_err().to_string();
        assert!(error.contains(name), "{error}");
    }
}

#[test]
fn compressed_snapshot_loads_unless_it_is_cut() {
    let (mut w, c) = World::configured(&[NO_SAVES, DEBUG_ON]).with_client();
    w.run(c, "DEBUG POPULATE 20000");
    let (plain, digest) = (save(&mut w), w.run(c, "DEBUG DIGEST"));
    for codec in Codec::ALL {
        let mut packed = plain.clone();
        Packer::new(codec, Content::Snapshot).pack(&mut packed, 0, true);
        assert!(load(&mut w, &packed[..packed.len() - 1]).is_err());
        assert_eq!(load(&mut w, &packed), Ok(20_000));
        assert_eq!(w.run(c, "DEBUG DIGEST"), digest);
    }
}

#[test]
fn link_is_compressed_if_both_ends_allow_it() {
    let mut group = Group::replicated(2);
    for (primary, replica, is_compressed) in [
        ("lz4", "no", false),
        ("lz4", "zstd", true),
        ("zstd", "zstd", true),
        ("zstd", "yes", true),
        ("no", "yes", false),
    ] {
        group.run(0, &format!("CONFIG SET repl-compression {primary}"));
        group.run(1, &format!("CONFIG SET repl-compression {replica}"));
        group.advance_ms(2_000);
        let sent = |group: &mut Group| {
            field(&group.run(0, "INFO stats"), "total_net_repl_output_bytes").unwrap().parse::<u64>().unwrap()
        };
        let (before, value) = (sent(&mut group), format!("{primary}-{replica}").repeat(5_000));
        group.run(0, &format!("SET k {value}"));
        assert_eq!((group.run(1, "GET k"), group.end(1)), (value, group.end(0)));
        assert_eq!(sent(&mut group) - before < 5_000, is_compressed, "{primary} to {replica}");
    }
    assert_eq!(field(&group.run(0, "INFO stats"), "sync_full").unwrap(), "1");
}

#[test]
fn burst_on_a_compressed_link_is_applied_in_parts() {
    let mut group = Group::replicated(2);
    (0..2).for_each(|node| _ = group.run(node, "CONFIG SET repl-compression zstd"));
    group.advance_ms(2_000);
    group.members[1].held = true;
    (0..200).for_each(|n| _ = group.run(0, &format!("SET k {}", n.to_string().repeat(40_000))));
    group.members[1].held = false;
    let start = group.end(1);
    group.deliver(0);
    assert!((1..10 << 20).contains(&(group.end(1) - start)));
    group.advance_times(10, 1);
    assert_eq!(group.end(1), group.end(0));
}

/// Loads the append-only file of another server. Returns the reply to `JSON.GET k`, or the error.
fn replay(author: &str, commands: &str) -> String {
    let (mut w, c) = World::configured(&[NO_SAVES, ("json-commands", "yes")]).with_client();
    let (field, version) = author.split_once(' ').unwrap();
    let mut bytes = file("REDIS0011", &[b"\xfa", &string(field.as_bytes()), &string(version.as_bytes())]);
    bytes.extend(commands.split("; ").flat_map(|line| request(&Vec::from_iter(line.split(' ')))));
    w.node.load_files_begin(0, w.now, &mut w.outs);
    if let Err(error) = w.node.load_file_bytes(w.now, &bytes, &mut w.outs) {
        return error.to_string();
    }
    w.node.load_file_end(w.now, true, &mut w.outs).unwrap();
    w.node.load_files_end(w.now, &mut w.outs);
    w.run(c, "JSON.GET k")
}

#[test]
fn log_of_another_server_has_the_effect_that_it_had_there_or_is_refused() {
    const VALKEY: &str = "valkey-ver 9.1.0";
    const UNCERTAIN: &str = "can have had another effect";
    for (author, commands, expected) in [
        (VALKEY, "JSON.DEL k $.a", UNCERTAIN),
        (VALKEY, "JSON.SET k $.b 2; JSON.DEL k $.a", r#"{"b":2}"#),
        ("redis-ver 7.4.0", "JSON.CLEAR k $.*", r#"{"a":0}"#),
        ("redis-ver 7.4.0", "JSON.DEL k $.*", UNCERTAIN),
        ("redis-ver 8.0.2", "JSON.DEL k $.a", "(nil)"),
        ("redis-ver 8.0.2", "JSON.NUMINCRBY k $.* 1", r#"{"a":2}"#),
        ("redis-ver 8.12.0", "JSON.SET k $.deep.path 1", "Path does not exist"),
        ("redis-ver 8.8.0", "BF.RESERVE f 0.01 1 NONSCALING; BF.ADD f a; BF.ADD f b", r#"{"a":1}"#),
        (VALKEY, "JSON.MSET k .a 5 k $.b 6; JSON.NUMINCRBY k a 1", r#"{"a":6,"b":6}"#),
        (VALKEY, "JSON.NUMINCRBY k $.* 1", UNCERTAIN),
        (VALKEY, r#"MULTI; JSON.SET k $["\u00e9"] 1; EXEC"#, UNCERTAIN),
        (VALKEY, "JSON.CLEAR k $.a", UNCERTAIN),
        ("tanist-lineage x", "JSON.CLEAR k $.*", r#"{"a":0}"#),
        (VALKEY, "BF.INSERT f TIGHTENING 0.5 SEED x ITEMS a", "bloomfltr"),
    ] {
        let outcome = replay(author, &format!(r#"JSON.SET k $ {{"a":1}}; {commands}"#));
        assert!(outcome.contains(expected), "{author}: {commands}: {outcome}");
    }
}

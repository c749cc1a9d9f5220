//! Tests of the loader of snapshots.

use super::super::{Format, PIECE_THRESHOLD, Producer, RdbFormat, SnapshotInfo};
use super::*;
use crate::snapshot::usage::StoredUse;
use tanist_keyspace::collections::{
    End, FieldExpiry, Hash, IGNORE_EXPIRY, List, NewId, Set, SortedSet, Stream,
};
use tanist_keyspace::{Edit, EncodingPolicy, Expiry, Missing, Typed, ValueRef};

const NOW: UnixMs = UnixMs(1_700_000_000_000);

fn sample(n: u32) -> Keyspace {
    let mut data = Keyspace::new([1, 2], 16);
    for i in 0..n {
        let key = format!("key:{i}");
        let hash = data.hash(key.as_bytes());
        let expiry = if i % 3 == 0 { Expiry::At(UnixMs(NOW.0 + i64::from(i) - 50)) } else { Expiry::Clear };
        let value = format!("value-{i}");
        let value = if i % 2 == 0 { StrValue::Bytes(value.as_bytes()) } else { StrValue::Int(i.into()) };
        data.db_mut(DbIndex((i % 4) as u16)).set(key.as_bytes(), hash, value, expiry);
    }
    data
}

fn head() -> SnapshotInfo {
    let id = ReplId::from_bytes([7; 20]);
    SnapshotInfo {
        at: NOW,
        used_memory: 1,
        log: Some((id, LogPos(99), Some(DbIndex(3)))),
        is_base: false,
        lineage: None,
        functions: vec![b"code".to_vec()],
        users: None,
        notes: Vec::new(),
        ledger: None,
        covered: None,
        consistency: Consistency::Exact,
    }
}

fn producer(data: &mut Keyspace, version: RdbVersion, info: &SnapshotInfo) -> Producer {
    let format = RdbFormat { version, compress: true, checksum: true, stored_use: StoredUse::Nothing };
    Producer::begin(data, Format::Rdb(format), info, PIECE_THRESHOLD)
}

fn write(data: &mut Keyspace, budget: usize) -> Vec<u8> {
    let mut producer = producer(data, RdbVersion::V11, &head());
    let mut bytes = Vec::new();
    while !producer.slice(data, budget, &mut bytes) {}
    assert_eq!(producer.emitted, producer.total);
    bytes
}

#[test]
fn written_snapshot_loads_equally() {
    let mut data = sample(1000);
    let bytes = write(&mut data, 500);
    let mut loader = Loader::new(&data, Limits::default(), false, NOW);
    for piece in bytes.chunks(7) {
        loader.feed(piece, NOW).expect("valid snapshot");
    }
    let loaded = loader.finish().expect("complete");
    assert_eq!(loaded.log, Some((ReplId::from_bytes([7; 20]), LogPos(99))));
    assert_eq!(loaded.stream_db, Some(DbIndex(3)));
    assert_eq!(loaded.functions, [b"code"]);
    assert_eq!(loaded.keys, 1000);
    for i in 0..1000 {
        let (key, db) = (format!("key:{i}"), DbIndex((i % 4) as u16));
        let hash = data.hash(key.as_bytes());
        let old = data.db(db).find(key.as_bytes(), hash).map(|e| (e.value(), e.expiry()));
        let new = loaded.data.db(db).find(key.as_bytes(), hash).map(|e| (e.value(), e.expiry()));
        assert!(old.is_some() && old == new, "{key}: {old:?} {new:?}");
    }
}

fn edit<T: Typed>(data: &mut Keyspace, key: &str, change: impl FnOnce(&mut T, &EncodingPolicy)) {
    let hash = data.hash(key.as_bytes());
    let edit = data.db_mut(DbIndex(0)).edit::<T, _>(key.as_bytes(), hash, Missing::Create, |_| true, change);
    assert!(matches!(edit, Edit::Done(_)));
}

/// Adds or changes one element of each large collection.
fn change(data: &mut Keyspace, n: i64) {
    let text = format!("element:{n}");
    let text = text.as_bytes();
    edit::<Set>(data, "set", |set, policy| _ = set.insert(text, policy) || set.remove(text));
    edit::<SortedSet>(data, "sorted set", |set, policy| {
        let score = set.score(text).unwrap_or_default() + n as f64;
        set.set(text, score, policy);
    });
    edit::<Hash>(data, "hash", |hash, policy| {
        let old = hash.get(text, IGNORE_EXPIRY).map_or(0, |pair| pair.value.len()).to_string();
        let expiry = FieldExpiry::At(UnixMs(NOW.0 + n));
        let expiry = if n % 3 == 0 { expiry } else { FieldExpiry::Clear };
        hash.set(text, format!("value of {old} {n}").as_bytes(), expiry, IGNORE_EXPIRY, policy);
    });
    edit::<List>(data, "list", |list, policy| {
        let end = if n % 2 == 0 { End::Front } else { End::Back };
        list.push(end, std::iter::once(text), policy);
        list.set(n / 2, b"changed", policy);
    });
    edit::<Stream>(data, "stream", |stream, policy| {
        let pairs = [(&b"field"[..], text)];
        let id = stream.add(NewId::NextOf(n as u64 / 10), pairs.into_iter(), policy);
        if let Ok(id) = id
            && n % 50 == 0
        {
            let mut group = stream.groups_mut().get_or_insert(b"group", Default::default());
            let index = group.consumer_index(b"one").unwrap_or_else(|| group.add_consumer(b"one", 5));
            group.deliver(id, index, 7, 1);
        }
    });
}

fn value<'d>(data: &'d Keyspace, key: &str) -> Option<ValueRef<'d>> {
    data.db(DbIndex(0)).find(key.as_bytes(), data.hash(key.as_bytes())).map(|entry| entry.value())
}

/// Each collection has several hundred kilobytes. All are changed and finally deleted while the snapshot is
/// produced.
#[test]
fn changed_large_collections_are_saved_as_of_the_start() {
    let (mut data, mut twin) = (sample(50), sample(50));
    for n in 0..10_000 {
        change(&mut data, n);
        change(&mut twin, n);
    }
    let mut producer = producer(&mut data, RdbVersion::VALKEY80, &head());
    let (mut bytes, mut slices) = (Vec::new(), 0);
    loop {
        let before = bytes.len();
        let done = producer.slice(&mut data, 4096, &mut bytes);
        // A list node can have 8 KiB, and so can the stream's group.
        assert!(bytes.len() - before < 24 << 10, "{} bytes in a slice", bytes.len() - before);
        if done {
            break;
        }
        slices += 1;
        (0..20).for_each(|n| change(&mut data, slices * 20 + n));
        let deletions = [(60, "sorted set"), (90, "list"), (120, "hash"), (130, "stream"), (140, "set")];
        if let Some((_, key)) = deletions.iter().find(|(slice, _)| *slice == slices) {
            let hash = data.hash(key.as_bytes());
            assert!(data.db_mut(DbIndex(0)).remove(key.as_bytes(), hash));
        }
    }
    assert!(slices > 150, "{slices}");
    assert_eq!(producer.emitted, producer.total);
    let mut loader = Loader::new(&data, Limits::default(), false, NOW);
    assert_eq!(loader.feed(&bytes, NOW), Ok(true));
    let loaded = loader.finish().expect("complete").data;
    for key in ["set", "sorted set", "hash", "list", "stream"] {
        assert!(value(&loaded, key).is_some() && value(&loaded, key) == value(&twin, key), "{key}");
    }
}

#[test]
fn expired_keys_are_skipped_without_a_log_position() {
    let mut data = sample(100);
    for (log, expires, expected) in
        [(None, true, (83, 17)), (None, false, (100, 0)), (head().log, true, (100, 17))]
    {
        let mut producer = producer(&mut data, RdbVersion::V11, &SnapshotInfo { log, ..head() });
        let mut bytes = Vec::new();
        while !producer.slice(&mut data, 1 << 20, &mut bytes) {}
        let mut loader = Loader::new(&data, Limits::default(), expires, NOW);
        assert_eq!(loader.feed(&bytes, NOW), Ok(true));
        let loaded = loader.finish().expect("complete");
        assert_eq!((loaded.keys, loaded.expired), expected);
    }
}

/// Some servers have saved keys whose last element was removed.
#[test]
fn keys_without_elements_are_skipped() {
    const PACK: &[u8] = b"\x07\x07\0\0\0\0\0\xff";
    let packed = [b"\x01\x02".as_slice(), PACK].concat();
    let empty: [(u8, &[u8]); 8] = [
        (1, b"\0"), // An empty list, set, hash and sorted set,
        (2, b"\0"),
        (4, b"\0"),
        (5, b"\0"),
        (16, PACK), // a hash, a sorted set and a set as an empty listpack,
        (17, PACK),
        (20, PACK),
        (18, &packed), // and a list with one empty node.
    ];
    let mut bytes = b"REDIS0011\xfe\0".to_vec();
    for (kind, value) in empty {
        bytes.extend([kind, 1, kind]);
        bytes.extend(value);
    }
    bytes.extend(b"\0\x01k\x01v\xff\0\0\0\0\0\0\0\0");
    let mut loader = Loader::new(&sample(0), Limits::default(), false, NOW);
    assert_eq!(loader.feed(&bytes, NOW), Ok(true));
    let loaded = loader.finish().expect("complete");
    assert_eq!((loaded.keys, loaded.empty), (1, 8));
    assert_eq!(loaded.data.db(DbIndex(0)).len(), 1);
}

/// A snapshot with this number of keys declared for each database, and one short key in the last one.
fn with_declared_keys(databases: u8, keys: u32) -> Vec<u8> {
    let mut bytes = b"REDIS0011".to_vec();
    for db in 0..databases {
        bytes.extend([0xfe, db, 0xfb]);
        (0..2).for_each(|_| bytes.extend([&[0x80], &keys.to_be_bytes()[..]].concat()));
    }
    bytes.extend(b"\0\x01k\x01v\xff\0\0\0\0\0\0\0\0");
    bytes
}

#[test]
fn wrong_number_of_keys_reserves_little_memory() {
    let bytes = with_declared_keys(16, u32::MAX);
    for (total, max) in [(Some(bytes.len() as u64), 100 << 10), (None, 100 << 20)] {
        let mut loader = Loader::new(&sample(0), Limits::default(), false, NOW);
        loader.progress.total = total;
        assert_eq!(loader.feed(&bytes, NOW), Ok(true));
        let reserved = loader.loaded.data.used_memory();
        assert!(reserved < max, "{reserved} bytes for a file of {total:?} bytes");
        let loaded = loader.finish().expect("complete").data;
        assert_eq!(loaded.total_keys(), 1);
        assert!(loaded.used_memory() < 100 << 10, "{} bytes in the end", loaded.used_memory());
    }
}

#[test]
fn duplicate_keys_are_refused() {
    // In the same batch of keys, in different ones, and in different pieces of the snapshot.
    for (distance, piece) in [(1, 1 << 20), (500, 1 << 20), (500, 100)] {
        let mut bytes = b"REDIS0011\xfe\0".to_vec();
        let key = |n: u32| format!("\0\x07key:{n:03}\x01v").into_bytes();
        (0..distance).for_each(|n| bytes.extend(key(n)));
        bytes.extend(key(0));
        bytes.extend(b"\xff\0\0\0\0\0\0\0\0");
        let mut loader = Loader::new(&sample(0), Limits::default(), false, NOW);
        let result = bytes.chunks(piece).try_for_each(|piece| loader.feed(piece, NOW).map(drop));
        assert_eq!(result, Err(LoadError::Duplicate("key:000".into())));
    }
}

#[test]
fn truncated_snapshot_is_refused() {
    let mut data = sample(10);
    let bytes = write(&mut data, 1 << 20);
    let mut loader = Loader::new(&data, Limits::default(), false, NOW);
    assert_eq!(loader.feed(&bytes[..bytes.len() - 1], NOW), Ok(false));
    assert!(loader.finish().is_err());
}

#[test]
fn damaged_snapshot_is_refused() {
    let mut data = sample(10);
    let mut bytes = write(&mut data, 1 << 20);
    let middle = bytes.len() / 2;
    bytes[middle] ^= 0x40;
    let mut loader = Loader::new(&data, Limits::default(), false, NOW);
    assert!(loader.feed(&bytes, NOW).is_err() || loader.finish().is_err());
}

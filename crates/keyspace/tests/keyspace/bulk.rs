//! Keys added in batches are the same as keys set one by one.

use super::common::item;
use tanist_keyspace::collections::Set;
use tanist_keyspace::{Access, DuplicateKey, Expiry, Keyspace, NewKeys, NewValue, StrValue};
use tanist_types::{DbIndex, UnixMs};

const COUNT: u64 = if cfg!(miri) { 200 } else { 20_000 };

#[test]
fn keys_added_in_batches_equal_keys_set_one_by_one() {
    let (mut data, mut expected) = (Keyspace::new([1, 2], 3), Keyspace::new([1, 2], 3));
    let mut new_keys = NewKeys::default();
    // Too few for the second database, too many for the third.
    for (db, keys) in [(0, COUNT / 3), (1, 10), (2, COUNT * 3)] {
        data.reserve(DbIndex(db), keys as usize, keys as usize / 2);
    }
    for n in 0..COUNT {
        let (db, key, text) = (DbIndex((n % 3) as u16), format!("key:{n}"), format!("value {n}"));
        let expiry = n.is_multiple_of(2).then_some(UnixMs(n as i64));
        let value =
            if n.is_multiple_of(5) { StrValue::Int(n as i64) } else { StrValue::Bytes(text.as_bytes()) };
        new_keys
            .add(
                &mut data,
                db,
                key.as_bytes(),
                NewValue::Str(value),
                (expiry, Some(Access::from_bits(n as u32))),
            )
            .expect("no duplicates");
        let h = expected.hash(key.as_bytes());
        expected.db_mut(db).set(key.as_bytes(), h, value, expiry.map_or(Expiry::Clear, Expiry::At));
    }
    new_keys.flush(&mut data).expect("no duplicates");
    data.end_reserve();
    data.check();
    assert_eq!(data.total_keys() as u64, COUNT);
    for n in 0..COUNT {
        let (db, key) = (DbIndex((n % 3) as u16), format!("key:{n}").into_bytes());
        let [new, old] =
            [&data, &expected].map(|data| data.db(db).find(&key, data.hash(&key)).expect("added"));
        assert_eq!(item(new), item(old));
        assert_eq!(new.access(), Access::from_bits(n as u32));
    }
}

#[test]
fn duplicate_key_is_reported() {
    let mut data = Keyspace::new([1, 2], 1);
    let mut new_keys = NewKeys::default();
    for value in [NewValue::Str(StrValue::Int(1)), NewValue::Object(Set::default().into())] {
        new_keys.add(&mut data, DbIndex(0), b"key", value, (None, None)).expect("found later");
    }
    assert_eq!(new_keys.flush(&mut data), Err(DuplicateKey(Box::from(*b"key"))));
    data.check();
}

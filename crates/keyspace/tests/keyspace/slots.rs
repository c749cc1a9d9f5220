//! Keys in the order of their slots.

use std::collections::{BTreeMap, BTreeSet};
use tanist_keyspace::{Cursor, KeyOrder, Keyspace, NewKeys, StrValue};
use tanist_types::{DbIndex, HashSlot, Rng};

const DB: DbIndex = DbIndex(0);

fn filled(order: KeyOrder, keys: &[String]) -> Keyspace {
    let (mut data, mut new) = (Keyspace::ordered([1, 2], 1, order), NewKeys::default());
    data.reserve(DB, keys.len(), 0);
    for key in keys {
        new.add(&mut data, DB, key.as_bytes(), StrValue::Int(1).into(), (None, None)).unwrap();
    }
    new.flush(&mut data).unwrap();
    data.end_reserve();
    data
}

/// Three of four keys have the same hash tag.
fn skewed(count: usize) -> Vec<String> {
    (0..count).map(|i| if i % 4 == 0 { format!("key:{i}") } else { format!("{{hot}}:{i}") }).collect()
}

fn assert_slots_equal(data: &Keyspace, keys: &[String]) {
    data.check();
    let mut expected: BTreeMap<HashSlot, BTreeSet<Vec<u8>>> = BTreeMap::new();
    for key in keys {
        expected.entry(HashSlot::of(key.as_bytes())).or_default().insert(key.clone().into());
    }
    for slot in HashSlot::all() {
        let (mut found, mut cursor) = (Vec::new(), Cursor(0));
        loop {
            cursor = data.db(DB).scan_slot(slot, cursor, 7, &mut |entry| found.push(entry.key().to_vec()));
            if cursor == Cursor(0) {
                break;
            }
        }
        found.sort();
        assert_eq!(data.db(DB).slot_len(slot), found.len());
        assert_eq!(found, Vec::from_iter(expected.remove(&slot).unwrap_or_default()), "slot {slot}");
    }
}

#[test]
#[cfg_attr(miri, ignore = "too slow")]
fn each_slot_lists_and_counts_exactly_its_keys_while_the_table_grows_and_shrinks() {
    let mut keys = skewed(40_000);
    let mut data = filled(KeyOrder::Slot, &keys);
    for remaining in [40_000, 900, 6, 0] {
        for key in keys.drain(remaining..) {
            let hash = data.hash(key.as_bytes());
            data.db_mut(DB).remove(key.as_bytes(), hash);
        }
        assert_slots_equal(&data, &keys);
    }
    assert!(data.used_memory() < 1000, "{}", data.used_memory());
}

#[test]
#[cfg_attr(miri, ignore = "too slow")]
fn random_key_is_as_likely_in_a_large_slot_as_in_a_small_one() {
    let (data, rng) = (filled(KeyOrder::Slot, &skewed(20_000)), &mut Rng::from_seed(1));
    let hot = (0..4000).filter(|_| data.db(DB).random(rng).unwrap().key().starts_with(b"{hot}")).count();
    assert!((2850..3150).contains(&hot), "{hot}");
}

#[test]
#[cfg_attr(miri, ignore = "too slow")]
fn hash_tag_needs_no_more_memory_than_plain_keys() {
    let keys: Vec<String> = (0..200_000).map(|i| format!("{{hot}}:{i}")).collect();
    let [plain, by_slot] = [KeyOrder::Hash, KeyOrder::Slot].map(|order| filled(order, &keys).used_memory());
    assert!(by_slot < plain + 2 * keys.len(), "{by_slot} against {plain}");
}

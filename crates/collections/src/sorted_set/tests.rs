//! Tests sorted sets of both encodings against a `BTreeMap`.

use super::*;
use crate::policy::Limit;
use crate::seed::Seed;
use proptest::prelude::*;
use std::collections::BTreeMap;

fn policy(entries: usize, value: usize) -> EncodingPolicy {
    EncodingPolicy { sorted_set: Limit { entries, value }, ..EncodingPolicy::new(Seed::new([3, 4])) }
}

type Model = BTreeMap<Vec<u8>, f64>;

fn sorted(model: &Model) -> Vec<(Vec<u8>, f64)> {
    let mut all: Vec<_> = model.iter().map(|(name, score)| (name.clone(), *score)).collect();
    all.sort_by(|a, b| a.1.partial_cmp(&b.1).expect("no NaN").then_with(|| a.0.cmp(&b.0)));
    all
}

fn to_bytes(member: Member<'_>) -> Vec<u8> {
    member.value().as_bytes(&mut itoa::Buffer::new()).to_vec()
}

fn all(set: &SortedSet, from: usize, reverse: bool) -> Vec<(Vec<u8>, f64)> {
    let mut all = Vec::new();
    set.walk(from, reverse, &mut |member, score| {
        all.push((to_bytes(member), score));
        true
    });
    all
}

fn assert_same(set: &SortedSet, model: &Model) {
    set.check();
    let expected = sorted(model);
    assert_eq!(all(set, 0, false), expected);
    assert_eq!(set.len(), expected.len());
    for (rank, (name, score)) in expected.iter().enumerate() {
        assert_eq!(set.rank(name), Some((rank, *score)));
        assert_eq!(set.score(name), Some(*score));
        let before =
            &mut |s: f64, m: Member<'_>| s < *score || s == *score && m.cmp_bytes(name) == Ordering::Less;
        assert_eq!(set.partition(before), rank);
    }
    if let Some(last) = expected.len().checked_sub(1) {
        let backwards: Vec<_> = expected.iter().rev().cloned().collect();
        assert_eq!(all(set, last, true), backwards);
    }
    let mut scanned = Model::new();
    let mut cursor = 0;
    loop {
        cursor = set.scan(cursor, 10, &mut |member, score| _ = scanned.insert(to_bytes(member), score));
        if cursor == 0 {
            break;
        }
    }
    assert_eq!(&scanned, model);
}

fn names() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![
        (0u32..60).prop_map(|n| n.to_string().into_bytes()),
        prop::collection::vec(b'a'..b'e', 0..4),
        Just(vec![b'x'; 30]),
    ]
}

fn scores() -> impl Strategy<Value = f64> {
    prop_oneof![
        (-5i32..5).prop_map(f64::from),
        prop::num::f64::NORMAL,
        Just(f64::INFINITY),
        Just(f64::NEG_INFINITY),
        Just(0.1),
        Just(9e15),
        Just(1e300),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]
    #[test]
    fn random_changes_match_btreemap(
        steps in prop::collection::vec((0u8..10, names(), scores(), any::<u16>()), 1..250),
        entries in 0usize..80,
    ) {
        let policy = policy(entries, 20);
        let (mut set, mut model) = (SortedSet::default(), Model::new());
        for (operation, name, score, at) in steps {
            match operation {
                0..=5 => {
                    let old = set.set(&name, score, &policy);
                    prop_assert_eq!(old, model.insert(name, score));
                }
                6 | 7 => prop_assert_eq!(set.remove(&name), model.remove(&name)),
                8 => {
                    let ranked = sorted(&model);
                    let from = usize::from(at) % (ranked.len() + 1);
                    let mut removed = Vec::new();
                    set.remove_ranks(from, 3, &mut |member, score| removed.push((to_bytes(member), score)));
                    let expected: Vec<_> = ranked.into_iter().skip(from).take(3).collect();
                    for (name, _) in &expected {
                        model.remove(name);
                    }
                    prop_assert_eq!(removed, expected);
                }
                _ => {
                    let copy = set.clone();
                    prop_assert!(copy == set);
                    set = copy;
                }
            }
            prop_assert!(set.encoding() == Encoding::Skiplist || set.len() <= entries);
        }
        assert_same(&set, &model);
        if let Some(pack) = set.pack() {
            prop_assert_eq!(SortedSet::from_untrusted(pack.clone(), &policy), Some(set.clone()));
        }
    }

    #[test]
    fn untrusted_listpacks_are_rejected_or_valid(values in prop::collection::vec(names(), 0..20)) {
        let mut pack = Listpack::new();
        for value in &values {
            pack.push_back(value.as_slice()).expect("a small listpack");
        }
        if let Some(set) = SortedSet::from_untrusted(pack, &policy(128, 64)) {
            set.check();
            prop_assert_eq!(set.len() * 2, values.len());
        }
    }
}

#[test]
fn untrusted_listpack_is_sorted_and_checked() {
    let load = |values: &[&str]| {
        let mut pack = Listpack::new();
        values.iter().for_each(|value| pack.push_back(value.as_bytes()).expect("a small listpack"));
        let set = SortedSet::from_untrusted(pack, &policy(3, 5))?;
        set.check();
        let pairs = set.pack().map(|pack| pack.iter().map(|value| format!("{value:?}")).collect::<String>());
        Some(pairs.unwrap_or_else(|| "large".into()))
    };
    let some = |text: &str| Some(text.to_owned());
    assert_eq!(load(&["b", "1", "a", "2", "c", "2"]), some(r#""b"1"a"2"c"2"#));
    assert_eq!(load(&["a", "2", "b", "1"]), some(r#""b"1"a"2"#), "wrong order of scores");
    assert_eq!(load(&["b", "1", "a", "1"]), some(r#""a"1"b"1"#), "wrong order of members");
    assert_eq!(load(&["a", &format!("1.{:0100}", 0)]), some(r#""a"1"#), "a long score");
    assert_eq!(load(&["a", "1", "b", "2", "c", "3", "d", "4"]), some("large"), "too many members");
    assert_eq!(load(&["longer", "1"]), some("large"), "a long member");
    for invalid in
        [&["a", "1", "b", "2", "a", "3"][..], &["a", "1", "a", "1"], &["a", "nan"], &["a", "1", "b"]]
    {
        assert_eq!(load(invalid), None, "{invalid:?}");
    }
}

#[test]
fn encoding_follows_the_limits() {
    let policy = policy(2, 5);
    let mut set = SortedSet::default();
    set.set(b"a", 1.0, &policy);
    set.set(b"b", 2.0, &policy);
    assert_eq!(set.encoding(), Encoding::Listpack);
    set.set(b"a", 3.0, &policy);
    assert_eq!(set.encoding(), Encoding::Listpack);
    set.set(b"c", 0.5, &policy);
    assert_eq!((set.encoding(), set.rank(b"c")), (Encoding::Skiplist, Some((0, 0.5))));
    let mut set = SortedSet::default();
    set.set(b"longer", 1.0, &policy);
    assert_eq!(set.encoding(), Encoding::Skiplist);
}

#[test]
fn scores_are_stored_as_in_redis() {
    let stored = |score: f64| {
        let mut set = SortedSet::default();
        set.set(b"m", score, &policy(8, 64));
        let value = set.pack().expect("a listpack").iter().nth(1).expect("a score");
        (value.to_int(), value.as_bytes(&mut itoa::Buffer::new()).to_vec())
    };
    for int in [0, -1, 100_000_000_000_000_000, 13_510_798_882_111_488, 1 << 62, -(1 << 62)] {
        assert_eq!(stored(int as f64).0, Some(int));
    }
    assert_eq!(stored(-0.0).0, Some(0));
    assert_eq!(stored((1u64 << 62) as f64 + 1024.0).0, Some(4_611_686_018_427_389_000), "as text");
    for (score, text) in
        [(0.1, "0.1"), (9_223_372_036_854_775_808.0, "9223372036854776000"), (1e300, "1e+300")]
    {
        assert_eq!(stored(score), (None, text.as_bytes().to_vec()));
    }
}

#[test]
fn minus_zero_loses_its_sign_in_every_encoding() {
    let mut of_redis_7 = Listpack::new();
    of_redis_7.push_pair(&b"m"[..], &b"-0"[..]).unwrap();
    for policy in [policy(8, 64), policy(0, 0)] {
        let (mut added, mut changed, mut pushed) = <(SortedSet, SortedSet, SortedSet)>::default();
        added.set(b"m", -0.0, &policy);
        changed.set(b"m", 1.0, &policy);
        changed.set(b"m", -0.0, &policy);
        pushed.push_last(b"m", -0.0, &policy);
        for set in [added, changed, pushed, SortedSet::from_untrusted(of_redis_7.clone(), &policy).unwrap()] {
            assert_eq!(set.score(b"m").map(f64::to_bits), Some(0), "{:?}", set.encoding());
        }
    }
}

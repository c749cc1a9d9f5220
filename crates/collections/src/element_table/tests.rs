use super::*;
use std::collections::{BTreeMap, BTreeSet};
use tanist_types::UnixMs;

const SEED: [u64; 2] = [3, 5];

fn text(rng: &mut Rng, max_len: u64) -> Vec<u8> {
    // Lengths on both sides of every limit of the encoding.
    let len = match rng.below(20) {
        0 => rng.below(max_len),
        1 => 60 + rng.below(8),
        2 => 124 + rng.below(8),
        _ => rng.below(24),
    };
    (0..len).map(|_| rng.next_u64() as u8).collect()
}

/// Maps names to prefix, value and expiry.
type Model = BTreeMap<Vec<u8>, (u64, Vec<u8>, Option<UnixMs>)>;

fn random_changes<S: Shape>(seed: u64, changes: u64, max_len: u64) {
    let mut rng = Rng::from_seed(seed);
    let mut members = ElementTable::<S>::new(Seed::new(SEED));
    let mut model = Model::new();
    for step in 0..changes {
        change(&mut members, &mut model, &mut rng, max_len);
        if step % 97 == 0 {
            assert_same(&members, &model);
        }
    }
    let copy = members.clone();
    drop(members);
    assert_same(&copy, &model);
}

fn change<S: Shape>(members: &mut ElementTable<S>, model: &mut Model, rng: &mut Rng, max_len: u64) {
    let old = model.keys().nth(rng.below(model.len() as u64 + 1) as usize).cloned();
    let name = match (old, rng.below(4)) {
        (Some(old), 0 | 1) => old,
        // Another name with the same hash; see `hash_name`.
        (Some(old), 2) => {
            [old.split(|&byte| byte == b'#').next().unwrap_or_default(), &[b'#', rng.below(4) as u8]].concat()
        }
        _ => text(rng, max_len),
    };
    let slot = members.slot(&name);
    assert_eq!(slot.element().is_some(), model.contains_key(&name));
    let expiry = (S::VALUE && rng.chance(1, 2)).then(|| UnixMs(rng.next_u64() as i64));
    match rng.below(if S::VALUE { 7 } else { 6 }) {
        0 | 1 => assert_eq!(slot.remove(), model.remove(&name).is_some()),
        6 => {
            assert_eq!(slot.set_expiry(expiry), model.contains_key(&name));
            model.entry(name).and_modify(|element| element.2 = expiry);
        }
        _ => {
            let prefix = if S::PREFIX { (rng.next_u64() as f64).to_bits() } else { 0 };
            let value = if S::VALUE { text(rng, max_len) } else { Vec::new() };
            let address = slot.put(prefix, &value, expiry);
            assert_eq!(members.get(&name).map(|element| element.address()), Some(address));
            model.insert(name, (prefix, value, expiry));
        }
    }
}

fn assert_same<S: Shape>(members: &ElementTable<S>, model: &Model) {
    members.check();
    assert_eq!(members.len(), model.len());
    let found: Model =
        members.iter().map(|e| (e.name().to_vec(), (e.prefix(), e.value().to_vec(), e.expiry()))).collect();
    assert_eq!(&found, model);
}

#[test]
fn random_changes_match_btreemap() {
    for seed in 0..if cfg!(miri) { 1 } else { 20 } {
        let (changes, max_len) = if cfg!(miri) { (60, 200) } else { (2_000, 20_000) };
        random_changes::<Plain>(seed, changes, max_len);
        random_changes::<Field>(seed, changes, max_len);
        random_changes::<Scored>(seed, changes, max_len);
    }
}

/// Emits snapshots of a table while it changes; some are dropped before the end.
fn emit_during_changes<S: Shape>(seed: u64, rounds: usize, max_len: u64) {
    let mut rng = Rng::from_seed(seed);
    let (mut members, mut model) = (ElementTable::<S>::new(Seed::new(SEED)), Model::new());
    for round in 0..rounds {
        for _ in 0..rng.below(300) {
            change(&mut members, &mut model, &mut rng, max_len);
        }
        let (beginning, mut seen) = (model.clone(), Model::new());
        members.track(round as u64);
        let copy = members.clone();
        assert_eq!((members.tracker(), copy.tracker()), (Some(round as u64), None));
        let mut steps = if round % 4 == 3 { rng.below(6) } else { u64::MAX };
        let budget = 1 + rng.below(600) as usize;
        while steps > 0 {
            let shown = members.emit(budget, &mut |element| {
                let was = (element.score.to_bits(), element.value.to_vec(), element.expiry);
                assert_eq!(seen.insert(element.name.to_vec(), was), None, "an element must be emitted once");
            });
            if shown.over {
                assert_eq!(seen, beginning);
                assert_eq!((members.tracker(), members.tracker_bytes()), (None, 0));
                break;
            }
            for _ in 0..rng.below(20) {
                change(&mut members, &mut model, &mut rng, max_len);
            }
            steps -= 1;
        }
        assert!(seen.iter().all(|(name, element)| beginning.get(name) == Some(element)));
        drop(members.untrack());
        assert_eq!(members.tracker(), None);
        assert_same(&members, &model);
    }
}

#[test]
fn snapshot_is_unaffected_by_later_changes() {
    for seed in 0..if cfg!(miri) { 1 } else { 30 } {
        let (rounds, max_len) = if cfg!(miri) { (3, 100) } else { (12, 3_000) };
        emit_during_changes::<Plain>(seed, rounds, max_len);
        emit_during_changes::<Field>(seed, rounds, max_len);
        emit_during_changes::<Scored>(seed, rounds, max_len);
    }
}

#[test]
fn snapshot_has_the_old_prefix() {
    // Three names each have the same hash.
    let name = |n: i32| format!("{}#{n}", n / 3).into_bytes();
    let mut members = ElementTable::<Scored>::new(Seed::new(SEED));
    for n in 0..50 {
        members.slot(&name(n)).put(f64::from(n).to_bits(), &[], None);
    }
    members.track(1);
    let mut seen = BTreeMap::new();
    while !members.emit(60, &mut |e| _ = seen.insert(e.name.to_vec(), e.score)).over {
        for n in 0..50 {
            let name = name(n);
            let mut slot = members.slot(&name);
            let address = slot.element().expect("it stays").address();
            slot.set_prefix((-1.0f64).to_bits());
            assert_eq!(slot.element().expect("it stays").address(), address);
        }
    }
    assert_eq!(seen, (0..50).map(|n| (name(n), f64::from(n))).collect());
    members.check();
}

#[test]
fn prefix_is_changed_in_place() {
    let mut members = ElementTable::<Scored>::new(Seed::new(SEED));
    let address = members.slot(b"a").put(7, &[], None);
    members.slot(b"a").set_prefix(1.5f64.to_bits());
    let element = members.get(b"a").expect("put");
    assert_eq!((element.address(), f64::from_bits(element.prefix())), (address, 1.5));
}

fn numbered(count: usize) -> ElementTable<Plain> {
    let mut members = ElementTable::new(Seed::new(SEED));
    for n in 0..count {
        assert!(members.insert(&Parts { name: n.to_string().as_bytes(), ..Parts::default() }));
    }
    members
}

#[test]
#[cfg_attr(miri, ignore = "too slow")]
fn scan_visits_steady_elements_during_changes() {
    let mut members = numbered(3_000);
    let mut rng = Rng::from_seed(9);
    let mut seen = BTreeSet::new();
    let (mut cursor, mut steps) = (0, 0);
    loop {
        cursor = members.scan(cursor, 10, &mut |element| _ = seen.insert(element.name().to_vec()));
        assert!(cursor < 1 << 48);
        if cursor == 0 {
            break;
        }
        steps += 1;
        // Multiples of three stay. Others are removed and new names added, in turns.
        for _ in 0..40 {
            let n = rng.below(3_000);
            if steps % 100 < 50 && !n.is_multiple_of(3) {
                members.remove(n.to_string().as_bytes());
            } else {
                members.insert(&Parts { name: format!("x{n}").as_bytes(), ..Parts::default() });
            }
        }
    }
    assert!(steps > 50);
    assert!((0..3_000).step_by(3).all(|n| seen.contains(n.to_string().as_bytes())));
}

#[test]
#[cfg_attr(miri, ignore = "too slow")]
fn random_elements_are_about_uniform() {
    let members = numbered(700);
    let mut rng = Rng::from_seed(1);
    let mut picks = BTreeMap::new();
    for _ in 0..700 * 200 {
        let element = members.random(&mut rng).expect("not empty");
        *picks.entry(element.name().to_vec()).or_insert(0) += 1;
    }
    assert_eq!(picks.len(), 700);
    // The expected count is 200; counts outside of 130 to 270 are very unlikely.
    assert!(picks.values().all(|&n| (80..500).contains(&n)), "{:?}", picks.values().max());
}

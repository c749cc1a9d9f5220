use super::*;
use crate::policy::Limit;
use crate::seed::Seed;
use std::collections::BTreeMap;

type Model = BTreeMap<Vec<u8>, (Vec<u8>, Option<UnixMs>)>;

fn policy(entries: usize, value: usize) -> EncodingPolicy {
    EncodingPolicy { hash: Limit { entries, value }, ..EncodingPolicy::new(Seed::new([1, 2])) }
}

fn bytes(value: Value<'_>) -> Vec<u8> {
    value.as_bytes(&mut itoa::Buffer::new()).to_vec()
}

fn contents(hash: &Hash) -> Model {
    hash.iter().map(|pair| (bytes(pair.field), (bytes(pair.value), pair.expiry))).collect()
}

fn text(rng: &mut Rng) -> Vec<u8> {
    match rng.below(8) {
        0 => vec![b'v'; rng.below(300) as usize],
        1 => (rng.next_u64() as i64).to_string().into_bytes(),
        _ => rng.below(60).to_string().into_bytes(),
    }
}

fn live(model: &Model, name: &[u8], now: UnixMs) -> bool {
    model.get(name).is_some_and(|(_, expiry)| expiry.is_none_or(|at| at > now))
}

/// Makes the same random change in the hash and the model.
fn change(hash: &mut Hash, model: &mut Model, now: UnixMs, rng: &mut Rng, policy: &EncodingPolicy) {
    let (name, value) = (text(rng), text(rng));
    let previous = match model.contains_key(&name) {
        false => Previous::Absent,
        true if live(model, &name, now) => Previous::Live,
        true => Previous::Expired,
    };
    let at = UnixMs(now.0 + rng.below(50) as i64);
    match rng.below(10) {
        0..5 => {
            let kept = model.get(&name).and_then(|(_, at)| *at).filter(|_| previous == Previous::Live);
            let choices = if rng.chance(1, 10) { 3 } else { 2 };
            let (expiry, after) = match rng.below(choices) {
                0 => (FieldExpiry::Clear, None),
                1 => (FieldExpiry::Keep, kept),
                _ => (FieldExpiry::At(at), Some(at)),
            };
            assert_eq!(hash.set(&name, &value, expiry, now, policy), previous);
            model.insert(name, (value, after));
        }
        5..8 => {
            assert_eq!(hash.remove(&name, now), previous == Previous::Live);
            if previous == Previous::Live {
                model.remove(&name);
            }
        }
        8 => {
            let expiry = rng.chance(1, 4).then_some(at);
            assert_eq!(hash.set_expiry(&name, expiry, policy), previous != Previous::Absent);
            if let Some(found) = model.get_mut(&name) {
                found.1 = expiry;
            }
        }
        _ => {
            let mut expired = Vec::new();
            hash.scan_expired(rng.next_u64(), now, 20, &mut |name| expired.push(name.to_vec()));
            for name in expired {
                assert!(!live(model, &name, now));
                assert!(hash.remove(&name, IGNORE_EXPIRY) && model.remove(&name).is_some());
            }
        }
    }
}

#[test]
fn random_changes_match_btreemap() {
    for seed in 0..if cfg!(miri) { 2 } else { 60 } {
        let mut rng = Rng::from_seed(seed);
        let policy = policy([512, 16, 0][rng.below(3) as usize], [64, 8, 300][rng.below(3) as usize]);
        let (mut hash, mut model) = (Hash::default(), Model::new());
        let mut now = UnixMs(1_000);
        for _ in 0..if cfg!(miri) { 80 } else { 1_000 } {
            change(&mut hash, &mut model, now, &mut rng, &policy);
            now.0 += i64::from(rng.chance(1, 3));
            assert_eq!(hash.len(), model.len());
            assert_eq!(hash.expiring(), model.values().filter(|(_, at)| at.is_some()).count());
            if rng.chance(1, 30) {
                assert_same(&hash, &model, now, &mut rng);
            }
        }
        assert_same(&hash.clone(), &model, now, &mut rng);
    }
}

fn assert_same(hash: &Hash, model: &Model, now: UnixMs, rng: &mut Rng) {
    assert_eq!(&contents(hash), model);
    assert!(*hash == hash.clone());
    if let Kind::Large(members) = hash.0.get() {
        members.check();
    }
    let count = model.keys().filter(|name| live(model, name, now)).count();
    assert_eq!(hash.random(now, rng).is_some(), count > 0);
    for requested in [0, 1, count / 2, count + 1] {
        let mut sample = Model::new();
        let picked = hash.sample(requested, now, rng, &mut |pair| {
            assert!(pair.is_live(now));
            sample.insert(bytes(pair.field), (bytes(pair.value), pair.expiry));
        });
        assert_eq!((picked, sample.len()), (requested.min(count), requested.min(count)));
    }
    for name in model.keys() {
        let found = hash.get(name, now).map(|pair| (bytes(pair.value), pair.expiry));
        assert_eq!(found, model.get(name).filter(|_| live(model, name, now)).cloned());
    }
}

#[test]
fn encoding_follows_the_limits() {
    let policy = policy(2, 4);
    let with = |pairs: &[(&str, &str)]| {
        let mut hash = Hash::default();
        for (name, value) in pairs {
            hash.set(name.as_bytes(), value.as_bytes(), FieldExpiry::Clear, IGNORE_EXPIRY, &policy);
        }
        hash
    };
    let (packed, table) = (Encoding::Listpack, Encoding::Hashtable);
    assert_eq!(with(&[("a", "1"), ("b", "2"), ("a", "3")]).encoding(), packed);
    assert_eq!(with(&[("a", "1"), ("b", "2"), ("c", "3")]).encoding(), table);
    assert_eq!(with(&[("a", "long!")]).encoding(), table);
    let mut hash = with(&[("a", "1")]);
    assert!(!hash.set_expiry(b"b", Some(UnixMs(9)), &policy) && hash.set_expiry(b"a", None, &policy));
    assert_eq!(hash.encoding(), packed);
    assert!(hash.set_expiry(b"a", Some(UnixMs(9)), &policy));
    for (name, encoding) in [(b"b", Encoding::ListpackEx), (b"c", table)] {
        hash.set(name, b"1", FieldExpiry::Clear, IGNORE_EXPIRY, &policy);
        assert_eq!(hash.encoding(), encoding);
        assert_eq!(hash.get(b"a", IGNORE_EXPIRY).unwrap().expiry, Some(UnixMs(9)));
    }
    let mut hash = with(&[]);
    hash.maybe_convert(3, [&b"a"[..], b"b"].into_iter(), &policy);
    assert_eq!(hash.encoding(), table);
}

#[test]
fn untrusted_listpacks_are_checked_for_duplicates() {
    let policy = policy(20, 64);
    for count in [3, 40] {
        let mut pack = Listpack::new();
        for n in 0..count {
            pack.push_pair(n, 7).unwrap();
        }
        let hash = Hash::from_pack(pack.clone(), &policy).unwrap();
        let form = if count > 20 { Encoding::Hashtable } else { Encoding::Listpack };
        assert_eq!((hash.len() as i64, hash.encoding()), (count, form));
        let mut odd = pack.clone();
        odd.push_back(1_000).unwrap();
        assert_eq!(Hash::from_pack(odd, &policy), Err(Duplicate));
        pack.push_pair(0, 0).unwrap();
        assert_eq!(Hash::from_pack(pack, &policy), Err(Duplicate));
    }
}

/// As in Valkey, only setting a field checks the limit; reading and removing do not.
#[test]
fn lowered_limit_applies_when_a_field_is_set() {
    let (many, few) = (policy(8, 64), policy(2, 64));
    let mut hash = Hash::default();
    for name in [b"a", b"b", b"c", b"d"] {
        hash.set(name, b"1", FieldExpiry::Clear, UnixMs(0), &many);
    }
    hash.remove(b"d", UnixMs(0));
    assert!(matches!(hash.form(), HashForm::Pack(_)));
    assert_eq!(hash.set(b"a", b"1", FieldExpiry::Keep, UnixMs(0), &few), Previous::Live);
    assert!(matches!(hash.form(), HashForm::Table));
}

#[test]
fn expiry_adds_ten_bytes_to_a_field_and_its_bytes_are_no_field() {
    let (policy, mut hash) = (policy(128, 64), Hash::default());
    for name in [b"a", b"b", b"c"] {
        hash.set(name, b"value", FieldExpiry::At(UnixMs(i64::MAX)), UnixMs(0), &policy);
    }
    assert!(hash.allocated() <= 80, "{}", hash.allocated());
    for name in [b"a", b"b", b"c"] {
        hash.set_expiry(name, None, &policy);
    }
    assert!(hash.get(b"", UnixMs(0)).is_none() && !hash.remove(b"", UnixMs(0)));
    assert_eq!((hash.len(), hash.expiring()), (3, 0));
}

#[test]
fn very_long_listpack_becomes_a_table_with_its_times() {
    let (policy, mut hash) = (policy(usize::MAX, 1 << 20), Hash::default());
    for n in 0..3 {
        hash.set(&[n], &[0; 50_000], FieldExpiry::At(UnixMs(n.into())), IGNORE_EXPIRY, &policy);
    }
    assert_eq!((hash.encoding(), hash.expiring()), (Encoding::Hashtable, 3));
}

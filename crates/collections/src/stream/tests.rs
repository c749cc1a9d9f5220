//! Tests streams against a vector.

use super::*;
use crate::seed::Seed;
use proptest::prelude::*;

type Row = (StreamId, Vec<(Vec<u8>, Vec<u8>)>);

fn policy(bytes: usize, entries: usize) -> EncodingPolicy {
    EncodingPolicy { stream_bytes: bytes, stream_entries: entries, ..EncodingPolicy::new(Seed::new([7, 9])) }
}

fn add(
    stream: &mut Stream,
    new: NewId,
    row: &[(Vec<u8>, Vec<u8>)],
    policy: &EncodingPolicy,
) -> Result<StreamId, AddError> {
    stream.add(new, row.iter().map(|(name, value)| (&name[..], &value[..])), policy)
}

fn rows<'a>(entries: impl Iterator<Item = StreamEntry<'a>>) -> Vec<Row> {
    let text = |value: crate::Value<'_>| value.as_bytes(&mut itoa::Buffer::new()).to_vec();
    entries.map(|e| (e.id, e.fields().map(|(name, value)| (text(name), text(value))).collect())).collect()
}

#[derive(Clone, Debug)]
enum Step {
    Add(u64, u64, usize, u8),
    Delete(usize),
    Trim(bool, bool, u64, u64),
    Freeze,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        6 => (0..3u64, 0..4u64, 1..4usize, 0..3u8).prop_map(|(ms, seq, n, kind)| Step::Add(ms, seq, n, kind)),
        2 => any::<usize>().prop_map(Step::Delete),
        1 => (any::<bool>(), any::<bool>(), 0..20u64, 0..8u64).prop_map(|(a, b, n, l)| Step::Trim(a, b, n, l)),
        1 => Just(Step::Freeze),
    ]
}

fn check(stream: &Stream, model: &[Row]) {
    assert_eq!(rows(stream.iter()), model);
    let mut reversed = rows(stream.iter().rev());
    reversed.reverse();
    assert_eq!(reversed, model);
    let meta = stream.meta();
    assert_eq!((meta.len, stream.len()), (model.len() as u64, model.len()));
    assert_eq!(meta.first, model.first().map_or(StreamId::MIN, |row| row.0));
    assert_eq!(stream.view().last_live(), model.last().map_or(StreamId::MIN, |row| row.0));
    assert_eq!(stream.0.node_bytes, stream.0.nodes.iter().map(Node::allocated).sum::<usize>());
    let mut again = Stream::default();
    for (base, pack) in stream.nodes() {
        assert_eq!(again.push_untrusted(base, pack.clone()), Some(()));
    }
    assert_eq!(rows(again.iter()), model);
}

proptest! {
    #[test]
    fn random_changes_match_vec(
        steps in prop::collection::vec(step(), 0..80), bytes in prop_oneof![Just(0), Just(60), Just(4096)], max_entries in 0..6usize,
    ) {
        let policy = policy(bytes, max_entries);
        let (mut stream, mut model) = (Stream::default(), Vec::<Row>::new());
        let mut frozen = Vec::new();
        for step in steps {
            match step {
                Step::Add(ms, seq, fields, kind) => {
                    let last = stream.meta().last;
                    let id = StreamId { ms: last.ms + ms, seq };
                    let row: Vec<_> = (0..fields)
                        .map(|n| (format!("f{n}{}", kind / 2).into_bytes(), format!("{}", ms * 100 + seq).into_bytes()))
                        .collect();
                    let added = add(&mut stream, NewId::Given(id), &row, &policy);
                    prop_assert_eq!(added, if id > last { Ok(id) } else { Err(AddError::IdNotGreater) });
                    if id > last {
                        model.push((id, row));
                    }
                }
                Step::Delete(at) => {
                    let Some(index) = at.checked_rem(model.len()) else { continue };
                    let id = model.remove(index).0;
                    prop_assert!(stream.view().contains(id) && stream.delete(id) && !stream.view().contains(id));
                    prop_assert!(!stream.delete(id));
                    stream.renew_first();
                }
                Step::Trim(by_len, whole_nodes, n, entries) => {
                    let entries = if whole_nodes { entries } else { 0 };
                    let min_id = StreamId { ms: n, seq: 1 };
                    let trim = if by_len { Trim::MaxLen(n) } else { Trim::MinId(min_id) };
                    let surplus = if by_len {
                        model.len().saturating_sub(n as usize)
                    } else {
                        model.iter().filter(|row| row.0 < min_id).count()
                    };
                    let removed = stream.trim(trim, Limits { whole_nodes, entries }) as usize;
                    prop_assert!(removed <= surplus && (whole_nodes || removed == surplus));
                    prop_assert!(entries == 0 || removed as u64 <= entries);
                    model.drain(..removed);
                }
                Step::Freeze => {
                    if frozen.len() == 2 {
                        frozen.remove(0);
                    }
                    frozen.push((stream.freeze(), model.clone()));
                }
            }
            check(&stream, &model);
            frozen.iter().for_each(|(stream, model)| check(stream, model));
        }
        for (from, to) in [(0, 3), (1, 1), (2, 9), (5, 4)] {
            let (from, to) = (StreamId { ms: from, seq: 1 }, StreamId { ms: to, seq: 2 });
            let expected: Vec<Row> = model.iter().filter(|row| row.0 >= from && row.0 <= to).cloned().collect();
            prop_assert_eq!(rows(stream.range(from, to)), expected.clone());
            let mut reversed = rows(stream.range(from, to).rev());
            reversed.reverse();
            prop_assert_eq!(reversed, expected);
        }
    }

    #[test]
    fn corrupted_nodes_are_rejected_or_consistent(corruptions in prop::collection::vec((0..14usize, -3..9i64), 1..3)) {
        let mut stream = Stream::default();
        let row = |name: &str| vec![(name.as_bytes().to_vec(), b"1".to_vec())];
        for (ms, name) in [(1, "a"), (2, "a"), (3, "b")] {
            add(&mut stream, NewId::NextOf(ms), &row(name), &policy(0, 0)).unwrap();
        }
        let (base, pack) = stream.nodes().next().map(|(base, pack)| (base, pack.clone())).unwrap();
        let mut pack = pack;
        for (at, n) in corruptions {
            let pos = pack.seek(at as isize).unwrap();
            pack.replace(pos, n).unwrap();
        }
        let mut again = Stream::default();
        if again.push_untrusted(base, pack).is_some() {
            prop_assert_eq!(again.iter().count(), again.len());
            prop_assert_eq!(again.iter().rev().count(), again.len());
        }
    }
}

#[test]
fn nodes_have_the_layout_of_redis() {
    let mut stream = Stream::default();
    let row =
        |names: &[&str]| names.iter().map(|n| (n.as_bytes().to_vec(), b"7".to_vec())).collect::<Vec<_>>();
    for (id, names) in [((5, 9), ["a", "b"]), ((6, 1), ["a", "b"]), ((6, 2), ["a", "c"])] {
        let id = StreamId { ms: id.0, seq: id.1 };
        add(&mut stream, NewId::Given(id), &row(&names), &policy(4096, 100)).unwrap();
    }
    stream.delete(StreamId { ms: 6, seq: 1 });
    let (base, pack) = stream.nodes().next().unwrap();
    assert_eq!(base, StreamId { ms: 5, seq: 9 });
    let texts: Vec<String> = texts_of(pack);
    let expected = "2 1 2 a b 0 | 2 0 0 7 7 5 | 3 1 -8 7 7 5 | 0 1 -7 2 a 7 c 7 8";
    assert_eq!(texts, expected.split_whitespace().filter(|word| *word != "|").collect::<Vec<_>>());
}

fn texts_of(pack: &Listpack) -> Vec<String> {
    let text =
        |v: crate::Value<'_>| String::from_utf8_lossy(v.as_bytes(&mut itoa::Buffer::new())).into_owned();
    pack.iter().map(text).collect()
}

#[test]
fn new_ids_are_greater_than_the_last() {
    let mut stream = Stream::default();
    let id = |ms, seq| StreamId { ms, seq };
    assert_eq!(stream.choose(NewId::NextOf(0)), Ok(id(0, 1)));
    assert_eq!(stream.choose(NewId::Given(id(0, 0))), Err(AddError::IdNotGreater));
    assert_eq!(stream.choose(NewId::Now(5)), Ok(id(5, 0)));
    stream.about_mut().last = id(5, u64::MAX);
    assert_eq!(stream.choose(NewId::Now(4)), Ok(id(6, 0)));
    assert_eq!(stream.choose(NewId::NextOf(5)), Err(AddError::IdNotGreater));
    stream.about_mut().last = StreamId::MAX;
    assert_eq!(stream.choose(NewId::Now(4)), Err(AddError::Exhausted));
}

#[test]
fn claimed_entry_moves_to_the_new_consumer() {
    let mut group = Group::new(StreamId::MIN, None);
    let id = StreamId { ms: 1, seq: 0 };
    let (one, two) = (group.add_consumer(b"one", 1), group.add_consumer(b"two", 1));
    group.deliver(id, one, 5, 1);
    group.deliver(id, two, 6, 2);
    assert!(group.at(one).pending().is_empty() && group.at(two).pending().contains(&id));
    assert_eq!(group.take_consumer(b"two"), Some([id].into()));
    assert_eq!((group.pending_len(), group.remove_pending(id)), (0, false));
}

#[test]
fn lag_is_unknown_after_deletions() {
    let mut stream = Stream::default();
    let row = vec![(b"a".to_vec(), b"1".to_vec())];
    for ms in 1..=5 {
        add(&mut stream, NewId::NextOf(ms), &row, &policy(0, 0)).unwrap();
    }
    stream.groups_mut().get_or_insert(b"g", Group::new(StreamId::MIN, None));
    let id = |ms| StreamId { ms, seq: 0 };
    let counts = |stream: &mut Stream, ms: Option<u64>| {
        let (view, mut group) = stream.view_and_group(b"g").unwrap();
        if let Some(ms) = ms {
            group.advance(view, id(ms));
        }
        (group.entries_read, view.lag(&group))
    };
    assert_eq!(counts(&mut stream, None), (None, Some(5)));
    assert_eq!(counts(&mut stream, Some(1)), (Some(1), Some(4)));
    assert_eq!(counts(&mut stream, Some(2)), (Some(2), Some(3)));
    stream.delete(id(4));
    assert_eq!(counts(&mut stream, None), (Some(2), None), "an unread entry was deleted");
    assert_eq!(counts(&mut stream, Some(3)), (None, None));
    assert_eq!(counts(&mut stream, Some(5)), (Some(5), Some(0)), "the count at the last entry is known");
}

#[test]
fn slots_of_removed_consumers_are_reused_and_owners_are_listed_by_name() {
    let mut group = Group::default();
    let [d, c, b, a] = [b"d", b"c", b"b", b"a"].map(|name| group.add_consumer(name, 0));
    group.take_consumer(b"c");
    group.take_consumer(b"b");
    assert_eq!([b"e", b"f", b"g"].map(|name| group.add_consumer(name, 0)), [b, c, 4]);
    for ms in 0..8 {
        group.deliver(StreamId { ms, seq: 0 }, if ms == 0 { d } else { a }, 0, 1);
        let names: Vec<u8> = group.consumers_with_pending().iter().map(|consumer| consumer.name[0]).collect();
        assert_eq!(names, if ms == 0 { &b"d"[..] } else { b"ad" });
    }
}

#[test]
fn released_entries_that_are_deleted_are_passed_once() {
    let (mut released, id) = (claims::Released::default(), |ms| StreamId { ms, seq: 0 });
    (1..=4).for_each(|ms| released.push(id(ms)));
    assert_eq!(released.claimable(|id| id.ms == 4, 9), [id(4)]);
    released.remove(id(4));
    released.remove(id(3));
    released.push(id(5));
    assert_eq!(released.claimable(|_| true, 9), [id(5)]);
}

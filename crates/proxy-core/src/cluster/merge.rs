//! Splits a command by the slots of its keys, and makes one reply of the answers to several parts. One error is the whole reply.

use super::request::{Part, Request, Target};
use super::values::{elements, error, integer, is_error, string};
use std::collections::BTreeMap;
use tanist_resp::{Args, Proto, Reply, encode_command};
use tanist_types::HashSlot;

/// How replies are combined.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Merge {
    /// They are equal.
    First,
    /// The same, and each slot must have been covered.
    Flush,
    /// Integers are added, also as the elements of arrays.
    Sum,
    /// The same with their minimum.
    Minimum,
    /// The elements of all arrays.
    Concatenation,
    /// One of the keys, which is null only if all are.
    AnyKey,
    /// One success is enough.
    AnySuccess,
}

const MOVED_DURING_FLUSH: &str =
    "ERR Slots have moved during the flush, so some keys may remain. Repeat the command";

impl Merge {
    /// Appends the reply to a request whose parts are all answered.
    pub(super) fn put(self, request: &Request, out: &mut Vec<u8>) {
        let (replies, first) = (request.replies(), request.replies().next().unwrap_or_default());
        match (self, request.first_error()) {
            (Merge::AnySuccess, _) => {
                // `UNKILLABLE` of the shard with the script is more important than `NOTBUSY` of the others.
                let best = replies.min_by_key(|reply| (is_error(reply), reply.starts_with(b"-NOTBUSY")));
                out.extend_from_slice(best.unwrap_or(first));
            }
            (_, Some(error)) => out.extend_from_slice(error),
            (Merge::Flush, None) if request.coverage().0 < HashSlot::COUNT => {
                out.extend(error(MOVED_DURING_FLUSH))
            }
            (Merge::First | Merge::Flush, None) => out.extend_from_slice(first),
            (Merge::Sum, None) => combine(&Vec::from_iter(replies), i64::saturating_add, out),
            (Merge::Minimum, None) => combine(&Vec::from_iter(replies), i64::min, out),
            (Merge::Concatenation, None) => put_array(replies.flat_map(elements), out),
            (Merge::AnyKey, None) => {
                // Each shard has drawn its key at random, so a choice by their slots is random too.
                let keys = Vec::from_iter(replies.filter(|reply| string(reply).is_some()));
                let sum: usize = keys.iter().map(|key| HashSlot::of(key).index()).sum();
                out.extend_from_slice(sum.checked_rem(keys.len()).map_or(first, |index| keys[index]));
            }
        }
    }
}

/// Appends the combination of integers, or of arrays of equal layout. Their other elements are those of the first.
fn combine(replies: &[&[u8]], operation: fn(i64, i64) -> i64, out: &mut Vec<u8>) {
    let put = |values: &[&[u8]], out: &mut Vec<u8>| match values
        .iter()
        .filter_map(|value| integer(value))
        .reduce(operation)
    {
        Some(number) => Reply::new(out, Proto::Resp2).int(number),
        None => out.extend_from_slice(values.first().copied().unwrap_or_default()),
    };
    let Some(first) = replies.first().filter(|first| first.starts_with(b"*")) else {
        return put(replies, out);
    };
    let (length, mut arrays) =
        (elements(first).count(), Vec::from_iter(replies.iter().map(|reply| elements(reply))));
    Reply::new(out, Proto::Resp2).array(length);
    for _ in 0..length {
        put(&Vec::from_iter(arrays.iter_mut().filter_map(Iterator::next)), out);
    }
}

fn put_array<'a>(values: impl Iterator<Item = &'a [u8]>, out: &mut Vec<u8>) {
    let values = Vec::from_iter(values);
    Reply::new(out, Proto::Resp2).array(values.len());
    values.iter().for_each(|value| out.extend_from_slice(value));
}

/// For each key of a split command, the index of its part.
#[derive(Debug)]
pub(super) struct KeyOrder(Vec<usize>);

impl KeyOrder {
    /// Appends the reply to `MGET`.
    pub(super) fn put(&self, request: &Request, out: &mut Vec<u8>) {
        if let Some(error) = request.first_error() {
            return out.extend_from_slice(error);
        }
        let mut arrays = Vec::from_iter(request.replies().map(elements));
        put_array(self.0.iter().filter_map(|part| arrays.get_mut(*part)?.next()), out);
    }
}

/// Splits a command whose arguments are groups of `step`, each beginning with a key.
pub(super) fn split(args: Args<'_, '_>, step: usize) -> (Request, KeyOrder) {
    let (mut indexes, mut parts, mut order) = (BTreeMap::new(), Vec::new(), Vec::new());
    for group in Vec::from_iter(args.iter().skip(1)).chunks(step) {
        let slot = HashSlot::of(group[0]);
        let index = *indexes.entry(slot).or_insert_with(|| {
            parts.push((slot, vec![args.at(0)]));
            parts.len() - 1
        });
        parts[index].1.extend(group);
        order.push(index);
    }
    let encode = |(slot, words): (HashSlot, Vec<&[u8]>)| {
        let mut command = Vec::new();
        encode_command(&mut command, &words);
        Part::new(Target::Slot(slot), command, 1)
    };
    (Request { parts: parts.into_iter().map(encode).collect(), broadcast: None }, KeyOrder(order))
}

//! Encodes and decodes sorted sets in snapshots and `DUMP` payloads, and computes their digests.

use super::{Malformed, UNEXPECTED, pack, str_of, ziplist};
use crate::values::digest::Digest;
use tanist_keyspace::EncodingPolicy;
use tanist_keyspace::collections::{Collection, SortedSet, Value};
use tanist_rdb::{Encoder, Part, Str, TypeCode};
use tanist_text::double;

pub(super) fn kind(set: &SortedSet) -> TypeCode {
    if set.pack().is_some() { TypeCode::ZSET_LISTPACK } else { TypeCode::ZSET_2 }
}

pub(super) fn encode(set: &SortedSet, to: &mut Encoder<'_>) {
    if let Some(pack) = set.pack() {
        return super::put_pack(pack, to);
    }
    to.number(set.len() as u64);
    // In descending order like Redis, so that a reader inserts each element at the head of its skip list.
    set.walk(set.len() - 1, true, &mut |member, score| {
        put(member.value(), score, to);
        true
    });
}

/// Encodes a member and its score.
pub(super) fn put(member: Value<'_>, score: f64, to: &mut Encoder<'_>) {
    to.string(str_of(member));
    to.double(score);
}

pub(super) fn push(
    set: &mut SortedSet,
    kind: TypeCode,
    part: Part<'_>,
    policy: &EncodingPolicy,
) -> Result<(), Malformed> {
    match (kind, part) {
        (TypeCode::ZSET_LISTPACK | TypeCode::ZSET_ZIPLIST, Part::Blob(bytes)) => {
            let pairs = if kind == TypeCode::ZSET_ZIPLIST { ziplist::to_pack(bytes)? } else { pack(bytes)? };
            *set = SortedSet::from_untrusted(pairs, policy).ok_or(Malformed("invalid sorted set"))?;
        }
        (TypeCode::ZSET | TypeCode::ZSET_2, Part::Scored(member, score)) => {
            let old = match member {
                Str::Bytes(bytes) => set.set(bytes, score, policy),
                Str::Int(n) => set.set(itoa::Buffer::new().format(n).as_bytes(), score, policy),
            };
            if old.is_some() {
                return Err(Malformed("duplicate member"));
            }
        }
        _ => return Err(UNEXPECTED),
    }
    Ok(())
}

pub(super) fn add_to_digest(digest: &mut Digest, set: &SortedSet) {
    let mut digits = itoa::Buffer::new();
    set.walk(0, false, &mut |member, score| {
        let mut one = Digest::default();
        one.mix(member.value().as_bytes(&mut digits));
        let digits = if score.is_finite() { double::format_grisu(score) } else { double::format(score) };
        one.mix(digits.as_bytes());
        digest.xor(&one.0);
        true
    });
}

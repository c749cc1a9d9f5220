//! Encodes and decodes sets in snapshots and `DUMP` payloads, and computes their digests.

use super::{Malformed, UNEXPECTED, pack};
use crate::values::digest::Digest;
use tanist_keyspace::collections::{IntSet, Set, SetForm, Value};
use tanist_keyspace::{Collection, EncodingPolicy};
use tanist_rdb::{Encoder, Part, RdbVersion, Str, TypeCode};

pub(super) fn kind(set: &Set, version: RdbVersion) -> TypeCode {
    match set.form() {
        SetForm::Ints(_) => TypeCode::SET_INTSET,
        SetForm::Pack(_) if version >= TypeCode::SET_LISTPACK.since() => TypeCode::SET_LISTPACK,
        SetForm::Pack(_) | SetForm::Table => TypeCode::SET,
    }
}

pub(super) fn encode(set: &Set, kind: TypeCode, to: &mut Encoder<'_>) {
    match (kind, set.form()) {
        (TypeCode::SET_INTSET, SetForm::Ints(ints)) => to.bytes(ints.as_bytes()),
        (TypeCode::SET_LISTPACK, SetForm::Pack(pack)) => super::put_pack(pack, to),
        _ => {
            to.number(set.len() as u64);
            set.for_each(&mut |member| to.string(super::str_of(member)));
        }
    }
}

pub(super) fn push(
    set: &mut Set,
    kind: TypeCode,
    part: Part<'_>,
    policy: &EncodingPolicy,
) -> Result<(), Malformed> {
    const DUPLICATE: Malformed = Malformed("duplicate member");
    match (kind, part) {
        (TypeCode::SET_INTSET, Part::Blob(bytes)) => {
            *set =
                Set::from_ints(IntSet::from_bytes(bytes).map_err(|_| Malformed("invalid intset"))?, policy);
            Ok(())
        }
        (TypeCode::SET_LISTPACK, Part::Blob(bytes)) => {
            *set = Set::from_pack(pack(bytes)?, policy).map_err(|_| DUPLICATE)?;
            Ok(())
        }
        (TypeCode::SET, Part::Element(member)) => {
            if set.is_empty() && matches!(set.form(), SetForm::Pack(_)) {
                *set = Set::ints();
            }
            let mut digits = itoa::Buffer::new();
            let member = match member {
                Str::Bytes(bytes) => bytes,
                Str::Int(n) => digits.format(n).as_bytes(),
            };
            if set.insert(member, policy) { Ok(()) } else { Err(DUPLICATE) }
        }
        _ => Err(UNEXPECTED),
    }
}

pub(super) fn add_to_digest(digest: &mut Digest, set: &Set) {
    let mut digits = itoa::Buffer::new();
    set.for_each(&mut |member: Value<'_>| digest.xor(member.as_bytes(&mut digits)));
}

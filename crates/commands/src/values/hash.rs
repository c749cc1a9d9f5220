//! Encodes and decodes hashes in snapshots and `DUMP` payloads, and computes their digests.
//!
//! Expiry times of fields are only written for readers that support the format of Valkey 9 or that of Redis 7.4. From
//! other replicas, expired fields are removed through the log.

use super::{Malformed, UNEXPECTED, pack, str_of};
use crate::values::digest::Digest;
use tanist_keyspace::collections::{FieldExpiry, Hash, HashForm, IGNORE_EXPIRY, Pair, Previous, Value};
use tanist_keyspace::{Collection, EncodingPolicy};
use tanist_rdb::{Encoder, Part, RdbVersion, Str, TypeCode, Ziplist, Zipmap};
use tanist_types::UnixMs;

/// The latest expiry of a field that Redis accepts, in the year 4199.
pub(crate) const MAX_REDIS_EXPIRY: i64 = (1 << 46) - 1;

pub(super) fn kind(hash: &Hash, version: RdbVersion) -> TypeCode {
    match hash.form() {
        HashForm::Pack(_) => TypeCode::HASH_LISTPACK,
        HashForm::Timed | HashForm::Table => table_kind(hash.expiring() > 0, version),
    }
}

/// [`kind`] of a hash table. `expiring`: whether any field has an expiry.
pub(super) fn table_kind(expiring: bool, version: RdbVersion) -> TypeCode {
    let with_expiry = [TypeCode::HASH_EXPIRING, TypeCode::HASH_METADATA]
        .into_iter()
        .find(|kind| expiring && version.has(*kind));
    with_expiry.unwrap_or(TypeCode::HASH)
}

/// Encodes what precedes the number of fields.
pub(super) fn put_head(kind: TypeCode, to: &mut Encoder<'_>) {
    if kind == TypeCode::HASH_METADATA {
        // The times count from here. A hash that is encoded in pieces does not have its earliest one at hand.
        to.raw(&0i64.to_le_bytes());
    }
}

pub(super) fn encode(hash: &Hash, kind: TypeCode, to: &mut Encoder<'_>) {
    if let (TypeCode::HASH_LISTPACK, HashForm::Pack(pack)) = (kind, hash.form()) {
        return super::put_pack(pack, to);
    }
    put_head(kind, to);
    to.number(hash.len() as u64);
    hash.for_each(&mut |pair| put(pair, kind, to));
}

/// Encodes a field of a hash table.
pub(super) fn put(pair: Pair<'_>, kind: TypeCode, to: &mut Encoder<'_>) {
    if kind == TypeCode::HASH_METADATA {
        to.number(pair.expiry.map_or(0, |at| at.0.clamp(1, MAX_REDIS_EXPIRY).unsigned_abs() + 1));
    }
    to.string(str_of(pair.field));
    to.string(str_of(pair.value));
    if kind == TypeCode::HASH_EXPIRING {
        to.raw(&pair.expiry.map_or(-1, |at| at.0).to_le_bytes());
    }
}

const DUPLICATE: Malformed = Malformed("duplicate field, or field without a value");

const BAD_LEGACY: Malformed = Malformed("invalid ziplist or zipmap");

pub(super) fn push(
    hash: &mut Hash,
    kind: TypeCode,
    part: Part<'_>,
    policy: &EncodingPolicy,
) -> Result<(), Malformed> {
    match (kind, part) {
        (TypeCode::HASH_LISTPACK, Part::Blob(bytes)) => {
            *hash = Hash::from_pack(pack(bytes)?, policy).map_err(|_| DUPLICATE)?;
            Ok(())
        }
        (TypeCode::HASH_LISTPACK_EX, Part::Blob(bytes)) => push_triples(hash, bytes, policy),
        (TypeCode::HASH_ZIPLIST, Part::Blob(bytes)) => {
            let mut elements = Ziplist::new(bytes).map_err(|_| BAD_LEGACY)?;
            while let Some(field) = elements.next() {
                let value = elements.next().ok_or(DUPLICATE)?;
                add(hash, field.map_err(|_| BAD_LEGACY)?, value.map_err(|_| BAD_LEGACY)?, None, policy)?;
            }
            Ok(())
        }
        (TypeCode::HASH_ZIPMAP, Part::Blob(bytes)) => {
            for pair in Zipmap::new(bytes).map_err(|_| BAD_LEGACY)? {
                let (field, value) = pair.map_err(|_| BAD_LEGACY)?;
                add(hash, field, value, None, policy)?;
            }
            Ok(())
        }
        (TypeCode::HASH, Part::Pair(field, value)) => add(hash, field, value, None, policy),
        (TypeCode::HASH_EXPIRING | TypeCode::HASH_METADATA, Part::Expiring(field, value, expiry)) => {
            add(hash, field, value, expiry, policy)
        }
        _ => Err(UNEXPECTED),
    }
}

/// Adds the fields of a listpack with field, value and expiry in turn; an expiry of zero means none.
fn push_triples(hash: &mut Hash, bytes: &[u8], policy: &EncodingPolicy) -> Result<(), Malformed> {
    let pack = pack(bytes)?;
    let mut elements = pack.iter();
    while let Some(field) = elements.next() {
        let (value, expiry) = elements.next().zip(elements.next()).ok_or(DUPLICATE)?;
        let expiry = match expiry {
            Value::Int(0) => None,
            Value::Int(at @ 1..) => Some(UnixMs(at)),
            _ => return Err(Malformed("invalid expiry of a field")),
        };
        add(hash, str_of(field), str_of(value), expiry, policy)?;
    }
    Ok(())
}

fn add(
    hash: &mut Hash,
    field: Str<'_>,
    value: Str<'_>,
    expiry: Option<UnixMs>,
    policy: &EncodingPolicy,
) -> Result<(), Malformed> {
    let mut digits = [itoa::Buffer::new(), itoa::Buffer::new()];
    let [field_digits, value_digits] = &mut digits;
    let (field, value) = (text(field, field_digits), text(value, value_digits));
    let expiry = expiry.map_or(FieldExpiry::Keep, FieldExpiry::At);
    if hash.set(field, value, expiry, IGNORE_EXPIRY, policy) == Previous::Absent {
        Ok(())
    } else {
        Err(DUPLICATE)
    }
}

fn text<'t>(text: Str<'t>, digits: &'t mut itoa::Buffer) -> &'t [u8] {
    match text {
        Str::Bytes(bytes) => bytes,
        Str::Int(n) => digits.format(n).as_bytes(),
    }
}

pub(super) fn add_to_digest(digest: &mut Digest, hash: &Hash) {
    let mut digits = itoa::Buffer::new();
    hash.for_each(&mut |pair| {
        let mut one = Digest::default();
        one.mix(pair.field.as_bytes(&mut digits));
        one.mix(pair.value.as_bytes(&mut digits));
        digest.xor(&one.0);
    });
}

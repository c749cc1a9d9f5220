//! Encodes and decodes lists in snapshots and `DUMP` payloads, and computes their digests.

use super::{Malformed, UNEXPECTED, pack, ziplist};
use crate::values::digest::Digest;
use tanist_keyspace::EncodingPolicy;
use tanist_keyspace::collections::{List, ListNode};
use tanist_rdb::{Encoder, Part, Str, TypeCode};

/// Type of a node: one large element.
const PLAIN: u64 = 1;
/// Type of a node: listpack.
const PACKED: u64 = 2;

pub(super) fn kind(_: &List) -> TypeCode {
    TypeCode::LIST_QUICKLIST_2
}

pub(super) fn encode(list: &List, to: &mut Encoder<'_>) {
    let nodes = list.nodes();
    to.number(nodes.len() as u64);
    nodes.for_each(|node| put(node, to));
}

/// Encodes a node.
pub(super) fn put(node: ListNode<'_>, to: &mut Encoder<'_>) {
    match node {
        ListNode::Packed(pack) => {
            to.number(PACKED);
            super::put_pack(&pack, to);
        }
        ListNode::Plain(element) => {
            to.number(PLAIN);
            to.bytes(&element);
        }
    }
}

pub(super) fn push(
    list: &mut List,
    kind: TypeCode,
    part: Part<'_>,
    policy: &EncodingPolicy,
) -> Result<(), Malformed> {
    match (kind, part) {
        (TypeCode::LIST_QUICKLIST_2, Part::Blob(bytes)) => list.append_pack(pack(bytes)?, policy),
        (TypeCode::LIST_QUICKLIST_2, Part::Element(element)) => {
            with_text(element, |text| list.append_plain(text, policy))
        }
        (TypeCode::LIST, Part::Element(element)) => with_text(element, |text| list.append(text, policy)),
        (TypeCode::LIST_ZIPLIST | TypeCode::LIST_QUICKLIST, Part::Blob(bytes)) => {
            list.append_pack(ziplist::to_pack(bytes)?, policy);
        }
        _ => return Err(UNEXPECTED),
    }
    Ok(())
}

fn with_text(element: Str<'_>, f: impl FnOnce(&[u8])) {
    match element {
        Str::Bytes(bytes) => f(bytes),
        Str::Int(n) => f(itoa::Buffer::new().format(n).as_bytes()),
    }
}

pub(super) fn add_to_digest(digest: &mut Digest, list: &List) {
    let mut digits = itoa::Buffer::new();
    list.for_each(|element| digest.mix(element.as_bytes(&mut digits)));
}

//! Encodes and decodes JSON documents in snapshots and `DUMP` payloads. They are written as text, which all servers read.

use super::Malformed;
use super::module::Stored;
use tanist_json::{Document, Label, MAX_STORED_DEPTH, Number, Precision, Value};
use tanist_keyspace::collections::Seed;
use tanist_rdb::{Encoder, ModuleType, ModuleValue};

pub(super) fn encode(document: &Document, to: &mut Encoder<'_>) {
    to.begin_module(ModuleType::JSON);
    to.module_value(ModuleValue::String(&document.root().to_text()));
    to.end_module();
}

/// Encodes what precedes the pieces of its text.
pub(super) fn begin(document: &Document, to: &mut Encoder<'_>) {
    to.begin_module(ModuleType::JSON);
    to.begin_module_string(document.root().text_len());
}

pub(super) fn decode(kind: ModuleType, stored: &mut Stored, seed: Seed) -> Result<Document, Malformed> {
    let root = match kind {
        ModuleType::JSON_TREE => tree(stored, 0, seed),
        ModuleType::JSON_CBOR => stored.string().and_then(|bytes| tanist_json::from_cbor(&bytes, seed).ok()),
        _ => stored.string().and_then(|text| tanist_json::parse(&text, Precision::FP64, seed).ok()),
    };
    if kind == ModuleType::JSON_INDEXED && stored.integer() != Some(0) {
        return Err(Malformed("a JSON document in a search index"));
    }
    root.map(Document::from).ok_or(Malformed("invalid JSON, or more than 512 levels of it"))
}

/// Decodes a value of RedisJSON 1, which begins with the code of its type.
fn tree(stored: &mut Stored, depth: usize, seed: Seed) -> Option<Value> {
    const MEMBER: u64 = 128;
    let text = |stored: &mut Stored| String::from_utf8(stored.string()?).ok();
    Some(match stored.integer()? {
        1 => Value::default(),
        2 => text(stored)?.as_str().into(),
        4 => Number::Float(stored.double().filter(|x| x.is_finite())?).into(),
        8 => Number::Integer(stored.integer()?.cast_signed().into()).into(),
        16 => (stored.string()? == b"1").into(),
        32 | 64 if depth == MAX_STORED_DEPTH => return None,
        32 => {
            let members = (0..stored.integer()?).map(|_| {
                stored.integer().filter(|code| *code == MEMBER)?;
                Some((Label::new(&text(stored)?), tree(stored, depth + 1, seed)?))
            });
            Value::object(members.collect::<Option<Vec<_>>>()?, seed)
        }
        64 => Value::array(
            (0..stored.integer()?).map(|_| tree(stored, depth + 1, seed)).collect::<Option<Vec<_>>>()?,
        ),
        _ => return None,
    })
}

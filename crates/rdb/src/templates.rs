//! The compact hashes of Redis 8.10, which share their field names. They are read as the listpacks of ordinary hashes.

use crate::cursor::{Cursor, Stop};
use crate::string::{self, Text};
use crate::value::TypeCode;
use std::collections::BTreeMap;
use tanist_collections::{Listpack, Value};

/// The field names of each template that a snapshot has defined.
#[derive(Default, Debug)]
pub(crate) struct Templates(BTreeMap<u64, Listpack>);

pub(crate) fn is_compact(kind: TypeCode) -> bool {
    (TypeCode::HASH_NAMED_LISTPACK.0..=TypeCode::HASH_TEMPLATE.0).contains(&kind.0)
}

impl Templates {
    /// Reads the definition of a template.
    pub(crate) fn define(&mut self, cur: &mut Cursor<'_>) -> Result<(), Stop> {
        let (id, count) = (cur.number()?, cur.number()?);
        self.0.insert(id, strings(cur, count)?);
        Ok(())
    }

    /// Reads a compact hash. Returns its fields, each followed by its value.
    pub(crate) fn expand(&self, kind: TypeCode, cur: &mut Cursor<'_>) -> Result<Listpack, Stop> {
        let own_names = match kind {
            TypeCode::HASH_NAMED_LISTPACK | TypeCode::HASH_NAMED => Some(match cur.number()? {
                0 => listpack(cur)?,
                1 => cur.number().and_then(|count| strings(cur, count))?,
                _ => return Err(cur.corrupt("field names of unknown form")),
            }),
            _ => None,
        };
        let is_packed = matches!(kind, TypeCode::HASH_NAMED_LISTPACK | TypeCode::HASH_TEMPLATE_LISTPACK);
        let packed = is_packed.then(|| listpack(cur)).transpose()?;
        let names = match (&own_names, &packed) {
            (Some(names), _) => Some(names),
            (None, None) => self.0.get(&cur.number()?),
            (None, Some(packed)) => match packed.iter().next() {
                Some(Value::Int(id)) => self.0.get(&id.cast_unsigned()),
                _ => None,
            },
        };
        let names = names.ok_or_else(|| cur.corrupt("a hash without its template"))?;
        let values = packed.map_or_else(|| strings(cur, names.len() as u64), Ok)?;
        if values.len() != names.len() + usize::from(is_packed) {
            return Err(cur.corrupt("a hash whose values do not match its template"));
        }
        let mut pairs = Listpack::new();
        for (name, value) in names.iter().zip(values.iter().skip(is_packed.into())) {
            pairs.push_pair(name, value).map_err(|_| cur.corrupt(TOO_LARGE))?;
        }
        Ok(pairs)
    }
}

const TOO_LARGE: &str = "a compact hash of more than 1 GB";

/// Calls `visit` with the next string.
fn with_string<R>(cur: &mut Cursor<'_>, visit: impl FnOnce(Value<'_>) -> R) -> Result<R, Stop> {
    let mut scratch = Vec::new();
    Ok(visit(match string::get(cur, &mut scratch)? {
        Text::At(range) => Value::Str(cur.earlier(range)),
        Text::Scratch => Value::Str(&scratch),
        Text::Int(n) => Value::Int(n),
    }))
}

fn strings(cur: &mut Cursor<'_>, count: u64) -> Result<Listpack, Stop> {
    let mut pack = Listpack::new();
    for _ in 0..count {
        with_string(cur, |string| pack.push_back(string))?.map_err(|_| cur.corrupt(TOO_LARGE))?;
    }
    Ok(pack)
}

fn listpack(cur: &mut Cursor<'_>) -> Result<Listpack, Stop> {
    let pack = with_string(cur, |string| Listpack::from_bytes(string.as_bytes(&mut itoa::Buffer::new())))?;
    pack.map_err(|_| cur.corrupt("an invalid listpack"))
}

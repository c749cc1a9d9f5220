//! Turns a snapshot into the payloads that `RESTORE` takes, without decoding and encoding its collections again.

use crate::{Item, Limits, Part, RdbError, Reader, TypeCode, dump};
use tanist_types::{DbIndex, UnixMs};

/// What a snapshot contains, in the form of commands' arguments.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Dumped {
    /// The source code of a function library.
    Function(Vec<u8>),
    /// The database of the keys that follow.
    SelectDb(DbIndex),
    /// A key.
    Key {
        /// Its name.
        name: Vec<u8>,
        /// Its value, as `DUMP` returns it.
        payload: Vec<u8>,
        /// When it expires.
        expiry: Option<UnixMs>,
    },
}

/// A collection whose parts are being read.
#[derive(Debug)]
struct Open {
    name: Vec<u8>,
    kind: TypeCode,
    expiry: Option<UnixMs>,
}

/// Reads a snapshot that arrives in pieces. It holds one value at a time.
#[derive(Debug)]
pub struct Dumps {
    reader: Reader,
    open: Option<Open>,
}

impl Default for Dumps {
    fn default() -> Dumps {
        Dumps { reader: Reader::new(Limits::ANY), open: None }
    }
}

impl Dumps {
    /// Adds the next piece of the snapshot.
    pub fn feed(&mut self, bytes: &[u8]) {
        self.reader.feed(bytes);
    }

    /// Returns the bytes after the snapshot, once that has ended.
    #[must_use]
    pub fn rest(&self) -> Option<&[u8]> {
        self.reader.done().then(|| self.reader.rest())
    }

    /// Returns the next item, or `None` if more bytes are needed or the snapshot has ended.
    ///
    /// # Errors
    /// If the snapshot is rejected.
    pub fn next_item(&mut self) -> Result<Option<Dumped>, RdbError> {
        let mut payload = Vec::new();
        while let Some(item) = self.reader.next_item()? {
            match item {
                Item::Function(code) => return Ok(Some(Dumped::Function(code.to_vec()))),
                Item::SelectDb(db) => return Ok(Some(Dumped::SelectDb(db))),
                Item::Entry { key, value, expiry, .. } => {
                    dump(TypeCode::STRING, false, &mut payload, |out| out.string(value));
                    return Ok(Some(Dumped::Key { name: key.to_vec(), payload, expiry }));
                }
                Item::Begin { key, kind, expiry, .. } => {
                    self.open = Some(Open { name: key.to_vec(), kind, expiry });
                    self.reader.hold();
                }
                // The bytes of a compact hash refer to a template, which a payload lacks.
                Item::Part(Part::Blob(pairs)) => {
                    let packed_hash = self.open.take_if(|open| open.kind == TypeCode::HASH_LISTPACK);
                    let Some(Open { name, kind, expiry }) = packed_hash else { continue };
                    dump(kind, false, &mut payload, |out| out.bytes(pairs));
                    self.reader.take_held();
                    return Ok(Some(Dumped::Key { name, payload, expiry }));
                }
                Item::Complete => {
                    let Some(Open { name, kind, expiry }) = self.open.take() else { continue };
                    dump(kind, false, &mut payload, |out| out.raw(self.reader.take_held()));
                    return Ok(Some(Dumped::Key { name, payload, expiry }));
                }
                Item::Aux { .. }
                | Item::Unsupported { .. }
                | Item::ResizeDb { .. }
                | Item::Part(_)
                | Item::End => {}
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Encoder, RdbVersion, Str, Writer};

    #[test]
    fn payloads_are_those_of_dump_however_the_snapshot_is_cut() {
        let members = |out: &mut Encoder<'_>| {
            out.number(2);
            [b"one", b"two"].into_iter().for_each(|member| out.bytes(member));
        };
        let (mut writer, expiry) = (Writer::new(RdbVersion::V11), Some(UnixMs(5)));
        writer.function(b"code");
        writer.select(DbIndex(3));
        members(&mut writer.begin(b"set", TypeCode::SET, expiry));
        writer.entry(b"text", Str::Int(7), None);
        let snapshot = [writer.finish(), b"!".to_vec()].concat();
        let (mut set, mut text) = (Vec::new(), Vec::new());
        dump(TypeCode::SET, false, &mut set, members);
        dump(TypeCode::STRING, false, &mut text, |out| out.string(Str::Int(7)));
        let expected = [
            Dumped::Function(b"code".to_vec()),
            Dumped::SelectDb(DbIndex(3)),
            Dumped::Key { name: b"set".to_vec(), payload: set, expiry },
            Dumped::Key { name: b"text".to_vec(), payload: text, expiry: None },
        ];
        for size in 1..=snapshot.len() {
            let (mut dumps, mut items) = (Dumps::default(), Vec::new());
            for piece in snapshot.chunks(size) {
                dumps.feed(piece);
                items.extend(std::iter::from_fn(|| dumps.next_item().unwrap()));
            }
            assert_eq!((&items[..], dumps.rest()), (&expected[..], Some(&b"!"[..])), "pieces of {size}");
        }
    }
}

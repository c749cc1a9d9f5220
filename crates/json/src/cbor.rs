//! Decodes the part of CBOR (RFC 8949) in which Redis 8.8 stores documents, with the typed arrays of RFC 8746.

use crate::MAX_STORED_DEPTH;
use crate::container::Container;
use crate::number::{Number, Precision};
use crate::parse::Invalid;
use crate::text::Label;
use crate::value::{Value, set_member};
use crate::view::Kind;
use tanist_collections::Seed;

/// The major types.
const UNSIGNED: u8 = 0;
const NEGATIVE: u8 = 1;
const BYTES: u8 = 2;
const TEXT: u8 = 3;
const ARRAY: u8 = 4;
const MAP: u8 = 5;
const TAG: u8 = 6;

/// Decodes one item. The floats of a typed array get the digits with which Redis prints them.
///
/// # Errors
/// If the bytes are invalid or too deeply nested, or have something that JSON lacks.
pub fn from_cbor(bytes: &[u8], seed: Seed) -> Result<Value, Invalid> {
    let mut decoder = Decoder { rest: bytes, seed };
    let value = decoder.value(0).filter(|_| decoder.rest.is_empty());
    value.ok_or_else(|| Invalid(format!("invalid CBOR at byte {}", bytes.len() - decoder.rest.len())))
}

struct Decoder<'a> {
    rest: &'a [u8],
    seed: Seed,
}

/// The type of the elements of a typed array.
#[derive(Clone, Copy)]
enum Element {
    Unsigned,
    Signed,
    Float(Precision),
}

impl<'a> Decoder<'a> {
    /// Returns the first byte of an item, and its argument.
    fn head(&mut self) -> Option<(u8, u64)> {
        let first = *self.rest.split_off_first()?;
        let argument = match first & 0x1f {
            small @ ..24 => small.into(),
            size @ ..28 => {
                self.rest.split_off(..1 << (size - 24))?.iter().fold(0, |n, byte| n << 8 | u64::from(*byte))
            }
            _ => return None,
        };
        Some((first, argument))
    }

    /// Reads a string of this major type.
    fn string(&mut self, major: u8) -> Option<&'a [u8]> {
        let (_, len) = self.head().filter(|(first, _)| first >> 5 == major)?;
        self.rest.split_off(..usize::try_from(len).ok()?)
    }

    fn text(&mut self) -> Option<&'a str> {
        str::from_utf8(self.string(TEXT)?).ok()
    }

    fn value(&mut self, depth: usize) -> Option<Value> {
        if self.rest.first()? >> 5 == TEXT {
            return self.text().map(Value::from);
        }
        let (first, argument) = self.head()?;
        let float = |precision: Precision| Some(Number::Float(precision.decode(argument)?).into());
        match (first >> 5, first) {
            (UNSIGNED, _) => Some(Number::Integer(argument.into()).into()),
            (NEGATIVE, _) => Some(Number::Integer((!i64::try_from(argument).ok()?).into()).into()),
            (ARRAY | MAP | TAG, _) if depth == MAX_STORED_DEPTH => None,
            (ARRAY, _) => {
                let mut array = Container::new(Kind::Array);
                for _ in 0..argument {
                    array.push(&[], self.value(depth + 1)?);
                }
                Some(Value::from_container(array))
            }
            (MAP, _) => {
                let mut object = Container::new(Kind::Object);
                for _ in 0..argument {
                    set_member(&mut object, &Label::new(self.text()?).0, self.value(depth + 1)?, self.seed);
                }
                Some(Value::from_container(object))
            }
            (TAG, _) => self.typed_array(argument),
            (_, 0xf4 | 0xf5) => Some((first == 0xf5).into()),
            (_, 0xf6) => Some(Value::default()),
            (_, 0xf9) => float(Precision::FP16),
            (_, 0xfa) => float(Precision::FP32),
            (_, 0xfb) => float(Precision::FP64),
            _ => None,
        }
    }

    fn typed_array(&mut self, tag: u64) -> Option<Value> {
        let (element, size) = match tag {
            64 | 69..=71 => (Element::Unsigned, 1 << (tag % 4)),
            72 | 77..=79 => (Element::Signed, 1 << (tag % 4)),
            84 => (Element::Float(Precision::FP16), 2),
            85 => (Element::Float(Precision::FP32), 4),
            86 => (Element::Float(Precision::FP64), 8),
            65536 => (Element::Float(Precision::BF16), 2),
            _ => return None,
        };
        let mut array = Container::new(Kind::Array);
        for bytes in self.string(BYTES).filter(|bytes| bytes.len() % size == 0)?.chunks(size) {
            let (bits, unused) = (bytes.iter().rfold(0, |n, byte| n << 8 | u64::from(*byte)), 64 - 8 * size);
            let number = match element {
                Element::Unsigned => Number::Integer(bits.into()),
                Element::Signed => Number::Integer(((bits << unused).cast_signed() >> unused).into()),
                Element::Float(precision) => Number::Float(precision.shorten(precision.decode(bits)?)?),
            };
            array.push(&[], number.into());
        }
        Some(Value::from_container(array))
    }
}

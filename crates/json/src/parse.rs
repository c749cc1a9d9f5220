//! Parses untrusted text.

use crate::MAX_STORED_DEPTH;
use crate::container::Container;
use crate::number::{Number, Precision};
use crate::text::Label;
use crate::value::{Value, set_member};
use crate::view::Kind;
use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use tanist_collections::Seed;

/// Why text or CBOR is not a document.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}")]
pub struct Invalid(pub(crate) String);

/// Parses JSON. Arrays that have only floating-point numbers are rounded to `precision`.
///
/// # Errors
/// If the text is invalid, is nested deeper than [`MAX_STORED_DEPTH`], or has a number that is out of range.
pub fn parse(text: &[u8], precision: Precision, seed: Seed) -> Result<Value, Invalid> {
    let mut input = serde_json::Deserializer::from_slice(text);
    input.disable_recursion_limit();
    let value = Parser { depth: 0, precision, seed }.deserialize(&mut input);
    value.and_then(|value| input.end().map(|()| value)).map_err(|error| Invalid(error.to_string()))
}

#[derive(Clone, Copy)]
struct Parser {
    depth: usize,
    precision: Precision,
    seed: Seed,
}

impl Parser {
    fn deeper<E: Error>(self) -> Result<Parser, E> {
        if self.depth == MAX_STORED_DEPTH {
            return Err(E::custom("recursion limit exceeded"));
        }
        Ok(Parser { depth: self.depth + 1, ..self })
    }

    fn rounded<E: Error>(self, array: Value) -> Result<Value, E> {
        let float = |element: crate::Item<'_>| match element.value.number() {
            Some(Number::Float(x)) => Some(x),
            _ => None,
        };
        if self.precision == Precision::FP64 || !array.view().items().all(|element| float(element).is_some())
        {
            return Ok(array);
        }
        let round =
            |x: f64| self.precision.shorten(x).ok_or_else(|| E::custom("value out of range for FPHA"));
        let rounded: Vec<f64> =
            array.view().items().filter_map(float).map(round).collect::<Result<_, E>>()?;
        Ok(Value::array(rounded.into_iter().map(|x| Number::Float(x).into())))
    }
}

impl<'de> DeserializeSeed<'de> for Parser {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, input: D) -> Result<Value, D::Error> {
        input.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Parser {
    type Value = Value;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a value")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::default())
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E>(self, n: i64) -> Result<Value, E> {
        Ok(Number::Integer(n.into()).into())
    }

    fn visit_u64<E>(self, n: u64) -> Result<Value, E> {
        Ok(Number::Integer(n.into()).into())
    }

    fn visit_f64<E>(self, x: f64) -> Result<Value, E> {
        Ok(Number::Float(x).into())
    }

    fn visit_str<E>(self, string: &str) -> Result<Value, E> {
        Ok(string.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<Value, A::Error> {
        let (inner, mut array) = (self.deeper()?, Container::new(Kind::Array));
        while let Some(element) = elements.next_element_seed(inner)? {
            array.push(&[], element);
        }
        self.rounded(Value::from_container(array))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Value, A::Error> {
        let (inner, mut object) = (self.deeper()?, Container::new(Kind::Object));
        while let Some(name) = members.next_key::<String>()? {
            set_member(&mut object, &Label::new(&name).0, members.next_value_seed(inner)?, self.seed);
        }
        Ok(Value::from_container(object))
    }
}

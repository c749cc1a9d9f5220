//! Reads a value, whatever its form.

use crate::container::{Container, ContainerItems};
use crate::number::Number;
use crate::path::Step;
use crate::text::{TextItems, unescaped};
use crate::value::{Form, LongString, Value};
use std::borrow::Cow;
use tanist_collections::size_class;

/// The type of a value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs, reason = "the names are those of JSON")]
pub enum Kind {
    Null,
    Boolean,
    Number,
    String,
    Array,
    Object,
}

/// A reference to a value.
#[derive(Clone, Copy, Debug)]
pub struct View<'a>(Source<'a>);

#[derive(Clone, Copy, Debug)]
enum Source<'a> {
    Text(&'a [u8]),
    Long(&'a Value),
}

/// An element of an array, or a member of an object.
#[derive(Clone, Copy, Debug)]
pub struct Item<'a> {
    /// The text of a member's [`crate::Label`]; empty for an element.
    pub label: &'a [u8],
    /// The value.
    pub value: View<'a>,
}

enum Items<'a> {
    Text(TextItems<'a>),
    Container(ContainerItems<'a>),
}

impl<'a> View<'a> {
    #[inline]
    pub(crate) fn text(text: &'a [u8]) -> View<'a> {
        View(Source::Text(text))
    }

    pub(crate) fn long(value: &'a Value) -> View<'a> {
        View(Source::Long(value))
    }

    /// Returns its text, or the container if it has none in one piece.
    #[inline]
    pub(crate) fn form(self) -> Result<&'a [u8], &'a Container> {
        match self.0 {
            Source::Text(text) => Ok(text),
            Source::Long(Value(Form::Short(text))) => Ok(text),
            Source::Long(Value(Form::String(string))) => Ok(&string.text),
            Source::Long(Value(Form::Container(container))) => Err(container),
        }
    }

    /// Returns a copy.
    #[must_use]
    pub fn to_value(self) -> Value {
        match self.0 {
            Source::Text(text) => Value::from_text(text.to_vec()),
            Source::Long(value) => value.clone(),
        }
    }

    /// Returns its type.
    #[must_use]
    pub fn kind(self) -> Kind {
        match self.form() {
            Ok([b'n', ..]) => Kind::Null,
            Ok([b't' | b'f', ..]) => Kind::Boolean,
            Ok([b'"', ..]) => Kind::String,
            Ok([b'[', ..]) => Kind::Array,
            Ok([b'{', ..]) => Kind::Object,
            Ok(_) => Kind::Number,
            Err(container) => container.kind,
        }
    }

    /// Returns the length of its compact text in bytes, in constant time.
    #[inline]
    #[must_use]
    pub fn text_len(self) -> usize {
        self.form().map_or_else(Container::text_len, <[u8]>::len)
    }

    /// Returns the memory of a long value in bytes, and zero for a short one.
    pub(crate) fn own_bytes(self) -> usize {
        match (self.0, self.form()) {
            (Source::Text(_), _) => 0,
            (_, Ok(text)) => size_class(size_of::<(LongString, [usize; 2])>()) + size_class(text.len()),
            (_, Err(container)) => container.allocated(),
        }
    }

    /// Returns its memory in bytes.
    #[must_use]
    pub fn allocated(self) -> usize {
        if let Source::Text(text) = self.0 { size_class(text.len()) } else { self.own_bytes() }
    }

    /// Returns the value of a boolean.
    #[must_use]
    pub fn boolean(self) -> Option<bool> {
        self.form().ok().filter(|_| self.kind() == Kind::Boolean).map(|text| text == b"true")
    }

    /// Returns the value of a number.
    #[must_use]
    pub fn number(self) -> Option<Number> {
        self.form().ok().filter(|_| self.kind() == Kind::Number).and_then(Number::of)
    }

    /// Returns the content of a string.
    #[must_use]
    pub fn string(self) -> Option<Cow<'a, [u8]>> {
        self.form().ok().filter(|_| self.kind() == Kind::String).map(unescaped)
    }

    /// Returns the length of a string's content in bytes.
    #[must_use]
    pub fn string_len(self) -> usize {
        match self.0 {
            Source::Long(Value(Form::String(string))) => string.len,
            _ => self.string().map_or(0, |string| string.len()),
        }
    }

    /// Returns the number of its items.
    #[must_use]
    pub fn item_count(self) -> usize {
        self.form().map_or_else(Container::len, |text| TextItems::new(text).count())
    }

    /// Returns the items of an array or object, and nothing for other values.
    pub fn items(self) -> impl Iterator<Item = Item<'a>> + use<'a> {
        self.items_from(0)
    }

    /// Returns the items from a position on.
    pub fn items_from(self, position: usize) -> impl Iterator<Item = Item<'a>> + use<'a> {
        match self.form() {
            Ok(text) => {
                let mut items = TextItems::new(text);
                items.by_ref().take(position).for_each(drop);
                Items::Text(items)
            }
            Err(container) => Items::Container(container.items_from(position)),
        }
    }

    /// Returns the position of an object's member, and the member.
    pub(crate) fn member(self, label: &[u8]) -> Option<(usize, Item<'a>)> {
        match self.form() {
            _ if self.kind() != Kind::Object => None,
            Ok(text) => TextItems::new(text).enumerate().find(|(_, item)| item.label == label),
            Err(container) => container.find(label),
        }
    }

    /// Returns the position and the value of the item that a step leads to.
    pub(crate) fn child(self, step: &Step) -> Option<(usize, View<'a>)> {
        let (position, item) = match step {
            Step::Member(label) => self.member(&label.0)?,
            Step::Element(_) if self.kind() != Kind::Array => return None,
            Step::Element(index) => (*index, self.items_from(*index).next()?),
        };
        Some((position, item.value))
    }

    /// Returns the value at a location.
    #[must_use]
    pub fn at(self, location: &[Step]) -> Option<View<'a>> {
        location.iter().try_fold(self, |value, step| Some(value.child(step)?.1))
    }

    /// Returns the number of nested arrays and objects.
    #[must_use]
    pub fn depth(self) -> usize {
        match self.kind() {
            Kind::Array | Kind::Object => 1 + self.items().map(|item| item.value.depth()).max().unwrap_or(0),
            _ => 0,
        }
    }
}

/// The order of an object's members does not count, but the type of a number does.
impl PartialEq for View<'_> {
    fn eq(&self, other: &Self) -> bool {
        if self.text_len() != other.text_len() || self.kind() != other.kind() {
            return false;
        }
        match self.kind() {
            Kind::Array => self.items().map(|item| item.value).eq(other.items().map(|item| item.value)),
            Kind::Object => self
                .items()
                .all(|item| other.member(item.label).is_some_and(|(_, same)| same.value == item.value)),
            _ => self.form().ok() == other.form().ok(),
        }
    }
}

impl<'a> Iterator for Items<'a> {
    type Item = Item<'a>;

    #[inline]
    fn next(&mut self) -> Option<Item<'a>> {
        match self {
            Items::Text(items) => items.next(),
            Items::Container(items) => items.next(),
        }
    }
}

//! A value that can be changed.

use crate::container::Container;
use crate::number::Number;
use crate::path::Step;
use crate::run::fit;
use crate::text::{Label, quoted, unescaped};
use crate::view::{Kind, View};
use std::ops::Range;
use std::sync::Arc;
use tanist_collections::{Mover, Seed};

/// Values with a text of up to this many bytes are stored as that text.
pub(crate) const MAX_SHORT: usize = 384;

/// Any JSON value. A clone shares what is long.
#[derive(Clone, Debug)]
pub struct Value(pub(crate) Form);

#[derive(Clone, Debug)]
pub(crate) enum Form {
    Short(Box<[u8]>),
    String(Arc<LongString>),
    /// A long array or object.
    Container(Arc<Container>),
}

#[derive(Clone, Debug)]
pub(crate) struct LongString {
    pub(crate) text: Vec<u8>,
    /// The length of the content, which has no quotes and escapes.
    pub(crate) len: usize,
}

impl Default for Value {
    /// Returns `null`.
    fn default() -> Value {
        Value::from_text(b"null".into())
    }
}

impl From<bool> for Value {
    fn from(value: bool) -> Value {
        Value::from_text(if value { "true" } else { "false" }.into())
    }
}

impl From<Number> for Value {
    fn from(number: Number) -> Value {
        Value::from_text(number.text())
    }
}

impl From<&str> for Value {
    fn from(string: &str) -> Value {
        Value::from_text(quoted(string))
    }
}

impl Value {
    /// `text` is canonical, and a string unless it is short.
    pub(crate) fn from_text(mut text: Vec<u8>) -> Value {
        let len = text.len();
        if len <= MAX_SHORT {
            return Value(Form::Short(text.into()));
        }
        fit(&mut text, len);
        Value(Form::String(Arc::new(LongString { len: unescaped(&text).len(), text })))
    }

    /// Returns an array or object.
    pub(crate) fn from_container(container: Container) -> Value {
        let mut value = Value(Form::Container(Arc::new(container)));
        value.shorten();
        value
    }

    /// Returns an array of these elements.
    pub fn array(elements: impl IntoIterator<Item = Value>) -> Value {
        let mut array = Container::new(Kind::Array);
        elements.into_iter().for_each(|element| array.push(&[], element));
        Value::from_container(array)
    }

    /// Returns an object of these members. Of several with one name, the first gives the position and the last the value.
    pub fn object(members: impl IntoIterator<Item = (Label, Value)>, seed: Seed) -> Value {
        let mut object = Container::new(Kind::Object);
        members.into_iter().for_each(|(label, value)| set_member(&mut object, &label.0, value, seed));
        Value::from_container(object)
    }

    /// Returns the value for reading.
    #[inline]
    #[must_use]
    pub fn view(&self) -> View<'_> {
        match &self.0 {
            Form::Short(text) => View::text(text),
            _ => View::long(self),
        }
    }

    pub(crate) fn short_text(&self) -> Option<&[u8]> {
        if let Form::Short(text) = &self.0 { Some(text) } else { None }
    }

    /// Converts a container to text if that is short.
    fn shorten(&mut self) {
        if self.view().text_len() <= MAX_SHORT {
            *self = Value::from_text(self.view().to_text());
        }
    }

    /// Calls `change` with an array or object as a container.
    fn with_container<R>(&mut self, change: impl FnOnce(&mut Container) -> R) -> R {
        if let Form::Short(_) = self.0 {
            let mut container = Container::new(self.view().kind());
            self.view().items().for_each(|item| container.push(item.label, item.value.to_value()));
            self.0 = Form::Container(Arc::new(container));
        }
        let Form::Container(container) = &mut self.0 else { unreachable!("a string has no items") };
        let result = change(Arc::make_mut(container));
        self.shorten();
        result
    }

    /// Calls `change` with the value at a location, if there is one.
    pub fn edit<R>(&mut self, location: &[Step], change: impl FnOnce(&mut Value) -> R) -> Option<R> {
        let [step, rest @ ..] = location else { return Some(change(self)) };
        let (position, _) = self.view().child(step)?;
        self.with_container(|container| container.edit(position, |child| child.edit(rest, change)))
    }

    /// Sets a member of an object.
    pub fn set_member(&mut self, label: &Label, value: Value, seed: Seed) {
        self.with_container(|object| set_member(object, &label.0, value, seed));
    }

    /// Removes these members of an object, one after the other. The last member takes the position of each.
    pub fn remove_members<'a>(&mut self, labels: impl IntoIterator<Item = &'a Label>) {
        self.with_container(|object| labels.into_iter().for_each(|label| remove_member(object, &label.0)));
    }

    /// Inserts elements into an array. `index` must not exceed its length.
    pub fn insert(&mut self, index: usize, elements: &[Value]) {
        self.with_container(|array| array.insert(index, elements));
    }

    /// Removes ranges of an array's elements, which must exist and be in descending order.
    pub fn remove_elements(&mut self, ranges: impl IntoIterator<Item = Range<usize>>) {
        self.with_container(|array| array.remove(ranges));
    }

    /// Appends a string to a string.
    pub fn append(&mut self, tail: View<'_>) {
        let (added, tail) = (tail.string_len(), &tail.to_text()[1..]);
        let join = |text: &mut Vec<u8>| {
            text.pop();
            let len = text.len() + tail.len();
            fit(text, len);
            text.extend_from_slice(tail);
        };
        if let Form::String(string) = &mut self.0 {
            let string = Arc::make_mut(string);
            string.len += added;
            return join(&mut string.text);
        }
        let mut text = self.view().to_text();
        join(&mut text);
        *self = Value::from_text(text);
    }

    /// Empties an array or object, and sets anything else to zero.
    pub fn clear(&mut self) {
        *self = match self.view().kind() {
            kind @ (Kind::Array | Kind::Object) => Value::from_container(Container::new(kind)),
            _ => Number::Integer(0).into(),
        };
    }

    /// Applies a merge patch (RFC 7396).
    pub fn merge(&mut self, patch: View<'_>, seed: Seed) {
        if patch.kind() != Kind::Object {
            *self = patch.to_value();
            return;
        }
        if self.view().kind() != Kind::Object {
            *self = Value::object([], seed);
        }
        self.with_container(|object| {
            for item in patch.items() {
                if item.value.kind() == Kind::Null {
                    remove_member(object, item.label);
                } else if let Some((position, _)) = object.find(item.label) {
                    object.edit(position, |value| value.merge(item.value, seed));
                } else {
                    let mut value = Value::default();
                    value.merge(item.value, seed);
                    set_member(object, item.label, value, seed);
                }
            }
        });
    }

    /// See [`tanist_collections::Collection::defragment`].
    pub(crate) fn defragment(&mut self, from: u64, mover: &mut Mover) -> Option<u64> {
        match &mut self.0 {
            Form::Short(text) if mover.takes(text.len()) => *text = text.clone(),
            Form::Short(_) => {}
            Form::String(string) => mover.vec(&mut Arc::get_mut(string)?.text),
            Form::Container(container) => return Arc::get_mut(container)?.defragment(from, mover),
        }
        None
    }
}

pub(crate) fn set_member(object: &mut Container, label: &[u8], value: Value, seed: Seed) {
    if let Some((position, _)) = object.find(label) {
        return object.edit(position, |old| *old = value);
    }
    object.push(label, value);
    object.index_last(seed);
}

fn remove_member(object: &mut Container, label: &[u8]) {
    if let Some((position, _)) = object.find(label) {
        object.swap_remove(position);
    }
}

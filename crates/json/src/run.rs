//! A few consecutive items of a long array or object, packed into one allocation.
//!
//! ```text
//! item:   head   [label length   label]   text
//! head:   2 * the length of the text, + 1 if there is a label
//! ```
//! Lengths have seven bits in each byte. An item without text is the next one of the long values.

use crate::value::Value;
use crate::view::{Item, View};
use std::ops::Range;
use tanist_collections::{Mover, size_class};

#[derive(Clone, Default, Debug)]
pub(crate) struct Run {
    packed: Vec<u8>,
    long: Vec<Value>,
}

/// The items of a run from some index on.
#[derive(Clone, Default, Debug)]
pub(crate) struct RunItems<'a> {
    packed: &'a [u8],
    long: &'a [Value],
}

/// Where items are stored.
struct Span {
    packed: Range<usize>,
    long: Range<usize>,
}

/// Gives a vector the capacity of the size class of `len` elements, so that its memory follows from its length.
pub(crate) fn fit<T>(vec: &mut Vec<T>, len: usize) {
    let capacity = allocated::<T>(len) / size_of::<T>();
    vec.reserve_exact(capacity.saturating_sub(vec.len()));
    vec.shrink_to(capacity);
}

/// Returns the bytes that a [`fit`] vector of `len` elements takes.
pub(crate) fn allocated<T>(len: usize) -> usize {
    if len == 0 { 0 } else { size_class(len * size_of::<T>()) }
}

/// Replaces a range of a [`fit`] vector by `count` elements.
pub(crate) fn splice<T>(
    vec: &mut Vec<T>,
    range: Range<usize>,
    count: usize,
    new: impl IntoIterator<Item = T>,
) {
    let len = vec.len() - range.len() + count;
    fit(vec, len.max(vec.len()));
    vec.splice(range, new);
    fit(vec, len);
}

fn encoded(length: usize) -> impl Iterator<Item = u8> + Clone {
    std::iter::successors(Some(length), |rest| (*rest >= 0x80).then_some(rest >> 7))
        .map(|rest| rest as u8 | if rest >= 0x80 { 0x80 } else { 0 })
}

impl Run {
    pub(crate) fn items(&self) -> RunItems<'_> {
        RunItems { packed: &self.packed, long: &self.long }
    }

    /// Bytes that it takes with its reference counts, but without its long values.
    pub(crate) fn own_bytes(&self) -> usize {
        size_class(size_of::<(Run, [usize; 2])>())
            + allocated::<u8>(self.packed.len())
            + allocated::<Value>(self.long.len())
    }

    /// Adds an item at the end.
    pub(crate) fn push(&mut self, label: &[u8], value: Value) {
        let text = value.short_text().unwrap_or_default();
        let head = 2 * text.len() + usize::from(!label.is_empty());
        let lengths = encoded(head).chain(encoded(label.len()).filter(|_| !label.is_empty()));
        let len = self.packed.len() + lengths.clone().count() + label.len() + text.len();
        fit(&mut self.packed, len);
        self.packed.extend(lengths);
        self.packed.extend_from_slice(label);
        self.packed.extend_from_slice(text);
        if text.is_empty() {
            let end = self.long.len();
            splice(&mut self.long, end..end, 1, [value]);
        }
    }

    fn span(&self, range: Range<usize>) -> Span {
        let mut items = self.items();
        let mut advance = |count: usize| {
            items.by_ref().take(count).for_each(drop);
            (self.packed.len() - items.packed.len(), self.long.len() - items.long.len())
        };
        let (start, end) = (advance(range.start), advance(range.len()));
        Span { packed: start.0..end.0, long: start.1..end.1 }
    }

    /// Replaces a range of items by those of another run, and returns the old ones.
    pub(crate) fn replace(&mut self, range: Range<usize>, new: Run) -> Run {
        let Span { packed, long } = self.span(range);
        let mut old = Run::default();
        splice(&mut old.packed, 0..0, packed.len(), self.packed[packed.clone()].iter().copied());
        splice(&mut old.long, 0..0, long.len(), self.long[long.clone()].iter().cloned());
        splice(&mut self.packed, packed, new.packed.len(), new.packed);
        splice(&mut self.long, long, new.long.len(), new.long);
        old
    }

    /// Calls `change` with the value of an item.
    pub(crate) fn edit<R>(&mut self, index: usize, change: impl FnOnce(&mut Value) -> R) -> R {
        let Span { packed, long } = self.span(index..index + 1);
        let mut items = RunItems { packed: &self.packed[packed], long: &self.long[long.clone()] };
        let Some(Item { label, value }) = items.next() else { unreachable!("the run has this item") };
        let label = label.to_vec();
        // A long value is moved out, because a second reference would make `change` copy it.
        let mut value =
            if long.is_empty() { value.to_value() } else { std::mem::take(&mut self.long[long.start]) };
        let result = change(&mut value);
        if !long.is_empty() && value.short_text().is_none() {
            self.long[long.start] = value;
        } else {
            let mut new = Run::default();
            new.push(&label, value);
            self.replace(index..index + 1, new);
        }
        result
    }

    /// Moves its text.
    pub(crate) fn defragment(&mut self, mover: &mut Mover) {
        mover.vec(&mut self.packed);
    }

    /// Returns its long values. Their lengths must not change.
    pub(crate) fn long_mut(&mut self) -> &mut [Value] {
        &mut self.long
    }
}

impl RunItems<'_> {
    #[inline]
    fn length(&mut self) -> Option<usize> {
        let (mut length, mut shift) = (0, 0);
        loop {
            let byte = self.packed.split_off_first()?;
            length |= usize::from(byte & 0x7f) << shift;
            if *byte < 0x80 {
                return Some(length);
            }
            shift += 7;
        }
    }
}

impl<'a> Iterator for RunItems<'a> {
    type Item = Item<'a>;

    #[inline]
    fn next(&mut self) -> Option<Item<'a>> {
        let head = self.length()?;
        let label_len = if head % 2 == 1 { self.length()? } else { 0 };
        let label = self.packed.split_off(..label_len)?;
        let value = match self.packed.split_off(..head / 2)? {
            [] => self.long.split_off_first()?.view(),
            text => View::text(text),
        };
        Some(Item { label, value })
    }
}

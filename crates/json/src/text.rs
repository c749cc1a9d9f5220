//! Reads and writes canonical text. The readers rely on its validity.

use crate::view::{Item, View};
use std::borrow::Cow;

/// The name of a member as it precedes the value in the text: `"name":`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Label(pub(crate) Vec<u8>);

impl Label {
    /// Returns the label for a name.
    #[must_use]
    pub fn new(name: &str) -> Label {
        let mut text = quoted(name);
        text.push(b':');
        Label(text)
    }

    /// Returns the length of its text in bytes.
    #[must_use]
    pub fn text_len(&self) -> usize {
        self.0.len()
    }
}

/// Returns a string in quotes, with the escapes that JSON requires.
pub(crate) fn quoted(string: &str) -> Vec<u8> {
    let mut text = Vec::with_capacity(string.len() + 3);
    serde_json::to_writer(&mut text, string).expect("a vector takes all bytes");
    text
}

/// Returns the content of a quoted string or of a label.
#[must_use]
pub fn unescaped(text: &[u8]) -> Cow<'_, [u8]> {
    let text = text.strip_suffix(b":").unwrap_or(text);
    if memchr::memchr(b'\\', text).is_none() {
        return Cow::Borrowed(&text[1..text.len() - 1]);
    }
    Cow::Owned(serde_json::from_slice::<String>(text).expect("stored text is valid").into_bytes())
}

/// Returns the length of the string with which `text` begins, including its quotes.
fn string_len(text: &[u8]) -> usize {
    let mut at = 1;
    loop {
        if let Some(word) = text[at..].first_chunk().copied().map(u64::from_le_bytes) {
            at += (first_equal(word, b'"') | first_equal(word, b'\\')).trailing_zeros() as usize / 8;
        }
        match text[at] {
            b'"' => return at + 1,
            b'\\' => at += 2,
            _ => at += 1,
        }
    }
}

/// Returns a word whose lowest set bit is in the first byte of `word` that equals `byte`; 0 if there is none.
fn first_equal(word: u64, byte: u8) -> u64 {
    const ONES: u64 = u64::MAX / 255;
    let differences = word ^ (ONES * u64::from(byte));
    differences.wrapping_sub(ONES) & !differences & (ONES << 7)
}

/// Returns the length of the value with which `text` begins.
fn value_len(text: &[u8]) -> usize {
    if text.first() == Some(&b'"') {
        return string_len(text);
    }
    let (mut at, mut depth) = (0, 0);
    while let Some(byte) = text.get(at) {
        match byte {
            b'"' => at += string_len(&text[at..]) - 1,
            b'[' | b'{' => depth += 1,
            b',' if depth == 0 => break,
            b']' | b'}' => depth -= 1,
            _ => {}
        }
        at += 1;
    }
    at
}

/// The items of an array or object that is stored as text.
#[derive(Clone, Debug)]
pub(crate) struct TextItems<'a> {
    /// The remaining items, with commas between them.
    rest: &'a [u8],
    has_labels: bool,
}

impl<'a> TextItems<'a> {
    /// Other values have no items.
    pub(crate) fn new(text: &'a [u8]) -> TextItems<'a> {
        match text {
            [open @ (b'[' | b'{'), rest @ .., _] => TextItems { rest, has_labels: *open == b'{' },
            _ => TextItems { rest: &[], has_labels: false },
        }
    }
}

impl<'a> Iterator for TextItems<'a> {
    type Item = Item<'a>;

    fn next(&mut self) -> Option<Item<'a>> {
        if self.rest.is_empty() {
            return None;
        }
        let (label, rest) = self.rest.split_at(if self.has_labels { string_len(self.rest) + 1 } else { 0 });
        let (value, rest) = rest.split_at(value_len(rest));
        self.rest = rest.get(1..).unwrap_or_default();
        Some(Item { label, value: View::text(value) })
    }
}

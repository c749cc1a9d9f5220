//! Writes a value as text: at once, in pieces, or with white space.

use crate::view::{Kind, View};

/// Where the text of a value continues: the offset in a piece of text, then its position in each container around it.
#[derive(Clone, Default, Debug)]
pub struct TextCursor(Vec<usize>);

/// The white space of `JSON.GET`.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Layout<'a> {
    /// Precedes an item once for each level.
    pub indent: &'a [u8],
    /// Ends each line.
    pub newline: &'a [u8],
    /// Follows the name of a member.
    pub space: &'a [u8],
}

fn brackets(kind: Kind) -> [u8; 2] {
    if kind == Kind::Array { *b"[]" } else { *b"{}" }
}

impl View<'_> {
    /// Returns the compact text.
    #[must_use]
    pub fn to_text(self) -> Vec<u8> {
        let mut text = Vec::with_capacity(self.text_len());
        self.write(&mut text);
        text
    }

    /// Appends the compact text.
    pub fn write(self, out: &mut Vec<u8>) {
        self.write_part(&mut TextCursor::default(), out, usize::MAX);
    }

    /// Appends more of the compact text, until `out` has about `limit` bytes. Returns whether the text is complete.
    pub fn write_part(self, cursor: &mut TextCursor, out: &mut Vec<u8>, limit: usize) -> bool {
        let resumed = cursor.0.pop();
        let from = resumed.unwrap_or(0);
        let container = match self.form() {
            Ok(text) => {
                let to = text.len().min(from.saturating_add(limit.saturating_sub(out.len())));
                out.extend_from_slice(&text[from..to]);
                cursor.0.extend((to < text.len()).then_some(to));
                return to == text.len();
            }
            Err(container) => container,
        };
        let [open, close] = brackets(container.kind);
        out.extend(resumed.is_none().then_some(open));
        for (position, item) in (from..).zip(container.items_from(from)) {
            if resumed != Some(position) {
                out.extend((position > 0).then_some(b','));
                out.extend_from_slice(item.label);
            }
            if !item.value.write_part(cursor, out, limit) {
                cursor.0.push(position);
                return false;
            }
        }
        out.push(close);
        true
    }
}

impl Layout<'_> {
    /// Appends the text of a value. Returns false, with only a part of it, if `out` would exceed `limit` bytes.
    #[must_use]
    pub fn write(&self, value: View<'_>, out: &mut Vec<u8>, limit: usize) -> bool {
        if *self == Layout::default() {
            return out.len().saturating_add(value.text_len()) <= limit && {
                value.write(out);
                true
            };
        }
        self.write_at(0, value, out, limit)
    }

    fn write_at(&self, level: usize, value: View<'_>, out: &mut Vec<u8>, limit: usize) -> bool {
        if value.items().next().is_none() {
            value.write(out);
            return out.len() <= limit;
        }
        let [open, close] = brackets(value.kind());
        for (position, item) in value.items().enumerate() {
            out.push(if position == 0 { open } else { b',' });
            if !self.break_line(level + 1, out, limit) {
                return false;
            }
            if !item.label.is_empty() {
                out.extend_from_slice(item.label);
                out.extend_from_slice(self.space);
            }
            if !self.write_at(level + 1, item.value, out, limit) {
                return false;
            }
        }
        let fits = self.break_line(level, out, limit);
        out.push(close);
        fits
    }

    fn break_line(&self, level: usize, out: &mut Vec<u8>, limit: usize) -> bool {
        let fits = out.len() + self.newline.len() + level * self.indent.len() < limit;
        if fits {
            out.extend_from_slice(self.newline);
            (0..level).for_each(|_| out.extend_from_slice(self.indent));
        }
        fits
    }
}

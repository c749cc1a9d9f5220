//! Keeps text from users within its line of `INFO` or of the log.

use std::fmt::{self, Display, Write};

/// Whether a reader may take this character for the end of a line, or a terminal for a command. Python, for example,
/// also splits lines at form feeds and at Unicode's separators.
#[must_use]
pub fn is_disruptive(c: char) -> bool {
    c.is_control() && c != '\t' || matches!(c, '\u{2028}' | '\u{2029}')
}

/// Shows a value with spaces instead of line breaks and control characters.
#[derive(Clone, Copy, Debug)]
pub struct OneLine<T>(pub T);

impl<T: Display> Display for OneLine<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(Replacing { out: f, is_replaced: is_disruptive, by: ' ' }, "{}", self.0)
    }
}

/// Shows one value of a list such as `ip=a,port=1`, with underscores instead of characters that would end it.
#[derive(Clone, Copy, Debug)]
pub struct ListValue<T>(pub T);

impl<T: Display> Display for ListValue<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_replaced = |c| c == ',' || is_disruptive(c);
        write!(Replacing { out: f, is_replaced, by: '_' }, "{}", self.0)
    }
}

struct Replacing<'a, 'f> {
    out: &'a mut fmt::Formatter<'f>,
    is_replaced: fn(char) -> bool,
    by: char,
}

impl Write for Replacing<'_, '_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for (i, part) in text.split(self.is_replaced).enumerate() {
            if i > 0 {
                self.out.write_char(self.by)?;
            }
            self.out.write_str(part)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_breaks_and_control_characters_become_spaces() {
        assert_eq!(OneLine("\r\na\x0bb\x1b[0m\u{85}c\u{2028}").to_string(), "  a b [0m c ");
        assert_eq!(OneLine("zürich:1,\ta").to_string(), "zürich:1,\ta");
    }

    #[test]
    fn list_value_adds_no_other_value() {
        assert_eq!(ListValue("::1,port=1\n").to_string(), "::1_port=1_");
    }
}

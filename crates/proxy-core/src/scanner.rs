//! Finds the ends of a client's commands. Unlike the parser of a node it does not need a command in one piece, so that one of any
//! size can pass through.

use tanist_resp::number::parse_i64;
use tanist_resp::{Batch, Limits};

#[derive(Debug, Default)]
pub(crate) struct Scanner {
    /// The beginning of a line whose end has not arrived.
    line: Vec<u8>,
    expects: Expected,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Expected {
    #[default]
    Command,
    /// The length of the first of so many arguments.
    Length { arguments: u64 },
    /// The rest of that argument, with its line end, and its whole length.
    Argument { arguments: u64, bytes: u64, length: u64 },
    /// The input is malformed, or has a line above the limit.
    Nothing,
}

impl Scanner {
    pub(crate) fn is_between_commands(&self) -> bool {
        self.expects == Expected::Command && self.line.is_empty()
    }

    /// Returns whether later commands are not found.
    pub(crate) fn has_failed(&self) -> bool {
        self.expects == Expected::Nothing
    }

    /// Returns the length of the argument that is arriving.
    pub(crate) fn announced(&self) -> u64 {
        if let Expected::Argument { length, .. } = self.expects { length } else { 0 }
    }

    /// Reads the next bytes, and calls `found` with the index after each command that ends in them.
    pub(crate) fn scan(&mut self, input: &[u8], mut found: impl FnMut(usize)) {
        let mut at = 0;
        while at < input.len() && !self.has_failed() {
            let (used, ends_command) = match self.expects {
                Expected::Argument { arguments, bytes, .. } => self.skip(arguments, bytes, input.len() - at),
                _ => self.read_line(&input[at..]),
            };
            at += used;
            if ends_command {
                found(at);
            }
        }
    }

    fn skip(&mut self, arguments: u64, bytes: u64, available: usize) -> (usize, bool) {
        let used = bytes.min(available as u64);
        self.expects = match (arguments - 1, bytes - used) {
            (0, 0) => Expected::Command,
            (arguments, 0) => Expected::Length { arguments },
            (_, bytes) => Expected::Argument { arguments, bytes, length: self.announced() },
        };
        (used as usize, self.expects == Expected::Command)
    }

    fn read_line(&mut self, input: &[u8]) -> (usize, bool) {
        let Some(end) = memchr::memchr(b'\n', input) else {
            self.line.extend_from_slice(input);
            if self.line.len() > Limits::default().max_inline {
                *self = Scanner { line: Vec::new(), expects: Expected::Nothing };
            }
            return (input.len(), false);
        };
        let (mut whole, mut line) = (std::mem::take(&mut self.line), &input[..=end]);
        if !whole.is_empty() {
            whole.extend_from_slice(line);
            line = &whole;
        }
        let (expects, ends_command) = after_line(self.expects, line).unwrap_or((Expected::Nothing, false));
        self.expects = expects;
        (end + 1, ends_command)
    }
}

/// Returns what follows a line, and whether that is an inline command.
fn after_line(expected: Expected, line: &[u8]) -> Option<(Expected, bool)> {
    let number = || parse_i64(line[1..].strip_suffix(b"\r\n")?);
    Some(match (expected, line[0]) {
        (Expected::Command, b'*') => match u64::try_from(number()?) {
            Ok(arguments @ 1..) => (Expected::Length { arguments }, false),
            _ => (Expected::Command, false),
        },
        (Expected::Command, _) => {
            (expected, Batch::new().parse(line, &Limits::default(), 1).ok()?.commands == 1)
        }
        (Expected::Length { arguments }, b'$') => {
            let length = u64::try_from(number()?).ok()?;
            (Expected::Argument { arguments, bytes: length + 2, length }, false)
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::sample::select;

    const PARTS: &[&str] = &[
        "*1\r\n$4\r\nPING\r\n",
        "*2\r\n$0\r\n\r\n$4\r\n*1\r\n\r\n",
        "*1\r\n",
        "*0\r\n",
        "*-7\r\n",
        "$1\r\n",
        "a\r\n",
        "\r\n",
        "\n",
        " ",
        "\0",
        "\"\"",
        "'",
        "GET a\n",
        "*",
        "$-1\r\n",
    ];

    proptest! {
        #[test]
        fn finds_the_commands_that_a_node_runs(parts in prop::collection::vec(select(PARTS), 0..20), size in 1..30usize) {
            let input = parts.concat().into_bytes();
            let (mut scanner, mut found) = (Scanner::default(), Vec::new());
            for (index, piece) in input.chunks(size).enumerate() {
                scanner.scan(piece, |end| found.push(index * size + end));
            }
            let (mut at, mut expected) = (0, Vec::new());
            loop {
                match Batch::new().parse(&input[at..], &Limits::default(), 1) {
                    Ok(progress) if progress.commands == 0 => break,
                    Ok(progress) => at += progress.consumed,
                    // The node closes the connection here.
                    Err(_) => break found.truncate(expected.len()),
                }
                expected.push(at);
            }
            prop_assert_eq!(found, expected);
        }
    }
}

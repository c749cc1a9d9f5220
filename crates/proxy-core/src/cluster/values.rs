//! Splits replies without decoding them, so that their parts reach the client byte for byte.

use tanist_resp::number::parse_i64;

/// Iterates over the values in some bytes. It ends at one that is incomplete or malformed.
pub(super) struct Values<'a>(pub(super) &'a [u8]);

impl<'a> Iterator for Values<'a> {
    type Item = &'a [u8];

    fn next(&mut self) -> Option<&'a [u8]> {
        let (mut rest, mut missing) = (self.0, 1usize);
        while missing > 0 {
            let (kind, length, after) = header(rest)?;
            let (inner, bytes) = match (kind, length) {
                (b'$' | b'=' | b'!', Some(length)) => (0, length.checked_add(2)?),
                (b'*' | b'~' | b'>', Some(length)) => (length, 0),
                (b'%', Some(length)) => (length.checked_mul(2)?, 0),
                _ => (0, 0),
            };
            (rest, missing) = (after.get(bytes..)?, (missing - 1).checked_add(inner)?);
        }
        self.0.split_off(..self.0.len() - rest.len())
    }
}

/// Returns the type of a value, the number in its first line unless that is negative, and the bytes after that line.
fn header(value: &[u8]) -> Option<(u8, Option<usize>, &[u8])> {
    let (line, after) = value.split_at(memchr::memchr(b'\n', value)? + 1);
    let (kind, text) = line.strip_suffix(b"\r\n")?.split_first()?;
    Some((*kind, parse_i64(text).and_then(|number| number.try_into().ok()), after))
}

/// Returns the elements of an array, a set or a push. Any other value has none.
pub(super) fn elements(value: &[u8]) -> Values<'_> {
    match header(value) {
        Some((b'*' | b'~' | b'>', _, after)) => Values(after),
        _ => Values(&[]),
    }
}

/// Returns the content of a bulk string.
pub(super) fn string(value: &[u8]) -> Option<&[u8]> {
    let (b'$', length, after) = header(value)? else { return None };
    after.get(..length?)
}

pub(super) fn integer(value: &[u8]) -> Option<i64> {
    parse_i64(value.strip_prefix(b":")?.strip_suffix(b"\r\n")?)
}

pub(super) fn is_error(value: &[u8]) -> bool {
    value.starts_with(b"-")
}

/// Encodes an error, whose text begins with its code.
pub(super) fn error(text: &str) -> Vec<u8> {
    format!("-{text}\r\n").into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_complete_values_are_returned() {
        let all = ["*3\r\n$2\r\n\r\n\r\n$-1\r\n%1\r\n+a\r\n_\r\n", ":5\r\n", "*-1\r\n", ">1\r\n,1.5\r\n"];
        let text = all.concat();
        for end in 0..=text.len() {
            let complete = (0..=all.len()).rfind(|count| all[..*count].concat().len() <= end).unwrap();
            assert!(Values(&text.as_bytes()[..end]).eq(all[..complete].iter().map(|value| value.as_bytes())));
        }
    }
}

//! Inline commands: arguments on one line, with Redis' quoting.
//!
//! In `"…"` the escapes are `\n \r \t \b \a \xHH`, and any other escaped byte is the byte itself; in `'…'`
//! only `\'`. A quote may begin and end within an argument. VT and FF are white space only before an
//! argument.

use tanist_text::words::unquote_word;

use crate::ProtocolError;
use crate::args::Span;

/// Whether `line` needs [`split_quoted`], since its arguments are not plain slices of it.
pub(crate) fn has_quotes(line: &[u8]) -> bool {
    memchr::memchr2(b'"', b'\'', line).is_some()
}

/// Finds the arguments of a line without quotes. Their positions are relative to `offset` bytes before the
/// line.
pub(crate) fn split_plain(line: &[u8], offset: usize, spans: &mut Vec<Span>) {
    let mut at = 0;
    loop {
        at = skip_blanks(line, at);
        if at == line.len() {
            return;
        }
        let len = line[at..].iter().position(|&b| is_separator(b)).unwrap_or(line.len() - at);
        spans.push(Span { start: (offset + at) as u32, len: len as u32 });
        at += len;
    }
}

/// Appends the unquoted arguments of a line to `words`. Their positions are relative to `base`, an offset in
/// `words`.
pub(crate) fn split_quoted(
    line: &[u8],
    words: &mut Vec<u8>,
    base: usize,
    spans: &mut Vec<Span>,
) -> Result<(), ProtocolError> {
    let mut at = 0;
    loop {
        at = skip_blanks(line, at);
        if at == line.len() {
            return Ok(());
        }
        let start = words.len();
        at = unquote_word(line, at, is_separator, words).map_err(|_| ProtocolError::UnbalancedQuotes)?;
        spans.push(Span { start: (start - base) as u32, len: (words.len() - start) as u32 });
    }
}

fn is_separator(b: u8) -> bool {
    matches!(b, b' ' | b'\n' | b'\r' | b'\t' | 0)
}

fn skip_blanks(line: &[u8], at: usize) -> usize {
    let blanks = line[at..].iter().take_while(|&&b| is_separator(b) || b == 11 || b == 12).count();
    at + blanks
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Result<Vec<String>, ProtocolError> {
        let (mut out, mut spans) = (vec![1, 2, 3], Vec::new());
        split_quoted(line.as_bytes(), &mut out, 3, &mut spans)?;
        let text =
            |s: &Span| String::from_utf8_lossy(&out[3 + s.start as usize..][..s.len as usize]).into_owned();
        Ok(spans.iter().map(text).collect())
    }

    #[test]
    fn inline_command_is_split_as_in_redis() {
        for (line, expected) in [
            ("PING", vec!["PING"]),
            ("  a\tb  ", vec!["a", "b"]),
            ("", vec![]),
            (r#""a"b 'c'd"#, vec!["ab", "cd"]),
            (r"'a\'b' 'c\n'", vec!["a'b", r"c\n"]),
            (r#""\x41\n\q\"" """#, vec!["A\nq\"", ""]),
            (r#""\xg1""#, vec!["xg1"]),
            ("a\u{b}b\u{c}c \u{b}d", vec!["a\u{b}b\u{c}c", "d"]),
        ] {
            assert_eq!(words(line), Ok(expected.iter().map(|s| s.to_string()).collect()), "{line:?}");
        }
    }

    #[test]
    fn unclosed_quote_is_an_error() {
        for line in [r#"""#, "'", r#"a "b"#, r#""a\""#, r"'a\'", r#""\"#, r#""\x4"#] {
            assert_eq!(words(line), Err(ProtocolError::UnbalancedQuotes), "{line:?}");
        }
    }

    #[test]
    fn both_splitters_agree_without_quotes() {
        let line = b" GET  key\twith\x0bbytes\xff\x00z ";
        let (mut plain, mut quoted, mut out) = (Vec::new(), Vec::new(), Vec::new());
        split_plain(line, 0, &mut plain);
        split_quoted(line, &mut out, 0, &mut quoted).unwrap();
        let get = |b: &[u8], s: &Span| b[s.start as usize..][..s.len as usize].to_vec();
        let plain: Vec<_> = plain.iter().map(|s| get(line, s)).collect();
        let quoted: Vec<_> = quoted.iter().map(|s| get(&out, s)).collect();
        assert_eq!(plain, quoted);
    }
}

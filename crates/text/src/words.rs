//! Splits a line into arguments and quotes arguments, by Redis' rules.
//!
//! Arguments are separated by white space. In `"…"` the escapes are `\n \r \t \b \a`, `\xHH`, and `\` before
//! any other byte; in `'…'` only `\'`. Text next to a closing quote belongs to the same argument: `"a"b` is
//! `ab`.
//!
//! `split(quote(bytes))` returns `bytes`, whatever they are.

use thiserror::Error;

/// The line has a quote that is not closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("A quote is not closed, or is not followed by a blank")]
pub struct UnbalancedQuotes;

/// Splits `line` into its arguments; a blank line has none. A zero byte ends the line, as in Redis.
pub fn split(line: &[u8]) -> Result<Vec<Vec<u8>>, UnbalancedQuotes> {
    let line = line.split(|&b| b == 0).next().unwrap_or(line);
    let (mut args, mut at) = (Vec::new(), 0);
    loop {
        at += line[at..].iter().take_while(|&&b| is_space(b)).count();
        if at == line.len() {
            return Ok(args);
        }
        let mut word = Vec::new();
        at = unquote_word(line, at, is_space, &mut word)?;
        args.push(word);
    }
}

/// Appends the argument that begins at `at`; parts of it may be quoted. Returns the position of the separator after it,
/// or the end of the line.
pub fn unquote_word(
    line: &[u8],
    mut at: usize,
    is_separator: impl Fn(u8) -> bool,
    out: &mut Vec<u8>,
) -> Result<usize, UnbalancedQuotes> {
    let mut quote = None;
    loop {
        let (byte, len) = match (quote, &line[at..]) {
            (None, []) => return Ok(at),
            (Some(_), []) => return Err(UnbalancedQuotes),
            (None, &[b, ..]) if is_separator(b) => return Ok(at),
            (_, &[b @ (b'"' | b'\''), ..]) if quote.is_none_or(|open| open == b) => {
                quote = quote.xor(Some(b));
                (None, 1)
            }
            (Some(b'"'), &[b'\\', b'x', high, low, ..])
                if high.is_ascii_hexdigit() && low.is_ascii_hexdigit() =>
            {
                (Some(hex(high) << 4 | hex(low)), 4)
            }
            (Some(b'"'), &[b'\\', escaped, ..]) => (Some(unescape(escaped)), 2),
            (Some(b'\''), [b'\\', b'\'', ..]) => (Some(b'\''), 2),
            (_, &[plain, ..]) => (Some(plain), 1),
        };
        out.extend(byte);
        at += len;
    }
}

/// Puts `arg` in double quotes and escapes it, so that [`split`] returns the same bytes.
pub fn quote(arg: &[u8]) -> String {
    let mut out = Vec::with_capacity(arg.len() + 2);
    quote_into(&mut out, arg);
    out.into_iter().map(char::from).collect()
}

/// Like [`quote`], but appends the result.
pub fn quote_into(out: &mut Vec<u8>, bytes: &[u8]) {
    out.push(b'"');
    for &b in bytes {
        match b {
            b'\\' | b'"' => out.extend_from_slice(&[b'\\', b]),
            b'\n' => out.extend_from_slice(b"\\n"),
            b'\r' => out.extend_from_slice(b"\\r"),
            b'\t' => out.extend_from_slice(b"\\t"),
            0x07 => out.extend_from_slice(b"\\a"),
            0x08 => out.extend_from_slice(b"\\b"),
            0x20..=0x7e => out.push(b),
            _ => out.extend_from_slice(format!("\\x{b:02x}").as_bytes()),
        }
    }
    out.push(b'"');
}

/// Quotes `arg` only if [`split`] would not return it unchanged: for files that people read.
pub fn quote_if_needed(arg: &[u8]) -> String {
    match std::str::from_utf8(arg) {
        Ok(plain) if !arg.is_empty() && arg.iter().all(|&b| is_plain(b)) => plain.to_owned(),
        _ => quote(arg),
    }
}

/// Returns the byte for the escape `\b` between double quotes; `\xHH` is not handled here.
fn unescape(b: u8) -> u8 {
    match b {
        b'n' => b'\n',
        b'r' => b'\r',
        b't' => b'\t',
        b'b' => 0x08,
        b'a' => 0x07,
        other => other,
    }
}

fn hex(digit: u8) -> u8 {
    char::from(digit).to_digit(16).unwrap_or(0) as u8
}

fn is_plain(b: u8) -> bool {
    b.is_ascii_graphic() && !matches!(b, b'"' | b'\'' | b'\\' | b'#')
}

fn is_space(b: u8) -> bool {
    b.is_ascii_whitespace() || b == 0x0b
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn words(line: &str) -> Vec<Vec<u8>> {
        split(line.as_bytes()).expect("balanced")
    }

    #[test]
    fn line_is_split_with_quotes_and_escapes() {
        assert_eq!(words("  a  b\tc "), [b"a", b"b", b"c"]);
        assert_eq!(words(r#"a "b c" 'd "e'"#), [&b"a"[..], b"b c", b"d \"e"]);
        assert_eq!(words(r#""\x41\n\q\"" '\'\n'"#), [&b"A\nq\""[..], b"'\\n"]);
        assert_eq!(words(r#"pre"fix ed" """#), [&b"prefix ed"[..], b""]);
        assert_eq!(words(r#""\xg1""#), [b"xg1"]);
        assert_eq!(words(r#""a"b 'c'd"e f" """#), [&b"ab"[..], b"cde f", b""]);
        assert!(words(" \t ").is_empty());
    }

    #[test]
    fn unbalanced_quotes_are_an_error() {
        for line in [r#""a"#, r#""a"b""#, "'a", "'a'b'", r#""a\"#, r#""\x4"#] {
            assert_eq!(split(line.as_bytes()), Err(UnbalancedQuotes), "{line}");
        }
    }

    #[test]
    fn only_special_arguments_are_quoted() {
        assert_eq!(quote_if_needed(b"/etc/x.sh"), "/etc/x.sh");
        for arg in ["", "with blank", "q\"uote", "back\\slash", "a#b", "tab\t", "\u{fc}mlaut", "'"] {
            let quoted = quote_if_needed(arg.as_bytes());
            assert!(quoted.starts_with('"'), "{quoted}");
            assert_eq!(words(&quoted), [arg.as_bytes()], "{arg:?}");
        }
    }

    proptest! {
        #[test]
        fn quoted_arguments_round_trip(args in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..20), 0..5)) {
            let line = args.iter().map(|a| quote(a)).collect::<Vec<_>>().join(" ");
            prop_assert_eq!(split(line.as_bytes()).expect("balanced"), args);
        }

        #[test]
        fn random_lines_do_not_panic(line in proptest::collection::vec(any::<u8>(), 0..60)) {
            let _ = split(&line);
        }
    }
}

//! Checks that a text file can be read line by line, and removes its byte-order mark.

/// Why a file cannot be read line by line. The message says how to save it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum NotPlain {
    /// The file is encoded in UTF-16.
    #[error("the file is encoded in UTF-16; save it as UTF-8")]
    Utf16,
    /// Lines end with a carriage return only.
    #[error("lines end with a carriage return only; save the file with Unix or Windows line ends")]
    CarriageReturns,
}

/// Returns the text without its byte-order mark.
///
/// # Errors
/// If the file is UTF-16, or its lines end with a carriage return only.
pub fn plain(bytes: &[u8]) -> Result<&[u8], NotPlain> {
    let utf16 = match bytes {
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => true,
        // Without a mark: one of the first two bytes is zero if the first character is ASCII.
        [a, b, ..] => (*a == 0) != (*b == 0),
        _ => false,
    };
    if utf16 {
        return Err(NotPlain::Utf16);
    }
    let text = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
    let returns = text.trim_ascii_end().contains(&b'\r') && !text.contains(&b'\n');
    if returns { Err(NotPlain::CarriageReturns) } else { Ok(text) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn byte_order_mark_is_removed() {
        assert_eq!(plain(b"\xef\xbb\xbfport 1\r\n"), Ok(&b"port 1\r\n"[..]));
        assert_eq!(plain(b"port 1\r"), Ok(&b"port 1\r"[..]));
        assert_eq!(plain(b""), Ok(&b""[..]));
        assert_eq!(plain(b"# \xe9t\xe9\n"), Ok(&b"# \xe9t\xe9\n"[..]), "Latin-1");
    }

    #[test]
    fn utf16_and_carriage_returns_are_rejected() {
        let utf16 = |mark: &[u8], wide: fn(u16) -> [u8; 2]| {
            [mark, &"port 1\n".encode_utf16().flat_map(wide).collect::<Vec<u8>>()].concat()
        };
        for (mark, wide) in [
            (&b"\xff\xfe"[..], u16::to_le_bytes as fn(u16) -> [u8; 2]),
            (b"\xfe\xff", u16::to_be_bytes),
            (b"", u16::to_le_bytes),
            (b"", u16::to_be_bytes),
        ] {
            assert_eq!(plain(&utf16(mark, wide)), Err(NotPlain::Utf16));
        }
        assert_eq!(plain(b"port 1\rdir /\r"), Err(NotPlain::CarriageReturns));
    }
}

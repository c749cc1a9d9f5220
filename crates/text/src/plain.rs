//! Reads text files as editors save them.

use encoding_rs_io::DecodeReaderBytesBuilder;
use std::io::Read as _;

/// Returns a file without its byte-order mark, and in UTF-8 if that mark is one of UTF-16. All other bytes stay.
#[must_use]
pub fn plain(file: &[u8]) -> Vec<u8> {
    let mut text = Vec::with_capacity(file.len());
    let mut decoder = DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(file);
    decoder.read_to_end(&mut text).expect("reading from memory cannot fail");
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_editors_are_read_like_clean_ones() {
        let utf16 =
            |wide: fn(u16) -> [u8; 2]| Vec::from_iter("\u{feff}dir /é\r\n".encode_utf16().flat_map(wide));
        for file in ["\u{feff}dir /é\r\n".into(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
            assert_eq!(plain(&file), "dir /é\r\n".as_bytes());
        }
        for file in [&b""[..], b"a", b"requirepass \xe9t\xe9\n"] {
            assert_eq!(plain(file), file);
        }
    }
}

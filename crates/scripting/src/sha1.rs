//! SHA-1 (FIPS 180-4), not for secrets: script names and `DEBUG DIGEST`.

use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use sha1::{Digest as _, Sha1};

/// Returns the digest of `data`.
#[must_use]
pub fn digest(data: &[u8]) -> [u8; 20] {
    Sha1::digest(data).into()
}

/// Formats a digest as hexadecimal digits.
#[must_use]
pub fn hex(digest: &[u8; 20]) -> [u8; 40] {
    let mut text = [0; 40];
    HEXLOWER.encode_mut(digest, &mut text);
    text
}

/// Parses 40 hexadecimal digits in any case.
#[must_use]
pub fn parse_hex(text: &[u8]) -> Option<[u8; 20]> {
    let (text, mut digest) = (<&[u8; 40]>::try_from(text).ok()?, [0; 20]);
    HEXLOWER_PERMISSIVE.decode_mut(text, &mut digest).ok()?;
    Some(digest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digests_match_known_values() {
        for (data, expected) in [
            ("", "da39a3ee5e6b4b0d3255bfef95601890afd80709"),
            ("abc", "a9993e364706816aba3e25717850c26c9cd0d89d"),
            (
                "abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq",
                "84983e441c3bd26ebaae4aa1f95129e5e54670f1",
            ),
        ] {
            let digest = digest(data.as_bytes());
            assert_eq!(hex(&digest), expected.as_bytes(), "{data}");
            assert_eq!(parse_hex(expected.to_uppercase().as_bytes()), Some(digest));
        }
        let block = "a".repeat(64);
        assert_eq!(&hex(&digest(block.as_bytes())), b"0098ba824b5c16427bd7a1122a5a442a25ec644d");
        let long = "a".repeat(1_000_000);
        assert_eq!(&hex(&digest(long.as_bytes())), b"34aa973cd4c4daa4f61eeb2bdbad27316534016f");
        assert_eq!((parse_hex(b"zz"), parse_hex(&[b'z'; 40])), (None, None));
    }
}

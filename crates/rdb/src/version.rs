//! Versions of the format, and the magic bytes at the start of a snapshot.

use crate::{RdbError, TypeCode};

/// The version of a snapshot or payload.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct RdbVersion(u16);

/// What happens to data of a version that is newer than the supported ones (`rdb-version-check`).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum NewerVersions {
    /// It is refused.
    Refused,
    /// It is read. Unknown types are still errors.
    #[default]
    Read,
}

impl NewerVersions {
    /// Returns the version with this number, unless it is refused.
    pub(crate) fn version(self, number: u16) -> Option<RdbVersion> {
        Some(RdbVersion(number))
            .filter(|version| number > 0 && (self == NewerVersions::Read || !version.is_newer()))
    }
}

impl RdbVersion {
    /// Length in bytes of the magic with its version digits.
    pub(crate) const MAGIC_LEN: usize = 9;
    /// Redis 7.0, which reads no newer one.
    pub const V10: RdbVersion = RdbVersion(10);
    /// Redis 7.2 and Valkey 7.2 to 8.
    pub const V11: RdbVersion = RdbVersion(11);
    /// Redis 7.4 to 8.4.
    pub const V12: RdbVersion = RdbVersion(12);
    /// Redis 8.6.
    pub const V13: RdbVersion = RdbVersion(13);
    /// Redis 8.8; the newest `REDIS` version that is written.
    pub const V14: RdbVersion = RdbVersion(14);
    /// Redis 8.10.
    pub const V15: RdbVersion = RdbVersion(15);
    /// The development of Redis 8.12, whose release has version 17.
    pub const V16: RdbVersion = RdbVersion(16);
    /// Valkey 9, which has its own magic.
    pub const VALKEY80: RdbVersion = RdbVersion(80);
    /// Valkey 9.2.
    pub const VALKEY81: RdbVersion = RdbVersion(81);

    /// The version number.
    #[must_use]
    pub const fn number(self) -> u16 {
        self.0
    }

    /// Whether snapshots of this version end with a checksum.
    pub(crate) const fn has_checksum(self) -> bool {
        self.0 >= 5
    }

    /// Whether it is later than the supported versions of its product.
    #[must_use]
    pub fn is_newer(self) -> bool {
        !matches!(self.0, 0..=17 | 80 | 81)
    }

    /// Whether it is one of Valkey's own, which continue from version 11.
    pub(crate) fn is_valkey(self) -> bool {
        self >= RdbVersion::VALKEY80
    }

    /// Whether the servers that write this version can read a type.
    #[must_use]
    pub fn has(self, kind: TypeCode) -> bool {
        kind.since() <= self && !self.reuses(kind)
    }

    /// Whether the code of a type belongs to the other product, so that it may have another meaning in this version.
    pub(crate) fn reuses(self, kind: TypeCode) -> bool {
        kind.since() > RdbVersion::V11 && kind.since().is_valkey() != self.is_valkey()
    }

    /// The first nine bytes of a snapshot of this version.
    #[must_use]
    pub fn magic(self) -> [u8; 9] {
        let mut out = if self.is_valkey() { *b"VALKEY000" } else { *b"REDIS0000" };
        let mut rest = self.0;
        for digit in out.iter_mut().rev().take(3) {
            *digit = b'0' + (rest % 10) as u8;
            rest /= 10;
        }
        out
    }

    /// Parses the first nine bytes of a snapshot.
    pub(crate) fn parse(magic: &[u8], newer: NewerVersions) -> Result<RdbVersion, RdbError> {
        let text = || String::from_utf8_lossy(magic).into_owned();
        let (digits, valkey) = match (magic.strip_prefix(b"REDIS"), magic.strip_prefix(b"VALKEY")) {
            (Some(digits), _) => (digits, false),
            (_, Some(digits)) => (digits, true),
            _ => return Err(RdbError::BadMagic(text())),
        };
        if !digits.iter().all(u8::is_ascii_digit) {
            return Err(RdbError::BadMagic(text()));
        }
        let number = digits.iter().fold(0u16, |n, d| n * 10 + u16::from(d - b'0'));
        let version = newer.version(number).filter(|v| valkey == v.is_valkey());
        version.ok_or_else(|| RdbError::Version(text()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn magic_is_parsed_back() {
        for v in [RdbVersion::V10, RdbVersion::V12, RdbVersion::V16, RdbVersion::VALKEY81] {
            assert_eq!(RdbVersion::parse(&v.magic(), NewerVersions::Refused), Ok(v));
        }
        assert_eq!(RdbVersion::V11.magic(), *b"REDIS0011");
        assert_eq!(RdbVersion::VALKEY80.magic(), *b"VALKEY080");
    }

    #[test]
    fn unsupported_versions_are_rejected() {
        for bad in [b"REDIS0018", b"REDIS0000", b"REDIS0080", b"VALKEY011", b"REDIS9999", b"VALKEY999"] {
            assert!(
                matches!(RdbVersion::parse(bad, NewerVersions::Refused), Err(RdbError::Version(_))),
                "{bad:?}"
            );
        }
        for bad in [b"RADIS0011", b"REDIS00a1", b"\0\0\0\0\0\0\0\0\0"] {
            assert!(
                matches!(RdbVersion::parse(bad, NewerVersions::Refused), Err(RdbError::BadMagic(_))),
                "{bad:?}"
            );
        }
    }
}

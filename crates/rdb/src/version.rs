//! Versions of the format, and the magic bytes at the start of a snapshot.

use crate::RdbError;

/// The version of a snapshot or payload.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct RdbVersion(u16);

/// What happens to data of a version that is newer than the supported ones (`rdb-version-check`).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum NewerVersions {
    /// It is refused.
    #[default]
    Refused,
    /// It is read as the newest supported version. Unknown types are still errors.
    Read,
}

impl NewerVersions {
    /// Returns the version as which data with this number is read.
    pub(crate) fn version(self, number: u16) -> Option<RdbVersion> {
        RdbVersion::from_number(number)
            .or(RdbVersion::newest_before(number).filter(|_| self == NewerVersions::Read))
    }
}

impl RdbVersion {
    /// Length in bytes of the magic with its version digits.
    pub(crate) const MAGIC_LEN: usize = 9;
    /// Redis 7.0, which reads no newer one.
    pub const V10: RdbVersion = RdbVersion(10);
    /// Redis 7.2 and Valkey 7.2 to 8.
    pub const V11: RdbVersion = RdbVersion(11);
    /// Redis 8.0; the newest supported `REDIS` version.
    pub const V12: RdbVersion = RdbVersion(12);
    /// Valkey 9, which has its own magic.
    pub const VALKEY80: RdbVersion = RdbVersion(80);

    /// The version number.
    #[must_use]
    pub const fn number(self) -> u16 {
        self.0
    }

    /// Whether snapshots of this version end with a checksum.
    pub(crate) const fn has_checksum(self) -> bool {
        self.0 >= 5
    }

    /// Returns version `number` if it is supported.
    pub(crate) const fn from_number(number: u16) -> Option<RdbVersion> {
        match number {
            1..=12 | 80 => Some(RdbVersion(number)),
            _ => None,
        }
    }

    /// Returns the newest supported version of the same product if `number` is a later one.
    pub(crate) const fn newest_before(number: u16) -> Option<RdbVersion> {
        match number {
            13..=79 => Some(RdbVersion::V12),
            81.. => Some(RdbVersion::VALKEY80),
            _ => None,
        }
    }

    /// The first nine bytes of a snapshot of this version.
    #[must_use]
    pub fn magic(self) -> [u8; 9] {
        let mut out = if self == RdbVersion::VALKEY80 { *b"VALKEY000" } else { *b"REDIS0000" };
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
        let version = newer.version(number).filter(|v| valkey == (*v == RdbVersion::VALKEY80));
        version.ok_or_else(|| RdbError::Version(text()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn magic_is_parsed_back() {
        for v in [RdbVersion::V10, RdbVersion::V11, RdbVersion::V12, RdbVersion::VALKEY80] {
            assert_eq!(RdbVersion::parse(&v.magic(), NewerVersions::Refused), Ok(v));
        }
        assert_eq!(RdbVersion::V11.magic(), *b"REDIS0011");
        assert_eq!(RdbVersion::VALKEY80.magic(), *b"VALKEY080");
    }

    #[test]
    fn unsupported_versions_are_rejected() {
        for bad in [b"REDIS0013", b"REDIS0000", b"REDIS0080", b"VALKEY011", b"REDIS9999", b"VALKEY999"] {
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

//! Text syntax that servers and sentinels share: quoted arguments, glob patterns, numbers, ACL categories.

#![forbid(unsafe_code)]

pub mod acl;
pub mod double;
pub mod glob;
pub mod line;
pub mod long_double;
pub mod lossless;
pub mod plain;
pub mod words;

/// Returns a client's word for an error message. As in Redis, it ends at the first zero byte.
#[must_use]
pub fn quoted(word: &[u8]) -> std::borrow::Cow<'_, str> {
    String::from_utf8_lossy(word.split(|byte| *byte == 0).next().unwrap_or_default())
}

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

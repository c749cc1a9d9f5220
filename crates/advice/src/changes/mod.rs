//! The conditions under which a command may change the members of a running deployment. They are checked before the first
//! change, with the comparisons that the rules use.

pub mod arrival;
pub mod departure;
pub mod succession;

use std::fmt;

/// Why a change must not be made, and what would allow it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rejection(String);

impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Rejection {}

/// Fails with this text.
macro_rules! reject {
    ($($text:tt)+) => {
        return Err($crate::changes::Rejection(format!($($text)+)).into())
    };
}
use reject;

/// Fails with this text unless a condition holds.
macro_rules! require {
    ($condition:expr, $($text:tt)+) => {
        if !$condition {
            $crate::changes::reject!($($text)+);
        }
    };
}
use require;

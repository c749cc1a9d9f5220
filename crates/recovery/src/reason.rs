//! The reasons for a result. The logs, the tools and the tables of the manual show the same text.

use std::fmt::Debug;

/// Why a decision has its result.
pub trait Reason: Copy + Debug + PartialEq + 'static {
    /// All reasons of this kind, in the order of their rules.
    const ALL: &'static [Self];

    /// Returns the cause as a clause, without a capital letter or a full stop.
    fn message(self) -> &'static str;

    /// Returns what an operator can do, in full sentences. Returns `None` if nothing is needed.
    fn remedy(self) -> Option<&'static str>;
}

/// Defines an enum of reasons. A variant is `Name: "message",` or `Name: "message" => "remedy",`.
macro_rules! reasons {
    ($(#[$meta:meta])* $name:ident { $($variant:ident: $message:literal $(=> $remedy:literal)?,)* }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum $name { $(#[doc = $message] $variant,)* }

        impl $crate::Reason for $name {
            const ALL: &'static [Self] = &[$(Self::$variant,)*];

            fn message(self) -> &'static str {
                match self { $(Self::$variant => $message,)* }
            }

            fn remedy(self) -> Option<&'static str> {
                match self { $(Self::$variant => None $(.or(Some($remedy)))?,)* }
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str($crate::Reason::message(*self))
            }
        }
    };
}

pub(crate) use reasons;

//! Declares a struct together with the names of the fields from which it is read.

use std::collections::BTreeMap;
use std::io;
use std::str::FromStr;

/// The names and values of `INFO`, or of a reply that is a map.
pub type Fields = BTreeMap<String, String>;

/// A reply lacks a field that all servers have, or its value has another type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("its reply has no valid field {0}")]
pub struct Missing(pub &'static str);

impl From<Missing> for io::Error {
    fn from(missing: Missing) -> io::Error {
        io::Error::other(missing)
    }
}

/// Returns the value of a field, unless it is missing, empty or invalid.
pub(crate) fn optional<T: FromStr>(fields: &Fields, name: &str) -> Option<T> {
    fields.get(name).filter(|value| !value.is_empty())?.parse().ok()
}

pub(crate) fn required<T: FromStr>(fields: &Fields, name: &'static str) -> Result<T, Missing> {
    optional(fields, name).ok_or(Missing(name))
}

/// Returns the fields in the form that the parsers of other crates take.
pub(crate) fn lookup<'f>(fields: &'f Fields) -> impl Fn(&str) -> Option<&'f str> {
    |name| fields.get(name).map(String::as_str)
}

/// Defines a struct and its function `read`. A flag is set if its field has the given value, and a derived field is the result
/// of a function of all fields.
macro_rules! record {
    (
        $(#[$meta:meta])* $name:ident
        required { $($required:ident: $required_type:ty = $required_name:literal,)* }
        optional { $($(#[$doc:meta])* $optional:ident: $optional_type:ty = $optional_name:literal,)* }
        flags { $($flag:ident = $flag_name:literal == $value:literal,)* }
        derived { $($(#[$derived_doc:meta])* $derived:ident: $derived_type:ty = $derive:expr,)* }
    ) => {
        $(#[$meta])*
        #[derive(Clone, Debug, Default)]
        pub struct $name {
            $(#[doc = concat!("`", $required_name, "`")] pub $required: $required_type,)*
            $(#[doc = concat!("`", $optional_name, "`")] $(#[$doc])* pub $optional: Option<$optional_type>,)*
            $(#[doc = concat!("Whether `", $flag_name, "` is `", $value, "`.")] pub $flag: bool,)*
            $($(#[$derived_doc])* pub $derived: $derived_type,)*
        }

        impl $name {
            /// Converts the fields of a reply.
            ///
            /// # Errors
            /// The first required field that is missing.
            pub fn read(fields: &$crate::Fields) -> Result<$name, $crate::Missing> {
                Ok($name {
                    $($required: $crate::record::required(fields, $required_name)?,)*
                    $($optional: $crate::record::optional(fields, $optional_name),)*
                    $($flag: fields.get($flag_name).is_some_and(|value| value == $value),)*
                    $($derived: ($derive as fn(&$crate::Fields) -> Result<_, $crate::Missing>)(fields)?,)*
                })
            }
        }
    };
}

//! The names that files with handlers share: those of table entries, and those in the signatures of [`Ctx`].

pub(crate) use crate::context::typed;
pub(crate) use crate::entry::*;
pub(crate) use crate::{
    Ctx, Error, Outcome, TableEntry, keyword, parse_int, parse_size, quoted, reply_element,
};
pub(crate) use tanist_keyspace::{Change, Collection, Entry, Expiry, KeyHash, Missing, ValueRef};
pub(crate) use tanist_resp::{Args, Proto, Reply};
pub(crate) use tanist_types::UnixMs;

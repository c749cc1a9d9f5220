//! The names that files with handlers share.

pub(super) use super::reply_help;
pub(super) use crate::context::{Ctx, TableEntry};
pub(super) use crate::error::{Error, Outcome};
pub(super) use tanist_commands::entry::*;
pub(super) use tanist_commands::{keyword, parse_int, quoted};
pub(super) use tanist_resp::{Args, Reply};

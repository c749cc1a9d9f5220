//! Infers from indirect evidence whether a node belongs to a group.
//!
//! Redis, Valkey and earlier versions report no group id and no generation, and a group with such a node is never sealed.
//! A guess never admits a node that the sealed id excludes.

mod history;
mod member_lists;
mod places;

pub(crate) use history::History;
pub(crate) use member_lists::is_superseded_by;
pub(crate) use places::{
    has_log_of_stranger, has_our_leader, is_foreign_member, is_foreign_primary, record_place,
};

pub(crate) use tanist_protocol::guesses::suggests_restore;

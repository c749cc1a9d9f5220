//! Infers from indirect evidence whether a node belongs to a group.

mod history;
mod member_lists;
mod places;

pub(crate) use history::History;
pub(crate) use member_lists::is_superseded_by;
pub(crate) use places::{
    has_log_of_stranger, has_our_leader, is_foreign_member, is_foreign_primary, record_place,
};

//! What a node infers about Redis and Valkey, which store no state file and check no preconditions.

use crate::copy::{Refusal, Replica, Source};
use crate::start::{Files, Shard};

/// Returns whether a node starts with the files of a primary of a Redis cluster. Redis would continue as the primary too.
pub(crate) fn was_primary_in_redis(shard: &Shard, files: Files) -> bool {
    shard.is_from_redis && shard.is_primary && !shard.has_had_role && !files.are_absent()
}

/// R8: decides whether a replica may take a log that does not come from Tanist. Such a server is no member, no node of a shard,
/// and not the Tanist node that was followed, so it has only inherited the address.
///
/// # Errors
/// If the replica must keep its data.
pub fn may_copy_from_redis(replica: &Replica) -> Result<(), Refusal> {
    let needs_tanist = !replica.members.is_empty() || replica.is_in_shard || replica.followed.is_some();
    if needs_tanist && replica.source != Source::Any { Err(Refusal::NotTanist) } else { Ok(()) }
}

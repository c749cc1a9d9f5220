//! The parts of expiry that commands share with the node's background cycles.

use tanist_config::ServerConfig;
use tanist_keyspace::collections::{Hash, IGNORE_EXPIRY};
use tanist_keyspace::{Edit, Keyspace, Missing};
use tanist_types::DbIndex;

/// Command with which the removal of an expired key is logged.
pub fn expiry_verb(config: &ServerConfig) -> &'static [u8] {
    if config.lazyfree_lazy_expire { b"UNLINK" } else { b"DEL" }
}

/// Returns the command with which the removal of expired fields is logged.
pub fn fields_effect<'a>(key: &'a [u8], expired: &'a [Vec<u8>]) -> Vec<&'a [u8]> {
    [b"HDEL", key].into_iter().chain(expired.iter().map(Vec::as_slice)).collect()
}

/// Removes expired fields. Returns whether the hash was removed with its last field; `None` if there is no hash.
pub fn remove_fields(data: &mut Keyspace, db: DbIndex, key: &[u8], expired: &[Vec<u8>]) -> Option<bool> {
    let remove =
        |hash: &mut Hash, _: &_| expired.iter().for_each(|field| _ = hash.remove(field, IGNORE_EXPIRY));
    let key_hash = data.hash(key);
    match data.db_mut(db).edit(key, key_hash, Missing::Leave, |_| true, remove) {
        Edit::Done(edited) => Some(edited.emptied),
        _ => None,
    }
}

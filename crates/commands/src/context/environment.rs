//! What data commands need from the node besides its data.

use crate::blocking::Wait;
use crate::command::Command;
use tanist_keyspace::SharedStr;
use tanist_resp::Args;
use tanist_types::DbIndex;

/// The clients, the replication log and the role of the node.
///
/// A call is indirect, so [`super::Ctx`] checks its own fields first: plain reads and writes make none.
pub trait Environment {
    /// Whether the node is a replica.
    fn is_replica(&self) -> bool;

    /// Whether the node removes expired keys.
    fn may_expire(&self) -> bool;

    /// Whether writes are paused, and with them the removal of expired keys.
    fn is_paused_for_expiry(&self) -> bool;

    /// Whether other members must confirm that this node is still the primary before it replies to a read.
    fn needs_confirmation(&self) -> bool;

    /// Whether the node is a replica that must ask its primary to remove expired data before a reply may omit it.
    fn reports_expired(&self) -> bool;

    /// Records an expired key for that, or these fields of it.
    fn report_expired(&mut self, db: DbIndex, key: &[u8], fields: &[Vec<u8>]);

    /// Whether the append-only file takes no entries, so that the reply to a change may wait for long.
    fn is_disk_stalled(&self) -> bool;

    /// Whether `RESTORE` accepts any checksum (`DEBUG SET-SKIP-CHECKSUM-VALIDATION`).
    fn skips_checksums(&self) -> bool;

    /// Returns the slots that the node serves, if the caller is a proxy that sends each call to the owner of its slot.
    fn routed_slots(&self) -> Option<tanist_types::SlotSet>;

    /// Number of reply bytes after which the caller is closed.
    fn reply_limit(&self) -> usize;

    /// Returns a reference to a large argument, if its memory may outlive the request.
    fn share_argument(&self, argument: &[u8]) -> Option<SharedStr>;

    /// Appends a stored string to the caller's replies, by reference if possible. Only for a command outside of
    /// transactions and scripts that cannot fail any more.
    fn insert_reply(&mut self, out: &mut Vec<u8>, string: SharedStr);

    /// Whether the caller's user may read keys that are not among the arguments, in this one of `databases`.
    fn reads_every_key(&self, command: &'static Command, args: Args<'_, '_>, databases: u16) -> bool;

    /// Notifies the clients that watch a changed key, have cached it or wait for it.
    fn key_changed(&mut self, db: DbIndex, key: &[u8]);

    /// [`Environment::key_changed`] for a key that was removed because it had expired. Also publishes the event.
    fn key_expired(&mut self, db: DbIndex, key: &[u8]);

    /// [`Environment::key_expired`] for fields of a hash; `is_emptied`: they were its last ones.
    fn fields_expired(&mut self, db: DbIndex, key: &[u8], fields: &[&[u8]], is_emptied: bool);

    /// Runs the commands of the clients that are blocked on `key` again, although its value is unchanged for `WATCH`.
    fn wake_blocked(&mut self, db: DbIndex, key: &[u8]);

    /// Publishes a keyspace event. `class` is its letter in `notify-keyspace-events`.
    fn publish(&mut self, class: u8, event: &str, db: DbIndex, key: &[u8]);

    /// Publishes an event of a hash on the channels that name its fields.
    fn publish_fields(&mut self, event: &str, db: DbIndex, key: &[u8], fields: &[&[u8]]);

    /// Adds an effect to the entry of the replication log that is being built.
    fn add_effect(&mut self, db: DbIndex, args: &[&[u8]]);

    /// Adds the removal of expired data, which is logged even if the command is not.
    fn add_removal(&mut self, db: DbIndex, args: &[&[u8]]);

    /// Appends the effects so far as an entry of their own.
    fn commit_effects(&mut self);

    /// Blocks the caller on keys of its database. `again` is the command to run when one of them is ready.
    fn block(&mut self, again: Args<'_, '_>, keys: &mut dyn Iterator<Item = &[u8]>, wait: Wait);
}

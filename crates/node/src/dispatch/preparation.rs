//! Finds the commands of a batch and hashes their first keys. That needs nothing of the node that changes, so a shell can do
//! it before it takes the node's lock.

use crate::command::{Family, Flags};
use crate::node::Node;
use crate::table::{CommandIndex, CommandTable};
use std::sync::Arc;
use tanist_keyspace::{KeyHash, KeyHasher};
use tanist_resp::{Args, Batch};

/// A command after lookup.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Prepared {
    pub(super) index: Option<CommandIndex>,
    pub(super) hash: Option<KeyHash>,
}

impl Prepared {
    /// Whether the command exists.
    pub(crate) fn is_known(self) -> bool {
        self.index.is_some()
    }
}

/// The commands of a batch after lookup. Reusable.
#[derive(Debug, Default)]
pub struct Preparation(pub(super) Vec<Prepared>);

/// Prepares batches for one node, on any thread.
#[derive(Clone, Debug)]
pub struct Preparer {
    pub(super) table: Arc<CommandTable>,
    hasher: KeyHasher,
}

impl Preparer {
    /// Replaces `preparation` by that of this batch, for [`Node::run_prepared`].
    pub fn prepare(&self, batch: &Batch, buf: &[u8], preparation: &mut Preparation) {
        preparation.0.resize(batch.len(), Prepared::default());
        look_up(&self.table, self.hasher, (batch, buf), 0, &mut preparation.0);
    }

    /// Whether all commands work on keys, and none is a script or can block. Such a batch never asks its
    /// [`crate::Stopwatch`] for the connection, and leaves no waiter whose client may have closed it.
    #[inline]
    #[must_use]
    pub fn only_uses_keys(&self, preparation: &Preparation) -> bool {
        let is_plain = |index| {
            let command = self.table.get(index);
            command.family != Family::Scripting && !command.flags.has(Flags::BLOCKING)
        };
        preparation.0.iter().all(|command| command.hash.is_some() && command.index.is_some_and(is_plain))
    }
}

/// Looks up the commands of a batch from the index `from` on, until `found` is full.
pub(super) fn look_up(
    table: &CommandTable,
    hasher: KeyHasher,
    (batch, buf): (&Batch, &[u8]),
    from: usize,
    found: &mut [Prepared],
) {
    let mut index = None;
    // A pipeline often fills one collection. Other keys usually differ in their last byte.
    let mut last: (&[u8], Option<KeyHash>) = (&[], None);
    for (at, slot) in (from..).zip(found) {
        let args = batch.args(at, buf);
        index = table.find_with_hint(index, args.at(0));
        let first_key = index.map_or(0, |index| table.first_key(index));
        let Some(key) = args.get(first_key).filter(|_| first_key > 0) else {
            *slot = Prepared { index, hash: None };
            continue;
        };
        if last.0.last() != key.last() || last.0 != key || last.1.is_none() {
            last = (key, Some(hasher.hash(key)));
        }
        *slot = Prepared { index, hash: last.1 };
    }
}

impl Node {
    /// Returns what a shell needs to prepare batches without the node.
    #[must_use]
    pub fn preparer(&self) -> Preparer {
        Preparer { table: Arc::clone(&self.table), hasher: self.data.hasher() }
    }

    /// Looks up one command.
    pub(crate) fn prepare_one(&self, args: Args<'_, '_>) -> Prepared {
        Prepared { index: self.table.find(args.at(0)), hash: None }
    }
}

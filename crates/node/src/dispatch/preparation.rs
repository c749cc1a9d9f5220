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
        preparation.0.clear();
        preparation.0.extend(look_up(&self.table, self.hasher, (batch, buf), 0));
    }

    /// Whether all commands work on keys, and none is a script or can block. Such a batch never asks its
    /// [`crate::Stopwatch`] for the connection, and leaves no waiter whose client may have closed it.
    #[must_use]
    pub fn only_uses_keys(&self, preparation: &Preparation) -> bool {
        let is_plain = |index| {
            let command = self.table.get(index);
            command.family != Family::Scripting && !command.flags.has(Flags::BLOCKING)
        };
        preparation.0.iter().all(|command| command.hash.is_some() && command.index.is_some_and(is_plain))
    }
}

/// Looks up the commands of a batch from the index `from` on.
#[inline]
pub(super) fn look_up<'a>(
    table: &'a CommandTable,
    hasher: KeyHasher,
    (batch, buf): (&'a Batch, &'a [u8]),
    from: usize,
) -> impl Iterator<Item = Prepared> + 'a {
    let mut index = None;
    // A pipeline often fills one collection. Other keys usually differ in their last byte.
    let mut last: Option<(&[u8], KeyHash)> = None;
    (from..batch.len()).map(move |at| {
        let args = batch.args(at, buf);
        index = table.find_with_hint(index, args.at(0));
        let first_key = index.map_or(0, |index| table.first_key(index));
        let key = if first_key > 0 { args.get(first_key) } else { None };
        last = key.map(|key| match last {
            Some((same, hash)) if same.last() == key.last() && same == key => (key, hash),
            _ => (key, hasher.hash(key)),
        });
        Prepared { index, hash: last.map(|(_, hash)| hash) }
    })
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

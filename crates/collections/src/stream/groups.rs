//! The consumer groups of a stream, with the sum of their memory, which every change of the stream reads.

use super::StreamId;
use super::group::Group;
use super::removable::Checked;
use super::trees::tree_bytes;
use crate::size_class::size_class;
use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};

/// Each group has its own allocation, because most of the slots in a tree stay empty.
pub(super) type GroupsByName = BTreeMap<Box<[u8]>, Box<Group>>;

/// The consumer groups of a stream.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct Groups {
    pub(super) by_name: GroupsByName,
    /// Memory of the groups and their names.
    bytes: usize,
    pub(super) checked: Checked,
}

/// A group that is being changed. Its memory is counted again when this is dropped.
#[derive(Debug)]
pub struct GroupMut<'a> {
    group: &'a mut Group,
    total: &'a mut usize,
    checked: &'a mut Checked,
}

impl Groups {
    pub(super) fn allocated(&self) -> usize {
        tree_bytes::<(Box<[u8]>, Box<Group>)>(self.by_name.len()) + self.bytes + self.checked.allocated()
    }

    /// Returns a group for changes.
    pub fn get_mut(&mut self, name: &[u8]) -> Option<GroupMut<'_>> {
        Some(GroupMut::new(self.by_name.get_mut(name)?, &mut self.bytes, &mut self.checked))
    }

    /// Returns a group for changes, and first adds it if it is missing.
    pub fn get_or_insert(&mut self, name: &[u8], new: Group) -> GroupMut<'_> {
        let group = self.by_name.entry(name.into()).or_insert_with(|| {
            self.bytes += size_class(name.len()) + new.allocated();
            Box::new(new)
        });
        GroupMut::new(group, &mut self.bytes, &mut self.checked)
    }

    /// Removes a group. Returns whether it existed.
    pub fn remove(&mut self, name: &[u8]) -> bool {
        let Some(group) = self.by_name.remove(name) else { return false };
        self.bytes -= size_class(name.len()) + group.allocated();
        self.checked.note_acknowledged(group.pending_ids(..));
        true
    }

    /// Passes each group with its name to `change`.
    pub fn change_each(&mut self, mut change: impl FnMut(&[u8], &mut GroupMut<'_>)) {
        for (name, group) in &mut self.by_name {
            change(name, &mut GroupMut::new(group, &mut self.bytes, &mut self.checked));
        }
    }
}

impl<'a> GroupMut<'a> {
    fn new(group: &'a mut Group, total: &'a mut usize, checked: &'a mut Checked) -> GroupMut<'a> {
        *total -= group.allocated();
        GroupMut { group, total, checked }
    }

    /// Removes a pending entry. Returns false if it was not pending.
    pub fn acknowledge(&mut self, id: StreamId) -> bool {
        let was_pending = self.group.remove_pending(id);
        self.checked.note_acknowledged(was_pending.then_some(id));
        was_pending
    }

    /// Removes a consumer and its pending entries. Returns their number, or `None` if there is no such consumer.
    pub fn remove_consumer(&mut self, name: &[u8]) -> Option<usize> {
        let ids = self.group.take_consumer(name)?;
        self.checked.note_acknowledged(ids.iter().copied());
        Some(ids.len())
    }
}

impl Drop for GroupMut<'_> {
    fn drop(&mut self) {
        *self.total += self.group.allocated();
    }
}

impl Deref for GroupMut<'_> {
    type Target = Group;

    fn deref(&self) -> &Group {
        self.group
    }
}

impl DerefMut for GroupMut<'_> {
    fn deref_mut(&mut self) -> &mut Group {
        self.group
    }
}

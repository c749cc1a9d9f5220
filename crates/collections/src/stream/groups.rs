//! The consumer groups of a stream, with the sum of their memory, which every change of the stream reads.

use super::group::Group;
use super::trees::tree_bytes;
use crate::size_class::size_class;
use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};

/// Each group has its own allocation, because most of the slots in a tree stay empty.
pub(super) type GroupsByName = BTreeMap<Box<[u8]>, Box<Group>>;

/// The consumer groups of a stream.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct Groups {
    by_name: GroupsByName,
    /// Memory of the groups and their names.
    bytes: usize,
}

/// A group that is being changed. Its memory is counted again when this is dropped.
#[derive(Debug)]
pub struct GroupMut<'a> {
    group: &'a mut Group,
    total: &'a mut usize,
}

impl Groups {
    pub(super) fn by_name(&self) -> &GroupsByName {
        &self.by_name
    }

    pub(super) fn allocated(&self) -> usize {
        tree_bytes::<(Box<[u8]>, Box<Group>)>(self.by_name.len()) + self.bytes
    }

    /// Returns a group for changes.
    pub fn get_mut(&mut self, name: &[u8]) -> Option<GroupMut<'_>> {
        Some(GroupMut::new(self.by_name.get_mut(name)?, &mut self.bytes))
    }

    /// Returns a group for changes, and first adds it if it is missing.
    pub fn get_or_insert(&mut self, name: &[u8], new: Group) -> GroupMut<'_> {
        let group = self.by_name.entry(name.into()).or_insert_with(|| {
            self.bytes += size_class(name.len()) + new.allocated();
            Box::new(new)
        });
        GroupMut::new(group, &mut self.bytes)
    }

    /// Removes a group. Returns whether it existed.
    pub fn remove(&mut self, name: &[u8]) -> bool {
        self.by_name
            .remove(name)
            .inspect(|group| self.bytes -= size_class(name.len()) + group.allocated())
            .is_some()
    }

    /// Passes each group with its name to `change`.
    pub fn change_each(&mut self, mut change: impl FnMut(&[u8], &mut Group)) {
        for (name, group) in &mut self.by_name {
            change(name, &mut GroupMut::new(group, &mut self.bytes));
        }
    }
}

impl<'a> GroupMut<'a> {
    fn new(group: &'a mut Group, total: &'a mut usize) -> GroupMut<'a> {
        *total -= group.allocated();
        GroupMut { group, total }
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

//! All groups of a sentinel, with the next timer of each, so that the cost of a step does not depend on their number.

use super::{Group, GroupIx};
use std::collections::{BTreeMap, BTreeSet};
use tanist_types::Mono;

/// The groups. Each mutable access marks its group as changed, until [`Groups::schedule`] gets its next timer.
#[derive(Debug, Default)]
pub(crate) struct Groups {
    /// Boxed, so that removing and inserting one moves only a pointer.
    all: BTreeMap<GroupIx, Box<Group>>,
    by_name: BTreeMap<String, GroupIx>,
    changed: BTreeSet<GroupIx>,
    timers: BTreeMap<GroupIx, Mono>,
    /// The same timers, the earliest first.
    agenda: BTreeSet<(Mono, GroupIx)>,
}

impl Groups {
    /// Adds a new group.
    pub(crate) fn add(&mut self, group: Group) {
        self.by_name.insert(group.name.clone(), group.id);
        self.insert(group.id, Box::new(group));
    }

    /// Removes a group for good.
    pub(crate) fn delete(&mut self, id: GroupIx) -> Option<Box<Group>> {
        self.remove(&id).inspect(|group| _ = self.by_name.remove(&group.name))
    }

    pub(crate) fn named(&self, name: &str) -> Option<&Group> {
        self.all.get(self.by_name.get(name)?).map(Box::as_ref)
    }

    /// Puts back a group from [`Groups::remove`].
    pub(crate) fn insert(&mut self, id: GroupIx, group: Box<Group>) {
        self.changed.insert(id);
        self.all.insert(id, group);
    }

    /// Takes a group out while it is changed.
    pub(crate) fn remove(&mut self, id: &GroupIx) -> Option<Box<Group>> {
        self.changed.insert(*id);
        self.all.remove(id)
    }

    pub(crate) fn get_mut(&mut self, id: &GroupIx) -> Option<&mut Group> {
        self.changed.insert(*id);
        self.all.get_mut(id).map(Box::as_mut)
    }

    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut Group> {
        self.mark_all();
        self.all.values_mut().map(Box::as_mut)
    }

    /// Marks all groups as changed, because their timers depend on something else that has changed.
    pub(crate) fn mark_all(&mut self) {
        self.changed.extend(self.all.keys());
    }

    /// Marks the groups with a due timer as changed.
    pub(crate) fn mark_due(&mut self, now: Mono) {
        self.changed.extend(self.agenda.iter().take_while(|(at, _)| *at <= now).map(|(_, id)| *id));
    }

    /// Returns the first changed group from this one on. It may have been removed.
    pub(crate) fn next_changed(&self, from: GroupIx) -> Option<GroupIx> {
        self.changed.range(from..).next().copied()
    }

    /// Records the next timer of a group.
    pub(crate) fn schedule(&mut self, id: GroupIx, next: Option<Mono>) {
        self.changed.remove(&id);
        let last = match next {
            Some(at) => self.timers.insert(id, at),
            None => self.timers.remove(&id),
        };
        if last != next {
            last.inspect(|at| _ = self.agenda.remove(&(*at, id)));
            self.agenda.extend(next.map(|at| (at, id)));
        }
    }

    /// Returns the earliest recorded timer.
    pub(crate) fn earliest(&self) -> Option<Mono> {
        self.agenda.first().map(|(at, _)| *at)
    }
}

impl std::ops::Deref for Groups {
    type Target = BTreeMap<GroupIx, Box<Group>>;

    fn deref(&self) -> &Self::Target {
        &self.all
    }
}

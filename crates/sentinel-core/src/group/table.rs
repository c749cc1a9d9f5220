//! All groups of a sentinel, with the next timer of each, so that the cost of a step does not depend on their number.

use super::primaries::{Primaries, Tag};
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
    /// Current for all groups that are not marked as changed.
    primaries: Primaries,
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

    /// Returns the groups whose primary may be the node with these tags, in the order of their ids.
    pub(super) fn candidates<T: Iterator<Item = Tag>>(
        &self,
        tags: T,
    ) -> impl Iterator<Item = &Group> + use<'_, T> {
        let mut ids = self.changed.clone();
        ids.extend(self.primaries.with(Tag::ALIASED));
        for tag in tags {
            match tag {
                Tag::ALIASED => ids.extend(self.all.keys()),
                tag => ids.extend(self.primaries.with(tag)),
            }
        }
        ids.into_iter().filter_map(|id| self.all.get(&id)).map(Box::as_ref)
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

    /// Records the next timer of a group, and its primary.
    pub(crate) fn schedule(&mut self, id: GroupIx, next: Option<Mono>) {
        self.changed.remove(&id);
        self.primaries.update(id, self.all.get(&id).map(|group| group.primary()));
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::conf::GroupSettings;
    use crate::links::Addr;
    use std::time::Duration;
    use tanist_types::{Rng, RunId};

    #[test]
    fn search_for_a_primary_reads_only_its_groups_and_those_that_have_changed() {
        let mut groups = Groups::default();
        for number in 0..1_000 {
            let settings = GroupSettings::new(2, Duration::ZERO, Duration::ZERO);
            let addr = Addr::new(&format!("host-{}", number / 2), 6379);
            groups.add(Group::new(GroupIx(number), &number.to_string(), addr, settings, Mono::ZERO));
            groups.schedule(GroupIx(number), None);
        }
        let ids = |groups: &Groups, tags: Vec<Tag>| {
            Vec::from_iter(groups.candidates(tags.into_iter()).map(|g| g.id.0))
        };
        let at = |groups: &Groups, host| ids(groups, Tag::of_addr(&Addr::new(host, 6379)).collect());
        assert_eq!(at(&groups, "HOST-4"), [8, 9]);

        let run_id = RunId::random(&mut Rng::from_seed(1));
        for id in [GroupIx(8), GroupIx(20)] {
            groups.get_mut(&id).unwrap().primary_mut().run_id = Some(run_id);
        }
        let mut moved = Addr::new("other", 6379);
        moved.resolved([10, 0, 0, 1].into());
        groups.get_mut(&GroupIx(8)).unwrap().primary_mut().addr = moved;
        groups.delete(GroupIx(21));
        assert_eq!(at(&groups, "10.0.0.1"), [8, 20]);

        [8, 20, 21].into_iter().for_each(|id| groups.schedule(GroupIx(id), None));
        assert_eq!(["10.0.0.1", "host-4", "host-10"].map(|host| at(&groups, host)), [[8], [9], [20]]);
        assert_eq!(ids(&groups, Tag::of_node(groups[&GroupIx(20)].primary()).collect()), [8, 20]);
    }
}

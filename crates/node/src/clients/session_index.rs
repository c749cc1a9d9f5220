//! The sessions that have subscribed to each channel, or watch each key.

use crate::clients::session::SessionId;
use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};

/// Sets of sessions by name. No set is empty, and no change takes linear time.
#[derive(Debug)]
pub(crate) struct SessionIndex<Name = Box<[u8]>>(BTreeMap<Name, BTreeSet<SessionId>>);

impl<Name> Default for SessionIndex<Name> {
    fn default() -> Self {
        SessionIndex(BTreeMap::new())
    }
}

impl<Name: Ord> SessionIndex<Name> {
    pub(crate) fn add(&mut self, name: Name, id: SessionId) {
        self.0.entry(name).or_default().insert(id);
    }

    pub(crate) fn remove<Query: Ord + ?Sized>(&mut self, name: &Query, id: SessionId)
    where
        Name: Borrow<Query>,
    {
        if self.0.get_mut(name).is_some_and(|ids| ids.remove(&id) && ids.is_empty()) {
            self.0.remove(name);
        }
    }

    /// Returns the sessions of a name.
    pub(crate) fn of<Query: Ord + ?Sized>(&self, name: &Query) -> &BTreeSet<SessionId>
    where
        Name: Borrow<Query>,
    {
        static NONE: BTreeSet<SessionId> = BTreeSet::new();
        self.0.get(name).unwrap_or(&NONE)
    }
}

impl<Name> std::ops::Deref for SessionIndex<Name> {
    type Target = BTreeMap<Name, BTreeSet<SessionId>>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

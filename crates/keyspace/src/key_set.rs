//! Sets of keys, by which a part of the data is copied to another keyspace. A key stands for that name in all databases.

use crate::db::Db;
use crate::keyspace::Keyspace;
use std::cell::OnceCell;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use tanist_collections::KeyHash;

/// Keys in one allocation, each after its length in four bytes, little-endian.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct KeyList(Vec<u8>);

impl KeyList {
    /// Takes the result of [`KeyList::as_bytes`]; `None` if it is malformed.
    #[must_use]
    pub fn from_bytes(bytes: Vec<u8>) -> Option<KeyList> {
        let mut rest = &bytes[..];
        while take_key(&mut rest).is_some() {}
        rest.is_empty().then_some(KeyList(bytes))
    }

    /// The encoded keys.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// The keys, in the order in which they were added.
    pub fn iter(&self) -> impl Iterator<Item = &[u8]> {
        let mut rest = &self.0[..];
        std::iter::from_fn(move || take_key(&mut rest))
    }

    /// Prepares the search for these keys in several databases.
    #[must_use]
    pub fn search(&self) -> KeySearch<'_> {
        KeySearch { keys: self.iter().collect(), sorted: OnceCell::new() }
    }
}

/// Finds the keys of a list in a database, in a time that depends only on the smaller of the two.
#[derive(Debug)]
pub struct KeySearch<'k> {
    keys: Vec<&'k [u8]>,
    sorted: OnceCell<BTreeSet<&'k [u8]>>,
}

impl<'k> KeySearch<'k> {
    /// Returns listed keys, among them all that the database has. They may repeat.
    #[must_use]
    pub fn candidates(&self, db: &Db) -> Vec<&'k [u8]> {
        if db.len() >= self.keys.len() {
            return self.keys.clone();
        }
        let listed = || self.sorted.get_or_init(|| self.keys.iter().copied().collect());
        db.keys().iter().filter_map(|key| listed().get(&**key).copied()).collect()
    }
}

/// Removes the first key from `bytes` and returns it, if it is complete.
fn take_key<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (length, rest) = bytes.split_first_chunk()?;
    let (key, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
    *bytes = rest;
    Some(key)
}

/// Keys of one keyspace, ordered by their hashes there.
#[derive(Debug, Default)]
pub struct KeySet {
    list: KeyList,
    /// Where the first key with each hash is in the list. Other keys with that hash can be listed repeatedly.
    offsets: BTreeMap<u64, usize>,
}

impl KeySet {
    /// Adds a key with its [`Keyspace::hash`]. Returns whether the list has grown.
    ///
    /// # Panics
    /// If the key has 4 GiB or more.
    pub fn insert(&mut self, key: &[u8], h: KeyHash) -> bool {
        let list = &mut self.list.0;
        match self.offsets.entry(h.0) {
            Entry::Occupied(first) if take_key(&mut &list[*first.get()..]) == Some(key) => return false,
            entry => entry.or_insert(list.len()),
        };
        list.extend(u32::try_from(key.len()).expect("the caller limits the length").to_le_bytes());
        list.extend_from_slice(key);
        true
    }

    /// All keys.
    #[must_use]
    pub fn list(&self) -> &KeyList {
        &self.list
    }

    /// Their hashes in ascending order.
    pub(crate) fn hashes(&self) -> Box<[u64]> {
        self.offsets.keys().copied().collect()
    }
}

impl Keyspace {
    /// Gives `keys` the state that they have in `other`, in all databases: those that it lacks are removed. Panics like
    /// [`Keyspace::replace`].
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub fn replace_keys(&mut self, keys: &KeyList, other: Keyspace) {
        let search = keys.search();
        for db in self.filled_databases() {
            for key in search.candidates(self.db(db)) {
                let h = self.hash(key);
                self.db_mut(db).remove(key, h);
            }
        }
        self.absorb(other);
        // Loaded keys cause no notifications.
        self.take_created();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn keys_with_equal_hashes_survive_the_encoding(keys in vec(vec(0..3u8, 0..4), 0..30)) {
            let mut set = KeySet::default();
            keys.iter().for_each(|key| _ = set.insert(key, KeyHash(key.len() as u64)));
            let list = KeyList::from_bytes(set.list().as_bytes().to_vec()).unwrap();
            prop_assert_eq!(list.iter().map(<[u8]>::to_vec).collect::<BTreeSet<_>>(), BTreeSet::from_iter(keys));
        }

        #[test]
        fn accepted_list_consists_of_whole_keys(bytes in vec(prop_oneof![4 => Just(0), 1 => 0..3u8, 1 => any::<u8>()], 0..14)) {
            if let Some(list) = KeyList::from_bytes(bytes.clone()) {
                prop_assert_eq!(list.iter().map(|key| 4 + key.len()).sum::<usize>(), bytes.len());
            }
        }
    }
}

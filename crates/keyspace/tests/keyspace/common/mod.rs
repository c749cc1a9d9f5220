//! A keyspace and a plain model, driven by the same random operations and compared.

pub(crate) mod plain;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry as Slot;
use tanist_keyspace::{Change, Encoding, Entry, Expiry, Keyspace, Replaced, StrValue, ValueRef, parse_int};
use tanist_types::{DbIndex, Rng, UnixMs};

/// A string in the model.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Item {
    pub(crate) text: Vec<u8>,
    pub(crate) expiry: Option<i64>,
    pub(crate) encoding: Encoding,
}

pub(crate) type Model = Vec<BTreeMap<Vec<u8>, Item>>;

pub(crate) fn item(entry: Entry<'_>) -> Item {
    let ValueRef::Str(value) = entry.value() else { unreachable!("strings only") };
    Item {
        text: value.as_bytes(&mut itoa::Buffer::new()).to_vec(),
        expiry: entry.expiry().map(|at| at.0),
        encoding: entry.encoding(),
    }
}

fn encoding_of(text: &[u8]) -> Encoding {
    match (parse_int(text), text.len()) {
        (Some(_), _) => Encoding::Int,
        (None, ..=44) => Encoding::Embstr,
        _ => Encoding::Raw,
    }
}

pub(crate) struct World {
    pub(crate) keys: Keyspace,
    pub(crate) model: Model,
    pub(crate) rng: Rng,
    /// The number of different keys.
    pub(crate) span: u64,
    /// The percentage of operations that remove a key.
    pub(crate) removals: u64,
}

impl World {
    pub(crate) fn new(seed: u64, databases: u16, span: u64) -> World {
        let mut rng = Rng::from_seed(seed);
        let keys = Keyspace::new([rng.next_u64(), rng.next_u64()], databases);
        World { keys, model: vec![BTreeMap::new(); databases.into()], rng, span, removals: 10 }
    }

    pub(crate) fn db(&mut self) -> DbIndex {
        DbIndex(self.rng.below(self.model.len() as u64) as u16)
    }

    pub(crate) fn key(&mut self) -> Vec<u8> {
        let n = self.rng.below(self.span);
        // One key is empty, and some are over 255 bytes long.
        match n {
            0 => Vec::new(),
            n if n % 97 == 0 => format!("{n:0300}").into_bytes(),
            // In unit tests, three keys each have the same hash: that of the text before the `#`.
            n => format!("key:{}#{}", n / 3, n % 3).into_bytes(),
        }
    }

    fn value(&mut self) -> Vec<u8> {
        let len = match self.rng.below(40) {
            0 => 3_000 + self.rng.below(3_000),
            1..4 => self.rng.below(600),
            4..14 => return self.rng.below(1_000_000).to_string().into_bytes(),
            _ => self.rng.below(70),
        };
        vec![b'a' + self.rng.below(26) as u8; len as usize]
    }

    fn expiry(&mut self) -> Option<i64> {
        self.rng.chance(1, 2).then(|| self.rng.below(1_000_000) as i64)
    }

    /// Applies one random operation to both.
    pub(crate) fn step(&mut self) {
        let (db, key) = (self.db(), self.key());
        let h = self.keys.hash(&key);
        let old = self.model[db.index()].get(&key).cloned();
        let operation = if self.rng.chance(self.removals, 100) { 0 } else { 1 + self.rng.below(18) };
        match operation {
            0 => {
                assert_eq!(self.keys.db_mut(db).remove(&key, h), old.is_some());
                self.model[db.index()].remove(&key);
            }
            1 => {
                let removed = self.keys.db_mut(db).take(&key, h);
                assert_eq!(removed.map(|removed| item(removed.entry())), old);
                self.model[db.index()].remove(&key);
            }
            2..8 => self.set(db, key),
            8 | 9 => {
                let expiry = self.expiry();
                assert_eq!(self.keys.db_mut(db).set_expiry(&key, h, expiry.map(UnixMs)), old.is_some());
                self.model[db.index()].entry(key).and_modify(|item| item.expiry = expiry);
            }
            10 | 11 => self.append(db, key),
            12 => self.set_range(db, key),
            13 => {
                let n = self.rng.next_u64() as i64;
                let replaced = self.keys.db_mut(db).set_int(&key, h, n);
                assert_eq!(replaced == Replaced::Old, old.is_some());
                let expiry = old.and_then(|item| item.expiry);
                let new = Item { text: n.to_string().into_bytes(), expiry, encoding: Encoding::Int };
                self.model[db.index()].insert(key, new);
            }
            14 => self.rename(db, key),
            15 => {
                let to = self.db();
                let movable = old.is_some() && !self.model[to.index()].contains_key(&key);
                assert_eq!(self.keys.move_key(&key, h, db, to), movable);
                if movable {
                    self.model[db.index()].remove(&key);
                    self.model[to.index()].extend(old.map(|item| (key, item)));
                }
            }
            16 | 17 => self.update(db, key),
            _ => {
                let (to, name) = (self.db(), self.key());
                let to_h = self.keys.hash(&name);
                assert_eq!(self.keys.copy_key((db, &key, h), (to, &name, to_h)), old.is_some());
                self.model[to.index()].extend(old.map(|item| (name, item)));
            }
        }
    }

    fn set(&mut self, db: DbIndex, key: Vec<u8>) {
        let (text, at) = (self.value(), self.expiry());
        let h = self.keys.hash(&key);
        let old = self.model[db.index()].get(&key).cloned();
        let (expiry, now) = match (self.rng.below(3), at) {
            (0, Some(at)) => (Expiry::At(UnixMs(at)), Some(at)),
            (1, _) => (Expiry::Keep, old.as_ref().and_then(|item| item.expiry)),
            _ => (Expiry::Clear, None),
        };
        // `Text` is not converted to an integer, and `Raw` is always reported as `raw`.
        let (value, encoding) = match (encoding_of(&text), self.rng.below(8)) {
            (Encoding::Int, 0) => (StrValue::Text(&text), Encoding::Embstr),
            (_, 1) => (StrValue::Raw(&text), Encoding::Raw),
            (encoding, _) => (StrValue::Bytes(&text), encoding),
        };
        let replaced = self.keys.db_mut(db).set(&key, h, value, expiry);
        assert_eq!(replaced == Replaced::Old, old.is_some());
        self.model[db.index()].insert(key, Item { text, expiry: now, encoding });
    }

    /// Applies a random [`Change`].
    fn update(&mut self, db: DbIndex, key: Vec<u8>) {
        let (text, at, n) = (self.value(), self.expiry(), self.rng.next_u64() as i64);
        let h = self.keys.hash(&key);
        let old = self.model[db.index()].get(&key).cloned();
        let old_expiry = old.as_ref().and_then(|item| item.expiry);
        let item_of = |text: Vec<u8>, expiry, encoding| Some(Item { text, expiry, encoding });
        let (change, after) = match self.rng.below(6) {
            0 => (Change::Leave, old.clone()),
            1 => (Change::Remove, None),
            2 => (
                Change::Set(StrValue::Bytes(&text), Expiry::Keep),
                item_of(text.clone(), old_expiry, encoding_of(&text)),
            ),
            3 => {
                let as_text = if text.len() <= 44 { Encoding::Embstr } else { Encoding::Raw };
                (Change::Set(StrValue::Text(&text), Expiry::Clear), item_of(text.clone(), None, as_text))
            }
            4 => (Change::SetInt(n), item_of(n.to_string().into_bytes(), old_expiry, Encoding::Int)),
            _ => {
                let after = old.clone().map(|item| Item { expiry: at, ..item });
                (Change::SetExpiry(at.map(UnixMs)), after)
            }
        };
        let mut seen = None;
        self.keys.db_mut(db).update(&key, h, |found| {
            seen = found.map(item);
            change
        });
        assert_eq!(seen, old);
        match after {
            Some(after) => self.model[db.index()].insert(key, after),
            None => self.model[db.index()].remove(&key),
        };
    }

    fn append(&mut self, db: DbIndex, key: Vec<u8>) {
        let tail = self.value();
        let h = self.keys.hash(&key);
        let len = self.keys.db_mut(db).append(&key, h, &tail);
        let new = || Item { text: Vec::new(), expiry: None, encoding: encoding_of(&tail) };
        let item = match self.model[db.index()].entry(key) {
            Slot::Vacant(vacant) => vacant.insert(new()),
            Slot::Occupied(occupied) => {
                let item = occupied.into_mut();
                item.encoding = Encoding::Raw;
                item
            }
        };
        item.text.extend_from_slice(&tail);
        assert_eq!(len, item.text.len());
    }

    fn set_range(&mut self, db: DbIndex, key: Vec<u8>) {
        let (part, offset) = (self.value(), self.rng.below(100) as usize);
        let h = self.keys.hash(&key);
        let len = self.keys.db_mut(db).set_range(&key, h, offset, &part);
        let model = &mut self.model[db.index()];
        if part.is_empty() {
            assert_eq!(len, model.get(&key).map_or(0, |item| item.text.len()));
            return;
        }
        let item =
            model.entry(key).or_insert(Item { text: Vec::new(), expiry: None, encoding: Encoding::Raw });
        let end = (offset + part.len()).max(item.text.len());
        item.text.resize(end, 0);
        item.text[offset..offset + part.len()].copy_from_slice(&part);
        item.encoding = Encoding::Raw;
        assert_eq!(len, end);
    }

    fn rename(&mut self, db: DbIndex, from: Vec<u8>) {
        let to = self.key();
        let (from_h, to_h) = (self.keys.hash(&from), self.keys.hash(&to));
        let old = self.model[db.index()].get(&from).cloned();
        assert_eq!(self.keys.db_mut(db).rename(&from, from_h, &to, to_h), old.is_some());
        if from != to {
            self.model[db.index()].remove(&from);
            self.model[db.index()].extend(old.map(|item| (to, item)));
        }
    }

    /// Panics unless all entries and counts are equal.
    pub(crate) fn check(&self) {
        self.keys.check();
        let mut total = 0;
        for (index, model) in (0..).map(DbIndex).zip(&self.model) {
            let db = self.keys.db(index);
            total += db.len();
            assert_eq!(db.len(), model.len());
            assert_eq!(db.expires_len(), model.values().filter(|item| item.expiry.is_some()).count());
            for (key, expected) in model {
                let found = db.find(key, self.keys.hash(key));
                assert_eq!(
                    found.map(|entry| (entry.key().to_vec(), item(entry))).as_ref(),
                    Some(&(key.clone(), expected.clone()))
                );
            }
        }
        assert_eq!(self.keys.total_keys(), total);
    }
}

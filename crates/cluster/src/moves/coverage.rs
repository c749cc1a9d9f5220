//! The slots for which a backup has all keys. A restore replaces the data of a whole shard, so it deletes the keys of its other slots.

use super::ledger::Ledger;
use crate::claims::Generation;
use crate::cluster::Cluster;
use crate::nodes_file::{self, FileError};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use tanist_protocol::Note;
use tanist_types::{HashSlot, ShardId, SlotSet};

/// What the files of a backup say about their slots.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Coverage {
    /// The slots that they record as served or received.
    recorded: SlotSet,
    list: List,
    /// The slots that a log writes to although no move hides them, so that the shard has served them.
    written: SlotSet,
    /// The slots that have left or have not arrived, so that their keys may be a remainder.
    partial: SlotSet,
    keys: Keys,
    /// The shard of the last ledger.
    shard: Option<ShardId>,
}

/// The hashes of the keys of each slot. A key that is in several databases counts once.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Keys(BTreeMap<HashSlot, BTreeSet<u64>>);

impl Keys {
    fn hash(key: &[u8]) -> u64 {
        BuildHasherDefault::<DefaultHasher>::default().hash_one(key)
    }

    fn slots(&self) -> SlotSet {
        self.0.iter().filter(|(_, keys)| !keys.is_empty()).map(|(slot, _)| *slot).collect()
    }
}

/// Whether the files list their slots, as the snapshots of a Tanist cluster do.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum List {
    #[default]
    Missing,
    Exact,
    /// A log records the slots that arrive in moves, but not those that an operator assigns.
    OfLog,
}

/// How the slots of a backup differ from those of a shard.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Mismatch {
    /// The shard has these, and the backup lacks them.
    pub lacking: SlotSet,
    /// The backup has these, with keys, and the shard does not.
    pub elsewhere: SlotSet,
    /// The backup has keys of these although it does not cover them, and the shard does not have them.
    pub remainder: SlotSet,
    /// The backup does not show whether it has all keys of the shard's slots. It has no list of slots, or that lacks some
    /// which have had no other owner under Tanist.
    pub is_assumed: bool,
}

impl Coverage {
    /// Notes a key of a snapshot.
    pub fn note_key(&mut self, key: &[u8]) {
        self.keys.0.entry(HashSlot::of(key)).or_default().insert(Keys::hash(key));
    }

    /// Notes a key that a command writes. A base of commands may have keys that its shard did not serve, so it counts like
    /// a snapshot until [`Coverage::begin_log`].
    pub fn note_write(&mut self, key: &[u8]) {
        self.note_key(key);
        let slot = HashSlot::of(key);
        if self.list != List::Exact && !self.partial.contains(slot) {
            self.written.insert(slot);
        }
    }

    /// Notes a key that a command deletes.
    pub fn note_removal(&mut self, key: &[u8]) {
        self.keys.0.entry(HashSlot::of(key)).or_default().remove(&Keys::hash(key));
    }

    /// Notes a `FLUSHALL`.
    pub fn note_flush(&mut self) {
        self.keys = Keys::default();
    }

    /// Notes the text of [`Cluster::covered_slots`], after the ledger of the same snapshot.
    pub fn note_covered(&mut self, text: &[u8]) {
        if let Some(slots) = parse(text) {
            (self.recorded, self.list) = (slots, List::Exact);
        }
    }

    /// Notes that the base has ended, and a log follows.
    pub fn begin_log(&mut self) {
        match self.list {
            List::Missing => self.written = self.written.union(&self.keys.slots().without(&self.partial)),
            // Their fields still expire, which is logged like a write.
            List::Exact => self.partial = self.partial.union(&self.keys.slots().without(&self.recorded)),
            List::OfLog => {}
        }
        self.list = List::OfLog;
    }

    /// Notes the ledger of a snapshot, or the argument of a `PING` in a log.
    pub fn note_entry(&mut self, entry: &[u8]) {
        if let Some(text) = Note::Covered.body_of(entry) {
            return self.note_covered(text);
        }
        let Some(ledger) = Ledger::parse(entry) else { return };
        // Redis or Valkey has run on the files, and may have moved slots.
        let is_void = self.shard.is_some_and(|shard| Some(shard) != ledger.shard)
            && Ledger { shard: None, ..ledger.clone() } == Ledger::EMPTY;
        if is_void {
            self.written = self.written.union(&self.recorded).intersection(&self.keys.slots());
            (self.recorded, self.partial) = Default::default();
        }
        self.shard = ledger.shard;
        let kept =
            ledger.gained.iter().filter(|(slot, generation)| Some(*generation) > ledger.gone.get(*slot));
        let (kept, given): (SlotSet, _) = (kept.map(|(slot, _)| slot).collect(), ledger.gone.slots());
        // The shard deletes its old keys of the slots that it imports.
        let deleted = ledger.import.iter().fold(given.clone(), |all, (import, _)| all.union(&import.slots));
        self.recorded = self.recorded.without(&deleted).union(&kept);
        self.partial =
            ledger.hidden().fold(self.partial.union(&given).without(&kept), |all, slots| all.union(slots));
        // A source that has released slots may get them back with all keys.
        let released = ledger.released.map(|handover| handover.slots).unwrap_or_default();
        self.written = self.written.without(&self.partial.without(&released));
    }

    /// Compares the backup with the shard of the node that has this `cluster-config-file`. `present` has the slots of the
    /// shard by the map of a running node, which may be newer.
    ///
    /// # Errors
    /// Why a node would not start with that file.
    pub fn compare(&self, file: &[u8], present: Option<SlotSet>) -> Result<Mismatch, FileError> {
        let Some((map, _)) = nodes_file::parse(file)? else { return Ok(Mismatch::default()) };
        let claims = || map.own.claims.iter().filter(|(slot, claim)| !map.is_taken(*slot, Some(*claim)));
        let own = present.unwrap_or_else(|| claims().map(|(slot, _)| slot).collect());
        let unmoved: SlotSet =
            claims().filter(|(_, claim)| *claim == Generation::FIRST).map(|(slot, _)| slot).collect();
        let with_keys = self.keys.slots();
        let covered = match self.list {
            List::Missing => self.recorded.union(&with_keys.without(&self.partial)),
            List::Exact | List::OfLog => self.recorded.union(&self.written),
        };
        let is_of_other_shard = !with_keys.is_empty() && !with_keys.overlaps(&own);
        // A node that is alone serves any backup, as one outside of a cluster does.
        let is_alone = map.records().count() == 1;
        let assumed =
            if is_alone || self.list != List::Exact && !is_of_other_shard { unmoved } else { SlotSet::new() };
        let elsewhere = Some(covered.without(&own)).filter(|slots| slots.overlaps(&with_keys));
        let uncovered = own.without(&covered);
        Ok(Mismatch {
            lacking: uncovered.without(&assumed),
            elsewhere: elsewhere.unwrap_or_default(),
            remainder: with_keys.without(&covered).without(&own),
            is_assumed: !is_alone && (self.list == List::Missing || uncovered.overlaps(&assumed)),
        })
    }
}

fn parse(text: &[u8]) -> Option<SlotSet> {
    SlotSet::parse(std::str::from_utf8(text).ok()?)
}

impl Cluster {
    /// Notes the [`Cluster::covered_slots`] of the snapshot whose ledger was just loaded.
    pub fn load_covered(&mut self, text: Option<&[u8]>) {
        self.moves.loaded_slots = text.and_then(parse).unwrap_or_default();
    }

    /// Returns the slots for which a snapshot of this node has all keys.
    #[must_use]
    pub fn covered_slots(&self, has_keys: impl Fn(HashSlot) -> bool) -> SlotSet {
        // The map of a replica can be ahead of its log.
        let has_arrived = |slot| {
            let claim = self.map.generations.get(slot);
            claim <= Some(Generation::FIRST) || self.ledger().gained.get(slot) >= claim || has_keys(slot)
        };
        let own = HashSlot::all().filter(|slot| self.is_in_own_shard(*slot));
        let slots: SlotSet = own
            .filter(|slot| {
                self.member.is_primary || self.moves.loaded_slots.contains(*slot) || has_arrived(*slot)
            })
            .collect();
        slots.without(&self.hidden_slots())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// In slot 15495.
    const KEY: &[u8] = b"a";

    /// Compares with a shard that has had 15000-16383 from the beginning, and has received 100-199.
    fn mismatch(backup: &Coverage) -> Mismatch {
        let [a, b] = ["a", "b"].map(|digit| digit.repeat(40));
        let file = format!(
            "{a} 10.0.0.1:1@2 myself,master - 0 0 1 connected 100-199 15000-16383\n\
             {b} 10.0.0.2:1@2 master - 0 0 2 connected 0-99 200-14999\n\
             vars currentEpoch 2 generations 0-99:1,100-199:2,200-16383:1\n"
        );
        backup.compare(file.as_bytes(), None).unwrap()
    }

    fn differences(backup: &Coverage) -> [String; 2] {
        let Mismatch { lacking, elsewhere, .. } = mismatch(backup);
        [lacking.to_string(), elsewhere.to_string()]
    }

    fn key_in(slot: usize) -> String {
        let is_in_slot = |key: &String| usize::from(HashSlot::of(key.as_bytes()).number()) == slot;
        (0..).map(|n: u32| n.to_string()).find(is_in_slot).unwrap()
    }

    fn entry(backup: &mut Coverage, shard: &str, fields: &str) {
        backup.note_entry(format!("tanist-slots {} {fields}", shard.repeat(40)).trim_end().as_bytes());
    }

    #[test]
    fn log_covers_the_slots_that_it_writes_to_until_they_leave() {
        let mut backup = snapshot(Some("-"), KEY);
        backup.begin_log();
        backup.note_write(key_in(100).as_bytes());
        assert_eq!(differences(&backup)[0], "101-199");
        entry(&mut backup, "a", "gone=100:1");
        assert_eq!(differences(&backup)[0], "100-199");
    }

    #[test]
    fn base_of_commands_covers_its_list_and_not_its_ledger_or_keys() {
        let mut backup = Coverage::default();
        entry(&mut backup, "a", "gained=100-199:2");
        backup.note_entry(b"tanist-covered 100-149,15000-16383");
        backup.note_write(key_in(150).as_bytes());
        backup.begin_log();
        backup.note_write(key_in(150).as_bytes());
        assert_eq!(differences(&backup)[0], "150-199");
    }

    #[test]
    fn slots_without_keys_are_not_covered_after_another_server_has_run_on_the_log() {
        let mut backup = snapshot(Some("15000-16383"), key_in(100).as_bytes());
        backup.note_key(KEY);
        backup.begin_log();
        entry(&mut backup, "a", "gained=100-199:2");
        entry(&mut backup, "c", "");
        assert_eq!(differences(&backup)[0], "101-199");
    }

    #[test]
    fn keys_that_a_move_has_not_deleted_are_a_remainder() {
        let mut backup = snapshot(Some("100-199,3300,15000-16383"), KEY);
        backup.begin_log();
        ["{b}1", "{b}2"].iter().for_each(|key| backup.note_write(key.as_bytes()));
        entry(&mut backup, "a", "gone=3300:1");
        for (key, remainder) in [("{b}1", "3300"), ("{b}2", "-")] {
            backup.note_removal(key.as_bytes());
            assert_eq!(mismatch(&backup).remainder.to_string(), remainder);
        }
    }

    fn snapshot(covered: Option<&str>, key: &[u8]) -> Coverage {
        let mut backup = Coverage::default();
        covered.iter().for_each(|text| backup.note_covered(text.as_bytes()));
        backup.note_key(key);
        backup
    }

    #[test]
    fn snapshot_covers_the_slots_that_it_records() {
        assert_eq!(differences(&snapshot(Some("100-199,15000-16383"), KEY)), ["-", "-"]);
        assert_eq!(differences(&snapshot(Some("15000-16000"), KEY)), ["100-199,16001-16383", "-"]);
        assert_eq!(differences(&snapshot(Some("0-4000"), b"b")), ["15000-16383", "0-99,200-4000"]);
    }

    #[test]
    fn snapshot_without_a_record_covers_the_slots_that_have_never_moved_unless_it_is_of_another_shard() {
        assert_eq!(differences(&snapshot(None, KEY)), ["100-199", "-"]);
        assert_eq!(differences(&snapshot(None, b"b")), ["100-199,15000-16383", "3300"]);
    }

    #[test]
    fn snapshot_without_a_record_is_assumed_to_cover_even_the_slots_that_have_keys() {
        let mut backup = Coverage::default();
        (0..200_000).for_each(|i| backup.note_key(i.to_string().as_bytes()));
        assert_eq!(backup.keys.slots().len(), HashSlot::all().count());
        assert!(mismatch(&backup).is_assumed);
        backup.note_covered(b"0-16383");
        assert!(!mismatch(&backup).is_assumed);
    }

    #[test]
    fn log_covers_the_slots_that_it_has_received_and_not_given_away() {
        let mut backup = snapshot(Some("-"), KEY);
        backup.begin_log();
        for (fields, lacking) in [("gained=100-199:2", "-"), ("gone=150-199:2", "150-199")] {
            backup.note_entry(format!("tanist-slots {} {fields}", "a".repeat(40)).as_bytes());
            assert_eq!(differences(&backup)[0], lacking);
        }
    }

    #[test]
    fn keys_of_an_aborted_import_cover_nothing() {
        let id = "a".repeat(40);
        let key = key_in(150);
        for list in [None, Some("15000-16383")] {
            let mut backup = snapshot(list, KEY);
            backup.begin_log();
            backup.note_entry(format!("tanist-slots {id} copying={id}/{id}:0/{id}:0/2/100-199").as_bytes());
            backup.note_write(key.as_bytes());
            backup.note_entry(format!("tanist-slots {id}").as_bytes());
            assert_eq!(differences(&backup), ["100-199", "-"]);
        }
    }
}

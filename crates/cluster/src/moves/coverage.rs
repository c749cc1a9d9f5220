//! The slots for which a backup has all keys. A restore replaces the data of a whole shard, so it deletes the keys of its other slots.

use super::ledger::Ledger;
use crate::claims::Generation;
use crate::cluster::Cluster;
use crate::nodes_file::{self, FileError};
use tanist_types::{HashSlot, SlotSet};

/// What the files of a backup say about their slots.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Coverage {
    /// The slots that they record as served or received.
    recorded: SlotSet,
    list: List,
    with_keys: SlotSet,
    /// The slots that have left or have not arrived, so that their keys may be a remainder.
    partial: SlotSet,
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
    /// The shard has these, and the backup does not show whether it has them. They have had no other owner under Tanist.
    pub assumed: SlotSet,
}

impl Coverage {
    /// Notes a key of a snapshot, or one that a log writes.
    pub fn note_key(&mut self, key: &[u8]) {
        self.with_keys.insert(HashSlot::of(key));
    }

    /// Notes a key that a log deletes. A shard deletes all keys of a slot that it does not keep.
    pub fn note_removal(&mut self, key: &[u8]) {
        let slot = HashSlot::of(key);
        if self.partial.contains(slot) && self.with_keys.contains(slot) {
            self.with_keys = self.with_keys.without(&SlotSet::from_iter([slot]));
        }
    }

    /// Notes the text of [`Cluster::covered_slots`], after the ledger of the same snapshot.
    pub fn note_covered(&mut self, text: &[u8]) {
        if let Some(slots) = parse(text) {
            (self.recorded, self.list) = (slots, List::Exact);
        }
    }

    /// Notes that a log follows the snapshot.
    pub fn note_log(&mut self) {
        self.list = List::OfLog;
    }

    /// Notes the ledger of a snapshot, or the argument of a `PING` in a log.
    pub fn note_ledger(&mut self, entry: &[u8]) {
        let Some(ledger) = Ledger::parse(entry) else { return };
        let kept =
            ledger.gained.iter().filter(|(slot, generation)| Some(*generation) > ledger.gone.get(*slot));
        let (kept, given): (SlotSet, _) =
            (kept.map(|(slot, _)| slot).collect(), ledger.gone.since(Generation::FIRST));
        self.recorded = self.recorded.without(&given).union(&kept);
        self.partial =
            ledger.hidden().fold(self.partial.union(&given).without(&kept), |all, slots| all.union(slots));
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
        let covered = match self.list {
            List::Missing => self.recorded.union(&self.with_keys.without(&self.partial)),
            List::Exact | List::OfLog => self.recorded.clone(),
        };
        let is_of_other_shard = !self.with_keys.is_empty() && !self.with_keys.overlaps(&own);
        // A node that is alone serves any backup, as one outside of a cluster does.
        let is_alone = map.records().count() == 1;
        let assumed =
            if is_alone || self.list != List::Exact && !is_of_other_shard { unmoved } else { SlotSet::new() };
        let elsewhere = Some(covered.union(&self.with_keys).without(&own))
            .filter(|slots| slots.overlaps(&self.with_keys));
        let uncovered = own.without(&covered);
        Ok(Mismatch {
            lacking: uncovered.without(&assumed),
            elsewhere: elsewhere.unwrap_or_default(),
            assumed: if is_alone { SlotSet::new() } else { uncovered.intersection(&assumed) },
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
    fn differences(backup: &Coverage) -> [String; 2] {
        let [a, b] = ["a", "b"].map(|digit| digit.repeat(40));
        let file = format!(
            "{a} 10.0.0.1:1@2 myself,master - 0 0 1 connected 100-199 15000-16383\n\
             {b} 10.0.0.2:1@2 master - 0 0 2 connected 0-99 200-14999\n\
             vars currentEpoch 2 generations 0-99:1,100-199:2,200-16383:1\n"
        );
        let Mismatch { lacking, elsewhere, .. } = backup.compare(file.as_bytes(), None).unwrap();
        [lacking.to_string(), elsewhere.to_string()]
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
    fn log_covers_the_slots_that_it_has_received_and_not_given_away() {
        let mut backup = snapshot(Some("-"), KEY);
        backup.note_log();
        for (fields, lacking) in [("gained=100-199:2", "-"), ("gone=150-199:2", "150-199")] {
            backup.note_ledger(format!("tanist-slots {} {fields}", "a".repeat(40)).as_bytes());
            assert_eq!(differences(&backup)[0], lacking);
        }
    }

    #[test]
    fn keys_of_an_aborted_import_cover_nothing() {
        let id = "a".repeat(40);
        let key = (0..)
            .map(|n: u32| n.to_string())
            .find(|key| HashSlot::of(key.as_bytes()).number() == 150)
            .unwrap();
        for list in [None, Some("15000-16383")] {
            let mut backup = snapshot(list, KEY);
            backup.note_log();
            backup.note_ledger(format!("tanist-slots {id} copying={id}/{id}:0/{id}:0/2/100-199").as_bytes());
            backup.note_key(key.as_bytes());
            backup.note_ledger(format!("tanist-slots {id}").as_bytes());
            assert_eq!(differences(&backup), ["100-199", "-"]);
        }
    }
}

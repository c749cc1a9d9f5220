//! What the replication log of a shard says about its hand-overs.
//!
//! The ledger belongs to the data: snapshots contain it, and the argument of a `PING` in the log changes it. An entry has the
//! same form as a whole ledger. Its `gained` and `gone` slots are added to the earlier ones, and the rest replaces them.
//!
//! ```text
//! tanist-slots SHARD [copying=HANDOVER] [ready=HANDOVER] [released=HANDOVER] [stale=SLOTS]
//!     [gained=CLAIMS] [gone=CLAIMS] [kept=TARGET-SHARD:EPOCH/CLAIMS ...]
//! HANDOVER: ID/SOURCE-SHARD:EPOCH/TARGET-SHARD:EPOCH/GENERATION/SLOTS
//! ```

use crate::claims::{Claims, Generation};
use std::fmt;
use tanist_protocol::Note;
use tanist_types::{Epoch, HashSlot, Id, ShardId, SlotSet};

/// Type parameter of [`HandoverId`].
#[derive(Debug)]
pub(crate) enum HandoverKind {}
/// Chosen anew for each attempt.
pub(crate) type HandoverId = Id<HandoverKind>;

/// A shard in a hand-over, and the epoch of its primary when that began.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Side {
    pub(crate) shard: ShardId,
    pub(crate) epoch: Epoch,
}

impl Side {
    fn parse(text: &str) -> Option<Side> {
        let (shard, epoch) = text.split_once(':')?;
        Some(Side { shard: shard.parse().ok()?, epoch: Epoch(epoch.parse().ok()?) })
    }
}

impl fmt::Display for Side {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.shard, self.epoch)
    }
}

/// One attempt to pass some slots to another shard. It succeeds or fails as a whole.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Handover {
    pub(crate) id: HandoverId,
    pub(crate) source: Side,
    pub(crate) target: Side,
    /// The generation with which the target claims the slots.
    pub(crate) generation: Generation,
    pub(crate) slots: SlotSet,
}

impl Handover {
    pub(crate) fn claims(&self) -> Claims {
        Claims::of_slots(&self.slots, self.generation)
    }

    pub(crate) fn parse(text: &str) -> Option<Handover> {
        let [id, source, target, generation, slots] = text.splitn(5, '/').collect::<Vec<_>>()[..] else {
            return None;
        };
        Some(Handover {
            id: id.parse().ok()?,
            source: Side::parse(source)?,
            target: Side::parse(target)?,
            generation: Generation(generation.parse().ok()?),
            slots: SlotSet::parse(slots).filter(|slots| !slots.is_empty())?,
        })
    }
}

impl fmt::Display for Handover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Handover { id, source, target, generation, slots } = self;
        write!(f, "{id}/{source}/{target}/{}/{slots}", generation.0)
    }
}

/// The slots that another shard has received and not saved yet, each with the generation of its hand-over.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Kept {
    /// It has the epoch of the last of these hand-overs.
    pub(crate) target: Side,
    pub(crate) claims: Claims,
}

impl Kept {
    pub(crate) fn parse(text: &str) -> Option<Kept> {
        let (target, claims) = text.split_once('/')?;
        Some(Kept { target: Side::parse(target)?, claims: Claims::parse(claims)? })
    }
}

impl fmt::Display for Kept {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.target, self.claims)
    }
}

/// How much of an import the shard has.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Extent {
    /// A part of the keys. It is of no use without the connection on which it has arrived.
    Copying,
    /// All keys. Only the source can decide the hand-over now.
    Ready,
}

/// See the module comment.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Ledger {
    /// The shard that has written it. It means nothing in another one, which a backup can bring it to.
    pub(crate) shard: Option<ShardId>,
    pub(crate) import: Option<(Handover, Extent)>,
    /// The shard no longer serves these slots, and keeps their keys until the target has stored that it owns them.
    pub(crate) released: Option<Handover>,
    /// The slots whose keys are being deleted.
    pub(crate) stale: SlotSet,
    /// The stale slots whose deletion must not begin yet, once for each target.
    pub(crate) kept: Vec<Kept>,
    /// The generation with which the shard has last received each slot.
    pub(crate) gained: Claims,
    /// The generation up to which the shard has given up each slot.
    pub(crate) gone: Claims,
}

impl Ledger {
    pub(crate) const EMPTY: Ledger = Ledger {
        shard: None,
        import: None,
        released: None,
        stale: SlotSet::new(),
        kept: Vec::new(),
        gained: Claims::new(),
        gone: Claims::new(),
    };

    /// Returns an entry of a shard that changes nothing.
    pub(crate) fn next_entry(&self, shard: ShardId) -> Ledger {
        let (import, released, stale) = (self.import.clone(), self.released.clone(), self.stale.clone());
        Ledger { shard: Some(shard), import, released, stale, kept: self.kept.clone(), ..Ledger::EMPTY }
    }

    pub(crate) fn apply(&mut self, entry: Ledger) {
        let before = std::mem::replace(self, entry);
        if before.shard == self.shard {
            self.gained.raise(&before.gained);
            self.gone.raise(&before.gone);
        }
    }

    /// HO10: keeps the ledger of a backup from changing the owners of slots, or deleting the keys of those in `own`. Generations
    /// begin again after Redis has run on the files, and after a lost shard was forgotten, so those of a backup may be higher.
    pub(crate) fn confine(&mut self, own: &Claims) {
        let served = own.slots();
        self.gained.change(HashSlot::all().filter(|slot| !served.contains(*slot)).map(|slot| (slot, None)));
        self.gone.change(served.iter().map(|slot| (slot, None)));
        self.stale = self.stale.without(&served);
        self.kept.clear();
        let within = |handover: Handover, slots: SlotSet| {
            Some(Handover { slots: handover.slots.intersection(&slots), ..handover })
                .filter(|rest| !rest.slots.is_empty())
        };
        // A release is undecided only while the shard has the claim from before it.
        self.released = self.released.take().and_then(|released| {
            let undecided = served.without(&own.since(released.generation));
            within(released, undecided)
        });
        if let Some((import, _)) = self.import.take_if(|(_, extent)| *extent == Extent::Copying) {
            let others = import.slots.without(&served);
            self.import = within(import, others).map(|rest| (rest, Extent::Copying));
        }
    }

    /// Delays the deletion of slots that `target` has received with these claims.
    pub(crate) fn keep(&mut self, target: Side, mut claims: Claims) {
        for earlier in self.kept.extract_if(.., |kept| kept.target.shard == target.shard) {
            claims.raise(&earlier.claims);
        }
        self.kept.extend((!claims.is_empty()).then_some(Kept { target, claims }));
    }

    /// Returns whether it is from before the hand-over of a slot with this generation.
    pub(crate) fn precedes(&self, slot: HashSlot, generation: Generation) -> bool {
        self.gone.get(slot).max(self.gained.get(slot)) < Some(generation)
    }

    pub(crate) fn kept_for(&self, target: ShardId) -> Option<&Kept> {
        self.kept.iter().find(|kept| kept.target.shard == target)
    }

    /// Lets the deletion of these slots begin, if they are stale.
    pub(crate) fn stop_keeping(&mut self, slots: &SlotSet) {
        self.kept.retain_mut(|kept| {
            kept.claims = kept.claims.filter(|slot, _| !slots.contains(slot));
            !kept.claims.is_empty()
        });
    }

    /// Makes the keys of kept slots ordinary ones, which are neither hidden nor deleted.
    pub(crate) fn uncover(&mut self, slots: &SlotSet) {
        self.stop_keeping(slots);
        self.stale = self.stale.without(slots);
    }

    /// Returns the stale slots whose keys may be deleted.
    pub(crate) fn purgeable(&self) -> SlotSet {
        self.kept.iter().fold(self.stale.clone(), |rest, kept| rest.without(&kept.claims.slots()))
    }

    /// The import that waits for the decision of its source.
    pub(crate) fn ready(&self) -> Option<&Handover> {
        self.import.as_ref().filter(|(_, extent)| *extent == Extent::Ready).map(|(handover, _)| handover)
    }

    /// Whether the primary has nothing to do for it.
    #[inline]
    pub(crate) fn is_at_rest(&self) -> bool {
        self.import.is_none() && self.released.is_none() && self.stale.is_empty()
    }

    /// Iterates over the sets of slots whose keys the shard has, but does not serve.
    pub(crate) fn hidden(&self) -> impl Iterator<Item = &SlotSet> {
        let handovers = self.import.iter().map(|(handover, _)| handover).chain(&self.released);
        handovers.map(|handover| &handover.slots).chain([&self.stale])
    }

    /// Parses a whole note, as snapshots contain it.
    pub(crate) fn parse(note: &[u8]) -> Option<Ledger> {
        Ledger::parse_body(Note::Ledger.body_of(note)?)
    }

    /// Parses the body of a note. Unknown fields are ignored.
    pub(crate) fn parse_body(body: &[u8]) -> Option<Ledger> {
        let mut words = std::str::from_utf8(body).ok()?.split(' ');
        let mut ledger = Ledger { shard: Some(words.next()?.parse().ok()?), ..Ledger::EMPTY };
        for word in words {
            match word.split_once('=')? {
                ("copying", text) => ledger.import = Some((Handover::parse(text)?, Extent::Copying)),
                ("ready", text) => ledger.import = Some((Handover::parse(text)?, Extent::Ready)),
                ("released", text) => ledger.released = Some(Handover::parse(text)?),
                ("stale", text) => ledger.stale = SlotSet::parse(text)?,
                ("kept", text) => ledger.kept.push(Kept::parse(text)?),
                ("gained", text) => ledger.gained = Claims::parse(text)?,
                ("gone", text) => ledger.gone = Claims::parse(text)?,
                _ => {}
            }
        }
        Some(ledger)
    }

    /// Returns its text; `None` if it was never written.
    pub(crate) fn encode(&self) -> Option<String> {
        let import = |(handover, extent): &(Handover, Extent)| match extent {
            Extent::Copying => format!("copying={handover}"),
            Extent::Ready => format!("ready={handover}"),
        };
        let words = [
            Some(format!("{}{}", Note::Ledger.prefix(), self.shard?)),
            self.import.as_ref().map(import),
            self.released.as_ref().map(|handover| format!("released={handover}")),
            (!self.stale.is_empty()).then(|| format!("stale={}", self.stale)),
            (!self.gained.is_empty()).then(|| format!("gained={}", self.gained)),
            (!self.gone.is_empty()).then(|| format!("gone={}", self.gone)),
        ];
        let kept = self.kept.iter().map(|kept| format!("kept={kept}"));
        Some(words.into_iter().flatten().chain(kept).collect::<Vec<_>>().join(" "))
    }
}

/// Returns the slots that the argument of a `PING` brings to its shard, each with its generation.
pub fn gained_slots(entry: &[u8]) -> impl Iterator<Item = (HashSlot, u32)> + use<> {
    let gained = Ledger::parse(entry).map(|entry| Vec::from_iter(entry.gained.iter()));
    gained.into_iter().flatten().map(|(slot, generation)| (slot, generation.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(shard: char, fields: &str) -> Ledger {
        Ledger::parse(format!("tanist-slots {} {fields}", shard.to_string().repeat(40)).as_bytes()).unwrap()
    }

    #[test]
    fn ledger_of_a_backup_keeps_only_what_agrees_with_the_map() {
        let id = "1".repeat(40);
        let handover = |slots| format!("{id}/{id}:2/{id}:0/2/{slots}");
        let own = Claims::parse("0:1,1:3,5:1,8:1").unwrap();
        let fields = format!(
            "released={} copying={} stale=5-6 kept={id}:0/6:2 gained=7-8:4 gone=4-5:2",
            handover("0-2"),
            handover("8-9")
        );
        let mut ledger = entry('a', &fields);
        ledger.confine(&own);
        let rest =
            format!("released={} copying={} stale=6 gained=8:4 gone=4:2", handover("0"), handover("9"));
        assert_eq!(ledger, entry('a', &rest));
    }

    #[test]
    fn entry_replaces_the_running_handovers_and_adds_to_the_finished_ones_of_its_shard() {
        let id = "1".repeat(40);
        let handover = format!("{id}/{id}:2/{id}:0/3/5-9,20");
        let mut ledger = entry(
            'a',
            &format!("ready={handover} released={handover} stale=7 kept={id}:4/7:2 gained=0-9:2 later=x"),
        );
        assert_eq!(Ledger::parse(ledger.encode().unwrap().as_bytes()).as_ref(), Some(&ledger));
        ledger.apply(entry('a', "gained=5-12:1 gone=3:4"));
        assert_eq!(ledger, entry('a', "gained=0-9:2,10-12:1 gone=3:4"));
        ledger.apply(entry('b', "stale=1"));
        assert_eq!(ledger, entry('b', "stale=1"));
    }
}

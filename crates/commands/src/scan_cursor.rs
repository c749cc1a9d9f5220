//! The cursor of `SCAN`, `SSCAN`, `HSCAN` and `ZSCAN` as clients see it.
//!
//! A position is valid only for one hash seed, and each process has its own. So the cursor has a fingerprint of the seed, and a
//! scan that arrives from another node begins again. It then repeats elements, which Redis allows, but skips none.
//!
//! | bits | content |
//! |---|---|
//! | 50 to 52 | the number of the pass, from 1; some clients parse the cursor as a double, which has no more bits |
//! | 48, 49 and 0 to 13 | the fingerprint |
//! | 14 to 47 | the position |
//!
//! In a cluster, the keys are in the order of their slots, so the position begins with a slot. A proxy sends each call to the owner
//! of that, and a scan that arrives from another node begins only that slot again.

use crate::prelude::*;
use tanist_keyspace::{Cursor, Db, Entry, Keyspace};
use tanist_types::{HashSlot, SlotSet};

const POSITION: u64 = (1 << 48) - (1 << 14);
const SLOT_SHIFT: u32 = 48 - HashSlot::BITS;
const PASS_SHIFT: u32 = 50;
const FINGERPRINT: u64 = ((1 << PASS_SHIFT) - 1) & !POSITION;
/// A client that sends each call to another replica would begin again forever.
const MAX_PASSES: u64 = 7;
/// The last pass begins with this many elements, so that such a client still gets all of most collections.
const LAST_COUNT: usize = 100_000;

const TOO_MANY_NODES: Error = Error::fixed(
    "ERR this scan has changed its node too often. Send all its calls to one node, or give the nodes the same hash-seed",
);

/// Returns the slot in which a scan of a whole cluster continues.
#[must_use]
pub fn slot_of_cursor(text: &[u8]) -> HashSlot {
    let is_own = |number: &u64| (1..=MAX_PASSES).contains(&(number >> PASS_SHIFT));
    parse_number(text).ok().filter(is_own).map_or(HashSlot::FIRST, slot_at)
}

fn slot_at(position: u64) -> HashSlot {
    HashSlot::at(position << (u64::BITS - HashSlot::BITS - SLOT_SHIFT))
}

fn start_of(slot: HashSlot) -> u64 {
    u64::from(slot.number()) << SLOT_SHIFT
}

/// Like [`Db::scan`], but it stops at the next slot that is not `served`.
pub(crate) fn scan_served(
    db: &Db,
    served: &SlotSet,
    mut position: u64,
    count: usize,
    visit: &mut dyn FnMut(Entry<'_>),
) -> u64 {
    let mut seen = 0;
    while seen < count && served.contains(slot_at(position)) {
        let slot = slot_at(position);
        let Cursor(next) = db.scan_slot(slot, Cursor(position), count - seen, &mut |entry| {
            seen += 1;
            visit(entry);
        });
        match (next, slot.next()) {
            (0, Some(slot)) => position = start_of(slot),
            _ => return next,
        }
    }
    position
}

/// Parses a cursor like C's `strtoul`: a plus sign is allowed. More than 64 bits is an error.
fn parse_number(text: &[u8]) -> Result<u64, Error> {
    std::str::from_utf8(text)
        .ok()
        .and_then(|digits| digits.parse().ok())
        .ok_or(Error::fixed("ERR invalid cursor"))
}

fn fingerprint(data: &Keyspace) -> u64 {
    data.hash(b"cursor").0 & FINGERPRINT
}

/// Where a scan continues on this node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ScanCursor {
    position: u64,
    pass: u64,
    fingerprint: u64,
}

impl ScanCursor {
    pub(crate) fn parse(text: &[u8], data: &Keyspace) -> Result<ScanCursor, Error> {
        ScanCursor::of(parse_number(text)?, fingerprint(data))
    }

    /// Parses the cursor of a scan of a whole cluster.
    pub(crate) fn parse_routed(text: &[u8], data: &Keyspace) -> Result<ScanCursor, Error> {
        let (number, fingerprint) = (parse_number(text)?, fingerprint(data));
        let is_own = number >> PASS_SHIFT == 1 && number & FINGERPRINT == fingerprint;
        let position = if is_own { number & POSITION } else { start_of(slot_of_cursor(text)) };
        Ok(ScanCursor { position, pass: 1, fingerprint })
    }

    fn of(number: u64, fingerprint: u64) -> Result<ScanCursor, Error> {
        let (position, pass) = match number >> PASS_SHIFT {
            pass @ 1..=MAX_PASSES if number & FINGERPRINT == fingerprint => (number & POSITION, pass),
            MAX_PASSES => return Err(TOO_MANY_NODES),
            pass @ 1..MAX_PASSES => (0, pass + 1),
            // A new scan, or one that has begun on Redis or Valkey.
            _ => (0, 1),
        };
        Ok(ScanCursor { position, pass, fingerprint })
    }

    /// Visits about `count` elements with `scan`, which gets a position and a count, and returns the next position. Returns the
    /// cursor for the client, zero at the end.
    pub(crate) fn advance(self, count: usize, mut scan: impl FnMut(u64, usize) -> u64) -> u64 {
        let is_last_pass = self.pass == MAX_PASSES && self.position == 0;
        let mut next = scan(self.position, if is_last_pass { count.max(LAST_COUNT) } else { count });
        // In a very large table or slot, only some buckets begin at a position that fits. Each segment does.
        while next & !POSITION != 0 {
            next = scan(next, 1);
        }
        if next == 0 { 0 } else { self.pass << PASS_SHIFT | self.fingerprint | next }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Scans `len` elements, with each call on the node of the next fingerprint. Returns the visited ones.
    fn visited(len: u64, mut nodes: impl Iterator<Item = u64>) -> Result<Vec<u64>, Error> {
        let (mut cursor, mut all) = (0, Vec::new());
        loop {
            // Only each fourth position fits a cursor.
            cursor = ScanCursor::of(cursor, nodes.next().unwrap())?.advance(3, |position, count| {
                let end = len.min((position >> 12) + count as u64);
                all.extend(position >> 12..end);
                (end % len) << 12
            });
            assert!(cursor < 1 << 53);
            if cursor == 0 {
                return Ok(all);
            }
        }
    }

    #[test]
    fn one_node_returns_each_element_once() {
        assert_eq!(visited(99, std::iter::repeat(FINGERPRINT)).unwrap(), Vec::from_iter(0..99));
    }

    #[test]
    fn scan_that_alternates_between_nodes_is_complete_or_fails() {
        let nodes = || [1, 2].into_iter().cycle().take(20);
        assert!(visited(5000, nodes()).unwrap().ends_with(&Vec::from_iter(0..5000)));
        assert!(visited(200_000, nodes()).is_err());
    }
}

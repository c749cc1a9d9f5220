//! Finds the entries that a trim with `DELREF` or `ACKED` removes.
//!
//! Redis logs the command itself, so the search must stop where that of Redis does: after the first node whose removal would be
//! more than the trim asks for, and before one that could exceed the limit.

use super::trees::tree_bytes;
use super::{Inner, Stream, StreamId, Trim, index_of, node_entries};
use std::collections::BTreeSet;

/// The entries that a trim keeps although they are old.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Spared {
    /// None of them.
    None,
    /// Those that a group has not read, or not acknowledged.
    Referenced,
}

/// The part of the stream that trims have checked, so that a stuck consumer does not make each of them pass its entries again.
#[derive(Clone, Default, Debug)]
pub(super) struct Checked(Option<Box<Part>>);

#[derive(Clone, Default, Debug)]
struct Part {
    /// Invariant: each entry before this id is pending in a group, or is in `acknowledged`.
    end: StreamId,
    acknowledged: BTreeSet<StreamId>,
    /// No node with only such pending entries has more of them.
    max_node_len: u64,
}

impl Checked {
    /// Records that these entries are no longer pending in a group.
    pub(super) fn note_acknowledged(&mut self, ids: impl IntoIterator<Item = StreamId>) {
        if let Some(Part { end, acknowledged, .. }) = self.0.as_deref_mut() {
            acknowledged.extend(ids.into_iter().filter(|id| id < end));
        }
    }

    pub(super) fn allocated(&self) -> usize {
        self.0.as_ref().map_or(0, |part| size_of::<Part>() + tree_bytes::<StreamId>(part.acknowledged.len()))
    }
}

/// It is no part of the data.
impl PartialEq for Checked {
    fn eq(&self, _: &Checked) -> bool {
        true
    }
}

impl Part {
    /// Returns the first id from `from` on whose entry may not be pending.
    fn next_candidate(&self, from: StreamId) -> StreamId {
        self.acknowledged.range(from..).next().copied().unwrap_or(self.end)
    }

    /// Records that the entries before `end` are pending or removed.
    fn advance(&mut self, end: StreamId) {
        while self.acknowledged.first().is_some_and(|id| *id < end) {
            self.acknowledged.pop_first();
        }
        self.end = self.end.max(end);
    }
}

impl Stream {
    /// Returns the entries for a trim of at most `limit` entries, where zero means no limit. The caller must remove them all.
    pub fn removable(&mut self, trim: Trim, limit: u64, spared: Spared) -> Vec<StreamId> {
        let Inner { nodes, groups, meta, .. } = &mut *self.0;
        let respected = if spared == Spared::Referenced { groups.by_name.len() } else { 0 };
        let respected = groups.by_name.values().take(respected);
        let (read, mut unused) = (respected.clone().map(|group| group.last).min(), Part::default());
        let part = if read.is_some() { &mut **groups.checked.0.get_or_insert_default() } else { &mut unused };
        let read = read.unwrap_or(StreamId::MAX);

        let (mut ids, mut entries) = (Vec::new(), Vec::new());
        // The longest node that was passed, unless some were skipped.
        let (mut index, mut longest) = (0, Some(0));
        while let Some(node) = nodes.get(index).filter(|node| node.base <= read) {
            let removed = ids.len() as u64;
            let excess = match trim {
                Trim::MaxLen(max) => (meta.len - removed).saturating_sub(max),
                Trim::MinId(_) => u64::MAX,
            };
            let allowed = if limit == 0 { u64::MAX } else { limit - removed };
            let candidate = index_of(nodes, part.next_candidate(node.base)).unwrap_or(0);
            if candidate > index && part.max_node_len <= excess.min(allowed) {
                (index, longest) = (candidate, None);
                continue;
            }
            let mut kept = node.len();
            if kept > allowed {
                break;
            }
            index += 1;
            if candidate < index {
                // Each with whether it is pending.
                entries.clear();
                entries.extend(node_entries(node.base, node.pack()).map(|entry| (entry.id, false)));
                let last = node.last_id();
                respected.clone().for_each(|group| mark(&mut entries, group.pending_ids(node.base..=last)));
                let after = nodes.get(index).map(|next| next.base).or(last.next()).unwrap_or(last);
                let mut stop = None;
                for &(id, is_pending) in &entries {
                    let is_old = id <= read && !matches!(trim, Trim::MinId(min) if id >= min);
                    if !is_old || !is_pending && node.len() - kept == excess {
                        stop = Some(id);
                        break;
                    } else if !is_pending {
                        ids.push(id);
                        kept -= 1;
                    }
                }
                part.advance(stop.unwrap_or(after));
                part.max_node_len = part.max_node_len.max(kept);
                if stop.is_some() {
                    break;
                }
            }
            if excess < node.len() {
                break;
            }
            longest = longest.map(|longest: u64| longest.max(kept));
            if let Some(longest) = longest
                && nodes.get(index).is_none_or(|next| next.base >= part.end)
            {
                part.max_node_len = longest;
            }
        }
        ids
    }
}

/// Marks the entries with these ids. Both are in ascending order.
fn mark(entries: &mut [(StreamId, bool)], ids: impl Iterator<Item = StreamId>) {
    let mut at = 0;
    for id in ids {
        while at < entries.len() && entries[at].0 < id {
            at += 1;
        }
        match entries.get_mut(at) {
            Some((entry, is_marked)) => *is_marked |= *entry == id,
            None => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{EncodingPolicy, Group, NewId, Seed};
    use proptest::prelude::*;

    fn id(ms: u64) -> StreamId {
        StreamId { ms, seq: 0 }
    }

    /// Checks every entry.
    fn by_scan(stream: &Stream, trim: Trim, limit: u64) -> Vec<StreamId> {
        let mut ids = Vec::new();
        for (base, pack) in stream.nodes() {
            let node: Vec<StreamId> = node_entries(base, pack).map(|entry| entry.id).collect();
            let (excess, min) = match trim {
                Trim::MaxLen(max) => {
                    ((stream.meta().len as usize - ids.len()).saturating_sub(max as usize), StreamId::MAX)
                }
                Trim::MinId(min) => (usize::MAX, min),
            };
            if limit != 0 && (ids.len() + node.len()) as u64 > limit {
                break;
            }
            let is_free =
                |id: &StreamId| stream.groups().values().all(|g| g.last >= *id && g.delivery(*id).is_none());
            ids.extend(node.iter().copied().filter(|id| *id < min && is_free(id)).take(excess));
            if excess < node.len() {
                break;
            }
        }
        ids
    }

    /// Adds entries, and delivers them to a consumer of the group.
    fn add(stream: &mut Stream, count: u64, name: &[u8], consumer: &[u8]) {
        let policy = EncodingPolicy { stream_entries: 3, ..EncodingPolicy::new(Seed::new([7, 9])) };
        for _ in 0..count {
            let new = NewId::Given(id(stream.meta().last.ms + 1));
            let added = stream.add(new, [(&b"f"[..], &b"v"[..])].into_iter(), &policy).unwrap();
            let mut group = stream.groups_mut().get_or_insert(name, Group::default());
            let index = group.consumer_index(consumer).unwrap_or_else(|| group.add_consumer(consumer, 0));
            group.deliver(added, index, 0, 1);
            group.last = added;
        }
    }

    proptest! {
        #[test]
        fn trim_finds_the_same_entries_as_a_scan(steps in prop::collection::vec((0..20u8, 0..2u8, 0..60u64, 0..8u64), 0..120)) {
            let mut stream = Stream::default();
            for (action, name, number, small) in steps {
                let (name, some) = (&[name][..], id(number % (stream.meta().last.ms + 1)));
                let last = stream.meta().last;
                match action {
                    0..=3 => add(&mut stream, small, name, &[number as u8 % 4]),
                    4..=7 => _ = stream.groups_mut().get_mut(name).map(|mut group| group.acknowledge(some)),
                    8 => _ = stream.groups_mut().get_mut(name).map(|mut group| group.remove_consumer(&[small as u8])),
                    9 if small == 0 => _ = stream.groups_mut().remove(name),
                    9 => _ = stream.delete(some),
                    10 => _ = stream.groups_mut().get_mut(name).map(|mut group| group.last = some),
                    11 | 12 => stream.groups_mut().change_each(|_, group| group.last = last),
                    13 => _ = stream.set_last(stream.view().last_live()),
                    _ => {
                        let trim = if action < 18 { Trim::MaxLen(number / 2) } else { Trim::MinId(some) };
                        let limit = if action % 2 == 0 { 0 } else { small };
                        let expected = by_scan(&stream, trim, limit);
                        prop_assert_eq!(&stream.removable(trim, limit, Spared::Referenced), &expected);
                        expected.into_iter().for_each(|id| _ = stream.delete(id));
                    }
                }
            }
        }
    }

    #[test]
    fn pending_entries_are_checked_once() {
        let mut stream = Stream::default();
        add(&mut stream, 30, b"g", b"stuck");
        assert_eq!(stream.removable(Trim::MaxLen(0), 0, Spared::Referenced), []);
        let mut group = stream.groups_mut().get_mut(b"g").unwrap();
        // Only a trim that reads its node again finds the second one.
        assert!(group.acknowledge(id(5)) && group.remove_pending(id(20)));
        drop(group);
        assert_eq!(stream.removable(Trim::MaxLen(0), 0, Spared::Referenced), [id(5)]);
    }
}

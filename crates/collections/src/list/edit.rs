//! Changes of a list.

use super::limit::Limit;
use super::quicklist::Quicklist;
use super::{End, List, ListNode};
use crate::collection::Collection;
use crate::listpack::{Listpack, Side, Value};
use crate::parse_int;
use crate::policy::EncodingPolicy;
use crate::tagged_ptr::Kind;

/// A text to search for, parsed once so that it can be compared with integers.
#[derive(Clone, Copy)]
struct Needle<'t> {
    text: &'t [u8],
    number: Option<i64>,
}

impl<'t> Needle<'t> {
    fn new(text: &'t [u8]) -> Needle<'t> {
        Needle { text, number: parse_int(text) }
    }

    #[inline]
    fn matches(&self, element: Value<'_>) -> bool {
        match element {
            Value::Int(n) => Some(n) == self.number,
            Value::Str(bytes) => bytes == self.text,
        }
    }
}

impl List {
    /// Pushes elements at an end, one after the other.
    #[inline]
    pub fn push<'e>(
        &mut self,
        end: End,
        elements: impl ExactSizeIterator<Item = &'e [u8]> + Clone,
        policy: &EncodingPolicy,
    ) {
        let limit = Limit::of(policy);
        let bytes = elements.clone().map(<[u8]>::len).fold(0, usize::saturating_add);
        self.grow(elements.len(), bytes, limit);
        for element in elements {
            match self.0.get_mut() {
                Kind::Compact(pack) => {
                    let pushed = match end {
                        End::Front => pack.push_front(element),
                        End::Back => pack.push_back(element),
                    };
                    pushed.expect("the element is within the node's limit");
                }
                Kind::Large(large) => large.push(end, element, limit),
                Kind::Other(_) => {}
            }
        }
        self.settle(policy);
    }

    /// Removes the element at an end after calling `take` with it. Returns false if the list is empty.
    #[inline]
    pub fn pop(&mut self, end: End, policy: &EncodingPolicy, take: impl FnOnce(Value<'_>)) -> bool {
        let popped = self.take_end(end, take);
        self.shrink(policy);
        popped
    }

    /// Like [`List::pop`], without checking the encoding.
    #[inline]
    fn take_end(&mut self, end: End, take: impl FnOnce(Value<'_>)) -> bool {
        match self.0.get_mut() {
            Kind::Compact(pack) => {
                let pos = match end {
                    End::Front => pack.first(),
                    End::Back => pack.last(),
                };
                let Some(pos) = pos else { return false };
                take(pack.get(pos));
                pack.remove(pos);
                true
            }
            Kind::Large(large) => large.pop(end, take),
            Kind::Other(_) => false,
        }
    }

    /// Moves an element from one end to the same or the other one. Returns the element, or `None` if the list
    /// is empty.
    pub fn rotate(&mut self, from: End, to: End, policy: &EncodingPolicy) -> Option<Vec<u8>> {
        let mut element = Vec::new();
        if !self.take_end(from, |popped| popped.write_to(&mut element)) {
            return None;
        }
        self.settle(policy);
        self.push(to, std::iter::once(element.as_slice()), policy);
        self.shrink(policy);
        Some(element)
    }

    /// Removes up to `count` elements from an end after calling `take` with each. Returns how many were
    /// removed.
    pub fn pop_many(
        &mut self,
        end: End,
        count: usize,
        policy: &EncodingPolicy,
        mut take: impl FnMut(Value<'_>),
    ) -> usize {
        let count = count.min(self.len());
        let from = match end {
            End::Front => {
                self.take(0, End::Back, count, &mut take);
                0
            }
            End::Back => {
                self.take(self.len().saturating_sub(1), End::Front, count, &mut take);
                self.len() - count
            }
        };
        self.remove_range(from, count);
        // As in Redis, the encoding is not checked if nothing was removed.
        if count > 0 {
            self.shrink(policy);
        }
        count
    }

    fn remove_range(&mut self, from: usize, count: usize) {
        match self.0.get_mut() {
            Kind::Compact(pack) => {
                if let Some(pos) = pack.seek(from as isize).filter(|_| count > 0) {
                    pack.remove_range(pos, count);
                }
            }
            Kind::Large(large) => large.remove_range(from, count),
            Kind::Other(_) => {}
        }
    }

    /// Keeps the elements `from..to` and removes the others. Returns how many were removed.
    pub fn retain_range(&mut self, from: usize, to: usize, policy: &EncodingPolicy) -> usize {
        let len = self.len();
        let to = to.min(len);
        let from = from.min(to);
        self.remove_range(to, len - to);
        self.settle(policy);
        self.remove_range(0, from);
        self.shrink(policy);
        len - to + from
    }

    /// Replaces the element at `index`; -1 is the last element. Returns false if there is no such element.
    pub fn set(&mut self, index: i64, element: &[u8], policy: &EncodingPolicy) -> bool {
        let limit = Limit::of(policy);
        // As in Redis, this is done even if there is no such index.
        self.grow(1, element.len(), limit);
        let Some(position) = self.index_from_front(index) else { return false };
        match self.0.get_mut() {
            Kind::Compact(pack) => {
                let Some(pos) = pack.seek(position as isize) else { return false };
                pack.replace(pos, element).expect("the element is within the node's limit");
            }
            Kind::Large(large) => {
                let Some((at, within)) = large.find(position) else { return false };
                large.replace(at, within, element, limit);
            }
            Kind::Other(_) => return false,
        }
        self.shrink(policy);
        true
    }

    /// Inserts an element next to the first one equal to `pivot`. Returns false if there is none.
    pub fn insert(&mut self, pivot: &[u8], side: Side, element: &[u8], policy: &EncodingPolicy) -> bool {
        let limit = Limit::of(policy);
        // As in Redis, this is done even if there is no pivot.
        self.grow(1, element.len(), limit);
        match self.0.get_mut() {
            Kind::Compact(pack) => {
                let Some(pos) = pack.find(pivot, 0) else { return false };
                pack.insert(pos, side, element).expect("the element is within the node's limit");
                true
            }
            Kind::Large(large) => {
                let Some((at, within)) = find_in_nodes(large, Needle::new(pivot)) else { return false };
                large.insert(at, within, side, element, limit);
                large.settle(policy.list_depth as usize);
                true
            }
            Kind::Other(_) => false,
        }
    }

    /// Removes elements equal to `text`: the first `count`, the last `-count` if it is negative, or all if it
    /// is zero. Returns how many were removed.
    pub fn remove(&mut self, text: &[u8], count: i64, policy: &EncodingPolicy) -> usize {
        let needle = Needle::new(text);
        let max = match count {
            0 => usize::MAX,
            count => usize::try_from(count.unsigned_abs()).unwrap_or(usize::MAX),
        };
        let removed = match self.0.get_mut() {
            Kind::Compact(pack) => remove_in(pack, needle, max, count < 0),
            Kind::Large(large) if count < 0 => {
                remove_in_nodes(large, (0..large.node_count()).rev(), needle, max, true, policy)
            }
            Kind::Large(large) => remove_in_nodes(large, 0..large.node_count(), needle, max, false, policy),
            Kind::Other(_) => 0,
        };
        if removed > 0 {
            self.shrink(policy);
        }
        removed
    }

    /// Calls `visit` with the indexes, counted from the front, of the elements equal to `text`, until it returns false.
    /// Searches the first `among` elements, or the last ones in reverse order if `backwards` is set.
    pub fn positions(
        &self,
        text: &[u8],
        backwards: bool,
        among: usize,
        mut visit: impl FnMut(usize) -> bool,
    ) {
        let (needle, last, mut steps) = (Needle::new(text), self.len().saturating_sub(1), 0);
        let (from, towards) = if backwards { (last, End::Front) } else { (0, End::Back) };
        self.walk(from, towards, |element| {
            let index = if backwards { last - steps } else { steps };
            steps += 1;
            steps <= among && (!needle.matches(element) || visit(index))
        });
    }
}

/// Returns the node of the first matching element, and the element's index in it.
fn find_in_nodes(large: &Quicklist, needle: Needle<'_>) -> Option<(usize, usize)> {
    (0..large.node_count()).find_map(|at| Some((at, find_in(&large.node(at).content(), needle)?)))
}

fn find_in(node: &ListNode<'_>, needle: Needle<'_>) -> Option<usize> {
    match node {
        ListNode::Packed(pack) => pack.iter().position(|element| needle.matches(element)),
        ListNode::Plain(element) => needle.matches(Value::Str(element)).then_some(0),
    }
}

/// Removes up to `max` matching elements of a listpack, beginning at the front or back.
fn remove_in(pack: &mut Listpack, needle: Needle<'_>, max: usize, backwards: bool) -> usize {
    let mut removed = 0;
    let mut at = if backwards { pack.last() } else { pack.first() };
    while let Some(pos) = at
        && removed < max
    {
        let found = needle.matches(pack.get(pos));
        at = match (backwards, found) {
            (false, false) => pack.next(pos),
            (false, true) => pack.remove(pos),
            (true, _) => pack.prev(pos),
        };
        if found {
            removed += 1;
            if backwards {
                pack.remove(pos);
            }
        }
    }
    removed
}

/// Like [`remove_in`], for several nodes in the given order.
fn remove_in_nodes(
    large: &mut Quicklist,
    order: impl Iterator<Item = usize>,
    needle: Needle<'_>,
    max: usize,
    backwards: bool,
    policy: &EncodingPolicy,
) -> usize {
    let (mut removed, mut removed_nodes) = (0, 0);
    for at in order {
        if removed >= max {
            break;
        }
        // Account for nodes that were removed before this one.
        let at = if backwards { at } else { at - removed_nodes };
        let before = large.node_count();
        let content = large.node(at).content();
        // A compressed node is expanded only if it changes.
        let may_match = large.node(at).pack().is_some() || find_in(&content, needle).is_some();
        if may_match && matches!(content, ListNode::Packed(_)) {
            let left = max - removed;
            removed += large.change(at, |pack| remove_in(pack, needle, left, backwards));
        } else if may_match {
            large.remove_node(at);
            removed += 1;
        }
        removed_nodes += before - large.node_count();
        // The whole list may not fit into memory while it is expanded.
        large.settle(policy.list_depth as usize);
    }
    removed
}

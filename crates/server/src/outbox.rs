//! The output of a connection that its socket has not accepted yet. Small pieces are copied together; large ones stay where
//! they are, so that all receivers share them.

use bytes::{Buf as _, Bytes};
use std::collections::VecDeque;
use std::io::IoSlice;
use tanist_resp::{Inserts, Piece};

/// Shorter pieces are copied, which costs less than their place in a write.
const MIN_KEPT: usize = 4096;
/// The capacity that remains when everything is sent, in bytes.
const MAX_IDLE: usize = 512;
/// Maximum number of pieces in one write.
pub(crate) const MAX_SLICES: usize = 32;

#[derive(Debug, Default)]
pub(crate) struct Outbox {
    pieces: VecDeque<Bytes>,
    /// Their total length.
    in_pieces: usize,
    /// What follows the pieces. Its first `written` bytes are sent, which they can be only if there are no pieces.
    tail: Vec<u8>,
    written: usize,
}

impl Outbox {
    /// The number of bytes to send.
    #[inline]
    pub(crate) fn len(&self) -> usize {
        self.in_pieces + self.tail.len() - self.written
    }

    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns all output if it has no large piece.
    #[inline]
    pub(crate) fn as_small(&self) -> Option<&[u8]> {
        self.pieces.is_empty().then(|| &self.tail[self.written..])
    }

    pub(crate) fn push(&mut self, bytes: Bytes) {
        if bytes.len() < MIN_KEPT {
            return self.extend(&bytes);
        }
        let mut tail = Bytes::from(std::mem::take(&mut self.tail));
        tail.advance(std::mem::take(&mut self.written));
        self.in_pieces += tail.len() + bytes.len();
        self.pieces.extend([tail, bytes].into_iter().filter(|piece| !piece.is_empty()));
    }

    #[inline]
    pub(crate) fn extend(&mut self, bytes: &[u8]) {
        self.tail.extend_from_slice(bytes);
    }

    /// Moves replies here, with the strings that they lack.
    pub(crate) fn take_replies(&mut self, replies: &mut Vec<u8>, inserts: &Inserts) {
        inserts.for_each_piece(replies, |piece| match piece {
            Piece::Plain(bytes) => self.extend(bytes),
            Piece::Shared(bytes) => self.push(bytes.clone()),
        });
        replies.clear();
    }

    #[inline]
    pub(crate) fn append(&mut self, later: Outbox) {
        if later.is_empty() {
            return;
        }
        if self.is_empty() {
            *self = later;
        } else {
            later.pieces.into_iter().for_each(|piece| self.push(piece));
            self.extend(&later.tail[later.written..]);
        }
    }

    /// Fills `slices` with the beginning of the output, and returns the part that it has used.
    pub(crate) fn slices<'a, 's>(&'a self, slices: &'s mut [IoSlice<'a>]) -> &'s [IoSlice<'a>] {
        let all = self.pieces.iter().map(|piece| &piece[..]).chain([&self.tail[self.written..]]);
        let count = slices.iter_mut().zip(all).map(|(slice, bytes)| *slice = IoSlice::new(bytes)).count();
        &slices[..count]
    }

    /// Removes bytes that were sent.
    #[inline]
    pub(crate) fn advance(&mut self, sent: usize) {
        if self.in_pieces == 0 && self.written + sent == self.tail.len() && self.tail.capacity() <= MAX_IDLE {
            self.written = 0;
            self.tail.clear();
        } else {
            self.remove(sent);
        }
    }

    fn remove(&mut self, mut sent: usize) {
        while let Some(piece) = self.pieces.front_mut() {
            let taken = sent.min(piece.len());
            piece.advance(taken);
            self.in_pieces -= taken;
            sent -= taken;
            if !piece.is_empty() {
                return;
            }
            self.pieces.pop_front();
        }
        self.written += sent;
        if self.written > self.tail.len() / 2 {
            self.tail.drain(..std::mem::take(&mut self.written));
        }
        if self.tail.is_empty() {
            self.tail.shrink_to(MAX_IDLE);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn bytes_leave_in_their_order(steps in prop::collection::vec((0..4u8, 0..3 * MIN_KEPT), 0..40)) {
            let (mut outbox, mut inbox) = (Outbox::default(), Outbox::default());
            let (mut expected, mut waiting) = (Vec::<u8>::new(), Vec::new());
            for (number, (step, len)) in steps.into_iter().enumerate() {
                let bytes: Vec<u8> = (0..len).map(|at| (at * 7 + number) as u8).collect();
                match step {
                    0 => {
                        expected.extend(&bytes);
                        outbox.push(bytes.into());
                    }
                    1 => {
                        waiting.extend(&bytes);
                        inbox.push(bytes.into());
                    }
                    2 => {
                        expected.append(&mut waiting);
                        outbox.append(std::mem::take(&mut inbox));
                    }
                    _ => {
                        let mut slices = [IoSlice::new(&[]); 3];
                        let sent: Vec<u8> = outbox.slices(&mut slices).iter().flat_map(|slice| slice.to_vec()).take(len).collect();
                        prop_assert!(expected.drain(..sent.len()).eq(sent.iter().copied()));
                        outbox.advance(sent.len());
                    }
                }
                prop_assert_eq!(outbox.len(), expected.len());
            }
        }
    }

    #[test]
    fn large_piece_is_not_copied() {
        let (mut outbox, large) = (Outbox::default(), Bytes::from(vec![1; MIN_KEPT]));
        outbox.extend(b"$");
        outbox.push(large.clone());
        assert_eq!(outbox.slices(&mut [IoSlice::new(&[]); 2])[1].as_ptr(), large.as_ptr());
    }
}

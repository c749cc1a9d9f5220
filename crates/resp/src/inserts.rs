//! Large strings that belong into a buffer of encoded bytes, and are shared instead of copied there.

use bytes::Bytes;

/// The strings that a buffer lacks, each with its position in the buffer, in order.
#[derive(Debug, Default)]
pub struct Inserts {
    strings: Vec<(usize, Bytes)>,
    bytes: usize,
}

/// A part of a buffer with its [`Inserts`].
#[derive(Clone, Copy, Debug)]
pub enum Piece<'a> {
    /// Bytes of the buffer.
    Plain(&'a [u8]),
    /// A string between them.
    Shared(&'a Bytes),
}

impl<'a> Piece<'a> {
    /// Its content.
    #[must_use]
    pub fn bytes(self) -> &'a [u8] {
        match self {
            Piece::Plain(bytes) => bytes,
            Piece::Shared(bytes) => bytes,
        }
    }
}

impl Inserts {
    /// Adds a string that follows the present end of `buffer`.
    pub fn push(&mut self, buffer: &[u8], string: Bytes) {
        self.bytes += string.len();
        self.strings.push((buffer.len(), string));
    }

    /// Inserts bytes into the buffer, before the strings that follow the index `at`.
    pub fn splice(&mut self, buffer: &mut Vec<u8>, at: usize, bytes: &[u8]) {
        buffer.splice(at..at, bytes.iter().copied());
        self.strings
            .iter_mut()
            .rev()
            .take_while(|string| string.0 > at)
            .for_each(|string| string.0 += bytes.len());
    }

    /// Drops the strings that follow the index `at`, where the buffer was cut.
    pub fn truncate(&mut self, at: usize) {
        while let Some((_, string)) = self.strings.pop_if(|string| string.0 > at) {
            self.bytes -= string.len();
        }
    }

    /// The total length of the strings.
    #[inline]
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Whether the buffer is complete.
    #[inline]
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.strings.is_empty()
    }

    /// Drops the strings.
    #[inline]
    pub fn clear(&mut self) {
        self.strings.clear();
        self.bytes = 0;
    }

    /// Passes the complete content to `take`, in order.
    #[inline]
    pub fn for_each_piece(&self, buffer: &[u8], mut take: impl FnMut(Piece<'_>)) {
        let mut from = 0;
        for (at, string) in &self.strings {
            take(Piece::Plain(&buffer[from..*at]));
            take(Piece::Shared(string));
            from = *at;
        }
        take(Piece::Plain(&buffer[from..]));
    }

    /// Completes the buffer with copies of the strings, and drops them.
    #[cold]
    pub fn copy_into(&mut self, buffer: &mut Vec<u8>) {
        let Some(&(first, _)) = self.strings.first() else { return };
        let rest = buffer.split_off(first);
        buffer.reserve(rest.len() + self.bytes);
        self.strings.iter_mut().for_each(|(at, _)| *at -= first);
        self.for_each_piece(&rest, |piece| buffer.extend_from_slice(piece.bytes()));
        self.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn content_is_the_same_as_with_copies(parts in prop::collection::vec(("[a-z]{0,5}", any::<bool>()), 0..8)) {
            let (mut buffer, mut inserts) = (Vec::new(), Inserts::default());
            for (text, is_shared) in &parts {
                match is_shared {
                    true => inserts.push(&buffer, text.clone().into()),
                    false => buffer.extend(text.bytes()),
                }
            }
            let (whole, mut pieces): (String, _) = (parts.into_iter().map(|(text, _)| text).collect(), Vec::new());
            prop_assert_eq!(buffer.len() + inserts.bytes(), whole.len());
            inserts.for_each_piece(&buffer, |piece| pieces.extend_from_slice(piece.bytes()));
            inserts.copy_into(&mut buffer);
            prop_assert_eq!([pieces, buffer], [whole.as_bytes(); 2]);
            prop_assert!(inserts.is_empty());
        }
    }
}

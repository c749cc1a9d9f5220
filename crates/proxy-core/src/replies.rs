//! Splits the bytes of a node into frames, and keeps the output for the client until its unit is complete. A read that is repeated
//! may have another reply, so a client must not get a part of one.

use crate::buffer::Buffer;
use std::borrow::Cow;
use tanist_protocol::session::{Frame, HEADER};

/// The bytes are not frames.
#[derive(Debug)]
pub(crate) struct NotFramed;

/// A frame with its header.
pub(crate) type RawFrame<'a> = Cow<'a, [u8]>;

#[derive(Debug, Default)]
pub(crate) struct Replies {
    /// The client may get the first `released` bytes.
    output: Buffer,
    released: usize,
    unit: Unit,
}

/// The unit that is being received.
#[derive(Debug, Default)]
struct Unit {
    /// Number of bytes so far, with the rest of the current frame of data.
    length: u64,
    /// The length of that rest.
    data_left: usize,
    /// The beginning of a header, or of another frame.
    partial: Vec<u8>,
    /// The client has got some of its data.
    is_torn: bool,
}

impl Replies {
    /// Takes bytes from `input`, up to the end of the next frame that is not data. Returns that frame.
    pub(crate) fn next<'a>(&mut self, input: &mut &'a [u8]) -> Result<Option<RawFrame<'a>>, NotFramed> {
        loop {
            let data = take(input, self.unit.data_left);
            self.output.back().extend_from_slice(data);
            self.unit.data_left -= data.len();
            if self.unit.is_torn {
                self.released = self.output.len();
            }
            let partial = &mut self.unit.partial;
            let Some(header) = fill(partial, input, HEADER).and_then(<[u8]>::first_chunk) else {
                return Ok(None);
            };
            let (kind, content) = Frame::parse_header(*header).ok_or(NotFramed)?;
            let length = if kind == Frame::DATA { HEADER } else { HEADER + content };
            if fill(partial, input, length).is_none() {
                return Ok(None);
            }
            let frame =
                if partial.is_empty() { take(input, length).into() } else { std::mem::take(partial).into() };
            self.unit.length += (HEADER + content) as u64;
            if kind != Frame::DATA {
                return Ok(Some(frame));
            }
            self.unit.data_left = content;
        }
    }

    pub(crate) fn is_between_units(&self) -> bool {
        self.unit.length == 0 && self.unit.partial.is_empty()
    }

    /// Returns the length of the current unit, as far as its headers show that, unless it is passed on already.
    pub(crate) fn announced(&self) -> u64 {
        if self.unit.is_torn { 0 } else { self.unit.length }
    }

    /// Ends the unit, and returns its length.
    pub(crate) fn complete_unit(&mut self) -> u64 {
        self.released = self.output.len();
        std::mem::take(&mut self.unit).length
    }

    /// Drops an incomplete unit. Returns `false` if that is too late.
    pub(crate) fn discard_unit(&mut self) -> bool {
        self.output.truncate(self.released);
        !std::mem::take(&mut self.unit).is_torn
    }

    /// Passes the current unit on as it arrives.
    pub(crate) fn shed(&mut self) {
        self.unit.is_torn |= self.released < self.output.len();
        self.released = self.output.len();
    }

    /// Adds output that has no frames.
    pub(crate) fn push_plain(&mut self, bytes: &[u8]) {
        self.output.back().extend_from_slice(bytes);
        self.released = self.output.len();
    }

    pub(crate) fn released(&self) -> &[u8] {
        &self.output.as_slice()[..self.released]
    }

    pub(crate) fn consume(&mut self, count: usize) {
        self.output.consume(count);
        self.released -= count;
    }

    /// Number of bytes that are kept.
    pub(crate) fn len(&self) -> usize {
        self.output.len() + self.unit.partial.len()
    }
}

fn take<'a>(input: &mut &'a [u8], at_most: usize) -> &'a [u8] {
    input.split_off(..at_most.min(input.len())).unwrap_or_default()
}

/// Returns the first `length` bytes of a frame. They stay in `input` if that has all of them, and are collected in `partial` otherwise.
fn fill<'a, 'input: 'a>(
    partial: &'a mut Vec<u8>,
    input: &mut &'input [u8],
    length: usize,
) -> Option<&'a [u8]> {
    if partial.is_empty() && input.len() >= length {
        return input.get(..length);
    }
    partial.extend_from_slice(take(input, length.saturating_sub(partial.len())));
    partial.get(..length)
}

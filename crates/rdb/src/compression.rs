//! The compression of a whole snapshot, or of a replication log, as Valkey 9.2 defines it.
//!
//! ```text
//! "VCS"   version 1   codec   0   content   a standard frame of LZ4 or Zstandard
//! ```
//! No snapshot and no log begins like that, so a receiver recognises it.

use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};
use std::borrow::Cow;
use std::fmt;
use std::hash::Hasher;
use std::io::{self, Write};
use twox_hash::XxHash32;
use zstd::stream::raw::Operation;

const MAGIC: &[u8] = b"VCS";
/// How far back a block of LZ4 can refer, in bytes.
const LZ4_HISTORY: usize = 64 << 10;
/// The output of one step of Zstandard, in bytes.
const ZSTD_STEP: usize = 128 << 10;

/// A method of compression, from the weaker to the stronger.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Codec {
    /// LZ4
    Lz4 = 1,
    /// Zstandard
    Zstd = 2,
}

impl Codec {
    /// All codecs.
    pub const ALL: [Codec; 2] = [Codec::Zstd, Codec::Lz4];

    /// Returns its name in `REPLCONF capa`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Codec::Lz4 => "lz4",
            Codec::Zstd => "zstd",
        }
    }
}

/// What is compressed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Content {
    /// It ends with its frame.
    Snapshot = 1,
    /// It has no end.
    Log = 2,
}

/// Compressed data is damaged.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("invalid compressed data: {0}")]
pub struct BadFrame(&'static str);

/// Returns whether data that begins with these bytes is compressed.
#[must_use]
pub fn is_packed(head: &[u8]) -> bool {
    head.starts_with(MAGIC)
}

/// Compresses data so that each piece can be read without the following ones.
pub struct Packer(Encoder);

enum Encoder {
    Lz4(Box<FrameEncoder<Vec<u8>>>),
    Zstd(zstd::Encoder<'static, Vec<u8>>),
}

const IN_MEMORY: &str = "compression into memory does not fail";

impl Packer {
    /// Begins a frame.
    #[must_use]
    pub fn new(codec: Codec, content: Content) -> Packer {
        let header = [MAGIC, &[1, codec as u8, 0, content as u8]].concat();
        // Only the end of a frame has a checksum.
        let has_checksum = content == Content::Snapshot;
        Packer(match codec {
            Codec::Lz4 => {
                let info = FrameInfo::new().block_mode(BlockMode::Linked).block_size(BlockSize::Max64KB);
                Encoder::Lz4(Box::new(FrameEncoder::with_frame_info(
                    info.content_checksum(has_checksum),
                    header,
                )))
            }
            Codec::Zstd => {
                let mut encoder = zstd::Encoder::new(header, 1).expect(IN_MEMORY);
                encoder.include_checksum(has_checksum).expect(IN_MEMORY);
                Encoder::Zstd(encoder)
            }
        })
    }

    /// Replaces the bytes of `out` from the index `from` on by their compressed form. `is_last` ends the frame.
    pub fn pack(&mut self, out: &mut Vec<u8>, from: usize, is_last: bool) {
        if out.len() > from || is_last {
            let packed = self.write(&out[from..], is_last).expect(IN_MEMORY);
            out.truncate(from);
            out.append(packed);
        }
    }

    fn write(&mut self, bytes: &[u8], is_last: bool) -> io::Result<&mut Vec<u8>> {
        match &mut self.0 {
            Encoder::Lz4(encoder) => {
                encoder.write_all(bytes)?;
                if is_last {
                    encoder.try_finish()?
                } else {
                    encoder.flush()?
                }
                Ok(encoder.get_mut())
            }
            Encoder::Zstd(encoder) => {
                encoder.write_all(bytes)?;
                if is_last {
                    encoder.do_finish()?
                } else {
                    encoder.flush()?
                }
                Ok(encoder.get_mut())
            }
        }
    }
}

impl fmt::Debug for Packer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Packer")
    }
}

/// Decompresses data that arrives in pieces of any size, if it is compressed.
#[derive(Default)]
pub struct Unpacker {
    state: State,
    /// Input of which `used` bytes are decoded. `dropped` further ones have preceded it.
    input: Vec<u8>,
    used: usize,
    dropped: u64,
}

/// What an unpacker expects next.
#[derive(Default)]
enum State {
    #[default]
    Magic,
    Plain,
    Header,
    Lz4Header,
    Lz4(Box<Lz4Frame>),
    Zstd(zstd::stream::raw::Decoder<'static>),
    Nothing,
}

impl Unpacker {
    /// Takes more input. Returns it if the data is not compressed, and otherwise keeps it for [`Unpacker::unpack`].
    #[inline]
    pub fn feed<'b>(&mut self, bytes: &'b [u8]) -> Cow<'b, [u8]> {
        if matches!(self.state, State::Magic)
            && self.input.is_empty()
            && bytes.first().is_some_and(|first| *first != MAGIC[0])
        {
            self.state = State::Plain;
        }
        if matches!(self.state, State::Plain) {
            return Cow::Borrowed(bytes);
        }
        self.input.drain(..self.used);
        self.dropped += std::mem::take(&mut self.used) as u64;
        self.input.extend_from_slice(bytes);
        match self.state {
            State::Magic if is_packed(&self.input) => self.state = State::Header,
            State::Magic if !MAGIC.starts_with(&self.input) => {
                self.state = State::Plain;
                return Cow::Owned(std::mem::take(&mut self.input));
            }
            _ => {}
        }
        Cow::Borrowed(&[])
    }

    /// Returns the number of decoded input bytes, if the data is compressed.
    #[inline]
    #[must_use]
    pub fn position(&self) -> Option<u64> {
        (!matches!(self.state, State::Magic | State::Plain)).then_some(self.dropped + self.used as u64)
    }

    /// Returns the input that is not decoded, unless the data is known to be uncompressed.
    #[must_use]
    pub fn rest(&self) -> Option<&[u8]> {
        (!matches!(self.state, State::Plain)).then(|| &self.input[self.used..])
    }

    /// Returns whether the frame has ended, with the right checksum.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        matches!(self.state, State::Nothing)
    }

    /// Appends at most 4 MB of the data to `out`. Returns false if that needs more input, or the frame has ended.
    ///
    /// # Errors
    /// If the input is invalid. The unpacker must not be used then.
    pub fn unpack(&mut self, out: &mut Vec<u8>) -> Result<bool, BadFrame> {
        let (mut input, before) = (&self.input[self.used..], out.len());
        let next = match &mut self.state {
            State::Magic | State::Plain | State::Nothing => None,
            State::Header => match input.split_off(..MAGIC.len() + 4) {
                None => None,
                Some([.., 1, 1, 0, 1 | 2]) => Some(State::Lz4Header),
                Some([.., 1, 2, 0, 1 | 2]) => {
                    Some(State::Zstd(zstd::stream::raw::Decoder::new().expect(IN_MEMORY)))
                }
                Some(_) => return Err(BadFrame("an unknown version or codec")),
            },
            State::Lz4Header => Lz4Frame::begin(&mut input)?.map(|frame| State::Lz4(Box::new(frame))),
            State::Lz4(frame) => frame.unpack(&mut input, out)?.then_some(State::Nothing),
            State::Zstd(decoder) => {
                out.reserve(ZSTD_STEP);
                let mut from = zstd::stream::raw::InBuffer::around(input);
                let hint = decoder.run(&mut from, &mut zstd::stream::raw::OutBuffer::around_pos(out, before));
                input = &input[from.pos()..];
                (hint.map_err(|_| BadFrame("a damaged frame of Zstandard"))? == 0).then_some(State::Nothing)
            }
        };
        let used = self.input.len() - input.len();
        let has_progress = used > self.used || out.len() > before || next.is_some();
        self.used = used;
        if let Some(next) = next {
            self.state = next;
        }
        Ok(has_progress)
    }
}

impl fmt::Debug for Unpacker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Unpacker({:?})", self.position())
    }
}

/// Reads the blocks of an LZ4 frame. The library's own reader cannot wait for more input.
struct Lz4Frame {
    has_block_checksums: bool,
    checksum: Option<XxHash32>,
    max_block: usize,
    /// Earlier output up to `end`, and space for a block.
    window: Vec<u8>,
    end: usize,
}

impl Lz4Frame {
    /// Reads the header, if `input` has all of it.
    fn begin(input: &mut &[u8]) -> Result<Option<Lz4Frame>, BadFrame> {
        let [magic @ .., flags, sizes] = match input.first_chunk::<6>() {
            Some(start) => *start,
            None => return Ok(None),
        };
        let has = |bit: u8| flags >> bit & 1 == 1;
        let Some([_, _, _, _, descriptor @ .., checksum]) = input.split_off(..if has(3) { 15 } else { 7 })
        else {
            return Ok(None);
        };
        let is_known = u32::from_le_bytes(magic) == 0x184d_2204 && flags & 0b1100_0011 == 0b0100_0000;
        if !is_known
            || !(4..8).contains(&(sizes >> 4))
            || *checksum != (XxHash32::oneshot(0, descriptor) >> 8) as u8
        {
            return Err(BadFrame("a damaged header of LZ4"));
        }
        let (max_block, checksum) = (1 << (8 + 2 * (sizes >> 4)), has(2).then(|| XxHash32::with_seed(0)));
        let window = vec![0; 2 * LZ4_HISTORY + max_block];
        Ok(Some(Lz4Frame { has_block_checksums: has(4), checksum, max_block, window, end: 0 }))
    }

    /// Reads a block, if `input` has all of it. Returns whether it was the end of the frame.
    fn unpack(&mut self, input: &mut &[u8], out: &mut Vec<u8>) -> Result<bool, BadFrame> {
        const DAMAGED: BadFrame = BadFrame("a damaged block of LZ4");
        const STORED: u32 = 1 << 31;
        let Some(head) = input.first_chunk().copied().map(u32::from_le_bytes) else { return Ok(false) };
        let len = (head & !STORED) as usize;
        if len > self.max_block {
            return Err(DAMAGED);
        }
        let has_checksum = if head == 0 { self.checksum.is_some() } else { self.has_block_checksums };
        let Some(whole) = input.split_off(..4 + len + 4 * usize::from(has_checksum)) else {
            return Ok(false);
        };
        let (block, checksum) = whole[4..].split_at(len);
        let expected = self.checksum.as_ref().filter(|_| head == 0).map(XxHash32::finish_32);
        if has_checksum && checksum != expected.unwrap_or_else(|| XxHash32::oneshot(0, block)).to_le_bytes() {
            return Err(BadFrame("a wrong checksum"));
        }
        if head == 0 {
            return Ok(true);
        }
        if self.end + self.max_block > self.window.len() {
            self.window.copy_within(self.end - LZ4_HISTORY..self.end, 0);
            self.end = LZ4_HISTORY;
        }
        let (history, space) = self.window.split_at_mut(self.end);
        let len = if head & STORED == 0 {
            lz4_flex::block::decompress_into_with_dict(block, &mut space[..self.max_block], history)
                .map_err(|_| DAMAGED)?
        } else {
            space[..len].copy_from_slice(block);
            len
        };
        self.checksum.iter_mut().for_each(|checksum| checksum.write(&space[..len]));
        out.extend_from_slice(&space[..len]);
        self.end += len;
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn unpacked(unpacker: &mut Unpacker, bytes: &[u8]) -> Result<Vec<u8>, BadFrame> {
        let mut out = unpacker.feed(bytes).into_owned();
        while unpacker.unpack(&mut out)? {}
        Ok(out)
    }

    fn any_codec() -> impl Strategy<Value = Codec> {
        prop::sample::select(&Codec::ALL[..])
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn each_piece_can_be_read_when_it_has_arrived(
            codec in any_codec(),
            pieces in prop::collection::vec((prop::collection::vec(any::<u8>(), 1..50), 0..4000usize), 1..8),
            size in 1..3000usize,
        ) {
            let (mut packer, mut unpacker) = (Packer::new(codec, Content::Snapshot), Unpacker::default());
            for (index, (pattern, times)) in pieces.iter().enumerate() {
                let (mut packed, is_last) = (pattern.repeat(*times), index + 1 == pieces.len());
                packer.pack(&mut packed, 0, is_last);
                let read: Vec<u8> = packed.chunks(size).flat_map(|part| unpacked(&mut unpacker, part).unwrap()).collect();
                prop_assert!(read == pattern.repeat(*times));
                prop_assert_eq!(unpacker.is_complete(), is_last);
            }
        }

        #[test]
        fn damaged_frame_is_never_complete_with_other_data(codec in any_codec(), at: prop::sample::Index, bit in 0..8u8) {
            let data = b"tanist ".repeat(100);
            let (mut packed, mut unpacker) = (data.clone(), Unpacker::default());
            Packer::new(codec, Content::Snapshot).pack(&mut packed, 0, true);
            *at.get_mut(&mut packed) ^= 1 << bit;
            let read = unpacked(&mut unpacker, &packed);
            prop_assert!(!unpacker.is_complete() || read == Ok(data));
        }
    }

    #[test]
    fn plain_data_passes_unchanged() {
        for data in [&b"VALKEY080"[..], b"REDIS0011", b"VC*1", b"*1\r\n"] {
            let mut unpacker = Unpacker::default();
            let read: Vec<u8> =
                data.chunks(1).flat_map(|byte| unpacked(&mut unpacker, byte).unwrap()).collect();
            assert_eq!((&read[..], unpacker.position()), (data, None));
        }
    }
}

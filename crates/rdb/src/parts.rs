//! Decodes collections part by part, so that a serialized value is never in memory as a whole.

use crate::cursor::{Cursor, Stop};
use crate::module::{self, ModuleType, ModuleValue};
use crate::stream::{ProducerCounts, ProducerLimits, StreamInfo, StreamParts};
use crate::string::{self, Text};
use crate::unsupported::Foreign;
use crate::value::{Str, TypeCode};
use crate::{RdbError, RdbVersion};
use std::ops::Range;
use tanist_types::UnixMs;

/// One part of a value. The value's [`TypeCode`] decides which parts it has.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Part<'a> {
    /// A plain string value, an element of a list, or a member of a set.
    Element(Str<'a>),
    /// A compact encoding (listpack, ziplist, ...) of the whole value or of one list node.
    Blob(&'a [u8]),
    /// A field of a hash and its value.
    Pair(Str<'a>, Str<'a>),
    /// A field of a hash, its value, and when it expires, if ever.
    Expiring(Str<'a>, Str<'a>, Option<UnixMs>),
    /// A member of a sorted set and its score.
    Scored(Str<'a>, f64),
    /// The id of a stream's node, and its listpack.
    Node(Str<'a>, &'a [u8]),
    /// Metadata of a stream; follows its nodes.
    Stream(StreamInfo),
    /// A consumer group: its name, the last delivered id, and the number of entries read or -1.
    Group(Str<'a>, (u64, u64), i64),
    /// An entry pending in the last group: id, delivery time in Unix milliseconds, and number of deliveries.
    Pending([u8; 16], i64, u64),
    /// A consumer of the last group: its name, and when it was last seen and last active, in Unix
    /// milliseconds.
    Consumer(Str<'a>, i64, i64),
    /// The id of an entry that is pending for the last consumer.
    ConsumerPending([u8; 16]),
    /// The id of a pending entry of the last group that has no consumer, in the order of their release.
    Released([u8; 16]),
    /// How long a stream keeps the ids of idempotent producers; follows its groups.
    ProducerLimits(ProducerLimits),
    /// The name of a producer.
    Producer(Str<'a>),
    /// An idempotent id of the last producer, and the id of its entry.
    Produced(Str<'a>, (u64, u64)),
    /// The last part of a stream with producers.
    ProducerCounts(ProducerCounts),
    /// The first part of a module's value.
    ModuleType(ModuleType),
    /// Any further one.
    Module(ModuleValue<Str<'a>>),
}

/// A part that refers to its bytes by position; see [`resolve`].
pub(crate) enum FoundPart {
    Element(Text),
    Blob(Text),
    Pair(Text, Text),
    Expiring(Text, Text, Option<UnixMs>),
    Scored(Text, f64),
    Node(Text, Text),
    Stream(StreamInfo),
    Group(Text, (u64, u64), i64),
    Pending([u8; 16], i64, u64),
    Consumer(Text, i64, i64),
    ConsumerPending([u8; 16]),
    Released([u8; 16]),
    ProducerLimits(ProducerLimits),
    Producer(Text),
    Produced(Text, (u64, u64)),
    ProducerCounts(ProducerCounts),
    ModuleType(ModuleType),
    Module(ModuleValue<Text>),
}

/// Result of decoding one step of a value.
pub(crate) enum Step {
    /// Only a count or the like was read; there is no part to return.
    Nothing,
    Part(FoundPart),
    End,
}

/// How values of a type are encoded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Layout {
    /// One string.
    Whole(Shape),
    /// A count, followed by that number of parts.
    Counted(Shape),
    /// The earliest expiry, a count, and that number of parts.
    WithMinExpiry(Shape),
    /// Nodes, metadata and groups.
    Stream(StreamParts),
    /// A beginning and elements, which are skipped.
    Skipped(Foreign),
    /// The type of a module, then its values up to their end mark.
    Module,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Shape {
    Element,
    Blob,
    /// A number that tells whether an element or a blob follows.
    Node,
    Pair,
    /// The earliest expiry, then a blob.
    MinExpiryBlob,
    /// A pair, then its expiry; -1 means none.
    Expiring,
    /// The expiry relative to the earliest one plus one, or zero for none; then a pair.
    RelativeExpiry,
    /// A member, then its score as text.
    TextScored,
    /// A member, then its score as eight bytes.
    Scored,
}

impl Layout {
    const fn of(kind: TypeCode) -> Option<Layout> {
        Some(match kind {
            TypeCode::STRING => Layout::Whole(Shape::Element),
            TypeCode::LIST | TypeCode::SET => Layout::Counted(Shape::Element),
            TypeCode::HASH => Layout::Counted(Shape::Pair),
            TypeCode::HASH_EXPIRING => Layout::Counted(Shape::Expiring),
            TypeCode::HASH_METADATA => Layout::WithMinExpiry(Shape::RelativeExpiry),
            TypeCode::HASH_LISTPACK_EX => Layout::Whole(Shape::MinExpiryBlob),
            TypeCode::ZSET => Layout::Counted(Shape::TextScored),
            TypeCode::ZSET_2 => Layout::Counted(Shape::Scored),
            TypeCode::HASH_ZIPMAP
            | TypeCode::LIST_ZIPLIST
            | TypeCode::SET_INTSET
            | TypeCode::ZSET_ZIPLIST
            | TypeCode::HASH_ZIPLIST
            | TypeCode::HASH_LISTPACK
            | TypeCode::ZSET_LISTPACK
            | TypeCode::SET_LISTPACK => Layout::Whole(Shape::Blob),
            TypeCode::LIST_QUICKLIST => Layout::Counted(Shape::Blob),
            TypeCode::LIST_QUICKLIST_2 => Layout::Counted(Shape::Node),
            TypeCode::STREAM_LISTPACKS => Layout::Stream(StreamParts::of_version(1)),
            TypeCode::STREAM_LISTPACKS_2 => Layout::Stream(StreamParts::of_version(2)),
            TypeCode::STREAM_LISTPACKS_3 => Layout::Stream(StreamParts::of_version(3)),
            TypeCode::STREAM_LISTPACKS_4 => Layout::Stream(StreamParts::of_version(4)),
            TypeCode::STREAM_LISTPACKS_5 => Layout::Stream(StreamParts::of_version(5)),
            TypeCode::MODULE_2 => Layout::Module,
            _ => return None,
        })
    }
}

/// List node with a single element that is too large for a listpack.
const PLAIN: u64 = 1;
/// List node with a listpack.
const PACKED: u64 = 2;

/// Position of the decoder within a value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Parts {
    layout: Layout,
    /// Parts left; `None` until the count has been read.
    left: Option<u64>,
    /// The earliest expiry of the value, for types that start with it.
    min_expiry: i64,
}

impl Parts {
    /// Starts at the beginning of a value, whose type code is at the position `at`.
    pub(crate) fn of(kind: TypeCode, version: RdbVersion, at: u64) -> Result<Parts, RdbError> {
        if let Some(foreign) = Foreign::of(kind, version) {
            return Err(RdbError::Unsupported { name: foreign.name(), at });
        }
        let is_known = kind.name().is_some()
            && !(version > RdbVersion::V14 && version != RdbVersion::VALKEY80 && version.reuses(kind));
        match Layout::of(kind) {
            _ if !is_known => Err(RdbError::UnknownCode { code: kind.0, at }),
            None => Err(RdbError::UnsupportedType { kind, at }),
            Some(layout) => Ok(Parts { layout, left: None, min_expiry: 0 }),
        }
    }

    /// Continues after the type of a module.
    pub(crate) const MODULE_VALUES: Parts = Parts { layout: Layout::Module, left: Some(1), min_expiry: 0 };
    /// Reads nothing.
    pub(crate) const NONE: Parts = Parts { layout: Layout::Module, left: Some(0), min_expiry: 0 };

    /// Skips a value.
    pub(crate) const fn skipping(foreign: Foreign) -> Parts {
        Parts { layout: Layout::Skipped(foreign), left: None, min_expiry: 0 }
    }

    /// Whether all parts have been read.
    pub(crate) fn is_complete(&self) -> bool {
        match &self.layout {
            Layout::Stream(stream) => stream.is_complete(),
            _ => self.left == Some(0),
        }
    }

    /// Decodes the next step. After [`Stop::NeedMore`] call it again from the same position with more bytes.
    pub(crate) fn step(
        &mut self,
        cur: &mut Cursor<'_>,
        (first, second): (&mut Vec<u8>, &mut Vec<u8>),
    ) -> Result<Step, Stop> {
        if let Layout::Stream(stream) = &mut self.layout {
            return stream.step(cur, (first, second));
        }
        let (shape, left) = match (self.layout, self.left) {
            (Layout::Stream(_), _) | (Layout::Skipped(_) | Layout::Module, Some(0)) => return Ok(Step::End),
            (Layout::Skipped(foreign), left) => {
                self.left = Some(match left {
                    None => foreign.skip_head(cur, first)?,
                    Some(left) => foreign.skip_element(cur, first).map(|()| left - 1)?,
                });
                return Ok(Step::Nothing);
            }
            (Layout::Module, None) => {
                let (at, kind) = (cur.at(), ModuleType(cur.number()?));
                if !kind.is_supported() {
                    return Err(RdbError::Module { name: kind.name(), at }.into());
                }
                self.left = Some(1);
                return Ok(Step::Part(FoundPart::ModuleType(kind)));
            }
            (Layout::Module, Some(_)) => {
                let value = module::get(cur, first)?;
                self.left = Some(value.is_some().into());
                return Ok(value.map_or(Step::Nothing, |value| Step::Part(FoundPart::Module(value))));
            }
            (Layout::Whole(shape), left) => (shape, left.unwrap_or(1)),
            (Layout::Counted(shape) | Layout::WithMinExpiry(shape), Some(left)) => (shape, left),
            (Layout::Counted(_) | Layout::WithMinExpiry(_), None) => {
                if matches!(self.layout, Layout::WithMinExpiry(_)) {
                    self.min_expiry = i64::from_le_bytes(cur.array()?);
                }
                self.left = Some(cur.number()?);
                return Ok(Step::Nothing);
            }
        };
        if left == 0 {
            return Ok(Step::End);
        }
        let part = match shape {
            Shape::Element => FoundPart::Element(string::get(cur, first)?),
            Shape::Blob => FoundPart::Blob(string::get(cur, first)?),
            Shape::Node => match cur.number()? {
                PLAIN => FoundPart::Element(string::get(cur, first)?),
                PACKED => FoundPart::Blob(string::get(cur, first)?),
                _ => return Err(cur.corrupt("a list node of unknown kind")),
            },
            Shape::Pair => FoundPart::Pair(string::get(cur, first)?, string::get(cur, second)?),
            Shape::MinExpiryBlob => {
                cur.bytes(8)?;
                FoundPart::Blob(string::get(cur, first)?)
            }
            Shape::Expiring => {
                let (field, value) = (string::get(cur, first)?, string::get(cur, second)?);
                let expiry = match i64::from_le_bytes(cur.array()?) {
                    -1 => None,
                    at @ 0.. => Some(UnixMs(at)),
                    _ => return Err(cur.corrupt("an expiry before the epoch")),
                };
                FoundPart::Expiring(field, value, expiry)
            }
            Shape::RelativeExpiry => {
                let expiry = match cur.number()? {
                    0 => None,
                    after => {
                        let at = i64::try_from(after - 1).ok().and_then(|n| n.checked_add(self.min_expiry));
                        Some(UnixMs(at.filter(|at| *at >= 0).ok_or(cur.corrupt("an expiry out of range"))?))
                    }
                };
                FoundPart::Expiring(string::get(cur, first)?, string::get(cur, second)?, expiry)
            }
            Shape::TextScored => FoundPart::Scored(string::get(cur, first)?, text_score(cur)?),
            Shape::Scored => FoundPart::Scored(string::get(cur, first)?, f64::from_le_bytes(cur.array()?)),
        };
        if let FoundPart::Scored(_, score) = part
            && score.is_nan()
        {
            return Err(cur.corrupt("a score that is not a number"));
        }
        self.left = Some(left - 1);
        Ok(Step::Part(part))
    }
}

/// Reads a score as text with a length byte; lengths from 253 stand for NaN and the infinities.
fn text_score(cur: &mut Cursor<'_>) -> Result<f64, Stop> {
    match cur.byte()? {
        255 => Ok(f64::NEG_INFINITY),
        254 => Ok(f64::INFINITY),
        253 => Err(cur.corrupt("a score that is not a number")),
        len => {
            let text = cur.bytes(usize::from(len))?;
            let number = std::str::from_utf8(text).ok().and_then(|text| text.trim().parse().ok());
            number.ok_or_else(|| cur.corrupt("a score that is not a number"))
        }
    }
}

/// Turns a decoded part into the public one with its bytes.
pub(crate) fn resolve<'a>(
    part: &FoundPart,
    at: impl Fn(&Range<usize>) -> &'a [u8],
    (first, second): (&'a [u8], &'a [u8]),
) -> Part<'a> {
    let text = |text: &Text, scratch: &'a [u8]| match text {
        Text::At(range) => Str::Bytes(at(range)),
        Text::Scratch => Str::Bytes(scratch),
        Text::Int(n) => Str::Int(*n),
    };
    let bytes = |blob: &Text, scratch: &'a [u8]| match blob {
        Text::At(range) => at(range),
        Text::Scratch => scratch,
        // A number is too short for any compact encoding; the caller's decoder reports that.
        Text::Int(_) => &[],
    };
    match part {
        FoundPart::Element(element) => Part::Element(text(element, first)),
        FoundPart::Blob(blob) => Part::Blob(bytes(blob, first)),
        FoundPart::Node(id, pack) => Part::Node(text(id, first), bytes(pack, second)),
        FoundPart::Stream(info) => Part::Stream(*info),
        FoundPart::Group(name, last, read) => Part::Group(text(name, first), *last, *read),
        FoundPart::Pending(id, at, count) => Part::Pending(*id, *at, *count),
        FoundPart::Consumer(name, seen, active) => Part::Consumer(text(name, first), *seen, *active),
        FoundPart::ConsumerPending(id) => Part::ConsumerPending(*id),
        FoundPart::Released(id) => Part::Released(*id),
        FoundPart::ProducerLimits(limits) => Part::ProducerLimits(*limits),
        FoundPart::Producer(name) => Part::Producer(text(name, first)),
        FoundPart::Produced(name, id) => Part::Produced(text(name, first), *id),
        FoundPart::ProducerCounts(counts) => Part::ProducerCounts(*counts),
        FoundPart::Pair(field, value) => Part::Pair(text(field, first), text(value, second)),
        FoundPart::Expiring(field, value, expiry) => {
            Part::Expiring(text(field, first), text(value, second), *expiry)
        }
        FoundPart::ModuleType(kind) => Part::ModuleType(*kind),
        FoundPart::Module(value) => Part::Module(match value {
            ModuleValue::Integer(n) => ModuleValue::Integer(*n),
            ModuleValue::Double(x) => ModuleValue::Double(*x),
            ModuleValue::String(string) => ModuleValue::String(text(string, first)),
        }),
        FoundPart::Scored(member, score) => Part::Scored(text(member, first), *score),
    }
}

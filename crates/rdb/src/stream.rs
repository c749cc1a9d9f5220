//! Decodes streams: nodes, metadata, then consumer groups.
//!
//! ```text
//! nodes │ (id │ listpack) ...
//! entries │ last │ [first │ highest deleted │ added]                        (in brackets: since version 2)
//! groups │ (name │ last │ [read] │ pending │ (id │ time │ count) ...
//!           consumers │ (name │ seen │ [active] │ pending │ id ...) ...        (active: since version 3)
//!           [released │ id ...]) ...                                        (since version 5)
//! [seconds │ size │ producers │ (name │ ids │ (id │ entry) ...) ... │ added │ duplicates]   (since version 4)
//! ```
//! Ids of pending entries have 16 bytes, others are two numbers. Times have 8 bytes.

use crate::cursor::{Cursor, Stop};
use crate::parts::{FoundPart, Step};
use crate::string;

/// Metadata of a stream. Ids are pairs of milliseconds and sequence number.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StreamInfo {
    /// Number of entries.
    pub len: u64,
    /// The last generated id.
    pub last: (u64, u64),
    /// Since version 2 of the encoding.
    pub past: Option<StreamPast>,
}

/// Metadata that the encoding has since version 2.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StreamPast {
    /// Id of the first entry.
    pub first: (u64, u64),
    /// Largest id that was deleted.
    pub max_deleted: (u64, u64),
    /// Number of entries ever added.
    pub added: u64,
}

/// How long a stream keeps the ids of its idempotent producers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProducerLimits {
    /// `IDMP-DURATION`
    pub seconds: u64,
    /// `IDMP-MAXSIZE`
    pub ids: u64,
}

/// How many idempotent entries a stream has received.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProducerCounts {
    /// Those that were added.
    pub added: u64,
    /// Those that were not, because their id was known.
    pub duplicates: u64,
}

/// Position of the decoder within a stream.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct StreamParts {
    version: u8,
    next: Next,
    /// Groups, consumers and producers that follow the current one.
    groups: u64,
    consumers: u64,
    producers: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Next {
    Begin,
    Nodes(u64),
    Info,
    Groups,
    Group,
    GroupPendingCount,
    GroupPending(u64),
    Consumers,
    Consumer,
    ConsumerPendingCount,
    ConsumerPending(u64),
    ReleasedCount,
    Released(u64),
    ProducerLimits,
    Producer,
    ProducedCount,
    Produced(u64),
    ProducerCounts,
    End,
}

impl StreamParts {
    pub(crate) const fn of_version(version: u8) -> StreamParts {
        StreamParts { version, next: Next::Begin, groups: 0, consumers: 0, producers: 0 }
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.next == Next::End
    }

    /// What follows a consumer, or an empty list of consumers.
    fn after_consumer(&self) -> Next {
        match self.consumers {
            0 if self.version >= 5 => Next::ReleasedCount,
            0 => self.after_group(),
            _ => Next::Consumer,
        }
    }

    fn after_group(&self) -> Next {
        match self.groups {
            0 if self.version >= 4 => Next::ProducerLimits,
            0 => Next::End,
            _ => Next::Group,
        }
    }

    fn after_producer(&self) -> Next {
        if self.producers == 0 { Next::ProducerCounts } else { Next::Producer }
    }

    pub(crate) fn step(
        &mut self,
        cur: &mut Cursor<'_>,
        (first, second): (&mut Vec<u8>, &mut Vec<u8>),
    ) -> Result<Step, Stop> {
        // `self` must not change before the last read succeeds, because the step may be repeated.
        let part = match self.next {
            Next::Begin => {
                let nodes = cur.number()?;
                self.next = if nodes == 0 { Next::Info } else { Next::Nodes(nodes) };
                return Ok(Step::Nothing);
            }
            Next::Nodes(left) => {
                let part = FoundPart::Node(string::get(cur, first)?, string::get(cur, second)?);
                self.next = if left == 1 { Next::Info } else { Next::Nodes(left - 1) };
                part
            }
            Next::Info => {
                let (len, last) = (cur.number()?, id(cur)?);
                let past = match self.version {
                    1 => None,
                    _ => Some(StreamPast { first: id(cur)?, max_deleted: id(cur)?, added: cur.number()? }),
                };
                self.next = Next::Groups;
                FoundPart::Stream(StreamInfo { len, last, past })
            }
            Next::Groups => {
                self.groups = cur.number()?;
                self.next = self.after_group();
                return Ok(Step::Nothing);
            }
            Next::Group => {
                let (name, last) = (string::get(cur, first)?, id(cur)?);
                let read = if self.version >= 2 { cur.number()? as i64 } else { -1 };
                self.groups -= 1;
                self.next = Next::GroupPendingCount;
                FoundPart::Group(name, last, read)
            }
            Next::GroupPendingCount => {
                let count = cur.number()?;
                self.next = if count == 0 { Next::Consumers } else { Next::GroupPending(count) };
                return Ok(Step::Nothing);
            }
            Next::GroupPending(left) => {
                let part = FoundPart::Pending(cur.array()?, i64::from_le_bytes(cur.array()?), cur.number()?);
                self.next = if left == 1 { Next::Consumers } else { Next::GroupPending(left - 1) };
                part
            }
            Next::Consumers => {
                self.consumers = cur.number()?;
                self.next = self.after_consumer();
                return Ok(Step::Nothing);
            }
            Next::Consumer => {
                let (name, seen) = (string::get(cur, first)?, i64::from_le_bytes(cur.array()?));
                let active = if self.version >= 3 { i64::from_le_bytes(cur.array()?) } else { seen };
                self.consumers -= 1;
                self.next = Next::ConsumerPendingCount;
                FoundPart::Consumer(name, seen, active)
            }
            Next::ConsumerPendingCount => {
                let count = cur.number()?;
                self.next = if count == 0 { self.after_consumer() } else { Next::ConsumerPending(count) };
                return Ok(Step::Nothing);
            }
            Next::ConsumerPending(left) => {
                let part = FoundPart::ConsumerPending(cur.array()?);
                self.next = if left == 1 { self.after_consumer() } else { Next::ConsumerPending(left - 1) };
                part
            }
            Next::ReleasedCount => {
                let count = cur.number()?;
                self.next = if count == 0 { self.after_group() } else { Next::Released(count) };
                return Ok(Step::Nothing);
            }
            Next::Released(left) => {
                let part = FoundPart::Released(cur.array()?);
                self.next = if left == 1 { self.after_group() } else { Next::Released(left - 1) };
                part
            }
            Next::ProducerLimits => {
                let limits = ProducerLimits { seconds: cur.number()?, ids: cur.number()? };
                self.producers = cur.number()?;
                self.next = self.after_producer();
                FoundPart::ProducerLimits(limits)
            }
            Next::Producer => {
                let part = FoundPart::Producer(string::get(cur, first)?);
                self.producers -= 1;
                self.next = Next::ProducedCount;
                part
            }
            Next::ProducedCount => {
                let count = cur.number()?;
                self.next = if count == 0 { self.after_producer() } else { Next::Produced(count) };
                return Ok(Step::Nothing);
            }
            Next::Produced(left) => {
                let part = FoundPart::Produced(string::get(cur, first)?, id(cur)?);
                self.next = if left == 1 { self.after_producer() } else { Next::Produced(left - 1) };
                part
            }
            Next::ProducerCounts => {
                let counts = ProducerCounts { added: cur.number()?, duplicates: cur.number()? };
                self.next = Next::End;
                FoundPart::ProducerCounts(counts)
            }
            Next::End => return Ok(Step::End),
        };
        Ok(Step::Part(part))
    }
}

fn id(cur: &mut Cursor<'_>) -> Result<(u64, u64), Stop> {
    Ok((cur.number()?, cur.number()?))
}

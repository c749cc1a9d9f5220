//! Logs changes to consumer groups: owners of entries, progress of groups, new consumers. The logged commands
//! are idempotent.

use super::IdText;
use crate::Ctx;
use tanist_keyspace::collections::StreamId;

/// An entry that was delivered to a consumer, or whose removal from the pending list is logged.
pub(super) struct ClaimedEntry {
    pub(super) id: StreamId,
    /// The owner; `None` if it is the consumer that the command names.
    pub(super) owner: Option<Box<[u8]>>,
    /// Delivery time in Unix milliseconds.
    pub(super) at: u64,
    /// Delivery count.
    pub(super) count: u64,
    /// The group's last delivered id at that time.
    pub(super) last: StreamId,
}

/// Logs an `XCLAIM` for each entry.
pub(super) fn log_claims(
    ctx: &mut Ctx<'_>,
    (key, group, consumer): (&[u8], &[u8], &[u8]),
    claims: &[ClaimedEntry],
) {
    for claim in claims {
        let (mut at, mut count) = (itoa::Buffer::new(), itoa::Buffer::new());
        ctx.effect(&[
            b"XCLAIM",
            key,
            group,
            claim.owner.as_deref().unwrap_or(consumer),
            b"0",
            IdText::new(claim.id).as_bytes(),
            b"TIME",
            at.format(claim.at).as_bytes(),
            b"RETRYCOUNT",
            count.format(claim.count).as_bytes(),
            b"FORCE",
            b"JUSTID",
            b"LASTID",
            IdText::new(claim.last).as_bytes(),
        ]);
    }
}

/// Logs the progress of a group: its last delivered id and, if known, its number of entries read.
pub(super) fn log_group(ctx: &mut Ctx<'_>, key: &[u8], group: &[u8], (last, read): (StreamId, Option<u64>)) {
    let (last, mut digits) = (IdText::new(last), itoa::Buffer::new());
    let read = read.map_or("-1", |read| digits.format(read));
    ctx.effect(&[b"XGROUP", b"SETID", key, group, last.as_bytes(), b"ENTRIESREAD", read.as_bytes()]);
}

/// Logs the creation of a consumer.
pub(super) fn log_consumer(ctx: &mut Ctx<'_>, key: &[u8], group: &[u8], consumer: &[u8]) {
    ctx.effect(&[b"XGROUP", b"CREATECONSUMER", key, group, consumer]);
}

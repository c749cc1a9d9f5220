//! `XCLAIM` and `XAUTOCLAIM`: take over pending entries from another consumer.

use super::claim_options::{min_idle, parse_options};
use super::effects::{ClaimedEntry, log_claims, log_consumer, log_group};
use super::id::{parse_end, parse_strict};
use super::{CONSUMER, GROUP, group_missing_at, millis, reply_entry, reply_id};
use crate::prelude::*;
use tanist_keyspace::collections::{Delivery, Group, GroupMut, Stream, StreamEntry, StreamId, StreamMeta};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("xclaim", -6, Family::Stream, xclaim, &[WRITE, FAST])
        .keys(&[KeySpec::UPDATE])
        .about(
            "Takes over pending entries of other consumers.",
            "O(log P + log N) per id, for P pending entries and a stream of N",
        )
        .tips(NONDETERMINISTIC)
        .args(&[
            KEY,
            GROUP,
            CONSUMER,
            Arg::string("min-idle-time"),
            Arg::string("id").multiple(),
            Arg::integer("ms").option("IDLE"),
            Arg::new("unix-time-milliseconds", "unix-time").option("TIME"),
            Arg::integer("count").option("RETRYCOUNT"),
            Arg::flag("FORCE"),
            Arg::flag("JUSTID"),
            Arg::string("lastid").option("LASTID"),
        ]),
    TableEntry::new("xautoclaim", -6, Family::Stream, xautoclaim, &[WRITE, FAST])
        .keys(&[KeySpec::DELETE])
        .since("6.2.0")
        .about(
            "Takes over pending entries that have been idle for a given time.",
            "O(1) to find the group, then at most ten pending entries per COUNT, each found in \
             logarithmic time",
        )
        .tips(NONDETERMINISTIC)
        .args(&[
            KEY,
            GROUP,
            CONSUMER,
            Arg::string("min-idle-time"),
            Arg::string("start"),
            COUNT,
            Arg::flag("JUSTID"),
        ])
        .history(&[("7.0.0", "Returns the deleted entries that it removed from the pending list.")]),
];

/// Default `COUNT` of `XAUTOCLAIM`.
const DEFAULT_COUNT: u64 = 100;
/// `XAUTOCLAIM` scans up to this many entries for each entry to claim.
const SCANNED_PER_CLAIM: u64 = 10;
/// Maximum `COUNT` of `XAUTOCLAIM`.
const MAX_COUNT: i64 = i64::MAX / 16;

/// Which entries are claimed, and how.
struct ClaimRule {
    /// Index of the new owner.
    owner: usize,
    now: u64,
    /// Minimum idle time in milliseconds; entries delivered more recently are skipped.
    min_idle: i64,
    /// New delivery time in Unix milliseconds.
    at: u64,
    /// New delivery count; `None` increments it.
    count: Option<u64>,
    /// Also claim entries that are not pending.
    force: bool,
    just_id: bool,
}

impl ClaimRule {
    /// Claims an entry if allowed and writes it to the reply. Returns its delivery; `None` if it was skipped.
    fn claim(&self, entry: &StreamEntry<'_>, group: &mut Group, reply: &mut Reply<'_>) -> Option<Delivery> {
        let id = entry.id;
        let before = match group.delivery(id) {
            Some(delivery) if self.idle(delivery) < self.min_idle => return None,
            Some(delivery) => delivery.count,
            None if self.force => 1,
            None => return None,
        };
        let count = self.count.unwrap_or(if self.just_id { before } else { StreamMeta::next_count(before) });
        group.deliver(id, self.owner, self.at, count);
        group.at_mut(self.owner).active = Some(self.now);
        if self.just_id {
            reply_id(reply, id);
        } else {
            reply_entry(reply, entry);
        }
        group.delivery(id)
    }

    fn idle(&self, delivery: Delivery) -> i64 {
        // Without a minimum, delivery times in the future are accepted too.
        match delivery.owner() {
            None => i64::MAX,
            Some(_) if self.min_idle == 0 => 0,
            Some(_) => self.now.wrapping_sub(delivery.at) as i64,
        }
    }
}

/// Changes to a group by one command, to be reported and logged.
#[derive(Default)]
struct Claimed {
    claims: Vec<ClaimedEntry>,
    /// Released entries that were deleted from the stream, and are no longer pending.
    dropped: Vec<StreamId>,
    /// The new owner was created.
    new_consumer: bool,
    /// The group's last delivered id has changed.
    last_changed: bool,
    last: StreamId,
    read: Option<u64>,
}

/// Finds or creates a consumer and updates the time it was last seen. Returns its index.
fn consumer(group: &mut Group, name: &[u8], now: u64, changes: &mut Claimed) -> usize {
    let owner = group.consumer_index(name).unwrap_or_else(|| {
        changes.new_consumer = true;
        group.add_consumer(name, now)
    });
    group.at_mut(owner).seen = now;
    owner
}

/// Removes a deleted entry from the pending list.
fn remove_deleted(group: &mut GroupMut<'_>, id: StreamId, changes: &mut Claimed) -> bool {
    let Some(delivery) = group.delivery(id) else { return false };
    group.acknowledge(id);
    let Some(owner) = delivery.owner().map(|owner| group.at(owner).name.clone()) else {
        changes.dropped.push(id);
        return true;
    };
    changes.claims.push(ClaimedEntry {
        id,
        owner: Some(owner),
        at: delivery.at,
        count: delivery.count,
        last: group.last,
    });
    true
}

/// What to log for a claimed entry.
fn logged_claim(group: &Group, id: StreamId, delivery: Delivery) -> ClaimedEntry {
    ClaimedEntry { id, owner: None, at: delivery.at, count: delivery.count, last: group.last }
}

/// Publishes the events and logs the changes.
fn report(ctx: &mut Ctx<'_>, args: Args<'_, '_>, changes: &Claimed) {
    let (key, group, consumer) = (args.at(1), args.at(2), args.at(3));
    if changes.new_consumer {
        ctx.event(b't', "xgroup-createconsumer", key);
        if !changes.claims.iter().any(|claim| claim.owner.is_none()) {
            log_consumer(ctx, key, group, consumer);
        }
    }
    log_claims(ctx, (key, group, consumer), &changes.claims);
    super::references::log_ids(ctx, &[b"XACK", key, group], &changes.dropped);
    if changes.last_changed && changes.claims.is_empty() {
        log_group(ctx, key, group, (changes.last, changes.read));
    }
    ctx.changed_groups(
        key,
        (changes.claims.len() + changes.dropped.len()) as u64
            + u64::from(changes.new_consumer)
            + u64::from(changes.last_changed),
    );
    ctx.no_effect();
}

/// Checks that the key and the group exist.
fn check_group(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let hash = ctx.hash(args, 1);
    let exists = ctx.edit::<Stream, _>(args.at(1), hash, Missing::Leave, |stream, _| {
        stream.groups().contains_key(args.at(2))
    });
    match exists {
        // Counts as a miss and publishes the `keymiss` event.
        Ok(None) => ctx.read(args.at(1), hash, |_, _| ()),
        // A key of another type also counts as a hit.
        _ => ctx.count_hit(),
    }
    match exists? {
        Some(exists) if exists.result => Ok(()),
        _ => Err(group_missing_at(args.at(1), args.at(2), "")),
    }
}

/// `XCLAIM key group consumer min-idle-time id [id ...] [IDLE ms] [TIME unix-time-ms] [RETRYCOUNT count] [FORCE]
/// [JUSTID] [LASTID id]`
fn xclaim(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    check_group(ctx, args)?;
    let min_idle = min_idle(args.at(4), "XCLAIM")?;
    let now = millis(ctx);
    // Accept the primary's timestamps; do not check them against this node's clock.
    let o = parse_options(args, now, if ctx.caller.replays() { u64::MAX } else { now })?;
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let changes = ctx.edit_replying::<Stream, _>(key, hash, Missing::Leave, |stream, _, reply| {
        let mut changes = Claimed::default();
        let Some((stream, ref mut group)) = stream.view_and_group(args.at(2)) else { return Ok(changes) };
        if o.last > group.last {
            group.last = o.last;
            changes.last_changed = true;
        }
        let owner = consumer(group, args.at(3), now, &mut changes);
        let claim_options =
            ClaimRule { owner, now, min_idle, at: o.at, count: o.count, force: o.force, just_id: o.just_id };
        let mark = reply.deferred();
        let mut claimed = 0;
        for at in 5..o.end {
            let id = parse_strict(args.at(at), 0)?;
            let Some(entry) = stream.range(id, id).next() else {
                remove_deleted(group, id, &mut changes);
                continue;
            };
            if let Some(delivery) = claim_options.claim(&entry, group, reply) {
                changes.claims.push(logged_claim(group, id, delivery));
                claimed += 1;
            }
        }
        reply.finish_array(mark, claimed);
        (changes.last, changes.read) = (group.last, group.entries_read);
        Ok::<_, Error>(changes)
    })?;
    let Some(changes) = changes else { return Err(group_missing_at(key, args.at(2), "")) };
    report(ctx, args, &changes.result?);
    Ok(())
}

/// `XAUTOCLAIM key group consumer min-idle-time start [COUNT count] [JUSTID]`
fn xautoclaim(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let min_idle = min_idle(args.at(4), "XAUTOCLAIM")?;
    let start = match parse_end(args.at(5), 0)? {
        (id, true) => id.next().ok_or(Error::fixed("ERR invalid start ID for the interval"))?,
        (id, false) => id,
    };
    let (mut count, mut just_id) = (DEFAULT_COUNT, false);
    let mut i = 6;
    while let Some(word) = args.get(i) {
        if word.eq_ignore_ascii_case(b"COUNT") && i + 1 < args.len() {
            let n = parse_int(args.at(i + 1)).ok().filter(|n| (1..=MAX_COUNT).contains(n));
            count = n.ok_or(Error::fixed("ERR COUNT must be > 0"))? as u64;
            i += 1;
        } else if word.eq_ignore_ascii_case(b"JUSTID") {
            just_id = true;
        } else {
            return Err(Error::SYNTAX);
        }
        i += 1;
    }
    check_group(ctx, args)?;
    let now = millis(ctx);
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let changes = ctx.edit_replying::<Stream, _>(key, hash, Missing::Leave, |stream, _, reply| {
        let mut changes = Claimed::default();
        let Some((stream, ref mut group)) = stream.view_and_group(args.at(2)) else { return changes };
        let owner = consumer(group, args.at(3), now, &mut changes);
        let claim_options = ClaimRule { owner, now, min_idle, at: now, count: None, force: false, just_id };
        // The cursor comes first in the reply, but is known last.
        let mut entries = Vec::new();
        let mut rest = Reply::new(&mut entries, reply.proto());
        let mark = rest.deferred();
        let (mut claimed, mut scans_left, mut next, mut dropped) =
            (0, count * SCANNED_PER_CLAIM, Some(start), Vec::new());
        let next_pending =
            |group: &Group, from: Option<StreamId>| group.pending(from?..).next().map(|(id, ..)| id);
        while scans_left > 0 && claimed as u64 + (dropped.len() as u64) < count {
            let Some(id) = next_pending(group, next) else { break };
            scans_left -= 1;
            next = id.next();
            let Some(entry) = stream.range(id, id).next() else {
                remove_deleted(group, id, &mut changes);
                dropped.push(id);
                continue;
            };
            if let Some(delivery) = claim_options.claim(&entry, group, &mut rest) {
                changes.claims.push(logged_claim(group, id, delivery));
                claimed += 1;
            }
        }
        rest.finish_array(mark, claimed);
        reply.array(3);
        reply_id(reply, next_pending(group, next).unwrap_or(StreamId::MIN));
        reply.raw(&entries);
        reply.array(dropped.len());
        for id in dropped {
            reply_id(reply, id);
        }
        (changes.last, changes.read) = (group.last, group.entries_read);
        changes
    })?;
    let Some(changes) = changes else { return Err(group_missing_at(key, args.at(2), "")) };
    report(ctx, args, &changes.result);
    Ok(())
}

//! Deletions that also consider the consumer groups: `XDELEX`, `XACKDEL`, and trimming with `DELREF` or `ACKED`.
//!
//! They are logged as `XTRIM`, `XDEL` and `XACK`, which all replicas have.

use super::id::parse_strict;
use super::{GROUP, IDS, IdText, REFERENCES};
use crate::prelude::*;
use std::collections::BTreeMap;
use std::ops::Range;
use tanist_keyspace::collections::{Spared, Stream, StreamId, Trim, TrimLimits};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("xdelex", -5, Family::Stream, xdelex, &[WRITE, FAST])
        .keys(&[KeySpec::DELETE])
        .since("8.2.0")
        .about("Deletes entries from a stream, with regard to its consumer groups.", COMPLEXITY)
        .args(&[KEY, REFERENCES, IDS]),
    TableEntry::new("xackdel", -6, Family::Stream, xackdel, &[WRITE, FAST])
        .keys(&[KeySpec::new(KeyAccess::ReadWrite, &["update", "delete"])])
        .since("8.2.0")
        .about("Acknowledges pending entries and deletes them from the stream.", COMPLEXITY)
        .args(&[KEY, GROUP, REFERENCES, IDS]),
];

const COMPLEXITY: &str = "O(log N + G log P) per id, for N entries and G groups with P pending ones";

/// What a deletion does about the groups that have an entry pending, or have not read it yet.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum References {
    /// `KEEPREF`: the entry is deleted, and stays pending.
    Keep,
    /// `DELREF`: the entry is deleted, and no longer pending.
    Delete,
    /// `ACKED`: the entry is not deleted.
    Respect,
}

impl References {
    pub(super) fn of_option(word: &[u8]) -> Option<References> {
        keyword(
            word,
            [("KEEPREF", References::Keep), ("DELREF", References::Delete), ("ACKED", References::Respect)],
        )
        .ok()
    }
}

/// The result for one id.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Fate {
    Missing = -1,
    Deleted = 1,
    Referenced = 2,
}

/// What a command has removed from a stream.
#[derive(Default)]
pub(super) struct Removal {
    /// Number of entries removed from the beginning, and the length after that.
    trimmed: (u64, u64),
    deleted: Vec<StreamId>,
    acknowledged: BTreeMap<Box<[u8]>, Vec<StreamId>>,
}

fn is_referenced(stream: &Stream, id: StreamId) -> bool {
    stream.groups().values().any(|group| group.last < id || group.delivery(id).is_some())
}

impl Removal {
    /// Trims a stream. Only `KEEPREF` can be limited to whole nodes.
    pub(super) fn by_trimming(
        stream: &mut Stream,
        trim: Trim,
        limits: TrimLimits,
        references: References,
    ) -> Removal {
        let (mut removal, len) = (Removal::default(), stream.meta().len);
        if references == References::Keep {
            removal.trimmed = (stream.trim(trim, limits), stream.meta().len);
            return removal;
        }
        let spared = if references == References::Respect { Spared::Referenced } else { Spared::None };
        let ids = stream.removable(trim, limits.entries, spared);
        let first = stream.iter().zip(&ids).take_while(|(entry, id)| entry.id == **id).count();
        let exactly = TrimLimits { whole_nodes: false, entries: 0 };
        // Nodes must stay or go as in Redis, because later trims depend on them.
        let (head, min) = match trim {
            Trim::MaxLen(_) => (Trim::MaxLen(len - first as u64), None),
            Trim::MinId(min) => {
                (Trim::MinId(stream.iter().nth(first).map_or(min, |next| next.id.min(min))), Some(min))
            }
        };
        removal.trimmed = (stream.trim(head, exactly), stream.meta().len);
        removal.deleted = ids[first..].iter().copied().filter(|id| stream.delete_below(*id, min)).collect();
        if references == References::Delete {
            ids.iter().for_each(|id| removal.acknowledge_everywhere(stream, *id));
        }
        removal
    }

    /// Returns the number of removed entries.
    pub(super) fn entries(&self) -> u64 {
        self.trimmed.0 + self.deleted.len() as u64
    }

    fn delete(&mut self, stream: &mut Stream, id: StreamId) -> bool {
        let existed = stream.delete(id);
        if existed {
            self.deleted.push(id);
            if id == stream.meta().first {
                stream.renew_first();
            }
        }
        existed
    }

    fn acknowledge_everywhere(&mut self, stream: &mut Stream, id: StreamId) {
        stream.groups_mut().change_each(|name, group| {
            if group.acknowledge(id) {
                self.acknowledged.entry(name.into()).or_default().push(id);
            }
        });
    }

    fn remove(&mut self, stream: &mut Stream, id: StreamId, references: References) -> Fate {
        match references {
            References::Respect if is_referenced(stream, id) => return Fate::Referenced,
            References::Delete => self.acknowledge_everywhere(stream, id),
            References::Keep | References::Respect => {}
        }
        if self.delete(stream, id) { Fate::Deleted } else { Fate::Missing }
    }

    /// Logs the changes, and publishes `event` if entries were removed.
    pub(super) fn report(&self, ctx: &mut Ctx<'_>, key: &[u8], event: &str) {
        if self.entries() > 0 {
            ctx.changed(key);
            ctx.event(b't', event, key);
        }
        if let (1.., len) = self.trimmed {
            ctx.effect(&[b"XTRIM", key, b"MAXLEN", itoa::Buffer::new().format(len).as_bytes()]);
        }
        log_ids(ctx, &[b"XDEL", key], &self.deleted);
        for (group, ids) in &self.acknowledged {
            ctx.changed_groups(key, ids.len() as u64);
            log_ids(ctx, &[b"XACK", key, group], ids);
        }
    }
}

/// Logs a command that ends with these ids, if there are any.
pub(super) fn log_ids(ctx: &mut Ctx<'_>, head: &[&[u8]], ids: &[StreamId]) {
    if !ids.is_empty() {
        let texts: Vec<IdText> = ids.iter().copied().map(IdText::new).collect();
        ctx.effect(&Vec::from_iter(head.iter().copied().chain(texts.iter().map(IdText::as_bytes))));
    }
}

/// Parses the options from argument `at` on. Returns also the indexes of the ids.
fn parse(args: Args<'_, '_>, mut at: usize) -> Result<(References, Range<usize>), Error> {
    let (mut references, mut ids) = (None, None);
    while let Some(word) = args.get(at) {
        at += 1;
        if let Some(found) = References::of_option(word).filter(|_| references.is_none()) {
            references = Some(found);
        } else if let Some(count) = args.get(at).filter(|_| word.eq_ignore_ascii_case(b"IDS")) {
            let count = parse_size(count).filter(|count| *count > 0);
            let count = count.ok_or(Error::fixed("ERR Number of IDs must be a positive integer"))?;
            if count >= args.len() - at {
                return Err(Error::fixed("ERR The `numids` parameter must match the number of arguments"));
            }
            ids = Some(at + 1..at + 1 + count);
            at += 1 + count;
        } else {
            return Err(Error::SYNTAX);
        }
    }
    Ok((references.unwrap_or(References::Keep), ids.ok_or(Error::fixed("ERR IDS option is required"))?))
}

/// `XDELEX key [KEEPREF | DELREF | ACKED] IDS numids id [id ...]`
fn xdelex(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.lookup(args.at(1), ctx.hash(args, 1)).map(typed::<Stream>).transpose()?;
    remove_each(ctx, args, None)
}

/// `XACKDEL key group [KEEPREF | DELREF | ACKED] IDS numids id [id ...]`
fn xackdel(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.view::<Stream, _>(args, 1, |_, _| ())?;
    remove_each(ctx, args, Some(args.at(2)))
}

/// With a group, only its pending entries are removed, after they are acknowledged there.
fn remove_each(ctx: &mut Ctx<'_>, args: Args<'_, '_>, group: Option<&[u8]>) -> Outcome {
    let (references, positions) = parse(args, 2 + usize::from(group.is_some()))?;
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let (mut removal, mut fates) = (Removal::default(), vec![Fate::Missing; positions.len()]);
    let edited = ctx.edit::<Stream, _>(key, hash, Missing::Leave, |stream, _| {
        if group.is_some_and(|name| !stream.groups().contains_key(name)) {
            return Ok(());
        }
        let ids = positions.map(|at| parse_strict(args.at(at), 0)).collect::<Result<Vec<_>, _>>()?;
        for (id, fate) in ids.into_iter().zip(&mut fates) {
            let Some(name) = group else {
                *fate = removal.remove(stream, id, references);
                continue;
            };
            if stream.groups_mut().get_mut(name).is_some_and(|mut group| group.acknowledge(id)) {
                removal.acknowledged.entry(name.into()).or_default().push(id);
                let is_referenced = removal.remove(stream, id, references) == Fate::Referenced;
                *fate = if is_referenced { Fate::Referenced } else { Fate::Deleted };
            }
        }
        Ok::<_, Error>(())
    })?;
    edited.map_or(Ok(()), |edited| edited.result)?;
    removal.report(ctx, key, "xdel");
    let mut reply = ctx.reply();
    reply.array(fates.len());
    fates.into_iter().for_each(|fate| reply.int(fate as i64));
    Ok(())
}

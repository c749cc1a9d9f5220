//! Encodes and decodes streams in snapshots and `DUMP` payloads, and computes their digests.

use super::{Malformed, UNEXPECTED, pack};
use crate::values::digest::Digest;
use std::collections::BTreeMap;
use tanist_keyspace::collections::{
    Collection, Consumer, Group, IdWindow, Listpack, Producers, Stream, StreamExtras, StreamId, StreamMeta,
    stream_node_entries,
};
use tanist_rdb::{Encoder, Part, RdbVersion, Str, StreamInfo, TypeCode};

/// Returns the oldest encoding that has all of the stream, or else the newest one of this version.
pub(super) fn kind(stream: &Stream, version: RdbVersion) -> TypeCode {
    let mut consumers = stream.groups().values().flat_map(|group| group.consumers());
    match stream.extras() {
        StreamExtras::Releases if version.has(TypeCode::STREAM_LISTPACKS_5) => TypeCode::STREAM_LISTPACKS_5,
        _ if stream.producers().is_some() && version.has(TypeCode::STREAM_LISTPACKS_4) => {
            TypeCode::STREAM_LISTPACKS_4
        }
        _ if version >= RdbVersion::V11
            && consumers.any(|consumer| consumer.active != Some(consumer.seen)) =>
        {
            TypeCode::STREAM_LISTPACKS_3
        }
        _ => TypeCode::STREAM_LISTPACKS_2,
    }
}

pub(super) fn encode(stream: &Stream, kind: TypeCode, to: &mut Encoder<'_>) {
    to.number(stored_nodes(stream) as u64);
    for (base, pack) in stream.nodes() {
        put_node(base, pack, to);
    }
    put_rest(stream, kind, to);
}

/// Appends the `DUMP` payload of an empty stream with the groups and producers of `stream`. If `stream` is empty too, the payload has
/// its ids and counters; otherwise entries with any id can be added.
pub(super) fn dump_without_entries(stream: &Stream, version: RdbVersion, out: &mut Vec<u8>) {
    let kind = kind(stream, version);
    let meta = if stream.is_empty() { stream.meta() } else { StreamMeta::default() };
    tanist_rdb::dump(kind, false, out, |to| {
        to.number(0);
        put_meta(meta, to);
        put_groups(stream, kind, to);
    });
}

/// A trim can leave a node without entries, on which Redis 8.8 would stop.
fn is_stored(base: StreamId, pack: &Listpack) -> bool {
    stream_node_entries(base, pack).next().is_some()
}

/// Returns the number of nodes that [`put_node`] writes.
pub(super) fn stored_nodes(stream: &Stream) -> usize {
    stream.nodes().filter(|(base, pack)| is_stored(*base, pack)).count()
}

pub(super) fn put_node(base: StreamId, pack: &Listpack, to: &mut Encoder<'_>) {
    if is_stored(base, pack) {
        to.bytes(&base.to_bytes());
        super::put_pack(pack, to);
    }
}

/// Encodes what follows the nodes.
pub(super) fn put_rest(stream: &Stream, kind: TypeCode, to: &mut Encoder<'_>) {
    put_meta(stream.meta(), to);
    put_groups(stream, kind, to);
}

fn put_meta(meta: StreamMeta, to: &mut Encoder<'_>) {
    to.number(meta.len);
    for id in [meta.last, meta.first, meta.max_deleted] {
        put_id(id, to);
    }
    to.number(meta.added);
}

fn put_groups(stream: &Stream, kind: TypeCode, to: &mut Encoder<'_>) {
    to.number(stream.groups().len() as u64);
    for (name, group) in stream.groups() {
        to.bytes(name);
        encode_group(group, kind, to);
    }
    if kind.since() >= RdbVersion::V13 {
        put_producers(stream.producers().unwrap_or(&Producers::new(IdWindow::DEFAULT)), to);
    }
}

fn put_producers(producers: &Producers, to: &mut Encoder<'_>) {
    let IdWindow { seconds, ids } = producers.window();
    [seconds.into(), ids.into(), producers.iter().len() as u64]
        .into_iter()
        .for_each(|number| to.number(number));
    for (name, ids) in producers.iter() {
        to.bytes(name);
        to.number(ids.len() as u64);
        for (id, entry) in ids {
            to.bytes(id);
            put_id(entry, to);
        }
    }
    to.number(producers.added);
    to.number(producers.duplicates);
}

fn put_id(id: StreamId, to: &mut Encoder<'_>) {
    to.number(id.ms);
    to.number(id.seq);
}

fn encode_group(group: &Group, kind: TypeCode, to: &mut Encoder<'_>) {
    put_id(group.last, to);
    to.number(group.entries_read.unwrap_or(u64::MAX));
    to.number(group.pending_len() as u64);
    for (id, delivery, _) in group.pending(..) {
        to.raw(&id.to_bytes());
        to.raw(&delivery.at.to_le_bytes());
        to.number(delivery.count);
    }
    // In the older encodings each pending entry has a consumer, so the released ones go to one with an empty name.
    let has_releases = kind == TypeCode::STREAM_LISTPACKS_5;
    let orphans: Vec<StreamId> = group.released().filter(|_| !has_releases).collect();
    let added = (!orphans.is_empty() && group.consumer_index(b"").is_none()).then(Consumer::default);
    to.number((group.consumers().len() + added.iter().len()) as u64);
    for consumer in added.iter().chain(group.consumers()) {
        to.bytes(&consumer.name);
        to.raw(&consumer.seen.to_le_bytes());
        if kind != TypeCode::STREAM_LISTPACKS_2 {
            to.raw(&consumer.active.unwrap_or(u64::MAX).to_le_bytes());
        }
        let adopted = if consumer.name.is_empty() { &orphans[..] } else { &[] };
        to.number((consumer.pending().len() + adopted.len()) as u64);
        consumer.pending().iter().chain(adopted).for_each(|id| to.raw(&id.to_bytes()));
    }
    if has_releases {
        to.number(group.released().len() as u64);
        group.released().for_each(|id| to.raw(&id.to_bytes()));
    }
}

/// Builds a stream from its decoded parts.
#[derive(Default, Debug)]
pub(super) struct StreamBuilder {
    stream: Stream,
    /// Version 1 of the format, which does not have the number of entries read by each group.
    is_version_1: bool,
    /// The group being decoded.
    group: Option<GroupBuilder>,
    /// Index of the consumer being decoded.
    consumer: Option<usize>,
    producers: Option<Producers>,
    /// The window that this node gives a stream without one.
    pub(super) own_window: Option<IdWindow>,
    /// Name of the producer being decoded.
    producer: Vec<u8>,
}

/// A consumer group being decoded.
#[derive(Debug)]
struct GroupBuilder {
    name: Box<[u8]>,
    group: Group,
    /// Delivery time and count of pending entries whose consumer is not decoded yet.
    unassigned: BTreeMap<StreamId, (u64, u64)>,
}

impl StreamBuilder {
    pub(super) fn push(&mut self, part: Part<'_>) -> Result<(), Malformed> {
        const BAD_GROUP: Malformed = Malformed("invalid consumer group");
        match part {
            Part::Node(Str::Bytes(id), bytes) => {
                let id =
                    id.try_into().map(StreamId::from_bytes).map_err(|_| Malformed("invalid stream node"))?;
                self.stream.push_untrusted(id, pack(bytes)?).ok_or(Malformed("invalid stream node"))
            }
            Part::Stream(info) => self.set_info(info),
            Part::Group(name, (ms, seq), read) => {
                self.end_group()?;
                let name = name.to_vec().into_boxed_slice();
                if self.stream.groups().contains_key(&name) {
                    return Err(Malformed("duplicate consumer group"));
                }
                let last = StreamId { ms, seq };
                let stored = u64::try_from(read).ok();
                let read = if self.is_version_1 { self.stream.view().read_up_to(last) } else { stored };
                let group = Group::new(last, read);
                self.group = Some(GroupBuilder { name, group, unassigned: BTreeMap::new() });
                Ok(())
            }
            Part::Pending(id, at, count) => {
                let unassigned = &mut self.group.as_mut().ok_or(BAD_GROUP)?.unassigned;
                let at = u64::try_from(at).unwrap_or(0);
                let old =
                    unassigned.insert(StreamId::from_bytes(id), (at, count.min(StreamMeta::MAX_COUNTER)));
                if old.is_some() { Err(BAD_GROUP) } else { Ok(()) }
            }
            Part::Consumer(name, seen, active) => {
                let group = &mut self.group.as_mut().ok_or(BAD_GROUP)?.group;
                let name = name.to_vec();
                if group.consumer_index(&name).is_some() {
                    return Err(Malformed("duplicate consumer"));
                }
                let index = group.add_consumer(&name, u64::try_from(seen).unwrap_or(0));
                group.at_mut(index).active = u64::try_from(active).ok();
                self.consumer = Some(index);
                Ok(())
            }
            Part::ConsumerPending(id) => {
                let (builder, index) =
                    (self.group.as_mut().ok_or(BAD_GROUP)?, self.consumer.ok_or(BAD_GROUP)?);
                let id = StreamId::from_bytes(id);
                let (at, count) = builder.unassigned.remove(&id).ok_or(BAD_GROUP)?;
                builder.group.deliver(id, index, at, count);
                Ok(())
            }
            Part::Released(id) => {
                let (builder, id) = (self.group.as_mut().ok_or(BAD_GROUP)?, StreamId::from_bytes(id));
                let (_, count) = builder.unassigned.remove(&id).ok_or(BAD_GROUP)?;
                builder.group.release(id, count);
                Ok(())
            }
            part => self.push_producers(part),
        }
    }

    fn push_producers(&mut self, part: Part<'_>) -> Result<(), Malformed> {
        match (part, &mut self.producers) {
            (Part::ProducerLimits(limits), None) => {
                let within =
                    |value: u64, max| u32::try_from(value).ok().filter(|value| (1..=max).contains(value));
                let window =
                    within(limits.seconds, IdWindow::MAX.seconds).zip(within(limits.ids, IdWindow::MAX.ids));
                let (seconds, ids) = window.ok_or(Malformed("invalid limits of idempotent ids"))?;
                self.producers = Some(Producers::new(IdWindow { seconds, ids }));
            }
            (Part::Producer(name), Some(_)) => self.producer = name.to_vec(),
            (Part::Produced(id, (ms, seq)), Some(producers)) => {
                producers.record(&self.producer, &id.to_vec(), StreamId { ms, seq }, 0);
            }
            (Part::ProducerCounts(counts), Some(producers)) => {
                [producers.added, producers.duplicates] =
                    [counts.added, counts.duplicates].map(|count| count.min(StreamMeta::MAX_COUNTER));
            }
            _ => return Err(UNEXPECTED),
        }
        Ok(())
    }

    fn set_info(&mut self, info: StreamInfo) -> Result<(), Malformed> {
        let id = |(ms, seq)| StreamId { ms, seq };
        self.stream.renew_first();
        if self.stream.meta().len != info.len || !self.stream.set_last(id(info.last)) {
            return Err(Malformed("wrong number or last id of stream entries"));
        }
        let meta = self.stream.about_mut();
        meta.added = info.len;
        self.is_version_1 = info.past.is_none();
        if let Some(past) = info.past {
            (meta.max_deleted, meta.added) = (id(past.max_deleted), past.added.min(StreamMeta::MAX_COUNTER));
        }
        Ok(())
    }

    fn end_group(&mut self) -> Result<(), Malformed> {
        self.consumer = None;
        let Some(GroupBuilder { name, group, unassigned }) = self.group.take() else { return Ok(()) };
        if !unassigned.is_empty() {
            return Err(Malformed("pending entry without a consumer"));
        }
        self.stream.groups_mut().get_or_insert(&name, group);
        Ok(())
    }

    pub(super) fn finish(mut self) -> Result<Stream, Malformed> {
        self.end_group()?;
        // Redis writes this part for every stream. The default is left out, unless this node would then use another window.
        let is_implied = |producers: &Producers| {
            *producers == Producers::new(IdWindow::DEFAULT) && self.own_window == Some(IdWindow::DEFAULT)
        };
        if let Some(producers) = self.producers.filter(|producers| !is_implied(producers)) {
            *self.stream.producers_mut(IdWindow::DEFAULT) = producers;
        }
        Ok(self.stream)
    }
}

pub(super) fn add_to_digest(digest: &mut Digest, stream: &Stream) {
    let (mut name, mut text) = (itoa::Buffer::new(), itoa::Buffer::new());
    for entry in stream.iter() {
        digest.mix(format!("{}.{}", entry.id.ms, entry.id.seq).as_bytes());
        for (field, value) in entry.fields() {
            digest.mix(field.as_bytes(&mut name));
            digest.mix(value.as_bytes(&mut text));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_1_groups_derive_entries_read_from_position() {
        let version_1 = StreamInfo { len: 0, last: (7, 0), past: None };
        let mut building = StreamBuilder::default();
        building.push(Part::Stream(version_1)).expect("a stream");
        for name in [&b"a"[..], b"b"] {
            building.push(Part::Group(Str::Bytes(name), (3, 0), -1)).expect("a group");
        }
        let stream = building.finish().expect("a stream");
        assert_eq!(stream.groups()[&b"a"[..]].entries_read, Some(0));

        let stored = StreamInfo {
            past: Some(tanist_rdb::StreamPast { first: (0, 0), max_deleted: (0, 0), added: 4 }),
            ..version_1
        };
        let mut building = StreamBuilder::default();
        building.push(Part::Stream(stored)).expect("a stream");
        building.push(Part::Group(Str::Bytes(b"a"), (3, 0), -1)).expect("a group");
        let stream = building.finish().expect("a stream");
        assert_eq!(
            stream.groups()[&b"a"[..]].entries_read,
            None,
            "later versions may store an unknown number"
        );
    }
}

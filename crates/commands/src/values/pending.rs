//! Encodes a stream with many pending entries or consumers as short commands. Its consumers count as active when these run.

use tanist_keyspace::collections::{Group, Stream, StreamId};
use tanist_resp::encode_command;

use super::commands::{put_groups, put_stream_entry, put_stream_ids};

/// Up to this many of both are sent in one payload, which keeps the times of the consumers.
const MAX_IN_PAYLOAD: usize = 10_000;

pub(super) fn has_many(stream: &Stream) -> bool {
    stream.groups().values().map(|group| group.pending_len() + group.consumers().len()).sum::<usize>()
        > MAX_IN_PAYLOAD
}

/// Returns an empty stream with the producers and groups of `stream`, and with the pending entries that have no consumer.
fn outline(stream: &Stream) -> Stream {
    let mut outline = Stream::default();
    if let Some(producers) = stream.producers() {
        *outline.producers_mut(producers.window()) = producers.clone();
    }
    for (name, group) in stream.groups() {
        let mut copy = outline.groups_mut().get_or_insert(name, Group::new(group.last, group.entries_read));
        group.released().for_each(|id| copy.release(id, group.delivery(id).map_or(0, |it| it.count)));
    }
    outline
}

/// Appends the commands for a key that does not exist where they run.
pub(super) fn put_stream(key: &[u8], stream: &Stream, out: &mut Vec<u8>) {
    put_groups(key, &outline(stream), out);
    let mut claims: Vec<(StreamId, &[u8], &[u8])> = Vec::new();
    for (name, group) in stream.groups() {
        for consumer in group.consumers() {
            encode_command(out, &[b"XGROUP", b"CREATECONSUMER", key, name, &consumer.name]);
            claims.extend(consumer.pending().iter().map(|id| (*id, &**name, &*consumer.name)));
        }
    }
    claims.sort_unstable();
    let (mut entries, mut is_empty) = (stream.iter().peekable(), true);
    for same_id in claims.chunk_by(|a, b| a.0 == b.0) {
        let (id, mut exists) = (same_id[0].0, false);
        while let Some(entry) = entries.next_if(|entry| entry.id <= id) {
            put_stream_entry(key, &entry, out);
            (exists, is_empty) = (entry.id == id, false);
        }
        let text = id.to_string();
        // Only an entry that exists can be claimed.
        if !exists {
            encode_command(out, &[b"XADD", key, text.as_bytes(), b"", b""]);
        }
        for (_, group, consumer) in same_id {
            let delivery = stream.groups()[*group].delivery(id).expect("a consumer's entry is pending");
            let [at, count] = [delivery.at, delivery.count].map(|number| number.to_string());
            let options = [b"TIME", at.as_bytes(), b"RETRYCOUNT", count.as_bytes(), b"FORCE", b"JUSTID"];
            encode_command(
                out,
                &[&[b"XCLAIM", key, group, consumer, b"0", text.as_bytes()], &options[..]].concat(),
            );
        }
        match (exists, is_empty) {
            (true, _) => {}
            // Unlike `XDEL`, a trim leaves the highest deleted id alone.
            (false, true) => encode_command(out, &[b"XTRIM", key, b"MAXLEN", b"0"]),
            (false, false) => encode_command(out, &[b"XDEL", key, text.as_bytes()]),
        }
    }
    entries.for_each(|entry| put_stream_entry(key, &entry, out));
    put_stream_ids(key, stream, out);
}

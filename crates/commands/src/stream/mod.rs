//! Stream commands.

mod add;
mod claim;
mod claim_options;
mod effects;
mod group;
mod id;
mod idempotence;
mod info;
mod pending;
mod read;
mod read_group;
mod read_options;
mod references;
mod release;
mod remove;

use crate::prelude::*;
use std::io::Write;
use tanist_keyspace::collections::{StreamEntry, StreamId};

pub(crate) const FILES: &[&[TableEntry]] = &[
    add::COMMANDS,
    claim::COMMANDS,
    group::COMMANDS,
    idempotence::COMMANDS,
    info::COMMANDS,
    pending::COMMANDS,
    read::COMMANDS,
    read_group::COMMANDS,
    references::COMMANDS,
    release::COMMANDS,
    remove::COMMANDS,
];

const TRIM: Arg = Arg::block(
    "trim",
    &[
        Arg::one_of("strategy", &[Arg::word("MAXLEN"), Arg::word("MINID").since("6.2.0")]),
        Arg::one_of("operator", &[Arg::word("=").named("equal"), Arg::word("~").named("approximately")])
            .optional(),
        Arg::string("threshold"),
        Arg::integer("count").option("LIMIT").since("6.2.0"),
    ],
);
const REFERENCES: Arg =
    Arg::one_of("condition", &[Arg::word("KEEPREF"), Arg::word("DELREF"), Arg::word("ACKED")]).optional();
const IDS: Arg = Arg::block("ids", &[Arg::integer("numids"), Arg::string("id").multiple()]).after("IDS");
const GROUP: Arg = Arg::string("group");
const CONSUMER: Arg = Arg::string("consumer");
const STREAMS: Arg = Arg::block("streams", &[KEY.multiple(), Arg::string("id").multiple()]).after("STREAMS");
const MAXCOUNT: Arg = Arg::integer("maxcount").option("MAXCOUNT").since("8.10.0");
const MAXSIZE: Arg = Arg::integer("maxsize").option("MAXSIZE").since("8.10.0");
const BLOCK: Arg = Arg::integer("milliseconds").option("BLOCK");

/// The keys of `XREAD` and `XREADGROUP`; clients search for `STREAMS` from argument `from` on.
const fn keys_after_streams(from: isize) -> KeySpec {
    KeySpec::READ
        .find(KeyFind::Range { last: -1, step: 1, limit: 2 })
        .depends_on_options(KeyBegin::Keyword("STREAMS", from), |args| {
            (read_options::read_streams(args), &KeySpec::READ)
        })
}

/// A stream id as text.
struct IdText {
    bytes: [u8; 41],
    len: usize,
}

impl IdText {
    fn new(id: StreamId) -> IdText {
        let mut text = IdText { bytes: [0; 41], len: 0 };
        let mut rest = &mut text.bytes[..];
        // Always fits: two numbers of up to 20 digits and a dash.
        let written = write!(rest, "{}-{}", id.ms, id.seq);
        let left = rest.len();
        text.len = if written.is_ok() { 41 - left } else { 0 };
        text
    }

    fn as_bytes(&self) -> &[u8] {
        &self.bytes[..self.len]
    }
}

fn reply_id(reply: &mut Reply<'_>, id: StreamId) {
    reply.bulk(IdText::new(id).as_bytes());
}

fn reply_entry(reply: &mut Reply<'_>, entry: &StreamEntry<'_>) {
    reply.array(2);
    reply_id_and_fields(reply, entry);
}

fn reply_id_and_fields(reply: &mut Reply<'_>, entry: &StreamEntry<'_>) {
    reply_id(reply, entry.id);
    let fields = entry.fields();
    reply.array(2 * fields.len());
    for (name, value) in fields {
        reply_element(reply, name);
        reply_element(reply, value);
    }
}

/// Writes an array of up to `max` entries; zero means all. Returns their number.
fn reply_entries<'a>(
    reply: &mut Reply<'_>,
    entries: impl Iterator<Item = StreamEntry<'a>>,
    max: u64,
) -> usize {
    let mark = reply.deferred();
    let max = if max == 0 { usize::MAX } else { usize::try_from(max).unwrap_or(usize::MAX) };
    let mut count = 0;
    for entry in entries.take(max) {
        reply_entry(reply, &entry);
        count += 1;
    }
    reply.finish_array(mark, count);
    count
}

/// The current Unix time in milliseconds.
fn millis(ctx: &Ctx<'_>) -> u64 {
    u64::try_from(ctx.wall().0).unwrap_or(0)
}

/// Error for wrong arguments of a subcommand.
fn subcommand_error(args: Args<'_, '_>, container: &str) -> Error {
    let word = String::from_utf8_lossy(args.at(1));
    Error::new(format!(
        "ERR unknown subcommand or wrong number of arguments for '{word}'. Try {container} HELP."
    ))
}

/// Error if the key exists but the group does not.
fn group_missing(key: &[u8], group: &[u8]) -> Error {
    let (key, group) = (String::from_utf8_lossy(key), String::from_utf8_lossy(group));
    Error::new(format!("NOGROUP No such consumer group '{group}' for key name '{key}'"))
}

/// Error if the key or the group does not exist; `suffix` ends the message.
fn group_missing_at(key: &[u8], group: &[u8], suffix: &str) -> Error {
    let (key, group) = (String::from_utf8_lossy(key), String::from_utf8_lossy(group));
    Error::new(format!("NOGROUP No such key '{key}' or consumer group '{group}'{suffix}"))
}

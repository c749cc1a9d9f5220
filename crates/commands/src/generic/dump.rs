//! `DUMP` and `RESTORE`: serialized values.

use crate::expiry::expiry_verb;
use crate::optional::MAX_ELEMENTS;
use crate::prelude::*;
use crate::values::{self, Builder};
use std::collections::BTreeMap;
use tanist_keyspace::collections::StreamExtras;
use tanist_keyspace::{Access, Object, StrValue};
use tanist_rdb::{Part, Payload, RdbError, RdbVersion, Str};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("dump", 2, Family::Generic, dump, &[READONLY])
        .keys(&[KeySpec::READ])
        .since("2.6.0")
        .about(
            "Returns the value of a key serialized for RESTORE.",
            "O(1) for the lookup, plus O(B) to encode a value of B bytes",
        )
        .tips(NONDETERMINISTIC)
        .args(&[KEY]),
    TableEntry::new("restore", -4, Family::Generic, restore, &[WRITE, DENYOOM])
        .keys(&[KeySpec::OVERWRITE])
        .since("2.6.0")
        .about("Creates a key from a value serialized by DUMP.", RESTORE_COMPLEXITY)
        .acl(&["keyspace", "dangerous"])
        .args(RESTORE_ARGS)
        .history(RESTORE_HISTORY),
    TableEntry::new("restore-asking", -4, Family::Server, restore, &[WRITE, DENYOOM, ASKING, INTERNAL])
        .keys(&[KeySpec::OVERWRITE])
        .since("3.0.0")
        .about("RESTORE for internal use in a cluster.", RESTORE_COMPLEXITY)
        .acl(&["keyspace", "dangerous"])
        .args(RESTORE_ARGS)
        .history(RESTORE_HISTORY),
];

const RESTORE_ARGS: &[Arg] = &[
    KEY,
    Arg::integer("ttl"),
    Arg::string("serialized-value"),
    Arg::flag("REPLACE").since("3.0.0"),
    Arg::flag("ABSTTL").since("5.0.0"),
    Arg::integer("seconds").option("IDLETIME").since("5.0.0"),
    Arg::integer("frequency").option("FREQ").since("5.0.0"),
];
const RESTORE_HISTORY: &[(&str, &str)] =
    &[("3.0.0", "Takes `REPLACE`."), ("5.0.0", "Takes `ABSTTL`."), ("5.0.0", "Takes `IDLETIME` and `FREQ`.")];
const RESTORE_COMPLEXITY: &str = "O(1) for the key, plus O(B) to check and decode a payload of B bytes; a large sorted set \
    of N members adds O(N log N)";

/// `DUMP key`
fn dump(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let hash = ctx.hash(args, 1);
    let compress = ctx.config.rdbcompression;
    ctx.read(args.at(1), hash, |found, reply| {
        let Some(entry) = found else {
            reply.null();
            return Ok(());
        };
        let mut payload = Vec::new();
        values::dump(entry.value(), compress, &mut payload);
        reply.bulk(&payload);
        Ok(())
    })
}

/// Options of `RESTORE`.
#[derive(Clone, Copy, Default)]
struct Options {
    replace: bool,
    absolute: bool,
    idle_secs: Option<i64>,
    frequency: Option<u8>,
}

impl Options {
    fn parse(args: Args<'_, '_>) -> Result<Options, Error> {
        let mut o = Options::default();
        let mut i = 4;
        while let Some(word) = args.get(i) {
            let next = args.get(i + 1);
            if word.eq_ignore_ascii_case(b"REPLACE") {
                o.replace = true;
            } else if word.eq_ignore_ascii_case(b"ABSTTL") {
                o.absolute = true;
            } else if let Some(value) = next
                && word.eq_ignore_ascii_case(b"IDLETIME")
                && o.frequency.is_none()
            {
                let idle = parse_int(value)?;
                if idle < 0 {
                    return Err(Error::new("ERR Invalid IDLETIME value, must be >= 0"));
                }
                o.idle_secs = Some(idle);
                i += 1;
            } else if let Some(value) = next
                && word.eq_ignore_ascii_case(b"FREQ")
                && o.idle_secs.is_none()
            {
                let frequency = u8::try_from(parse_int(value)?).map_err(|_| BAD_FREQ)?;
                o.frequency = Some(frequency);
                i += 1;
            } else {
                return Err(Error::SYNTAX);
            }
            i += 1;
        }
        Ok(o)
    }
}

const BAD_FREQ: Error = Error::fixed("ERR Invalid FREQ value, must be >= 0 and <= 255");
const BAD_PAYLOAD: Error = Error::fixed("ERR DUMP payload version or checksum are wrong");

/// `RESTORE key ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]`
fn restore(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let options = Options::parse(args)?;
    let (key, hash, payload) = (args.at(1), ctx.hash(args, 1), args.at(3));
    let exists = ctx.exists(key, hash);
    if exists && !options.replace {
        return Err(Error::new("BUSYKEY Target key name already exists."));
    }
    let until = deadline(ctx, args.at(2), options.absolute)?;
    let (value, is_portable) = if ctx.env.skips_checksums() {
        read_payload(&without_checksum(payload), ctx)?
    } else if payload.ends_with(NO_CHECKSUM) && !ctx.caller.is_primary {
        // Only snapshots may omit the checksum, and the values that Redis logs when it imports a slot.
        return Err(BAD_PAYLOAD);
    } else {
        read_payload(payload, ctx)?
    };
    if until.is_some_and(|at| ctx.is_already_expired(at)) {
        if exists {
            ctx.remove(key, hash);
            ctx.event(b'g', "del", key);
            let verb = expiry_verb(ctx.config);
            ctx.effect(&[verb, key]);
        }
    } else {
        let expiry = until.map_or(Expiry::Clear, Expiry::At);
        let old = ctx.replaced(ctx.db_index(), key);
        if let Restored::Object(Object::Stream(stream)) = &value {
            ctx.data.note_stream_extras(stream.extras());
        }
        if exists {
            // Keyspace events must report a new key.
            ctx.db_mut().remove(key, hash);
        }
        match value {
            Restored::Str(text) => ctx.db_mut().set(key, hash, StrValue::Bytes(&text), expiry),
            Restored::Object(object) => ctx.db_mut().set_object(key, hash, object, expiry),
        };
        set_access(ctx, key, hash, &options);
        ctx.changed(key);
        ctx.event(b'g', "restore", key);
        ctx.report_replaced(ctx.db_index(), key, old);
        if is_portable || ctx.caller.is_primary {
            log_restore(ctx, args, until, payload);
        } else {
            log_for_older_replicas(ctx, args, hash, until);
        }
    }
    ctx.reply().ok();
    Ok(())
}

/// Returns the expiry time; a TTL of zero means none.
fn deadline(ctx: &Ctx<'_>, text: &[u8], absolute: bool) -> Result<Option<UnixMs>, Error> {
    let base = if absolute { 0 } else { ctx.wall().0 };
    match parse_int(text)? {
        0 => Ok(None),
        ttl @ 1.. => ttl.checked_add(base).map(|at| Some(UnixMs(at))).ok_or(BAD_TTL),
        _ => Err(BAD_TTL),
    }
}

const BAD_TTL: Error = Error::fixed("ERR Invalid TTL value, must be >= 0");

enum Restored {
    Str(Vec<u8>),
    Object(Object),
}

/// Marks a missing checksum.
const NO_CHECKSUM: &[u8] = &[0; 8];

/// Replaces the checksum by [`NO_CHECKSUM`].
#[cold]
fn without_checksum(payload: &[u8]) -> Vec<u8> {
    let rest = payload.len().saturating_sub(NO_CHECKSUM.len());
    [&payload[..rest], NO_CHECKSUM].concat()
}

/// Returns the value, and whether both Redis and Valkey can read the payload.
fn read_payload(payload: &[u8], ctx: &Ctx<'_>) -> Result<(Restored, bool), Error> {
    const BAD_DATA: Error = Error::fixed("ERR Bad data format");
    let unsupported = |name: &str| Error::new(format!("{BAD_DATA}: the type {name} is not supported"));
    let bad_data = |error: RdbError| match error {
        RdbError::Unsupported { name, .. } => unsupported(name),
        RdbError::Module { name, .. } => unsupported(&name),
        _ => BAD_DATA,
    };
    let (max_len, policy) = (ctx.max_string_len(), ctx.data.policy());
    // A logged payload was accepted when it first ran, whatever the setting is here and now.
    let newer = match ctx.caller.is_primary {
        true => tanist_rdb::NewerVersions::Read,
        false => values::newer_versions(ctx.config),
    };
    let mut payload = Payload::open_with(payload, max_len, newer).map_err(|e| match e {
        RdbError::Version(_) | RdbError::Checksum { .. } => BAD_PAYLOAD,
        RdbError::Truncated(len) if len < 10 => BAD_PAYLOAD,
        other => bad_data(other),
    })?;
    let mut builder = Builder::new(payload.kind());
    if let Some((builder, count)) = builder.as_mut().zip(payload.announced_elements()) {
        builder.reserve(count, policy);
    }
    let mut text = None;
    while let Some(part) = payload.next_part().map_err(bad_data)? {
        match (&mut builder, part) {
            (Some(builder), part) => builder.push(part, policy).map_err(|_| BAD_DATA)?,
            (None, Part::Element(Str::Bytes(bytes))) => text = Some(bytes.to_vec()),
            (None, Part::Element(number)) => text = Some(number.to_vec()),
            (None, _) => return Err(BAD_DATA),
        }
    }
    let value = match (builder, text) {
        (Some(builder), _) => builder.finish().ok().flatten().map(Restored::Object).ok_or(BAD_DATA),
        (None, Some(text)) => Ok(Restored::Str(text)),
        (None, None) => Err(BAD_DATA),
    };
    Ok((value?, payload.version() <= RdbVersion::V11))
}

/// Sets the access time or frequency from the options.
fn set_access(ctx: &mut Ctx<'_>, key: &[u8], hash: KeyHash, options: &Options) {
    let now = ctx.data.access_time();
    let access = match (options.frequency, options.idle_secs) {
        (Some(frequency), _) if ctx.usage.is_lfu() => Access::lfu(now, frequency),
        (_, Some(idle)) if !ctx.usage.is_lfu() => {
            Access::lru_idle(now, u32::try_from(idle).unwrap_or(u32::MAX))
        }
        _ => return,
    };
    let entry: Option<Entry<'_>> = ctx.db().find(key, hash);
    if let Some(entry) = entry {
        entry.set_access(access);
    }
}

/// Logs the command with this payload and an absolute expiry time.
fn log_restore(ctx: &mut Ctx<'_>, args: Args<'_, '_>, until: Option<UnixMs>, payload: &[u8]) {
    if until.is_none() && std::ptr::eq(payload, args.at(3)) {
        return;
    }
    let mut digits = itoa::Buffer::new();
    let mut words: Vec<&[u8]> = args.iter().collect();
    (words[2], words[3]) = (digits.format(until.map_or(0, |at| at.0)).as_bytes(), payload);
    if until.is_some() && !words[4..].iter().any(|w| w.eq_ignore_ascii_case(b"ABSTTL")) {
        words.push(b"ABSTTL");
    }
    ctx.effect(&words);
}

/// Logs the restored value in an encoding that all replicas read, and then what that lacks.
fn log_for_older_replicas(ctx: &mut Ctx<'_>, args: Args<'_, '_>, hash: KeyHash, until: Option<UnixMs>) {
    let (key, compress) = (args.at(1), ctx.config.rdbcompression);
    let Some(value) = ctx.db().find(key, hash).map(|entry| entry.value()) else { return };
    let (mut common, mut whole, mut expiring) =
        (Vec::new(), Vec::new(), BTreeMap::<UnixMs, Vec<Vec<u8>>>::new());
    // Only streams lose something in the version of Redis 7.0.
    let version = if matches!(value, ValueRef::Stream(_)) { RdbVersion::V11 } else { RdbVersion::V10 };
    values::dump_for(value, version, compress, &mut common);
    match value {
        ValueRef::Stream(stream) if stream.extras() != StreamExtras::None => {
            values::dump(value, compress, &mut whole)
        }
        ValueRef::Hash(hash) if hash.expiring() > 0 => hash.for_each(&mut |pair| {
            if let Some(at) = pair.expiry {
                expiring.entry(at).or_default().push(pair.field.as_bytes(&mut itoa::Buffer::new()).to_vec());
            }
        }),
        _ => {}
    }
    log_restore(ctx, args, until, &common);
    if !whole.is_empty() {
        let at = until.map_or(0, |at| at.0).to_string();
        ctx.optional_effect(&[b"RESTORE", key, at.as_bytes(), &whole, b"REPLACE", b"ABSTTL"]);
    }
    for (at, fields) in
        expiring.iter().flat_map(|(at, all)| all.chunks(MAX_ELEMENTS).map(move |some| (at, some)))
    {
        let (at, count) = (at.0.to_string(), fields.len().to_string());
        let head = [b"HPEXPIREAT", key, at.as_bytes(), b"FIELDS", count.as_bytes()];
        ctx.optional_effect(&Vec::from_iter(head.into_iter().chain(fields.iter().map(Vec::as_slice))));
    }
}

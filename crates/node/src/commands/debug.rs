//! `DEBUG`: for tests and inspection. `enable-debug-command` controls who may use it.

mod inspect;
mod reload;
mod switches;

use crate::commands::prelude::*;
use crate::node::Node;
use crate::output::{LogLevel, Output};
use crate::values::digest::Digest;
use std::time::Duration;
use tanist_keyspace::{Entry, StrValue};
use tanist_resp::Proto;
use tanist_types::DbIndex;

pub(super) const COMMANDS: &[TableEntry] =
    &[TableEntry::new("debug", -2, Family::Server, debug, &[OPERATOR, PROTECTED, INTERNAL])
        .reveals_no_data_with(WITHOUT_DATA)
        .about("Commands for debugging and tests.", "Varies with the subcommand")];

/// The subcommands whose replies reveal no data.
#[rustfmt::skip]
const WITHOUT_DATA: &[&str] = &[
    "config-rewrite-force-all", "error", "help", "log", "pause-cron", "protocol", "quicklist-packed-threshold",
    "replybuffer", "set-active-expire", "set-disable-deny-scripts", "set-skip-checksum-validation", "sleep",
];

const MEMBER: Error =
    Error::fixed("ERR This node is a member of a group with quorum commit: all changes must be replicated.");

/// `DEBUG subcommand [argument ...]`
fn debug(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let name = args.at(1).to_ascii_lowercase();
    match (name.as_slice(), args.len()) {
        (b"help", 2) => help(ctx),
        (b"reload" | b"loadaof" | b"replicate" | b"change-repl-id" | b"populate", _)
            if ctx.node.log.is_starting =>
        {
            Err(Error::LOADING)
        }
        (b"sleep", 3) => sleep(ctx, args.at(2)),
        (b"digest", 2) => digest(ctx),
        (b"digest-value", 2..) => digest_values(ctx, args),
        (b"object", 3 | 4) => {
            let fast = args.get(3).is_some_and(|word| word.eq_ignore_ascii_case(b"fast"));
            object(ctx, args.at(2), fast)
        }
        (b"sdslen", 3) => inspect::sdslen(ctx, args.at(2)),
        (b"listpack", 3) => {
            inspect::stored_as(ctx, args.at(2), "listpack", "ERR Not a listpack encoded object.")
        }
        (b"quicklist", 3 | 4) => {
            inspect::stored_as(ctx, args.at(2), "quicklist", "ERR Not a quicklist encoded object.")
        }
        (b"htstats-key", 3 | 4) => inspect::table_of(ctx, args.at(2)),
        (b"reload", 2..) => reload::reload(ctx, args),
        (b"loadaof", 2) => reload::load_files(ctx),
        (b"config-rewrite-force-all", 2) => super::config::rewrite_file(ctx, true),
        (b"replicate", 3..) => switches::replicate(ctx, args),
        (b"change-repl-id", 2) => switches::change_repl_id(ctx),
        (b"set-active-expire", 3) => switches::set_active_expire(ctx, args.at(2)),
        (b"set-disable-deny-scripts", 3) => switches::set_scripts_unrestricted(ctx, args.at(2)),
        (b"set-skip-checksum-validation", 3) => switches::set_skip_checksums(ctx, args.at(2)),
        (b"pause-cron", 3) => switches::pause_cron(ctx, args.at(2)),
        (b"quicklist-packed-threshold", 3) => switches::packed_threshold(ctx, args.at(2)),
        (b"replybuffer", 4) => switches::reply_buffer(ctx, args),
        (b"clusterlink", 5) if ctx.node.cluster.is_some() => {
            Err(Error::fixed("ERR DEBUG CLUSTERLINK is not supported: the bus is not that of Redis"))
        }
        (b"clusterlink", 5) => {
            Err(Error::fixed("ERR Debug option only available for cluster mode enabled setup!"))
        }
        (name, 3) if switches::has_no_effect(name) => {
            ctx.reply().ok();
            Ok(())
        }
        (b"error", 3) => Err(Error::new(String::from_utf8_lossy(args.at(2)).replace(['\r', '\n'], " "))),
        (b"log", 3) => {
            let text = format!("DEBUG LOG: {}", String::from_utf8_lossy(args.at(2)));
            ctx.log(LogLevel::Warning, text);
            ctx.reply().ok();
            Ok(())
        }
        (b"populate", 3..=5) => populate(ctx, args),
        (b"protocol", 3) => protocol(ctx, args.at(2)),
        _ => Err(unknown(args)),
    }
}

fn unknown(args: Args<'_, '_>) -> Error {
    Error::new(format!(
        "ERR unknown subcommand or wrong number of arguments for '{}'. Try DEBUG HELP.",
        String::from_utf8_lossy(args.at(1)).replace(['\r', '\n'], " ")
    ))
}

/// Blocks the whole node like a slow command; the shell does the waiting.
fn sleep(ctx: &mut Ctx<'_>, seconds: &[u8]) -> Outcome {
    const MAX_SECONDS: f64 = 3600.0;
    let seconds: f64 = std::str::from_utf8(seconds).ok().and_then(|t| t.parse().ok()).unwrap_or(0.0);
    if seconds > 0.0 {
        let time = Duration::from_secs_f64(seconds.min(MAX_SECONDS));
        ctx.node.stats.stalled = time;
        ctx.outs.push(Output::Stall(time));
    }
    ctx.reply().ok();
    Ok(())
}

fn digest(ctx: &mut Ctx<'_>) -> Outcome {
    let digest = ctx.node.digest();
    ctx.reply().simple(&digest);
    Ok(())
}

impl Node {
    /// Returns the digest of all data (`DEBUG DIGEST`); it equals Redis' for the same data.
    #[must_use]
    pub fn digest(&self) -> String {
        self.digest_of(&|_| true)
    }

    /// Like [`Node::digest`], for some of the keys.
    #[must_use]
    pub fn digest_of(&self, is_meant: &dyn Fn(&[u8]) -> bool) -> String {
        let mut all = Digest::default();
        for index in 0..self.data.databases() {
            let db = self.data.db(DbIndex(index));
            if db.is_empty() {
                continue;
            }
            all.mix(&u32::from(index).to_be_bytes());
            let mut cursor = tanist_keyspace::Cursor(0);
            loop {
                cursor = db.scan(cursor, 1000, &mut |entry| {
                    if !is_meant(entry.key()) {
                        return;
                    }
                    let mut one = Digest::default();
                    one.mix(entry.key());
                    mix_value(&mut one, &entry);
                    all.xor(&one.0);
                });
                if cursor.0 == 0 {
                    break;
                }
            }
        }
        all.hex()
    }
}

/// Digests of the values at some keys, including expired keys that still exist.
fn digest_values(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let mut digests = Vec::with_capacity(args.len() - 2);
    for key in args.iter().skip(2) {
        let hash = ctx.node.data.hash(key);
        let mut one = Digest::default();
        if let Some(entry) = ctx.node.data.db(ctx.session.db).find(key, hash) {
            mix_value(&mut one, &entry);
        }
        digests.push(one.hex());
    }
    let mut reply = ctx.reply();
    reply.array(digests.len());
    for digest in digests {
        reply.simple(&digest);
    }
    Ok(())
}

fn mix_value(digest: &mut Digest, entry: &Entry<'_>) {
    crate::values::add_to_digest(digest, entry.value());
    if entry.expiry().is_some() {
        digest.xor(b"!!expire!!");
    }
}

fn object(ctx: &mut Ctx<'_>, key: &[u8], fast: bool) -> Outcome {
    let hash = ctx.node.data.hash(key);
    let now = ctx.node.data.access_time();
    // Includes an expired key that still exists.
    let entry = ctx.node.data.db(ctx.session.db).find(key, hash).ok_or(Error::NO_SUCH_KEY)?;
    let mut dump = Vec::new();
    crate::values::dump(entry.value(), ctx.node.config.rdbcompression, &mut dump);
    // Without the type byte before the value and the ten-byte footer.
    let serialized = match fast {
        true => String::new(),
        false => format!(" serializedlength:{}", dump.len().saturating_sub(11)),
    };
    let line = format!(
        "Value at:0x0 refcount:1 encoding:{}{serialized} lru:{} lru_seconds_idle:{}",
        entry.encoding().name(),
        tanist_keyspace::Access::lru(now).bits(),
        entry.access().lru_idle_secs(now),
    );
    ctx.reply().simple(&line);
    Ok(())
}

/// Refuses a change that is not logged on a member: any member can become the primary, so all need the same data.
fn refuse_on_member(ctx: &Ctx<'_>) -> Outcome {
    if ctx.node.repl.shares_data(&ctx.node.log) { Err(MEMBER) } else { Ok(()) }
}

/// The same for the subcommands that make the data differ from the log, which a sole member must refuse too.
fn refuse_unlogged_change(ctx: &Ctx<'_>) -> Outcome {
    if ctx.node.repl.forbids_unlogged_changes(&ctx.node.log) { Err(MEMBER) } else { Ok(()) }
}

/// Creates keys on this node only; nothing is replicated.
fn populate(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    refuse_unlogged_change(ctx)?;
    let out_of_range = Error::fixed("ERR value is out of range, must be positive");
    let count = parse_int(args.at(2)).ok().and_then(|n| u64::try_from(n).ok()).ok_or(out_of_range.clone())?;
    let prefix = args.get(3).unwrap_or(b"key");
    let size = match args.get(4) {
        Some(text) => parse_int(text).ok().and_then(|n| usize::try_from(n).ok()).ok_or(out_of_range)?,
        None => 0,
    };
    for i in 0..count {
        let key = [prefix, b":", i.to_string().as_bytes()].concat();
        let hash = ctx.node.data.hash(&key);
        if ctx.db().find(&key, hash).is_some() {
            continue;
        }
        let mut value = format!("value:{i}").into_bytes();
        if size > 0 {
            value.resize(size, 0);
        }
        ctx.node.data.db_mut(ctx.session.db).set(
            &key,
            hash,
            StrValue::Bytes(&value),
            tanist_keyspace::Expiry::Clear,
        );
        ctx.with_data(|data| data.changed(&key));
        ctx.node.repl.note_change_by_debug(&ctx.node.log);
    }
    ctx.no_effect();
    ctx.reply().ok();
    Ok(())
}

/// Returns a sample reply of a given type, for client tests.
fn protocol(ctx: &mut Ctx<'_>, kind: &[u8]) -> Outcome {
    let mut reply = ctx.reply();
    match kind.to_ascii_lowercase().as_slice() {
        b"string" => reply.bulk(b"Hello World"),
        b"integer" => reply.int(12345),
        b"double" => reply.double(3141.0 / 1000.0),
        b"null" => reply.null(),
        b"array" => reply_three_integers(&mut reply, |r| r.array(3)),
        b"set" => reply_three_integers(&mut reply, |r| r.set(3)),
        b"push" if reply.proto() == Proto::Resp2 => {
            return Err(Error::fixed("ERR RESP2 is not supported by this command"));
        }
        b"push" => {
            reply.push(2);
            reply.bulk(b"server-cpu-usage");
            reply.int(42);
            // A push is not a reply, so one must follow.
            reply.bulk(b"Some real reply following the push reply");
        }
        b"map" => {
            reply.map(3);
            for i in 0..3 {
                reply.int(i);
                reply.bool(i == 1);
            }
        }
        b"attrib" => {
            if reply.proto() == Proto::Resp3 {
                reply.attribute(1);
                reply.bulk(b"key-popularity");
                reply.array(2);
                reply.bulk(b"key:123");
                reply.int(90);
            }
            reply.bulk(b"Some real reply following the attribute");
        }
        b"bignum" => reply.big_number("1234567999999999999999999999999999999"),
        b"true" => reply.bool(true),
        b"false" => reply.bool(false),
        b"verbatim" => reply.verbatim(*b"txt", b"This is a verbatim\nstring"),
        _ => {
            return Err(Error::fixed(
                "ERR Wrong protocol type name. Please use one of the following: \
                 string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false",
            ));
        }
    }
    Ok(())
}

fn reply_three_integers(reply: &mut Reply<'_>, head: impl Fn(&mut Reply<'_>)) {
    head(reply);
    for i in 0..3 {
        reply.int(i);
    }
}

fn help(ctx: &mut Ctx<'_>) -> Outcome {
    reply_help(
        ctx,
        "DEBUG",
        &[
            ("DIGEST", "Return a digest of all data."),
            ("DIGEST-VALUE <key> [<key> ...]", "Return digests of the values at keys."),
            ("ERROR <text>", "Return this error."),
            ("LOG <text>", "Write a line to the log."),
            ("CHANGE-REPL-ID", "Change the replication id: replicas need a full resync."),
            ("CONFIG-REWRITE-FORCE-ALL", "Rewrite the configuration file with all directives."),
            ("OBJECT <key> [FAST]", "Show how a value is stored; FAST leaves out the serialized length."),
            ("PAUSE-CRON <0|1>", "Pause or resume timed tasks."),
            ("POPULATE <count> [<prefix>] [<size>]", "Create keys that are not replicated."),
            ("PROTOCOL <kind>", "Return a sample reply of this type."),
            (
                "RELOAD [NOSAVE] [NOFLUSH] [MERGE]",
                "Save and reload the data. NOSAVE: load the existing snapshot; NOFLUSH: keep the current keys; MERGE: \
                 with NOFLUSH, keys of the snapshot replace current ones instead of failing.",
            ),
            ("REPLICATE <word> [<word> ...]", "Send a command to the replicas without running it here."),
            ("SDSLEN <key>", "Show the lengths of a key and its string."),
            ("SET-ACTIVE-EXPIRE <0|1>", "Turn the background removal of expired keys off or on."),
            (
                "SET-DISABLE-DENY-SCRIPTS <0|1>",
                "Allow or deny scripts the commands that are not allowed in scripts.",
            ),
            ("SET-SKIP-CHECKSUM-VALIDATION <0|1>", "Ignore or check the checksums of RESTORE payloads."),
            ("SLEEP <seconds>", "Block the whole node."),
        ],
    )
}

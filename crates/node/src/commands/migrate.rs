//! `MIGRATE`: sends keys to another server, then removes them here. For an open slot of a cluster, see `cluster::moves`.
//!
//! The shell opens the connection and the client is blocked. Reads continue, but all writes, expiry and
//! eviction wait until the target has replied or the timeout ends, so no write between dump and removal is
//! lost. Inside a transaction or script all clients wait, because they must not see its partial result.

use crate::clients::session::Waiting;
use crate::clients::tracking::ChangedBy;
use crate::commands::prelude::*;
use crate::dispatch::script::suspend_transaction;
use crate::migration::Migration;
use crate::node::Node;
use crate::output::{LogLevel, Output, Outputs};
use std::ops::Range;
use std::time::Duration;
use tanist_resp::{Decoder, encode_command};
use tanist_types::{Mono, Now};

pub(super) const COMMANDS: &[TableEntry] =
    &[TableEntry::new("migrate", -6, Family::Generic, migrate, &[WRITE, MOVABLE_KEYS])
        .keys(&[
            KeySpec::READ_DELETE
                .depends_on_options(KeyBegin::Index(MIGRATE_KEY), |args| keys_of_call(args, false)),
            KeySpec::new(KeyAccess::ReadWrite, &["access", "delete", "incomplete"])
                .until(-1)
                .depends_on_options(KeyBegin::Keyword("KEYS", -2), |args| keys_of_call(args, true)),
        ])
        .since("2.6.0")
        .about(
            "Moves keys to another server.",
            "O(B) to encode and send values of B bytes; writes wait until the target has replied",
        )
        .acl(&["keyspace", "dangerous"])
        .tips(NONDETERMINISTIC)
        .args(&[
            Arg::string("host"),
            Arg::integer("port"),
            Arg::one_of("key-selector", &[KEY, Arg::word("").named("empty-string")]),
            Arg::integer("destination-db"),
            Arg::integer("timeout"),
            Arg::flag("COPY").since("3.0.0"),
            Arg::flag("REPLACE").since("3.0.0"),
            AUTHENTICATION,
            Arg::key("keys", 1).display_text("key").option("KEYS").multiple().since("3.0.6"),
        ])
        .history(&[
            ("3.0.0", "Takes `COPY` and `REPLACE`."),
            ("3.0.6", "Takes `KEYS`."),
            ("4.0.7", "Takes `AUTH`."),
            ("6.0.0", "Takes `AUTH2`."),
        ])];

const AUTHENTICATION: Arg = Arg::one_of(
    "authentication",
    &[
        Arg::string("auth").display_text("password").after("AUTH").since("4.0.7"),
        Arg::block("auth2", &[Arg::string("username"), Arg::string("password")])
            .after("AUTH2")
            .since("6.0.0"),
    ],
)
.optional();

#[derive(Clone, Copy, Default)]
struct Options<'b> {
    copy: bool,
    replace: bool,
    user: Option<&'b [u8]>,
    password: Option<&'b [u8]>,
}

impl<'b> Options<'b> {
    fn parse(args: Args<'_, 'b>) -> Result<Options<'b>, Error> {
        let mut o = Options::default();
        let mut i = 6;
        while let Some(word) = args.get(i) {
            let is = |name: &[u8]| word.eq_ignore_ascii_case(name);
            if is(b"COPY") {
                o.copy = true;
            } else if is(b"REPLACE") {
                o.replace = true;
            } else if is(b"AUTH") {
                o.password = Some(args.get(i + 1).ok_or(Error::SYNTAX)?);
                i += 1;
            } else if is(b"AUTH2") {
                o.user = args.get(i + 1);
                o.password = Some(args.get(i + 2).ok_or(Error::SYNTAX)?);
                i += 2;
            } else if is(b"KEYS") {
                if !args.at(3).is_empty() {
                    return Err(Error::fixed(
                        "ERR When using MIGRATE KEYS option, the key argument must be set to the empty string",
                    ));
                }
                break;
            } else {
                return Err(Error::SYNTAX);
            }
            i += 1;
        }
        Ok(o)
    }
}

/// `MIGRATE host port key|"" destination-db timeout [COPY] [REPLACE] [AUTH password | AUTH2 username password]
/// [KEYS key ...]`
fn migrate(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let options = Options::parse(args)?;
    let timeout = parse_int(args.at(5))?;
    parse_int(args.at(4))?;
    if ctx.session.is_primary() {
        return Err(Error::fixed("ERR MIGRATE is not allowed in the replication stream"));
    }
    let port = parse_int(args.at(2)).ok().and_then(|port| port.try_into().ok()).unwrap_or(0);
    let existing =
        migrated(args).map(|i| args.at(i)).find(|key| ctx.db().find(key, ctx.node.data.hash(key)).is_some());
    if let Some(key) = existing.filter(|_| !options.copy)
        && super::cluster::moves::migrate_slot(ctx, key, port)?
    {
        return Ok(());
    }
    let (mut bytes, identity, head) = opening(&options, args.at(4));
    let mut keys = Vec::new();
    for i in migrated(args) {
        if append_restore(ctx, args.at(i), options.replace, &mut bytes) {
            keys.push(args.at(i).into());
        }
    }
    if keys.is_empty() {
        ctx.reply().simple("NOKEY");
        return Ok(());
    }
    let timeout = u64::try_from(timeout).ok().filter(|&ms| ms > 0).unwrap_or(1000);
    ctx.node.migration.count += 1;
    let number = ctx.node.migration.count;
    ctx.node.migration.running = Some(Migration {
        number,
        session: ctx.session.id,
        in_transaction: ctx.in_transaction,
        until: ctx.now.mono + Duration::from_millis(timeout),
        db: ctx.session.db,
        keys,
        copy: options.copy,
        head,
        replies: Decoder::new(),
        replied: 0,
        accepted: Vec::new(),
        error: None,
        login_rejected: false,
    });
    match (ctx.in_transaction, ctx.session.in_script()) {
        (false, _) => ctx.session.waiting = Some(Waiting::Busy),
        (true, false) => suspend_transaction(ctx),
        // The caller that runs the script suspends it.
        (true, true) => {}
    }
    let host = String::from_utf8_lossy(args.at(1)).into_owned();
    // As in Valkey, the setting of the cluster applies.
    let tls = ctx.node.config.tls_cluster;
    ctx.outs.push(Output::Exchange { number, host, port, tls, identity, bytes });
    Ok(())
}

/// Index of the single key of `MIGRATE`; the argument is empty if the keys follow `KEYS`.
const MIGRATE_KEY: usize = 3;

/// Returns the keys of `MIGRATE`: the single one, or all after `KEYS`. None if both are given, which is an
/// error.
fn migrated(args: Args<'_, '_>) -> Range<usize> {
    let mut i = 6;
    while let Some(word) = args.get(i) {
        let is = |name: &[u8]| word.eq_ignore_ascii_case(name);
        i += if is(b"AUTH2") {
            3
        } else if is(b"AUTH") {
            2
        } else if is(b"KEYS") {
            return if args.at(MIGRATE_KEY).is_empty() { i + 1..args.len() } else { 0..0 };
        } else {
            1
        };
    }
    MIGRATE_KEY..MIGRATE_KEY + 1
}

/// Returns the keys of one specification: those after `KEYS` if `is_listed`, else the single one.
fn keys_of_call(args: Args<'_, '_>, is_listed: bool) -> (Range<usize>, &'static KeySpec) {
    let keys = migrated(args);
    (if is_listed == (keys.start > MIGRATE_KEY) { keys } else { 0..0 }, &KeySpec::READ_DELETE)
}

/// Returns the commands before the keys, the `AUTH` part alone, and the number of replies to expect.
fn opening(options: &Options<'_>, db: &[u8]) -> (Vec<u8>, Vec<u8>, usize) {
    let mut bytes = Vec::new();
    match (options.user, options.password) {
        (Some(user), Some(password)) => encode_command(&mut bytes, &[b"AUTH", user, password]),
        (None, Some(password)) => encode_command(&mut bytes, &[b"AUTH", password]),
        (_, None) => {}
    }
    let identity = bytes.clone();
    encode_command(&mut bytes, &[b"SELECT", db]);
    (bytes, identity, 1 + usize::from(options.password.is_some()))
}

/// Appends the `RESTORE` command of a key. Returns false if the key does not exist.
fn append_restore(ctx: &mut Ctx<'_>, key: &[u8], replace: bool, bytes: &mut Vec<u8>) -> bool {
    let now = ctx.wall();
    let hash = ctx.node.data.hash(key);
    let compress = ctx.node.config.rdbcompression;
    ctx.with_data(|data| {
        data.read(key, hash, |found, _| {
            let Some(entry) = found else { return false };
            let mut payload = Vec::new();
            crate::values::dump(entry.value(), compress, &mut payload);
            let mut digits = itoa::Buffer::new();
            let left = entry.expiry().map_or(0, |at| (at.0 - now.0).max(1));
            let mut words: Vec<&[u8]> = vec![b"RESTORE", key, digits.format(left).as_bytes(), &payload];
            if replace {
                words.push(b"REPLACE");
            }
            encode_command(bytes, &words);
            true
        })
    })
}

impl Node {
    /// Whether the running transaction or script is suspended until the target of `MIGRATE` replies.
    pub(crate) fn awaits_target(&self) -> bool {
        self.migration.running.as_ref().is_some_and(|m| m.in_transaction)
    }

    /// Handles bytes from the target.
    pub(crate) fn exchanged(&mut self, number: u64, bytes: &[u8], now: Now, outs: &mut Outputs) {
        let Some(migration) = self.migration.running.as_mut().filter(|m| m.number == number) else { return };
        migration.replies.feed(bytes);
        let mut valid = true;
        while !migration.is_complete() {
            match migration.replies.next() {
                Ok(Some(reply)) => migration.handle_reply(&reply),
                Ok(None) => return,
                Err(_) => {
                    valid = false;
                    break;
                }
            }
        }
        outs.push(Output::ExchangeEnd { number, keep: valid });
        let reply = match &migration.error {
            _ if !valid => IO_READING.to_owned(),
            Some(text) => format!("-ERR Target instance replied with error: {text}\r\n"),
            None => "+OK\r\n".to_owned(),
        };
        self.finish_migration(&reply, now, outs);
    }

    /// The connection failed or was closed; `sent`: whether everything had been sent.
    pub(crate) fn exchange_ended(&mut self, number: u64, sent: bool, now: Now, outs: &mut Outputs) {
        if self.migration.running.as_ref().is_some_and(|m| m.number == number) {
            self.finish_migration(if sent { IO_READING } else { IO_WRITING }, now, outs);
        }
    }

    /// Ends a migration that has timed out.
    pub(crate) fn migration_tick(&mut self, now: Now, outs: &mut Outputs) {
        if let Some(migration) = self.migration.running.as_ref().filter(|m| m.until <= now.mono) {
            outs.push(Output::ExchangeEnd { number: migration.number, keep: false });
            // How much was sent is unknown, but a reply shows that all of it was.
            let got_reply = migration.replied > 0;
            self.finish_migration(if got_reply { IO_READING } else { IO_WRITING }, now, outs);
        }
    }

    /// The time of the next [`Node::migration_tick`].
    pub(crate) fn migration_deadline(&self) -> Mono {
        self.migration.running.as_ref().map_or(Mono::NEVER, |m| m.until)
    }

    /// Aborts: this node is no longer the primary, or is stopping, and must not remove keys.
    pub(crate) fn abandon_migration(&mut self, outs: &mut Outputs) {
        if let Some(migration) = &mut self.migration.running {
            outs.push(Output::ExchangeEnd { number: migration.number, keep: false });
            migration.accepted.clear();
            self.end_migration(IO_READING, outs);
        }
    }

    /// Ends a migration, and begins a rewrite that has waited for it. If migrations follow each other, no other moment
    /// allows that.
    fn finish_migration(&mut self, reply: &str, now: Now, outs: &mut Outputs) {
        self.end_migration(reply, outs);
        if !self.debug.cron_paused {
            self.rewrite_if_due(now, outs);
        }
    }

    /// Removes the accepted keys, replies, and resumes writes.
    fn end_migration(&mut self, reply: &str, outs: &mut Outputs) {
        let Some(migration) = self.migration.running.take() else { return };
        if !migration.copy {
            self.remove_migrated(&migration, outs);
        }
        if let Some(code) = reply.strip_prefix('-').and_then(|text| text.split(' ').next()) {
            self.stats.count_error(code);
            outs.log(LogLevel::Verbose, format!("MIGRATE: {}", reply.trim_end()));
        }
        if migration.in_transaction {
            // The next slice resumes the transaction; its end resumes the other clients.
            return self.scripting.answer_suspended(reply.as_bytes());
        }
        if let Some(s) = self.clients.sessions.get_mut(migration.session)
            && s.waiting == Some(Waiting::Busy)
        {
            s.waiting = None;
            s.last_write = self.log.end();
            outs.send(s.id, reply.as_bytes().to_vec());
            outs.push(Output::Resume(s.id));
        }
        outs.release_paused();
    }

    fn remove_migrated(&mut self, migration: &Migration, outs: &mut Outputs) {
        let mut words: Vec<&[u8]> = vec![b"DEL"];
        for key in &migration.accepted {
            let hash = self.data.hash(key);
            if self.data.db_mut(migration.db).remove(key, hash) {
                self.clients.invalidate(key, ChangedBy::NoClient, outs);
                self.clients.mark_watchers(migration.db, key);
                self.clients.publish_event(b'g', "del", migration.db, key, outs);
                words.push(key);
            }
        }
        if words.len() > 1 {
            self.stats.dirty_since_save += words.len() as u64 - 1;
            self.log.changes += words.len() as u64 - 1;
            if migration.in_transaction {
                if self.log.records_changes() {
                    self.scripting.add_suspended_effect(&self.log, migration.db, &words);
                }
                return;
            }
            self.log.add_effect(migration.db, &words);
            self.log.commit_effects();
            self.commit.note_late_changes();
        }
    }
}

const IO_WRITING: &str = "-IOERR error or timeout writing to target instance\r\n";
const IO_READING: &str = "-IOERR error or timeout reading to target instance\r\n";

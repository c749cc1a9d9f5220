//! Checks that a primary can take the values of a restore, and sends each in a form that it can take.
//!
//! The checks change nothing: they read, or send commands that are invalid.

use std::collections::BTreeSet;
use std::sync::Once;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};
use tanist_admin::output::print_stderr;
use tanist_advice::units::Bytes;
use tanist_client::{Account, Client, items};
use tanist_commands::values::payloads::{self, Shape};
use tanist_rdb::{Crc64, RdbVersion, TypeCode};
use tanist_runtime::seed::seed;

use super::data::Key;
use super::pieces;
use super::pipeline::{Pipeline, Refusal};
use crate::settings;
use crate::source::Shard;
use crate::time::Second;

/// The limits of a payload that is sent whole: its bytes, and its parts, which a node decodes one by one.
const MAX_WHOLE: (usize, usize) = (16 << 20, 20_000);
/// A payload of up to this many bytes is sent whole without a look at its parts.
const SMALL: usize = 64 << 10;
/// The most bytes that a command needs besides a payload or an element, and its key.
const OVERHEAD: u64 = 100;
/// The clock of this host, by which the keys of a point expire, may be ahead of that of a primary by this time.
const MAX_LEAD: Duration = Duration::from_secs(60);
/// The encodings of hashes with fields that expire. Redis and Valkey each read only their own.
pub(super) const EXPIRING: [TypeCode; 2] = [TypeCode::HASH_EXPIRING, TypeCode::HASH_METADATA];

impl Key {
    pub(super) fn kind(&self) -> TypeCode {
        TypeCode(self.payload[0])
    }

    fn shape(&self) -> Shape {
        if self.payload.len() > SMALL { payloads::shape(&self.payload) } else { Shape::default() }
    }
}

/// What the keys of one shard need.
#[derive(Clone, Default)]
pub(super) struct Needs {
    pub(super) bytes: u64,
    /// The size of the largest payload.
    pub(super) heaviest: u64,
    /// The highest database.
    database: u32,
    /// The size of their commands.
    pub(super) logged: u64,
    /// The lengths of the longest string, and of the longest element of another value.
    longest: [usize; 2],
    /// The size of the longest command that the primary accepts.
    limit: usize,
    /// The error with which the primary refuses a transaction.
    lacks_transactions: Option<String>,
    /// The codes of the encodings.
    kinds: BTreeSet<u8>,
    /// The name of the first key.
    example: Option<Vec<u8>>,
    /// The encoding in [`EXPIRING`] that the primary cannot read, and the version whose encoding it gets instead.
    conversion: Option<(TypeCode, RdbVersion)>,
}

impl Needs {
    pub(super) fn add(&mut self, key: &Key) {
        self.bytes += (key.name.len() + key.payload.len()) as u64;
        (self.database, self.heaviest) =
            (self.database.max(key.database), self.heaviest.max(key.payload.len() as u64));
        self.logged += (key.name.len() + key.payload.len()) as u64 + OVERHEAD;
        let longest = &mut self.longest[usize::from(key.kind() != TypeCode::STRING)];
        *longest = key.shape().longest.max(*longest);
        self.kinds.insert(key.kind().0);
        self.example.get_or_insert_with(|| key.name.clone());
    }

    /// Fails unless the primary of this shard can take the keys, apart from their memory.
    pub(super) fn require(&mut self, shard: &Shard, has_functions: bool, account: &Account) -> Result<()> {
        let mut node = account.connect(&shard.primary)?;
        for trial in [["FUNCTION", "LOAD", ""], ["FUNCTION", "FLUSH", ""]].iter().filter(|_| has_functions) {
            ensure!(
                !Refusal::of(&node.call(trial)?).is_some_and(|it| it.is_denial()),
                "it refuses FUNCTION {}",
                trial[1]
            );
        }
        if let Some(second) =
            items(&node.call(&["TIME"])?).first().and_then(|text| text.as_str()?.parse().ok())
        {
            ensure!(
                Second(second).age() <= MAX_LEAD,
                "its clock shows {}, and that of this host is ahead, so keys would be left out as expired. Correct the clock",
                Second(second)
            );
        }
        if self.database > 0 {
            let selected = node.request(&["SELECT", &self.database.to_string()]);
            selected.with_context(|| format!("it has no database {}", self.database))?;
        }
        let [argument, command] = settings::limits(&mut node)?;
        let [string, element] = self.longest;
        self.limit = argument.min(command);
        ensure!(
            string <= argument && element <= self.limit,
            "a string or an element has {}; raise proto-max-bulk-len and client-query-buffer-limit",
            Bytes(string.max(element) as u64)
        );
        let Some(name) = &self.example else { return Ok(()) };
        self.conversion = None;
        for kind in self.kinds.iter().copied().map(TypeCode) {
            if !reads(&mut node, name, kind.since())? {
                let other = EXPIRING.into_iter().find(|other| EXPIRING.contains(&kind) && *other != kind);
                match other.map(TypeCode::since) {
                    Some(version) if reads(&mut node, name, version)? => {
                        self.conversion = Some((kind, version))
                    }
                    _ => bail!("its version cannot read values of the type {kind}"),
                }
            }
        }
        // This comes last, because a refused `EXEC` leaves its transaction open.
        let replies = [node.call(&["MULTI"])?, node.call(&["EXEC"])?];
        self.lacks_transactions = replies.iter().find_map(Refusal::of).map(|refusal| refusal.0);
        Ok(())
    }

    /// Sends the commands that replace a key.
    pub(super) fn write(&self, key: &Key, shard: &Shard, node: &mut Pipeline) -> Result<()> {
        node.select(key.database)?;
        let is_large = key.payload.len() > MAX_WHOLE.0.min(self.limit / 2) || key.shape().parts > MAX_WHOLE.1;
        if is_large {
            let written = match &self.lacks_transactions {
                Some(why) => Err(Refusal(why.clone()).into()),
                None => pieces::write(key, shard, node),
            };
            let Err(error) = written else { return Ok(()) };
            if !error.downcast_ref().is_some_and(Refusal::is_denial) {
                return Err(error);
            }
            static WARNING: Once = Once::new();
            WARNING.call_once(|| {
                print_stderr(format_args!(
                    "warning: large values are sent whole, which blocks the primary: {error:#}"
                ))
            });
        }
        let mut command = key.command();
        let converted = self.conversion.filter(|(kind, _)| *kind == key.kind());
        let converted = converted.map(|(_, version)| {
            payloads::for_version(&key.payload, version, seed()?).map_err(|why| anyhow!("{why}"))
        });
        let converted = converted.transpose()?;
        command[3] = converted.as_deref().unwrap_or(command[3]);
        node.send(&command)
    }
}

/// Returns whether a node accepts payloads of this version. It gets one with no valid type, and complains about either.
fn reads(node: &mut Client, name: &[u8], version: RdbVersion) -> Result<bool> {
    let mut payload = [&[u8::MAX][..], &version.number().to_le_bytes()].concat();
    payload.extend(Crc64::of(&payload).to_le_bytes());
    let reply = node.call(&[b"RESTORE", name, b"0", &payload, b"REPLACE"])?;
    let refusal = Refusal::of(&reply).context("it has accepted an invalid value")?;
    // The restore frees memory before it writes.
    let is_expected =
        ["ERR Bad data", "ERR DUMP payload", "OOM"].iter().any(|text| refusal.0.starts_with(text));
    ensure!(is_expected, "it refuses a value, or the command RESTORE: {refusal}");
    Ok(!refusal.0.starts_with("ERR DUMP payload"))
}

//! Checks that a primary can take the values of a restore, and sends each in a form that it can take.
//!
//! The checks change nothing: they read, or send commands that are invalid. A large value would block the primary, so it is built
//! from short commands under another name, and then renamed.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Once;

use anyhow::{Context, Result, anyhow, bail, ensure};
use tanist_admin::output::print_stderr;
use tanist_advice::units::Bytes;
use tanist_client::{Account, Client};
use tanist_commands::values::payloads;
use tanist_rdb::{Crc64, RdbVersion, TypeCode};
use tanist_runtime::seed::seed;
use tanist_types::HashSlot;

use super::data::Key;
use super::pipeline::{Pipeline, Refusal};
use crate::log::Scanner;
use crate::settings::Settings;
use crate::source::Shard;

/// A payload is sent whole up to the first size, and up to the second one if it has at most [`MAX_PARTS`]. A node decodes each part
/// separately, and copies the bytes within one.
const MAX_WHOLE: (usize, usize) = (1 << 20, 16 << 20);
const MAX_PARTS: usize = 20_000;
/// The encodings of hashes with fields that expire. Redis and Valkey each read only their own.
const EXPIRING: [TypeCode; 2] = [TypeCode::HASH_EXPIRING, TypeCode::HASH_METADATA];
/// Number of names that are tried to find one in a certain slot.
const MAX_NAMES: u32 = 1_000_000;

impl Key {
    fn kind(&self) -> TypeCode {
        TypeCode(self.payload[0])
    }

    fn is_large(&self) -> bool {
        let size = self.payload.len();
        size > MAX_WHOLE.1 || size > MAX_WHOLE.0 && payloads::count_parts(&self.payload) > MAX_PARTS
    }

    /// Returns another name in its slot. It is the same in each run, so a repeated restore removes what the last one has left.
    fn other_name(&self, shard: &Shard) -> Option<Vec<u8>> {
        let mut names =
            (0..MAX_NAMES).map(|i| [&self.name, format!(":tanist-restoring-{i}").as_bytes()].concat());
        let slot = HashSlot::of(&self.name);
        names.find(|name| shard.slots.is_none() || HashSlot::of(name) == slot)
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
    /// The size of the largest string, or of the largest payload that is sent whole.
    largest: u64,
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
        if !key.is_large() || key.kind() == TypeCode::STRING {
            self.largest = self.largest.max(key.payload.len() as u64);
        }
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
        if self.database > 0 {
            let selected = node.request(&["SELECT", &self.database.to_string()]);
            selected.with_context(|| format!("it has no database {}", self.database))?;
        }
        let limit = Settings::of(&mut node)?.0.get("proto-max-bulk-len").unwrap_or(u64::MAX);
        ensure!(
            self.largest <= limit,
            "a value has {}; raise proto-max-bulk-len and client-query-buffer-limit",
            Bytes(self.largest)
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
        Ok(())
    }

    /// Sends the commands that replace a key.
    pub(super) fn write(&self, key: &Key, shard: &Shard, node: &mut Pipeline) -> Result<()> {
        node.select(key.database)?;
        if let Some(name) = key.is_large().then(|| key.other_name(shard)).flatten() {
            node.finish()?;
            let Err(error) = write_in_pieces(key, &name, shard, node) else { return Ok(()) };
            // It would take memory until the next attempt.
            _ = node.request(&[b"UNLINK", &name]);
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

/// Builds the value of a key under another name, and then replaces the key.
fn write_in_pieces(key: &Key, name: &[u8], shard: &Shard, node: &mut Pipeline) -> Result<()> {
    node.request(&[b"UNLINK", name])?;
    let commands = payloads::as_commands(name, &key.payload, seed()?).map_err(|why| anyhow!("{why}"))?;
    let send = |command: crate::log::Command<'_>| {
        node.send(&Vec::from_iter(command.args.iter())).map(ControlFlow::Continue)
    };
    _ = Scanner::default().scan(&commands, send)?;
    node.finish()?;
    // After an eviction, the value could lack its first pieces.
    ensure!(
        node.client.describe()?.evicted_keys == shard.info.evicted_keys,
        "keys were evicted meanwhile. Raise maxmemory"
    );
    node.request(&[b"MULTI"])?;
    // `RENAME` alone would free the former value while the other clients wait.
    node.send(&[b"UNLINK", &key.name])?;
    node.send(&[b"RENAME", name, &key.name])?;
    if key.expiry != "0" {
        node.send(&[b"PEXPIREAT", &key.name, key.expiry.as_bytes()])?;
    }
    // A hash is gone if all its fields have expired.
    let is_gone =
        |refusal: &Refusal| EXPIRING.contains(&key.kind()) && refusal.0.starts_with("ERR no such key");
    match node.send(&[b"EXEC"]).and_then(|()| node.finish()) {
        Err(error) if error.downcast_ref().is_some_and(is_gone) => Ok(()),
        result => result,
    }
}

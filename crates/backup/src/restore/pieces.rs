//! Writes a large value without blocking the primary: builds it from short commands under another name, and then renames it.
//!
//! That key expires, so an interrupted restore leaves nothing for good. Its expiry also shows that it is whole, because a key that
//! was evicted or deleted meanwhile, and that the next piece has created again, has none.

use std::ops::ControlFlow;

use anyhow::{Context, Result, anyhow, ensure};
use tanist_commands::values::payloads;
use tanist_runtime::seed::seed;
use tanist_types::HashSlot;

use super::data::Key;
use super::needs::EXPIRING;
use super::pipeline::{Pipeline, Refusal};
use crate::log::{Command, Scanner};
use crate::source::Shard;

/// The time for all pieces, in seconds.
const LIFETIME: &[u8] = b"3600";
/// Number of names that are tried to find one in a certain slot.
const MAX_NAMES: u64 = 1_000_000;

/// Replaces a key. After an error it is unchanged.
pub(super) fn write(key: &Key, shard: &Shard, node: &mut Pipeline) -> Result<()> {
    let (first, slot) = (seed()? >> 16, HashSlot::of(&key.name));
    let suffixes = (first..first + MAX_NAMES).map(|number| format!(":tanist-restoring-{number}"));
    let mut names = suffixes.map(|suffix| [&key.name, suffix.as_bytes()].concat());
    let name = names.find(|name| shard.slots.is_none() || HashSlot::of(name) == slot);
    let name = name.context("no other name is in the slot of a large value")?;
    node.finish()?;
    build(key, &name, node)
        .and_then(|()| rename(key, &name, node))
        .inspect_err(|_| _ = node.request(&[b"UNLINK", &name]))
}

fn build(key: &Key, name: &[u8], node: &mut Pipeline) -> Result<()> {
    if EXPIRING.contains(&key.kind()) {
        // This field keeps the key while all others so far have expired.
        node.send(&[b"HSET", name, name, b""])?;
    }
    let (commands, mut sent) =
        (payloads::as_commands(name, &key.payload, seed()?).map_err(|why| anyhow!("{why}"))?, 0);
    let send = |command: Command<'_>| {
        node.send(&Vec::from_iter(command.args.iter()))?;
        sent += 1;
        // The second command of a stream can replace the result of the first.
        if sent <= 2 {
            node.send(&[b"EXPIRE", name, LIFETIME])?;
        }
        Ok(ControlFlow::Continue(()))
    };
    _ = Scanner::default().scan(&commands, send)?;
    let is_whole = node.request(&[b"TTL", name])?.as_int() > Some(0);
    ensure!(is_whole, "a large value was evicted or deleted while its pieces were sent");
    Ok(())
}

fn rename(key: &Key, name: &[u8], node: &mut Pipeline) -> Result<()> {
    let has_extra_field = EXPIRING.contains(&key.kind());
    node.request(&[b"MULTI"])?;
    if has_extra_field {
        node.send(&[b"HDEL", name, name])?;
    }
    // `RENAME` alone would free the former value while the other clients wait.
    node.send(&[b"UNLINK", &key.name])?;
    node.send(&[b"RENAME", name, &key.name])?;
    match key.expiry.as_bytes() {
        b"0" => node.send(&[b"PERSIST", &key.name])?,
        at => node.send(&[b"PEXPIREAT", &key.name, at])?,
    }
    // A hash is gone if all its fields have expired.
    let is_gone = |refusal: &Refusal| has_extra_field && refusal.0.starts_with("ERR no such key");
    match node.send(&[b"EXEC"]).and_then(|()| node.finish()) {
        Err(error) if error.downcast_ref().is_some_and(is_gone) => Ok(()),
        result => result,
    }
}

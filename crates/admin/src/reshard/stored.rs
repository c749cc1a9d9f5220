//! Makes sure that the keys of a node are on another disk before that node is emptied.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};

use super::steps::{INTERRUPTED, POLL, Worker};
use crate::client::{Client, Fields, Lookup, fields};
use crate::cluster::{Listed, Survey};

/// The least time that a node gets to write its files. Another attempt would only begin them again.
const WRITING: Duration = Duration::from_secs(600);

/// How a node stores its keys.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Storage {
    AppendOnly,
    Snapshots,
    Nothing,
}

impl Storage {
    /// `assumed` is for a node that hides its save points and has not saved yet.
    pub(super) fn of(node: &mut Client, assumed: Storage) -> Result<Storage> {
        let info = node.info("persistence")?;
        if info.text("aof_enabled") == "1" {
            return Ok(Storage::AppendOnly);
        }
        let points = fields(&node.call(&["CONFIG", "GET", "save"])?).remove("save");
        // It may not show its save points. A snapshot that nothing renews would bring back deleted keys.
        let has_file = info.number("rdb_saves") + info.number("rdb_last_load_keys_loaded") > 0
            || assumed == Storage::Snapshots;
        Ok(if points.map_or(has_file, |points| !points.is_empty()) {
            Storage::Snapshots
        } else {
            Storage::Nothing
        })
    }
}

impl Worker {
    /// Waits until one other node of its shard has stored the keys of `leaving`. If its shard has given its slots away, each
    /// of the others must have such a node, unless it stores nothing.
    pub(super) fn await_stored_keys(&self, survey: &Survey, leaving: &Listed) -> Result<()> {
        let assumed = Storage::of(&mut self.connect(&leaving.address)?, Storage::Nothing)?;
        if assumed == Storage::Nothing {
            return Ok(());
        }
        let own = survey.map.owners().find(|owner| leaving.primary.as_ref() == Some(&owner.id));
        if let Some(primary) = own {
            // The keeper repeats a step that is refused later, and each attempt would save a snapshot.
            self.require_dispensable(survey, leaving, primary)
                .with_context(|| format!("{} stays in its shard", leaving.address))?;
        }
        // Anything beyond the primary's log is of a history that the shard has given up.
        let offset = own.map_or(0, |primary| survey.offset(leaving).min(survey.offset(primary)));
        for primary in survey.map.owners().filter(|owner| own.is_none_or(|own| own.id == owner.id)) {
            let nodes = [primary].into_iter().chain(survey.map.replicas(primary));
            let mut heirs = Vec::new();
            for node in nodes.filter(|node| node.id != leaving.id && survey.has_keys_of_shard(node)) {
                heirs.push((Storage::of(&mut self.connect(&node.address)?, assumed)?, &node.address));
            }
            heirs.retain(|(storage, _)| *storage != Storage::Nothing);
            heirs.sort_by_key(|(storage, _)| *storage);
            let mut results =
                heirs.into_iter().map(|(storage, address)| self.store(address, storage, offset));
            let result = match results.next() {
                Some(first) => first.or_else(|error| results.find(Result::is_ok).unwrap_or(Err(error))),
                None if own.is_some() => {
                    bail!("no other node of its shard stores the keys of {}", leaving.address)
                }
                None => Ok(()),
            };
            result.with_context(|| {
                format!("{} may have the only files with some keys, so it stays", leaving.address)
            })?;
        }
        Ok(())
    }

    /// Waits until the files of a node have what it has now, and its log up to `offset`.
    fn store(&self, address: &str, storage: Storage, offset: u64) -> Result<()> {
        let (mut node, start) = (self.connect(address)?, Instant::now());
        while (node.info("replication")?.number("master_repl_offset") as u64) < offset {
            ensure!(!self.is_stopped(), INTERRUPTED);
            ensure!(start.elapsed() < self.timeout, "{address} lacks some of its writes");
            sleep(POLL);
        }
        let await_end = |node: &mut Client, is_running: fn(&Fields) -> bool| loop {
            let info = node.info("persistence")?;
            if !is_running(&info) {
                return Ok(info);
            }
            ensure!(!self.is_stopped(), INTERRUPTED);
            ensure!(start.elapsed() < self.timeout.max(WRITING), "{address} is still writing its files");
            sleep(POLL);
        };
        if storage == Storage::AppendOnly {
            let is_incomplete = |info: &Fields| {
                info.contains_key("tanist_aof_incomplete") && info.text("aof_last_bgrewrite_status") != "err"
            };
            let info = await_end(&mut node, is_incomplete)?;
            ensure!(
                info.text("aof_last_write_status") != "err" && !info.contains_key("tanist_aof_incomplete"),
                "{address} cannot write its append-only file"
            );
            return Ok(());
        }
        // A running snapshot lacks the last keys.
        let is_saving = |info: &Fields| info.text("rdb_bgsave_in_progress") == "1";
        let before = await_end(&mut node, is_saving)?;
        if before.number("rdb_changes_since_last_save") == 0 {
            return Ok(());
        }
        let refusal = node.request(&["BGSAVE"]).err();
        // One that has begun by itself since is as good.
        if let Some(why) = refusal.filter(|why| !why.to_string().contains("in progress")) {
            bail!("{address} refuses to save a snapshot: {why}");
        }
        let info = await_end(&mut node, is_saving)?;
        let has_saved =
            info.number("rdb_saves") > before.number("rdb_saves") || !info.contains_key("rdb_saves");
        ensure!(
            has_saved && info.text("rdb_last_bgsave_status") != "err",
            "{address} cannot save a snapshot"
        );
        Ok(())
    }
}

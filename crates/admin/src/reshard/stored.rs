//! Makes sure that the keys of a node are on another disk before that node is emptied.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use tanist_advice::deployment::Storage;
use tanist_client::Client;
use tanist_observation::Info;

use super::steps::{INTERRUPTED, POLL, Worker};
use crate::cluster::{Listed, Survey};

/// The least time that a node gets to write its files. Another attempt would only begin them again.
const WRITING: Duration = Duration::from_secs(600);

impl Worker {
    /// Waits until one other node of its shard has stored the keys of `leaving`. If its shard has given its slots away, each
    /// of the others must have such a node, unless it stores nothing.
    pub(super) fn await_stored_keys(&self, survey: &Survey, leaving: &Listed) -> Result<()> {
        let assumed = self.cluster.node(&leaving.address)?.likely_storage(Storage::Nothing);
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
                heirs.push((self.cluster.node(&node.address)?.likely_storage(assumed), &node.address));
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
        while node.describe()?.log.end.offset < offset {
            ensure!(!self.is_stopped(), INTERRUPTED);
            ensure!(start.elapsed() < self.timeout, "{address} lacks some of its writes");
            sleep(POLL);
        }
        let await_end = |node: &mut Client, is_running: fn(&Info) -> bool| loop {
            let info = node.describe()?;
            if !is_running(&info) {
                return Ok(info);
            }
            ensure!(!self.is_stopped(), INTERRUPTED);
            ensure!(start.elapsed() < self.timeout.max(WRITING), "{address} is still writing its files");
            sleep(POLL);
        };
        if storage == Storage::AppendOnly {
            let info = await_end(&mut node, |info| info.has_incomplete_aof && !info.has_failed_rewrite)?;
            ensure!(
                !info.has_failed_append && !info.has_incomplete_aof,
                "{address} cannot write its append-only file"
            );
            return Ok(());
        }
        // A running snapshot lacks the last keys.
        let is_saving = |info: &Info| info.is_saving;
        let before = await_end(&mut node, is_saving)?;
        if before.unsaved_changes == 0 {
            return Ok(());
        }
        let refusal = node.request(&["BGSAVE"]).err();
        // One that has begun by itself since is as good.
        if let Some(why) = refusal
            && node.describe().is_ok_and(|now| !now.is_saving && now.saves == before.saves)
        {
            bail!("{address} refuses to save a snapshot: {why}");
        }
        let info = await_end(&mut node, is_saving)?;
        let has_saved = info.saves > before.saves || info.saves.is_none();
        ensure!(has_saved && !info.has_failed_save, "{address} cannot save a snapshot");
        Ok(())
    }
}

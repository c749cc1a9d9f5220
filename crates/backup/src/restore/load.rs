//! Writes the data of a point to a running deployment with ordinary commands.
//!
//! The commands take the usual way to the replicas, the files and a running backup, and a repeated restore has the same
//! result. The price is that clients can see a mixture of both states meanwhile.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tanist_admin::output::print_stderr;
use tanist_advice::units::{Bytes, count, counted};
use tanist_client::{Account, items};
use tanist_types::HashSlot;
use twox_hash::XxHash3_128;

use super::data::{Data, NO_MATCH, Rest};
use super::needs::Needs;
use super::pipeline::{Pipeline, REPLY_TIMEOUT};
use crate::progress::{self, Unit};
use crate::source::{Layout, Shard, Source};

/// Number of keys that one `SCAN` asks for. It takes a few milliseconds.
const SCANNED: &[u8] = b"10000";
/// Time for the replicas to confirm the last write, in milliseconds.
const WAIT_MS: &str = "30000";

/// What a restore would change.
pub(super) struct Load<'a> {
    data: &'a Data<'a>,
    layout: Layout,
    /// For each shard of the layout.
    needs: Vec<Needs>,
    /// The sorted fingerprints of the keys that it writes.
    keys: Vec<u128>,
    rest: Rest,
}

fn fingerprint(database: u32, key: &[u8]) -> u128 {
    XxHash3_128::oneshot_with_seed(database.into(), key)
}

/// Returns the index of the shard that gets a key.
fn shard_of(layout: &Layout, key: &[u8]) -> Result<usize> {
    let slot = HashSlot::of(key);
    let owns = |shard: &Shard| shard.slots.as_ref().is_none_or(|slots| slots.own.contains(slot));
    layout
        .shards
        .iter()
        .position(owns)
        .with_context(|| format!("no shard of the cluster has slot {}", slot.number()))
}

impl<'a> Load<'a> {
    /// Fails if the deployment cannot take the data.
    pub(super) fn plan(data: &'a Data<'a>, layout: Layout, account: &Account) -> Result<Load<'a>> {
        let (mut keys, mut needs) = (Vec::new(), vec![Needs::default(); layout.shards.len()]);
        let rest = data.for_each(|key| {
            keys.push(fingerprint(key.database, &key.name));
            needs[shard_of(&layout, &key.name)?].add(key);
            Ok(())
        })?;
        keys.sort_unstable();
        ensure!(data.patterns.is_empty() || !keys.is_empty(), NO_MATCH);
        Load { data, layout, needs, keys, rest }.checked(account)
    }

    /// Returns the plan for a later layout. The data is read again only if slots have moved.
    pub(super) fn renewed(self, layout: Layout, account: &Account) -> Result<Load<'a>> {
        let [before, now] = [&self.layout, &layout].map(|one| one.shards.iter().map(|shard| &shard.slots));
        if before.eq(now) {
            Load { layout, ..self }.checked(account)
        } else {
            Load::plan(self.data, layout, account)
        }
    }

    fn checked(mut self, account: &Account) -> Result<Load<'a>> {
        let Load { data, layout, needs, rest, .. } = &mut self;
        ensure!(!layout.is_moving, "slots of the cluster are moving");
        let refusal = |shard: &Shard| format!("{} cannot take the data", shard.primary);
        for (shard, needs) in layout.shards.iter().zip(needs) {
            let has_functions =
                !rest.functions.is_empty() || data.patterns.is_empty() && shard.info.libraries > Some(0);
            needs.require(shard, has_functions, account).with_context(|| refusal(shard))?;
        }
        let is_tight = (0..self.needs.len()).any(|index| self.is_tight(index));
        let replaced = (is_tight && !self.data.patterns.is_empty())
            .then(|| self.replaced_memory(account))
            .transpose()?;
        for (index, shard) in self.layout.shards.iter().enumerate() {
            // A value is built before the former one is freed.
            let freed = |replaced: u64| replaced.saturating_sub(self.memory(self.needs[index].heaviest));
            let stays = match &replaced {
                Some(all) => shard.info.counted_memory().saturating_sub(freed(all[index])),
                None if self.data.patterns.is_empty() => {
                    shard.info.overhead.saturating_sub(shard.info.uncounted_memory.unwrap_or(0))
                }
                None => 0,
            };
            let (memory, limit) = (self.growth(index) + stays, shard.info.max_memory);
            ensure!(
                limit == 0 || memory <= limit,
                "{}: its keys and its replication backlog need about {}, and maxmemory is {}",
                refusal(shard),
                Bytes(memory),
                Bytes(limit)
            );
        }
        Ok(self)
    }

    /// Returns for each shard the bytes of the present keys that the restore replaces, as far as it may ask for them.
    fn replaced_memory(&self, account: &Account) -> Result<Vec<u64>> {
        let mut nodes = Pipeline::to_all(account, &self.layout)?;
        self.data.for_each(|key| nodes[shard_of(&self.layout, &key.name)?].measure(key))?;
        nodes.iter_mut().map(Pipeline::measured).collect()
    }

    /// Returns the bytes of memory that keys with payloads of this size take.
    fn memory(&self, bytes: u64) -> u64 {
        (self.data.memory as f64 * bytes as f64 / self.rest.bytes.max(1) as f64) as u64
    }

    /// Returns the bytes of memory that the writes add to a shard: its keys, and their commands in its backlog. Setting its data aside
    /// creates a backlog if it has none.
    fn growth(&self, shard: usize) -> u64 {
        let (info, needs) = (&self.layout.shards[shard].info, &self.needs[shard]);
        let (size, length) = (info.backlog_size.unwrap_or(0), info.backlog_length.unwrap_or(0));
        let free = if length > 0 || info.has_data() { size.saturating_sub(length) } else { 0 };
        self.memory(needs.bytes) + needs.logged.min(free)
    }

    /// Whether a shard could reach `maxmemory` while it has values of both states. It would then refuse to replace any.
    fn is_tight(&self, shard: usize) -> bool {
        let info = &self.layout.shards[shard].info;
        info.max_memory > 0 && info.counted_memory() + self.growth(shard) > info.max_memory
    }

    fn must_empty(&self, shard: usize) -> bool {
        self.data.patterns.is_empty() && self.is_tight(shard)
    }

    pub(super) fn summary(&self) -> String {
        let Layout { name, shards, .. } = &self.layout;
        let present = progress::keys(shards.iter().map(|shard| shard.info.keys()).sum());
        let primaries = Vec::from_iter(shards.iter().take(3).map(|shard| shard.primary.as_str())).join(", ");
        let place = match &shards[..] {
            [shard] if name.ends_with(&shard.primary) => name.clone(),
            [_] => format!("{name} with the primary {primaries}"),
            _ => format!(
                "{name} with {} ({primaries}{})",
                counted(shards.len(), "shard"),
                if shards.len() > 3 { ", ..." } else { "" }
            ),
        };
        let keys = progress::keys(self.keys.len() as u64);
        let (selected, rest) =
            if self.data.patterns.is_empty() { ("", "are deleted") } else { (" that match --keys", "stay") };
        let is_tight = (0..shards.len()).any(|shard| self.must_empty(shard));
        let order =
            if is_tight { " To stay below maxmemory, all present keys are deleted first." } else { "" };
        format!(
            "Without expired ones, that point has {keys}{selected}. The target is {place}, which has {present} now. Its other keys {rest}.{order}"
        )
    }

    /// Deletes the keys of a shard that the point lacks, or all if it must be emptied. Returns the number of the former.
    fn delete_others(&self, index: usize, node: &mut Pipeline) -> Result<u64> {
        let (shard, must_empty) = (&self.layout.shards[index], self.must_empty(index));
        let mut deleted = 0;
        for database in shard.info.databases.keys() {
            let mut cursor = b"0".to_vec();
            loop {
                node.select(*database)?;
                let reply = node.request(&[b"SCAN", &cursor, b"COUNT", SCANNED])?;
                let [next, keys] = items(&reply) else { anyhow::bail!("the reply to SCAN is invalid") };
                for key in items(keys).iter().filter_map(|key| key.as_bytes()) {
                    let is_other = self.keys.binary_search(&fingerprint(*database, key)).is_err();
                    if is_other || must_empty {
                        node.send(&[b"UNLINK", key])?;
                        deleted += u64::from(is_other);
                    }
                }
                cursor = next.as_bytes().unwrap_or(b"0").to_vec();
                if cursor == b"0" {
                    break;
                }
            }
        }
        node.finish()?;
        let start = Instant::now();
        while must_empty && node.client.describe()?.pending_frees > Some(0) && start.elapsed() < REPLY_TIMEOUT
        {
            std::thread::sleep(Duration::from_millis(10));
        }
        Ok(deleted)
    }
}

/// Changes the deployment. Returns the numbers of written and of deleted keys.
pub(super) fn run(load: &Load<'_>, source: &mut Source) -> Result<(u64, u64)> {
    let Load { data, layout, .. } = load;
    let (mut nodes, mut deleted) = (Pipeline::to_all(source.account(), layout)?, 0);
    for (index, (shard, node)) in
        layout.shards.iter().zip(&mut nodes).enumerate().filter(|_| data.patterns.is_empty())
    {
        // This comes first, because it frees memory.
        deleted += load.delete_others(index, node).with_context(|| shard.primary.clone())?;
        if shard.info.libraries > Some(0) {
            node.send(&[b"FUNCTION", b"FLUSH"])?;
        }
        load.rest
            .functions
            .iter()
            .try_for_each(|code| node.send(&[b"FUNCTION", b"LOAD", b"REPLACE", code]))?;
    }
    let bar = progress::bar("writing".to_owned(), Unit::Keys, Some(load.keys.len() as u64));
    data.for_each(|key| {
        let index = shard_of(layout, &key.name)?;
        bar.inc(1);
        load.needs[index].write(key, &layout.shards[index], &mut nodes[index])
    })?;
    for (shard, node) in layout.shards.iter().zip(&mut nodes) {
        node.finish()?;
        let replicas = shard.replicas.len();
        let confirmed = node.client.request(&["WAIT", &replicas.to_string(), WAIT_MS])?.as_int().unwrap_or(0);
        if confirmed < replicas as i64 {
            print_stderr(format_args!(
                "warning: {confirmed} of the {replicas} replicas of {} have the data yet",
                shard.primary
            ));
        }
    }
    let later = source.layout()?.whole()?;
    ensure!(later.has_primaries_of(layout), "a primary was replaced, or slots have moved");
    let evicted = |layout: &Layout| layout.shards.iter().map(|shard| shard.info.evicted_keys).sum::<u64>();
    let evicted = evicted(&later).saturating_sub(evicted(layout));
    ensure!(evicted == 0, "{} keys were evicted meanwhile. Raise maxmemory", count(evicted));
    Ok((load.keys.len() as u64, deleted))
}

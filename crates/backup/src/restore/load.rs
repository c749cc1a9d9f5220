//! Writes the data of a point to a running deployment with ordinary commands.
//!
//! The commands take the usual way to the replicas, the files and a running backup, and a repeated restore has the same
//! result. The price is that clients can see a mixture of both states meanwhile.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tanist_admin::output::print_stderr;
use tanist_advice::units::{Bytes, count, counted};
use tanist_client::{Account, Client, items};
use tanist_types::HashSlot;
use twox_hash::XxHash3_128;

use super::data::{Data, NO_MATCH, Rest};
use crate::progress::{self, Unit};
use crate::source::{Layout, Shard, Source};

/// Limits of a pipeline: its commands, and their bytes.
const BATCH: (usize, usize) = (512, 4 << 20);
/// Time limit of each reply. A primary may hold writes for a slow replica.
const REPLY_TIMEOUT: Duration = Duration::from_secs(120);
/// Time for the replicas to confirm the last write, in milliseconds.
const WAIT_MS: &str = "30000";

/// Number of names that are tried to find one in the slots of a shard.
const MAX_TRIAL_NAMES: u32 = 100_000;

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
            let needs = &mut needs[shard_of(&layout, &key.name)?];
            needs.bytes += (key.name.len() + key.payload.len()) as u64;
            (needs.database, needs.largest) =
                (needs.database.max(key.database), needs.largest.max(key.payload.len() as u64));
            if needs.samples.get(&key.payload[0]).is_none_or(|(_, other)| key.payload.len() < other.len()) {
                needs.samples.insert(key.payload[0], (key.name.clone(), key.payload.clone()));
            }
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

    fn checked(self, account: &Account) -> Result<Load<'a>> {
        let Load { data, layout, needs, rest, .. } = &self;
        ensure!(!layout.is_moving, "slots of the cluster are moving");
        for (shard, needs) in layout.shards.iter().zip(needs) {
            let has_functions =
                !rest.functions.is_empty() || data.patterns.is_empty() && shard.info.libraries > Some(0);
            // The keys that --keys replaces are not known, so all present ones count.
            let stays = shard.info.counted_memory() * u64::from(!data.patterns.is_empty());
            needs
                .require(shard, self.memory(needs) + stays, has_functions, account)
                .with_context(|| format!("{} cannot take the data", shard.primary))?;
        }
        Ok(self)
    }

    /// Returns the bytes of memory that the keys of one shard take.
    fn memory(&self, needs: &Needs) -> u64 {
        (self.data.memory as f64 * needs.bytes as f64 / self.rest.bytes.max(1) as f64) as u64
    }

    /// Whether a shard could reach `maxmemory` while it has values of both states. It would then refuse to replace any.
    fn must_empty(&self, shard: usize) -> bool {
        let info = &self.layout.shards[shard].info;
        info.max_memory > 0 && info.counted_memory() + self.memory(&self.needs[shard]) > info.max_memory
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
                node.finish()?;
                let reply = node.client.request(&[b"SCAN".as_slice(), &cursor, b"COUNT", b"1000"])?;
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

/// What the keys of one shard need.
#[derive(Clone, Default)]
struct Needs {
    bytes: u64,
    /// The highest database.
    database: u32,
    /// The size of the largest payload.
    largest: u64,
    /// For each encoding, the name and the payload of its smallest key.
    samples: BTreeMap<u8, (Vec<u8>, Vec<u8>)>,
}

impl Needs {
    fn require(&self, shard: &Shard, memory: u64, has_functions: bool, account: &Account) -> Result<()> {
        let mut node = account.connect(&shard.primary)?;
        // These arguments are invalid, so they change nothing.
        for trial in [["FUNCTION", "LOAD", ""], ["FUNCTION", "FLUSH", ""]].iter().filter(|_| has_functions) {
            let is_refusal =
                |error: &[u8]| error.starts_with(b"NOPERM") || error.starts_with(b"ERR unknown command");
            ensure!(
                !node.call(trial)?.as_error().is_some_and(is_refusal),
                "it refuses FUNCTION {}",
                trial[1]
            );
        }
        if self.database > 0 {
            let selected = node.request(&["SELECT", &self.database.to_string()]);
            selected.with_context(|| format!("it has no database {}", self.database))?;
        }
        let (limit, largest) =
            (node.setting("proto-max-bulk-len")?.parse().unwrap_or(u64::MAX), Bytes(self.largest));
        ensure!(
            self.largest <= limit,
            "a value has {largest}; raise proto-max-bulk-len and client-query-buffer-limit"
        );
        let limit = shard.info.max_memory;
        ensure!(
            limit == 0 || memory <= limit,
            "its keys need about {}, and maxmemory is {}",
            Bytes(memory),
            Bytes(limit)
        );
        for (name, payload) in self.samples.values() {
            let is_own = |name: &Vec<u8>| {
                shard.slots.as_ref().is_none_or(|slots| slots.own.contains(HashSlot::of(name)))
            };
            let mut names =
                (0..MAX_TRIAL_NAMES).map(|i| [name, format!(":tanist-trial-{i}").as_bytes()].concat());
            let Some(name) = names.find(is_own) else { continue };
            // A key that has expired is checked, but not created. The restore frees memory before it writes.
            let reply = node.call(&[b"RESTORE".as_slice(), &name, b"1", payload, b"ABSTTL"])?;
            if let Some(error) = reply.as_error().filter(|error| !error.starts_with(b"OOM")) {
                anyhow::bail!(
                    "it refuses a value, or the command RESTORE: {}",
                    String::from_utf8_lossy(error)
                );
            }
        }
        Ok(())
    }
}

/// Changes the deployment. Returns the numbers of written and of deleted keys.
pub(super) fn run(load: &Load<'_>, source: &mut Source) -> Result<(u64, u64)> {
    let Load { data, layout, .. } = load;
    let nodes = layout.shards.iter().map(|shard| Pipeline::open(source.account(), &shard.primary));
    let (mut nodes, mut deleted): (Vec<Pipeline>, u64) = (nodes.collect::<Result<_>>()?, 0);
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
        let node = &mut nodes[shard_of(layout, &key.name)?];
        bar.inc(1);
        node.select(key.database).and_then(|()| node.send(&key.command()))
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

/// A connection to a primary that sends commands in batches.
struct Pipeline {
    client: Client,
    address: String,
    database: u32,
    /// The commands and the bytes that are queued.
    queued: (usize, usize),
}

impl Pipeline {
    fn open(account: &Account, address: &str) -> Result<Pipeline> {
        let client = account.connect(address)?;
        client.set_timeout(Some(REPLY_TIMEOUT))?;
        Ok(Pipeline { client, address: address.to_owned(), database: 0, queued: (0, 0) })
    }

    fn select(&mut self, database: u32) -> Result<()> {
        if std::mem::replace(&mut self.database, database) != database {
            self.send(&[b"SELECT", database.to_string().as_bytes()])?;
            // After a refusal, the next commands would change another database.
            self.finish()?;
        }
        Ok(())
    }

    fn send(&mut self, command: &[&[u8]]) -> Result<()> {
        self.client.queue(command);
        self.queued =
            (self.queued.0 + 1, self.queued.1 + command.iter().map(|word| word.len()).sum::<usize>());
        if self.queued.0 >= BATCH.0 || self.queued.1 >= BATCH.1 { self.finish() } else { Ok(()) }
    }

    /// Sends the queued commands, and fails at the first error reply.
    fn finish(&mut self) -> Result<()> {
        self.client
            .complete(std::mem::take(&mut self.queued).0)
            .with_context(|| format!("{} has failed", self.address))
    }
}

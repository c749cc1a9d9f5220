//! Compares a node with the one whose keys it gets, so that it keeps them as well.

use anyhow::{Context, Result, ensure};

use super::stored::Storage;
use crate::account::Account;
use crate::client::{Client, Lookup, fields, flat, items, text};
use crate::successors::used_and_limit;

/// A new node gets a warning if it differs from the cluster in one of these.
const COMPARED: [&str; 9] = [
    "list-compress-depth",
    "appendonly",
    "appendfsync",
    "save",
    "maxmemory",
    "maxmemory-policy",
    "cluster-databases",
    "stream-idmp-duration",
    "stream-idmp-maxsize",
];

/// Fails if a replica would evict or expire keys, or refuse writes, as soon as it has replaced its primary. Until then it ignores its limit.
pub(super) fn require_able_successor(account: &Account, successor: &str, primary: &str) -> Result<()> {
    let (mut node, mut model) = (account.connect(successor)?, account.connect(primary)?);
    let (own, usual) = (node.info("memory")?, model.info("memory")?);
    require_same_time((successor, &mut node), (primary, &mut model))?;
    let ((used, limit), former) = (used_and_limit(&own), usual.number("maxmemory"));
    let is_stricter =
        limit < former || former == 0 || own.text("maxmemory_policy") != usual.text("maxmemory_policy");
    ensure!(
        limit == 0 || used < limit - limit / 10 || !is_stricter,
        "{successor} uses {} MB of its maxmemory of {} MB, so it would evict keys or refuse writes in place of {primary}. Give it the \
         same maxmemory and maxmemory-policy",
        used >> 20,
        limit >> 20
    );
    Ok(())
}

/// Fails if a node's clock is ahead of that of a model, so that it would delete the keys of that before their expiry.
pub(super) fn require_same_time(
    (address, node): (&str, &mut Client),
    (of_model, model): (&str, &mut Client),
) -> Result<()> {
    const MAX_LEAD_SECONDS: u64 = 5;
    let seconds = |server: &mut Client| -> Result<Option<u64>> {
        Ok(items(&server.call(&["TIME"])?).first().and_then(text).and_then(|seconds| seconds.parse().ok()))
    };
    let lead = seconds(node)?.zip(seconds(model)?).map_or(0, |(own, usual)| own.saturating_sub(usual));
    ensure!(
        lead <= MAX_LEAD_SECONDS,
        "the clock of {address} is {lead} seconds ahead of that of {of_model}, so keys would expire early"
    );
    Ok(())
}

/// Counts the evictions of a node that gets keys, unless it is a cache that may evict any key.
pub(super) struct Evictions {
    address: String,
    node: Client,
    before: usize,
}

impl Evictions {
    /// Returns `None` for a node that evicts nothing, or any key.
    pub(super) fn watch(address: &str, mut node: Client) -> Result<Option<Evictions>> {
        let memory = node.info("memory")?;
        let is_at_risk =
            memory.number("maxmemory") > 0 && memory.text("maxmemory_policy").starts_with("volatile");
        let before = node.info("stats")?.number("evicted_keys");
        Ok(is_at_risk.then(|| Evictions { address: address.to_owned(), node, before }))
    }

    /// Fails if the node has evicted keys since. One that does not reply passes, because its move fails anyway.
    pub(super) fn require_none(&mut self) -> Result<()> {
        let count = self
            .node
            .info("stats")
            .map_or(0, |stats| stats.number("evicted_keys").saturating_sub(self.before));
        ensure!(
            count == 0,
            "{} has reached its maxmemory, and has evicted {count} keys. Raise that limit",
            self.address
        );
        Ok(())
    }
}

/// Whether a node has no keys, and is not loading any.
pub(crate) fn is_empty(node: &mut Client) -> Result<bool> {
    Ok(node.info("persistence")?.text("loading") != "1" && node.info("keyspace")?.is_empty())
}

/// Returns the node of a shard that stores its keys best, with a connection. Some clusters spare their primaries the files.
/// The first address is that of the primary, which must reply.
pub(super) fn storing_node<'a>(
    shard: impl IntoIterator<Item = &'a str>,
    connect: impl Fn(&str) -> Result<Client>,
) -> Result<(&'a str, Client)> {
    let mut nodes = shard.into_iter().map(|address| {
        let mut node = connect(address)?;
        anyhow::Ok((Storage::of(&mut node, Storage::Nothing)?, address, node))
    });
    let primary = nodes.next().context("a shard has no node")??;
    let (_, address, node) = match primary.0 {
        Storage::Nothing => nodes.flatten().find(|node| node.0 != Storage::Nothing).unwrap_or(primary),
        Storage::AppendOnly | Storage::Snapshots => primary,
    };
    Ok((address, node))
}

/// Fails if a node would store none of the keys that it gets from a model which stores them.
pub(super) fn require_files(
    (address, node): (&str, &mut Client),
    (of_model, model): (&str, &mut Client),
) -> Result<()> {
    // A node may refuse `CONFIG`, and then does not show its save points.
    let stores = |node: &mut Client| -> Result<Option<bool>> {
        let appends = node.info("persistence")?.text("aof_enabled") == "1";
        let save = fields(&node.call(&["CONFIG", "GET", "save"])?).remove("save");
        Ok(if appends { Some(true) } else { save.map(|points| !points.is_empty()) })
    };
    let (own, usual) = (stores(node)?, stores(model)?);
    ensure!(
        own.is_some() || usual != Some(true),
        "{address} has no append-only file, unlike {of_model}, and does not show its save points"
    );
    ensure!(
        own != Some(false) || usual == Some(false),
        "{address} has neither save points nor an append-only file, so a restart would lose keys that {of_model} has stored"
    );
    Ok(())
}

/// Returns a sentence for each way in which a node would keep keys or admit clients differently from a model.
pub(super) fn differences(
    (address, node): (&str, &mut Client),
    (of_model, model): (&str, &mut Client),
) -> Result<Vec<String>> {
    let mut sentences = Vec::new();
    if node.setting("appendonly")?.is_empty() || model.setting("appendonly")?.is_empty() {
        sentences.push(format!(
            "the directives of {address} and {of_model} cannot be compared, because CONFIG is refused"
        ));
    }
    for name in COMPARED {
        let (own, usual) = (node.setting(name)?, model.setting(name)?);
        if own != usual && !usual.is_empty() && (!own.is_empty() || name == "save") {
            let own = if own.is_empty() { "\"\"" } else { &own };
            sentences.push(format!("{address} has {name} {own}, but {of_model} has {usual}"));
        }
    }
    // Servers differ in whether they list this flag.
    let users = |server: &mut Client| -> Result<String> {
        Ok(flat(&server.call(&["ACL", "LIST"])?).replace(" sanitize-payload", "").replace(" alldbs", ""))
    };
    if users(node)? != users(model)? {
        sentences.push(format!("{address} has other ACL users or rules than {of_model}"));
    }
    Ok(sentences)
}

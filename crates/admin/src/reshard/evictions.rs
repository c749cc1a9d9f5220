//! Watches a node that gets keys, so that a move stops when it evicts some.

use anyhow::{Result, ensure};
use tanist_client::Client;

/// Counts the evictions of a node that gets keys, unless it is a cache that may evict any key.
pub(super) struct Evictions {
    address: String,
    node: Client,
    before: u64,
}

impl Evictions {
    /// Returns `None` for a node that evicts nothing, or any key.
    pub(super) fn watch(address: &str, mut node: Client) -> Result<Option<Evictions>> {
        let info = node.describe()?;
        let is_at_risk = info.max_memory > 0 && info.eviction_policy.starts_with("volatile");
        Ok(is_at_risk.then(|| Evictions { address: address.to_owned(), node, before: info.evicted_keys }))
    }

    /// Fails if the node has evicted keys since. One that does not reply passes, because its move fails anyway.
    pub(super) fn require_none(&mut self) -> Result<()> {
        let count = self.node.describe().map_or(0, |info| info.evicted_keys.saturating_sub(self.before));
        ensure!(
            count == 0,
            "{} has reached its maxmemory, and has evicted {count} keys. Raise that limit",
            self.address
        );
        Ok(())
    }
}

//! Compares a node with the one whose role or keys it may get. The rules and the checks before a change share these results.

use std::collections::BTreeSet;

use tanist_observation::Info;

use super::Node;

/// The directives whose change in a failover applications would notice. None of them is secret.
const SHARED: [&str; 12] = [
    "maxmemory",
    "maxmemory-policy",
    "appendonly",
    "appendfsync",
    "save",
    "databases",
    "cluster-databases",
    "notify-keyspace-events",
    "min-replicas-to-write",
    "min-replicas-max-lag",
    "proto-max-bulk-len",
    "list-compress-depth",
];

/// Those that not all servers have.
const SHARED_BY_ONE_SERVER: [&str; 7] = [
    "replica-reads",
    "repl-redis-version",
    "stream-idmp-duration",
    "stream-idmp-maxsize",
    "quorum-commit-witnesses",
    "replicate-settings",
    "replicate-users",
];

/// How a node stores its keys, from the best to the worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[allow(missing_docs)]
pub enum Storage {
    AppendOnly,
    Snapshots,
    Nothing,
}

impl Node {
    /// Returns how it stores its keys; `None` if it has no append-only file, and hides its save points.
    #[must_use]
    pub fn storage(&self) -> Option<Storage> {
        match &self.config {
            config if config.appendonly => Some(Storage::AppendOnly),
            _ if self.is_config_hidden => None,
            config => Some(if config.save.is_empty() { Storage::Nothing } else { Storage::Snapshots }),
        }
    }

    /// Like [`Node::storage`]. A node that hides its save points has some if it has saved or loaded a snapshot, and otherwise
    /// stores its keys as `assumed`.
    #[must_use]
    pub fn likely_storage(&self, assumed: Storage) -> Storage {
        let has_file = self.info().is_some_and(|info| info.saves > Some(0) || info.loaded_keys > Some(0));
        let has_points = has_file || assumed == Storage::Snapshots;
        self.storage().unwrap_or(if has_points { Storage::Snapshots } else { Storage::Nothing })
    }

    /// Returns the seconds and the changes of each save point.
    pub(crate) fn save_points(&self) -> BTreeSet<(u64, u64)> {
        self.config.save.iter().map(|point| (point.seconds, point.changes)).collect()
    }

    /// Returns the directives that matter to applications, and have other values than on a model.
    pub(crate) fn differing_settings(&self, model: &Node) -> Vec<&'static str> {
        let is_alike = self.member.program == model.member.program;
        let differs = |name: &&str| match *name {
            "save" => self.save_points() != model.save_points(),
            "appendfsync" if !model.config.appendonly => false,
            // A replica gets these through the log, so its file need not have them.
            "replicate-settings" | "replicate-users" if self.info().is_none() => false,
            name => self.setting(name) != model.setting(name),
        };
        SHARED
            .into_iter()
            .chain(SHARED_BY_ONE_SERVER.into_iter().filter(|_| is_alike))
            .filter(differs)
            .collect()
    }

    /// Returns the enabled users that only one of two nodes has, or that have other rules on each.
    pub(crate) fn differing_users(&self, model: &Node) -> Vec<String> {
        let (Some(mut here), Some(mut there)) = (self.users(), model.users()) else { return Vec::new() };
        let [own, theirs] =
            [self, model].map(|node| (node.member.program, node.info().map(|info| info.process.version())));
        // Other versions print the same permissions in other words.
        for rules in there.values_mut().chain(here.values_mut()).filter(|_| own != theirs) {
            rules.retain(|rule| rule.starts_with('#') || rule == "nopass");
        }
        let names: BTreeSet<&String> = there.keys().chain(here.keys()).collect();
        names.into_iter().filter(|name| there.get(*name) != here.get(*name)).cloned().collect()
    }

    /// Whether its `maxmemory` is lower than that of its running primary, and than the data there.
    pub(crate) fn is_too_small_for(&self, primary: &Node) -> bool {
        let limit = Some(primary.config.maxmemory).filter(|limit| *limit > 0).unwrap_or(u64::MAX);
        primary.info().is_some_and(|info| (1..info.used_memory.min(limit)).contains(&self.config.maxmemory))
    }

    /// Whether it is a replica that needs a tenth more than its `maxmemory`, as with other encodings than its primary. That
    /// of a full cache is always slightly above or below the limit.
    pub(crate) fn is_overfull_replica(&self) -> bool {
        let limit = self.config.maxmemory;
        let is_overfull = |info: &Info| info.counted_memory().saturating_sub(limit) > limit / 10;
        !self.is_primary && limit > 0 && self.info().is_some_and(is_overfull)
    }

    /// Returns what this replica would do in the place of its primary for lack of memory. It ignores `maxmemory` until then.
    pub(crate) fn shortage_in_place_of(&self, primary: &Node) -> Option<&'static str> {
        let (own, theirs) = (self.info()?, primary.info()?);
        let (used, limit) = (own.counted_memory(), own.max_memory);
        if limit == 0 || used <= limit {
            return None;
        }
        let has_victims = !own.eviction_policy.starts_with("volatile-") || own.total(|db| db.expiring) > 0;
        if !self.evicts() || !has_victims {
            return Some("refuse writes");
        }
        // A primary near its limit evicts keys itself, though only a few, and a lower limit on the replica is a choice.
        let (usual, former) = (theirs.counted_memory(), theirs.max_memory);
        let keeps_more = usual < former - former / 10 || used > usual.saturating_add(usual / 4);
        ((1..=limit).contains(&former) && keeps_more).then_some("evict keys")
    }
}

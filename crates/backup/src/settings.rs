//! The settings of a node that the replay of its data depends on.

use std::collections::BTreeMap;

use anyhow::Result;
use serde::{Deserialize, Serialize};
use tanist_client::{Client, fields};
use tanist_replication::Observer;

use crate::log::Renames;

/// Values of the directives in [`Observer::SHAPING`]. A missing one has its default, or is not known.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Settings(BTreeMap<String, i64>);

impl Settings {
    /// Asks a node, also for its renamed commands. Other servers reveal only what `CONFIG GET` may read.
    pub(crate) fn of(node: &mut Client) -> Result<(Settings, Renames)> {
        let reply = node.call(&["REPLCONF", Observer::SETTINGS])?;
        let mut all = fields(&reply);
        if reply.as_error().is_some() {
            Observer::SHAPING.iter().for_each(|name| node.queue(&[b"CONFIG", b"GET", name.as_bytes()]));
            node.flush()?;
            for _ in Observer::SHAPING {
                all.extend(fields(&node.read()?));
            }
        }
        let numbers = all.iter().filter_map(|(name, value)| Some((name.clone(), value.parse().ok()?)));
        let renames = all.iter().filter_map(|(name, value)| {
            Some((name.strip_prefix(Observer::RENAMED)?.to_owned(), value.clone()))
        });
        Ok((Settings(numbers.collect()), renames.collect()))
    }

    pub(crate) fn get(&self, name: &str) -> Option<u64> {
        self.0.get(name).and_then(|value| u64::try_from(*value).ok())
    }

    /// Returns the number of databases, or zero.
    pub(crate) fn databases(&self) -> u32 {
        let [plain, of_cluster] = ["databases", "cluster-databases"].map(|name| self.get(name).unwrap_or(0));
        u32::try_from(plain.max(of_cluster)).unwrap_or(0)
    }

    /// Returns the lines of configuration for the encodings and the size of values. An archive can name no other directive.
    pub(crate) fn directives(&self) -> impl Iterator<Item = (&'static str, i64)> {
        let names = Observer::SHAPING.into_iter().filter(|name| !name.ends_with("databases"));
        names.filter_map(|name| Some((name, *self.0.get(name)?)))
    }
}

/// Returns the lengths of the longest argument and of the longest command that a node accepts. One that it does not reveal to this
/// user has no limit.
pub(crate) fn limits(node: &mut Client) -> Result<[usize; 2]> {
    const NAMES: [&str; 2] = ["proto-max-bulk-len", "client-query-buffer-limit"];
    let mut all = BTreeMap::new();
    for request in [
        ["REPLCONF", Observer::SETTINGS].as_slice(),
        &["CONFIG", "GET", NAMES[0]],
        &["CONFIG", "GET", NAMES[1]],
    ] {
        all.extend(fields(&node.call(request)?));
    }
    Ok(NAMES.map(|name| all.get(name).and_then(|value| value.parse().ok()).unwrap_or(usize::MAX)))
}

//! Copies the libraries of functions, which belong to a shard and not to its slots.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail};
use tanist_client::{Value, items, text};

use super::steps::Worker;
use crate::cluster::{Listed, Map};
use crate::output::print_stderr;

/// The code of each library, by its name. It need not be text.
type Libraries = BTreeMap<String, Vec<u8>>;

impl Worker {
    /// Gives a new shard the functions that the applications call on the others. If its own libraries conflict with those, they
    /// are deleted, unless it has the only copy of one.
    pub(super) fn copy_functions(&self, map: &Map, source: &Listed, target: &Listed) -> Result<()> {
        let (present, mut client) = (self.libraries(target)?, self.connect(&target.address)?);
        let fits = self.libraries(source)?.iter().all(|(name, code)| match present.get(name) {
            Some(own) => own == code,
            None => client.request(&[&b"FUNCTION"[..], b"LOAD", code]).is_ok(),
        });
        if fits {
            return Ok(());
        }
        self.require_libraries_elsewhere(map, target).with_context(|| {
            format!("the functions of {} conflict with those of the cluster", target.address)
        })?;
        let Value::Bulk(dump) = self.send(&source.address, &["FUNCTION", "DUMP"])? else { return Ok(()) };
        let restored = client.request(&[&b"FUNCTION"[..], b"RESTORE", &dump, b"FLUSH"]);
        restored.map(drop).with_context(|| format!("cannot copy the functions to {}", target.address))
    }

    fn libraries(&self, node: &Listed) -> Result<Libraries> {
        // The user may lack `FUNCTION` in a cluster that has no use for it.
        if self.connect(&node.address)?.describe()?.libraries == Some(0) {
            return Ok(Libraries::new());
        }
        let library = |entry| {
            let field = |name| {
                items(entry).as_chunks::<2>().0.iter().find(|pair| text(&pair[0]).as_deref() == Some(name))
            };
            let Value::Bulk(code) = &field("library_code")?[1] else { return None };
            Some((text(&field("library_name")?[1])?, code.to_vec()))
        };
        Ok(items(&self.send(&node.address, &["FUNCTION", "LIST", "WITHCODE"])?)
            .iter()
            .filter_map(library)
            .collect())
    }

    /// Gives a shard the libraries whose names it lacks, because the moved keys may need them.
    pub(super) fn add_libraries(&self, source: &Listed, target: &Listed) -> Result<()> {
        let present = self.libraries(target)?;
        for (name, code) in self.libraries(source)?.iter().filter(|(name, _)| !present.contains_key(*name)) {
            // Another library there may have one of its functions.
            if let Err(why) = self.connect(&target.address)?.request(&[&b"FUNCTION"[..], b"LOAD", code]) {
                print_stderr(format_args!(
                    "warning: cannot copy the library {name} to {}: {why}",
                    target.address
                ));
            }
        }
        Ok(())
    }

    /// Fails if no other shard with slots has the code of one of a node's libraries.
    pub(super) fn require_libraries_elsewhere(&self, map: &Map, node: &Listed) -> Result<()> {
        let mut own = self.libraries(node)?;
        // In a new cluster, no primary has slots yet.
        let counts =
            |other: &&Listed| other.primary.is_none() && (!other.slots.is_empty() || !map.has_owners());
        for other in map.nodes().iter().filter(counts).filter(|other| other.id != node.id) {
            if !own.is_empty() {
                let theirs = self.libraries(other)?;
                own.retain(|name, code| theirs.get(name) != Some(code));
            }
        }
        if let Some(name) = own.keys().next() {
            bail!(
                "only {} has this code of the library {name}. Load it on the other shards, or delete it there",
                node.address
            );
        }
        Ok(())
    }
}

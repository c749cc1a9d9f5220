//! W27: if the power failed now, the files of a node would load to exactly the data at the log position that they claim,
//! and that position is not before anything that the node counts as durable.
//!
//! The check lets the power fail on a copy of the disk, and starts a second node on it with the server's code.

use crate::calls::Calls;
use crate::disk::Disk;
use crate::node::new_node;
use crate::threads::{OwnNode, Shared};
use crate::volume::Volume;
use std::collections::BTreeMap;
use tanist_config::ServerConfig;
use tanist_durable::run_blocking;
use tanist_node::{Node, Outputs};
use tanist_storage::Source;
use tanist_types::{LogPos, Now, ReplId, Rng};

/// A hash of the data at each position at which a step of a node has ended.
#[derive(Debug, Default)]
pub(crate) struct FileCheck {
    data: BTreeMap<(ReplId, LogPos), String>,
}

/// The files to check.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Checked {
    AppendOnlyFile,
    Snapshot,
}

/// The entry that ends at `position` in a node's log, unless its history was dropped.
fn entry(node: &Node, position: LogPos) -> Option<(ReplId, LogPos)> {
    node.quorum_status().lineage.segment_before(position).map(|segment| (segment.id, position))
}

impl FileCheck {
    /// Records the data at the end of a node's log.
    pub(crate) fn record(&mut self, node: &Node) {
        if let Some(last) = entry(node, node.quorum_status().end) {
            self.data.entry(last).or_insert_with(|| node.digest());
        }
    }

    /// Checks the data that a node has loaded.
    pub(crate) fn check_data(&self, node: &Node) -> Result<(), String> {
        let end = node.quorum_status().end;
        match entry(node, end).and_then(|last| self.data.get(&last)) {
            Some(data) if *data != node.digest() => {
                Err(format!("load other data than that of position {end}"))
            }
            _ => Ok(()),
        }
    }

    /// Checks files that a power failure has left on the disk of a running node.
    pub(crate) fn check(
        &self,
        running: &Node,
        left: Volume,
        checked: Checked,
        now: Now,
        rng: &mut Rng,
    ) -> Result<(), String> {
        let appendonly = checked == Checked::AppendOnlyFile;
        let durable = running.durable_end().filter(|end| appendonly && *end > LogPos::ZERO);
        let config = ServerConfig { appendonly, ..running.config().clone() };
        let Some(loaded) = start(config, left, now, rng).map_err(|why| format!("do not load: {why}"))? else {
            return durable.map_or(Ok(()), |end| Err(format!("are missing, but {end} counts as durable")));
        };
        self.check_data(&loaded)?;
        let end = loaded.quorum_status().end;
        let is_other = |at| entry(&loaded, at).zip(entry(running, at)).is_some_and(|(a, b)| a != b);
        match durable {
            Some(durable) if end < durable || is_other(durable) => {
                Err(format!("end at {end} without the entries to {durable}, which count as durable"))
            }
            _ => Ok(()),
        }
    }
}

/// Starts a node on these files. Returns `None` if it is to load an append-only file and there is none.
fn start(config: ServerConfig, files: Volume, now: Now, rng: &mut Rng) -> Result<Option<OwnNode>, String> {
    let disk = Disk::default();
    disk.volume.replace(files);
    let host = Shared::new(Calls::on(&disk, Rng::from_seed(0)));
    host.calls.working_dir.replace(config.dir.clone());
    let source = run_blocking(tanist_storage::find(&host.calls, &config, None))?;
    if config.appendonly && matches!(source, Source::Snapshot) {
        return Ok(None);
    }
    let mut node = OwnNode::new(new_node(config, rng, now));
    host.lend(&mut node, now, &mut Outputs::new(), || run_blocking(tanist_storage::load(&host, source)))?;
    Ok(Some(node))
}

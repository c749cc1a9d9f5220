//! Protects the data that a running group had before a drill.

use anyhow::{Context, Result, bail};
use tanist_observation::Info;

use super::{Experiment, Fault};
use crate::group::{Layout, Member, config};

/// What a node reports, and how it would start again.
struct Node {
    info: Info,
    /// Its configuration file has `appendonly yes` and its present `dir`, which `CONFIG SET` alone does not change.
    loads_append_only_file: bool,
}

impl Node {
    fn read(layout: &Layout, node: &Member) -> Result<Node> {
        let cannot = || format!("cannot check the data of {}", node.label());
        let mut client = layout.login(node).with_context(cannot)?;
        let info = client.describe().with_context(cannot)?;
        // The command may be renamed.
        let dir = tanist_client::fields(&client.call(&["CONFIG", "GET", "dir"]).with_context(cannot)?)
            .remove("dir");
        let has_moved = |configured: &str| {
            let [now, next] = [dir.as_deref().unwrap_or(configured), configured]
                .map(|dir| layout.member_dir(node).join(dir).canonicalize().ok());
            now != next
        };
        let loaded = config::read_node(layout, node, &std::fs::read(layout.conf(node))?);
        // The file of another program may be unreadable here.
        Ok(Node {
            info,
            loads_append_only_file: loaded
                .map_or(true, |loaded| loaded.config.appendonly && !has_moved(&loaded.config.dir)),
        })
    }

    /// Whether the node's files have all its data if it is killed now.
    fn has_stored_all(&self) -> bool {
        // The append-only file is incomplete until the first rewrite has succeeded, and `INFO` does not show which one that is.
        let info = &self.info;
        let awaits_rewrite = info.is_rewrite_running || info.is_rewrite_scheduled || info.has_failed_rewrite;
        self.loads_append_only_file && info.has_aof && !info.has_failed_append && !awaits_rewrite
    }
}

/// Refuses a fault that can leave no copy of the group's data.
pub fn require_safe(layout: &Layout, experiment: &Experiment) -> Result<()> {
    let nodes = layout.nodes().map(|node| Node::read(layout, node)).collect::<Result<Vec<_>>>()?;
    let Some((why, remedy)) = danger(&nodes, experiment.fault, experiment.down_for.is_some()) else {
        return Ok(());
    };
    bail!(
        "{} would delete the data of the group in {}: {why}. Nothing was changed. {remedy}, omit --dir to drill a \
         temporary group, or add --accept-loss",
        experiment.fault.name(),
        layout.dir.display()
    )
}

/// Returns whether the primary that `fault` has ended would delete the data of the other nodes if it returned as their primary.
pub(super) fn would_empty_replicas(layout: &Layout, fault: Fault) -> bool {
    let others = || layout.nodes().filter_map(|node| Node::read(layout, node).ok()).collect::<Vec<_>>();
    matches!(fault, Fault::Crash | Fault::Reboot) && danger(&others(), fault, true).is_some()
}

/// Returns why the data would be lost, and how to prevent that. `is_timed`: the primary may return before it is replaced.
fn danger(nodes: &[Node], fault: Fault, is_timed: bool) -> Option<(&'static str, &'static str)> {
    let is_stored = nodes.iter().all(Node::has_stored_all);
    // A restarted Tanist primary first copies the data back from its replicas.
    let returns_as_primary = is_timed && !nodes.iter().all(|node| node.info.process.is_tanist());
    let store = "Send CONFIG SET appendonly yes and CONFIG REWRITE to every node and wait for the rewrite";
    let emptied = "a Redis or Valkey primary that returns without its data empties its replicas";
    match fault {
        _ if !nodes.iter().any(|node| node.info.has_data()) => None,
        Fault::Outage if !is_stored => {
            Some(("not every node would restart from a complete append-only file", store))
        }
        Fault::Crash if returns_as_primary && !is_stored => Some((emptied, store)),
        Fault::Reboot if returns_as_primary => Some((emptied, "Use the fault crash")),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REQUIRED: &str = "run_id:a uptime_in_seconds:1 role:master master_replid:b master_repl_offset:0 \
        connected_slaves:0 connected_clients:1 used_memory:1 maxmemory:0 maxmemory_policy:noeviction evicted_keys:0 \
        rdb_changes_since_last_save:0";
    const TANIST: &str = "tanist_version:1";
    const STORED: &str = "aof_enabled:1 aof_last_write_status:ok aof_base_size:88";

    fn is_refused(fault: Fault, is_timed: bool, nodes: &[&[&str]]) -> bool {
        let info = |parts: &&[&str]| {
            let fields = parts
                .iter()
                .chain([&REQUIRED])
                .flat_map(|part| part.split(' '))
                .filter_map(|f| f.split_once(':'));
            let fields = fields.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
            Node { info: Info::read(&fields).unwrap(), loads_append_only_file: true }
        };
        danger(&nodes.iter().map(info).collect::<Vec<_>>(), fault, is_timed).is_some()
    }

    #[test]
    fn outage_is_refused_unless_every_node_has_stored_its_data() {
        let refused = |nodes: &[&[&str]]| is_refused(Fault::Outage, true, nodes);
        assert!(!refused(&[&[TANIST, "number_of_libraries:0"]]), "there is no data");
        assert!(refused(&[&[TANIST, "db7:keys=1,expires=0"]]));
        assert!(refused(&[&[TANIST, "number_of_libraries:1"]]));
        assert!(!refused(&[&["db0:keys=1,expires=0", STORED], &[STORED]]));
        assert!(refused(&[&["db0:keys=1,expires=0", STORED], &["aof_enabled:0"]]));
        assert!(refused(&[&["db0:keys=1,expires=0", STORED, "aof_last_write_status:err"]]));
        assert!(refused(&[&["db0:keys=1,expires=0", STORED, "aof_rewrite_in_progress:1"]]));
    }

    #[test]
    fn early_return_of_an_empty_primary_is_refused_only_for_other_servers() {
        for fault in [Fault::Reboot, Fault::Crash] {
            assert!(is_refused(fault, true, &[&["db0:keys=1,expires=0"]]));
            assert!(!is_refused(fault, true, &[&["db0:keys=1,expires=0", TANIST]]));
        }
        assert!(!is_refused(Fault::Crash, false, &[&["db0:keys=1,expires=0"]]));
        assert!(!is_refused(Fault::Crash, true, &[&["db0:keys=1,expires=0", STORED]]));
        assert!(is_refused(Fault::Reboot, true, &[&["db0:keys=1,expires=0", STORED]]));
    }
}

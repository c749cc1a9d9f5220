//! Section `memory`; `MEMORY STATS` uses the same values.

use super::{Fields, Source};
use crate::clients::session::Session;
use crate::node::Node;
use tanist_config::choice::Choice;
use tanist_keyspace::Keys;

/// Memory statistics in bytes.
pub(crate) struct MemoryStats {
    pub(crate) used: u64,
    pub(crate) peak: u64,
    pub(crate) startup: u64,
    pub(crate) clients: u64,
    /// Buffers of replicas, and the part of the log kept for them beyond the backlog.
    pub(crate) replicas: u64,
    /// Memory that does not count towards `maxmemory`.
    pub(crate) not_counted: u64,
    /// Hash tables of all non-empty databases.
    pub(crate) tables: u64,
    /// Everything except keys and values.
    pub(crate) overhead: u64,
    pub(crate) dataset: u64,
}

impl MemoryStats {
    /// Collects the statistics; `own` is the running session, if any, which is not in the node's list.
    pub(crate) fn of(node: &Node, own: Option<&Session>) -> MemoryStats {
        let parts = node.memory_users().parts(own);
        let used = parts.used();
        let tables = node.data.databases_with(Keys::All).map(|db| node.data.db(db).table_memory());
        let tables = tables.map(|(main, expires)| (main + expires) as u64).sum();
        // Without replicas, the log beyond the backlog is not shown as theirs.
        let surplus = if parts.replicas > 0 { parts.surplus } else { 0 };
        MemoryStats {
            used,
            peak: node.memory.process.peak.max(used),
            startup: parts.startup,
            clients: parts.clients,
            replicas: parts.replicas + surplus,
            not_counted: parts.not_counted(),
            tables,
            overhead: parts.overhead() + tables,
            dataset: parts.data.saturating_sub(tables),
        }
    }

    /// Percentage of the dataset in the memory allocated since startup.
    pub(crate) fn dataset_percent(&self) -> f64 {
        percent(self.dataset, self.used.saturating_sub(self.startup))
    }

    /// Memory in use as a percentage of the peak.
    pub(crate) fn peak_percent(&self) -> f64 {
        percent(self.used, self.peak)
    }
}

fn percent(part: u64, whole: u64) -> f64 {
    if whole == 0 { 0.0 } else { part as f64 * 100.0 / whole as f64 }
}

/// Returns `part / whole`, or 1 if one of them is zero.
pub(crate) fn ratio(part: u64, whole: u64) -> f64 {
    if part == 0 || whole == 0 { 1.0 } else { part as f64 / whole as f64 }
}

/// Formats bytes for humans: `512B`, `1.50K`, `2.00G`.
fn human(bytes: u64) -> String {
    const UNITS: [&str; 6] = ["K", "M", "G", "T", "P", "E"];
    if bytes < 1024 {
        return format!("{bytes}B");
    }
    let power = (bytes.ilog2() / 10) as usize;
    format!("{:.2}{}", bytes as f64 / f64::powi(1024.0, power as i32), UNITS[power - 1])
}

pub(super) fn memory(from: &Source<'_>, f: &mut Fields) {
    let node = from.node;
    let m = MemoryStats::of(node, from.session);
    let (host, a) = (&node.host, &node.host.allocator);
    let with_human = |f: &mut Fields, name: &str, bytes: u64| {
        f.put(name, bytes);
        f.put(&format!("{name}_human"), human(bytes));
    };
    with_human(f, "used_memory", m.used);
    with_human(f, "used_memory_rss", host.rss);
    with_human(f, "used_memory_peak", m.peak);
    f.put("used_memory_peak_perc", format!("{:.2}%", m.peak_percent()));
    let process = &node.memory.process;
    f.put(
        "used_memory_peak_time",
        if m.used > process.peak { from.now.wall().secs() } else { process.peak_time },
    );
    f.put("used_memory_overhead", m.overhead);
    f.put("used_memory_startup", m.startup);
    f.put("used_memory_dataset", m.dataset);
    f.put("used_memory_dataset_perc", format!("{:.2}%", m.dataset_percent()));
    f.put("allocator_allocated", a.allocated);
    f.put("allocator_active", a.active);
    f.put("allocator_resident", a.resident);
    f.put("allocator_muzzy", a.muzzy);
    with_human(f, "total_system_memory", host.total_memory);
    scripts(node, f);
    with_human(f, "maxmemory", node.config.maxmemory);
    f.put("maxmemory_policy", node.config.maxmemory_policy.word());
    for (name, part, whole) in [
        ("allocator_frag", a.active.saturating_sub(a.padding), a.allocated),
        ("allocator_rss", a.resident, a.active),
        ("rss_overhead", host.rss, a.resident),
    ] {
        f.put(&format!("{name}_ratio"), format!("{:.2}", ratio(part, whole)));
        f.put(&format!("{name}_bytes"), part as i64 - whole as i64);
    }
    f.put("mem_fragmentation_ratio", format!("{:.2}", ratio(host.rss, m.used)));
    f.put("mem_fragmentation_bytes", host.rss as i64 - m.used as i64);
    f.put("mem_not_counted_for_evict", m.not_counted);
    f.put("mem_replication_backlog", super::replication::backlog_memory(node));
    let buffers = super::replication::backlog_memory(node) + node.repl.replicas.links.held();
    f.put("mem_total_replication_buffers", buffers);
    f.put("mem_replicas_repl_buffer", node.repl.replicas.links.held());
    f.put("mem_clients_slaves", m.replicas);
    f.put("mem_clients_normal", m.clients);
    f.zeros(&["mem_cluster_links", "mem_cluster_slot_import", "mem_cluster_slot_export", "mem_aof_buffer"]);
    f.put("mem_clients_normal_unshared", m.clients);
    f.zeros(&[
        "mem_clients_normal_shared",
        "mem_replica_full_sync_buffer",
        "mem_cluster_slot_migration_output_buffer",
        "mem_cluster_slot_migration_input_buffer",
        "mem_cluster_slot_migration_input_buffer_peak",
    ]);
    f.put("mem_allocator", &a.name);
    f.zeros(&["mem_overhead_db_hashtable_rehashing"]);
    f.put("active_defrag_running", node.memory.defrag.progress(from.now.mono).0);
    f.zeros(&["lazyfree_pending_objects"]);
    f.put("lazyfreed_objects", node.stats.lazyfreed_objects);
}

/// Memory of scripts and functions: the Lua states and the caches.
fn scripts(node: &Node, f: &mut Fields) {
    let scripting = &node.scripting;
    let ((vm_eval, eval), (vm_functions, functions)) =
        (scripting.scripts.memory(), scripting.libraries.memory());
    let (libraries, count) = scripting.libraries.count();
    f.put("used_memory_lua", vm_eval);
    f.put("used_memory_vm_eval", vm_eval);
    f.put("used_memory_lua_human", human(vm_eval as u64));
    f.put("used_memory_scripts_eval", eval);
    f.put("number_of_cached_scripts", scripting.scripts.len());
    f.put("number_of_functions", count);
    f.put("number_of_libraries", libraries);
    f.put("used_memory_vm_functions", vm_functions);
    f.put("used_memory_vm_total", vm_eval + vm_functions);
    f.put("used_memory_vm_total_human", human((vm_eval + vm_functions) as u64));
    f.put("used_memory_functions", functions);
    f.put("used_memory_scripts", eval + functions);
    f.put("used_memory_scripts_human", human((eval + functions) as u64));
}

#[cfg(test)]
mod tests {
    use super::human;

    #[test]
    fn human_formats_bytes_with_a_unit() {
        for (bytes, text) in [
            (0, "0B"),
            (1023, "1023B"),
            (1024, "1.00K"),
            (1536, "1.50K"),
            (5 << 20, "5.00M"),
            (3 << 40, "3.00T"),
        ] {
            assert_eq!(human(bytes), text);
        }
    }
}

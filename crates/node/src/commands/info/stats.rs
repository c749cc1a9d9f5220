//! Sections `stats`, `hotkeys`, `keysizes` and `keyspace`.

use super::{Fields, Source};
use crate::stats::key_sizes::KINDS;
use tanist_config::choice::ReportedVersion;
use tanist_types::DbIndex;

pub(super) fn stats(from: &Source<'_>, f: &mut Fields) {
    let node = from.node;
    let s = &node.stats;
    let rates = &s.rates;
    let kbps = |bytes: u64| format!("{:.2}", bytes as f64 / 1024.0);
    f.put("total_connections_received", s.connections);
    f.put("total_commands_processed", s.total_commands);
    f.put("instantaneous_ops_per_sec", rates.per_second(|c| c.commands));
    f.put("total_net_input_bytes", s.net_in);
    f.put("total_net_output_bytes", s.net_out);
    f.put("total_net_repl_input_bytes", s.net_repl_in);
    f.put("total_net_repl_output_bytes", s.net_repl_out);
    f.zeros(&["total_net_cluster_slot_import_bytes", "total_net_cluster_slot_export_bytes"]);
    f.put("instantaneous_input_kbps", kbps(rates.per_second(|c| c.net_in)));
    f.put("instantaneous_output_kbps", kbps(rates.per_second(|c| c.net_out)));
    f.put("instantaneous_input_repl_kbps", kbps(rates.per_second(|c| c.net_repl_in)));
    f.put("instantaneous_output_repl_kbps", kbps(rates.per_second(|c| c.net_repl_out)));
    f.put("rejected_connections", s.rejected_connections);
    f.put("sync_full", s.sync_full);
    f.put("sync_partial_ok", s.sync_partial_ok);
    f.put("sync_partial_err", s.sync_partial_err);
    f.put("tanist_sync_difference", s.sync_difference);
    f.put("expired_keys", s.keys.expired_keys);
    f.put("expired_fields", s.keys.expired_fields);
    f.put("expired_stale_perc", format!("{:.2}", node.memory.expiry.stale_percent));
    f.put("expired_keys_with_volatile_items_stale_perc", "0.00");
    f.put("expired_time_cap_reached_count", node.memory.expiry.cut_short);
    f.put("expire_cycle_cpu_milliseconds", s.activity.expiry_time.as_millis());
    f.put("evicted_keys", s.evicted_keys);
    f.put("evicted_clients", s.evicted_clients);
    f.put("evicted_scripts", node.scripting.scripts.evicted());
    let (total, current) = node.memory.eviction.exceeded_millis(from.now.mono);
    f.put("total_eviction_exceeded_time", total);
    f.put("current_eviction_exceeded_time", current);
    f.put("keyspace_hits", s.keys.hits);
    f.put("keyspace_misses", s.keys.misses);
    f.put("pubsub_channels", node.clients.pubsub.public_channels());
    f.put("pubsub_patterns", node.clients.pubsub.patterns.len());
    f.put("pubsubshard_channels", node.clients.pubsub.shard_channels.len());
    f.zeros(&["latest_fork_usec", "total_forks"]);
    f.put("migrate_cached_sockets", node.migration.kept_connections);
    f.zeros(&["slave_expires_tracked_keys"]);
    f.put("active_defrag_hits", s.defrag.moved);
    f.put("active_defrag_misses", s.defrag.kept);
    f.put("active_defrag_key_hits", s.defrag.moved_keys);
    f.put("active_defrag_key_misses", s.defrag.kept_keys);
    let (_, defragmenting) = node.memory.defrag.progress(from.now.mono);
    f.put("total_active_defrag_time", (s.defrag.time + defragmenting).as_millis());
    f.put("current_active_defrag_time", defragmenting.as_millis());
    f.put("tracking_total_keys", node.clients.tracking.keys());
    f.put("tracking_total_items", node.clients.tracking.items());
    f.put("tracking_total_prefixes", node.clients.tracking.prefixes());
    f.put("unexpected_error_replies", s.unexpected_errors);
    f.put("total_error_replies", s.errors.total());
    f.put("dump_payload_sanitizations", 0);
    f.put("total_reads_processed", s.batches);
    f.put("total_writes_processed", s.batches);
    f.zeros(&[
        "io_threaded_reads_processed",
        "io_threaded_writes_processed",
        "io_threaded_freed_objects",
        "io_threaded_accept_processed",
        "io_threaded_poll_processed",
        "io_threaded_total_prefetch_batches",
        "io_threaded_total_prefetch_entries",
    ]);
    f.put("client_query_buffer_limit_disconnections", s.query_buffer_limit_disconnections);
    f.put("client_output_buffer_limit_disconnections", s.output_buffer_limit_disconnections);
    f.zeros(&["reply_buffer_shrinks", "reply_buffer_expands"]);
    f.put("eventloop_cycles", s.activity.cycles);
    f.put("eventloop_duration_sum", s.activity.time.as_micros());
    f.put("eventloop_duration_cmd_sum", s.activity.command_time.as_micros());
    let cycles = rates.per_second(|c| c.cycles);
    f.put("instantaneous_eventloop_cycles_per_sec", cycles);
    f.put("instantaneous_eventloop_duration_usec", rates.per_second(|c| c.busy_micros) / cycles.max(1));
    f.put("acl_access_denied_auth", s.denied.auth);
    f.put("acl_access_denied_cmd", s.denied.command);
    f.put("acl_access_denied_key", s.denied.key);
    f.put("acl_access_denied_channel", s.denied.channel);
    f.put("acl_access_denied_tls_cert", s.denied.certificate);
    f.put("acl_access_denied_db", s.denied.database);
    // Only Redis has these.
    f.put("expired_keys_active", s.activity.expired_keys);
    f.put("expired_subkeys", s.keys.expired_fields);
    f.put("expired_subkeys_active", s.activity.expired_fields);
    f.put("eventloop_cycles_with_clients_processing", s.activity.command_cycles);
    f.put("total_client_processing_events", s.batches);
    f.put("avg_pipeline_length_sum", s.batched_commands);
    f.put("avg_pipeline_length_cnt", s.batches);
    f.put("avg_pipeline_length", format!("{:.2}", s.batched_commands as f64 / s.batches.max(1) as f64));
    f.put("slowlog_commands_count", s.slow.count);
    f.put("slowlog_commands_time_ms_max", format!("{:.2}", s.slow.max.as_secs_f64() * 1000.0));
    f.put("slowlog_commands_time_ms_sum", format!("{:.2}", s.slow.total.as_secs_f64() * 1000.0));
}

pub(super) fn hot_keys(from: &Source<'_>, f: &mut Fields) {
    if let Some(session) = &from.node.stats.hot_keys {
        let is_over = session
            .request
            .duration
            .is_some_and(|duration| from.now.mono.since(session.start.0.mono) >= duration);
        f.flag("hotkeys-tracking-active", session.end.is_none() && !is_over);
        f.put("hotkeys-cmd-cpu-time", 0);
    }
}

pub(super) fn key_sizes(from: &Source<'_>, f: &mut Fields) {
    let bucket = |(size, count): (&u64, &u64)| {
        let unit = size.checked_ilog2().unwrap_or(0) / 10;
        format!("{}{}={count}", size >> (10 * unit), ["", "K", "M", "G", "T", "P", "E"][unit as usize])
    };
    for ((db, kind), histogram) in &from.node.stats.key_sizes.counted {
        f.put(
            &format!("db{}_distrib_{}", db.0, KINDS[*kind]),
            histogram.iter().map(bucket).collect::<Vec<_>>().join(","),
        );
    }
}

pub(super) fn keyspace(from: &Source<'_>, f: &mut Fields) {
    // Valkey and Redis each have one of these parts, and redis_exporter skips a line with both.
    let names = match (from.node.config.compatible_info, from.node.config.reported_redis_version) {
        (false, _) => &["keys_with_volatile_items", "subexpiry"][..],
        (true, ReportedVersion::V7_2) => &["keys_with_volatile_items"],
        (true, _) => &["subexpiry"],
    };
    for DbIndex(index) in from.node.data.filled_databases() {
        let db = from.node.data.db(DbIndex(index));
        let keys = from.node.data.visible_len(DbIndex(index));
        if keys == 0 {
            continue;
        }
        let mut line =
            format!("keys={keys},expires={},avg_ttl={}", db.expires_len().min(keys), db.avg_ttl_ms());
        line.extend(names.iter().map(|name| format!(",{name}={}", db.expiring_fields_len())));
        f.put(&format!("db{index}"), line);
    }
}

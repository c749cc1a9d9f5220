//! Section `persistence`. Snapshots do not fork, so the copy-on-write fields are 0.

use super::{Fields, Source};
use crate::log::file::Stage;
use crate::replication::FullSync;
use crate::snapshot::Progress;
use std::time::Duration;
use tanist_recovery::start::Declaration;

pub(super) fn persistence(from: &Source<'_>, f: &mut Fields) {
    let node = from.node;
    let saving = &node.saving;
    let ok = |yes: bool| if yes { "ok" } else { "err" };
    let (done, total, began) = match saving.progress() {
        Some((done, total, began)) => (done, total, Some(began)),
        None => (0, 0, None),
    };
    let flushed = node.repl.is_flushed_for_load();
    let sync = node.repl.role.upstream().and_then(|up| up.sync());
    f.flag("loading", node.is_loading() || flushed);
    f.flag("async_loading", sync.is_some_and(|sync| sync.is_beside()));
    f.zeros(&["current_cow_peak", "current_cow_size", "current_cow_size_age"]);
    let percent = if total == 0 { 0.0 } else { done as f64 * 100.0 / total as f64 };
    f.put("current_fork_perc", format!("{percent:.2}"));
    f.put("current_save_keys_processed", done);
    f.put("current_save_keys_total", total);
    f.put("rdb_changes_since_last_save", node.stats.dirty_since_save);
    let began = began.filter(|_| !saving.is_rewriting());
    f.flag("rdb_bgsave_in_progress", began.is_some());
    f.put("rdb_last_save_time", saving.last_save.secs());
    f.put("rdb_last_bgsave_status", ok(saving.last_ok));
    f.put("rdb_last_bgsave_time_sec", saving.last_duration.map_or(-1, |d| d.as_secs() as i64));
    f.put("rdb_current_bgsave_time_sec", began.map_or(-1, |at| from.now.mono.since(at).as_secs() as i64));
    f.put("rdb_saves", saving.saves);
    f.put("rdb_saves_consecutive_failures", saving.failures);
    f.put("rdb_last_cow_size", 0);
    f.put("rdb_last_load_keys_expired", node.stats.load_expired_keys);
    f.put("rdb_last_load_keys_loaded", node.stats.loaded_keys);
    let (file, rewrites) = (&node.log.file, &node.log.rewrites);
    let since = rewrites.running_since();
    let seconds = |time: Option<Duration>| time.map_or(-1, |time| time.as_secs() as i64);
    f.flag("aof_enabled", file.stage != Stage::Off);
    f.flag("aof_rewrite_in_progress", since.is_some());
    f.flag("aof_rewrite_scheduled", rewrites.scheduled);
    f.put("aof_last_rewrite_time_sec", seconds(rewrites.last_duration));
    f.put("aof_current_rewrite_time_sec", seconds(since.map(|at| from.now.mono.since(at))));
    f.put("aof_last_bgrewrite_status", ok(rewrites.last_ok));
    f.put("aof_rewrites", rewrites.begun);
    f.put("aof_rewrites_consecutive_failures", rewrites.failures);
    f.put("aof_last_write_status", ok(node.log.write_failure(&node.config).is_none()));
    f.zeros(&[
        "aof_last_cow_size",
        "module_fork_in_progress",
        "module_fork_last_cow_size",
        "slot_migration_fork_in_progress",
    ]);
    if file.stage != Stage::Off {
        f.put("aof_current_size", file.size);
        f.put("aof_base_size", file.base_size);
        f.flag("aof_pending_rewrite", rewrites.scheduled);
        f.put("aof_buffer_length", file.unconfirmed());
        f.flag("aof_pending_bio_fsync", file.is_syncing());
        f.put("aof_delayed_fsync", file.delays);
    }
    let loader = node.loading.as_ref().or(sync.map(FullSync::loader)).map(|loader| loader.progress);
    if let Some(progress) = node.log.load.as_ref().map(|load| load.progress).or(loader) {
        loading(from, f, progress);
    }
    if file.stage == Stage::Off && file.place.has_files(&file.manifest) {
        f.flag("tanist_aof_unused", true);
    }
    f.flag("tanist_files_reconfigured", node.at_start.has_other_files(&node.config));
    f.put("tanist_start_options", node.at_start.options(&node.config));
    if node.is_declared_primary() {
        f.flag("tanist_declared_primary", true);
        f.flag("tanist_declaration_used", node.persistent_state().process.declaration == Declaration::Used);
    }
    let sentinels = node.persistent_state().contacts.peers.sentinels();
    if !sentinels.is_empty() {
        f.put(
            "tanist_known_sentinels",
            Vec::from_iter(sentinels.iter().map(|one| one.address.to_string())).join(" "),
        );
    }
    if let Some(dir) = &node.config.lists.dir_option {
        f.put("tanist_start_dir", dir);
    }
    if matches!(file.stage, Stage::Planned | Stage::First) {
        f.flag("tanist_aof_incomplete", true);
    }
    f.put("tanist_set_aside_files", node.set_aside.files.count);
    f.put("tanist_set_aside_bytes", node.set_aside.files.bytes);
    f.put("tanist_set_aside_dropped", node.set_aside.dropped);
    f.flag("tanist_set_aside_in_progress", node.set_aside.is_running());
    let is_waiting = node.repl.role.upstream().is_some_and(|up| !up.link.is_streaming());
    if let Some(why) = node.set_aside.refusal.as_ref().filter(|_| is_waiting) {
        f.put("tanist_set_aside_error", why);
    }
    if let Some(bytes) = node.host.disk_free {
        f.put("tanist_disk_free", bytes);
    }
}

/// Fields that are only shown while a snapshot is loaded.
fn loading(from: &Source<'_>, f: &mut Fields, progress: Progress) {
    f.put("loading_start_time", progress.began.secs());
    f.put("loading_total_bytes", progress.total.unwrap_or(0));
    f.put("loading_rdb_used_mem", progress.used_memory);
    f.put("loading_loaded_bytes", progress.bytes);
    f.put("loading_loaded_perc", format!("{:.2}", progress.percent()));
    f.put("loading_eta_seconds", progress.seconds_left(from.now.wall()));
}

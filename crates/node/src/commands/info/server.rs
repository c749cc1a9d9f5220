//! Sections `server`, `tls`, `clients`, `cpu`, `cluster`, `scriptingengines` and `debug`.

use super::{Fields, Source};
use std::time::Duration;
use tanist_config::choice::Choice;

pub(super) fn server(from: &Source<'_>, f: &mut Fields) {
    let (node, host) = (from.node, &from.node.host);
    let uptime = from.now.mono.since(node.started.mono).as_secs();
    f.put("redis_version", node.config.reported_redis_version.word());
    f.put("server_name", "tanist");
    f.put("tanist_version", env!("CARGO_PKG_VERSION"));
    f.put("redis_git_sha1", "00000000");
    f.put("redis_git_dirty", 0);
    f.put("redis_build_id", option_env!("TANIST_BUILD_ID").unwrap_or("0"));
    f.put("redis_mode", node.mode());
    f.put("server_mode", node.mode());
    f.put("os", &host.os);
    f.put("arch_bits", usize::BITS);
    f.put("monotonic_clock", "POSIX clock_gettime");
    f.put("multiplexing_api", &host.multiplexing);
    f.put("atomicvar_api", "rust-builtin");
    f.put("gcc_version", "0.0.0");
    f.put("process_id", node.identity.pid);
    f.put("process_supervised", if host.supervised.is_empty() { "no" } else { &host.supervised });
    f.put("run_id", node.identity.run_id);
    f.put("tcp_port", node.config.main_port());
    f.put("server_time_usec", from.now.wall_us);
    f.put("uptime_in_seconds", uptime);
    f.put("uptime_in_days", uptime / (24 * 3600));
    f.put("hz", node.config.hz);
    f.put("configured_hz", node.config.hz);
    f.put("clients_hz", node.config.hz);
    f.put("lru_clock", tanist_keyspace::Access::lru(node.data.access_time()).bits());
    f.put("executable", &host.executable);
    f.put("config_file", &host.config_file);
    f.flag("io_threads_active", host.io_threads > 1);
    f.put("availability_zone", &node.config.availability_zone);
    // The tools that begin quorum commit respect a choice of these.
    let unchosen = ["appendfsync", "quorum-commit"].into_iter().filter(|name| !node.config.is_chosen(name));
    f.put("tanist_unchosen", Vec::from_iter(unchosen).join(" "));
    if let Some(ending) = &node.shutdown.running {
        f.put("shutdown_in_milliseconds", ending.time_left(from.now.mono).as_millis());
    }
    if let Some(problem) = &host.tls_problem {
        f.put("tanist_tls_problem", problem);
    }
    for (i, listener) in host.listeners.iter().enumerate() {
        f.put(&format!("listener{i}"), listener);
    }
}

pub(super) fn tls(from: &Source<'_>, f: &mut Fields) {
    for (owner, certificate) in ["server", "client", "ca"].iter().zip(&from.node.host.certificates) {
        let serial = certificate.as_ref().map_or("none", |certificate| &certificate.serial);
        f.put(&format!("tls_{owner}_cert_serial"), serial);
        let left = certificate.as_ref().map_or(0, |certificate| certificate.left.as_secs());
        f.put(&format!("tls_{owner}_cert_expires_in_seconds"), left);
    }
}

pub(super) fn clients(from: &Source<'_>, f: &mut Fields) {
    let node = from.node;
    let tally = node.clients.sessions.tally(from.session);
    f.put("connected_clients", node.clients.sessions.len() - tally.replicas);
    f.put("cluster_connections", from.node.cluster.as_ref().map_or(0, |cluster| cluster.core.connections()));
    f.put("maxclients", node.config.maxclients);
    let (input, output) = node.clients.buffers.recent.largest(from.now.mono);
    f.put("client_recent_max_input_buffer", input);
    f.put("client_recent_max_output_buffer", output);
    // Each proxy of a cluster always waits in `TANIST MAP`.
    let waiters = node.cluster.iter().flat_map(|cluster| cluster.map_waiters.sessions());
    let proxies = waiters.filter(|id| node.clients.sessions.get(*id).is_some()).count();
    f.put("blocked_clients", tally.blocked.saturating_sub(proxies));
    f.put("tracking_clients", node.clients.tracking.clients);
    f.put("pubsub_clients", tally.subscribed);
    f.put("watching_clients", tally.watching);
    f.put("tanist_proxied_clients", node.proxied.attached.len());
    f.put("tanist_proxied_reply_bytes", node.proxied.memory(&node.clients.sessions));
    f.put("active_clients", node.clients.sessions.active(from.session, from.now.mono));
    f.put("clients_in_timeout_table", tally.with_timeout);
    f.put("total_watched_keys", node.clients.watchers.len());
    let (keys, keys_for_gone) = node.clients.blocking.keys();
    f.put("total_blocking_keys", keys);
    f.put("total_blocking_keys_on_nokey", keys_for_gone);
    let (reason, actions) = match node.clients.pause {
        None => ("none", "none"),
        Some(pause) if pause.all => ("client_pause", "all"),
        Some(_) => ("client_pause", "write"),
    };
    f.put("paused_reason", reason);
    f.put("paused_actions", actions);
    let left = node.clients.pause.map_or(Duration::ZERO, |p| p.until.since(from.now.mono));
    f.put("paused_timeout_milliseconds", left.as_millis());
}

/// The node does not record which thread has read a batch, so one line has the sums of all.
pub(super) fn threads(from: &Source<'_>, f: &mut Fields) {
    let (clients, batches) = (from.node.clients.sessions.len(), from.node.stats.batches);
    f.put("io_thread_0", format!("clients={clients},reads={batches},writes={batches}"));
}

pub(super) fn cpu(from: &Source<'_>, f: &mut Fields) {
    let cpu = from.node.host.cpu;
    let seconds = |d: Duration| format!("{:.6}", d.as_secs_f64());
    f.put("used_cpu_sys", seconds(cpu.sys));
    f.put("used_cpu_user", seconds(cpu.user));
    f.put("used_cpu_sys_children", seconds(cpu.sys_children));
    f.put("used_cpu_user_children", seconds(cpu.user_children));
    f.put("used_cpu_sys_main_thread", seconds(cpu.sys_main_thread));
    f.put("used_cpu_user_main_thread", seconds(cpu.user_main_thread));
    // The main thread and the node are each limited to one second per second: this shows the busier one.
    let active =
        (cpu.sys_main_thread + cpu.user_main_thread).max(from.node.stats.activity.time_since_start());
    f.put("used_active_time_main_thread", seconds(active));
}

pub(super) fn cluster(from: &Source<'_>, f: &mut Fields) {
    f.put("cluster_enabled", u8::from(from.node.cluster.is_some()));
}

/// The fields of `CLUSTER INFO`.
pub(super) fn cluster_state(from: &Source<'_>, f: &mut Fields) {
    for (name, value) in from.node.cluster.iter().flat_map(|cluster| cluster.core.describe_state()) {
        f.put(name, value);
    }
}

/// The failovers of the shards in which this node votes.
pub(super) fn failovers(from: &Source<'_>, f: &mut Fields) {
    for (name, value) in from.node.cluster.iter().flat_map(|cluster| cluster.core.describe_failovers()) {
        f.put(&name, value);
    }
}

/// The only engine is the built-in Lua.
pub(super) fn scripting(from: &Source<'_>, f: &mut Fields) {
    let scripting = &from.node.scripting;
    let used = scripting.scripts.memory().0 + scripting.libraries.memory().0;
    f.put("engines_count", 1);
    f.put("engines_total_used_memory", used);
    f.put("engines_total_memory_overhead", 0);
    f.put("engine_0", format!("name=LUA,module=built-in,abi_version=0,used_memory={used},memory_overhead=0"));
}

/// Files are written outside of the cycles, and no queue leads to the I/O threads.
pub(super) fn debug(from: &Source<'_>, f: &mut Fields) {
    let activity = &from.node.stats.activity;
    f.put("eventloop_duration_aof_sum", 0);
    f.put("eventloop_duration_cron_sum", (activity.time - activity.command_time).as_micros());
    f.put("eventloop_duration_max", activity.max_time.as_micros());
    f.put("eventloop_cmd_per_cycle_max", activity.max_commands);
    f.zeros(&["io_threaded_reads_pending", "io_threaded_writes_pending"]);
    let segments = from.node.log.lineage.segments().iter();
    let ids: Vec<_> = segments.map(|segment| format!("{}@{}", segment.id, segment.start.0)).collect();
    f.put("tanist_replids", ids.join(" "));
}

pub(super) fn modules(from: &Source<'_>, f: &mut Fields) {
    for module in from.node.config.modules() {
        let (name, version) = (module.name(), tanist_config::Module::VERSION);
        f.put("module", format!("name={name},ver={version},api=1,filters=0,usedby=[],using=[],options=[]"));
    }
}

//! The fields of `INFO` that data nodes and sentinels have.

use crate::names::{COUNTERS, GAUGES};
use crate::text::{Text, counter, gauge};
use std::collections::HashMap;

/// Adds all fields that are a number, and what identifies the process.
pub(crate) fn common(fields: &HashMap<&str, &str>, text: &mut Text) {
    text.put(gauge("redis_up", "Always 1: the process has replied."), &[], 1);
    instance(fields, text);
    disk(fields, text);
    for (table, only_grows) in [(GAUGES, false), (COUNTERS, true)] {
        for (name, metric, help) in table {
            if let Some(value) = fields.get(name).and_then(|value| number(value)) {
                let name = format!("redis_{metric}");
                text.put(if only_grows { counter(&name, help) } else { gauge(&name, help) }, &[], value);
            }
        }
    }
}

/// Adds the state of the disk. A sentinel reports `tanist_disk_state` only after a failure.
fn disk(fields: &HashMap<&str, &str>, text: &mut Text) {
    if let Some(bytes) = fields.get("tanist_disk_free").and_then(|value| number(value)) {
        text.put(gauge("tanist_disk_free_bytes", "Free space for the files of this process."), &[], bytes);
    }
    let has_failed = fields.get("tanist_disk_state").is_some_and(|state| state.ends_with("-failed"));
    text.put(
        gauge("tanist_disk_failed", "1 if the last write to a file has failed."),
        &[],
        u8::from(has_failed),
    );
    text.put(
        gauge("tanist_disk_slow", "1 while a write to a file has been running for two seconds or more."),
        &[],
        u8::from(fields.get("tanist_disk_state") == Some(&"slow")),
    );
}

/// Parses a value: a number, or a state that is `ok` or not.
pub(crate) fn number(value: &str) -> Option<f64> {
    match value {
        "ok" => Some(1.0),
        "err" | "fail" => Some(0.0),
        // `inf` and `nan` are no values here.
        value => value.parse().ok().filter(|value: &f64| value.is_finite()),
    }
}

fn instance(fields: &HashMap<&str, &str>, text: &mut Text) {
    let field = |name: &str| fields.get(name).copied().unwrap_or_default();
    let labels = [
        ("maxmemory_policy", field("maxmemory_policy")),
        ("os", field("os")),
        ("process_id", field("process_id")),
        ("redis_build_id", field("redis_build_id")),
        ("redis_mode", field("redis_mode")),
        ("redis_version", field("redis_version")),
        ("role", field("role")),
        ("run_id", field("run_id")),
        ("tanist_version", field("tanist_version")),
        ("tcp_port", field("tcp_port")),
    ];
    text.put(gauge("redis_instance_info", "Always 1; the labels describe the process."), &labels, 1);
    let times = number(field("server_time_usec")).zip(number(field("uptime_in_seconds")));
    if let Some((now, uptime)) = times {
        let started = gauge("redis_start_time_seconds", "Unix time at which the process started.");
        text.put(started, &[], (now / 1e6 - uptime).round());
    }
    for (name, help) in [
        ("tanist_epoch", "Current epoch, which increases with each failover."),
        ("tanist_quorum_members", "Nodes that quorum commit counts."),
        ("tanist_quorum_in_sync", "Members that are in sync. At 1, acknowledged writes have a single copy."),
        ("tanist_quorum_witnesses", "Sentinels that count as witnesses."),
        ("tanist_quorum_witnesses_connected", "Witnesses that have reported to this primary recently."),
        ("tanist_quorum_reached", "1 if the majority of the members is connected to this primary."),
    ] {
        if let Some(value) = number(field(name)) {
            text.put(gauge(name, help), &[], value);
        }
    }
    // A new primary reports 0 until its first entry is committed: it cannot tell how far its predecessor came.
    if let Some(offset) = number(field("tanist_committed_offset")).filter(|offset| *offset > 0.0) {
        text.put(gauge("tanist_committed_offset", "End of the committed part of the log."), &[], offset);
    }
}

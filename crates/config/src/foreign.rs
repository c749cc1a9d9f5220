//! The directives of Redis, Valkey and their modules that Tanist does not implement.

use crate::load::without_effect;

/// What happens to such a line.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Verdict {
    /// It has the default value, with which the other server behaves like Tanist.
    Harmless,
    /// The node starts, with this warning.
    Warning(String),
    /// Ignoring it would change security or data, as this message says.
    Refused(String),
}

/// The directives that only tune something, each with its default. The stock files have some of them.
const TUNING: [(&str, Option<&str>); 38] = [
    ("aof-load-corrupt-tail-max-size", None),
    ("array-slice-size", None),
    ("array-sparse-kmax", None),
    ("array-sparse-kmin", None),
    ("backup-sealed-ttl", Some("0")),
    ("backupdirname", Some("backupdir")),
    ("cluster-compatibility-sample-ratio", None),
    ("cluster-replica-priority", None),
    ("cluster-slot-migration-handoff-max-lag-bytes", None),
    ("cluster-slot-migration-write-pause-timeout", None),
    ("forkless-infrastructure-enabled", Some("no")),
    ("forkless-policy", Some("require-fork")),
    ("hash-max-template-entries", Some("0")),
    ("hash-min-template-entries", Some("0")),
    ("hash-rdb-load-max-template-entries", Some("0")),
    ("hash-rdb-load-min-template-entries", Some("0")),
    ("hash-rdb-load-template-disassembly-threshold", Some("0")),
    ("hotkeys-sampling-percentage", Some("1")),
    ("hotkeys-top-k", Some("0")),
    ("hotkeys-window-seconds", Some("1")),
    ("json-legacy-rdb-depth-limit", Some("no")),
    ("json.max-document-size", Some("0")),
    ("json.max-path-limit", Some("128")),
    ("key-memory-histograms", None),
    ("loadmodule-ex", None),
    ("lookahead", None),
    ("maxclients-reserved", Some("0")),
    ("maxmemory-scripts", Some("0")),
    ("off-cpu-tracking", Some("no")),
    ("priority-preemptive-poll-interval-us", Some("2000")),
    ("priority-subnets", Some("")),
    ("repl-compression-max-latency", Some("100")),
    ("repl-rdb-channel", None),
    ("replica-full-sync-buffer-limit", None),
    ("sanitize-dump-payload", None),
    ("stream-stats", Some("no")),
    ("tls-alt-key-file-pass", Some("")),
    ("vset-force-single-threaded-execution", None),
];

/// The beginnings of further ones, which belong to modules.
const MODULE_PREFIXES: [&str; 7] = ["bf-", "bf.", "cf-", "json.", "search-", "search.", "ts-"];

/// The directives that must have their default: each with that, and with what else the user can do.
const BINDING: [(&str, &str, &str); 8] = [
    (
        "bitmap-default-roaring",
        "no",
        "Bitmaps are strings here, with memory for all bits up to the highest one.",
    ),
    (
        "json-auto-create-deep-paths",
        "no",
        "JSON.SET needs the parent of a new member; JSON.MERGE creates that.",
    ),
    ("preload-file", "", "The node would start with other data. Copy the file into 'dir' instead."),
    ("role", "", "Its users would have other permissions. Give them its rules as a selector instead."),
    ("tls-alt-cert-file", "", "Clients would get only the certificate of 'tls-cert-file'."),
    ("tls-alt-key-file", "", "Clients would get only the certificate of 'tls-cert-file'."),
    ("tls-expected-peer-name", "", "Any certificate of the trusted authorities would be accepted."),
    ("tls-groups", "", "The key exchange would not be restricted to these groups."),
];

/// Returns what happens to a line with this name in lower case; `None` if it is no such directive.
pub(crate) fn verdict(name: &str, args: &[String]) -> Option<Verdict> {
    let has_value = |value: &str| matches!(args, [only] if only.eq_ignore_ascii_case(value));
    if let Some((_, default, advice)) = BINDING.iter().find(|(binding, ..)| *binding == name) {
        let refusal = || format!("'{name}' is not supported. {advice} Remove this line to start without it");
        return Some(if has_value(default) { Verdict::Harmless } else { Verdict::Refused(refusal()) });
    }
    match TUNING.iter().find(|(tuning, _)| *tuning == name) {
        Some((_, Some(default))) if has_value(default) => Some(Verdict::Harmless),
        None if !MODULE_PREFIXES.iter().any(|prefix| name.starts_with(prefix)) => None,
        _ => Some(Verdict::Warning(without_effect(name))),
    }
}

/// Returns what would be different in Tanist if it ignored this setting of another server, if that concerns security or data.
#[must_use]
pub fn consequence_of_ignoring(name: &str, value: &str) -> Option<&'static str> {
    let is_changed = |(binding, default, _): &&(&str, &str, &str)| {
        *binding == name && !value.eq_ignore_ascii_case(default)
    };
    BINDING.iter().find(is_changed).map(|(.., consequence)| *consequence)
}

//! Stores the results and generates the table.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use serde_json::{Map, Value, json};

use super::{Sample, machine};
use crate::shell::root;

/// The target of a row.
#[derive(Clone, Copy, Debug)]
enum Goal {
    /// At most this value.
    AtMost(f64),
    /// At most this fraction of the better peer's value.
    OfPeer(f64),
    /// No target, for information only.
    None,
}

/// Rows in the order of the table: name, description with unit, target.
const ROWS: [(&str, &str, Goal); 110] = [
    ("gap-crash", "longest gap in writes, kill -9 of the primary, down-after 1 s (ms)", Goal::AtMost(150.0)),
    ("gap-tls", "the same, all connections with TLS (ms)", Goal::AtMost(150.0)),
    ("gap-hang", "the same, SIGSTOP, without TLS (ms)", Goal::AtMost(1150.0)),
    ("planned-gap", "planned switchover, gap (ms)", Goal::AtMost(50.0)),
    ("planned-lost", "planned switchover, acknowledged writes lost", Goal::AtMost(0.0)),
    ("planned-coordinated-gap", "Valkey's COORDINATED switchover, gap (ms)", Goal::None),
    ("planned-coordinated-lost", "the same, acknowledged writes lost", Goal::None),
    ("reboot-lost", "primary killed and restarted empty, acknowledged writes lost", Goal::None),
    ("reboot-gap", "the same, gap (ms)", Goal::None),
    ("gap-added-quorum-crash", "gap that quorum commit adds, kill -9 (ms)", Goal::AtMost(20.0)),
    ("gap-added-quorum-planned", "gap that quorum commit adds, planned switchover (ms)", Goal::AtMost(20.0)),
    ("gap-added-tls-crash", "gap that TLS adds, kill -9 (ms)", Goal::AtMost(20.0)),
    ("gap-added-tls-planned", "gap that TLS adds, planned switchover (ms)", Goal::AtMost(20.0)),
    ("cpu-p100-ping", "server CPU, pipeline 100, PING (µs per command)", Goal::None),
    ("cpu-p100-set", "the same, SET", Goal::OfPeer(0.5)),
    ("cpu-p100-get", "the same, GET", Goal::OfPeer(0.5)),
    ("cpu-p16-ping", "pipeline 16, PING (µs)", Goal::None),
    ("cpu-p16-set", "the same, SET", Goal::OfPeer(0.7)),
    ("cpu-p16-get", "the same, GET", Goal::OfPeer(0.8)),
    ("cpu-p1-ping", "pipeline 1, PING (µs)", Goal::OfPeer(1.0)),
    ("cpu-p1-set", "the same, SET", Goal::OfPeer(1.0)),
    ("cpu-p1-get", "the same, GET", Goal::OfPeer(1.0)),
    ("tls-p1-set", "server CPU with TLS, pipeline 1, SET (µs per command)", Goal::OfPeer(0.8)),
    ("tls-p1-get", "the same, GET", Goal::OfPeer(0.8)),
    ("tls-p16-set", "pipeline 16, SET (µs)", Goal::OfPeer(0.8)),
    ("tls-p16-get", "the same, GET", Goal::OfPeer(0.8)),
    ("tls-connect", "server CPU for a new TLS connection, RSA with 2048 bits (µs)", Goal::OfPeer(1.0)),
    ("tls-resume", "the same, with a resumed session", Goal::OfPeer(1.0)),
    ("memory-8", "memory beyond key and value, 1 M keys of 16 B, 8 B values (B per key)", Goal::OfPeer(0.8)),
    ("memory-64", "the same, 64 B", Goal::OfPeer(0.8)),
    ("memory-512", "the same, 512 B", Goal::OfPeer(0.8)),
    ("fullsync-time", "full sync of 3 M keys of 128 B (s)", Goal::OfPeer(0.5)),
    (
        "fullsync-stall",
        "worst wait of a SET meanwhile, without what the machine takes (ms)",
        Goal::AtMost(5.0),
    ),
    (
        "fullsync-one-core",
        "the same, if all threads and child processes of the server share a core with equal priority (ms)",
        Goal::AtMost(5.0),
    ),
    ("fullsync-calm", "worst wait of a SET in the two seconds before (ms)", Goal::None),
    ("fullsync-stall-seen", "worst wait of a SET as seen during a full sync (ms)", Goal::None),
    ("fullsync-memory", "extra memory during a full sync under writes (% of the data)", Goal::AtMost(10.0)),
    ("save-strings", "SAVE of 10 M strings of 8 B (s)", Goal::OfPeer(0.7)),
    ("load-strings", "loading this file at the start (s)", Goal::OfPeer(0.7)),
    (
        "save-mixed",
        "SAVE of 2.1 M keys of all types, three of them with 600,000 elements (s)",
        Goal::OfPeer(0.7),
    ),
    ("load-mixed", "loading this file at the start (s)", Goal::OfPeer(0.7)),
    ("replica-primary", "SET with one replica, pipeline 16, CPU of the primary (µs)", Goal::OfPeer(0.75)),
    ("replica-replica", "the same, CPU of the replica (µs)", Goal::OfPeer(0.6)),
    (
        "quorum-set-p100",
        "SET in a group of three, one client, pipeline 100, throughput that quorum commit costs (%)",
        Goal::AtMost(10.0),
    ),
    ("quorum-set-p16", "the same, pipeline 16", Goal::AtMost(10.0)),
    ("quorum-set-p1", "the same, 50 clients without a pipeline", Goal::None),
    ("quorum-get-p16", "the same, one client, GET, pipeline 16", Goal::AtMost(15.0)),
    ("quorum-clients-set-p100", "the same, 50 clients, SET, pipeline 100", Goal::AtMost(10.0)),
    (
        "quorum-sustained-set-p100",
        "the same, counting the time until the replicas have caught up",
        Goal::None,
    ),
    ("quorum-primary-set-p100", "the same, per second of the primary's CPU", Goal::None),
    ("quorum-clients-set-p16", "the same, 50 clients, SET, pipeline 16", Goal::AtMost(10.0)),
    ("quorum-clients-get-p16", "the same, 50 clients, GET, pipeline 16", Goal::AtMost(15.0)),
    ("quorum-lease-get-p16", "the same with `quorum-commit-lease 1000`", Goal::AtMost(3.0)),
    ("quorum-lease-one-get-p16", "the same with leases and one client", Goal::AtMost(3.0)),
    (
        "quorum-round-trip",
        "round trip of a SET without quorum commit, 50 clients at full load (µs)",
        Goal::None,
    ),
    ("quorum-added-p50", "latency that quorum commit adds, median (such round trips)", Goal::AtMost(1.0)),
    ("quorum-added-p99", "the same, 99th percentile", Goal::AtMost(2.0)),
    ("file-cpu", "SET with an append-only file, `everysec`, pipeline 16, CPU (µs)", Goal::OfPeer(0.7)),
    ("file-slowdown", "throughput that it costs (%)", Goal::AtMost(15.0)),
    ("file-always", "SET with `appendfsync always`, 50 clients, time per write (µs)", Goal::OfPeer(0.5)),
    (
        "rewrite-stall",
        "worst wait of a SET while 10 M keys are rewritten under full load (ms)",
        Goal::AtMost(2.0),
    ),
    ("rewrite-memory", "the same, extra memory (% of the data)", Goal::AtMost(10.0)),
    ("rewrite-slowdown", "the same, throughput that it costs (%)", Goal::AtMost(15.0)),
    ("rewrite-time", "the same, duration (s)", Goal::None),
    ("types-p100-incr", "server CPU, pipeline 100, INCR of 1 M counters (µs)", Goal::OfPeer(0.5)),
    ("types-p100-hset", "the same, HSET in a hash of 1 M fields", Goal::OfPeer(0.5)),
    ("types-p100-zadd", "the same, ZADD of a new score in a sorted set of 1 M members", Goal::OfPeer(0.5)),
    ("types-p100-sadd", "the same, SADD in a set of 1 M members", Goal::OfPeer(0.5)),
    ("types-p100-lpush", "the same, LPUSH", Goal::OfPeer(0.65)),
    ("types-p100-evalsha", "the same, EVALSHA of a script with one call", Goal::OfPeer(1.0)),
    ("addjob", "the same, BullMQ's script that adds a job", Goal::OfPeer(1.0)),
    ("types-p16-lrange", "pipeline 16, LRANGE of 100 elements (µs)", Goal::OfPeer(0.6)),
    ("types-p16-mset", "the same, MSET of 10 keys", Goal::OfPeer(0.5)),
    ("strings-plain", "memory, 1 M strings of 8 B with keys of 12 B (B per key)", Goal::OfPeer(1.0)),
    ("strings-expiring", "the same, each expiring", Goal::OfPeer(1.0)),
    ("elements-hash-10", "memory, hashes of 10 elements (B per element)", Goal::OfPeer(1.0)),
    ("elements-hash-1000", "the same, hashes of 1000", Goal::OfPeer(1.0)),
    ("elements-hash-1000000", "the same, hashes of a million", Goal::OfPeer(1.0)),
    ("elements-set-10", "memory, sets of 10 elements (B per element)", Goal::OfPeer(1.0)),
    ("elements-set-1000", "the same, sets of 1000", Goal::OfPeer(1.0)),
    ("elements-set-1000000", "the same, sets of a million", Goal::OfPeer(1.0)),
    ("elements-zset-10", "memory, sorted sets of 10 elements (B per element)", Goal::OfPeer(1.0)),
    ("elements-zset-1000", "the same, sorted sets of 1000", Goal::OfPeer(1.0)),
    ("elements-zset-1000000", "the same, sorted sets of a million", Goal::OfPeer(1.0)),
    ("elements-list-10", "memory, lists of 10 elements (B per element)", Goal::OfPeer(1.0)),
    ("elements-list-1000", "the same, lists of 1000", Goal::OfPeer(1.0)),
    ("elements-list-1000000", "the same, lists of a million", Goal::OfPeer(1.0)),
    ("elements-stream-10", "memory, streams of 10 elements (B per element)", Goal::OfPeer(1.0)),
    ("elements-stream-1000", "the same, streams of 1000", Goal::OfPeer(1.0)),
    ("elements-stream-1000000", "the same, streams of a million", Goal::OfPeer(1.0)),
    (
        "stall-calm",
        "worst wait of a GET, nothing else to do, without what the machine takes (ms)",
        Goal::None,
    ),
    ("stall-grow", "the same, while 10 M keys are added", Goal::AtMost(2.0)),
    ("stall-flush", "the same, after FLUSHALL ASYNC of 10 M keys", Goal::AtMost(2.0)),
    ("stall-unlink", "the same, after UNLINK of a set of 10 M members", Goal::AtMost(2.0)),
    ("stall-expire", "the same, while 1 M keys expire in one second", Goal::AtMost(2.0)),
    ("stall-calm-seen", "worst wait of a GET as seen, nothing else to do (ms)", Goal::None),
    ("stall-grow-seen", "the same, while 10 M keys are added", Goal::None),
    ("stall-flush-seen", "the same, after FLUSHALL ASYNC of 10 M keys", Goal::None),
    ("stall-unlink-seen", "the same, after UNLINK of a set of 10 M members", Goal::None),
    ("stall-expire-seen", "the same, while 1 M keys expire in one second", Goal::None),
    ("zrank-1e3", "server CPU, pipeline 100, ZRANK among a thousand members (µs)", Goal::None),
    ("zrank-1e4", "the same, ten thousand", Goal::None),
    ("zrank-1e5", "the same, a hundred thousand", Goal::None),
    ("zrank-1e6", "the same, a million", Goal::None),
    ("zrank-1e7", "the same, ten million", Goal::None),
    ("zrange-1e3", "the same, ZRANGE of one rank among a thousand", Goal::None),
    ("zrange-1e4", "the same, ten thousand", Goal::None),
    ("zrange-1e5", "the same, a hundred thousand", Goal::None),
    ("zrange-1e6", "the same, a million", Goal::None),
    ("zrange-1e7", "the same, ten million", Goal::None),
];

/// All stored results.
#[derive(Debug, Default)]
pub(crate) struct Results {
    path: PathBuf,
    /// Values by row and contender.
    rows: BTreeMap<String, BTreeMap<String, Vec<f64>>>,
    /// Date and measured code by row.
    stamps: BTreeMap<String, String>,
}

impl Results {
    /// Loads earlier results; a damaged file counts as empty.
    pub(crate) fn load(path: &Path) -> Results {
        let text = fs::read_to_string(path).unwrap_or_default();
        let json: Value = serde_json::from_str(&text).unwrap_or_default();
        let mut rows = BTreeMap::new();
        let mut stamps = BTreeMap::new();
        for (row, entry) in json.as_object().unwrap_or(&Map::new()) {
            stamps.insert(row.clone(), entry["stamp"].as_str().unwrap_or_default().to_owned());
            let values = |v: &Value| v.as_array().into_iter().flatten().filter_map(Value::as_f64).collect();
            let by = entry["values"].as_object().into_iter().flatten();
            rows.insert(row.clone(), by.map(|(who, v)| (who.clone(), values(v))).collect());
        }
        Results { path: path.to_owned(), rows, stamps }
    }

    /// Adds the published rows that were not measured here, so that a partial run keeps them. A cell has the median, the
    /// minimum and the maximum, and they stay what they are.
    pub(crate) fn add_published(&mut self, page: &str) {
        let table = page.split_once(BEGIN).and_then(|(_, rest)| rest.split_once(END));
        let mut lines = table.map_or("", |(table, _)| table).lines().filter(|line| line.starts_with('|'));
        let cells = |line: &str| line.split('|').map(|cell| cell.trim().to_owned()).collect::<Vec<_>>();
        let who = lines.next().map(cells).unwrap_or_default();
        // Labels such as "the same, GET" occur several times, always in the same order.
        let mut rest = &ROWS[..];
        for line in lines.map(cells) {
            let Some(at) = rest.iter().position(|(_, label, _)| line.get(1).is_some_and(|l| l == label))
            else {
                continue;
            };
            let row = rest[at].0;
            rest = &rest[at + 1..];
            if self.rows.contains_key(row) {
                continue;
            }
            for (name, cell) in who.iter().zip(&line).skip(2) {
                let values: Vec<f64> =
                    cell.split([' ', '(', ')']).filter_map(|word| word.parse().ok()).collect();
                if values.len() == 3 {
                    self.rows.entry(row.to_owned()).or_default().insert(name.clone(), values);
                }
            }
            self.stamps.insert(row.to_owned(), line.iter().rev().nth(1).cloned().unwrap_or_default());
        }
    }

    /// Returns a row's values by contender.
    pub(crate) fn row(&self, name: &str) -> Option<&BTreeMap<String, Vec<f64>>> {
        self.rows.get(name)
    }

    /// Adds a value.
    pub(crate) fn add(&mut self, row: &str, who: &str, value: f64) {
        self.rows.entry(row.to_owned()).or_default().entry(who.to_owned()).or_default().push(value);
    }

    /// Writes the results to the file.
    pub(crate) fn save(&self) -> Result<()> {
        let row = |(name, values)| {
            let stamp = self.stamps.get(name).cloned().unwrap_or_default();
            (String::clone(name), json!({"stamp": stamp, "values": values}))
        };
        let json: Map<String, Value> = self.rows.iter().map(row).collect();
        fs::write(&self.path, serde_json::to_string_pretty(&json)?)
            .with_context(|| format!("cannot write {}", self.path.display()))
    }

    /// Replaces the values of measured rows and contenders. With `join`, values of the same code are kept.
    /// `what` names the measured code.
    pub(crate) fn take(&mut self, fresh: &[(String, Sample)], what: &str, join: bool) {
        let stale = |stamps: &BTreeMap<String, String>, row: &str| {
            !join || !stamps.get(row).is_some_and(|stamp| stamp.ends_with(&format!(", {what}")))
        };
        for (who, sample) in fresh {
            if stale(&self.stamps, &sample.row) {
                self.rows.entry(sample.row.clone()).or_default().remove(who);
            }
        }
        for (_, sample) in fresh {
            self.stamps.insert(sample.row.clone(), format!("{}, {what}", machine::today()));
        }
        for (who, sample) in fresh {
            self.add(&sample.row, who, sample.value);
        }
    }

    /// Generates the table; the targets apply to the contender `own`.
    pub(crate) fn markdown(&self, own: &str) -> String {
        let mut who: Vec<&String> = self.rows.values().flat_map(BTreeMap::keys).collect();
        who.sort_by_key(|w| (*w != own, *w));
        who.dedup();
        let mut out = format!("{}.\n\n", machine::facts());
        let _ = write!(out, "| measure |");
        for w in &who {
            let _ = write!(out, " {w} |");
        }
        out.push_str(" ratio to the better peer | to reach | | measured |\n|---|");
        out.push_str(&"---|".repeat(who.len() + 4));
        out.push('\n');
        for (row, label, goal) in ROWS {
            if let Some(values) = self.rows.get(row) {
                self.line(&mut out, row, label, goal, values, &who, own);
            }
        }
        out
    }

    #[expect(clippy::too_many_arguments, reason = "one caller, one line")]
    fn line(
        &self,
        out: &mut String,
        row: &str,
        label: &str,
        goal: Goal,
        values: &BTreeMap<String, Vec<f64>>,
        who: &[&String],
        own: &str,
    ) {
        let _ = write!(out, "| {label} |");
        for w in who {
            let cell = values.get(*w).map_or_else(|| "-".to_owned(), |v| cell(v));
            let _ = write!(out, " {cell} |");
        }
        let ours = values.get(own).map(|v| median(v));
        let best = values.iter().filter(|(w, _)| *w != own).map(|(_, v)| median(v)).min_by(f64::total_cmp);
        let ratio = ours.zip(best).filter(|(_, b)| *b > 0.0).map(|(o, b)| o / b);
        let (aim, met) = evaluate(goal, ours, ratio);
        let ratio = ratio.map_or_else(|| "-".to_owned(), |r| format!("{r:.2}"));
        let stamp = self.stamps.get(row).map_or("", String::as_str);
        let _ = writeln!(out, " {ratio} | {aim} | {met} | {stamp} |");
    }
}

fn evaluate(goal: Goal, ours: Option<f64>, ratio: Option<f64>) -> (String, &'static str) {
    let verdict = |met: Option<bool>| match met {
        Some(true) => "reached",
        Some(false) => "not yet",
        None => "",
    };
    match goal {
        Goal::AtMost(limit) => (format!("≤ {limit}"), verdict(ours.map(|o| o <= limit))),
        Goal::OfPeer(share) => (format!("≤ {share} ×"), verdict(ratio.map(|r| r <= share))),
        Goal::None => (String::new(), ""),
    }
}

/// Formats `median (minimum to maximum)`.
fn cell(values: &[f64]) -> String {
    let min = values.iter().copied().fold(f64::INFINITY, f64::min);
    let max = values.iter().copied().fold(f64::NEG_INFINITY, f64::max);
    format!("{} ({} to {})", short(median(values)), short(min), short(max))
}

fn short(value: f64) -> String {
    match value.abs() {
        v if v >= 100.0 || v == 0.0 => format!("{value:.0}"),
        v if v >= 10.0 => format!("{value:.1}"),
        _ => format!("{value:.2}"),
    }
}

pub(crate) fn median(values: &[f64]) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    match sorted.len() {
        0 => f64::NAN,
        n if n % 2 == 1 => sorted[n / 2],
        n => (sorted[n / 2 - 1] + sorted[n / 2]) / 2.0,
    }
}

const BEGIN: &str = "<!-- bench: begin -->";
const END: &str = "<!-- bench: end -->";

fn page() -> PathBuf {
    root().join("docs/internals/benchmarks.md")
}

/// Returns the page with the published table.
pub(crate) fn read_docs() -> Result<String> {
    let path = page();
    fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))
}

/// Writes the table between the markers in docs/internals/benchmarks.md.
pub(crate) fn write_docs(table: &str) -> Result<()> {
    let (path, text) = (page(), read_docs()?);
    let new = between_markers(&text, table).with_context(|| format!("no markers in {}", path.display()))?;
    fs::write(&path, new).with_context(|| format!("cannot write {}", path.display()))
}

fn between_markers(text: &str, table: &str) -> Option<String> {
    let (head, rest) = text.split_once(BEGIN)?;
    let (_, tail) = rest.split_once(END)?;
    Some(format!("{head}{BEGIN}\n{table}{END}{tail}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn results() -> Results {
        let mut r = Results { path: PathBuf::new(), rows: BTreeMap::new(), stamps: BTreeMap::new() };
        let add = |r: &mut Results, row: &str, who: &str, values: &[f64]| {
            r.rows.entry(row.into()).or_default().insert(who.into(), values.to_vec());
        };
        add(&mut r, "cpu-p100-set", "tanist 1", &[0.3, 0.2, 0.4]);
        add(&mut r, "cpu-p100-set", "redis 7", &[1.0]);
        add(&mut r, "cpu-p100-set", "valkey 9", &[0.5]);
        add(&mut r, "gap-crash", "tanist 1", &[140.0]);
        r
    }

    #[test]
    fn published_rows_are_kept_unless_they_were_measured_again() {
        let mut published = results();
        let add = |r: &mut Results, row: &str, value| r.add(row, "tanist 1", value);
        add(&mut published, "cpu-p16-set", 1.0);
        add(&mut published, "cpu-p16-get", 2.0);
        published.stamps.insert("cpu-p16-get".into(), "2026-01-01, abc".into());
        let page = format!("{BEGIN}\n{}{END}", published.markdown("tanist 1"));
        let mut fresh = Results::default();
        add(&mut fresh, "gap-crash", 7.0);
        fresh.add_published(&page);
        let value = |row: &str| median(&fresh.rows[row]["tanist 1"]);
        assert_eq!(["gap-crash", "cpu-p100-set", "cpu-p16-get"].map(value), [7.0, 0.3, 2.0]);
        assert_eq!(fresh.stamps["cpu-p16-get"], "2026-01-01, abc");
        assert_eq!(fresh.rows.len(), 4);
    }

    #[test]
    fn ratio_refers_to_the_better_peer() {
        let text = results().markdown("tanist 1");
        let line = text.lines().find(|l| l.contains("the same, SET")).unwrap();
        assert!(
            line.contains("| 0.30 (0.20 to 0.40) | 1.00 (1.00 to 1.00) | 0.50 (0.50 to 0.50) | 0.60 |"),
            "{line}"
        );
        assert!(line.contains("≤ 0.5 × | not yet"), "{line}");
        let gap = text.lines().find(|l| l.contains("longest gap")).unwrap();
        assert!(gap.contains("≤ 150 | reached"), "{gap}");
    }

    #[test]
    fn join_keeps_only_results_of_the_same_code() {
        let mut r = results();
        let sample = |value| ("tanist 1".to_owned(), Sample { row: "gap-crash".into(), value });
        let values = |r: &Results| r.rows["gap-crash"]["tanist 1"].clone();
        r.take(&[sample(1.0), sample(2.0)], "abc", true);
        assert_eq!(values(&r), [1.0, 2.0], "the earlier result was of another commit");
        r.take(&[sample(3.0)], "abc", true);
        assert_eq!(values(&r), [1.0, 2.0, 3.0]);
        r.take(&[sample(4.0)], "abc", false);
        assert_eq!(values(&r), [4.0]);
    }

    #[test]
    fn only_text_between_the_markers_is_replaced() {
        let text = format!("a\n{BEGIN}\nold\n{END}\nz\n");
        assert_eq!(between_markers(&text, "new\n").unwrap(), format!("a\n{BEGIN}\nnew\n{END}\nz\n"));
        assert!(between_markers("nothing", "new").is_none());
    }
}

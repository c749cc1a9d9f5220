//! `cargo xtask durability`: what each setting can lose, as a table in the manual.
//!
//! Each round runs `tanist durability` for every server and setting. Its results are stored, so a long measurement can be
//! interrupted and continued. The label of a row is built from what the running nodes reported, not from the directives
//! that they were given.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;
use std::hash::{DefaultHasher, Hasher as _};
use std::path::Path;

use anyhow::{Context, Result, ensure};
use clap::Args;
use serde_json::Value;
use xtask::shell::target_dir;

use crate::comparison::{Comparison, Contender, time};

/// Options of `cargo xtask durability`.
#[derive(Args, Debug)]
pub(crate) struct Durability {
    /// Number of rounds
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..))]
    runs: u32,
    #[command(flatten)]
    comparison: Comparison,
}

/// The values that `tanist durability` changes, as they are in Redis without a configuration file.
const DEFAULTS: [(&str, &str); 2] = [("appendonly", "no"), ("save", "3600 1 300 100 60 10000")];
const QUORUM: &str = "quorum-commit yes";
const ALWAYS: &str = "appendfsync always";

/// The measured settings: a name for files, and the directives that follow [`DEFAULTS`].
const SETTINGS: [(&str, &[&str]); 7] = [
    ("default", &[]),
    ("everysec", &["appendonly yes"]),
    ("always", &["appendonly yes", ALWAYS]),
    ("lag-10", &["min-replicas-to-write 1"]),
    ("lag-1", &["min-replicas-to-write 1", "min-replicas-max-lag 1"]),
    ("quorum", &[QUORUM]),
    ("quorum-always", &[QUORUM, "appendonly yes", ALWAYS]),
];

/// Writes per second of each client. More would keep the machine busy, and the losses would depend on its speed.
const RATE: &str = "200";

/// The faults, and the titles of their columns.
const FAULTS: [(&str, &str); 6] = [
    ("crash", "the primary is killed"),
    ("hang", "the primary hangs"),
    ("cut-off", "the primary is cut off with half of the clients for 8 s"),
    ("reboot", "the primary restarts at once without its data"),
    ("planned", "planned switchover"),
    ("outage", "all nodes are killed"),
];

/// The writes that a row counts.
#[derive(Clone, Copy)]
enum Counted {
    Acknowledged,
    /// `WAIT` is not a setting of the server: some clients of each run send it.
    Confirmed,
}

/// The reports of one server with one setting.
struct Series<'a> {
    directives: &'a [&'a str],
    reports: &'a [Value],
}

impl Durability {
    pub(crate) fn run(&self) -> Result<()> {
        let tanist = self.comparison.tanist()?;
        let contenders = self.comparison.contenders()?;
        // Results of another build are not continued.
        let mut build = DefaultHasher::new();
        build.write(&fs::read(&tanist).with_context(|| format!("cannot read {}", tanist.display()))?);
        let dir = target_dir().join(format!("durability/{:016x}", build.finish()));
        fs::create_dir_all(&dir)?;

        let with_settings = contenders.iter().flat_map(|server| SETTINGS.map(|setting| (server, setting)));
        let rows: Vec<_> = with_settings
            .filter(|(server, (_, lines))| server.is_tanist() || !lines.contains(&QUORUM))
            .collect();
        let jobs: Vec<_> =
            (1..=self.runs).flat_map(|round| rows.iter().map(move |row| (round, row))).collect();
        let reports = self.comparison.run_all(&jobs, |(round, (server, (key, directives)))| {
            let path = dir.join(format!("{}-{key}-{round}.json", server.name));
            if !path.exists() {
                eprintln!("round {round} of {}: {}, {key}", self.runs, server.name);
                fs::write(&path, measure(&tanist, server, directives)?.to_string())?;
            }
            serde_json::from_slice::<Value>(&fs::read(&path)?)
                .with_context(|| format!("{} is damaged; remove it", path.display()))
        })?;

        let titles = FAULTS.map(|(_, title)| title).join(" | ");
        let mut table = format!("| server | settings of its nodes | {titles} |\n{}|\n", "|---".repeat(8));
        for (i, (_, (_, directives))) in rows.iter().enumerate() {
            let reports: Vec<Value> = reports.iter().skip(i).step_by(rows.len()).cloned().collect();
            let series = Series { directives, reports: &reports };
            table.push_str(&series.row(Counted::Acknowledged)?);
            if directives.is_empty() {
                table.push_str(&series.row(Counted::Confirmed)?);
            }
        }
        self.comparison.print(&table, &format!("Each fault was injected {} times for each row.", self.runs));
        Ok(())
    }
}

/// After a crash of all nodes with quorum commit, an operator decides which one continues, unless all of them had written
/// everything to their disks.
fn needs_operator(directives: &[&str], fault: &str) -> bool {
    fault == "outage" && directives.contains(&QUORUM) && !directives.contains(&ALWAYS)
}

fn measure(tanist: &Path, contender: &Contender, directives: &[&str]) -> Result<Value> {
    let defaults = DEFAULTS.map(|(name, value)| format!("{name} {value}"));
    let lines = defaults.iter().map(String::as_str).chain(directives.iter().copied());
    let faults = FAULTS.iter().filter(|(fault, _)| !needs_operator(directives, fault));
    let mut args = vec!["durability", "--rate", RATE];
    args.extend((!directives.contains(&QUORUM)).then_some("--quorum-commit=no"));
    args.extend(faults.flat_map(|(fault, _)| ["--fault", fault]));
    args.extend(lines.flat_map(|line| ["--directive", line]));
    contender.measure(tanist, &args)
}

impl Series<'_> {
    fn row(&self, counted: Counted) -> Result<String> {
        let version = self.reports.iter().find_map(|report| report["version"].as_str()).unwrap_or_default();
        let clients = match counted {
            Counted::Acknowledged => "",
            Counted::Confirmed => "; only writes after which `WAIT 1` returned 1",
        };
        let cells = FAULTS.map(|(fault, _)| self.cell(fault, counted)).join(" | ");
        Ok(format!("| {version} | {}{clients} | {cells} |\n", self.active_settings()?))
    }

    /// Returns the drills of a fault that had a result.
    fn drills<'s>(&'s self, fault: &'s str) -> impl Iterator<Item = &'s Value> {
        let all = self.reports.iter().flat_map(|report| report["faults"].as_array().into_iter().flatten());
        all.filter(move |drill| drill["fault"] == fault)
            .map(|drill| &drill["result"])
            .filter(|r| r.is_object())
    }

    /// Describes the settings that all nodes reported in all drills. Fails if they differ.
    fn active_settings(&self) -> Result<String> {
        let drills = FAULTS.iter().flat_map(|(fault, _)| self.drills(fault));
        let nodes =
            drills.filter_map(|drill| drill["directives"]["nodes"].as_object()).flat_map(|n| n.values());
        let mut labels: BTreeSet<String> = nodes.filter(|node| node.is_object()).map(label).collect();
        ensure!(
            labels.len() <= 1,
            "nodes with {:?} reported different settings: {labels:?}",
            self.directives
        );
        labels
            .pop_first()
            .with_context(|| format!("no node with {:?} reported its settings", self.directives))
    }

    fn cell(&self, fault: &str, counted: Counted) -> String {
        if needs_operator(self.directives, fault) {
            return "the group waits for an operator".to_owned();
        }
        let (all, lost) = match counted {
            Counted::Acknowledged => ("acknowledged", "lost"),
            Counted::Confirmed => ("confirmed", "lost_confirmed"),
        };
        let count = |drill: &Value, name: &str| drill["writes"][name].as_u64().unwrap_or(0);
        let Some(worst) = self.drills(fault).max_by_key(|drill| count(drill, lost)) else {
            return "no result".to_owned();
        };
        let mut text = match (count(worst, lost), counted) {
            (0, _) => format!("none of {} lost", thousands(self.drills(fault).map(|d| count(d, all)).sum())),
            (most, Counted::Confirmed) => format!("**up to {} lost**", thousands(most)),
            (most, Counted::Acknowledged) => {
                let span = time(worst["writes"]["lost_ms"].as_f64().unwrap_or(0.0));
                format!("**up to {} lost** ({span} of writes)", thousands(most))
            }
        };
        let failed = self.reports.len() - self.drills(fault).count();
        if failed > 0 {
            let _ = write!(text, "; no result in {failed} of {} drills", self.reports.len());
        }
        text
    }
}

/// Describes the settings of a node that decide which writes it keeps.
fn label(node: &Value) -> String {
    let value = |name: &str| node[name].as_str().unwrap_or_default();
    let mut names = Vec::new();
    if value("quorum-commit") == "yes" {
        names.push("quorum-commit");
    }
    if value("min-replicas-to-write") != "0" {
        names.extend(["min-replicas-to-write", "min-replicas-max-lag"]);
    }
    let is_default = names.is_empty() && DEFAULTS.iter().all(|(name, default)| value(name) == *default);
    names.push("appendonly");
    if value("appendonly") == "yes" {
        names.push("appendfsync");
    }
    if is_default || !DEFAULTS.contains(&("save", value("save"))) {
        names.push("save");
    }
    let line =
        |name: &&str| format!("`{name} {}`", if value(name).is_empty() { "\"\"" } else { value(name) });
    let lines = names.iter().map(line).collect::<Vec<_>>().join(", ");
    if is_default {
        format!("the defaults of Redis: {lines}")
    } else if value("quorum-commit") == "yes" && value("appendfsync") == "always" {
        format!("the defaults of Tanist: {lines}")
    } else {
        lines
    }
}

fn thousands(number: u64) -> String {
    if number < 1000 {
        number.to_string()
    } else {
        format!("{},{:03}", thousands(number / 1000), number % 1000)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn report(appendonly: &str, lost: u64) -> Value {
        let node = json!({
            "appendonly": appendonly, "appendfsync": "everysec", "save": DEFAULTS[1].1, "min-replicas-to-write": "0",
        });
        let writes = json!({"acknowledged": 4000, "lost": lost, "lost_ms": 1500.0});
        let result = json!({"directives": {"nodes": {"node-1": node}}, "writes": writes});
        json!({"version": "v", "faults": [{"fault": "crash", "result": result}]})
    }

    fn row(reports: &[Value]) -> Result<String> {
        Series { directives: &[], reports }.row(Counted::Acknowledged)
    }

    #[test]
    fn row_is_labelled_with_the_reported_settings_not_the_given_ones() {
        let stored = row(&[report("yes", 0), report("yes", 0)]).unwrap();
        assert!(stored.starts_with("| v | `appendonly yes`, `appendfsync everysec` | none of 8,000 lost |"));
        let default = row(&[report("no", 0), report("no", 1007)]).unwrap();
        assert!(default.contains("| the defaults of Redis: `appendonly no`, `save 3600 "), "{default}");
        assert!(default.contains("| **up to 1,007 lost** (1.5 s of writes) | no result |"), "{default}");
    }

    #[test]
    fn drills_with_different_settings_make_no_row() {
        assert!(row(&[report("yes", 0), report("no", 0)]).is_err());
    }

    #[test]
    fn drill_without_a_result_is_shown() {
        let failed = json!({"faults": [{"fault": "crash", "result": null}]});
        assert!(row(&[report("no", 0), failed]).unwrap().contains("lost; no result in 1 of 2 drills"));
    }
}

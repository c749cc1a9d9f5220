//! Failovers, measured with `tanist drill` on a temporary group of each contender.

use std::process::Command;

use anyhow::{Context, Result};
use serde_json::Value;
use xtask::shell::root;

use super::{Contender, Sample, Setting};

pub(super) fn crash(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let report = drill(setting, contender, "crash", &[])?;
    Ok(vec![sample("gap-crash", &report["median"]["gap_ms"])?])
}

pub(super) fn crash_tls(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let report = drill(setting, contender, "crash", &["--tls"])?;
    Ok(vec![sample("gap-tls", &report["median"]["gap_ms"])?])
}

/// What quorum commit and TLS add to the gaps of Tanist.
pub(super) fn added(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    if !contender.own() {
        return Ok(Vec::new());
    }
    let mut samples = Vec::new();
    for fault in ["crash", "planned"] {
        let gap =
            |extra| drill(setting, contender, fault, extra)?["median"]["gap_ms"].as_f64().context("no gap");
        let plain = gap(&[])?;
        for (name, extra) in [("quorum", &["--quorum-commit"][..]), ("tls", &["--tls"])] {
            samples.push(Sample { row: format!("gap-added-{name}-{fault}"), value: gap(extra)? - plain });
        }
    }
    Ok(samples)
}

pub(super) fn hang(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let report = drill(setting, contender, "hang", &[])?;
    Ok(vec![sample("gap-hang", &report["median"]["gap_ms"])?])
}

pub(super) fn planned(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    // The load at which the peers lose most: many writes in flight when the roles change.
    let report = drill(setting, contender, "planned", &["--pipeline", "16"])?;
    let mut out = vec![
        sample("planned-gap", &report["median"]["gap_ms"])?,
        sample("planned-lost", &report["runs"][0]["writes"]["lost"])?,
    ];
    if contender.name.starts_with("valkey") {
        let report = drill(setting, contender, "planned", &["--pipeline", "16", "--coordinated"])?;
        out.push(sample("planned-coordinated-gap", &report["median"]["gap_ms"])?);
        out.push(sample("planned-coordinated-lost", &report["runs"][0]["writes"]["lost"])?);
    }
    Ok(out)
}

pub(super) fn reboot(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let report = drill(setting, contender, "reboot", &[])?;
    Ok(vec![
        sample("reboot-lost", &report["runs"][0]["writes"]["lost"])?,
        sample("reboot-gap", &report["median"]["gap_ms"])?,
    ])
}

/// Three shards of two nodes.
pub(super) fn cluster(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let gap = |fault| {
        let mut options = vec!["--shards", "3"];
        if fault == "hang" && contender.own() {
            options.extend(["--directive", "cluster-silent-after 300"]);
        }
        sample(
            &format!("cluster-gap-{fault}"),
            &drill(setting, contender, fault, &options)?["median"]["gap_ms"],
        )
    };
    ["crash", "planned", "hang"].into_iter().map(gap).collect()
}

fn sample(row: &str, value: &Value) -> Result<Sample> {
    Ok(Sample { row: row.to_owned(), value: value.as_f64().with_context(|| format!("no {row}"))? })
}

/// Runs a drill. It exits with status 1 if acknowledged writes were lost; that is a result too.
fn drill(setting: &Setting, contender: &Contender, fault: &str, extra: &[&str]) -> Result<Value> {
    let mut command = Command::new("taskset");
    // Use all cores: a drill starts a whole group.
    let all = format!("0-{}", std::thread::available_parallelism().map_or(1, usize::from).max(2) - 1);
    command.args(["-c", &all]).arg(&setting.tanist).args(["drill", fault, "--json"]).args(extra);
    // All contenders have the same settings: no files, and asynchronous replication.
    command.args(["--down-after", "1000", "--directive", "save \"\""]).current_dir(root());
    command.args((!extra.contains(&"--quorum-commit")).then_some("--quorum-commit=no"));
    if let Some(sentinel) = &contender.sentinel {
        command.arg("--server-bin").arg(&contender.server);
        if !extra.contains(&"--shards") {
            command.arg("--sentinel-bin").arg(sentinel);
        }
    }
    let out = command.output().context("cannot run the drill")?;
    serde_json::from_slice(&out.stdout)
        .with_context(|| format!("drill {fault}: {}", String::from_utf8_lossy(&out.stderr)))
}

//! Checks the history of a workload, at the end of a run or from a file.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use clap::Args;
use clap::builder::PossibleValuesParser;
use histories::{Findings, Loss, Operation, Workload};
use serde::Serialize;
use tanist_local::clients::checker::Tally;

use crate::events::{Counts, describe};

/// Check a history that an earlier run has stored
#[derive(Args, Debug)]
pub(crate) struct Check {
    /// Kind of the history [default: the name of the file]
    #[arg(long, value_parser = PossibleValuesParser::new(Workload::ALL.map(Workload::name)))]
    workload: Option<String>,
    /// File with one operation per line
    file: PathBuf,
}

/// A history and what was found in it.
pub(super) struct Checked {
    /// That of the workload, or of a ledger.
    name: &'static str,
    pub(super) workload: Workload,
    pub(super) history: Vec<Operation>,
    pub(super) findings: Findings,
    /// What the faults may have lost of its writes.
    allowed: Loss,
}

#[derive(Serialize)]
pub(super) struct CheckedJson<'a> {
    workload: &'a str,
    ok: u64,
    refused: u64,
    unknown: u64,
    anomalies: &'a Counts,
    examples: Vec<String>,
}

pub(super) fn workload(name: &str) -> Result<Workload> {
    Workload::ALL
        .into_iter()
        .find(|workload| workload.name() == name)
        .with_context(|| format!("unknown workload {name:?}"))
}

impl Check {
    /// Checks the file. Returns whether there is no anomaly.
    pub(crate) fn run(&self) -> Result<bool> {
        let name = self.workload.clone().or_else(|| Some(self.file.file_stem()?.to_str()?.to_owned()));
        let workload = workload(&name.unwrap_or_default())?;
        let shown = self.file.display();
        let file = File::open(&self.file).with_context(|| format!("cannot open {shown}"))?;
        let lines = (1..).zip(BufReader::new(file).lines());
        let parse = |(number, line): (u64, std::io::Result<String>)| {
            Operation::parse(&line?).with_context(|| format!("{shown}, line {number}"))
        };
        let history = lines.map(parse).collect::<Result<Vec<_>>>()?;
        let result = Checked::new(workload.name(), workload, history, Loss::Nothing);
        println!("{}", result.line());
        for anomaly in &result.findings.examples {
            println!("{}", anomaly.report(&result.history));
        }
        Ok(result.findings.is_valid())
    }
}

pub(super) fn store(dir: &Path, results: &[Checked]) -> Result<()> {
    fs::create_dir_all(dir)?;
    for result in results {
        let path = dir.join(format!("{}.jsonl", result.name));
        let mut file = BufWriter::new(File::create(&path)?);
        result.history.iter().try_for_each(|operation| writeln!(file, "{operation}"))?;
        file.flush()?;
    }
    Ok(())
}

impl Checked {
    pub(super) fn new(
        name: &'static str,
        workload: Workload,
        history: Vec<Operation>,
        allowed: Loss,
    ) -> Checked {
        Checked { name, workload, findings: workload.check(&history), history, allowed }
    }

    /// Returns the anomalies that the allowed loss does not explain.
    pub(super) fn broken(&self) -> Vec<String> {
        let is_broken =
            |anomaly: &&histories::Anomaly| !self.workload.follows_from(self.allowed, anomaly.kind);
        let name = self.name;
        let examples = self.findings.examples.iter().filter(is_broken);
        examples.map(|anomaly| format!("{name}: {}", anomaly.report(&self.history))).collect()
    }

    /// Counts the operations by their outcomes, and the writes that the checker has missed in a later read.
    pub(super) fn tally(&self) -> Tally {
        let mut tally = Tally::default();
        for (index, operation) in self.history.iter().enumerate() {
            tally.count(operation.outcome, (!self.findings.lost.contains(&index)).then_some(true));
        }
        tally
    }

    pub(super) fn line(&self) -> String {
        let anomalies = describe(&self.findings.counts);
        let Tally { acked: ok, refused, unknown, .. } = self.tally();
        format!("{:<12} {ok:>8} {refused:>8} {unknown:>8}  {anomalies}", self.name)
    }

    pub(super) fn json(&self) -> CheckedJson<'_> {
        let Tally { acked: ok, refused, unknown, .. } = self.tally();
        let examples: Vec<String> =
            self.findings.examples.iter().map(|anomaly| anomaly.report(&self.history)).collect();
        CheckedJson { workload: self.name, ok, refused, unknown, anomalies: &self.findings.counts, examples }
    }
}

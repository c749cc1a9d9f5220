//! The results of one run of one commit, and the file that stores them.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use tanist_admin::output::to_json;

use super::Sample;

/// The values of all rounds, by contender.
type Row = BTreeMap<String, Vec<f64>>;

#[derive(Debug, PartialEq, Deserialize, Serialize)]
pub(super) struct Results {
    /// The measured code, such as `commit 0123456789`.
    pub(super) code: String,
    pub(super) date: String,
    pub(super) host: String,
    /// In the order in which they were first measured.
    contenders: Vec<String>,
    /// Rows by measurement and name.
    measurements: BTreeMap<String, BTreeMap<String, Row>>,
}

impl Results {
    pub(super) fn new(code: String, date: String, host: String) -> Results {
        Results { code, date, host, contenders: Vec::new(), measurements: BTreeMap::new() }
    }

    pub(super) fn load(path: &Path) -> Result<Results> {
        let read = || -> Result<Results> { Ok(serde_json::from_slice(&fs::read(path)?)?) };
        read().with_context(|| format!("no results in {}", path.display()))
    }

    pub(super) fn save(&self, path: &Path) -> Result<()> {
        let json = to_json(self);
        fs::write(path, format!("{json:#}")).with_context(|| format!("cannot write {}", path.display()))
    }

    pub(super) fn add(&mut self, measurement: &str, contender: &str, sample: Sample) {
        if !self.contenders.iter().any(|known| known == contender) {
            self.contenders.push(contender.to_owned());
        }
        let row = self.measurements.entry(measurement.to_owned()).or_default().entry(sample.row).or_default();
        row.entry(contender.to_owned()).or_default().push(sample.value);
    }

    pub(super) fn contains(&self, measurement: &str) -> bool {
        self.measurements.contains_key(measurement)
    }

    /// Returns each contender with its summary in this row, if it was measured.
    pub(super) fn row(&self, name: &str) -> impl Iterator<Item = (&str, Option<Summary>)> {
        let row = self.measurements.values().find_map(|rows| rows.get(name));
        let summary = move |contender: &String| Summary::of(row?.get(contender)?);
        self.contenders.iter().map(move |contender| (contender.as_str(), summary(contender)))
    }

    /// Returns the names of the rows of a measurement.
    pub(super) fn rows(&self, measurement: &str) -> impl Iterator<Item = &str> {
        self.measurements.get(measurement).into_iter().flat_map(BTreeMap::keys).map(String::as_str)
    }

    /// Formats all rows of a measurement under their names. Returns `None` if it was not made.
    pub(super) fn table(&self, measurement: &str) -> Option<String> {
        let rows = self.measurements.get(measurement)?;
        Some(self.markdown("Row", rows.keys().map(|name| (name.as_str(), name.as_str(), ""))))
    }

    /// Formats rows, given as name, label and unit, as a table. Rows without any value are left out.
    pub(super) fn markdown<'a>(
        &self,
        title: &str,
        rows: impl Iterator<Item = (&'a str, &'a str, &'a str)>,
    ) -> String {
        let rule = "---|".repeat(self.contenders.len() + 1);
        let mut out = format!("| {title} | {} |\n|{rule}\n", self.contenders.join(" | "));
        for (name, label, unit) in rows {
            if self.row(name).any(|(_, summary)| summary.is_some()) {
                let cell = |summary: Option<Summary>| summary.map_or("n/a".to_owned(), |s| s.cell(unit));
                let cells: Vec<String> = self.row(name).map(|(_, summary)| cell(summary)).collect();
                let _ = writeln!(out, "| {label} | {} |", cells.join(" | "));
            }
        }
        out
    }
}

/// The rounds of one contender in one row.
#[derive(Clone, Copy, Debug)]
pub(super) struct Summary {
    pub(super) median: f64,
    min: f64,
    max: f64,
}

impl Summary {
    fn of(values: &[f64]) -> Option<Summary> {
        let mut sorted = values.to_vec();
        sorted.sort_by(f64::total_cmp);
        let (min, max) = (*sorted.first()?, *sorted.last()?);
        let median = sorted[(sorted.len() - 1) / 2].midpoint(sorted[sorted.len() / 2]);
        Some(Summary { median, min, max })
    }

    /// Formats the median with the unit, and the range if the rounds differ visibly.
    fn cell(self, unit: &str) -> String {
        let [median, min, max] = [self.median, self.min, self.max].map(number);
        if min == max { format!("{median}{unit}") } else { format!("{median}{unit} ({min} to {max})") }
    }
}

/// Formats a value with about three significant digits, and with commas between thousands.
pub(super) fn number(value: f64) -> String {
    match value.abs() {
        size if size >= 100.0 || size.fract() == 0.0 => {
            let mut digits = format!("{size:.0}");
            for at in (1..digits.len()).rev().skip(2).step_by(3) {
                digits.insert(at, ',');
            }
            if value < 0.0 { format!("-{digits}") } else { digits }
        }
        10.0.. => format!("{value:.1}"),
        _ => format!("{value:.2}"),
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Returns results in which `ours` has two rows and `a peer` one.
    pub(crate) fn example() -> Results {
        let mut results = Results::new("commit abc".into(), "2026-01-01".into(), "2 cores".into());
        let mut add =
            |row: &str, contender, value| results.add(row, contender, Sample { row: row.into(), value });
        for value in [30.0, 10.0, 20.0] {
            add("gap-crash", "ours", value);
        }
        add("gap-crash", "a peer", 2000.0);
        add("gap-hang", "ours", 1000.0);
        results
    }

    #[test]
    fn table_has_median_range_and_unit_of_measured_rows() {
        let rows = [("gap-crash", "Crash", " ms"), ("absent", "Absent", ""), ("gap-hang", "Hang", " ms")];
        assert_eq!(
            example().markdown("Pause", rows.into_iter()),
            "| Pause | ours | a peer |\n|---|---|---|\n| Crash | 20 ms (10 to 30) | 2,000 ms |\n| Hang | 1,000 ms | n/a |\n"
        );
    }

    #[test]
    fn saved_results_load_unchanged() {
        let dir = tanist_local::Directory::new("results").unwrap();
        let path = dir.join("results.json");
        example().save(&path).unwrap();
        assert_eq!(Results::load(&path).unwrap(), example());
    }

    #[test]
    fn numbers_are_rounded_and_grouped() {
        let texts = [0.0, 0.364, 20.44, 128.6, -1234.0, 1_295_675.0].map(number);
        assert_eq!(texts, ["0", "0.36", "20.4", "129", "-1,234", "1,295,675"]);
    }
}

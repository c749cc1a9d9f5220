//! The values that measurements have produced, and their tables.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};

use super::Sample;

/// The name, the label and the unit of a row in a table.
pub(super) type Row<'a> = (&'a str, &'a str, &'a str);
/// The values of all rounds, by contender.
type Values = BTreeMap<String, Vec<f64>>;

#[derive(Debug, Default, PartialEq, Deserialize, Serialize)]
pub(super) struct Results {
    /// In the order of the columns.
    contenders: Vec<String>,
    /// Rows by measurement and name.
    measurements: BTreeMap<String, BTreeMap<String, Values>>,
}

impl Results {
    pub(super) fn new(contenders: Vec<String>) -> Results {
        Results { contenders, measurements: BTreeMap::new() }
    }

    pub(super) fn contenders(&self) -> &[String] {
        &self.contenders
    }

    /// Adds other measurements of the same contenders.
    pub(super) fn extend(&mut self, other: Results) {
        self.measurements.extend(other.measurements);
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

    /// Returns the summary of the first contender in this row.
    pub(super) fn own(&self, name: &str) -> Result<Summary> {
        self.row(name).next().and_then(|(_, own)| own).with_context(|| format!("no value in the row {name}"))
    }

    /// Returns the names of the rows of a measurement.
    pub(super) fn rows(&self, measurement: &str) -> impl Iterator<Item = &str> {
        self.measurements.get(measurement).into_iter().flat_map(BTreeMap::keys).map(String::as_str)
    }

    /// Formats all rows of a measurement under their names.
    pub(super) fn table(&self, measurement: &str) -> Result<String> {
        self.markdown("Row", self.rows(measurement).map(|name| (name, name, "")), Summary::cell)
    }

    /// Formats rows as a table with a column for each contender. Fails if a row has no value at all.
    pub(super) fn markdown<'a>(
        &self,
        title: &str,
        rows: impl Iterator<Item = Row<'a>>,
        cell: fn(Summary, &str) -> String,
    ) -> Result<String> {
        table(title, &self.contenders, rows, |name, unit| {
            ensure!(self.row(name).any(|(_, summary)| summary.is_some()), "no value in the row {name}");
            Ok(self
                .row(name)
                .map(|(_, summary)| summary.map_or("n/a".to_owned(), |s| cell(s, unit)))
                .collect())
        })
    }

    /// Formats rows of the first contender. Each variant is a text for the `*` in their names, and a column's title.
    pub(super) fn markdown_of_variants<'a>(
        &self,
        variants: &[(&str, &str)],
        rows: impl Iterator<Item = Row<'a>>,
    ) -> Result<String> {
        let titles: Vec<String> = variants.iter().map(|(_, title)| (*title).to_owned()).collect();
        table("Measurement", &titles, rows, |name, unit| {
            variants.iter().map(|(text, _)| Ok(self.own(&name.replace('*', text))?.cell(unit))).collect()
        })
    }
}

/// `cells` gets the name and the unit of each row.
fn table<'a>(
    title: &str,
    columns: &[String],
    rows: impl Iterator<Item = Row<'a>>,
    cells: impl Fn(&str, &str) -> Result<Vec<String>>,
) -> Result<String> {
    let mut out = format!("| {title} | {} |\n|{}\n", columns.join(" | "), "---|".repeat(columns.len() + 1));
    for (name, label, unit) in rows {
        let _ = writeln!(out, "| {label} | {} |", cells(name, unit)?.join(" | "));
    }
    Ok(out)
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
    pub(super) fn cell(self, unit: &str) -> String {
        let ([median, min, max], unit) = self.scaled(unit);
        if min == max { format!("{median}{unit}") } else { format!("{median}{unit} ({min} to {max})") }
    }

    /// Formats only the median with the unit.
    pub(super) fn brief(self, unit: &str) -> String {
        let ([median, ..], unit) = self.scaled(unit);
        format!("{median}{unit}")
    }

    /// Returns the median, the minimum and the maximum with their unit, which is a larger one for long times.
    fn scaled(self, unit: &str) -> ([String; 3], &str) {
        let (divisor, unit) = match (unit, self.median) {
            (" µs", 1e6..) => (1e6, " s"),
            (" µs", 1e3..) => (1e3, " ms"),
            (" ms", 1e3..) => (1e3, " s"),
            _ => (1.0, unit),
        };
        ([self.median, self.min, self.max].map(|value| number(value / divisor)), unit)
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
        let mut results = Results::default();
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
    fn table_has_median_range_and_unit() {
        let rows = [("gap-crash", "Crash", " ms"), ("gap-hang", "Hang", " µs")];
        assert_eq!(
            example().markdown("Pause", rows.into_iter(), Summary::cell).unwrap(),
            "| Pause | ours | a peer |\n|---|---|---|\n| Crash | 20 ms (10 to 30) | 2 s |\n| Hang | 1 ms | n/a |\n"
        );
    }

    #[test]
    fn variants_are_columns_of_the_first_contender() {
        let (variants, rows) = ([("crash", "Crash"), ("hang", "Hang")], [("gap-*", "Pause", "")]);
        assert_eq!(
            example().markdown_of_variants(&variants, rows.into_iter()).unwrap(),
            "| Measurement | Crash | Hang |\n|---|---|---|\n| Pause | 20 (10 to 30) | 1,000 |\n"
        );
    }

    #[test]
    fn numbers_are_rounded_and_grouped() {
        let texts = [0.0, 0.364, 20.44, 128.6, -1234.0, 1_295_675.0].map(number);
        assert_eq!(texts, ["0", "0.36", "20.4", "129", "-1,234", "1,295,675"]);
    }
}

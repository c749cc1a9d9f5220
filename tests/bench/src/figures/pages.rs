//! Turns the results of all measurements into the text of the marks and the pictures, and writes them.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use xtask::shell::root;

use super::marks::{self, PAGES, Texts};
use super::record::{Origin, Outcome, Record};
use super::tables::{CHARTS, TABLES, Table};
use super::{headline, tools};
use crate::results::{Results, Summary};
use crate::sweep;

/// The results of each measurement, with its name.
type Records = Vec<(&'static str, Record)>;

/// Writes all pages and pictures below `to`, or none if a figure or a mark is missing.
pub(super) fn write(origin: &Origin, records: Records, to: &Path) -> Result<()> {
    for (path, text) in files(origin, records)? {
        let path = to.join(path);
        path.parent().map(fs::create_dir_all).transpose()?;
        fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))?;
        println!("wrote {}", path.display());
    }
    Ok(())
}

/// Returns the path and the new content of each file.
fn files(origin: &Origin, records: Records) -> Result<Vec<(String, String)>> {
    let mut texts = Texts::from([("origin", describe(origin, &records))]);
    let mut results = Results::new(origin.servers.clone());
    for (name, record) in records {
        match record.outcome {
            Outcome::Rows(rows) => results.extend(rows),
            Outcome::Text(text) => _ = texts.insert(name, text),
        }
    }
    for table in TABLES {
        texts.insert(table.mark, markdown(table, &results)?);
    }
    texts.insert("sweep-summary", sweep::paragraph(&results).context("the sweep has no row with a peer")?);
    let times = texts.get(tools::FAILOVER_TIMES).context("no times of failovers")?;
    texts.insert("headline", headline::text(&results, times)?);

    let image = |name: &str, svg| (format!("docs/images/{name}.svg"), svg);
    let mut files = vec![image("application", texts.remove(tools::PICTURE).context("no picture")?)];
    files.extend(CHARTS.iter().map(|chart| image(chart.name, chart.draw(&results))));
    let pages = PAGES.iter().map(|page| fs::read_to_string(root().join(page)).context(*page));
    let pages = marks::rewrite(&pages.collect::<Result<Vec<_>>>()?, texts)?;
    files.extend(PAGES.map(str::to_owned).into_iter().zip(pages));
    Ok(files)
}

/// Returns the line that names the commit, the date and the machine.
fn describe(origin: &Origin, records: &Records) -> String {
    let dates = || records.iter().map(|(_, record)| record.date.as_str());
    let (first, last) = (dates().min().unwrap_or_default(), dates().max().unwrap_or_default());
    let date = if first == last { format!("on {first}") } else { format!("from {first} to {last}") };
    let load = records.iter().map(|(_, record)| record.load).fold(0.0, f64::max);
    let Origin { commit, machine, .. } = origin;
    format!(
        "All figures are from commit {commit}, measured {date} on {machine}, with a load average of {load:.2} at the start."
    )
}

fn markdown(table: &Table, results: &Results) -> Result<String> {
    let rows = table.rows.iter().copied();
    match table.variants {
        [] => results.markdown("Measurement", rows, Summary::cell),
        variants => results.markdown_of_variants(variants, rows),
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use xtask::shell::output;

    use super::*;
    use crate::Sample;
    use crate::figures::names;

    fn origin() -> Origin {
        let servers = ["tanist 1", "redis 2", "valkey 3"].map(str::to_owned).into();
        Origin { commit: "abcd".into(), build: 1, servers, machine: "2 cores".into() }
    }

    /// Returns results in which every row but `absent` is 7, and every tool has printed the same table.
    fn records(absent: &str) -> Records {
        let outcome = |name| {
            let Some(table) = TABLES.iter().find(|table| table.measurements.contains(&name)) else {
                return Outcome::Text(
                    "| the primary's host is lost | 5000 | 1 ms (0) | 2 s | 3 s |\n".into(),
                );
            };
            let mut results = Results::default();
            for (row, ..) in table.rows.iter().filter(|(row, ..)| *row != absent) {
                for (variant, _) in [("", "")].iter().chain(table.variants) {
                    for server in origin().servers {
                        results.add(name, &server, Sample { row: row.replace('*', variant), value: 7.0 });
                        results.add(name, &server, Sample { row: row.to_string(), value: 7.0 });
                    }
                }
            }
            Outcome::Rows(results)
        };
        let record =
            |name| Record { origin: origin(), date: "2026-01-01".into(), load: 0.5, outcome: outcome(name) };
        names().into_iter().map(|name| (name, record(name))).collect()
    }

    #[test]
    fn every_mark_has_a_producer_and_every_producer_a_mark() {
        let files = files(&origin(), records("")).unwrap();
        assert!(files.iter().all(|(path, _)| root().join(path).exists()));
        let all: String = files.into_iter().map(|(_, text)| text).collect();
        assert_eq!(all.matches("from commit abcd, measured on 2026-01-01 on 2 cores").count(), 1);
        assert!(all.contains("for 1 ms, against 2 s with Redis and 3 s with Valkey"));
    }

    #[test]
    fn only_the_rewritten_pages_have_marks() {
        let search = ["-rlF", "--include=*.md", marks::BEGIN, "README.md", "CONTRIBUTING.md", "docs"];
        let found = output(Command::new("grep").current_dir(root()).args(search)).unwrap();
        let mut found: Vec<&str> = found.lines().collect();
        found.sort_unstable();
        assert_eq!(found, PAGES);
    }

    #[test]
    fn tables_name_only_measurements_that_exist() {
        let names = names();
        TABLES
            .iter()
            .flat_map(|table| table.measurements)
            .for_each(|name| assert!(names.contains(name), "{name}"));
    }

    #[test]
    fn published_row_without_a_value_is_an_error() {
        let error = files(&origin(), records("memory-8")).unwrap_err();
        assert!(error.to_string().contains("memory-8"), "{error}");
    }
}

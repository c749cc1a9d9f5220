//! Generates the page that lists each rule which `cargo xtask sabotage` removes, and the check that detects it.

use std::collections::BTreeMap;
use std::fs;

use anyhow::{Context, Result, ensure};
use xtask::shell::root;

use crate::sabotage::Rule;

const PAGE: &str = "docs/internals/removed-rules.md";
const CHANGES: &str = "crates/sabotage/changes";

const HEAD: &str = "\
<!-- Generated from the program. To update it: cargo xtask removed-rules -->

# What breaks without a rule

A check that never fails proves little, so `cargo xtask sabotage` tests the checks of the simulator. It removes one \
[rule](invariants.md) at a time, with a switch that only debug builds contain, and fails unless the simulator then finds \
a broken [invariant of the whole system](invariants.md#the-whole-system). For example, if nodes accepted a fence for a \
lower epoch (F1), the stage `rivals` would find a promise that decreases (W2). `--only NAME` runs one removal.

`crates/sabotage/rules.txt` lists the removals, and `crates/sabotage/changes` has the exact changes, in one file for \
each crate. The rules that are missing here are covered only by other tests.

| Removal | Requirement that it removes | Changed crates | Stage that detects it | Broken invariant |
|---|---|---|---|---|
";

/// The changes of each crate, by its name.
type Changes = BTreeMap<String, String>;

/// Writes the page.
pub(crate) fn write() -> Result<()> {
    fs::write(root().join(PAGE), current_page()?).context(PAGE)
}

/// Checks that the page is up to date.
pub(crate) fn check() -> Result<()> {
    let stored = fs::read_to_string(root().join(PAGE)).context(PAGE)?;
    ensure!(
        stored == current_page()?,
        "{PAGE} is out of date. Regenerate it with: cargo xtask removed-rules"
    );
    println!("== the list of removed rules is current");
    Ok(())
}

fn current_page() -> Result<String> {
    let mut changes = Changes::new();
    for entry in fs::read_dir(root().join(CHANGES))? {
        let path = entry?.path();
        let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        changes.insert(name, fs::read_to_string(&path)?);
    }
    page(Rule::read_all()?, &changes)
}

/// Returns the page, sorted by the names of the rules. It omits the seeds, which change with the cores.
fn page(mut rules: Vec<Rule>, changes: &Changes) -> Result<String> {
    rules.sort_by_cached_key(|rule| sort_key(&rule.name));
    let rows = rules.iter().map(|rule| row(rule, changes)).collect::<Result<String>>()?;
    Ok(format!("{HEAD}{rows}"))
}

/// Returns the letters and the number with which a name begins, so that `A4` precedes `A10`.
fn sort_key(name: &str) -> (String, Option<u32>) {
    let (letters, rest) = name.split_at(name.find(|c: char| c.is_ascii_digit()).unwrap_or(name.len()));
    (letters.to_owned(), rest.split('-').next().and_then(|number| number.parse().ok()))
}

fn row(rule: &Rule, changes: &Changes) -> Result<String> {
    let Rule { name, stage, invariant, description, .. } = rule;
    let switch = format!("WITHOUT({name})");
    let changed = changes.iter().filter(|(_, text)| text.contains(&switch));
    let crates: Vec<String> = changed.map(|(name, _)| format!("`{name}`")).collect();
    ensure!(!crates.is_empty(), "no file in {CHANGES} contains {switch}");
    let (crates, invariants) = (crates.join(", "), invariant.replace('/', " or "));
    Ok(format!("| `{name}` | {description} | {crates} | `{stage}` | {invariants} |\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(rules: &[&str]) -> Result<String> {
        let changes = [("aof", "WITHOUT(A10-end)"), ("node", "WITHOUT(A4) WITHOUT(A10-end)")];
        let changes = changes.map(|(name, text)| (name.to_owned(), text.to_owned())).into();
        let rules = rules.iter().map(|line| Rule::parse(line)).collect::<Result<_>>()?;
        Ok(page(rules, &changes)?.split_off(HEAD.len()))
    }

    #[test]
    fn rows_are_sorted_by_number_and_name_the_changed_crates() {
        assert_eq!(
            rows(&["A10-end files 7 W10/W27: second", "A4 storm 1 W8: first"]).unwrap(),
            "| `A4` | first | `node` | `storm` | W8 |\n\
             | `A10-end` | second | `aof`, `node` | `files` | W10 or W27 |\n"
        );
    }

    #[test]
    fn rule_without_a_change_is_an_error() {
        let error = rows(&["A10 files 7 W27: a rule"]).unwrap_err();
        assert!(error.to_string().ends_with("contains WITHOUT(A10)"), "{error}");
    }
}

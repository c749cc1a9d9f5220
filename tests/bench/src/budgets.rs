//! Compares the instructions per command with `budgets.txt`, so that the common paths grow only by a decision.

use anyhow::{Context, Result, ensure};

use super::{Contender, Sample, Setting, counts};

const BUDGETS: &str = include_str!("budgets.txt");

pub(super) fn check(setting: &Setting, tanist: &Contender) -> Result<()> {
    let mut exceeded = Vec::new();
    for Sample { row, value } in counts::instructions(setting, tanist)? {
        let line = BUDGETS.lines().find_map(|line| line.strip_prefix(&row)?.strip_prefix(' '));
        let budget: f64 = line.with_context(|| format!("budgets.txt lacks {row}"))?.trim().parse()?;
        println!("{row:<28} {value:>7.0} of {budget}");
        exceeded.extend((value > budget).then_some(row));
    }
    ensure!(
        exceeded.is_empty(),
        "over budget: {}. The profiles are in {}",
        exceeded.join(", "),
        setting.scratch.display()
    );
    Ok(())
}

//! Checks that each rule that code or the internal pages cite, such as F1 or S-VO2, is defined once in the list of
//! invariants.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use anyhow::{Result, ensure};
use xtask::shell::{output, root};

const DEFINITIONS: &str = "docs/internals/invariants.md";
/// The files that may cite rules, as patterns of Git.
const CITING: [&str; 4] = ["*.rs", "crates/sabotage/rules.txt", "docs/internals/*.md", "ARCHITECTURE.md"];

/// Checks all tracked files, and reports every citation of an unknown rule.
pub(crate) fn check() -> Result<()> {
    let page = fs::read_to_string(root().join(DEFINITIONS))?;
    let defined = definitions(&page)?;
    let paths = output(Command::new("git").current_dir(root()).args(["ls-files", "-z"]).args(CITING))?;
    let mut unknown = Vec::new();
    for path in paths.split('\0').filter(|path| !path.is_empty() && *path != file!()) {
        for (number, line) in (1..).zip(fs::read_to_string(root().join(path))?.lines()) {
            let names = citations(if path.ends_with(".rs") { prose(line) } else { line });
            unknown.extend(
                names.filter(|name| !defined.contains(name)).map(|name| format!("{path}:{number}: {name}")),
            );
        }
    }
    ensure!(unknown.is_empty(), "rules that {DEFINITIONS} does not define:\n{}", unknown.join("\n"));
    println!("== cited rules are defined");
    Ok(())
}

/// Returns the names in the first column of the tables.
fn definitions(page: &str) -> Result<BTreeSet<&str>> {
    let mut names = BTreeSet::new();
    for row in page.lines() {
        let name = row.strip_prefix("| ").and_then(|row| row.split(" |").next()).filter(|cell| is_name(cell));
        ensure!(name.is_none_or(|name| names.insert(name)), "{DEFINITIONS} defines a rule twice: {row}");
    }
    Ok(names)
}

/// Returns the comment in a line of Rust, or the start of a message such as `"W4: ..."`.
fn prose(line: &str) -> &str {
    let message = || Some(line.split_once('"')?.1.split_once(": ")?.0).filter(|start| is_name(start));
    line.split_once("//").map(|(_, comment)| comment).or_else(message).unwrap_or_default()
}

/// Returns the names of rules in a text, without suffixes as in `S1-epoch`. Text in backticks is code.
fn citations(text: &str) -> impl Iterator<Item = &str> {
    let words =
        text.split('`').step_by(2).flat_map(|text| text.split(|c: char| !c.is_alphanumeric() && c != '-'));
    words.filter_map(|word| {
        let mut ends = word.match_indices('-').map(|(end, _)| end).chain([word.len()]);
        ends.find_map(|end| Some(&word[..end]).filter(|start| is_name(start)))
    })
}

fn is_name(word: &str) -> bool {
    let letters = word.trim_end_matches(|c: char| c.is_ascii_digit());
    matches!(word.len() - letters.len(), 1 | 2)
        && matches!(letters.as_bytes(), [b'A'..=b'Z'] | [b'A'..=b'Z', b'-', b'A'..=b'Z', b'A'..=b'Z'])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_comments_and_messages_cite_rules() {
        let cited = |line| citations(prose(line)).collect::<Vec<_>>();
        assert_eq!(cited("V4(ip) // F1/S-VO2, S1-epoch (I-LI1), `G0`, MD5"), ["F1", "S-VO2", "S1", "I-LI1"]);
        assert_eq!(cited(r#"fail(format!("W29: {V6}"))"#), ["W29"]);
    }

    #[test]
    fn second_definition_is_an_error() {
        assert!(definitions("| F1 | a |\n| F1 | b |").is_err());
        assert_eq!(definitions("| F1 | a |\n| F2 | F1 |").unwrap().len(), 2);
    }
}

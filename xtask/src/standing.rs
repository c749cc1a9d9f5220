//! Checks that only the crate `recovery` and the codecs interpret the standing of a node. Other code may store and pass one.

use std::fs;
use std::process::Command;

use anyhow::{Result, ensure};
use xtask::shell::{output, root};

/// The beginnings of the paths that may.
const INTERPRETERS: [&str; 3] = ["crates/recovery/", "crates/protocol/", "crates/replication/src/state_file"];

pub(crate) fn check() -> Result<()> {
    let paths = output(Command::new("git").current_dir(root()).args(["ls-files", "crates/*/src/*.rs"]))?;
    let is_exempt =
        |path: &&str| path.contains("tests") || INTERPRETERS.iter().any(|start| path.starts_with(start));
    let mut found = Vec::new();
    for path in paths.lines().filter(|path| !is_exempt(path)) {
        let code = fs::read_to_string(root().join(path))?;
        let lines = (1..).zip(code.lines()).take_while(|(_, line)| *line != "mod tests {");
        found
            .extend(lines.filter(|(_, line)| interprets(line)).map(|(number, _)| format!("{path}:{number}")));
    }
    ensure!(found.is_empty(), "these lines need a function in the crate recovery:\n{}", found.join("\n"));
    println!("== only recovery and the codecs interpret a standing");
    Ok(())
}

fn interprets(line: &str) -> bool {
    let code = line.split("//").next().unwrap_or(line).replace("Standing::default()", "");
    ["Standing::", "standing.is_", "standing.and(", "standing().is_"]
        .iter()
        .any(|pattern| code.contains(pattern))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variants_and_predicates_are_found_but_not_copies() {
        assert!(interprets("if s.standing == Standing::Restored {") && interprets("!s.standing.is_blank()"));
        assert!(!interprets("standing: Standing::default(), // not Standing::Blank"));
    }
}

//! The changes that remove rules, and the format of their lists:
//!
//! ```text
//! in FILE, relative to its crate
//! - lines that occur once, ignoring indentation
//! + their replacement; WITHOUT(NAME) is true while that rule is removed
//! ```

use std::path::{Path, PathBuf};

/// Lines of a file and their replacement.
#[derive(Debug, Default)]
pub(crate) struct Change {
    pub(crate) file: PathBuf,
    old: Vec<String>,
    new: Vec<String>,
}

impl Change {
    /// Reads all changes of a list.
    pub(crate) fn read(list: &Path) -> Result<Vec<Change>, String> {
        Change::parse(&std::fs::read_to_string(list).map_err(|error| error.to_string())?)
    }

    fn parse(text: &str) -> Result<Vec<Change>, String> {
        let mut changes: Vec<Change> = Vec::new();
        for (number, line) in (1..).zip(text.lines().map(str::trim)) {
            match (line.split_once(' ').unwrap_or((line, "")), changes.last_mut()) {
                (("" | "#", _), _) => {}
                (("in", file), _) => changes.push(Change { file: file.into(), ..Change::default() }),
                (("-", old), Some(last)) => last.old.push(old.trim().into()),
                (("+", new), Some(last)) => last.new.push(new.into()),
                _ => return Err(format!("line {number}: expected `in FILE`, and then lines with - or +")),
            }
        }
        Ok(changes)
    }

    /// Returns the names of the rules that the replacement depends on.
    pub(crate) fn rules(&self) -> impl Iterator<Item = &str> {
        let uses = self.new.iter().flat_map(|line| line.split("WITHOUT(").skip(1));
        uses.filter_map(|rest| Some(rest.split_once(')')?.0))
    }

    /// Returns the index of the first line to replace. Fails unless the lines occur exactly once.
    pub(crate) fn find(&self, lines: &[&str]) -> Result<usize, String> {
        let matches = |at: &usize| lines[*at..].iter().take(self.old.len()).map(|l| l.trim()).eq(&self.old);
        let places: Vec<usize> = (0..lines.len()).filter(matches).collect();
        match places[..] {
            [at] => Ok(at),
            _ => Err(format!("found {} times instead of once: {}", places.len(), self.old.join(" / "))),
        }
    }

    /// Returns the changed code, which expects the name of the rule in the variable `removed_rule`.
    pub(crate) fn apply(&self, code: &str) -> Result<String, String> {
        let new = self.rules().fold(self.new.join("\n"), |new, rule| {
            new.replace(&format!("WITHOUT({rule})"), &format!("(removed_rule == {rule:?})"))
        });
        let mut lines: Vec<&str> = code.lines().collect();
        let at = self.find(&lines)?;
        lines.splice(at..at + self.old.len(), [new.as_str()]);
        Ok(lines.join("\n"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn applied(code: &str) -> Result<String, String> {
        Change::parse("# why\n\nin f.rs\r\n- if x\n- && y\n+ if x && !WITHOUT(A)\n")?[0].apply(code)
    }

    #[test]
    fn unique_lines_are_replaced() {
        let code = applied("{\n    if x\n        && y\n    {}\n}").unwrap();
        assert_eq!(code, "{\nif x && !(removed_rule == \"A\")\n    {}\n}");
    }

    #[test]
    fn lines_that_do_not_occur_once_are_rejected() {
        let twice = applied("if x\n&& y\nif x\n&& y\n").unwrap_err();
        assert_eq!(twice, "found 2 times instead of once: if x / && y");
        assert!(applied("if x\n").unwrap_err().contains("found 0 times"));
    }

    #[test]
    fn lines_without_a_file_are_rejected() {
        assert!(Change::parse("\n- if x\n").unwrap_err().starts_with("line 2: "));
    }
}

//! Remembers the directives that the nodes of a group were given, so that an unchanged line of a topology file does not undo
//! what an operator has set since.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context, Result};
use tanist_runtime::durable;
use tanist_topology::{Directives, Kind};

const FILE: &str = "directives.json";
/// A start can end before `quorum-commit` takes effect. The logins must agree with each other, and with that of this command.
const ALWAYS: [&str; 7] =
    ["quorum-commit", "requirepass", "user", "masterauth", "masteruser", "primaryauth", "primaryuser"];

/// Lines for the nodes, each with the number of its node unless it is for all.
#[derive(Default)]
pub(super) struct Applied(Vec<(Option<usize>, String)>);

impl Applied {
    /// A group without a usable record gets all lines.
    pub(super) fn read(dir: &Path) -> Applied {
        let text = std::fs::read(dir.join(FILE)).unwrap_or_default();
        Applied(serde_json::from_slice(&text).unwrap_or_default())
    }

    pub(super) fn of(directives: &Directives) -> Applied {
        let own = directives.member.iter().filter(|(kind, ..)| *kind == Kind::Node);
        let own = own.map(|(_, number, line)| (Some(*number), line.clone()));
        Applied(directives.node.iter().map(|line| (None, line.clone())).chain(own).collect())
    }

    /// Leaves out the directives that options override, so that the next start with the file applies them again.
    pub(super) fn without(mut self, options: &Directives) -> Applied {
        self.0.retain(|(_, line)| options.node.iter().all(|option| name(option) != name(line)));
        self
    }

    /// Removes each directive whose lines are those of this record. An included file can override any, so then all stay.
    pub(super) fn remove_from(&self, directives: &mut Directives) {
        let next = Applied::of(directives);
        let has_include = next.lines("include").next().is_some();
        let is_needed = |line: &str| {
            let name = name(line);
            has_include || ALWAYS.contains(&name.as_str()) || self.lines(&name).ne(next.lines(&name))
        };
        directives.node.retain(|line| is_needed(line));
        directives.member.retain(|(kind, _, line)| *kind != Kind::Node || is_needed(line));
    }

    /// Returns the names of its directives that these lack.
    pub(super) fn deleted_in(&self, directives: &Directives) -> BTreeSet<String> {
        let next = Applied::of(directives);
        self.0.iter().map(|(_, line)| name(line)).filter(|name| next.lines(name).next().is_none()).collect()
    }

    fn lines(&self, directive: &str) -> impl Iterator<Item = &(Option<usize>, String)> {
        self.0.iter().filter(move |(_, line)| name(line) == directive)
    }

    pub(super) fn save(&self, dir: &Path) -> Result<()> {
        if self.0 == Applied::read(dir).0 {
            return Ok(());
        }
        let path = dir.join(FILE);
        durable::write(&path, &serde_json::to_vec(&self.0)?)
            .with_context(|| format!("cannot write {}", path.display()))
    }
}

fn name(line: &str) -> String {
    line.split_ascii_whitespace().next().unwrap_or_default().to_ascii_lowercase()
}

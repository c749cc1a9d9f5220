//! What `--quorum-commit`, `TANIST_QUORUM_COMMIT` and the line of a topology file mean, for all ways to create a group.
//!
//! `yes` fixes the members. That is the default where it never needs an operator: Tanist nodes that sync each write, and enough
//! members to survive a failure. Any other group keeps the nodes' own default, `quorum-commit auto`.

use tanist_config::choice::AppendFsync;
use tanist_config::{Loaded, ServerConfig};

use crate::{Kind, Topology};

/// What `yes` adds for a node that has asked for an append-only file without saying when it is synced. With it, the group needs
/// no operator after a crash of all nodes.
pub const SYNC_ALWAYS: &str = "appendfsync always";

/// Returns whether a node with this configuration gets [`SYNC_ALWAYS`] with `yes`.
#[must_use]
pub fn lacks_syncs(node: &ServerConfig) -> bool {
    node.appendonly && node.appendfsync != AppendFsync::Always && !node.is_chosen("appendfsync")
}

/// Returns whether `yes` is the default for a node with this configuration. Tools need `CONFIG` to begin it.
#[must_use]
pub fn is_default_for(node: &ServerConfig) -> bool {
    let renames_config = node.lists.renames.iter().any(|rename| rename.old.eq_ignore_ascii_case("config"));
    node.syncs_each_write() && !node.is_chosen("quorum-commit") && !renames_config
}

impl Topology {
    /// Returns whether its members survive any single failure with `yes`.
    #[must_use]
    pub fn survives_a_failure(&self) -> bool {
        if self.shards > 0 {
            self.nodes.len() >= 3
        } else {
            self.nodes.len() >= 2 && self.sentinels.len() >= 3
        }
    }

    /// Returns whether a node with this configuration gets `quorum-commit yes`.
    #[must_use]
    pub fn fixes_members(&self, node: &ServerConfig) -> bool {
        self.quorum_commit.unwrap_or_else(|| self.survives_a_failure() && is_default_for(node))
    }

    /// Returns the lines about quorum commit that precede the directives of its Tanist nodes in a new group.
    #[must_use]
    pub fn quorum_commit_lines(&self) -> Vec<String> {
        let load = |number| {
            let text = self.directives.lines_of(Kind::Node, number, &self.name).join("\n");
            // An included file may have any setting.
            Loaded::read(text.as_bytes(), &mut |_| Err(String::new())).ok().map(|loaded| loaded.config)
        };
        let nodes = Vec::from_iter((1..=self.nodes.len()).map(load));
        let is_default =
            || nodes.iter().all(|node| node.as_ref().is_some_and(|node| self.fixes_members(node)));
        let lines: &[&str] = match self.quorum_commit {
            Some(false) => &["quorum-commit no"],
            Some(true) if nodes.iter().any(|node| node.as_ref().is_none_or(lacks_syncs)) => {
                &[SYNC_ALWAYS, "quorum-commit yes"]
            }
            None if !is_default() => &[],
            Some(true) | None => &["quorum-commit yes"],
        };
        lines.iter().map(|line| (*line).to_owned()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(choice: Option<bool>, sentinels: u16, directive: &str) -> String {
        let mut group = Topology::local("g", (3, 7000), (sentinels, 8000)).unwrap();
        group.quorum_commit = choice;
        group.directives.node.push(directive.to_owned());
        group.quorum_commit_lines().join("; ")
    }

    #[test]
    fn default_is_yes_unless_the_group_would_need_an_operator() {
        assert_eq!(lines(None, 3, "maxmemory 1gb"), "quorum-commit yes");
        assert_eq!(lines(None, 2, "maxmemory 1gb"), "");
        for directive in
            ["save ''", "appendonly yes", "appendfsync no", "quorum-commit auto", "rename-command CONFIG x"]
        {
            assert_eq!(lines(None, 3, directive), "", "{directive}");
        }
    }

    #[test]
    fn choice_applies_to_any_group() {
        assert_eq!(lines(Some(true), 1, "save ''"), "quorum-commit yes");
        assert_eq!(lines(Some(true), 3, "appendonly yes"), "appendfsync always; quorum-commit yes");
        assert_eq!(lines(Some(false), 3, "maxmemory 1gb"), "quorum-commit no");
    }
}

//! The settings with which a node has started, as far as they decide which data its next start has.

use tanist_config::ServerConfig;

/// The directives for its files.
const FILES: [&str; 5] = ["appendonly", "appendfsync", "save", "dir", "dbfilename"];
/// The options of a command line that are listed after those, and before the rest.
const OTHERS: [&str; 5] = ["appenddirname", "appendfilename", "maxmemory", "maxmemory-policy", "replicaof"];

#[derive(Debug)]
pub(crate) struct StartSettings(Vec<(&'static str, Option<String>)>);

impl StartSettings {
    pub(crate) fn of(config: &ServerConfig) -> StartSettings {
        let is_further = |name: &&str| !FILES.contains(name) && !OTHERS.contains(name);
        let further = config.lists.options.iter().copied().filter(is_further);
        StartSettings(
            FILES.into_iter().chain(OTHERS).chain(further).map(|name| (name, config.get(name))).collect(),
        )
    }

    /// Whether the node writes other files now, or at other times.
    pub(crate) fn has_other_files(&self, now: &ServerConfig) -> bool {
        self.0[..FILES.len()].iter().any(|(name, value)| now.get(name) != *value)
    }

    /// Returns those on its command line, each as `name=kept` or `name=changed`. `CONFIG REWRITE` does not change them.
    pub(crate) fn options(&self, now: &ServerConfig) -> String {
        let options = self.0.iter().filter(|(name, _)| now.lists.options.contains(name));
        let state = |name, value: &Option<String>| if now.get(name) == *value { "kept" } else { "changed" };
        options.map(|(name, value)| format!("{name}={}", state(name, value))).collect::<Vec<_>>().join(",")
    }
}

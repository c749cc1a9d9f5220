//! The settings with which a node has started, as far as they decide which data its next start has.

use tanist_config::ServerConfig;

/// The directives for its files.
const FILES: [&str; 5] = ["appendonly", "appendfsync", "save", "dir", "dbfilename"];
/// The others that matter on a command line, which `CONFIG REWRITE` does not change.
const OTHERS: [&str; 5] = ["appenddirname", "appendfilename", "maxmemory", "maxmemory-policy", "replicaof"];

#[derive(Debug)]
pub(crate) struct StartSettings(Vec<(&'static str, Option<String>)>);

impl StartSettings {
    pub(crate) fn of(config: &ServerConfig) -> StartSettings {
        StartSettings(FILES.into_iter().chain(OTHERS).map(|name| (name, config.get(name))).collect())
    }

    /// Whether the node writes other files now, or at other times.
    pub(crate) fn has_other_files(&self, now: &ServerConfig) -> bool {
        self.0[..FILES.len()].iter().any(|(name, value)| now.get(name) != *value)
    }

    /// Returns those on its command line, each as `name=kept` or `name=changed`.
    pub(crate) fn options(&self, now: &ServerConfig) -> String {
        let options = self.0.iter().filter(|(name, _)| now.lists.options.contains(name));
        let state = |name, value: &Option<String>| if now.get(name) == *value { "kept" } else { "changed" };
        options.map(|(name, value)| format!("{name}={}", state(name, value))).collect::<Vec<_>>().join(",")
    }
}

//! The settings that Tanist recommends. Their defaults are those of Redis or of earlier releases, so that an upgrade changes
//! nothing. Each way to create a group sets them, and `tanist doctor --fix` gives them to an existing one.

/// A directive with its recommended value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setting {
    /// Its name in a configuration file.
    pub name: &'static str,
    /// As `CONFIG GET` or `SENTINEL MASTER` shows it.
    pub value: &'static str,
}

/// Changes of users survive a failover.
pub const REPLICATE_USERS: Setting = Setting { name: "replicate-users", value: "yes" };
/// Changes of the directives about the data survive a failover.
pub const REPLICATE_SETTINGS: Setting = Setting { name: "replicate-settings", value: "yes" };
/// Clients of a primary without its majority wait instead of getting an error that libraries do not handle.
pub const QUORUM_COMMIT_WAIT: Setting = Setting { name: "quorum-commit-wait", value: "2000" };
/// Tools for Redis read `INFO` correctly.
pub const COMPATIBLE_INFO: Setting = Setting { name: "compatible-info", value: "yes" };

/// The silence after which a host counts as lost: `silent-after-milliseconds`, or `cluster-silent-after`.
pub const SILENT_AFTER_MS: u64 = 300;

/// The settings that the log carries from the primary to all nodes. A node that joins a group takes the group's values.
pub const OF_GROUP: [Setting; 2] = [REPLICATE_USERS, REPLICATE_SETTINGS];

/// The settings of each node of a new group or cluster.
pub const OF_NODES: [Setting; 4] = [REPLICATE_USERS, REPLICATE_SETTINGS, QUORUM_COMMIT_WAIT, COMPATIBLE_INFO];

/// The timeouts of the sentinels of a new group on several hosts, in milliseconds.
pub const TIMEOUTS: [(&str, u64); 3] = [
    ("down-after-milliseconds", 5000),
    ("silent-after-milliseconds", SILENT_AFTER_MS),
    ("failover-timeout", 60_000),
];

impl Setting {
    /// Returns its line in a configuration file.
    pub fn line(self) -> String {
        format!("{} {}", self.name, self.value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn has_line(file: &str, line: &str) -> bool {
        file.lines().any(|own| own.trim() == line)
    }

    #[test]
    fn packages_have_the_settings() {
        for setting in OF_NODES {
            assert!(has_line(include_str!("../../../deploy/tanist.conf"), &setting.line()), "{setting:?}");
        }
        for (name, ms) in TIMEOUTS {
            let line = format!("sentinel {name} mymaster {ms}");
            assert!(has_line(include_str!("../../../deploy/sentinel.conf"), &line), "{line}");
        }
    }

    /// Their other settings come from the entry point of the image.
    #[test]
    fn chart_and_compose_file_have_the_settings() {
        let [(_, down_after), _, (_, timeout)] = TIMEOUTS;
        let values = include_str!("../../../deploy/helm/tanist/values.yaml");
        assert!(has_line(values, &format!("downAfterMilliseconds: {down_after}")));
        assert!(has_line(values, &format!("failoverTimeout: {timeout}")));

        let wait = QUORUM_COMMIT_WAIT.value;
        let helpers = include_str!("../../../deploy/helm/tanist/templates/_helpers.tpl");
        assert!(helpers.contains(&format!("name: TANIST_QUORUM_COMMIT_WAIT\n    value: \"{wait}\"")));
        let compose = include_str!("../../../deploy/docker/compose.yaml");
        assert!(compose.contains(&format!("${{TANIST_QUORUM_COMMIT_WAIT:-{wait}}}")));
    }
}

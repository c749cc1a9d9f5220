//! Directives of a group's members, in addition to those that each member needs to join the group.

use std::collections::BTreeMap;

use tanist_config::SILENT_AFTER_MS;
use tanist_text::words::{UnbalancedQuotes, split};

use super::Kind;

/// Settings of a group on its sentinels. Their lines need not contain `sentinel` and the name of the group.
pub const GROUP_SETTINGS: [&str; 12] = [
    "auth-pass",
    "auth-user",
    "client-reconfig-script",
    "down-after-milliseconds",
    "failover-timeout",
    "fast-crash-detection",
    "master-reboot-down-after-period",
    "notification-script",
    "parallel-syncs",
    "pick-policy",
    "silent-after-milliseconds",
    "stale-view-timeout",
];

/// Lines of the members' configuration files, `name value`. Later ones override earlier ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Directives {
    /// For every node.
    pub node: Vec<String>,
    /// For every sentinel; `%name%` stands for the group's name.
    pub sentinel: Vec<String>,
    /// For one member, which has this number among those of its kind, from 1.
    pub member: Vec<(Kind, usize, String)>,
    /// Where the lines are that were read from a file, for errors.
    pub places: BTreeMap<String, String>,
}

impl Directives {
    /// Returns the directives of the options `--directive`, `--sentinel-directive` and `--down-after`.
    pub fn of_options(node: &[String], sentinel: &[String], down_after_ms: Option<u64>) -> Directives {
        let down_after = down_after_ms.map(|ms| format!("down-after-milliseconds {ms}"));
        let sentinel = down_after.into_iter().chain(sentinel.iter().cloned()).collect();
        Directives { node: node.to_vec(), sentinel, ..Directives::default() }
    }

    /// Returns the lines for all members of this kind.
    pub fn lines(&self, kind: Kind) -> &[String] {
        match kind {
            Kind::Node => &self.node,
            Kind::Sentinel => &self.sentinel,
        }
    }

    /// Returns the lines for one member of a group, as in its configuration file.
    pub fn lines_of(&self, kind: Kind, index: usize, group: &str) -> Vec<String> {
        let own = self.member.iter().filter(|(k, i, _)| (*k, *i) == (kind, index)).map(|(_, _, line)| line);
        let all = self.lines(kind).iter().chain(own);
        match kind {
            Kind::Node => all.cloned().collect(),
            Kind::Sentinel => all.map(|line| sentinel_line(line, group)).collect(),
        }
    }

    /// Returns `silent-after-milliseconds` for a local group. Its short timeout is not the user's, and must not turn the
    /// heartbeats off.
    fn silent_after_default(&self) -> Option<u32> {
        (!self.set_detection()).then_some(SILENT_AFTER_MS)
    }

    /// Keeps the default of the heartbeats in a local group, unless these directives set a timeout. Only Tanist's
    /// sentinels accept the line.
    pub fn add_silent_after_default(&mut self) {
        let line = self.silent_after_default().map(|ms| format!("silent-after-milliseconds {ms}"));
        self.sentinel.splice(..0, line);
    }

    /// Turns the timeouts of sentinels into those of a cluster's nodes.
    ///
    /// # Errors
    /// If there is another directive for sentinels.
    pub fn move_to_cluster(&mut self) -> anyhow::Result<()> {
        for line in std::mem::take(&mut self.sentinel) {
            let Some(("down-after-milliseconds", time)) = line.split_once(' ') else {
                anyhow::bail!(
                    "'{}': a cluster has no sentinels",
                    tanist_config::file::without_password(&line)
                );
            };
            self.node.push(format!("cluster-node-timeout {time}"));
        }
        Ok(())
    }

    /// Like [`Directives::add_silent_after_default`], for the nodes of a cluster.
    pub fn add_cluster_silent_after_default(&mut self) {
        let line = self.silent_after_default().map(|ms| format!("cluster-silent-after {ms}"));
        self.node.splice(..0, line);
    }

    /// Returns whether these directives choose when the sentinels consider a node down.
    fn set_detection(&self) -> bool {
        let lines = self.sentinel.iter().chain(&self.node).chain(self.member.iter().map(|(_, _, line)| line));
        let mut words = lines.flat_map(|line| line.split_ascii_whitespace().take(2));
        words.any(|word| {
            [
                "down-after-milliseconds",
                "silent-after-milliseconds",
                "cluster-node-timeout",
                "cluster-silent-after",
            ]
            .iter()
            .any(|name| word.eq_ignore_ascii_case(name))
        })
    }

    /// Adds directives, which override these.
    pub fn extend(&mut self, more: Directives) {
        self.node.extend(more.node);
        self.sentinel.extend(more.sentinel);
        self.member.extend(more.member);
        self.places.extend(more.places);
    }

    /// Returns the value of the last `requirepass` line for members of this kind; empty to remove the password.
    pub fn requirepass(&self, kind: Kind) -> Option<String> {
        self.lines(kind).iter().rev().find_map(|line| match words(line).ok()?.as_slice() {
            [name, value] if name.eq_ignore_ascii_case("requirepass") => Some(value.clone()),
            _ => None,
        })
    }

    /// Like [`Directives::requirepass`], but `None` if it is empty.
    pub fn password(&self, kind: Kind) -> Option<String> {
        self.requirepass(kind).filter(|password| !password.is_empty())
    }
}

/// Returns the words of a line.
pub fn words(line: &str) -> Result<Vec<String>, UnbalancedQuotes> {
    let words = split(line.as_bytes())?;
    Ok(words.into_iter().map(|word| String::from_utf8_lossy(&word).into_owned()).collect())
}

/// Returns a directive as in a sentinel's configuration file.
pub fn sentinel_line(line: &str, group: &str) -> String {
    let name = line.split_ascii_whitespace().next().unwrap_or_default();
    if GROUP_SETTINGS.iter().any(|setting| name.eq_ignore_ascii_case(setting)) {
        return format!("sentinel {name} {group}{}", &line.trim_start()[name.len()..]);
    }
    line.replace("%name%", group)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detection_is_set_by_either_timeout_in_any_form() {
        let is_set = |line: &str| Directives::of_options(&[], &[line.to_owned()], None).set_detection();
        assert!(is_set("DOWN-AFTER-MILLISECONDS 9") && is_set("sentinel silent-after-milliseconds %name% 0"));
        assert!(!is_set("failover-timeout 9"));
    }

    #[test]
    fn last_requirepass_line_wins() {
        let of = |lines: &[&str]| {
            let lines: Vec<String> = lines.iter().map(|l| (*l).to_owned()).collect();
            let of_nodes = Directives { node: lines.clone(), ..Directives::default() };
            let of_sentinels = Directives { sentinel: lines, ..Directives::default() };
            assert_eq!((of_nodes.password(Kind::Sentinel), of_sentinels.password(Kind::Node)), (None, None));
            assert_eq!(of_nodes.password(Kind::Node), of_sentinels.password(Kind::Sentinel));
            of_nodes.password(Kind::Node)
        };
        assert_eq!(of(&["requirepass one", "RequirePass \"two\""]), Some("two".into()));
        assert_eq!(of(&["requirepass 'a \"b'"]), Some("a \"b".into()));
        assert_eq!(of(&["requirepass \"\""]), None);
        assert_eq!(of(&["maxmemory 1gb"]), None);
    }

    #[test]
    fn group_settings_need_no_name() {
        let of = |line: &str| sentinel_line(line, "g");
        assert_eq!(of("Parallel-Syncs  2"), "sentinel Parallel-Syncs g  2");
        assert_eq!(of("sentinel auth-pass %name% x"), "sentinel auth-pass g x");
        assert_eq!(of("maxclients 100"), "maxclients 100");
    }

    #[test]
    fn lines_of_a_member_follow_those_of_its_kind() {
        let line = |text: &str| text.to_owned();
        let directives = Directives {
            node: vec![line("maxmemory 1gb")],
            sentinel: vec![line("failover-timeout 5")],
            member: vec![(Kind::Node, 2, line("maxmemory 2gb")), (Kind::Sentinel, 1, line("maxclients 9"))],
            ..Directives::default()
        };
        assert_eq!(directives.lines_of(Kind::Node, 1, "g"), ["maxmemory 1gb"]);
        assert_eq!(directives.lines_of(Kind::Node, 2, "g"), ["maxmemory 1gb", "maxmemory 2gb"]);
        let sentinel = directives.lines_of(Kind::Sentinel, 1, "g");
        assert_eq!(sentinel, ["sentinel failover-timeout g 5", "maxclients 9"]);
    }
}

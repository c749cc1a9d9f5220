//! The members' settings during a drill, read from the members themselves: a configuration file or an option may be
//! overridden or have no effect.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::time::Duration;

use serde::{Serialize, Serializer};
use tanist_advice::Deployment;
use tanist_advice::deployment::{Node, Sentinel};
use tanist_config::{Directive, ServerConfig};
use tanist_observation::Fields;

use crate::group::view::drilled_nodes;

/// Directives of nodes that affect which writes are kept. Servers do not report those that they do not have.
const NODE_DIRECTIVES: [&str; 11] = [
    "quorum-commit",
    "quorum-commit-witnesses",
    "min-replicas-to-write",
    "min-replicas-max-lag",
    "appendonly",
    "appendfsync",
    "save",
    "replicate-users",
    "primary-resume-timeout",
    "maxmemory",
    "maxmemory-policy",
];

/// Prefix of the directives of replication, which are reported too.
const REPLICATION_PREFIX: &str = "repl-";

/// Directives that affect failovers in a cluster.
const CLUSTER_DIRECTIVES: [&str; 3] = ["cluster-enabled", "cluster-node-timeout", "cluster-silent-after"];

/// Number of the first [`NODE_DIRECTIVES`] that every summary names.
const DURABILITY_DIRECTIVES: usize = 7;

/// Settings of the group on a sentinel that affect failovers.
const SENTINEL_DIRECTIVES: [&str; 4] =
    ["down-after-milliseconds", "quorum", "failover-timeout", "parallel-syncs"];

/// The setting of heartbeats. Only sentinels that have them report it.
const SILENT_AFTER: &str = "silent-after-milliseconds";

/// Values by directive; `None` if an additional directive is not reported.
type Values = BTreeMap<String, Option<String>>;

/// Name and settings of each member; `None` if it did not report any.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Settings {
    #[serde(serialize_with = "by_name")]
    nodes: Vec<(String, Option<Values>)>,
    #[serde(serialize_with = "by_name")]
    sentinels: Vec<(String, Option<Values>)>,
    /// Changed directives that Tanist accepts and reports but that have no effect.
    without_effect: Vec<String>,
    /// Whether the nodes have quorum commit, which the value `auto` does not show.
    #[serde(skip)]
    has_quorum_commit: bool,
}

/// Names of additional directives to report.
#[derive(Clone, Debug, Default)]
pub struct ExtraDirectives {
    /// `--directive`.
    pub nodes: Vec<String>,
    /// `--sentinel-directive`.
    pub sentinels: Vec<String>,
}

impl ExtraDirectives {
    /// Reads the names from the lines of `--directive` and `--sentinel-directive`.
    pub fn new(nodes: &[String], sentinels: &[String]) -> ExtraDirectives {
        let word = |line: &String, n| line.split_whitespace().nth(n).map(str::to_ascii_lowercase);
        let of_sentinel = |line: &String| match word(line, 0) {
            Some(first) if first == "sentinel" => word(line, 1),
            first => first,
        };
        ExtraDirectives {
            nodes: nodes.iter().filter_map(|line| word(line, 0)).collect(),
            sentinels: sentinels.iter().filter_map(of_sentinel).collect(),
        }
    }
}

impl Settings {
    /// Collects the settings of the declared members, or else of the group or the drilled shard. The deployment must have been
    /// read to [`Depth::Settings`](tanist_admin::observe::Depth::Settings).
    pub fn of(all: &Deployment, extra_directives: &ExtraDirectives) -> Settings {
        let declared = Vec::from_iter(all.declared.iter().filter_map(|member| all.node(&member.name)));
        let nodes = if declared.is_empty() { drilled_nodes(all) } else { declared };
        let of_node = |node: &&Node| {
            let reported = node.state.as_ref().map(|state| &state.settings).filter(|all| !all.is_empty());
            let values = reported.map(|reported| node_values(reported, &extra_directives.nodes));
            (all.label(&node.member.name).to_owned(), values)
        };
        let of_sentinel = |(address, sentinel): (&str, &Sentinel)| {
            let reported = sentinel.state.as_ref().map(|state| &state.group.settings);
            let values = reported.map(|reported| sentinel_values(reported, &extra_directives.sentinels));
            (all.label(address).to_owned(), values)
        };
        let mut settings = Settings {
            nodes: nodes.iter().map(of_node).collect(),
            sentinels: all.expected_sentinels().into_iter().map(of_sentinel).collect(),
            without_effect: Vec::new(),
            has_quorum_commit: nodes.iter().all(|node| node.has_quorum_commit()),
        };
        if nodes.iter().filter_map(|node| node.info()).any(|info| info.process.is_tanist()) {
            settings.find_without_effect();
        }
        settings
    }

    /// Returns the value of a directive if all nodes report the same one.
    pub fn node_value(&self, name: &str) -> Option<&str> {
        let mut values = self.nodes.iter().map(|(_, values)| values.as_ref()?.get(name)?.as_deref());
        let first = values.next()??;
        values.all(|value| value == Some(first)).then_some(first)
    }

    /// Whether the nodes are those of a cluster.
    pub(crate) fn is_of_cluster(&self) -> bool {
        self.node_value("cluster-enabled") == Some("yes")
    }

    /// Returns the directives that decide which acknowledged writes are kept, with the values that the nodes report, such
    /// as `appendonly no`. Values that differ between nodes are joined with "or". The last one is the timeout for
    /// heartbeats, if the sentinels have one.
    pub fn durability(&self) -> Vec<String> {
        let values = |name: &str| -> BTreeSet<&str> {
            let members = if name == SILENT_AFTER { &self.sentinels } else { &self.nodes };
            members.iter().filter_map(|(_, values)| values.as_ref()?.get(name)?.as_deref()).collect()
        };
        let has_effect = |name: &&str| match *name {
            "quorum-commit-witnesses" => {
                self.nodes.len() == 2 && self.has_quorum_commit && !values(name).is_empty()
            }
            "appendfsync" => values("appendonly").contains("yes"),
            "min-replicas-max-lag" => values("min-replicas-to-write").iter().any(|count| *count != "0"),
            _ => !values(name).is_empty(),
        };
        let line = |name: &str| {
            let shown: Vec<&str> =
                values(name).iter().map(|v| if v.is_empty() { "\"\"" } else { *v }).collect();
            format!("{name} {}", shown.join(" or "))
        };
        let names = NODE_DIRECTIVES[..DURABILITY_DIRECTIVES]
            .iter()
            .chain(&CLUSTER_DIRECTIVES[1..])
            .copied()
            .chain([SILENT_AFTER]);
        names.filter(has_effect).map(line).collect()
    }

    /// The maximum `down-after-milliseconds` of all sentinels.
    pub fn down_after(&self) -> Option<Duration> {
        let parse = |values: &Option<Values>| {
            values.as_ref()?.get("down-after-milliseconds")?.as_ref()?.parse().ok().map(Duration::from_millis)
        };
        self.sentinels.iter().filter_map(|(_, values)| parse(values)).max()
    }

    fn find_without_effect(&mut self) {
        let defaults = ServerConfig::default();
        let is_ineffective = |(name, value): (&String, &Option<String>)| {
            let directive = Directive::find(name)?;
            let changed = value.as_ref().is_some_and(|value| *value != defaults.value(directive));
            (changed && !directive.state.has_effect()).then(|| name.clone())
        };
        let reported = self.nodes.iter().filter_map(|(_, values)| values.as_ref());
        self.without_effect = reported.flat_map(|values| values.iter().filter_map(is_ineffective)).collect();
        self.without_effect.sort();
        self.without_effect.dedup();
    }

    /// The settings for the text report: one item per directive, or one per value if members differ.
    pub fn text(&self) -> String {
        let mut out = String::new();
        for (kind, members) in [("nodes", &self.nodes), ("sentinels", &self.sentinels)] {
            let mut items = self.items(members);
            let not_reported: Vec<&str> = members
                .iter()
                .filter(|(_, values)| values.is_none())
                .map(|(label, _)| label.as_str())
                .collect();
            if !not_reported.is_empty() {
                items.push(format!("not reported by {}", not_reported.join(" and ")));
            }
            if !(members.is_empty() && self.is_of_cluster()) {
                write_items(&mut out, kind, &items);
            }
        }
        out
    }

    fn items(&self, members: &[(String, Option<Values>)]) -> Vec<String> {
        let mut by_name: BTreeMap<&str, BTreeMap<Option<&str>, Vec<&str>>> = BTreeMap::new();
        let reported = members.iter().filter_map(|(label, values)| Some((label, values.as_ref()?)));
        let count = reported.clone().count();
        for (label, values) in reported {
            for (name, value) in values {
                by_name.entry(name).or_default().entry(value.as_deref()).or_default().push(label);
            }
        }
        let mut items = Vec::new();
        for (name, values) in by_name {
            for (value, labels) in values {
                let mut item = match value {
                    Some(value) if value.is_empty() || value.contains(' ') => format!("{name} \"{value}\""),
                    Some(value) => format!("{name} {value}"),
                    None => format!("{name} (set by option, value not reported)"),
                };
                if labels.len() < count {
                    let _ = write!(item, " ({})", labels.join(", "));
                }
                if self.without_effect.iter().any(|other| other == name) {
                    item.push_str(" (has no effect in this version)");
                }
                items.push(item);
            }
        }
        items
    }
}

fn by_name<S: Serializer>(members: &[(String, Option<Values>)], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map(members.iter().map(|(name, values)| (name, values)))
}

/// Writes lines of up to about 100 characters, with line breaks between items.
fn write_items(out: &mut String, title: &str, items: &[String]) {
    let mut line = format!("  {title:<10}");
    for (i, item) in items.iter().enumerate() {
        let end = if i + 1 < items.len() { "," } else { "" };
        if line.len() + item.len() > super::text::line_width() && line.trim().len() > title.len() {
            let _ = writeln!(out, "{}", line.trim_end());
            line = " ".repeat(12);
        }
        let _ = write!(line, "{item}{end} ");
    }
    let _ = writeln!(out, "{}", line.trim_end());
}

fn node_values(reported: &Fields, extra_directives: &[String]) -> Values {
    let is_cluster = reported.get("cluster-enabled").is_some_and(|value| value == "yes");
    let is_listed = |name: &str| {
        // The old names of directives would repeat their values.
        name.starts_with(REPLICATION_PREFIX) && !name.contains("slave")
            || NODE_DIRECTIVES.contains(&name)
            || is_cluster && CLUSTER_DIRECTIVES.contains(&name)
    };
    let names = reported.keys().filter(|name| is_listed(name)).chain(extra_directives);
    values(reported, names.map(String::as_str))
}

fn sentinel_values(reported: &Fields, extra_directives: &[String]) -> Values {
    let heartbeats = reported.contains_key(SILENT_AFTER).then_some(SILENT_AFTER);
    let extra = extra_directives.iter().map(String::as_str);
    values(reported, SENTINEL_DIRECTIVES.into_iter().chain(heartbeats).chain(extra))
}

fn values<'a>(reported: &Fields, names: impl Iterator<Item = &'a str>) -> Values {
    let value = |name: &str| reported.get(name).map(|value| hide_secret(name, value.clone()));
    names.map(|name| (name.to_owned(), value(name))).collect()
}

/// Hides passwords in the report.
fn hide_secret(name: &str, value: String) -> String {
    let secret = name.contains("pass") || Directive::find(name).is_some_and(Directive::sensitive);
    if secret && !value.is_empty() { "(hidden)".to_owned() } else { value }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Settings {
        /// Settings of one node.
        pub(crate) fn sample(values: &[(&str, &str)]) -> Settings {
            Settings { nodes: vec![member("node-1", values)], ..Settings::default() }
        }
    }

    fn member(label: &str, values: &[(&str, &str)]) -> (String, Option<Values>) {
        let values = values.iter().map(|(name, value)| ((*name).to_owned(), Some((*value).to_owned())));
        (label.to_owned(), Some(values.collect()))
    }

    #[test]
    fn differing_members_are_named() {
        let mut settings = Settings {
            nodes: vec![
                member("node-1", &[("save", ""), ("min-replicas-to-write", "1"), ("repl-mptcp", "yes")]),
                member("node-2", &[("save", "60 1"), ("min-replicas-to-write", "1"), ("repl-mptcp", "yes")]),
                ("node-3".to_owned(), None),
            ],
            sentinels: vec![member("sentinel-1", &[("down-after-milliseconds", "700")])],
            ..Settings::default()
        };
        settings.find_without_effect();
        let text = settings.text();
        assert!(text.contains("min-replicas-to-write 1,"), "{text}");
        assert!(text.contains("save \"\" (node-1)") && text.contains("save \"60 1\" (node-2)"), "{text}");
        assert!(text.contains("repl-mptcp yes (has no effect in this version)"), "{text}");
        assert!(text.contains("not reported by node-3"), "{text}");
        assert!(text.contains("down-after-milliseconds 700"), "{text}");
        assert_eq!(settings.node_value("save"), None);
        assert_eq!(settings.down_after(), Some(Duration::from_millis(700)));
        let json = tanist_admin::output::to_json(&settings);
        assert_eq!(json["nodes"]["node-2"]["save"], "60 1");
        assert!(json["nodes"]["node-3"].is_null());
        assert_eq!(json["without_effect"], serde_json::Value::from(["repl-mptcp"]));
    }

    #[test]
    fn directive_names_are_read_from_option_lines() {
        let lines = |lines: &[&str]| lines.iter().map(|l| (*l).to_owned()).collect::<Vec<_>>();
        let extra_directives = ExtraDirectives::new(
            &lines(&["Maxmemory 1gb", " user a on"]),
            &lines(&["sentinel pick-policy %name% majority", "maxclients 10"]),
        );
        assert_eq!(extra_directives.nodes, ["maxmemory", "user"]);
        assert_eq!(extra_directives.sentinels, ["pick-policy", "maxclients"]);
    }

    #[test]
    fn summary_names_the_reported_values_that_have_an_effect() {
        let node = |appendonly| {
            let unused = [("min-replicas-to-write", "0"), ("min-replicas-max-lag", "10"), ("maxmemory", "0")];
            let stored = [("appendonly", appendonly), ("appendfsync", "always"), ("save", "")];
            member("node", &[unused, stored].concat())
        };
        let summary = |nodes| Settings { nodes, ..Settings::default() }.durability().join(", ");
        assert_eq!(summary(vec![node("no")]), "min-replicas-to-write 0, appendonly no, save \"\"");
        assert!(summary(vec![node("no"), node("yes")]).contains("appendonly no or yes, appendfsync always"));
    }

    #[test]
    fn passwords_are_hidden() {
        for name in ["requirepass", "masterauth", "auth-pass", "tls-key-file-pass"] {
            assert_eq!(hide_secret(name, "secret".into()), "(hidden)");
            assert_eq!(hide_secret(name, String::new()), "");
        }
        assert_eq!(hide_secret("save", "60 1".into()), "60 1");
    }
}

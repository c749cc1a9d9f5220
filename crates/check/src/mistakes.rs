//! Finds mistakes in the directives of a group, and suggests what was meant.
//!
//! The lines are read by the parsers of the node and the sentinel. Files that they name need not exist here.

use std::path::Path;

use anyhow::{Result, anyhow, bail};
use tanist_admin::suggest::similar;
use tanist_config::{Directive, IncludeReader, LoadError, Loaded};
use tanist_sentinel_core::Config;
use tanist_topology::directives::{GROUP_SETTINGS, sentinel_line, words};
use tanist_topology::{Directives, Kind};

/// How the directives of nodes and of sentinels are introduced where a line was given.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The command line.
    Option,
    /// A topology file.
    File,
}

impl Origin {
    /// Returns the word before a directive for all members of this kind.
    pub fn word(self, kind: Kind) -> &'static str {
        match (self, kind) {
            (Origin::Option, Kind::Node) => "--directive",
            (Origin::Option, Kind::Sentinel) => "--sentinel-directive",
            (Origin::File, Kind::Node) => "node-directive",
            (Origin::File, Kind::Sentinel) => "sentinel-directive",
        }
    }
}

/// A directive for a member of a group.
#[derive(Clone, Copy, Debug)]
pub struct Line<'a> {
    /// The directive with its arguments.
    pub text: &'a str,
    /// The kind of the member.
    pub kind: Kind,
    /// Where the line was given.
    pub origin: Origin,
    /// Name of the group.
    pub group: &'a str,
    /// The valid lines before it. That of a sentinel can depend on them.
    pub earlier: &'a [String],
}

/// Calls `check` with each line and a description of its place, until one fails.
pub fn check_each(
    directives: &Directives,
    group: &str,
    mut check: impl FnMut(Line<'_>, &str) -> Result<()>,
) -> Result<()> {
    let of_kind = |kind| {
        let lines = directives.lines(kind);
        lines.iter().enumerate().map(move |(i, text)| (kind, text, &lines[..i]))
    };
    let of_members = directives.member.iter().map(|(kind, _, text)| (*kind, text, directives.lines(*kind)));
    for (kind, text, earlier) in of_kind(Kind::Node).chain(of_kind(Kind::Sentinel)).chain(of_members) {
        let shown = tanist_config::file::without_password(text);
        let (origin, place) = match directives.places.get(text) {
            Some(place) => (Origin::File, format!("{place}: '{shown}'")),
            None => (Origin::Option, format!("{} '{shown}'", Origin::Option.word(kind))),
        };
        check(Line { text, kind, origin, group, earlier }, &place)?;
    }
    Ok(())
}

impl Line<'_> {
    /// Checks that the member accepts the line. Returns the warnings.
    pub fn check(&self, includes: &mut IncludeReader<'_>) -> Result<Vec<String>> {
        let checked = match self.kind {
            Kind::Node => self.check_for_node(includes),
            Kind::Sentinel => self.check_for_sentinel(includes),
        };
        checked.map_err(|error| match self.suggestion() {
            Some(suggestion) => anyhow!("{}. {suggestion}", error.to_string().trim_end_matches('.')),
            None => error,
        })
    }

    fn check_for_node(&self, includes: &mut IncludeReader<'_>) -> Result<Vec<String>> {
        let loaded = match Loaded::read(self.text.as_bytes(), includes) {
            Ok(loaded) => loaded,
            Err(LoadError::Line(bad)) => bail!("{}", bad.reason),
            Err(bad) => bail!("{bad}"),
        };
        // Only a node has the names of the commands.
        if self.name().is_some_and(|name| name == "user")
            && let Err(error) = tanist_server::check_config(Path::new("directive"), self.text.as_bytes())
        {
            bail!("{}", error.trim_end().lines().last().unwrap_or_default());
        }
        Ok(loaded.warnings)
    }

    fn check_for_sentinel(&self, includes: &mut IncludeReader<'_>) -> Result<Vec<String>> {
        let mut parse = |last: Option<&str>| {
            let lines = self.earlier.iter().map(String::as_str).chain(last);
            let lines: String = lines.map(|line| sentinel_line(line, self.group) + "\n").collect();
            let text = format!("sentinel monitor {} 127.0.0.1 6379 1\n{lines}", self.group);
            Config::parse_with(&text, "", includes).map_err(|bad| anyhow!("{}", bad.why))
        };
        let known: Vec<&str> = parse(None)?.without_effect().collect();
        let config = parse(Some(self.text))?;
        let new = config.without_effect().filter(|name| !known.contains(name));
        Ok(new.map(|name| format!("'{name}' is accepted but has no effect on a sentinel")).collect())
    }

    fn name(&self) -> Option<String> {
        Some(words(self.text).ok()?.first()?.to_ascii_lowercase())
    }

    /// Returns a sentence about what an invalid line may have meant.
    fn suggestion(&self) -> Option<String> {
        let name = self.name()?;
        let is_of_group = |name: &str| GROUP_SETTINGS.contains(&name);
        if self.kind == Kind::Node && (name == "sentinel" || is_of_group(&name)) {
            return Some(format!("It is a setting of sentinels: use {}", self.origin.word(Kind::Sentinel)));
        }
        if self.kind == Kind::Sentinel && name == "sentinel" {
            let setting = words(self.text).ok()?.get(1)?.to_ascii_lowercase();
            let meant = similar(&setting, GROUP_SETTINGS.into_iter().chain(SENTINEL_SETTINGS))?;
            return match meant == setting {
                true if is_of_group(meant) => Some(format!("Write 'sentinel {meant} %name% VALUE'")),
                true => None,
                false => Some(format!("Did you mean '{meant}'?")),
            };
        }
        // As options and YAML are written: `--name value`, `name=value`, `name: value`.
        let bare = name.trim_start_matches('-').split(['=', ':']).next()?;
        if self.kind == Kind::Sentinel && SENTINEL_SETTINGS.contains(&bare) {
            return Some(format!("Write 'sentinel {bare} VALUE'"));
        }
        let of_servers = Directive::names().into_iter().map(|(name, _)| name);
        let meant = similar(bare, of_servers.chain(OTHER_DIRECTIVES).chain(GROUP_SETTINGS))?;
        let option = match self.kind {
            Kind::Node if is_of_group(meant) => format!(" with {}", self.origin.word(Kind::Sentinel)),
            _ => String::new(),
        };
        match (meant == name, meant == bare) {
            (true, _) => None,
            (_, true) => Some(format!("Write '{meant} VALUE'{option}")),
            _ => Some(format!("Did you mean '{meant}'{option}?")),
        }
    }
}

/// Directives that may appear several times, and so are not in the table of settings.
const OTHER_DIRECTIVES: [&str; 3] = ["include", "rename-command", "user"];

/// Settings of a sentinel for all its groups.
const SENTINEL_SETTINGS: [&str; 7] = [
    "announce-hostnames",
    "announce-ip",
    "announce-port",
    "deny-scripts-reconfig",
    "resolve-hostnames",
    "sentinel-pass",
    "sentinel-user",
];

#[cfg(test)]
mod tests {
    use super::*;

    fn checked(kind: Kind, earlier: &[String], text: &str) -> Result<Vec<String>, String> {
        let line = Line { text, kind, origin: Origin::Option, group: "g", earlier };
        line.check(&mut |_| Ok(Vec::new())).map_err(|error| error.to_string())
    }

    #[test]
    fn sentinel_accepts_all_settings_of_a_group() {
        let of = |line: &str| sentinel_line(line, "g");
        let value = |setting: &&str| match *setting {
            "fast-crash-detection" => "yes",
            "pick-policy" => "majority",
            _ => "1",
        };
        let lines = GROUP_SETTINGS.iter().map(|setting| of(&format!("{setting} {}\n", value(setting))));
        let text = format!("sentinel monitor g 127.0.0.1 1 1\n{}", lines.collect::<String>());
        assert!(Config::parse(&text).is_ok(), "{text}");
    }

    #[test]
    fn invalid_lines_get_a_suggestion() {
        for (kind, line, expected) in [
            (Kind::Node, "quorum-comit yes", "Did you mean 'quorum-commit'?"),
            (Kind::Node, "MAXMEMROY 1gb", "Did you mean 'maxmemory'?"),
            (Kind::Node, "min_replicas_to_write 1", "Did you mean 'min-replicas-to-write'?"),
            (Kind::Node, "appendonly=yes", "Write 'appendonly VALUE'"),
            (Kind::Node, "--appendonly yes", "Write 'appendonly VALUE'"),
            (Kind::Node, "appendonly: yes", "Write 'appendonly VALUE'"),
            (Kind::Node, "down-after-milliseconds 5", "use --sentinel-directive"),
            (Kind::Node, "sentinel parallel-syncs g 1", "use --sentinel-directive"),
            (Kind::Node, "failover-timeot 5", "Did you mean 'failover-timeout' with --sentinel-directive?"),
            (Kind::Sentinel, "paralel-syncs 1", "Did you mean 'parallel-syncs'?"),
            (Kind::Sentinel, "sentinel paralel-syncs %name% 1", "Did you mean 'parallel-syncs'?"),
            (
                Kind::Sentinel,
                "sentinel parallel-syncs other 1",
                "Write 'sentinel parallel-syncs %name% VALUE'",
            ),
            (Kind::Sentinel, "resolve-hostnames yes", "Write 'sentinel resolve-hostnames VALUE'"),
        ] {
            let error = checked(kind, &[], line).unwrap_err();
            assert!(error.ends_with(expected), "{line}: {error}");
        }
    }

    #[test]
    fn nothing_is_suggested_for_a_wrong_value_or_an_unlike_name() {
        for line in ["appendonly perhaps", "nonsense 1", "user bob on +nosuch"] {
            let error = checked(Kind::Node, &[], line).unwrap_err();
            assert!(!error.contains("Did you") && !error.contains("Write '"), "{line}: {error}");
        }
    }

    #[test]
    fn line_of_a_sentinel_may_depend_on_earlier_ones() {
        let line = "sentinel parallel-syncs other 1";
        let earlier = ["sentinel monitor other 127.0.0.1 7000 1".to_owned()];
        assert_eq!(checked(Kind::Sentinel, &earlier, line), Ok(Vec::new()));
    }
}

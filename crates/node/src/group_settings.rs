//! `replicate-settings`: the directives about the behaviour of the data that a group has changed with `CONFIG SET`.
//!
//! The primary logs a note with all of them after each such command. Each node applies the values that are new to it, and
//! records them in its state file, from which its next start takes them. A directive that no command on a primary has set
//! stays with the configuration of each node. Design: `2027-01-06-replicated-settings.md` among the decisions.

use std::collections::{BTreeMap, BTreeSet};
use tanist_config::{Directive, REPLICATED, ServerConfig};
use tanist_replication::GroupSetting;

/// Begins the argument of the `PING`. A line `name serial value` follows for each directive.
const PREFIX: &str = "TANIST-SETTINGS:";
/// Follows the prefix if the group no longer replicates settings.
const END: &str = "-";

/// For each directive of a note, its [`GroupSetting::serial`] and its value.
type Logged = BTreeMap<String, (u64, String)>;
/// The part of the state file.
pub(crate) type Records = BTreeMap<String, GroupSetting>;

#[derive(Debug)]
pub(crate) struct GroupSettings {
    /// The last note of the log; `None` if the log does not replicate settings. It may have names of later versions.
    logged: Option<Logged>,
    /// The values in this node's configuration, which its next start would read.
    own: BTreeMap<String, String>,
    /// The directives that commands have set while this node was a primary, and that it has not logged yet.
    unlogged: BTreeSet<&'static str>,
    pub(crate) due: Due,
}

/// What must happen before the node and the log agree.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Due {
    /// The node takes the values of its state file. Its data files may be older, or a backup.
    Start,
    /// The node takes the values of the log.
    Following,
    /// The node logs its own changes, as soon as it is the primary of a group.
    Logging,
    Nothing,
}

impl GroupSettings {
    pub(crate) fn new(config: &ServerConfig) -> GroupSettings {
        GroupSettings {
            logged: None,
            own: values(config).collect(),
            unlogged: BTreeSet::new(),
            due: Due::Start,
        }
    }

    /// Applies the argument of a `PING`, if it is such a note.
    pub(crate) fn apply(&mut self, note: &[u8]) {
        let Some(text) = note.strip_prefix(PREFIX.as_bytes()).map(String::from_utf8_lossy) else { return };
        let parse = |line: &str| {
            let (name, rest) = line.split_once(' ')?;
            let (serial, value) = rest.split_once(' ')?;
            Some((name.to_owned(), (serial.parse().ok()?, value.to_owned())))
        };
        self.replace((text != END).then(|| text.lines().filter_map(parse).collect()));
    }

    /// Forgets the log, which a snapshot replaces.
    pub(crate) fn clear(&mut self) {
        self.replace(None);
    }

    fn replace(&mut self, logged: Option<Logged>) {
        self.logged = logged;
        if self.due != Due::Start {
            self.due = Due::Following;
        }
    }

    /// Records a `CONFIG SET`. That of a replica is never logged, so a mistake there does not spread.
    pub(crate) fn note_command(&mut self, directives: &[&'static Directive], is_primary: bool) {
        for name in directives.iter().map(|directive| directive.name).filter(|name| REPLICATED.contains(name))
        {
            _ = if is_primary { self.unlogged.insert(name) } else { self.unlogged.remove(name) };
        }
        if self.due == Due::Nothing {
            self.due = Due::Logging;
        }
    }

    /// Returns the note for a snapshot, if the log replicates settings.
    pub(crate) fn note(&self) -> Option<Vec<u8>> {
        self.logged.as_ref().map(|logged| encode(Some(logged)))
    }

    /// Returns the note that a primary with this configuration must log now, if any.
    pub(crate) fn take_note(&mut self, config: &ServerConfig) -> Option<Vec<u8>> {
        let next = config.replicate_settings.then(|| {
            let mut next = self.logged.clone().unwrap_or_default();
            for (name, value) in values(config) {
                let (serial, former) =
                    next.get(&name).map_or((0, &value), |(serial, former)| (*serial, former));
                let is_edited = *former != value && self.own.get(&name) == Some(&value);
                if self.unlogged.remove(name.as_str()) || is_edited {
                    next.insert(name, (serial.wrapping_add(1), value));
                }
            }
            next
        });
        (next != self.logged).then(|| encode(next.as_ref()))
    }

    /// Gives a starting node the values that it had, except where its configuration has changed.
    pub(crate) fn start(&self, config: &mut ServerConfig, records: &Records) {
        config.replicate_settings |= self.logged.is_some() || !records.is_empty();
        for (name, record) in records {
            if record.overrides == config.get(name) {
                set(config, name, &record.value);
            }
        }
    }

    /// Gives a node the values of the log that are new to it. Returns the records that replace `records`.
    pub(crate) fn follow(&mut self, config: &mut ServerConfig, records: &Records) -> Records {
        config.replicate_settings = self.logged.is_some();
        self.unlogged.clear();
        let follow = |(name, (serial, value)): (&String, &(u64, String))| {
            let known = records.get(name).filter(|record| (record.serial, &record.value) == (*serial, value));
            let record = known.cloned().unwrap_or_else(|| {
                set(config, name, value);
                GroupSetting { serial: *serial, value: value.clone(), overrides: self.own.get(name).cloned() }
            });
            (name.clone(), record)
        };
        self.logged.iter().flatten().map(follow).collect()
    }

    /// Records that the configuration file has the present values, so that they apply after the next start.
    pub(crate) fn note_saved(&mut self, config: &ServerConfig, records: &mut Records) {
        // An option of the command line still overrides the file.
        for (name, value) in values(config).filter(|(name, _)| !config.lists.options.contains(&name.as_str()))
        {
            records.entry(name.clone()).and_modify(|record| record.overrides = None);
            self.own.insert(name, value);
        }
    }
}

/// Iterates over the replicated directives and their values.
pub(crate) fn values(config: &ServerConfig) -> impl Iterator<Item = (String, String)> {
    REPLICATED.into_iter().filter_map(|name| Some((name.to_owned(), config.get(name)?)))
}

/// Sets a directive, unless this version does not replicate it or lacks the value. A primary cannot change others.
fn set(config: &mut ServerConfig, name: &str, value: &str) {
    if REPLICATED.contains(&name) {
        _ = config.set(name, &[value]);
    }
}

fn encode(values: Option<&Logged>) -> Vec<u8> {
    let lines = |all: &Logged| {
        all.iter().map(|(name, (serial, value))| format!("{name} {serial} {value}\n")).collect()
    };
    [PREFIX.to_owned(), values.map_or_else(|| END.to_owned(), lines)].concat().into_bytes()
}

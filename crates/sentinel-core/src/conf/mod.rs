//! `sentinel.conf`: parsed into settings and state, and rewritten with its comments, order and tokens,
//! because people and scripts rely on them.

mod apply;
mod disk;
mod file;
mod render;
mod server_directives;
mod settings;
mod users;

pub(crate) use apply::{GROUP_OPTIONS, is_valid_in_hello, set as set_option, yes_or_no};
pub(crate) use disk::Disk;
pub(crate) use file::{File, canonical};
pub(crate) use settings::{Globals, GroupSettings, STALE_VIEW};
pub(crate) use users::{FileUsers, UserSource};

use crate::group::{Group, GroupIx};
use crate::links::Addr;
use crate::monitor::KnownIdentity;
use crate::timing::Timing;
use crate::{Level, Sentinel, Subject};
use std::fmt;
use tanist_config::IncludeReader;
use tanist_protocol::{Identity, WitnessRecord};
use tanist_recovery::guesses::History;
use tanist_types::{ConfigEpoch, Epoch, RunId};

/// An invalid line of the configuration.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BadConfig {
    /// Path of the file, if known.
    pub file: Option<String>,
    /// Line number, from 1.
    pub number: usize,
    /// The line.
    pub line: String,
    /// The error.
    pub why: String,
}

impl fmt::Display for BadConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let file = self.file.as_ref().map_or_else(String::new, |file| format!(" {file}"));
        write!(
            f,
            "In the configuration file{file}, at line {}\n>>> '{}'\n{}",
            self.number,
            tanist_config::file::without_password(&self.line),
            self.why
        )
    }
}

impl BadConfig {
    /// Sets the file, unless it is already known.
    #[must_use]
    pub fn of(mut self, file: &str) -> BadConfig {
        self.file.get_or_insert_with(|| file.to_owned());
        self
    }
}

impl std::error::Error for BadConfig {}

/// A group in the file.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct LoadedGroup {
    pub(crate) name: String,
    /// Whether it is in an included file.
    pub(crate) included: bool,
    pub(crate) addr: Addr,
    pub(crate) settings: GroupSettings,
    pub(crate) config_epoch: ConfigEpoch,
    pub(crate) leader_epoch: Epoch,
    pub(crate) history: History,
    pub(crate) identity: Option<Identity>,
    pub(crate) is_cache: bool,
    pub(crate) removals: tanist_protocol::Removals,
    pub(crate) excluded: Vec<RunId>,
    pub(crate) removal_keys: Vec<(Addr, tanist_protocol::RemovalKey)>,
    pub(crate) witness: Option<WitnessRecord>,
    pub(crate) replicas: Vec<Addr>,
    pub(crate) peers: Vec<(RunId, Addr)>,
}

impl LoadedGroup {
    /// Creates a group with only its primary, and the default settings.
    pub(crate) fn new(name: String, addr: Addr, quorum: u32, timing: &Timing) -> LoadedGroup {
        let settings = GroupSettings::new(quorum, timing.default_down_after, timing.default_failover_timeout);
        let (config_epoch, leader_epoch, history, replicas, peers) = Default::default();
        LoadedGroup {
            name,
            included: false,
            addr,
            settings,
            config_epoch,
            leader_epoch,
            history,
            identity: None,
            is_cache: false,
            removals: tanist_protocol::Removals::default(),
            excluded: Vec::new(),
            removal_keys: Vec::new(),
            witness: None,
            replicas,
            peers,
        }
    }
}

/// The parsed file.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct Loaded {
    pub(crate) globals: Globals,
    /// Directives of the server.
    pub(crate) server: tanist_config::Loaded,
    pub(crate) users: FileUsers,
    pub(crate) epoch: Epoch,
    pub(crate) groups: Vec<LoadedGroup>,
    /// The index of each of them, by its name.
    group_indexes: std::collections::BTreeMap<String, usize>,
}

/// A valid configuration.
#[derive(Clone, Debug)]
pub struct Config {
    file: File,
    loaded: Loaded,
}

impl Config {
    /// Parses a configuration file without includes.
    ///
    /// # Errors
    /// The first invalid line.
    pub fn parse(text: &str) -> Result<Config, BadConfig> {
        Config::parse_with(text, "", &mut |_| Err("include is not supported here".to_owned()))
    }

    /// Parses a configuration file and the options of the command line, which apply after it. `reader` reads
    /// included files.
    ///
    /// # Errors
    /// The first invalid line.
    pub fn parse_with(
        text: &str,
        options: &str,
        reader: &mut IncludeReader<'_>,
    ) -> Result<Config, BadConfig> {
        let mut file = File::parse(text, reader)?;
        file.add_options(options)?;
        let loaded = apply::load(&file)?;
        Ok(Config { file, loaded })
    }

    /// Returns the server's directives, with a sentinel's defaults.
    #[must_use]
    pub fn server(&self) -> &tanist_config::ServerConfig {
        &self.loaded.server.config
    }

    /// Returns the directives that are set but have no effect on a sentinel.
    pub fn without_effect(&self) -> impl Iterator<Item = &'static str> {
        server_directives::WITHOUT_EFFECT.iter().filter_map(|(name, neutral)| {
            let is_set = self.file.directive(name)?.iter().any(|word| !word.eq_ignore_ascii_case(neutral));
            is_set.then_some(*name)
        })
    }

    /// Returns whether it has a group of this name.
    #[must_use]
    pub fn monitors(&self, group: &str) -> bool {
        self.loaded.group_indexes.contains_key(group)
    }

    /// Returns the maximum number of incoming connections.
    #[must_use]
    pub fn max_clients(&self) -> u32 {
        self.loaded.globals.max_clients
    }

    /// Limits the number of incoming connections to `max`. The file does not change.
    pub fn limit_clients(&mut self, max: u32) {
        self.loaded.globals.max_clients = self.max_clients().min(max);
    }

    /// Returns the scripts of all groups, each with the name of its setting.
    pub fn scripts(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.loaded.groups.iter().map(|g| &g.settings).flat_map(|s| {
            let each = [
                ("notification-script", &s.notification_script),
                ("client-reconfig-script", &s.reconfig_script),
            ];
            each.into_iter().filter_map(|(what, path)| Some((what, path.as_deref()?)))
        })
    }

    /// Returns the error for the last line that gives `setting` this value. For values that only the shell
    /// can check.
    #[must_use]
    pub fn bad_value(&self, setting: &str, value: &str, why: String) -> BadConfig {
        let sets_value = |line: &&file::Line| {
            let statement = line.sentinel_statement().unwrap_or(&line.words);
            statement.first().is_some_and(|name| name.eq_ignore_ascii_case(setting))
                && statement.iter().any(|w| w == value)
        };
        match self.file.lines().rev().find(sets_value) {
            Some(line) => line.bad(why),
            None => BadConfig { file: None, number: 0, line: setting.to_owned(), why },
        }
    }

    pub(crate) fn into_parts(self) -> (File, Loaded) {
        (self.file, self.loaded)
    }
}

impl Sentinel {
    /// Starts to monitor a group.
    pub(crate) fn adopt_group(&mut self, loaded: LoadedGroup) {
        let now = self.now.mono;
        let id = GroupIx(self.next_group);
        self.next_group += 1;
        let mut g = Group::new(id, &loaded.name, loaded.addr, loaded.settings, now);
        (g.config_epoch, g.loaded_epoch) = (loaded.config_epoch, loaded.config_epoch);
        g.history = loaded.history;
        g.is_cache = loaded.is_cache;
        g.identity = loaded.identity.map_or(KnownIdentity::None, KnownIdentity::Sealed);
        g.load_removals(loaded.removals, &loaded.excluded);
        g.ballot.vote.epoch = loaded.leader_epoch;
        g.ballot.durable = g.ballot.vote;
        self.epoch = self.epoch.max(loaded.leader_epoch);
        g.ballot.floor = self.epoch;
        if let Some(record) = loaded.witness {
            self.store_witness(loaded.name, record);
        }
        for addr in loaded.replicas {
            if g.node_at(&addr).is_none() {
                g.add_node(addr, now);
            }
        }
        g.load_removal_keys(&loaded.removal_keys);
        for (run_id, addr) in loaded.peers {
            if run_id != self.me {
                g.add_peer(run_id, addr, now);
            }
        }
        let more = format!("quorum {}", g.settings.quorum);
        self.event(&g, Level::Warning, "+monitor", Subject::Group, &more);
        self.groups.add(g);
    }
}

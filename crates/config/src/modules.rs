//! The modules of Redis and Valkey: those whose commands are built in, and the warnings about the others.

use crate::ServerConfig;
use crate::choice::ModuleCommands;

/// A module whose data type is built in. Its values always load, but clients have its commands only on request: some of them
/// store their data differently if they find one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Module {
    /// `JSON.*`
    Json,
    /// `BF.*`
    Bloom,
}

/// A part of the name of a module's file, and the commands that Tanist lacks.
const MISSING: [(&str, &str); 4] = [
    ("search", "the commands FT.*"),
    ("timeseries", "the commands TS.*"),
    ("redisbloom", "the commands CF.*, CMS.*, TOPK.* and TDIGEST.*"),
    ("vset", "VADD, VSIM and the other commands of vector sets"),
];

fn file_name(path: &str) -> String {
    path.rsplit('/').next().unwrap_or(path).to_ascii_lowercase()
}

impl Module {
    /// All of them.
    pub const ALL: [Module; 2] = [Module::Json, Module::Bloom];
    /// The release of Redis' modules that they follow, as `MODULE LIST` shows it.
    pub const VERSION: i64 = 80800;

    /// Returns its name in Redis, by which clients detect it.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Module::Json => "ReJSON",
            Module::Bloom => "bf",
        }
    }

    /// Returns its ACL category, which is also in the names of its files.
    #[must_use]
    pub const fn category(self) -> &'static str {
        match self {
            Module::Json => "json",
            Module::Bloom => "bloom",
        }
    }

    /// Returns the directive that turns its commands on.
    #[must_use]
    pub const fn directive(self) -> &'static str {
        match self {
            Module::Json => "json-commands",
            Module::Bloom => "bloom-commands",
        }
    }

    /// Returns a write command that it has in all servers.
    #[must_use]
    pub const fn write_command(self) -> &'static str {
        match self {
            Module::Json => "json.set",
            Module::Bloom => "bf.add",
        }
    }

    /// Returns the module that a `loadmodule` line with this path asks for.
    #[must_use]
    pub fn of_file(path: &str) -> Option<Module> {
        Module::ALL.into_iter().find(|module| file_name(path).contains(module.category()))
    }
}

impl ServerConfig {
    /// Returns the modules whose commands clients have.
    pub fn modules(&self) -> impl Iterator<Item = Module> {
        let choices = Module::ALL.into_iter().zip([self.json_commands, self.bloom_commands]);
        let is_loaded =
            |module| self.lists.modules.iter().any(|line| Module::of_file(&line[0]) == Some(module));
        choices.filter_map(move |(module, choice)| {
            (choice == ModuleCommands::Yes || choice == ModuleCommands::Auto && is_loaded(module))
                .then_some(module)
        })
    }
}

/// Returns the warning about a `loadmodule` line with this path, unless all its commands are built in.
pub(crate) fn missing_commands(path: &str) -> Option<String> {
    let known =
        MISSING.iter().find(|(part, _)| file_name(path).contains(part)).map(|(_, commands)| *commands);
    let commands = known.or(Module::of_file(path).is_none().then_some("the commands of that module"))?;
    Some(format!(
        "'loadmodule' does not load {path}, because modules are not supported: {commands} will be missing"
    ))
}

/// Returns the directives that the options of a `loadmodule` line stand for, with their values.
pub(crate) fn directives_among<'a>(path: &str, options: &'a [String]) -> Vec<(&'static str, &'a str)> {
    let is_bloom = Module::of_file(path) == Some(Module::Bloom);
    let directive = |pair: &'a [String; 2]| {
        let name = match pair[0].to_ascii_lowercase().as_str() {
            "error_rate" | "bf-error-rate" | "bloom-fp-rate" => "bf-error-rate",
            "initial_size" | "bf-initial-size" | "bloom-capacity" => "bf-initial-size",
            "expansion_factor" | "bf-expansion-factor" | "bloom-expansion" => "bf-expansion-factor",
            _ => return None,
        };
        Some((name, pair[1].as_str()))
    };
    options.as_chunks().0.iter().filter(|_| is_bloom).filter_map(directive).collect()
}

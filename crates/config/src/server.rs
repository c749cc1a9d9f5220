//! Reads and changes the server's configuration by name, for `CONFIG GET` and `CONFIG SET`.

use thiserror::Error;

use crate::ServerConfig;
use crate::choice::ProtectedAction;
use crate::codec::Source;
use crate::directive::{Directive, Mutability};
use tanist_text::glob;

/// Why a directive could not be set. The text is Redis'.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ConfigError {
    /// The directive does not exist.
    #[error("Unknown directive or wrong number of arguments")]
    Unknown,
    /// The arguments are invalid.
    #[error("{0}")]
    Refused(String),
}

/// Why `CONFIG SET` failed; nothing was changed. Prints as the error reply without `ERR `.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum SetError {
    /// The directive does not exist.
    #[error("Unknown option or number of arguments for CONFIG SET - '{0}'")]
    Unknown(String),
    /// A value was rejected by a check here, or could not be applied by the caller.
    #[error("CONFIG SET failed (possibly related to argument '{name}') - {reason}")]
    Failed {
        /// The directive's name as given by the client.
        name: String,
        /// What is wrong.
        reason: String,
    },
}

/// A checked `CONFIG SET` that is not in effect yet. The caller first applies changes with effects outside,
/// such as a new port, then replaces its configuration by `config`.
#[derive(Clone, Debug)]
pub struct CheckedSet {
    /// The configuration with all changes.
    pub config: ServerConfig,
    /// The directives to set, in the client's order.
    pub directives: Vec<&'static Directive>,
}

impl ServerConfig {
    /// Returns the port, or the one for TLS if there is no other.
    #[must_use]
    pub fn main_port(&self) -> u16 {
        if self.port == 0 { self.tls_port } else { self.port }
    }

    /// Returns whether the node stores its data by itself, in the append-only file or at save points.
    #[must_use]
    pub fn has_persistence(&self) -> bool {
        self.appendonly || !self.save.is_empty()
    }

    /// Sets a directive like the first line of its name in a file.
    ///
    /// # Errors
    /// If the name is unknown or the arguments are invalid. The configuration is unchanged then.
    pub fn set(&mut self, name: &str, args: &[&str]) -> Result<(), ConfigError> {
        let directive = Directive::find(name).ok_or(ConfigError::Unknown)?;
        self.assign(directive, args, Source::File { again: false })
    }

    pub(crate) fn assign(&mut self, d: &Directive, args: &[&str], source: Source) -> Result<(), ConfigError> {
        (d.set)(self, args, source).map_err(ConfigError::Refused)?;
        self.lists.chosen.insert(d.name);
        Ok(())
    }

    /// The value as shown by `CONFIG GET`; `None` if the name is unknown.
    pub fn get(&self, name: &str) -> Option<String> {
        Directive::find(name).map(|d| self.value(d))
    }

    /// The value as shown by `CONFIG GET`.
    pub fn value(&self, directive: &Directive) -> String {
        (directive.get)(self)
    }

    /// The reply of `CONFIG GET`: all names and aliases that match one of the patterns, in alphabetical
    /// order. A name requested without wildcards is returned as the client wrote it; hidden directives are
    /// returned only then.
    pub fn pairs<'a>(&self, patterns: &[&'a str]) -> Vec<(&'a str, String)> {
        let found = |(name, d): (&'static str, &Directive)| {
            let matching_name = |pattern: &&'a str| match pattern.contains(['*', '?', '[']) {
                false => pattern.eq_ignore_ascii_case(name).then_some(*pattern),
                true if d.state.is_hidden() => None,
                true => glob::matches_with(pattern.as_bytes(), name.as_bytes(), true).then_some(name),
            };
            patterns.iter().find_map(matching_name).map(|name| (name, self.value(d)))
        };
        Directive::names().into_iter().filter_map(found).collect()
    }

    /// Checks a `CONFIG SET` with several pairs; all are applied or none. `local`: whether the client is on
    /// this host. If a directive is set under two names, the last value wins.
    ///
    /// # Errors
    /// The first name that is unknown, duplicated or may not be set; else the first invalid value.
    pub fn check_set(&self, pairs: &[(&str, &str)], local: bool) -> Result<CheckedSet, SetError> {
        let mut directives: Vec<&'static Directive> = Vec::with_capacity(pairs.len());
        for (i, (name, _)) in pairs.iter().enumerate() {
            let directive = Directive::find(name).ok_or_else(|| SetError::Unknown((*name).to_owned()))?;
            let duplicate = || pairs[..i].iter().any(|(other, _)| other.eq_ignore_ascii_case(name));
            let problem =
                self.forbidden(directive, local).or_else(|| duplicate().then_some("duplicate parameter"));
            if let Some(reason) = problem {
                return Err(SetError::failed(name, reason));
            }
            directives.push(directive);
        }
        let mut config = self.clone();
        for ((name, value), directive) in pairs.iter().zip(&directives) {
            let words: Vec<&str> = if directive.multi { value.split(' ').collect() } else { vec![value] };
            let failed = |r: String| SetError::failed(&name.to_ascii_lowercase(), &r);
            (directive.set)(&mut config, &words, Source::Runtime).map_err(failed)?;
            config.lists.chosen.insert(directive.name);
        }
        // The files stay as they are: a command that adds a save point must not end the syncs.
        config.complete_heartbeats();
        Ok(CheckedSet { config, directives })
    }

    fn forbidden(&self, directive: &Directive, local: bool) -> Option<&'static str> {
        let protected = match self.enable_protected_configs {
            ProtectedAction::Yes => false,
            ProtectedAction::Local => !local,
            ProtectedAction::No => true,
        };
        match directive.when {
            Mutability::Startup => Some("can't set immutable config"),
            Mutability::Protected if protected => Some("can't set protected config"),
            Mutability::Protected | Mutability::Runtime => None,
        }
    }

    /// Directives that have no effect but are not at their default, for warnings.
    pub fn without_effect(&self) -> Vec<&'static str> {
        let default = ServerConfig::default();
        let has_no_effect = |d: &&Directive| !d.state.has_effect() && self.value(d) != default.value(d);
        Directive::all().iter().filter(has_no_effect).map(|d| d.name).collect()
    }
}

impl SetError {
    /// The error for a valid value that could not be applied.
    pub fn failed(name: &str, reason: &str) -> SetError {
        SetError::Failed { name: name.to_owned(), reason: reason.to_owned() }
    }
}

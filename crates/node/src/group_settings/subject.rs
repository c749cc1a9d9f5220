//! What a replicated change is about, and its value as text.

use crate::clients::acl::{DEFAULT, User};
use tanist_config::{REPLICATED, ServerConfig};
use tanist_text::words::{quote, quote_if_needed, split};

/// The name of the user `default` among the directives of a note.
const DEFAULT_USER: &str = "default-user";
const USER_PREFIX: &str = "user ";

/// A directive or a user.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Subject {
    /// It may be one of a later version.
    Directive(String),
    /// It is logged like a directive: only in a group, so a standalone node returns to the password of its file at a restart.
    DefaultUser,
    User(Box<[u8]>),
}

/// The directive that decides whether a subject is replicated.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Kind {
    Settings,
    Users,
}

impl Kind {
    pub(crate) fn is_on(self, config: &ServerConfig) -> bool {
        match self {
            Kind::Settings => config.replicate_settings,
            Kind::Users => config.replicate_users,
        }
    }
}

impl Subject {
    pub(crate) fn user(name: &[u8]) -> Subject {
        if name == DEFAULT { Subject::DefaultUser } else { Subject::User(name.into()) }
    }

    /// Iterates over the directives that this version replicates.
    pub(crate) fn directives() -> impl Iterator<Item = (Subject, &'static str)> {
        REPLICATED.into_iter().map(|name| (Subject::Directive(name.to_owned()), name))
    }

    /// Reads the result of [`Subject::name`].
    pub(crate) fn parse(name: &str) -> Subject {
        let user = name.strip_prefix(USER_PREFIX).and_then(|quoted| split(quoted.as_bytes()).ok()?.pop());
        match user {
            Some(user) => Subject::user(&user),
            None if name == DEFAULT_USER => Subject::DefaultUser,
            None => Subject::Directive(name.to_owned()),
        }
    }

    /// Returns its name in the state file and in notes.
    pub(crate) fn name(&self) -> String {
        match self {
            Subject::Directive(name) => name.clone(),
            Subject::DefaultUser => DEFAULT_USER.to_owned(),
            Subject::User(name) => format!("{USER_PREFIX}{}", quote(name)),
        }
    }

    pub(crate) fn user_name(&self) -> Option<&[u8]> {
        match self {
            Subject::Directive(_) => None,
            Subject::DefaultUser => Some(DEFAULT),
            Subject::User(name) => Some(name),
        }
    }

    pub(crate) fn kind(&self) -> Kind {
        if self.user_name().is_some() { Kind::Users } else { Kind::Settings }
    }
}

/// Returns the value of a user: its rules, with the hashes of its passwords. It is empty for a user that does not exist.
pub(crate) fn text_of(user: Option<&User>) -> String {
    text_of_rules(&user.map(User::words).unwrap_or_default())
}

pub(super) fn text_of_rules(rules: &[Vec<u8>]) -> String {
    Vec::from_iter(rules.iter().map(|rule| quote_if_needed(rule))).join(" ")
}

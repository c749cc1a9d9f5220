//! `replicate-settings` and `replicate-users`: the directives and users that commands on a primary have changed.
//!
//! **The latest change wins**: a command on the primary, or an edit of a node's files. Three places take part:
//!
//! - The log has the last value of each with a serial number, see [`Logged`].
//! - The state file records what the node has taken from the log, and which line of its files that has overridden. So a start
//!   recognises both an edit and data files that are older, such as a backup.
//! - The node's files. Whatever no command has changed stays with them.
//!
//! Design: `2027-01-06-replicated-settings.md` among the decisions.

mod logged;
mod subject;

pub(crate) use logged::{Change, Logged};
pub(crate) use subject::{Kind, Subject, text_of};

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use tanist_replication::GroupSetting;

/// The values that files give their subjects. A directive without a line is missing, although it has a default.
pub(crate) type Lines = BTreeMap<Subject, String>;

/// What a node needs besides its state file in order to follow that rule.
#[derive(Debug, Default)]
pub(crate) struct GroupSettings {
    pub(crate) logged: Logged,
    /// What the next start would read.
    pub(crate) lines: Lines,
    /// The subjects whose lines were edited after their last change in the log. The node logs them when it is the primary.
    pub(crate) edited: BTreeSet<Subject>,
    /// The subjects that commands have changed on this primary, and that it could not log yet.
    pub(crate) unlogged: BTreeSet<Subject>,
    /// The kinds whose replication an operator has turned off on this primary, until that is logged.
    pub(crate) ending: BTreeSet<Kind>,
    /// What `CONFIG REWRITE` is writing, and what `ACL SAVE` is. The oldest request comes first.
    pub(crate) rewrites: VecDeque<Lines>,
    pub(crate) user_saves: VecDeque<Lines>,
    pub(crate) stage: Stage,
}

/// How far a start has come.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Stage {
    /// The node has only the values of its files.
    #[default]
    Configured,
    /// It has taken those of its state file.
    Recorded,
}

/// Where a change in the log has come from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Source {
    /// The node has all that its primary had when it connected.
    Primary,
    /// Its own data files, or a primary that has not sent everything yet.
    Past,
    /// The data files of a node without a group. It logs only users, so anything else in them is from another node.
    Alone,
    /// A backup.
    Backup,
}

/// Returns whether a change in the log replaces what the node has recorded.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
pub(crate) fn is_later(
    subject: &Subject,
    change: &Change,
    record: Option<&GroupSetting>,
    source: Source,
) -> bool {
    match (source, record) {
        (Source::Primary, Some(record)) => !change.is_recorded_as(record),
        (Source::Past | Source::Alone, Some(record)) => change.serial > record.serial,
        (Source::Primary | Source::Past, None) => true,
        (Source::Backup, Some(_)) => false,
        // The applications of a backup need their users. An old eviction policy would delete the restored keys, and an old
        // password of `default` would lock the operator out.
        (Source::Backup | Source::Alone, None) => matches!(subject, Subject::User(_)),
    }
}

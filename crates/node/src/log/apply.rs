//! State of applying the entries of a log: that of the primary, or of the append-only file. The dispatch runs them.
//!
//! Transactions are collected and applied as a whole; an unfinished one is discarded when the source ends (rule R3).
//! Applied bytes are copied into this node's own log, so that other nodes can continue from them.

use super::Log;
use super::failure::{Failure, Tolerance};
use crate::clients::acl::{DEFAULT, User};
use crate::clients::session::{Session, SessionId};
use crate::command::Command;
use crate::input::Peer;
use crate::output::{LogLevel, Outputs};
use crate::table::CommandTable;
use std::sync::Arc;
use tanist_replication::{AckRequest, Marker};
use tanist_resp::{Args, Limits};
use tanist_types::{DbIndex, LogPos, Now};
use thiserror::Error;

/// Maximum number of commands parsed at a time.
pub(crate) const BATCH: usize = 256;
/// Parser limits for a log. `proto-max-bulk-len` applies only to clients: a node accepts everything that its primary
/// has accepted.
pub(crate) const LIMITS: Limits = Limits {
    max_multibulk: i32::MAX as usize,
    max_bulk: Limits::MAX_COMMAND,
    max_inline: 64 * 1024,
    unauthenticated: false,
};

/// The state of a log that is being applied.
#[derive(Debug)]
pub(crate) struct Applier {
    /// Runs the commands; it has the selected database.
    pub(crate) session: Box<Session>,
    /// The first part of a transaction.
    open: Option<Transaction>,
    /// The failures of commands after which the log continues.
    pub(crate) tolerance: Tolerance,
    /// Whether a server other than Tanist can have written the next commands.
    pub(crate) is_foreign: bool,
    /// Buffer for the discarded replies.
    pub(crate) scratch: Vec<u8>,
    /// The log has requested an acknowledgement since this was last cleared.
    pub(crate) ack_requested: bool,
    /// The last request that concerns leases since this was last cleared.
    pub(crate) lease_request: Option<AckRequest>,
    /// Whether applied entries are appended to this node's log.
    records: bool,
}

/// The commands of a transaction before its `EXEC`.
#[derive(Debug, Default)]
pub(crate) struct Transaction {
    pub(crate) bytes: Vec<u8>,
    /// The first of them that is certain to fail. Then none of them runs.
    pub(crate) failure: Option<Failure>,
}

/// An entry that could not be applied. The following ones would go to wrong data.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("{why}")]
pub(crate) struct ApplyError {
    why: String,
    /// The data contains a part of the entry.
    pub(crate) is_partial: bool,
}

impl ApplyError {
    /// Creates the error for an entry that has changed nothing.
    pub(crate) fn new(why: impl ToString) -> ApplyError {
        ApplyError { why: why.to_string(), is_partial: false }
    }

    /// Records whether the entry has changed data before it failed.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn after_changes(self, has_changed: bool) -> ApplyError {
        ApplyError { is_partial: self.is_partial || has_changed, ..self }
    }
}

impl Applier {
    pub(crate) fn new(records: bool, now: Now) -> Applier {
        // Permissions were checked when the commands first ran.
        let user = Arc::new(User::all_permissions(DEFAULT));
        let mut session = Session::new(SessionId(0), Peer::default(), now, user);
        session.from_primary = true;
        Applier {
            session: Box::new(session),
            open: None,
            tolerance: Tolerance::Reads,
            is_foreign: false,
            scratch: Vec::new(),
            ack_requested: false,
            lease_request: None,
            records,
        }
    }

    /// Discards an unfinished transaction.
    pub(crate) fn reset(&mut self) {
        self.open = None;
    }

    /// Every file begins in database 0.
    pub(crate) fn begin_file(&mut self) {
        self.reset();
        self.session.db = DbIndex(0);
    }
}

impl Applier {
    /// Whether a command belongs to a transaction. These are collected and applied as a whole.
    #[inline]
    pub(crate) fn collects(&self, kind: Kind) -> bool {
        self.open.is_some() || kind == Kind::Multi
    }

    /// Adds a command to the open transaction, with its failure if that is certain. Returns the whole transaction at
    /// its `EXEC`. Its size has no limit, because a primary has already acknowledged it.
    pub(crate) fn collect(
        &mut self,
        kind: Kind,
        raw: &[u8],
        failure: Option<Failure>,
    ) -> Option<Transaction> {
        let open = self.open.get_or_insert_default();
        open.bytes.extend_from_slice(raw);
        if open.failure.is_none() {
            open.failure = failure.filter(|failure| !self.tolerance.allows(failure));
        }
        if kind == Kind::Exec { self.open.take() } else { None }
    }

    /// Returns whether a command changes data and must run. Records requests for acknowledgements.
    #[inline]
    pub(crate) fn must_run(&mut self, kind: Kind, args: Args<'_, '_>) -> bool {
        match kind {
            Kind::Ping => false,
            Kind::Replconf => {
                if args.get(1).is_some_and(|word| word.eq_ignore_ascii_case(b"getack")) {
                    self.ack_requested = true;
                    let request = args.get(2).map_or(AckRequest::Plain, AckRequest::parse);
                    self.lease_request =
                        Some(request).filter(|r| *r != AckRequest::Plain).or(self.lease_request);
                }
                false
            }
            Kind::Multi | Kind::Exec | Kind::Other => true,
        }
    }

    /// Records the database in which this node's log continues. Called before a batch is applied.
    pub(crate) fn record_checkpoint(&self, log: &mut Log) {
        if self.records {
            log.backlog.add_checkpoint(self.session.db);
        }
    }

    /// Appends applied entries to this node's log.
    pub(crate) fn record(&self, log: &mut Log, entries: &[u8]) {
        if self.records {
            log.append(entries);
        }
    }

    /// A12: records the selected database in this node's log after a command. Also an unchanged one can be new to the log,
    /// because each file begins in database 0.
    #[inline]
    pub(crate) fn record_selected(&self, log: &mut Log) {
        if self.records {
            log.selected = Some(self.session.db);
        }
    }

    /// Returns the argument of a `PING`, which can be a note, if applied entries are appended to this node's log.
    #[inline]
    pub(crate) fn note<'a>(&self, kind: Kind, args: Args<'_, 'a>) -> Option<&'a [u8]> {
        (kind == Kind::Ping && self.records && args.len() == 2).then(|| args.at(1))
    }
}

impl Log {
    /// R4: starts a new segment for a marker that begins `at` a position. Returns whether it did.
    pub(crate) fn begin_history(&mut self, marker: Marker, at: LogPos, outs: &mut Outputs) -> bool {
        let current = self.lineage.current();
        if marker.id == current.id || at < current.start {
            return false;
        }
        // The log may have begun with the files of another group, whose epochs its primary has lowered too.
        self.lineage.limit_epochs(marker.epoch);
        self.lineage.start_segment(marker.id, marker.epoch, at);
        outs.log(
            LogLevel::Verbose,
            format!("Replication id {} begins at {at} (epoch {})", marker.id, marker.epoch),
        );
        true
    }

    /// The database in which the log continues.
    pub(crate) fn selected_db(&self) -> DbIndex {
        self.selected.unwrap_or(DbIndex(0))
    }
}

/// Returns the command in an optional effect if this node has it, so that it runs without Lua.
#[inline]
pub(crate) fn optional_effect<'a, 'b>(table: &CommandTable, logged: Args<'a, 'b>) -> Option<Args<'a, 'b>> {
    tanist_commands::optional::command_in(logged)
        .filter(|inner| table.find(inner.at(0)).or_else(|| table.find_logged(inner.at(0), false)).is_some())
}

/// Returns the command or subcommand that a part of a log runs, and its arguments; `None` if this node could not run it.
pub(crate) fn logged_command<'a, 'b>(
    table: &CommandTable,
    logged: Args<'a, 'b>,
) -> Option<(&'static Command, Args<'a, 'b>)> {
    let args = optional_effect(table, logged).unwrap_or(logged);
    let top = table.find(args.at(0)).or_else(|| table.find_logged(args.at(0), true))?;
    let command = table.get(args.get(1).and_then(|name| table.find_sub(top, name)).unwrap_or(top));
    command.accepts(args.len()).then_some((command, args))
}

/// Kind of a logged command, by its original name, which `rename-command` does not change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    Multi,
    Exec,
    Ping,
    Replconf,
    /// A command to be applied.
    Other,
}

impl Kind {
    #[inline]
    pub(crate) fn of(name: &[u8]) -> Kind {
        let is = |word: &[u8]| name.eq_ignore_ascii_case(word);
        match name.len() {
            4 if is(b"ping") => Kind::Ping,
            4 if is(b"exec") => Kind::Exec,
            5 if is(b"multi") => Kind::Multi,
            8 if is(b"replconf") => Kind::Replconf,
            _ => Kind::Other,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::World;

    #[test]
    fn transaction_above_one_gibibyte_is_collected() {
        const EXEC: &[u8] = b"*1\r\n$4\r\nEXEC\r\n";
        const COLLECTED: usize = 1 << 30;
        // Zeroed pages that are never accessed take neither memory nor time.
        let mut bytes = vec![0; COLLECTED + EXEC.len()];
        bytes.truncate(COLLECTED);
        let mut applier = Applier::new(true, World::new().now);
        applier.open = Some(Transaction { bytes, failure: None });
        let length = applier.collect(Kind::Exec, EXEC, None).map(|whole| whole.bytes.len());
        assert_eq!(length, Some(COLLECTED + EXEC.len()));
    }
}

//! Runs the commands of a log: that of the primary, or of the append-only file.
//!
//! An entry that fails is not appended to this node's log, and so is never acknowledged (rule E1).

use super::{Prepared, Run, WINDOW};
use crate::command::Command;
use crate::error::Error;
use crate::group::NotePlace;
use crate::input::Stopwatch;
use crate::log::apply::{Applier, ApplyError, BATCH, Kind, LIMITS, Transaction, optional_effect};
use crate::log::failure::Failure;
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use crate::table::CommandIndex;
use std::ops::Range;
use tanist_commands::parse_int;
use tanist_replication::ReadNotice;
use tanist_resp::{Args, Batch};
use tanist_types::{LogPos, Now};

impl Node {
    /// Applies a batch of commands, and appends those that were applied to the log, also if a later one fails.
    pub(crate) fn apply_batch(
        &mut self,
        applier: &mut Applier,
        batch: &Batch,
        buf: &[u8],
        now: Now,
        outs: &mut Outputs,
    ) -> Result<(), ApplyError> {
        let mut scratch = std::mem::take(&mut applier.scratch);
        let watch = self.event_watch(now);
        let (began, mut run) = (watch.read(), Run::new(now, &mut scratch, outs, &watch));
        let mut applied = 0..0;
        applier.record_checkpoint(&mut self.log);
        let result = self.apply_commands(applier, batch, buf, &mut run, &mut applied);
        if !self.log.is_replaying {
            self.update_fast_cost(&run, watch.read().since(began));
        }
        applier.record(&mut self.log, &buf[applied]);
        scratch.clear();
        scratch.shrink_to(crate::log::effects::KEPT_CAPACITY);
        applier.scratch = scratch;
        result
    }

    /// Applies the commands of a batch. `applied` is the range of applied bytes that are not in the log yet: commands
    /// outside of transactions are appended together, because nothing reads the log between them.
    fn apply_commands(
        &mut self,
        applier: &mut Applier,
        batch: &Batch,
        buf: &[u8],
        run: &mut Run<'_>,
        applied: &mut Range<usize>,
    ) -> Result<(), ApplyError> {
        let mut window = [Prepared::default(); WINDOW];
        for from in (0..batch.len()).step_by(WINDOW) {
            let window = &mut window[..WINDOW.min(batch.len() - from)];
            self.prepare(window, &applier.session, batch, buf, from);
            for (i, prepared) in (from..).zip(window) {
                let (args, range) = (batch.args(i, buf), batch.byte_range(i));
                let kind = Kind::of(args.at(0));
                if kind == Kind::Replconf
                    && let Some(notice) = ReadNotice::parse(args)
                {
                    applier.record(&mut self.log, &buf[std::mem::replace(applied, range.end..range.end)]);
                    self.handle_read_notice(notice, run.outs);
                    continue;
                }
                if applier.collects(kind) {
                    applier.record(&mut self.log, &buf[std::mem::take(applied)]);
                    let failure = self.certain_failure(applier, kind, args, *prepared);
                    if let Some(transaction) = applier.collect(kind, &buf[range.clone()], failure) {
                        self.apply_transaction(applier, &transaction, run)?;
                        applier.record(&mut self.log, &transaction.bytes);
                    }
                    *applied = range.end..range.end;
                    continue;
                }
                self.apply_one(applier, kind, args, *prepared, run)?;
                applied.end = range.end;
                if let Some(note) = applier.note(kind, args) {
                    let end = LogPos(self.log.end().0 + applied.len() as u64);
                    let place = NotePlace::Entry { start: LogPos(end.0 - range.len() as u64), end };
                    self.apply_note(note, place, run.now, run.outs);
                }
            }
        }
        Ok(())
    }

    /// Applies a whole transaction. If it fails, the log keeps the database that was selected before it.
    fn apply_transaction(
        &mut self,
        applier: &mut Applier,
        transaction: &Transaction,
        run: &mut Run<'_>,
    ) -> Result<(), ApplyError> {
        if let Some(failure) = &transaction.failure {
            self.stats.unexpected_errors += 1;
            return Err(ApplyError::new(failure));
        }
        let (selected, changes) = (self.log.selected, self.stats.dirty_since_save);
        self.apply_queued(applier, &transaction.bytes, run).map_err(|error| {
            self.log.selected = selected;
            error.after_changes(self.stats.dirty_since_save != changes)
        })
    }

    fn apply_queued(
        &mut self,
        applier: &mut Applier,
        mut rest: &[u8],
        run: &mut Run<'_>,
    ) -> Result<(), ApplyError> {
        let mut batch = Batch::new();
        while !rest.is_empty() {
            let progress = batch.parse(rest, &LIMITS, BATCH).ok().filter(|progress| progress.consumed > 0);
            let progress = progress.ok_or_else(|| ApplyError::new("a transaction is invalid"))?;
            for i in 0..batch.len() {
                let args = batch.args(i, rest);
                let kind = Kind::of(args.at(0));
                if let Some(note) = applier.note(kind, args) {
                    self.apply_note(note, NotePlace::WithData, run.now, run.outs);
                } else if !matches!(kind, Kind::Multi | Kind::Exec) {
                    let prepared = self.prepare_one(args);
                    self.apply_one(applier, kind, args, prepared, run)?;
                }
            }
            rest = &rest[progress.consumed..];
        }
        Ok(())
    }

    /// Runs a logged command, without the checks for clients and without a reply.
    #[inline]
    fn apply_one(
        &mut self,
        applier: &mut Applier,
        kind: Kind,
        args: Args<'_, '_>,
        prepared: Prepared,
        run: &mut Run<'_>,
    ) -> Result<(), ApplyError> {
        if !applier.must_run(kind, args) {
            return Ok(());
        }
        let (args, prepared) = optional_effect(&self.table, args)
            .map_or((args, prepared), |inner| (inner, self.prepare_one(inner)));
        let (index, command) = match self.resolve_logged(applier, args, prepared) {
            Ok(found) => found,
            Err(failure) => return self.handle_failure(applier, &failure, run.outs),
        };
        let changes = self.stats.dirty_since_save;
        run.out.clear();
        applier.session.last_command = Some(command);
        self.call(run, &mut applier.session, args, index, command, prepared.hash, true);
        if self.log.is_replaying && self.data.has_garbage() {
            // No client waits, and a file can remove many times the data that fits into memory.
            drop(self.data.take_garbage());
        }
        if let [b'-', error @ ..] = run.out.as_slice() {
            let failure = Failure::new(Some(command), &String::from_utf8_lossy(error));
            self.handle_failure(applier, &failure, run.outs)
                .map_err(|error| error.after_changes(self.stats.dirty_since_save != changes))?;
        }
        applier.record_selected(&mut self.log);
        Ok(())
    }

    /// Looks up a logged command and checks its arguments. Effects have the original names, so these find
    /// a renamed command too.
    #[inline]
    fn resolve_logged(
        &self,
        applier: &Applier,
        args: Args<'_, '_>,
        prepared: Prepared,
    ) -> Result<(CommandIndex, &'static Command), Failure> {
        let (index, command) =
            self.resolve_in_log(args, prepared.index).map_err(|error| Failure::new(None, error.text()))?;
        let failure = |error: Error| Failure::new(Some(command), error.text());
        if !command.accepts(args.len()) {
            return Err(failure(Error::arity(command.full_name)));
        }
        if applier.is_foreign {
            tanist_commands::foreign::check_document(command, args, &self.data, applier.session.db)
                .map_err(failure)?;
        }
        Ok((index, command))
    }

    /// Returns how a command of a transaction will fail, if that can be determined without running it.
    fn certain_failure(
        &self,
        applier: &Applier,
        kind: Kind,
        args: Args<'_, '_>,
        prepared: Prepared,
    ) -> Option<Failure> {
        if kind != Kind::Other || optional_effect(&self.table, args).is_some() {
            return None;
        }
        let exists = |db: i64| (0..i64::from(self.data.databases())).contains(&db);
        match self.resolve_logged(applier, args, prepared) {
            Ok((_, command)) if command.full_name == "select" && !parse_int(args.at(1)).is_ok_and(exists) => {
                Some(Failure::new(Some(command), Error::DB_OUT_OF_RANGE.text()))
            }
            found => found.err(),
        }
    }

    /// Counts a failed command. Returns an error unless the log continues after it.
    #[cold]
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn handle_failure(
        &mut self,
        applier: &Applier,
        failure: &Failure,
        outs: &mut Outputs,
    ) -> Result<(), ApplyError> {
        self.stats.unexpected_errors += 1;
        if !applier.tolerance.allows(failure) {
            return Err(ApplyError::new(failure));
        }
        self.repl.election.note_unlogged_change();
        let source = if self.log.is_replaying { "append-only file" } else { "primary's log" };
        outs.log(
            LogLevel::Warning,
            format!("== CRITICAL == The {source} continues after an error: {failure}"),
        );
        Ok(())
    }
}

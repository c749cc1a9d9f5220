//! Runs the commands of a log: that of the primary, or of the append-only file.

use super::{Prepared, Run, Stopped, WINDOW};
use crate::log::apply::{Applier, ApplyError, BATCH, Kind, LIMITS};
use crate::node::Node;
use crate::output::Outputs;
use std::ops::Range;
use tanist_replication::{Marker, MembersEntry, Roster};
use tanist_resp::{Args, Batch};
use tanist_types::Now;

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
        let stopped = Stopped(now.mono);
        let mut run = Run::new(now, &mut scratch, outs, &stopped);
        let mut applied = 0..0;
        let result = self.apply_commands(applier, batch, buf, now, &mut run, &mut applied);
        applier.record(&mut self.log, &buf[applied]);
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
        now: Now,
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
                if applier.collects(kind) {
                    applier.record(&mut self.log, &buf[std::mem::take(applied)]);
                    if let Some(transaction) = applier.collect(kind, &buf[range.clone()])? {
                        self.apply_transaction(applier, &transaction, now, run)?;
                        applier.record(&mut self.log, &transaction);
                    }
                    *applied = range.end..range.end;
                    continue;
                }
                self.apply_one(applier, kind, args, *prepared, now, run)?;
                applied.end = range.end;
                let Some(note) = applier.note(kind, args) else { continue };
                if let Some(entry) = MembersEntry::parse(note) {
                    self.log.lineage.set_members(entry.0);
                    self.repl.note_members(&self.log);
                    if !self.log.is_replaying {
                        self.adopt_group_setting();
                    }
                } else if let Some(roster) = Roster::parse_entry(note) {
                    // The state file has a newer one than the beginning of the append-only file.
                    if !self.log.is_replaying {
                        self.repl.election.adopt_roster(roster);
                    }
                } else if let Some(marker) = Marker::parse(note) {
                    applier.record(&mut self.log, &buf[applied.clone()]);
                    *applied = range.end..range.end;
                    if self.log.begin_history(marker, range.len(), run.outs) {
                        // R1: replicas accept the new epoch when they reconnect, before they acknowledge anything of it.
                        self.repl.close_replicas(run.outs);
                    }
                }
            }
        }
        Ok(())
    }

    fn apply_transaction(
        &mut self,
        applier: &mut Applier,
        transaction: &[u8],
        now: Now,
        run: &mut Run<'_>,
    ) -> Result<(), ApplyError> {
        let mut batch = Batch::new();
        let mut at = 0;
        while at < transaction.len() {
            let rest = &transaction[at..];
            let progress = batch.parse(rest, &LIMITS, BATCH).map_err(|_| ApplyError::InvalidTransaction)?;
            if progress.consumed == 0 {
                return Err(ApplyError::InvalidTransaction);
            }
            for i in 0..batch.len() {
                let args = batch.args(i, rest);
                let kind = Kind::of(args.at(0));
                if !matches!(kind, Kind::Multi | Kind::Exec) {
                    let prepared = self.prepare_one(args);
                    self.apply_one(applier, kind, args, prepared, now, run)?;
                }
            }
            at += progress.consumed;
        }
        Ok(())
    }

    #[inline]
    fn apply_one(
        &mut self,
        applier: &mut Applier,
        kind: Kind,
        args: Args<'_, '_>,
        prepared: Prepared,
        now: Now,
        run: &mut Run<'_>,
    ) -> Result<(), ApplyError> {
        if !applier.must_run(kind, args) {
            return Ok(());
        }
        let db = applier.session.db;
        self.apply(run, &mut applier.session, args, prepared, now)
            .map_err(|e| ApplyError::Unsupported(e.to_string()))?;
        applier.record_selected(&mut self.log, db);
        Ok(())
    }
}

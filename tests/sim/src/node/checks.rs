//! Checks the files of a node against its data.

use super::{CheckedFiles, NodeProcess};
use crate::host::Ctx;
use crate::invariants::files::Checked;
use crate::invariants::set_aside::OldData;
use crate::volume::ROOTS;

impl NodeProcess {
    /// W35, for a node with persistence whose disk has never been full.
    pub(super) fn check_set_aside(&mut self, ctx: &mut Ctx<'_>) {
        let (config, before) = (self.node.config(), self.old_data.take());
        let is_persistent = config.appendonly || !config.save.is_empty();
        if is_persistent && self.keeps_registers && !self.shared.calls.was_full.get() {
            self.old_data = OldData::check(before, &self.node, self.primary.map(|(attempt, _)| attempt), ctx);
        }
    }

    /// Records the data at the end of the log.
    pub(super) fn record_data(&mut self, ctx: &mut Ctx<'_>) {
        if let Some(history) = &mut ctx.watch.data {
            history.record(ctx.world, self.node.node_status().log_end.pos, || self.node.digest());
        }
        if let Some(files) = &mut ctx.watch.files {
            files.record(&self.node);
        }
        if self.follows_dir && self.node.durable_end().is_some() {
            ctx.disk.is_moved = self.node.config().dir != ROOTS[0];
        }
    }

    /// W27, if the files have changed or more of them counts as durable.
    pub(super) fn check_files(&mut self, ctx: &mut Ctx<'_>) {
        let Some(files) = &ctx.watch.files else { return };
        let volume = ctx.disk.volume.borrow();
        let snapshot = volume.file(&format!("{}/dump.rdb", self.node.config().dir));
        let now = CheckedFiles {
            changes: self.shared.calls.changes.get(),
            durable: self.node.durable_end(),
            snapshot: snapshot.map(|file| file.borrow().created),
        };
        let before = std::mem::replace(&mut self.checked, now);
        let mut result = Ok(());
        if now != before {
            let left = volume.after_power_failure(ctx.rng);
            result = files.check(&self.node, left, Checked::AppendOnlyFile, ctx.now, ctx.rng);
        }
        if now.snapshot != before.snapshot && result.is_ok() {
            let mut copy = crate::volume::Volume::default();
            copy.copy_from(&volume, |path| path.ends_with("/dump.rdb"));
            result = files.check(&self.node, copy, Checked::Snapshot, ctx.now, ctx.rng);
        }
        let me = ctx.me;
        ctx.watch.fail_on_error(
            result.map_err(|why| format!("W27: after a power failure the files of {me} {why}")),
        );
    }
}

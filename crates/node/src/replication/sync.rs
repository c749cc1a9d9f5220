//! Full resync from a primary, and what happens to the old data (`repl-diskless-load`).
//!
//! - `swapdb`: the new data is loaded next to the old data, which stays readable until the swap.
//! - `flush-before-load`: the old data is deleted first.
//! - `disabled`: the snapshot is received into a temporary file and checked. Then the old data is deleted and the file
//!   loaded. This needs memory for one data set only, and a broken connection does no harm.
//! - `on-empty-db`: as `swapdb` if there is no data, otherwise as `disabled`.
//!
//! A difference is always loaded as with `swapdb`.
//!
//! Before data is deleted, the state file records that this node has no vote without it (R5), and the writes that
//! the primary lacks are set aside (R10).

use super::{HeldBy, Repl, Upstream};
use crate::log::Log;
use crate::output::{LogLevel, Output, Outputs};
use crate::set_aside::SourceLog;
use crate::snapshot::{Loaded, Loader};
use tanist_config::choice::DisklessLoad;
use tanist_replication::{AttachKind, Lineage, LinkFault, PrimaryState};
use tanist_types::{Epoch, LogPos, Mono, Now, ReplId};

/// Number of bytes waiting for the file at which reading from the primary stops.
const MAX_WAITING: usize = 1 << 20;
/// Number of bytes loaded from the file at a time, between other commands.
const READ_SIZE: u64 = 64 << 10;

/// The source code of function libraries.
type LibraryCodes = Vec<Vec<u8>>;

/// A snapshot being received.
#[derive(Debug)]
pub(crate) struct FullSync {
    loader: Box<Loader>,
    extent: Extent,
    id: ReplId,
    pos: LogPos,
    /// Its size, if the primary sent it.
    pub(crate) size: Option<u64>,
    pub(crate) received: u64,
    pub(crate) last_byte: Mono,
    old: OldData,
    file: Option<SyncFile>,
}

/// What a snapshot replaces.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Extent {
    AllData,
    /// The keys that it lists.
    Difference,
}

/// State of the old data during a full resync.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum OldData {
    /// It stays readable until the new data is complete.
    Keep,
    /// The new data is received. The old data stays readable until its writes that the primary lacks are in a file.
    SettingAside,
    /// It is deleted as soon as it is durable that this node has no vote without it (R5).
    FlushPending,
    /// As `FlushPending`, and durable: it is deleted when the suspended script has ended.
    InUse,
    /// It is deleted: there is nothing to read.
    Flushed,
}

/// Where the new data of a full resync is loaded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LoadPlan {
    /// Next to the old data.
    Beside,
    /// After the old data was deleted.
    FlushFirst,
    /// As `FlushFirst`, from a temporary file.
    FromFile,
}

impl LoadPlan {
    /// Follows `repl-diskless-load`.
    pub(crate) fn new(config: DisklessLoad, has_data: bool) -> LoadPlan {
        match config {
            DisklessLoad::SwapDb => LoadPlan::Beside,
            DisklessLoad::FlushBeforeLoad | DisklessLoad::FlushDb => LoadPlan::FlushFirst,
            DisklessLoad::Disabled => LoadPlan::FromFile,
            DisklessLoad::OnEmptyDb if has_data => LoadPlan::FromFile,
            DisklessLoad::OnEmptyDb => LoadPlan::Beside,
        }
    }
}

/// A full resync that the primary has announced.
#[derive(Debug)]
pub(crate) struct SyncStart {
    pub(crate) id: ReplId,
    pub(crate) pos: LogPos,
    pub(crate) primary: Option<PrimaryState>,
    pub(crate) plan: LoadPlan,
    pub(crate) extent: Extent,
}

/// The complete data of a full resync.
#[derive(Debug)]
pub(crate) struct Dataset {
    pub(crate) loaded: Loaded,
    pub(crate) lineage: Lineage,
    /// The end of the log that the data contains.
    pub(crate) pos: LogPos,
}

/// The temporary file for a received snapshot.
#[derive(Debug)]
struct SyncFile {
    /// Identifies it.
    number: u64,
    stage: Stage,
    /// Received, but not passed to the shell yet.
    waiting: Vec<u8>,
    written: u64,
    /// [`READ_SIZE`], except in the simulator.
    read_size: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    /// Bytes are received; the shell is writing `writing` of them.
    Receive { writing: usize, complete: bool },
    /// The file is complete: the old data is to be deleted.
    Drop,
    /// The file is being loaded, and read up to `at`.
    Load { at: u64 },
}

impl FullSync {
    /// Returns whether the new data is loaded next to the old data.
    pub(crate) fn is_beside(&self) -> bool {
        self.file.is_none() && self.old != OldData::Flushed
    }

    /// Whether the old data is deleted, so that there is nothing to read.
    pub(crate) fn is_flushed(&self) -> bool {
        self.old == OldData::Flushed
    }

    /// The data received so far.
    pub(crate) fn loader(&self) -> &Loader {
        &self.loader
    }

    /// Returns the lineage of the new data. Snapshots of other servers have no epochs: their data belongs to epoch zero.
    fn lineage(&self) -> Lineage {
        let lineage: Option<Lineage> = self.loader.lineage().and_then(|text| text.parse().ok());
        lineage
            .filter(|l| l.current().id == self.id && l.current().start <= self.pos)
            .unwrap_or_else(|| Lineage::new(self.id, Epoch::ZERO, self.pos))
    }

    /// Records the size of the snapshot.
    pub(crate) fn note_size(&mut self, size: Option<u64>) {
        self.size = size;
        self.loader.progress.total = size;
    }
}

impl SyncFile {
    /// Passes waiting bytes to the shell when it has written the previous ones. One piece at a time bounds the memory.
    fn write_next(&mut self, outs: &mut Outputs) {
        if let Stage::Receive { writing: writing @ 0, .. } = &mut self.stage
            && !self.waiting.is_empty()
        {
            *writing = self.waiting.len();
            outs.push(Output::SpillWrite { file: self.number, bytes: std::mem::take(&mut self.waiting) });
        }
    }

    /// Requests the next piece.
    fn read_next(&mut self, outs: &mut Outputs) {
        if let Stage::Load { at } = self.stage {
            let len = self.read_size.min(self.written - at) as usize;
            outs.push(Output::SpillRead { file: self.number, at, len });
        }
    }
}

impl Upstream {
    /// Discards the snapshot being received, because its connection ends.
    pub(crate) fn end_sync(&mut self, outs: &mut Outputs) {
        if let Some(file) = self.replace_sync(None).and_then(|sync| sync.file) {
            outs.push(Output::SpillEnd { file: file.number });
        }
    }

    /// Handles received bytes of the snapshot.
    pub(crate) fn receive_snapshot(
        &mut self,
        bytes: &[u8],
        now: Now,
        outs: &mut Outputs,
    ) -> Result<(), LinkFault> {
        let sync = self.sync_mut().ok_or(UNEXPECTED)?;
        sync.received += bytes.len() as u64;
        sync.last_byte = now.mono;
        sync.loader.feed(bytes, now.wall()).map_err(|e| LinkFault::Snapshot(e.to_string()))?;
        if let Some(file) = &mut sync.file {
            file.waiting.extend_from_slice(bytes);
            file.write_next(outs);
            let hold = file.waiting.len() >= MAX_WAITING;
            self.set_held(HeldBy::File, hold, now, outs);
        }
        Ok(())
    }

    /// Handles the end of the snapshot. If it is in a file, that was checked by `loader`, and `next` will load it. Returns
    /// the log of the primary, and for a file the code of its libraries.
    pub(crate) fn end_snapshot(
        &mut self,
        next: Loader,
        now: Now,
        outs: &mut Outputs,
    ) -> Result<(SourceLog, Option<LibraryCodes>), LinkFault> {
        let address = self.address.clone();
        let sync = self.sync_mut().ok_or(UNEXPECTED)?;
        let source = SourceLog {
            address,
            lineage: sync.lineage(),
            end: sync.pos,
            consistency: sync.loader.consistency(),
        };
        let Some(file) = &mut sync.file else { return Ok((source, None)) };
        if let Stage::Receive { complete, .. } = &mut file.stage {
            *complete = true;
        }
        let mut loader = next;
        loader.progress.total = sync.size;
        let checked = std::mem::replace(&mut *sync.loader, loader);
        let checked = checked.finish().map_err(|e| LinkFault::Snapshot(e.to_string()))?;
        // The log after it belongs to the new data.
        self.set_held(HeldBy::File, true, now, outs);
        Ok((source, Some(checked.functions)))
    }

    /// Keeps the old data until [`Upstream::release_old_data`].
    pub(crate) fn await_set_aside(&mut self, now: Now, outs: &mut Outputs) {
        if let Some(sync) = self.sync_mut() {
            sync.old = OldData::SettingAside;
        }
        self.set_held(HeldBy::File, true, now, outs);
    }

    /// Allows the deletion of the old data. Returns where the new data is loaded.
    pub(crate) fn release_old_data(&mut self) -> Result<LoadPlan, LinkFault> {
        let sync = self.sync_mut().ok_or(UNEXPECTED)?;
        if sync.old == OldData::SettingAside {
            sync.old = OldData::Keep;
        }
        Ok(if sync.file.is_some() { LoadPlan::FromFile } else { LoadPlan::Beside })
    }

    /// Handles that the shell has written a piece of the snapshot to the file.
    pub(crate) fn piece_written(&mut self, now: Now, outs: &mut Outputs) -> Result<(), LinkFault> {
        let sync = self.sync_mut().ok_or(UNEXPECTED)?;
        if let Some(file) = &mut sync.file
            && let Stage::Receive { writing, complete } = &mut file.stage
        {
            file.written += std::mem::take(writing) as u64;
            let complete = *complete;
            file.write_next(outs);
            self.set_held(HeldBy::File, complete, now, outs);
        }
        Ok(())
    }

    /// Loads a piece of the file. Returns whether the new data is complete.
    pub(crate) fn load_piece(
        &mut self,
        bytes: &[u8],
        now: Now,
        outs: &mut Outputs,
    ) -> Result<bool, LinkFault> {
        let sync = self.sync_mut().ok_or(UNEXPECTED)?;
        sync.loader.feed(bytes, now.wall()).map_err(|e| LinkFault::Snapshot(e.to_string()))?;
        let Some(file) = &mut sync.file else { return Ok(false) };
        if let Stage::Load { at } = &mut file.stage {
            *at += bytes.len() as u64;
            if *at < file.written {
                file.read_next(outs);
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Begins to delete the old data, if that is due. While a suspended script uses the data, this waits. Returns whether
    /// to delete it now.
    pub(crate) fn begin_flush(&mut self, in_use: bool, outs: &mut Outputs) -> bool {
        let Some(sync) = self.sync_mut() else { return false };
        if !matches!(sync.old, OldData::FlushPending | OldData::InUse) {
            return false;
        }
        if in_use {
            sync.old = OldData::InUse;
            return false;
        }
        sync.old = OldData::Flushed;
        outs.log(LogLevel::Notice, "Deleting the old data before the primary's snapshot is loaded.");
        if let Some(file) = &mut sync.file {
            file.stage = Stage::Load { at: 0 };
            file.read_next(outs);
        }
        true
    }

    /// Takes the complete new data.
    pub(crate) fn take_dataset(&mut self, now: Now, outs: &mut Outputs) -> Result<Dataset, LinkFault> {
        let sync = self.replace_sync(None).ok_or(UNEXPECTED)?;
        let (lineage, FullSync { loader, pos, file, extent, .. }) = (sync.lineage(), sync);
        self.set_held(HeldBy::File, false, now, outs);
        if let Some(file) = file {
            outs.push(Output::SpillEnd { file: file.number });
        }
        let loaded = loader.finish().map_err(|e| LinkFault::Snapshot(e.to_string()))?;
        if loaded.difference.is_some() != (extent == Extent::Difference) {
            return Err(LinkFault::Protocol("another kind of snapshot than it has announced"));
        }
        loaded.warn_of_version(outs);
        Ok(Dataset { loaded, lineage, pos })
    }
}

impl Repl {
    /// Starts a full resync that the primary has announced. `loader` takes the new data.
    pub(crate) fn begin_sync(
        &mut self,
        up: &mut Upstream,
        log: &Log,
        from: SyncStart,
        loader: Loader,
        now: Now,
        outs: &mut Outputs,
    ) -> Result<(), LinkFault> {
        let SyncStart { id, pos, primary, plan, extent } = from;
        let (kind, old) = match plan {
            LoadPlan::Beside | LoadPlan::FromFile => (AttachKind::LoadAside, OldData::Keep),
            LoadPlan::FlushFirst => (AttachKind::FlushFirst, OldData::FlushPending),
        };
        self.attach(up, log, primary, kind)?;
        let what = match extent == Extent::Difference {
            true => "lacks the last writes of this node, and sends the keys that differ instead of all data",
            false => "sends all its data (full resync)",
        };
        outs.log(LogLevel::Notice, format!("The primary {} {what}", up.address));
        let in_file = plan == LoadPlan::FromFile;
        let loader = Box::new(if in_file { loader.checking_only() } else { loader });
        let file = in_file.then(|| SyncFile {
            number: self.numbers.next_file(),
            stage: Stage::Receive { writing: 0, complete: false },
            waiting: Vec::new(),
            written: 0,
            read_size: READ_SIZE / self.replicas.scale as u64,
        });
        up.replace_sync(Some(FullSync {
            loader,
            extent,
            id,
            pos,
            size: None,
            received: 0,
            last_byte: now.mono,
            old,
            file,
        }));
        Ok(())
    }

    /// Gives up the vote once the file is complete. The old data is deleted when that is durable.
    pub(crate) fn flush_when_written(&mut self, up: &mut Upstream, log: &Log) -> Result<(), LinkFault> {
        let sync = up.sync_mut().ok_or(UNEXPECTED)?;
        let Some(file) = sync.file.as_mut().filter(|_| sync.old != OldData::SettingAside) else {
            return Ok(());
        };
        if file.stage != (Stage::Receive { writing: 0, complete: true }) || !file.waiting.is_empty() {
            return Ok(());
        }
        file.stage = Stage::Drop;
        sync.old = OldData::FlushPending;
        self.attach(up, log, up.primary_state(), AttachKind::FlushFirst)
    }

    /// Returns whether the temporary file `number` is that of the snapshot being received.
    pub(crate) fn is_sync_file(&self, number: u64) -> bool {
        let sync = self.role.upstream().and_then(Upstream::sync);
        sync.and_then(|sync| sync.file.as_ref()).is_some_and(|file| file.number == number)
    }

    /// Returns whether a snapshot was received completely, and replaces the old data even if the primary fails.
    pub(crate) fn loads_received_file(&self) -> bool {
        let file = self.role.upstream().and_then(Upstream::sync).and_then(|sync| sync.file.as_ref());
        file.is_some_and(|file| !matches!(file.stage, Stage::Receive { complete: false, .. }))
            && !self.awaits_set_aside()
    }

    /// Returns whether a full resync waits until old data is set aside. No election waits for that.
    pub(crate) fn awaits_set_aside(&self) -> bool {
        self.role.upstream().and_then(Upstream::sync).is_some_and(|sync| sync.old == OldData::SettingAside)
    }

    /// Returns whether old data is to be deleted as soon as the suspended script has ended.
    pub(crate) fn waits_for_script(&self) -> bool {
        let sync = self.role.upstream().and_then(Upstream::sync);
        sync.is_some_and(|sync| sync.old == OldData::InUse)
    }

    /// Returns whether there is no data until the snapshot being received is complete.
    pub(crate) fn is_flushed_for_load(&self) -> bool {
        self.role.upstream().and_then(Upstream::sync).is_some_and(FullSync::is_flushed)
    }

    /// Called before the link ends. If the old data is deleted and the new data incomplete, no data is served until a
    /// resync is complete or this node is promoted.
    pub(crate) fn note_interrupted_load(&mut self) {
        if self.is_flushed_for_load() {
            self.copy.freshness.withhold();
        }
    }

    /// Returns whether only a write of the state file delays the deletion of the old data.
    pub(crate) fn waits_to_flush(&self) -> bool {
        let sync = self.role.upstream().and_then(Upstream::sync);
        sync.is_some_and(|sync| sync.old == OldData::FlushPending && sync.file.is_some())
    }
}

const UNEXPECTED: LinkFault = LinkFault::Protocol("an unexpected snapshot");

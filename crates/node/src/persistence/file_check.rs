//! Checks files without serving them.

use crate::error::Error;
use crate::node::Node;
use crate::output::{Output, Outputs};
use crate::snapshot::{Census, LoadError, Loader, SnapshotPoint, Statistics};
use tanist_replication::{Lineage, PersistentState};
use tanist_resp::Args;
use tanist_types::{LogPos, Now};

impl Node {
    /// Starts to check a snapshot file. Its bytes are passed to [`Node::check_bytes`].
    pub fn check_begin(&mut self, now: Now) {
        self.loading = Some(self.loader(false, now.wall()).counting(Census::default()));
    }

    /// Like [`Node::check_begin`]; the result also has [`Census::statistics`].
    pub fn measure_begin(&mut self, now: Now) {
        let census = Census { statistics: Some(Statistics::at(now.wall())), ..Census::default() };
        self.loading = Some(self.loader(false, now.wall()).counting(census));
    }

    /// Like [`Node::check_begin`]; [`Node::listed_commands`] returns the contents.
    pub fn list_begin(&mut self, now: Now) {
        self.loading = Some(self.loader(false, now.wall()).listing());
    }

    /// Returns the commands that create what [`Node::check_bytes`] has read since the last call.
    pub fn listed_commands(&mut self) -> Vec<u8> {
        self.loading.as_mut().map(Loader::take_commands).unwrap_or_default()
    }

    /// Reads the next bytes of the file. Returns whether the snapshot is complete; other data may follow it.
    ///
    /// # Errors
    /// If the snapshot is invalid.
    pub fn check_bytes(&mut self, now: Now, bytes: &[u8]) -> Result<bool, LoadError> {
        self.loading.as_mut().map_or(Ok(true), |loader| loader.feed(bytes, now.wall()))
    }

    /// Returns the contents at the end of the snapshot.
    ///
    /// # Errors
    /// If the file is incomplete, or its functions cannot be loaded.
    pub fn check_end(&mut self) -> Result<Census, LoadError> {
        let Some(loader) = self.loading.take() else { return Ok(Census::default()) };
        let (version, bytes) = loader.format();
        let mut loaded = loader.finish()?;
        let mut outs = Outputs::new();
        self.replace_libraries(&loaded.functions, &mut outs).map_err(LoadError::Functions)?;
        outs.drain().for_each(drop::<Output>);
        let mut census = loaded.census.take().unwrap_or_default();
        loaded.slots.ledger.iter().for_each(|text| census.coverage.note_entry(text));
        loaded.slots.covered.iter().for_each(|text| census.coverage.note_covered(text));
        let libraries = loaded.functions.len();
        let members = loaded.lineage.and_then(|text| text.parse::<Lineage>().ok()?.members().cloned());
        Ok(Census { members, version, libraries, log: loaded.log, empty: loaded.empty, bytes, ..*census })
    }

    /// Compares a snapshot with this lineage and position with the node's log.
    #[must_use]
    pub fn locate_snapshot(&self, lineage: &str, position: LogPos) -> SnapshotPoint {
        let end = self.log.end();
        let is_prefix = lineage.parse().is_ok_and(|other| self.log.lineage.continues(&other, position, end));
        match (is_prefix, position == end) {
            (true, true) if !self.repl.election.has_unlogged_changes() => SnapshotPoint::End,
            (true, true) => SnapshotPoint::Unrelated,
            (true, false) => SnapshotPoint::Earlier,
            (false, true) if self.data.total_keys() > 0 || !self.library_codes().is_empty() => {
                SnapshotPoint::SameLength
            }
            (false, _) => SnapshotPoint::Unrelated,
        }
    }

    /// Returns the state that belongs in the state file.
    #[must_use]
    pub fn persistent_state(&self) -> &PersistentState {
        self.repl.election.durable()
    }

    /// Returns the checksums that the state file has for the node's own snapshot file, if it has a record of that.
    #[must_use]
    pub fn saved_snapshots(&self) -> Option<&[u64]> {
        self.repl.election.durable().files.snapshots.checksums()
    }

    /// Returns the checksums of the snapshots that count more than an older append-only file of another server: those
    /// that this node has saved, unless `tanist restore` has chosen the files to load.
    #[must_use]
    pub fn preferred_snapshots(&self) -> Option<&[u64]> {
        self.saved_snapshots().filter(|_| !self.repl.election.durable().facts().has_restore_request)
    }

    /// Checks the name and the number of arguments of a logged command.
    ///
    /// # Errors
    /// If this node could not apply it.
    pub fn check_command(&self, args: Args<'_, '_>) -> Result<(), Error> {
        let index = self.table.find(args.at(0)).or_else(|| self.table.find_logged(args.at(0), true));
        let (_, command) = self.resolve_in_log(args, index)?;
        if command.accepts(args.len()) {
            tanist_commands::foreign::check_filter(command, args)
        } else {
            Err(Error::arity(command.full_name))
        }
    }
}

//! Checks files of other servers without serving them.

use crate::error::Error;
use crate::node::Node;
use crate::output::{Output, Outputs};
use crate::snapshot::{Census, LoadError, Statistics};
use tanist_replication::Lineage;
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
        let census = loaded.census.take().unwrap_or_default();
        let libraries = loaded.functions.len();
        Ok(Census { version, libraries, log: loaded.log, empty: loaded.empty, bytes, ..*census })
    }

    /// Returns the end of this node's log, and whether it shares a replication id with the lineage of a snapshot.
    #[must_use]
    pub fn compare_log(&self, lineage: Option<&str>) -> (LogPos, bool) {
        let is_known = |id| self.log.lineage.segments().iter().any(|own| own.id == id);
        let other = lineage.and_then(|text| text.parse::<Lineage>().ok());
        (
            self.log.end(),
            other.is_some_and(|other| other.segments().iter().any(|segment| is_known(segment.id))),
        )
    }

    /// Checks the name and the number of arguments of a logged command.
    ///
    /// # Errors
    /// If this node could not apply it.
    pub fn check_command(&self, args: Args<'_, '_>) -> Result<(), Error> {
        let index = self.table.find(args.at(0)).or_else(|| self.table.find_logged(args.at(0), true));
        let (_, command) = self.resolve(args, index)?;
        if command.accepts(args.len()) { Ok(()) } else { Err(Error::arity(command.full_name)) }
    }
}

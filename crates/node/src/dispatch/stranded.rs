//! Keeps reads away from the changes that wait for a failed disk ([`Stranded`]).

use crate::command::{Command, Flags};
use crate::commit::Stranded;
use crate::error::Error;
use crate::keys;
use crate::log::apply::{LIMITS, optional_effect};
use crate::node::Node;
use tanist_resp::{Args, Batch};
use tanist_types::LogPos;

/// Number of commands of the log that are parsed at a time.
const BATCH: usize = 256;

impl Node {
    /// Updates these changes at the end of a step.
    #[inline]
    pub(crate) fn note_stranded(&mut self) {
        if self.log.file.is_stalled() || self.commit.stranded.is_some() {
            self.commit.stranded = self.find_stranded();
        }
    }

    #[cold]
    fn find_stranded(&mut self) -> Option<Stranded> {
        let durable = self.positions().rule?.stranded_from()?;
        // What clients have seen stays readable. So does all data of a node that had no files when its replies began to wait.
        let seen = self.commit.revealed().or(self.log.file.lacks_base().then(|| self.log.end()));
        let durable = durable.max(seen.unwrap_or(durable));
        let mut stranded = self.commit.stranded.take().unwrap_or_default();
        // A suspended script has counted changes that are not in the log yet.
        let changes = (!self.scripting.is_suspended()).then_some(self.log.changes);
        if let Some(from) = stranded.advance(durable, self.log.end(), changes) {
            self.add_logged_keys(from, &mut stranded);
        }
        Some(stranded)
    }

    fn add_logged_keys(&self, from: LogPos, stranded: &mut Stranded) {
        let (mut entries, mut batch) = (Vec::new(), Batch::new());
        self.log.backlog.read(from, usize::MAX, &mut entries);
        let mut rest = &entries[..];
        while batch.parse(rest, &LIMITS, BATCH).is_ok() && !batch.is_empty() {
            for args in (0..batch.len()).map(|index| batch.args(index, rest)) {
                let args = optional_effect(&self.table, args).unwrap_or(args);
                let index = self.table.find(args.at(0)).or_else(|| self.table.find_logged(args.at(0), true));
                let Ok((_, command)) = self.resolve_in_log(args, index) else {
                    continue;
                };
                if matches!(command.full_name, "flushall" | "flushdb" | "swapdb") {
                    stranded.add_all();
                } else if command.flags.has(Flags::WRITE) {
                    // The keys of a command that has succeeded can be found.
                    let _ = keys::visit(command, args, &mut |key| stranded.add(args.at(key.index)));
                }
            }
            rest = &rest[batch.consumed()..];
        }
    }

    /// Returns the error for a read of a key with such a change.
    pub(super) fn refusal_of_stranded(&self, command: &Command, args: Args<'_, '_>) -> Option<Error> {
        let stranded = self.commit.stranded.as_ref().filter(|_| command.flags.has(Flags::READONLY))?;
        let mut is_stranded = false;
        keys::visit(command, args, &mut |key| is_stranded |= stranded.contains(args.at(key.index)))?;
        is_stranded.then(|| {
            Error::new(
                "MISCONF Errors writing to the AOF file: the last change of this key is not on disk yet",
            )
        })
    }
}

//! What an entry that cannot be applied means for the node (see [`crate::replication::Stalls`]).

use crate::error::Error;
use crate::log::apply::ApplyError;
use crate::log::failure::Tolerance;
use crate::node::Node;
use crate::output::{LogLevel, Output, Outputs};
use tanist_config::choice::PropagationError;
use tanist_replication::LinkFault;
use tanist_types::{Now, ReplId};

impl Node {
    /// Stops the log before an entry that could not be applied. Returns the fault with which the link ends.
    #[cold]
    pub(super) fn stall(&mut self, error: ApplyError, tolerance: Tolerance, outs: &mut Outputs) -> LinkFault {
        let at = self.log.end();
        let consequence = match error.is_partial {
            true => "A part of it was applied, so this node serves no data and has no vote",
            false => "This node acknowledges nothing from there on",
        };
        outs.log(
            LogLevel::Warning,
            format!(
                "== CRITICAL == The entry at offset {at} of the primary's log cannot be applied ({error}). {consequence} \
                 until a full resync succeeds. Give it the version and the settings of the primary."
            ),
        );
        if error.is_partial {
            // A replica that waits for a snapshot would never get one.
            self.repl.replicas.close_all(outs);
        }
        if tolerance == Tolerance::Panic {
            outs.log(LogLevel::Warning, "Exiting, as propagation-error-behavior requires.");
            outs.push(Output::Exit(1));
        }
        let fault = LinkFault::Unsupported(error.to_string());
        self.repl.copy.stalls.begin(at, error);
        fault
    }

    /// Checks that the data may become that of a primary.
    ///
    /// # Errors
    /// If it contains a part of an entry, and no operator has accepted that.
    pub(crate) fn check_whole_entries(&self) -> Result<(), Error> {
        let is_accepted = self.config.propagation_error_behavior == PropagationError::Salvage;
        if self.repl.copy.stalls.has_partial_entry() && !is_accepted {
            Err(Error::PARTIAL_ENTRY)
        } else {
            Ok(())
        }
    }

    /// Ends a stall because this node becomes the primary. A part of an entry is in neither the log nor the files, so
    /// replicas need a full resync then, and the append-only file needs a new base.
    pub(crate) fn end_stall_as_primary(&mut self, now: Now, outs: &mut Outputs) {
        if self.check_whole_entries().is_err() {
            // Commands are refused earlier. This is a restarted primary that has failed to copy its data back.
            outs.log(
                LogLevel::Warning,
                "Exiting: the data contains a part of a transaction, the files do not.",
            );
            return outs.push(Output::Exit(1));
        }
        if self.repl.copy.stalls.has_partial_entry() {
            outs.log(
                LogLevel::Warning,
                "This node becomes the primary with a part of a transaction in its data",
            );
            let id = ReplId::random(&mut self.rng);
            self.repl.rename_history(id, &mut self.log, outs);
            self.restart_file(now, outs);
        }
        self.repl.copy.stalls.end();
    }
}

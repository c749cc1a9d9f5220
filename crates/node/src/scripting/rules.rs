//! Permissions of scripts, which apply in addition to those of the user.

use crate::command::{Command, Flags};
use crate::error::Error;
use tanist_types::HashSlot;

/// Permissions of a running script.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rules {
    /// It must not write, because of its flags or the command that runs it.
    pub(crate) read_only: bool,
    /// Memory was full when it started, so it must not add data.
    pub(crate) out_of_memory: bool,
    /// It has run a write command, and can no longer be stopped.
    pub(crate) wrote: bool,
    /// `EXEC` runs it.
    pub(crate) in_transaction: bool,
    /// It is being debugged. It must not wait for another server, because all other clients wait for it.
    pub(crate) debugged: bool,
    pub(crate) slots: ScriptSlots,
}

/// The slots of this node that a script may use in a cluster.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ScriptSlots {
    /// All: it has no flags, or `allow-cross-slot-keys`.
    Any,
    /// Only that of its declared keys, or else that of the first key that it uses.
    One(Option<HashSlot>),
}

impl ScriptSlots {
    /// Returns whether the script may use a slot.
    pub(crate) fn admit(&mut self, slot: HashSlot) -> bool {
        match self {
            ScriptSlots::Any => true,
            ScriptSlots::One(only) => *only.get_or_insert(slot) == slot,
        }
    }
}

impl Rules {
    /// Whether a command is refused because memory is full. A script that has written something continues, so that its
    /// changes stay complete.
    pub(crate) fn lacks_memory(self, command: &Command) -> bool {
        self.out_of_memory && !self.wrote && command.flags.has(Flags::DENYOOM)
    }

    /// Returns why this script must not run a command.
    pub(crate) fn refusal(self, command: &Command) -> Option<Error> {
        if self.read_only && command.flags.has(Flags::WRITE.and(Flags::MAY_REPLICATE)) {
            return Some(Error::SCRIPT_READ_ONLY);
        }
        (self.debugged && command.name == "migrate")
            .then_some(Error::fixed("ERR MIGRATE is not possible while a script is debugged"))
    }
}

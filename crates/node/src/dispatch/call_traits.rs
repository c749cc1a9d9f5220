//! What a call may do: the flags of its command; of a script or function, the flags of its first line, if
//! any; of `EXEC`, those of all queued commands together.

use crate::clients::session::Session;
use crate::command::{Command, Family, Flags};
use crate::node::Node;
use tanist_resp::Args;
use tanist_scripting::{Flags as ScriptFlags, sha1};

#[derive(Clone, Copy, Debug)]
pub(crate) struct CallTraits {
    /// Flags of the command. For several commands together, a flag in `ALLOWING` is set only if all have it,
    /// the others if any has it.
    flags: Flags,
    /// A script without flags, which may write.
    no_script_flags: bool,
    /// The reply may depend on data whatever the flags are: a script with flags, or `EXEC` after `WATCH`.
    may_read: bool,
    /// It changes users, in a group that replicates them.
    changes_users: bool,
}

/// Flags that allow a command in a certain state of the node.
const ALLOWING: Flags = Flags::STALE.and(Flags::LOADING);

impl CallTraits {
    /// Returns the traits of a command itself.
    pub(crate) fn of(command: &Command) -> CallTraits {
        let no_script_flags = command.family == Family::Scripting && command.flags.has(Flags::MAY_REPLICATE);
        CallTraits { flags: command.flags, no_script_flags, may_read: false, changes_users: false }
    }

    /// Returns the traits of a script or function with these flags. Without `no-writes` it counts as a write.
    fn of_script(command: &Command, declared_flags: ScriptFlags) -> CallTraits {
        const DECLARED: Flags = Flags::WRITE.and(Flags::MAY_REPLICATE).and(Flags::DENYOOM).and(Flags::STALE);
        let (writes, stale) =
            (!declared_flags.has(ScriptFlags::NO_WRITES), declared_flags.has(ScriptFlags::ALLOW_STALE));
        let flags = command
            .flags
            .without(DECLARED)
            .and(Flags::WRITE.when(writes))
            .and(Flags::DENYOOM.when(writes && !declared_flags.has(ScriptFlags::ALLOW_OOM)))
            .and(Flags::STALE.when(stale));
        CallTraits { flags, no_script_flags: false, may_read: true, changes_users: false }
    }

    /// Combines the traits of two commands.
    fn and(self, other: CallTraits) -> CallTraits {
        let refused = ALLOWING.without(self.flags).and(ALLOWING.without(other.flags));
        CallTraits {
            flags: self.flags.and(other.flags).without(refused),
            no_script_flags: self.no_script_flags || other.no_script_flags,
            may_read: self.may_read || other.may_read,
            changes_users: self.changes_users || other.changes_users,
        }
    }

    /// Whether it reads data.
    pub(crate) fn reads(self) -> bool {
        self.flags.has(Flags::READONLY)
    }

    /// Whether it is a write command, or a script with flags that may write.
    pub(crate) fn writes(self) -> bool {
        self.flags.has(Flags::WRITE)
    }

    /// Whether it may change data.
    pub(crate) fn may_write(self) -> bool {
        self.writes() || self.no_script_flags
    }

    /// Whether it may read or change data.
    pub(crate) fn uses_data(self) -> bool {
        self.reads() || self.may_write() || self.may_read
    }

    /// Whether it changes users, in a group that replicates them.
    pub(crate) fn changes_users(self) -> bool {
        self.changes_users
    }

    /// Whether it may add data.
    pub(crate) fn adds(self) -> bool {
        self.flags.has(Flags::DENYOOM)
    }

    /// Whether it may add to the log.
    pub(crate) fn logs(self) -> bool {
        self.flags.has(Flags::WRITE.and(Flags::MAY_REPLICATE))
    }

    /// Whether it may run on a replica with stale data.
    pub(crate) fn runs_stale(self) -> bool {
        self.flags.has(Flags::STALE)
    }

    /// Whether it may run while data is being loaded.
    pub(crate) fn runs_loading(self) -> bool {
        self.flags.has(Flags::LOADING)
    }
}

impl Node {
    /// Returns the traits of a call.
    #[inline]
    pub(super) fn call_traits(&self, session: &Session, command: &Command, args: Args<'_, '_>) -> CallTraits {
        match &session.multi {
            Some(multi) if command.full_name == "exec" => {
                let may_read = !session.watched.is_empty() || session.watched_key_changed || args.len() > 1;
                multi
                    .queue
                    .iter()
                    .map(|queued| self.single_call_traits(queued.command, queued.args.as_args()))
                    .fold(CallTraits { may_read, ..CallTraits::of(command) }, CallTraits::and)
            }
            _ => self.single_call_traits(command, args),
        }
    }

    /// [`Node::call_traits`] for a call other than `EXEC`.
    #[inline]
    pub(super) fn single_call_traits(&self, command: &Command, args: Args<'_, '_>) -> CallTraits {
        if command.family == Family::Scripting
            && let Some(declared_flags) = self.declared_flags(command, args)
        {
            return CallTraits::of_script(command, declared_flags);
        }
        if command.family == Family::Scripting
            && matches!(command.full_name, "script|load" | "script|flush")
            && self.logs_scripts()
        {
            // It waits like a write, so that the next primary has the script.
            return CallTraits {
                flags: command.flags.and(Flags::MAY_REPLICATE),
                may_read: true,
                ..CallTraits::of(command)
            };
        }
        if command.flags.has(Flags::ADMIN) && self.changes_replicated_users(command, args) {
            // On a primary it waits like a write, but no lack of replicas refuses it: it may repair their login.
            let logged = command.flags.without(Flags::LOADING).and(Flags::MAY_REPLICATE);
            let flags = if self.logs_users() { logged } else { command.flags };
            return CallTraits { flags, changes_users: true, ..CallTraits::of(command) };
        }
        CallTraits::of(command)
    }

    /// Returns the flags that a script or function declares in its first line, if any.
    #[cold]
    fn declared_flags(&self, command: &Command, args: Args<'_, '_>) -> Option<ScriptFlags> {
        match command.name {
            "eval" | "eval_ro" => ScriptFlags::of_script(args.at(1)),
            "evalsha" | "evalsha_ro" => {
                sha1::parse_hex(args.at(1)).and_then(|sha| self.scripting.scripts.flags(&sha))
            }
            "fcall" | "fcall_ro" => self.scripting.libraries.find(args.at(1)).map(|(_, flags)| flags),
            _ => None,
        }
    }
}

//! Queue of a transaction: adding commands, and running them in `EXEC`.

use super::Run;
use crate::clients::acl::Context;
use crate::clients::session::Session;
use crate::clients::watch::Queued;
use crate::command::Command;
use crate::commands::connection::selected;
use crate::error::Error;
use crate::input::Stopwatch;
use crate::node::Node;
use crate::output::Outputs;
use crate::table::CommandIndex;
use tanist_resp::{Args, OwnedArgs, Reply};
use tanist_types::Now;

/// Context in which `EXEC` runs the queue.
pub(crate) struct QueueRun<'a> {
    pub(crate) now: Now,
    pub(crate) session: &'a mut Session,
    pub(crate) out: &'a mut Vec<u8>,
    pub(crate) outs: &'a mut Outputs,
    /// Times the queued commands individually.
    pub(crate) watch: &'a dyn Stopwatch,
}

impl Node {
    pub(super) fn queue(
        &mut self,
        run: &mut Run<'_>,
        session: &mut Session,
        index: CommandIndex,
        command: &'static Command,
        args: Args<'_, '_>,
    ) {
        if let Some(multi) = &mut session.multi {
            if command.full_name == "select"
                && let Ok(db) = selected(args, self.data.databases())
            {
                multi.db = db;
            }
            // The queue of a transaction that will fail is not needed.
            if !multi.aborted && !session.watched_key_changed {
                multi.push(Queued { index, command, args: OwnedArgs::new(&args) });
            }
        }
        Reply::new(run.out, session.proto).simple("QUEUED");
    }

    /// A rejected `EXEC` ends its transaction. As in Valkey, the error is `EXECABORT` even without a
    /// transaction, except for a redirection, which the client follows.
    pub(super) fn abort_exec(&mut self, session: &mut Session, command: &Command, error: Error) -> Error {
        if command.full_name != "exec" {
            return error;
        }
        session.multi = None;
        self.unwatch_all(session);
        if super::routing::is_redirection(&error) { error } else { discarded(&error) }
    }

    /// Runs the queue of a transaction. The caller has written the header of the array.
    ///
    /// If a script in the queue is suspended, or `MIGRATE` suspends the transaction, the remaining commands
    /// run later.
    pub(crate) fn run_queue(&mut self, ctx: &mut QueueRun<'_>, queue: Vec<Queued>) {
        let mut queue = queue.into_iter();
        while let Some(queued) = queue.next() {
            // The permissions may have changed since the command was queued.
            let args = queued.args.as_args();
            let request = self.access_request(queued.index, queued.command, args, ctx.session.db);
            if !ctx.session.unrestricted
                && let Err(denied) = request.check(&ctx.session.user)
            {
                self.note_denied(ctx.now, ctx.session, denied, Context::Multi, queued.command, args);
                self.stats.commands[queued.index.slot()].rejected += 1;
                self.refuse(ctx.out, ctx.session, &Error::new(denied.error_in_exec()));
                continue;
            }
            if let Some(error) = self.refusal(ctx.session, queued.command, args) {
                self.stats.commands[queued.index.slot()].rejected += 1;
                self.refuse(ctx.out, ctx.session, &error);
                continue;
            }
            self.call_inside(ctx, args, (queued.index, queued.command));
            if self.scripting.is_suspended() {
                return self.scripting.continue_after_suspended(queue.collect());
            }
        }
    }
}

/// Returns the reply to an `EXEC` that has failed with this error.
pub(crate) fn discarded(error: &Error) -> Error {
    let reason = error.text().strip_prefix("ERR ").unwrap_or(error.text());
    Error::new(format!("EXECABORT Transaction discarded because of: {reason}"))
}

/// Whether a command is queued after `MULTI`. Commands that control the transaction are not.
pub(super) fn is_queued(command: &Command) -> bool {
    !matches!(command.full_name, "exec" | "discard" | "multi" | "watch" | "quit" | "reset")
}

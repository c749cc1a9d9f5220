//! Runs the commands of scripts, with the checks that differ from those for clients. `run` runs the scripts
//! themselves, `debugging` with the debugger.

mod debugging;
mod run;

pub(crate) use debugging::debug;
pub(crate) use run::{Progress, finish, run, suspend_transaction};

use super::QueueRun;
use crate::clients::acl::{Context, Denied};
use crate::clients::session::Session;
use crate::command::{Command, Flags};
use crate::error::Error;
use crate::node::Node;
use crate::scripting::Rules;
use tanist_resp::Args;
use tanist_scripting::ScriptResponse;

impl Node {
    /// Runs a command for a script. A refusal is written as an error reply.
    pub(crate) fn call_from_script(&mut self, ctx: &mut QueueRun<'_>, args: Args<'_, '_>, rules: &mut Rules) {
        let (index, command) = match self.resolve(args, self.table.find(args.at(0))) {
            Ok(found) => found,
            Err(_) if self.table.find(args.at(0)).is_none() => {
                return self.refuse(ctx.out, ctx.session, &Error::SCRIPT_UNKNOWN);
            }
            Err(error) => return self.refuse(ctx.out, ctx.session, &error),
        };
        let allowed = self.acl_check(&ctx.session.user, ctx.session.db, args);
        if let Err(error) = self.check_from_script(ctx.session, command, args, *rules, allowed) {
            // Logged only if the user's permissions are the only reason.
            if let Err((denied, _)) = allowed
                && error == Error::new(denied.error_in_script(&ctx.session.user, command.full_name))
            {
                self.note_denied(ctx.now, ctx.session, denied, Context::Script, command, args);
            }
            self.stats.commands[index.slot()].rejected += 1;
            return self.refuse(ctx.out, ctx.session, &error);
        }
        // Commands from a log are always applied.
        if !ctx.session.is_primary()
            && let Some(error) = self.misrouting_in_script((index, command), args, ctx.session, rules)
        {
            self.stats.commands[index.slot()].rejected += 1;
            return self.refuse(ctx.out, ctx.session, &error);
        }
        rules.wrote |= command.flags.has(Flags::WRITE);
        self.call_inside(ctx, args, (index, command));
    }

    /// Returns why a command of a script is refused.
    fn check_from_script(
        &self,
        session: &Session,
        command: &'static Command,
        args: Args<'_, '_>,
        rules: Rules,
        allowed: Result<(), (Denied, &'static Command)>,
    ) -> Result<(), Error> {
        let has = |flags: Flags| command.flags.has(flags);
        if !command.accepts(args.len()) {
            return Err(Error::SCRIPT_ARITY);
        }
        if has(Flags::NOSCRIPT) && !self.debug.scripts_unrestricted {
            return Err(Error::SCRIPT_REFUSED);
        }
        if self.is_stale() && !has(Flags::STALE) && !rules.wrote && !session.is_primary() {
            return Err(Error::SCRIPT_STALE);
        }
        if rules.lacks_memory(command) {
            return Err(Error::OOM);
        }
        if let Err((denied, _)) = allowed {
            return Err(Error::new(denied.error_in_script(&session.user, command.full_name)));
        }
        if let Some(error) = rules.refusal(command) {
            return Err(error);
        }
        let obstacle =
            || if rules.in_transaction { session.last_exec.obstacle.clone() } else { self.obstacle(true) };
        // Commands from the primary's log are always applied.
        if has(Flags::WRITE)
            && !rules.wrote
            && !session.is_primary()
            && let Some(error) = self.refusal_of_write(obstacle())
        {
            return Err(error);
        }
        // The reply of a script that has written waits for the disk, as does that of a transaction from before the failure.
        let waits = rules.wrote || rules.in_transaction && !session.last_exec.hides_stranded;
        self.refusal_of_stranded(command, args).filter(|_| !waits).map_or(Ok(()), Err)
    }

    /// Returns whether the script's user may run a command.
    pub(crate) fn check_for_script(&self, session: &Session, args: Args<'_, '_>) -> ScriptResponse {
        match self.resolve(args, self.table.find(args.at(0))) {
            Err(_) => ScriptResponse::Unknown,
            Ok(_) if self.acl_check(&session.user, session.db, args).is_ok() => ScriptResponse::Allowed,
            Ok(_) => ScriptResponse::Denied,
        }
    }
}

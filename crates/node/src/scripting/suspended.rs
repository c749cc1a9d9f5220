//! Suspended work: a script between two slices or during its `MIGRATE`, or a transaction during its `MIGRATE`.
//! Meanwhile no other client can read or change the data.

use super::{Script, Scripting};
use crate::clients::session::{Session, SessionId};
use crate::clients::watch::Queued;
use crate::command::Command;
use crate::error::Error;
use crate::log::Log;
use crate::log::effects::Effects;
use crate::output::{LogLevel, Outputs};
use crate::replication::{HeldBy, Repl};
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_resp::Args;
use tanist_scripting::{Purpose, sha1};
use tanist_types::{DbIndex, Now};

/// Number of buffered bytes of the primary's log at which reading from the primary stops.
const MAX_HELD: usize = 1 << 20;

/// A suspended script or transaction, and what follows it.
#[derive(Debug)]
pub(crate) struct Suspended {
    pub(crate) work: SuspendedWork,
    /// It continues only after the reply of its `MIGRATE` target.
    pub(crate) awaits_target: bool,
    pub(crate) session: SessionId,
    /// The session, after its connection was closed.
    pub(crate) closed_session: Option<Box<Session>>,
    pub(crate) effects: Effects,
    /// The remaining commands of the transaction.
    pub(crate) queue: Vec<Queued>,
    /// The time at which `EXEC` began, in microseconds since 1970. They run at that time, so that no key expires between them.
    pub(crate) wall_us: i64,
    /// The client has turned replies off.
    pub(crate) discard_reply: bool,
    /// Data received from the primary meanwhile, by connection; at most about [`MAX_HELD`] bytes.
    pub(crate) held: Vec<(u64, Vec<u8>)>,
}

/// Suspended work.
#[derive(Debug)]
pub(crate) enum SuspendedWork {
    Script(SuspendedScript),
    /// A transaction during its `MIGRATE`, and the reply to that once it has arrived.
    Migrate(Vec<u8>),
}

/// A suspended script.
#[derive(Debug)]
pub(crate) struct SuspendedScript {
    pub(crate) script: Script,
    /// The SHA1 digest of a script, or the name of a function.
    pub(crate) name: String,
    /// The command that runs it.
    pub(crate) command: &'static Command,
    /// The arguments of that command, for `FUNCTION STATS`.
    pub(crate) words: Vec<Vec<u8>>,
    pub(crate) in_transaction: bool,
    /// Other clients get `BUSY` errors.
    busy: bool,
}

/// Returns the name of a script in messages.
fn name(script: &Script, args: Args<'_, '_>) -> String {
    let source = args.at(1);
    let name = match script.purpose {
        Purpose::Scripts if sha1::parse_hex(source).is_none() => sha1::hex(&sha1::digest(source)).to_vec(),
        Purpose::Scripts => source.to_ascii_lowercase(),
        Purpose::Functions => source.to_vec(),
    };
    String::from_utf8_lossy(&name).into_owned()
}

impl SuspendedScript {
    /// Describes a script that `command` has started with these arguments.
    pub(crate) fn new(
        script: Script,
        command: &'static Command,
        args: Args<'_, '_>,
        in_transaction: bool,
    ) -> Self {
        let words = args.iter().map(<[u8]>::to_vec).collect();
        SuspendedScript { name: name(&script, args), script, command, words, in_transaction, busy: false }
    }

    /// The error for commands that are refused meanwhile.
    pub(crate) fn busy_error(&self) -> Error {
        match self.script.purpose {
            Purpose::Scripts => Error::BUSY_SCRIPT,
            Purpose::Functions => Error::BUSY_FUNCTION,
        }
    }

    /// Time since its start.
    pub(crate) fn running_for(&self, now: Now) -> Duration {
        now.mono.since(self.script.began.mono)
    }
}

impl Suspended {
    /// After `busy-reply-threshold`, waiting commands are refused.
    fn note_busy(&mut self, config: &ServerConfig, now: Now, outs: &mut Outputs) {
        let SuspendedWork::Script(suspended) = &mut self.work else { return };
        let threshold = config.busy_reply_threshold;
        let running = suspended.running_for(now);
        if suspended.busy || threshold == 0 || running < Duration::from_millis(threshold) {
            return;
        }
        suspended.busy = true;
        let command = match suspended.script.purpose {
            Purpose::Scripts => "SCRIPT KILL",
            Purpose::Functions => "FUNCTION KILL",
        };
        outs.log(
            LogLevel::Warning,
            format!(
                "Slow script detected: it has run for {} ms, and {command} can end it. Its name is {}.",
                running.as_millis(),
                suspended.name
            ),
        );
        outs.release_paused();
    }
}

impl Scripting {
    /// Returns whether a script or transaction is suspended, so that its changes may be incomplete.
    #[inline]
    pub(crate) fn is_suspended(&self) -> bool {
        self.suspended.is_some()
    }

    /// Returns whether suspended work has made changes. They are logged when it ends.
    #[inline]
    pub(crate) fn has_unlogged_effects(&self) -> bool {
        self.suspended.as_ref().is_some_and(|s| !s.effects.is_empty())
    }

    /// Returns whether entries of the primary wait for the end of suspended work.
    pub(crate) fn holds_entries(&self) -> bool {
        self.suspended.as_ref().is_some_and(|s| !s.held.is_empty())
    }

    /// Returns whether the suspended work can continue at once.
    pub(crate) fn has_slice_to_run(&self) -> bool {
        self.suspended.as_ref().is_some_and(|s| !s.awaits_target)
    }

    /// The suspended script, if any.
    pub(crate) fn suspended_script(&self) -> Option<&SuspendedScript> {
        match &self.suspended.as_ref()?.work {
            SuspendedWork::Script(script) => Some(script),
            SuspendedWork::Migrate(_) => None,
        }
    }

    /// Returns how to treat other commands: `None` if no work is suspended, `Some(None)` if they wait, or the error if
    /// a script has been running for too long.
    pub(crate) fn busy(&self) -> Option<Option<Error>> {
        self.suspended.as_ref()?;
        Some(self.suspended_script().filter(|script| script.busy).map(SuspendedScript::busy_error))
    }

    /// Returns whether a script has been running for too long.
    pub(crate) fn is_overdue(&self) -> bool {
        self.suspended_script().is_some_and(|script| script.busy)
    }

    /// Takes the suspended work if its next slice can run.
    pub(crate) fn take_slice(
        &mut self,
        config: &ServerConfig,
        now: Now,
        outs: &mut Outputs,
    ) -> Option<Box<Suspended>> {
        self.suspended.as_mut()?.note_busy(config, now, outs);
        self.suspended.take_if(|suspended| !suspended.awaits_target)
    }

    /// Suspends work, also after a slice that did not end it.
    pub(crate) fn suspend(&mut self, suspended: Box<Suspended>) {
        self.suspended = Some(suspended);
    }

    /// Keeps the session of a closed connection if its script or transaction is suspended: that continues without a
    /// client.
    pub(crate) fn keep_session(&mut self, session: Box<Session>) {
        if let Some(suspended) = self.suspended.as_mut().filter(|s| s.session == session.id) {
            suspended.closed_session = Some(session);
        }
    }

    /// Buffers data from the primary until the suspended work has ended. Returns false if there is none.
    pub(crate) fn hold_stream(
        &mut self,
        repl: &mut Repl,
        attempt: u64,
        bytes: &[u8],
        now: Now,
        outs: &mut Outputs,
    ) -> bool {
        let Some(suspended) = &mut self.suspended else { return false };
        let Some(up) = repl.role.upstream_mut().filter(|up| up.connection() == Some(attempt)) else {
            return true;
        };
        // Data of earlier connections is discarded.
        suspended.held.retain(|(of, _)| *of == attempt);
        suspended.held.push((attempt, bytes.to_vec()));
        up.link.note_seen(now.mono);
        if suspended.held.iter().map(|(_, bytes)| bytes.len()).sum::<usize>() >= MAX_HELD {
            up.set_held(HeldBy::Suspended, true, now, outs);
        }
        true
    }

    /// Stores the remaining commands of a transaction until its suspended command has ended.
    pub(crate) fn continue_after_suspended(&mut self, rest: Vec<Queued>) {
        if let Some(suspended) = &mut self.suspended {
            suspended.queue = rest;
        }
    }

    /// `SCRIPT KILL` and `FUNCTION KILL`.
    pub(crate) fn kill_script(&mut self, purpose: Purpose) -> Result<(), Error> {
        let Some(SuspendedWork::Script(suspended)) = self.suspended.as_mut().map(|s| &mut s.work) else {
            return Err(Error::new("NOTBUSY No scripts in execution right now."));
        };
        if suspended.script.rules.wrote {
            return Err(Error::new(
                "UNKILLABLE Sorry the script already executed write commands against the dataset. You can either \
                 wait the script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command.",
            ));
        }
        if suspended.script.purpose != purpose {
            return Err(suspended.busy_error());
        }
        suspended.script.kill = true;
        Ok(())
    }

    /// Passes on the reply for a suspended `MIGRATE`, or an error if its target did not reply.
    pub(crate) fn answer_suspended(&mut self, reply: &[u8]) {
        if let Some(suspended) = &mut self.suspended {
            suspended.awaits_target = false;
            match &mut suspended.work {
                SuspendedWork::Script(script) => script.script.engine.request().1.extend_from_slice(reply),
                SuspendedWork::Migrate(buffer) => buffer.extend_from_slice(reply),
            }
        }
    }

    /// Adds an effect to those of the suspended work, unless its script has turned replication off. The caller has checked
    /// that changes are logged.
    pub(crate) fn add_suspended_effect(&mut self, log: &Log, db: DbIndex, args: &[&[u8]]) {
        if let Some(suspended) = &mut self.suspended {
            let is_replicated = match &suspended.work {
                SuspendedWork::Script(script) => script.script.replicates(log),
                SuspendedWork::Migrate(_) => true,
            };
            if is_replicated {
                suspended.effects.add(db, args, &crate::log::request::SharedRequest::default());
            }
        }
    }
}

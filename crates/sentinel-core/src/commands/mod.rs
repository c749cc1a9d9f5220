//! Executes commands. Dispatch, `COMMAND` and the help texts use one table.

mod acl;
mod client;
mod command;
mod connection;
mod info;
mod members;
mod pubsub;
mod sentinel;
mod set;
mod show;
mod table;

use crate::clients::acl::{check, object};
use crate::{Level, Sentinel, SessionId};
use table::{Spec, TABLE};
pub(crate) use table::{full_name, rows};
use tanist_connection::SYNTAX;
use tanist_resp::Reply;

/// When a command's reply is sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Done {
    /// At once.
    Now,
    /// After the configuration file has been saved; an error if that fails.
    Saving,
    /// Later, by another function: the command waits for the disk or a name server, or has no reply.
    Later,
}

/// The result of a command. An error is the text of the reply, which is sent at once.
pub(crate) type Outcome = Result<Done, String>;

/// A running command.
pub(crate) struct Call<'a> {
    pub(crate) session: SessionId,
    /// Name and arguments.
    pub(crate) args: &'a [Vec<u8>],
}

impl<'a> Call<'a> {
    /// Returns the arguments from this index on.
    pub(crate) fn words(&self, first: usize) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        self.args.iter().skip(first).map(Vec::as_slice)
    }

    /// Returns an argument as text; invalid UTF-8 is replaced.
    pub(crate) fn text(&self, i: usize) -> String {
        self.args.get(i).map_or_else(String::new, |a| String::from_utf8_lossy(a).into_owned())
    }

    /// Returns an argument in lower case.
    pub(crate) fn word(&self, i: usize) -> String {
        self.text(i).to_ascii_lowercase()
    }

    /// Returns an argument as the value of a setting; invalid UTF-8 is preserved.
    pub(crate) fn value(&self, i: usize) -> String {
        self.args.get(i).map_or_else(String::new, |arg| tanist_text::lossless::text(arg))
    }

    /// Returns an argument as a number.
    pub(crate) fn number(&self, i: usize) -> Option<i64> {
        tanist_resp::number::parse_i64(self.args.get(i)?)
    }
}

/// An entry of the table, with its parent if it is a subcommand.
#[derive(Clone, Copy)]
pub(crate) struct Command {
    pub(crate) spec: &'static Spec,
    parent: Option<&'static Spec>,
}

impl Command {
    /// Returns its name; a subcommand's includes its parent's.
    pub(crate) fn full_name(&self) -> String {
        full_name(self.spec, self.parent)
    }
}

/// Finds the command of a call.
///
/// # Errors
/// The error reply for an unknown command or subcommand.
pub(crate) fn resolve(call: &Call<'_>) -> Result<Command, String> {
    let name = call.word(0);
    let Some(spec) = TABLE.iter().find(|c| c.name == name) else { return Err(unknown(call)) };
    if spec.subs.is_empty() || call.args.len() < 2 {
        return Ok(Command { spec, parent: None });
    }
    let word = call.word(1);
    let Some(sub) = spec.subs.iter().find(|c| c.name == word) else {
        return Err(format!(
            "ERR unknown subcommand '{}'. Try {} HELP.",
            call.text(1).chars().take(128).collect::<String>(),
            name.to_ascii_uppercase()
        ));
    };
    Ok(Command { spec: sub, parent: Some(spec) })
}

const NOT_A_NUMBER: &str = "ERR value is not an integer or out of range";

impl Sentinel {
    /// Executes a command.
    pub(crate) fn execute(&mut self, session: SessionId, args: Vec<Vec<u8>>) {
        let Some(s) = self.sessions.all.get_mut(&session) else { return };
        if s.closing {
            return;
        }
        s.commands += 1;
        let proto = s.proto;
        let mut bytes = Vec::new();
        let call = Call { session, args: &args };
        let mut reply = Reply::new(&mut bytes, proto);
        let done = self.dispatch(&call, &mut reply).unwrap_or_else(|error| {
            reply.error(&error);
            Done::Now
        });
        // After the command: `INFO` does not count itself.
        self.sessions.counts.commands += 1;
        self.sessions.counts.rate.add(1, self.now.mono);
        if bytes.first() == Some(&b'-') {
            self.sessions.counts.errors += 1;
        }
        let Some(s) = self.sessions.all.get_mut(&session) else { return };
        let silent = !s.reply_mode.end_command();
        match done {
            Done::Now if !bytes.is_empty() && !silent => self.reply(session, bytes),
            Done::Saving if !silent => self.reply_if_saved(session, bytes),
            Done::Saving => self.disk.mark_critical(),
            Done::Now | Done::Later => {}
        }
        if self.sessions.all.get(&session).is_some_and(|s| s.last_command == "quit") {
            self.close_after_output(session);
        }
    }

    fn dispatch(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let name = call.word(0);
        let Some(spec) = TABLE.iter().find(|c| c.name == name) else {
            if tanist_resp::begins_http_line(name.as_bytes()) {
                self.log(
                    Level::Warning,
                    "A client sent an HTTP request and was disconnected: check who can reach this port.",
                );
                self.close_after_output(call.session);
                return Ok(Done::Later);
            }
            return Err(unknown(call));
        };
        let Some(s) = self.sessions.all.get(&call.session) else { return Ok(Done::Later) };
        check_arity(spec, &name, call.args)?;
        let is_admitted = s.authenticated || self.acl.users.default().is_open();
        let is_public = |command: Command| {
            command.spec.flags.contains(&"no_auth") || self.acl.is_public(&command.full_name(), call.args)
        };
        if !is_admitted && !resolve(call).is_ok_and(is_public) {
            return Err("NOAUTH Authentication required.".into());
        }
        let command = resolve(call)?;
        let full = command.full_name();
        check_arity(command.spec, &full, call.args)?;
        if let Some(error) = self.refusal_of_change(s, &full, call.args).filter(|_| !is_public(command)) {
            return Err(error.into());
        }
        self.refusal(call, &full).map_or_else(|| (command.spec.handler)(self, call, r), Err)
    }

    /// Returns the error if the session may not run this command.
    fn refusal(&mut self, call: &Call<'_>, full_name: &str) -> Option<String> {
        let s = self.sessions.all.get_mut(&call.session)?;
        full_name.clone_into(&mut s.last_command);
        let (user, listens) = (s.user.clone(), s.is_subscriber());
        if let Err(denied) = check(&user, full_name, call.args) {
            let object = object(denied, full_name, call.args);
            self.record_refusal(call.session, denied.reason, object, &user.name);
            return Some(denied.error(&user, full_name));
        }
        (listens && !table::FOR_LISTENERS.contains(&full_name))
            .then(|| tanist_connection::subscriber::refusal(full_name))
    }

    /// Saves the configuration, then ends the process. For `SHUTDOWN` and signals.
    pub(crate) fn terminate(&mut self) {
        self.log(Level::Warning, "A shutdown was requested.");
        self.disk.mark_critical();
        self.exit();
    }
}

/// Checks the number of arguments: exactly `arity`, or at least `-arity`.
fn check_arity(spec: &Spec, name: &str, args: &[Vec<u8>]) -> Result<(), String> {
    let arity = spec.arity.unsigned_abs() as usize;
    if args.len() == arity || spec.arity < 0 && args.len() > arity { Ok(()) } else { Err(wrong_arity(name)) }
}

fn wrong_arity(name: &str) -> String {
    format!("ERR wrong number of arguments for '{name}' command")
}

/// Returns the error for a command that does not exist.
pub(crate) fn unknown(call: &Call<'_>) -> String {
    let mut args = String::new();
    for i in 1..call.args.len() {
        if args.len() >= 128 {
            break;
        }
        let left = 128 - args.len();
        args.push_str(&format!("'{}' ", call.text(i).chars().take(left).collect::<String>()));
    }
    let name: String = call.text(0).chars().take(128).collect();
    format!("ERR unknown command '{name}', with args beginning with: {args}")
}

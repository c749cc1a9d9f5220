//! The server's directives that restrict clients, applied to a sentinel: `protected-mode`, `timeout`, `rename-command` and
//! `tls-auth-clients-user`.

use super::protection::Protection;
use crate::commands::{Call, unknown};
use crate::{Sentinel, SessionId};
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_resp::Reply;

/// How often idle clients are searched.
const IDLE_CHECK_PERIOD: Duration = Duration::from_secs(1);

/// The values of the directives.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Admission {
    pub(super) protection: Protection,
    /// Zero for none.
    idle_timeout: Duration,
    /// Old and new names in lower case, in the order of the file. An empty new name removes the command.
    renames: Vec<(String, String)>,
}

impl Admission {
    pub(crate) fn of(server: &ServerConfig) -> Admission {
        let renames = server.lists.renames.iter();
        Admission {
            protection: Protection::of(server),
            idle_timeout: Duration::from_secs(server.timeout.into()),
            renames: renames
                .map(|rename| (rename.old.to_ascii_lowercase(), rename.new.to_ascii_lowercase()))
                .collect(),
        }
    }

    /// Returns the original name of the command that has this name now; `None` if it was renamed or removed.
    fn original(&self, name: String) -> Option<String> {
        self.renames.iter().rev().try_fold(name, |name, (old, new)| match &name {
            name if name == new && !new.is_empty() => Some(old.clone()),
            name if name == old => None,
            _ => Some(name),
        })
    }
}

impl Sentinel {
    /// Logs in a client as the first enabled user that its TLS certificate names.
    pub(crate) fn log_in_certified(&mut self, id: SessionId, names: &[String]) {
        let users = &self.acl.users;
        let user = names.iter().find_map(|name| users.get(name.as_bytes()).filter(|user| user.enabled));
        if let (Some(user), Some(session)) = (user, self.sessions.all.get_mut(&id)) {
            (session.user, session.authenticated) = (user.clone(), true);
        }
    }

    /// Executes a command under the name that its client has sent.
    pub(crate) fn execute_renamed(&mut self, id: SessionId, mut args: Vec<Vec<u8>>) {
        if !self.globals.admission.renames.is_empty() {
            let call = Call { session: id, args: &args };
            match self.globals.admission.original(call.word(0)) {
                Some(name) if name == call.word(0) => {}
                Some(name) => args[0] = name.into_bytes(),
                None => {
                    let mut bytes = Vec::new();
                    Reply::new(&mut bytes, self.sessions.proto(id)).error(&unknown(&call));
                    self.sessions.counts.errors += 1;
                    return self.reply(id, bytes);
                }
            }
        }
        self.execute(id, args);
    }

    /// Closes the clients that were idle for longer than `timeout`, except subscribers and those whose command waits.
    /// Schedules the next check while there are clients.
    pub(crate) fn close_idle_sessions(&mut self) {
        let (now, timeout) = (self.now.mono, self.globals.admission.idle_timeout);
        let sessions = self.sessions.all.values();
        let idle: Vec<SessionId> = sessions
            .filter(|s| s.last + timeout < now && s.subscriptions() == 0 && s.waiting.is_none())
            .map(|s| s.id)
            .collect();
        self.end_sessions(&idle, None);
        self.sessions.idle_check_at = None;
        self.schedule_idle_check();
    }

    pub(crate) fn schedule_idle_check(&mut self) {
        if !self.globals.admission.idle_timeout.is_zero() && !self.sessions.all.is_empty() {
            self.sessions.idle_check_at.get_or_insert(self.now.mono + IDLE_CHECK_PERIOD);
        }
    }
}

//! The users and passwords with which `join` logs in.

use std::io::{self, ErrorKind};

use tanist_client::Client;

/// A password, and the user that has it.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Login {
    /// `None` for the user `default`.
    pub(super) user: Option<String>,
    pub(super) password: String,
}

/// The logins that the command has.
pub(super) struct Logins {
    pub(super) node: Login,
    pub(super) sentinel: Login,
    /// Whether the sentinels have a password of their own, which their clients then need too.
    pub(super) is_separate: bool,
    /// `REDISCLI_AUTH`, if it is another password: the processes of this host may have it from an earlier attempt.
    pub(super) former: Option<String>,
}

impl Login {
    /// Logs in. A server that needs no password accepts any for the user `default`.
    pub(super) fn send(&self, server: &mut Client) -> io::Result<()> {
        match &self.user {
            Some(user) => server.request(&["AUTH", user, &self.password]).map(drop),
            None => server.authenticate(Some(&self.password)),
        }
    }

    /// Logs in. If the server rejects that, gives the user this password and all permissions first.
    pub(super) fn establish(&self, server: &mut Client) -> io::Result<()> {
        match (self.send(server), &self.user) {
            (Err(e), Some(user)) if e.kind() == ErrorKind::PermissionDenied => {
                let password = format!(">{}", self.password);
                server.request(&["ACL", "SETUSER", user, "reset", "on", &password, "~*", "&*", "+@all"])?;
                self.send(server)
            }
            (result, _) => result,
        }
    }
}

impl Logins {
    /// Returns the logins that a process of this host may accept before it has joined, beginning with `wanted`.
    pub(super) fn local(&self, wanted: &Login) -> Vec<Login> {
        let passwords = [&wanted.password, &self.node.password].into_iter().chain(&self.former);
        let mut all = vec![wanted.clone()];
        for password in passwords {
            for user in [wanted.user.clone(), None] {
                let login = Login { user, password: password.clone() };
                if !all.contains(&login) {
                    all.push(login);
                }
            }
        }
        all
    }
}

/// Logs in with the first of these that the server accepts.
pub(super) fn send_any(logins: &[Login], server: &mut Client) -> io::Result<()> {
    let mut result = Ok(());
    for login in logins {
        result = login.send(server);
        if !result.as_ref().is_err_and(|e| e.kind() == ErrorKind::PermissionDenied) {
            break;
        }
    }
    result
}

//! `AUTH` and `HELLO`.

use crate::client::check_name;
use crate::{SYNTAX, Words, lossy};
use tanist_acl::{DEFAULT, Users};
use tanist_resp::number::parse_i64;
use tanist_resp::{Proto, Reply};

/// The error for `HELLO` from a client that must log in first.
pub const HELLO_BEFORE_LOGIN: &str = "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO \
    <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time";

const NO_PASSWORD: &str = "ERR AUTH <password> called without any password configured for the default user. Are you sure your \
    configuration is correct?";

/// A user and a password that a client has sent.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Login<'a> {
    /// The name of the user.
    pub user: &'a [u8],
    /// The password.
    pub password: &'a [u8],
}

impl std::fmt::Debug for Login<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Login").field("user", &lossy(self.user)).finish_non_exhaustive()
    }
}

impl<'a> Login<'a> {
    /// Parses `AUTH [username] password`.
    ///
    /// # Errors
    /// For other arguments, and for a password alone if the default user has none.
    pub fn of_auth(mut words: impl Words<'a>, users: &Users) -> Result<Login<'a>, &'static str> {
        match (words.next(), words.next(), words.next()) {
            (Some(_), None, _) if users.default().no_password => Err(NO_PASSWORD),
            (Some(password), None, _) => Ok(Login { user: DEFAULT, password }),
            (Some(user), Some(password), None) => Ok(Login { user, password }),
            _ => Err(SYNTAX),
        }
    }
}

/// `HELLO [protover [AUTH username password] [SETNAME clientname]]`. The last option of each kind counts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Hello<'a> {
    /// The protocol from now on, if it changes.
    pub proto: Option<Proto>,
    /// The option `AUTH`.
    pub login: Option<Login<'a>>,
    /// The option `SETNAME`.
    pub name: Option<&'a [u8]>,
}

impl<'a> Hello<'a> {
    /// Parses all options, so that none has an effect unless all are valid.
    ///
    /// # Errors
    /// For an unknown version or option, and for an invalid name.
    pub fn parse(mut words: impl Words<'a>) -> Result<Hello<'a>, String> {
        let proto = match words.next().map(parse_i64) {
            None => None,
            Some(Some(2)) => Some(Proto::Resp2),
            Some(Some(3)) => Some(Proto::Resp3),
            Some(Some(_)) => return Err("NOPROTO unsupported protocol version".into()),
            Some(None) => return Err("ERR Protocol version is not an integer or out of range".into()),
        };
        let mut hello = Hello { proto, ..Hello::default() };
        while let Some(option) = words.next() {
            if option.eq_ignore_ascii_case(b"auth")
                && let Some((user, password)) = words.next().zip(words.next())
            {
                hello.login = Some(Login { user, password });
            } else if option.eq_ignore_ascii_case(b"setname")
                && let Some(name) = words.next()
            {
                hello.name = Some(check_name(name)?);
            } else {
                return Err(format!("ERR Syntax error in HELLO option '{}'", lossy(option)));
            }
        }
        Ok(hello)
    }
}

/// The fields with which every reply to `HELLO` begins.
#[derive(Clone, Copy, Debug)]
pub struct Greeting<'a> {
    /// The reported version of Redis.
    pub version: &'a str,
    /// The protocol of the session.
    pub proto: Proto,
    /// The id of the client.
    pub id: u64,
    /// `standalone`, `cluster` or `sentinel`.
    pub mode: &'a str,
}

impl Greeting<'_> {
    /// Begins the reply. The caller adds so many `further` fields.
    pub fn write(self, further: usize, reply: &mut Reply<'_>) {
        reply.map(5 + further);
        ["server", "redis", "version", self.version, "proto"]
            .into_iter()
            .for_each(|word| reply.bulk_str(word));
        reply.int(if self.proto == Proto::Resp3 { 3 } else { 2 });
        reply.bulk_str("id");
        reply.int(self.id.cast_signed());
        reply.bulk_str("mode");
        reply.bulk_str(self.mode);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hello_takes_the_last_option_of_each_kind_and_no_incomplete_one() {
        let parse = |line: &'static str| Hello::parse(line.split(' ').map(str::as_bytes));
        let hello = parse("3 SETNAME a auth u p setname b").unwrap();
        let login = Some(Login { user: b"u", password: b"p" });
        assert_eq!(hello, Hello { proto: Some(Proto::Resp3), login, name: Some(b"b") });
        assert_eq!(parse("2 AUTH u"), Err("ERR Syntax error in HELLO option 'AUTH'".into()));
        assert!(!format!("{hello:?}").contains("password"));
    }
}

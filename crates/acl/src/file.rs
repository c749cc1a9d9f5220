//! The ACL file: one `user <name> <rule> ...` per line, and nothing else.
//!
//! Source of the format and the messages: Valkey's `aclfile`.

use super::rules::{RuleError, merged};
use super::user::User;
use super::{AclContext, Users, has_spaces};
use std::collections::BTreeSet;
use std::fmt::Write;
use std::sync::Arc;

impl Users {
    /// Reads the users of an ACL file. If it does not define the default user, that gets all permissions,
    /// with `password` or, if that is empty, without one.
    ///
    /// # Errors
    /// All errors in one text, which names the file as `name`.
    pub fn read(bytes: &[u8], name: &str, context: AclContext<'_>, password: &str) -> Result<Users, String> {
        let mut users = Users::new(password);
        let mut seen: BTreeSet<&[u8]> = BTreeSet::new();
        let mut errors = String::new();
        for (i, line) in bytes.split(|&b| b == b'\n').enumerate() {
            let line = line.trim_ascii();
            if line.is_empty() {
                continue;
            }
            if let Err(error) = users.read_line(line, context, &mut seen) {
                let _ = error.write(&mut errors, name, i + 1);
            }
        }
        if errors.is_empty() {
            return Ok(users);
        }
        errors.push_str(
            "WARNING: ACL errors detected, no change to the previously active ACL rules was performed",
        );
        Err(errors)
    }

    fn read_line<'l>(
        &mut self,
        line: &'l [u8],
        context: AclContext<'_>,
        seen: &mut BTreeSet<&'l [u8]>,
    ) -> Result<(), LineError> {
        if line.starts_with(b"role ") {
            return Err(LineError::Rules(vec![(String::new(), RuleError::Role)]));
        }
        let mut words = line.split(|&b| b == b' ');
        let (Some(b"user"), Some(name)) = (words.next(), words.next()) else { return Err(LineError::NoUser) };
        if has_spaces(name) {
            return Err(LineError::Name(String::from_utf8_lossy(name).into_owned()));
        }
        if !seen.insert(name) {
            return Err(LineError::Duplicate(String::from_utf8_lossy(name).into_owned()));
        }
        let rules = merged(words).map_err(|_| LineError::Parenthesis)?;
        let mut user = User::without_permissions(name, context.channels);
        let mut errors = Vec::new();
        for rule in rules {
            if let Err(error) = user.apply(rule.trim_ascii(), context) {
                errors.push((String::from_utf8_lossy(&rule).into_owned(), error));
            }
        }
        if !errors.is_empty() {
            return Err(LineError::Rules(errors));
        }
        user.finish_rules();
        self.put(user);
        Ok(())
    }

    /// Returns all users as an ACL file.
    #[must_use]
    pub fn write(&self) -> Vec<u8> {
        let lines = self.iter().map(|user: &Arc<User>| [&*user.line(), b"\n"].concat());
        lines.collect::<Vec<_>>().concat()
    }
}

/// Why a line is invalid.
enum LineError {
    NoUser,
    Name(String),
    Duplicate(String),
    Parenthesis,
    Rules(Vec<(String, RuleError)>),
}

impl LineError {
    fn write(&self, out: &mut String, file: &str, line: usize) -> std::fmt::Result {
        match self {
            LineError::NoUser => {
                write!(out, "{file}:{line} should start with user keyword followed by the username. ")
            }
            LineError::Name(name) => {
                write!(out, "{file}:{line}: username '{name}' contains invalid characters. ")
            }
            LineError::Duplicate(name) => {
                write!(out, "WARNING: Duplicate user '{name}' found on line {line}. ")
            }
            LineError::Parenthesis => {
                write!(out, "{file}:{line}: Unmatched parenthesis in selector definition.")
            }
            LineError::Rules(rules) => {
                // Unknown commands are no secrets and are all shown; of other errors only the first one.
                let mut first = true;
                for (rule, error) in rules {
                    if *error == RuleError::Unknown {
                        write!(out, "{file}:{line}: Error in applying operation '{rule}': {error}. ")?;
                    } else if std::mem::take(&mut first) {
                        write!(out, "{file}:{line}: {error}. ")?;
                    }
                }
                Ok(())
            }
        }
    }
}

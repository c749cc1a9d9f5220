//! The rules of `ACL SETUSER`, `user` lines and the ACL file.

use super::commands::CommandSet;
use super::selector::{KeyPattern, Scope, Selector};
use super::user::{Password, User};
use super::{AclContext, has_spaces};
use std::collections::BTreeSet;
use tanist_text::acl::{CATEGORIES, OPTIONAL_CATEGORIES, is_foreign_command};
use thiserror::Error;

/// Why a rule is invalid. Prints as Valkey's message, which tools compare.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum RuleError {
    /// The command or category does not exist.
    #[error("Unknown command or category name in ACL")]
    Unknown,
    /// Not a rule.
    #[error("Syntax error")]
    Syntax,
    /// A rule for the roles of Valkey 9.2.
    #[error("Roles are not supported. Give the user the rules of each role as a selector")]
    Role,
    /// All keys are allowed already.
    #[error(
        "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any effect. \
         Try 'resetkeys' to start with an empty list of patterns"
    )]
    KeysAfterAll,
    /// All channels are allowed already.
    #[error(
        "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have any effect. \
         Try 'resetchannels' to start with an empty list of channels"
    )]
    ChannelsAfterAll,
    /// The user does not have this password.
    #[error("The password you are trying to remove from the user does not exist")]
    NoSuchPassword,
    /// Not a SHA-256 in hexadecimal digits.
    #[error(
        "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters"
    )]
    BadHash,
    /// Subcommands cannot be limited to a first argument.
    #[error("Allowing first-arg of a subcommand is not supported")]
    FirstArgOfSubcommand,
    /// Not a valid database number.
    #[error("The provided database ID is out of range")]
    DatabaseOutOfRange,
    /// The user is defined twice.
    #[error("Duplicate user found. A user can only be defined once in config files")]
    DuplicateUser,
}

/// Joins the words of each selector to one rule: `(+get`, `~a)` become `(+get ~a)`.
///
/// # Errors
/// The index of a parenthesis that is not closed.
pub fn merged<'a>(words: impl IntoIterator<Item = &'a [u8]>) -> Result<Vec<Vec<u8>>, usize> {
    let mut rules: Vec<Vec<u8>> = Vec::new();
    let mut open = None;
    for (i, word) in words.into_iter().enumerate() {
        match (open, rules.last_mut()) {
            (Some(_), Some(selector)) => {
                selector.push(b' ');
                selector.extend_from_slice(word);
            }
            _ => rules.push(word.to_vec()),
        }
        if word.ends_with(b")") {
            open = None;
        } else if open.is_none() && word.starts_with(b"(") {
            open = Some(i);
        }
    }
    open.map_or(Ok(rules), Err)
}

impl User {
    /// Applies a rule. Call [`User::finish_rules`] after the last one.
    ///
    /// # Errors
    /// If the rule is invalid. The user must not be used then.
    pub fn apply(&mut self, rule: &[u8], context: AclContext<'_>) -> Result<(), RuleError> {
        match rule.to_ascii_lowercase().as_slice() {
            b"" => return Ok(()),
            b"on" => self.enabled = true,
            b"off" => self.enabled = false,
            b"nopass" => {
                self.no_password = true;
                self.passwords.clear();
            }
            b"resetpass" => {
                self.no_password = false;
                self.passwords.clear();
            }
            // Payloads are always checked.
            b"skip-sanitize-payload" | b"sanitize-payload" => {}
            b"resetroles" => {}
            role if role.starts_with(b"role=") => return Err(RuleError::Role),
            b"clearselectors" => self.selectors.truncate(1),
            b"reset" => *self = User::without_permissions(&self.name, context.channels),
            _ => return self.apply_other(rule, context),
        }
        Ok(())
    }

    fn apply_other(&mut self, rule: &[u8], context: AclContext<'_>) -> Result<(), RuleError> {
        match rule {
            [sign @ (b'>' | b'#'), secret @ ..] => {
                let password = password(*sign, secret)?;
                if !self.passwords.contains(&password) {
                    self.passwords.push(password);
                }
                self.no_password = false;
            }
            [sign @ (b'<' | b'!'), secret @ ..] => {
                let password = password(*sign, secret)?;
                let at = self.passwords.iter().position(|p| *p == password);
                self.passwords.remove(at.ok_or(RuleError::NoSuchPassword)?);
            }
            [b'(', inner @ .., b')'] => {
                let mut selector = Selector::none(context.channels);
                for word in inner.split(|b| b.is_ascii_whitespace()).filter(|word| !word.is_empty()) {
                    selector.apply(word, context)?;
                }
                self.selectors.push(selector);
            }
            _ => return self.root().apply(rule, context),
        }
        Ok(())
    }
}

/// Parses a password: plain after `>` and `<`, a hash after `#` and `!`.
fn password(sign: u8, secret: &[u8]) -> Result<Password, RuleError> {
    match sign {
        b'>' | b'<' => Ok(Password::of(secret)),
        _ => Password::from_hex(secret).ok_or(RuleError::BadHash),
    }
}

impl Selector {
    /// Applies a rule about commands, keys, channels or databases.
    ///
    /// # Errors
    /// If the rule is invalid.
    fn apply(&mut self, rule: &[u8], context: AclContext<'_>) -> Result<(), RuleError> {
        match rule.to_ascii_lowercase().as_slice() {
            b"allkeys" | b"~*" => self.keys = Scope::All,
            b"resetkeys" => self.keys = Scope::Listed(Vec::new()),
            b"allchannels" | b"&*" => self.channels = Scope::All,
            b"resetchannels" => self.channels = Scope::Listed(Vec::new()),
            b"alldbs" => self.databases = Scope::All,
            b"resetdbs" => self.databases = Scope::Listed(BTreeSet::new()),
            b"allcommands" | b"+@all" => self.reset_commands(CommandSet::ALL),
            b"nocommands" | b"-@all" => self.reset_commands(CommandSet::NONE),
            lower if lower.starts_with(b"db=") => self.databases = Scope::Listed(databases(&rule[3..])?),
            _ => return self.apply_other(rule, context),
        }
        Ok(())
    }

    fn apply_other(&mut self, rule: &[u8], context: AclContext<'_>) -> Result<(), RuleError> {
        match rule {
            [b'~' | b'%', ..] => self.add_keys(rule),
            [b'&', pattern @ ..] => self.add_channels(pattern),
            [sign @ (b'+' | b'-'), b'@', ..] => self.change_category(*sign == b'+', &rule[1..], context),
            [b'+', name @ ..] if name.contains(&b'|') => self.allow_part(name, context),
            [sign @ (b'+' | b'-'), name @ ..] => {
                let on = *sign == b'+';
                match context.table.find(name) {
                    Some(command) => self.change(command, on, context),
                    None if !on && is_foreign_command(name) => {}
                    None => return Err(RuleError::Unknown),
                }
                self.note_rule(on, &String::from_utf8_lossy(name));
                Ok(())
            }
            _ => Err(RuleError::Syntax),
        }
    }

    fn reset_commands(&mut self, commands: CommandSet) {
        self.commands = commands;
        self.first_args.clear();
        self.rules.clear();
    }

    /// Adds the keys of `~pattern` or `%RW~pattern`.
    fn add_keys(&mut self, rule: &[u8]) -> Result<(), RuleError> {
        if self.keys.is_all() {
            return Err(RuleError::KeysAfterAll);
        }
        let (mut read, mut write) = (rule[0] == b'~', rule[0] == b'~');
        let mut rest = &rule[1..];
        if rule[0] == b'%' {
            while let [letter, more @ ..] = rest {
                rest = more;
                match letter.to_ascii_uppercase() {
                    b'R' if !read => read = true,
                    b'W' if !write => write = true,
                    b'~' if read || write => break,
                    _ => return Err(RuleError::Syntax),
                }
            }
        }
        if !(read || write) || has_spaces(rest) {
            return Err(RuleError::Syntax);
        }
        self.keys.listed().push(KeyPattern { glob: rest.into(), read, write });
        Ok(())
    }

    fn add_channels(&mut self, pattern: &[u8]) -> Result<(), RuleError> {
        if self.channels.is_all() {
            return Err(RuleError::ChannelsAfterAll);
        }
        if has_spaces(pattern) {
            return Err(RuleError::Syntax);
        }
        self.channels.listed().push(pattern.into());
        Ok(())
    }

    /// Applies `+@category` or `-@category`; `name` starts with `@`.
    fn change_category(&mut self, on: bool, name: &[u8], context: AclContext<'_>) -> Result<(), RuleError> {
        let name = String::from_utf8_lossy(name).to_ascii_lowercase();
        let category = CATEGORIES
            .into_iter()
            .chain(OPTIONAL_CATEGORIES)
            .find(|c| name[1..] == **c)
            .ok_or(RuleError::Unknown)?;
        for command in context.table.in_category(category) {
            self.change(command, on, context);
        }
        self.note_rule(on, &name);
        Ok(())
    }

    /// Applies `+command|argument`: allows a subcommand, or a command with this first argument only.
    fn allow_part(&mut self, name: &[u8], context: AclContext<'_>) -> Result<(), RuleError> {
        let table = context.table;
        let at = name.iter().rposition(|&b| b == b'|').ok_or(RuleError::Unknown)?;
        let (command, first) = (&name[..at], &name[at + 1..]);
        let command = table.find(command).ok_or(RuleError::Unknown)?;
        if table.is_sub(command) {
            return Err(RuleError::FirstArgOfSubcommand);
        }
        if first.is_empty() {
            return Err(RuleError::Syntax);
        }
        if !table.subs(command).is_empty() {
            let sub = table.find(name).ok_or(RuleError::Unknown)?;
            self.change(sub, true, context);
        } else {
            self.allow_first_arg(command, first);
        }
        self.note_rule(true, &String::from_utf8_lossy(name));
        Ok(())
    }
}

/// Parses a list such as `0,3,5`. Like C, it allows spaces before numbers, and signs.
fn databases(list: &[u8]) -> Result<BTreeSet<u32>, RuleError> {
    let number = |word: &[u8]| {
        let text = std::str::from_utf8(word.trim_ascii_start()).map_err(|_| RuleError::Syntax)?;
        let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
        if digits.is_empty() || !digits.bytes().all(|b| b.is_ascii_digit()) {
            return Err(RuleError::Syntax);
        }
        let fits = text.parse::<i32>().ok().and_then(|n| u32::try_from(n).ok());
        fits.ok_or(RuleError::DatabaseOutOfRange)
    };
    list.split(|&b| b == b',').map(number).collect()
}

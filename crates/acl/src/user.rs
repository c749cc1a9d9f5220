//! A user: name, passwords and permissions.

use super::selector::Selector;
use super::{AclContext, RuleError};
use data_encoding::HEXLOWER;
use sha2::{Digest as _, Sha256};
use subtle::ConstantTimeEq as _;

/// The SHA-256 of a password.
#[derive(Clone, Copy, Debug)]
pub struct Password([u8; 32]);

impl Password {
    /// Hashes a password.
    #[must_use]
    pub fn of(plain: &[u8]) -> Password {
        Password(Sha256::digest(plain).into())
    }

    /// Parses 64 hexadecimal digits in lower case.
    #[must_use]
    pub fn from_hex(digits: &[u8]) -> Option<Password> {
        HEXLOWER.decode(digits).ok()?.try_into().ok().map(Password)
    }

    /// Returns 64 hexadecimal digits in lower case.
    #[must_use]
    pub fn hex(&self) -> String {
        HEXLOWER.encode(&self.0)
    }
}

impl PartialEq for Password {
    /// Takes the same time wherever the hashes differ, so that timing reveals nothing.
    fn eq(&self, other: &Password) -> bool {
        self.0.ct_eq(&other.0).into()
    }
}

impl Eq for Password {}

/// A user. Values are immutable once shared; see the crate's documentation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct User {
    /// The user's name.
    pub name: Box<[u8]>,
    /// Whether the user may log in.
    pub enabled: bool,
    /// Whether any password is accepted.
    pub no_password: bool,
    /// The accepted passwords.
    pub passwords: Vec<Password>,
    /// Permissions. The first selector holds the user's own rules and always exists.
    pub selectors: Vec<Selector>,
    /// Whether some selector allows everything; updated by [`User::finish_rules`].
    has_all: bool,
}

impl User {
    /// A user with all permissions and without a password.
    #[must_use]
    pub fn all_permissions(name: &[u8]) -> User {
        User {
            name: name.into(),
            enabled: true,
            no_password: true,
            passwords: Vec::new(),
            selectors: vec![Selector::all()],
            has_all: true,
        }
    }

    /// A disabled user without permissions, except for all channels if `channels`.
    #[must_use]
    pub fn without_permissions(name: &[u8], channels: bool) -> User {
        User {
            enabled: false,
            no_password: false,
            selectors: vec![Selector::none(channels)],
            has_all: false,
            ..User::all_permissions(name)
        }
    }

    /// Returns the user whose [`words`](Self::words) these are.
    ///
    /// # Errors
    /// If a rule is invalid on this node.
    pub fn from_words(name: &[u8], words: &[Vec<u8>], context: AclContext<'_>) -> Result<User, RuleError> {
        let mut user = User::without_permissions(name, false);
        words.iter().try_for_each(|rule| user.apply(rule, AclContext { channels: false, ..context }))?;
        user.finish_rules();
        Ok(user)
    }

    /// Replaces all passwords by this one; an empty one means that none is needed.
    #[must_use]
    pub fn with_password(mut self, password: &[u8]) -> User {
        self.no_password = password.is_empty();
        self.passwords = if password.is_empty() { Vec::new() } else { vec![Password::of(password)] };
        self
    }

    /// The selector with the user's own rules.
    pub(crate) fn root(&mut self) -> &mut Selector {
        &mut self.selectors[0]
    }

    /// Merges repeated patterns and updates derived fields, after a change of permissions.
    pub fn finish_rules(&mut self) {
        self.selectors.iter_mut().for_each(Selector::merge_patterns);
        self.has_all = self.selectors.iter().any(Selector::is_all);
    }

    /// Whether the user has all permissions.
    #[inline]
    #[must_use]
    pub fn has_all_permissions(&self) -> bool {
        self.has_all
    }

    /// Whether new connections are logged in as this user without `AUTH`.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.enabled && self.no_password
    }

    /// Whether the user may log in with this password.
    #[must_use]
    pub fn check_password(&self, password: &[u8]) -> bool {
        let given = Password::of(password);
        // Compares with all passwords, so that timing does not reveal which one matched.
        let matches = self.passwords.iter().fold(false, |found, password| found | (*password == given));
        self.enabled && (self.no_password || matches)
    }

    /// Whether the user may use a channel, or subscribe to a pattern of channels.
    #[must_use]
    pub fn allows_channel(&self, channel: &[u8], is_pattern: bool) -> bool {
        self.selectors.iter().any(|s| s.allows_channel(channel, is_pattern))
    }

    /// The user's rules, as written after `user <name>`.
    #[must_use]
    pub fn words(&self) -> Vec<Vec<u8>> {
        let mut words = vec![if self.enabled { b"on".to_vec() } else { b"off".to_vec() }];
        if self.no_password {
            words.push(b"nopass".to_vec());
        }
        words.extend(self.passwords.iter().map(|p| format!("#{}", p.hex()).into_bytes()));
        for (i, selector) in self.selectors.iter().enumerate() {
            let rules = selector.words();
            if i == 0 {
                words.extend(rules);
            } else {
                let rules: Vec<Vec<u8>> = rules.into_iter().map(without_final_parenthesis).collect();
                words.push([b"(", &*rules.join(&b' '), b")"].concat());
            }
        }
        words
    }

    /// The user as a line of `ACL LIST` and of the ACL file.
    #[must_use]
    pub fn line(&self) -> Vec<u8> {
        [b"user ", &*self.name, b" ", &*self.words().join(&b' ')].concat()
    }

    /// Returns a hash of its [`line`](Self::line).
    pub(crate) fn digest(&self) -> u128 {
        Sha256::digest(self.line()).iter().take(16).fold(0, |sum, byte| sum << 8 | u128::from(*byte))
    }
}

/// Returns a pattern for the same names that does not end in `)`, which would end its selector.
fn without_final_parenthesis(rule: Vec<u8>) -> Vec<u8> {
    let Some(rest) = rule.strip_suffix(b")").filter(|rest| matches!(rest.first(), Some(b'~' | b'%' | b'&')))
    else {
        return rule;
    };
    let escapes = rest.iter().rev().take_while(|byte| **byte == b'\\').count();
    [&rest[..rest.len() - escapes % 2], b"[)]"].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hash_is_sha256_in_lower_case() {
        let digits = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
        assert_eq!(Password::of(b"abc").hex(), digits);
        assert_eq!(Password::from_hex(digits.as_bytes()), Some(Password::of(b"abc")));
        for wrong in [&digits.to_uppercase(), &digits[1..], &digits[2..], &format!("{digits}00")] {
            assert_eq!(Password::from_hex(wrong.as_bytes()), None, "{wrong}");
        }
    }

    #[test]
    fn pattern_in_a_selector_never_ends_in_a_parenthesis() {
        for (rule, written) in [("~c)", "~c[)]"), (r"&c\)", "&c[)]"), (r"~c\\)", r"~c\\[)]"), ("~(c", "~(c")]
        {
            assert_eq!(without_final_parenthesis(rule.into()), written.as_bytes());
        }
    }

    #[test]
    fn only_the_right_password_is_accepted() {
        let mut user = User::all_permissions(b"a").with_password(b"secret");
        assert!(user.check_password(b"secret"));
        for wrong in ["", "secre", "secrets", "Secret"] {
            assert!(!user.check_password(wrong.as_bytes()), "{wrong}");
        }
        user.enabled = false;
        assert!(!user.check_password(b"secret"));
    }

    #[test]
    fn password_is_parsed_from_its_hash() {
        let hex = Password::of(b"abc").hex();
        assert_eq!(Password::from_hex(hex.as_bytes()), Some(Password::of(b"abc")));
        assert_ne!(Password::from_hex(hex.as_bytes()), Some(Password::of(b"abd")));
        for bad in [&hex[1..], &hex.to_uppercase(), &hex.replace('b', "g"), ""] {
            assert_eq!(Password::from_hex(bad.as_bytes()), None, "{bad}");
        }
    }
}

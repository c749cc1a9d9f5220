//! Creates users from the rules of `ACL SETUSER` and of `user` lines.

use super::{AclContext, RuleError, User, Users, has_spaces, merged};
use tanist_text::quoted;
use tanist_types::Rng;

impl Users {
    /// Returns the user `name` with the rules of `ACL SETUSER` applied. A new user starts without
    /// permissions. `self` is not changed.
    ///
    /// # Errors
    /// The error reply for the first invalid rule.
    pub fn edited(&self, name: &[u8], words: &[&[u8]], context: AclContext<'_>) -> Result<User, String> {
        if has_spaces(name) {
            return Err("ERR Usernames can't contain spaces or null characters".to_owned());
        }
        let rules = merged(words.iter().copied()).map_err(|at| {
            format!("ERR Unmatched parenthesis in acl selector starting at '{}'.", quoted(words[at]))
        })?;
        self.changed(name, &rules, context).map_err(|(at, error)| {
            format!("ERR Error in ACL SETUSER modifier '{}': {error}", quoted(&rules[at]))
        })
    }

    /// Like [`Users::edited`], for a user that may have the result already: a password that the rules remove may be
    /// gone, and a selector is not added twice.
    ///
    /// # Errors
    /// The error reply for the first invalid rule.
    pub fn edited_again(
        &self,
        name: &[u8],
        words: &[&[u8]],
        context: AclContext<'_>,
    ) -> Result<User, String> {
        let Ok(mut rules) = merged(words.iter().copied()) else { return self.edited(name, words, context) };
        while let Err((at, RuleError::NoSuchPassword)) = self.changed(name, &rules, context) {
            rules.remove(at);
        }
        let mut user = self.edited(name, &rules.iter().map(Vec::as_slice).collect::<Vec<_>>(), context)?;
        for selector in user.selectors.split_off(1) {
            if !user.selectors[1..].contains(&selector) {
                user.selectors.push(selector);
            }
        }
        Ok(user)
    }
}

impl User {
    /// Creates a user from the arguments of a `user` line: name and rules.
    ///
    /// # Errors
    /// Why the line is invalid.
    pub fn from_line(args: &[Vec<u8>], context: AclContext<'_>) -> Result<User, String> {
        let (name, rules) = args.split_first().ok_or("a user needs a name")?;
        if has_spaces(name) {
            return Err("Spaces not allowed in ACL usernames".to_owned());
        }
        let rules = merged(rules.iter().map(Vec::as_slice))
            .map_err(|_| "Unmatched parenthesis in selector definition".to_owned())?;
        let mut user = User::without_permissions(name, context.channels);
        for rule in rules {
            user.apply(&rule, context).map_err(|error| format!("'{}': {error}", quoted(&rule)))?;
        }
        user.finish_rules();
        Ok(user)
    }
}

/// Returns a random password of `bits` bits as hexadecimal digits (`ACL GENPASS`).
///
/// # Errors
/// The error reply for an invalid length.
pub fn random_password(bits: i64, rng: &mut Rng) -> Result<String, &'static str> {
    if !(1..=4096).contains(&bits) {
        return Err(
            "ERR ACL GENPASS argument must be the number of bits for the output password, a positive \
                    number up to 4096",
        );
    }
    let digits = (bits as usize).div_ceil(4);
    let mut bytes = vec![0; digits.div_ceil(2)];
    rng.fill(&mut bytes);
    let mut hex = data_encoding::HEXLOWER.encode(&bytes);
    hex.truncate(digits);
    Ok(hex)
}

//! The conditions of `EXEC`, for the node that checks them and for a proxy that routes them.

use crate::prelude::*;
use crate::string::str_of;

/// A condition on one key.
#[derive(Clone, Copy, Debug)]
pub struct Condition<'b> {
    /// The index of the key among the arguments.
    pub index: usize,
    /// The key.
    pub key: &'b [u8],
    /// For `IFEQ` and `IFNE`, the string that it is compared with.
    value: Option<&'b [u8]>,
    /// The result of that comparison, or else of the key's lookup, with which the condition holds.
    expected: bool,
}

/// Parses `EXEC [IFEQ key value | IFNE key value | NX key | XX key ...]`.
///
/// # Errors
/// If a condition is unknown or incomplete.
pub fn parse<'b>(exec: Args<'_, 'b>) -> Result<Vec<Condition<'b>>, Error> {
    let (mut conditions, mut at) = (Vec::new(), 1);
    while let Some(word) = exec.get(at) {
        let kinds =
            [("IFEQ", (true, true)), ("IFNE", (true, false)), ("XX", (false, true)), ("NX", (false, false))];
        let (compares, expected) = keyword(word, kinds)?;
        let argument = |offset: usize| exec.get(at + offset).ok_or(Error::SYNTAX);
        let (key, value) = (argument(1)?, compares.then(|| argument(2)).transpose()?);
        conditions.push(Condition { index: at + 1, key, value, expected });
        at += 2 + usize::from(compares);
    }
    Ok(conditions)
}

impl Condition<'_> {
    /// Returns whether it holds in the selected database. A missing key differs from every string.
    ///
    /// # Errors
    /// If it compares a value of another type.
    pub fn holds(&self, ctx: &mut Ctx<'_>) -> Result<bool, Error> {
        let found = ctx.lookup(self.key, ctx.data.hash(self.key));
        let result = match found.zip(self.value) {
            Some((entry, value)) => str_of(entry)?.as_bytes(&mut itoa::Buffer::new()) == value,
            None => found.is_some(),
        };
        Ok(result == self.expected)
    }
}

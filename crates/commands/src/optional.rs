//! Effects that a replica applies if it has their command, and skips otherwise.
//!
//! A command that Redis or Valkey does not have would discard the whole transaction around it, and would stop an earlier
//! version of Tanist. All of them run a logged script, though, and a script can ignore the error.

use crate::Ctx;
use tanist_resp::Args;

/// The words before the key, and the command that follows it.
const HEAD: [&[u8]; 3] = [b"EVAL", b"redis.pcall(unpack(ARGV))", b"1"];
/// Maximum number of elements in one such effect. Lua unpacks no more than 8,000 arguments.
pub(crate) const MAX_ELEMENTS: usize = 1000;

impl Ctx<'_> {
    /// Logs an optional effect, whose only key is its first argument.
    pub(crate) fn optional_effect(&mut self, words: &[&[u8]]) {
        self.effect(&[&HEAD, &words[1..2], words].concat());
    }
}

/// Returns the command in a logged one, if that is an optional effect.
#[inline]
pub fn command_in<'a, 'b>(logged: Args<'a, 'b>) -> Option<Args<'a, 'b>> {
    let inner = HEAD.len() + 1;
    (logged.len() > inner && logged.iter().take(HEAD.len()).eq(HEAD)).then(|| logged.skip(inner))
}

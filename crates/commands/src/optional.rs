//! Effects that a replica applies if it has their command, and skips otherwise.
//!
//! A command that Redis or Valkey does not have would discard the whole transaction around it, and would stop an earlier
//! version of Tanist. All of them run a logged script, though, and a script can ignore the error.

use crate::Ctx;
use tanist_resp::Args;

/// The script that runs the command in its arguments, and ignores an error.
const ATTEMPT: &[u8] = b"redis.pcall(unpack(ARGV))";
/// The same for `XNACK key group FAIL IDS count id ... RETRYCOUNT count FORCE`. A server without it gives the entries to a
/// consumer with an empty name, as idle since 1970. With their former consumer, they would be deleted together with it.
const RELEASE: &[u8] = b"if type(redis.pcall(unpack(ARGV)))=='table' then for i=7,#ARGV-3 do \
    redis.pcall('XCLAIM',ARGV[2],ARGV[3],'',0,ARGV[i],'TIME',0,'RETRYCOUNT',ARGV[#ARGV-1],'FORCE','JUSTID') end end";
/// Maximum number of elements in one such effect. Lua unpacks no more than 8,000 arguments.
pub(crate) const MAX_ELEMENTS: usize = 1000;

fn in_script<'a>(script: &'a [u8], words: &[&'a [u8]]) -> Vec<&'a [u8]> {
    [&[b"EVAL", script, b"1", words[1]], words].concat()
}

/// Returns the optional form of a command whose only key is its first argument.
pub(crate) fn optional<'a>(words: &[&'a [u8]]) -> Vec<&'a [u8]> {
    in_script(ATTEMPT, words)
}

impl Ctx<'_> {
    /// Logs the [`optional`] form of a command.
    pub(crate) fn optional_effect(&mut self, words: &[&[u8]]) {
        self.effect(&optional(words));
    }

    /// Logs an `XNACK` of the form that [`RELEASE`] expects.
    pub(crate) fn release_effect(&mut self, words: &[&[u8]]) {
        self.effect(&in_script(RELEASE, words));
    }
}

/// Returns the command in a logged one, if that is an optional effect.
#[inline]
pub fn command_in<'a, 'b>(logged: Args<'a, 'b>) -> Option<Args<'a, 'b>> {
    let is_optional =
        logged.len() > 4 && logged.at(0) == b"EVAL" && [ATTEMPT, RELEASE].contains(&logged.at(1));
    (is_optional && logged.at(2) == b"1").then(|| logged.skip(4))
}

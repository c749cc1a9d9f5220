//! Numbers of error replies by their code, for `INFO errorstats`.
//!
//! Invariant: scripts choose their own codes, but they can neither fill the memory, nor displace the node's codes, nor
//! add a line or a field to `INFO`.

use std::collections::BTreeMap;
use tanist_text::line::is_disruptive;

/// Number of codes from which scripts add no more.
const MAX_CODES: usize = 128;
/// Maximum length of a code in bytes. A longer first word is no code.
const MAX_CODE: usize = 31;
/// Counts the errors of scripts whose code was not added. Valkey uses the same name.
const OVERFLOW: &str = "ERRORSTATS_OVERFLOW";

/// The counters.
#[derive(Debug, Default)]
pub(crate) struct ErrorCounts {
    by_code: BTreeMap<Box<str>, u64>,
    total: u64,
}

impl ErrorCounts {
    /// Counts an error of the node, whose codes are fixed.
    pub(crate) fn add(&mut self, code: &str) {
        self.total += 1;
        match self.by_code.get_mut(code) {
            Some(count) => *count += 1,
            None => _ = self.by_code.insert(code.into(), 1),
        }
    }

    /// Counts an error of a script that begins with this word.
    pub(crate) fn add_from_script(&mut self, word: &[u8]) {
        // In the reply, line breaks are spaces.
        let word = word.split(|b| b"\r\n".contains(b)).next().unwrap_or_default();
        if word.is_empty() || word.len() > MAX_CODE {
            return self.add("ERR");
        }
        let code = String::from_utf8_lossy(word).replace(|c| c == ':' || c == '#' || is_disruptive(c), "_");
        let fits =
            self.by_code.len() < MAX_CODES || code == "ERR" || self.by_code.contains_key(code.as_str());
        self.add(if fits { &code } else { OVERFLOW });
    }

    /// The number of all errors.
    pub(crate) fn total(&self) -> u64 {
        self.total
    }

    /// The codes and their numbers, in alphabetical order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, u64)> {
        self.by_code.iter().map(|(code, count)| (&**code, *count))
    }
}

//! The trace of a run: one line per event, identical for every run of a seed.
//!
//! Lines are only formatted if they are used.

use crate::clock::micros;
use std::collections::VecDeque;
use std::fmt;
use tanist_types::Mono;

/// What happens to the lines.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Tracing {
    /// They are not created.
    Off,
    /// They are hashed, and the last ones kept.
    Digest,
    /// Also printed to standard output.
    Print,
}

/// Number of lines kept for the report of a failure.
const MAX_KEPT_LINES: usize = 400;

/// Collects the lines.
#[derive(Debug)]
pub(crate) struct Trace {
    tracing: Tracing,
    hash: u64,
    lines: u64,
    last: VecDeque<String>,
}

impl Trace {
    pub(crate) fn new(tracing: Tracing) -> Trace {
        Trace { tracing, hash: 0xcbf2_9ce4_8422_2325, lines: 0, last: VecDeque::new() }
    }

    /// Whether lines are used at all.
    pub(crate) fn on(&self) -> bool {
        self.tracing != Tracing::Off
    }

    /// Adds a line.
    pub(crate) fn line(&mut self, at: Mono, text: fmt::Arguments<'_>) {
        if self.tracing == Tracing::Off {
            return;
        }
        let line = format!("{:>9} {text}", micros(at));
        self.lines += 1;
        // FNV-1a: the same on all platforms and versions.
        for b in line.bytes().chain(*b"\n") {
            self.hash = (self.hash ^ u64::from(b)).wrapping_mul(0x0100_0000_01b3);
        }
        if self.tracing == Tracing::Print {
            println!("{line}");
        }
        if self.last.len() == MAX_KEPT_LINES {
            self.last.pop_front();
        }
        self.last.push_back(line);
    }

    /// The number of lines and their hash.
    pub(crate) fn digest(&self) -> (u64, u64) {
        (self.lines, self.hash)
    }

    /// The last lines.
    pub(crate) fn last(&self) -> impl Iterator<Item = &str> {
        self.last.iter().map(String::as_str)
    }
}

/// Prints protocol data readably and shortens it.
pub(crate) struct Text<'a>(pub(crate) &'a [u8]);

impl fmt::Display for Text<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const MAX_TEXT: usize = 160;
        let shown = &self.0[..self.0.len().min(MAX_TEXT)];
        write!(f, "{}", shown.escape_ascii())?;
        if self.0.len() > MAX_TEXT {
            write!(f, "... {} bytes", self.0.len())?;
        }
        Ok(())
    }
}

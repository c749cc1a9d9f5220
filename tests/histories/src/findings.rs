//! The result of a check.

use crate::Operation;
use std::collections::{BTreeMap, BTreeSet};

/// Number of anomalies of a kind that are explained. The others are only counted.
const EXAMPLES: u64 = 3;

/// A contradiction between operations.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Anomaly {
    #[allow(missing_docs)]
    pub kind: &'static str,
    /// Indexes of the operations in the history that contradict each other.
    pub operations: Vec<usize>,
    /// Why they do.
    pub explanation: String,
}

/// What a checker has found.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Findings {
    /// Number of checked operations.
    pub checked: u64,
    /// Number of anomalies of each kind.
    pub counts: BTreeMap<&'static str, u64>,
    /// The first ones of each kind.
    pub examples: Vec<Anomaly>,
    /// Indexes of the acknowledged writes that are `lost`. A transaction counts once.
    pub lost: BTreeSet<usize>,
}

impl Findings {
    /// Whether there is no anomaly.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        self.counts.is_empty()
    }

    /// Number of anomalies of a kind.
    #[must_use]
    pub fn count(&self, kind: &str) -> u64 {
        self.counts.get(kind).copied().unwrap_or(0)
    }

    /// The kinds of the anomalies, separated by spaces.
    #[cfg(test)]
    pub(crate) fn kinds(&self) -> String {
        self.counts.keys().copied().collect::<Vec<_>>().join(" ")
    }

    pub(crate) fn add(
        &mut self,
        kind: &'static str,
        operations: impl Into<Vec<usize>>,
        explanation: impl FnOnce() -> String,
    ) {
        let count = self.counts.entry(kind).or_default();
        *count += 1;
        let operations = operations.into();
        if kind == "lost" {
            // The write comes first, then the read that lacks it.
            self.lost.extend(operations.first());
        }
        if *count <= EXAMPLES {
            self.examples.push(Anomaly { kind, operations, explanation: explanation() });
        }
    }
}

impl Anomaly {
    /// The explanation, and the operations that it is about.
    #[must_use]
    pub fn report(&self, history: &[Operation]) -> String {
        let mut text = format!("{}: {}", self.kind, self.explanation);
        for operation in self.operations.iter().filter_map(|&index| history.get(index)) {
            text.push_str("\n    ");
            text.push_str(&shortened(operation.to_string()));
        }
        text
    }
}

/// Cuts long reads in the middle: they differ at their end.
fn shortened(line: String) -> String {
    const START: usize = 160;
    const END: usize = 80;
    if line.len() <= START + END {
        return line;
    }
    // The lines are ASCII.
    format!("{} ... {}", &line[..START], &line[line.len() - END..])
}

//! Operations and their results.

use serde::{Deserialize, Serialize};
use tanist_local::clients::checker::Outcome;

/// What one client did, from the request to the reply.
#[derive(Clone, PartialEq, Eq, Debug, Deserialize, Serialize)]
pub struct Operation {
    /// Number of the client. It sends one operation after the other.
    pub client: u32,
    /// When the request was sent, in microseconds since the start of the run.
    pub begin: u64,
    /// When the reply arrived, or the client stopped waiting.
    pub end: u64,
    #[allow(missing_docs)]
    pub outcome: Outcome,
    /// The request; results are those of an [`Outcome::Acked`].
    #[serde(flatten)]
    pub action: Action,
}

impl Operation {
    /// Whether it was acknowledged before the other one began. The other one must then see its effect.
    pub(crate) fn is_done_before(&self, other: &Operation) -> bool {
        self.outcome.is_acked() && self.end < other.begin
    }

    /// Whether the other one can see its effect: it was not refused, and began before the other one ended.
    pub(crate) fn may_affect(&self, other: &Operation) -> bool {
        self.outcome != Outcome::Refused && self.begin <= other.end
    }

    /// An operation that takes a microsecond.
    #[cfg(test)]
    pub(crate) fn at(begin: u64, outcome: Outcome, action: Action) -> Operation {
        Operation { client: 0, begin, end: begin + 1, outcome, action }
    }
}

/// A request and its result. Values and elements are unique within their key.
#[derive(Clone, PartialEq, Eq, Debug, Deserialize, Serialize)]
#[allow(missing_docs)]
#[serde(tag = "action", rename_all = "lowercase")]
pub enum Action {
    /// [`crate::Workload::Set`]
    Add {
        key: u64,
        element: u64,
    },
    Remove {
        key: u64,
        element: u64,
    },
    Elements {
        key: u64,
        elements: Vec<u64>,
    },
    /// [`crate::Workload::Register`]: 0 is the value of a missing key and is never written.
    Write {
        key: u64,
        value: u64,
    },
    Read {
        key: u64,
        value: u64,
    },
    /// [`crate::Workload::ListAppend`]
    Transaction {
        steps: Vec<Step>,
    },
    /// [`crate::Workload::Counter`]
    Increment {
        key: u64,
        by: u64,
    },
    Count {
        key: u64,
        value: u64,
    },
    /// [`crate::Workload::Bank`]
    Transfer {
        from: u64,
        to: u64,
        amount: u64,
    },
    /// All balances, in the order of the accounts.
    Balances {
        balances: Vec<i64>,
    },
    /// [`crate::Workload::Queue`]
    Push {
        key: u64,
        element: u64,
    },
    /// `None` if nothing arrived in time.
    Pop {
        key: u64,
        element: Option<u64>,
    },
    /// All elements that are left at the end of the run.
    Rest {
        key: u64,
        elements: Vec<u64>,
    },
    /// [`crate::Workload::Expiry`]: write a value that expires after `ttl` microseconds.
    Lend {
        key: u64,
        value: u64,
        ttl: u64,
    },
    /// Read it; 0 if there is none.
    Look {
        key: u64,
        value: u64,
    },
}

/// A part of a transaction on lists.
#[derive(Clone, PartialEq, Eq, Debug, Deserialize, Serialize)]
#[allow(missing_docs)]
#[serde(untagged)]
pub enum Step {
    Append {
        key: u64,
        #[serde(rename = "append")]
        element: u64,
    },
    Read {
        key: u64,
        #[serde(rename = "read")]
        elements: Vec<u64>,
    },
}

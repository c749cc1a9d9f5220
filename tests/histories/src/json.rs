//! Operations as lines of JSON.
//!
//! Each has `client`, `begin`, `end`, `outcome` (`ok`, `refused`, `unknown`) and `action`, and the fields of the action:
//! `{"client":3,"begin":10,"end":25,"outcome":"ok","action":"write","key":1,"value":7}`.

use std::fmt;

use crate::Operation;

impl fmt::Display for Operation {
    /// Writes the line without its line end.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&serde_json::to_string(self).map_err(|_| fmt::Error)?)
    }
}

impl Operation {
    /// Parses a line.
    ///
    /// # Errors
    /// If it is not an operation.
    pub fn parse(line: &str) -> serde_json::Result<Operation> {
        serde_json::from_str(line)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Action, Outcome, Step};

    #[test]
    fn operations_round_trip() {
        let (key, element, value) = (1, 2, 3);
        for action in [
            Action::Add { key, element },
            Action::Remove { key, element },
            Action::Elements { key, elements: vec![2, u64::MAX] },
            Action::Write { key, value },
            Action::Read { key, value },
            Action::Transaction {
                steps: vec![Step::Append { key, element }, Step::Read { key, elements: vec![] }],
            },
            Action::Increment { key, by: 1 },
            Action::Count { key, value },
            Action::Transfer { from: 1, to: 2, amount: 3 },
            Action::Balances { balances: vec![-1, 5] },
            Action::Push { key, element },
            Action::Pop { key, element: None },
            Action::Pop { key, element: Some(element) },
            Action::Rest { key, elements: vec![] },
            Action::Lend { key, value, ttl: 4 },
            Action::Look { key, value },
        ] {
            for outcome in [Outcome::Acked, Outcome::Refused, Outcome::Unknown] {
                let operation = Operation { client: 3, begin: 10, end: 25, outcome, action: action.clone() };
                let line = operation.to_string();
                assert_eq!(Operation::parse(&line).expect(&line), operation);
            }
        }
    }

    #[test]
    fn stored_lines_keep_their_fields() {
        for action in [
            r#""transaction","steps":[{"key":1,"append":2},{"key":1,"read":[2]}]"#,
            r#""balances","balances":[-1]"#,
        ] {
            let line = format!(r#"{{"client":3,"begin":10,"end":25,"outcome":"ok","action":{action}}}"#);
            assert_eq!(Operation::parse(&line).expect(&line).to_string(), line);
        }
    }

    #[test]
    fn errors_name_the_field() {
        for (line, expected) in [
            (r#"{"client":1,"begin":1,"end":1}"#, "`outcome`"),
            (r#"{"outcome":"ok","begin":1}"#, "`client`"),
            (r#"{"outcome":"ok","client":-1}"#, "`-1`"),
            (r#"{"outcome":"ok","client":1,"begin":1,"end":1}"#, "`action`"),
            (r#"{"outcome":"ok","client":1,"begin":1,"end":1,"action":"read","key":1}"#, "`value`"),
            ("{", "EOF"),
        ] {
            let error = Operation::parse(line).expect_err(line).to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}

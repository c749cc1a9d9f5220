//! The replication ids that the primaries of a group have reported. They distinguish the log of the group from that of another
//! server when the primary is down, and they are stored, so that they also do after a restart of the sentinel.

use std::fmt;
use std::str::FromStr;
use tanist_types::ReplId;

/// Number of ids that are kept. Each promotion or restart of the primary adds one.
const KEPT: usize = 8;

/// The last ids, oldest first.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct History(Vec<ReplId>);

impl History {
    /// Adds the id of a primary. Returns whether it is new.
    pub fn record(&mut self, id: ReplId) -> bool {
        if self.0.contains(&id) {
            return false;
        }
        if self.0.len() == KEPT {
            self.0.remove(0);
        }
        self.0.push(id);
        true
    }

    /// Returns whether no primary has reported an id.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether a log with this id is known not to come from one of these primaries.
    #[must_use]
    pub fn rules_out(&self, id: Option<ReplId>) -> bool {
        !self.is_empty() && id.is_some_and(|id| !self.0.contains(&id))
    }

    /// Returns the id that was added last.
    #[must_use]
    pub fn latest(&self) -> Option<ReplId> {
        self.0.last().copied()
    }
}

impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.iter().map(ToString::to_string).collect::<Vec<_>>().join(","))
    }
}

impl FromStr for History {
    type Err = <ReplId as FromStr>::Err;

    fn from_str(text: &str) -> Result<History, Self::Err> {
        let mut history = History::default();
        for id in text.split(',') {
            history.record(id.parse()?);
        }
        Ok(history)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tanist_types::Rng;

    #[test]
    fn only_the_last_ids_are_kept_and_survive_the_file() {
        let ids: Vec<ReplId> =
            (0..=KEPT as u64).map(|seed| ReplId::random(&mut Rng::from_seed(seed))).collect();
        let mut history = History::default();
        assert!(!history.rules_out(Some(ids[0])), "nothing is known yet");
        assert!(ids.iter().all(|id| history.record(*id)) && !history.record(ids[1]));
        let history: History = history.to_string().parse().unwrap();
        assert!(history.rules_out(Some(ids[0])));
        assert!(!history.rules_out(None) && ids[1..].iter().all(|id| !history.rules_out(Some(*id))));
    }
}

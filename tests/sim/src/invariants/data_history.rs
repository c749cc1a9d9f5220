//! W20: what a node without replicas has after a restart.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::time::Duration;
use tanist_types::{LogPos, Mono};

/// The data of one node at the positions of its log. Positions within a step are missing.
#[derive(Debug, Default)]
pub(crate) struct DataHistory {
    /// When each position was reached, and at some of them a hash of the data.
    states: BTreeMap<LogPos, (Mono, Option<String>)>,
    /// When the process ended.
    ended: Mono,
    /// Maximum age of lost entries, if there is one.
    max_loss: Option<Duration>,
}

impl DataHistory {
    pub(super) fn new(max_loss: Option<Duration>) -> DataHistory {
        DataHistory { max_loss, ..DataHistory::default() }
    }

    /// Records a position after a step. Calls `data` for a part of them: a hash of all data takes time.
    pub(crate) fn record(&mut self, now: Mono, position: LogPos, data: impl FnOnce() -> String) {
        if self.states.last_key_value().is_none_or(|(last, _)| *last != position) {
            let data = position.0.is_multiple_of(16).then(data);
            self.states.insert(position, (now, data));
        }
    }

    /// Records the end of the process and its data. After a crash, it usually continues from there.
    pub(crate) fn ended(&mut self, now: Mono, data: Option<String>) {
        self.ended = now;
        if let Some(data) = data
            && let Some(mut last) = self.states.last_entry()
        {
            last.get_mut().1 = Some(data);
        }
    }

    /// Checks the data after a restart: it is that of an earlier position, and nothing old is missing.
    pub(crate) fn loaded(&mut self, position: LogPos, data: &str) -> Result<(), String> {
        let Some((&last, _)) = self.states.last_key_value() else { return Ok(()) };
        if position > last {
            return Err(format!("W20: the log ended at {last} and continues at {position}"));
        }
        if let Some((_, Some(before))) = self.states.get(&position)
            && before != data
        {
            return Err(format!("W20: the data at {position} is not that of before the restart"));
        }
        let lost = (Bound::Excluded(position), Bound::Unbounded);
        if let Some((first, (at, _))) = self.states.range(lost).next()
            && let age = self.ended.since(*at)
            && self.max_loss.is_some_and(|max| age > max)
        {
            return Err(format!("W20: the log up to {first} was lost after {age:?}"));
        }
        self.states.retain(|at, _| *at <= position);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn loaded(position: u64, data: &str) -> Result<(), String> {
        let mut history = DataHistory::new(Some(Duration::from_secs(2)));
        for n in 1..=5 {
            history.record(Mono::from_millis(n * 1_000), LogPos(n * 32), || n.to_string());
        }
        history.ended(Mono::from_millis(5_500), Some("5".into()));
        history.loaded(LogPos(position), data)
    }

    #[test]
    fn loaded_data_must_match_its_position() {
        assert_eq!(loaded(160, "5"), Ok(()));
        assert_eq!(loaded(128, "4"), Ok(()));
        assert_eq!(loaded(130, "?"), Ok(()), "within a step");
        assert!(loaded(128, "3").unwrap_err().contains("not that of before"));
        assert!(loaded(161, "5").unwrap_err().contains("ended at"));
    }

    #[test]
    fn loss_of_old_entries_is_detected() {
        assert!(loaded(64, "2").unwrap_err().contains("after 2.5s"));
    }
}

//! Finds the places in a log that a second can mean, when the clock of its primaries has jumped.
//!
//! The jumps divide a log into *runs*, in each of which the timestamps only grow. A run whose jump the next one undoes was
//! written with a wrong clock. A pause, as in an outage, is no jump if the backup has seen it pass.

use std::ops::{Range, RangeInclusive};

use serde::{Deserialize, Serialize};

use crate::time::Second;

/// A smaller jump forward is within the error of its measurement.
const MIN_LEAP: i64 = 5;
/// The sizes of two jumps are known to one second each.
const TOLERANCE: u64 = 2;
const MAX_JUMPS: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Jump {
    /// That of the timestamp `to`.
    offset: u64,
    from: Second,
    to: Second,
    /// The seconds between the arrivals of both, or zero if that is not known.
    #[serde(default)]
    waited: i64,
}

impl Jump {
    fn shift(self) -> i64 {
        self.to.0.saturating_sub(self.from.0).saturating_sub(self.waited.max(1))
    }

    fn skips(self, second: Second) -> bool {
        self.from < second && second < self.to
    }

    fn is_forward(self) -> bool {
        self.to > self.from
    }

    fn is_undone_by(self, next: Jump) -> bool {
        self.is_forward() != next.is_forward()
            && self.shift().saturating_add(next.shift()).unsigned_abs() <= TOLERANCE
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Clock {
    jumps: Vec<Jump>,
    /// The seconds that earlier jumps have touched, which are no longer listed.
    unclear: Option<RangeInclusive<Second>>,
}

/// A place that a second can mean: the first timestamp within `offsets` that is not before `second`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reading {
    pub(crate) offsets: Range<u64>,
    pub(crate) second: Second,
    pub(crate) certainty: Certainty,
    /// The seconds of its run.
    pub(crate) run: RangeInclusive<Second>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Certainty {
    /// The clock has shown that second, or the log has paused during it.
    Exact,
    /// The clock was wrong, and the place was derived from the size of its jump.
    Estimate,
    /// The log has skipped that second. It may have paused, or its clock was wrong before or afterwards.
    Skipped,
}

impl Clock {
    /// Records that the timestamp `to` at this offset follows the timestamp `from`, and has arrived `waited` seconds after it.
    pub(crate) fn note(&mut self, offset: u64, from: Second, to: Second, waited: i64) {
        let jump = Jump { offset, from, to, waited };
        if to >= from && jump.shift() < MIN_LEAP {
            return;
        }
        // The steps forward between a jump and its correction were pauses.
        let since = self.jumps.iter().rposition(|it| it.is_undone_by(jump) || !it.is_forward());
        if let Some(at) = since.filter(|at| self.jumps[*at].is_undone_by(jump)) {
            self.jumps.truncate(at + 1);
        }
        self.jumps.push(jump);
        if self.jumps.len() > MAX_JUMPS {
            let Jump { from, to, .. } = self.jumps.remove(0);
            let (first, last) = self.unclear.take().map_or((from, from), RangeInclusive::into_inner);
            self.unclear = Some(first.min(from).min(to)..=last.max(from).max(to));
        }
    }

    /// Takes the jumps up to this offset from another clock.
    pub(crate) fn replace_until(&mut self, offset: u64, earlier: Clock) {
        self.unclear = self.unclear.take().or(earlier.unclear);
        let later = std::mem::replace(&mut self.jumps, earlier.jumps);
        later
            .into_iter()
            .filter(|it| it.offset > offset)
            .for_each(|it| self.note(it.offset, it.from, it.to, it.waited));
    }

    /// Returns the seconds before and after each jump that follows this offset.
    pub(crate) fn jumps_after(&self, offset: u64) -> impl Iterator<Item = [Second; 2]> {
        self.jumps.iter().filter(move |jump| jump.offset > offset).map(|jump| [jump.from, jump.to])
    }

    /// Returns by how many seconds each jump has moved the clock.
    pub(crate) fn shifts(&self) -> impl Iterator<Item = i64> {
        self.jumps.iter().map(|jump| jump.shift())
    }

    /// Returns whether the jumps around this second are no longer known.
    pub(crate) fn is_unclear(&self, second: Second) -> bool {
        self.unclear.as_ref().is_some_and(|seconds| seconds.contains(&second))
    }

    /// Returns all seconds that a part of the log can have, from those at its beginning and its end.
    pub(crate) fn span(&self, offsets: Range<u64>, first: Second, last: Second) -> RangeInclusive<Second> {
        let jumps = self.jumps.iter().filter(|jump| offsets.contains(&jump.offset));
        let is_unlisted = self.jumps.first().is_some_and(|jump| offsets.start < jump.offset);
        let unlisted = self.unclear.iter().filter(|_| is_unlisted).flat_map(|it| [*it.start(), *it.end()]);
        let seconds = jumps.flat_map(|jump| [jump.from, jump.to]).chain(unlisted);
        let (min, max) =
            seconds.fold((first.min(last), first.max(last)), |(min, max), it| (min.min(it), max.max(it)));
        min..=max
    }

    /// Returns the earliest second that the log has shown after it had reached `since`.
    pub(crate) fn earliest_after(&self, since: Second) -> Second {
        self.jumps.iter().filter(|jump| jump.from >= since).map(|jump| jump.to).fold(since, Second::min)
    }

    /// Returns the meanings of `second`, in the order of the log. That begins with `first` at the offset `start`, and ends with
    /// `last`.
    pub(crate) fn readings(
        &self,
        (start, first): (u64, Second),
        last: Second,
        second: Second,
    ) -> Vec<Reading> {
        // Whether each run was written with a wrong clock.
        let mut is_wrong = vec![false; self.jumps.len() + 1];
        for run in 1..self.jumps.len() {
            is_wrong[run] = !is_wrong[run - 1] && self.jumps[run - 1].is_undone_by(self.jumps[run]);
        }
        // A jump that has skipped the second, and that no other one explains.
        let leap = |at: usize| {
            let jump = self.jumps.get(at).filter(|jump| jump.offset > start && jump.skips(second));
            jump.filter(|_| !is_wrong[at] && !is_wrong[at + 1])
        };
        let mut readings = Vec::new();
        for (run, is_wrong) in is_wrong.iter().enumerate() {
            let (entry, exit) = (run.checked_sub(1).map(|at| self.jumps[at]), self.jumps.get(run).copied());
            let offsets = entry.map_or(0, |jump| jump.offset)..exit.map_or(u64::MAX, |jump| jump.offset);
            // Retention has removed the log before `start`.
            if offsets.end <= start {
                continue;
            }
            let low = entry.filter(|jump| jump.offset > start).map_or(first, |jump| jump.to);
            let high = exit.map_or(last, |jump| jump.from);
            let mut add = |second, certainty| {
                if certainty == Certainty::Skipped || (low..=high).contains(&second) {
                    readings.push(Reading { offsets: offsets.clone(), second, certainty, run: low..=high });
                }
            };
            add(second, Certainty::Exact);
            if let Some(jump) = run.checked_sub(1).and_then(leap) {
                add(second, Certainty::Skipped);
                add(second.plus(jump.shift()), Certainty::Estimate);
            }
            if let Some(jump) = leap(run) {
                add(second.plus(jump.shift().saturating_neg()), Certainty::Estimate);
            }
            if let Some((entry, exit)) = entry.zip(exit).filter(|_| *is_wrong)
                && entry.from < second
                && second <= exit.to
            {
                let shown = second.plus(entry.shift()).min(high);
                add(if entry.offset > start { shown.max(low) } else { shown }, Certainty::Estimate);
            }
        }
        readings
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Returns the clock of a log whose timestamps have their indexes as offsets.
    fn clock(times: &[i64]) -> Clock {
        let mut clock = Clock::default();
        (1..times.len()).for_each(|at| clock.note(at as u64, Second(times[at - 1]), Second(times[at]), 1));
        clock
    }

    /// Returns the offsets that a second can mean, and whether each is in doubt.
    fn places(times: &[i64], second: i64) -> Vec<(usize, bool)> {
        let readings =
            clock(times).readings((0, Second(times[0])), Second(times[times.len() - 1]), Second(second));
        let place = |reading: Reading| {
            let is_stop =
                |at: &usize| reading.offsets.contains(&(*at as u64)) && times[*at] >= reading.second.0;
            ((0..times.len()).find(is_stop).unwrap(), reading.certainty != Certainty::Exact)
        };
        readings.into_iter().map(place).collect()
    }

    #[test]
    fn second_after_a_wrong_clock_is_exact_and_one_during_it_is_an_estimate() {
        for wrong in [3602, -98] {
            let times = [0, 1, wrong, wrong + 1, 4, 5, 6];
            assert_eq!(
                [1, 2, 3, 5].map(|second| places(&times, second)),
                [[(1, false)], [(2, true)], [(3, true)], [(5, false)]]
            );
            assert_eq!((places(&times, wrong + 1), places(&times, 7)), (vec![(3, false)], vec![]));
        }
    }

    #[test]
    fn second_that_is_repeated_has_two_places_and_one_that_is_skipped_has_three() {
        assert_eq!(places(&[10, 11, 12, 11, 12, 13], 12), [(2, false), (4, false)]);
        let times = Vec::from_iter((0..20).chain(30..50));
        assert_eq!(places(&times, 25), [(15, true), (20, true), (25, true)]);
    }

    #[test]
    fn time_that_the_backup_has_waited_is_no_part_of_a_jump() {
        let mut clock = Clock::default();
        for (offset, from, to, waited) in [(1, 10, 70, 59), (2, 100, 73, 3), (3, 90, 124, 4)] {
            clock.note(offset, Second(from), Second(to), waited);
        }
        let found = |second| {
            let readings = clock.readings((0, Second(0)), Second(200), Second(second));
            Vec::from_iter(readings.iter().map(|reading| (reading.second.0, reading.certainty)))
        };
        assert_eq!([40, 110].map(found), [[(40, Certainty::Exact)], [(80, Certainty::Estimate)]]);
    }

    #[test]
    fn pause_or_correction_in_steps_does_not_hide_a_wrong_clock() {
        assert_eq!(places(&[0, 51, 52, 60, 61, 12, 13], 10), [(3, true)]);
        assert_eq!(places(&[0, 51, 52, 33, 34, 5, 6], 2), [(1, true), (2, true)]);
        assert_eq!(places(&[0, 1000, 1001], 500), [(1, true)]);
        let kept =
            |second| clock(&[0, -99, -98, 3, 4]).readings((2, Second(-98)), Second(4), Second(second)).len();
        assert_eq!([-50, 1, 2, 4].map(kept), [0, 0, 1, 1]);
    }

    #[test]
    fn forgotten_jumps_leave_their_seconds_unclear() {
        let times = Vec::from_iter((0..=MAX_JUMPS as i64).flat_map(|i| [4 * i + 1, 4 * i]));
        assert_eq!([0, 1, 4].map(|second| clock(&times).is_unclear(Second(second))), [true, true, false]);
    }

    proptest! {
        #[test]
        fn each_timestamp_is_among_the_places_of_its_second(steps in proptest::collection::vec(prop_oneof![Just(1), -9..9_i64], 1..30)) {
            let times = Vec::from_iter(steps.iter().scan(0, |time, step| { *time += step; Some(*time) }));
            for at in (0..times.len()).filter(|at| *at == 0 || times[at - 1] != times[*at]) {
                prop_assert!(places(&times, times[at]).contains(&(at, false)), "{times:?} {at}");
            }
        }
    }
}

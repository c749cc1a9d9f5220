//! Parses the durations of options. Each takes a unit, as in `30s`, and has a unit of its own for a bare number.

use std::ops::RangeInclusive;
use std::time::Duration;

use tanist_advice::units::{parse_time, time};

/// A parser for an option. Its error says what was expected.
type Parser = fn(&str) -> Result<Duration, String>;

/// Parses a duration whose bare number means seconds.
pub fn seconds(text: &str) -> Result<Duration, String> {
    parse(text, Duration::from_secs(1))
}

/// Parses a duration whose bare number means milliseconds.
pub fn millis(text: &str) -> Result<Duration, String> {
    parse(text, Duration::from_millis(1))
}

/// Returns a parser that refuses the durations outside of a range.
pub fn within(
    parser: Parser,
    range: RangeInclusive<Duration>,
) -> impl Fn(&str) -> Result<Duration, String> + Clone + Send + Sync {
    move |text| match parser(text)? {
        short if short < *range.start() => Err(format!("must be at least {}", time(*range.start()))),
        long if long > *range.end() => Err(format!("must be at most {}", time(*range.end()))),
        duration => Ok(duration),
    }
}

/// Returns the value for a directive, rounded up to milliseconds.
pub fn whole_millis(duration: Duration) -> u64 {
    duration.as_micros().div_ceil(1000) as u64
}

/// The result is at most `u64::MAX` microseconds, which can be added to any `Instant`.
fn parse(text: &str, unit: Duration) -> Result<Duration, String> {
    match text.parse::<f64>() {
        Ok(number) if number >= 0.0 => {
            Ok(Duration::from_micros((number * unit.as_micros() as f64).round() as u64))
        }
        _ => parse_time(text),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[test]
    fn malformed_and_excessive_durations_are_refused() {
        for text in ["", "s", "-1", "-1s", "NaN", "5 fortnights", "1s1"] {
            assert!(seconds(text).unwrap_err().contains("such as 500ms"), "{text}");
        }
        let limited = within(seconds, Duration::from_millis(1)..=Duration::from_secs(60));
        assert_eq!(limited("0").unwrap_err(), "must be at least 1 ms");
        assert_eq!(limited("61").unwrap_err(), "must be at most 60 s");
        assert_eq!(limited("1m"), Ok(Duration::from_secs(60)));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn unit_overrides_that_of_the_option(number in 0..1_u64 << 20) {
            prop_assert_eq!(seconds(&number.to_string()), Ok(Duration::from_secs(number)));
            prop_assert_eq!(millis(&number.to_string()), Ok(Duration::from_millis(number)));
            for (unit, ms) in [("ms", 1), ("s", 1000), ("m", 60_000), ("min", 60_000), ("h", 3_600_000)] {
                let (text, expected) = (format!("{number}{unit}"), Ok(Duration::from_millis(number * ms)));
                prop_assert_eq!([seconds(&text), millis(&text)], [expected.clone(), expected]);
            }
        }

        #[test]
        fn any_accepted_duration_makes_a_deadline(text in "(inf|[0-9]{1,30}|[0-9.,e+-]{0,8})(ms|s|d|\\PC)?") {
            prop_assert!(Instant::now().checked_add(seconds(&text).unwrap_or_default()).is_some());
        }
    }
}

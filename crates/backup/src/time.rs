//! Points in time as users write and read them.

use std::fmt;
use std::time::Duration;

use jiff::civil::DateTime;
use jiff::fmt::temporal::Pieces;
use jiff::tz::{AmbiguousOffset, TimeZone};
use serde::{Deserialize, Serialize};

/// The beginning of a second, counted from 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Second(pub(crate) i64);

impl Second {
    /// Returns the present one, by the clock of this host.
    pub(crate) fn now() -> Second {
        Second(jiff::Timestamp::now().as_second())
    }

    pub(crate) fn plus(self, seconds: i64) -> Second {
        Second(self.0.saturating_add(seconds))
    }

    pub(crate) fn minus(self, time: Duration) -> Second {
        Second(self.0.saturating_sub_unsigned(time.as_secs()))
    }

    /// Returns the time that has passed since.
    pub(crate) fn age(self) -> Duration {
        let millis = jiff::Timestamp::now().as_millisecond().saturating_sub(self.0.saturating_mul(1000));
        Duration::from_millis(millis.try_into().unwrap_or(0))
    }

    /// Returns it as a part of a name, which sorts by time: `20270105T133107Z`.
    pub(crate) fn compact(self) -> String {
        jiff::Timestamp::from_second(self.0).unwrap_or_default().strftime("%Y%m%dT%H%M%SZ").to_string()
    }

    /// Returns the second at the beginning of a name such as `20270105T133107000Z-5f1c09a2`.
    pub(crate) fn of_name(name: &str) -> Option<Second> {
        let civil = DateTime::strptime("%Y%m%dT%H%M%S", name.get(..15)?).ok()?;
        Some(Second(TimeZone::UTC.to_timestamp(civil).ok()?.as_second()))
    }

    /// Parses the value of an option, which can be copied from the logs and the JSON of our programs. A fraction is left out.
    /// Without an offset, it is in the time zone of this host.
    pub(crate) fn parse(text: &str) -> Result<Second, String> {
        Second::parse_in(text, || match TimeZone::try_system() {
            // Many containers have no time zone.
            Err(_) if std::env::var_os("TZ").is_none() => Ok(TimeZone::UTC),
            zone => {
                zone.map_err(|_| "TZ names an unknown time zone; add an offset such as Z or +01:00".into())
            }
        })
    }

    fn parse_in(text: &str, zone: impl FnOnce() -> Result<TimeZone, String>) -> Result<Second, String> {
        const EXPECTED: &str =
            "expected a date with a time, such as '2027-01-05 14:31:07' or 2027-01-05T13:31:07Z";
        let text = text.trim().trim_matches(['"', '\'']);
        // The seconds and the milliseconds since 1970 can be told apart from 1973 on.
        match text.parse() {
            Ok(seconds @ 100_000_000..100_000_000_000) => return Ok(Second(seconds)),
            Ok(millis @ 100_000_000_000..100_000_000_000_000) => return Ok(Second(millis / 1000)),
            _ => {}
        }
        let of_log = DateTime::strptime("%d %b %Y %H:%M:%S%.f", text).map(|civil| civil.to_string());
        let text = of_log.unwrap_or_else(|_| text.replace(" UTC", "Z").replace(" +", "+").replace(" -", "-"));
        let pieces = Pieces::parse(&text).map_err(|_| EXPECTED)?;
        let time =
            pieces.time().and_then(|time| time.with().subsec_nanosecond(0).build().ok()).ok_or(EXPECTED)?;
        let civil = DateTime::from_parts(pieces.date(), time);
        let zone = match (pieces.to_numeric_offset(), pieces.to_time_zone()) {
            (Some(offset), _) => TimeZone::fixed(offset),
            (None, Ok(Some(named))) => named,
            (None, Ok(None)) => zone()?,
            (None, Err(_)) => return Err("that time zone is unknown".to_owned()),
        };
        match zone.to_ambiguous_timestamp(civil).offset() {
            AmbiguousOffset::Unambiguous { offset } => {
                offset.to_timestamp(civil).map(|at| Second(at.as_second())).map_err(|_| EXPECTED.to_owned())
            }
            AmbiguousOffset::Fold { before, after } => Err(format!(
                "that time is ambiguous, because the clocks were set back; add the offset {before} or {after}"
            )),
            AmbiguousOffset::Gap { .. } => {
                Err("that time does not exist, because the clocks were set forward".to_owned())
            }
        }
    }
}

/// The local time with its offset, which [`Second::parse`] accepts on any host.
impl fmt::Display for Second {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match jiff::Timestamp::from_second(self.0) {
            Ok(at) => {
                write!(f, "{}", at.to_zoned_datetime(TimeZone::system()).strftime("%Y-%m-%d %H:%M:%S%:z"))
            }
            Err(_) => write!(f, "second {}", self.0),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn in_berlin(text: &str) -> Result<Second, String> {
        Second::parse_in(text, || Ok(TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap()))
    }

    #[test]
    fn time_is_local_unless_it_has_an_offset() {
        for text in [
            "2027-01-05 14:31:07",
            " 2027-01-05T14:31:07\r",
            "2027-01-05T13:31:07Z",
            "2027-01-05 13:31:07 UTC",
            "2027-01-05 08:31:07 -0500",
            "2027-01-05 15:31:07+02:00",
            "05 Jan 2027 14:31:07.987",
            "2027-01-05T13:31:07.987654Z",
            "20270105T133107Z",
            "1799155867",
            "1799155867987",
        ] {
            assert_eq!(in_berlin(text), Ok(Second(1_799_155_867)), "{text}");
        }
    }

    #[test]
    fn time_that_names_no_single_second_is_refused() {
        for (text, why) in [
            ("2027-10-31 02:30:00", "ambiguous"),
            ("2027-03-28 02:30:00", "does not exist"),
            ("2027-01-05", "expected a date with a time"),
            ("14:31:07", "expected a date with a time"),
            ("01/05/2027 14:31", "expected a date with a time"),
            ("20270105", "expected a date with a time"),
        ] {
            assert!(in_berlin(text).unwrap_err().contains(why), "{text}");
        }
        assert!(in_berlin("2027-10-31 02:30:00+02").is_ok());
    }

    proptest! {
        #[test]
        fn printed_time_is_parsed_in_any_zone(second in 1_000_000_000..4_000_000_000_i64) {
            prop_assert_eq!(in_berlin(&Second(second).to_string()), Ok(Second(second)));
        }

        #[test]
        fn random_text_does_not_panic(text in "[-+0-9:TZ .\\[\\]a-z/]{0,40}") {
            let _ = in_berlin(&text);
        }
    }
}

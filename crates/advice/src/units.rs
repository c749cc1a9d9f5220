//! Reads quantities as people type them, and writes them for people to read.

use std::fmt;
use std::time::Duration;

/// Maximum length of a quantity in bytes.
const MAX_LENGTH: usize = 64;
/// The units of sizes. Each is 1,024 times the one before, as `kb` and `gb` are in a configuration file.
const SIZES: [&str; 6] = ["B", "kB", "MB", "GB", "TB", "PB"];

/// An amount of memory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Bytes(pub u64);

impl Bytes {
    /// One megabyte of 1,024 kB.
    pub const MB: Bytes = Bytes(1 << 20);

    /// Parses a size such as `200gb`, `1.5 TiB` or `512`.
    ///
    /// # Errors
    /// What was expected.
    pub fn parse(text: &str) -> Result<Bytes, String> {
        const EXPECTED: &str = "expected a size such as 512, 64kb or 1.5 TB";
        let (number, unit) = quantity(text).ok_or(EXPECTED)?;
        let prefix = ["bytes", "byte", "ib", "b", "i"].iter().find_map(|end| unit.strip_suffix(end));
        let prefixes = [["", ""], ["k", "kilo"], ["m", "mega"], ["g", "giga"], ["t", "tera"], ["p", "peta"]];
        let power =
            prefixes.iter().position(|names| names.contains(&prefix.unwrap_or(&unit))).ok_or(EXPECTED)?;
        Ok(Bytes((number * 1024_f64.powi(power as i32)).round() as u64))
    }

    /// Returns this amount times a factor, rounded up to megabytes.
    #[must_use]
    pub fn times(self, factor: f64) -> Bytes {
        Bytes(((self.0 as f64 * factor / Bytes::MB.0 as f64).ceil() as u64).saturating_mul(Bytes::MB.0))
    }

    /// Rounds down to megabytes.
    pub(crate) fn whole_megabytes(self) -> Bytes {
        Bytes(self.0 - self.0 % Bytes::MB.0)
    }

    /// Returns the value for a directive, rounded up to megabytes.
    #[must_use]
    pub fn directive(self) -> String {
        format!("{}mb", self.0.div_ceil(Bytes::MB.0))
    }
}

impl fmt::Display for Bytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let power = (self.0.max(1).ilog2() as usize / 10).min(SIZES.len() - 1);
        write!(f, "{} {}", decimal(self.0 as f64 / 1024_f64.powi(power as i32)), SIZES[power])
    }
}

/// Parses a count or a rate, such as `500k`, `500,000` or `1.2M/s`.
///
/// # Errors
/// What was expected.
pub fn parse_count(text: &str) -> Result<u64, String> {
    const EXPECTED: &str = "expected a whole number such as 8, 500k or 500,000";
    let (number, unit) = quantity(text).ok_or(EXPECTED)?;
    let unit = ["/s", "/sec", "persecond"].iter().find_map(|end| unit.strip_suffix(end)).unwrap_or(&unit);
    let factor = match ["ops", "qps", "rps"].iter().find_map(|end| unit.strip_suffix(end)).unwrap_or(unit) {
        // `500.000` is 500 in some countries, and half a million in others.
        "" if number.fract() != 0.0 || text.matches('.').count() == 1 => return Err(EXPECTED.to_owned()),
        "" => 1.0,
        "k" | "thousand" => 1e3,
        "m" | "million" => 1e6,
        _ => return Err(EXPECTED.to_owned()),
    };
    Ok((number * factor).round() as u64)
}

/// Parses a time such as `250ms`, `1.5 s` or `5 min`. Only zero needs no unit.
///
/// # Errors
/// What was expected.
pub fn parse_time(text: &str) -> Result<Duration, String> {
    const EXPECTED: &str = "expected a time with its unit, such as 500ms, 2s or 5min";
    let (number, unit) = quantity(text).ok_or(EXPECTED)?;
    let seconds = match unit.as_str() {
        "" if number == 0.0 => 0.0,
        "ms" | "msec" | "millisecond" | "milliseconds" => 1e-3,
        "s" | "sec" | "secs" | "second" | "seconds" => 1.0,
        "m" | "min" | "mins" | "minute" | "minutes" => 60.0,
        "h" | "hr" | "hour" | "hours" => 3600.0,
        "d" | "day" | "days" => 86_400.0,
        _ => return Err(EXPECTED.to_owned()),
    };
    Ok(Duration::from_micros((number * seconds * 1e6).round() as u64))
}

/// Parses a share such as `20%`, `20` or `0.2`. Returns it as a fraction.
///
/// # Errors
/// What was expected.
pub fn parse_share(text: &str) -> Result<f64, String> {
    let share = quantity(text).and_then(|(number, unit)| match unit.as_str() {
        "" if number < 1.0 => Some(number),
        // It could mean one percent, or all.
        "" if number == 1.0 => None,
        "" | "%" | "percent" => Some(number / 100.0),
        _ => None,
    });
    share.filter(|share| *share <= 1.0).ok_or_else(|| "expected a share from 0% to 100%".to_owned())
}

/// Returns a time with a unit that suits it.
#[must_use]
pub fn time(time: Duration) -> String {
    match time.as_secs_f64() {
        seconds if seconds < 1.0 => format!("{} ms", decimal(seconds * 1e3)),
        seconds if seconds < 120.0 => format!("{} s", decimal(seconds)),
        seconds if seconds < 7200.0 => format!("{} min", decimal(seconds / 60.0)),
        seconds => format!("{} h", decimal(seconds / 3600.0)),
    }
}

/// Returns a number with commas between its thousands.
#[must_use]
pub fn count(number: u64) -> String {
    match number {
        0..1000 => number.to_string(),
        _ => format!("{},{:03}", count(number / 1000), number % 1000),
    }
}

/// Returns a number with its noun, which gets an `s` in the plural.
#[must_use]
pub fn counted(number: usize, noun: &str) -> String {
    format!("{} {noun}{}", count(number as u64), if number == 1 { "" } else { "s" })
}

/// Returns a number with about three significant digits, and without trailing zeros.
pub(crate) fn decimal(number: f64) -> String {
    let scale = if number < 10.0 {
        100.0
    } else if number < 100.0 {
        10.0
    } else {
        1.0
    };
    ((number * scale).round() / scale).to_string()
}

/// Splits a text into its number, and its unit in lower case without blanks.
fn quantity(text: &str) -> Option<(f64, String)> {
    let is_group = |word: &str| matches!(word.bytes().take_while(u8::is_ascii_digit).count(), 0 | 3);
    if text.len() > MAX_LENGTH || !text.split_whitespace().skip(1).all(is_group) {
        return None;
    }
    let is_filler = |c: &char| c.is_whitespace() || ['_', '\'', '\u{2019}'].contains(c);
    let text = text.chars().filter(|c| !is_filler(c)).collect::<String>().to_lowercase();
    let end = text.find(|c: char| !c.is_ascii_digit() && !['.', ',', 'e'].contains(&c));
    let (number, unit) = text.split_at(end.unwrap_or(text.len()));
    let number: f64 = without_groups(number)?.parse().ok()?;
    number.is_finite().then(|| (number, unit.to_owned()))
}

/// Removes the separators between thousands, and makes the decimal mark a point.
fn without_groups(number: &str) -> Option<String> {
    let is_grouped = |text: &str, mark: char| {
        let mut groups = text.split(mark);
        groups.next().is_some_and(|first| (1..=3).contains(&first.len()) && !first.starts_with('0'))
            && groups.all(|group| group.len() == 3)
    };
    let Some(at) = number.rfind(['.', ',']) else { return Some(number.to_owned()) };
    let (whole, fraction) = (&number[..at], &number[at + 1..]);
    let (last, other) = if number[at..].starts_with(',') { (',', '.') } else { ('.', ',') };
    if (last == ',' || whole.contains('.')) && is_grouped(number, last) && !number.contains(other) {
        return Some(number.replace(last, ""));
    }
    (!whole.contains(other) || is_grouped(whole, other))
        .then(|| format!("{}.{fraction}", whole.replace(other, "")))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn quantities_are_read_as_people_type_them() {
        for text in ["1.5TiB", "1,5 TB", " 1536 gb ", "1,536G", "1 536 Gi", "1,536.0GB", "1.536,0 gigabytes"]
        {
            assert_eq!(Bytes::parse(text), Ok(Bytes(1536 << 30)), "{text}");
        }
        for text in ["500k", "500,000", "0.5M/s", "500_000 ops/s", "5e5", "500\u{202f}000", "500'000", "0,5m"]
        {
            assert_eq!(parse_count(text), Ok(500_000), "{text}");
        }
        assert_eq!(parse_count("1.000.000"), Ok(1_000_000));
        for text in ["90s", "1.5 min", "90,000ms", "0,025 H"] {
            assert_eq!(parse_time(text), Ok(Duration::from_secs(90)), "{text}");
        }
        assert_eq!(["25%", "25", "0.25", "0,250"].map(parse_share), [0.25; 4].map(Ok));
    }

    #[test]
    fn ambiguous_and_malformed_quantities_are_refused() {
        for text in ["", "gb", "-1gb", "1gbit", "1,2,3gb", "1.2.3gb", "inf", "1e999", &"1".repeat(99)] {
            assert!(Bytes::parse(text).is_err(), "{text}");
        }
        assert!(["500.000", "1.5", "2gb"].map(parse_count).iter().all(Result::is_err));
        assert!(["5", "1 fortnight"].map(parse_time).iter().all(Result::is_err));
        assert!(["1", "101%"].map(parse_share).iter().all(Result::is_err));
    }

    proptest! {
        #[test]
        fn written_quantities_are_read_again(number in 1..1_u64 << 50) {
            let is_close = |read: f64| (read / number as f64 - 1.0).abs() < 0.01;
            prop_assert_eq!(parse_count(&count(number)), Ok(number));
            prop_assert!(is_close(Bytes::parse(&Bytes(number).to_string()).unwrap().0 as f64));
            prop_assert!(is_close(parse_time(&time(Duration::from_millis(number))).unwrap().as_millis() as f64));
        }

        #[test]
        fn any_text_is_read_without_a_panic(text in "[0-9.,e ]{0,24}\\PC{0,4}") {
            let _ = (Bytes::parse(&text), parse_count(&text), parse_time(&text), parse_share(&text));
        }
    }
}

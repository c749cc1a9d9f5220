//! Doubles as text, as Redis and Valkey print them in replies.
//!
//! Integers up to 2^62 are printed as such. Other values have the digits of Grisu2: in plain notation if the
//! exponent is small (`0.001`, `12345.678`), else in scientific notation (`5.0063291842857143e+5`, `1e-7`).

mod grisu;

/// Upper bound for the length of a formatted double, in bytes.
pub const MAX_LEN: usize = 40;

/// A formatted double, stored without allocation.
#[derive(Clone, Copy)]
pub struct Text {
    bytes: [u8; MAX_LEN],
    len: usize,
}

impl Text {
    /// The text as ASCII bytes.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes[..self.len]
    }

    /// The text as a string.
    #[must_use]
    pub fn as_str(&self) -> &str {
        std::str::from_utf8(self.as_bytes()).unwrap_or_default()
    }

    fn new() -> Text {
        Text { bytes: [0; MAX_LEN], len: 0 }
    }

    fn of(text: &[u8]) -> Text {
        let mut out = Text::new();
        out.push(text);
        out
    }

    fn push(&mut self, text: &[u8]) {
        self.bytes[self.len..self.len + text.len()].copy_from_slice(text);
        self.len += text.len();
    }

    fn zeros(&mut self, n: usize) {
        self.bytes[self.len..self.len + n].fill(b'0');
        self.len += n;
    }
}

impl std::fmt::Debug for Text {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

/// Largest magnitude at which integers are printed without exponent.
const INTEGRAL: f64 = (i64::MAX / 2) as f64;

/// Formats `d`; the special values are `inf`, `-inf`, `nan` and `-0`.
#[must_use]
pub fn format(d: f64) -> Text {
    if d.is_nan() {
        return Text::of(b"nan");
    }
    if d.is_infinite() {
        return Text::of(if d > 0.0 { b"inf" } else { b"-inf" });
    }
    if d == 0.0 {
        return Text::of(if d.is_sign_negative() { b"-0" } else { b"0" });
    }
    if d.abs() <= INTEGRAL && d.trunc() == d {
        return Text::of(itoa::Buffer::new().format(d as i64).as_bytes());
    }
    format_grisu(d)
}

/// Formats a finite `d` by Grisu2's rules only, without the special case for integers: 1e10 is `1e+10`.
#[must_use]
pub fn format_grisu(d: f64) -> Text {
    let mut out = Text::new();
    if d.is_sign_negative() {
        out.push(b"-");
    }
    if d == 0.0 {
        out.push(b"0");
        return out;
    }
    let decimal = grisu::digits(d.abs());
    write_decimal(&mut out, decimal.digits(), decimal.exponent);
    out
}

/// Writes `digits × 10^exponent`.
fn write_decimal(out: &mut Text, digits: &[u8], exponent: i32) {
    let scientific = exponent + digits.len() as i32 - 1;
    let magnitude = scientific.unsigned_abs() as usize;
    if exponent >= 0 && magnitude < digits.len() + 7 {
        out.push(digits);
        out.zeros(exponent as usize);
    } else if exponent < 0 && (exponent > -7 || magnitude < 4) {
        write_fraction(out, digits, exponent.unsigned_abs() as usize);
    } else {
        let (first, rest) = digits.split_at(1);
        out.push(first);
        if !rest.is_empty() {
            out.push(b".");
            out.push(&rest[..rest.len().min(17)]);
        }
        out.push(if scientific < 0 { b"e-" } else { b"e+" });
        out.push(itoa::Buffer::new().format(magnitude).as_bytes());
    }
}

/// Writes `digits` with the last `fraction` of them after the decimal point.
fn write_fraction(out: &mut Text, digits: &[u8], fraction: usize) {
    match digits.len().checked_sub(fraction) {
        None | Some(0) => {
            out.push(b"0.");
            out.zeros(fraction - digits.len());
            out.push(digits);
        }
        Some(integer) => {
            out.push(&digits[..integer]);
            out.push(b".");
            out.push(&digits[integer..]);
        }
    }
}

/// Formats a number as C's `%.{places}f`.
#[must_use]
pub fn fixed(n: f64, places: u32) -> String {
    // The number is `mantissa / 2^shift`. Within these limits, the exact result needs only 128 bits.
    let (mantissa, shift) =
        (u128::from(n.to_bits() & ((1 << 52) - 1) | 1 << 52), 1075 - (n.to_bits() >> 52 & 0x7ff) as i32);
    if !(1..=17).contains(&places) || !(1..128).contains(&shift) {
        return format!("{n:.*}", places as usize);
    }
    let unit = 10u64.pow(places);
    let (whole, fraction) = ((mantissa >> shift) as u64, (mantissa & ((1 << shift) - 1)) * u128::from(unit));
    let (digits, rest, half) = ((fraction >> shift) as u64, fraction & ((1 << shift) - 1), 1 << (shift - 1));
    let digits = digits + u64::from(rest > half || rest == half && digits % 2 == 1);
    let (mut text, mut buffer) = (String::with_capacity(40), itoa::Buffer::new());
    text.push_str(if n < 0.0 { "-" } else { "" });
    text.push_str(buffer.format(whole + digits / unit));
    text.push('.');
    text.push_str(&buffer.format(unit + digits % unit)[1..]);
    text
}

#[cfg(test)]
#[test]
fn fixed_places_are_those_of_the_standard_library() {
    for step in 0..200_000u64 {
        let bits = step.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let ties = (bits >> 44) as f64 / 32.0;
        for n in [
            f64::from_bits(bits & !(0x7ff << 52) | (940 + step % 150) << 52),
            ties,
            1.0 - 1.0 / (step + 1) as f64,
        ] {
            assert_eq!([fixed(n, 4), fixed(n, 17)], [format!("{n:.4}"), format!("{n:.17}")]);
        }
    }
}

/// Formats a number as C's `%.17g`, which some replies and digests still use.
#[must_use]
pub fn seventeen_digits(score: f64) -> String {
    const DIGITS: i32 = 17;
    if score.is_infinite() {
        return if score > 0.0 { "inf" } else { "-inf" }.to_owned();
    }
    if score.fract() == 0.0 && (1.0..1e15).contains(&score.abs()) {
        return (score as i64).to_string();
    }
    let text = format!("{score:.*e}", DIGITS as usize - 1);
    let (mantissa, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    let exponent: i32 = exponent.parse().unwrap_or(0);
    let trim = |text: &str| match text.contains('.') {
        true => text.trim_end_matches('0').trim_end_matches('.').to_owned(),
        false => text.to_owned(),
    };
    if (-4..DIGITS).contains(&exponent) {
        return trim(&format!("{score:.*}", (DIGITS - 1 - exponent) as usize));
    }
    let sign = if exponent < 0 { '-' } else { '+' };
    format!("{}e{sign}{:02}", trim(mantissa), exponent.unsigned_abs())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Bit patterns of doubles and their text, printed by Valkey 9.1.
    const VALKEY_OUTPUT: &str = include_str!("doubles.txt");

    #[test]
    fn doubles_are_formatted_as_by_valkey() {
        let mut lines = 0;
        for line in VALKEY_OUTPUT.lines().filter(|l| !l.starts_with('#')) {
            let (bits, text) = line.split_once(' ').unwrap();
            let d = f64::from_bits(u64::from_str_radix(bits, 16).unwrap());
            assert_eq!(format(d).as_str(), text, "{d:e}");
            lines += 1;
        }
        assert!(lines > 500);
    }

    #[test]
    fn infinities_nan_and_zeros_are_formatted() {
        let texts = [f64::INFINITY, f64::NEG_INFINITY, f64::NAN, 0.0, -0.0].map(format);
        assert_eq!(texts.map(|t| t.as_str().to_owned()), ["inf", "-inf", "nan", "0", "-0"]);
    }

    proptest! {
        #[test]
        fn formatted_double_parses_to_the_same_bits(bits: u64) {
            let d = f64::from_bits(bits);
            prop_assume!(d.is_finite());
            let text = format(d);
            prop_assert_eq!(text.as_str().parse::<f64>().unwrap().to_bits(), bits, "{}", text.as_str());
        }
    }

    #[test]
    fn seventeen_digits_matches_printf() {
        for (number, text) in [
            (0.0, "0"),
            (1.0, "1"),
            (-1.5, "-1.5"),
            (0.1, "0.10000000000000001"),
            (1e16, "10000000000000000"),
            (1e17, "1e+17"),
            (1e-5, "1.0000000000000001e-05"),
            (0.0001, "0.0001"),
            (1e300, "1.0000000000000001e+300"),
            (f64::INFINITY, "inf"),
        ] {
            assert_eq!(seventeen_digits(number), text);
        }
    }
}

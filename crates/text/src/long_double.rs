//! The 80-bit `long double` of x86, in software.
//!
//! Redis and Valkey compute `INCRBYFLOAT` and `HINCRBYFLOAT` with it, and the results differ visibly from
//! those of 64-bit floats (10.50 + 0.1 is 10.6). Parsing, adding and printing each round only once, to
//! nearest and ties to even, as in the C library, so the digits are the same on every platform.

use std::cmp::Ordering;
use std::fmt;

/// Minimum exponent: every number is a multiple of 2 to this power.
const MIN_EXP: i32 = -16_445;
/// Maximum exponent of a normalized 64-bit mantissa.
const MAX_EXP: i32 = 16_383 - 63;
/// Longer texts are rejected, as in Redis.
const MAX_TEXT: usize = 5 * 1024 - 1;
/// Maximum number of digits printed after the decimal point.
const FRACTION_DIGITS: usize = 17;

/// A number in the x87 extended format, including infinities but never NaN.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LongDouble {
    /// `mantissa × 2^exp`, negated if `negative`. The top bit of the mantissa is set unless `exp` is
    /// `MIN_EXP`.
    Finite {
        /// The sign.
        negative: bool,
        /// The mantissa.
        mantissa: u64,
        /// The exponent of two.
        exp: i32,
    },
    /// An infinity.
    Infinite {
        /// The sign.
        negative: bool,
    },
}

impl LongDouble {
    /// Zero.
    pub const ZERO: LongDouble = LongDouble::Finite { negative: false, mantissa: 0, exp: MIN_EXP };
    /// The largest finite number.
    pub const MAX: LongDouble = LongDouble::Finite { negative: false, mantissa: u64::MAX, exp: MAX_EXP };

    /// Parses all of `text` like C's `strtold`: decimal, hexadecimal or `inf`. Returns `None` for anything
    /// else, for NaN, and on overflow or underflow.
    pub fn parse(text: &[u8]) -> Option<LongDouble> {
        if text.len() > MAX_TEXT {
            return None;
        }
        let (negative, rest) = match text {
            [b'-', rest @ ..] => (true, rest),
            [b'+', rest @ ..] => (false, rest),
            rest => (false, rest),
        };
        if rest.eq_ignore_ascii_case(b"inf") || rest.eq_ignore_ascii_case(b"infinity") {
            return Some(LongDouble::Infinite { negative });
        }
        let magnitude = match rest {
            [b'0', b'x' | b'X', hex @ ..] => parse_hex(hex)?,
            decimal => parse_short_decimal(decimal).or_else(|| parse_decimal(decimal))?,
        };
        magnitude.is_finite().then_some(magnitude.with_sign(negative))
    }

    /// Returns the number with the other sign.
    #[must_use]
    pub const fn negated(self) -> LongDouble {
        match self {
            LongDouble::Finite { negative, mantissa, exp } => {
                LongDouble::Finite { negative: !negative, mantissa, exp }
            }
            LongDouble::Infinite { negative } => LongDouble::Infinite { negative: !negative },
        }
    }

    /// Compares it with zero.
    #[must_use]
    pub fn sign(self) -> std::cmp::Ordering {
        match self {
            LongDouble::Finite { mantissa: 0, .. } => std::cmp::Ordering::Equal,
            LongDouble::Finite { negative, .. } | LongDouble::Infinite { negative } => {
                (!negative).cmp(&negative)
            }
        }
    }

    /// Whether it is a number and not an infinity.
    #[must_use]
    pub fn is_finite(self) -> bool {
        matches!(self, LongDouble::Finite { .. })
    }

    /// Returns the number times 1000, rounded as a product and then up to an integer. `None` if it is too
    /// large for an `i64`; `i64::MIN` if it is too small.
    pub fn ceil_thousandths(self) -> Option<i64> {
        let (negative, mantissa, exp) = match self {
            LongDouble::Finite { negative, mantissa, exp } => (negative, mantissa, exp),
            LongDouble::Infinite { negative } => return negative.then_some(i64::MIN),
        };
        let product = u128::from(mantissa) * 1000;
        let spare = (u128::BITS - product.leading_zeros()).saturating_sub(u64::BITS);
        let (mut kept, lost) = (product >> spare, product & ((1 << spare) - 1));
        let half = (1u128 << spare) >> 1;
        kept += u128::from(lost > half || spare > 0 && lost == half && kept & 1 == 1);
        let exp = exp + spare as i32;
        let (whole, rest) = match u32::try_from(exp) {
            Ok(_) if kept == 0 => (0, false),
            Ok(up) => (if up < u64::BITS - 1 { kept << up } else { u128::from(u64::MAX) }, false),
            Err(_) => match kept.checked_shr(exp.unsigned_abs()) {
                Some(whole) => (whole, whole << exp.unsigned_abs() != kept),
                None => (0, kept != 0),
            },
        };
        if negative {
            return Some(i64::try_from(whole).map_or(i64::MIN, |whole| -whole));
        }
        i64::try_from(whole + u128::from(rest)).ok()
    }

    fn with_sign(self, negative: bool) -> LongDouble {
        match self {
            LongDouble::Finite { mantissa, exp, .. } => LongDouble::Finite { negative, mantissa, exp },
            LongDouble::Infinite { .. } => LongDouble::Infinite { negative },
        }
    }
}

impl std::ops::Add for LongDouble {
    type Output = LongDouble;

    /// Returns the sum, rounded once. For opposite infinities returns the first one, so that the result is
    /// not finite.
    fn add(self, other: LongDouble) -> LongDouble {
        let (
            LongDouble::Finite { negative: na, mantissa: ma, exp: ea },
            LongDouble::Finite { negative: nb, mantissa: mb, exp: eb },
        ) = (self, other)
        else {
            return if self.is_finite() { other } else { self };
        };
        // 62 bits below the unit of the larger exponent are kept exactly, the others as one sticky bit. Bits
        // are lost only if the exponents differ by more than 62; the sum then keeps its top bits, so rounding
        // is still exact.
        const GUARD_BITS: u32 = 62;
        let top = ea.max(eb);
        let place = |m: u64, e: i32| shift_right_sticky(u128::from(m) << GUARD_BITS, (top - e) as u32);
        let (a, b) = (place(ma, ea), place(mb, eb));
        let (negative, sum) = if na == nb {
            (na, a + b)
        } else if a >= b {
            (na && a != b, a - b)
        } else {
            (nb, b - a)
        };
        round(sum, top - GUARD_BITS as i32).with_sign(negative)
    }
}

/// `value / 2^by`; the lowest bit is set if any dropped bit was.
fn shift_right_sticky(value: u128, by: u32) -> u128 {
    if by == 0 {
        value
    } else if by >= 128 {
        u128::from(value != 0)
    } else {
        (value >> by) | u128::from(value << (128 - by) != 0)
    }
}

/// `value × 2^exp` rounded to nearest, ties to even. If `value` has more than 66 bits, the lowest may be
/// sticky.
fn round(value: u128, exp: i32) -> LongDouble {
    let bits = 128 - value.leading_zeros() as i32;
    let drop = (bits - 64).max(MIN_EXP - exp);
    if drop <= 0 {
        // Exact: shift left to normalize, as far as the exponent allows.
        let left = (64 - bits).min(exp - MIN_EXP);
        return finite((value as u64).checked_shl(left as u32).unwrap_or(0), exp - left);
    }
    if drop > 128 {
        return LongDouble::ZERO;
    }
    let half = 1u128 << (drop - 1);
    let kept = value.checked_shr(drop as u32).unwrap_or(0);
    let rest = if drop == 128 { value } else { value & ((half << 1).wrapping_sub(1)) };
    let up = rest > half || rest == half && kept & 1 == 1;
    let kept = kept + u128::from(up);
    match u64::try_from(kept) {
        Ok(mantissa) => finite(mantissa, exp + drop),
        Err(_) => finite(1 << 63, exp + drop + 1),
    }
}

fn finite(mantissa: u64, exp: i32) -> LongDouble {
    if mantissa == 0 {
        LongDouble::ZERO
    } else if exp > MAX_EXP {
        LongDouble::Infinite { negative: false }
    } else {
        LongDouble::Finite { negative: false, mantissa, exp }
    }
}

/// Returns the digits without the decimal point, how many were after it, and the remaining text.
fn split_digits(text: &[u8], is_digit: fn(&u8) -> bool) -> Option<(Vec<u8>, i64, &[u8])> {
    let whole = text.iter().take_while(|b| is_digit(b)).count();
    let mut digits = text[..whole].to_vec();
    let mut rest = &text[whole..];
    let mut fraction = 0;
    if let [b'.', after @ ..] = rest {
        fraction = after.iter().take_while(|b| is_digit(b)).count();
        digits.extend_from_slice(&after[..fraction]);
        rest = &after[fraction..];
    }
    (!digits.is_empty()).then_some((digits, fraction as i64, rest))
}

/// Parses an exponent, clamped to a million.
fn parse_exponent(text: &[u8], letter: u8) -> Option<i64> {
    let [first, rest @ ..] = text else { return Some(0) };
    if !first.eq_ignore_ascii_case(&letter) {
        return None;
    }
    let (negative, digits) = match rest {
        [b'-', digits @ ..] => (true, digits),
        [b'+', digits @ ..] => (false, digits),
        digits => (false, digits),
    };
    if digits.is_empty() || !digits.iter().all(u8::is_ascii_digit) {
        return None;
    }
    let n = digits.iter().fold(0i64, |n, d| (n * 10 + i64::from(d - b'0')).min(1_000_000));
    Some(if negative { -n } else { n })
}

fn parse_hex(text: &[u8]) -> Option<LongDouble> {
    let (digits, fraction, rest) = split_digits(text, u8::is_ascii_hexdigit)?;
    let mut exp = parse_exponent(rest, b'p')? - 4 * fraction;
    let mut value = 0u128;
    for d in digits {
        let d = u128::from(char::from(d).to_digit(16)?);
        if value >> 120 == 0 {
            value = value << 4 | d;
        } else {
            value |= u128::from(d != 0);
            exp += 4;
        }
    }
    vanished(value != 0, round(value, exp.clamp(-100_000, 100_000) as i32))
}

/// Parses up to 18 digits without an exponent, for which one division of machine words is exact enough.
fn parse_short_decimal(text: &[u8]) -> Option<LongDouble> {
    let (whole, fraction) = match text.iter().position(|byte| *byte == b'.') {
        Some(point) => (&text[..point], &text[point + 1..]),
        None => (text, &[][..]),
    };
    if !(1..=18).contains(&(whole.len() + fraction.len())) {
        return None;
    }
    let append = |value: u128, digit: &u8| Some(value * 10 + u128::from(char::from(*digit).to_digit(10)?));
    let value = whole.iter().chain(fraction).try_fold(0, append).filter(|value| *value != 0)?;
    // The divisor has at most 60 bits, so the quotient has at least 68.
    let (shift, divisor) = (value.leading_zeros(), 10u128.pow(fraction.len() as u32));
    let (quotient, is_inexact) = ((value << shift) / divisor, !(value << shift).is_multiple_of(divisor));
    Some(round(quotient | u128::from(is_inexact), -(shift as i32)))
}

fn parse_decimal(text: &[u8]) -> Option<LongDouble> {
    let (digits, fraction, rest) = split_digits(text, u8::is_ascii_digit)?;
    let power = parse_exponent(rest, b'e')? - fraction;
    let digits = &digits[digits.iter().take_while(|d| **d == b'0').count()..];
    if digits.is_empty() {
        return Some(LongDouble::ZERO);
    }
    // Reject numbers far out of range early, by the decimal exponent of their first digit.
    match digits.len() as i64 + power {
        5000.. => return None,
        ..-5000 => return None,
        _ => {}
    }
    let mut numerator = Big::from_digits(digits);
    let result = if power >= 0 {
        numerator.mul_pow10(power as u32);
        let (top, exp) = numerator.top();
        round(top, exp)
    } else {
        let mut denominator = Big::from_digits(b"1");
        denominator.mul_pow10(power.unsigned_abs() as u32);
        let (quotient, exp) = numerator.ratio(denominator);
        round(quotient, exp)
    };
    vanished(true, result)
}

/// Returns `None` if a nonzero number was rounded to zero.
fn vanished(nonzero: bool, result: LongDouble) -> Option<LongDouble> {
    (!nonzero || result != LongDouble::ZERO).then_some(result)
}

impl fmt::Display for LongDouble {
    /// At most 17 digits after the decimal point; no trailing zeros, exponent or negative zero.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (negative, mantissa, exp) = match *self {
            LongDouble::Infinite { negative } => return f.write_str(if negative { "-inf" } else { "inf" }),
            LongDouble::Finite { negative, mantissa, exp } => (negative, mantissa, exp),
        };
        let (whole, fraction) = if exp >= 0 {
            (Big::shifted(mantissa, exp as u32).into_digits(), 0)
        } else {
            let scaled = scale_fraction(mantissa, exp.unsigned_abs());
            let unit = 10u128.pow(FRACTION_DIGITS as u32);
            ((scaled / unit).to_string(), (scaled % unit) as u64)
        };
        let mut text = whole;
        if fraction != 0 {
            text.push_str(format!(".{fraction:0FRACTION_DIGITS$}").trim_end_matches('0'));
        }
        if negative && text != "0" {
            f.write_str("-")?;
        }
        f.write_str(&text)
    }
}

/// `mantissa × 10^17 / 2^by`, rounded to nearest, ties to even.
fn scale_fraction(mantissa: u64, by: u32) -> u128 {
    let scaled = u128::from(mantissa) * 10u128.pow(FRACTION_DIGITS as u32);
    if by > 127 {
        // The product has fewer than 122 bits, so the result is less than a half.
        return 0;
    }
    let (kept, rest, half) = (scaled >> by, scaled & ((1 << by) - 1), 1 << (by - 1));
    kept + u128::from(rest > half || rest == half && kept & 1 == 1)
}

/// Unsigned integer of any size: limbs of 32 bits, least significant first, without leading zeros.
#[derive(Clone, Debug)]
struct Big(Vec<u32>);

impl Big {
    fn from_digits(digits: &[u8]) -> Big {
        let mut n = Big(Vec::new());
        for chunk in digits.chunks(9) {
            let value = chunk.iter().fold(0, |v, d| v * 10 + u32::from(d - b'0'));
            n.mul_add(10u32.pow(chunk.len() as u32), value);
        }
        n
    }

    fn shifted(value: u64, by: u32) -> Big {
        let mut n = Big(vec![value as u32, (value >> 32) as u32]);
        n.trim();
        n.shl(by);
        n
    }

    fn trim(&mut self) {
        while self.0.last() == Some(&0) {
            self.0.pop();
        }
    }

    fn mul_add(&mut self, factor: u32, addend: u32) {
        let mut carry = u64::from(addend);
        for limb in &mut self.0 {
            let product = u64::from(*limb) * u64::from(factor) + carry;
            *limb = product as u32;
            carry = product >> 32;
        }
        if carry != 0 {
            self.0.push(carry as u32);
        }
    }

    fn mul_pow10(&mut self, power: u32) {
        for _ in 0..power / 9 {
            self.mul_add(1_000_000_000, 0);
        }
        self.mul_add(10u32.pow(power % 9), 0);
    }

    fn bits(&self) -> u32 {
        self.0.last().map_or(0, |top| self.0.len() as u32 * 32 - top.leading_zeros())
    }

    fn shl(&mut self, by: u32) {
        if !by.is_multiple_of(32) {
            self.mul_add(1 << (by % 32), 0);
        }
        self.0.splice(0..0, std::iter::repeat_n(0, (by / 32) as usize));
    }

    /// Divides by two. The lowest bit must be zero.
    fn halve(&mut self) {
        let mut carry = 0;
        for limb in self.0.iter_mut().rev() {
            let low = *limb & 1;
            *limb = *limb >> 1 | carry << 31;
            carry = low;
        }
        self.trim();
    }

    fn compare(&self, other: &Big) -> Ordering {
        let by_len = self.0.len().cmp(&other.0.len());
        by_len.then_with(|| self.0.iter().rev().cmp(other.0.iter().rev()))
    }

    /// Subtracts a number that is not larger.
    fn subtract(&mut self, other: &Big) {
        let mut borrow = false;
        for (i, limb) in self.0.iter_mut().enumerate() {
            let (a, b1) = limb.overflowing_sub(other.0.get(i).copied().unwrap_or(0));
            let (a, b2) = a.overflowing_sub(u32::from(borrow));
            *limb = a;
            borrow = b1 || b2;
        }
        self.trim();
    }

    /// Returns the top bits, the lowest of them sticky, and the power of two of their unit.
    fn top(&self) -> (u128, i32) {
        let skip = self.0.len().saturating_sub(4);
        let top = self.0[skip..].iter().rev().fold(0u128, |v, limb| v << 32 | u128::from(*limb));
        let lost = self.0[..skip].iter().any(|limb| *limb != 0);
        (top | u128::from(lost), skip as i32 * 32)
    }

    /// Returns `self / denominator` with at least 66 bits, the lowest of them sticky, and the power of two of
    /// their unit.
    fn ratio(mut self, mut denominator: Big) -> (u128, i32) {
        const BITS: u32 = 68;
        // Scale both so that the quotient has 68 or 69 bits.
        let shift = BITS as i32 + denominator.bits() as i32 - self.bits() as i32;
        if shift >= 0 {
            self.shl(shift as u32);
        } else {
            denominator.shl(shift.unsigned_abs());
        }
        denominator.shl(BITS);
        let mut quotient = 0u128;
        for step in 0..=BITS {
            quotient <<= 1;
            if self.compare(&denominator) != Ordering::Less {
                self.subtract(&denominator);
                quotient |= 1;
            }
            if step < BITS {
                denominator.halve();
            }
        }
        (quotient | u128::from(!self.0.is_empty()), -shift)
    }

    fn into_digits(mut self) -> String {
        let mut chunks = Vec::new();
        while !self.0.is_empty() {
            let mut rest = 0u64;
            for limb in self.0.iter_mut().rev() {
                let value = rest << 32 | u64::from(*limb);
                *limb = (value / 1_000_000_000) as u32;
                rest = value % 1_000_000_000;
            }
            self.trim();
            chunks.push(rest);
        }
        let mut text = chunks.pop().unwrap_or(0).to_string();
        for chunk in chunks.iter().rev() {
            text.push_str(&format!("{chunk:09}"));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thousandths_are_rounded_up_once() {
        let of = |text: &str| LongDouble::parse(text.as_bytes()).expect("a number").ceil_thousandths();
        for (text, expected) in [
            ("0", Some(0)),
            ("1", Some(1000)),
            ("0.1", Some(100)),
            ("0.001", Some(1)),
            ("0.0001", Some(1)),
            ("1e-300", Some(1)),
            ("1.5005", Some(1501)),
            ("0.29", Some(290)),
            ("-0.0001", Some(0)),
            ("-0.0015", Some(-1)),
            ("-2", Some(-2000)),
            ("9223372036854775.807", Some(i64::MAX)),
            ("9223372036854776", None),
            ("1e30", None),
            ("1e4000", None),
            ("-1e30", Some(i64::MIN)),
            ("inf", None),
            ("-inf", Some(i64::MIN)),
            ("0x10", Some(16000)),
        ] {
            assert_eq!(of(text), expected, "{text}");
        }
    }

    fn sum(a: &str, b: &str) -> String {
        let parse = |t: &str| LongDouble::parse(t.as_bytes()).expect("a number");
        (parse(a) + parse(b)).to_string()
    }

    /// Expected values are from an x86 server.
    #[test]
    fn sums_match_x86_hardware() {
        for (a, b, result) in [
            ("10.50", "0.1", "10.6"),
            ("5.0e3", "2.0e2", "5200"),
            ("3", "1.1", "4.1"),
            ("0.1", "0.2", "0.3"),
            ("1", "-1", "0"),
            ("-1", "0.9", "-0.1"),
            ("1e-20", "0", "0"),
            ("-1e-20", "0", "0"),
            ("17179869185", "1.5", "17179869186.5"),
            ("0x10", "1", "17"),
            ("0x1.8p3", "17", "29"),
            ("5.", ".5", "5.5"),
            ("18446744073709551615", "1", "18446744073709551616"),
            ("18446744073709551616", "1", "18446744073709551616"),
            ("1e22", "1e22", "20000000000000000000000"),
        ] {
            assert_eq!(sum(a, b), result, "{a} + {b}");
        }
    }

    #[test]
    fn large_numbers_print_all_their_digits() {
        let text = sum("1e400", "0");
        assert_eq!(text.len(), 401);
        assert!(
            text.starts_with("10000000000000000000281880683947586514586453433629052038625910693539685534008")
        );
        assert!(text.ends_with("806343732497430221946880"));
    }

    #[test]
    fn range_limits_match_strtold() {
        let parse = |t: &str| LongDouble::parse(t.as_bytes());
        assert!(parse("1.18e4932").is_some() && parse("1.19e4932").is_none());
        assert!(parse("1e-4950").is_some() && parse("1e-4952").is_none());
        assert!(parse("1e999999999999999999999").is_none() && parse("1e-999999999999999999999").is_none());
        assert_eq!(parse("0e999999999999999999999"), Some(LongDouble::ZERO));
        assert_eq!(parse("-inf"), Some(LongDouble::Infinite { negative: true }));
        let largest = parse("1.18e4932").expect("in range");
        assert!(!(largest + largest).is_finite());
    }

    #[test]
    fn invalid_numbers_are_rejected() {
        for text in
            ["", " 1", "1 ", "+-1", "abc", ".", "1e", "1e+", "e5", "0x", "nan", "1.2.3", "0x1p", "1_0", "-"]
        {
            assert_eq!(LongDouble::parse(text.as_bytes()), None, "{text:?}");
        }
        assert_eq!(LongDouble::parse(&[b'1'; 5120]), None);
    }

    #[test]
    fn long_texts_round_once() {
        // Just above, at and below the midpoint of two neighbours of 2^64.
        let unit = LongDouble::parse(b"18446744073709551616").expect("a number");
        assert_eq!(LongDouble::parse(b"18446744073709551617"), Some(unit));
        let above =
            LongDouble::parse(b"18446744073709551617.000000000000000000000000000001").expect("a number");
        assert_eq!(above.to_string(), "18446744073709551618");
        assert_eq!(sum("18446744073709551619", "0"), "18446744073709551620");
    }

    proptest::proptest! {
        #[test]
        fn short_decimals_are_rounded_like_long_ones(text in "[0-9]{0,9}[1-9]\\.?[0-9]{0,8}|\\.[0-9]{0,17}[1-9]") {
            let expected = parse_decimal(text.as_bytes());
            proptest::prop_assert!(expected.is_some());
            proptest::prop_assert_eq!(parse_short_decimal(text.as_bytes()), expected);
        }
    }
}

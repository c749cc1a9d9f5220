//! Numbers, and their rounding to the formats of `FPHA`.

use std::cmp::Ordering;

/// A number of a document. `1` and `1.0` are different values.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Number {
    /// It fits into 64 bits, with or without a sign.
    Integer(i128),
    /// It is finite.
    Float(f64),
}

impl Number {
    /// Reads canonical text.
    pub(crate) fn of(text: &[u8]) -> Option<Number> {
        let text = str::from_utf8(text).ok()?;
        text.parse().map(Number::Integer).ok().or_else(|| text.parse().map(Number::Float).ok())
    }

    pub(crate) fn text(self) -> Vec<u8> {
        match self {
            Number::Integer(n) => itoa::Buffer::new().format(n).into(),
            Number::Float(x) => ryu::Buffer::new().format_finite(x).into(),
        }
    }

    /// Returns the nearest double.
    #[must_use]
    pub fn to_f64(self) -> f64 {
        match self {
            Number::Integer(n) => n as f64,
            Number::Float(x) => x,
        }
    }

    /// Compares the magnitudes, so `1` equals `1.0`.
    pub(crate) fn compare(self, other: Number) -> Option<Ordering> {
        match (self, other) {
            (Number::Integer(a), Number::Integer(b)) => Some(a.cmp(&b)),
            _ => self.to_f64().partial_cmp(&other.to_f64()),
        }
    }
}

/// A binary floating-point format.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Precision {
    exponent_bits: i32,
    fraction_bits: i32,
}

impl Precision {
    /// bfloat16
    pub const BF16: Precision = Precision { exponent_bits: 8, fraction_bits: 7 };
    /// IEEE 754 binary16
    pub const FP16: Precision = Precision { exponent_bits: 5, fraction_bits: 10 };
    /// IEEE 754 binary32
    pub const FP32: Precision = Precision { exponent_bits: 8, fraction_bits: 23 };
    /// IEEE 754 binary64
    pub const FP64: Precision = Precision { exponent_bits: 11, fraction_bits: 52 };

    fn max_exponent(self) -> i32 {
        (1 << (self.exponent_bits - 1)) - 1
    }

    /// Returns the distance between the numbers of this format that have this exponent. Not for [`Precision::FP64`].
    fn spacing(self, exponent: i32) -> f64 {
        let power = exponent.max(1 - self.max_exponent()) - self.fraction_bits;
        f64::from_bits(((power + 1023) as u64) << 52)
    }

    /// Returns the number with these bits; `None` if it is not finite.
    pub(crate) fn decode(self, bits: u64) -> Option<f64> {
        if self == Precision::FP64 {
            return Some(f64::from_bits(bits)).filter(|x| x.is_finite());
        }
        let stored = (bits >> self.fraction_bits) as i32 & ((1 << self.exponent_bits) - 1);
        let significand =
            bits & ((1 << self.fraction_bits) - 1) | u64::from(stored > 0) << self.fraction_bits;
        let sign = if bits >> (self.exponent_bits + self.fraction_bits) == 0 { 1.0 } else { -1.0 };
        let exponent = stored - self.max_exponent();
        (exponent <= self.max_exponent()).then(|| sign * significand as f64 * self.spacing(exponent))
    }

    fn round(self, x: f64) -> Option<f64> {
        let spacing = self.spacing((x.to_bits() >> 52 & 0x7ff) as i32 - 1023);
        let rounded = (x / spacing).round_ties_even() * spacing;
        (rounded.abs() < 2f64.powi(self.max_exponent() + 1)).then_some(rounded)
    }

    /// Rounds to this format, and returns the number with the fewest digits that stands for the result. Returns `None` if
    /// `x` is out of range.
    pub(crate) fn shorten(self, x: f64) -> Option<f64> {
        if self == Precision::FP64 {
            return Some(x);
        }
        let rounded = self.round(x)?;
        if self == Precision::FP32 {
            return ryu::Buffer::new().format_finite(rounded as f32).parse().ok();
        }
        let mut candidates = (0..).map_while(|digits| format!("{rounded:.digits$e}").parse().ok());
        candidates.find(|short| self.round(*short) == Some(rounded))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounded_number_has_the_fewest_digits() {
        assert_eq!(Precision::FP16.shorten(1.0 / 3.0), Some(0.3333));
        assert_eq!(Precision::BF16.shorten(1.0 / 3.0), Some(0.334));
        assert_eq!(Precision::FP32.shorten(1.0 / 3.0), Some(0.333_333_34));
        assert_eq!(
            [65519.0, 65520.0, 1e-9].map(|x| Precision::FP16.shorten(x)),
            [Some(65500.0), None, Some(0.0)]
        );
    }

    #[test]
    fn decoded_bits_equal_those_of_the_processor() {
        for bits in (0..=u32::MAX).step_by(65_521) {
            let expected = Some(f64::from(f32::from_bits(bits))).filter(|x| x.is_finite());
            assert_eq!(Precision::FP32.decode(bits.into()), expected);
        }
        assert_eq!(
            [0x3e00, 0x8001, 0x7c00].map(|bits| Precision::FP16.decode(bits)),
            [Some(1.5), Some(-(2f64.powi(-24))), None]
        );
    }
}

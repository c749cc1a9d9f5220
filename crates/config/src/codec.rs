//! Parses and prints values of directives: booleans, numbers, sizes, texts and enumerations.
//!
//! Invariant: `parse` reads what `text` prints as the same value. A test checks it for all directives.

use std::marker::PhantomData;

use crate::choice::Choice;
use crate::units::{format_memory, parse_int, parse_memory};
use tanist_text::lossless;
use tanist_text::words::quote;

/// Where a value comes from. Some directives with several values extend the old ones instead of replacing
/// them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    /// A line of a file or of the command line.
    File {
        /// Whether an earlier line of the same load has set this directive.
        again: bool,
    },
    /// `CONFIG SET`.
    Runtime,
}

/// Why a value is invalid, in Redis' words.
pub(crate) type InvalidValue = String;

/// Parses and prints one kind of value.
pub(crate) trait Codec {
    /// The type of the parsed value.
    type Value;
    /// Whether the directive takes several arguments. `CONFIG SET` splits its value at spaces then.
    const MULTI: bool = false;

    /// Parses the arguments; `old` is the current value.
    fn parse(&self, args: &[&str], old: &Self::Value, source: Source) -> Result<Self::Value, InvalidValue>;

    /// The value as shown by `CONFIG GET`.
    fn text(&self, value: &Self::Value) -> String;

    /// The lines that `CONFIG REWRITE` writes; none for an empty value that means "not set".
    fn lines(&self, name: &str, value: &Self::Value) -> Vec<String> {
        vec![format!("{name} {}", self.text(value))]
    }
}

/// Returns the argument if there is exactly one.
pub(crate) fn single<'a>(args: &[&'a str]) -> Result<&'a str, InvalidValue> {
    match args {
        [one] => Ok(one),
        _ => Err("wrong number of arguments".to_owned()),
    }
}

/// `yes` or `no`.
pub(crate) struct Bool;

impl Codec for Bool {
    type Value = bool;

    fn parse(&self, args: &[&str], _: &bool, _: Source) -> Result<bool, InvalidValue> {
        match single(args)? {
            yes if yes.eq_ignore_ascii_case("yes") => Ok(true),
            no if no.eq_ignore_ascii_case("no") => Ok(false),
            _ => Err("argument must be 'yes' or 'no'".to_owned()),
        }
    }

    fn text(&self, value: &bool) -> String {
        if *value { "yes" } else { "no" }.to_owned()
    }
}

/// Integer types that directives can have.
pub(crate) trait Number: Copy {
    /// Converts the number; `None` if it does not fit.
    fn from_i64(n: i64) -> Option<Self>;
    /// Converts the number back.
    fn to_i64(self) -> i64;
}

macro_rules! numbers {
    ($($t:ty),*) => {$(impl Number for $t {
        fn from_i64(n: i64) -> Option<Self> { Self::try_from(n).ok() }
        fn to_i64(self) -> i64 { i64::try_from(self).unwrap_or(i64::MAX) }
    })*};
}
numbers!(u8, u16, u32, u64, usize, i32, i64);

/// A decimal integer within a range.
pub(crate) struct Int<T> {
    min: i64,
    max: i64,
    /// Accepted values outside this range are clamped to it.
    usable: (i64, i64),
    kind: PhantomData<T>,
}

impl<T> Int<T> {
    /// Accepts values from `min` to `max`.
    pub(crate) const fn new(min: i64, max: i64) -> Self {
        Int { min, max, usable: (min, max), kind: PhantomData }
    }

    /// Clamps accepted values to this narrower range.
    pub(crate) const fn clamped(self, min: i64, max: i64) -> Self {
        Int { usable: (min, max), ..self }
    }
}

/// Converts `n` if it is between `min` and `max`.
fn within<T: Number>(n: i64, min: i64, max: i64) -> Result<T, InvalidValue> {
    let fits = (min..=max).contains(&n).then(|| T::from_i64(n)).flatten();
    fits.ok_or_else(|| out_of_range(min, max))
}

fn out_of_range(min: i64, max: i64) -> InvalidValue {
    format!("argument must be between {min} and {max} inclusive")
}

impl<T: Number> Codec for Int<T> {
    type Value = T;

    fn parse(&self, args: &[&str], _: &T, _: Source) -> Result<T, InvalidValue> {
        let n = parse_int(single(args)?).ok_or("argument couldn't be parsed into an integer")?;
        let n: i64 = within(n, self.min, self.max)?;
        within(n.clamp(self.usable.0, self.usable.1), self.min, self.max)
    }

    fn text(&self, value: &T) -> String {
        value.to_i64().to_string()
    }
}

/// A memory size in bytes, optionally with a unit.
pub(crate) struct Memory {
    min: i64,
    max: i64,
    /// Smaller accepted values are raised to this.
    raised_to: i64,
}

impl Memory {
    /// Accepts sizes from `min` to `max` bytes.
    pub(crate) const fn new(min: i64, max: i64) -> Self {
        Memory { min, max, raised_to: min }
    }

    /// Raises smaller accepted sizes to this one.
    pub(crate) const fn at_least(self, raised_to: i64) -> Self {
        Memory { raised_to, ..self }
    }
}

impl Codec for Memory {
    type Value = u64;

    fn parse(&self, args: &[&str], _: &u64, _: Source) -> Result<u64, InvalidValue> {
        let bytes = parse_memory(single(args)?).ok_or("argument must be a memory value")?;
        let bytes = i64::try_from(bytes).map_err(|_| out_of_range(self.min, self.max))?;
        let bytes: i64 = within(bytes, self.min, self.max)?;
        within(bytes.max(self.raised_to), self.min, self.max)
    }

    fn text(&self, value: &u64) -> String {
        value.to_string()
    }

    fn lines(&self, name: &str, value: &u64) -> Vec<String> {
        vec![format!("{name} {}", format_memory(*value))]
    }
}

/// A memory size in bytes, optionally with a unit, or -1.
pub(crate) struct MemoryOrNone;

impl Codec for MemoryOrNone {
    type Value = i64;

    fn parse(&self, args: &[&str], _: &i64, _: Source) -> Result<i64, InvalidValue> {
        let text = single(args)?;
        let number =
            parse_memory(text).map(|bytes| i64::try_from(bytes).ok()).or_else(|| parse_int(text).map(Some));
        let number = number.ok_or("argument must be a memory value")?;
        number.filter(|&n| n >= -1).ok_or_else(|| out_of_range(-1, i64::MAX))
    }

    fn text(&self, value: &i64) -> String {
        value.to_string()
    }

    fn lines(&self, name: &str, value: &i64) -> Vec<String> {
        let text = u64::try_from(*value).map_or_else(|_| value.to_string(), format_memory);
        vec![format!("{name} {text}")]
    }
}

/// File permissions in octal; 0 leaves them unchanged.
pub(crate) struct Octal;

impl Codec for Octal {
    type Value = u32;

    fn parse(&self, args: &[&str], _: &u32, _: Source) -> Result<u32, InvalidValue> {
        let text = single(args)?;
        // An empty text is zero, as for C's `strtol`.
        let digits = if text.is_empty() { "0" } else { text };
        let n =
            i64::from_str_radix(digits, 8).map_err(|_| "argument couldn't be parsed as an octal number")?;
        within(n, 0, 0o777).map_err(|_| "argument must be between 0 and 777 inclusive".to_owned())
    }

    fn text(&self, value: &u32) -> String {
        format!("{value:o}")
    }
}

/// Text, optionally checked by a function.
pub(crate) struct Text {
    rule: fn(&str) -> Result<(), &'static str>,
    write_empty: bool,
}

impl Text {
    /// Any text. Empty means "not set".
    pub(crate) const ANY: Text = Text { rule: |_| Ok(()), write_empty: false };

    /// Text that `rule` accepts. Empty means "not set".
    pub(crate) const fn checked(rule: fn(&str) -> Result<(), &'static str>) -> Self {
        Text { rule, write_empty: false }
    }

    /// Text with a default that is not empty, so that an empty value must be written to the file.
    pub(crate) const fn with_default(rule: fn(&str) -> Result<(), &'static str>) -> Self {
        Text { rule, write_empty: true }
    }
}

impl Codec for Text {
    type Value = String;

    fn parse(&self, args: &[&str], _: &String, _: Source) -> Result<String, InvalidValue> {
        let text = single(args)?;
        (self.rule)(text)?;
        Ok(text.to_owned())
    }

    fn text(&self, value: &String) -> String {
        value.clone()
    }

    fn lines(&self, name: &str, value: &String) -> Vec<String> {
        if value.is_empty() && !self.write_empty {
            return Vec::new();
        }
        vec![format!("{name} {}", quote(&lossless::bytes(value)))]
    }
}

/// A number between 0 and 1.
pub(crate) struct ErrorRate;

impl Codec for ErrorRate {
    type Value = f64;

    fn parse(&self, args: &[&str], _: &f64, _: Source) -> Result<f64, InvalidValue> {
        let rate = single(args)?.parse().ok().filter(|rate| 0.0 < *rate && *rate < 1.0);
        rate.ok_or_else(|| "argument must be a number between 0 and 1 exclusive".to_owned())
    }

    fn text(&self, value: &f64) -> String {
        value.to_string()
    }
}

/// Also takes the words of other releases, which a function translates from lower case.
pub(crate) struct Synonyms<C>(pub(crate) C, pub(crate) fn(&str) -> Option<&'static str>);

impl<C: Codec> Codec for Synonyms<C> {
    type Value = C::Value;

    fn parse(&self, args: &[&str], old: &C::Value, source: Source) -> Result<C::Value, InvalidValue> {
        let word = single(args)?;
        self.0.parse(&[self.1(&word.to_ascii_lowercase()).unwrap_or(word)], old, source)
    }

    fn text(&self, value: &C::Value) -> String {
        self.0.text(value)
    }
}

/// One of several fixed words.
pub(crate) struct Word<T>(PhantomData<T>);

impl<T> Word<T> {
    /// A value of `T`.
    pub(crate) const fn new() -> Self {
        Word(PhantomData)
    }
}

impl<T: Choice> Codec for Word<T> {
    type Value = T;

    fn parse(&self, args: &[&str], _: &T, _: Source) -> Result<T, InvalidValue> {
        T::from_word(single(args)?).ok_or_else(T::expected)
    }

    fn text(&self, value: &T) -> String {
        value.word().to_owned()
    }
}

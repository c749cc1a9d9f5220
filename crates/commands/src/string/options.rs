//! Options of `SET`, `GETEX` and `MSETEX`: condition, `GET` and expiry.

use super::comparison::Comparison;
use crate::lifetime::{Lifetime, Unit};
use crate::prelude::*;

/// The command, which determines the allowed options.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Syntax {
    Set,
    GetEx,
    MSetEx,
}

/// Condition of a write.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Condition<'b> {
    /// `NX`: the key does not exist.
    Absent,
    /// `XX`: the key exists.
    Present,
    /// `IFEQ`, `IFNE`, `IFDEQ` or `IFDNE` with its argument.
    Value(Comparison, &'b [u8]),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Options<'b> {
    pub(super) condition: Option<Condition<'b>>,
    pub(super) get: bool,
    pub(super) lifetime: Lifetime<'b>,
    /// Redis accepts and logs some options that exclude each other. The write has happened, so the last one counts.
    is_replayed: bool,
}

impl<'b> Options<'b> {
    /// Parses the options of `syntax` from argument `from`.
    ///
    /// # Errors
    /// A syntax error for unknown, incomplete or incompatible options. Repeating an option is allowed.
    pub(super) fn parse(
        ctx: &Ctx<'_>,
        args: Args<'_, 'b>,
        from: usize,
        syntax: Syntax,
    ) -> Result<Options<'b>, Error> {
        let mut o = Options {
            condition: None,
            get: false,
            lifetime: Lifetime::Default,
            is_replayed: ctx.caller.replays(),
        };
        let mut i = from;
        while let Some(word) = args.get(i) {
            let next = args.get(i + 1);
            i += if o.flag(word, syntax) || o.keyword(word, syntax) {
                1
            } else if next.is_some_and(|n| o.valued(word, n, syntax)) {
                2
            } else if o.is_replayed && next.is_none() && Comparison::of_option(word).is_some() {
                // Redis 8.8 removes the option `GET` from its log, and with it a compared value that has this text.
                1
            } else {
                return Err(Error::SYNTAX);
            };
        }
        Ok(o)
    }

    /// Parses a condition or `GET`. Returns false if it is neither or not allowed.
    fn flag(&mut self, word: &[u8], syntax: Syntax) -> bool {
        let condition = |new: Condition<'b>, old: Option<Condition<'b>>| {
            (syntax != Syntax::GetEx && (self.is_replayed || old.is_none_or(|c| c == new)))
                .then_some(Some(new))
        };
        let parsed = if word.eq_ignore_ascii_case(b"NX") {
            condition(Condition::Absent, self.condition)
        } else if word.eq_ignore_ascii_case(b"XX") {
            condition(Condition::Present, self.condition)
        } else if word.eq_ignore_ascii_case(b"GET") && syntax == Syntax::Set {
            self.get = true;
            return true;
        } else {
            None
        };
        if let Some(parsed) = parsed {
            self.condition = parsed;
        }
        parsed.is_some()
    }

    /// Parses `KEEPTTL` or `PERSIST`.
    fn keyword(&mut self, word: &[u8], syntax: Syntax) -> bool {
        let lifetime = match syntax {
            Syntax::Set | Syntax::MSetEx if word.eq_ignore_ascii_case(b"KEEPTTL") => Lifetime::Keep,
            Syntax::GetEx if word.eq_ignore_ascii_case(b"PERSIST") => Lifetime::Persist,
            _ => return false,
        };
        self.lifetime.replace(lifetime)
    }

    /// Parses an option with an argument.
    fn valued(&mut self, word: &[u8], value: &'b [u8], syntax: Syntax) -> bool {
        if let Some(comparison) = Comparison::of_option(word) {
            let fits = syntax == Syntax::Set && (self.is_replayed || self.condition.is_none());
            // A comparison in a log has held, but may have lost its argument.
            self.condition = (!self.is_replayed).then_some(Condition::Value(comparison, value));
            return fits;
        }
        Unit::of_option(word)
            .is_some_and(|unit| self.lifetime.replace(Lifetime::Until(unit, value)) || self.is_replayed)
    }

    /// Returns the expiry time, if one was given.
    ///
    /// # Errors
    /// If it is not an integer, not positive, or too large for 64-bit milliseconds.
    pub(super) fn until(&self, ctx: &Ctx<'_>) -> Result<Option<UnixMs>, Error> {
        self.lifetime.until(ctx, 1)
    }

    /// Returns how the write changes the expiry; `until` is the result of [`Options::until`].
    pub(super) fn expiry(&self, until: Option<UnixMs>) -> Expiry {
        match (until, self.lifetime) {
            (Some(at), _) => Expiry::At(at),
            (None, Lifetime::Keep) => Expiry::Keep,
            _ => Expiry::Clear,
        }
    }
}

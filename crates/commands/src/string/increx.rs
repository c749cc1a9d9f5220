//! `INCREX`: an increment within bounds, with an expiry.

use super::str_of;
use crate::lifetime::{Lifetime, Unit};
use crate::prelude::*;
use std::cmp::Ordering;
use tanist_keyspace::{StrRef, StrValue};
use tanist_text::long_double::LongDouble;

pub(super) const COMMANDS: &[TableEntry] =
    &[TableEntry::new("increx", -2, Family::String, increx, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::READ_UPDATE])
        .since("8.8.0")
        .about("Increments a number within bounds, and optionally sets its expiry.", "O(1)")
        .args(&[
            KEY,
            EXISTENCE.since("9.2.0"),
            Arg::one_of(
                "increment",
                &[Arg::double("float").after("BYFLOAT"), Arg::integer("integer").after("BYINT")],
            )
            .optional(),
            Arg::flag("SATURATE"),
            Arg::string("lowerbound").option("LBOUND"),
            Arg::string("upperbound").option("UBOUND"),
            Arg::one_of("expiration", &[EX, PX, EXAT, PXAT, Arg::word("PERSIST")]).optional(),
            Arg::flag("ENX"),
        ])];

/// The numbers that can be incremented.
trait Number: Copy + ToString {
    const ZERO: Self;
    const BOUNDS: [Self; 2];
    const EVENT: &str;
    /// What an invalid argument is not.
    const NOUN: &str;

    fn parse(text: &[u8]) -> Option<Self>;
    fn stored(text: StrRef<'_>) -> Result<Self, Error>;
    fn compare(self, other: Self) -> Ordering;
    /// Returns the sum, or on which side of all numbers it is.
    fn plus(self, other: Self) -> Result<Self, Ordering>;
    fn minus(self, other: Self) -> Result<Self, Error>;
    fn reply(self, reply: &mut Reply<'_>);
}

impl Number for i64 {
    const ZERO: i64 = 0;
    const BOUNDS: [i64; 2] = [i64::MIN, i64::MAX];
    const EVENT: &str = "incrby";
    const NOUN: &str = "an integer or out of range";

    fn parse(text: &[u8]) -> Option<i64> {
        parse_int(text).ok()
    }

    fn stored(text: StrRef<'_>) -> Result<i64, Error> {
        text.to_int().ok_or(Error::NOT_AN_INTEGER)
    }

    fn compare(self, other: i64) -> Ordering {
        self.cmp(&other)
    }

    fn plus(self, other: i64) -> Result<i64, Ordering> {
        self.checked_add(other).ok_or(other.cmp(&0))
    }

    fn minus(self, other: i64) -> Result<i64, Error> {
        self.checked_sub(other).ok_or(Error::fixed("ERR applied increment would overflow"))
    }

    fn reply(self, reply: &mut Reply<'_>) {
        reply.int(self);
    }
}

impl Number for LongDouble {
    const ZERO: LongDouble = LongDouble::ZERO;
    const BOUNDS: [LongDouble; 2] = [LongDouble::MAX.negated(), LongDouble::MAX];
    const EVENT: &str = "incrbyfloat";
    const NOUN: &str = "a valid float";

    fn parse(text: &[u8]) -> Option<LongDouble> {
        LongDouble::parse(text)
    }

    fn stored(text: StrRef<'_>) -> Result<LongDouble, Error> {
        let number = LongDouble::parse(text.as_bytes(&mut itoa::Buffer::new())).ok_or(Error::NOT_A_FLOAT)?;
        number.is_finite().then_some(number).ok_or(Error::fixed("ERR value cannot be Infinity"))
    }

    fn compare(self, other: LongDouble) -> Ordering {
        if self == other { Ordering::Equal } else { (self + other.negated()).sign() }
    }

    fn plus(self, other: LongDouble) -> Result<LongDouble, Ordering> {
        Some(self + other).filter(|sum| sum.is_finite()).ok_or(other.sign())
    }

    fn minus(self, other: LongDouble) -> Result<LongDouble, Error> {
        self.plus(other.negated()).map_err(|_| Error::fixed("ERR applied increment would be Infinity"))
    }

    fn reply(self, reply: &mut Reply<'_>) {
        match reply.proto() {
            Proto::Resp2 => reply.bulk_str(&self.to_string()),
            Proto::Resp3 => reply.raw(format!(",{self}\r\n").as_bytes()),
        }
    }
}

#[derive(Clone, Copy)]
enum Increment {
    Integer(i64),
    Float(LongDouble),
}

struct Options<'b> {
    increment: Option<Increment>,
    /// `LBOUND` and `UBOUND`.
    bounds: [Option<&'b [u8]>; 2],
    saturates: bool,
    lifetime: Lifetime<'b>,
    /// `ENX`: a key that has an expiry keeps it.
    keeps_expiry: bool,
    /// `NX` or `XX`: whether the key must exist.
    must_exist: Option<bool>,
}

fn argument<N: Number>(name: &str, text: &[u8]) -> Result<N, Error> {
    N::parse(text).ok_or_else(|| Error::new(format!("ERR {name} is not {}", N::NOUN)))
}

impl<'b> Options<'b> {
    /// No option may be repeated.
    fn parse(args: Args<'_, 'b>) -> Result<Options<'b>, Error> {
        let mut o = Options {
            increment: None,
            bounds: [None; 2],
            saturates: false,
            lifetime: Lifetime::Default,
            keeps_expiry: false,
            must_exist: None,
        };
        let mut words = args.skip(2).iter();
        while let Some(word) = words.next() {
            let is = |name: &[u8]| word.eq_ignore_ascii_case(name);
            let mut value = || words.next().ok_or(Error::SYNTAX);
            match Unit::of_option(word) {
                Some(unit) if o.lifetime == Lifetime::Default => o.lifetime = Lifetime::Until(unit, value()?),
                _ if is(b"PERSIST") && o.lifetime == Lifetime::Default && !o.keeps_expiry => {
                    o.lifetime = Lifetime::Persist
                }
                _ if is(b"ENX") && o.lifetime != Lifetime::Persist && !o.keeps_expiry => {
                    o.keeps_expiry = true
                }
                _ if (is(b"NX") || is(b"XX")) && o.must_exist.is_none() => o.must_exist = Some(is(b"XX")),
                _ if is(b"SATURATE") && !o.saturates => o.saturates = true,
                _ if is(b"LBOUND") && o.bounds[0].is_none() => o.bounds[0] = Some(value()?),
                _ if is(b"UBOUND") && o.bounds[1].is_none() => o.bounds[1] = Some(value()?),
                _ if is(b"BYINT") && o.increment.is_none() => {
                    o.increment = Some(Increment::Integer(argument("Increment", value()?)?))
                }
                _ if is(b"BYFLOAT") && o.increment.is_none() => {
                    let by: LongDouble = argument("Increment", value()?)?;
                    if !by.is_finite() {
                        return Err(Error::fixed("ERR BYFLOAT increment cannot be Infinity"));
                    }
                    o.increment = Some(Increment::Float(by));
                }
                _ => return Err(Error::SYNTAX),
            }
        }
        Ok(o)
    }

    fn bounds<N: Number>(&self) -> Result<[N; 2], Error> {
        let bound =
            |side: usize, name| self.bounds[side].map_or(Ok(N::BOUNDS[side]), |text| argument(name, text));
        match (bound(0, "LBOUND")?, bound(1, "UBOUND")?) {
            (lower, upper) if lower.compare(upper).is_gt() => {
                Err(Error::fixed("ERR LBOUND can't be greater than UBOUND"))
            }
            bounds => Ok(bounds.into()),
        }
    }
}

/// `INCREX key [NX | XX] [BYFLOAT increment | BYINT increment] [SATURATE] [LBOUND bound] [UBOUND bound] [EX s | PX ms | EXAT s |
/// PXAT ms | PERSIST] [ENX]`
fn increx(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let options = Options::parse(args)?;
    match options.increment.unwrap_or(Increment::Integer(1)) {
        Increment::Integer(by) => increment(ctx, args, &options, by),
        Increment::Float(by) => increment(ctx, args, &options, by),
    }
}

/// Replies with the new value and the increment that was applied. A failed condition changes nothing, nor does a sum
/// beyond a bound unless it saturates.
fn increment<N: Number>(ctx: &mut Ctx<'_>, args: Args<'_, '_>, options: &Options<'_>, by: N) -> Outcome {
    let ([lower, upper], until) = (options.bounds::<N>()?, options.lifetime.until(ctx, 1)?);
    if options.keeps_expiry && until.is_none() {
        return Err(Error::fixed("ERR ENX flag requires an expiration"));
    }
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let found = ctx.lookup(key, hash);
    let (old, expires) = (
        found.map(|entry| N::stored(str_of(entry)?)).transpose()?,
        found.is_some_and(|entry| entry.expiry().is_some()),
    );
    let before = old.unwrap_or(N::ZERO);
    let sum = before.plus(by).and_then(|sum| match () {
        () if sum.compare(lower).is_lt() => Err(Ordering::Less),
        () if sum.compare(upper).is_gt() => Err(Ordering::Greater),
        () => Ok(sum),
    });
    let new = sum
        .or_else(|side| options.saturates.then_some(if side.is_lt() { lower } else { upper }).ok_or(()))
        .ok()
        .filter(|_| options.must_exist.is_none_or(|must| must == old.is_some()));
    let applied = new.map_or(Ok(N::ZERO), |new| new.minus(before))?;
    let expiry = match (until, options.lifetime) {
        (Some(at), _) if !(options.keeps_expiry && expires) => Expiry::At(at),
        (_, Lifetime::Persist) => Expiry::Clear,
        _ => Expiry::Keep,
    };
    match (new, expiry) {
        (None, _) => {}
        (Some(_), Expiry::At(at)) if ctx.is_already_expired(at) => {
            if ctx.remove(key, hash) {
                ctx.event(b'g', "del", key);
                ctx.effect(&[b"DEL", key]);
            }
        }
        (Some(new), _) => {
            let text = new.to_string();
            ctx.db_mut().set(key, hash, StrValue::Bytes(text.as_bytes()), expiry);
            ctx.changed(key);
            ctx.event(b'$', N::EVENT, key);
            super::log_value(ctx, key, text.as_bytes(), expiry);
            match expiry {
                Expiry::At(_) => ctx.event(b'g', "expire", key),
                Expiry::Clear if expires => ctx.event(b'g', "persist", key),
                _ => {}
            }
        }
    }
    let mut reply = ctx.reply();
    reply.array(2);
    [new.unwrap_or(before), applied].into_iter().for_each(|number| number.reply(&mut reply));
    Ok(())
}

//! The commands that change numbers, strings and booleans.

use super::inspect::reply_number;
use super::matches::Matches;
use super::{Limits, PATH, PER_MATCH, WITH_TEXT, at_most, path_at};
use crate::prelude::*;
use tanist_json::{Dialect, Kind, Number, Path, Precision, Value};

const WITH_NUMBER: &[Arg] = &[KEY, PATH, Arg::double("value")];

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("json.numincrby", 4, Family::Json, numincrby, &[WRITE])
        .keys(&[KeySpec::READ_UPDATE])
        .about("Adds to the numbers at a path.", PER_MATCH)
        .args(WITH_NUMBER),
    TableEntry::new("json.nummultby", 4, Family::Json, nummultby, &[WRITE])
        .keys(&[KeySpec::READ_UPDATE])
        .about("Multiplies the numbers at a path.", PER_MATCH)
        .args(WITH_NUMBER),
    TableEntry::new("json.numpowby", 4, Family::Json, numpowby, &[WRITE])
        .keys(&[KeySpec::READ_UPDATE])
        .about("Raises the numbers at a path to a power.", PER_MATCH)
        .args(WITH_NUMBER),
    TableEntry::new("json.strappend", -3, Family::Json, strappend, &[WRITE, DENYOOM])
        .keys(&[KeySpec::UPDATE])
        .about("Appends to the strings at a path.", WITH_TEXT)
        .args(&[KEY, PATH.optional(), Arg::string("json-string")]),
    TableEntry::new("json.toggle", 3, Family::Json, toggle, &[WRITE])
        .keys(&[KeySpec::READ_UPDATE])
        .about("Inverts the booleans at a path.", PER_MATCH)
        .args(&[KEY, PATH]),
];

/// `JSON.NUMINCRBY key path value`
fn numincrby(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    calculate(ctx, args, i128::checked_add, |x, y| x + y).map(drop)
}

/// `JSON.NUMMULTBY key path value`
fn nummultby(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    calculate(ctx, args, i128::checked_mul, |x, y| x * y).map(drop)
}

/// `JSON.NUMPOWBY key path value`. The last bit of a power depends on the C library, so its results are logged.
fn numpowby(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let matches = calculate(ctx, args, |x, y| x.checked_pow(y.try_into().ok()?), f64::powf)?;
    super::matches::log_values(ctx, args.at(1), matches.targets().map(|(_, location)| location));
    Ok(())
}

/// Combines each number with the argument, and replies. Two integers give an integer.
fn calculate<'b>(
    ctx: &mut Ctx<'_>,
    args: Args<'_, 'b>,
    of_integers: fn(i128, i128) -> Option<i128>,
    of_floats: fn(f64, f64) -> f64,
) -> Result<Matches<'b>, Error> {
    let operand = Limits::of(ctx)
        .parse(args.at(3), Precision::FP64)
        .map_err(|error| Error::new(format!("ERR {error}")));
    let operand =
        operand.and_then(|operand| operand.view().number().ok_or(Error::fixed("ERR bad input number")));
    let matches = Matches::find(ctx, args, &path_at(args, 2)?, |value| value.kind() == Kind::Number)?;
    if ctx.caller.proto == Proto::Resp2 {
        matches.require(Kind::Number, "does not contains a number")?;
    }
    matches.check_growth("-1.2345678901234567e-308".len(), 0)?;
    let results = matches.change(ctx, |value| {
        let result = match (value.view().number(), operand.clone()?) {
            (Some(Number::Integer(x)), Number::Integer(y)) => {
                // Only a number that needs all 64 bits makes the result unsigned.
                let max = if x.max(y) > i64::MAX.into() { u64::MAX.into() } else { i64::MAX.into() };
                let result = of_integers(x, y).filter(|result| (i64::MIN.into()..=max).contains(result));
                Number::Integer(result.ok_or(Error::fixed("ERR numeric overflow"))?)
            }
            (x, y) => {
                let result = x.map(|x| of_floats(x.to_f64(), y.to_f64())).filter(|result| result.is_finite());
                Number::Float(result.ok_or(Error::fixed("ERR result is not a number"))?)
            }
        };
        *value = result.into();
        Ok(result)
    })?;
    let mut reply = ctx.reply();
    if reply.proto() == Proto::Resp3 {
        reply.array(results.len());
        results.into_iter().for_each(|result| match result {
            Some(number) => reply_number(&mut reply, number),
            None => reply.null(),
        });
        return Ok(matches);
    }
    let value = |result: Option<Number>| result.map_or_else(Value::default, Value::from);
    let shown = match matches.dialect {
        Dialect::JsonPath => Value::array(results.into_iter().map(value)),
        Dialect::Legacy => value(results.into_iter().flatten().last()),
    };
    reply.bulk(&shown.view().to_text());
    Ok(matches)
}

/// `JSON.STRAPPEND key [path] value`
fn strappend(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    at_most(4, ctx, args)?;
    let path = if args.len() == 4 { path_at(args, 2)? } else { Path::parse(b".")? };
    let text = args.at(args.len() - 1);
    let tail = Limits::of(ctx).parse(text, Precision::FP64).and_then(|tail| match tail.view().kind() {
        Kind::String => Ok(tail),
        _ => Err(Error::fixed("WRONGTYPE wrong type of path value - expected string")),
    });
    let matches = Matches::find(ctx, args, &path, |value| value.kind() == Kind::String)?;
    matches.require(Kind::String, "not a string")?;
    matches.check_growth(tail.as_ref().map_or(0, |tail| tail.view().text_len()), 0)?;
    let lengths = matches.change(ctx, |string| {
        string.append(tail.as_ref().map_err(Error::clone)?.view());
        Ok(string.view().string_len() as i64)
    })?;
    matches.reply(ctx, lengths, |reply, len| reply.int(len));
    Ok(())
}

/// `JSON.TOGGLE key path`
fn toggle(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let matches = Matches::find(ctx, args, &path_at(args, 2)?, |value| value.kind() == Kind::Boolean)?;
    matches.require(Kind::Boolean, "not a bool")?;
    let results = matches.change(ctx, |value| {
        let result = value.view().boolean() == Some(false);
        *value = result.into();
        Ok(result)
    })?;
    matches.reply(ctx, results, |reply, result| match matches.dialect {
        Dialect::JsonPath => reply.int(result.into()),
        Dialect::Legacy => reply.bulk_str(if result { "true" } else { "false" }),
    });
    Ok(())
}

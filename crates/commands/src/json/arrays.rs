//! The commands that change arrays.

use super::matches::Matches;
use super::{Limits, PATH, PER_MATCH, VALUE, WITH_TEXT, at_most, path_at};
use crate::prelude::*;
use tanist_json::{Kind, Precision, Value, View};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("json.arrappend", -4, Family::Json, arrappend, &[WRITE, DENYOOM])
        .keys(&[KeySpec::UPDATE])
        .about("Appends values to the arrays at a path.", WITH_TEXT)
        .args(&[KEY, PATH, VALUE.multiple()]),
    TableEntry::new("json.arrinsert", -5, Family::Json, arrinsert, &[WRITE, DENYOOM])
        .keys(&[KeySpec::UPDATE])
        .about("Inserts values into the arrays at a path, before an index.", WITH_TEXT)
        .args(&[KEY, PATH, Arg::integer("index"), VALUE.multiple()]),
    TableEntry::new("json.arrpop", -2, Family::Json, arrpop, &[WRITE])
        .keys(&[KeySpec::READ_DELETE])
        .about("Removes and returns one element of the arrays at a path.", WITH_TEXT)
        .args(&[KEY, Arg::block("position", &[PATH, Arg::integer("index").optional()]).optional()]),
    TableEntry::new("json.arrtrim", 5, Family::Json, arrtrim, &[WRITE])
        .keys(&[KeySpec::DELETE])
        .about("Keeps only a range of the elements of the arrays at a path.", PER_MATCH)
        .args(&[KEY, PATH, Arg::integer("start"), Arg::integer("stop")]),
];

/// Returns the matches of the path at argument 2. The command applies to the arrays that `applies` accepts.
fn arrays<'b>(
    ctx: &mut Ctx<'_>,
    args: Args<'_, 'b>,
    applies: fn(View<'_>) -> bool,
) -> Result<Matches<'b>, Error> {
    let matches =
        Matches::find(ctx, args, &path_at(args, 2)?, |value| value.kind() == Kind::Array && applies(value))?;
    matches.require(Kind::Array, "not an array").map(|()| matches)
}

/// Converts an index that counts from the end if it is negative.
fn from_start(index: i64, array: &Value) -> i64 {
    if index < 0 { index + array.view().item_count() as i64 } else { index }
}

/// `JSON.ARRAPPEND key path value [value ...]`
fn arrappend(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (matches, lengths) = insert(ctx, args, None)?;
    matches.reply(ctx, lengths, |reply, len| reply.int(len));
    Ok(())
}

/// `JSON.ARRINSERT key path index value [value ...]`
fn arrinsert(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (matches, mut lengths) = insert(ctx, args, Some(parse_int(args.at(3))?))?;
    // Unlike the other commands, it reports the first match in the old dialect.
    if matches.dialect == tanist_json::Dialect::Legacy {
        lengths.reverse();
    }
    matches.reply(ctx, lengths, |reply, len| reply.int(len));
    Ok(())
}

/// Inserts the remaining arguments at an index, or at the end. Returns the new lengths.
fn insert<'b>(
    ctx: &mut Ctx<'_>,
    args: Args<'_, 'b>,
    index: Option<i64>,
) -> Result<(Matches<'b>, Vec<Option<i64>>), Error> {
    let (limits, texts) = (Limits::of(ctx), args.skip(3 + usize::from(index.is_some())));
    let values: Vec<Value> =
        texts.iter().map(|text| limits.parse(text, Precision::FP64)).collect::<Result<_, _>>()?;
    let matches = arrays(ctx, args, |_| true)?;
    let views = || values.iter().map(Value::view);
    matches.check_growth(
        views().map(|value| value.text_len() + 1).sum(),
        1 + views().map(View::depth).max().unwrap_or(0),
    )?;
    let lengths = matches.change(ctx, |array| {
        let len = array.view().item_count();
        let index = index.map_or(Some(len), |index| usize::try_from(from_start(index, array)).ok());
        array.insert(
            index.filter(|index| *index <= len).ok_or(Error::fixed("ERR index out of bounds"))?,
            &values,
        );
        Ok((len + values.len()) as i64)
    })?;
    Ok((matches, lengths))
}

/// `JSON.ARRPOP key [path [index]]`. An index beyond an end stands for that end.
fn arrpop(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    at_most(4, ctx, args)?;
    let index = args.get(3).map_or(Ok(-1), parse_int)?;
    let matches = arrays(ctx, args, |array| array.items().next().is_some())?;
    let popped = matches.change(ctx, |array| {
        // A path can match an array twice.
        let Some(last) = array.view().item_count().checked_sub(1) else { return Ok(None) };
        let index = last.min(from_start(index, array).max(0) as usize);
        let text = array.view().items_from(index).next().map(|element| element.value.to_text());
        array.remove_elements(std::iter::once(index..index + 1));
        Ok(text)
    })?;
    matches.reply(ctx, popped.into_iter().map(Option::flatten).collect(), |reply, text| reply.bulk(&text));
    Ok(())
}

/// `JSON.ARRTRIM key path start stop`
fn arrtrim(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (start, stop) = (parse_int(args.at(3))?, parse_int(args.at(4))?);
    let matches = arrays(ctx, args, |_| true)?;
    let lengths = matches.change(ctx, |array| {
        let len = array.view().item_count();
        let [start, stop] = [start, stop].map(|index| from_start(index, array).max(0) as usize);
        let end = len.min(stop + 1);
        array.remove_elements([end..len, 0..start.min(end)]);
        Ok(end.saturating_sub(start) as i64)
    })?;
    matches.reply(ctx, lengths, |reply, len| reply.int(len));
    Ok(())
}

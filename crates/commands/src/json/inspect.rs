//! The commands that describe the matches of a path.

use super::{LONG_REPLY, Limits, NO_KEY, NO_PATH, PATH, PER_MATCH, VALUE, WITH_TEXT, at_most, path_at, read};
use crate::prelude::*;
use crate::reply_help;
use tanist_json::{Dialect, Kind, Number, Path, Precision, View, unescaped};

const KEY_AND_PATH: &[Arg] = &[KEY, PATH.optional()];

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("json.type", -2, Family::Json, type_of, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Returns the types of the values at a path.", PER_MATCH)
        .args(KEY_AND_PATH),
    TableEntry::new("json.strlen", -2, Family::Json, strlen, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Returns the lengths of the strings at a path in bytes.", PER_MATCH)
        .args(KEY_AND_PATH),
    TableEntry::new("json.arrlen", -2, Family::Json, arrlen, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Counts the elements of the arrays at a path.", PER_MATCH)
        .args(KEY_AND_PATH),
    TableEntry::new("json.objlen", -2, Family::Json, objlen, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Counts the members of the objects at a path.", PER_MATCH)
        .args(KEY_AND_PATH),
    TableEntry::new("json.objkeys", -2, Family::Json, objkeys, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Lists the names of the members of the objects at a path.", WITH_TEXT)
        .args(KEY_AND_PATH),
    TableEntry::new("json.resp", -2, Family::Json, resp, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Returns the values at a path as nested replies.", WITH_TEXT)
        .args(KEY_AND_PATH),
    TableEntry::new("json.arrindex", -4, Family::Json, arrindex, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Finds a value in the arrays at a path.", WITH_TEXT)
        .args(&[
            KEY,
            PATH,
            VALUE,
            Arg::block("range", &[Arg::integer("start"), Arg::integer("stop").optional()]).optional(),
        ]),
    TableEntry::container("json.debug", Family::Json, "Inspects documents."),
    TableEntry::help("json.debug|help", Family::Json, help),
    TableEntry::new("json.debug|memory", -3, Family::Json, memory, &[READONLY])
        .keys(&[KeySpec::READ.at(2)])
        .about("Returns the memory of the values at a path in bytes.", PER_MATCH)
        .args(KEY_AND_PATH),
];

/// A command that replies about each match of one type.
struct Query {
    /// `None` for all types.
    kind: Option<Kind>,
    /// In the old dialect, the error for a match of another type.
    mismatch: Error,
    /// In the old dialect, the error without a match; `None` for null.
    absent: Option<Error>,
    /// The error for a missing key in the old dialect and in the new one; `None` for null.
    no_key: [Option<Error>; 2],
    /// Whether it reads the whole of each match.
    reads_text: bool,
}

impl Query {
    const ANY: Query = Query {
        kind: None,
        mismatch: NO_PATH,
        absent: Some(NO_PATH),
        no_key: [None, None],
        reads_text: true,
    };

    fn of(kind: Kind, mismatch: &'static str) -> Query {
        Query {
            kind: Some(kind),
            mismatch: Error::fixed(mismatch),
            no_key: [None, Some(NO_KEY)],
            ..Query::ANY
        }
    }

    /// Runs a command whose arguments are a key and a path.
    fn run(self, ctx: &mut Ctx<'_>, args: Args<'_, '_>, write: impl Fn(&mut Reply<'_>, View<'_>)) -> Outcome {
        at_most(3, ctx, args)?;
        self.run_at(1, ctx, args, write)
    }

    /// Runs a command whose key is argument `i`, with the path after it.
    fn run_at(
        self,
        i: usize,
        ctx: &mut Ctx<'_>,
        args: Args<'_, '_>,
        write: impl Fn(&mut Reply<'_>, View<'_>),
    ) -> Outcome {
        let (path, limits) = (path_at(args, i + 1)?, Limits::of(ctx));
        let Query { kind, mismatch, absent, no_key: [legacy_no_key, no_key], reads_text } = self;
        let applies = |value: &View<'_>| kind.is_none_or(|kind| value.kind() == kind);
        read(ctx, args, i, |root, reply| {
            let Some(root) = root else {
                let error = if path.dialect == Dialect::Legacy { legacy_no_key } else { no_key };
                return error.map_or(Ok(()), Err).map(|()| reply.null());
            };
            let mut budget = limits.budget();
            let matches = path.select(root, budget.add(root))?;
            if path.dialect == Dialect::Legacy {
                return match matches.first() {
                    Some(first) => applies(first).then(|| write(reply, *first)).ok_or(mismatch),
                    None => absent.map_or(Ok(()), Err).map(|()| reply.null()),
                };
            }
            let text_len =
                || matches.iter().filter(|value| applies(value)).map(|value| value.text_len()).sum::<usize>();
            if reads_text && text_len() > limits.max_text.max(root.text_len()) {
                return Err(LONG_REPLY);
            }
            matches
                .iter()
                .filter(|value| reads_text && applies(value))
                .try_for_each(|value| budget.read(*value))?;
            reply.array(matches.len());
            matches.iter().for_each(|value| if applies(value) { write(reply, *value) } else { reply.null() });
            Ok(())
        })
    }
}

/// `JSON.TYPE key [path]`
fn type_of(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let start = ctx.out.len();
    if ctx.caller.proto == Proto::Resp3 {
        ctx.reply().array(1);
    }
    let outcome = Query { absent: None, reads_text: false, ..Query::ANY }.run(ctx, args, |reply, value| {
        reply.bulk_str(match value.kind() {
            Kind::Null => "null",
            Kind::Boolean => "boolean",
            Kind::Number if matches!(value.number(), Some(Number::Integer(_))) => "integer",
            Kind::Number => "number",
            Kind::String => "string",
            Kind::Array => "array",
            Kind::Object => "object",
        });
    });
    outcome.inspect_err(|_| ctx.out.truncate(start))
}

/// `JSON.STRLEN key [path]`
fn strlen(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let query = Query::of(Kind::String, "WRONGTYPE wrong type of path value - expected string");
    Query { reads_text: false, ..query }.run(ctx, args, |reply, value| reply.int(value.string_len() as i64))
}

/// `JSON.ARRLEN key [path]`
fn arrlen(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let query =
        Query { reads_text: false, ..Query::of(Kind::Array, "ERR Path does not exist or not an array") };
    query.run(ctx, args, |reply, array| reply.int(array.item_count() as i64))
}

/// `JSON.OBJLEN key [path]`
fn objlen(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let query = Query::of(Kind::Object, "WRONGTYPE wrong type of path value - expected object");
    Query { absent: None, reads_text: false, ..query }
        .run(ctx, args, |reply, object| reply.int(object.item_count() as i64))
}

/// `JSON.OBJKEYS key [path]`
fn objkeys(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let query = Query { absent: None, ..Query::of(Kind::Object, "ERR Path does not exist or not an object") };
    query.run(ctx, args, |reply, object| {
        reply.array(object.item_count());
        object.items().for_each(|member| reply.bulk(&unescaped(member.label)));
    })
}

/// `JSON.RESP key [path]`
fn resp(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    Query::ANY.run(ctx, args, reply_value)
}

pub(super) fn reply_number(reply: &mut Reply<'_>, number: Number) {
    match number {
        Number::Integer(n) if i64::try_from(n).is_ok() => reply.int(n as i64),
        _ => reply.double(number.to_f64()),
    }
}

fn reply_value(reply: &mut Reply<'_>, value: View<'_>) {
    match value.kind() {
        Kind::Null => reply.null(),
        Kind::Boolean => reply.simple(if value.boolean() == Some(true) { "true" } else { "false" }),
        Kind::Number => value.number().into_iter().for_each(|number| reply_number(reply, number)),
        Kind::String => reply.bulk(&value.string().unwrap_or_default()),
        Kind::Array => {
            reply.array(1 + value.item_count());
            reply.simple("[");
            value.items().for_each(|element| reply_value(reply, element.value));
        }
        Kind::Object => {
            reply.array(1 + 2 * value.item_count());
            reply.simple("{");
            for member in value.items() {
                reply.bulk(&unescaped(member.label));
                reply_value(reply, member.value);
            }
        }
    }
}

/// `JSON.ARRINDEX key path value [start [stop]]`. A `stop` of zero is the end, and a `start` beyond that is the last element.
fn arrindex(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    at_most(6, ctx, args)?;
    let wanted = Limits::of(ctx).parse(args.at(3), Precision::FP64)?;
    let (start, stop) = (args.get(4).map_or(Ok(0), parse_int)?, args.get(5).map_or(Ok(0), parse_int)?);
    let query = Query::of(Kind::Array, "WRONGTYPE wrong type of path value - expected array");
    Query { no_key: [Some(NO_PATH), Some(NO_PATH)], ..query }.run_at(1, ctx, args, |reply, array| {
        let len = array.item_count() as i64;
        let from = if start < 0 { start + len } else { start.min(len - 1) }.max(0);
        let to = if stop <= 0 { stop + len } else { stop };
        let mut elements = (from..to).zip(array.items_from(from as usize));
        reply
            .int(elements.find(|(_, element)| element.value == wanted.view()).map_or(-1, |(index, _)| index));
    })
}

/// `JSON.DEBUG MEMORY key [path]`
fn memory(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    at_most(4, ctx, args)?;
    let path: Path = path_at(args, 3)?;
    if !ctx.exists(args.at(2), ctx.hash(args, 2)) {
        let mut reply = ctx.reply();
        if path.dialect == Dialect::Legacy {
            reply.int(0)
        } else {
            reply.array(0)
        }
        return Ok(());
    }
    Query { reads_text: false, ..Query::ANY }
        .run_at(2, ctx, args, |reply, value| reply.int(value.allocated() as i64))
}

/// `JSON.DEBUG HELP`
fn help(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    reply_help(
        ctx.reply(),
        "JSON.DEBUG",
        &[("MEMORY <key> [<path>]", "Return the memory of the values at a path in bytes.")],
    )
}

//! `JSON.GET` and `JSON.MGET`.

use super::{LONG_REPLY, Limits, NO_PATH, PATH, WITH_TEXT, read};
use crate::prelude::*;
use tanist_json::{Budget, Dialect, Label, Layout, Path, PathError, Value, View};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("json.get", -2, Family::Json, get, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Returns the values at paths of a document as JSON.", WITH_TEXT)
        .args(&[
            KEY,
            Arg::string("indent").option("INDENT"),
            Arg::string("newline").option("NEWLINE"),
            Arg::string("space").option("SPACE"),
            PATH.optional().multiple(),
        ]),
    TableEntry::new("json.mget", -3, Family::Json, mget, &[READONLY])
        .keys(&[KeySpec::READ.until(-2)])
        .about("Returns the values at one path of several documents as JSON.", WITH_TEXT)
        .args(&[KEY.multiple(), PATH]),
];

/// What a reply shows for one path.
enum Shown<'a> {
    First(View<'a>),
    All(Vec<View<'a>>),
}

impl<'a> Shown<'a> {
    fn select(
        path: &Path,
        dialect: Dialect,
        root: View<'a>,
        budget: &mut Budget,
    ) -> Result<Shown<'a>, Error> {
        let matches = path.select(root, budget)?;
        match dialect {
            Dialect::Legacy => matches.first().copied().map(Shown::First).ok_or(NO_PATH),
            Dialect::JsonPath => Ok(Shown::All(matches)),
        }
    }

    fn text_len(&self) -> usize {
        match self {
            Shown::First(value) => value.text_len(),
            Shown::All(values) => values.iter().map(|value| value.text_len() + 1).sum::<usize>().max(1) + 1,
        }
    }

    fn to_value(&self) -> Value {
        match self {
            Shown::First(value) => value.to_value(),
            Shown::All(values) => Value::array(values.iter().map(|value| value.to_value())),
        }
    }

    /// Replies with the compact text, which is not built first.
    fn reply(&self, reply: &mut Reply<'_>) {
        reply.bulk_written(self.text_len(), |out| match self {
            Shown::First(value) => value.write(out),
            Shown::All(values) => {
                out.push(b'[');
                for (position, value) in values.iter().enumerate() {
                    out.extend((position > 0).then_some(b','));
                    value.write(out);
                }
                out.push(b']');
            }
        });
    }
}

/// `JSON.GET key [INDENT indent] [NEWLINE newline] [SPACE space] [path ...]`
fn get(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (mut layout, mut paths, mut words) = (Layout::default(), Vec::new(), args.skip(2).iter());
    while let Some(word) = words.next() {
        let options =
            [("INDENT", &mut layout.indent), ("NEWLINE", &mut layout.newline), ("SPACE", &mut layout.space)];
        match keyword(word, options) {
            Ok(option) => *option = words.next().ok_or(Error::SYNTAX)?,
            // Early releases escaped all but ASCII without it.
            Err(_) if word.eq_ignore_ascii_case(b"NOESCAPE") => {}
            Err(_) => paths.push(word),
        }
    }
    let limits = Limits::of(ctx);
    read(ctx, args, 1, |root, reply| {
        let Some(root) = root else {
            reply.null();
            return Ok(());
        };
        let value = if paths.len() > 1 {
            by_path(&paths, root, limits)?
        } else {
            let path = Path::parse(paths.first().map_or(b".", |path| path))?;
            let shown = Shown::select(&path, path.dialect, root, limits.budget().add(root))?;
            match shown {
                _ if shown.text_len() > limits.max_text.max(root.text_len() + "[]".len()) => {
                    return Err(LONG_REPLY);
                }
                _ if layout == Layout::default() => {
                    shown.reply(reply);
                    return Ok(());
                }
                _ => shown.to_value(),
            }
        };
        let mut text = Vec::new();
        layout.write(value.view(), &mut text, limits.max_text).then(|| reply.bulk(&text)).ok_or(LONG_REPLY)
    })
}

/// Returns an object with a member for each path. One path with `$` selects that dialect for all. As in Redis, it leaves out
/// invalid paths.
fn by_path(texts: &[&[u8]], root: View<'_>, limits: Limits) -> Result<Value, Error> {
    let is_legacy = texts.iter().all(|text| Dialect::of(text) == Dialect::Legacy);
    let dialect = if is_legacy { Dialect::Legacy } else { Dialect::JsonPath };
    let (mut budget, mut left, mut members) = (*limits.budget().add(root), limits.max_text, Vec::new());
    for text in texts {
        let path = match Path::parse_within(text, &mut budget) {
            Err(PathError::Syntax(..)) => continue,
            parsed => parsed?,
        };
        let shown = Shown::select(&path, dialect, root, &mut budget)?;
        left = left.checked_sub(shown.text_len()).ok_or(LONG_REPLY)?;
        members.push((Label::new(&String::from_utf8_lossy(text)), shown.to_value()));
    }
    Ok(Value::object(members, limits.seed))
}

/// `JSON.MGET key [key ...] path`. A key gives null if it has another type, or the path is invalid or has no match.
fn mget(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (last, limits, start) = (args.len() - 1, Limits::of(ctx), ctx.out.len());
    let (path, mut budget, mut seen) =
        (Path::parse(args.at(last)), limits.budget(), std::collections::BTreeSet::new());
    ctx.reply().array(last - 1);
    for i in 1..last {
        let outcome = read(ctx, args, i, |root, reply| {
            let (root, path) = root.zip(path.as_ref().ok()).ok_or(NO_PATH)?;
            if seen.insert(args.at(i)) {
                budget.add(root);
            }
            let shown = Shown::select(path, path.dialect, root, &mut budget)?;
            (shown.text_len() <= limits.max_text).then(|| shown.reply(reply)).ok_or(LONG_REPLY)
        });
        match outcome {
            Ok(()) => {}
            Err(error) if [NO_PATH, super::WRONG_TYPE].contains(&error) => ctx.reply().null(),
            Err(error) => {
                ctx.out.truncate(start);
                return Err(error);
            }
        }
    }
    Ok(())
}

//! Finds the keys among a command's arguments, by its key specifications.

use crate::command::{Command, Flags, KeyAccess, KeyBegin, KeyFind, KeySpec};
use crate::parse_int;
use tanist_resp::Args;

/// A key among the arguments.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FoundKey {
    /// Index of the argument.
    pub index: usize,
    /// See [`KeySpec::access`].
    pub access: KeyAccess,
    /// See [`KeySpec::flags`].
    pub flags: &'static [&'static str],
}

/// Returns the keys of a command whose arity has been checked; `None` if the arguments contradict a
/// specification.
pub fn find(command: &Command, args: Args<'_, '_>) -> Option<Vec<FoundKey>> {
    let mut found = Vec::new();
    visit(command, args, &mut |key| found.push(key))?;
    Some(found)
}

/// Calls `f` for each key of a command whose arity has been checked. If it returns `None`, ignore the keys
/// passed to `f`: the arguments contradict a specification.
pub fn visit(command: &Command, args: Args<'_, '_>, f: &mut dyn FnMut(FoundKey)) -> Option<()> {
    // Clients would look for the keys of every `EXEC` if it had a specification.
    if command.keys.is_empty() && args.len() > 1 && command.full_name == "exec" {
        let KeySpec { access, flags, .. } = KeySpec::READ;
        crate::conditions::parse(args)
            .ok()?
            .iter()
            .for_each(|it| f(FoundKey { index: it.index, access, flags }));
    }
    for spec in command.keys {
        let ((from, to, step), &KeySpec { access, flags, .. }) = match spec.per_call.map(|find| find(args)) {
            Some((positions, of_call)) => ((positions.start, positions.end, 1), of_call),
            None => match begin(spec, args) {
                Some(first) => (range(spec, first, args)?, spec),
                // This specification has no keys in this call; others may.
                None => continue,
            },
        };
        (from..to).step_by(step).for_each(|index| f(FoundKey { index, access, flags }));
    }
    Some(())
}

fn begin(spec: &KeySpec, args: Args<'_, '_>) -> Option<usize> {
    match spec.begin {
        KeyBegin::Index(index) => (index < args.len()).then_some(index),
        KeyBegin::Keyword(word, from) => {
            let is_word = |i: &usize| args.at(*i).eq_ignore_ascii_case(word.as_bytes());
            let found = match usize::try_from(from) {
                Ok(from) => (from..args.len()).find(is_word),
                Err(_) => (1..=args.len().checked_sub(from.unsigned_abs())?).rev().find(is_word),
            };
            found.map(|i| i + 1)
        }
        KeyBegin::Unknown => None,
    }
}

/// Returns the index of the first key, the end (exclusive) and the step.
fn range(spec: &KeySpec, first: usize, args: Args<'_, '_>) -> Option<(usize, usize, usize)> {
    let (from, to, step) = match spec.find {
        KeyFind::Range { last, step, limit } => {
            let end = match usize::try_from(last) {
                Ok(last) => first + last + 1,
                Err(_) if limit > 1 => first + args.len().checked_sub(first)? / limit,
                Err(_) => (args.len() + 1).checked_sub(last.unsigned_abs())?,
            };
            (first, end, step)
        }
        KeyFind::Count { step } => {
            let keys = usize::try_from(parse_int(args.get(first)?).ok()?).ok();
            // As in Valkey, a count of zero is invalid too.
            let keys = keys.filter(|&keys| keys > 0)?;
            let from = first + 1;
            (from, from.checked_add(keys.checked_mul(step)?)?, step)
        }
        KeyFind::Unknown => return None,
    };
    (to <= args.len()).then_some((from, to, step.max(1)))
}

/// Returns first key, last key and step for `COMMAND INFO`, whose fields predate key specifications.
pub fn legacy_range(command: &Command) -> (i64, i64, i64) {
    let Some(KeySpec { begin: KeyBegin::Index(first), find, .. }) = command.keys.first() else {
        return (0, 0, 0);
    };
    let KeyFind::Range { last, step, .. } = *find else {
        return (0, 0, 0);
    };
    let mut end = last as i64;
    if end >= 0 {
        end += *first as i64;
        // Adjacent single keys count as one range.
        for spec in &command.keys[1..] {
            if let (KeyBegin::Index(next), KeyFind::Range { last, .. }) = (spec.begin, spec.find)
                && !command.flags.has(Flags::MOVABLE_KEYS)
                && next as i64 == end + 1
            {
                end = if last >= 0 { (next as isize + last) as i64 } else { last as i64 };
            }
        }
    }
    (*first as i64, end, step as i64)
}

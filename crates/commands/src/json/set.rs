//! `JSON.SET`, `JSON.MSET` and `JSON.MERGE`.

use super::matches::log_elements;
use super::{Limits, NO_PATH, PATH, VALUE, WITH_TEXT, lookup, path_at, report};
use crate::prelude::*;
use std::collections::BTreeMap;
use tanist_json::{Budget, Document, Kind, Label, Location, Path, Precision, Value, View};
use tanist_keyspace::collections::Seed;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("json.set", -4, Family::Json, set, &[WRITE, DENYOOM])
        .keys(&[KeySpec::UPDATE])
        .about("Creates a document, or sets the values at a path in it.", WITH_TEXT)
        .args(&[KEY, PATH, VALUE, EXISTENCE, Arg::string("format").option("FPHA").since("8.8.0")]),
    TableEntry::new("json.mset", -4, Family::Json, mset, &[WRITE, DENYOOM])
        .keys(&[KeySpec::UPDATE.find(KeyFind::Range { last: -1, step: 3, limit: 0 })])
        .about("Sets several values in one or more documents, or none of them.", WITH_TEXT)
        .args(&[Arg::block("triplet", &[KEY, PATH, VALUE]).multiple()]),
    TableEntry::new("json.merge", 4, Family::Json, merge, &[WRITE, DENYOOM])
        .keys(&[KeySpec::UPDATE])
        .about("Applies a merge patch at a path; null deletes a member.", WITH_TEXT)
        .args(&[KEY, PATH, VALUE]),
];

const FORMATS: [(&str, Precision); 4] = [
    ("BF16", Precision::BF16),
    ("FP16", Precision::FP16),
    ("FP32", Precision::FP32),
    ("FP64", Precision::FP64),
];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Set,
    OnlyNew,
    OnlyExisting,
    Merge,
}

/// A value for a path.
struct Write {
    path: Path,
    value: Value,
    mode: Mode,
}

/// Where it goes.
enum Target {
    NewDocument,
    Existing(Vec<(Kind, Location)>),
    NewMember(Location, Label),
}

impl Write {
    /// Returns where the value goes; `None` if the condition fails, or there is no object for it.
    fn plan(
        &self,
        root: Option<View<'_>>,
        limits: Limits,
        budget: &mut Budget,
    ) -> Result<Option<Target>, Error> {
        let (depth, length) = (self.value.view().depth(), self.value.view().text_len());
        let Some(root) = root else {
            return match self.mode {
                Mode::OnlyExisting => Ok(None),
                _ if !self.path.is_root() => Err(Error::fixed("ERR new objects must be created at the root")),
                _ => limits
                    .check_depth(depth)
                    .and(limits.check_length(length))
                    .map(|()| Some(Target::NewDocument)),
            };
        };
        // A document can be longer than the limit, if that was lowered.
        let limits = Limits { max_text: limits.max_text.max(root.text_len()), ..limits };
        let matches = self.path.locate(root, budget)?;
        if !matches.is_empty() && self.mode != Mode::OnlyNew {
            // Of several matches, one can be within another.
            let replaced = match (&matches[..], self.mode) {
                ([(_, only)], Mode::Set | Mode::OnlyExisting) => only.text_len(),
                _ => 0,
            };
            limits.check_length(
                matches.len().saturating_mul(length).saturating_add(root.text_len() - replaced),
            )?;
            matches.iter().try_for_each(|(location, _)| limits.check_depth(location.len() + depth))?;
            return Ok(Some(Target::Existing(
                matches.into_iter().map(|(at, old)| (old.kind(), at)).collect(),
            )));
        }
        if self.mode != Mode::OnlyExisting && !self.path.is_static() {
            return Err(Error::fixed("Err wrong static path"));
        }
        if self.mode == Mode::OnlyExisting || !matches.is_empty() {
            return Ok(None);
        }
        let (parent, label) = self.path.split_member().ok_or(Error::fixed("ERR array index out of range"))?;
        let parent = parent.locate(root, budget)?.pop().filter(|(_, parent)| parent.kind() == Kind::Object);
        let Some((location, _)) = parent else { return Ok(None) };
        limits.check_depth(location.len() + 1 + depth)?;
        limits.check_length(root.text_len() + ",".len() + label.text_len() + length)?;
        Ok(Some(Target::NewMember(location, label.clone())))
    }

    fn apply(&self, target: &Target, root: &mut Value, seed: Seed) {
        let replace = |old: &mut Value| match self.mode {
            Mode::Merge => old.merge(self.value.view(), seed),
            _ => old.clone_from(&self.value),
        };
        match target {
            Target::NewDocument => root.clone_from(&self.value),
            Target::Existing(matches) => {
                matches.iter().for_each(|(_, location)| _ = root.edit(location, replace))
            }
            Target::NewMember(parent, label) => {
                _ = root.edit(parent, |object| object.set_member(label, self.value.clone(), seed))
            }
        }
    }

    /// Changes the document at the command's first key, and replies.
    fn run(&self, ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
        let (key, hash, limits) = (args.at(1), ctx.hash(args, 1), Limits::of(ctx));
        let (root, mut budget) = (lookup(ctx, key, hash)?.map(Document::root), limits.budget());
        if let Some(root) = root {
            budget.add(root);
        }
        let Some(target) = self.plan(root, limits, &mut budget)? else {
            // A primary logs only what it has done, so it has read the path differently.
            if ctx.caller.is_primary {
                return Err(NO_PATH);
            }
            ctx.reply().null();
            return Ok(());
        };
        ctx.edit(key, hash, Missing::Create, |document: &mut Document, _| {
            self.apply(&target, document.root_mut(), limits.seed)
        })?;
        report(ctx, key);
        if let (Mode::Merge, Target::Existing(matches)) = (self.mode, &target) {
            log_elements(ctx, key, matches.iter().map(|(kind, location)| (*kind, location)));
        }
        ctx.reply().ok();
        Ok(())
    }
}

/// `JSON.SET key path value [NX | XX] [FPHA BF16 | FP16 | FP32 | FP64]`
fn set(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (mut mode, mut precision, mut words) = (Mode::Set, Precision::FP64, args.skip(4).iter());
    while let Some(word) = words.next() {
        if word.eq_ignore_ascii_case(b"FPHA") {
            precision = keyword(words.next().unwrap_or_default(), FORMATS)?;
        } else if mode == Mode::Set {
            mode = keyword(word, [("NX", Mode::OnlyNew), ("XX", Mode::OnlyExisting)])?;
        } else {
            return Err(Error::SYNTAX);
        }
    }
    Write { value: Limits::of(ctx).parse(args.at(3), precision)?, path: path_at(args, 2)?, mode }
        .run(ctx, args)
}

/// `JSON.MERGE key path value`
fn merge(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let value = Limits::of(ctx).parse(args.at(3), Precision::FP64)?;
    Write { value, path: path_at(args, 2)?, mode: Mode::Merge }.run(ctx, args)
}

/// `JSON.MSET key path value [key path value ...]`. It changes copies, because any value can fail.
fn mset(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if args.len() % 3 != 1 {
        return Err(ctx.arity_error());
    }
    let (limits, mut copies, mut changed) = (Limits::of(ctx), BTreeMap::<&[u8], Document>::new(), Vec::new());
    let (mut budget, mut seen) = (limits.budget(), std::collections::BTreeSet::new());
    for i in (1..args.len()).step_by(3) {
        let (key, hash) = (args.at(i), ctx.hash(args, i));
        let value = limits.parse(args.at(i + 2), Precision::FP64)?;
        let write = Write { value, path: Path::parse_within(args.at(i + 1), &mut budget)?, mode: Mode::Set };
        let stored = lookup(ctx, key, hash)?;
        if let Some(document) = stored.filter(|_| seen.insert(key)) {
            budget.add(document.root());
        }
        let target = match write.plan(copies.get(key).or(stored).map(Document::root), limits, &mut budget) {
            // Redis and Valkey skip a value that an earlier one has made inapplicable, and log the command.
            Err(_) if limits.is_replay && copies.contains_key(key) => None,
            planned => planned?,
        };
        if let Some(target) = target {
            let copy = copies.entry(key).or_insert_with(|| stored.cloned().unwrap_or_default());
            write.apply(&target, copy.root_mut(), limits.seed);
            changed.push((key, hash));
        }
    }
    for (key, hash) in changed {
        if let Some(copy) = copies.remove(key) {
            ctx.db_mut().set_object(key, hash, copy, Expiry::Keep);
        }
        report(ctx, key);
    }
    ctx.reply().ok();
    Ok(())
}

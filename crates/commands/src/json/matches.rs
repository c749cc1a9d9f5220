//! Changes each match of a path, for the commands that work on values of one type.

use super::{Limits, NO_KEY, lookup, report};
use crate::prelude::*;
use tanist_json::{Dialect, Document, Kind, Location, MAX_PATH, Path, Step, Value, View};

/// The matches of a path in the document of a command's first key.
pub(super) struct Matches<'b> {
    key: &'b [u8],
    hash: KeyHash,
    pub(super) dialect: Dialect,
    limits: Limits,
    text_len: usize,
    /// For each match, its type, and its location if the command applies to it.
    found: Vec<(Kind, Option<Location>)>,
}

impl<'b> Matches<'b> {
    pub(super) fn find(
        ctx: &mut Ctx<'_>,
        args: Args<'_, 'b>,
        path: &Path,
        applies: impl Fn(View<'_>) -> bool,
    ) -> Result<Matches<'b>, Error> {
        let (key, hash, limits) = (args.at(1), ctx.hash(args, 1), Limits::of(ctx));
        let root = lookup(ctx, key, hash)?.ok_or(NO_KEY)?.root();
        let found = path.locate(root, limits.budget().add(root))?.into_iter();
        let found =
            found.map(|(location, value)| (value.kind(), applies(value).then_some(location))).collect();
        Ok(Matches { key, hash, dialect: path.dialect, limits, text_len: root.text_len(), found })
    }

    /// Returns the type and the location of the matches that the command applies to.
    pub(super) fn targets(&self) -> impl Iterator<Item = (Kind, &Location)> {
        self.found.iter().filter_map(|(kind, location)| Some((*kind, location.as_ref()?)))
    }

    /// In the old dialect, fails unless a match has this type. `noun` names it.
    pub(super) fn require(&self, kind: Kind, noun: &str) -> Outcome {
        if self.dialect == Dialect::Legacy && self.found.iter().all(|(found, _)| *found != kind) {
            return Err(Error::new(format!("ERR Path does not exist or {noun}")));
        }
        Ok(())
    }

    /// Checks that each match may grow by this many bytes of text, and this many levels.
    pub(super) fn check_growth(&self, bytes: usize, levels: usize) -> Outcome {
        self.limits
            .check_length(self.targets().count().saturating_mul(bytes).saturating_add(self.text_len))?;
        self.targets().try_for_each(|(_, location)| self.limits.check_depth(location.len() + levels))
    }

    /// Calls `change` with each match that the command applies to. It must change nothing if it fails. Returns its result for
    /// each match; `None` also for one that the change of another has removed or moved.
    pub(super) fn change<T>(
        &self,
        ctx: &mut Ctx<'_>,
        mut change: impl FnMut(&mut Value) -> Result<T, Error>,
    ) -> Result<Vec<Option<T>>, Error> {
        let count = self.targets().count();
        if count == 0 {
            return Ok(self.found.iter().map(|_| None).collect());
        }
        let edited = ctx.edit(self.key, self.hash, Missing::Leave, |document: &mut Document, _| {
            let before = (count > 1).then(|| document.clone());
            let results = self.found.iter().map(|(kind, location)| {
                let apply = |value: &mut Value| (value.view().kind() == *kind).then(|| change(value));
                location
                    .as_ref()
                    .and_then(|location| document.root_mut().edit(location, apply))
                    .flatten()
                    .transpose()
            });
            let results: Result<Vec<Option<T>>, Error> = results.collect();
            if let Some(before) = before.filter(|_| results.is_err()) {
                *document = before;
            }
            results
        })?;
        let results = edited.ok_or(NO_KEY)?.result?;
        report(ctx, self.key);
        Ok(results)
    }

    /// Replies with the result of each match, or in the old dialect with the last one.
    pub(super) fn reply<T>(
        &self,
        ctx: &mut Ctx<'_>,
        mut results: Vec<Option<T>>,
        write: impl Fn(&mut Reply<'_>, T),
    ) {
        let mut reply = ctx.reply();
        match self.dialect {
            Dialect::JsonPath => reply.array(results.len()),
            Dialect::Legacy => results = vec![results.into_iter().flatten().last()],
        }
        for result in results {
            match result {
                Some(result) => write(&mut reply, result),
                None => reply.null(),
            }
        }
    }
}

/// Redis 8.8 fails to clear or merge a number in an array of numbers, so as a replica it would skip such a command. If one of
/// these changed locations had such a number, this logs the new value of each instead.
pub(super) fn log_elements<'l>(
    ctx: &mut Ctx<'_>,
    key: &[u8],
    changed: impl Iterator<Item = (Kind, &'l Location)>,
) {
    let (kinds, locations): (Vec<Kind>, Vec<&Location>) = changed.unzip();
    let is_element = |location: &Location| matches!(location.last(), Some(Step::Element(_)));
    if !kinds.iter().zip(&locations).any(|(kind, location)| *kind == Kind::Number && is_element(location)) {
        return;
    }
    log_values(ctx, key, locations.into_iter());
}

/// Logs the values at these locations instead of the command, or the whole document if that is much shorter.
pub(super) fn log_values<'l>(ctx: &mut Ctx<'_>, key: &[u8], locations: impl Iterator<Item = &'l Location>) {
    let mut locations = Vec::from_iter(locations);
    locations.sort_unstable();
    locations.dedup_by(|inner, outer| inner.starts_with(outer));
    let entry = ctx.db().find(key, ctx.data.hash(key));
    let Some(root) = entry.and_then(|entry| typed::<Document>(entry).ok()).map(Document::root) else {
        return;
    };
    let value = |location: &Location| Some((Path::text_of(location), root.at(location)?.to_text()));
    let mut values = Vec::from_iter(locations.into_iter().filter_map(value));
    let names: usize = values.iter().map(|(path, _)| key.len() + path.len()).sum();
    if names > MAX_PATH + root.text_len() || values.iter().any(|(path, _)| path.len() > MAX_PATH) {
        values = vec![(b"$".to_vec(), root.to_text())];
    }
    values.iter().for_each(|(path, text)| ctx.effect(&[b"JSON.SET", key, path, text]));
}

//! `JSON.DEL`, `JSON.FORGET` and `JSON.CLEAR`.

use super::matches::{Matches, log_elements};
use super::{Limits, PATH, PER_MATCH, at_most, lookup, path_at, report};
use crate::prelude::*;
use tanist_json::{Document, Kind, Location, Step, Value, View};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("json.del", -2, Family::Json, del, &[WRITE])
        .keys(&[KeySpec::DELETE])
        .about("Deletes the values at a path, and the key if nothing remains.", PER_MATCH)
        .args(&[KEY, PATH.optional()]),
    TableEntry::new("json.forget", -2, Family::Json, del, &[WRITE])
        .keys(&[KeySpec::DELETE])
        .about("Is another name for JSON.DEL.", PER_MATCH)
        .args(&[KEY, PATH.optional()]),
    TableEntry::new("json.clear", -2, Family::Json, clear, &[WRITE])
        .keys(&[KeySpec::UPDATE])
        .about("Empties the arrays and objects at a path, and sets the numbers there to zero.", PER_MATCH)
        .args(&[KEY, PATH.optional()]),
];

/// `JSON.DEL key [path]`
fn del(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    at_most(3, ctx, args)?;
    let (key, hash, limits, path) = (args.at(1), ctx.hash(args, 1), Limits::of(ctx), path_at(args, 2)?);
    let root = lookup(ctx, key, hash)?.map(Document::root);
    let matches =
        root.map(|root| path.locate(root, limits.budget().add(root))).transpose()?.unwrap_or_default();
    let mut locations = Vec::from_iter(matches.into_iter().map(|(location, _)| location));
    locations.sort_unstable();
    locations.dedup_by(|inner, outer| inner.starts_with(outer));
    if !locations.is_empty() {
        let is_emptied = |document: &mut Document, _: &_| remove(document.root_mut(), &mut locations);
        let is_gone =
            path.is_root() || ctx.edit(key, hash, Missing::Leave, is_emptied)?.is_some_and(|it| it.result);
        if is_gone {
            ctx.db_mut().remove(key, hash);
        }
        report(ctx, key);
        // Valkey and earlier releases of Redis keep an empty document.
        if is_gone && !path.is_root() {
            ctx.effect(&[b"DEL", key]);
        }
    }
    ctx.reply().int(locations.len() as i64);
    Ok(())
}

/// Removes values, of which none is the root or within another. Returns whether the root has no items left.
fn remove(root: &mut Value, locations: &mut [Location]) -> bool {
    fn parent(location: &Location) -> &[Step] {
        &location[..location.len() - 1]
    }
    // Removing an element moves the later ones, so the deepest containers come first.
    locations.sort_by(|a, b| parent(b).cmp(parent(a)));
    for siblings in locations.chunk_by(|a, b| parent(a) == parent(b)) {
        let steps = || siblings.iter().filter_map(|location| location.last());
        root.edit(parent(&siblings[0]), |container| match container.view().kind() {
            Kind::Array => {
                container.remove_elements(steps().rev().filter_map(Step::index).map(|index| index..index + 1))
            }
            _ => container.remove_members(steps().filter_map(Step::label)),
        });
    }
    root.view().items().next().is_none()
}

/// `JSON.CLEAR key [path]`
fn clear(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    at_most(3, ctx, args)?;
    let has_content =
        |value: View<'_>| value.items().next().is_some() || value.number().is_some_and(|n| n.to_f64() != 0.0);
    let matches = Matches::find(ctx, args, &path_at(args, 2)?, has_content)?;
    let cleared = matches.change(ctx, |value| {
        value.clear();
        Ok(())
    })?;
    log_elements(ctx, args.at(1), matches.targets());
    ctx.reply().int(cleared.iter().flatten().count() as i64);
    Ok(())
}

//! Options of `SORT`.

use super::pattern::Pattern;
use crate::prelude::*;
use std::ops::Range;

#[derive(Clone, Debug, Default)]
pub(super) struct Options<'b> {
    pub(super) by: Option<Pattern<'b>>,
    limit: Option<(i64, i64)>,
    pub(super) get: Vec<Pattern<'b>>,
    pub(super) descending: bool,
    pub(super) alpha: bool,
    /// Argument index of the destination key.
    pub(super) store: Option<usize>,
}

impl<'b> Options<'b> {
    pub(super) fn parse(ctx: &Ctx<'_>, args: Args<'_, 'b>, may_store: bool) -> Result<Options<'b>, Error> {
        // Patterns can read keys that are not arguments, so the user must be allowed to read all keys.
        let check_access = |option: &str, reads_other_keys: bool| {
            let text = || format!("ERR {option} option of SORT denied due to insufficient ACL permissions.");
            if reads_other_keys && !ctx.env.reads_every_key(ctx.command, args, ctx.data.databases()) {
                Err(Error::new(text()))
            } else {
                Ok(())
            }
        };
        let store = destination(args).filter(|_| may_store);
        let mut o = Options { store, ..Options::default() };
        let mut i = 2;
        while let Some(word) = args.get(i) {
            let is = |name: &[u8], values: usize| word.eq_ignore_ascii_case(name) && i + values < args.len();
            i += if is(b"ASC", 0) || is(b"DESC", 0) {
                o.descending = word.eq_ignore_ascii_case(b"DESC");
                1
            } else if is(b"ALPHA", 0) {
                o.alpha = true;
                1
            } else if is(b"LIMIT", 2) {
                o.limit = Some((parse_int(args.at(i + 1))?, parse_int(args.at(i + 2))?));
                3
            } else if may_store && is(b"STORE", 1) {
                2
            } else if is(b"BY", 1) {
                check_access("BY", args.at(i + 1).contains(&b'*'))?;
                // After a pattern without a star, later `BY` options are ignored.
                if o.sorts() {
                    o.by = Some(Pattern::new(args.at(i + 1)));
                }
                2
            } else if is(b"GET", 1) {
                check_access("GET", true)?;
                o.get.push(Pattern::new(args.at(i + 1)));
                2
            } else {
                return Err(Error::SYNTAX);
            };
        }
        Ok(o)
    }

    /// Whether to sort at all. A `BY` pattern without a star turns sorting off.
    pub(super) fn sorts(&self) -> bool {
        self.by.is_none_or(Pattern::has_star)
    }

    /// Whether `BY` or `GET` refers to a hash field.
    pub(super) fn reads_fields(&self) -> bool {
        self.by.iter().chain(&self.get).any(|pattern| pattern.has_field())
    }

    /// The same options, but sorted by the elements themselves as text.
    pub(super) fn by_text(&self) -> Options<'b> {
        Options { by: None, alpha: true, ..self.clone() }
    }

    /// The range that `LIMIT` selects from `len` elements.
    pub(super) fn range(&self, len: usize) -> Range<usize> {
        let Some((offset, count)) = self.limit else { return 0..len };
        let from = usize::try_from(offset.max(0)).unwrap_or(usize::MAX).min(len);
        // A negative count means no limit.
        let count = usize::try_from(count).unwrap_or(usize::MAX);
        from..from.saturating_add(count).min(len)
    }
}

/// Returns the index of the key after `STORE` in `SORT`. It may be anywhere among the options; the last one
/// counts.
pub(super) fn destination(args: Args<'_, '_>) -> Option<usize> {
    let mut found = None;
    let mut i = 2;
    while let Some(word) = args.get(i) {
        let is = |name: &[u8]| word.eq_ignore_ascii_case(name);
        i += if is(b"LIMIT") {
            3
        } else if is(b"STORE") {
            found = Some(i + 1).filter(|&key| key < args.len()).or(found);
            2
        } else if is(b"GET") || is(b"BY") {
            2
        } else {
            1
        };
    }
    found
}

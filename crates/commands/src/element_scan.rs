//! Common part of `SSCAN`, `HSCAN` and `ZSCAN`: the options, and the reply.

use super::parse_int;
use crate::prelude::*;
use crate::scan_cursor::ScanCursor;
use tanist_keyspace::Typed;
use tanist_text::glob;

/// Options of a scan.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ElementScan<'b> {
    pub(crate) cursor: ScanCursor,
    pub(crate) count: usize,
    /// `NOVALUES`: return only the names.
    pub(crate) no_values: bool,
    pattern: Option<&'b [u8]>,
}

impl<'b> ElementScan<'b> {
    /// Parses the options from argument 3.
    fn parse(
        cursor: ScanCursor,
        args: Args<'_, 'b>,
        may_omit_values: bool,
    ) -> Result<ElementScan<'b>, Error> {
        let mut scan = ElementScan { cursor, count: 10, no_values: false, pattern: None };
        let mut i = 3;
        while let Some(word) = args.get(i) {
            if word.eq_ignore_ascii_case(b"NOVALUES") {
                if !may_omit_values {
                    return Err(Error::new("ERR NOVALUES option can only be used in HSCAN"));
                }
                scan.no_values = true;
                i += 1;
                continue;
            }
            let value = args.get(i + 1).ok_or(Error::SYNTAX)?;
            if word.eq_ignore_ascii_case(b"COUNT") {
                scan.count = match parse_int(value)? {
                    n @ 1.. => n as usize,
                    _ => return Err(Error::SYNTAX),
                };
            } else if word.eq_ignore_ascii_case(b"MATCH") {
                scan.pattern = Some(value).filter(|pattern| *pattern != b"*");
            } else {
                return Err(Error::SYNTAX);
            }
            i += 2;
        }
        Ok(scan)
    }

    /// Whether the pattern matches an element's name.
    pub(crate) fn matches(&self, name: &[u8]) -> bool {
        self.pattern.is_none_or(|pattern| glob::matches(pattern, name))
    }
}

/// Replies to a scan of the collection at the first argument. `walk` writes the elements and returns the
/// number of replies and the next cursor.
pub(crate) fn reply_scan<T: Typed>(
    ctx: &mut Ctx<'_>,
    args: Args<'_, '_>,
    may_omit_values: bool,
    walk: impl FnOnce(&T, &ElementScan<'_>, &mut Reply<'_>) -> (usize, u64),
) -> Outcome {
    let cursor = ScanCursor::parse(args.at(2), ctx.data)?;
    let at = ctx.out.len();
    let next = ctx.view::<T, _>(args, 1, |found, reply| {
        let mark = reply.deferred();
        // As in Redis, the options are not checked if the key is missing.
        let (replies, next) = match found {
            Some(value) => walk(value, &ElementScan::parse(cursor, args, may_omit_values)?, reply),
            None => (0, 0),
        };
        reply.finish_array(mark, replies);
        Ok::<_, Error>(next)
    })??;
    let mut head = Vec::new();
    let mut first = Reply::new(&mut head, Proto::Resp2);
    first.array(2);
    first.bulk(itoa::Buffer::new().format(next).as_bytes());
    ctx.out.splice(at..at, head);
    Ok(())
}

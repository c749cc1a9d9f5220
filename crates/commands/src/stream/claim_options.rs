//! Parses the arguments of `XCLAIM` and `XAUTOCLAIM`.

use super::id::parse_strict;
use crate::prelude::*;
use tanist_keyspace::collections::StreamId;

/// Options of `XCLAIM`. A delivery time before 1970 or after `latest` is replaced by `now`, because clocks
/// differ.
pub(super) struct Options {
    /// The ids are the arguments `5..end`.
    pub(super) end: usize,
    pub(super) at: u64,
    pub(super) count: Option<u64>,
    pub(super) force: bool,
    pub(super) just_id: bool,
    pub(super) last: StreamId,
}

pub(super) fn parse_options(args: Args<'_, '_>, now: u64, latest: u64) -> Result<Options, Error> {
    let mut end = 5;
    while args.get(end).is_some_and(|text| parse_strict(text, 0).is_ok()) {
        end += 1;
    }
    let mut o = Options { end, at: now, count: None, force: false, just_id: false, last: StreamId::MIN };
    let invalid = |name: &str| Error::new(format!("ERR Invalid {name} option argument for XCLAIM"));
    let mut i = end;
    while let Some(word) = args.get(i) {
        let is = |name: &[u8]| word.eq_ignore_ascii_case(name);
        let value = args.get(i + 1);
        let valid_time = |at: i64| u64::try_from(at).ok().filter(|at| *at <= latest).unwrap_or(now);
        match value {
            _ if is(b"FORCE") => o.force = true,
            _ if is(b"JUSTID") => o.just_id = true,
            Some(text) if is(b"IDLE") => {
                let idle = parse_int(text).map_err(|_| invalid("IDLE"))?;
                o.at = valid_time((now as i64).wrapping_sub(idle));
                i += 1;
            }
            Some(text) if is(b"TIME") => {
                o.at = valid_time(parse_int(text).map_err(|_| invalid("TIME"))?);
                i += 1;
            }
            Some(text) if is(b"RETRYCOUNT") => {
                o.count = u64::try_from(parse_int(text).map_err(|_| invalid("RETRYCOUNT"))?).ok();
                i += 1;
            }
            Some(text) if is(b"LASTID") => {
                o.last = parse_strict(text, 0)?;
                i += 1;
            }
            _ => {
                let word = String::from_utf8_lossy(word);
                return Err(Error::new(format!("ERR Unrecognized XCLAIM option '{word}'")));
            }
        }
        i += 1;
    }
    Ok(o)
}

pub(super) fn min_idle(text: &[u8], command: &str) -> Result<i64, Error> {
    let invalid = |_| Error::new(format!("ERR Invalid min-idle-time argument for {command}"));
    Ok(parse_int(text).map_err(invalid)?.max(0))
}

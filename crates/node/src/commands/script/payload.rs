//! `FUNCTION DUMP` and `FUNCTION RESTORE`: serialized libraries.

use crate::commands::prelude::*;
use tanist_scripting::Policy;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("function|dump", 2, Family::Scripting, dump, &[NOSCRIPT])
        .since("7.0.0")
        .about("Returns all libraries, serialized for FUNCTION RESTORE.", "O(N) for N functions"),
    TableEntry::new("function|restore", -3, Family::Scripting, restore, &[WRITE, DENYOOM, NOSCRIPT])
        .since("7.0.0")
        .about("Loads the libraries serialized by FUNCTION DUMP.", "O(N) for N functions")
        .tips(ALL_SHARDS)
        .args(&[
            Arg::string("serialized-value"),
            Arg::one_of("policy", &[Arg::word("FLUSH"), Arg::word("APPEND"), Arg::word("REPLACE")])
                .optional(),
        ]),
];

/// `FUNCTION DUMP`
fn dump(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let mut payload = Vec::new();
    let codes: Vec<&[u8]> = ctx.node.scripting.libraries.iter().map(|library| &*library.code).collect();
    tanist_rdb::dump_functions(&codes, ctx.node.config.rdbcompression, &mut payload);
    ctx.reply().bulk(&payload);
    Ok(())
}

/// `FUNCTION RESTORE payload [FLUSH | APPEND | REPLACE]`
fn restore(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if args.len() > 4 {
        return Err(super::wrong_subcommand("FUNCTION", args.at(1)));
    }
    let policy = match args.get(3).map(<[u8]>::to_ascii_lowercase).as_deref() {
        None | Some(b"append") => Policy::Append,
        Some(b"flush") => Policy::Flush,
        Some(b"replace") => Policy::Replace,
        Some(_) => {
            return Err(Error::new(
                "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.",
            ));
        }
    };
    let codes = tanist_rdb::restore_functions(args.at(2), ctx.with_data(|data| data.max_string_len()))
        .map_err(|_| Error::new("ERR DUMP payload version or checksum are wrong"))?;
    let restored = ctx.node.scripting.libraries.restore(&codes, policy);
    ctx.node.log_library_output(ctx.outs);
    restored.map_err(Error::new)?;
    ctx.node.log.dirty += 1;
    // A replica may not read the version of that payload.
    let (mut payload, mut words) = (Vec::new(), Vec::from_iter(args.iter()));
    tanist_rdb::dump_functions(&Vec::from_iter(codes.iter().map(Vec::as_slice)), false, &mut payload);
    words[2] = &payload;
    ctx.effect(&words);
    ctx.reply().ok();
    Ok(())
}

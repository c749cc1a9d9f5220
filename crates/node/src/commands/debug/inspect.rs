//! `DEBUG` subcommands that show how values are stored.

use crate::commands::prelude::*;
use crate::output::LogLevel;
use tanist_keyspace::{Entry, StrRef, ValueRef};

/// Returns the live entry at `key`, or an error.
fn at_key<'c>(ctx: &'c Ctx<'_>, key: &[u8]) -> Result<Entry<'c>, Error> {
    let hash = ctx.node.data.hash(key);
    ctx.db().find_live(key, hash, ctx.now.wall()).ok_or(Error::NO_SUCH_KEY)
}

/// `DEBUG SDSLEN key`. A key and its string are one allocation without spare capacity.
pub(super) fn sdslen(ctx: &mut Ctx<'_>, key: &[u8]) -> Outcome {
    // Includes an expired key that still exists.
    let hash = ctx.node.data.hash(key);
    let entry = ctx.node.data.db(ctx.session.db).find(key, hash).ok_or(Error::NO_SUCH_KEY)?;
    let ValueRef::Str(StrRef::Bytes(value)) = entry.value() else {
        return Err(Error::fixed("ERR Not an sds encoded string."));
    };
    let line = format!(
        "key_sds_len:{} key_sds_avail:0 obj_alloc:{} val_sds_len:{} val_sds_avail:0 val_alloc:0",
        key.len(),
        entry.memory_usage(),
        value.len(),
    );
    ctx.reply().simple(&line);
    Ok(())
}

/// `DEBUG LISTPACK key` and `DEBUG QUICKLIST key`: describe a value with this encoding in the log.
pub(super) fn stored_as(
    ctx: &mut Ctx<'_>,
    key: &[u8],
    encoding: &'static str,
    wrong_encoding: &'static str,
) -> Outcome {
    let entry = at_key(ctx, key)?;
    if entry.encoding().name() != encoding {
        return Err(Error::fixed(wrong_encoding));
    }
    let size = entry.memory_usage();
    let key_text = String::from_utf8_lossy(key).into_owned();
    ctx.log(
        LogLevel::Warning,
        format!("DEBUG: '{key_text}' is stored as a {encoding} and takes {size} bytes"),
    );
    ctx.reply().simple("Described in the log");
    Ok(())
}

/// `DEBUG HTSTATS-KEY key`
pub(super) fn table_of(ctx: &mut Ctx<'_>, key: &[u8]) -> Outcome {
    Err(Error::fixed(match at_key(ctx, key)?.encoding().name() {
        "hashtable" | "skiplist" => "ERR no statistics: hash tables are not chained here",
        _ => "ERR The value stored at the specified key is not represented using an hash table",
    }))
}

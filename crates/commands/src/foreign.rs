//! Finds the commands in the log of another server that are valid here, but can have had another effect there.
//!
//! Tanist follows the modules of Redis 8. Such a command is refused before it enters the node's own log, so that this log always
//! has one meaning.

use crate::Error;
use crate::command::{Command, Family};
use tanist_json::{Budget, Document, Path, View};
use tanist_keyspace::{Keyspace, Origin, Typed};
use tanist_resp::Args;
use tanist_types::DbIndex;

const UNCERTAIN: Error = Error::fixed(
    "ERR this JSON command can have had another effect on the server that logged it. Load a later snapshot of that server, \
     or let it run BGREWRITEAOF first",
);

/// Checks that a command does not create Valkey's kind of Bloom filter, which has another hash.
///
/// # Errors
/// If it does.
pub fn check_filter(command: &Command, args: Args<'_, '_>) -> Result<(), Error> {
    let mut options = args.iter().skip(2).take_while(|word| !word.eq_ignore_ascii_case(b"ITEMS"));
    if command.name == "bf.insert" && options.any(|word| word.eq_ignore_ascii_case(b"SEED")) {
        return Err(Error::fixed("ERR the Bloom filters of Valkey (bloomfltr) are not supported"));
    }
    Ok(())
}

/// Checks that a command will change a document of this database as it has done on the other server.
///
/// # Errors
/// If that is not certain.
#[inline]
pub fn check_document(
    command: &Command,
    args: Args<'_, '_>,
    data: &Keyspace,
    db: DbIndex,
) -> Result<(), Error> {
    let is_certain = command.family != Family::Json
        || match data.origin() {
            Origin::RecentRedis => true,
            Origin::EarlyRedis => !empties_document(command, args, data, db),
            Origin::Tanist | Origin::Other => {
                is_same_in_valkey(command, args) && !empties_document(command, args, data, db)
            }
        };
    if is_certain { Ok(()) } else { Err(UNCERTAIN) }
}

/// Valkey agrees on single names and indexes, but not on escapes, on wildcards and filters, or on what `JSON.CLEAR` clears.
fn is_same_in_valkey(command: &Command, args: Args<'_, '_>) -> bool {
    let is_common =
        |path: &[u8]| !path.contains(&b'\\') && Path::parse(path).is_ok_and(|path| path.is_static());
    match command.name {
        "json.clear" => false,
        "json.mset" => args.iter().skip(2).step_by(3).all(is_common),
        "json.strappend" if args.len() == 3 => true,
        _ => args.get(2).is_none_or(is_common),
    }
}

/// Returns whether a command removes all items of a root. Only Redis 8 then deletes the key.
fn empties_document(command: &Command, args: Args<'_, '_>, data: &Keyspace, db: DbIndex) -> bool {
    let removes_all = |root: View<'_>| {
        let matches = Path::parse(args.get(2)?).ok()?.locate(root, &mut { Budget::UNLIMITED }).ok()?;
        let items = matches.into_iter().map(|(location, _)| location).filter(|location| location.len() == 1);
        Some(std::collections::BTreeSet::from_iter(items).len() >= root.item_count().max(1))
    };
    let root =
        || Document::of(data.db(db).find(args.at(1), data.hash(args.at(1)))?.value()).map(Document::root);
    matches!(command.name, "json.del" | "json.forget") && root().and_then(removes_all) == Some(true)
}

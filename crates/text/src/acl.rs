//! ACL names that servers and sentinels share.

/// The ACL categories, in the order in which `ACL CAT` lists them.
pub const CATEGORIES: [&str; 21] = [
    "keyspace",
    "read",
    "write",
    "set",
    "sortedset",
    "list",
    "hash",
    "string",
    "bitmap",
    "hyperloglog",
    "geo",
    "stream",
    "pubsub",
    "admin",
    "fast",
    "slow",
    "blocking",
    "dangerous",
    "connection",
    "transaction",
    "scripting",
];

/// The categories of modules and of types that Tanist lacks. A rule may name them, even if clients have none of their commands.
pub const OPTIONAL_CATEGORIES: [&str; 10] =
    ["array", "bloom", "cms", "cuckoo", "json", "pathhash", "search", "tdigest", "timeseries", "topk"];

/// The commands of recent releases of Redis and Valkey that Tanist lacks, apart from those with a dot in their names.
const MISSING_COMMANDS: &str = "acl|delrole acl|digest acl|getrole acl|roles acl|setrole backup bless config|info \
    sexpire sexpireat sexpiretime spersist spexpire spexpireat spexpiretime spttl sttl trimslots";

/// Returns whether an unknown name is that of a command of another server, so that a rule that forbids it is no typing error.
#[must_use]
pub fn is_foreign_command(name: &[u8]) -> bool {
    let name = String::from_utf8_lossy(name).to_ascii_lowercase();
    let is_of_module = name
        .split_once('.')
        .is_some_and(|(module, _)| ["bf", "cf", "cms", "ft", "tdigest", "topk", "ts"].contains(&module));
    is_of_module || MISSING_COMMANDS.split(' ').any(|missing| missing == name)
}

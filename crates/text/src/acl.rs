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

/// The categories of the types and modules that only Redis 8 has. A rule may name them, but they have no commands.
pub const EMPTY_CATEGORIES: [&str; 9] =
    ["array", "bloom", "cms", "cuckoo", "json", "search", "tdigest", "timeseries", "topk"];

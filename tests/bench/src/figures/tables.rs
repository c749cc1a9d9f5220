//! The tables and charts of `docs/internals/benchmarks.md`. A row in which a peer is better is not removed to save time.

use crate::chart::Chart;
use crate::results::Row;

pub(super) struct Table {
    pub(super) mark: &'static str,
    /// The measurements that produce the rows.
    pub(super) measurements: &'static [&'static str],
    /// The columns of a table of Tanist alone: the text for the `*` in the names of rows, and a title. Without
    /// variants, each server has a column.
    pub(super) variants: &'static [(&'static str, &'static str)],
    /// A label must make sense without the rows around it.
    pub(super) rows: &'static [Row<'static>],
}

pub(super) static TABLES: &[Table] = &[
    Table {
        mark: "failover",
        measurements: &["gap-crash", "gap-hang", "planned", "reboot", "rejoin-small"],
        variants: &[],
        rows: &[
            ("gap-crash", "Pause in writes when the primary's process is killed", " ms"),
            ("gap-hang", "Pause in writes when the primary stops replying, as when its host is lost", " ms"),
            ("planned-gap", "Pause in writes during `SENTINEL FAILOVER`", " ms"),
            ("planned-lost", "Acknowledged writes lost during `SENTINEL FAILOVER`", ""),
            (
                "planned-coordinated-gap",
                "Pause in writes during Valkey's `SENTINEL FAILOVER ... COORDINATED`",
                " ms",
            ),
            (
                "planned-coordinated-lost",
                "Acknowledged writes lost during Valkey's `SENTINEL FAILOVER ... COORDINATED`",
                "",
            ),
            (
                "reboot-lost",
                "Acknowledged writes lost when the primary restarts at once without its data",
                "",
            ),
            ("rejoin-small-difference", "Rejoin of a paused primary by a difference, 1 million keys", " ms"),
            ("rejoin-small-full", "Rejoin of a paused primary by a full resync, 1 million keys", " ms"),
        ],
    },
    Table {
        mark: "speed",
        measurements: &["cpu-p100", "evict", "fullsync", "quorum", "move-sparse", "cluster-idle"],
        variants: &[],
        rows: &[
            ("cpu-p100-set", "CPU time per `SET` in pipelines of 100", " µs"),
            ("cpu-p100-get", "CPU time per `GET` in pipelines of 100", " µs"),
            ("evict-cpu", "CPU time per `SET` of 200 bytes that evicts a key, in pipelines of 100", " µs"),
            ("fullsync-time", "Duration of a full resync of 3 million keys with 128-byte values", " s"),
            ("quorum-set-p1", "`SET` throughput that quorum commit costs 50 clients without pipelining", "%"),
            (
                "quorum-set-p16",
                "`SET` throughput that quorum commit costs one client with pipelines of 16",
                "%",
            ),
            (
                "move-sparse",
                "`redis-cli --cluster reshard` of 2,000 slots with one key each, six nodes",
                " s",
            ),
            ("cluster-idle-cpu", "CPU time per second of an idle node in a cluster of 100", " ms"),
        ],
    },
    Table {
        mark: "clients",
        measurements: &["clients-node", "clients-group", "clients-synced", "connect"],
        variants: &[],
        rows: &[
            ("node-get-cpu", "One node, 50 clients: CPU time per `GET`", " µs"),
            ("node-set-cpu", "One node, 50 clients: CPU time per `SET`", " µs"),
            ("node-set-p999", "One node, 10,000 `SET` per second: 99.9th percentile of latency", " µs"),
            ("group-set-cpu", "Group of three, 50 clients: CPU time of the primary per `SET`", " µs"),
            ("group-set-p50", "Group of three, 10,000 `SET` per second: median latency", " µs"),
            (
                "group-set-p999",
                "Group of three, 10,000 `SET` per second: 99.9th percentile of latency",
                " µs",
            ),
            (
                "synced-set-time",
                "Group of three with `appendfsync always`, 50 clients: elapsed time per `SET`",
                " µs",
            ),
            ("connect-cpu", "CPU time for a client that connects, sends `PING` and closes", " µs"),
        ],
    },
    Table {
        mark: "memory",
        measurements: &["memory", "fullsync-memory"],
        variants: &[],
        rows: &[
            ("memory-8", "Memory overhead per key with an 8-byte value", " bytes"),
            ("memory-512", "Memory overhead per key with a 512-byte value", " bytes"),
            ("fullsync-memory", "Extra memory during a full resync under writes, relative to the data", "%"),
        ],
    },
    Table {
        mark: "stock",
        measurements: &["stock"],
        variants: &[],
        rows: &[
            ("stock-node-get-cpu", "One node: CPU time per `GET`", " µs"),
            ("stock-group-get-cpu", "Group: CPU time of the primary per `GET`", " µs"),
            ("own-group-get-cpu", "Group: CPU time of the primary per `GET`, with our own load", " µs"),
            ("stock-group-get-time", "Group: elapsed time per `GET`", " µs"),
            ("stock-group-set-cpu", "Group: CPU time of the primary per `SET`", " µs"),
            ("stock-synced-set-time", "Group with `appendfsync always`: elapsed time per `SET`", " µs"),
        ],
    },
    Table {
        mark: "reads",
        measurements: &["reads"],
        variants: &[("local", "`replica-reads local`"), ("linearizable", "`replica-reads linearizable`")],
        rows: &[
            ("reads-*-replica", "CPU time of the replica per `GET`", " µs"),
            ("reads-*-primary", "CPU time of the primary per `GET` on the replica", " µs"),
            ("reads-*-latency", "Median latency of a single client", " µs"),
            ("reads-*-set", "CPU time of the primary per `SET`", " µs"),
        ],
    },
    Table {
        mark: "modules",
        measurements: &["modules"],
        variants: &[("", "Tanist")],
        rows: &[
            ("modules-json-get-1mb", "CPU time per `JSON.GET` of a nested field in 1 MB", " µs"),
            ("modules-json-set-1mb", "CPU time per `JSON.SET` of a nested field in 1 MB", " µs"),
            ("modules-json-get-field", "CPU time per `JSON.GET` of one of 20 fields", " µs"),
            ("modules-hget", "CPU time per `HGET` of one of 20 fields", " µs"),
            ("modules-bf-exists", "CPU time per `BF.EXISTS` with 10,000 items", " µs"),
            (
                "modules-memory-tiny",
                "Memory of a document of 130 bytes with its key, relative to its text",
                " times",
            ),
            ("modules-memory-large", "Memory of a document of 1 MB, relative to its text", " times"),
        ],
    },
    Table {
        mark: "compression",
        measurements: &["compression"],
        variants: &[("no", "`no`"), ("lz4", "`lz4`"), ("zstd", "`zstd`")],
        rows: &[
            ("compression-*-p1-bytes", "Bytes on the link per single `SET`", ""),
            ("compression-*-p100-bytes", "Bytes on the link per pipelined `SET`", ""),
            ("compression-*-p1-primary", "CPU time of the primary per single `SET`", " µs"),
            ("compression-*-p100-primary", "CPU time of the primary per pipelined `SET`", " µs"),
            ("compression-*-p100-replica", "CPU time of the replica per pipelined `SET`", " µs"),
        ],
    },
    Table {
        mark: "proxy",
        measurements: &["proxy-costs"],
        variants: &[],
        rows: &[
            ("set-direct-primary", "CPU time per `SET`: the primary without a proxy", " µs"),
            ("set-tanist-primary", "CPU time per `SET`: the primary behind `tanist proxy`", " µs"),
            ("set-twemproxy-primary", "CPU time per `SET`: the primary behind twemproxy", " µs"),
            ("set-tanist-proxy", "CPU time per `SET`: `tanist proxy` itself", " µs"),
            ("set-twemproxy-proxy", "CPU time per `SET`: twemproxy itself", " µs"),
            ("get-direct-primary", "CPU time per `GET`: the primary without a proxy", " µs"),
            ("get-tanist-primary", "CPU time per `GET`: the primary behind `tanist proxy`", " µs"),
            ("get-twemproxy-primary", "CPU time per `GET`: the primary behind twemproxy", " µs"),
            ("get-tanist-proxy", "CPU time per `GET`: `tanist proxy` itself", " µs"),
            ("get-twemproxy-proxy", "CPU time per `GET`: twemproxy itself", " µs"),
        ],
    },
    Table {
        mark: "proxy-delays",
        measurements: &["proxy-delays"],
        variants: &[("direct", "Directly"), ("tanist", "Through the proxy")],
        rows: &[
            ("alone-p50-*", "Median, without another client", " µs"),
            ("slow-reader-p50-*", "Median, beside a client that reads 100 MB slowly", " µs"),
            ("slow-reader-max-*", "Longest, beside a client that reads 100 MB slowly", " µs"),
            (
                "transfers-p50-*",
                "Median, beside a client that writes and reads 100 MB without a pause",
                " µs",
            ),
            (
                "transfers-max-*",
                "Longest, beside a client that writes and reads 100 MB without a pause",
                " µs",
            ),
        ],
    },
    Table {
        mark: "sweep",
        measurements: &["sweep"],
        variants: &[],
        rows: &[
            ("large: SET string {v}", "CPU time per `SET` of 128 kB", " µs"),
            ("large: GET string", "CPU time per `GET` of 128 kB", " µs"),
            ("PUBLISH to 200 subscribers", "CPU time per `PUBLISH` to 200 subscribers", " µs"),
            ("large: KEYS *", "CPU time per `KEYS *`", " µs"),
            ("large: SCAN 0 TYPE hash COUNT 100000", "CPU time per `SCAN` of all keys by type", " µs"),
            ("large: DUMP list", "CPU time per `DUMP` of a list with 10,000 elements", " µs"),
        ],
    },
    Table {
        mark: "lock",
        measurements: &["lock"],
        variants: &[("", "Tanist")],
        rows: &[
            ("lock-set", "Time under the lock per `SET`", " ns"),
            ("lock-get", "Time under the lock per `GET`", " ns"),
            ("lock-ping", "Time under the lock per `PING`", " ns"),
        ],
    },
    Table {
        mark: "instructions",
        measurements: &["instructions"],
        variants: &[],
        rows: &[
            ("instructions-p100-get", "`GET` in pipelines of 100", ""),
            ("instructions-p100-set", "`SET` in pipelines of 100", ""),
            ("instructions-p100-zadd", "`ZADD` in pipelines of 100", ""),
            ("instructions-node-get", "`GET` of 50 clients without pipelining", ""),
            ("instructions-node-set", "`SET` of 50 clients without pipelining", ""),
            ("instructions-group-get", "`GET` of 50 clients in a group, Tanist with quorum commit", ""),
            ("instructions-group-set", "`SET` of 50 clients in a group, Tanist with quorum commit", ""),
            ("instructions-connect", "A connection with one `PING`, of 50 clients at once", ""),
        ],
    },
    Table {
        mark: "freed-memory",
        measurements: &["defrag"],
        variants: &[],
        rows: &[
            ("defrag-resident", "Resident memory 30 s after nine of ten keys were deleted", " MB"),
            ("defrag-used", "`used_memory` 30 s after that deletion", " MB"),
            ("defrag-wait", "Longest wait of a command in those 30 s", " ms"),
        ],
    },
    Table {
        mark: "clusters",
        measurements: &["cluster-gap"],
        variants: &[],
        rows: &[
            ("cluster-gap-crash", "Pause in a shard's writes when its primary's process is killed", " ms"),
            ("cluster-gap-hang", "Pause in a shard's writes when its primary stops replying", " ms"),
            ("cluster-gap-planned", "Pause in a shard's writes during `CLUSTER FAILOVER`", " ms"),
        ],
    },
    Table {
        mark: "moves",
        measurements: &["move-slots"],
        variants: &[],
        rows: &[
            ("move-slots", "`CLUSTER MIGRATESLOTS` of 1,000 slots with 3 million keys", " ms"),
            ("move-slots-wait", "Longest wait of a client during `MIGRATESLOTS`", " ms"),
        ],
    },
    Table {
        mark: "groups",
        measurements: &["groups"],
        variants: &[],
        rows: &[
            ("groups-failover", "Time until all crashed primaries are replaced", " ms"),
            ("groups-idle-cpu", "CPU time per second of an idle sentinel", " ms"),
        ],
    },
];

pub(super) static CHARTS: [Chart; 4] = [
    Chart {
        name: "bench-failover",
        title: "How long writes stop when the primary fails (shorter is better)",
        unit: " ms",
        rows: &[
            ("gap-crash", "The process is killed"),
            ("gap-hang", "The primary stops replying, with down-after-milliseconds 1000"),
        ],
    },
    Chart {
        name: "bench-cpu",
        title: "CPU time of the server per command (shorter is better)",
        unit: " µs",
        rows: &[("cpu-p100-set", "SET in pipelines of 100"), ("cpu-p100-get", "GET in pipelines of 100")],
    },
    Chart {
        name: "bench-clients",
        title: "CPU time per SET of 50 clients without pipelining (shorter is better)",
        unit: " µs",
        rows: &[
            ("node-set-cpu", "One node"),
            ("group-set-cpu", "Primary of three nodes; only Tanist waits for a majority"),
        ],
    },
    Chart {
        name: "bench-memory",
        title: "Memory per key, beyond the bytes of the key and its value (shorter is better)",
        unit: " bytes",
        rows: &[("memory-8", "8-byte values"), ("memory-512", "512-byte values")],
    },
];

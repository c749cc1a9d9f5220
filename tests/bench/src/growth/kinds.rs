//! Everything of which a user can have many, with the commands for it. `steps` explains their signs.

use super::steps::Steps;

/// What has the items.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Holder {
    /// The files of a node, too.
    Data,
    /// One connection, or a node until it ends.
    Client,
    /// Each is a connection, which sends the steps of `add`. This field of `INFO` counts them.
    Clients(&'static str),
    Sentinel,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Kind {
    pub(super) name: &'static str,
    pub(super) holder: Holder,
    /// The smaller of the two numbers of items.
    pub(super) few: usize,
    pub(super) options: &'static [&'static str],
    /// Whether the node has a replica all the time.
    pub(super) needs_group: bool,
    /// Commands before the first item.
    pub(super) prepare: Steps,
    pub(super) add: Steps,
    pub(super) apply: Steps,
    pub(super) remove: Steps,
    /// Commands whose job does not grow with the number of items.
    pub(super) reports: Steps,
    /// Commands that must list or read all items.
    pub(super) lists: Steps,
}

const fn kind(name: &'static str, holder: Holder, add: Steps, apply: Steps, remove: Steps) -> Kind {
    let (prepare, reports, lists): (Steps, Steps, Steps) = (&[], &[], &[]);
    Kind {
        name,
        holder,
        few: 10_000,
        options: &[],
        needs_group: false,
        prepare,
        add,
        apply,
        remove,
        reports,
        lists,
    }
}

const fn data(name: &'static str, add: Steps, apply: Steps, remove: Steps) -> Kind {
    kind(name, Holder::Data, add, apply, remove).reports(&["MEMORY USAGE k"])
}

const fn client(name: &'static str, add: Steps, apply: Steps, remove: Steps) -> Kind {
    kind(name, Holder::Client, add, apply, remove)
}

const fn clients(name: &'static str, field: &'static str, add: Steps, apply: Steps) -> Kind {
    kind(name, Holder::Clients(field), add, apply, &[]).few(800).lists(&["CLIENT LIST"])
}

impl Kind {
    const fn few(self, few: usize) -> Kind {
        Kind { few, ..self }
    }

    const fn options(self, options: &'static [&'static str]) -> Kind {
        Kind { options, ..self }
    }

    const fn in_group(self) -> Kind {
        Kind { needs_group: true, ..self }
    }

    const fn after(self, prepare: Steps) -> Kind {
        Kind { prepare, ..self }
    }

    const fn reports(self, reports: Steps) -> Kind {
        Kind { reports, ..self }
    }

    const fn lists(self, lists: Steps) -> Kind {
        Kind { lists, ..self }
    }
}

const GROUP: &str = "XGROUP CREATE k g 0 MKSTREAM";
const DELIVER: &str = "XADD k @ f v; XREADGROUP GROUP g c COUNT 1 STREAMS k >";
const OF_GROUP: Steps = &["MEMORY USAGE k", "XINFO STREAM k", "XINFO GROUPS k", "XPENDING k g"];
const REPLICATED: &[&str] = &["--replicate-users", "yes"];

#[rustfmt::skip]
pub(super) const ALL: &[Kind] = &[
    data("keys", &["SET k@ v"], &["GET k@; RANDOMKEY; SCAN @"], &["DEL k@"]),
    data("expiring-keys", &["SET k@ v EX 999@"], &["EXPIRE k@ 9999"], &["DEL k@"]),
    data("list-elements", &["RPUSH k @"], &["LMOVE k k LEFT RIGHT; LINDEX k -1; LSET k 0 @"], &["LPOP k 1; PING @"]),
    data("set-members", &["SADD k m@"], &["SISMEMBER k m@; SRANDMEMBER k"], &["SREM k m@"]),
    data("sorted-members", &["ZADD k @ m@"], &["ZINCRBY k 5 m@; ZRANK k m@"], &["ZREM k m@"]),
    data("fields", &["HSET k f@ v"], &["HGET k f@; HRANDFIELD k"], &["HDEL k f@"]),
    data("expiring-fields", &["HSET k f@ v; HEXPIRE k 999@ FIELDS 1 f@"], &["HTTL k FIELDS 1 f@"], &["HDEL k f@"]),
    data("expiring-hashes", &["HSET k@ f v; HEXPIRE k@ 9999 FIELDS 1 f"], &["HGET k@ f"], &["HDEL k@ f"]),
    data("databases", &["SELECT @; HSET k f v; EXPIRE k 9999"], &["SELECT @; HGET k f; SWAPDB 1 @"], &["SELECT @; FLUSHDB"])
        .few(6000).options(&["--databases", "65000"]).lists(&["INFO ALL", "MEMORY STATS"]),
    client("evicted-databases", &["SELECT @; SETRANGE k 999 v"], &[],
        &["CONFIG SET maxmemory-policy allkeys-lru maxmemory-eviction-tenacity 100", "CONFIG SET maxmemory 1", "DEL k"])
        .few(6000).options(&["--databases", "65000"]).lists(&["INFO ALL", "MEMORY STATS"]),

    data("streams", &["XADD k@ 1 f v; XGROUP CREATE k@ g 0"], &["XREADGROUP GROUP g c STREAMS k@ >"], &["DEL k@"]),
    data("stream-entries", &["XADD k @ f v"], &["XRANGE k @ + COUNT 1"], &["XDEL k @"])
        .options(&["--stream-node-max-entries", "4"]).reports(&["MEMORY USAGE k", "XINFO STREAM k", "XLEN k"]),
    data("stream-groups", &["XADD k 1 f v", "XGROUP CREATE k g@ 0"], &["XREADGROUP GROUP g@ c STREAMS k >", "XADD k 2-@ f v"],
        &["XGROUP DESTROY k g@"])
        .reports(&["MEMORY USAGE k", "XINFO STREAM k", "XPENDING k g1"]).lists(&["XINFO GROUPS k"]),
    data("idle-consumers", &[GROUP, "XREADGROUP GROUP g c@ STREAMS k >", "XADD k 1 f v; XREADGROUP GROUP g c STREAMS k >"],
        &["XGROUP DELCONSUMER k g c@; XGROUP CREATECONSUMER k g d@"], &["XGROUP DELCONSUMER k g d@"])
        .reports(OF_GROUP).lists(&["XINFO CONSUMERS k g"]),
    data("busy-consumers", &[GROUP, "XADD k @ f v; XREADGROUP GROUP g c@ COUNT 1 STREAMS k >"],
        &["XREADGROUP GROUP g c@ STREAMS k 0"], &["XGROUP DELCONSUMER k g c@"])
        .reports(OF_GROUP).lists(&["XINFO CONSUMERS k g", "XPENDING k g"]),
    data("pending-entries", &[GROUP, DELIVER], &["XCLAIM k g d 0 @; XAUTOCLAIM k g c 0 @ COUNT 1"], &["XACK k g @"])
        .reports(OF_GROUP),
    data("stuck-entries", &[GROUP, DELIVER], &["XADD k ACKED MAXLEN ~ 10 9999999-@ f v"], &["XACK k g @; XTRIM k MAXLEN ~ 10 ACKED"])
        .reports(OF_GROUP),
    data("released-entries", &[GROUP, DELIVER, "XNACK k g FAIL IDS 1 @; XDEL k @"],
        &["XREADGROUP GROUP g c COUNT @ CLAIM 0 STREAMS k >"], &["XACK k g @"])
        .reports(OF_GROUP),
    data("producers", &["XADD k IDMP p@ i * f v"], &["XADD k IDMP p@ i * f v"], &["XCFGSET k IDMP-MAXSIZE 1"])
        .reports(&["MEMORY USAGE k", "XINFO STREAM k"]),

    data("scripts", &["SCRIPT LOAD return·@"], &["EVAL return·@ 0; EVAL return·-@ 0"], &["SCRIPT FLUSH"])
        .few(3000).in_group(),
    data("libraries", &["FUNCTION LOAD #!lua·name=l@\nredis.register_function('f@',function()·end)"], &["FCALL f@ 0"],
        &["FUNCTION DELETE l@"])
        .few(3000).reports(&["FUNCTION STATS"]).lists(&["FUNCTION LIST", "FUNCTION DUMP"]),
    data("functions", &["FUNCTION LOAD #!lua·name=l\nfor·i=1,{count}·do·redis.register_function('f'..i,function()·end)·end"],
        &["FCALL f@ 0"], &["FUNCTION DELETE l"])
        .few(1000).reports(&["FUNCTION STATS"]).lists(&["FUNCTION LIST"]),
    client("users", &["ACL SETUSER u@ on >p +get"], &["ACL GETUSER u@"], &["ACL DELUSER u@"]).lists(&["ACL LIST"]),
    data("replicated-users", &["ACL SETUSER u@ on >p +get"], &["ACL SETUSER u@ +set"], &["ACL DELUSER u@"])
        .options(REPLICATED).lists(&["ACL LIST"]),
    data("user-patterns", &["ACL SETUSER u ~k@:*... &c@:*..."], &["ACL SETUSER u ~more"], &["ACL DELUSER u"])
        .few(3000).options(REPLICATED).lists(&["ACL LIST", "ACL GETUSER u"]),

    client("channels", &["SUBSCRIBE c@"], &[], &["UNSUBSCRIBE c@"])
        .reports(&["PUBSUB NUMSUB c1", "PUBLISH other m"]).lists(&["PUBSUB CHANNELS"]),
    client("shard-channels", &["SSUBSCRIBE c@"], &[], &["SUNSUBSCRIBE c@"])
        .reports(&["SPUBLISH other m"]).lists(&["PUBSUB SHARDCHANNELS"]),
    client("patterns", &["PSUBSCRIBE c@*"], &[], &["PUNSUBSCRIBE c@*"]).lists(&["PUBLISH other m"]),
    client("watched-keys", &["WATCH k@"], &["SET k@ v"], &["UNWATCH"]),
    client("queued-commands", &["MULTI", "SET k@ v"], &[], &["EXEC"]),
    client("tracked-keys", &["CLIENT TRACKING on NOLOOP", "GET k@"], &[], &["SET k@ v"]),
    client("prefixes", &["CLIENT TRACKING on BCAST NOLOOP PREFIX k@:"], &["SET k@: v"], &["CLIENT TRACKING off"]),

    clients("clients", "connected_clients", &["CLIENT SETNAME c@"], &["SET k@ v; CLIENT LIST ID @"]),
    clients("subscribers", "pubsub_clients", &["SUBSCRIBE all c@"], &["PUBLISH c@ m", "PUBLISH all m"]),
    clients("pattern-subscribers", "pubsub_clients", &["PSUBSCRIBE all*"], &["PUBLISH all m"]),
    clients("watchers", "watching_clients", &["WATCH k"], &["SET k @"]),
    clients("served-waiters", "blocked_clients", &["BLPOP k 999"], &["RPUSH k @"]),
    clients("leaving-waiters", "blocked_clients", &["BLPOP k 0"], &[]),
    clients("stream-readers", "blocked_clients", &["XREAD BLOCK 0 STREAMS k@ 0"], &["XADD k@ 1 f v"]),
    clients("group-readers", "blocked_clients", &["XREADGROUP GROUP g c@ BLOCK 0 STREAMS k >"], &["XADD k @ f v"])
        .after(&[GROUP]),
    clients("clients-of-users", "connected_clients", &["ACL SETUSER u@ on nopass allcommands; AUTH u@ p"],
        &["ACL SETUSER u@ -get; CONFIG SET hz 10"]),
    clients("replica-waiters", "blocked_clients", &["WAIT 2 999999"], &["SET k@ v; WAIT 1 0"]).in_group(),
    clients("tracking-clients", "tracking_clients", &["CLIENT TRACKING on BCAST PREFIX k@:"], &["SET k@: v"]),
    clients("sessions", "tanist_proxied_clients", &["TANIST ATTACH {token}", "SET k@ v", "SUBSCRIBE c@"], &["PUBLISH c@ m"])
        .in_group(),

    kind("sentinel-groups", Holder::Sentinel, &["SENTINEL MONITOR g@ 127.0.0.1 {port} 2"],
        &["SENTINEL SET g@ down-after-milliseconds 999999"], &["SENTINEL REMOVE g@"])
        .few(200).reports(&["SENTINEL GET-MASTER-ADDR-BY-NAME g{count}", "SENTINEL MASTER g{count}"])
        .lists(&["INFO", "SENTINEL MASTERS"]),
];

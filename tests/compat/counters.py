"""Compares the counters in INFO of two servers after each of many random commands, valid and invalid, from several
connections.

Both get the same commands, one at a time: in transactions, scripts and subscriptions, without permission, with wrong
types and numbers of arguments, blocking, on expired keys, out of memory, or without replicas. (SCRIPT FLUSH is left out:
Valkey's Lua engine is a module that calls CONFIG GET, which counts.) After each command, the counters of INFO must have
changed alike, including those of each command and error. KNOWN lists the known differences with reasons. A failure prints
the last steps at the first difference.
"""

import random
import time

from tests.lab.resp import Link, arrived, info_fields, text

from . import differential, tracking

CONNECTIONS = 5
WAITING = {"WAIT", "BLPOP", "BRPOPLPUSH", "BLMOVE"}
COUNTED = {
    "connected_clients", "blocked_clients", "tracking_clients", "pubsub_clients", "watching_clients", "clients_in_timeout_table", "total_watched_keys",
    "total_blocking_keys", "total_blocking_keys_on_nokey", "rdb_changes_since_last_save", "total_connections_received", "total_commands_processed",
    "rejected_connections", "sync_full", "sync_partial_ok", "sync_partial_err", "expired_keys", "expired_fields", "evicted_keys",
    "evicted_clients", "evicted_scripts", "keyspace_hits", "keyspace_misses", "pubsub_channels", "pubsub_patterns", "pubsubshard_channels",
    "tracking_total_keys", "tracking_total_items", "tracking_total_prefixes", "unexpected_error_replies", "total_error_replies",
    "client_query_buffer_limit_disconnections", "client_output_buffer_limit_disconnections", "acl_access_denied_auth", "acl_access_denied_cmd",
    "acl_access_denied_key", "acl_access_denied_channel", "acl_access_denied_db", "number_of_cached_scripts", "number_of_functions",
    "number_of_libraries"}

# Known differences: (test on the field and the previous words, reason). Afterwards the field may differ by
# the same amount.
OVERWRITES = {"SET", "SETEX", "PSETEX", "MSET", "GETSET", "MSETEX", "EXEC", "EVAL", "RENAME", "COPY", "RESTORE"}
KNOWN = [
    (lambda name, words: name == "expired_keys" and words[0].upper() in OVERWRITES,
     "expired keys are overwritten directly, not deleted first"),
    (lambda name, words: name in ("expired_keys", "rdb_changes_since_last_save") and "STORE" in " ".join(words).upper(),
     "if the result is empty, an expired key is deleted as expired by Tanist, as a key by Valkey"),
]


def counts(link):
    """Returns the counters, and for each command its calls, rejected and failed calls."""
    found = {}
    for name, value in info_fields(text(link.ask("INFO", "everything"))).items():
        if name.startswith("cmdstat_"):
            parts = dict(p.split("=") for p in value.split(","))
            found[name] = tuple(parts[p] for p in ("calls", "rejected_calls", "failed_calls"))
        elif name in COUNTED or name.startswith("errorstat_"):
            found[name] = value
        elif name.startswith("db") and "keys=" in value:
            found[name] = value.split(",avg_ttl")[0]
    return found


class Play:
    """Runs the same commands on both servers and compares the counters after each."""

    def __init__(self, seed, servers):
        self.rng = random.Random(seed)
        # Tanist stores the user below in its snapshots.
        self.history, self.apart = [], {"rdb_changes_since_last_save": 1}
        self.servers = servers
        for s in self.servers:
            for link in s.links:
                link.sock.close()
            s.listener.sock.close()
            s.links = [None] * CONNECTIONS
            s.ids = [0] * CONNECTIONS
            s.control.ask("DEBUG", "SET-ACTIVE-EXPIRE", "0")
            s.control.ask("ACL", "SETUSER", "u", "on", ">p", "+get", "+set", "+multi", "+exec", "+publish", "+subscribe", "+eval", "~a*", "&c*", "+ping", "+auth")
            s.control.ask("FUNCTION", "LOAD", "#!lua name=lib\nserver.register_function('f', function(k, a) return server.call('GET', k[1]) end)\n"
                          "server.register_function('bad', function(k, a) return server.call('INCR', k[1]) end)")
        for i in range(CONNECTIONS):
            self.connect(i)
        self.alone("CONFIG", "RESETSTAT")

    def connect(self, i):
        self.history.append((i, "connect"))
        if self.servers[0].links[i]:
            for s in self.servers:
                s.links[i].sock.close()
            # A list, so that both servers count the same number of calls.
            while any([b"id=%d " % s.ids[i] in s.control.ask("CLIENT", "LIST") for s in self.servers]):
                time.sleep(0.001)
        for s in self.servers:
            s.links[i] = Link(s.port)
            s.ids[i] = int(s.links[i].ask("CLIENT", "ID")[1:])

    def alone(self, *words):
        """Sends a command to both, on the control connection."""
        self.history.append(("control", *words))
        for s in self.servers:
            s.control.ask(*words)

    def run(self, i, *words):
        self.history.append((i, *words))
        for s in self.servers:
            s.links[i].send(*words)
        # Commands with a timeout are counted after it.
        least = [int(link == i and {"0.001", "1"} & set(words[1:]) != set() and words[0] in WAITING) for link in range(CONNECTIONS)]
        theirs = self.arrived(self.servers[1], least)
        ours = self.arrived(self.servers[0], [len(t) for t in theirs])
        for c in range(CONNECTIONS):
            if b"closed" in theirs[c] or b"closed" in ours[c]:
                self.connect(c)
        self.compare(words)
        return theirs[i]

    def arrived(self, server, least):
        return arrived(server.control, server.links, least, 0.2)

    def compare(self, words):
        # Commands without a reply may take a moment.
        for _ in range(20):
            ours, theirs = [counts(s.control) for s in self.servers]
            names = [n for n in sorted({*ours, *theirs}) if not self.agree(n, ours, theirs)]
            if not names:
                return
            time.sleep(0.002)
        for n in [n for n in names if any(test(n, words) for test, _ in KNOWN)]:
            self.apart[n] = int(ours[n]) - int(theirs[n])
            names.remove(n)
        if not names:
            return
        for step in self.history[-100:]:
            print("   ", *step)
        raise AssertionError("\n".join(f"{n}: ours {ours.get(n)}, theirs {theirs.get(n)}" for n in names))

    def agree(self, name, ours, theirs):
        """Returns whether a field is equal, or differs by a known difference."""
        if name in self.apart and name in ours and name in theirs:
            return int(ours[name]) - int(theirs[name]) == self.apart[name]
        return ours.get(name) == theirs.get(name)

    def step(self):
        r = self.rng
        i = r.randrange(CONNECTIONS)
        kind = r.random()
        if kind < 0.01:
            self.connect(i)
            return self.compare(["connect"])
        if kind < 0.02:
            key = r.choice("abcd")
            words = r.choice([["SET", key, "x", "PX", "1"], ["PEXPIRE", key, "1"]])
            self.alone(*words)
            self.compare(words)
            return time.sleep(0.005)
        if kind < 0.03:
            self.alone("CONFIG", "SET", *r.choice([["maxmemory", "1"], ["maxmemory", "0"], ["min-replicas-to-write", "1"], ["min-replicas-to-write", "0"]]))
            return self.compare(["CONFIG"])
        if kind < 0.05:
            self.alone("CONFIG", "SET", "maxmemory", "0", "min-replicas-to-write", "0")
        if kind < 0.055:
            self.alone("CONFIG", "RESETSTAT")
            # CONFIG RESETSTAT does not reset fields that depend on the data.
            self.apart = {n: by for n, by in self.apart.items() if n == "rdb_changes_since_last_save"}
            return self.compare(["CONFIG", "RESETSTAT"])
        words = self.words()
        if words[0].upper() == "SPOP" and len(words) > 1:
            # Random members are removed, unless it is all of them.
            words = ["SPOP", words[1], "100000"]
        elif words[0].upper() == "RANDOMKEY":
            words = ["DBSIZE"]
        return self.run(i, *words)

    def words(self):
        r = self.rng
        kind = r.random()
        if kind < 0.35:
            return differential.command(r)
        if kind < 0.6:
            return tracking.command(r)
        k = lambda: r.choice("abcd")
        return r.choice([
            ["MULTI"], ["EXEC"], ["EXEC"], ["DISCARD"], ["WATCH", k()], ["WATCH", k(), k()], ["UNWATCH"], ["SUBSCRIBE", "c1", "c2"], ["UNSUBSCRIBE"], ["PSUBSCRIBE", "c*"],
            ["PUNSUBSCRIBE"], ["SSUBSCRIBE", "s"], ["SUNSUBSCRIBE"], ["PUBLISH", "c1", "x"], ["SPUBLISH", "s", "x"], ["RESET"], ["QUIT"], ["HELLO", "3"], ["HELLO", "2"], ["HELLO", "9"],
            ["HELLO", "3", "AUTH", "u", "wrong"], ["AUTH", "u", "p"], ["AUTH", "u", "wrong"], ["AUTH", "default", "x"], ["AUTH", "x"], ["ACL", "DRYRUN", "u", "GET", "b"],
            ["BLPOP", k(), "0"], ["BLPOP", "q", "0"], ["BLMPOP", "0", "2", "q", "q2", "LEFT"], ["BZPOPMIN", "zq", "0"], ["XREAD", "BLOCK", "0", "STREAMS", "xq", "$"],
            ["BLPOP", "q", "0.001"], ["BLPOP", "q", "x"], ["XREADGROUP", "GROUP", "g", "c", "BLOCK", "0", "STREAMS", "xq", ">"], ["XGROUP", "CREATE", "xq", "g", "$", "MKSTREAM"],
            ["RPUSH", "q", "x"], ["RPUSH", "q2", "x"], ["ZADD", "zq", "1", "x"], ["XADD", "xq", "*", "f", "v"], ["DEL", "xq"], ["DEL", "q", "q2", "zq"], ["SET", "q", "x"],
            ["WAIT", "1", "1"], ["WAIT", "0", "0"], ["EVAL", "return redis.call('GET', KEYS[1])", "1", k()], ["EVAL", "return redis.call('INCR', KEYS[1])", "1", k()],
            ["EVAL", "return redis.pcall('INCR', KEYS[1])", "1", k()], ["EVAL", "return redis.pcall('NOSUCH')", "0"], ["EVAL", "return redis.call('GET')", "0"],
            ["EVAL", "error('x')", "0"], ["EVAL", "return {err='MY error'}", "0"], ["EVAL", "return redis.error_reply('MY error')", "0"], ["EVAL", "syntax(", "0"],
            ["EVAL", "redis.pcall('INCR', KEYS[1]) return redis.call('LPUSH', KEYS[1], 'x')", "1", k()], ["EVAL", "return redis.call('MULTI')", "0"],
            ["EVAL", "return redis.pcall('SUBSCRIBE', 'x')", "0"], ["EVAL", "return redis.pcall('SET', KEYS[1], 'x')", "1", k()], ["EVAL_RO", "return redis.call('SET', KEYS[1], 'x')", "1", k()],
            ["EVAL", "#!lua flags=no-writes\nreturn redis.call('SET', KEYS[1], 'x')", "1", k()], ["EVALSHA", "x" * 40, "0"], ["SCRIPT", "EXISTS", "x"],
            ["SCRIPT", "KILL"], ["FCALL", "f", "1", k()], ["FCALL", "bad", "1", k()], ["FCALL", "none", "0"], ["FCALL_RO", "bad", "1", k()], ["FUNCTION", "DELETE", "none"],
            ["FUNCTION", "KILL"], ["FUNCTION", "LOAD", "x"], ["CLIENT", "TRACKING", "ON"], ["CLIENT", "TRACKING", "OFF"], ["CLIENT", "NO-TOUCH", "ON"], ["CLIENT", "NOSUCH"],
            ["CLIENT"], ["CLIENT", "SETNAME", "a b"], ["CLIENT", "REPLY", "SKIP"], ["CLIENT", "KILL", "1.1.1.1:1"], ["CONFIG", "SET", "nosuch", "1"], ["CONFIG", "GET"], ["CONFIG", "NOSUCH"],
            ["NOSUCH"], ["GET"], ["GET", "a", "b"], ["SET", "a"], ["", "x"], ["get", k()], ["OBJECT", "ENCODING", "nokey"], ["OBJECT", "FREQ", k()], ["OBJECT"], ["OBJECT", "NOSUCH", "a"],
            ["DEBUG", "SLEEP", "0"], ["DEBUG", "NOSUCH"], ["SELECT", "99"], ["SELECT", "0"], ["SELECT", "1"], ["MOVE", k(), "1"], ["COPY", k(), k(), "DB", "1"], ["SWAPDB", "0", "1"],
            ["REPLICAOF", "NO", "ONE"], ["FAILOVER"], ["PSYNC", "x"], ["REPLCONF", "nosuch", "x"], ["REPLCONF", "x"], ["PING", "a", "b"], ["ECHO", "x"], ["TIME"],
            ["LATENCY", "RESET"], ["MEMORY", "USAGE", k()], ["MEMORY", "NOSUCH"], ["CLUSTER", "INFO"], ["CLUSTER", "NOSUCH"], ["ASKING"], ["READONLY"], ["MODULE", "LIST"], ["MODULE", "LOAD", "x"],
            ["LASTSAVE"], ["ROLE"], ["SHUTDOWN", "x"], ["SLOWLOG", "GET", "x"], ["COMMAND", "COUNT"], ["COMMAND", "NOSUCH"], ["COMMAND", "GETKEYS", "GET"],
            ["XADD", "xs", "1-1", "f", "v"], ["XADD", "xs", "0-1", "f", "v"], ["XREAD", "STREAMS", "xs", "0"], ["XREAD", "STREAMS", "nokey", "nokey2", "0", "0"], ["XREADGROUP", "GROUP", "nog", "c", "STREAMS", "xs", ">"],
            ["XINFO", "STREAM", "nokey"], ["XLEN", k()], ["XACK", "xs", "g", "1-1"], ["XCLAIM", "xs", "g", "c", "0", "1-1"],
            ["SORT", k(), "BY", "w_*", "GET", "o_*"], ["SORT", "l", "STORE", k()], ["LMPOP", "2", k(), k(), "LEFT"], ["ZMPOP", "2", k(), k(), "MIN"], ["SMISMEMBER", k(), "x"],
            ["ZUNION", "2", k(), k()], ["ZINTER", "2", k(), k()], ["ZDIFF", "2", k(), k()], ["SINTERCARD", "2", k(), k()], ["SUNION", k(), k()], ["SDIFF", k(), k(), k()], ["ZINTERCARD", "2", k(), k()],
            ["ZRANGESTORE", k(), k(), "0", "-1"], ["GEOSEARCH", k(), "FROMMEMBER", "x", "BYRADIUS", "1", "m"], ["GEODIST", k(), "a", "b"], ["GEOADD", "geo", "1", "1", "x"],
            ["PFCOUNT", k()], ["PFCOUNT", k(), k()], ["PFMERGE", k(), k()], ["BITOP", "AND", k(), k(), k()], ["BITPOS", k(), "1"], ["BITFIELD", k(), "GET", "u8", "0"], ["BITFIELD", k(), "INCRBY", "u8", "0", "1"],
            ["LPOS", k(), "x"], ["LINSERT", k(), "BEFORE", "x", "y"], ["RPOPLPUSH", k(), k()], ["BRPOPLPUSH", k(), k(), "0.001"], ["BLMOVE", k(), k(), "LEFT", "LEFT", "0.001"],
            ["GETEX", k(), "PERSIST"], ["GETSET", k(), "x"], ["SUBSTR", k(), "0", "1"], ["LCS", k(), k()], ["DUMP", k()], ["RESTORE", k(), "0", "junk"], ["TOUCH", k(), k()], ["UNLINK", k(), k()],
            ["EXPIRETIME", k()], ["KEYS", "*"], ["SCAN", "0"], ["TYPE", k()], ["DBSIZE"], ["FLUSHDB"], ["FLUSHALL"], ["SETNX", k(), "x"], ["MSETNX", k(), "x", k(), "y"], ["HGETALL", k()],
            ["HRANDFIELD", k()], ["SRANDMEMBER", k()], ["SPOP", k()], ["ZRANDMEMBER", k()], ["HSCAN", k(), "0"], ["SSCAN", k(), "0"], ["ZSCAN", k(), "0"], ["MIGRATE", "127.0.0.1", "1", "nokey", "0", "10"],
            ["HSETEX", "he", "PX", "1", "FIELDS", "1", "f", "v"], ["HGET", "he", "f"], ["HEXPIRE", "he", "100", "FIELDS", "1", "f"], ["HLEN", "he"],
        ])

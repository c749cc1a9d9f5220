"""Compares how two servers accept, store and apply settings, in random order.

Both get the same random CONFIG SET commands (valid, boundary and invalid values, several directives at once, the same one
twice), alone, in pipelines and transactions, and between commands that depend on them. They also become replicas and
primaries again, rewrite their configuration files and restart. Replies, CONFIG GET and messages on all connections must
be the same. KNOWN lists the known differences, directives.LEFT_OUT the directives that are not set, both with reasons. A
failure prints all steps up to the first difference.
"""

import random
import time

from tests.lab import members
from tests.lab.resp import Link, encoded, info_fields, text

from .directives import LEFT_OUT, both_know, values
from .users import without_obsolete_rules

CONNECTIONS = 3
# INFO fields that depend on settings.
FIELDS = ["maxclients", "maxmemory", "maxmemory_human", "maxmemory_policy", "hz", "configured_hz", "availability_zone", "role", "master_host",
          "master_port", "slave_read_only", "slave_priority", "replica_announced", "min_slaves_good_slaves", "connected_slaves",
          "repl_backlog_size", "evicted_keys", "tracking_clients", "tracking_total_keys", "db0", "db1", "rejected_connections",
          "unexpected_error_replies", "acl_access_denied_auth", "evicted_clients"]

# Known differences: (test on words and replies, reason).
KNOWN = [
    (lambda words, ours, theirs: repr(ours) == repr(theirs).replace("This Valkey command", "This command"),
     "the error for a command that a script may not call does not name the server"),
    (lambda words, ours, theirs: repr(ours).replace("panic-on-replicas, salvage", "panic-on-replicas") == repr(theirs),
     "propagation-error-behavior has one more value"),
    (lambda words, ours, theirs: repr(ours).replace("noeviction, volatile-lrm, allkeys-lrm", "noeviction") == repr(theirs),
     "maxmemory-policy also has the values of Redis 8"),
    (lambda words, ours, theirs: repr(ours).replace("flush-before-load, flushdb", "flush-before-load") == repr(theirs),
     "repl-diskless-load also has the value of Redis 8"),
]


class Server(members.Server):
    """A running node with its connections and a control connection."""

    def __init__(self, site, command):
        lines = ["dir .", 'save ""', "logfile log", "enable-debug-command yes", "enable-protected-configs yes", "# a comment"]
        super().__init__(site, command, [*lines, "repl-diskless-sync-delay 0"], "127.0.0.1", site.free_port())
        self.start()

    def start(self):
        super().start()
        self.control = self.connect()
        self.links = [self.connect() for _ in range(CONNECTIONS)]
        self.listener = self.connect()
        self.listener.ask("PSUBSCRIBE", "__key*")

    def again(self):
        """Stops the server and starts it with its configuration file."""
        self.password = text(self.control.ask("CONFIG", "GET", "requirepass")[2])
        self.control.send("SHUTDOWN", "NOSAVE", "NOW", "FORCE")
        self.process.wait(20)
        self.start()
        # A node that was in a group is idle until it gets a role.
        self.control.ask("REPLICAOF", "NO", "ONE")

    def renew(self):
        """Reopens closed connections."""
        self.password = text(self.control_again().ask("CONFIG", "GET", "requirepass")[2])
        for i, link in enumerate(self.links):
            if link.is_closed():
                self.links[i] = self.connect()
        if self.listener.is_closed():
            self.listener = self.connect()
            self.listener.ask("PSUBSCRIBE", "__key*")

    def control_again(self):
        if self.control.is_closed():
            self.control = self.connect()
        return self.control

    def heard(self):
        """Returns the messages of the subscriber since the last call."""
        self.control.ask("PUBLISH", "__key-mark", "m")
        messages = []
        while True:
            message = self.listener.reply()
            words = [text(m) if isinstance(m, bytes) else m for m in message[1:]]
            if words[2] == "__key-mark":
                return messages
            messages.append(words[2:])


class Play:
    """Runs the same steps on both servers."""

    def __init__(self, seed, servers):
        self.rng = random.Random(seed)
        self.history = []
        self.servers = servers
        links = [s.control for s in self.servers]
        # Tanist has another default.
        links[1].ask("CONFIG", "SET", "rdb-version-check", "relaxed")
        self.names, self.others = both_know(*links)
        self.names = [n for n in self.names if n not in LEFT_OUT and not n.startswith(("tls-", "rdma-"))]
        self.values = {n: values(links[1], n) for n in self.names}
        for n in self.names:
            values(links[0], n)
        for link in links:
            link.ask("CONFIG", "RESETSTAT")
        self.steps = [(30, self.set), (8, self.get), (10, self.pipeline), (6, self.transaction), (30, self.probe), (3, self.everything),
                      (1.5, self.replica), (1, self.restart), (3, self.calm)]

    # Running and comparing steps.

    def ask(self, *words, link=0, shape=lambda reply: reply):
        """Sends a command to both servers; the replies must be the same."""
        return self.batch([words], link, shape)[0]

    def batch(self, commands, link=0, shape=lambda reply: reply):
        """Sends several commands at once."""
        replies = []
        self.history.append((link, *commands))
        for s in self.servers:
            end = s.links[link]
            try:
                end.sock.sendall(b"".join(encoded(words) for words in commands))
                replies.append([end.reply() for _ in commands])
            except (EOFError, OSError):
                replies.append([b"closed"] * len(commands))
                s.links[link] = s.connect()
        for words, ours, theirs in zip(commands, *replies):
            if words[0] == "ACL":
                theirs = without_obsolete_rules(theirs)
            known = any(test(list(words), ours, theirs) for test, _ in KNOWN)
            if not known and shape(ours) != shape(theirs):
                self.fail(words, shape(ours), shape(theirs))
        return replies[1]

    def fail(self, words, ours, theirs):
        for step in self.history:
            print("   ", *step)
        raise AssertionError(f"difference at {words}\nours:   {ours}\ntheirs: {theirs}")

    def same(self, what, ours, theirs):
        if ours != theirs:
            self.fail(what, ours, theirs)

    def heard(self):
        self.same("what the listener hears", *[s.heard() for s in self.servers])

    def fields(self):
        """Returns the INFO fields that depend on settings."""
        found = []
        for s in self.servers:
            info = info_fields(text(s.control_again().ask("INFO", "everything")))
            found.append([f"{name}:{value.split(',avg_ttl')[0]}" for name, value in info.items() if name in FIELDS])
        self.same("INFO", *found)

    def step(self):
        self.rng.choices([f for _, f in self.steps], [w for w, _ in self.steps])[0]()

    # Steps.

    def pairs(self, most=4, waits=True):
        r = self.rng
        pairs = []
        for _ in range(r.choice([1, 1, 1, 1, 2, 2, 3, most])):
            # In Tanist, a transaction cannot wait for the system.
            name = r.choice([n for n in self.names if waits or n not in ("oom-score-adj", "oom-score-adj-values", "maxclients")])
            pairs += [name.upper() if r.random() < 0.05 else name, r.choice(self.values[name])]
        if r.random() < 0.05:
            pairs += r.choice([pairs[:2], ["nonsense", "1"], ["maxmemory"], ["", ""], [pairs[0], "1"]])
        return pairs

    def set(self):
        words = ["CONFIG", "SET", *self.pairs()]
        self.ask(*words)
        self.ask("CONFIG", "GET", *[w for w in words[2::2]], shape=sorted_pairs)

    def get(self):
        r = self.rng
        patterns = [r.choice(["*", "max*", "MAX*", "*-lru", "slave*", "replica*", "*listpack*", "[a-c]*", "?z", "save", "hz", "", "nonsense", "lua*",
                              "*" + r.choice(self.names)[2:], r.choice(self.names), r.choice(self.names)]) for _ in range(r.choice([1, 1, 2, 3]))]
        self.ask("CONFIG", "GET", *patterns, shape=self.shown)

    def shown(self, reply):
        """Returns the pairs of a CONFIG GET for directives that both servers have."""
        if not isinstance(reply, list):
            return reply
        pairs = zip(map(text, reply[1::2]), reply[2::2])
        return sorted((n, v) for n, v in pairs if n in self.values)

    def everything(self):
        self.ask("CONFIG", "GET", "*", shape=self.shown)
        self.fields()

    def pipeline(self):
        commands = []
        for _ in range(self.rng.randint(2, 6)):
            commands.append(["CONFIG", "SET", *self.pairs(2)] if self.rng.random() < 0.5 else self.command())
        self.batch(commands, self.rng.randrange(CONNECTIONS))

    def transaction(self):
        link = self.rng.randrange(CONNECTIONS)
        commands = [["MULTI"]]
        for _ in range(self.rng.randint(1, 5)):
            words = ["CONFIG", "SET", *self.pairs(2, False)] if self.rng.random() < 0.4 else self.command()
            commands.append(words)
        commands.append(["EXEC"])
        if self.rng.random() < 0.5:
            self.batch(commands, link)
        else:
            for words in commands:
                self.ask(*words, link=link)
                if self.rng.random() < 0.2:
                    other = (link + 1) % CONNECTIONS
                    self.ask(*(["CONFIG", "SET", *self.pairs(2)] if self.rng.random() < 0.7 else self.command()), link=other)
        self.ask("DISCARD", link=link)

    def command(self):
        """Sends a command that settings may reject, or whose reply depends on them."""
        r = self.rng
        key = r.choice("abcde")
        return r.choice([
            ["SET", key, r.choice(["x", "5", "y" * 150])], ["GET", key], ["DEL", key], ["INCR", key], ["PING"], ["DBSIZE"], ["SET", key, "x", "EX", "1000"],
            ["OBJECT", "ENCODING", key], ["OBJECT", "FREQ", key], ["EXISTS", key], ["RPUSH", "l" + key, "x"], ["SADD", "s" + key, str(r.randint(0, 9))],
            ["HSET", "h" + key, str(r.randint(0, 9)), "v" * r.choice([1, 5, 70])], ["ZADD", "z" + key, "1", "m" * r.choice([1, 5, 70])], ["TYPE", key],
            ["EVAL", "return redis.call('SET', KEYS[1], 'x')", "1", key], ["EVAL", "return redis.call('GET', KEYS[1])", "1", key],
            ["EVAL", "#!lua flags=no-writes\nreturn redis.call('GET', KEYS[1])", "1", key], ["EVAL", "#!lua flags=allow-oom\nreturn redis.call('SET', KEYS[1], 'x')", "1", key],
            ["EVAL", "#!lua flags=allow-stale\nreturn 1", "0"], ["EVAL", "#!lua\nreturn redis.pcall('SET', KEYS[1], 'x')", "1", key],
            ["EVAL", "return redis.pcall('CONFIG', 'SET', 'hz', '10')", "0"], ["PFADD", "p" + key, "x", "y"], ["APPEND", key, "x"], ["CONFIG", "RESETSTAT"],
            ["PUBLISH", "c", "x"], ["EXPIRE", key, "1000"], ["PERSIST", key], ["SETRANGE", key, "1048576", "x"], ["SELECT", r.choice("01")], ["SWAPDB", "0", "1"],
            ["SPUBLISH", "c", "x"], ["XADD", "x" + key, "*", "f", "v"][:0] or ["XLEN", "x" + key], ["BITCOUNT", key], ["WAIT", "0", "1"],
        ])

    def calm(self):
        """Restores a state in which commands work."""
        self.ask("CONFIG", "SET", "min-replicas-to-write", "0", "maxmemory", "0", "maxmemory-clients", "0", "import-mode", "no")
        self.ask("FLUSHALL")

    def replica(self):
        """Makes both servers replicas of an unreachable primary, and primaries again."""
        r = self.rng
        for s in self.servers:
            s.password = text(s.control_again().ask("CONFIG", "GET", "requirepass")[2])
        self.history.append(("REPLICAOF", "127.0.0.1", "1"))
        for s in self.servers:
            s.control.ask("REPLICAOF", "127.0.0.1", "1")
            # Tanist closes the clients of a former primary, so that they look for the new one.
            for link in [s.control, *s.links]:
                link.sock.close()
            s.control = s.connect()
            s.links = [s.connect() for _ in range(CONNECTIONS)]
            s.renew()
        for _ in range(r.randint(1, 8)):
            # Not in transactions, whose commands Tanist checks again one by one, nor in scripts, which
            # declare their flags.
            words = self.command()
            r.choice([self.set, self.set, self.everything, lambda words=words: self.ask(*["PING"] if words[0] == "EVAL" else words)])()
        self.history.append(("REPLICAOF", "NO", "ONE"))
        for s in self.servers:
            s.control.ask("REPLICAOF", "NO", "ONE")
            s.renew()
        self.everything()

    def restart(self):
        self.ask("CONFIG", "REWRITE")
        if self.rng.random() < 0.5:
            # A rewritten file can be rewritten again.
            self.set()
            self.ask("CONFIG", "REWRITE")
        self.history.append(("restart",))
        for s in self.servers:
            s.again()
        self.everything()

    def probe(self):
        self.rng.choice([self.encodings, self.logs, self.events, self.frequency, self.users, self.clients, self.sizes, self.memory, self.tracking,
                         self.latency, self.resized])()

    # Probes: the effects of settings.

    def now(self, *pairs):
        """Applies a setting for the following commands of the same pipeline."""
        return ["CONFIG", "SET", *pairs]

    def encodings(self):
        r = self.rng
        names = [n for n in self.names if "listpack" in n or "intset" in n or n.startswith("stream-node") or n == "hll-sparse-max-bytes"]
        name = r.choice(names)
        commands = [self.now(name, r.choice(self.values[name]))]
        n = r.choice([1, 2, 3, 4, 5, 6, 9, 17, 65, 101, 129, 200])
        size = r.choice([1, 1, 2, 4, 8, 16, 63, 64, 65, 100])
        numbers = [str(i) for i in range(n)]
        elements = [i.rjust(size, "e") for i in numbers]
        fill = {
            "h": ["HSET", "h", *[w for e in elements for w in (e[:r.choice([3, size])], e)]], "z": ["ZADD", "z", *[w for e in elements for w in ("1", e)]],
            "s": ["SADD", "s", *r.choice([numbers, elements])], "l": ["RPUSH", "l", *elements], "p": ["PFADD", "p", *elements]}
        for key in "hzslp":
            commands += [["DEL", key], fill[key], ["OBJECT", "ENCODING", key]]
        commands += [["SETRANGE", "p", "0", "H"], ["GETRANGE", "p", "4", "4"], ["DEBUG", "RELOAD", "NOSAVE", "NOFLUSH"][:0] or ["PING"]]
        commands += [["DEL", "x"], *[["XADD", "x", f"{i}-1", "f", "v"] for i in range(1, min(n, 20) + 1)], ["XTRIM", "x", "MAXLEN", "~", "3"], ["XLEN", "x"]]
        commands += [["DEL", "s2"], ["SUNIONSTORE", "s2", "s"], ["OBJECT", "ENCODING", "s2"], ["ZUNIONSTORE", "z2", "2", "z", "s"], ["OBJECT", "ENCODING", "z2"]]
        self.batch(commands)

    def logs(self):
        r = self.rng
        name = r.choice([n for n in self.names if n.startswith(("slowlog", "commandlog"))])
        kinds = ["slow", "large-request", "large-reply"]
        size = r.choice([1, 5, 60, 100, 500, 2000])
        self.batch([["COMMANDLOG", "RESET", k] for k in kinds] + [self.now(name, r.choice(self.values[name])), ["ECHO", "x" * size], ["SET", "log", "y" * size], ["GET", "log"], ["PING"]])
        for kind in kinds:
            self.ask("COMMANDLOG", "LEN", kind)
            self.ask("COMMANDLOG", "GET", r.choice(["-1", "2", "0"]), kind, shape=lambda reply, kind=kind: entries(reply, kind))

    def events(self):
        r = self.rng
        for s in self.servers:
            s.heard()
        name = "notify-keyspace-events"
        self.batch([self.now(name, r.choice(self.values[name])), ["DEL", "e"], ["SET", "e", "1"], ["INCR", "e"], ["GET", "nothing"], ["EXPIRE", "e", "100"], ["RENAME", "e", "f"],
                    ["SET", "f", "x", "PX", "1"], ["DEBUG", "SLEEP", "0.003"], ["EXISTS", "f"], ["LPUSH", "le", "x"], ["LPOP", "le"], ["HSET", "he", "a", "b"], ["ZADD", "ze", "1", "x"],
                    ["SADD", "se", "x"], ["DEL", "he", "ze", "se"]])
        self.heard()

    def frequency(self):
        r = self.rng
        name = "maxmemory-policy"
        # Access frequencies recorded under another policy are meaningless; do not compare them.
        self.batch([["DEL", "q"], self.now(name, r.choice(self.values[name])), ["SET", "q", "x"], ["OBJECT", "FREQ", "q"], ["GET", "q"], ["OBJECT", "FREQ", "q"], ["OBJECT", "IDLETIME", "q"],
                    ["DEL", "q", "r"], self.now(name, r.choice(self.values[name])), ["SET", "q", "y"], ["LPUSH", "r", "x"], ["OBJECT", "FREQ", "r"], ["OBJECT", "IDLETIME", "r"],
                    ["INFO", "nothing"]])

    def users(self):
        r = self.rng
        self.batch([self.now("acl-pubsub-default", r.choice(self.values["acl-pubsub-default"])), ["ACL", "DELUSER", "u"], ["ACL", "SETUSER", "u", "on", ">p", "+@all", "~*"],
                    ["ACL", "GETUSER", "u"], ["ACL", "DRYRUN", "u", "PUBLISH", "c", "x"],
                    self.now("requirepass", r.choice(self.values["requirepass"])), ["ACL", "GETUSER", "default"], ["PING"], ["ACL", "LIST"],
                    self.now("acllog-max-len", r.choice(["0", "1", "2", "128"])), ["AUTH", "nobody", "x"], ["AUTH", "nobody2", "x"], ["AUTH", "nobody3", "x"]])
        self.ask("ACL", "LOG", shape=lambda reply: [reply[0], [[text(m) for m in e[1:] if isinstance(m, bytes) and m[:1] == b"$"][:6] for e in reply[1:]]]
                 if isinstance(reply, list) else reply)
        if r.random() < 0.5:
            self.batch([self.now("requirepass", ""), ["ACL", "LIST"]])
        # Use a new connection.
        for s in self.servers:
            s.password = ""
            s.links[2].sock.close()
            s.links[2] = s.connect()
        self.history.append((2, "connect"))
        self.batch([["PING"], ["GET", "a"], ["NOSUCH"], ["GET"], ["HELLO", "3"], ["HELLO", "2"]], 2, shape=lambda reply: reply[:1] if isinstance(reply, list) else reply)
        for s in self.servers:
            s.renew()
            s.links[2].sock.close()
            s.links[2] = s.connect()

    def clients(self):
        """Checks the limit of clients."""
        r = self.rng
        most = r.choice([1, 2, CONNECTIONS + 1, CONNECTIONS + 2, CONNECTIONS + 3, CONNECTIONS + 4])
        for link in range(CONNECTIONS):
            self.fresh(link)
        self.settle()
        self.ask("CONFIG", "SET", "maxclients", str(most))
        said = []
        for s in self.servers:
            new = [Link(s.port) for _ in range(3)]
            mine = []
            for link in new:
                try:
                    mine.append(link.ask("PING"))
                except (EOFError, ConnectionError):
                    mine.append(b"closed")
            for link in new:
                link.sock.close()
            said.append(mine)
        self.history.append(("three new connections",))
        self.same("three new connections", *said)
        self.ask("CONFIG", "SET", "maxclients", "10000")
        self.settle()

    def settle(self):
        """Waits until the servers have noticed all closed connections."""
        for s in self.servers:
            for _ in range(400):
                if s.control.ask("CLIENT", "LIST").count(b" addr=") <= CONNECTIONS + 2:
                    break
                time.sleep(0.005)

    def sizes(self):
        """Checks the maximum size of arguments and strings."""
        r = self.rng
        self.fresh(1)
        limit = r.choice([1048576, 2097152, 1048577])
        self.ask("CONFIG", "SET", "proto-max-bulk-len", str(limit))
        length = limit + r.choice([-1, 0, 1])
        # A rejected client may find the connection closed before it has read the reason.
        refused = lambda reply: b"closed" if b"Protocol error" in reply else reply
        self.ask("SET", "long", "x" * length, link=1, shape=refused)
        self.batch([["STRLEN", "long"], ["APPEND", "long", "x"], ["SETRANGE", "long", str(limit - 1), "xx"], ["SETBIT", "bits", str(limit * 8), "1"],
                    self.now("proto-max-bulk-len", "512mb"), ["APPEND", "long", "x"], ["DEL", "long", "bits"]])
        limit = r.choice([1048576, 2097152])
        self.fresh(1)
        self.ask("CONFIG", "SET", "client-query-buffer-limit", str(limit))
        self.ask("SET", "long", "x" * r.choice([limit // 2, limit * 3]), link=1, shape=refused)
        self.ask("CONFIG", "SET", "client-query-buffer-limit", "1gb")
        self.ask("DEL", "long")
        self.fresh(1)

    def fresh(self, link):
        """Replaces a connection that may be closed."""
        for s in self.servers:
            s.links[link].sock.close()
            s.password = text(s.control.ask("CONFIG", "GET", "requirepass")[2])
            s.links[link] = s.connect()

    def memory(self):
        r = self.rng
        some = [["FLUSHALL"], ["SET", "m1", "x"], ["SET", "m2", "x", "EX", "1000"], ["HSET", "m3", "f", "v"]] if r.random() < 0.5 else []
        # All keys are evicted before the command runs.
        self.ask("CONFIG", "SET", "maxmemory-eviction-tenacity", "100")
        policy = r.choice(self.values["maxmemory-policy"][:8])
        self.batch(some + [self.now("maxmemory-policy", policy, "maxmemory", r.choice(["1", "1", "100gb", "0"])), ["SET", "m4", "x"], ["GET", "m1"], ["DEL", "m1"], ["DBSIZE"],
                           ["LPUSH", "m5", "x"], ["EVAL", "return redis.call('SET', KEYS[1], 'x')", "1", "m6"], ["MULTI"], ["SET", "m7", "x"], ["EXEC"]])
        if r.random() < 0.7:
            self.batch([self.now("maxmemory", "0"), ["SET", "m8", "x"], ["DBSIZE"]])

    def tracking(self):
        r = self.rng
        self.batch([["CLIENT", "TRACKING", "ON"], ["HELLO", "2"], self.now("tracking-table-max-keys", r.choice(["0", "1", "2", "100"])), ["GET", "t1"], ["GET", "t2"], ["GET", "t3"]],
                   1, shape=lambda reply: reply[:1] if isinstance(reply, list) else reply)
        self.ask("PING", link=1)
        self.fields()
        self.batch([["CLIENT", "TRACKING", "OFF"], self.now("tracking-table-max-keys", "1000000")], 1)

    def latency(self):
        r = self.rng
        name = "latency-monitor-threshold"
        # A busy host causes latency events too. In Valkey, a threshold near 2^64 overflows, so that every
        # command causes one.
        self.batch([self.now(name, "0")])
        self.ask("LATENCY", "RESET", shape=lambda reply: b"")
        self.batch([self.now(name, r.choice(["0", "5", "1000"])), ["DEBUG", "SLEEP", "0.01"]])
        self.ask("LATENCY", "LATEST", shape=lambda reply: [text(e[1]) for e in reply[1:] if e[1] == b"$7\r\ncommand\r\n"])
        self.batch([self.now(name, "0"), ["CONFIG", "RESETSTAT"], self.now("latency-tracking", r.choice(["yes", "no"])), ["GET", "a"], ["GET", "a"]])
        self.ask("LATENCY", "HISTOGRAM", "get", shape=lambda reply: len(reply))
        self.ask("INFO", "latencystats", shape=lambda reply: sorted(w.split(":")[0] for w in text(reply).split("\r\n") if "get" in w))

    def resized(self):
        """Checks limits that shrink below the current size."""
        r = self.rng
        self.batch([["DEL", "h1", "s1", "z1"], self.now("hash-max-listpack-entries", "128", "set-max-intset-entries", "128", "zset-max-listpack-entries", "128",
                                                       "hash-max-listpack-value", "64", "zset-max-listpack-value", "64"),
                    ["HSET", "h1", "a", "1", "b", "2", "c", "3"], ["SADD", "s1", "1", "2", "3"], ["ZADD", "z1", "1", "a", "2", "b", "3", "c"],
                    self.now("hash-max-listpack-entries", "2", "set-max-intset-entries", "2", "zset-max-listpack-entries", "2"),
                    *[["OBJECT", "ENCODING", k] for k in ("h1", "s1", "z1")],
                    *r.choice([[["HSET", "h1", "a", "5"], ["SADD", "s1", "1"], ["ZADD", "z1", "5", "a"]], [["HDEL", "h1", "a"], ["SREM", "s1", "1"], ["ZREM", "z1", "a"]],
                               [["HINCRBY", "h1", "a", "1"], ["SMOVE", "s1", "s2", "1"], ["ZINCRBY", "z1", "1", "a"]],
                               [["HSETNX", "h1", "a", "1"], ["SADD", "s1", "4"], ["ZADD", "z1", "NX", "5", "a"]], [["COPY", "h1", "h2"], ["COPY", "s1", "s3"], ["COPY", "z1", "z3"]],
                               [["HSET", "h1", "d", "1"], ["SINTERSTORE", "s1", "s1"], ["ZUNIONSTORE", "z1", "1", "z1"]]]),
                    *[["OBJECT", "ENCODING", k] for k in ("h1", "s1", "z1", "h2", "s3", "z3")], ["DEL", "h2", "s3", "z3", "s2"]])


def sorted_pairs(reply):
    return sorted(zip(reply[1::2], reply[2::2])) if isinstance(reply, list) else reply


def entries(reply, kind):
    """Returns the parts of log entries that do not depend on clocks and client ids. Entries are numbered from
    the first one, since the servers log transactions differently."""
    if not isinstance(reply, list):
        return reply
    first = min([int(e[1][1:]) for e in reply[1:]], default=0)
    steady = lambda e: kind != "slow" and text(e[4][1]) in ("ECHO", "SET", "GET", "PING")
    return [[int(e[1][1:]) - first, steady(e) and e[3], e[4], e[6]] for e in reply[1:]]

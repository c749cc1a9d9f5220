"""Sends damaged RESTORE payloads and snapshots to a server: each must be rejected or become a valid value,
and none may crash the server, block it or exhaust its memory.

The payloads and snapshots come from Redis' test suite. In addition, for `--seconds`, dumps of values of all types are sent
with bytes changed, removed or added. Accepted values are read, changed, copied, saved and loaded again. Checksums are not
verified, so that the content can be damaged.
"""

import contextlib
import pathlib
import random
import re
import time

import pytest

from tests.lab.resp import content, text

from . import tcl

pytestmark = [pytest.mark.needs("dpkg-source", download=tcl.fetch), pytest.mark.site(lines=('save ""', "enable-debug-command yes"))]
# Limits for a payload of a few hundred bytes: memory that stays in use, and the peak.
KEPT_KB, TAKEN_KB = 100_000, 300_000
REPLY_SECONDS = 10
ESCAPES = {"n": "\n", "r": "\r", "t": "\t", "b": "\b", "a": "\a", "v": "\v", "f": "\f"}

# Snapshots of the suite that Redis rejects too.
REFUSED = {"corrupt_ziplist.rdb"}

READS = {
    "string": ["GET k", "STRLEN k", "GETRANGE k 0 -1", "BITCOUNT k", "PFCOUNT k", "LCS k k LEN"],
    "list": ["LLEN k", "LRANGE k 0 -1", "LINDEX k -1", "LINDEX k 3", "LPOS k x MAXLEN 0"],
    "set": ["SCARD k", "SMEMBERS k", "SISMEMBER k 5", "SRANDMEMBER k -20", "SSCAN k 0 COUNT 1000", "SINTER k k"],
    "hash": ["HLEN k", "HGETALL k", "HGET k a", "HSTRLEN k a", "HRANDFIELD k -20 WITHVALUES", "HSCAN k 0 COUNT 1000",
        "HTTL k FIELDS 1 a"],
    "zset": ["ZCARD k", "ZRANGE k 0 -1 WITHSCORES", "ZRANGE k -inf +inf BYSCORE", "ZLEXCOUNT k - +", "ZRANK k a",
        "ZSCAN k 0 COUNT 1000", "ZRANDMEMBER k -20 WITHSCORES", "ZUNION 2 k k"],
    "stream": ["XLEN k", "XRANGE k - +", "XREVRANGE k + -", "XREAD STREAMS k 0", "XINFO STREAM k FULL COUNT 0",
        "XINFO GROUPS k", "XINFO CONSUMERS k mygroup", "XPENDING k mygroup - + 100"],
}
WRITES = {
    "string": ["APPEND k tail", "SETRANGE k 3 mid", "SETBIT k 70 1", "INCR k", "INCRBYFLOAT k 1", "PFADD k x y",
        "PFMERGE k k", "BITFIELD k INCRBY u8 0 1", "GETEX k PERSIST"],
    "list": ["LPUSH k 1 two", "RPUSH k 3 four", "LSET k 1 five", "LINSERT k BEFORE two six", "LREM k 0 7",
        "LTRIM k 1 -2", "RPOPLPUSH k k", "LPOP k", "RPOP k", "SORT k ALPHA STORE k"],
    "set": ["SADD k 1 two 70000", "SREM k 1", "SMOVE k k2 two", "SUNIONSTORE k2 k k", "SINTERSTORE k2 k k",
        "SPOP k 2", "SADD k " + " ".join(map(str, range(600)))],
    "hash": ["HSET k a 1 b two", "HINCRBY k c 5", "HDEL k b", "HEXPIRE k 100 FIELDS 1 a", "HPERSIST k FIELDS 1 a",
        "HSETEX k EX 100 FIELDS 1 d e", "HSET k long " + "x" * 100, "HGETDEL k FIELDS 1 a"],
    "zset": ["ZADD k 1 a 2.5 b -inf c", "ZINCRBY k 5 a", "ZREM k b", "ZREMRANGEBYRANK k 0 0",
        "ZREMRANGEBYSCORE k -inf 1", "ZUNIONSTORE k2 2 k k WEIGHTS 1 2", "ZPOPMIN k", "ZPOPMAX k",
        "ZADD k 3 " + "m" * 100],
    "stream": ["XADD k * a b", "XADD k * item 5 value 6", "XTRIM k MAXLEN 3", "XGROUP CREATE k g2 0",
        "XREADGROUP GROUP mygroup Alice COUNT 5 STREAMS k >", "XREADGROUP GROUP mygroup Bob STREAMS k 0",
        "XAUTOCLAIM k mygroup Bob 0 0", "XCLAIM k mygroup Bob 0 1-1 FORCE", "XACK k mygroup 1-1",
        "XSETID k 99999999999999-1", "XGROUP DELCONSUMER k mygroup Alice", "XDEL k 1-1", "XGROUP DESTROY k mygroup",
        "XTRIM k MINID ~ 5"],
}
ALWAYS = ["TYPE k", "OBJECT ENCODING k", "DEBUG OBJECT k", "MEMORY USAGE k SAMPLES 0", "DEBUG DIGEST-VALUE k",
          "COPY k k2 REPLACE", "DUMP k2"]


def unescaped(word):
    """Returns the bytes of a Tcl word in double quotes."""
    def one(match):
        code = match.group(1)
        if code[0] == "x" and len(code) > 1:
            return chr(int(code[1:], 16))
        return chr(int(code, 8) & 255) if code[0] in "01234567" else ESCAPES.get(code, code)
    return re.sub(r"\\(x[0-9A-Fa-f]{1,2}|[0-7]{1,3}|.)", one, word, flags=re.S).encode("latin1")


def collected(suite):
    """Returns the payloads of the suite with the names of their tests."""
    name = None
    for line in (suite / "tests/integration/corrupt-dump.tcl").read_text(encoding="latin1").splitlines():
        found = re.match(r"\s*test \{(.*)\} \{", line)
        name = found.group(1) if found else name
        for word in re.findall(r'(?i)(?:\br restore \S+ 0|set corrupt_payload\S*) "((?:[^"\\]|\\.)*)"', line):
            yield name, unescaped(word)


class Server:
    """A node with a client. Records the memory in use without data."""

    def __init__(self, site):
        node = site.node("set-max-listpack-entries 8")
        self.process, self.link = node.process, node.connect(REPLY_SECONDS)
        self.link.ask("DEBUG", "SET-SKIP-CHECKSUM-VALIDATION", "1")
        # Fields that have expired stay until the value has been compared.
        self.link.ask("DEBUG", "SET-ACTIVE-EXPIRE", "0")
        self.empty_kb = self.memory("VmRSS")

    def memory(self, field):
        return int(re.search(field + r":\s+(\d+)", pathlib.Path(f"/proc/{self.process.pid}/status").read_text()).group(1))

    def ask(self, *words):
        return self.link.ask(*words)


def attempt(server, payload):
    """Restores a payload and uses the value in all possible ways. Returns whether it was accepted."""
    server.ask("FLUSHALL")
    if server.ask("RESTORE", "k", "0", payload) != b"+OK":
        assert server.ask("EXISTS", "k") == b":0", "rejected, but the key exists"
        return False
    kind = text(server.ask("TYPE", "k"))
    used(server, kind)
    server.ask("FLUSHALL")
    # Restore the complete value, save it and load it: it must not change.
    server.ask("RESTORE", "k", "0", payload)
    before = server.ask("DEBUG", "DIGEST")
    # Expired fields are not loaded.
    whole = kind != "hash" or b":%d" % (len(server.ask("HGETALL", "k")) // 2) == server.ask("HLEN", "k")
    assert server.ask("DEBUG", "RELOAD") == b"+OK", "the accepted value cannot be loaded again"
    assert not whole or server.ask("DEBUG", "DIGEST") == before, "the value changed after saving and loading"
    used(server, kind)
    return True


def used(server, kind):
    for line in [*ALWAYS, *READS[kind], *WRITES[kind], *READS[kind], *ALWAYS]:
        server.ask(*line.split(" "))
    assert server.ask("PING") == b"+PONG", "replies are out of sync"


def bounded(server):
    kept, taken = server.memory("VmRSS") - server.empty_kb, server.memory("VmHWM") - server.empty_kb
    assert kept < KEPT_KB and taken < TAKEN_KB, f"{kept} kB more stay in use, {taken} kB more were used at the peak"


def made(server, rng):
    """Returns dumps of values of all types and encodings."""
    server.ask("FLUSHALL")
    dumps = []
    for size in (1, 3, 20, 300):
        values = [str(i) if i % 2 else f"_{i}" for i in range(size)]
        twice, times = [w for v in values for w in (v, v)], ["FIELDS", str(size)]
        scored = [w for v in values for w in (str(rng.random()), v)]
        lines = [["SET", "str", "x" * size], ["SET", "int", str(size)], ["PFADD", "hll", *values],
                 ["RPUSH", "list", *values], ["SADD", "set", *values], ["SADD", "ints", *map(str, range(size))],
                 ["HSET", "hash", *twice], ["ZADD", "zset", *scored], ["HSETEX", "times", "EX", "1000", *times, *twice]]
        lines += [["XADD", "stream", f"{i + 1}-1", "item", "1", *(["value", v] if i % 5 else [])]
                  for i, v in enumerate(values)]
        lines += [["XGROUP", "CREATE", "stream", "mygroup", "0"], ["XDEL", "stream", "1-1"],
                  ["XREADGROUP", "GROUP", "mygroup", "Alice", "COUNT", "2", "STREAMS", "stream", ">"]]
        for words in lines:
            server.ask(*words)
        names = ["str", "int", "hll", "list", "set", "ints", "hash", "zset", "times", "stream"]
        dumps += [content(server.ask("DUMP", name)) for name in names]
        server.ask("FLUSHALL")
    return dumps


def corrupted(rng, dump):
    data = bytearray(dump)
    # Keep the version and the checksum, which are not verified.
    for _ in range(rng.choice([1, 1, 1, 1, 2, 3])):
        place, what = rng.randrange(max(1, len(data) - 10)), rng.random()
        if what < 0.8:
            one = data[place] ^ 1 << rng.randrange(8)
            data[place] = rng.choice([rng.randrange(256), 0, 0xFF, 0x80, 0x7F, one])
        elif what < 0.9:
            del data[place:min(place + rng.randrange(1, 5), len(data) - 10)]
        else:
            data[place:place] = rng.randbytes(rng.randrange(1, 5))
    return bytes(data)


@contextlib.contextmanager
def shown_on_failure(payload):
    try:
        yield
    except Exception as error:
        error.add_note(f"with the payload {payload!r}")
        raise


def test_payloads_of_the_suite(site):
    server, results = Server(site), []
    for _, payload in collected(tcl.fetch()):
        for limit in ("8", "128"):
            for kind in ("hash", "zset"):
                server.ask("CONFIG", "SET", f"{kind}-max-listpack-entries", limit)
            with shown_on_failure(payload):
                results.append(attempt(server, payload))
                bounded(server)
    print(f"payloads: {len(results)}, accepted: {sum(results)}")
    assert results


def test_generated_payloads(site, seed, options):
    server, rng, results = Server(site), random.Random(seed), []
    dumps, end = made(server, rng), time.time() + (options.seconds or 60)
    for payload in dumps:
        assert attempt(server, payload), "a valid payload was rejected"
    while time.time() < end:
        with shown_on_failure(payload := corrupted(rng, rng.choice(dumps))):
            results.append(attempt(server, payload))
            if len(results) % 100 == 0:
                bounded(server)
    bounded(server)
    print(f"payloads: {len(results)}, accepted: {sum(results)}")


def test_snapshots_of_the_suite_are_loaded_or_refused(site):
    assert (files := sorted((tcl.fetch() / "tests/assets").glob("*.rdb")))
    for file in files:
        node = site.node("set-max-listpack-entries 8", snapshot=file, may_fail=True)
        status = node.process.poll()
        assert status is None and node.call("DBSIZE").isdigit() or status == 1 and file.name in REFUSED, file.name
        node.kill()

"""Random commands of Redis 8.2 to 8.8, and the data of a server in a form that can be compared."""

from tests.lab.resp import readable

# The numbers in these fields of `XINFO STREAM` depend on the server, or on its clock.
UNCOMPARED = {"radix-tree-keys", "radix-tree-nodes", "max-deleted-entry-id", "iids-duplicates", "entries-read", "lag"}
UNUSED = {"idmp-duration": "100", "idmp-maxsize": "100", "pids-tracked": "0", "iids-tracked": "0", "iids-added": "0", "nacked-count": "0"}
LATER = 4102444800

TEMPLATES = """
SET S V|SET S V|SET S N|SET S V COMPARISON|SET S V COMPARISON KEEPTTL|SET S V COMPARISON EXAT LATER|SET S V IFNE V GET|DIGEST K
DELEX K|DELEX K COMPARISON|DELEX S IFEQ|DELEX S V V|GETSET S V|MSET K V S V|RENAME K K|COPY K K REPLACE
INCREX S|INCREX S BYINT N BOUNDS|INCREX S BYINT N BOUNDS SATURATE|INCREX S BYFLOAT F BOUNDS SATURATE|INCREX S BYFLOAT F EXAT LATER ENX
INCREX S EXAT LATER|INCREX S PERSIST|INCREX S PXAT 1|INCREX K V|INCREX S ENX|INCREX S BYINT V|INCREX S BYFLOAT F BOUNDS
BITOP BITS S S S|BITOP BITS S S S S|BITOP BITS S K
ZADD Z N V|ZADD Z F V|SADD E V|ZUNIONSTORE K 2 Z E AGGREGATE COUNT|ZINTERSTORE Z 2 Z Z WEIGHTS 2 F AGGREGATE COUNT
ZUNION 2 Z E WEIGHTS F 3 AGGREGATE COUNT WITHSCORES|ZINTER 2 Z E AGGREGATE COUNT WITHSCORES|SUNIONSTORE K E E
HSET H V V V V|HDEL H V V|HINCRBY H n 1|HSETNX H V V|HSETEX H FIELDS 1 V V EXAT LATER|HSETEX H FIELDS 2 V V V V FNX KEEPTTL
HEXPIREAT H LATER FIELDS 2 a b NX|HEXPIREAT H LATER FIELDS 1 V GT|HGETEX H FIELDS 1 V PERSIST|HGETDEL H FIELDS 1 V|HPERSIST H FIELDS 2 a b
XADD X NEW f V|XADD X NEW f V|XADD X NEW f V|XADD X NEW f V|XADD X REFERENCES MAXLEN 6 NEW f V|XADD X NOMKSTREAM REFERENCES NEW f V
XGROUP CREATE X G 0 MKSTREAM|XGROUP CREATE X G 0|XREADGROUP GROUP G C COUNT 2 STREAMS X >|XREADGROUP GROUP G C COUNT 3 STREAMS X >
XTRIM X MAXLEN 3 REFERENCES|XTRIM X REFERENCES MINID ID|XACK X G ID ID|XDEL X ID|XPENDING X G
XDELEX X REFERENCES IDS 2 ID ID|XDELEX X IDS 1 ID REFERENCES|XDELEX K IDS N ID|XACKDEL X G REFERENCES IDS 3 ID ID ID|XACKDEL X G IDS 1 ID
XNACK X G MODE IDS 2 ID ID|XNACK X G MODE IDS 2 ID ID|XNACK X G MODE IDS 1 ID RETRYCOUNT N FORCE|XNACK K G V IDS 1 ID
XREADGROUP GROUP G C COUNT 2 CLAIM 9999999 STREAMS X >|XREADGROUP GROUP G C CLAIM 9999999 NOACK STREAMS X >
XCLAIM X G C 9999999 ID ID|XCFGSET X IDMP-MAXSIZE N|XCFGSET X IDMP-DURATION 5000 IDMP-MAXSIZE 3
"""
WORDS = {
    "S": ["s0", "s1", "s2"], "Z": ["z0", "z1"], "E": ["e0"], "H": ["h0", "h1"], "X": ["x0", "x1"], "K": ["s0", "s1", "z0", "k0", "k1"],
    "G": ["g0", "g1"], "C": ["c0", "c1"], "V": ["a", "b", "hello", "7", "\xff\x0f"], "N": ["0", "1", "2", "5", "-3", "9223372036854775807"],
    "F": ["0.5", "-2.25", "3", "inf"], "LATER": [str(LATER), str(LATER + 1)], "BITS": ["DIFF", "DIFF1", "ANDOR", "ONE"],
    "REFERENCES": ["KEEPREF", "DELREF", "ACKED"], "MODE": ["SILENT", "FAIL", "FATAL"],
    "BOUNDS": ["", "LBOUND N", "UBOUND N", "LBOUND -3 UBOUND 5"],
    "COMPARISON": ["IFEQ V", "IFNE V", "IFDEQ 9555e8555c62dcfd", "IFDNE 9555E8555C62DCFD"],
}


def commands(rng):
    """Yields commands. The ids of their stream entries are the same for every server."""
    templates, last = TEMPLATES.strip().replace("\n", "|").split("|"), 0

    def expand(word):
        nonlocal last
        last += word == "NEW"
        if word in ("NEW", "ID"):
            return [f"{last if word == 'NEW' else max(last - rng.randrange(12), 1)}-0"]
        return [part for chosen in rng.choice(WORDS[word]).split() for part in expand(chosen)] if word in WORDS else [word]

    while True:
        yield [part for word in rng.choice(templates).split() for part in expand(word)]


def without_idle_times(words, reply):
    """Returns a reply of `XREADGROUP` with `CLAIM` without the times, and any other one as it is."""
    if "CLAIM" in words and isinstance(reply, list):
        return [[key, [entry[:2] + entry[3:] for entry in entries]] for key, entries in reply]
    return reply


def stream(call, key, is_whole):
    """Returns the entries and the groups. Unless `is_whole`, it is only what every version of Redis has."""

    def fields(words):
        pairs = zip(words[::2], words[1::2])
        return {name: value for name, value in pairs if name not in UNCOMPARED and UNUSED.get(name) != value}

    found = fields(call("XINFO", "STREAM", key, "FULL", "COUNT", 0))
    groups = [fields(group) for group in found.pop("groups")]
    if not is_whole:
        return found["entries"], [(group["name"], group["last-delivered-id"]) for group in groups]
    for group in groups:
        group["pending"] = [(entry, owner, count) for entry, owner, _, count in group["pending"]]
        group["consumers"] = [consumer[1] for consumer in group["consumers"] if consumer[consumer.index("pending") + 1]]
    return found, groups


def contents(link, is_whole=True, has_times=True):
    """Returns all keys of a server with their expiry times and values. Only whole streams have producers and releases."""

    def call(*words):
        return readable(link.call(*words))

    def fields(key):
        names = sorted(call("HKEYS", key))
        return names, call("HMGET", key, *names), has_times and call("HPEXPIRETIME", key, "FIELDS", len(names), *names)

    readers = {
        "string": lambda key: call("GET", key),
        "set": lambda key: sorted(call("SMEMBERS", key)),
        "zset": lambda key: [(member, float(call("ZSCORE", key, member))) for member in call("ZRANGE", key, 0, -1)],
        "hash": fields,
        "stream": lambda key: stream(call, key, is_whole),
    }
    return {key: (call("PEXPIRETIME", key), readers[call("TYPE", key)](key)) for key in call("KEYS", "*")}


def assert_equal(what, found, expected):
    differing = [(key, found.get(key), expected.get(key)) for key in {*found, *expected} if found.get(key) != expected.get(key)]
    assert not differing, f"{what}: {differing[0][0]} is\n{differing[0][1]}\ninstead of\n{differing[0][2]}"

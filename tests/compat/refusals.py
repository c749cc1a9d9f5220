"""Prints which commands a server rejects in each state.

In each state, each command is sent alone, in a transaction, and in a transaction that was queued before the state began.
The output groups commands with equal results. It shows four results for each (alone, when queued, by EXEC, by EXEC of an
older transaction: `ok`, `queued`, or the first word of the error) and their states: P primary, R replica, W writable
replica; s cannot save, f too few replicas, m out of memory, o stale data. Valkey's results are stored in
crates/node/src/tests/refusals.txt, and a test of the node compares them with Tanist's. PING is left out: Tanist answers
it even if it cannot save.
"""

import itertools
import pathlib

from tests.lab.site import Site

from .settings import Server

STATES = {
    "s": ["stop-writes-on-bgsave-error", "yes"],
    "f": ["min-replicas-to-write", "1"],
    "m": ["maxmemory", "1"],
    "o": ["replica-serve-stale-data", "no"],
}
CALM = ["stop-writes-on-bgsave-error", "no", "min-replicas-to-write", "0", "maxmemory", "0", "replica-serve-stale-data", "yes"]
WRITE, READ = "return redis.call('set', 'k', 'v')", "return redis.call('get', 'k')"
FLAGS = ["", "no-writes", "allow-oom", "allow-stale", "no-writes,allow-stale", "allow-oom,allow-stale"]


def line(flags):
    return f"#!lua flags={flags}\n" if flags else "#!lua\n"


def library():
    names = enumerate(FLAGS)
    functions = [f"redis.register_function{{function_name='{kind}{i}', flags={{{','.join(repr(f) for f in flags.split(',') if f)}}}, "
                 f"callback=function() {code} end}}\n" for i, flags in names for kind, code in (("w", WRITE), ("r", READ))]
    return "#!lua name=lib\n" + "".join(functions)


def cases():
    """Returns the commands, each with a name without spaces."""
    yield "set", ["SET", "k", "v"]
    yield "del", ["DEL", "none"]
    yield "get", ["GET", "k"]
    yield "publish", ["PUBLISH", "c", "m"]
    yield "pfcount", ["PFCOUNT", "none"]
    yield "info", ["INFO", "server"]
    for kind, code in (("w", WRITE), ("r", READ)):
        yield f"eval:{kind}", ["EVAL", code, "0"]
        yield f"eval_ro:{kind}", ["EVAL_RO", code, "0"]
    yield "eval:del", ["EVAL", "return redis.call('del', 'none')", "0"]
    yield "eval:publish", ["EVAL", "return redis.call('publish', 'c', 'm')", "0"]
    for i, flags in enumerate(FLAGS):
        for kind, code in (("w", WRITE), ("r", READ)):
            yield f"eval[{flags}]:{kind}", ["EVAL", line(flags) + code, "0"]
            yield f"fcall[{flags}]:{kind}", ["FCALL", f"{kind}{i}", "0"]
        yield f"eval_ro[{flags}]:r", ["EVAL_RO", line(flags) + READ, "0"]
        yield f"fcall_ro[{flags}]:r", ["FCALL_RO", f"r{i}", "0"]


def said(reply):
    if isinstance(reply, list):
        return "+".join(map(said, reply[1:]))
    if not reply.startswith(b"-"):
        return "queued" if reply == b"+QUEUED" else "ok"
    word, _, rest = reply[1:].decode().partition(" ")
    return word + ":" + rest.split(": ")[1].split()[0] if word == "EXECABORT" and ": " in rest else word


def states(role):
    """Returns the possible states of a node in this role, as letters."""
    letters = "sfm" if role == "P" else "sfmo"
    for on in itertools.product((False, True), repeat=len(letters)):
        yield "".join(c for c, is_on in zip(letters, on) if is_on)


def enter(ask, role, state):
    ask("CONFIG", "SET", *CALM, "replica-read-only", "no" if role == "W" else "yes")
    for letter in state:
        ask("CONFIG", "SET", *STATES[letter])


def record_refusals(server: pathlib.Path):
    """Prints which commands a server, such as `valkey-server`, rejects in each state."""
    with Site(None) as site:
        show(Server(site, [server]))


def show(server):
    assert server.control.ask("FUNCTION", "LOAD", library()) == b"$3\r\nlib\r\n"
    fail_to_save(server)
    fates = {name: {} for name, _ in cases()}
    for role in "PRW":
        become(server, role)
        for state in states(role):
            for name, words in cases():
                fates[name][role + state] = result_of(server, role, state, words)
    alike = {}
    for name, fate_of in fates.items():
        alike.setdefault(tuple(fate_of.items()), []).append(name)
    for fate_of, names in alike.items():
        print(*names)
        said_in = {}
        for state, words in fate_of:
            said_in.setdefault(words, []).append(state)
        for words, where in said_in.items():
            print(f"    {' '.join(words)}: {' '.join(where)}")


def become(server, role):
    server.control.ask("CONFIG", "SET", *CALM)
    server.control.ask("REPLICAOF", *(["NO", "ONE"] if role == "P" else ["127.0.0.1", "1"]))
    # A node may close connections when its role changes.
    server.control, server.links[0] = server.connect(), server.connect()


def result_of(server, role, state, words):
    """Returns the result of a command in a state."""
    ask, other = server.control.ask, server.links[0].ask
    enter(ask, role, state)
    alone = said(ask(*words))
    ask("MULTI")
    queued, ended = said(ask(*words)), said(ask("EXEC"))
    enter(ask, "W", "")
    ask("MULTI")
    assert said(ask(*words)) == "queued", words
    enter(other, role, state)
    return alone, queued, ended, said(ask("EXEC"))


def fail_to_save(server):
    """Makes a save fail: a directory is in the way of the file."""
    ask = server.control.ask
    (server.directory / "dump.rdb" / "in the way").mkdir(parents=True)
    ask("CONFIG", "SET", "save", "3600 1000000")
    ask("BGSAVE")
    while b"rdb_last_bgsave_status:err" not in ask("INFO", "persistence"):
        pass

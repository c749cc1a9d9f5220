"""Sends random calls, generated from the server's COMMAND DOCS, from many clients: no crash, no lost or foreign reply, no
memory leak, and a replica with the same data.

In each round, the clients send batches in RESP2 and RESP3, with and without transactions, most of them valid; each batch
must get all its replies in valid RESP, and neither the last reply nor a private message of another client. Between rounds
these clients stop, and those of own_replies.py compare each reply and push while scripts are suspended. Afterwards each
connection must have received nothing more, both servers must have the same DEBUG DIGEST, and no log may contain a panic.
Then all data, functions, scripts and users are deleted, and the memory in use must be close to that after the first
round. `--seconds` is the duration. random_calls.py explains which calls are left out.
"""

import collections
import random
import threading
import time

import pytest

from tests.lab.resp import Link, info_fields, readable, value

from . import own_replies
from .random_calls import SETTINGS, Calls

# Maximum growth of memory after the first round, in bytes: some buffers and tables are kept on purpose.
SPARE = 3 << 20
# Seconds after which a missing reply counts as lost, and how often to check whether its client is blocked.
PATIENCE = 10
LOOK = 0.25
# The end of DUMP payloads before the checksum: the written RDB versions.
DUMPED = (b"\x0b\x00", b"\x50\x00")
ROUNDS, CLIENTS = 4, 8
# The time for own_replies.py after each round, relative to that of the round.
OWN_REPLIES_SHARE = 0.25


class Trouble(Exception):
    """A failure that the test has found."""


class Server:
    """A node with a control connection."""

    def __init__(self, node):
        self.node, self.port, self.link, self.lock = node, node.port, None, threading.Lock()

    def ask(self, *words):
        """Sends a command on the control connection, which is opened again if a client has killed it."""
        for _ in range(20):
            try:
                with self.lock:
                    self.link = self.link or self.node.connect(timeout=30)
                    return self.link.call(*words)
            except (EOFError, ConnectionError):
                self.link = None
                self.check()
        raise Trouble("the server has closed twenty connections in a row")

    def info(self, field):
        found = info_fields(self.ask("INFO", "everything").decode("latin1"))
        if field not in found:
            raise Trouble(f"INFO has no {field}")
        return found[field]

    def check(self):
        if not self.node.is_running():
            raise Trouble(f"the server has ended ({self.node.process.poll()}): {self.node.log()[-3000:]}")
        text = self.node.log()
        if "panicked" in text or "Sanitizer" in text:
            at = max(text.find("panicked"), text.find("Sanitizer"))
            raise Trouble(f"the log has a panic: {text[max(0, at - 300):at + 1500]}")


class Worker:
    """A client. Keeps the batches of this round for reports."""

    def __init__(self, number, server, calls, seed, payloads):
        self.server, self.calls, self.payloads = server, calls, payloads
        self.rng = random.Random(seed * 1000 + number)
        self.channel = f"private {number}"
        self.client = self.connect()
        self.sent = collections.deque(maxlen=200000)
        self.count, self.lost, self.trouble, self.batch_now = 0, 0, None, []

    def connect(self):
        return Link(self.server.port, LOOK, on_timeout=self.silent)

    def run(self, until):
        try:
            while time.monotonic() < until:
                self.batch()
        except Exception as e:
            self.trouble = e if isinstance(e, Trouble) else Trouble(f"{type(e).__name__}: {e}")

    def batch(self):
        rng = self.rng
        calls = self.calls.batch(rng, self.payloads)
        mark = f"mark {rng.random()}"
        head = [["HELLO", "3"]] if rng.random() < 0.5 else []
        if head and rng.random() < 0.1:
            head += [["SUBSCRIBE", self.channel], own_replies.script_call(rng, "done", ["PUBLISH", self.channel, "text"])]
        # The connection must recover from any state that the calls have caused.
        tail = [["CLIENT", "REPLY", "ON"], ["RESET"], ["ECHO", mark]]
        now = time.monotonic()
        self.sent.extend((now, c) for c in calls)
        self.count += len(calls)
        try:
            self.batch_now = calls
            self.client.send_all(head + calls + tail, PATIENCE)
            self.read(mark.encode())
        except (EOFError, ConnectionError):
            # QUIT, CLIENT KILL or a limit may close the connection. The server must accept the next one.
            self.server.check()
            self.lost += 1
            self.client = self.connect()

    def answers(self):
        """Checks that the next input is the reply to a PING, on a new connection if another client has killed this one."""
        mark = f"mark {self.rng.random()}".encode()
        try:
            reply = self.client.call("PING", mark)
        except (EOFError, ConnectionError):
            self.client = self.connect()
            reply = self.client.call("PING", mark)
        if reply != mark:
            raise Trouble(f"unexpected reply to PING: {reply!r}")

    def read(self, mark):
        while (reply := value(self.client.reply())) != mark:
            if self.is_foreign(reply):
                raise Trouble(f"the client with the channel {self.channel!r} got {reply!r}, which belongs to another one")
            if isinstance(reply, bytes) and reply[-10:-8] in DUMPED and self.rng.random() < 0.3:
                self.payloads.append(reply)

    def is_foreign(self, reply):
        """Returns whether a reply is a mark, or a message of another client's channel. A pattern may match that channel."""
        match reply:
            case [b"message", bytes(channel), _]:
                return channel.startswith(b"private ") and channel != self.channel.encode()
        return isinstance(reply, bytes) and reply.startswith(b"mark ")

    def silent(self, seconds):
        """Handles a missing reply. A client that is blocked without a timeout is unblocked; otherwise the
        reply is lost."""
        clients = self.server.ask("CLIENT", "LIST").decode("latin1").splitlines()
        host, port = self.client.sock.getsockname()
        mine = [c for c in clients if f" addr={host}:{port} " in c]
        if not mine:
            raise EOFError
        fields = dict(f.split("=", 1) for f in mine[0].split(" ") if "=" in f)
        if "b" in fields["flags"]:
            self.server.ask("CLIENT", "UNBLOCK", fields["id"], "ERROR")
        elif seconds > PATIENCE:
            raise Trouble(f"no reply for {PATIENCE} s to one of {self.batch_now}\n{mine[0]}")


def same_data(primary, replica, workers):
    """Waits for the replica and compares the digests. On failure, shows the keys that differ and the commands
    on them."""
    for _ in range(40):
        primary.ask("REPLICAOF", "NO", "ONE")
        if primary.ask("WAIT", "1", "5000") == b"1":
            one, two = primary.ask("DEBUG", "DIGEST"), replica.ask("DEBUG", "DIGEST")
            if one == two:
                return
        # Expired keys are about to be deleted, on the primary first.
        time.sleep(0.25)
    found = []
    for db in range(16):
        for server in (primary, replica):
            server.ask("SELECT", str(db))
        keys = sorted({k for server in (primary, replica) for k in server.ask("KEYS", "*")})
        for key in keys:
            views = [(s.ask("TYPE", key), s.ask("PTTL", key), s.ask("DEBUG", "DIGEST-VALUE", key), s.ask("DUMP", key)) for s in (primary, replica)]
            if views[0][2] != views[1][2]:
                found.append((db, key, views))
    for server in (primary, replica):
        server.ask("SELECT", "0")
    if not found:
        raise Trouble(f"the digests differ ({one}, {two}), but no key does; link {replica.info('master_link_status')}")
    db, key, views = found[0]
    word = key.decode("latin1")
    history = sorted((at, n, c) for n, w in enumerate(workers) for at, c in w.sent if word in c or c[:2] == ["DEBUG", "RELOAD"] or c[0].upper() in ("SWAPDB", "FLUSHALL"))
    lines = "\n".join(f"  {n} {c}"[:300] for _, n, c in history[-60:])
    raise Trouble(f"{[(d, k) for d, k, _ in found]} differ\nprimary {views[0]}\nreplica {views[1]}\n{lines}")


def cleaned(server):
    """Deletes all data of the clients. Returns the memory in use once it no longer falls."""
    for words in (["FLUSHALL", "SYNC"], ["FUNCTION", "FLUSH"], ["SCRIPT", "FLUSH"], ["SLOWLOG", "RESET"], ["LATENCY", "RESET"], ["ACL", "LOG", "RESET"],
                  ["COMMANDLOG", "RESET", "large-request"], ["COMMANDLOG", "RESET", "large-reply"], ["CONFIG", "RESETSTAT"],
                  ["ACL", "DELUSER", "alice", "bob", "carol", "x y"], ["MEMORY", "PURGE"]):
        server.ask(*words)
    for user in server.ask("ACL", "USERS"):
        if user != b"default":
            server.ask("ACL", "DELUSER", user)
    least, still = None, 0
    while still < 5:
        time.sleep(0.3)
        used = int(server.info("used_memory")) - int(server.info("mem_replication_backlog"))
        still = still + 1 if least is not None and used > least - 10000 else 0
        least = used if least is None else min(least, used)
    return least


@pytest.mark.site(lines=('save ""', "enable-debug-command local"))
def test_random_calls(site, seed, options):
    seconds = options.seconds or 120
    primary, replica = map(Server, site.nodes(size=2))
    while primary.ask("WAIT", "1", "5000") != b"1":
        primary.check()
    asker = primary.node.connect(timeout=30)
    asker.call("HELLO", "3")
    calls = Calls(readable(asker.call("COMMAND", "DOCS")), readable(asker.call("COMMAND", "INFO")))
    settings = readable(asker.call("CONFIG", "GET", "*"))
    payloads = collections.deque(maxlen=500)
    workers = [Worker(n, primary, calls, seed, payloads) for n in range(CLIENTS)]
    first = None
    for number in range(ROUNDS):
        began = time.monotonic()
        threads = [threading.Thread(target=w.run, args=[began + seconds / ROUNDS], daemon=True) for w in workers]
        for t in threads:
            t.start()
        for t in threads:
            t.join()
        for server in (primary, replica):
            server.check()
        for w in workers:
            if w.trouble:
                raise w.trouble
        for name in SETTINGS:
            if name in settings:
                primary.ask("CONFIG", "SET", name, settings[name])
        replies, pushes = own_replies.check(primary.node, CLIENTS // 2, seconds / ROUNDS * OWN_REPLIES_SHARE, f"{seed} {number}")
        for w in workers:
            w.answers()
        same_data(primary, replica, workers)
        for w in workers:
            w.sent.clear()
        used = cleaned(primary)
        first = first or used
        if used > first + SPARE:
            raise Trouble(f"{used} bytes in use without data after round {number + 1}, but {first} after the first")
        print(f"round {number + 1}: {sum(w.count for w in workers)} calls, {sum(w.lost for w in workers)} connections closed, "
              f"{replies} replies and {pushes} pushes as expected, digests agree, {used} bytes in use when empty", flush=True)

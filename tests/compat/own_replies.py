"""Checks that each connection gets exactly its own replies and pushes, also while scripts are suspended.

Clients with RESP3 run scripts, alone and in transactions, that publish to their private channels and change their tracked
keys. Clients with RESP2 only send commands with unique replies. Each reply and each push is known in advance, so a foreign,
missing or shifted one fails the check. No other client may change settings or data at the same time.
"""

import concurrent.futures
import random
import time

from tests.lab.resp import Link, readable, value

# A node suspends a script after 1,000 calls. The script runs the command in ARGV[4] and later after the number of calls in
# ARGV[2], makes those in ARGV[3], and returns ARGV[1].
SCRIPT = """
for i = 1, tonumber(ARGV[2]) do redis.call('EXISTS', 'none') end
redis.call(unpack(ARGV, 4))
for i = 1, tonumber(ARGV[3]) do redis.call('EXISTS', 'none') end
return ARGV[1]
"""
LIBRARY = f"#!lua name=own\nredis.register_function('own', function(KEYS, ARGV) {SCRIPT} end)"
CALL_COUNTS = [0, 0, 1100, 5000]
# Seconds after which a reply or a push counts as lost.
REPLY_TIMEOUT = 30


def script_call(rng, mark, command):
    """Returns a call of a script that runs `command` in its first, a middle or its last slice, and returns `mark`."""
    return ["EVAL", SCRIPT, "0", mark, str(rng.choice(CALL_COUNTS)), str(rng.choice(CALL_COUNTS)), *command]


class Client:
    """A connection with RESP2, which gets no pushes."""

    def __init__(self, port, number, seed):
        self.link, self.name = Link(port, REPLY_TIMEOUT), f"own:{number}"
        self.rng, self.marks = random.Random(f"{seed} {number}"), 0
        # The next batch, with its expected replies and pushes.
        self.commands, self.replies, self.pushes = [], [], []
        self.checked_replies, self.checked_pushes = 0, 0

    def mark(self):
        self.marks += 1
        return f"{self.name}:{self.marks}"

    def add(self, command, reply):
        self.commands.append(command)
        self.replies.append(reply)

    def add_echo(self):
        mark = self.mark()
        self.add(["ECHO", mark], mark)

    def add_step(self):
        self.add_echo()

    def run(self, until):
        with self.link.sock:
            while time.monotonic() < until:
                for _ in range(self.rng.choice([1, 1, 2, 5])):
                    self.add_step()
                self.exchange()
            # A surplus reply or push would arrive before this reply.
            self.add_echo()
            self.exchange()

    def exchange(self):
        """Sends the batch, and compares all input with the expected. Pushes may arrive between any two replies."""
        self.link.send_all(self.commands, REPLY_TIMEOUT)
        self.checked_replies += len(self.replies)
        self.checked_pushes += len(self.pushes)
        while self.replies or self.pushes:
            try:
                received = self.link.reply()
            except (OSError, EOFError) as error:
                raise AssertionError(self.describe(repr(error))) from None
            content = readable(value(received))
            if isinstance(received, list) and received[0][:1] == b">":
                assert content in self.pushes, self.describe(f"the push {content}")
                self.pushes.remove(content)
            else:
                assert self.replies[:1] == [content], self.describe(f"the reply {content!r}")
                del self.replies[0]
        self.commands.clear()

    def describe(self, received):
        sent = [["SCRIPT" if word == SCRIPT else word for word in command] for command in self.commands]
        expected = f"the replies {self.replies} and the pushes {self.pushes}"
        return f"client {self.name} got {received}, but expected {expected}, after {sent}"


class Subscriber(Client):
    """A connection with RESP3, whose scripts cause pushes for itself."""

    def __init__(self, port, number, seed):
        super().__init__(port, number, seed)
        self.link.ask("HELLO", "3")
        self.link.ask("SUBSCRIBE", self.name)
        self.link.ask("SSUBSCRIBE", self.name)
        self.link.ask("PSUBSCRIBE", f"{self.name}:*")
        assert self.link.call("CLIENT", "TRACKING", "ON") == b"OK"

    def add_step(self):
        calls = [self.prepare_call() for _ in range(self.rng.choice([1, 1, 3]))]
        if self.rng.random() < 0.5:
            for command, reply in calls:
                self.add(command, reply)
            return
        self.add(["MULTI"], "OK")
        for command, _ in calls:
            self.add(command, "QUEUED")
        self.add(["EXEC"], [reply for _, reply in calls])

    def prepare_call(self):
        """Returns a command and its reply. Adds its push to the batch, and the read of a key that it invalidates."""
        name, mark = self.name, self.mark()
        command, push = self.rng.choice(
            [
                (["PUBLISH", name, mark], ["message", name, mark]),
                (["SPUBLISH", name, mark], ["smessage", name, mark]),
                (["PUBLISH", mark, mark], ["pmessage", f"{name}:*", mark, mark]),
                (["SET", mark, mark], ["invalidate", [mark]]),
                (["ECHO", mark], None),
            ]
        )
        if push is None:
            return command, mark
        if command[0] == "SET":
            self.add(["EXISTS", mark], "0")
        self.pushes.append(push)
        call = script_call(self.rng, mark, command)
        return call if self.rng.random() < 0.7 else ["FCALL", "own", *call[2:]], mark


def check(server, count, seconds, seed):
    """Runs `count` clients of each kind. Returns the numbers of replies and pushes; a wrong one fails an assertion."""
    assert server.call("FUNCTION", "LOAD", "REPLACE", LIBRARY) == "own"
    clients = [kind(server.port, number, seed) for number, kind in enumerate([Client, Subscriber] * count)]
    until = time.monotonic() + seconds
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        runs = [pool.submit(client.run, until) for client in clients]
    problems = [f"{type(error).__name__}: {error}"[:1000] for run in runs if (error := run.exception())]
    assert not problems, "\n".join(problems)
    return sum(client.checked_replies for client in clients), sum(client.checked_pushes for client in clients)

"""Clients of `tanist proxy` that never reconnect, and that check each reply.

Each client has a thread of its own. A wrong reply or a closed connection ends that
thread, and the next wait of its `Proxy` raises the error.
"""

import concurrent.futures
import contextlib
import itertools
import socket
import threading

from tests.lab.processes import TIMEOUT, wait
from tests.lab.resp import encoded

from .contents import call, decoded, expect, require

# The clients select this database, so a session that loses its state gets wrong replies.
DATABASE = 3
# Pairs of GET and INCR in one pipeline.
PAIRS = 8
# Seconds between two pipelines of the writer, and between two messages.
WRITE_INTERVAL, MESSAGE_INTERVAL = 0.002, 0.01
# The last job and the last message.
END = "end"


class Proxy:
    """A proxy for the group of these sentinels. Its clients run during a `with` block.

    `name` is the prefix of their keys and of their channel.
    """

    def __init__(self, site, program, sentinels, name):
        self.name, self.stop = name, threading.Event()
        self.member = site.proxy(sentinels, program=program)
        # The number of checked increments, jobs and messages.
        self.counts = {"increments": 0, "jobs": 0, "messages": 0}

    def __enter__(self):
        clients = [self.write, self.produce, self.consume, self.block, self.listen]
        self.links = {client: self.connect() for client in clients}
        subscriber, channel = self.links[self.listen], self.key("channel")
        expect(subscriber, ["SUBSCRIBE", channel], ["subscribe", channel, "1"])
        self.pool = concurrent.futures.ThreadPoolExecutor(len(clients))
        self.runs = {client.__name__: self.pool.submit(client, link) for client, link in self.links.items()}
        return self

    def __exit__(self, error, *_):
        self.stop.set()
        try:
            if not error:
                self.finish()
        finally:
            for link in self.links.values():
                # Wakes the clients that still wait for a reply.
                with contextlib.suppress(OSError):
                    link.sock.shutdown(socket.SHUT_RDWR)
            self.pool.shutdown()

    def finish(self):
        """Waits for the end of the clients, checks the totals, and deletes the keys."""
        self.wait("the end", lambda: all(run.done() for run in self.runs.values()))
        sent = self.runs["produce"].result()
        require("jobs", self.counts["jobs"], sent)
        require("messages", self.counts["messages"], sent)
        # A repeated last message would arrive before this reply.
        expect(self.links[self.listen], ["PING"], ["pong", ""])
        link, counter = self.links[self.write], self.key("counter")
        expect(link, ["GETDEL", counter], str(self.counts["increments"]))
        expect(link, ["EXISTS", self.key("jobs"), self.key("rare")], "0")
        totals = ", ".join(f"{count} {what}" for what, count in self.counts.items())
        print(f"{self.name} proxy: {totals}, {self.resumed()} resumed sessions")

    def write(self, link):
        """Keeps a pipeline in flight. A repeated GET would return a later value."""
        key = self.key("counter")
        pipeline = (encoded(["GET", key]) + encoded(["INCR", key])) * PAIRS

        def check_pipeline():
            for _ in range(PAIRS):
                count = self.counts["increments"]
                require("GET", decoded(link.reply()), str(count))
                require("INCR", decoded(link.reply()), str(count + 1))
                self.counts["increments"] += 1

        expect(link, ["SET", key, 0], "OK")
        link.sock.sendall(pipeline)
        while not self.stop.wait(WRITE_INTERVAL):
            link.sock.sendall(pipeline)
            check_pipeline()
        check_pipeline()

    def produce(self, link):
        """Sends each number as a job and as a message. Returns how many it has sent."""
        for number in itertools.count():
            item = END if self.stop.wait(MESSAGE_INTERVAL) else number
            call(link, "RPUSH", self.key("jobs"), item)
            call(link, "PUBLISH", self.key("channel"), item)
            if item == END:
                expect(link, ["RPUSH", self.key("rare"), END], "1")
                return number

    def consume(self, link):
        key = self.key("jobs")
        self.require_sequence("jobs", [key], lambda: link.ask("BLPOP", key, 0))

    def block(self, link):
        """Stays blocked in one command, whose only job is sent at the end."""
        link.sock.settimeout(None)
        expect(link, ["BLPOP", self.key("rare"), 0], [self.key("rare"), END])

    def listen(self, link):
        self.require_sequence("messages", ["message", self.key("channel")], link.reply)

    def require_sequence(self, what, prefix, receive):
        """Checks that `receive` returns each number once and in order, until the end."""
        while (reply := decoded(receive())) != [*prefix, END]:
            require(what, reply, [*prefix, str(self.counts[what])])
            self.counts[what] += 1

    def await_progress(self):
        """Waits until the writer, the consumer and the subscriber get more replies."""
        goals = {what: count + 10 for what, count in self.counts.items()}
        self.wait("replies", lambda: all(self.counts[x] >= goals[x] for x in goals))

    def await_resumption(self, before):
        """Waits until all sessions have resumed since `resumed` returned `before`."""
        self.wait("the resumption", lambda: self.resumed() >= before + len(self.links))

    def wait(self, what, condition):
        """Waits until the condition is true. Fails as soon as a client has failed."""

        def is_done():
            result = condition()
            for client, run in self.runs.items():
                if run.done() and (error := run.exception()):
                    message = f"the client `{client}` of the {self.name} proxy failed"
                    raise AssertionError(message) from error
            return result

        wait(f"{what} of the clients of the {self.name} proxy", is_done)

    def key(self, suffix):
        return f"{self.name}:{suffix}"

    def connect(self):
        link = self.member.connect(TIMEOUT)
        expect(link, ["SELECT", DATABASE], "OK")
        return link

    def resumed(self):
        return int(self.member.metric("tanist_proxy_resumed_total"))

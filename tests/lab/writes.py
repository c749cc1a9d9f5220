"""Writes like an application, and checks that no acknowledged write is lost."""

import collections
import contextlib
import itertools
import math
import os
import ssl
import threading
import time

from .processes import wait
from .resp import Link, readable


def lost(acknowledged, stored):
    """Returns the acknowledged writes that are not among the stored ones."""
    return sorted(set(acknowledged).difference(stored))


class Client:
    """Sends commands to a primary. It tries a list or an iterator of `addresses` in turn: those of nodes, or of sentinels.

    It follows the redirects of a cluster, logs in with the first of `passwords` that is accepted, and uses TLS if the
    environment has the variables with which `tanist` does.
    """

    def __init__(self, addresses, *passwords, are_sentinels=False, timeout=20):
        self.addresses, self.are_sentinels = itertools.cycle(addresses) if isinstance(addresses, list) else addresses, are_sentinels
        self.passwords, self.timeout = list(passwords), timeout
        # The open connections by their addresses, and the addresses that have refused all passwords.
        self.links, self.refusals = {}, []

    @classmethod
    def of(cls, servers, **options):
        return cls([server.address for server in servers], *filter(None, [servers[0].password]), **options)

    def connect(self, host, port):
        link = Link(int(port), self.timeout, host=host)
        if authority := os.environ.get("TANIST_TLS_CA_FILE"):
            context = ssl.create_default_context(cafile=authority)
            context.check_hostname, context.verify_flags = False, ssl.VERIFY_DEFAULT
            context.load_cert_chain(os.environ["TANIST_TLS_CERT_FILE"], os.environ["TANIST_TLS_KEY_FILE"])
            link.sock = context.wrap_socket(link.sock)
        if self.passwords and all(link.call("AUTH", each).startswith(b"-WRONGPASS") for each in self.passwords):
            self.refusals.append((host, port))
        return link

    def find_node(self):
        address = next(self.addresses)
        if not self.are_sentinels:
            return address
        link = self.connect(*address)
        with link.sock:
            match link.call("SENTINEL", "MASTERS"):
                case [[b"name", name, *_], *_] if isinstance(named := link.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name), list):
                    return tuple(readable(named))
        raise ConnectionError(f"the sentinel {address} names no primary")

    def call(self, *words):
        """Returns the reply as text; `None` if the outcome is unknown. After an error, the next command connects again."""
        try:
            address, is_asked = next(iter(self.links), None) or self.find_node(), False
            for _ in range(5):
                link = self.links[address] = self.links.get(address) or self.connect(*address)
                if is_asked:
                    link.ask("ASKING")
                reply = readable(link.call(*words))
                if not str(reply).startswith(("-MOVED", "-ASK")):
                    break
                address, is_asked = tuple(reply.split()[2].rsplit(":", 1)), reply.startswith("-ASK")
        except (OSError, EOFError):
            reply = None
        if reply is None or str(reply).startswith("-") and reply != "-1":
            self.links.clear()
        return reply


class Writer:
    """Appends each number to the next of so many lists. Many lists reach most slots, and few also test the order."""

    def __init__(self, client, interval=0.005, lists=5000, writes_per_connection=math.inf):
        self.client, self.interval, self.lists, self.writes_per_connection = client, interval, lists, writes_per_connection
        self.prefix, self.numbers = os.urandom(4).hex(), itertools.count()
        # The acknowledged and the refused numbers of each key, the times of all acknowledgements, and the errors.
        self.acknowledged, self.refused, self.times, self.errors = {}, {}, [], collections.Counter()

    def write(self):
        """Returns whether the next write is acknowledged."""
        number = next(self.numbers)
        # In a cluster of three equal shards, the first four hash tags reach all of them.
        key = f"written:{self.prefix}:{{{number % self.lists}}}"
        if number % self.writes_per_connection == 0:
            self.client.links.clear()
        reply = str(self.client.call("RPUSH", key, number))
        if not reply.isdigit():
            self.errors[reply[:60]] += 1
            if reply.startswith("-") and not reply.startswith(("-UNCERTAIN", "-UNBLOCKED")):
                self.refused.setdefault(key, set()).add(str(number))
            return False
        self.acknowledged.setdefault(key, []).append(str(number))
        self.times.append(time.monotonic())
        return True

    def await_progress(self):
        """Waits until each of a few lists has ten more acknowledged writes."""
        goals = {key: len(numbers) + 10 for key, numbers in list(self.acknowledged.items())}
        wait("acknowledged writes", lambda: all(len(self.acknowledged[key]) >= goal for key, goal in goals.items()))

    @contextlib.contextmanager
    def writing(self, what, max_gap=math.inf, reader=None):
        """Writes during the block, with no gap of `max_gap` seconds. Then checks all writes so far."""

        def write_steadily():
            while not stop.wait(self.interval if self.write() else max(self.interval, 0.02)):
                pass

        for _ in range(4):
            wait("the first writes", self.write)
        first, stop, thread = len(self.times) - 1, threading.Event(), threading.Thread(target=write_steadily)
        thread.start()
        try:
            yield self
            assert thread.is_alive()
        finally:
            stop.set()
            thread.join()
        times = [*self.times[first:], time.monotonic()]
        gap = max(later - earlier for earlier, later in itertools.pairwise(times))
        print(f"{what}: {times[-1] - times[0]:.0f} s, {len(times) - 2} writes, longest gap {gap:.3f} s", flush=True)
        assert gap < max_gap, self.errors
        self.check(reader)

    def check(self, reader=None):
        """Checks that each acknowledged write is stored once and in order, and no refused one. `reader` replaces the client."""
        client = reader or self.client
        # An old connection could lead to a replica.
        client.links.clear()
        for key in self.acknowledged | self.refused:
            numbers = self.acknowledged.get(key, [])
            [stored] = wait(f"the list {key}", lambda key=key: isinstance(reply := client.call("LRANGE", key, 0, -1), list) and [reply])
            assert not lost(numbers, stored), f"acknowledged writes to {key} are lost"
            assert self.refused.get(key, set()).isdisjoint(stored), f"refused writes to {key} are stored"
            acknowledged = set(numbers)
            assert [number for number in stored if number in acknowledged] == numbers, f"{key} has repeated or reordered writes"

    def delete_keys(self):
        for key in self.acknowledged:
            assert self.client.call("DEL", key) == "1"


def writing(what, *sentinel_hosts, password):
    """Returns `Writer.writing` for the group of the sentinels on these hosts."""
    client = Client([(host, 26379) for host in sentinel_hosts], password, are_sentinels=True, timeout=3)
    return Writer(client, interval=0.001).writing(what)

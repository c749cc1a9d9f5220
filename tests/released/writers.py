"""Clients that append numbers to lists at a limited rate, and check that no acknowledged number is lost."""

import itertools
import threading

from lab.cluster import TIMEOUT
from lab.processes import wait
from lab.resp import Link, readable

# In a cluster of three equal shards, each shard has one of these keys.
KEYS = ("written:{a}", "written:{b}", "written:{c}")
# Seconds between the writes of one client.
INTERVAL = 0.02


class SentinelClient:
    """Sends commands to the primary of a group. After an error, it asks the next sentinel for the address."""

    def __init__(self, sentinels):
        self.sentinels, self.link = itertools.cycle(sentinels), None

    def call(self, *words):
        """Returns the reply as text; `None` if the outcome is unknown."""
        link, self.link = self.link, None
        try:
            if not link:
                address = next(self.sentinels).call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
                if not isinstance(address, list):
                    return None
                link = Link(int(address[1]))
            reply = readable(link.call(*words))
        except (OSError, EOFError):
            return None
        if reply[:1] != "-":
            self.link = link
        return reply


class Writers:
    """Writes during a `with` block, with one thread for each key. `new_client` returns a client for a thread."""

    def __init__(self, new_client):
        self.new_client, self.stop = new_client, threading.Event()
        self.acknowledged = {key: [] for key in KEYS}
        self.threads = [threading.Thread(target=self.write, args=[key]) for key in KEYS]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stop.set()
        for thread in self.threads:
            thread.join()

    def write(self, key):
        client = self.new_client()
        for number in map(str, itertools.count()):
            if (client.call("RPUSH", key, number) or "").isdigit():
                self.acknowledged[key].append(number)
            if self.stop.wait(INTERVAL):
                return

    def await_progress(self):
        """Waits until each client has ten more acknowledged writes."""
        goals = {key: len(numbers) + 10 for key, numbers in self.acknowledged.items()}
        wait("acknowledged writes", lambda: all(len(self.acknowledged[key]) >= goals[key] for key in KEYS), TIMEOUT)

    def check(self):
        """Checks that each acknowledged write is stored once and in order. Returns their number."""
        client = self.new_client()
        for key, numbers in self.acknowledged.items():
            stored, expected = client.call("LRANGE", key, 0, -1), set(numbers)
            assert isinstance(stored, list), f"{key} cannot be read: {stored}"
            lost = expected.difference(stored)
            assert not lost, f"{len(lost)} of {len(numbers)} acknowledged writes to {key} are lost"
            assert [number for number in stored if number in expected] == numbers, f"{key} has repeated or reordered writes"
        return sum(map(len, self.acknowledged.values()))

    def delete_keys(self):
        client = self.new_client()
        for key in KEYS:
            assert client.call("DEL", key) == "1", f"{key} was not deleted"

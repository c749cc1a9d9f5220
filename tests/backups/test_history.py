"""Restores random points of a history with failovers, moves of slots, kills of the backup and of the store, and clocks
that jump. The store is slow and fails at times, and may refuse deletions. The source has random settings.

Writers run numbered transactions on the keys of several lanes, with quorum commit. After a restore, each lane must have
exactly the data after one of its transactions: at least the last one that was acknowledged before that second, and at most the
last one that was sent before it. The target of a cluster has another number of shards.
"""

import bisect
import contextlib
import itertools
import os
import random
import re
import threading
import time
import unittest.mock

import pytest

from tests.lab.resp import Link, call, value

from .flaky import PORT, Flaky
from .places import S3, Backups, Clock, time_text

ARCHIVE = "s3://bucket/orders"
LANES, WRITERS = 48, 3
SOURCE, TARGET = 7000, 7100
FAULTS, RESTORES = 22, 100
LIMITS = {"hash-max-listpack-entries": [0, 3, 1000], "list-max-listpack-size": [1, 5, -4], "list-compress-depth": [0, 1], "databases": [1, 40]}


def transaction(lane, number):
    """Returns the commands of a transaction. Most of them have another result if they are lost or repeated."""
    key = f"{{{lane}}}"
    commands = [
        ["INCR", f"{key}count"],
        ["RPUSH", f"{key}list", number],
        ["HINCRBY", f"{key}hash", number % 5, number],
        ["SET", f"{key}key{number % 7}", number, "PXAT", 4_000_000_000_000 + number],
        ["DEL", f"{key}key{(number + 3) % 7}"],
    ]
    return commands + ([["LPOP", f"{key}list"]] if number > 20 else [])


def expected(lane, count):
    """Returns the keys of a lane after this many transactions, each with its value and its expiry."""
    key, numbers, fields = f"{{{lane}}}", range(1, count + 1), {}
    for number in numbers:
        fields[str(number % 5)] = str(int(fields.get(str(number % 5), 0)) + number)
    data = {f"{key}count": (str(count), -1), f"{key}list": (list(map(str, numbers[-20:])), -1), f"{key}hash": (fields, -1)}
    data |= {f"{key}key{number % 7}": (str(number), 4_000_000_000_000 + number) for number in numbers[-4:]}
    return data if count else {}


class Lane:
    """The times at which each transaction was first sent, and at which it was known to be committed."""

    def __init__(self, name, renames):
        self.name, self.renames, self.port, self.sent, self.acknowledged = name, renames, SOURCE, [], []

    def write(self, link):
        """Runs the next transaction. After a failure, the count shows whether it has taken effect."""
        key, number = f"{{{self.name}}}count", len(self.acknowledged) + 1
        link.call("WATCH", key)
        count = link.call("GET", key)
        if count.startswith(b"-MOVED"):
            self.port = int(count.rsplit(b":", 1)[1])
            return
        if count != b"-1" and count.startswith(b"-"):
            raise ConnectionError(count)
        if max(int(count), 0) < number:
            self.sent += [time.time()] * (number - len(self.sent))
            commands = [["MULTI"], *transaction(self.name, number), ["EXEC"]]
            link.send_all([[self.renames.get(name, name), *words] for name, *words in commands], 5)
            result = [value(link.reply()) for _ in commands][-1]
            if not isinstance(result, list):
                raise ConnectionError(result)
            count = result[0]
        assert int(count) == number, f"lane {self.name} has {count} transactions, not {number}"
        link.call("UNWATCH")
        self.acknowledged.append(time.time())

    def counts_at(self, second, tolerance):
        return range(bisect.bisect_left(self.acknowledged, second - tolerance), bisect.bisect_left(self.sent, second + tolerance) + 1)


def write(lanes, ports, stop, failures):
    links = {}
    try:
        for lane in itertools.takewhile(lambda _: not stop.is_set(), itertools.cycle(lanes)):
            port = lane.port
            try:
                links[port] = links.get(port) or Link(port, timeout=5)
                lane.write(links[port])
            except (OSError, EOFError):
                with contextlib.suppress(KeyError):
                    links.pop(port).sock.close()
                lane.port = random.choice(ports)
            time.sleep(0.005)
    except Exception as error:
        failures.append(error)


def content(port):
    link, data = Link(port), {}
    with link.sock:
        for key in link.call("KEYS", "*"):
            kind = link.call("TYPE", key)
            if kind == b"hash":
                pairs = [item.decode() for item in link.call("HGETALL", key)]
                found = dict(zip(pairs[::2], pairs[1::2], strict=True))
            elif kind == b"list":
                found = [item.decode() for item in link.call("LRANGE", key, 0, -1)]
            else:
                found = link.call("GET", key).decode()
            data[key.decode()] = (found, int(link.call("PEXPIRETIME", key)))
    return data


class Faults:
    def __init__(self, site, store, clock, choices, may_delete):
        self.site, self.store, self.clock, self.choices = site, store, clock, choices
        self.proxy, self.wrong_seconds = Flaky([]), set()
        self.proxy.denied = "none" if may_delete else "POST .*delete"
        site.callback(self.proxy.server_close)
        os.environ["AWS_ENDPOINT_URL"] = f"http://127.0.0.1:{PORT}"
        self.backup = self.start_backup()

    def start_backup(self):
        return self.site.follow(ARCHIVE, "source", "--snapshot-every", "15s")

    def crash(self):
        self.site.crash_a_primary("source", self.choices.choice)
        time.sleep(2)
        self.site.tanist("up", "--detach", "--dir", "source", **self.clock.variables)

    def switchover(self):
        shard = ["--slot", self.choices.randrange(16384)] if "cluster" in call(SOURCE, "INFO", "server").decode() else []
        self.site.tanist("failover", "--dir", "source", *shard, status=None)

    def move(self):
        first, port = self.choices.randrange(14000), self.choices.choice(self.site.primaries("source"))["port"]
        for at in range(first, first + 2000, 200):
            self.site.tanist("cluster", "move", f"{at}-{at + 199}", "--to", f"127.0.0.1:{port}", "--yes", status=None)

    def kill_backup(self):
        self.backup.kill()
        time.sleep(3)
        self.backup = self.start_backup()

    def kill_backup_and_primary(self):
        self.backup.kill()
        self.crash()
        self.backup = self.start_backup()

    def kill_store(self):
        self.store.kill()
        time.sleep(3)
        self.store.start()

    def slow_store(self):
        self.proxy.delay, self.proxy.failures = 2, 0.3
        time.sleep(6)
        self.proxy.delay, self.proxy.failures = 0, 0.02

    def wrong_clock(self):
        first = int(time.time())
        self.clock.set(f"{self.choices.choice([1, -1]) * self.choices.randrange(3600, 100_000):+}")
        time.sleep(4)
        self.clock.set("+0")
        time.sleep(2)
        self.wrong_seconds |= set(range(first, int(time.time()) + 1))

    def second_backup(self):
        first, self.backup = self.backup, self.start_backup()
        time.sleep(7)
        first.kill()


def make_history(site, faults, is_cluster, lanes, choices):
    """Returns the seconds that the archive must have."""
    site.await_point(ARCHIVE, 1)
    first, stop, failures = site.listing(ARCHIVE)["newest"], threading.Event(), []
    ports = [node["port"] for node in site.nodes_of("source")]
    writers = [threading.Thread(target=write, args=(lanes[i::WRITERS], ports, stop, failures), daemon=True) for i in range(WRITERS)]
    for writer in writers:
        writer.start()
    kinds = [faults.crash, faults.switchover, faults.kill_backup, faults.kill_backup_and_primary, faults.kill_store, faults.second_backup]
    kinds += [faults.slow_store, faults.wrong_clock] + [faults.move] * 3 * is_cluster
    rounds = itertools.chain.from_iterable(choices.sample(kinds, len(kinds)) for _ in itertools.count())
    for fault in itertools.islice(rounds, FAULTS):
        time.sleep(2)
        assert not failures, failures
        print(time_text(time.time()), fault.__name__, flush=True)
        fault()
        if not faults.backup.is_running():
            faults.backup = faults.start_backup()
    stop.set()
    for writer in writers:
        writer.join()
    assert not failures, failures
    last = int(time.time()) + 1
    site.await_point(ARCHIVE, last)
    assert faults.backup.stop() == 0
    faults.proxy.failures = 0
    return range(first, last + 1)


def check(site, lanes, second, is_clock_wrong):
    """While the clock was wrong, the restore may offer an estimate instead. An outage that no backup has seen needs a choice, too."""
    restore = ["restore", ARCHIVE, "--at", time_text(second), "--dir", "target", "--yes"]
    kind = "within two seconds" if is_clock_wrong else "when the log skipped"
    choice = re.findall(rf"--choice (\d)  {kind}", site.tanist(*restore, "--dry-run", status=None))[:1]
    is_estimate = is_clock_wrong and bool(choice)
    site.tanist(*restore, *(f"--choice={number}" for number in choice))
    data = {}
    for node in site.primaries("target"):
        data |= content(node["port"])
    wanted = {}
    for lane in lanes:
        count = int(data.get(f"{{{lane.name}}}count", [0])[0])
        counts = lane.counts_at(second, 2 * is_estimate)
        assert count in counts, f"{time_text(second)}: lane {lane.name} has {count}, not {counts}"
        wanted |= expected(lane.name, count)
    assert data == wanted, f"{time_text(second)}: {[key for key in data | wanted if data.get(key) != wanted.get(key)]} differ"


@pytest.mark.needs("faketime")
@pytest.mark.site(kind=Backups)
@pytest.mark.parametrize("is_cluster", [False, True], ids=["group", "cluster"])
def test_random_seconds_are_restored_exactly(site, seaweedfs, seed, options, is_cluster):
    choices, clock = random.Random(seed), Clock(site.directory)
    renames = {name: f"other{name}" for name in choices.sample(["INCR", "RPUSH", "HINCRBY", "LPOP"], 2)}
    lines = [f"{name} {choices.choice(values)}" for name, values in LIMITS.items()] + [f"rename-command {old} {new}" for old, new in renames.items()]
    lanes = [Lane(f"lane{i}", renames) for i in range(LANES)]
    with unittest.mock.patch.dict(os.environ, clock.variables):
        site.up_at("source", SOURCE, "--quorum-commit", *(f"--directive={line}" for line in lines), *["--shards", 3] * is_cluster)
    faults = Faults(site, S3(site, seaweedfs), clock, choices, may_delete=seed % 2 == is_cluster)
    seconds = make_history(site, faults, is_cluster, lanes, choices)
    site.tanist("down", "--dir", "source")
    listing = site.listing(ARCHIVE)
    assert not listing["damage"] and not any(each["gap"] for each in listing["ranges"]), listing
    site.up_at("target", TARGET, "--nodes", 1, *(["--shards", 2] if is_cluster else ["--sentinels", 1]))
    points = choices.sample(seconds, min(options.count or RESTORES, len(seconds)))
    for second in points:
        check(site, lanes, second, second in faults.wrong_seconds)
    writes = sum(len(lane.acknowledged) for lane in lanes)
    assert writes > 10 * LANES, "the writers were hardly served"
    print(f"{len(points)} of {len(seconds)} seconds were restored, from a history of {writes} transactions")

"""Measures how much longer a client of a cluster's proxy waits than its shard does. It needs an idle machine."""

import collections
import concurrent.futures
import contextlib
import itertools
import pathlib
import random
import signal
import threading
import time

from tests.figures import cell, print_table
from tests.lab.faults import send
from tests.lab.namespaces import isolate
from tests.lab.resp import Link
from tests.lab.site import Site

from .test_cluster_proxy import SLOTS, Cluster

TAG = "{a}"
# Seconds between two writes of a client, and around a fault.
INTERVAL, MARGIN = 0.002, 0.2


def write_directly(port, times, stop):
    """Tries one node all the time. The times of all nodes together show when the slot has accepted writes."""
    while not stop.wait(INTERVAL):
        with contextlib.suppress(OSError, EOFError), (link := Link(port, timeout=5)).sock:
            while not stop.wait(INTERVAL):
                if link.call("INCR", f"{TAG}direct").isdigit():
                    times.append(time.monotonic())


def write_through(proxy, times, stop):
    link = proxy.connect()
    while not stop.wait(INTERVAL):
        assert link.call("INCR", f"{TAG}proxied") == b"%d" % (len(times) + 1)
        times.append(time.monotonic())


def longest_gap(times, since):
    return max(later - earlier for earlier, later in itertools.pairwise(sorted(at for at in times if at > since)))


def freeze(cluster, primary):
    [replica] = set(cluster.shard_of(primary)) - {primary}
    send(signal.SIGSTOP, [primary])
    replica.await_field("role", "master")
    time.sleep(MARGIN)
    send(signal.SIGCONT, [primary])
    cluster.await_health()


def move(cluster, primary):
    cluster.move(SLOTS[TAG], random.choice([node for node in cluster.nodes if node not in cluster.shard_of(primary)]))


def measure_stalls(program: pathlib.Path, runs: int = 10):
    """Measures the longest wait of a client of a cluster's proxy in each fault, beside that of direct clients of all nodes."""
    isolate()
    faults = {
        "The primary crashes.": Cluster.crash,
        "The primary hangs.": freeze,
        "A replica takes over as planned.": Cluster.switch_over,
        "The slot moves.": move,
    }
    direct, proxied, stop, gaps = [], [], threading.Event(), collections.defaultdict(list)
    with Site(program, timeouts={}) as site, concurrent.futures.ThreadPoolExecutor(7) as pool:
        cluster = Cluster(site, "quorum-commit yes")
        writers = [pool.submit(write_directly, node.port, direct, stop) for node in cluster.nodes]
        writers.append(pool.submit(write_through, cluster.proxy, proxied, stop))
        try:
            for name, cause in list(faults.items()) * runs:
                began = time.monotonic()
                time.sleep(MARGIN)
                cause(cluster, cluster.owner(TAG))
                time.sleep(MARGIN)
                gaps[name].append([1000 * longest_gap(times, began) for times in (direct, proxied)])
        finally:
            stop.set()
        for writer in writers:
            writer.result()
    rows = [
        [name, cell([own for own, _ in pairs], "ms"), cell([through - own for own, through in pairs], "ms")] for name, pairs in gaps.items()
    ]
    print_table(["Fault", "Longest wait of the direct clients", "Further wait through the proxy"], rows)

"""Measures what an archive costs, and how soon it is restored, with a store in memory that takes 25 ms for each request.

The log comes from a node whose clock runs fast, with a write in each of its seconds.
"""

import contextlib
import pathlib
import queue
import socket
import threading
import time
from collections.abc import Iterator

from tests.figures import cell, print_table
from tests.lab.namespaces import isolate
from tests.lab.processes import wait
from tests.lab.resp import Link, call

from .bucket import ARCHIVE, Bucket
from .measure import timed
from .places import Backups, Clock

LATENCY, SPEED, HOUR, MONTH = 0.025, 250, 3600, 30 * 86400
# The label and the result of each row.
Rows = Iterator[tuple[str, str]]


def undo_flush(site: Backups, hours: int, runs: int) -> Rows:
    bucket, node = Bucket(), Clock(site.directory, f"+0 x{SPEED}").node(site)
    backup, link = site.backup(ARCHIVE, "--url", node, "--snapshot-every", f"{6 * HOUR // SPEED}s"), Link(node.port)
    site.await_point(ARCHIVE, 1)
    end = time.monotonic() + hours * HOUR / SPEED
    while time.monotonic() < end:
        link.call("INCR", "count")
        time.sleep(0.5 / SPEED)
    link.call("FLUSHALL")
    site.await_point(ARCHIVE, int(link.call("TIME")[0]) + 1)
    time.sleep(2)
    backup.stop()
    node.kill()
    written = int(bucket.segments()[-1].rsplit("/", 1)[1][:10]) + 1
    yield f"Objects that remain after merging the {written:,} segments of {hours} hours", f"{len(bucket.objects):,}"
    bucket.delay, target = LATENCY, site.node('save ""')
    restore = ["restore", ARCHIVE, "--before", "FLUSHALL", "--yes", "--url", target]
    times = [timed(lambda: site.tanist(*restore)) for _ in range(runs)]
    yield f"`--before FLUSHALL`, with {hours} hours of log", cell(times, "s", 2)


def delayed(port: int, round_trip: float) -> int:
    """Returns a port that leads to this one, with a delay in each direction."""

    def carry(source: socket.socket, sink: socket.socket) -> None:
        pieces: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()

        def deliver() -> None:
            with contextlib.suppress(OSError):
                while (piece := pieces.get())[1]:
                    time.sleep(max(0, piece[0] - time.monotonic()))
                    sink.sendall(piece[1])
                sink.shutdown(socket.SHUT_WR)

        sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        threading.Thread(target=deliver, daemon=True).start()
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 20):
                pieces.put((time.monotonic() + round_trip / 2, data))
        pieces.put((0, b""))

    def accept() -> None:
        while True:
            ends = listener.accept()[0], socket.create_connection(("127.0.0.1", port))
            for pair in (ends, ends[::-1]):
                threading.Thread(target=carry, args=pair, daemon=True).start()

    listener = socket.create_server(("127.0.0.1", 0))
    threading.Thread(target=accept, daemon=True).start()
    return listener.getsockname()[1]


def distant_target(site: Backups, runs: int) -> Rows:
    node = site.node('save ""', "enable-debug-command yes")
    call(node.port, "DEBUG", "POPULATE", 500_000, "key", 100)
    site.tanist("backup", "--to", "keys", "--url", node)
    times: dict[int, list[float]] = {node.port: [], delayed(node.port, 0.01): []}
    for port in [*times] * runs:
        call(node.port, "FLUSHALL", "SYNC")
        times[port].append(timed(lambda port=port: site.tanist("restore", "keys", "--yes", "--url", f"127.0.0.1:{port}")))
    for name, values in zip(["on the same host", "with a round trip of 10 ms"], times.values(), strict=True):
        yield f"Restore of 500,000 keys into a node {name}", cell(values, "s", 1)


def idle_cluster(site: Backups, seconds: int) -> Rows:
    bucket = Bucket()
    bucket.delay = LATENCY
    site.up_at("cluster", 7000, "--shards", 3, "--nodes", 1)
    backups = [site.follow(ARCHIVE, "cluster")]
    site.await_point(ARCHIVE, 1)
    backups += [site.follow(ARCHIVE, "cluster") for _ in range(2)]
    wait("two backups to stand by", lambda: sum("another process" in backup.log() for backup in backups) == 2)
    time.sleep(60)
    bucket.requests.clear()
    time.sleep(seconds)
    # The first merge comes after an hour, and reads each segment.
    total = bucket.requests.total() + bucket.requests["PUT"]
    yield f"Requests of three idle shards with three backups in {seconds} s", str(dict(bucket.requests))
    yield "Their requests in a month, with the reads of merges", f"{total * MONTH // seconds:,}"


def measure_archives(program: pathlib.Path, part: str = "all", runs: int = 3) -> None:
    """Measures the requests and objects of an archive, and restores over slow links. The parts are flush, link and idle."""
    isolate()
    parts = [("flush", lambda site: undo_flush(site, 2, runs)), ("flush", lambda site: undo_flush(site, 24, runs))]
    parts += [("link", lambda site: distant_target(site, runs)), ("idle", lambda site: idle_cluster(site, 610))]

    def rows() -> Rows:
        for name, measure in parts:
            if part in ("all", name):
                with Backups(program) as site:
                    yield from measure(site)

    print_table(["Measurement", "Result"], rows())

"""Measures what an archive costs, and how soon it is restored, with a store in memory that takes 25 ms for each request.

The log comes from a node whose clock runs fast, with a write in each of its seconds.
"""

import contextlib
import pathlib
import queue
import socket
import threading
import time

from tests.lab.namespaces import isolate
from tests.lab.processes import wait
from tests.lab.resp import Link, call

from .bucket import ARCHIVE, Bucket
from .measure import show, timed
from .places import Backups, Clock

LATENCY, SPEED, HOUR, MONTH = 0.025, 250, 3600, 30 * 86400


def undo_flush(site: Backups, hours: int, runs: int) -> None:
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
    print(f"{hours} hours of log: {written} segments were written, and {len(bucket.objects)} objects are left", flush=True)
    bucket.delay, target = LATENCY, site.node('save ""')
    restore = ["restore", ARCHIVE, "--before", "FLUSHALL", "--yes", "--url", target]
    show(f"--before FLUSHALL behind {hours} hours", [timed(lambda: site.tanist(*restore)) for _ in range(runs)], "s")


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


def distant_target(site: Backups, runs: int) -> None:
    node = site.node('save ""', "enable-debug-command yes")
    call(node.port, "DEBUG", "POPULATE", 500_000, "key", 100)
    site.tanist("backup", "--to", "keys", "--url", node)
    times: dict[int, list[float]] = {node.port: [], delayed(node.port, 0.01): []}
    for port in [*times] * runs:
        call(node.port, "FLUSHALL", "SYNC")
        times[port].append(timed(lambda port=port: site.tanist("restore", "keys", "--yes", "--url", f"127.0.0.1:{port}")))
    for name, values in zip(["directly", "with a round trip of 10 ms"], times.values(), strict=True):
        show(f"restoring 500,000 keys {name}", values, "s")


def idle_cluster(site: Backups, seconds: int) -> None:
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
    print(f"three idle shards with three backups: {dict(bucket.requests)} in {seconds} s, or {total * MONTH // seconds:,} a month with merges")


def measure_archives(program: pathlib.Path, part: str = "all", runs: int = 3) -> None:
    """Measures the requests and objects of an archive, and restores over slow links. The parts are flush, link and idle."""
    isolate()
    parts = [("flush", lambda site: undo_flush(site, 2, runs)), ("flush", lambda site: undo_flush(site, 24, runs))]
    for name, measure in [*parts, ("link", lambda site: distant_target(site, runs)), ("idle", lambda site: idle_cluster(site, 610))]:
        if part in ("all", name):
            with Backups(program) as site:
                measure(site)

#!/usr/bin/env python3
"""Moves slots while the disk of a primary hangs. The move must end by itself, and the other shards must keep serving.

Usage: cluster_disks.py PROGRAM    # PROGRAM is `tanist`

Needs root, mkfs.ext4 and loop devices; without those devices, the test is skipped.
"""

import concurrent.futures
import contextlib
import os
import pathlib
import sys
import time

from lab.cluster import TIMEOUT, Node, await_agreement, isolate, run
from lab.processes import Machine, skip, wait

# Twice the `cluster-node-timeout` of the nodes, in seconds.
OBSERVATION = 10


def start_cluster(machine, name, *lines):
    """Returns three primaries, and the file system of its own that the first one has."""
    image, disk = machine.directory / f"{name}.img", machine.directory / name
    disk.mkdir()
    run("truncate", "--size", "64M", image)
    run("mkfs.ext4", "-q", image)
    run("mount", "-o", "loop", image, disk)
    nodes = [Node(machine, [PROGRAM, "server"], *lines, *own) for own in ([f"dir {disk}"], [], [])]
    run(PROGRAM, "cluster", "create", *nodes, "--replicas", 0, "--yes")
    await_agreement(nodes)
    assert nodes[0].call("SET", "{b}key", "kept") == "OK"
    return nodes, disk


@contextlib.contextmanager
def hanging(disk):
    run("fsfreeze", "--freeze", disk)
    try:
        yield
    finally:
        run("fsfreeze", "--unfreeze", disk)


def begin_move(source, slot, target_id):
    assert source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", target_id) == "OK"


def await_failure(source, why):
    wait(f"the end of the move: {why}", lambda: why in str(source.call("CLUSTER", "GETSLOTMIGRATIONS")), TIMEOUT)


def source_cannot_save(nodes):
    nodes[0].call("BGSAVE")
    begin_move(nodes[0], 3300, nodes[1].id)
    await_failure(nodes[0], "its disk does not take its snapshot")


def target_cannot_store_its_map(nodes):
    # A file that was written just now needs no test.
    time.sleep(2)
    begin_move(nodes[1], 8000, nodes[0].id)
    await_failure(nodes[1], "its disk does not take its cluster-config-file")


def target_cannot_append(nodes):
    begin_move(nodes[1], 8000, nodes[0].id)
    end = time.monotonic() + OBSERVATION
    while time.monotonic() < end:
        assert nodes[2].call("SET", "{a}key", "new") == "OK"
        time.sleep(0.2)


def test(machine, case, *lines):
    nodes, disk = start_cluster(machine, case.__name__, *lines)
    try:
        with hanging(disk):
            case(nodes)
        await_agreement(nodes)
        assert nodes[0].call("GET", "{b}key") == "kept"
    finally:
        for node in nodes:
            node.kill()
        run("umount", disk)
    print(f"ok: {case.__name__.replace('_', ' ')}", flush=True)


PROGRAM = os.path.abspath(sys.argv[1])
if not pathlib.Path("/dev/loop-control").exists():
    skip("needs loop devices")
isolate()
with Machine() as own, concurrent.futures.ThreadPoolExecutor(3) as pool:
    cases = [(source_cannot_save,), (target_cannot_store_its_map,), (target_cannot_append, "appendonly yes")]
    list(pool.map(lambda case: test(own, *case), cases))

"""Moves slots while the disk of a primary hangs. The move must end by itself, and the other shards must keep serving."""

import contextlib
import time

import pytest

from tests.lab.processes import run, wait
from tests.lab.site import PASSWORD, await_cluster

pytestmark = [
    pytest.mark.needs("root", "mkfs.ext4", "/dev/loop-control"),
    pytest.mark.site(lines=("cluster-node-timeout 5000",), password=PASSWORD, has_hosts=True),
]
# Twice the `cluster-node-timeout` of the nodes, in seconds.
OBSERVATION = 10


@contextlib.contextmanager
def hanging_disk(site, *lines):
    """Yields three primaries. The first one has a file system of its own, which hangs during the block."""
    image, disk = site.directory / "disk.img", site.directory / "disk"
    disk.mkdir()
    run("truncate", "--size", "64M", image)
    run("mkfs.ext4", "-q", image)
    run("mount", "-o", "loop", image, disk)
    nodes = site.form_cluster(site.cluster_nodes(1, *lines, f"dir {disk}") + site.cluster_nodes(2, *lines), replicas=0)
    nodes[0].order("SET {b}key kept")
    run("fsfreeze", "--freeze", disk)
    try:
        yield nodes
    finally:
        run("fsfreeze", "--unfreeze", disk)
    await_cluster(nodes)
    assert nodes[0].call("GET", "{b}key") == "kept"


def begin_move(source, slot, target_id):
    assert source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", target_id) == "OK"


def await_failure(source, why):
    wait(f"the end of the move: {why}", lambda: why in str(source.call("CLUSTER", "GETSLOTMIGRATIONS")))


def test_source_cannot_save(site):
    with hanging_disk(site) as nodes:
        nodes[0].call("BGSAVE")
        begin_move(nodes[0], 3300, nodes[1].id)
        await_failure(nodes[0], "its disk does not take its snapshot")


def test_target_cannot_store_its_map(site):
    with hanging_disk(site) as nodes:
        # A file that was written just now needs no test.
        time.sleep(2)
        begin_move(nodes[1], 8000, nodes[0].id)
        await_failure(nodes[1], "its disk does not take its cluster-config-file")


def test_target_cannot_append(site):
    with hanging_disk(site, "appendonly yes") as nodes:
        begin_move(nodes[1], 8000, nodes[0].id)
        end = time.monotonic() + OBSERVATION
        while time.monotonic() < end:
            assert nodes[2].call("SET", "{a}key", "new") == "OK"
            time.sleep(0.2)

"""Copies, old directories and overrides in a cluster of one shard."""

import shutil

from tests.lab.faults import crash, cut, heal, start
from tests.lab.processes import wait
from tests.lab.site import PORT, agree, begin_quorum_commit

from .checks import happens, has, offer, recoverable, write
from .scenario import MARKS, DiskImage

pytestmark = MARKS

CLUSTER = ("cluster-enabled yes", "cluster-node-timeout 3000")


def _founder(site):
    """Returns a node that has all slots, and its keys."""
    node = site.node(*CLUSTER)
    node.order("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    return node, write(node, "early")


def _add_replicas(site, primary, quorum_commit=True):
    """Gives the primary two replicas. Returns them."""
    replicas, name = [site.shard_replica(primary, *CLUSTER) for _ in range(2)], primary.id
    nodes = [primary, *replicas]
    agree(nodes)
    wait("the stored maps", lambda: all((node.data / "nodes.conf").read_text().count(f"slave {name}") == 2 for node in nodes))
    if quorum_commit:
        begin_quorum_commit(nodes)
    write(primary, "joined", replicas)
    return replicas


def _take_over(node):
    def is_promoted():
        is_accepted = node.call("CLUSTER", "FAILOVER", "TAKEOVER") == "OK"
        return happens(node.is_primary) if is_accepted else node.is_primary()

    wait(f"the takeover of {node}", is_promoted)


def test_copy_of_a_primary_starts_while_the_original_is_down(site):
    a, early = _founder(site)
    b, c = _add_replicas(site, a)
    crash(c)
    copy, name = site.node(*CLUSTER), a.id
    copy.wipe()
    shutil.copytree(DiskImage(a).links, copy.data, dirs_exist_ok=True)
    later = write(a, "later", [b])
    crash(a, b)
    start(copy, c)
    assert copy.id == name
    third = offer([copy, c], "third")
    b.start()
    recoverable([copy, b, c], [], early, later, third)


def test_two_replicas_each_take_over(site):
    a, early = _founder(site)
    b, c = _add_replicas(site, a)
    cut([b], [c])
    crash(a)
    _take_over(b)
    _take_over(c)
    later, third = write(b, "later"), write(c, "third")
    heal()
    recoverable([b, c], [], early, later, third)


def test_forgotten_primary_keeps_acknowledging(site):
    a, early = _founder(site)
    b, c = _add_replicas(site, a, quorum_commit=False)
    a.order("CONFIG", "SET", "cluster-node-timeout", 60_000)
    cut([a], [b, c])
    primary = agree([b, c])
    for node in (b, c):
        node.call("CLUSTER", "FORGET", a.id)
        assert f"{a}@" not in node.call("CLUSTER", "NODES")
    later, third = write(a, "later"), write(primary, "third")
    heal()
    primary.order("CLUSTER", "MEET", a.host, PORT)
    recoverable([a, b, c], [], early, later, third)


def _stopped_shard_with_old_directory(site):
    a, early = _founder(site)
    image = DiskImage(a)
    b, c = _add_replicas(site, a)
    later = write(a, "later", [b, c])
    crash(b, c, a)
    image.put_back()
    return (a, b, c), early, later


def test_directory_of_a_primary_is_from_before_its_replicas(site):
    (a, b, c), early, later = _stopped_shard_with_old_directory(site)
    a.start()
    third = write(a, "third")
    assert not has(a, later)
    start(b, c)
    agree([b, c]).order("CLUSTER", "MEET", a.host, PORT)
    recoverable([a, b, c], [], early, later, third)


def test_replica_is_told_to_copy_a_primary_with_an_old_directory(site):
    (a, b, _), early, later = _stopped_shard_with_old_directory(site)
    start(a, b)
    wait("the refusal", lambda: b.field("tanist_refusal") == "foreign")
    b.order("TANIST", "RESTORE", "FROM", a.host, PORT)
    wait("the copy", lambda: b.info()["master_link_status"] == "up")
    # The old map of the primary lacks its replica.
    b.order("CLUSTER", "MEET", a.host, PORT)
    recoverable([a, b], [], early, later)


def test_primary_restarts_with_an_append_only_file_that_was_turned_off(site):
    a, early = _founder(site)
    b, c = _add_replicas(site, a, quorum_commit=False)
    crash(c)
    a.order("CONFIG", "SET", "appendonly", "no")
    later = write(a, "later", [b])
    crash(a, b)
    start(a, c)
    assert not has(a, later)
    third = offer([a, c], "third")
    b.start()
    recoverable([a, b, c], [], early, later, third)

"""The members of a shard follow its running nodes, without `CLUSTER FORGET`."""

import time

import pytest

from tests.lab.faults import crash, start
from tests.lab.processes import run, wait
from tests.lab.site import await_cluster

from .checks import accepts, has, write
from .scenario import MARKS

pytestmark = MARKS

# The keys of these labels are in the first third of the slots.
FIRST, SECOND = "b", "f"


def _shard(site, value, timeout=1000):
    """Starts three shards of two nodes. Returns the directives, and three nodes of the first shard."""
    lines = (f"quorum-commit {value}", f"cluster-node-timeout {timeout}")
    cluster = site.cluster(*lines)
    owners = sorted(cluster[0].call("CLUSTER", "SLOTS"))[0][2:]
    nodes = [node for owner in owners for node in cluster if node.host == owner[0]]
    nodes.append(site.shard_replica(nodes[0], *lines))
    await_cluster([*cluster, nodes[-1]])
    _await_members(nodes, 3)
    return lines, nodes


def _primary(nodes):
    return wait("a primary", lambda: next((node for node in nodes if node.is_primary() and accepts(node.host, ["{b}"])), None))


def _await_members(nodes, count):
    def has_them():
        info = _primary(nodes).info()
        found = [info.get(f"tanist_quorum_{name}") for name in ("members", "in_sync", "witnesses")]
        return found == [str(count), str(count), "3" if count == 2 else "0"]

    wait(f"{count} members", has_them)


def _survives_crash(site, nodes, keys):
    primary = _primary(nodes)
    later = write(primary, SECOND)
    crash(primary)
    nodes.remove(primary)
    successor = _primary(nodes)
    assert has(successor, keys) and has(successor, later)
    site.findings.append("the last primary has all keys")


@pytest.mark.parametrize("value", ["yes", "auto"])
def test_nodes_are_replaced_twice_at_new_addresses(site, value):
    lines, nodes = _shard(site, value)
    keys = write(nodes[0], FIRST)
    for step in range(6):
        old = nodes.pop(0)
        crash(old) if step % 2 else old.shut_down()
        nodes.append(site.shard_replica(_primary(nodes), *lines))
        _await_members(nodes, 3)
    _survives_crash(site, nodes, keys)


def test_five_nodes_shrink_to_one(site):
    lines, nodes = _shard(site, "auto")
    keys = write(nodes[0], FIRST)
    nodes += [site.shard_replica(nodes[0], *lines) for _ in range(2)]
    _await_members(nodes, 5)
    for count in (3, 2):
        while len(nodes) > count:
            nodes.pop(0).shut_down()
        _await_members(nodes, count)
    _survives_crash(site, nodes, keys)
    _await_members(nodes, 1)


def test_cluster_without_its_replicas_returns_after_a_crash(site):
    cluster = site.cluster("quorum-commit auto", "cluster-node-timeout 1000", "appendfsync everysec")
    primaries = [node for node in cluster if node.is_primary()]
    for node in primaries:
        node.await_field("tanist_quorum_witnesses", 3)
    keys = write(_primary(primaries), FIRST)
    for node in cluster:
        if node not in primaries:
            node.shut_down("NOSAVE")
    for node in primaries:
        node.await_field("tanist_quorum_members", 1)
    time.sleep(2)
    crash(*primaries)
    start(*primaries)
    wait("all primaries", lambda: all(node.is_primary() for node in primaries))
    assert has(_primary(primaries), keys)
    site.findings.append("the primary has all keys")


def test_primaries_can_be_emptied_after_all_replicas_were_reset(site):
    cluster = site.cluster("quorum-commit auto", "cluster-node-timeout 1000")
    primaries = [node for node in cluster if node.is_primary()]
    for node in primaries:
        node.await_field("tanist_quorum_witnesses", 3)
    write(_primary(primaries), FIRST)
    assert [node.call("CLUSTER", "RESET") for node in cluster if node not in primaries] == ["OK"] * 3
    for node in primaries:
        node.insist("FLUSHALL")
        node.insist("CLUSTER", "RESET")
    site.findings.append("all nodes were reset")


def test_new_primary_gets_slots_before_its_replica(site):
    cluster = site.cluster("quorum-commit auto", with_redis_cli=True)
    cluster[0].await_field("tanist_quorum_in_sync", 2)
    keys = write(cluster[0], FIRST)
    [new] = site.cluster_nodes(1, "quorum-commit auto")
    run("redis-cli", "--cluster", "add-node", new, cluster[0])
    await_cluster([*cluster, new])
    slot = cluster[0].call("CLUSTER", "KEYSLOT", keys[0])
    new.call("CLUSTER", "MIGRATION", "IMPORT", slot, slot)
    wait("the move", lambda: has(new, keys))
    new.restart()
    wait("the keys", lambda: has(new, keys))
    site.findings.append("the new primary has all keys")


def test_spare_takes_over_on_request(site):
    lines, nodes = _shard(site, "yes")
    keys = write(nodes[0], FIRST)
    spare = site.shard_replica(nodes[0], *lines)
    assert nodes[0].field("tanist_quorum_members") == "3"
    spare.insist("CLUSTER", "FAILOVER")
    wait("the promotion of the spare", spare.is_primary)
    nodes.append(spare)
    _await_members(nodes, 3)
    _survives_crash(site, nodes, keys)


@pytest.mark.parametrize(("value", "spares"), [("yes", 1), ("auto", 0)])
def test_stopped_node_does_not_count_until_the_node_timeout(site, value, spares):
    lines, nodes = _shard(site, value, timeout=3_600_000)
    keys = write(nodes[0], FIRST)
    nodes += [site.shard_replica(nodes[0], *lines) for _ in range(spares)]
    nodes.pop().shut_down()
    _await_members(nodes, len(nodes))
    wait("the stored voters", lambda: all("excused" in (node.data / "nodes.conf").read_text() for node in nodes))
    _survives_crash(site, nodes, keys)


@pytest.mark.parametrize("size", [4, 6])
def test_members_are_removed_so_that_a_spare_remains(site, size):
    lines, nodes = _shard(site, "yes")
    keys = write(nodes[0], FIRST)
    for count in range(4, size + 1):
        nodes.append(site.shard_replica(nodes[0], *lines))
        _await_members(nodes, 5 if count > 4 else 3)
    *leaving, spare = nodes
    site.tanist("cluster", "remove", *leaving, "--cluster", spare, "--yes")
    assert has(_primary([spare]), keys)
    site.findings.append("the spare has all keys")

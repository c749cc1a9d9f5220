"""Sends a cluster the commands that the widely used charts and operators for Kubernetes send, while a client writes.

The sequences follow the descriptions of those projects; their programs do not run here.
"""

import contextlib
import itertools

import pytest

from tests.lab import TARGET
from tests.lab.members import Server
from tests.lab.processes import run, wait
from tests.lab.site import PASSWORD, PORT, await_cluster
from tests.lab.writes import Client, Writer

pytestmark = [
    pytest.mark.needs("redis-cli"),
    pytest.mark.site(lines=("cluster-node-timeout 5000",), password=PASSWORD, has_hosts=True, parent=TARGET),
]
SLOTS = 16384
# `redis-cli` moves one slot at a time. Its moves are limited to about this many, to keep the test short.
FEW = 40


@pytest.fixture
def new(site):
    return lambda *lines: site.cluster_nodes(1, *lines)[0]


@contextlib.contextmanager
def writing(nodes):
    """Writes to a list of nodes that changes during the block."""
    addresses = (nodes[turn % len(nodes)].address for turn in itertools.count())
    with Writer(Client(addresses, PASSWORD)).writing("the sequence"):
        yield
        await_cluster(nodes)


def cli(*words, status=0):
    return run("redis-cli", "--cluster", *words, "--cluster-yes", status=status, input="yes\n")


def add_node(node, nodes, *options):
    cli("add-node", node, nodes[0], *options)
    nodes.append(node)
    await_cluster(nodes)


def restart_at_new_addresses(nodes, edited):
    """Restarts all nodes. `edited` returns the nodes whose address the start script of a node replaces in its nodes.conf."""
    former = {node: node.host for node in nodes}
    for node in nodes:
        node.stop()
        node.host = next(node.site.hosts)
        node.configure()
    for node in nodes:
        file = node.directory / "nodes.conf"
        for other in edited(node):
            file.write_text(file.read_text().replace(f" {former[other]}:", f" {other.host}:"))
        node.start()


def test_bitnami(new):
    """The first pod creates the cluster at each start, and each start rewrites all addresses. A job adds nodes."""
    nodes = [new("appendonly yes") for _ in range(6)]
    cli("create", *nodes, "--cluster-replicas", 1)
    await_cluster(nodes)
    with writing(nodes):
        restart_at_new_addresses(nodes, lambda _: nodes)
        assert "is not empty" in cli("create", *nodes, "--cluster-replicas", 1, status=1)
        wait("all slots", lambda: "All 16384 slots covered" in cli("check", nodes[0], status=None))
        await_cluster(nodes)
        add_node(added := new("appendonly yes"), nodes)
        add_node(new("appendonly yes"), nodes, "--cluster-slave")
        assert nodes[-1].info()["master_host"] == added.host
        weight = f"{added.id}={3 * FEW / SLOTS}"
        cli("rebalance", nodes[0], "--cluster-use-empty-masters", "--cluster-weight", weight, "--cluster-threshold", 0.01)
        assert "All 16384 slots covered" in cli("fix", nodes[0])
    assert any(owner[2][2] == added.id for owner in added.call("CLUSTER", "SLOTS"))


def test_ot_container_kit(new):
    """Leaders and followers are two sets of pods. A start edits only the node's own address, and `MEET` repairs the others."""
    lines = ["appendonly yes", "cluster-require-full-coverage no"]
    nodes = [new(*lines) for _ in range(3)]

    def is_healthy():
        return cli("check", nodes[0], status=None).count("[OK]") == 3

    cli("create", *nodes)
    await_cluster(nodes)
    for leader in nodes[:3]:
        add_node(new(*lines), nodes, "--cluster-slave", "--cluster-master-id", leader.id)
    assert is_healthy()
    with writing(nodes):
        add_node(added := new(*lines), nodes)
        for source, target in ((nodes[0], added), (added, nodes[0])):
            cli("reshard", nodes[0], "--cluster-from", source.id, "--cluster-to", target.id, "--cluster-slots", FEW)
            await_cluster(nodes)
        cli("del-node", nodes[0], added.id)
        nodes.remove(added)
        await_cluster(nodes)
        assert nodes[3].call("CLUSTER", "FAILOVER") == "OK"
        wait("the switchover", nodes[3].is_primary)
        restart_at_new_addresses(nodes, lambda node: [node])
        for node in nodes[1:]:
            assert nodes[0].call("CLUSTER", "MEET", node.host, PORT) == "OK"
        await_cluster(nodes)
        assert is_healthy()
    # The last resort begins again with empty nodes.
    for node in sorted(nodes, key=Server.is_primary):
        if node.call("CLUSTER", "RESET") != "OK":
            node.insist("FLUSHALL")
            node.insist("CLUSTER", "RESET")
    del nodes[3:]
    cli("create", *nodes)
    await_cluster(nodes)
    assert is_healthy()


def test_valkey_operator(new):
    """It sends single commands, moves slots only with MIGRATESLOTS, and restricts the user of the replicas."""
    replicas = "on >copy -@all +psync +replconf +ping +select +@write +cluster|syncslots ~*"
    lines = ["cluster-node-timeout 2000", "cluster-allow-replica-migration no", "shutdown-on-sigterm failover"]
    lines += [f"user copier {replicas}", "masteruser copier", "masterauth copy", "appendonly yes"]
    nodes = []

    def join(node):
        if nodes:
            assert [node.call("CLUSTER", "MEET", nodes[0].host, PORT), nodes[0].call("CLUSTER", "MEET", node.host, PORT)] == ["OK"] * 2
        nodes.append(node)
        return node

    def add_shard(epoch):
        primary, replica = new(*lines), new(*lines)
        assert primary.call("CLUSTER", "SET-CONFIG-EPOCH", epoch) == "OK"
        join(primary)
        join(replica).insist("CLUSTER", "REPLICATE", primary.id)
        wait("one shard", lambda: replica.call("CLUSTER", "MYSHARDID") == primary.call("CLUSTER", "MYSHARDID"))
        return primary

    def move(source, target, first):
        source.insist("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", first, first + 399, "NODE", target.id)
        wait("the move", lambda: "success" in source.call("CLUSTER", "GETSLOTMIGRATIONS")[0])
        await_cluster(nodes)

    def forget(gone):
        for node, _ in gone:
            nodes.remove(node)
        for _, name in gone:
            replies = {other.call("CLUSTER", "FORGET", name) for other in nodes}
            assert replies <= {"OK", "-ERR Can't forget my master!"}, replies

    for shard in range(3):
        add_shard(shard + 1).insist("CLUSTER", "ADDSLOTSRANGE", SLOTS * shard // 3, SLOTS * (shard + 1) // 3 - 1)
    await_cluster(nodes)
    with writing(nodes):
        added = add_shard(4)
        await_cluster(nodes)
        for source, target, first in ((nodes[0], added, 0), (nodes[0], added, 400), (added, nodes[2], 0), (added, nodes[2], 400)):
            move(source, target, first)
        gone = [(node, node.id) for node in reversed(nodes[6:])]
        for node, _ in gone:
            node.stop()
        forget(gone)
        await_cluster(nodes)
        nodes[0].stop()
        assert nodes[1].is_primary()
        nodes[0].start()
        await_cluster(nodes)
        assert nodes[0].call("CLUSTER", "FAILOVER") == "OK"
        wait("the switchover", nodes[0].is_primary)
    # Most primaries are lost with their pods.
    gone = [(node, node.id) for node in (nodes[0], nodes[2])]
    keys, heirs = [node.call("DBSIZE") for node, _ in gone], [nodes[1], nodes[3]]
    assert [node.call("WAIT", 1, 60000) for node, _ in gone] == ["1", "1"]
    for node, _ in gone:
        node.kill()
    for heir in heirs:
        heir.call("CLUSTER", "FAILOVER", "TAKEOVER")
        wait("the takeover", heir.is_primary)
    forget(gone)
    for heir in heirs:
        join(new(*lines)).insist("CLUSTER", "REPLICATE", heir.id)
    await_cluster(nodes)
    assert [node.call("DBSIZE") for node in nodes[-2:]] == keys

"""A group and a cluster with quorum commit, which offer the same operations to `upgrade.py`.

Both have `nodes`, and `hosts`: the lists of members that one installation of the package restarts, in that order.
"""

import os

import contents
from lab import cluster
from lab.cluster import TIMEOUT, run
from lab.group import Group
from lab.processes import wait
from lab.resp import info_fields
from writers import SentinelClient

SETTINGS = ("appendonly yes", "replicate-users yes", "list-compress-depth 1", "enable-debug-command yes")


def installed(member):
    """Returns the program with which a member starts."""
    return member.command[0]


def replication(node):
    return info_fields(node.call("INFO", "replication"))


def is_primary(node):
    info = replication(node)
    return info.get("role") == "master" and info.get("tanist_role") != "idle"


def primary_of(nodes):
    [primary] = filter(is_primary, nodes)
    return primary


class GroupDeployment:
    """Three hosts with a sentinel each. The first `size` of them also have a node."""

    def __init__(self, machine, program, size):
        self.nodes, self.sentinels = Group(machine, program).start(size, 3, *SETTINGS, quorum_commit=True)
        self.hosts = [[sentinel, *self.nodes[index : index + 1]] for index, sentinel in enumerate(self.sentinels)]
        for node in self.nodes:
            assert node.call("CONFIG", "REWRITE") == "OK"

    def shards(self):
        """Returns the lists of nodes that have the same data."""
        return [self.nodes]

    def new_client(self):
        return SentinelClient(self.sentinels)

    def fill(self):
        contents.fill_group(primary_of(self.nodes).connect(TIMEOUT))

    def check_contents(self):
        contents.check_group(primary_of(self.nodes).connect(TIMEOUT))

    def start(self, member):
        member.start()
        member.await_start()

    def step_down(self, host):
        for node in host[1:]:
            self.run_on(host, "step-down", "--port", node.port, "--timeout", TIMEOUT)
            assert not is_primary(node), "the node is still the primary after step-down"

    def promote(self, node):
        host = self.hosts[self.nodes.index(node)]
        self.run_on(host, "failover", "--sentinel", self.address(host[0]), "--to", self.address(node), "--timeout", TIMEOUT)

    def prefer(self, successor):
        """Gives one node the best priority. Another one is still elected if only it has every acknowledged write."""
        for node in self.nodes:
            assert node.call("CONFIG", "SET", "replica-priority", 1 if node is successor else 100) == "OK"

    def await_health(self, host):
        self.run_on(host, "status", "--sentinel", self.address(host[0]), "--wait", TIMEOUT)

    def run_on(self, host, *words):
        """Runs the `tanist` of a host. The group has no password."""
        environment = {**os.environ, "TANIST_SENTINELS": self.address(host[0])}
        environment.pop("REDISCLI_AUTH", None)
        run(installed(host[0]), *words, env=environment)

    @staticmethod
    def address(member):
        return f"127.0.0.1:{member.port}"


class ClusterDeployment:
    """Three shards of two nodes, each node on a host of its own."""

    def __init__(self, machine, program):
        self.nodes = [cluster.Node(machine, [program, "server"], *SETTINGS, "quorum-commit yes", "io-threads 1") for _ in range(6)]
        self.hosts = [[node] for node in self.nodes]
        run(program, "cluster", "create", *self.nodes, "--yes")

    def shards(self):
        """Returns the lists of nodes that have the same data."""
        shards = {}
        for node in self.nodes:
            shards.setdefault(node.call("CLUSTER", "MYSHARDID"), []).append(node)
        return list(shards.values())

    def new_client(self):
        return cluster.Client(self.nodes)

    def fill(self):
        contents.fill_cluster(cluster.connect(node.host) for node in self.nodes)

    def check_contents(self):
        contents.check_cluster(cluster.connect(node.host) for node in self.nodes)

    def start(self, member):
        member.start()

    def step_down(self, host):
        """Does nothing, because the primary of a shard hands over when it is stopped."""

    def promote(self, node):
        def is_promoted():
            # The node ends its attempts after a few seconds, which a busy machine can exceed.
            node.call("CLUSTER", "FAILOVER")
            return is_primary(node)

        wait(f"the promotion of {node}", is_promoted, TIMEOUT, interval=1)

    def await_health(self, host):
        run(installed(host[0]), "status", "--cluster", host[0], "--wait", TIMEOUT)

"""A group or a cluster on three hosts, with quorum commit and the shipped timeouts, and its faults."""

import os
import resource
import signal
import time

from checks import TIMEOUT, agree, until
from lab import ROOT
from lab.cluster import HOSTS, PORT, run
from lab.processes import wait
from lab.resp import Link
from servers import (
    Server,
    Site,
    await_discovery,
    begin_quorum_commit,
    cut,
    heal,
    replica_of,
)

# The hash tag of all keys. In a cluster, the faults affect the primary of its slot.
TAG = "{test}"
CLIENT_HOST, PROXY_PORT = "127.0.0.1", 6380
MINORITY_SECONDS = 4
# On the last one, the proxy takes the place of the sentinels in the settings of the application.
GROUP_PATHS = ("sentinel", "proxy", "proxy-sentinel")
FAILOVERS = ("crash", "switchover", "freeze", "freeze-host", "lost", "cut")
FAULTS = (*FAILOVERS, "minority", "rolling", "disk")
MIXED = "mixed"


def accepts_write(host, port):
    try:
        link = Link(port, timeout=1, host=host)
        with link.sock:
            return link.call("SET", TAG, 1) == b"OK"
    except (OSError, EOFError):
        return False


def await_primary(nodes):
    """Waits until one of the nodes accepts a write. Returns that node."""
    found = []

    def find():
        found.extend(node for node in nodes if accepts_write(node.host, node.port))
        return found

    wait("a primary that accepts writes", find, TIMEOUT, 0.05)
    return found[0]


def send(number, servers):
    for server in servers:
        server.process.send_signal(number)


class Deployment:
    """After `start`, the primary is on the first of `hosts`, which is the worst order for a client."""

    def __init__(self, machine, program):
        self.site = Site(machine, program, set_aside="yes")
        self.hosts = [next(HOSTS) for _ in range(3)]
        self.nodes = []

    def add_node(self, host, *lines, port=PORT):
        common = ("dir data", 'save ""', "repl-diskless-sync-delay 0", "io-threads 1")
        node = Server(self.site, [self.site.program, "server"], (*common, *lines), host, port)
        # Earlier builds lack this directive.
        if node.call("CONFIG", "GET", "quorum-commit-wait"):
            node.order("CONFIG", "SET", "quorum-commit-wait", 2000)
        self.nodes.append(node)
        return node

    def cause(self, fault, primary):
        """Begins a fault."""
        on_host = [server for server in self.site.servers if server.host == primary.host]
        other_hosts = [host for host in self.hosts if host != primary.host]
        match fault:
            case "crash":
                primary.kill()
            case "switchover":
                self.switch_over(primary)
            case "freeze":
                send(signal.SIGSTOP, [primary])
            case "freeze-host":
                send(signal.SIGSTOP, on_host)
            case "lost":
                cut([primary], [*other_hosts, CLIENT_HOST])
                send(signal.SIGSTOP, on_host)
            case "cut":
                cut([primary], other_hosts)
            case "minority":
                send(signal.SIGSTOP, [node for node in self.nodes if node not in on_host])
            case "disk":
                resource.prlimit(primary.process.pid, resource.RLIMIT_FSIZE, (1, 1))
                primary.call("CONFIG", "SET", "save", "1 1")
            case "rolling":
                for node in self.nodes:
                    node.process.terminate()
                    node.process.wait(TIMEOUT)
                    node.start()
                    until(f"the sync of {node}", lambda node=node: node.info().get("master_link_status") == "up")
                    time.sleep(1)

    def outlast(self, fault, primary):
        """Waits until writes are possible again. Returns the nodes that can be the primary from now on."""
        candidates = [node for node in self.nodes if node.host != primary.host or fault == "rolling"]
        if fault == "minority":
            time.sleep(MINORITY_SECONDS)
            send(signal.SIGCONT, candidates)
            candidates = self.nodes
        await_primary(candidates)
        return self.nodes if fault == "switchover" else candidates


class Group(Deployment):
    paths, faults = GROUP_PATHS, (*FAULTS, MIXED)

    def start(self):
        primary = self.add_node(self.hosts[0])
        for host in self.hosts[1:]:
            self.add_node(host, replica_of(primary))
        agree(self.nodes)
        begin_quorum_commit(self.nodes)
        shipped = (ROOT / "deploy/sentinel.conf").read_text().replace("127.0.0.1", primary.host)
        lines = [line for line in shipped.splitlines() if line.startswith("sentinel ")]
        self.sentinels = [Server(self.site, [self.site.program, "sentinel"], lines, host, 26379) for host in self.hosts]
        await_discovery(self.nodes, self.sentinels)
        machine, proxy = self.site.machine, [self.site.program, "proxy", "--bind", CLIENT_HOST, "--port", PROXY_PORT]
        proxy += ["--sentinel-port", 26379]
        machine.start(machine.directory / "proxy", proxy, {**os.environ, "TANIST_SENTINELS": " ".join(self.hosts)})
        until("the proxy", lambda: accepts_write(CLIENT_HOST, PROXY_PORT))

    def switch_over(self, primary):
        until("the switchover", lambda: self.sentinels[1].call("SENTINEL", "FAILOVER", "mymaster", "COORDINATED") == "OK")

    def repair(self, fault, former):
        """Ends one of the `FAILOVERS`, and waits until the group can survive the next one."""
        if fault in ("lost", "cut"):
            heal()
        if fault == "crash":
            former.start()
        send(signal.SIGCONT, self.site.servers)
        until(f"the sync of {former}", lambda: former.info().get("master_link_status") == "up")
        run(self.site.program, "status", "--sentinel", self.sentinels[0], "--wait", TIMEOUT)


class Cluster(Deployment):
    """Three shards of two nodes."""

    paths, faults = ("cluster",), set(FAULTS) - {"rolling", "disk"}

    def start(self):
        lines = ("cluster-enabled yes", "cluster-node-timeout 5000", "cluster-silent-after 300", "quorum-commit yes")
        for port in (PORT, PORT + 1):
            for host in self.hosts:
                self.add_node(host, *lines, port=port)
        run(self.site.program, "cluster", "create", "--yes", *self.nodes)
        complete = {"role": "master", "tanist_quorum_in_sync": "2"}.items()
        until("three complete shards", lambda: sum(complete <= node.info().items() for node in self.nodes) == 3)
        primary = await_primary(self.nodes)
        until("the witnesses", lambda: primary.info().get("tanist_quorum_witnesses_connected") == "3")
        self.hosts.sort(key=lambda host: host != primary.host)

    def switch_over(self, primary):
        address = {"master_host": primary.host, "master_port": str(primary.port)}.items()
        [replica] = [node for node in self.nodes if address <= node.info().items()]
        replica.order("CLUSTER", "FAILOVER")


DEPLOYMENTS = {"group": Group, "cluster": Cluster}

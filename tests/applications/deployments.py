"""A group or a cluster on three hosts, with quorum commit and the shipped timeouts, and its faults.

    crash        the primary is killed
    switchover   SENTINEL FAILOVER ... COORDINATED, or CLUSTER FAILOVER
    freeze       the primary gets SIGSTOP
    freeze-host  all processes on its host do
    lost         the packets of that host are dropped too
    cut          that host reaches the clients, but not the other hosts
    minority     the nodes on the other hosts are frozen for 4 s
    rolling      each node of a group gets SIGTERM and is started again, as in an upgrade
    disk         the primary of a group can write no file, and its next snapshot fails
    mixed        a random series of the first six faults in one group, or of those and the next two in one cluster
    move         the slot of the keys moves to another shard
    reshape      a shard is added and gets that slot, or the added one is removed
"""

import resource
import signal
import time

from tests.lab.faults import cut, heal, send
from tests.lab.processes import TIMEOUT, wait
from tests.lab.resp import Link
from tests.lab.site import PORT, SENTINEL_PORT

# The hash tag of all keys. In a cluster, the faults affect the primary of its slot.
TAG, SLOT = "{test}", 6918
CLIENT_HOST, PROXY_PORT = "127.0.0.1", 6380
MINORITY_SECONDS = 4
# On the last one, the proxy takes the place of the sentinels in the settings of the application.
GROUP_PATHS = ("sentinel", "proxy", "proxy-sentinel")
# On the second one, cluster libraries use the proxy.
PROXIED_CLUSTER_PATHS = ("proxy-shards", "proxy-cluster")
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
    return wait("a primary that accepts writes", lambda: next((node for node in nodes if accepts_write(*node.address)), None), interval=0.05)


class Deployment:
    """The primary is on the first of `hosts`, which is the worst order for a client."""

    def __init__(self, site):
        self.site, self.hosts = site, [next(site.hosts) for _ in range(3)]
        self.start()

    def cause(self, fault, primary):
        """Begins a fault."""
        on_host = [server for server in self.site.members if server.host == primary.host]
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
                    node.stop()
                    node.start()
                    node.await_field("master_link_status", "up")
                    time.sleep(1)

    def end(self, fault, former):
        if fault in ("lost", "cut"):
            heal()
        if fault == "crash":
            former.start()
        send(signal.SIGCONT, self.site.members)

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
    paths, faults, series = GROUP_PATHS, FAULTS, FAILOVERS

    def start(self):
        self.nodes, self.sentinels = self.site.group(quorum_commit=True, hosts=self.hosts)
        self.site.proxy(self.sentinels, "--sentinel-port", SENTINEL_PORT, port=PROXY_PORT)
        wait("the proxy", lambda: accepts_write(CLIENT_HOST, PROXY_PORT))

    def switch_over(self, primary):
        self.sentinels[1].insist("SENTINEL", "FAILOVER", "mymaster", "COORDINATED")

    def repair(self, fault, former):
        """Ends one of the `FAILOVERS`, and waits until the group can survive the next one."""
        self.end(fault, former)
        former.await_field("master_link_status", "up")
        self.site.tanist("status", "--sentinel", self.sentinels[0], "--wait", TIMEOUT)


class Cluster(Deployment):
    """Three shards of two nodes."""

    paths, faults = ("cluster",), (*FAILOVERS, "minority")
    lines = ("cluster-node-timeout 5000", "cluster-silent-after 300", "quorum-commit yes")

    def start(self):
        self.nodes = self.site.cluster(*self.lines, hosts=self.hosts * 2, ports=[PORT] * 3 + [PORT + 1] * 3)
        complete = {"role": "master", "tanist_quorum_in_sync": "2"}.items()
        wait("three complete shards", lambda: sum(complete <= node.info().items() for node in self.nodes) == 3)
        primary = await_primary(self.nodes)
        primary.await_field("tanist_quorum_witnesses_connected", 3)
        self.hosts.sort(key=lambda host: host != primary.host)

    def switch_over(self, primary):
        address = {"master_host": primary.host, "master_port": str(primary.port)}.items()
        [replica] = [node for node in self.nodes if address <= node.info().items()]
        replica.order("CLUSTER", "FAILOVER")


class ProxiedCluster(Cluster):
    """The same with a proxy."""

    paths, series = PROXIED_CLUSTER_PATHS, (*FAILOVERS, "move", "move") * 3 + ("reshape",)

    def start(self):
        super().start()
        self.spare = self.site.cluster_nodes(2, *self.lines, hosts=self.hosts[:2], ports=[PORT + 2] * 2)
        self.site.proxy(self.nodes[:3], kind="cluster", port=PROXY_PORT)

    def change(self, *words):
        self.site.tanist("cluster", *words, "--yes")

    def cause(self, fault, primary):
        if fault == "move":
            shard = primary.call("CLUSTER", "MYSHARDID")
            self.change("move", SLOT, "--to", next(node for node in self.nodes if node.call("CLUSTER", "MYSHARDID") != shard))
        elif fault == "reshape" and self.spare:
            self.change("add", *self.spare, "--cluster", primary)
            self.change("move", SLOT, "--to", self.spare[0])
            self.nodes, self.spare = self.nodes + self.spare, []
        elif fault == "reshape":
            self.nodes, self.spare = self.nodes[:-2], self.nodes[-2:]
            self.change("remove", *self.spare, "--cluster", self.nodes[0])
        else:
            super().cause(fault, primary)

    def outlast(self, fault, primary):
        return super().outlast(fault, primary) if fault in FAILOVERS else self.nodes

    def repair(self, fault, former):
        self.end(fault, former)
        self.site.tanist("status", "--cluster", ",".join(map(str, self.nodes)), "--wait", TIMEOUT)

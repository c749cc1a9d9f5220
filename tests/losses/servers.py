"""The servers of a scenario, and what can happen to their disks and their network.

Each server has a loopback address of its own, so that it can be cut off, and another one can take its address.
"""

import os
import pathlib
import shutil
import tempfile

from checks import TIMEOUT, agree, until, write
from lab.cluster import HOSTS, PORT, run
from lab.processes import Member
from lab.resp import Link, info_fields

NODE = ("dir data", 'save ""', "appendonly yes", "appendfsync always", "repl-diskless-sync-delay 0", "io-threads 1")
SNAPSHOTS = ("appendonly no", "save 3600 1")


class Server(Member):
    """A node or a sentinel. The files of a node are in `data`."""

    def __init__(self, site, command, lines, host=None, port=PORT):
        self.site, self.host = site, host or next(HOSTS)
        own = (f"bind {self.host}", f"bind-source-addr {self.host}", "protected-mode no")
        self.lines = (f"port {port}", *own, *lines)
        super().__init__(site.machine, command, *own, *lines, port=port)
        site.servers.append(self)

    def __str__(self):
        return f"{self.host}:{self.port}"

    @property
    def data(self):
        return self.directory / "data"

    @property
    def config(self):
        return self.directory / "member.conf"

    def start(self):
        self.data.mkdir(exist_ok=True)
        super().start()
        # A node that serves no data may refuse `PING`.
        until(f"the start of {self}", lambda: not self.is_running() or self.info())
        until(f"{self} to load its files", lambda: self.info().get("loading") != "1")
        assert self.is_running(), f"{self} has ended: {self.log()[-1000:]}"

    def stop(self):
        self.order("SHUTDOWN", "NOW", reply="")
        self.process.wait(TIMEOUT)

    def connect(self, timeout=20):
        return Link(self.port, timeout, host=self.host)

    def info(self):
        return info_fields(self.call("INFO"))

    def order(self, *words, reply="OK"):
        """Sends a command that must be accepted."""
        result = self.call(*words)
        assert result == reply, f"{self} replies to {words}: {result}"

    def configure(self, *lines):
        """Generates the configuration file again, with these further lines. A sentinel thereby loses its state."""
        self.config.write_text("".join(f"{line}\n" for line in (*self.lines, *lines)))

    def wipe(self, *lines):
        """Ends the server, and leaves it as a new installation with these further lines."""
        self.kill()
        shutil.rmtree(self.data)
        self.data.mkdir()
        self.configure(*lines)

    def rewrite(self):
        until(f"a rewrite on {self}", lambda: "started" in self.call("BGREWRITEAOF"))
        until("the end of the rewrite", lambda: self.info()["aof_rewrite_in_progress"] == "0")

    def backup(self):
        """Saves a snapshot. Returns the path of a copy."""
        until(f"a snapshot of {self}", lambda: self.call("SAVE") == "OK")
        return shutil.copy(self.data / "dump.rdb", tempfile.mkdtemp(dir=self.machine.directory))

    def restore(self, backup, *options, status=0):
        """Stops the node, and runs `tanist restore`. Returns its output."""
        if self.is_running():
            self.stop()
        command = (self.site.program, "restore", backup, "--config", self.config, *options)
        return run(*command, status=status, cwd=self.directory, input="")


class DiskImage:
    """The files of a quiet node. Hard links preserve their creation times, as a snapshot of a disk does."""

    def __init__(self, node):
        self.node, self.links = node, pathlib.Path(tempfile.mkdtemp(dir=node.machine.directory))
        until(f"an image of {node}", self.take)

    def take(self):
        """Returns whether the files have remained unchanged while they were linked."""
        try:
            shutil.rmtree(self.links)
            self.contents = self.read()
            shutil.copytree(self.node.data, self.links, copy_function=os.link)
            return self.contents == self.read()
        except (FileNotFoundError, shutil.Error):
            self.links.mkdir(exist_ok=True)
            return False

    def read(self):
        return {path: path.read_bytes() for path in (self.node.config, *self.node.data.rglob("*")) if path.is_file()}

    def put_back(self):
        self.node.wipe()
        shutil.copytree(self.links, self.node.data, copy_function=os.link, dirs_exist_ok=True)
        for path, content in self.contents.items():
            path.write_bytes(content)


class Site:
    """All servers of a scenario. `findings` says where the checks have found the keys."""

    def __init__(self, machine, program, set_aside):
        self.machine, self.program, self.set_aside = machine, program, set_aside
        self.servers, self.findings = [], []

    def node(self, *lines, host=None):
        return Server(self, [self.program, "server"], (*NODE, f"set-aside {self.set_aside}", *lines), host)

    def redis(self, *lines, host=None):
        return Server(self, ["redis-server"], (*NODE, *SNAPSHOTS, *lines), host)

    def sentinels(self, nodes, quorum=2, command=None):
        """Starts three sentinels for the first node, and waits until they have found the whole group. Returns them."""
        lines = (
            f"sentinel monitor mymaster {nodes[0].host} {PORT} {quorum}",
            "sentinel down-after-milliseconds mymaster 3000",
            "sentinel failover-timeout mymaster 5000",
        )
        sentinels = [Server(self, command or [self.program, "sentinel"], lines, port=26379) for _ in range(3)]
        await_discovery(nodes, sentinels)
        if not command and all("tanist_version" in node.info() for node in nodes):
            until("a sealed group id", lambda: all(node.info().get("tanist_group_sealed") != "0" for node in nodes))
            group_id = nodes[0].info().get("tanist_group_id", "")
            until("the stored group id", lambda: all(group_id in sentinel.config.read_text() for sentinel in sentinels))
        return sentinels

    def nodes(self, *lines, size=3, quorum_commit=False, primary=None):
        """Starts a primary, unless one is given, and its replicas. Returns all of them, the primary first."""
        primary = primary or self.node(*lines)
        nodes = [primary, *(self.node(*lines, replica_of(primary)) for _ in range(size - 1))]
        agree(nodes)
        if quorum_commit:
            begin_quorum_commit(nodes)
        return nodes

    def group(self, *lines, label="early", **options):
        """Starts `nodes` and their sentinels. Returns both, and keys that all nodes have."""
        nodes = self.nodes(*lines, **options)
        sentinels = self.sentinels(nodes)
        return nodes, sentinels, write(nodes[0], label, nodes)


def await_discovery(nodes, sentinels):
    def has_stored_all(sentinel):
        text = sentinel.config.read_text()
        return all(f" {other.host} {other.port}" in text for other in (*nodes, *sentinels) if other is not sentinel)

    until("the sentinels to find the group", lambda: all(map(has_stored_all, sentinels)))


def begin_quorum_commit(nodes):
    nodes[0].order("CONFIG", "SET", "quorum-commit", "yes")
    until("all members", lambda: all(node.info().get("tanist_quorum_members") == str(len(nodes)) for node in nodes))


def replica_of(primary):
    return f"replicaof {primary.host} {PORT}"


def known_replica(node):
    return f"sentinel known-replica mymaster {node.host} {PORT}"


def known_sentinels(sentinel):
    """Returns the lines of a sentinel's file that list the sentinels."""
    return [line for line in sentinel.config.read_text().splitlines() if "known-sentinel" in line or " myid " in line]


def start(*servers):
    for server in servers:
        server.start()


def crash(*servers):
    """Ends the servers in this order, too quickly for a failover."""
    for server in servers:
        server.process.kill()
    for server in servers:
        server.process.wait()


def cut(side, other, port=None):
    """Drops the packets between two lists of servers or addresses, or only those to a port. The test still reaches both."""
    drop = f"tcp dport {port} drop" if port else "drop"
    one, two = (", ".join(getattr(server, "host", server) for server in servers) for servers in (side, other))
    rules = f"ip saddr {{ {one} }} ip daddr {{ {two} }} {drop}\nip saddr {{ {two} }} ip daddr {{ {one} }} {drop}"
    run("nft", "-f", "-", input=f"table ip cut {{\nchain input {{\ntype filter hook input priority 0\n{rules}\n}}\n}}\n")


def heal():
    run("nft", "delete", "table", "ip", "cut")

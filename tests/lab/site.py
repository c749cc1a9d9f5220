"""Builds the groups and clusters of a test."""

import contextlib
import json
import os
import pathlib
import random
import re
import shutil
import socket
import tempfile

from .members import Member, Server
from .processes import TIMEOUT, output, run, start, wait

PORT, SENTINEL_PORT = 6379, 26379
PASSWORD = "secret"


class Site(contextlib.ExitStack):
    """A temporary directory, and the processes that were started in it. Both end with the `with` block.

    `program` is `tanist`. The attributes below are the settings, which a test changes with the mark `site`.
    """

    # The directives of each node.
    lines = ('save ""', "io-threads 1")
    # The name of each group, and the settings of its sentinels.
    name, timeouts = "mymaster", {"down-after-milliseconds": 3000}
    # The password of all servers, which the test's programs find in their environment.
    password = ""
    # Each server has a loopback address of its own and the default port, so that it can be cut off or replaced by another
    # one. Otherwise it has a free port of 127.0.0.1.
    has_hosts = False
    has_metrics = False
    # Where the directory is created.
    parent = None

    def __init__(self, program, **settings):
        super().__init__()
        assert all(hasattr(self, name) for name in settings), settings
        vars(self).update(settings)
        self.program, self.members, self.processes = program, [], []
        self.hosts = map("127.0.1.{}".format, range(1, 255))
        # Below the ports of outgoing connections, so that none is taken before its server starts.
        self.ports = iter(range(random.randrange(10000, 16000), 17000))
        if self.parent:
            os.makedirs(self.parent, exist_ok=True)
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="tanist-lab-", dir=self.parent)).resolve()
        self.callback(self.remove)
        os.environ.pop("REDISCLI_AUTH", None)
        if self.password:
            os.environ["REDISCLI_AUTH"] = self.password

    def verify(self):
        """Runs after a test has passed."""
        for member in self.members:
            before, panic, after = member.log().partition("panicked")
            assert not panic, f"{member}: {before[-300:]}{panic}{after[:1500]}"

    def remove(self):
        self.kill_all()
        # The files of a mounted directory may be those of the machine.
        while mounts := self.mounts():
            run("umount", "--lazy", mounts[-1])
        shutil.rmtree(self.directory)

    def kill_all(self):
        for process in self.processes:
            process.kill()
        for process in self.processes:
            process.wait()

    def mounts(self):
        lines = pathlib.Path("/proc/self/mountinfo").read_text().splitlines()
        paths = (re.sub(r"\\([0-7]{3})", lambda code: chr(int(code[1], 8)), line.split()[4]) for line in lines)
        return [path for path in paths if path.startswith(f"{self.directory}/")]

    def log_tails(self):
        logs = (log for pattern in ("*/log", "*/*/log", "*/*/*.log") for log in sorted(self.directory.glob(pattern)))
        tails = {log: log.read_text(errors="replace").splitlines()[-15:] for log in logs if log.is_file()}
        return "\n".join(line for log, lines in tails.items() for line in [f"--- {log.relative_to(self.directory)}", *lines])

    def free_port(self):
        for port in self.ports:
            with socket.socket() as trial, contextlib.suppress(OSError):
                trial.bind(("127.0.0.1", port))
                return port
        raise OSError("no port is free")

    def start(self, directory, command, **options):
        """Starts a program in a directory, where its output is the file `log`. Returns the process."""
        directory = self.directory / directory
        directory.mkdir(exist_ok=True)
        self.processes.append(start(command, directory / "log", cwd=directory, **options))
        return self.processes[-1]

    # Single members.

    def server(self, command, lines, default_port, host=None, port=None, snapshot=None, may_fail=False):
        """Starts a node or a sentinel, with a copy of the file `snapshot` if there is one."""
        host = host or (next(self.hosts) if self.has_hosts else "127.0.0.1")
        port = port or (default_port if self.has_hosts else self.free_port())
        login = [f"requirepass {self.password}"] if self.password else ["protected-mode no"] * self.has_hosts
        server = Server(self, command, (*login, *lines), host, port, self.free_port() if self.has_metrics else None)
        if snapshot:
            shutil.copyfile(snapshot, server.data / "dump.rdb")
        server.start(may_fail=may_fail)
        return server

    def node(self, *lines, command=None, **options):
        login = [f"masterauth {self.password}"] * bool(self.password)
        lines = ("repl-diskless-sync-delay 0", *login, *self.lines, *lines)
        return self.server(command or [self.program, "server"], lines, PORT, **options)

    def replica(self, primary, *lines, **options):
        """Starts a node, and waits until it has copied the primary."""
        node = self.node(*lines, replica_of(primary), **options)
        node.await_field("master_link_status", "up")
        return node

    def sentinel(self, primary, *lines, quorum=2, command=None, **options):
        settings = self.timeouts | ({"auth-pass": self.password} if self.password else {})
        own = [f"sentinel monitor {self.name} {primary.host} {primary.port} {quorum}"]
        own += [f"sentinel {setting} {self.name} {value}" for setting, value in settings.items()]
        return self.server(command or [self.program, "sentinel"], (*own, *lines), SENTINEL_PORT, **options)

    def proxy(self, members, *options, kind="sentinel", program=None, port=None, is_served=True):
        """Starts a proxy for these sentinels, or nodes of the `kind` "cluster", and waits until it has found the primaries."""
        port, metrics_port = port or self.free_port(), self.free_port()
        command = [program or self.program, "proxy", "--bind=127.0.0.1", f"--port={port}", f"--metrics-port={metrics_port}"]
        proxy = Member(self, [*command, f"--{kind}={','.join(map(str, members))}", *options], port=port, metrics_port=metrics_port)
        proxy.start()
        wait("the proxy", lambda: proxy.metric("tanist_proxy_primary_known") == is_served)
        return proxy

    def backup(self, archive, *options):
        """Starts `tanist backup --follow`."""
        port = self.free_port()
        command = [self.program, "backup", "--follow", "--to", archive, f"--listen=127.0.0.1:{port}", *options]
        backup = Member(self, command, metrics_port=port)
        backup.start()
        return backup

    # Groups and clusters. Their members are on the given `hosts` or `ports` in turn, or else on new ones.

    def nodes(self, *lines, size=3, quorum_commit=False, primary=None, command=None, **places):
        """Starts a primary, unless one is given, and its replicas. Returns all of them, the primary first."""
        nodes = [primary or self.node(*lines, command=command, **place(0, **places))]
        nodes += [self.node(*lines, replica_of(nodes[0]), command=command, **place(index, **places)) for index in range(1, size)]
        agree(nodes)
        if quorum_commit:
            begin_quorum_commit(nodes)
        return nodes

    def sentinels(self, nodes, count=3, quorum=None, command=None, **places):
        """Starts sentinels for the first node, and waits until they have found the whole group. Returns them."""
        options = {"quorum": quorum or count // 2 + 1, "command": command}
        sentinels = [self.sentinel(nodes[0], **options, **place(index, **places)) for index in range(count)]
        await_discovery(nodes, sentinels)
        return sentinels

    def group(self, *lines, sentinels=3, **options):
        """Starts `nodes` and their sentinels. Returns both lists."""
        nodes = self.nodes(*lines, **options)
        return nodes, self.sentinels(nodes, sentinels, hosts=options.get("hosts"))

    def cluster_nodes(self, count, *lines, command=None, **places):
        """Starts nodes that are ready to form a cluster."""
        return [self.node("cluster-enabled yes", *lines, command=command, **place(index, **places)) for index in range(count)]

    def cluster(self, *lines, shards=3, replicas=1, with_redis_cli=False, **options):
        """Starts a cluster, and waits until its nodes agree. Returns them."""
        return self.form_cluster(self.cluster_nodes(shards * (replicas + 1), *lines, **options), replicas, with_redis_cli)

    def form_cluster(self, nodes, replicas, with_redis_cli=False):
        if with_redis_cli:
            run("redis-cli", "--cluster", "create", *nodes, "--cluster-replicas", replicas, "--cluster-yes")
        else:
            self.tanist("cluster", "create", *nodes, "--replicas", replicas, "--yes")
        await_cluster(nodes)
        return nodes

    def shard_replica(self, primary, *lines):
        """Adds a new node to the shard of this primary, with the commands of Redis."""
        [node] = self.cluster_nodes(1, *lines)
        node.order("CLUSTER", "MEET", *primary.address)
        node.insist("CLUSTER", "REPLICATE", primary.id)
        node.await_field("master_link_status", "up")
        return node

    # The command line.

    def tanist(self, *words, status=0, **environment):
        """Runs `tanist` in the directory, with these further variables. Returns its output."""
        return run(self.program, *words, status=status, cwd=self.directory, env=os.environ | environment)

    def report(self, *words):
        """Runs a subcommand with `--json`. Returns its report, whatever the exit status is; `None` if it prints none."""
        return json.loads(output(self.program, *words, "--json", status=None, cwd=self.directory) or "null")

    def up(self, name, *options):
        """Lets `tanist up` start a group or a cluster in the directory `name`. Returns the path of that directory."""
        self.callback(self.tanist, "down", "--force", "--dir", name, status=None)
        self.tanist("up", "--detach", "--dir", name, *options)
        return self.directory / name

    def nodes_of(self, name):
        """Returns the state of the nodes in such a directory."""
        return self.report("status", "--dir", name)["nodes"]


def place(index, hosts=None, ports=None):
    return {"host": hosts and hosts[index], "port": ports and ports[index]}


def replica_of(primary):
    return f"replicaof {primary.host} {primary.port}"


def begin_quorum_commit(nodes):
    nodes[0].order("CONFIG SET quorum-commit yes")
    for node in nodes:
        node.await_field("tanist_quorum_members", 3 if len(nodes) == 4 else min(len(nodes), 5))


def agree(nodes, sentinels=()):
    """Waits until the sentinels name one of the nodes, and each other one follows or refuses it. Returns that primary."""

    def follows(info, primary):
        is_linked = (info.get("master_link_status"), info.get("master_replid")) == ("up", primary.field("master_replid"))
        address = info.get("master_host"), int(info.get("master_port", 0))
        return address == primary.address and (is_linked or "tanist_refusal" in info)

    def settled_primary():
        primaries = list(filter(Server.is_primary, nodes))
        if len(primaries) != 1 or any(sentinel.named() != primaries[0].address for sentinel in sentinels):
            return None
        return all(follows(node.info(), primaries[0]) for node in nodes if node not in primaries) and primaries[0]

    return wait(f"one primary of {nodes}", settled_primary, interval=0.2)


def await_discovery(nodes, sentinels):
    def has_stored_all(sentinel):
        text = sentinel.config.read_text()
        return all(f" {other.host} {other.port}" in text for other in (*nodes, *sentinels) if other is not sentinel)

    wait("the sentinels to find the group", lambda: all(map(has_stored_all, sentinels)))


def await_cluster(nodes):
    """Waits until the nodes serve all slots, have the same map of exactly these nodes, and are in sync."""

    def view(node):
        lines = [line.split() for line in node.call("CLUSTER", "NODES").splitlines()]
        return sorted((words[0], "fail" in words[2], words[3], *words[8:]) for words in lines)

    def is_settled():
        views = [view(node) for node in nodes]
        is_up = all("cluster_state:ok" in node.call("CLUSTER", "INFO") for node in nodes)
        is_linked = all(node.is_primary() or node.field("master_link_status") == "up" for node in nodes)
        return is_up and is_linked and [own[1] for own in views[0]] == [False] * len(nodes) and views == views[:1] * len(nodes)

    wait("the agreement of the nodes", is_settled)


def healthy(program, option, address, password=PASSWORD):
    """Waits until `tanist status` finds the target of `--sentinel` or `--cluster` healthy. Returns the state of each group."""
    command = [program, "status", "--json", "--wait", TIMEOUT, option, address]
    return json.loads(output(*command, env=os.environ | {"REDISCLI_AUTH": password}))["groups"]

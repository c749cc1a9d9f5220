"""The nodes of a cluster, each at a loopback address of its own, and a client that writes to them."""

import contextlib
import itertools
import os
import subprocess
import sys
import threading

from .processes import UNSHARE, wait
from .resp import Link, info_fields, readable

PORT, PASSWORD = 6379, "secret"
INSIDE = "TANIST_TEST_HAS_OWN_NETWORK"
TIMEOUT = 90
HOSTS = map("127.0.1.{}".format, range(1, 255))


def isolate():
    """Runs this program again in a network that has only the loopback interface. Returns there."""
    if INSIDE not in os.environ:
        os.execvpe(UNSHARE[0], [*UNSHARE, sys.executable, *sys.argv], {**os.environ, INSIDE: "1"})
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    os.environ["REDISCLI_AUTH"] = PASSWORD


def run(*command, status=0, **options):
    """Runs a program, and returns its output. It must end with this status, unless that is `None`."""
    result = subprocess.run(
        list(map(str, command)), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=3 * TIMEOUT, **options
    )
    assert status in (None, result.returncode), f"{command}: {result.returncode}\n{result.stdout[-3000:]}"
    return result.stdout


def connect(host):
    link = Link(PORT, host=host)
    link.ask("AUTH", PASSWORD)
    return link


class Node:
    """A running node with a password. `command` gets a configuration file with these lines."""

    def __init__(self, machine, command, *lines):
        self.machine, self.command, self.lines, self.host = machine, command, lines, next(HOSTS)
        self.directory = machine.directory / self.host
        self.directory.mkdir()
        self.start()

    def __str__(self):
        return f"{self.host}:{PORT}"

    def start(self):
        own = [f"bind {self.host}", f"bind-source-addr {self.host}", "cluster-enabled yes", "cluster-node-timeout 5000"]
        own += [f"requirepass {PASSWORD}", f"masterauth {PASSWORD}", "repl-diskless-sync-delay 0"]
        (self.directory / "node.conf").write_text("".join(f"{line}\n" for line in [*own, *self.lines]))
        self.process = self.machine.start(self.directory, [*self.command, self.directory / "node.conf"])
        wait(f"the start of {self}", lambda: self.process.poll() is not None or self.call("PING") == "PONG", TIMEOUT, 0.02)
        assert self.process.poll() is None, (self.directory / "log").read_text()

    def stop(self):
        self.process.terminate()
        self.process.wait(TIMEOUT)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def call(self, *words):
        """Sends a command on a new connection. Returns the reply as text; empty if the connection fails."""
        try:
            link = connect(self.host)
            with link.sock:
                return readable(link.call(*words))
        except (ConnectionError, EOFError):
            return ""

    def order(self, *words):
        """Repeats a command until it is accepted, as the loop of an operator does."""
        wait(f"{words} on {self}", lambda: self.call(*words) == "OK", TIMEOUT)

    @property
    def id(self):
        return self.call("CLUSTER", "MYID")

    def info(self):
        return info_fields(self.call("INFO"))

    def is_primary(self):
        info = self.info()
        return info.get("role") == "master" and info.get("tanist_role") != "idle"


def await_agreement(nodes):
    """Waits until the nodes serve all slots, have the same map of exactly these nodes, and are in sync."""

    def view(node):
        lines = [line.split() for line in node.call("CLUSTER", "NODES").splitlines()]
        return sorted((words[0], "fail" in words[2], words[3], *words[8:]) for words in lines)

    def agree():
        views = [view(node) for node in nodes]
        is_up = all("cluster_state:ok" in node.call("CLUSTER", "INFO") for node in nodes)
        is_linked = all(node.is_primary() or node.info().get("master_link_status") == "up" for node in nodes)
        return is_up and is_linked and [own[1] for own in views[0]] == [False] * len(nodes) and views == views[:1] * len(nodes)

    wait("the agreement of the nodes", agree, TIMEOUT)


class Client:
    """Follows redirects. It asks `nodes` in turn if it has no connection."""

    def __init__(self, nodes):
        self.nodes, self.links, self.turn = nodes, {}, itertools.count()

    def call(self, *words):
        """Returns the reply as text; `None` if the outcome is unknown."""
        host, is_asked = next(iter(self.links), None) or self.nodes[next(self.turn) % len(self.nodes)].host, False
        for _ in range(5):
            try:
                link = self.links[host] = self.links.get(host) or connect(host)
                if is_asked:
                    link.ask("ASKING")
                reply = readable(link.call(*words))
            except (OSError, EOFError):
                self.links.pop(host, None)
                return None
            if not isinstance(reply, str) or not reply.startswith(("-MOVED", "-ASK")):
                break
            host, is_asked = reply.split()[2].split(":")[0], reply.startswith("-ASK")
        if isinstance(reply, str) and reply.startswith(("-CLUSTERDOWN", "-MOVED")):
            self.links.clear()
        return reply


@contextlib.contextmanager
def writing(nodes, then=None):
    """Writes new keys during the block. Afterwards `then`, or else the same nodes, must have all acknowledged ones."""
    acknowledged, stop, prefix = [], threading.Event(), os.urandom(4).hex()

    def write():
        client = Client(nodes)
        for number in itertools.count():
            if client.call("SET", f"{prefix}:{number}", number) == "OK":
                acknowledged.append(number)
            if stop.wait(0.005):
                return

    thread = threading.Thread(target=write)
    thread.start()
    try:
        wait("the first writes", lambda: len(acknowledged) >= 50, TIMEOUT)
        yield
    finally:
        stop.set()
        thread.join()
    await_agreement(then or nodes)
    client = Client(then or nodes)
    lost = [number for number in acknowledged if client.call("GET", f"{prefix}:{number}") != str(number)]
    assert not lost, f"{len(lost)} of {len(acknowledged)} acknowledged writes are lost"

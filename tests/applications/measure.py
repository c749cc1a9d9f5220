"""Measures how soon the clients of a proxy continue after a failover. It needs an idle machine."""

import contextlib
import os
import pathlib
import resource
import signal
import socket
import ssl
import time

from tests.figures import cell, print_table
from tests.lab.namespaces import isolate
from tests.lab.site import Site

from .test_proxy import PATIENT, PROXY


def connect(port, context):
    client = socket.create_connection((PROXY[0], port), timeout=60)
    return context.wrap_socket(client, server_hostname=PROXY[0]) if context else client


class Probe:
    """A direct client of a node. It connects again after the sentinels have closed its connection."""

    def __init__(self, port, context):
        self.port, self.context, self.link = port, context, connect(port, context)

    def replies(self, command, expected):
        with contextlib.suppress(OSError):
            self.link.sendall(command + b"\r\n")
            if reply := self.link.recv(1000):
                return expected in reply
        self.link = connect(self.port, self.context)
        return False


def first_reply(probes, command, expected):
    """Returns the first of them that has this reply, and the time."""
    while not (found := next((probe for probe in probes if probe.replies(command, expected)), None)):
        time.sleep(0.002)
    return found, time.monotonic()


def resume(program, count, has_tls):
    """Returns the seconds from the first write of the new primary until it has run a waiting `INCR` of each client."""
    with Site(program) as site, contextlib.ExitStack() as stack:
        group = site.up("group", *PATIENT, "--directive", f"maxclients {count + 100}", *["--tls"] * has_tls)
        context = ssl.create_default_context(cafile=group / "tls/ca.crt") if has_tls else None
        primary, *others = site.nodes_of("group")
        replicas = [Probe(node["port"], context) for node in others]
        clients = [stack.enter_context(connect(PROXY[1], context)) for _ in range(count)]
        for client in clients:
            client.sendall(b"PING\r\n")
            assert client.recv(100) == b"+PONG\r\n"
        os.kill(primary["pid"], signal.SIGSTOP)
        for client in clients:
            client.sendall(b"INCR n\r\n")
        time.sleep(0.1)
        os.kill(primary["pid"], signal.SIGKILL)
        killed, (successor, began) = time.monotonic(), first_reply(replicas, b"SET probe 1", b"+OK")
        _, ended = first_reply([successor], b"GET n", b"\n%d\r" % count)
        assert sorted(int(client.recv(100)[1:]) for client in clients) == list(range(1, count + 1))
        return began - killed, ended - began


def measure_resumption(program: pathlib.Path, clients: int = 10_000, runs: int = 5):
    """Measures how soon the clients of a proxy continue after the crash of a primary with quorum commit."""
    isolate()
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    clients = min(clients, (hard - 100) // 2)
    rows = []
    for has_tls in (False, True):
        results = [resume(program, clients, has_tls) for _ in range(runs)]
        cells = [cell([1000 * value for value in seconds], "ms") for seconds in zip(*results, strict=True)]
        rows.append([f"{clients:,} {'with' if has_tls else 'without'} TLS", *cells])
    print_table(["Waiting clients", "From the crash to the first write", "From that write to the last client's"], rows)

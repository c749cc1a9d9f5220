#!/usr/bin/env python3
"""Tests the proxy of `tanist up` with 10,000 clients, with TLS on both sides, and in front of Redis.

Usage: proxy.py PROGRAM
"""

import contextlib
import json
import os
import pathlib
import resource
import signal
import socket
import ssl
import sys
import tempfile

from checks import until
from lab.cluster import run
from lab.processes import isolate_network

PROXY = ("127.0.0.1", 6378)
CLIENTS = 10_000
# A busy machine must not cause further failovers.
PATIENT = ("--quorum-commit", "--down-after", "30000", "--sentinel-directive", "sentinel silent-after-milliseconds %name% 0")


@contextlib.contextmanager
def group(program, *options):
    """Yields the directory of a running group, and a function that kills its primary."""
    with tempfile.TemporaryDirectory() as directory:
        run(program, "up", "--detach", "--dir", directory, *options)
        try:
            nodes = json.loads(run(program, "status", "--dir", directory, "--json", status=None))["nodes"]
            yield pathlib.Path(directory), lambda: os.kill(nodes[0]["pid"], signal.SIGKILL)
        except BaseException:
            print(pathlib.Path(directory, "proxy/log").read_text())
            raise
        finally:
            run(program, "down", "--force", "--dir", directory)


def connect():
    return socket.create_connection(PROXY, timeout=60)


def count(clients, interruption=lambda: None):
    """Lets each client increment a counter. Returns the replies in the order of their numbers."""
    for client in clients:
        client.sendall(b"INCR n\r\n")
    interruption()
    return sorted(int(client.recv(100)[1:]) for client in clients)


def many_clients(program):
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (1024, hard))
    with group(program, *PATIENT, "--directive", f"maxclients {CLIENTS + 100}") as (_, kill_primary), contextlib.ExitStack() as stack:
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        clients = [stack.enter_context(connect()) for _ in range(min(CLIENTS, (hard - 64) // 2))]
        assert count(clients) + count(clients, kill_primary) + count(clients) == list(range(1, 3 * len(clients) + 1))
        print(f"{len(clients)} clients, with a hard limit of {hard} open files")
        surplus = [stack.enter_context(connect()) for _ in range(100)]
        assert surplus[-1].recv(100).startswith(b"-ERR max number of clients")


def tls(program):
    with group(program, *PATIENT, "--tls") as (directory, kill_primary):
        context = ssl.create_default_context(cafile=directory / "tls/ca.crt")
        # A stopping proxy ends the input of a node in this way if it passes TLS through.
        with context.wrap_socket(socket.create_connection((PROXY[0], 6379), timeout=60), server_hostname=PROXY[0]) as client:
            assert count([client], lambda: socket.socket.shutdown(client, socket.SHUT_WR)) == [1]
        with context.wrap_socket(connect(), server_hostname=PROXY[0]) as client:
            assert count([client], kill_primary) + count([client]) == [2, 3]


def redis(program):
    def is_served():
        with contextlib.suppress(OSError, ValueError), connect() as client:
            return count([client])

    with group(program, "--server-bin", "redis-server", "--sentinel-bin", "redis-sentinel") as (_, kill_primary), connect() as client:
        assert count([client]) == [1]
        kill_primary()
        assert client.recv(100) == b"", "without a session, the connection is closed"
        until("a write on the next primary", is_served)


if __name__ == "__main__":
    isolate_network()
    for case in (tls, redis, many_clients):
        case(pathlib.Path(sys.argv[1]).absolute())
        print(f"{case.__name__}: ok", flush=True)

#!/usr/bin/env python3
"""Tests the proxy of `tanist up` with 10,000 clients, with TLS on both sides, in front of Redis, and with requests that end a primary.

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


def nodes_of(program, directory):
    return json.loads(run(program, "status", "--dir", directory, "--json", status=None))["nodes"]


@contextlib.contextmanager
def group(program, *options):
    """Yields the directory of a running group, and a function that kills its primary."""
    with tempfile.TemporaryDirectory() as directory:
        run(program, "up", "--detach", "--dir", directory, *options)
        try:
            nodes = nodes_of(program, directory)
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


def call(client, line):
    client.sendall(f"{line}\r\n".encode())
    return client.recv(100)


def limit_memory(pid):
    """Lets the process allocate 200 MB more."""
    pages = int(pathlib.Path(f"/proc/{pid}/statm").read_text().split()[0])
    limit = pages * resource.getpagesize() + (200 << 20)
    resource.prlimit(pid, resource.RLIMIT_AS, (limit, limit))
    resource.prlimit(pid, resource.RLIMIT_CORE, (0, 0))


def fatal_requests(program):
    """Only the client of the request is closed, and the next primary does not run it."""
    requests = {
        "an endless script": "EVAL \"redis.call('SET', 'k', 1) while true do end\" 0",
        "a slow transaction": "MULTI\r\nSET k 1\r\n" + "LCS text text LEN\r\n" * 1000 + "EXEC",
        "a crash": "SETRANGE k 500000000 x",
    }
    options = ("--quorum-commit", "--down-after", "2000", "--directive", "busy-reply-threshold 500")
    for what, request in requests.items():
        with group(program, *options) as (directory, _), connect() as careless, connect() as worker:
            assert call(worker, "SETRANGE text 6000 x") == b":6001\r\n"
            worker.sendall(b"BLMOVE jobs done LEFT LEFT 0\r\n")
            if what == "a crash":
                limit_memory(nodes_of(program, directory)[0]["pid"])
            careless.sendall(f"{request}\r\n".encode())
            while reply := careless.recv(1 << 16):
                assert not reply.strip(b"+OKQUED\r\n"), f"{what}: {reply}"
            with connect() as producer:
                assert (call(producer, "EXISTS k"), call(producer, "RPUSH jobs a")) == (b":0\r\n", b":1\r\n"), what
            assert worker.recv(100) == b"$1\r\na\r\n", what
            assert "(fatal_request, 1 so far)" in (directory / "proxy/log").read_text(), what


if __name__ == "__main__":
    isolate_network()
    for case in (tls, redis, fatal_requests, many_clients):
        case(pathlib.Path(sys.argv[1]).absolute())
        print(f"{case.__name__}: ok", flush=True)

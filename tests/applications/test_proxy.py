"""Tests the proxy of `tanist up` with 10,000 clients, with TLS, in front of Redis, and with requests that end a primary."""

import contextlib
import os
import pathlib
import resource
import signal
import socket
import ssl

import pytest

from tests.lab.processes import wait

PROXY = ("127.0.0.1", 6378)
CLIENTS = 10_000
# A busy machine must not cause further failovers.
PATIENT = ("--quorum-commit", "--down-after", "30000", "--sentinel-directive", "sentinel silent-after-milliseconds %name% 0")


def group(site, *options):
    """Starts a group. Returns the id of the primary's process."""
    site.up("group", *options)
    return site.nodes_of("group")[0]["pid"]


def connect():
    return socket.create_connection(PROXY, timeout=60)


def count(clients, killed=None):
    """Lets each client increment a counter, while the process `killed` ends. Returns the replies in the order of their numbers."""
    for client in clients:
        client.sendall(b"INCR n\r\n")
    if killed:
        os.kill(killed, signal.SIGKILL)
    return sorted(int(client.recv(100)[1:]) for client in clients)


def test_many_clients(site):
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (1024, hard))
    primary = group(site, *PATIENT, "--directive", f"maxclients {CLIENTS + 100}")
    with contextlib.ExitStack() as stack:
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        clients = [stack.enter_context(connect()) for _ in range(min(CLIENTS, (hard - 64) // 2))]
        assert count(clients) + count(clients, primary) + count(clients) == list(range(1, 3 * len(clients) + 1))
        print(f"{len(clients)} clients, with a hard limit of {hard} open files")
        surplus = [stack.enter_context(connect()) for _ in range(100)]
        assert surplus[-1].recv(100).startswith(b"-ERR max number of clients")


def test_tls(site):
    primary = group(site, *PATIENT, "--tls")
    context = ssl.create_default_context(cafile=site.directory / "group/tls/ca.crt")
    # A stopping proxy ends the input of a node in this way if it passes TLS through.
    with context.wrap_socket(socket.create_connection((PROXY[0], 6379), timeout=60), server_hostname=PROXY[0]) as client:
        client.sendall(b"INCR n\r\n")
        socket.socket.shutdown(client, socket.SHUT_WR)
        assert client.recv(100) == b":1\r\n"
    with context.wrap_socket(connect(), server_hostname=PROXY[0]) as client:
        assert count([client], primary) + count([client]) == [2, 3]


@pytest.mark.needs("redis-server", "redis-sentinel")
def test_redis(site):
    def is_served():
        with contextlib.suppress(OSError, ValueError), connect() as client:
            return count([client])

    primary = group(site, "--server-bin", "redis-server", "--sentinel-bin", "redis-sentinel")
    with connect() as client:
        assert count([client]) == [1]
        os.kill(primary, signal.SIGKILL)
        assert client.recv(100) == b"", "without a session, the connection is closed"
    wait("a write on the next primary", is_served)


def call(client, line):
    client.sendall(f"{line}\r\n".encode())
    return client.recv(100)


def limit_memory(pid):
    """Lets the process allocate 200 MB more."""
    pages = int(pathlib.Path(f"/proc/{pid}/statm").read_text().split()[0])
    limit = pages * resource.getpagesize() + (200 << 20)
    resource.prlimit(pid, resource.RLIMIT_AS, (limit, limit))
    resource.prlimit(pid, resource.RLIMIT_CORE, (0, 0))


FATAL_REQUESTS = {
    "endless_script": "EVAL \"redis.call('SET', 'k', 1) while true do end\" 0",
    "slow_transaction": "MULTI\r\nSET k 1\r\n" + "LCS text text LEN\r\n" * 1000 + "EXEC",
    "crash": "SETRANGE k 500000000 x",
}


@pytest.mark.parametrize("name", FATAL_REQUESTS)
def test_fatal_request_closes_only_its_client_and_is_not_repeated(site, name):
    primary = group(site, "--quorum-commit", "--down-after", "2000", "--directive", "busy-reply-threshold 500")
    with connect() as careless, connect() as worker:
        assert call(worker, "SETRANGE text 6000 x") == b":6001\r\n"
        worker.sendall(b"BLMOVE jobs done LEFT LEFT 0\r\n")
        if name == "crash":
            limit_memory(primary)
        careless.sendall(f"{FATAL_REQUESTS[name]}\r\n".encode())
        while reply := careless.recv(1 << 16):
            assert not reply.strip(b"+OKQUED\r\n")
        with connect() as producer:
            assert (call(producer, "EXISTS k"), call(producer, "RPUSH jobs a")) == (b":0\r\n", b":1\r\n")
        assert worker.recv(100) == b"$1\r\na\r\n"
        assert "(fatal_request, 1 so far)" in (site.directory / "group/proxy/log").read_text()

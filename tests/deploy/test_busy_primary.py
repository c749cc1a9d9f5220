"""Counts the failovers of a group whose primary is busy, but not lost. There must be none.

The sentinels have the timeouts of the package, and a client writes all the time. The machine must otherwise be idle.
`--count` is the number of keys, and `--seconds` the duration of the saturation.
"""

import concurrent.futures
import contextlib
import os
import resource
import socket
import ssl
import time

import pytest

from tests.lab.faults import firewall, heal
from tests.lab.processes import certificate, wait
from tests.lab.writes import Client, Writer

pytestmark = [pytest.mark.extra, pytest.mark.needs("openssl", "nft"), pytest.mark.site(timeouts={"down-after-milliseconds": 5000, "silent-after-milliseconds": 300})]
TLS_PORT = 6443
CONNECTIONS = 2000
# Percent of all packets, and for how many seconds.
LOSS, LOSS_TIME = 5, 60
# `TIME` stands still during a script.
SCRIPT = "local stop = os.clock() + 3 while os.clock() < stop do end"


@pytest.fixture(autouse=True)
def primary(site):
    """The primary of three nodes, which also accepts TLS."""
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    file, key = certificate(site.directory / "node.crt")
    tls = f"tls-port {TLS_PORT}", f"tls-cert-file {file}", f"tls-key-file {key}", "tls-auth-clients no"
    nodes, sentinels = site.group(primary=site.node(*tls))
    with Writer(Client.of(nodes[:1], timeout=600), interval=0.01, lists=4).writing("the load"):
        yield nodes[0]
        logs = "".join(sentinel.log() for sentinel in sentinels)
        print(logs.count("+sdown master"), "times +sdown")
        assert "+promoted-slave" not in logs


@pytest.fixture
def keys(primary, options):
    """Creates keys, in steps that are too short to matter. Returns their number."""
    script, count = "for i = ARGV[1], ARGV[1] + 9999 do redis.call('SET', 'key:' .. i, i) end", options.count or 10_000_000
    link = primary.connect(timeout=600)
    for first in range(0, count, 10000):
        link.call("EVAL", script, 0, first)
        link.call("WAIT", 2, 10000)
    return count


def test_script(primary):
    primary.call("EVAL", SCRIPT, 0)


def test_keys(primary, keys):
    with contextlib.closing(primary.connect(timeout=600).sock) as sock:
        sock.sendall(b"KEYS *\r\nQUIT\r\n")
        size = sum(len(part) for part in iter(lambda: sock.recv(1 << 20), b""))
    assert size > 10 * keys, size


def test_resync(site, keys):
    replica = site.members[1]
    replica.restart()
    wait("the full resync", lambda: "master_link_status:up" in replica.call("INFO", "replication"), 600)


def test_rewrite(primary, keys):
    assert primary.call("CONFIG", "SET", "appendonly", "yes") == "OK"
    wait("the rewrite", lambda: "rewrite of the append-only file is complete" in primary.log(), 600, 0.5)
    primary.call("CONFIG", "SET", "appendonly", "no")


def test_connections():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    plain = [socket.create_connection(("127.0.0.1", TLS_PORT)) for _ in range(CONNECTIONS)]
    links = [context.wrap_socket(sock, do_handshake_on_connect=False) for sock in plain]
    # All handshakes begin before the first one continues.
    for link in links:
        link.setblocking(False)
        with contextlib.suppress(ssl.SSLWantReadError):
            link.do_handshake()

    def ping(link):
        link.settimeout(60)
        with link:
            link.do_handshake()
            link.sendall(b"PING\r\n")
            return link.recv(100)

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        assert set(pool.map(ping, links)) == {b"+PONG\r\n"}


def test_packet_loss():
    firewall(f"numgen random mod 100 < {LOSS} drop")
    time.sleep(LOSS_TIME)
    heal()


def test_saturation(site, options):
    """One busy process for each core."""
    loops = [site.start("loops", ["sh", "-c", "while :; do :; done"]) for _ in os.sched_getaffinity(0)]
    time.sleep(options.seconds or 1800)
    for process in loops:
        assert process.poll() is None, "the load has ended early"
        process.kill()

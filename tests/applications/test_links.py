"""Tests that the clients on a shared link stay clients of their own, and that a link grants nothing."""

import re
import socket
import struct

import pytest

from tests.lab import faults
from tests.lab.processes import run, wait
from tests.lab.resp import Link, call, encoded, value


def proxied(site, *options):
    """Returns the primary of a group, and a proxy before it."""
    nodes = site.nodes('save ""', quorum_commit=True)
    return nodes[0], site.proxy(site.sentinels(nodes), *options)


def sockets(process, node):
    """Returns the local ports of the connections from a process to a node."""
    lines = run("ss", "-Htnp", "state", "established", f"dport = :{node.port}").splitlines()
    return {int(line.split()[2].rpartition(":")[2]) for line in lines if f"pid={process.pid}," in line}


def frame(channel, kind, number=0, data=b""):
    return struct.pack("<Ic", channel, kind) + (number or len(data)).to_bytes(3, "little") + data


def read_frame(link):
    header = link.take(8)
    return header[0], header[4:5], link.take(int.from_bytes(header[5:], "little") if header[4:5] == b"d" else 0)


@pytest.mark.parametrize("threads", [1, 3])
def test_clients_share_a_link_for_each_thread_and_keep_their_own_state(site, threads):
    node, proxy = proxied(site, "--threads", threads)
    call(node.port, "ACL", "SETUSER", "reader", "on", "nopass", "~*", "+@read", "+@connection")
    clients = [Link(proxy.port) for _ in range(90)]
    for index, client in enumerate(clients):
        assert [client.call("SELECT", index % 16), client.call("INCR", "n")] == [b"OK", b"%d" % (index // 16 + 1)]
    assert len(sockets(proxy.process, node)) == threads + 1
    assert clients[0].call("AUTH", "reader", "x") == b"OK" and clients[0].call("INCR", "n").startswith(b"-NOPERM")
    addresses = [re.search(rb" addr=(\S+)", client.call("CLIENT", "INFO"))[1] for client in clients]
    assert len(set(addresses)) == len(clients) and call(node.port, "CLIENT", "KILL", "ADDR", addresses[1]) == b"1"
    assert clients.pop(1).sock.recv(1) == b""
    call(node.port, "CONFIG", "SET", "maxclients", 50)
    assert Link(proxy.port).call("PING").startswith(b"-ERR max number of clients")
    assert {client.call("PING") for client in clients} == {b"PONG"} and proxy.metric("tanist_proxy_resumed_total") == 0


# Its replies take seconds where new memory is slow, which must not cause a failover.
@pytest.mark.site(timeouts={"down-after-milliseconds": 60000})
def test_clients_that_block_or_do_not_read_stop_no_other(site):
    node, proxy = proxied(site)
    call(node.port, "SETRANGE", "large", 30_000_000, "x")
    blocked, stalled, other = (Link(proxy.port) for _ in range(3))
    blocked.sock.sendall(encoded(["BLPOP", "jobs", 0]) + encoded(["ECHO", "x" * 1_000_000]))
    stalled.sock.sendall(encoded(["GET", "large"]) * 3)
    wait("the pending output", lambda: re.search(rb"omem=\d{8}", call(node.port, "CLIENT", "LIST")))
    assert other.call("GET", "large").endswith(b"x") and other.call("RPUSH", "jobs", "a") == b"1"
    assert blocked.reply()[2] == b"$1\r\na\r\n" and len(blocked.reply()) > 1_000_000
    assert [len(stalled.reply()) > 30_000_000 for _ in range(3)] == [True] * 3


def test_large_reads_keep_their_place_in_a_stream_that_resumes(site):
    node, proxy = proxied(site)
    client, shared = Link(proxy.port), b"s" * 200_000
    assert [client.call("SET", "shared", shared), client.call("SETRANGE", "plain", 99_999, "p")] == [b"OK", b"100000"]
    client.call("HELLO", 3)
    client.call("SUBSCRIBE", "news")
    for count in (b"1", b"2"):
        client.send_all([["GET", "shared"], ["PUBLISH", "news", "x"], ["MGET", "shared", "plain", "shared"], ["INCR", "n"]], 20)
        expected = [shared, b"1", [b"message", b"news", b"x"], [shared, bytes(99_999) + b"p", shared], count]
        assert [value(client.reply()) for _ in expected] == expected
        if count == b"1":
            node.kill()


@pytest.mark.parametrize("mode", ["YES", "SYNC"])
def test_script_debugger_gets_a_connection_of_its_own(site, mode):
    _, proxy = proxied(site)
    client = Link(proxy.port)
    client.send_all([["SELECT", 2], ["INCR", "n"], ["SCRIPT", "DEBUG", mode]], 20)
    assert [client.reply() for _ in range(3)] == [b"+OK", b":1", b"+OK"]
    assert b"Stopped" in client.call("EVAL", "return redis.call('GET', 'n')", 0)[0]
    client.call("continue")
    assert client.reply() == b"$1\r\n1\r\n"


def test_link_that_the_network_has_dropped_is_replaced(site):
    node, proxy = proxied(site)
    client = Link(proxy.port, timeout=60)
    assert client.call("INCR", "n") == b"1"
    faults.firewall(*(f"tcp sport {port} drop" for port in sockets(proxy.process, node)))
    assert sorted([Link(proxy.port, timeout=60).call("INCR", "n"), client.call("INCR", "n")]) == [b"2", b"3"]


def test_link_grants_nothing_and_never_outlasts_its_clients(site):
    node = site.node("protected-mode yes")
    admin, link = Link(node.port), Link(node.port)
    assert link.call("TANIST", "LINK") == b"OK" and b"connected_clients:2\r" in admin.call("INFO", "clients")
    link.sock.sendall(frame(1, b"o") + frame(2, b"o", 1))
    assert read_frame(link)[2].startswith(b"-DENIED") and read_frame(link) == (2, b"c", b"")
    admin.call("CONFIG", "SET", "requirepass", "secret")
    link.sock.sendall(frame(3, b"o") + frame(3, b"d", data=b"GET k\r\n"))
    assert read_frame(link)[2].startswith(b"-NOAUTH") and b"connected_clients:3\r" in admin.call("INFO", "clients")
    assert admin.call("CLIENT", "KILL", "TYPE", "normal") == b"2"
    assert {read_frame(link)[:2] for _ in range(4)} == {(channel, kind) for channel in (1, 3) for kind in (b"e", b"c")}
    assert link.sock.recv(1) == b""
    for broken in (frame(1, b"?"), frame(1, b"o") * 2):
        with socket.create_connection(("127.0.0.1", node.port), timeout=20) as raw:
            raw.sendall(encoded(["TANIST", "LINK"]))
            assert raw.recv(5) == b"+OK\r\n"
            raw.sendall(broken)
            assert raw.recv(1) == b""
    wait("the end of their clients", lambda: b"connected_clients:1\r" in admin.call("INFO", "clients"))

"""Members announce addresses that lead elsewhere or nowhere, or have names whose addresses are slow or silent."""

import socket
import struct
import threading

import pytest

from tests.lab.faults import crash, cut, firewall
from tests.lab.namespaces import require_isolation
from tests.lab.processes import run, wait
from tests.lab.site import PORT, SENTINEL_PORT, agree

from .checks import happens, write

pytestmark = [pytest.mark.site(has_hosts=True, timeouts={"down-after-milliseconds": 1000}), pytest.mark.needs("nft", "redis-sentinel")]

DEFAULT_SOURCE = 'bind-source-addr ""'


def await_status(site, sentinel, *texts):
    def has_texts():
        status = site.tanist("status", "--sentinel", sentinel, status=None)
        return all(text in status for text in texts)

    wait(f"a status with {texts}", has_texts)
    site.tanist("status", "--sentinel", sentinel, status=1)


@pytest.mark.parametrize("command", [None, ["redis-sentinel"]], ids=["tanist", "redis"])
def test_sentinel_that_reaches_itself_at_the_addresses_of_the_others_promotes_no_node(site, command):
    a, b, c = site.nodes()
    lone = site.sentinel(a, quorum=1, host=c.host)
    for node in a, b:
        site.sentinel(a, f"sentinel announce-ip {lone.host}", command=command, host=node.host)
    wait("two warnings", lambda: lone.log().count("leads to another sentinel") == 2)
    assert lone.call("SENTINEL", "CKQUORUM", site.name).startswith("-NOQUORUM 1 ")
    await_status(site, lone, f"announces {lone}", "`sentinel announce-ip`")
    cut([a, b], [c])
    assert not happens(c.is_primary)
    assert "+try-failover" in lone.log()


@pytest.mark.parametrize("announced", ['""', "0.0.0.0"])
def test_members_that_listen_on_a_second_address_announce_it(site, announced):
    nodes = site.nodes(DEFAULT_SOURCE, f"replica-announce-ip {announced}")
    sentinels = [site.sentinel(nodes[0], DEFAULT_SOURCE, f"sentinel announce-ip {announced}", host=node.host) for node in nodes]
    site.tanist("status", "--sentinel", sentinels[0], "--wait", "60")
    crash(nodes[0])
    agree(nodes[1:], sentinels)


def test_status_names_the_directive_of_a_member_that_is_not_at_its_address(site):
    nodes, sentinels = site.group()
    sentinels[2].order("SENTINEL CONFIG SET announce-port 7")
    await_status(site, sentinels[0], f"announces {sentinels[2].host}:7", "`sentinel announce-port`")
    nodes[2].order("CONFIG SET replica-announce-port 7")
    await_status(site, sentinels[0], f"{nodes[2].host}:7 is connected to its primary", "`replica-announce-port`")


def test_status_names_the_directive_of_a_replica_whose_address_leads_to_another_node(site):
    nodes, sentinels = site.group()
    nodes[2].order(f"CONFIG SET replica-announce-ip ::ffff:{nodes[1].host}")
    await_status(site, sentinels[0], "unreachable at its announced address", "`replica-announce-ip`")


def test_status_names_the_directive_of_a_replica_whose_address_works_only_on_the_hosts_of_the_sentinels(site):
    nodes, sentinels = site.group()
    firewall(f"ip saddr 127.0.0.1 ip daddr {nodes[2].host} tcp flags syn reject with tcp reset")
    await_status(site, sentinels[0], f"{nodes[2]} is connected to its primary", "`replica-announce-ip`")


def test_status_names_the_directive_of_a_sentinel_whose_address_leads_to_another_one(site):
    _, sentinels = site.group()
    sentinels[2].order(f"SENTINEL CONFIG SET announce-ip ::ffff:{sentinels[1].host}")
    await_status(site, sentinels[0], "a running sentinel announces", "`sentinel announce-ip`")


def test_status_names_the_directive_of_a_cluster_node_that_is_not_at_its_address(site):
    nodes = site.cluster(shards=1, replicas=2)
    next(node for node in nodes if not node.is_primary()).order("CONFIG SET cluster-announce-port 7")
    texts = "unreachable at its announced address", "Set its `cluster-announce-ip`"
    wait(f"a status with {texts}", lambda: all(text in site.tanist("status", "--node", nodes[0], status=None) for text in texts))


def test_replica_with_a_wrong_address_is_not_removed_as_gone(site):
    nodes, sentinels = site.group()
    nodes[2].order("CONFIG SET replica-announce-port 7")
    await_status(site, sentinels[0], f"{nodes[2].host}:7 is connected to its primary")
    refusal = site.tanist("leave", "--sentinel", sentinels[0], f"{nodes[2].host}:7", status=2)
    assert "`replica-announce-ip`" in refusal
    assert nodes[2].info()["master_link_status"] == "up"


def test_status_with_one_sentinel_fails_while_writes_are_refused(site):
    (primary, _), [sentinel] = site.group(size=2, sentinels=1)
    wait("agreement", lambda: "all members agree" in site.tanist("status", "--sentinel", sentinel, status=None))
    primary.order("CONFIG SET min-replicas-to-write 2")
    await_status(site, sentinel, "not healthy")
    site.tanist("status", "--sentinel", sentinel, "--agree")


def serve_names(site, addresses, delay):
    """Starts the name server of this test, which gives each name these IPv4 addresses after `delay` seconds."""
    require_isolation()
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind(("127.0.0.1", 53))

    def serve():
        while True:
            query, client = server.recvfrom(512)
            question = query[12 : query.index(0, 12) + 5]
            found = addresses if question.endswith(b"\0\1\0\1") else []
            records = b"".join(struct.pack(">HHHIH", 0xC00C, 1, 1, 0, 4) + socket.inet_aton(address) for address in found)
            reply = query[:2] + struct.pack(">5H", 0x8180, 1, len(found), 0, 0) + question + records
            threading.Timer(delay, server.sendto, (reply, client)).start()

    threading.Thread(target=serve, daemon=True).start()
    settings = site.directory / "resolv.conf"
    settings.write_text("nameserver 127.0.0.1\n")
    run("mount", "--bind", settings, "/etc/resolv.conf")


def test_slow_lookup_and_silent_address_only_cost_time(site):
    primary, silent = site.node(), "127.0.0.2"
    serve_names(site, [silent, primary.host], 2.5)
    firewall(f"ip daddr {silent} drop")
    assert socket.getaddrinfo("db.test", PORT)[0][4][0] == silent
    replica = site.node(f"replicaof db.test {PORT}")
    names = ("sentinel resolve-hostnames yes", "sentinel announce-hostnames yes", f"sentinel monitor {site.name} db.test {PORT} 2")
    sentinel = site.server([site.program, "sentinel"], names, SENTINEL_PORT, host=primary.host)
    write(primary, "early", [replica])
    wait("the sentinel to reach the primary", lambda: primary.field("run_id") in sentinel.call("SENTINEL", "MASTER", site.name))
    proxy = site.proxy([f"db.test:{SENTINEL_PORT}"])
    assert proxy.connect().call("SET", "key", "value") == b"OK"
    assert site.report("status", "--sentinel", f"db.test:{SENTINEL_PORT}")["groups"][0]["nodes"][0]["up"]

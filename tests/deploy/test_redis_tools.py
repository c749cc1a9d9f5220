"""Tools and scripts that were made for Redis: redis_exporter, HAProxy, searches in `INFO`, and pods that start in order."""

import copy
import re

import pytest

from tests.lab.members import Member
from tests.lab.namespaces import require_isolation
from tests.lab.processes import run, wait
from tests.lab.resp import info_fields, readable
from tests.lab.site import agree

COMPATIBLE = "compatible-info yes"
# These occur in many words, so no script can search for them.
TOO_SHORT = {"os", "hz"}


def under_name(site, name):
    """Returns the command of a link to the program."""
    (link := site.directory / name).symlink_to(site.program)
    return [link]


def switch_over(nodes, sentinels, target):
    sentinels[0].insist("SENTINEL", "FAILOVER", target.site.name, "TO", *target.address)
    wait("the switchover", target.is_primary)
    agree(nodes, sentinels)


def parts(value):
    return [part.partition("=")[0] for part in value.split(",") if "=" in part]


def test_added_fields_contain_no_word_of_valkey(site, valkey):
    def describe(nodes, sentinels):
        nodes[0].order("SET", "key", "value", "EX", 1000)
        wait("the key", lambda: all("db0" in node.info() for node in nodes))
        return [member.info("all") for member in (nodes[0], nodes[1], sentinels[0])]

    theirs = site.nodes("appendonly yes", command=[valkey])
    expected = describe(theirs, site.sentinels(theirs, command=[valkey.with_name("valkey-sentinel")]))
    # The option is a part of `tanist_start_options`.
    nodes = site.nodes(
        "appendonly yes", COMPATIBLE, quorum_commit=True, command=["sh", "-c", 'exec "$0" server "$1" --maxclients 99', site.program]
    )
    sentinels = site.sentinels(nodes, command=under_name(site, "redis-sentinel"))
    site.backup(site.directory / "archive", f"--node={nodes[0]}")
    wait("the backup", lambda: "tanist_observer0" in nodes[0].info("default"))
    found = describe(nodes, sentinels)

    names = {name for info in expected for name in info} - TOO_SHORT
    words = names | {f"{part}=" for part in parts(expected[0]["slave0"])} | {"master", "slave", "online"}
    for ours, model in zip(found, expected):
        added = [f"{name}:{value}" for name, value in ours.items() if name.startswith("tanist_")]
        assert added and not [(line, word) for line in added for word in words if word in line]
        for name in {"db0", "slave0", "master0"} & set(model):
            assert len(parts(ours[name])) == len(parts(model[name])), (ours[name], model[name])
    assert "can_failover" in parts(sentinels[0].info("default")["master0"])


@pytest.mark.needs("prometheus-redis-exporter")
def test_exporter_counts_keys_replicas_and_sentinels(site):
    def scrape(member):
        port = site.free_port()
        command = ["prometheus-redis-exporter", f"-redis.addr=redis://{member}", f"-web.listen-address=127.0.0.1:{port}"]
        exporter = Member(site, command, metrics_port=port)
        exporter.start()
        wait("the exporter", exporter.metrics)
        lines = (line.rsplit(" ", 1) for line in exporter.metrics().splitlines() if not line.startswith("#"))
        return {name: float(value) for name, value in lines}

    def values(metrics, name):
        return [value for key, value in metrics.items() if key.partition("{")[0] == name]

    nodes = site.nodes(command=under_name(site, "redis-server"), quorum_commit=True)
    sentinels = site.sentinels(nodes, command=under_name(site, "redis-sentinel"))
    nodes[0].order("MSET a 1 b 2")
    nodes[0].order("SET c 3 EX 1000")
    metrics = scrape(nodes[0])
    assert [metrics[f'redis_db_{name}{{db="db0"}}'] for name in ("keys", "keys_expiring")] == [3, 1]
    assert (metrics["redis_up"], len(values(metrics, "redis_connected_slave_offset_bytes"))) == (1, 2)
    metrics = scrape(sentinels[0])
    assert [values(metrics, f"redis_sentinel_master_{name}") for name in ("status", "slaves", "sentinels")] == [[1], [2], [3]]

    # Redis would refuse the directive.
    nodes[0].order("CONFIG REWRITE")
    assert "compatible-info" not in nodes[0].config.read_text()


class StickyClient:
    """Reconnects only when its connection ends, like most libraries."""

    def __init__(self, member):
        self.member, self.link = member, None

    def write(self):
        try:
            self.link = self.link or self.member.connect()
            return readable(self.link.call("SET", "key", "value"))
        except (OSError, EOFError):
            self.link = None
            return ""


@pytest.mark.needs("haproxy")
@pytest.mark.parametrize("fault", ["restart", "switchover"])
def test_clients_of_haproxy_leave_the_former_primary(site, fault):
    nodes, sentinels = site.group(COMPATIBLE, "appendonly yes")
    port = site.free_port()
    balancer = Member(site, ["haproxy", "-db", "-f", "haproxy.cfg"], port=port)
    # After one failed check it still sends new connections to a node, and it never closes open ones.
    lines = ["global", "maxconn 100", "listen primary", f"bind 127.0.0.1:{port}", "option tcp-check", "balance first"]
    lines += [f"timeout {kind} 1m" for kind in ("connect", "client", "server")]
    lines += [r"tcp-check send INFO\ replication\r\n", "tcp-check expect string role:master"]
    lines += [f"server node{index} {node} maxconn 50 check inter 2s fall 4 rise 1" for index, node in enumerate(nodes)]
    (balancer.directory / "haproxy.cfg").write_text("\n".join([*lines, ""]))
    balancer.start()
    client = StickyClient(balancer)
    wait("a write", lambda: client.write() == "OK")

    if fault == "restart":
        nodes[0].kill()
        wait("the failover", lambda: any(node.is_primary() for node in nodes[1:]))
        nodes[0].start()
    else:
        sentinels[0].insist("SENTINEL", "FAILOVER", site.name)
    nodes[0].await_field("role", "slave")
    wait("the former primary", lambda: client.write().startswith("-READONLY"))
    wait("the new primary", lambda: client.write() == "OK")


@pytest.mark.site(lines=("appendonly yes",), has_hosts=True)
@pytest.mark.parametrize("last_primary", [1, 2])
def test_pods_with_new_files_start_in_order_and_keep_all_writes(site, last_primary):
    def is_ready(node):
        role, info = node.call("ROLE"), info_fields(node.call("INFO"))
        is_linked = info.get("master_link_status") == "up"
        return node.call("PING") == "PONG" and (role[0] == info["role"] == "master" or is_linked)

    nodes, sentinels = site.group(quorum_commit=True)
    primary = nodes[last_primary]
    switch_over(nodes, sentinels, primary)
    for member in [*sentinels, nodes[0]]:
        member.stop()
    primary.order("SET last write")
    for node in sorted(nodes, key=lambda node: node is not primary):
        node.stop()

    for node, sentinel in zip(nodes, sentinels):
        node.configure("quorum-commit yes")
        sentinel.configure()
        node.start()
        sentinel.start()
        wait(f"the readiness of {node}", lambda node=node: is_ready(node))
        if node is nodes[1] and node is not primary:
            # Two sentinels can elect a leader.
            wait("an election", lambda: any(re.search(r"\+elected-leader", one.log().rpartition("is starting")[2]) for one in sentinels))
    agree(nodes, sentinels)
    assert [node.call("GET", "last") for node in nodes] == ["write"] * 3


@pytest.mark.site(has_metrics=True)
def test_protected_mode_keeps_other_hosts_from_the_metrics(site):
    require_isolation()
    run("ip", "address", "add", "10.9.9.9/32", "dev", "lo")
    node = site.node("bind 0.0.0.0")
    for member in (node, site.sentinel(node, "bind 0.0.0.0", "protected-mode yes")):
        remote = copy.copy(member)
        remote.host = "10.9.9.9"
        assert "redis_" in member.metrics() and not remote.metrics()
        member.order("ACL SETUSER default >secret")
        assert "redis_" in remote.metrics()

"""Replaces a cluster of the peer by Tanist in both ways of the manual. The data must be equal afterwards."""

import signal
import subprocess
import time

import pytest

from tests.lab import TARGET
from tests.lab.faults import clock_ahead
from tests.lab.members import Server
from tests.lab.pages import Sections
from tests.lab.processes import TIMEOUT, run, wait
from tests.lab.site import PASSWORD, await_cluster
from tests.lab.writes import Client, Writer

pytestmark = [
    pytest.mark.needs("redis-cli"),
    pytest.mark.site(lines=("cluster-node-timeout 5000",), password=PASSWORD, has_hosts=True, parent=TARGET),
]
LIBRARY = "#!lua name=lib\nredis.register_function('seven', function() return 7 end)"
# The command that reads each type. A reply in which the order is free is sorted.
READS = {"string": ["GET"], "list": ["LRANGE", 0, -1], "set": ["SMEMBERS"], "hash": ["HGETALL"],
         "zset": ["ZRANGE", 0, -1, "WITHSCORES"], "stream": ["XRANGE", "-", "+"]}


def fill(nodes, name):
    """Writes small and large values of each type. Servers without expiring fields refuse that command."""
    client = Client.of(nodes)
    for size in (2, 2000):
        numbers, key = list(range(size)), f"{name}:{size}"
        client.call("SET", f"{key}:string", b"\0\xff\r\n" * size * 100, "EX", 9000)
        for command in ("RPUSH", "SADD", "HSET", "ZADD"):
            assert client.call(command, f"{key}:{command}", *numbers).isdigit()
        client.call("HEXPIRE", f"{key}:HSET", 9000, "FIELDS", 1, 0)
        client.call("SPOP", f"{key}:SADD")
        client.call("XADD", f"{key}:stream", "*", *numbers)
        for _ in range(3):
            client.call("XADD", f"{key}:stream", "MAXLEN", "~", 1, "LIMIT", 100, "*", *numbers)
        client.call("XGROUP", "CREATE", f"{key}:stream", "group", 0)
        client.call("XREADGROUP", "GROUP", "group", "reader", "STREAMS", f"{key}:stream", ">")
        client.call("EVAL", "redis.call('INCR', KEYS[1]) redis.call('INCR', KEYS[1] .. 'b')", 1, f"{{{key}}}")


def contents(nodes):
    data = {}
    for node in filter(Server.is_primary, nodes):
        link = node.connect()
        for key in link.call("KEYS", "*"):
            kind = link.call("TYPE", key).decode()
            value = link.call(READS[kind][0], key, *READS[kind][1:])
            data[key] = [sorted(value) if kind in ("set", "hash") else value, link.call("PEXPIRETIME", key)]
            if kind == "stream":
                data[key].append(link.call("XPENDING", key, "group"))
            if kind == "hash" and isinstance(expiry := link.call("HPEXPIRETIME", key, "FIELDS", 1, 0), list):
                data[key] += [time for time in expiry if time != b"-1"]
    return data


@pytest.fixture
def old(site, peer):
    nodes = site.cluster(command=[peer], with_redis_cli=True)
    ends = ["--cluster-from", nodes[0].id, "--cluster-to", nodes[2].id]
    run("redis-cli", "--cluster", "reshard", nodes[0], *ends, "--cluster-slots", 5, "--cluster-yes")
    await_cluster(nodes)
    for node in nodes[:3]:
        assert node.call("FUNCTION", "LOAD", LIBRARY) == "lib"
    fill(nodes, "before")
    return nodes


def until_question(command):
    """Starts the command, and accepts its plan. Returns it when it asks whether to end the writes."""
    process = subprocess.Popen(list(map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    process.stdin.write(b"y\n")
    process.stdin.flush()
    output = b""
    while b"End the writes" not in output:
        output += (part := process.stdout.read1())
        assert part, output.decode()
    return process


def require_end(process, status, text):
    process.wait(TIMEOUT)
    output = process.stdout.read().decode()
    assert process.returncode == status and text in output, output


def test_live_migration(site, old):
    program, new = site.program, site.cluster_nodes(6, "appendonly yes", "quorum-commit yes")
    [block] = Sections("start/cluster.md").blocks("Coming from Redis Cluster or Valkey", 1)
    names = {"tanist": program, "old-1:6379": old[0]} | {f"new-{number + 1}:6379": node for number, node in enumerate(new)}
    command, client = [names.get(word, word) for word in block.split()], Client.of(old)
    assert "assign the slots" in run(*command, "--dry-run")
    with Writer(Client.of(old)).writing("migration", reader=Client.of(new)):
        interrupted = until_question(command)
        assert "another migration is still writing" in run(*command, "--yes", "--discard-data", status=2)
        interrupted.send_signal(signal.SIGINT)
        require_end(interrupted, 2, "the old cluster continues")
        assert "--discard-data deletes them" in run(*command, "--yes", status=2)
        command.append("--discard-data")
        assert "and all functions in the shard of" in run(*command, "--dry-run")
        failing = until_question(command)
        next(filter(Server.is_primary, new)).stop()
        require_end(failing, 2, "the old cluster continues")
        next(node for node in new if not node.is_running()).start()
        frozen, primary = until_question(command), next(filter(Server.is_primary, new))
        primary.process.send_signal(signal.SIGSTOP)
        frozen.send_signal(signal.SIGINT)
        require_end(frozen, 2, "CONFIG SET import-mode no")
        primary.process.send_signal(signal.SIGCONT)
        primary.insist("CONFIG", "SET", "import-mode", "no")
        assert client.call("SET", "deleted", 1) == "OK"
        without_file = next(node for node in new if not node.is_primary())
        without_file.insist("CONFIG", "SET", "appendonly", "no", "save", "3600 1")
        process = until_question(command)
        saves = without_file.info()["rdb_saves"]
        fill(old, "during")
        assert client.call("DEL", "deleted") == "1"
        # The copy gets these changes when the key has expired by the clock.
        process.send_signal(signal.SIGSTOP)
        assert [client.call("SET", "kept", 1, "PX", 2000), client.call("PERSIST", "kept")] == ["OK", "1"]
        time.sleep(2.1)
        process.send_signal(signal.SIGCONT)
        process.stdin.write(b"y\n")
        process.stdin.flush()
        require_end(process, 0, "the new cluster has all data")
        await_cluster(new)
    assert client.call("SET", "late", 1).startswith("-NOREPLICAS")
    assert contents(new) == contents(old)
    wait("a snapshot of the copied data", lambda: without_file.info()["rdb_saves"] != saves)
    for node in filter(Server.is_primary, new):
        assert node.call("FCALL", "seven", 0) == "7"
    assert [node.call("CONFIG", "GET", "import-mode")[1] for node in new] == ["no"] * len(new)
    assert "has ended the writes" in run(*command, "--yes", status=2)
    for node in old:
        node.insist("CONFIG", "SET", "min-replicas-to-write", 0)
    assert client.call("SET", "late", 1) == "OK"
    start_on_the_same_files(program, old)


def start_on_the_same_files(program, nodes):
    expected, names = contents(nodes), [node.id for node in nodes]
    for node in reversed(nodes):
        node.shut_down("SAVE")
    for node in nodes:
        node.command = [program, "server"]
        node.start()
    await_cluster(nodes)
    assert (contents(nodes), [node.id for node in nodes]) == (expected, names)
    nodes[0].kill()
    wait("a failover", lambda: sum(map(Server.is_primary, nodes[1:])) == 3)
    assert contents(nodes[1:]) == expected


def test_emptied_primary_keeps_its_role(site, old):
    """Its replica has stopped earlier, and still has the keys."""
    program, nodes = site.program, old
    primaries = [node for node in nodes if node.is_primary()]
    for node in [*(node for node in nodes if node not in primaries), *primaries]:
        if node in primaries:
            for line in ["FLUSHALL", "CONFIG SET repl-backlog-ttl 1"]:
                node.call(*line.split())
            wait("the end of the log", lambda node=node: "repl_backlog_active:0" in node.call("INFO", "replication"))
        node.shut_down("SAVE")
    for node in nodes:
        node.command = [program, "server"]
        node.start()
    await_cluster(nodes)
    assert [(node.is_primary(), node.call("DBSIZE")) for node in primaries] == [(True, "0")] * 3


@pytest.mark.needs("faketime")
def test_clock_that_is_ahead_gets_no_expiring_keys(site, old):
    program = site.program
    new = site.cluster_nodes(3, command=[*clock_ahead(7200), program, "server"])
    assert "seconds ahead" in run(program, "cluster", "migrate", "--from", old[0], *new, "--yes", status=2)
    [own] = site.cluster(shards=1, replicas=0)
    own.call("SET", "key", "value", "EX", 3600)
    assert "seconds ahead" in run(program, "cluster", "add", new[0], "--cluster", own, "--yes", status=2)
    own.call("CLUSTER", "MEET", new[0].host, 6379)
    await_cluster([own, new[0]])
    assert "seconds ahead" in run(program, "cluster", "move", "0-16383", "--to", new[0], "--yes", status=2)
    assert own.call("GET", "key") == "value"

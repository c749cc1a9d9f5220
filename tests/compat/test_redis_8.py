"""Tests Tanist beside Redis 8.8: replies, events, replication and files in both directions, and the replacement of a group.

The peer is an earlier Redis, which must be able to follow.
"""

import itertools
import os
import pathlib
import random
import shutil
import threading
import time

import pytest

from tests.lab.processes import run, wait
from tests.lab.resp import arrived, readable, value
from tests.lab.writes import Client

from .redis_8_commands import LATER, assert_equal, commands, contents, without_idle_times

pytestmark = pytest.mark.site(lines=('save ""', "stream-node-max-entries 3"), name="g", timeouts={"down-after-milliseconds": 20000})
TIMEOUT = 60


class Lab:
    """Has the commands of the three servers."""

    def __init__(self, site, redis_8, peer, seed, count):
        self.site, self.seed, self.count = site, seed, count
        self.tanist, self.redis, self.older = [site.program, "server"], [redis_8], [peer]

    def start(self, command, *lines, **options):
        return self.site.node(*lines, command=command, **options)

    def replica(self, command, primary, *lines, **options):
        member = self.site.replica(primary, *lines, command=command, **options)
        catch_up(member, primary)
        return member


@pytest.fixture
def lab(site, redis_8, peer, seed, options):
    return Lab(site, redis_8, peer, seed, options.count or 3000)


def catch_up(replica, primary):
    replica.await_field("master_link_status", "up")
    end = int(primary.field("master_repl_offset"))
    wait("the replica", lambda: int(replica.field("master_repl_offset")) >= end, TIMEOUT, 0.01)


def test_same_replies_and_events(lab):
    pair = [lab.start(command, "notify-keyspace-events Kg$shzxocSTIV") for command in (lab.tanist, lab.redis)]
    links, listeners = ([member.connect() for member in pair] for _ in range(2))
    for listener in listeners:
        listener.ask("PSUBSCRIBE", "*")
    for number, words in enumerate(itertools.islice(commands(random.Random(lab.seed)), lab.count)):
        ours, theirs = (without_idle_times(words, readable(link.call(*words))) for link in links)
        assert ours == theirs, f"{words}: {ours} instead of {theirs}"
        ours, theirs = ([value(event)[2:] for event in arrived(link, [own], [0], 0)[0]] for link, own in zip(links, listeners))
        assert ours == theirs, f"events of {words}: {ours} instead of {theirs}"
        if number % 20 == 0:
            assert_equal(f"after {words}", *map(contents, links))


def write(lab, primary, seed):
    """Sends random commands, and leaves something of each kind."""
    link = primary.connect()
    # Redis does not replicate all that this option removes, so its replicas differ.
    is_safe = lambda words: primary.command == lab.tanist or (words[0], "DELREF" in words) != ("XDELEX", True)
    link.ask("FLUSHALL")
    for words in filter(is_safe, itertools.islice(commands(random.Random(seed)), lab.count)):
        link.ask(*words)
    for line in [
        f"HSETEX hash FIELDS 2 a 1 b 2 EXAT {LATER}", "HSET hash c 3", "XADD log IDMP p 1 * f v", "XADD log IDMPAUTO q * a b c d",
        "XGROUP CREATE log g 0", "XREADGROUP GROUP g c STREAMS log >", "XADD ids IDMP p 1 MAXLEN 0 * f v",
    ]:
        assert not str(readable(link.call(*line.split()))).startswith("-"), line
    assert link.call("XNACK", "log", "g", "FAIL", "IDS", 1, link.call("XRANGE", "log", "-", "+")[1][0]) == b"1"
    return link


def assert_knows_repetitions(what, member):
    for line in ["XADD log IDMP p 1 * f v", "XADD log IDMPAUTO q * c d a b", "XADD ids IDMP p 1 * f v"]:
        assert not member.call(*line.split()).startswith("-")
    assert [member.call("XLEN", key) for key in ("log", "ids")] == ["2", "0"], what


def test_replicas_have_the_same_data(lab):
    for seed, (own, other) in enumerate([(lab.tanist, lab.redis), (lab.redis, lab.tanist)], lab.seed):
        primary = lab.start(own)
        kinds = [other, *[lab.tanist, lab.older] * (own == lab.tanist)]
        replicas = [lab.replica(command, primary) for command in kinds]
        link = write(lab, primary, seed)
        link.ask("RESTORE", "copy", 0, link.call("DUMP", "log"))
        link.ask("RESTORE", "fields", 0, link.call("DUMP", "hash"))
        replicas += [lab.replica(command, primary) for command in kinds]
        for number, replica in enumerate(replicas):
            catch_up(replica, primary)
            what, has_times = f"replica {number} of {own[0]}", replica.command != lab.older
            # Redis gets the ids of producers only from the log.
            is_whole = has_times and (number < len(kinds) or replica.command == lab.tanist)
            found, expected = (contents(each, is_whole, has_times) for each in (replica.connect(), link))
            # An earlier Redis lacks the commands for expiring fields.
            for key in [] if has_times else ["h0", "h1", "hash"]:
                found[key] = expected[key] = None
            assert_equal(what, found, expected)
            assert replica.field("sync_full") == "0" and primary.field("sync_full") == str(len(replicas)), what
            if is_whole:
                replica.call("REPLICAOF", "NO", "ONE")
                assert_knows_repetitions(what, replica)


def test_redis_gets_whole_streams_if_it_reports_its_version_or_that_is_stated(lab):
    primary = lab.start(lab.tanist)
    link = write(lab, primary, lab.seed)
    replica = lab.replica(lab.redis, primary)
    assert_equal("a reported version", contents(replica.connect(), True), contents(link, True))
    assert "repl-redis-version" not in primary.log()
    # The primary cannot ask a replica that announces a closed port.
    hidden = "replica-announce-port 1"
    lab.replica(lab.redis, primary, hidden)
    assert "repl-redis-version" in primary.log()
    for version, channel in [("8.8", "yes"), ("8.8", "no"), ("8.6", "yes")]:
        link.ask("CONFIG", "SET", "repl-redis-version", version)
        replica = lab.replica(lab.redis, primary, hidden, f"repl-rdb-channel {channel}")
        assert_equal(version, *(contents(each, version == "8.8") for each in (replica.connect(), link)))
        replica.call("REPLICAOF", "NO", "ONE")
        assert_knows_repetitions(version, replica)


def test_redis_reads_the_lengths_that_have_two_encodings(lab):
    limits = ["list-max-listpack-size -5", *(f"{kind}-max-listpack-value 20000" for kind in ("hash", "set", "zset"))]
    primary, text = lab.start(lab.tanist, "repl-redis-version 8.8", *limits), "v" * 16378
    for line in [f"XADD x 1 f {text} g {'w' * 2097146}", f"RPUSH l a {text} {text}", f"HSET h f {text}", f"SADD s {text}", f"ZADD z 1 {text}"]:
        primary.call(*line.split())
    replica = lab.replica(lab.redis, primary, "sanitize-dump-payload yes", *limits)
    for line in ["XRANGE x - +", "LRANGE l 0 -1", "HGETALL h", "SMEMBERS s", "ZRANGE z 0 -1"]:
        reply = replica.call(*line.split())
        assert text in str(reply) and reply == primary.call(*line.split()), line


def test_stream_keeps_its_window_when_the_directives_differ(lab):
    redis = lab.start(lab.redis)
    redis.call("XADD", "s", "*", "f", "v")
    node = lab.replica(lab.tanist, redis, "stream-idmp-maxsize 5000")
    redis.call("XADD", "s", "IDMP", "p", 1, "*", "f", "v")
    catch_up(node, redis)
    assert_equal("the replica", contents(node.connect()), contents(redis.connect()))


def test_released_entry_does_not_change_the_window(lab):
    node = lab.start(lab.tanist, "stream-idmp-maxsize 5000")
    for line in ("XADD s 1-1 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >", "XNACK s g FAIL IDS 1 1-1"):
        node.call(*line.split())
    link = node.connect()
    link.call("RESTORE", "copy", 0, link.call("DUMP", "s"))
    reply = node.call("XINFO", "STREAM", "copy")
    assert reply[reply.index("idmp-maxsize") + 1] == "5000", reply


def test_odd_arguments_that_redis_logs_are_replayed(lab):
    redis = lab.start(lab.redis)
    node = lab.replica(lab.tanist, redis)
    for line in ("SET k a", "SET k b IFEQ a XX", "SET m GET", "SET m POST IFEQ GET GET", "RPUSH l a b", "LSET l 4294967295 c"):
        redis.call(*line.split())
    catch_up(node, redis)
    assert redis.field("sync_full") == "1"
    for line in ("GET k", "GET m", "LRANGE l 0 -1"):
        assert node.call(*line.split()) == redis.call(*line.split()), line


def test_files_and_payloads_are_read(lab):
    for own, other in [(lab.redis, lab.tanist), (lab.tanist, lab.redis), (lab.tanist, lab.tanist)]:
        source = lab.start(own, "appendonly yes")
        link = write(lab, source, lab.seed)
        expected, copies = contents(link), {}

        def with_files(source=source, other=other):
            directory = pathlib.Path(shutil.copytree(source.directory, lab.site.directory / f"copy-{lab.site.free_port()}"))
            return lab.start(other, f"dir {directory}", "appendonly yes")

        link.ask("WAITAOF", 1, 0, 0)
        copies["the log"] = with_files()
        link.ask("BGREWRITEAOF")
        wait("the rewrite", lambda source=source: source.field("aof_rewrite_in_progress") == "0", TIMEOUT)
        copies["the base file"] = with_files()
        link.ask("SAVE")
        copies["the snapshot"] = lab.start(other, snapshot=source.directory / "dump.rdb")
        if other == lab.tanist:
            copies["MIGRATE"] = lab.start(other)
            assert link.call("MIGRATE", "127.0.0.1", copies["MIGRATE"].port, "", 0, 9000, "COPY", "KEYS", *expected) == b"OK"
            for key, (expiry, _) in expected.items():
                # The time arrives as a duration.
                expiry == "-1" or copies["MIGRATE"].call("PEXPIREAT", key, expiry)
        for name, copy in copies.items():
            assert_equal(f"{name} of {own[0]}", contents(copy.connect()), expected)
            assert_knows_repetitions(name, copy)


def test_earlier_server_keeps_released_entries(lab):
    primary = lab.start(lab.tanist, "appendonly yes", "aof-use-rdb-preamble no", 'rename-command EVAL ""')
    earlier, own = lab.replica(lab.older, primary), lab.start(lab.tanist, 'rename-command EVAL ""', f"replicaof 127.0.0.1 {primary.port}")
    catch_up(own, primary)
    for line in [
        "XADD s IDMP p 1 * f v",
        "XADD s 9000000000000-1 f v",
        "XGROUP CREATE s g 0",
        "XREADGROUP GROUP g worker STREAMS s >",
        "XNACK s g SILENT IDS 1 9000000000000-1",
        "XGROUP DELCONSUMER s g worker",
        "BGREWRITEAOF",
    ]:
        primary.call(*line.split())
    wait("the rewrite", lambda: primary.field("aof_rewrite_in_progress") == "0", TIMEOUT)
    directory = shutil.copytree(primary.directory, lab.site.directory / "copy")
    for replica in (earlier, own):
        catch_up(replica, primary)
    for member in (earlier, own, lab.start(lab.older, f"dir {directory}", "appendonly yes")):
        assert member.connect().call("XPENDING", "s", "g")[1] == b"9000000000000-1", member.log()
    assert primary.field("sync_full") == "2"


def test_failover_spares_a_replica_that_has_skipped_commands(lab):
    primary = lab.start(lab.tanist)
    replica = lab.replica(lab.older, primary)
    [sentinel] = lab.site.sentinels([primary, replica], 1)
    primary.call("HSETEX", "h", "EX", 100, "FIELDS", 1, "f", "v")
    catch_up(replica, primary)
    assert "has skipped commands" in run(lab.site.program, "failover", "--sentinel", f"127.0.0.1:{sentinel.port}", status=2)
    replica.call("CONFIG", "RESETSTAT")
    replica.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", 1000)
    environment = {**os.environ, "TANIST_SENTINELS": f"127.0.0.1:{sentinel.port}"}
    assert "would evict keys" in run(lab.site.program, "step-down", "--port", primary.port, "--timeout", 1, status=2, env=environment)


def test_unsupported_data_is_named_and_counted(lab):
    redis = lab.start(lab.redis)
    for line in ["ARSET a 5 x 12 1.5", "ARINSERT b y", "VADD v VALUES 2 1 2 e", "SET s 1", "SAVE"]:
        redis.call(*line.split())
    assert "keys by type: array 2, vectorset 1" in run(lab.site.program, "check", redis.directory / "dump.rdb", status=1)
    assert "array is not supported" in lab.start(lab.tanist).call("RESTORE", "a", 0, redis.connect().call("DUMP", "a"))
    # A sentinel of Redis must not promote the empty replica.
    replica = lab.start(lab.tanist)
    redis.call("CONFIG", "SET", "repl-diskless-sync-delay", 0)
    replica.call("REPLICAOF", "127.0.0.1", redis.port)
    wait("the refusal", lambda: replica.field("slave_priority") == "0", TIMEOUT)
    replica.call("REPLICAOF", "NO", "ONE")
    for kept, removed in [("array", ["v"]), ("vectorset", ["a", "b"])]:
        redis = lab.start(lab.redis, snapshot=redis.directory / "dump.rdb")
        redis.call("VADD", "v", "VALUES", 2, 1, 2, "e")
        redis.call("DEL", *removed)
        redis.call("SAVE")
        node = lab.start(lab.tanist, snapshot=redis.directory / "dump.rdb", may_fail=True)
        assert node.process.wait(TIMEOUT) == 1 and kept in node.log(), node.log()


@pytest.mark.site(password="secret")
def test_join_names_unsupported_data_and_changes_nothing(lab):
    redis, node = lab.start(lab.redis), lab.start(lab.tanist)
    lab.site.sentinel(redis, port=26379)
    for line in ["ARSET a 5 x", "ARSET b 5 x", "SET s 1"]:
        redis.call(*line.split())
    refusal = lab.site.tanist("join", node, redis, status=2)
    assert "the type array (keys: 2" in refusal and "commands that Tanist lacks: ARSET" in refusal, refusal
    assert node.is_primary() and redis.field("rdb_saves") == "0"


def test_replica_stores_its_copy_and_is_not_promoted_without_it(lab):
    redis = lab.start(lab.redis)
    redis.call("CONFIG", "SET", "repl-diskless-sync-delay", 0)
    redis.call("SET", "key", 1)
    replica = lab.start(lab.tanist)
    replica.call("CONFIG", "SET", "save", "3600 1")
    replica.call("REPLICAOF", "127.0.0.1", redis.port)
    wait("a snapshot", lambda: replica.field("rdb_saves") != "0", TIMEOUT)
    # Only Redis accepts two functions whose names differ in case.
    redis.call("FUNCTION", "LOAD", "#!lua name=l\n" + "".join(f"redis.register_function('{name}', function() end)\n" for name in "fF"))
    wait("two attempts", lambda: replica.log().count("Function already exists") >= 3, TIMEOUT)
    assert replica.call("DBSIZE") == "1" and replica.field("slave_priority") == "100"
    replica.call("CONFIG", "SET", "repl-diskless-load", "flushdb")
    wait("priority 0", lambda: replica.field("slave_priority") == "0", TIMEOUT)


def test_stock_configuration_starts(lab):
    stock = lab.redis[0].parent.parent / "etc/redis.conf"
    lines = [line for line in stock.read_text().splitlines() if not line.startswith(("port", "bind", "dir", "pidfile", "logfile"))]
    extra = ["loadmodule /lib/rejson.so", "loadmodule /lib/redisearch.so", "user app on nopass +@all -@json -@array", "maxmemory-policy allkeys-lrm", "repl-diskless-load flushdb"]
    node, redis = lab.start(lab.tanist, *lines, *extra), lab.start(lab.redis)
    assert "FT.* will be missing" in node.log() and node.call("JSON.SET", "document", "$", "1") == "OK"
    settings = redis.call("CONFIG", "GET", "*")
    own = {"port", "bind", "dir", "replicaof", "slaveof"}
    lab.start(lab.tanist, *(f'{name} "{text}"' for name, text in zip(settings[::2], settings[1::2]) if text and name not in own))
    for member in (node, redis):
        member.call("SET", "a", "hello")
    missing = {name for name in redis.info("all").keys() - node.info("all").keys() if not name.startswith(("cmdstat", "latency_"))}
    assert missing <= {"module"}, missing


class Producer(threading.Thread):
    """Repeats each command until it is acknowledged, which the commands of Redis 8 make safe."""

    def __init__(self, sentinels):
        super().__init__(daemon=True)
        self.client, self.done, self.stops = Client.of(sentinels, are_sentinels=True), 0, False

    def call(self, *words):
        while (reply := self.client.call(*words)) is None or str(reply).startswith(("-READONLY", "-LOADING", "-MASTERDOWN")):
            time.sleep(0.02)
        assert not str(reply).startswith("-") or reply == "-1", f"{words}: {reply}"
        return reply

    def run(self):
        self.call("XGROUP", "CREATE", "jobs", "g", 0, "MKSTREAM")
        while not self.stops:
            number = self.done + 1
            self.call("XADD", "log", "IDMP", "writer", number, "*", "n", number)
            self.call("INCREX", "count", "UBOUND", number, "SATURATE")
            self.call("SET", f"key:{number}", number, "IFNE", number)
            self.call("DELEX", f"key:{number - 5}", "IFEQ", number - 5)
            self.call("HSETEX", "fields", "FIELDS", 1, number, "v", "EXAT", LATER)
            job = self.call("XADD", "jobs", "IDMPAUTO", "writer", "*", "n", number)
            self.call("XREADGROUP", "GROUP", "g", "c", "COUNT", 2, "CLAIM", 9999999, "STREAMS", "jobs", ">")
            self.call(*(["XNACK", "jobs", "g", "FAIL"] if number % 3 == 0 else ["XACKDEL", "jobs", "g", "ACKED"]), "IDS", 1, job)
            self.done = number
            time.sleep(0.01)

    def await_progress(self):
        goal = self.done + 5
        wait("writes", lambda: self.done >= goal or not self.is_alive(), TIMEOUT)
        assert self.is_alive()


def test_group_is_replaced_and_restored_under_load(lab):
    nodes, sentinel_of_redis = lab.site.nodes(command=lab.redis), [lab.redis[0].with_name("redis-sentinel")]
    sentinels = lab.site.sentinels(nodes, command=sentinel_of_redis)
    writer = Producer(sentinels)
    writer.start()

    def primary():
        [found] = [node for node in nodes if node.field("role") == "master"]
        return found

    def await_health():
        writer.await_progress()
        run(lab.site.program, "status", "--sentinel", sentinels[1], "--wait", TIMEOUT)

    def replace_node(index, command, leader):
        nodes[index].shut_down("NOSAVE")
        nodes[index] = lab.replica(command, leader, port=nodes[index].port)

    def replace_sentinel(index, command):
        sentinels[index].command = command
        sentinels[index].restart()

    def replace_nodes(command, then):
        last = nodes.index(primary())
        for index in [*({0, 1, 2} - {last}), last]:
            if index == last:
                run(lab.site.program, "failover", "--sentinel", sentinels[1])
                await_health()
            replace_node(index, command, primary())
            then(index)
            await_health()

    replace_nodes(lab.tanist, lambda index: replace_sentinel(index, [lab.site.program, "sentinel"]))
    for node in nodes:
        node.call("CONFIG", "SET", "repl-redis-version", "8.8")
    replace_nodes(lab.redis, lambda _: None)
    for index, sentinel in enumerate(sentinels):
        lines = sentinel.config.read_text().splitlines()
        kept = ("port", "bind", "sentinel monitor", "sentinel myid", "sentinel down-after", "sentinel config-epoch", "sentinel current-epoch")
        sentinel.kill()
        sentinel.config.write_text("".join(f"{line}\n" for line in lines if line.startswith(kept)))
        replace_sentinel(index, sentinel_of_redis)
        writer.await_progress()
    writer.stops = True
    writer.join()
    expected, numbers = contents(primary().connect()), [str(number) for number in range(1, writer.done + 1)]
    assert [fields[1] for _, fields in expected["log"][1][0]["entries"]] == numbers, "each entry must be there once"
    assert expected["count"][1] == numbers[-1] and {key for key in expected if ":" in key} == {f"key:{number}" for number in numbers[-5:]}
    assert expected["fields"][1] == (sorted(numbers), ["v"] * len(numbers), [str(LATER * 1000)] * len(numbers))
    for node in set(nodes) - {primary()}:
        catch_up(node, primary())
        assert_equal("a replica", contents(node.connect()), expected)

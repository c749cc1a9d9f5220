"""Tests the proxy of a cluster without a library: each kind of command, and random ones beside a single server."""

import concurrent.futures
import hashlib
import random
import signal
import socket
import threading

import pytest

from tests.lab.faults import send
from tests.lab.processes import TIMEOUT, wait
from tests.lab.resp import Link, encoded, value

# A busy machine must not cause further failovers.
PATIENT = ("quorum-commit yes", "cluster-node-timeout 30000", "cluster-silent-after 0", "cluster-databases 2")
# Hash tags with their slots, one in each third of the slots.
SLOTS = {"{b}": 3300, "{c}": 7365, "{a}": 15495}
CROSS_SLOT = b"-CROSSSLOT Keys in request don't hash to the same slot"
NULL = b"-1"


class Cluster:
    """Three shards and a proxy."""

    def __init__(self, site, *lines, replicas=1):
        self.site, self.nodes = site, site.cluster(*(lines or PATIENT), replicas=replicas)
        if replicas:
            self.await_health()
        self.proxy = site.proxy(self.nodes[:1], kind="cluster")

    def await_health(self):
        self.site.tanist("status", "--cluster", ",".join(map(str, self.nodes)), "--wait", TIMEOUT)

    def owner(self, key):
        return wait(f"the owner of {key}", lambda: next((node for node in self.nodes if node.call("EXISTS", key) in ("0", "1")), None))

    def shard_of(self, primary):
        shard = primary.call("CLUSTER", "MYSHARDID")
        return [node for node in self.nodes if node.call("CLUSTER", "MYSHARDID") == shard]

    def move(self, slots, target):
        self.site.tanist("cluster", "move", slots, "--to", target, "--yes")

    def crash(self, primary):
        primary.kill()
        primary.start()
        self.await_health()

    def switch_over(self, primary):
        [replica] = set(self.shard_of(primary)) - {primary}
        replica.order("CLUSTER", "FAILOVER")
        replica.await_field("role", "master")
        self.await_health()


def run(link, *lines):
    """Sends a pipeline. Returns its replies."""
    link.sock.sendall(b"".join(encoded(line.split()) for line in lines))
    return [next_value(link) for _ in lines]


def next_value(link):
    return value(link.reply())


def scan(link, between_pages):
    cursor, keys = b"0", set()
    while True:
        cursor, page = link.call("SCAN", cursor, "COUNT", 100)
        keys.update(page)
        if cursor == b"0":
            return keys
        assert int(cursor) < 2**53
        between_pages(len(keys))


def test_commands_for_several_shards(site):
    link = Cluster(site, "cluster-databases 2", replicas=0).proxy.connect()
    assert run(link, "MSET a 1 b 2 c 3 a 4", "MGET c x a b a", "EXISTS a b a x", "DBSIZE") == [b"OK", [b"3", NULL, b"4", b"2", b"4"], b"3", b"3"]
    assert link.call("JSON.GET").startswith(b"-ERR unknown command"), "Dapr would change its format"
    assert sorted(link.call("KEYS", "*")) == [b"a", b"b", b"c"] and link.call("RANDOMKEY") in (b"a", b"b", b"c")
    assert run(link, "RENAME a b", "MSETNX x 1 y 2", "SUNION a b", "BLPOP a b 0") == [CROSS_SLOT] * 4
    assert run(link, "SELECT 1", "MSET a 5 b 6", "FLUSHDB SYNC", "DBSIZE", "SELECT 0", "DEL a b x") == [b"OK"] * 3 + [b"0", b"OK", b"2"]
    digest = link.call("SCRIPT", "LOAD", "return KEYS[1]")
    assert [link.call("EVALSHA", digest, 1, key) for key in "abc"] == [b"a", b"b", b"c"]
    assert link.call("SCRIPT", "EXISTS", digest, "0" * 40) == [b"1", b"0"] and link.call("WAIT", 0, 0) == b"0"
    digest = hashlib.sha1(b"return(7)").hexdigest()
    assert run(link, "EVAL return(7) 1 a", f"EVALSHA {digest} 1 b", "MULTI", f"EVALSHA {digest} 1 c", "EXEC")[1::3] == [b"7", [b"7"]]
    [[first, last, [host, port, *_]]] = link.call("CLUSTER", "SLOTS")
    assert (first, last, host.decode(), int(port)) == (b"0", b"16383", *link.sock.getpeername())
    for line in ("CONFIG SET maxmemory 1", "MONITOR", "CLIENT TRACKING ON", "CLIENT REPLY OFF", "PSUBSCRIBE __keyevent@0__:*"):
        assert link.call(*line.split()).startswith(b"-ERR The proxy of a cluster cannot run"), line
    assert run(link, "SCRIPT FLUSH", "EVAL return(7) 1 a", f"EVALSHA {digest} 1 b") == [b"OK", b"7", b"7"]
    assert run(link, "MULTI", "SET a 1", "SET b 1", "EXEC", "MGET a b") == [b"OK", b"QUEUED", b"QUEUED", CROSS_SLOT, [NULL, NULL]]
    assert run(link, "MULTI", "SET a 1", "FLUSHALL", "EXEC", "DBSIZE")[3:] == [b"-EXECABORT Transaction discarded because of previous errors.", b"1"]


def test_fieldsets_documents_and_filters_follow_their_slots(site):
    cluster = Cluster(site, *PATIENT, "json-commands yes", "bloom-commands yes")
    link, target = cluster.proxy.connect(), cluster.owner("c")
    assert run(link, "HIMPORT PREPARE kept f", "HIMPORT PREPARE gone f", "HIMPORT SET a gone 1", "HIMPORT SET b gone 2") == [b"OK"] * 4
    assert run(link, "HIMPORT DISCARD gone", "JSON.SET {a}d $ [1]", "JSON.SET {b}d $ [2]", "BF.ADD {a}f x") == [b"1", b"OK", b"OK", b"1"]
    assert all(reply.startswith(b"-ERR no such fieldset") for reply in run(link, *(f"HIMPORT SET {key} gone 3" for key in "abc")))
    cluster.move(str(SLOTS["{a}"]), target)
    cluster.crash(target)
    assert run(link, "HIMPORT SET a kept 4", "HGET a f", "JSON.ARRAPPEND {a}d . 5", "BF.MEXISTS {a}f x y") == [b"OK", b"4", b"2", [b"1", b"0"]]
    assert run(link, "MULTI", "DEL {a}f", "EXEC NX a", "MULTI", "DEL {a}f", "EXEC XX b", "JSON.GET {a}d")[2::3] == [NULL, CROSS_SLOT]


def test_long_pipeline_whose_client_reads_last(site):
    link, count = Cluster(site, replicas=0).proxy.connect(), 30_000
    assert link.call("MSET", "a", "x" * 1000, "b", "y" * 5_000_000) == b"OK"
    link.sock.sendall(b"".join(encoded(["GET", "a"]) + encoded(["INCRBY", "c" * 500, 1]) for _ in range(count)) + encoded(["GET", "b"]))
    link.sock.shutdown(socket.SHUT_WR)
    assert [next_value(link) for _ in range(2 * count)][1::2] == [b"%d" % (number + 1) for number in range(count)]
    assert len(next_value(link)) == 5_000_000
    wait("the end of the connection", link.is_closed)


def refused_by_one_shard(link, key):
    return link.call("AUTH", "app", "pw") == b"OK" and link.call("SET", key, 1).startswith(b"-WRONGPASS") and link


@pytest.mark.site(password="secret")
def test_logins_and_permissions_are_those_of_the_nodes(site):
    cluster = Cluster(site, replicas=0)
    link = Link(cluster.proxy.port)
    assert all(reply.startswith(b"-NOAUTH") for reply in run(link, "MULTI", "GET a", "CLUSTER SLOTS", "KEYS *", "SUBSCRIBE a"))
    assert link.call("MGET", *"abcdefghijk") == b"-ERR Protocol error: unauthenticated multibulk length"
    for node in cluster.nodes:
        node.order("ACL", "SETUSER", "app", "on", ">pw", "~*", "+@all", "-multi")
    link = Link(cluster.proxy.port)
    assert run(link, "AUTH secret", "SET a 1", "AUTH app pw") == [b"OK"] * 3
    key = next(key for key in "bc" if "user=app" not in cluster.owner(key).call("CLIENT", "LIST"))
    cluster.owner(key).order("ACL", "DELUSER", "app")
    assert run(link, "MULTI", "INCR a", "EXEC")[2].startswith(b"-EXECABORT Transaction discarded because of: NOPERM")
    assert run(link, "GET a", "RESET", "GET a") == [b"1", b"RESET", b"-NOAUTH Authentication required."]
    assert link.call("UNSUBSCRIBE").startswith(b"-NOAUTH")
    # The handshake can have used any shard.
    link = wait("a refusal", lambda: refused_by_one_shard(Link(cluster.proxy.port), key))
    assert cluster.owner(key).call("EXISTS", key) == "0"
    wait("the end of the connection", link.is_closed)


def test_waiting_clients_follow_their_slots(site):
    cluster = Cluster(site)
    worker, reader, watcher, subscriber, writer = (cluster.proxy.connect() for _ in range(5))
    worker.send("BLPOP", "{a}jobs", 0)
    reader.send("XREAD", "BLOCK", 0, "STREAMS", "{a}log", "$")
    assert run(watcher, "WATCH {a}k") + run(subscriber, "SSUBSCRIBE {a}", "SSUBSCRIBE {b}", "SUBSCRIBE x") == [
        b"OK", [b"ssubscribe", b"{a}", b"1"], [b"ssubscribe", b"{b}", b"2"], [b"subscribe", b"x", b"1"]]  # fmt: skip
    cluster.owner("a").await_field("blocked_clients", 2)
    target = cluster.owner("c")
    cluster.move(f"0,{SLOTS['{a}']}", target)
    target.await_field("blocked_clients", 2)
    wait("the subscriptions", lambda: run(writer, "PUBSUB SHARDNUMSUB {a}", "PUBSUB NUMSUB x") == [[b"{a}", b"1"], [b"x", b"1"]])
    cluster.crash(target)
    assert run(writer, "RPUSH {a}jobs job", "XADD {a}log 1-1 f v", "SPUBLISH {a} one") == [b"1", b"1-1", b"1"]
    assert (next_value(worker), next_value(reader)) == ([b"{a}jobs", b"job"], [[b"{a}log", [[b"1-1", [b"f", b"v"]]]]])
    assert next_value(subscriber) == [b"smessage", b"{a}", b"one"]
    assert (writer.call("PUBLISH", "x", "two"), next_value(subscriber)) == (b"1", [b"message", b"x", b"two"])
    assert run(watcher, "MULTI", "SET {a}k 1", "EXEC", "WATCH {a}k", "MULTI", "INCR {a}k", "EXEC")[2::4] == [NULL, [b"1"]]
    assert run(watcher, "WATCH {a}k") + run(writer, "INCR {a}k") + run(watcher, "MULTI", "INCR {a}k", "EXEC")[2:] == [b"OK", b"2", NULL]


def test_subscribers_get_each_message_once_while_shards_come_and_go(site):
    cluster, stop = Cluster(site), threading.Event()
    publisher, subscriber = cluster.proxy.connect(), cluster.proxy.connect()
    assert [reply[2] for reply in run(subscriber, "SUBSCRIBE x", "PSUBSCRIBE y*", "SSUBSCRIBE {a}")] == [b"1", b"2", b"1"]

    def exchange():
        count = 0
        while not stop.is_set():
            assert [reply.isdigit() for reply in run(publisher, f"PUBLISH x {count}", f"PUBLISH y {count}", f"SPUBLISH {{a}} {count}")] == [True] * 3
            assert sorted(next_value(subscriber)[-2:] for _ in range(3)) == [[name, b"%d" % count] for name in (b"x", b"y", b"{a}")]
            count += 1
        return count

    with concurrent.futures.ThreadPoolExecutor() as pool:
        exchanged = pool.submit(exchange)
        try:
            for tag in "cacac":
                cluster.move(f"0,{SLOTS['{a}']}", cluster.owner("b" if tag == "a" else tag))
            leaving, rest = cluster.shard_of(cluster.owner("c")), cluster.owner("b")
            site.tanist("cluster", "remove", *leaving, "--cluster", rest, "--yes")
        finally:
            stop.set()
    assert exchanged.result() > 0 and run(subscriber, "PING") == [[b"pong", b""]]


def test_failover_closes_only_the_subscribers_that_may_lack_a_message_of_another_shard(site):
    cluster = Cluster(site)
    publisher, *subscribers = (cluster.proxy.connect() for _ in range(4))
    for link, line in zip(subscribers, ["SUBSCRIBE result", "PSUBSCRIBE r*t", "SUBSCRIBE news"], strict=True):
        run(link, line)
    [replica] = set(cluster.shard_of(primary := cluster.owner("b"))) - {primary}
    (direct := replica.connect()).call("SUBSCRIBE", "result")
    assert run(publisher, "MULTI", "SET a 1", "PUBLISH result done", "EXEC", "PUBLISH news 1")[3:] == [[b"OK", b"0"], b"1"]
    assert [next_value(link)[-1] for link in (direct, *subscribers)] == [b"done"] * 3 + [b"1"]
    cluster.switch_over(primary)
    wait("the end of the connections", lambda: all(link.is_closed() for link in subscribers[:2]))
    assert publisher.call("PUBLISH", "news", 2) == b"1" and next_value(subscribers[2])[-1] == b"2"


def test_subscriber_that_lags_follows_before_the_backlog_has_wrapped(site):
    cluster = Cluster(site, *PATIENT, "repl-backlog-size 1mb")
    publisher, subscriber, target = cluster.proxy.connect(), cluster.proxy.connect(), cluster.owner("a")
    assert subscriber.call("HELLO", 3) and run(subscriber, "SUBSCRIBE x")
    assert [publisher.call("PUBLISH", "x", bytes([number]) * 100_000) for number in range(150)] == [b"1"] * 150
    cluster.move(0, target)
    wait("the subscription", lambda: publisher.call("PUBSUB", "NUMSUB", "x") == [b"x", b"1"])
    assert [publisher.call("SET", "a", "x" * 1_000_000) for _ in range(5)] == [b"OK"] * 5
    assert [next_value(subscriber)[2][0] for _ in range(150)] == list(range(150))
    target.order("ACL", "SETUSER", "default", "-ping")
    assert run(subscriber, "CLIENT SETNAME late") + run(subscriber, "UNSUBSCRIBE") == [b"OK", [b"unsubscribe", b"x", b"0"]]


def test_blocked_command_that_has_moved_ends_with_its_client(site):
    cluster = Cluster(site, replicas=0)
    source, target, link = cluster.owner("a"), cluster.owner("b"), cluster.proxy.connect()
    link.send("BLPOP", "a", 0)
    source.await_field("blocked_clients", 1)
    cluster.move(SLOTS["{a}"], target)
    target.await_field("blocked_clients", 1)
    link.sock.close()
    target.await_field("blocked_clients", 0)


def test_scan_skips_nothing_in_moves_and_failovers(site):
    cluster = Cluster(site)
    link, keys = cluster.proxy.connect(), {f"{tag}{number}".encode() for tag in ("", *SLOTS) for number in range(1000)}
    assert link.call("MSET", *(word for key in keys for word in (key, 1))) == b"OK"
    # Each comes in the middle of a large slot.
    faults = {700: lambda: cluster.move(SLOTS["{b}"], cluster.owner("a")), 2500: lambda: cluster.crash(cluster.owner("c"))}
    assert scan(link, lambda found: [faults.pop(at)() for at in list(faults) if at < found]) == keys and not faults


def test_shard_that_is_down_delays_only_its_clients(site):
    cluster = Cluster(site, "cluster-node-timeout 500", replicas=0)
    down, other, waiting = cluster.owner("a"), cluster.owner("b"), cluster.proxy.connect()
    assert waiting.call("INCR", "a") == b"1"
    send(signal.SIGSTOP, [down])
    waiting.send("INCR", "a")
    wait("the failure of the shard", lambda: "cluster_state:fail" in other.call("CLUSTER", "INFO"))
    wait("the proxy has noticed it", lambda: cluster.proxy.metric("tanist_proxy_primary_known") == 0)
    for number in range(1, 10):
        assert run(cluster.proxy.connect(), "PING", "INCR b", "EVAL return(redis.call('GET',KEYS[1])) 1 b") == [b"PONG", *[b"%d" % number] * 2]
    send(signal.SIGCONT, [down])
    assert next_value(waiting) == b"2"


def test_shard_that_is_full_or_frozen_stops_no_client_without_keys_there(site):
    cluster = Cluster(site, "cluster-node-timeout 60000", replicas=0)
    sick, early = cluster.owner("a"), [cluster.proxy.connect() for _ in range(15)]
    assert [run(link, "CLIENT SETNAME app", "EXISTS b") for link in early] == [[b"OK", b"0"]] * 15
    sick.order("CONFIG", "SET", "maxclients", 1)
    assert [run(cluster.proxy.connect(), "PING", "EXISTS b") for _ in range(15)] == [[b"PONG", b"0"]] * 15
    send(signal.SIGSTOP, [sick])
    links = early + [cluster.proxy.connect() for _ in range(15)]
    for link in links:
        link.send("PING")
    assert [next_value(link) for link in links] == [b"PONG"] * 30


def test_timeout_closes_only_a_client_that_is_idle_on_all_shards(site):
    proxy = Cluster(site, "timeout 1", replicas=0).proxy
    idle, busy, subscriber, uploader = (proxy.connect() for _ in range(4))
    uploader.sock.sendall(b"PING\r\n*2\r\n$4\r\nECHO\r\n$9999\r\n")
    assert run(subscriber, "CLIENT SETNAME s", "SUBSCRIBE x")[0] == b"OK" and run(busy, "WATCH a") == [b"OK"]
    assert run(idle, "MGET a b c") == [[NULL] * 3]
    wait("the end of the idle client", lambda: busy.call("INCR", "b") and uploader.sock.send(b"x") and idle.is_closed())
    assert next_value(uploader) == b"PONG" and not uploader.is_closed()
    assert run(busy, "MULTI", "PUBLISH x y", "EXEC")[2] != NULL and next_value(subscriber) == [b"message", b"x", b"y"]


def test_commands_of_a_client_that_closes_at_once_run(site):
    proxy = Cluster(site, replicas=0).proxy
    for _ in range(30):
        with proxy.connect().sock as sock:
            sock.sendall(b"SELECT 0\r\nCLIENT SETNAME brief\r\nINCR a\r\n")
    link = proxy.connect()
    wait("all increments", lambda: link.call("GET", "a") == b"30")


@pytest.mark.parametrize("name", ["MULTI", "EXEC"])
def test_transaction_without_its_command_has_no_effect(site, name):
    link = Cluster(site, f'rename-command {name} ""', replicas=0).proxy.connect()
    *_, failure, count = run(link, "MULTI", "INCR a", "EXEC", "INCR a")
    assert (failure[:1], count) == (b"-", b"1")


def test_exit_of_the_proxy_delivers_a_pop_that_waits_for_its_commit(site):
    cluster = Cluster(site)
    primary, worker = cluster.owner("a"), cluster.proxy.connect()
    [replica] = set(cluster.shard_of(primary)) - {primary}
    worker.send("BLPOP", "a", 0)
    primary.await_field("blocked_clients", 1)
    send(signal.SIGSTOP, [replica])
    (producer := primary.connect()).send("RPUSH", "a", "job")
    primary.await_field("blocked_clients", 0)
    send(signal.SIGTERM, [cluster.proxy])
    wait("the end of its listener", lambda: not is_listening(cluster.proxy.port))
    send(signal.SIGCONT, [replica])
    assert (next_value(producer), next_value(worker)) == (b"1", [b"a", b"job"])


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def test_removed_node_that_joins_another_cluster_is_not_followed(site):
    cluster, other = Cluster(site, replicas=0), site.cluster(*PATIENT, replicas=0)
    link, removed = cluster.proxy.connect(), cluster.owner("b")
    proxy = site.proxy(cluster.nodes, kind="cluster")
    assert link.call("MSET", "a", 1, "b", 2, "c", 3) == b"OK"
    site.tanist("cluster", "remove", removed, "--cluster", cluster.owner("a"), "--yes")
    site.tanist("cluster", "add", removed, "--cluster", other[0], "--yes")
    wait("the warning", lambda: "it belongs to another cluster" in proxy.log())
    for each in (cluster.proxy, proxy, site.proxy(cluster.nodes, kind="cluster")):
        assert each.connect().call("MGET", "a", "b", "c") == [b"1", b"2", b"3"]


def test_proxy_outlives_all_its_first_nodes(site):
    cluster = Cluster(site, replicas=0)
    link, subscriber = cluster.proxy.connect(), cluster.proxy.connect()
    assert run(link, "MSET a 1 b 2 c 3") + run(subscriber, "PSUBSCRIBE *") == [b"OK", [b"psubscribe", b"*", b"1"]]
    new = site.cluster_nodes(2, *PATIENT)
    site.tanist("cluster", "add", *new, "--cluster", cluster.nodes[0], "--yes")
    site.tanist("cluster", "remove", *cluster.nodes, "--cluster", new[0], "--yes")
    for node in cluster.nodes:
        node.kill()
    assert run(link, "MGET a b c", "DBSIZE", "PUBLISH x y") == [[b"1", b"2", b"3"], b"3", b"1"]
    assert next_value(subscriber) == [b"pmessage", b"*", b"x", b"y"]


def test_client_that_reads_late_outlasts_the_removal_of_its_shard(site):
    cluster = Cluster(site, replicas=0)
    link, removed, rest = cluster.proxy.connect(), cluster.owner("a"), cluster.owner("b")
    assert link.call("SETRANGE", "a", 999_999, "x") == b"1000000"
    link.sock.sendall((encoded(["GET", "a"]) + encoded(["INCR", "{a}n"])) * 100)
    wait("the first increments", lambda: removed.call("EXISTS", "{a}n") == "1")
    site.tanist("cluster", "remove", removed, "--cluster", rest, "--yes")
    wait("the remaining replies", lambda: " cmd=get " not in removed.call("CLIENT", "LIST"))
    removed.kill()
    assert [next_value(link) for _ in range(200)][1::2] == [b"%d" % (number + 1) for number in range(100)]


def test_functions_reach_a_shard_that_has_no_slots_now(site):
    cluster = Cluster(site, "cluster-allow-replica-migration no", replicas=0)
    link, emptied = cluster.proxy.connect(), cluster.owner("b")
    library = "#!lua name=l\nredis.register_function('f', function() return {} end)"
    assert link.call("FUNCTION", "LOAD", library.format(1)) == b"l"
    cluster.move("0-5460", cluster.owner("a"))
    assert link.call("FUNCTION", "LOAD", "REPLACE", library.format(2)) == b"l"
    assert emptied.call("FCALL", "f", 0) == "2"


@pytest.mark.needs("redis-server")
def test_node_of_redis_is_refused(site):
    [node] = site.cluster_nodes(1, command=["redis-server"])
    proxy = site.proxy([node], kind="cluster", is_served=False)
    wait("the explanation", lambda: "so the proxy cannot serve its slots" in proxy.log())


# T is a hash tag, K a key with that, X a key of any slot, and N a number.
IN_ONE_SLOT = """\
INCRBY Tn N|APPEND Ts N|GET K|SET K N GET|GETDEL K|TYPE K|RENAME K K|COPY K K|MSETNX K N K N|RPUSH Tl N N|LPOP Tl|LRANGE Tl 0 -1
LMOVE Tl K LEFT RIGHT|BLMOVE Tl Tl LEFT RIGHT 0.001|HINCRBY Th N N|HGET Th N|SADD Tu N|SMISMEMBER Tu N N|ZINCRBY Tz N N
ZRANGE Tz 0 -1 WITHSCORES|ZUNIONSTORE K 1 Tz|XADD Tx N-* f N|XRANGE Tx - + COUNT 3|EVAL return(redis.call('INCR',KEYS[1])) 1 K
PING|ECHO N|GET|NONSENSE K"""
OTHERS = """\
MGET X X X X|MSET X N X N X N|MSET X N X|DEL X X|UNLINK X X|EXISTS X X X|TOUCH X X|DBSIZE|KEYS *|SELECT 0|SELECT 1|HELLO 2|HELLO 3
CLIENT SETNAME N|CLIENT GETNAME|EXEC|DISCARD|UNWATCH|UNSUBSCRIBE N|PUBLISH N N"""


def random_commands(rng):
    """Returns a command, or a transaction."""
    tag = rng.choice(list(SLOTS))

    def fill(word):
        key = lambda tag: tag + rng.choice("nslhzk")
        if word in ("K", "X"):
            return key(tag if word == "K" else rng.choice(list(SLOTS)))
        return str(rng.randrange(9)) + word[1:] if word in ("N", "N-*") else tag + word[1] if word[0] == "T" and len(word) == 2 else word

    def draw(lines):
        return [fill(word) for word in rng.choice(lines.replace("\n", "|").split("|")).split()]

    if rng.random() < 0.1:
        return [["MULTI"], *(draw(IN_ONE_SLOT) for _ in range(rng.randrange(4))), [rng.choice(["EXEC"] * 9 + ["DISCARD"])]]
    return [["FLUSHDB"] if rng.random() < 0.002 else draw(IN_ONE_SLOT if rng.random() < 0.8 else OTHERS)]


def comparable(words, reply):
    """The reply to `HELLO` describes the server."""
    return reply[0] if words[0] == "HELLO" else sorted(reply) if words[0] == "KEYS" else reply


def compare(links, rng, stop):
    """Sends the same pipelines to both. Returns the number of commands."""
    count = 0
    while not stop.is_set():
        commands = [words for _ in range(rng.choice([1, 5, 50])) for words in random_commands(rng)]
        for link in links:
            link.sock.sendall(b"".join(map(encoded, commands)))
        for words in commands:
            ours, theirs = (comparable(words, link.reply()) for link in links)
            assert ours == theirs, words
        count += len(commands)
    return count


def test_random_commands_have_the_replies_of_one_server(site, seed, options):
    cluster, rng, stop = Cluster(site), random.Random(seed), threading.Event()
    links = [cluster.proxy.connect(), site.node().connect()]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        compared = pool.submit(compare, links, random.Random(seed), stop)
        try:
            for _ in range(options.count or 30):
                tag = rng.choice(list(SLOTS))
                if rng.random() < 0.5:
                    cluster.move(SLOTS[tag], rng.choice(cluster.nodes))
                else:
                    rng.choice([cluster.crash, cluster.switch_over])(cluster.owner(tag))
                if compared.done():
                    break
        finally:
            stop.set()
    print(f"{compared.result()} commands")
    assert compared.result() > 0 and "closed a connection" not in cluster.proxy.log()

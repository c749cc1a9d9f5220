"""The applications that use redis-py. Each has a client and a thread of its own, and its function returns its call."""

import os
import sys
import threading

import redis
from events import call_repeatedly, connect, consume, is_signalled, report

SCANNED_ELEMENTS = 1000


def spawn(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def push(name, client, key):
    return lambda number: client.rpush(key, number)


def push_by_url(name, client, key):
    """Unlike `Redis(host, port)`, a client from a URL repeats no command."""
    return push(name, redis.from_url("redis://{host}:{port}".format(**client.get_connection_kwargs())), key)


def transaction(name, client, key):
    def call(number):
        with client.pipeline(transaction=True) as pipeline:
            pipeline.rpush(key, number)
            pipeline.rpush(f"{key}:copy", number)
            pipeline.execute()

    return call


def lock(name, client, key):
    def call(number):
        with client.lock(f"{key}:lock", timeout=10):
            client.rpush(key, number)

    return call


def evalsha(name, client, key):
    digest = client.script_load(f"return redis.call('RPUSH', KEYS[1], ARGV[1]) -- {key}")
    return lambda number: client.evalsha(digest, 1, key, number)


def pubsub(name, client, key):
    subscriber = connect("client").pubsub()
    subscriber.subscribe(key)
    assert subscriber.get_message(timeout=60)["type"] == "subscribe"
    spawn(consume, name, lambda: (message["data"] for message in subscriber.listen() if message["type"] == "message"))
    return lambda number: client.publish(key, number)


def stream(name, client, key):
    reader = connect("client")
    reader.xgroup_create(key, "workers", mkstream=True)

    def receive():
        for _, entries in reader.xreadgroup("workers", "worker", {key: ">"}, block=250):
            yield from (fields[b"number"] for _, fields in entries)
            reader.xack(key, "workers", *(entry for entry, _ in entries))

    spawn(consume, name, receive)
    return lambda number: client.xadd(key, {"number": number})


class Scan:
    """An iteration that keeps its cursor if a step fails. `fetch` takes a cursor, and returns the next one and elements."""

    def __init__(self, fetch, elements):
        self.fetch, self.unseen, self.cursor, self.is_complete = fetch, set(elements), 0, False

    def step(self):
        self.cursor, found = self.fetch(self.cursor)
        self.unseen -= {item[0] if isinstance(item, tuple | list) else item for item in found}
        self.is_complete = self.cursor == 0


def scan(name, client, key):
    """Runs the first half of each kind of scan before the fault, and the second half after the failover."""
    elements = {f"{key}:element:{number}".encode(): number for number in range(SCANNED_ELEMENTS)}
    client.mset(elements)
    client.hset(f"{key}:hash", mapping=elements)
    client.sadd(f"{key}:set", *elements)
    client.zadd(f"{key}:zset", elements)

    def scan_keys(cursor):
        if not isinstance(client, redis.RedisCluster):
            return client.scan(cursor, count=100)
        node = client.get_node_from_key(key)
        cursors, keys = client.scan(cursor, count=100, target_nodes=node)
        return cursors[node.name], keys

    scans = {
        "SCAN": Scan(scan_keys, elements),
        "HSCAN": Scan(lambda cursor: client.hscan(f"{key}:hash", cursor, count=100), elements),
        "SSCAN": Scan(lambda cursor: client.sscan(f"{key}:set", cursor, count=100), elements),
        "ZSCAN": Scan(lambda cursor: client.zscan(f"{key}:zset", cursor, count=100), elements),
    }
    for command, one in scans.items():
        while len(one.unseen) > SCANNED_ELEMENTS / 2:
            one.step()
            assert not one.is_complete, f"{command} has ended before the fault"

    def call(number):
        may_continue = is_signalled("writable")
        # A write first moves the client to the new primary.
        client.rpush(key, number)
        for command, one in scans.items():
            while may_continue and not one.is_complete:
                one.step()
                if one.is_complete:
                    report(name, "skipped", [command, len(one.unseen)])

    return call


APPLICATIONS = {
    "redis-py": push,
    "redis-py-url": push_by_url,
    **{f"redis-py-{function.__name__}": function for function in (transaction, lock, evalsha, pubsub, stream, scan)},
}

if __name__ == "__main__":
    for name in sys.argv[1:]:
        spawn(call_repeatedly, name, APPLICATIONS[name](name, connect("client"), os.environ["PREFIX"] + name))
    threading.Event().wait()

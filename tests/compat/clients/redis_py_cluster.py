"""Typical use of the cluster client of redis-py: keys on all nodes, hash tags, pipelines, scripts, scans, pub/sub."""

import sys

import redis

port, protocol = int(sys.argv[1]), int(sys.argv[2])
r = redis.RedisCluster("127.0.0.1", port, protocol=protocol, decode_responses=True, socket_timeout=10)


def same(got, expected):
    assert got == expected, f"{got!r}, not {expected!r}"


def next_message(read):
    """Returns the data of the first message that is no confirmation."""
    for _ in range(10):
        message = read(timeout=2)
        if message and message["type"].endswith("message"):
            return message["data"]
    raise AssertionError("no message")


same(len(r.get_primaries()), 3)
keys = [f"k:{n}" for n in range(300)]
with r.pipeline() as pipe:
    for key in keys:
        pipe.set(key, key)
    same(pipe.execute(), [True] * len(keys))
same(r.mget_nonatomic(keys), keys)
same(sorted(r.scan_iter("k:*", count=20)), sorted(keys))
same(r.dbsize(target_nodes=r.PRIMARIES), len(keys))
same(r.cluster_get_keys_in_slot(r.keyslot("k:7"), 10), ["k:7"])

# The client asks the server for the keys of these commands.
same((r.zadd("{z}a", {"x": 1}), r.zadd("{z}b", {"x": 2}), r.zunionstore("{z}c", ["{z}a", "{z}b"])), (1, 1, 1))
same(r.zscore("{z}c", "x"), 3.0)
entry = r.xadd("stream", {"f": "v"})
assert entry in str(r.xread({"stream": 0}))

with r.pipeline(transaction=True) as pipe:
    same(pipe.incr("{u}a").incr("{u}b", 2).execute(), [1, 2])
add = r.script_load("return redis.call('incrby', KEYS[1], ARGV[1])")
same([r.evalsha(add, 1, f"n:{n}", 5) for n in range(10)], [5] * 10)

listener = r.pubsub()
listener.subscribe("news")
same(listener.get_message(timeout=5)["type"], "subscribe")
for node in r.get_primaries():
    r.publish("news", node.name, target_nodes=node)
    same(next_message(listener.get_message), node.name)
sharded = r.pubsub()
sharded.ssubscribe("local")
same(sharded.get_sharded_message(timeout=5)["type"], "ssubscribe")
same(r.spublish("local", "hi"), 1)
same(next_message(sharded.get_sharded_message), "hi")

"""The cluster client of redis-py writes while a primary is killed. It must find the successor, and all its keys."""

import os
import signal
import sys
import time

import redis

port, primary = int(sys.argv[1]), int(sys.argv[2])
r = redis.RedisCluster("127.0.0.1", port, decode_responses=True, socket_timeout=10)
keys = [f"k:{n}" for n in range(300)]
for key in keys:
    if key == "k:100":
        os.kill(primary, signal.SIGKILL)
    # The application sees no error: the client repeats the command.
    assert r.set(key, key), key
assert r.mget_nonatomic(keys) == keys
for _ in range(100):
    if port not in [node.port for node in r.get_primaries()]:
        break
    time.sleep(0.1)
else:
    raise AssertionError("the former primary is still listed")

"""The application that uses Django's cache. Its keys have no hash tag, so they are on all shards."""

import threading

from events import call_repeatedly, connect, report

cache = connect("cache")
cache.set("calls", 0, timeout=None)


def call(number):
    values = {f"page:{number}:{part}": [number, part] for part in range(5)}
    assert all(cache.add(key, value) for key, value in values.items())
    assert cache.get_many(values) == values
    cache.delete_many(values)
    assert not cache.get_many(values)
    report("django", "received", cache.incr("calls") - 1)


call_repeatedly("django", call)
threading.Event().wait()

"""Redis takes part, which has neither epochs nor group ids.

Only Tanist nodes set data aside, so in each scenario one of them has the keys.
"""


from tests.lab.faults import crash, cut, heal, start
from tests.lab.processes import wait
from tests.lab.site import agree, replica_of

from .checks import has, prevented, recoverable, write
from .scenario import MARKS, known_replica, known_sentinels

pytestmark = MARKS


def test_outdated_node_replaces_a_redis_primary(site):
    (redis, b, c), sentinels, early = site.group(primary=site.redis())
    cut([c], [redis])
    later = write(redis, "later", [b])
    crash(b, redis)
    third = write(c, "third")
    assert not has(c, later)
    heal()
    b.start()
    recoverable([b, c], sentinels, early, later, third)


def test_redis_replica_replaces_the_nodes_of_a_sealed_group(site):
    (a, b), sentinels, early = site.group(size=2)
    redis = site.redis(replica_of(a))
    later = write(a, "later", [b, redis])
    wait("the discovery", lambda: all(known_replica(redis) in sentinel.config.read_text() for sentinel in sentinels))
    crash(*sentinels, b, a)
    start(*sentinels)
    prevented([redis], sentinels, early, later)


def test_redis_sentinels_promote_an_empty_replica(site):
    a = site.node()
    redis = site.redis(replica_of(a))
    early = write(a, "early", [redis])
    sentinels = site.sentinels([a, redis], command=["redis-sentinel"])
    cut([a], [redis])
    redis.wipe()
    redis.start()
    crash(a)
    later = write(agree([redis], sentinels), "later")
    assert not has(redis, early)
    heal()
    a.start()
    recoverable([a, redis], sentinels, early, later)


def test_redis_sentinel_switches_over_without_a_pause(site):
    a, b = site.nodes(size=2)
    sentinels = site.sentinels([a, b], command=["redis-sentinel"])
    sentinels[0].insist("SENTINEL", "FAILOVER", "mymaster")
    wait("the promotion", b.is_primary)
    later, third = write(a, "later"), write(b, "third")
    assert not has(b, later)
    recoverable([a, b], sentinels, later, third)


def _let_redis_write_to_the_files(site, is_rewritten):
    # Redis before 7.2 cannot read the snapshots of Tanist.
    lines = ("appendonly yes", 'save ""', "aof-use-rdb-preamble no")
    (a, b, c), sentinels, early = site.group(*lines, quorum_commit=True)
    c.rewrite()
    c.shut_down()
    # The log of the group becomes longer than the file, so the offset does not reveal the writes of Redis.
    a.order("SET", "padding", "x" * 20_000)
    redis = site.redis(*lines, f"dir {c.data}")
    assert has(redis, early)
    later = write(redis, "later")
    if is_rewritten:
        redis.rewrite()
    redis.shut_down()
    c.start()
    recoverable([a, b, c], sentinels, early, later)


def test_redis_appends_to_the_file_of_a_member(site):
    _let_redis_write_to_the_files(site, is_rewritten=False)


def test_redis_rewrites_the_file_of_a_member(site):
    _let_redis_write_to_the_files(site, is_rewritten=True)


def test_new_sentinels_find_only_a_redis_replica(site):
    (a, b, c), sentinels, early = site.group(quorum_commit=True)
    redis = site.redis(replica_of(a))
    agree([a, redis])
    cut([a], [redis])
    later = write(a, "later", [b, c])
    crash(*sentinels, a, b, c)
    for sentinel in sentinels:
        sentinel.configure(*map(known_replica, (b, c, redis)), *known_sentinels(sentinel))
    start(*sentinels)
    third = write(agree([redis], sentinels), "third")
    assert not has(redis, later)
    heal()
    start(a, b, c)
    recoverable([a, b, c, redis], sentinels, early, later, third)

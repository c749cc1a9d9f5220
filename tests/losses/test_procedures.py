"""Procedures that resemble a mix-up of groups, and that a sealed group id must not obstruct."""

import pytest

from tests.lab.faults import crash, start
from tests.lab.processes import wait
from tests.lab.site import PORT, agree, replica_of

from .checks import happens, has, named, prevented, untouched, write
from .scenario import MARKS, SNAPSHOTS, backup_of, restore

pytestmark = MARKS

CACHE = "appendonly no"


def _cache(site):
    nodes, sentinels, _ = site.group(CACHE)
    wait("the record of a cache", lambda: all(" cache" in sentinel.config.read_text() for sentinel in sentinels))
    return nodes, sentinels


def test_nodes_are_pointed_at_a_dead_primary_and_back(site):
    (a, b, c), sentinels, early = site.group()
    crash(a)
    primary = agree([b, c], sentinels)
    replica = c if primary is b else b
    later = write(primary, "later", [replica])
    for node in (primary, replica):
        node.order("REPLICAOF", a.host, PORT)
    primary.order("REPLICAOF", "NO", "ONE")
    replica.order("REPLICAOF", primary.host, PORT)
    agree([b, c], sentinels)
    start(a)
    prevented([a, b, c], sentinels, early, later)


def test_sentinels_follow_a_manual_failover_with_auto(site):
    (a, b, c), sentinels, early = site.group("quorum-commit auto")
    b.await_field("tanist_quorum_members", 3)
    crash(a)
    later = write(agree([b, c], sentinels), "later")
    start(a)
    primary = agree([a, b, c], sentinels)
    write(primary, "later", [a])
    a.order("REPLICAOF", "NO", "ONE")
    wait("the detachment", lambda: all("+foreign-master" in sentinel.log() for sentinel in sentinels))
    for node in (c if primary is b else b, primary):
        node.order("REPLICAOF", a.host, PORT)
    assert agree([a, b, c], sentinels) is a
    a.await_field("tanist_quorum_members", 3)
    third = write(a, "third")
    crash(a)
    prevented([b, c], sentinels, early, later, third)


@pytest.mark.parametrize("backlog", ["16kb", "100mb"])
def test_restarted_replica_does_not_show_a_key_that_was_deleted_meanwhile(site, backlog):
    lines = (f"repl-backlog-size {backlog}", "repl-diskless-sync-delay 2")
    (a, b, c), sentinels, early = site.group("quorum-commit auto", *SNAPSHOTS, *lines)
    c.await_field("tanist_quorum_members", 3)
    c.shut_down()
    a.await_field("tanist_quorum_members", 2)
    for _ in range(200):
        a.order("SET", "padding", "x" * 200_000)
    assert a.call("DEL", *early) == str(len(early))
    later = write(a, "later")
    c.start()
    assert wait("a read", lambda: "old" if has(c, early) else has(c, later) and "new", interval=0) == "new"
    prevented([a, b, c], sentinels, later)


def test_primary_imports_the_data_of_redis(site):
    (a, b, c), sentinels, _ = site.group()
    source = site.redis()
    imported = write(source, "imported")
    c.shut_down()
    a.order("REPLICAOF", source.host, PORT)
    wait("the import", lambda: has(a, imported))
    a.order("REPLICAOF", "NO", "ONE")
    later = write(a, "later", [b])
    start(c)
    wait("the copy", lambda: has(c, later))
    prevented([a, b, c], sentinels, imported, later)


def _restore_on_reinstalled_hosts(site, quorum_commit):
    (a, b, c), sentinels, early = site.group(quorum_commit=quorum_commit)
    backup = backup_of(a)
    unwanted = write(a, "unwanted", [b, c])
    crash(*sentinels, c, b, a)
    a.wipe()
    b.wipe(replica_of(a))
    restore(a, backup)
    start(a, b)
    later = write(a, "later", [b])
    start(*sentinels)
    assert not happens(lambda: named(sentinels[0]) != a.host), "the sentinels do not name the restored node"
    start(c)
    wait("the copy", lambda: has(c, later))
    prevented([a, b, c], sentinels, early, later)
    assert not has(c, unwanted)


def test_backup_is_restored_on_reinstalled_hosts(site):
    _restore_on_reinstalled_hosts(site, quorum_commit=False)


def test_backup_is_restored_on_reinstalled_members(site):
    _restore_on_reinstalled_hosts(site, quorum_commit=True)


def test_cache_returns_with_replicas_at_new_addresses(site):
    (a, b, c), sentinels = _cache(site)
    crash(*sentinels, c, b, a)
    a.wipe()
    start(a)
    nodes = site.nodes(CACHE, primary=a)
    later = write(a, "later")
    start(*sentinels)
    wait("the new replicas", lambda: all(f" {nodes[1].host} " in sentinel.config.read_text() for sentinel in sentinels))
    prevented(nodes, sentinels, later)


def test_empty_node_returns_to_a_cache_with_a_new_id(site):
    (a, b, c), sentinels = _cache(site)
    crash(c, b, a)
    a.wipe()
    b.wipe(replica_of(a))
    start(a, b)
    wait("the end of the former id", lambda: all("former id" in sentinel.log() for sentinel in sentinels))
    later = write(agree([a, b], sentinels), "later")
    start(c)
    wait("the copy", lambda: has(c, later))
    prevented([a, b, c], sentinels, later)


def test_other_group_has_all_addresses_until_the_sentinels_are_reset(site):
    (a, b), sentinels, _ = site.group(size=2)
    crash(*sentinels, b, a)
    others = [site.node(host=a.host), site.node(replica_of(a), host=b.host)]
    agree(others)
    their_sentinels = site.sentinels(others)
    theirs = write(others[0], "theirs", others)
    start(*sentinels)
    untouched(others, theirs)
    assert not any(map(named, sentinels)), "clients are sent to the other group"
    assert "`SENTINEL RESET mymaster`" in site.tanist("status", "--sentinel", sentinels[0], status=1)
    crash(*their_sentinels)
    for sentinel in sentinels:
        sentinel.order("SENTINEL", "RESET", "mymaster")
    prevented(others, sentinels, theirs)

"""A node without the data of its group looks like the founder of that group."""

import time

import pytest

from tests.lab.faults import crash, cut, heal, start
from tests.lab.processes import wait
from tests.lab.site import agree, await_discovery, begin_quorum_commit

from .checks import accept_loss, happens, has, named, offer, prevented, recoverable, write
from .scenario import MARKS, SNAPSHOTS

pytestmark = MARKS


def test_wiped_primary_accepts_writes_before_the_failover(site):
    (a, b, c), sentinels, early = site.group()
    crash(*sentinels)
    a.wipe()
    cut([a], [b, c])
    a.start()
    later = write(a, "later")
    assert not has(a, early)
    heal()
    start(*sentinels)
    prevented([a, b, c], sentinels, early)
    recoverable([a, b, c], sentinels, later)


def _reinstall(nodes, sentinels, quorum_commit):
    """Begins a new group on these servers. Returns its keys."""
    for server in (*nodes, *sentinels):
        server.wipe()
    start(*nodes)
    assert agree(nodes).call("DBSIZE") == "0"
    if quorum_commit:
        begin_quorum_commit(nodes)
    start(*sentinels)
    await_discovery(nodes, sentinels)
    if len(sentinels) > 1:
        wait("a sealed group id", lambda: all(node.field("tanist_group_sealed") != "0" for node in nodes))
    return write(nodes[0], "later", nodes)


def _reinstall_two_hosts(site, quorum_commit):
    (a, b, c), sentinels, early = site.group(quorum_commit=quorum_commit)
    crash(*sentinels, a, b, c)
    later = _reinstall([a, b], sentinels[:2], quorum_commit)
    start(c, sentinels[2])
    assert not offer([c], "third"), "the intact node is a second primary"
    assert c.field("tanist_refusal") == "foreign", "the intact node does not refuse the new group"
    prevented([a, b], sentinels[:2], later)
    recoverable([a, b, c], sentinels[:2], early)


def test_two_reinstalled_hosts_found_a_group(site):
    _reinstall_two_hosts(site, quorum_commit=False)


def test_two_reinstalled_hosts_found_quorum_commit(site):
    _reinstall_two_hosts(site, quorum_commit=True)


def test_quorum_commit_is_founded_again_on_two_wiped_nodes(site):
    (a, b, c), sentinels, early = site.group(quorum_commit=True)
    crash(*sentinels, a, b, c)
    later = _reinstall([a, b], [], quorum_commit=True)
    start(c, *sentinels)
    assert not offer(sentinels, "third"), "the sentinels have sent a client to the second group"
    accept_loss(sentinels[0], c)
    prevented([c], sentinels, early)
    prevented([a, b], [], later)


def test_intact_majority_returns_to_a_reinstalled_host(site):
    (a, b, c), sentinels, early = site.group(quorum_commit=True)
    crash(*sentinels, a, b, c)
    later = _reinstall([a], sentinels[:1], quorum_commit=False)
    start(b, c, *sentinels[1:])
    prevented([b, c], sentinels[1:], early)
    recoverable([a, b, c], sentinels[1:], later)


def test_replica_without_persistence_returns_first(site):
    a, b = site.nodes(size=2)
    _, cache = site.nodes("appendonly no", size=2, primary=a)
    sentinels = site.sentinels([a, b, cache])
    early = write(a, "early", [b, cache])
    crash(*sentinels, a, b, cache)
    start(cache, *sentinels)
    assert "db0" not in cache.info()
    later = offer(sentinels, "later")
    start(a, b)
    recoverable([a, b, cache], sentinels, early, later)


def test_primary_with_a_read_only_directory_restarts(site):
    a = site.node(*SNAPSHOTS)
    early = write(a, "early")
    a.shut_down()
    a.data.chmod(0o555)
    # With this capability, root could still write.
    a.command = ["setpriv", "--bounding-set", "-dac_override", "--inh-caps", "-dac_override", *a.command]
    a.start()
    nodes = site.nodes(size=2, primary=a)
    later = write(a, "later", nodes)
    crash(a)
    assert not list(a.data.glob("*.state"))
    a.start()
    recoverable(nodes, [], early, later)


def _group_with_auto(site, *lines):
    nodes, sentinels, early = site.group("quorum-commit auto", *lines)
    for node in nodes:
        node.await_field("tanist_quorum_members", 3)
    return nodes, sentinels, early


@pytest.mark.parametrize("pause", [0, 2])
def test_wiped_primary_with_auto_acknowledges_no_write(site, pause):
    (a, b, c), sentinels, early = _group_with_auto(site)
    a.wipe()
    time.sleep(pause)
    a.start()
    assert not offer([a], "stray")
    prevented([a, b, c], sentinels, early)


@pytest.mark.parametrize("pause", [4, 7.3])
def test_wiped_primary_whose_host_was_off_acknowledges_no_write(site, pause):
    (a, b, c), sentinels, early = _group_with_auto(site)
    cut([a], [b, c, *sentinels])
    a.wipe()
    time.sleep(pause)
    heal()
    a.start()
    assert not offer([a], "stray")
    prevented([a, b, c], sentinels, early)


def test_new_sentinels_find_the_replica_of_a_primary_that_has_lost_its_log(site):
    nodes, sentinels, _ = site.group("quorum-commit auto", *SNAPSHOTS, size=2)
    nodes[0].await_field("tanist_quorum_witnesses", 3)
    crash(*sentinels, *nodes)
    for sentinel in sentinels:
        sentinel.wipe()
    start(*nodes, *sentinels)
    prevented(nodes, sentinels, write(agree(nodes, sentinels), "later", nodes))


@pytest.mark.parametrize("lost", ["log", "disk"])
def test_new_sentinels_find_the_members_of_an_empty_primary(site, lost):
    (a, b, c), sentinels, early = _group_with_auto(site, "appendonly no", 'save ""')
    crash(a, *sentinels)
    for server in (*sentinels, a) if lost == "disk" else sentinels:
        server.wipe()
    start(a, *sentinels)
    prevented([a, b, c], sentinels, early)


def test_group_without_any_write_begins_quorum_commit(site):
    nodes = site.nodes("quorum-commit auto", "repl-ping-replica-period 50")
    sentinels = site.sentinels(nodes, 3)
    nodes[0].await_field("tanist_quorum_members", 3)
    prevented(nodes, sentinels, write(nodes[0], "first"))


def test_last_sentinel_names_the_last_member(site):
    (a, b, c), sentinels, early = _group_with_auto(site)
    sentinels[0].order("SENTINEL SET mymaster stale-view-timeout 2000")
    for count, node, sentinel in ((2, c, sentinels[2]), (1, b, sentinels[1])):
        node.shut_down()
        a.await_field("tanist_quorum_members", count)
        # The field shows the list before it is committed.
        write(a, "shrunk")
        crash(sentinel)
    assert not happens(lambda: named(sentinels[0]) != a.host)
    prevented([a], sentinels[:1], early)


def test_members_stop_a_wiped_primary_without_their_sentinels(site):
    (a, b, c), sentinels, early = _group_with_auto(site)
    crash(*sentinels)
    a.wipe()
    a.start()
    assert not offer([a], "stray")
    start(*sentinels)
    prevented([a, b, c], sentinels, early)


def test_wiped_only_member_waits_for_an_operator(site):
    (a, b, c), sentinels, early = _group_with_auto(site)
    for count, node in ((2, c), (1, b)):
        node.shut_down()
        a.await_field("tanist_quorum_members", count)
    a.wipe()
    a.start()
    assert not offer([a], "stray")
    assert "ACCEPT-LOSS" in site.tanist("status", "--sentinel", sentinels[0], status=1)
    start(b, c)
    wait("the return of the replicas", lambda: "s_down" not in str(sentinels[0].call("SENTINEL", "REPLICAS", "mymaster")))
    sentinels[0].order("SENTINEL FAILOVER mymaster ACCEPT-LOSS")
    prevented([a, b, c], sentinels, early)


@pytest.mark.parametrize("remaining", [2, 1])
def test_cache_without_state_files_begins_again_without_its_stopped_nodes(site, remaining):
    nodes, sentinels, _ = _group_with_auto(site, "appendonly no", 'save ""')
    while len(nodes) > remaining:
        nodes.pop().shut_down()
        nodes[0].await_field("tanist_quorum_members", len(nodes))
    wait("the report of that list", lambda: all(str(one.call("SENTINEL", "REPLICAS", "mymaster")).count("s_down") == 3 - remaining for one in sentinels))
    for node in reversed(nodes):
        node.wipe()
    start(*nodes)
    prevented(nodes, sentinels, write(agree(nodes, sentinels), "later", nodes))


def test_replica_that_is_no_member_counts_for_min_replicas_to_write(site):
    (a, b, c), sentinels, early = _group_with_auto(site, "min-replicas-to-write 1")
    b.order("CONFIG SET replica-priority 0")
    c.shut_down()
    a.await_field("tanist_quorum_members", 1)
    prevented([a, b], sentinels, early)


def test_group_with_auto_begins_again_when_all_nodes_are_wiped(site):
    nodes, sentinels, _ = _group_with_auto(site)
    for node in nodes:
        node.wipe()
    nodes[0].start()
    assert not offer(nodes[:1], "stray")
    start(*nodes[1:])
    primary = agree(nodes, sentinels)
    primary.await_field("tanist_quorum_members", 3)
    prevented(nodes, sentinels, write(primary, "later", nodes))

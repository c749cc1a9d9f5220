"""Pods without quorum commit start one after the other, with their initial configuration files and their volumes."""

import pytest

from tests.lab.faults import crash, cut
from tests.lab.processes import poll, wait
from tests.lab.site import PORT, agree

from .checks import happens, prevented, write
from .scenario import MARKS

pytestmark = MARKS


def _switch_over(nodes, sentinels, target):
    """Repeats the request if the sentinels promote another node, as they do when the target is slow to save its promise."""

    def is_promoted():
        sentinels[0].call("SENTINEL", "FAILOVER", "mymaster", "TO", *target.address)
        return poll(target.is_primary, 3)

    wait(f"the promotion of {target}", is_promoted)
    agree(nodes, sentinels)


def _start_pod(node, sentinel):
    """Starts a node and its sentinel, and waits until the node is ready by the probe of the redis-ha chart."""
    for member in (node, sentinel):
        member.configure()
        member.start()
    wait(f"the readiness of {node}", lambda: (role := node.call("ROLE"))[0] == "master" or role[3] == "connected")


def _status(site, sentinel):
    return site.tanist("status", "--sentinel", sentinel, status=None)


def _group_after_two_switchovers(site):
    """Returns a group whose first node is the primary again, and whose third node lists the others as partners."""
    nodes, sentinels, _ = site.group()
    for target in nodes[2], nodes[0]:
        _switch_over(nodes, sentinels, target)
    return nodes, sentinels


def _restart_pods(nodes, sentinels):
    crash(*sentinels, *nodes)
    for node, sentinel in zip(nodes, sentinels):
        _start_pod(node, sentinel)


def _start_without_last_primary(site, history):
    """Lets the third node write alone, stops all, and starts the first two pods. Returns the members and the keys."""
    (a, b, c), sentinels, early = site.group()
    if history == "missed switchover":
        crash(b)
        _switch_over([a, c], sentinels, c)
    else:
        _switch_over([a, b, c], sentinels, b if history == "late failover" else c)
    crash(a, b)
    later = write(c, "later", [c])
    crash(*sentinels, c)
    _start_pod(a, sentinels[0])
    _start_pod(b, sentinels[1])
    return (a, b, c), sentinels, early, later


@pytest.mark.parametrize("history", ["lag", "late failover", "missed switchover", "new address"])
def test_first_pods_are_ready_and_wait_for_the_last_primary(site, history):
    (a, b, c), sentinels, early, later = _start_without_last_primary(site, history)
    assert not happens(lambda: a.is_primary() or b.is_primary())
    if history == "new address":
        c.host = next(site.hosts)
    _start_pod(c, sentinels[2])
    prevented([a, b, c], sentinels, early, later)


@pytest.mark.parametrize("remedy", ["ACCEPT-LOSS", "FORGET"])
def test_status_names_a_last_primary_that_never_returns(site, remedy):
    (a, b, c), sentinels, early, _ = _start_without_last_primary(site, "late failover")

    def explains_wait():
        text = _status(site, sentinels[0])
        return f"at {c})" in text and "ACCEPT-LOSS" in text

    wait("the reason in the status", explains_wait)
    if remedy == "FORGET":
        for node in a, b:
            node.order("TANIST", "FORGET", *c.address)
    else:
        sentinels[0].insist("SENTINEL", "FAILOVER", "mymaster", "ACCEPT-LOSS")
    prevented([a, b], sentinels[:2], early)


def test_hello_about_the_last_election_does_not_end_the_wait(site):
    (a, b, c), sentinels, early, later = _start_without_last_primary(site, "lag")
    other = sentinels[1]
    hello = f"{other.host},{other.port},{other.call('SENTINEL', 'MYID')},1,mymaster,{c.host},{c.port},1"
    sentinels[0].call("PUBLISH", "__sentinel__:hello", hello)
    wait("the epoch of the hello", lambda: "config-epoch mymaster 1" in sentinels[0].config.read_text())
    assert not happens(lambda: a.is_primary() or b.is_primary())
    _start_pod(c, sentinels[2])
    prevented([a, b, c], sentinels, early, later)


def test_former_primary_waits_for_a_sentinel_that_starts_late(site):
    (a, b, c), sentinels = _group_after_two_switchovers(site)
    crash(a)
    later = write(agree([b, c], sentinels), "later", [b, c])
    crash(*sentinels, b, c)
    for node, sentinel in zip((a, b, c), sentinels):
        node.start()
        if node is not c:
            assert not happens(node.is_primary)
        sentinel.configure()
        sentinel.start()
    prevented([a, b, c], sentinels, later)


def test_node_whose_disk_was_replaced_is_not_awaited(site):
    nodes, sentinels = _group_after_two_switchovers(site)
    nodes[1].wipe()
    nodes[1].start()
    later = write(agree(nodes, sentinels), "later", nodes)
    wait("the partner of the new node", lambda: any(b"\npartner " in path.read_bytes() for path in nodes[1].data.glob("*state*")))
    _restart_pods(nodes, sentinels)
    prevented(nodes, sentinels, later)


@pytest.mark.parametrize("priority", [0, 100])
def test_replica_that_no_sentinel_reaches_is_awaited_unless_it_has_priority_zero(site, priority):
    nodes, sentinels = _group_after_two_switchovers(site)
    outside = site.replica(nodes[0], f"replica-priority {priority}")
    cut(sentinels, [outside], PORT)
    later = write(nodes[0], "later", [*nodes, outside])
    _restart_pods(nodes, sentinels)
    if priority:
        wait("the reason in the status", lambda: f"at {outside})" in _status(site, sentinels[0]))
        sentinels[0].insist("SENTINEL", "FAILOVER", "mymaster", "ACCEPT-LOSS")
    wait("a primary", lambda: any(node.is_primary() for node in nodes))
    prevented(nodes, [], later)


@pytest.mark.parametrize("quorum_commit", [False, True])
def test_status_explains_how_to_find_nodes_that_have_all_moved(site, quorum_commit):
    nodes, sentinels, _ = site.group(quorum_commit=quorum_commit)
    _switch_over(nodes, sentinels, nodes[2])
    later = write(nodes[2], "later", nodes)
    crash(*sentinels, *nodes)
    first = nodes[0].host
    for member in [*nodes, *sentinels]:
        member.host = next(site.hosts)
        member.lines = tuple(line.replace(f"{first} ", f"{nodes[0].host} ") for line in member.lines)
        member.configure()
        member.start()
    wait("the advice", lambda: "SENTINEL LEARN mymaster" in _status(site, sentinels[0]))
    for node in nodes[1:]:
        for sentinel in sentinels:
            sentinel.call("SENTINEL", "LEARN", "mymaster", *node.address)
    wait("a primary", lambda: any(node.is_primary() for node in nodes))
    prevented(nodes, sentinels, later)

"""Pods without quorum commit start one after the other, with their initial configuration files and their volumes."""

import pytest

from tests.lab.faults import crash
from tests.lab.processes import wait
from tests.lab.site import agree

from .checks import happens, prevented, write
from .scenario import MARKS

pytestmark = MARKS


def _switch_over(nodes, sentinels, target):
    sentinels[0].insist("SENTINEL", "FAILOVER", "mymaster", "TO", *target.address)
    wait(f"the promotion of {target}", target.is_primary)
    agree(nodes, sentinels)


def _start_pod(node, sentinel):
    """Starts a node and its sentinel, and waits until the node is ready by the probe of the redis-ha chart."""
    for member in (node, sentinel):
        member.configure()
        member.start()
    wait(f"the readiness of {node}", lambda: (role := node.call("ROLE"))[0] == "master" or role[3] == "connected")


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
        text = site.tanist("status", "--sentinel", sentinels[0], status=None)
        return f"at {c})" in text and "ACCEPT-LOSS" in text

    wait("the reason in the status", explains_wait)
    if remedy == "FORGET":
        for node in a, b:
            node.order("TANIST", "FORGET", *c.address)
    else:
        sentinels[0].insist("SENTINEL", "FAILOVER", "mymaster", "ACCEPT-LOSS")
    prevented([a, b], sentinels[:2], early)

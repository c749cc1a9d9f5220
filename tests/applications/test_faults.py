"""Runs applications with real client libraries through faults, and reports what they see.

For each fault, all applications run side by side against a new group or a new cluster. A test fails if an expectation of
promises.py does. `--only` names applications, and `--runs` repeats each test for the table at the end.
"""

import dataclasses
import random
import time

import pytest

from tests.lab.processes import wait
from tests.lab.site import Site

from . import applications, promises
from .deployments import MIXED, Cluster, Group, ProxiedCluster, await_primary
from .outcomes import LEGEND, Outcome, table

SITE = {"lines": ("dir data", *Site.lines), "timeouts": {}, "has_hosts": True}
pytestmark = [
    pytest.mark.needs("nft", "node", "npm", "sidekiq", download=applications.install),
    pytest.mark.site(**SITE),
]
# Seconds to wait for a recovery with default settings that is not promised.
PATIENCE = 20
# Seconds for a recovery that is promised. They are generous, so that a slow machine passes.
RECOVERY_TIMEOUT = 60
# Calls have no pauses for so long before and after a fault, so that it interrupts some of them.
BURST_SECONDS = 0.15
# Calls continue for so long after the recovery. Consumers are done when they have received nothing for as long.
SETTLE_SECONDS = 2
# The proxy prints this if it cannot continue a session.
SESSION_ENDED = "closed a connection because"
# It prints this if a library's timeout has ended before a reply, which explains missing jobs.
ABANDONED = "a client has left before the replies"


def await_start(observer):
    wait(f"the start of {observer.name} ({observer.path})", lambda: observer.state() in ("recovered", "dead"))
    assert observer.state() != "dead", f"{observer.name} has ended: {observer.log()[-3000:]}"


def await_recovery(observers, fault, writable_at, is_tuned):
    while pending := [one.outcome(fault, writable_at) for one in observers if one.state(writable_at) in ("out", "deaf")]:
        is_promised = any(promises.is_undecided(outcome, is_tuned) for outcome in pending)
        if time.monotonic() - writable_at > (RECOVERY_TIMEOUT if is_promised else 0 if is_tuned else PATIENCE):
            return
        time.sleep(0.5)


def await_consumers(observers):
    for _ in range(5):
        for observer in observers:
            observer.read()
        time.sleep(SETTLE_SECONDS)
        if not any(one.read() and one.events["received"] for one in observers):
            return


def fail_over(deployment, fault, primary):
    """Causes a fault during a burst, and waits until writes are possible. Returns its time, and the nodes that can be the primary."""
    burst = deployment.site.directory / "burst"
    burst.touch()
    time.sleep(BURST_SECONDS)
    fault_at = time.monotonic()
    deployment.cause(fault, primary)
    time.sleep(BURST_SECONDS)
    burst.unlink()
    return fault_at, deployment.outlast(fault, primary)


def fail_over_repeatedly(group, count, seed):
    """Like `fail_over`, for a series that depends on the seed."""
    began = time.monotonic()
    for fault in random.Random(seed).choices(group.series, k=count):
        primary = await_primary(group.nodes)
        fail_over(group, fault, primary)
        group.repair(fault, primary)
    return began, group.nodes


def observe(deployment, observers, fault, is_tuned, count, seed):
    """Causes the fault. Returns the outcome of each application."""
    signals = deployment.site.directory
    if fault == MIXED:
        fault_at, candidates = fail_over_repeatedly(deployment, count, seed)
    else:
        fault_at, candidates = fail_over(deployment, fault, await_primary(deployment.nodes))
    (signals / "writable").touch()
    writable_at = time.monotonic()
    print(f"writable within {writable_at - fault_at:.1f} s")

    await_recovery(observers, fault, writable_at, is_tuned)
    time.sleep(SETTLE_SECONDS)
    (signals / "stop").touch()
    stop_at = time.monotonic()
    await_consumers(observers)
    outcomes, primary = [one.outcome(fault, writable_at) for one in observers], await_primary(candidates)
    for observer, outcome in zip(observers, outcomes):
        observer.conclude(outcome, fault_at, stop_at, primary)
    return outcomes


@pytest.fixture
def check(site, seed, options, summarize):
    def check(kind, fault, paths=applications.PATHS, is_tuned=False):
        deployment = kind(site)
        paths = [path for path in kind.paths if path in paths]
        observers = [one for path in paths for one in applications.start(site, path, deployment.hosts, options.only, is_tuned)]
        assert observers, "--only selects no application"
        for observer in observers:
            await_start(observer)
        outcomes = observe(deployment, observers, fault, is_tuned, options.count or 200, seed)
        summarize((is_tuned, [dataclasses.asdict(outcome) for outcome in outcomes]))
        for log in site.directory.glob("*/log"):
            lines = log.read_text(errors="replace").splitlines()
            assert not [line for line in lines if SESSION_ENDED in line or "panicked" in line], log.parent.name
            print(*(f"{line}\n" for line in lines if ABANDONED in line), sep="", end="")
        broken = [f"{promise.text}: {outcome}" for outcome in outcomes for promise in promises.broken(outcome, is_tuned)]
        assert not broken, "\n".join(broken)

    return check


@pytest.mark.parametrize(("kind", "fault"), [(kind, fault) for kind in (Group, Cluster) for fault in kind.faults])
def test_default_settings(check, kind, fault):
    check(kind, fault)


def test_mixed_faults(check):
    check(Group, MIXED, ["proxy", "proxy-sentinel"])


def test_mixed_faults_and_moves(check):
    check(ProxiedCluster, MIXED)


@pytest.mark.parametrize("fault", ["freeze", pytest.param("freeze-host", marks=pytest.mark.extra), "lost"])
@pytest.mark.parametrize("kind", [Group, Cluster])
def test_settings_of_the_manual(check, options, kind, fault):
    """With `--thorough`, the clients of the proxy run too, which need no settings."""
    check(kind, fault, applications.PATHS if options.thorough else ["sentinel", "cluster"], is_tuned=True)


def summary(results, _):
    for is_tuned, title in [(False, "Default settings"), (True, "Settings of the manual")]:
        if outcomes := [Outcome(**fields) for tuned, own in results if tuned == is_tuned for fields in own]:
            print("", title, table(outcomes), sep="\n")
    print("", LEGEND, sep="\n")
    return []

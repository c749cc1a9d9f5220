"""Runs the units of Redis' Tcl test suite: with one node, through `tanist proxy`, and those of runtest-cluster.

redis_suite_disabled.txt and redis_suite_proxy_disabled.txt list disabled tests with reasons. redis_suite_changes.txt lists
replacements for text of the suite (Redis 7.0) that Redis 7.2 and Valkey contradict. A unit also fails if a disabled test or a
replaced text does not exist. `--only` selects tests inside a unit, by name or /PATTERN, and `--thorough` runs more rounds.
"""

import fcntl
import pathlib
import tempfile

import pytest

from . import tcl

pytestmark = pytest.mark.needs("tclsh", "dpkg-source", "redis-cli", "redis-benchmark", "ps", download=tcl.fetch)
PROXY_UNITS = [unit for unit in tcl.UNITS if unit.startswith("unit/type/")]
PROXY_UNITS += [f"unit/{name}" for name in ("multi", "scripting", "functions", "pubsub", "pubsubshard", "tracking")]
# Minimum percentage of the tests of all units with one node that pass, including disabled ones.
MIN_PERCENT_PASSED = 97
# Minimum percentage of a unit's passed tests at whose end the node had sessions, and of those of all units at whose end
# each connection had one. The other tests use a replica, or a command that ends a session.
MIN_PERCENT_WITH_SESSIONS, MIN_PERCENT_ON_EACH_CONNECTION = 50, 90


def run_unit(site, unit, options, is_proxied):
    """Returns the result, and the directory of the unit."""
    # The servers have Unix sockets there, whose paths are limited to 107 bytes.
    folder = pathlib.Path(tempfile.mkdtemp(dir=site.directory))
    script, disabled = folder / "tests" / f"{unit}.tcl", tcl.listed("redis_suite_disabled.txt").get(unit, {})
    tcl.prepare(tcl.fetch(), folder, site.program)
    tcl.change(script, tcl.listed("redis_suite_changes.txt").get(unit, {}))
    if is_proxied:
        disabled |= tcl.listed("redis_suite_proxy_disabled.txt").get(unit, {})
        script.write_bytes(f"uplevel #0 {{source {{{tcl.HERE / 'redis_suite_proxy.tcl'}}}}}; ".encode() + script.read_bytes())
    return tcl.run(unit, folder, disabled, options), folder


@pytest.fixture
def check(site, unit, options, summarize):
    """Runs the unit. After a failure, it runs once more while no other unit does, because some tests depend on timing."""
    # Some tests stop a replica and expect its primary to buffer. Newer kernels would take up to 32 MB into the socket.
    pathlib.Path("/proc/sys/net/ipv4/tcp_rmem").write_text(f"4096 131072 {6 << 20}")

    def check(mode):
        with open(__file__) as lock:
            for access in (fcntl.LOCK_SH, fcntl.LOCK_EX):
                fcntl.flock(lock, access)
                result, folder = run_unit(site, unit, options, mode == "proxy")
                if not result.problems():
                    break
                print("failed:", *result.problems(), sep="\n")
        # The node's number of sessions and the proxy's number of connections after each passed test.
        lines = (folder / "sessions").read_bytes().splitlines() if (folder / "sessions").exists() else []
        counts = [tuple(map(int, line.split()[:2])) for line in lines]
        complete = sum(0 < clients <= sessions for sessions, clients in counts)
        summarize((mode, unit, len(result.passed), len(result.failed), len(result.skipped), complete))
        assert not result.problems()
        assert mode != "proxy" or 100 * sum(sessions > 0 for sessions, _ in counts) >= MIN_PERCENT_WITH_SESSIONS * len(result.passed)

    return check


@pytest.mark.parametrize("unit", tcl.UNITS)
def test_one_node(check):
    check("node")


@pytest.mark.parametrize("unit", PROXY_UNITS)
def test_proxy(check):
    check("proxy")


@pytest.mark.parametrize("unit", tcl.CLUSTER_UNITS)
def test_cluster(check, options):
    assert not options.only, "the tests of these units build on each other"
    check("cluster")


def summary(results, options):
    for mode, units in [("node", tcl.UNITS), ("proxy", PROXY_UNITS), ("cluster", tcl.CLUSTER_UNITS)]:
        if not (rows := sorted(row[1:] for row in results if row[0] == mode)):
            continue
        _, passed, failed, disabled, complete = total = ("all", *map(sum, list(zip(*rows))[1:]))
        for row in [(f"\n{mode:44}", "passed", "failed", "disabled", "with sessions"), *rows, total]:
            print("{:44}{:>8}{:>8}{:>10}{:>15}".format(*row))
        is_whole = len(rows) == len(units) and not options.only
        if is_whole and mode == "node" and 100 * passed < MIN_PERCENT_PASSED * (passed + failed + disabled):
            yield f"less than {MIN_PERCENT_PASSED} % of the tests pass"
        if is_whole and mode == "proxy" and 100 * complete < MIN_PERCENT_ON_EACH_CONNECTION * passed:
            yield f"less than {MIN_PERCENT_ON_EACH_CONNECTION} % of the tests had a session on each connection"

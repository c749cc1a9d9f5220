#!/usr/bin/env python3
"""Runs redis-py's own synchronous tests with a group and a cluster.

    redis_py_suite.py TANIST [--mode group|cluster] [--only EXPRESSION]

pip downloads the source of the version that tests/applications uses into the cache
(see lab/cache.py). Both modes have quorum commit, and report the version 8.8.0, so
that the tests of newer commands run. The suite names other hosts, so it runs in a
network namespace that has only loopback. --only selects tests as `pytest -k` does.

redis_py_suite_failures.txt lists the expected failures with reasons. Exits with 1 if
another test fails, a listed test does not fail, a server ends, or too few tests pass.
"""

import argparse
import os
import re
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

from lab import ROOT
from lab.cache import cached, virtual_environment
from lab.cluster import run
from lab.processes import Machine, Member, isolate_network, wait

HERE = Path(__file__).resolve().parent
FAILURES = HERE / "redis_py_suite_failures.txt"
# The suite skips tests by the server's version, and reports that as a success.
MIN_PASSED = {"group": 2950, "cluster": 2950}
# In seconds.
START_TIMEOUT, SUITE_TIMEOUT = 90, 1800

# These tests need modules, a cloud login, several deployments, or certificates that
# the source distribution lacks. Those for Redis Enterprise skip themselves.
EXCLUDED_MARKERS = ["redismod", "cp_integration", "multidb_integration", "ssl"]
# These files import packages for the excluded tests before any marker applies.
EXCLUDED_FILES = ["test_credentials.py", "test_search.py", "test_vsets.py"]
EXCLUDED_PREFIXES = [
    # Tanist has no arrays, whose commands start with AR.
    "tests/test_commands.py::TestRedisCommands::test_ar",
    # It also disconnects the replicas, so the next command sometimes gets NOQUORUM.
    "tests/test_commands.py::TestRedisCommands::test_client_kill_filter_by_maxage",
    # These tests use no server, and need the package cryptography.
    "tests/test_ssl.py::TestOCSPCertificateBinding",
]
OTHER_MODE_MARKERS = {"group": "onlycluster", "cluster": "onlynoncluster or replica"}

# The suite has these ports in its code.
PORTS = {"group": range(6379, 6382), "cluster": range(16379, 16385)}
SENTINEL_PORTS = range(26379, 26382)
DIRECTIVES = [
    'save ""',
    "io-threads 1",
    "repl-diskless-sync-delay 0",
    "enable-debug-command yes",
    "reported-redis-version 8.8.0",
]


def install() -> tuple[Path, Path]:
    """Installs pytest and redis-py's source. Returns the paths of Python and the source."""
    python = (
        virtual_environment(HERE / "redis_py_suite_requirements.txt") / "bin/python"
    )
    pins = (ROOT / "tests/applications/programs/requirements.txt").read_text()
    [version] = re.findall(r"^redis==(\S+)", pins, re.MULTILINE)

    def download(directory: Path) -> None:
        options = ["--no-deps", "--no-binary=redis", "--no-build-isolation"]
        run(
            python,
            "-m",
            "pip",
            "download",
            *options,
            f"redis=={version}",
            cwd=directory,
        )
        run("tar", "--no-same-owner", "-xf", f"redis-{version}.tar.gz", cwd=directory)

    return python, cached("redis-py-suite", [version], download) / f"redis-{version}"


def await_info(member: Member, text: str) -> None:
    wait(text, lambda: text in member.call("INFO"), START_TIMEOUT)


def start_node(machine: Machine, tanist: Path, port: int, *lines: str) -> Member:
    node = Member(machine, [tanist, "server"], *DIRECTIVES, *lines, port=port)
    node.await_start()
    return node


def start_group(machine: Machine, tanist: Path) -> list[Member]:
    """Starts three nodes and three sentinels. Returns them all."""
    first, *others = PORTS["group"]
    primary = start_node(machine, tanist, first)
    primary.call("CONFIG", "SET", "quorum-commit", "yes")
    replicaof = f"replicaof 127.0.0.1 {first}"
    replicas = [start_node(machine, tanist, port, replicaof) for port in others]
    await_info(primary, "tanist_quorum_members:3")
    monitor = f"sentinel monitor redis-py-test 127.0.0.1 {first} 2"
    # A busy host must not cause a failover, because the tests use the primary's port.
    down_after = "sentinel down-after-milliseconds redis-py-test 30000"
    sentinels = [
        Member(machine, [tanist, "sentinel"], monitor, down_after, port=port)
        for port in SENTINEL_PORTS
    ]
    for sentinel in sentinels:
        await_info(sentinel, "slaves=2,sentinels=3")
    return [primary, *replicas, *sentinels]


def start_cluster(machine: Machine, tanist: Path) -> list[Member]:
    """Starts three shards of two nodes, and a standalone node. Returns them all."""
    nodes = [
        start_node(machine, tanist, port, "cluster-enabled yes", "quorum-commit yes")
        for port in PORTS["cluster"]
    ]
    addresses = [f"127.0.0.1:{node.port}" for node in nodes]
    run(tanist, "cluster", "create", "--yes", *addresses)
    # Some tests connect to the default port in both modes.
    return [*nodes, start_node(machine, tanist, PORTS["group"][0])]


def run_pytest(mode: str, only: str, directory: Path) -> Path:
    """Runs the tests of a mode. Returns the path of their JUnit report in `directory`."""
    python, source = install()
    report = directory / "report.xml"
    files = sorted(source.glob("tests/test_*.py"))
    markers = " or ".join([*EXCLUDED_MARKERS, OTHER_MODE_MARKERS[mode]])
    command = [python, "-B", "-m", "pytest", "-q", "--tb=native"]
    command += ["-o", f"cache_dir={directory / 'pytest'}"]
    command += [f"--deselect={prefix}" for prefix in EXCLUDED_PREFIXES]
    command += [f"--junit-xml={report}", "-m", f"not ({markers})", "-k", only]
    command += [f"--redis-url=redis://localhost:{PORTS[mode][0]}/0"]
    command += [file for file in files if file.name not in EXCLUDED_FILES]
    # Other variables could select another server, or add options to pytest.
    environment = {"PATH": os.environ["PATH"], "TMPDIR": str(directory)}
    result = subprocess.run(
        command,
        cwd=source,
        env=environment,
        capture_output=True,
        text=True,
        timeout=SUITE_TIMEOUT,
    )
    if result.returncode not in (0, 1) or not report.exists():
        output = result.stdout[-3000:] + result.stderr[-3000:]
        sys.exit(f"{output}\npytest has ended with status {result.returncode}")
    return report


def read_report(report: Path) -> tuple[set[str], set[str], dict[str, str]]:
    """Returns the passed tests, the skipped ones, and the traceback of each failed one."""
    passed, skipped, failed = set(), set(), {}
    for case in ElementTree.parse(report).iter("testcase"):
        name = f"{case.get('classname')}.{case.get('name')}".removeprefix("tests.")
        if errors := case.findall("failure") + case.findall("error"):
            failed.setdefault(name, errors[0].text or "")
        elif case.find("skipped") is not None:
            skipped.add(name)
        else:
            passed.add(name)
    return passed, skipped, failed


def expected_failures(mode: str) -> set[str]:
    names, modes = set(), []
    for line in FAILURES.read_text().splitlines():
        if line.startswith("["):
            modes = line.strip("[]").split(", ")
        elif line and not line.startswith("#") and mode in modes:
            names.add(line)
    return names


def check_mode(tanist: Path, mode: str, only: str) -> bool:
    """Runs the suite, and prints problems and counts. Returns whether it has passed."""
    with Machine() as machine:
        members = (start_group if mode == "group" else start_cluster)(machine, tanist)
        passed, skipped, failed = read_report(run_pytest(mode, only, machine.directory))
        problems = [
            f"the server on port {member.port} has ended\n{member.log()[-3000:]}"
            for member in members
            if not member.is_running()
        ]
    expected = expected_failures(mode)
    if only:
        expected &= {*passed, *skipped, *failed}
    elif len(passed) < MIN_PASSED[mode]:
        problems.append(f"fewer than {MIN_PASSED[mode]} tests have passed")
    for name in sorted(failed.keys() - expected):
        problems.append(f"{name}\n{failed[name][-3000:]}")
    for name in sorted(expected - failed.keys()):
        outcome = "has passed" if name in passed else "has not run"
        problems.append(f"{name} {outcome}; remove it from {FAILURES.name}")
    for problem in problems:
        print(f"FAIL {mode}: {problem}")
    counts = f"{len(passed)} passed, {len(skipped)} skipped, {len(failed)} failed"
    print(f"{mode}: {counts} ({len(expected & failed.keys())} expected)", flush=True)
    return not problems


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("tanist", type=Path, help="the tanist command")
    parser.add_argument("--mode", choices=PORTS, help="run only this mode")
    parser.add_argument("--only", default="", help="an expression for pytest -k")
    args = parser.parse_args()
    install()
    isolate_network()
    modes = [args.mode] if args.mode else PORTS
    results = [check_mode(args.tanist.absolute(), mode, args.only) for mode in modes]
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()

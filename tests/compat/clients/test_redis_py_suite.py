"""Runs redis-py's own synchronous tests with a group and a cluster.

pip downloads the source of the version that tests/applications uses. Both modes have quorum commit, and report the version
8.8.0, so that the tests of newer commands run. `--only` selects tests as `-k` does.

redis_py_suite_failures.txt lists the expected failures with reasons. A mode fails if another test fails, a listed test does
not fail, a server ends, or too few tests pass.
"""

import functools
import os
import re
from pathlib import Path
from xml.etree import ElementTree

import pytest

from tests.lab import ROOT
from tests.lab.cache import cached, virtual_environment
from tests.lab.processes import run
from tests.lab.site import Site

HERE = Path(__file__).resolve().parent
FAILURES = HERE / "redis_py_suite_failures.txt"
# The suite skips tests by the server's version, and reports that as a success.
MIN_PASSED = 2950
# In seconds.
SUITE_TIMEOUT = 1800

# These tests need modules, a cloud login, several deployments, or certificates that
# the source distribution lacks. Those for Redis Enterprise skip themselves.
EXCLUDED_MARKERS = ["redismod", "cp_integration", "multidb_integration", "ssl"]
# These files import packages for the excluded tests before any marker applies.
EXCLUDED_FILES = ["test_credentials.py", "test_search.py", "test_vsets.py"]
EXCLUDED_PREFIXES = [
    # Tanist has no arrays, whose commands start with AR.
    "tests/test_commands.py::TestRedisCommands::test_ar",
    # These tests use no server, and need the package cryptography.
    "tests/test_ssl.py::TestOCSPCertificateBinding",
]
OTHER_MODE_MARKERS = {"group": "onlycluster", "cluster": "onlynoncluster or replica"}

# The suite has these ports in its code.
PORTS = {"group": range(6379, 6382), "cluster": range(16379, 16385)}
SENTINEL_PORTS = range(26379, 26382)
# Some tests of CLIENT KILL also disconnect the replicas. As in a new group, the next command waits for their return.
DIRECTIVES = (*Site.lines, "enable-debug-command yes", "reported-redis-version 8.8.0", "quorum-commit-wait 2000")


@functools.cache
def install() -> tuple[Path, Path]:
    """Installs pytest and redis-py's source. Returns the paths of Python and the source."""
    python = virtual_environment(HERE / "redis_py_suite_requirements.txt") / "bin/python"
    pins = (ROOT / "tests/applications/programs/requirements.txt").read_text()
    [version] = re.findall(r"^redis==(\S+)", pins, re.MULTILINE)

    def download(directory: Path) -> None:
        options = ["--no-deps", "--no-binary=redis", "--no-build-isolation"]
        run(python, "-m", "pip", "download", *options, f"redis=={version}", cwd=directory)
        run("tar", "--no-same-owner", "-xf", f"redis-{version}.tar.gz", cwd=directory)

    return python, cached("redis-py-suite", [version], download) / f"redis-{version}"


def run_pytest(arguments: list[str | Path], directory: Path) -> Path:
    """Runs the selected tests. Returns the path of their JUnit report in `directory`."""
    python, source = install()
    report = directory / "report.xml"
    command = [python, "-B", "-m", "pytest", "-q", "--tb=native"]
    command += ["-o", f"cache_dir={directory / 'pytest'}", f"--junit-xml={report}", *arguments]
    # Other variables could select another server, or add options to pytest.
    environment = {"PATH": os.environ["PATH"], "TMPDIR": str(directory)}
    output = run(*command, status=None, cwd=source, env=environment, timeout=SUITE_TIMEOUT)
    assert report.exists() and "Interrupted" not in output[-500:] and "INTERNALERROR" not in output, output[-5000:]
    return report


def selection(mode: str, only: str) -> list[str | Path]:
    """Returns the arguments of pytest for the tests of a mode."""
    _, source = install()
    markers = " or ".join([*EXCLUDED_MARKERS, OTHER_MODE_MARKERS[mode]])
    return [
        *(f"--deselect={prefix}" for prefix in EXCLUDED_PREFIXES),
        *("-m", f"not ({markers})", "-k", only, f"--redis-url=redis://localhost:{PORTS[mode][0]}/0"),
        *(file for file in sorted(source.glob("tests/test_*.py")) if file.name not in EXCLUDED_FILES),
    ]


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


@pytest.mark.needs(download=install)
# A busy host must not cause a failover, because the tests use the primary's port.
@pytest.mark.site(lines=DIRECTIVES, name="redis-py-test", timeouts={"down-after-milliseconds": 30000})
@pytest.mark.parametrize("mode", PORTS)
def test_suite(site, options, mode):
    if mode == "group":
        site.sentinels(site.nodes(quorum_commit=True, ports=PORTS[mode]), ports=SENTINEL_PORTS)
    else:
        site.cluster("quorum-commit yes", ports=PORTS[mode])
        # Some tests connect to the default port in both modes.
        site.node(port=PORTS["group"][0])
    passed, skipped, failed = read_report(run_pytest(selection(mode, " or ".join(options.only)), site.directory))
    expected = expected_failures(mode) & {*passed, *skipped, *failed} if options.only else expected_failures(mode)
    print(f"{len(passed)} passed, {len(skipped)} skipped, {len(failed)} failed")
    assert all(member.is_running() for member in site.members)
    unexpected = [f"{name}\n{failed[name][-3000:]}" for name in sorted(failed.keys() - expected)]
    assert not unexpected, "\n".join(unexpected)
    assert not expected - failed.keys(), f"these have passed or have not run; remove them from {FAILURES.name}"
    assert len(passed) >= (1 if options.only else MIN_PASSED)


@pytest.mark.needs(download=install)
@pytest.mark.site(lines=(*DIRECTIVES, "json-commands yes", "bloom-commands yes"))
@pytest.mark.parametrize("protocol", [2, 3])
def test_modules(site, protocol):
    url = f"redis://localhost:{site.node(port=6379).port}/0"
    arguments = [f"--redis-url={url}", f"--redis-mod-url={url}", f"--protocol={protocol}"]
    report = run_pytest([*arguments, "tests/test_json.py", "tests/test_bloom.py"], site.directory)
    passed, skipped, failed = read_report(report)
    print(f"{len(passed)} passed, {len(skipped)} skipped, {len(failed)} failed")
    # The module of Bloom filters has four more types.
    other_types = re.compile(r"unknown command '(CF|CMS|TOPK|TDIGEST)\.", re.IGNORECASE)
    unexpected = [f"{name}\n{text[-2000:]}" for name, text in failed.items() if not other_types.search(text)]
    assert not unexpected, "\n".join(unexpected)
    assert len(passed) >= 66

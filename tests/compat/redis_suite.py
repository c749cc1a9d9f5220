#!/usr/bin/env python3
"""Runs Redis' own Tcl test suite with a Tanist server. The suite is not part of this repository.

    redis_suite.py SERVER [UNIT...] [--cluster | --proxy] [--jobs N] [--port N] [--only TEST] [--patience SECONDS]
                   [--accurate] [--verbose] [--retry]

SERVER is a program that acts as a server if it is called redis-server, and checks files as redis-check-aof.
The suite comes from Debian's source package of redis. It is fetched with apt, verified by its signatures and
stored in the cache (see lab/cache.py) for later runs. apt's own state and lists are not changed, so root is
only needed to install a missing package (tcl, dpkg-dev, redis-tools). UNIT is a name like unit/type/string,
or the end of one; by default all UNITS run, each in a temporary directory, which is kept after a failure.
With --cluster, the CLUSTER_UNITS of Redis' runtest-cluster run instead, which take several minutes.
With --proxy, the units for data types, transactions, scripts, pub/sub and tracking run through `tanist proxy`,
without the tests in redis_suite_proxy_disabled.txt. SERVER must then be `tanist`, and the run also fails if too
few tests had sessions (see redis_suite_proxy.py).
Some tests point a server at other hosts, so the suite runs in a network namespace that has only loopback.

redis_suite_disabled.txt lists disabled tests with reasons. redis_suite_changes.txt lists replacements for
text of the suite (Redis 7.0) that Redis 7.2 and Valkey contradict. With --retry, units with failures run once
more, alone, because some tests depend on timing. Prints the failures and a table with the
passed, failed and disabled tests of each unit. Exits with 1 if a test fails that is not disabled, a unit does
not finish, a disabled test or replaced text does not exist, or less than PASS_PERCENT of the tests of all
UNITS pass.
"""
import argparse
import concurrent.futures
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time

import redis_suite_proxy as proxy
from lab.cache import cached
from lab.processes import isolate_network, start

HERE = pathlib.Path(__file__).resolve().parent
DISABLED = HERE / "redis_suite_disabled.txt"
CHANGES = HERE / "redis_suite_changes.txt"
CLUSTER_RUNNER = HERE / "redis_suite_cluster.tcl"
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
RELEASE = "bookworm"
PACKAGES = {"tclsh": "tcl", "dpkg-source": "dpkg-dev", "redis-cli": "redis-tools", "redis-benchmark": "redis-tools",
            "ip": "iproute2", "ps": "procps"}
# Minimum percentage of all tests, including disabled ones.
PASS_PERCENT = 97

# Ports for the servers of a unit; the suite tries one after the other.
PORTS_PER_UNIT = 200
UNIT_SECONDS = 1500
# The suite's test_helper.tcl enforces --patience itself, and gets this long to print the state of its servers.
GRACE_SECONDS = 10

# Number of printed lines of a failure; the complete output is in the unit's directory.
SHOWN_LINES, SHOWN_WIDTH = 14, 400

# Running suites, each the leader of a process group, and whether to start no more.
running = set()
stopped = threading.Event()

UNITS = """
unit/printver unit/dump unit/auth unit/protocol unit/keyspace unit/scan unit/info unit/info-command unit/type/string
unit/type/incr unit/type/list unit/type/list-2 unit/type/list-3 unit/type/set unit/type/zset unit/type/hash
unit/type/stream unit/type/stream-cgroups unit/sort unit/expire unit/other unit/multi unit/quit unit/aofrw unit/acl
unit/acl-v2 unit/latency-monitor unit/pubsub unit/pubsubshard unit/slowlog unit/scripting unit/functions unit/maxmemory
unit/introspection unit/introspection-2 unit/limits unit/obuf-limits unit/bitops unit/bitfield unit/geo
unit/memefficiency unit/hyperloglog unit/lazyfree unit/wait unit/pause unit/querybuf unit/pendingquerybuf unit/tls
unit/tracking unit/oom-score-adj unit/shutdown unit/networking unit/client-eviction unit/violations unit/replybufsize
integration/aof integration/aof-multi-part integration/dismiss-mem integration/shutdown
unit/cluster unit/cluster-scripting unit/cluster/announced-endpoints unit/cluster/links unit/cluster/misc
unit/cluster/packet
""".split()

# Redis itself has switched off the units 20 and 21.
CLUSTER_UNITS = ["cluster/tests/" + name for name in """
00-base 01-faildet 02-failover 03-failover-loop 04-resharding 05-slave-selection 06-slave-stop-cond 07-replica-migration
08-update-msg 09-pubsub 10-manual-failover 11-manual-takeover 12-replica-migration-2 12.1-replica-migration-3
13-no-failover-option 14-consistency-check 15-cluster-slots 16-transactions-on-replica 17-diskless-load-swapdb 18-info
19-cluster-nodes-slots 22-replica-in-sync 23-multiple-slot-operations 24-links 25-pubsubshard-slot-migration
26-pubsubshard 27-endpoints 28-cluster-shards 29-slot-migration-response
""".split()]
# These units need the 20 nodes that runtest-cluster starts. The others get 10, which halves the load.
LARGE_CLUSTERS = """
05-slave-selection 07-replica-migration 12-replica-migration-2 12.1-replica-migration-3 15-cluster-slots 27-endpoints
28-cluster-shards
""".split()
ALL_UNITS = UNITS + CLUSTER_UNITS

# Settings that the suite expects but that have changed since: in Redis 7.2 small sets are listpacks, in
# Valkey 8 memory is freed in the background. The suite also relies on a single thread: commands of one client
# are read before later ones of another.
CONFIG = {
    "set-max-listpack-entries": "0",
    "lazyfree-lazy-eviction": "no",
    "lazyfree-lazy-expire": "no",
    "lazyfree-lazy-server-del": "no",
    "lazyfree-lazy-user-del": "no",
    "lazyfree-lazy-user-flush": "no",
    "io-threads": "1",
}
# The settings of runtest-cluster, and a single thread.
CLUSTER_CONFIG = ["cluster-enabled yes", "appendonly yes", "enable-protected-configs yes", "enable-debug-command yes", "io-threads 1"]

LINE = re.compile(r"^\[([^\]]+)\]: ?(.*)$")
COLOUR = re.compile(r"\x1b\[[0-9;]*m")


def listed(path):
    """Reads a list with sections for units, in which a reason precedes each group of lines. Text before the
    first unit is ignored."""
    units, unit, reason = {}, None, None
    for number, line in enumerate(path.read_text().splitlines(), 1):
        if line.startswith("[") and line.endswith("]"):
            unit, reason = line[1:-1], None
            if unit not in ALL_UNITS:
                sys.exit(f"{path.name}:{number}: no such unit: {unit}")
        elif line.startswith("# "):
            reason = line[2:]
        elif line and unit is not None:
            if reason is None:
                sys.exit(f"{path.name}:{number}: no reason given before this line")
            units.setdefault(unit, {})[line] = reason
    return units


class Result:
    """The test results of a unit."""

    def __init__(self, unit):
        self.unit = unit
        self.passed, self.skipped, self.ignored, self.failed = [], [], [], []
        self.ended = False
        # With --proxy, the result of `proxy.read_counts`.
        self.sessions = []

    def read(self, text, disabled):
        details = None
        for line in COLOUR.sub("", text).splitlines():
            match = LINE.match(line)
            if match is None:
                if line.startswith(("Cleanup: ", "                   The End", "Killing still running")):
                    details = None
                elif details is not None:
                    details.append(line)
                continue
            kind, rest, details = *match.groups(), None
            if kind == "ok":
                self.passed.append(re.sub(r" \(\d+ ms\)$", "", rest))
            elif kind in ("err", "exception", "TIMEOUT"):
                details = [rest]
                self.failed.append(details)
            elif kind == "skip":
                self.skipped.append(rest)
            elif kind == "ignore":
                self.ignored.append(rest)
            elif kind.endswith(" done"):
                self.ended = True
        self.unknown = [name for name in disabled if self.ended and not any(covers(name, test) for test in self.skipped)]

    def good(self):
        return self.ended and not self.failed and not self.unknown

    def row(self):
        return self.unit, len(self.passed), len(self.failed), len(self.skipped)


def covers(name, test):
    return re.search(name[1:], test) is not None if name.startswith("/") else name == test


def main():
    args = arguments()
    server = pathlib.Path(args.server).resolve()
    if not os.access(server, os.X_OK):
        sys.exit(f"{server} is not an executable file")
    named = [u for u in ALL_UNITS if any(part == u or u.endswith("/" + part) for part in args.units)]
    units = named if args.units else CLUSTER_UNITS if args.cluster else proxy.units(UNITS) if args.proxy else UNITS
    if not units:
        sys.exit("no such unit; available: " + ", ".join(ALL_UNITS))
    if args.only and set(units) & set(CLUSTER_UNITS):
        sys.exit("--only does not work with the units of cluster/tests, whose tests build on each other")
    if args.proxy and set(units) - set(proxy.units(UNITS)):
        sys.exit("--proxy works only with these units: " + ", ".join(proxy.units(UNITS)))
    install_missing()
    source = fetch()
    isolate_network()
    # Some tests stop a replica and expect its primary to buffer. Newer kernels would take up to 32 MB into the socket.
    pathlib.Path("/proc/sys/net/ipv4/tcp_rmem").write_text(f"4096 131072 {6 << 20}")
    disabled, changes = listed(DISABLED), listed(CHANGES)
    if args.proxy:
        for unit, tests in listed(proxy.DISABLED).items():
            disabled.setdefault(unit, {}).update(tests)
    # The servers have Unix sockets there, whose paths are limited to 107 bytes.
    directory = pathlib.Path(tempfile.mkdtemp(prefix="tcl-"))

    def one(worker, unit):
        port = args.port + worker * PORTS_PER_UNIT
        folder = directory / unit.replace("/", "-")
        prepare(source, folder, server)
        change(folder / "tests" / f"{unit}.tcl", changes.get(unit, {}))
        if args.proxy:
            proxy.prepare(folder, unit, server)
        result = run(unit, folder, port, disabled.get(unit, {}), args)
        result.sessions = proxy.read_counts(folder)
        show(result)
        return result

    # Each worker has ports of its own, and takes the next unit when it is free.
    pending = iter(units)

    def work(worker):
        return [one(worker, unit) for unit in pending if not stopped.is_set()]

    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, stop)
    with concurrent.futures.ThreadPoolExecutor(args.jobs) as pool:
        results = [r for part in pool.map(work, range(args.jobs)) for r in part]
    if args.retry and not stopped.is_set():
        results = [r if r.good() else again(r.unit, one) for r in results]
    results.sort(key=lambda r: ALL_UNITS.index(r.unit))
    has_passed = summary(results, whole=units == UNITS and not args.only)
    had_sessions = not args.proxy or proxy.summary(results, whole=not args.units and not args.only)
    if not (has_passed and had_sessions):
        sys.exit(f"the files of all units are in {directory}")
    shutil.rmtree(directory)


def again(unit, run_unit):
    print(f"{unit} runs again, alone")
    return run_unit(0, unit)


def arguments():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("server", metavar="SERVER")
    parser.add_argument("units", metavar="UNIT", nargs="*")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--cluster", action="store_true", help="run the units of runtest-cluster instead of the others")
    mode.add_argument("--proxy", action="store_true", help="connect the clients through `tanist proxy`")
    parser.add_argument("--jobs", type=int, default=1, help="number of units that run in parallel")
    parser.add_argument("--port", type=int, default=22000, help="first port for the servers")
    parser.add_argument("--only", action="append", default=[], metavar="TEST", help="run only this test, by name or /PATTERN")
    parser.add_argument("--patience", type=int, default=300, help="stop a unit after this many seconds without a result")
    parser.add_argument("--accurate", action="store_true", help="run more rounds of tests with random data")
    parser.add_argument("--retry", action="store_true", help="run units with failures once more, alone")
    parser.add_argument("--verbose", action="store_true", help="print the suite's own output")
    args = parser.parse_args()
    args.jobs = max(1, args.jobs)
    return args


def install_missing():
    missing = sorted({package for program, package in PACKAGES.items() if shutil.which(program) is None})
    if missing:
        sudo = [] if os.geteuid() == 0 else ["sudo"]
        subprocess.run([*sudo, "apt-get", "update", "-q"], check=True)
        environment = {**os.environ, "DEBIAN_FRONTEND": "noninteractive"}
        install = ["apt-get", "install", "-qy", "--no-install-recommends", *missing]
        subprocess.run([*sudo, *install], check=True, env=environment)


def fetch():
    """Returns the directory of the unpacked source package."""
    [source] = cached("redis-suite", [RELEASE], download).glob("redis-7.0.*/")
    return source


def download(home):
    """Unpacks the source package in `home`. apt uses a private state directory, so the system's package lists
    do not change."""
    apt = home / "apt"
    for folder in ("state/lists/partial", "cache/archives/partial"):
        (apt / folder).mkdir(parents=True, exist_ok=True)
    mirror = "http://deb.debian.org/debian"
    pools = [(mirror, RELEASE), (f"{mirror}-security", f"{RELEASE}-security")]
    sources = "".join(f"deb-src [signed-by={KEYRING}] {url} {suite} main\n" for url, suite in pools)
    (apt / "sources.list").write_text(sources)
    (apt / "apt.conf").write_text(
        f'Dir::State "{apt}/state";\nDir::State::status "/var/lib/dpkg/status";\nDir::Cache "{apt}/cache";\n'
        f'Dir::Etc::sourcelist "{apt}/sources.list";\nDir::Etc::sourceparts "-";\nAPT::Sandbox::User "";\n')
    environment = {**os.environ, "APT_CONFIG": str(apt / "apt.conf")}
    subprocess.run(["apt-get", "update", "-q"], check=True, env=environment)
    subprocess.run(["apt-get", "source", "-q", "redis"], check=True, env=environment, cwd=home)
    shutil.rmtree(apt)


def prepare(source, folder, server):
    """Prepares the directory tree that the suite expects: its tests, the Tanist server, and Debian's tools."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    for part in source.iterdir():
        if part.name not in ("tests", "src"):
            (folder / part.name).symlink_to(part)
    shutil.copytree(source / "tests", folder / "tests", symlinks=True)
    (folder / "tests/tmp").mkdir(exist_ok=True)
    (folder / "src").mkdir()
    for name in ("redis-server", "redis-check-aof"):
        (folder / "src" / name).symlink_to(server)
    for tool in ("redis-cli", "redis-benchmark"):
        (folder / "src" / tool).symlink_to(shutil.which(tool))


def change(path, changes):
    text = path.read_text(errors="surrogateescape")
    for line in changes:
        old, arrow, new = line.partition(" ==> ")
        old = re.compile(r"\n[ \t]*".join(map(re.escape, old.split("\\n"))))
        if not arrow or not old.search(text):
            sys.exit(f"{CHANGES.name}: text not found in {path.name}: {line}")
        new = new.replace("\\n", "\n")
        text = old.sub(lambda _, new=new: new, text)
    path.write_text(text, errors="surrogateescape")


def command_for(unit, port, args):
    if unit.startswith("cluster/"):
        return ["tclsh", CLUSTER_RUNNER, unit, port, 20 if unit.split("/")[-1] in LARGE_CLUSTERS else 10, *CLUSTER_CONFIG]
    command = ["tclsh", "tests/test_helper.tcl", "--single", unit, "--clients", "1", "--durable", "--dont-clean"]
    command += ["--timeout", str(args.patience), "--skipfile", "disabled", "--baseport", str(port + 40)]
    command += ["--portcount", str(PORTS_PER_UNIT - 40)]
    command += [word for pair in CONFIG.items() for word in ("--config", *pair)]
    command += ["--accurate"] if args.accurate else []
    return command + [word for test in args.only for word in ("--only", test)]


def run(unit, folder, port, disabled, args):
    (folder / "disabled").write_text("".join(name + "\n" for name in disabled))
    log = folder / "output"
    result = Result(unit)
    log.unlink(missing_ok=True)
    # A process group, so that leftovers of a broken unit can be killed.
    suite = start(command_for(unit, port, args), log, cwd=folder, start_new_session=True)
    running.add(suite.pid)
    try:
        if problem := await_end(suite, log, args.patience):
            result.failed.append([problem])
    finally:
        end_group(suite.pid)
        suite.wait()
        running.discard(suite.pid)
    text = log.read_text(errors="replace")
    if args.verbose:
        print(text)
    result.read(text, [] if args.only else disabled)
    return result


def await_end(suite, log, patience):
    """Waits for the end of a unit. Returns None, or why it was not awaited any longer."""
    for _ in range(UNIT_SECONDS):
        try:
            suite.wait(timeout=1)
            return None
        except subprocess.TimeoutExpired:
            if time.time() - log.stat().st_mtime > patience + GRACE_SECONDS:
                last = log.read_text(errors="replace").strip().rpartition("\n")[2]
                return f"no result for {patience} seconds after: {last}"
    return f"the unit has not ended after {UNIT_SECONDS} seconds"


def end_group(leader):
    try:
        os.killpg(leader, signal.SIGKILL)
    except ProcessLookupError:
        pass


def stop(number, frame):
    stopped.set()
    for leader in list(running):
        end_group(leader)


def show(result):
    for details in result.failed:
        lines = [line if len(line) < SHOWN_WIDTH else line[:SHOWN_WIDTH] + "..." for line in details if line]
        lines[SHOWN_LINES:] = ["..."] if len(lines) > SHOWN_LINES else []
        print(f"FAILED {result.unit}: " + "\n    ".join(lines))
    if not result.ended:
        print(f"FAILED {result.unit}: it did not finish")
    for name in result.unknown:
        print(f"FAILED {result.unit}: the disabled test {name!r} does not exist")
    sys.stdout.flush()


def summary(results, whole):
    rows = [r.row() for r in results]
    rows.append(("all", *(sum(column) for column in list(zip(*rows))[1:])))
    print(f"\n{'unit':44}{'passed':>8}{'failed':>8}{'disabled':>9}{'percent':>9}")
    for unit, passed, failed, disabled in rows:
        print(f"{unit:44}{passed:8}{failed:8}{disabled:9}{percent(passed, failed, disabled):8.1f}%")
    enough = not whole or percent(*rows[-1][1:]) >= PASS_PERCENT
    if not enough:
        print(f"less than {PASS_PERCENT} % of the tests pass")
    return enough and all(r.good() for r in results)


def percent(passed, failed, disabled):
    tests = passed + failed + disabled
    return 100.0 * passed / tests if tests else 100.0


if __name__ == "__main__":
    main()

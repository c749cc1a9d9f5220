"""Fetches Redis' own Tcl test suite, and runs its units. The suite is not part of this repository.

It comes from Debian's source package of redis, which apt fetches and verifies by its signatures. apt's own state and lists
are not changed.
"""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time

from tests.lab.cache import cached
from tests.lab.processes import start

HERE = pathlib.Path(__file__).resolve().parent
CLUSTER_RUNNER = HERE / "redis_suite_cluster.tcl"
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
RELEASE = "bookworm"
UNIT_SECONDS = 1500
# A unit is stopped after so many seconds without a result. The suite's test_helper.tcl enforces that itself, and gets a
# little longer to print the state of its servers.
PATIENCE, GRACE_SECONDS = 300, 10
PORT = 22000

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
# are read before later ones of another. It also expects a new server to run its first commands without a wait for a group.
CONFIG = {
    "set-max-listpack-entries": "0",
    "lazyfree-lazy-eviction": "no",
    "lazyfree-lazy-expire": "no",
    "lazyfree-lazy-server-del": "no",
    "lazyfree-lazy-user-del": "no",
    "lazyfree-lazy-user-flush": "no",
    "io-threads": "1",
    "quorum-commit": "no",
}
# The settings of runtest-cluster, and a single thread. The units fill single nodes with DEBUG, which a member of quorum commit refuses.
CLUSTER_CONFIG = [
    "cluster-enabled yes",
    "appendonly yes",
    "enable-protected-configs yes",
    "enable-debug-command yes",
    "io-threads 1",
    "quorum-commit no",
]

LINE = re.compile(r"^\[([^\]]+)\]: ?(.*)$")
COLOUR = re.compile(r"\x1b\[[0-9;]*m")


def listed(name):
    """Reads a list with sections for units, in which a reason precedes each group of lines. Text before the
    first unit is ignored."""
    path, units, unit, reason = HERE / name, {}, None, None
    for number, line in enumerate(path.read_text().splitlines(), 1):
        if line.startswith("[") and line.endswith("]"):
            unit, reason = line[1:-1], None
            assert unit in ALL_UNITS, f"{path.name}:{number}: no such unit: {unit}"
        elif line.startswith("# "):
            reason = line[2:]
        elif line and unit is not None:
            assert reason, f"{path.name}:{number}: no reason given before this line"
            units.setdefault(unit, {})[line] = reason
    return units


class Result:
    """The test results of a unit."""

    def __init__(self):
        self.passed, self.skipped, self.ignored, self.failed = [], [], [], []
        self.ended = False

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

    def problems(self):
        failures = ["\n    ".join([line[:400] for line in details if line][:14]) for details in self.failed]
        return failures + ["the unit did not finish"] * (not self.ended) + [f"the disabled test {name!r} does not exist" for name in self.unknown]


def covers(name, test):
    return re.search(name[1:], test) is not None if name.startswith("/") else name == test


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
    for part in source.iterdir():
        if part.name not in ("tests", "src"):
            (folder / part.name).symlink_to(part)
    shutil.copytree(source / "tests", folder / "tests", symlinks=True)
    (folder / "tests/tmp").mkdir(exist_ok=True)
    (folder / "src").mkdir()
    for name in ("redis-server", "redis-check-aof", "tanist"):
        (folder / "src" / name).symlink_to(server)
    for tool in ("redis-cli", "redis-benchmark"):
        (folder / "src" / tool).symlink_to(shutil.which(tool))


def change(path, changes):
    text = path.read_text(errors="surrogateescape")
    for line in changes:
        old, arrow, new = line.partition(" ==> ")
        old = re.compile(r"\n[ \t]*".join(map(re.escape, old.split("\\n"))))
        assert arrow and old.search(text), f"text not found in {path.name}: {line}"
        new = new.replace("\\n", "\n")
        text = old.sub(lambda _, new=new: new, text)
    path.write_text(text, errors="surrogateescape")


def command_for(unit, options):
    if unit.startswith("cluster/"):
        return ["tclsh", CLUSTER_RUNNER, unit, PORT, 20 if unit.split("/")[-1] in LARGE_CLUSTERS else 10, *CLUSTER_CONFIG]
    command = ["tclsh", "tests/test_helper.tcl", "--single", unit, "--clients", "1", "--durable", "--dont-clean"]
    command += ["--timeout", PATIENCE, "--skipfile", "disabled", "--baseport", PORT + 40, "--portcount", 160]
    command += [word for pair in CONFIG.items() for word in ("--config", *pair)]
    command += ["--accurate"] if options.thorough else []
    return command + [word for test in options.only for word in ("--only", test)]


def run(unit, folder, disabled, options):
    (folder / "disabled").write_text("".join(name + "\n" for name in disabled))
    log = folder / "output"
    result = Result()
    # A process group, so that leftovers of a broken unit can be killed.
    suite = start(command_for(unit, options), log, cwd=folder, start_new_session=True)
    try:
        if problem := await_end(suite, log):
            result.failed.append([problem])
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(suite.pid, signal.SIGKILL)
        suite.wait()
    result.read(log.read_text(errors="replace"), [] if options.only else disabled)
    return result


def await_end(suite, log):
    """Waits for the end of a unit. Returns None, or why it was not awaited any longer."""
    for _ in range(UNIT_SECONDS):
        try:
            suite.wait(timeout=1)
            return None
        except subprocess.TimeoutExpired:
            if time.time() - log.stat().st_mtime > PATIENCE + GRACE_SECONDS:
                last = log.read_text(errors="replace").strip().rpartition("\n")[2]
                return f"no result for {PATIENCE} seconds after: {last}"
    return f"the unit has not ended after {UNIT_SECONDS} seconds"

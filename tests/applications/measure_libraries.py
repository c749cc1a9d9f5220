"""Measures how long client libraries stall when the primary freezes or its host is lost. It needs an idle machine."""

import collections
import contextlib
import json
import math
import os
import pathlib
import re
import statistics
import sys
import tempfile
import traceback

from tests.figures import print_table
from tests.lab import namespaces
from tests.lab.processes import output
from tests.lab.site import Site

from . import applications
from .deployments import Cluster, Deployment, Group
from .test_faults import PATIENCE, RECOVERY_TIMEOUT, SITE, await_start, observe

FAULTS = ("freeze", "lost")
# The title of each column, by its path and by whether the settings are those of the manual. The proxy needs none.
COLUMNS = {
    ("sentinel", False): "Sentinels, default settings",
    ("proxy", True): "Proxy, default settings",
    ("sentinel", True): "Sentinels, settings above",
    ("cluster", True): "Cluster, settings above",
}
# The application, its path, and its stall in seconds, which is infinite if it has not recovered.
Stall = tuple[str, str, float]


def libraries() -> dict[str, str]:
    """Returns the name and version of each library, by its application."""
    pinned = dict(re.findall(r"^([\w-]+)\S*==(\S+)", (applications.PROGRAMS / "requirements.txt").read_text(), re.MULTILINE))
    pinned |= json.loads((applications.PROGRAMS / "package.json").read_text())["dependencies"]
    return {
        "redis-py": f"redis-py {pinned['redis']}",
        "ioredis": f"ioredis {pinned['ioredis']}",
        "bullmq": f"BullMQ {pinned['bullmq']}",
        "celery": f"Celery {pinned['celery']}",
        "sidekiq": output("sidekiq", "--version").strip(),
    }


def install() -> None:
    """Installs the libraries while there is a network. The output of npm must not precede the table."""
    stdout = os.dup(1)
    os.dup2(2, 1)
    applications.install()
    os.dup2(stdout, 1)
    os.close(stdout)


def stalls(program: pathlib.Path, names: list[str], kind: type[Deployment], fault: str, is_tuned: bool) -> list[Stall]:
    with Site(program, **SITE) as site, contextlib.redirect_stdout(sys.stderr):
        deployment = kind(site)
        paths = [path for path in kind.paths if (path, is_tuned) in COLUMNS]
        observers = [one for path in paths for one in applications.start(site, path, deployment.hosts, names, is_tuned)]
        for observer in observers:
            await_start(observer)
        outcomes = observe(deployment, observers, fault, is_tuned, count=1, seed=1)
    assert all(one.state != "dead" for one in outcomes), f"an application has ended: {outcomes}"
    return [(one.application, one.path, one.stall_seconds if one.state == "recovered" else math.inf) for one in outcomes]


def isolated_stalls(program: pathlib.Path, names: list[str], kind: type[Deployment], fault: str, is_tuned: bool) -> list[Stall]:
    """Runs `stalls` in new namespaces, so that no firewall rule and no worker process remains for the next fault."""
    with tempfile.TemporaryFile("w+") as file:
        if not (child := namespaces.fork()):
            try:
                namespaces.isolate()
                print(json.dumps(stalls(program, names, kind, fault, is_tuned)), file=file, flush=True)
                os._exit(0)
            except BaseException:
                traceback.print_exc()
                os._exit(1)
        assert os.waitpid(child, 0)[1] == 0, f"the fault {fault} has no result"
        file.seek(0)
        return json.load(file)


def cell(seconds: list[float], limit: int) -> str:
    if not seconds:
        return "not supported"
    values = (statistics.median(seconds), min(seconds), max(seconds))
    median, low, high = (f"{value:.1f}" if math.isfinite(value) else f"more than {limit}" for value in values)
    return median if low == high else f"{median} ({low} to {high})"


def measure_libraries(program: pathlib.Path, runs: int = 3) -> None:
    """Measures the stalls of client libraries in seconds. The default settings are slow to recover, so they get one run."""
    install()
    titles, results = libraries(), collections.defaultdict(list)
    for kind, is_tuned in [(Group, False), *[(Group, True), (Cluster, True)] * runs]:
        for fault in FAULTS:
            for name, path, seconds in isolated_stalls(program, list(titles), kind, fault, is_tuned):
                results[name, path, is_tuned].append(seconds)
    rows = [
        [title, *(cell(results[name, path, is_tuned], RECOVERY_TIMEOUT if is_tuned else PATIENCE) for path, is_tuned in COLUMNS)]
        for name, title in titles.items()
    ]
    print_table(["Library", *COLUMNS.values()], rows)

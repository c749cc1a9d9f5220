#!/usr/bin/env python3
"""Runs applications with real client libraries through faults, and reports what they see.

PROGRAM is `tanist`. For each fault, all applications run side by side against a new group, and against a new cluster.
The exit status is 1 if an expectation of promises.py fails.

    crash        the primary is killed
    switchover   SENTINEL FAILOVER ... COORDINATED, or CLUSTER FAILOVER
    freeze       the primary gets SIGSTOP
    freeze-host  all processes on its host do
    lost         the packets of that host are dropped too
    cut          that host reaches the clients, but not the other hosts
    minority     the nodes on the other hosts are frozen for 4 s
    rolling      each node of a group gets SIGTERM and is started again, as in an upgrade
    disk         the primary of a group can write no file, and its next snapshot fails
    mixed        a random series of the first six faults in one group, only on request

Needs python3 with venv, node with npm, nft, and Debian's ruby-sidekiq. Each trial has a network with only loopback.
"""

import argparse
import collections
import concurrent.futures
import contextlib
import dataclasses
import json
import pathlib
import random
import shutil
import subprocess
import sys
import time

import applications
import promises
from checks import until
from deployments import DEPLOYMENTS, FAILOVERS, FAULTS, MIXED, await_primary
from lab.processes import SKIPPED, Machine, isolate_network, skip
from outcomes import LEGEND, Outcome, table

# Seconds for a recovery that is promised. They are generous, so that a slow machine passes.
RECOVERY_TIMEOUT = 60
# Calls have no pauses for so long before and after a fault, so that it interrupts some of them.
BURST_SECONDS = 0.15
# Calls continue for so long after the recovery. Consumers are done when they have received nothing for as long.
SETTLE_SECONDS = 2
# The proxy prints the second text if it cannot continue a session.
FORBIDDEN_IN_LOGS = ("panicked", "closed a connection because")
# It prints this if a library's timeout has ended before a reply, which explains missing jobs.
ABANDONED = "a client has left before the replies"


def await_start(observer):
    until(f"the start of {observer.name} ({observer.path})", lambda: observer.state() in ("recovered", "dead"))
    assert observer.state() != "dead", f"{observer.name} has ended: {observer.log()[-3000:]}"


def await_recovery(observers, fault, writable_at, options):
    while pending := [one.outcome(fault, writable_at) for one in observers if one.state(writable_at) in ("out", "deaf")]:
        is_promised = any(promises.is_undecided(outcome, options.tuned) for outcome in pending)
        if time.monotonic() - writable_at > max(options.patience, RECOVERY_TIMEOUT if is_promised else 0):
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
    burst = deployment.site.machine.directory / "burst"
    burst.touch()
    time.sleep(BURST_SECONDS)
    fault_at = time.monotonic()
    deployment.cause(fault, primary)
    time.sleep(BURST_SECONDS)
    burst.unlink()
    return fault_at, deployment.outlast(fault, primary)


def fail_over_repeatedly(group, count):
    """Like `fail_over`, for a series that is the same in each run."""
    began = time.monotonic()
    for fault in random.Random(1).choices(FAILOVERS, k=count):
        primary = await_primary(group.nodes)
        fail_over(group, fault, primary)
        group.repair(fault, primary)
    return began, group.nodes


def observe(deployment, observers, fault, options):
    """Causes the fault. Returns the outcome of each application."""
    signals = deployment.site.machine.directory
    if fault == MIXED:
        fault_at, candidates = fail_over_repeatedly(deployment, options.count)
    else:
        fault_at, candidates = fail_over(deployment, fault, await_primary(deployment.nodes))
    (signals / "writable").touch()
    writable_at = time.monotonic()
    print(f"writable within {writable_at - fault_at:.1f} s", file=sys.stderr)

    await_recovery(observers, fault, writable_at, options)
    time.sleep(SETTLE_SECONDS)
    (signals / "stop").touch()
    stop_at = time.monotonic()
    await_consumers(observers)
    outcomes, primary = [one.outcome(fault, writable_at) for one in observers], await_primary(candidates)
    for observer, outcome in zip(observers, outcomes):
        observer.conclude(outcome, fault_at, stop_at, primary)
    return outcomes


def run_here(kind, fault, repetition, options):
    """Runs a trial, and prints its outcomes as JSON."""
    isolate_network()
    with Machine() as machine, contextlib.ExitStack() as cleanup:
        if options.logs:
            copy = options.logs / f"{kind}-{fault}-{repetition}"
            cleanup.callback(shutil.copytree, machine.directory, copy, ignore=shutil.ignore_patterns("data"), dirs_exist_ok=True)
        deployment = DEPLOYMENTS[kind](machine, options.program.absolute())
        deployment.start()
        paths = [path for path in deployment.paths if path in options.paths]
        observers = [one for path in paths for one in applications.start(machine, cleanup, path, deployment.hosts, options)]
        for observer in observers:
            await_start(observer)
        outcomes = observe(deployment, observers, fault, options)
        for log in machine.directory.glob("*/log"):
            text = log.read_text(errors="replace")
            assert not any(words in text for words in FORBIDDEN_IN_LOGS), f"{log.parent.name}: {text[-3000:]}"
            print(*(line for line in text.splitlines(keepends=True) if ABANDONED in line), sep="", end="", file=sys.stderr)
        print(json.dumps([dataclasses.asdict(outcome) for outcome in outcomes]))


def run_in_child(trial):
    """Runs a trial in another process. Returns the completed process."""
    start = time.monotonic()
    result = subprocess.run([sys.executable, *sys.argv, "--child", *trial], capture_output=True, text=True)
    print(f"{' '.join(trial)} ({time.monotonic() - start:.0f} s): {result.stderr.strip()}", flush=True)
    return result


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=pathlib.Path, metavar="PROGRAM")
    names = [application.name for application in applications.APPLICATIONS]
    for option, choices in [("--applications", names), ("--paths", applications.PATHS), ("--faults", (*FAULTS, MIXED))]:
        parser.add_argument(option, nargs="+", choices=choices, default=choices, metavar="NAME", help=", ".join(choices))
    parser.set_defaults(faults=FAULTS)
    parser.add_argument("--count", type=int, default=200, help="the length of the mixed series")
    parser.add_argument("--tuned", action="store_true", help=f"connect with the code in docs/{applications.PAGE}")
    parser.add_argument("--repetitions", type=int, default=1)
    parser.add_argument("--rate", type=float, default=5, help="the calls of each application per second")
    parser.add_argument("--patience", type=float, default=20, help="the seconds to wait for a recovery that is not promised")
    parser.add_argument("--jobs", type=int, default=2, help="the number of trials that run at once")
    parser.add_argument("--json", type=pathlib.Path, help="a file for all outcomes, with the texts of the exceptions")
    parser.add_argument("--logs", type=pathlib.Path, help="a directory for the logs and events of all processes")
    parser.add_argument("--child", nargs=3, help=argparse.SUPPRESS)
    return parser.parse_args()


def report(outcomes, options):
    """Prints the table and the broken promises. Returns whether all promises were kept."""
    if options.json:
        options.json.write_text(json.dumps([dataclasses.asdict(outcome) for outcome in outcomes], indent=1) + "\n")
    print("", table(outcomes, options.applications, options.paths, options.faults), "", LEGEND, "", sep="\n")
    failures = collections.defaultdict(set)
    for outcome in outcomes:
        for promise in promises.broken(outcome, options.tuned):
            failures[promise.text, outcome.fault, outcome.path].add(outcome.application)
    for (text, fault, path), names in sorted(failures.items()):
        print(f"FAILED '{text}' ({fault}, {path}): {' '.join(sorted(names))}")
    return not failures


def main():
    options = parse_options()
    if options.child:
        return run_here(*options.child, options)
    tools = ["nft", "node", "npm", *({"sidekiq"} & set(options.applications))]
    if missing := [tool for tool in tools if not shutil.which(tool)]:
        skip(f"needs {', '.join(missing)}")
    paths = {path for one in applications.APPLICATIONS if one.name in options.applications for path in one.paths}
    kinds = [kind for kind, deployment in DEPLOYMENTS.items() if paths.intersection(options.paths, deployment.paths)]
    trials = [(kind, fault, str(n + 1)) for n in range(options.repetitions) for fault in options.faults for kind in kinds]
    trials = [(kind, fault, n) for kind, fault, n in trials if fault in DEPLOYMENTS[kind].faults]
    if not trials:
        sys.exit("the options select no trial")
    applications.install()
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        results = list(pool.map(run_in_child, trials))
    if results[0].returncode == SKIPPED:
        skip(results[0].stdout)
    outcomes = [Outcome(**fields) for result in results if result.returncode == 0 for fields in json.loads(result.stdout)]
    is_kept = report(outcomes, options)
    if incomplete := [" ".join(trial) for trial, result in zip(trials, results) if result.returncode != 0]:
        sys.exit(f"FAILED to complete: {', '.join(incomplete)}")
    sys.exit(0 if is_kept else 1)


if __name__ == "__main__":
    main()

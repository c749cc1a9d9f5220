#!/usr/bin/env python3
"""Makes the mistakes that could lose data, on real processes, and checks that each loss is prevented or recoverable.

Usage: run.py PROGRAM [NAME]...    # PROGRAM is `tanist`; a NAME is a scenario, or a file of them such as `overrides`

A loss is prevented if the primary serves the acknowledged keys. It is recoverable if `tanist set-aside show` prints them.
Each line of the output says where the keys were found.

Needs nft, setpriv, redis-server and redis-sentinel. Each scenario has a network of its own, with only loopback.
"""

import argparse
import concurrent.futures
import inspect
import pathlib
import shutil
import subprocess
import sys
import time

import addresses
import empty_nodes
import mixed_groups
import older_logs
import overrides
import procedures
import shards
from lab.processes import SKIPPED, Machine, isolate_network, skip
from servers import Site

SCENARIOS = {
    name: function
    for module in (addresses, empty_nodes, overrides, older_logs, shards, mixed_groups, procedures)
    for name, function in vars(module).items()
    if inspect.isfunction(function) and function.__module__ == module.__name__ and not name.startswith("_")
}


def run_here(name, options):
    isolate_network()
    with Machine() as machine:
        site = Site(machine, options.program.absolute(), options.set_aside)
        try:
            SCENARIOS[name](site)
            assert site.findings, "the scenario has checked no keys"
            for server in site.servers:
                assert "panicked" not in server.log(), f"{server} has panicked"
        except Exception:
            for server in site.servers:
                print(f"--- {server}", *server.log().splitlines()[-12:], sep="\n", flush=True)
            raise
        finally:
            if options.logs:
                (options.logs / name).mkdir(parents=True, exist_ok=True)
                for number, server in enumerate(site.servers):
                    (options.logs / name / f"{number}-{server}.log").write_text(server.log())
        print("; ".join(site.findings))


def run_in_child(name):
    """Runs a scenario in another process, and prints the result. Returns the exit status."""
    start = time.monotonic()
    command = [sys.executable, *sys.argv, "--child", name]
    result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    verdict = {0: "ok", SKIPPED: "skipped"}.get(result.returncode, "FAILED")
    separator = "\n" if verdict == "FAILED" else " "
    print(f"{verdict} {name} ({time.monotonic() - start:.0f} s):{separator}{result.stdout}", end="", flush=True)
    return result.returncode


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=pathlib.Path)
    parser.add_argument("names", nargs="*")
    parser.add_argument("--jobs", type=int, default=4, help="the number of scenarios that run at once")
    parser.add_argument("--logs", type=pathlib.Path, help="a directory for the complete logs")
    parser.add_argument("--set-aside", choices=["yes", "no"], default="yes", help="with no, scenarios that need it fail")
    parser.add_argument("--child", help=argparse.SUPPRESS)
    options = parser.parse_intermixed_args()
    if options.child:
        return run_here(options.child, options)

    wanted = set(options.names or SCENARIOS)
    if unknown := wanted - {*SCENARIOS, *(function.__module__ for function in SCENARIOS.values())}:
        parser.error(f"unknown scenarios: {' '.join(sorted(unknown))}")
    if missing := [tool for tool in ("nft", "setpriv", "redis-server", "redis-sentinel") if not shutil.which(tool)]:
        skip(f"needs {', '.join(missing)}")
    names = [name for name, function in SCENARIOS.items() if {name, function.__module__} & wanted]
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        statuses = list(pool.map(run_in_child, names))
    if failed := [name for name, status in zip(names, statuses) if status not in (0, SKIPPED)]:
        sys.exit(f"{len(failed)} of {len(names)} scenarios failed: {' '.join(failed)}")
    sys.exit(max(statuses))


if __name__ == "__main__":
    main()

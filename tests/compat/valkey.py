#!/usr/bin/env python3
"""Runs the comparisons with Valkey 9.1 with fixed seeds, each on new servers.

Usage: valkey.py PROGRAM VALKEY [WORD...] [--seed N]    # PROGRAM is `tanist`, VALKEY is `valkey-server`

With words, only the comparisons that contain one run. The test has a network of its own.
"""

import argparse
import os
import pathlib
import subprocess
import sys
import time

from lab.processes import Machine, Member, isolate_network

HERE = pathlib.Path(__file__).resolve().parent
DIRECTIVES = ['save ""', "enable-debug-command yes", "repl-diskless-sync-delay 0"]
TYPES = ["bitmap", "geo", "hll", "list", "stream", "zset"]
# These scripts take the ports of two servers.
WITH_PORTS = [
    "differential.py",
    "differential.py --resp3",
    "differential.py --effects --commands 10000",
    "differential.py --notifications --commands 10000",
    "differential.py --users --commands 5000",
    *(f"data_types.py {name} --effects --commands 5000" for name in TYPES),
    *(f"data_types.py {name} --resp3 --commands 5000" for name in TYPES),
    "data_types.py list --encodings --payloads --commands 2000",
    "data_types.py zset --encodings --commands 2000",
    "scripts.py",
    "tracking.py",
]
# These take two programs, and start the servers themselves.
WITH_PROGRAMS = ["counters.py", "settings.py"]


def compare(comparison, options):
    """Runs one comparison. Returns whether the servers agree."""
    script, *arguments = comparison.split()
    with Machine() as machine:
        ours = machine.directory / "tanist-server"
        ours.symlink_to(options.program)
        servers = [ours, options.valkey]
        if comparison in WITH_PORTS:
            members = [Member(machine, [ours], *DIRECTIVES, "reported-redis-version 7.2.4"), Member(machine, [options.valkey], *DIRECTIVES)]
            for member in members:
                member.await_start()
            servers = [str(member.port) for member in members]
        return subprocess.run([sys.executable, HERE / script, *servers, *arguments, "--seed", options.seed]).returncode == 0


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("program", type=os.path.abspath)
    parser.add_argument("valkey")
    parser.add_argument("words", nargs="*", default=[""])
    parser.add_argument("--seed", default="1")
    options = parser.parse_args()
    selected = [comparison for comparison in WITH_PORTS + WITH_PROGRAMS if any(word in comparison for word in options.words)]
    if not selected:
        parser.error("no comparison contains one of these words")
    isolate_network()
    failed = 0
    for comparison in selected:
        start = time.monotonic()
        agree = compare(comparison, options)
        failed += not agree
        print(f"{'ok' if agree else 'FAILED'}: {comparison} ({time.monotonic() - start:.0f} s)", flush=True)
    print(f"{len(selected) - failed} passed, {failed} failed")
    sys.exit(bool(failed))


main()

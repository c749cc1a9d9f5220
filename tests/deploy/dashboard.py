#!/usr/bin/env python3
"""Runs the queries of the Grafana dashboard on a Prometheus that observes a small group.

Usage: dashboard.py PROGRAM    # PROGRAM is `tanist`; needs prometheus

Every query must return data, except those of things that did not happen (see QUIET).
"""

import json
import sys
import time

from lab import ROOT
from lab.group import Group
from lab.processes import Machine
from lab.prometheus import Prometheus

DASHBOARD = ROOT / "deploy/grafana/tanist.json"
VARIABLES = {"$instance": ".*", "$__rate_interval": "10s"}
# Queries that may be empty here, and why.
QUIET = {"redis_memory_max_bytes": "no maxmemory is set"}
# Time limit for all queries to have data, in seconds.
TIMEOUT = 60


def has_data(prometheus, expression):
    for name, value in VARIABLES.items():
        expression = expression.replace(name, value)
    return bool(prometheus.query(expression))


def main():
    panels = json.loads(DASHBOARD.read_text())["panels"]
    expressions = [(panel["title"], target["expr"]) for panel in panels for target in panel.get("targets", [])]
    with Machine() as machine:
        group = Group(machine, sys.argv[1])
        nodes, [sentinel] = group.start(2, 1)
        prometheus = Prometheus(machine, {"tanist": [*nodes, sentinel, group.backup(sentinel)]})
        empty, deadline, switched = expressions, time.monotonic() + TIMEOUT, False
        while empty and time.monotonic() < deadline:
            for node in nodes:
                node.call("SET", "key", "value", "EX", "100")
                node.call("GET", "key")
            # One switchover, as soon as the sentinel knows the replica and Prometheus has counted none.
            if not switched and has_data(prometheus, "tanist_failover_candidate"):
                switched = sentinel.call("SENTINEL", "FAILOVER", "mymaster") == "OK"
            empty = [
                (title, expression)
                for title, expression in expressions
                if not has_data(prometheus, expression) and not any(name in expression for name in QUIET)
            ]
            time.sleep(0.2)
    for title, expression in empty:
        print(f"no data for '{title}': {expression}")
    print(f"{len(expressions) - len(empty)} passed, {len(empty)} failed")
    sys.exit(bool(empty))


main()

"""Runs the queries of the Grafana dashboard on a Prometheus that observes a small group."""

import json

import pytest

from tests.lab import ROOT
from tests.lab.processes import poll
from tests.lab.prometheus import Prometheus

# Queries that may be empty here, and why.
QUIET = {"redis_memory_max_bytes": "no maxmemory is set"}


@pytest.mark.needs("prometheus")
@pytest.mark.site(has_metrics=True)
def test_each_query_has_data(site):
    panels = json.loads((ROOT / "deploy/grafana/tanist.json").read_text())["panels"]
    expressions = [target["expr"] for panel in panels for target in panel.get("targets", [])]
    nodes, [sentinel] = site.group(size=2, sentinels=1)
    site.backup("archive", "--url", sentinel)
    prometheus, has_switched = Prometheus(site, {"tanist": site.members}), False

    def has_data(expression):
        return prometheus.query(expression.replace("$instance", ".*").replace("$__rate_interval", "10s"))

    def empty_queries():
        nonlocal has_switched
        for node in nodes:
            node.call("SET", "key", "value", "EX", "100")
            node.call("GET", "key")
        # One switchover, as soon as the sentinel has found the replica and Prometheus has counted none.
        if not has_switched and has_data("tanist_failover_candidate"):
            has_switched = sentinel.call("SENTINEL", "FAILOVER", "mymaster") == "OK"
        return [expression for expression in expressions if not has_data(expression) and not any(name in expression for name in QUIET)]

    assert expressions and poll(lambda: not empty_queries(), 60, 0.2), empty_queries()
